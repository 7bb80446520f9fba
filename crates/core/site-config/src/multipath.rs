//! Plans one multipath device for each LUN, with the same name on all hosts.

use std::collections::BTreeMap;

use crate::facts::{Disk, SiteFacts};
use crate::finding::listed;
use crate::plan::{needs_package, needs_units};
use crate::{FileChange, Site, SiteFindings, Work, WorkStep, iscsi};

/// The administrator's file.
pub const CONF: &str = "/etc/multipath.conf";
/// Hafen's own file.
pub const OWN_FILE: &str = "/etc/multipath/conf.d/hafen.conf";

/// Returns the host's disks that match a LUN's section, with their WWIDs.
pub(crate) fn found<'a>(site: &Site, name: &str, facts: &'a SiteFacts) -> Vec<(&'a String, &'a Disk)> {
    let lun = &site.luns[name];
    let san_address = lun
        .san_address
        .as_ref()
        .and_then(|(san, number)| Some((iscsi::targets(site.iscsi.get(san)?, facts), *number)));
    let is_it = |(wwid, disk): &(&String, &Disk)| match (&lun.wwid, &san_address) {
        (Some(wanted), _) => wanted.eq_ignore_ascii_case(wwid),
        (None, Some((targets, number))) => {
            disk.number == *number && disk.target.as_ref().is_some_and(|one| targets.contains(one))
        }
        (None, None) => false,
    };
    facts.disks.iter().filter(is_it).collect()
}

/// Generates Hafen's multipath file. Options go into each LUN's own section, because that outranks `overrides` and the built-in
/// entries for vendors, which outrank `defaults`.
fn text(site: &Site, wwids: &BTreeMap<&String, &String>, level: u32) -> String {
    let block = |kind: &str, pairs: Vec<(&str, &str)>| {
        let lines: String = pairs.iter().map(|(key, value)| format!("        {key} \"{value}\"\n")).collect();
        format!("    {kind} {{\n{lines}    }}\n")
    };
    let devices = site
        .devices
        .values()
        .map(|pairs| block("device", pairs.iter().map(|(key, value)| (&**key, &**value)).collect()));
    // `unit-hook` reads the aliases from this file at shutdown.
    let maps = wwids.iter().map(|(name, wwid)| {
        block("multipath", vec![("wwid", wwid), ("alias", name), ("no_path_retry", "queue")])
    });
    // Without this, I/O fails if multipathd restarts while all paths are down.
    let defaults = if wwids.is_empty() || level == 0 { "" } else { "    queue_without_daemon \"yes\"\n" };
    let sections = [
        ("defaults", defaults.to_owned()),
        ("devices", devices.collect::<String>()),
        ("multipaths", maps.collect()),
    ];
    sections
        .iter()
        .filter(|(_, body)| !body.is_empty())
        .map(|(kind, body)| format!("{kind} {{\n{body}}}\n"))
        .collect()
}

/// Plans the multipath stage. With `logs_in`, more LUNs and paths may appear before this stage runs.
pub(crate) fn work(site: &Site, facts: &SiteFacts, logs_in: bool, findings: &mut SiteFindings) -> Work {
    let (mut work, host, mut wwids) = (Work::default(), &facts.host, BTreeMap::new());
    let first = site
        .luns
        .keys()
        .map(|name| site.line("lun", name, ""))
        .chain(site.devices.keys().map(|name| site.line("multipath", name, "")))
        .min();
    if first.is_some_and(|line| !needs_package(facts, "multipath-tools", line, findings)) {
        return work;
    }
    let mut added = Vec::new();
    for name in site.luns.keys() {
        let line = site.line("lun", name, "");
        match found(site, name, facts)[..] {
            [] if site.luns[name]
                .wwid
                .as_ref()
                .is_some_and(|wwid| ["eui.", "uuid.", "nvme."].iter().any(|form| wwid.starts_with(form))) =>
            {
                findings.error(
                    line,
                    "",
                    format!("the LUN {name} is an NVMe namespace"),
                    "Use a LUN of iSCSI, Fibre Channel or SAS",
                );
            }
            [] if logs_in => work.reasons.push(format!("the LUN {name} is detected after the iSCSI login")),
            [] => {
                let seen = listed(facts.disks.iter().map(|(wwid, disk)| {
                    format!("{wwid} (number {}, {})", disk.number, hafen_vm_config::format_mib(disk.mib))
                }));
                let fix = "Correct this section, or let the SAN show the LUN to this host and run `iscsiadm -m session --rescan`";
                findings.error(line, host, format!("the LUN {name} is not there. The host has: {seen}"), fix);
            }
            [(wwid, disk)] => {
                if let Some((other, _)) = wwids.iter().find(|(_, one)| **one == wwid) {
                    findings.error(
                        line,
                        "",
                        format!("{name} and {other} are the same LUN"),
                        "Remove one of them",
                    );
                }
                wwids.insert(name, wwid);
                match &disk.map {
                    None if disk.is_open => findings.error(
                        line,
                        host,
                        format!("a single path of the LUN {name} is in use"),
                        "Unmount or deactivate what is on it",
                    ),
                    None => {
                        work.reasons.push(format!("the LUN {name} has no multipath device"));
                        added.push(WorkStep::run(format!("multipath -a {wwid}")));
                    }
                    Some(map) if map != name => {
                        work.reasons.push(format!("the LUN {name} is named {map}"));
                        findings.warning(
                            line,
                            host,
                            format!("/dev/mapper/{map} becomes /dev/mapper/{name}"),
                            "Correct what uses the old name",
                        );
                    }
                    Some(_) if !disk.queues => {
                        work.reasons.push(format!("I/O on the LUN {name} fails when all paths are lost"))
                    }
                    Some(_) => {}
                }
            }
            ref several => findings.error(
                line,
                host,
                format!("{} disks have the number of {name}", several.len()),
                format!("Choose one with 'wwid': {}", listed(several.iter().map(|(wwid, _)| wwid))),
            ),
        }
    }
    if wwids.len() < site.luns.len() {
        return work;
    }
    let body = Some(text(site, &wwids, facts.level)).filter(|text| !text.is_empty());
    if let Some(file) = FileChange::of_own(&facts.files, OWN_FILE, body.as_deref()) {
        let how = if file.overwrites {
            "was edited by hand"
        } else if file.before.is_none() {
            "is missing"
        } else {
            "differs from the site file"
        };
        work.reasons.push(format!("{OWN_FILE} {how}"));
        work.write(file);
    }
    if !work.reasons.is_empty() {
        work.steps.extend(added);
        work.steps.push(WorkStep::run("multipathd reconfigure"));
        work.undo.push(WorkStep::attempt("multipathd reconfigure"));
    }
    if first.is_some() {
        needs_units(facts, &["multipathd"], true, &mut work);
    }
    work
}
