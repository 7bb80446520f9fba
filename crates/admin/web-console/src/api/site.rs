//! Routes for the hosts' networks and storage, and for the site file. The local daemon has the work done as root.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use hafen_operations::tasks::{self, OnConflict, Until};
use hafen_operations::{
    ApplySite, BeginSiteApply, Call, Cluster, Failure, GetSiteApplyOutput, HasOwnSetup, InitSite, PlanSite,
    PlanSummary, PrintedOutput, SitePlan, SiteRequest,
};
use hafen_site_apply::{GetSiteOverview, SiteOverview};
use hafen_site_config::{Site, SiteFacts};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::checks::Finding;
use crate::access::User;
use crate::answers::{ApiError, RefusalCode};
use crate::outcome::fingerprint;
use crate::server::Console;

/// The networks and storage of the hosts.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct SiteView {
    hosts: Vec<SiteHost>,
    /// Drift from the stored site file, and risks.
    findings: Vec<Finding>,
}

/// The interfaces and LUNs of one host.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct SiteHost {
    name: String,
    interfaces: Vec<InterfaceView>,
    luns: Vec<LunView>,
}

/// A card, bond, VLAN or bridge.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct InterfaceView {
    name: String,
    /// The kernel's link type. Empty for a physical card.
    kind: String,
    is_up: bool,
    has_carrier: bool,
    /// The bond or bridge that it is a port of.
    master: Option<String>,
    mtu: u32,
    addresses: Vec<String>,
}

/// A disk of a SAN.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct LunView {
    /// Its multipath device, or else its WWID.
    name: String,
    mib: u64,
    paths: usize,
    working_paths: usize,
}

/// A site file.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct SiteFile {
    text: String,
    /// False if no file is stored. The text then describes the hosts' present setup.
    is_stored: bool,
}

/// A site file to plan or apply.
#[derive(Debug, Deserialize, ToSchema)]
#[schema(as = SiteWish)]
pub(crate) struct SiteFileRequest {
    text: String,
    /// The LUNs whose content may be destroyed.
    #[serde(default)]
    erase: Vec<String>,
    /// Whether lines that were written by hand may be lost.
    #[serde(default)]
    overwrite: bool,
    /// The `seen` of the plan. It is needed to apply the file.
    seen: Option<String>,
}

/// The output of `hafen site plan` or `apply`.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct SiteOutput {
    text: String,
    /// `null` while the command runs.
    succeeded: Option<bool>,
    seen: String,
    /// A plan as data: `effect`, `warnings`, `steps`, `changes_resources`, `needs_erase`, `needs_overwrite` and `details`.
    #[schema(value_type = Option<Object>)]
    summary: Option<PlanSummary>,
}

impl From<PrintedOutput> for SiteOutput {
    fn from(PrintedOutput { text, succeeded }: PrintedOutput) -> Self {
        Self { seen: fingerprint(&text), text, succeeded, summary: None }
    }
}

impl SiteFileRequest {
    fn order(self, origin: &str) -> SiteRequest {
        SiteRequest {
            text: self.text,
            erase: self.erase,
            overwrite: self.overwrite,
            origin: origin.to_owned(),
            confirmed: None,
        }
    }
}

/// Calls a method of the host that this console runs on.
pub(crate) fn here<C: Call>(cluster: &mut Cluster, call: &C) -> Result<C::Reply, Failure> {
    let host = cluster.running()?.status()?.host;
    cluster.call(&host, call)
}

/// Like [`here`], for a method that needs the host's own files and networks. Where it has none, the refusal has the code
/// `not-available`.
pub(crate) fn on_own_host<C: Call>(cluster: &mut Cluster, call: &C) -> Result<C::Reply, ApiError> {
    here(cluster, call).map_err(|failure| {
        let lacks_setup =
            matches!(failure, Failure::Machine(_)) && matches!(here(cluster, &HasOwnSetup {}), Ok(false));
        let refused = ApiError::from(failure);
        if lacks_setup { ApiError { kind: RefusalCode::NotAvailable, ..refused } } else { refused }
    })
}

fn host(facts: SiteFacts) -> SiteHost {
    // Omit the interfaces of VMs, which come and go.
    let is_of_guest =
        |name: &str| ["vnet", "vif", "tap", "macvtap"].iter().any(|start| name.starts_with(start));
    let links = facts
        .links
        .into_iter()
        .filter(|(name, link)| name != "lo" && !(is_of_guest(name) && link.addresses.is_empty()));
    let interfaces = links.map(|(name, link)| InterfaceView {
        addresses: link.addresses.iter().chain(&link.leased).map(ToString::to_string).collect(),
        name,
        kind: link.kind,
        is_up: link.is_up,
        has_carrier: link.has_carrier,
        master: link.master,
        mtu: link.mtu,
    });
    let luns = facts.disks.into_iter().filter(|(_, disk)| disk.target.is_some() || disk.map.is_some());
    let luns = luns.map(|(wwid, disk)| LunView {
        working_paths: disk.live_paths(),
        paths: disk.paths.len(),
        mib: disk.mib,
        name: disk.map.unwrap_or(wwid),
    });
    SiteHost { name: facts.host, interfaces: interfaces.collect(), luns: luns.collect() }
}

