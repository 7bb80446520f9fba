//! Other tools move the disks of running guests, and no VM starts from an outdated file.

use hafen_domain::Guest;

use crate::stand::{Stand, until};

impl Stand {
    /// Creates a guest that boots nothing. Returns its host and the other one.
    pub(super) fn tiny(&self, name: &str, options: &str) -> [&'static str; 2] {
        self.run(
            "host1",
            &format!("hafen vm create {name} --kvm --memory 16 --folder {} {options}", self.shared()),
        );
        if self.host_of("host1", name) == "host1" { ["host1", "host2"] } else { ["host2", "host1"] }
    }

    fn stored(&self, host: &str) -> Guest {
        Guest::parse(&self.run(host, "hafen vm show vm1")).expect("a definition")
    }

    #[track_caller]
    fn follows_to(&self, host: &str, file: &str) {
        until(&format!("the stored disk is {file}"), || {
            let guest = self.stored(host);
            guest.disks[0].source.ends_with(file) && guest.disk_log.jobs.is_empty()
        });
    }

    #[track_caller]
    fn starts_from(&self, host: &str, file: &str) {
        until(&format!("vm1 runs from {file}"), || self.said(host, "virsh domblklist vm1").contains(file));
    }

    #[track_caller]
    fn stays_off_for(&self, host: &str, files: [&str; 2]) {
        until("the start is refused with both files", || {
            let failures = self.status(host).failures.concat();
            files.iter().all(|file| failures.contains(file)) && failures.contains("hafen vm resolve vm1")
        });
        self.run(host, "hafen crm_resource --wait");
        assert!(self.hosts().all(|host| self.processes(host, &["guest=vm1,"]).is_empty()));
    }
}

pub(crate) fn are_followed() -> Option<()> {
    let stand = Stand::cluster(2)?;
    let (shared, [first, second]) = (stand.shared(), stand.tiny("vm1", "--disk 2M"));
    stand.run(
        first,
        &format!(
            "virsh snapshot-create-as vm1 --disk-only --no-metadata --diskspec vda,file={shared}/over.qcow2"
        ),
    );
    stand.follows_to(second, "over.qcow2");
    assert_eq!(stand.stored(second).disks[0].format, "qcow2");
    stand.run(first, "virsh blockcommit vm1 vda --active --wait --pivot");
    stand.follows_to(second, "vm1-disk1.img");
    // The overlay that is left is no reason to refuse a start.
    stand.run(first, "virsh destroy vm1");
    stand.starts_from(first, "vm1-disk1.img");
    stand.run(first, &format!("hafen crm_resource --wait && virsh blockcopy vm1 vda {shared}/copy.img --format raw --wait --pivot"));
    stand.follows_to(second, "copy.img");

    stand.run(first, &format!("virsh blockcopy vm1 vda {shared}/third.img --format raw --wait"));
    until("the job is recorded", || !stand.stored(second).disk_log.jobs.is_empty());
    stand.lab.power().off(first).expect("off");
    stand.stays_off_for(second, ["copy.img", "third.img"]);
    stand.reboot(&[]);
    stand.refuses(second, "hafen vm resolve vm1 --keep /etc/passwd", 65, &["copy.img", "third.img"]);
    stand.run(second, &format!("hafen vm resolve vm1 --keep {shared}/third.img"));
    let host = stand.host_of(second, "vm1");
    stand.starts_from(&host, "third.img");
    Some(())
}

pub(crate) fn a_newer_overlay_is_not_passed_over() -> Option<()> {
    let stand = Stand::cluster(2)?;
    let (shared, [first, second]) = (stand.shared(), stand.tiny("vm1", "--disk 2M"));
    stand.run(
        first,
        &format!("cd {shared} && qemu-img create -f qcow2 -u -b vm1-disk1.img -F raw night.qcow2 2M"),
    );
    stand.refuses(
        first,
        &format!("hafen vm create two --kvm --disk {shared}/night.qcow2"),
        65,
        &["would damage two"],
    );
    stand.run(first, "virsh destroy vm1");
    stand.stays_off_for(second, ["vm1-disk1.img", "night.qcow2"]);
    stand.run(second, &format!("hafen vm resolve vm1 --keep {shared}/night.qcow2"));
    stand.starts_from(&stand.host_of(second, "vm1"), "night.qcow2");
    Some(())
}

pub(crate) fn a_backup_changes_nothing() -> Option<()> {
    let stand = hafen_testing::require_program("virtnbdbackup").then(|| Stand::cluster(2))??;
    let shared = stand.shared();
    stand.run("host1", &format!("qemu-img create -f qcow2 {shared}/data.qcow2 8M"));
    let [first, second] = stand.tiny("vm1", &format!("--disk {shared}/data.qcow2"));
    let before = stand.stored(second);
    for level in ["full", "inc"] {
        stand.run(first, &format!("virtnbdbackup -d vm1 -l {level} -o {shared}/backup"));
    }
    assert_eq!((stand.stored(second), stand.status(second).failures), (before, Vec::new()));
    stand.lab.power().off(first).expect("off");
    stand.starts_from(second, "data.qcow2");
    Some(())
}
