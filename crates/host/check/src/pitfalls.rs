//! Checks for configurations that the cluster accepts, but that can run a VM twice or cost a host.

use std::collections::BTreeSet;

use hafen_cib::Cib;
use hafen_cib::views::{Constraint, Resource};
use hafen_fix::Fix;
use hafen_operations::{cordon_problem, cordoned_hosts, duplicate_vms, watchdogs_in_maintenance};
use hafen_vm_config::{VmAgent, virtual_machines};

use crate::{CheckResults, Level, Topic, names};

/// Number of probe results from remote nodes that take about 100 MB on each host.
const REMOTE_PROBES_MAXIMUM: usize = 15_000;

/// Returns the number of probes on remote nodes and guest nodes, of the resources that have no `resource-discovery`.
fn remote_probes(cib: &Cib) -> usize {
    let is_node = |one: &Resource<'_>| one.agent_type() == "remote" || one.meta("remote-node").is_some();
    let limited: BTreeSet<Option<&str>> = cib
        .configured_constraints()
        .filter_map(|constraint| match constraint {
            Constraint::Location(one) => Some(one),
            _ => None,
        })
        .filter(|one| one.0.attribute("resource-discovery").is_some_and(|value| value != "always"))
        .map(|one| one.resource())
        .collect();
    // A constraint with a pattern or a set may cover any resource.
    if limited.contains(&None) {
        return 0;
    }
    let is_probed = |one: &Resource<'_>| {
        let mut family = std::iter::successors(Some(*one), |one| one.parent());
        !is_node(one) && one.class() != "stonith" && !family.any(|one| limited.contains(&Some(one.id())))
    };
    cib.primitives().filter(is_node).count() * cib.primitives().filter(is_probed).count()
}

