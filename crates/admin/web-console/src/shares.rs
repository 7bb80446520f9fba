//! Limits for each user or backup target, so that one cannot exhaust a shared resource.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use tokio::sync::Semaphore;

use crate::locked;

pub(crate) struct Shares {
    size: usize,
    by_name: Mutex<BTreeMap<String, Arc<Semaphore>>>,
}

impl Shares {
    pub(crate) fn of(size: usize) -> Self {
        Self { size, by_name: Mutex::default() }
    }

    /// Returns the semaphore of a name. Unused ones are dropped, so the open requests bound their number.
    pub(crate) fn of_name(&self, name: &str) -> Arc<Semaphore> {
        let new = || Arc::new(Semaphore::new(self.size));
        let mut all = locked(&self.by_name);
        all.retain(|_, semaphore| Arc::strong_count(semaphore) > 1);
        Arc::clone(all.entry(name.to_owned()).or_insert_with(new))
    }
}
