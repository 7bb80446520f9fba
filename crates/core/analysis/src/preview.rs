//! Previews the actions that a configuration change would cause.

mod migrations;

use std::collections::BTreeSet;
use std::fmt;

use hafen_cib::Cib;
use hafen_scheduler::Options;
use hafen_scheduler::Verb;
use hafen_scheduler::cluster::DEFAULT_STOP_REASON;
use hafen_scheduler::cluster::{Role, Variant};
use hafen_scheduler::corrections;
use hafen_scheduler::date::Seconds;

use crate::forecast::{Blocker, ForecastOutcome};
use crate::protection::{self, Gap};
use crate::view::ClusterView;

/// The effects of a change. Actions that the cluster would take anyway are omitted.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Preview {
    /// The actions on hosts and resources, fencing first.
    pub consequences: Vec<Consequence>,
    /// Resources that are configured to run, but would not run on any host.
    pub idle: Vec<UnplacedResource>,
    /// Whether the change takes away the last host that can run resources.
    pub is_last_host: bool,
    /// Protections that the change would remove.
    pub gaps: Vec<Gap>,
    /// New problems of the changed configuration, and delays of its consequences.
    pub warnings: Vec<String>,
}

/// The kind of a consequence. It is displayed as in `crm_simulate`'s transition summary.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ConsequenceKind {
    Resource(Verb),
    /// Contains the description, such as `Fence (reboot)`.
    Fence(String),
}

impl fmt::Display for ConsequenceKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ConsequenceKind::Resource(verb) => f.write_str(verb.word()),
            ConsequenceKind::Fence(description) => f.write_str(description),
        }
    }
}

/// A planned action on a host or a resource.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Consequence {
    pub effect: ConsequenceKind,
    /// The resource's or the host's name.
    pub subject: String,
    /// The resource's current host.
    pub from: Option<String>,
    /// The resource's planned host.
    pub to: Option<String>,
    pub reason: Option<String>,
    /// Whether the action is needed but cannot run at present.
    pub is_blocked: bool,
    /// Whether the action interrupts a running resource, temporarily or permanently, or fences a host.
    pub interrupts: bool,
}

/// A resource that would not run on any host.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnplacedResource {
    pub resource: String,
    /// The hosts that it currently runs on.
    pub from: Vec<String>,
    /// The reasons, per host.
    pub reasons: Vec<Blocker>,
}

impl Preview {
    /// Whether a running resource is interrupted or a host is fenced.
    #[must_use]
    pub fn interrupts(&self) -> bool {
        self.consequences.iter().any(|consequence| consequence.interrupts)
            || self.leaves_nowhere().next().is_some()
    }

    /// Returns the running resources that would have no host left.
    pub fn leaves_nowhere(&self) -> impl Iterator<Item = &UnplacedResource> {
        self.idle.iter().filter(|idle| !idle.from.is_empty())
    }

    /// Whether the change has no effect to report.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.consequences.is_empty()
            && self.idle.is_empty()
            && self.gaps.is_empty()
            && self.warnings.is_empty()
    }
}

impl Consequence {
    #[must_use]
    pub fn is(&self, verb: Verb) -> bool {
        self.effect == ConsequenceKind::Resource(verb)
    }

    #[must_use]
    pub fn is_fencing(&self) -> bool {
        matches!(self.effect, ConsequenceKind::Fence(_))
    }

    /// Returns the reason, unless it is the one that every stop gets, even a requested one.
    #[must_use]
    pub fn specific_reason(&self) -> Option<&str> {
        self.reason.as_deref().filter(|reason| *reason != DEFAULT_STOP_REASON)
    }
}

impl fmt::Display for Consequence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.effect, self.subject)?;
        match (&self.from, &self.to) {
            (Some(from), Some(to)) if from == to => write!(f, " on {from}")?,
            (Some(from), Some(to)) => write!(f, " from {from} to {to}")?,
            (Some(host), None) | (None, Some(host)) => write!(f, " on {host}")?,
            (None, None) => {}
        }
        if let Some(reason) = self.specific_reason() {
            write!(f, ", due to {reason}")?;
        }
        if self.is_blocked { f.write_str(" (not possible now)") } else { Ok(()) }
    }
}

impl fmt::Display for UnplacedResource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} would not run on any host", self.resource)?;
        let reasons: Vec<String> = self.reasons.iter().map(Blocker::to_string).collect();
        if reasons.is_empty() { Ok(()) } else { write!(f, ": {}", reasons.join("; ")) }
    }
}

