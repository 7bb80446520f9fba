//! Derives from a configuration which storage and bridges the hosts probe, and which VM needs which.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use hafen_cib::views::{Resource, ResourceKind};
use hafen_cib::{Cib, Document, Element};
use hafen_health::{
    BRIDGE_TARGETS_MAXIMUM, BridgeTarget, Inventory, ON_NETWORK_LOSS, ON_STORAGE_LOSS, OnNetworkLoss,
    OnStorageLoss, STORAGE_TARGETS_MAXIMUM, StorageTarget, VmNeeds,
};
use hafen_vm_config::{DEFINITION, virtual_machines};
use hafen_vm_definition::{Hypervisor, PathRole, Requirement, VlanBridge, VmDefinition};

use crate::{Pool, PoolKind, Site, pools};

/// The disks that a VM writes, and its bridges.
#[derive(Debug, Clone, Default)]
struct Devices {
    disks: Vec<String>,
    bridges: BTreeSet<BridgeTarget>,
}

impl Devices {
    fn of(vm: &VmDefinition) -> Self {
        let disks = vm.disks.iter().filter(|disk| disk.role == PathRole::Disk && disk.is_local());
        let untagged = |need: &Requirement| match need {
            Requirement::Bridge(name) => Some(bridge(name, false, None)),
            Requirement::Network(name) => Some(bridge(name, true, None)),
            _ => None,
        };
        let bridges = match vm.hypervisor {
            Hypervisor::Xl => vm.needs.iter().filter_map(untagged).collect(),
            Hypervisor::Kvm | Hypervisor::LibvirtXen => libvirt_bridges(&vm.text),
        };
        let mut disks: Vec<String> = disks.map(|disk| disk.source.clone()).collect();
        // The probe of a disk also covers the firmware's state and the lower layers beside it.
        let layers = vm.snapshot_layers();
        for state in vm.firmware_state.paths().chain(layers.iter().map(|layer| &layer.source)) {
            if disks.iter().all(|disk| Path::new(disk).parent() != Path::new(state).parent()) {
                disks.push(state.clone());
            }
        }
        Self { disks, bridges }
    }
}

/// A VLAN's own bridge exists only where a VM has run, so the VLAN is probed on the bridge that carries it.
fn bridge(device: &str, is_libvirt_network: bool, vlan: Option<u16>) -> BridgeTarget {
    match VlanBridge::of(device).filter(|_| !is_libvirt_network) {
        Some(own) => BridgeTarget { device: own.bridge, is_libvirt_network, vlan: Some(own.tag) },
        None => BridgeTarget { device: device.to_owned(), is_libvirt_network, vlan },
    }
}

/// Returns the bridge of each network card, once for each of its VLAN tags.
fn libvirt_bridges(xml: &str) -> BTreeSet<BridgeTarget> {
    let Ok(domain) = Document::parse(xml) else { return BTreeSet::new() };
    let cards = domain.root().child("devices").into_iter().flat_map(|all| all.children_named("interface"));
    let of_card = |card: Element<'_>| -> Option<Vec<BridgeTarget>> {
        let source = card.child("source")?;
        let name = match card.attribute("type")? {
            "network" => source.attribute("network")?,
            "bridge" => source.attribute("bridge")?,
            "direct" => source.attribute("dev")?,
            _ => return None,
        };
        let tags = card.child("vlan").into_iter().flat_map(|vlan| vlan.children_named("tag"));
        let mut vlans: Vec<Option<u16>> =
            tags.filter_map(|tag| tag.attribute("id")?.parse().ok()).map(Some).collect();
        vlans.extend(vlans.is_empty().then_some(None));
        let is_network = card.attribute("type") == Some("network");
        Some(vlans.into_iter().map(|vlan| bridge(name, is_network, vlan)).collect())
    };
    cards.filter_map(of_card).flatten().collect()
}

fn target(pool: &Pool) -> StorageTarget {
    match &pool.kind {
        PoolKind::Lvm { lun, .. } | PoolKind::Ocfs2 { lun, .. } => {
            StorageTarget::Lun { device: format!("/dev/mapper/{lun}") }
        }
        PoolKind::Drbd { group, .. } => StorageTarget::Drbd { group: group.clone(), folder: pool.folder() },
        PoolKind::Directory { path, nfs } => {
            StorageTarget::Directory { path: path.clone(), is_mounted_by_cluster: nfs.is_some() }
        }
    }
}

/// Returns the name of the pool with the longest folder that holds a disk.
fn pool_of<'s>(site: &'s Site, disk: &str) -> Option<&'s String> {
    let holders = site.pools.iter().filter(|(_, pool)| Path::new(disk).starts_with(pool.folder()));
    holders.max_by_key(|(_, pool)| pool.folder().len()).map(|(name, _)| name)
}

