//! Pulls the images of bundles wherever they may run: each host for itself, and the coordinator for the remote nodes.
//!
//! A container's start pulls a missing image too, but only within its timeout. That must stay short, because the stops of a host
//! without quorum wait for it. So a start that has failed is tried again when the image has arrived.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::thread;
use std::time::{Duration, Instant};

use hafen_analysis::explain::destinations;
use hafen_api::FailuresOf;
use hafen_check::prerequisites::{bundles, find_missing_images};
use hafen_cib::Cib;
use hafen_node::Node;
use hafen_operation_name::OperationName;
use hafen_operations::{Cluster, Failure};
use hafen_peer::calls::FindMissingImages;
use hafen_peer::request::facts::ContainerImage;
use hafen_protocol::remote::Link;
use hafen_remote_link::{Call, RemoteConnection, nodes};
use hafen_scheduler::bundles::replicas;
use hafen_scheduler::joined;
use hafen_system::{Host, HostError, Paths};

use crate::config::DaemonConfig;
use crate::vm_watch::Task;

/// The images are checked again after this time, even if the configuration has not changed.
const INTERVAL: Duration = Duration::from_secs(300);
const SEARCH_TIMEOUT: Duration = Duration::from_secs(90);
const PULL_TIMEOUT: Duration = Duration::from_secs(3600);
/// Number of remote nodes that are called at once.
const NODES_AT_ONCE: usize = 16;

/// A host or remote node that may need images.
struct Target {
    name: String,
    /// `None` for this host.
    link: Option<Link>,
}

impl Target {
    fn missing(
        &self,
        host: &Host,
        images: BTreeSet<ContainerImage>,
    ) -> Result<BTreeSet<ContainerImage>, HostError> {
        let Some(link) = &self.link else { return find_missing_images(host, FindMissingImages { images }) };
        RemoteConnection::open(host, &self.name, link, nodes::TIMEOUT)?
            .find_missing_images(images, SEARCH_TIMEOUT)
    }

    fn pull(&self, host: &Host, image: &ContainerImage) -> Result<(), HostError> {
        let Some(link) = &self.link else { return pull(host, image) };
        let connection = RemoteConnection::open(host, &self.name, link, nodes::TIMEOUT)?;
        connection.call_without_session(&Call::Pull { image: image.clone() }, PULL_TIMEOUT + nodes::TIMEOUT)
    }
}

/// The recurring check of some targets.
struct Check {
    /// The configuration's digest at the last check, and when the next one is due.
    last: (String, Instant),
    task: Task<()>,
}

impl Check {
    fn new() -> Self {
        Self { last: (String::new(), Instant::now()), task: Task::idle() }
    }

    fn poll(&mut self, socket: &Path, node: &Node, targets: impl FnOnce(&Cib) -> Vec<Target>) {
        let (replica, now) = (node.replica(), Instant::now());
        let is_due = self.last.0 != replica.digest() || now >= self.last.1;
        if !is_due || !node.quorate() || self.task.is_running() {
            return;
        }
        self.last = (replica.digest().to_owned(), now + INTERVAL);
        let wanted: Vec<_> = bundles(replica.cib()).map(|(id, image)| (id.to_owned(), image)).collect();
        if wanted.is_empty() {
            return;
        }
        let targets = targets(replica.cib());
        self.task.start(socket, "pull of an image".to_owned(), move |cluster| {
            let Ok(host) = Host::this(Paths::default()) else { return Ok(()) };
            // Two bundles may have the same image, and each has its own failures.
            let images: BTreeSet<_> = wanted.iter().map(|(_, image)| image.clone()).collect();
            let all: Vec<&Target> = targets.iter().collect();
            let missing = on_each(&all, |target| target.missing(&host, images.clone()).ok());
            wanted.iter().try_for_each(|(bundle, image)| {
                let lacking = missing.iter().filter(|(_, images)| images.contains(image));
                provide(cluster, &host, lacking.map(|(target, _)| *target).collect(), bundle, image)
            })
        });
    }
}

pub(crate) struct ImageWatch {
    socket: PathBuf,
    own: Check,
    remote: Check,
}

impl ImageWatch {
    pub(crate) fn new(config: &DaemonConfig) -> Self {
        Self { socket: config.socket(), own: Check::new(), remote: Check::new() }
    }

