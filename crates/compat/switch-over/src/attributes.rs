//! Carries transient node attributes over to Hafen: promotion scores, connectivity, fail counts. Pacemaker discards them when it
//! stops. Without them, resources would move after the switch-over.

use std::thread;
use std::time::{Duration, Instant};

use hafen_api::{AttributeMode, Request};
use hafen_cib::Cib;
use hafen_client::{Client, ClientError, Waiting};
use hafen_membership::switch_over_state::TIMEOUT;
use hafen_system::{Host, HostError};

/// Attributes that are commands to Pacemaker, and are not carried over. Neither are its internal ones, which begin with `#`.
const ORDERS: [&str; 2] = ["shutdown", "terminate"];
/// Pause between retries while the daemon joins the cluster.
const PAUSE: Duration = Duration::from_millis(200);

/// Sets the transient attributes that this host had in Pacemaker's CIB.
pub(super) fn carry_over(host: &Host, saved: &Cib) -> Result<(), HostError> {
    let end = Instant::now() + TIMEOUT;
    let _waiting = Waiting::new("this host's daemon to take the node attributes over");
    while let Err(error) = set_missing(host, saved) {
        if Instant::now() >= end {
            let what = format!("the node attributes cannot be set: {error}");
            return Err(HostError::unreachable(what, "Run this command again"));
        }
        thread::sleep(PAUSE);
    }
    Ok(())
}

/// Sets only the missing attributes. A value that an agent has set meanwhile is newer.
fn set_missing(host: &Host, saved: &Cib) -> Result<(), ClientError> {
    let of_host = |cib: &Cib| -> Vec<(String, String)> {
        let pairs = cib.node_state(&host.name).and_then(|state| state.transient_attributes());
        pairs
            .iter()
            .flat_map(|pairs| pairs.iter())
            .map(|(name, value)| (name.to_owned(), value.to_owned()))
            .collect()
    };
    let mut client = Client::connect(&host.paths.daemon_socket(), TIMEOUT)?;
    let present = Cib::parse(&client.cib(true)?).map(|cib| of_host(&cib)).unwrap_or_default();
    for (name, value) in of_host(saved) {
        if name.starts_with('#')
            || ORDERS.contains(&name.as_str())
            || present.iter().any(|(set, _)| *set == name)
        {
            continue;
        }
        let (value, mode) = (Some(value), AttributeMode::default());
        client.done(Request::SetAttribute { host: None, name, value, dampen_ms: None, mode })?;
    }
    Ok(())
}
