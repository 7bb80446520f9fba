//! Warnings and refusals for a fencing or a reboot that depends on the lease disk.
//!
//! The lease resets a host only through the disk. An order that is given while the disk stalls stays until its timeout, and would
//! reset a host that has recovered meanwhile. So it is refused if nothing else could carry it out.

use hafen_api::lease::{DiskState, Stage};
use hafen_api::{NodeState, StatusReport};
use hafen_cib::Cib;

use super::{LeaseFacts, refusal, without_device};
use crate::{Cluster, Failure, names};

/// Returns the members on which the lease disk does not work.
fn without_disk(status: &StatusReport) -> Vec<&str> {
    let lacks_disk = |name: &&str| {
        let own = status.lease.as_ref().and_then(|lease| lease.hosts.get(*name)?.as_ref());
        own.is_some_and(|own| own.disk != DiskState::Working)
    };
    status
        .hosts
        .iter()
        .filter(|one| one.is_member())
        .map(|one| one.name.as_str())
        .filter(lacks_disk)
        .collect()
}

/// Returns a warning for a reboot while the lease disk does not work everywhere.
pub(crate) fn reboot_warning(status: &StatusReport) -> Option<String> {
    let hosts = without_disk(status);
    (!hosts.is_empty()).then(|| {
        format!(
            "the lease disk does not work on {}. After the reboot, the lease may fence nobody, or the host may start no VMs, \
             until the disk works again",
            names(&hosts)
        )
    })
}

/// Returns a note on how long the order to fence a host may stay. Fails if it could not begin now.
fn fencing_note(status: &StatusReport, host: &str, has_only_lease: bool) -> Result<Option<String>, Failure> {
    let target = status.hosts.iter().find(|one| one.name == host);
    let Some((lease, target)) = status.lease.as_ref().zip(target) else { return Ok(None) };
    let lacking: Vec<&str> = without_disk(status).into_iter().filter(|name| *name != host).collect();
    let others = status.hosts.iter().filter(|one| one.name != host && one.is_member()).count();
    let is_stalled = others > 0 && lacking.len() == others;
    if has_only_lease && is_stalled && !matches!(target.state, NodeState::Unclean | NodeState::Offline) {
        return Err(refusal(format!(
            "only the lease can fence {host}, and the lease disk does not work on {}. {host} would be reset only when the disk \
             returns. Repair the storage first",
            names(&lacking)
        )));
    }
    let seconds = LeaseFacts::reported(lease.timings, status).slowest.takeover_ms().div_ceil(1000);
    let wait = match (has_only_lease, is_stalled) {
        (true, false) => format!("The lease fences {host}, which takes about {seconds} s"),
        (true, true) => "The order waits for the lease disk".to_owned(),
        (false, true) => "If the fence devices fail, the order waits for the lease disk".to_owned(),
        (false, false) => return Ok(None),
    };
    Ok(Some(format!("{wait}. It stays if you interrupt this command, and lapses after {} s.", seconds * 2)))
}

impl Cluster {
    /// Fails if a host that is up could not be fenced now. Returns a note if the order would wait for the lease.
    pub fn may_fence_now(&mut self, host: &str) -> Result<Option<String>, Failure> {
        let status = self.running()?.status()?;
        if status.lease.as_ref().is_none_or(|lease| lease.stage != Stage::Active) {
            return Ok(None);
        }
        let has_only_lease = |cib: Cib| !cib.counts_on_watchdog() && without_device(&cib).contains(&host);
        fencing_note(&status, host, self.cib(false).is_ok_and(has_only_lease))
    }
}

#[cfg(test)]
mod tests {
    use hafen_api::HostReport;
    use hafen_api::lease::{HostLease, LeaseState, LeaseStatus};

    use super::*;

    /// The hosts `h1`, `h2` and so on, with these states of the lease disk.
    fn status(disks: &[DiskState]) -> StatusReport {
        let hosts = || (1..=disks.len()).map(|number| format!("h{number}"));
        let own = |disk: &DiskState| {
            Some(HostLease { state: LeaseState::Held, disk: *disk, ..HostLease::default() })
        };
        StatusReport {
            hosts: hosts()
                .map(|name| HostReport { name, state: NodeState::Online, ..HostReport::default() })
                .collect(),
            lease: Some(LeaseStatus {
                hosts: hosts().zip(disks.iter().map(own)).collect(),
                ..LeaseStatus::default()
            }),
            ..StatusReport::default()
        }
    }

    #[test]
    fn a_fencing_that_cannot_begin_is_refused_and_one_that_waits_names_its_end() {
        use DiskState::{Stalled, Working};
        let note = |disks: &[DiskState], has_only_lease: bool| {
            fencing_note(&status(disks), "h2", has_only_lease).map_err(|error| error.to_string())
        };
        let lapses = |disks: &[DiskState], has_only_lease: bool| {
            note(disks, has_only_lease)
                .is_ok_and(|text| text.is_some_and(|text| text.contains("lapses after 68 s")))
        };
        assert!(note(&[Stalled, Stalled], true).is_err_and(|text| text.contains("does not work on h1.")));
        assert!(note(&[Stalled, Working], true).is_err());
        assert!(lapses(&[Working, Stalled], true) && lapses(&[Stalled, Working, Working], true));
        assert!(lapses(&[Stalled, Stalled], false));
        assert_eq!(note(&[Working, Working], false), Ok(None));
        let mut lost = status(&[Stalled, Working]);
        lost.hosts[1].state = NodeState::Unclean;
        assert!(fencing_note(&lost, "h2", true).is_ok());
    }

    #[test]
    fn a_reboot_warns_of_a_lease_disk_that_does_not_work() {
        assert_eq!(reboot_warning(&status(&[DiskState::Working, DiskState::Working])), None);
        let warning = reboot_warning(&status(&[DiskState::Working, DiskState::Stalled]));
        assert!(warning.is_some_and(|text| text.contains("does not work on h2.")));
    }
}
