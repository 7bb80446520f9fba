//! Finds the hosts of a resource, and explains why a move would have no effect.

use hafen_analysis::{MoveOutcome, MoveRequest, settle};
use hafen_cib::Cib;
use hafen_scheduler::resource_statuses;

use super::present;
use crate::crm::shell::Shell;
use crate::output;

/// Returns the reason why a move has no effect now, if so. `with` is the CIB with the move's constraints added.
pub(super) fn no_effect(shell: &Shell, with: &Cib, moving: &MoveRequest) -> Option<String> {
    let cib = present(shell).ok()?;
    let MoveRequest { resource: id, host, promoted, .. } = moving;
    if !promoted && hosts_of(&cib, id) == [host.as_str()] {
        return Some(format!("{id} runs on {host} already"));
    }
    match settle(with, output::now(), moving) {
        Ok(MoveOutcome::NeverThere(why)) => {
            let why = why.to_text();
            Some(format!("{}, because it cannot run on {host}:\n{}", not_moved(&cib, id), why.trim_end()))
        }
        _ => None,
    }
}

/// Returns the start of a sentence stating that the resource was not moved.
pub(super) fn not_moved(cib: &Cib, id: &str) -> String {
    match hosts_of(cib, id).as_slice() {
        [] => format!("{id} was not moved"),
        hosts => format!("{id} was not moved and still runs on {}", hosts.join(", ")),
    }
}

/// Returns the hosts that run a resource or any of its members.
pub(super) fn hosts_of(cib: &Cib, id: &str) -> Vec<String> {
    let all = resource_statuses(cib, output::now());
    let mut hosts: Vec<String> = Vec::new();
    for part in all.iter().filter(|part| part.is_primitive) {
        let mut at = Some(part);
        while let Some(resource) = at {
            if resource.name == id {
                hosts.extend(part.hosts.iter().cloned());
            }
            at = resource.parent.and_then(|parent| all.get(parent));
        }
    }
    hosts.sort();
    hosts.dedup();
    hosts
}
