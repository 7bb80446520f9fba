use super::*;

const SOURCE: &str = r#"<cib crm_feature_set="3.20.0" validate-with="pacemaker-3.10" epoch="1" num_updates="0" admin_epoch="0" have-quorum="1"><configuration>
<crm_config><cluster_property_set id="p"><nvpair id="s" name="stonith-enabled" value="true"/></cluster_property_set></crm_config>
<nodes><node id="1" uname="host1"/><node id="2" uname="host2"/></nodes>
<resources><primitive id="pdu" class="stonith" type="fence_x"><instance_attributes id="i"><nvpair id="l" name="pcmk_host_list" value="host1 host2"/>
<nvpair id="d" name="pcmk_delay_base" value="host1:4s"/><nvpair id="t" name="pcmk_reboot_timeout" value="30s"/></instance_attributes></primitive>
<primitive id="disk" class="ocf" provider="pacemaker" type="Dummy"/><primitive id="vm1" class="ocf" provider="pacemaker" type="Dummy">
<operations><op id="o" name="start" interval="0" timeout="90s"/></operations></primitive>
<primitive id="alone" class="ocf" provider="pacemaker" type="Dummy"/></resources>
<constraints><rsc_order id="order" first="disk" then="vm1"/></constraints></configuration>
<status><node_state id="1" uname="host1" in_ccm="true" crmd="online" join="member" expected="member"><lrm id="1"><lrm_resources>
<lrm_resource id="disk" class="ocf" provider="pacemaker" type="Dummy"><lrm_rsc_op id="disk_last_0" operation="start" call-id="3" rc-code="0" op-status="0" interval="0" exec-time="1500" transition-key="1:1:0:0a0a0a0a-0000-4000-8000-000000000000"/></lrm_resource>
<lrm_resource id="vm1" class="ocf" provider="pacemaker" type="Dummy"><lrm_rsc_op id="vm1_last_0" operation="start" call-id="4" rc-code="0" op-status="0" interval="0" exec-time="700" transition-key="1:1:0:0a0a0a0a-0000-4000-8000-000000000000"/></lrm_resource>
<lrm_resource id="alone" class="ocf" provider="pacemaker" type="Dummy"><lrm_rsc_op id="alone_last_0" operation="start" call-id="5" rc-code="0" op-status="0" interval="0" exec-time="10" transition-key="1:1:0:0a0a0a0a-0000-4000-8000-000000000000"/></lrm_resource>
</lrm_resources></lrm></node_state>
<node_state id="2" uname="host2" in_ccm="true" crmd="online" join="member" expected="member"><lrm id="2"><lrm_resources>
<lrm_resource id="disk" class="ocf" provider="pacemaker" type="Dummy"><lrm_rsc_op id="disk_last_0" operation="monitor" call-id="3" rc-code="7" op-status="0" interval="0" transition-key="1:1:7:0a0a0a0a-0000-4000-8000-000000000000"/></lrm_resource>
<lrm_resource id="vm1" class="ocf" provider="pacemaker" type="Dummy"><lrm_rsc_op id="vm1_last_0" operation="monitor" call-id="4" rc-code="7" op-status="0" interval="0" transition-key="1:1:7:0a0a0a0a-0000-4000-8000-000000000000"/></lrm_resource>
<lrm_resource id="alone" class="ocf" provider="pacemaker" type="Dummy"><lrm_rsc_op id="alone_last_0" operation="monitor" call-id="5" rc-code="7" op-status="0" interval="0" transition-key="1:1:7:0a0a0a0a-0000-4000-8000-000000000000"/></lrm_resource>
<lrm_resource id="pdu" class="stonith" type="fence_x"><lrm_rsc_op id="pdu_last_0" operation="start" call-id="2" rc-code="0" op-status="0" interval="0" exec-time="5" transition-key="1:1:0:0a0a0a0a-0000-4000-8000-000000000000"/></lrm_resource>
</lrm_resources></lrm></node_state></status></cib>"#;

fn timings() -> Timings {
    Timings { token_ms: 1000, consensus_ms: 1200, ..Timings::default() }
}

fn of(source: &str, timings: &Timings) -> Budget {
    budget(&Cib::parse(source).expect("a CIB"), 1_700_000_000, "host1", timings).expect("a host")
}

