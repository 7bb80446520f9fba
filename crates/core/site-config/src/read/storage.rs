//! Parses and validates the sections for iSCSI, LUNs, multipath and pools.

use std::collections::BTreeMap;
use std::path::Path;

use super::{NamedSection, replication};
use crate::table::{Lines, Section, is_word, unknown_name_hint};
use crate::{Iscsi, Lun, Pool, PoolKind, Site, SiteFindings};

/// The options of a `device` section of multipath.conf, except for `no_path_retry`, which Hafen sets.
const DEVICE_OPTIONS: [&str; 21] = [
    "vendor",
    "product",
    "revision",
    "product_blacklist",
    "hardware_handler",
    "path_grouping_policy",
    "uid_attribute",
    "path_selector",
    "path_checker",
    "prio",
    "prio_args",
    "features",
    "failback",
    "rr_weight",
    "rr_min_io",
    "rr_min_io_rq",
    "fast_io_fail_tmo",
    "dev_loss_tmo",
    "detect_prio",
    "detect_checker",
    "max_sectors_kb",
];
const TYPES: [&str; 4] = ["lvm", "directory", "ocfs2", "drbd"];
const WARN_PERCENT_DEFAULT: u64 = 90;
/// System folders that cannot be the path of a pool.
const SYSTEM_FOLDERS: [&str; 11] =
    ["/", "/boot", "/etc", "/home", "/root", "/run", "/tmp", "/usr", "/var", "/var/lib", "/var/lib/hafen"];

