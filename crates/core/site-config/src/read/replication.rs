//! Parses the keys for DRBD replication: for the LUNs of the hosts with the role `san`, and for pools of the type `drbd`.

use std::collections::BTreeMap;
use std::net::IpAddr;

use super::network::numbered;
use super::storage::path;
use crate::drbd::{FIRST_VOLUME_MINOR, Mirror};
use crate::table::{Section, is_word};
use crate::{ServedLun, Site, SiteFindings};

/// The keys of a mirror.
pub(super) const KEYS: [&str; 2] = ["replication", "sync_rate"];

/// Reads a value for each of two hosts.
fn each<T>(
    section: &mut Section<'_>,
    numbers: &BTreeMap<String, u64>,
    pair: &[&String],
    read: impl Fn(&mut Section<'_>, u64) -> Option<T>,
) -> BTreeMap<String, T> {
    let names: Vec<&str> = numbers.keys().map(String::as_str).collect();
    let mut all = BTreeMap::new();
    for host in pair {
        let Section { lines, table, line, .. } = *section;
        let mut own = Section {
            lines,
            table,
            line,
            title: section.title.clone(),
            host: Some((host, &names)),
            findings: section.findings,
        };
        all.extend(read(&mut own, numbers[*host]).map(|value| ((*host).clone(), value)));
    }
    all
}

pub(super) fn mirror(section: &mut Section<'_>, numbers: &BTreeMap<String, u64>, pair: &[&String]) -> Mirror {
    let addresses = each(section, numbers, pair, |section, number| {
        section.needs("replication", "\"10.0.1.{n}\"");
        let pattern = section.text("replication")?;
        let address =
            numbered(&pattern, number).and_then(|text| text.split('/').next()?.parse::<IpAddr>().ok());
        let address =
            address.filter(|one| !(one.is_loopback() || one.is_multicast() || one.is_unspecified()));
        if address.is_none() {
            section.wrong(
                "replication",
                format!("'{pattern}' is not an address that the other host can reach"),
                "Write it like \"10.0.1.{n}\"",
            );
        }
        address
    });
    if let [one, other] = Vec::from_iter(addresses.values())[..]
        && (one == other || one.is_ipv4() != other.is_ipv4())
    {
        section.wrong(
            "replication",
            format!("the hosts cannot replicate between {one} and {other}"),
            "Give each its own address, as in \"10.0.1.{n}\"",
        );
    }
    Mirror { addresses, sync_rate: section.number("sync_rate", 1..=4096) }
}

/// Parses a LUN's backing disks and replication settings, if the site's own hosts provide it.
pub(super) fn served(
    section: &mut Section<'_>,
    name: &str,
    number: Option<u64>,
    site: &Site,
    numbers: &BTreeMap<String, u64>,
) -> Option<ServedLun> {
    let key = ["disk"].into_iter().chain(KEYS).find(|key| section.table.contains_key(key))?;
    if site.san_hosts.is_empty() {
        section.wrong(
            key,
            format!("'{key}' is for a LUN of two hosts with the role san"),
            "In [hosts], write for both: NAME = { number = 13, role = \"san\" }",
        );
        return None;
    }
    if !is_word(name, "-_") {
        section.wrong(
            "",
            format!("'{name}' cannot be the name of a replicated LUN"),
            "Use letters, digits, - and _",
        );
    }
    if number.is_none() && section.table.contains_key("wwid") {
        section.wrong("wwid", "a replicated LUN is found by its number", "Remove this line");
    } else if number.is_none_or(|number| number >= FIRST_VOLUME_MINOR.into()) {
        section.wrong(
            "number",
            format!("a replicated LUN needs a number below {FIRST_VOLUME_MINOR}"),
            "Write number = 1",
        );
    }
    let pair = Vec::from_iter(&site.san_hosts);
    let disks = each(section, numbers, &pair, |section, _| {
        section.needs("disk", "\"/dev/sdb\"");
        let disk = path(section, "disk", "/-_.:+")?;
        if !disk.starts_with("/dev/") {
            section.wrong("disk", format!("{disk} is not a device"), "Name one below /dev");
        }
        Some(disk)
    });
    Some(ServedLun { disks, mirror: mirror(section, numbers, &pair) })
}

/// Validates the site's own SAN as a whole, and gives its target a default name if it has none.
pub(super) fn complete(site: &mut Site, findings: &mut SiteFindings) {
    let line = site.line("hosts", "", "");
    if ![0, 2].contains(&site.san_hosts.len()) {
        findings.error(
            line,
            "",
            format!("a SAN has two hosts, not {}", site.san_hosts.len()),
            "Give the role san to exactly two",
        );
    }
    let Some(name) = site.own_san().map(|(name, _)| name.clone()) else {
        if !site.san_hosts.is_empty() && !findings.has_errors() {
            findings.error(
                line,
                "",
                "the hosts with the role san have no LUN",
                "Add 'disk' and 'replication' to a section [lun.NAME]",
            );
        }
        return;
    };
    for (lun, one) in &site.luns {
        if one.served.is_some() != one.san_address.as_ref().is_some_and(|(san, _)| *san == name) {
            let what =
                format!("the hosts with the role san provide all LUNs of [iscsi.{name}], and no others");
            findings.error(
                site.line("lun", lun, ""),
                "",
                what,
                if one.served.is_some() {
                    "Give all LUNs with a 'disk' the same 'iscsi'"
                } else {
                    "Add 'disk' to this LUN, or give it another 'iscsi'"
                },
            );
        }
    }
    let line = site.line("iscsi", &name, "target");
    if let Some(san) = site.iscsi.get_mut(&name) {
        let target = san.target.get_or_insert_with(|| {
            format!("iqn.2003-01.org.linux-iscsi.hafen:{}", name.to_lowercase().replace('_', "-"))
        });
        if !target.starts_with("iqn.") || target.contains(char::is_uppercase) {
            findings.error(
                line,
                "",
                format!("'{target}' cannot be the name of a target"),
                "Write it like \"iqn.2026-01.org.example:san\", in lower case",
            );
        }
    }
}