#[test]
fn the_longest_chain_is_the_time() {
    let budget = of(SOURCE, &timings());
    assert_eq!(budget.gaps, Vec::<String>::new());
    let names: Vec<&str> = budget.recoveries.iter().map(|recovery| recovery.resource.as_str()).collect();
    assert_eq!(names, ["vm1", "disk", "alone"], "{budget:#?}");
    let longest = budget.longest().expect("a recovery");
    // Expected: 1 s + 1.2 s for detection, 4 s of delay, 30 s for the device, then the measured starts of the disk and the VM.
    assert_eq!(longest.expected.total_ms, 1000 + 1200 + 4000 + 30_000 + 1500 + 700);
    assert_eq!(longest.worst.total_ms, 1000 + 1200 + 4000 + 30_000 + 20_000 + 90_000);
    assert_eq!(longest.host, "host2");
    let largest = longest.expected.largest().expect("a part");
    assert_eq!((largest.kind, largest.what.as_str()), (RecoveryStepKind::Fencing, "pdu"));
    assert!(largest.setting.contains("pcmk_reboot_timeout of pdu"), "{largest:?}");
    assert_eq!(longest.worst.largest().expect("a part").what, "start of vm1");
    let alone = &budget.recoveries[2];
    assert_eq!(alone.expected.total_ms, 1000 + 1200 + 4000 + 30_000 + 10, "it waits for no other resource");
}

