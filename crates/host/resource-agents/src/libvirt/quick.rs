//! The fast path of a recurring monitor. It checks for the usual result, "running", inside the executor and on a persistent
//! connection, because starting a process costs several times more than the query. For any other result, the agent is run.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::time::Duration;

use hafen_hypervisor::firmware;
use hafen_hypervisor::libvirt::client::Client;
use hafen_hypervisor::libvirt::identity::DomainIdentity;
use hafen_hypervisor::libvirt::state::DomainState;
use hafen_hypervisor::libvirt::{LibvirtDriver, recorded};
use hafen_hypervisor::verdicts;
use hafen_sys::Deadline;

use super::parameters::Parameters;
use super::vm::run_of;
use crate::{PARAMETER, lost_locks};

/// Timeout of the fast path. After it, the full agent runs.
const LIMIT: Duration = Duration::from_millis(500);

static CONNECTION: Mutex<Option<(LibvirtDriver, Client)>> = Mutex::new(None);

/// Returns a check that is true only if the monitor of `ocf:hafen:AGENT` would succeed. Only `libvirt` without monitor scripts
/// has one.
pub fn quick_check(
    agent: &str,
    resource: &str,
    parameters: &BTreeMap<String, String>,
) -> Option<impl FnOnce() -> bool + use<>> {
    if agent != "libvirt" {
        return None;
    }
    let (parameters, _) =
        Parameters::from_variables(|name| parameters.get(name.strip_prefix(PARAMETER)?).cloned());
    let resource = resource.to_owned();
    parameters
        .monitor_scripts
        .is_empty()
        .then_some(move || state(&resource, parameters.driver) == Some(DomainState::Running))
}

/// Returns `None` if the state is unknown, if the guest or its firmware has failed, or if its locks are to be checked.
fn state(resource: &str, driver: LibvirtDriver) -> Option<DomainState> {
    let (identity, deadline) = (DomainIdentity::noted(resource)?, Deadline::after(LIMIT));
    let mut kept = CONNECTION.lock().ok()?;
    let mut client = match kept.take() {
        Some((opened, client)) if opened == driver => client,
        _ => Client::open(driver.uri(), deadline).ok()?,
    };
    let domain = client.until(deadline).find(&identity).ok()??;
    let state = client.state(&domain).ok()?;
    *kept = Some((driver, client));
    let fault = verdicts::restart(resource, || run_of(driver, &identity, Some(&domain)));
    let needs_reads = recorded::run_of(&identity).is_some_and(|(pid, _)| lost_locks::is_due(resource, pid));
    state
        .map(DomainState::of)
        .filter(|_| fault.is_none() && !needs_reads && firmware::trouble(&identity).is_none())
}
