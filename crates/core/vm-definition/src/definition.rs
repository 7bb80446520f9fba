//! The definition of a libvirt or xl VM, as stored in the cluster's configuration.
//!
//! It is a meta attribute of the VM's resource. So it shares the configuration's replication, history and undo, and changing it
//! restarts nothing. The node adds it to each `start`.

use std::collections::{BTreeMap, BTreeSet};
use std::io::Read;

use hafen_cib::{Cib, Document, NodeId};
use hafen_fix::Objection;
use hafen_vm_config::{
    DEFINITION, DEFINITION_BYTES_MAXIMUM, DomainId, XlConfig, append_operations, append_set, format_mib,
    free_id, pack, unpack,
};
use serde::{Deserialize, Serialize};

use crate::{Chain, Disk, DiskLog, IdentitySeed, Layer, PathRole, Requirement, domain, xl};

/// The minimum timeout of a Xen migration, and the lowest speed that the timeout allows for. Xen reports no progress.
const XEN_MIGRATION_SECONDS: u64 = 1200;
const XEN_MIGRATION_MIB_PER_SECOND: u64 = 20;

/// The toolstack that runs a VM.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Hypervisor {
    /// libvirt with QEMU.
    #[default]
    Kvm,
    /// libvirt with Xen.
    LibvirtXen,
    /// Xen's own tool.
    Xl,
}

impl Hypervisor {
    /// The name for use in messages.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Kvm => "libvirt with QEMU",
            Self::LibvirtXen => "libvirt with Xen",
            Self::Xl => "Xen",
        }
    }
}

/// The memory and CPUs of a VM.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Sizes {
    pub memory_mib: u64,
    /// The limit up to which memory can grow while the VM runs.
    pub max_memory_mib: u64,
    pub cpus: u64,
}

impl Sizes {
    /// Reads only the sizes from the value of [`DEFINITION`], for listings of many VMs.
    pub fn unpack(packed: &str) -> Option<Self> {
        let bytes = unpack(packed).and_then(read_bounded).ok()?;
        let text = String::from_utf8_lossy(&bytes);
        if !text.starts_with('<') {
            return VmDefinition::parse(&text).ok().map(|vm| vm.sizes);
        }
        let of = |xml: &str| domain::sizes(domain::parse(xml).ok()?.root());
        // The devices are most of a domain. They matter only for a VM with less than its maximum, which needs a balloon.
        let quick = without_devices(&text).and_then(|xml| of(&xml));
        quick.filter(|sizes| sizes.memory_mib == sizes.max_memory_mib).or_else(|| of(&text))
    }

    /// Refuses sizes with which no VM can run.
    pub fn check(self) -> Result<(), Objection> {
        let [memory, maximum] = [self.memory_mib, self.max_memory_mib].map(format_mib);
        match () {
            () if self.memory_mib < 16 => {
                Err(format!("{memory} of memory are too little. Give a unit, as in 4G").into())
            }
            () if self.memory_mib > self.max_memory_mib => {
                let problem = format!("the memory, {memory}, is above its maximum, {maximum}. Raise ");
                Err(Objection::new(&problem, "--max-memory", "Maximum memory"))
            }
            () if !(1..=1024).contains(&self.cpus) => Err("a VM has 1 to 1024 CPUs".into()),
            () => Ok(()),
        }
    }
}

/// Cuts the element `devices` out of a domain's XML. `None` if a comment or CDATA might contain its tag.
fn without_devices(xml: &str) -> Option<String> {
    let (head, rest) = xml.split_once("<devices>")?;
    let (_, tail) = rest.split_once("</devices>")?;
    (!head.contains("<!")).then(|| [head, tail].concat())
}

