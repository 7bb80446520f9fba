//! Completes the UEFI variables of a domain that has arrived by a migration, and is still paused.
//!
//! QEMU sends the flash once, and does not track the firmware's writes to it. A variable that is written later in the migration
//! would be missing on the target. The firmware appends after that gap, and its next boot finds nothing beyond it.
//! QEMU has no command that writes a flash, so this writes to its memory. QEMU copies that to its file when it resumes.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;

use hafen_vm_definition::{StateKind, working_variables};

use super::keeper::read_copy;
use super::nvram::{self, Flash};
use super::{Folder, load};
use crate::libvirt::identity::DomainIdentity;
use crate::libvirt::qemu;

/// Gives the paused domain the variables that its source has sent, or has saved since this host was prepared.
pub fn complete_arrival(domain: &DomainIdentity) -> io::Result<()> {
    let flash = match nvram::received(domain)? {
        None => newly_saved(domain)?,
        received => received,
    };
    let Some(flash) = flash else { return Ok(()) };
    update(qemu::pid(domain).ok_or_else(|| io::Error::other("libvirt has no record of its QEMU"))?, &flash)
}

fn newly_saved(domain: &DomainIdentity) -> io::Result<Option<Flash>> {
    let Some(folder) = Folder::existing(domain) else { return Ok(None) };
    let Some(store) = folder.order()?.variables else { return Ok(None) };
    let prepared = read_copy(Path::new(&working_variables(&domain.name)))?;
    let is_change = |saved: &Vec<u8>| saved.len() == prepared.len() && *saved != prepared;
    let saved = load(StateKind::Variables, &store)?.filter(is_change);
    Ok(saved.map(|head| Flash { size_bytes: head.len(), head }))
}

/// Returns the addresses of the private, writable mappings of this size that have no file.
fn mappings(maps: &str, bytes: usize) -> Vec<u64> {
    let address = |line: &str| {
        let [range, "rw-p", _, _, _] = Vec::from_iter(line.split_whitespace())[..] else { return None };
        let (start, end) = range.split_once('-')?;
        let [start, end] = [start, end].map(|address| u64::from_str_radix(address, 16).ok());
        start.filter(|start| end == Some(start + bytes as u64))
    };
    maps.lines().filter_map(address).collect()
}

/// Whether `one` can have come of `other` without an erase. A write to a flash only clears bits.
fn follows(one: &[u8], other: &[u8]) -> bool {
    one.iter().zip(other).all(|(one, other)| one & other == *one)
}

fn update(pid: u32, flash: &Flash) -> io::Result<()> {
    let saved = &flash.head[..];
    let memory = File::options().read(true).write(true).open(format!("/proc/{pid}/mem"))?;
    let mut flashes = Vec::new();
    for address in mappings(&fs::read_to_string(format!("/proc/{pid}/maps"))?, flash.size_bytes) {
        let mut bytes = vec![0; saved.len()];
        memory.read_exact_at(&mut bytes, address)?;
        if matches!(StateKind::Variables.extract(&bytes), Ok(Some(_))) {
            flashes.push((address, bytes));
        }
    }
    match &flashes[..] {
        // The source may have lost its storage, and sent what it could not save.
        [(_, sent)] if follows(sent, saved) => Ok(()),
        [(address, _)] => memory.write_all_at(saved, *address),
        _ => Err(io::Error::other(format!("its QEMU has {} flashes in place of one", flashes.len()))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_mapping_of_the_flashs_kind_and_size_is_considered() {
        let maps = "7f00000000-7f00084000 rw-p 00000000 00:00 0 \n7f00084000-7f00085000 ---p 00000000 00:00 0\n\
            7f00200000-7f00284000 rw-p 00000000 fe:00 12 /usr/lib/a\n7f00400000-7f00484000 r--p 00000000 00:00 0\n\
            7f00600000-7f00685000 rw-p 00000000 00:00 0";
        assert_eq!(mappings(maps, 0x8_4000), [0x7f_0000_0000]);
    }

    #[test]
    fn a_flash_that_is_newer_than_the_saved_one_is_recognised() {
        let (old, new, erased) = ([0x3f, 0xff, 0xff], [0x3c, 0x3f, 0xff], [0x3f, 0x01, 0xff]);
        assert!(follows(&new, &old) && follows(&old, &old));
        assert!(!follows(&old, &new) && !follows(&new, &erased));
    }
}
