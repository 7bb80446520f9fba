//! Routes for the roles of system users and groups, and for their enforcement.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;
use hafen_cib::acl::roles::{self, AccessRole, Grantee};
use hafen_cib::{Cib, Element};
use hafen_operations::users::{AccessChange, checked_grantee, refuse_lockout, wanted_roles};
use hafen_operations::{Cluster, HostAccounts, administers, names, without_role};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::review::{Review, account, for_administrator, invalid};
use crate::access::User;
use crate::answers::ApiError;
use crate::server::Console;

/// The users and groups with their roles.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct UsersView {
    /// Whether roles are enforced. Otherwise every member of `haclient` has all rights.
    is_enforced: bool,
    /// Whether the user may change roles.
    may_change: bool,
    /// Whether the user would still be an administrator with roles enforced.
    may_enforce: bool,
    /// Those with a role. An administrator also gets the members of `haclient` who have none.
    users: Vec<UserView>,
    /// The hosts whose accounts could not be read. Accounts are read only for an administrator.
    unchecked: Vec<String>,
    /// The tags to which an operator can be limited.
    tags: Vec<String>,
}

/// A system user or group.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct UserView {
    name: String,
    is_group: bool,
    /// The strongest predefined role.
    role: Option<ReadyRole>,
    /// The VMs, resources and tags to which an operator is limited.
    operates: Vec<String>,
    /// The IDs of custom roles.
    custom: Vec<String>,
    /// The hosts on which the user, or every member of the group, is missing from `haclient`.
    missing_on: Vec<String>,
}

/// A predefined role.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, Serialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum ReadyRole {
    Viewer,
    Operator,
    Administrator,
}

/// A change of roles.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(tag = "do", rename_all = "kebab-case")]
pub(crate) enum UsersChange {
    /// Replaces the predefined roles of a user or group, and turns enforcement on. `vms` and `tags` limit an operator.
    Grant {
        name: String,
        is_group: bool,
        role: ReadyRole,
        vms: Vec<String>,
        tags: Vec<String>,
    },
    /// Removes all roles of a user or group.
    Revoke {
        name: String,
        is_group: bool,
    },
    Enforce {
        enabled: bool,
    },
}

#[derive(Debug, Deserialize, ToSchema)]
pub(crate) struct UsersRequest {
    access: UsersChange,
    /// The `seen` of the preview. It is needed to apply the change.
    seen: Option<String>,
}

fn is_enforced(cib: &Cib) -> bool {
    cib.property_boolean("enable-acl")
}

fn user_view(grantee: Grantee, held: &[AccessRole], accounts: &HostAccounts) -> UserView {
    let (mut operates, mut custom) = (Vec::new(), Vec::new());
    for role in held {
        match role {
            AccessRole::OperatorOf(id) => operates.push(id.clone()),
            AccessRole::Custom(id) => custom.push(id.clone()),
            AccessRole::Viewer | AccessRole::Operator | AccessRole::Administrator => {}
        }
    }
    let has = |role| held.contains(&role);
    if has(AccessRole::Administrator) || has(AccessRole::Operator) {
        operates.clear();
    }
    let role = if has(AccessRole::Administrator) {
        Some(ReadyRole::Administrator)
    } else if has(AccessRole::Operator) || !operates.is_empty() {
        Some(ReadyRole::Operator)
    } else {
        has(AccessRole::Viewer).then_some(ReadyRole::Viewer)
    };
    let missing_on = accounts.lacking(&grantee).into_iter().map(str::to_owned).collect();
    UserView { name: grantee.name, is_group: grantee.is_group, role, operates, custom, missing_on }
}

