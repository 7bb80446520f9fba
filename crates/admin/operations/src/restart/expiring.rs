//! Restarts that complete even if their initiator disappears. A constraint bans the resource from every host, and expires after a
//! few minutes. The initiator removes it as soon as everything has stopped. If the initiator is gone by then, the resource starts
//! when the constraint expires.

use hafen_analysis::ConsequenceKind;
use hafen_analysis::{Consequence, Preview, preview};
use hafen_cib::{Cib, Element};
use hafen_scheduler::date::parse;
use hafen_scheduler::simulation::carried_out;
use hafen_scheduler::{Leftover, LeftoverKind, ResourceStatus, Verb};
use hafen_vm_config::format_until;

use super::{is_active, subject};
use crate::cluster::now;
use crate::moves::{append, remove};
use crate::{Cluster, Failure};

/// Lifetime of the constraint. All stops must be ordered within it, and it limits the downtime if the initiator fails.
const HALT_SECONDS: u64 = 300;
/// Age of the constraint after which the initiator is presumed gone.
const FORGOTTEN_SECONDS: u64 = 20;
/// Limit of plans that are simulated to find out what starts again.
pub(crate) const PLANS_MAXIMUM: usize = 8;

/// A resource that is stopped for a restart.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Halt {
    /// The resource, or its clone if it is in one.
    pub(crate) resource: String,
    /// The id of the constraint.
    pub(crate) constraint: String,
    /// When the constraint expires, in seconds since the Unix epoch.
    pub(crate) end: u64,
}

/// The id of the constraint that stops a resource for a restart.
pub(crate) fn constraint_of(resource: &str) -> String {
    format!("cli-ban-{resource}-for-restart")
}

impl Halt {
    /// Whether the constraint has expired at `now`, in seconds since the Unix epoch.
    pub(crate) fn is_over(&self, now: u64) -> bool {
        self.end <= now
    }

    /// Whether the constraint still keeps the resource down although it could start again.
    pub(crate) fn is_forgotten(&self, all: &[ResourceStatus], now: u64) -> bool {
        !self.is_over(now) && now + HALT_SECONDS >= self.end + FORGOTTEN_SECONDS && self.has_stopped(all)
    }

    fn end_as_written(&self) -> Option<String> {
        i64::try_from(self.end).ok().and_then(format_until)
    }

    /// Whether all parts of the resource have stopped.
    pub(crate) fn has_stopped(&self, all: &[ResourceStatus]) -> bool {
        all.iter().filter(|one| one.name == self.resource).all(|one| !is_active(all, &one.id))
    }

    /// Describes the constraint as a [`Leftover`].
    pub(crate) fn leftover(&self) -> Leftover {
        Leftover {
            id: self.constraint.clone(),
            kind: LeftoverKind::Ban,
            resource: self.resource.clone(),
            host: "every host".to_owned(),
            role: None,
            score: "-INFINITY".to_owned(),
            until: self.end_as_written(),
        }
    }
}

/// Returns the restart constraints in the configuration, including those that an initiator failed to remove.
pub(crate) fn halts(cib: &Cib) -> Vec<Halt> {
    let all = cib.constraints().into_iter().flat_map(|all| all.children_named("rsc_location"));
    let halt = |location: Element<'_>| {
        let resource = location.attribute("rsc")?.to_owned();
        let constraint = location.id().filter(|id| *id == constraint_of(&resource))?.to_owned();
        let date = location.child("rule")?.child("date_expression")?;
        let end = u64::try_from(parse(date.attribute("end")?, 0)?).ok()?;
        Some(Halt { resource, constraint, end })
    };
    all.filter_map(halt).collect()
}

impl Cluster {
    /// Stops a resource and its dependents. They start again when the constraint is removed or expires.
    pub(crate) fn halt(&mut self, resource: &str) -> Result<Halt, Failure> {
        let (_, named) = self.named(resource)?;
        let found = subject(&named)?;
        let refused = |why| Failure::NoRestart { resource: resource.to_owned(), why };
        if !is_active(&named.all, &found.id) {
            return Err(refused("it does not run"));
        }
        if found.is_unmanaged {
            return Err(refused("the cluster leaves it alone"));
        }
        let (resource, constraint) = (found.name.clone(), constraint_of(&found.name));
        let halt = Halt { resource, constraint, end: now() + HALT_SECONDS };
        let end = halt.end_as_written().ok_or(Failure::TooLate)?;
        self.change(|cib| {
            put(&halt, &end, cib);
            Ok::<_, Failure>(())
        })?;
        Ok(halt)
    }
}

fn put(halt: &Halt, end: &str, cib: &mut Cib) {
    let id = &halt.constraint;
    remove(cib, std::slice::from_ref(id));
    let section = cib.section_or_new("constraints");
    let document = cib.document_mut();
    let location = append(document, section, "rsc_location", &[("id", id), ("rsc", &halt.resource)]);
    let [rule, date] = ["rule", "lifetime"].map(|part| format!("{id}-{part}"));
    let rule =
        append(document, location, "rule", &[("id", &rule), ("score", "-INFINITY"), ("boolean-op", "and")]);
    append(document, rule, "date_expression", &[("id", &date), ("operation", "lt"), ("end", end)]);
}

