//! Pools: what each host needs for them, their volume groups, and their resources in the cluster.

use std::collections::BTreeSet;
use std::path::Path;

use hafen_cib::Cib;
use hafen_cib::views::{Resource, ResourceKind};
use hafen_vm::{Guest, format_mib, virtual_machines};

use crate::facts::{Content, Facts};
use crate::finding::listed;
use crate::plan::needs_package;
use crate::{FileChange, Findings, PoolKind, Site, Step, Work, multipath};

/// LVM's configuration.
pub const LVM_CONF: &str = "/etc/lvm/lvm.conf";
/// The services that the cluster runs instead of systemd.
const LOCK_UNITS: [&str; 3] = ["lvmlocks", "lvmlockd", "dlm"];
/// File systems that several hosts can mount.
const SHARED: [&str; 8] = ["nfs", "nfs4", "ocfs2", "gfs2", "ceph", "cifs", "fuse.glusterfs", "gpfs"];
/// The description of the resources that follow from the site file.
const MARK: &str = "from the site file";

/// lvm.conf with `use_lvmlockd = 1`.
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

pub(crate) fn work(site: &Site, facts: &Facts, findings: &mut Findings) -> Work {
    let (mut work, host) = (Work::default(), &facts.host);
    for (name, pool) in &site.pools {
        let line = site.line("pool", name, "");
        let packages: &[&str] = match &pool.kind {
            PoolKind::Lvm { .. } => &["dlm-controld", "lvm2-lockd"],
            PoolKind::Directory { path, nfs: Some((export, _)) } => {
                match facts.mounts.get(path) {
                    Some((_, source, _)) if source.trim_end_matches('/') != export.trim_end_matches('/') => {
                        findings.error(
                            line,
                            host,
                            format!("{source} is mounted on {path}"),
                            "Choose another path, or remove the pool first",
                        );
                    }
                    None if facts.folders.get(path) == Some(&false) => {
                        findings.error(
                            line,
                            host,
                            format!("{path} holds files, which the mount would hide"),
                            "Move them, or choose another path",
                        );
                    }
                    _ => {}
                }
                &["nfs-common", "resource-agents"]
            }
            PoolKind::Directory { path, nfs: None } => {
                let mount = facts.mounts.iter().rfind(|(point, _)| Path::new(path).starts_with(point));
                if !facts.folders.contains_key(path) {
                    findings.error(
                        line,
                        host,
                        format!("there is no folder {path}"),
                        "Mount shared storage there, or add nfs = \"SERVER:/EXPORT\"",
                    );
                } else if let Some((_, (kind, ..))) =
                    mount.filter(|(_, (kind, ..))| !SHARED.contains(&kind.as_str()))
                {
                    findings.warning(
                        line,
                        host,
                        format!("{path} is on {kind}, which hosts cannot share"),
                        "Mount shared storage there",
                    );
                }
                &[]
            }
        };
        for package in packages {
            needs_package(facts, package, line, findings);
        }
    }
    if site.has_volume_groups() {
        let after = facts.files.get(LVM_CONF).map(|text| with_lvmlockd(text));
        if let Some(change) = FileChange::of(&facts.files, LVM_CONF, after) {
            work.reasons.push("LVM does not use lvmlockd".to_owned());
            work.write(change);
        }
        if facts.active.contains("dlm") && !facts.lockspaces.is_empty() {
            let what = "systemd has started the DLM, which then does not ask Hafen whether a host is fenced";
            findings.warning(0, host, what, "After the apply, reboot the hosts one after the other");
        }
        // Where locks are held, the cluster takes the daemons over as they run.
        let now = if facts.lockspaces.is_empty() { " --now" } else { "" };
        let units: Vec<&str> = LOCK_UNITS.into_iter().filter(|unit| facts.enabled.contains(*unit)).collect();
        if !units.is_empty() {
            work.reasons.push(format!("systemd starts {}, which the cluster must control", listed(&units)));
            work.steps.push(Step::run(format!("systemctl disable --no-reload{now} {}", units.join(" "))));
        }
    }
    work
}

/// A volume group that one host is to make.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NewGroup {
    /// Its pool.
    pub pool: String,
    /// What is done, in words.
    pub words: String,
    /// The commands.
    pub work: Work,
}

