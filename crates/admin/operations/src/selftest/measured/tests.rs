use hafen_api::{ChangeRecord, FenceTry, StatusReport};
use hafen_cib::Patchset;

use super::*;
use crate::Cluster;

const DETECTION_MS: u64 = 7_000;
const DEVICE: &str = "primitive card stonith:fence_dummy params ip=10.0.0.1 password=one";

fn configured(text: &str) -> Cib {
    let mut cib = Cib::new();
    let text = format!("node 1: a\nnode 2: b\nnode 3: c\n{text}");
    crate::rewriting::replace(&mut cib, &[], &text).expect("it fits");
    cib.set_property("stonith-enabled", "true");
    cib
}

fn on(host: &str, at_ms: u64, times: Times) -> Measurement {
    Measurement { host: host.into(), at_ms, times }
}

fn failover(way: Way) -> Measurement {
    on("a", 10, Times::Failover { way, notice_ms: Some(6_000), fence_ms: 5_000, answer_ms: Some(13_000) })
}

fn by_card() -> Measurement {
    failover(Way::Devices(vec!["card".into()]))
}

fn fencing(device: &str, began_ms: u64) -> FenceRecord {
    let attempt = FenceTry {
        device: device.into(),
        level: 1,
        action: "off".into(),
        succeeded: true,
        answer: String::new(),
        took_ms: 1,
    };
    FenceRecord {
        id: "1".into(),
        target: "a".into(),
        action: "reboot".into(),
        origin: None,
        cause: String::new(),
        by: None,
        tried: vec![attempt],
        proof: None,
        began_ms,
        ended_ms: Some(began_ms + 9_000),
        outcome: FenceOutcome::Succeeded,
        error: None,
    }
}

/// Returns the CIB with these measurements, and a VM that runs on `a`.
fn running(measurements: &[Measurement]) -> Cib {
    let mut cib = configured(&format!("{DEVICE}\nprimitive web ocf:hafen:libvirt"));
    add(&mut cib, DETECTION_MS, measurements);
    let state = |(id, name): (u8, &str)| {
        let (operation, rc) = if name == "a" { ("start", 0) } else { ("monitor", 7) };
        let history = [("web", r#"class="ocf" provider="hafen" type="libvirt""#), ("card", r#"class="stonith" type="fence_dummy""#)].map(|(resource, agent)| {
            format!(
                r#"<lrm_resource id="{resource}" {agent}><lrm_rsc_op id="{resource}_last_0" operation="{operation}" call-id="2" rc-code="{rc}"
                op-status="0" interval="0" transition-key="1:1:{rc}:00000000-0000-0000-0000-000000000001"/></lrm_resource>"#
            )
        });
        format!(
            r#"<node_state id="{id}" uname="{name}" in_ccm="true" crmd="online" join="member" expected="member"><lrm id="{id}">
            <lrm_resources>{}</lrm_resources></lrm></node_state>"#,
            history.concat()
        )
    };
    let xml = format!(
        r#"<cib validate-with="pacemaker-4.0" admin_epoch="0" epoch="1" num_updates="0" have-quorum="1" dc-uuid="2">{}<status>{}</status></cib>"#,
        cib.configuration().expect("a configuration").to_xml(),
        [(1, "a"), (2, "b"), (3, "c")].map(state).concat()
    );
    Cib::parse(&xml).expect("a CIB")
}

#[test]
fn the_slowest_of_a_run_replaces_the_earlier_one_and_a_repeat_changes_nothing() {
    let mut cib = configured(DEVICE);
    let start = |host, at_ms, duration_ms| on(host, at_ms, Times::Start { duration_ms });
    let migration = on("a", 2, Times::Migration { pause_ms: 40, duration_ms: 900 });
    add(&mut cib, DETECTION_MS, &[start("a", 1, 9_000), migration.clone(), by_card()]);
    let again = [start("a", 20, 800), start("a", 21, 300), start("b", 22, 100), start("nobody", 23, 1)];
    add(&mut cib, DETECTION_MS, &again);
    assert_eq!(read(&cib, DETECTION_MS), [migration, by_card(), start("a", 20, 800), start("b", 22, 100)]);
    let before = cib.root().to_xml();
    add(&mut cib, DETECTION_MS, &again);
    assert_eq!(cib.root().to_xml(), before);
    assert_eq!(crate::conforms(&cib), crate::conforms(&configured(DEVICE)));
}

