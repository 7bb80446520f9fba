//! Tests of fencings, device checks and drills, with scripted exit statuses.

mod checks;

use super::*;

use hafen_executor_core::OcfExitCode;
use hafen_protocol::message::{FenceAction, StateVersion};
use hafen_protocol::{HostId, Incarnation, MemberId};

fn device_of(agent: &str, id: &str) -> FenceDevice {
    let action = |name: &str| {
        let action = FenceAction { name: name.to_owned(), timeout_ms: Some(1000), retries: 1 };
        (name.to_owned(), action)
    };
    FenceDevice {
        id: id.to_owned(),
        agent: agent.to_owned(),
        parameters: BTreeMap::new(),
        port: "host2".to_owned(),
        actions: ["off", "reboot", "on", "status", "list", "monitor"].map(action).into(),
        delay_ms: 0,
        action_limit: 1,
    }
}

/// Parses levels from text: `a+b c` is two levels. An id without its trailing digits selects the agent, as in `null1`.
fn levels(text: &str) -> Vec<Vec<FenceDevice>> {
    let device = |id: &str| match id.trim_end_matches(|letter: char| letter.is_ascii_digit()) {
        "null" => device_of("null", id),
        "meatware" => device_of("meatware", id),
        "glue" => device_of("external/rackpdu", id),
        "ssh" => device_of("external/ssh", id),
        "watchdog" => device_of("fence_watchdog", id),
        _ => device_of("fence_x", id),
    };
    text.split_whitespace().map(|level| level.split('+').map(device).collect()).collect()
}

fn start(action: &str, text: &str) -> FenceStart {
    FenceStart {
        id: "f1".into(),
        target: HostId(2),
        target_uname: "host2".into(),
        target_incarnation: None,
        target_boot: String::new(),
        action: action.into(),
        cause: "lost".into(),
        by: MemberId { host: HostId(1), incarnation: Incarnation(1) },
        levels: levels(text),
        delay_ms: 0,
        timeout_ms: 1000,
        origin: None,
        wall_ms: 0,
        transition_key: None,
        reason: None,
        without_quorum: false,
    }
}

const METADATA: &str = r#"<resource-agent name="fence_x"><parameters><parameter name="plug"/></parameters><actions>
<action name="on" automatic="0"/><action name="off"/><action name="reboot"/><action name="status"/><action name="list"/>
<action name="monitor"/></actions></resource-agent>"#;

fn facts(metadata: &str) -> BTreeMap<String, AgentFacts> {
    let metadata = hafen_cib::metadata::AgentMetadata::parse(metadata).expect("metadata");
    BTreeMap::from([("fence_x".to_owned(), AgentFacts::of(&metadata))])
}

fn at(monotonic_ms: u64) -> Now {
    Now { monotonic_ms, wall_ms: monotonic_ms }
}

fn end(rc: u8, op_status: OpStatus) -> End {
    End {
        rc: OcfExitCode(rc),
        op_status,
        exit_reason: (rc != 0).then(|| "no answer".into()),
        stdout: String::new(),
        stderr: String::new(),
        started_at_seconds: 0,
        exec_time_ms: 1,
    }
}

fn ended(operation: &FenceOperation, rc: u8, op_status: OpStatus) -> AgentResult {
    AgentResult { sequence: 1, operation: operation.clone(), end: end(rc, op_status) }
}

/// The operations that a fencing ran, and the results that it reported.
#[derive(Debug, Default)]
struct Played {
    ran: Vec<String>,
    reported: Vec<Result<ProofLevel, String>>,
    waited: Vec<u64>,
    tried: Vec<FenceTry>,
    left: Option<String>,
}

