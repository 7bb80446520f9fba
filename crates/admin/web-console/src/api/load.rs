//! Routes for the charts of load. The hosts keep the history, and each request merges what they have.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use axum::Json;
use axum::extract::{Path, Query, State};
use hafen_api::{ErrorCode, StatusReport};
use hafen_load_history::{Cell, Chart, LoadReply, Metric, ReadLoad, SeriesId, Span, copy_holders};
use hafen_operations::{Cluster, Failure};
use hafen_vm_config::WatchedVm;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::access::User;
use crate::answers::ApiError;
use crate::live::now_ms;
use crate::locked;
use crate::server::Console;

/// A chart is drawn without the hosts that have not answered in this time.
const READ_TIMEOUT: Duration = Duration::from_secs(2);
/// The number of hosts that are asked for the series of the cluster, or of a host that is a member.
const HOLDERS_ASKED: usize = 3;
/// Limit of the VMs whose series are remembered.
const KNOWN_SERIES_MAXIMUM: usize = 64;

/// The load of a VM, a host or the cluster. All curves have one value for each step.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct LoadChart {
    /// The beginning of the first step: that of the span, or of a shorter history.
    from_ms: u64,
    /// A history that is shorter than the span can have finer steps.
    step_ms: u64,
    /// The time of the first sample, or `null` if there is none.
    since_ms: Option<u64>,
    now_ms: u64,
    /// Of one core for a VM, and otherwise of all cores.
    cpu_percent: LoadCurve,
    /// The host's memory that a VM occupies, or the memory that is not available on the hosts.
    memory_bytes: LoadCurve,
    /// Not for VMs.
    memory_total_bytes: LoadCurve,
    /// In bytes per second, like the following curves. The cluster has none of them.
    disk_read: LoadCurve,
    disk_written: LoadCurve,
    network_received: LoadCurve,
    network_sent: LoadCurve,
    /// For a VM, the hosts on which it ran, the oldest first.
    hosts: Vec<LoadPeriod>,
    /// Hosts that may have more of this history, but have not answered.
    silent: Vec<String>,
    /// Hosts whose release keeps no history.
    unsupported: Vec<String>,
    /// Hosts that cannot store all of their history, usually for lack of disk space.
    not_storing: Vec<String>,
}

/// One figure over time. `null` means that it was not measured. The lists are empty if it never was in this span.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct LoadCurve {
    average: Vec<Option<f32>>,
    maximum: Vec<Option<f32>>,
    /// The last sample, if it is recent.
    present: Option<f32>,
}

/// A time in which a VM ran on one host.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct LoadPeriod {
    host: String,
    from_ms: u64,
    to_ms: u64,
}

#[derive(Debug, Deserialize)]
pub(crate) struct SpanQuery {
    #[serde(default)]
    span: Span,
}

/// The series of the VMs that were last charted, each by user, version of the configuration and name. Finding one takes the whole
/// configuration, and an open page asks again every few seconds.
#[derive(Default)]
pub(crate) struct KnownSeries(Mutex<VecDeque<([String; 3], SeriesId)>>);

impl KnownSeries {
    fn of(&self, cluster: &mut Cluster, user: &str, version: &str, vm: &str) -> Result<SeriesId, Failure> {
        // The last number of a version also counts changes of the status.
        let key = [user, version.rsplit_once('.').map_or("", |(epochs, _)| epochs), vm].map(str::to_owned);
        if let Some((_, series)) = locked(&self.0).iter().find(|(known, _)| *known == key) {
            return Ok(*series);
        }
        let found = WatchedVm::all(&cluster.cib(false)?).into_iter().find(|one| one.id == vm);
        let series = found.map_or_else(|| SeriesId::of_vm_name(vm), |vm| SeriesId::of_vm(&vm));
        let mut known = locked(&self.0);
        known.push_front((key, series));
        known.truncate(KNOWN_SERIES_MAXIMUM);
        Ok(series)
    }
}

/// The replies of the hosts that were asked.
#[derive(Default)]
struct Replies {
    answered: Vec<(String, LoadReply)>,
    silent: Vec<String>,
    unsupported: Vec<String>,
}

