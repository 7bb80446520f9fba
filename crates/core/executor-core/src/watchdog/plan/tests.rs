use super::*;

const fn wish(timeout_ms: u64) -> Wish {
    Wish { timeout_ms, limit_ms: 9_000 }
}

fn armed(timeout_ms: u64) -> Result<Done, String> {
    Ok(Done::Armed(Some(timeout_ms)))
}

fn reason(plan: &Plan) -> String {
    plan.refusal(20_000).map(|refusal| refusal.reason).unwrap_or_default()
}

#[test]
fn it_is_armed_before_it_is_fed_and_disarmed_only_on_request() {
    let mut plan = Plan::default();
    assert_eq!((plan.next(0, true), plan.due_ms(), plan.refusal(0)), (None, None, None), "nobody has spoken");
    plan.want(wish(5000));
    assert!(!plan.refusal(0).expect("not armed").lasting);
    assert_eq!(plan.next(1, false), Some(Order::Arm(wish(5000))));
    plan.done(Order::Arm(wish(5000)), armed(5000), 1);
    assert_eq!(plan.refusal(0), None);
    assert_eq!(plan.next(2, false), None, "the daemon does not allow it");
    assert_eq!(plan.next(2, true), Some(Order::Feed));
    assert_eq!((plan.next(3, true), plan.due_ms()), (None, Some(1002)));
    assert_eq!(plan.next(1002, true), Some(Order::Feed));
    plan.want(Wish::NONE);
    assert_eq!(plan.next(1105, true), Some(Order::Disarm));
    plan.done(Order::Disarm, Ok(Done::Stopped), 1105);
    assert_eq!((plan.next(9999, true), plan.to_remember()), (None, None));
}

#[test]
fn the_pause_between_two_feeds_follows_the_timeout_in_force() {
    for (timeout_ms, pause_ms) in [(Some(600), 120), (Some(1_000), 200), (Some(30_000), 1_000), (None, 1_000)]
    {
        let mut plan = Plan::default();
        plan.want(wish(5_000));
        plan.done(Order::Arm(wish(5_000)), Ok(Done::Armed(timeout_ms)), 0);
        assert_eq!(plan.next(0, true), Some(Order::Feed));
        assert_eq!(plan.due_ms(), Some(pause_ms), "{timeout_ms:?}");
    }
}

#[test]
fn a_watchdog_that_cannot_be_armed_refuses_starts_and_is_tried_again() {
    let mut plan = Plan::default();
    plan.want(wish(5000));
    plan.done(Order::Arm(wish(5000)), Err("no such device".to_owned()), 10);
    assert!(plan.refusal(0).expect("not armed").lasting);
    assert!(reason(&plan).ends_with("no such device"));
    assert_eq!(plan.next(11, true), None);
    assert_eq!(plan.next(1010, true), Some(Order::Arm(wish(5000))));
    plan.done(Order::Arm(wish(5000)), Err("no such device".to_owned()), 1010);
    plan.want(Wish::NONE);
    assert_eq!((plan.refusal(0), plan.next(1011, true)), (None, None), "nobody counts on it any more");
}

#[test]
fn one_that_waits_too_long_is_fed_and_starts_are_refused_with_the_way_out() {
    let mut plan = Plan::default();
    plan.want(wish(5_000));
    plan.done(Order::Arm(wish(5_000)), armed(30_000), 0);
    assert_eq!(plan.next(0, true), Some(Order::Feed));
    assert!(
        reason(&plan).contains("only 30 s") && reason(&plan).contains("more than 50 s"),
        "{}",
        reason(&plan)
    );
    let patient = Wish { timeout_ms: 5_000, limit_ms: 39_000 };
    plan.want(patient);
    plan.done(Order::Arm(patient), armed(30_000), 1);
    assert_eq!(reason(&plan), "");
    plan.done(Order::Arm(patient), Ok(Done::Armed(None)), 1);
    assert!(reason(&plan).contains("does not tell"));
}

#[test]
fn what_a_lost_executor_left_running_is_opened_first_and_fed_as_the_daemon_allows_it() {
    let mut plan = Plan::left_running(wish(5000), false);
    assert_eq!(plan.next(0, false), Some(Order::Arm(wish(5000))));
    plan.done(Order::Arm(wish(5000)), Err("busy".to_owned()), 0);
    assert_eq!((plan.next(99, false), plan.next(100, false)), (None, Some(Order::Arm(wish(5000)))));
    plan.done(Order::Arm(wish(5000)), armed(5000), 100);
    assert_eq!((plan.next(101, false), plan.next(101, true)), (None, Some(Order::Feed)));
    plan.want(wish(5000));
    assert_eq!(plan.next(1200, true), Some(Order::Feed), "it need not be armed again");
    let mut plan = Plan::left_running(wish(5000), false);
    plan.want(Wish::NONE);
    assert_eq!(plan.next(0, false), Some(Order::Arm(wish(5000))), "only who holds it can disarm it");
    plan.done(Order::Arm(wish(5000)), armed(5000), 0);
    assert_eq!(plan.next(0, false), Some(Order::Disarm));
}

#[test]
fn one_that_cannot_be_disarmed_is_fed_for_ever_and_counted_on_only_after_it_was_armed_again() {
    let mut plan = Plan::default();
    plan.want(wish(5000));
    plan.done(Order::Arm(wish(5000)), armed(5000), 0);
    plan.want(Wish::NONE);
    plan.done(Order::Disarm, Ok(Done::GoesOn(Some(60_000))), 1);
    assert!(plan.is_idle());
    assert_eq!(plan.next(2, false), Some(Order::Feed), "without anyone's leave");
    assert_eq!(plan.next(5_000, false), Some(Order::Feed), "and it is not disarmed again and again");
    let mut next = plan.to_remember().map(|(wish, idle)| Plan::left_running(wish, idle)).expect("it runs");
    next.done(Order::Arm(Wish::IDLE), armed(60_000), 0);
    assert_eq!(next.next(0, false), Some(Order::Feed), "by a next executor, too");
    plan.want(wish(5000));
    assert_eq!(plan.next(5_001, false), Some(Order::Arm(wish(5000))));
    plan.done(Order::Arm(wish(5000)), armed(5000), 5_001);
    assert_eq!(plan.next(9_000, false), None, "others count on it again");
}

#[test]
fn while_it_fails_to_disarm_it_is_fed() {
    let mut plan = Plan::default();
    plan.want(wish(5000));
    plan.done(Order::Arm(wish(5000)), armed(5000), 0);
    plan.want(Wish::NONE);
    plan.done(Order::Disarm, Err("no answer".to_owned()), 0);
    assert_eq!(plan.next(1, false), Some(Order::Feed));
    assert_eq!(plan.next(1_000, false), Some(Order::Disarm));
    plan.want(wish(5000));
    assert_eq!(
        plan.next(1_001, false),
        Some(Order::Arm(wish(5000))),
        "fed freely only while nobody counts on it"
    );
}
