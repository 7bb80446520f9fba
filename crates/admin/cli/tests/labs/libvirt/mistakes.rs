//! Tests how the cluster reports mistakes that an administrator makes outside of it.

use crate::fixture::{Fixture, until};

pub(crate) fn no_vm_runs_on_a_base_that_another_has_written() -> Option<()> {
    let fixture = Fixture::cluster(2)?;
    let (shared, [first, _]) = (fixture.shared(), fixture.tiny("vm1", "--disk 2M"));
    fixture.run(first, "hafen crm resource param vm1 set force_stop true && hafen crm_resource --wait");
    fixture.run(first, "virsh snapshot-create-as vm1 night --disk-only --no-metadata");
    fixture.wait_for_output("hafen vm show vm1", "vm1-disk1.night", true);
    fixture.run(first, "hafen vm stop vm1 && hafen crm_resource --wait && hafen vm clone vm1 copy");
    assert!(!fixture.run(first, &format!("qemu-img info {shared}/copy-disk1.img")).contains("backing file"));
    fixture.expect_output(first, "hafen crm resource param copy show force_stop", "true");

    let overlay = format!("cd {shared} && qemu-img create -f qcow2 -b vm1-disk1.img -F raw linked.qcow2");
    fixture.run(
        first,
        &format!("{overlay} && hafen vm create linked --kvm --memory 16 --stopped --disk linked.qcow2"),
    );
    fixture.run(first, "hafen vm start vm1 && hafen crm_resource --wait");
    let host = fixture.host_of("host1", "vm1");
    fixture.run(&host, "virsh qemu-monitor-command vm1 --hmp 'qemu-io -d /machine/peripheral/virtio-disk0/virtio-backend \"write 0 4k\"'");
    fixture.run(&host, "virsh blockcommit vm1 vda --active --pivot --wait");
    fixture.wait_for_output("hafen status", "would damage", true);
    fixture.run(first, "hafen vm stop vm1 && hafen crm_resource --wait && hafen vm start linked");
    fixture.wait_for_output("hafen crm_mon -1", "linked.qcow2 is probably damaged", true);
    fixture.run(first, &format!("hafen vm stop linked && touch {shared}/linked.qcow2 && hafen vm start vm1"));
    fixture.wait_for_output("hafen crm_mon -1", "is a backing file of linked", true);
    Some(())
}

pub(crate) fn an_imported_guest_does_not_get_its_definition_back() -> Option<()> {
    let fixture = Fixture::cluster(2)?;
    let (shared, config) = (fixture.shared(), fixture.define(1, |xml| xml.replace("<shareable/>", "")));
    fixture.run(
        "host1",
        &format!(
            "virsh define {config} && virsh start vm1 && hafen vm import vm1 && hafen crm_resource --wait"
        ),
    );
    fixture.run("host1", &format!("virsh blockcopy vm1 vda {shared}/moved.img --format raw --wait --pivot"));
    fixture.wait_for_output(
        "ls /etc/libvirt/qemu | grep vm1 | xargs",
        "vm1.xml.before-hafen vm1.xml.defined-again",
        true,
    );
    fixture.run("host2", "hafen vm show vm1 >/tmp/vm1.xml && virsh define /tmp/vm1.xml");
    until("no host can start it by hand", || {
        let defined = "virsh list --all --persistent --name; find /etc/libvirt/qemu -name vm1.xml";
        fixture.hosts().all(|host| fixture.run(host, defined).is_empty())
    });
    fixture.runs_on("host1", 1);
    Some(())
}

