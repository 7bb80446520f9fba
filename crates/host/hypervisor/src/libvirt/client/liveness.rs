//! Asks whether a domain's QEMU and its guest agent answer.
//!
//! A call without a reply proves nothing about QEMU, since libvirtd may hang instead. So QEMU counts as silent only when libvirtd
//! itself reports that it has been waiting for QEMU. Otherwise a hung libvirtd would reset all VMs of its host.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use hafen_health::guest::{CheckResult, QemuReply};
use hafen_sys::Deadline;

use super::{Client, Domain};
use crate::libvirt::QEMU_URI;
use crate::libvirt::identity::DomainIdentity;
use crate::libvirt::wire::{Arguments, CallError};

const GET_CONTROL_INFO: u32 = 229;
const REGISTER_FOR_EVENTS: u32 = 316;
const LIFECYCLE_EVENT: u32 = 318;
const REBOOT_EVENT: u32 = 319;

const CONTROL_OCCUPIED: u32 = 2;
/// Those of a domain's life cycle, and reboots.
const EVENT_KINDS: [u32; 2] = [0, 1];
/// The event and its detail for a guest that boots its crash kernel.
const CRASH_KERNEL_LOADED: (u32, u32) = (8, 1);
const PAUSED_BY_WATCHDOG: (u32, u32) = (3, 6);

/// Before libvirt 11.2, an error that the agent has sent has the first of these codes.
pub(crate) const ERRORS_OF_AGENT: [u32; 2] = [1, 113];
pub(crate) const ERRORS_OF_SILENT_AGENT: [u32; 2] = [86, 112];
/// Another client has used the agent for all of the time that libvirt waits.
const ERROR_BUSY: u32 = 68;

const CALL_TIMEOUT: Duration = Duration::from_secs(1);
/// The time for which a round waits for one QEMU.
const PING_TIMEOUT: Duration = Duration::from_millis(500);
/// QEMU is silent if libvirtd has waited this long for one reply.
const SILENT_MS: u64 = 2_000;
const AGENT_TIMEOUT_SECONDS: u32 = 5;
/// Longer than libvirt waits for a busy agent, so that no call outlives its connection.
const AGENT_CALL_TIMEOUT: Duration = Duration::from_secs(45);
/// Limit of unanswered calls to QEMU. Each occupies one of libvirtd's 20 workers.
const STALLED_MAXIMUM: usize = 4;
/// Limit of the events that one round reads.
const EVENTS_MAXIMUM: usize = 10_000;

/// The names of the domains whose guests have rebooted, and of those that have booted a crash kernel.
#[derive(Debug, Default)]
pub struct GuestEvents {
    pub rebooted: BTreeSet<String>,
    pub dumping: BTreeSet<String>,
}

/// The connections of a host's watch of its guests.
#[derive(Default)]
pub struct Liveness {
    client: Option<Client>,
    /// Whether libvirtd has failed to answer in this round.
    is_away: bool,
    /// The connections whose call QEMU has not answered, by domain name.
    stalled: BTreeMap<String, Client>,
    events: Option<Client>,
}

impl Liveness {
    /// Begins a round, and returns what has happened since the last one.
    pub fn begin_round(&mut self) -> GuestEvents {
        self.is_away = false;
        self.stalled.retain(|_, client| !client.0.has_input());
        let client = self.events.take().or_else(|| {
            self.call(|client| {
                let all_domains = |kind| Arguments::default().number(kind).number(0);
                EVENT_KINDS
                    .into_iter()
                    .try_for_each(|kind| client.0.call(REGISTER_FOR_EVENTS, all_domains(kind)).map(drop))
            })?;
            self.client.take()
        });
        let mut events = GuestEvents::default();
        self.events = client.and_then(|mut client| client.read_events(&mut events).is_ok().then_some(client));
        events
    }

    /// Makes calls that libvirtd answers without QEMU.
    fn call<T>(&mut self, calls: impl FnOnce(&mut Client) -> Result<T, CallError>) -> Option<T> {
        if self.is_away {
            return None;
        }
        let deadline = Deadline::after(CALL_TIMEOUT);
        let mut client = self.client.take().or_else(|| Client::open(QEMU_URI, deadline).ok());
        let result = client.as_mut().map(|client| calls(client.until(deadline)));
        self.is_away = !matches!(result, Some(Ok(_) | Err(CallError::Refused { .. })));
        self.client = client.filter(|_| !self.is_away);
        result?.ok()
    }

    /// Whether a domain's QEMU still owes a reply.
    pub fn is_stalled(&self, identity: &DomainIdentity) -> bool {
        self.stalled.contains_key(&identity.name)
    }

