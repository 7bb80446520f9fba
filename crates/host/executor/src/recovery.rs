//! Ends the agents that a lost executor left running, before any new one starts. Otherwise an old agent could still act on a
//! resource beside a new one, such as a start that completes after the stop. Also ends a single agent on request.

use std::io;
use std::thread::sleep;
use std::time::{Duration, Instant};

use hafen_sys::{Signal, group_members, kill_group};

use crate::state::{AgentRun, JournalState};

/// The grace period between SIGTERM and SIGKILL.
const TERMINATE_GRACE: Duration = Duration::from_secs(2);
/// How long the executor waits for processes to end after SIGKILL, before it continues anyway.
const KILL_WAIT: Duration = Duration::from_secs(10);
/// The same if only recurring monitors ran, which change nothing. The daemon's permission to feed the watchdog runs out
/// meanwhile.
const MONITOR_KILL_WAIT: Duration = Duration::from_secs(1);
/// The polling interval for those waits.
const PAUSE: Duration = Duration::from_millis(10);

/// Whether any process of this run's process group still runs.
///
/// The kernel does not reuse a process ID while a group has it, so a group with this ID whose leader is gone is the same group.
/// It is a different group if its leader has another start time, or a member is older than the agent.
fn is_left(run: &AgentRun) -> io::Result<bool> {
    let members = group_members(run.pid)?;
    let other = members.iter().any(|member| {
        member.start_time_ticks < run.start_time_ticks
            || member.pid == run.pid && member.start_time_ticks != run.start_time_ticks
    });
    Ok(!other && members.iter().any(|member| member.state.is_running()))
}

/// Ends every process group that a lost executor's agents left, and blocks until they are gone. Returns the groups that did not
/// end in time. Processes in sessions or groups of their own survive: they are the resources that the agents started.
pub fn end_left_processes(state: &JournalState) -> io::Result<Vec<u32>> {
    let mut left: Vec<AgentRun> = state.runs.values().copied().collect();
    for (signal, timeout) in [(Signal::TERM, TERMINATE_GRACE), (Signal::KILL, kill_wait(state))] {
        left = still_left(left)?;
        for run in &left {
            // The group may have just ended.
            let _ = kill_group(run.pid, signal);
        }
        let deadline = Instant::now() + timeout;
        while !left.is_empty() && Instant::now() < deadline {
            sleep(PAUSE);
            left = still_left(left)?;
        }
    }
    Ok(left.into_iter().map(|run| run.pid).collect())
}

/// Kills the agent of the operation with this transition key, if it runs.
pub(crate) fn abort(state: &JournalState, transition_key: &str) {
    let is_meant = |run: &&AgentRun| {
        state.operations.get(&run.call_id).is_some_and(|one| one.transition_key == transition_key)
    };
    for run in state.runs.values().filter(is_meant).filter(|run| is_left(run).unwrap_or(false)) {
        tracing::warn!(transition_key, "aborting an operation on request");
        let _ = kill_group(run.pid, Signal::KILL);
    }
}

fn kill_wait(state: &JournalState) -> Duration {
    let recurs = |run: &AgentRun| state.operations.get(&run.call_id).is_some_and(|one| one.interval_ms > 0);
    if state.runs.values().all(recurs) { MONITOR_KILL_WAIT } else { KILL_WAIT }
}

fn still_left(runs: Vec<AgentRun>) -> io::Result<Vec<AgentRun>> {
    let mut left = Vec::new();
    for run in runs {
        if is_left(&run)? {
            left.push(run);
        }
    }
    Ok(left)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::wire::Operation;

    #[test]
    fn only_recurring_monitors_get_the_short_wait() {
        let mut state = JournalState::default();
        for (call_id, task, interval_ms, wait) in
            [(1, "monitor", 10_000, MONITOR_KILL_WAIT), (2, "start", 0, KILL_WAIT)]
        {
            let operation = Operation {
                resource: "vm1".to_owned(),
                agent: "ocf:heartbeat:Dummy".parse().expect("a name"),
                task: task.into(),
                interval_ms,
                timeout_ms: 20_000,
                start_delay_ms: 0,
                parameters: BTreeMap::new(),
                meta: BTreeMap::new(),
                transition_key: String::new(),
                user_data: String::new(),
            };
            state.operations.insert(call_id, operation);
            state.runs.insert(call_id, AgentRun { call_id, pid: 0, start_time_ticks: 0 });
            assert_eq!(kill_wait(&state), wait);
        }
    }
}
