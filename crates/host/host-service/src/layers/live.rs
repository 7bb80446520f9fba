//! Changes the layers of a running VM through libvirt, which also handles their labels and locks.
//!
//! A call can arrive late or twice, and its process can be killed. So each one takes the lock of the VM's devices, reads the stored
//! definition and then the domain, and does what is missing. A guest that is paused for a pivot has a mark, so any later call can
//! resume it. None does while the guest would write a file that the stored definition does not name.

use std::fs::File;
use std::path::Path;
use std::thread;
use std::time::Duration;

use hafen_cib::Document;
use hafen_hypervisor::libvirt::client::{Client, Domain, XML_LIVE};
use hafen_hypervisor::libvirt::disks::OwnedFiles;
use hafen_hypervisor::libvirt::freeze::{Quiesced, while_frozen};
use hafen_hypervisor::libvirt::identity::DomainIdentity;
use hafen_hypervisor::libvirt::state::{DomainState, MigrationMark, Presence};
use hafen_hypervisor::libvirt::wire::CallError;
use hafen_hypervisor::libvirt::{QEMU_URI, apparmor, qemu};
use hafen_hypervisor::{backup, device_lock};
use hafen_operations::Cluster;
use hafen_operations::hypervisor::{AdvanceLayers, LayerProgress};
use hafen_procedures::layers::{self, Action, BlockJob};
use hafen_storage::volumes;
use hafen_sys::Deadline;
use hafen_vm_definition::{ChainError, ChainJob, ChainJobKind, Merge, SnapshotState, VmDefinition};

use super::{Work, connect, has_quorum, stored};
use crate::deadline;
use crate::devices::libvirt::ERROR_OPERATION_TIMEOUT;

const LOCK_WAIT: Duration = Duration::from_millis(300);
/// How long a commit is tried within one call. It covers a restart of the daemon, and is shorter than the agent's wait for the lock.
const COMMIT_TIMEOUT: Duration = Duration::from_secs(15);
const COMMIT_INTERVAL: Duration = Duration::from_millis(100);
/// Limit of the actions in one call.
const ACTIONS_MAXIMUM: usize = 8;

/// An error only makes the task repeat its call.
pub(super) fn advance(call: &AdvanceLayers) -> LayerProgress {
    try_advance(call).unwrap_or_else(LayerProgress::Busy)
}

/// Ends the pivot for which a VM has a mark, whatever has become of its task. A switch is stored, and otherwise the copy is cancelled.
pub(super) fn finish_pivot(resource: &str) -> Result<(), String> {
    let task_of = |vm: &VmDefinition| vm.chain.job.as_ref().map(|job| job.task.clone()).unwrap_or_default();
    let task = task_of(&stored(&mut connect("")?, resource)?);
    let call = AdvanceLayers { resource: resource.to_owned(), task, stops: true };
    let mut live = open(&call)?;
    // The task may have gone on before the lock was taken, and its next copy must not be cancelled.
    if task_of(&live.vm) == call.task && live.client.pivot_mark(&live.domain)?.is_some() {
        live.copy()?;
    }
    Ok(())
}

fn open(call: &AdvanceLayers) -> Result<Live<'_>, String> {
    let resource = &call.resource;
    let absent = || format!("{resource} is starting, stopping or migrating");
    let lock = device_lock::lock(resource, Deadline::after(LOCK_WAIT)).map_err(|error| error.to_string())?;
    let lock = lock.ok_or_else(|| format!("another operation works on {resource}"))?;
    let mut cluster = connect(&call.task)?;
    let vm = stored(&mut cluster, resource)?;
    let mut client = Client::open(QEMU_URI, deadline())?;
    let domain = client.find(&DomainIdentity::noted(resource).ok_or_else(absent)?)?.ok_or_else(absent)?;
    let state = client.state(&domain)?.map_or(DomainState::Off, DomainState::of);
    let mark = client.metadata(&domain)?.and_then(|xml| Document::parse(&xml).ok());
    if Presence::of(state, mark.map(|mark| MigrationMark::of(mark.root()))) != Presence::Owned
        || !matches!(state, DomainState::Running | DomainState::Suspended | DomainState::PausedByIoError)
    {
        return Err(absent());
    }
    let is_suspended = state == DomainState::Suspended && client.pivot_mark(&domain)?.is_none();
    Ok(Live { call, cluster, vm, client, domain, is_suspended, is_committed: false, _lock: lock })
}

