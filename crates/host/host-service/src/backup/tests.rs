//! Backs up image files into a real repository, without a VM.

use std::collections::BTreeMap;
use std::fs::File;
use std::os::unix::fs::MetadataExt;
use std::process::Command;

use hafen_operations::hypervisor::{BackupOrder, NewFile};
use hafen_test_support::{require, require_program, require_root, test_process};
use hafen_vm_definition::{DiskFormat, Layer};
use serde_json::json;

use super::pieces::Source;
use super::restore::StoredItem;
use super::stopped::Extent;
use super::store::Backup;
use super::*;
use crate::files::Transfer;

const MIB: u64 = 1 << 20;
const TIMEOUT: Duration = Duration::from_secs(300);
/// Set for a test that runs in a mount namespace of its own.
const IN_NAMESPACE: &str = "HAFEN_TEST_IN_NAMESPACE";

/// A folder with a repository and `disk.qcow2`: 4 MiB of data in its base, a hole of 16 MiB, and 9 MiB of its own.
struct Fixture {
    folder: tempfile::TempDir,
    repository: Repository,
    /// Whether backups are ordered with `--full`.
    is_full: bool,
}

impl Fixture {
    /// Returns `None` in the process that only starts the test in a namespace.
    fn new(test: &str) -> Option<Self> {
        let has_fuse = || require(Path::new("/dev/fuse").exists(), "there is no /dev/fuse");
        if !(require_root() && require_program("restic") && require_program("qemu-nbd") && has_fuse()) {
            return None;
        }
        if std::env::var_os(IN_NAMESPACE).is_none() {
            let own = test_process(module_path!(), test);
            let status = Command::new("unshare")
                .arg("--mount")
                .arg(own.get_program())
                .args(own.get_args())
                .env(IN_NAMESPACE, "1")
                .status();
            assert!(status.expect("unshare").success());
            return None;
        }
        let folder = tempfile::tempdir().expect("a folder");
        let location = folder.path().join("repository").display().to_string();
        let fixture = Self {
            folder,
            repository: Repository { location, password: "secret".to_owned(), ..Repository::default() },
            is_full: false,
        };
        fixture.run(
            "head -c 4M /dev/urandom >base.raw; truncate -s 29M base.raw; qemu-img create -q -f qcow2 -b base.raw -F raw disk.qcow2
             qemu-io -c 'write -P 7 20M 9M' disk.qcow2",
        );
        Some(fixture)
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    #[track_caller]
    fn run(&self, script: &str) {
        let mut command = Command::new("sh");
        command
            .args(["-ec", script])
            .current_dir(self.folder.path())
            .env("RESTIC_CACHE_DIR", self.path("restic"));
        let output = command
            .env("RESTIC_REPOSITORY", &self.repository.location)
            .env("RESTIC_PASSWORD", "secret")
            .output()
            .expect("sh");
        assert!(output.status.success(), "{script}: {output:?}");
    }

    fn restic(&self) -> Restic<'_> {
        Restic::new(&self.repository, self.folder.path(), TIMEOUT)
    }

    /// Backs the disk up. With `has_bitmap`, the image's bitmap `changes` counts. `before_manifest` can spoil the backup.
    fn back_up(
        &self,
        has_bitmap: bool,
        before_manifest: impl FnOnce() -> Outcome<()>,
    ) -> Outcome<ListedBackup> {
        let files = BTreeMap::from([("note".to_owned(), "text".to_owned())]);
        let order =
            BackupOrder { name: "web".to_owned(), files, is_full: self.is_full, ..BackupOrder::default() };
        let (restic, work, socket) =
            (self.restic(), tempfile::tempdir_in(self.folder.path())?, self.path("nbd"));
        let mut backup = Backup::new(&restic, &order, work.path().to_owned())?;
        backup.continue_from(self.path("last/web"));
        let layer = |name: &str, format: &str| Layer {
            path: self.path(name).display().to_string(),
            format: format.to_owned(),
        };
        let nbd =
            stopped::open(&[layer("disk.qcow2", "qcow2"), layer("base.raw", "raw")], work.path(), &socket)?;
        let image = json!({ "driver": "qcow2", "force-share": true, "file": { "driver": "file", "filename": self.path("disk.qcow2") } });
        let bitmap = has_bitmap.then(|| {
            stopped::serve(&image, &self.path("bitmap"), "qemu:dirty-bitmap:changes", &["--bitmap=changes"])
        });
        backup.add("vda", Source::Nbd(nbd), bitmap.transpose()?)?;
        backup.store_items()?;
        before_manifest()?;
        backup.commit()
    }

    fn restore(&self, backup: &str, name: &str, format: DiskFormat) -> Result<(), String> {
        let stored = StoredItem::in_repository(self.repository.clone(), self.folder.path(), backup, "vda")
            .map_err(|error| error.message)?;
        let wanted =
            NewFile { path: self.path(name).display().to_string(), is_thin: true, ..NewFile::default() };
        crate::foreign::restore(&stored, format, &wanted, &Transfer::default()).map(std::mem::forget)
    }
}

