//! Drives the watch of this host's guests, which runs in a helper process, and publishes its report.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use hafen_check::warnings::PAUSED_VMS;
use hafen_cib::values::parse_boolean;
use hafen_health::StorageState;
use hafen_health::guest::{
    ATTRIBUTE, Context, GuestCheck, GuestReport, Monitoring, OnFailure, REPORTED_MAXIMUM, Storage, Verdict,
};
use hafen_node::Node;
use hafen_node::replica::HostState;
use hafen_operations::guest_health::{WatchGuests, hypervisor_of, monitoring_of, report_in};
use hafen_operations::load::HostSession;
use hafen_operations::{Failure, TransientChange};
use hafen_vm_config::DEFINITION;
use hafen_vm_definition::Hypervisor;
use tokio::sync::mpsc;
use tokio::time::Instant;

use crate::config::DaemonConfig;
use crate::vm_watch::Task;

const INTERVAL: Duration = Duration::from_secs(2);

/// The helper's last report. `None` if its last round has failed, or before its first.
type Latest = Arc<Mutex<Option<GuestReport>>>;

/// The configured facts of a VM.
struct Configured {
    hypervisor: Hypervisor,
    settings: Monitoring,
    is_managed: bool,
    /// Only then are its disks known.
    has_definition: bool,
}

pub(crate) struct GuestWatch {
    pub(crate) due: Instant,
    /// The VMs that are to be restarted. Their monitors report that, so they should run at once.
    pub(crate) failed: mpsc::Receiver<String>,
    socket: PathBuf,
    /// The configuration's digest, and its VMs by resource.
    vms: (String, BTreeMap<String, Configured>),
    /// Takes a round only while the thread waits for one, so that no round has old inputs.
    rounds: SyncSender<WatchGuests>,
    latest: Latest,
    /// Whether the last round had VMs. The helper then needs another, to end.
    had_vms: bool,
    publisher: Task<()>,
}

/// Returns the VMs whose verdict has just become a restart. Otherwise an ignored failure would cause a monitor in every round.
fn new_restarts(before: Option<&GuestReport>, report: &GuestReport) -> Vec<String> {
    let new = report.troubles.iter().filter(|(vm, trouble)| {
        trouble.verdict == Verdict::Restart
            && before.and_then(|before| before.troubles.get(*vm)) != Some(*trouble)
    });
    new.map(|(vm, _)| vm.clone()).collect()
}

/// Passes each round to the helper. That runs while the host has VMs, or resets to report.
fn serve(
    rounds: &Receiver<WatchGuests>,
    latest: &Latest,
    failed: &mpsc::Sender<String>,
    open: impl Fn() -> Result<HostSession, Failure>,
) {
    let (mut session, mut has_warned) = (None, false);
    for round in rounds {
        let result = session.take().map_or_else(&open, Ok).and_then(|mut opened| {
            let reply = opened.ask(&round);
            let is_needed = match &reply {
                Ok(report) => !(report.is_empty() && round.vms.is_empty()),
                // After the method's own error, the helper still works.
                Err(failure) => matches!(failure, Failure::Machine(_)),
            };
            session = is_needed.then_some(opened);
            reply
        });
        if let (Err(error), false) = (&result, has_warned) {
            tracing::warn!("cannot watch the guests: {error}");
        }
        has_warned = result.is_err();
        let mut last = latest.lock().unwrap_or_else(PoisonError::into_inner);
        for vm in result.iter().flat_map(|report| new_restarts(last.as_ref(), report)) {
            // If the queue is full, the monitor runs at its usual time.
            let _ = failed.try_send(vm);
        }
        *last = result.ok();
    }
}

fn storage_of(node: &Node, id: &str, vm: &Configured) -> Storage {
    let is_ok =
        |name: &String| node.own_health().storage.get(name).is_some_and(|one| one.state == StorageState::Ok);
    match node.health_inventory().vms.get(id) {
        _ if node.has_storage_trouble(id) => Storage::Trouble,
        Some(needs) if vm.has_definition && needs.storage.iter().all(is_ok) => Storage::Good,
        _ => Storage::Unknown,
    }
}

fn has_network_trouble(node: &Node, id: &str) -> bool {
    let mut bridges = node.health_inventory().vms.get(id).into_iter().flat_map(|needs| &needs.bridges);
    bridges.any(|name| node.own_health().bridges.get(name).is_some_and(|one| one.state.is_fault()))
}

/// Returns the settings that apply while a host has an older release. They restart only what that release restarts too.
fn restricted(settings: &Monitoring) -> Monitoring {
    let on_failure = settings.on_failure.filter(|action| *action == OnFailure::Report);
    Monitoring { on_failure, check: GuestCheck::None, ..*settings }
}

impl GuestWatch {
    pub(crate) fn start(config: &DaemonConfig) -> Self {
        // Without VMs, no helper would remove an earlier daemon's warnings. The helper repeats those that still apply.
        let _ = std::fs::remove_file(config.run_dir.join(PAUSED_VMS));
        let ((rounds, queue), latest) = (sync_channel(0), Latest::default());
        let (socket, host, shared) = (config.socket(), config.host.clone(), Arc::clone(&latest));
        let (failures, failed) = mpsc::channel(REPORTED_MAXIMUM);
        let work = move || serve(&queue, &shared, &failures, || HostSession::open(&socket, &host));
        if let Err(error) = std::thread::Builder::new().name("guest watch".to_owned()).spawn(work) {
            tracing::warn!("cannot watch the guests: {error}");
        }
        Self {
            due: Instant::now(),
            failed,
            socket: config.socket(),
            vms: Default::default(),
            rounds,
            latest,
            had_vms: false,
            publisher: Task::idle(),
        }
    }

