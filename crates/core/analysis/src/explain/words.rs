//! The texts for the causes of score changes, and helpers for building sentences.

use hafen_scheduler::cluster::Role;
use hafen_scheduler::{Entry, ScoreReason};

/// Limit of names listed in one sentence.
const NAMES_MAXIMUM: usize = 10;

pub(super) fn role(role: Role) -> &'static str {
    match role {
        Role::Unknown => "Unknown",
        Role::Stopped => "Stopped",
        Role::Started => "Started",
        Role::Unpromoted => "Unpromoted",
        Role::Promoted => "Promoted",
    }
}

/// Describes why a score changed. `placed` returns the planned hosts of another resource.
pub(super) fn reason(entry: &Entry, placed: &dyn Fn(&str) -> Option<String>) -> String {
    let source = entry.source.as_str();
    let away = matches!(entry.change, hafen_scheduler::ScoreChange::Add(amount) if amount < 0);
    let place = |resource: &str| match placed(resource) {
        Some(host) => format!("{resource} (on {host})"),
        None => format!("{resource} (not running)"),
    };
    let constraint = |kind: &str| {
        if source.starts_with('#') || source.is_empty() {
            kind.to_owned()
        } else {
            format!("{kind} {source}")
        }
    };
    match &entry.reason {
        ScoreReason::NodeScore => "the host's own score".to_owned(),
        ScoreReason::Location => match &entry.rule {
            Some(rule) => format!("{}, rule {rule}", constraint("location constraint")),
            None => constraint("location constraint"),
        },
        ScoreReason::Stickiness => "it runs there and prefers to stay (resource-stickiness)".to_owned(),
        ScoreReason::Unmanaged => "it is not managed, and stays where it is".to_owned(),
        ScoreReason::Health => "the host's health (node-health-strategy)".to_owned(),
        ScoreReason::FailureThreshold => "it failed there as often as migration-threshold allows".to_owned(),
        ScoreReason::FailedOperation => "an operation failed there in a way that bans it".to_owned(),
        ScoreReason::FailedStop => "its stop failed there".to_owned(),
        ScoreReason::StorageUnreadable => "the host cannot read its storage, or has no lease".to_owned(),
        ScoreReason::NotAvoided => "other hosts have trouble with their network or storage".to_owned(),
        ScoreReason::Cordoned => "the host is cordoned".to_owned(),
        ScoreReason::NoRestart => "it can run there without a restart".to_owned(),
        ScoreReason::ShutdownLock => "it is kept for the host that was shut down (shutdown-lock)".to_owned(),
        ScoreReason::ExclusiveDiscovery => "resource-discovery=exclusive names other hosts".to_owned(),
        ScoreReason::Orphan => "it is no longer configured".to_owned(),
        ScoreReason::MultiplyActive => "it is active on several hosts".to_owned(),
        ScoreReason::Ticket => format!("its ticket is missing (constraint {source})"),
        ScoreReason::Stopped => "it is configured to be stopped".to_owned(),
        ScoreReason::ColocatedWith { primary } if source == "#group-members" => {
            format!("group: it runs with {}", place(primary))
        }
        ScoreReason::ColocatedWith { .. } if away => ban(entry, placed),
        ScoreReason::ColocatedWith { primary } => {
            format!("{} draws it to {}", constraint("colocation"), place(primary))
        }
        ScoreReason::DependentPreference { of } if source == "#group-members" => {
            format!("group: {of} runs with it")
        }
        ScoreReason::DependentPreference { of } => {
            let how = if away { "would rather not have it here" } else { "would like to run here with it" };
            format!("{}: {of} {how}", constraint("colocation"))
        }
        ScoreReason::PreferencesCapped => {
            "dependents' preferences would ban it here, and are ignored".to_owned()
        }
        ScoreReason::Capacity => "not enough capacity is left there (utilization)".to_owned(),
        ScoreReason::RemoteNode => "it is bound to a remote or guest node, or cannot run on one".to_owned(),
        ScoreReason::NodeClosed => "the host can run nothing, or the clone is kept from it".to_owned(),
        ScoreReason::NodeFull => "the host has all instances that it may have (clone-node-max)".to_owned(),
        ScoreReason::InstanceLimit => "all instances that may be active are placed (clone-max)".to_owned(),
        ScoreReason::PromotionScore if source.is_empty() => "promotion score".to_owned(),
        ScoreReason::PromotionScore => format!("promotion score ({source})"),
        ScoreReason::PromotionOrder => "the clone's score for choosing which instance to promote".to_owned(),
    }
}

/// Describes why a ledger entry bans a resource, as the rest of "it may not run there: ...".
pub(super) fn ban(entry: &Entry, placed: &dyn Fn(&str) -> Option<String>) -> String {
    match &entry.reason {
        ScoreReason::ColocatedWith { primary } => {
            let bond = if entry.source == "#group-members" {
                "its group".to_owned()
            } else {
                format!("colocation {}", entry.source)
            };
            match placed(primary) {
                Some(host) => format!("{bond} binds it to {primary}, which runs on {host}"),
                None => format!("{bond} binds it to {primary}, which does not run"),
            }
        }
        ScoreReason::Location => format!("{} bans it", reason(entry, placed)),
        ScoreReason::Health => "the host is not healthy (node-health-strategy)".to_owned(),
        ScoreReason::Stopped => "it is configured to be stopped".to_owned(),
        _ => reason(entry, placed),
    }
}

/// Joins names as "a, b and c".
pub(crate) fn list(names: &[String]) -> String {
    match names {
        [] => String::new(),
        [one] => one.clone(),
        [head @ .., last] => format!("{} and {last}", head.join(", ")),
    }
}

/// Joins names as "a, b and c". Names beyond `NAMES_MAXIMUM` are only counted.
pub fn names(names: &[String]) -> String {
    let more = names.len().saturating_sub(NAMES_MAXIMUM);
    let mut shown: Vec<String> = names.iter().take(NAMES_MAXIMUM).cloned().collect();
    if more > 0 {
        shown.push(format!("{more} more"));
    }
    list(&shown)
}

/// Capitalizes the first letter.
pub(super) fn sentence(text: &str) -> String {
    let mut letters = text.chars();
    letters.next().map_or(String::new(), |first| first.to_uppercase().chain(letters).collect())
}
