//! The data in calls about Corosync's links and its quorum device.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use serde::{Deserialize, Serialize};

use super::FileContent;

/// One host's step in adding or removing the quorum device.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", tag = "step")]
pub enum QuorumDeviceStep {
    /// Changes nothing. It shows that the host's release knows these steps.
    Probe,
    /// Checks that the client is installed, and that this server answers.
    Check { server: String },
    /// Replaces the client's certificates with these files, by path.
    Install { files: BTreeMap<String, FileContent> },
    /// Starts the client, also at boot.
    Start,
    /// Fails unless the device votes for the host.
    CheckVote,
    /// Stops the client, also at boot.
    Stop,
}

/// A host's running DLM, compared with its links.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct DlmFacts {
    pub uses_sctp: bool,
    /// The addresses of removed links that it still uses, and that the host still has.
    pub former: Vec<IpAddr>,
    /// The addresses that it uses, and that the host no longer has.
    pub lost: Vec<IpAddr>,
}

/// The result of a host's test of SCTP.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum SctpProbe {
    /// The DLM is not installed, so nothing was tested.
    NoDlm,
    /// The kernel has no SCTP.
    NoModule,
    /// The addresses that did not answer.
    Unanswered(Vec<IpAddr>),
}

/// The network cards that a host uses for the cluster and for its storage.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Cabling {
    /// The cards of the main links.
    pub cluster_cards: BTreeSet<String>,
    /// The cards that lead to iSCSI portals and NFS servers.
    pub storage_cards: BTreeSet<String>,
    /// The chassis ID of each card's switch, if LLDP reports one.
    pub switches: BTreeMap<String, String>,
    /// Pairs of cards that reach each other without a router.
    pub joined: Vec<(String, String)>,
}
