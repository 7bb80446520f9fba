//! The check that every operation passes before it runs.
//!
//! All members of a cluster run it at the same place of the total order, and must reach the same verdict. So it takes nothing but
//! its arguments. In particular it does not know quorum, which each member learns at another time.

use std::ops::Deref;

use crate::{Act, Claim, Claims, Operation, Role};

/// How far a site's claims can be trusted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Standing {
    /// Every operation that it has begun is in its claims.
    Known,
    /// It was out of reach, and may have begun anything.
    Lost,
    /// It runs nothing: it is fenced, or has left without a raised claim.
    Off,
}

/// A host or a remote node.
#[derive(Debug, Clone, Copy)]
pub struct Site<'a, Id> {
    /// Its name or number.
    pub id: Id,
    /// Its claims.
    pub claims: &'a Claims,
    /// How far they can be trusted.
    pub standing: Standing,
    /// Whether the resource is probed there. If the user has turned that off, [`Claim::Unknown`] is no obstacle.
    pub is_probed: bool,
}

/// How lost sites count for a start or a promote.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LostSites {
    /// They may have everything.
    MayHaveAll,
    /// They have what their claims say: they could start nothing else without fencing this site first.
    AsLastKnown,
    /// They have nothing: the user has turned fencing off, for the cluster or for this resource.
    Ignored,
}

/// What the configuration allows for one operation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Rule {
    /// The number of copies that may have the role at once. `None`: any, as for an anonymous clone or a fence device.
    pub limit: Option<usize>,
    /// Other resources that count against the same limit: the instances of a unique clone.
    pub siblings: Vec<String>,
    /// The UUID of the VM. Any resource that stands for it counts.
    pub identity: Option<String>,
    /// How lost sites count.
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
    /// The site.
    pub site: Id,
    /// The resource's name there.
    pub resource: String,
    /// Its claim. `None`: the site is lost.
    pub claim: Option<Claim>,
}

/// An operation that must not run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Refusal<T, Id> {
    /// The operation.
    pub operation: T,
    /// The sites that are in its way. There is at least one.
    pub obstacles: Vec<Obstacle<Id>>,
}

/// An operation that has passed the check. [`Claims::grant`] records it.
#[derive(Debug)]
#[must_use]
pub struct Permit<T>(pub(crate) T);

/// An operation that may run: it has passed the check and its claim is recorded, or it brings nothing up.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Admitted<T>(pub(crate) T);

impl<T: Operation> Admitted<T> {
    /// Admits an operation that brings nothing up. Its result clears no claim.
    pub fn without_claim(operation: T) -> Option<Admitted<T>> {
        matches!(operation.act(), None | Some(Act::Check)).then_some(Admitted(operation))
    }

    /// The operation.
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

/// Checks an operation for the site `at`.
///
/// # Errors
/// When the sites that may have the resource already use up its limit.
pub fn admit<'a, T: Operation, Id: PartialEq + Copy>(
    operation: T,
    at: Id,
    rule: &Rule,
    sites: impl IntoIterator<Item = Site<'a, Id>>,
) -> Result<Permit<T>, Refusal<T, Id>> {
    let (Some(act), Some(limit)) = (operation.act().filter(|act| *act != Act::Check), rule.limit) else {
        return Ok(Permit(operation));
    };
    let resource = operation.resource();
    let mut obstacles = Vec::new();
    for site in sites.into_iter().filter(|site| site.standing != Standing::Off) {
        if site.id == at && act == Act::Resume && site.claims.claim(resource, Role::Started) == Claim::Clear {
            // There is no copy that it could resume.
            return Ok(Permit(operation));
        }
        obstacles.extend(obstacles_on(&site, site.id == at, resource, act, rule));
    }
    if obstacles.is_empty() || obstacles.len() < limit {
        return Ok(Permit(operation));
    }
    Err(Refusal { operation, obstacles })
}

fn obstacles_on<Id: Copy>(
    site: &Site<'_, Id>,
    is_own: bool,
    resource: &str,
    act: Act,
    rule: &Rule,
) -> Vec<Obstacle<Id>> {
    let obstacle = |name: &str, claim| Obstacle { site: site.id, resource: name.to_owned(), claim };
    // A migration or a resume continues an ownership that was checked at the start. Waiting for an unrelated site would keep the VM paused.
    let is_new = matches!(act, Act::Start | Act::Promote);
    if site.standing == Standing::Lost && !is_own {
        match rule.lost {
            LostSites::Ignored => return Vec::new(),
            LostSites::MayHaveAll if is_new => return vec![obstacle(resource, None)],
            LostSites::MayHaveAll | LostSites::AsLastKnown => {}
        }
    }
    let role = if act == Act::Promote { Role::Promoted } else { Role::Started };
    let aliases = rule.identity.iter().flat_map(|uuid| site.claims.names_of(uuid));
    let others = rule.siblings.iter().map(String::as_str).chain(aliases).filter(|name| *name != resource);
    let in_the_way = |name: &str| {
        let claim = site.claims.claim(name, role);
        let is_same_copy = is_own && (name == resource || role == Role::Started);
        let counts = match is_same_copy {
            // A site cannot run one VM twice, but its copy may be on its way to another site.
            true => site.claims.acts(name).any(|act| act == Act::Send),
            false => claim.is_raised() || claim == Claim::Unknown && is_new && site.is_probed,
        };
        counts.then(|| obstacle(name, Some(claim)))
    };
    std::iter::once(resource).chain(others).filter_map(in_the_way).collect()
}
