//! Runs init scripts: class `lsb` (the Linux Standard Base, "Init Script Actions"), class `service` if a script of that name
//! exists, and class `heartbeat`. The last are Heartbeat 1 scripts such as `drbddisk`, which get their parameters as arguments
//! before the action.

use std::fs;
use std::path::Path;
use std::process::Command;

use hafen_cib::xml::escaped_content;

use crate::name::{AgentClass, AgentName};
use crate::ocf::{Invocation, bare_command};
use crate::outcome::{OcfExitCode, OpStatus, Outcome};

/// Maps a script's result to an OCF exit code.
pub(crate) type ExitCodeMapping = fn(&Outcome) -> OcfExitCode;

/// Number of lines of a script that are searched for its header.
const HEADER_LINES_MAXIMUM: usize = 200;

/// Whether agents of this class are init scripts.
pub(crate) fn is_of(class: AgentClass) -> bool {
    matches!(class, AgentClass::Lsb | AgentClass::Service | AgentClass::Heartbeat)
}

/// Returns the command for an action, and the mapping of its result. The error is the outcome of an action that scripts do not
/// have.
pub(crate) fn command(
    executable: &Path,
    invocation: &Invocation,
) -> Result<(Command, ExitCodeMapping), Outcome> {
    let is_heartbeat = invocation.agent.class == AgentClass::Heartbeat;
    let (word, reading): (&str, ExitCodeMapping) = match (invocation.task.as_str(), is_heartbeat) {
        ("monitor", true) => ("status", heartbeat_status),
        ("monitor", false) => ("status", status),
        (task @ ("start" | "stop"), _) => (task, action),
        (task, _) => {
            let reason = format!("scripts of class {} have no {task}", invocation.agent.class.as_str());
            return Err(Outcome::not_run(OcfExitCode::UNIMPLEMENTED, OpStatus::Done, reason));
        }
    };
    let mut command = bare_command(executable);
    if is_heartbeat {
        command.args(words(invocation));
    }
    command.arg(word);
    Ok((command, reading))
}

/// Returns the values of the parameters named 1, 2, and so on, in order.
fn words(invocation: &Invocation) -> impl Iterator<Item = &str> {
    let numbers = 1..=invocation.parameters.len();
    numbers.map_while(|number| invocation.parameters.get(&number.to_string()).map(String::as_str))
}

/// Maps the exit status of `start` and `stop`. Codes up to 7 have the same meaning in OCF.
fn action(outcome: &Outcome) -> OcfExitCode {
    if outcome.rc.0 > OcfExitCode::NOT_RUNNING.0 { OcfExitCode::ERROR } else { outcome.rc }
}

/// Maps the exit status of `status`: 1 and 2 mean dead with a leftover file, 3 not running, 4 unknown. 150 is Pacemaker's "not
/// installed".
fn status(outcome: &Outcome) -> OcfExitCode {
    match outcome.rc.0 {
        0 => OcfExitCode::OK,
        1..=3 => OcfExitCode::NOT_RUNNING,
        150 => OcfExitCode::NOT_INSTALLED,
        _ => OcfExitCode::ERROR,
    }
}

/// Maps the result of a Heartbeat script's `status`, which prints `running`, `OK` or `stopped`. If it prints nothing, the exit
/// status decides.
fn heartbeat_status(outcome: &Outcome) -> OcfExitCode {
    let stdout = outcome.stdout.to_ascii_lowercase();
    let has_word =
        |word: &str| stdout.split(|letter: char| !letter.is_alphanumeric()).any(|stdout| stdout == word);
    match outcome.rc {
        _ if has_word("stopped") || stdout.contains("not running") => OcfExitCode::NOT_RUNNING,
        OcfExitCode::OK if stdout.trim().is_empty() || has_word("running") || has_word("ok") => {
            OcfExitCode::OK
        }
        OcfExitCode::OK => OcfExitCode::NOT_RUNNING,
        _ => status(outcome),
    }
}

/// Builds OCF metadata from a script's header comments.
pub(crate) fn metadata(executable: &Path, agent: &AgentName) -> String {
    let text =
        fs::read(executable).map(|bytes| String::from_utf8_lossy(&bytes).into_owned()).unwrap_or_default();
    let lines = || text.lines().take(HEADER_LINES_MAXIMUM);
    let field = |name: &str| {
        lines()
            .find_map(|line| line.strip_prefix("# ")?.strip_prefix(name))
            .map(str::trim)
            .unwrap_or_default()
    };
    let short = match field("Short-Description:") {
        "" => field("Description:"),
        short => short,
    };
    let actions: String = ["start", "stop", "status", "monitor", "meta-data"]
        .iter()
        .map(|action| match *action {
            "monitor" => "    <action name=\"monitor\" timeout=\"15s\" interval=\"15s\"/>\n".to_owned(),
            action => format!("    <action name=\"{action}\" timeout=\"15s\"/>\n"),
        })
        .collect();
    let (long, short) = (escaped_content(field("Description:")), escaped_content(short));
    format!(
        "<?xml version=\"1.0\"?>\n<resource-agent name=\"{}\" version=\"0.1\">\n  <version>1.0</version>\n  \
         <longdesc lang=\"en\">{long}</longdesc>\n  <shortdesc lang=\"en\">{short}</shortdesc>\n  <parameters/>\n  \
         <actions>\n{actions}  </actions>\n</resource-agent>\n",
        agent.kind
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ended(rc: u8, stdout: &str) -> Outcome {
        Outcome { stdout: stdout.to_owned(), ..Outcome::not_run(OcfExitCode(rc), OpStatus::Done, "") }
    }

    #[test]
    fn exit_statuses_are_read_as_the_standard_has_them() {
        for (rc, wanted) in [(0, 0), (1, 7), (2, 7), (3, 7), (4, 1), (5, 1), (150, 5), (200, 1)] {
            assert_eq!(status(&ended(rc, "")).0, wanted, "status {rc}");
        }
        for (rc, wanted) in [(0, 0), (1, 1), (2, 2), (5, 5), (7, 7), (8, 1), (255, 1)] {
            assert_eq!(action(&ended(rc, "")).0, wanted, "action {rc}");
        }
    }

    #[test]
    fn heartbeats_scripts_are_read_by_their_words() {
        let cases = [
            (0, "running", 0),
            (0, "running  (Primary)\n", 0),
            (0, "OK", 0),
            (0, "stopped", 7),
            (0, "x is not running", 7),
            (0, "", 0),
            (0, "something", 7),
            (3, "", 7),
            (1, "broken", 7),
        ];
        for (rc, stdout, wanted) in cases {
            assert_eq!(heartbeat_status(&ended(rc, stdout)).0, wanted, "{rc} {stdout:?}");
        }
    }
}
