//! The libvirt calls that change the layers of a running domain's disks.

use hafen_cib::xml::escaped_value;
use hafen_vm_definition::Layer;

use super::{
    ABORT_BLOCK_JOB, AFFECT_LIVE, Client, Domain, ERROR_NO_METADATA, GET_METADATA, METADATA_ELEMENT, unless,
};
use crate::libvirt::wire::CallError;

const CREATE_SNAPSHOT: u32 = 185;
const GET_BLOCK_JOB_INFO: u32 = 238;
const BLOCK_COMMIT: u32 = 290;
const BLOCK_COPY: u32 = 345;

/// No metadata, disks only, existing overlays, and all disks or none.
const SNAPSHOT_FLAGS: u32 = 4 | 16 | 32 | 128;
const COMMIT_ACTIVE: u32 = 4;
/// An existing target, and a job that ends with the domain.
const COPY_FLAGS: u32 = 2 | 4;
const ABORT_PIVOT: u32 = 2;
const NO_SPEED_LIMIT: u64 = 0;

/// The namespace of the [`PivotMark`] in a domain's live metadata.
const PIVOT_NAMESPACE: &str = "urn:hafen:pivot:1";

/// Shows that the cluster has paused a guest to switch a disk to another file. It ends with the domain, and follows a migration.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PivotMark {
    /// The disk's file after the switch.
    pub to: String,
    /// Whether a user had paused the VM before, so that it stays paused.
    pub was_suspended: bool,
}

/// Returns a `<disk>` for a layer, with further attributes and children.
fn disk_xml(layer: &Layer, attributes: &str, children: &str) -> String {
    let (kind, key) = if layer.path.starts_with("/dev/") { ("block", "dev") } else { ("file", "file") };
    let (format, path) = (escaped_value(&layer.format), escaped_value(&layer.path));
    format!(
        r#"<disk type="{kind}"{attributes}><driver type="{format}"/><source {key}="{path}"/>{children}</disk>"#
    )
}

impl Client {
    /// Puts existing overlays on disks. `drives` must name all drives of the domain, with `None` for those that stay as they are.
    pub fn add_overlays(
        &mut self,
        domain: &Domain,
        drives: &[(String, Option<Layer>)],
    ) -> Result<(), CallError> {
        let disks = drives.iter().map(|(target, overlay)| {
            let name = format!(r#" name="{}""#, escaped_value(target));
            match overlay {
                Some(overlay) => disk_xml(overlay, &format!(r#"{name} snapshot="external""#), ""),
                None => format!(r#"<disk{name} snapshot="no"/>"#),
            }
        });
        let xml = format!("<domainsnapshot><disks>{}</disks></domainsnapshot>", String::from_iter(disks));
        self.0.call(CREATE_SNAPSHOT, domain.arguments().text(&xml).number(SNAPSHOT_FLAGS)).map(drop)
    }

    /// Starts to merge a layer into the one below it. A merge of the top layer goes on until [`Self::pivot`].
    pub fn begin_merge(
        &mut self,
        domain: &Domain,
        disk: &str,
        (upper, lower): (&str, &str),
        is_top: bool,
    ) -> Result<(), CallError> {
        let arguments = domain.arguments().text(disk).optional(Some(lower)).optional(Some(upper));
        let flags = if is_top { COMMIT_ACTIVE } else { 0 };
        self.0.call(BLOCK_COMMIT, arguments.long(NO_SPEED_LIMIT).number(flags)).map(drop)
    }

    /// Starts to copy a disk into an existing image. The copy goes on until [`Self::pivot`].
    pub fn begin_copy(&mut self, domain: &Domain, disk: &str, to: &Layer) -> Result<(), CallError> {
        let arguments = domain.arguments().text(disk).text(&disk_xml(to, "", "<backingStore/>"));
        self.0.call(BLOCK_COPY, arguments.length(0).number(COPY_FLAGS)).map(drop)
    }

    /// Returns the bytes that a disk's block job has done, and their total. `None` if the disk has no job.
    pub fn block_job(&mut self, domain: &Domain, disk: &str) -> Result<Option<(u64, u64)>, CallError> {
        let mut reply = self.0.call(GET_BLOCK_JOB_INFO, domain.arguments().text(disk).number(0))?;
        let (found, _kind, _speed) = (reply.number()?, reply.number()?, reply.long()?);
        let bytes = (reply.long()?, reply.long()?);
        Ok((found != 0).then_some(bytes))
    }

    /// Ends a block job that is ready, and switches the disk to the job's target.
    pub fn pivot(&mut self, domain: &Domain, disk: &str) -> Result<(), CallError> {
        self.0.call(ABORT_BLOCK_JOB, domain.arguments().text(disk).number(ABORT_PIVOT)).map(drop)
    }

    pub fn pivot_mark(&mut self, domain: &Domain) -> Result<Option<PivotMark>, CallError> {
        let arguments =
            domain.arguments().number(METADATA_ELEMENT).optional(Some(PIVOT_NAMESPACE)).number(AFFECT_LIVE);
        let Some(mut reply) = unless(self.0.call(GET_METADATA, arguments), &[ERROR_NO_METADATA])? else {
            return Ok(None);
        };
        let document = hafen_cib::Document::parse(&reply.text()?).map_err(|_| CallError::Garbled)?;
        let mark = document.root();
        let to = mark.attribute("to").ok_or(CallError::Garbled)?.to_owned();
        Ok(Some(PivotMark { to, was_suspended: mark.attribute("suspended") == Some("true") }))
    }

    /// Marks a domain, and then pauses it.
    pub fn pause_for_pivot(&mut self, domain: &Domain, mark: &PivotMark) -> Result<(), CallError> {
        let xml = format!(r#"<pivot to="{}" suspended="{}"/>"#, escaped_value(&mark.to), mark.was_suspended);
        self.set_metadata_of(domain, PIVOT_NAMESPACE, Some(&xml))?;
        self.suspend(domain)
    }

    pub fn remove_pivot_mark(&mut self, domain: &Domain) -> Result<(), CallError> {
        self.set_metadata_of(domain, PIVOT_NAMESPACE, None)
    }
}
