//! Reads and changes the parts of libvirt's domain XML that matter to the cluster. Everything else is preserved.

use hafen_cib::{Document, Element, NodeId};

use crate::disk::source_of;
use crate::{Disk, DiskLog, Hypervisor, IdentitySeed, Sizes, VmDefinition, requirements};

pub(crate) fn parse(text: &str) -> Result<Document, String> {
    Document::parse(text).map_err(|error| error.to_string())
}

pub(crate) fn text_of(parent: Element<'_>, name: &str) -> Option<String> {
    Some(parent.child(name)?.text().trim().to_owned()).filter(|text| !text.is_empty())
}

pub(crate) fn attribute<'a>(parent: Element<'a>, child: &str, name: &str) -> Option<&'a str> {
    parent.child(child)?.attribute(name).filter(|value| !value.is_empty())
}

pub(crate) fn devices(domain: Element<'_>) -> impl Iterator<Item = Element<'_>> {
    domain.children_named("devices").flat_map(Element::children)
}

/// The element in a domain's metadata that declares this namespace.
pub(crate) fn metadata<'a>(domain: Element<'a>, namespace: &str) -> Option<Element<'a>> {
    let declares = |one: &Element<'_>| {
        one.attributes().any(|(name, value)| name.starts_with("xmlns") && value == namespace)
    };
    domain.child("metadata")?.children().find(declares)
}

/// Replaces or removes the metadata element that declares this namespace.
pub(crate) fn set_metadata(document: &mut Document, namespace: &str, element: Option<Element<'_>>) {
    let root = document.root().node();
    metadata(document.root(), namespace).map(Element::node).into_iter().for_each(|old| document.remove(old));
    if let Some(element) = element {
        let all = document
            .root()
            .child("metadata")
            .map(Element::node)
            .unwrap_or_else(|| document.append_element(root, "metadata"));
        document.append_copy(all, element);
    } else if document.root().child("metadata").is_some_and(|all| all.children().next().is_none()) {
        remove_child(document, root, "metadata");
    }
}

pub(crate) fn remove_child(document: &mut Document, parent: NodeId, name: &str) {
    document
        .element(parent)
        .child(name)
        .map(Element::node)
        .into_iter()
        .for_each(|child| document.remove(child));
}

/// Converts an amount from the element's unit to KiB.
pub(crate) fn kib(element: Element<'_>, number: &str) -> Option<u64> {
    let unit = element.attribute("unit").unwrap_or("k").to_ascii_lowercase();
    let power = u32::try_from("bkmgt".find(unit.chars().next()?)?).ok()?;
    let base: u64 = if unit.len() == 2 { 1000 } else { 1024 };
    Some(number.trim().parse::<u64>().ok()?.checked_mul(base.pow(power))?.div_ceil(1024))
}

fn mib(element: Element<'_>, number: &str) -> Option<u64> {
    Some(kib(element, number)?.div_ceil(1024))
}

