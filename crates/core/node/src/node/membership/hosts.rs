//! Keeps the replicated host list in step with Corosync's node list.
//!
//! Majorities are counted over the replicated list. The coordinator changes it by one host at a time, and commits each change
//! before the next, so old and new majorities overlap. A host is removed only when it is down, or its resources could start a
//! second time. With fencing off, it is enough that the host is outside the ring. The same holds for an unseen host with
//! `startup-fencing` off.

use std::collections::BTreeMap;

use hafen_api::Advice;
use hafen_cib::{Patchset, Version};
use hafen_ownership::{LedgerOperation, OperationKind};
use hafen_protocol::HostId;
use hafen_protocol::message::{Change, Execute, HostChange, Lineage, Message};

use crate::edits;
use crate::events::{self, Loss};
use crate::membership::Phase;
use crate::node::Node;
use crate::node::clients::advice::AdviceList;
use crate::node::log::Cause;
use crate::node::state::replicated::InOrder;
use crate::replica::{HostRecord, HostState};

/// The progress of the coordinator's current change of the host list.
#[derive(Debug, Default)]
pub(crate) struct Hosts {
    /// Whether the change was sent, and has not been delivered yet.
    is_sent: bool,
    /// Position in the view of the last change that was applied.
    applied_at: Option<u64>,
    /// Whether an unknown host was announced, and that has not been delivered yet.
    announces: bool,
}

impl Node {
    /// Handles the node list that the bus reports.
    pub(crate) fn hosts_configured(&mut self, hosts: BTreeMap<HostId, String>) {
        if self.down_evidence.listed_hosts() == Some(&hosts) {
            return;
        }
        let names: Vec<&str> = hosts.values().map(String::as_str).collect();
        self.log(events::hosts_configured(&names));
        if self.replica.configured.is_empty() && self.membership.phase == Phase::Detached {
            let mut cib = self.replica.cib().clone();
            edits::ensure_nodes(&mut cib, &hosts);
            self.replica.begin_with(&hosts, cib);

            self.storage.install_copy(self.replica.cib(), self.replica.lineage, &hosts);
        }
        self.doubt_new_hosts(hosts);
    }

    /// An unknown host, if all members understand its announcement.
    pub(crate) fn host_to_announce(&self) -> Option<(HostId, &str)> {
        self.unknown_host().filter(|_| self.all_have_ledger())
    }

    /// Returns the reason not to send a start or promote: the resource may be running on an unknown host, which is not in the
    /// ledger.
    pub(crate) fn unknown_host_forbids(&self, order: &Execute) -> Option<String> {
        let (_, uname) = self.unknown_host()?;
        let is_limited = self.replica.rule_for(order).limit.is_some();
        (is_limited && matches!(order.act(), Some(OperationKind::Start | OperationKind::Promote)))
            .then(|| format!("{} may be running on {uname}", order.resource))
    }

    /// Announces a listed host that may be running anything. Returns whether everything else waits for that.
    pub(crate) fn step_unknown_hosts(&mut self) -> bool {
        let Some((host, uname)) = self.host_to_announce() else { return false };
        if !self.duties.hosts.announces {
            let message = Message::UnknownHost { host, uname: uname.to_owned() };
            self.duties.hosts.announces = self.multicast(&message);
        }
        true
    }

    /// Records an announced host. It then counts like any other that was not seen since the cluster started.
    pub(crate) fn unknown_host_delivered(
        &mut self,
        in_order: InOrder,
        host: HostId,
        uname: &str,
        position: u64,
    ) {
        self.duties.hosts.announces = false;
        let state = if self.membership.in_ring(host) { HostState::DaemonLost } else { HostState::Unseen };
        let mut record = HostRecord::new(uname, state);
        record.outdated = true;
        self.replica.change(in_order).hosts.entry(host).or_insert(record);
        let event = self.log_loss(uname, &Loss::Unclean, "it may have joined while this host was away");
        self.request_replan(position, Cause::of_event(format!("{uname} may have joined"), event));
    }

    /// Returns the target of the host list: the bus's node list, or the settings' list if the bus has none.
    fn hosts_wanted(&self) -> &BTreeMap<HostId, String> {
        self.down_evidence.listed_hosts().unwrap_or(&self.settings.hosts)
    }

