//! Transient node attributes, which Pacemaker forgets when it stops: promotion scores, connectivity, fail counts. Without them
//! resources would move.

use std::thread;
use std::time::{Duration, Instant};

use hafen_cib::Cib;
use hafen_client::{Client, ClientError, Waiting};
use hafen_protocol::client::{AttributeMode, Request};

use super::TIMEOUT;
use crate::{Host, SetupError};

/// These are orders to Pacemaker, not facts about a host. Names that begin with `#` are its own, too.
const ORDERS: [&str; 2] = ["shutdown", "terminate"];
/// Between two tries while the daemon joins the others.
const PAUSE: Duration = Duration::from_millis(200);

/// Gives this host the attributes that it had in Pacemaker's CIB.
pub(super) fn carry_over(host: &Host, saved: &Cib) -> Result<(), SetupError> {
    let end = Instant::now() + TIMEOUT;
    let _waiting = Waiting::new("this host's daemon to take the node attributes over");
    while let Err(error) = set_missing(host, saved) {
        if Instant::now() >= end {
            let what = format!("the node attributes cannot be set: {error}");
            return Err(SetupError::unreachable(what, "Run this command again"));
        }
        thread::sleep(PAUSE);
    }
    Ok(())
}

/// What an agent has set meanwhile is newer, and stays.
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
