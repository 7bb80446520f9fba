//! The admission check that every operation passes before it runs. It refuses to bring up a copy while other sites may hold as
//! many as the resource's limit allows, so a wrong plan cannot run a resource twice.
//!
//! All members run the check at the same position in the total order, and must reach the same verdict. It therefore depends only
//! on its arguments. In particular it does not know quorum, which each member learns at a different time.

use std::ops::Deref;

use crate::{Claim, Claims, LedgerOperation, OperationKind, Role};

/// How far a site's claims can be trusted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum SiteState {
    /// Every operation that the site has begun is in its claims.
    Known,
    /// The site was unreachable, and may have begun anything.
    Lost,
    /// The site runs nothing: it is fenced, or has left without a raised claim.
    Off,
}

/// A host or a remote node.
#[derive(Debug, Clone, Copy)]
pub struct Holder<'a, Id> {
    pub id: Id,
    pub claims: &'a Claims,
    /// How far the claims can be trusted.
    pub state: SiteState,
    /// Whether the resource is probed on this site. If the user has turned that off, [`Claim::Unknown`] is no obstacle.
    pub is_probed: bool,
}

/// How lost sites count for a start or a promote.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LostSites {
    /// Lost sites may run anything.
    MayHaveAll,
    /// Lost sites run only what they have claims for: they could start nothing else without fencing this site first.
    AsLastKnown,
    /// Lost sites run nothing: the user has turned fencing off, for the cluster or for this resource.
    Ignored,
}

/// The limits that the configuration sets for one operation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Rule {
    /// The number of copies that may have the role at once. `None` means no limit, as for an anonymous clone or a fence device.
    pub limit: Option<usize>,
    /// Other resources that count against the same limit: the instances of a unique clone.
    pub siblings: Vec<String>,
    /// The UUID of the VM. Every resource with this UUID counts against the limit.
    pub identity: Option<String>,
    pub lost: LostSites,
}

impl Rule {
    /// The rule for a resource that may run any number of times.
    pub const UNLIMITED: Rule =
        Rule { limit: None, siblings: Vec::new(), identity: None, lost: LostSites::Ignored };
}

/// A site that may have the resource.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Obstacle<Id> {
    pub site: Id,
    /// The resource's name on that site.
    pub resource: String,
    /// The site's claim, or `None` if the site is an obstacle because it is lost.
    pub claim: Option<Claim>,
}

/// An operation that must not run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Refusal<T, Id> {
    pub operation: T,
    /// The sites that block the operation. There is at least one.
    pub obstacles: Vec<Obstacle<Id>>,
}

/// An operation that has passed the check. [`Claims::grant`] records it.
#[derive(Debug)]
#[must_use]
pub struct Permit<T>(pub(crate) T);

/// An operation that may run: it has passed the check and its claim is recorded, or it brings nothing up.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Admitted<T>(pub(crate) T);

impl<T: LedgerOperation> Admitted<T> {
    /// Admits an operation that brings nothing up, and returns `None` for any other. Its result clears no claim.
    pub fn without_claim(operation: T) -> Option<Admitted<T>> {
        matches!(operation.act(), None | Some(OperationKind::Check)).then_some(Admitted(operation))
    }

    pub fn into_inner(self) -> T {
        self.0
    }
}

impl<T> Deref for Admitted<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.0
    }
}

/// Checks whether an operation may run on the site `at`.
///
/// # Errors
/// Refuses the operation if the sites that may have the resource already use up its limit.
pub fn admit<'a, T: LedgerOperation, Id: PartialEq + Copy>(
    operation: T,
    at: Id,
    rule: &Rule,
    sites: impl IntoIterator<Item = Holder<'a, Id>>,
) -> Result<Permit<T>, Refusal<T, Id>> {
    let (Some(act), Some(limit)) = (operation.act().filter(|act| *act != OperationKind::Check), rule.limit)
    else {
        return Ok(Permit(operation));
    };
    let resource = operation.resource();
    let mut obstacles = Vec::new();
    for site in sites.into_iter().filter(|site| site.state != SiteState::Off) {
        if site.id == at
            && act == OperationKind::Resume
            && site.claims.claim(resource, Role::Started) == Claim::Clear
        {
            // The site has no copy to resume.
            return Ok(Permit(operation));
        }
        obstacles.extend(obstacles_on(&site, site.id == at, resource, act, rule));
    }
    if obstacles.is_empty() || obstacles.len() < limit {
        return Ok(Permit(operation));
    }
    debug_assert!(
        obstacles.iter().all(|one| one.claim != Some(Claim::Clear) || one.site == at),
        "another site that is known to be clear is no obstacle"
    );
    Err(Refusal { operation, obstacles })
}

fn obstacles_on<Id: Copy>(
    site: &Holder<'_, Id>,
    is_own: bool,
    resource: &str,
    act: OperationKind,
    rule: &Rule,
) -> Vec<Obstacle<Id>> {
    let obstacle = |name: &str, claim| Obstacle { site: site.id, resource: name.to_owned(), claim };
    // A migration or a resume continues an ownership that was checked at the start. Waiting for an unrelated site would keep the VM paused.
    let is_new = matches!(act, OperationKind::Start | OperationKind::Promote);
    if site.state == SiteState::Lost && !is_own {
        match rule.lost {
            LostSites::Ignored => return Vec::new(),
            LostSites::MayHaveAll if is_new => return vec![obstacle(resource, None)],
            LostSites::MayHaveAll | LostSites::AsLastKnown => {}
        }
    }
    let role = if act == OperationKind::Promote { Role::Promoted } else { Role::Started };
    let aliases = rule.identity.iter().flat_map(|uuid| site.claims.names_of(uuid));
    let others = rule.siblings.iter().map(String::as_str).chain(aliases).filter(|name| *name != resource);
    let in_the_way = |name: &str| {
        let claim = site.claims.claim(name, role);
        let is_same_copy = is_own && (name == resource || role == Role::Started);
        let counts = match is_same_copy {
            // A site cannot run one VM twice, but its copy may be on its way to another site.
            true => site.claims.acts(name).any(|act| act == OperationKind::Send),
            false => claim.is_raised() || claim == Claim::Unknown && is_new && site.is_probed,
        };
        counts.then(|| obstacle(name, Some(claim)))
    };
    std::iter::once(resource).chain(others).filter_map(in_the_way).collect()
}
