//! Pure: answers questions about a cluster by running the scheduler on copies of its CIB. Why does a resource run there, what
//! would a change or the loss of a host cause, how long would recovery take, and which protections are off?

pub mod balance;
pub mod budget;
pub mod capacity;
pub mod explain;
mod forecast;
mod lose;
mod preview;
mod protection;
mod settle;
mod view;

pub use forecast::{Fate, Forecast, Hindrance, ResourceForecast, forecast};
pub use lose::remote::planned_on_return;
pub use preview::{Consequence, Effect, Idle, Preview, preview};
pub use protection::{Extent, GUESTS_DIFFER, Gap, SITE_TROUBLES, protection};
pub use settle::{Moving, Settling, has_arrived, leaves, settle};
