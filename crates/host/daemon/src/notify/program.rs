//! Runs a program that delivers an alert: unprivileged, with a timeout, and without files on a disk that may be full.

use std::fs::File;
use std::io::{self, Read, Seek, Write};
use std::os::unix::process::CommandExt;
use std::process::{Command, ExitStatus, Stdio};
use std::time::{Duration, Instant};

use hafen_sys::{CommandHooks, Signal};
use rustix::fs::{MemfdFlags, memfd_create};

const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// Limit of a program's captured standard error, and the size of one read.
const ERROR_BYTES_MAXIMUM: usize = 64 << 10;

/// Builds a command with the minimal environment for deliveries.
pub(super) fn command(program: &str) -> Command {
    let mut command = Command::new(program);
    command.env_clear().env("PATH", hafen_agent_runner::TOOL_PATH).env("LC_ALL", "C.UTF-8");
    command.current_dir("/").stdout(Stdio::null()).new_process_group();
    command
}

/// Creates an in-memory file with this content.
pub(super) fn memory_file(text: &str) -> io::Result<File> {
    let mut file = File::from(memfd_create("alert", MemfdFlags::CLOEXEC)?);
    file.write_all(text.as_bytes())?;
    file.rewind()?;
    Ok(file)
}

/// Runs a command as this user and group, with this standard input. Returns its status and its standard error.
pub(super) fn run(
    mut command: Command,
    user: Option<(u32, u32)>,
    input: &str,
    limit: Duration,
) -> io::Result<(ExitStatus, String)> {
    let (mut reader, writer) = io::pipe()?;
    rustix::io::ioctl_fionbio(&reader, true)?;
    if let Some((uid, gid)) = user {
        // Scripts may reopen /dev/stderr, so the user must own the pipe.
        std::os::unix::fs::fchown(&writer, Some(uid), Some(gid))?;
        command.uid(uid).gid(gid);
    }
    let mut child = command.stdin(memory_file(input)?).stderr(writer).spawn()?;
    let deadline = Instant::now() + limit;
    let (mut said, mut buffer) = (Vec::new(), vec![0; ERROR_BYTES_MAXIMUM]);
    loop {
        let status = child.try_wait()?;
        let count = reader.read(&mut buffer).unwrap_or(0).min(ERROR_BYTES_MAXIMUM - said.len());
        said.extend_from_slice(&buffer[..count]);
        if let Some(status) = status {
            return Ok((status, String::from_utf8_lossy(&said).into_owned()));
        }
        if Instant::now() >= deadline {
            // The program may have left its process group, so it is also killed directly.
            let _ = hafen_sys::kill_group(child.id(), Signal::KILL);
            child.kill()?;
            child.wait()?;
            return Err(io::Error::new(
                io::ErrorKind::TimedOut,
                format!("killed after {} s", limit.as_secs()),
            ));
        }
        std::thread::sleep(POLL_INTERVAL);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn script(text: &str, limit: Duration) -> io::Result<(ExitStatus, String)> {
        let mut shell = command("sh");
        shell.args(["-c", text]);
        run(shell, crate::alerts::user(), "input", limit)
    }

    #[test]
    fn a_program_that_hangs_is_killed() {
        let error = script("sleep 600", Duration::from_millis(50)).expect_err("it hangs");
        assert_eq!(error.kind(), io::ErrorKind::TimedOut);
    }

    #[test]
    fn only_the_beginning_of_a_long_error_is_kept() {
        let text = "cat >/dev/stderr; head -c 300000 /dev/zero >&2";
        let (status, said) = script(text, Duration::from_secs(300)).expect("it ends");
        assert!(status.success() && said.starts_with("input"));
        assert_eq!(said.len(), ERROR_BYTES_MAXIMUM);
    }
}
