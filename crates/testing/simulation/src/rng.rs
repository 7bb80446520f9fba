//! Seeded random numbers. Each part of the simulation draws from its own stream, so that a change in one part does not change the
//! numbers of the others.

use rand::{Rng as _, SeedableRng as _};
use rand_pcg::Pcg64Mcg;

/// One stream of random numbers.
#[derive(Debug, Clone)]
pub struct SeededRng {
    source: Pcg64Mcg,
}

/// An inclusive range to draw from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Bounds {
    pub low: u64,
    pub high: u64,
}

pub const fn bounds(low: u64, high: u64) -> Bounds {
    assert!(low <= high, "bounds the wrong way round");
    Bounds { low, high }
}

impl SeededRng {
    /// Creates the named stream of a seed.
    pub fn new(seed: u64, stream: &str) -> SeededRng {
        let mut hash = crate::trace::Hash::new();
        hash.add(&seed.to_be_bytes());
        hash.add(stream.as_bytes());
        SeededRng { source: Pcg64Mcg::seed_from_u64(hash.value()) }
    }

    pub fn number(&mut self) -> u64 {
        self.source.next_u64()
    }

    pub fn within(&mut self, bounds: Bounds) -> u64 {
        let span = u128::from(bounds.high - bounds.low) + 1;
        let offset = (u128::from(self.number()) * span) >> 64;
        bounds.low + u64::try_from(offset).expect("smaller than the span")
    }

    /// Returns true with a probability of `per_mille` in 1000.
    pub fn chance(&mut self, per_mille: u64) -> bool {
        self.within(bounds(0, 999)) < per_mille
    }

    /// Picks one of the items. Returns `None` if there are none.
    pub fn pick<'a, T>(&mut self, items: &'a [T]) -> Option<&'a T> {
        let last = items.len().checked_sub(1)?;
        let index = self.within(bounds(0, u64::try_from(last).expect("a length")));
        items.get(usize::try_from(index).expect("an index"))
    }

    /// Picks one of the items by its weight. Returns `None` if all weights are 0.
    pub fn pick_weighted<T: Copy>(&mut self, items: &[(T, u64)]) -> Option<T> {
        let total: u64 = items.iter().map(|(_, weight)| weight).sum();
        let mut roll = self.within(bounds(0, total.checked_sub(1)?));
        for &(item, weight) in items {
            if roll < weight {
                return Some(item);
            }
            roll -= weight;
        }
        None
    }

    pub fn shuffle<T>(&mut self, items: &mut [T]) {
        for last in (1..items.len()).rev() {
            let other = self.within(bounds(0, u64::try_from(last).expect("a length")));
            items.swap(last, usize::try_from(other).expect("an index"));
        }
    }
}
