//! Checks of libvirt and Xen: the migration channel, leases, and anything that could start a VM outside the cluster's control.

use std::collections::{BTreeMap, BTreeSet};

use hafen_analysis::explain::names;
use hafen_cib::Cib;
use hafen_fix::{Fix, Hint};
use hafen_libvirt_setup::LibvirtSurvey;
use hafen_peer::request::vm::LibvirtFacts;
use hafen_vm_config::{Adoption, VirtualMachine, VmAgent, virtual_machines};

use crate::{CheckInput, CheckResults, Level, Topic};

/// Longest acceptable keepalive timeout. A VM stays paused that long if the other host is lost during a hand-over.
const KEEPALIVE_MAXIMUM_S: u64 = 20;
/// Days before a certificate expires at which the warning begins.
const EXPIRY_NOTICE_DAYS: i64 = 30;
/// Longest `drain-timeout` that leaves the remaining VMs time to shut down before systemd forces a reboot, after 30 minutes.
const DRAIN_MAXIMUM_MINUTES: u64 = 25;

pub(crate) fn judge(situation: &CheckInput, lines: &mut CheckResults) {
    let survey = &situation.vms;
    let mut migrating = situation.cib.as_ref().map(virtual_machines).unwrap_or_default();
    migrating.retain(|vm| vm.allow_migrate);
    if let Some(cib) = &situation.cib {
        agents(survey, cib, &migrating, lines);
        drain_timeout(cib, lines);
        hafen_operations::pitfalls(cib)
            .into_iter()
            .for_each(|(what, fix)| lines.warning(Topic::Vms, what, fix));
        let unsynced = hafen_operations::vms_with_unsynced_tpm(cib);
        if !unsynced.is_empty() {
            let what = format!(
                "a power cut can lose the TPM state of {}, which swtpm does not sync",
                names(&unsynced)
            );
            let hint = "While the VM is off, `hafen vm tpm add VM` moves the state to its disks. It can then migrate live";
            lines.warning(Topic::Vms, what, hint);
        }
    }
    definitions(survey, lines);
    xendomains(survey, lines);
    autostart(survey, lines);
    if survey.libvirts().next().is_none() {
        return;
    }
    let uses_channel = |vm: &VirtualMachine| {
        let resource = situation.cib.as_ref().and_then(|cib| cib.resource(&vm.id));
        let transport = resource.and_then(|resource| resource.instance_attribute("migration_transport"));
        vm.agent == VmAgent::HafenLibvirt && transport != Some("ssh")
    };
    let level = if migrating.iter().any(uses_channel) { Level::Error } else { Level::Warning };
    channel(survey, level, lines);
    expiry(survey, situation.now, level, lines);
    settings(survey, lines);
    leases(survey, lines);
}

fn drain_timeout(cib: &Cib, lines: &mut CheckResults) {
    if (1..=DRAIN_MAXIMUM_MINUTES * 60_000).contains(&cib.property_duration_ms("drain-timeout")) {
        return;
    }
    let what = "drain-timeout lets a drain outlast the 30 minutes after which systemd forces a reboot, and kills the remaining VMs";
    let fix = Fix::set_property("drain-timeout", &format!("{DRAIN_MAXIMUM_MINUTES}min"));
    let hint = fix.hint(|command| {
        format!("Run {command}. Reboot a host that needs longer with `hafen node reboot HOST`")
    });
    lines.warning(Topic::Vms, what, hint);
}

fn definitions(survey: &LibvirtSurvey, lines: &mut CheckResults) {
    for (host, facts) in &survey.hosts {
        if !facts.undefined.is_empty() {
            let what = format!(
                "{} cannot start on {host}: the file is missing, empty or damaged",
                names(&facts.undefined)
            );
            lines.warning(Topic::Vms, what, "Restore the file, or mount the storage that holds it");
        }
        if !facts.lasting_locks.is_empty() {
            let what = format!(
                "{host} has disks of {} on NFS 3 with locks, which outlast its failure",
                names(&facts.lasting_locks)
            );
            lines.warning(Topic::Vms, what, "Mount them with NFS 4, or with the option nolock");
        }
        if !facts.defined_twice.is_empty() {
            let what = format!(
                "`virsh start` on {host} can run a second copy of {} during maintenance, without quorum, or while Hafen is stopped",
                names(&facts.defined_twice)
            );
            lines.warning(
                Topic::Vms,
                what,
                Fix::Import { vm: None }
                    .hint(|command| format!("Run {command}, which moves the definition into the cluster")),
            );
        }
    }
}

