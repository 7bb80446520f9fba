//! Runs the test VM's program in QEMU.

use std::os::fd::OwnedFd;
use std::os::unix::fs::symlink;
use std::os::unix::net::UnixDatagram;
use std::process::{Child, Command};
use std::thread;
use std::time::Duration;

use hafen_hypervisor::qmp::Qmp;
use hafen_operations::hypervisor::{Content, NewFile};
use hafen_operations::selftest::calls::{
    self, Answer, DISK_MIB, MEMORY_MIB, Ping, StartWatch, Target, Watch,
};
use hafen_procedures::selftest::report::Network;
use hafen_sys::Deadline;
use hafen_test_support::{require_program, require_root, test_process};
use hafen_vm_definition::{DiskFormat, Drive, Hypervisor, IdentitySeed};
use serde_json::Value;

use super::ping::{ETHER_TYPE, answer, ping, request};
use super::*;
use crate::files::Files;

const QEMU: &str = "qemu-system-x86_64";
const TIMEOUT: Duration = Duration::from_secs(120);
const VM_MAC: [u8; 6] = [0x52, 0x54, 0, 0x12, 0x34, 0x56];
const HOST_MAC: [u8; 6] = [2, 0, 0, 0, 0, 1];
const CARD: &str = "-device rtl8139,netdev=net,mac=52:54:00:12:34:56";
/// The machine, with the disk and the card where libvirt puts them. The card's options follow.
const Q35: (&str, &str) = (
    "-M q35 -device pcie-root-port,id=p1,chassis=1 -device pcie-root-port,id=p2,chassis=2 \
     -device pcie-pci-bridge,id=pci,bus=p1 -device virtio-blk-pci,drive=disk,bus=p2",
    ",bus=pci,addr=1",
);
/// The same for the devices that Xen emulates.
const PC: (&str, &str) = ("-M pc -device ide-hd,drive=disk", "");
/// Set in the process that runs in a network namespace of its own.
const IN_NAMESPACE: &str = "HAFEN_TEST_IN_NAMESPACE";

fn run(command: &mut Command) {
    let output = command.output().expect("it starts");
    let [out, err] = [&output.stdout, &output.stderr].map(|bytes| String::from_utf8_lossy(bytes));
    assert!(output.status.success(), "{command:?}: {out}{err}");
}

fn target(bridge: &str, vlan: Option<u16>) -> Target {
    let network = Network { bridge: bridge.to_owned(), vlan };
    Target { network, mac: "52:54:00:12:34:56".parse().expect("an address") }
}

/// Returns a folder with the VM's disk.
fn new_disk() -> tempfile::TempDir {
    let (folder, mut files) = (tempfile::tempdir().expect("a folder"), Files::default());
    let path = folder.path().join("disk").display().to_string();
    let disk = NewFile { path, mib: DISK_MIB, content: Content::Selftest, ..NewFile::default() };
    files.make(&disk).expect("a disk");
    files.keep();
    assert_eq!(fs::metadata(&disk.path).expect("a file").len(), DISK_MIB << 20);
    folder
}

struct Vm(Child);

impl Vm {
    /// `cable` is the backend of the card, and `input` the standard input that it may use.
    fn boot(folder: &Path, (machine, slot): (&str, &str), drive: &str, cable: &str, input: OwnedFd) -> Self {
        let arguments = format!(
            "-accel tcg -nodefaults -display none -m {MEMORY_MIB} -qmp unix:qmp,server=on,wait=off \
             -drive if=none,id=disk,format=raw,file=disk{drive} {machine} -netdev {cable},id=net {CARD}{slot}"
        );
        let mut qemu = Command::new(QEMU);
        Self(qemu.args(arguments.split(' ')).current_dir(folder).stdin(input).spawn().expect("QEMU starts"))
    }