pub(crate) fn libvirt_refuses_a_second_copy_from_its_own_definition() -> Option<()> {
    let fixture = Fixture::cluster(2)?;
    let config = fixture.define(1, |xml| xml);
    for host in ["host1", "host2"] {
        fixture.run(host, &format!("virsh define {config}"));
    }
    fixture.add(1, "/etc/libvirt/qemu/vm1.xml", "");
    fixture.runs_on("host1", 1);
    until("both hosts have the hook", || {
        fixture
            .hosts()
            .all(|host| fixture.run(host, "find /etc/libvirt -name hafen -executable").lines().count() == 2)
    });
    let refusal = fixture.try_run("host2", "virsh start vm1");
    assert!(refusal.contains("The cluster runs vm1 on host1") && refusal.ends_with("exit 1"), "{refusal}");
    fixture.run("host1", "hafen vm migrate vm1 host2 --wait");
    fixture.runs_on("host2", 1);
    assert!(fixture.try_run("host1", "virsh start vm1").contains("The cluster runs vm1 on host2"));
    // The migration's constraint would take the VM back to host2 as soon as that has rebooted.
    fixture.run("host1", "hafen crm resource clear vm1");
    fixture.lab.power().off("host2").expect("off");
    fixture.runs_on("host1", 2);
    Some(())
}

pub(crate) fn a_vm_that_cannot_fail_over_or_migrate_is_named() -> Option<()> {
    let fixture = Fixture::cluster(2)?;
    let (shared, [first, second]) = (fixture.shared(), fixture.tiny("vm1", "--disk 2M"));
    fixture.run(first, "truncate -s 1M /tmp/local.img && virsh attach-disk vm1 /tmp/local.img vdb");
    fixture.wait_for_output("hafen status", "vm1 cannot fail over", true);
    fixture.expect_output(first, "hafen vm hosts vm1 | xargs", "/tmp/local.img is missing");
    fixture.expect_output(
        first,
        &format!("hafen node standby {first} --dry-run"),
        "These resources would not run",
    );
    fixture.expect_output(first, "hafen vm delete vm1 --dry-run", "vm1-disk1.img");
    assert_eq!(fixture.host_of(first, "vm1"), first);

    fixture.run(first, &format!("virsh blockcopy vm1 vdb {shared}/moved.img --format raw --wait --pivot"));
    fixture.wait_for_output("hafen status", "cannot fail over", false);
    fixture.wait_for_output("hafen vm hosts vm1", "yes, live", true);
    for (parameter, words) in
        [("migration_speed 100M", "must be a number"), ("migration_sped 1", "did you mean `migration_speed`")]
    {
        fixture.refuses(first, &format!("hafen crm resource param vm1 set {parameter}"), 1, &[words]);
    }
    fixture.run(first, "hafen crm -F resource param vm1 set migration_speed 100M && hafen crm resource param vm1 set force_stop true");
    fixture.run(first, "hafen crm resource meta vm1 set allow-migrate false && hafen crm_resource --wait");
    fixture.expect_output(first, &format!("hafen vm migrate vm1 {second} 2>&1"), "cannot migrate live");
    until("it starts in spite of the parameter", || fixture.host_of(first, "vm1") == second);
    Some(())
}

pub(crate) fn two_vms_never_start_on_one_disk() -> Option<()> {
    let fixture = Fixture::cluster(2)?;
    let (shared, [first, _]) = (fixture.shared(), fixture.tiny("vm1", "--disk 2M"));
    let settle = |command: &str| fixture.run(first, &format!("{command}; hafen crm_resource --wait"));
    settle("hafen vm create vm2 --kvm --memory 16 --disk 2M --stopped");
    settle("for vm in vm1 vm2; do hafen crm resource param $vm set force_stop true; done");
    fixture.run(
        first,
        &format!("ln {shared}/vm2-disk1.img {shared}/link && virsh attach-disk vm1 {shared}/link vdb"),
    );
    fixture.wait_for_output("hafen vm show vm1", "/link", true);
    fixture.try_run(first, "hafen vm start vm2");
    fixture.wait_for_output("hafen crm_mon -1", "vm2-disk1.img is also a disk of vm1", true);

    // If both VMs start at the same time, exactly one runs.
    settle("hafen crm configure property stop-all-resources=true");
    settle("hafen crm resource cleanup vm2");
    settle("hafen crm configure property stop-all-resources=false");
    fixture.wait_for_output("hafen crm_mon -1", "is also a disk of vm", true);
    assert_eq!(fixture.run(first, "hafen vm list | grep -c '^vm. *running'"), "1");

    settle("hafen vm stop vm1");
    settle("hafen crm resource cleanup vm2");
    fixture.wait_for_output("hafen vm list | xargs", "vm2 running", true);
    Some(())
}
