use std::sync::Arc;

use super::*;
use crate::plan::{ActionKind, Attributes, FenceAction, NodeRef, ResourceRef};

fn node(name: &str) -> Arc<NodeRef> {
    Arc::new(NodeRef { id: name.to_owned(), uname: name.to_owned() })
}

fn action(id: u32, kind: ActionKind, inputs: &[u32]) -> Action {
    Action {
        id,
        kind,
        node: Some(node("host1")),
        router: None,
        inputs: inputs.to_vec(),
        priority: 0,
        can_fail: false,
        downed: Vec::new(),
        attributes: Attributes::default(),
    }
}

/// Builds an operation of the resource `vmID`.
fn operation(id: u32, task: &str, inputs: &[u32]) -> Action {
    let resource = ResourceRef {
        id: format!("vm{id}"),
        long_id: None,
        class: "ocf".to_owned(),
        provider: Some("heartbeat".to_owned()),
        type_: "Dummy".to_owned(),
    };
    let kind = ActionKind::Resource {
        resource: Arc::new(resource),
        task: task.into(),
        interval_ms: 0,
        timeout_ms: 20_000,
        operation_key: format!("vm{id}_{task}_0"),
        internal_operation_key: None,
        expected_rc: 0,
    };
    action(id, kind, inputs)
}

fn start(id: u32, inputs: &[u32]) -> Action {
    operation(id, "start", inputs)
}

fn fencing(id: u32, inputs: &[u32]) -> Action {
    action(id, ActionKind::Fence { target: node("host1"), action: FenceAction::Reboot }, inputs)
}

fn remote_probe(id: u32, inputs: &[u32]) -> Action {
    Action { node: Some(node("remote1")), router: Some(node("host1")), ..operation(id, "monitor", inputs) }
}

/// Returns the orderings as (first, then).
fn links(actions: &[Action]) -> BTreeSet<(u32, u32)> {
    actions.iter().flat_map(|then| then.inputs.iter().map(|first| (*first, then.id))).collect()
}

/// Whether a non-empty path of orderings leads from `from` to `to`, which may be the same action.
fn leads(links: &BTreeSet<(u32, u32)>, from: u32, to: u32) -> bool {
    let mut reached = BTreeSet::new();
    let mut open = vec![from];
    while let Some(at) = open.pop() {
        let next = links.iter().filter(|(first, _)| *first == at).map(|(_, then)| *then);
        open.extend(next.filter(|then| reached.insert(*then)));
    }
    reached.contains(&to)
}

/// Breaks the cycles, and returns the cut orderings as (first, then) with the warnings. Asserts that no cycle is left and nothing
/// else has changed.
fn cut(before: &[Action]) -> (Vec<(u32, u32)>, Vec<String>) {
    let (mut after, mut warnings) = (before.to_vec(), Vec::new());
    break_cycles(&mut after, &mut warnings);
    let kept = links(&after);
    for (was, is) in before.iter().zip(&after) {
        assert!(!leads(&kept, is.id, is.id), "{} waits for itself in {kept:?}", is.id);
        let inputs = was.inputs.iter().copied().filter(|first| kept.contains(&(*first, is.id))).collect();
        assert_eq!(*is, Action { inputs, ..was.clone() });
    }
    (links(before).difference(&kept).copied().collect(), warnings)
}

#[test]
fn a_plan_without_a_cycle_stays_as_it_is() {
    assert_eq!(cut(&[]), (vec![], vec![]));
    let diamond = [start(1, &[2, 3]), start(2, &[4]), start(3, &[4]), fencing(4, &[])];
    assert_eq!(cut(&diamond), (vec![], vec![]));
}

#[test]
fn one_link_of_a_cycle_is_cut_and_its_action_is_named() {
    let (links, warnings) = cut(&[start(10, &[30]), start(20, &[10]), start(30, &[20])]);
    assert_eq!(links, [(30, 10)]);
    assert_eq!(warnings, ["The order of vm10_start_0 contradicts itself; part of it is ignored"]);
}

#[test]
fn an_action_that_waits_for_itself_keeps_its_other_inputs() {
    assert_eq!(cut(&[start(1, &[1, 2]), fencing(2, &[])]).0, [(1, 1)]);
}

#[test]
fn an_action_on_a_cycle_still_waits_for_a_fencing_outside_of_it() {
    let actions = [fencing(1, &[]), start(2, &[1, 3, 4]), start(3, &[1, 2]), start(4, &[])];
    assert_eq!(cut(&actions).0, [(3, 2)]);
}

#[test]
fn what_only_waits_for_a_cycle_keeps_its_inputs() {
    let actions = [start(1, &[2]), fencing(2, &[3]), start(3, &[4]), start(4, &[3])];
    assert_eq!(cut(&actions).0, [(4, 3)]);
}

#[test]
fn the_wait_for_a_fencing_on_a_cycle_stays() {
    assert_eq!(cut(&[start(1, &[3]), start(2, &[1]), fencing(3, &[2])]).0, [(1, 2)]);
    assert_eq!(cut(&[start(1, &[2]), fencing(2, &[1])]).0, [(1, 2)]);
}

#[test]
fn of_a_cycle_of_fencings_alone_one_goes_first() {
    assert_eq!(cut(&[fencing(1, &[2]), fencing(2, &[1]), start(3, &[1, 2])]).0, [(2, 1)]);
}

#[test]
fn each_cycle_loses_a_link_and_what_joins_them_stays() {
    let (links, warnings) = cut(&[start(1, &[2, 3]), start(2, &[1]), start(3, &[4]), start(4, &[3])]);
    assert_eq!(links, [(2, 1), (4, 3)]);
    assert_eq!(warnings.len(), 2);
}

#[test]
fn a_stop_gives_up_a_probe_on_a_remote_node_first_and_without_a_warning() {
    let cycle = |probe: Action| [start(1, &[2]), fencing(2, &[4]), probe, operation(4, "stop", &[3])];
    assert_eq!(cut(&cycle(remote_probe(3, &[1]))), (vec![(3, 4)], vec![]));
    let (links, warnings) = cut(&cycle(operation(3, "monitor", &[1])));
    assert_eq!((links, warnings.len()), (vec![(4, 2)], 1), "a probe on a member is like any other action");
}

#[test]
fn in_any_plan_of_four_actions_only_links_of_cycles_are_cut_and_no_wait_for_the_fencing() {
    let pairs = || (0..4).flat_map(|first| (0..4).map(move |then| (first, then))).filter(|(a, b)| a != b);
    for (chosen, fence) in (0..1 << 12).flat_map(|chosen| (0..4).map(move |fence| (chosen, fence))) {
        let all: BTreeSet<(u32, u32)> =
            pairs().enumerate().filter(|(bit, _)| chosen >> bit & 1 == 1).map(|(_, link)| link).collect();
        let action = |id: u32| {
            let inputs: Vec<u32> = all.iter().filter(|link| link.1 == id).map(|link| link.0).collect();
            if id == fence { fencing(id, &inputs) } else { start(id, &inputs) }
        };
        let (links, warnings) = cut(&[0, 1, 2, 3].map(action));
        assert_eq!(warnings.len(), links.len(), "{all:?}");
        for (first, then) in links {
            assert!(leads(&all, then, first), "{first} before {then} is on no cycle of {all:?}");
            assert_ne!(first, fence, "{then} does not wait for the fencing in {all:?}");
        }
    }
}