/// The volume groups that are missing, as one host sees its LUNs. `erase` names the LUNs whose content may be destroyed.
pub fn new_groups(site: &Site, facts: &Facts, erase: &[String], findings: &mut Findings) -> Vec<NewGroup> {
    let mut all = Vec::new();
    for (name, pool) in &site.pools {
        let PoolKind::Lvm { lun, group } = &pool.kind else { continue };
        let (line, host, device) =
            (site.line("pool", name, "lun"), &facts.host, format!("/dev/mapper/{lun}"));
        let [(_, disk)] = multipath::found(site, lun, facts)[..] else { continue };
        let holds = match &disk.content {
            Some(Content::Group(found, true)) if found == group => continue,
            Some(Content::Empty) => None,
            Some(Content::Group(found, false)) if found == group && !erase.contains(lun) => {
                let fix = "Deactivate its volumes on all hosts, and convert it: docs/storage.md says how";
                findings.error(line, host, format!("the volume group {group} is not locked by the DLM"), fix);
                continue;
            }
            Some(Content::Group(found, _)) => Some(format!("the volume group {found}")),
            Some(Content::Other(what)) => Some(what.clone()),
            None => {
                findings.warning(line, host, format!("the LUN {lun} cannot be read"), "Check its paths");
                continue;
            }
        };
        let mut work = Work::default();
        match &holds {
            _ if disk.is_open => findings.error(
                line,
                host,
                format!("the LUN {lun} is in use"),
                "Choose another LUN, or stop what uses it",
            ),
            Some(what) if !erase.contains(lun) => {
                findings.error(
                    line,
                    host,
                    format!("the LUN {lun} holds {what}"),
                    format!("Choose another LUN, or destroy that with --erase {lun}"),
                );
            }
            _ if facts.groups.contains(group)
                && disk.content != Some(Content::Group(group.clone(), false)) =>
            {
                findings.error(
                    line,
                    host,
                    format!("another disk has a volume group {group}"),
                    "Choose another name with 'volume_group'",
                );
            }
            _ if facts.folders.contains_key(&pool.folder()) => {
                findings.error(
                    line,
                    host,
                    format!("{} exists already", pool.folder()),
                    "Choose another name with 'volume_group'",
                );
            }
            Some(_) => work.steps.push(Step::run(format!("wipefs --all {device}"))),
            None => {}
        }
        work.steps.push(Step::run(format!("vgcreate --yes --shared --locktype dlm {group} {device}")));
        let lost = holds.map(|what| format!(" This DESTROYS {what}.")).unwrap_or_default();
        let words =
            format!("Make the volume group {group} on the LUN {lun} ({}).{lost}", format_mib(disk.mib));
        all.push(NewGroup { pool: name.clone(), words, work });
    }
    all
}

fn top(resource: Resource<'_>) -> Resource<'_> {
    std::iter::successors(Some(resource), |one| one.parent()).last().unwrap_or(resource)
}

/// The clone that runs one of these agents, with this value for a parameter if one is given.
fn clone_of<'c>(cib: &'c Cib, agents: &[&str], parameter: Option<(&str, &str)>) -> Option<Resource<'c>> {
    let has = |one: &Resource<'_>| {
        parameter.is_none_or(|(name, value)| {
            one.instance_attribute(name).map(|own| own.trim_end_matches('/')) == Some(value)
        })
    };
    let mut all = cib.primitives().filter(|one| agents.contains(&one.agent_type()) && has(one)).map(top);
    all.find(|one| one.kind() == ResourceKind::Clone)
}

/// Adds a cloned resource, which runs after and beside `base`. Returns the clone's id.
fn add(cib: &mut Cib, id: &str, agent: &str, on_fail: &str, base: Option<&str>) -> Result<String, String> {
    if let Some(taken) =
        [id.to_owned(), format!("{id}-clone")].iter().find(|id| cib.document().by_id(id).is_some())
    {
        return Err(format!("the configuration has something else named {taken}"));
    }
    let mut text = format!(
        "primitive {id} {agent} op start timeout=120s op stop timeout=120s op monitor interval=30s timeout=60s{on_fail}\n\
         clone {id}-clone {id} description=\"{MARK}\" meta interleave=true\n"
    );
    if let Some(base) = base {
        text += &format!(
            "order {id}-after-{base} Mandatory: {base} {id}-clone\ncolocation {id}-with-{base} inf: {id}-clone {base}\n"
        );
    }
    for host in cib.configured_nodes().filter(|_| !cib.property_boolean("symmetric-cluster")) {
        text += &format!("location {id}-on-{0} {id}-clone 0: {0}\n", host.uname());
    }
    let applied = hafen_crm::parse(&text)
        .and_then(|statements| hafen_crm::apply(cib, &statements, hafen_crm::Mode::Update));
    applied.map_err(|all| listed(all.iter().map(|one| &one.message)))?;
    Ok(format!("{id}-clone"))
}

