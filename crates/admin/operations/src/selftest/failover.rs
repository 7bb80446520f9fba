//! Carries out the disruptive part of a selftest. Its steps are in [`hafen_procedures::selftest::failover`].

mod observer;

use std::collections::VecDeque;
use std::time::Duration;

use hafen_cib::Cib;
use hafen_procedures::selftest::failover::{
    self as steps, Act, Boot, Effect, Job, Level, State, Step, Trial,
};
use hafen_procedures::selftest::report::{Cause, Check, Finding, Outcome, Way};
use hafen_procedures::selftest::run::Run;
use serde::{Deserialize, Serialize};

pub(crate) use self::observer::{others, preview};
use super::calls::{StartWatch, WATCH_MS_MAXIMUM};
use super::measured::{self, Measurement, Times};
use super::{VM, actions, has_test_vm};
use crate::maintenance::{self, ClusterObserver, run_name};
use crate::self_fencing::SuspendFeeding;
use crate::tasks::{Flow, Progress, TaskContext};
use crate::{Cluster, Failure, Fence, Switch, switch};

const PAUSE: Duration = Duration::from_secs(1);
const SWITCH_ON_TIMEOUT: Duration = Duration::from_secs(90);

hafen_rpc::calls! {
    /// Returns the host's boot, and whether it has accepted this attempt in it.
    "selftest.boot" => ReadBoot { attempt: String } -> Boot, timeout = Duration::from_secs(15);
    /// Fails the host if it is empty. Returns false if it has another boot ID, or has accepted this attempt before. For a fencing,
    /// it only records the attempt. A reset sends no reply.
    "selftest.fail" => FailHost { boot_id: String, attempt: String, act: Act } -> bool, timeout = Duration::from_secs(30);
}

/// The recorded state of all turns.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Failovers {
    /// The hosts that have not had their turn, the present one first. `None` before the first turn.
    waiting: Option<VecDeque<String>>,
    pub(super) turn: State,
}

fn watch_token(task: &str) -> String {
    format!("{task}-failover")
}

/// Whether the test VM has started on the host, and has answered the others there.
fn has_usable_vm(cluster: &mut Cluster, run: &Run, host: &str) -> Result<bool, Failure> {
    let is_of_round = |check: &Check| match check {
        Check::Start(pool) => *pool == run.round.pool,
        Check::Network(network) => Some(network) == run.round.network.as_ref(),
        _ => false,
    };
    let mut own = run
        .findings
        .all
        .iter()
        .filter(|one| is_of_round(&one.check) && one.hosts.iter().any(|name| name == host));
    let has_passed =
        own.all(|one| one.outcome == Outcome::Passed) && run.round_hosts().any(|one| one == host);
    Ok(has_passed && actions::target(&cluster.cib(false)?).is_some())
}

fn measurement(trial: &Trial, host: &str, at_ms: u64) -> Option<Measurement> {
    let way = match &trial.level {
        Level::Devices(ids) => measured::Way::Devices(ids.clone()),
        Level::Watchdog => measured::Way::Watchdog,
        Level::Lease => measured::Way::Lease,
    };
    let times = Times::Failover {
        way,
        notice_ms: trial.notice_ms,
        fence_ms: trial.fence_ms?,
        answer_ms: trial.answer_ms,
    };
    Some(Measurement { host: host.to_owned(), at_ms, times })
}

impl Failovers {
    /// Runs one step, and adds the results of each finished turn. Returns `None` when nothing is left to do or to undo.
    pub(super) fn advance(
        &mut self,
        run: &mut Run,
        measurements: &mut Vec<Measurement>,
        is_cancelled: bool,
        context: &mut TaskContext,
    ) -> Result<Option<Flow>, Failure> {
        let Some(waiting) = &mut self.waiting else {
            if is_cancelled {
                return Ok(None);
            }
            let hosts = context.root().running()?.brief_status()?.hosts;
            self.waiting = Some(hosts.into_iter().map(|host| host.name).collect());
            return Ok(Some(Flow::Continue));
        };
        let Some(host) = waiting.front().cloned() else { return Ok(None) };
        let vm = has_usable_vm(context.root(), run, &host)?.then(|| VM.to_owned());
        let (job, mut next, task) =
            (Job { host: host.clone(), vm }, self.turn.clone(), context.id().to_string());
        let step =
            steps::next(&job, &mut next, &mut ClusterObserver::new(context.root(), task), is_cancelled)?;
        context.log(next.activity(&host));
        context.progress(Progress { step: next.activity(&host), ..Progress::default() });
        let flow = match step {
            Step::Do(effect) => carry_out(effect, &host, &mut next, context)?,
            Step::Continue => Flow::Continue,
            Step::Wait => Flow::Wait(PAUSE),
            Step::Done => {
                let is_shown = |one: &Finding| !is_cancelled || !matches!(one.outcome, Outcome::Skipped(_));
                let findings = next.findings(&host).into_iter().filter(is_shown);
                findings.for_each(|finding| run.findings.add(finding));
                measurements
                    .extend(next.trials.iter().filter_map(|one| measurement(one, &host, context.now_ms())));
                waiting.pop_front();
                if is_cancelled {
                    waiting.clear();
                } else if next.ends_the_test() {
                    let (check, outcome) =
                        (Check::Failover(Way::Device(String::new())), Outcome::Skipped(Cause::NotSafe));
                    for other in waiting.drain(..) {
                        let finding = Finding::new(check.clone(), &other, outcome);
                        run.findings.add(finding.with_detail(&format!("the test of {host} has failed")));
                    }
                }
                next = State::default();
                Flow::Continue
            }
        };
        self.turn = next;
        Ok(Some(flow))
    }
}

