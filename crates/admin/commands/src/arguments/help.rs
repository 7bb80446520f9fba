//! The top-level help, which lists the commands in groups.
//!
//! clap has only one heading for all subcommands, so the list is written into the help template. The descriptions come from the
//! commands' definitions. A new command must be added to [`GROUPS`] or be hidden.

use clap::Command;

/// The headings with their commands, in the order of the help.
const GROUPS: [(&str, &[&str]); 7] = [
    (
        "Status and diagnosis",
        &["status", "events", "incident", "explain", "check", "selftest", "alarm", "capacity", "budget"],
    ),
    ("VMs and hosts", &["vm", "image", "backup", "node", "update", "task", "balance", "storage", "shutdown"]),
    ("Fencing and quorum", &["fence", "quorum"]),
    ("Configuration", &["config", "shell", "site", "files", "alert", "user", "api-token"]),
    ("Cluster setup", &["init", "token", "join", "leave", "remove", "link", "pki", "switch-over"]),
    ("Demo and test clusters", &["demo", "lab", "net"]),
    ("Tools", &["console", "install-applets", "completion"]),
];

/// A builder method for `#[command(...)]`, which calls it after it has added the subcommands.
pub(super) trait GroupedHelp {
    /// Replaces the flat list of subcommands in the help with the groups.
    fn grouped_help(self) -> Self;
}

impl GroupedHelp for Command {
    fn grouped_help(self) -> Self {
        let (header, literal) = (*self.get_styles().get_header(), *self.get_styles().get_literal());
        let width = GROUPS.iter().flat_map(|(_, names)| *names).map(|name| name.len()).max().unwrap_or(0);
        let mut template = String::from("{about-with-newline}\n{usage-heading} {usage}\n\n");
        for (heading, names) in GROUPS {
            template += &format!("{header}{heading}:{header:#}\n");
            for name in names {
                let about = self.find_subcommand(name).and_then(Command::get_about);
                let about = about.map(ToString::to_string).unwrap_or_default();
                template += &format!("  {literal}{name:width$}{literal:#}  {about}\n");
            }
            template.push('\n');
        }
        template += &format!("{header}Options:{header:#}\n");
        self.help_template(template + "{options}{after-help}")
    }
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::GROUPS;
    use crate::arguments::Arguments;

    #[test]
    fn every_visible_command_is_in_exactly_one_group() {
        let command = Arguments::command();
        let visible = command.get_subcommands().filter(|below| !below.is_hide_set());
        let mut visible: Vec<&str> = visible.map(clap::Command::get_name).collect();
        let mut grouped: Vec<&str> = GROUPS.iter().flat_map(|(_, names)| *names).copied().collect();
        visible.sort_unstable();
        grouped.sort_unstable();
        assert_eq!(grouped, visible);
    }

    #[test]
    fn the_help_describes_each_visible_command_and_no_other() {
        let help = Arguments::command().render_help().to_string();
        for command in Arguments::command().get_subcommands() {
            let line = help.lines().find(|line| line.starts_with(&format!("  {} ", command.get_name())));
            let about = command.get_about().expect("a description").to_string();
            assert_eq!(
                line.map(|line| line.ends_with(&about)),
                (!command.is_hide_set()).then_some(true),
                "{about}"
            );
        }
        for part in ["\nVMs and hosts:\n  vm ", "\nOptions:\n", "--timeout", "\nExit statuses:\n"] {
            assert!(help.contains(part), "{part} in {help}");
        }
    }
}
