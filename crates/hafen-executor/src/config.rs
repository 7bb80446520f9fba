//! An executor's settings.

use std::path::PathBuf;
use std::time::Duration;

use hafen_agents::Agents;

use crate::watchdog::WatchdogConfig;
use crate::wire::Operation;

/// Says within a moment, and without changing anything, that a monitor would succeed. After `false` the agent is run.
pub type QuickCheck = Box<dyn FnOnce() -> bool + Send>;

/// What an executor is to do.
#[derive(Clone, Debug)]
pub struct ExecutorConfig {
    /// Its socket. A file of that name that nobody listens on is replaced.
    pub socket: PathBuf,
    /// Its journal. Best on a file system that does not survive the host, such as `/run`.
    pub journal: PathBuf,
    /// Where agents are.
    pub agents: Agents,
    /// Agents of resources that run at the same time, at most. Fence agents do not count.
    pub concurrent_runs_limit: usize,
    /// The host's watchdog, if it has one.
    pub watchdog: Option<WatchdogConfig>,
    /// How long the watchdog is fed without a word of the daemon, in milliseconds.
    pub daemon_restart_timeout_ms: u64,
    /// A daemon that has reported, and then says nothing for so long, is ended. Nothing: it may hang for ever.
    pub hung_daemon_limit: Option<Duration>,
    /// The check that can stand in for a recurring monitor, if there is one. It saves the start of a process.
    pub quick_check: fn(&Operation) -> Option<QuickCheck>,
}
