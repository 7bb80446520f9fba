//! Runs `hafen site apply` and fixes as detached processes, for tasks and for the web console. An apply stops this host's daemon,
//! so the process is not the daemon's child, and writes its output and result to files.

use std::fs::{self, File};
use std::io::{ErrorKind, Write};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::thread;
use std::time::Duration;

use hafen_operations::tasks::TaskId;
use hafen_operations::{
    ControlWorker, HostFix, PlanSummary, PrintedOutput, SitePlan, SiteRequest, WorkerOrder, WorkerReport,
};
use hafen_procedures::lifecycle::worker::{self, Phase};
use hafen_sys::{Capture, CommandHooks, Deadline, Runner};
use hafen_system::services::{self, ServiceManager};
use hafen_system::{Host, HostError, disk};
use serde::{Deserialize, Serialize};

const START_TIMEOUT: Duration = Duration::from_secs(30);
/// How long a poll waits for the process to end.
const REPLY_WAIT: Duration = Duration::from_millis(700);
pub const INTERRUPTED: &str = "It was interrupted. Apply again to do what is left.";

/// The error of an apply, as the command prints it.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ApplyError {
    pub text: String,
    pub exit_status: u8,
}

/// The order and the result of the current or last process.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Record {
    order: SiteRequest,
    fix: Option<HostFix>,
    pub task: Option<TaskId>,
    /// `None` while it runs.
    pub succeeded: Option<bool>,
    pub error: Option<ApplyError>,
}

/// The process for site applies, or the one for fixes.
#[derive(Clone, Copy)]
pub struct Worker<'h> {
    host: &'h Host,
    /// Names its files and its systemd unit.
    name: &'static str,
    option: &'static str,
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

impl<'h> Worker<'h> {
    #[must_use]
    pub fn of_site(host: &'h Host) -> Self {
        Self { host, name: "site-apply", option: "--order" }
    }

    #[must_use]
    pub fn of_fixes(host: &'h Host) -> Self {
        Self { host, name: "fix", option: "--fix" }
    }

    fn file(self, suffix: &str) -> PathBuf {
        self.host.paths.store_dir().join(format!("{}.{suffix}", self.name))
    }

    fn lock(self, suffix: &str) -> Result<File, HostError> {
        hafen_sys::lock_file(&self.file(suffix))
            .map_err(HostError::system("open the lock", self.file(suffix)))
    }

    fn load(self) -> Result<Option<Record>, HostError> {
        Ok(disk::read_optional(&self.file("json"))?.and_then(|bytes| serde_json::from_slice(&bytes).ok()))
    }

    fn save(self, record: &Record) -> Result<(), HostError> {
        disk::write_whole(&self.file("json"), &serde_json::to_vec(record).unwrap_or_default(), 0o600)
    }

    fn is_running(self) -> Result<bool, HostError> {
        Ok(self.lock("running")?.try_lock_shared().is_err())
    }

    /// Starts the process, unless one is running. A task that has had one gets no other.
    fn begin(self, record: &Record) -> Result<(), HostError> {
        let busy = || HostError::state("an apply is under way", "Wait for its end");
        let starting = self.lock("starting")?;
        // A poll holds the lock for a moment.
        Deadline::after(START_TIMEOUT).poll(|| starting.try_lock().ok()).ok_or_else(busy)?;
        if record.task.is_some() && self.load()?.is_some_and(|last| last.task == record.task) {
            return Ok(());
        }
        if self.is_running()? {
            return Err(busy());
        }
        disk::remove(&self.file("stop"))?;
        ["log", "steps"].iter().try_for_each(|suffix| disk::write_whole(&self.file(suffix), b"", 0o600))?;
        self.save(record)?;
        self.launch()?;
        let has_begun = || {
            Ok::<_, HostError>(
                self.is_running()? || self.load()?.is_some_and(|record| record.succeeded.is_some()),
            )
        };
        let begun =
            Deadline::after(START_TIMEOUT).poll(|| has_begun().map(|yes| yes.then_some(())).transpose());
        let hint = format!("See `journalctl -u hafen-{}`", self.name);
        begun.unwrap_or_else(|| Err(HostError::state("the apply has not begun", hint)))
    }

    fn launch(self) -> Result<(), HostError> {
        let (log, words) = (self.file("log"), ["site", "worker", self.option]);
        if *self.host.services.manager() == ServiceManager::Systemd {
            let program = hafen_system::host::own_program()?;
            let unit = format!("--unit=hafen-{}", self.name);
            let output = format!("--property=StandardOutput=append:{}", log.display());
            let options = ["--collect", &unit, &output, &program];
            return services::output(
                Path::new("systemd-run"),
                &[&options[..], &words].concat(),
                START_TIMEOUT,
            )
            .map(drop);
        }
        let open = || File::options().append(true).open(&log).map_err(HostError::system("open", &log));
        let mut command = hafen();
        command.args(words).stdin(Stdio::null()).stdout(open()?).stderr(open()?).new_session();
        let mut child = command.spawn().map_err(HostError::system("run", "hafen site worker"))?;
        thread::spawn(move || child.wait());
        Ok(())
    }

