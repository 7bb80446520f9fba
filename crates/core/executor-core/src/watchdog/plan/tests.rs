use super::*;

const fn spec(timeout_ms: u64) -> TimeoutSpec {
    TimeoutSpec { timeout_ms, limit_ms: 9_000 }
}

fn armed(timeout_ms: u64) -> Result<WatchdogOutcome, String> {
    Ok(WatchdogOutcome::Armed(Some(timeout_ms)))
}

fn reason(plan: &WatchdogPlan) -> String {
    plan.refusal(20_000).map(|refusal| refusal.reason).unwrap_or_default()
}

#[test]
fn it_is_armed_before_it_is_fed_and_disarmed_only_on_request() {
    let mut plan = WatchdogPlan::default();
    assert_eq!((plan.next(0, true), plan.due_ms(), plan.refusal(0)), (None, None, None), "nobody has spoken");
    plan.want(spec(5000));
    assert!(!plan.refusal(0).expect("not armed").lasting);
    assert_eq!(plan.next(1, false), Some(WatchdogCommand::Arm(spec(5000))));
    plan.done(WatchdogCommand::Arm(spec(5000)), armed(5000), 1);
    assert_eq!(plan.refusal(0), None);
    assert_eq!(plan.next(2, false), None, "the daemon does not allow it");
    assert_eq!(plan.next(2, true), Some(WatchdogCommand::Feed));
    assert_eq!((plan.next(3, true), plan.due_ms()), (None, Some(1002)));
    assert_eq!(plan.next(1002, true), Some(WatchdogCommand::Feed));
    plan.want(TimeoutSpec::NONE);
    assert_eq!(plan.next(1105, true), Some(WatchdogCommand::Disarm));
    plan.done(WatchdogCommand::Disarm, Ok(WatchdogOutcome::Stopped), 1105);
    assert_eq!((plan.next(9999, true), plan.to_remember()), (None, None));
}

#[test]
fn the_pause_between_two_feeds_follows_the_timeout_in_force() {
    for (timeout_ms, pause_ms) in [(Some(600), 120), (Some(1_000), 200), (Some(30_000), 1_000), (None, 1_000)]
    {
        let mut plan = WatchdogPlan::default();
        plan.want(spec(5_000));
        plan.done(WatchdogCommand::Arm(spec(5_000)), Ok(WatchdogOutcome::Armed(timeout_ms)), 0);
        assert_eq!(plan.next(0, true), Some(WatchdogCommand::Feed));
        assert_eq!(plan.due_ms(), Some(pause_ms), "{timeout_ms:?}");
    }
}

#[test]
fn a_watchdog_that_cannot_be_armed_refuses_starts_and_is_tried_again() {
    let mut plan = WatchdogPlan::default();
    plan.want(spec(5000));
    plan.done(WatchdogCommand::Arm(spec(5000)), Err("no such device".to_owned()), 10);
    assert!(plan.refusal(0).expect("not armed").lasting);
    assert!(reason(&plan).ends_with("no such device"));
    assert_eq!(plan.next(11, true), None);
    assert_eq!(plan.next(1010, true), Some(WatchdogCommand::Arm(spec(5000))));
    plan.done(WatchdogCommand::Arm(spec(5000)), Err("no such device".to_owned()), 1010);
    plan.want(TimeoutSpec::NONE);
    assert_eq!((plan.refusal(0), plan.next(1011, true)), (None, None), "nobody counts on it any more");
}

#[test]
fn one_that_waits_too_long_is_fed_and_starts_are_refused_with_the_way_out() {
    let mut plan = WatchdogPlan::default();
    plan.want(spec(5_000));
    plan.done(WatchdogCommand::Arm(spec(5_000)), armed(30_000), 0);
    assert_eq!(plan.next(0, true), Some(WatchdogCommand::Feed));
    assert!(
        reason(&plan).contains("only 30 s") && reason(&plan).contains("more than 50 s"),
        "{}",
        reason(&plan)
    );
    let long_limit = TimeoutSpec { timeout_ms: 5_000, limit_ms: 39_000 };
    plan.want(long_limit);
    plan.done(WatchdogCommand::Arm(long_limit), armed(30_000), 1);
    assert_eq!(reason(&plan), "");
    plan.done(WatchdogCommand::Arm(long_limit), Ok(WatchdogOutcome::Armed(None)), 1);
    assert!(reason(&plan).contains("does not report"));
}

