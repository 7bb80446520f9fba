//! Refuses a change of the configuration that ends the lease while the absent hosts cannot learn of it.
//!
//! A minority without the disk cannot mark its slots. The other hosts could boot out of its reach, find those slots silent, and
//! start the same VMs. The daemon follows the same rule when it ends or suspends the lease by itself.

use hafen_api::lease::HostLease;
use hafen_api::{HostReport, StatusReport};
use hafen_cib::Cib;
use hafen_client::Client;

use super::refusal;
use crate::{Failure, names};

fn ends_lease(before: &Cib, after: &Cib) -> bool {
    before.counts_on_lease() && before.lease_identity() != after.lease_identity()
}

/// Returns why the members may not end the lease.
fn obstacle(status: &StatusReport) -> Option<String> {
    let lease = status.lease.as_ref()?;
    let (members, absent): (Vec<&HostReport>, Vec<_>) =
        status.hosts.iter().partition(|host| host.is_member());
    let can_mark =
        |name: &str| lease.hosts.get(name).and_then(Option::as_ref).is_some_and(HostLease::can_mark_slot);
    let diskless: Vec<&str> =
        members.iter().map(|host| host.name.as_str()).filter(|name| !can_mark(name)).collect();
    if members.len() > absent.len() || diskless.is_empty() {
        return None;
    }
    let absent = names(&absent.iter().map(|host| host.name.as_str()).collect::<Vec<_>>());
    Some(format!(
        "this ends the lease, and {} cannot write that to {}. Booted with the disk but without the cluster network, {absent} \
         would start the same VMs. Nothing was changed. Repair the disk's paths, or start {absent}. If no host can reach \
         the disk again, run `hafen fence remove disk --force --disk-is-gone`",
        names(&diskless),
        lease.disk
    ))
}

pub(crate) fn refuse_unseen_end(client: &mut Client, before: &Cib, after: &Cib) -> Result<(), Failure> {
    if !ends_lease(before, after) {
        return Ok(());
    }
    obstacle(&client.status()?).map_or(Ok(()), |why| Err(refusal(why)))
}

#[cfg(test)]
mod tests {
    use hafen_api::NodeState;
    use hafen_api::lease::{DiskState, LeaseState, LeaseStatus};
    use hafen_cib::views::LeaseActivation;

    use super::*;

    /// A cluster of `hosts`, whose first ones are members with these reports.
    fn status(hosts: u32, reports: &[(DiskState, LeaseState)]) -> StatusReport {
        let mut lease = LeaseStatus { disk: "/dev/l".into(), ..LeaseStatus::default() };
        let (mut status, mut reports) = (StatusReport::default(), reports.iter());
        for id in 1..=hosts {
            let report =
                reports.next().map(|&(disk, state)| HostLease { disk, state, ..HostLease::default() });
            let state = if report.is_some() { NodeState::Online } else { NodeState::Offline };
            lease.hosts.insert(format!("h{id}"), report);
            status.hosts.push(HostReport { name: format!("h{id}"), id, state, ..HostReport::default() });
        }
        StatusReport { lease: Some(lease), ..status }
    }

    #[test]
    fn only_a_minority_that_cannot_mark_its_slots_is_refused() {
        let (held, cut) = ((DiskState::Working, LeaseState::Held), (DiskState::Failed, LeaseState::NoDisk));
        let why = obstacle(&status(2, &[cut])).expect("a refusal");
        assert!(why.contains("h1 cannot write that to /dev/l") && why.contains("or start h2."), "{why}");
        let why = obstacle(&status(4, &[held, cut])).expect("a refusal");
        assert!(why.contains("and h2 cannot write"), "{why}");

        assert_eq!(obstacle(&status(2, &[held])), None);
        assert_eq!(obstacle(&status(2, &[(DiskState::Failed, LeaseState::Alone)])), None);
        assert_eq!(obstacle(&status(2, &[cut, cut])), None);
        assert_eq!(obstacle(&status(3, &[cut, cut])), None);
    }

    #[test]
    fn each_way_to_end_a_lease_that_counts_is_checked() {
        let mut before = Cib::new();
        before.set_property("lease-disk", "/dev/l");
        before.set_property("lease-secret", "01");
        let is_checked = |before: &Cib, name: &str, value: &str| {
            let mut after = before.clone();
            after.set_property(name, value);
            ends_lease(before, &after)
        };
        assert!(!is_checked(&before, "lease-disk", ""), "no host relies on it yet");
        before.set_lease_activation(Some(LeaseActivation::Active(1)));
        for (name, value) in [("lease-disk", ""), ("lease-secret", "02"), ("stonith-enabled", "false")] {
            assert!(is_checked(&before, name, value), "{name}");
        }
        assert!(!is_checked(&before, "lease-timeout", "60s"));
    }
}
