//! The daemon's background work on VMs, outside the node and each part in a thread. It stores changes to the disks of this host's
//! VMs, and reports how those VMs differ from their definitions. On the coordinator, it also rechecks all VMs on all hosts.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::{Path, PathBuf};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use hafen_analysis::GUESTS_DIFFER;
use hafen_analysis::capacity::MEMORY;
use hafen_client::Client;
use hafen_node::Node;
use hafen_node::history::runs_since;
use hafen_node::replica::HostState;
use hafen_operations::{Cluster, Failure, GUESTS_BUSY};
use hafen_vm_config::{DEFINITION, VmAgent, WatchedVm};

use crate::config::DaemonConfig;

/// Interval of the comparison with the definitions, and timeout for the daemon's replies.
const INTERVAL: Duration = Duration::from_secs(30);
/// Delay of the comparison after a change. It lets a hot-plug follow its definition, and limits the rate.
const COMPARISON_DELAY: Duration = Duration::from_secs(3);
/// All VMs are checked again after this time, even if nothing is known to have changed.
const RECHECK_INTERVAL: Duration = Duration::from_secs(300);
/// The shorter interval after a failed check, or while a host lacks something that it may get at any moment.
const RECHECK_SOON: Duration = Duration::from_secs(30);
/// Minimum pause between two checks. If the last check's duration times `RECHECK_PAUSE_FACTOR` is longer, that applies. A change
/// of the hosts skips the pause.
const RECHECK_PAUSE: Duration = Duration::from_secs(3);
const RECHECK_PAUSE_FACTOR: u32 = 10;
/// This folder exists if libvirt's QEMU driver has run.
const LIBVIRT_FOLDER: &str = "/run/libvirt/qemu";

/// A job that runs in a thread, at most once at a time.
pub(crate) struct Task<T>(Option<JoinHandle<Option<T>>>);

impl<T: Send + 'static> Task<T> {
    pub(crate) fn idle() -> Self {
        Self(None)
    }

    /// Whether a run has begun whose result was not taken yet.
    pub(crate) fn is_started(&self) -> bool {
        self.0.is_some()
    }

    pub(crate) fn is_running(&self) -> bool {
        self.0.as_ref().is_some_and(|thread| !thread.is_finished())
    }

    /// Takes the result of the last run. `None` if no run has ended, `Some(None)` if it failed.
    pub(crate) fn result(&mut self) -> Option<Option<T>> {
        self.0.take_if(|thread| thread.is_finished()).map(|thread| thread.join().ok().flatten())
    }

    /// Starts a run. `origin` is recorded in the configuration's history. It must have no colon, or `hafen config undo` would
    /// mistake the change for a user's.
    pub(crate) fn start(
        &mut self,
        socket: &Path,
        origin: String,
        work: impl FnOnce(&mut Cluster) -> Result<T, Failure> + Send + 'static,
    ) {
        let socket = socket.to_owned();
        let run = move || {
            let cluster =
                Client::connect(&socket, INTERVAL).map(|client| Cluster::of_daemon(client).by(&origin));
            // A failure is only logged: the job is retried, and the VMs' monitors report an unresponsive hypervisor.
            cluster
                .map_err(Failure::from)
                .and_then(|mut cluster| work(&mut cluster))
                .inspect_err(|error| tracing::debug!("{origin}: {error}"))
                .ok()
        };
        self.0 = thread::Builder::new().name("guests".to_owned()).spawn(run).ok();
    }
}

/// Hashes of the hosts and the VMs' state, to detect changes since the last check of all VMs.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
struct Inputs {
    hosts: u64,
    guests: u64,
}

pub(crate) struct VmWatch {
    host: String,
    socket: PathBuf,
    /// The configuration's digest, and its libvirt and Xen VMs.
    vms: (String, Vec<WatchedVm>),
    follower: Task<std::convert::Infallible>,
    comparison: Task<()>,
    /// When the next comparison is due, and the configuration's digest at the last one.
    compared: (Instant, String),
    /// A hash of the configuration, the resources that run here and the reported differences.
    comparison_inputs: u64,
    recheck: Task<(bool, Duration)>,
    checked: Inputs,
    /// The earliest and the latest time of the next check.
    recheck_between: (Instant, Instant),
    boot_check: Task<()>,
}

fn hash(value: impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}

impl VmWatch {
    pub(crate) fn new(config: &DaemonConfig) -> Self {
        let now = Instant::now();
        Self {
            host: config.host.clone(),
            socket: config.socket(),
            vms: Default::default(),
            follower: Task(None),
            comparison: Task(None),
            compared: (now, String::new()),
            comparison_inputs: 0,
            recheck: Task(None),
            checked: Inputs::default(),
            recheck_between: (now, now),
            boot_check: Task(None),
        }
    }

