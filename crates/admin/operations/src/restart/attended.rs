//! Restarts a resource and its dependents: through its target role, or on one host through a ban. Whatever happens, the setting
//! that stopped the resource is reverted, or the failure to revert it is reported.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use hafen_api::{ErrorCode, OperationName, StatusReport};
use hafen_cib::Cib;
use hafen_cib::views::{NO_RULES, Pairs};
use hafen_client::{Client, ClientError};
use hafen_scheduler::{Action, ActionKind, ResourceStatus, resource_statuses};

use super::{is_active, subject};
use crate::cluster::now;
use crate::{
    Cluster, Failure, Move, MoveOptions, ResourceLookup, ResourceValue, ValueChange, ValueKind, clear_moves,
    hosts, resource_element,
};

/// The polling interval.
const LOOK_INTERVAL: Duration = Duration::from_millis(250);
/// Limit of consecutive polls that find the cluster settled without the awaited result. Then the restart gives up.
const IDLE_LOOKS: u32 = 8;
/// How long the daemon may be unreachable, for example while it restarts.
const ABSENCE_MAXIMUM: Duration = Duration::from_secs(30);

const TARGET_ROLE: &str = "target-role";

/// The options of a restart.
#[derive(Debug, Clone, Copy)]
pub struct Restart<'a> {
    pub resource: &'a str,
    /// The host on which the resource must be running. Of a clone, only the instance there is restarted.
    pub host: Option<&'a str>,
    /// Timeout for the whole restart.
    pub limit: Duration,
}

/// A progress report of a restart.
#[derive(Debug)]
pub enum RestartProgress<'a> {
    /// The target role was set to this value, or deleted: the resource stops, or may start again.
    Role(&'a ValueChange, Option<&'a str>),
    /// These resources are being stopped.
    Stopping(&'a [String]),
    /// These resources are being started again.
    Starting(&'a [String]),
    /// The restart is waiting for this.
    WaitingFor(&'a str),
}

/// The caller's side of a restart: it reconnects, shows progress, and can cancel.
pub trait RestartObserver {
    /// Opens a new connection to the cluster, since the daemon may have restarted.
    fn connect(&mut self) -> Result<Client, ClientError>;

    /// Receives a progress report.
    fn on_progress(&mut self, step: &RestartProgress<'_>);

    /// Waits for `time`, and returns whether the user wants to cancel. A cancelled restart first reverts its changes.
    fn pause(&mut self, time: Duration) -> bool;

    /// Called when reverting begins. An earlier request to cancel must not cancel the reverting too.
    fn on_rollback(&mut self);
}

/// The setting that stops a resource.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum StopSetting {
    /// The target role of this resource. The map holds the previous target roles of the resource, its parents and its children,
    /// by id.
    Role(String, BTreeMap<String, String>),
    /// A ban from this host.
    Ban(String),
}

/// The error of a restart.
#[derive(Debug)]
pub struct RestartError {
    /// The original error. `None` if only reverting failed.
    pub cause: Option<RestartErrorCause>,
    /// Whether the setting that stopped the resource was reverted.
    pub restored: RollbackOutcome,
}

/// The reason why a restart failed.
#[derive(Debug)]
pub enum RestartErrorCause {
    /// The resource does not run, or not on the given host.
    NotActive,
    /// The resource is unmanaged.
    Unmanaged,
    /// The cluster has refused something, or does not answer.
    Failed(Failure),
    TimedOut,
    /// The number of resources that have not reached the expected state, and the cluster's reasons by resource.
    Remaining(usize, Vec<(String, String)>),
    /// The user cancelled the restart.
    Ended,
}

impl From<Failure> for RestartErrorCause {
    fn from(failure: Failure) -> Self {
        Self::Failed(failure)
    }
}

/// The outcome of reverting the setting that stopped a resource.
#[derive(Debug)]
pub enum RollbackOutcome {
    /// There was nothing to revert.
    Untouched,
    /// The setting was reverted, so the resource starts again.
    TakenBack,
    /// The setting is still in effect, because reverting it failed.
    Left(StopSetting, Failure),
}

impl From<RestartErrorCause> for Box<RestartError> {
    fn from(cause: RestartErrorCause) -> Self {
        Self::new(RestartError { cause: Some(cause), restored: RollbackOutcome::Untouched })
    }
}

impl From<Failure> for Box<RestartError> {
    fn from(failure: Failure) -> Self {
        RestartErrorCause::Failed(failure).into()
    }
}

impl Cluster {
    /// Stops a resource and its dependents, lets them start again, and waits for that.
    pub fn restart(
        &mut self,
        restart: &Restart<'_>,
        observer: &mut dyn RestartObserver,
    ) -> Result<(), Box<RestartError>> {
        let deadline = Instant::now() + restart.limit;
        let (cib, named) = self.named(restart.resource)?;
        let resource = named.resource()?;
        restart.host.map_or(Ok(()), |host| hosts::known(&cib, host))?;
        let is_running = match restart.host {
            Some(host) => runs_on(&named, host),
            None => !named.active().is_empty() || is_active(&named.all, &resource.id),
        };
        if !is_running {
            return Err(RestartErrorCause::NotActive.into());
        }
        if resource.is_unmanaged {
            return Err(RestartErrorCause::Unmanaged.into());
        }
        self.running()?;
        let mut run = Run { cluster: self, named: &named, deadline, observer };
        match restart.host {
            Some(host) if named.within_clone().is_some() => run.by_ban(host),
            _ => run.by_role(&cib),
        }
    }

    /// Switches to a new connection to the same cluster.
    fn reconnect(&mut self, client: Client) {
        if let Some(own) = self.client() {
            *own = client;
        }
    }
}

/// A restart in progress.
struct Run<'a> {
    cluster: &'a mut Cluster,
    named: &'a ResourceLookup,
    deadline: Instant,
    observer: &'a mut dyn RestartObserver,
}

fn target_role(named: &ResourceLookup) -> ResourceValue<'_> {
    ResourceValue::new(&named.name, ValueKind::Meta, TARGET_ROLE)
}

