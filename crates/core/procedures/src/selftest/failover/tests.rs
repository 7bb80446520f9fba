mod model;

use self::model::{Model, VM};
use super::*;

const HOST: &str = "h2";
const PASSED: Outcome = Outcome::Passed;
const NOT_SAFE: Outcome = Outcome::Skipped(Cause::NotSafe);
const OTHER_VMS: Outcome = Outcome::Skipped(Cause::OtherVms);

/// The event at one step of a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Event {
    Nothing,
    /// The runner dies after the step's effect, and another repeats the step after so many ticks.
    Crash(u32),
    Cancel,
    CrashAndCancel,
    /// A user starts a VM on another host, unless maintenance mode prevents that.
    VmStarts,
}

/// Runs the turn of [`HOST`], and returns its state and the numbers of the steps that do not just go on waiting.
fn run_with(model: &mut Model, event: Event, at: usize) -> (State, Vec<usize>) {
    let job = Job { host: HOST.to_owned(), vm: Some(VM.to_owned()) };
    let (mut recorded, mut is_cancelled) = (State::default(), false);
    let (mut steps, mut was_waiting) = (Vec::new(), false);
    for number in 0..5000 {
        let event = if number == at { event } else { Event::Nothing };
        is_cancelled |= event == Event::Cancel;
        if event == Event::VmStarts && !model.is_in_maintenance {
            let host = model.target(HOST);
            model.vms.extend(host.map(|host| ("late".to_owned(), host)));
        }
        let mut state = recorded.clone();
        let Ok(step) = next(&job, &mut state, model, is_cancelled);
        let is_waiting = step == Step::Wait;
        steps.extend((!(is_waiting && was_waiting)).then_some(number));
        was_waiting = is_waiting;
        match step {
            Step::Do(effect) => model.apply(HOST, &effect),
            Step::Done => {
                assert!(!model.is_in_maintenance && model.disabled.is_empty(), "fencing is not restored");
                assert!(!model.watches && !model.vms.contains_key(VM), "the test VM is left");
                return (state, steps);
            }
            Step::Continue | Step::Wait => {}
        }
        model.tick();
        match event {
            Event::Crash(ticks) => {
                (0..ticks).for_each(|_| model.tick());
                recorded =
                    serde_json::from_str(&serde_json::to_string(&recorded).expect("JSON")).expect("a state");
            }
            Event::CrashAndCancel => is_cancelled = true,
            _ => recorded = state,
        }
    }
    panic!("no end after {event:?} at {at}: {recorded:?}");
}

fn run(model: &mut Model) -> State {
    run_with(model, Event::Nothing, 0).0
}

fn outcomes(state: &State) -> Vec<Outcome> {
    state.trials.iter().map(|one| one.outcome).collect()
}

fn with_lease(mut model: Model) -> Model {
    model.has_lease = true;
    model
}

fn swapped(mut model: Model, device: usize) -> Model {
    model.devices[device].1 = Some([HOST, "h1"]);
    model
}

/// Sound and faulty clusters, idle and with VMs.
fn clusters() -> Vec<Model> {
    let mut dead = with_lease(Model::new(3, &[]));
    dead.has_dead_watchdog = true;
    let idle = [
        with_lease(Model::new(3, &["card", "pdu"])),
        with_lease(Model::new(2, &["card"])),
        with_lease(Model::new(2, &[])),
        with_lease(swapped(Model::new(3, &["card", "pdu"]), 1)),
        with_lease(swapped(Model::new(2, &["pdu"]), 0)),
        swapped(Model::new(3, &["card"]), 0),
        dead,
    ];
    idle.into_iter().flat_map(|model| [model.clone().busy(), model]).collect()
}

/// Runs each cluster with the event at each step. `check` gets the cluster after an undisturbed run, and after this one.
fn at_every_step(event: Event, check: impl Fn((&Model, &State), (&Model, &State), usize)) {
    for start in clusters() {
        let mut calm = start.clone();
        let (whole, steps) = run_with(&mut calm, Event::Nothing, 0);
        for at in steps {
            let mut model = start.clone();
            let (state, _) = run_with(&mut model, event, at);
            check((&calm, &whole), (&model, &state), at);
        }
    }
}

#[test]
fn an_idle_cluster_is_tested_by_each_way_and_its_recovery_is_measured() {
    for hosts in [2, 3] {
        let mut model = with_lease(Model::new(hosts, &["card", "pdu"]));
        let state = run(&mut model);
        assert_eq!(outcomes(&state), [PASSED; 4]);
        assert_eq!(model.acts, [Act::Fence, Act::Fence, Act::StopFeeding, Act::FenceByLease, Act::Reset]);
        let times =
            |at: usize| (state.trials[at].notice_ms, state.trials[at].fence_ms, state.trials[at].answer_ms);
        assert_eq!(times(0), (Some(2_000), Some(700), Some(4_000)));
        assert_eq!([times(1), times(2)], [(None, Some(700), None), (None, None, None)]);
        assert!(
            model.hosts.iter().all(|(name, host)| !host.is_standby && (host.boots > 0) == (name == HOST))
        );
        assert_eq!(state.findings(HOST)[1].check, Check::Failover(Way::Device("pdu".to_owned())));
    }
}