/// A VM's definition in the hypervisor's own format, and the values that the cluster parses from it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct VmDefinition {
    /// libvirt's XML or xl's configuration.
    pub text: String,
    pub hypervisor: Hypervisor,
    /// The domain's name.
    pub name: String,
    /// In lower case, without dashes.
    pub uuid: Option<String>,
    pub sizes: Sizes,
    /// Its disks and CDs.
    pub disks: Vec<Disk>,
    /// The file of its UEFI variables, if QEMU opens that itself.
    pub nvram: Option<String>,
    /// The UEFI variables and TPM state that the cluster keeps for it.
    pub firmware_state: crate::FirmwareState,
    /// The MAC addresses that are set, in lower case.
    pub macs: Vec<String>,
    /// Its requirements of a host.
    pub needs: BTreeSet<Requirement>,
    /// Its other needs, which are not checked on the hosts.
    pub unchecked: BTreeSet<String>,
    /// Its exclusive resources on a host, such as a port. Any two VMs can meet on a host, so no two may have the same.
    pub claims: BTreeSet<String>,
    /// The records about changes of its disks.
    pub disk_log: DiskLog,
    /// The records about its snapshots and other changes of its layers.
    pub chain: Chain,
    /// The layers that it lists below each disk's top one, by the disk's target.
    pub(crate) backing: BTreeMap<String, Vec<Layer>>,
    /// Why it can never migrate live.
    pub immovable: Option<String>,
    /// Descriptions of its other hot-pluggable devices.
    pub(crate) devices: BTreeSet<String>,
}

impl TryFrom<String> for VmDefinition {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        Self::parse(&text)
    }
}

impl From<VmDefinition> for String {
    fn from(vm: VmDefinition) -> Self {
        vm.text
    }
}

impl From<VmDefinition> for DomainId {
    fn from(vm: VmDefinition) -> Self {
        Self { name: vm.name, uuid: vm.uuid }
    }
}

fn disk_in_words(disk: &Disk) -> String {
    let noun = if disk.role == PathRole::Iso { "CD in" } else { "disk" };
    format!("the {noun} {} ({})", disk.target, disk.source)
}

fn too_large() -> String {
    format!("the definition is larger than {} KiB", DEFINITION_BYTES_MAXIMUM >> 10)
}

/// Limit of what is read or unpacked. Another encoding takes more bytes for the same definition.
const SOURCE_BYTES_MAXIMUM: usize = 4 * DEFINITION_BYTES_MAXIMUM;

fn read_bounded(source: impl Read) -> Result<Vec<u8>, String> {
    let mut bytes = Vec::new();
    source.take(SOURCE_BYTES_MAXIMUM as u64).read_to_end(&mut bytes).map_err(|error| error.to_string())?;
    if bytes.len() == SOURCE_BYTES_MAXIMUM { Err(too_large()) } else { Ok(bytes) }
}

impl VmDefinition {
    /// Parses the content of a file, which may be compressed or in another encoding.
    pub fn read(source: impl Read) -> Result<Self, String> {
        match hafen_cib::text::plain_within(read_bounded(source)?, SOURCE_BYTES_MAXIMUM) {
            Ok(text) => Self::parse(&String::from_utf8_lossy(&text)),
            Err(hafen_cib::text::TextError::Large(_)) => Err(too_large()),
            Err(error) => Err(error.to_string()),
        }
    }

    /// Reads libvirt's XML or xl's configuration.
    pub fn parse(text: &str) -> Result<Self, String> {
        let text = text.trim_start_matches('\u{feff}').trim();
        if text.len() > DEFINITION_BYTES_MAXIMUM {
            return Err(too_large());
        }
        Self::of_running(text)
    }

    /// Reads the XML of a running domain. It is not stored, so it may be larger than a definition.
    pub fn of_running(text: &str) -> Result<Self, String> {
        let text = text.replace("\r\n", "\n").replace('\r', "\n") + "\n";
        let mut vm = if text.starts_with('<') { domain::read(&text)? } else { xl::read(&text)? };
        if vm.hypervisor == Hypervisor::Xl {
            vm.chain = Chain::of_xl(&text)?;
        }
        if vm.name.trim() != vm.name
            || vm.name.contains(|sign: char| sign.is_control() || "/\"\\".contains(sign))
        {
            return Err(format!(
                "the name {:?} has a slash, a quote, a line break or spaces around it",
                vm.name
            ));
        }
        for disk in vm.disks.clone() {
            match disk.role {
                _ if !disk.is_local() => vm.skip(format!("the disk {}", disk.source)),
                _ if disk.format == "fat" => vm.need_path(PathRole::Folder, &disk.source),
                PathRole::File => vm.need_path(PathRole::Base, &disk.source),
                role => vm.need_path(role, &disk.source),
            }
            if disk.is_local() && disk.is_qcow() {
                vm.needs.insert(Requirement::Qcow(disk.source));
            }
        }
        vm.uuid = vm.uuid.map(|uuid| uuid.trim().replace('-', "").to_lowercase());
        vm.text = text;
        vm.needs.extend(vm.cloud_init_path().map(|_| Requirement::CloudInit));
        Ok(vm)
    }

