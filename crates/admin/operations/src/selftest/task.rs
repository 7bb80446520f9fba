//! The task of `hafen selftest`. `hafen_procedures::selftest::run` chooses its actions.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use hafen_cib::Cib;
use hafen_procedures::selftest::report::{Cause, Check, Finding, Network, Outcome, Way};
use hafen_procedures::selftest::run::{Action, Reply, Run};
use serde::{Deserialize, Serialize};

use super::calls::ReadHardware;
use super::failover::Failovers;
use super::measured::{self, Measurement, Times};
use super::report::Report;
use super::{actions, fencing};
use crate::backups::BackUp;
use crate::tasks::{FailureCause, Flow, Hold, Migrate, Procedure, Progress, Subject, TaskContext, TaskKind};
use crate::{ChangeSnapshot, CreateVm, DeleteVm, Failure, LayerSpec, PreparedChange, VmWork};

/// The name of the test VM.
pub const VM: &str = "hafen-selftest";
/// The meta attribute without which a VM of that name is a user's.
pub(crate) const MARK: &str = "hafen-selftest";
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// Whether the configuration has a VM that a selftest has made.
#[must_use]
pub fn has_test_vm(cib: &Cib) -> bool {
    cib.resource(VM).is_some_and(|vm| vm.meta(MARK).is_some())
}

/// The request for a selftest.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Selftest {
    /// Whether each host is really failed.
    pub is_disruptive: bool,
    /// Networks to test besides those of the site file and the VMs.
    pub networks: Vec<Network>,
    /// Shared folders to test besides the pools.
    pub folders: Vec<String>,
}

type Running<P> = Box<(P, <P as Procedure>::State)>;

/// The procedure that does the present action, with its state. It is recorded before its first step.
#[derive(Clone, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Inner {
    Create(Running<CreateVm>),
    Migrate(Running<Migrate>),
    BackUp(Running<BackUp>),
    Snapshot(Running<ChangeSnapshot>),
    Delete(Running<DeleteVm>),
}

impl PartialEq for Inner {
    fn eq(&self, other: &Self) -> bool {
        serde_json::to_string(self).ok() == serde_json::to_string(other).ok()
    }
}

fn running<P: Procedure>(procedure: P) -> Running<P> {
    Box::new((procedure, P::State::default()))
}

fn drive<P: Procedure>(
    (procedure, state): &mut (P, P::State),
    undoes: bool,
    context: &mut TaskContext,
) -> Result<Flow, Failure> {
    if undoes { procedure.undo(state, context) } else { procedure.step(state, context) }
}

impl Inner {
    fn drive(&mut self, undoes: bool, context: &mut TaskContext) -> Result<Flow, Failure> {
        match self {
            Self::Create(one) => drive(one.as_mut(), undoes, context),
            Self::Migrate(one) => drive(one.as_mut(), undoes, context),
            Self::BackUp(one) => drive(one.as_mut(), undoes, context),
            Self::Snapshot(one) => drive(one.as_mut(), undoes, context),
            Self::Delete(one) => drive(one.as_mut(), undoes, context),
        }
    }
}

/// The state of the present action.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
struct Work {
    /// The end of the action before. `began_ms` is later than the real beginning if the task's host was lost in the first step.
    due_ms: Option<u64>,
    began_ms: Option<u64>,
    inner: Option<Inner>,
    /// The failure of the inner procedure, which is being undone.
    failure: Option<String>,
    is_cleared: bool,
}

#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct SelftestState {
    /// `None` before the survey.
    run: Option<Run>,
    work: Work,
    pool_types: BTreeMap<String, String>,
    /// The times of the last round.
    measurements: Vec<Measurement>,
    failovers: Failovers,
    is_reported: bool,
}

/// How an action goes on.
enum Next {
    Flow(Flow),
    Reply(Reply),
}

impl From<Option<Reply>> for Next {
    fn from(reply: Option<Reply>) -> Self {
        reply.map_or(Self::Flow(Flow::Wait(POLL_INTERVAL)), Self::Reply)
    }
}

