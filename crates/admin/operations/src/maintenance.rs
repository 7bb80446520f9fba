//! The tasks that take hosts out: drain, reboot and rolling update. Their steps are in [`hafen_procedures::maintenance`].

mod contents;
mod observer;

use std::collections::BTreeSet;
use std::time::Duration;

use hafen_cib::Cib;
use hafen_cib::acl::User;
use hafen_fix::{Fix, Objection};
use hafen_procedures::maintenance::{self as steps, Effect, Phase, Step};
pub use hafen_procedures::maintenance::{
    Finding, Goal, HostFacts, IfBlocked, Job, JobProgress, RebootPolicy, Refusal, Remedy, RunState, Schedule,
    State, Votes,
};
use serde::{Deserialize, Serialize};

pub use self::contents::{GetUpdateContents, UpdateContents};
pub(crate) use self::observer::{ClusterObserver, run_name};
use crate::tasks::{
    Admission, FailureCause, Flow, Hold, Migrate, OnConflict, Procedure, Progress, Subject, TaskContext,
    TaskKind, operates_hosts,
};
use crate::{Cluster, Failure, HostMode};

/// The pause between two checks of the cluster, and of a host that is slow to check or is away.
const CLUSTER_PAUSE: Duration = Duration::from_millis(500);
const HOST_PAUSE: Duration = Duration::from_secs(1);
/// Limit of the time for which a canary is watched, in seconds.
pub const WATCH_SECONDS_MAXIMUM: u64 = 24 * 3600;

hafen_rpc::calls! {
    /// Returns the facts that decide on a host's reboot or update, with the state of one run of its update program.
    "maintenance.facts" => GetMaintenanceFacts { run: String } -> HostFacts, timeout = Duration::from_secs(45);
    /// Returns the errors of `hafen check`.
    "maintenance.errors" => ListErrors {} -> Vec<Finding>, timeout = Duration::from_secs(180);
    /// Starts the host's own update program, unless this run has begun.
    "maintenance.update" => StartUpdate { run: String } -> ();
    /// Reboots the host if it has this boot ID.
    "maintenance.reboot" => OrderReboot { boot_id: String } -> ();
}

/// Empties a host, and leaves it in standby.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Drain {
    pub host: String,
    /// Whether VMs that cannot migrate may be shut down.
    pub allow_stop: bool,
}

/// Drains a host, reboots and checks it, and moves its VMs back.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct RebootHost {
    pub host: String,
    /// Whether VMs that cannot migrate may be shut down.
    pub allow_stop: bool,
}

/// Updates hosts one after the other. The next release must be able to read it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Update {
    /// Empty means all hosts.
    pub hosts: Vec<String>,
    pub if_blocked: IfBlocked,
    pub reboot: RebootPolicy,
    /// How long one VM is watched on each updated host. With 0, there is no such trial.
    pub watch_seconds: u64,
    /// Whether errors that `hafen check` reports before a host's turn are accepted.
    pub ignore_errors: bool,
}

impl Default for Update {
    fn default() -> Self {
        Self {
            hosts: Vec::new(),
            if_blocked: IfBlocked::default(),
            reboot: RebootPolicy::default(),
            watch_seconds: 60,
            ignore_errors: false,
        }
    }
}

impl Drain {
    #[must_use]
    pub fn job(&self) -> Job {
        Job::of_host(Goal::Drain, &self.host, self.allow_stop)
    }
}

impl RebootHost {
    #[must_use]
    pub fn job(&self) -> Job {
        Job::of_host(Goal::Reboot, &self.host, self.allow_stop)
    }
}

impl Update {
    #[must_use]
    pub fn job(&self) -> Job {
        Job {
            goal: Goal::Update,
            hosts: self.hosts.clone(),
            if_blocked: self.if_blocked,
            reboot: self.reboot,
            watch_ms: self.watch_seconds.min(WATCH_SECONDS_MAXIMUM) * 1000,
            ignores_errors: self.ignore_errors,
        }
    }
}

impl Procedure for Drain {
    const KIND: TaskKind = TaskKind::Drain;
    type State = State;

    fn title(&self) -> String {
        format!("Drain {}", self.host)
    }