/// Runs a fencing whose agents exit with `codes`, in order.
fn play(start: FenceStart, agents: BTreeMap<String, AgentFacts>, codes: &[u8]) -> Played {
    let (mut fencing, mut next) = Fencing::begin(start, agents, at(0));
    let mut played = Played::default();
    let (mut codes, mut now_ms) = (codes.iter(), 0);
    loop {
        let mut report = |result: FenceResult| {
            played.reported.push(result.outcome);
            played.tried = result.tried;
        };
        let operation = match next {
            Next::Run(operation) => operation,
            Next::ReportAndRun(result, operation) => {
                report(result);
                operation
            }
            Next::Wait(until_ms) => {
                assert_eq!(fencing.deadline_ms(), Some(until_ms));
                played.waited.push(until_ms);
                now_ms = until_ms;
                next = fencing.time_passed(at(now_ms));
                continue;
            }
            Next::Report(result) => {
                report(result);
                break;
            }
            Next::Finished(text) => {
                played.left = text;
                break;
            }
        };
        assert_eq!(operation.id, fencing.operation_id());
        played.ran.push(format!("{}:{}", operation.device, operation.action));
        now_ms += 10;
        let code = codes.next().expect("a code for each run");
        next = fencing.step_ended(&ended(&operation, *code, OpStatus::Done), at(now_ms));
    }
    assert_eq!(codes.next(), None, "all codes are used: {played:?}");
    played
}

fn reboot(text: &str, codes: &[u8]) -> Played {
    play(start("reboot", text), facts(METADATA), codes)
}

#[test]
fn a_reboot_is_proved_before_the_host_is_switched_on() {
    let played = reboot("a", &[0, 2, 0]);
    assert_eq!(played.ran, ["a:off", "a:status", "a:on"]);
    assert_eq!(played.reported, [Ok(ProofLevel::OffVerified)]);
    let tried: Vec<_> =
        played.tried.iter().map(|one| (one.action.as_str(), one.succeeded, one.answer.as_str())).collect();
    assert_eq!(tried, [("off", true, "done"), ("status", true, "off")]);
    let played = reboot("a", &[0, 2, 1]);
    assert_eq!(played.left.as_deref(), Some("a did not switch host2 on again (exit status 1: no answer)"));
}

