//! Queries all hosts of a lab for their status, VMs and events, and waits for the cluster to settle.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use hafen_api::{Event, StatusReport};

use crate::heartbeat::History;
use crate::{Lab, LabError, guests};

/// Timeout for a daemon's reply.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);
/// Polling interval.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// Time for which the state must stay unchanged to count as settled.
const CALM: Duration = Duration::from_millis(500);

/// The hosts of each resource.
type Placements = Vec<(String, Vec<String>)>;

/// The host and the last reported boot ID of each VM.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct VmStates(pub(crate) BTreeMap<String, (String, String)>);

/// Milliseconds since the Unix epoch.
pub(crate) fn wall_ms() -> u64 {
    let wall = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    u64::try_from(wall.as_millis()).unwrap_or(u64::MAX)
}

/// Returns the status of each host that replies.
pub(crate) fn statuses(lab: &Lab) -> BTreeMap<String, StatusReport> {
    let hosts = lab.spec().hosts.iter().map(|host| host.name.clone());
    hosts
        .filter_map(|host| {
            let report = lab.client(&host, ANSWER_TIMEOUT).ok()?.status().ok()?;
            Some((host, report))
        })
        .collect()
}

/// Returns the status from a host that has quorum.
pub(crate) fn quorate_status(lab: &Lab) -> Result<StatusReport, LabError> {
    let found = statuses(lab).into_values().find(|report| report.quorate);
    found.ok_or_else(|| LabError::State("no host answers that has quorum".to_owned()))
}

/// Returns the events of all hosts since `wall_ms`, sorted by time. All hosts share the machine's clock.
pub(crate) fn events_since(lab: &Lab, wall_ms: u64) -> Vec<Event> {
    let mut all = Vec::new();
    for host in &lab.spec().hosts {
        let Ok(client) = lab.client(&host.name, ANSWER_TIMEOUT) else { continue };
        let Ok(stream) = client.events(None, false) else { continue };
        all.extend(stream.map_while(Result::ok).filter(|event| event.wall_ms >= wall_ms));
    }
    all.sort_by_key(|event| event.wall_ms);
    all
}

/// Waits until the cluster has settled and every guest sends heartbeats. On timeout, the error names the unmet condition.
pub(crate) fn settle(lab: &Lab, limit: Duration) -> Result<VmStates, String> {
    settle_among(lab, None, limit)
}

/// Like [`settle`], but with `Some`, only the given hosts are expected to be members.
pub(crate) fn settle_among(
    lab: &Lab,
    members: Option<&[String]>,
    limit: Duration,
) -> Result<VmStates, String> {
    let deadline = Instant::now() + limit;
    let mut calm_since: Option<(Instant, Placements)> = None;
    let mut missing;
    loop {
        match unsettled(lab, members) {
            Err(what) => {
                missing = what;
                calm_since = None;
            }
            Ok(places) => match &calm_since {
                Some((since, before)) if *before == places => {
                    if since.elapsed() >= CALM {
                        break;
                    }
                    missing = "calm".to_owned();
                }
                _ => {
                    missing = "calm".to_owned();
                    calm_since = Some((Instant::now(), places));
                }
            },
        }
        if Instant::now() > deadline {
            return Err(missing);
        }
        std::thread::sleep(POLL_INTERVAL);
    }
    heard(lab, deadline)?;
    vm_states(lab)
}

/// Returns the hosts of each resource if all members agree that the cluster has settled. Otherwise the error names the unmet
/// condition.
fn unsettled(lab: &Lab, members: Option<&[String]>) -> Result<Placements, String> {
    let expected = match members {
        Some(members) => members.to_vec(),
        None => expected_hosts(lab).map_err(|error| error.to_string())?,
    };
    let statuses = statuses(lab);
    let mut places = Vec::new();
    for host in &expected {
        let report = statuses.get(host).ok_or_else(|| format!("{host} does not answer"))?;
        if !report.quorate {
            return Err(format!("{host} has no quorum"));
        }
        if let Some(what) = &report.waiting_for {
            return Err(format!("{host} waits for {what}"));
        }
        let away = |name: &String| !report.hosts.iter().any(|one| one.name == *name && one.is_member());
        if let Some(name) = expected.iter().find(|name| away(name)) {
            return Err(format!("{host} does not see {name} as a member"));
        }
        let resources = report.resources.iter().map(|one| (one.id.clone(), one.hosts.clone()));
        let seen: Vec<_> = resources.collect();
        for vm in guests::names(lab.spec()) {
            let resource = report.resources.iter().find(|one| one.id == vm);
            match resource.map(|one| (&one.state, one.hosts.len())) {
                Some((hafen_api::ResourceState::Running, 1)) => {}
                other => return Err(format!("{vm} is not running on one host but {other:?}")),
            }
        }
        if !places.is_empty() && places != seen {
            return Err("the hosts differ in where resources are".to_owned());
        }
        places = seen;
    }
    if places.is_empty() && expected.is_empty() { Err("no host is on".to_owned()) } else { Ok(places) }
}

/// Returns the hosts that are on and not cut off.
fn expected_hosts(lab: &Lab) -> Result<Vec<String>, LabError> {
    let power = lab.power().list()?;
    let on: BTreeSet<&str> = power.iter().filter(|host| host.on).map(|host| host.host.as_str()).collect();
    let hosts = lab.spec().hosts.iter().filter(|host| on.contains(host.name.as_str()));
    let mut expected = Vec::new();
    for host in hosts {
        if !lab.is_cut_off(&host.name)? {
            expected.push(host.name.clone());
        }
    }
    Ok(expected)
}

/// Waits until each guest's counter has grown by two. A single heartbeat may have been in transit when the guest died.
fn heard(lab: &Lab, deadline: Instant) -> Result<(), String> {
    let names = guests::names(lab.spec());
    let count = |vm: &str| History::read(lab.layout(), vm).map(|history| history.count());
    let counts: Result<Vec<u64>, LabError> = names.iter().map(|vm| count(vm)).collect();
    let counts = counts.map_err(|error| error.to_string())?;
    for (vm, before) in names.iter().zip(counts) {
        while count(vm).map_err(|error| error.to_string())? < before + 2 {
            if Instant::now() > deadline {
                return Err(format!("{vm} says nothing"));
            }
            std::thread::sleep(POLL_INTERVAL);
        }
    }
    Ok(())
}

/// Returns the host and the boot ID of each VM.
pub(crate) fn vm_states(lab: &Lab) -> Result<VmStates, String> {
    let report = quorate_status(lab).map_err(|error| error.to_string())?;
    let mut vm_states = VmStates::default();
    for vm in guests::names(lab.spec()) {
        let resource = report.resources.iter().find(|one| one.id == vm);
        let host = resource.and_then(|one| one.hosts.first()).cloned().unwrap_or_default();
        let history = History::read(lab.layout(), &vm).map_err(|error| error.to_string())?;
        vm_states.0.insert(vm, (host, history.boot().unwrap_or_default().to_owned()));
    }
    Ok(vm_states)
}

/// Returns the evidence that any VM ran twice at once.
pub(crate) fn doubles(lab: &Lab) -> Vec<String> {
    let mut found = Vec::new();
    for vm in guests::names(lab.spec()) {
        match History::read(lab.layout(), &vm) {
            Ok(history) => found.extend(history.doubles().into_iter().map(|what| format!("{vm}: {what}"))),
            Err(error) => found.push(format!("{vm}: {error}")),
        }
    }
    found
}