    /// Returns the definition as the value of [`DEFINITION`].
    pub fn packed(&self) -> String {
        pack(&self.text)
    }

    /// Parses the value of [`DEFINITION`]. It holds plain text, so it is unpacked only once.
    pub fn unpack(packed: &str) -> Result<Self, String> {
        let bytes = unpack(packed).and_then(read_bounded);
        bytes.and_then(|bytes| Self::parse(&String::from_utf8_lossy(&bytes))).map_err(|why| {
            format!("the meta attribute {DEFINITION} is damaged ({why}). See `hafen config history`")
        })
    }

    /// The definition of a resource, if the cluster keeps one.
    pub fn stored(cib: &Cib, resource: &str) -> Option<Result<Self, String>> {
        cib.resource(resource)?.meta(DEFINITION).map(Self::unpack)
    }

    /// Derives a valid resource id from the domain's name.
    pub fn id(&self) -> String {
        let id = self.name.replace(|sign: char| !sign.is_ascii_alphanumeric() && !"-_.".contains(sign), "_");
        if id.starts_with(|first: char| first.is_ascii_alphabetic()) { id } else { format!("vm-{id}") }
    }

    /// Adds a resource for this VM, without the definition.
    pub fn add_to(&self, cib: &mut Cib, meta: &[(&str, &str)]) -> NodeId {
        let (id, resources) = (self.id(), cib.section_or_new("resources"));
        let document = cib.document_mut();
        let agent = if self.hypervisor == Hypervisor::Xl { "xen" } else { "libvirt" };
        let primitive = document.append_new(resources, "primitive").with("id", &id).with("class", "ocf");
        let primitive = primitive.with("provider", "hafen").with("type", agent).node();
        let mut parameters = vec![("name", self.name.as_str())];
        parameters.extend((self.hypervisor == Hypervisor::LibvirtXen).then_some(("uri", "xen:///system")));
        for (kind, pairs) in [("instance_attributes", &parameters[..]), ("meta_attributes", meta)] {
            append_set(document, primitive, kind, &free_id(document, &format!("{id}-{kind}")), pairs);
        }
        let migration = self.migration_timeout();
        let operations = [
            ("start", "0s", "180s"),
            ("stop", "0s", "180s"),
            ("monitor", "10s", "60s"),
            ("migrate_to", "0s", migration.as_str()),
            ("migrate_from", "0s", "120s"),
        ];
        append_operations(document, primitive, &id, &operations);
        primitive
    }

    /// The timeout for `migrate_to`. For QEMU it is only an upper bound: the agent ends a migration that makes no progress.
    pub fn migration_timeout(&self) -> String {
        match self.hypervisor {
            Hypervisor::Kvm => "24h".to_owned(),
            _ => format!(
                "{}s",
                XEN_MIGRATION_SECONDS.max(self.sizes.max_memory_mib / XEN_MIGRATION_MIB_PER_SECOND)
            ),
        }
    }

    /// Whether this is a Xen HVM guest that starts below its maximum memory. Without a balloon driver, Xen crashes it once it
    /// uses more.
    pub fn needs_balloon_driver(&self) -> bool {
        let is_hvm = || match self.hypervisor {
            Hypervisor::Kvm => false,
            Hypervisor::LibvirtXen => Document::parse(&self.text).is_ok_and(|domain| {
                domain
                    .root()
                    .child("os")
                    .and_then(|os| os.child("type"))
                    .is_some_and(|kind| kind.text().trim() == "hvm")
            }),
            Hypervisor::Xl => XlConfig::parse(&self.text).is_hvm(),
        };
        self.sizes.memory_mib < self.sizes.max_memory_mib && is_hvm()
    }

