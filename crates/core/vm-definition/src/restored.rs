//! Turns the definition in a backup into that of a restored VM.
//!
//! A backup names the disks that its VM had. By now they may belong to the running original or to another VM, and anyone who can write
//! to the repository can name any file of a host. So a restored VM gets only its new disks. Other files and devices of the host are
//! left out or refused, unless the cluster has given them to this VM already. Otherwise a restore could write to a disk in use.

use std::collections::{BTreeMap, BTreeSet};

use hafen_cib::{Document, Element, NodeId};
use hafen_vm_config::XlConfig;

use crate::disk::source_of;
use crate::domain::{attribute, devices, parse};
use crate::tree::{add, ensure};
use crate::{
    Disk, DiskFormat, FirmwareState, Hypervisor, IdentitySeed, PathRole, Requirement, VlanBridge,
    VmDefinition, is_cloud_init_volume, xl,
};

/// The beginning of the name of a domain that a test restore boots.
pub const TEST_RESTORE_PREFIX: &str = "hafen-test-restore-";

/// The beginnings of the paths of emulators, firmware and boot loaders.
const SYSTEM_FILES: &str = "/usr/bin/qemu-system- /usr/bin/kvm /usr/share/OVMF/ /usr/share/ovmf/ /usr/share/qemu/ /usr/share/seabios/ \
    /usr/lib/ipxe/ /usr/lib/xen /usr/libexec/xen /usr/lib/grub-xen/ /usr/lib/hafen/pygrub-restricted /usr/bin/pygrub /dev/urandom /dev/random";
/// The elements of a domain and the devices that reach the host only through a path.
const SECTIONS: &str = "name uuid genid title description metadata memory currentMemory maxMemory memtune memoryBacking vcpu vcpus cputune \
    numatune iothreads iothreadids defaultiothread cpu os sysinfo features clock pm perf on_poweroff on_reboot on_crash on_lockfailure \
    bootloader resource blkiotune devices";
const DEVICES: &str =
    "emulator controller sound hub memballoon watchdog panic iommu redirfilter video vsock crypto";
const PATH_ATTRIBUTES: &str = "file path dir socket template rendernode";
const PATH_ELEMENTS: &str = "kernel initrd dtb shim loader table bootloader emulator backend path";
/// The children of a `<disk>` that describe only what the guest sees.
const DISK_PARTS: &str = "driver target address alias boot serial wwn vendor product iotune blockio geometry";
const CLOUD_INIT_NAMESPACE: &str = "urn:hafen:cloud-init:1";
const GUEST_NAMESPACE: &str = "urn:hafen:guest:1";

fn is_in(list: &str, name: &str) -> bool {
    list.split_whitespace().any(|one| one == name)
}

/// The storage and the networks that a restored VM gets.
#[derive(Debug, Clone, Default)]
pub struct RestorePlan {
    /// The new file or volume of each disk, by its name in the guest.
    pub disks: BTreeMap<String, (String, DiskFormat)>,
    pub firmware: FirmwareState,
    /// Pairs of an old and a new bridge or network.
    pub bridges: Vec<(String, String)>,
    /// The files that the VM may read, such as the cluster's CD images.
    pub readable: BTreeSet<String>,
    /// The VM that is replaced. The devices that it has unchanged stay.
    pub replaced: Option<VmDefinition>,
    /// Whether the user accepts all files and devices of the host that the definition names, except disks.
    pub is_trusted: bool,
}

/// A restored definition, and how it differs from the one in the backup.
#[derive(Debug, Clone)]
pub struct RestoredDefinition {
    pub definition: VmDefinition,
    /// Descriptions of the parts that it lacks.
    pub left_out: Vec<String>,
    /// The host's files and devices that it still names, and that nobody has accepted. It must not be used unless this is empty.
    pub untrusted: BTreeSet<String>,
}

impl RestorePlan {
    fn may_read(&self, path: &str) -> bool {
        let is_system = SYSTEM_FILES.split_whitespace().any(|start| path.starts_with(start));
        self.is_trusted || self.readable.contains(path) || is_system && !path.contains("..")
    }