#[test]
fn swapped_outlets_are_named_in_an_idle_cluster() {
    for hosts in [2, 3] {
        let mut model = with_lease(swapped(Model::new(hosts, &["card", "pdu"]), 1));
        let state = run(&mut model);
        assert_eq!(outcomes(&state), [PASSED, Outcome::Failed(Cause::WrongHost), NOT_SAFE, NOT_SAFE]);
        assert_eq!(state.trials[1].detail, "failing h2 has taken down h1");
        assert!(state.ends_the_test() && model.hosts["h1"].boots == 1 && !model.hosts[HOST].is_standby);
    }
}

#[test]
fn a_pdu_is_never_switched_beside_other_vms_and_not_even_as_a_consequence() {
    for devices in [&["pdu"][..], &["card", "pdu"]] {
        let mut model = with_lease(Model::new(3, devices)).busy();
        let (before, state) = (model.vms.clone(), run(&mut model));
        assert_eq!(outcomes(&state), vec![OTHER_VMS; devices.len() + 2]);
        assert!(model.acts.is_empty() && model.vms == before);
    }
}

#[test]
fn a_card_is_proven_by_a_shutdown_beside_other_vms() {
    let mut model = with_lease(Model::new(2, &["card"])).busy();
    let (before, state) = (model.vms.clone(), run(&mut model));
    assert_eq!(outcomes(&state), [PASSED, PASSED, PASSED, OTHER_VMS]);
    assert_eq!(state.findings(HOST)[3].check, Check::Recovery);
    assert_eq!(model.acts, [Act::PowerOff, Act::Fence, Act::StopFeeding, Act::FenceByLease]);
    assert_eq!(model.vms, before);

    let mut model = swapped(Model::new(3, &["card"]), 0).busy();
    assert_eq!(outcomes(&run(&mut model)), [Outcome::Failed(Cause::WrongHost)]);
    assert!(model.acts == [Act::PowerOff] && model.hosts[HOST].boots == 1 && model.hosts["h1"].boots == 0);
}

#[test]
fn a_dead_watchdog_keeps_its_host_in_standby_and_the_lease_untried() {
    let mut model = with_lease(Model::new(3, &[])).busy();
    model.has_dead_watchdog = true;
    assert_eq!(outcomes(&run(&mut model)), [Outcome::Failed(Cause::NotFenced), NOT_SAFE]);
    assert!(model.acts == [Act::StopFeeding] && model.hosts[HOST].is_standby);
}

#[test]
fn a_host_that_does_not_return_ends_the_test() {
    let mut model = with_lease(Model::new(3, &["pdu"]));
    model.stays_off = true;
    let state = run(&mut model);
    assert_eq!(outcomes(&state), [Outcome::Failed(Cause::HostStaysOff), NOT_SAFE, NOT_SAFE]);
    assert!(state.ends_the_test() && model.acts == [Act::Fence]);
}

#[test]
fn nothing_is_switched_with_a_wrong_password_during_a_sync_or_on_a_single_host() {
    let (mut refused, mut syncing) = (Model::new(3, &["card"]), Model::new(3, &["card"]));
    (refused.has_wrong_password, syncing.is_syncing) = (true, true);
    for (mut model, outcome) in [
        (refused, Outcome::Failed(Cause::DeviceRefuses)),
        (syncing, NOT_SAFE),
        (Model::new(1, &["card"]), Outcome::Skipped(Cause::SingleHost)),
        (Model::new(3, &[]), Outcome::Skipped(Cause::NotConfigured)),
    ] {
        let (job, mut state) = (Job { host: "h1".to_owned(), vm: None }, State::default());
        let has_ended = (0..2000).any(|_| {
            let Ok(step) = next(&job, &mut state, &mut model, false);
            if let Step::Do(effect) = &step {
                model.apply("h1", effect);
            }
            model.tick();
            step == Step::Done
        });
        assert_eq!(outcomes(&state), [outcome]);
        assert!(has_ended && model.acts.is_empty() && !model.hosts["h1"].is_standby);
    }
}

#[test]
fn a_crash_of_the_runner_at_any_step_fails_no_host_twice() {
    // After the longer time, the host is back before the step is repeated.
    for ticks in [0, 15] {
        at_every_step(Event::Crash(ticks), |(calm, whole), (model, state), at| {
            assert_eq!((&model.acts, outcomes(state)), (&calm.acts, outcomes(whole)), "at {at}");
            assert_eq!(model.vms, calm.vms, "at {at}");
        });
    }
}

#[test]
fn a_cancel_at_any_step_puts_the_host_back_into_service() {
    for event in [Event::Cancel, Event::CrashAndCancel] {
        at_every_step(event, |(calm, _), (model, state), at| {
            assert!(calm.acts.starts_with(&model.acts), "{event:?} at {at}: {:?}", model.acts);
            assert_eq!(model.hosts[HOST].is_standby, state.keeps_standby, "{event:?} at {at}");
            assert!(model.has_dead_watchdog || !state.keeps_standby, "{event:?} at {at}");
            assert!(model.hosts.values().all(|host| !host.is_off), "{event:?} at {at}");
            assert_eq!(model.hosts[HOST].booting, 0, "{event:?} at {at}: the test VM cannot be removed yet");
        });
    }
}

#[test]
fn a_vm_that_starts_at_any_step_is_never_hit() {
    let refusals = std::cell::Cell::new(0);
    at_every_step(Event::VmStarts, |(calm, _), (model, state), at| {
        assert!(model.vms.contains_key("late") || model.acts == calm.acts, "at {at}");
        let is_refused = outcomes(state).contains(&OTHER_VMS) && model.acts.len() < calm.acts.len();
        refusals.set(refusals.get() + u32::from(is_refused));
    });
    assert!(refusals.get() > 0);
}
