//! The lists from which a new VM is chosen.

use std::collections::BTreeSet;
use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use hafen_cib::{Cib, Document};
use hafen_operations::{
    Abilities, Cluster, Failure, default_disk_mib, default_sizes, largest_host, notes_of, pool_spaces,
};
use hafen_site_config::{InterfaceKind, Site};
use hafen_vm_config::{XlConfig, is_template, virtual_machines};
use hafen_vm_definition::{
    Bus, CardModel, Clock, Firmware, GuestOs, HardwareSpec, Hypervisor, VmDefinition, XlLimit,
};
use serde::Serialize;
use utoipa::ToSchema;

use crate::access::User;
use crate::answers::ApiError;
use crate::api::v2::images::{ImageView, catalogue};
use crate::server::Console;

/// The pools, bridges and sizes that VMs can have.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct Supplies {
    pools: Vec<PoolView>,
    /// The bridges of the site file.
    bridges: BTreeSet<String>,
    /// The cluster's `vm-folder`.
    folder: Option<String>,
    /// The memory that the largest host has for VMs. `null` until all hosts are measured.
    most_memory_mib: Option<u64>,
    /// The same for virtual CPUs.
    most_cpus: Option<u64>,
}

/// A pool of the site file.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct PoolView {
    name: String,
    kind: &'static str,
    path: String,
    size_mib: Option<u64>,
    free_mib: Option<u64>,
    /// The VMs with disks in the pool.
    machines: Vec<String>,
}

/// All choices for a new VM.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct Choices {
    supplies: Supplies,
    /// The bridges of the site file, or else those that all hosts have.
    bridges: BTreeSet<String>,
    /// `kvm` or `xen`. `null` if no host has either.
    hypervisor: Option<&'static str>,
    /// Whether the hosts have hardware virtualization.
    has_hardware: bool,
    systems: Vec<SystemChoice>,
    images: Vec<ImageView>,
    templates: Vec<TemplateChoice>,
    devices: DeviceOptions,
    unavailable: Vec<Unavailable>,
}

/// A guest system with its defaults on these hosts.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct SystemChoice {
    os: &'static str,
    memory_mib: u64,
    /// The memory of a VM that boots from a disk image.
    image_memory_mib: u64,
    cpus: u64,
    disk_mib: u64,
    firmware: &'static str,
    secure_boot: bool,
    tpm: bool,
    hyperv: bool,
    clock: &'static str,
    /// The bus and the model of a VM without a driver CD. `null` for Xen's own.
    disk_bus: Option<&'static str>,
    card_model: Option<&'static str>,
}

#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct TemplateChoice {
    name: String,
    memory_mib: u64,
    cpus: u64,
    has_cloud_init: bool,
    notes: String,
}

/// An option that the hosts' hypervisor lacks.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct Unavailable {
    /// A field of the hardware options, `windows`, or `convert` for an import.
    option: &'static str,
    reason: String,
}

/// The settings that a VM's devices can have. An empty list leaves only the default.
#[derive(Debug, Default, PartialEq, Eq, Serialize, ToSchema)]
pub(crate) struct DeviceOptions {
    disk_buses: Vec<&'static str>,
    cd_buses: Vec<&'static str>,
    card_models: Vec<&'static str>,
    has_boot_order: bool,
    has_link_state: bool,
    takes_tpm: bool,
}

impl DeviceOptions {
    fn of_kvm(has_ide: bool) -> Self {
        let buses = || Bus::ALL.iter().copied().filter(|bus| has_ide || *bus != Bus::Ide);
        Self {
            disk_buses: buses().map(Bus::as_str).collect(),
            cd_buses: buses().filter(|bus| *bus != Bus::Virtio).map(Bus::as_str).collect(),
            card_models: CardModel::ALL.iter().copied().map(CardModel::as_str).collect(),
            has_boot_order: true,
            has_link_state: true,
            takes_tpm: true,
        }
    }

    fn of_xen(is_hvm: bool) -> Self {
        if !is_hvm {
            return Self::default();
        }
        let card_models = vec![CardModel::E1000.as_str(), CardModel::Rtl8139.as_str()];
        Self { disk_buses: vec![Bus::Ide.as_str()], card_models, ..Self::default() }
    }