pub(crate) fn judge(cib: &Cib, lines: &mut CheckResults) {
    let probes = remote_probes(cib);
    if probes > REMOTE_PROBES_MAXIMUM {
        let what = format!(
            "each resource is probed on each remote node, and the {probes} results take much memory on every host"
        );
        lines.warning(
            Topic::Hosts,
            what,
            "Give the resources location constraints with `resource-discovery=exclusive`",
        );
    }
    for one in duplicate_vms(cib) {
        let level = if one.is_certain { Level::Error } else { Level::Warning };
        lines.add(Topic::Vms, level, one.what, "If both resources are for one VM, stop both, and delete one");
    }
    let migrating = virtual_machines(cib).into_iter().filter(|vm| vm.allow_migrate);
    let old: Vec<String> = migrating.filter(|vm| vm.agent == VmAgent::Xen).map(|vm| vm.id).collect();
    if let Some(first) = old.first() {
        let what = format!(
            "with ocf:heartbeat:Xen, the cluster cannot keep a broken migration from running a VM twice: {}",
            names(&old)
        );
        let hint = Fix::Adopt { vm: first.clone() }
            .hint(|command| format!("Change the agent while the VM runs: {command}"));
        lines.warning(Topic::Vms, what, hint);
    }
    if let Some((what, fix)) = watchdogs_in_maintenance(cib) {
        lines.warning(Topic::Watchdog, what, fix);
    }
    if cib.disarmed_wait_ms().is_some() {
        let what = "the watchdogs are disarmed, and fence no host";
        lines.warning(Topic::Watchdog, what, "When the work is done, run `hafen fence arm`");
    }
    for problem in cordoned_hosts(cib).map(cordon_problem) {
        lines.warning(Topic::Vms, problem.cause, problem.fix);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns a configuration with resources of `ocf:PROVIDER:TYPE`, each with one parameter.
    fn with(resources: &[[&str; 4]]) -> Cib {
        let mut xml = "<cib><configuration><crm_config/><resources>".to_owned();
        for (number, [provider, kind, name, value]) in resources.iter().enumerate() {
            xml += &format!(
                r#"<primitive id="vm{number}" class="ocf" provider="{provider}" type="{kind}"><instance_attributes id="i{number}">
                <nvpair id="p{number}" name="{name}" value="{value}"/></instance_attributes></primitive>"#
            );
        }
        Cib::parse(&format!("{xml}</resources></configuration></cib>")).expect("a CIB")
    }

    fn levels(cib: &Cib) -> Vec<Level> {
        let mut lines = CheckResults::default();
        judge(cib, &mut lines);
        lines.0.iter().map(|line| line.level).collect()
    }

    #[test]
    fn a_second_resource_for_a_vm_is_reported() {
        let web = ["hafen", "xen", "name", "web"];
        assert_eq!(levels(&with(&[web, web])), [Level::Error]);
        assert_eq!(levels(&with(&[web, ["hafen", "xen", "xmfile", "/etc/xen/web.cfg"]])), [Level::Warning]);
        assert!(levels(&with(&[web, ["hafen", "xen", "xmfile", "/etc/xen/db.cfg"]])).is_empty());
    }

    #[test]
    fn the_probes_of_many_resources_on_many_remote_nodes_are_reported() {
        let cluster = |count: usize, constraints: &str| {
            let all = |kind: &str| {
                let one = |number| {
                    format!(
                        r#"<primitive id="{kind}{number}" class="ocf" provider="pacemaker" type="{kind}"/>"#
                    )
                };
                (0..count).map(one).collect::<Vec<_>>().concat()
            };
            let resources =
                format!(r#"<resources>{}<group id="g">{}</group></resources>"#, all("remote"), all("Dummy"));
            let xml = format!(
                "<cib><configuration>{resources}<constraints>{constraints}</constraints></configuration></cib>"
            );
            levels(&Cib::parse(&xml).expect("a CIB"))
        };
        let exclusive =
            r#"<rsc_location id="l" rsc="g" node="remote0" score="1" resource-discovery="exclusive"/>"#;
        assert_eq!(
            [cluster(100, ""), cluster(200, ""), cluster(200, exclusive)],
            [vec![], vec![Level::Warning], vec![]]
        );
    }

    #[test]
    fn armed_watchdogs_are_reported_in_maintenance_mode() {
        let mut cib = Cib::new();
        cib.set_property("stonith-watchdog-timeout", "34s");
        assert!(levels(&cib).is_empty());
        cib.set_property("maintenance-mode", "true");
        assert_eq!(levels(&cib), [Level::Warning]);
    }

    #[test]
    fn a_cordon_is_reported_until_it_has_ended() {
        for (value, expected) in [("true", 1), ("false", 0)] {
            let xml = format!(
                r#"<cib><configuration><nodes><node id="1" uname="a"><instance_attributes id="i">
                <nvpair id="c" name="hafen-cordoned" value="{value}"/></instance_attributes></node></nodes></configuration></cib>"#
            );
            assert_eq!(levels(&Cib::parse(&xml).expect("a CIB")).len(), expected);
        }
    }

    #[test]
    fn disarmed_watchdogs_are_reported_also_after_maintenance_mode() {
        let mut cib = Cib::new();
        cib.set_property("hafen-disarmed", "34s");
        assert_eq!(levels(&cib), [Level::Warning]);
    }

    #[test]
    fn a_vm_that_migrates_with_the_old_agent_for_xen_is_reported() {
        for (provider, kind, migrates, expected) in
            [("heartbeat", "Xen", true, 1), ("heartbeat", "Xen", false, 0), ("hafen", "xen", true, 0)]
        {
            let xml = format!(
                r#"<cib><configuration><resources><primitive id="web" class="ocf" provider="{provider}" type="{kind}">
                <meta_attributes id="m"><nvpair id="a" name="allow-migrate" value="{migrates}"/></meta_attributes>
                </primitive></resources></configuration></cib>"#
            );
            assert_eq!(levels(&Cib::parse(&xml).expect("a CIB")), vec![Level::Warning; expected], "{xml}");
        }
    }
}