/// Removes the constraints of these restarts from the configuration.
pub(crate) fn without(halts: impl Iterator<Item = Halt>, cib: &mut Cib) {
    remove(cib, &halts.map(|halt| halt.constraint).collect::<Vec<_>>());
}

/// Previews changes, including the starts that complete restarts.
pub(crate) fn preview_with(before: &Cib, after: &Cib, halts: &[Halt], now: u64) -> Preview {
    let first = preview(before, after, now);
    if halts.is_empty() {
        return first;
    }
    let mut then = carried_out(after, now, PLANS_MAXIMUM);
    without(halts.iter().cloned(), &mut then);
    let mut second = preview(before, &then, now);
    let mut starts = std::mem::take(&mut second.consequences);
    let mut consequences: Vec<Consequence> = Vec::new();
    for mut one in first.consequences {
        match again(&one, &starts).map(|place| starts.remove(place)) {
            // A dependency does not start again.
            Some(start) if start.is_blocked => one.reason = start.reason,
            Some(start) => {
                one.to = start.to;
                one.effect =
                    ConsequenceKind::Resource(if one.to == one.from { Verb::Restart } else { Verb::Move });
                one.reason = None;
            }
            None => {}
        }
        consequences.push(one);
    }
    // List the restarted resources before their dependents.
    consequences.sort_by_key(|one| !halts.iter().any(|halt| halt.resource == one.subject));
    consequences.append(&mut starts);
    for idle in &mut second.idle {
        let ran = first.idle.iter().find(|one| one.resource == idle.resource);
        idle.from = ran.map(|ran| ran.from.clone()).unwrap_or_default();
    }
    Preview { consequences, ..second }
}

/// Returns the index of the start that follows a stop, preferring one on the same host.
fn again(stop: &Consequence, starts: &[Consequence]) -> Option<usize> {
    let is_its = |start: &&Consequence| start.is(Verb::Start) && start.subject == stop.subject;
    let found = starts.iter().position(|start| is_its(&start) && start.to == stop.from);
    let found = found.or_else(|| starts.iter().position(|start| is_its(&start)));
    found.filter(|_| stop.is(Verb::Stop))
}

#[cfg(test)]
mod tests {
    use super::*;
    use hafen_api::StatusReport;

    use crate::{ChangePreview, ClusterSnapshot, Proposal, ProposalError};

    const RUNS: &str = r#"operation="start" call-id="2" rc-code="0" op-status="0" interval="0"
        transition-key="1:1:0:00000000-0000-0000-0000-000000000001" transition-magic="0:0;1:1:0:00000000-0000-0000-0000-000000000001"/>"#;

