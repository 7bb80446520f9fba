use super::*;
use crate::forecast::tests::{cluster, dummy};

const NOW: u64 = 1_700_000_000;

/// A cluster of three hosts with a fence device, `power`, and these properties.
fn with(properties: &[(&str, &str)]) -> Cib {
    let mut cib = cluster(&dummy("vm1"), "", "", &[("vm1", "host1")]);
    for (name, value) in properties {
        cib.set_property(name, value);
    }
    cib
}

fn set_meta(cib: &mut Cib, resource: &str, name: &str, value: &str) {
    let node = cib.document().by_id(resource).expect("a resource").node();
    cib.set_pair(node, "meta_attributes", &format!("{resource}-m"), name, value);
}

fn set_attribute(cib: &mut Cib, host: &str, name: &str, value: &str) {
    let node = cib.configured_node(host).expect("a host").element().node();
    cib.set_pair(node, "instance_attributes", &format!("{host}-i"), name, value);
}

#[test]
fn a_healthy_cluster_has_no_gap() {
    assert_eq!(protection(&with(&[]), NOW), []);
}

#[test]
fn disarmed_watchdogs_are_armed_with_the_end_of_maintenance_mode() {
    let gaps = protection(&with(&[("maintenance-mode", "true"), ("hafen-disarmed", "34s")]), NOW);
    assert_eq!((gaps[0].fix.as_str(), &gaps[0].remedy), ("End it with `hafen fence arm`", &None));
}

#[test]
fn a_lease_protects_once_it_counts() {
    let mut cib = with(&[("lease-disk", "/dev/l"), ("lease-secret", "01")]);
    assert!(cib.delete_id("power"));
    let is_off = |cib: &Cib| protection(cib, NOW).iter().any(|gap| gap.prevents_fencing("host1"));
    cib.set_lease_activation(Some(hafen_cib::views::LeaseActivation::Starting(1)));
    assert!(is_off(&cib));
    cib.set_lease_activation(Some(hafen_cib::views::LeaseActivation::Active(1)));
    assert!(!is_off(&cib));
}

