//! Fence agent options that have two names. An agent treats both as one option, and the last value wins.

use std::borrow::Cow;

/// Pairs of current and obsolete name, from `obsoletes` in the metadata of fence-agents.
const NAMES: [(&str, &str); 13] = [
    ("action", "option"),
    ("command_prompt", "cmd_prompt"),
    ("debug_file", "debug"),
    ("ip", "ipaddr"),
    ("nodename", "node_name"),
    ("page", "hidden_page"),
    ("password", "passwd"),
    ("password_script", "passwd_script"),
    ("plug", "port"),
    ("ribcl_version", "ribcl"),
    ("ssh", "secure"),
    ("use_sudo", "sudo"),
    ("username", "login"),
];

/// Returns the current name of an option. A name with `-` is the obsolete form of the name with `_`.
#[must_use]
pub fn name_of_today(name: &str) -> Cow<'_, str> {
    match NAMES.iter().find(|(_, old)| *old == name) {
        Some((today, _)) => Cow::Borrowed(*today),
        None if name.contains('-') => Cow::Owned(name.replace('-', "_")),
        None => Cow::Borrowed(name),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_names_are_one_option() {
        for (name, today) in
            [("port", "plug"), ("plug", "plug"), ("auth-url", "auth_url"), ("ipport", "ipport")]
        {
            assert_eq!(name_of_today(name), today);
        }
    }
}
