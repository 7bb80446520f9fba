//! Previews several proposed changes together, and applies them together.

use std::collections::BTreeMap;

use hafen_analysis::{Consequence, Preview};
use hafen_api::{ChangeRecord, ErrorCode};
use hafen_cib::Cib;
use hafen_cib::merge::{Conflict, touched};
use hafen_scheduler::simulation::carried_out;
use hafen_scheduler::{ResourceStatus, Verb, resource_statuses};

use crate::cluster::now;
use crate::history::state_before;
use crate::hosts::ends_of;
use crate::restart::preview::{PLANS_MAXIMUM, preview_with};
use crate::tasks::TaskId;
use crate::{CleanupScope, Cluster, Failure, Proposal, ProposalGoals, merged};

/// The preview of several changes.
#[derive(Debug, Clone, Default)]
pub struct ChangePreview {
    /// The current CIB.
    pub before: Cib,
    /// The CIB after the changes, while the restarted resources are stopped.
    pub after: Cib,
    /// The actions that the cluster would then take.
    pub preview: Preview,
    /// The moves and restarts, which tasks finish.
    pub goals: ProposalGoals,
    /// Whether conflicts could not be checked: the configuration has changed since the proposals were made, and those changes are
    /// not on record.
    pub is_unchecked: bool,
}

/// A resource that stays on a host that enters standby or maintenance mode.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StayingResource {
    pub resource: String,
    pub host: String,
    pub why: &'static str,
    /// Whether this is intended: the host enters maintenance mode, in which all resources stay.
    pub is_meant: bool,
}

impl ChangePreview {
    /// Returns the resources that stay on hosts that enter standby or maintenance mode. In standby, none should stay.
    #[must_use]
    pub fn staying(&self, proposals: &[Proposal]) -> Vec<StayingResource> {
        let hosts = proposals.iter().filter_map(|one| match one {
            Proposal::Standby { host } => Some((host, false)),
            Proposal::Maintenance { host } => Some((host, true)),
            _ => None,
        });
        let hosts: Vec<_> = hosts.collect();
        let all = if hosts.is_empty() { Vec::new() } else { resource_statuses(&self.after, now()) };
        let mut staying = Vec::new();
        for (host, is_meant) in hosts {
            let there = all.iter().filter(|one| one.is_primitive && one.hosts.contains(host));
            for one in there.filter(|one| is_meant || !self.leaves(one, host)) {
                let (resource, host) = (one.name.clone(), host.clone());
                staying.push(StayingResource { resource, host, why: why_staying(one, is_meant), is_meant });
            }
        }
        staying
    }

    /// Returns the CIB as it would be once the changes are carried out and all restarted resources run again.
    #[must_use]
    pub fn lasting(&self) -> Cib {
        carried_out(self.committed(), now(), PLANS_MAXIMUM)
    }

    /// The CIB that applying the changes commits.
    #[must_use]
    pub fn committed(&self) -> &Cib {
        self.goals.unheld.as_ref().unwrap_or(&self.after)
    }

    /// Returns warnings about effects that the plan does not show: removed backup settings, constraints that a move replaces, requests that take
    /// effect only later, and VMs that a standby may yet stop.
    #[must_use]
    pub fn caveats(&self, proposals: &[Proposal]) -> Vec<String> {
        let all = std::cell::LazyCell::new(|| resource_statuses(&self.after, now()));
        let changed = std::cell::LazyCell::new(|| touched(&self.before, &self.after));
        let mut found = crate::backups::removal_warnings(&self.before, &self.after);
        for proposal in proposals {
            let name = proposal.subject();
            match proposal {
                Proposal::Move { .. } => {
                    let is_its = |id: &&str| {
                        self.before.document().by_id(id).is_some_and(|old| old.attribute("rsc") == Some(name))
                    };
                    let replaced = changed.iter().map(|(_, one)| one.id.as_str()).filter(is_its);
                    found.extend(
                        replaced.map(|id| format!("moving {name} drops the existing constraint {id}")),
                    );
                }
                Proposal::Start { .. } | Proposal::Stop { .. } => {
                    let is_part = |one: &ResourceStatus| {
                        std::iter::successors(Some(one), |one| all.get(one.parent?))
                            .any(|one| one.name == name)
                    };
                    if all.iter().any(|one| one.is_unmanaged && is_part(one)) {
                        found.push(format!(
                            "{name} is unmanaged or in maintenance: the change takes effect when that ends"
                        ));
                    }
                }
                Proposal::Standby { host } => {
                    let leaves_live =
                        |one: &Consequence| one.is(Verb::Migrate) && one.from.as_ref() == Some(host);
                    if self.preview.consequences.iter().any(leaves_live) {
                        found.push(format!(
                            "a VM on {host} that loses its last target meanwhile is stopped. Only a drain keeps it running"
                        ));
                    }
                }
                _ => {}
            }
        }
        found
    }

