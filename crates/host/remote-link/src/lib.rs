//! Shell: the calls that hosts make to remote nodes and guest nodes.
//!
//! A node has a self-signed certificate, whose SHA-256 is in the configuration. It trusts the cluster's CA, and holds none of the
//! cluster's keys. A call is one TLS connection: a [`Call`], any number of requests from the node with their replies, and the
//! final answer.
#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "a shell")]

mod connection;
pub mod container;
pub mod nodes;
mod port;

use std::collections::BTreeSet;

use hafen_api::Request;
use hafen_peer::request::facts::ContainerImage;
use hafen_protocol::message::Execute;
use serde::{Deserialize, Serialize};

pub use connection::RemoteConnection;
pub use port::{Caller, RemotePort};

pub const KEY_FILE: &str = "key.pem";
pub const CERTIFICATE_FILE: &str = "certificate.pem";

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
    /// Asks which of these images the node would have to pull.
    FindMissingImages { images: BTreeSet<ContainerImage> },
    /// Pulls an image.
    Pull { image: ContainerImage },
}

/// A remote node's message during a call.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", tag = "answer")]
pub enum CallReply {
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
    MissingImages {
        images: BTreeSet<ContainerImage>,
    },
    /// The session is not the node's current one.
    Disowned,
    /// The node cannot handle the call at present.
    Refused {
        why: String,
    },
}
