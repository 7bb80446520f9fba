//! The records of this host's backup jobs, and the way to end one.
//!
//! libvirt refuses to migrate, resize or snapshot a domain during its backup, and the backup of a stopped VM keeps storage open.
//! So an operation that needs either ends the backup first, and the backup's task runs it again. Otherwise a backup would hold up a drain.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::thread;
use std::time::Duration;

use hafen_cib::{Document, Element};
use hafen_operations::hypervisor::{BackupError, BackupErrorKind};
use hafen_sys::{CommandHooks, Deadline, Fsync};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::libvirt::QEMU_URI;
use crate::libvirt::client::Client;
use crate::libvirt::guest::AGENT_CHANNEL;
use crate::libvirt::identity::DomainIdentity;
use crate::libvirt::qemu::STATUS_DIR;
use crate::libvirt::wire::CallError;

const RECORDS_DIR: &str = "/run/hafen-backup";
/// The longest wait for a backup to end.
const END_WAIT: Duration = Duration::from_secs(10);
/// The longest wait for libvirt to end an aborted backup job. Each change of the guest's agent delays that by 30 s.
pub const JOB_END_WAIT: Duration = Duration::from_secs(90);
/// Makes `hafen hypervisor` the supervisor of the job with this token.
pub const SUPERVISOR_VARIABLE: &str = "HAFEN_BACKUP_SUPERVISOR";
/// Holds the job's order with its secrets, until the job has ended and left nothing behind.
pub const ORDER: &str = "order.json";
/// Holds the [`Subject`], until the job has released it.
pub const SUBJECT: &str = "subject.json";
/// Holds the [`BackupError`] with which the job is to end.
pub const STOP: &str = "stop.json";

/// The VM that a job reads.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Subject {
    pub resource: String,
    pub domain: String,
    pub is_running: bool,
}

/// The folder of one job.
#[derive(Debug, Clone)]
pub struct Record(pub PathBuf);

impl Record {
    /// Creates the folder, unless it exists.
    pub fn of(token: &str) -> io::Result<Self> {
        if !(1..=64).contains(&token.len())
            || !token.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-')
        {
            return Err(io::Error::other(format!("{token:?} is not a token")));
        }
        let folder = Path::new(RECORDS_DIR).join(token);
        hafen_sys::closed_folder(&folder).map(|()| Self(folder))
    }

    pub fn all() -> impl Iterator<Item = Self> {
        fs::read_dir(RECORDS_DIR).into_iter().flatten().flatten().map(|entry| Self(entry.path()))
    }

    pub fn token(&self) -> String {
        self.0.file_name().unwrap_or_default().to_string_lossy().into_owned()
    }

    /// The file name of the job's NBD socket. It identifies the job in libvirt, and is short because a socket's path is limited.
    pub fn socket_name(&self) -> String {
        let digest = ring::digest::digest(&ring::digest::SHA256, self.token().as_bytes());
        format!("hafen-{:016x}", digest.as_ref().first_chunk().map_or(0, |bytes| u64::from_be_bytes(*bytes)))
    }

    pub fn has(&self, name: &str) -> bool {
        self.0.join(name).exists()
    }

    pub fn load<T: DeserializeOwned>(&self, name: &str) -> Option<T> {
        serde_json::from_slice(&fs::read(self.0.join(name)).ok()?).ok()
    }

    /// Replaces a file, which only root can read.
    pub fn save(&self, name: &str, value: &impl Serialize) -> io::Result<()> {
        let temporary = self.0.join(format!("{name}.{}", std::process::id()));
        hafen_sys::write_atomic(
            &self.0.join(name),
            &temporary,
            0o600,
            Fsync::Nothing,
            &serde_json::to_vec(value)?,
        )
    }

    /// Takes the lock that the job's supervisor holds. `None` if it still does after `wait`.
    pub fn lock(&self, wait: Duration) -> io::Result<Option<File>> {
        let file = hafen_sys::lock_file(&self.0.join("lock"))?;
        Ok(Deadline::after(wait).poll(|| file.try_lock().ok()).map(|()| file))
    }

    /// Returns the command for a process of this job. `variable` selects which.
    pub fn process(&self, variable: &str) -> Command {
        let mut command = Command::new("/proc/self/exe");
        command.arg0("hafen").arg("hypervisor").env(variable, self.token()).current_dir("/");
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
        command
    }

    /// Starts a supervisor. It gets the lock as its standard input, so the lock is never free in between.
    pub fn launch(&self, lock: File) -> io::Result<()> {
        let mut child = self.process(SUPERVISOR_VARIABLE).stdin(lock).new_session().spawn()?;
        thread::spawn(move || child.wait());
        Ok(())
    }

    /// Asks the job to end with this error, unless it has another.
    pub fn stop(&self, error: &BackupError) -> io::Result<()> {
        if self.has(STOP) { Ok(()) } else { self.save(STOP, error) }
    }

    /// Whether libvirt has this job's backup, or is beginning one that may be it.
    pub fn has_libvirt_job(&self, subject: &Subject) -> bool {
        subject.is_running
            && DomainStatus::read(&subject.domain).is_some_and(|status| {
                status.job.as_deref() == Some("backup")
                    && status.backup_socket.is_none_or(|socket| socket.ends_with(&self.socket_name()))
            })
    }

