use hafen_api::ChangeRecord;
use hafen_api::tasks::{Subject, Task, TaskId, TaskKind, TaskState};
use hafen_cib::acl::tokens;
use hafen_cib::{Cib, Patchset};

use super::*;
use crate::Proposal;

const MOVE: &str = r#"<rsc_location id="cli-prefer-web" rsc="web" node="host2" score="INFINITY"/>"#;
const APART: &str = r#"<rsc_colocation id="apart" rsc="web" with-rsc="db" score="-INFINITY"/>"#;

/// A configuration with the target role of `web`, the standby of `host2`, and constraints.
fn cib(epoch: usize, (role, standby, constraints): (&str, &str, &str)) -> Cib {
    let xml = format!(
        r#"<cib admin_epoch="0" epoch="{epoch}" num_updates="0"><configuration><crm_config/>
        <nodes><node id="2" uname="host2"><instance_attributes id="n"><nvpair id="s" name="standby" value="{standby}"/></instance_attributes></node></nodes>
        <resources><primitive id="web" class="ocf" provider="hafen" type="libvirt">
        <meta_attributes id="m"><nvpair id="r" name="target-role" value="{role}"/></meta_attributes></primitive></resources>
        <constraints>{constraints}</constraints></configuration></cib>"#
    );
    let mut cib = Cib::parse(&xml).expect("a CIB");
    cib.refresh_digest();
    cib
}

/// Lets `demo` change the configuration at these seconds. The first change leads to 0.2.0.
fn configure(world: &mut World, steps: &[(u64, (&str, &str, &str))]) {
    let (mut present, mut records) = (cib(1, ("Started", "off", "")), Vec::new());
    for (index, &(second, state)) in steps.iter().enumerate() {
        let next = cib(index + 2, state);
        let (version, undo) =
            (next.version().to_string(), Some(Patchset::diff(&next, &present).to_xml_compact()));
        world.all(second, changed(&version));
        records.insert(
            0,
            ChangeRecord { version, origin: "demo: console at 127.0.0.1".into(), wall_ms: at(second), undo },
        );
        present = next;
        world.facts.changes = changes::describe(&records, present.clone(), &world.facts.changes);
    }
    assert_eq!(
        world.facts.changes,
        changes::describe(&records, present.clone(), &[]),
        "step by step or at once"
    );
    world.facts.disabled = changes::disabled(&present);
}

fn task(kind: TaskKind, title: &str, state: TaskState, seconds: [u64; 2]) -> Task {
    Task {
        id: TaskId(7),
        kind,
        title: title.into(),
        user: "demo".into(),
        origin: "demo: console at 127.0.0.1".into(),
        subjects: [Subject::Resource("web".into())].into(),
        state,
        is_cancel_requested: state == TaskState::Cancelled,
        created_ms: at(seconds[0]),
        ended_ms: Some(at(seconds[1])),
        ..Task::default()
    }
}

/// The entries after the first start, newest first.
fn entries(world: &World, tasks: &[Task]) -> Vec<ActivityEntry> {
    let mut entries = world.timeline().activity(&world.facts.changes, tasks);
    entries.retain(|entry| entry.at_ms >= at(1));
    entries
}

fn texts(entries: &[ActivityEntry]) -> Vec<&str> {
    entries.iter().map(|entry| entry.text.as_str()).collect()
}

#[test]
fn a_change_says_what_it_did_and_its_undo_says_the_opposite() {
    let mut world = World::new(3, &[("web", "host1")]);
    configure(
        &mut world,
        &[(10, ("Started", "off", APART)), (20, ("Stopped", "on", APART)), (30, ("Started", "off", APART))],
    );
    world.log("23", 40, changed("0.9.0"));
    let entries = entries(&world, &[]);
    let expected = [
        "demo changed the configuration",
        "demo ended the standby of host2 and started web",
        "demo put host2 into standby and stopped web",
        "demo added the rule \"web apart from db\"",
    ];
    assert_eq!(texts(&entries), expected);
    assert_eq!((&entries[0].undo, &entries[0].version), (&None, &None), "this host has no record of it");
    assert_eq!(entries[3].undo, Some(Proposal::Undo { version: "0.2.0".into() }));
}

#[test]
fn a_change_of_a_token_names_it_and_has_no_undo() {
    let mut world = World::new(3, &[("web", "host1")]);
    let mut before = cib(1, ("Started", "off", ""));
    let steps: [(&[(&str, &str)], &str); 4] = [
        (&[("ci", "x")], "demo created the API token ci"),
        (&[("ci", "x"), ("backup", "y")], "demo created the API token backup"),
        (&[("backup", "y")], "demo revoked the API token ci"),
        (&[], "demo revoked the API token backup"),
    ];
    for (records, text) in steps {
        let mut after = before.clone();
        tokens::store(&mut after, records);
        let (user, parts) = (Some("demo".to_owned()), changes::parts(&before, &after));
        world.facts.changes =
            vec![DescribedChange { at_ms: at(10), user, parts, ..DescribedChange::default() }];
        let entries = entries(&world, &[]);
        assert_eq!(texts(&entries), [text]);
        assert_eq!(entries[0].undo, None);
        before = after;
    }
}

