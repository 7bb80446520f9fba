//! Clients' configuration changes, on the member that received them.
//!
//! The member forwards each request to the coordinator (`change_queue.rs`). It reports success only when the change is on enough
//! disks, or a failure could undo a change that the client relies on. If a new view makes the outcome uncertain, the reply says
//! so.

use hafen_api::{ErrorCode, Failure, Reply};
use hafen_protocol::MemberId;
use hafen_protocol::message::{ChangeAsked, Message, WantedChange};

use super::Node;
use super::requests::REQUESTS_MAXIMUM;
use crate::membership::Phase;

/// Timeout of a change request, in milliseconds.
const CHANGE_TIMEOUT_MS: u64 = 30_000;

/// The progress of a change request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum State {
    /// The request has to be sent to the coordinator, perhaps again.
    Waiting,
    /// The request was sent to the coordinator.
    Sent,
    /// Applied at this position, but not yet on enough disks.
    Applied(u64),
    /// Applied in a view that has ended.
    Unsure,
}

/// A change that a client waits for.
#[derive(Debug, Clone)]
pub(super) struct ChangeRequest {
    pub(super) asking: WantedChange,
    pub(super) state: State,
    pub(super) deadline_ms: u64,
    /// Whether it was sent in a view that ended before the delivery. Other members may have applied it.
    pub(super) perhaps_applied: bool,
}

impl Node {
    /// Queues a client's change request.
    pub(super) fn enqueue_change(&mut self, request: u64, asking: WantedChange) {
        if self.requests.changes.len() >= REQUESTS_MAXIMUM {
            let text = "too many changes wait already".to_string();
            return self.refuse(request, ErrorCode::Busy, text, "try again later");
        }
        let change = ChangeRequest {
            asking,
            state: State::Waiting,
            deadline_ms: self.now.monotonic_ms + CHANGE_TIMEOUT_MS,
            perhaps_applied: false,
        };
        self.requests.changes.insert(request, change);
    }

    /// Resolves the changes that were applied in an earlier view. They stay if this member's state was the coordinator's. If a
    /// copy replaced the state, their outcome is unknown.
    pub(super) fn requests_synchronised(&mut self) {
        let position = self.membership.position;
        let kept = self.membership.synchronised.contains(&self.me().host);
        let unsure: Vec<u64> = self
            .requests
            .changes
            .iter()
            .filter(|(_, change)| change.state == State::Unsure)
            .map(|(&request, _)| request)
            .collect();
        for request in unsure {
            if kept {
                if let Some(change) = self.requests.changes.get_mut(&request) {
                    change.state = State::Applied(position + 1);
                }
            } else {
                self.requests.changes.remove(&request);
                self.outcome_unknown(request);
            }
        }
    }

    fn outcome_unknown(&mut self, request: u64) {
        let text = "the cluster's membership changed before the change was acknowledged".to_string();
        self.refuse(
            request,
            ErrorCode::UnknownOutcome,
            text,
            "look with `hafen config show` whether it is there",
        );
    }

    /// Marks this member's requests in a delivered change as applied at this position.
    pub(super) fn changes_applied(&mut self, answers: &[(MemberId, u64)], position: u64) {
        let me = self.me();
        for (_, request) in answers.iter().filter(|(member, _)| *member == me) {
            if let Some(change) = self.requests.changes.get_mut(request) {
                change.state = State::Applied(position);
            }
        }
    }

    /// Handles the coordinator's reply to a request that failed, or that changes nothing (`None`).
    pub(super) fn change_answered(&mut self, request: u64, failure: Option<Failure>) {
        let Some(change) = self.requests.changes.get_mut(&request) else { return };
        let Some(failure) = failure else {
            // A request that changes nothing succeeds once the last applied change is on enough disks.
            change.state = State::Applied(self.requests.applied_at.unwrap_or(0));
            return;
        };
        let perhaps_applied = change.perhaps_applied;
        self.requests.changes.remove(&request);
        if perhaps_applied {
            self.outcome_unknown(request);
        } else {
            self.reply(request, Reply::Failed(failure));
        }
    }

    /// Queues sent requests again after the coordinator changed within the view. The previous one will never apply them.
    pub(super) fn ask_again(&mut self) {
        for change in self.requests.changes.values_mut().filter(|change| change.state == State::Sent) {
            change.state = State::Waiting;
        }
    }

    pub(super) fn answer_changes(&mut self) {
        let requests: Vec<u64> = self.requests.changes.keys().copied().collect();
        for request in requests {
            let Some(change) = self.requests.changes.get(&request).cloned() else { continue };
            if let State::Applied(position) = change.state
                && self.is_committed(position, change.asking.without_quorum && !self.quorate())
            {
                self.requests.changes.remove(&request);
                self.reply(request, Reply::Done { note: None });
            } else if self.now.monotonic_ms >= change.deadline_ms {
                self.requests.changes.remove(&request);
                match change.state {
                    State::Applied(_) | State::Unsure | State::Sent => self.outcome_unknown(request),
                    State::Waiting if change.perhaps_applied => self.outcome_unknown(request),
                    State::Waiting => {
                        let text = "the change could not be made in 30 s: no coordinator has a term open"
                            .to_string();
                        self.refuse(
                            request,
                            ErrorCode::Timeout,
                            text,
                            "`hafen status` tells what the cluster waits for",
                        );
                    }
                }
            }
        }
    }

    /// Sends the waiting requests to the coordinator.
    pub(super) fn send_changes(&mut self) {
        let changes = self.requests.changes.iter();
        let waiting =
            changes.filter(|(_, change)| change.state == State::Waiting).map(|(&request, _)| request);
        for request in waiting.collect::<Vec<u64>>() {
            if !self.send_change(request) {
                return;
            }
        }
    }

    /// Sends one request to the coordinator, or rejects it. Returns false if it cannot be sent yet.
    fn send_change(&mut self, request: u64) -> bool {
        let Some(change) = self.requests.changes.get(&request) else { return true };
        let lost = self.quorum.quorate() == Some(false);
        if lost && !change.asking.without_quorum {
            self.change_answered(request, Some(no_quorum()));
            return true;
        }
        let coordinated =
            self.membership.phase == Phase::Synchronised && self.membership.coordinator.is_some();
        if !coordinated || !(lost || self.membership.term_open) {
            return false;
        }
        let succession = self.membership.successions;
        let asked = ChangeAsked { request, succession, asking: change.asking.clone() };
        if self.is_coordinator() {
            self.change_asked(self.me(), asked);
        } else if !self.multicast(&Message::ChangeAsked(Box::new(asked))) {
            return false;
        }
        if let Some(change) = self.requests.changes.get_mut(&request) {
            change.state = State::Sent;
        }
        true
    }
}

/// The error for a change without quorum.
pub(super) fn no_quorum() -> Failure {
    let mend =
        "Bring more hosts back: `hafen quorum` shows who is missing, and what to do when one is off for good";
    Failure {
        kind: ErrorCode::NoQuorum,
        message: "without quorum the configuration cannot be changed".into(),
        mend: mend.into(),
    }
}
