//! Tests that `ocf:heartbeat:VirtualDomain` works, and that `hafen vm adopt` takes over its VM while it runs.

use super::channel::{check, has};
use crate::fixture::{Fixture, until};

const OPTIONS: &str = "meta allow-migrate=true op monitor interval=10s timeout=30s op start timeout=90s op stop timeout=40s \
    op migrate_to timeout=120s op migrate_from timeout=60s";
const AGENT: &str = "/usr/lib/ocf/resource.d/hafen/libvirt";

/// Creates a cluster in which vm1 runs on host1, and the resource `after` is ordered after it.
fn fixture(resources: &str) -> Option<Fixture> {
    let fixture = Fixture::cluster(2)?;
    let text = format!(
        "primitive after ocf:heartbeat:Dummy op monitor interval=10s\n{}\norder then Mandatory: vm1 after\nlocation first vm1 1: host1",
        resources.replace("CONFIG", &fixture.define(1, |xml| xml))
    );
    fixture.run(
        "host1",
        &format!("echo '{text}' >/tmp/vm.crm && hafen crm -F configure load update /tmp/vm.crm"),
    );
    fixture.runs_on("host1", 1);
    Some(fixture)
}

/// Returns the hosts and the start time of every resource except vm1.
fn others(fixture: &Fixture) -> Vec<(Vec<String>, u64)> {
    let all = fixture.status("host1").resources.into_iter().filter(|one| one.agent.ends_with("Dummy"));
    all.map(|one| (one.hosts, one.since_ms.expect("it runs"))).collect()
}

pub(crate) fn a_running_guest() -> Option<()> {
    let fixture = fixture(&format!(
        "primitive vm1 ocf:heartbeat:VirtualDomain params config=CONFIG hypervisor=\"qemu:///system\" \
         migrate_options=\"--unsafe\" shutdown_mode=acpi {OPTIONS}"
    ))?;
    fixture.run("host1", "hafen crm -F resource move vm1 host2");
    fixture.runs_on("host2", 1);
    has(&check(&fixture), "hafen vm adopt vm1");
    let (before, running) = (fixture.run("host1", "hafen crm configure show"), others(&fixture));

    has(&fixture.try_run("host1", "hafen vm adopt vm1"), "no equivalent of shutdown_mode=acpi");
    let adopt = "hafen vm adopt vm1 --drop-parameters";
    for (path, refusal) in [(AGENT, "host2 lacks ocf:hafen:libvirt"), ("/etc/pki", "not set up on host2")] {
        fixture.run("host2", &format!("mv {path} {path}.away"));
        has(&fixture.try_run("host1", adopt), refusal);
        fixture.run("host2", &format!("mv {path}.away {path}"));
    }
    assert_eq!(fixture.run("host1", "hafen crm configure show"), before);

    has(&fixture.run("host1", adopt), "vm1 now uses ocf:hafen:libvirt");
    fixture.runs_on("host2", 1);
    assert_eq!(others(&fixture), running);
    let wanted = before
        .replace("ocf:heartbeat:VirtualDomain", "VirtualDomain")
        .replace("VirtualDomain", "ocf:hafen:libvirt")
        .replace("hypervisor=", "uri=")
        .replace('"', "")
        .replace("migrate_options=--unsafe shutdown_mode=acpi", "assume_shared_storage=true");
    assert_eq!(fixture.run("host1", "hafen crm configure show").replace('"', ""), wanted);
    has(&fixture.run("host1", adopt), "already");
    // The last change of an adoption ends maintenance mode, and the one before it replaces the agent.
    fixture.run("host1", "hafen config undo");
    fixture.refuses("host1", "hafen config undo", 65, &["another agent would restart vm1"]);
    fixture.run("host1", adopt);
    fixture.run("host1", "hafen crm -F resource move vm1 host1");
    fixture.runs_on("host1", 1);
    Some(())
}