    fn leaves(&self, one: &ResourceStatus, host: &str) -> bool {
        let is_its = |subject: &str| subject == one.id || subject == one.name;
        let mut all = self.preview.consequences.iter().filter(|found| is_its(&found.subject));
        all.any(|found| {
            !found.is_blocked && found.from.as_deref() == Some(host) && found.to.as_deref() != Some(host)
        })
    }
}

fn why_staying(one: &ResourceStatus, is_meant: bool) -> &'static str {
    let has = |mark: &str| one.marks.contains(&mark);
    match one.state {
        _ if is_meant => "keeps running, but is not monitored or restarted",
        _ if has("blocked") => "the cluster cannot stop it before its failures are cleaned up",
        _ if has("unmanaged") || has("maintenance") || one.is_unmanaged => "the cluster leaves it alone",
        "Starting" | "Stopping" | "Migrating" => "another operation is in progress",
        _ => "the cluster has no way to stop it now",
    }
}

/// An object that a concurrent change has also modified.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConflictingObject {
    /// Its element and id.
    pub object: Conflict,
    /// The concurrent version, in the crm language. `None` if the object was deleted.
    pub theirs: Option<String>,
    /// The version that the proposals would produce.
    pub ours: Option<String>,
    /// The indexes of the proposals that touch the object.
    pub proposals: Vec<usize>,
}

/// The reason why proposals cannot be applied together.
#[derive(Debug)]
pub enum ProposalError {
    /// One proposal fails: its index, and the error.
    Proposal(usize, Failure),
    /// Concurrent changes have modified the same objects.
    Conflict(Vec<ConflictingObject>),
    /// The cluster does not answer, or refuses.
    Failed(Failure),
}

impl From<Failure> for ProposalError {
    fn from(failure: Failure) -> Self {
        Self::Failed(failure)
    }
}

/// The result of applying proposals.
#[derive(Debug)]
pub struct AppliedProposals {
    /// The resulting version of the configuration. `None` if it did not change, or is not on record.
    pub version: Option<String>,
    /// Errors of the steps that follow the change of the configuration.
    pub left: Vec<Failure>,
    /// The tasks that finish the moves and restarts.
    pub tasks: Vec<TaskId>,
}

/// The recorded changes since a version.
enum ConcurrentChanges {
    /// The objects, each with whether only this user has changed it.
    Touched(BTreeMap<Conflict, bool>),
    Unknown,
}

