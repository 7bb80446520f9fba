//! Per-user quotas for connections, and for the memory of requests and replies. Some connections are reserved for root.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use hafen_api::{ErrorCode, Failure};

/// Limit of concurrent connections.
pub(crate) const CONNECTIONS_MAXIMUM: usize = 128;
/// Number of connections that are reserved for root.
pub(crate) const CONNECTIONS_FOR_ROOT: usize = 32;
/// Limit of connections for each user other than root.
pub(crate) const CONNECTIONS_PER_USER_MAXIMUM: usize = 32;
/// Limit of a non-root user's pending requests and replies, over all connections. It fits one request and one reply of the
/// maximum size.
pub(crate) const BYTES_PER_USER_MAXIMUM: usize = 128 << 20;
/// Estimated memory that a request needs besides its own bytes.
const REQUEST_OVERHEAD_BYTES: usize = 1024;

/// Tracks each user's connections and memory.
#[derive(Clone, Default)]
pub(crate) struct Quotas(Arc<Mutex<QuotaUsage>>);

#[derive(Default)]
struct QuotaUsage {
    connections: usize,
    /// Keyed by UID. Root is not tracked.
    users: BTreeMap<u32, Share>,
}

#[derive(Default)]
struct Share {
    connections: usize,
    bytes: usize,
}

impl Quotas {
    fn taken(&self) -> MutexGuard<'_, QuotaUsage> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Reserves a connection slot. `user` is `None` for root and for the user that runs the daemon.
    pub(crate) fn connect(&self, user: Option<u32>) -> Result<ConnectionSlot, Failure> {
        let mut taken = self.taken();
        let all = taken.connections;
        let Some(user) = user else {
            if all >= CONNECTIONS_MAXIMUM {
                return Err(busy(format!("the daemon has {all} connections, which is its limit")));
            }
            taken.connections += 1;
            return Ok(ConnectionSlot { quotas: self.clone(), user: None });
        };
        let own = taken.users.get(&user).map_or(0, |share| share.connections);
        if own >= CONNECTIONS_PER_USER_MAXIMUM {
            return Err(busy(format!(
                "you have {own} connections to the daemon, which is the limit per user"
            )));
        }
        if all >= CONNECTIONS_MAXIMUM - CONNECTIONS_FOR_ROOT {
            return Err(busy(format!(
                "the daemon has {all} connections, and the rest are reserved for root"
            )));
        }
        taken.connections += 1;
        taken.users.entry(user).or_default().connections += 1;
        Ok(ConnectionSlot { quotas: self.clone(), user: Some(user) })
    }
}

impl Quotas {
    /// Returns an account without a limit, for a refused client. None of its input is kept.
    pub(super) fn outside(&self) -> Memory {
        Memory { quotas: self.clone(), user: None, bytes: 0 }
    }
}

/// Builds the failure for a client that exceeds a limit.
pub(super) fn busy(message: String) -> Failure {
    let hint = "Close clients that you do not need, or try again later".to_owned();
    Failure { kind: ErrorCode::Busy, message, hint }
}

/// A connection slot, released on drop.
pub(crate) struct ConnectionSlot {
    quotas: Quotas,
    user: Option<u32>,
}

impl ConnectionSlot {
    /// Returns an empty memory account for the slot's user.
    pub(crate) fn memory(&self) -> Memory {
        Memory { quotas: self.quotas.clone(), user: self.user, bytes: 0 }
    }
}

impl Drop for ConnectionSlot {
    fn drop(&mut self) {
        let mut taken = self.quotas.taken();
        taken.connections -= 1;
        let Some(user) = self.user else { return };
        if let Some(share) = taken.users.get_mut(&user) {
            share.connections -= 1;
        }
        taken.forget(user);
    }
}

impl QuotaUsage {
    fn forget(&mut self, user: u32) {
        if self.users.get(&user).is_some_and(|share| share.connections == 0 && share.bytes == 0) {
            self.users.remove(&user);
        }
    }
}

/// Memory that counts against a user's quota until it is dropped.
pub(crate) struct Memory {
    quotas: Quotas,
    user: Option<u32>,
    bytes: usize,
}

impl Memory {
    /// Adds `bytes` to the account. Fails if that exceeds the user's quota.
    pub(crate) fn take(&mut self, bytes: usize) -> Result<(), Failure> {
        let Some(user) = self.user else { return Ok(()) };
        let more = if self.bytes == 0 { bytes + REQUEST_OVERHEAD_BYTES } else { bytes };
        let mut taken = self.quotas.taken();
        let share = taken.users.entry(user).or_default();
        if share.bytes + more > BYTES_PER_USER_MAXIMUM {
            let have = share.bytes >> 20;
            return Err(busy(format!(
                "your requests and their answers hold {have} MiB of the daemon's memory"
            )));
        }
        share.bytes += more;
        self.bytes += more;
        Ok(())
    }

    /// Returns another, empty account for the same user.
    pub(crate) fn another(&self) -> Memory {
        Memory { quotas: self.quotas.clone(), user: self.user, bytes: 0 }
    }
}

impl Drop for Memory {
    fn drop(&mut self) {
        let Some(user) = self.user.filter(|_| self.bytes > 0) else { return };
        let mut taken = self.quotas.taken();
        if let Some(share) = taken.users.get_mut(&user) {
            share.bytes -= self.bytes;
        }
        taken.forget(user);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_user_leaves_room_for_others_and_all_of_them_for_root() {
        let quotas = Quotas::default();
        let take = |user: Option<u32>| std::iter::from_fn(|| quotas.connect(user).ok()).collect::<Vec<_>>();
        let mut places = take(Some(1000));
        assert_eq!(places.len(), CONNECTIONS_PER_USER_MAXIMUM);
        for user in 1001..1010 {
            places.extend(take(Some(user)));
        }
        assert_eq!(places.len(), CONNECTIONS_MAXIMUM - CONNECTIONS_FOR_ROOT);
        assert_eq!(take(None).len(), CONNECTIONS_FOR_ROOT);
        drop(places);
        assert!(quotas.taken().users.is_empty(), "nothing is remembered of who is gone");
        assert_eq!(take(None).len(), CONNECTIONS_MAXIMUM);
    }

    #[test]
    fn memory_is_counted_over_all_connections_of_a_user_until_it_is_free() {
        let quotas = Quotas::default();
        let places = [Some(1), Some(1), Some(2), None].map(|user| quotas.connect(user).expect("a place"));
        let [mut first, mut second, mut other, mut root] = places.each_ref().map(ConnectionSlot::memory);
        first.take(BYTES_PER_USER_MAXIMUM / 2).expect("room");
        second.take(BYTES_PER_USER_MAXIMUM / 2).expect_err("the other connection has the rest");
        for free in [&mut other, &mut root] {
            free.take(BYTES_PER_USER_MAXIMUM / 2).expect("another's");
        }
        root.take(BYTES_PER_USER_MAXIMUM).expect("root");
        drop(first);
        second.take(BYTES_PER_USER_MAXIMUM / 2).expect("free again");
        drop((places, second, other));
        assert!(quotas.taken().users.is_empty());
    }
}