fn describe(action: &Action, run: &Run) -> String {
    let network = run.round.network.iter().map(|network| format!(" and on {network}"));
    match action {
        Action::AskFencing(host) => format!("Asking the fence devices about {host}"),
        Action::Create => format!("Creating the test VM in {}{}", run.round.pool, String::from_iter(network)),
        Action::Stop => "Stopping the test VM".to_owned(),
        Action::Start(host) | Action::Bring(host) => format!("Starting the test VM on {host}"),
        Action::Migrate { from, to, .. } => format!("Migrating the test VM from {from} to {to}"),
        Action::BackUp(target) => format!("Backing the test VM up to {target}"),
        Action::ForgetBackups(target) => format!("Removing the backup from {target}"),
        Action::Snapshot => "Taking a snapshot of the test VM".to_owned(),
        Action::Remove => "Removing the test VM".to_owned(),
    }
}

fn failure_reply(action: &Action, detail: String) -> Reply {
    let cause = match action {
        Action::AskFencing(_) => Cause::DeviceRefuses,
        Action::Create => Cause::NotCreated,
        Action::Stop | Action::Remove => Cause::NotStopped,
        Action::Start(_) | Action::Bring(_) => Cause::NotStarted,
        Action::Migrate { .. } => Cause::MigrationFailed,
        Action::BackUp(_) => Cause::BackupFailed,
        Action::ForgetBackups(_) => Cause::BackupLeft,
        Action::Snapshot => Cause::SnapshotFailed,
    };
    Reply::of(Outcome::Failed(cause), detail)
}

fn watch_token(run: &Run, context: &TaskContext) -> String {
    format!("{}-{}", context.id(), run.actions_done)
}

impl Work {
    fn elapsed_ms(&self, context: &TaskContext) -> u64 {
        self.began_ms.map_or(0, |began_ms| context.now_ms().saturating_sub(began_ms))
    }

    /// Does an action that needs no procedure, or else records its procedure.
    fn begin(&mut self, action: &Action, run: &mut Run, context: &mut TaskContext) -> Result<Next, Failure> {
        let (elapsed_ms, token) = (self.elapsed_ms(context), watch_token(run, context));
        let hosts: Vec<String> = run.round_hosts().cloned().collect();
        let cluster = context.root();
        self.inner = Some(match action {
            Action::AskFencing(host) => {
                fencing::ask(cluster, host)?.into_iter().for_each(|finding| run.findings.add(finding));
                return Ok(Next::Reply(Reply::passed()));
            }
            Action::Stop => return actions::stop(cluster, elapsed_ms, &mut self.is_cleared).map(Next::from),
            Action::Start(host) if run.round.tests_network => {
                return actions::start(cluster, host, &hosts, elapsed_ms).map(Next::from);
            }
            Action::Start(host) | Action::Bring(host) => {
                return actions::start(cluster, host, &[], elapsed_ms).map(Next::from);
            }
            Action::ForgetBackups(target) => {
                return actions::forget_backups(context, target).map(Next::Reply);
            }
            Action::Create => Inner::Create(running(CreateVm(VmWork::of(
                cluster.prepare_test_vm(&run.round, &hosts)?,
                false,
            )))),
            Action::Migrate { from, to, .. } => {
                if let Some(reply) = actions::obstacle(cluster, to)? {
                    return Ok(Next::Reply(reply));
                }
                actions::begin_watch(cluster, from, &token)?;
                Inner::Migrate(running(Migrate::one(VM, to.as_str(), Hold::Forever)))
            }
            Action::BackUp(target) => Inner::BackUp(running(BackUp {
                vm: Some(VM.to_owned()),
                target: target.clone(),
                ..BackUp::default()
            })),
            Action::Snapshot => {
                let spec =
                    LayerSpec::CreateSnapshot { name: "selftest".to_owned(), description: String::new() };
                match cluster.prepare_layer_change(VM, &spec).map(PreparedChange::into_layer_work) {
                    Ok(work) => Inner::Snapshot(running(ChangeSnapshot(work.ok_or(Failure::Outdated)?))),
                    Err(failure) if failure.is_transient() => return Err(failure),
                    Err(refusal) => {
                        return Ok(Next::Reply(Reply::of(
                            Outcome::Skipped(Cause::NotSupported),
                            refusal.to_string(),
                        )));
                    }
                }
            }
            Action::Remove if !has_test_vm(&cluster.cib(false)?) => return Ok(Next::Reply(Reply::passed())),
            Action::Remove => {
                Inner::Delete(running(DeleteVm { vm: VM.to_owned(), files: cluster.deletable_files(VM)? }))
            }
        });
        self.began_ms = Some(context.now_ms());
        Ok(Next::Flow(Flow::Continue))
    }