    /// Returns this definition with other sizes.
    pub fn resized(&self, sizes: Sizes) -> Result<Self, Objection> {
        sizes.check()?;
        Ok(Self::parse(&match self.hypervisor {
            Hypervisor::Xl => xl::resized(self, sizes),
            _ => domain::resized(self, sizes)?,
        })?)
    }

    /// Returns the same VM under another name, with the same UUID, MAC addresses and files.
    pub fn with_name(&self, name: &str) -> Result<Self, String> {
        Self::parse(&match self.hypervisor {
            Hypervisor::Xl => XlConfig::parse(&self.text).with("name", &xl::quoted(name)).into_text(),
            _ => domain::with_name(self, name)?,
        })
    }

    /// Returns a copy with its own name, UUID and MAC addresses. `files` pairs each old path with its replacement.
    pub fn cloned(
        &self,
        name: &str,
        files: &[(String, String)],
        identities: IdentitySeed,
    ) -> Result<Self, String> {
        let original = self.with_chain(&Chain::default())?;
        Self::parse(&match self.hypervisor {
            Hypervisor::Xl => xl::cloned(&original, name, files, identities),
            _ => domain::cloned(&original, name, files, identities)?,
        })
    }

    fn parts(&self) -> BTreeSet<String> {
        self.disks.iter().map(disk_in_words).chain(self.devices.iter().cloned()).collect()
    }

    /// Describes what a running VM would lose and gain if it started from this definition: `lose the disk vdb (/a.img)`.
    pub fn against(&self, running: &Self) -> Option<String> {
        let (mut defined, mut live, mut changes) = (self.parts(), running.parts(), Vec::new());
        for now in running.disks.iter().filter(|disk| disk.role == PathRole::Disk) {
            let is_renamed = |then: &&Disk| {
                (&then.source, then.role) == (&now.source, now.role) && !live.contains(&disk_in_words(then))
            };
            if let Some(then) = self.disks.iter().find(is_renamed)
                && !defined.contains(&disk_in_words(now))
            {
                live.remove(&disk_in_words(now));
                defined.remove(&disk_in_words(then));
                changes.push(format!("have {} as {}", disk_in_words(now), then.target));
            }
        }
        changes.extend(live.difference(&defined).map(|part| format!("lose {part}")));
        changes.extend(defined.difference(&live).map(|part| format!("get {part}")));
        changes.extend(self.settings_against(running));
        let (then, now) = (self.sizes, running.sizes);
        if then.cpus != now.cpus {
            changes.push(format!("go from {} to {} CPUs", now.cpus, then.cpus));
        }
        if then.max_memory_mib != now.max_memory_mib {
            let [now, then] = [now, then].map(|sizes| format_mib(sizes.max_memory_mib));
            changes.push(format!("go from at most {now} to {then} of memory"));
        }
        (!changes.is_empty()).then(|| changes.join(", "))
    }

    /// Returns a disk, address or id that two VMs share but must not. `overlap` compares two sources that a host has under paths.
    pub fn clash(&self, other: &Self, overlap: impl Fn(&str, &str) -> bool) -> Option<String> {
        let is_same = |own: &Disk, theirs: &Disk| {
            (own.is_exclusive() || theirs.is_exclusive()) && own.may_be(theirs, &overlap)
        };
        let (disks, others) = (self.all_disks(), other.all_disks());
        let disk = disks.iter().find(|own| others.iter().any(|theirs| is_same(own, theirs)));
        let mac = self.macs.iter().find(|mac| other.macs.contains(mac));
        let found = [
            self.uuid.as_ref().filter(|_| self.uuid == other.uuid).map(|uuid| format!("the UUID {uuid}")),
            disk.map(|disk| format!("the disk {}", disk.source)),
            self.nvram
                .as_ref()
                .filter(|_| self.nvram == other.nvram)
                .map(|path| format!("the UEFI variables {path}")),
            mac.map(|mac| format!("the MAC address {mac}")),
            self.claims.intersection(&other.claims).next().cloned(),
        ];
        found.into_iter().flatten().next()
    }
}

#[cfg(test)]
mod tests;
