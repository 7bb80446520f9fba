//! Limits for each user, so that one cannot take what all need.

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

    /// Only those who have logged in get one, which bounds their number.
    pub(crate) fn of_user(&self, name: &str) -> Arc<Semaphore> {
        let new = || Arc::new(Semaphore::new(self.size));
        Arc::clone(locked(&self.users).entry(name.to_owned()).or_insert_with(new))
    }
}