    /// Runs one step of an action.
    fn advance(
        &mut self,
        action: &Action,
        run: &mut Run,
        context: &mut TaskContext,
    ) -> Result<Next, Failure> {
        let Some(inner) = &mut self.inner else { return self.begin(action, run, context) };
        match (inner.drive(self.failure.is_some(), context), self.failure.clone()) {
            (Err(failure), _) if failure.is_transient() || *action == Action::Remove => Err(failure),
            (Ok(Flow::Done(_)) | Err(_), Some(detail)) => Ok(Next::Reply(failure_reply(action, detail))),
            (Err(failure), None) => {
                self.failure = Some(failure.to_string());
                Ok(Next::Flow(Flow::Continue))
            }
            (Ok(Flow::Done(_)), None) => {
                let Action::Migrate { from, to, .. } = action else {
                    return Ok(Next::Reply(Reply {
                        measured_ms: Some(self.elapsed_ms(context)),
                        ..Reply::passed()
                    }));
                };
                let token = watch_token(run, context);
                actions::arrival(context.root(), from, to, &token).map(Next::Reply)
            }
            (Ok(flow), _) => Ok(Next::Flow(flow)),
        }
    }
}

impl SelftestState {
    /// The steps around the present failure of a host, which include its drain.
    #[must_use]
    pub fn into_maintenance(self) -> crate::maintenance::State {
        self.failovers.turn.maintenance
    }

    /// Runs one step of the present action. Returns `None` if there is none.
    fn advance(&mut self, context: &mut TaskContext) -> Result<Option<Flow>, Failure> {
        let Some(run) = &mut self.run else { return Ok(None) };
        let Some(action) = run.action().cloned() else { return Ok(None) };
        if self.work.inner.is_none() {
            let step = format!("{} (rounds to follow: {})", describe(&action, run), run.rounds_left());
            context.progress(Progress { step, ..Progress::default() });
        }
        if self.work.began_ms.is_none() && !matches!(action, Action::Stop | Action::Remove) {
            context.log(describe(&action, run));
        }
        let began_ms = *self.work.began_ms.get_or_insert(context.now_ms());
        let duration_ms = self.work.elapsed_ms(context);
        let reply = match self.work.advance(&action, run, context) {
            Ok(Next::Flow(flow)) => return Ok(Some(flow)),
            Ok(Next::Reply(reply)) => reply,
            Err(failure) if failure.is_transient() => return Err(failure),
            Err(failure) if action == Action::Remove => {
                self.work = Work::default();
                return Ok(Some(Flow::Halt(format!("the test VM {VM} cannot be removed: {failure}"))));
            }
            Err(failure @ Failure::NoCapacity(_)) => {
                Reply::of(Outcome::Skipped(Cause::NoRoom), failure.to_string())
            }
            Err(failure) => failure_reply(&action, failure.to_string()),
        };
        let reply = run.with_boots_checked(reply);
        let reply = actions::blame_lost_hosts(context.root(), reply, self.work.due_ms.unwrap_or(began_ms))?;
        let times = match (&action, reply.measured_ms) {
            (Action::Start(host), Some(duration_ms)) => Some((host.clone(), Times::Start { duration_ms })),
            (Action::Migrate { to, .. }, Some(pause_ms)) => {
                Some((to.clone(), Times::Migration { pause_ms, duration_ms }))
            }
            _ => None,
        };
        if let Action::AskFencing(host) = &action
            && reply.outcome != Outcome::Passed
        {
            let check = Check::Fencing(Way::Device(String::new()));
            run.findings.add(Finding::new(check, host, reply.outcome).with_detail(&reply.detail));
        }
        end_watch(run, context);
        let (is_last_round, [passed, ..]) = (run.rounds_left() == 0, run.findings.counts());
        run.finish(reply);
        if let Some((host, times)) = times.filter(|_| is_last_round && run.findings.counts()[0] > passed) {
            self.measurements.push(Measurement { host, at_ms: context.now_ms(), times });
        }
        self.work = Work { due_ms: Some(context.now_ms()), ..Work::default() };
        Ok(Some(Flow::Continue))
    }

