//! Alert targets ([`Target`]), and the decision of which messages to send when ([`Notifier`]). This module does no I/O.

mod causes;
mod ledger;
mod message;
mod notifier;
mod outbox;
mod target;
#[cfg(test)]
mod tests;
mod tracker;

pub use causes::Signal;
pub use ledger::{LEDGER_ATTRIBUTE, Ledger};
pub use message::{Alert, Message, Severity, Status};
pub use notifier::{Input, Notifier, Output, Role, Saved, Scope};
pub use target::{Configured, Mail, Smtp, Target, Tls, Transport, Webhook, configured};
