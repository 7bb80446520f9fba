//! What a host's hypervisor runs, matched against the cluster's VMs.

use std::collections::{BTreeMap, BTreeSet};

use hafen_cib::Cib;
use hafen_cib::views::Resource;
use serde::{Deserialize, Serialize};

use crate::{DEFINITION, Guest, VmAgent, agent_name};

/// The name and UUID of a domain.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DomainId {
    /// The domain's name.
    pub name: String,
    /// In lower case, without dashes.
    pub uuid: Option<String>,
}

impl From<Guest> for DomainId {
    fn from(guest: Guest) -> Self {
        Self { name: guest.name, uuid: guest.uuid }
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
    /// The path of its definition.
    pub file: Option<String>,
    /// The definition that the cluster keeps, packed.
    pub stored: Option<String>,
    /// The parameter `state_dir` of `ocf:hafen:qemu`.
    pub state_dir: Option<String>,
}

impl WatchedVm {
    /// All VMs of a configuration.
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

/// The result of listing a host's domains.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Listing {
    /// The copies by resource, except those that the request left out.
    pub copies: BTreeMap<String, VmCopy>,
    /// The resources whose state could not be read.
    pub unknown: BTreeSet<String>,
    /// The names of the domains that belong to no resource.
    pub unprotected: BTreeSet<String>,
}