impl Replies {
    fn ask(&mut self, cluster: &mut Cluster, hosts: Vec<String>, call: &ReadLoad) -> Result<Chart, Failure> {
        let replies = cluster.read_all_within(&hosts, call, READ_TIMEOUT)?;
        for (host, reply) in hosts.into_iter().zip(replies) {
            match reply {
                Ok(reply) => self.answered.push((host, reply)),
                Err(Failure::Daemon(error)) if error.kind() == ErrorCode::Permission => {
                    return Err(error.into());
                }
                Err(Failure::Unsupported { .. }) => self.unsupported.push(host),
                Err(_) => self.silent.push(host),
            }
        }
        Ok(Chart::merge(call, self.answered.iter().map(|(_, reply)| reply)))
    }
}

/// Reads a series from these hosts. One that is much shorter than the span is read again in finer steps.
fn read(
    cluster: &mut Cluster,
    hosts: Vec<String>,
    series: SeriesId,
    span: Span,
) -> Result<LoadChart, Failure> {
    let now_ms = now_ms();
    let (now, mut replies) = (u32::try_from(now_ms / 1000).unwrap_or(u32::MAX), Replies::default());
    let mut chart = replies.ask(cluster, hosts, &ReadLoad { series, span, now })?;
    let incomplete = replies.answered.iter().filter(|(_, reply)| reply.is_incomplete);
    let not_storing = incomplete.map(|(host, _)| host.clone()).collect();
    let finer = chart.since.map_or(span, |since| span.shortest_for(since, now));
    if finer != span {
        let holders = replies.answered.drain(..).filter(|(_, reply)| !reply.measured.is_empty());
        let holders = holders.map(|(host, _)| host).collect();
        chart = replies.ask(cluster, holders, &ReadLoad { series, span: finer, now })?;
    }
    let ms = |seconds: u32| u64::from(seconds) * 1000;
    let periods = chart.periods.iter().map(|period| LoadPeriod {
        host: period.host.clone(),
        from_ms: ms(period.from),
        to_ms: ms(period.to),
    });
    Ok(LoadChart {
        from_ms: ms(chart.from),
        step_ms: ms(chart.span.step_seconds()),
        since_ms: chart.since.map(ms),
        now_ms,
        cpu_percent: curve(&chart, Metric::Cpu),
        memory_bytes: curve(&chart, Metric::Memory),
        memory_total_bytes: curve(&chart, Metric::MemoryTotal),
        disk_read: curve(&chart, Metric::DiskRead),
        disk_written: curve(&chart, Metric::DiskWritten),
        network_received: curve(&chart, Metric::Received),
        network_sent: curve(&chart, Metric::Sent),
        hosts: periods.collect(),
        silent: replies.silent,
        unsupported: replies.unsupported,
        not_storing,
    })
}

fn curve(chart: &Chart, metric: Metric) -> LoadCurve {
    let mut cells: Vec<Option<Cell>> = chart.rows.iter().map(|row| row.as_ref()?.cell(metric)).collect();
    if cells.iter().all(Option::is_none) {
        cells.clear();
    }
    LoadCurve {
        average: cells.iter().map(|cell| cell.map(|cell| cell.average)).collect(),
        maximum: cells.iter().map(|cell| cell.map(|cell| cell.maximum)).collect(),
        present: chart.present.and_then(|row| row.cell(metric)).map(|cell| cell.average),
    }
}

/// Returns up to `limit` members: `first` if it is one, then the holders of its copy. Always includes the console's own host if there
/// is no other, so that the daemon checks the user's right.
fn members(status: &StatusReport, first: &str, limit: usize) -> Vec<String> {
    let members = || status.hosts.iter().filter(|host| host.is_member()).map(|host| host.name.as_str());
    let ordered = members().filter(|host| *host == first).chain(copy_holders(first, members()));
    let hosts: Vec<String> = ordered.take(limit).map(str::to_owned).collect();
    if hosts.is_empty() { vec![status.host.clone()] } else { hosts }
}

fn status(cluster: &mut Cluster) -> Result<StatusReport, Failure> {
    Ok(cluster.running()?.brief_status()?)
}

/// The history of the cluster's CPU and memory: the sums over its members, while it had quorum.
#[utoipa::path(get, path = "/api/v1/load/cluster", params(("span" = Option<String>, Query, description = "`hour`, `day`, `week` or `year`")),
    responses((status = 200, body = LoadChart)))]