    pub(crate) fn of(vm: &VmDefinition) -> Self {
        if vm.hypervisor == Hypervisor::Xl {
            return Self::of_xen(XlConfig::parse(&vm.text).is_hvm());
        }
        let document = Document::parse(&vm.text).ok();
        let kind = document.as_ref().and_then(|xml| xml.root().child("os")?.child("type"));
        if vm.hypervisor == Hypervisor::LibvirtXen {
            return Self::of_xen(kind.is_some_and(|kind| kind.text().trim() == "hvm"));
        }
        Self::of_kvm(
            !kind.and_then(|kind| kind.attribute("machine")).is_some_and(|name| name.contains("q35")),
        )
    }
}

fn system(os: GuestOs, hypervisor: Hypervisor, has_hardware: bool) -> SystemChoice {
    let hardware = HardwareSpec { os: Some(os), ..HardwareSpec::default() }.settled(hypervisor, has_hardware);
    let (sizes, is_kvm) = (default_sizes(Some(os), false), hypervisor == Hypervisor::Kvm);
    let (clock, bus, model) = match os {
        GuestOs::Linux => (Clock::Utc, Bus::Virtio, CardModel::Virtio),
        GuestOs::Windows => (Clock::Localtime, Bus::Sata, CardModel::E1000e),
    };
    let firmware = if hardware.is_uefi() { Firmware::Uefi } else { Firmware::Bios };
    SystemChoice {
        os: os.as_str(),
        memory_mib: sizes.memory_mib,
        image_memory_mib: default_sizes(Some(os), true).memory_mib,
        cpus: sizes.cpus,
        disk_mib: default_disk_mib(Some(os)),
        firmware: firmware.as_str(),
        secure_boot: hardware.has_secure_boot(),
        tpm: hardware.has_tpm(),
        hyperv: hardware.hyperv == Some(true),
        clock: clock.as_str(),
        disk_bus: is_kvm.then_some(bus.as_str()),
        card_model: is_kvm.then_some(model.as_str()),
    }
}

fn unavailable_on_xen(has_hardware: bool) -> Vec<Unavailable> {
    let limits = [
        ("firmware", XlLimit::Uefi),
        ("secure_boot", XlLimit::Uefi),
        ("tpm", XlLimit::Tpm),
        ("cpu_model", XlLimit::CpuModel),
        ("sockets", XlLimit::Topology),
        ("machine", XlLimit::MachineType),
        ("rng", XlLimit::Rng),
    ];
    let mut all = Vec::from(limits.map(|(option, limit)| (option, limit.to_string())));
    all.push(("convert", "virt-v2v converts guests only for KVM".to_owned()));
    if !has_hardware {
        all.push(("hyperv", XlLimit::HyperV.to_string()));
        all.push(("windows", "Windows needs hardware virtualization".to_owned()));
    }
    all.into_iter().map(|(option, reason)| Unavailable { option, reason }).collect()
}

fn templates(cib: &Cib) -> Vec<TemplateChoice> {
    let choice = |name: String| {
        cib.resource(&name).filter(|vm| is_template(*vm))?;
        let vm = VmDefinition::stored(cib, &name)?.ok()?;
        Some(TemplateChoice {
            memory_mib: vm.sizes.memory_mib,
            cpus: vm.sizes.cpus,
            has_cloud_init: vm.has_cloud_init(),
            notes: notes_of(cib, &name).unwrap_or_default(),
            name,
        })
    };
    virtual_machines(cib).into_iter().map(|vm| vm.id).filter_map(choice).collect()
}

fn supplies_of(cluster: &mut Cluster, cib: &Cib) -> Result<Supplies, Failure> {
    let spaces = pool_spaces(&cluster.running()?.status()?);
    let site = Site::stored(cib).ok().flatten().unwrap_or_default();
    let pools = site.pools.iter().map(|(name, pool)| PoolView {
        name: name.clone(),
        kind: pool.word(),
        path: pool.folder(),
        size_mib: spaces.get(name).map(|space| space.size_mib),
        free_mib: spaces.get(name).map(|space| space.free_mib),
        machines: hafen_site_config::pools::users(cib, &pool.folder()),
    });
    let bridges =
        site.hosts.values().flatten().filter(|(_, one)| matches!(one.kind, InterfaceKind::Bridge { .. }));
    let (most_memory_mib, most_cpus) = largest_host(cib);
    Ok(Supplies {
        most_memory_mib,
        most_cpus,
        pools: pools.collect(),
        bridges: bridges.map(|(name, _)| name.clone()).collect(),
        folder: cib.property("vm-folder").map(str::to_owned),
    })
}

