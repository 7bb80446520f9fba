//! Pure: the executor's decisions. `hafen-executor` carries them out, and the simulation runs them too.
//!
//! [`engine`] decides which agent runs when, [`state`] is what the journal keeps, and [`watchdog`] decides when the watchdog is
//! fed. [`wire`] has the messages between daemon and executor.

pub mod engine;
pub mod name;
pub mod outcome;
pub mod state;
pub mod watchdog;
pub mod wire;

pub use name::{AgentClass, AgentName};
pub use outcome::{OcfExitCode, OpStatus};
