//! Hooks that run in a child process between fork and exec.
#![expect(unsafe_code, reason = "pre_exec is unsafe; each use says why it is sound")]

use std::io;
use std::os::fd::OwnedFd;
use std::os::unix::process::CommandExt;
use std::process::Command;
use std::sync::Arc;

use rustix::fs::{CWD, Mode, OFlags};
use rustix::io::{Errno, FdFlags};
use rustix::process::{Resource, Rlimit, Signal};

use crate::process::{ProcessStatus, parse_stat};

/// Start hooks for [`Command`], run in the child in the order in which they were added. A hook that fails makes the start fail.
pub trait CommandHooks {
    /// The child leads a new session and process group, without a controlling terminal.
    fn new_session(&mut self) -> &mut Self;

    /// The child leads a new process group in the caller's session.
    fn new_process_group(&mut self) -> &mut Self;

    /// The child gets this signal when the *thread* that spawned it ends. The spawn fails if the parent has already ended.
    fn die_with_parent(&mut self, signal: Signal) -> &mut Self;

    /// Before exec, the child writes a record to `file` in a single write: `prefix`, its process ID, `infix`, its start time in
    /// ticks since boot, `suffix`. If the write fails, the spawn fails.
    fn announce(&mut self, file: Arc<OwnedFd>, record: Announcement) -> &mut Self;

    /// The child inherits this descriptor under its present number. The command keeps it open until it is dropped.
    fn pass_descriptor(&mut self, descriptor: OwnedFd) -> &mut Self;

    /// The child cannot gain privileges or dump core. It gets at most this much private memory, and files of at most this size.
    fn confine(&mut self, memory_bytes: u64, file_bytes: u64) -> &mut Self;
}

/// The text around the numbers in a child's record: see [`CommandHooks::announce`].
#[derive(Clone, Debug, Default)]
pub struct Announcement {
    pub prefix: Vec<u8>,
    pub infix: Vec<u8>,
    pub suffix: Vec<u8>,
}

impl CommandHooks for Command {
    fn new_session(&mut self) -> &mut Self {
        // SAFETY: the hook makes one system call and touches no memory of the parent.
        unsafe { self.pre_exec(|| rustix::process::setsid().map(drop).map_err(Into::into)) }
    }

    fn new_process_group(&mut self) -> &mut Self {
        self.process_group(0)
    }

    fn die_with_parent(&mut self, signal: Signal) -> &mut Self {
        let parent = std::process::id();
        let hook = move || {
            rustix::process::set_parent_process_death_signal(Some(signal))?;
            // If the parent ended before the call above, the child has been reparented. In a new PID namespace, only the
            // inherited /proc shows the parent.
            let current = match rustix::process::getppid() {
                Some(current) => current.as_raw_nonzero().get().unsigned_abs(),
                None => own_status()?.parent,
            };
            if current == parent { Ok(()) } else { Err(Errno::SRCH.into()) }
        };
        // SAFETY: the hook makes only system calls, and an error built from an errno does not allocate.
        unsafe { self.pre_exec(hook) }
    }

    fn announce(&mut self, file: Arc<OwnedFd>, record: Announcement) -> &mut Self {
        let mut line =
            Vec::with_capacity(record.prefix.len() + record.infix.len() + record.suffix.len() + 2 * DIGITS);
        let hook = move || {
            let (pid, start_time_ticks) = (std::process::id().into(), own_status()?.start_time_ticks);
            line.clear();
            let mut digits = [0; DIGITS];
            line.extend_from_slice(&record.prefix);
            line.extend_from_slice(decimal(pid, &mut digits));
            line.extend_from_slice(&record.infix);
            line.extend_from_slice(decimal(start_time_ticks, &mut digits));
            line.extend_from_slice(&record.suffix);
            match rustix::io::write(&*file, &line)? {
                written if written == line.len() => Ok(()),
                _ => Err(Errno::NOSPC.into()),
            }
        };
        // SAFETY: the hook makes only system calls. Its one buffer was allocated above, with room for the whole record.
        unsafe { self.pre_exec(hook) }
    }

    fn pass_descriptor(&mut self, descriptor: OwnedFd) -> &mut Self {
        let hook = move || rustix::io::fcntl_setfd(&descriptor, FdFlags::empty()).map_err(Into::into);
        // SAFETY: the hook makes one system call, on a descriptor that it owns.
        unsafe { self.pre_exec(hook) }
    }

    fn confine(&mut self, memory_bytes: u64, file_bytes: u64) -> &mut Self {
        let hook = move || {
            for (resource, limit) in
                [(Resource::Data, memory_bytes), (Resource::Fsize, file_bytes), (Resource::Core, 0)]
            {
                let limit =
                    Some(rustix::process::getrlimit(resource).maximum.map_or(limit, |hard| hard.min(limit)));
                rustix::process::setrlimit(resource, Rlimit { current: limit, maximum: limit })?;
            }
            rustix::thread::set_no_new_privs(true).map_err(Into::into)
        };
        // SAFETY: the hook makes only system calls, and does not allocate.
        unsafe { self.pre_exec(hook) }
    }
}

