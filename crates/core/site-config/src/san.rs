//! A SAN of two hosts. Each LUN is a DRBD resource with a promotable clone, and one resource group holds the iSCSI target and its
//! addresses.
//!
//! Preparing a disk and the first sync both destroy data. A disk with other content is therefore wiped only if the user names its
//! LUN for erasing. The first sync is forced only from a copy that has never held data, to a peer that is `Inconsistent`.

mod resources;

use std::collections::BTreeSet;

pub use resources::configure;
pub(crate) use resources::keep_off;

use hafen_fix::{Fix, Hint};

use crate::drbd::{self, FencePeerHandler};
use crate::facts::{Content, SiteFacts};
use crate::plan::{Secrets, needs_package};
use crate::{FileChange, Iscsi, ServedLun, Site, SiteFindings, Work, WorkStep, iscsi};

/// The group of the target and its addresses. The ids of all other objects of the SAN begin with `san-`.
pub const GROUP: &str = "san";
/// The clone that logs the other hosts in to the SAN.
pub(crate) const INITIATOR: &str = "initiator-clone";
/// The file with the password that Hafen generates for a new SAN.
pub const PASSWORD_FILE: &str = "/etc/hafen/san-password";

impl Site {
    /// Gives the site's own SAN a CHAP user and password, if it has none. A SAN that `stored` has without them stays open, since
    /// its initiators would be locked out. `password` is used unless a host has one already. Returns whether the site has
    /// changed.
    pub fn protect_san(&mut self, stored: &Self, password: String) -> bool {
        let Some((name, _)) = self.own_san().filter(|(_, san)| san.chap.is_none() && !san.is_open) else {
            return false;
        };
        if stored
            .own_san()
            .is_some_and(|(_, san)| san.chap.as_ref().is_none_or(|(_, file)| file != PASSWORD_FILE))
        {
            return false;
        }
        let Ok(mut document) = self.text.parse::<toml_edit::DocumentMut>() else { return false };
        document["iscsi"][name]["user"] = toml_edit::value("hafen");
        document["iscsi"][name]["password_file"] = toml_edit::value(PASSWORD_FILE);
        let Ok(site) = Self::read(document.to_string().as_bytes()) else { return false };
        // Keep the old line numbers, so that findings refer to the user's file.
        *self = Self { lines: std::mem::take(&mut self.lines), new_password: Some(password), ..site };
        true
    }

    /// Returns the LUNs that the site's own hosts provide, each with its name, number and settings.
    pub fn served(&self) -> impl Iterator<Item = (&String, u16, &ServedLun)> + Clone {
        self.luns.iter().filter_map(|(name, lun)| {
            Some((name, u16::try_from(lun.san_address.as_ref()?.1).ok()?, lun.served.as_ref()?))
        })
    }

    /// Returns the `[iscsi]` section of the site's own SAN, with its name.
    pub(crate) fn own_san(&self) -> Option<(&String, &Iscsi)> {
        let lun = self.luns.values().find(|lun| lun.served.is_some())?;
        self.iscsi.get_key_value(&lun.san_address.as_ref()?.0)
    }
}

/// Returns the DRBD secret of each LUN, by the path of its file. A LUN gets a new secret only if both hosts have replied, and
/// neither has that LUN yet.
pub(crate) fn replication_secrets(site: &Site, hosts: &[SiteFacts]) -> Secrets {
    let servers: Vec<&SiteFacts> =
        hosts.iter().filter(|facts| site.san_hosts.contains(&facts.host)).collect();
    let secret = |name: &str| {
        let path = drbd::path(name);
        let files: Vec<&String> = servers.iter().filter_map(|facts| facts.files.get(&path)).collect();
        let is_new = files.is_empty()
            && servers.len() == site.san_hosts.len()
            && servers.iter().all(|one| !one.replicas.contains_key(name));
        let known = files.into_iter().find_map(|text| drbd::secret_in(text));
        Some((path, known.or(site.new_drbd_secret.as_deref().filter(|_| is_new))?.to_owned()))
    };
    site.served().filter_map(|(name, ..)| secret(name)).collect()
}

