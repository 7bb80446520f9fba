//! Everything in an xl configuration that refers to the host, key by key as in xl.cfg(5).

use hafen_vm_config::XlConfig;

use crate::requirements::highest;
use crate::xl::option;
use crate::{PathRole, Requirement, VmDefinition};

const SCRIPTS_FOLDER: &str = "/etc/xen/scripts";
/// The port of VNC's display 0.
const VNC_PORT: u32 = 5900;
/// The keys whose values are files of the host.
const FILES: &str = "bootloader firmware pvshim_path device_tree bios_path_override acpi_firmware smbios_firmware device_model_override \
    stubdomain_kernel stubdomain_ramdisk";
/// The keys that pass hardware through, each with its kind.
const DEVICES: [(&str, &str); 6] = [
    ("pci", "pci"),
    ("usbdev", "usb"),
    ("dtdev", "platform"),
    ("ioports", "I/O port"),
    ("iomem", "I/O memory"),
    ("irqs", "interrupt"),
];
/// The keys that refer to something that is not checked on the hosts.
const UNCHECKED: &str = "seclabel init_seclabel device_model_stubdomain_seclabel vtpm pvcalls channel vdispl vsnd vkb virtio cpuid \
    device_model_args device_model_args_pv device_model_args_hvm device_model_user display";

pub(crate) fn read(config: &XlConfig, vm: &mut VmDefinition) {
    vm.needs.insert(Requirement::HostCpu);
    vm.needs.extend((!config.is_pv()).then_some(Requirement::XenHvm));
    FILES.split_whitespace().filter_map(|key| config.value(key)).for_each(|path| vm.need_file(path));
    // With a boot loader, these are paths in the guest. xl ignores the kernel that xm needed for HVM guests.
    let direct = ["kernel", "ramdisk"].into_iter().filter_map(|key| config.value(key));
    let is_used = |path: &&str| {
        config.value("bootloader").is_none() && (config.is_pv() || !path.ends_with("/hvmloader"))
    };
    direct.filter(is_used).for_each(|path| vm.need_file(path));
    config.values("vif").into_iter().for_each(|card| network_card(card, vm));
    for key in ["cpus", "cpus_soft"] {
        pinning(&config.values(key).join(","), vm);
    }
    let nodes = config.values("vnuma").into_iter().filter_map(|one| option(one, "pnode")?.parse().ok());
    vm.needs.extend(nodes.map(Requirement::NumaNode));
    DEVICES.iter().filter(|(key, _)| config.value(key).is_some()).for_each(|(_, kind)| vm.pass_through(kind));
    if config.values("usbdevice").iter().any(|one| one.starts_with("host:")) {
        vm.pass_through("usb");
    }
    for port in config.values("serial") {
        match port.strip_prefix("file:") {
            Some(path) => vm.need_folder_of(path),
            None if port.starts_with("/dev/") => vm.pass_through("serial"),
            None if port.contains(':') => vm.skip(format!("the serial port {port}")),
            None => {}
        }
    }
    for share in config.values("p9") {
        option(share, "path").into_iter().for_each(|folder| vm.need_path(PathRole::Folder, folder));
        vm.forbid_migration("it mounts a folder of its host");
    }
    if config.value("nomigrate").is_some_and(|value| value != "0") {
        vm.forbid_migration("it has nomigrate set");
    }
    screen(|key| config.value(key), vm);
    config.values("vfb").into_iter().for_each(|one| screen(|key| option(one, key), vm));
    UNCHECKED.split_whitespace().filter(|key| config.value(key).is_some()).for_each(|key| vm.skip(key));
    if let Some(pool) = config.value("pool").filter(|pool| *pool != "Pool-0") {
        vm.skip(format!("the CPU pool {pool}"));
    }
}

fn network_card(card: &str, vm: &mut VmDefinition) {
    vm.macs.extend(option(card, "mac").map(str::to_lowercase));
    vm.claims.extend(option(card, "vifname").map(|name| format!("the network device {name}")));
    if let Some(domain) = option(card, "backend").filter(|domain| !matches!(*domain, "0" | "Domain-0")) {
        return vm.skip(format!("the network of the driver domain {domain}"));
    }
    let script = option(card, "script");
    match (script.and_then(|path| path.rsplit('/').next()), option(card, "bridge")) {
        (None | Some("vif-bridge" | "vif-openvswitch"), None) => {
            vm.needs.insert(Requirement::DefaultBridge);
        }
        (None | Some("vif-bridge"), Some(bridge)) => {
            vm.needs.insert(Requirement::Bridge(bridge.to_owned()));
        }
        // VLAN ids follow the bridge's name.
        (Some("vif-openvswitch"), Some(bridge)) => {
            vm.needs.extend(bridge.split(['.', ':']).next().map(|name| Requirement::Bridge(name.to_owned())));
        }
        (Some("vif-route" | "vif-nat"), _) => {
            vm.needs.extend(
                option(card, "gatewaydev")
                    .or(option(card, "netdev"))
                    .map(|name| Requirement::Bridge(name.to_owned())),
            );
        }
        (Some(name), _) => {
            vm.need_file(
                &script
                    .filter(|path| path.starts_with('/'))
                    .map_or(format!("{SCRIPTS_FOLDER}/{name}"), str::to_owned),
            );
            vm.skip(format!("the network of the script {name}"));
        }
    }
}

/// Records the needs of a pinning list such as `0-3,^2,nodes:1`.
fn pinning(list: &str, vm: &mut VmDefinition) {
    let (nodes, cpus): (Vec<&str>, Vec<&str>) =
        list.split(',').map(str::trim).partition(|part| part.starts_with("node"));
    vm.needs.extend(highest(&cpus.join(",")).map(Requirement::CpuNumber));
    vm.needs
        .extend(nodes.iter().filter_map(|part| highest(part.split_once(':')?.1)).map(Requirement::NumaNode));
}

fn screen<'a>(value: impl Fn(&str) -> Option<&'a str>, vm: &mut VmDefinition) {
    // `vnclisten` is ADDRESS[:DISPLAY].
    let listen =
        value("vnclisten").map(|text| match text.split_once(':').filter(|(_, rest)| !rest.contains(':')) {
            Some((address, display)) => (address, Some(display)),
            None => (text, None),
        });
    listen
        .map(|(address, _)| address)
        .into_iter()
        .chain(value("spicehost"))
        .for_each(|address| vm.need_address(address));
    let display = value("vncdisplay")
        .or(listen.and_then(|(_, display)| display))
        .and_then(|text| text.parse::<u16>().ok());
    if let Some(display) = display.filter(|_| value("vncunused") == Some("0")) {
        vm.claim_port(&(VNC_PORT + u32::from(display)).to_string());
    }
    ["spiceport", "spicetls_port"].into_iter().filter_map(&value).for_each(|port| vm.claim_port(port));
}