impl fmt::Display for Blocker {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(host) = &self.host {
            write!(f, "{host}: ")?;
        }
        f.write_str(&self.reason)?;
        match &self.source {
            Some(source) if !source.is_empty() => write!(f, " ({source})"),
            _ => Ok(()),
        }
    }
}

/// Compares the plans for a CIB and for its changed version, both with the current status. `seconds` is the time since 1970.
/// A live migration in progress counts as complete.
#[must_use]
pub fn preview(before: &Cib, after: &Cib, seconds: u64) -> Preview {
    let completed = [before, after].map(migrations::completed);
    let (before, after) = (&*completed[0], &*completed[1]);
    let now = Seconds::try_from(seconds).unwrap_or(Seconds::MAX);
    let inputs = [before, after].map(|cib| corrections::applied(cib, now));
    let present = ClusterView::decide(&inputs[0], now, Options::default());
    let changed = ClusterView::decide(&inputs[1], now, Options { explain: true, ..Options::default() });
    let due = present.consequences();
    let mut consequences = changed.consequences();
    consequences.retain(|consequence| !due.contains(consequence));
    let idle = changed.idle_unlike(&present);
    let known = present.build_plan().warnings;
    let mut warnings = changed.build_plan().warnings;
    let has_host =
        |cluster: &ClusterView<'_>| cluster.nodes.iter().any(|node| node.available() && !node.remote);
    let is_last_host = has_host(&present) && !has_host(&changed);
    let mut gaps = protection::new_gaps(before, after, seconds);
    gaps.retain(|gap| !(is_last_host && gap.is_standby()));
    warnings
        .retain(|warning| !known.contains(warning) && !gaps.iter().any(|gap| gap.to_string() == *warning));
    let due = present.obstacle_warnings();
    warnings.extend(changed.obstacle_warnings().into_iter().filter(|warning| !due.contains(warning)));
    for wait in corrections::read(before) {
        let is_delayed =
            |one: &Consequence| one.to.as_ref().is_some_and(|host| wait.delays(&one.subject, host));
        warnings.extend(consequences.iter().any(is_delayed).then(|| wait.sentence()));
    }
    Preview { consequences, idle, is_last_host, gaps, warnings }
}

impl ClusterView<'_> {
    pub(crate) fn consequences(&self) -> Vec<Consequence> {
        let name = |node| self.node(node).uname.clone();
        let fencings = self.node_changes().into_iter().map(|change| Consequence {
            effect: ConsequenceKind::Fence(change.task),
            subject: name(change.node),
            from: None,
            to: None,
            reason: change.reason,
            is_blocked: false,
            interrupts: true,
        });
        let mut all: Vec<Consequence> = fencings.collect();
        for change in self.changes() {
            let (reason, is_blocked) = self.why(&change);
            all.push(Consequence {
                effect: ConsequenceKind::Resource(change.verb),
                subject: self.shared_name(change.resource),
                from: change.from.map(name),
                to: change.to.map(name),
                reason,
                is_blocked,
                interrupts: change.verb.interrupts() && change.from.is_some() && !is_blocked,
            });
        }
        all
    }

    /// Returns the resources that have no host in this plan, but have one in `present` or are new.
    fn idle_unlike(&self, present: &ClusterView<'_>) -> Vec<UnplacedResource> {
        let (planned, running, before) = (self.places_planned(), self.places_now(), present.places_planned());
        let old: BTreeSet<String> = present.resource_ids().map(|known| present.shared_name(known)).collect();
        let (mut idle, mut listed) = (Vec::new(), BTreeSet::new());
        for resource in self.resource_ids() {
            let name = self.shared_name(resource);
            let is_new = !old.contains(&name);
            let known = self.rsc(resource);
            let is_to_run = known.variant == Variant::Primitive
                && !known.orphan
                // The connection to a guest node follows its VM.
                && known.guest_of.is_none()
                && self.target_role(resource) != Some(Role::Stopped);
            if !is_to_run || planned.contains_key(&name) || !listed.insert(name.clone()) {
                continue;
            }
            if !is_new && !before.contains_key(&name) {
                continue;
            }
            if let ForecastOutcome::Nowhere { reasons } = self.fate(&name, None, &[]) {
                let from = running.get(&name).map(|(hosts, _)| hosts.clone()).unwrap_or_default();
                idle.push(UnplacedResource { resource: name, from, reasons });
            }
        }
        idle
    }
}

#[cfg(test)]
mod tests;
