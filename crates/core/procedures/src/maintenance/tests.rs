//! Runs the jobs against a model, with a crash, a cancel or a fault at each step. The model asserts the invariants.

mod model;

use model::{Fault, Model};

use super::*;

/// Limit of the steps of one run.
const STEPS_MAXIMUM: usize = 2_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Event {
    /// The daemon dies before the step's effect, or after it. The state is not recorded.
    CrashBefore,
    CrashAfter,
    /// The daemon dies after the effect, and the next one takes over when a reboot has long ended.
    LongCrash,
    Cancel,
    CrashAndCancel,
    Fault(Fault),
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum End {
    Done(String),
    Halted(String),
    Failed(String),
    Cancelled(String),
}

/// A task with its recorded state.
struct Run {
    job: Job,
    model: Model,
    recorded: String,
    steps: usize,
}

impl Run {
    fn new(job: &Job, model: &Model) -> Self {
        Self { job: job.clone(), model: model.clone(), recorded: "{}".to_owned(), steps: 0 }
    }

    /// Runs until the task ends or halts. The event happens at the step with its number.
    fn go(&mut self, event: Option<(usize, Event)>) -> End {
        let (mut is_undoing, mut failure) = (false, None);
        for _ in 0..STEPS_MAXIMUM {
            let event = event.filter(|(at, _)| *at == self.steps).map(|(_, event)| event);
            self.steps += 1;
            is_undoing |= event == Some(Event::Cancel);
            if let Some(Event::Fault(fault)) = event {
                self.model.fault = Some(fault);
            }
            let mut state: State = serde_json::from_str(&self.recorded).expect("a state");
            let decide = if is_undoing { undo::<Model> } else { next::<Model> };
            let Ok(step) = decide(&self.job, &mut state, &mut self.model);
            if let Step::Do(effect) = &step
                && event != Some(Event::CrashBefore)
                && let Err(why) = self.model.apply(effect)
            {
                state.refused(why);
            }
            (0..if event == Some(Event::LongCrash) { 10 } else { 1 }).for_each(|_| self.model.tick());
            is_undoing |= event == Some(Event::CrashAndCancel);
            if matches!(
                event,
                Some(Event::CrashBefore | Event::CrashAfter | Event::LongCrash | Event::CrashAndCancel)
            ) {
                continue;
            }
            self.recorded = serde_json::to_string(&state).expect("JSON");
            match step {
                Step::Done(text) if is_undoing => return failure.map_or(End::Cancelled(text), End::Failed),
                Step::Done(text) => return End::Done(text),
                Step::Halt(text) => return End::Halted(text),
                Step::Fail(text) => (is_undoing, failure) = (true, Some(text)),
                Step::Do(_) | Step::Continue | Step::Wait => {}
            }
        }
        panic!("the task does not end: {}", self.recorded)
    }

    fn boots(&self) -> Vec<u32> {
        self.model.hosts.values().map(|host| host.boots).collect()
    }

    fn restarts(&self) -> u32 {
        self.model.vms.values().map(|vm| vm.restarts).sum()
    }
}

fn update() -> Job {
    Job {
        goal: Goal::Update,
        hosts: Vec::new(),
        if_blocked: IfBlocked::Refuse,
        reboot: RebootPolicy::IfNeeded,
        watch_ms: 60_000,
        ignores_errors: false,
    }
}

fn jobs() -> [Job; 3] {
    [Job::of_host(Goal::Drain, "h1", false), Job::of_host(Goal::Reboot, "h1", false), update()]
}

/// Three hosts; two with DRBD; two with a quorum device.
fn clusters() -> [Model; 3] {
    let (mut mirrored, mut with_device) = (Model::new(2), Model::new(2));
    (mirrored.has_drbd, with_device.has_device) = (true, true);
    [Model::new(3), mirrored, with_device]
}

/// Calls `test` with a new run for each job, cluster and step.
fn at_each_step(mut test: impl FnMut(Run, usize, &Model)) {
    for job in jobs() {
        for model in clusters() {
            let mut plain = Run::new(&job, &model);
            assert!(matches!(plain.go(None), End::Done(_)));
            (0..plain.steps).for_each(|at| test(Run::new(&job, &model), at, &model));
        }
    }
}

fn assert_finished(run: &Run, before: &Model) {
    let count = before.hosts.len();
    let boots = match run.job.goal {
        Goal::Drain => vec![0; count],
        Goal::Reboot => (0..count).map(|at| u32::from(at == 0)).collect(),
        Goal::Update => vec![1; count],
    };
    assert_eq!((run.boots(), run.restarts()), (boots, 0), "{}", run.recorded);
    assert!(run.model.hosts.values().all(|host| host.is_updated == (run.job.goal == Goal::Update)));
    let is_drain = run.job.goal == Goal::Drain;
    assert_eq!(run.model.in_standby(), Vec::from_iter(is_drain.then_some("h1")));
    assert!(!is_drain || !run.model.placement().contains(&"h1".to_owned()));
}

#[test]
fn a_crash_at_any_step_changes_nothing_in_the_result() {
    at_each_step(|run, at, before| {
        for event in [Event::CrashBefore, Event::CrashAfter, Event::LongCrash] {
            let mut run = Run::new(&run.job, before);
            let end = run.go(Some((at, event)));
            assert!(matches!(end, End::Done(_)), "{event:?} at {at}: {end:?}");
            assert_finished(&run, before);
            assert!(run.model.hosts.values().all(|host| host.runs.len() <= 1));
            assert!(
                run.job.goal == Goal::Drain || run.model.placement() == before.placement(),
                "{event:?} at {at}"
            );
        }
    });
}

#[test]
fn a_cancel_at_any_step_restores_all_but_a_host_that_is_not_checked() {
    at_each_step(|run, at, before| {
        for event in [Event::Cancel, Event::CrashAndCancel] {
            let mut run = Run::new(&run.job, before);
            let End::Cancelled(text) = run.go(Some((at, event))) else { panic!("{event:?} at {at}") };
            assert_eq!(run.restarts(), 0);
            match run.model.in_standby().as_slice() {
                [] if run.job.goal == Goal::Update && run.model.placement() != before.placement() => {
                    assert!(text.contains("Not moved back"), "{text}");
                }
                [] => assert_eq!(run.model.placement(), before.placement(), "{event:?} at {at}"),
                [host] => {
                    assert!(text.contains(&format!("left in standby: {host}")) && run.job.goal != Goal::Drain)
                }
                several => panic!("{several:?}"),
            }
        }
    });
}

#[test]
fn a_fault_at_any_step_halts_or_fails_and_the_task_resumes_after_the_repair() {
    use Fault::*;
    let faults = [
        MigrationsFail,
        ProgramFails,
        ProgramHangs,
        BootHangs,
        RebootRefused,
        LinkDown,
        VmFails,
        HostOff,
        DeviceSilent,
        SoleCopy,
    ];
    let mut halts = [0; 10];
    at_each_step(|run, at, before| {
        for (fault, halts) in faults.into_iter().zip(&mut halts) {
            let mut run = Run::new(&run.job, before);
            run.model.victim = "h2".to_owned();
            // Two hosts have no quorum, or no host for the VMs, if one fails while the other is out.
            if fault == HostOff && (before.hosts.len() == 2 || run.job.goal == Goal::Update) {
                continue;
            }
            let mut end = run.go(Some((at, Event::Fault(fault))));
            assert!(run.model.in_standby().len() <= 1, "{fault:?} at {at}");
            if matches!(end, End::Halted(_)) {
                (*halts, run.model.fault) = (*halts + 1, None);
                end = run.go(None);
            }
            match end {
                End::Done(_) => assert_finished(&run, before),
                End::Failed(_) => {
                    assert!(run.model.in_standby().is_empty() && run.boots().iter().all(|boots| *boots == 0))
                }
                other => panic!("{fault:?} at {at}: {other:?}"),
            }
        }
    });
    assert!(halts.iter().all(|count| *count > 0), "each fault halts some run: {halts:?}");
}

#[test]
fn an_update_halts_at_the_first_host_with_a_problem_and_names_it() {
    for (fault, words, standby) in [
        (Fault::MigrationsFail, "the drain of h2 has failed: a2 stays (a2 has failed on h2)", None),
        (Fault::ProgramFails, "the update program of h2 has failed. h2 stays in standby", Some("h2")),
        (Fault::BootHangs, "h2 has not come back", Some("h2")),
        (Fault::LinkDown, "the check of h2 has failed: link 1 is down", Some("h2")),
        (Fault::VmFails, "the trial of h2 has failed: a2 has failed on h2", None),
        (Fault::HostOff, "h3 is offline", None),
    ] {
        let mut run = Run::new(&update(), &Model::new(3));
        run.model.victim = "h3".to_owned();
        let End::Halted(text) = run.go(Some((1, Event::Fault(fault)))) else { panic!("{fault:?}") };
        assert!(text.contains(words), "{text}");
        assert_eq!(run.model.in_standby(), Vec::from_iter(standby));
        assert!(run.model.order.iter().all(|host| host == "h2"));
    }
}

#[test]
fn the_coordinator_comes_last_and_a_host_in_standby_stays_in_it() {
    let mut model = Model::new(4);
    model.vms.retain(|_, vm| vm.host != "h3");
    model.host_mut("h3").is_standby = true;
    let mut run = Run::new(&update(), &model);
    assert_eq!(run.go(None), End::Done("Updated: h2, h3, h4, h1. Still in standby: h3".to_owned()));
    assert_eq!(run.model.placement(), model.placement());
    let mut run = Run::new(&Job { reboot: RebootPolicy::Never, ..update() }, &model);
    assert!(matches!(run.go(None), End::Done(_)) && run.boots() == [0; 4]);
}

#[test]
fn a_vm_that_cannot_migrate_is_stopped_only_on_request() {
    let mut model = Model::new(3);
    model.vms.get_mut("a1").expect("a VM").can_migrate = false;
    for job in jobs() {
        let mut run = Run::new(&job, &model);
        assert!(
            matches!(run.go(None), End::Failed(text) if text.contains("h1 cannot be drained: a1 cannot migrate"))
        );
        assert!(run.model.placement() == model.placement() && run.model.order.is_empty());
        let mut run = Run::new(&Job { if_blocked: IfBlocked::Stop, ..job }, &model);
        assert!(matches!(run.go(None), End::Done(_)) && run.restarts() == 1);
    }
    let mut run = Run::new(&Job { if_blocked: IfBlocked::Skip, ..update() }, &model);
    assert_eq!(run.go(None), End::Done("Updated: h2, h3. Skipped: h1".to_owned()));
    assert_eq!((run.restarts(), run.model.placement()), (0, model.placement()));
}

#[test]
fn a_restart_that_no_preview_has_announced_is_named_and_halts_an_update() {
    let mut model = Model::new(3);
    model.fault = Some(Fault::MovesRestart);
    let [drain, reboot, rolling] = jobs();
    // The fourth step begins the standby.
    for event in [None, Some((3, Event::LongCrash))] {
        let mut run = Run::new(&rolling, &model);
        let why = "the drain of h2 has restarted a2, b2 instead of migrating live";
        assert_eq!(run.go(event), End::Halted(why.to_owned()));
        assert!(run.model.order.is_empty() && run.model.in_standby().is_empty());
        run.model.fault = None;
        assert!(matches!(run.go(None), End::Done(_)) && run.restarts() == 2);
    }
    let end = Run::new(&drain, &model).go(None);
    assert!(
        matches!(&end, End::Done(text) if text.ends_with("Restarted instead of migrated: a1, b1")),
        "{end:?}"
    );
    model.vms.get_mut("a1").expect("a VM").can_migrate = false;
    let end = Run::new(&Job { if_blocked: IfBlocked::Stop, ..reboot }, &model).go(None);
    assert!(matches!(&end, End::Failed(text) if text.contains("has restarted b1 instead")), "{end:?}");
}

#[test]
fn a_drain_whose_target_is_closed_forbids_stops_throughout_its_standby_and_names_the_obstacle() {
    let (job, mut model, mut state) =
        (Job::of_host(Goal::Drain, "h1", false), Model::new(2), State::default());
    for _ in 0..STEPS_MAXIMUM {
        let recorded = state.clone();
        let Ok(step) = next(&job, &mut state, &mut model);
        if let Step::Do(effect) = &step {
            model.apply(effect).expect("a standby or its end");
            model.host_mut("h2").is_standby = true;
        }
        if model.hosts["h1"].is_standby || matches!(step, Step::Do(_)) {
            assert_eq!(recorded.live_drain(), Some(("h1", None)), "{step:?}");
        }
        if let Step::Fail(text) = step {
            assert!(text.contains("a1 stays") && text.contains("a1 cannot migrate"), "{text}");
            assert!(state.live_drain().is_none() && !model.hosts["h1"].is_standby);
            return;
        }
        model.tick();
    }
    panic!("the task does not end: {state:?}")
}

#[test]
fn a_drain_that_would_take_storage_from_a_vm_is_refused() {
    let [_, mirrored, _] = clusters();
    for (fault, words) in [(Fault::SoleCopy, "h1 has the only good copy"), (Fault::OtherVm, "h1 runs stray")]
    {
        let mut run = Run::new(&Job::of_host(Goal::Drain, "h1", false), &mirrored);
        run.model.fault = Some(fault);
        let end = run.go(None);
        assert!(matches!(&end, End::Failed(text) if text.contains(words)), "{end:?}");
        assert!(run.model.in_standby().is_empty());
    }
}

#[test]
fn a_reboot_that_would_cost_quorum_or_the_only_good_copy_is_refused() {
    let [three, mirrored, with_device] = clusters();
    for (model, fault, words) in [
        (three, Some(Fault::HostOff), "would lose quorum without h1"),
        (with_device, Some(Fault::DeviceSilent), "would lose quorum without h1"),
        (Model::new(1), None, "would lose quorum without h1"),
        (mirrored, Some(Fault::SoleCopy), "h1 has the only good copy of disk"),
    ] {
        let mut run = Run::new(&Job::of_host(Goal::Reboot, "h1", true), &model);
        (run.model.fault, run.model.victim) = (fault, "h3".to_owned());
        let end = run.go(None);
        assert!(matches!(&end, End::Failed(text) if text.contains(words)), "{end:?}");
        assert!(run.model.in_standby().is_empty());
    }
    let Ok(schedule) = schedule(&update(), &mut Model::new(2));
    assert!(schedule.warnings.concat().contains("one of two hosts") && schedule.hosts == ["h2", "h1"]);
}

/// A daemon of the next release continues a task from this text. Never change it.
#[test]
fn a_recorded_state_stays_readable() {
    let recorded = r#"{"phase":"reboot","since_ms":1000000,"idle_since_ms":null,"is_halted":false,"is_undoing":false,
        "waiting":["h1"],"turn":{"host":"h2","was_standby":false,"hosts_up":2,"vms":2,"vms_left":0,"failures_until":0,
        "known_errors":[],"boot_id":"0"},"finished":[],"skipped":[],"unchecked":null,"run":1,"problem":null,
        "homes":{"a1":"h1","a2":"h2","b1":"h1","b2":"h2"},"cursor":"","has_moved":false,"moves":[],"stranded":[]}"#;
    let value = |text: &str| serde_json::from_str::<serde_json::Value>(text).expect("JSON");
    let written =
        serde_json::to_value(serde_json::from_str::<State>(recorded).expect("a state")).expect("JSON");
    assert!(value(recorded).as_object().expect("an object").iter().all(|(name, old)| written[name] == *old));
    let mut run = Run::new(&update(), &Model::new(2));
    run.recorded = recorded.replacen('{', r#"{"of_a_later_release":1,"#, 1);
    run.model.vms.values_mut().for_each(|vm| vm.host = "h1".to_owned());
    let host = run.model.host_mut("h2");
    (host.is_standby, host.is_updated, host.boots) = (true, true, 1);
    assert_eq!(run.go(None), End::Done("Updated: h2, h1".to_owned()));
    assert_eq!((run.boots(), run.model.placement()), (vec![1, 1], Model::new(2).placement()));
}
