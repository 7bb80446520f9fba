//! A SAN of two hosts: DRBD under each LUN, and in the cluster a promotable clone for each, with a group of the target and its addresses.

use std::collections::BTreeSet;

use hafen_cib::Cib;
use hafen_cib::views::ResourceKind;

use crate::drbd::{self, Guard};
use crate::facts::{Content, Facts};
use crate::files::checksum;
use crate::plan::{Secrets, needs_package};
use crate::pools::{MARK, statements};
use crate::{FileChange, Findings, Iscsi, Served, Site, Step, Work, iscsi};

/// The group of the target and its addresses. The ids of all other objects of the SAN begin with `san-`.
pub const GROUP: &str = "san";
/// The clone that logs the other hosts in.
pub(crate) const INITIATOR: &str = "initiator-clone";

impl Site {
    /// The LUNs that its own hosts provide: name, number, and what they consist of.
    pub fn served(&self) -> impl Iterator<Item = (&String, u16, &Served)> + Clone {
        self.luns.iter().filter_map(|(name, lun)| {
            Some((name, u16::try_from(lun.place.as_ref()?.1).ok()?, lun.served.as_ref()?))
        })
    }

    /// The `[iscsi]` section that they belong to.
    pub(crate) fn own_san(&self) -> Option<(&String, &Iscsi)> {
        let lun = self.luns.values().find(|lun| lun.served.is_some())?;
        self.iscsi.get_key_value(&lun.place.as_ref()?.0)
    }
}

/// A SAN host's work: its DRBD resources, and then their first sync.
pub(crate) fn work(site: &Site, facts: &Facts, secrets: &Secrets, findings: &mut Findings) -> [Work; 2] {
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
        let text = drbd::resource(
            name,
            number,
            &served.mirror,
            &|host| served.disks[host].clone(),
            Guard::Scripts(facts.drbd_version),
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
            _ if is_own => work.steps.extend(is_changed.then(|| Step::run(format!("drbdadm adjust {name}")))),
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
                        (*content != Content::Empty).then(|| Step::run(format!("wipefs --all {disk}"))),
                    );
                    work.steps.extend(
                        [
                            "modprobe drbd".to_owned(),
                            format!("drbdadm create-md --force {name}"),
                            format!("drbdadm adjust {name}"),
                        ]
                        .map(Step::run),
                    );
                }
            },
        }
        // Copies that never had data on either side: nothing can be lost.
        match replica.filter(|one| one.is_new) {
            Some(one) if !one.is_connected() && site.san_hosts.first() == Some(host) => {
                seed.reasons.push(format!("{name} does not reach its other copy yet"));
                seed.waits = true;
            }
            Some(one) if one.peer_disk == "Inconsistent" && site.san_hosts.first() == Some(host) => {
                seed.reasons.push(format!("the first sync of {name} has not begun"));
                seed.steps.extend(
                    [format!("drbdadm primary --force {name}"), format!("drbdadm secondary {name}")]
                        .map(Step::run),
                );
            }
            _ => {}
        }
    }
    [work, seed]
}

/// Refuses what DRBD and the cluster provide where a host's own disk or address is meant, and the reverse.
fn refuse_mix_ups(site: &Site, facts: &Facts, findings: &mut Findings) {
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

/// Refuses to overwrite a disk that holds something, unless `erase` names its LUN.
pub(crate) fn guard_disks(site: &Site, facts: &Facts, erase: &[String], findings: &mut Findings) {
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
                format!("Choose another disk, or destroy that with --erase {name}"),
            );
        }
    }
}

