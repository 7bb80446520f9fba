//! The resources that make pools available.

use std::collections::BTreeSet;
use std::path::Path;

use hafen_cib::Cib;
use hafen_cib::views::{Resource, ResourceKind};
use hafen_vm_config::virtual_machines;
use hafen_vm_definition::VmDefinition;

use crate::finding::listed;
use crate::san::{self, GROUP, INITIATOR};
use crate::{PoolKind, Site};

/// The `description` that marks a resource as generated from the site file.
pub(crate) const MARK: &str = "from the site file";
const FILESYSTEM: &str = "ocf:heartbeat:Filesystem";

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

/// Adds a cloned resource that is ordered after `base` and colocated with it. Returns the clone's id.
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
    for host in cib.host_names().filter(|_| !cib.property_boolean("symmetric-cluster")) {
        text += &format!("location {id}-on-{host} {id}-clone 0: {host}\n");
    }
    statements(cib, &text)?;
    Ok(format!("{id}-clone"))
}

/// Applies statements of the crm language. Each replaces an existing object with the same id.
pub(crate) fn statements(cib: &mut Cib, text: &str) -> Result<(), String> {
    if text.is_empty() {
        return Ok(());
    }
    let applied = hafen_crm_language::parse(text)
        .and_then(|all| hafen_crm_language::apply(cib, &all, hafen_crm_language::Mode::Update));
    applied.map_err(|all| listed(all.iter().map(|one| &one.message)))
}

/// Sets parameters of a generated resource.
fn update(cib: &mut Cib, id: &str, parameters: &[(&str, &str)]) {
    for (parameter, value) in parameters {
        let own = cib.resource(id).filter(|one| one.instance_attribute(parameter) != Some(value));
        if let Some(own) = own.map(|one| one.element().node()) {
            cib.set_pair(own, "instance_attributes", &format!("{id}-instance_attributes"), parameter, value);
        }
    }
}

/// Adds, updates or removes the clone that logs the VM hosts in to the site's own SAN.
///
/// The clone is ordered after the SAN, which can be promoted only in a later transition than the one that starts its DRBD. The
/// order is not symmetrical, so that a failover of the SAN restarts nothing.
fn initiator(site: &Site, cib: &mut Cib) -> Result<(), String> {
    let is_ours =
        cib.document().by_id(INITIATOR).is_some_and(|one| one.attribute("description") == Some(MARK));
    let Some((_, san)) = site.own_san().filter(|_| site.hosts.len() > site.san_hosts.len()) else {
        let gone = if is_ours { vec![INITIATOR.to_owned(), "initiator".to_owned()] } else { return Ok(()) };
        return hafen_crm_language::delete(cib, &gone).map(drop).map_err(|error| error.to_string());
    };
    let target = san.target.as_deref().unwrap_or_default();
    if !is_ours {
        let agent = format!("ocf:hafen:initiator params iqn=\"{target}\" meta failure-timeout=5min");
        add(cib, "initiator", &agent, "", None)?;
        let orders = format!(
            "order initiator-after-san Mandatory: {GROUP}:start {INITIATOR}:start symmetrical=false\n\
             order initiator-before-san Optional: {INITIATOR}:stop {GROUP}:stop symmetrical=false"
        );
        statements(cib, &orders)?;
    }
    update(cib, "initiator", &[("iqn", target)]);
    Ok(())
}

/// Returns the id of the clone of one of these agents. If there is none, adds a clone of the first agent.
fn base(cib: &mut Cib, agents: &[&str], below: Option<&str>) -> Result<String, String> {
    match clone_of(cib, agents, None) {
        Some(clone) => Ok(clone.id().to_owned()),
        None => add(cib, agents[0], &format!("ocf:hafen:{}", agents[0]), " on-fail=fence", below),
    }
}

/// Adds the lock managers, unless the cluster has them or needs none. Returns the clones of lvmlockd and of OCFS2's stack.
pub fn add_locks(site: &Site, cib: &mut Cib) -> Result<[Option<String>; 2], String> {
    let dlm = site.has_locks().then(|| base(cib, &["dlm", "controld"], None)).transpose()?;
    let mut above = |kind: &str, agent: &str| {
        site.pools
            .values()
            .any(|pool| pool.word() == kind)
            .then(|| base(cib, &[agent], dlm.as_deref()))
            .transpose()
    };
    let clones = [above("lvm", "lvmlockd")?, above("ocfs2", "o2cb")?];
    san::keep_off(site, cib).map(|()| clones)
}

/// The clone that makes a pool available.
pub fn resource<'c>(cib: &'c Cib, kind: &PoolKind) -> Option<Resource<'c>> {
    match kind {
        PoolKind::Lvm { group, .. } => clone_of(cib, &["pool"], Some(("volume_group", group))),
        PoolKind::Drbd { name, .. } => clone_of(cib, &["replicas"], Some(("pool", name))),
        PoolKind::Ocfs2 { path, .. } | PoolKind::Directory { path, .. } => {
            clone_of(cib, &["Filesystem"], Some(("directory", path)))
        }
    }
}

