use super::*;
use crate::forecast::tests::{cluster, dummy};

const NOW: u64 = 1_700_000_000;
const RUNNING: [(&str, &str); 2] = [("vm1", "host1"), ("vm2", "host2")];

fn consequence_lines(preview: &Preview) -> Vec<String> {
    preview.consequences.iter().map(Consequence::to_string).collect()
}

fn both() -> String {
    dummy("vm1") + &dummy("vm2")
}

#[test]
fn a_new_resource_starts_and_interrupts_nothing() {
    let before = cluster(&both(), "", "", &RUNNING);
    let after = cluster(&(both() + &dummy("vm3")), "", "", &RUNNING);
    let preview = preview(&before, &after, NOW);
    assert_eq!(consequence_lines(&preview), ["Start vm3 on host3"]);
    assert!(!preview.interrupts() && preview.idle.is_empty(), "{preview:?}");
    assert!(super::preview(&after, &after, NOW).is_empty(), "it is due anyway");
}

#[test]
fn what_stops_or_moves_interrupts() {
    let before = cluster(&both(), "", "", &RUNNING);
    let away = r#"<rsc_location id="away" rsc="vm1" node="host1" score="-INFINITY"/>"#;
    let moved = preview(&before, &cluster(&both(), away, "", &RUNNING), NOW);
    assert_eq!(consequence_lines(&moved), ["Move vm1 from host1 to host2"]);
    assert!(moved.interrupts());
    let deleted = preview(&before, &cluster(&dummy("vm2"), "", "", &RUNNING), NOW);
    assert_eq!(consequence_lines(&deleted), ["Stop vm1 on host1"]);
    assert!(deleted.interrupts() && deleted.idle.is_empty(), "it is wanted nowhere: {deleted:?}");
}

