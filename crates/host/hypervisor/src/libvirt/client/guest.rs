//! The libvirt calls about the system inside a domain.

use super::{Client, Domain};
use crate::libvirt::wire::{CallError, QEMU_PROGRAM};

const INTERFACE_ADDRESSES: u32 = 353;
/// A procedure of [`QEMU_PROGRAM`].
const AGENT_COMMAND: u32 = 3;

/// The tables from which libvirt can read addresses without the guest.
#[derive(Debug, Clone, Copy)]
pub(crate) enum AddressTable {
    Leases = 0,
    Arp = 2,
}

impl Client {
    /// Runs a command of the QEMU guest agent that has no arguments, and returns the reply as JSON. libvirt gives up after
    /// `timeout_seconds`. Before that, it waits up to 5 s for the agent to synchronize.
    pub(crate) fn agent_command(
        &mut self,
        domain: &Domain,
        command: &str,
        timeout_seconds: u32,
    ) -> Result<String, CallError> {
        let request = serde_json::json!({ "execute": command }).to_string();
        let arguments = domain.arguments().text(&request).number(timeout_seconds).number(0);
        let mut reply = self.0.call_program(QEMU_PROGRAM, AGENT_COMMAND, arguments)?;
        if reply.number()? == 0 { Ok(String::new()) } else { reply.text() }
    }

    /// Returns pairs of a MAC address and an IP address.
    pub(crate) fn addresses(
        &mut self,
        domain: &Domain,
        table: AddressTable,
    ) -> Result<Vec<(String, String)>, CallError> {
        let mut reply =
            self.0.call(INTERFACE_ADDRESSES, domain.arguments().number(table as u32).number(0))?;
        let mut pairs = Vec::new();
        for _ in 0..reply.number()? {
            let _name = reply.text()?;
            let mac = if reply.number()? == 0 { String::new() } else { reply.text()? };
            for _ in 0..reply.number()? {
                let (_family, address, _prefix) = (reply.number()?, reply.text()?, reply.number()?);
                pairs.push((mac.clone(), address));
            }
        }
        Ok(pairs)
    }
}
