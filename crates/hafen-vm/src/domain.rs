//! libvirt's domain XML: reading and changing what the cluster cares about. All else stays as it is.

use hafen_cib::{Document, Element, NodeId};

use crate::{Disk, Guest, Hypervisor, Identities, Need, Role, Sizes};

const NVRAM_FOLDER: &str = "/var/lib/libvirt/qemu/nvram";
const TPM_FOLDER: &str = "/var/lib/libvirt/swtpm";

fn parse(text: &str) -> Result<Document, String> {
    Document::parse(text).map_err(|error| error.to_string())
}

fn text_of(parent: Element<'_>, name: &str) -> Option<String> {
    Some(parent.child(name)?.text().trim().to_owned()).filter(|text| !text.is_empty())
}

fn attribute<'a>(parent: Element<'a>, child: &str, name: &str) -> Option<&'a str> {
    parent.child(child)?.attribute(name).filter(|value| !value.is_empty())
}

fn devices(domain: Element<'_>) -> impl Iterator<Item = Element<'_>> {
    domain.children_named("devices").flat_map(Element::children)
}

fn mib(element: Element<'_>, number: &str) -> Option<u64> {
    let unit = element.attribute("unit").unwrap_or("k").to_ascii_lowercase();
    let power = u32::try_from("bkmgt".find(unit.chars().next()?)?).ok()?;
    let base: u64 = if unit.len() == 2 { 1000 } else { 1024 };
    Some(number.trim().parse::<u64>().ok()?.checked_mul(base.pow(power))?.div_ceil(1 << 20))
}

fn sizes(domain: Element<'_>) -> Option<Sizes> {
    let of = |name| domain.child(name).and_then(|element| mib(element, &element.text()));
    let cells = domain.child("cpu").and_then(|cpu| cpu.child("numa")).into_iter().flat_map(Element::children);
    let max_memory_mib = of("memory").or_else(|| {
        cells.filter_map(|cell| mib(cell, cell.attribute("memory")?)).reduce(u64::saturating_add)
    })?;
    let cpus = attribute(domain, "vcpu", "current").map(str::to_owned).or_else(|| text_of(domain, "vcpu"));
    let is_fixed =
        devices(domain).any(|one| one.name() == "memballoon" && one.attribute("model") == Some("none"));
    Some(Sizes {
        memory_mib: of("currentMemory")
            .filter(|mib| !is_fixed && (1..max_memory_mib).contains(mib))
            .unwrap_or(max_memory_mib),
        max_memory_mib,
        cpus: cpus.map_or(Some(1), |cpus| cpus.parse().ok())?,
    })
}

fn source_of(disk: Element<'_>) -> Option<String> {
    let value = |name| attribute(disk, "source", name);
    let host = disk.child("source").and_then(|source| attribute(source, "host", "name")).unwrap_or_default();
    let volume = value("pool").zip(value("volume")).map(|(pool, volume)| format!("{pool}/{volume}"));
    let remote = value("protocol")
        .map(|protocol| format!("{protocol}://{host}/{}", value("name").unwrap_or_default()));
    volume.or(remote).or_else(|| ["file", "dev", "dir"].into_iter().find_map(value).map(str::to_owned))
}

pub(crate) fn read(text: &str) -> Result<Guest, String> {
    let document = parse(text)?;
    let domain = document.root();
    let kind = domain.attribute("type").unwrap_or_default();
    let hypervisor = match (domain.name(), kind) {
        ("domain", "kvm" | "qemu") => Hypervisor::Kvm,
        ("domain", "xen") => Hypervisor::LibvirtXen,
        ("domain", _) => return Err(format!("the domain's type is '{kind}', not kvm, qemu or xen")),
        (other, _) => return Err(format!("it holds <{other}>, not <domain>")),
    };
    let mut guest = Guest {
        hypervisor,
        name: text_of(domain, "name").ok_or("the domain has no <name>")?,
        uuid: text_of(domain, "uuid"),
        sizes: sizes(domain).ok_or("<memory> or <vcpu> holds no whole number")?,
        ..Guest::default()
    };
    if let Some(os) = domain.child("os") {
        read_boot(os, &mut guest);
    }
    if hypervisor == Hypervisor::Kvm {
        let os = |name| domain.child("os").and_then(|os| attribute(os, "type", name)).map(str::to_owned);
        let platform = os("arch").zip(os("machine"));
        guest.needs.extend(platform.map(|(arch, machine)| Need::Machine(kind.to_owned(), arch, machine)));
        guest.needs.extend(domain.child("cpu").and_then(|cpu| cpu_need(cpu, kind)));
    }
    devices(domain).for_each(|device| read_device(device, &mut guest));
    Ok(guest)
}

fn read_boot(os: Element<'_>, guest: &mut Guest) {
    let files = ["kernel", "initrd", "dtb", "loader"].into_iter().filter_map(|name| text_of(os, name));
    guest.needs.extend(files.filter(|path| path.starts_with('/')).map(|path| Need::Path(Role::File, path)));
    guest.nvram = text_of(os, "nvram").or_else(|| source_of(os.child("nvram")?));
    let is_uefi =
        os.attribute("firmware") == Some("efi") || attribute(os, "loader", "type") == Some("pflash");
    if guest.nvram.is_none() && is_uefi && attribute(os, "loader", "stateless") != Some("yes") {
        guest.nvram = Some(format!("{NVRAM_FOLDER}/{}_VARS.fd", guest.name));
    }
    // The file is made at the first start.
    let folder =
        guest.nvram.as_deref().filter(|path| path.starts_with('/')).and_then(|path| path.rsplit_once('/'));
    guest.needs.extend(folder.map(|(folder, _)| Need::Path(Role::Uefi, folder.to_owned())));
}

fn cpu_need(cpu: Element<'_>, kind: &str) -> Option<Need> {
    match cpu.attribute("mode") {
        None | Some("custom") => {
            // These run anywhere, although libvirt lists features of them that many CPUs lack.
            let is_generic = text_of(cpu, "model")?.starts_with("qemu");
            (!is_generic && cpu.attribute("check") != Some("none"))
                .then(|| Need::Cpu(kind.to_owned(), cpu.to_xml_compact()))
        }
        Some(_) => Some(Need::HostCpu),
    }
}

fn read_device(device: Element<'_>, guest: &mut Guest) {
    let kind = device.attribute("type").unwrap_or_default();
    let source = |name| attribute(device, "source", name).map(str::to_owned);
    let secrets = device.descendants().filter(|one| one.name() == "secret");
    guest.needs.extend(
        secrets.filter_map(|one| {
            Some(Need::Secret(one.attribute("uuid").or(one.attribute("usage"))?.to_owned()))
        }),
    );
    let mut passed = None;
    match device.name() {
        "disk" if kind == "nvme" => passed = Some(kind),
        "disk" => read_disk(device, guest),
        "interface" => {
            let mac = attribute(device, "mac", "address").map(str::to_lowercase);
            let need = source("network")
                .map(Need::Network)
                .or_else(|| source("bridge").or(source("dev")).map(Need::Bridge));
            let place = need.as_ref().map(|need| format!(" on {}", need.subject())).unwrap_or_default();
            guest.devices.extend(mac.as_ref().map(|mac| format!("the network card {mac}{place}")));
            guest.macs.extend(mac);
            guest.needs.extend(need);
            passed = (kind == "hostdev").then_some("network");
        }
        "hostdev" => passed = Some(kind),
        "serial" | "parallel" if kind == "dev" => passed = Some(device.name()),
        "input" if matches!(kind, "evdev" | "passthrough") => passed = Some("input"),
        "tpm" if attribute(device, "backend", "type") == Some("emulator") => {
            let own = device.child("backend").and_then(|backend| attribute(backend, "source", "path"));
            guest.needs.insert(Need::Path(Role::Tpm, own.unwrap_or(TPM_FOLDER).to_owned()));
        }
        "tpm" => passed = Some("TPM"),
        "filesystem" => {
            guest.devices.extend(source("dir").map(|folder| format!("the folder {folder}")));
            guest.needs.extend(source("dir").map(|folder| Need::Path(Role::Folder, folder)));
            guest.immovable = Some("it mounts a folder of its host".to_owned());
        }
        _ => {}
    }
    if let Some(kind) = passed {
        let part = format!("the passed-through {kind} device");
        let number = guest.devices.iter().filter(|one| one.starts_with(&part)).count() + 1;
        guest.devices.insert(format!("{part} {number}"));
        guest.needs.insert(Need::Device(kind.to_owned()));
        guest.immovable = Some("it has a passed-through device".to_owned());
    }
}

fn read_disk(disk: Element<'_>, guest: &mut Guest) {
    let role = match (disk.attribute("device"), disk.child("readonly")) {
        (Some("cdrom"), _) => Role::Iso,
        (_, Some(_)) => Role::File,
        _ => Role::Disk,
    };
    let target = attribute(disk, "target", "dev").unwrap_or_default().to_owned();
    guest.disks.extend(source_of(disk).map(|source| Disk {
        target,
        source,
        role,
        is_shareable: disk.child("shareable").is_some(),
    }));
    let bases = disk.descendants().filter(|one| one.name() == "backingStore").filter_map(source_of);
    guest.needs.extend(bases.filter(|path| path.starts_with('/')).map(|path| Need::Path(Role::File, path)));
}

/// Sets the text of a child, which is added if need be.
pub(crate) fn put(document: &mut Document, parent: NodeId, name: &str, text: &str) -> NodeId {
    let known = document.element(parent).child(name).map(Element::node);
    let node = known.unwrap_or_else(|| document.append_element(parent, name));
    document.clear(node);
    document.set_text(node, text);
    node
}

pub(crate) fn resized(guest: &Guest, sizes: Sizes) -> Result<String, String> {
    let mut document = parse(&guest.text)?;
    let root = document.root().node();
    for (name, mib) in [("memory", sizes.max_memory_mib), ("currentMemory", sizes.memory_mib)] {
        let node = put(&mut document, root, name, &mib.to_string());
        document.set_attribute(node, "unit", "MiB");
    }
    if sizes.cpus != guest.sizes.cpus {
        let node = put(&mut document, root, "vcpu", &sizes.cpus.to_string());
        document.remove_attribute(node, "current");
    }
    Ok(document.to_xml())
}

pub(crate) fn cloned(
    guest: &Guest,
    name: &str,
    files: &[(String, String)],
    identities: Identities,
) -> Result<String, String> {
    let old = parse(&guest.text)?;
    let (mut new, root) = (old.clone(), old.root());
    let copy_of = |path: &str| files.iter().find(|(old, _)| old == path).map(|(_, new)| new);
    put(&mut new, root.node(), "name", name);
    put(&mut new, root.node(), "uuid", &identities.uuid());
    if let Some((os, path)) = root.child("os").zip(guest.nvram.as_deref().and_then(copy_of)) {
        let nvram = put(&mut new, os.node(), "nvram", path);
        new.remove_attribute(nvram, "type");
    }
    for (number, element) in (0..).zip(root.descendants()) {
        let (node, Some(parent)) = (element.node(), element.parent()) else { continue };
        match (parent.name(), element.name()) {
            ("interface", "mac") => new.set_attribute(node, "address", &identities.mac(number)),
            ("system", "entry") if element.attribute("name") == Some("uuid") => new.remove(node),
            ("domain", "genid") => new.clear(node),
            // Two guests cannot have one of these. libvirt chooses new ones.
            ("interface", "target")
            | ("virtualport", "parameters")
            | ("backend", "source")
            | ("serial" | "console", "log") => new.remove(node),
            ("channel", "source") if parent.attribute("type") == Some("unix") => new.remove(node),
            ("serial" | "console", "source") if let Some(path) = element.attribute("path") => {
                new.set_attribute(node, "path", &format!("{path}-{name}"));
            }
            ("devices", "graphics") if element.attribute("port").is_some() => {
                new.set_attribute(node, "autoport", "yes")
            }
            ("disk", "source") if let Some(path) = source_of(parent).as_deref().and_then(copy_of) => {
                new.set_attribute(parent.node(), "type", "file");
                new.remove_attribute(node, "dev");
                new.set_attribute(node, "file", path);
            }
            _ => {}
        }
    }
    Ok(new.to_xml())
}

impl Guest {
    /// This domain with the devices and sizes of a running one.
    pub fn with_hardware_of(&self, running: &Self) -> Result<Self, String> {
        let (mut own, live) = (parse(&self.text)?, parse(&running.text)?);
        for name in ["memory", "currentMemory", "vcpu", "vcpus", "iothreads", "iothreadids", "devices"] {
            if let Some(old) = own.root().child(name).map(Element::node) {
                own.remove(old);
            }
            if let Some(element) = live.root().child(name) {
                own.append_copy(own.root().node(), element);
            }
        }
        Self::parse(&own.to_xml())
    }

    /// This domain under another name and UUID.
    pub fn renamed(&self, name: &str, uuid: &str) -> Result<String, String> {
        let old = parse(&self.text)?;
        let (mut new, root) = (old.clone(), old.root());
        put(&mut new, root.node(), "name", name);
        put(&mut new, root.node(), "uuid", uuid);
        let entries = root.children_named("sysinfo").flat_map(Element::descendants);
        entries
            .filter(|entry| entry.attribute("name") == Some("uuid"))
            .for_each(|entry| new.set_text(entry.node(), uuid));
        Ok(new.root().to_xml())
    }
}

/// The XML changed so that libvirt keeps the state of the TPM; nothing if it does already. By default libvirt deletes that state when a
/// domain stops of which it has no definition of its own.
pub fn keeping_tpm_state(xml: &str) -> Option<String> {
    let mut document = parse(xml).ok()?;
    let backends =
        devices(document.root()).filter(|one| one.name() == "tpm").filter_map(|tpm| tpm.child("backend"));
    let forgets = |one: &Element<'_>| {
        one.attribute("type") == Some("emulator") && one.attribute("persistent_state") != Some("yes")
    };
    let backends: Vec<NodeId> = backends.filter(forgets).map(Element::node).collect();
    backends.iter().for_each(|node| document.set_attribute(*node, "persistent_state", "yes"));
    (!backends.is_empty()).then(|| document.to_xml())
}
