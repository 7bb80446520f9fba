//! Finds the features and conditions of a Pacemaker cluster that prevent a switch-over.

use hafen_cib::views::{NodeState, Resource};
use hafen_cib::{Cib, checks, upgrade};
use hafen_system::corosync_conf::{self, CorosyncConf};

use crate::sbd;

/// Returns a message for each obstacle. `cib` is the live CIB, with its status section.
pub(super) fn obstacles(cib: &Cib, conf: &CorosyncConf) -> Vec<String> {
    let wrong = corosync_conf::check(conf).into_iter().filter(|finding| finding.is_error);
    let mut found: Vec<String> = wrong.map(|finding| format!("corosync.conf: {finding}")).collect();
    for node in conf.nodes() {
        let name = &node.name;
        if cib.configured_node(name).is_none_or(|known| known.id() != node.id.to_string()) {
            found.push(format!(
                "corosync.conf: node {} needs the name and nodeid by which Pacemaker knows it",
                node.id
            ));
        } else if !cib.node_state(name).is_some_and(|state| state.is_member() && state.is_peer()) {
            found.push(format!(
                "Pacemaker does not run on {name}. Start it there. If the switch-over has begun there, use the line that \
                 'hafen switch-over begin' prints there"
            ));
        }
    }
    found.extend(sbd::obstacles_in(cib));
    if cib.property_boolean("shutdown-lock") {
        found.push("shutdown-lock is not supported. Remove that property".to_owned());
    }
    let bundles = cib.resources().into_iter().flat_map(|section| section.children_named("bundle"));
    found.extend(bundles.filter_map(|bundle| {
        Some(format!(
            "{}: running bundles are not taken over. Delete it, and add it again afterwards",
            bundle.id()?
        ))
    }));
    found
        .extend(cib.primitives().filter_map(|one| Some(format!("{}: {}", one.id(), unsupported(cib, one)?))));
    found.extend(upgrade::losses(cib).iter().map(ToString::to_string));
    let mut upgraded = cib.clone();
    sbd::remove_from(&mut upgraded);
    upgrade::upgrade(&mut upgraded);
    found.extend(checks::errors(&upgraded).iter().map(ToString::to_string));
    found
}

/// Whether a resource has `target-role` Stopped, and its last operation on each host shows it stopped.
fn is_at_rest(cib: &Cib, resource: Resource<'_>) -> bool {
    let hosts = cib.configured_nodes().filter_map(|node| cib.node_state(node.uname()));
    let mut last = hosts
        .flat_map(NodeState::resources)
        .filter(|history| history.id().split(':').next() == Some(resource.id()))
        .filter_map(|history| history.operations().max_by_key(|one| (one.call_id() < 0, one.call_id())));
    resource.meta("target-role").is_some_and(|role| role.eq_ignore_ascii_case("stopped"))
        && last.all(|one| matches!((one.operation(), one.rc_code()), ("stop", 0) | ("monitor", 7)))
}