fn is_cloned(resource: Resource<'_>) -> bool {
    let mut parents = std::iter::successors(resource.parent(), |one| one.parent());
    parents.any(|one| one.kind() != ResourceKind::Group)
}

/// Adds the resources that mount or activate the pools, and the file systems that hold other disks.
fn add_providers(cib: &Cib, site: &Site, inventory: &mut Inventory) {
    for (name, pool) in site.pools.iter().filter(|(name, _)| inventory.storage.contains_key(*name)) {
        let parts =
            pools::resource(cib, &pool.kind).into_iter().flat_map(|clone| clone.element().descendants());
        for id in parts.filter(|part| part.name() == "primitive").filter_map(Element::id) {
            inventory.providers.entry(id.to_owned()).or_default().insert(name.clone());
        }
    }
    for mount in cib.primitives().filter(|one| one.agent_type() == "Filesystem") {
        let Some(folder) = mount.instance_attribute("directory").filter(|one| one.starts_with('/')) else {
            continue;
        };
        for disk in inventory.storage.keys().filter(|name| Path::new(name).starts_with(folder)) {
            inventory.providers.entry(mount.id().to_owned()).or_default().insert(disk.clone());
        }
    }
}

/// Reads inventories. It parses a definition only once, since the configuration changes far more often.
#[derive(Debug, Default)]
pub struct InventoryReader {
    /// By the packed definition.
    parsed: BTreeMap<String, Devices>,
}

impl InventoryReader {
    /// Returns the inventory of a configuration. A damaged site file or definition adds nothing to it.
    pub fn read(&mut self, cib: &Cib) -> Inventory {
        let site = Site::stored(cib).ok().flatten().unwrap_or_default();
        let pools =
            site.pools.iter().take(STORAGE_TARGETS_MAXIMUM).map(|(name, pool)| (name.clone(), target(pool)));
        let mut inventory = Inventory { storage: pools.collect(), ..Inventory::default() };
        let mut earlier = std::mem::take(&mut self.parsed);
        for vm in virtual_machines(cib) {
            let Some(resource) = cib.resource(&vm.id).filter(|one| !is_cloned(*one)) else { continue };
            let is_unknown = resource.meta(DEFINITION).is_none() && vm.definition.is_none();
            let devices = match resource.meta(DEFINITION) {
                Some(packed) => {
                    let parse =
                        || VmDefinition::unpack(packed).map(|vm| Devices::of(&vm)).unwrap_or_default();
                    let devices = earlier.remove(packed).unwrap_or_else(parse);
                    self.parsed.insert(packed.to_owned(), devices.clone());
                    devices
                }
                None => Devices {
                    disks: vm.definition.map(|plain| plain.disks).unwrap_or_default(),
                    ..Devices::default()
                },
            };
            let needs = VmNeeds {
                on_storage_loss: OnStorageLoss::of(resource.meta(ON_STORAGE_LOSS)),
                on_network_loss: OnNetworkLoss::of(resource.meta(ON_NETWORK_LOSS)),
                is_unknown,
                ..add_devices(&site, devices, &mut inventory)
            };
            inventory.vms.insert(vm.id, needs);
        }
        add_providers(cib, &site, &mut inventory);
        inventory
    }
}

/// Adds a VM's disks and bridges to the targets, as far as the limits allow, and returns their names.
fn add_devices(site: &Site, devices: Devices, inventory: &mut Inventory) -> VmNeeds {
    let mut needs = VmNeeds::default();
    for source in devices.disks.into_iter().filter(|source| source.contains('/')) {
        let name = pool_of(site, &source).unwrap_or(&source).clone();
        if inventory.storage.len() < STORAGE_TARGETS_MAXIMUM || inventory.storage.contains_key(&name) {
            inventory.storage.entry(name.clone()).or_insert(StorageTarget::Disk { source });
            needs.storage.insert(name);
        } else {
            inventory.left_out += 1;
        }
    }
    for bridge in devices.bridges {
        let name = bridge.name();
        if inventory.bridges.len() < BRIDGE_TARGETS_MAXIMUM || inventory.bridges.contains_key(&name) {
            inventory.bridges.insert(name.clone(), bridge);
            needs.bridges.insert(name);
        } else {
            inventory.left_out += 1;
        }
    }
    needs
}

/// Returns what the hosts of a configuration probe.
pub fn health_inventory(cib: &Cib) -> Inventory {
    InventoryReader::default().read(cib)
}

#[cfg(test)]
mod tests;
