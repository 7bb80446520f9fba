//! Finds everything in libvirt's domain XML that refers to the host, element by element as in libvirt's schema.
//!
//! Each reference becomes a need that is checked on the hosts, a claim that no other VM may have, or an entry in the list of
//! unchecked items. An unknown element is listed as unchecked too.

use hafen_cib::Element;

use crate::disk::{chain_of, source_of};
use crate::domain::{attribute, devices, kib, text_of};
use crate::{FirmwareState, Hypervisor, PathRole, Requirement, VmDefinition};

const NVRAM_FOLDER: &str = "/var/lib/libvirt/qemu/nvram";
pub(crate) const TPM_FOLDER: &str = "/var/lib/libvirt/swtpm";
/// libvirt makes a folder for each run of a domain below these.
const LIBVIRT_FOLDERS: [&str; 3] = ["/var/lib/libvirt/qemu/", "/run/libvirt/", "/var/run/libvirt/"];
/// The prefixes of the names that libvirt generates for network devices. It ignores such names in a definition.
const GENERATED_NAMES: [&str; 4] = ["vnet", "vif", "macvtap", "macvlan"];
/// The elements of a domain that take nothing from the host.
const PORTABLE: &str = "name uuid genid title description metadata memory currentMemory maxMemory memtune vcpus iothreads iothreadids \
    defaultiothread clock pm perf on_poweroff on_reboot on_crash on_lockfailure bootloader_args keywrap idmap devices";
/// The devices that take nothing from the host.
const PORTABLE_DEVICES: &str =
    "controller sound hub memballoon watchdog panic iommu redirfilter nvram crypto";
/// The image formats with which QEMU refuses a migration.
const IMMOVABLE_FORMATS: [&str; 6] = ["vmdk", "vdi", "vpc", "vhdx", "qcow", "fat"];

fn is_in(list: &str, name: &str) -> bool {
    list.split_whitespace().any(|one| one == name)
}

pub(crate) fn read(domain: Element<'_>, vm: &mut VmDefinition) {
    vm.firmware_state = FirmwareState::read(domain);
    vm.needs.extend(vm.firmware_state.needs());
    for element in domain.children() {
        match element.name() {
            "os" => boot(element, vm),
            "cpu" => cpu(element, domain, vm),
            "vcpu" | "cputune" | "numatune" => pinning(element, vm),
            "memoryBacking" => memory_backing(element, vm),
            "bootloader" => vm.need_file(element.text().trim()),
            "sysinfo" => element
                .children()
                .filter_map(|entry| entry.attribute("file"))
                .for_each(|path| vm.need_file(path)),
            "blkiotune" => {
                element
                    .children()
                    .filter_map(|device| text_of(device, "path"))
                    .for_each(|path| vm.need_file(&path));
            }
            "features" if attribute(element, "hyperv", "mode") == Some("passthrough") => {
                vm.forbid_migration("it has all Hyper-V features of its host");
            }
            "launchSecurity" => {
                vm.skip("encrypted memory");
                vm.forbid_migration("its memory is encrypted");
            }
            "seclabel" if element.attribute("type") == Some("static") => vm.skip("its security label"),
            "resource" if text_of(element, "partition").is_some_and(|name| name != "/machine") => {
                vm.skip("its cgroup partition");
            }
            "features" | "seclabel" | "resource" => {}
            name if is_in(PORTABLE, name) => {}
            name => vm.skip(format!("<{name}>")),
        }
    }
    devices(domain).for_each(|one| device(one, vm));
}