pub(super) fn read(
    site: &mut Site,
    lines: &Lines,
    sections: &[NamedSection<'_>],
    numbers: &BTreeMap<String, u64>,
    findings: &mut SiteFindings,
) {
    // The order matters: each kind may refer to those before it.
    for kind in ["iscsi", "lun", "multipath", "pool"] {
        let mut owners = BTreeMap::new();
        for named in sections.iter().filter(|one| one.kind == kind) {
            let (name, section) = (named.name.clone(), &mut named.open(lines, findings));
            let mut claims = Vec::new();
            match kind {
                "iscsi" => drop(site.iscsi.insert(name, iscsi(section))),
                "multipath" => drop(site.devices.insert(name, device(section))),
                "lun" => {
                    let lun = lun(section, &name, site, numbers);
                    claims.extend(
                        lun.served
                            .iter()
                            .flat_map(|one| &one.disks)
                            .map(|(host, disk)| format!("{disk} of {host}")),
                    );
                    claims.extend(lun.wwid.iter().map(|wwid| format!("the WWID {wwid}")));
                    claims
                        .extend(lun.san_address.iter().map(|(san, number)| format!("LUN {number} of {san}")));
                    site.luns.insert(name, lun);
                }
                _ => {
                    let pool = pool(section, &name, site, numbers);
                    claims.push(pool.folder());
                    claims.extend(pool.lun().map(|lun| format!("the LUN {lun}")));
                    site.pools.insert(name, pool);
                }
            }
            for claim in claims {
                if let Some(other) = owners.insert(claim.clone(), &named.name) {
                    section.wrong(
                        "",
                        format!("{other} and {} both have {claim}", named.name),
                        "Give each its own",
                    );
                }
            }
        }
    }
}

fn iscsi(section: &mut Section<'_>) -> Iscsi {
    if section.table.contains_key("password") {
        section.wrong(
            "password",
            "a password does not belong in the site file",
            "Put it in a file, and name that in 'password_file'",
        );
    } else {
        section.only(&["portals", "target", "user", "password_file", "chap"]);
    }
    let mut portals = Vec::new();
    for text in section.words("portals") {
        match text.parse() {
            Ok(portal) if portals.contains(&portal) => {
                section.wrong("portals", format!("{text} is given twice"), "Give each path its own portal")
            }
            Ok(portal) => portals.push(portal),
            Err(why) => section.wrong("portals", why, "Write it like \"10.0.2.1\" or \"10.0.2.1:3260\""),
        }
    }
    if section.words("portals").is_empty() {
        section.wrong(
            "portals",
            format!("{} has no portals", section.title),
            r#"Add a line such as portals = ["10.0.2.1", "10.0.3.1"]"#,
        );
    }
    let (user, file) = (section.word("user", "-_.:@+"), path(section, "password_file", "/-_."));
    if user.is_some() || file.is_some() {
        section.needs("user", "\"hafen\"");
        section.needs("password_file", "\"/etc/hafen/chap\"");
    }
    let is_open = section.table.contains_key("chap") && !section.flag("chap");
    if is_open && user.is_some() {
        section.wrong("chap", "chap = false contradicts 'user'", "Remove one of them");
    }
    Iscsi { portals, target: section.word("target", "-_.:"), chap: user.zip(file), is_open }
}

pub(super) fn path(section: &mut Section<'_>, key: &str, signs: &str) -> Option<String> {
    let path = section.word(key, signs)?;
    if !path.starts_with('/') || path.split('/').any(|part| part == "..") {
        section.wrong(key, format!("'{path}' is not an absolute path"), "Begin it with /, and leave out ..");
    }
    Some(Path::new(&path).components().collect::<std::path::PathBuf>().display().to_string())
}

/// Reads a key that names another section, and adds an error if that section does not exist.
fn reference<T>(section: &mut Section<'_>, key: &str, known: &BTreeMap<String, T>) -> Option<String> {
    let name = section.text(key)?;
    if !known.contains_key(&name) {
        section.wrong(key, format!("there is no [{key}.{name}]"), "Add that section, or correct the name");
    }
    Some(name)
}

fn lun(section: &mut Section<'_>, name: &str, site: &Site, numbers: &BTreeMap<String, u64>) -> Lun {
    section.only(&[&["wwid", "iscsi", "number", "paths", "disk"][..], &replication::KEYS].concat());
    let only_san = site.iscsi.keys().next().filter(|_| site.iscsi.len() == 1).cloned();
    let (wwid, number) = (section.word("wwid", "-_.:"), section.number("number", 0..=65_535));
    let san = reference(section, "iscsi", &site.iscsi).or(only_san.filter(|_| wwid.is_none()));
    if wwid.is_none() {
        section.needs("number", "1");
        if san.is_none() {
            section.needs("iscsi", "\"san\"");
        }
    }
    let portals = san.as_ref().and_then(|san| site.iscsi.get(san)).map(|san| san.portals.len());
    let paths = section.number("paths", 1..=64).map(|paths| paths as usize).or(portals).unwrap_or(2);
    let served = replication::served(section, name, number.filter(|_| san.is_some()), site, numbers);
    Lun { wwid, san_address: san.zip(number), paths, served }
}

fn device(section: &mut Section<'_>) -> Vec<(String, String)> {
    if section.table.contains_key("no_path_retry") {
        section.wrong("no_path_retry", "Hafen sets no_path_retry to queue for each LUN", "Remove this line");
    } else {
        section.only(&DEVICE_OPTIONS);
    }
    section.needs("vendor", "\"DELL\"");
    section.needs("product", "\"MD3000i\"");
    let option = |key: &str| {
        let value = section.text(key)?;
        if value.is_empty() || value.contains(['"', '{', '}']) {
            section.wrong(
                key,
                format!("multipath cannot read the value of '{key}'"),
                "Give a text without quotes and braces in it",
            );
        }
        Some((key.to_owned(), value))
    };
    DEVICE_OPTIONS.into_iter().filter_map(option).collect()
}

fn pool(section: &mut Section<'_>, name: &str, site: &Site, numbers: &BTreeMap<String, u64>) -> Pool {
    if !is_word(name, "-_") || !name.starts_with(char::is_alphabetic) {
        section.wrong(
            "",
            format!("'{name}' cannot be the name of a pool"),
            "Begin with a letter, and use letters, digits, - and _",
        );
    }
    section.needs("type", "\"lvm\"");
    let kind = match section.text("type").as_deref() {
        Some("lvm") => {
            section.only(&["type", "lun", "volume_group", "warn_percent"]);
            section.needs("lun", "\"vms\"");
            let group = section.word("volume_group", "-_").unwrap_or_else(|| name.to_owned());
            // The DLM's limit for the name of a lockspace.
            if group.len() > 60 {
                section.wrong(
                    "volume_group",
                    "the name of the volume group has more than 60 letters",
                    "Shorten it",
                );
            }
            PoolKind::Lvm {
                lun: reference(section, "lun", &site.luns).unwrap_or_else(|| name.to_owned()),
                group,
            }
        }
        Some("directory") => directory(section),
        Some("ocfs2") => {
            section.only(&["type", "lun", "path", "warn_percent"]);
            section.needs("lun", "\"images\"");
            PoolKind::Ocfs2 {
                lun: reference(section, "lun", &site.luns).unwrap_or_else(|| name.to_owned()),
                path: folder(section),
            }
        }
        Some("drbd") => {
            section.only(&[&["type", "volume_group", "warn_percent"][..], &replication::KEYS].concat());
            section.needs("volume_group", "\"vg0\"");
            let pair: Vec<&String> = numbers.keys().filter(|host| !site.san_hosts.contains(*host)).collect();
            if pair.len() != 2 {
                section.wrong(
                    "type",
                    format!("a pool of type drbd is for two hosts, not {}", pair.len()),
                    "Use a SAN, which two hosts with the role san can be",
                );
            }
            let group = section.word("volume_group", "-_.+").unwrap_or_default();
            PoolKind::Drbd {
                name: name.to_owned(),
                group,
                mirror: replication::mirror(section, numbers, &pair),
            }
        }
        other => {
            if let Some(other) = other {
                let fix = if other == "nfs" {
                    "Write type = \"directory\" and nfs = \"SERVER:/EXPORT\"".to_owned()
                } else {
                    unknown_name_hint(other, &TYPES)
                };
                section.wrong("type", format!("a pool has no type '{other}'"), fix);
            }
            PoolKind::Directory { path: name.to_owned(), nfs: None }
        }
    };
    Pool { kind, warn_percent: section.number("warn_percent", 1..=100).unwrap_or(WARN_PERCENT_DEFAULT) }
}

fn folder(section: &mut Section<'_>) -> String {
    section.needs("path", "\"/srv/vms\"");
    let path = path(section, "path", "/-_.").unwrap_or_else(|| section.title.clone());
    if SYSTEM_FOLDERS.contains(&path.as_str())
        || ["/dev", "/proc", "/sys"].iter().any(|top| Path::new(&path).starts_with(top))
    {
        section.wrong("path", format!("{path} is a folder of the system"), "Choose one such as /srv/vms");
    }
    path
}

fn directory(section: &mut Section<'_>) -> PoolKind {
    section.only(&["type", "path", "nfs", "options", "warn_percent"]);
    let path = folder(section);
    let (nfs, options) = (section.word("nfs", "/-_.:[]"), section.word("options", "-_.,=:"));
    if let Some(nfs) = nfs.as_ref().filter(|nfs| !nfs.contains(":/")) {
        section.wrong(
            "nfs",
            format!("'{nfs}' is not an NFS export"),
            "Write it like \"10.0.0.5:/export/vms\"",
        );
    }
    if options.is_some() {
        section.needs("nfs", "\"10.0.0.5:/export/vms\"");
    }
    PoolKind::Directory { path, nfs: nfs.map(|nfs| (nfs, options.unwrap_or_else(|| "hard".to_owned()))) }
}
