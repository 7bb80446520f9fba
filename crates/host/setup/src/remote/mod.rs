//! Remote nodes and guest nodes: joining, and the calls that hosts make to them.
//!
//! A node has a self-signed certificate, whose SHA-256 is in the configuration. It trusts the cluster's CA, and holds none of the
//! cluster's keys. A call is one TLS connection: a [`Call`], any number of requests from the node with their replies, and the
//! final answer.

mod admit;
pub mod container;
mod join;
mod line;
mod port;

use std::path::PathBuf;

use hafen_api::Request;
use hafen_protocol::message::Execute;
use serde::{Deserialize, Serialize};

pub(crate) use admit::{admit, all_trust, names};
pub use admit::{must_manage_nodes, remove, token};
pub use join::{Joined, join, leave};
pub use line::Line;
pub use port::{Caller, RemotePort};

use crate::Paths;

/// ALPN of calls from hosts.
pub(crate) const ALPN: &[u8] = b"hafen-remote/1";
const KEY_FILE: &str = "key.pem";
const CERTIFICATE_FILE: &str = "certificate.pem";
/// The CAs whose hosts may call this node.
const AUTHORITIES_FILE: &str = "authorities.pem";

/// A host's request to a remote node.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", tag = "call")]
pub enum Call {
    /// Checks that the node answers.
    Ping,
    /// Makes this session the current one. Earlier sessions are rejected from then on.
    Connect { session: String },
    /// Checks whether this session is still the current one.
    Check { session: String },
    /// Ends this session.
    Close {
        session: String,
        /// Whether all resources on the node have stopped.
        empty: bool,
    },
    /// Runs an operation once. One with the same transition key is not run again.
    Run {
        session: String,
        /// The operation.
        order: Box<Execute>,
    },
    /// After the answer, relays this connection to the bundle node in a local container.
    Enter {
        /// The bundle node's name.
        node: String,
    },
    /// Replaces the set of trusted CAs.
    Trust {
        /// Their certificates, as PEM.
        authorities: String,
    },
}

/// A remote node's message during a call.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", tag = "answer")]
pub enum Answer {
    /// A request to the cluster from an agent or a user on the node. The host replies, and the call continues.
    Question {
        request: Request,
    },
    Done,
    /// The operation has ended.
    Ended {
        /// The agent's exit status.
        rc: i32,
        /// Pacemaker's `op-status`.
        op_status: i32,
        /// The agent's exit reason.
        reason: String,
        /// The tail of the agent's output.
        output: String,
    },
    /// The session is not the node's current one.
    Disowned,
    /// The node cannot handle the call at present.
    Refused {
        why: String,
    },
}

fn folder(paths: &Paths) -> PathBuf {
    paths.at("/etc/hafen/remote")
}

/// Whether this system is a remote node or guest node of a cluster.
pub fn is_remote_node(paths: &Paths) -> bool {
    folder(paths).join(AUTHORITIES_FILE).exists()
}
