//! Tests `hafen vm disk`, `nic` and `cd` on a running guest.

use std::fs;

use crate::fixture::{Fixture, until};

const MAC: &str = "52:54:00:00:77:01";

impl Fixture {
    /// Waits until the guest of vm1 reports exactly these disks and cards in its boot with this number.
    #[track_caller]
    fn guest_sees(&self, boot: usize, devices: &str) {
        let last = || {
            let serial = fs::read(self.lab.layout().guest_serial("vm1")).unwrap_or_default();
            let serial = String::from_utf8_lossy(&serial).into_owned();
            serial.lines().rev().find_map(|line| Some(line.split_once("DEVICES ")?.1.trim().to_owned()))
        };
        eprintln!("the guest has reported {:?} so far", last());
        until(&format!("the guest sees {devices} in boot {boot}"), || {
            last().as_deref() == Some(devices) && self.lives("vm1").0 == boot
        });
    }

    #[track_caller]
    fn runs_as_defined(&self, host: &str) {
        until("no difference is reported", || {
            !self.try_run(host, "hafen status").contains("differs from its definition")
        });
        let lists = self.run(host, "for kind in disk nic cd; do hafen vm $kind list vm1 --json; done");
        assert!(!lists.contains(r#""pending":""#), "{lists}");
    }
}

fn a_deleted_disk_does_not_come_back(fixture: &Fixture) {
    fixture.run(
        "host1",
        "hafen vm disk add other 1M && hafen vm disk remove other vdb && hafen config undo --yes",
    );
    fixture.expect_output("host1", "hafen vm disk set other vda --bus sata --dry-run", "vda becomes sd");
    fixture.run("host1", "hafen vm disk remove other vdb --delete --yes");
    fixture.refuses("host1", "hafen config undo --yes", 65, &["other-disk2.img is missing"]);
    fixture.expect_output("host1", "hafen vm disk add other 1M && hafen config undo --yes", "is kept");
}

fn cds_are_changed(fixture: &Fixture, host: &str) {
    let shared = fixture.shared();
    fixture.run(host, &format!("hafen vm cd set vm1 {shared}/two.iso"));
    fixture.expect_output(host, "virsh domblklist vm1", "two.iso");
    fixture.expect_output(host, "hafen config undo --yes", "from the next start of vm1");
    until("the CD is reported", || fixture.try_run(host, "hafen status").contains("lose the CD in"));
    fixture.run(host, &format!("rm {shared}/two.iso && hafen vm cd set vm1 --eject"));
    let all = fixture.run(host, "virsh domblklist vm1 && hafen vm show vm1");
    assert!(!all.contains(".iso"), "{all}");
}

/// A kernel without VLAN devices makes the hot-plug fail, after the card has been committed.
fn a_tagged_card_is_plugged_in_or_taken_back(fixture: &Fixture, host: &str) {
    fixture.refuses(host, "hafen vm nic add vm1 br9,vlan=10", 65, &["VLAN 10 on the bridge br9"]);
    let has_vlans =
        fixture.try_run(host, "ip link add link br0 name probe type vlan id 5 && ip link delete probe");
    let output = fixture.try_run(host, "hafen vm nic add vm1 br0,vlan=10");
    let cards = fixture.run(host, "virsh domiflist vm1 && hafen vm show vm1");
    if has_vlans.ends_with("exit 0") {
        assert!(output.ends_with("exit 0") && cards.matches("br0.v10").count() == 2, "{output}\n{cards}");
        fixture.run(host, "hafen vm nic remove vm1 2");
    } else {
        assert!(
            output.contains("cannot be made") && output.ends_with("exit 65") && !cards.contains("br0.v10"),
            "{output}\n{cards}"
        );
    }
}

fn a_difference_is_reported_after_a_migration(fixture: &Fixture, first: &str, second: &str) {
    fixture.run(first, "hafen vm nic add vm1 br0,mac=52:54:00:00:77:02 && hafen config undo --yes");
    fixture.expect_output(
        first,
        "hafen vm migrate vm1 --once --wait 2>&1",
        &format!("{second} is the only host"),
    );
    let reported = format!("hafen crm_attribute -N {second} -l reboot -n '#guests-differ' -G");
    until("the new host reports the card", || fixture.try_run(first, &reported).contains("77:02"));
    fixture.run(first, "hafen vm nic remove vm1 52:54:00:00:77:02");
}

pub(crate) fn follow_the_vm_until_they_are_removed() -> Option<()> {
    let fixture = Fixture::cluster(2)?;
    let (shared, boots) =
        (fixture.shared(), fixture.boots("vm1").replace(" quiet ", " quiet hafen.devices=1 "));
    fixture.hosts().for_each(|host| drop(fixture.run(host, "ip link add br1 up type bridge")));
    fixture.run("host1", &format!("truncate -s 1M {shared}/one.iso {shared}/two.iso"));
    fixture.run(
        "host1",
        &format!(
            "hafen vm create vm1 --memory 160M --disk 2M --folder {shared} --iso {shared}/one.iso {boots}"
        ),
    );
    fixture.run("host1", "hafen vm create other --stopped --memory 16 --disk 1M");
    fixture.refuses(
        "host1",
        &format!("hafen vm disk add vm1 {shared}/other-disk1.img"),
        65,
        &["both have the disk"],
    );
    a_deleted_disk_does_not_come_back(&fixture);
    let first = fixture.host_of("host1", "vm1");
    let (first, second) = (first.as_str(), if first == "host1" { "host2" } else { "host1" });
    cds_are_changed(&fixture, first);
    fixture.guest_sees(1, "vda");

    fixture.expect_output(second, "hafen vm disk add vm1 1M", "applies at once");
    fixture.refuses(second, "hafen config undo --yes", 65, &["vm1 runs with", "vm1-disk2.img"]);
    fixture.run(
        second,
        "qemu-img create -f vmdk /root/data.vmdk 1M && hafen vm disk import vm1 /root/data.vmdk",
    );
    fixture.run(
        second,
        &format!("hafen vm nic add vm1 br0,mac={MAC} && hafen vm nic set vm1 1 --bridge br1 --link down"),
    );
    fixture.guest_sees(1, &format!("vda vdb vdc {MAC}"));
    fixture.expect_output(
        first,
        &format!("virsh domiflist vm1 | grep br1 && virsh domif-getlink vm1 {MAC}"),
        "down",
    );
    a_tagged_card_is_plugged_in_or_taken_back(&fixture, first);
    fixture.runs_as_defined(second);

    fixture
        .run(first, "hafen crm resource param vm1 set migration_downtime 2000 && hafen crm_resource --wait");
    a_difference_is_reported_after_a_migration(&fixture, first, second);
    fixture.run(
        first,
        &format!("hafen vm disk remove vm1 vdc --delete --yes && test ! -e {shared}/vm1-disk3.img"),
    );
    fixture.guest_sees(1, &format!("vda vdb {MAC}"));
    fixture.expect_output(first, "hafen vm disk set vm1 vdb --discard on", "from the next start");
    fixture.expect_output(first, "hafen status; true", "turn discard on for vdb");
    fixture.expect_output(first, "hafen status; true", "hafen vm restart vm1");

    fixture.lab.power().off(second).expect("off");
    fixture.guest_sees(2, &format!("vda vdb {MAC}"));
    fixture.run(
        first,
        &format!(
            "hafen vm disk remove vm1 vdb && hafen vm nic remove vm1 1 && test -e {shared}/vm1-disk2.img"
        ),
    );
    fixture.guest_sees(2, "vda");
    fixture.expect_output(first, "hafen vm disk add vm1 1M --dry-run", "vm1-disk3.img");
    fixture.runs_as_defined(first);
    Some(())
}
