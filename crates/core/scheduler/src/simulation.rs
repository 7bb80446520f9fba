//! Simulates a plan and writes the results into the CIB's status. Every action succeeds at once, unless a failure is injected.

mod status;

use std::collections::BTreeSet;

use hafen_cib::Cib;

use crate::model::Cluster;
use crate::plan::{Action, ActionKind, FenceAction, NodeRef, Plan, ResourceRef};
use crate::run::{self, Options};
use crate::sequence::Sequence;

pub use status::{Agent, OperationResult, StatusWriter, UnknownHost};

/// Settings of a simulation.
#[derive(Clone, Copy, Debug)]
pub struct SimulationSettings<'a> {
    /// Operations that fail, as `crm_simulate -F` names them: `RESOURCE_TASK_INTERVAL@HOST=RC`.
    pub failing: &'a [String],
    /// Names under which the cluster knows resources.
    pub names: &'a BTreeSet<String>,
    /// The simulated time, in seconds since 1970.
    pub now: u64,
}

/// An event in a simulation.
#[derive(Clone, Copy, Debug)]
pub enum SimulationEvent<'e> {
    /// An action that is not an agent's operation.
    Step(&'e Action),
    /// An agent's operation.
    Operation {
        /// The resource, by the name that the cluster knows.
        resource: &'e str,
        task: &'e str,
        host: &'e str,
        /// Milliseconds; 0 for an operation that runs once.
        interval_ms: u64,
    },
    /// The operation fails because a failure was injected.
    Failure {
        /// The action's number.
        action: u32,
        /// The agent's exit status.
        rc: i32,
    },
    /// An attribute of a host was set.
    Attribute {
        /// The ID of the host's `node_state`.
        state: &'e str,
        name: &'e str,
        value: &'e str,
    },
    /// This entry of `failing` has no exit status.
    NoResult(&'e str),
    /// A host's status cannot be written. Contains the error message.
    Unwritten(&'e str),
}

/// Simulates a plan in the CIB's status, and passes each event to `on_event`. Returns whether the plan ran to its end or to an
/// injected failure.
pub fn play(
    plan: &Plan,
    settings: &SimulationSettings<'_>,
    cib: &mut Cib,
    on_event: &mut dyn FnMut(SimulationEvent<'_>),
) -> bool {
    let mut player = Player { settings, status: StatusWriter::new(cib, settings.now), on_event };
    let mut sequence = Sequence::of(plan);
    let mut left = plan.actions.len();
    while let Some(at) = sequence.next() {
        left -= 1;
        if player.act(&plan.actions[at]) {
            return true;
        }
    }
    left == 0
}

/// Returns the CIB after simulating successive plans without failures. Stops when a plan is empty or cannot be completed, or
/// after `plans_maximum` plans.
#[must_use]
pub fn carried_out(cib: &Cib, now: u64, plans_maximum: usize) -> Cib {
    let mut cib = cib.clone();
    for _ in 0..plans_maximum {
        let plan = run::schedule(&cib, now);
        if plan.actions.is_empty() {
            break;
        }
        let seconds = i64::try_from(now).unwrap_or(i64::MAX);
        let names = known_names(&run::unpack(&cib, seconds, Options::default()));
        let settings = SimulationSettings { failing: &[], names: &names, now };
        if !play(&plan, &settings, &mut cib, &mut |_| {}) {
            break;
        }
    }
    cib
}

struct Player<'a> {
    settings: &'a SimulationSettings<'a>,
    status: StatusWriter<'a>,
    on_event: &'a mut dyn FnMut(SimulationEvent<'_>),
}

impl Player<'_> {
    /// Simulates an action. Returns whether it failed.
    fn act(&mut self, action: &Action) -> bool {
        match &action.kind {
            ActionKind::Resource { .. } => return self.operate(action),
            ActionKind::Pseudo { .. } | ActionKind::Cluster { .. } => {
                (self.on_event)(SimulationEvent::Step(action))
            }
            ActionKind::Fence { target, action: how } => {
                (self.on_event)(SimulationEvent::Step(action));
                self.fence(target, *how);
            }
        }
        false
    }

    fn fence(&mut self, target: &NodeRef, action: FenceAction) {
        if action != FenceAction::On
            && let Err(unknown) = self.status.fenced(&target.uname, Some(&target.id))
        {
            (self.on_event)(SimulationEvent::Unwritten(&unknown.0));
        }
    }

    fn operate(&mut self, action: &Action) -> bool {
        let ActionKind::Resource { resource, task, interval_ms, expected_rc, .. } = &action.kind else {
            return false;
        };
        let Some(node) = &action.node else { return false };
        let name = self.name_of(resource);
        let operation = |interval_ms| SimulationEvent::Operation {
            resource: name,
            task: task.as_str(),
            host: &node.uname,
            interval_ms,
        };
        if matches!(task.as_str(), "delete" | "meta-data") {
            (self.on_event)(operation(0));
            return false;
        }
        let state = match self.status.host(&node.uname, Some(&node.id)) {
            Ok(state) => state,
            Err(unknown) => {
                (self.on_event)(SimulationEvent::Unwritten(&unknown.0));
                return false;
            }
        };
        let meta = |name: &str| action.attributes.get(&format!("CRM_meta_{name}"));
        let mut outcome = OperationResult {
            task: task.as_str(),
            interval_ms: *interval_ms,
            rc: *expected_rc,
            target_rc: *expected_rc,
            reason: "User-injected result",
            notification: meta("notify_type").zip(meta("notify_operation")),
            migration: meta("migrate_source").zip(meta("migrate_target")),
            parameters: Some(&action.attributes),
        };
        let agent = Agent {
            name,
            new_name: &resource.id,
            class: &resource.class,
            provider: resource.provider.as_deref(),
            type_: &resource.type_,
        };
        let history = self.status.history(&node.uname, state, agent);
        (self.on_event)(operation(*interval_ms));
        let failure = self.failure([name, &resource.id], &outcome, &node.uname);
        if let Some((name, rc)) = failure {
            outcome.rc = rc;
            (self.on_event)(SimulationEvent::Failure { action: action.id, rc });
            for (attribute, value) in self.status.count_failure(state, name, &outcome) {
                let id = self.status.cib().document().element(state).id().unwrap_or_default();
                (self.on_event)(SimulationEvent::Attribute { state: id, name: &attribute, value: &value });
            }
        }
        self.status.record(&node.uname, history, &resource.id, &outcome);
        self.status.cib().bump_num_updates();
        failure.is_some()
    }

    /// Returns the resource's ID if the cluster knows it, otherwise the instance's ID.
    fn name_of<'b>(&self, resource: &'b ResourceRef) -> &'b str {
        match &resource.long_id {
            Some(long) if !self.settings.names.contains(&resource.id) => long,
            _ => &resource.id,
        }
    }

    /// Returns the matching resource name and the exit code if a failure is injected for this operation.
    fn failure<'b>(
        &mut self,
        names: [&'b str; 2],
        outcome: &OperationResult<'_>,
        node: &str,
    ) -> Option<(&'b str, i32)> {
        for text in self.settings.failing {
            let named = names.into_iter().find_map(|name| {
                let start = format!("{name}_{}_{}@{node}=", outcome.task, outcome.interval_ms);
                let found = text.get(..start.len())?.eq_ignore_ascii_case(&start);
                found.then(|| (name, leading_number(&text[start.len()..])))
            });
            match named {
                Some((name, Some(rc))) => return Some((name, rc)),
                Some((_, None)) => (self.on_event)(SimulationEvent::NoResult(text)),
                None => {}
            }
        }
        None
    }
}

/// Parses the number at the start of a text, as C does.
#[must_use]
pub fn leading_number(text: &str) -> Option<i32> {
    let text = text.trim_start();
    let digits = text.strip_prefix(['-', '+']).unwrap_or(text);
    let length = digits.bytes().take_while(u8::is_ascii_digit).count();
    if length == 0 {
        return None;
    }
    let number = &text[..text.len() - digits.len() + length];
    let number = number.strip_prefix('+').unwrap_or(number);
    Some(number.parse().unwrap_or(if number.starts_with('-') { i32::MIN } else { i32::MAX }))
}

/// Returns the IDs of all resources, and the names that their histories use.
#[must_use]
pub fn known_names(cluster: &Cluster<'_>) -> BTreeSet<String> {
    cluster.resources.iter().flat_map(|known| [known.id.clone(), known.history_id.clone()]).collect()
}