    fn subjects(&self) -> BTreeSet<Subject> {
        BTreeSet::from([Subject::Host(self.host.clone())])
    }

    fn step(&self, state: &mut State, context: &mut TaskContext) -> Result<Flow, Failure> {
        advance(&self.job(), state, context, false)
    }

    fn undo(&self, state: &mut State, context: &mut TaskContext) -> Result<Flow, Failure> {
        advance(&self.job(), state, context, true)
    }

    /// A drain changes only the standby, which an operator may set directly.
    fn admission(&self, cib: &Cib, user: &User) -> Admission {
        if operates_hosts(cib, user) { Admission::AsUser } else { Admission::ByKind }
    }
}

impl Procedure for RebootHost {
    const KIND: TaskKind = TaskKind::RebootHost;
    type State = State;

    fn title(&self) -> String {
        format!("Reboot {}", self.host)
    }

    /// Holds all hosts, because two reboots that each keep quorum can lose it together.
    fn subjects(&self) -> BTreeSet<Subject> {
        BTreeSet::from([Subject::AllHosts])
    }

    fn step(&self, state: &mut State, context: &mut TaskContext) -> Result<Flow, Failure> {
        advance(&self.job(), state, context, false)
    }

    fn undo(&self, state: &mut State, context: &mut TaskContext) -> Result<Flow, Failure> {
        advance(&self.job(), state, context, true)
    }
}

impl Procedure for Update {
    const KIND: TaskKind = TaskKind::Update;
    type State = State;

    fn title(&self) -> String {
        format!(
            "Update {}",
            if self.hosts.is_empty() { "all hosts".to_owned() } else { crate::names(&self.hosts) }
        )
    }

    fn subjects(&self) -> BTreeSet<Subject> {
        BTreeSet::from([Subject::AllHosts])
    }

    fn step(&self, state: &mut State, context: &mut TaskContext) -> Result<Flow, Failure> {
        advance(&self.job(), state, context, false)
    }

    fn undo(&self, state: &mut State, context: &mut TaskContext) -> Result<Flow, Failure> {
        advance(&self.job(), state, context, true)
    }
}

impl Cluster {
    /// Checks a drain, a reboot or an update as its task will, and changes nothing. A refusal is an error.
    pub fn check_maintenance(&mut self, job: &Job) -> Result<Schedule, Failure> {
        let schedule = self.schedule_maintenance(job)?;
        schedule.refusal(|one| objection(one).text).map_or(Ok(schedule), |message| Err(refusal(message)))
    }

    /// Like [`Self::check_maintenance`], but returns the refusals in the schedule.
    pub fn schedule_maintenance(&mut self, job: &Job) -> Result<Schedule, Failure> {
        let cib = self.cib(false)?;
        job.hosts.iter().try_for_each(|host| crate::known_host(&cib, host))?;
        let mut schedule = steps::schedule(job, &mut ClusterObserver::new(self, String::new()))?;
        if job.goal != Goal::Drain && job.reboot != RebootPolicy::Never {
            schedule.warnings.extend(crate::self_fencing::reboot_warning(&self.running()?.status()?));
        }
        Ok(schedule)
    }
}

/// Words a refusal with its way out, for the command line and for a form.
#[must_use]
pub fn objection(Refusal { cause, remedy }: &Refusal) -> Objection {
    let with = |command: &str, form: &str| Objection::new(&format!("{cause}. "), command, form);
    match remedy {
        None => cause.clone().into(),
        Some(Remedy::AllowStop) => with("--allow-stop accepts that", "You can choose to shut such VMs down"),
        Some(Remedy::Skip) => with("--skip-blocked leaves the host out", "You can choose to skip such hosts"),
        Some(Remedy::AllowStopOrSkip) => with(
            "Choose --allow-stop or --skip-blocked",
            "Choose to shut such VMs down, or to skip their host",
        ),
        Some(Remedy::IgnoreErrors) => with(
            "Fix them, or accept them with --ignore-errors",
            "Fix them, or choose to ignore existing errors",
        ),
        Some(Remedy::EndMaintenance { host }) => {
            let fix = Fix::EndHostMaintenance { host: host.clone() };
            with(&format!("{fix} ends that"), &format!("Resume HA on {host} first"))
        }
        Some(Remedy::ShowQuorum) => Objection::new(cause, &format!(". See {}", Fix::ShowQuorum), ""),
    }
}

