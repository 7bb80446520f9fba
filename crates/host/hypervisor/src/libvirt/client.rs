//! A client for the libvirt RPC calls that the agent needs.

mod backup;
pub mod blocks;
mod devices;
pub(crate) mod guest;
pub mod liveness;
pub mod statistics;
mod test_restore;

use std::path::Path;
use std::time::Duration;

use hafen_sys::Deadline;

use super::identity::{DomainIdentity, Uuid};
use super::wire::{Arguments, CallError, Reply, Wire};

pub const SOCKET: &str = "/run/libvirt/libvirt-sock";
/// The XML namespace of the agent's element in a domain's metadata.
pub(crate) const NAMESPACE: &str = "urn:hafen:migration:1";

const OPEN: u32 = 1;
const CLOSE: u32 = 2;
const CREATE_XML: u32 = 10;
const DESTROY: u32 = 12;
const GET_XML: u32 = 14;
const GET_AUTOSTART: u32 = 15;
const LOOKUP_BY_NAME: u32 = 23;
const LOOKUP_BY_UUID: u32 = 24;
const REBOOT: u32 = 27;
const RESUME: u32 = 28;
const SET_AUTOSTART: u32 = 29;
const SET_MEMORY: u32 = 31;
const SHUTDOWN: u32 = 33;
const SUSPEND: u32 = 34;
const AUTH_LIST: u32 = 66;
const AUTH_POLKIT: u32 = 70;
const IS_PERSISTENT: u32 = 151;
const GET_JOB_INFO: u32 = 163;
const ABORT_JOB: u32 = 164;
const SET_MAX_DOWNTIME: u32 = 166;
const HAS_MANAGED_SAVE_IMAGE: u32 = 183;
const COUNT_SNAPSHOTS: u32 = 187;
const DELETE_SNAPSHOT: u32 = 193;
const GET_STATE: u32 = 212;
const UNDEFINE_FLAGS: u32 = 231;
const ABORT_BLOCK_JOB: u32 = 237;
const RESET: u32 = 245;
const GET_DISK_ERRORS: u32 = 263;
const SET_METADATA: u32 = 264;
const GET_METADATA: u32 = 265;
const LIST_ALL: u32 = 273;
const LIST_ALL_SNAPSHOTS: u32 = 274;
const MIGRATE_PERFORM3_PARAMS: u32 = 305;
const DEFINE_XML_FLAGS: u32 = 350;

const ERROR_INVALID_ARGUMENT: u32 = 8;
const ERROR_NO_DOMAIN: u32 = 42;
const ERROR_NOT_RUNNING: u32 = 55;
const ERROR_NO_METADATA: u32 = 80;
pub const ERROR_MIGRATE_UNSAFE: u32 = 81;

/// The protocol's limit of disk errors in one reply.
const DISK_ERRORS_MAXIMUM: u32 = 256;
const DISK_NO_SPACE: u32 = 2;
/// Codes of `virDomainState` and `virDomainPausedReason`.
const PAUSED_WITHOUT_REASON: (u32, u32) = (3, 0);
const PAUSED_BY_IO_ERROR: (u32, u32) = (3, 5);
const POLKIT: u32 = 2;
const START_PAUSED: u32 = 1;
const METADATA_ELEMENT: u32 = 2;
const AFFECT_LIVE: u32 = 1;
const METADATA_ONLY: u32 = 2;
const KEEP_NVRAM: u32 = 8;
const KEEP_TPM: u32 = 64;
const PARAMETER_INTEGER: u32 = 1;
const PARAMETER_UNSIGNED_LONG: u32 = 4;
const PARAMETER_STRING: u32 = 7;

/// The XML of a running domain, with the paths and ports of this run.
pub const XML_LIVE: u32 = 0;
/// Adds the passwords to the XML.
pub(crate) const XML_SECURE: u32 = 1;
/// With passwords, as the domain would start.
pub const XML_DEFINED: u32 = 1 | 2;
/// With passwords, as the domain runs, in a form that can be defined.
pub const XML_MIGRATABLE: u32 = 1 | 8;

/// Live, peer to peer, and paused on the target: libvirt by itself could run the guest on both hosts.
const MIGRATE_ALWAYS: u32 = 1 | 2 | 32;
pub const MIGRATE_TUNNELLED: u32 = 4;
pub const MIGRATE_UNSAFE: u32 = 512;
pub const MIGRATE_ABORT_ON_ERROR: u32 = 4096;
pub const MIGRATE_AUTO_CONVERGE: u32 = 8192;
pub const MIGRATE_TLS: u32 = 65536;
const MIGRATE_PARALLEL: u32 = 1 << 17;

