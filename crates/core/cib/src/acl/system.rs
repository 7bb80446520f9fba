//! Resolves users and their groups from the contents of `/etc/passwd` and `/etc/group`.

use super::User;

impl User {
    /// Resolves a user by name. A user that neither file lists has no groups.
    #[must_use]
    pub fn named(name: &str, passwd: &str, group: &str) -> User {
        let entry = entries(passwd).find(|fields| fields.first() == Some(&name));
        let gid = entry.and_then(|fields| fields.get(3)?.parse().ok());
        User { name: name.to_owned(), groups: groups(name, gid, group) }
    }

    /// Resolves a process's user by UID and GID. A UID without an entry gets the name `#UID`, which no real user has.
    #[must_use]
    pub fn numbered(uid: u32, gid: u32, passwd: &str, group: &str) -> User {
        let number = uid.to_string();
        let entry = entries(passwd).find(|fields| fields.get(2) == Some(&number.as_str()));
        let known = entry.and_then(|fields| fields.first().copied()).filter(|name| !name.is_empty());
        // The `#` keeps a UID from matching another user's numeric name.
        let name = known.map_or_else(|| format!("#{number}"), str::to_owned);
        User { groups: groups(&name, Some(gid), group), name }
    }
}

fn entries(table: &str) -> impl Iterator<Item = Vec<&str>> {
    table.lines().map(|line| line.split(':').collect())
}

/// Returns the user's primary group and the groups that list the user as a member.
fn groups(name: &str, gid: Option<u32>, group: &str) -> Vec<String> {
    let own = gid.map(|gid| gid.to_string());
    let is_in = |fields: &Vec<&str>| {
        let members = fields.get(3).copied().unwrap_or_default();
        own.as_deref().is_some_and(|own| fields.get(2) == Some(&own))
            || members.split(',').any(|member| member.trim() == name)
    };
    entries(group).filter(is_in).filter_map(|fields| fields.first().map(|name| (*name).to_owned())).collect()
}
