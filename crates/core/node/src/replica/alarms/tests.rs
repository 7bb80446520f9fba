//! Tests how alarms are raised, merged and ended.

use hafen_cib::Cib;
use hafen_protocol::HostId;
use hafen_protocol::message::{HostStatus, Lineage, OperationRecord, ResourceHistory};

use super::*;

fn started(resource: &str, at: u64) -> HostStatus {
    let record = OperationRecord {
        operation_key: format!("{resource}_start_0"),
        task: "start".into(),
        interval_ms: 0,
        transition_key: "1:1:0:uuid".into(),
        call_id: 1,
        rc: 0,
        op_status: 0,
        last_rc_change: at,
        exec_time_ms: 0,
        queue_time_ms: 0,
        exit_reason: String::new(),
        output: String::new(),
        op_digest: String::new(),
        restart: None,
        migration: None,
        on_node: String::new(),
    };
    let operations = BTreeMap::from([(format!("{resource}_last_0"), record)]);
    let history = ResourceHistory { operations, ..ResourceHistory::default() };
    let resources = BTreeMap::from([(resource.to_owned(), history.into())]);
    HostStatus { resources, ..HostStatus::default() }
}

/// Returns two hosts that both report having started the resource.
fn both_run(resource: &str, state: HostState) -> Replica {
    both_run_with(resource, state, "")
}

/// Like `both_run`, with an additional section in the configuration.
fn both_run_with(resource: &str, state: HostState, section: &str) -> Replica {
    let hosts = (1..=2).map(|host| (HostId(host), format!("host{host}"))).collect();
    let primitive = |id: &str, class: &str| format!("<primitive id=\"{id}\" class=\"{class}\" type=\"t\"/>");
    let unique = "<meta_attributes id=\"m\"><nvpair id=\"u\" name=\"globally-unique\" value=\"true\"/></meta_attributes>";
    let cib = Cib::parse(&format!(
        "<cib><configuration>{section}<resources>{}{}<clone id=\"c\">{}</clone><clone id=\"d\">{unique}<group id=\"g\">{}</group>\
         </clone></resources></configuration><status/></cib>",
        primitive("vm", "ocf"),
        primitive("switch", "stonith"),
        primitive("ping", "ocf"),
        primitive("address", "ocf"),
    ))
    .expect("a CIB");
    let mut replica = Replica::new(cib, Lineage::default(), &hosts);
    for (host, record) in &mut replica.hosts {
        record.set_state(state.clone());
        record.status = started(resource, 100 + u64::from(host.0));
    }
    replica
}

/// Simulates probes that find the resource running on both hosts.
fn probed_again(replica: &mut Replica, resource: &str) -> Vec<Alarm> {
    (1..=2).for_each(|host| replica.history_erased(HostId(host), resource));
    replica.hosts.values_mut().for_each(|record| record.status = started(resource, 120));
    replica.find_double(resource, Some(120)).into_iter().collect()
}

fn acknowledged(resource: &str) -> Acknowledgement {
    let alarms = BTreeSet::from([resource.to_owned()]);
    Acknowledgement { alarms, origin: "alice".into(), wall_ms: 200_000, ..Acknowledgement::default() }
}

#[test]
fn what_must_run_once_and_runs_twice_is_an_alarm_until_it_is_acknowledged() {
    let mut replica = both_run("vm", HostState::Member);
    assert_eq!(replica.find_doubles(), [], "it is only remembered");
    let possible_doubles: Vec<_> =
        replica.possible_doubles().map(|(host, resource, can)| (host.0, resource.to_owned(), can)).collect();
    assert_eq!(possible_doubles, [(1, "vm".to_owned(), true), (2, "vm".to_owned(), true)]);
    assert_eq!(replica.find_double("vm", Some(110)), None, "nobody has looked");
    let found = probed_again(&mut replica, "vm");
    let [alarm] = &found[..] else { panic!("{found:?}") };
    assert_eq!((alarm.resource.as_str(), alarm.since, alarm.hosts.len()), ("vm", 102, 2));
    assert!(replica.find_doubles().is_empty(), "it is reported once");
    replica.hosts.get_mut(&HostId(1)).expect("host1").status = HostStatus::default();
    assert_eq!(replica.find_double("vm", Some(150)), None);
    assert_eq!((replica.alarms[0].until, &replica.alarms[0].acknowledged), (Some(150), &None));
    replica.acknowledge(&acknowledged("other"));
    assert_eq!(replica.alarms[0].acknowledged, None);
    replica.acknowledge(&acknowledged("vm"));
    assert_eq!(replica.alarms[0].acknowledged, Some((200, "alice".into())));
    replica.hosts.get_mut(&HostId(1)).expect("host1").status = started("vm", 300);
    assert!(replica.find_double("vm", Some(300)).is_some(), "it happened again");
}