#[test]
fn the_lease_counts_from_the_death_of_the_host_and_comes_after_devices() {
    let timings = Timings { lease_ms: Some(34_000), ..timings() };
    let alone = of(&SOURCE.replace(r#"value="host1 host2""#, r#"value="host2""#), &timings);
    assert_eq!(alone.gaps, Vec::<String>::new());
    assert_eq!(alone.longest().expect("a recovery").expected.total_ms, 34_000 + 1500 + 700);
    let with_device = of(SOURCE, &timings);
    let longest = with_device.longest().expect("a recovery");
    assert_eq!(longest.expected.total_ms, 1000 + 1200 + 4000 + 30_000 + 1500 + 700);
    assert_eq!(longest.worst.total_ms, 1000 + 1200 + 4000 + 30_000 + 34_000 + 20_000 + 90_000);
}

#[test]
fn a_topology_can_put_the_lease_before_a_device() {
    let devices = |first: &str, second: &str| {
        let topology = format!(
            r#"</constraints><fencing-topology><fencing-level id="l1" index="1" target="host1" devices="{first}"/>
<fencing-level id="l2" index="2" target="host1" devices="{second}"/></fencing-topology>"#
        );
        let mut cib = Cib::parse(&SOURCE.replace("</constraints>", &topology)).expect("a CIB");
        cib.set_property("lease-disk", "/dev/l");
        cib.set_property("lease-secret", "01");
        cib.set_lease_activation(Some(hafen_cib::views::LeaseActivation::Active(1)));
        levels_for(&cib, "host1").len()
    };
    assert_eq!((devices("lease", "pdu"), devices("pdu", "lease")), (0, 1));
}

#[test]
fn what_was_seen_counts_more_than_what_is_allowed() {
    let mut timings = timings();
    timings.fencing_seen_ms.insert("host1".into(), 6000);
    let budget = of(SOURCE, &timings);
    let longest = budget.longest().expect("a recovery");
    assert_eq!(longest.expected.total_ms, 1000 + 1200 + 6000 + 1500 + 700);
    assert!(longest.expected.parts.iter().any(|part| part.kind == RecoveryStepKind::Fencing && part.seen));
    assert_eq!(longest.worst.total_ms, 1000 + 1200 + 4000 + 30_000 + 20_000 + 90_000);
}

fn tested(notice_ms: Option<u64>, fence_ms: u64) -> Timings {
    let mut timings = timings();
    let failover = TestedFailover { at_ms: 7, notice_ms, fence_ms, is_repeated: false };
    timings.tested.failovers.insert("host1".into(), failover);
    timings
}

#[test]
fn a_selftest_changes_the_expected_time_and_never_shortens_the_worst() {
    let totals = |source: &str, timings: &Timings| {
        let budget = of(source, timings);
        budget.longest().map(|one| (one.expected.total_ms, one.worst.total_ms)).expect("a recovery")
    };
    let worst_ms = totals(SOURCE, &timings()).1;
    assert_eq!(totals(SOURCE, &tested(Some(1900), 5000)), (1900 + 5000 + 1500 + 700, worst_ms));
    assert_eq!(totals(SOURCE, &tested(None, 5000)), (2200 + 5000 + 1500 + 700, worst_ms));
    assert_eq!(
        totals(SOURCE, &tested(Some(900_000), 5000)),
        (907_200, 907_200),
        "slower than the settings allow"
    );
    let budget = of(SOURCE, &tested(Some(1900), 5000));
    let dates: Vec<_> = budget.recoveries[0].expected.parts.iter().map(|part| part.tested_at_ms).collect();
    assert_eq!(dates, [Some(7), Some(7), None, None]);

    let by_lease = SOURCE.replace(r#"value="host1 host2""#, r#"value="host2""#);
    let with_lease = |timings| totals(&by_lease, &Timings { lease_ms: Some(34_000), ..timings });
    assert_eq!(with_lease(tested(Some(1900), 29_000)), (1900 + 29_000 + 1500 + 700, with_lease(timings()).1));
}

#[test]
fn the_test_vm_stands_in_only_for_a_vm_without_a_start_of_its_own() {
    let migrated =
        SOURCE.replace(r#"id="vm1_last_0" operation="start""#, r#"id="vm1_last_0" operation="migrate_from""#);
    let start = |source: &str, host: &str, vm: &str| {
        let mut timings = timings();
        timings.tested.starts.insert(host.into(), TestedStart { at_ms: 7, duration_ms: 300 });
        timings.tested.vms.insert(vm.into());
        let budget = of(source, &timings);
        let longest = budget.longest().expect("a recovery");
        [&longest.expected, &longest.worst].map(|path| path.parts.last().expect("a start").duration_ms)
    };
    assert_eq!(start(&migrated, "host2", "vm1"), [300, 90_000]);
    assert_eq!(start(SOURCE, "host2", "vm1"), [700, 90_000]);
    assert_eq!(start(&migrated, "host1", "vm1"), [90_000, 90_000]);
    assert_eq!(start(&migrated, "host2", "other"), [90_000, 90_000]);
}

#[test]
fn a_measured_start_outlasts_a_migration() {
    let migrated =
        SOURCE.replace(r#"id="vm1_last_0" operation="start""#, r#"id="vm1_last_0" operation="migrate_from""#);
    let start = |timings: &Timings| {
        let budget = of(&migrated, timings);
        let part = budget.longest().and_then(|longest| longest.expected.parts.last()).expect("a start");
        (part.duration_ms, part.seen)
    };
    assert_eq!(start(&timings()), (90_000, false));
    assert_eq!(start(&Timings { start_seen_ms: [("vm1".to_owned(), 800)].into(), ..timings() }), (800, true));
}

#[test]
fn a_watchdog_that_resets_too_late_is_a_gap() {
    let two_hosts = |value: &str| {
        let pair = format!(
            "<nvpair id=\"w\" name=\"stonith-watchdog-timeout\" value=\"{value}\"/></cluster_property_set>"
        );
        SOURCE.replace("</cluster_property_set>", &pair).replace("value=\"host1 host2\"", "value=\"none\"")
    };
    let third = "<node id=\"3\" uname=\"host3\"/></nodes>";
    let watchdog = |value: &str| two_hosts(value).replace("</nodes>", third);
    let gaps = of(&two_hosts("40s"), &timings()).gaps;
    assert!(gaps.len() == 1 && gaps[0].contains("a watchdog alone does not fence"), "{gaps:?}");
    let late = Timings { quorum_known_ms: 33_000, ..timings() };
    assert_eq!(of(&watchdog("40s"), &timings()).gaps, Vec::<String>::new());
    let budget = of(&watchdog("40s"), &late);
    assert!(budget.gaps[0].contains("set it to 78s (at least 59s)"), "{:?}", budget.gaps);
    assert_eq!(of(&watchdog("59s"), &late).gaps, Vec::<String>::new());
}

#[test]
fn gaps_are_named() {
    let unlisted = SOURCE.replace("host1 host2", "host2");
    assert!(of(&unlisted, &timings()).gaps[0].contains("no fence device targets host1"));
    let off =
        SOURCE.replace(r#"name="stonith-enabled" value="true""#, r#"name="stonith-enabled" value="false""#);
    let budget = of(&off, &timings());
    assert!(budget.gaps[0].contains("switched off"), "{budget:#?}");
    assert_eq!(budget.longest().expect("a recovery").expected.total_ms, 1000 + 1200 + 1500 + 700);
    assert!(super::budget(&Cib::parse(SOURCE).expect("a CIB"), 0, "nobody", &timings()).is_none());
}

#[test]
fn levels_are_tried_one_after_the_other() {
    let topology = r#"</constraints><fencing-topology><fencing-level id="l2" index="2" target="host1" devices="pdu"/>
<fencing-level id="l1" index="1" target="host1" devices="bmc"/></fencing-topology>"#;
    let bmc = r#"<primitive id="bmc" class="stonith" type="fence_y"/><primitive id="disk""#;
    let source = SOURCE.replace("</constraints>", topology).replace(r#"<primitive id="disk""#, bmc);
    let budget = of(&source, &timings());
    let longest = budget.longest().expect("a recovery");
    assert_eq!(longest.expected.total_ms, 2200 + 60_000 + 1500 + 700, "the first level is expected to do it");
    assert_eq!(longest.worst.total_ms, 2200 + 60_000 + 4000 + 30_000 + 110_000);
}