    /// Makes the report the task's output.
    fn report(&mut self, is_disruptive: bool, context: &mut TaskContext) -> Result<Report, Failure> {
        let status = context.root().running()?.brief_status()?;
        let (findings, is_complete) =
            self.run.as_ref().map(|run| (run.findings.clone(), !run.is_cancelled)).unwrap_or_default();
        let mut report = Report::new(findings, context.now_ms() / 1000);
        (report.is_complete, report.is_disruptive, report.pools) =
            (is_complete, is_disruptive, self.pool_types.clone());
        for host in status.hosts {
            let hardware = host.is_member().then(|| context.root().call(&host.name, &ReadHardware {}).ok());
            report.add_host(host.name, hardware.flatten());
        }
        report.shrink();
        context.set_output(&report);
        self.is_reported = true;
        Ok(report)
    }
}

fn end_watch(run: &Run, context: &mut TaskContext) {
    if let Some(Action::Migrate { from, .. }) = run.action() {
        let token = watch_token(run, context);
        actions::end_watch(context.root(), from, &token);
    }
}

impl Procedure for Selftest {
    const KIND: TaskKind = TaskKind::Selftest;
    type State = SelftestState;

    fn title(&self) -> String {
        format!("Test the cluster{}", if self.is_disruptive { ", and fail each host" } else { "" })
    }

    fn subjects(&self) -> BTreeSet<Subject> {
        self.is_disruptive
            .then_some(Subject::AllHosts)
            .into_iter()
            .chain([Subject::Resource(VM.to_owned())])
            .collect()
    }

    fn step(&self, state: &mut SelftestState, context: &mut TaskContext) -> Result<Flow, Failure> {
        if state.run.is_none() {
            let survey = context.root().survey_selftest(self)?;
            (state.run, state.pool_types) = (Some(Run::new(survey.plan, survey.findings)), survey.pool_types);
            return Ok(Flow::Continue);
        }
        // The hosts are failed before the VM of the last round is removed.
        if let Some(run) = state.run.as_mut().filter(|run| self.is_disruptive && run.rounds_left() == 0)
            && run.action() == Some(&Action::Remove)
            && let Some(flow) = state.failovers.advance(run, &mut state.measurements, false, context)?
        {
            return Ok(flow);
        }
        if let Some(flow) = state.advance(context)? {
            return Ok(flow);
        }
        measured::store(context, &state.measurements)?;
        let report = state.report(self.is_disruptive, context)?;
        match report.failed {
            0 => Ok(Flow::Done(report.summary())),
            _ => Err(Failure::Task {
                cause: FailureCause::Other,
                message: format!("{}. See `hafen selftest --last`", report.summary()),
            }),
        }
    }

    fn undo(&self, state: &mut SelftestState, context: &mut TaskContext) -> Result<Flow, Failure> {
        let Some(run) = state.run.as_mut().filter(|_| !state.is_reported) else {
            return Ok(Flow::Done(String::new()));
        };
        if let Some(flow) = state.failovers.advance(run, &mut state.measurements, true, context)? {
            return Ok(flow);
        }
        // A removal that has begun goes on.
        if !run.is_cancelled && run.action() != Some(&Action::Remove) {
            match state.work.inner.as_mut().map(|inner| inner.drive(true, context)) {
                Some(Err(failure)) if failure.is_transient() => return Err(failure),
                // The removal of the VM takes along what a failed undo has left.
                None | Some(Ok(Flow::Done(_)) | Err(_)) => {}
                Some(Ok(flow)) => return Ok(flow),
            }
            end_watch(run, context);
            state.work = Work::default();
        }
        run.cancel();
        if let Some(flow) = state.advance(context)? {
            return Ok(flow);
        }
        state.report(self.is_disruptive, context)?;
        Ok(Flow::Done("the test VM is removed".to_owned()))
    }

    fn can_cancel(&self, state: &SelftestState) -> bool {
        match &state.work.inner {
            Some(Inner::Create(one)) => one.0.can_cancel(&one.1),
            Some(Inner::Snapshot(one)) => one.0.can_cancel(&one.1),
            _ => true,
        }
    }
}