pub(crate) async fn cluster_load(
    State(console): State<Arc<Console>>,
    user: User,
    Query(SpanQuery { span }): Query<SpanQuery>,
) -> Result<Json<LoadChart>, ApiError> {
    let chart = console.work(&user, move |cluster| {
        let status = status(cluster)?;
        let chart =
            read(cluster, members(&status, &status.host, HOLDERS_ASKED), SeriesId::of_cluster(), span)?;
        Ok(LoadChart { hosts: Vec::new(), ..chart })
    });
    chart.await.map(Json)
}

/// The history of a host's load. For a host that is down, it comes from the copy on another.
#[utoipa::path(get, path = "/api/v1/hosts/{host}/load",
    params(("host" = String, Path), ("span" = Option<String>, Query, description = "`hour`, `day`, `week` or `year`")),
    responses((status = 200, body = LoadChart), (status = 404, body = ApiError)))]
pub(crate) async fn host_load(
    State(console): State<Arc<Console>>,
    user: User,
    Path(host): Path<String>,
    Query(SpanQuery { span }): Query<SpanQuery>,
) -> Result<Json<LoadChart>, ApiError> {
    let chart = console.work(&user, move |cluster| {
        let status = status(cluster)?;
        let is_member = status.hosts.iter().find(|one| one.name == host).map(|one| one.is_member());
        let limit = if is_member == Some(false) { usize::MAX } else { HOLDERS_ASKED };
        let chart = read(cluster, members(&status, &host, limit), SeriesId::of_host(&host), span)?;
        // Only now, because the read has checked the user's right.
        is_member.ok_or(Failure::NoSuchHost(host))?;
        Ok(LoadChart { hosts: Vec::new(), ..chart })
    });
    chart.await.map(Json)
}

/// The history of a VM's load, on all hosts where it ran.
#[utoipa::path(get, path = "/api/v1/resources/{id}/load",
    params(("id" = String, Path), ("span" = Option<String>, Query, description = "`hour`, `day`, `week` or `year`")),
    responses((status = 200, body = LoadChart), (status = 404, body = ApiError)))]
pub(crate) async fn vm_load(
    State(console): State<Arc<Console>>,
    user: User,
    Path(id): Path<String>,
    Query(SpanQuery { span }): Query<SpanQuery>,
) -> Result<Json<LoadChart>, ApiError> {
    let (shared, name) = (Arc::clone(&console), user.name.clone());
    let chart = console.work(&user, move |cluster| {
        // An instance of a clone is named `ID:NUMBER`.
        let primitive = |id: &str| id.split(':').next().unwrap_or_default().to_owned();
        let (status, vm) = (status(cluster)?, primitive(&id));
        let series = shared.series.of(cluster, &name, &status.version, &vm)?;
        let resource = status.resources.iter().find(|one| primitive(&one.id) == vm);
        // Its present host is asked first, in case the time does not suffice for all.
        let first = resource.and_then(|one| one.hosts.first()).unwrap_or(&status.host);
        let chart = read(cluster, members(&status, first, usize::MAX), series, span)?;
        // Only now, because the read has checked the user's right.
        resource.ok_or(Failure::NoSuchResource(id))?;
        Ok(chart)
    });
    chart.await.map(Json)
}

#[cfg(test)]
mod tests {
    use hafen_api::HostReport;

    use super::*;

    #[test]
    fn only_members_are_asked_and_the_holder_of_the_copy_comes_first() {
        let host = |(name, state): (&str, &str)| HostReport {
            name: name.to_owned(),
            state: state.into(),
            ..HostReport::default()
        };
        let states = [("a", "online"), ("b", "offline"), ("c", "standby"), ("d", "online"), ("e", "online")];
        let mut status =
            StatusReport { host: "a".to_owned(), hosts: states.map(host).into(), ..StatusReport::default() };
        assert_eq!(members(&status, "d", HOLDERS_ASKED), ["d", "e", "a"]);
        assert_eq!(members(&status, "b", usize::MAX), ["c", "d", "e", "a"]);
        status.hosts.clear();
        assert_eq!(members(&status, "d", HOLDERS_ASKED), ["a"]);
    }
}
