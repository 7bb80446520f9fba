//! Remote nodes and guest nodes: joining, and the calls of hosts to their port.
//!
//! A node signs its own certificate, and the configuration holds its SHA-256. It trusts the cluster's authority, and has no key of the
//! cluster. A call is one TLS connection: a [`Call`], any number of questions of the node with their replies, and the answer.

mod admit;
pub mod container;
mod join;
mod line;
mod port;

use std::path::PathBuf;

use hafen_protocol::client::Request;
use hafen_protocol::message::Execute;
use serde::{Deserialize, Serialize};

pub(crate) use admit::{admit, all_trust, names};
pub use admit::{must_manage_nodes, remove, token};
pub use join::{Joined, join, leave};
pub use line::Line;
pub use port::{Caller, RemotePort};

use crate::Paths;

/// Calls of hosts.
pub(crate) const ALPN: &[u8] = b"hafen-remote/1";
const KEY_FILE: &str = "key.pem";
const CERTIFICATE_FILE: &str = "certificate.pem";
/// The authorities whose hosts are obeyed.
const AUTHORITIES_FILE: &str = "authorities.pem";

/// What a host wants of a node.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", tag = "call")]
pub enum Call {
    /// Only answer.
    Ping,
    /// Obey this session from now on, and no earlier one.
    Connect {
        /// The session.
        session: String,
    },
    /// Say whether this session is still obeyed.
    Check {
        /// The session.
        session: String,
    },
    /// This session ends.
    Close {
        /// The session.
        session: String,
        /// Whether everything on the node has stopped.
        empty: bool,
    },
    /// Run an operation once. One with the same transition key is not run again.
    Run {
        /// The session.
        session: String,
        /// The operation.
        order: Box<Execute>,
    },
    /// After the answer, this connection leads to the node in a container that runs here.
    Enter {
        /// That node.
        node: String,
    },
    /// Obey the hosts of these authorities, and no others.
    Trust {
        /// Their certificates, as PEM.
        authorities: String,
    },
}

/// What a node says in a call.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", tag = "answer")]
pub enum Answer {
    /// An agent or a user there asks the cluster. The host replies, and the call goes on.
    Question {
        /// What is asked.
        request: Request,
    },
    /// Done.
    Done,
    /// The operation has ended.
    Ended {
        /// The agent's exit status.
        rc: i32,
        /// Pacemaker's `op-status`.
        op_status: i32,
        /// The agent's reason.
        reason: String,
        /// The end of what it wrote.
        output: String,
    },
    /// The node does not obey this session.
    Disowned,
    /// Not now.
    Refused {
        /// Why.
        why: String,
    },
}

fn folder(paths: &Paths) -> PathBuf {
    paths.at("/etc/hafen/remote")
}

/// Whether this machine is a remote node or guest node of a cluster.
pub fn is_remote_node(paths: &Paths) -> bool {
    folder(paths).join(AUTHORITIES_FILE).exists()
}
