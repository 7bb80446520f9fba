//! Typed views of the configuration and the status. They borrow the tree and own no data.

mod constraints;
mod fencing;
mod lease;
mod nodes;
mod outlet;
mod pairs;
mod properties;
mod resources;
mod status;

pub use constraints::{Colocation, Constraint, Location, Order, ResourceSet, ResourceSetMember};
pub use fencing::{
    DISARM_RECORD, FencingDevice, FencingLevel, LEVELS as FENCING_LEVELS, WATCHDOG_AGENT, delay_base_ms,
    host_list, host_map,
};
pub use lease::{LEASE_AGENT, LEASE_DEVICE, LeaseActivation};
pub use nodes::Node;
pub use outlet::FixedOutlet;
pub use pairs::{NO_RULES, Pairs, RuleHolds};
pub(crate) use pairs::{follow, name_of};
pub use resources::{Operation, Resource, ResourceKind, vm_timeout_ms};
pub use status::{LrmOperation, LrmResource, NodeState, TransitionKey, TransitionMagic};

#[cfg(test)]
mod tests;
