//! `pure`: the site file, which describes the hosts' networks and shared storage.
//!
//! [`Site::read`] parses it. Each host reports its [`SiteFacts`], and [`plan()`] compares the two to find the problems and each
//! host's steps. [`describe`] does the reverse, and generates a site file from facts. [`troubles`] reports failures at run time,
//! such as of cables and paths.

mod address;
mod describe;
pub mod drbd;
pub mod facts;
mod files;
mod finding;
mod health;
pub mod ifupdown;
mod interfaces;
mod inventory;
mod iscsi;
mod lease;
pub mod lvm;
mod model;
mod multipath;
mod network;
pub mod networkd;
mod plan;
pub mod pools;
mod read;
mod released_texts;
pub mod san;
mod stored;
mod table;
mod work;

pub use address::{Cidr, Portal};
pub use describe::{SiteDescription, describe};
pub use facts::SiteFacts;
pub use files::FileChange;
pub use finding::{SiteFinding, SiteFindings};
pub use health::{Space, check, troubles};
pub use interfaces::{Interface, InterfaceKind, Interfaces};
pub use inventory::{InventoryReader, health_inventory};
pub use iscsi::RETRY_FILES as ISCSI_RETRY_FILES;
pub use model::{Iscsi, Lun, Pool, PoolKind, ServedLun, Site};
pub use multipath::{CONF as MULTIPATH_CONF, OWN_FILE as MULTIPATH_FILE};
pub use network::unmet;
pub use plan::{Plan, Secrets, plan, work};
pub use stored::{CHANGING, PROPERTY};
pub use work::{ReachabilityCheck, Stage, Work, WorkCommand, WorkStep};
