//! Test fixture: a VM whose guest writes numbered blocks, and the checks that none is lost. `guest/writer.c` has the formats.
//!
//! The checks use the guest's serial log and `qemu-img`. From Hafen they take only the XML of the stored definition.

use std::collections::BTreeSet;
use std::fs;
use std::io::{Read, Seek, SeekFrom};
use std::ops::{Deref, RangeInclusive};
use std::os::unix::fs::PermissionsExt;
use std::process::Command;
use std::sync::Mutex;
use std::time::Duration;

use hafen_lab::LabSpec;
use regex_lite::Regex;
use serde_json::{Value, json};

use crate::fixture::{Fixture, until};
use crate::support::{guest, hosts};

const BLOCK_BYTES: usize = 4096;
const SLOTS: u64 = 4096;
/// The number of recent blocks that an image must have. A running guest may be overwriting the rest of its ring.
const CHECKED_BLOCKS: u64 = SLOTS - 512;
pub(super) const HOSTS: [&str; 3] = ["host1", "host2", "host3"];
const POOLS: usize = 3;
const POOL_MIB: u64 = 256;
/// Time for which `HAFEN_KEEP=1` keeps a failed lab.
const KEPT_FOR: Duration = Duration::from_secs(1200);

/// A line of the guest's serial log.
#[derive(Debug)]
struct Line {
    word: String,
    boot: u64,
    block: u64,
}

fn parse_log(bytes: &[u8]) -> Vec<Line> {
    let parse = |line: &str| match line.split_whitespace().collect::<Vec<_>>()[..] {
        [word, boot, block, "."] => {
            Some(Line { word: word.to_owned(), boot: boot.parse().ok()?, block: block.parse().ok()? })
        }
        _ => None,
    };
    String::from_utf8_lossy(bytes).lines().filter_map(parse).collect()
}

/// Returns the evidence of a double run, an I/O error, or a boot that has lost a write and is not among `rewinds`.
fn harm_in(log: &[Line], rewinds: &BTreeSet<u64>) -> Vec<String> {
    let is_harm = |before: &Line, line: &Line| match line.word.as_str() {
        "START" => line.block < before.block && !rewinds.contains(&line.boot),
        word => word == "FAILED" || line.boot != before.boot,
    };
    log.windows(2).filter(|pair| is_harm(&pair[0], &pair[1])).map(|pair| format!("{pair:?}")).collect()
}

/// Returns the number in a slot of a raw image, or `None` if the block is torn.
fn block_in(image: &[u8], slot: u64) -> Option<u64> {
    let block = &image[usize::try_from(slot).ok()? * BLOCK_BYTES..][..BLOCK_BYTES];
    (block[4..] == block[..BLOCK_BYTES - 4]).then_some(u32::from_le_bytes(*block.first_chunk()?).into())
}

/// Returns the recent blocks up to `last` that a raw image lacks.
fn missing_blocks(image: &[u8], last: u64) -> Vec<u64> {
    let recent = last.saturating_sub(CHECKED_BLOCKS) + 1..=last;
    recent.filter(|number| block_in(image, number % SLOTS) != Some(*number)).collect()
}

/// Returns each writable disk of a definition in the form that `qemu-img` takes. The XML takes precedence over images' headers.
fn chains_in(xml: &str) -> Vec<Value> {
    let regex = |pattern: &str| Regex::new(pattern).expect("a pattern");
    let xml = regex("(?s)<metadata.*</metadata>").replace(xml, "").replace('"', "'");
    let values = |disk: &str, pattern: &str| -> Vec<String> {
        regex(pattern).captures_iter(disk).map(|found| found[1].to_owned()).collect()
    };
    let chain = |disk: &str| {
        let formats = values(disk, "<(?:driver|format) [^>]*type='([^']*)'");
        let layers = formats.into_iter().zip(values(disk, "<source [^>]*file='([^']*)'"));
        layers.rev().fold(Value::Null, |backing, (format, path)| {
            let mut layer = json!({ "driver": format, "file": { "driver": "file", "filename": path } });
            if !backing.is_null() || (format == "qcow2" && disk.contains("<backingStore/>")) {
                layer["backing"] = backing;
            }
            layer
        })
    };
    let disks = values(&xml, "(?s)(<disk .*?</disk>)");
    disks.iter().filter(|disk| !disk.contains("<readonly")).map(|disk| chain(disk)).collect()
}

