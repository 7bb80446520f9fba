//! Now and then, compares the guests that run here with their definitions, and gives a host that has just joined its utilization.

use std::path::PathBuf;
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use hafen_client::Client;
use hafen_node::Node;
use hafen_node::history::runs_since;
use hafen_operations::{Cluster, Failure};
use hafen_scheduler::GUESTS_DIFFER;
use hafen_scheduler::capacity::MEMORY;
use hafen_vm::DEFINITION;

use crate::config::DaemonConfig;

const INTERVAL: Duration = Duration::from_secs(30);

pub(crate) struct GuestWatch {
    host: String,
    socket: PathBuf,
    due: Instant,
    /// Of the configuration at the last look.
    digest: String,
    look: Option<JoinHandle<()>>,
}

impl GuestWatch {
    pub(crate) fn new(config: &DaemonConfig) -> Self {
        Self {
            host: config.host.clone(),
            socket: config.socket(),
            due: Instant::now(),
            digest: String::new(),
            look: None,
        }
    }

    /// Begins a look in a thread if one is due. It never waits.
    pub(crate) fn look(&mut self, node: &Node) {
        let replica = node.replica();
        let Some(status) = replica.hosts.get(&node.me().host).map(|record| &record.status) else { return };
        let told = status.attributes.get(GUESTS_DIFFER).cloned().unwrap_or_default();
        // What was reported may just have been accepted.
        let is_due = Instant::now() >= self.due || !told.is_empty() && self.digest != replica.digest();
        if !is_due || !node.quorate() || self.look.as_ref().is_some_and(|look| !look.is_finished()) {
            return;
        }
        (self.due, self.digest) = (Instant::now() + INTERVAL, replica.digest().to_owned());
        let cib = replica.cib();
        let defined: Vec<_> =
            cib.primitives().filter_map(|one| Some((one.id(), one.meta(DEFINITION)?))).collect();
        let is_unsized = !defined.is_empty()
            && cib.configured_node(&self.host).is_some_and(|host| host.utilization().get(MEMORY).is_none());
        let here = defined
            .iter()
            .filter(|(id, _)| status.resources.get(*id).and_then(|one| runs_since(one)).is_some());
        let running: Vec<_> = here.map(|(id, packed)| ((*id).to_owned(), (*packed).to_owned())).collect();
        if running.is_empty() && told.is_empty() && !is_unsized {
            return;
        }
        let (host, socket) = (self.host.clone(), self.socket.clone());
        let work = move || -> Result<(), Failure> {
            let mut cluster =
                Cluster::of_daemon(Client::connect(&socket, INTERVAL)?).by(format!("hafen: size of {host}"));
            if is_unsized {
                cluster.measure_host(&host)?;
            }
            cluster.report_differences(&host, &running, &told)
        };
        // The next look tries again, and the guests' monitors report a hypervisor that does not answer.
        let look =
            move || work().unwrap_or_else(|error| tracing::debug!("cannot look at the guests: {error}"));
        self.look = thread::Builder::new().name("guests".to_owned()).spawn(look).ok();
    }
}
