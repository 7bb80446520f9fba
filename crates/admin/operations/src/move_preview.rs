//! Previews of moves: a quick check of all hosts, and the full effects for one host.
//!
//! The check needs one plan (0.1 s for 32 hosts with 1,000 VMs). The effects of one move need several (0.6 s).

use hafen_analysis::explain::{Destination, Explanation, destinations, turned_away};
use hafen_analysis::{ForecastOutcome, MoveOutcome, Preview, forecast, preview, settle};
use hafen_cib::Cib;

use crate::cluster::now;
use crate::fallback_links::obstacle_to_move;
use crate::{Cluster, Failure, Move, MoveOptions, ResourceLookup, clear_moves, hosts, named_parts};

/// The preview of moving a resource to a host.
#[derive(Debug, Clone, PartialEq)]
pub enum MovePreview {
    /// The resource already runs there.
    Here,
    /// The resource would not get there. Holds the reasons, one sentence each.
    No(Vec<String>),
    /// The resource would get there.
    Yes(Box<MoveEffects>),
}

/// The effects of a possible move.
#[derive(Debug, Clone, PartialEq)]
pub struct MoveEffects {
    pub way: MoveMethod,
    /// Why the resource would leave again once the move's constraint is gone. Empty if it would stay.
    pub leaves: Vec<String>,
    /// The actions on this resource and on others.
    pub preview: Preview,
}

/// How a resource gets to another host.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum MoveMethod {
    /// It keeps running while it migrates.
    Live,
    /// It is stopped, and started there.
    Restart,
    /// It is not running, and would be started there.
    Start,
    /// Its current host is lost, and must first be known to be off.
    AfterFencing(String),
}

/// The resources that could run nowhere if a host were lost.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StrandedResources {
    pub host: String,
    pub resources: Vec<String>,
}

impl Cluster {
    /// Returns, for each host, whether a resource could move there. This is fast even for large clusters. [`Cluster::move_preview`]
    /// gives the effects of one move.
    pub fn destinations(&mut self, resource: &str) -> Result<Vec<Destination>, Failure> {
        let (mut cib, named) = self.named(resource)?;
        let name = named.resource()?.name.clone();
        // A move first removes the previous move's constraint.
        clear_moves(&mut cib, &name, None, None);
        let mut all = destinations(&cib, now(), &name).map_err(|_| Failure::NoSuchResource(name))?;
        if named.primitives(false).iter().any(|one| one.is_unmanaged && !one.hosts.is_empty()) {
            for place in all.iter_mut().filter(|place| !place.runs_here) {
                place.obstacles = vec!["it is unmanaged, or it or its host is in maintenance".to_owned()];
                place.is_barred_by_colocation = false;
            }
        }
        if let Some(found) = obstacle_to_move(&cib, &named.resource()?.hosts) {
            for place in all.iter_mut().filter(|place| !place.runs_here) {
                (place.obstacles, place.is_barred_by_colocation) = (vec![found.text()], false);
            }
        }
        // A resource that it is colocated with may move along, or be promoted there. Only a plan with the move shows that.
        for place in all.iter_mut().filter(|place| place.is_barred_by_colocation) {
            if gets_there(&cib, &named, &place.host) {
                place.obstacles.clear();
            }
        }
        Ok(all)
    }

    /// Previews the move of a resource to a host.
    pub fn preview_move(&mut self, resource: &str, host: &str) -> Result<MovePreview, Failure> {
        let (cib, named) = self.named(resource)?;
        hosts::known(&cib, host)?;
        move_preview(&cib, &named, host)
    }

    /// Returns, for each host, the resources that its loss would leave with nowhere to run. Hosts without such resources are
    /// omitted. On a draft, this shows what a change means for the next failure.
    pub fn stranded(&mut self) -> Result<Vec<StrandedResources>, Failure> {
        let mut cib = self.cib(true)?;
        hafen_cib::upgrade::upgrade(&mut cib);
        let stranded = cib.host_names().map(str::to_owned).map(|host| {
            let found = forecast(&cib, now(), std::slice::from_ref(&host)).resources.into_iter();
            let nowhere = found.filter(|found| matches!(found.fate, ForecastOutcome::Nowhere { .. }));
            StrandedResources { host, resources: nowhere.map(|found| found.resource).collect() }
        });
        Ok(stranded.filter(|stranded| !stranded.resources.is_empty()).collect())
    }
}

