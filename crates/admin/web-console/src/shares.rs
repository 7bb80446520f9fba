//! Per-user limits, so that one user cannot exhaust a shared resource.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use tokio::sync::Semaphore;

use crate::locked;

pub(crate) struct Shares {
    size: usize,
    users: Mutex<BTreeMap<String, Arc<Semaphore>>>,
}

impl Shares {
    pub(crate) fn of(size: usize) -> Self {
        Self { size, users: Mutex::default() }
    }

    /// Returns the user's semaphore. Only logged-in users get one, which bounds their number.
    pub(crate) fn of_user(&self, name: &str) -> Arc<Semaphore> {
        let new = || Arc::new(Semaphore::new(self.size));
        Arc::clone(locked(&self.users).entry(name.to_owned()).or_insert_with(new))
    }
}
