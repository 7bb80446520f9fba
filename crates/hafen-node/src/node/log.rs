//! The event log's entries: counted, with those that led to them.

use std::collections::BTreeMap;

use hafen_protocol::client::Event;
use hafen_protocol::message::{Execute, FenceResult, FenceStart, OperationResult};

use super::Node;
use crate::api::Output;
use crate::events::{self, Loss};

/// So many entries back something that began is remembered, and its end is told as its consequence.
const REMEMBERED: u64 = 4096;

/// So many entries are named as causes of one.
const CAUSES_MAXIMUM: usize = 16;

/// Why something has to be done: in words, and the entries that tell of it.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(super) struct Cause {
    pub(super) text: String,
    pub(super) events: Vec<u64>,
}

impl From<&str> for Cause {
    fn from(text: &str) -> Self {
        Cause { text: text.to_owned(), events: Vec::new() }
    }
}

impl Cause {
    pub(super) fn of_event(text: impl Into<String>, event: u64) -> Self {
        Cause { text: text.into(), events: vec![event] }
    }

    /// Something else has to be answered, too: its words are the first one's.
    pub(super) fn join(&mut self, other: Cause) {
        let new: Vec<u64> = other.events.into_iter().filter(|event| !self.events.contains(event)).collect();
        self.events.extend(new);
        self.events.truncate(CAUSES_MAXIMUM);
    }
}

/// What later entries may be consequences of, by this node's own count.
#[derive(Debug, Default)]
pub(super) struct Log {
    count: u64,
    /// The current view.
    view: Option<u64>,
    /// The last loss of each host.
    losses: BTreeMap<String, u64>,
    /// Operations by transition key, and fencings by id.
    begun: BTreeMap<String, u64>,
    /// The transition that this member drives.
    plan: Option<u64>,
    /// The ends of its fencings: starts waited for them.
    fenced: Vec<u64>,
    /// The resources that a fencing has ended, with its entry. Their starts follow from it, whichever plan orders them.
    to_recover: BTreeMap<String, u64>,
}

impl Log {
    pub(super) fn expect_recovery(&mut self, resources: Vec<String>, fencing: u64) {
        self.to_recover.extend(resources.into_iter().map(|resource| (resource, fencing)));
    }

    /// The cluster has settled, so a later start has another cause.
    pub(super) fn settled(&mut self) {
        self.to_recover.clear();
    }

    fn begins(&mut self, id: &str, event: u64) {
        let oldest = self.count.saturating_sub(REMEMBERED);
        self.begun.retain(|_, event| *event > oldest);
        self.begun.insert(id.to_owned(), event);
    }

    /// What the new view brought: who was lost with it, if anybody.
    pub(super) fn view_cause(&self) -> Cause {
        let lost = self.losses.iter().filter(|(_, loss)| Some(**loss) > self.view);
        let (names, losses): (Vec<&str>, Vec<u64>) = lost.map(|(host, loss)| (host.as_str(), *loss)).unzip();
        let text = if names.is_empty() {
            "the view changed".to_owned()
        } else {
            format!("{} lost", names.join(", "))
        };
        Cause { text, events: self.view.into_iter().chain(losses).collect() }
    }
}

impl Node {
    /// Tells the event log. Returns the entry's number in this node's count.
    pub(super) fn log(&mut self, event: Event) -> u64 {
        self.log_because(event, Vec::new())
    }

    /// The same for a consequence of earlier entries.
    pub(super) fn log_because(&mut self, event: Event, causes: Vec<u64>) -> u64 {
        self.log.count += 1;
        let (number, wall_ms, host) = (self.log.count, self.now.wall_ms, self.identity.uname.clone());
        self.outputs.push_back(Output::Event(Box::new(Event { number, wall_ms, host, causes, ..event })));
        number
    }

    pub(super) fn log_view(&mut self, members: &[String], ring: &str) {
        self.log.view = Some(self.log(events::view(members, ring)));
    }

    /// A host is lost: because of the view, or of what was told of the host since.
    pub(super) fn log_loss(&mut self, host: &str, loss: &Loss, cause: &str) -> u64 {
        let before = self.log.losses.get(host).copied().max(self.log.view);
        let number = self.log_because(events::host_lost(host, loss, cause), before.into_iter().collect());
        self.log.losses.insert(host.to_owned(), number);
        number
    }

    /// A transition of this member begins.
    pub(super) fn log_plan(&mut self, event: Event, causes: Vec<u64>) {
        self.log.plan = Some(self.log_because(event, causes));
        self.log.fenced.clear();
    }

    /// It ends, and nothing more belongs to it; `causes`: what ended it.
    pub(super) fn log_plan_ended(&mut self, event: Event, causes: Vec<u64>) -> u64 {
        let causes = self.log.plan.take().into_iter().chain(causes).collect();
        self.log_because(event, causes)
    }

    /// The transition of this member that a key belongs to.
    fn own_plan(&self, key: &str) -> Option<u64> {
        self.log.plan.filter(|_| key.ends_with(&self.settings.transition_uuid))
    }

    pub(super) fn log_execute(&mut self, order: &Execute) {
        let plan = self.own_plan(&order.transition_key);
        let waited = self.log.fenced.iter().filter(|_| plan.is_some() && order.task == "start");
        let causes = plan.into_iter().chain(waited.copied()).collect();
        let number = self.log_because(
            events::execute(order, order.place.as_ref().unwrap_or(&self.identity.uname)),
            causes,
        );
        self.log.begins(&order.transition_key, number);
    }

    pub(super) fn log_result(&mut self, result: &OperationResult, host: &str) -> u64 {
        let key = &result.order.transition_key;
        let began = self.log.begun.remove(key).or_else(|| self.own_plan(key));
        let fencing =
            self.log.to_recover.get(&result.order.resource).copied().filter(|_| result.order.task == "start");
        self.log_because(events::result(result, host), began.into_iter().chain(fencing).collect())
    }

    pub(super) fn log_fence_start(&mut self, start: &FenceStart, by: &str) {
        let loss = self.log.losses.get(&start.target_uname).copied();
        let plan = start.transition_key.as_ref().and_then(|key| self.own_plan(key));
        let number = self.log_because(events::fence_start(start, by), loss.into_iter().chain(plan).collect());
        self.log.begins(&start.id, number);
    }

    pub(super) fn log_fence_result(&mut self, start: &FenceStart, result: &FenceResult) -> u64 {
        let began = self.log.begun.remove(&start.id);
        let number = self.log_because(events::fence_result(start, result), began.into_iter().collect());
        if self.log.plan.is_some() && self.log.fenced.len() < CAUSES_MAXIMUM {
            self.log.fenced.push(number);
        }
        number
    }
}
