//! Shrinks a CIB while it still shows the same kind of difference.

use std::io;

use crate::graph::{Difference, Level, SchedulerResult, compare};
use crate::oracle::Oracle;
use crate::ours;
use crate::tree::Tree;

/// Number of candidate CIBs per call of the oracle.
const BATCH: usize = 24;
/// Limit of candidates per shrink.
const TRIES: usize = 6000;

/// A CIB on which the schedulers differ.
#[derive(Clone, Debug)]
pub struct DifferingCase {
    pub cib: Tree,
    pub difference: Difference,
    pub oracle: SchedulerResult,
}

/// One way to shrink a CIB. Several cuts must be applied in descending order.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Cut {
    /// Removes the element with this ID, and all references to it.
    Everywhere(String),
    /// Removes a part at a path of child indexes.
    At(Vec<usize>, Part),
}

/// The part that a cut removes.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Part {
    /// The whole element.
    Element,
    /// Only the enclosing group or clone. Its resources replace it.
    Shell,
    /// An attribute of the element.
    Attribute(String),
}

/// Whether two differences are of one kind: they have the same level, and their signatures overlap.
fn alike(first: &Difference, second: &Difference) -> bool {
    first.level == second.level && first.signature.iter().any(|word| second.signature.contains(word))
}

/// Compares our result with the oracle's. An error on our side counts as a difference.
#[must_use]
pub fn difference(
    oracle: &SchedulerResult,
    ours: Result<SchedulerResult, String>,
    level: Level,
) -> Option<Difference> {
    match ours {
        Ok(ours) => compare(oracle, &ours, level),
        Err(text) => {
            let word = text.split(':').next().unwrap_or("").to_owned();
            Some(Difference { level: Level::Decisions, signature: vec![word], text })
        }
    }
}

/// Returns for each CIB its difference, or `None` if there is none or the oracle rejects it. Fails if the oracle cannot be run.
pub fn judge(oracle: &Oracle, cibs: &[Tree], level: Level) -> io::Result<Vec<Option<DifferingCase>>> {
    let sources: Vec<String> = cibs.iter().map(Tree::to_xml).collect();
    let answers = oracle.ask(&sources)?;
    let judged = cibs.iter().zip(sources).zip(answers).map(|((cib, source), answer)| {
        let oracle = answer.ok()?;
        let difference = difference(&oracle, ours::ask(&source), level)?;
        Some(DifferingCase { cib: cib.clone(), difference, oracle })
    });
    Ok(judged.collect())
}

/// Returns the smallest CIB found that shows the same kind of difference. Fails if the oracle cannot be run.
pub fn shrink(oracle: &Oracle, found: DifferingCase) -> io::Result<DifferingCase> {
    let level = found.difference.level;
    let mut best = found;
    let mut tries = 0;
    loop {
        let before = best.cib.clone();
        let mut next = 0;
        while tries < TRIES {
            let cuts = cuts(&best.cib);
            let some: Vec<(Cut, Tree)> = cuts
                .iter()
                .skip(next)
                .take(BATCH)
                .filter_map(|cut| Some((cut.clone(), apply(&best.cib, cut)?)))
                .collect();
            if next >= cuts.len() {
                break;
            }
            tries += some.len();
            let trees: Vec<Tree> = some.iter().map(|(_, tree)| tree.clone()).collect();
            let judged = judge(oracle, &trees, level)?;
            let kept: Vec<(Cut, DifferingCase)> = some
                .into_iter()
                .zip(judged)
                .filter_map(|((cut, _), one)| Some((cut, one?)))
                .filter(|(_, one)| alike(&one.difference, &best.difference))
                .collect();
            next = next.saturating_add(BATCH).saturating_sub(kept.len());
            if let Some(smaller) = together(oracle, &best, kept)? {
                best = smaller;
            }
        }
        if best.cib == before || tries >= TRIES {
            return Ok(best);
        }
    }
}

/// Applies as many as possible of the cuts that succeeded alone.
fn together(
    oracle: &Oracle,
    best: &DifferingCase,
    kept: Vec<(Cut, DifferingCase)>,
) -> io::Result<Option<DifferingCase>> {
    let mut cuts: Vec<Cut> = kept.iter().map(|(cut, _)| cut.clone()).collect();
    while cuts.len() > 1 {
        let mut made = best.cib.clone();
        // Cut from the back, so that the remaining paths stay valid. Cuts by ID come last.
        let mut ordered = cuts.clone();
        ordered.sort_by(|left, right| right.cmp(left));
        for cut in &ordered {
            made = apply(&made, cut).unwrap_or(made);
        }
        let judged = judge(oracle, std::slice::from_ref(&made), best.difference.level)?;
        let same = |one: &DifferingCase| alike(&one.difference, &best.difference);
        if let Some(one) = judged.into_iter().flatten().find(same) {
            return Ok(Some(one));
        }
        cuts.truncate(cuts.len() / 2);
    }
    Ok(kept.into_iter().next().map(|(_, one)| one))
}

