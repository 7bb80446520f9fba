//! Checks an operator's confirmation that a host is off. A wrong confirmation would start the host's resources a second time. So
//! the fence devices are queried first, and the confirmation is refused if one reports that the host has power. `proceed-without`
//! is also refused while the host list is known to be out of date.

use super::*;
use hafen_api::{ErrorCode, EventKind, Failure, FenceCheck};

/// An operator's confirmation that a host is off, while it waits to be checked.
#[derive(Debug)]
pub(super) struct ManualFenceConfirmation {
    user: Option<User>,
    body: Request,
}

impl ManualFenceConfirmation {
    fn lowers_quorum(&self) -> bool {
        matches!(self.body, Request::ProceedWithout { .. })
    }
}

/// Returns the host that a request confirms as off.
fn confirmed_host(body: &Request) -> Option<&str> {
    match body {
        Request::ConfirmOff { host, .. } | Request::ProceedWithout { host, .. } => Some(host),
        _ => None,
    }
}

/// Whether a request confirms that a host is off, and so must be checked against the fence devices.
pub(super) fn is_confirmation(body: &Request) -> bool {
    confirmed_host(body).is_some()
}

/// Returns the refusal if a device reports that the host has power.
fn contradicted(host: &str, checks: &[FenceCheck]) -> Option<Failure> {
    let check = FenceCheck::contradicting(host, checks)?;
    Some(Failure {
        kind: ErrorCode::HostOn,
        message: format!("{host} is on: the fence device {} reads it. Nothing was changed", check.device),
        hint: format!(
            "cut its power with `hafen fence now {host}`; if this host is cut off from the others, repair its network"
        ),
    })
}

impl Shell {
    /// Queries the fence devices for the confirmed host. If they cannot be queried, the confirmation is accepted unchecked.
    pub(super) fn verify_with_devices(&mut self, request: u64, user: Option<User>, body: Request) {
        let permitted = user.as_ref().map_or(Ok(()), |user| self.node.permits(user, &body));
        if let Err(failure) = permitted {
            return self.reply(request, Reply::Failed(failure));
        }
        let host = confirmed_host(&body).map(str::to_owned);
        let confirmation = ManualFenceConfirmation { user, body };
        if confirmation.lowers_quorum()
            && self.membership_watch.offers_due().is_some_and(|due| Instant::now() < due)
        {
            // The daemon has just started, and a newer host list may still arrive.
            return self.deferred.push((request, confirmation));
        }
        if !self.dispatcher.is_connected() {
            return self.accept_confirmation(request, confirmation);
        }
        match self.dispatcher.drill(&self.node, request, host.as_deref()) {
            Ok(()) => drop(self.confirmations.insert(request, confirmation)),
            // Without the check, a wrong confirmation could run a VM twice.
            Err(message) => {
                let hint = "The fence devices are checked first. Try again in a moment".to_owned();
                self.reply(request, Reply::Failed(Failure { kind: ErrorCode::Busy, message, hint }));
            }
        }
    }

    /// Accepts or refuses a confirmation, given the devices' results. Returns `checks` if the request was not a confirmation.
    pub(super) fn devices_read(&mut self, request: u64, checks: Vec<FenceCheck>) -> Option<Vec<FenceCheck>> {
        let Some(confirmation) = self.confirmations.remove(&request) else { return Some(checks) };
        if !self.askers.contains_key(&request) {
            // The client has gone without a reply, so drop its confirmation.
            return None;
        }
        let host = confirmed_host(&confirmation.body).unwrap_or_default();
        match contradicted(host, &checks) {
            Some(failure) => {
                let text = format!("the confirmation that {host} is off was refused");
                let (host, cause) = (host.to_owned(), failure.message.clone());
                self.event(EventKind::Refused, &host, text, &cause);
                self.reply(request, Reply::Failed(failure));
            }
            None => self.accept_confirmation(request, confirmation),
        }
        None
    }

    /// Returns the time at which the deferred requests are due, if there are any.
    pub(super) fn deferred_due(&self) -> Option<Instant> {
        self.membership_watch.offers_due().filter(|_| !self.deferred.is_empty())
    }

    /// Handles the deferred requests whose clients still wait.
    pub(super) fn resume_deferred(&mut self, now: Instant) {
        if self.deferred_due().is_some_and(|due| due <= now) {
            for (request, ManualFenceConfirmation { user, body }) in std::mem::take(&mut self.deferred) {
                if self.askers.contains_key(&request) {
                    self.verify_with_devices(request, user, body);
                }
            }
        }
    }

    fn accept_confirmation(&mut self, request: u64, confirmation: ManualFenceConfirmation) {
        if confirmation.lowers_quorum()
            && let Some(outdated) = self.membership_watch.outdated(&self.node.report())
        {
            let message = format!("{}. Nothing was changed", outdated.cause());
            let failure = Failure { kind: ErrorCode::OutdatedHostList, message, hint: outdated.hint() };
            return self.reply(request, Reply::Failed(failure));
        }
        let ManualFenceConfirmation { user, body } = confirmation;
        self.feed(match user {
            Some(user) => Input::ClientAs { request, user, body },
            None => Input::Client { request, body },
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(target: &str, action: &str, succeeded: bool, answer: &str) -> FenceCheck {
        FenceCheck {
            device: "ipmi".into(),
            target: Some(target.into()),
            by: "host1".into(),
            action: action.into(),
            succeeded,
            answer: answer.into(),
            took_ms: 1,
        }
    }

    #[test]
    fn only_a_device_that_reports_power_overrules_a_confirmation() {
        let on = read("Host2", "status", true, "on");
        let failure = contradicted("host2", &[read("host2", "status", true, "off"), on]).expect("refused");
        assert!(failure.message.contains("host2 is on") && failure.hint.contains("hafen fence now host2"));
        let others = [
            read("host3", "status", true, "on"),
            read("host2", "status", false, "on"),
            read("host2", "monitor", true, "on"),
            read("host2", "status", true, "off"),
        ];
        assert_eq!(contradicted("host2", &others), None);
        assert_eq!(contradicted("host2", &[]), None);
    }
}