/// Hosts with three small shared file systems. Methods without the name of a VM are about vm1.
pub(super) struct Writer {
    fixture: Fixture,
    pools: tempfile::TempDir,
    /// The boots that began at an earlier block on purpose.
    rewinds: Mutex<BTreeSet<u64>>,
}

impl Deref for Writer {
    type Target = Fixture;

    fn deref(&self) -> &Fixture {
        &self.fixture
    }
}

impl Writer {
    /// Starts the hosts and vm1. `options` are those of `hafen vm create`. Each disk needs 16 MiB.
    pub(super) fn start(options: &str) -> Option<Self> {
        let writer = Self::without_vm(POOL_MIB)?;
        writer.create_vm(options);
        Some(writer)
    }

    pub(super) fn without_vm(pool_mib: u64) -> Option<Self> {
        Self::with_hosts(2, pool_mib)
    }

    pub(super) fn with_hosts(count: u32, pool_mib: u64) -> Option<Self> {
        let kernel = guest().filter(|_| hafen_test_support::require_root())?.join("writer");
        let pools = tempfile::Builder::new().prefix("hafen-lab-pools-").tempdir_in("/var/tmp");
        let pools = pools.expect("a folder");
        fs::set_permissions(pools.path(), fs::Permissions::from_mode(0o755)).expect("opened");
        let for_each_pool = |script: &str| {
            let script = format!("for n in $(seq 0 {}); do {script} || exit; done", POOLS - 1);
            let status = Command::new("sh").args(["-c", &script]).current_dir(pools.path()).status();
            assert!(status.expect("a shell").success(), "{script}");
        };
        // The lab copies the machine's mounts when it starts, and keeps its copies until it ends.
        for_each_pool(&format!(
            "mkdir pool$n && truncate -s {pool_mib}M $n.img && mkfs.ext4 -q -b 4096 -m 0 -O ^has_journal $n.img && \
             mount --make-private -o loop $n.img pool$n && rmdir pool$n/lost+found"
        ));
        let fixture =
            std::panic::catch_unwind(|| Fixture::bare_like(LabSpec { disk_mib: 512, ..hosts(count) }));
        for_each_pool("umount --lazy pool$n");
        let fixture = fixture.expect("the hosts start")?;
        fs::copy(kernel, fixture.lab.layout().guest().join("writer")).expect("guest/build.sh makes it");
        let writer = Self { fixture, pools, rewinds: Mutex::default() };
        // No test splits these hosts in halves, so fencing needs no delay against a race.
        writer.lab.form_cluster("", "--delay 0").expect("a cluster");
        Some(writer)
    }

    /// Returns the arguments of `hafen` that create a VM with this guest.
    pub(super) fn creation(&self, vm: &str, options: &str) -> String {
        let (guest, serial) = (self.lab.layout().guest(), self.lab.layout().guest_serial(vm));
        let (guest, serial, pool) = (guest.display(), serial.display(), self.pool(0));
        format!(
            "vm create {vm} --kvm --memory 16 --folder {pool} --kernel {guest}/writer --serial {serial} {options}"
        )
    }

    pub(super) fn create_vm(&self, options: &str) {
        self.hafen(&self.creation("vm1", options));
        self.hafen("crm_resource --wait");
        self.check();
    }

    /// Returns a folder that is a file system of its own. Only the hosts see its files.
    pub(super) fn pool(&self, number: usize) -> String {
        format!("{}/pool{number}", self.pools.path().display())
    }

    pub(super) fn fill(&self, pool: usize) {
        let filler = format!("{}/filler", self.pool(pool));
        self.shell(&format!(
            "fallocate -l 1G {filler}; for size in 1M 4k; do ! dd if=/dev/zero of={filler} bs=$size oflag=append conv=notrunc || exit; done"
        ));
    }

