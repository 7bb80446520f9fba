//! Lists the users of this host who can reach the daemon, including those from a directory service.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

use hafen_operations::Accounts;

use crate::services;

/// The group that may use the daemon's socket and the web console.
pub const GROUP: &str = "haclient";
const TIMEOUT: Duration = Duration::from_secs(5);

fn output(program: &str, arguments: &[&str]) -> String {
    services::output(Path::new(program), arguments, TIMEOUT).unwrap_or_default()
}

/// Whether a user of this name exists on this host.
pub(crate) fn exists(name: &str) -> bool {
    !output("getent", &["passwd", name]).is_empty()
}

/// The members of [`GROUP`], without the cluster's own user.
pub fn members() -> BTreeSet<String> {
    members_in(&output("getent", &["group", GROUP]), &output("getent", &["passwd"]))
}

/// Parses `getent` output. A group's line omits users who have it as their primary group, so `passwd` is searched too.
fn members_in(group: &str, passwd: &str) -> BTreeSet<String> {
    let [_, _, number, listed] = group.trim_end().split(':').collect::<Vec<_>>()[..] else {
        return BTreeSet::new();
    };
    let primary = passwd.lines().filter(|line| line.split(':').nth(3) == Some(number));
    let names = listed.split(',').chain(primary.filter_map(|line| line.split(':').next()));
    names.filter(|name| !["", "hacluster"].contains(name)).map(str::to_owned).collect()
}

/// The members to whom ACLs apply, each with their groups.
pub fn clients() -> Accounts {
    let groups =
        |name: &str| output("id", &["-Gnz", "--", name]).split_terminator('\0').map(str::to_owned).collect();
    members().into_iter().filter(|name| name != "root").map(|name| (name.clone(), groups(&name))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn members_are_listed_or_have_it_as_their_primary_group() {
        let passwd = "hacluster:x:107:112::/:\nann:x:1000:112::/:\neve:x:112:1000::/:\n";
        assert_eq!(Vec::from_iter(members_in("haclient:x:112:hacluster,bob\n", passwd)), ["ann", "bob"]);
        assert!(members_in("", passwd).is_empty());
    }
}
