//! Carries changes of a running libvirt domain over to its definition.
//!
//! A definition can differ from the running domain for two reasons: a user changed the domain, or edited the definition for the
//! next start. To distinguish them, the domain's metadata holds a baseline: its hardware when it last matched the cluster's
//! definition. Any difference from the baseline was made in the domain. The baseline migrates with the domain, and ends with it.

use std::collections::{BTreeMap, BTreeSet};

use hafen_cib::{Document, Element, NodeId};
use serde::{Deserialize, Serialize};

use crate::disk::{chain_of, source_of};
use crate::domain::{attribute, devices, metadata, parse, remove_child, set_metadata};
use crate::tree::{add, rooted};
use crate::{DiskLog, VmDefinition};

/// The XML namespace of the baseline.
pub const BASELINE_NAMESPACE: &str = "urn:hafen:hardware:1";

/// The changes that are carried over.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ChangeScope {
    /// Changes of disks, excluding CDs. Missing them would lose data.
    Disks,
    /// All devices, the CPUs and the memory.
    All,
}

impl ChangeScope {
    fn covers(self, key: &str) -> bool {
        self == Self::All || matches!(key.split(' ').next(), Some("disk" | "chain" | "job"))
    }
}

/// The parts of a domain that can change while it runs, by keys such as `disk vda`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hardware(pub(crate) BTreeMap<String, String>);

/// The key and the state of a device.
fn part(device: Element<'_>) -> Option<(String, String)> {
    let target = attribute(device, "target", "dev");
    Some(match (device.name(), device.attribute("device")) {
        ("disk", _) if source_of(device).is_some_and(|source| crate::is_cloud_init_volume(&source)) => {
            return None;
        }
        ("disk", Some("cdrom" | "floppy")) => {
            (format!("medium {}", target?), source_of(device).unwrap_or_default())
        }
        ("disk", _) => (format!("disk {}", target?), source_of(device).unwrap_or_default()),
        ("interface", _) => {
            let link =
                ["network", "bridge", "dev"].into_iter().find_map(|name| attribute(device, "source", name));
            (
                format!("card {}", attribute(device, "mac", "address")?.to_lowercase()),
                link.unwrap_or_default().to_owned(),
            )
        }
        ("hostdev", _) => {
            let values =
                device.child("source")?.children().flat_map(Element::attributes).map(|(_, value)| value);
            (format!("hostdev {}", values.collect::<Vec<_>>().join(" ")), String::new())
        }
        (name, _) => (format!("{name} {}", attribute(device, "alias", "name")?), String::new()),
    })
}

impl Hardware {
    fn of(vm: &VmDefinition, domain: Element<'_>) -> Self {
        let mut parts: BTreeMap<String, String> = devices(domain).filter_map(part).collect();
        for disk in devices(domain).filter(|one| one.name() == "disk") {
            let target = attribute(disk, "target", "dev").unwrap_or_default();
            if parts.contains_key(&format!("disk {target}")) {
                parts.insert(format!("chain {target}"), chain_of(disk).collect::<Vec<_>>().join(" "));
                parts
                    .extend(disk.child("mirror").and_then(source_of).map(|to| (format!("job {target}"), to)));
            }
        }
        parts.insert("cpus".to_owned(), vm.sizes.cpus.to_string());
        parts.insert("memory".to_owned(), vm.sizes.max_memory_mib.to_string());
        Self(parts)
    }

    fn baseline(domain: Element<'_>) -> Option<Self> {
        let part =
            |one: Element<'_>| Some((one.attribute("key")?.to_owned(), one.attribute("state")?.to_owned()));
        Some(Self(metadata(domain, BASELINE_NAMESPACE)?.children().filter_map(part).collect()))
    }

    /// The element for the domain's metadata.
    pub fn to_xml(&self) -> String {
        let (mut baseline, root) = rooted("baseline", &[]);
        for (key, state) in &self.0 {
            add(&mut baseline, root, "part", &[("key", key.as_str()), ("state", state.as_str())]);
        }
        baseline.root().to_xml_compact()
    }

    /// Returns the key that a part of the running domain has in this hardware of a definition. A disk that waits for another bus
    /// has another name there, and is recognized by its source in the baseline.
    fn key_for(&self, key: &str, baseline: &Self, now: &Self) -> String {
        let renamed = || {
            let (kind, target) = key.split_once(' ').filter(|(kind, _)| matches!(*kind, "disk" | "chain"))?;
            let source = baseline.0.get(&format!("disk {target}")).filter(|_| !self.0.contains_key(key))?;
            let is_waiting = |other: &String| !baseline.0.contains_key(other) && !now.0.contains_key(other);
            let mut same = self.0.iter().filter(|(other, state)| *state == source && is_waiting(other));
            same.find_map(|(other, _)| Some(format!("{kind} {}", other.strip_prefix("disk ")?)))
        };
        renamed().unwrap_or_else(|| key.to_owned())
    }

