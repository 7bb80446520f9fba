//! Ordering constraints that form a cycle must never let a resource start before it has stopped.

use std::collections::BTreeSet;

use hafen_analysis::preview;
use hafen_cib::Cib;
use hafen_scheduler::simulation::carried_out;
use hafen_scheduler::{Action, ActionKind, Plan, schedule};

const NOW: u64 = 1_700_000_000;
const NAMES: [&str; 3] = ["x", "y", "z"];

#[derive(Clone, Copy, Debug, PartialEq)]
enum Kind {
    Plain,
    Migrating,
    Group,
    Promotable,
}
use Kind::{Group, Migrating, Plain, Promotable};

fn meta(id: &str, name: &str) -> String {
    format!("<meta_attributes id='{id}-m'><nvpair id='{id}-p' name='{name}' value='true'/></meta_attributes>")
}

fn resource(id: &str, kind: Kind) -> String {
    let primitive = |id: &str, more: &str| {
        format!("<primitive id='{id}' class='ocf' provider='heartbeat' type='Dummy'>{more}</primitive>")
    };
    let member = |number: u8| primitive(&format!("{id}{number}"), "");
    match kind {
        Plain => primitive(id, ""),
        Migrating => primitive(id, &meta(id, "allow-migrate")),
        Group => format!("<group id='{id}'>{}{}</group>", member(1), member(2)),
        Promotable => format!("<clone id='{id}'>{}{}</clone>", meta(id, "promotable"), member(1)),
    }
}

/// Returns two CIBs. In the first, everything runs on `a`. The second adds `orders`, and the resources whose bit is set in
/// `moving` prefer `b`.
///
/// An order is (index of `first`, whether its action is start rather than stop, index of `then`, the same for its action).
fn clusters(kinds: [Kind; 3], moving: u8, orders: &[(usize, bool, usize, bool)]) -> (Cib, Cib) {
    let resources = [0, 1, 2].map(|at| resource(NAMES[at], kinds[at])).concat();
    let homes = [0, 1, 2].map(|at| {
        let (id, role) = (NAMES[at], if kinds[at] == Promotable { "Promoted" } else { "Started" });
        format!("<rsc_location id='{id}-home' rsc='{id}' role='{role}' node='a' score='1000'/>")
    });
    let states = ["a", "b"].map(|name| {
        format!(
            "<node_state id='{name}' uname='{name}' in_ccm='1' crmd='1' join='member' expected='member'/>"
        )
    });
    let xml = format!(
        "<cib crm_feature_set='3.20.1' validate-with='pacemaker-4.0' epoch='1' num_updates='0' admin_epoch='0' have-quorum='1'>\
         <configuration><crm_config><cluster_property_set id='o'><nvpair id='s' name='stonith-enabled' value='false'/>\
         </cluster_property_set></crm_config><nodes><node id='a' uname='a'/><node id='b' uname='b'/></nodes>\
         <resources>{resources}</resources><constraints>{}</constraints></configuration><status>{}</status></cib>",
        homes.concat(),
        states.concat()
    );
    let before = carried_out(&Cib::parse(&xml).expect("a CIB"), NOW, 5);
    let mut after = before.clone();
    let section = after.constraints().expect("constraints").node();
    let document = after.document_mut();
    for at in (0..3).filter(|at| moving >> at & 1 == 1) {
        let home = document.by_id(&format!("{}-home", NAMES[at])).expect("a location").node();
        document.set_attribute(home, "node", "b");
    }
    let task = |at: usize, starts: bool| {
        [["stop", "start"], ["demote", "promote"]][usize::from(kinds[at] == Promotable)][usize::from(starts)]
    };
    for (number, &(first, first_starts, then, then_starts)) in orders.iter().enumerate() {
        let order = document.insert_element(section, 0, "rsc_order");
        document.set_attribute(order, "id", &format!("order{number}"));
        for (end, at, starts) in [("first", first, first_starts), ("then", then, then_starts)] {
            document.set_attribute(order, end, NAMES[at]);
            document.set_attribute(order, &format!("{end}-action"), task(at, starts));
        }
    }
    (before, after)
}

fn operations<'p>(plan: &'p Plan, wanted: &str) -> Vec<(&'p str, &'p Action)> {
    let of_agent = |action: &'p Action| match &action.kind {
        ActionKind::Resource { resource, task, .. } if task.as_str() == wanted => {
            Some((resource.id.as_str(), action))
        }
        _ => None,
    };
    plan.actions.iter().filter_map(of_agent).collect()
}

fn waits_for(plan: &Plan, then: &Action, first: &Action) -> bool {
    let (mut open, mut reached) = (vec![then.id], BTreeSet::new());
    while let Some(action) = open.pop().and_then(|id| plan.action(id)) {
        open.extend(action.inputs.iter().filter(|input| reached.insert(**input)));
    }
    reached.contains(&first.id)
}

const CHAIN: &[(usize, bool, usize, bool)] = &[(0, true, 1, true), (1, true, 2, true)];

#[test]
fn a_resource_restarts_instead_of_migrating_when_what_it_follows_restarts() {
    let (before, after) = clusters([Plain, Group, Migrating], 0b101, CHAIN);
    let plan = schedule(&after, NOW);
    assert_eq!(plan.warnings, [""; 0]);
    assert!(operations(&plan, "migrate_to").is_empty());
    assert_eq!(operations(&plan, "start").len(), 4);
    assert!(!format!("{:?}", preview(&before, &after, NOW)).contains("Migrate"));
    for (id, _) in operations(&plan, "start") {
        let explained = hafen_analysis::explain::explain(&after, NOW, id, None).expect("known");
        assert!(!explained.parts[0].headline.ends_with("live."), "{explained:?}");
    }
}

#[test]
fn a_chain_of_migrating_resources_still_migrates() {
    for moving in 1..8 {
        let plan = schedule(&clusters([Migrating; 3], moving, CHAIN).1, NOW);
        assert_eq!(operations(&plan, "migrate_to").len(), moving.count_ones() as usize, "{moving:03b}");
    }
}

#[test]
fn whatever_the_orders_a_start_waits_for_its_own_stop() {
    let ring = [(0, true, 1, true), (1, true, 2, true), (2, true, 0, true)];
    let crossed = [(0, true, 1, false), (1, true, 2, false), (2, true, 0, false)];
    let mut checked = BTreeSet::new();
    for choice in 0..64 {
        let kinds = [0, 2, 4].map(|shift| [Plain, Migrating, Group, Promotable][choice >> shift & 3]);
        for (moving, orders) in
            (1..8).flat_map(|moving| [CHAIN, &ring, &crossed].map(|orders| (moving, orders)))
        {
            let plan = schedule(&clusters(kinds, moving, orders).1, NOW);
            let case = format!("{kinds:?} {moving:03b} {orders:?}");
            assert!(orders != CHAIN || plan.warnings.is_empty(), "{case}: {:?}", plan.warnings);
            for (before, after) in [
                ("stop", "start"),
                ("demote", "promote"),
                ("migrate_to", "migrate_from"),
                ("migrate_from", "stop"),
            ] {
                for (id, then) in operations(&plan, after) {
                    for (_, first) in operations(&plan, before).into_iter().filter(|(other, _)| *other == id)
                    {
                        assert!(
                            waits_for(&plan, then, first),
                            "{case}: {after} of {id} does not wait for its {before}"
                        );
                        checked.insert(after);
                    }
                }
            }
        }
    }
    assert_eq!(checked.len(), 4, "{checked:?}");
}
