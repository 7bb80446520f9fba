//! This host's part in `hafen fence add watchdog` and in the watchdog's drill.
//!
//! Every method begins with `own_host`, so a daemon that shares another system's files cannot touch that system's watchdog.

use std::path::{Path, PathBuf};

use hafen_executor::client::inspect_watchdog;
use hafen_executor::watchdog::{TimeoutSpec, WatchdogState};
use hafen_operations::self_fencing::{
    InspectWatchdogs, LoadWatchdogDriver, SuspendFeeding, UseWatchdog, WatchdogSurvey,
};
use hafen_sys::Signal;
use hafen_system::{Host, disk, inspect, services, surroundings, watchdogs};
use serde_json::{Value, json};

use crate::host_requests::own_host;
use crate::methods::Methods;

const MODULES_FILE: &str = "/etc/modules-load.d/hafen-watchdog.conf";

pub(crate) fn add_to(methods: &mut Methods) {
    methods.add(|_: InspectWatchdogs| survey(&own_host()?));
    methods.add(|LoadWatchdogDriver { module }| own_host().and_then(|_| load(&module)));
    methods.add(|call: UseWatchdog| adopt(&own_host()?, &call));
    methods.add(|SuspendFeeding { suspend }| suspend_feeding(&own_host()?, suspend));
}

fn text(error: impl ToString) -> String {
    error.to_string()
}

fn settings(host: &Host) -> Result<Value, String> {
    let file = host.paths.daemon_json();
    let parsed = serde_json::from_slice::<Value>(&disk::read(&file).map_err(text)?).ok();
    parsed.filter(Value::is_object).ok_or_else(|| format!("{} is damaged. Repair it", file.display()))
}

fn configured(settings: &Value) -> Option<String> {
    ["device", "socket"].iter().find_map(|key| settings["watchdog"][key].as_str()).map(str::to_owned)
}

fn executor(host: &Host, trial: Option<TimeoutSpec>) -> Result<WatchdogState, String> {
    inspect_watchdog(&host.paths.run_dir().join("executor.sock"), trial).map_err(|error| match error.kind() {
        std::io::ErrorKind::Unsupported => {
            "its executor is still that of the previous release. It is replaced when it is idle, so try again"
                .to_owned()
        }
        _ => format!("its executor does not answer ({error}). See `journalctl -u hafen` there"),
    })
}

fn survey(host: &Host) -> Result<WatchdogSurvey, String> {
    let (settings, state) = (settings(host)?, executor(host, None)?);
    let configured = configured(&settings);
    Ok(WatchdogSurvey {
        devices: watchdogs::all(&host.paths),
        is_present: configured.as_ref().is_some_and(|path| host.paths.at(path).exists()),
        configured,
        is_armed: state.armed,
        timeout_ms: state.timeout_ms,
        failure: state.failure,
        daemon_restart_timeout_ms: settings["daemon_restart_timeout_ms"].as_u64(),
        sbd_runs: !surroundings::processes_named(&host.paths, "sbd").is_empty(),
    })
}

fn is_module_name(name: &str) -> bool {
    name.starts_with(|first: char| first.is_ascii_alphanumeric())
        && name.chars().all(|sign| sign.is_ascii_alphanumeric() || "_-".contains(sign))
}

fn load(module: &str) -> Result<(), String> {
    let file = is_module_name(module).then(|| inspect::printed("modinfo", &["--filename", module])).flatten();
    if !file.is_some_and(|file| file.contains("watchdog")) {
        return Err(format!("its kernel has no watchdog driver named {module}"));
    }
    services::output(Path::new("modprobe"), &[module], inspect::TOOL_TIMEOUT).map(drop).map_err(text)
}

/// Names the device in `daemon.json`, which the executor reads when it arms. After a failed trial, the file is as before.
fn adopt(host: &Host, call: &UseWatchdog) -> Result<u64, String> {
    let _lock = host.lock().map_err(text)?;
    let (file, mut settings) = (host.paths.daemon_json(), settings(host)?);
    let before = disk::read(&file).map_err(text)?;
    let is_new = configured(&settings).as_ref() != Some(&call.path);
    if is_new {
        // The executor opens this path and writes to it.
        if !watchdogs::all(&host.paths).iter().any(|one| one.is_at(&call.path)) {
            return Err(format!("{} is not a watchdog", call.path));
        }
        settings["watchdog"] = json!({ "device": call.path });
        disk::write_whole(&file, format!("{settings:#}\n").as_bytes(), 0o644).map_err(text)?;
    }
    let trial = executor(host, Some(TimeoutSpec { timeout_ms: call.timeout_ms, limit_ms: call.limit_ms }));
    let timeout_ms = trial.and_then(|state| match (state.failure, state.timeout_ms) {
        (Some(failure), _) => Err(format!("its watchdog cannot be armed: {failure}")),
        (None, None) => {
            Err(format!("{} does not report its timeout. Choose another with device=PATH", call.path))
        }
        (None, Some(timeout_ms)) => Ok(timeout_ms),
    });
    if timeout_ms.is_err() && is_new {
        disk::write_whole(&file, &before, 0o644).map_err(text)?;
    }
    // A driver that was loaded by hand would be missing after a reboot.
    if let Some(module) = call.module.as_deref().filter(|module| timeout_ms.is_ok() && is_module_name(module))
    {
        disk::write_whole(&host.paths.at(MODULES_FILE), format!("{module}\n").as_bytes(), 0o644)
            .map_err(text)?;
    }
    timeout_ms
}

/// The file with the process ID of a suspended executor, which cannot be asked for it.
fn suspended(host: &Host) -> PathBuf {
    host.paths.run_dir().join("suspended-executor")
}

/// An executor that nobody lets continue is replaced by the daemon, like any that hangs.
pub(crate) fn suspend_feeding(host: &Host, suspend: bool) -> Result<(), String> {
    if suspend {
        let pid = executor(host, None)?.pid;
        disk::write_whole(&suspended(host), pid.to_string().as_bytes(), 0o600).map_err(text)?;
        return hafen_sys::kill_process(pid, Signal::STOP).map_err(text);
    }
    if let Ok(pid) = inspect::text(suspended(host)).parse() {
        // It may have been replaced meanwhile.
        let _ = hafen_sys::kill_process(pid, Signal::CONT);
    }
    disk::remove(&suspended(host)).map_err(text)
}
