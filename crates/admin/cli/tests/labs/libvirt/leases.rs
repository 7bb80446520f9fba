//! Tests that leases prevent a second start of a VM, on a file and on a block device.

use std::process::Command;

use super::channel::{check, has, join};
use crate::stand::Stand;

/// Makes the disk exclusive, because a shareable disk would get a shared lease.
fn exclusive(xml: String) -> String {
    xml.replace("<shareable/>", "")
}

fn turn_on(stand: &Stand) {
    let folder = stand.lab.layout().shared().join("leases");
    stand.run("host1", &format!("mkdir -p {0} && hafen vm setup --leases {0}", folder.display()));
}

#[track_caller]
fn is_refused(stand: &Stand, host: &str, config: &str) {
    has(&stand.try_run(host, &format!("virsh create {config}")), "Lockspace resource");
}

pub(crate) fn on_a_file() -> Option<()> {
    let stand = Stand::cluster(2)?;
    let config = stand.define(1, exclusive);
    stand.add(1, &config, "");
    stand.runs_on("host1", 1);
    has(&stand.try_run("host1", "hafen vm setup --leases /etc/libvirt"), "not shared");
    turn_on(&stand);
    has(&check(&stand), "leases are kept in");
    for (from, to) in [("host1", "host2"), ("host2", "host1")] {
        stand.run("host1", &format!("hafen vm migrate vm1 {to}"));
        stand.runs_on(to, 1);
        // QEMU's own lock would refuse the start first. Mount a copy over the disk to hide that lock, as on a file system with
        // local locks.
        let disk = stand.lab.layout().guest_disk("vm1").display().to_string();
        stand.run(from, &format!("cp {disk} /tmp/copy && mount --bind /tmp/copy {disk}"));
        is_refused(&stand, from, &config);
        stand.run(from, &format!("umount {disk}"));
    }
    assert!(!check(&stand).contains("holds no lease"));
    stand.signal("host1", &["virtlockd"], hafen_sys::Signal::KILL);
    crate::stand::until("the lost lease is told", || {
        check(&stand).contains("on host1, virtlockd holds no lease of vm1")
    });
    stand.comes_to_say("hafen status", "virtlockd does not run", true);
    stand.run("host1", "rm /run/libvirt/virtlockd-*sock && virtlockd --daemon");
    let is_shown =
        || stand.run("host2", "hafen status").contains("on host1, virtlockd holds no lease of vm1");
    crate::stand::until("the other host's status shows it", is_shown);
    stand.run("host1", "hafen vm migrate vm1 host2");
    stand.runs_on("host2", 1);
    crate::stand::until("it is no longer shown", || !is_shown());
    // The new virtlockd knows the lease folder, although libvirtd was not restarted.
    stand.run("host1", "hafen vm migrate vm1 host1");
    stand.runs_on("host1", 1);
    has(&stand.run("host1", "hafen vm setup --no-leases"), "host2: set up, no leases");
    stand.run("host1", "hafen vm migrate vm1 host2");
    stand.runs_on("host2", 1);
    Some(())
}

struct LoopDevice(String);

impl Drop for LoopDevice {
    fn drop(&mut self) {
        let _ = Command::new("losetup").args(["--detach", &self.0]).status();
    }
}

pub(crate) fn on_a_block_device_of_a_host_that_joined_later() -> Option<()> {
    let stand = Stand::bare(2)?;
    let config = stand.define(1, |xml| {
        exclusive(xml)
            .replace("<disk type='file'", "<disk type='block'")
            .replace("file='DISK'", "dev='/dev/san'")
    });
    let made =
        Command::new("losetup").args(["--find", "--show"]).arg(stand.lab.layout().guest_disk("vm1")).output();
    let Some(made) = made.ok().filter(|made| made.status.success()) else {
        hafen_test_support::skip("this machine has no loop devices");
        return None;
    };
    let device = LoopDevice(String::from_utf8_lossy(&made.stdout).trim().to_owned());
    let number = rustix::fs::stat(&device.0).expect("a device").st_rdev;
    for host in stand.hosts() {
        stand.run(
            host,
            &format!("mknod /dev/san b {} {}", rustix::fs::major(number), rustix::fs::minor(number)),
        );
        // Without leases, the second copy starts.
        stand.run(host, &format!("virsh create --paused {config}"));
    }
    for host in stand.hosts() {
        stand.run(host, "virsh destroy vm1");
    }
    stand.run("host1", "hafen init --bind 10.77.0.0/24");
    turn_on(&stand);
    join(&stand, "host2");
    stand.run("host1", &format!("virsh create {config}"));
    is_refused(&stand, "host2", &config);
    stand.run("host1", "virsh destroy vm1");
    stand.run("host2", &format!("virsh create {config}"));
    Some(())
}