/// Plans a SAN host's work in two stages: its DRBD resources, and then their first sync.
pub(crate) fn work(
    site: &Site,
    facts: &SiteFacts,
    secrets: &Secrets,
    findings: &mut SiteFindings,
) -> [Work; 2] {
    let (mut work, mut seed, host) = (Work::default(), Work::default(), &facts.host);
    let Some((san_name, san)) = site.own_san() else { return [work, seed] };
    let line = site.line("iscsi", san_name, "");
    // DRBD's handlers call Pacemaker's tools.
    let packages = ["drbd-utils", "resource-agents", "hafen-pacemaker"];
    if packages.map(|package| needs_package(facts, package, line, findings)).contains(&false) {
        return [work, seed];
    }
    iscsi::password(site, san_name, facts, secrets, &mut work, findings);
    let planned = site.hosts.get(host).into_iter().flatten().flat_map(|(_, one)| &one.addresses);
    let networks: Vec<_> = facts
        .links
        .values()
        .flat_map(|link| link.addresses.iter().chain(&link.leased))
        .chain(planned)
        .collect();
    for portal in san.portals.iter().filter(|portal| !networks.iter().any(|own| own.contains(portal.0.ip())))
    {
        let what = format!("no interface is in the network of the portal {}", portal.short());
        findings.error(
            site.line("iscsi", san_name, "portals"),
            host,
            what,
            "Give the host an address of its own there",
        );
    }
    refuse_mix_ups(site, facts, findings);
    for (name, number, served) in site.served() {
        let (line, disk) = (site.line("lun", name, "disk"), &served.disks[host]);
        let address = served.mirror.addresses[host];
        if networks.iter().all(|own| own.address != address) {
            let what = format!("no interface has the replication address {address}");
            findings.error(
                site.line("lun", name, "replication"),
                host,
                what,
                "Name an address that the host has",
            );
        }
        let (path, replica) = (drbd::path(name), facts.replicas.get(name));
        let secret =
            secrets.get(&path).map(String::as_str).or_else(|| drbd::secret_in(facts.files.get(&path)?));
        let text = drbd::resource(
            name,
            number,
            &served.mirror,
            &|host| served.disks[host].clone(),
            FencePeerHandler::Scripts,
            facts.drbd_version,
            secret,
        );
        let is_own = replica.is_some_and(|one| one.disk != "Diskless");
        let file = FileChange::of_own(&facts.files, &path, Some(&text));
        if is_own
            && file.as_ref().is_some_and(|file| {
                !file.before.as_deref().unwrap_or_default().contains(&format!("disk {disk};"))
            })
        {
            findings.error(
                line,
                host,
                format!("DRBD has {name} on another disk now"),
                "Put the host in standby first",
            );
        }
        let is_changed = file.is_some();
        if let Some(file) = file {
            work.reasons.push(format!(
                "{path} {}",
                if file.before.is_some() { "differs from the site file" } else { "is missing" }
            ));
            work.write(file);
        }
        match facts.backing.get(disk) {
            _ if is_own => {
                work.steps.extend(is_changed.then(|| WorkStep::run(format!("drbdadm adjust {name}"))))
            }
            None => findings.error(
                line,
                host,
                format!("there is no disk {disk}"),
                "Name a disk, a partition or a volume of LVM",
            ),
            Some(found) if found.is_open => findings.error(
                line,
                host,
                format!("{disk} is in use"),
                "Choose another disk, or stop what uses it",
            ),
            Some(found) => match &found.content {
                None => findings.error(line, host, format!("{disk} cannot be read"), "Check the disk"),
                Some(Content::Replica) => {}
                Some(content) => {
                    work.reasons.push(format!("{disk} is no copy of {name} yet"));
                    work.steps.extend(
                        (*content != Content::Empty).then(|| WorkStep::run(format!("wipefs --all {disk}"))),
                    );
                    work.steps.extend(
                        [
                            "modprobe drbd".to_owned(),
                            format!("drbdadm create-md --force {name}"),
                            format!("drbdadm adjust {name}"),
                        ]
                        .map(WorkStep::run),
                    );
                }
            },
        }
        // The first host starts the first sync if its own copy has never held data, and the peer's is `Inconsistent`. Only the
        // peer knows whether its copy has held data, which that sync would overwrite.
        if replica
            .is_some_and(|one| !one.is_new && one.disk == "Inconsistent" && one.peer_disk == "Inconsistent")
        {
            let what = format!("both copies of {name} are incomplete, and this one has held data");
            findings.error(
                line,
                host,
                what,
                "Decide with `drbdadm primary --force` on the host whose copy is to be kept",
            );
        }
        match replica.filter(|one| one.is_new) {
            Some(one) if !one.is_connected() && site.san_hosts.first() == Some(host) => {
                seed.reasons.push(format!("{name} does not reach its other copy yet"));
                seed.waits = true;
            }
            Some(one) if one.peer_disk == "Inconsistent" && site.san_hosts.first() == Some(host) => {
                seed.reasons.push(format!("the first sync of {name} has not begun"));
                seed.steps.extend(
                    [format!("drbdadm primary --force {name}"), format!("drbdadm secondary {name}")]
                        .map(WorkStep::run),
                );
            }
            _ => {}
        }
    }
    [work, seed]
}

