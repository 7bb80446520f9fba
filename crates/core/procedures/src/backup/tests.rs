use std::collections::BTreeMap;
use std::convert::Infallible;

use super::run::INTERRUPTIONS_MAXIMUM;
use super::*;

const STEPS_MAXIMUM: u64 = 40;
const HOUR: u64 = 3600;
const DAY: u64 = 24 * HOUR;

#[derive(Debug, Clone, Copy, PartialEq)]
enum Fault {
    /// The VM migrates, and the worker does not notice.
    Migration,
    PowerCut,
    WorkerKilled,
    Locked,
}

/// Hosts whose workers need three polls.
#[derive(Default)]
struct World {
    host: usize,
    is_first_off: bool,
    is_locked: bool,
    /// By attempt: the host, the polls that are left, and the end.
    workers: BTreeMap<u32, (String, u32, Option<Reply>)>,
}

impl World {
    fn placement(&self) -> Placement {
        Placement { host: format!("host{}", self.host), is_running: true }
    }

    fn suffer(&mut self, fault: Fault) {
        match fault {
            Fault::Migration => self.host = 1,
            Fault::PowerCut => (self.host, self.is_first_off) = (1, true),
            Fault::Locked => self.is_locked = true,
            Fault::WorkerKilled => {}
        }
        if matches!(fault, Fault::PowerCut | Fault::WorkerKilled) {
            self.workers.values_mut().for_each(|(_, _, end)| _ = end.get_or_insert(Reply::Interrupted));
        }
    }

    fn call(&mut self, attempt: &Attempt, action: Action) -> Reply {
        let host = &attempt.placement.host;
        if self.is_first_off && host == "host0" {
            return Reply::Silent;
        }
        if action == Action::Start && !self.workers.contains_key(&attempt.number) {
            assert_eq!(attempt.placement, self.placement(), "a worker starts where the VM is not");
            assert!(self.workers.values().all(|(_, _, end)| end.is_some()), "two workers at once");
            let end = std::mem::take(&mut self.is_locked).then_some(Reply::Locked);
            self.workers.insert(attempt.number, (host.clone(), 3, end));
        }
        let Some((_, left, end)) = self.workers.get_mut(&attempt.number) else { return Reply::Interrupted };
        *left = left.saturating_sub(u32::from(action == Action::Poll));
        match action {
            Action::Abort => drop(end.get_or_insert(Reply::Interrupted)),
            _ if *left == 0 => drop(end.get_or_insert(Reply::Succeeded(attempt.number.to_string()))),
            _ => {}
        }
        end.clone().unwrap_or(Reply::Running)
    }
}

#[test]
fn a_backup_succeeds_with_any_fault_and_a_crash_at_any_step() {
    let faults = [Fault::Migration, Fault::PowerCut, Fault::WorkerKilled, Fault::Locked];
    for (fault, fault_at, crash_at) in faults
        .into_iter()
        .flat_map(|fault| (0..8).flat_map(move |at| (0..14).map(move |crash| (fault, at, crash))))
    {
        let (mut world, mut recorded) = (World::default(), Run::default());
        for step in 0..STEPS_MAXIMUM {
            if step == fault_at {
                world.suffer(fault);
            }
            let facts = Facts { now_ms: step * 1000, placement: Some(world.placement()) };
            let mut run = recorded.clone();
            let Ok(()) = run.step(&facts, |attempt, action| Ok::<_, Infallible>(world.call(attempt, action)));
            if step != crash_at {
                recorded = serde_json::from_str(&serde_json::to_string(&run).unwrap()).unwrap();
            }
        }
        let case = format!("{fault:?} at {fault_at}, crash at {crash_at}: {recorded:?}");
        let Some(End::Succeeded { message, .. }) = recorded.end() else { panic!("{case}") };
        assert_eq!(
            world.workers[&message.parse().unwrap()].2,
            Some(Reply::Succeeded(message.clone())),
            "{case}"
        );
        assert!(world.workers.values().all(|(_, _, end)| end.is_some()), "a worker is left. {case}");
    }
}

#[test]
fn every_wait_ends() {
    let here = Placement { host: "host0".to_owned(), is_running: true };
    for (placement, reply, end) in [
        (None, Reply::Running, End::GaveUp(GiveUp::NoPlacement)),
        (Some(&here), Reply::Silent, End::GaveUp(GiveUp::Interrupted)),
        (Some(&here), Reply::Interrupted, End::GaveUp(GiveUp::Interrupted)),
        (Some(&here), Reply::Locked, End::GaveUp(GiveUp::Locked)),
        (Some(&here), Reply::Failed("full".to_owned()), End::Failed("full".to_owned())),
    ] {
        let mut run = Run::default();
        for step in 0..u64::from(INTERRUPTIONS_MAXIMUM) * 4 {
            let facts = Facts { now_ms: step * HOUR * 1000, placement: placement.cloned() };
            let Ok(()) = run.step(&facts, |_, _| Ok::<_, Infallible>(reply.clone()));
        }
        assert_eq!((run.end(), run.attempt()), (Some(&end), None));
    }
}