    fn changed_keys<'a>(&'a self, other: &'a Self, scope: ChangeScope) -> BTreeSet<&'a str> {
        let keys = self.0.keys().chain(other.0.keys()).map(String::as_str);
        keys.filter(|key| scope.covers(key) && self.0.get(*key) != other.0.get(*key)).collect()
    }
}

/// A definition with the changes of its running domain.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct UpdatedDefinition {
    pub definition: VmDefinition,
    /// The domain's baseline, once that definition is stored.
    pub baseline: Hardware,
}

impl VmDefinition {
    /// The hardware of a running domain, as its first baseline.
    pub fn hardware(&self) -> Result<Hardware, String> {
        Ok(Hardware::of(self, parse(&self.text)?.root()))
    }

    /// Whether a running domain's disks differ from its baseline. `None` if it has no baseline.
    pub fn has_unrecorded_disks(&self) -> Option<bool> {
        let document = parse(&self.text).ok()?;
        let baseline = Hardware::baseline(document.root())?;
        Some(!baseline.changed_keys(&Hardware::of(self, document.root()), ChangeScope::Disks).is_empty())
    }

    /// Returns this definition with one disk of its running domain.
    pub(crate) fn with_disk_of(&self, running: &Self, target: &str) -> Result<Self, String> {
        let (live, key) = (parse(&running.text)?, format!("disk {target}"));
        self.with_tree(|own| copy_device(own, live.root(), &key, &key))
    }

    /// Returns a running domain's baseline with those of its changes that this definition has too. `None` if there are none.
    pub fn agreed_baseline(&self, running: &Self) -> Option<Hardware> {
        let live = parse(&running.text).ok()?;
        let (defined, now) = (self.hardware().ok()?, Hardware::of(running, live.root()));
        let before = Hardware::baseline(live.root())?;
        let mut baseline = before.clone();
        for key in before.changed_keys(&now, ChangeScope::All) {
            // A disk that has switched to another file is left to `following`, which records the old one.
            let is_switched =
                key.starts_with("disk ") && before.0.contains_key(key) && now.0.contains_key(key);
            if !is_switched
                && !key.starts_with("job ")
                && defined.0.get(&defined.key_for(key, &before, &now)) == now.0.get(key)
            {
                baseline.0.remove(key);
                baseline.0.extend(now.0.get(key).map(|state| (key.to_owned(), state.clone())));
            }
        }
        (baseline != before).then_some(baseline)
    }

    /// Returns this definition with the changes that were made to the running domain. `modified_ms` gives a file's modification
    /// time.
    pub fn following(
        &self,
        running: &Self,
        scope: ChangeScope,
        modified_ms: impl Fn(&str) -> Option<u64>,
    ) -> Result<UpdatedDefinition, String> {
        let pivoted = self.with_pivots_of(running).map_err(|error| error.to_string())?;
        pivoted.following_others(running, scope, modified_ms)
    }

    /// Follows the changes that no job of the cluster has made.
    fn following_others(
        &self,
        running: &Self,
        scope: ChangeScope,
        modified_ms: impl Fn(&str) -> Option<u64>,
    ) -> Result<UpdatedDefinition, String> {
        let is_of_job = |key: &str| {
            let target = key.strip_prefix("disk ").or(key.strip_prefix("chain "));
            let mut disks = running.disks.iter().filter(|disk| Some(disk.target.as_str()) == target);
            key.starts_with("job ") || disks.any(|disk| self.is_between_steps(disk))
        };
        let (mut own, live) = (parse(&self.text)?, parse(&running.text)?);
        let now = Hardware::of(running, live.root());
        let defined = Hardware::of(self, own.root());
        let mut baseline =
            Hardware::baseline(live.root()).unwrap_or_else(|| assumed_baseline(defined.clone(), &now, scope));
        let changed: Vec<String> =
            baseline.changed_keys(&now, scope).into_iter().map(str::to_owned).collect();
        let (mut log, mut is_changed, earlier) = (self.disk_log.clone(), false, baseline.clone());
        for key in &changed {
            let own_key = defined.key_for(key, &earlier, &now);
            // The definition has the change already if the cluster has made it.
            let is_stored = defined.0.get(&own_key) == now.0.get(key);
            if !is_stored && !is_of_job(key) {
                copy_part(&mut own, live.root(), key, &own_key);
                is_changed = true;
            }
            let before = baseline.0.remove(key);
            baseline.0.extend(now.0.get(key).map(|state| (key.clone(), state.clone())));
            // The chain accounts for a file that a job has replaced. A record of it would conflict with the user's next change.
            let is_in_chain = |old: &String| self.uses(old) || self.chain.unused.contains(old);
            let before = before.filter(|old| !(is_in_chain(old) && (is_stored || is_of_job(key))));
            if let Some((old, new)) = before.zip(now.0.get(key)).filter(|_| key.starts_with("disk ")) {
                log.note_replacement(&old, new, modified_ms(&old));
            }
        }
        log.jobs = DiskLog::jobs_of(live.root());
        log.jobs.retain(|job| !self.owns_block_job(job));
        if !is_changed && log == self.disk_log {
            return Ok(UpdatedDefinition { definition: self.clone(), baseline });
        }
        log.write(&mut own);
        set_metadata(&mut own, BASELINE_NAMESPACE, None);
        Ok(UpdatedDefinition { definition: self.followed_by(Self::parse(&own.to_xml())?)?, baseline })
    }
}