    /// Ends this job's backup in libvirt. That of another program stays.
    pub fn abort_libvirt_job(&self, subject: &Subject, deadline: Deadline) -> Result<(), CallError> {
        let is_own = || {
            let socket = DomainStatus::read(&subject.domain).and_then(|status| status.backup_socket);
            socket.is_some_and(|socket| socket.ends_with(&self.socket_name()))
        };
        if !is_own() {
            return Ok(());
        }
        let mut client = Client::open(QEMU_URI, deadline)?;
        match client.find(&DomainIdentity { name: subject.domain.clone(), uuid: None })? {
            // The same call would cancel a migration that has begun meanwhile.
            Some(domain) if is_own() => client.abort_job(&domain),
            _ => Ok(()),
        }
    }
}

/// The parts of libvirtd's status file of a running domain that a backup needs. Reading it cannot hang.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DomainStatus {
    /// The long job that it has, such as `backup` or `migration out`.
    pub job: Option<String>,
    pub backup_socket: Option<String>,
    /// The folder in which QEMU may create sockets.
    pub folder: PathBuf,
    /// QEMU's name for the top layer of each disk, by the disk's name in the guest.
    pub nodes: BTreeMap<String, String>,
    /// QEMU's name for the serial port of the guest's agent.
    pub agent_port: Option<String>,
}

impl DomainStatus {
    pub fn read(domain: &str) -> Option<Self> {
        let document =
            Document::parse_bytes(&fs::read(Path::new(STATUS_DIR).join(format!("{domain}.xml"))).ok()?)
                .ok()?;
        let root = document.root();
        let value = |element: Option<Element<'_>>, name: &str| element?.attribute(name).map(str::to_owned);
        let node = |disk: Element<'_>| {
            let names = disk.child("source")?.child("privateData")?.child("nodenames")?;
            let of = |kind: &str| names.children().find(|name| name.attribute("type") == Some(kind));
            // Newer releases give a raw disk no node for its format.
            Some((
                value(disk.child("target"), "dev")?,
                value(of("format").or_else(|| of("storage")), "name")?,
            ))
        };
        let server = root.child("backups").and_then(|all| all.child("domainbackup")?.child("server"));
        let has_backup = root.child("backups").is_some_and(|all| all.child("domainbackup").is_some());
        let devices = root.child("domain")?.child("devices")?;
        let agent = devices
            .children_named("channel")
            .find(|channel| value(channel.child("target"), "name").as_deref() == Some(AGENT_CHANNEL));
        Some(Self {
            job: value(root.child("job"), "async").filter(|job| job != "none"),
            backup_socket: has_backup.then(|| value(server, "socket").unwrap_or_default()),
            folder: value(root.child("libDir"), "path")?.into(),
            nodes: devices.children_named("disk").filter_map(node).collect(),
            agent_port: value(agent.and_then(|channel| channel.child("alias")), "name"),
        })
    }
}

/// Starts a supervisor for each job that has lost its own, which ends that job. It never waits.
///
/// Without one, the job's scratch files could fill their file system, and fail the guest's writes. So both the daemon's helpers
/// and the VMs' monitors call this, and the executor runs those without the daemon.
pub fn replace_lost_supervisors() {
    for record in Record::all().filter(|record| record.has(ORDER)) {
        if let Ok(Some(lock)) = record.lock(Duration::ZERO) {
            let _ = record.launch(lock);
        }
    }
}

/// Whether libvirt has a backup job on a domain, of any program.
pub fn has_job(domain: &str) -> bool {
    DomainStatus::read(domain).is_some_and(|status| status.job.as_deref() == Some("backup"))
}

/// Aborts Hafen's backup job on a domain, and returns whether libvirt had one. The job can outlast the abort.
pub fn abort_own_job(domain: &str, deadline: Deadline) -> bool {
    let mut had_job = false;
    for (subject, record) in jobs_of(|subject| subject.domain == domain) {
        if record.has_libvirt_job(&subject) {
            had_job = true;
            let _ = record.abort_libvirt_job(&subject, deadline);
        }
    }
    had_job
}

fn jobs_of(is_meant: impl Fn(&Subject) -> bool) -> Vec<(Subject, Record)> {
    let jobs = Record::all().filter_map(|record| Some((record.load::<Subject>(SUBJECT)?, record)));
    jobs.filter(|(subject, _)| is_meant(subject)).collect()
}

fn interrupt_all(is_meant: impl Fn(&Subject) -> bool, deadline: Deadline) {
    let deadline = deadline.at_most(END_WAIT);
    let jobs = jobs_of(is_meant);
    for (subject, record) in &jobs {
        let why = format!("the backup gave way to another operation on {} or its storage", subject.resource);
        let _ = record.stop(&BackupError::new(BackupErrorKind::Interrupted, why));
    }
    for (subject, record) in &jobs {
        let is_orphan = || record.lock(Duration::ZERO).is_ok_and(|lock| lock.is_some());
        deadline.poll(|| (!record.has(SUBJECT) || is_orphan()).then_some(()));
        if subject.is_running && record.has(SUBJECT) && !deadline.has_passed() {
            let _ = record.abort_libvirt_job(subject, deadline);
        }
    }
}

/// Ends this host's backup of a domain, if there is one. It waits for that until the deadline, and for 10 s at most.
pub fn interrupt(domain: &str, deadline: Deadline) {
    interrupt_all(|subject| subject.domain == domain, deadline);
}

/// Like [`interrupt`], for the VM with this resource id.
pub fn interrupt_resource(resource: &str, deadline: Deadline) {
    interrupt_all(|subject| subject.resource == resource, deadline);
}

/// Ends this host's backups of stopped VMs, before storage is stopped.
pub fn interrupt_stopped() {
    interrupt_all(|subject| !subject.is_running, Deadline::after(END_WAIT));
}
