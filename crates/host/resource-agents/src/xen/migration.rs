//! Live migration with `xl`, and the steps that recover a broken one (`hafen_protocol::handover`).
//!
//! During a migration both hosts have a copy of the VM, and running both would corrupt its disks. So the VM arrives paused,
//! `migrate_to` succeeds only when the source's copy is gone, and only `migrate_from` resumes the target's. The domains' names
//! show how far a migration has come:
//!
//! | `xl migrate -p` | source | target |
//! |---|---|---|
//! | copies the memory | `NAME` runs | `NAME--incoming` |
//! | copies the rest | `NAME` is suspended | `NAME--incoming` |
//! | hands over | `NAME--migratedaway` | `NAME`, paused |
//! | is done | no domain | `NAME`, paused |
//!
//! After a failure in the first two rows `xl` resumes the source's copy. So `NAME--incoming` never counts as complete.

use hafen_hypervisor::outcome::AgentError;
use hafen_hypervisor::program;
use hafen_hypervisor::xen::notes::Note;
use hafen_hypervisor::xen::state::CopyState;
use hafen_hypervisor::xen::transfer::Transfer;
use hafen_hypervisor::xen::xl::Domain;
use hafen_protocol::handover::{RecoveryStep, VmCopyState};
use hafen_sys::Deadline;

use super::target::Target;
use super::vm::VmContext;
use super::{sessions, sizing};
use crate::cluster;
use crate::operation::OperationMeta;

pub(super) const NO_SHADOW_PAGING: &str = "this Xen has no shadow paging and cannot live-migrate PV guests. \
    'op migrate_to on-fail=restart' allows stop and start instead. Or make the guest PVH or HVM";

/// A local receiver that makes a migration fail: it sends xl's banner, reads the first MiB of the stream, and disconnects.
const FAILING_RECEIVER: &str = "xl migrate-receive </dev/null 2>/dev/null; exec head -c 1048576 >/dev/null";

pub(super) fn migrate_to(vm: &VmContext<'_>, operation: &OperationMeta) -> Result<(), AgentError> {
    let node =
        operation.migrate_target.as_deref().ok_or_else(|| vm.error("cannot migrate: no target is given"))?;
    vm.abort_transfer()?;
    let Some((CopyState::Running, domain)) = vm.probe()? else {
        return Err(vm.error("cannot migrate: it does not run here"));
    };
    vm.notes.forget_migration()?;
    if domain.is_paused() {
        return Err(vm.error("cannot migrate while it is paused. Resume it with `hafen vm resume`"));
    }
    let config = vm.xl.config(&domain)?;
    if config["c_info"]["type"] == "pv" && !vm.xl.info()?.can_migrate_pv() {
        return Err(AgentError::generic(NO_SHADOW_PAGING));
    }
    cluster::refuse_lesser_cpu(node)?;
    let mut target = Target::find(vm, node)?;
    let mut drives =
        config["disks"].as_array().into_iter().flatten().filter_map(|disk| disk["pdev_path"].as_str());
    if let Some(path) = drives.find(|path| hafen_vm_definition::is_cloud_init_volume(path)) {
        crate::cloud_init::send(&vm.parameters.resource, path, node)?;
    }
    let cards = config["nics"].as_array().into_iter().flatten();
    crate::vlans::make_on(
        node,
        cards.filter_map(|card| card["bridge"].as_str().map(str::to_owned)).collect(),
    )?;
    target.check(vm, &domain, &config)?;
    let transfer = target.begin_transfer(vm, &domain)?;
    if vm.xl.deadline.poll(|| transfer.has_ended().then_some(())).is_none() {
        transfer.cut(Deadline::after((operation.timeout - operation.own_limit()) / 2));
        return Err(vm.error(&format!("did not reach {node} in time. Raise the timeout of migrate_to")));
    }
    if vm.notes.read(Note::Left).is_none() {
        let log = vm.notes.read(Note::Log).unwrap_or_default();
        eprintln!("{log}");
        return Err(AgentError::generic(format!("xl migrate to {node} failed: {}", program::summary(&log))));
    }
    match settle(vm, RecoveryStep::Release)? {
        VmCopyState::Left => Ok(()),
        _ => Err(vm.error("is still here after xl migrate")),
    }
}

