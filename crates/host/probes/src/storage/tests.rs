use std::fs;
use std::os::unix::fs::symlink;
use std::path::Path;
use std::sync::mpsc;
use std::time::Duration;

use hafen_health::{Inventory, Samples, Tracker};
use hafen_sys::Deadline;

use super::place::PathKind;
use super::*;

const TIMEOUT: Duration = Duration::from_secs(60);

/// Returns the state after each tick of a read that does not return.
fn states(ticks: impl IntoIterator<Item = (bool, Option<u64>)>) -> Vec<Option<StorageState>> {
    let mut wait = Wait::default();
    ticks.into_iter().map(|(is_asleep, completed)| Some(wait.tick(is_asleep, completed)?.state)).collect()
}

#[test]
fn only_a_sleeping_read_on_storage_without_progress_is_silent() {
    let silent = Some(StorageState::Silent);
    for completed in [None, Some(7)] {
        assert_eq!(states([(true, completed); 5]), [None, None, None, silent, silent]);
    }
    let busy = states((0..200).map(|tick| (true, Some(tick / 3))));
    let starved = states([(false, None); 200]);
    for states in [busy, starved] {
        assert!(states[3..].iter().all(|state| *state == Some(StorageState::Unknown)), "{states:?}");
    }
}

#[test]
fn occasional_io_of_the_vms_ends_a_silence() {
    let target = disk(Path::new("/disk"));
    let inventory = Inventory { storage: [("one".to_owned(), target)].into(), ..Inventory::default() };
    // Returns the longest fault in the reports, while one read waits and other I/O completes at this interval.
    let longest_ms = |every: u64| {
        let (mut wait, mut tracker, mut longest_ms) = (Wait::default(), Tracker::default(), 0);
        for tick in 0..120 {
            let result = wait.tick(true, Some(tick / every)).unwrap_or_default();
            let samples = Samples { storage: [("one".to_owned(), result)].into(), ..Samples::default() };
            let report = tracker.report(&inventory, &samples, &[], tick * SAMPLES_EVERY_MS);
            let reading = &report.storage["one"];
            if reading.state.is_fault() {
                longest_ms = reading.failing_ms.max(longest_ms);
            }
        }
        longest_ms
    };
    for every in 1..=30 {
        assert!(longest_ms(every) <= every * SAMPLES_EVERY_MS + SILENT_AFTER_MS, "{every}");
    }
    assert!(longest_ms(1000) >= 100 * SAMPLES_EVERY_MS);
}

/// Returns the first result for a target.
fn probed(target: StorageTarget, is_in_use: bool) -> StorageSample {
    let mut targets = Targets { storage: [("one".to_owned(), target)].into(), ..Targets::default() };
    targets.in_use.extend(is_in_use.then(|| "one".to_owned()));
    let mut storages = Storages::new(mpsc::channel().0);
    storages.follow(&targets);
    let result = Deadline::after(TIMEOUT).poll(|| {
        storages.collect();
        storages.samples().remove("one")
    });
    result.expect("a result")
}

fn disk(path: &Path) -> StorageTarget {
    StorageTarget::Disk { source: path.display().to_string() }
}

#[test]
fn a_file_is_read_through_links_and_what_is_missing_is_not_dead() {
    let folder = tempfile::tempdir_in("/var/tmp").expect("a folder");
    let at = |name: &str| folder.path().join(name);
    fs::write(at("disk"), [1; 8192]).expect("written");
    symlink(at("disk"), at("link")).expect("linked");
    rustix::fs::mkfifoat(rustix::fs::CWD, at("pipe"), rustix::fs::Mode::RWXU).expect("a pipe");
    let inactive_volume = Path::new("/dev/hafen-test-group/volume");
    for is_in_use in [false, true] {
        let state = |path: &Path| probed(disk(path), is_in_use).state;
        assert_eq!([state(&at("disk")), state(&at("link"))], [StorageState::Ok; 2]);
        assert_eq!(
            [state(&at("none")), state(&at("pipe")), state(inactive_volume)],
            [StorageState::Inactive; 3]
        );
    }
}

#[test]
fn a_mount_point_is_no_evidence_whatever_it_holds() {
    let folder = tempfile::tempdir_in("/var/tmp").expect("a folder");
    for content in [&[][..], &[1; 8192]] {
        fs::write(folder.path().join("stray"), content).expect("written");
        for is_mounted_by_cluster in [false, true] {
            let pool =
                StorageTarget::Directory { path: folder.path().display().to_string(), is_mounted_by_cluster };
            assert_eq!(probed(pool, false).state, StorageState::Inactive);
        }
    }
}

#[test]
fn a_missing_lun_or_mount_is_gone_unless_a_vm_runs_on_it() {
    let lun = || StorageTarget::Lun { device: "/dev/mapper/hafen-test-lun".to_owned() };
    assert_eq!(
        [false, true].map(|used| probed(lun(), used).state),
        [StorageState::Gone, StorageState::Inactive]
    );
    let mounts = Mounts::parse("1 0 8:1 / / rw - ext4 x rw".to_owned(), "nas:/a /hafen-test nfs defaults");
    for (is_in_use, state) in [(false, StorageState::Gone), (true, StorageState::Inactive)] {
        let mut locator = Locator::new("one", disk(Path::new("/hafen-test/disk")));
        locator.is_in_use = is_in_use;
        let outcome = reader::read(&locator.locate(&mounts).expect("a place"));
        assert!(matches!(&outcome, Outcome::Done(result) if result.state == state), "{outcome:?}");
    }
}

#[test]
fn a_read_that_waits_for_a_replaced_mount_is_given_up() {
    let table = |id: u32| Mounts::parse(format!("{id} 0 0:41 / /hafen-test rw - nfs4 x rw"), "");
    let mut shared = Shared { mounts: table(1), wake: mpsc::channel().0, readers: Arc::default() };
    let mut probe = Probe::new("one", &disk(Path::new("/hafen-test/disk")));
    let place = probe.locator.locate(&shared.mounts).expect("a place");
    assert!(matches!(place, Place::Path { kind: PathKind::File, .. }));
    (probe.outstanding, probe.result) =
        (Some((place, Wait::default())), Some(sample(StorageState::Silent, "")));
    probe.read(&shared);
    assert!(probe.reader.is_none(), "a second read began");
    shared.mounts = table(2);
    probe.read(&shared);
    assert!(probe.reader.is_some());
    assert_eq!(probe.result.map(|result| result.state), Some(StorageState::Unknown));
}