pub(crate) fn sizes(domain: Element<'_>) -> Option<Sizes> {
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

pub(crate) fn read(text: &str) -> Result<VmDefinition, String> {
    let document = parse(text)?;
    let domain = document.root();
    let kind = domain.attribute("type").unwrap_or_default();
    let hypervisor = match (domain.name(), kind) {
        ("domain", "kvm" | "qemu") => Hypervisor::Kvm,
        ("domain", "xen") => Hypervisor::LibvirtXen,
        ("domain", _) => return Err(format!("the domain's type is '{kind}', not kvm, qemu or xen")),
        (other, _) => return Err(format!("it holds <{other}>, not <domain>")),
    };
    let mut vm = VmDefinition {
        hypervisor,
        name: text_of(domain, "name").ok_or("the domain has no <name>")?,
        uuid: text_of(domain, "uuid"),
        sizes: sizes(domain).ok_or("<memory> or <vcpu> holds no whole number")?,
        disks: devices(domain).filter(|one| one.name() == "disk").filter_map(Disk::read).collect(),
        disk_log: DiskLog::read(domain),
        chain: crate::Chain::of_domain(domain)?,
        ..VmDefinition::default()
    };
    requirements::read(domain, &mut vm);
    vm.read_layers(domain);
    Ok(vm)
}

/// Sets the text of a child, which is added if need be.
pub(crate) fn put(document: &mut Document, parent: NodeId, name: &str, text: &str) -> NodeId {
    let known = document.element(parent).child(name).map(Element::node);
    let node = known.unwrap_or_else(|| document.append_element(parent, name));
    document.clear(node);
    document.set_text(node, text);
    node
}

pub(crate) fn resized(vm: &VmDefinition, sizes: Sizes) -> Result<String, String> {
    let mut document = parse(&vm.text)?;
    let root = document.root().node();
    for (name, mib) in [("memory", sizes.max_memory_mib), ("currentMemory", sizes.memory_mib)] {
        let node = put(&mut document, root, name, &mib.to_string());
        document.set_attribute(node, "unit", "MiB");
    }
    if sizes.cpus != vm.sizes.cpus {
        let node = put(&mut document, root, "vcpu", &sizes.cpus.to_string());
        document.remove_attribute(node, "current");
        fit_topology(&mut document, sizes.cpus);
    }
    Ok(document.to_xml())
}

/// Makes a CPU topology add up to a number of CPUs, by changing the cores. The sockets and threads stay if they divide it.
fn fit_topology(document: &mut Document, cpus: u64) {
    let Some(topology) = document.root().child("cpu").and_then(|cpu| cpu.child("topology")) else { return };
    let count = |name: &'static str| Some((name, topology.attribute(name)?.parse::<u64>().ok()?));
    let levels: Vec<_> = ["sockets", "dies", "clusters", "threads"].into_iter().filter_map(count).collect();
    let (node, mut cores) = (topology.node(), cpus);
    for (name, count) in levels {
        if count > 0 && cores.is_multiple_of(count) {
            cores /= count;
        } else {
            document.set_attribute(node, name, "1");
        }
    }
    document.set_attribute(node, "cores", &cores.to_string());
}

pub(crate) fn cloned(
    vm: &VmDefinition,
    name: &str,
    files: &[(String, String)],
    identities: IdentitySeed,
) -> Result<String, String> {
    let old = parse(&vm.text)?;
    let (mut new, root) = (old.clone(), old.root());
    let copy_of = |path: &str| files.iter().find(|(old, _)| old == path).map(|(_, new)| new);
    put(&mut new, root.node(), "name", name);
    put(&mut new, root.node(), "uuid", &identities.uuid());
    DiskLog::default().write(&mut new);
    if let Some((os, path)) = root.child("os").zip(vm.nvram.as_deref().and_then(copy_of)) {
        let nvram = put(&mut new, os.node(), "nvram", path);
        new.remove_attribute(nvram, "type");
    }
    for (number, element) in (0..).zip(root.descendants()) {
        let (node, Some(parent)) = (element.node(), element.parent()) else { continue };
        match (parent.name(), element.name()) {
            ("interface", "mac") => new.set_attribute(node, "address", &identities.mac(number)),
            ("system", "entry") if element.attribute("name") == Some("uuid") => new.remove(node),
            ("domain", "genid") => new.clear(node),
            // Two VMs cannot share these. libvirt chooses new ones.
            ("interface", "target")
            | ("virtualport", "parameters")
            | ("backend", "source")
            | ("serial" | "console", "log") => new.remove(node),
            ("disk", "backingStore") if source_of(parent).as_deref().and_then(copy_of).is_some() => {
                new.remove(node)
            }
            ("vsock", "cid") => new.set_attribute(node, "auto", "yes"),
            ("channel", "source") if parent.attribute("type") == Some("unix") => new.remove(node),
            ("serial" | "console", "source") if let Some(path) = element.attribute("path") => {
                new.set_attribute(node, "path", &format!("{path}-{name}"));
            }
            ("devices", "graphics") if element.attribute("port").is_some() => {
                new.set_attribute(node, "autoport", "yes")
            }
            ("disk", "source") if let Some(path) = source_of(parent).as_deref().and_then(copy_of) => {
                let (kind, own, other) = if path.starts_with("/dev/") {
                    ("block", "dev", "file")
                } else {
                    ("file", "file", "dev")
                };
                new.set_attribute(parent.node(), "type", kind);
                new.remove_attribute(node, other);
                new.set_attribute(node, own, path);
            }
            ("source", "dataStore")
                if parent.parent().and_then(source_of).as_deref().and_then(copy_of).is_some() =>
            {
                new.remove(node)
            }
            _ => {}
        }
    }
    vm.firmware_state.write(&mut new, name);
    Ok(new.to_xml())
}

/// Returns the domain's XML with another name. libvirt derives the default path of the UEFI variables from the name, so the
/// present path is written out. It finds the TPM's state by the UUID.
pub(crate) fn with_name(vm: &VmDefinition, name: &str) -> Result<String, String> {
    let old = parse(&vm.text)?;
    let (mut new, root) = (old.clone(), old.root());
    put(&mut new, root.node(), "name", name);
    let is_default =
        |os: &Element<'_>| text_of(*os, "nvram").is_none() && os.child("nvram").and_then(source_of).is_none();
    if let Some((os, path)) = root.child("os").filter(is_default).zip(vm.nvram.as_deref()) {
        let nvram = put(&mut new, os.node(), "nvram", path);
        new.remove_attribute(nvram, "type");
    }
    vm.firmware_state.write(&mut new, name);
    Ok(new.to_xml())
}

impl VmDefinition {
    /// Returns the domain's XML with another name and UUID.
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

/// Returns the XML changed so that libvirt keeps the TPM's state, or `None` if no change is needed. By default libvirt deletes
/// that state when a transient domain stops.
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