fn boot(os: Element<'_>, vm: &mut VmDefinition) {
    let kind = os.parent().and_then(|domain| domain.attribute("type")).unwrap_or_default();
    let files =
        ["kernel", "initrd", "dtb", "shim", "loader"].into_iter().filter_map(|name| text_of(os, name));
    let tables =
        os.children_named("acpi").flat_map(Element::children).map(|table| table.text().trim().to_owned());
    files.chain(tables).for_each(|path| vm.need_file(&path));
    attribute(os, "nvram", "template").into_iter().for_each(|path| vm.need_file(path));
    vm.nvram = text_of(os, "nvram").or_else(|| source_of(os.child("nvram")?));
    let is_automatic = os.attribute("firmware") == Some("efi");
    let is_uefi = is_automatic || attribute(os, "loader", "type") == Some("pflash");
    if vm.nvram.is_none() && is_uefi && attribute(os, "loader", "stateless") != Some("yes") {
        vm.nvram = Some(format!("{NVRAM_FOLDER}/{}_VARS.fd", vm.name));
    }
    if vm.firmware_state.variables.is_some() {
        vm.nvram = None;
    }
    // Only the folder must exist: the file is created at the first start.
    match vm.nvram.clone().as_deref().map(|path| (path, path.rsplit_once('/'))) {
        Some((path, Some((folder, _)))) if path.starts_with('/') => vm.need_path(PathRole::Uefi, folder),
        Some((other, _)) => {
            vm.skip(format!("the UEFI variables {other}"));
            if other.contains("://") {
                vm.forbid_migration(
                    "its UEFI variables are on a network disk, where a live migration could lose changes",
                );
            }
        }
        None => {}
    }
    if vm.hypervisor != Hypervisor::Kvm {
        return;
    }
    let [arch, machine] = ["arch", "machine"].map(|name| attribute(os, "type", name).map(str::to_owned));
    vm.needs.extend(
        arch.clone()
            .zip(machine.clone())
            .map(|(arch, machine)| Requirement::Machine(kind.to_owned(), arch, machine)),
    );
    if is_automatic && text_of(os, "loader").is_none() {
        let mut features = os.children_named("firmware").flat_map(Element::children);
        let is_secure = attribute(os, "loader", "secure") == Some("yes")
            || features.any(|one| {
                one.attribute("name") == Some("secure-boot") && one.attribute("enabled") == Some("yes")
            });
        vm.needs.insert(Requirement::Firmware { kind: kind.to_owned(), arch, machine, is_secure });
    }
}

fn cpu(cpu: Element<'_>, domain: Element<'_>, vm: &mut VmDefinition) {
    let is_custom = matches!(cpu.attribute("mode"), None | Some("custom"));
    // The `qemu` models run anywhere, although libvirt lists features for them that many CPUs lack.
    let is_special = text_of(cpu, "model").is_some_and(|model| !model.starts_with("qemu"));
    let is_kvm = domain.attribute("type") == Some("kvm");
    if is_custom && vm.hypervisor == Hypervisor::Kvm && (is_kvm || is_special) {
        vm.needs.insert(Requirement::CpuVendor);
    }
    if !is_custom {
        vm.needs.insert(Requirement::HostCpu);
    } else if vm.hypervisor == Hypervisor::Kvm && is_special && cpu.attribute("check") != Some("none") {
        vm.needs.insert(Requirement::Cpu(
            domain.attribute("type").unwrap_or_default().to_owned(),
            cpu.to_xml_compact(),
        ));
    } else if is_special && domain.attribute("type") != Some("qemu") {
        // libvirt turns the check off for an emulated CPU, which does not depend on the host's.
        vm.skip("its CPU model");
    }
    let invtsc = cpu.children_named("feature").find(|one| one.attribute("name") == Some("invtsc"));
    let has_invtsc = invtsc.map_or(cpu.attribute("migratable") == Some("off"), |one| {
        matches!(one.attribute("policy"), None | Some("require" | "force"))
    });
    let hyperv = domain.child("features").and_then(|features| features.child("hyperv"));
    let reenlightens = hyperv.and_then(|all| attribute(all, "reenlightenment", "state")) == Some("on");
    let mut timers = domain.children_named("clock").flat_map(Element::children);
    if timers.any(|timer| timer.attribute("name") == Some("tsc") && timer.attribute("frequency").is_some()) {
        vm.skip("its TSC frequency");
    } else if has_invtsc || reenlightens {
        vm.forbid_migration("its clock depends on its host's TSC, and has no fixed frequency");
    }
}

