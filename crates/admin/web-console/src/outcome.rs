//! The preview of changes for the UI. Its lines have a fixed set of kinds, so that users recognize them at a glance.

use std::collections::BTreeSet;

use hafen_analysis::ConsequenceKind;
use hafen_analysis::{Consequence, Blocker, UnplacedResource};
use hafen_cib::old_names;
use hafen_cib::views::ResourceKind;
use hafen_operations::{Considered, Proposal};
use hafen_scheduler::Verb;
use hafen_validation::editors;
use hafen_vm_definition::VmDefinition;
use ring::digest::{SHA256, digest};
use serde::Serialize;
use utoipa::ToSchema;

/// What changes lead to.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct Outcome {
    /// The changes, in their order.
    pub(crate) changes: Vec<ChangeWords>,
    /// What interrupts comes first.
    pub(crate) lines: Vec<Line>,
    /// What the crm shell would refuse to commit without force.
    pub(crate) errors: Vec<String>,
    /// Why the access lists will refuse it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) denied: Option<String>,
    /// Whether something that runs is interrupted.
    pub(crate) interrupts: bool,
    /// How many resources that run are stopped, for a while or for good. Clones and fence devices on a host that goes into standby are not counted.
    pub(crate) stopped: usize,
    /// The version of the configuration that it was found with.
    pub(crate) version: String,
    /// Names this outcome: to apply the changes, say which one was seen.
    pub(crate) seen: String,
    /// Whether an edit brings in old names of agents or options, for which `translate` is offered.
    pub(crate) has_old_names: bool,
}

/// A change in words.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct ChangeWords {
    words: String,
    /// The same for the crm shell, where that has words for it.
    command: Option<String>,
}

/// A consequence.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, ToSchema)]
pub(crate) struct Line {
    pub(crate) kind: Kind,
    /// The host or resource.
    pub(crate) subject: String,
    pub(crate) from: Option<String>,
    pub(crate) to: Option<String>,
    /// Why, or what else there is to say.
    pub(crate) reason: Option<String>,
    /// It is wanted, and cannot be done now.
    pub(crate) is_blocked: bool,
}

/// What happens, in the order in which it is told.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Kind {
    /// A host is fenced.
    Fenced,
    /// It would not run any more.
    Nowhere,
    /// It stays on a host that nothing is to run on.
    Stays,
    Stops,
    /// It is stopped, and started there or elsewhere.
    Restarts,
    MovesLive,
    Starts,
    /// It changes in another way: promoted, reloaded.
    Changes,
    /// It stays on a host in maintenance mode, and the cluster does not look after it.
    LeftAlone,
    /// What protects the cluster would be gone.
    Unprotected,
    Warning,
}

impl Outcome {
    pub(crate) fn of(considered: &Considered, proposals: &[Proposal]) -> Self {
        let preview = &considered.preview;
        // Omit the stop of a resource that has no host left: its `Nowhere` line covers that.
        let has_no_place = |one: &&Consequence| {
            one.to.is_none() && preview.leaves_nowhere().any(|idle| idle.resource == one.subject)
        };
        let mut lines: Vec<Line> =
            preview.consequences.iter().filter(|one| !has_no_place(one)).map(line).collect();
        lines.extend(preview.idle.iter().map(nowhere));
        lines.extend(considered.staying(proposals).into_iter().map(|one| {
            let kind = if one.is_meant { Kind::LeftAlone } else { Kind::Stays };
            Line { from: Some(one.host), ..said(kind, &one.resource, one.why.to_owned()) }
        }));
        lines.extend(preview.gaps.iter().map(|gap| said(Kind::Unprotected, "", gap.to_string())));
        lines.extend(preview.warnings.iter().map(|warning| said(Kind::Warning, "", warning.clone())));
        lines.extend(considered.caveats(proposals).into_iter().map(|text| said(Kind::Warning, "", text)));
        if preview.is_last_host {
            let text = "no host is left that may run resources".to_owned();
            lines.push(said(Kind::Unprotected, "", text));
        }
        if considered.is_unchecked {
            let text = "others have changed the configuration since, and what they changed is not on record";
            lines.push(said(Kind::Warning, "", text.to_owned()));
        }
        let is_edited = proposals.iter().any(|one| matches!(one, Proposal::Configure { .. }));
        let (errors, mut warnings) = if is_edited {
            editors::findings(&considered.before, &considered.after)
        } else {
            Default::default()
        };
        warnings.retain(|warning| !preview.warnings.contains(warning));
        warnings.extend(is_edited.then(|| deleted_along(considered, proposals)).into_iter().flatten());
        lines.extend(warnings.into_iter().map(|text| said(Kind::Warning, "", text)));
        lines.sort_by_key(|line| line.kind);
        let counts = |one: &&Consequence| {
            one.interrupts && !one.is_fencing() && !belongs_to_standby(considered, proposals, one)
        };
        let stopped = preview.consequences.iter().filter(counts).count();
        let seen = fingerprint(&(&lines, &errors));
        let version = considered.before.version().to_string();
        let changes = proposals.iter().map(|one| ChangeWords { words: one.words(), command: one.command() });
        Self {
            changes: changes.collect(),
            lines,
            errors,
            denied: None,
            interrupts: preview.interrupts(),
            stopped,
            version,
            seen,
            has_old_names: is_edited && has_old_names(considered, proposals),
        }
    }
}

