//! Users who can do more than an administrator may expect.

use hafen_cib::Cib;

use super::{Lines, Topic, names};
use crate::Paths;

/// The members of `haclient` in `/etc/group`, without the cluster's own user.
pub(super) fn client_users(paths: &Paths) -> Vec<String> {
    let groups = std::fs::read_to_string(paths.at("/etc/group")).unwrap_or_default();
    let members = groups.lines().find_map(|line| line.strip_prefix("haclient:")?.rsplit(':').next());
    let users = members.into_iter().flat_map(|list| list.split(','));
    users.filter(|user| !["", "root", "hacluster"].contains(user)).map(str::to_owned).collect()
}

pub(super) fn judge(cib: &Cib, users: &[String], lines: &mut Lines) {
    if !users.is_empty() && !cib.property_boolean("enable-acl") {
        lines.advice(
            Topic::Protection,
            format!("ACLs are off, so each member of haclient is root on all hosts: {}", names(users)),
            "To limit them, give them roles and set enable-acl=true",
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn members_of_haclient_are_named_while_acls_are_off() {
        let root = tempfile::tempdir().unwrap();
        std::fs::create_dir(root.path().join("etc")).unwrap();
        let found = |members: &str, enabled: &str| {
            std::fs::write(root.path().join("etc/group"), format!("root:x:0:\nhaclient:x:107:{members}\n"))
                .unwrap();
            let (mut cib, mut lines) = (Cib::new(), Lines::default());
            cib.set_property("enable-acl", enabled);
            judge(&cib, &client_users(&Paths::new(root.path())), &mut lines);
            lines.0.into_iter().map(|line| line.what).collect::<String>()
        };
        assert!(found("hacluster,ann", "false").ends_with("root on all hosts: ann"));
        assert_eq!([found("hacluster", "false"), found("ann", "true")], ["", ""]);
    }
}
