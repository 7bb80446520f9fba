//! A host's executor: the real engine and watchdog rules, with simulated agents and a simulated watchdog device.
//!
//! The engine's journal state and the permission to feed outlive the process, as their files in `/run` do.

use std::collections::BTreeMap;
use std::sync::Arc;

use hafen_engine::engine::{Engine, Now};
use hafen_engine::state::JournalState;
use hafen_engine::watchdog::{Feeding, Refusal};
use hafen_engine::wire::Operation;
use hafen_protocol::message::Execute;

use crate::agents::Course;
use crate::options::DAEMON_RESTART_TIMEOUT_MS;

/// How many agents run at once, at most.
const CONCURRENT_RUNS_LIMIT: usize = 64;

/// An agent that runs.
#[derive(Debug, Clone)]
pub struct Flight {
    /// What was ordered.
    pub order: Arc<Execute>,
    /// When it began, in seconds on its host's wall clock.
    pub began_seconds: u64,
    /// What becomes of it.
    pub course: Course,
}

/// The executor of one host.
#[derive(Debug)]
pub struct Executor {
    /// Whether the process lives.
    pub alive: bool,
    /// Decides what runs when.
    pub engine: Engine,
    /// Decides when the watchdog is fed.
    pub feeding: Feeding,
    /// The refusal of starts that the engine knows of.
    pub refusal: Option<Refusal>,
    /// The agents of resources that run, by the number of their run.
    pub flights: BTreeMap<u64, Flight>,
    /// Whether it has found operations of a lost executor.
    pub recovered: bool,
    /// When it is woken next, in simulated microseconds.
    pub wake_us: Option<u64>,
    /// The orders of recurring operations by call id, so that each is parsed once.
    recurring: BTreeMap<u64, Arc<Execute>>,
}

impl Default for Executor {
    fn default() -> Self {
        let feeding = Feeding::new(DAEMON_RESTART_TIMEOUT_MS, None, None);
        Executor::with(JournalState::default(), feeding, Now { monotonic_ms: 0, wall_seconds: 0 })
    }
}

impl Executor {
    fn with(state: JournalState, feeding: Feeding, now: Now) -> Executor {
        let (engine, interrupted) = Engine::recover(state, CONCURRENT_RUNS_LIMIT, now);
        let (flights, recurring, recovered) = (BTreeMap::new(), BTreeMap::new(), !interrupted.is_empty());
        Executor {
            alive: false,
            engine,
            feeding,
            refusal: None,
            flights,
            recovered,
            wake_us: None,
            recurring,
        }
    }

    /// A new process ends the agents of the last one, and takes over its files.
    pub fn restart(&mut self, now: Now) {
        let left = self.feeding.plan.to_remember();
        let feeding = Feeding::new(DAEMON_RESTART_TIMEOUT_MS, left, left.and(self.feeding.allowed_until_ms));
        *self = Executor { alive: true, ..Executor::with(self.engine.state().clone(), feeding, now) };
    }

    /// The order behind an operation.
    pub fn order_of(&mut self, call_id: u64, operation: &Operation) -> Option<Arc<Execute>> {
        if let Some(order) = self.recurring.get(&call_id) {
            return Some(Arc::clone(order));
        }
        let order = Arc::new(hafen_dispatch::to_order(operation)?);
        if operation.interval_ms > 0 {
            self.recurring.retain(|id, _| self.engine.state().operations.contains_key(id));
            self.recurring.insert(call_id, Arc::clone(&order));
        }
        Some(order)
    }

    /// The orders whose agents run.
    pub fn running(&self) -> impl Iterator<Item = &Execute> {
        self.flights.values().map(|flight| &*flight.order)
    }
}
