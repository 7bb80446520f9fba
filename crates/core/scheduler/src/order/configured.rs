//! Converts `rsc_order` constraints to relations.

use hafen_cib::xml::Element;

use super::End;
use super::relation::{
    ASYMMETRIC, FIRST_IMPLIES_THEN, FIRST_IMPLIES_THEN_GRAPHED, MIN_RUNNABLE, ORDERED, SERIALIZE,
    THEN_IMPLIES_FIRST, UNRUNNABLE_FIRST_BLOCKS,
};
use crate::input::constraints::Set;
use crate::model::{ActionId, Cluster, ResourceId, Task};
use crate::score;

/// The `kind` of an order constraint.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    Optional,
    Mandatory,
    Serialize,
}

/// Whether an order also applies in reverse. `Inverse` is the reverse half of a symmetric order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Symmetry {
    Asymmetric,
    Symmetric,
    Inverse,
}

/// One side of an order: a resource and its task.
type Side = (ResourceId, Task);

impl<'a> Cluster<'a> {
    pub(crate) fn unpack_order(&mut self, element: Element<'a>) {
        let id = element.attribute("id").unwrap_or("").to_owned();
        let kind = self.order_kind(element, &id);
        let symmetry = symmetry_of(element, kind, None);
        if element.child("resource_set").is_some() {
            self.unpack_order_sets(element, &id, kind, symmetry);
            return;
        }
        let (Some(first), Some(then)) = (element.attribute("first"), element.attribute("then")) else {
            return;
        };
        let first_action = element.attribute("first-action").unwrap_or("start");
        // A tag or template turns both sides into sets. Then `then-action` does not default to `first-action`, and no minimum of
        // clone instances applies.
        let tagged = [first, then].iter().any(|name| self.find_configured(name).is_none());
        let default = if tagged { "start" } else { first_action };
        let then_action = element.attribute("then-action").unwrap_or(default);
        let (Some(first_task), Some(then_task)) =
            (configured_task(first_action), configured_task(then_action))
        else {
            self.warnings.push(format!(
                "Ignoring ordering constraint '{id}': '{first_action}' or '{then_action}' is no action"
            ));
            return;
        };
        let firsts = self.named(first, &id);
        let thens = self.named(then, &id);
        if firsts.iter().chain(&thens).any(Option::is_none) {
            return;
        }
        if tagged && kind == Kind::Serialize {
            for (side, task) in [(&firsts, first_task), (&thens, then_task)] {
                self.serialize(&side.iter().flatten().copied().collect::<Vec<_>>(), task);
            }
        }
        let require_all = element.attribute("require-all").and_then(hafen_cib::values::parse_boolean);
        for &first in firsts.iter().flatten() {
            let minimum = if tagged { 0 } else { self.needed_instances(first, require_all) };
            for &then in thens.iter().flatten() {
                self.order_pair((first, first_task), (then, then_task), kind, symmetry, minimum, &id);
            }
        }
    }

    fn order_kind(&mut self, element: Element<'_>, id: &str) -> Kind {
        match element.attribute("kind") {
            None => match element.attribute("score").and_then(score::parse) {
                Some(0) => Kind::Optional,
                _ => Kind::Mandatory,
            },
            Some(kind) => kind_of(kind).unwrap_or_else(|| {
                self.warnings
                    .push(format!("Taking 'Mandatory' for the kind '{kind}' of ordering constraint '{id}'"));
                Kind::Mandatory
            }),
        }
    }

    fn order_pair(
        &mut self,
        first: Side,
        then: Side,
        kind: Kind,
        symmetry: Symmetry,
        minimum: i32,
        id: &str,
    ) {
        let flags = forward(kind, first.1, symmetry);
        if minimum > 0 {
            self.order_minimum(first, then, flags, minimum, id);
        } else {
            self.order_tasks(first, then, flags);
        }
        if symmetry != Symmetry::Symmetric {
            return;
        }
        if let (Some(first_inverse), Some(then_inverse)) = (inverse(first.1), inverse(then.1)) {
            let flags = forward(kind, then_inverse, Symmetry::Inverse);
            self.order_tasks((then.0, then_inverse), (first.0, first_inverse), flags);
        }
    }

