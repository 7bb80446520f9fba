//! `hafen quorum tune`: derives Corosync's timings from measured link latencies, and applies them on all hosts.

use std::collections::BTreeSet;

use hafen_peer::PeerAccess;
use hafen_peer::request::facts::LinkMeasure;
use hafen_system::corosync_conf::CorosyncConf;
use hafen_system::{Host, HostError};

use crate::timing::{self, Timing};
use crate::{change, measure, running};

/// The measurements, and the timings derived from them.
#[derive(Debug)]
pub struct TimingProposal {
    /// The measurement of every link, from every host.
    pub measures: Vec<LinkMeasure>,
    /// The detection time of the current configuration, in milliseconds.
    pub detection_ms_now: u64,
    /// The shortest detection time that is safe with the measured links, in milliseconds. The proposed one may be shorter.
    pub detection_ms_needed: u64,
    /// The proposed timings, or an error if the detection time is not achievable.
    pub timing: Result<Timing, HostError>,
    /// Whether corosync.conf already has these timings.
    pub in_place: bool,
}

/// Measures all links, and proposes timings for a detection time. `None` selects the default, or the shortest safe time if that
/// is longer.
///
/// # Errors
///
/// This host is not in a cluster.
pub fn propose(host: &Host, detection_ms: Option<u64>, echoes: u32) -> Result<TimingProposal, HostError> {
    let conf = host.corosync_conf()?;
    let mut here = conf.clone();
    for name in running::off(host) {
        here.remove_node(&name);
    }
    let measures = measure::measure_all(host, &host.credentials()?, &here, echoes)?;
    let now = timing::detection_ms_of(&conf);
    let needed = timing::shortest_detection_ms(conf.nodes().len(), &measures);
    let wanted = detection_ms.unwrap_or_else(|| timing::default_detection_ms(&conf).max(needed));
    let timing = timing::propose_instead_of(&conf, wanted, &measures);
    let in_place = timing.as_ref().is_ok_and(|timing| {
        let mut with = conf.clone();
        timing::apply(timing, &mut with);
        with == conf
    });
    Ok(TimingProposal { measures, detection_ms_now: now, detection_ms_needed: needed, timing, in_place })
}

/// Applies timings on all hosts, without a restart.
///
/// # Errors
///
/// A host does not answer, or Corosync rejects them.
pub fn apply(host: &Host, timing: &Timing) -> Result<(), HostError> {
    let _lock = host.lock()?;
    change::change(host, &BTreeSet::new(), |conf: &mut CorosyncConf| {
        timing::apply(timing, conf);
        Ok(())
    })?;
    Ok(())
}