fn unsupported(cib: &Cib, resource: Resource<'_>) -> Option<&'static str> {
    match (resource.provider(), resource.agent_type()) {
        ("pacemaker", "remote") => Some("remote nodes must be removed, and join again after the switch-over"),
        ("pacemaker", "controld" | "o2cb") if !is_at_rest(cib, resource) => Some(
            "DLM asks Pacemaker for fencing. Stop this resource, and start it again when hafen-pacemaker is installed",
        ),
        (_, "ClusterMon") if resource.instance_attribute("extra_options").is_some_and(has_external_agent) => {
            Some(
                "crm_mon calls no external agent (-E). Delete this resource, and use alerts after the switch-over",
            )
        }
        _ => resource
            .meta("remote-node")
            .map(|_| "guest nodes must be removed, and join again after the switch-over"),
    }
}

fn has_external_agent(options: &str) -> bool {
    options.split_whitespace().any(|word| word.starts_with("-E") || word.starts_with("--external-agent"))
}

/// Returns the names of Pacemaker's variables that a file sets.
pub(super) fn variables(text: &str) -> Vec<&str> {
    let names =
        text.lines().filter_map(|line| Some(line.trim().trim_start_matches("export ").split_once('=')?.0));
    names.filter(|name| name.starts_with("PCMK_")).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const CONF: &str = "totem {\nversion: 2\ncluster_name: web\n}\nquorum {\nprovider: corosync_votequorum\n}\n\
        nodelist {\nnode {\nname: a\nnodeid: 1\nring0_addr: 10.0.0.1\n}\n}\n";
    const CIB: &str = r#"<cib validate-with="pacemaker-3.9" admin_epoch="0" epoch="1" num_updates="0"><configuration><crm_config>
        <cluster_property_set id="o"><nvpair id="w" name="have-watchdog" value="false"/>
        <nvpair id="s" name="stonith-enabled" value="no"/></cluster_property_set></crm_config>
        <nodes><node id="1" uname="a"/></nodes>
        <resources><primitive id="r" class="ocf" provider="pacemaker" type="Dummy"></primitive></resources><constraints/>
        </configuration><status><node_state id="1" uname="a" in_ccm="true" crmd="online"/></status></cib>"#;

    fn found(old: &str, new: &str) -> String {
        let cib = Cib::parse(&CIB.replace(old, new)).unwrap();
        obstacles(&cib, &CONF.replace(old, new).parse().unwrap()).join("\n")
    }

    #[test]
    fn a_lock_manager_is_no_obstacle_once_it_has_stopped_and_stays_so() {
        let with = |role: &str, operations: &[(&str, i32, i32)]| {
            let history: String = operations
                .iter()
                .map(|(task, call, code)| {
                    format!(
                        r#"<lrm_rsc_op id="r_{task}" operation="{task}" call-id="{call}" rc-code="{code}"/>"#
                    )
                })
                .collect();
            let lrm = format!(
                r#"><lrm id="1"><lrm_resources><lrm_resource id="r:0">{history}</lrm_resource></lrm_resources></lrm></node_state></status>"#
            );
            let meta = format!(
                r#""controld"><meta_attributes id="m"><nvpair id="t" name="target-role" value="{role}"/></meta_attributes>"#
            );
            let cib = Cib::parse(&CIB.replace(r#""Dummy">"#, &meta).replace("/></status>", &lrm)).unwrap();
            obstacles(&cib, &CONF.parse().unwrap()).iter().any(|one| one.starts_with("r: DLM"))
        };
        assert!(!with("Stopped", &[("stop", 9, 0), ("monitor", 8, 0)]));
        assert!(!with("stopped", &[("monitor", 3, 7)]));
        assert!(with("Started", &[("stop", 9, 0)]));
        assert!(with("Stopped", &[("monitor", 8, 0)]));
        assert!(with("Stopped", &[("stop", 9, 1)]));
        assert!(with("Stopped", &[("monitor", 3, 7), ("start", -1, 193)]));
    }

    #[test]
    fn settings_that_would_silently_stop_working_are_named() {
        assert!(
            found(r#""have-watchdog" value="false""#, r#""shutdown-lock" value="true""#)
                .contains("shutdown-lock")
        );
        let monitor = |options: &str| {
            let pair = format!(r#"<nvpair id="e" name="extra_options" value="{options}"/>"#);
            found(
                r#""Dummy">"#,
                &format!(r#""ClusterMon"><instance_attributes id="i">{pair}</instance_attributes>"#),
            )
        };
        assert!(monitor("-r -E /usr/local/bin/page").starts_with("r: crm_mon"));
        assert_eq!(monitor("-r"), "");
        let text =
            "# PCMK_debug=no\nPCMK_node_start_state=standby\n export PCMK_logfile=/x\nVALGRIND_OPTS=-q\n";
        assert_eq!(variables(text), ["PCMK_node_start_state", "PCMK_logfile"]);
    }

    #[test]
    fn each_obstacle_is_named() {
        assert_eq!(found("Dummy", "Stateful"), "");
        assert_eq!(found("false", "true"), "", "SBD is taken over");
        assert_eq!(
            found(r#""true" crmd="online""#, r#""1700000000" crmd="1700000000""#),
            "",
            "as Pacemaker 3 writes it"
        );
        let guest = r#"<meta_attributes id="m"><nvpair id="g" name="remote-node" value="b"/></meta_attributes></primitive>"#;
        for (old, new, text) in [
            ("online", "offline", "does not run on a"),
            ("name: a", "name: b", "node 1 needs the name"),
            ("Dummy", "controld", "r: DLM"),
            ("Dummy", "remote", "remote nodes"),
            ("</primitive>", guest, "guest nodes"),
            ("</resources>", r#"<bundle id="b"><docker image="i"/></bundle></resources>"#, "bundles"),
            (r#""ocf" provider="pacemaker""#, r#""nagios""#, "nagios"),
        ] {
            assert!(found(old, new).contains(text), "{new}: {}", found(old, new));
        }
    }
}