    /// Boots with a socket as the cable, and waits for the first announcement.
    fn on_socket(folder: &Path, machine: (&str, &str), drive: &str) -> (Self, UnixDatagram) {
        let (ours, theirs) = UnixDatagram::pair().expect("sockets");
        let vm = Self::boot(folder, machine, drive, "socket,fd=0", theirs.into());
        ours.set_read_timeout(Some(TIMEOUT)).expect("a timeout");
        ours.set_write_timeout(Some(TIMEOUT)).expect("a timeout");
        let mut first = [0; 60];
        ours.recv(&mut first).expect("an announcement");
        assert_eq!(first[..12], [[0xff; 6], VM_MAC].concat());
        (vm, ours)
    }

    fn power_off(&mut self, folder: &Path) {
        monitor(folder, "system_powerdown");
        let status = Deadline::after(TIMEOUT).poll(|| self.0.try_wait().expect("a child"));
        assert!(status.is_some_and(|status| status.success()), "{status:?}");
    }
}

impl Drop for Vm {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

fn monitor(folder: &Path, command: &str) {
    let deadline = Deadline::after(TIMEOUT);
    let mut qmp = Qmp::connect(&folder.join("qmp"), deadline).expect("a monitor");
    qmp.execute(command, Value::Null, deadline).expect(command);
}

fn frame(to: [u8; 6], from: [u8; 6], (ether_type, payload): (u16, Vec<u8>)) -> Vec<u8> {
    [&to[..], &from[..], &ether_type.to_be_bytes()[..], &payload[..]].concat()
}

/// Sends a request whose length varies. The next frame that is no announcement must be its answer.
fn ask(cable: &UnixDatagram, nonce: u64) -> Answer {
    let mut bytes = frame(VM_MAC, HOST_MAC, request(nonce, None));
    bytes.resize(60 + nonce as usize * 7 % 1400, 0);
    cable.send(&bytes).expect("sent");
    let mut frames = (0..TIMEOUT.as_secs()).map(|_| {
        let mut bytes = [0; 60];
        cable.recv(&mut bytes).expect("a frame");
        bytes
    });
    let reply = frames.find(|bytes| !bytes.starts_with(&[0xff; 6]) || bytes[21] != 3).expect("an answer");
    assert_eq!(reply[..14], frame(HOST_MAC, VM_MAC, (ETHER_TYPE, Vec::new())));
    answer(nonce, &reply[14..]).expect("the nonce")
}

#[test]
fn the_program_matches_its_source() {
    if !cfg!(target_arch = "x86_64") {
        return hafen_test_support::skip("it needs an assembler for x86");
    }
    if !require_program("as") || !require_program("ld") {
        return;
    }
    let (folder, root) = (tempfile::tempdir().expect("a folder"), Path::new(env!("CARGO_MANIFEST_DIR")));
    let (source, at) = (root.join("../../../guest/selftest.s"), folder.path());
    run(Command::new("as").args(["--32", "-mx86-used-note=no", "-o", "object"]).arg(source).current_dir(at));
    run(Command::new("ld")
        .args("-m elf_i386 -Ttext=0x7c00 --oformat=binary -o bytes object".split(' '))
        .current_dir(at));
    let bytes = fs::read(at.join("bytes")).expect("the program");
    if std::env::var_os("HAFEN_UPDATE").is_some() {
        return fs::write(root.join("src/selftest/program.bin"), bytes).expect("written");
    }
    assert!(
        bytes == PROGRAM,
        "program.bin does not match guest/selftest.s. Run with HAFEN_UPDATE=1 to renew it"
    );
}

#[test]
fn the_vm_counts_its_boots_answers_only_requests_and_powers_off() {
    if !require_program(QEMU) {
        return;
    }
    let folder = new_disk();
    let foreign = [
        frame([0xff; 6], HOST_MAC, request(0, None)),
        frame([2, 0, 0, 0, 0, 2], HOST_MAC, request(0, None)),
        frame(VM_MAC, [0xff; 6], request(0, None)),
        frame(VM_MAC, HOST_MAC, request(0, Some(10))),
        frame(VM_MAC, HOST_MAC, (0x0800, request(0, None).1)),
        frame(VM_MAC, HOST_MAC, (ETHER_TYPE, vec![0; 9000])),
    ];
    for (machine, drive, boots) in [(Q35, "", 1), (PC, "", 2), (Q35, ",readonly=on", 0)] {
        let (mut vm, cable) = Vm::on_socket(folder.path(), machine, drive);
        let mut uptimes = Vec::new();
        for nonce in 1..=2000_u64 {
            for bytes in foreign.iter().filter(|_| nonce.is_multiple_of(20)) {
                cable.send(bytes).expect("sent");
            }
            let answer = ask(&cable, nonce);
            assert_eq!(answer.boots, boots);
            uptimes.push(answer.uptime_ms);
        }
        assert!(uptimes.is_sorted());
        uptimes.dedup();
        assert!(uptimes.len() < 1900, "only the timer wakes the program, and not the card");
        vm.power_off(folder.path());
    }
}

#[test]
fn the_vm_halts_while_it_is_idle() {
    if !require_program(QEMU) {
        return;
    }
    let (folder, deadline) = (new_disk(), Deadline::after(TIMEOUT));
    let (_vm, _cable) = Vm::on_socket(folder.path(), Q35, "");
    let mut qmp = Qmp::connect(&folder.path().join("qmp"), deadline).expect("a monitor");
    let is_halted = |_: &usize| {
        thread::sleep(Duration::from_millis(7));
        let command = serde_json::json!({ "command-line": "info registers" });
        let registers = qmp.execute("human-monitor-command", command, deadline).expect("registers");
        registers.as_str().is_some_and(|text| text.contains("HLT=1"))
    };
    assert!((0..40).filter(is_halted).count() > 20);
}

#[test]
fn the_vm_can_be_defined_for_libvirt_and_xen() {
    let recipe = calls::vm_spec("test", None, Some(&target("br0", Some(10)))).recipe;
    let disks = [Drive::disk("/pool/test.img", DiskFormat::Raw)];
    for (hypervisor, has_hardware) in
        [(Hypervisor::Kvm, true), (Hypervisor::Kvm, false), (Hypervisor::Xl, true)]
    {
        let vm = recipe.definition(hypervisor, has_hardware, &disks, IdentitySeed(1)).expect("a definition");
        let text = vm.text.as_str();
        assert!(
            ["rtl8139", "br0.v10", "52:54:00:12:34:56", "hvm"].iter().all(|word| text.contains(word)),
            "{text}"
        );
        assert!(!text.contains("firmware"), "{text}");
    }
}

#[test]
fn a_request_has_its_tag_and_only_its_own_answer_counts() {
    let (ether_type, tagged) = request(7, Some(0x123));
    assert_eq!((ether_type, &tagged[..4]), (0x8100, &[0x01, 0x23, 0x88, 0xb6][..]));
    assert_eq!(tagged[4..], request(7, None).1);
    let payload = b"hafen\0\0\x02\x07\0\0\0\0\0\0\0\x03\0\0\0\xe8\x03\0\0";
    assert_eq!(answer(7, payload), Some(Answer { boots: 3, uptime_ms: 54_925 }));
    assert_eq!([answer(8, payload), answer(7, &payload[..23]), answer(7, &tagged[4..])], [None; 3]);
}

#[test]
fn only_physical_cards_are_reported() {
    let folder = tempfile::tempdir().expect("a folder");
    for (name, driver, speed) in
        [("eth0", "ixgbe", "10000\n"), ("eth1", "igb", "-1\n"), ("vif1.0", "vif", "")]
    {
        let card = folder.path().join(name);
        fs::create_dir_all(card.join("device")).expect("a folder");
        symlink(format!("../drivers/{driver}"), card.join("device/driver")).expect("a link");
        fs::write(card.join("speed"), speed).expect("written");
    }
    fs::create_dir(folder.path().join("br0")).expect("a folder");
    let card = |driver: &str, speed_mbit| PhysicalCard { driver: driver.to_owned(), speed_mbit };
    assert_eq!(cards(folder.path()), [card("ixgbe", Some(10_000)), card("igb", None)]);
}

fn ip(commands: &str) {
    commands.split("; ").for_each(|command| run(Command::new("ip").args(command.split(' '))));
}

#[test]
fn the_vm_is_reached_and_watched_over_bridges() {
    const NAME: &str = "the_vm_is_reached_and_watched_over_bridges";
    if let Ok(order) = std::env::var(watch::WORKER_VARIABLE) {
        return drop(watch::work(&order));
    }
    if std::env::var_os(IN_NAMESPACE).is_none() {
        if require_root() && require_program(QEMU) && require_program("ip") {
            let test = test_process(module_path!(), NAME);
            run(Command::new("unshare")
                .arg("--net")
                .arg(test.get_program())
                .args(test.get_args())
                .env(IN_NAMESPACE, "1"));
        }
        return;
    }
    assert!(hafen_system::network::addresses().expect("a list").is_empty(), "this is no new namespace");
    // `own` is on the VM's host. `far.v10` is a VLAN's bridge on another host.
    ip(
        "link add name own up type bridge; link add name far.v10 up type bridge; link add name off type bridge",
    );
    ip("link add name card0 up master own type veth peer name card1; link set card1 up master far.v10");
    let (folder, tap) = (new_disk(), hafen_sys::create_tap("vnet0").expect("a tap"));
    ip("link set vnet0 up master own");
    let _vm = Vm::boot(folder.path(), Q35, "", "tap,fd=0", tap);
    let boots = |bridge: &str, vlan, limit_ms| {
        ping(Ping { target: target(bridge, vlan), limit_ms }).map(|answer| answer.map(|answer| answer.boots))
    };
    assert_eq!([boots("own", None, 60_000), boots("far", Some(10), 60_000)], [Ok(Some(1)), Ok(Some(1))]);
    assert_eq!(boots("own", Some(10), 200), Ok(None));
    for (bridge, vlan, cause) in
        [("far", None, "missing"), ("far", Some(11), "missing"), ("off", None, "cannot send")]
    {
        let outcome = boots(bridge, vlan, 0);
        assert!(outcome.as_ref().is_err_and(|why| why.contains(cause)), "{bridge}: {outcome:?}");
    }
    watch_a_pause(folder.path(), || test_process(module_path!(), NAME));
}

fn watch_a_pause(vm: &Path, worker: impl Fn() -> Command) {
    let records = vm.join("records");
    let start = |token: &str, limit_ms| {
        let call = StartWatch { token: token.to_owned(), target: target("far", Some(10)), limit_ms };
        watch::start(&records, &call, worker()).expect("started");
    };
    let read = |token: &str| watch::read(&watch::folder(&records, token)).expect("read");
    let wait = |token: &str, is_wanted: fn(&Watch) -> bool| {
        Deadline::after(TIMEOUT)
            .poll(|| read(token).filter(is_wanted))
            .unwrap_or_else(|| panic!("{:?}", read(token)))
    };
    start("a", 600_000);
    let before = wait("a", |watch| watch.first.is_some());
    monitor(vm, "stop");
    wait("a", |watch| watch.silent_ms >= 500);
    start("a", 600_000);
    monitor(vm, "cont");
    let after = wait("a", |watch| watch.longest_gap_ms >= 500);
    assert!(after.first == before.first && !after.has_ended, "{after:?}");
    monitor(vm, "system_reset");
    wait("a", |watch| watch.last.is_some_and(|answer| answer.boots == 2));

    let lock = fs::File::open(watch::folder(&records, "a").join("lock")).expect("the lock");
    start("b", 100);
    assert!(Deadline::after(TIMEOUT).poll(|| lock.try_lock().ok()).is_some(), "the first worker goes on");
    wait("b", |watch| watch.has_ended);
    (0..2).for_each(|_| watch::remove(&watch::folder(&records, "b")).expect("removed"));
    assert_eq!([read("a"), read("b")], [None; 2]);
}

#[test]
fn a_watchdog_without_a_module_is_named_by_its_identity() {
    let name = |module: Option<&str>, identity: &str| {
        driver_of(Watchdog {
            module: module.map(str::to_owned),
            identity: identity.to_owned(),
            ..Watchdog::default()
        })
    };
    assert_eq!(name(Some("softdog"), "Software Watchdog"), "softdog");
    assert_eq!([name(None, "i6300ESB timer"), name(None, "")], ["i6300ESB timer", "unknown"]);
}
