//! Reads the lease's settings from a configuration.

use hafen_cib::Cib;
use hafen_cib::views::LeaseActivation;
use hafen_lease::{Key, Settings, Timings};

/// Returns the lease's timings on a host whose watchdog has the configured timeout.
pub fn lease_timings(cib: &Cib) -> Timings {
    let configured = Timings {
        lease_ms: cib.property_duration_ms("lease-timeout"),
        margin_ms: cib.property_duration_ms("lease-margin"),
        watchdog_ms: cib.property_duration_ms("watchdog-timeout"),
    };
    configured.effective(None)
}

/// Returns the settings with which the hosts take their leases, or `None` if they need none.
pub fn lease_settings(cib: &Cib) -> Option<Settings> {
    let (activation, counts) = match cib.lease_activation()? {
        LeaseActivation::Starting(number) => (number, false),
        LeaseActivation::Active(number)
        | LeaseActivation::Degraded(number)
        | LeaseActivation::Recovering(number) => (number, true),
        LeaseActivation::Suspended => return None,
    };
    let (path, secret) = cib.lease_identity()?;
    Some(Settings {
        path: path.to_owned(),
        key: Key::parse(secret)?,
        activation,
        timings: lease_timings(cib),
        counts,
    })
}
