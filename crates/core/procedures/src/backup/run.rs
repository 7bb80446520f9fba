//! The steps of a backup task. It starts a worker on one host and follows it.
//!
//! The task holds neither its VM nor a host, so nothing waits for it. When the VM moves, stops or starts, or its host is lost, the
//! attempt is dropped and another begins. Each attempt is recorded before its worker starts, and a host ignores a second start of
//! the same attempt. Only a worker's own report of success counts as a backup.

use serde::{Deserialize, Serialize};

use crate::stopwatch::Stopwatch;

/// Limit of the attempts that may be interrupted.
pub(super) const INTERRUPTIONS_MAXIMUM: u32 = 8;
/// After this many interruptions, a change of the guest's agent ends no further attempt.
const AGENT_INTERRUPTIONS_MAXIMUM: u32 = 2;
/// Timeout for a VM to come to rest on a host.
const PLACEMENT_TIMEOUT_MS: u64 = 30 * 60_000;
/// Timeout for a member host to answer.
const SILENCE_TIMEOUT_MS: u64 = 120_000;
/// Timeout for another job to release the repository.
const LOCK_TIMEOUT_MS: u64 = 6 * 3_600_000;

/// The host that a job needs.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Placement {
    pub host: String,
    /// Whether the VM runs there. Otherwise any host that reaches the disks would do.
    pub is_running: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Attempt {
    pub number: u32,
    pub placement: Placement,
    /// The backup is no older than this, in milliseconds since the Unix epoch.
    pub began_ms: u64,
    is_started: bool,
}

/// The next request to the attempt's host.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Action {
    Start,
    Poll,
    /// The attempt is dropped, and its worker must end.
    Abort,
}

/// A host's report about an attempt.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Reply {
    Running,
    /// With the task's closing message.
    Succeeded(String),
    /// The worker was aborted or killed, or the host has no record of it.
    Interrupted,
    /// Another job has locked the repository.
    Locked,
    Failed(String),
    Silent,
}

pub struct Facts {
    pub now_ms: u64,
    /// `None` while the VM starts, stops or moves, or its state is unknown.
    pub placement: Option<Placement>,
}

/// The reason why a task stops trying.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum GiveUp {
    NoPlacement,
    Interrupted,
    Locked,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum End {
    Succeeded { began_ms: u64, message: String },
    Failed(String),
    GaveUp(GiveUp),
}

/// The recorded state.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Run {
    attempt: Option<Attempt>,
    attempts: u32,
    interruptions: u32,
    waiting: Stopwatch,
    locked: Stopwatch,
    end: Option<End>,
}

impl Run {
    #[must_use]
    pub fn attempt(&self) -> Option<&Attempt> {
        self.attempt.as_ref()
    }

    #[must_use]
    pub fn end(&self) -> Option<&End> {
        self.end.as_ref()
    }

    /// Whether the last attempt has found the repository locked.
    #[must_use]
    pub fn is_locked_out(&self) -> bool {
        !self.locked.is_stopped()
    }

    /// Whether the attempt must go on when the guest's agent connects or disconnects. Some agents do that all the time.
    #[must_use]
    pub fn ignores_agent(&self) -> bool {
        self.interruptions >= AGENT_INTERRUPTIONS_MAXIMUM
    }

    /// Runs one step. `call` sends a request to the attempt's host.
    ///
    /// # Errors
    /// Those of `call`. The state is then unchanged.
    pub fn step<E>(
        &mut self,
        facts: &Facts,
        mut call: impl FnMut(&Attempt, Action) -> Result<Reply, E>,
    ) -> Result<(), E> {
        let Some(attempt) = self.attempt.clone() else {
            self.begin(facts);
            return Ok(());
        };
        let has_moved = facts.placement.as_ref() != Some(&attempt.placement);
        let reply = match (attempt.is_started, has_moved) {
            (true, _) => call(&attempt, Action::Poll)?,
            (false, false) => call(&attempt, Action::Start)?,
            // The start may have been sent before a crash, so it still needs the abort.
            (false, true) => Reply::Silent,
        };
        self.waiting = self.waiting.running(reply == Reply::Silent, facts.now_ms);
        let is_lost = has_moved || self.waiting.has_reached(SILENCE_TIMEOUT_MS, facts.now_ms);
        match reply {
            Reply::Succeeded(message) => {
                self.close(Some(End::Succeeded { began_ms: attempt.began_ms, message }))
            }
            Reply::Failed(message) if !has_moved => self.close(Some(End::Failed(message))),
            Reply::Locked => {
                self.locked = self.locked.running(true, facts.now_ms);
                let is_late = self.locked.has_reached(LOCK_TIMEOUT_MS, facts.now_ms);
                self.close(is_late.then_some(End::GaveUp(GiveUp::Locked)));
            }
            Reply::Running if !is_lost => self.attempt = Some(Attempt { is_started: true, ..attempt }),
            Reply::Silent if !is_lost => {}
            Reply::Running | Reply::Silent | Reply::Failed(_) | Reply::Interrupted => {
                call(&attempt, Action::Abort)?;
                (self.interruptions, self.locked) = (self.interruptions + 1, Stopwatch::default());
                let is_last = self.interruptions >= INTERRUPTIONS_MAXIMUM;
                self.close(is_last.then_some(End::GaveUp(GiveUp::Interrupted)));
            }
        }
        Ok(())
    }

    fn begin(&mut self, facts: &Facts) {
        self.waiting = self.waiting.running(facts.placement.is_none(), facts.now_ms);
        match facts.placement.clone() {
            _ if self.end.is_some() => {}
            Some(placement) => {
                self.attempts += 1;
                self.attempt = Some(Attempt {
                    number: self.attempts,
                    placement,
                    began_ms: facts.now_ms,
                    is_started: false,
                });
            }
            None if self.waiting.has_reached(PLACEMENT_TIMEOUT_MS, facts.now_ms) => {
                self.end = Some(End::GaveUp(GiveUp::NoPlacement));
            }
            None => {}
        }
    }

    fn close(&mut self, end: Option<End>) {
        (self.attempt, self.waiting, self.end) = (None, Stopwatch::default(), end);
    }
}