/// Whether the named resource, or a part of it, runs on a host.
fn runs_on(named: &ResourceLookup, host: &str) -> bool {
    let mut parts = named.all.iter().filter(|part| belongs(&named.all, part, &named.name));
    named.active().iter().any(|(at, _)| *at == host)
        || parts.any(|part| part.hosts.iter().any(|at| at == host))
}

impl Run<'_> {
    fn by_role(&mut self, cib: &Cib) -> Result<(), Box<RestartError>> {
        let outer = subject(self.named)?;
        let name = if outer.is_bundle { self.named.name.clone() } else { outer.name.clone() };
        let before = active(&self.named.all, |_| true);
        let stop = StopSetting::Role(name.clone(), roles(cib, &name));
        let mut stops = Vec::new();
        let stopped = self.stop_by_role(&before, &name, &mut stops);
        self.take_back(stop, stopped)?;
        self.observer.on_progress(&RestartProgress::Starting(&stops));
        self.until(|all| {
            // A failed resource may be active, but does not count as started.
            let running = active(all, |part| !part.has_failed);
            stops.iter().filter(|stop| !running.contains(*stop)).cloned().collect()
        })?;
        Ok(())
    }

    fn stop_by_role(
        &mut self,
        before: &BTreeSet<String>,
        name: &str,
        stops: &mut Vec<String>,
    ) -> Result<(), RestartErrorCause> {
        let change = self.cluster.set_value(&target_role(self.named), "stopped")?;
        self.observer.on_progress(&RestartProgress::Role(&change, Some("stopped")));
        let mut planned = self.cluster.cib(true)?;
        hafen_cib::upgrade::upgrade(&mut planned);
        *stops = stopping(&planned, before, name);
        self.observer.on_progress(&RestartProgress::Stopping(stops));
        self.until(|all| {
            let running = active(all, |_| true);
            stops.iter().filter(|stop| running.contains(*stop)).cloned().collect()
        })
    }

    /// Restarts the instance of a clone on one host.
    fn by_ban(&mut self, host: &str) -> Result<(), Box<RestartError>> {
        let name = &self.named.name;
        let count = |all: &[ResourceStatus], counts: &dyn Fn(&ResourceStatus) -> usize| -> usize {
            all.iter().filter(|part| part.is_primitive && belongs(all, part, name)).map(counts).sum()
        };
        let before = count(&self.named.all, &|part| part.hosts.len());
        let left = |is_done: bool| if is_done { Vec::new() } else { vec![name.clone()] };
        let ban = Move::away(self.named, Some(host), &MoveOptions::default())?;
        let banned = self.cluster.make_move(&ban).map_err(RestartErrorCause::from);
        let stopped = banned.and_then(|()| {
            let here = |part: &ResourceStatus| part.hosts.iter().filter(|at| *at == host).count();
            self.until(|all| left(count(all, &here) == 0))
        });
        self.take_back(StopSetting::Ban(host.to_owned()), stopped)?;
        // The instance may have started on another host meanwhile.
        let healthy = |part: &ResourceStatus| if part.has_failed { 0 } else { part.hosts.len() };
        self.until(|all| left(count(all, &healthy) >= before))?;
        Ok(())
    }

    /// Reverts the setting that stopped the resource, whether or not the stop succeeded.
    fn take_back(
        &mut self,
        stop: StopSetting,
        stopped: Result<(), RestartErrorCause>,
    ) -> Result<(), Box<RestartError>> {
        self.observer.on_rollback();
        let began = Instant::now();
        let why = loop {
            // Reconnect, since the daemon of the old connection may be gone.
            let connected = self.observer.connect().map(|client| self.cluster.reconnect(client));
            match connected.map_err(Failure::from).and_then(|()| self.undo(&stop)) {
                Ok(is_changed) => {
                    let restored =
                        if is_changed { RollbackOutcome::TakenBack } else { RollbackOutcome::Untouched };
                    return stopped.map_err(|cause| Box::new(RestartError { cause: Some(cause), restored }));
                }
                Err(failure) if began.elapsed() >= ABSENCE_MAXIMUM || !is_passing(&failure) => break failure,
                Err(failure) if self.observer.pause(LOOK_INTERVAL) => break failure,
                Err(_) => {}
            }
        };
        Err(Box::new(RestartError { cause: stopped.err(), restored: RollbackOutcome::Left(stop, why) }))
    }

    /// Reverts a stop, and returns whether there was anything to revert.
    fn undo(&mut self, stop: &StopSetting) -> Result<bool, Failure> {
        let (name, before) = match stop {
            StopSetting::Role(name, before) => (name, before),
            StopSetting::Ban(host) => return lift_ban(self.cluster, self.named, host),
        };
        if roles(&self.cluster.cib(false)?, name) == *before {
            return Ok(false);
        }
        let (named, own) = (self.named, before.get(name).map(String::as_str));
        let value = target_role(named);
        let change = self.cluster.change_unasked(|cib| {
            let change = match own {
                Some(role) => value.set(named, cib, role),
                None => value.delete(named, cib),
            }?;
            // Members may have had roles of their own.
            let present = roles(cib, name);
            for (id, role) in before.iter().filter(|(id, role)| present.get(*id) != Some(*role)) {
                let (sets, set) = (ValueKind::Meta.sets(), format!("{id}-{}", ValueKind::Meta.sets()));
                if let Some(node) = resource_element(cib, id).map(|element| element.node()) {
                    cib.set_pair(node, sets, &set, TARGET_ROLE, role);
                }
            }
            Ok::<_, Failure>(change)
        })?;
        self.observer.on_progress(&RestartProgress::Role(&change, own));
        Ok(true)
    }

    /// Waits until `left` returns no resources, and the cluster has settled.
    fn until(&mut self, left: impl Fn(&[ResourceStatus]) -> Vec<String>) -> Result<(), RestartErrorCause> {
        let (mut is_connected, mut idle, mut heard) = (true, 0, Instant::now());
        loop {
            match self.refresh(&mut is_connected) {
                Ok((all, status)) => {
                    heard = Instant::now();
                    let remaining = left(&all);
                    let awaited = status.waiting_for.clone().unwrap_or_else(|| remaining.join(", "));
                    self.observer.on_progress(&RestartProgress::WaitingFor(&awaited));
                    let is_settled = status.waiting_for.is_none() && status.coordinator.is_some();
                    if remaining.is_empty() && is_settled {
                        return Ok(());
                    }
                    idle = if is_settled { idle + 1 } else { 0 };
                    let is_late = Instant::now() >= self.deadline;
                    if remaining.is_empty() && is_late {
                        return Err(RestartErrorCause::TimedOut);
                    }
                    if idle > IDLE_LOOKS || is_late {
                        return Err(incomplete(&remaining, &all, &status));
                    }
                }
                // Tolerate errors for a while: the daemon may be restarting.
                Err(failure) if heard.elapsed() >= ABSENCE_MAXIMUM || !is_passing(&failure) => {
                    return Err(failure.into());
                }
                Err(_) => {
                    is_connected = false;
                    self.observer.on_progress(&RestartProgress::WaitingFor(
                        "the host's daemon, which does not answer",
                    ));
                }
            }
            if self.observer.pause(LOOK_INTERVAL) {
                return Err(RestartErrorCause::Ended);
            }
        }
    }

    /// Fetches the resources and the status, after reconnecting if necessary.
    fn refresh(&mut self, is_connected: &mut bool) -> Result<(Vec<ResourceStatus>, StatusReport), Failure> {
        if !*is_connected {
            let client = self.observer.connect()?;
            self.cluster.reconnect(client);
            *is_connected = true;
        }
        let cib = self.cluster.cib(true)?;
        Ok((resource_statuses(&cib, now()), self.cluster.running()?.status()?))
    }
}