/// The SAN's resources and constraints in the crm language.
fn text(site: &Site, cib: &Cib) -> String {
    let Some((_, san)) = site.own_san() else { return String::new() };
    let hosts = |operator: &str, joiner: &str| {
        site.san_hosts.iter().map(|host| format!("#uname {operator} {host}")).collect::<Vec<_>>().join(joiner)
    };
    let place = |id: &str| {
        let allowed = (!cib.property_boolean("symmetric-cluster"))
            .then(|| format!("location san-may-{id} {id} rule 0: {}\n", hosts("eq", " or ")));
        format!(
            "location san-only-{id} {id} resource-discovery=never rule -inf: {}\n{}",
            hosts("ne", " and "),
            allowed.unwrap_or_default()
        )
    };
    let (mut text, mut luns, mut first) = (String::new(), Vec::new(), None);
    for (name, number, _) in site.served() {
        let (id, clone) = (format!("san-drbd-{name}"), format!("san-drbd-{name}-clone"));
        text += &format!(
            "primitive {id} ocf:linbit:drbd params drbd_resource={name} op start timeout=240s op promote timeout=120s op demote timeout=90s \
             op notify timeout=90s op stop timeout=100s op monitor interval=29s timeout=60s role=Promoted op monitor interval=31s timeout=60s role=Unpromoted\n\
             clone {clone} {id} meta promotable=true promoted-max=1 clone-max=2 notify=true\n\
             order san-after-{name} Mandatory: {clone}:promote {GROUP}:start\ncolocation san-with-{name} inf: {GROUP} {clone}:Promoted\n{}",
            place(&clone)
        );
        if let Some(first) = &first {
            text += &format!("colocation san-together-{name} inf: {clone}:Promoted {first}:Promoted\n");
        }
        first.get_or_insert(clone);
        luns.push(format!("{number}=/dev/drbd{number}"));
    }
    let portals: Vec<String> = san.portals.iter().map(ToString::to_string).collect();
    let chap = san
        .chap
        .as_ref()
        .map(|(user, file)| format!(" user={user} password_file=\"{file}\""))
        .unwrap_or_default();
    let operations = "op start timeout=60s op stop timeout=60s op monitor interval=10s timeout=60s";
    text += &format!(
        "primitive san-target ocf:hafen:target params iqn=\"{}\" portals=\"{}\" luns=\"{}\"{chap} {operations}\n",
        san.target.as_deref().unwrap_or_default(),
        portals.join(" "),
        luns.join(" ")
    );
    // The addresses come last and go first, so that no initiator finds a target without its LUNs.
    let mut members = "san-target".to_owned();
    for (number, address) in
        (1..).zip(san.portals.iter().map(|portal| portal.0.ip()).collect::<BTreeSet<_>>())
    {
        text += &format!(
            "primitive san-portal-{number} ocf:heartbeat:IPaddr2 params ip=\"{address}\" {operations}\n"
        );
        members += &format!(" san-portal-{number}");
    }
    text += &place(GROUP);
    let digest = checksum(&text);
    text + &format!(
        "group {GROUP} {members} description=\"{MARK}, {}\" meta resource-stickiness=1000\n",
        &digest[..8]
    )
}

/// Makes the SAN's resources those of the site file. What was changed by hand stays until the site file changes.
pub fn configure(site: &Site, cib: &mut Cib) -> Result<(), String> {
    let (text, existing) = (text(site, cib), cib.document().by_id(GROUP));
    let description = existing.map(|one| one.attribute("description").unwrap_or_default().to_owned());
    match &description {
        Some(own) if own.starts_with(MARK) => {}
        Some(_) if !text.is_empty() => {
            return Err(format!("the configuration has something else named {GROUP}"));
        }
        _ if text.is_empty() => return Ok(()),
        _ => {}
    }
    let wanted: BTreeSet<&str> = text.lines().filter_map(|line| line.split(' ').nth(1)).collect();
    let is_whole = wanted.iter().all(|id| cib.document().by_id(id).is_some());
    if is_whole && description.is_some_and(|own| text.contains(&format!("\"{own}\""))) {
        return Ok(());
    }
    statements(cib, &text)?;
    let is_ours = |id: &str| {
        id == GROUP
            || id == "san-target"
            || ["drbd", "portal", "only", "may", "after", "with", "together"]
                .iter()
                .any(|kind| id.starts_with(&format!("san-{kind}-")))
    };
    let gone: Vec<String> = hafen_crm::objects(cib)
        .into_iter()
        .map(|one| one.id)
        .filter(|id| is_ours(id) && !wanted.contains(id.as_str()))
        .collect();
    hafen_crm::delete(cib, &gone).map(drop).map_err(|error| error.to_string())
}

/// Keeps the clones of the pools off the SAN's hosts.
pub(crate) fn keep_off(site: &Site, cib: &mut Cib) -> Result<(), String> {
    let clones = cib.primitives().filter_map(|one| one.parent()).filter(|one| {
        one.kind() == ResourceKind::Clone && one.element().attribute("description") == Some(MARK)
    });
    let bans = clones.flat_map(|clone| {
        site.san_hosts
            .iter()
            .map(move |host| (format!("san-off-{host}-{}", clone.id()), clone.id().to_owned(), host))
    });
    let bans: Vec<_> = bans.collect();
    let all = cib.constraints().into_iter().flat_map(|all| all.children()).filter_map(|one| one.id());
    let gone: Vec<String> = all
        .filter(|id| id.starts_with("san-off-") && bans.iter().all(|(ban, ..)| ban != id))
        .map(str::to_owned)
        .collect();
    for id in gone {
        cib.delete_id(&id);
    }
    let missing = bans.iter().filter(|(id, ..)| cib.document().by_id(id).is_none());
    let text: String = missing
        .map(|(id, clone, host)| format!("location {id} {clone} resource-discovery=never -inf: {host}\n"))
        .collect();
    statements(cib, &text)
}
