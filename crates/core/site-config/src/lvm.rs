//! LVM's configuration: its use of lvmlockd, and the devices that it must not scan.

use crate::facts::SiteFacts;
use crate::{FileChange, Site, SiteFindings, Work, drbd};

/// The administrator's file.
pub const CONF: &str = "/etc/lvm/lvm.conf";
/// The comment at the end of the `global_filter` line that marks it as Hafen's.
const OWN_LINE: &str = "# Written by `hafen site apply`";

/// Returns lvm.conf with `use_lvmlockd = 1`.
fn with_lvmlockd(text: &str) -> String {
    let value = |line: &str| {
        Some(
            line.trim_start_matches(['#', ' ', '\t'])
                .strip_prefix("use_lvmlockd")?
                .trim()
                .strip_prefix('=')?
                .trim()
                .to_owned(),
        )
    };
    let mut lines: Vec<&str> = text.split_inclusive('\n').collect();
    let is_set = |line: &&str| value(line).is_some() && !line.trim_start().starts_with('#');
    match lines.iter().position(is_set).or_else(|| lines.iter().position(|line| value(line).is_some())) {
        Some(at) if is_set(&lines[at]) && value(lines[at]).is_some_and(|value| value.starts_with('1')) => {}
        Some(at) => lines[at] = "\tuse_lvmlockd = 1\n",
        None => lines.push("\nglobal {\n\tuse_lvmlockd = 1\n}\n"),
    }
    lines.concat()
}

/// Returns patterns for the devices on which LVM would find volume groups that belong to guests. Once LVM has activated one, DRBD
/// can neither attach nor demote. Logical volumes need no pattern, since LVM does not scan them.
fn guests_devices(site: &Site, facts: &SiteFacts) -> Vec<String> {
    if site.san_hosts.contains(&facts.host) {
        let below = facts
            .stable_names
            .iter()
            .map(|name| name.replace(['+', '*', '?', '(', ')', '[', ']', '|', '\\', '"', '^', '$'], "."));
        return site.served().map(|(_, number, _)| format!("/dev/drbd{number}")).chain(below).collect();
    }
    let has_pool = site.pools.values().any(|pool| pool.word() == "drbd");
    let has_others = facts
        .replicas
        .iter()
        .any(|(name, one)| one.minor >= drbd::FIRST_VOLUME_MINOR && site.mirror(name).is_none());
    Vec::from_iter((has_pool && !has_others).then(|| "/dev/drbd[0-9][0-9][0-9]+".to_owned()))
}

/// Returns lvm.conf with a filter that rejects these devices, or `None` if the administrator's own filter is in the way.
fn with_filter(text: &str, devices: &[String]) -> Option<String> {
    let is_filter = |line: &&str| line.trim_start().starts_with("global_filter");
    let rejections: Vec<String> = devices.iter().map(|device| format!("\"r|^{device}$|\"")).collect();
    let line = format!("\tglobal_filter = [ {} ] {OWN_LINE}\n", rejections.join(", "));
    match text.split_inclusive('\n').find(is_filter) {
        Some(own) if own.trim_end().ends_with(OWN_LINE) => {
            Some(text.replacen(own, if devices.is_empty() { "" } else { &line }, 1))
        }
        _ if devices.is_empty() => Some(text.to_owned()),
        Some(_) => None,
        None => Some(format!("{text}\ndevices {{\n{line}}}\n")),
    }
}

pub(crate) fn work(site: &Site, facts: &SiteFacts, work: &mut Work, findings: &mut SiteFindings) {
    let Some(before) = facts.files.get(CONF) else { return };
    let uses_locks = site.has_volume_groups() && !site.san_hosts.contains(&facts.host);
    let locked = if uses_locks { with_lvmlockd(before) } else { before.clone() };
    work.reasons.extend((locked != *before).then(|| "LVM does not use lvmlockd".to_owned()));
    let mut after = locked.clone();
    match with_filter(&locked, &guests_devices(site, facts)).filter(|_| facts.level > 0) {
        Some(filtered) => after = filtered,
        None if facts.level > 0
            && !before.lines().any(|line| line.contains("drbd") && !line.trim_start().starts_with('#')) =>
        {
            let what = format!("the global_filter in {CONF} may let LVM activate the volume groups of VMs");
            findings.warning(
                0,
                &facts.host,
                what,
                "Reject /dev/drbd* and the disks below there, or remove the line",
            );
        }
        None => {}
    }
    work.reasons.extend((after != locked).then(|| "LVM's filter does not fit the disks of VMs".to_owned()));
    FileChange::of(&facts.files, CONF, Some(after)).into_iter().for_each(|change| work.write(change));
}
