//! The steps by which tasks create and remove disks.
//!
//! A host with the previous release knows no temporary names or identities. It writes a disk under its real name, and removes it
//! if the session ends early. Such a disk counts as the task's only after the host has confirmed that it keeps it.

use std::collections::BTreeSet;
use std::time::Duration;

use hafen_api::ErrorCode;
use hafen_cib::Cib;
use hafen_cib::views::ResourceKind;
use hafen_procedures::lifecycle::change::{Discard, State};
use hafen_vm_config::virtual_machines;
use hafen_vm_definition::{Hypervisor, PathRole, Requirement};
use serde::{Deserialize, Serialize};

use super::host_fit::Fit;
use super::storage::storage_of;
use super::{PreparedChange, all_stored, refuse, stored};
use crate::hypervisor::{
    CheckNeeds, Content, CreateFile, DiscardDisk, DiskPath, DiskWrite, IdentifyDisk, InspectImage, KeepFiles,
    NewFile, Origin, PublishDisk, RemoveDisk, RemoveFile, Session, WriteDisk,
};
use crate::tasks::{FailureCause, Flow, Progress, Subject, TaskContext, TaskId};
use crate::{Call, Cluster, Failure};

/// How long a task waits for a host that does not answer. It covers a restart of its daemon.
pub(super) const SILENCE_TIMEOUT_MS: u64 = 120_000;
/// How long an undo tries to remove a disk on a host that answers. A killed writer's tools may still have it open.
const DISCARD_TIMEOUT_MS: u64 = 30_000;
pub(super) const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// Whether a call has failed because its host does not answer.
pub(crate) fn is_silent(failure: &Failure) -> bool {
    matches!(failure, Failure::Silent(_))
        || matches!(failure, Failure::Daemon(error) if error.kind() == ErrorCode::Unreachable)
}

/// Returns the disks, images and UEFI variables that the configuration names.
pub(super) fn named_files(cib: &Cib) -> BTreeSet<String> {
    let stored = all_stored(cib).flat_map(|(_, vm)| {
        vm.all_disks().into_iter().map(|disk| disk.source).chain(vm.spare_files()).chain(vm.nvram)
    });
    let plain = virtual_machines(cib).into_iter().filter_map(|vm| vm.definition).flat_map(|vm| vm.disks);
    stored.chain(plain).chain(crate::images::all(cib).into_iter().map(|image| image.path)).collect()
}

/// Returns the path of a new disk, with a number if a VM has that path. A renamed VM keeps the files with its old name.
pub(super) fn unused_path(cib: &Cib, path: String) -> String {
    let taken = named_files(cib);
    let suffix =
        [".img", ".qcow2", ".fd"].into_iter().find(|suffix| path.ends_with(suffix)).unwrap_or_default();
    let numbered =
        (2..taken.len() + 2).map(|number| format!("{}-{number}{suffix}", &path[..path.len() - suffix.len()]));
    std::iter::once(path.clone()).chain(numbered).find(|one| !taken.contains(one)).unwrap_or_default()
}

impl PreparedChange {
    /// Returns the hosts, other than the writer, that are known to see these new files.
    pub(super) fn sharers_of(&self, hypervisor: Hypervisor, fit: &Fit, files: &[NewFile]) -> Vec<String> {
        // Only the writer can tell whether a replicated volume is the task's.
        let is_everywhere = |file: &NewFile| {
            !file.path.starts_with("/dev/hafen/")
                && storage_of(&self.base, &file.path).is_none_or(|one| one.kind() == ResourceKind::Clone)
        };
        let able = self.hosts.all.iter().filter(|host| host.facts.hypervisors.contains(&hypervisor));
        let sees = |host: &&str| {
            *host != fit.home && !fit.unfit().contains(host) && !fit.unconfirmed.contains(*host)
        };
        able.map(|host| host.name())
            .filter(sees)
            .filter(|_| files.iter().all(is_everywhere))
            .map(str::to_owned)
            .collect()
    }
}

/// Returns a disk's identity. `None` if the host has the previous release.
pub(super) fn identify(
    cluster: &mut Cluster,
    host: &str,
    disk: &DiskPath,
) -> Result<Option<String>, Failure> {
    match cluster.call(host, &IdentifyDisk { disk: disk.clone() }) {
        Ok(None) => Err(Failure::Outdated),
        Err(Failure::Unsupported { .. }) => Ok(None),
        other => other,
    }
}

