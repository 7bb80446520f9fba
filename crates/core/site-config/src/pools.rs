//! Plans what each host needs for the pools, and the creation of their volume groups and file systems.

mod resources;

use std::collections::BTreeMap;
use std::path::Path;

use hafen_fix::{Fix, Hint};
use hafen_vm_config::format_mib;

pub(crate) use resources::{MARK, statements};
pub use resources::{add_locks, configure, resource, users};

use crate::facts::{Content, SiteFacts};
use crate::finding::listed;
use crate::plan::needs_package;
use crate::{PoolKind, Site, SiteFindings, Work, WorkStep, lvm, multipath};

/// The services that the cluster runs instead of systemd.
const LOCK_UNITS: [&str; 3] = ["lvmlocks", "lvmlockd", "dlm"];
/// File systems that several hosts can mount.
const SHARED: [&str; 8] = ["nfs", "nfs4", "ocfs2", "gfs2", "ceph", "cifs", "fuse.glusterfs", "gpfs"];
/// Minimum number of OCFS2 node slots. Each host needs one with its own journal, and spare ones are for hosts that join later.
const SLOTS_MINIMUM: usize = 4;
/// OCFS2's limit for the name of a cluster.
const CLUSTER_LETTERS_MAXIMUM: usize = 16;

/// Adds an error if the cluster cannot mount `wanted` on this folder.
fn mount_point(path: &str, wanted: &str, facts: &SiteFacts, line: usize, findings: &mut SiteFindings) {
    match facts.mounts.get(path) {
        Some((_, source, _)) if source.trim_end_matches('/') != wanted.trim_end_matches('/') => {
            findings.error(
                line,
                &facts.host,
                format!("{source} is mounted on {path}"),
                "Choose another path, or remove the pool first",
            );
        }
        None if facts.folders.get(path) == Some(&false) => {
            findings.error(
                line,
                &facts.host,
                format!("{path} holds files, which the mount would hide"),
                "Move them, or choose another path",
            );
        }
        _ => {}
    }
}

