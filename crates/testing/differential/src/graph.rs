//! Compares transition graphs, ignoring the IDs of their actions and synapses.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::hash::{Hash as _, Hasher};

use hafen_cib::xml::{Document, Element};

/// The key that matches an action across two graphs: kind, operation, operation key and node.
pub type Identity = (String, String, String, String);

/// An action with its attributes, its resource and its synapse's priority.
type Detail = (Identity, Vec<(String, String)>, Vec<String>, String);

/// A transition graph without numeric IDs.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Graph {
    /// How often each action occurs.
    pub actions: BTreeMap<Identity, usize>,
    /// How often each edge occurs, keyed by the input and the action that waits for it.
    pub edges: BTreeMap<(Identity, Identity), usize>,
    details: BTreeMap<Detail, usize>,
}

/// The depth of a comparison. Each level includes the ones before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Level {
    /// The same actions.
    Decisions,
    /// The same edges.
    Graph,
    /// The same attributes on each action.
    Full,
    /// The same scores.
    Scores,
}

impl Level {
    /// Parses a level's name. The error lists the valid names.
    pub fn parse(name: &str) -> Result<Level, String> {
        match name {
            "decisions" => Ok(Level::Decisions),
            "graph" => Ok(Level::Graph),
            "full" => Ok(Level::Full),
            "scores" => Ok(Level::Scores),
            _ => Err("the levels are decisions, graph, full and scores".to_owned()),
        }
    }

    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Level::Decisions => "decisions",
            Level::Graph => "graph",
            Level::Full => "full",
            Level::Scores => "scores",
        }
    }
}

/// One scheduler's result for a CIB.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SchedulerResult {
    pub graph: Graph,
    /// The lines of scores, sorted.
    pub scores: Vec<String>,
}

impl SchedulerResult {
    /// Parses a graph's XML and the text of the scores.
    pub fn read(graph: &str, scores: &str) -> Result<SchedulerResult, String> {
        let mut lines: Vec<String> =
            scores.lines().map(|line| line.trim_end().to_owned()).filter(|line| !line.is_empty()).collect();
        lines.sort();
        Ok(SchedulerResult { graph: Graph::read(graph)?, scores: lines })
    }
}

/// A difference between two schedulers' results.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Difference {
    /// The lowest level at which the results differ.
    pub level: Level,
    /// The kinds of the missing and extra items, without resource or node names. Used to group similar differences.
    pub signature: Vec<String>,
    /// A description for the user.
    pub text: String,
}

fn identity(event: Element<'_>) -> Identity {
    let text = |name: &str| event.attribute(name).unwrap_or("").to_owned();
    let key =
        if event.attribute("operation_key").is_some() { text("operation_key") } else { text("operation") };
    let mut place = text("on_node");
    if event.name() == "crm_event" && event.attribute("operation") == Some("stonith") {
        let target =
            event.child("attributes").and_then(|attributes| attributes.attribute("CRM_meta_on_node"));
        if let Some(target) = target.filter(|target| !target.is_empty()) {
            target.clone_into(&mut place);
        }
    }
    (event.name().to_owned(), text("operation"), key, place)
}

impl Graph {
    fn read(source: &str) -> Result<Graph, String> {
        let document = Document::parse(source).map_err(|error| format!("a graph: {error}"))?;
        let mut graph = Graph::default();
        let mut by_id = BTreeMap::new();
        for synapse in document.root().children_named("synapse") {
            for event in synapse.child("action_set").into_iter().flat_map(Element::children) {
                by_id.insert(event.attribute("id").unwrap_or("").to_owned(), identity(event));
            }
        }
        for synapse in document.root().children_named("synapse") {
            for event in synapse.child("action_set").into_iter().flat_map(Element::children) {
                let me = identity(event);
                *graph.actions.entry(me.clone()).or_default() += 1;
                *graph.details.entry(detail(&me, event, synapse)).or_default() += 1;
                for trigger in synapse.child("inputs").into_iter().flat_map(Element::children) {
                    for first in trigger.children() {
                        let known = by_id.get(first.attribute("id").unwrap_or(""));
                        let first = known.cloned().unwrap_or_else(|| identity(first));
                        *graph.edges.entry((first, me.clone())).or_default() += 1;
                    }
                }
            }
        }
        Ok(graph)
    }

    /// Hashes the parts of the graph that are compared at `level`.
    pub fn hash_at(&self, level: Level, hash: &mut impl Hasher) {
        self.actions.hash(hash);
        if level >= Level::Graph {
            self.edges.hash(hash);
        }
        if level >= Level::Full {
            self.details.hash(hash);
        }
    }

    /// Formats the graph for the user: each action, followed by its inputs.
    #[must_use]
    pub fn describe(&self) -> String {
        let mut text = String::new();
        for (action, count) in &self.actions {
            for _ in 0..*count {
                let _ = writeln!(text, "{}", short(action));
            }
            for (first, _) in self.edges.keys().filter(|(_, then)| then == action) {
                let _ = writeln!(text, "    after {}", short(first));
            }
        }
        text
    }
}