#[test]
fn a_move_is_one_entry_and_its_undo_is_the_move_back() {
    let mut world = World::new(3, &[("web", "host1")]);
    configure(&mut world, &[(10, ("Started", "off", MOVE)), (16, ("Started", "off", ""))]);
    world.all(13, done("migrate_to", "web", "host1"));
    world.all(14, done("migrate_from", "web", "host2"));
    world.all(15, done("stop", "web", "host1"));
    let tasks = [task(TaskKind::Migrate, "Migrate web to host2", TaskState::Succeeded, [11, 17])];
    let back = Some(Proposal::Move { resource: "web".into(), host: "host1".into(), until: None });
    // The cluster forgets old tasks, and the crm shell moves without one.
    for tasks in [&tasks[..], &[]] {
        let mut entries = entries(&world, tasks);
        entries.retain(|entry| !entry.is_minor);
        assert_eq!(texts(&entries), ["web migrated live from host1 to host2"]);
        let ActivityEntry { user, result, took_ms, undo, .. } = entries.remove(0);
        assert_eq!(
            (user.as_deref(), result, took_ms),
            (Some("demo"), Some(TaskState::Succeeded), Some(2000))
        );
        assert_eq!(undo, back);
    }
    world.all(50, done("stop", "web", "host2"));
    assert!(entries(&world, &tasks).iter().all(|entry| entry.undo.is_none()), "it no longer runs there");
}

#[test]
fn a_cancelled_migration_is_not_shown_as_failed() {
    let mut world = World::new(3, &[("web", "host1")]);
    configure(&mut world, &[(10, ("Started", "off", MOVE)), (12, ("Started", "off", ""))]);
    world.all(
        13,
        Event { reason: Some("operation aborted".into()), ..failed("migrate_to", "web", "host1", 1) },
    );
    world.all(14, done("migrate_abort", "web", "host1"));
    for (state, text, tone) in [
        (TaskState::Cancelled, "The migration of web from host1 was cancelled", Tone::Neutral),
        (TaskState::Failed, "The migration of web from host1 failed", Tone::Bad),
    ] {
        let entries = entries(&world, &[task(TaskKind::Migrate, "Migrate web to host2", state, [11, 15])]);
        assert_eq!(texts(&entries), [text]);
        assert_eq!((entries[0].result, entries[0].tone), (Some(state), tone));
    }
    assert_eq!(world.timeline().incidents, [], "web kept running");
}

#[test]
fn a_task_has_its_user_result_and_duration_and_stands_for_its_change() {
    let mut world = World::new(3, &[("web", "host1")]);
    configure(&mut world, &[(11, ("Stopped", "off", ""))]);
    world.all(14, done("stop", "web", "host1"));
    let entries = entries(&world, &[task(TaskKind::Power, "Shut down web", TaskState::Succeeded, [10, 15])]);
    assert_eq!(texts(&entries), ["web stopped on host1", "Shut down web"]);
    let ActivityEntry { user, result, took_ms, version, .. } = &entries[1];
    assert_eq!((user.as_deref(), *result, *took_ms), (Some("demo"), Some(TaskState::Succeeded), Some(5000)));
    assert_eq!(version.as_deref(), Some("0.2.0"));
}

#[test]
fn the_downtime_of_a_failed_vm_ends_when_it_is_stopped_on_purpose() {
    let mut world = World::new(3, &[("web", "host1")]);
    world.all(100, crashed("web", "host1"));
    configure(&mut world, &[(160, ("Stopped", "off", "")), (900, ("Started", "off", ""))]);
    world.all(901, done("start", "web", "host1"));
    let vm = world.incident().summary.vms.remove(0);
    assert_eq!((vm.state, vm.down_ms), (OutageState::Stopped, Some(60_000)));
}

#[test]
fn the_events_of_a_vm_include_the_failure_of_its_host() {
    let mut world = World::new(3, &[("web", "host2")]);
    world.log("13", 100, lost("host2"));
    world.log("13", 103, fenced("host2"));
    world.log("13", 108, done("start", "web", "host1"));
    let mut entries = entries(&world, &[]);
    entries.retain(|entry| entry.names.iter().any(|name| name == "web") && entry.incident.is_some());
    assert_eq!(texts(&entries), ["web started on host1", "host2 was fenced", "host2 stopped responding"]);
}

#[test]
fn a_forced_power_off_is_no_incident() {
    let mut world = World::new(3, &[("web", "host1")]);
    configure(&mut world, &[(100, ("Stopped", "off", ""))]);
    world.all(101, crashed("web", "host1"));
    world.all(102, done("stop", "web", "host1"));
    let timeline = world.timeline();
    assert_eq!((timeline.incidents.len(), timeline.availability("web").percent), (0, Some(100.0)));
}