#[track_caller]
fn kind<T: std::fmt::Debug>(outcome: Outcome<T>) -> BackupErrorKind {
    outcome.expect_err("a failure").kind
}

#[test]
fn only_changes_are_read_and_each_backup_restores_alone() {
    let Some(fixture) = Fixture::new("only_changes_are_read_and_each_backup_restores_alone") else { return };
    assert_eq!(fixture.restic().open(true), Ok(true));
    let first = fixture.back_up(false, || Ok(())).expect("a backup");
    assert_eq!((first.bytes, first.read_bytes), (29 * MIB, 13 * MIB));

    fixture.run("qemu-img bitmap --add disk.qcow2 changes; qemu-io -c 'write -P 9 9M 4k' -c 'write -P 9 21M 4k' disk.qcow2");
    let second = fixture.back_up(true, || Ok(())).expect("a backup");
    assert_eq!(second.read_bytes, 8 * MIB);
    catalog::forget(&fixture.restic(), &[first.id], true).expect("forgotten");
    assert_eq!(catalog::list(&fixture.restic(), Some("web")), Ok(vec![second.clone()]));

    for (name, format) in [("new.raw", DiskFormat::Raw), ("new.qcow2", DiskFormat::Qcow2)] {
        fixture.restore(&second.id, name, format).expect("restored");
        fixture.run(&format!("qemu-img compare -f qcow2 -F {format} disk.qcow2 {name}"));
        assert!(
            fixture.path(name).metadata().expect("a file").blocks() * 512 < 15 * MIB,
            "{name} has lost its holes"
        );
    }
    let page = include_str!("../../../../../docs/reference/backup-format.md");
    let script = page.split_once("```sh\n").and_then(|(_, rest)| rest.split_once("```")).expect("a script").0;
    fixture.run(&format!(
        "mkdir plain; cd plain; ID={}\n{script}\ncmp vda.raw ../new.raw; grep -q text note",
        second.id
    ));
}

#[test]
fn a_backup_without_its_manifest_or_its_parent_loses_nothing() {
    let Some(fixture) = Fixture::new("a_backup_without_its_manifest_or_its_parent_loses_nothing") else {
        return;
    };
    fixture.restic().open(true).expect("created");
    let first = fixture.back_up(false, || Ok(())).expect("a backup");
    fixture.run("qemu-img bitmap --add disk.qcow2 changes; qemu-io -c 'write -P 9 1M 4k' disk.qcow2");
    assert_eq!(kind(fixture.back_up(true, || Err(interrupted("started")))), BackupErrorKind::Interrupted);
    assert_eq!(catalog::list(&fixture.restic(), None), Ok(vec![first]));

    fixture.run("rm repository/snapshots/*");
    let next = fixture.back_up(true, || Ok(())).expect("a backup");
    assert_eq!(next.read_bytes, 13 * MIB);
    fixture.restore(&next.id, "new.raw", DiskFormat::Raw).expect("restored");
    fixture.run("qemu-img compare -f qcow2 -F raw disk.qcow2 new.raw");
}

#[test]
fn full_everything_is_read_after_30_days_and_on_request() {
    let Some(mut fixture) = Fixture::new("full_everything_is_read_after_30_days_and_on_request") else {
        return;
    };
    fixture.restic().open(true).expect("created");
    fixture.back_up(false, || Ok(())).expect("a backup");
    fixture.run("qemu-img bitmap --add disk.qcow2 changes; qemu-io -c 'write -P 9 1M 4k' disk.qcow2");
    let record = fixture.path("last/web/last.json");
    let read_after = |fixture: &Fixture, days: u64| {
        let mut last: serde_json::Value =
            serde_json::from_slice(&fs::read(&record).expect("read")).expect("JSON");
        last["full_read_s"] = json!(last["full_read_s"].as_u64().expect("a time") - days * 86_400);
        fs::write(&record, last.to_string()).expect("written");
        fixture.back_up(true, || Ok(())).expect("a backup").read_bytes
    };
    // Only a backup that reads everything restarts the 30 days.
    assert_eq!([29, 1, 0].map(|days| read_after(&fixture, days)), [4 * MIB, 13 * MIB, 4 * MIB]);
    fixture.is_full = true;
    assert_eq!(read_after(&fixture, 0), 13 * MIB);
}