/// Returns the interfaces and LUNs of all hosts, and their drift from the site file.
#[utoipa::path(get, path = "/api/v1/site", responses((status = 200, body = SiteView), (status = 403, body = ApiError)))]
pub(crate) async fn site(
    State(console): State<Arc<Console>>,
    user: User,
) -> Result<Json<SiteView>, ApiError> {
    let mut found: SiteOverview =
        console.work(&user, |cluster| on_own_host(cluster, &GetSiteOverview {})).await?;
    found.hosts.sort_by(|one, other| one.host.cmp(&other.host));
    let findings =
        found.findings.into_iter().map(|(is_error, what, fix)| Finding::of_site(is_error, what, fix));
    Ok(Json(SiteView { hosts: found.hosts.into_iter().map(host).collect(), findings: findings.collect() }))
}

/// Returns the stored site file, or one generated from the hosts' present setup.
#[utoipa::path(get, path = "/api/v1/site/file", responses((status = 200, body = SiteFile), (status = 403, body = ApiError)))]
pub(crate) async fn file(
    State(console): State<Arc<Console>>,
    user: User,
) -> Result<Json<SiteFile>, ApiError> {
    let found = console.work(&user, |cluster| {
        if let Some(site) = Site::stored(&cluster.cib(false)?).map_err(Failure::Unreadable)? {
            return Ok(SiteFile { text: site.text, is_stored: true });
        }
        match on_own_host(cluster, &InitSite {})? {
            PrintedOutput { text, succeeded: Some(true) } => Ok(SiteFile { text, is_stored: false }),
            PrintedOutput { text, .. } => Err(Failure::Silent(text).into()),
        }
    });
    found.await.map(Json)
}

/// Returns the changes that a site file would make, or its errors.
#[utoipa::path(post, path = "/api/v1/site/plan", operation_id = "plan_site", request_body = SiteFileRequest,
    responses((status = 200, body = SiteOutput), (status = 403, body = ApiError)))]
pub(crate) async fn plan(
    State(console): State<Arc<Console>>,
    user: User,
    Json(request): Json<SiteFileRequest>,
) -> Result<Json<SiteOutput>, ApiError> {
    let SitePlan { printed, summary } =
        console.work(&user, |cluster| Ok(here(cluster, &PlanSite { site: request.order("") })?)).await?;
    Ok(Json(SiteOutput { summary: Some(summary), ..printed.into() }))
}

/// Starts applying a site file, if its plan still matches `seen`. The work continues if the console stops.
#[utoipa::path(post, path = "/api/v1/site/apply", operation_id = "apply_site", request_body = SiteFileRequest,
    responses((status = 200, body = SiteOutput), (status = 409, body = ApiError)))]
pub(crate) async fn apply(
    State(console): State<Arc<Console>>,
    user: User,
    Json(mut request): Json<SiteFileRequest>,
) -> Result<Json<SiteOutput>, ApiError> {
    let who = user.clone();
    let begun = console.work(&user, move |cluster| {
        let (seen, order) = (request.seen.take(), request.order(cluster.origin()));
        let SitePlan { printed, summary } = here(cluster, &PlanSite { site: order.clone() })?;
        let plan = SiteOutput::from(printed);
        if seen != Some(plan.seen) || plan.succeeded != Some(true) {
            return Err(ApiError::preview_outdated());
        }
        let erased: String = order.erase.iter().map(|lun| format!(", erasing {lun}")).collect();
        who.note(format_args!("applies the site file{erased}"));
        let status = cluster.running()?.status().map_err(Failure::from)?;
        if !status.runs_tasks || !status.quorate {
            return Ok(here(cluster, &BeginSiteApply { site: order })?);
        }
        let interrupts_hosts = summary.steps.iter().any(|step| !step.interruptions.is_empty());
        let task = cluster
            .submit(&ApplySite { host: status.host, site: order, interrupts_hosts }, OnConflict::Refuse)?;
        // Until its process has started, `progress` would return the previous apply.
        let task = cluster.wait_task(task.id, Until::Committed, |_| {})?;
        if task.is_committed { Ok(()) } else { Ok(tasks::outcome(&task)?) }
    });
    begun.await.map(|()| Json(PrintedOutput::default().into()))
}

/// Returns the output of the last apply that was started on this host, or `null`.
#[utoipa::path(get, path = "/api/v1/site/apply", responses((status = 200, body = Option<SiteOutput>), (status = 403, body = ApiError)))]
pub(crate) async fn progress(
    State(console): State<Arc<Console>>,
    user: User,
) -> Result<Json<Option<SiteOutput>>, ApiError> {
    let printed: Option<PrintedOutput> =
        console.work(&user, |cluster| Ok(here(cluster, &GetSiteApplyOutput {})?)).await?;
    Ok(Json(printed.map(Into::into)))
}
