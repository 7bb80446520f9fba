//! What members know that the state of a view may lack: who brings that state need not be who was there.

use std::collections::{BTreeMap, BTreeSet};

use hafen_protocol::message::{FenceStart, Hello, ProofLevel};
use hafen_protocol::{HostId, Incarnation, MemberId};

use crate::events::Loss;

use super::{FenceEntry, HostRecord, HostState, Replica, by_watchdog, only_by_watchdog};

impl Replica {
    /// Hosts that are proven off: the run of their daemon that is meant, and how it is known.
    pub fn all_proven_off(&self) -> BTreeMap<HostId, (Option<Incarnation>, ProofLevel)> {
        let proven = |record: &HostRecord| match record.state {
            HostState::Down { proof: Some(proof) } => Some((record.incarnation, proof)),
            _ => None,
        };
        self.hosts.iter().filter_map(|(&host, record)| Some((host, proven(record)?))).collect()
    }

    /// Those that are known to be off since the time of their watchdog has passed; also where nothing on record says how it is known.
    pub fn all_waited_out(&self) -> BTreeSet<HostId> {
        let last = |host: &HostId| {
            let its = |entry: &&FenceEntry| entry.start.target == *host && entry.result.outcome.is_ok();
            self.fence_history.iter().rev().find(its)
        };
        let hosts = self.all_proven_off().into_keys();
        hosts.filter(|host| last(host).is_none_or(|entry| by_watchdog(&entry.start))).collect()
    }

    /// What others know to be proven off counts here too, where the very run is meant that is lost here: who brings the
    /// state of a view need not be who saw the proof. That a watchdog's time has passed says nothing of a host that was heard here since:
    /// it ran nothing, was not reset, and may have begun anew. Nor does a fencing say anything of a migration that may have ended after it.
    pub fn take_proofs(&mut self, hellos: &BTreeMap<MemberId, Hello>) {
        let present: BTreeSet<HostId> = hellos.keys().map(|member| member.host).collect();
        // A release without the ledger takes those proofs, and all members must come to the same state.
        let all_have_ledger = hellos.values().all(|hello| hello.has_ledger);
        let proofs =
            hellos.values().flat_map(|hello| hello.proven_off.iter().map(move |proof| (hello, proof)));
        for (hello, (&host, &(meant, proof))) in proofs {
            let heard_there =
                hello.heard_in.as_ref().and_then(|heard| heard.get(&host)).copied().unwrap_or(0);
            let heard_here = self.hosts.get(&host).map_or(0, |record| record.heard_in);
            if hello.waited_out.contains(&host) && heard_here > heard_there {
                continue;
            }
            let lost = |record: &HostRecord| {
                matches!(record.state, HostState::Unclean { .. } | HostState::DaemonLost)
                    && record.incarnation == meant
                    && meant.is_some()
                    && !(all_have_ledger && proof != ProofLevel::Human && record.has_ended_arrival())
            };
            if !present.contains(&host) && self.hosts.get(&host).is_some_and(lost) {
                self.proven_off(host, meant, proof);
            }
        }
    }

    /// Hosts that were off, and that no member knows to be off still, count as not seen. Returns them. Where a member does not know
    /// this question nothing changes, since all must come to the same state.
    pub fn forget_unwitnessed(&mut self, hellos: &BTreeMap<MemberId, Hello>) -> Vec<HostId> {
        let reports: Option<Vec<_>> = hellos.values().map(|hello| hello.still_off.as_ref()).collect();
        let Some(mut reports) = reports else { return Vec::new() };
        // A release without the ledger counts every member as a witness.
        let all_compare_terms = hellos.values().all(|hello| hello.has_ledger);
        if all_compare_terms && self.properties().fencing_enabled && self.properties().ignores_quorum() {
            // A host of a later quorum may still act as a minority, and take a member of this view for off.
            let latest = hellos.values().map(|hello| hello.promised_term).max();
            let current = hellos.values().filter(|hello| Some(hello.promised_term) == latest);
            reports = current.filter_map(|hello| hello.still_off.as_ref()).collect();
        }
        let mut forgotten = Vec::new();
        for (host, record) in &mut self.hosts {
            let is_off = matches!(record.state, HostState::Down { .. }) && self.configured.contains_key(host);
            if is_off && !reports.iter().any(|still_off| still_off.contains(host)) {
                record.state = HostState::Unseen;
                forgotten.push(*host);
            }
        }
        forgotten
    }

