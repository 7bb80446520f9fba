//! A running cluster's exceptions to Pacemaker's rules, for reasons that only its daemons know.
//!
//! The coordinator applies corrections to the scheduler's input. Clients get the same list in the status section, so that previews and
//! explanations agree with the cluster. `crm_simulate` ignores it.

use std::borrow::Cow;
use std::collections::BTreeSet;

use hafen_cib::{Cib, Element};

use crate::date::Seconds;
use crate::host_corrections::{self, AVOID, BAN, EXCUSE, STAY};
use crate::model::Variant;
use crate::run::{self, Options};

/// The element of the status section that lists the corrections.
const SECTION: &str = "hafen_corrections";

/// The effect of a correction on its resource.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CorrectionEffect {
    /// The resource moves by a stop and a start instead of a live migration.
    NoMigration,
    /// The resource is unmanaged.
    Unmanaged,
    /// The resource is not started.
    Stopped,
    /// The resource does not cause a running resource that it is colocated with to move.
    NoInfluence,
    /// A failed stop blocks the resource instead of fencing its host.
    BlockStop,
    /// Failures do not ban the resource from any host if it would otherwise be stopped.
    LastResort,
    /// The resource's start or move is planned as usual, but delayed.
    Wait,
    /// The resource may be running where its history does not show it, so the plan for it is unreliable.
    Uncertain,
    /// The resource does not go to the correction's host, which cannot read its storage or has no lease.
    Ban,
    /// The resource prefers the other allowed hosts to the correction's host, by a finite score above its stickiness.
    Avoid,
    /// On the correction's host a failed recurring monitor is ignored, and a failed probe or stop blocks the resource.
    Excuse,
}

const NAMES: [(CorrectionEffect, &str); 11] = [
    (CorrectionEffect::NoMigration, "no-migration"),
    (CorrectionEffect::Unmanaged, "unmanaged"),
    (CorrectionEffect::Stopped, "stopped"),
    (CorrectionEffect::NoInfluence, "no-influence"),
    (CorrectionEffect::BlockStop, "block-stop"),
    (CorrectionEffect::LastResort, "last-resort"),
    (CorrectionEffect::Wait, "wait"),
    (CorrectionEffect::Uncertain, "uncertain"),
    (CorrectionEffect::Ban, "ban"),
    (CorrectionEffect::Avoid, "avoid"),
    (CorrectionEffect::Excuse, "excuse"),
];

/// An exception to Pacemaker's rules for one resource.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Correction {
    /// The ID of a primitive.
    pub resource: String,
    pub effect: CorrectionEffect,
    /// The rest of a sentence that begins with the ID: `waits for the stop of db on host2`.
    pub text: String,
    /// The host that the correction is about. A wait without one applies to all hosts.
    pub host: Option<String>,
}

impl Correction {
    /// Creates a correction that applies to all hosts.
    pub fn new(resource: &str, effect: CorrectionEffect, text: impl Into<String>) -> Self {
        Correction { resource: resource.to_owned(), effect, text: text.into(), host: None }
    }

    /// Whether the correction delays a resource's start on a host, or its move there.
    pub fn delays(&self, resource: &str, host: &str) -> bool {
        self.effect == CorrectionEffect::Wait
            && self.resource == resource
            && self.host.as_ref().is_none_or(|own| own == host)
    }

    /// Changes the scheduler's input, so that it decides accordingly.
    pub fn apply(&self, cib: &mut Cib) {
        let kind = match self.effect {
            CorrectionEffect::Ban => BAN,
            CorrectionEffect::Avoid => AVOID,
            CorrectionEffect::Excuse => EXCUSE,
            effect => return effect.apply(cib, &self.resource),
        };
        host_corrections::add(cib, kind, &self.resource, self.host.as_deref().unwrap_or_default());
    }

    pub fn sentence(&self) -> String {
        format!("{} {}", self.resource, self.text)
    }
}

impl CorrectionEffect {
    /// Changes the configuration of a resource, so that the scheduler decides accordingly. Effects that need a host are left to
    /// [`Correction::apply`].
    pub fn apply(self, cib: &mut Cib, resource: &str) {
        match self {
            CorrectionEffect::NoMigration => force_meta(cib, resource, "allow-migrate", "false"),
            CorrectionEffect::Unmanaged => force_meta(cib, resource, "is-managed", "false"),
            CorrectionEffect::Stopped => force_meta(cib, resource, "target-role", "Stopped"),
            CorrectionEffect::NoInfluence => force_meta(cib, resource, "critical", "false"),
            CorrectionEffect::BlockStop => block_stop(cib, resource),
            CorrectionEffect::LastResort => force_meta(cib, resource, "migration-threshold", "0"),
            CorrectionEffect::Wait
            | CorrectionEffect::Uncertain
            | CorrectionEffect::Ban
            | CorrectionEffect::Avoid
            | CorrectionEffect::Excuse => {}
        }
    }
}

