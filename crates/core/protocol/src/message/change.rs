//! Messages for configuration changes: a member's request, and the change that the coordinator makes from it.

use std::collections::BTreeMap;

use hafen_api::Edit;
use serde::{Deserialize, Serialize};

use super::Lineage;
use crate::view::{HostId, MemberId};

/// A change of the configured hosts.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum HostChange {
    /// A host joins or is renamed.
    Join {
        host: HostId,
        /// The host's name (`uname -n`).
        uname: String,
    },
    /// A host is removed, with its status.
    Remove { host: HostId },
}

impl HostChange {
    pub fn apply(&self, hosts: &mut BTreeMap<HostId, String>) {
        match self {
            HostChange::Join { host, uname } => {
                hosts.insert(*host, uname.clone());
            }
            HostChange::Remove { host } => {
                hosts.remove(host);
            }
        }
    }
}

/// A client's request for a configuration change.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct ChangeSpec {
    /// Applied in this order.
    pub edits: Vec<Edit>,
    /// Whether an operator has forced the change without quorum.
    pub without_quorum: bool,
    /// The requester, for the record: `USER: PROGRAM`.
    pub origin: String,
    /// The new value of `cib-last-written`. `None` leaves it unchanged.
    pub written: Option<String>,
    /// The user, if ACLs may restrict that user.
    pub user: Option<Requester>,
}

/// A system user, as the kernel identified it to the daemon that got the request.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Requester {
    pub name: String,
    /// The names of all groups that the user is in.
    pub groups: Vec<String>,
}

/// A change request that a member forwards to the coordinator.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct ForwardedChange {
    /// An ID that is unique within this run of the sender's daemon.
    pub request: u64,
    /// Identifies the addressed coordinator by the number of takeovers in this view before it. A successor ignores requests to
    /// its predecessor and gets them again, so no change is applied twice.
    pub succession: u32,
    pub asking: ChangeSpec,
}

/// A configuration change that the coordinator made against its own state. It batches as many requests as fit.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Change {
    /// The requests that this change fulfils, each as the requesting member and that member's request ID.
    #[serde(default)]
    pub answers: Vec<(MemberId, u64)>,
    /// The term and coordinator that the change was made under. Receivers refuse a lineage that differs from theirs.
    pub lineage: Lineage,
    /// The digest of the configuration before the change.
    pub base_digest: String,
    /// The patchset as XML (`format="2"`). `None` for the empty change that opens a term.
    pub patchset: Option<String>,
    /// The digest of the configuration after the change.
    pub result_digest: String,
    /// The accompanying change of the host list. One host joins or is removed at a time, so that the majorities before and after
    /// overlap.
    #[serde(default)]
    pub hosts: Option<HostChange>,
    /// Whether an operator has forced the change without quorum. `lineage` is then that of the base state.
    pub without_quorum: bool,
    /// The requester and its host, for the record.
    pub origin: String,
    /// Time of the change, in milliseconds since the Unix epoch.
    pub wall_ms: u64,
}
