//! What only root on a host can find out or do. It is asked in a session of [`crate::hypervisor`], and needs the same rights.

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::hypervisor::{Question, Session};
use crate::{Cluster, Failure};

/// A question to a host, and the type of its answer.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum Inquiry {
    /// The findings of `hafen check`, without asking the fence devices.
    Check,
    /// When Corosync notices a loss: [`Detection`].
    Detection,
    /// The event log: `Vec<Event>`.
    Events,
    /// The input of a transition that this host has planned: `String`.
    Input(u64),
    /// The links and disks of all hosts, and their drift.
    Site,
    /// What `hafen site init` writes: [`Printed`].
    SiteInit,
    /// What `hafen site plan` prints: [`Printed`].
    SitePlan(SiteOrder),
    /// Begin `hafen site apply`. It outlasts the session and the daemon.
    SiteApply(SiteOrder),
    /// What the last such apply has printed: `Option<Printed>`.
    SiteProgress,
}

/// A site file to plan or apply.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct SiteOrder {
    /// The file.
    pub text: String,
    /// The LUNs whose content may be destroyed.
    pub erase: Vec<String>,
    /// Whether what was written by hand may be lost.
    pub overwrite: bool,
    /// Who applies it, for the history.
    pub origin: String,
}

/// The output of a command.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Printed {
    /// What it has printed.
    pub text: String,
    /// None while it runs.
    pub succeeded: Option<bool>,
}

/// Corosync's times, in milliseconds.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub struct Detection {
    /// Without a token for so long, the ring is broken.
    pub token_ms: u64,
    /// The hosts agree on a new ring within this time.
    pub consensus_ms: u64,
    /// How much later a lost host knows that it has no quorum.
    pub quorum_known_ms: u64,
}

impl Cluster {
    /// Asks a host.
    pub fn inquire<T: DeserializeOwned>(&mut self, host: &str, inquiry: Inquiry) -> Result<T, Failure> {
        Session::open(self.running()?, host)?.ask(&Question::Host(inquiry))
    }
}