/// Returns a baseline for a domain that has none, because it was imported or an earlier release started it. Disks that differ
/// count as changed in the domain, since a start from an old disk would lose data. A disk that only the definition has may be an
/// edit for the next start, so it is kept unless the scope is `All`.
fn assumed_baseline(defined: Hardware, now: &Hardware, scope: ChangeScope) -> Hardware {
    let is_comparable = |key: &str| {
        matches!(key.split(' ').next(), Some("disk" | "medium" | "card" | "hostdev" | "cpus" | "memory"))
    };
    let mut parts = defined.0;
    parts.retain(|key, _| {
        is_comparable(key)
            && (scope == ChangeScope::All || !key.starts_with("disk ") || now.0.contains_key(key))
    });
    parts.extend(
        now.0.iter().filter(|(key, _)| !is_comparable(key)).map(|(key, state)| (key.clone(), state.clone())),
    );
    Hardware(parts)
}

/// Copies one part from the running domain into a definition, where its key is `own_key`.
fn copy_part(own: &mut Document, live: Element<'_>, key: &str, own_key: &str) {
    let device =
        |key: &str| key.strip_prefix("chain ").map_or(key.to_owned(), |target| format!("disk {target}"));
    let names: &[&str] = match key {
        "cpus" => &["vcpu", "vcpus"],
        "memory" => &["memory", "currentMemory"],
        _ if key.starts_with("job ") => &[],
        _ => return copy_device(own, live, &device(key), &device(own_key)),
    };
    for name in names {
        let root = own.root().node();
        remove_child(own, root, name);
        live.child(name).into_iter().for_each(|element| _ = own.append_copy(root, element));
    }
}

fn copy_device(own: &mut Document, live: Element<'_>, key: &str, own_key: &str) {
    let has = |one: Element<'_>, key: &str| part(one).is_some_and(|(its, _)| its == key);
    let (old, root) =
        (devices(own.root()).find(|one| has(*one, own_key)).map(Element::node), own.root().node());
    match (old, devices(live).find(|one| has(*one, key))) {
        // Copy only the source. The disk's other settings may be edits for the next start.
        (Some(old), Some(new)) if new.name() == "disk" => {
            set_source(own, old, new, attribute(new, "driver", "type"))
        }
        (old, new) => {
            old.into_iter().for_each(|node| own.remove(node));
            let Some(new) = new else { return };
            let all = own
                .root()
                .child("devices")
                .map(Element::node)
                .unwrap_or_else(|| own.append_element(root, "devices"));
            let is_missing = |controller: &Element<'_>| {
                let place =
                    |one: Element<'_>| ["type", "index"].map(|name| one.attribute(name).map(str::to_owned));
                devices(own.root())
                    .all(|other| other.name() != "controller" || place(other) != place(*controller))
            };
            let controllers: Vec<_> =
                devices(live).filter(|one| one.name() == "controller").filter(is_missing).collect();
            for device in controllers.into_iter().chain(Some(new).filter(|new| new.name() != "controller")) {
                let node = own.append_copy(all, device);
                remove_runtime_state(own, node);
            }
        }
    }
}

/// Gives a `<disk>` the source and the backing files of another one, or of a `<mirror>`.
pub(crate) fn set_source(own: &mut Document, disk: NodeId, from: Element<'_>, format: Option<&str>) {
    own.set_attribute(disk, "type", from.attribute("type").unwrap_or("file"));
    for name in ["source", "backingStore"] {
        remove_child(own, disk, name);
        from.child(name).into_iter().for_each(|element| _ = own.append_copy(disk, element));
    }
    if let Some(format) = format {
        let driver = own
            .element(disk)
            .child("driver")
            .map(Element::node)
            .unwrap_or_else(|| own.append_element(disk, "driver"));
        own.set_attribute(driver, "type", format);
    }
    remove_runtime_state(own, disk);
}

/// Removes the runtime state that libvirt adds to a device.
fn remove_runtime_state(own: &mut Document, device: NodeId) {
    remove_child(own, device, "mirror");
    if attribute(own.element(device), "alias", "name").is_some_and(|name| !name.starts_with("ua-")) {
        remove_child(own, device, "alias");
    }
    let numbered =
        own.element(device).descendants().filter(|one| matches!(one.name(), "source" | "backingStore"));
    for node in numbered.map(Element::node).collect::<Vec<_>>() {
        own.remove_attribute(node, "index");
    }
    // libvirt ends the chain that it has detected with an empty element. In a definition, that would hide a later backing file.
    if own.element(device).child("backingStore").is_some_and(|store| store.child("source").is_none()) {
        remove_child(own, device, "backingStore");
    }
}

#[cfg(test)]
mod tests;
