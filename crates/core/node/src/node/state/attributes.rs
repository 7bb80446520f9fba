//! Transient attributes with dampening, as in Pacemaker's attrd: a new value may be delayed before it takes effect.

use std::collections::{BTreeMap, BTreeSet};

use hafen_api::{AttributeMode, AttributeReport, ErrorCode};
use hafen_protocol::HostId;
use hafen_protocol::message::{AttributeUpdate, Damped, HostStatus, Message, ValueUpdate};

use super::replicated::InOrder;
use crate::node::Node;

/// A transient attribute has at most this many bytes in its name and value together.
const ATTRIBUTE_BYTES_MAXIMUM: usize = 64 << 10;

const NAME_BYTES_MAXIMUM: usize = 1 << 10;
/// Limit of all attributes and delays of a host. They are part of its hello, with those of the remote nodes that it is connected
/// to.
const HOST_BYTES_MAXIMUM: usize = 2 << 20;
const REMOTE_BYTES_MAXIMUM: usize = 256 << 10;
/// The overhead counted for each entry, besides its name and value.
const ENTRY_BYTES: usize = 64;
const DELAY_MS_MAXIMUM: u64 = 24 * 3_600_000;
/// The status lists values that are delayed for longer than this, up to `REPORTED_MAXIMUM` of them.
const REPORTED_DELAY_MS: u64 = 60_000;
const REPORTED_MAXIMUM: usize = 10;

/// Limit of a value's total delay, as a multiple of its dampening, however often it changes.
const DAMPING_ROUNDS_MAXIMUM: u64 = 5;

/// The coordinator's timers for delayed values.
#[derive(Debug, Default)]
pub(crate) struct Dampings {
    /// For each attribute: when its values take effect, and when the first of them began to wait.
    due: BTreeMap<String, (u64, u64)>,
    sent: BTreeSet<String>,
}

impl Node {
    /// On the coordinator, releases the values whose delay has expired, for all hosts and all due attributes at once.
    pub(crate) fn step_dampings(&mut self) {
        if !self.is_coordinator() {
            return;
        }
        let mut waiting: BTreeMap<String, u64> = BTreeMap::new();
        for (name, damped) in self.replica.node_entries().flat_map(|entry| &entry.status.damped) {
            let wait_ms = waiting.entry(name.clone()).or_default();
            *wait_ms = damped.wait_ms.max(*wait_ms);
        }
        let now_ms = self.now.monotonic_ms;
        let dampings = &mut self.duties.dampings;
        dampings.due.retain(|name, _| waiting.contains_key(name));
        dampings.sent.retain(|name| waiting.contains_key(name));
        for (name, wait_ms) in waiting {
            dampings.due.entry(name).or_insert((now_ms.saturating_add(wait_ms), now_ms));
        }
        let is_due =
            |(name, (due, _)): &(&String, &(u64, u64))| *due <= now_ms && !dampings.sent.contains(*name);
        let names: BTreeSet<String> =
            dampings.due.iter().filter(is_due).map(|(name, _)| name.clone()).collect();
        if !names.is_empty() && self.multicast(&Message::Undamp { names: names.clone() }) {
            self.duties.dampings.sent.extend(names);
        }
    }

    /// Restarts an attribute's delay after another change.
    fn restart_damping(&mut self, name: &str, wait_ms: u64) {
        let now_ms = self.now.monotonic_ms;
        if let Some((due, began)) = self.duties.dampings.due.get_mut(name) {
            let last = began.saturating_add(wait_ms.saturating_mul(DAMPING_ROUNDS_MAXIMUM));
            *due = now_ms.saturating_add(wait_ms).min(last);
        }
    }

    /// Returns warnings for values with a long delay. The user would otherwise see no effect, and no reason.
    pub(crate) fn delay_warnings(&self) -> Vec<String> {
        let waiting = self
            .replica
            .node_entries()
            .flat_map(|entry| entry.status.damped.iter().map(move |one| (entry.name, one)));
        waiting
            .filter(|(_, (_, damped))| damped.wait_ms > REPORTED_DELAY_MS)
            .take(REPORTED_MAXIMUM)
            .map(|(node, (name, damped))| {
                format!(
                    "the new value of {name} on {node} is delayed by {} s (attrd_updater --delay)",
                    damped.wait_ms / 1000
                )
            })
            .collect()
    }