impl Cluster {
    /// Previews proposals together against the current configuration. `since` is the version that they are based on. An object
    /// that others have also changed since then is a conflict, unless `settled` has its id.
    pub fn preview_changes(
        &mut self,
        proposals: &[Proposal],
        since: Option<&str>,
        settled: &[String],
    ) -> Result<ChangePreview, ProposalError> {
        let mut before = self.cib(true)?;
        hafen_cib::upgrade::upgrade(&mut before);
        let is_past = since.is_some_and(|since| since != before.version().to_string());
        let is_undo = proposals.iter().any(|one| matches!(one, Proposal::Undo { .. }));
        let (records, present) = match is_past || is_undo {
            true => match self.records() {
                // A user who may not read everything gets no information about others' changes.
                Err(Failure::Daemon(error)) if !is_undo && error.kind() == ErrorCode::Permission => {
                    Default::default()
                }
                read => read?,
            },
            false => Default::default(),
        };
        let others = match since.filter(|_| is_past) {
            None => ConcurrentChanges::Touched(BTreeMap::new()),
            Some(since) => touched_by_others(&records, &present, since, self.origin()),
        };
        let mut draft = Self::of_draft(before.clone());
        let mut goals = Vec::new();
        let mut disputed: BTreeMap<Conflict, Vec<usize>> = BTreeMap::new();
        for (place, proposal) in proposals.iter().enumerate() {
            // An undo has its own check for objects that were changed again.
            let is_undo = matches!(proposal, Proposal::Undo { .. });
            let was = matches!(&others, ConcurrentChanges::Touched(theirs) if !theirs.is_empty() && !is_undo);
            let was = was.then(|| draft.cib(false)).transpose()?;
            let put = proposal.put(&mut draft, &records, &present);
            let goal = put.map_err(|failure| ProposalError::Proposal(place, failure))?;
            goals.extend(goal.map(|goal| (place, goal)));
            if let (Some(was), ConcurrentChanges::Touched(theirs)) = (was, &others) {
                let ours = touched(&was, &draft.cib(false)?).into_iter().map(|(_, one)| one);
                // These replace whole objects, and so also what the same user has changed in another tab.
                let is_whole = matches!(proposal, Proposal::Configure { .. } | Proposal::Remove { .. });
                let is_changed = |one: &Conflict| theirs.get(one).is_some_and(|is_own| is_whole || !is_own);
                for one in ours.filter(|one| is_changed(one) && !settled.contains(&one.id)) {
                    disputed.entry(one).or_default().push(place);
                }
            }
        }
        let mut after = draft.cib(true)?;
        if !disputed.is_empty() {
            let disputed = disputed.into_iter().map(|(object, proposals)| ConflictingObject {
                theirs: in_words(&before, &object),
                ours: in_words(&after, &object),
                object,
                proposals,
            });
            return Err(ProposalError::Conflict(disputed.collect()));
        }
        if let Some(place) = proposals.iter().position(|one| matches!(one, Proposal::Undo { .. })) {
            self.check_undone_disks(&before, &after).map_err(|why| ProposalError::Proposal(place, why))?;
        }
        let (goals, holds) = ProposalGoals::of(goals, &mut after)
            .map_err(|(place, failure)| ProposalError::Proposal(place, failure))?;
        let preview = preview_with(&before, &after, &holds, now())?;
        Ok(ChangePreview {
            before,
            after,
            preview,
            goals,
            is_unchecked: matches!(others, ConcurrentChanges::Unknown),
        })
    }

    /// Applies previewed proposals: first the configuration change as a whole, then the other requests and the tasks.
    ///
    /// # Errors
    /// [`Failure::Outdated`] if the configuration has changed since the preview, because the effects might differ.
    pub fn apply_proposals(
        &mut self,
        proposals: &[Proposal],
        change_preview: &ChangePreview,
    ) -> Result<AppliedProposals, Failure> {
        let (before, after) = (&change_preview.before, change_preview.committed());
        let expected = before.version();
        let is_change = !touched(before, after).is_empty();
        if is_change {
            self.change_unasked(|cib| match cib.version() == expected {
                true => merged(before, after, cib).map_err(Failure::Conflicts),
                false => Err(Failure::Outdated),
            })?;
        }
        let mut left: Vec<Failure> =
            proposals.iter().filter_map(|proposal| self.beside(proposal, before).err()).collect();
        let version = if is_change { self.own_change_after(&expected.to_string()) } else { None };
        let mut tasks = Vec::new();
        for submitted in self.submit_goals(change_preview) {
            match submitted {
                Ok(id) => tasks.push(id),
                Err(failure) if !is_change && tasks.is_empty() => return Err(failure),
                Err(failure) => left.push(failure),
            }
        }
        Ok(AppliedProposals { version, left, tasks })
    }

    /// Carries out the part of a proposal that is not a configuration change.
    fn beside(&mut self, proposal: &Proposal, before: &Cib) -> Result<(), Failure> {
        match proposal {
            Proposal::CleanUp { resource, host } => self
                .forget(Some(resource), &CleanupScope { host: host.clone(), ..CleanupScope::default() })
                .map(drop),
            // Also end the modes that were set only until the host's next start.
            Proposal::Online { host } => {
                ends_of(before, host).into_iter().try_for_each(|end| self.set_host_mode(&[host], end))
            }
            _ => Ok(()),
        }
    }

    /// Returns the version produced by this user's first change after `version`.
    fn own_change_after(&mut self, version: &str) -> Option<String> {
        let (records, _) = self.records().ok()?;
        // If `version` is not on record, only the newest record is known to be later.
        let later = records.iter().position(|record| record.version == version).unwrap_or(1);
        let mut own =
            records.into_iter().take(later).filter(|record| record.origin.starts_with(self.origin()));
        own.next_back().map(|record| record.version)
    }
}