fn run(fix: Fix) -> Hint {
    fix.hint(|command| format!("Run {command}"))
}

fn autostart(survey: &LibvirtSurvey, lines: &mut CheckResults) {
    for (name, facts) in survey.hosts.iter().filter(|(_, facts)| !facts.autostart.is_empty()) {
        let what = format!(
            "{name} has autostart on for {}: its next boot can run a VM twice",
            names(&facts.autostart)
        );
        lines.error(Topic::Vms, what, run(Fix::SetUpMigration));
    }
}

fn xendomains(survey: &LibvirtSurvey, lines: &mut CheckResults) {
    let armed = survey.hosts.iter().filter(|(_, facts)| facts.xendomains_interferes);
    let hosts: Vec<String> = armed.map(|(name, _)| name.clone()).collect();
    if !hosts.is_empty() {
        let what = format!("on {}, xendomains can save, restore or stop the cluster's VMs", names(&hosts));
        lines.warning(Topic::Vms, what, run(Fix::SetUpMigration));
    }
    for (host, facts) in survey.hosts.iter().filter(|(_, facts)| !facts.saved_images.is_empty()) {
        let level = if facts.xendomains_interferes { Level::Error } else { Level::Warning };
        let vms = names(&facts.saved_images);
        let what = format!("{host} has a saved image of {vms}: restoring it can run the VM twice");
        lines.add(Topic::Vms, level, what, run(Fix::SetUpMigration));
    }
}

fn channel(survey: &LibvirtSurvey, level: Level, lines: &mut CheckResults) {
    let broken = survey.broken_channels();
    if broken.is_empty() {
        let hosts: Vec<String> = survey.libvirts().map(|(name, _)| name.clone()).collect();
        lines.ok(Topic::Vms, format!("the migration channel works on {}", names(&hosts)));
    }
    for what in broken {
        let fix = Fix::SetUpMigration.hint(|command| {
            format!("Run {command}. libvirtd must run, and TCP ports 16514 and 49152 to 49215 must be open")
        });
        lines.add(Topic::Vms, level, what, fix);
    }
    for (name, why) in &survey.unknown {
        lines.warning(Topic::Vms, format!("libvirt on {name} was not checked"), why);
    }
    let mut by_uuid: BTreeMap<&str, Vec<String>> = BTreeMap::new();
    for (name, facts) in survey.libvirts() {
        if let Some(uuid) = &facts.host_uuid {
            by_uuid.entry(uuid).or_default().push(name.clone());
        }
    }
    for hosts in by_uuid.values().filter(|hosts| hosts.len() > 1) {
        lines.add(
            Topic::Vms,
            level,
            format!("{} have the same host UUID: libvirt does not migrate between them", names(hosts)),
            Fix::SetUpMigration.hint(|command| {
                format!("Remove any host_uuid from /etc/libvirt/libvirtd.conf, then run {command}")
            }),
        );
    }
}

fn expiry(survey: &LibvirtSurvey, now: u64, level: Level, lines: &mut CheckResults) {
    for (name, facts) in survey.libvirts() {
        let Some((end, file)) = &facts.expiry else { continue };
        let days = end.saturating_sub_unsigned(now).div_euclid(24 * 3600);
        let fix = Fix::ReplaceTls
            .hint(|command| format!("Renew it, or change to Hafen's certificates with {command}"));
        if days < 0 {
            lines.add(Topic::Vms, level, format!("{file} on {name} has expired"), fix);
        } else if days < EXPIRY_NOTICE_DAYS {
            lines.warning(Topic::Vms, format!("{file} on {name} expires in {days} days"), fix);
        }
    }
}

