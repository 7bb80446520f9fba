//! The output of `--help` and `--version`.

use std::fmt::Write as _;

use super::arguments::{GROUPS, Group, HelpGroup, InfoRequest};
use crate::command_line::{Operand, OptionSpec};

/// The column at which an option's description begins.
const MEANING_COLUMN: usize = 35;

const OPERATIONS: &str = "\
Operation Specification:

An OPSPEC names an operation's result:
${resource}_${task}_${interval_in_ms}@${node}=${rc}
for example vm1_monitor_10000@host1=7. ${rc} is an exit status of OCF agents:
0 success, 1 error, 5 not installed, 6 not configured, 7 not running, 8 promoted.

Examples:

Pretend that a monitor found vm1 stopped on host1, and that the stop which
follows from that fails:

\tcrm_simulate -LS --op-inject vm1_monitor_10000@host1=7 --op-fail vm1_stop_0@host1=1 --save-output /tmp/after.xml

Then see what the failed stop leads to:

\tcrm_simulate -S --xml-file /tmp/after.xml

";

/// Returns the help or version text.
pub(super) fn answer(info_request: InfoRequest) -> String {
    let group = match info_request {
        InfoRequest::Version => return version(),
        InfoRequest::Help(group) => group,
    };
    let mut text = String::from(
        "Usage:\n  crm_simulate [OPTION…]\n\n\
         crm_simulate - what a cluster with this CIB would do, and where that leads\n\n",
    );
    for listed in &GROUPS {
        if is_wanted(group, listed) {
            section(&mut text, listed);
        }
    }
    text.push_str(OPERATIONS);
    text
}

/// Whether to print a group. General options appear in the short and the full help. Other groups appear in the full help and
/// their own.
fn is_wanted(asked: Option<HelpGroup>, listed: &Group) -> bool {
    match asked {
        Some(HelpGroup::All) => true,
        None => listed.group.is_none(),
        Some(_) => listed.group == asked,
    }
}

fn section(text: &mut String, group: &Group) {
    let _ = writeln!(text, "{}:", group.title);
    for switch in group.switches {
        let head = head(switch);
        for (number, line) in switch.help.lines().enumerate() {
            let left = if number == 0 { head.as_str() } else { "" };
            let _ = writeln!(text, "{left:<width$}{line}", width = MEANING_COLUMN);
        }
    }
    text.push('\n');
}

fn head(option: &OptionSpec) -> String {
    let letter = if option.letter.is_control() { String::new() } else { format!("-{}, ", option.letter) };
    let value = match option.operand {
        Operand::None => String::new(),
        Operand::Required(value) | Operand::Optional(value) => format!("={value}"),
    };
    format!("  {letter}--{}{value}", option.name)
}

fn version() -> String {
    "Pacemaker 3.0.0\nDecided by Hafen in its place\n".to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn help_is_grouped() {
        let short = answer(InfoRequest::Help(None));
        assert!(short.contains("  -h, --help ") && short.contains("  -$, --version"));
        assert!(!short.contains("--node-up"));
        let all = answer(InfoRequest::Help(Some(HelpGroup::All)));
        assert!(all.contains("  -u, --node-up=NODE               Pretend"));
        let output = answer(InfoRequest::Help(Some(HelpGroup::Output)));
        assert!(output.contains("\n  --output-as=FORMAT               Print"));
        assert!(!output.contains("--help"));
    }
}
