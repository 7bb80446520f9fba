//! Other tools move the disks of running VMs. No VM may then start from an outdated file.

use hafen_sys::Signal;
use hafen_vm_definition::VmDefinition;

use crate::fixture::{Fixture, until};

impl Fixture {
    /// Creates a VM without an operating system. Returns its host and the other host.
    pub(super) fn tiny(&self, name: &str, options: &str) -> [&'static str; 2] {
        self.run(
            "host1",
            &format!("hafen vm create {name} --kvm --memory 16 --folder {} {options}", self.shared()),
        );
        if self.host_of("host1", name) == "host1" { ["host1", "host2"] } else { ["host2", "host1"] }
    }

    fn stored(&self, host: &str) -> VmDefinition {
        VmDefinition::parse(&self.run(host, "hafen vm show vm1")).expect("a definition")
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
        until(&format!("vm1 runs from {file}"), || self.try_run(host, "virsh domblklist vm1").contains(file));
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
    let fixture = Fixture::cluster(2)?;
    let (shared, [first, second]) = (fixture.shared(), fixture.tiny("vm1", "--disk 2M"));
    fixture.run(
        first,
        &format!(
            "virsh snapshot-create-as vm1 --disk-only --no-metadata --diskspec vda,file={shared}/over.qcow2"
        ),
    );
    fixture.follows_to(second, "over.qcow2");
    assert_eq!(fixture.stored(second).disks[0].format, "qcow2");
    fixture.run(first, "virsh blockcommit vm1 vda --active --wait --pivot");
    fixture.follows_to(second, "vm1-disk1.img");
    // The leftover overlay must not block a start.
    fixture.run(first, "virsh destroy vm1");
    fixture.starts_from(first, "vm1-disk1.img");
    fixture.run(first, &format!("hafen crm_resource --wait && virsh blockcopy vm1 vda {shared}/copy.img --format raw --wait --pivot"));
    fixture.follows_to(second, "copy.img");

    fixture.run(first, &format!("virsh blockcopy vm1 vda {shared}/third.img --format raw --wait"));
    until("the job is recorded", || !fixture.stored(second).disk_log.jobs.is_empty());
    fixture.lab.power().off(first).expect("off");
    fixture.stays_off_for(second, ["copy.img", "third.img"]);
    fixture.reboot(&[]);
    fixture.refuses(second, "hafen vm resolve vm1 --keep /etc/passwd", 65, &["copy.img", "third.img"]);
    fixture.run(second, &format!("hafen vm resolve vm1 --keep {shared}/third.img"));
    let host = fixture.host_of(second, "vm1");
    fixture.starts_from(&host, "third.img");
    Some(())
}

pub(crate) fn storage_that_was_left_is_released() -> Option<()> {
    let fixture = Fixture::cluster(2)?;
    let shared = fixture.shared();
    // The `Filesystem` agent requires these programs, but uses neither for a bind mount.
    let tools =
        "for tool in modprobe fuser; do command -v $tool || ln -s /bin/true /usr/local/sbin/$tool; done";
    for host in fixture.hosts() {
        fixture
            .run(host, &format!("mkdir -p {shared}/old {shared}/new /var/lib/old /var/lib/new && {tools}"));
    }
    for pool in ["old", "new"] {
        let mount = format!(
            "device={shared}/{pool} directory=/var/lib/{pool} fstype=none options=bind force_unmount=false"
        );
        let text = format!(
            "primitive {pool}-fs ocf:heartbeat:Filesystem params {mount}\nclone {pool} {pool}-fs meta interleave=true"
        );
        fixture.run(
            "host1",
            &format!("echo '{text}' | hafen crm configure load update - && hafen crm_resource --wait"),
        );
    }
    fixture.run("host1", "truncate -s 2M /var/lib/old/a.img /var/lib/old/b.img");
    let [first, second] = fixture.tiny("vm1", "--disk /var/lib/old/a.img --disk /var/lib/old/b.img");
    let depends_on = |pool: &str| {
        let constraints = fixture.run(second, "hafen cibadmin -Q -o constraints");
        ["after", "with"].map(|kind| constraints.contains(&format!("vm1-{kind}-{pool}")))
    };
    fixture.run(first, "virsh snapshot-create-as vm1 --disk-only --no-metadata --diskspec vda,file=/var/lib/new/a.qcow2 --diskspec vdb,snapshot=no");
    fixture.follows_to(second, "a.qcow2");
    fixture.run(first, "virsh blockcopy vm1 vdb /var/lib/new/b.img --format raw --wait --pivot");
    until("the second disk has moved", || fixture.stored(second).disks[1].source == "/var/lib/new/b.img");
    fixture.run(first, "hafen crm_resource --wait && sleep 2");
    assert_eq!(
        (depends_on("old"), depends_on("new")),
        ([true; 2], [true; 2]),
        "a backing file is still in the old pool"
    );

    fixture.run(first, "virsh blockcopy vm1 vda /var/lib/new/a.img --format raw --wait --pivot");
    until("the old pool is released", || depends_on("old") == [false; 2]);
    let process = fixture.processes(first, &["guest=vm1,"]);
    fixture.run(first, "hafen crm resource stop old && hafen crm_resource --wait");
    assert_eq!(fixture.processes(first, &["guest=vm1,"]), process);

    fixture.run(first, "hafen crm resource start old && hafen crm resource param vm1 set shutdown_timeout 1");
    fixture.run(first, "hafen vm stop vm1 && hafen crm_resource --wait");
    let output = fixture.run(first, "EDITOR='sed -i s,/var/lib/new,/var/lib/old,' hafen vm edit vm1 --yes");
    assert!(output.contains("It no longer depends on new."), "{output}");
    assert_eq!((depends_on("old"), depends_on("new")), ([true; 2], [false; 2]));

    fixture.run(first, "hafen vm start vm1 && hafen crm_resource --wait");
    fixture.run(first, "EDITOR='sed -i s,/var/lib/old,/var/lib/new,' hafen vm edit vm1 --yes");
    fixture.run(first, "hafen crm_resource --wait && sleep 15");
    assert_eq!(
        (depends_on("old"), depends_on("new")),
        ([true; 2], [true; 2]),
        "it still runs from the old pool"
    );
    fixture.run(first, "hafen crm resource restart vm1 && hafen crm_resource --wait");
    until("the restart has released the old pool", || depends_on("old") == [false; 2]);
    assert_eq!(depends_on("new"), [true; 2]);
    assert!(!fixture.run(first, "hafen cibadmin -Q").contains("old-storage"));
    Some(())
}

pub(crate) fn a_newer_overlay_is_not_passed_over() -> Option<()> {
    let fixture = Fixture::cluster(2)?;
    let (shared, [first, second]) = (fixture.shared(), fixture.tiny("vm1", "--disk 2M"));
    fixture.run(
        first,
        &format!("cd {shared} && qemu-img create -f qcow2 -u -b vm1-disk1.img -F raw night.qcow2 2M"),
    );
    fixture.refuses(
        first,
        &format!("hafen vm create two --kvm --disk {shared}/night.qcow2"),
        65,
        &["would damage two"],
    );
    fixture.run(first, "virsh destroy vm1");
    fixture.stays_off_for(second, ["vm1-disk1.img", "night.qcow2"]);
    fixture.run(second, &format!("hafen vm resolve vm1 --keep {shared}/night.qcow2"));
    fixture.starts_from(&fixture.host_of(second, "vm1"), "night.qcow2");
    Some(())
}

pub(crate) fn a_backup_changes_nothing() -> Option<()> {
    let fixture = hafen_test_support::require_program("virtnbdbackup").then(|| Fixture::cluster(2))??;
    let shared = fixture.shared();
    fixture.run("host1", &format!("qemu-img create -f qcow2 {shared}/data.qcow2 8M"));
    let [first, second] = fixture.tiny("vm1", &format!("--disk {shared}/data.qcow2"));
    let before = fixture.stored(second);
    for level in ["full", "inc"] {
        fixture.run(first, &format!("virtnbdbackup -d vm1 -l {level} -o {shared}/backup"));
    }
    assert_eq!((fixture.stored(second), fixture.status(second).failures), (before, Vec::new()));
    fixture.lab.power().off(first).expect("off");
    fixture.starts_from(second, "data.qcow2");
    Some(())
}

pub(crate) fn a_drain_cancels_what_hinders_a_migration() -> Option<()> {
    let fixture = Fixture::cluster(2)?;
    let shared = fixture.shared();
    let backup = "<domainbackup mode='pull'><server transport='unix' socket='/tmp/backup'/></domainbackup>";
    let hindrances = [
        format!("virsh blockcopy vm1 vda {shared}/copy.img --format raw --wait"),
        format!("echo \"{backup}\" >/tmp/backup.xml && virsh backup-begin vm2 /tmp/backup.xml"),
        "virsh snapshot-create-as vm3 night --disk-only".to_owned(),
        "virsh snapshot-create-as vm4 --disk-only --no-metadata && virsh blockpull vm4 vda --bandwidth 1 --bytes".to_owned(),
    ];
    fixture.run("host1", "hafen node standby host2 --yes");
    for (n, command) in (1..).zip(&hindrances) {
        fixture.run("host1", &format!("head -c 8M /dev/urandom >{shared}/vm{n}.img"));
        fixture.tiny(&format!("vm{n}"), &format!("--disk {shared}/vm{n}.img"));
        fixture.run("host1", &format!("hafen crm resource param vm{n} set shutdown_timeout 1"));
        fixture.run("host1", &format!("hafen crm_resource --wait && {command}"));
    }
    // A move that is not part of a drain does not cancel the job.
    fixture.run("host1", "hafen node online host2 && hafen crm_resource --wait");
    fixture.try_run(
        "host1",
        "hafen crm_resource --move --resource vm2 --node host2 && hafen crm_resource --wait",
    );
    fixture.expect_output("host1", "LC_ALL=C virsh domjobinfo vm2", "Backup");
    fixture.run("host1", "hafen crm_resource --clear --resource vm2 && hafen crm_resource --wait");

    fixture.signal("host1", &["hafen", "daemon"], Signal::TERM);
    until("all have moved", || {
        fixture.run("host2", "virsh list --name --state-running").lines().count() == 4
    });
    let migrated = fixture.run("host2", "cd /var/log/libvirt/qemu && grep -l -e -incoming vm?.log | xargs");
    assert_eq!(migrated, "vm1.log vm2.log vm3.log vm4.log");
    assert_eq!(fixture.run("host2", "cat /var/log/libvirt/qemu/vm?.log | grep -c 'starting up'"), "4");
    fixture.follows_to("host2", "vm1.img");
    Some(())
}

pub(crate) fn a_header_that_a_guest_wrote_is_not_believed() -> Option<()> {
    let fixture = Fixture::cluster(2)?;
    let shared = fixture.shared();
    let overlay = |file: &str, base: &str| {
        let create = format!("qemu-img create -f qcow2 -u -b {base} -F raw {shared}/{file} 2M");
        fixture.run("host1", &format!("{create} && truncate -s 2M {shared}/{file}"));
    };
    let create = |disk: &str| format!("hafen vm create vm1 --kvm --memory 16 --disk {shared}/{disk}");
    fixture.run("host1", &format!("echo secret >{shared}/secret"));
    overlay("old.img", &format!("{shared}/secret"));
    fixture.refuses(
        "host1",
        &create("old.img"),
        65,
        &["/secret", "old.img,format=raw", "old.img,format=qcow2"],
    );
    fixture.expect_output("host1", &format!("{} --dry-run", create("old.img,format=qcow2")), "/secret");
    fixture.refuses("host1", &create("secret,format=qcow2"), 65, &["is not a qcow2 image"]);

    overlay("old.img", "/missing");
    fixture.refuses("host1", &create("old.img"), 65, &["old.img,format=raw"]);
    // The overlay declares its backing file as raw.
    overlay("top.qcow2", "old.img");
    fixture.expect_output("host1", &format!("{} --dry-run", create("top.qcow2")), "old.img");
    fixture.run("host1", &format!("rm {shared}/top.qcow2 && {}", create("old.img,format=raw")));
    assert_eq!(fixture.stored("host1").disks[0].format, "raw");

    fixture.run("host1", &format!("mkfifo {shared}/pipe"));
    overlay("piped.qcow2", "pipe");
    let piped = format!("hafen vm create two --kvm --disk {shared}/piped.qcow2");
    fixture.refuses("host1", &piped, 65, &["neither a file nor a block device"]);
    Some(())
}
