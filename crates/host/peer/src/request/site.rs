//! The requests and replies about networks and storage.

use hafen_site_config::{Secrets, SiteFacts, Stage};
use serde::{Deserialize, Serialize};

/// A request between hosts about networks or storage.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum SitePeerRequest {
    /// Asks for the facts that this site file needs, or with `None` for all facts.
    Facts(Option<String>),
    /// Runs the host's work of a stage. Work that restarts the network is only started.
    Work(WorkRequest),
    /// Asks for the phase of the last network change. A name announces that the named host is about to begin one.
    Progress(Option<String>),
    /// Like `Progress`, and resumes the change if it was interrupted.
    Resume,
    /// Activates these volumes of a resource with a shared lock, on a migration's target.
    Share(String, Vec<String>),
    /// Deactivates a resource's volumes, unless they are open.
    Release(String),
    /// Like `Release`, and also deactivates these disks, even if they were activated by hand.
    Unlock(String, Vec<String>),
    /// Performs an action on the host's copy of a DRBD resource.
    Replica(String, DrbdAction),
}

/// A request for one host's work in a stage.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct WorkRequest {
    pub site: String,
    pub stage: Stage,
    pub secrets: Secrets,
    /// The digest of the previewed work.
    pub digest: String,
    /// The planning host's `hafen_site_config::facts::LEVEL`. Both hosts must plan at the same level.
    #[serde(default)]
    pub level: u32,
}

impl std::fmt::Debug for WorkRequest {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("Order").field("stage", &self.stage).finish_non_exhaustive()
    }
}

/// The reply to a [`SitePeerRequest`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum SitePeerReply {
    /// Reply to `SiteFacts`.
    Facts(Box<SiteFacts>),
    /// Reply to `Progress` and `Resume`.
    Progress(NetworkChangePhase),
    /// Reply to all other requests.
    Done,
}

/// The phase of the last network change.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum NetworkChangePhase {
    /// The host is leaving the cluster. Its network is untouched.
    Leaving,
    /// The new network is being configured and tested.
    Changing,
    /// The host is rejoining the cluster. With an error, it has its old network again.
    Returning(Option<String>),
    /// The change has ended, with this error if it failed.
    Ended(Option<String>),
}

/// An action that a host is asked to perform on its copy of a DRBD resource.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum DrbdAction {
    /// Records a split brain.
    Split,
    /// Reconnects with `--discard-my-data`, so that the peer's data replaces the local changes.
    Discard,
    /// Cancels `Discard` by reconnecting normally.
    Withdraw,
    /// Connects if standalone, so that the peer can sync from this copy.
    Offer,
    /// Forces this copy to be up to date while the peer is gone.
    Force,
    /// Stores the shared secret for the next volume created under this name.
    Authenticate(String),
    /// Creates the local copy of a volume: size in MiB, and minor number.
    Create(u64, u16),
    /// Extends the local backing volume to hold this size, in MiB.
    Extend(u64),
    /// Deletes the local copy.
    Remove,
}
