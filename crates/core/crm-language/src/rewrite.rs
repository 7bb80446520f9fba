//! Replaces the objects that were shown with a text that a user edited or a program filtered.

use std::collections::{BTreeMap, BTreeSet};

use hafen_cib::{Cib, Element, NodeId};

use crate::apply::{Mode, Nodes, make};
use crate::change::{ChangeError, rename};
use crate::delete::delete;
use crate::diagnostic::Diagnostic;
use crate::options;
use crate::show::{Filter, Object, objects};
use crate::statement::Statement;

/// Side effects of a rewrite.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RewriteEffects {
    /// Renamed objects, as (old ID, new ID).
    pub renamed: Vec<(String, String)>,
    /// Objects that were deleted because they cannot exist without one that the text omits.
    pub gone: Vec<String>,
}

/// Error of a rewrite. The CIB is unchanged.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RewriteError {
    /// The text has errors.
    Text(Vec<Diagnostic>),
    /// An object that the text omits cannot be deleted or renamed.
    Change(ChangeError),
}

impl From<ChangeError> for RewriteError {
    fn from(error: ChangeError) -> Self {
        Self::Change(error)
    }
}

/// An object that was shown but is not in the text.
struct Missing {
    word: &'static str,
    id: String,
    node: NodeId,
}

/// Replaces the objects that match `filter` with the statements.
///
/// An omitted object is deleted. If exactly one object of a kind is missing and one is new, it is renamed instead, with all
/// references to it. Nodes stay if there is no `node` statement. Set `keeps_comments` if comments were not shown: an object then
/// keeps its comments unless the text gives it some.
///
/// # Errors
///
/// The statements cannot be applied, or an omitted object is in use.
pub fn rewrite(
    cib: &mut Cib,
    filter: &Filter,
    statements: &[Statement],
    keeps_comments: bool,
) -> Result<RewriteEffects, RewriteError> {
    let mut changed = cib.clone();
    let mut done = RewriteEffects::default();
    let shown: BTreeSet<(&str, String)> = {
        let chosen = filter.over(&changed);
        let objects = objects(&changed);
        objects
            .iter()
            .filter(|object| chosen.lets(object))
            .map(|object| (object.word, object.id.clone()))
            .collect()
    };
    for (old, new) in renamed(&changed, &shown, statements) {
        rename(&mut changed, &old, &new)?;
        done.renamed.push((old, new));
    }
    let mut statements = statements.to_vec();
    if keeps_comments {
        let known: BTreeMap<String, Vec<String>> =
            objects(&changed).iter().map(|object| (object.id.clone(), object.comments())).collect();
        for statement in statements.iter_mut().filter(|statement| statement.draft.comments.is_empty()) {
            let id = statement.id().unwrap_or(statement.word.word);
            statement.draft.comments = known.get(id).cloned().unwrap_or_default();
        }
    }
    let statements = statements.as_slice();
    let shown: BTreeSet<(&str, String)> =
        shown.into_iter().filter(|(_, id)| !done.renamed.iter().any(|(old, _)| old == id)).collect();
    // Omitted option sets and fencing levels can be removed directly, because nothing depends on them.
    for one in missing(&changed, &shown, statements) {
        match one.word {
            "property" | "rsc_defaults" | "op_defaults" | "fencing_topology" => {
                changed.document_mut().remove(one.node);
            }
            _ => {}
        }
    }
    if filter.is_everything() {
        make(&mut changed, statements, Mode::Push, true).map_err(RewriteError::Text)?;
        *cib = changed;
        return Ok(done);
    }
    // Delete omitted parents first, so that the text can reuse their members. Delete other objects last, when the text has
    // removed its references to them.
    let is_holder = |one: &Missing| matches!(one.word, "group" | "clone" | "ms" | "master" | "bundle");
    let holders: Vec<String> =
        missing(&changed, &shown, statements).into_iter().filter(is_holder).map(|one| one.id).collect();
    let mut gone = delete(&mut changed, &holders)?.gone;
    make(&mut changed, statements, Mode::Update, true).map_err(RewriteError::Text)?;
    let others: Vec<String> = missing(&changed, &shown, statements).into_iter().map(|one| one.id).collect();
    gone.extend(delete(&mut changed, &others)?.gone);
    let left: BTreeSet<String> = objects(&changed).into_iter().map(|object| object.id).collect();
    gone.retain(|id| !left.contains(id) && !others.contains(id));
    done.gone = gone;
    *cib = changed;
    Ok(done)
}

/// Maps the deprecated keywords for promotable clones to `clone`.
fn kind(word: &str) -> &str {
    if matches!(word, "ms" | "master") { "clone" } else { word }
}

fn missing(cib: &Cib, shown: &BTreeSet<(&str, String)>, statements: &[Statement]) -> Vec<Missing> {
    let sets = options::targets(cib, statements);
    let named: BTreeSet<&str> = statements.iter().filter_map(Statement::id).collect();
    let has = |word: &str| statements.iter().any(|statement| statement.word.word == word);
    let is_missing = |object: &Object<'_>, element: Element<'_>| match object.word {
        "property" | "rsc_defaults" | "op_defaults" => {
            !sets.contains(&element.node()) && !named.contains(object.id.as_str())
        }
        "fencing_topology" => !has("fencing_topology"),
        "node" => has("node") && !named.contains(object.id.as_str()),
        _ => !named.contains(object.id.as_str()),
    };
    let mut found = Vec::new();
    for object in objects(cib).iter().filter(|object| shown.contains(&(object.word, object.id.clone()))) {
        let Some(element) = object.elements().first().copied() else { continue };
        if is_missing(object, element) {
            let holder = if object.word == "fencing_topology" { element.parent() } else { None };
            let node = holder.unwrap_or(element).node();
            found.push(Missing { word: object.word, id: object.id.clone(), node });
        }
    }
    found
}

/// Detects renames, as (old ID, new ID): exactly one object of a kind is missing, and exactly one is new.
fn renamed(cib: &Cib, shown: &BTreeSet<(&str, String)>, statements: &[Statement]) -> Vec<(String, String)> {
    let nodes = Nodes::of(cib);
    let is_new = |statement: &&Statement| {
        !matches!(
            statement.word.word,
            "node" | "monitor" | "property" | "rsc_defaults" | "op_defaults" | "fencing_topology" | "xml"
        ) && nodes.existing(cib, statement).is_none()
    };
    let new: Vec<&Statement> = statements.iter().filter(is_new).collect();
    let missing = missing(cib, shown, statements);
    let only_one = |word: &str| missing.iter().filter(|one| kind(one.word) == kind(word)).count() == 1;
    let mut renamed = Vec::new();
    for one in missing.iter().filter(|one| only_one(one.word)) {
        let mut same = new.iter().filter(|statement| kind(statement.word.word) == kind(one.word));
        if let (Some(id), None) = (same.next().and_then(|statement| statement.id()), same.next()) {
            renamed.push((one.id.clone(), id.to_string()));
        }
    }
    renamed
}
