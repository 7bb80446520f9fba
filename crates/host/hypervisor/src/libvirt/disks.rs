//! A running domain's disks: their baseline (`hafen_vm_definition::Hardware`, against which changes are detected), their block jobs, and
//! the owners of their files.

use std::os::unix::fs::{MetadataExt, chown};
use std::path::Path;
use std::sync::mpsc;
use std::thread;
use std::time::Duration;

use hafen_cib::Document;
use hafen_vm_definition::{
    BASELINE_NAMESPACE, ChangeScope, Disk, Hardware, UpdatedDefinition, VmDefinition as Definition,
};

use super::client::{Client, Domain, XML_LIVE, XML_SECURE};
use super::identity::{DomainIdentity, STATE_DIR};
use super::qemu::{self, STATUS_DIR};
use crate::files::real;
use crate::overlays;

/// The folders in which a file changes when a domain changes, or when a domain becomes or ceases to be a resource's.
pub const WATCHED_FOLDERS: [&str; 2] = [STATUS_DIR, STATE_DIR];
/// Timeout for restoring the owners of files. Their storage may hang, and a stop must not.
const OWNER_WAIT: Duration = Duration::from_secs(3);

/// The inode and modification time (seconds, nanoseconds) of a status file, which libvirtd replaces at each change.
pub type FileVersion = (u64, i64, i64);

/// Returns the resources that run here as QEMU domains, each with the version of its status file.
pub fn versions() -> impl Iterator<Item = (String, FileVersion)> {
    DomainIdentity::all_noted().filter_map(|(resource, identity)| {
        let file = Path::new(STATUS_DIR).join(format!("{}.xml", identity.name)).metadata().ok()?;
        Some((resource, (file.ino(), file.mtime(), file.mtime_nsec())))
    })
}

pub fn recorded_domain(identity: &DomainIdentity) -> Option<Definition> {
    Definition::of_running(&qemu::recorded_xml(identity)?).ok()
}

/// Returns the hardware of a resource's domain, or `None` if its disks match its baseline.
pub fn unrecorded(resource: &str) -> Option<Hardware> {
    recorded_domain(&DomainIdentity::noted(resource)?)
        .filter(|running| running.has_unrecorded_disks() != Some(false))?
        .hardware()
        .ok()
}

pub fn has_block_job(identity: &DomainIdentity) -> bool {
    recorded_domain(identity).is_some_and(|running| !running.running_jobs().is_empty())
}

fn running(client: &mut Client, domain: &Domain) -> Result<Definition, String> {
    Definition::of_running(&client.xml(domain, XML_LIVE | XML_SECURE)?.ok_or("it is not running")?)
}

/// Returns the definition, updated with the changes of its running domain.
pub fn follow(
    client: &mut Client,
    domain: &Domain,
    definition: &Definition,
    scope: ChangeScope,
) -> Result<UpdatedDefinition, String> {
    definition.following(&running(client, domain)?, scope, overlays::modified_ms)
}

pub fn set_baseline(client: &mut Client, domain: &Domain, baseline: &Hardware) -> Result<(), String> {
    Ok(client.set_metadata_of(domain, BASELINE_NAMESPACE, Some(&baseline.to_xml()))?)
}

/// Gives a domain that has just started its first baseline.
pub fn begin_baseline(client: &mut Client, domain: &Domain) -> Result<(), String> {
    let hardware = running(client, domain)?.hardware()?;
    set_baseline(client, domain, &hardware)
}

/// The files of a domain whose owner libvirt has changed to QEMU's user.
///
/// If one of a migration's two copies ends outside of the migration job, its libvirt changes the owner back to root, even on NFS.
/// The other copy then cannot reopen the files, and an NFS server also refuses its writes to those that are open.
pub struct OwnedFiles {
    sources: Vec<String>,
    owner: (u32, u32),
}

impl OwnedFiles {
    pub fn of(identity: &DomainIdentity) -> Option<Self> {
        Self::from_xml(&qemu::recorded_xml(identity)?)
    }

    fn from_xml(xml: &str) -> Option<Self> {
        let document = Document::parse(xml).ok()?;
        let label =
            document.root().children_named("seclabel").find(|one| one.attribute("model") == Some("dac"))?;
        let text = label.child("imagelabel")?.text();
        let (uid, gid) = text.split_once(':')?;
        let running = Definition::of_running(xml).ok()?;
        let layers: Vec<String> = running.backing_files().cloned().collect();
        let disks =
            running.disks.into_iter().filter(Disk::is_exclusive).map(|disk| disk.source).chain(layers);
        Some(Self {
            sources: disks.chain(running.nvram).collect(),
            owner: uid.parse().ok().zip(gid.parse().ok())?,
        })
    }

    /// Changes the owner of each file that root owns back to QEMU's user.
    pub fn restore(self) {
        let (done, has_ended) = mpsc::channel();
        thread::spawn(move || {
            for path in self.sources.iter().filter_map(|source| real(source).ok()) {
                if path.metadata().is_ok_and(|file| file.is_file() && file.uid() == 0)
                    && let Err(error) = chown(&path, Some(self.owner.0), Some(self.owner.1))
                {
                    eprintln!("WARNING: cannot give {} to QEMU's user: {error}", path.display());
                }
            }
            done.send(()).ok()
        });
        let _ = has_ended.recv_timeout(OWNER_WAIT);
    }
}