    /// Returns how many instances of a clone suffice: `clone-min`, or 1 with `require-all=false`. 0 means all.
    fn needed_instances(&self, first: ResourceId, require_all: Option<bool>) -> i32 {
        match &self.rsc(first).clone {
            None => 0,
            Some(options) if options.min > 0 => options.min,
            Some(_) => i32::from(require_all == Some(false)),
        }
    }

    /// Orders `then` after at least `minimum` runnable instances of the clone `first`.
    fn order_minimum(&mut self, first: Side, then: Side, flags: u32, minimum: i32, id: &str) {
        let pseudo_action = self.some_of(&format!("clone-one-or-more:{id}"), minimum);
        for instance in self.instances(first.0).collect::<Vec<_>>() {
            self.order(
                End::Task(instance, first.1),
                End::Action(pseudo_action),
                MIN_RUNNABLE | FIRST_IMPLIES_THEN_GRAPHED,
            );
        }
        self.order(End::Action(pseudo_action), End::Task(then.0, then.1), flags | UNRUNNABLE_FIRST_BLOCKS);
    }

    /// Creates a pseudo-action that is runnable if at least `minimum` of its predecessors are.
    fn some_of(&mut self, name: &str, minimum: i32) -> ActionId {
        let pseudo_action = self.one_or_more(name);
        let links = self.links_mut(pseudo_action);
        links.needs_some = true;
        links.needed_firsts = minimum;
        pseudo_action
    }

    fn unpack_order_sets(&mut self, element: Element<'a>, id: &str, kind: Kind, symmetry: Symmetry) {
        let mut sets = self.sets(element, id);
        // A set that names a missing resource is ignored, and so are all sets after it.
        if let Some(at) = sets.iter().position(|set| !set.complete) {
            sets.truncate(at);
        }
        let parent_symmetrical = element.attribute("symmetrical");
        for set in &sets {
            self.order_within(set, kind, parent_symmetrical);
        }
        for pair in sets.windows(2) {
            self.order_between(&pair[0], &pair[1], kind, symmetry);
            if symmetry == Symmetry::Symmetric {
                self.order_between(&pair[1], &pair[0], kind, Symmetry::Inverse);
            }
        }
    }

    fn order_within(&mut self, set: &Set<'a>, parent_kind: Kind, parent_symmetrical: Option<&str>) {
        let Some(task) = configured_task(set.element.attribute("action").unwrap_or("start")) else { return };
        let kind = set.element.attribute("kind").and_then(kind_of).unwrap_or(parent_kind);
        let symmetry = symmetry_of(set.element, kind, parent_symmetrical);
        let flags = forward(kind, task, symmetry);
        if kind == Kind::Serialize {
            self.serialize(&set.members, task);
            return;
        }
        if !set.sequential {
            return;
        }
        for pair in set.members.windows(2) {
            self.order_tasks((pair[0], task), (pair[1], task), flags);
        }
        if symmetry != Symmetry::Symmetric {
            return;
        }
        if let Some(inverse) = inverse(task) {
            let flags = forward(kind, inverse, Symmetry::Inverse);
            for pair in set.members.windows(2) {
                self.order_tasks((pair[1], inverse), (pair[0], inverse), flags);
            }
        }
    }

    /// Prevents any two members of a set or tag from running a task at the same time.
    fn serialize(&mut self, members: &[ResourceId], task: Task) {
        for (at, &first) in members.iter().enumerate() {
            for &then in &members[at + 1..] {
                self.order_tasks((first, task), (then, task), SERIALIZE);
            }
        }
    }

