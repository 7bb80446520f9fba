//! The lists of colocations that apply to each resource, and their order.

use std::rc::Rc;

pub(super) use crate::input::colocations::Side;
use crate::model::{Cluster, Colocation, ReplicaResources, ResourceId, Variant};
use crate::score::INFINITY;

impl<'a> Cluster<'a> {
    /// Adds the colocations that groups, containers and bundles imply, then ranks all colocations.
    pub(crate) fn add_internal_colocations(&mut self) {
        for group in self.resource_ids() {
            if self.rsc(group).variant != Variant::Group || !self.group_is_colocated(group) {
                continue;
            }
            let members = self.rsc(group).children.clone();
            for pair in members.windows(2) {
                let influence = self.rsc(pair[1]).critical;
                self.add_internal_colocation("#group-members", pair[1], pair[0], INFINITY, influence);
            }
        }
        for resource in self.resource_ids() {
            self.add_container_colocations(resource);
            for ReplicaResources { container, ip, .. } in self.rsc(resource).replicas.clone() {
                if let Some(ip) = ip {
                    self.add_internal_colocation("#ip-with-container", ip, container, INFINITY, true);
                }
            }
        }
        self.rank_colocations();
    }

    /// Adds a mandatory colocation during the assignment. It is applied after the existing colocations of its resources.
    pub(super) fn add_late_colocation(&mut self, id: &str, dependent: ResourceId, primary: ResourceId) {
        self.add_internal_colocation(id, dependent, primary, INFINITY, true);
        for resource in [dependent, primary] {
            if let Some(lists) = self.assignment.0.colocation_lists.get_mut(resource.0 as usize) {
                *lists = [None, None];
            }
        }
    }

    pub(super) fn add_internal_colocation(
        &mut self,
        id: &str,
        dependent: ResourceId,
        primary: ResourceId,
        score: i32,
        influence: bool,
    ) {
        self.add_colocation(Colocation {
            id: id.to_owned(),
            dependent,
            primary,
            score,
            dependent_role: None,
            primary_role: None,
            node_attribute: None,
            influence,
            explicit: false,
            rank: (0, 0),
        });
    }

    /// Merges sorted colocations into a sorted list. Each is inserted before those of equal rank.
    fn merge(&self, list: &mut Vec<usize>, more: impl Iterator<Item = usize>, side: Side) {
        if list.is_empty() {
            list.extend(more);
            return;
        }
        for at in more {
            let rank = self.rank_of(at, side);
            let place = list.partition_point(|other| self.rank_of(*other, side) < rank);
            list.insert(place, at);
        }
    }

    /// Returns the colocations in which the resource is the dependent, including those inherited from its parents.
    pub(crate) fn this_with(&mut self, resource: ResourceId) -> Rc<[usize]> {
        self.list(resource, Side::Dependent)
    }

    /// Returns the colocations in which the resource is the primary, including those inherited from its parents.
    pub(crate) fn with_this(&mut self, resource: ResourceId) -> Rc<[usize]> {
        self.list(resource, Side::Primary)
    }

    fn list(&mut self, resource: ResourceId, side: Side) -> Rc<[usize]> {
        let at = resource.0 as usize;
        if self.assignment.0.colocation_lists.len() <= at {
            self.assignment.0.colocation_lists.resize(self.resources.len().max(at + 1), [None, None]);
        }
        if let Some(known) = &self.assignment.0.colocation_lists[at][side as usize] {
            return Rc::clone(known);
        }
        let list = self.make_list(resource, side);
        if !self.depends_on_earlier_members(resource, side) && self.bundle_of(resource).is_none() {
            self.assignment.0.colocation_lists[at][side as usize] = Some(Rc::clone(&list));
        }
        list
    }

    fn make_list(&mut self, resource: ResourceId, side: Side) -> Rc<[usize]> {
        let known = self.rsc(resource);
        let own = match side {
            Side::Dependent => &known.this_with,
            Side::Primary => &known.with_this,
        };
        if own.is_empty()
            && known.variant == Variant::Primitive
            && let Some(parent) = known.parent
            && self.rsc(parent).variant == Variant::Clone
            && self.rsc(parent).bundle.is_none()
        {
            return self.list(parent, side);
        }
        let mut list = Vec::new();
        self.collect(resource, resource, side, &mut list);
        if let Some(bundle) = self.bundle_of(resource).filter(|_| self.shares_colocations_of_bundle(resource))
        {
            self.merge(&mut list, self.own_list(bundle, side).iter().copied(), side);
        }
        list.into()
    }

    /// Whether a bundle's colocations apply to a part. They always apply to its containers, and to the resource inside them only
    /// when its roles are chosen.
    fn shares_colocations_of_bundle(&self, part: ResourceId) -> bool {
        let known = self.rsc(part);
        match (&known.clone, known.parent) {
            (Some(_), _) => known.placing.chooses_roles,
            (None, Some(_)) => self.in_promotable(part) && !known.placing.provisional,
            (None, None) => self.replica_of(part).is_some_and(|replica| replica.container == part),
        }
    }

    /// Whether the list depends on earlier group members being managed. That can change, so such a list is not cached.
    fn depends_on_earlier_members(&self, resource: ResourceId, side: Side) -> bool {
        side == Side::Dependent
            && self
                .rsc(resource)
                .parent
                .map(|parent| self.rsc(parent))
                .is_some_and(|known| known.variant == Variant::Group && known.children[0] != resource)
    }

    fn own_list(&self, resource: ResourceId, side: Side) -> &[usize] {
        match side {
            Side::Dependent => &self.rsc(resource).this_with,
            Side::Primary => &self.rsc(resource).with_this,
        }
    }

    /// Adds the colocations of `container` that apply to `origin`, which is `container` itself or a related resource.
    fn collect(&self, container: ResourceId, origin: ResourceId, side: Side, list: &mut Vec<usize>) {
        let own = self.own_list(container, side);
        match self.rsc(container).variant {
            Variant::Primitive if container == origin => {
                self.merge(list, own.iter().copied(), side);
                if let Some(parent) = self.rsc(container).parent {
                    self.collect(parent, origin, side, list);
                }
            }
            Variant::Primitive => {
                self.merge(list, own.iter().copied().filter(|at| self.colocations[*at].explicit), side);
            }
            Variant::Group => self.collect_of_group(container, origin, side, list),
            Variant::Clone | Variant::Bundle => self.merge(list, own.iter().copied(), side),
        }
    }

    /// Adds the colocations of a group that apply to `origin`. They apply to the first member (as dependent) or the last (as
    /// primary). So do the other members' colocations, because each member is colocated with the one before.
    fn collect_of_group(&self, group: ResourceId, origin: ResourceId, side: Side, list: &mut Vec<usize>) {
        let members = &self.rsc(group).children;
        let end = match side {
            Side::Dependent => members.first(),
            Side::Primary => members.last(),
        };
        if origin == group || end == Some(&origin) {
            self.merge(list, self.own_list(group, side).iter().copied(), side);
            if let Some(parent) = self.rsc(group).parent {
                self.collect(parent, origin, side, list);
            }
            for &member in members.iter().filter(|member| **member != origin) {
                self.collect(member, origin, side, list);
            }
            return;
        }
        // An unmanaged member breaks the chain, so later members need the group's mandatory colocations themselves.
        let broken = members.iter().take_while(|member| **member != origin).any(|at| !self.rsc(*at).managed);
        if side == Side::Dependent && broken {
            let mandatory = |at: &usize| self.colocations[*at].score >= INFINITY;
            self.merge(list, self.own_list(group, side).iter().copied().filter(mandatory), side);
        }
    }
}