/// The pools and bridges of the site file.
#[utoipa::path(get, path = "/api/v1/supplies", responses((status = 200, body = Supplies)))]
pub(crate) async fn supplies(
    State(console): State<Arc<Console>>,
    user: User,
) -> Result<Json<Supplies>, ApiError> {
    let found = console.work(&user, |cluster| {
        let cib = cluster.cib(false)?;
        Ok(supplies_of(cluster, &cib)?)
    });
    found.await.map(Json)
}

/// Asks the hosts what they can run, and returns all choices for a new VM.
#[utoipa::path(get, path = "/api/v1/choices", operation_id = "vm_choices", responses((status = 200, body = Choices)))]
pub(crate) async fn list(State(console): State<Arc<Console>>, user: User) -> Result<Json<Choices>, ApiError> {
    let found = console.work(&user, |cluster| {
        let Abilities { hypervisor, has_hardware, bridges } = cluster.abilities()?;
        let (cib, kind) = (cluster.cib(false)?, hypervisor.unwrap_or_default());
        let (stock, is_xen) = (supplies_of(cluster, &cib)?, kind != Hypervisor::Kvm);
        Ok(Choices {
            bridges: if stock.bridges.is_empty() { bridges } else { stock.bridges.clone() },
            supplies: stock,
            hypervisor: hypervisor.map(|_| if is_xen { "xen" } else { "kvm" }),
            has_hardware,
            systems: GuestOs::ALL.iter().map(|os| system(*os, kind, has_hardware)).collect(),
            images: catalogue(&cib),
            templates: templates(&cib),
            devices: if is_xen { DeviceOptions::of_xen(has_hardware) } else { DeviceOptions::of_kvm(false) },
            unavailable: if is_xen { unavailable_on_xen(has_hardware) } else { Vec::new() },
        })
    });
    found.await.map(Json)
}

#[cfg(test)]
mod tests {
    use hafen_vm_definition::{Card, DefinitionSpec, DiskFormat, Drive, IdentitySeed, Sizes};

    use super::*;

    fn built(
        os: GuestOs,
        hypervisor: Hypervisor,
        bus: Option<Bus>,
        model: Option<CardModel>,
    ) -> Option<VmDefinition> {
        let spec = DefinitionSpec {
            name: "web".to_owned(),
            sizes: Sizes { memory_mib: 512, max_memory_mib: 512, cpus: 1 },
            cards: vec![Card { model, ..Card::on("br0") }],
            hardware: HardwareSpec { os: Some(os), ..HardwareSpec::default() },
            ..DefinitionSpec::default()
        };
        let disk = Drive { bus, ..Drive::disk("/srv/web.img", DiskFormat::Raw) };
        spec.definition(hypervisor, true, &[disk], IdentitySeed(1)).ok()
    }

    #[test]
    fn a_system_shows_the_defaults_that_its_vm_gets() {
        for os in GuestOs::ALL.iter().copied() {
            let (shown, vm) =
                (system(os, Hypervisor::Kvm, true), built(os, Hypervisor::Kvm, None, None).expect("built"));
            assert_eq!(shown.disk_bus, Some(vm.drives()[0].bus.as_str()));
            assert_eq!(shown.card_model, vm.cards()[0].model.as_deref());
            assert!(vm.text.contains(shown.clock) && shown.tpm == vm.text.contains("<tpm"), "{}", vm.text);
        }
        let on_xen = system(GuestOs::Windows, Hypervisor::Xl, true);
        assert!(on_xen.firmware == "bios" && !on_xen.tpm && !on_xen.secure_boot);
    }

    #[test]
    fn exactly_the_offered_buses_and_models_can_be_built() {
        for (hypervisor, offered) in
            [(Hypervisor::Kvm, DeviceOptions::of_kvm(false)), (Hypervisor::Xl, DeviceOptions::of_xen(true))]
        {
            let build = |bus, model| built(GuestOs::Linux, hypervisor, bus, model);
            assert_eq!(DeviceOptions::of(&build(None, None).expect("built")), offered);
            for bus in Bus::ALL {
                assert_eq!(
                    build(Some(*bus), None).is_some(),
                    offered.disk_buses.contains(&bus.as_str()),
                    "{bus}"
                );
            }
            for model in CardModel::ALL {
                assert_eq!(
                    build(None, Some(*model)).is_some(),
                    offered.card_models.contains(&model.as_str()),
                    "{model}"
                );
            }
        }
    }
}