/// The highest number in a list such as `0-3,^2,8`.
pub(crate) fn highest(set: &str) -> Option<u32> {
    let included = set.split(',').map(str::trim).filter(|part| !part.starts_with('^'));
    included.filter_map(|part| part.rsplit('-').next()?.trim().parse().ok()).max()
}

fn pinning(element: Element<'_>, vm: &mut VmDefinition) {
    for one in std::iter::once(element).chain(element.children()) {
        vm.needs.extend(one.attribute("cpuset").and_then(highest).map(Requirement::CpuNumber));
        vm.needs.extend(one.attribute("nodeset").and_then(highest).map(Requirement::NumaNode));
        if matches!(one.name(), "cachetune" | "memorytune") {
            vm.skip(format!("<{}>", one.name()));
        } else if one.attribute("placement") == Some("auto") {
            vm.needs.insert(Requirement::Program("numad".to_owned()));
        }
    }
}

fn memory_backing(backing: Element<'_>, vm: &mut VmDefinition) {
    let Some(huge) = backing.child("hugepages") else {
        if attribute(backing, "source", "type") == Some("file") {
            vm.skip("the room for its memory in libvirt's memory_backing_dir");
        }
        return;
    };
    let size_kib = |page: Element<'_>| kib(page, page.attribute("size")?);
    match huge.children_named("page").collect::<Vec<_>>()[..] {
        [] => vm.need_huge_pages(None, vm.sizes.max_memory_mib),
        [page] if page.attribute("nodeset").is_none() => {
            vm.need_huge_pages(size_kib(page), vm.sizes.max_memory_mib)
        }
        ref pages => {
            pages.iter().for_each(|page| vm.need_huge_pages(size_kib(*page), 1));
            vm.skip("the number of huge pages for each NUMA cell");
        }
    }
}

fn device(device: Element<'_>, vm: &mut VmDefinition) {
    let kind = device.attribute("type").unwrap_or_default();
    for part in device.descendants() {
        let secret = match part.name() {
            "secret" => part.attribute("uuid").or(part.attribute("usage")),
            "encryption" => part.attribute("secret"),
            _ => None,
        };
        vm.needs.extend(secret.map(|key| Requirement::Secret(key.to_owned())));
        part.attribute("rendernode").into_iter().for_each(|path| vm.need_file(path));
    }
    attribute(device, "rom", "file").into_iter().for_each(|path| vm.need_file(path));
    match device.name() {
        "disk" if kind == "nvme" => vm.pass_through(kind),
        "disk" => disk(device, vm),
        "interface" => interface(device, kind, vm),
        "hostdev" => vm.pass_through(kind),
        "serial" | "parallel" if kind == "dev" => vm.pass_through(device.name()),
        "smartcard" if device.attribute("mode") != Some("passthrough") => vm.pass_through("smart card"),
        "serial" | "parallel" | "console" | "channel" | "redirdev" | "smartcard" => stream(device, kind, vm),
        "input" if matches!(kind, "evdev" | "passthrough") => vm.pass_through("input"),
        "tpm" if vm.firmware_state.tpm.is_some() => {}
        "tpm" => tpm(device, vm),
        "filesystem" => {
            let folder = attribute(device, "source", "dir");
            vm.devices.extend(folder.map(|folder| format!("the folder {folder}")));
            folder.into_iter().for_each(|folder| vm.need_path(PathRole::Folder, folder));
            let helpers = [attribute(device, "binary", "path"), attribute(device, "source", "socket")];
            helpers.into_iter().flatten().for_each(|path| vm.need_file(path));
            vm.forbid_migration("it mounts a folder of its host");
        }
        "graphics" => graphics(device, kind, vm),
        "emulator" => vm.need_file(device.text().trim()),
        name => other_device(device, name, kind, vm),
    }
}

