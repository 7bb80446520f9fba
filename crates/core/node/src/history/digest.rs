//! Digests of an operation's parameters, by which the scheduler detects changed parameters.

use std::collections::BTreeMap;

use hafen_protocol::message::Execute;
use hafen_scheduler::bundles::EXTERNAL_ADDRESS;
use hafen_scheduler::parameters_digest;

/// Returns the digest of all parameters of an operation. The timeout of a recurring operation counts as a parameter.
#[must_use]
pub fn operation_digest(order: &Execute) -> String {
    let mut parameters = order.parameters.clone();
    parameters.remove(EXTERNAL_ADDRESS);
    if order.interval_ms > 0 {
        parameters.insert("CRM_meta_timeout".to_owned(), order.timeout_ms.to_string());
    }
    parameters_digest(&parameters)
}

/// The digest of those parameters whose change forces a restart.
#[must_use]
pub fn restart_digest(order: &Execute, names: &[String]) -> String {
    let chosen = order.parameters.iter().filter(|(name, _)| names.contains(name));
    let chosen: BTreeMap<String, String> =
        chosen.map(|(name, value)| (name.clone(), value.clone())).collect();
    parameters_digest(&chosen)
}
