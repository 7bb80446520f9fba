//! `ocf:hafen:replicas`, which keeps the volumes of a `drbd` pool up, and the handlers that DRBD calls.
//!
//! When two hosts lose their replication link, each could go on writing to its own copy. So DRBD suspends I/O and calls
//! `fence-peer`, which reports the peer as outdated only if the cluster lets this host continue. Otherwise the copies would
//! diverge, and one side's writes would be lost.

use std::path::Path;

use hafen_hypervisor::outcome::{AgentError, OcfCode};
use hafen_site_config::drbd::Mirror;
use hafen_storage::drbd;
use hafen_storage::drbd::pool::Pool;
use hafen_storage::volumes::is_name;
use hafen_sys::Deadline;
use hafen_system::{Host, HostError, Paths};

use crate::bounded::within;
use crate::description::{ParameterMetadata, parameter};

/// The name under which DRBD calls its handlers.
pub(crate) const HANDLER: &str = "drbd-handler";
/// DRBD's exit status of `fence-peer` for "the peer is outdated".
const PEER_OUTDATED: i32 = 4;

pub(super) const PARAMETERS: &[ParameterMetadata] = &[
    parameter!("pool", "string", None, true, "Name of the pool", "Its volumes appear in /dev/hafen/POOL."),
    parameter!(
        "volume_group",
        "string",
        None,
        true,
        "Volume group",
        "A local volume group that both hosts have."
    ),
    parameter!(
        "hosts",
        "string",
        None,
        true,
        "The two hosts",
        "HOST=ADDRESS for each, separated by a space. They replicate between these addresses."
    ),
    parameter!(
        "sync_rate",
        "integer",
        Some("0"),
        false,
        "Limit of a sync",
        "In MiB a second. 0 is DRBD's own limit."
    ),
];

pub(crate) fn read(variable: impl Fn(&str) -> Option<String>) -> Result<Pool, AgentError> {
    let wrong = |text: &str| AgentError::new(OcfCode::Configured, text);
    let host = |word: &str| {
        word.split_once('=')
            .filter(|(name, _)| is_name(name))
            .and_then(|(name, address)| Some((name.to_owned(), address.parse().ok()?)))
    };
    let addresses = variable("OCF_RESKEY_hosts").and_then(|all| all.split_whitespace().map(host).collect());
    let sync_rate =
        variable("OCF_RESKEY_sync_rate").and_then(|rate| rate.parse().ok()).filter(|rate| *rate > 0);
    let mirror = addresses
        .map(|addresses| Mirror { addresses, sync_rate })
        .filter(|mirror| mirror.addresses.len() == 2);
    Ok(Pool {
        name: variable("OCF_RESKEY_pool")
            .filter(|name| is_name(name) && !name.contains('.'))
            .ok_or_else(|| wrong("pool must be a name without a dot"))?,
        group: super::group(&variable)?,
        mirror: mirror.ok_or_else(|| wrong("hosts must be like \"host1=10.0.1.11 host2=10.0.1.12\""))?,
    })
}

pub(super) fn act(
    action: &str,
    deadline: Deadline,
    variable: impl Fn(&str) -> Option<String>,
) -> Result<OcfCode, AgentError> {
    let (started, failed) =
        (variable("OCF_RESKEY_pool").and_then(|name| Pool::started(&name)), |error: HostError| {
            AgentError::generic(error.to_string())
        });
    match (action, started) {
        ("start", _) => {
            super::Tools::needs("drbdadm", "drbd-utils").and(read(variable))?.start().map_err(failed)?
        }
        ("stop", Some(pool)) => {
            let folder = Path::new("/dev/hafen").join(&pool.name);
            super::workers::stop_pool(&folder, deadline, || pool.stop()).map_err(failed)?;
        }
        ("monitor", None) => return Ok(OcfCode::NotRunning),
        ("monitor", Some(pool)) => return Ok(monitor(deadline, move || pool.tidy())),
        _ => {}
    }
    Ok(OcfCode::Success)
}

/// Cleans up a started pool, and succeeds in time whatever happens: a failure or a timeout would restart all its VMs.
fn monitor(deadline: Deadline, clean_up: impl FnOnce() -> Result<(), HostError> + Send + 'static) -> OcfCode {
    match within(deadline.at_most(deadline.left() / 2), clean_up) {
        Some(Ok(())) => {}
        Some(Err(error)) => eprintln!("WARNING: {error}"),
        None => eprintln!("WARNING: the clean-up of the pool takes too long. The next monitor repeats it"),
    }
    OcfCode::Success
}

/// Runs the handler `fence-peer` or `split-brain` for the resource in `DRBD_RESOURCE`, and returns the exit status.
pub(crate) fn handler(action: &str) -> i32 {
    let name = std::env::var("DRBD_RESOURCE").unwrap_or_default();
    let status = Host::this(Paths::default()).and_then(|host| match action {
        "fence-peer" => drbd::fence_peer(&host, &name).map(|may| if may { PEER_OUTDATED } else { 1 }),
        "split-brain" => drbd::note_split(&host, &name).map(|()| 0),
        _ => Err(HostError::input(format!("there is no handler '{action}'"), "")),
    });
    status.unwrap_or_else(|error| {
        eprintln!("{HANDLER}: {error}");
        1
    })
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;
    use std::time::Duration;

    use super::*;

    #[test]
    fn a_clean_up_that_hangs_or_fails_does_not_fail_the_monitor() {
        let deadline = || Deadline::after(Duration::from_millis(100));
        let (_open, silent) = mpsc::channel::<()>();
        let hangs = move || {
            let _ = silent.recv();
            Ok(())
        };
        assert_eq!(monitor(deadline(), hangs), OcfCode::Success);
        assert_eq!(monitor(deadline(), || Err(HostError::state("no daemon", ""))), OcfCode::Success);
    }
}
