//! Finds the `xl` process ("watcher") that stays in the background for each domain. When the guest reboots, it destroys the
//! domain and creates a new one. In between Xen lists no domain, although the VM is not stopped.

use std::fs;
use std::path::PathBuf;

use hafen_sys::{PidFd, ProcessIdentity, Signal};

use super::names::base_name;
use crate::outcome::AgentError;

pub struct Watcher {
    pub process: ProcessIdentity,
    pub name: String,
}

impl Watcher {
    pub fn all() -> Result<Vec<Self>, AgentError> {
        let pids = hafen_sys::process_ids();
        let pids =
            pids.map_err(|error| AgentError::generic(format!("cannot list the processes: {error}")))?;
        Ok(pids.into_iter().filter(|pid| is_program(*pid, "xl")).filter_map(Self::of).collect())
    }

    /// Recognizes a watcher by its standard output, which is `/var/log/xen/xl-NAME.log` or a rotated version of it.
    fn of(pid: u32) -> Option<Self> {
        let process = ProcessIdentity::of(pid).ok()?;
        let log = fs::read_link(format!("/proc/{pid}/fd/1")).ok()?;
        let (name, _) = log.file_name()?.to_str()?.strip_prefix("xl-")?.rsplit_once(".log")?;
        log.parent()?.ends_with("log/xen").then(|| Self { process, name: base_name(name).to_owned() })
    }

    /// Returns the file from which the domain was created, or `None` after a migration.
    pub fn file(&self) -> Option<PathBuf> {
        let line = fs::read_to_string(format!("/proc/{}/cmdline", self.process.pid)).ok()?;
        let mut words = line.split('\0').skip_while(|word| *word != "create");
        words.find(|word| word.starts_with('/')).map(PathBuf::from)
    }
}

pub fn is_program(pid: u32, name: &str) -> bool {
    fs::read_to_string(format!("/proc/{pid}/comm")).is_ok_and(|found| found.trim_end() == name)
}

/// Sends SIGKILL. The caller must check afterwards whether the process has exited.
pub fn kill(process: ProcessIdentity) {
    if let Ok(handle) = PidFd::open(process.pid)
        && process.is_running()
    {
        let _ = handle.signal(Signal::KILL);
    }
}
