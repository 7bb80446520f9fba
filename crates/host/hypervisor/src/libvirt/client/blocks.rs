//! The libvirt calls that change the layers of a running domain's disks.

use std::time::Duration;

use hafen_cib::xml::escaped_value;
use hafen_sys::Deadline;
use hafen_vm_definition::Layer;

use super::{
    ABORT_BLOCK_JOB, AFFECT_LIVE, Client, Domain, ERROR_NO_METADATA, GET_METADATA, METADATA_ELEMENT, unless,
};
use crate::libvirt::state::DomainState;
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

/// The namespace of the mark in the live metadata of a domain that the cluster has paused for a pivot. The mark ends with the
/// domain, and follows a migration.
pub(crate) const PIVOT_NAMESPACE: &str = "urn:hafen:pivot:1";
const ERROR_RESOURCE_BUSY: u32 = 87;
/// How long libvirt may take to notice that QEMU runs.
const RUN_WAIT: Duration = Duration::from_secs(5);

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

    /// Returns the file that a disk is switched to, if the guest may be paused for that.
    pub fn pivot_mark(&mut self, domain: &Domain) -> Result<Option<String>, CallError> {
        let arguments =
            domain.arguments().number(METADATA_ELEMENT).optional(Some(PIVOT_NAMESPACE)).number(AFFECT_LIVE);
        let Some(mut reply) = unless(self.0.call(GET_METADATA, arguments), &[ERROR_NO_METADATA])? else {
            return Ok(None);
        };
        let document = hafen_cib::Document::parse(&reply.text()?).map_err(|_| CallError::Garbled)?;
        Ok(Some(document.root().attribute("to").ok_or(CallError::Garbled)?.to_owned()))
    }

    /// Marks a domain, and then pauses it.
    pub fn pause_for_pivot(&mut self, domain: &Domain, to: &str) -> Result<(), CallError> {
        let xml = format!(r#"<pivot to="{}"/>"#, escaped_value(to));
        self.set_metadata_of(domain, PIVOT_NAMESPACE, Some(&xml))?;
        self.suspend(domain)
    }

    fn runs(&mut self, domain: &Domain) -> Result<bool, CallError> {
        Ok(self.state(domain)?.map(DomainState::of) == Some(DomainState::Running))
    }

    /// Resumes a domain, and then removes its mark.
    ///
    /// With virtlockd, the domain still holds the lease that its job took on the new file, and libvirt fails to take that again.
    /// So QEMU itself resumes. A further pause then releases that lease, and libvirt takes those of all disks.
    pub fn resume_after_pivot(&mut self, domain: &Domain, has_pivoted: bool) -> Result<(), CallError> {
        let outcome = if self.runs(domain)? { None } else { Some(self.resume(domain)) };
        let may_lack_leases = match outcome {
            None => has_pivoted,
            Some(Err(CallError::Refused { code: ERROR_RESOURCE_BUSY, .. })) if has_pivoted => {
                self.monitor_command(domain, "cont", &serde_json::json!({}))?;
                Deadline::after(RUN_WAIT).poll(|| self.runs(domain).unwrap_or(true).then_some(()));
                true
            }
            Some(outcome) => outcome.map(|()| false)?,
        };
        if may_lack_leases {
            self.suspend(domain)?;
            self.resume(domain)?;
        }
        self.set_metadata_of(domain, PIVOT_NAMESPACE, None)
    }
}
