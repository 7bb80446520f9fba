//! The coordinator's term.
//!
//! A term is first promised on enough disks, and then opened with an empty change. The state that wins the next election therefore
//! contains every acknowledged change.

use hafen_protocol::message::{Change, Lineage, Message};

use crate::node::Node;

/// The messages that the coordinator has sent for its term.
#[derive(Debug, Default)]
pub(crate) struct TermProposal {
    is_sent: bool,
    must_be_raised: bool,
    is_opening_sent: bool,
}

impl TermProposal {
    /// Requests a higher term, even if this view already has one.
    pub(crate) fn raise(&mut self) {
        self.must_be_raised = true;
    }

    /// Makes the coordinator send the change that opens the term, even if it has sent one before.
    pub(super) fn reopen(&mut self) {
        self.is_opening_sent = false;
    }
}

impl Node {
    /// Proposes a term, and opens it when enough disks have promised it.
    pub(crate) fn step_term(&mut self) {
        if !self.quorate() {
            return;
        }
        let wanted =
            self.duties.term.must_be_raised || self.membership.term.is_none() && !self.duties.term.is_sent;
        match self.membership.term {
            _ if wanted => {
                let promised = self.membership.hellos.values().map(|hello| hello.promised_term).max();
                let term = promised.unwrap_or(0).max(self.storage.promised_term()) + 1;
                self.duties.term.is_sent = self.multicast(&Message::Term { term });
                self.duties.term.must_be_raised &= !self.duties.term.is_sent;
            }
            Some((term, position))
                if !self.membership.term_open
                    && !self.duties.term.is_opening_sent
                    && self.is_committed(position, false) =>
            {
                let change = Change {
                    answers: Vec::new(),
                    lineage: Lineage { term, host: self.me().host.0 },
                    base_digest: self.replica.digest().to_string(),
                    patchset: None,
                    result_digest: self.replica.digest().to_string(),
                    hosts: None,
                    without_quorum: false,
                    origin: "the coordinator opens its term".to_string(),
                    wall_ms: self.now.wall_ms,
                };
                self.duties.term.is_opening_sent = self.multicast(&Message::Change(Box::new(change)));
            }
            _ => {}
        }
    }
}
