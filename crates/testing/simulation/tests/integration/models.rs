//! Shell: the simulation's models behave as its runs assume.

use std::collections::{BTreeMap, BTreeSet};

use hafen_protocol::HostId;
use hafen_protocol::message::Execute;
use hafen_simulation::agents::{AgentFaultRates, Agents, OperationCourse, ResultKind};
use hafen_simulation::invariants::at_most_one_active::at_most_one_active;
use hafen_simulation::invariants::no_fencing_storm::{Causes, FenceRequestRecord, no_fencing_storm};
use hafen_simulation::rng::{SeededRng, bounds};

fn order(host: u32, task: &str, interval_ms: u64, key: &str) -> Execute {
    Execute {
        host: HostId(host),
        remote_node: None,
        resource: "vm1".into(),
        class: "ocf".into(),
        provider: Some("hafen".into()),
        agent: "simulated".into(),
        task: task.into(),
        interval_ms,
        timeout_ms: 20_000,
        operation_key: format!("vm1_{task}_{interval_ms}"),
        transition_key: key.into(),
        parameters: BTreeMap::new(),
        meta: BTreeMap::from([("migrate_target".into(), "host2".into())]),
        ordered_at: 0,
    }
}

const HONEST: OperationCourse =
    OperationCourse { holds_after_ms: Some(1), ends_after_ms: 2, answer: ResultKind::Truth };

#[test]
fn a_migration_moves_what_runs_and_nothing_where_the_target_is_out_of_reach() {
    let mut agents = Agents::default();
    agents.hold(&order(1, "start", 0, "a"), 1, &BTreeMap::new());
    agents.hold(&order(1, "migrate_to", 0, "b"), 2, &BTreeMap::new());
    assert!(agents.is_active(HostId(1), "vm1"));
    agents.hold(&order(1, "migrate_to", 0, "c"), 3, &BTreeMap::from([("host2".into(), HostId(2))]));
    assert!(!agents.is_active(HostId(1), "vm1") && agents.is_active(HostId(2), "vm1"));
    assert_eq!(agents.end(&order(1, "migrate_to", 0, "c"), &HONEST), (0, 0));
}

#[test]
fn only_what_no_agent_denied_counts_as_active_twice() {
    let exclusive = BTreeSet::from(["vm1".to_owned()]);
    let mut agents = Agents::default();
    agents.hold(&order(1, "start", 0, "a"), 1, &BTreeMap::new());
    let lie = OperationCourse { holds_after_ms: None, ends_after_ms: 1, answer: ResultKind::Good };
    assert_eq!(agents.end(&order(1, "stop", 0, "b"), &lie), (0, 0));
    agents.hold(&order(2, "start", 0, "c"), 2, &BTreeMap::new());
    assert_eq!(at_most_one_active(&agents, &exclusive, "vm1"), None, "the first one is hidden by the lie");
    agents.hold(&order(3, "start", 0, "d"), 3, &BTreeMap::new());
    assert!(at_most_one_active(&agents, &exclusive, "vm1").is_some());
    assert_eq!(at_most_one_active(&agents, &BTreeSet::new(), "vm1"), None, "a clone may run everywhere");
}

#[test]
fn honest_agents_report_the_true_state() {
    let mut rng = SeededRng::new(1, "test");
    let course = Agents::begin(&order(1, "start", 0, "a"), &AgentFaultRates::default(), &mut rng);
    assert_eq!(course.answer, ResultKind::Truth);
    let hanging = AgentFaultRates { start_hangs: 1_000, ..AgentFaultRates::default() };
    let course = Agents::begin(&order(1, "start", 0, "a"), &hanging, &mut rng);
    assert_eq!((course.answer, course.ends_after_ms), (ResultKind::Timeout, 20_000));
}

fn asked(id: &str, us: u64, known: &[&str], cause: Option<u64>, present: bool) -> FenceRequestRecord {
    let known = known.iter().map(|id| (*id).to_owned()).collect();
    FenceRequestRecord {
        id: id.into(),
        us,
        known,
        cause: cause.map(|us| (us, "lost".to_owned())),
        present,
        unseen: false,
        names_a_run: false,
        is_active: false,
        migrations: [].into(),
    }
}

#[test]
fn one_cause_allows_one_fencing() {
    let host = HostId(2);
    let mut causes = Causes::default();
    let first = asked("a", 10, &["a"], Some(5), false);
    assert_eq!(no_fencing_storm(&causes, host, &first), None);
    causes.succeeded(host, first, 0);
    assert!(no_fencing_storm(&causes, host, &asked("b", 20, &["a", "b"], Some(5), false)).is_some());
    assert_eq!(no_fencing_storm(&causes, host, &asked("b", 20, &["b"], Some(5), false)), None, "nobody knew");
    assert_eq!(
        no_fencing_storm(&causes, host, &asked("b", 20, &["a", "b"], Some(15), false)),
        None,
        "a new cause"
    );
    let unseen = FenceRequestRecord { unseen: true, ..asked("b", 20, &["a", "b"], Some(5), false) };
    assert_eq!(no_fencing_storm(&causes, host, &unseen), None, "who asks has only just come");
    let merged = FenceRequestRecord { names_a_run: true, ..asked("b", 20, &["a", "b"], Some(5), false) };
    assert_eq!(no_fencing_storm(&causes, host, &merged), None, "the first one covers no run");
    let unasked = asked("c", 30, &[], None, true);
    assert!(no_fencing_storm(&Causes::default(), host, &unasked).is_some(), "a member, and no cause at all");
}

#[test]
fn one_migration_allows_one_more_fencing_of_its_target() {
    let host = HostId(2);
    let mut causes = Causes::default();
    let of_target = |id, us, present| FenceRequestRecord {
        migrations: ["1:1".to_owned()].into(),
        ..asked(id, us, &["a", "b", "c"], Some(5), present)
    };
    causes.succeeded(host, of_target("a", 10, false), 15);
    assert!(no_fencing_storm(&causes, host, &of_target("b", 20, true)).is_some(), "it is a member");
    assert_eq!(no_fencing_storm(&causes, host, &of_target("b", 20, false)), None);
    causes.succeeded(host, of_target("b", 20, false), 25);
    assert!(no_fencing_storm(&causes, host, &of_target("c", 30, false)).is_some());
}

#[test]
fn a_host_that_runs_resources_again_and_is_out_of_sight_may_be_fenced_again() {
    let host = HostId(2);
    let mut causes = Causes::default();
    causes.succeeded(host, asked("a", 10, &["a"], Some(5), false), 15);
    let is_storm = |us, present| {
        let again = FenceRequestRecord { is_active: true, ..asked("b", us, &["a", "b"], Some(5), present) };
        no_fencing_storm(&causes, host, &again).is_some()
    };
    assert!(!is_storm(20, false));
    assert!(is_storm(20, true), "it is a member");
    assert!(is_storm(12, false), "the first fencing was under way");
}

#[test]
fn random_numbers_stay_within_bounds() {
    let mut rng = SeededRng::new(7, "bounds");
    let drawn: BTreeSet<u64> = (0..500).map(|_| rng.within(bounds(3, 6))).collect();
    assert_eq!(drawn, BTreeSet::from([3, 4, 5, 6]));
    assert_eq!(rng.pick_weighted(&[("never", 0), ("always", 1)]), Some("always"));
    assert_eq!(rng.pick::<u8>(&[]), None);
}