/// Returns all possible cuts, the largest first.
fn cuts(cib: &Tree) -> Vec<Cut> {
    let mut found = Vec::new();
    let named = |parent: &str| {
        let inner = cib.all(parent);
        let ids: Vec<String> = inner
            .iter()
            .flat_map(|tree| tree.children.iter())
            .flat_map(|tree| [Some(tree), tree.children.first()])
            .flatten()
            .filter(|tree| {
                !matches!(tree.name.as_str(), "instance_attributes" | "utilization" | "meta_attributes")
            })
            .filter_map(|tree| tree.attribute("id").map(str::to_owned))
            .collect();
        ids
    };
    for parent in ["resources", "group", "nodes"] {
        found.extend(named(parent).into_iter().map(Cut::Everywhere));
    }
    let mut open = vec![(Vec::new(), cib)];
    let mut at = 0;
    while at < open.len() {
        let (path, tree) = open[at].clone();
        at += 1;
        for (position, child) in tree.children.iter().enumerate() {
            let mut path = path.clone();
            path.push(position);
            if !matches!(
                child.name.as_str(),
                "configuration" | "crm_config" | "nodes" | "resources" | "constraints"
            ) {
                found.push(Cut::At(path.clone(), Part::Element));
            }
            if matches!(child.name.as_str(), "group" | "clone") {
                found.push(Cut::At(path.clone(), Part::Shell));
            }
            open.push((path, child));
        }
    }
    for (path, tree) in open {
        for (name, _) in &tree.attributes {
            let needed = matches!(
                name.as_str(),
                "id" | "uname" | "validate-with" | "execution-date" | "admin_epoch" | "have-quorum"
            );
            if !needed && !matches!(name.as_str(), "epoch" | "num_updates" | "crm_feature_set") {
                found.push(Cut::At(path.clone(), Part::Attribute(name.clone())));
            }
        }
    }
    found
}

fn at_path<'a>(tree: &'a mut Tree, path: &[usize]) -> Option<&'a mut Tree> {
    path.iter().try_fold(tree, |tree, position| tree.children.get_mut(*position))
}

fn apply(cib: &Tree, cut: &Cut) -> Option<Tree> {
    let mut made = cib.clone();
    match cut {
        Cut::At(path, Part::Element) => {
            let (last, parents) = path.split_last()?;
            let parent = at_path(&mut made, parents)?;
            if *last >= parent.children.len() {
                return None;
            }
            parent.children.remove(*last);
        }
        Cut::At(path, Part::Shell) => {
            let (last, parents) = path.split_last()?;
            let parent = at_path(&mut made, parents)?;
            let outer = parent.children.get(*last)?.clone();
            let inner =
                outer.children.into_iter().filter(|tree| matches!(tree.name.as_str(), "primitive" | "group"));
            parent.children.splice(*last..=*last, inner);
        }
        Cut::At(path, Part::Attribute(name)) => {
            at_path(&mut made, path)?.attributes.retain(|(known, _)| known != name);
        }
        Cut::Everywhere(id) => {
            remove_all(&mut made, id);
        }
    }
    (made != *cib && valid(&made) && whole(&made) && natural(&made)).then_some(made)
}

/// Whether the history is plausible: only promotable resources are promoted, and no anonymous clone has two instances on a host.
fn natural(cib: &Tree) -> bool {
    let mut promotable = Vec::new();
    let mut unique = Vec::new();
    for clone in cib.all("clone") {
        let is_set = |name: &str| {
            clone
                .all("nvpair")
                .iter()
                .any(|pair| pair.has_value("name", name) && pair.has_value("value", "true"))
        };
        let inner: Vec<&str> =
            clone.all("primitive").iter().filter_map(|tree| tree.attribute("id")).collect();
        if is_set("promotable") {
            promotable.extend(inner.iter().copied());
        }
        if is_set("globally-unique") {
            unique.extend(inner);
        }
    }
    for bundle in cib
        .all("bundle")
        .into_iter()
        .filter(|bundle| bundle.children.iter().any(|part| part.attribute("promoted-max").is_some()))
    {
        promotable.extend(bundle.all("primitive").iter().filter_map(|tree| tree.attribute("id")));
    }
    let configured: Vec<&str> = cib.all("primitive").iter().filter_map(|tree| tree.attribute("id")).collect();
    cib.all("lrm_resources").iter().all(|records| {
        let base = |record: &Tree| {
            let id = record.attribute("id").unwrap_or("");
            id.split(':').next().unwrap_or("").to_owned()
        };
        let bases: Vec<String> = records.children.iter().map(base).collect();
        records.children.iter().zip(&bases).all(|(record, base)| {
            let known = configured.contains(&base.as_str());
            let promoted = record.children.iter().any(|op| {
                op.has_value("rc-code", "8")
                    || op.has_value("operation", "promote")
                    || op.has_value("operation", "demote")
            });
            let alone = bases.iter().filter(|other| *other == base).count() == 1;
            !known
                || ((!promoted || promotable.contains(&base.as_str()))
                    && (alone || unique.contains(&base.as_str())))
        })
    })
}

