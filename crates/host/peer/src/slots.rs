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
pub struct SlotLimits {
    /// The limit for all addresses together.
    pub total: usize,
    /// The limit per address.
    pub each: usize,
}

/// A pool of connection slots.
#[derive(Debug)]
pub struct ConnectionSlots {
    limits: SlotLimits,
    taken: Mutex<SlotTable>,
}

#[derive(Debug, Default)]
struct SlotTable {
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
pub struct ConnectionSlot {
    slots: Arc<ConnectionSlots>,
    number: u64,
}

impl ConnectionSlots {
    pub fn new(limits: SlotLimits) -> Arc<Self> {
        Arc::new(Self { limits, taken: Mutex::default() })
    }

    fn taken(&self) -> MutexGuard<'_, SlotTable> {
        self.taken.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns a slot for a connection from this address, and its eviction signal. `None` if a limit is reached and no connection
    /// can be evicted.
    pub fn enter(self: &Arc<Self>, address: IpAddr) -> Option<(ConnectionSlot, Arc<Notify>)> {
        let mut taken = self.taken();
        let mut held: BTreeMap<IpAddr, usize> = BTreeMap::new();
        for entry in &taken.entries {
            *held.entry(entry.address).or_default() += 1;
        }
        let full = taken.entries.len() >= self.limits.total;
        if held.get(&address).is_some_and(|own| *own >= self.limits.each) {
            taken.make_room(|entry| entry.address == address)?;
        } else if full {
            let waiting = taken.entries.iter().filter(|entry| entry.leave.is_some());
            let most = waiting.filter_map(|entry| held.get(&entry.address)).max().copied();
            taken.make_room(|entry| held.get(&entry.address).copied() == most)?;
        }
        taken.last += 1;
        let (number, leave) = (taken.last, Arc::new(Notify::new()));
        taken.entries.push(Entry { number, address, leave: Some(Arc::clone(&leave)) });
        Some((ConnectionSlot { slots: Arc::clone(self), number }, leave))
    }
}

impl SlotTable {
    /// Evicts the oldest waiting connection that matches `of`.
    fn make_room(&mut self, of: impl Fn(&Entry) -> bool) -> Option<()> {
        let index = self.entries.iter().position(|entry| entry.leave.is_some() && of(entry))?;
        self.entries.remove(index).leave?.notify_one();
        Some(())
    }
}

impl ConnectionSlot {
    /// Protects this slot from eviction, once its connection has sent a request.
    pub(crate) fn keep(&self) {
        let mut taken = self.slots.taken();
        if let Some(entry) = taken.entries.iter_mut().find(|entry| entry.number == self.number) {
            entry.leave = None;
        }
    }
}

impl Drop for ConnectionSlot {
    fn drop(&mut self) {
        self.slots.taken().entries.retain(|entry| entry.number != self.number);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn address(last: u8) -> IpAddr {
        [10, 0, 0, last].into()
    }

    /// Whether the connection was evicted.
    async fn is_notified(leave: &Notify) -> bool {
        tokio::time::timeout(std::time::Duration::ZERO, leave.notified()).await.is_ok()
    }

    #[tokio::test]
    async fn who_comes_takes_the_place_of_who_waits_longest() {
        let slots = ConnectionSlots::new(SlotLimits { total: 4, each: 2 });
        let busy = [slots.enter(address(1)).unwrap(), slots.enter(address(1)).unwrap()];
        let third = slots.enter(address(1)).unwrap();
        assert!(is_notified(&busy[0].1).await && !is_notified(&busy[1].1).await, "of its own address");
        let others = [slots.enter(address(2)).unwrap(), slots.enter(address(3)).unwrap()];
        let newest = slots.enter(address(4)).unwrap();
        assert!(is_notified(&busy[1].1).await, "of the address that holds most");
        assert!(
            !is_notified(&others[0].1).await && !is_notified(&third.1).await && !is_notified(&newest.1).await
        );
        assert_eq!(slots.taken().entries.len(), 4);
    }

    #[tokio::test]
    async fn who_is_answered_keeps_its_place_and_gives_it_back() {
        let slots = ConnectionSlots::new(SlotLimits { total: 2, each: 2 });
        let kept = [slots.enter(address(1)).unwrap(), slots.enter(address(2)).unwrap()];
        kept.iter().for_each(|(slot, _)| slot.keep());
        assert!(slots.enter(address(3)).is_none());
        drop(kept);
        assert!(slots.enter(address(3)).is_some());
    }
}