    /// Returns the new name of a bridge. A VLAN follows its bridge.
    fn bridge(&self, old: &str) -> String {
        let mapped = |old: &str| self.bridges.iter().find(|(from, _)| from == old).map(|(_, to)| to.clone());
        let tagged = || {
            let vlan = VlanBridge::of(old)?;
            Some(VlanBridge { bridge: mapped(&vlan.bridge)?, ..vlan }.name())
        };
        mapped(old).or_else(tagged).unwrap_or_else(|| old.to_owned())
    }
}

/// An edit of libvirt's XML. It reads the old tree, and changes a copy.
struct Rewrite<'a> {
    plan: &'a RestorePlan,
    new: Document,
    /// The sections and devices of the replaced VM, as XML.
    known: BTreeSet<String>,
    left_out: Vec<String>,
    has_cloud_init: bool,
    has_tpm: bool,
}

impl Rewrite<'_> {
    fn is_accepted(&self, element: Element<'_>) -> bool {
        self.plan.is_trusted || self.known.contains(&element.to_xml_compact())
    }

    fn keep_children(&mut self, parent: Element<'_>, is_kept: impl Fn(&str) -> bool) {
        parent.children().filter(|one| !is_kept(one.name())).for_each(|one| self.new.remove(one.node()));
    }

    fn leave_out(&mut self, element: Element<'_>, what: String) {
        self.new.remove(element.node());
        self.left_out.push(what);
    }

    fn set_source(&mut self, disk: Element<'_>, path: Option<&str>, format: DiskFormat) {
        let node = disk.node();
        self.keep_children(disk, |name| is_in(DISK_PARTS, name));
        let is_device = path.is_some_and(|path| path.starts_with("/dev/"));
        self.new.set_attribute(node, "type", if is_device { "block" } else { "file" });
        for name in ["rawio", "sgio", "snapshot"] {
            self.new.remove_attribute(node, name);
        }
        if disk.attribute("device") == Some("lun") {
            self.new.set_attribute(node, "device", "disk");
        }
        let driver = ensure(&mut self.new, node, "driver", &[("type", format.to_string().as_str())]);
        if format == DiskFormat::Raw {
            self.new.clear(driver);
            self.new.remove_attribute(driver, "discard_no_unref");
        }
        if format == DiskFormat::Qcow2 || !is_device {
            self.new.set_attribute(driver, "name", "qemu");
        }
        if let Some(path) = path {
            add(&mut self.new, node, "source", &[(if is_device { "dev" } else { "file" }, path)]);
        }
    }

    fn disk(&mut self, disk: Element<'_>) {
        let (plan, target) = (self.plan, attribute(disk, "target", "dev").unwrap_or_default());
        if let Some((path, format)) = plan.disks.get(target) {
            if disk.descendants().any(|one| one.name() == "encryption") {
                self.left_out.push(format!("the encryption of {target}"));
            }
            return self.set_source(disk, Some(path), *format);
        }
        let is_shared = Disk::read(disk).is_some_and(|one| !one.is_exclusive());
        if is_shared && self.known.contains(&disk.to_xml_compact()) {
            return;
        }
        let (source, is_cd) = (source_of(disk), disk.attribute("device") == Some("cdrom"));
        let kept = match source.as_deref() {
            // The agent replaces the path of the first one with that of the VM's own volume.
            Some(path) if is_cloud_init_volume(path) => !std::mem::replace(&mut self.has_cloud_init, true),
            Some(path) => is_cd && path.starts_with('/') && plan.may_read(path),
            None => false,
        };
        if !is_cd && !kept {
            return self.leave_out(disk, format!("the disk {target}, which is not in the backup"));
        }
        self.left_out.extend(source.iter().filter(|_| !kept).map(|path| format!("the CD {path}")));
        self.set_source(disk, source.as_deref().filter(|_| kept), DiskFormat::Raw);
        add(&mut self.new, disk.node(), "readonly", &[]);
    }

    fn tpm(&mut self, tpm: Element<'_>) {
        let is_first = !std::mem::replace(&mut self.has_tpm, true);
        let kind = attribute(tpm, "backend", "type");
        match tpm.child("backend") {
            Some(_) if is_first && self.plan.firmware.tpm.is_some() => {}
            Some(_) if kind != Some("external") && self.known.contains(&tpm.to_xml_compact()) => {}
            Some(backend) if is_first && kind == Some("emulator") => {
                self.keep_children(backend, |name| name != "source");
            }
            Some(_) if kind == Some("passthrough") && self.plan.is_trusted => {}
            _ => self.leave_out(tpm, "the host's TPM".to_owned()),
        }
    }

    /// Detaches a serial port or a channel from the host's files and sockets.
    fn stream(&mut self, device: Element<'_>, kind: &str) {
        self.keep_children(device, |name| {
            !is_in("source log", name) || kind == "spiceport" && name == "source"
        });
        let is_agent = kind == "unix" && device.name() == "channel";
        if !is_agent && !is_in("pty null spicevmc spiceport qemu-vdagent", kind) {
            self.new.set_attribute(device.node(), "type", "pty");
            self.left_out.push(format!("the connection of a <{}> to the host", device.name()));
        }
    }

    fn device(&mut self, device: Element<'_>) {
        let (name, kind) = (device.name(), device.attribute("type").unwrap_or_default());
        for source in device.children_named("source").filter(|_| name == "interface") {
            for key in ["bridge", "network", "dev"] {
                let Some(old) = source.attribute(key) else { continue };
                self.new.set_attribute(source.node(), key, &self.plan.bridge(old));
            }
        }
        match name {
            "disk" => self.disk(device),
            "tpm" => self.tpm(device),
            _ if self.is_accepted(device) || is_in(DEVICES, name) => {}
            "interface" if is_in("bridge network direct user", kind) => {
                self.keep_children(device, |name| !is_in("script downscript backend portForward", name));
            }
            "serial" | "console" | "parallel" | "channel" | "redirdev" => self.stream(device, kind),
            "graphics" if is_in("vnc spice", kind) => {
                for one in device.descendants().chain([device]) {
                    self.new.remove_attribute(one.node(), "socket");
                }
            }
            "input" if is_in("tablet mouse keyboard", kind) => {}
            "audio" if is_in("none spice", kind) => {}
            "rng" if device.children_named("backend").all(|one| one.attribute("model") != Some("egd")) => {}
            "memory" if device.descendants().all(|one| one.name() != "path") => {}
            _ => self.leave_out(device, format!("the device <{name}>, which uses the host")),
        }
    }

    fn section(&mut self, section: Element<'_>) {
        match section.name() {
            "devices" => section.children().for_each(|one| self.device(one)),
            "metadata" => {
                let describes_files = |(name, value): (&str, &str)| {
                    name.starts_with("xmlns")
                        && value.starts_with("urn:hafen:")
                        && ![CLOUD_INIT_NAMESPACE, GUEST_NAMESPACE].contains(&value)
                };
                let stale = section.children().filter(|one| one.attributes().any(describes_files));
                stale.for_each(|one| self.new.remove(one.node()));
            }
            "os" => {
                let own = self.plan.replaced.as_ref().and_then(|vm| vm.nvram.clone());
                let is_own = |nvram: &Element<'_>| {
                    nvram.children().next().is_none() && own.as_deref() == Some(nvram.text().trim())
                };
                for nvram in section.children_named("nvram").filter(|one| !is_own(one)) {
                    self.new.clear(nvram.node());
                    self.new.remove_attribute(nvram.node(), "type");
                }
                for loader in section.children_named("loader").filter(|one| !one.text().trim().is_empty()) {
                    self.new.set_attribute(loader.node(), "readonly", "yes");
                }
            }
            name if is_in(SECTIONS, name) || self.is_accepted(section) => {}
            // libvirt gives each run a label of its own.
            "seclabel" => self.new.remove(section.node()),
            name => self.leave_out(section, format!("the element <{name}>")),
        }
    }

    /// Returns the paths that the new tree names without the right to. Disks and TPMs have been rewritten.
    fn untrusted(&self) -> BTreeSet<String> {
        let root = self.new.root();
        let sections = root.children().filter(|one| !is_in("devices metadata", one.name()));
        let parts = sections.chain(devices(root).filter(|one| !is_in("disk tpm", one.name())));
        let mut paths = BTreeSet::new();
        for part in parts.filter(|one| !self.is_accepted(*one)) {
            for one in part.descendants().chain([part]) {
                let named = one.attributes().filter(|(name, _)| is_in(PATH_ATTRIBUTES, name));
                paths.extend(named.map(|(_, path)| path.to_owned()));
                paths.extend(is_in(PATH_ELEMENTS, one.name()).then(|| one.text().trim().to_owned()));
            }
        }
        paths.retain(|path| !path.is_empty() && path != "pygrub" && !self.plan.may_read(path));
        paths
    }
}

