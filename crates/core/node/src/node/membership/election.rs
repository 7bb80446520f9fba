//! The election of a view's coordinator, from the last hello to the first plan.
//!
//! Members may enter a view with different states, and a stale one would lose changes or records of running resources. So the
//! best state wins. No votes are needed: all members get the same hellos in the same order, and rank them in the same way.
//!
//! - Every member has sent its hello, or the others go on without it (`hello.rs`).
//! - The member that last saw an absent host sends its record of that host (`collect_last_seen`).
//! - The member with the best state coordinates (`elect`). Members with another state get a copy.
//! - If the coordinator's disk fails later, another synchronised member takes over (`succeed`).

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use hafen_protocol::message::{Hello, Message};
use hafen_protocol::{HostId, MemberId};

use crate::events;
use crate::membership::{Membership, Phase};
use crate::node::Node;
use crate::node::log::Cause;
use crate::node::state::replicated::InOrder;

impl Node {
    /// Collects the newest record of each silent or absent host from the member that saw it last, then elects. Runs once all
    /// members are accounted for. The winning state may come from another partition, and have older records.
    pub(super) fn collect_last_seen(&mut self, in_order: InOrder) {
        let Some(base) = self.membership.state_donor() else { return };
        let asked = self.membership.ask_for_records(base, self.now.monotonic_ms);
        if self.membership.must_report.is_empty() {
            return self.elect(in_order);
        }
        let me = self.me();
        for (host, _) in asked.iter().filter(|(_, member)| **member == me) {
            let Some(record) = self.replica.hosts.get(host) else { continue };
            let Ok(record) = serde_json::to_string(record) else { continue };
            self.multicast(&Message::LastSeen { host: *host, record });
        }
    }

    /// Handles a member's record of a host that it saw last.
    pub(super) fn last_seen(&mut self, in_order: InOrder, from: MemberId, host: HostId, record: &str) {
        if self.membership.must_report.get(&host) != Some(&from) {
            return;
        }
        match serde_json::from_str(record) {
            Ok(record) => self.membership.record_delivered(host, record),
            Err(error) => {
                let name = self.replica.uname(from.host);
                return self.diverged(&format!("a host record from {name} is unreadable: {error}"));
            }
        };
        self.collect_last_seen(in_order);
    }

    /// Elects the coordinator once all hellos are in. The same hellos in the same order give every member the same result.
    pub(super) fn elect(&mut self, in_order: InOrder) {
        let Some(base) = self.membership.state_donor() else { return };
        let (me, present) = (self.me(), self.membership.present());
        let all_here = self.replica.configured.keys().all(|host| present.contains(host));
        if self.membership.elect(base, all_here, me) && base == me {
            self.storage.state_accepted();
        }
        let name = self.membership.coordinator.map(|member| self.name_from_hello(member));
        self.log(events::coordinator(name.as_deref(), "all members have sent their hello"));
        if self.membership.synchronised.contains(&self.me().host) {
            self.take_last_seen(in_order);
            for (host, loss) in self.replica.change(in_order).void_outdated_waits() {
                let name = self.replica.uname(host);
                self.log_loss(&name, &loss, "two parts of the cluster have met");
            }
            self.replica.change(in_order).take_proofs(&self.membership.hellos);
            self.doubt_hosts_without_witness(in_order);
            self.replica.change(in_order).take_fencings(&self.membership.hellos);
        }
        if let Some(view) = self.membership.view.clone() {
            if base == self.me() {
                self.send_copies(&view);
            }
            if let Some(note) = self.keep_what_loses(base) {
                self.log(events::conflict(note));
            }
        }
        let knows = self.membership.synchronised.contains(&self.me().host);
        self.replica.change(in_order).apply_hellos(
            &self.membership.hellos,
            &self.membership.synchronised,
            knows,
        );
        self.replica.change(in_order).take_alarms(&self.membership.hellos);
        self.replica.change(in_order).take_closed(&self.membership.hellos);
        self.local.begin_view(&present);
        self.membership.begin_view(me.host, self.now.monotonic_ms);
        if self.membership.phase == Phase::Synchronised {
            self.became_synchronised(in_order, self.membership.position);
        } else if let Some((from, copy)) = self.membership.take_early_copy() {
            self.copy_arrived(in_order, from, copy);
        }
    }

    fn name_from_hello(&self, member: MemberId) -> String {
        self.membership.hellos.get(&member).map(|hello| hello.uname.clone()).unwrap_or_default()
    }

