//! Waits for disk changes of the cluster's libvirt VMs on this host.
//!
//! libvirtd rewrites a domain's status file at each event: a snapshot, the beginning and the end of a block job, a hot-plugged
//! disk. Watching those files needs no connection, so it survives a restart of libvirtd and does not block if libvirtd hangs.

use std::collections::BTreeMap;
use std::io;
use std::os::fd::{AsFd, OwnedFd};
use std::time::Duration;

use hafen_hypervisor::libvirt::disks;
use hafen_sys::Deadline;
use hafen_vm_definition::Hardware;
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::fs::inotify::{self, CreateFlags, WatchFlags};

/// A wait ends after this time, well within the session's timeout.
const WAIT_LIMIT: Duration = Duration::from_secs(60);
/// Retry interval for watching a folder that does not exist yet.
const FOLDER_INTERVAL: Duration = Duration::from_millis(500);
/// Delay after an event. Events come in bursts, and the files are read once for the whole burst.
const BURST: Duration = Duration::from_millis(50);

#[derive(Default)]
pub(crate) struct DiskWatch {
    events: Option<OwnedFd>,
    /// By resource: the version of its status file, and the hardware that was last reported as changed.
    seen: BTreeMap<String, (disks::FileVersion, Option<Hardware>)>,
}

impl DiskWatch {
    /// Waits for resources whose disks differ from their domain's baseline, and returns each once per change. The list is empty
    /// after [`WAIT_LIMIT`].
    pub(crate) fn wait(&mut self) -> io::Result<Vec<String>> {
        let deadline = Deadline::after(WAIT_LIMIT);
        let events = self
            .events
            .take()
            .map_or_else(|| inotify::init(CreateFlags::CLOEXEC | CreateFlags::NONBLOCK), Ok)?;
        loop {
            let flags = WatchFlags::MOVED_TO | WatchFlags::CLOSE_WRITE;
            let missing = disks::WATCHED_FOLDERS
                .iter()
                .filter(|folder| inotify::add_watch(&events, **folder, flags).is_err())
                .count();
            while rustix::io::read(&events, &mut [0; 4096]).is_ok() {}
            let changed = self.changed();
            if !changed.is_empty() || deadline.has_passed() {
                self.events = Some(events);
                return Ok(changed);
            }
            let (session, pause) = (io::stdin(), if missing > 0 { FOLDER_INTERVAL } else { deadline.left() });
            let mut sources = [events.as_fd(), session.as_fd()]
                .map(|source| PollFd::from_borrowed_fd(source, PollFlags::IN));
            poll(&mut sources, Timespec::try_from(pause).ok().as_ref())?;
            if !sources[1].revents().is_empty() {
                return Err(io::Error::other("the session has ended"));
            }
            std::thread::sleep(BURST);
        }
    }

    fn changed(&mut self) -> Vec<String> {
        let (mut before, mut changed) = (std::mem::take(&mut self.seen), Vec::new());
        for (resource, version) in disks::versions() {
            let (known, reported) = before.remove(&resource).unzip();
            let mut reported = reported.flatten();
            if known != Some(version) {
                let unrecorded = disks::unrecorded(&resource);
                changed.extend((unrecorded.is_some() && unrecorded != reported).then(|| resource.clone()));
                reported = unrecorded;
            }
            self.seen.insert(resource, (version, reported));
        }
        changed
    }
}