#[test]
fn what_may_run_on_many_hosts_and_what_is_only_remembered_is_none() {
    let possible_doubles = |resource: &str, state: HostState| {
        let mut replica = both_run(resource, state);
        assert_eq!(replica.find_doubles(), [], "{resource}");
        replica.possible_doubles().count()
    };
    assert_eq!(possible_doubles("address:0", HostState::Member), 2);
    for resource in ["ping", "ping:0", "switch", "gone"] {
        assert_eq!(possible_doubles(resource, HostState::Member), 0, "{resource}");
    }
    assert_eq!(possible_doubles("vm", HostState::Unclean { cause: String::new() }), 0);
}

#[test]
fn no_host_is_made_to_forget_where_nothing_would_find_the_resource_again() {
    let unprobed = [
        "<crm_config><cluster_property_set id=\"o\"><nvpair id=\"p\" name=\"enable-startup-probes\" value=\"false\"/>\
         </cluster_property_set></crm_config>",
        "<constraints><rsc_location id=\"l\" rsc=\"vm\" node=\"host1\" score=\"0\" resource-discovery=\"never\"/></constraints>",
        "<constraints><rsc_location id=\"l\" rsc=\"vm\" node=\"host1\" score=\"0\" resource-discovery=\"exclusive\"/>\
         </constraints>",
    ];
    for section in unprobed {
        let mut replica = both_run_with("vm", HostState::Member, section);
        assert_eq!(replica.find_doubles().len(), 1, "{section}");
        assert_eq!(replica.possible_doubles().count(), 0, "{section}");
    }
}

#[test]
fn an_alarm_that_was_acknowledged_anywhere_stays_so() {
    let mut one = both_run("vm", HostState::Member);
    one.find_doubles();
    probed_again(&mut one, "vm");
    let open = one.alarms.clone();
    one.acknowledge(&acknowledged("vm"));
    let seen_to = one.alarms.clone();
    for (first, second) in [(&open, &seen_to), (&seen_to, &open)] {
        let hello =
            |alarms: &Vec<Alarm>| Hello { alarms: alarms.clone(), ..super::super::tests::sample_hello() };
        let member = |host| MemberId { host: HostId(host), incarnation: hafen_protocol::Incarnation(1) };
        let mut replica = both_run("vm", HostState::Member);
        replica.take_alarms(&BTreeMap::from([(member(1), hello(first)), (member(2), hello(second))]));
        assert_eq!(replica.alarms, seen_to);
        assert!(replica.find_doubles().is_empty(), "the same is not reported again");
        assert_eq!(replica.possible_doubles().count(), 0);
    }
}

/// Records a result of the recurring monitor of `vm` on host1.
fn monitored(replica: &mut Replica, rc: i32, at: u64) {
    let status = &mut replica.hosts.get_mut(&HostId(1)).expect("host1").status;
    let history = status.resources.get_mut("vm").expect("a history");
    let start = history.operations["vm_last_0"].clone();
    let record = OperationRecord {
        task: "monitor".into(),
        interval_ms: 10_000,
        call_id: 2,
        rc,
        last_rc_change: at,
        ..start
    };
    let id = if rc == 0 { "vm_monitor_10000" } else { "vm_last_failure_0" };
    history.operations.insert(id.to_owned(), record);
}

#[test]
fn a_failed_monitor_neither_raises_nor_ends_an_alarm() {
    let mut replica = both_run("vm", HostState::Member);
    for (rc, at) in [(7, 110), (1, 120)] {
        monitored(&mut replica, rc, at);
        assert_eq!(replica.find_double("vm", Some(at)), None, "exit status {rc}");
    }
    monitored(&mut replica, 0, 130);
    assert!(replica.find_double("vm", Some(130)).is_some());
    for (rc, at, until) in [(1, 140, None), (7, 150, Some(150)), (1, 160, Some(150))] {
        monitored(&mut replica, rc, at);
        assert_eq!(replica.find_double("vm", Some(at)), None);
        assert_eq!(replica.alarms[0].until, until, "at {at}");
    }
}
