//! Runs external programs with a deadline.

use std::io;
use std::process::Command;

use hafen_sys::{Capture, Captured, CommandHooks, Deadline, Runner, Signal};

/// Not a pipe: `xl create` leaves processes behind, which keep their output.
const OUTPUT: Capture = Capture::File(16 << 20);
/// Limit of the lines of a program's standard error that go into an error message.
const REASON_LINES: usize = 3;

/// Runs a program, and returns its standard output or an error message.
pub fn run(command: &mut Command, deadline: Deadline) -> Result<String, String> {
    output(command, deadline).map_err(|error| error.to_string())
}

/// Like [`run`], but returns an `io::Error`. It has an OS error code only if the system could not run the program.
pub fn output(command: &mut Command, deadline: Deadline) -> io::Result<String> {
    let runner =
        Runner { timeout: Some(deadline.left()), stdout: OUTPUT, stderr: OUTPUT, ..Runner::default() };
    // An `xl create` that outlived the agent could start the VM after the next stop.
    let ended = runner
        .run(command.die_with_parent(Signal::KILL))?
        .ok_or_else(|| io::Error::new(io::ErrorKind::TimedOut, "no answer in time"))?;
    if ended.status.success() {
        return whole(ended.stdout);
    }
    let reason = summary(&whole(ended.stderr)?);
    Err(io::Error::other(if reason.is_empty() { ended.status.to_string() } else { reason }))
}

fn whole(output: Captured) -> io::Result<String> {
    if output.is_truncated { Err(io::Error::other("it printed too much")) } else { Ok(output.text) }
}

/// Returns a few lines from the first error on, which usually names the cause, or else the last lines.
pub fn summary(output: &str) -> String {
    let lines: Vec<&str> = output.lines().map(str::trim).filter(|line| !line.is_empty()).collect();
    let first = lines.iter().position(|line| line.contains("error"));
    let first = first.unwrap_or(lines.len().saturating_sub(REASON_LINES));
    lines[first..lines.len().min(first + REASON_LINES)].join("; ")
}

/// Runs one of the cluster's tools, which are modes of this executable.
pub fn tool(words: &[&str], deadline: Deadline) -> Result<String, String> {
    run(Command::new("/proc/self/exe").args(words), deadline).map(|text| text.trim().to_owned())
}

/// Quotes text as a single shell argument.
pub fn quoted(text: &str) -> String {
    format!("'{}'", text.replace('\'', r"'\''"))
}