    /// Begins a round if one is due, and publishes the last report. Never blocks.
    pub(crate) fn poll(&mut self, node: &Node, now: Instant) {
        if now < self.due {
            return;
        }
        self.due = now + INTERVAL;
        let own = node.replica().hosts.get(&node.me().host);
        let Some(own) = own.filter(|record| *record.state() == HostState::Member) else { return };
        self.read_configuration(node);
        let (vms, published) = (self.contexts(node).unwrap_or_default(), report_in(&own.status.attributes));
        let latest = self.latest.lock().unwrap_or_else(PoisonError::into_inner).clone();
        let has_vms = !vms.is_empty();
        let is_needed = has_vms || self.had_vms || !latest.as_ref().unwrap_or(&published).is_empty();
        if is_needed && self.rounds.try_send(WatchGuests { vms }).is_ok() {
            self.had_vms = has_vms;
        }
        // Whatever the result, the attribute shows whether the report has arrived.
        self.publisher.result();
        if let Some(report) = latest.filter(|report| *report != published && !self.publisher.is_started()) {
            let value = serde_json::to_string(&report).ok().filter(|_| !report.is_empty());
            self.publisher.start(&self.socket, "health of the guests".to_owned(), move |cluster| {
                cluster.set_transient(&TransientChange {
                    name: ATTRIBUTE,
                    value: value.as_deref(),
                    ..TransientChange::default()
                })
            });
        }
    }

    fn read_configuration(&mut self, node: &Node) {
        let (cib, digest) = (node.replica().cib(), node.replica().digest());
        if self.vms.0 == digest {
            return;
        }
        let vms = cib.primitives().filter_map(|vm| {
            let configured = Configured {
                hypervisor: hypervisor_of(cib, vm)?,
                settings: monitoring_of(vm),
                is_managed: vm.meta_boolean("is-managed") && !vm.meta_boolean("maintenance"),
                has_definition: vm.meta(DEFINITION).is_some(),
            };
            Some((vm.id().to_owned(), configured))
        });
        self.vms = (digest.to_owned(), vms.collect());
    }

    /// Returns the VMs that may run on this host.
    fn contexts(&self, node: &Node) -> Option<BTreeMap<String, (Hypervisor, Context)>> {
        let (replica, me) = (node.replica(), node.me().host);
        let (cib, own) = (replica.cib(), replica.hosts.get(&me).filter(|_| !self.vms.1.is_empty())?);
        let is_in_maintenance = cib.property_boolean("maintenance-mode")
            || cib.configured_node(&own.uname).is_some_and(|host| host.is_maintenance())
            || own
                .status
                .attributes
                .get("maintenance")
                .is_some_and(|value| parse_boolean(value) == Some(true));
        let others = replica
            .hosts
            .iter()
            .filter(|(host, record)| **host != me && *record.state() == HostState::Member);
        let others: Vec<GuestReport> =
            others.map(|(_, record)| report_in(&record.status.attributes)).collect();
        let here = self.vms.1.iter().filter(|(id, _)| own.status.claims.may_run(id)).map(|(id, vm)| {
            let context = Context {
                settings: if node.all_have_health() { vm.settings.clone() } else { restricted(&vm.settings) },
                storage: storage_of(node, id, vm),
                has_network_trouble: has_network_trouble(node, id),
                is_managed: vm.is_managed && !is_in_maintenance,
                resets_elsewhere: others
                    .iter()
                    .filter_map(|report| report.resets.get(id))
                    .map(Vec::len)
                    .sum(),
            };
            (id.clone(), (vm.hypervisor, context))
        });
        Some(here.collect())
    }
}

#[cfg(test)]
mod tests {
    use hafen_health::guest::{GuestFault, GuestTrouble, Obstacle};

    use super::*;

    fn report(verdict: Verdict, since_seconds: u64) -> GuestReport {
        let trouble = GuestTrouble { fault: GuestFault::Panic, since_seconds, verdict, screenshot: false };
        GuestReport { troubles: [("web".to_owned(), trouble)].into(), ..GuestReport::default() }
    }

    #[test]
    fn a_new_daemon_drops_the_warnings_about_paused_vms() {
        let folder = tempfile::tempdir().expect("a folder");
        let file = folder.path().join(PAUSED_VMS);
        std::fs::write(&file, "web is paused").expect("written");
        let config = serde_json::json!({ "cluster": "one", "bus": { "engine": "corosync" }, "run_dir": folder.path() });
        drop(GuestWatch::start(&serde_json::from_value(config).expect("valid")));
        assert!(!file.exists());
    }

    #[test]
    fn a_monitor_is_requested_once_for_each_restart() {
        let (waiting, restart) = (report(Verdict::Leave(Obstacle::Waiting), 1), report(Verdict::Restart, 1));
        assert!(new_restarts(None, &waiting).is_empty());
        assert_eq!(new_restarts(Some(&waiting), &restart), ["web"]);
        assert!(new_restarts(Some(&restart), &restart).is_empty());
        assert_eq!(new_restarts(None, &restart), ["web"]);
        assert_eq!(new_restarts(Some(&restart), &report(Verdict::Restart, 2)), ["web"]);
    }
}