fn restored_domain(vm: &VmDefinition, plan: &RestorePlan) -> Result<RestoredDefinition, String> {
    let old = parse(&vm.text)?;
    let replaced = plan.replaced.as_ref().map(|vm| parse(&vm.text)).transpose()?;
    let parts = replaced.iter().flat_map(|one| one.root().children().chain(devices(one.root())));
    let known = parts.map(Element::to_xml_compact).collect();
    let mut rewrite = Rewrite {
        plan,
        new: old.clone(),
        known,
        left_out: Vec::new(),
        has_cloud_init: false,
        has_tpm: false,
    };
    old.root().children().for_each(|section| rewrite.section(section));
    let untrusted = rewrite.untrusted();
    plan.firmware.write(&mut rewrite.new, &vm.name);
    let definition = VmDefinition::parse(&rewrite.new.to_xml())?;
    Ok(RestoredDefinition { definition, left_out: rewrite.left_out, untrusted })
}

fn xl_disks(vm: &VmDefinition, plan: &RestorePlan, left_out: &mut Vec<String>) -> Vec<String> {
    let replaced = plan.replaced.as_ref().map(|vm| XlConfig::parse(&vm.text));
    let known = replaced.as_ref().map(|config| config.values("disk")).unwrap_or_default();
    let mut all = Vec::new();
    for text in XlConfig::parse(&vm.text).values("disk") {
        let Some(disk) = xl::disk(text) else {
            let is_empty_drive = text.contains("cdrom") && !text.contains('/') && !text.contains("script");
            all.extend(is_empty_drive.then(|| text.to_owned()));
            continue;
        };
        let Disk { target, source, .. } = &disk;
        match plan.disks.get(target) {
            Some((path, format)) => {
                all.push(format!("vdev={target},format={format},access=rw,target={path}"))
            }
            None if !disk.is_exclusive() && known.contains(&text) => all.push(text.to_owned()),
            None if disk.role == PathRole::Iso && source.starts_with('/') && plan.may_read(source) => {
                all.push(format!("vdev={target},format=raw,access=ro,devtype=cdrom,target={source}"));
            }
            None => left_out.push(format!("the drive {target}, which is not in the backup")),
        }
    }
    all.extend(vm.cloud_init_path().map(|path| format!("vdev=xvdz,format=raw,access=ro,target={path}")));
    all
}

