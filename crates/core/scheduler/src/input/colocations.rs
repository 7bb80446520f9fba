//! Sorts each resource's colocations into the order in which they are applied.

use std::cmp::{Ordering, Reverse};

use crate::model::{Cluster, Variant};

/// A resource's side of a colocation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Side {
    /// Colocations in which the resource is the dependent: "this with".
    Dependent,
    /// Colocations in which the resource is the primary: "with this".
    Primary,
}

impl Cluster<'_> {
    pub(crate) fn rank_colocations(&mut self) {
        for side in [Side::Dependent, Side::Primary] {
            let mut order: Vec<usize> = (0..self.colocations.len()).collect();
            order.sort_by(|left, right| self.compare_colocations(*left, *right, side));
            let mut rank = 0;
            for (place, &at) in order.iter().enumerate() {
                if place > 0 && self.compare_colocations(order[place - 1], at, side).is_ne() {
                    rank += 1;
                }
                match side {
                    Side::Dependent => self.input.0.colocations[at].rank.0 = rank,
                    Side::Primary => self.input.0.colocations[at].rank.1 = rank,
                }
            }
        }
        for resource in self.resource_ids() {
            let mut this_with = std::mem::take(&mut self.rsc_mut(resource).this_with);
            self.put_in_order(&mut this_with, Side::Dependent);
            self.rsc_mut(resource).this_with = this_with;
            let mut with_this = std::mem::take(&mut self.rsc_mut(resource).with_this);
            self.put_in_order(&mut with_this, Side::Primary);
            self.rsc_mut(resource).with_this = with_this;
        }
    }

    /// Compares by the resource on the other side: higher priority first, then by kind (bundle, promotable clone, clone, group,
    /// primitive), then by ID.
    fn compare_colocations(&self, left: usize, right: usize, side: Side) -> Ordering {
        let key = |at: usize| {
            let colocation = &self.colocations[at];
            let other = match side {
                Side::Dependent => self.rsc(colocation.primary),
                Side::Primary => self.rsc(colocation.dependent),
            };
            let kind = match other.variant {
                Variant::Bundle => -1,
                Variant::Clone if other.clone.as_ref().is_some_and(|options| options.promotable) => 0,
                Variant::Clone => 1,
                Variant::Group => 2,
                Variant::Primitive => 3,
            };
            (Reverse(other.priority), kind, other.id.as_str())
        };
        key(left).cmp(&key(right))
    }

    pub(crate) fn rank_of(&self, at: usize, side: Side) -> u32 {
        match side {
            Side::Dependent => self.colocations[at].rank.0,
            Side::Primary => self.colocations[at].rank.1,
        }
    }

    /// Sorts by rank. Among equal ranks, the colocation added last comes first.
    fn put_in_order(&self, list: &mut [usize], side: Side) {
        list.reverse();
        list.sort_by_key(|at| self.rank_of(*at, side));
    }
}