/// Returns the error for resources that have not reached the expected state, with the cluster's reasons.
fn incomplete(remaining: &[String], all: &[ResourceStatus], status: &StatusReport) -> RestartErrorCause {
    let parts = all.iter().filter(|part| remaining.iter().any(|name| belongs(all, part, name)));
    let ids: BTreeSet<&str> = parts.flat_map(|part| [part.id.as_str(), part.history.as_str()]).collect();
    let reports = status.resources.iter().filter(|report| ids.contains(report.id.as_str()));
    let reasons = reports.filter(|report| !report.reason.is_empty());
    let reasons = reasons.map(|report| (report.id.clone(), report.reason.clone()));
    RestartErrorCause::Remaining(remaining.len(), reasons.collect())
}

/// Whether a retry may succeed: the daemon is unreachable or busy, and has not refused the request.
fn is_passing(failure: &Failure) -> bool {
    const LASTING: [ErrorCode; 6] = [
        ErrorCode::Permission,
        ErrorCode::NoQuorum,
        ErrorCode::NotFound,
        ErrorCode::Exists,
        ErrorCode::Invalid,
        ErrorCode::Version,
    ];
    match failure {
        Failure::Daemon(error) => !LASTING.contains(&error.kind()),
        Failure::Overtaken => true,
        _ => false,
    }
}

