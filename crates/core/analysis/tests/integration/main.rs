//! The analyses on whole CIBs.

mod capacity;
mod explain;
mod joined;