    /// `hafen site worker`: passes the stored order to `apply`, and records the result.
    pub fn run(self, apply: impl FnOnce(WorkerOrder) -> Result<(), ApplyError>) -> Result<(), HostError> {
        let running = self.lock("running")?;
        running.lock().map_err(HostError::system("lock", self.file("running")))?;
        let Some(mut record) = self.load()?.filter(|record| record.succeeded.is_none()) else {
            return Ok(());
        };
        let order =
            record.fix.clone().map_or_else(|| WorkerOrder::Site(record.order.clone()), WorkerOrder::Fix);
        record.error = apply(order).err();
        record.succeeded = Some(record.error.is_none());
        self.save(&record)
    }

    /// Records a step for those who follow the process. It must not contain a secret.
    pub fn note_step(self, step: &str) {
        // The apply must go on even if the disk is full.
        let _ = File::options()
            .append(true)
            .open(self.file("steps"))
            .and_then(|mut file| file.write_all(format!("{step}\n").as_bytes()));
    }

    #[must_use]
    pub fn steps(self) -> Vec<String> {
        fs::read_to_string(self.file("steps")).unwrap_or_default().lines().map(str::to_owned).collect()
    }

    /// Whether its task has been cancelled.
    #[must_use]
    pub fn must_stop(self) -> bool {
        self.file("stop").exists()
    }

    /// Returns the record of the current or last process. One that was killed has failed without an error.
    pub fn record(self) -> Result<Option<Record>, HostError> {
        // Test the locks in the order in which a start releases them.
        let is_running = self.lock("starting")?.try_lock_shared().is_err() || self.is_running()?;
        let Some(record) = self.load()? else { return Ok(None) };
        let is_killed =
            !is_running && self.lock("starting")?.try_lock_shared().is_ok() && !self.is_running()?;
        Ok(Some(Record { succeeded: record.succeeded.or(is_killed.then_some(false)), ..record }))
    }

    fn output(self) -> String {
        fs::read_to_string(self.file("log")).unwrap_or_default()
    }
}

/// Starts an apply without a task, unless one is in progress.
pub fn begin(host: &Host, order: SiteRequest) -> Result<(), HostError> {
    Worker::of_site(host).begin(&Record { order, ..Record::default() })
}

/// Returns the output of the current or last apply, if there was one.
pub fn progress(host: &Host) -> Result<Option<PrintedOutput>, HostError> {
    let worker = Worker::of_site(host);
    let Some(Record { succeeded, error, .. }) = worker.record()? else { return Ok(None) };
    let is_killed = succeeded == Some(false)
        && error.is_none()
        && worker.load()?.is_some_and(|one| one.succeeded.is_none());
    let ending = if is_killed { format!("{INTERRUPTED}\n") } else { String::new() };
    Ok(Some(PrintedOutput { text: worker.output() + &ending, succeeded }))
}

/// Starts, polls or stops the process of a task.
pub fn control(host: &Host, call: ControlWorker) -> Result<WorkerReport, HostError> {
    let task = Some(call.task);
    let (worker, new) = match call.order {
        WorkerOrder::Site(order) => (Worker::of_site(host), Record { order, task, ..Record::default() }),
        WorkerOrder::Fix(fix) => {
            (Worker::of_fixes(host), Record { fix: Some(fix), task, ..Record::default() })
        }
    };
    if call.command == worker::Command::Start {
        worker.begin(&new)?;
    }
    let own = || worker.record().map(|record| record.filter(|record| record.task == task));
    if own()?.is_none() {
        return Ok(WorkerReport { phase: Phase::Unknown, steps: Vec::new(), result: String::new() });
    }
    if call.command == worker::Command::Stop {
        disk::write_whole(&worker.file("stop"), b"", 0o600)?;
    }
    let wait = if call.command == worker::Command::Start { Duration::ZERO } else { REPLY_WAIT };
    let ended = Deadline::after(wait).poll(|| own().ok()?.filter(|record| record.succeeded.is_some()));
    let (phase, result) = match ended {
        None => (Phase::Running, String::new()),
        Some(Record { succeeded: Some(true), fix: Some(_), .. }) => (Phase::Succeeded, worker.output()),
        Some(Record { succeeded: Some(true), .. }) => {
            (Phase::Succeeded, "The hosts are as the site file says".to_owned())
        }
        Some(Record { error: None, .. }) => (Phase::Failed, INTERRUPTED.to_owned()),
        Some(Record { fix: Some(_), .. }) => (Phase::Failed, worker.output()),
        Some(_) => {
            let log = worker.file("log");
            (
                Phase::Failed,
                format!(
                    "the site file is not fully applied. The cause is in {} on {}",
                    log.display(),
                    host.name
                ),
            )
        }
    };
    Ok(WorkerReport { phase, steps: worker.steps(), result })
}
