//! Resource and operation defaults of a new cluster. They keep a failure elsewhere from interrupting anything on a healthy host.

/// The CIB's `rsc_defaults` and `op_defaults`.
///
/// `resource-stickiness`: without it, resources on healthy hosts are rebalanced when a host is lost or returns. 1 is enough to
/// prevent that, and a configured preference still wins.
///
/// `timeout`: Pacemaker's 20 s are short for a host that has just taken over another one's VMs. A monitor that times out restarts
/// its resource, and a stop that times out gets the whole host fenced.
pub(super) const SECTIONS: &str = "<rsc_defaults><meta_attributes id=\"rsc-options\">\
    <nvpair id=\"rsc-options-resource-stickiness\" name=\"resource-stickiness\" value=\"1\"/></meta_attributes></rsc_defaults>\
    <op_defaults><meta_attributes id=\"op-options\">\
    <nvpair id=\"op-options-timeout\" name=\"timeout\" value=\"60s\"/></meta_attributes></op_defaults>";

/// The note that `hafen init` prints about these defaults.
pub(super) const NOTE: &str = "resources stay where they run when another host fails (resource-stickiness=1), and an operation may \
                               take 60 s (timeout=60s) unless it says otherwise: 'hafen crm configure show' shows both";

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use hafen_cib::Cib;
    use hafen_scheduler::{ActionKind, schedule};

    use super::super::{InitOptions, initial_cib};
    use hafen_system::corosync_conf::CorosyncConf;
    use hafen_system::services::Services;
    use hafen_system::{Host, Paths};

    const HOSTS: [&str; 3] = ["host1", "host2", "host3"];
    const RESOURCES: usize = 30;
    const NOW: u64 = 1_700_000_000;

    /// The host of each running resource.
    type Placement = BTreeMap<String, String>;

    /// Returns the CIB that `hafen init` writes.
    fn written() -> String {
        let folder = tempfile::tempdir().expect("a folder");
        let paths = Paths::new(folder.path());
        let services = Services::find(&paths).expect("services");
        let host = Host { paths, name: "host1".into(), addresses: Vec::new(), services, peer_port: 1 };
        let mut notes = Vec::new();
        let cib = initial_cib(&host, &InitOptions::default(), "c", &CorosyncConf::default(), &mut notes);
        assert!(notes.iter().any(|note| note.contains("resource-stickiness=1")), "{notes:?}");
        cib.expect("a CIB")
    }

    /// Extends that CIB to three hosts, a fence device and 30 equal resources. The hosts in `up` are online.
    fn cluster(written: &str, up: &[&str], placement: &Placement) -> Cib {
        let record = |id: &str, host: &str| {
            let (operation, rc) =
                if placement.get(id).is_some_and(|at| at == host) { ("start", 0) } else { ("monitor", 7) };
            format!(
                r#"<lrm_resource id="{id}" class="ocf" provider="pacemaker" type="Dummy"><lrm_rsc_op id="{id}_last_0" operation="{operation}" call-id="1" rc-code="{rc}" op-status="0" interval="0" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" transition-key="1:1:{rc}:0a0a0a0a-0000-4000-8000-000000000000"/></lrm_resource>"#
            )
        };
        let state = |(at, host): (usize, &&str)| {
            let id = at + 1;
            if !up.contains(host) {
                return format!(
                    r#"<node_state id="{id}" uname="{host}" in_ccm="false" crmd="offline" join="down" expected="down"/>"#
                );
            }
            let records: String = names().iter().map(|id| record(id, host)).collect();
            format!(
                r#"<node_state id="{id}" uname="{host}" in_ccm="true" crmd="online" join="member" expected="member"><lrm id="{id}"><lrm_resources>{records}</lrm_resources></lrm></node_state>"#
            )
        };
        let states: String = HOSTS.iter().enumerate().map(state).collect();
        let dummies = names()
            .into_iter()
            .map(|id| format!(r#"<primitive id="{id}" class="ocf" provider="pacemaker" type="Dummy"/>"#));
        let resources: String = dummies.collect();
        let device = r#"<primitive id="power" class="stonith" type="fence_x"/>"#;
        let xml = written
            .replace("<cib ", "<cib have-quorum=\"1\" ")
            .replace("</nodes>", r#"<node id="2" uname="host2"/><node id="3" uname="host3"/></nodes>"#)
            .replace("</resources>", &format!("{device}{resources}</resources>"))
            .replace("<status/>", &format!("<status>{states}</status>"));
        Cib::parse(&xml).expect("a CIB")
    }

    fn names() -> Vec<String> {
        (1..=RESOURCES).map(|number| format!("d{number}")).collect()
    }

    /// Returns the resources that the plan stops, and those that it starts, with their hosts.
    fn planned(cib: &Cib) -> (Vec<String>, Placement) {
        let (mut stopped, mut started) = (Vec::new(), Placement::new());
        for action in schedule(cib, NOW).actions {
            let (ActionKind::Resource { resource, task, .. }, Some(node)) = (action.kind, action.node) else {
                continue;
            };
            match task.as_str() {
                "stop" | "migrate_to" => stopped.push(resource.id.clone()),
                "start" if resource.class != "stonith" => {
                    started.insert(resource.id.clone(), node.uname.clone());
                }
                _ => {}
            }
        }
        (stopped, started)
    }

    #[test]
    fn the_loss_of_a_host_moves_nothing_on_the_healthy_ones() {
        let written = written();
        let (stopped, placement) = planned(&cluster(&written, &HOSTS, &Placement::new()));
        assert_eq!((stopped.len(), placement.len()), (0, RESOURCES));
        for lost in HOSTS {
            let left: Vec<&str> = HOSTS.into_iter().filter(|host| *host != lost).collect();
            let mut running = placement.clone();
            running.retain(|_, host| host != lost);
            assert!(running.len() < RESOURCES, "{lost} ran something: {placement:?}");
            let (stopped, started) = planned(&cluster(&written, &left, &running));
            assert_eq!(stopped, Vec::<String>::new(), "{lost} is lost");
            assert_eq!(started.len(), RESOURCES - running.len(), "all of it runs again");
            running.extend(started);
            // Nor does anything move when it is back.
            assert_eq!(
                planned(&cluster(&written, &HOSTS, &running)),
                (Vec::new(), Placement::new()),
                "{lost} is back"
            );
        }
        // Without the default something would move.
        let plain = written
            .replace("name=\"resource-stickiness\" value=\"1\"", "name=\"resource-stickiness\" value=\"0\"");
        let mut running = placement.clone();
        running.retain(|_, host| host != "host3");
        let (stopped, _) = planned(&cluster(&plain, &HOSTS[..2], &running));
        assert!(!stopped.is_empty(), "{placement:?}");
    }
}
