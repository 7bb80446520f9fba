//! Starts a detached process on one host, and follows it. The process outlives that host's daemon, which a site apply restarts.
//!
//! Its work is not safe to repeat, so it is started at most once: the host ignores a second start for the same task, and once
//! the start is recorded, the task only polls.

use serde::{Deserialize, Serialize};

use crate::stopwatch::Stopwatch;

/// How long the host may be silent. Changing its network includes a drain, and takes up to an hour.
pub const SILENCE_TIMEOUT_MS: u64 = 3_600_000;

/// A request to the host.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Command {
    /// Start the process, unless this task has one.
    Start,
    Poll,
    /// Have the process stop at its next safe point.
    Stop,
}

/// The host's reply.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Phase {
    /// The host has no record of this task.
    Unknown,
    Running,
    Succeeded,
    /// It has failed, or was killed.
    Failed,
}

/// The consequence of a reply.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Verdict {
    Wait,
    Succeeded,
    Failed,
    /// The result cannot be found out.
    Lost,
}

/// The recorded state.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct State {
    is_started: bool,
    silence: Stopwatch,
}

impl State {
    #[must_use]
    pub fn command(&self, is_undoing: bool) -> Command {
        match (is_undoing, self.is_started) {
            (true, _) => Command::Stop,
            (false, true) => Command::Poll,
            (false, false) => Command::Start,
        }
    }

    /// Notes the host's reply, or with `None` its silence.
    pub fn note(&mut self, reply: Option<Phase>, now_ms: u64) -> Verdict {
        let Some(phase) = reply else {
            return if self.silence.has_expired(now_ms, SILENCE_TIMEOUT_MS) {
                Verdict::Lost
            } else {
                Verdict::Wait
            };
        };
        self.silence.reset();
        self.is_started |= phase != Phase::Unknown;
        match phase {
            Phase::Unknown => Verdict::Lost,
            Phase::Running => Verdict::Wait,
            Phase::Succeeded => Verdict::Succeeded,
            Phase::Failed => Verdict::Failed,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const STEPS_MAXIMUM: u64 = 8;

    /// A host whose process needs three polls.
    #[derive(Default)]
    struct Host {
        starts: u32,
        polls: u32,
        is_stopped: bool,
    }

    impl Host {
        fn phase(&self) -> Phase {
            match (self.starts, self.polls) {
                (0, _) => Phase::Unknown,
                (_, 0..3) => Phase::Running,
                _ if self.is_stopped => Phase::Failed,
                _ => Phase::Succeeded,
            }
        }

        fn serve(&mut self, command: Command) -> Phase {
            self.starts += u32::from(command == Command::Start && self.phase() == Phase::Unknown);
            self.is_stopped |= command == Command::Stop;
            self.polls += 1;
            self.phase()
        }
    }

    #[test]
    fn a_task_ends_only_after_its_one_process_has_ended() {
        let points = || 0..=STEPS_MAXIMUM;
        for (crash, cancel, silent) in points()
            .flat_map(|one| points().flat_map(move |two| points().map(move |three| (one, two, three))))
        {
            let (mut recorded, mut host) = (State::default(), Host::default());
            let verdict = (0..2 * STEPS_MAXIMUM).find_map(|number| {
                let mut state = recorded.clone();
                let reply = (number != silent).then_some(host.serve(state.command(number >= cancel)));
                let verdict = state.note(reply, number);
                (number != crash).then(|| recorded = state)?;
                (verdict != Verdict::Wait).then_some(verdict)
            });
            assert!(verdict.is_some() && host.phase() != Phase::Running, "{crash} {cancel} {silent}");
            assert_eq!(host.starts, u32::from(cancel > 0));
            assert!(cancel < STEPS_MAXIMUM || verdict == Some(Verdict::Succeeded));
        }
    }

    #[test]
    fn a_host_that_has_forgotten_the_task_gets_no_second_start() {
        let mut state = State::default();
        assert_eq!(state.note(Some(Phase::Running), 0), Verdict::Wait);
        assert_eq!(
            (state.note(Some(Phase::Unknown), 1), state.command(false)),
            (Verdict::Lost, Command::Poll)
        );
        assert_eq!(
            [2, 2 + SILENCE_TIMEOUT_MS].map(|now_ms| state.note(None, now_ms)),
            [Verdict::Wait, Verdict::Lost]
        );
    }
}
