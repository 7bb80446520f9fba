//! Routes that read from the hosts themselves: hardware, versions, health and migrations in progress. Any viewer may use them.

use std::sync::Arc;

use axum::Json;
use axum::extract::{Path, State};
use hafen_api::{HostReport, StatusReport};
use hafen_check::Level;
use hafen_check::details::{self, HealthItem, HostDetails, ReadClock, ReadDetails, ReadSoftware, Software};
use hafen_operations::migrations::ListTransfers;
use hafen_operations::{Cluster, Failure};
use serde::Serialize;
use utoipa::ToSchema;

use crate::access::User;
use crate::answers::ApiError;
use crate::live::now_ms;
use crate::server::Console;

/// A host's versions. One that is not installed or cannot be determined is `null`.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct HostSoftware {
    /// The release of the running daemon.
    hafen: String,
    system: Option<String>,
    kernel: Option<String>,
    corosync: Option<String>,
    libvirt: Option<String>,
    qemu: Option<String>,
    xen: Option<String>,
    /// Whether an update has asked for a reboot.
    needs_reboot: bool,
}

/// A host's hardware, versions and health.
#[derive(Debug, Default, Serialize, ToSchema)]
#[schema(as = HostDetails)]
pub(crate) struct HostDetailsView {
    /// Why the host reports nothing. The other fields are empty then.
    unavailable: Option<String>,
    software: Option<HostSoftware>,
    model: Option<String>,
    cpu_model: Option<String>,
    cpu_threads: Option<u64>,
    /// The address on each cluster link.
    addresses: Vec<String>,
    /// Whether the other hosts have quorum without this one. `null` if that is unknown.
    is_spare: Option<bool>,
    health: Vec<HealthLine>,
}

#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct HealthLine {
    /// `ok`, `warning` or `error`; `advice` for an unknown state, or an optional part that is not in use.
    #[schema(value_type = String)]
    level: Level,
    name: String,
    text: String,
}

/// The versions of one host.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct HostVersions {
    host: String,
    software: Option<HostSoftware>,
    /// Why `software` is `null`.
    unavailable: Option<String>,
}

/// A live migration in progress.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct HostTransfer {
    vm: String,
    /// The share of its memory that has arrived.
    percent: u64,
}

impl From<Software> for HostSoftware {
    fn from(software: Software) -> Self {
        let Software { hafen, system, kernel, corosync, libvirt, qemu, xen, needs_reboot } = software;
        Self { hafen, system, kernel, corosync, libvirt, qemu, xen, needs_reboot }
    }
}

impl From<HostDetails> for HostDetailsView {
    fn from(details: HostDetails) -> Self {
        let line = |HealthItem { level, name, text }| HealthLine { level, name, text };
        Self {
            unavailable: None,
            software: Some(details.software.into()),
            model: details.model,
            cpu_model: details.cpu_model,
            cpu_threads: Some(details.cpu_threads).filter(|threads| *threads > 0),
            addresses: details.addresses,
            is_spare: details.is_spare,
            health: details.health.into_iter().map(line).collect(),
        }
    }
}

fn reader_status(cluster: &mut Cluster) -> Result<StatusReport, Failure> {
    cluster.check_reader()?;
    Ok(cluster.running()?.brief_status()?)
}

pub(super) fn named<'s>(status: &'s StatusReport, host: &str) -> Result<&'s HostReport, Failure> {
    status.hosts.iter().find(|one| one.name == host).ok_or_else(|| Failure::NoSuchHost(host.to_owned()))
}

fn absent(host: &str) -> String {
    format!("{host} is not connected to the cluster")
}

fn unanswered(host: &str, failure: &Failure) -> String {
    match failure {
        Failure::Unsupported { .. } => {
            format!("{host} has an earlier release of Hafen, which does not report this")
        }
        Failure::Machine(text) => text.clone(),
        _ => format!("{host} did not answer"),
    }
}

