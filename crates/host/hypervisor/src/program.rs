//! Runs external programs with a deadline.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::process::{Command, Stdio};

use hafen_sys::{CommandHooks, Deadline, PidFd, Signal};
use rustix::fs::{MemfdFlags, memfd_create};

const OUTPUT_LIMIT_BYTES: u64 = 16 << 20;
/// Limit of the lines of a program's standard error that go into an error message.
const REASON_LINES: usize = 3;

/// Runs a program, and returns its standard output or an error message.
pub fn run(command: &mut Command, deadline: Deadline) -> Result<String, String> {
    output(command, deadline).map_err(|error| error.to_string())
}

/// Like [`run`], but returns an `io::Error`. It has an OS error code only if the system could not run the program.
pub fn output(command: &mut Command, deadline: Deadline) -> io::Result<String> {
    // Not pipes: `xl create` leaves processes behind, which could keep them open.
    let file = || memfd_create("output", MemfdFlags::CLOEXEC).map(File::from);
    let (stdout, stderr) = (file()?, file()?);
    command.stdin(Stdio::null()).stdout(stdout.try_clone()?).stderr(stderr.try_clone()?);
    // An `xl create` that outlived the agent could start the VM after the next stop.
    let mut child = command.die_with_parent(Signal::KILL).spawn()?;
    if !PidFd::open(child.id())?.wait(Some(deadline.left()))? {
        // Do not wait for it to exit: it may hang in the kernel.
        child.kill()?;
        return Err(io::Error::other("no answer in time"));
    }
    let status = child.wait()?;
    if status.success() {
        return text(&stdout);
    }
    let said = summary(&text(&stderr)?);
    Err(io::Error::other(if said.is_empty() { status.to_string() } else { said }))
}

fn text(file: &File) -> io::Result<String> {
    let size = file.metadata()?.len();
    if size > OUTPUT_LIMIT_BYTES {
        return Err(io::Error::other("it printed too much"));
    }
    let mut bytes = vec![0; size as usize];
    file.read_exact_at(&mut bytes, 0)?;
    Ok(String::from_utf8_lossy(&bytes).into_owned())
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
