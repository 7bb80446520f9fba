//! The libvirt calls that boot and observe the domain of a test restore.

use super::{CREATE_XML, Client, Domain};
use crate::libvirt::wire::{Arguments, CallError};

const START_AUTODESTROY: u32 = 2;
const PING_TIMEOUT_SECONDS: u32 = 1;

impl Client {
    /// Starts a transient domain that libvirt destroys when this connection closes.
    pub fn create_for_connection(&mut self, xml: &str) -> Result<Domain, CallError> {
        Domain::read(&mut self.0.call(CREATE_XML, Arguments::default().text(xml).number(START_AUTODESTROY))?)
    }

    /// Returns the number of bytes that the guest has written to all of its disks.
    pub fn bytes_written(&mut self, domain: &Domain) -> Result<u64, CallError> {
        Ok(self.disk_statistics(domain)?.get("wr_bytes").copied().unwrap_or(0))
    }

    pub fn agent_answers(&mut self, domain: &Domain) -> bool {
        self.agent_command(domain, "guest-ping", PING_TIMEOUT_SECONDS).is_ok()
    }
}