fn checked(cib: &Cib, change: UsersChange) -> Result<AccessChange, ApiError> {
    Ok(match change {
        UsersChange::Grant { name, is_group, role, vms, tags } => {
            let role = match role {
                ReadyRole::Viewer => AccessRole::Viewer,
                ReadyRole::Operator => AccessRole::Operator,
                ReadyRole::Administrator => AccessRole::Administrator,
            };
            AccessChange::Set(checked_grantee(&name, is_group)?, wanted_roles(cib, role, &vms, &tags)?)
        }
        UsersChange::Revoke { name, is_group } => {
            let grantee = Grantee { is_group, name };
            if !roles::granted(cib).contains_key(&grantee) {
                return Err(invalid(format!("{grantee} has no role")));
            }
            AccessChange::Remove(grantee)
        }
        UsersChange::Enforce { enabled } => AccessChange::Enforce(enabled),
    })
}

/// Describes the roles of a user or group.
fn held(cib: &Cib, grantee: &Grantee) -> String {
    let all = roles::granted(cib).remove(grantee).unwrap_or_default();
    let is_limited = all.iter().any(|role| matches!(role, AccessRole::OperatorOf(_)));
    let shown = all.iter().filter(|role| !is_limited || **role != AccessRole::Viewer);
    let words: Vec<String> = shown.map(AccessRole::to_string).collect();
    if words.is_empty() { "none".to_owned() } else { words.join(", ") }
}

fn listed<'a>(all: impl IntoIterator<Item = &'a str>) -> Option<String> {
    let all: Vec<String> = all.into_iter().map(str::to_owned).collect();
    (!all.is_empty()).then(|| names(&all))
}

fn effects(before: &Cib, after: &Cib, change: &AccessChange, accounts: &HostAccounts) -> Vec<String> {
    let mut lines = Vec::new();
    if let AccessChange::Set(grantee, _) | AccessChange::Remove(grantee) = change {
        lines.push(format!("Role of {grantee}: {} (now {}).", held(after, grantee), held(before, grantee)));
    }
    if let AccessChange::Set(grantee, _) = change {
        let who = if grantee.is_group {
            format!("No member of {} is", grantee.name)
        } else {
            format!("{} is not", grantee.name)
        };
        let hosts = listed(accounts.lacking(grantee));
        lines.extend(hosts.map(|hosts| {
            format!("{who} in the group haclient on {hosts}, so the role has no effect there.")
        }));
    }
    match (is_enforced(before), is_enforced(after)) {
        (false, true) => {
            lines.push("Roles will be enforced, so every user needs one. root keeps all rights.".to_owned());
            let unchecked = listed(accounts.unknown.iter().map(String::as_str));
            lines.extend(unchecked.map(|hosts| format!("The users on {hosts} could not be checked.")));
        }
        (true, false) => lines.push(
            "Roles will not be enforced. Every member of haclient gets root's power on all hosts.".to_owned(),
        ),
        (false, false) => {
            lines.push("Roles are not enforced, so every member of haclient keeps all rights.".to_owned())
        }
        (true, true) => {}
    }
    if is_enforced(after) {
        let mut losing = without_role(after, accounts);
        if is_enforced(before) {
            losing = &losing - &without_role(before, accounts);
        }
        lines.extend(
            listed(losing).map(|users| format!("{users} will have no role, and will lose all access.")),
        );
    }
    if lines.is_empty() {
        lines.push("Roles are already enforced.".to_owned());
    }
    lines
}

fn reviewed(
    cluster: &mut Cluster,
    name: &str,
    change: UsersChange,
) -> Result<(AccessChange, Review), ApiError> {
    let user = account(name);
    let before = for_administrator(cluster, &user, "change roles")?;
    let (change, mut after) = (checked(&before, change)?, before.clone());
    change.apply(&mut after);
    refuse_lockout(&before, &after, &user)?;
    let review = Review::of(effects(&before, &after, &change, &cluster.accounts()?));
    Ok((change, review))
}

