//! Tests that leases prevent a second start of a VM, on a file and on a block device.

use std::process::Command;

use super::channel::{check, has, join};
use crate::fixture::Fixture;

/// Makes the disk exclusive, because a shareable disk would get a shared lease.
fn exclusive(xml: String) -> String {
    xml.replace("<shareable/>", "")
}

fn turn_on(fixture: &Fixture) {
    let folder = fixture.lab.layout().shared().join("leases");
    fixture.run("host1", &format!("mkdir -p {0} && hafen vm setup --leases {0}", folder.display()));
}

#[track_caller]
fn is_refused(fixture: &Fixture, host: &str, config: &str) {
    has(&fixture.try_run(host, &format!("virsh create {config}")), "Lockspace resource");
}

pub(crate) fn on_a_file() -> Option<()> {
    let fixture = Fixture::cluster(2)?;
    let config = fixture.define(1, exclusive);
    fixture.add(1, &config, "");
    fixture.runs_on("host1", 1);
    has(&fixture.try_run("host1", "hafen vm setup --leases /etc/libvirt"), "not shared");
    turn_on(&fixture);
    has(&check(&fixture), "leases are kept in");
    for (from, to) in [("host1", "host2"), ("host2", "host1")] {
        fixture.run("host1", &format!("hafen vm migrate vm1 {to}"));
        fixture.runs_on(to, 1);
        // QEMU's own lock would refuse the start first. Mount a copy over the disk to hide that lock, as on a file system with
        // local locks.
        let disk = fixture.lab.layout().guest_disk("vm1").display().to_string();
        fixture.run(from, &format!("cp {disk} /tmp/copy && mount --bind /tmp/copy {disk}"));
        is_refused(&fixture, from, &config);
        fixture.run(from, &format!("umount {disk}"));
    }
    assert!(!check(&fixture).contains("holds no lease"));
    fixture.signal("host1", &["virtlockd"], hafen_sys::Signal::KILL);
    crate::fixture::until("the lost lease is reported", || {
        check(&fixture).contains("on host1, virtlockd holds no lease of vm1")
    });
    fixture.wait_for_output("hafen status", "virtlockd does not run", true);
    fixture.run("host1", "rm /run/libvirt/virtlockd-*sock && virtlockd --daemon");
    let is_shown =
        || fixture.run("host2", "hafen status").contains("on host1, virtlockd holds no lease of vm1");
    crate::fixture::until("the other host's status shows it", is_shown);
    fixture.run("host1", "hafen vm migrate vm1 host2");
    fixture.runs_on("host2", 1);
    crate::fixture::until("it is no longer shown", || !is_shown());
    // The new virtlockd knows the lease folder, although libvirtd was not restarted.
    fixture.run("host1", "hafen vm migrate vm1 host1");
    fixture.runs_on("host1", 1);
    has(&fixture.run("host1", "hafen vm setup --no-leases"), "host2: set up, no leases");
    fixture.run("host1", "hafen vm migrate vm1 host2");
    fixture.runs_on("host2", 1);
    Some(())
}

struct LoopDevice(String);

impl Drop for LoopDevice {
    fn drop(&mut self) {
        let _ = Command::new("losetup").args(["--detach", &self.0]).status();
    }
}

pub(crate) fn on_a_block_device_of_a_host_that_joined_later() -> Option<()> {
    let fixture = Fixture::bare(2)?;
    let config = fixture.define(1, |xml| {
        exclusive(xml)
            .replace("<disk type='file'", "<disk type='block'")
            .replace("file='DISK'", "dev='/dev/san'")
    });
    let made = Command::new("losetup")
        .args(["--find", "--show"])
        .arg(fixture.lab.layout().guest_disk("vm1"))
        .output();
    let Some(made) = made.ok().filter(|made| made.status.success()) else {
        hafen_test_support::skip("this machine has no loop devices");
        return None;
    };
    let device = LoopDevice(String::from_utf8_lossy(&made.stdout).trim().to_owned());
    let number = rustix::fs::stat(&device.0).expect("a device").st_rdev;
    for host in fixture.hosts() {
        fixture.run(
            host,
            &format!("mknod /dev/san b {} {}", rustix::fs::major(number), rustix::fs::minor(number)),
        );
        // Without leases, the second copy starts.
        fixture.run(host, &format!("virsh create --paused {config}"));
    }
    for host in fixture.hosts() {
        fixture.run(host, "virsh destroy vm1");
    }
    fixture.run("host1", "hafen init --bind 10.77.0.0/24");
    turn_on(&fixture);
    join(&fixture, "host2");
    fixture.run("host1", &format!("virsh create {config}"));
    is_refused(&fixture, "host2", &config);
    fixture.run("host1", "virsh destroy vm1");
    fixture.run("host2", &format!("virsh create {config}"));
    Some(())
}
