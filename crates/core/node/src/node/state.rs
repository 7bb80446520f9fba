//! The replicated state: how ordered messages change it, and how it is stored.

pub(super) mod alarms;
pub(super) mod attributes;
mod delivered;
mod disk;
mod live_cib;
pub(super) mod replicated;
pub(super) mod stopwatches;
pub(super) mod storage;
pub(super) mod term;
