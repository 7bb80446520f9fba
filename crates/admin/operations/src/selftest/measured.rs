//! The times that `hafen selftest` has measured, as stored in the configuration.
//!
//! Each is a property in a set of its own, which the scheduler and older hosts ignore. It carries a digest of the settings that it
//! depended on, and counts only while they are the same. The cluster stores it under its own name, so an undo passes over it.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use hafen_analysis::budget::{TestedFailover, levels_for};
use hafen_api::{FenceOutcome, FenceRecord};
use hafen_cib::secrets::is_secret;
use hafen_cib::views::FencingDevice;
use hafen_cib::{Cib, Element, PairIds};
use serde::{Deserialize, Serialize};

use crate::tasks::TaskContext;
use crate::{DetectionTimes, Failure, GetDetectionTimes};

/// The ID of the property set, and the beginning of the names of its properties.
const SET: &str = "hafen-measured";
/// Limit of the records. A further one replaces the oldest.
const RECORDS_MAXIMUM: usize = 256;
/// The origin in the history of changes. With a colon, it would be a user's change.
const ORIGIN: &str = "the selftest";

/// The limit of what the measurements show. It follows them wherever they are listed.
pub const CAVEAT: &str = "The test VM is tiny. A large VM takes longer to start and to migrate, and no time here includes the boot of its guest.";

/// A way of fencing a host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Way {
    /// The IDs of the fence devices of one level.
    Devices(Vec<String>),
    Watchdog,
    Lease,
}

