//! The test VM, and the calls by which a host reaches it. All need an administrator, and are safe to repeat.
//!
//! The VM's disk holds Hafen's own program (`guest/selftest.s`). It counts its boots on that disk, answers frames without an IP
//! address, and powers off on the power button. It boots by BIOS, so it does not run as a paravirtualized guest of Xen.

use hafen_procedures::selftest::report::Network;
use hafen_vm_definition::{Card, CardModel, DefinitionSpec, Mac, Sizes};
use serde::{Deserialize, Serialize};

use crate::{DiskSource, DiskSpec, VmSpec};

pub const MEMORY_MIB: u64 = 128;
pub const DISK_MIB: u64 = 16;
/// The only card that the program has a driver for. QEMU and Xen both emulate it.
pub const CARD_MODEL: CardModel = CardModel::Rtl8139;
/// Limit of [`Ping::limit_ms`].
pub const PING_MS_MAXIMUM: u64 = 60_000;
/// Limit of [`StartWatch::limit_ms`].
pub const WATCH_MS_MAXIMUM: u64 = 3_600_000;

/// Returns the spec of a test VM with its disk in `pool`, or else in the default place. Without a target, it has no card.
#[must_use]
pub fn vm_spec(name: &str, pool: Option<&str>, target: Option<&Target>) -> VmSpec {
    let sizes = Sizes { memory_mib: MEMORY_MIB, max_memory_mib: MEMORY_MIB, cpus: 1 };
    let cards = Vec::from_iter(target.map(Target::card));
    let disk = DiskSpec::empty(pool.map(str::to_owned), DISK_MIB);
    VmSpec {
        recipe: DefinitionSpec { name: name.to_owned(), sizes, cards, ..DefinitionSpec::default() },
        disks: vec![DiskSpec { source: DiskSource::Selftest, ..disk }],
        ..VmSpec::default()
    }
}

/// The card of a test VM.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Target {
    pub network: Network,
    pub mac: Mac,
}

impl Target {
    /// Returns the card for a definition. The program finds its card only when it boots.
    #[must_use]
    pub fn card(&self) -> Card {
        let (vlan, mac) = (self.network.vlan, Some(self.mac.clone()));
        Card { vlan, mac, model: Some(CARD_MODEL), ..Card::on(&self.network.bridge) }
    }
}

/// The answer of a test VM.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Answer {
    /// The number of boots from this disk, from 1. It is 0 if the VM could not write that number and read it back.
    pub boots: u32,
    /// The time for which the VM has run since its boot, in steps of 55 ms.
    pub uptime_ms: u64,
}

/// The result of a watch so far. Its times are those of the watching host, and at most a tenth of a second old.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Watch {
    pub first: Option<Answer>,
    pub last: Option<Answer>,
    /// The longest time between two answers. It includes up to 10 ms between two requests, and up to 100 ms if it is above 2 s.
    pub longest_gap_ms: u64,
    /// The time since the last answer, or since the start.
    pub silent_ms: u64,
    /// Whether the watch has ended, so that the figures no longer change.
    pub has_ended: bool,
}

/// A host's hardware and versions, without names, serial numbers and addresses. What is absent or unknown is `None`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Hardware {
    /// The vendor and the product name of the server.
    pub model: Option<String>,
    pub cpu_model: Option<String>,
    pub cpu_threads: u64,
    pub memory_mib: u64,
    pub cards: Vec<PhysicalCard>,
    /// The kernel modules of the armed watchdogs.
    pub watchdog_drivers: Vec<String>,
    pub system: Option<String>,
    pub kernel: Option<String>,
    pub libvirt: Option<String>,
    pub qemu: Option<String>,
    pub xen: Option<String>,
    pub corosync: Option<String>,
    pub hafen: String,
}

/// A network card of a host.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct PhysicalCard {
    pub driver: String,
    /// `None` without a link, or if the driver reports no speed.
    pub speed_mbit: Option<u64>,
}

hafen_rpc::calls! {
    /// Sends requests to a test VM on any host, until it answers or `limit_ms` have passed. The reply is then `None`. An error means
    /// that this host cannot send there, for example because it lacks the bridge.
    "selftest.ping" => Ping { target: Target, limit_ms: u64 } -> Option<Answer>;
    /// Starts a detached process that sends requests for `limit_ms`, unless one has started for this token. A host has one watch, so
    /// this ends that of another token. Wait for [`Watch::first`] before the event that is to be measured.
    "selftest.watch" => StartWatch { token: String, target: Target, limit_ms: u64 } -> ();
    /// Returns `None` if the host has no watch with this token, for example after a reboot.
    "selftest.read-watch" => ReadWatch { token: String } -> Option<Watch>;
    /// Ends the watch with this token, if there is one, and removes its result.
    "selftest.stop-watch" => StopWatch { token: String } -> ();
    /// Reports the host's hardware and versions.
    "selftest.hardware" => ReadHardware {} -> Hardware;
}