    /// How new what is known of each host is.
    pub fn all_heard_in(&self) -> BTreeMap<HostId, u64> {
        self.hosts.iter().map(|(&host, record)| (host, record.heard_in)).collect()
    }

    /// These hosts speak for themselves in the current ring, and all that is done on them is known.
    pub fn hear(&mut self, present: &BTreeSet<HostId>) {
        for (_, record) in self.hosts.iter_mut().filter(|(host, _)| present.contains(host)) {
            record.heard_in = self.ring;
        }
    }

    /// Whether a host is off, and a device has cut the power in the very boot in which another member saw it last.
    /// A device that only withdraws access ends no boot, and a minority that acts could have given the access back.
    pub fn is_boot_fenced(&self, host: HostId, seen: &HostRecord) -> bool {
        let ended_it = |FenceEntry { start, result }: &FenceEntry| {
            start.target == host
                && start.target_boot == seen.boot_id
                && start.action != "on"
                && !by_watchdog(start)
                && result.outcome.as_ref().is_ok_and(|proof| *proof > ProofLevel::Human)
        };
        self.hosts.get(&host).is_some_and(|record| matches!(record.state, HostState::Down { proof: Some(_) }))
            && !seen.boot_id.is_empty()
            && seen.booted_as == seen.incarnation
            && !self.properties().ignores_quorum()
            && !self.cib().fencing_devices().any(|device| device.provides_unfencing())
            && self.fence_history.iter().any(ended_it)
    }

    /// What the member knows that was with a host last counts here too: it may run what was started there since the two
    /// parts were separated. `silent`: its daemon is in the view, and hangs.
    pub fn take_last_seen(&mut self, host: HostId, seen: HostRecord, silent: bool) {
        let record = self.hosts.entry(host).or_insert_with(|| seen.clone());
        let is_off = matches!(record.state, HostState::Down { proof: Some(_) });
        if is_off && record.incarnation == seen.incarnation {
            return;
        }
        let state = if silent { record.state.clone() } else { seen.state.clone() };
        *record = HostRecord { uname: record.uname.clone(), state, ..seen };
        crate::claims::derive_missing(&mut record.status);
    }

    /// The time of a host's watchdog counts from when nobody was with it any more. Where others were with a later run of its daemon than
    /// the one that is waited for, that wait proves nothing. Returns these fencings.
    pub fn void_outdated_waits(&mut self) -> Vec<(HostId, Loss)> {
        let runs: BTreeMap<HostId, Option<Incarnation>> =
            self.hosts.iter().map(|(&host, record)| (host, record.incarnation)).collect();
        let is_outdated = |start: &FenceStart| {
            only_by_watchdog(start)
                && runs.get(&start.target).is_some_and(|run| *run != start.target_incarnation)
        };
        self.void_fencings(is_outdated, |_, start| {
            format!("others were with {} later: its watchdog's time begins anew", start.target_uname)
        })
    }

    /// The fencings that a member does and tells others of. That a watchdog's time has passed proves something only to those
    /// who would have seen its host come back.
    pub fn fencings_by(&self, member: MemberId) -> Vec<FenceStart> {
        let theirs = |start: &&FenceStart| start.by == member && !by_watchdog(start);
        self.fencings.values().filter(theirs).cloned().collect()
    }

    /// What a member does counts here too, so that nobody fences the same host once more. Where one of them does not tell
    /// its own, it does not know those of the others either, and must be at the same state.
    pub fn take_fencings(&mut self, hellos: &BTreeMap<MemberId, Hello>) {
        if hellos.values().any(|hello| hello.fencings.is_none()) {
            return;
        }
        for start in hellos.values().flat_map(|hello| hello.fencings.iter().flatten()) {
            if !self.fencings.values().any(|under_way| under_way.target == start.target) {
                self.fencings.insert(start.id.clone(), start.clone());
            }
        }
    }
}