/// A domain that libvirt knows.
#[derive(Debug, Clone)]
pub struct Domain {
    pub name: String,
    pub uuid: Uuid,
    id: u32,
}

impl Domain {
    /// Returns the number of this run of the domain.
    pub fn id(&self) -> u32 {
        self.id
    }

    fn read(reply: &mut Reply) -> Result<Self, CallError> {
        Ok(Self { name: reply.text()?, uuid: Uuid(reply.array()?), id: reply.number()? })
    }

    fn arguments(&self) -> Arguments {
        self.after(Arguments::default())
    }

    fn after(&self, earlier: Arguments) -> Arguments {
        earlier.text(&self.name).raw(&self.uuid.0).number(self.id)
    }
}

/// The destination and options of a migration.
#[derive(Debug, Default)]
pub struct Route {
    /// The URI of the target's libvirtd.
    pub uri: String,
    pub parameters: Vec<(&'static str, String)>,
    /// Bandwidth limit in MiB/s.
    pub speed: Option<u64>,
    /// The number of connections for the memory, if there are several.
    pub streams: Option<u32>,
    pub flags: u32,
}

/// The progress of a domain's job.
#[derive(Debug, Clone, Copy, Default)]
pub struct Job {
    pub total_bytes: u64,
    pub processed_bytes: u64,
    pub remaining_bytes: u64,
    pub elapsed_ms: u64,
}

/// Maps the libvirt errors in `codes` to `Ok(None)`.
fn unless<T>(result: Result<T, CallError>, codes: &[u32]) -> Result<Option<T>, CallError> {
    match result {
        Err(CallError::Refused { code, .. }) if codes.contains(&code) => Ok(None),
        other => other.map(Some),
    }
}

pub struct Client(Wire);

impl Client {
    pub fn open(uri: &str, deadline: Deadline) -> Result<Self, CallError> {
        let mut wire = Wire::new(crate::qmp::connect(Path::new(SOCKET), deadline)?, deadline);
        let mut methods = wire.call(AUTH_LIST, Arguments::default())?;
        if methods.number()? > 0 && methods.number()? == POLKIT {
            wire.call(AUTH_POLKIT, Arguments::default())?;
        }
        wire.call(OPEN, Arguments::default().optional(Some(uri)).number(0))?;
        Ok(Self(wire))
    }

    /// Sets the deadline of the following calls.
    pub fn until(&mut self, deadline: Deadline) -> &mut Self {
        self.0.deadline = deadline;
        self
    }

    pub fn find(&mut self, identity: &DomainIdentity) -> Result<Option<Domain>, CallError> {
        let by_uuid = identity.uuid.map(|uuid| (LOOKUP_BY_UUID, Arguments::default().raw(&uuid.0)));
        let by_name = (LOOKUP_BY_NAME, Arguments::default().text(&identity.name));
        for (procedure, arguments) in by_uuid.into_iter().chain([by_name]) {
            if let Some(mut reply) = unless(self.0.call(procedure, arguments), &[ERROR_NO_DOMAIN])? {
                return Domain::read(&mut reply).map(Some);
            }
        }
        Ok(None)
    }

    /// Returns libvirt's codes for the state and its reason, or `None` if the domain is gone.
    pub fn state(&mut self, domain: &Domain) -> Result<Option<(u32, u32)>, CallError> {
        let reply = unless(self.0.call(GET_STATE, domain.arguments().number(0)), &[ERROR_NO_DOMAIN])?;
        let Some(mut reply) = reply else { return Ok(None) };
        let state = (reply.number()?, reply.number()?);
        // QEMU 10.0 reports at most one I/O error a second. So libvirt knows no reason if a resumed VM is paused again at once.
        let is_io_error = state == PAUSED_WITHOUT_REASON
            && match self.disk_errors(domain) {
                Err(CallError::Refused { .. }) => false,
                errors => errors.map(|(full, has_other)| !full.is_empty() || has_other)?,
            };
        Ok(Some(if is_io_error { PAUSED_BY_IO_ERROR } else { state }))
    }

    pub fn all(&mut self) -> Result<Vec<Domain>, CallError> {
        let mut reply = self.0.call(LIST_ALL, Arguments::default().number(1).number(0))?;
        (0..reply.number()?).map(|_| Domain::read(&mut reply)).collect()
    }

    /// Returns `None` if the domain is gone.
    pub fn xml(&mut self, domain: &Domain, flags: u32) -> Result<Option<String>, CallError> {
        let reply = unless(self.0.call(GET_XML, domain.arguments().number(flags)), &[ERROR_NO_DOMAIN])?;
        reply.map(|mut reply| reply.text()).transpose()
    }

