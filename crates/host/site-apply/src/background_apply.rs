//! Runs `hafen site` and other commands on behalf of the web console. An apply stops this host's daemon, so it runs as a separate
//! process and writes its output to a file.

use std::fs::{self, File};
use std::io::ErrorKind;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::thread;
use std::time::Duration;

use hafen_operations::{HostFix, PlanSummary, PrintedOutput, SitePlan, SiteRequest};
use hafen_sys::{Capture, CommandHooks, Runner};
use hafen_system::services::{self, ServiceManager};
use hafen_system::{Host, HostError, disk};
use serde::{Deserialize, Serialize};

const WORDS: [&str; 3] = ["site", "worker", "--order"];
const START_TIMEOUT: Duration = Duration::from_secs(30);
const START_LOOKS: u32 = 300;

#[derive(Serialize, Deserialize)]
struct Record {
    order: SiteRequest,
    succeeded: Option<bool>,
}

fn file(host: &Host, suffix: &str) -> PathBuf {
    host.paths.store_dir().join(format!("site-apply.{suffix}"))
}

fn lock(host: &Host, suffix: &str) -> Result<File, HostError> {
    hafen_sys::lock_file(&file(host, suffix)).map_err(HostError::system("open the lock", file(host, suffix)))
}

impl Record {
    fn load(host: &Host) -> Result<Option<Self>, HostError> {
        Ok(disk::read_optional(&file(host, "json"))?.and_then(|bytes| serde_json::from_slice(&bytes).ok()))
    }

    fn save(&self, host: &Host) -> Result<(), HostError> {
        disk::write_whole(&file(host, "json"), &serde_json::to_vec(self).unwrap_or_default(), 0o600)
    }
}

fn hafen() -> Command {
    let mut command = Command::new("/proc/self/exe");
    command.arg0("hafen");
    command
}

/// Runs a command with `input`, and returns its output. Standard error is included only if it fails.
fn printed(command: &mut Command, input: &str) -> Result<PrintedOutput, HostError> {
    let all = Capture::Pipe(usize::MAX);
    let runner = Runner { input: Some(input.as_bytes()), stdout: all, stderr: all, ..Runner::default() };
    let ended = runner.run(command).and_then(|ended| ended.ok_or(ErrorKind::TimedOut.into()));
    let ended = ended.map_err(HostError::system("run", "hafen site"))?;
    let succeeded = ended.status.success();
    let text = if succeeded { ended.stdout.text } else { ended.stdout.text + &ended.stderr.text };
    Ok(PrintedOutput { text, succeeded: Some(succeeded) })
}

/// Generates a site file from the hosts' current state.
pub fn init() -> Result<PrintedOutput, HostError> {
    printed(hafen().args(["site", "init", "-"]), "")
}

/// Returns the plan for applying a site file.
pub fn plan(order: &SiteRequest) -> Result<SitePlan, HostError> {
    let printed = printed(
        hafen().args(["site", "worker", "--plan"]),
        &serde_json::to_string(order).unwrap_or_default(),
    )?;
    // A worker that cannot start to plan prints only its error.
    Ok(serde_json::from_str(&printed.text)
        .unwrap_or_else(|_| SitePlan { printed, summary: PlanSummary::default() }))
}

/// Returns a preview of a fix.
pub fn plan_fix(host_fix: &HostFix) -> Result<PrintedOutput, HostError> {
    let (text, preview_arguments) = host_fix.plan();
    let details = if preview_arguments.is_empty() {
        String::new()
    } else {
        printed(hafen().args(preview_arguments), "")?.text
    };
    Ok(PrintedOutput { text: format!("{text}\n{details}"), succeeded: Some(true) })
}

/// Applies a fix.
pub fn apply_fix(host_fix: &HostFix) -> Result<PrintedOutput, HostError> {
    printed(hafen().args(host_fix.words()), "")
}

fn is_running(host: &Host) -> Result<bool, HostError> {
    Ok(lock(host, "running")?.try_lock_shared().is_err())
}

/// Starts an apply in the background, unless one is in progress.
pub fn begin(host: &Host, order: SiteRequest) -> Result<(), HostError> {
    let starting = lock(host, "starting")?;
    if starting.try_lock().is_err() || is_running(host)? {
        return Err(HostError::state("an apply is under way", "Wait for its end"));
    }
    let log = file(host, "log");
    disk::write_whole(&log, b"", 0o600)?;
    Record { order, succeeded: None }.save(host)?;
    if *host.services.manager() == ServiceManager::Systemd {
        // After an upgrade, this process's executable is deleted, and its path ends in " (deleted)".
        let program =
            std::env::current_exe().map_err(HostError::system("find", "this program"))?.display().to_string();
        let output = format!("--property=StandardOutput=append:{}", log.display());
        let words = ["--collect", "--unit=hafen-site-apply", &output, program.trim_end_matches(" (deleted)")];
        services::output(Path::new("systemd-run"), &[&words[..], &WORDS].concat(), START_TIMEOUT)?;
    } else {
        let open = || File::options().append(true).open(&log).map_err(HostError::system("open", &log));
        let mut command = hafen();
        command.args(WORDS).stdin(Stdio::null()).stdout(open()?).stderr(open()?).new_session();
        let mut child = command.spawn().map_err(HostError::system("run", "hafen site worker"))?;
        thread::spawn(move || child.wait());
    }
    for _ in 0..START_LOOKS {
        if is_running(host)? || Record::load(host)?.is_some_and(|record| record.succeeded.is_some()) {
            return Ok(());
        }
        thread::sleep(START_TIMEOUT / START_LOOKS);
    }
    Err(HostError::state("the apply has not begun", "See `journalctl -u hafen-site-apply`"))
}

/// `hafen site worker --order`: passes the stored request to `apply`, which returns whether it succeeded, and records the result.
pub fn run(host: &Host, apply: impl FnOnce(&SiteRequest) -> bool) -> Result<(), HostError> {
    let running = lock(host, "running")?;
    running.lock().map_err(HostError::system("lock", file(host, "running")))?;
    let Some(mut record) = Record::load(host)?.filter(|record| record.succeeded.is_none()) else {
        return Ok(());
    };
    record.succeeded = Some(apply(&record.order));
    record.save(host)
}

/// Returns the output of the current or last apply, if there was one.
pub fn progress(host: &Host) -> Result<Option<PrintedOutput>, HostError> {
    let is_running = is_running(host)? || lock(host, "starting")?.try_lock_shared().is_err();
    let Some(record) = Record::load(host)? else { return Ok(None) };
    let text = fs::read_to_string(file(host, "log")).unwrap_or_default();
    Ok(Some(match record.succeeded {
        None if !is_running => PrintedOutput {
            text: text + "It was interrupted. Apply again to do what is left.\n",
            succeeded: Some(false),
        },
        succeeded => PrintedOutput { text, succeeded },
    }))
}
