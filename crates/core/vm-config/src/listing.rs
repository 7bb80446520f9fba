//! The types for listing a host's domains, matched against the cluster's VMs.

use std::collections::{BTreeMap, BTreeSet};
use std::io::Read;

use hafen_cib::views::Resource;
use hafen_cib::{Cib, Document};
use serde::{Deserialize, Serialize};

use crate::{DEFINITION, DEFINITION_BYTES_MAXIMUM, VmAgent, XlConfig, agent_name, unpack};

/// The name and UUID of a domain.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DomainId {
    pub name: String,
    /// In lower case, without dashes.
    pub uuid: Option<String>,
}

impl DomainId {
    /// Reads the domain's name and UUID from a stored definition, the value of [`DEFINITION`].
    pub fn unpack(packed: &str) -> Option<Self> {
        let mut text = String::new();
        unpack(packed).ok()?.take(4 * DEFINITION_BYTES_MAXIMUM as u64).read_to_string(&mut text).ok()?;
        let text = text.trim_start_matches('\u{feff}').trim();
        let [name, uuid] = if text.starts_with('<') {
            let document = Document::parse(text).ok()?;
            ["name", "uuid"].map(|key| Some(document.root().child(key)?.text().trim().to_owned()))
        } else {
            let config = XlConfig::parse(text);
            ["name", "uuid"].map(|key| config.value(key).map(str::to_owned))
        };
        let uuid =
            uuid.map(|uuid| uuid.trim().replace('-', "").to_lowercase()).filter(|uuid| !uuid.is_empty());
        Some(Self { name: name?, uuid })
    }
}

/// A VM resource, with the settings that identify its domain.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct WatchedVm {
    /// The resource's id.
    pub id: String,
    /// The agent's full name.
    pub agent: String,
    /// The parameter `name`.
    pub name: Option<String>,
    /// The path of the VM's definition file.
    pub file: Option<String>,
    /// The definition that is stored in the cluster, packed.
    pub stored: Option<String>,
    /// The parameter `state_dir` of `ocf:hafen:qemu`.
    pub state_dir: Option<String>,
}

impl WatchedVm {
    /// Returns all VMs of a CIB.
    pub fn all(cib: &Cib) -> Vec<Self> {
        let watched = |resource: Resource<'_>| {
            let agent = VmAgent::named(&agent_name(cib, resource.element()))?;
            let parameter = |name| resource.instance_attribute(name).map(|value| value.trim().to_owned());
            Some(Self {
                id: resource.id().to_owned(),
                agent: agent.as_str().to_owned(),
                name: parameter("name"),
                file: agent.file_parameter().and_then(parameter),
                stored: resource.meta(DEFINITION).map(str::to_owned),
                state_dir: parameter("state_dir"),
            })
        };
        cib.primitives().filter_map(watched).collect()
    }
}

/// A domain or QEMU process of a VM on one host.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct VmCopy {
    /// Distinguishes this copy from earlier and later ones on the host.
    pub instance: u64,
    /// False if it is paused, or is still arriving.
    pub is_running: bool,
    /// Whether the hypervisor is migrating it.
    pub is_migrating: bool,
    /// When its process started, in seconds since the Unix epoch. Xen does not report this.
    pub started: Option<u64>,
}

/// The reason why a VM is paused.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum PauseReason {
    /// By a command such as `virsh suspend`.
    User,
    /// By the hypervisor, after a write has failed. Usually the storage is full.
    IoError,
    /// By Hafen, until the cluster has stored the switch of a disk to another file.
    DiskSwitch,
    /// For another reason, or one that the hypervisor does not report.
    #[serde(other)]
    Other,
}

impl PauseReason {
    /// Returns the rest of a sentence that begins with "it is paused".
    pub fn cause(self) -> &'static str {
        match self {
            Self::User => "by a user",
            Self::IoError => "because its storage is full or has failed",
            Self::DiskSwitch => "for the switch of a disk",
            Self::Other => "by its hypervisor or a user",
        }
    }
}

/// The result of listing a host's domains.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DomainListing {
    /// The copies by resource, except those that the request left out.
    pub copies: BTreeMap<String, VmCopy>,
    /// The resources whose state could not be read.
    pub unknown: BTreeSet<String>,
    /// The names of the domains that belong to no resource.
    pub unprotected: BTreeSet<String>,
    /// The resources whose domains are paused, including those that the request left out. Pauses of a start or a migration do not count.
    #[serde(default)]
    pub paused: BTreeMap<String, PauseReason>,
}