fn settings(survey: &LibvirtSurvey, lines: &mut CheckResults) {
    let mut warn = |is: fn(&LibvirtFacts) -> bool, what: &str, fix: Hint| {
        let hosts: Vec<String> =
            survey.libvirts().filter(|(_, facts)| is(facts)).map(|(name, _)| name.clone()).collect();
        if !hosts.is_empty() {
            lines.warning(Topic::Vms, format!("on {}, {what}", names(&hosts)), fix);
        }
    };
    warn(
        |facts| facts.keepalive_s.is_none_or(|seconds| seconds > KEEPALIVE_MAXIMUM_S),
        &format!(
            "libvirt's keepalive is slow or off: a broken migration can pause a VM for over {KEEPALIVE_MAXIMUM_S} s"
        ),
        Fix::SetUpMigration.hint(|command| {
            format!("Remove any keepalive settings from libvirtd.conf and qemu.conf, then run {command}")
        }),
    );
    warn(
        |facts| facts.has_certificates && facts.accepts_anyone,
        "libvirtd or QEMU does not verify the certificates of clients",
        run(Fix::ReplaceTls),
    );
    warn(
        |facts| facts.restart_due,
        "libvirtd was not yet restarted with its new settings",
        run(Fix::SetUpMigration),
    );
    warn(
        |facts| facts.guests_service_interferes,
        "libvirt-guests can start or stop VMs without the cluster's knowledge",
        run(Fix::SetUpMigration),
    );
}

fn leases(survey: &LibvirtSurvey, lines: &mut CheckResults) {
    let mut by_folder: BTreeMap<Option<&str>, Vec<String>> = BTreeMap::new();
    for (name, facts) in survey.libvirts() {
        by_folder.entry(facts.leases.as_deref()).or_default().push(name.clone());
        if facts.leases.is_some() && !facts.without_lease.is_empty() {
            let what = format!("on {name}, virtlockd holds no lease of {}", names(&facts.without_lease));
            lines.warning(Topic::Vms, what, "A VM gets its lease at its next start or migration");
        }
    }
    if by_folder.len() > 1 {
        let each = by_folder
            .iter()
            .map(|(folder, hosts)| format!("{} on {}", folder.unwrap_or("none"), names(hosts)));
        lines.error(
            Topic::Vms,
            format!("the hosts' leases differ: {}", each.collect::<Vec<_>>().join("; ")),
            "Run `hafen vm setup --leases FOLDER` or `hafen vm setup --no-leases`",
        );
    } else if let Some(why) = &survey.lease_fault {
        lines.error(Topic::Vms, "leases do not protect the VMs", why);
    } else if let Some(Some(folder)) = by_folder.keys().next() {
        lines.ok(Topic::Vms, format!("leases are kept in {folder}"));
    }
}

fn agents(survey: &LibvirtSurvey, cib: &Cib, migrating: &[VirtualMachine], lines: &mut CheckResults) {
    let ids = |is: &dyn Fn(&VirtualMachine) -> bool| -> Vec<String> {
        migrating.iter().filter(|vm| is(vm)).map(|vm| vm.id.clone()).collect()
    };
    for vm in Adoption::unfinished(cib) {
        let what = format!("the adoption of {vm} is not complete, so it is in maintenance");
        lines.warning(Topic::Vms, what, run(Fix::Adopt { vm: vm.to_owned() }));
    }
    let old = ids(&|vm| vm.agent == VmAgent::VirtualDomain);
    if let Some(first) = old.first() {
        lines.warning(
            Topic::Vms,
            format!(
                "with ocf:heartbeat:VirtualDomain, a broken migration can run a VM twice: {}",
                names(&old)
            ),
            Fix::Adopt { vm: first.clone() }
                .hint(|command| format!("Change the agent while the VM runs: {command}")),
        );
    }
    let immovable: BTreeSet<&String> = survey.hosts.values().flat_map(|facts| &facts.immovable_pv).collect();
    let may_restart = |vm: &VirtualMachine| {
        let operation = cib.resource(&vm.id).and_then(|resource| resource.operation("migrate_to", 0));
        vm.agent == VmAgent::HafenXen && operation.and_then(|one| one.option("on-fail")) == Some("restart")
    };
    let stuck = ids(&|vm| immovable.contains(&vm.id) && !may_restart(vm));
    if !stuck.is_empty() {
        lines.warning(
            Topic::Vms,
            format!("live migration of {} will fail: Xen has no shadow paging, which PV guests need for it", names(&stuck)),
            "Change the VM to PVH or HVM. To stop and start it instead, use ocf:hafen:xen with `op migrate_to on-fail=restart`",
        );
    }
}