#[test]
fn full_restics_own_retention_leaves_no_half_backup() {
    let Some(fixture) = Fixture::new("full_restics_own_retention_leaves_no_half_backup") else { return };
    let restic = fixture.restic();
    restic.open(true).expect("created");
    let [first, second] = [(); 2].map(|()| fixture.back_up(false, || Ok(())).expect("a backup"));
    let snapshots = || fs::read_dir(fixture.path("repository/snapshots")).expect("a folder").count();
    fixture.run("restic forget --keep-last 1");
    assert_eq!(catalog::list(&restic, None), Ok(vec![second.clone(), first]));

    fixture.run("restic forget --tag name=web --group-by '' --keep-last 3");
    assert_eq!((catalog::list(&restic, None), snapshots()), (Ok(vec![second]), 3));
    assert_eq!(catalog::verify(&restic, false), Ok(()));
    catalog::forget(&restic, &[], false).expect("cleaned");
    assert_eq!(snapshots(), 2);

    fixture.run("restic forget --tag name=web --group-by '' --keep-last 1");
    catalog::forget(&restic, &[], false).expect("cleaned");
    assert_eq!(catalog::list(&restic, None), Ok(Vec::new()));
    assert_eq!(kind(catalog::verify(&restic, false)), BackupErrorKind::Damaged);
}

#[test]
fn each_fault_of_a_target_has_its_error() {
    let Some(mut fixture) = Fixture::new("each_fault_of_a_target_has_its_error") else { return };
    assert_eq!(kind(fixture.restic().open(false)), BackupErrorKind::NoRepository);
    fixture.run("mkdir repository; mount -t tmpfs -o size=2m none repository");
    fixture.restic().open(true).expect("created");
    assert_eq!(kind(fixture.back_up(false, || Ok(()))), BackupErrorKind::TargetFull);
    fixture.run("mount -o remount,size=32m repository");
    let backup = fixture.back_up(false, || Ok(())).expect("a backup");

    let mut stored =
        StoredItem::in_repository(fixture.repository.clone(), fixture.folder.path(), &backup.id, "vda")
            .expect("found");
    stored.item.sha256 = "0".repeat(64);
    assert_eq!(
        kind(stored.read(&Transfer::default(), |pieces| Ok::<_, ()>(pieces.iter().count()))),
        BackupErrorKind::Damaged
    );
    assert_eq!(kind(catalog::manifest(&fixture.restic(), "0123")), BackupErrorKind::NoSuchBackup);
    fixture.run("find repository/data -type f -size +1000k -delete");
    let damage = catalog::verify(&fixture.restic(), false).expect_err("a failure");
    assert_eq!(damage.kind, BackupErrorKind::Damaged);
    assert!(damage.message.contains("Then run `hafen backup run --all --full`"), "{damage}");

    fixture.repository.password = "wrong".to_owned();
    assert_eq!(kind(fixture.restic().open(true)), BackupErrorKind::WrongPassword);
    fixture.repository.environment.insert("RESTIC_PASSWORD_COMMAND".to_owned(), "true".to_owned());
    assert!(fixture.restic().open(false).is_err_and(|error| error.message.contains("cannot set")));
    fixture.run("umount repository");
}

#[test]
fn a_volume_is_read_from_the_devices_below_it() {
    let rows = "  web|linear|/dev/b|2048|3|8192|16384|8192\n  db|striped|/dev/a|2048|9|8192|0|8192\n  web|linear|/dev/a|2048|0|8192|0|16384\n  |free|/dev/a|2048|20|8192|0|8192\n";
    let extent = |device: &str, offset, length| Extent { device: device.to_owned(), offset, length };
    assert_eq!(
        stopped::linear_extents(rows, "web"),
        Some(vec![extent("/dev/a", 2048, 16384), extent("/dev/b", 26624, 8192)])
    );
    assert_eq!(["db", "none"].map(|volume| stopped::linear_extents(rows, volume)), [None, None]);

    if !require_program("qemu-nbd") {
        return;
    }
    let folder = tempfile::tempdir().expect("a folder");
    let device = folder.path().join("device");
    fs::write(&device, [1_u8, 2, 3, 4].map(|byte| [byte; 512]).concat()).expect("written");
    let extents = [3, 1].map(|offset| extent(&device.to_string_lossy(), offset, 1));
    let file = stopped::concatenation(&extents, &folder.path().join("descriptor"), false).expect("written");
    let mut nbd = stopped::serve(
        &json!({ "driver": "raw", "file": file }),
        &folder.path().join("nbd"),
        nbd::ALLOCATION,
        &[],
    )
    .expect("served");
    assert_eq!(nbd.read(0, nbd.bytes).expect("read"), [[4; 512], [2; 512]].concat());
}

#[test]
fn a_scratch_file_is_emptied_even_without_its_name() {
    let (folder, mut files) = (tempfile::tempdir().expect("a folder"), BTreeMap::new());
    let path = folder.path().join("vda");
    let mut scratch = File::create(&path).expect("created");
    supervisor::empty_scratch(folder.path(), &mut files);
    fs::remove_file(&path).expect("removed");
    io::Write::write_all(&mut scratch, &vec![1; 8 << 20]).expect("written");
    supervisor::empty_scratch(folder.path(), &mut files);
    assert!(scratch.metadata().expect("a file").blocks() * 512 < 2 * MIB);
}