#[test]
fn a_failover_counts_only_with_its_settings() {
    let with_watchdog = |text: &str, timeout: &str| {
        let mut cib = configured(text);
        cib.set_property("stonith-watchdog-timeout", timeout);
        cib
    };
    let all = [by_card(), failover(Way::Watchdog)];
    let mut cib = with_watchdog(DEVICE, "20s");
    add(&mut cib, DETECTION_MS, &all);
    let stored = records(&cib);
    assert_eq!((read(&cib, DETECTION_MS), read(&cib, DETECTION_MS + 1)), (all.to_vec(), Vec::new()));
    for (text, timeout, wanted) in [
        (DEVICE.replace("password=one", "password=two"), "20s", [true, true]),
        (format!("{DEVICE} pcmk_delay_base=5s"), "20s", [false, true]),
        (format!("{DEVICE} meta target-role=Stopped"), "20s", [false, true]),
        (DEVICE.to_owned(), "30s", [true, false]),
    ] {
        let later = with_watchdog(&text, timeout);
        let counts =
            |(one, digest): &Record| settings_digest(&later, DETECTION_MS, one).as_ref() == Some(digest);
        assert_eq!(Vec::from_iter(stored.iter().map(counts)), wanted, "{text}, {timeout}");
    }
}

#[test]
fn a_damaged_record_is_ignored() {
    let good = "host=a kind=start duration=5 at=1 settings=00";
    assert!(parse(good).is_some_and(|record| value(&record) == good));
    for (old, new) in [("start", "later"), ("=5", "=-5"), ("=5", "=18446744073709551615"), ("host=a", "")] {
        assert_eq!(parse(&good.replace(old, new)), None, "{new}");
    }
}

#[test]
fn the_first_way_counts_until_its_devices_fence_again() {
    let (cib, all) = (configured(DEVICE), [failover(Way::Lease), by_card()]);
    let found = |all: &[Measurement], fencings: &[FenceRecord]| {
        first_failover(&cib, all, fencings, "a").map(|one| (one.fence_ms, one.is_repeated))
    };
    assert_eq!(found(&all[..1], &[]), None);
    assert_eq!(found(&all, &[fencing("card", 5), fencing("lease", 50)]), Some((5_000, false)));
    assert_eq!(found(&all, &[fencing("card", 50)]), Some((9_000, true)));
}

#[test]
fn the_budget_uses_the_measurements_and_the_plan_does_not() {
    let start = |host| on(host, 1, Times::Start { duration_ms: 300 });
    let (plain, tested) = (running(&[]), running(&[by_card(), start("b"), start("c")]));
    let detection = Ok(DetectionTimes { token_ms: 3_000, consensus_ms: 4_000, quorum_known_ms: 0 });
    let totals = |cib: &Cib, fencings: &[FenceRecord]| {
        let budgets = crate::budgets::budgets_of(cib, &["a"], &detection, fencings, &StatusReport::default());
        budgets[0].longest().map(|one| (one.expected.total_ms, one.worst.total_ms)).expect("a recovery")
    };
    let allowed = totals(&plain, &[]);
    assert_eq!(totals(&tested, &[]), (6_000 + 5_000 + 300, allowed.1));
    assert_eq!(totals(&plain, &[fencing("lease", 50)]), allowed, "the lease's time is not the card's");
    let actions = |cib: &Cib| format!("{:?}", hafen_scheduler::schedule(cib, 1_700_000_000).actions);
    assert_eq!(actions(&tested), actions(&plain));
}

#[test]
fn an_undo_passes_over_measurements_and_keeps_them() {
    let changed = |cib: &Cib, act: &dyn Fn(&mut Cib)| {
        let mut draft = Cluster::of_draft(cib.clone());
        let done = draft.change(|cib| {
            act(cib);
            Ok::<_, Failure>(())
        });
        done.expect("a valid change");
        let mut cib = draft.cib(false).expect("a draft");
        cib.refresh_digest();
        cib
    };
    let record = |before: &Cib, after: &Cib, origin: &str| ChangeRecord {
        version: after.version().to_string(),
        origin: format!("{origin} on a"),
        wall_ms: 1,
        undo: Some(Patchset::diff(after, before).to_xml_compact()),
    };
    let one = changed(&running(&[]), &|cib: &mut Cib| {
        add(cib, DETECTION_MS, &[on("b", 1, Times::Start { duration_ms: 1 })])
    });
    // A user loads a configuration without the measurements, and the selftest runs again.
    let two = changed(&one, &|cib: &mut Cib| {
        remove_all(cib);
        cib.set_property("batch-limit", "3");
    });
    let three = changed(&two, &|cib: &mut Cib| add(cib, DETECTION_MS, &[by_card()]));
    let records = [record(&two, &three, ORIGIN), record(&one, &two, "root: hafen")];
    let mut cluster = Cluster::of_draft(three.clone());
    let undone = cluster.undo_of(&records, &three, None).expect("nothing is in its way");
    let now = cluster.cib(false).expect("a draft");
    assert_eq!((undone.version, now.configured_property("batch-limit")), (two.version().to_string(), None));
    assert_eq!(read(&now, DETECTION_MS), [by_card()]);
}
