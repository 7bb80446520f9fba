//! Parses the values of agents' parameters.

use std::time::Duration;

use hafen_cib::values::{has_fraction, parse_duration_ms};
use hafen_hypervisor::outcome::{AgentError, configured};

pub(crate) fn parse_boolean(name: &str, value: &str) -> Result<bool, AgentError> {
    hafen_cib::values::parse_boolean(value).ok_or_else(|| configured(name, value, "true or false"))
}

pub(crate) fn parse_number<T: std::str::FromStr>(name: &str, value: &str) -> Result<T, AgentError> {
    value.parse().map_err(|_| configured(name, value, "a number"))
}

/// Parses a duration in the syntax of the cluster's options. A fraction is refused instead of truncated.
pub(crate) fn parse_time(name: &str, value: &str) -> Result<Duration, AgentError> {
    let value = value.trim();
    let milliseconds = parse_duration_ms(value).filter(|_| !has_fraction(value));
    let milliseconds = milliseconds.ok_or_else(|| configured(name, value, "a time such as 30s"))?;
    Ok(Duration::from_millis(milliseconds))
}

/// Reads an environment variable, but hides all parameters except those that identify the VM. A mistake in any other must not
/// keep the VM from starting after a failure.
pub(crate) fn identifying(name: &str) -> Option<String> {
    let is_tuning = name
        .strip_prefix(crate::PARAMETER)
        .is_some_and(|name| !["config", "xmfile", "name", "uri"].contains(&name));
    std::env::var(name).ok().filter(|_| !is_tuning)
}