/// xl has no structure that could be trimmed, so whatever refers to the host is reported.
fn restored_xl(vm: &VmDefinition, plan: &RestorePlan) -> Result<RestoredDefinition, String> {
    let (mut config, mut left_out) = (XlConfig::parse(&vm.text), Vec::new());
    let card = |card: &str| {
        let option = |part: &str| match part.split_once('=') {
            Some((key, old)) if key.trim() == "bridge" => format!("bridge={}", plan.bridge(old.trim())),
            _ => part.to_owned(),
        };
        card.split(',').map(option).collect::<Vec<_>>().join(",")
    };
    let cards = xl::list(config.values("vif").into_iter().map(card));
    config =
        config.with("vif", &cards).with("disk", &xl::list(xl_disks(vm, plan, &mut left_out).into_iter()));
    let before = plan.replaced.clone().unwrap_or_default();
    let old = XlConfig::parse(&before.text);
    let is_unusual = |key: &&str| match config.value(key).filter(|_| config.values(key) != old.values(key)) {
        None => false,
        Some(_) if *key == "bootloader_args" => true,
        Some(value) if *key == "firmware" => value.contains('/') && !value.starts_with('/'),
        Some(value) if *key == "bootloader" => value != "pygrub" && !value.starts_with('/'),
        Some(value) => config.value("bootloader").is_none() && !value.starts_with('/'),
    };
    let keys = ["bootloader", "bootloader_args", "firmware", "kernel", "ramdisk"].into_iter();
    let mut untrusted: BTreeSet<String> = keys.filter(is_unusual).map(str::to_owned).collect();
    let definition = VmDefinition::parse(&config.into_text())?;
    untrusted.extend(definition.unchecked.difference(&before.unchecked).cloned());
    untrusted.extend(definition.needs.difference(&before.needs).filter_map(|need| match need {
        Requirement::Path(_, path) if plan.disks.values().any(|(own, _)| own == path) => None,
        Requirement::Path(PathRole::File | PathRole::Iso, path) if plan.may_read(path) => None,
        Requirement::Path(_, path) => Some(path.clone()),
        Requirement::Device(kind) => Some(format!("a {kind} device")),
        _ => None,
    }));
    untrusted.retain(|_| !plan.is_trusted);
    Ok(RestoredDefinition { definition, left_out, untrusted })
}

