//! The exit status and the error of an agent's action.

use std::fmt;

/// The OCF exit statuses that Hafen's agents use.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OcfCode {
    /// The action succeeded. For a monitor: the resource is running.
    Success = 0,
    /// A generic error, which may be temporary or need a stop of the resource.
    Error = 1,
    /// A parameter is wrong on this host.
    Arguments = 2,
    /// The agent has no such action.
    Unimplemented = 3,
    /// Not permitted.
    NoPermission = 4,
    /// A program that is needed is missing.
    NotInstalled = 5,
    /// A parameter is wrong on every host.
    Configured = 6,
    /// Cleanly stopped.
    NotRunning = 7,
    /// Running, with a problem that is shown but causes no recovery.
    Degraded = 190,
}

impl OcfCode {
    pub fn exit_status(self) -> i32 {
        self as i32
    }
}

/// The failure of an action.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub struct AgentError {
    pub code: OcfCode,
    /// The cause, its location and the next step, in one line.
    pub reason: String,
}

impl AgentError {
    pub fn new(code: OcfCode, reason: impl Into<String>) -> Self {
        Self { code, reason: reason.into() }
    }

    /// A generic error (status 1).
    pub fn generic(reason: impl Into<String>) -> Self {
        Self::new(OcfCode::Error, reason)
    }

    /// Prints the reason to standard error for the cluster manager, and returns the exit status.
    pub fn report(&self) -> i32 {
        eprintln!("ocf-exit-reason:{self}");
        self.code.exit_status()
    }
}

impl fmt::Display for AgentError {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        // The reason is passed on as a single-line attribute, so collapse all whitespace.
        let words: Vec<&str> = self.reason.split_whitespace().collect();
        formatter.write_str(&words.join(" "))
    }
}

impl From<AgentError> for String {
    fn from(error: AgentError) -> Self {
        error.reason
    }
}

/// Returns the error for a parameter that is invalid on every host.
pub fn configured(name: &str, value: &str, wanted: &str) -> AgentError {
    AgentError::new(OcfCode::Configured, format!("parameter {name}='{value}': must be {wanted}"))
}
