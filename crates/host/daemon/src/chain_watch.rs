//! Notices when the configuration gives a VM an older chain of layers, and takes such a change back. [`NewerDefinitions`] has the
//! rules. Its files are in memory, and are written before the daemon runs any later start. A thread copies them to the disk, so that a
//! slow disk never holds up the daemon.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::mpsc::{self, RecvTimeoutError, SyncSender};
use std::thread;
use std::time::Duration;

use hafen_node::Node;
use hafen_node::api::ConfigurationChanged;
use hafen_operations::{NewerDefinitions, PackedDefinitions};

use crate::config::DaemonConfig;
use crate::vm_watch::Task;

/// The interval at which a file that a user has deleted is noticed, and a failed copy is repeated.
const SAVE_INTERVAL: Duration = Duration::from_secs(5);

/// Loads the definitions from before a reboot, and saves all changes until the result is dropped. A message saves them at once.
fn keep_on_disk(kept: NewerDefinitions, saved: NewerDefinitions) -> SyncSender<()> {
    let (sender, receiver) = mpsc::sync_channel(1);
    if let Err(error) = kept.load(&saved) {
        // A save would now delete them.
        tracing::error!("cannot load the newer definitions of VMs: {error}");
        return sender;
    }
    let (mut may_differ, mut has_failed) = (!saved.vms().is_empty(), false);
    thread::spawn(move || {
        while receiver.recv_timeout(SAVE_INTERVAL) != Err(RecvTimeoutError::Disconnected) {
            if !may_differ && kept.vms().is_empty() {
                continue;
            }
            let error = kept.copy_to(&saved).err();
            if let Some(error) = error.as_ref().filter(|_| !has_failed) {
                tracing::error!("cannot save the newer definitions of VMs: {error}");
            }
            (may_differ, has_failed) = (!saved.vms().is_empty(), error.is_some());
        }
    });
    sender
}

pub(crate) struct ChainWatch {
    socket: PathBuf,
    kept: NewerDefinitions,
    save: SyncSender<()>,
    /// The digest of the last configuration, and its definitions.
    last: (String, PackedDefinitions<'static>),
    /// The VMs whose newer definitions are to be stored again.
    restorable: BTreeSet<String>,
    restore: Task<()>,
}

impl ChainWatch {
    /// `node` must still have the configuration from this host's disk.
    pub(crate) fn new(config: &DaemonConfig, node: &Node) -> Self {
        let mut definitions = PackedDefinitions::default();
        definitions.update(&PackedDefinitions::of(node.replica().cib()));
        let kept = NewerDefinitions::in_run_dir(&config.run_dir);
        Self {
            socket: config.socket(),
            save: keep_on_disk(kept.clone(), NewerDefinitions::in_store_dir(&config.store_dir)),
            kept,
            last: (String::new(), definitions),
            restorable: BTreeSet::new(),
            restore: Task::idle(),
        }
    }

    /// Compares the node's configuration with the last one, which a copy from another host may have replaced.
    pub(crate) fn observe(&mut self, node: &Node) {
        let replica = node.replica();
        if self.last.0 == replica.digest() {
            return;
        }
        let now = PackedDefinitions::of(replica.cib());
        if let Err(error) = self.kept.note_configuration(&self.last.1, &now) {
            tracing::error!("cannot keep the newer definition of a VM: {error}");
        }
        replica.digest().clone_into(&mut self.last.0);
        self.last.1.update(&now);
        let _ = self.save.try_send(());
    }

    pub(crate) fn changed(&mut self, change: &ConfigurationChanged) {
        let [before, after] = [&change.before, &change.after].map(|one| PackedDefinitions::of(one.cib()));
        match self.kept.note_change(&before, &after) {
            Ok(vms) => {
                for vm in vms {
                    tracing::warn!(
                        "a change by {} gives {vm} older disks, and is taken back for it",
                        change.origin
                    );
                    self.restorable.insert(vm);
                    // The node may have a later configuration already, which makes the file obsolete.
                    self.last.0.clear();
                }
            }
            Err(error) => tracing::error!("cannot keep the newer definition of a VM: {error}"),
        }
    }

    /// Starts the commit of the newer definitions, until the configuration has them. Never blocks.
    pub(crate) fn poll(&mut self, node: &Node) {
        self.observe(node);
        self.restore.result();
        if self.restorable.is_empty() || self.restore.is_started() || !node.quorate() {
            return;
        }
        let (kept, mut vms) = (self.kept.clone(), self.kept.vms());
        vms.retain(|vm| self.restorable.contains(vm));
        self.restorable.retain(|vm| vms.contains(vm));
        self.restore.start(&self.socket, "return to the latest disks".to_owned(), move |cluster| {
            // An error with one VM must not hold up the others.
            let outcomes: Vec<_> = vms.iter().map(|vm| cluster.restore_newer_definition(&kept, vm)).collect();
            outcomes.into_iter().collect()
        });
    }
}