/// The durations of one check.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "kebab-case")]
pub enum Times {
    /// The start of the test VM on the host.
    Start { duration_ms: u64 },
    /// A live migration of the test VM to the host. The pause is the longest gap between its answers.
    Migration { pause_ms: u64, duration_ms: u64 },
    /// A failure of the host.
    Failover {
        way: Way,
        /// From the failure until the fencing began. `None` if that is unknown, or if the fencing was requested.
        notice_ms: Option<u64>,
        /// From the beginning of the fencing to its end.
        fence_ms: u64,
        /// From the failure until the test VM answered on another host.
        answer_ms: Option<u64>,
    },
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Measurement {
    pub host: String,
    /// The end of the check, in milliseconds since the Unix epoch.
    pub at_ms: u64,
    #[serde(flatten)]
    pub times: Times,
}

/// A measurement with the digest of its settings.
type Record = (Measurement, String);

/// Stores the measurements of checks that have passed, with the present settings. Each replaces an earlier one of the same host,
/// kind and way. Of several in one call, the slowest counts. A repeated call changes nothing.
pub fn store(context: &mut TaskContext, measurements: &[Measurement]) -> Result<(), Failure> {
    let host = context.host().to_owned();
    let cluster = context.root();
    let detection_ms = detection_ms(&cluster.read(&host, &GetDetectionTimes {}));
    let origin = cluster.origin().to_owned();
    cluster.set_origin(ORIGIN);
    let result = cluster.record(|cib| {
        add(cib, detection_ms, measurements);
        Ok(())
    });
    cluster.set_origin(origin);
    result
}

/// Returns the sum of Corosync's token and consensus timeouts, or 0 if they are unknown.
#[must_use]
pub fn detection_ms<E>(times: &Result<DetectionTimes, E>) -> u64 {
    times.as_ref().map_or(0, |times| times.token_ms.saturating_add(times.consensus_ms))
}

/// Returns the measurements whose settings are unchanged, oldest first. Those include the time from [`detection_ms`].
#[must_use]
pub fn read(cib: &Cib, detection_ms: u64) -> Vec<Measurement> {
    let counts = |(one, digest): &Record| settings_digest(cib, detection_ms, one).as_ref() == Some(digest);
    records(cib).into_iter().filter(counts).map(|(one, _)| one).collect()
}

/// Returns the measured failure of a host by the way of fencing that the cluster tries first. The time of the host's last fencing
/// replaces the measured one, if the same devices did it later.
pub(crate) fn first_failover(
    cib: &Cib,
    measurements: &[Measurement],
    fencings: &[FenceRecord],
    host: &str,
) -> Option<TestedFailover> {
    let first = match levels_for(cib, host).first() {
        Some(level) if level.iter().any(|device| device.is_watchdog()) => Way::Watchdog,
        Some(level) => Way::Devices(level.iter().map(|device| device.id().to_owned()).collect()),
        None if cib.counts_on_watchdog() => Way::Watchdog,
        None => Way::Lease,
    };
    let tested = measurements.iter().filter(|one| one.host == host).find_map(|one| match &one.times {
        // The lease runs out from the failure on, so its time means nothing without the time before it.
        Times::Failover { way: Way::Lease, notice_ms: None, .. } => None,
        Times::Failover { way, notice_ms, fence_ms, .. } if *way == first => Some(TestedFailover {
            at_ms: one.at_ms,
            notice_ms: *notice_ms,
            fence_ms: *fence_ms,
            is_repeated: false,
        }),
        _ => None,
    })?;
    let Way::Devices(ids) = &first else { return Some(tested) };
    let later = fencings.iter().rfind(|one| {
        (one.target == host && one.outcome == FenceOutcome::Succeeded && one.action != "on")
            && one.began_ms > tested.at_ms
            && !one.tried.is_empty()
            && one.tried.iter().all(|attempt| ids.contains(&attempt.device))
    });
    let later_ms = later.and_then(|one| Some(one.ended_ms?.saturating_sub(one.began_ms)));
    Some(later_ms.map_or(tested, |fence_ms| TestedFailover { fence_ms, is_repeated: true, ..tested }))
}

/// Whether this is the ID of the measurements' set, or the name of one of their properties.
pub(crate) fn is_own(name: &str) -> bool {
    name.starts_with(SET)
}

/// Removes all measurements. Other properties that have been added to their set stay.
pub(crate) fn remove_all(cib: &mut Cib) {
    let old: Vec<_> = pairs(cib).map(Element::node).collect();
    old.into_iter().for_each(|pair| cib.document_mut().remove(pair));
    if let Some(empty) = set(cib).filter(|set| set.children().next().is_none()).map(Element::node) {
        cib.document_mut().remove(empty);
    }
}

/// The change that [`store`] makes.
pub(crate) fn add(cib: &mut Cib, detection_ms: u64, measurements: &[Measurement]) {
    let before = records(cib);
    let mut all = before.clone();
    all.retain(|(one, _)| cib.configured_node(&one.host).is_some());
    let mut slowest_last: Vec<&Measurement> = measurements.iter().collect();
    slowest_last.sort_by_key(|one| one.times.total_ms());
    for new in slowest_last {
        let Some(digest) = settings_digest(cib, detection_ms, new) else { continue };
        all.retain(|(old, _)| old.property() != new.property());
        all.push((new.clone(), digest));
    }
    all.sort_by_cached_key(|record| (record.0.at_ms, value(record)));
    all.drain(..all.len().saturating_sub(RECORDS_MAXIMUM));
    if all == before {
        return;
    }
    remove_all(cib);
    let (section, ids) = (cib.section_or_new("crm_config"), PairIds { set: Some(SET), pair: None });
    for record in &all {
        cib.set_pair_at(section, ("cluster_property_set", SET), ids, &record.0.property(), |_| value(record));
    }
}

impl Times {
    fn total_ms(&self) -> u64 {
        match self {
            Self::Start { duration_ms } | Self::Migration { duration_ms, .. } => *duration_ms,
            Self::Failover { notice_ms, fence_ms, .. } => fence_ms.saturating_add(notice_ms.unwrap_or(0)),
        }
    }
}

impl Measurement {
    /// The name of its property. A later measurement with the same name replaces it.
    fn property(&self) -> String {
        let kind = match &self.times {
            Times::Start { .. } => "start".to_owned(),
            Times::Migration { .. } => "migration".to_owned(),
            Times::Failover { way: Way::Devices(ids), .. } => format!("by-{}", ids.join("-")),
            Times::Failover { way: Way::Watchdog, .. } => "watchdog".to_owned(),
            Times::Failover { way: Way::Lease, .. } => "lease".to_owned(),
        };
        format!("{SET}-{}-{kind}", self.host)
    }

