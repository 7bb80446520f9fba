//! Checks which of several resources reach a host if all move there at once, with one plan for all the moves.
//!
//! Checking every host takes one plan each, which is seconds in a large cluster.

use hafen_analysis::explain::turned_away;

use crate::cluster::now;
use crate::{Cluster, Failure, Move, MoveOptions, ResourceLookup};

/// The result of moving several resources to one host together.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct BatchMovePreview {
    pub host: String,
    /// The resources that already run there.
    pub here: Vec<String>,
    /// The resources that get there if all of them move there.
    pub fit: Vec<String>,
    /// The resources that do not get there, each with the reasons as sentences.
    pub stay: Vec<(String, Vec<String>)>,
}

impl Cluster {
    /// Returns, for each host, which of the resources get there if all of them move there at once. [`Cluster::preview_changes`] gives
    /// the effects.
    pub fn destinations_together(&mut self, resources: &[String]) -> Result<Vec<BatchMovePreview>, Failure> {
        let Some(first) = resources.first() else { return Ok(Vec::new()) };
        let (cib, mut named) = self.named(first)?;
        let mut requests: Vec<(Option<String>, Move)> = Vec::new();
        for resource in resources {
            named = ResourceLookup::among(named.all, resource, false);
            let present = named.only_host().ok().map(str::to_owned);
            let options = Move::of(&named, &MoveOptions::default())?;
            if !requests.iter().any(|(_, known)| known.resource == options.resource) {
                requests.push((present, options));
            }
        }
        let judged = cib.host_names().map(|host| {
            let is_here = |(present, _): &&(Option<String>, Move)| present.as_deref() == Some(host);
            let (here, others): (Vec<_>, Vec<_>) = requests.iter().partition(is_here);
            let mut with = cib.clone();
            for (_, options) in &others {
                Move { preferred: Some(host.to_owned()), ..options.clone() }.put(&mut with);
            }
            let names =
                |all: Vec<&(_, Move)>| all.into_iter().map(|(_, options)| options.resource.clone()).collect();
            let (here, others): (Vec<String>, Vec<String>) = (names(here), names(others));
            let why = turned_away(&with, now(), &others, host)
                .map_err(|unknown| Failure::NoSuchResource(unknown.to_string()))?;
            let (fit, stay): (Vec<_>, Vec<_>) =
                others.into_iter().zip(why).partition(|(_, why)| why.is_empty());
            let fit = fit.into_iter().map(|(name, _)| name).collect();
            Ok(BatchMovePreview { host: host.to_owned(), here, fit, stay })
        });
        judged.collect()
    }
}

#[cfg(test)]
mod tests {
    use std::fmt::Write as _;

    use hafen_cib::Cib;

    use super::*;

    /// `vm1` to `vm4` run on host1 and need 3 each, `vm4` is banned from host2; host2 has room for two, host3 for all, host4 is in standby.
    fn cluster() -> Cluster {
        let (mut nodes, mut states, mut machines, mut history) =
            (String::new(), String::new(), String::new(), String::new());
        for vm in 1..=4 {
            let _ = write!(
                machines,
                r#"<primitive id="vm{vm}" class="ocf" provider="hafen" type="qemu"><meta_attributes id="m{vm}"><nvpair id="mm{vm}"
                name="allow-migrate" value="true"/></meta_attributes><utilization id="u{vm}"><nvpair id="um{vm}" name="memory"
                value="3"/></utilization></primitive>"#
            );
            let key = "1:1:0:00000000-0000-0000-0000-000000000001";
            let _ = write!(
                history,
                r#"<lrm_resource id="vm{vm}" class="ocf" provider="hafen" type="qemu"><lrm_rsc_op id="vm{vm}_last_0"
                operation_key="vm{vm}_start_0" operation="start" call-id="2" rc-code="0" op-status="0" interval="0"
                transition-key="{key}" transition-magic="0:0;{key}"/></lrm_resource>"#
            );
        }
        for (id, memory) in [(1, 16), (2, 8), (3, 16), (4, 16)] {
            let standby = if id == 4 { "on" } else { "off" };
            let _ = write!(
                nodes,
                r#"<node id="{id}" uname="host{id}"><utilization id="nu{id}"><nvpair id="num{id}" name="memory" value="{memory}"/>
                </utilization><instance_attributes id="n{id}"><nvpair id="ns{id}" name="standby" value="{standby}"/></instance_attributes></node>"#
            );
            let runs = if id == 1 { history.as_str() } else { "" };
            let _ = write!(
                states,
                r#"<node_state id="{id}" uname="host{id}" in_ccm="true" crmd="online" join="member" expected="member"><lrm id="{id}">
                <lrm_resources>{runs}</lrm_resources></lrm></node_state>"#
            );
        }
        let xml = format!(
            r#"<cib validate-with="pacemaker-4.0" admin_epoch="0" epoch="1" num_updates="0" have-quorum="1" dc-uuid="1">
            <configuration><crm_config><cluster_property_set id="o"><nvpair id="o1" name="stonith-enabled" value="false"/>
            <nvpair id="o2" name="placement-strategy" value="balanced"/></cluster_property_set></crm_config>
            <nodes>{nodes}</nodes><resources>{machines}</resources><constraints><rsc_location id="far-away" rsc="vm4" node="host2"
            score="-INFINITY"/></constraints></configuration><status>{states}</status></cib>"#
        );
        Cluster::of_draft(Cib::parse(&xml).expect("a CIB"))
    }

    fn all() -> Vec<String> {
        (1..=4).map(|vm| format!("vm{vm}")).collect()
    }

    #[test]
    fn those_that_fit_one_by_one_may_not_fit_together() {
        let mut cluster = cluster();
        let alone = cluster.destinations("vm3").expect("there");
        assert!(alone[1].obstacles.is_empty(), "alone it fits: {alone:?}");
        let found = cluster.destinations_together(&all()).expect("there");
        assert_eq!(
            found[0],
            BatchMovePreview { host: "host1".into(), here: all(), ..BatchMovePreview::default() }
        );
        assert_eq!(found[1].fit.len(), 2, "{found:?}");
        let why = |name: &str| {
            let found = found[1].stay.iter().find(|(stays, _)| stays == name);
            found.map(|(_, why)| why.concat()).unwrap_or_default()
        };
        assert!(why("vm4").contains("far-away"), "{found:?}");
        let short = all().into_iter().take(3).find(|name| !found[1].fit.contains(name)).expect("one");
        assert!(why(&short).contains("3 of memory, and 2 is left"), "{found:?}");
        assert_eq!(found[2].fit, all());
        assert!(found[3].fit.is_empty() && found[3].stay[0].1.concat().contains("standby"), "{found:?}");
    }

    #[test]
    fn each_is_known_and_counts_once() {
        let mut cluster = cluster();
        let twice = ["vm1".to_owned(), "vm1".to_owned()];
        assert_eq!(cluster.destinations_together(&twice).expect("there")[2].fit, ["vm1"]);
        assert_eq!(cluster.destinations_together(&[]).expect("none"), []);
        let unknown = ["vm1".to_owned(), "vm9".to_owned()];
        assert!(
            matches!(cluster.destinations_together(&unknown), Err(Failure::NoSuchResource(name)) if name == "vm9")
        );
    }
}
