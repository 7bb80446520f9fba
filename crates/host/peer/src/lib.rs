//! Shell: the peer port, one TCP port on each host for Hafen's traffic between hosts, over TLS 1.3 with the cluster's certificates.
//!
//! ALPN selects the protocol:
//!
//! - `hafen-rpc/1`: calls between hosts (`hafen_rpc`). A host calls the peer service. A client's session, which may become a VM's
//!   console, is passed on to the daemon after its first frame. A call can turn a host's connection into a [`pipe`].
//! - `hafen-stream/1`: the bus's streams, passed on unchanged.
//! - `hafen-join/1`: a joining host, which has a token and no certificate yet.
//! - `hafen-peer/1` and `hafen-console/1`: what the previous release has instead of the RPC.
//!
//! All but joining require the client certificate of a host in the node list, except for an offer of corosync.conf. Requests and
//! replies are JSON with a four-byte length prefix.
#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "a shell")]

pub mod calls;
mod client;
mod hosts;
mod listener;
pub mod pipe;
pub mod pki;
pub mod released;
pub mod released_texts;
pub mod renewal;
pub mod request;
pub mod slots;
pub mod tls;
pub mod token;
pub mod wire;
pub mod xen;

pub use client::{PeerAddress, PeerClient, timed_out};
pub use hafen_rpc::Call;
pub use hosts::{PeerAccess, answers_of, ask_all, on_all};
pub use listener::{AcceptedStream, Handler, NonMemberStatus, PeerPort, StreamConnector, not_a_member};
pub use tls::{CONSOLE_ALPN, Credentials, JOIN_ALPN, PEER_ALPN, REMOTE_ALPN, RPC_ALPN, STREAM_ALPN};
pub use wire::FRAME_BYTES_MAXIMUM;
