//! Pulls the images of the bundles that may run on this host.
//!
//! A container's start pulls a missing image too, but only within its timeout. That must stay short, because the stops of a host
//! without quorum wait for it. So a start that has failed here is tried again when the image has arrived.

use std::path::PathBuf;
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
use hafen_scheduler::bundles::replicas;
use hafen_system::{Host, Paths};

use crate::config::DaemonConfig;
use crate::vm_watch::Task;

/// The images are checked again after this time, even if the configuration has not changed.
const INTERVAL: Duration = Duration::from_secs(300);
const PULL_TIMEOUT: Duration = Duration::from_secs(3600);

pub(crate) struct ImageWatch {
    socket: PathBuf,
    /// The configuration's digest at the last check, and when the next one is due.
    checked: (String, Instant),
    pulls: Task<()>,
}

impl ImageWatch {
    pub(crate) fn new(config: &DaemonConfig) -> Self {
        let checked = (String::new(), Instant::now());
        Self { socket: config.socket(), checked, pulls: Task::idle() }
    }

    /// Starts a check if one is due. Never blocks.
    pub(crate) fn poll(&mut self, node: &Node) {
        let (replica, now) = (node.replica(), Instant::now());
        let is_due = self.checked.0 != replica.digest() || now >= self.checked.1;
        if !is_due || !node.quorate() || self.pulls.is_running() {
            return;
        }
        self.checked = (replica.digest().to_owned(), now + INTERVAL);
        let wanted: Vec<_> = bundles(replica.cib()).map(|(id, image)| (id.to_owned(), image)).collect();
        if wanted.is_empty() {
            return;
        }
        self.pulls.start(&self.socket, "pull of an image".to_owned(), move |cluster| {
            let Ok(host) = Host::this(Paths::default()) else { return Ok(()) };
            // Two bundles may have the same image, and each has its own failures.
            let images = wanted.iter().map(|(_, image)| image.clone()).collect();
            let missing = find_missing_images(&host, FindMissingImages { images }).unwrap_or_default();
            let mut lacking = wanted.iter().filter(|(_, image)| missing.contains(image));
            lacking.try_for_each(|(bundle, image)| provide(cluster, &host, bundle, image))
        });
    }
}

/// Pulls a bundle's image if this host may run it, and then clears its failed starts here.
fn provide(cluster: &mut Cluster, host: &Host, bundle: &str, image: &ContainerImage) -> Result<(), Failure> {
    let (cib, name) = (cluster.cib(true)?, host.name.as_str());
    let containers: Vec<String> =
        replicas(&cib).into_iter().filter(|one| one.bundle == bundle).map(|one| one.container).collect();
    // A failed start bans the container from the host, too.
    let is_wanted = containers.first().is_some_and(|first| is_allowed(&cib, first, name))
        || !failed_starts(cluster, &containers, name)?.is_empty();
    if !is_wanted {
        return Ok(());
    }
    tracing::info!("pulling the image {} of {bundle}", image.name);
    let arguments = ["pull", "--quiet", "--", &image.name];
    let error = match host.services.slow_tool(image.runtime.program(), &arguments, PULL_TIMEOUT) {
        Ok(output) => (!output.status.success()).then_some(output.text),
        Err(error) => Some(error.to_string()),
    };
    if let Some(error) = error {
        tracing::warn!("cannot pull the image {} of {bundle}: {}", image.name, error.trim());
        return Ok(());
    }
    let start = FailuresOf::Operation { task: OperationName::Start, interval_ms: 0 };
    let failed = failed_starts(cluster, &containers, name)?;
    failed.iter().try_for_each(|container| cluster.forget_history(container, Some(name), Some(&start)))
}

fn is_allowed(cib: &Cib, container: &str, host: &str) -> bool {
    let all = destinations(cib, hafen_system::clock::wall_seconds(), container).unwrap_or_default();
    all.iter().any(|one| one.host == host && one.obstacles.is_empty())
}

/// Returns those of the containers whose start has failed on the host.
fn failed_starts(cluster: &mut Cluster, containers: &[String], host: &str) -> Result<Vec<String>, Failure> {
    let failed = cluster.running()?.status()?.failed_operations.into_iter();
    let starts = failed.filter(|one| one.host == host && one.task == OperationName::Start);
    Ok(starts.map(|one| one.resource).filter(|resource| containers.contains(resource)).collect())
}
