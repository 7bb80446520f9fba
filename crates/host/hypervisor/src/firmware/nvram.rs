//! Carries the UEFI variables of a domain with an `<nvram>` of its own through a migration.
//!
//! The target cannot read them from that file. It may have a file of its own under the same path, with old variables that would
//! replace the guest's. So the source reads its file before and after the transfer, and sends it if the guest has changed it.

use std::fs::{self, File};
use std::io::{self, Seek, SeekFrom};
use std::os::unix::fs::{FileExt, FileTypeExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::thread;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use hafen_operations::hypervisor::PutVariables;
use hafen_sys::ProcessIdentity;
use hafen_vm_definition::firmware_folder;
use rustix::thread::{Uid, set_thread_res_uid};

use super::open_folder;
use crate::libvirt::identity::DomainIdentity;
use crate::libvirt::qemu;

/// Limit of the bytes that are read. A larger flash, as on ARM, has only padding after them.
const HEAD_BYTES: u64 = 1 << 20;
const QCOW2_MAGIC: u64 = 0x5146_49fb;
/// The bits of an entry in a qcow2 table that hold an offset.
const OFFSET_MASK: u64 = 0x00ff_ffff_ffff_fe00;

/// The content of a flash.
#[derive(PartialEq, Eq)]
pub struct Flash {
    pub(super) size_bytes: usize,
    /// Its beginning, which has the variables.
    pub(super) head: Vec<u8>,
}

impl Flash {
    /// Reads a file or block device, raw or qcow2. On NFS with `root_squash`, it reads as the file's owner.
    pub fn read(path: &Path) -> io::Result<Self> {
        let as_owner = || {
            set_thread_res_uid(None, Uid::from_raw(fs::metadata(path)?.uid()), None)?;
            Self::read_as_this_user(path)
        };
        match Self::read_as_this_user(path) {
            // The change of user ends with that thread.
            Err(error) if error.kind() == io::ErrorKind::PermissionDenied => {
                thread::scope(|scope| scope.spawn(as_owner).join()).unwrap_or(Err(error))
            }
            outcome => outcome,
        }
    }

    fn read_as_this_user(path: &Path) -> io::Result<Self> {
        let kind = fs::metadata(path)?.file_type();
        if !kind.is_file() && !kind.is_block_device() {
            return Err(io::Error::other("it is neither a file nor a block device"));
        }
        let mut file = File::open(path)?;
        let is_qcow2 = number(&file, 0)? >> 32 == QCOW2_MAGIC;
        let size = if is_qcow2 { number(&file, 24)? } else { file.seek(SeekFrom::End(0))? };
        let mut head = vec![0; size.min(HEAD_BYTES) as usize];
        if is_qcow2 {
            read_qcow2(&file, &mut head)?;
        } else {
            file.read_exact_at(&mut head, 0)?;
        }
        Ok(Self { size_bytes: usize::try_from(size).map_err(io::Error::other)?, head })
    }

    /// Returns the call that gives this flash to the target of a domain's migration.
    pub fn to_call(&self, domain: &str) -> PutVariables {
        let head = STANDARD.encode(&self.head);
        PutVariables { domain: domain.to_owned(), size_bytes: self.size_bytes, head }
    }
}

fn number(file: &File, offset: u64) -> io::Result<u64> {
    let mut bytes = [0; 8];
    file.read_exact_at(&mut bytes, offset)?;
    Ok(u64::from_be_bytes(bytes))
}

/// Fills a buffer of zeros from the beginning of an image. QEMU can write the header, so `qemu-img` might open any file of the host.
fn read_qcow2(file: &File, head: &mut [u8]) -> io::Result<()> {
    let unsupported =
        || io::Error::other("it is not plain qcow2. Stop the VM, and copy it with qemu-img convert");
    let (version, cluster_bits) = (number(file, 0)? & 0xffff_ffff, number(file, 16)? & 0xffff_ffff);
    let (backing_file, encryption) = (number(file, 8)?, number(file, 32)? >> 32);
    // The lowest bit only marks reference counts that are out of date.
    let features = if version > 2 { number(file, 72)? >> 1 } else { 0 };
    if version < 2 || !(9..=21).contains(&cluster_bits) || [backing_file, encryption, features] != [0; 3] {
        return Err(unsupported());
    }
    let (first_level, per_table) = (number(file, 40)? & OFFSET_MASK, 1_u64 << (cluster_bits - 3));
    for (index, cluster) in (0_u64..).zip(head.chunks_mut(1_usize << cluster_bits)) {
        let table = number(file, first_level + index / per_table * 8)? & OFFSET_MASK;
        let entry = if table == 0 { 0 } else { number(file, table + index % per_table * 8)? };
        let (is_compressed, is_zero) = (entry & (1 << 62) != 0, entry & 1 != 0);
        if is_compressed {
            return Err(unsupported());
        }
        if !is_zero && entry & OFFSET_MASK != 0 {
            file.read_exact_at(cluster, entry & OFFSET_MASK)?;
        }
    }
    Ok(())
}

/// The file in which a flash waits until its domain is resumed.
pub(super) fn inbox(domain: &str) -> PathBuf {
    Path::new(&firmware_folder(domain)).with_file_name(format!("arriving-{domain}"))
}

fn process_of(domain: &DomainIdentity) -> io::Result<ProcessIdentity> {
    ProcessIdentity::of(
        qemu::pid(domain).ok_or_else(|| io::Error::other("libvirt has no record of its QEMU"))?,
    )
}

/// Keeps the flash that the source has sent. It does not write to QEMU, because a late call could find the guest running.
pub fn receive_variables(call: PutVariables) -> Result<(), String> {
    if call.domain.contains('/') {
        return Err(format!("{:?} is not the name of a domain", call.domain));
    }
    let (domain, path) = (DomainIdentity { name: call.domain.clone(), uuid: None }, inbox(&call.domain));
    let received = || -> io::Result<()> {
        path.parent().map_or(Ok(()), open_folder)?;
        keep(&path, process_of(&domain)?, &call)
    };
    received().map_err(|error| error.to_string())
}

fn keep(path: &Path, qemu: ProcessIdentity, call: &PutVariables) -> io::Result<()> {
    hafen_sys::write_private(path, &serde_json::to_vec(&(qemu.pid, qemu.start_time_ticks, call))?)
}

/// Returns the flash that was sent for this run of the domain.
pub(super) fn received(domain: &DomainIdentity) -> io::Result<Option<Flash>> {
    let path = inbox(&domain.name);
    if path.exists() { take(&path, process_of(domain)?) } else { Ok(None) }
}

fn take(path: &Path, qemu: ProcessIdentity) -> io::Result<Option<Flash>> {
    let bytes = fs::read(path)?;
    fs::remove_file(path)?;
    let (pid, start_time_ticks, call): (u32, u64, PutVariables) = serde_json::from_slice(&bytes)?;
    let flash =
        Flash { size_bytes: call.size_bytes, head: STANDARD.decode(call.head).map_err(io::Error::other)? };
    let is_for_it = qemu == ProcessIdentity { pid, start_time_ticks };
    Ok((is_for_it && flash.head.len() <= flash.size_bytes).then_some(flash))
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::{PermissionsExt, chown};
    use std::process::Command;

    use hafen_test_support::{require_program, require_root};
    use rustix::thread::{CapabilitySet, capabilities, set_capabilities};

    use super::*;

    #[test]
    fn qcow2_is_read_like_raw_or_refused() {
        if !require_program("qemu-img") {
            return;
        }
        let folder = tempfile::tempdir().expect("a folder");
        let (raw, image) = (folder.path().join("raw"), folder.path().join("image"));
        let mut bytes = Vec::from_iter((0..=250_u8).cycle().take(0x8_4000));
        bytes[0x1_0000..0x3_0000].fill(0);
        fs::write(&raw, &bytes).expect("written");
        let expected = Flash { size_bytes: bytes.len(), head: bytes };
        assert!(Flash::read(&raw).expect("read") == expected);
        let converted = |option: &str| {
            let mut command = Command::new("qemu-img");
            command.args(["convert", "-f", "raw", "-O", "qcow2", option]).arg(&raw).arg(&image);
            assert!(command.status().expect("qemu-img").success(), "{option}");
            Flash::read(&image)
        };
        for option in ["-ocompat=0.10", "-ocluster_size=512", "-ocluster_size=2M", "-olazy_refcounts=on"] {
            assert!(converted(option).expect("read") == expected, "{option}");
        }
        for option in ["-c", "-oextended_l2=on"] {
            assert!(converted(option).is_err(), "{option}");
        }
        assert!(Flash::read(folder.path()).is_err());
    }

    #[test]
    fn a_file_that_root_may_not_read_is_read_as_its_owner() {
        if !require_root() {
            return;
        }
        let file = tempfile::NamedTempFile::new().expect("a file");
        fs::write(&file, [7; 64]).expect("written");
        fs::set_permissions(&file, fs::Permissions::from_mode(0o600)).expect("private");
        chown(&file, Some(64_055), None).expect("given away");
        let squashed = || {
            let mut sets = capabilities(None).expect("capabilities");
            sets.effective.remove(CapabilitySet::DAC_OVERRIDE | CapabilitySet::DAC_READ_SEARCH);
            set_capabilities(None, sets).expect("dropped");
            assert_eq!(Flash::read(file.path()).expect("read").head, [7; 64]);
            assert!(fs::read(&file).is_err());
        };
        thread::scope(|scope| scope.spawn(squashed).join()).expect("passed");
    }

    #[test]
    fn a_flash_is_taken_once_and_only_by_the_process_that_it_was_sent_for() {
        let folder = tempfile::tempdir().expect("a folder");
        let (path, flash) = (folder.path().join("inbox"), Flash { size_bytes: 4096, head: vec![1, 2, 0xff] });
        let run = |start_time_ticks: u64| ProcessIdentity { pid: 7, start_time_ticks };
        for (ticks, expected) in [(1, Some(&flash)), (2, None)] {
            keep(&path, run(1), &flash.to_call("web")).expect("kept");
            assert!(take(&path, run(ticks)).expect("taken").as_ref() == expected && !path.exists());
        }
    }
}