/// Changes the scheduler's input, so that a resource, or its instance on `host`, keeps running there.
pub fn leave_in_place(cib: &mut Cib, resource: &str, host: &str) {
    host_corrections::add(cib, STAY, resource, host);
}

/// Sets a meta attribute that overrides the configured one.
fn force_meta(cib: &mut Cib, resource: &str, name: &str, value: &str) {
    let Some(primitive) = cib.resource(resource).map(|resource| resource.element().node()) else { return };
    let (document, id) = (cib.document_mut(), format!("{resource}-forced-{name}"));
    let set = document.insert_element(primitive, 0, "meta_attributes");
    document.set_attribute(set, "id", &id);
    document.set_attribute(set, "score", "INFINITY");
    document
        .append_new(set, "nvpair")
        .with("id", &format!("{id}-value"))
        .with("name", name)
        .with("value", value);
}

/// Sets `on-fail=block` for the stop.
fn block_stop(cib: &mut Cib, id: &str) {
    let Some(resource) = cib.resource(id) else { return };
    let timeout = format!("{}ms", resource.operation_timeout_ms("stop", 0));
    let (primitive, operations) = (resource.element().node(), resource.element().child("operations"));
    let stops = operations.into_iter().flat_map(|all| all.children_named("op"));
    let stops: Vec<_> = stops.filter(|op| op.attribute("name") == Some("stop")).map(|op| op.node()).collect();
    let (operations, document) = (operations.map(|all| all.node()), cib.document_mut());
    stops.iter().for_each(|stop| document.set_attribute(*stop, "on-fail", "block"));
    if stops.is_empty() {
        let operations = operations.unwrap_or_else(|| document.append_element(primitive, "operations"));
        let stop = document.append_new(operations, "op").with("id", &format!("{id}-stop-blocks"));
        stop.with("name", "stop").with("interval", "0").with("timeout", &timeout).with("on-fail", "block");
    }
}

/// Adds corrections to the status section.
pub fn write(cib: &mut Cib, corrections: &[Correction]) {
    if corrections.is_empty() {
        return;
    }
    let status = cib.status_or_new();
    let document = cib.document_mut();
    let section = document.append_element(status, SECTION);
    for Correction { resource, effect, text, host } in corrections {
        let name = NAMES.iter().find(|(known, _)| known == effect).map_or("", |(_, name)| name);
        let element = document.append_new(section, "correction").with("rsc", resource);
        let element = element.with("effect", name).with("text", text);
        if let Some(host) = host {
            element.with("node", host);
        }
    }
}

/// Parses the corrections in the status section. Skips unknown effects, which come from a newer release.
pub fn read(cib: &Cib) -> Vec<Correction> {
    let correction = |element: Element<'_>| {
        let (effect, _) = NAMES.iter().find(|(_, name)| Some(*name) == element.attribute("effect"))?;
        let host = element.attribute("node").map(str::to_owned);
        Some(Correction {
            host,
            ..Correction::new(element.attribute("rsc")?, *effect, element.attribute("text")?)
        })
    };
    let section = cib.status().and_then(|status| status.child(SECTION));
    section.into_iter().flat_map(Element::children).filter_map(correction).collect()
}

/// Returns the CIB with the corrections of its status section applied.
pub fn applied(cib: &Cib, now: Seconds) -> Cow<'_, Cib> {
    let mut corrected = Cow::Borrowed(cib);
    let (last_resorts, others): (Vec<_>, Vec<_>) =
        read(cib).into_iter().partition(|one| one.effect == CorrectionEffect::LastResort);
    for correction in others
        .iter()
        .filter(|one| !matches!(one.effect, CorrectionEffect::Wait | CorrectionEffect::Uncertain))
    {
        correction.apply(corrected.to_mut());
    }
    if !last_resorts.is_empty() {
        let placed = placed(&corrected, now);
        for correction in last_resorts.iter().filter(|one| !placed.contains(&one.resource)) {
            correction.apply(corrected.to_mut());
        }
    }
    corrected
}

/// Returns the names of the primitives that are planned to run.
fn placed(cib: &Cib, now: Seconds) -> BTreeSet<String> {
    let cluster = run::decide(cib, now, Options::default());
    let placed = cluster.resource_ids().filter(|id| {
        let known = cluster.rsc(*id);
        known.variant == Variant::Primitive
            && known.placing.assigned_to.is_some()
            && known.placing.next_role.is_active()
    });
    placed.map(|id| cluster.shared_name(id)).collect()
}