    /// With `is_strict`, libvirt checks the XML against its schema.
    pub fn define(&mut self, xml: &str, is_strict: bool) -> Result<Domain, CallError> {
        Domain::read(
            &mut self.0.call(DEFINE_XML_FLAGS, Arguments::default().text(xml).number(is_strict.into()))?,
        )
    }

    /// Removes libvirt's own definition, if it has one, and no other file.
    pub fn undefine(&mut self, domain: &Domain) -> Result<(), CallError> {
        if self.0.call(IS_PERSISTENT, domain.arguments())?.number()? == 0 {
            return Ok(());
        }
        // Pass `KEEP_TPM` only if needed: libvirt 9 obeys it, but logs an error.
        let has_tpm = self.xml(domain, XML_DEFINED)?.is_some_and(|xml| xml.contains("<tpm"));
        let flags = if has_tpm { KEEP_NVRAM | KEEP_TPM } else { KEEP_NVRAM };
        let keeping = self.0.call(UNDEFINE_FLAGS, domain.arguments().number(flags));
        // The Xen driver rejects these flags, and deletes neither NVRAM nor TPM state.
        if unless(keeping, &[ERROR_INVALID_ARGUMENT])?.is_none() {
            self.0.call(UNDEFINE_FLAGS, domain.arguments().number(0))?;
        }
        Ok(())
    }

    /// Whether a call returns a number above 0. Any error counts as false, since a driver may lack the call.
    fn has(&mut self, procedure: u32, domain: &Domain) -> bool {
        let count = self.0.call(procedure, domain.arguments().number(0)).and_then(|mut reply| reply.number());
        count.is_ok_and(|count| count > 0)
    }

    pub fn has_saved_state(&mut self, domain: &Domain) -> bool {
        self.has(HAS_MANAGED_SAVE_IMAGE, domain)
    }

    pub fn has_snapshots(&mut self, domain: &Domain) -> bool {
        self.has(COUNT_SNAPSHOTS, domain)
    }

    /// Removes libvirt's records of a domain's snapshots, and returns their names. The data stays in the images.
    pub fn forget_snapshots(&mut self, domain: &Domain) -> Result<Vec<String>, CallError> {
        let mut reply = self.0.call(LIST_ALL_SNAPSHOTS, domain.arguments().number(1).number(0))?;
        let mut names = Vec::new();
        for _ in 0..reply.number()? {
            let (name, owner) = (reply.text()?, Domain::read(&mut reply)?);
            let snapshot = owner.after(Arguments::default().text(&name));
            self.0.call(DELETE_SNAPSHOT, snapshot.number(METADATA_ONLY))?;
            names.push(name);
        }
        Ok(names)
    }

    pub fn set_memory(&mut self, domain: &Domain, kib: u64) -> Result<(), CallError> {
        self.0.call(SET_MEMORY, domain.arguments().long(kib)).map(drop)
    }

    pub fn create_paused(&mut self, xml: &str) -> Result<Domain, CallError> {
        Domain::read(&mut self.0.call(CREATE_XML, Arguments::default().text(xml).number(START_PAUSED))?)
    }

    pub fn resume(&mut self, domain: &Domain) -> Result<(), CallError> {
        self.0.call(RESUME, domain.arguments()).map(drop)
    }

    pub(crate) fn suspend(&mut self, domain: &Domain) -> Result<(), CallError> {
        self.0.call(SUSPEND, domain.arguments()).map(drop)
    }

    pub fn shut_down(&mut self, domain: &Domain) -> Result<(), CallError> {
        self.0.call(SHUTDOWN, domain.arguments()).map(drop)
    }

    /// Asks the guest to reboot, through its agent or else by the power button.
    pub fn reboot(&mut self, domain: &Domain) -> Result<(), CallError> {
        self.0.call(REBOOT, domain.arguments().number(0)).map(drop)
    }

    pub fn reset(&mut self, domain: &Domain) -> Result<(), CallError> {
        self.0.call(RESET, domain.arguments().number(0)).map(drop)
    }

    pub fn destroy(&mut self, domain: &Domain) -> Result<(), CallError> {
        self.0.call(DESTROY, domain.arguments()).map(drop)
    }

    pub fn disable_autostart(&mut self, domain: &Domain) -> Result<(), CallError> {
        if self.0.call(GET_AUTOSTART, domain.arguments())?.number()? != 0 {
            self.0.call(SET_AUTOSTART, domain.arguments().number(0))?;
        }
        Ok(())
    }

