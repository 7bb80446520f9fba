//! Reading the values of agents' parameters.

use std::time::Duration;

use crate::outcome::{AgentError, OcfCode};

pub(crate) fn configured(name: &str, value: &str, wanted: &str) -> AgentError {
    AgentError::new(OcfCode::Configured, format!("parameter {name}='{value}': must be {wanted}"))
}

pub(crate) fn parse_boolean(name: &str, value: &str) -> Result<bool, AgentError> {
    match value.to_ascii_lowercase().as_str() {
        "true" | "yes" | "on" | "y" | "1" => Ok(true),
        "false" | "no" | "off" | "n" | "0" => Ok(false),
        _ => Err(configured(name, value, "true or false")),
    }
}

pub(crate) fn parse_number<T: std::str::FromStr>(name: &str, value: &str) -> Result<T, AgentError> {
    value.parse().map_err(|_| configured(name, value, "a number"))
}

/// A time as the cluster's options write it: seconds, or with a unit (`ms`, `s`, `m`, `min`, `h`).
pub(crate) fn parse_time(name: &str, value: &str) -> Result<Duration, AgentError> {
    let value = value.trim();
    let digits = value.bytes().take_while(u8::is_ascii_digit).count();
    let (number, unit) = value.split_at(digits);
    let factor = match unit.trim() {
        "ms" | "msec" => 1,
        "" | "s" | "sec" => 1000,
        "m" | "min" => 60_000,
        "h" | "hr" => 3_600_000,
        _ => return Err(configured(name, value, "a time such as 30s")),
    };
    let milliseconds = number.parse::<u64>().ok().and_then(|number| number.checked_mul(factor));
    let milliseconds = milliseconds.ok_or_else(|| configured(name, value, "a time such as 30s"))?;
    Ok(Duration::from_millis(milliseconds))
}

/// Reads only the parameters that say which VM is meant. A mistake in any other must not keep it from starting after a failure.
pub(crate) fn identifying(name: &str) -> Option<String> {
    let is_tuning = name
        .strip_prefix(crate::PARAMETER)
        .is_some_and(|name| !["config", "xmfile", "name", "uri"].contains(&name));
    std::env::var(name).ok().filter(|_| !is_tuning)
}