    /// Starts the jobs that are due. Never blocks.
    pub(crate) fn poll(&mut self, node: &Node) {
        if !node.quorate() {
            return;
        }
        let replica = node.replica();
        if self.vms.0 != replica.digest() {
            let mut vms = WatchedVm::all(replica.cib());
            vms.retain(|vm| vm.agent != VmAgent::HafenQemu.as_str());
            self.vms = (replica.digest().to_owned(), vms);
        }
        if !self.follower.is_running() && !self.vms.1.is_empty() && Path::new(LIBVIRT_FOLDER).exists() {
            let host = self.host.clone();
            self.follower.start(&self.socket, format!("change of a disk on {host}"), move |cluster| {
                cluster.follow_disks(&host)
            });
        }
        self.compare(node);
        if node.is_coordinator() {
            self.recheck_all(node);
            self.start_after_boot(node);
        } else {
            self.checked = Inputs::default();
        }
    }

    fn compare(&mut self, node: &Node) {
        let replica = node.replica();
        let Some(status) = replica.hosts.get(&node.me().host).map(|record| &record.status) else { return };
        let reported =
            [GUESTS_DIFFER, GUESTS_BUSY].map(|name| status.attributes.get(name).cloned().unwrap_or_default());
        // A VM brings its differences along in a migration, and an undo makes new ones.
        let active = status.resources.iter().filter_map(|(id, history)| Some((id, runs_since(history)?)));
        let inputs = hash((replica.digest(), active.collect::<Vec<_>>(), &reported[0]));
        if std::mem::replace(&mut self.comparison_inputs, inputs) != inputs {
            self.compared.0 = self.compared.0.min(Instant::now() + COMPARISON_DELAY);
        }
        // After a configuration change, compare at once: it may have accepted a reported difference.
        let is_due = Instant::now() >= self.compared.0
            || !reported[0].is_empty() && self.compared.1 != replica.digest();
        if !is_due || self.comparison.is_running() {
            return;
        }
        self.compared = (Instant::now() + INTERVAL, replica.digest().to_owned());
        let cib = replica.cib();
        let defined: Vec<_> =
            cib.primitives().filter_map(|one| Some((one.id(), one.meta(DEFINITION)?))).collect();
        let is_unsized = !defined.is_empty()
            && cib.configured_node(&self.host).is_some_and(|host| host.utilization().get(MEMORY).is_none());
        let here = defined
            .iter()
            .filter(|(id, _)| status.resources.get(*id).and_then(|one| runs_since(one)).is_some());
        let running: Vec<_> = here.map(|(id, packed)| ((*id).to_owned(), (*packed).to_owned())).collect();
        if running.is_empty() && reported.iter().all(String::is_empty) && !is_unsized {
            return;
        }
        let host = self.host.clone();
        self.comparison.start(&self.socket, format!("size of {host}"), move |cluster| {
            if is_unsized {
                cluster.measure_host(&host)?;
            }
            cluster.report_differences(&host, &running, &reported)
        });
    }

    fn inputs(&self, node: &Node) -> Inputs {
        let members = || node.replica().hosts.values().filter(|record| *record.state() == HostState::Member);
        let definitions: Vec<_> = self.vms.1.iter().map(|vm| (&vm.id, &vm.stored, &vm.file)).collect();
        let of_hosts = members().map(|record| {
            let running =
                record.status.resources.iter().filter_map(|(id, history)| Some((id, runs_since(history)?)));
            (
                hash(running.collect::<Vec<_>>()),
                [GUESTS_DIFFER, GUESTS_BUSY].map(|name| record.status.attributes.get(name)),
            )
        });
        Inputs {
            hosts: hash(members().map(|record| &record.uname).collect::<Vec<_>>()),
            guests: hash((definitions, of_hosts.collect::<Vec<_>>())),
        }
    }

    fn recheck_all(&mut self, node: &Node) {
        let now = Instant::now();
        if let Some(result) = self.recheck.result() {
            let (is_soon, took) = result.unwrap_or((true, Duration::ZERO));
            let pause = RECHECK_PAUSE.max(took * RECHECK_PAUSE_FACTOR);
            self.recheck_between =
                (now + pause, now + pause.max(if is_soon { RECHECK_SOON } else { RECHECK_INTERVAL }));
        }
        // On silent storage, each check would leave programs behind that cannot be ended.
        if self.vms.1.is_empty() || self.recheck.is_running() || node.has_silent_storage() {
            return;
        }
        let (inputs, (earliest, latest)) = (self.inputs(node), self.recheck_between);
        if inputs.hosts != self.checked.hosts
            || now >= latest
            || inputs != self.checked && now >= earliest && node.is_settled()
        {
            self.checked = inputs;
            self.recheck.start(&self.socket, "check of the VMs' hosts".to_owned(), move |cluster| {
                let (is_soon, has_swept) = (cluster.recheck_guests(), cluster.sweep_all_layers());
                Ok((is_soon? | has_swept?, now.elapsed()))
            });
        }
    }

    fn start_after_boot(&mut self, node: &Node) {
        let members = node.replica().hosts.values().filter(|record| *record.state() == HostState::Member);
        let attributes = members.map(|record| &record.status.attributes);
        if !self.boot_check.is_running()
            && node.is_settled()
            && hafen_operations::has_ended_stops(node.replica().cib(), attributes)
        {
            self.boot_check.start(
                &self.socket,
                "end of stops until a boot".to_owned(),
                Cluster::end_stops_until_boot,
            );
        }
    }
}