    /// Returns the domain's current job, if any.
    pub fn job(&mut self, domain: &Domain) -> Result<Option<Job>, CallError> {
        let reply = self.0.call(GET_JOB_INFO, domain.arguments());
        let Some(mut reply) = unless(reply, &[ERROR_NO_DOMAIN, ERROR_NOT_RUNNING])? else { return Ok(None) };
        let kind = reply.number()?;
        let (elapsed_ms, _remaining_ms) = (reply.long()?, reply.long()?);
        let (total_bytes, processed_bytes, remaining_bytes) = (reply.long()?, reply.long()?, reply.long()?);
        Ok((kind != 0).then_some(Job { total_bytes, processed_bytes, remaining_bytes, elapsed_ms }))
    }

    /// Returns the disks (such as `vda`) whose last error was a lack of space, and whether any disk has another error.
    pub fn disk_errors(&mut self, domain: &Domain) -> Result<(Vec<String>, bool), CallError> {
        let mut reply =
            self.0.call(GET_DISK_ERRORS, domain.arguments().number(DISK_ERRORS_MAXIMUM).number(0))?;
        let (mut full, mut has_other) = (Vec::new(), false);
        for _ in 0..reply.number()? {
            match (reply.text()?, reply.number()?) {
                (disk, DISK_NO_SPACE) => full.push(disk),
                (_, error) => has_other |= error != 0,
            }
        }
        Ok((full, has_other))
    }

    pub fn abort_job(&mut self, domain: &Domain) -> Result<(), CallError> {
        self.0.call(ABORT_JOB, domain.arguments()).map(drop)
    }

    /// Cancels a disk's block job, so that the disk keeps its file.
    pub fn abort_block_job(&mut self, domain: &Domain, disk: &str) -> Result<(), CallError> {
        self.0.call(ABORT_BLOCK_JOB, domain.arguments().text(disk).number(0)).map(drop)
    }

    pub fn metadata(&mut self, domain: &Domain) -> Result<Option<String>, CallError> {
        let arguments =
            domain.arguments().number(METADATA_ELEMENT).optional(Some(NAMESPACE)).number(AFFECT_LIVE);
        let absent = [ERROR_NO_METADATA, ERROR_NO_DOMAIN, ERROR_NOT_RUNNING];
        unless(self.0.call(GET_METADATA, arguments), &absent)?.map(|mut reply| reply.text()).transpose()
    }

    pub fn set_metadata(&mut self, domain: &Domain, xml: Option<&str>) -> Result<(), CallError> {
        self.set_metadata_of(domain, NAMESPACE, xml)
    }

    pub(crate) fn set_metadata_of(
        &mut self,
        domain: &Domain,
        namespace: &str,
        xml: Option<&str>,
    ) -> Result<(), CallError> {
        let arguments =
            domain.arguments().number(METADATA_ELEMENT).optional(xml).optional(xml.map(|_| "hafen"));
        self.0.call(SET_METADATA, arguments.optional(Some(namespace)).number(AFFECT_LIVE)).map(drop)
    }

    pub fn set_downtime(&mut self, domain: &Domain, milliseconds: u64) -> Result<(), CallError> {
        self.0.call(SET_MAX_DOWNTIME, domain.arguments().long(milliseconds).number(0)).map(drop)
    }

    /// Migrates a domain, and blocks until the migration has ended.
    pub fn migrate(&mut self, domain: &Domain, route: &Route) -> Result<(), CallError> {
        let count = route.parameters.len() + route.speed.iter().len() + route.streams.iter().len();
        let mut arguments = domain.arguments().optional(Some(&route.uri)).length(count);
        for (name, value) in &route.parameters {
            arguments = arguments.text(name).number(PARAMETER_STRING).text(value);
        }
        if let Some(speed) = route.speed {
            arguments = arguments.text("bandwidth").number(PARAMETER_UNSIGNED_LONG).long(speed);
        }
        if let Some(streams) = route.streams {
            arguments = arguments.text("parallel.connections").number(PARAMETER_INTEGER).number(streams);
        }
        let (no_cookie, flags) = (0, route.flags | route.streams.map_or(0, |_| MIGRATE_PARALLEL));
        self.0
            .call(MIGRATE_PERFORM3_PARAMS, arguments.number(no_cookie).number(MIGRATE_ALWAYS | flags))
            .map(drop)
    }
}

impl Drop for Client {
    /// Sends `CLOSE`, because libvirtd logs an error for each connection that ends without it.
    fn drop(&mut self) {
        self.0.deadline = self.0.deadline.at_most(Duration::from_millis(100));
        let _ = self.0.call(CLOSE, Arguments::default());
    }
}