    /// On the coordinator, makes the next change of the host list once the previous one is committed. It also updates the
    /// `watchdog-disarmed` attributes, `have-lease`, and `have-watchdog` as Pacemaker does.
    pub(crate) fn step_hosts(&mut self) {
        if !self.quorate() || !self.membership.term_open || self.own_change_is_open() {
            return;
        }
        let base = self.replica.cib();
        let change = self.next_host_change();
        let watchdog = self.replica.properties().watchdog_to_note;
        let disarmed = self.watchdog_edits();
        let lease = self.lease_activation_due();
        if change.is_none() && watchdog.is_none() && disarmed.is_empty() && lease.is_none() {
            return;
        }
        let Ok(mut next) = hafen_api::edited(base, &disarmed) else { return };
        match &change {
            Some(HostChange::Join { host, uname }) => edits::put_node(&mut next, *host, uname),
            Some(HostChange::Remove { host }) => {
                edits::remove_node(&mut next, *host, &self.replica.uname(*host))
            }
            None => {}
        }
        if let Some(watchdog) = watchdog {
            next.set_property("have-watchdog", &watchdog.to_string());
        }
        if lease.is_some() {
            next.set_lease_activation(lease);
        }
        let origin = if change.is_some() { "the bus's list of hosts" } else { "the hosts' watchdogs" };
        let Version { admin_epoch, epoch, .. } = base.version();
        next.set_version(Version { admin_epoch, epoch: epoch + 1, num_updates: 0 });
        let patchset = Patchset::diff(base, &next).to_xml();
        let Some((term, _)) = self.membership.term else { return };
        let message = Change {
            answers: Vec::new(),
            lineage: Lineage { term, host: self.me().host.0 },
            base_digest: self.replica.digest().to_string(),
            patchset: Some(patchset),
            result_digest: next.refresh_digest(),
            hosts: change,
            without_quorum: false,
            origin: origin.to_string(),
            wall_ms: self.now.wall_ms,
        };
        self.duties.hosts.is_sent = self.multicast(&Message::Change(Box::new(message)));
    }

    /// Whether the coordinator's last change from `step_hosts` is not on enough disks yet.
    pub(crate) fn own_change_is_open(&self) -> bool {
        let Hosts { is_sent, applied_at, .. } = self.duties.hosts;
        is_sent || applied_at.is_some_and(|position| !self.is_committed(position, false))
    }

    pub(crate) fn next_host_change(&self) -> Option<HostChange> {
        let wanted = self.hosts_wanted();
        if wanted.is_empty() {
            return None;
        }
        let configured = &self.replica.configured;
        // A host that joins counts as running nothing, so an unknown host must not join this way.
        let is_unknown = |host: HostId| self.unknown_hosts().any(|(unknown, _)| unknown == host);
        let joins =
            wanted.iter().find(|(host, uname)| configured.get(host) != Some(uname) && !is_unknown(**host));
        if let Some((&host, uname)) = joins {
            return Some(HostChange::Join { host, uname: uname.clone() });
        }
        let absent = self.replica.hosts.iter().filter(|(_, record)| !record.is_present());
        let mut known = configured.keys().chain(absent.map(|(host, _)| host));
        let removed = known.find(|host| !wanted.contains_key(host) && self.may_be_removed(**host));
        removed.map(|&host| HostChange::Remove { host })
    }

    /// Whether a host may be removed: it must count as running nothing. Its record is deleted too, and nothing would fence it
    /// after that.
    fn may_be_removed(&self, host: HostId) -> bool {
        let in_ring = self.membership.in_ring(host);
        let down = match self.replica.hosts.get(&host).map(|record| record.state()) {
            None | Some(HostState::Down { .. }) => true,
            Some(HostState::Unseen) => !self.replica.cib().property_boolean("startup-fencing"),
            Some(_) => !self.fencing_enabled(),
        };
        !in_ring && down
    }

    /// Handles the delivery of a change that no client requested.
    pub(crate) fn host_list_change_delivered(&mut self, position: u64, applied: bool) {
        self.duties.hosts.is_sent = false;
        if applied {
            self.duties.hosts.applied_at = Some(position);
        }
    }

    pub(crate) fn hosts_changed(&mut self, change: &HostChange) {
        self.log(events::hosts_changed(change));
    }

    /// Returns a status line for each host that is still in the configuration, but no longer in Corosync's node list.
    pub(crate) fn former_host_warnings(&self, advice_list: &mut AdviceList) -> Vec<String> {
        let wanted = self.hosts_wanted();
        let kept = self.replica.configured.iter().filter(|(host, _)| !wanted.contains_key(host));
        let line = |(&host, uname): (&HostId, &String)| {
            let in_ring = self.membership.in_ring(host);
            if in_ring {
                return format!(
                    "{uname} is no longer a member, but Corosync still runs there: stop it on {uname}"
                );
            }
            if self.may_be_removed(host) {
                return format!(
                    "{uname} is no longer a member, and is removed from the configuration once a majority of the hosts is here"
                );
            }
            let way_out = advice_list.add(Advice::ConfirmOff { host: uname.clone() });
            let fences = if self.fencing_enabled() { " Its power will be cut." } else { "" };
            format!(
                "{uname} is no longer a member, but may still run old resources.{fences} Until then nothing of it starts \
                 elsewhere. {way_out}"
            )
        };
        if wanted.is_empty() { Vec::new() } else { kept.map(line).collect() }
    }

    /// Returns the status lines that explain why the host list differs from Corosync's node list.
    pub(crate) fn host_warnings(&self, advice_list: &mut AdviceList) -> Vec<String> {
        if self.hosts_wanted().is_empty() {
            return Vec::new();
        }
        let unknown = self.unknown_hosts().filter(|_| self.is_coordinator() && !self.all_have_ledger());
        let unknown = unknown.map(|(_, uname)| {
            format!(
                "{uname} is in Corosync's list, but no member knows what it runs, so nothing that may run only once is started \
                 or promoted. Start {uname}, or upgrade Hafen on the other hosts"
            )
        });
        self.former_host_warnings(advice_list).into_iter().chain(unknown).collect()
    }
}
