//! The lease as a step of a fencing. It runs no agent: the step is a request in the executor's order, and ends with its verdict.

use hafen_api::ProofLevel;
use hafen_api::lease::{ProofKind, ProofRequest, Verdict};
use hafen_protocol::Now;
use hafen_protocol::message::FenceStart;

use super::{Fencing, FencingStage, Kind, Next};

/// The pause between two checks whether the fencing is still needed.
const CHECK_PAUSE_MS: u64 = 250;

impl Fencing {
    /// Returns the order, while the fencing is at the lease.
    pub(crate) fn at_lease(&self) -> Option<&FenceStart> {
        let is_lease = self.device().is_some_and(|device| Kind::of(device) == Kind::Lease);
        (is_lease && self.step == FencingStage::Wait).then_some(&self.start)
    }

    /// Returns the request for the executor, with its ID, once the node has confirmed that the fencing is needed.
    pub(crate) fn proof_request(&self) -> Option<(String, ProofRequest)> {
        let start = self.at_lease().filter(|_| self.tries > 0)?;
        Some((self.operation_id(), ProofRequest { host: start.target.0, kind: ProofKind::Fence }))
    }

    pub(super) fn begin_lease(&mut self, not_before_ms: u64, now: Now) -> Next {
        (self.step, self.tries) = (FencingStage::Wait, 0);
        self.wait_until_ms = not_before_ms.max(now.monotonic_ms);
        Next::Wait(self.wait_until_ms)
    }

    /// Makes the request, or keeps waiting for its verdict.
    pub(super) fn await_lease(&mut self, now: Now) -> Next {
        if self.tries == 0 {
            (self.tries, self.device_began_ms) = (1, now.monotonic_ms);
        }
        let timeout_ms = self.device().and_then(|device| device.actions.get("off")?.timeout_ms);
        if now.monotonic_ms - self.device_began_ms >= timeout_ms.unwrap_or(self.start.timeout_ms) {
            let why = "it still renews its lease or never had one, or the lease disk cannot be read";
            return self.lease_failed(why.to_owned(), now);
        }
        self.wait_until_ms = now.monotonic_ms + CHECK_PAUSE_MS;
        Next::Wait(self.wait_until_ms)
    }

    pub(crate) fn lease_judged(&mut self, verdict: Verdict, now: Now) -> Next {
        match verdict {
            Verdict::Off => {
                self.record("wait", true, "its lease has ended".to_owned(), now);
                self.device_succeeded(ProofLevel::AgentReported, now)
            }
            Verdict::Blocked(obstacle) => self.lease_failed(obstacle.to_string(), now),
        }
    }

    fn lease_failed(&mut self, why: String, now: Now) -> Next {
        self.record("wait", false, why.clone(), now);
        self.next_level(&why, now)
    }
}
