//! Removes the temporary constraints of moves and restarts once the VMs have arrived or stopped. One thread handles all of them.
//! If it ends, a restart still continues, because its constraint expires after a few minutes.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::{Duration, Instant};

use hafen_operations::{Cluster, TemporaryConstraint};

use crate::access::User;
use crate::locked;
use crate::server::{ANSWER_TIMEOUT, Console};

/// Timeout for a move. After it, the constraint stays, and the status lists it.
pub(crate) const WITHIN: Duration = Duration::from_secs(1_800);
const LOOK_INTERVAL: Duration = Duration::from_secs(1);
/// Shorter polling interval, because a restarting resource is down until its constraint is removed.
const RESTART_LOOK_INTERVAL: Duration = Duration::from_millis(250);

/// A user, the time of that user's latest move, and the pending constraints.
type UserMoves = (User, Instant, Vec<TemporaryConstraint>);

/// Moves and restarts in progress, by user name.
#[derive(Default)]
pub(crate) struct Moves {
    all: Mutex<BTreeMap<String, UserMoves>>,
}

impl Moves {
    fn all(&self) -> MutexGuard<'_, BTreeMap<String, UserMoves>> {
        locked(&self.all)
    }
}

impl Console {
    /// Registers temporary constraints. A background thread removes them when their moves or stops have ended.
    pub(crate) fn remove_constraints_when_done(
        self: &Arc<Self>,
        user: &User,
        passing: Vec<TemporaryConstraint>,
    ) {
        if passing.is_empty() {
            return;
        }
        let mut all = self.moves().all();
        let is_seen_to = !all.is_empty();
        let (_, last, own) =
            all.entry(user.name.clone()).or_insert_with(|| (user.clone(), Instant::now(), Vec::new()));
        *last = Instant::now();
        own.extend(passing);
        if !is_seen_to {
            let console = Arc::clone(self);
            std::thread::spawn(move || while console.look_after_moves() {});
        }
    }

    /// Sleeps, then removes the constraints that are done. Returns whether any are left.
    fn look_after_moves(&self) -> bool {
        let is_urgent =
            self.moves().all().values().any(|(.., own)| own.iter().any(TemporaryConstraint::is_restart));
        std::thread::sleep(if is_urgent { RESTART_LOOK_INTERVAL } else { LOOK_INTERVAL });
        let users: Vec<User> = self.moves().all().values().map(|(user, ..)| user.clone()).collect();
        for user in users {
            let own = self.moves().all().get_mut(&user.name).map(|(.., own)| std::mem::take(own));
            let mut own = own.unwrap_or_default();
            if let Ok(client) = self.connect(&user.name, ANSWER_TIMEOUT) {
                let mut cluster = Cluster::of_daemon(client).by(format!("{}, to tidy up", user.origin()));
                // Failures are retried in the next round.
                let _ = cluster.remove_when_done(&mut own);
            }
            if let Some((.., all)) = self.moves().all().get_mut(&user.name) {
                all.extend(own);
            }
        }
        let mut all = self.moves().all();
        all.retain(|_, (_, last, own)| !own.is_empty() && last.elapsed() < WITHIN);
        !all.is_empty()
    }
}
