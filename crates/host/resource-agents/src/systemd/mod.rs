//! The resource class `systemd`, which uses units as agents (Pacemaker Explained, "Systemd") through the D-Bus API
//! `org.freedesktop.systemd1`. A start or stop waits for systemd's job to end, and the caller enforces the timeout.

mod bus;
mod drop_in;
mod unit;

use std::io;
use std::path::PathBuf;
use std::time::Duration;

use hafen_hypervisor::outcome::{AgentError, OcfCode};

use bus::Systemd;

/// The environment variable with the unit's name. For class `ocf` it has the agent's type.
const UNIT_VARIABLE: &str = "OCF_RESOURCE_TYPE";
/// The environment variable that overrides [`FOLDER`].
const FOLDER_VARIABLE: &str = "HAFEN_SYSTEMD_FOLDER";
/// systemd's runtime unit folder (`systemd.unit(5)`), which lasts for one boot.
const FOLDER: &str = "/run/systemd/system";
/// Timeout for listing or looking up units.
const QUERY_TIMEOUT: Duration = Duration::from_secs(10);

/// An action's standard output, or its error.
type Answer = Result<String, AgentError>;

/// Runs `start`, `stop`, `monitor`, `status` or `meta-data` on the unit that the environment names. `list` prints the units that
/// can be resources. Returns the exit status.
pub fn main(action: &str) -> i32 {
    let answer = if action == "list" { Ok(list()) } else { act(action) };
    match answer {
        Ok(text) => {
            print!("{text}");
            OcfCode::Success.exit_status()
        }
        Err(error) => error.report(),
    }
}

/// Whether systemd runs on this host, by the test of `sd_booted(3)`.
#[must_use]
pub fn runs() -> bool {
    folder().is_dir()
}

/// Whether this host has the unit. The list of units is no substitute: it lacks instances of templates, and is slow to build.
///
/// # Errors
///
/// systemd runs, but does not answer.
pub fn has_unit(name: &str) -> io::Result<bool> {
    Ok(runs() && query(async |systemd| systemd.has(name).await)?)
}

fn folder() -> PathBuf {
    std::env::var_os(FOLDER_VARIABLE).map_or_else(|| FOLDER.into(), PathBuf::from)
}

fn act(action: &str) -> Answer {
    let name = std::env::var(UNIT_VARIABLE);
    let name = name.map_err(|_| {
        AgentError::new(OcfCode::Arguments, format!("{UNIT_VARIABLE} names no unit of systemd"))
    })?;
    if !runs() {
        return without_systemd(action, &name);
    }
    let done = waited(async {
        let systemd =
            Systemd::connect(folder()).await.map_err(|error| AgentError::generic(error.to_string()))?;
        systemd.act(action, &name).await
    });
    done.unwrap_or_else(|error| Err(AgentError::generic(error.to_string())))
}

/// Returns an action's result on a host without systemd, where no unit can run. A stop succeeds: a failure would get this host
/// fenced, and then the next.
fn without_systemd(action: &str, name: &str) -> Answer {
    if action == "stop" {
        return Ok(String::new());
    }
    let text = format!("systemd does not run on this host: there is no unit {name}");
    Err(AgentError::new(OcfCode::NotInstalled, text))
}

/// Returns the units' names, one per line. The text is empty if systemd does not answer.
fn list() -> String {
    let names = query(Systemd::list).unwrap_or_default();
    names.iter().map(|name| format!("{name}\n")).collect()
}

fn query<T>(question: impl AsyncFnOnce(&Systemd) -> zbus::Result<T>) -> io::Result<T> {
    let answer = async { question(&Systemd::connect(folder()).await?).await };
    waited(async { tokio::time::timeout(QUERY_TIMEOUT, answer).await })??.map_err(io::Error::other)
}

fn waited<T>(work: impl Future<Output = T>) -> io::Result<T> {
    Ok(tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(work))
}