fn gets_there(cib: &Cib, named: &ResourceLookup, host: &str) -> bool {
    let Ok(planned) = Move::to(named, host, &MoveOptions::default()) else { return false };
    let mut with = cib.clone();
    planned.put(&mut with);
    turned_away(&with, now(), &[planned.resource], host).is_ok_and(|why| why.iter().all(Vec::is_empty))
}

fn move_preview(cib: &Cib, named: &ResourceLookup, host: &str) -> Result<MovePreview, Failure> {
    let planned = match Move::to(named, host, &MoveOptions::default()) {
        Err(Failure::AlreadyThere { .. }) => return Ok(MovePreview::Here),
        planned => planned?,
    };
    let Some(moving) = planned.moving() else { return Ok(MovePreview::Here) };
    if let Some(found) = obstacle_to_move(cib, &named.resource()?.hosts) {
        return Ok(MovePreview::No(vec![format!("{}.", found.refusal("A move"))]));
    }
    let mut with = cib.clone();
    planned.put(&mut with);
    let unknown = |_| Failure::NoSuchResource(planned.resource.clone());
    let leaves = match settle(&with, now(), &moving).map_err(unknown)? {
        MoveOutcome::NeverThere(why) => return Ok(MovePreview::No(reasons(&why))),
        MoveOutcome::Leaves(why) => reasons(&why),
        MoveOutcome::Stays(_) => Vec::new(),
    };
    let preview = preview(cib, &with, now());
    let its = named_parts(cib, std::slice::from_ref(&planned.resource));
    let is_interrupted = preview.consequences.iter().any(|one| one.interrupts && its.contains(&one.subject));
    let hosts = &named.resource()?.hosts;
    let way = match hosts.iter().find(|host| is_lost(cib, host)) {
        Some(lost) => MoveMethod::AfterFencing(lost.clone()),
        None if hosts.is_empty() => MoveMethod::Start,
        None if is_interrupted => MoveMethod::Restart,
        None => MoveMethod::Live,
    };
    Ok(MovePreview::Yes(Box::new(MoveEffects { way, leaves, preview })))
}

/// Whether the status shows a host as offline.
fn is_lost(cib: &Cib, host: &str) -> bool {
    let mut states = cib.node_states().filter(|state| state.attribute("uname") == Some(host));
    states.any(|state| matches!(state.attribute("crmd"), Some("offline" | "0")))
}