    pub(super) fn free(&self, pool: usize) {
        self.shell(&format!("rm {}/filler", self.pool(pool)));
    }

    /// Runs a command that must succeed, on a host that is on.
    #[track_caller]
    pub(super) fn shell(&self, command: &str) -> String {
        let host = self.hosts().find(|host| self.lab.power().is_on(host).unwrap_or(false));
        self.run(host.expect("a host is on"), command)
    }

    #[track_caller]
    pub(super) fn hafen(&self, arguments: &str) -> String {
        self.shell(&format!("hafen {arguments}"))
    }

    #[track_caller]
    pub(super) fn host(&self) -> &'static str {
        self.host_of_qemu("vm1")
    }

    /// Waits until a VM has exactly one QEMU, and returns its host.
    #[track_caller]
    pub(super) fn host_of_qemu(&self, vm: &str) -> &'static str {
        let (mut copies, word) = (Vec::new(), format!("guest={vm},"));
        until(&format!("{vm} has one QEMU"), || {
            let of_host = |host| self.processes(host, &[&word]).into_iter().map(move |_| host);
            copies = HOSTS.into_iter().take(self.hosts().count()).flat_map(of_host).collect();
            copies.len() == 1
        });
        copies[0]
    }

    #[track_caller]
    pub(super) fn other(&self) -> &'static str {
        if self.host() == "host1" { "host2" } else { "host1" }
    }

    fn log(&self, vm: &str) -> Vec<Line> {
        parse_log(&fs::read(self.lab.layout().guest_serial(vm)).unwrap_or_default())
    }

    fn last_line(&self, vm: &str) -> Option<Line> {
        let mut file = fs::File::open(self.lab.layout().guest_serial(vm)).ok()?;
        let start = file.metadata().ok()?.len().saturating_sub(512);
        let mut tail = Vec::new();
        file.seek(SeekFrom::Start(start)).and_then(|_| file.read_to_end(&mut tail)).ok()?;
        parse_log(&tail).pop()
    }

    fn lines_with(&self, vm: &str, word: &str) -> Vec<Line> {
        let log = fs::read(self.lab.layout().guest_serial(vm)).unwrap_or_default();
        let log = String::from_utf8_lossy(&log);
        // The log gets long, and nearly all of it is acknowledgements.
        log.lines()
            .filter(|line| line.starts_with(word))
            .flat_map(|line| parse_log(line.as_bytes()))
            .collect()
    }

    /// Returns the last block that the guest saw acknowledged.
    pub(super) fn acked(&self) -> u64 {
        self.acked_by("vm1")
    }

    pub(super) fn acked_by(&self, vm: &str) -> u64 {
        self.last_line(vm).map_or(0, |line| line.block)
    }

    pub(super) fn boots(&self) -> usize {
        self.boots_of("vm1")
    }

    pub(super) fn boots_of(&self, vm: &str) -> usize {
        self.lines_with(vm, "START").len()
    }

    pub(super) fn freezes(&self) -> usize {
        self.lines_with("vm1", "FREEZE").len()
    }

    /// Returns the last block before the latest freeze.
    #[track_caller]
    pub(super) fn frozen_at(&self) -> u64 {
        self.lines_with("vm1", "FREEZE").last().expect("the guest was frozen").block
    }

    pub(super) fn was_frozen_at(&self, block: u64) -> bool {
        self.lines_with("vm1", "FREEZE").iter().any(|line| line.block == block)
    }

    pub(super) fn is_frozen(&self) -> bool {
        self.last_line("vm1").is_some_and(|line| line.word == "FREEZE")
    }

    /// Writes random data behind the ring of the only disk, which is raw and has 20 MiB. From then on, each check compares it.
    pub(super) fn add_fixed_data(&self) {
        let (file, disk) =
            (format!("{}/fixed.raw", self.shared()), format!("{}/vm1-disk1.img", self.pool(0)));
        self.shell(&format!(
            "head -c 4M /dev/urandom >{file} && dd if={file} of={disk} bs=1M seek=16 conv=notrunc,fsync"
        ));
    }

    /// Returns the guest's ring, from an image in the form that `qemu-img` takes.
    #[track_caller]
    fn read_ring(&self, image: &Value) -> Vec<u8> {
        let copy = self.lab.layout().shared().join("ring.raw");
        let fixed = fs::read(self.lab.layout().shared().join("fixed.raw")).unwrap_or_default();
        let ring = json!({ "driver": "raw", "size": SLOTS * BLOCK_BYTES as u64 + fixed.len() as u64, "file": image });
        self.shell(&format!("qemu-img convert -U -O raw 'json:{ring}' {}", copy.display()));
        let bytes = fs::read(copy).expect("read");
        assert!(bytes.ends_with(&fixed), "the data behind the ring has changed in {image}");
        bytes
    }

    /// Returns the last block in an image, and asserts that no earlier one is missing.
    #[track_caller]
    pub(super) fn blocks_in(&self, path: &str, format: &str) -> u64 {
        let ring =
            self.read_ring(&json!({ "driver": format, "file": { "driver": "file", "filename": path } }));
        let last = (0..SLOTS).filter_map(|slot| block_in(&ring, slot)).max().unwrap_or(0);
        assert_eq!(missing_blocks(&ring, last), [0; 0], "blocks up to {last} are missing in {path}");
        last
    }

    pub(super) fn stored_chains(&self) -> Vec<Value> {
        chains_in(&self.hafen("vm show vm1"))
    }

    /// Asserts that the chains of the stored definition have all blocks that are acknowledged now.
    #[track_caller]
    pub(super) fn check_stored_chains(&self) {
        self.check_stored_chains_of("vm1");
    }

    #[track_caller]
    fn check_stored_chains_of(&self, vm: &str) {
        let (acked, chains) = (self.acked_by(vm), chains_in(&self.hafen(&format!("vm show {vm}"))));
        assert!(!chains.is_empty(), "{vm} has no disk");
        for chain in chains {
            let missing = missing_blocks(&self.read_ring(&chain), acked);
            assert_eq!(missing, [0; 0], "LOST WRITES: blocks up to {acked} are missing in {chain}");
        }
    }

    #[track_caller]
    pub(super) fn await_writes(&self) {
        self.await_writes_of("vm1");
    }

    #[track_caller]
    fn await_writes_of(&self, vm: &str) {
        let before = self.acked_by(vm);
        until(&format!("{vm} writes"), || self.acked_by(vm).abs_diff(before) > 2);
    }

    #[track_caller]
    pub(super) fn check(&self) {
        self.check_vm("vm1");
    }

    /// Waits until the guest writes. Asserts that it runs once, never ran twice, and has lost no write.
    #[track_caller]
    pub(super) fn check_vm(&self, vm: &str) {
        self.await_writes_of(vm);
        self.host_of_qemu(vm);
        assert_eq!(harm_in(&self.log(vm), &self.rewinds.lock().expect("not poisoned")), [""; 0], "{vm}");
        self.check_stored_chains_of(vm);
    }

    /// Lets the first boot after `boots` that began at one of `blocks` lose what came later. Returns whether there is one.
    pub(super) fn accept_rewind(&self, boots: usize, blocks: &RangeInclusive<u64>) -> bool {
        let start =
            self.lines_with("vm1", "START").into_iter().skip(boots).find(|line| blocks.contains(&line.block));
        start.inspect(|line| _ = self.rewinds.lock().expect("not poisoned").insert(line.boot)).is_some()
    }

    /// Runs a revert or a restore, and asserts that the guest boots again at one of `blocks`.
    #[track_caller]
    pub(super) fn goes_back(&self, blocks: RangeInclusive<u64>, work: impl FnOnce()) {
        let boots = self.boots();
        work();
        until("the guest boots again", || self.boots() > boots);
        assert!(
            self.accept_rewind(boots, &blocks),
            "not in {blocks:?}: {:?}",
            self.lines_with("vm1", "START")
        );
    }

    #[track_caller]
    pub(super) fn migrate(&self) {
        let (boots, target) = (self.boots(), self.other());
        self.hafen(&format!("vm migrate vm1 {target} --once --wait && hafen crm_resource --wait"));
        self.check();
        assert_eq!((self.host(), self.boots()), (target, boots), "a live migration");
    }

    /// Cuts the power of the host of vm1, and waits until that host is back.
    #[track_caller]
    pub(super) fn fail_over(&self) {
        let (boots, host) = (self.boots(), self.host());
        self.lab.power().off(host).expect("off");
        until("the guest boots again", || self.boots() > boots);
        self.await_hosts();
        self.check();
    }

    /// Waits until fencing has switched all hosts on again, and the cluster has settled.
    #[track_caller]
    pub(super) fn await_hosts(&self) {
        self.reboot(&[]);
        self.lab.await_libvirt().expect("libvirtd answers");
        self.hafen("crm_resource --wait");
    }

    /// Returns the guest's boots, the latest task with its log, and the files in the pools.
    pub(super) fn describe_vm(&self) -> String {
        let tasks = "hafen task list | tail -n 5; hafen task show $(hafen task list | grep -o '^[0-9a-f]\\{8\\}' | tail -n 1)";
        let host = self.hosts().find(|host| self.lab.power().is_on(host).unwrap_or(false));
        let state = host.map(|host| {
            self.try_run(host, &format!("{tasks}; ls -lA {}/pool*", self.pools.path().display()))
        });
        format!(
            "boots: {:?}\nlast line: {:?}\n{}",
            self.lines_with("vm1", "START"),
            self.last_line("vm1"),
            state.unwrap_or_default()
        )
    }

    /// With `HAFEN_KEEP`, waits while somebody inspects the lab.
    pub(super) fn keep_if_asked(&self) {
        if std::env::var_os("HAFEN_KEEP").is_none() {
            return;
        }
        let (layout, kept) = (self.lab.layout(), self.pools.path().join("kept"));
        println!(
            "{} lab exec --lab {} host1 -- COMMAND",
            layout.executable().display(),
            layout.root().display()
        );
        println!("To end the lab: rm {}", kept.display());
        let _ = fs::write(&kept, "");
        for _ in (0..KEPT_FOR.as_secs()).take_while(|_| kept.exists()) {
            std::thread::sleep(Duration::from_secs(1));
        }
    }
}

