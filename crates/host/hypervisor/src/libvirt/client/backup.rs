//! The libvirt calls of a backup.

use serde_json::{Value, json};

use super::{Client, Domain};
use crate::libvirt::wire::{Arguments, CallError, QEMU_PROGRAM};

const BACKUP_BEGIN: u32 = 421;
/// Procedures of [`QEMU_PROGRAM`].
const MONITOR_COMMAND: u32 = 1;
const REGISTER_FOR_MONITOR_EVENTS: u32 = 4;
const MONITOR_EVENT: u32 = 6;

impl Client {
    /// Begins a backup without a checkpoint. It lasts until [`Self::abort_job`].
    pub fn begin_backup(&mut self, domain: &Domain, xml: &str) -> Result<(), CallError> {
        self.0.call(BACKUP_BEGIN, domain.arguments().text(xml).optional(None).number(0)).map(drop)
    }

    /// Subscribes to QEMU's reports that the guest has opened or closed a serial port. Make no further call on this connection.
    pub fn watch_ports(&mut self, domain: &Domain) -> Result<(), CallError> {
        let arguments =
            domain.after(Arguments::default().number(1)).optional(Some("VSERPORT_CHANGE")).number(0);
        self.0.call_program(QEMU_PROGRAM, REGISTER_FOR_MONITOR_EVENTS, arguments).map(drop)
    }

    /// Whether this port is open, by the last of the reports that have arrived. `None` if none is about it.
    pub fn port_change(&mut self, port: &str) -> Result<Option<bool>, CallError> {
        let mut is_open = None;
        while let Some((MONITOR_EVENT, mut body)) = self.0.next_event()? {
            let (_callback, _domain, _event) = (body.number()?, Domain::read(&mut body)?, body.text()?);
            let (_seconds, _microseconds, has_details) = (body.long()?, body.number()?, body.number()? != 0);
            if has_details
                && let Ok(details) = serde_json::from_str::<Value>(&body.text()?)
                && details["id"] == port
            {
                is_open = Some(details["open"] == true);
            }
        }
        Ok(is_open)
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
