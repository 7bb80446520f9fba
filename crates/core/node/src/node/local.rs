//! This host: the orders that it runs, its checkpoint, its watchdog, and what it reports of itself.

mod admission;
mod alerts;
pub(crate) mod copies;
mod executor;
pub(super) mod host;
mod load;
pub(super) mod starts;
