//! The libvirt calls of a backup.

use serde_json::{Value, json};

use super::{Client, Domain};
use crate::libvirt::wire::{CallError, QEMU_PROGRAM};

const BACKUP_BEGIN: u32 = 421;
/// A procedure of [`QEMU_PROGRAM`].
const MONITOR_COMMAND: u32 = 1;

impl Client {
    /// Begins a backup without a checkpoint. It lasts until [`Self::abort_job`].
    pub fn begin_backup(&mut self, domain: &Domain, xml: &str) -> Result<(), CallError> {
        self.0.call(BACKUP_BEGIN, domain.arguments().text(xml).optional(None).number(0)).map(drop)
    }

    /// Runs a command of QEMU's monitor, and returns its result. libvirt has no calls for bitmaps that are only in memory.
    pub fn monitor_command(
        &mut self,
        domain: &Domain,
        command: &str,
        arguments: &Value,
    ) -> Result<Value, CallError> {
        let request = json!({ "execute": command, "arguments": arguments }).to_string();
        let mut reply = self.0.call_program(
            QEMU_PROGRAM,
            MONITOR_COMMAND,
            domain.arguments().text(&request).number(0),
        )?;
        let reply: Value = serde_json::from_str(&reply.text()?).map_err(|_| CallError::Garbled)?;
        let refused =
            || CallError::Refused { code: 0, text: format!("{command}: {}", reply["error"]["desc"]) };
        reply.get("return").cloned().ok_or_else(refused)
    }
}
