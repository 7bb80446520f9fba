//! Seeded random numbers. The same seed gives the same sequence on every platform.

use rand::{Rng as _, SeedableRng as _};
use rand_pcg::Pcg64Mcg;

/// A seeded random number generator.
pub struct Rng {
    source: Pcg64Mcg,
}

impl Rng {
    pub fn new(seed: u64) -> Rng {
        Rng { source: Pcg64Mcg::seed_from_u64(seed) }
    }

    /// Returns a number in `0..end`, or 0 if `end` is 0.
    pub fn below(&mut self, end: usize) -> usize {
        let end = u128::try_from(end).unwrap_or(1);
        usize::try_from((u128::from(self.source.next_u64()) * end) >> 64).unwrap_or(0)
    }

    /// Returns `true` with a probability of `percent` percent.
    pub fn chance(&mut self, percent: usize) -> bool {
        self.below(100) < percent
    }

    /// Picks one item. `items` must not be empty.
    pub fn pick<'i, T: ?Sized>(&mut self, items: &[&'i T]) -> &'i T {
        items[self.below(items.len())]
    }

    /// Keeps each item with a probability of `percent` percent, in the original order.
    pub fn some<T: Clone>(&mut self, items: &[T], percent: usize) -> Vec<T> {
        items.iter().filter(|_| self.chance(percent)).cloned().collect()
    }
}
