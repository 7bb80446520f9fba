//! Reads facts about a VM from its host: its guest's addresses and operating system, the sizes of its disks, and its serial log.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Duration;

use hafen_api::{ResourceReport, ResourceState, StatusReport};
use hafen_vm_config::VmAgent;
use serde::{Deserialize, Serialize};

use crate::{Cluster, ReadCall};

/// Timeout for the serial log, which a console waits for.
const LOG_TIMEOUT: Duration = Duration::from_secs(3);

hafen_rpc::calls! {
    /// Reports the guest of this resource, or of all that libvirt runs with QEMU on the host.
    "guest.read" => ReadGuests { vm: Option<String> } -> BTreeMap<String, GuestReport>;
    /// Returns the sizes of a VM's disks in MiB, by their names in the guest. A disk that cannot be examined is left out.
    "guest.disk-sizes" => ReadDiskSizes { vm: String } -> BTreeMap<String, u64>;
    /// Returns the end of a running VM's serial log without control sequences, or `None` if it has no log.
    "guest.serial-log" => ReadSerialLog { vm: String } -> Option<String>, timeout = LOG_TIMEOUT;
}

impl ReadCall for ReadGuests {}
impl ReadCall for ReadDiskSizes {}

/// The state of the QEMU guest agent.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum GuestAgentState {
    Answers,
    /// The VM has the agent's channel, but no agent has opened it.
    NotRunning,
    NoChannel,
    /// The last request has failed or timed out.
    Silent,
    /// The VM is migrating, or the host had no time left for it.
    #[default]
    NotAsked,
}

/// The origin of an address.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum AddressSource {
    Agent,
    /// The DHCP server of a libvirt network.
    Lease,
    /// The host's ARP table.
    Arp,
}

/// An IP address of a guest.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct GuestAddress {
    pub address: IpAddr,
    /// The MAC address of the VM's network card. `None` for an interface that exists only in the guest.
    pub mac: Option<String>,
    pub source: AddressSource,
}

/// The facts about a running guest. The guest controls all of them, so nothing may be decided by them.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct GuestReport {
    pub agent: GuestAgentState,
    pub os: Option<String>,
    /// Those of the VM's network cards first, and IPv4 before IPv6.
    pub addresses: Vec<GuestAddress>,
}

/// Returns the host of a libvirt VM that is known to be active.
fn host_of(report: &ResourceReport) -> Option<&String> {
    let is_active = matches!(report.state, ResourceState::Running | ResourceState::Migrating);
    report.hosts.first().filter(|_| is_active && VmAgent::named(&report.agent) == Some(VmAgent::HafenLibvirt))
}

impl Cluster {
    /// Asks the hosts about the guest of one VM, or of all VMs in the status. A VM whose host does not answer is left out.
    pub fn guests(&mut self, status: &StatusReport, vm: Option<&str>) -> BTreeMap<String, GuestReport> {
        let wanted = status.resources.iter().filter(|one| vm.is_none_or(|vm| one.id == vm));
        let places: BTreeMap<&String, &String> =
            wanted.filter_map(|one| Some((&one.id, host_of(one)?))).collect();
        let hosts: BTreeSet<String> = places.values().map(|host| (*host).clone()).collect();
        let hosts = Vec::from_iter(hosts);
        let replies = self.read_all(&hosts, &ReadGuests { vm: vm.map(str::to_owned) }).unwrap_or_default();
        let mut all = BTreeMap::new();
        for (host, reply) in hosts.iter().zip(replies) {
            let reports = reply.unwrap_or_default().into_iter();
            all.extend(reports.filter(|(id, _)| places.get(id).is_some_and(|own| *own == host)));
        }
        all
    }

    /// Asks a VM's host for the sizes of its disks, or the local host if the VM is not active. Unknown sizes are left out.
    pub fn disk_sizes(&mut self, status: &StatusReport, vm: &str) -> BTreeMap<String, u64> {
        let active = status.resources.iter().find(|one| one.id == vm && one.state == ResourceState::Running);
        let host = active.and_then(|one| one.hosts.first()).unwrap_or(&status.host);
        self.read(host, &ReadDiskSizes { vm: vm.to_owned() }).unwrap_or_default()
    }

    /// Returns the end of a running libvirt VM's serial log. It may show secrets, so only an administrator gets it.
    pub fn serial_log(&mut self, status: &StatusReport, vm: &str) -> Option<String> {
        let host = host_of(status.resources.iter().find(|one| one.id == vm)?)?;
        self.call(host, &ReadSerialLog { vm: vm.to_owned() }).ok().flatten()
    }
}