#[test]
fn only_a_device_that_reboots_switches_on_again() {
    let fabric = METADATA.replace(r#"<action name="reboot"/>"#, "");
    assert_eq!(play(start("reboot", "a"), facts(&fabric), &[0, 2]).ran, ["a:off", "a:status"]);
    assert_eq!(
        play(start("reboot", "a"), BTreeMap::new(), &[0, 2]).ran,
        ["a:off", "a:status"],
        "nothing is known"
    );
    let mut mapped = start("reboot", "a");
    mapped.levels[0][0].actions.get_mut("reboot").expect("there").name = "off".to_owned();
    assert_eq!(play(mapped, facts(METADATA), &[0, 2]).ran, ["a:off", "a:status"]);
    let mut custom = start("reboot", "a");
    custom.levels[0][0].actions.get_mut("reboot").expect("there").name = "cycle".to_owned();
    let played = play(custom, facts(METADATA), &[0]);
    assert_eq!(
        (played.ran, played.reported),
        (vec!["a:cycle".to_owned()], vec![Ok(ProofLevel::AgentReported)])
    );
    let no_off = METADATA.replace(r#"<action name="off"/>"#, "");
    assert_eq!(play(start("reboot", "a"), facts(&no_off), &[0]).ran, ["a:reboot"]);
}

#[test]
fn what_is_learned_while_it_runs_counts() {
    let (mut fencing, next) = Fencing::begin(start("reboot", "a"), BTreeMap::new(), at(0));
    let Next::Run(off) = next else { panic!("{next:?}") };
    fencing.learn("fence_x", &facts(METADATA)["fence_x"]);
    let Next::Run(status) = fencing.step_ended(&ended(&off, 0, OpStatus::Done), at(1)) else {
        panic!("status")
    };
    let next = fencing.step_ended(&ended(&status, 2, OpStatus::Done), at(2));
    assert!(matches!(&next, Next::ReportAndRun(_, on) if on.action == "on"), "{next:?}");
}

#[test]
fn a_status_that_cannot_be_read_lowers_the_proof() {
    assert_eq!(play(start("off", "a"), facts(METADATA), &[0, 1]).reported, [Ok(ProofLevel::AgentReported)]);
    let blind = METADATA.replace(r#"<action name="status"/>"#, "");
    assert_eq!(play(start("off", "a"), facts(&blind), &[0]).reported, [Ok(ProofLevel::AgentReported)]);
}

#[test]
fn a_device_that_lies_is_no_proof() {
    let played = reboot("a b", &[0, 0, 0, 2, 1]);
    assert_eq!(played.ran, ["a:off", "a:status", "b:off", "b:status", "b:on"]);
    assert_eq!(played.reported, [Ok(ProofLevel::OffVerified)]);
}

#[test]
fn all_devices_of_a_level_are_off_before_one_is_on() {
    let played = reboot("a+b c", &[0, 2, 0, 2, 1, 0]);
    assert_eq!(played.ran, ["a:off", "a:status", "b:off", "b:status", "a:on", "b:on"]);
    assert_eq!((played.reported, played.left), (vec![Ok(ProofLevel::OffVerified)], None));
    let played = reboot("a+b c", &[0, 2, 1, 0, 2, 0]);
    assert_eq!(
        played.ran,
        ["a:off", "a:status", "b:off", "c:off", "c:status", "c:on"],
        "the rest of a level is left out"
    );
    assert_eq!(played.reported, [Ok(ProofLevel::OffVerified)]);
    assert_eq!(played.tried.iter().map(|one| one.level).collect::<Vec<_>>(), [1, 1, 1, 2, 2]);
}

#[test]
fn a_level_proves_what_its_weakest_device_proves() {
    assert_eq!(
        play(start("off", "a+b"), facts(METADATA), &[0, 2, 0, 1]).reported,
        [Ok(ProofLevel::AgentReported)]
    );
    assert_eq!(play(start("off", "a+null1"), facts(METADATA), &[0, 2, 0]).reported, [Ok(ProofLevel::None)]);
    for (device, action, proof) in [
        ("null1", "reboot", ProofLevel::None),
        ("ssh1", "reboot", ProofLevel::None),
        ("meatware1", "reboot", ProofLevel::Human),
        ("glue1", "reboot", ProofLevel::AgentReported),
    ] {
        let played = reboot(device, &[0]);
        assert_eq!((played.ran, played.reported), (vec![format!("{device}:{action}")], vec![Ok(proof)]));
    }
    assert_eq!(reboot("glue1+glue2", &[0, 0, 0, 0]).ran, ["glue1:off", "glue2:off", "glue1:on", "glue2:on"]);
}

#[test]
fn a_failure_is_tried_again_while_there_is_time() {
    let mut twice = start("off", "a");
    twice.levels[0][0].actions.get_mut("off").expect("there").retries = 2;
    assert_eq!(play(twice.clone(), facts(METADATA), &[1, 0, 2]).ran, ["a:off", "a:off", "a:status"]);
    assert_eq!(play(twice.clone(), facts(METADATA), &[1, 1]).reported.len(), 1);
    for status in [OpStatus::Timeout, OpStatus::NotInstalled] {
        let (mut fencing, next) = Fencing::begin(twice.clone(), facts(METADATA), at(0));
        let Next::Run(operation) = next else { panic!("{next:?}") };
        let next = fencing.step_ended(&ended(&operation, 1, status), at(5));
        assert!(matches!(next, Next::Report(FenceResult { outcome: Err(_), .. })), "{status:?}: {next:?}");
    }
    let (mut fencing, next) = Fencing::begin(twice, facts(METADATA), at(0));
    let Next::Run(operation) = next else { panic!("{next:?}") };
    assert_eq!(operation.timeout_ms, 1000);
    let Next::Run(again) = fencing.step_ended(&ended(&operation, 1, OpStatus::Done), at(400)) else {
        panic!("again")
    };
    assert_eq!(again.timeout_ms, 600, "the time is for all tries");
    assert_ne!(again.id, operation.id);
}

#[test]
fn the_delay_begins_when_the_device_answers() {
    let (mut fencing, next) =
        Fencing::begin(FenceStart { delay_ms: 500, ..start("off", "a") }, facts(METADATA), at(0));
    let Next::Run(status) = next else { panic!("{next:?}") };
    assert_eq!(fencing.step_ended(&ended(&status, 0, OpStatus::Done), at(600)), Next::Wait(1_100));
}

#[test]
fn after_an_outage_a_split_cluster_gets_time_to_meet_again() {
    for (answered_ms, waits) in [(200, false), (8_000, true)] {
        let split = FenceStart { reason: Some(FenceReason::Split), ..start("off", "a") };
        let (mut fencing, next) = Fencing::begin(split, facts(METADATA), at(0));
        let Next::Run(status) = next else { panic!("{next:?}") };
        let next = fencing.step_ended(&ended(&status, 0, OpStatus::Done), at(answered_ms));
        assert_eq!((next == Next::Wait(18_000), fencing.not_begun().is_some()), (waits, waits), "{next:?}");
    }
}

#[test]
fn delays_come_before_the_first_device_and_before_later_ones() {
    let mut delayed = start("off", "a b");
    delayed.delay_ms = 500;
    delayed.levels[1][0].delay_ms = 2000;
    let played = play(delayed.clone(), facts(METADATA), &[0, 1, 0, 2]);
    // The first device answers a status request after 10 ms.
    assert_eq!((played.waited, played.ran.len()), (vec![510, 2510], 4));
    delayed.action = "on".to_owned();
    assert_eq!(
        play(delayed, facts(METADATA), &[1, 0]).waited,
        Vec::<u64>::new(),
        "access is given back at once"
    );
}

#[test]
fn a_watchdog_takes_its_time() {
    let mut last = start("reboot", "a watchdog1");
    last.levels[1][0].actions.get_mut("off").expect("there").timeout_ms = Some(40_000);
    let played = play(last, facts(METADATA), &[1]);
    assert_eq!((played.waited, played.reported), (vec![40_010], vec![Ok(ProofLevel::AgentReported)]));
}

#[test]
fn unfencing_switches_on_at_all_devices() {
    let played = play(start("on", "a+b"), facts(METADATA), &[0, 0]);
    assert_eq!(
        (played.ran, played.reported),
        (vec!["a:on".to_owned(), "b:on".to_owned()], vec![Ok(ProofLevel::AgentReported)])
    );
    assert!(play(start("on", "a+b"), facts(METADATA), &[0, 1]).reported[0].is_err());
}

#[test]
fn all_failures_are_reported() {
    let played = reboot("a b", &[1, 5]);
    assert_eq!(played.reported, [Err("a: exit status 1: no answer; b: exit status 5: no answer".to_owned())]);
    assert_eq!(played.tried.len(), 2);
    assert!(
        play(start("off", ""), facts(METADATA), &[]).reported[0]
            .as_ref()
            .expect_err("no device")
            .contains("no device")
    );
}

#[test]
fn a_lost_executor_fails_the_fencing() {
    let (mut fencing, _) = Fencing::begin(start("off", "a"), facts(METADATA), at(0));
    let next = fencing.step_lost("the executor is gone", at(5));
    let Next::Report(result) = next else { panic!("{next:?}") };
    assert_eq!((result.outcome, result.took_ms), (Err("a: the executor is gone".to_owned()), 5));
}

#[test]
fn a_busy_device_takes_nothing_of_the_fencings_time() {
    let (mut fencing, next) = Fencing::begin(start("off", "a"), facts(METADATA), at(0));
    let Next::Run(operation) = next else { panic!("{next:?}") };
    fencing.hold(operation, at(0));
    let operation = fencing.release(at(900)).expect("it was held");
    let Next::Run(status) = fencing.step_ended(&ended(&operation, 0, OpStatus::Done), at(950)) else {
        panic!("status")
    };
    assert_eq!(status.timeout_ms, 950);
}

#[test]
fn the_target_is_named_as_the_agent_knows_it() {
    let argument = |agents: BTreeMap<String, AgentFacts>, own: Option<&str>| {
        let mut start = start("off", "a");
        let own = own.map(|own| ("pcmk_host_argument".to_owned(), own.to_owned()));
        start.levels[0][0].parameters.extend(own);
        let Next::Run(operation) = Fencing::begin(start, agents, at(0)).1 else { panic!("it runs") };
        operation.parameters.get("pcmk_host_argument").cloned()
    };
    assert_eq!(argument(facts(METADATA), None).as_deref(), Some("plug"));
    assert_eq!(argument(facts(&METADATA.replace("plug", "ip")), None).as_deref(), Some("none"));
    assert_eq!(argument(facts(METADATA), Some("uuid")).as_deref(), Some("uuid"));
    assert_eq!(argument(BTreeMap::new(), None), None);
}
