//! Whether this host was switched over from Pacemaker, and whether that has ended.

use std::time::Duration;

use hafen_cib::Cib;
use hafen_client::Client;
use hafen_system::{Host, HostError, disk};

/// The cluster property that keeps both Pacemaker and Hafen from acting.
pub const MAINTENANCE: &str = "maintenance-mode";

/// Pacemaker's CIB from the start of the switch-over. It exists only on hosts that were switched over.
pub const SAVED_CIB: &str = "/etc/hafen/pacemaker-cib.xml";

/// A marker that exists until maintenance mode ends for the first time.
pub const UNFINISHED: &str = "/etc/hafen/switch-over-unfinished";

/// Timeout for a daemon's reply.
pub const TIMEOUT: Duration = Duration::from_secs(60);

/// Whether this host was switched over, and the cluster has been in maintenance mode ever since. The daemon polls this.
pub fn is_unfinished(host: &Host) -> bool {
    let marker = host.paths.at(UNFINISHED);
    if marker.exists() && in_maintenance(host).is_ok_and(|is_on| !is_on) {
        // If this fails, the next call retries.
        let _ = disk::remove(&marker);
    }
    marker.exists()
}

pub fn in_maintenance(host: &Host) -> Result<bool, HostError> {
    let asked =
        Client::connect(&host.paths.daemon_socket(), TIMEOUT).and_then(|mut client| client.cib(false));
    let xml = asked.map_err(|error| HostError::unreachable(error.to_string(), ""))?;
    Ok(parse(&xml)?.property_boolean(MAINTENANCE))
}

/// Fails on a host that was not switched over.
pub fn must_have_begun(host: &Host) -> Result<(), HostError> {
    if host.paths.at(SAVED_CIB).exists() {
        return Ok(());
    }
    Err(HostError::state(
        format!("{} was not switched over from Pacemaker", host.name),
        "See 'hafen switch-over --help'",
    ))
}

/// Returns Pacemaker's saved CIB, which is sent to each further host.
pub fn saved_cib(host: &Host) -> Result<String, HostError> {
    must_have_begun(host)?;
    Ok(disk::read_text_optional(&host.paths.at(SAVED_CIB))?.unwrap_or_default())
}

pub fn parse(xml: &str) -> Result<Cib, HostError> {
    Cib::parse(xml).map_err(|error| HostError::state(format!("the CIB cannot be read: {error}"), ""))
}
