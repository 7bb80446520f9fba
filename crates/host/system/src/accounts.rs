//! Lists the users of this host who can reach the daemon, including those from a directory service.

use std::collections::BTreeSet;

use hafen_operations::Accounts;
use hafen_sys::{GroupEntry, UserDatabase, UserEntry};

/// The group that may use the daemon's socket and the web console.
pub const GROUP: &str = "haclient";

/// Whether a user of this name exists on this host.
pub fn exists(name: &str) -> bool {
    UserDatabase::default().user(name).is_some()
}

/// The members of [`GROUP`], without the cluster's own user.
pub fn members() -> BTreeSet<String> {
    let database = UserDatabase::default();
    database.group(GROUP).map(|group| members_of(group, database.users())).unwrap_or_default()
}

/// Adds the users who have the group as their primary one, since its entry omits them.
fn members_of(group: GroupEntry, users: Vec<UserEntry>) -> BTreeSet<String> {
    let primary = users.into_iter().filter(|user| user.gid == group.gid).map(|user| user.name);
    group
        .members
        .into_iter()
        .chain(primary)
        .filter(|name| !["", "hacluster"].contains(&name.as_str()))
        .collect()
}

/// The members to whom ACLs apply, each with their groups.
pub fn clients() -> Accounts {
    let groups = |name: &str| UserDatabase::default().groups_of(name);
    members().into_iter().filter(|name| name != "root").map(|name| (name.clone(), groups(&name))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn members_are_listed_or_have_it_as_their_primary_group() {
        let users = [("hacluster", 107, 112), ("ann", 1000, 112), ("eve", 112, 1000)];
        let users = users.map(|(name, uid, gid)| UserEntry { name: name.to_owned(), uid, gid });
        let group = GroupEntry {
            name: GROUP.to_owned(),
            gid: 112,
            members: vec!["hacluster".to_owned(), "bob".to_owned()],
        };
        assert_eq!(Vec::from_iter(members_of(group, users.into())), ["ann", "bob"]);
    }
}
