//! Copies of a VM that the cluster did not start.

use std::time::Instant;

use crate::fixture::{Fixture, until};

/// Lets two hosts open the disk, as on a SAN.
fn shareable(xml: String) -> String {
    xml.replace("</disk>", "<shareable/></disk>")
}

fn with_shareable_guest() -> Option<(Fixture, String)> {
    let fixture = Fixture::cluster(2)?;
    let config = fixture.define(1, shareable);
    fixture.add(1, &config, "force_stop=true");
    fixture.runs_on("host1", 1);
    Some((fixture, config))
}

pub(super) fn is_found_and_paused() -> Option<()> {
    let (fixture, config) = with_shareable_guest()?;
    let began = Instant::now();
    fixture.run("host2", &format!("virsh create {config}"));
    until("the second copy is paused", || fixture.state("host2").starts_with("paused"));
    println!("paused after {:.1} s", began.elapsed().as_secs_f32());
    until("the alarm has its end", || {
        fixture.status("host1").alarms.iter().any(|alarm| alarm.until.is_some())
    });
    let alarms = fixture.status("host1").alarms;
    assert!(alarms.len() == 1 && !alarms[0].beginning_unknown && alarms[0].hosts.len() == 2, "{alarms:?}");
    assert!(fixture.state("host1").starts_with("running"));

    // A refresh must not mistake the paused copy for a second instance and restart the legitimate one.
    let rightful = fixture.processes("host1", &["qemu-system"]);
    fixture.run("host1", "hafen crm resource refresh vm1 && hafen crm_resource --wait --timeout 60");
    assert_eq!(fixture.processes("host1", &["qemu-system"]), rightful);
    assert!(fixture.state("host1").starts_with("running") && fixture.state("host2").starts_with("paused"));

    fixture.run(
        "host2",
        &format!("virsh destroy vm1 && virsh create --paused {}", fixture.define(2, |xml| xml)),
    );
    until("the status names only the unprotected VM", || {
        let text = fixture.status("host1").warnings.concat();
        text.contains("does not protect: vm2") && !text.contains("paused copy")
    });
    Some(())
}

pub(super) fn is_only_reported_in_maintenance() -> Option<()> {
    let (fixture, config) = with_shareable_guest()?;
    fixture.run("host1", "hafen crm -F configure property maintenance-mode=true");
    fixture.run("host1", "virsh migrate --live --p2p --tls --unsafe vm1 qemu+tls://host2/system");
    until("the migrated VM is noticed", || {
        fixture.status("host1").warnings.concat().contains("vm1 runs on host2")
    });
    assert!(fixture.status("host1").alarms.is_empty(), "only one copy runs");
    fixture.run("host1", &format!("virsh create {config}"));
    until("there is an alarm", || !fixture.status("host1").alarms.is_empty());
    // Wait for two more rounds of listing the VMs.
    std::thread::sleep(std::time::Duration::from_secs(11));
    assert!(fixture.hosts().all(|host| fixture.state(host).starts_with("running")));
    let refusal = fixture.try_run("host2", "hafen alarm ack vm1");
    assert!(refusal.contains("vm1 still runs twice") && refusal.ends_with("exit 75"), "{refusal}");
    fixture.run("host1", "virsh destroy vm1");
    until("it can be acknowledged", || fixture.try_run("host2", "hafen alarm ack vm1").ends_with("exit 0"));
    Some(())
}

pub(super) fn is_found_without_its_file() -> Option<()> {
    let fixture = Fixture::cluster(2)?;
    let config = fixture.define(1, shareable);
    fixture.run("host1", &format!("cp {config} /etc/old-box.xml"));
    fixture.run("host2", &format!("virsh create {config}"));
    fixture.add(1, "/etc/old-box.xml", "force_stop=true");
    fixture.runs_on("host2", 1);

    let twin = format!(
        "primitive twin ocf:hafen:libvirt params config={config} force_stop=true\nlocation twin-at twin inf: host1"
    );
    fixture.run(
        "host1",
        &format!("echo '{twin}' >/tmp/twin.crm && hafen crm -F configure load update /tmp/twin.crm"),
    );
    until("the second resource has settled", || {
        let status = fixture.status("host1");
        let runs_on_host1 = |one: &hafen_api::ResourceReport| one.hosts == ["host1"] && one.id == "twin";
        status.warnings.concat().contains("the same VM may be running")
            || status.resources.iter().any(runs_on_host1)
    });
    let running = fixture.hosts().filter(|host| fixture.state(host).starts_with("running"));
    assert!(running.count() <= 1, "{:?}", fixture.status("host1"));
    Some(())
}
