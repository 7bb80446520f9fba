//! Explains a resource's placement for the UI: the score on each host, and the conditions that would change the result, with
//! proposals to meet them.

use hafen_analysis::explain::{Counterfactual, HostScore, Hypothesis, PrimitiveExplanation, explain};
use hafen_cib::Cib;
use hafen_operations::{Cluster, Failure, Proposal};
use hafen_scheduler::{ScoreChange, score};
use serde::Serialize;
use utoipa::ToSchema;

use crate::answers::ApiError;
use crate::live::now_ms;

/// The explanation of a resource's placement.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = Explained)]
pub(crate) struct ExplanationView {
    resource: String,
    /// Cluster-wide conditions that affect the resource.
    notes: Vec<String>,
    /// The resource itself, or its members and instances.
    parts: Vec<PartView>,
    /// Conditions that would change the placement. Each was simulated.
    would: Vec<WhatIfView>,
    /// The resource's constraints, in the crm language.
    rules: Vec<Rule>,
    /// Its definition, in the crm language.
    definition: String,
}

/// One primitive.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct PartView {
    resource: String,
    running_on: Vec<String>,
    planned_on: Option<String>,
    headline: String,
    because: Vec<String>,
    /// The hosts, the best one first.
    hosts: Vec<HostScoreView>,
}

/// The score of a resource on a host.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = StandingView)]
pub(crate) struct HostScoreView {
    host: String,
    runs_here: bool,
    chosen: bool,
    /// The reason, if the host cannot run any resource now.
    unavailable: Option<&'static str>,
    /// `null` in an opt-in cluster, if no rule allows the resource there.
    score: Option<String>,
    /// The components of the score, in order.
    steps: Vec<ScoreStep>,
}

/// A step of a score.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct ScoreStep {
    /// The amount that is added, or with `=` the new score.
    value: String,
    after: String,
    /// The constraint, property or attribute.
    source: String,
    reason: String,
}

/// A condition, and what would happen under it.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = Would)]
pub(crate) struct WhatIfView {
    condition: String,
    outcome: String,
    side_effects: String,
    /// The changes that create the condition. Empty if no change can.
    #[schema(value_type = Vec<Object>)]
    proposals: Vec<Proposal>,
}

/// A constraint.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct Rule {
    id: String,
    text: String,
}

/// Explains the scheduler's current placement of a resource.
pub(crate) fn explained_now(cluster: &mut Cluster, id: &str) -> Result<ExplanationView, ApiError> {
    let mut cib = cluster.cib(true)?;
    hafen_cib::upgrade::upgrade(&mut cib);
    let mut found =
        explain(&cib, now_ms() / 1_000, id, None).map_err(|_| Failure::NoSuchResource(id.to_owned()))?;
    if let Some(status) = cluster.running().ok().and_then(|client| client.brief_status().ok()) {
        hafen_operations::explain_faults(&mut found, &status);
    }
    // The configuration has a clone instance under its ID without the instance number.
    let id = if cib.document().by_id(id).is_some() { id } else { id.split(':').next().unwrap_or(id) };
    Ok(ExplanationView {
        resource: found.resource,
        notes: found.notes,
        parts: found.parts.into_iter().map(part).collect(),
        would: found.counterfactuals.into_iter().map(would).collect(),
        rules: rules(&cib, id),
        definition: in_crm(&cib, id),
    })
}

fn part(part: PrimitiveExplanation) -> PartView {
    PartView {
        resource: part.resource,
        running_on: part.running_on,
        planned_on: part.planned_on,
        headline: part.headline,
        because: part.because,
        hosts: part.hosts.into_iter().map(standing).collect(),
    }
}

fn standing(standing: HostScore) -> HostScoreView {
    let steps = standing.contributions.into_iter().map(|step| ScoreStep {
        value: match step.change {
            ScoreChange::Add(value) if value >= 0 => format!("+{}", score::text(value)),
            ScoreChange::Add(value) => score::text(value),
            ScoreChange::Set(value) => format!("= {}", score::text(value)),
        },
        after: score::text(step.after),
        source: step.source,
        reason: step.reason,
    });
    HostScoreView {
        host: standing.host,
        runs_here: standing.runs_here,
        chosen: standing.chosen,
        unavailable: standing.unavailable,
        score: standing.score.map(score::text),
        steps: steps.collect(),
    }
}

fn would(found: Counterfactual) -> WhatIfView {
    WhatIfView {
        proposals: proposals(&found.edit).unwrap_or_default(),
        condition: found.condition,
        outcome: found.outcome,
        side_effects: found.side_effects,
    }
}

/// Returns the proposals that perform a hypothetical edit. `None` if any part of it has no proposal, such as the loss of a host.
fn proposals(edit: &Hypothesis) -> Option<Vec<Proposal>> {
    let one = match edit {
        Hypothesis::Remove { id, .. } => Proposal::Remove { id: id.clone() },
        Hypothesis::Clear { host, .. } => Proposal::Online { host: host.clone() },
        Hypothesis::Cleanup { resource, host } => {
            Proposal::CleanUp { resource: resource.clone(), host: Some(host.clone()) }
        }
        Hypothesis::Meta { resources, name: "target-role", value } if *value != "Stopped" => {
            Proposal::Start { resource: resources.last()?.clone() }
        }
        Hypothesis::Meta { resources, name: "is-managed", value: "true" } => {
            Proposal::Manage { resource: resources.last()?.clone() }
        }
        Hypothesis::All(edits) => {
            return edits.iter().map(proposals).collect::<Option<Vec<_>>>().map(|all| all.concat());
        }
        _ => return None,
    };
    Some(vec![one])
}

/// The constraints that name a resource, or the group or clone that contains it.
fn rules(cib: &Cib, id: &str) -> Vec<Rule> {
    let all = cib.constraints().into_iter().flat_map(|all| all.children());
    let family = std::iter::successors(cib.document().by_id(id), |one| one.parent());
    let family: Vec<&str> = family.filter_map(|one| one.id()).collect();
    let names = |one: &hafen_cib::Element<'_>| {
        let refers = |(name, value): (&str, &str)| {
            family.contains(&value) && matches!(name, "rsc" | "with-rsc" | "first" | "then" | "id")
        };
        let mut parts = std::iter::once(*one).chain(one.descendants());
        parts.any(|part| part.attributes().any(refers))
    };
    let ids = all.filter(names).filter_map(|one| one.id());
    ids.map(|rule| Rule { id: rule.to_owned(), text: in_crm(cib, rule) }).collect()
}

fn in_crm(cib: &Cib, id: &str) -> String {
    crate::api::configuration::shown(cib, [id.to_owned()]).trim().to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_somebody_can_bring_about_has_its_changes() {
        let ban = Hypothesis::Remove { id: "cli-ban-vm1-on-host2".into(), kind: "location constraint" };
        let standby = Hypothesis::Clear { host: "host2".into(), name: "standby" };
        assert_eq!(proposals(&Hypothesis::All(vec![ban.clone(), standby])).expect("both").len(), 2);
        let lost = Hypothesis::Lost { host: "host1".into() };
        assert_eq!(proposals(&lost), None);
        assert_eq!(proposals(&Hypothesis::All(vec![ban, lost])), None, "half of it is nothing");
    }
}
