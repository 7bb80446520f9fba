//! Boots and kills one host, and verifies that it is off.

use std::fs::{self, File, OpenOptions};
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use hafen_sys::{CommandHooks, Namespaces, PidFd, Signal};

use crate::{LabError, Layout};

/// Timeout for the kernel to kill all processes in a namespace.
const END_TIMEOUT: Duration = Duration::from_secs(30);

pub(super) struct RunningHost {
    child: Child,
    handle: PidFd,
    namespace: PidNamespace,
}

impl RunningHost {
    /// Starts a host's init. Call it only on the switch's main thread: the host dies with the thread that started it.
    pub(super) fn boot(layout: &Layout, name: &str) -> Result<Self, LabError> {
        write_boot_id(layout, name)?;
        let console_path = layout.console(name);
        let console = OpenOptions::new().create(true).append(true).open(&console_path);
        let console = console.map_err(LabError::system("open", &console_path))?;
        let second = console.try_clone().map_err(LabError::system("open", &console_path))?;
        let mut command = Command::new(layout.executable());
        command.args(["lab", "init", "--host", name, "--lab"]).arg(layout.root());
        command.stdin(Stdio::null()).stdout(console).stderr(second).current_dir("/");
        command.new_session().die_with_parent(Signal::KILL);
        let mut child = hafen_sys::spawn_in_new(command, Namespaces::HOST)
            .map_err(LabError::system("start a host with", layout.executable()))?;
        let opened = PidFd::open(child.id()).and_then(|handle| Ok((handle, PidNamespace::of(child.id())?)));
        match opened {
            Ok((handle, namespace)) => Ok(Self { child, handle, namespace }),
            Err(error) => {
                // A host that the switch cannot control must not run.
                let _ = child.kill();
                let _ = child.wait();
                Err(LabError::system("hold the init of", name)(error))
            }
        }
    }

    /// Returns the PID of the host's init.
    pub(super) fn init(&self) -> u32 {
        self.child.id()
    }

    /// Whether the host's init runs.
    pub(super) fn is_running(&self) -> bool {
        !self.handle.wait(Some(Duration::ZERO)).unwrap_or(false)
    }

    /// Kills the init, and thus the whole host. Returns when no process is left. After an error the host is not off.
    pub(super) fn end(&mut self) -> Result<(), String> {
        match self.handle.signal(Signal::KILL) {
            Ok(()) => {}
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => {}
            Err(error) => return Err(format!("its init cannot be killed: {error}")),
        }
        let deadline = Instant::now() + END_TIMEOUT;
        if !self.handle.wait(Some(END_TIMEOUT)).map_err(|error| error.to_string())? {
            let left = self.namespace.processes().unwrap_or_default();
            return Err(format!("{} of its processes do not end: {left:?}", left.len()));
        }
        let _ = self.child.wait();
        // The kernel lets an init exit only after all other processes of its namespace. Verify that in /proc.
        loop {
            let left =
                self.namespace.processes().map_err(|error| format!("/proc cannot be read: {error}"))?;
            if left.is_empty() {
                return Ok(());
            }
            if Instant::now() > deadline {
                return Err(format!("{} of its processes are left: {left:?}", left.len()));
            }
            std::thread::sleep(Duration::from_millis(5));
        }
    }
}

/// An open PID namespace. The kernel reuses the inode number of a closed one, possibly for another lab.
#[derive(Debug)]
pub struct PidNamespace {
    inode: u64,
    _open: File,
}

impl PidNamespace {
    /// Opens the namespace of a process.
    pub fn of(pid: u32) -> std::io::Result<Self> {
        let file = File::open(format!("/proc/{pid}/ns/pid"))?;
        Ok(Self { inode: file.metadata()?.ino(), _open: file })
    }

    /// Whether a process is in this namespace.
    pub fn contains(&self, pid: u32) -> bool {
        fs::metadata(format!("/proc/{pid}/ns/pid")).is_ok_and(|other| other.ino() == self.inode)
    }

    /// Returns the PIDs of the namespace's processes as seen by the caller, without zombies.
    pub fn processes(&self) -> std::io::Result<Vec<u32>> {
        let mut found = hafen_sys::process_ids()?;
        found.retain(|&pid| self.contains(pid) && hafen_sys::is_running(pid));
        Ok(found)
    }
}

fn write_boot_id(layout: &Layout, name: &str) -> Result<(), LabError> {
    let source = Path::new("/proc/sys/kernel/random/uuid");
    let id = fs::read_to_string(source).map_err(LabError::system("read", source))?;
    let path = layout.boot_id(name);
    fs::write(&path, id).map_err(LabError::system("write", &path))
}
