//! Postpones moves until a clone's instance has restarted, so that they can be live migrations.
//!
//! Pacemaker's rules order the stop and the start of a clone as a whole. While one instance restarts or moves, nothing that depends
//! on the clone can migrate, not even between other hosts. It would be stopped and started instead. So such a plan is made again
//! with those resources left in place, and the next plan migrates them.

use std::collections::{BTreeMap, BTreeSet};

use hafen_cib::Cib;
use hafen_operation_name::OperationName;
use hafen_scheduler::{Action, Plan, corrections};

use super::graph::Graph;
use super::holding::{interruption, node_of, remove, subject, takes_down};
use crate::dependencies::Dependencies;
use crate::node::Node;

/// The resources that stay on one host.
#[derive(Default)]
struct Staying<'a> {
    resources: BTreeSet<&'a str>,
    /// The units that they depend on or belong to.
    needed: BTreeSet<&'a str>,
    /// The units that are ordered before one of those and run only once. They are needed wherever they run.
    needed_anywhere: BTreeSet<&'a str>,
}

impl Staying<'_> {
    /// Whether an action takes down something that these resources need on `host`.
    fn is_undermined_by(&self, action: &Action, host: &str, dependencies: &Dependencies<'_>) -> bool {
        takes_down(action.task())
            && subject(action).map(|(id, _)| dependencies.unit(id)).is_some_and(|unit| {
                self.needed_anywhere.contains(unit)
                    || self.needed.contains(unit) && node_of(action) == Some(host)
            })
    }
}

fn with_task(plan: &Plan, task: OperationName) -> impl Iterator<Item = &Action> {
    plan.actions.iter().filter(move |action| *action.task() == task)
}

/// Returns the clones and bundles of which one instance both stops and starts.
fn restarting_clones<'a>(plan: &'a Plan, dependencies: &Dependencies<'a>) -> BTreeSet<&'a str> {
    let starting: BTreeSet<_> = with_task(plan, OperationName::Start).filter_map(subject).collect();
    let restarting =
        with_task(plan, OperationName::Stop).filter_map(subject).filter(|one| starting.contains(one));
    restarting.map(|(id, _)| dependencies.unit(id)).filter(|unit| dependencies.has_instances(unit)).collect()
}

impl Node {
    /// Returns a plan that only restarts the clones' instances, if `plan` would restart a healthy resource for them instead of
    /// migrating it. `cib` then becomes the input of that plan. `drain-timeout` limits the wait of a host that shuts down.
    pub(super) fn postpone_moves(&self, cib: &mut Cib, plan: Plan) -> Plan {
        if plan.lost_migrations.is_empty() {
            return plan;
        }
        let dependencies = Dependencies::of(self.replica.cib(), self.replica.properties());
        let clones = restarting_clones(&plan, &dependencies);
        let mut staying = self.staying_for(&clones, &plan, &dependencies);
        // Each round but the last removes a host.
        while !staying.is_empty() {
            let mut input = cib.clone();
            for (host, Staying { resources, .. }) in &staying {
                resources.iter().for_each(|id| corrections::leave_in_place(&mut input, id, host));
            }
            let mut postponed = self.run_scheduler(&mut input, self.now.epoch_seconds());
            let count = staying.len();
            // The scheduler does not stop a resource that is left in place before what it needs.
            staying.retain(|host, own| {
                !postponed.actions.iter().any(|action| own.is_undermined_by(action, host, &dependencies))
            });
            if staying.len() < count {
                continue;
            }
            let starts = with_task(&postponed, OperationName::Start).filter_map(subject);
            let makes_progress = starts.into_iter().any(|(id, _)| clones.contains(dependencies.unit(id)));
            let does_harm = with_task(&postponed, OperationName::Stop).any(|stop| {
                self.is_healthy(stop) && interruption(&postponed, stop) > interruption(&plan, stop)
            });
            if !makes_progress || does_harm {
                break;
            }
            let shutdowns = with_task(&postponed, OperationName::Shutdown)
                .filter(|action| node_of(action).is_some_and(|host| staying.contains_key(host)));
            let held = Graph::of(&postponed).with_followers(shutdowns.map(|action| action.id));
            remove(&mut postponed, &held);
            *cib = input;
            return postponed;
        }
        plan
    }

    /// Returns, by host, the healthy resources that cannot migrate because of `clones`, and the healthy ones that they need there.
    fn staying_for<'a>(
        &self,
        clones: &BTreeSet<&str>,
        plan: &'a Plan,
        dependencies: &Dependencies<'a>,
    ) -> BTreeMap<&'a str, Staying<'a>> {
        let healthy = with_task(plan, OperationName::Stop).filter(|stop| self.is_healthy(stop));
        let stops: Vec<(&str, &str)> =
            healthy.filter_map(|stop| Some((subject(stop)?.0, node_of(stop)?))).collect();
        let tied: BTreeSet<&str> = clones.iter().flat_map(|clone| dependencies.dependents(clone)).collect();
        let starting: BTreeSet<&str> =
            with_task(plan, OperationName::Start).filter_map(subject).map(|(id, _)| id).collect();
        let is_movable = |id: &str| starting.contains(id) && tied.contains(dependencies.unit(id));
        let sources = stops.iter().filter(|(id, _)| plan.lost_migrations.contains(*id) && is_movable(id));
        let mut staying: BTreeMap<&str, Staying<'_>> =
            sources.map(|(_, host)| (*host, Staying::default())).collect();
        // What cannot migrate anyway waits too, because it may have to move together with the others.
        for &(id, host) in stops.iter().filter(|(id, _)| is_movable(id)) {
            let (Some(own), unit) = (staying.get_mut(host), dependencies.unit(id)) else { continue };
            if own.needed.insert(unit) {
                own.needed.extend(dependencies.primaries(unit));
            }
        }
        for own in staying.values_mut() {
            let earlier = own.needed.iter().flat_map(|unit| dependencies.ordered_before(unit));
            own.needed_anywhere = earlier.filter(|unit| !dependencies.has_instances(unit)).collect();
        }
        for &(id, host) in &stops {
            if let Some(own) = staying.get_mut(host).filter(|own| own.needed.contains(dependencies.unit(id)))
            {
                own.resources.insert(id);
            }
        }
        staying
    }
}
