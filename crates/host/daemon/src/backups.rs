//! Runs the backup [`Scheduler`] in a thread that is a client of this daemon. It starts with the first backup target.

use std::path::{Path, PathBuf};
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, sync_channel};
use std::time::Duration;
use std::{fs, thread};

use hafen_client::Client;
use hafen_node::Node;
use hafen_operations::backups::{ATTRIBUTE_PREFIX, Ledger, Scheduler, is_configured};
use hafen_operations::{Cluster, Failure};
use hafen_sys::Fsync;

use crate::config::DaemonConfig;
use crate::private;

const ANSWER_TIMEOUT: Duration = Duration::from_secs(30);
/// Shortest pause between two passes.
const GATHER_PAUSE: Duration = Duration::from_millis(500);
const RETRY_PAUSE: Duration = Duration::from_secs(5);
/// The user and program that scheduled tasks are recorded under.
const ORIGIN: &str = "root: backup schedule";

/// The event loop's side. It only wakes the thread, and never blocks.
pub(crate) struct Backups {
    socket: PathBuf,
    file: PathBuf,
    wake: Option<SyncSender<()>>,
    /// These three are as the thread was last woken for them.
    digest: String,
    is_coordinator: bool,
    records: Vec<String>,
}

impl Backups {
    pub(crate) fn new(config: &DaemonConfig) -> Self {
        let (socket, file) = (config.socket(), config.store_dir.join("backups.json"));
        Self { socket, file, wake: None, digest: String::new(), is_coordinator: false, records: Vec::new() }
    }

    pub(crate) fn observe(&mut self, node: &Node) {
        let replica = node.replica();
        let is_new = self.digest != replica.digest();
        if is_new {
            replica.digest().clone_into(&mut self.digest);
            if self.wake.is_none() && is_configured(replica.cib()) {
                self.start();
            }
        }
        let Some(wake) = &self.wake else { return };
        let attributes = replica.hosts.values().flat_map(|host| &host.status.attributes);
        let records =
            attributes.filter(|(name, _)| name.starts_with(ATTRIBUTE_PREFIX)).map(|(_, value)| value);
        if is_new || self.is_coordinator != node.is_coordinator() || !records.clone().eq(&self.records) {
            (self.is_coordinator, self.records) = (node.is_coordinator(), records.cloned().collect());
            // If the queue is full, a pass is due already.
            let _ = wake.try_send(());
        }
    }

    fn start(&mut self) {
        let ((wake, woken), socket, file) = (sync_channel(1), self.socket.clone(), self.file.clone());
        match thread::Builder::new().name("backups".to_owned()).spawn(move || run(&socket, &file, &woken)) {
            Ok(_) => self.wake = Some(wake),
            Err(error) => tracing::error!("cannot run the backup schedules: {error}"),
        }
    }
}

fn run(socket: &Path, file: &Path, woken: &Receiver<()>) {
    let mut saved: Ledger =
        fs::read(file).ok().and_then(|bytes| serde_json::from_slice(&bytes).ok()).unwrap_or_default();
    let (mut scheduler, mut last_error) = (Scheduler::new(saved.clone()), None);
    loop {
        let client = Client::connect(socket, ANSWER_TIMEOUT).map_err(Failure::from);
        let passed = client.and_then(|client| scheduler.pass(&mut Cluster::of_daemon(client).by(ORIGIN)));
        let mut error =
            passed.as_ref().err().filter(|failure| !failure.is_transient()).map(Failure::to_string);
        if scheduler.ledger != saved {
            let bytes = serde_json::to_vec(&scheduler.ledger).unwrap_or_default();
            match private::replace(file, &bytes, Fsync::FileAndFolder) {
                Ok(()) => saved.clone_from(&scheduler.ledger),
                Err(cause) => error = Some(format!("cannot write {}: {cause}", file.display())),
            }
        }
        if let Some(error) = error.as_ref().filter(|_| error != last_error) {
            tracing::warn!("backup schedules: {error}");
        }
        last_error = error;
        thread::sleep(GATHER_PAUSE);
        if woken.recv_timeout(passed.unwrap_or(RETRY_PAUSE)) == Err(RecvTimeoutError::Disconnected) {
            return;
        }
    }
}