/// Returns the notes of an explanation, and the last reason or else the headline of each of its parts.
pub(crate) fn reasons(why: &Explanation) -> Vec<String> {
    let parts = why.parts.iter().flat_map(|part| match part.because.last() {
        Some(because) => vec![because.clone()],
        None => vec![part.headline.clone()],
    });
    why.notes.iter().cloned().chain(parts).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `vm1` runs on host1 and may migrate; host3 has no room for it, and host4 is in standby.
    fn cluster() -> Cluster {
        let node = |id: u8, memory: u16, more: &str| {
            format!(
                r#"<node id="{id}" uname="host{id}"><utilization id="u{id}"><nvpair id="u{id}m" name="memory" value="{memory}"/>
                </utilization>{more}</node>"#
            )
        };
        let standby = r#"<instance_attributes id="n4"><nvpair id="n4s" name="standby" value="on"/></instance_attributes>"#;
        let nodes = [node(1, 8, ""), node(2, 8, ""), node(3, 2, ""), node(4, 8, standby)].concat();
        let state = |id: u8, history: &str| {
            format!(
                r#"<node_state id="{id}" uname="host{id}" in_ccm="true" crmd="online" join="member" expected="member">
                <lrm id="{id}"><lrm_resources>{history}</lrm_resources></lrm></node_state>"#
            )
        };
        let runs = r#"<lrm_resource id="vm1" class="ocf" provider="hafen" type="qemu"><lrm_rsc_op id="vm1_last_0"
            operation_key="vm1_start_0" operation="start" call-id="2" rc-code="0" op-status="0" interval="0"
            transition-key="1:1:0:00000000-0000-0000-0000-000000000001"
            transition-magic="0:0;1:1:0:00000000-0000-0000-0000-000000000001"/></lrm_resource>"#;
        let states = [state(1, runs), state(2, ""), state(3, ""), state(4, "")].concat();
        let xml = format!(
            r#"<cib validate-with="pacemaker-4.0" admin_epoch="0" epoch="1" num_updates="0" have-quorum="1" dc-uuid="1">
            <configuration><crm_config><cluster_property_set id="o"><nvpair id="o1" name="stonith-enabled" value="false"/>
            <nvpair id="o2" name="placement-strategy" value="balanced"/></cluster_property_set></crm_config>
            <nodes>{nodes}</nodes><resources><primitive id="vm1" class="ocf" provider="hafen" type="qemu">
            <meta_attributes id="m"><nvpair id="m1" name="allow-migrate" value="true"/></meta_attributes>
            <utilization id="vu"><nvpair id="vum" name="memory" value="4"/></utilization></primitive></resources>
            <constraints/></configuration><status>{states}</status></cib>"#
        );
        Cluster::of_draft(Cib::parse(&xml).expect("a CIB"))
    }

    #[test]
    fn all_hosts_answer_at_once() {
        let found = cluster().destinations("vm1").expect("there");
        let summary: Vec<(&str, bool, bool)> =
            found.iter().map(|one| (one.host.as_str(), one.runs_here, one.obstacles.is_empty())).collect();
        let wanted =
            [("host1", true, true), ("host2", false, true), ("host3", false, false), ("host4", false, false)];
        assert_eq!(summary, wanted, "{found:?}");
        assert!(found[2].obstacles[0].contains("memory"), "{found:?}");
    }

    #[test]
    fn a_move_preview_has_its_effects() {
        let mut cluster = cluster();
        assert_eq!(cluster.preview_move("vm1", "host1").expect("there"), MovePreview::Here);
        let Ok(MovePreview::Yes(outcome)) = cluster.preview_move("vm1", "host2") else {
            panic!("it can go there")
        };
        assert!(outcome.way == MoveMethod::Live && outcome.leaves.is_empty(), "{outcome:?}");
        assert_eq!(outcome.preview.consequences.len(), 1);
        let Ok(MovePreview::No(why)) = cluster.preview_move("vm1", "host3") else { panic!("it has no room") };
        assert!(why.concat().contains("memory"), "{why:?}");
        assert!(cluster.preview_move("vm1", "host9").is_err());
        // The VM's current host is gone.
        let lost = |changes: &[(&str, &str)]| {
            let whole = self::cluster().cib(true).expect("a draft").root().to_xml();
            let changes = [("crmd=\"online\"", "crmd=\"offline\"")].iter().chain(changes);
            let xml = changes.fold(whole, |xml, (old, new)| xml.replacen(old, new, 1));
            match Cluster::of_draft(Cib::parse(&xml).expect("a CIB")).preview_move("vm1", "host2") {
                Ok(MovePreview::Yes(outcome)) => outcome.way,
                other => panic!("{other:?}"),
            }
        };
        assert_eq!(lost(&[]), MoveMethod::Start, "without fencing a host that is gone runs nothing");
        let device = r#"<primitive id="power" class="stonith" type="fence_x"/><primitive id="vm1""#;
        let fencing = [
            ("\"stonith-enabled\" value=\"false\"", "\"stonith-enabled\" value=\"true\""),
            ("<primitive id=\"vm1\"", device),
        ];
        assert_eq!(lost(&fencing), MoveMethod::AfterFencing("host1".into()));
    }

    #[test]
    fn a_draft_tells_what_the_next_failure_would_mean() {
        let mut cluster = cluster();
        assert_eq!(cluster.stranded().expect("a forecast"), []);
        let (stranded, _) = cluster
            .forecast(|draft| {
                draft.set_host_mode(&["host2"], crate::HostMode::Standby)?;
                draft.stranded()
            })
            .expect("a forecast");
        assert_eq!(stranded, [StrandedResources { host: "host1".into(), resources: vec!["vm1".into()] }]);
    }
}
