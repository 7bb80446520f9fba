//! Slots for connections that have not authenticated yet.
//!
//! Idle connections never lock out a new one, which evicts the oldest waiting connection instead. The victim comes from the same
//! address if that is at its limit, and otherwise from the address with the most slots.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio::sync::Notify;

/// Limits of concurrent connections.
#[derive(Debug, Clone, Copy)]
pub struct Room {
    /// The limit for all addresses together.
    pub total: usize,
    /// The limit per address.
    pub each: usize,
}

/// A pool of connection slots.
#[derive(Debug)]
pub struct Places {
    room: Room,
    taken: Mutex<Taken>,
}

#[derive(Debug, Default)]
struct Taken {
    last: u64,
    entries: Vec<Entry>,
}

#[derive(Debug)]
struct Entry {
    number: u64,
    address: IpAddr,
    /// Signals eviction to the connection. `None` once it is being served.
    leave: Option<Arc<Notify>>,
}

/// One connection's slot, released on drop.
#[derive(Debug)]
pub struct Place {
    places: Arc<Places>,
    number: u64,
}

impl Places {
    pub fn new(room: Room) -> Arc<Self> {
        Arc::new(Self { room, taken: Mutex::default() })
    }

    fn taken(&self) -> MutexGuard<'_, Taken> {
        self.taken.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns a slot for a connection from this address, and its eviction signal. `None` if a limit is reached and no connection
    /// can be evicted.
    pub fn enter(self: &Arc<Self>, address: IpAddr) -> Option<(Place, Arc<Notify>)> {
        let mut taken = self.taken();
        let mut held: BTreeMap<IpAddr, usize> = BTreeMap::new();
        for entry in &taken.entries {
            *held.entry(entry.address).or_default() += 1;
        }
        let full = taken.entries.len() >= self.room.total;
        if held.get(&address).is_some_and(|own| *own >= self.room.each) {
            taken.make_room(|entry| entry.address == address)?;
        } else if full {
            let waiting = taken.entries.iter().filter(|entry| entry.leave.is_some());
            let most = waiting.filter_map(|entry| held.get(&entry.address)).max().copied();
            taken.make_room(|entry| held.get(&entry.address).copied() == most)?;
        }
        taken.last += 1;
        let (number, leave) = (taken.last, Arc::new(Notify::new()));
        taken.entries.push(Entry { number, address, leave: Some(Arc::clone(&leave)) });
        Some((Place { places: Arc::clone(self), number }, leave))
    }
}

impl Taken {
    /// Evicts the oldest waiting connection that matches `of`.
    fn make_room(&mut self, of: impl Fn(&Entry) -> bool) -> Option<()> {
        let index = self.entries.iter().position(|entry| entry.leave.is_some() && of(entry))?;
        self.entries.remove(index).leave?.notify_one();
        Some(())
    }
}

impl Place {
    /// Protects this slot from eviction, once its connection has sent a request.
    pub(crate) fn keep(&self) {
        let mut taken = self.places.taken();
        if let Some(entry) = taken.entries.iter_mut().find(|entry| entry.number == self.number) {
            entry.leave = None;
        }
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        self.places.taken().entries.retain(|entry| entry.number != self.number);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn address(last: u8) -> IpAddr {
        [10, 0, 0, last].into()
    }

    /// Whether the connection was evicted.
    async fn is_told(leave: &Notify) -> bool {
        tokio::time::timeout(std::time::Duration::ZERO, leave.notified()).await.is_ok()
    }

    #[tokio::test]
    async fn who_comes_takes_the_place_of_who_waits_longest() {
        let places = Places::new(Room { total: 4, each: 2 });
        let busy = [places.enter(address(1)).unwrap(), places.enter(address(1)).unwrap()];
        let third = places.enter(address(1)).unwrap();
        assert!(is_told(&busy[0].1).await && !is_told(&busy[1].1).await, "of its own address");
        let others = [places.enter(address(2)).unwrap(), places.enter(address(3)).unwrap()];
        let newest = places.enter(address(4)).unwrap();
        assert!(is_told(&busy[1].1).await, "of the address that holds most");
        assert!(!is_told(&others[0].1).await && !is_told(&third.1).await && !is_told(&newest.1).await);
        assert_eq!(places.taken().entries.len(), 4);
    }

    #[tokio::test]
    async fn who_is_answered_keeps_its_place_and_gives_it_back() {
        let places = Places::new(Room { total: 2, each: 2 });
        let kept = [places.enter(address(1)).unwrap(), places.enter(address(2)).unwrap()];
        kept.iter().for_each(|(place, _)| place.keep());
        assert!(places.enter(address(3)).is_none());
        drop(kept);
        assert!(places.enter(address(3)).is_some());
    }
}