/// Begins or ends maintenance mode, and disables or enables the devices, in one change.
fn isolate(cluster: &mut Cluster, devices: &[String], is_on: bool) -> Result<(), Failure> {
    cluster.record(|cib| {
        cib.set_property("maintenance-mode", &is_on.to_string());
        for id in devices {
            switch(cib, id, if is_on { Switch::Stop } else { Switch::Start });
        }
        Ok(())
    })
}

fn change_vm(cluster: &mut Cluster, change: impl Fn(&mut Cib)) -> Result<Flow, Failure> {
    cluster.record(|cib| {
        if has_test_vm(cib) {
            change(cib);
        }
        Ok(())
    })?;
    Ok(Flow::Continue)
}

/// Only the call that the host accepts orders the fencing, so a repeated step orders none.
fn fail(cluster: &mut Cluster, host: &str, call: &FailHost) -> Result<(), Failure> {
    let how = match (cluster.call(host, call)?, call.act) {
        (true, Act::Fence) => Fence::Reboot,
        (true, Act::FenceByLease) => Fence::ByLease,
        _ => return Ok(()),
    };
    cluster.fence(host, how, Duration::ZERO).map(drop)
}

fn carry_out(
    effect: Effect,
    host: &str,
    state: &mut State,
    context: &mut TaskContext,
) -> Result<Flow, Failure> {
    let task = context.id().to_string();
    let cluster = context.root();
    // The next steps find out from the facts whether a call to a host has worked.
    let called = match effect {
        Effect::Maintenance(effect) => {
            return context
                .with_root_rights(|context| maintenance::carry_out(effect, &mut state.maintenance, context));
        }
        Effect::Isolate(devices) => return isolate(cluster, &devices, true).map(|()| Flow::Continue),
        Effect::Restore(devices) => return isolate(cluster, &devices, false).map(|()| Flow::Continue),
        Effect::StartVm if actions::obstacle(cluster, host)?.is_some() => Ok(()),
        Effect::StartVm => return change_vm(cluster, |cib| actions::place(cib, host)),
        Effect::StopVm => return change_vm(cluster, |cib| drop(switch(cib, VM, Switch::Stop))),
        Effect::Fail { boot_id, attempt, act } => {
            let result = fail(cluster, host, &FailHost { boot_id, attempt: run_name(&task, attempt), act });
            if let Err(failure @ (Failure::Machine(_) | Failure::Unsupported { .. })) = result {
                state.refused(failure.to_string());
            }
            return Ok(Flow::Wait(PAUSE));
        }
        Effect::ResumeFeeding => cluster.call(host, &SuspendFeeding { suspend: false }),
        Effect::SwitchOn(hosts) => {
            let results: Vec<_> =
                hosts.iter().map(|one| cluster.fence(one, Fence::On, SWITCH_ON_TIMEOUT)).collect();
            match results.into_iter().find_map(Result::err) {
                Some(failure) if failure.is_transient() => return Err(failure),
                failure => failure.map_or(Ok(()), Err),
            }
        }
        Effect::StartWatch(from) => actions::target(&cluster.cib(false)?).map_or(Ok(()), |target| {
            cluster.call(&from, &StartWatch { token: watch_token(&task), target, limit_ms: WATCH_MS_MAXIMUM })
        }),
        Effect::StopWatch(from) => {
            actions::end_watch(cluster, &from, &watch_token(&task));
            Ok(())
        }
    };
    if let Err(failure) = called {
        context.warn(failure.to_string());
    }
    Ok(Flow::Continue)
}