/// Returns the target roles that are set directly on a resource, its parents and its children.
fn roles(cib: &Cib, name: &str) -> BTreeMap<String, String> {
    let Some(element) = resource_element(cib, name) else { return BTreeMap::new() };
    let outer = std::iter::successors(element.parent(), |parent| parent.parent());
    let family = outer.take_while(|parent| parent.name() != "resources").chain([element]);
    let ids = family.chain(element.descendants()).filter_map(|one| one.id());
    let role = |id| {
        let element = resource_element(cib, id)?;
        Pairs::of(element, ValueKind::Meta.sets(), None, NO_RULES).get(TARGET_ROLE)
    };
    ids.filter_map(|id| Some((id.to_owned(), role(id)?.to_owned()))).collect()
}

/// Returns the active primitives that satisfy `counts`. Instances appear under the name of their clone.
fn active(all: &[ResourceStatus], counts: impl Fn(&ResourceStatus) -> bool) -> BTreeSet<String> {
    let active = all.iter().filter(|part| part.is_primitive && !part.hosts.is_empty() && counts(part));
    active.map(|part| shown(all, part).to_owned()).collect()
}

/// Whether a part is the resource with this name, or inside it.
fn belongs(all: &[ResourceStatus], part: &ResourceStatus, name: &str) -> bool {
    let mut outer = std::iter::successors(Some(part), |part| part.parent.and_then(|parent| all.get(parent)));
    outer.any(|part| part.id == name || part.name == name)
}

