//! A definition's record of disk changes, so that no VM starts from an outdated file.
//!
//! A block job ends by switching the domain to another file, and the host can fail before the cluster has stored that. So the job
//! is recorded when it begins, and a VM whose definition still has the record does not start.

use hafen_cib::{Document, Element};

use crate::VmDefinition;
use crate::disk::source_of;
use crate::domain::{attribute, devices, metadata, parse, set_metadata};
use crate::hardware::set_source;
use crate::tree::{add, rooted};

const NAMESPACE: &str = "urn:hafen:disks:1";
/// Limit of the retired files that are remembered.
const RETIRED_MAXIMUM: usize = 16;

/// A copy or a commit that ends by switching a disk to another file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BlockJob {
    /// The disk's name in the guest.
    pub target: String,
    /// Its source before the switch.
    pub from: String,
    /// Its source after the switch.
    pub to: String,
    /// Whether `to` was seen to hold all data.
    pub is_ready: bool,
    /// libvirt's `<mirror>`, which describes `to`.
    mirror: String,
}

impl BlockJob {
    /// Advice on the two files after the job was interrupted, without a full stop.
    pub fn advice(&self) -> &'static str {
        if self.is_ready {
            "The second was complete, and is right unless the job was cancelled"
        } else {
            "The second was not yet complete, so the first is right unless virsh has reported the pivot"
        }
    }
}

/// The records in a definition's metadata.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DiskLog {
    /// The block jobs that were not seen to end.
    pub jobs: Vec<BlockJob>,
    /// Files that a disk has stopped using, each with its modification time in milliseconds since the Unix epoch.
    retired: Vec<(String, u64)>,
}

impl DiskLog {
    /// The jobs of a running domain.
    pub(crate) fn jobs_of(domain: Element<'_>) -> Vec<BlockJob> {
        let job = |disk: Element<'_>| {
            let mut mirror = Document::parse(&disk.child("mirror")?.to_xml_compact()).ok()?;
            let is_ready = matches!(mirror.root().attribute("ready"), Some("yes" | "pivot"));
            mirror.remove_attribute(mirror.root().node(), "ready");
            let (target, to) = (attribute(disk, "target", "dev")?.to_owned(), source_of(mirror.root())?);
            Some(BlockJob {
                target,
                from: source_of(disk)?,
                to,
                is_ready,
                mirror: mirror.root().to_xml_compact(),
            })
        };
        devices(domain).filter_map(job).collect()
    }

    pub(crate) fn read(domain: Element<'_>) -> Self {
        let entries = || metadata(domain, NAMESPACE).into_iter().flat_map(Element::children);
        let text = |entry: Element<'_>, name| entry.attribute(name).map(str::to_owned);
        let job = |one| {
            Some(BlockJob {
                target: text(one, "disk")?,
                from: text(one, "from")?,
                to: text(one, "to")?,
                is_ready: text(one, "ready").is_some_and(|ready| ready == "true"),
                mirror: text(one, "mirror")?,
            })
        };
        let retired = |one| Some((text(one, "file")?, text(one, "modified")?.parse().ok()?));
        Self { jobs: entries().filter_map(job).collect(), retired: entries().filter_map(retired).collect() }
    }

    pub(crate) fn write(&self, document: &mut Document) {
        let (mut log, root) = rooted("hafen:disks", &[("xmlns:hafen", NAMESPACE)]);
        for job in &self.jobs {
            let entry = log.append_new(root, "hafen:job").with("disk", &job.target).with("from", &job.from);
            entry.with("to", &job.to).with("ready", &job.is_ready.to_string()).with("mirror", &job.mirror);
        }
        for (file, at_ms) in &self.retired {
            log.append_new(root, "hafen:retired").with("file", file).with("modified", &at_ms.to_string());
        }
        set_metadata(document, NAMESPACE, Some(log.root()).filter(|log| log.children().next().is_some()));
    }

    /// Records that a disk has switched from one file to another. `modified_ms` is the modification time of the old file.
    pub(crate) fn note_replacement(&mut self, old: &str, new: &str, modified_ms: Option<u64>) {
        self.retired.retain(|(file, _)| file != old && file != new);
        self.retired.extend(modified_ms.map(|at_ms| (old.to_owned(), at_ms)));
        self.retired.drain(..self.retired.len().saturating_sub(RETIRED_MAXIMUM));
    }

    /// Returns the retired files with their modification times. Such a file holds no data that the VM needs, unless it was
    /// modified later.
    pub fn retired(&self) -> impl Iterator<Item = (&str, u64)> {
        self.retired.iter().map(|(file, at_ms)| (file.as_str(), *at_ms))
    }
}

impl VmDefinition {
    /// The block jobs of a running domain.
    pub fn running_jobs(&self) -> Vec<BlockJob> {
        parse(&self.text).map(|document| DiskLog::jobs_of(document.root())).unwrap_or_default()
    }

    /// Returns this definition with one of a block job's two files as the disk, and without the job.
    pub fn with_job_ended(
        &self,
        job: &BlockJob,
        has_switched: bool,
        modified_ms: Option<u64>,
    ) -> Result<Self, String> {
        let (kept, left) = if has_switched { (&job.to, &job.from) } else { (&job.from, &job.to) };
        let mirror = parse(&job.mirror)?;
        let source = has_switched.then_some(mirror.root());
        // The disk has another name here if it waits for another bus.
        let disk = self.disks.iter().find(|disk| disk.source == job.from && disk.is_exclusive());
        self.with_disk_settled(disk.map_or(&job.target, |disk| &disk.target), source, |log| {
            log.jobs.retain(|other| other != job);
            log.note_replacement(left, kept, modified_ms);
        })
    }

    /// Returns this definition with a qcow2 overlay in place of a disk's file.
    pub fn with_overlay(&self, target: &str, overlay: &str) -> Result<Self, String> {
        let (mut source, root) = rooted("mirror", &[("type", "file")]);
        add(&mut source, root, "format", &[("type", "qcow2")]);
        add(&mut source, root, "source", &[("file", overlay)]);
        self.with_disk_settled(target, Some(source.root()), |log| {
            log.retired.retain(|(file, _)| file != overlay)
        })
    }

    /// Returns this definition with a record that an overlay of a disk is not needed.
    pub fn without_overlay(&self, target: &str, overlay: &str, modified_ms: u64) -> Result<Self, String> {
        self.with_disk_settled(target, None, |log| log.note_replacement(overlay, "", Some(modified_ms)))
    }

    fn with_disk_settled(
        &self,
        target: &str,
        mirror: Option<Element<'_>>,
        change: impl FnOnce(&mut DiskLog),
    ) -> Result<Self, String> {
        let (mut document, mut log) = (parse(&self.text)?, self.disk_log.clone());
        let disk = devices(document.root())
            .find(|one| one.name() == "disk" && attribute(*one, "target", "dev") == Some(target));
        if let Some((disk, mirror)) = disk.map(Element::node).zip(mirror) {
            set_source(&mut document, disk, mirror, attribute(mirror, "format", "type"));
            // The mirror of a commit lists no backing files, although its file may have some.
            crate::domain::remove_child(&mut document, disk, "backingStore");
        }
        change(&mut log);
        log.write(&mut document);
        self.followed_by(Self::parse(&document.to_xml())?)
    }
}