/// The VMs with a disk in a folder.
pub fn users(cib: &Cib, folder: &str) -> Vec<String> {
    let has_disk = |guest: VmDefinition| {
        let disks = guest.all_disks().into_iter().map(|disk| disk.source);
        disks.chain(guest.spare_files()).any(|path| Path::new(&path).starts_with(folder))
    };
    let all = virtual_machines(cib).into_iter().map(|vm| vm.id);
    all.filter(|vm| VmDefinition::stored(cib, vm).and_then(Result::ok).is_some_and(has_disk)).collect()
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
            let replicated = one.instance_attribute("pool").map(|pool| format!("/dev/hafen/{pool}"));
            let group =
                replicated.or(one.instance_attribute("volume_group").map(|group| format!("/dev/{group}")));
            let folder = group.or(one.instance_attribute("directory").map(str::to_owned)).unwrap_or_default();
            if let users @ [_, ..] = &users(cib, &folder)[..] {
                return Err(format!("no pool has {folder} any more, which holds disks of {}", listed(users)));
            }
            gone.extend([top(one).id().to_owned(), one.id().to_owned()]);
        }
    }
    if !gone.is_empty() {
        hafen_crm_language::delete(cib, &gone).map_err(|error| error.to_string())?;
    }
    let [lvmlockd, o2cb] = add_locks(site, cib)?;
    initiator(site, cib)?;
    for (name, pool) in &site.pools {
        let id = format!("pool-{name}");
        let (agent, parameters, base) = match &pool.kind {
            PoolKind::Lvm { group, .. } => {
                ("ocf:hafen:pool", vec![("volume_group", group.clone())], &lvmlockd)
            }
            PoolKind::Ocfs2 { lun, path } => (
                FILESYSTEM,
                vec![
                    ("device", format!("/dev/mapper/{lun}")),
                    ("directory", path.clone()),
                    ("fstype", "ocfs2".to_owned()),
                ],
                &o2cb,
            ),
            PoolKind::Drbd { group, mirror, .. } => {
                let hosts: Vec<String> =
                    mirror.addresses.iter().map(|(host, address)| format!("{host}={address}")).collect();
                let rate = ("sync_rate", mirror.sync_rate.unwrap_or(0).to_string());
                (
                    "ocf:hafen:replicas",
                    vec![
                        ("pool", name.clone()),
                        ("volume_group", group.clone()),
                        ("hosts", hosts.join(" ")),
                        rate,
                    ],
                    &None,
                )
            }
            PoolKind::Directory { path, nfs: Some((export, options)) } => {
                let values = [
                    ("device", export.as_str()),
                    ("directory", path),
                    ("fstype", "nfs"),
                    ("options", options),
                ];
                (FILESYSTEM, values.map(|(name, value)| (name, value.to_owned())).into(), &None)
            }
            PoolKind::Directory { nfs: None, .. } => continue,
        };
        if resource(cib, &pool.kind).is_some() {
            update(cib, &id, &Vec::from_iter(parameters.iter().map(|(name, value)| (*name, value.as_str()))));
            continue;
        }
        let parameters: Vec<String> =
            parameters.iter().map(|(name, value)| format!("{name}=\"{value}\"")).collect();
        let clone = add(cib, &id, &format!("{agent} params {}", parameters.join(" ")), "", base.as_deref())?;
        if pool.lun().and_then(|lun| site.luns.get(lun)).is_some_and(|lun| lun.served.is_some()) {
            statements(cib, &format!("order {id}-after-initiator Mandatory: {INITIATOR} {clone}"))?;
        }
    }
    wait_for_mounts(cib);
    keep_off_remote_nodes(cib)?;
    san::keep_off(site, cib)
}

/// Bans the site's clones from remote nodes and guest nodes, which have neither Corosync nor the site's disks. A mount of NFS can
/// work there.
fn keep_off_remote_nodes(cib: &mut Cib) -> Result<(), String> {
    let is_node = |one: Resource<'_>| {
        (one.provider(), one.agent_type()) == ("pacemaker", "remote") || one.meta("remote-node").is_some()
    };
    if !cib.primitives().any(is_node) {
        return Ok(());
    }
    let local = cib.primitives().filter(|one| one.instance_attribute("fstype") != Some("nfs")).map(top);
    let clones = local.filter(|one| {
        one.kind() == ResourceKind::Clone && one.element().attribute("description") == Some(MARK)
    });
    let text: String = clones
        .map(|clone| clone.id())
        .filter(|id| cib.document().by_id(&format!("{id}-on-hosts")).is_none())
        .map(|id| {
            format!("location {id}-on-hosts {id} resource-discovery=never rule -inf: #kind ne cluster\n")
        })
        .collect();
    statements(cib, &text)
}

/// Makes the cluster ignore failed monitors of the NFS and OCFS2 pools, unless the user has set `on-fail`. These monitors can hang on
/// all hosts, while the NFS server is down or OCFS2 waits for the fencing of a lost host. A recovery would stop VMs that could
/// wait, and its unmount would hang too and get the hosts fenced.
fn wait_for_mounts(cib: &mut Cib) {
    let is_mount = |one: &Resource<'_>| {
        matches!(one.instance_attribute("fstype"), Some("nfs" | "ocfs2"))
            && top(*one).element().attribute("description") == Some(MARK)
    };
    let operations = cib.primitives().filter(is_mount).filter_map(|one| one.element().child("operations"));
    let monitors: Vec<_> = operations
        .flat_map(|all| all.children_named("op"))
        .filter(|op| op.attribute("name") == Some("monitor") && op.attribute("on-fail").is_none())
        .map(|op| op.node())
        .collect();
    monitors.into_iter().for_each(|op| cib.document_mut().set_attribute(op, "on-fail", "ignore"));
}