#[test]
fn what_a_lost_executor_left_running_is_opened_first_and_fed_as_the_daemon_allows_it() {
    let mut plan = WatchdogPlan::left_running(spec(5000), false);
    assert_eq!(plan.next(0, false), Some(WatchdogCommand::Arm(spec(5000))));
    plan.done(WatchdogCommand::Arm(spec(5000)), Err("busy".to_owned()), 0);
    assert_eq!((plan.next(99, false), plan.next(100, false)), (None, Some(WatchdogCommand::Arm(spec(5000)))));
    plan.done(WatchdogCommand::Arm(spec(5000)), armed(5000), 100);
    assert_eq!((plan.next(101, false), plan.next(101, true)), (None, Some(WatchdogCommand::Feed)));
    plan.want(spec(5000));
    assert_eq!(plan.next(1200, true), Some(WatchdogCommand::Feed), "it need not be armed again");
    let mut plan = WatchdogPlan::left_running(spec(5000), false);
    plan.want(TimeoutSpec::NONE);
    assert_eq!(
        plan.next(0, false),
        Some(WatchdogCommand::Arm(spec(5000))),
        "only who holds it can disarm it"
    );
    plan.done(WatchdogCommand::Arm(spec(5000)), armed(5000), 0);
    assert_eq!(plan.next(0, false), Some(WatchdogCommand::Disarm));
}

#[test]
fn one_that_cannot_be_disarmed_is_fed_for_ever_and_counted_on_only_after_it_was_armed_again() {
    let mut plan = WatchdogPlan::default();
    plan.want(spec(5000));
    plan.done(WatchdogCommand::Arm(spec(5000)), armed(5000), 0);
    plan.want(TimeoutSpec::NONE);
    plan.done(WatchdogCommand::Disarm, Ok(WatchdogOutcome::GoesOn(Some(60_000))), 1);
    assert!(plan.is_idle());
    assert_eq!(plan.next(2, false), Some(WatchdogCommand::Feed), "without anyone's leave");
    assert_eq!(
        plan.next(5_000, false),
        Some(WatchdogCommand::Feed),
        "and it is not disarmed again and again"
    );
    let mut next =
        plan.to_remember().map(|(spec, idle)| WatchdogPlan::left_running(spec, idle)).expect("it runs");
    next.done(WatchdogCommand::Arm(TimeoutSpec::IDLE), armed(60_000), 0);
    assert_eq!(next.next(0, false), Some(WatchdogCommand::Feed), "by a next executor, too");
    plan.want(spec(5000));
    assert_eq!(plan.next(5_001, false), Some(WatchdogCommand::Arm(spec(5000))));
    plan.done(WatchdogCommand::Arm(spec(5000)), armed(5000), 5_001);
    assert_eq!(plan.next(9_000, false), None, "others count on it again");
}

#[test]
fn while_it_fails_to_disarm_it_is_fed() {
    let mut plan = WatchdogPlan::default();
    plan.want(spec(5000));
    plan.done(WatchdogCommand::Arm(spec(5000)), armed(5000), 0);
    plan.want(TimeoutSpec::NONE);
    plan.done(WatchdogCommand::Disarm, Err("no answer".to_owned()), 0);
    assert_eq!(plan.next(1, false), Some(WatchdogCommand::Feed));
    assert_eq!(plan.next(1_000, false), Some(WatchdogCommand::Disarm));
    plan.want(spec(5000));
    assert_eq!(
        plan.next(1_001, false),
        Some(WatchdogCommand::Arm(spec(5000))),
        "fed freely only while nobody counts on it"
    );
}
