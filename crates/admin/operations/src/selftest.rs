//! `hafen selftest`, which proves a cluster with a small VM of its own.

mod actions;
pub mod calls;
mod failover;
mod fencing;
pub mod measured;
mod report;
mod task;

pub use hafen_procedures::selftest::report::Network;

pub use self::failover::{FailHost, ReadBoot};
pub(crate) use self::failover::{others, preview};
pub use self::fencing::AskFenceDevices;
pub use self::report::{HostGroup, Report};
pub(crate) use self::task::MARK;
pub use self::task::{Selftest, SelftestState, VM, has_test_vm};
pub use crate::vms::Survey;
