//! Tests the switch-over from a real Pacemaker, and its cancellation.

use hafen_lab::Lab;

use super::{bare, does, output_of, refuses, until};
use crate::support::{LabFolder, can_hold_a_lab, up};

const HOSTS: [&str; 2] = ["host1", "host2"];

/// Starts Pacemaker on both hosts, with a resource on host1.
fn start_pacemaker(lab: &Lab) {
    let arguments =
        format!("set -- {} {}", hafen_test_support::oracle_folder().display(), lab.layout().root().display());
    for host in HOSTS {
        does(lab, host, &format!("({arguments}\n{})", include_str!("install_pacemaker.sh")));
    }
    for host in HOSTS {
        until("Pacemaker answers", || {
            output_of(lab, host, "crm_attribute -n dc-deadtime -v 2s").ends_with("exit 0")
        });
    }
    until("both hosts are online", || {
        output_of(lab, "host1", "crm_mon -1").contains("Online: [ host1 host2 ]")
    });
    let configuration = format!(
        r#"<configuration>
             <resources><primitive id="a" class="ocf" provider="lab" type="recorder">
               <instance_attributes id="a-params"><nvpair id="a-log" name="log" value="{}"/></instance_attributes>
             </primitive></resources>
             <constraints><rsc_location id="a-home" rsc="a" node="host1" score="50"/></constraints>
           </configuration>"#,
        lab.layout().shared().join("a").display()
    );
    does(
        lab,
        "host1",
        "crm_attribute -n stonith-enabled -v false && crm_attribute -N host2 -n maintenance -v false",
    );
    does(lab, "host1", &format!("cibadmin --modify --scope configuration --xml-text '{configuration}'"));
    until("the resource runs", || !actions(lab).is_empty());
}

/// Returns the logged starts and stops of the resource.
fn actions(lab: &Lab) -> Vec<String> {
    let log = std::fs::read_to_string(lab.layout().shared().join("a")).unwrap_or_default();
    let lines = log.lines().filter(|line| line.starts_with("start ") || line.starts_with("stop "));
    lines.map(|line| line.split(" pid=").next().unwrap().to_owned()).collect()
}

fn end_maintenance_mode(lab: &Lab, host: &str) {
    does(lab, host, "crm_attribute -n maintenance-mode -v false && crm_resource --wait --timeout 60s");
    assert_eq!(actions(lab), ["start host=host1"]);
}

#[test]
fn pacemaker_starts_nothing_while_a_host_runs_hafen() {
    if !can_hold_a_lab() || hafen_test_support::require_oracle("usr/sbin/pacemakerd").is_none() {
        return;
    }
    let place = LabFolder::new();
    let (lab, _lease) = up(&place, bare(2));
    start_pacemaker(&lab);
    let nodes = does(&lab, "host1", "cibadmin --query --scope nodes");
    refuses(&lab, "host2", "hafen switch-over cancel", &["was not switched over"]);

    let begun = does(&lab, "host1", "hafen switch-over begin");
    let join = begun.lines().find(|line| line.contains("switch-over join")).expect("a line for host2");
    end_maintenance_mode(&lab, "host2");
    refuses(&lab, "host2", join, &["not in maintenance mode"]);
    assert!(does(&lab, "host2", "hafen switch-over cancel").contains("until it runs on host1"));
    does(&lab, "host2", "crm_attribute -n maintenance-mode -v true");
    does(&lab, "host2", join);
    does(&lab, "host1", "hafen --timeout 60 switch-over finish");
    assert_eq!(does(&lab, "host1", "hafen cibadmin --query --scope nodes"), nodes);

    does(&lab, "host1", "hafen crm_attribute -n maintenance-mode -v true");
    does(&lab, "host1", "hafen crm_resource -r a --meta -p priority -v 77");
    let cancelled = does(&lab, "host2", "hafen switch-over cancel");
    assert!(cancelled.contains("until it runs on host1") && cancelled.contains("priority=77"), "{cancelled}");
    let export = cancelled.lines().find_map(|line| line.split_once("crm configure load replace "));
    does(&lab, "host2", &format!("grep priority=77 {}", export.expect("a command that loads the changes").1));
    end_maintenance_mode(&lab, "host2");
    assert!(does(&lab, "host1", "hafen switch-over cancel").contains("runs on all hosts"));
    assert_eq!(does(&lab, "host1", "cibadmin --query --scope nodes"), nodes);
    does(
        &lab,
        "host1",
        "crm_resource --wait --timeout 60s && crm_resource -r a --meta -p target-role -v Stopped",
    );
    until("Pacemaker manages the resource again", || actions(&lab).len() > 1);
    assert_eq!(actions(&lab), ["start host=host1", "stop host=host1"]);
}