fn other_device(device: Element<'_>, name: &str, kind: &str, vm: &mut VmDefinition) {
    match (name, device.child("backend"), device.child("source")) {
        ("video", ..) if device.descendants().any(|one| one.attribute("accel3d") == Some("yes")) => {
            vm.forbid_migration("it has 3D acceleration");
        }
        ("shmem", ..) => {
            attribute(device, "server", "path").into_iter().for_each(|path| vm.need_file(path));
            if device.attribute("role") != Some("master") {
                vm.forbid_migration("it shares memory with its host");
            }
        }
        ("rng", Some(backend), _) if backend.attribute("model") == Some("egd") => {
            stream(backend, backend.attribute("type").unwrap_or_default(), vm);
        }
        ("rng", Some(backend), _) => vm.need_file(backend.text().trim()),
        ("memory", _, Some(source)) => {
            // The file of an NVDIMM holds its content, like a disk.
            match text_of(source, "path") {
                Some(path) if path.starts_with("/dev/") => vm.pass_through("NVDIMM"),
                path => path.into_iter().for_each(|path| vm.need_path(PathRole::Disk, &path)),
            }
            vm.needs
                .extend(text_of(source, "nodemask").as_deref().and_then(highest).map(Requirement::NumaNode));
            if source.child("pagesize").is_some() {
                vm.skip("the huge pages of its memory modules");
            }
        }
        ("vsock", ..) if attribute(device, "cid", "auto") != Some("yes") => {
            vm.claims
                .extend(attribute(device, "cid", "address").map(|cid| format!("the vsock address {cid}")));
        }
        ("lease", ..) => attribute(device, "target", "path").into_iter().for_each(|path| vm.need_file(path)),
        ("audio", ..) if !matches!(kind, "none" | "spice") => vm.skip(format!("the host's audio ({kind})")),
        ("video" | "rng" | "memory" | "vsock" | "audio" | "input", ..) => {}
        _ if is_in(PORTABLE_DEVICES, name) => {}
        _ => vm.skip(format!("<{name}>")),
    }
}

fn disk(disk: Element<'_>, vm: &mut VmDefinition) {
    for base in chain_of(disk) {
        if base.starts_with('/') {
            vm.need_path(PathRole::Base, &base);
        } else {
            vm.skip(format!("the backing file {base}"));
        }
    }
    let Some(source) = disk.child("source") else { return };
    let helpers =
        [attribute(source, "config", "file"), attribute(source, "host", "socket"), source.attribute("path")];
    helpers.into_iter().flatten().for_each(|path| vm.need_file(path));
    let format = attribute(disk, "driver", "type").filter(|format| IMMOVABLE_FORMATS.contains(format));
    if let Some(format) = format {
        vm.forbid_migration(&format!("it has an image in the format {format}"));
    } else if disk.child("transient").is_some() {
        vm.forbid_migration("it has a transient disk");
    }
}

fn interface(card: Element<'_>, kind: &str, vm: &mut VmDefinition) {
    let source = |name| attribute(card, "source", name).map(str::to_owned);
    let mac = attribute(card, "mac", "address").map(str::to_lowercase);
    let link = source("bridge").or(source("dev")).filter(|_| kind != "vdpa");
    let need = source("network").map(Requirement::Network).or(link.map(Requirement::Bridge));
    let place = need.as_ref().map(|need| format!(" on {}", need.subject())).unwrap_or_default();
    vm.devices.extend(mac.as_ref().map(|mac| format!("the network card {mac}{place}")));
    vm.macs.extend(mac);
    vm.needs.extend(need);
    vm.needs.extend(attribute(card, "filterref", "filter").map(|name| Requirement::Filter(name.to_owned())));
    let files = [("script", "path"), ("downscript", "path"), ("backend", "tap"), ("backend", "vhost")];
    files
        .into_iter()
        .filter_map(|(child, name)| attribute(card, child, name))
        .for_each(|path| vm.need_file(path));
    let is_own = |name: &&str| !GENERATED_NAMES.iter().any(|start| name.starts_with(start));
    if let Some(name) = attribute(card, "target", "dev").filter(is_own) {
        vm.claims.insert(format!("the network device {name}"));
        vm.needs.extend(
            (attribute(card, "target", "managed") == Some("no"))
                .then(|| Requirement::Bridge(name.to_owned())),
        );
    }
    if attribute(card, "backend", "type") == Some("passt") {
        vm.needs.insert(Requirement::Program("passt".to_owned()));
    }
    match kind {
        "hostdev" | "vdpa" => vm.pass_through("network"),
        "vhostuser" => endpoint(source("path").as_deref(), source("mode").as_deref() == Some("server"), vm),
        "server" => {
            source("address").into_iter().for_each(|address| vm.need_address(&address));
            source("port").into_iter().for_each(|port| vm.claim_port(&port));
        }
        "client" | "udp" | "mcast" => vm.skip(format!("the network connection of the type {kind}")),
        _ if card.child("portForward").is_some() => vm.skip("its forwarded ports"),
        _ => {}
    }
}