    /// Describes the measurement with its date, as a sentence about its host without a full stop.
    #[must_use]
    pub fn text(&self) -> String {
        let span = |ms: u64| match ms {
            0..1000 => format!("{ms} ms"),
            _ => format!("{}.{} s", ms / 1000, ms % 1000 / 100),
        };
        let what = match &self.times {
            Times::Start { duration_ms } => format!("the test VM started here in {}", span(*duration_ms)),
            Times::Migration { pause_ms, duration_ms } => {
                format!(
                    "the test VM migrated here in {}, with a pause of {}",
                    span(*duration_ms),
                    span(*pause_ms)
                )
            }
            Times::Failover { way, notice_ms, fence_ms, answer_ms } => {
                let by = match way {
                    Way::Devices(ids) => ids.join(" and "),
                    Way::Watchdog => "its watchdog".to_owned(),
                    Way::Lease => "the lease".to_owned(),
                };
                let noticed = notice_ms.map(|ms| format!("its failure was noticed after {}, and ", span(ms)));
                let answered = answer_ms.map(|ms| format!(". The test VM answered again after {}", span(ms)));
                let (noticed, answered) = (noticed.unwrap_or_default(), answered.unwrap_or_default());
                format!("{noticed}fencing by {by} took {}{answered}", span(*fence_ms))
            }
        };
        format!("{what} ({})", crate::backups::utc(self.at_ms / 1000))
    }
}

/// Returns a digest of the settings that a measurement depends on, or `None` if its host or way is no longer configured. Secrets
/// are left out, because viewers can read the digest.
fn settings_digest(cib: &Cib, detection_ms: u64, measurement: &Measurement) -> Option<String> {
    let host = measurement.host.as_str();
    let mut settings = vec![cib.configured_node(host)?.id().to_owned()];
    if let Times::Failover { way, .. } = &measurement.times {
        let durations = |names: &[&str]| {
            Vec::from_iter(names.iter().map(|name| cib.property_timeout_ms(name).to_string()))
        };
        settings.push(detection_ms.to_string());
        settings.extend(match way {
            Way::Devices(ids) => {
                let device = |id: &String| {
                    cib.fencing_devices()
                        .find(|one| one.id() == id && one.is_enabled() && one.may_target(host))
                };
                let mut all =
                    ids.iter().map(|id| device(id).map(device_settings)).collect::<Option<Vec<_>>>()?;
                all.push(cib.property("stonith-action").unwrap_or("reboot").to_owned());
                all
            }
            Way::Watchdog if cib.counts_on_watchdog() => durations(&["stonith-watchdog-timeout"]),
            Way::Lease if cib.has_lease() => {
                durations(&["lease-timeout", "lease-margin", "watchdog-timeout"])
            }
            Way::Watchdog | Way::Lease => return None,
        });
    }
    // FNV-1a, which gives the same value in every release.
    let step = |hash: u64, byte: u8| (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3);
    Some(format!("{:016x}", settings.join("\n").bytes().fold(0xcbf2_9ce4_8422_2325, step)))
}

fn device_settings(device: FencingDevice<'_>) -> String {
    let parameters = device.resource().instance_attributes().into_iter().filter(|(name, _)| !is_secret(name));
    let mut lines: Vec<String> = parameters.map(|(name, value)| format!("{name}={value}")).collect();
    lines.sort();
    format!("{}\n{}", device.agent(), lines.join("\n"))
}

fn set(cib: &Cib) -> Option<Element<'_>> {
    cib.crm_config()?.children().find(|set| set.id() == Some(SET))
}

fn pairs(cib: &Cib) -> impl Iterator<Item = Element<'_>> {
    let all = set(cib).into_iter().flat_map(Element::children);
    all.filter(|pair| pair.attribute("name").is_some_and(is_own))
}

fn records(cib: &Cib) -> Vec<Record> {
    pairs(cib).filter_map(|pair| parse(pair.attribute("value")?)).take(RECORDS_MAXIMUM).collect()
}

fn value((Measurement { host, at_ms, times }, digest): &Record) -> String {
    let optional = |name: &str, ms: Option<u64>| ms.map_or_else(String::new, |ms| format!(" {name}={ms}"));
    let times = match times {
        Times::Start { duration_ms } => format!("kind=start duration={duration_ms}"),
        Times::Migration { pause_ms, duration_ms } => {
            format!("kind=migration duration={duration_ms} pause={pause_ms}")
        }
        Times::Failover { way, notice_ms, fence_ms, answer_ms } => {
            let way = match way {
                Way::Devices(ids) => format!("kind=devices devices={}", ids.join(",")),
                Way::Watchdog => "kind=watchdog".to_owned(),
                Way::Lease => "kind=lease".to_owned(),
            };
            format!(
                "{way}{} fence={fence_ms}{}",
                optional("notice", *notice_ms),
                optional("answer", *answer_ms)
            )
        }
    };
    format!("host={host} {times} at={at_ms} settings={digest}")
}

/// Parses a record. A duration has 32 bits, so that no sum of edited records can overflow.
fn parse(value: &str) -> Option<Record> {
    let fields: BTreeMap<&str, &str> = value.split(' ').filter_map(|field| field.split_once('=')).collect();
    let ms = |key: &str| fields.get(key)?.parse::<u32>().ok().map(u64::from);
    let failover = |way| {
        Some(Times::Failover {
            way,
            notice_ms: ms("notice"),
            fence_ms: ms("fence")?,
            answer_ms: ms("answer"),
        })
    };
    let times = match *fields.get("kind")? {
        "start" => Times::Start { duration_ms: ms("duration")? },
        "migration" => Times::Migration { pause_ms: ms("pause")?, duration_ms: ms("duration")? },
        "devices" => failover(Way::Devices(fields.get("devices")?.split(',').map(str::to_owned).collect()))?,
        "watchdog" => failover(Way::Watchdog)?,
        "lease" => failover(Way::Lease)?,
        _ => return None,
    };
    let (host, at_ms) = ((*fields.get("host")?).to_owned(), fields.get("at")?.parse().ok()?);
    Some((Measurement { host, at_ms, times }, (*fields.get("settings")?).to_owned()))
}