fn refusal(message: String) -> Failure {
    Failure::Task { cause: FailureCause::Conflict, message }
}

fn advance(job: &Job, state: &mut State, context: &mut TaskContext, is_undo: bool) -> Result<Flow, Failure> {
    let (mut next, task) = (state.clone(), context.id().to_string());
    let mut observer = ClusterObserver::new(context.root(), task);
    let step = match is_undo {
        true => steps::undo(job, &mut next, &mut observer)?,
        false => steps::next(job, &mut next, &mut observer)?,
    };
    let is_on_host =
        matches!(next.phase, Phase::Ready | Phase::Update | Phase::Reboot | Phase::Check | Phase::Verify);
    let flow = match step {
        Step::Do(effect) => carry_out(effect, &mut next, context)?,
        Step::Continue => Flow::Continue,
        Step::Wait => Flow::Wait(if is_on_host { HOST_PAUSE } else { CLUSTER_PAUSE }),
        Step::Done(text) => Flow::Done(text),
        Step::Halt(text) => Flow::Halt(text),
        Step::Fail(message) => return Err(refusal(message)),
    };
    if next.activity() != state.activity() && !matches!(flow, Flow::Done(_)) {
        context.log(next.activity());
    }
    if state.phase == Phase::Plan || next.progress(job) != state.progress(job) {
        context.set_output(&next.progress(job));
    }
    let (done, total) = next.counts().unzip();
    context.progress(Progress { step: next.activity(), done, total, ..Progress::default() });
    *state = next;
    Ok(flow)
}

pub(crate) fn carry_out(
    effect: Effect,
    state: &mut State,
    context: &mut TaskContext,
) -> Result<Flow, Failure> {
    let (host, reply) = match effect {
        Effect::BeginStandby(host) => {
            return context.cluster().set_host_mode(&[&host], HostMode::Standby).map(|()| Flow::Continue);
        }
        Effect::EndStandby(host) => {
            return context.cluster().set_host_mode(&[&host], HostMode::Online).map(|()| Flow::Continue);
        }
        Effect::Move(moves) => {
            match context.cluster().submit(&Migrate::all(moves, Hold::Once), OnConflict::Refuse) {
                Err(failure) if failure.is_transient() => return Err(failure),
                // The next steps find that the VMs have not arrived.
                Err(failure) => context.warn(failure.to_string()),
                Ok(_) => {}
            }
            return Ok(Flow::Continue);
        }
        Effect::RunUpdate { host, run } => {
            let call = StartUpdate { run: run_name(&context.id().to_string(), run) };
            let reply = context.root().call(&host, &call);
            (host, reply)
        }
        Effect::Reboot { host, boot_id } => {
            let reply = context.root().call(&host, &OrderReboot { boot_id });
            (host, reply)
        }
    };
    // Without a reply the call may have worked. The host's facts show that.
    if let Err(failure @ (Failure::Machine(_) | Failure::Unsupported { .. })) = reply {
        state.refused(format!("{host} refuses: {failure}"));
    }
    Ok(Flow::Wait(HOST_PAUSE))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_command_line_gets_flags_and_commands() {
        let end = Remedy::EndMaintenance { host: "host2".to_owned() };
        for remedy in [
            Remedy::AllowStop,
            Remedy::Skip,
            Remedy::AllowStopOrSkip,
            Remedy::IgnoreErrors,
            end,
            Remedy::ShowQuorum,
        ] {
            let Objection { text, in_form, .. } =
                objection(&Refusal { cause: "the cause".to_owned(), remedy: Some(remedy) });
            let is_for_shell = |text: &str| text.contains("--") || text.contains('`');
            assert!(text.starts_with("the cause. ") && is_for_shell(&text), "{text}");
            assert!(in_form.starts_with("the cause") && !is_for_shell(&in_form), "{in_form}");
        }
    }
}
