//! Proof for the daemon that a user has logged in to the web console.
//!
//! The console's server is exposed to the network, so the daemon does not trust it to name a user. The guard, which is root and checks the
//! passwords, holds a lock on one file for each user. A lock ends with its process, and depends on no clock.

use std::fs::{File, TryLockError};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Mutex;

/// The account of the console's server.
pub const SERVER_USER: &str = "hafen-console";
/// The folder of the tickets. It is separate from the daemon's, which may be removed when the daemon stops.
pub const FOLDER: &str = "/run/hafen-console";

/// A user's ticket, valid until it is dropped.
#[derive(Debug)]
pub struct Ticket(File);

impl Drop for Ticket {
    fn drop(&mut self) {
        // Unlock explicitly, because a child that is being spawned shares the descriptor for a moment.
        let _ = self.0.unlock();
    }
}

fn path_of(folder: &Path, user: &str) -> PathBuf {
    folder.join(format!("user-{}", user.replace('%', "%25").replace('/', "%2F")))
}

/// Issues a ticket.
///
/// # Errors
/// If the file cannot be created or locked.
pub fn issue(folder: &Path, user: &str) -> io::Result<Ticket> {
    crate::closed_folder(folder)?;
    let file = crate::lock_file(&path_of(folder, user))?;
    file.lock_shared()?;
    Ok(Ticket(file))
}

/// Whether a user has a ticket. Only one process may check, since a check takes the lock for a moment.
pub fn is_held(folder: &Path, user: &str) -> bool {
    static CHECK: Mutex<()> = Mutex::new(());
    let _alone = CHECK.lock();
    let probe = File::open(path_of(folder, user)).map(Ticket);
    probe.is_ok_and(|probe| matches!(probe.0.try_lock(), Err(TryLockError::WouldBlock)))
}