/// The objects changed since a version. `own` is the origin of this user's changes.
fn touched_by_others(records: &[ChangeRecord], present: &Cib, since: &str, own: &str) -> ConcurrentChanges {
    let mut found = BTreeMap::new();
    let mut after = present.clone();
    for record in records {
        if after.version().to_string() == since {
            break;
        }
        let Some(before) = state_before(after.clone(), record) else { return ConcurrentChanges::Unknown };
        for (_, one) in touched(&before, &after) {
            *found.entry(one).or_insert(true) &= record.origin.starts_with(own);
        }
        after = before;
    }
    if after.version().to_string() == since {
        ConcurrentChanges::Touched(found)
    } else {
        ConcurrentChanges::Unknown
    }
}

/// Formats an object for the user: in the crm language, or as `name=value`.
fn in_words(cib: &Cib, object: &Conflict) -> Option<String> {
    let element = cib.document().by_id(&object.id);
    match object.element.as_str() {
        // The crm language identifies hosts by name.
        "node" => in_crm(cib, element?.attribute("uname")?),
        "nvpair" => {
            let pair = element?;
            Some(format!("{}={}", pair.attribute("name")?, pair.attribute("value").unwrap_or_default()))
        }
        _ => in_crm(cib, &object.id),
    }
}

fn in_crm(cib: &Cib, id: &str) -> Option<String> {
    Some(hafen_crm_language::show_object(cib, id).trim().to_owned()).filter(|text| !text.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `vm1` runs on host1 and is banned from host2.
    fn cluster() -> Cluster {
        let xml = r#"<cib admin_epoch="0" epoch="7" num_updates="0" have-quorum="1" dc-uuid="1"><configuration><crm_config>
            <cluster_property_set id="o"><nvpair id="o1" name="stonith-enabled" value="false"/></cluster_property_set></crm_config>
            <nodes><node id="1" uname="host1"/><node id="2" uname="host2"/></nodes>
            <resources><primitive id="vm1" class="ocf" provider="pacemaker" type="Dummy"/></resources>
            <constraints><rsc_location id="cli-ban-vm1-on-host2" rsc="vm1" node="host2" score="-INFINITY"/></constraints></configuration>
            <status><node_state id="1" uname="host1" in_ccm="true" crmd="online" join="member" expected="member"><lrm id="1"><lrm_resources>
            <lrm_resource id="vm1" class="ocf" provider="pacemaker" type="Dummy"><lrm_rsc_op id="vm1_last_0" operation_key="vm1_start_0"
            operation="start" call-id="2" rc-code="0" op-status="0" interval="0"
            transition-key="1:1:0:00000000-0000-0000-0000-000000000001"
            transition-magic="0:0;1:1:0:00000000-0000-0000-0000-000000000001"/></lrm_resource></lrm_resources></lrm></node_state>
            <node_state id="2" uname="host2" in_ccm="true" crmd="online" join="member" expected="member"/></status></cib>"#;
        Cluster::of_draft(Cib::parse(xml).expect("a CIB"))
    }

    fn standby(host: &str) -> Proposal {
        Proposal::Standby { host: host.to_owned() }
    }

    #[test]
    fn changes_are_looked_at_and_made_together() {
        let mut cluster = cluster();
        let vm1 = || "vm1".to_owned();
        let all = [Proposal::Move { resource: vm1(), host: "host2".into(), until: None }, standby("host1")];
        let change_preview = cluster.preview_changes(&all, None, &[]).expect("both can be made");
        assert!(
            matches!(change_preview.goals.moves.as_slice(), [once] if once.end.is_none()),
            "the move leaves nothing behind"
        );
        let consequences: Vec<String> =
            change_preview.preview.consequences.iter().map(ToString::to_string).collect();
        assert!(consequences.iter().any(|one| one.contains("host2")), "{consequences:?}");
        assert_eq!(
            cluster.cib(false).expect("a draft").version().to_string(),
            "0.7.0",
            "nothing is made yet"
        );
        let made = cluster.apply_proposals(&all, &change_preview).expect("nobody is in the way");
        assert!(made.left.is_empty());
        let again = cluster.apply_proposals(&all, &change_preview);
        assert!(
            matches!(again, Err(Failure::Outdated)),
            "it was considered with another configuration: {again:?}"
        );
        let made = cluster.cib(false).expect("a draft").to_xml();
        assert!(
            made.contains("cli-prefer-vm1") && made.contains("standby") && !made.contains("cli-ban"),
            "{made}"
        );
        let online = [Proposal::Online { host: "host1".into() }];
        let change_preview = cluster.preview_changes(&online, None, &[]).expect("it can be made");
        let own = change_preview.after.configured_node("host1").expect("there").element().to_xml();
        assert!(
            own.contains(r#"value="off""#) && !own.contains("maintenance"),
            "only what it is in ends: {own}"
        );
    }

    #[test]
    fn the_one_that_cannot_be_made_is_named() {
        let stop = |resource: &str| Proposal::Stop { resource: resource.to_owned() };
        let refused =
            cluster().preview_changes(&[stop("vm1"), stop("vm9")], None, &[]).expect_err("vm9 is unknown");
        assert!(matches!(refused, ProposalError::Proposal(1, Failure::NoSuchResource(_))), "{refused:?}");
        let unknown = [Proposal::Remove { id: "nothing".into() }];
        let refused = cluster().preview_changes(&unknown, None, &[]).expect_err("there is none");
        assert!(matches!(refused, ProposalError::Proposal(0, Failure::NoSuchObject(_))), "{refused:?}");
        let past =
            [Proposal::Move { resource: "vm1".into(), host: "host2".into(), until: Some("soon".into()) }];
        let refused = cluster().preview_changes(&past, None, &[]).expect_err("no time");
        assert!(matches!(refused, ProposalError::Proposal(0, Failure::NoTime(_))), "{refused:?}");
    }

    #[test]
    fn what_does_not_leave_a_host_is_named() {
        let mut cluster = cluster();
        let change_preview = cluster.preview_changes(&[standby("host1")], None, &[]).expect("it can be made");
        // vm1 is banned from the other host, so it stops. That is reported as a stop.
        assert_eq!(change_preview.staying(&[standby("host1")]), []);
        cluster.switch(&["vm1"], crate::Switch::Unmanage).expect("a draft");
        let change_preview = cluster.preview_changes(&[standby("host1")], None, &[]).expect("it can be made");
        let staying = change_preview.staying(&[standby("host1")]);
        let [one] = staying.as_slice() else { panic!("{staying:?}") };
        assert!(one.resource == "vm1" && one.why.contains("alone") && !one.is_meant, "{one:?}");
        let maintenance = [Proposal::Maintenance { host: "host1".into() }];
        let change_preview = cluster.preview_changes(&maintenance, None, &[]).expect("it can be made");
        assert!(matches!(change_preview.staying(&maintenance).as_slice(), [one] if one.is_meant));
    }

    #[test]
    fn a_clean_up_tells_what_will_start() {
        // Its start has failed, and it may not run on the other host.
        let whole = cluster().cib(true).expect("a draft").root().to_xml();
        let failed = whole
            .replace("rc-code=\"0\"", "rc-code=\"1\"")
            .replace("transition-magic=\"0:0;", "transition-magic=\"0:1;");
        let operation = &failed[failed.find("<lrm_rsc_op").expect("one")..];
        let operation = &operation[..operation.find("/>").expect("its end") + 2];
        let again = operation.replace("vm1_last_0", "vm1_last_failure_0");
        let counted = r#"<transient_attributes id="1"><instance_attributes id="status-1">
            <nvpair id="status-1-fail" name="fail-count-vm1#start_0" value="INFINITY"/></instance_attributes></transient_attributes></node_state>"#;
        let failed =
            failed.replace(operation, &(operation.to_owned() + &again)).replacen("</node_state>", counted, 1);
        let mut cluster = Cluster::of_draft(Cib::parse(&failed).expect("a CIB"));
        let clean_up = [Proposal::CleanUp { resource: "vm1".into(), host: None }];
        let change_preview = cluster.preview_changes(&clean_up, None, &[]).expect("it can be made");
        let consequences: Vec<String> =
            change_preview.preview.consequences.iter().map(ToString::to_string).collect();
        assert_eq!(consequences, ["Start vm1 on host1"]);
    }
}
