//! Requests to a host's hypervisor. The host's daemon starts a helper process for each session, which replies to each line of
//! JSON with one line: `Result<ANSWER, String>`. When the session ends, the helper removes the files that it created, unless it
//! was asked to keep them.

mod disks;
mod identify;

use std::collections::BTreeSet;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::os::unix::net::UnixStream;
use std::time::Duration;

use hafen_api::ConsoleKind;
use hafen_client::Client;
use hafen_vm_config::WatchedVm;
use hafen_vm_definition::{Hypervisor, IdentitySeed, Requirement, VmDefinition};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::{Failure, HostRequest};
pub use disks::{DiskRequest, Footprint, Overlay, Part};
pub use identify::identify_elsewhere;

/// The level of requests that this release supports. It grows with each release that adds some. The previous release has 0.
pub const LEVEL: u32 = 1;
/// The reply when the host's CPU is incompatible with a CPU model, as opposed to a check that failed.
pub const INCOMPATIBLE_CPU: &str = "lacks features of the VM's CPU model";
/// Size limit of a request or a reply.
pub const LINE_BYTES_MAXIMUM: u64 = 64 << 20;
/// Timeout for a reply.
pub const ANSWER_TIMEOUT: Duration = Duration::from_secs(120);
/// Timeout for slow requests: writing a disk, or running a fix on the host.
pub const COPY_TIMEOUT: Duration = Duration::from_secs(24 * 3600);

/// A request to a host. Each variant names the type of its reply, if it has one.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum HypervisorRequest {
    /// [`HypervisorFacts`]
    Facts,
    /// The VMs that the hypervisor has, and those defined in these files: `Vec<ReportedVm>`.
    Guests(Vec<String>),
    /// Put an empty file of this name beside each path that must be shared.
    Mark(Vec<Requirement>, String),
    /// How this host meets these needs, and which of these marks it sees: `Vec<Result<Offer, String>>`.
    Offers(Vec<Requirement>, Vec<String>),
    /// These paths without links: `Vec<String>`.
    Resolve(Vec<String>),
    /// The backing files under each of these qcow2 images, without links: `Vec<Vec<String>>`.
    Bases(Vec<String>),
    /// The definition as the hypervisor completes it, or its refusal: `VmDefinition`. With `true`, unknown elements are refused too.
    Complete(VmDefinition, bool),
    /// The definition with the hardware that the VM runs with: `VmDefinition`.
    Live(VmDefinition),
    /// How each of these definitions differs from its running VM: `Vec<Option<String>>`.
    Differences(Vec<VmDefinition>),
    /// Give the running VM this definition's memory.
    Balloon(VmDefinition),
    /// Take the hypervisor's own definition out of use.
    Release(VmDefinition),
    /// Create a file, or a volume in a pool.
    Make(NewFile),
    /// The size of the VM's disk with this name, in MiB: `u64`.
    DiskSize(VmDefinition, String),
    /// Enlarge the VM's disk with this name to this size in MiB.
    Grow(VmDefinition, String, u64),
    /// Keep the files that this session has created.
    Keep,
    /// Remove this file.
    Remove(String),
    /// A request about the host itself.
    Host(HostRequest),
    /// Connect to a resource's console. After the reply, the session carries the console's bytes.
    Console(String, ConsoleKind),
    /// The domains of these resources and files: `Vec<Option<DomainId>>`.
    Identify(Vec<(String, String)>),
    /// Set the VMs that this session's listings are matched against.
    Watch(Vec<WatchedVm>),
    /// The domains on the host, without the state of these resources: `Listing`.
    List(BTreeSet<String>),
    /// Pause this instance of a resource's VM, which the cluster did not start.
    Pause(String, u64),
    /// A request about disks.
    Disks(DiskRequest),
}

impl HypervisorRequest {
    fn is_slow(&self) -> bool {
        matches!(self, Self::Make(_) | Self::Grow(..) | Self::Host(HostRequest::ApplyFix(_)))
    }
}

/// A file to create. It must not exist yet.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct NewFile {
    pub path: String,
    /// The size in MiB. Not used for a copy.
    pub mib: u64,
    /// The file to copy. `None` creates an empty file.
    pub original: Option<String>,
    /// Whether the original is opened as qcow2. The copy then also holds the data that the original reads from other files.
    #[serde(default)]
    pub is_qcow2: bool,
    /// Whether space is allocated only when it is written.
    pub is_thin: bool,
}

