//! The thread that reads and writes the lease disk, one request at a time. It may hang for as long as the SAN is away, and even
//! outlast its process.

use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, SyncSender, channel};
use std::time::Instant;

use hafen_lease::disk::{Reading, Round};
use hafen_sys::{SharedDisk, Stalls};

use crate::guard::Wake;

/// Limit of the threads that exist at once. Each switch to another disk may leave one hanging.
const THREADS_LIMIT: usize = 16;
/// Limit of the characters of a disk's path in the name of its lock.
const LOCK_NAME_LIMIT: usize = 160;

pub(super) struct Disk {
    journal: PathBuf,
    wake: SyncSender<Wake>,
    /// The path of the present thread's disk, and its queue.
    thread: Option<(String, Sender<Round>)>,
    /// The number of the round that the present thread has not finished.
    running: Option<u64>,
    /// Each thread holds a clone.
    threads: Arc<()>,
}

struct Work {
    lock: PathBuf,
    rounds: Receiver<Round>,
    wake: SyncSender<Wake>,
    _counted: Arc<()>,
}

impl Disk {
    pub(super) fn new(journal: &Path, wake: SyncSender<Wake>) -> Self {
        Self { journal: journal.to_owned(), wake, thread: None, running: None, threads: Arc::default() }
    }

    /// Begins a round. Its result comes as [`Wake::RoundEnded`].
    pub(super) fn begin(&mut self, round: Round) -> io::Result<()> {
        let present = self.thread.take().filter(|(path, _)| *path == round.path && self.running.is_none());
        let (path, rounds) = match present {
            Some(thread) => thread,
            None => (round.path.clone(), self.start_thread(&round.path)?),
        };
        let number = round.number;
        rounds.send(round).map_err(|_| io::Error::other("the thread of the lease disk has ended"))?;
        (self.thread, self.running) = (Some((path, rounds)), Some(number));
        Ok(())
    }

    pub(super) fn ended(&mut self, number: u64) {
        self.running.take_if(|running| *running == number);
    }

    /// Has the thread close the disk after its last round, so that the disk can be removed.
    pub(super) fn close(&mut self) {
        self.thread = None;
    }

    fn start_thread(&self, path: &str) -> io::Result<Sender<Round>> {
        if Arc::strong_count(&self.threads) > THREADS_LIMIT {
            return Err(io::Error::other("too many earlier lease disks still hang"));
        }
        let letters = path.chars().map(|letter| if letter.is_ascii_alphanumeric() { letter } else { '-' });
        let name: String =
            letters.rev().take(LOCK_NAME_LIMIT).collect::<Vec<_>>().into_iter().rev().collect();
        let lock = self.journal.with_extension(format!("disk{name}.lock"));
        let (sender, rounds) = channel();
        let work = Work { lock, rounds, wake: self.wake.clone(), _counted: Arc::clone(&self.threads) };
        hafen_sys::spawn_isolated("lease-disk", work, serve)?;
        Ok(sender)
    }
}

fn serve(work: Work) {
    hafen_sys::raise_thread_priority();
    let (mut lock, mut disk, mut stalls) = (None, None, Stalls::default());
    for round in &work.rounds {
        let began = Instant::now();
        let result = wait_for_earlier_writes(&work.lock, &mut lock).and_then(|()| run(&round, &mut disk));
        let must_close = stalls.must_close(disk.as_ref(), began.elapsed());
        // The path may lead to a new device by the next round. The lease verifies its header before it writes again.
        if must_close || !result.as_ref().is_ok_and(|reading| reading.is_ours) {
            disk = None;
        }
        if work.wake.send(Wake::RoundEnded(round.number, result.map_err(|error| error.to_string()))).is_err()
        {
            return;
        }
    }
}

/// Takes the disk's lock, which an earlier thread or executor holds until its last write has returned. If two old writes were
/// outstanding, they could land after newer ones and replace both copies of the slot.
fn wait_for_earlier_writes(path: &Path, lock: &mut Option<File>) -> io::Result<()> {
    if lock.is_none() {
        let file = hafen_sys::lock_file(path)?;
        file.lock()?;
        *lock = Some(file);
    }
    Ok(())
}

fn run(round: &Round, disk: &mut Option<SharedDisk>) -> io::Result<Reading> {
    let read = |disk: &SharedDisk| {
        let ranges = round.reads().into_iter().map(|(offset, length)| disk.read(offset, length));
        ranges.collect::<io::Result<Vec<_>>>().map(|ranges| round.parse(&ranges))
    };
    let disk = match disk {
        Some(disk) => disk,
        None => {
            // Whatever the lease has verified, it was not this handle.
            let disk = disk.insert(SharedDisk::open(Path::new(&round.path))?);
            let reading = read(disk)?;
            if !reading.is_ours || round.slot.is_none() {
                return Ok(reading);
            }
            disk
        }
    };
    round.writes().iter().try_for_each(|(offset, block)| disk.write(*offset, block))?;
    read(disk)
}
