//! Granting roles, and the accounts on the hosts that they apply to.

use std::collections::{BTreeMap, BTreeSet};

use hafen_cib::acl::User;
use hafen_cib::acl::roles::{self, AccessRole, Grantee};
use hafen_cib::{Cib, Element};
use hafen_fix::Objection;
use hafen_sys::tickets::SERVER_USER;

use crate::{Cluster, Failure, ListAccounts, administers};

/// Length limit of the name of a user or group.
const NAME_BYTES_MAXIMUM: usize = 200;

/// The members of `haclient` on one host, each with their groups.
pub type Accounts = BTreeMap<String, Vec<String>>;

/// The accounts of all hosts.
#[derive(Debug, Default)]
pub struct HostAccounts {
    /// By host.
    pub known: BTreeMap<String, Accounts>,
    /// The hosts that could not be asked.
    pub unknown: Vec<String>,
}

impl HostAccounts {
    /// Returns the hosts on which the user, or every member of the group, is missing from `haclient`.
    pub fn lacking(&self, grantee: &Grantee) -> Vec<&str> {
        let lacks = |accounts: &Accounts| !accounts.iter().any(|(name, groups)| grantee.covers(name, groups));
        self.known.iter().filter(|(_, accounts)| lacks(accounts)).map(|(host, _)| host.as_str()).collect()
    }
}

/// The members of `haclient` who have no role.
pub fn without_role<'a>(cib: &Cib, hosts: &'a HostAccounts) -> BTreeSet<&'a str> {
    let granted = roles::granted(cib);
    let accounts = hosts.known.values().flatten();
    let bare = accounts.filter(|(name, groups)| !granted.keys().any(|one| one.covers(name, groups)));
    bare.map(|(name, _)| name.as_str()).collect()
}

/// Gives roles to a user or group, and turns ACLs on. Roles for named VMs add to earlier ones, other predefined roles are
/// replaced, and custom roles stay.
pub fn grant(cib: &mut Cib, grantee: &Grantee, wanted: &[AccessRole]) {
    let is_scoped = wanted.iter().any(|role| matches!(role, AccessRole::OperatorOf(_)));
    let stays = |role: &AccessRole| {
        matches!(role, AccessRole::Custom(_)) || is_scoped && matches!(role, AccessRole::OperatorOf(_))
    };
    let kept = roles::granted(cib).remove(grantee).into_iter().flatten().filter(stays);
    // An operator of single VMs also becomes a viewer: a preview needs the whole configuration.
    let all: BTreeSet<AccessRole> =
        kept.chain(wanted.iter().cloned()).chain(is_scoped.then_some(AccessRole::Viewer)).collect();
    roles::set(cib, grantee, &Vec::from_iter(all));
    cib.set_property("enable-acl", "true");
}

/// Checks the name of a user or group that is to get a role.
pub fn checked_grantee(name: &str, is_group: bool) -> Result<Grantee, Failure> {
    let name = name.trim();
    if name.is_empty()
        || name.len() > NAME_BYTES_MAXIMUM
        || name.contains(|sign: char| sign.is_control() || ":,".contains(sign))
    {
        return Err(Failure::Machine(format!("{name:?} is not the name of one user or group")));
    }
    if !is_group && ["root", "hacluster", SERVER_USER].contains(&name) {
        return Err(Failure::Machine(format!("roles do not apply to {name}")));
    }
    Ok(Grantee { is_group, name: name.to_owned() })
}

/// Returns an operator's roles for these VMs and tags.
#[must_use]
pub fn scoped_roles(vms: &[String], tags: &[String]) -> Vec<AccessRole> {
    vms.iter().chain(tags).map(|id| AccessRole::OperatorOf(id.trim().to_owned())).collect()
}

/// Returns the roles that stand for `role`, limited to these VMs and tags if there are any.
pub fn wanted_roles(
    cib: &Cib,
    role: AccessRole,
    vms: &[String],
    tags: &[String],
) -> Result<Vec<AccessRole>, Failure> {
    for id in vms {
        match cib.resource(id.trim()) {
            None => {
                return Err(Objection::new(
                    &format!("there is no VM or resource {id:?}"),
                    ". See `hafen vm list`",
                    "",
                )
                .into());
            }
            Some(one) if one.is_fencing_device() => {
                return Err(Failure::Machine(format!(
                    "{id} is a fence device, which only administrators control"
                )));
            }
            Some(_) => {}
        }
    }
    let is_tag = |id: &str| {
        cib.section("tags").into_iter().flat_map(Element::children).any(|tag| tag.id() == Some(id))
    };
    if let Some(id) = tags.iter().find(|id| !is_tag(id.trim())) {
        let hint = ". Make it with `hafen crm configure tag NAME VM...`";
        return Err(Objection::new(&format!("there is no tag {id:?}"), hint, "").into());
    }
    match scoped_roles(vms, tags) {
        scoped if scoped.is_empty() => Ok(vec![role]),
        scoped if role == AccessRole::Operator => Ok(scoped),
        _ => {
            let in_form = "Only an operator can be limited to VMs and tags";
            Err(Objection::new("", "--vm and --tag go only with --role operator", in_form).into())
        }
    }
}