    /// Orders two sets. For the inverse order, the later set is passed as `one`.
    fn order_between(&mut self, one: &Set<'a>, other: &Set<'a>, kind: Kind, symmetry: Symmetry) {
        let inverted = symmetry == Symmetry::Inverse;
        let task = |set: &Set<'a>| {
            let task = configured_task(set.element.attribute("action").unwrap_or("start"))?;
            if inverted { inverse(task) } else { Some(task) }
        };
        let (Some(first_task), Some(then_task)) = (task(one), task(other)) else { return };
        let flags = forward(kind, first_task, symmetry);
        // `require-all=false` applies only to starts and promotions. On the way down, every member waits for the dependents.
        let goes_up = matches!(first_task, Task::Start | Task::Promote);
        let require_all = one.element.attribute("require-all").and_then(hafen_cib::values::parse_boolean);
        if goes_up && require_all == Some(false) {
            self.order_one_or_more(one, other, (first_task, then_task), flags);
            return;
        }
        // With an explicit `sequential=true`, only the adjacent member is ordered with the other set. Without the attribute a set
        // is sequential too, but all its members are ordered with the other set.
        let is_explicitly_sequential = |set: &Set<'a>| {
            set.element.attribute("sequential").and_then(hafen_cib::values::parse_boolean) == Some(true)
        };
        let edge = |set: &Set<'a>, last: bool| -> Vec<ResourceId> {
            if !is_explicitly_sequential(set) {
                return set.members.clone();
            }
            let end = if last { set.members.last() } else { set.members.first() };
            end.copied().into_iter().collect()
        };
        for first in edge(one, !inverted) {
            for &then in &edge(other, inverted) {
                self.order_tasks((first, first_task), (then, then_task), flags);
            }
        }
    }

    /// The later set waits for any one of the earlier.
    fn order_one_or_more(
        &mut self,
        earlier: &Set<'a>,
        later: &Set<'a>,
        (first_task, then_task): (Task, Task),
        flags: u32,
    ) {
        let set_id = earlier.element.attribute("id").unwrap_or("");
        let pseudo_action = self.some_of(&format!("one-or-more:{set_id}"), 1);
        for &first in &earlier.members {
            self.order(
                End::Task(first, first_task),
                End::Action(pseudo_action),
                MIN_RUNNABLE | FIRST_IMPLIES_THEN_GRAPHED,
            );
        }
        for &then in &later.members {
            self.order(
                End::Action(pseudo_action),
                End::Task(then, then_task),
                flags | UNRUNNABLE_FIRST_BLOCKS,
            );
        }
    }
}

fn kind_of(text: &str) -> Option<Kind> {
    let kinds =
        [("Mandatory", Kind::Mandatory), ("Optional", Kind::Optional), ("Serialize", Kind::Serialize)];
    kinds.iter().find(|(name, _)| name.eq_ignore_ascii_case(text)).map(|(_, kind)| *kind)
}

fn symmetry_of(element: Element<'_>, kind: Kind, parent_symmetrical: Option<&str>) -> Symmetry {
    let symmetrical =
        element.attribute("symmetrical").or(parent_symmetrical).and_then(hafen_cib::values::parse_boolean);
    match (kind, symmetrical) {
        (Kind::Serialize, _) | (_, Some(false)) => Symmetry::Asymmetric,
        _ => Symmetry::Symmetric,
    }
}

fn configured_task(text: &str) -> Option<Task> {
    Task::known(text).filter(|task| inverse(*task).is_some())
}

fn inverse(task: Task) -> Option<Task> {
    match task {
        Task::Start => Some(Task::Stop),
        Task::Stop => Some(Task::Start),
        Task::Promote => Some(Task::Demote),
        Task::Demote => Some(Task::Promote),
        _ => None,
    }
}

/// Returns the relation flags of an order whose first task is `first`. In a symmetric order, only an unrunnable start or promote
/// blocks the other action.
fn forward(kind: Kind, first: Task, symmetry: Symmetry) -> u32 {
    match (kind, symmetry) {
        (Kind::Optional, _) => ORDERED,
        (Kind::Serialize, _) => SERIALIZE,
        (Kind::Mandatory, Symmetry::Asymmetric) => ORDERED | ASYMMETRIC,
        (Kind::Mandatory, Symmetry::Inverse) => ORDERED | THEN_IMPLIES_FIRST,
        (Kind::Mandatory, Symmetry::Symmetric) => {
            let waits = matches!(first, Task::Start | Task::Promote);
            ORDERED | FIRST_IMPLIES_THEN | if waits { UNRUNNABLE_FIRST_BLOCKS } else { 0 }
        }
    }
}