fn daily(after_s: u64) -> Option<u64> {
    (after_s / DAY + 1).checked_mul(DAY)
}

fn scheduled_since(since_s: u64) -> JobRecord {
    let mut record = JobRecord::default();
    record.since_s = Some(since_s);
    record
}

#[test]
fn missed_times_are_caught_up_once() {
    let record = scheduled_since(HOUR);
    assert_eq!(record.due_s(2 * HOUR, true, &daily), Some(DAY));
    assert_eq!(record.due_s(9 * DAY, true, &daily), Some(DAY));
    assert!(!record.is_overdue(DAY + 11 * HOUR, &daily) && record.is_overdue(DAY + 13 * HOUR, &daily));
    let record = record.succeeded(9 * DAY + HOUR, 9 * DAY + 2 * HOUR);
    assert_eq!(record.due_s(9 * DAY + 2 * HOUR, true, &daily), Some(10 * DAY));
    assert!(!record.is_overdue(9 * DAY + 2 * HOUR, &daily));
}

#[test]
fn a_failure_is_retried_ever_later_and_a_cancel_is_not() {
    let once = scheduled_since(HOUR).failed("full", DAY);
    assert_eq!(once.due_s(DAY, true, &daily), Some(DAY + 900));
    assert_eq!(once.clone().failed("full", DAY + 900).due_s(DAY + 900, true, &daily), Some(DAY + 2700));
    assert_eq!(once.due_s(DAY, false, &daily), Some(2 * DAY));
    let cancelled = once.cancelled(DAY + 1000);
    assert_eq!(cancelled.due_s(DAY + 1000, true, &daily), Some(2 * DAY));
    assert!(cancelled.is_overdue(2 * DAY, &daily));
}

#[test]
fn a_clock_that_was_ahead_does_not_stop_the_backups() {
    let ahead = scheduled_since(900 * DAY).succeeded(901 * DAY, 901 * DAY);
    assert_eq!(ahead.due_s(DAY + HOUR, true, &daily), Some(DAY + HOUR));
    let corrected = ahead.clone().succeeded(DAY + HOUR, DAY + HOUR).merged(ahead);
    assert_eq!(corrected.due_s(DAY + HOUR, true, &daily), Some(2 * DAY));
}

#[test]
fn a_failure_does_not_erase_the_last_success() {
    let (good, blind) =
        (scheduled_since(1).succeeded(DAY, DAY), JobRecord::default().failed("full", 2 * DAY));
    let merged = good.clone().merged(blind.clone());
    assert_eq!((merged.good_s, merged.since_s, merged.failure.is_some()), (Some(DAY), Some(1), true));
    assert_eq!(merged, blind.merged(good));
}

#[test]
fn a_hundred_backups_run_once_each_within_the_limits_and_before_the_prune() {
    let vm = |number: usize| Candidate {
        job: Job::new(JobKind::Vm, &format!("vm{number}"), "nas"),
        host: Some(format!("host{}", number / 40)),
        due_s: DAY,
    };
    let prune = Candidate { job: Job::new(JobKind::Prune, "", "nas"), host: None, due_s: DAY };
    let (mut due, mut open): (Vec<Candidate>, Vec<Candidate>) =
        ((0..100).map(vm).chain([prune]).collect(), Vec::new());
    for round in 0..101 {
        for job in startable(due.clone(), open.clone(), &|_| 3) {
            open.extend(due.iter().find(|one| one.job == job).cloned());
        }
        let on = |host: &Option<String>| open.iter().filter(|one| one.host == *host).count();
        assert!(open.len() <= 3 && open.iter().all(|one| on(&one.host) <= HOST_JOBS_MAXIMUM), "{open:?}");
        let ended = open.remove(0);
        assert_eq!(ended.job.kind == JobKind::Prune, round == 100);
        assert!(!open.contains(&ended));
        due.retain(|one| *one != ended);
    }
    assert!(due.is_empty() && open.is_empty());
}

#[test]
fn a_long_overdue_prune_holds_new_backups_back() {
    let candidate =
        |kind, name: &str, due_s| Candidate { job: Job::new(kind, name, "nas"), host: None, due_s };
    let due = vec![candidate(JobKind::Vm, "b", DAY), candidate(JobKind::Prune, "", HOUR)];
    assert_eq!(startable(due.clone(), vec![candidate(JobKind::Vm, "a", 0)], &|_| 4), []);
    assert_eq!(startable(due, Vec::new(), &|_| 4), [Job::new(JobKind::Prune, "", "nas")]);
}

#[test]
fn an_agent_that_keeps_reconnecting_ends_only_two_attempts() {
    let facts =
        Facts { now_ms: 0, placement: Some(Placement { host: "host1".to_owned(), is_running: true }) };
    let mut run = Run::default();
    // A locked repository does not count.
    let ignores = [Reply::Locked, Reply::Locked, Reply::Interrupted, Reply::Interrupted].map(|reply| {
        for _ in 0..2 {
            run.step(&facts, |_, _| Ok::<_, ()>(reply.clone())).expect("a step");
        }
        run.ignores_agent()
    });
    assert_eq!((ignores, run.end()), ([false, false, false, true], None));
}