fn try_advance(call: &AdvanceLayers) -> Result<LayerProgress, String> {
    let mut live = open(call)?;
    let job = live.vm.chain.job.clone().filter(|job| job.task == call.task);
    match job {
        Some(ref job @ ChainJob { kind: ChainJobKind::Create { ref snapshot }, .. }) => {
            live.switch(job, snapshot)
        }
        None if !call.stops => Err("this host has not received the job yet".to_owned()),
        _ => live.copy(),
    }
}

/// Returns libvirt's message if it has certainly not done what was asked.
fn refusal(outcome: Result<(), CallError>) -> Result<Option<String>, String> {
    match outcome {
        Ok(()) => Ok(None),
        Err(CallError::Refused { code, text }) if code != ERROR_OPERATION_TIMEOUT => Ok(Some(text)),
        Err(error) => Err(error.into()),
    }
}

/// Returns the target of the disk that has a layer. It differs from the stored one while the disk waits for another bus.
fn target_with(running: &VmDefinition, path: &str) -> Option<String> {
    let mut disks = running.disks.iter().filter(|disk| disk.is_exclusive());
    let found = disks.find(|disk| running.layers(&disk.target).iter().any(|layer| layer.path == path));
    found.map(|disk| disk.target.clone())
}

fn writes(vm: &VmDefinition, path: &str) -> bool {
    vm.disks.iter().any(|disk| disk.source == path)
}

/// The state of the work on the domain, the disk's target there, and the bytes that are done with their total.
type Observed = (layers::Domain, Option<String>, (u64, u64));

struct Live<'a> {
    call: &'a AdvanceLayers,
    cluster: Cluster,
    /// The stored definition.
    vm: VmDefinition,
    client: Client,
    domain: Domain,
    /// Whether a user has paused the VM.
    is_suspended: bool,
    /// Whether `vm` is known to be on enough disks. This host also has changes that a partition can still take back.
    is_committed: bool,
    /// The lock of the VM's devices.
    _lock: File,
}

