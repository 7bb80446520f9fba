//! What a change of the configuration would make the cluster do, in words, before it is made.

use std::collections::BTreeSet;
use std::fmt;

use hafen_cib::Cib;

use crate::corrections;
use crate::date::Seconds;
use crate::forecast::{Fate, Hindrance};
use crate::model::{Cluster, Role, Variant};
use crate::protection::{self, Gap};
use crate::run::{self, Options};
use crate::transition::Verb;

/// What a change leads to. What the cluster is about to do anyway is not told.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Preview {
    /// What happens to hosts and resources: fencing first.
    pub consequences: Vec<Consequence>,
    /// What would not run on any host, though it is configured to run.
    pub idle: Vec<Idle>,
    /// No host is left that may run resources, and there is one now.
    pub is_last_host: bool,
    /// What protects the cluster now, and would not any more.
    pub gaps: Vec<Gap>,
    /// New problems of the changed configuration, and delays of its consequences.
    pub warnings: Vec<String>,
}

/// What happens to a host or a resource.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Consequence {
    /// What happens, as in `crm_simulate`'s summary of a transition: `Start`, `Stop`, `Restart`, `Recover`, `Move`, `Migrate`,
    /// `Promote`, `Demote`, `Re-promote`, `Reload`, `Fence (reboot)`, `Fence (off)`.
    pub verb: String,
    /// The resource's or the host's name.
    pub subject: String,
    /// Where it is now.
    pub from: Option<String>,
    /// Where it will be.
    pub to: Option<String>,
    /// Why, where that is known.
    pub reason: Option<String>,
    /// It is wanted, and cannot be done now.
    pub is_blocked: bool,
    /// Something that runs is interrupted: it stops, for a while or for good, or its host is fenced.
    pub interrupts: bool,
}

/// A resource that would not run on any host.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Idle {
    /// Its name.
    pub resource: String,
    /// Where it runs now.
    pub from: Vec<String>,
    /// Why, host by host.
    pub reasons: Vec<Hindrance>,
}

impl Preview {
    /// Whether something that runs is stopped, or a host fenced.
    #[must_use]
    pub fn interrupts(&self) -> bool {
        self.consequences.iter().any(|consequence| consequence.interrupts)
            || self.leaves_nowhere().next().is_some()
    }

    /// What runs now, and has no place left.
    pub fn leaves_nowhere(&self) -> impl Iterator<Item = &Idle> {
        self.idle.iter().filter(|idle| !idle.from.is_empty())
    }

    /// Whether nothing at all comes of it.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.consequences.is_empty()
            && self.idle.is_empty()
            && self.gaps.is_empty()
            && self.warnings.is_empty()
    }
}

impl fmt::Display for Consequence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.verb, self.subject)?;
        match (&self.from, &self.to) {
            (Some(from), Some(to)) if from == to => write!(f, " on {from}")?,
            (Some(from), Some(to)) => write!(f, " from {from} to {to}")?,
            (Some(host), None) | (None, Some(host)) => write!(f, " on {host}")?,
            (None, None) => {}
        }
        if let Some(reason) = &self.reason {
            write!(f, ", due to {reason}")?;
        }
        if self.is_blocked { f.write_str(" (not possible now)") } else { Ok(()) }
    }
}

impl fmt::Display for Idle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} would not run on any host", self.resource)?;
        let reasons: Vec<String> = self.reasons.iter().map(Hindrance::to_string).collect();
        if reasons.is_empty() { Ok(()) } else { write!(f, ": {}", reasons.join("; ")) }
    }
}

impl fmt::Display for Hindrance {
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

/// Plans for a CIB and for the changed one, both with the status as it is. `seconds` are those since 1970.
#[must_use]
pub fn preview(before: &Cib, after: &Cib, seconds: u64) -> Preview {
    let now = Seconds::try_from(seconds).unwrap_or(Seconds::MAX);
    let inputs = [before, after].map(|cib| corrections::applied(cib, now));
    let present = run::decide(&inputs[0], now, Options::default());
    let changed = run::decide(&inputs[1], now, Options { explain: true, ..Options::default() });
    let due = present.consequences();
    let mut consequences = changed.consequences();
    consequences.retain(|consequence| !due.contains(consequence));
    let idle = changed.idle_unlike(&present);
    let known = present.build_plan().warnings;
    let mut warnings = changed.build_plan().warnings;
    let has_host = |cluster: &Cluster<'_>| cluster.nodes.iter().any(|node| node.available() && !node.remote);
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

impl Verb {
    /// Whether what runs stops, for a while at least.
    fn interrupts(self) -> bool {
        match self {
            Verb::Stop | Verb::Restart | Verb::Recover | Verb::Move | Verb::Demote | Verb::RePromote => true,
            Verb::Start | Verb::Migrate | Verb::Promote | Verb::Reload => false,
        }
    }
}

impl Cluster<'_> {
    pub(crate) fn consequences(&self) -> Vec<Consequence> {
        let name = |node| self.node(node).uname.clone();
        let fencings = self.node_changes().into_iter().map(|change| Consequence {
            verb: change.task,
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
                verb: change.verb.word().to_owned(),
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

    /// What runs nowhere here, and does in another plan, or is not known there.
    fn idle_unlike(&self, present: &Cluster<'_>) -> Vec<Idle> {
        let (planned, running, before) = (self.places_planned(), self.places_now(), present.places_planned());
        let old: BTreeSet<String> = present.resource_ids().map(|known| present.shared_name(known)).collect();
        let (mut idle, mut listed) = (Vec::new(), BTreeSet::new());
        for resource in self.resource_ids() {
            let name = self.shared_name(resource);
            let is_new = !old.contains(&name);
            let known = self.rsc(resource);
            let is_to_run = known.variant == Variant::Primitive
                && !known.orphan
                // The connection to a guest node follows its machine.
                && known.guest_of.is_none()
                && self.target_role(resource) != Some(Role::Stopped);
            if !is_to_run || planned.contains_key(&name) || !listed.insert(name.clone()) {
                continue;
            }
            if !is_new && !before.contains_key(&name) {
                continue;
            }
            if let Fate::Nowhere { reasons } = self.fate(&name, None, &[]) {
                let from = running.get(&name).map(|(hosts, _)| hosts.clone()).unwrap_or_default();
                idle.push(Idle { resource: name, from, reasons });
            }
        }
        idle
    }
}

#[cfg(test)]
mod tests;