    /// Returns when the coordinator's next delay expires.
    pub(crate) fn damping_timeout(&self) -> Option<u64> {
        let dampings = &self.duties.dampings;
        let unsent = dampings.due.iter().filter(|(name, _)| !dampings.sent.contains(*name));
        unsent.map(|(_, (due, _))| *due).min().filter(|_| self.is_coordinator())
    }

    /// Validates a client's request and builds the update. If it is invalid, replies with an error and returns `None`.
    pub(crate) fn checked_update(
        &mut self,
        request: u64,
        host: HostId,
        name: String,
        value: Option<String>,
        dampen_ms: Option<u64>,
        mode: AttributeMode,
    ) -> Option<AttributeUpdate> {
        if let Err((text, fix)) = self.check_limits(host, &name, value.as_deref(), dampen_ms) {
            self.refuse(request, ErrorCode::Invalid, text, fix);
            return None;
        }
        let known = self.dampening(host, &name, None);
        let value = match (mode, value) {
            (AttributeMode::Dampening, _) => ValueUpdate::Keep,
            (_, Some(value)) => ValueUpdate::Set(value),
            (_, None) => ValueUpdate::Delete,
        };
        let is_new = mode != AttributeMode::Value || known.is_none();
        Some(AttributeUpdate { host, name, value, dampen_ms: dampen_ms.filter(|_| is_new) })
    }

    /// Checks an update against the limits. An error has the problem and a hint.
    fn check_limits(
        &self,
        node: HostId,
        name: &str,
        value: Option<&str>,
        dampen_ms: Option<u64>,
    ) -> Result<(), (String, &'static str)> {
        let bytes = name.len() + value.map_or(0, str::len);
        if name.is_empty() || bytes > ATTRIBUTE_BYTES_MAXIMUM {
            let text = format!("an attribute's name and value have 1 to {ATTRIBUTE_BYTES_MAXIMUM} bytes");
            return Err((text, "shorten it, or name it"));
        }
        let is_deletion = value.is_none() && dampen_ms.is_none();
        let Some(entry) = self.replica.node_entry(node) else { return Ok(()) };
        let HostStatus { attributes, damped, dampening, .. } = entry.status;
        if is_deletion && (attributes.contains_key(name) || damped.contains_key(name)) {
            return Ok(());
        }
        if name.len() > NAME_BYTES_MAXIMUM || name.contains(char::is_control) {
            let text = format!(
                "an attribute's name has at most {NAME_BYTES_MAXIMUM} bytes, and no control characters"
            );
            return Err((text, "choose another name"));
        }
        if dampen_ms.is_some_and(|ms| ms > DELAY_MS_MAXIMUM) {
            return Err(("an attribute is delayed by 24 hours at most".to_owned(), "choose a shorter delay"));
        }
        let waiting = damped.iter().map(|(name, one)| (name, one.value.as_ref().map_or(0, String::len)));
        let values = attributes.iter().map(|(name, value)| (name, value.len())).chain(waiting);
        let others = values.chain(dampening.keys().map(|name| (name, 0))).filter(|(other, _)| *other != name);
        let total: usize = others.map(|(name, bytes)| name.len() + bytes + ENTRY_BYTES).sum();
        let limit = if entry.id == entry.host { HOST_BYTES_MAXIMUM } else { REMOTE_BYTES_MAXIMUM };
        if !is_deletion && total + bytes > limit {
            let text = format!("the attributes of {} would take more than {} KiB", entry.name, limit >> 10);
            return Err((text, "delete some with `hafen attrd_updater --delete`"));
        }
        Ok(())
    }

    /// Returns the delay of an attribute on a node. `given` is the delay that comes with an update. Hosts share their delay. A
    /// remote node's applies only to that node, and only while no host has one.
    fn dampening(&self, node: HostId, name: &str, given: Option<u64>) -> Option<u64> {
        let longest = |counts: &dyn Fn(HostId, HostId) -> bool| {
            let entries = self.replica.node_entries().filter(|entry| counts(entry.id, entry.host));
            entries.filter_map(|entry| entry.status.dampening.get(name)).copied().max()
        };
        // A release without the ledger shares all delays, and all members must reach the same state.
        if !self.all_have_ledger() {
            return given.or_else(|| longest(&|_, _| true));
        }
        let of_hosts = longest(&|id, host| id == host);
        match self.replica.hosts.contains_key(&node) {
            true => given.or(of_hosts),
            false => of_hosts.or(given).or_else(|| longest(&|id, _| id == node)),
        }
    }