impl Live<'_> {
    fn running(&mut self) -> Result<VmDefinition, String> {
        let xml = self.client.until(deadline()).xml(&self.domain, XML_LIVE)?;
        VmDefinition::of_running(&xml.ok_or("the VM has stopped")?)
    }

    fn commit(
        &mut self,
        edit: impl Fn(&VmDefinition) -> Result<VmDefinition, ChainError>,
    ) -> Result<(), String> {
        let timeout = Deadline::after(COMMIT_TIMEOUT);
        self.vm = loop {
            match self.cluster.edit_chain(&self.call.resource, &edit) {
                Ok(vm) => break vm,
                Err(failure) if !failure.is_transient() || timeout.has_passed() => {
                    return Err(format!("the change cannot be stored ({failure})"));
                }
                Err(_) => thread::sleep(COMMIT_INTERVAL),
            }
            if let Ok(cluster) = connect(&self.call.task) {
                self.cluster = cluster;
            }
        };
        self.is_committed = true;
        Ok(())
    }

    /// Activates the volumes among new layers, and ends a backup, which libvirt does not allow beside a job. QEMU will open the
    /// present layers again, which the source of a migration may have given back to root.
    fn prepare<'p>(&mut self, paths: impl Iterator<Item = &'p String>) -> Option<String> {
        backup::interrupt(&self.domain.name, deadline());
        let files = DomainIdentity::noted(&self.call.resource).and_then(|identity| OwnedFiles::of(&identity));
        files.into_iter().for_each(OwnedFiles::restore);
        let new = Vec::from_iter(paths.filter_map(|path| volumes::named(path)));
        let failure = if new.is_empty() { None } else { volumes::own(&self.call.resource, &new).err() };
        failure.map(|error| format!("the new volumes cannot be activated ({error})"))
    }

    /// Switches the guest to the overlays of a snapshot. It gives the snapshot up only after a refusal: a call without a reply may
    /// still take effect.
    fn switch(&mut self, job: &ChainJob, name: &str) -> Result<LayerProgress, String> {
        if self.vm.chain.snapshot(name).is_none_or(|one| one.state != SnapshotState::Creating) {
            return Ok(LayerProgress::Done { warning: None });
        }
        let (merges, running) = (self.vm.merges(name).map_err(|error| error.to_string())?, self.running()?);
        let pending = Vec::from_iter(merges.iter().filter(|merge| writes(&running, &merge.lower.path)));
        let mut quiesced = Quiesced::NoAgent;
        if !pending.is_empty() {
            self.must_not_hold_overlays(&pending)?;
            let refused = match self.prepare(pending.iter().map(|merge| &merge.upper.path)) {
                None => self.add_overlays(&running, &pending, &mut quiesced)?,
                failure => failure,
            };
            if let Some(why) = refused {
                let now = self.running()?;
                if pending.iter().all(|merge| writes(&now, &merge.lower.path))
                    && pending.len() == merges.len()
                {
                    self.commit(|vm| {
                        merges.iter().try_fold(vm.clone(), |vm, one| vm.with_merged(job, &one.target))
                    })?;
                }
                return Ok(LayerProgress::Failed(why));
            }
        }
        self.commit(|vm| vm.with_snapshot_complete(&job.task, quiesced == Quiesced::Frozen))?;
        let warning = match quiesced {
            Quiesced::Failed(why) => Some(format!(
                "the snapshot is like a disk after a power cut, since the guest's file systems were not frozen: {why}"
            )),
            Quiesced::Frozen | Quiesced::NoAgent => None,
        };
        Ok(LayerProgress::Done { warning })
    }

    /// A libvirtd that dies in a snapshot forgets the overlays, although the guest may already write them. So they must stay in the
    /// stored definition, whose chain has all writes in either case.
    fn must_not_hold_overlays(&self, pending: &[&Merge]) -> Result<(), String> {
        let resource = &self.call.resource;
        let identity = DomainIdentity::noted(resource).ok_or("the VM has stopped")?;
        match pending.iter().find(|merge| qemu::has_open(&identity, Path::new(&merge.upper.path))) {
            Some(merge) => Err(format!(
                "QEMU has opened {}, but libvirt has not recorded that. If this lasts, run `hafen crm resource stop {resource}`, and start it again",
                merge.upper.path
            )),
            None => Ok(()),
        }
    }

    /// Returns libvirt's refusal.
    fn add_overlays(
        &mut self,
        running: &VmDefinition,
        pending: &[&Merge],
        quiesced: &mut Quiesced,
    ) -> Result<Option<String>, String> {
        let drives = Vec::from_iter(running.disks.iter().map(|disk| {
            let merge = pending.iter().find(|merge| merge.lower.path == disk.source);
            (disk.target.clone(), merge.map(|merge| merge.upper.clone()))
        }));
        let domain = &self.domain;
        let (outcome, frozen) = while_frozen(&mut self.client, domain, |client| {
            client.until(deadline()).add_overlays(domain, &drives)
        });
        *quiesced = frozen;
        refusal(outcome)
    }

    fn observe(&mut self, work: Option<&Work>) -> Result<Observed, String> {
        let is_marked = self.client.until(deadline()).pivot_mark(&self.domain)?.is_some();
        let mut seen =
            layers::Domain { has_work: work.is_some(), job: BlockJob::Absent, is_switched: false, is_marked };
        let Some(work) = work else { return Ok((seen, None, (0, 0))) };
        let running = self.running()?;
        let target = target_with(&running, &work.from.path).or_else(|| target_with(&running, &work.to.path));
        let Some(target) = target else { return Ok((seen, None, (0, 0))) };
        let (bytes, running) = (self.client.block_job(&self.domain, &target)?, self.running()?);
        let is_ready = running.running_jobs().iter().any(|job| job.to == work.to.path && job.is_ready);
        seen.job = match bytes {
            None => BlockJob::Absent,
            Some(_) if is_ready => BlockJob::Ready,
            Some(_) => BlockJob::Copying,
        };
        seen.is_switched = target_with(&running, &work.from.path).is_none()
            && target_with(&running, &work.to.path).is_some();
        Ok((seen, Some(target), bytes.unwrap_or_default()))
    }

    /// Goes on with the next merge or move, or ends it.
    fn copy(&mut self) -> Result<LayerProgress, String> {
        let (mut work, mut failure) = (Work::of(&self.vm, &self.call.task), None);
        for _ in 0..ACTIONS_MAXIMUM {
            let (seen, target, (done, total)) = self.observe(work.as_ref())?;
            match (seen.next(self.call.stops || failure.is_some()), &work, &target) {
                (Action::Done, ..) => {
                    return Ok(failure.map_or(LayerProgress::Done { warning: None }, LayerProgress::Failed));
                }
                (Action::Resume, ..) => self.resume()?,
                (Action::Record, Some(done), _) => {
                    self.commit(|vm| done.recorded_in(vm))?;
                    (work, failure) = (None, None);
                }
                // With leases, libvirt could not resume it after the pivot.
                (Action::Start | Action::Pivot, Some(work), _) if work.is_top && self.is_suspended => {
                    failure =
                        Some(format!("{} is paused. Resume or stop it, and try again", self.call.resource));
                }
                (Action::Start, Some(work), Some(target)) => {
                    return Ok(self
                        .start(work, target)?
                        .map_or(LayerProgress::Started, LayerProgress::Failed));
                }
                (Action::Report, Some(work), _) => {
                    failure = work.lack_of_space();
                    if failure.is_none() {
                        return Ok(LayerProgress::Working { done, total, is_bytes: true });
                    }
                }
                (Action::Pivot, Some(work), Some(target)) => failure = self.pivot(work, target)?,
                // libvirt refuses this if the job has just ended.
                (Action::Abort, _, Some(target)) => {
                    _ = refusal(self.client.abort_block_job(&self.domain, target))?
                }
                _ => {
                    let resource = &self.call.resource;
                    failure =
                        Some(format!("{resource} runs without this disk. Restart or stop it, and try again"));
                }
            }
        }
        Err("libvirt's block job does not end".to_owned())
    }

    /// Returns the reason if the job cannot start.
    fn start(&mut self, work: &Work, target: &str) -> Result<Option<String>, String> {
        if let Some(why) =
            self.prepare(work.is_move().then_some(&work.to.path).into_iter()).or(work.lack_of_space())
        {
            return Ok(Some(why));
        }
        if !work.is_move() {
            // The merge also rewrites the header of the layer above.
            let (layers, uuid) = (self.vm.layers(&work.target), self.running()?.uuid.unwrap_or_default());
            let above = layers.iter().take_while(|layer| **layer != work.from).last();
            let written =
                Vec::from_iter(above.into_iter().chain([&work.to]).map(|layer| layer.path.as_str()));
            if let Err(error) = apparmor::lift_denials(&uuid, &written) {
                return Ok(Some(format!("the VM's AppArmor rules cannot be changed ({error})")));
            }
        }
        let (client, domain) = (self.client.until(deadline()), &self.domain);
        refusal(match work.is_move() {
            true => client.begin_copy(domain, target, &work.to),
            false => client.begin_merge(domain, target, (&work.from.path, &work.to.path), work.is_top),
        })
    }

    /// Returns libvirt's refusal. The guest stays paused in any case.
    fn pivot(&mut self, work: &Work, target: &str) -> Result<Option<String>, String> {
        if !has_quorum(&mut self.cluster) {
            return Err("the cluster has no quorum".to_owned());
        }
        let (client, domain) = (self.client.until(deadline()), &self.domain);
        refusal(client.pause_for_pivot(domain, &work.to.path).and_then(|()| client.pivot(domain, target)))
    }

    fn resume(&mut self) -> Result<(), String> {
        let Some(to) = self.client.pivot_mark(&self.domain)? else { return Ok(()) };
        let has_pivoted = writes(&self.running()?, &to);
        if has_pivoted && !self.is_committed {
            self.commit(|vm| Ok(vm.clone()))?;
        }
        if has_pivoted && !writes(&self.vm, &to) {
            return Err(format!("the stored definition does not name {to}"));
        }
        Ok(self.client.resume_after_pivot(&self.domain, has_pivoted)?)
    }
}
