//! Questions to a host's hypervisor. Its daemon starts a process for each session, which answers each line of JSON with one:
//! `Result<ANSWER, String>`. When the session ends, that process removes the files that it was not told to keep.

mod disks;
mod identify;

use std::collections::BTreeSet;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::os::unix::net::UnixStream;
use std::time::Duration;

use hafen_client::Client;
use hafen_domain::{Guest, Hypervisor, Identities, Need};
use hafen_protocol::client::ConsoleKind;
use hafen_vm::WatchedVm;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::{Failure, Inquiry};
pub use disks::{DiskQuestion, Footprint, Overlay, Part};
pub use identify::identify_elsewhere;

/// Which questions this release answers. It grows with each release that adds some, and the previous one has 0.
pub const LEVEL: u32 = 1;
/// The answer to a need for a CPU model that the host's CPU does not fit, unlike one that could not be checked.
pub const INCOMPATIBLE_CPU: &str = "lacks features of the VM's CPU model";
/// No question and no answer is longer.
pub const LINE_BYTES_MAXIMUM: u64 = 64 << 20;
/// How long a host may take for an answer.
pub const ANSWER_TIMEOUT: Duration = Duration::from_secs(120);
/// The same where it writes a disk.
pub const COPY_TIMEOUT: Duration = Duration::from_secs(24 * 3600);

/// A question, and the type of its answer where it has one.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum Question {
    /// [`Facts`]
    Facts,
    /// The guests that the hypervisor has, and those of these files: `Vec<Found>`.
    Guests(Vec<String>),
    /// Put an empty file of this name beside each path that must be shared.
    Mark(Vec<Need>, String),
    /// How this host meets these needs, and which of these marks it sees: `Vec<Result<Offer, String>>`.
    Offers(Vec<Need>, Vec<String>),
    /// These paths without links: `Vec<String>`.
    Resolve(Vec<String>),
    /// The backing files under each of these qcow2 images, without links: `Vec<Vec<String>>`.
    Bases(Vec<String>),
    /// The definition as the hypervisor completes it, or its refusal: `Guest`. With `true`, unknown elements are refused too.
    Complete(Guest, bool),
    /// The definition with the hardware that the guest runs with: `Guest`.
    Live(Guest),
    /// How each of these differs from the running guest: `Vec<Option<String>>`.
    Differences(Vec<Guest>),
    /// Give the running guest this definition's memory.
    Balloon(Guest),
    /// Take the hypervisor's own definition out of use.
    Release(Guest),
    /// Make a file, or a volume of a pool.
    Make(NewFile),
    /// The size of the guest's disk of this name, in MiB: `u64`.
    DiskSize(Guest, String),
    /// Enlarge that disk to so many MiB.
    Grow(Guest, String, u64),
    /// Keep the files that were made.
    Keep,
    /// Remove this file.
    Remove(String),
    /// Something about the host itself.
    Host(Inquiry),
    /// Connect to a resource's console. After the answer, the session carries its bytes.
    Console(String, ConsoleKind),
    /// The domains of these resources and files: `Vec<Option<DomainId>>`.
    Identify(Vec<(String, String)>),
    /// Set the VMs that this session's listings are matched against.
    Watch(Vec<WatchedVm>),
    /// The domains on the host, without the state of these resources: `Listing`.
    List(BTreeSet<String>),
    /// Pause this instance of a resource's VM, which the cluster did not start.
    Pause(String, u64),
    /// Something about disks.
    Disks(DiskQuestion),
}

impl Question {
    fn is_slow(&self) -> bool {
        matches!(self, Self::Make(_) | Self::Grow(..) | Self::Host(Inquiry::Mend(_)))
    }
}

/// A file that must not exist yet.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct NewFile {
    /// Its path.
    pub path: String,
    /// Its size, if it is empty.
    pub mib: u64,
    /// What it is a copy of.
    pub original: Option<String>,
    /// Whether that is opened as qcow2. The copy then also holds what the original reads from other files.
    #[serde(default)]
    pub is_qcow2: bool,
    /// Whether its space is taken only when it is written.
    pub is_thin: bool,
}

/// What a host has.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Facts {
    /// The memory that guests may use.
    pub memory_mib: u64,
    /// Its CPU threads.
    pub cpus: u64,
    /// What can run guests.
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

impl Facts {
    /// Whether the host answers all questions of this release.
    #[must_use]
    pub fn is_current(&self) -> bool {
        self.level >= LEVEL
    }
}

/// A guest on a host.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Found {
    /// The domain's name.
    pub name: String,
    /// Whether it runs there, or is paused.
    pub is_running: bool,
    /// What it would start from.
    pub defined: Option<Guest>,
    /// What it runs with, where that is known.
    pub live: Option<Guest>,
    /// The file that was asked for.
    pub file: Option<String>,
    /// Why it cannot be taken over, with the fix.
    pub obstacle: Option<String>,
    /// Why it cannot migrate for now.
    #[serde(default)]
    pub busy: Option<String>,
}

/// How a host meets a need.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Offer {
    /// Equal on hosts that have the same thing. For a CPU, its features.
    pub identity: String,
    /// Of a disk: `raw` or `qcow2`.
    pub format: String,
    /// The path is on a file system that libvirt does not know as shared.
    pub looks_local: bool,
    /// Of a path: where it leads.
    #[serde(default)]
    pub path: String,
    /// Of a disk: its data file and backing files.
    #[serde(default)]
    pub parts: Vec<Part>,
    /// Of a CPU: the features that `identity` leaves out, because the previous release does not report them.
    #[serde(default)]
    pub more_features: Option<BTreeSet<String>>,
}

/// New random bits.
pub fn identities() -> Identities {
    use std::hash::{BuildHasher, RandomState};
    let half = || u128::from(RandomState::new().hash_one(0));
    Identities(half() << 64 | half())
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

    pub(crate) fn ask<T: DeserializeOwned>(&mut self, question: &Question) -> Result<T, Failure> {
        match self.exchange::<Result<T, String>>(question) {
            Ok(answer) => answer.map_err(|why| Failure::Machine(format!("{}: {why}", self.host))),
            Err(_) => {
                // A late answer must not be taken for that of the next question.
                let _ = self.stream.get_ref().shutdown(std::net::Shutdown::Both);
                Err(Failure::Silent(format!(
                    "{} stopped answering. Check its daemon and its storage",
                    self.host
                )))
            }
        }
    }

    fn exchange<T: DeserializeOwned>(&mut self, question: &Question) -> io::Result<T> {
        let stream = self.stream.get_mut();
        stream.set_write_timeout(Some(ANSWER_TIMEOUT))?;
        stream.set_read_timeout(Some(if question.is_slow() { COPY_TIMEOUT } else { ANSWER_TIMEOUT }))?;
        stream.write_all((serde_json::to_string(question)? + "\n").as_bytes())?;
        let mut line = String::new();
        (&mut self.stream).take(LINE_BYTES_MAXIMUM).read_line(&mut line)?;
        Ok(serde_json::from_str(&line)?)
    }
}
