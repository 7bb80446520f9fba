//! A real Debian guest with UEFI, systemd and the guest agent.

use std::fs;

use crate::fixture::{Fixture, until};
use crate::support::guest;

/// Definition as virt-install writes it. libvirt chooses the firmware, and keeps the UEFI variables in a folder on the host.
const DOMAIN: &str = "<domain type='qemu'><name>NAME</name><memory unit='MiB'>384</memory>
    <os firmware='efi'><type arch='x86_64' machine='q35'>hvm</type><firmware><feature enabled='no' name='secure-boot'/></firmware></os>
    <features><acpi/><apic/></features><devices>
    <disk type='file'><driver name='qemu' type='qcow2' cache='none'/><source file='DISK'/><target dev='vda' bus='virtio'/></disk>
    <interface type='bridge'><source bridge='br0'/><model type='virtio'/></interface>
    <serial type='pty'><log file='SERIAL' append='on'/></serial>
    <channel type='unix'><target type='virtio' name='org.qemu.guest_agent.0'/></channel>
    <rng model='virtio'><backend model='random'>/dev/urandom</backend></rng></devices></domain>";

/// Returns the guest's serial lines about boots and shutdowns. The guest counts its boots on its disk.
fn reports(fixture: &Fixture) -> Vec<String> {
    let serial = fs::read(fixture.lab.layout().guest_serial("vm1")).unwrap_or_default();
    let serial = String::from_utf8_lossy(&serial);
    serial.lines().filter_map(|line| Some(line.split_once("REPORT ")?.1.trim().to_owned())).collect()
}

#[track_caller]
fn await_agent(fixture: &Fixture, host: &str) {
    until("the guest agent responds", || {
        fixture.try_run(host, "virsh guestinfo vm1 --os").contains("Debian")
    });
}

pub(crate) fn from_import_to_shutdown() -> Option<()> {
    let image = guest()?.join("debian.img");
    if !image.exists() {
        hafen_test_support::skip(format!("guest/debian-disk.sh makes {}", image.display()));
        return None;
    }
    let fixture = Fixture::cluster(2)?;
    let (file, disk) = (fixture.define(1, |_| DOMAIN.to_owned()), fixture.lab.layout().guest_disk("vm1"));
    fixture.run("host1", &format!("qemu-img convert -O qcow2 {} {}", image.display(), disk.display()));
    fixture.run("host1", &format!("virsh define {file} && virsh start --paused vm1"));
    fixture.refuses("host2", "hafen vm import vm1", 65, &["vm1", "UEFI variables"]);

    let variables = format!("{}/vm1_VARS.fd", fixture.shared());
    fixture.run("host1", "virsh destroy vm1 && virsh undefine --keep-nvram vm1");
    fixture.run(
        "host1",
        &format!("mv /var/lib/libvirt/qemu/nvram/vm1_VARS.fd {variables} && chmod 666 {variables}"),
    );
    fixture.run("host1", &format!("sed -i 's,</os>,<nvram>{variables}</nvram>&,' {file}"));
    fixture.run("host1", &format!("virsh define {file} && virsh start vm1"));
    until("it boots", || reports(&fixture) == ["boot 1 by UEFI"]);
    await_agent(&fixture, "host1");
    fixture.expect_output("host2", "hafen vm import vm1", "keeps running on host1");
    assert_eq!(fixture.host_of("host2", "vm1"), "host1");
    until("the guest's system is shown", || {
        fixture.try_run("host2", "hafen vm show vm1 2>&1").contains("Guest OS: Debian")
    });

    fixture.run("host1", "hafen vm migrate vm1 host2");
    assert_eq!(fixture.host_of("host1", "vm1"), "host2");
    await_agent(&fixture, "host2");
    assert_eq!((reports(&fixture).len(), fixture.status("host1").failures), (1, Vec::new()));

    fixture.run("host1", "hafen vm migrate vm1 --clear");
    fixture.lab.power().off("host2").expect("off");
    until("it boots again", || reports(&fixture).len() > 1);
    await_agent(&fixture, "host1");

    fixture.run("host1", "hafen vm stop vm1");
    assert_eq!(fixture.host_of("host1", "vm1"), "");
    assert_eq!(reports(&fixture), ["boot 1 by UEFI", "boot 2 by UEFI", "shutdown"]);
    fixture.run("host1", &format!("qemu-img check {} && test -s {variables}", disk.display()));
    assert_eq!(fixture.status("host1").failures, Vec::<String>::new());
    Some(())
}
