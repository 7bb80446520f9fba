//! What is wrong with a cluster: one list for the status, the screen and the console. One cause is one row, with what it holds up and the
//! next step; what waits for a human comes first.

mod failures;
mod hosts;
pub(crate) mod remotes;
mod resources;

use hafen_protocol::client::{Advice, GapExtent, ProtectionGap, StatusReport};
use hafen_scheduler::Leftover;
use serde::Serialize;

use crate::halts::Halt;
use crate::{Condition, Picture};

pub use failures::failure_words;
pub use hosts::{fencing_details, fencing_words};

/// So many names are told in a line.
const NAMES_MAXIMUM: usize = 40;

/// How soon somebody has to see to a problem, the most urgent first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Urgency {
    /// The cluster waits for a human, or does not protect anything until one acts.
    Human,
    /// Something stays down, and the cluster does nothing more about it.
    Stuck,
    /// The cluster is mending it.
    Mending,
    /// Nothing is down; the next failure may end badly.
    Risk,
    /// Left over from something that is past.
    Leftover,
}

/// What can be done about a problem from where it is shown.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case", tag = "do")]
pub enum Act {
    /// Move a resource to a host.
    Move {
        /// The resource.
        resource: String,
        /// Where to.
        host: String,
    },
    /// Forget a resource's failures, so that it is looked at afresh.
    CleanUp {
        /// The resource.
        resource: String,
    },
    /// Acknowledge that a resource ran on several hosts at once.
    Acknowledge {
        /// The resource.
        resource: String,
    },
    /// Forget the fencings on record of a host.
    ForgetFencings {
        /// The host.
        host: String,
    },
}

impl Act {
    /// What is done, in words.
    #[must_use]
    pub fn words(&self) -> String {
        match self {
            Act::Move { resource, host } => format!("Move {resource} to {host}"),
            Act::CleanUp { resource } => format!("Clean up {resource}"),
            Act::Acknowledge { resource } => format!("Acknowledge the alarm for {resource}"),
            Act::ForgetFencings { host } => format!("Delete the fencing history of {host}"),
        }
    }
}

/// Something that is wrong.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Problem {
    /// How soon somebody has to see to it.
    pub urgency: Urgency,
    /// How bad it is.
    pub condition: Condition,
    /// A stable word for programs.
    pub kind: &'static str,
    /// The cause, in a few words.
    pub cause: String,
    /// Why, and what follows from it, without a full stop; may be empty.
    pub why: String,
    /// The host that it is about.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub host: Option<String>,
    /// The resource that it is about.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub resource: Option<String>,
    /// The resources that do not run because of it, or of which nobody knows.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub holds_up: Vec<String>,
    /// Since when, in milliseconds since the Unix epoch, where that is known.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub since_ms: Option<u64>,
    /// The next step, in a sentence; nothing where the cluster mends it.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub fix: String,
    /// What takes it away at once.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub act: Option<Act>,
    /// What else is known of it, line by line.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub details: Vec<String>,
}

impl Problem {
    fn new(
        urgency: Urgency,
        condition: Condition,
        kind: &'static str,
        cause: impl Into<String>,
        why: impl Into<String>,
    ) -> Self {
        Self {
            urgency,
            condition,
            kind,
            cause: cause.into(),
            why: why.into(),
            host: None,
            resource: None,
            holds_up: Vec::new(),
            since_ms: None,
            fix: String::new(),
            act: None,
            details: Vec::new(),
        }
    }

    /// The same with the next step.
    #[must_use]
    pub fn text_with_fix(&self) -> String {
        if self.fix.is_empty() { self.text() } else { format!("{}. {}", self.text(), self.fix) }
    }

    /// What is wrong, why, and what it holds up: a sentence or two without the last full stop.
    #[must_use]
    pub fn text(&self) -> String {
        let why = if self.why.is_empty() { String::new() } else { format!(": {}", self.why) };
        let held = if self.holds_up.is_empty() {
            String::new()
        } else {
            format!(". Affected: {}", names(&self.holds_up))
        };
        format!("{}{why}{held}", self.cause)
    }
}

/// As many names as are told in a line.
pub(crate) fn names(ids: &[impl AsRef<str>]) -> String {
    let more = ids.len().saturating_sub(NAMES_MAXIMUM);
    let told: Vec<&str> = ids.iter().take(NAMES_MAXIMUM).map(AsRef::as_ref).collect();
    let more = if more > 0 { format!(" and {more} more") } else { String::new() };
    told.join(", ") + &more
}

/// How the cluster is, for programs: what its daemon tells, and what is wrong as a person is told it.
#[derive(Debug, Serialize)]
pub struct Overview<'p> {
    /// The status.
    #[serde(flatten)]
    pub status: &'p StatusReport,
    /// Whether the virtual machines run.
    pub headline: Option<String>,
    /// What is wrong, the most urgent first.
    pub problems: Vec<Problem>,
    /// The space of the site file's pools.
    #[serde(skip_serializing_if = "std::collections::BTreeMap::is_empty")]
    pub pools: std::collections::BTreeMap<String, hafen_site::Space>,
}

impl<'p> Overview<'p> {
    /// `moment` words a time in milliseconds since the Unix epoch.
    #[must_use]
    pub fn of(picture: &'p Picture, moment: &dyn Fn(u64) -> String) -> Self {
        Self {
            status: &picture.status,
            headline: picture.headline(),
            problems: problems(picture, moment),
            pools: crate::pool_spaces(&picture.status),
        }
    }
}