/// Removes a disk unless it is gone or has another identity.
pub(super) fn remove(
    cluster: &mut Cluster,
    host: &str,
    disk: &DiskPath,
    identity: Option<&str>,
) -> Result<(), Failure> {
    if let Some(identity) = identity {
        return cluster.call(host, &RemoveDisk { disk: disk.clone(), identity: identity.to_owned() });
    }
    let mut session = Session::open(cluster.running()?, host)?;
    let needs = vec![Requirement::Path(PathRole::File, disk.path.clone())];
    if session.ask(&CheckNeeds { needs, marks: Vec::new() })?.iter().all(Result::is_ok) {
        session.ask(&RemoveFile { path: disk.path.clone() })?;
    }
    Ok(())
}

/// Describes the writing of a file, for a task's progress.
fn step_of(file: &NewFile) -> String {
    match (&file.content, file.source(), &file.original) {
        (Content::Image { origin: url @ Origin::Url { .. }, .. }, ..) => format!("Downloading {url}"),
        (Content::Image { origin, .. }, ..) => format!("Copying {origin}"),
        (Content::Restored { source, .. }, ..) => format!("Restoring {}", source.item),
        (_, Some(source), _) => format!("Copying {source}"),
        (.., Some(original)) => format!("Copying {original}"),
        _ => format!("Creating {}", file.path),
    }
}

/// The new disks of a VM, or a new image.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct NewDisks {
    /// The host that writes them, except those whose source is on another host.
    pub(crate) host: String,
    /// Other hosts that see the same folders. They clean up if that host is lost.
    pub(crate) sharers: Vec<String>,
    /// Each with whether it is a volume.
    pub(crate) files: Vec<(NewFile, bool)>,
    /// Makes the tokens unique, since task IDs are short.
    pub(crate) nonce: String,
    /// The VM whose disks are copied, and its packed definition.
    pub(crate) original: Option<(String, String)>,
}

impl NewDisks {
    pub(crate) fn of(cib: &Cib, host: String, sharers: Vec<String>, files: Vec<NewFile>) -> Self {
        let files = files.into_iter().map(|file| {
            let is_volume = crate::pools::pool_of_volume(cib, &file.path).is_some();
            (file, is_volume)
        });
        let nonce = format!("{:016x}", crate::hypervisor::identities().0 >> 64);
        Self { host, sharers, files: files.collect(), nonce, original: None }
    }

    pub(crate) fn token(&self, task: TaskId, index: usize) -> String {
        format!("{task}-{}-{index}", self.nonce)
    }

    fn writer(&self, index: usize) -> &str {
        self.files[index].0.writer().unwrap_or(&self.host)
    }

    /// Returns a subject for each image that is copied. An image with such a task is not removed.
    pub(crate) fn subjects(&self) -> Vec<Subject> {
        let images = self.files.iter().filter_map(|(file, _)| file.source()?.image.as_deref());
        images.map(|name| Subject::Shared(crate::images::subject(name))).collect()
    }

    /// Waits a while if a step has failed because a host does not answer.
    pub(crate) fn outlast(
        &self,
        failure: Failure,
        state: &mut State,
        context: &mut TaskContext,
    ) -> Result<Flow, Failure> {
        if !is_silent(&failure) || self.files.is_empty() {
            return Err(failure);
        }
        if state.timer.has_expired(context.now_ms(), SILENCE_TIMEOUT_MS) {
            state.timer.reset();
            return Err(failure);
        }
        let host = self.writer(state.written().len().min(self.files.len() - 1));
        context.progress(Progress { step: format!("Waiting for {host}"), ..Progress::default() });
        Ok(Flow::Wait(RETRY_INTERVAL))
    }

    fn path(&self, index: usize) -> DiskPath {
        let (file, is_volume) = &self.files[index];
        DiskPath { path: file.path.clone(), is_volume: *is_volume }
    }

    /// Fails if the original may no longer match its copy.
    pub(crate) fn check_original(&self, cib: &Cib) -> Result<(), Failure> {
        let Some((vm, packed)) = &self.original else { return Ok(()) };
        if hafen_vm_config::virtual_machine(cib, vm).is_some_and(|vm| vm.should_run) {
            return refuse(format!("{vm} was started while its disks were copied"));
        }
        if stored(cib, vm)?.packed() != *packed {
            return refuse(format!("{vm} was changed before its disks were copied"));
        }
        Ok(())
    }