pub(crate) fn from_a_template_in_a_group_killed_again_and_again() -> Option<()> {
    let fixture = fixture(&format!(
        "rsc_template guest ocf:heartbeat:VirtualDomain params hypervisor=\"qemu:///system\" {OPTIONS}\n\
         primitive vm1 @guest params config=CONFIG\nprimitive disk ocf:heartbeat:Dummy\nprimitive next ocf:heartbeat:Dummy\n\
         group all disk vm1 next"
    ))?;
    let running = others(&fixture);
    let (mut limit_ms, mut half_done) = (0, 0);
    until("it is adopted", || {
        limit_ms += 30;
        let output = fixture.try_run("host1", &format!("timeout -s KILL {limit_ms}e-3 hafen vm adopt vm1"));
        assert!(output.ends_with("exit 0") || output.ends_with("exit 137"), "{output}");
        half_done += usize::from(check(&fixture).contains("the adoption of vm1 is not complete"));
        output.ends_with("exit 0")
    });
    assert_ne!(half_done, 0);
    fixture.runs_on("host1", 1);
    assert_eq!(others(&fixture), running);
    let after = fixture.run("host1", "hafen crm configure show");
    assert!(after.contains("guest ocf:hafen:libvirt") && !after.contains("maintenance"), "{after}");
    Some(())
}

pub(crate) fn a_guest_that_the_new_agent_misses_is_not_started_again() -> Option<()> {
    // Without a monitor, the old agent does not notice that the definition changes.
    let fixture =
        fixture("primitive vm1 ocf:heartbeat:VirtualDomain params config=CONFIG op start timeout=90s")?;
    let (running, config) = (others(&fixture), fixture.lab.layout().shared().join("vm1.xml"));
    let right = std::fs::read(&config).expect("read");
    std::fs::copy(fixture.define(2, |xml| xml), &config).expect("copied");
    has(&fixture.try_run("host1", "hafen vm adopt vm1"), "does not find it");
    std::fs::write(&config, right).expect("written");
    fixture.run("host1", "hafen vm adopt vm1");
    fixture.runs_on("host1", 1);
    assert_eq!(others(&fixture), running);
    assert!(fixture.hosts().all(|host| fixture.processes(host, &["guest=vm2,"]).is_empty()));
    Some(())
}

pub(crate) fn a_guest_with_the_file_of_libvirt() -> Option<()> {
    let fixture = Fixture::cluster(2)?;
    let (config, own) =
        (fixture.define(1, |xml| xml.replace("<shareable/>", "")), "/etc/libvirt/qemu/vm1.xml");
    fixture.hosts().for_each(|host| drop(fixture.run(host, &format!("virsh define {config}"))));
    let text = format!(
        "primitive vm1 ocf:heartbeat:VirtualDomain params config={own} hypervisor=\"qemu:///system\" {OPTIONS}\n\
         location first vm1 1: host1"
    );
    fixture.run("host1", &format!("echo '{text}' | hafen crm -F configure load update -"));
    fixture.runs_on("host1", 1);
    has(&fixture.run("host1", "hafen vm adopt vm1 2>&1"), "Import vm1");
    assert!(fixture.hosts().all(|host| fixture.run(host, "virsh list --all --persistent --name").is_empty()));
    fixture.run("host1", "hafen vm migrate vm1 host2 --wait");
    fixture.runs_on("host2", 1);
    Some(())
}

pub(crate) fn at_the_end_of_a_switch_over() -> Option<()> {
    let fixture = fixture(&format!(
        "primitive vm1 ocf:heartbeat:VirtualDomain params config=CONFIG hypervisor=\"qemu:///system\" {OPTIONS}"
    ))?;
    let running = others(&fixture);
    fixture.run("host1", "hafen cibadmin -Q >/etc/hafen/pacemaker-cib.xml");
    let finish = |options: &str| {
        fixture.run(
            "host1",
            "hafen crm -F configure property maintenance-mode=true && hafen crm_resource --wait",
        );
        fixture
            .run("host1", &format!("hafen switch-over finish {options} 2>&1 && hafen crm configure show vm1"))
    };
    assert!(!finish("--keep-agents").contains("ocf:hafen:libvirt"));
    fixture.run("host2", &format!("mv {AGENT} {AGENT}.away"));
    has(&finish(""), "Until `hafen vm adopt vm1` succeeds");
    fixture.run("host2", &format!("mv {AGENT}.away {AGENT}"));
    has(&finish(""), "primitive vm1 ocf:hafen:libvirt");
    fixture.runs_on("host1", 1);
    assert_eq!(others(&fixture), running);
    Some(())
}