impl Drop for Writer {
    fn drop(&mut self) {
        if std::thread::panicking() {
            println!("{}", self.describe_vm());
            self.keep_if_asked();
        }
    }
}

#[test]
fn the_checks_find_lost_writes_and_double_runs() {
    let harm = |log: &str, rewinds: &[u64]| {
        harm_in(&parse_log(log.replace(',', " .\n").as_bytes()), &rewinds.iter().copied().collect()).len()
    };
    assert_eq!(harm("START 1 0,ACK 1 7,ACK 1 8\nSTART 2 8,ACK 2 9,", &[]), 0);
    assert_eq!([&[][..], &[2]].map(|rewinds| harm("ACK 1 7,START 2 6,", rewinds)), [1, 0]);
    assert_eq!([harm("ACK 1 7,START 2 7,ACK 1 8,", &[]), harm("ACK 1 7,FAILED 1 7,", &[])], [1, 1]);

    let mut image = [0_u32, 1, 0, 3].map(|number| number.to_le_bytes().repeat(BLOCK_BYTES / 4)).concat();
    image[4 * BLOCK_BYTES - 1] = 9;
    assert_eq!(missing_blocks(&image, 3), [2, 3]);

    let xml = "<metadata><disk ></disk></metadata><disk type='file'><driver name='qemu' type='qcow2'/><source file='/top'/>\
        <backingStore type='file'><format type='raw'/><source file='/base'/><backingStore/></backingStore></disk>";
    let chains = chains_in(xml);
    assert_eq!((chains.len(), &chains[0]["backing"]["file"]["filename"]), (1, &json!("/base")));
}