/// Whether all references to resources, templates and tags resolve.
fn whole(cib: &Tree) -> bool {
    let mut known: Vec<&str> = Vec::new();
    let mut open: Vec<&Tree> = cib.all("resources");
    while let Some(tree) = open.pop() {
        if matches!(tree.name.as_str(), "primitive" | "group" | "clone" | "bundle" | "template") {
            known.extend(tree.attribute("id"));
        }
        open.extend(&tree.children);
    }
    known.extend(cib.all("tag").iter().filter_map(|tag| tag.attribute("id")));
    let mut open: Vec<&Tree> = vec![cib];
    while let Some(tree) = open.pop() {
        let names = match tree.name.as_str() {
            "resource_ref" => &["id"][..],
            "primitive" => &["template"],
            "rsc_location" | "rsc_colocation" | "rsc_order" | "rsc_ticket" => {
                &["rsc", "with-rsc", "first", "then"]
            }
            _ => &[],
        };
        if names.iter().any(|name| tree.attribute(name).is_some_and(|named| !known.contains(&named))) {
            return false;
        }
        open.extend(&tree.children);
    }
    true
}

/// Removes the elements that have the ID or refer to it.
fn remove_all(tree: &mut Tree, id: &str) {
    let names = ["rsc", "with-rsc", "first", "then", "uname"];
    tree.children.retain(|child| {
        // The IDs of a clone's instances and of a bundle's parts begin with this ID.
        let rest = child.attribute("id").and_then(|known| known.strip_prefix(id));
        let own = rest.is_some_and(|rest| rest.is_empty() || rest.starts_with([':', '-']));
        let own = own && child.name != "lrm" && child.name != "transient_attributes";
        !own && !names.iter().any(|name| child.has_value(name, id))
    });
    for child in &mut tree.children {
        remove_all(child, id);
    }
    let hollow = ["group", "clone", "resource_set", "tag", "rsc_order", "rsc_colocation"];
    tree.children.retain(|child| {
        let filled = !hollow.contains(&child.name.as_str())
            || !child.children.iter().all(|inner| inner.name.ends_with("_attributes"));
        filled || child.attribute("rsc").is_some() || child.attribute("first").is_some()
    });
}

/// Checks the schema's requirements that shrinking can violate.
fn valid(tree: &Tree) -> bool {
    let has = |names: &[&str]| names.iter().all(|name| tree.attribute(name).is_some());
    let holds = |names: &[&str]| tree.children.iter().any(|child| names.contains(&child.name.as_str()));
    let fine = match tree.name.as_str() {
        "primitive" => {
            has(&["template"])
                || (has(&["class", "type"]) && (!tree.has_value("class", "ocf") || has(&["provider"])))
        }
        "template" => has(&["class", "type"]),
        "group" => holds(&["primitive"]),
        "clone" => holds(&["primitive", "group"]),
        "nvpair" => has(&["name", "value"]),
        "op" => has(&["name", "interval"]),
        "rsc_location" => {
            let what = has(&["rsc"]) || has(&["rsc-pattern"]) || holds(&["resource_set"]);
            what && (has(&["node", "score"]) || holds(&["rule"]))
        }
        "rsc_order" => has(&["first", "then"]) || holds(&["resource_set"]),
        "rsc_colocation" => has(&["rsc", "with-rsc"]) || holds(&["resource_set"]),
        "rsc_ticket" => has(&["ticket"]) && (has(&["rsc"]) || holds(&["resource_set"])),
        "resource_set" | "tag" | "rule" => !tree.children.is_empty(),
        "expression" => has(&["attribute", "operation"]),
        "date_expression" => {
            let timed = has(&["start"]) || has(&["end"]);
            match tree.attribute("operation") {
                Some("gt") => has(&["start"]),
                Some("lt") => has(&["end"]),
                Some("in_range") => timed,
                Some("date_spec") => holds(&["date_spec"]),
                _ => false,
            }
        }
        "op_expression" => has(&["name"]),
        "fencing-level" => has(&["index", "devices"]) && (has(&["target"]) || has(&["target-pattern"])),
        "lrm_rsc_op" => has(&["operation", "interval", "transition-key", "call-id", "rc-code", "op-status"]),
        "lrm_resource" => has(&["class", "type"]) && (!tree.has_value("class", "ocf") || has(&["provider"])),
        "bundle" => holds(&["podman"]) && holds(&["network"]),
        "podman" => has(&["image"]),
        "network" => has(&["control-port"]) || has(&["ip-range-start"]),
        "node_state" => has(&["remote_node"]) || has(&["in_ccm", "crmd", "join", "expected"]),
        _ => true,
    };
    fine && tree.children.iter().all(valid)
}