pub(crate) fn work(site: &Site, facts: &SiteFacts, findings: &mut SiteFindings) -> Work {
    let host = &facts.host;
    for (name, pool) in &site.pools {
        let line = site.line("pool", name, "");
        warn_of_lasting_locks(&pool.folder(), facts, line, findings);
        let packages: &[&str] = match &pool.kind {
            PoolKind::Lvm { .. } => &["dlm-controld", "lvm2-lockd"],
            PoolKind::Ocfs2 { lun, path } => {
                mount_point(path, &format!("/dev/mapper/{lun}"), facts, line, findings);
                if facts.cluster_name.len() > CLUSTER_LETTERS_MAXIMUM {
                    let what =
                        format!("OCFS2 takes no cluster name of more than {CLUSTER_LETTERS_MAXIMUM} letters");
                    findings.error(line, "", what, "Use a pool of type lvm");
                }
                &["dlm-controld", "ocfs2-tools", "resource-agents"]
            }
            PoolKind::Drbd { group, mirror, .. } => {
                let is_planned = |address| {
                    site.hosts[host]
                        .values()
                        .any(|one| one.addresses.iter().any(|cidr| cidr.address == address))
                };
                if let Some(address) = mirror
                    .addresses
                    .get(host)
                    .filter(|own| facts.link_with(**own).is_none() && !is_planned(**own))
                {
                    findings.error(
                        line,
                        host,
                        format!("no interface has the replication address {address}"),
                        "Name an address that the host has",
                    );
                }
                if facts.packages.contains("lvm2") && !facts.groups.contains(group) {
                    findings.error(
                        line,
                        host,
                        format!("there is no volume group {group}"),
                        format!("Make it on a local disk: `vgcreate {group} DISK`"),
                    );
                }
                &["drbd-utils", "lvm2"]
            }
            PoolKind::Directory { path, nfs: Some((export, _)) } => {
                mount_point(path, export, facts, line, findings);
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
    host_settings(site, facts, findings)
}

/// Plans LVM's configuration, and keeps systemd from starting the services that only the cluster may start. The hosts of a SAN
/// need this too.
pub(crate) fn host_settings(site: &Site, facts: &SiteFacts, findings: &mut SiteFindings) -> Work {
    let (mut work, host) = (Work::default(), &facts.host);
    lvm::work(site, facts, &mut work, findings);
    let has_locks = site.has_locks() && !site.san_hosts.contains(host);
    if has_locks {
        if facts.active.contains("dlm") && !facts.lockspaces.is_empty() {
            let what = "systemd has started the DLM, which then does not ask Hafen whether a host is fenced";
            findings.warning(0, host, what, "After the apply, reboot the hosts one after the other");
        }
        // If locks are held, the daemons are not stopped. The cluster takes them over while they run.
        let now = if facts.lockspaces.is_empty() { " --now" } else { "" };
        let units: Vec<&str> = LOCK_UNITS.into_iter().filter(|unit| facts.enabled.contains(*unit)).collect();
        if !units.is_empty() {
            work.reasons.push(format!("systemd starts {}, which the cluster must control", listed(&units)));
            work.steps.push(WorkStep::run(format!("systemctl disable --no-reload{now} {}", units.join(" "))));
        }
    }
    let has =
        |kind: &str| site.pools.values().any(|pool| pool.word() == kind) && !site.san_hosts.contains(host);
    // The administrator's own DRBD resources may need the service.
    let owns_drbd = (has("drbd") || site.san_hosts.contains(host))
        && facts.replicas.keys().all(|name| site.mirror(name).is_some());
    let groups: [(&[&str], bool); 3] =
        [(&LOCK_UNITS, has_locks), (&["ocfs2", "o2cb"], has("ocfs2")), (&["drbd"], owns_drbd)];
    let units =
        groups.into_iter().filter(|(_, applies)| *applies && facts.level > 0).flat_map(|(units, _)| units);
    let units: Vec<&str> = units.copied().filter(|unit| facts.unmasked.contains(*unit)).collect();
    if !units.is_empty() {
        work.reasons.push(format!("systemd can start {}, which the cluster must control", listed(&units)));
        work.steps.push(WorkStep::run(format!("systemctl mask --no-reload {}", units.join(" "))));
    }
    work
}

/// Whether a path is on NFS 3 with locking. The server keeps a dead host's locks until that host has booted again.
pub fn has_lasting_locks(path: &str, mounts: &BTreeMap<String, (String, String, String)>) -> bool {
    mounts.iter().rfind(|(point, _)| Path::new(path).starts_with(point)).is_some_and(
        |(_, (_, _, options))| {
            let has = |wanted: &[&str]| options.split(',').any(|option| wanted.contains(&option));
            has(&["vers=3"]) && !has(&["nolock", "local_lock=all", "local_lock=posix"])
        },
    )
}

fn warn_of_lasting_locks(path: &str, facts: &SiteFacts, line: usize, findings: &mut SiteFindings) {
    if has_lasting_locks(path, &facts.mounts) {
        let what =
            format!("{path} is on NFS 3 with locks: the VMs of a lost host cannot start until it is back");
        findings.warning(line, &facts.host, what, "Mount it with NFS 4, or with the option nolock");
    }
}

/// A volume group or file system that one host must create.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NewGroup {
    pub pool: String,
    /// The host that creates it.
    pub host: String,
    /// A description of the action, for the user.
    pub words: String,
    /// The commands.
    pub work: Work,
}

/// Returns the volume groups and file systems that are missing on the LUNs, as one host sees them. `erase` names the LUNs whose
/// content may be destroyed.
pub fn new_groups(
    site: &Site,
    facts: &SiteFacts,
    erase: &[String],
    findings: &mut SiteFindings,
) -> Vec<NewGroup> {
    let mut all = Vec::new();
    for (name, pool) in &site.pools {
        let (Some(lun), group) = (pool.lun(), pool.group().unwrap_or_default()) else { continue };
        let (line, host, device) =
            (site.line("pool", name, "lun"), &facts.host, format!("/dev/mapper/{lun}"));
        let [(_, disk)] = multipath::found(site, lun, facts)[..] else { continue };
        let holds = match &disk.content {
            Some(Content::Group(found, true)) if found == group => continue,
            Some(content) if group.is_empty() && *content == Content::data("ocfs2") => continue,
            Some(Content::Empty) => None,
            Some(Content::Replica) => Some("a copy of DRBD".to_owned()),
            Some(Content::Group(found, false)) if found == group && !erase.contains(lun) => {
                let fix =
                    "Deactivate its volumes on all hosts, and convert it: docs/tasks/storage.md says how";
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
                    Hint::new(
                        format!("Choose another LUN, or destroy that with --erase {lun}"),
                        Fix::Erase { lun: lun.to_owned() },
                    ),
                );
            }
            _ if facts.groups.contains(group)
                && disk.content != Some(Content::Group(group.to_owned(), false)) =>
            {
                findings.error(
                    line,
                    host,
                    format!("another disk has a volume group {group}"),
                    "Choose another name with 'volume_group'",
                );
            }
            _ if !group.is_empty() && facts.folders.contains_key(&pool.folder()) => {
                findings.error(
                    line,
                    host,
                    format!("{} exists already", pool.folder()),
                    "Choose another name with 'volume_group'",
                );
            }
            Some(_) => work.steps.push(WorkStep::run(format!("wipefs --all {device}"))),
            None => {}
        }
        let (command, made) = if group.is_empty() {
            let (slots, cluster) = (site.hosts.len().max(SLOTS_MINIMUM), &facts.cluster_name);
            (
                format!(
                    "mkfs.ocfs2 --quiet --cluster-stack=pcmk --cluster-name={cluster} -N {slots} -L {name} {device}"
                ),
                "OCFS2".to_owned(),
            )
        } else {
            (
                format!("vgcreate --yes --shared --locktype dlm {group} {device}"),
                format!("the volume group {group}"),
            )
        };
        work.steps.push(WorkStep::run(command));
        let lost = holds.map(|what| format!(" This DESTROYS {what}.")).unwrap_or_default();
        let words = format!("Make {made} on the LUN {lun} ({}).{lost}", format_mib(disk.mib));
        all.push(NewGroup { pool: name.clone(), host: host.clone(), words, work });
    }
    all
}