/// Lists the users and groups with their roles.
#[utoipa::path(get, path = "/api/v1/users", operation_id = "list_users", responses((status = 200, body = UsersView), (status = 403, body = ApiError)))]
pub(crate) async fn list(
    State(console): State<Arc<Console>>,
    user: User,
) -> Result<Json<UsersView>, ApiError> {
    let name = user.name.clone();
    let found = console.work(&user, move |cluster| {
        let (cib, user) = (cluster.unfiltered_configuration()?, account(&name));
        let (may_change, mut enforced) = (administers(&cib, &user), cib.clone());
        AccessChange::Enforce(true).apply(&mut enforced);
        let accounts = if may_change { cluster.accounts()? } else { HostAccounts::default() };
        let mut all = roles::granted(&cib);
        let bare = without_role(&cib, &accounts).into_iter();
        all.extend(bare.map(|name| (Grantee { is_group: false, name: name.to_owned() }, Vec::new())));
        let users = all.into_iter().map(|(grantee, held)| user_view(grantee, &held, &accounts)).collect();
        let tags = cib.section("tags").into_iter().flat_map(Element::children).filter_map(Element::id);
        let tags = tags.map(str::to_owned).collect();
        let (is_enforced, may_enforce) = (is_enforced(&cib), administers(&enforced, &user));
        Ok(UsersView { is_enforced, may_change, may_enforce, users, unchecked: accounts.unknown, tags })
    });
    found.await.map(Json)
}

/// Checks a change of roles, and describes its effects. One that would cost the user the administrator's rights is refused.
#[utoipa::path(post, path = "/api/v1/users/preview", operation_id = "preview_users_change", request_body = UsersRequest,
    responses((status = 200, body = Review), (status = 403, body = ApiError), (status = 422, body = ApiError)))]
pub(crate) async fn preview(
    State(console): State<Arc<Console>>,
    user: User,
    Json(request): Json<UsersRequest>,
) -> Result<Json<Review>, ApiError> {
    let name = user.name.clone();
    console.work(&user, move |cluster| Ok(Json(reviewed(cluster, &name, request.access)?.1))).await
}

/// Makes a previewed change of roles.
#[utoipa::path(post, path = "/api/v1/users/apply", operation_id = "apply_users_change", request_body = UsersRequest,
    responses((status = 204), (status = 409, body = ApiError), (status = 422, body = ApiError)))]
pub(crate) async fn apply(
    State(console): State<Arc<Console>>,
    user: User,
    Json(UsersRequest { access, seen }): Json<UsersRequest>,
) -> Result<StatusCode, ApiError> {
    let who = user.clone();
    let applied = console.work(&user, move |cluster| {
        let (change, review) = reviewed(cluster, &who.name, access)?;
        review.confirmed_by(seen.as_deref())?;
        cluster.change_access(&change, &account(&who.name))?;
        who.note(match &change {
            AccessChange::Set(grantee, roles) => {
                format!(
                    "made {grantee} {}",
                    Vec::from_iter(roles.iter().map(AccessRole::to_string)).join(", ")
                )
            }
            AccessChange::Remove(grantee) => format!("removed the roles of {grantee}"),
            AccessChange::Enforce(is_on) => format!("set enable-acl={is_on}"),
        });
        Ok(StatusCode::NO_CONTENT)
    });
    applied.await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_role_names_those_who_lose_access() {
        let mut accounts = HostAccounts::default();
        accounts.known.insert(
            "host1".to_owned(),
            [("ann".to_owned(), Vec::new()), ("bob".to_owned(), Vec::new())].into(),
        );
        accounts.known.insert("host2".to_owned(), [("bob".to_owned(), Vec::new())].into());
        let ann = Grantee { is_group: false, name: "ann".to_owned() };
        let (change, before) = (AccessChange::Set(ann, vec![AccessRole::Administrator]), Cib::new());
        let mut after = before.clone();
        change.apply(&mut after);
        let text = effects(&before, &after, &change, &accounts).join(" ");
        for part in [
            "Role of ann: administrator (now none)",
            "haclient on host2,",
            "will be enforced",
            "bob will have no role",
        ] {
            assert!(text.contains(part), "{text}");
        }
        assert!(!effects(&after, &after, &change, &accounts).join(" ").contains("bob"));
    }
}