    /// Merges the collected records of silent and absent hosts into the winning state.
    pub(super) fn take_last_seen(&mut self, in_order: InOrder) {
        for (host, record) in self.membership.take_records() {
            let silent = self.membership.silent.contains(&host);
            // A release without the ledger always takes the record, and all members must reach the same state.
            if silent || !self.all_have_ledger() || !self.replica.is_boot_fenced(host, &record) {
                self.replica.change(in_order).take_last_seen(host, record, silent);
            }
        }
    }

    /// Passes coordination to another member within the view. All synchronised members have the same state.
    pub(crate) fn succeed(&mut self, cause: &str) {
        self.membership.succeed(self.me());
        self.requests.coordinator_changed();
        self.forget_plans();
        let name = self.membership.coordinator.map(|member| self.replica.uname(member.host));
        let event = self.log(events::coordinator(name.as_deref(), cause));
        self.planner.request_replan(Cause::of_event(cause, event));
    }
}

/// The ranking of members and their states.
impl Membership {
    /// Returns the silent or absent hosts that another member saw later than `base` did, each with that member. Empty if a
    /// member's release lacks this exchange.
    pub fn heard_later_than(&self, base: MemberId) -> BTreeMap<HostId, MemberId> {
        let all: Option<Vec<_>> =
            self.hellos.iter().map(|(&member, hello)| Some((member, hello.heard_in.as_ref()?))).collect();
        let known = self.hellos.get(&base).and_then(|hello| hello.heard_in.as_ref());
        let (Some(all), Some(known)) = (all, known) else { return BTreeMap::new() };
        let present = self.present();
        let mut later = BTreeMap::new();
        // A host that joined in another partition is in the ring, but unknown to `base`. A member whose hello lacks `still_off`
        // does not wait for a record of such a host.
        let all_wait = self.hellos.values().all(|hello| hello.still_off.is_some());
        let in_ring = self.view.iter().flat_map(|view| &view.hosts);
        let unknown = in_ring.filter(|host| all_wait && !known.contains_key(host)).map(|host| (host, &0));
        for (host, ring) in known.iter().chain(unknown).filter(|(host, _)| !present.contains(host)) {
            let last =
                all.iter().filter_map(|(member, heard)| Some((heard.get(host)?, Reverse(*member)))).max();
            if let Some((_, Reverse(member))) = last.filter(|(heard, _)| *heard > ring) {
                later.insert(*host, member);
            }
        }
        later
    }

    /// Returns the member whose state the view begins with. The criteria are, in order: a complete state; the highest
    /// `StateVersion`, in which the lineage ranks above the epoch; the latest quorate ring, since that member knows most about
    /// absent hosts; a completed startup; a healthy disk; the last coordinator, so that a joining host changes nothing; the
    /// lowest node ID. The version ranks above the disk because an acknowledged change may be in the memory of a member whose
    /// disk has filled since.
    pub fn state_donor(&self) -> Option<MemberId> {
        let rank = |(member, hello): &(&MemberId, &Hello)| {
            let lowest_first = Reverse(member.host);
            let knowledge = (hello.complete, hello.version, hello.quorate_ring, hello.startup_complete);
            (knowledge, hello.disk_healthy, hello.coordinated, lowest_first)
        };
        self.hellos.iter().max_by_key(rank).map(|(&member, _)| member)
    }

    /// The members whose state equals that of `base`.
    pub fn equal_to(&self, base: MemberId) -> BTreeSet<HostId> {
        let Some(best) = self.hellos.get(&base) else { return BTreeSet::new() };
        if !self.silent.is_empty() {
            // The hellos do not show what each member knows of the silent ones, so their states may differ.
            return BTreeSet::from([base.host]);
        }
        let equal = |hello: &Hello| {
            hello.complete
                && hello.version == best.version
                && hello.digest == best.digest
                && hello.shared_digest == best.shared_digest
        };
        let same = self.hellos.iter().filter(|(member, hello)| **member == base || equal(hello));
        same.map(|(member, _)| member.host).collect()
    }

    /// Returns the next coordinator after a disk failure: the synchronised member with the lowest ID and a healthy disk. If no
    /// disk accepts writes, one of them still coordinates. Resources are then managed, and the configuration is read-only.
    pub fn successor(&self) -> Option<MemberId> {
        let view = self.view.as_ref()?;
        let ready = || view.member_ids().filter(|member| self.synchronised.contains(&member.host));
        let healthy = ready().find(|member| !self.failed_disks.contains_key(&member.host));
        let diskless = self.hellos.values().all(|hello| hello.coordinates_without_disk);
        healthy.or_else(|| ready().next().filter(|_| diskless))
    }

    /// Whether there is no coordinator with a healthy disk, so that a member whose disk recovers should take over.
    pub fn wants_successor(&self) -> bool {
        self.coordinator.is_none_or(|member| self.failed_disks.contains_key(&member.host))
    }
}