/// Compares a host's clock with that of the console's host, or that one with another member's.
fn clock(cluster: &mut Cluster, status: &StatusReport, host: &str) -> Option<HealthItem> {
    let (asked, compared_with) = if host == status.host {
        let other = status.hosts.iter().find(|other| other.is_member() && other.name != host)?;
        (other.name.as_str(), &other.name)
    } else {
        (host, &status.host)
    };
    let before_ms = now_ms();
    Some(match cluster.read(asked, &ReadClock {}) {
        Ok(there_ms) => details::clock(compared_with, there_ms, (before_ms, now_ms())),
        Err(failure) => HealthItem::new(
            Level::Advice,
            "Clock",
            format!("Not compared, because {}", unanswered(asked, &failure)),
        ),
    })
}

/// Returns a host's hardware, versions and health.
#[utoipa::path(get, path = "/api/v1/hosts/{host}/details", operation_id = "get_host_details", params(("host" = String, Path)),
    responses((status = 200, body = HostDetailsView), (status = 404, body = ApiError)))]
pub(crate) async fn show(
    State(console): State<Arc<Console>>,
    user: User,
    Path(host): Path<String>,
) -> Result<Json<HostDetailsView>, ApiError> {
    let found = console.work(&user, move |cluster| {
        let status = reader_status(cluster)?;
        let reply = match named(&status, &host)?.is_member() {
            true => cluster.read(&host, &ReadDetails {}).map_err(|failure| unanswered(&host, &failure)),
            false => Err(absent(&host)),
        };
        Ok(match reply {
            Ok(mut found) => {
                found.health.extend(clock(cluster, &status, &host));
                found.into()
            }
            Err(why) => HostDetailsView { unavailable: Some(why), ..HostDetailsView::default() },
        })
    });
    found.await.map(Json)
}

/// Returns the versions of all hosts.
#[utoipa::path(get, path = "/api/v1/versions", operation_id = "list_host_versions", responses((status = 200, body = [HostVersions])))]
pub(crate) async fn versions(
    State(console): State<Arc<Console>>,
    user: User,
) -> Result<Json<Vec<HostVersions>>, ApiError> {
    let found = console.work(&user, |cluster| {
        let status = reader_status(cluster)?;
        let members = status.hosts.iter().filter(|host| host.is_member());
        let members: Vec<String> = members.map(|host| host.name.clone()).collect();
        let mut replies = cluster.read_all(&members, &ReadSoftware {})?.into_iter();
        let row = |host: &HostReport| {
            let (software, unavailable) = match if host.is_member() { replies.next() } else { None } {
                Some(Ok(software)) => (Some(software.into()), None),
                Some(Err(failure)) => (None, Some(unanswered(&host.name, &failure))),
                None => (None, Some(absent(&host.name))),
            };
            HostVersions { host: host.name.clone(), software, unavailable }
        };
        Ok(status.hosts.iter().map(row).collect())
    });
    found.await.map(Json)
}

/// Returns the live migrations from a host, as far as its hypervisor reports their progress.
#[utoipa::path(get, path = "/api/v1/hosts/{host}/transfers", operation_id = "list_host_transfers", params(("host" = String, Path)),
    responses((status = 200, body = [HostTransfer]), (status = 404, body = ApiError)))]
pub(crate) async fn transfers(
    State(console): State<Arc<Console>>,
    user: User,
    Path(host): Path<String>,
) -> Result<Json<Vec<HostTransfer>>, ApiError> {
    let found = console.work(&user, move |cluster| {
        if !named(&reader_status(cluster)?, &host)?.is_member() {
            return Ok(Vec::new());
        }
        let all = cluster.read(&host, &ListTransfers {}).unwrap_or_default().into_iter();
        let measured = all.filter_map(|(vm, report)| {
            let arrived = report.total_bytes.saturating_sub(report.remaining_bytes);
            Some(HostTransfer { vm, percent: arrived.saturating_mul(100).checked_div(report.total_bytes)? })
        });
        Ok(measured.collect())
    });
    found.await.map(Json)
}
