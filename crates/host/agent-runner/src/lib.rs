//! Shell: finds and runs agents, and reads their metadata. Supports OCF resource agents, fence agents with the protocol of
//! fence-agents, and cluster-glue's `external/*` plugins. `meatware` and `null` are built in.
//!
//! [`AgentPaths`] finds an agent. [`Invocation`] and [`FenceInvocation`] describe a call, [`Agents::start`] and
//! [`Agents::start_fence`] start it, and [`RunningAgent::end`] returns the [`Outcome`].
#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "a shell")]

mod capture;
mod external;
mod family;
mod fence;
mod human;
mod init;
mod metadata;
mod ocf;
mod paths;
mod run;
pub mod secrets;
mod systemd;

use hafen_executor_core::{name, outcome};

pub use family::translated;
pub use fence::FenceInvocation;
pub use human::{ConfirmError, MEATWARE_DIR, meatclient_confirm, meatware_waiting};
pub use metadata::{METADATA_LENGTH_LIMIT_BYTES, MetadataError, metadata_of};
pub use name::{AgentClass, AgentName, AgentNameError, FenceFamily, REMOTE_CALL};
pub use ocf::{Invocation, STATE_FOLDER, TOOL_PATH, bare_command};
pub use outcome::{OcfExitCode, OpStatus, Outcome, last_line};
pub use paths::{AgentPaths, FindError};
pub use run::{
    Agents, AnnounceTo, KILL_WAIT, NotStarted, RunningAgent, STDERR_LIMIT_BYTES, STDOUT_LIMIT_BYTES,
    TERMINATE_GRACE,
};