/// Maximum number of decimal digits in a `u64`.
const DIGITS: usize = 20;
/// Longer than any line of `/proc/PID/stat`: 52 numbers of 20 digits and a name of 64 bytes.
const STAT_LENGTH_LIMIT: usize = 2048;

/// Returns the status of the calling process, without allocating.
fn own_status() -> io::Result<ProcessStatus> {
    let mut buffer = [0; STAT_LENGTH_LIMIT];
    let file = rustix::fs::openat(CWD, c"/proc/self/stat", OFlags::RDONLY | OFlags::CLOEXEC, Mode::empty())?;
    let length = rustix::io::read(&file, &mut buffer)?;
    Ok(parse_stat(buffer.get(..length).unwrap_or_default()).ok_or(Errno::INVAL)?)
}

/// Formats a number in decimal, without allocating.
fn decimal(mut number: u64, digits: &mut [u8; DIGITS]) -> &[u8] {
    let mut first = DIGITS;
    loop {
        first -= 1;
        digits[first] = b'0' + (number % 10) as u8;
        number /= 10;
        if number == 0 {
            return &digits[first..];
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::process::{ProcessIdentity, process_status};
    use std::io::{BufRead, BufReader, Read, Seek};
    use std::process::Stdio;

    #[test]
    fn numbers_are_written_in_decimal() {
        let mut digits = [0; DIGITS];
        for number in [0, 7, 10, 65_535, u64::MAX] {
            assert_eq!(decimal(number, &mut digits), number.to_string().as_bytes());
        }
    }

    #[test]
    fn a_child_announces_itself_in_its_own_group() {
        let path = std::env::temp_dir().join(format!("hafen-sys-announce-{}", std::process::id()));
        let mut file =
            std::fs::File::options().create(true).read(true).append(true).open(&path).expect("file");
        let fd = Arc::new(OwnedFd::from(file.try_clone().expect("clone")));
        let record = Announcement { prefix: b"p=".into(), infix: b" t=".into(), suffix: b"\n".into() };
        let mut command = Command::new("sleep");
        let mut child =
            command.arg("60").new_process_group().announce(fd, record).spawn().expect("sleep starts");
        let identity = ProcessIdentity::of(child.id()).expect("the child runs");
        let group = process_status(child.id()).expect("the child runs").group;
        child.kill().expect("kill");
        child.wait().expect("wait");
        std::fs::remove_file(&path).expect("remove");
        let mut text = String::new();
        file.rewind().expect("rewind");
        file.read_to_string(&mut text).expect("read");
        assert_eq!(text, format!("p={} t={}\n", identity.pid, identity.start_time_ticks));
        assert_eq!(group, identity.pid);
    }

    #[test]
    fn a_child_that_cannot_announce_itself_does_not_start() {
        let full = std::fs::File::options().write(true).open("/dev/full").expect("/dev/full");
        let record = Announcement { prefix: b"x".into(), ..Announcement::default() };
        let error =
            Command::new("true").announce(Arc::new(full.into()), record).spawn().expect_err("no room");
        assert_eq!(error.raw_os_error(), Some(Errno::NOSPC.raw_os_error()));
    }

    #[test]
    fn an_init_does_not_start_after_its_parent_has_died() {
        const IS_PARENT: &str = "HAFEN_TEST_IS_PARENT";
        if std::env::var_os(IS_PARENT).is_some() {
            let wait_for_the_test = || {
                rustix::io::write(rustix::stdio::stdout(), b"forked\n")?;
                rustix::io::read(rustix::stdio::stdin(), &mut [0]).map(drop).map_err(Into::into)
            };
            let mut command = Command::new("echo");
            // SAFETY: the hook makes two system calls.
            unsafe { command.arg("started").pre_exec(wait_for_the_test) }.die_with_parent(Signal::KILL);
            let own_pids = crate::Namespaces { pid: true, ..Default::default() };
            crate::spawn_in_new(command, own_pids).expect("echo starts").wait().expect("echo ends");
            return;
        }
        if !hafen_test_support::require_root() {
            return;
        }
        for is_killed in [false, true] {
            let mut command = hafen_test_support::test_process(
                module_path!(),
                "an_init_does_not_start_after_its_parent_has_died",
            );
            command.env(IS_PARENT, "1").stdin(Stdio::piped()).stdout(Stdio::piped());
            let mut parent = command.spawn().expect("the parent starts");
            let (hold, output) = (parent.stdin.take(), parent.stdout.take().expect("a pipe"));
            let mut lines = BufReader::new(output).lines().map_while(Result::ok);
            assert!(lines.any(|line| line.ends_with("forked")));
            if is_killed {
                parent.kill().expect("kill");
                parent.wait().expect("wait");
            }
            drop(hold);
            assert_eq!(lines.any(|line| line == "started"), !is_killed);
            parent.wait().expect("wait");
        }
    }

    #[test]
    fn a_new_session_is_led_by_the_child() {
        let mut child = Command::new("sleep").arg("60").new_session().spawn().expect("sleep starts");
        let status = process_status(child.id()).expect("the child runs");
        child.kill().expect("kill");
        child.wait().expect("wait");
        assert_eq!((status.session, status.group), (child.id(), child.id()));
    }
}