/// A host's capacity and capabilities.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct HypervisorFacts {
    /// The memory that VMs may use.
    pub memory_mib: u64,
    /// The number of CPU threads.
    pub cpus: u64,
    pub hypervisors: Vec<Hypervisor>,
    /// Whether it has hardware virtualization.
    pub has_hardware: bool,
    /// Whether its Xen can migrate PV guests.
    pub migrates_pv: bool,
    /// The part of its memory that is reserved as huge pages.
    #[serde(default)]
    pub huge_pages_mib: u64,
    /// The [`LEVEL`] of its release.
    #[serde(default)]
    pub level: u32,
}

impl HypervisorFacts {
    /// Whether the host supports all requests of this release.
    #[must_use]
    pub fn is_current(&self) -> bool {
        self.level >= LEVEL
    }
}

/// A VM that a host reports.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct ReportedVm {
    /// The domain's name.
    pub name: String,
    /// Whether it runs there, or is paused.
    pub is_running: bool,
    /// The definition that it would start from.
    pub defined: Option<VmDefinition>,
    /// The definition that it runs with, if known.
    pub live: Option<VmDefinition>,
    /// The file from the request that defines it. `None` for the hypervisor's own VMs.
    pub file: Option<String>,
    /// Why it cannot be imported, with the fix.
    pub obstacle: Option<String>,
    /// Why it temporarily cannot migrate.
    #[serde(default)]
    pub busy: Option<String>,
}

/// How a host meets a need.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct HostSupport {
    /// Equal on hosts that have the same item. For a CPU, its features.
    pub identity: String,
    /// For a disk: `raw` or `qcow2`.
    pub format: String,
    /// Whether the path is on a file system that libvirt does not know as shared.
    pub looks_local: bool,
    /// For a path: its resolved form.
    #[serde(default)]
    pub path: String,
    /// For a disk: its data file and backing files.
    #[serde(default)]
    pub parts: Vec<Part>,
    /// For a CPU: the features that `identity` leaves out, because the previous release does not report them.
    #[serde(default)]
    pub more_features: Option<BTreeSet<String>>,
}

/// Returns fresh random bits for UUIDs and MAC addresses.
pub fn identities() -> IdentitySeed {
    use std::hash::{BuildHasher, RandomState};
    let half = || u128::from(RandomState::new().hash_one(0));
    IdentitySeed(half() << 64 | half())
}

/// A connection to one host's hypervisor.
pub(crate) struct Session {
    pub(crate) host: String,
    stream: BufReader<UnixStream>,
}

impl Session {
    pub(crate) fn open(client: &Client, host: &str) -> Result<Self, Failure> {
        Ok(Self { host: host.to_owned(), stream: BufReader::new(client.hypervisor(host)?) })
    }

    pub(crate) fn ask<T: DeserializeOwned>(&mut self, question: &HypervisorRequest) -> Result<T, Failure> {
        match self.exchange::<Result<T, String>>(question) {
            Ok(answer) => answer.map_err(|why| Failure::Machine(format!("{}: {why}", self.host))),
            Err(_) => {
                // A late reply must not be mistaken for the reply to the next request.
                let _ = self.stream.get_ref().shutdown(std::net::Shutdown::Both);
                Err(Failure::Silent(format!(
                    "{} stopped answering. Check its daemon and its storage",
                    self.host
                )))
            }
        }
    }

    fn exchange<T: DeserializeOwned>(&mut self, question: &HypervisorRequest) -> io::Result<T> {
        let stream = self.stream.get_mut();
        stream.set_write_timeout(Some(ANSWER_TIMEOUT))?;
        stream.set_read_timeout(Some(if question.is_slow() { COPY_TIMEOUT } else { ANSWER_TIMEOUT }))?;
        stream.write_all((serde_json::to_string(question)? + "\n").as_bytes())?;
        let mut line = String::new();
        (&mut self.stream).take(LINE_BYTES_MAXIMUM).read_line(&mut line)?;
        Ok(serde_json::from_str(&line)?)
    }
}