/// Whether an old name is new, or is in an object that is edited.
fn has_old_names(Considered { before, after, .. }: &Considered, proposals: &[Proposal]) -> bool {
    let is_edited = |id: &String| {
        proposals
            .iter()
            .any(|one| matches!(one, Proposal::Configure { replaces, .. } if replaces.contains(id)))
    };
    let (_, notes) = old_names::translate(after);
    !notes.is_empty() && {
        let (_, known) = old_names::translate(before);
        notes.iter().any(|note| {
            is_edited(&note.id) || known.iter().all(|old| old.id != note.id || old.was != note.was)
        })
    }
}

/// Returns a warning for each object that an edit deletes without naming it, and for each VM definition that it deletes.
fn deleted_along(Considered { before, after, .. }: &Considered, proposals: &[Proposal]) -> Vec<String> {
    let names = |id: &String| {
        proposals.iter().any(|one| match one {
            Proposal::Configure { replaces, .. } => replaces.contains(id),
            // Do not warn about the temporary constraints of moves.
            other => {
                other.subject() == id || id.starts_with("cli-") || matches!(other, Proposal::Undo { .. })
            }
        })
    };
    let left: BTreeSet<String> = hafen_crm_language::objects(after).into_iter().map(|one| one.id).collect();
    let gone = hafen_crm_language::objects(before).into_iter().filter(|one| !left.contains(&one.id));
    let told = gone.filter_map(|one| match VmDefinition::stored(before, &one.id) {
        Some(_) => Some(format!("the definition of {} is deleted. Its disks stay", one.id)),
        None => (!names(&one.id)).then(|| format!("the {} {} is deleted, too", one.word, one.id)),
    });
    told.collect()
}

/// Returns the first 8 bytes of the SHA-256 of the value's JSON, in hex.
pub(crate) fn fingerprint(what: &impl Serialize) -> String {
    let text = serde_json::to_vec(what).unwrap_or_default();
    digest(&SHA256, &text).as_ref().iter().take(8).map(|byte| format!("{byte:02x}")).collect()
}

fn said(kind: Kind, subject: &str, reason: String) -> Line {
    Line { kind, subject: subject.to_owned(), from: None, to: None, reason: Some(reason), is_blocked: false }
}

/// Builds the line for a resource that no host can run: `Nowhere` if it is running, a warning if it is only meant to run.
fn nowhere(idle: &UnplacedResource) -> Line {
    if idle.from.is_empty() {
        return said(Kind::Warning, "", idle.to_string());
    }
    // The change itself explains why the resource leaves its host. Show only why it cannot run elsewhere.
    let is_elsewhere = |one: &&Blocker| one.host.as_ref().is_none_or(|host| !idle.from.contains(host));
    let reasons: Vec<String> = idle.reasons.iter().filter(is_elsewhere).map(ToString::to_string).collect();
    let line = said(Kind::Nowhere, &idle.resource, reasons.join("; "));
    Line { from: Some(idle.from.join(", ")), reason: line.reason.filter(|text| !text.is_empty()), ..line }
}