    /// Asks QEMU for the number of its disks' requests.
    pub fn ping(&mut self, identity: &DomainIdentity) -> (QemuReply, Option<u64>) {
        let Some(domain) = self.call(|client| client.find(identity)).flatten() else {
            return (QemuReply::Unknown, None);
        };
        if !self.is_stalled(identity)
            && self.stalled.len() < STALLED_MAXIMUM
            && let Some(mut client) = self.client.take()
        {
            match client.until(Deadline::after(PING_TIMEOUT)).disk_statistics(&domain) {
                Ok(numbers) => {
                    self.client = Some(client);
                    let counts = numbers.iter().filter(|(name, _)| name.ends_with("_operations"));
                    return (
                        QemuReply::Answers,
                        Some(counts.fold(0, |sum: u64, (_, count)| sum.wrapping_add(*count))),
                    );
                }
                Err(CallError::Silent) => drop(self.stalled.insert(identity.name.clone(), client)),
                Err(_) => {}
            }
        }
        let is_silent = self.call(|client| client.waiting_ms(&domain)).is_some_and(|ms| ms >= SILENT_MS);
        (if is_silent { QemuReply::Silent } else { QemuReply::Unknown }, None)
    }

    /// Resumes a domain that its watchdog has paused. A copy with the mark of a migration stays paused, since another may run.
    pub fn resume_after_watchdog(&mut self, identity: &DomainIdentity) {
        self.call(|client| match client.find(identity)? {
            Some(domain)
                if client.metadata(&domain)?.is_none()
                    && client.state(&domain)? == Some(PAUSED_BY_WATCHDOG) =>
            {
                client.resume(&domain)
            }
            _ => Ok(()),
        });
    }
}

impl Client {
    /// Returns for how long libvirtd has been waiting for a reply of QEMU.
    fn waiting_ms(&mut self, domain: &Domain) -> Result<u64, CallError> {
        let mut reply = self.0.call(GET_CONTROL_INFO, domain.arguments().number(0))?;
        let (state, _details, time_ms) = (reply.number()?, reply.number()?, reply.long()?);
        Ok(if state == CONTROL_OCCUPIED { time_ms } else { 0 })
    }

    fn read_events(&mut self, events: &mut GuestEvents) -> Result<(), CallError> {
        self.until(Deadline::after(CALL_TIMEOUT));
        for _ in 0..EVENTS_MAXIMUM {
            let Some((procedure, mut body)) = self.0.next_event()? else { break };
            let (_callback, domain) = (body.number()?, Domain::read(&mut body)?);
            if procedure == REBOOT_EVENT {
                events.rebooted.insert(domain.name);
            } else if procedure == LIFECYCLE_EVENT && (body.number()?, body.number()?) == CRASH_KERNEL_LOADED
            {
                events.dumping.insert(domain.name);
            }
        }
        Ok(())
    }
}

/// Asks a guest's agent whether its file systems are frozen. `None` if the failure is libvirt's. Blocks for up to 45 s.
pub fn ask_agent(identity: &DomainIdentity) -> Option<CheckResult> {
    let mut client = Client::open(QEMU_URI, Deadline::after(AGENT_CALL_TIMEOUT)).ok()?;
    let domain = client.find(identity).ok()??;
    let began = Instant::now();
    let reply = client.agent_command(&domain, "guest-fsfreeze-status", AGENT_TIMEOUT_SECONDS);
    agent_result(reply, began.elapsed())
}

fn agent_result(reply: Result<String, CallError>, took: Duration) -> Option<CheckResult> {
    match reply {
        Ok(text) => {
            let reply: serde_json::Value = serde_json::from_str(&text).unwrap_or_default();
            Some(if reply["return"] == "frozen" { CheckResult::Frozen } else { CheckResult::Passed })
        }
        Err(CallError::Refused { code, .. }) if ERRORS_OF_AGENT.contains(&code) => Some(CheckResult::Passed),
        Err(CallError::Refused { code: ERROR_BUSY, .. }) => Some(CheckResult::Frozen),
        // libvirt has the same error at once if it has no connection to the agent. Then it has not asked the guest.
        Err(CallError::Refused { code, .. }) if ERRORS_OF_SILENT_AGENT.contains(&code) => {
            Some(if took < CALL_TIMEOUT { CheckResult::AgentStopped } else { CheckResult::Failed })
        }
        Err(_) => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_agent_that_was_asked_and_is_silent_fails() {
        let refused = |code| Err(CallError::Refused { code, text: String::new() });
        for (reply, seconds, expected) in [
            (Ok(r#"{"return":"thawed"}"#.to_owned()), 0, Some(CheckResult::Passed)),
            (Ok(r#"{"return":"frozen"}"#.to_owned()), 0, Some(CheckResult::Frozen)),
            (Ok("[".to_owned()), 0, Some(CheckResult::Passed)),
            (refused(1), 0, Some(CheckResult::Passed)),
            (refused(68), 30, Some(CheckResult::Frozen)),
            (refused(86), 5, Some(CheckResult::Failed)),
            (refused(86), 0, Some(CheckResult::AgentStopped)),
            (refused(55), 0, None),
            (Err(CallError::Silent), 45, None),
        ] {
            let shown = format!("{reply:?}");
            assert_eq!(agent_result(reply, Duration::from_secs(seconds)), expected, "{shown}");
        }
    }
}
