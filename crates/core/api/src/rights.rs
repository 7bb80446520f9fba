//! The table of rights: what each request needs from a user, and from a remote node or container.
//!
//! The match has no catch-all arm, so a new request does not compile without a row.

use super::{AttributeMode, Request};

/// The right that a user needs while ACLs are enabled.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum UserRight<'a> {
    /// No right. The reply contains only what the user may read.
    Filtered,
    /// Write access to all that the change touches. The coordinator checks it.
    Change,
    /// Read access to the status.
    ReadStatus,
    /// Read access to everything. Secrets are masked.
    ReadAll,
    /// Write access to a resource's history on one host or all, or the role of operator.
    CleanUp(&'a str, Option<&'a str>),
    /// Write access to a resource's history on a host.
    Fail(&'a str, &'a str),
    /// Write access to a resource, or an operator's role for it.
    Console(&'a str),
    /// Write access to a transient attribute.
    Attribute {
        /// The node. `None` is this host.
        host: Option<&'a str>,
        /// The attribute.
        name: &'a str,
        /// The new value, if any.
        value: Option<&'a str>,
        /// Whether the request sets a delay, which applies to all nodes.
        delays: bool,
    },
    /// Write access to the state of a host, or of all.
    Host(Option<&'a str>),
    /// Write access to the state of this host.
    ThisHost,
    /// Write access to all resources, which amounts to root on the hosts.
    Administrator,
    /// The role that the kind of a task needs for its subjects. The daemon's shell checks it, and shows a user who may not read
    /// everything only their own tasks.
    Task,
    /// No ACL grants it.
    Root,
}

/// The right that a remote node, guest node or container has for a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NodeRight {
    /// The node gets the reply, with secrets masked.
    Read,
    /// The node may set its own attributes. A container may also set those that are named after its resource.
    OwnAttributes,
    Denied,
}

/// One row of the table.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Required<'a> {
    /// For a user, on the socket or through the web console.
    pub user: UserRight<'a>,
    /// For a remote node, guest node or container.
    pub node: NodeRight,
}

impl Request {
    /// The rights that this request needs.
    #[must_use]
    pub fn required(&self) -> Required<'_> {
        use NodeRight::{Denied, OwnAttributes, Read};
        let (user, node) = match self {
            Self::Status | Self::Cib { .. } | Self::QueryAttribute { .. } | Self::WhoAmI => {
                (UserRight::Filtered, Read)
            }
            Self::Settled | Self::CheckToken { .. } => (UserRight::Filtered, Denied),
            Self::TokenUses => (UserRight::ReadAll, Denied),
            Self::BriefStatus => (UserRight::Filtered, Read),
            Self::Metrics | Self::ReadRpc { .. } => (UserRight::ReadAll, Denied),
            Self::FenceHistory { .. } => (UserRight::ReadStatus, Read),
            Self::FenceDrill { real: false, .. } => (UserRight::ReadStatus, Denied),
            Self::TransitionInput { .. } | Self::Events { .. } | Self::Changes => {
                (UserRight::ReadAll, Denied)
            }
            Self::Change { .. } => (UserRight::Change, OwnAttributes),
            Self::SetAttribute { host, name, value, dampen_ms, mode } => {
                let value = value.as_deref().filter(|_| *mode != AttributeMode::Dampening);
                (
                    UserRight::Attribute { host: host.as_deref(), name, value, delays: dampen_ms.is_some() },
                    OwnAttributes,
                )
            }
            Self::Cleanup { resource, host, .. } => (UserRight::CleanUp(resource, host.as_deref()), Denied),
            Self::Fail { resource, host } => (UserRight::Fail(resource, host), Denied),
            Self::Console { resource, .. } => (UserRight::Console(resource), Denied),
            Self::Shutdown => (UserRight::ThisHost, Denied),
            Self::Fence { host, .. } | Self::ConfirmOff { host, .. } | Self::ProceedWithout { host, .. } => {
                (UserRight::Host(Some(host)), Denied)
            }
            Self::FenceDrill { host, real: true } => (UserRight::Host(host.as_deref()), Denied),
            Self::Acknowledge { .. } => (UserRight::Host(None), Denied),
            Self::Rpc { .. } | Self::Hypervisor { .. } => (UserRight::Administrator, Denied),
            Self::Task { .. } => (UserRight::Task, Denied),
            Self::As { .. } => (UserRight::Root, Denied),
        };
        Required { user, node }
    }
}