/// Adds the lock managers, unless the cluster has them or needs none. Returns the clone of lvmlockd.
pub fn add_locks(site: &Site, cib: &mut Cib) -> Result<Option<String>, String> {
    if !site.has_volume_groups() {
        return Ok(None);
    }
    let mut base = None;
    for (id, agents) in [("dlm", &["dlm", "controld"][..]), ("lvmlockd", &["lvmlockd"])] {
        base = Some(match clone_of(cib, agents, None) {
            Some(clone) => clone.id().to_owned(),
            None => add(cib, id, &format!("ocf:hafen:{id}"), " on-fail=fence", base.as_deref())?,
        });
    }
    Ok(base)
}

/// The clone that makes a pool available.
pub fn resource<'c>(cib: &'c Cib, kind: &PoolKind) -> Option<Resource<'c>> {
    match kind {
        PoolKind::Lvm { group, .. } => clone_of(cib, &["pool"], Some(("volume_group", group))),
        PoolKind::Directory { path, .. } => clone_of(cib, &["Filesystem"], Some(("directory", path))),
    }
}

/// The VMs with a disk in a folder.
pub fn users(cib: &Cib, folder: &str) -> Vec<String> {
    let has_disk = |guest: Guest| guest.disks.iter().any(|disk| Path::new(&disk.source).starts_with(folder));
    let all = virtual_machines(cib).into_iter().map(|vm| vm.id);
    all.filter(|vm| Guest::stored(cib, vm).and_then(Result::ok).is_some_and(has_disk)).collect()
}

/// Adds the resources of the pools, and removes those of pools that are gone. Their data stays.
pub fn configure(site: &Site, cib: &mut Cib) -> Result<(), String> {
    let wanted =
        site.pools.values().filter(|pool| !matches!(pool.kind, PoolKind::Directory { nfs: None, .. }));
    let kept: BTreeSet<&str> = wanted.filter_map(|pool| Some(resource(cib, &pool.kind)?.id())).collect();
    let mut gone = Vec::new();
    for one in cib.primitives().filter(|one| one.id().starts_with("pool-") && !kept.contains(top(*one).id()))
    {
        if top(one).element().attribute("description") == Some(MARK) {
            let group = one.instance_attribute("volume_group").map(|group| format!("/dev/{group}"));
            let folder = group.or(one.instance_attribute("directory").map(str::to_owned)).unwrap_or_default();
            if let users @ [_, ..] = &users(cib, &folder)[..] {
                return Err(format!("no pool has {folder} any more, which holds disks of {}", listed(users)));
            }
            gone.extend([top(one).id().to_owned(), one.id().to_owned()]);
        }
    }
    if !gone.is_empty() {
        hafen_crm::delete(cib, &gone).map_err(|error| error.to_string())?;
    }
    let locks = add_locks(site, cib)?;
    for (name, pool) in &site.pools {
        let id = format!("pool-{name}");
        match (&pool.kind, resource(cib, &pool.kind).map(|clone| clone.id().to_owned())) {
            (PoolKind::Lvm { group, .. }, None) => drop(add(
                cib,
                &id,
                &format!("ocf:hafen:pool params volume_group={group}"),
                "",
                locks.as_deref(),
            )?),
            (PoolKind::Directory { path, nfs: Some((export, options)) }, None) => {
                let agent = format!(
                    "ocf:heartbeat:Filesystem params device=\"{export}\" directory=\"{path}\" fstype=nfs options=\"{options}\""
                );
                add(cib, &id, &agent, "", None)?;
            }
            (PoolKind::Directory { nfs: Some((export, options)), .. }, Some(_)) => {
                for (parameter, value) in [("device", export), ("options", options)] {
                    let own =
                        cib.resource(&id).filter(|one| one.instance_attribute(parameter) != Some(value));
                    if let Some(own) = own.map(|one| one.element().node()) {
                        cib.set_pair(
                            own,
                            "instance_attributes",
                            &format!("{id}-instance_attributes"),
                            parameter,
                            value,
                        );
                    }
                }
            }
            _ => {}
        }
    }
    Ok(())
}