#[test]
fn properties_that_disable_protection_are_reported_with_a_fix() {
    /// Properties, the expected severity, and substrings of the problem and the fix.
    type Case = (&'static [(&'static str, &'static str)], GapSeverity, &'static str, &'static str);
    let cases: [Case; 7] = [
        (
            &[("maintenance-mode", "true")],
            GapSeverity::Off,
            "maintenance mode is on",
            "maintenance-mode=false",
        ),
        (
            &[("stop-all-resources", "yes")],
            GapSeverity::Off,
            "stop-all-resources",
            "stop-all-resources=false",
        ),
        (&[("stonith-enabled", "off")], GapSeverity::Off, "fencing is off", "stonith-enabled=true"),
        (
            &[("no-quorum-policy", "ignore")],
            GapSeverity::Weak,
            "no-quorum-policy is ignore",
            "no-quorum-policy=stop",
        ),
        (
            &[("startup-fencing", "false")],
            GapSeverity::Weak,
            "startup-fencing is false",
            "startup-fencing=true",
        ),
        (
            &[("enable-startup-probes", "false")],
            GapSeverity::Weak,
            "a second time",
            "enable-startup-probes=true",
        ),
        (
            &[("no-quorum-policy", "ignore"), ("stonith-enabled", "false")],
            GapSeverity::Off,
            "all run everything",
            "no-quorum-policy=stop",
        ),
    ];
    for (properties, extent, what, fix) in cases {
        let gaps = protection(&with(properties), NOW);
        let found = gaps.iter().find(|gap| gap.what.contains(what));
        let found = found.unwrap_or_else(|| panic!("{what}: {gaps:#?}"));
        assert!(found.extent == extent && found.fix.contains(fix), "{what}: {gaps:#?}");
        assert_eq!(gaps.len(), properties.len(), "{what}: {gaps:#?}");
    }
}

#[test]
fn maintenance_mode_does_not_end_before_stopped_hosts_are_back() {
    let mut cib = with(&[("maintenance-mode", "true")]);
    let states = cib.document().root().descendants().filter(|element| element.name() == "node_state");
    let host2 = states.filter(|state| state.attribute("uname") == Some("host2")).map(|state| state.node());
    let host2 = host2.last().expect("a state");
    for (name, value) in [("in_ccm", "false"), ("crmd", "offline"), ("join", "down"), ("expected", "member")]
    {
        cib.document_mut().set_attribute(host2, name, value);
    }
    let gaps = protection(&cib, NOW);
    assert!(gaps[0].fix.starts_with("First start Corosync and hafen on host2 again"), "{gaps:#?}");
}

#[test]
fn a_device_that_is_stopped_or_fails_fences_nobody() {
    let mut cib = with(&[]);
    set_meta(&mut cib, "power", "target-role", "Stopped");
    let gaps = protection(&cib, NOW);
    assert!(gaps.len() == 1 && gaps[0].extent == GapSeverity::Off, "{gaps:#?}");
    assert!(gaps[0].what.starts_with("the fence device power is stopped: what host1, host2 and host3 run"));
    assert!(gaps[0].fix.contains("hafen crm resource start power"), "{gaps:#?}");

    let failed = r#"<lrm_resources><lrm_resource id="power" class="stonith" type="fence_x"><lrm_rsc_op id="power_last_failure_0" operation_key="power_start_0" operation="start" call-id="9" rc-code="1" op-status="2" interval="0" transition-key="1:1:0:0a0a0a0a-0000-4000-8000-000000000000"/></lrm_resource>"#;
    let xml = with(&[]).to_xml().replace("<lrm_resources>", failed);
    let gaps = protection(&Cib::parse(&xml).expect("a CIB"), NOW);
    assert!(gaps.len() == 1 && gaps[0].extent == GapSeverity::Off, "{gaps:#?}");
    assert!(gaps[0].what.starts_with("the fence device power fails (start on host"), "{gaps:#?}");
    assert!(gaps[0].what.contains("Timed out") && gaps[0].fix.contains("hafen fence drill"), "{gaps:#?}");
}

#[test]
fn a_stopped_device_beside_one_that_works_is_a_lesser_gap() {
    let spare = r#"<primitive id="spare" class="stonith" type="fence_y"/>"#;
    let mut cib = cluster(spare, "", "", &[]);
    set_meta(&mut cib, "spare", "target-role", "Stopped");
    let gaps = protection(&cib, NOW);
    assert!(gaps.len() == 1 && gaps[0].extent == GapSeverity::Part, "{gaps:#?}");
    assert!(gaps[0].what.contains("spare is stopped"), "{gaps:#?}");
}

#[test]
fn hosts_without_a_device_are_named() {
    let mut cib = with(&[]);
    let power = cib.document().by_id("power").expect("a device").node();
    cib.set_pair(power, "instance_attributes", "power-i", "pcmk_host_list", "host1 host2");
    let gaps = protection(&cib, NOW);
    assert!(gaps.len() == 1 && gaps[0].what.starts_with("no device can fence host3"), "{gaps:#?}");
    assert!(gaps[0].fix.contains("hafen fence add AGENT --target host3"), "{gaps:#?}");
    // Watchdog fencing also covers the host.
    cib.set_property("stonith-watchdog-timeout", "60s");
    assert_eq!(protection(&cib, NOW), []);
    let node = cib.document().by_id("power").expect("a device").node();
    cib.document_mut().remove(node);
    assert_eq!(protection(&cib, NOW), [], "nor is a device needed then");
    cib.set_property("stonith-watchdog-timeout", "0");
    let gaps = protection(&cib, NOW);
    let (what, hint) = no_fence_device();
    assert!(gaps.len() == 1 && gaps[0].to_string() == format!("{what}. {hint}"), "{gaps:#?}");
}

#[test]
fn a_single_host_or_resource_ranks_lower_than_the_cluster() {
    let mut cib = with(&[("no-quorum-policy", "ignore")]);
    set_meta(&mut cib, "vm1", "is-managed", "false");
    set_attribute(&mut cib, "host2", "maintenance", "true");
    let gaps = protection(&cib, NOW);
    let reported: Vec<(GapSeverity, bool)> =
        gaps.iter().map(|gap| (gap.extent, gap.what.contains("stays down"))).collect();
    assert_eq!(
        reported,
        [(GapSeverity::Weak, false), (GapSeverity::Part, true), (GapSeverity::Part, true)],
        "{gaps:#?}"
    );
    assert!(gaps[1].what.starts_with("host2 is in maintenance"), "{gaps:#?}");
    assert!(gaps[2].what.starts_with("vm1 is not managed"), "{gaps:#?}");
    assert!(gaps[2].fix.contains("hafen crm resource manage vm1"), "{gaps:#?}");
    // Maintenance mode covers all hosts and resources, and is reported once.
    cib.set_property("maintenance-mode", "true");
    assert_eq!(protection(&cib, NOW).len(), 2, "{:#?}", protection(&cib, NOW));
}

#[test]
fn when_all_hosts_are_in_standby_nothing_can_run() {
    let mut cib = with(&[]);
    for host in ["host1", "host2"] {
        set_attribute(&mut cib, host, "standby", "on");
    }
    assert_eq!(protection(&cib, NOW), []);
    set_attribute(&mut cib, "host3", "standby", "on");
    let gaps = protection(&cib, NOW);
    assert!(gaps.len() == 1 && gaps[0].what.contains("host1, host2 and host3"), "{gaps:#?}");
    assert!(
        gaps[0].extent == GapSeverity::Off && gaps[0].fix.contains("hafen node online host1"),
        "{gaps:#?}"
    );
}
