//! The election of a view's coordinator, from the last greeting to the first plan. It needs no votes: all members hear the same greetings in
//! the same order, and rank them alike.
//!
//! 1. Everybody has greeted, or the others go on without (`greeting.rs`).
//! 2. Who was with an absent host last says what it knows of it (`hear_who_was_there`).
//! 3. The best state wins; its member coordinates (`elect`). Members at another state get a copy.
//! 4. Where the coordinator's disk fails later, another member at the same state takes its place (`succeed`).

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use hafen_protocol::message::{Hello, Message};
use hafen_protocol::{HostId, MemberId};

use super::Node;
use super::log::Cause;
use super::replicated::InOrder;
use crate::events;
use crate::membership::{Membership, Phase};

impl Node {
    /// All members are accounted for. Before the view begins, those that were with a silent or an absent host last say what they
    /// know of it: the state that the view begins with may come from another part of the cluster.
    pub(super) fn hear_who_was_there(&mut self, in_order: InOrder) {
        let Some(base) = self.membership.state_donor() else { return };
        let mut must_report = self.membership.heard_later_than(base);
        must_report.retain(|host, _| !self.membership.last_seen.contains_key(host));
        let asked = std::mem::replace(&mut self.membership.must_report, must_report.clone());
        if must_report.is_empty() {
            return self.elect(in_order);
        }
        if must_report.iter().any(|(host, member)| asked.get(host) != Some(member)) {
            self.greeting_wait.begin(self.now.monotonic_ms);
        }
        let me = self.me();
        for (host, _) in
            must_report.iter().filter(|(host, member)| **member == me && asked.get(host) != Some(&me))
        {
            let Some(record) = self.replica.hosts.get(host) else { continue };
            let Ok(record) = serde_json::to_string(record) else { continue };
            self.multicast(&Message::LastSeen { host: *host, record });
        }
    }

    /// A member says what it knows of a host that it was with last.
    pub(super) fn last_seen(&mut self, in_order: InOrder, from: MemberId, host: HostId, record: &str) {
        if self.membership.must_report.get(&host) != Some(&from) {
            return;
        }
        match serde_json::from_str(record) {
            Ok(record) => self.membership.last_seen.insert(host, record),
            Err(error) => {
                let name = self.replica.uname(from.host);
                return self.diverged(&format!("what {name} tells of a host is unreadable: {error}"));
            }
        };
        self.hear_who_was_there(in_order);
    }

    /// All have greeted: the same greetings in the same order lead all members to the same coordinator.
    pub(super) fn elect(&mut self, in_order: InOrder) {
        let Some(base) = self.membership.state_donor() else { return };
        for (member, hello) in &self.membership.hellos {
            if !hello.disk_healthy {
                let reason = "its disk did not take writes when it joined".to_string();
                self.membership.failed_disks.insert(member.host, reason);
            }
        }
        self.membership.synchronised = self.membership.equal_to(base);
        self.membership.coordinator = self.first_coordinator(base);
        let name = self.membership.coordinator.map(|member| self.greeted_name(member));
        self.log(events::coordinator(name.as_deref(), "all members have greeted"));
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
        self.replica.change(in_order).greet(&self.membership.hellos, &self.membership.synchronised, knows);
        self.replica.change(in_order).take_alarms(&self.membership.hellos);
        self.replica.change(in_order).take_closed(&self.membership.hellos);
        self.membership.coordinated = self.membership.coordinator == Some(self.me());
        self.load.begin(&self.membership.present());
        self.pulse.begin(self.membership.present());
        if self.membership.synchronised.contains(&self.me().host) {
            self.membership.phase = Phase::Synchronised;
            self.became_synchronised(in_order, self.membership.position);
        } else {
            self.membership.phase = Phase::Copying;
            self.copying_since = Some(self.now.monotonic_ms);
            if let Some((from, copy)) = self.membership.early_copy.take() {
                self.copy_arrived(in_order, from, copy);
            }
        }
    }

    /// The member whose state the view begins with coordinates, or another one at that state when its disk takes no
    /// writes. An incomplete state is accepted only where every configured host is here and none has a better one.
    fn first_coordinator(&mut self, base: MemberId) -> Option<MemberId> {
        let present = self.membership.present();
        let all_here = self.replica.configured.keys().all(|host| present.contains(host));
        let complete = self.membership.hellos.get(&base).is_some_and(|hello| hello.complete);
        if !complete && !all_here {
            return None;
        }
        self.complete |= base == self.me();
        if self.membership.failed_disks.contains_key(&base.host) {
            return self.membership.successor();
        }
        Some(base)
    }