/// Removes all that connects a domain to a network, or reserves a part of its host.
fn isolate(document: &mut Document) {
    let old = document.clone();
    let root = old.root();
    let is_cloud_init = |one: &Element<'_>| source_of(*one).as_deref().is_some_and(is_cloud_init_volume);
    let sections = root.children().filter(|one| is_in("cputune numatune memoryBacking resource", one.name()));
    let cards = devices(root).filter(|one| is_in("interface vsock", one.name()) || is_cloud_init(one));
    let unused: Vec<NodeId> = sections.chain(cards).map(Element::node).collect();
    unused.into_iter().for_each(|node| document.remove(node));
    crate::domain::set_metadata(document, CLOUD_INIT_NAMESPACE, None);
    for one in root.children().chain(devices(root)) {
        let (node, names) = match one.name() {
            "vcpu" => (one.node(), "cpuset placement"),
            "tpm" => (one.child("backend").unwrap_or(one).node(), "persistent_state"),
            "graphics" => {
                document.clear(one.node());
                add(document, one.node(), "listen", &[("type", "none")]);
                (one.node(), "port tlsPort websocket autoport listen")
            }
            // An installer that boots says nothing about the backup.
            "disk" if one.attribute("device") == Some("cdrom") && !is_cloud_init(&one) => {
                one.children_named("source").for_each(|source| document.remove(source.node()));
                continue;
            }
            _ => continue,
        };
        for name in names.split_whitespace() {
            document.remove_attribute(node, name);
        }
    }
}

impl VmDefinition {
    /// Returns this definition out of a backup with new storage. Its name, UUID and MAC addresses stay.
    pub fn restored(&self, plan: &RestorePlan) -> Result<RestoredDefinition, String> {
        match self.hypervisor {
            Hypervisor::Xl => restored_xl(self, plan),
            _ => restored_domain(self, plan),
        }
    }

    /// Returns a restored definition for a test: with an identity of its own, and without any network.
    pub fn isolated(&self, name: &str, identities: IdentitySeed) -> Result<Self, String> {
        self.with_tree(isolate)?.cloned(name, &[], identities)
    }
}

#[cfg(test)]
mod tests;