    pub(crate) fn write(
        &self,
        index: usize,
        state: &mut State,
        context: &mut TaskContext,
    ) -> Result<Flow, Failure> {
        let ((file, is_volume), host) = (self.files[index].clone(), self.writer(index));
        let progress =
            Progress { step: step_of(&file), target: Some(host.to_owned()), ..Progress::default() };
        let call = WriteDisk { token: self.token(context.id(), index), file, is_volume };
        let mut session = Session::open(context.cluster().running()?, host)?;
        if call.file.content != Content::Plain && !session.offers::<InspectImage>() {
            return Err(Failure::Unsupported { host: host.to_owned(), method: InspectImage::METHOD });
        }
        let identity = match session.ask(&call) {
            Ok(DiskWrite::Written(identity)) => Some(identity),
            Ok(DiskWrite::Writing(bytes)) => {
                let is_known = bytes.total > 0;
                context.progress(Progress {
                    done: (is_known || bytes.done > 0).then_some(bytes.done),
                    total: is_known.then_some(bytes.total),
                    is_bytes: true,
                    rate_per_second: (is_known || bytes.done > 0).then_some(bytes.per_second),
                    seconds_left: bytes
                        .total
                        .saturating_sub(bytes.done)
                        .checked_div(bytes.per_second)
                        .filter(|_| is_known),
                    ..progress
                });
                state.timer.reset();
                return Ok(Flow::Wait(Duration::from_millis(100)));
            }
            Err(Failure::Unsupported { .. }) => {
                context.progress(progress);
                // Do not try again after a silence: that host may still write the file, and then removes it by its name.
                let made = session
                    .ask(&CreateFile { file: call.file.clone() })
                    .and_then(|()| session.ask(&KeepFiles {}));
                made.map_err(|why| match why {
                    Failure::Silent(message) => Failure::Task { cause: FailureCause::Unavailable, message },
                    other => other,
                })?;
                None
            }
            Err(failure) => return Err(failure),
        };
        context.log(format!("{host} has written {}", call.file.path));
        state.note_written(identity);
        Ok(Flow::Continue)
    }

    /// Gives the written disks their real names.
    pub(crate) fn publish(&self, state: &State, context: &mut TaskContext) -> Result<(), Failure> {
        for (index, identity) in state.written().iter().enumerate().take(self.files.len()) {
            let Some(identity) = identity.clone() else { continue };
            let call =
                PublishDisk { token: self.token(context.id(), index), disk: self.path(index), identity };
            context.cluster().call(self.writer(index), &call)?;
        }
        Ok(())
    }

    /// Returns whether the disk is gone.
    fn try_discard(
        &self,
        discard: Discard<'_>,
        cib: &Cib,
        context: &mut TaskContext,
    ) -> Result<bool, Failure> {
        let (Discard::Partial(index) | Discard::Complete(index, _)) = discard;
        let disk = self.path(index);
        let is_in_use = named_files(cib).contains(&disk.path);
        let identity = match discard {
            Discard::Partial(_) => None,
            Discard::Complete(_, Some(identity)) => Some(identity.to_owned()),
            Discard::Complete(_, None) if is_in_use => return Ok(true),
            Discard::Complete(_, None) => {
                return remove(context.cluster(), &self.host, &disk, None).map(|()| true);
            }
        };
        let call = DiscardDisk { token: self.token(context.id(), index), disk, identity, is_in_use };
        match context.cluster().call(self.writer(index), &call) {
            Err(Failure::Unsupported { .. }) => Ok(true),
            // A writer in standby has stopped its pools.
            Err(failure) if is_silent(&failure) || call.disk.is_volume && !failure.is_transient() => {
                // Only the writer can tell whether a replicated volume is the task's.
                let home = (!call.disk.path.starts_with("/dev/hafen/")).then_some(&self.host);
                let mut others = self.sharers.iter().chain(home).filter(|host| *host != self.writer(index));
                others.find_map(|host| context.cluster().call(host, &call).ok()).ok_or(failure)
            }
            other => other,
        }
    }

    /// Removes one disk of a failed or cancelled task. Halts if that stays impossible, so that the disk is not forgotten.
    pub(crate) fn discard(
        &self,
        discard: Discard<'_>,
        state: &mut State,
        cib: &Cib,
        context: &mut TaskContext,
    ) -> Result<Flow, Failure> {
        let (Discard::Partial(index) | Discard::Complete(index, _)) = discard;
        let path = self.path(index).path;
        let failure = match self.try_discard(discard, cib, context) {
            Ok(true) => {
                state.note_discarded();
                return Ok(Flow::Continue);
            }
            Ok(false) => None,
            Err(failure) if failure.is_transient() => return Err(failure),
            Err(failure) => Some(failure),
        };
        let target = Some(self.writer(index).to_owned());
        context.progress(Progress { step: format!("Removing {path}"), target, ..Progress::default() });
        let Some(failure) = failure else { return Ok(Flow::Wait(Duration::from_millis(100))) };
        let limit_ms = if is_silent(&failure) { SILENCE_TIMEOUT_MS } else { DISCARD_TIMEOUT_MS };
        if !state.timer.has_expired(context.now_ms(), limit_ms) {
            return Ok(Flow::Wait(RETRY_INTERVAL));
        }
        state.is_stuck = true;
        state.timer.reset();
        Ok(Flow::Halt(format!("the new disk {path} cannot be removed ({failure})")))
    }
}