/// Adds an error if a backing disk is itself a DRBD device, or if a portal is one of the host's own addresses.
fn refuse_mix_ups(site: &Site, facts: &SiteFacts, findings: &mut SiteFindings) {
    let (Some((san_name, san)), host) = (site.own_san(), &facts.host) else { return };
    let planned = site.hosts.get(host).into_iter().flatten().flat_map(|(_, one)| &one.addresses);
    let mut own: BTreeSet<_> = planned.map(|one| one.address).chain(facts.cluster.iter().copied()).collect();
    for (name, _, served) in site.served() {
        own.insert(served.mirror.addresses[host]);
        if served.disks[host].strip_prefix("/dev/drbd").is_some_and(|minor| minor.parse::<u32>().is_ok()) {
            let what = format!("{} is a device of DRBD", served.disks[host]);
            findings.error(site.line("lun", name, "disk"), host, what, "Name a disk to put DRBD on");
        }
    }
    for portal in san.portals.iter().filter(|portal| own.contains(&portal.0.ip())) {
        let what = format!("the portal {} is the host's own address", portal.short());
        let fix = "A portal moves between the hosts: give it an unused address";
        findings.error(site.line("iscsi", san_name, "portals"), host, what, fix);
    }
}

/// Adds an error for a backing disk that holds data, or only a warning if `erase` names its LUN.
pub(crate) fn guard_disks(site: &Site, facts: &SiteFacts, erase: &[String], findings: &mut SiteFindings) {
    for (name, _, served) in
        site.served().filter(|(name, ..)| facts.replicas.get(*name).is_none_or(|one| one.disk == "Diskless"))
    {
        let Some(disk) = served.disks.get(&facts.host) else { continue };
        let holds = match facts.backing.get(disk).and_then(|found| found.content.as_ref()) {
            Some(Content::Group(group, _)) => format!("the volume group {group}"),
            Some(Content::Other(what)) => what.clone(),
            _ => continue,
        };
        let line = site.line("lun", name, "disk");
        if erase.contains(name) {
            findings.warning(
                line,
                &facts.host,
                format!("this DESTROYS {holds} on {disk}"),
                "Go on only if that is meant",
            );
        } else {
            findings.error(
                line,
                &facts.host,
                format!("{disk} holds {holds}"),
                Hint::new(
                    format!("Choose another disk, or destroy that with --erase {name}"),
                    Fix::Erase { lun: name.to_owned() },
                ),
            );
        }
    }
}