pub(super) fn migrate_from(vm: &VmContext<'_>) -> Result<(), AgentError> {
    vm.notes.forget_migration()?;
    match vm.probe()? {
        Some((CopyState::Arrived, domain)) => {
            vm.xl.on(&domain, "unpause", &[])?;
            sessions::leave(vm, &domain);
        }
        Some((CopyState::Running, domain)) => {
            sessions::leave(vm, &domain);
            return Ok(());
        }
        _ => return Err(vm.error("has not arrived here")),
    }
    sizing::share_memory(vm, 0);
    match vm.probe()? {
        Some((CopyState::Running, _)) => Ok(()),
        _ => Err(vm.error("has arrived, but does not run. See /var/log/xen and xl dmesg")),
    }
}

pub(super) fn settle(vm: &VmContext<'_>, step: RecoveryStep) -> Result<VmCopyState, AgentError> {
    if step.is_on_target() {
        return on_target(vm, step);
    }
    vm.abort_transfer()?;
    let is_ours = |domain: &Domain| Transfer::noted(vm.notes).is_some_and(|ours| ours.domain_id == domain.id);
    match (vm.probe_past_reboot()?, step) {
        (Some((CopyState::Running, _)), _) => vm.notes.forget_migration().map(|()| VmCopyState::Running),
        (Some((CopyState::Suspended, domain)), _) if !is_ours(&domain) => {
            Err(vm.error("was suspended outside the cluster, and may run elsewhere"))
        }
        (Some((CopyState::Suspended, _)), RecoveryStep::Release) => {
            vm.notes.write(Note::Left, "")?;
            vm.destroy_all().map(|()| VmCopyState::Left)
        }
        (Some((CopyState::Suspended, domain)), RecoveryStep::Resume) => resume(vm, &domain),
        (Some((CopyState::Suspended, _)), _) => Ok(VmCopyState::Held),
        (Some((CopyState::Arrived | CopyState::Ended, _)), _) => {
            Err(vm.error("has a domain here that neither runs nor is suspended"))
        }
        _ if vm.notes.read(Note::Left).is_some() => Ok(VmCopyState::Left),
        _ => Ok(VmCopyState::Absent),
    }
}

fn on_target(vm: &VmContext<'_>, step: RecoveryStep) -> Result<VmCopyState, AgentError> {
    if step == RecoveryStep::Discard {
        vm.destroy(|state| state != CopyState::Running)?;
    }
    match vm.probe()? {
        Some((CopyState::Running, _)) => Ok(VmCopyState::Running),
        Some((CopyState::Arrived, _)) => Ok(VmCopyState::Held),
        None if step == RecoveryStep::Discard => {
            hafen_hypervisor::cloud_init::remove(&vm.parameters.resource);
            Ok(VmCopyState::Absent)
        }
        None | Some((CopyState::Incoming, _)) => Ok(VmCopyState::Absent),
        Some((CopyState::Suspended | CopyState::Ended, _)) => {
            Err(vm.error("has a domain here that did not just arrive"))
        }
    }
}

fn resume(vm: &VmContext<'_>, domain: &Domain) -> Result<VmCopyState, AgentError> {
    vm.notes.remove(Note::Left)?;
    if domain.name != vm.name {
        vm.xl.run("rename", &["--", &domain.id.to_string(), &vm.name])?;
    }
    // Xen 4.17's xl has no command to resume a suspended domain. But it resumes one after a failed transfer, so cause one.
    let outcome = vm.xl.run("migrate", &["-s", "", &domain.id.to_string(), FAILING_RECEIVER]);
    match vm.probe()? {
        Some((CopyState::Running, _)) => vm.notes.forget_migration().map(|()| VmCopyState::Running),
        _ => {
            Err(vm.error(&format!("could not be resumed: {}", outcome.unwrap_or_else(|error| error.reason))))
        }
    }
}
