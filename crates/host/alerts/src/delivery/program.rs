//! Runs a program that delivers an alert: unprivileged, with a timeout, and without files on a disk that may be full.

use std::io;
use std::process::{Command, ExitStatus, Stdio};
use std::time::Duration;

use hafen_sys::{Capture, Runner};

/// Limit of a program's captured standard error.
const ERROR_BYTES_MAXIMUM: usize = 64 << 10;

/// Builds a command with the minimal environment for deliveries.
pub(super) fn command(program: &str) -> Command {
    let mut command = Command::new(program);
    command.env_clear().env("PATH", hafen_agent_runner::TOOL_PATH).env("LC_ALL", "C.UTF-8");
    command.current_dir("/").stdout(Stdio::null());
    command
}

/// Runs a command as this user and group, with this standard input. Returns its status and its standard error.
pub(super) fn run(
    mut command: Command,
    user: Option<(u32, u32)>,
    input: &str,
    limit: Duration,
) -> io::Result<(ExitStatus, String)> {
    let (input, stderr) = (Some(input.as_bytes()), Capture::Pipe(ERROR_BYTES_MAXIMUM));
    let runner =
        Runner { timeout: Some(limit), input, stdout: Capture::None, stderr, user, has_own_group: true };
    let killed = || io::Error::new(io::ErrorKind::TimedOut, format!("killed after {} s", limit.as_secs()));
    runner.run(&mut command)?.map(|ended| (ended.status, ended.stderr.text)).ok_or_else(killed)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn script(text: &str, limit: Duration) -> io::Result<(ExitStatus, String)> {
        let mut shell = command("sh");
        shell.args(["-c", text]);
        run(shell, crate::user(), "input", limit)
    }

    #[test]
    fn a_program_that_hangs_is_killed() {
        let error = script("sleep 600", Duration::from_millis(50)).expect_err("it hangs");
        assert_eq!(error.kind(), io::ErrorKind::TimedOut);
    }

    #[test]
    fn only_the_beginning_of_a_long_error_is_kept() {
        let text = "cat >/dev/stderr; head -c 300000 /dev/zero >&2";
        let (status, output) = script(text, Duration::from_secs(300)).expect("it ends");
        assert!(status.success() && output.starts_with("input"));
        assert_eq!(output.len(), ERROR_BYTES_MAXIMUM);
    }
}