/// Whether the consequence is a clone instance stopping on, or a fence device leaving, a host that the proposals put in standby.
fn belongs_to_standby(considered: &Considered, proposals: &[Proposal], one: &Consequence) -> bool {
    let resource = considered.before.resource(one.subject.split(':').next().unwrap_or_default());
    let is_device = resource.is_some_and(|found| found.is_fencing_device());
    let is_instance = std::iter::successors(resource, |found| found.parent())
        .any(|found| found.kind() == ResourceKind::Clone);
    let leaves = |proposal: &Proposal| matches!(proposal, Proposal::Standby { host } if one.from.as_ref() == Some(host));
    (is_device || is_instance && one.is(Verb::Stop)) && proposals.iter().any(leaves)
}

fn line(one: &Consequence) -> Line {
    let kind = match one.effect {
        ConsequenceKind::Fence(_) => Kind::Fenced,
        ConsequenceKind::Resource(Verb::Stop) => Kind::Stops,
        ConsequenceKind::Resource(Verb::Restart | Verb::Recover | Verb::Move) => Kind::Restarts,
        ConsequenceKind::Resource(Verb::Migrate) => Kind::MovesLive,
        ConsequenceKind::Resource(Verb::Start) => Kind::Starts,
        _ if one.interrupts => Kind::Restarts,
        _ => Kind::Changes,
    };
    let verb = (kind == Kind::Changes).then(|| one.effect.to_string().to_lowercase());
    let reason = match (verb, one.specific_reason().map(str::to_owned)) {
        (Some(verb), Some(reason)) => Some(format!("{verb}: {reason}")),
        (verb, reason) => verb.or(reason),
    };
    Line {
        kind,
        subject: one.subject.clone(),
        from: one.from.clone(),
        to: one.to.clone(),
        reason,
        is_blocked: one.is_blocked,
    }
}

#[cfg(test)]
mod tests {
    use hafen_analysis::Preview;

    use super::*;

    fn consequence(effect: ConsequenceKind, subject: &str, interrupts: bool) -> Consequence {
        Consequence {
            effect,
            subject: subject.into(),
            from: Some("host1".into()),
            to: Some("host2".into()),
            reason: None,
            is_blocked: false,
            interrupts,
        }
    }

    #[test]
    fn what_has_no_place_is_told_once_with_the_reason() {
        let hindrance = |host: &str, reason: &str| Blocker {
            host: Some(host.into()),
            source: None,
            reason: reason.into(),
        };
        let reasons = vec![hindrance("host1", "the host is in standby"), hindrance("host2", "too small")];
        let idle = vec![UnplacedResource { resource: "vm1".into(), from: vec!["host1".into()], reasons }];
        let stop = Consequence { to: None, ..consequence(ConsequenceKind::Resource(Verb::Stop), "vm1", true) };
        let preview = Preview { consequences: vec![stop], idle, ..Preview::default() };
        let outcome = Outcome::of(&Considered { preview, ..Considered::default() }, &[]);
        let told: Vec<_> = outcome.lines.iter().map(|line| (line.kind, line.reason.as_deref())).collect();
        assert_eq!(told, [(Kind::Nowhere, Some("host2: too small"))]);
        assert_eq!(outcome.stopped, 1);
    }

    #[test]
    fn what_interrupts_comes_first_and_is_counted() {
        let consequences = vec![
            consequence(ConsequenceKind::Resource(Verb::Start), "vm3", false),
            consequence(ConsequenceKind::Resource(Verb::Migrate), "vm2", false),
            consequence(ConsequenceKind::Resource(Verb::Move), "vm1", true),
            consequence(ConsequenceKind::Fence("Fence (reboot)".into()), "host3", true),
        ];
        let preview = Preview { consequences, ..Preview::default() };
        let considered = Considered { preview, ..Considered::default() };
        let outcome = Outcome::of(&considered, &[]);
        let kinds: Vec<Kind> = outcome.lines.iter().map(|line| line.kind).collect();
        assert_eq!(kinds, [Kind::Fenced, Kind::Restarts, Kind::MovesLive, Kind::Starts]);
        assert!(outcome.interrupts && outcome.stopped == 1);
        let other = Considered { preview: Preview::default(), ..considered };
        assert_ne!(Outcome::of(&other, &[]).seen, outcome.seen);
    }
}
