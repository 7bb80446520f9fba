//! The sequencer's delays and faults. Each is a named, bounded option, and all are drawn from one seed.

use std::collections::BTreeSet;

use rand::{RngExt, SeedableRng};
use rand_pcg::Pcg64Mcg;

use hafen_protocol::view::HostId;

/// A range of durations in milliseconds, both ends included.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Span {
    pub minimum_ms: u64,
    pub maximum_ms: u64,
}

impl Span {
    pub const fn exactly(milliseconds: u64) -> Span {
        Span { minimum_ms: milliseconds, maximum_ms: milliseconds }
    }

    pub const fn between(minimum_ms: u64, maximum_ms: u64) -> Span {
        Span { minimum_ms, maximum_ms }
    }
}

/// A probability in thousandths.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PerMille(pub u32);

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Settings {
    /// The configured hosts: quorum is a majority of them.
    pub configured: BTreeSet<HostId>,
    /// Whether one of two configured hosts is enough for quorum (Corosync's `two_node`).
    pub two_node: bool,
    /// Whether a booted host has no quorum until it has seen all configured hosts at once, or a host that has (`wait_for_all`).
    pub wait_for_all: bool,
    /// The sequence of the first ring. It must be higher than that of any ring that an earlier sequencer gave to the same
    /// daemons.
    pub first_ring_sequence: u64,
    /// Delay from sending a message until it is ordered.
    pub order_delay: Span,
    /// Delay from ordering to delivery, drawn for each receiver.
    pub delivery_delay: Span,
    /// Probability that a delivery stalls, which also delays all later ones.
    pub stall: PerMille,
    /// Duration of a stall.
    pub stall_delay: Span,
    /// Delay from sending to delivery on a stream.
    pub stream_delay: Span,
    /// Delay from the loss of a host or a link to the new ring.
    pub detection_delay: Span,
    /// Delay from the appearance of a host or the healing of a link to the new ring.
    pub merge_delay: Span,
    /// Probability that quorum is reported as soon as a ring forms, before its view.
    pub quorum_first: PerMille,
    /// Delay from the view to the quorum notification, if that does not come first.
    pub quorum_delay: Span,
    /// Probability that a ring with quorum is first reported to have none.
    pub quorum_flap: PerMille,
    /// Probability that a side of a broken ring has not received all that was ordered before the break.
    pub cut_short: PerMille,
    /// Probability that a host of a broken ring still orders and delivers its own message, on its side alone.
    pub order_alone: PerMille,
    /// Probability that a sender loses messages that its side had not received when the ring ended. Otherwise they are delivered
    /// at the end of the old ring or ordered in the next.
    pub lose_in_flight: PerMille,
}

impl Settings {
    /// Settings for the lab: delivery is immediate and in order, and no message is lost needlessly.
    pub fn calm(configured: BTreeSet<HostId>) -> Settings {
        Settings {
            configured,
            two_node: false,
            wait_for_all: false,
            first_ring_sequence: 1,
            order_delay: Span::exactly(0),
            delivery_delay: Span::exactly(0),
            stall: PerMille(0),
            stall_delay: Span::exactly(0),
            stream_delay: Span::exactly(0),
            detection_delay: Span::exactly(300),
            merge_delay: Span::exactly(100),
            quorum_first: PerMille(500),
            quorum_delay: Span::exactly(0),
            quorum_flap: PerMille(0),
            cut_short: PerMille(0),
            order_alone: PerMille(0),
            lose_in_flight: PerMille(0),
        }
    }

    /// Settings that often produce the worst behaviour that the guarantees allow.
    pub fn worst(configured: BTreeSet<HostId>) -> Settings {
        Settings {
            order_delay: Span::between(0, 20),
            delivery_delay: Span::between(0, 40),
            stall: PerMille(20),
            stall_delay: Span::between(50, 2000),
            stream_delay: Span::between(0, 200),
            detection_delay: Span::between(200, 3000),
            merge_delay: Span::between(50, 2000),
            quorum_delay: Span::between(0, 1500),
            quorum_flap: PerMille(100),
            cut_short: PerMille(700),
            order_alone: PerMille(600),
            lose_in_flight: PerMille(300),
            ..Settings::calm(configured)
        }
    }
}

/// The seeded random number generator.
#[derive(Debug)]
pub(crate) struct SeededRng(Pcg64Mcg);

impl SeededRng {
    pub(crate) fn new(seed: u64) -> SeededRng {
        SeededRng(Pcg64Mcg::seed_from_u64(seed))
    }

    pub(crate) fn span(&mut self, span: Span) -> u64 {
        self.between(span.minimum_ms, span.maximum_ms)
    }

    /// Draws a number from `low` to `high` inclusive. Returns `low` if the range is empty.
    pub(crate) fn between(&mut self, low: u64, high: u64) -> u64 {
        if low >= high { low } else { self.0.random_range(low..=high) }
    }

    /// Draws a number from 0 to `length` inclusive.
    pub(crate) fn part_of(&mut self, length: usize) -> usize {
        if length == 0 { 0 } else { self.0.random_range(0..=length) }
    }

    pub(crate) fn chance(&mut self, chance: PerMille) -> bool {
        chance.0 > 0 && self.0.random_range(0..1000) < chance.0
    }
}