/// Refuses a change that would cost the user the administrator's rights, and so the right to undo it.
pub fn refuse_lockout(before: &Cib, after: &Cib, user: &User) -> Result<(), Failure> {
    if !administers(before, user) || administers(after, user) {
        return Ok(());
    }
    let (command, in_form) = match before.property_boolean("enable-acl") {
        true => ("Have root or another administrator do it".to_owned(), "Have another administrator do it"),
        false => (
            format!("Begin with `hafen user add {} --role administrator`", user.name),
            "Give yourself the role Administrator first",
        ),
    };
    let text = format!("you would lose the right to grant roles. {command}");
    Err(Objection::new("", &text, &format!("This would lock you out. {in_form}.")).into())
}

/// A change of the roles, or of their enforcement.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum AccessChange {
    /// Replaces all predefined roles of a user or group, and turns ACLs on. Custom roles stay.
    Set(Grantee, Vec<AccessRole>),
    /// Removes all roles of a user or group.
    Remove(Grantee),
    /// Turns ACLs on or off.
    Enforce(bool),
}

impl AccessChange {
    pub fn apply(&self, cib: &mut Cib) {
        match self {
            Self::Set(grantee, wanted) => {
                let mut custom = roles::granted(cib).remove(grantee).unwrap_or_default();
                custom.retain(|role| matches!(role, AccessRole::Custom(_)));
                roles::set(cib, grantee, &custom);
                grant(cib, grantee, wanted);
            }
            Self::Remove(grantee) => roles::set(cib, grantee, &[]),
            Self::Enforce(is_on) => cib.set_property("enable-acl", &is_on.to_string()),
        }
    }
}

impl Cluster {
    /// Changes roles, unless `user` would lose the right to do so. That is checked on the configuration that is stored, so two
    /// administrators cannot lock themselves out by concurrent changes.
    pub fn change_access(&mut self, change: &AccessChange, user: &User) -> Result<(), Failure> {
        self.change(|cib| {
            let before = cib.clone();
            change.apply(cib);
            refuse_lockout(&before, cib, user)
        })
    }

    /// Returns the configuration for a user who may read all of it. A filtered one could look as if ACLs were off.
    pub fn unfiltered_configuration(&mut self) -> Result<Cib, Failure> {
        self.check_reader()?;
        self.cib(false)
    }

    /// Queries the hosts for their accounts. Only an administrator gets replies.
    pub fn accounts(&mut self) -> Result<HostAccounts, Failure> {
        let mut all = HostAccounts::default();
        for host in self.running()?.status()?.hosts {
            match host.is_member().then(|| self.call(&host.name, &ListAccounts {})) {
                Some(Ok(accounts)) => drop(all.known.insert(host.name, accounts)),
                _ => all.unknown.push(host.name),
            }
        }
        Ok(all)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_change_locks_its_user_out() {
        let (ann, mut cluster) =
            (User { name: "ann".to_owned(), groups: Vec::new() }, Cluster::of_draft(Cib::new()));
        let named = |name| checked_grantee(name, false).expect("a valid name");
        let mut is_made = |change: AccessChange| cluster.change_access(&change, &ann).is_ok();
        assert!(!is_made(AccessChange::Enforce(true)));
        assert!(
            !is_made(AccessChange::Set(named("bob"), vec![AccessRole::Administrator])),
            "it turns ACLs on"
        );
        assert!(is_made(AccessChange::Set(named("ann"), vec![AccessRole::Administrator])));
        assert!(is_made(AccessChange::Set(named("bob"), vec![AccessRole::Administrator])));
        assert!(!is_made(AccessChange::Set(named("ann"), vec![AccessRole::Operator])));
        assert!(!is_made(AccessChange::Remove(named("ann"))));
        assert!(is_made(AccessChange::Remove(named("bob"))) && is_made(AccessChange::Enforce(false)));
    }

    #[test]
    fn setting_roles_drops_the_earlier_vms() {
        let (mut cib, bob) = (Cib::new(), Grantee { is_group: false, name: "bob".to_owned() });
        for vm in ["web", "db"] {
            AccessChange::Set(bob.clone(), scoped_roles(&[vm.to_owned()], &[])).apply(&mut cib);
        }
        assert_eq!(roles::granted(&cib)[&bob], [AccessRole::Viewer, AccessRole::OperatorOf("db".to_owned())]);
    }
}