fn detail(me: &Identity, event: Element<'_>, synapse: Element<'_>) -> Detail {
    let sorted = |element: Element<'_>| {
        let mut pairs: Vec<(String, String)> = element
            .attributes()
            .filter(|(name, _)| !matches!(*name, "crm_feature_set" | "batch-limit"))
            .map(|(name, value)| (name.to_owned(), value.to_owned()))
            .collect();
        pairs.sort();
        pairs
    };
    let attributes = event.child("attributes").map(sorted).unwrap_or_default();
    let mut others: Vec<String> = event
        .children()
        .filter(|child| child.name() != "attributes")
        .map(|child| format!("{} {:?}", child.name(), sorted(child)))
        .collect();
    others.sort();
    (me.clone(), attributes, others, synapse.attribute("priority").unwrap_or("").to_owned())
}

/// Formats an action on one line.
#[must_use]
pub fn short((kind, _, key, place): &Identity) -> String {
    let what = match kind.as_str() {
        "pseudo_event" => format!("({key})"),
        _ => key.clone(),
    };
    if place.is_empty() { what } else { format!("{what} on {place}") }
}

/// Returns an action's kind, without resource or node names.
fn kind((kind, operation, key, _): &Identity) -> String {
    if kind == "pseudo_event" && key.starts_with(operation.as_str()) {
        // all_stopped, load_stopped_NODE and their like.
        return format!("({})", key.split('_').take(2).collect::<Vec<_>>().join("_"));
    }
    if kind == "pseudo_event" { format!("({operation})") } else { operation.clone() }
}

/// Returns the items that occur more often in `first` than in `second`.
fn beyond<'a, T: Ord>(
    first: &'a BTreeMap<T, usize>,
    second: &'a BTreeMap<T, usize>,
) -> impl Iterator<Item = &'a T> {
    first
        .iter()
        .filter(|(item, count)| second.get(item).copied().unwrap_or(0) < **count)
        .map(|(item, _)| item)
}

/// Compares our result with the oracle's up to `level`. Returns `None` if they agree.
#[must_use]
pub fn compare(oracle: &SchedulerResult, ours: &SchedulerResult, level: Level) -> Option<Difference> {
    let (want, got) = (&oracle.graph, &ours.graph);
    let mut signature = Vec::new();
    let mut text = String::new();
    for (sign, from, to) in [("missing", want, got), ("extra", got, want)] {
        for action in beyond(&from.actions, &to.actions) {
            signature.push(format!("{sign} {}", kind(action)));
            let _ = writeln!(text, "{sign}: {}", short(action));
        }
    }
    let found = if text.is_empty() { None } else { Some(Level::Decisions) };
    let found = found.or_else(|| {
        for (sign, from, to) in [("missing", want, got), ("extra", got, want)] {
            for (first, then) in beyond(&from.edges, &to.edges) {
                signature.push(format!("{sign} {} > {}", kind(first), kind(then)));
                let _ = writeln!(text, "{sign}: {} -> {}", short(first), short(then));
            }
        }
        (level >= Level::Graph && !text.is_empty()).then_some(Level::Graph)
    });
    let found = found.or_else(|| {
        compare_details(want, got, &mut signature, &mut text);
        (level >= Level::Full && !text.is_empty()).then_some(Level::Full)
    });
    let found = found.or_else(|| {
        for (sign, from, to) in [("missing", oracle, ours), ("extra", ours, oracle)] {
            for line in from.scores.iter().filter(|line| !to.scores.contains(line)) {
                signature.push(format!("{sign} {}", line.split(':').next().unwrap_or("")));
                let _ = writeln!(text, "{sign}: {line}");
            }
        }
        (level >= Level::Scores && oracle.scores != ours.scores).then_some(Level::Scores)
    });
    signature.sort();
    signature.dedup();
    found.map(|level| Difference { level, signature, text })
}

fn compare_details(want: &Graph, got: &Graph, signature: &mut Vec<String>, text: &mut String) {
    for (sign, from, to) in [("missing", want, got), ("extra", got, want)] {
        for (action, attributes, others, priority) in beyond(&from.details, &to.details) {
            let near = to.details.keys().find(|(other, ..)| other == action);
            let mut reported = false;
            for (name, value) in attributes {
                if near.is_none_or(|near| !near.1.contains(&(name.clone(), value.clone()))) {
                    signature.push(format!("{sign} {}[{name}]", kind(action)));
                    let _ = writeln!(text, "{sign}: {} [{name}={value}]", short(action));
                    reported = true;
                }
            }
            if !reported && near.is_none_or(|near| near.2 != *others || near.3 != *priority) {
                signature.push(format!("{sign} {}[element]", kind(action)));
                let _ = writeln!(text, "{sign}: {} {others:?} priority {priority}", short(action));
            }
        }
    }
}