    /// Starts the checks that are due. Never blocks.
    pub(crate) fn poll(&mut self, node: &Node) {
        self.own.poll(&self.socket, node, |_| {
            vec![Target { name: node.replica().uname(node.me().host), link: None }]
        });
        if node.is_coordinator() {
            self.remote.poll(&self.socket, node, remote_nodes);
        }
    }
}

/// Returns the remote nodes that have joined. Guest nodes run no bundles.
fn remote_nodes(cib: &Cib) -> Vec<Target> {
    let connections = joined::connections(cib);
    let target = |(name, certificate): (String, String)| {
        let connection = connections.get(&name).filter(|one| one.vm.is_none())?;
        Some(Target { link: Some(nodes::link(connection, certificate)), name })
    };
    joined::certificates(cib).into_iter().filter_map(target).collect()
}

/// Runs `work` for several targets at once, and returns those for which it has a result.
fn on_each<'t, T: Send>(
    targets: &[&'t Target],
    work: impl Fn(&Target) -> Option<T> + Sync,
) -> Vec<(&'t Target, T)> {
    let (work, mut results) = (&work, Vec::new());
    for batch in targets.chunks(NODES_AT_ONCE) {
        thread::scope(|scope| {
            let start = |&target: &&'t Target| scope.spawn(move || Some((target, work(target)?)));
            let threads: Vec<_> = batch.iter().map(start).collect();
            results.extend(threads.into_iter().filter_map(|thread| thread.join().ok()?));
        });
    }
    results
}

/// Pulls a bundle's image on those of the targets that may run it, and then clears its failed starts there.
fn provide(
    cluster: &mut Cluster,
    host: &Host,
    mut lacking: Vec<&Target>,
    bundle: &str,
    image: &ContainerImage,
) -> Result<(), Failure> {
    if lacking.is_empty() {
        return Ok(());
    }
    let cib = cluster.cib(true)?;
    let containers: Vec<String> =
        replicas(&cib).into_iter().filter(|one| one.bundle == bundle).map(|one| one.container).collect();
    let Some(first) = containers.first() else { return Ok(()) };
    let mut allowed = allowed_nodes(&cib, first);
    // A failed start bans the container from the node, too.
    allowed.extend(failed_starts(cluster, &containers)?.into_iter().map(|(_, node)| node));
    lacking.retain(|target| allowed.contains(&target.name));
    let pulled = on_each(&lacking, |target| {
        let what = format!("the image {} of {bundle} on {}", image.name, target.name);
        tracing::info!("pulling {what}");
        target.pull(host, image).inspect_err(|error| tracing::warn!("cannot pull {what}: {error}")).ok()
    });
    let start = FailuresOf::Operation { task: OperationName::Start, interval_ms: 0 };
    let mut failed = failed_starts(cluster, &containers)?;
    failed.retain(|(_, node)| pulled.iter().any(|(target, ())| target.name == *node));
    failed
        .iter()
        .try_for_each(|(container, node)| cluster.forget_history(container, Some(node), Some(&start)))
}

/// Pulls an image on this machine.
pub(crate) fn pull(host: &Host, image: &ContainerImage) -> Result<(), HostError> {
    let arguments = ["pull", "--quiet", "--", &image.name];
    let output = host.services.slow_tool(image.runtime.program(), &arguments, PULL_TIMEOUT)?;
    if output.status.success() { Ok(()) } else { Err(HostError::state(output.text.trim(), "")) }
}

fn allowed_nodes(cib: &Cib, container: &str) -> BTreeSet<String> {
    let all = destinations(cib, hafen_system::clock::wall_seconds(), container).unwrap_or_default();
    all.into_iter().filter(|one| one.obstacles.is_empty()).map(|one| one.host).collect()
}

/// Returns the container and the node of each failed start of these containers.
fn failed_starts(cluster: &mut Cluster, containers: &[String]) -> Result<Vec<(String, String)>, Failure> {
    let failed = cluster.running()?.status()?.failed_operations.into_iter();
    let starts = failed.filter(|one| one.task == OperationName::Start && containers.contains(&one.resource));
    Ok(starts.map(|one| (one.resource, one.host)).collect())
}