    fn greeted_name(&self, member: MemberId) -> String {
        self.membership.hellos.get(&member).map(|hello| hello.uname.clone()).unwrap_or_default()
    }

    /// The state that the view begins with takes in what was told.
    pub(super) fn take_last_seen(&mut self, in_order: InOrder) {
        for (host, record) in std::mem::take(&mut self.membership.last_seen) {
            let silent = self.membership.silent.contains(&host);
            // A release without the ledger takes the record, and all members must come to the same state.
            if silent || !self.all_have_ledger() || !self.replica.is_boot_fenced(host, &record) {
                self.replica.change(in_order).take_last_seen(host, record, silent);
            }
        }
    }

    /// Another member takes over coordination within the view: all synchronised members are at the same state.
    pub(super) fn succeed(&mut self, cause: &str) {
        self.membership.coordinator = self.membership.successor();
        self.membership.successions += 1;
        self.change_queue = super::change_queue::ChangeQueue::default();
        self.ask_again();
        self.membership.coordinated = self.membership.coordinator == Some(self.me());
        self.membership.term = None;
        self.membership.term_open = false;
        self.planner.forget_plan();
        let name = self.membership.coordinator.map(|member| self.replica.uname(member.host));
        let event = self.log(events::coordinator(name.as_deref(), cause));
        self.planner.request_replan(Cause::of_event(cause, event));
    }
}

/// How members and their states rank.
impl Membership {
    /// The hosts that do not speak for themselves, of which somebody has heard later than `base`, and who. Where a member
    /// does not know this question, nobody waits for an answer.
    pub fn heard_later_than(&self, base: MemberId) -> BTreeMap<HostId, MemberId> {
        let all: Option<Vec<_>> =
            self.hellos.iter().map(|(&member, hello)| Some((member, hello.heard_in.as_ref()?))).collect();
        let known = self.hellos.get(&base).and_then(|hello| hello.heard_in.as_ref());
        let (Some(all), Some(known)) = (all, known) else { return BTreeMap::new() };
        let present = self.present();
        let mut later = BTreeMap::new();
        // One that has joined in another part is in the ring, and `base` has never heard of it. A member that does not tell
        // `still_off` waits for no word of such a host.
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

    /// Whose state the view begins with: a complete one before others; then the order of merges; then the member that
    /// saw a quorate ring last (it knows best about absent hosts); then a healthy disk; then the last coordinator (so
    /// that a joining host changes nothing); then the lowest number. The version comes before the disk: what was
    /// acknowledged may be in the memory of a member whose disk has filled since.
    pub fn state_donor(&self) -> Option<MemberId> {
        let rank = |(member, hello): &(&MemberId, &Hello)| {
            let lowest_first = Reverse(member.host);
            let knowledge = (hello.complete, hello.version, hello.quorate_ring, hello.seasoned);
            (knowledge, hello.disk_healthy, hello.coordinated, lowest_first)
        };
        self.hellos.iter().max_by_key(rank).map(|(&member, _)| member)
    }

    /// The members whose state equals that of `base`.
    pub fn equal_to(&self, base: MemberId) -> BTreeSet<HostId> {
        let Some(best) = self.hellos.get(&base) else { return BTreeSet::new() };
        if !self.silent.is_empty() {
            // What each of them knew of the silent members was in no greeting.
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

    /// The next coordinator when the elected one's disk fails: the lowest of the synchronised members with a healthy
    /// one. All of them are at the same state. Where no disk takes writes, one of them goes on without: resources are
    /// managed, and the configuration stays as it is.
    pub fn successor(&self) -> Option<MemberId> {
        let view = self.view.as_ref()?;
        let ready = || view.member_ids().filter(|member| self.synchronised.contains(&member.host));
        let healthy = ready().find(|member| !self.failed_disks.contains_key(&member.host));
        let diskless = self.hellos.values().all(|hello| hello.coordinates_without_disk);
        healthy.or_else(|| ready().next().filter(|_| diskless))
    }

    /// Whether somebody else should coordinate as soon as there is a member whose disk takes writes.
    pub fn wants_successor(&self) -> bool {
        self.coordinator.is_none_or(|member| self.failed_disks.contains_key(&member.host))
    }
}
