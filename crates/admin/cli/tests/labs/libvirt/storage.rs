//! Tests temporary storage problems that a restart of the VM would not fix.

use std::fs;

use crate::fixture::{Fixture, until};

const DISK: &str = "/run/small/disk.img";

/// Boot code that writes sector 32 of the first disk through the BIOS, and halts.
const BOOT_CODE: [u8; 21] = [
    0x31, 0xc0, 0x8e, 0xc0, 0xb8, 0x01, 0x03, 0xb9, 0x20, 0x00, 0xba, 0x80, 0x00, 0xbb, 0x00, 0x7c, 0xcd,
    0x13, 0xf4, 0xeb, 0xfd,
];

/// Puts a sparse disk with [`BOOT_CODE`] on a small file system of host1, and defines a VM for it.
fn define(fixture: &Fixture, number: u32) -> String {
    let mut sector = [0; 512];
    sector[..BOOT_CODE.len()].copy_from_slice(&BOOT_CODE);
    sector[510..].copy_from_slice(&[0x55, 0xaa]);
    let boot = fixture.lab.layout().shared().join("boot.bin");
    fs::write(&boot, sector).expect("written");
    let make = format!(
        "mkdir /run/small && mount -t tmpfs -o size=64k tmpfs /run/small && cp {} {DISK} && truncate -s 8M {DISK} && chmod 666 {DISK}",
        boot.display()
    );
    fixture.run("host1", &format!("test -e {DISK} || ({make})"));
    fixture.define(number, |_| {
        format!(
            "<domain type='qemu'><name>NAME</name><memory unit='MiB'>16</memory><os><type>hvm</type></os><devices>\
             <disk type='file'><driver type='raw'/><source file='{DISK}'/><target dev='vda' bus='virtio'/></disk></devices></domain>"
        )
    })
}

pub(crate) fn waits_for_space() -> Option<()> {
    let fixture = Fixture::cluster(2)?;
    let config = define(&fixture, 1);
    fixture
        .run("host1", "test $(stat -f -c %b /run/small) = 16 && ! head -c 128k /dev/zero >/run/small/filler");
    fixture.add(1, &config, "");
    until("it is paused", || fixture.state("host1") == "paused (I/O error)");
    let process = fixture.processes("host1", &["guest=vm1,"]);
    let has_failures = |words: &str| fixture.status("host2").failures.concat().contains(words);
    until("the status names the cause", || has_failures("storage is full"));
    until("it is shown as paused", || fixture.run("host2", "hafen vm list").contains("paused"));
    // QEMU 10.0 does not report the second error within a second. Then libvirt knows no reason for the pause.
    fixture.run("host1", "for _ in 1 2 3; do virsh resume vm1; sleep 0.2; done");
    fixture.run("host1", "rm /run/small/filler");
    let has_written = format!("cmp -n 512 -i 0:{} {DISK} {DISK}", 31 * 512);
    until("the write succeeds", || fixture.try_run("host1", &has_written).ends_with("exit 0"));
    until("the problem is gone", || !has_failures("storage is full"));
    assert!(fixture.state("host1").starts_with("running"));
    assert_eq!(fixture.processes("host1", &["guest=vm1,"]), process);
    Some(())
}

/// Another QEMU imitates an NFS server that keeps the locks of a dead host.
pub(crate) fn waits_for_a_lock() -> Option<()> {
    let fixture = Fixture::cluster(2)?;
    fixture.run("host1", &format!("virsh create {}", define(&fixture, 9)));
    fixture.add(1, &define(&fixture, 1), "");
    let refused = "grep -q 'Failed to get .write. lock' /var/log/libvirt/qemu/vm1.log";
    until("QEMU meets the lock", || fixture.try_run("host1", refused).ends_with("exit 0"));
    fixture.run("host1", "virsh destroy vm9 && hafen crm_resource --wait");
    assert_eq!(fixture.status("host1").failures, Vec::<String>::new());
    assert!(fixture.state("host1").starts_with("running"));
    Some(())
}

pub(crate) fn refuses_a_clone_without_room() -> Option<()> {
    let fixture = Fixture::cluster(2)?;
    let run = |command: &str| fixture.run("host1", &format!("cd {} && {command}", fixture.shared()));
    run("mkdir /run/small && mount -t tmpfs -o size=2m tmpfs /run/small");
    run(
        "head -c 4M /dev/urandom | tee base >full.img && echo data >sparse.img && truncate -s 64M sparse.img",
    );
    run("qemu-img create -f qcow2 -b base -F raw top.qcow2");
    let clone = |vm: &str, disk: &str| {
        run(&format!("hafen vm create {vm} --kvm --memory 16 --stopped --disk {disk}"));
        format!("hafen vm clone {vm} {vm}2 --thin --restrict --folder /run/small")
    };
    for (vm, disk) in [("full", "full.img"), ("top", "top.qcow2")] {
        fixture.refuses("host1", &clone(vm, disk), 65, &["it needs", "are free"]);
    }
    run(&clone("sparse", "sparse.img"));
    assert_eq!(run("cmp sparse.img /run/small/sparse2-disk1.img && ls /run/small"), "sparse2-disk1.img");
    Some(())
}
