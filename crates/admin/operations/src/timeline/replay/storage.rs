//! Replays the losses of storage, which explain the fencing of a host that is still a member.

use hafen_api::EventResult;

use super::Replay;
use crate::timeline::case::{Outage, StepKind};
use crate::timeline::log::MergedEvent;

impl<'a> Replay<'a> {
    pub(super) fn storage_changed(&mut self, one: &'a MergedEvent<'a>) {
        let key = (one.event.about_host.as_deref().unwrap_or_default(), one.event.subject.as_str());
        if one.event.result == Some(EventResult::Failed) {
            self.lost_storage.entry(key).or_insert(one);
        } else {
            self.lost_storage.remove(&key);
        }
    }

    /// Forgets the losses of a host that has left or rejoined. It reports them again if they last.
    pub(super) fn forget_storage_of(&mut self, host: &str) {
        self.lost_storage.retain(|(own, _), _| *own != host);
    }

    /// Lets the case of a host's fencing begin with the storage that it has lost.
    pub(super) fn add_lost_storage(&mut self, index: usize, host: &'a str) {
        let mut losses: Vec<_> = self.lost_storage.iter().filter(|((own, _), _)| *own == host).collect();
        losses.sort_by_key(|(_, one)| one.at_ms);
        let case = &mut self.done.cases[index];
        for (&(_, storage), &one) in losses {
            case.began_ms = case.began_ms.min(one.at_ms);
            case.step(StepKind::StorageLost, one.at_ms, host)
                .resource(storage)
                .output(one.event.reason.as_deref());
        }
        if let Some(lost_ms) = case.find(StepKind::StorageLost).map(|step| step.at_ms) {
            self.adopt_outages(index, host, lost_ms);
        }
    }

    /// Moves the failures on a host since the loss of its storage into the case of its fencing.
    fn adopt_outages(&mut self, index: usize, host: &str, lost_ms: u64) {
        let (earlier, rest) = self.done.cases.split_at_mut(index);
        let case = &mut rest[0];
        let is_caused = |one: &Outage<'_>| one.is_open() && one.from == host && one.noticed_ms >= lost_ms;
        for other in
            earlier.iter_mut().filter(|other| other.hosts.is_empty() && other.outages.iter().any(is_caused))
        {
            case.outages.extend(other.outages.extract_if(.., |one| is_caused(&*one)));
            case.is_incident = true;
            if other.outages.is_empty() {
                case.steps.append(&mut other.steps);
                other.is_incident = false;
            }
        }
        for (number, case) in self.done.cases.iter().enumerate() {
            let open = case.outages.iter().enumerate().filter(|(_, one)| one.is_open());
            self.open.extend(open.map(|(place, one)| (one.resource, (number, place))));
        }
    }

    /// Returns since when a host has been without some of its storage.
    pub(super) fn storage_lost_ms(&self, host: &str) -> Option<u64> {
        self.lost_storage.iter().filter(|((own, _), _)| *own == host).map(|(_, one)| one.at_ms).min()
    }

    /// Counts the VMs of a host that was fenced for its storage as down since the loss. The others had migrated.
    pub(super) fn date_back_to_lost_storage(&mut self, case: usize, host: &str) {
        let case = &mut self.done.cases[case];
        let Some(lost_ms) = case.find(StepKind::StorageLost).map(|step| step.at_ms) else { return };
        for outage in case.outages.iter_mut().filter(|outage| outage.from == host && outage.is_vm) {
            outage.down_since_ms = Some(lost_ms);
        }
    }
}
