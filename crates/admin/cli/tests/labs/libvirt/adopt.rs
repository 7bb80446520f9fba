//! Tests that `ocf:heartbeat:VirtualDomain` works, and that `hafen vm adopt` takes over its VM while it runs.

use super::channel::{check, has};
use crate::stand::{Stand, until};

const OPTIONS: &str = "meta allow-migrate=true op monitor interval=10s timeout=30s op start timeout=90s op stop timeout=40s \
    op migrate_to timeout=120s op migrate_from timeout=60s";
const AGENT: &str = "/usr/lib/ocf/resource.d/hafen/libvirt";

/// Creates a cluster in which vm1 runs on host1, and the resource `after` is ordered after it.
fn stand(resources: &str) -> Option<Stand> {
    let stand = Stand::cluster(2)?;
    let text = format!(
        "primitive after ocf:heartbeat:Dummy op monitor interval=10s\n{}\norder then Mandatory: vm1 after\nlocation first vm1 1: host1",
        resources.replace("CONFIG", &stand.define(1, |xml| xml))
    );
    stand.run(
        "host1",
        &format!("echo '{text}' >/tmp/vm.crm && hafen crm -F configure load update /tmp/vm.crm"),
    );
    stand.runs_on("host1", 1);
    Some(stand)
}

/// Returns the hosts and the start time of every resource except vm1.
fn others(stand: &Stand) -> Vec<(Vec<String>, u64)> {
    let all = stand.status("host1").resources.into_iter().filter(|one| one.agent.ends_with("Dummy"));
    all.map(|one| (one.hosts, one.since_ms.expect("it runs"))).collect()
}

pub(crate) fn a_running_guest() -> Option<()> {
    let stand = stand(&format!(
        "primitive vm1 ocf:heartbeat:VirtualDomain params config=CONFIG hypervisor=\"qemu:///system\" \
         migrate_options=\"--unsafe\" shutdown_mode=acpi {OPTIONS}"
    ))?;
    stand.run("host1", "hafen crm -F resource move vm1 host2");
    stand.runs_on("host2", 1);
    has(&check(&stand), "hafen vm adopt vm1");
    let (before, running) = (stand.run("host1", "hafen crm configure show"), others(&stand));

    has(&stand.try_run("host1", "hafen vm adopt vm1"), "no equivalent of shutdown_mode=acpi");
    let adopt = "hafen vm adopt vm1 --drop-parameters";
    for (path, refusal) in [(AGENT, "host2 lacks ocf:hafen:libvirt"), ("/etc/pki", "not set up on host2")] {
        stand.run("host2", &format!("mv {path} {path}.away"));
        has(&stand.try_run("host1", adopt), refusal);
        stand.run("host2", &format!("mv {path}.away {path}"));
    }
    assert_eq!(stand.run("host1", "hafen crm configure show"), before);

    has(&stand.run("host1", adopt), "vm1 now uses ocf:hafen:libvirt");
    stand.runs_on("host2", 1);
    assert_eq!(others(&stand), running);
    let wanted = before
        .replace("ocf:heartbeat:VirtualDomain", "VirtualDomain")
        .replace("VirtualDomain", "ocf:hafen:libvirt")
        .replace("hypervisor=", "uri=")
        .replace('"', "")
        .replace("migrate_options=--unsafe shutdown_mode=acpi", "assume_shared_storage=true");
    assert_eq!(stand.run("host1", "hafen crm configure show").replace('"', ""), wanted);
    has(&stand.run("host1", adopt), "already");
    // The last change of an adoption ends maintenance mode, and the one before it replaces the agent.
    stand.run("host1", "hafen config undo");
    stand.refuses("host1", "hafen config undo", 65, &["another agent would restart vm1"]);
    stand.run("host1", adopt);
    stand.run("host1", "hafen crm -F resource move vm1 host1");
    stand.runs_on("host1", 1);
    Some(())
}

pub(crate) fn from_a_template_in_a_group_killed_again_and_again() -> Option<()> {
    let stand = stand(&format!(
        "rsc_template guest ocf:heartbeat:VirtualDomain params hypervisor=\"qemu:///system\" {OPTIONS}\n\
         primitive vm1 @guest params config=CONFIG\nprimitive disk ocf:heartbeat:Dummy\nprimitive next ocf:heartbeat:Dummy\n\
         group all disk vm1 next"
    ))?;
    let running = others(&stand);
    let (mut limit_ms, mut half_done) = (0, 0);
    until("it is adopted", || {
        limit_ms += 30;
        let said = stand.try_run("host1", &format!("timeout -s KILL {limit_ms}e-3 hafen vm adopt vm1"));
        assert!(said.ends_with("exit 0") || said.ends_with("exit 137"), "{said}");
        half_done += usize::from(check(&stand).contains("the adoption of vm1 is not complete"));
        said.ends_with("exit 0")
    });
    assert_ne!(half_done, 0);
    stand.runs_on("host1", 1);
    assert_eq!(others(&stand), running);
    let after = stand.run("host1", "hafen crm configure show");
    assert!(after.contains("guest ocf:hafen:libvirt") && !after.contains("maintenance"), "{after}");
    Some(())
}

pub(crate) fn a_guest_that_the_new_agent_misses_is_not_started_again() -> Option<()> {
    // Without a monitor, the old agent does not notice that the definition changes.
    let stand = stand("primitive vm1 ocf:heartbeat:VirtualDomain params config=CONFIG op start timeout=90s")?;
    let (running, config) = (others(&stand), stand.lab.layout().shared().join("vm1.xml"));
    let right = std::fs::read(&config).expect("read");
    std::fs::copy(stand.define(2, |xml| xml), &config).expect("copied");
    has(&stand.try_run("host1", "hafen vm adopt vm1"), "does not find it");
    std::fs::write(&config, right).expect("written");
    stand.run("host1", "hafen vm adopt vm1");
    stand.runs_on("host1", 1);
    assert_eq!(others(&stand), running);
    assert!(stand.hosts().all(|host| stand.processes(host, &["guest=vm2,"]).is_empty()));
    Some(())
}

pub(crate) fn at_the_end_of_a_switch_over() -> Option<()> {
    let stand = stand(&format!(
        "primitive vm1 ocf:heartbeat:VirtualDomain params config=CONFIG hypervisor=\"qemu:///system\" {OPTIONS}"
    ))?;
    let running = others(&stand);
    stand.run("host1", "hafen cibadmin -Q >/etc/hafen/pacemaker-cib.xml");
    let finish = |options: &str| {
        stand.run(
            "host1",
            "hafen crm -F configure property maintenance-mode=true && hafen crm_resource --wait",
        );
        stand
            .run("host1", &format!("hafen switch-over finish {options} 2>&1 && hafen crm configure show vm1"))
    };
    assert!(!finish("--keep-agents").contains("ocf:hafen:libvirt"));
    stand.run("host2", &format!("mv {AGENT} {AGENT}.away"));
    has(&finish(""), "Until `hafen vm adopt vm1` succeeds");
    stand.run("host2", &format!("mv {AGENT}.away {AGENT}"));
    has(&finish(""), "primitive vm1 ocf:hafen:libvirt");
    stand.runs_on("host1", 1);
    assert_eq!(others(&stand), running);
    Some(())
}
