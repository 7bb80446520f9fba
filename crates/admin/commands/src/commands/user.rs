//! `hafen user`: grants predefined roles to the users and groups of the hosts.

use std::process::ExitCode;

use hafen_cib::Cib;
use hafen_cib::acl::roles::{self, AccessRole, Grantee};
use hafen_operations::users::{self, checked_grantee, refuse_lockout, scoped_roles};
use hafen_operations::{Cluster, Failure, HostAccounts, grant, without_role};
use hafen_terminal::guard::caller;
use serde_json::json;

use super::editing;
use super::table::Column::Left;
use super::table::widest;
use crate::arguments::{ConnectionOptions, RoleName, UserCommand, UserGrant};
use crate::exit::WrongInput;
use crate::target;

pub(super) fn run(command: UserCommand, connection: &ConnectionOptions) -> anyhow::Result<ExitCode> {
    let mut cluster = Cluster::of_daemon(target::connect(connection)?);
    match command {
        UserCommand::Add { grant, role, assume_yes } => add(&mut cluster, &grant, role, assume_yes.yes)?,
        UserCommand::List { json } => list(&mut cluster, json)?,
        UserCommand::Remove(grant) => remove(&mut cluster, &grant)?,
    }
    Ok(ExitCode::SUCCESS)
}

fn wanted_roles(cib: &Cib, given: &UserGrant, role: RoleName) -> Result<Vec<AccessRole>, Failure> {
    let role = match role {
        RoleName::Viewer => AccessRole::Viewer,
        RoleName::Operator => AccessRole::Operator,
        RoleName::Administrator => AccessRole::Administrator,
    };
    users::wanted_roles(cib, role, &given.vm, &given.tag)
}

fn role_names(roles: &[AccessRole]) -> Vec<String> {
    let is_scoped = roles.iter().any(|role| matches!(role, AccessRole::OperatorOf(_)));
    roles
        .iter()
        .filter(|role| !is_scoped || **role != AccessRole::Viewer)
        .map(AccessRole::to_string)
        .collect()
}

fn print_roles(cib: &Cib, grantee: &Grantee) {
    match roles::granted(cib).get(grantee) {
        Some(roles) => outln!("Roles of {grantee}: {}", role_names(roles).join(", ")),
        None => outln!("Roles of {grantee}: none"),
    }
}

/// Prints the further roles that a user has through groups.
fn print_inherited(cib: &Cib, user: &Grantee, accounts: &HostAccounts) {
    let groups: Vec<String> =
        accounts.known.values().filter_map(|host| host.get(&user.name)).flatten().cloned().collect();
    for (group, roles) in roles::granted(cib).iter().filter(|(one, _)| one.is_group && !user.is_group) {
        if group.covers(&user.name, &groups) {
            outln!("Through {group}, {user} also is: {}", role_names(roles).join(", "));
        }
    }
}

fn add(cluster: &mut Cluster, given: &UserGrant, role: RoleName, yes: bool) -> anyhow::Result<()> {
    let (grantee, before) = (checked_grantee(&given.name, given.group)?, cluster.cib(false)?);
    let (wanted, mut after) = (wanted_roles(&before, given, role)?, before.clone());
    grant(&mut after, &grantee, &wanted);
    refuse_lockout(&before, &after, &caller())?;
    let accounts = cluster.accounts()?;
    if !before.property_boolean("enable-acl") {
        outln!("This turns access control on. Members of haclient then need a role; root keeps all rights.");
        let losers = Vec::from_iter(without_role(&after, &accounts));
        if !losers.is_empty() {
            outln!("These users lose their access: {}", losers.join(", "));
        }
        if !accounts.unknown.is_empty() {
            outln!("The users on these hosts could not be checked: {}", accounts.unknown.join(", "));
        }
        editing::confirm_or_decline(yes || losers.is_empty() && accounts.unknown.is_empty(), "Go on?")?;
    }
    cluster.set_origin(target::origin(&format!("user add {}", grantee.name)));
    cluster.change(|cib| {
        grant(cib, &grantee, &wanted);
        Ok::<_, Failure>(())
    })?;
    print_roles(&after, &grantee);
    print_inherited(&after, &grantee, &accounts);
    let (hosts, name) = (accounts.lacking(&grantee).join(", "), &grantee.name);
    if !hosts.is_empty() {
        let who = if grantee.is_group { format!("no member of {name} is") } else { format!("{name} is not") };
        eprintln!(
            "warning: {who} in the group haclient on {hosts}, so the role has no effect there. Check the name, or add the account with `usermod -aG haclient USER`"
        );
    }
    Ok(())
}