/// Returns the name of a part, or of the clone that contains it. The parts of a bundle keep their names, since they stop
/// independently.
fn shown<'a>(all: &'a [ResourceStatus], part: &'a ResourceStatus) -> &'a str {
    let mut at = part;
    while let Some(parent) = at.parent.and_then(|parent| all.get(parent)) {
        at = parent;
        if at.is_clone && !at.is_bundle {
            return &at.name;
        }
    }
    &part.name
}

/// Returns the running resources that are planned to stop, in the order of the configuration.
fn stopping(cib: &Cib, running: &BTreeSet<String>, own: &str) -> Vec<String> {
    let all = resource_statuses(cib, now());
    let plan = hafen_scheduler::schedule(cib, now());
    let stops: BTreeSet<&str> = plan.actions.iter().filter_map(stopped).collect();
    let mut names: Vec<String> = Vec::new();
    for part in all.iter().filter(|part| part.is_primitive) {
        let name = shown(&all, part);
        let stops = stops.contains(part.history.as_str()) || name == own;
        if stops && running.contains(name) && !names.iter().any(|known| known == name) {
            names.push(name.to_owned());
        }
    }
    names
}

fn stopped(action: &Action) -> Option<&str> {
    match &action.kind {
        ActionKind::Resource { resource, task, .. } if *task == OperationName::Stop => {
            Some(resource.id.as_str())
        }
        _ => None,
    }
}

/// Removes the ban from a host, and returns whether there was one.
fn lift_ban(cluster: &mut Cluster, named: &ResourceLookup, host: &str) -> Result<bool, Failure> {
    // The user may have named an instance (`ping:0`), but the ban uses the name without its number.
    let name = &named.resource()?.name;
    let clear = |cib: &mut Cib| Ok::<_, Failure>(clear_moves(cib, name, Some(host), None));
    Ok(!cluster.change_unasked(clear)?.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// An instance may be named by its number. Its ban uses the name without the number.
    #[test]
    fn the_ban_that_stops_an_instance_is_taken_back() {
        let cib = Cib::parse(
            r#"<cib admin_epoch="0" epoch="1" num_updates="0"><configuration><crm_config/>
            <nodes><node id="1" uname="host1"/><node id="2" uname="host2"/></nodes>
            <resources><clone id="pings"><primitive id="ping" class="ocf" provider="hafen" type="ping"/></clone></resources>
            <constraints/></configuration><status/></cib>"#,
        );
        let mut cluster = Cluster::of_draft(cib.expect("a CIB"));
        for name in ["ping:0", "ping", "pings"] {
            let (_, named) = cluster.named(name).expect("a draft");
            let ban = Move::away(&named, Some("host1"), &MoveOptions::default()).expect(name);
            cluster.make_move(&ban).expect("a draft");
            assert!(lift_ban(&mut cluster, &named, "host1").expect("a draft"), "{name}");
            let left = cluster.cib(false).expect("a draft");
            assert_eq!(left.constraints().expect("the section").children().count(), 0, "{name}");
        }
    }
}