/// Records a Unix socket that QEMU creates or connects to.
fn endpoint(path: Option<&str>, is_server: bool, vm: &mut VmDefinition) {
    match path.filter(|path| !LIBVIRT_FOLDERS.iter().any(|folder| path.starts_with(folder))) {
        Some(path) if is_server => {
            vm.need_folder_of(path);
            vm.claims.insert(format!("the socket {path}"));
        }
        Some(path) => vm.need_file(path),
        None => {}
    }
}

/// Records the host's end of a character device.
fn stream(device: Element<'_>, kind: &str, vm: &mut VmDefinition) {
    attribute(device, "log", "file").into_iter().for_each(|path| vm.need_folder_of(path));
    for source in device.children_named("source") {
        let (path, is_server) = (source.attribute("path"), source.attribute("mode") == Some("bind"));
        match kind {
            "unix" => endpoint(path, is_server, vm),
            "file" => path.into_iter().for_each(|path| vm.need_folder_of(path)),
            "dev" => path.into_iter().for_each(|path| vm.need_file(path)),
            "pipe" => vm.skip(format!("the pipe {}", path.unwrap_or_default())),
            "tcp" | "udp" if is_server => {
                source.attribute("host").into_iter().for_each(|address| vm.need_address(address));
                source.attribute("service").into_iter().for_each(|port| vm.claim_port(port));
            }
            "tcp" | "udp" => {
                vm.skip(format!("the connection to {}", source.attribute("host").unwrap_or("localhost")))
            }
            _ => {}
        }
    }
}

fn tpm(device: Element<'_>, vm: &mut VmDefinition) {
    let Some(backend) = device.child("backend").filter(|one| one.attribute("type") == Some("emulator"))
    else {
        return vm.pass_through("TPM");
    };
    match attribute(backend, "source", "path") {
        Some(file) if attribute(backend, "source", "type") == Some("file") => {
            vm.need_path(PathRole::Tpm, file.rsplit_once('/').map_or(file, |(folder, _)| folder));
        }
        folder => vm.need_path(PathRole::Tpm, folder.unwrap_or(TPM_FOLDER)),
    }
    vm.needs.extend([Requirement::Program("swtpm".to_owned()), Requirement::TpmMigration]);
}

fn graphics(device: Element<'_>, kind: &str, vm: &mut VmDefinition) {
    endpoint(device.attribute("socket"), true, vm);
    device.attribute("listen").into_iter().for_each(|address| vm.need_address(address));
    for listen in device.children_named("listen") {
        match listen.attribute("type") {
            Some("address") => {
                listen.attribute("address").into_iter().for_each(|address| vm.need_address(address))
            }
            Some("network") => {
                vm.needs.extend(listen.attribute("network").map(|name| Requirement::Network(name.to_owned())))
            }
            _ => endpoint(listen.attribute("socket"), true, vm),
        }
    }
    if device.attribute("autoport") != Some("yes") {
        ["port", "tlsPort", "websocket"]
            .into_iter()
            .filter_map(|name| device.attribute(name))
            .for_each(|port| vm.claim_port(port));
    }
    if kind == "egl-headless" || attribute(device, "gl", "enable") == Some("yes") {
        vm.forbid_migration("it has 3D acceleration");
    } else if !matches!(kind, "vnc" | "spice") {
        vm.skip(format!("the display of the type {kind}"));
    }
}