fn remove(cluster: &mut Cluster, given: &UserGrant) -> anyhow::Result<()> {
    let (grantee, before, scoped) = (
        checked_grantee(&given.name, given.group)?,
        cluster.cib(false)?,
        scoped_roles(&given.vm, &given.tag),
    );
    let held = roles::granted(&before).remove(&grantee).unwrap_or_default();
    if held.is_empty() {
        return Err(WrongInput(format!(
            "{grantee} has no role. See `hafen user list`. A group needs --group"
        ))
        .into());
    }
    if let Some(role) = scoped.iter().find(|role| !held.contains(role)) {
        return Err(WrongInput(format!("{grantee} was not made {role}. See `hafen user list`")).into());
    }
    let revoke = |cib: &mut Cib| {
        let mut kept = roles::granted(cib).remove(&grantee).unwrap_or_default();
        kept.retain(|role| !scoped.is_empty() && !scoped.contains(role));
        roles::set(cib, &grantee, &kept);
        Ok::<_, Failure>(())
    };
    let mut after = before.clone();
    revoke(&mut after)?;
    refuse_lockout(&before, &after, &caller())?;
    cluster.set_origin(target::origin(&format!("user remove {}", grantee.name)));
    cluster.change(revoke)?;
    print_roles(&after, &grantee);
    print_inherited(&after, &grantee, &cluster.accounts()?);
    warn_if_off(&after);
    Ok(())
}

fn warn_if_off(cib: &Cib) {
    if !cib.property_boolean("enable-acl") {
        outln!(
            "Access control is off, so each member of haclient is root on all hosts. `hafen user add` turns it on."
        );
    }
}

fn list(cluster: &mut Cluster, as_json: bool) -> anyhow::Result<()> {
    let (cib, accounts) = (cluster.cib(false)?, cluster.accounts()?);
    let mut all = roles::granted(&cib);
    all.extend(
        without_role(&cib, &accounts)
            .into_iter()
            .map(|name| (Grantee { is_group: false, name: name.to_owned() }, Vec::new())),
    );
    let kind = |one: &Grantee| if one.is_group { "group" } else { "user" };
    if as_json {
        let rows = all.iter().map(|(one, roles)| {
            let (scoped, plain): (Vec<_>, Vec<_>) = roles.iter().partition(|role| matches!(role, AccessRole::OperatorOf(_)));
            let word = |role: &AccessRole| if let AccessRole::OperatorOf(id) | AccessRole::Custom(id) = role { id.clone() } else { role.to_string() };
            let [operates, roles] = [scoped, plain].map(|all| Vec::from_iter(all.into_iter().map(word)));
            json!({ "name": one.name, "type": kind(one), "roles": roles, "operates": operates, "missing_on": accounts.lacking(one) })
        });
        let report = json!({ "enabled": cib.property_boolean("enable-acl"), "users": Vec::from_iter(rows) });
        outln!("{}", serde_json::to_string_pretty(&report)?);
        return Ok(());
    }
    let width = widest(all.keys().map(|one| &one.name)).max("NAME".len());
    outln!("{}  TYPE   ROLES", Left(width).pad("NAME"));
    for (one, roles) in &all {
        let roles = if roles.is_empty() { "none".to_owned() } else { role_names(roles).join(", ") };
        let hosts = accounts.lacking(one).join(", ");
        let note = if hosts.is_empty() { hosts } else { format!("  (not in haclient on {hosts})") };
        outln!("{}  {}  {roles}{note}", Left(width).pad(&one.name), Left(5).pad(kind(one)));
    }
    warn_if_off(&cib);
    Ok(())
}