/// All that is wrong. `moment` words a time in milliseconds since the Unix epoch.
#[must_use]
pub fn problems(picture: &Picture, moment: &dyn Fn(u64) -> String) -> Vec<Problem> {
    let status = &picture.status;
    let mut all: Vec<Problem> = status
        .alarms
        .iter()
        .map(|alarm| {
            let (resource, cause) = (alarm.resource.clone(), alarm.summary());
            Problem {
                act: Some(Act::Acknowledge { resource: resource.clone() }),
                fix: format!("Check its disks, then `hafen alarm ack {resource}`"),
                since_ms: Some(alarm.since.saturating_mul(1000)),
                resource: Some(resource),
                ..Problem::new(Urgency::Human, Condition::Wrong, "runs-twice", cause, alarm.span(moment))
            }
        })
        .collect();
    // The quorum, hosts and resources of its former cluster mean nothing on a removed host.
    if status.advice.contains(&Advice::Leave) {
        let cause = "This host was removed from the cluster";
        let removed = Problem::new(Urgency::Human, Condition::Wrong, "removed", cause, "");
        all.insert(0, Problem { fix: Advice::Leave.text(), ..removed });
        return all;
    }
    // What is told of a lost host or remote node is part of its own row.
    let gaps = status.protection.iter().filter(|gap| gap.host.is_none());
    all.extend(gaps.map(unprotected));
    all.extend(without_cluster(picture));
    hosts::problems(picture, moment, &mut all);
    remotes::problems(picture, moment, &mut all);
    failures::problems(picture, moment, &mut all);
    resources::problems(picture, &mut all);
    all.extend(picture.forgotten_restarts().map(|halt| standing_still(halt, moment)));
    let warning = |text: &String| Problem::new(Urgency::Risk, Condition::Warn, "warning", text, "");
    all.extend(status.other_warnings().map(warning));
    all.extend(picture.leftovers.iter().map(|one| left_over(one, picture.seen_at)));
    // Within the same urgency the order above holds, unless more machines wait for one.
    all.sort_by_key(|problem| (problem.urgency, std::cmp::Reverse(problem.holds_up.len())));
    all
}

/// A restart whose author is gone.
fn standing_still(halt: &Halt, moment: &dyn Fn(u64) -> String) -> Problem {
    let name = &halt.resource;
    let why = format!("it starts again by itself at {}", moment(halt.end.saturating_mul(1000)));
    let cause = format!("{name} is stopped for a restart");
    Problem {
        fix: format!("`hafen crm resource clear {name}` starts it now"),
        resource: Some(name.clone()),
        ..Problem::new(Urgency::Mending, Condition::Busy, "restart", cause, why)
    }
}

/// A constraint that a move or a ban left behind.
fn left_over(one: &Leftover, now: u64) -> Problem {
    let cause = format!("{}: {}", one.id, one.effect(i64::try_from(now).unwrap_or(i64::MAX)));
    Problem {
        fix: format!("`{}` removes it", one.remedy()),
        resource: Some(one.resource.clone()),
        ..Problem::new(Urgency::Leftover, Condition::Warn, "move", cause, "")
    }
}

/// A gap in the cluster's protection.
fn unprotected(gap: &ProtectionGap) -> Problem {
    let (urgency, condition) = match gap.extent {
        GapExtent::Off => (Urgency::Human, Condition::Wrong),
        GapExtent::Weak | GapExtent::Part => (Urgency::Risk, Condition::Warn),
    };
    let problem = match gap.extent {
        GapExtent::Off => {
            Problem::new(urgency, condition, "not-protected", "the cluster is not protected", &gap.what)
        }
        GapExtent::Weak | GapExtent::Part => Problem::new(urgency, condition, "weakness", &gap.what, ""),
    };
    Problem { fix: gap.fix.clone(), ..problem }
}

/// What keeps the whole cluster from doing anything.
fn without_cluster(picture: &Picture) -> Option<Problem> {
    let status = &picture.status;
    let stuck =
        |kind, cause: String, why: &str| Problem::new(Urgency::Human, Condition::Wrong, kind, cause, why);
    let problem = if let Some(lost) = &status.bus_lost {
        stuck("cut-off", format!("{} has lost contact with the other hosts", status.host), lost)
    } else if !status.quorate {
        let unseen = status.hosts.iter().filter(|host| matches!(host.state.as_str(), "unclean" | "offline"));
        let unseen: Vec<&str> = unseen.map(|host| host.name.as_str()).collect();
        let mut why = match unseen.as_slice() {
            [] => "a majority of hosts is missing".to_owned(),
            unseen => format!("it does not see {}; what runs there is unknown", names(unseen)),
        };
        if let Some(seconds) = status.stops_in_seconds {
            why += &format!("; what runs on {} is stopped in {seconds} s", status.host);
        }
        stuck("no-quorum", format!("{} has no quorum", status.host), &why)
    } else if status.coordinator.is_none() {
        let (cause, why) =
            ("no host coordinates", "the hosts are electing one, and nothing starts until then");
        return Some(Problem::new(Urgency::Mending, Condition::Wrong, "no-coordinator", cause, why));
    } else {
        return None;
    };
    let is_step = |advice: &&Advice| matches!(advice, Advice::ProceedWithout { .. } | Advice::LookAtNetwork);
    let fix = status.advice.iter().find(is_step).map(Advice::text).unwrap_or_default();
    Some(Problem {
        fix,
        holds_up: picture.idle().map(|(resource, _)| resource.id.clone()).collect(),
        ..problem
    })
}