    /// Applies a delivered update: the value takes effect at once, or is delayed.
    pub(super) fn attribute_update_delivered(
        &mut self,
        in_order: InOrder,
        update: AttributeUpdate,
        position: u64,
    ) {
        let AttributeUpdate { host, name, value, dampen_ms } = update;
        let wait_ms = self.dampening(host, &name, dampen_ms).unwrap_or(0);
        let Some(record) = self.replica.change(in_order).node_entry_mut(host) else { return };
        if let Some(dampen_ms) = dampen_ms {
            record.status.dampening.insert(name.clone(), dampen_ms);
        }
        if record.host == self.identity.host {
            self.local.mark_dirty();
        }
        if value != ValueUpdate::Keep {
            let current = latest(record.status, &name);
            let value = match value {
                ValueUpdate::Set(value) => Some(expanded(&name, &value, current.as_deref())),
                ValueUpdate::Delete | ValueUpdate::Keep => None,
            };
            if current == value {
                return;
            }
            record.status.damped.insert(name.clone(), Damped { value, wait_ms });
            self.restart_damping(&name, wait_ms);
        }
        if wait_ms == 0 {
            self.waiting_values_count(in_order, &BTreeSet::from([name]), position);
        }
    }

    /// Applies the delayed values of these attributes, on all hosts at once.
    pub(super) fn waiting_values_count(
        &mut self,
        in_order: InOrder,
        names: &BTreeSet<String>,
        position: u64,
    ) {
        let hosts: Vec<HostId> = self.replica.node_entries().map(|entry| entry.id).collect();
        for host in hosts {
            let Some(record) = self.replica.change(in_order).node_entry_mut(host) else { continue };
            let waiting = std::mem::take(&mut record.status.damped);
            let (due, left): (BTreeMap<_, _>, BTreeMap<_, _>) =
                waiting.into_iter().partition(|(name, _)| names.contains(name));
            record.status.damped = left;
            let values = due.into_iter().map(|(name, damped)| (name, damped.value)).collect();
            self.apply_attributes(in_order, host, values, None, position);
        }
    }

    /// Returns the latest values of attributes, including delayed ones.
    pub(crate) fn latest_attributes(&self, name: Option<&str>, host: Option<HostId>) -> Vec<AttributeReport> {
        let mut attributes = Vec::new();
        for entry in self.replica.node_entries().filter(|entry| host.is_none_or(|host| host == entry.id)) {
            let status = entry.status;
            let names: BTreeSet<&String> = status.attributes.keys().chain(status.damped.keys()).collect();
            for found in names.into_iter().filter(|found| name.is_none_or(|name| name == found.as_str())) {
                let value = latest(status, found);
                attributes.push(AttributeReport { host: entry.name.to_owned(), name: found.clone(), value });
            }
        }
        attributes
    }
}

/// Returns an attribute's latest value, even if it is still delayed.
fn latest(status: &HostStatus, name: &str) -> Option<String> {
    match status.damped.get(name) {
        Some(damped) => damped.value.clone(),
        None => status.attributes.get(name).cloned(),
    }
}

/// Expands `value++` and `value+=2`, which add to the attribute's current number. Any other text is taken literally.
fn expanded(name: &str, value: &str, current: Option<&str>) -> String {
    let operator = |prefix: &str| value.strip_prefix(prefix).filter(|rest| rest.starts_with('+'));
    let added = match operator(name).or_else(|| operator("value")) {
        Some("++") => Some(1),
        Some(rest) => rest.strip_prefix("+=").and_then(|number| number.parse::<i64>().ok()),
        None => None,
    };
    match added {
        Some(added) => {
            let number = current.and_then(|current| current.parse::<i64>().ok()).unwrap_or(0);
            number.saturating_add(added).clamp(-1_000_000, 1_000_000).to_string()
        }
        None => value.to_owned(),
    }
}