#[test]
fn a_resource_that_would_run_nowhere_has_a_reason() {
    let before = cluster(&both(), "", "", &RUNNING);
    let nowhere = (1..=3).map(|host| {
        format!(r#"<rsc_location id="not-{host}" rsc="vm1" node="host{host}" score="-INFINITY"/>"#)
    });
    let preview = preview(&before, &cluster(&both(), &nowhere.collect::<String>(), "", &RUNNING), NOW);
    let idle: Vec<String> = preview.idle.iter().map(UnplacedResource::to_string).collect();
    let reason = |host: u32| format!("host{host}: a location constraint keeps it off (not-{host})");
    assert_eq!(
        idle,
        [format!("vm1 would not run on any host: {}; {}; {}", reason(1), reason(2), reason(3))],
        "{preview:?}"
    );
    assert_eq!(preview.idle[0].from, ["host1"]);
}

#[test]
fn a_disabled_resource_is_not_reported_as_unplaced() {
    let before = cluster(&both(), "", "", &RUNNING);
    let stopped = dummy("vm1").replace(
        "/>",
        r#"><meta_attributes id="m"><nvpair id="m-t" name="target-role" value="Stopped"/></meta_attributes></primitive>"#,
    );
    let preview = preview(&before, &cluster(&(stopped + &dummy("vm2")), "", "", &RUNNING), NOW);
    assert!(preview.interrupts() && preview.idle.is_empty(), "{preview:?}");
}

#[test]
fn the_last_free_host_is_noticed() {
    let before = cluster(&both(), "", "", &RUNNING);
    let standby = |hosts: &[&str]| {
        let mut cib = before.clone();
        for host in hosts {
            let node = cib.configured_node(host).expect("a host").element().node();
            cib.set_pair(node, "instance_attributes", &format!("{host}-i"), "standby", "on");
        }
        cib
    };
    let two = standby(&["host1", "host2"]);
    let one_left = preview(&before, &two, NOW);
    assert!(one_left.interrupts() && !one_left.is_last_host, "{one_left:?}");
    let none_left = preview(&two, &standby(&["host1", "host2", "host3"]), NOW);
    assert!(none_left.is_last_host && none_left.gaps.is_empty(), "{none_left:?}");
}

#[test]
fn a_change_that_disables_protection_is_reported() {
    let before = cluster(&both(), "", "", &RUNNING);
    let mut after = before.clone();
    let device = after.document().by_id("power").expect("a device").node();
    after.set_pair(device, "meta_attributes", "power-m", "target-role", "Stopped");
    let stopped = preview(&before, &after, NOW);
    assert!(stopped.gaps.len() == 1 && stopped.gaps[0].what.contains("power is stopped"), "{stopped:?}");
    assert_eq!(preview(&after, &before, NOW).gaps, [], "switching it on again leaves no gap");
    let mut maintenance = before.clone();
    maintenance.set_property("maintenance-mode", "true");
    assert!(preview(&before, &maintenance, NOW).gaps[0].what.contains("maintenance mode is on"));
    // A resource that was already unmanaged is not a new gap when maintenance mode ends.
    let vm1 = maintenance.document().by_id("vm1").expect("a VM").node();
    maintenance.set_pair(vm1, "meta_attributes", "vm1-m", "is-managed", "false");
    let mut ended = maintenance.clone();
    ended.set_property("maintenance-mode", "false");
    assert_eq!(preview(&maintenance, &ended, NOW).gaps, []);
}

/// Previews banning vm1 from host1, which publishes these obstacles.
fn leaving_with(obstacles: &str) -> Preview {
    let vm = dummy("vm1").replace(
        "/>",
        r#"><meta_attributes id="m"><nvpair id="m-a" name="allow-migrate" value="true"/></meta_attributes></primitive>"#,
    );
    let away = r#"<rsc_location id="away" rsc="vm1" node="host1" score="-INFINITY"/>"#;
    let liked = r#"<rsc_location id="liked" rsc="vm1" node="host2" score="100"/>"#;
    let [before, after] = [liked.replace("host2", "host1"), format!("{liked}{away}")].map(|constraints| {
        let mut cib = cluster(&vm, &constraints, "", &RUNNING[..1]);
        let state =
            cib.node_states().find(|state| state.attribute("uname") == Some("host1")).expect("host1").node();
        let document = cib.document_mut();
        let transient = document.append_element(state, "transient_attributes");
        let set = document.append_new(transient, "instance_attributes").with("id", "t").node();
        let pair = document.append_new(set, "nvpair").with("id", "t-o");
        pair.with("name", hafen_scheduler::obstacles::MIGRATION_OBSTACLES).with("value", obstacles);
        cib
    });
    preview(&before, &after, NOW)
}

#[test]
fn a_vm_leaves_for_a_host_that_it_can_migrate_to_and_otherwise_restarts() {
    let move_of = |preview: &Preview| match &preview.consequences[..] {
        [one] => format!("{} to {}", one.effect, one.to.as_deref().unwrap_or_default()),
        others => panic!("{others:?}"),
    };
    assert_eq!(move_of(&leaving_with("other host2 no")), "Migrate to host2");
    let around = leaving_with("vm1 host2 host2 lacks avx2");
    assert_eq!((move_of(&around).as_str(), around.warnings), ("Migrate to host3", Vec::new()));
    let cold = leaving_with("vm1 host2 host2 lacks avx2\nvm1 host3 host3 lacks aes");
    assert_eq!(move_of(&cold), "Move to host2");
    assert_eq!(cold.warnings, ["vm1 moves to host2 by shutdown and start, because host2 lacks avx2"]);
}

#[test]
fn a_passing_obstacle_restarts_nothing_and_is_named() {
    let preview = leaving_with("vm1 - it has a snapshot");
    assert!(!preview.interrupts());
    assert_eq!(preview.warnings, ["vm1 cannot migrate now and stays where it is, because it has a snapshot"]);
}

/// Returns a cluster in which vm1 migrates from host1 to host2. `records` are host, operation, and whether it is pending.
fn migrating(constraints: &str, records: &[(usize, &str, bool)]) -> Cib {
    let vm = dummy("vm1").replace(
        "/>",
        r#"><meta_attributes id="m"><nvpair id="m-a" name="allow-migrate" value="true"/></meta_attributes></primitive>"#,
    );
    let mut cib = cluster(&vm, constraints, "", &RUNNING[..1]);
    let histories: Vec<_> = cib
        .node_states()
        .filter_map(|state| state.descendants().find(|one| one.id() == Some("vm1")))
        .map(|one| one.node())
        .collect();
    for (host, operation, is_pending) in records {
        let (call, rc, status) = if *is_pending { ("-1", "193", "-1") } else { ("9", "0", "0") };
        let document = cib.document_mut();
        let record = document.append_element(histories[host - 1], "lrm_rsc_op");
        let id = format!("vm1_{operation}_0");
        for (name, value) in [
            ("id", id.as_str()),
            ("operation", *operation),
            ("call-id", call),
            ("rc-code", rc),
            ("op-status", status),
            ("interval", "0"),
            ("transition-key", "2:2:0:0a0a0a0a-0000-4000-8000-000000000000"),
            ("migrate_source", "host1"),
            ("migrate_target", "host2"),
        ] {
            document.set_attribute(record, name, value);
        }
    }
    // Every real record has a digest. This is that of no parameters.
    let all = cib.node_states().flat_map(|state| state.descendants());
    let all: Vec<_> = all.filter(|one| one.attribute("operation").is_some()).map(|one| one.node()).collect();
    for record in all {
        cib.document_mut().set_attribute(record, "op-digest", "f2317cad3d54cec5d7d7aa7d0bf35cf8");
    }
    cib
}

#[test]
fn a_migration_in_progress_counts_as_complete() {
    let ban = |host: u8| {
        format!(r#"<rsc_location id="not-{host}" rsc="vm1" node="host{host}" score="-INFINITY"/>"#)
    };
    let stages: [&[(usize, &str, bool)]; 3] = [
        &[(1, "migrate_to", true)],
        &[(1, "migrate_to", false), (2, "migrate_from", true)],
        &[(1, "migrate_to", false), (2, "migrate_from", false), (1, "stop", true)],
    ];
    for records in stages {
        let with =
            |constraints: &str| preview(&migrating("", records), &migrating(constraints, records), NOW);
        assert_eq!(with(&ban(1)).consequences, [], "{records:?}");
        let onwards = with(&format!("{}{}", ban(1), ban(2)));
        assert_eq!(consequence_lines(&onwards), ["Migrate vm1 from host2 to host3"], "{records:?}");
    }
}
