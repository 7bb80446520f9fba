//! Keeps a restore from running a VM that another cluster still runs.
//!
//! A restored VM keeps its UUID and MAC addresses. No cluster can see whether another one is gone, so the user must type its name
//! to confirm that. This applies to a VM that stays off too, because any later start would run it twice.
//!
//! A backup shows only that its cluster was alive at that time. So one that is newer than the restored one proves nothing, and only
//! a very recent one refuses a start. The restore itself never waits for that, because the cluster may have been lost a minute ago.

use hafen_fix::Objection;

use super::RestoreSpec;
use crate::Failure;
use crate::backups::utc;
use crate::hypervisor::ListedBackup;
use crate::vms::refuse;

/// A cluster counts as alive for this long after a backup.
const ALIVE_MINUTES: u64 = 10;

/// Another cluster that has had a VM.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct OtherCluster {
    /// As in `hafen backup list`.
    pub(super) name: String,
    /// Its newest backup of anything.
    last: ListedBackup,
}

impl OtherCluster {
    /// Returns the cluster that has made the VM's newest backup or else `source`, unless that is this one, which has `mark`.
    pub(super) fn of(source: &ListedBackup, all: &[ListedBackup], mark: &str) -> Option<Self> {
        let of_vm = all.iter().filter(|one| !one.uuid.is_empty() && one.uuid == source.uuid);
        let newest = of_vm.max_by_key(|one| one.time_s);
        let name = newest.into_iter().chain([source]).find(|one| one.owner != mark)?.owner.clone();
        let last = all.iter().filter(|one| one.owner == name).max_by_key(|one| one.time_s).unwrap_or(source);
        Some(Self { name, last: last.clone() })
    }

    /// Refuses a start if the cluster seems to be alive. Otherwise returns the warning for the preview.
    pub(super) fn check(&self, spec: &RestoreSpec, now_s: u64) -> Result<String, Failure> {
        let (name, last, vm) = (&self.name, &self.last, &spec.vm);
        let evidence = format!("its last backup is {} of {}, from {}", last.id, last.name, utc(last.time_s));
        let is_alive = last.time_s.saturating_add(ALIVE_MINUTES * 60) > spec.requested_s.unwrap_or(now_s);
        if is_alive && spec.starts {
            return refuse(Objection::new(
                &format!(
                    "the cluster {name} may still run {vm}: {evidence}. Power its hosts off, and restore "
                ),
                "without --start",
                "without a start",
            ));
        }
        let state = if is_alive { "seems to be alive" } else { "must be gone" };
        Ok(format!("Warning: the cluster {name} has had {vm}, and {state}; {evidence}."))
    }
}

impl RestoreSpec {
    /// Fails unless the user has confirmed that this other cluster is gone.
    pub fn must_confirm_gone(&self, cluster: &str) -> Result<(), Failure> {
        if self.gone_cluster.as_deref() == Some(cluster) {
            return Ok(());
        }
        refuse(Objection::new(
            &format!(
                "{} has the same addresses in the cluster {cluster}, and could run twice. If that cluster is gone, ",
                self.vm
            ),
            &format!("confirm it with --gone-cluster {cluster}, or with gone_cluster in the API"),
            &format!("type {cluster} under Gone cluster"),
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn backup(name: &str, owner: &str, time_s: u64) -> ListedBackup {
        let (id, name, owner) = (format!("id{time_s}"), name.to_owned(), owner.to_owned());
        ListedBackup { id, uuid: name.clone(), name, owner, time_s, ..ListedBackup::default() }
    }

    #[test]
    fn a_vm_belongs_to_another_cluster_by_its_source_or_its_newest_backup() {
        let other = |all: &[ListedBackup]| OtherCluster::of(&all[0], all, "own").map(|one| one.name);
        let (own, foreign) = (backup("web", "own", 5), Some("b".to_owned()));
        assert_eq!(other(&[backup("web", "b", 1)]), foreign);
        assert_eq!(other(&[backup("web", "b", 1), own.clone()]), foreign);
        assert_eq!(other(&[own.clone(), backup("web", "b", 9)]), foreign, "it has moved there");
        assert_eq!(other(&[own.clone(), backup("web", "b", 1)]), None, "it has moved here");
        assert_eq!(other(&[own, backup("db", "b", 9)]), None);
    }

    #[test]
    fn only_the_name_of_the_other_cluster_confirms_that_it_is_gone() {
        let confirms = |typed: Option<&str>| {
            let spec = RestoreSpec { gone_cluster: typed.map(str::to_owned), ..RestoreSpec::default() };
            spec.must_confirm_gone("old-1").is_ok()
        };
        assert_eq!(
            [None, Some("yes"), Some("old"), Some("old-1")].map(confirms),
            [false, false, false, true]
        );
    }

    #[test]
    fn a_recent_backup_of_the_other_cluster_refuses_only_the_start() {
        let all = [backup("web", "b", 1), backup("db", "b", 5000)];
        let other = OtherCluster::of(&all[0], &all, "own").expect("another cluster");
        let check = |starts, requested_s, now_s| {
            let spec = RestoreSpec { starts, requested_s, ..RestoreSpec::default() };
            other.check(&spec, now_s).map_err(|error| error.to_string())
        };
        assert!(check(true, None, 5599).is_err_and(|why| why.contains("id5000 of db")));
        assert!(check(false, None, 5599).is_ok_and(|line| line.contains("alive")));
        assert!(check(true, None, 5600).is_ok());
        assert!(check(true, Some(4000), 90_000).is_err(), "a backup while the restore has waited");
    }
}
