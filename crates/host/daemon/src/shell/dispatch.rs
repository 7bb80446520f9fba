//! Connects the dispatcher to the node, the executor and clients. The bus is opened only once the executor is connected, because
//! a member that cannot report its resources would block all others.

use hafen_api::{ErrorCode, Failure};

use super::*;

impl Shell {
    /// Executes the dispatcher's outputs, and sends its requests. Returns false if the executor's queue has no room for all of
    /// them.
    pub(super) fn dispatch(&mut self) -> bool {
        while let Some(output) = self.dispatcher.poll_output() {
            match output {
                hafen_dispatch::Output::Node(input) => self.feed(input),
                hafen_dispatch::Output::Event { kind, subject, text, cause } => {
                    self.event(kind, &subject, text, &cause)
                }
                hafen_dispatch::Output::Drilled(request, checks) => {
                    if let Some(checks) = self.devices_read(request, checks) {
                        self.reply(request, Reply::FenceDrill { checks });
                    }
                }
            }
        }
        while let Ok(permit) = self.link.orders.try_reserve()
            && let Some((connection, request)) = self.dispatcher.poll_request()
        {
            permit.send(executor::TaggedRequest { connection, request });
        }
        !self.dispatcher.has_requests()
    }

    pub(super) fn executor_event(&mut self, event: LinkEvent) {
        self.dispatcher.handle_link(&self.node, clock::now(), event);
        self.dispatch();
        if let Some((engine, member)) = self.engine.take_if(|_| self.dispatcher.is_connected()) {
            match engine.open(member) {
                Ok(bus) => self.bus = Some(bus),
                Err(error) => self.exit = Some(format!("the bus cannot be opened: {error}")),
            }
        }
    }

    /// Disarms the watchdog before the daemon exits, if no other host relies on it. The host then stays up without the daemon.
    pub(super) async fn release_watchdog(&mut self) {
        if self.dispatcher.release_watchdog(&self.node) {
            self.dispatch();
            // Give the executor time to get the request. If it does not, the watchdog resets the host, which is safe.
            tokio::time::sleep(RELEASE_PAUSE).await;
        }
    }

    /// Tests the fence devices for a client. A real drill is an ordinary fencing, requested by the operator.
    pub(super) fn drill(&mut self, request: u64, host: Option<String>, real: bool) {
        let known = |name: &str| self.node.replica().node_by_name(name).is_some();
        let failure = match &host {
            Some(name) if !known(name) => {
                Some((ErrorCode::NotFound, format!("there is no host {name}"), "see `hafen status`"))
            }
            None if real => {
                Some((ErrorCode::Invalid, "a real drill needs a host".to_owned(), "name the host to fence"))
            }
            _ if !self.dispatcher.is_connected() => Some((
                ErrorCode::NoExecutor,
                "there is no executor to run fence agents".to_owned(),
                "try again in a moment",
            )),
            _ => None,
        };
        if let Some((kind, message, hint)) = failure {
            let failure = Failure { kind, message, hint: hint.to_owned() };
            return self.reply(request, Reply::Failed(failure));
        }
        if let (Some(host), true) = (&host, real) {
            let body = Request::Fence {
                host: host.clone(),
                action: "reboot".to_owned(),
                origin: "a fence drill".to_owned(),
            };
            return self.feed(Input::Client { request, body });
        }
        if let Err(message) = self.dispatcher.drill(&self.node, request, host.as_deref()) {
            let hint = "wait until they have ended".to_owned();
            self.reply(request, Reply::Failed(Failure { kind: ErrorCode::Busy, message, hint }));
        }
    }
}
