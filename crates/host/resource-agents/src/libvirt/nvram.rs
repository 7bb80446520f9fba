//! The source's part in migrating a VM with an `<nvram>` of its own. QEMU misses the variables that are written meanwhile.

use std::io;
use std::path::PathBuf;
use std::time::Duration;

use hafen_hypervisor::files::real;
use hafen_hypervisor::firmware::Flash;
use hafen_hypervisor::libvirt::LibvirtDriver;
use hafen_hypervisor::outcome::AgentError;
use hafen_sys::Deadline;
use hafen_vm_definition::VmDefinition;

use super::vm::VmContext;
use crate::{bounded, cluster};

/// Timeout for reading and sending the variables after the transfer. The VM is paused meanwhile.
const SEND_LIMIT: Duration = Duration::from_secs(5);

/// The file of a VM's variables, and its content before the transfer.
pub(super) struct Nvram {
    path: PathBuf,
    before: Flash,
}

/// Runs work that may hang on storage.
fn within<T: Send + 'static>(
    deadline: Deadline,
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    bounded::within(deadline, work).unwrap_or_else(|| Err(io::ErrorKind::TimedOut.into()))
}

impl Nvram {
    /// Reads the variables, and refuses the migration if that fails. `None` if the VM has no such file.
    pub(super) fn before_migration(
        vm: &VmContext,
        running: &VmDefinition,
    ) -> Result<Option<Self>, AgentError> {
        let is_qemu = vm.parameters.driver == LibvirtDriver::Qemu;
        let Some(source) = running.nvram.as_ref().filter(|_| is_qemu) else { return Ok(None) };
        let name = source.clone();
        let outcome = within(vm.soon(), move || {
            let path = real(&name)?;
            Ok(Self { before: Flash::read(&path)?, path })
        });
        match outcome {
            Ok(nvram) => Ok(Some(nvram)),
            // The firmware has no flash, or its file was deleted. Then only a migration keeps the variables.
            Err(error) if error.kind() == io::ErrorKind::NotFound && !source.contains("://") => Ok(None),
            Err(error) => Err(AgentError::generic(format!(
                "a live migration could lose UEFI variables, because this host cannot read {source} ({error}). Fix that, or stop the VM to move it"
            ))),
        }
    }

    /// Sends the variables to the paused copy if they have changed. It never fails, since that copy is the only one.
    pub(super) fn send_changes(self, vm: &VmContext, target: &str) {
        let (domain, target) = (vm.identity.name.clone(), target.to_owned());
        let outcome = within(vm.deadline.at_most(SEND_LIMIT.min(vm.deadline.left() / 2)), move || {
            let after = Flash::read(&self.path)?;
            if after == self.before {
                return Ok(());
            }
            let mut daemon =
                cluster::daemon().ok_or_else(|| io::Error::other("this host's daemon does not answer"))?;
            daemon
                .call(&target, &after.to_call(&domain))
                .map_err(|failure| io::Error::other(failure.to_string()))
        });
        if let Err(error) = outcome {
            eprintln!("WARNING: UEFI variables that were written during the migration may be lost: {error}");
        }
    }
}
