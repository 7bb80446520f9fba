//! Measures the gaps between a test VM's answers, in a detached process, because a migration or a failover spans many steps of a task.
//!
//! The worker holds the lock in its folder, and writes its result there. It ends at its limit, or when that folder is removed.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use hafen_operations::selftest::calls::{ReadWatch, StartWatch, StopWatch, WATCH_MS_MAXIMUM, Watch};
use hafen_sys::{Deadline, Fsync};
use hafen_system::inspect::entries;

use super::ping::Pinger;
use crate::methods::Methods;

/// Makes `hafen hypervisor` the worker for the call in its value.
pub(crate) const WORKER_VARIABLE: &str = "HAFEN_SELFTEST_WATCH";
/// Has the folder of the one watch, with these files.
const RECORDS: &str = "/run/hafen-selftest";
const LOCK: &str = "lock";
const RESULT: &str = "result.json";
const WRITE_INTERVAL: Duration = Duration::from_millis(80);
/// A removal fails if the worker creates a file meanwhile, and is then repeated for this long.
const REMOVE_TIMEOUT: Duration = Duration::from_secs(2);

pub(super) fn add_to(methods: &mut Methods) {
    let failed = |error: io::Error| format!("cannot work in {RECORDS}: {error}");
    methods.add(move |call: StartWatch| {
        // The worker could not report why it cannot send.
        Pinger::open(&call.target)?;
        start(Path::new(RECORDS), &call, crate::worker::command()).map_err(failed)
    });
    methods.add(move |ReadWatch { token }| read(&folder(Path::new(RECORDS), &token)).map_err(failed));
    methods.add(move |StopWatch { token }| remove(&folder(Path::new(RECORDS), &token)).map_err(failed));
}

pub(super) fn folder(records: &Path, token: &str) -> PathBuf {
    records.join(format!("watch-{}", token.replace('/', "%")))
}

pub(super) fn start(records: &Path, call: &StartWatch, mut worker: Command) -> io::Result<()> {
    let folder = folder(records, &call.token);
    entries(records).iter().filter(|other| **other != folder).try_for_each(|other| remove(other))?;
    hafen_sys::closed_folder(&folder)?;
    let lock = hafen_sys::lock_file(&folder.join(LOCK))?;
    if lock.try_lock().is_err() || folder.join(RESULT).exists() {
        return Ok(());
    }
    // As its working directory, the folder cannot be confused with a later one of the same name.
    worker.env(WORKER_VARIABLE, serde_json::to_string(call)?).current_dir(&folder);
    crate::worker::detach(&mut worker, lock)
}

pub(super) fn read(folder: &Path) -> io::Result<Option<Watch>> {
    let has_ended = match File::open(folder.join(LOCK)) {
        Ok(lock) => lock.try_lock_shared().is_ok(),
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(error),
    };
    let written =
        fs::read(folder.join(RESULT)).ok().and_then(|bytes| serde_json::from_slice::<Watch>(&bytes).ok());
    Ok(Some(Watch { has_ended, ..written.unwrap_or_default() }))
}

pub(super) fn remove(folder: &Path) -> io::Result<()> {
    let attempt = || match fs::remove_dir_all(folder) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    };
    Deadline::after(REMOVE_TIMEOUT).poll(|| attempt().ok()).map_or_else(attempt, Ok)
}

/// The worker's work.
pub(crate) fn work(order: &str) -> io::Result<()> {
    let StartWatch { target, limit_ms, .. } = serde_json::from_str(order)?;
    let mut pinger = Pinger::open(&target).map_err(io::Error::other)?;
    let end = Deadline::after(Duration::from_millis(limit_ms.min(WATCH_MS_MAXIMUM)));
    let mut watch = Watch::default();
    while !end.has_passed() {
        let next_write = end.at_most(WRITE_INTERVAL);
        while !next_write.has_passed() {
            let Some((answer, gap)) = pinger.round() else { continue };
            if watch.last.replace(answer).is_some() {
                watch.longest_gap_ms = watch.longest_gap_ms.max(gap.as_millis() as u64);
            }
            watch.first = watch.first.or(watch.last);
        }
        watch.silent_ms = pinger.silence().as_millis() as u64;
        let bytes = serde_json::to_vec(&watch)?;
        hafen_sys::write_atomic(Path::new(RESULT), Path::new("result.part"), 0o600, Fsync::Nothing, &bytes)?;
    }
    Ok(())
}