    /// `db` and `web`, which needs it, run on host1; `ping` on both hosts; `off` is stopped. `waiting` needs the memory that `db` has.
    fn cluster(more: &str) -> Cluster {
        let primitive = |id: &str, memory: u8| {
            format!(
                r#"<primitive id="{id}" class="ocf" provider="pacemaker" type="Dummy"><utilization id="{id}-u">
                <nvpair id="{id}-m" name="memory" value="{memory}"/></utilization></primitive>"#
            )
        };
        let runs = |id: &str| {
            format!(
                r#"<lrm_resource id="{id}" class="ocf" provider="pacemaker" type="Dummy">
                <lrm_rsc_op id="{id}_last_0" operation_key="{id}_start_0" {RUNS}</lrm_resource>"#
            )
        };
        let node = |id: u8, memory: u8| {
            format!(
                r#"<node id="{id}" uname="host{id}"><utilization id="n{id}u"><nvpair id="n{id}m" name="memory" value="{memory}"/>
                </utilization></node>"#
            )
        };
        let state = |id: u8, history: &str| {
            format!(
                r#"<node_state id="{id}" uname="host{id}" in_ccm="true" crmd="online" join="member" expected="member">
                <lrm id="{id}"><lrm_resources>{history}</lrm_resources></lrm></node_state>"#
            )
        };
        let resources = [primitive("db", 4), primitive("web", 1), more.to_owned()].concat();
        let off = r#"<primitive id="off" class="ocf" provider="pacemaker" type="Dummy"><meta_attributes id="offm">
            <nvpair id="offr" name="target-role" value="Stopped"/></meta_attributes></primitive>"#;
        let ping = format!(r#"<clone id="pings">{}</clone>"#, primitive("ping", 0));
        let histories = [runs("db"), runs("web"), runs("ping")].concat();
        let xml = format!(
            r#"<cib validate-with="pacemaker-4.0" admin_epoch="0" epoch="1" num_updates="0" have-quorum="1" dc-uuid="1"><configuration>
            <crm_config><cluster_property_set id="o"><nvpair id="o1" name="stonith-enabled" value="false"/>
            <nvpair id="o2" name="placement-strategy" value="balanced"/></cluster_property_set></crm_config>
            <nodes>{}{}</nodes><resources>{resources}{off}{ping}</resources><constraints>
            <rsc_order id="order" first="db" then="web"/></constraints></configuration><status>{}{}</status></cib>"#,
            node(1, 6),
            node(2, 1),
            state(1, &histories),
            state(2, &runs("ping")),
        );
        Cluster::of_draft(Cib::parse(&xml).expect("a CIB"))
    }

    fn change_preview(cluster: &mut Cluster, resource: &str) -> Result<ChangePreview, ProposalError> {
        cluster.preview_changes(&[Proposal::Restart { resource: resource.to_owned() }], None, &[])
    }

    fn consequences(change_preview: &ChangePreview) -> Vec<String> {
        change_preview.preview.consequences.iter().map(ToString::to_string).collect()
    }

    fn running(cib: &Cib, now: u64) -> Vec<String> {
        let all = hafen_scheduler::resource_statuses(cib, now).into_iter();
        all.filter(|one| one.is_primitive && !one.hosts.is_empty()).map(|one| one.name).collect()
    }

    #[test]
    fn a_restart_preview_lists_the_dependents() {
        let found = change_preview(&mut cluster(""), "db").expect("it runs");
        assert_eq!(consequences(&found), ["Restart db on host1", "Restart web on host1"]);
        assert!(found.preview.interrupts() && found.preview.idle.is_empty(), "{:?}", found.preview);
        assert!(found.passing.len() == 1 && found.passing[0].is_restart());
        let found = change_preview(&mut cluster(""), "web").expect("it runs");
        assert_eq!(consequences(&found), ["Restart web on host1"]);
        let found = change_preview(&mut cluster(""), "ping").expect("it runs");
        assert_eq!(consequences(&found).len(), 2, "all instances: {found:?}");
        for (resource, why) in [("off", "does not run"), ("none", "no resource")] {
            let refused = change_preview(&mut cluster(""), resource).expect_err("refused");
            let ProposalError::Proposal(0, failure) = refused else { panic!("{refused:?}") };
            assert!(failure.to_string().contains(why), "{failure}");
        }
    }

    /// The initiator is gone, so the constraint is never removed.
    #[test]
    fn what_was_stopped_starts_again_by_itself() {
        let began = now();
        let found = change_preview(&mut cluster(""), "db").expect("it runs");
        let stopped = carried_out(&found.after, began, PLANS_MAXIMUM);
        assert_eq!(running(&stopped, began), ["ping", "ping"]);
        let halts = halts(&stopped);
        let [halt] = halts.as_slice() else { panic!("{halts:?}") };
        assert!(
            halt.has_stopped(&hafen_scheduler::resource_statuses(&stopped, began)) && !halt.is_over(began)
        );
        // A restart is a problem only if its initiator is gone.
        let problems = |now| {
            let snapshot = ClusterSnapshot::of(StatusReport::default(), &stopped, Vec::new(), now);
            crate::problems(&snapshot, &|wall_ms| wall_ms.to_string())
        };
        let is_listed =
            |now| problems(now).iter().any(|one| one.kind == "restart" && one.cause.contains("db"));
        assert!(!is_listed(began + 5) && is_listed(began + 60), "{:?}", problems(began + 60));
        let due = hafen_scheduler::schedule(&stopped, began).recheck_after.expect("it is looked at again");
        assert!(due <= HALT_SECONDS + 2, "{due}");
        let later = began + HALT_SECONDS + 2;
        assert!(halt.is_over(later));
        let healed = carried_out(&stopped, later, PLANS_MAXIMUM);
        assert_eq!(running(&healed, later), ["db", "web", "ping", "ping"]);
        // The expired constraint is listed as a leftover, and is cleared like those of moves.
        let mut left = Cluster::of_draft(healed);
        assert!(halt.leftover().text(i64::try_from(later).expect("a time")).contains("is over"));
        assert_eq!(left.clear("db", None).expect("a draft"), std::slice::from_ref(&halt.constraint));
    }

    #[test]
    fn a_resource_that_displaces_the_restarted_one_is_previewed() {
        let waiting = r#"<primitive id="waiting" class="ocf" provider="pacemaker" type="Dummy"><meta_attributes id="wm">
            <nvpair id="wp" name="priority" value="0"/></meta_attributes><utilization id="wu"><nvpair id="wum" name="memory" value="4"/>
            </utilization></primitive>"#;
        let found = change_preview(&mut cluster(waiting), "db").expect("it runs");
        let idle: Vec<&str> = found.preview.leaves_nowhere().map(|idle| idle.resource.as_str()).collect();
        assert_eq!(idle, ["db"], "{:?}", found.preview);
        let consequences = consequences(&found);
        assert!(
            consequences.iter().any(|one| one.starts_with("Stop web on host1, due to")),
            "{consequences:?}"
        );
    }
}
