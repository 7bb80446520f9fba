//! The compressed VMDK of an OVA.

use std::fs;
use std::io::Write;
use std::path::Path;

use flate2::Compression;
use flate2::write::ZlibEncoder;
use hafen_vm_definition::DiskFormat;

use super::Fixture;
use crate::files::Transfer;
use crate::foreign::disk::Disk;
use crate::foreign::grains;
use crate::foreign::header::little;
use crate::foreign::window::Window;

/// Returns the VMDK that QEMU writes for `disk.raw`. That gets three tables, of which the second is empty, and a last grain of 4.5 KiB.
fn packed(fixture: &Fixture) -> Vec<u8> {
    fixture.run(
        "yes | head -c 3M >>disk.raw; truncate -s 65M disk.raw; yes end | head -c 70144 >>disk.raw
         qemu-img convert -O vmdk -o subformat=streamOptimized disk.raw disk.vmdk",
    );
    fs::read(fixture.path("disk.vmdk")).expect("read")
}

/// Moves the offset of the directory into a footer, as VMware and VirtualBox do.
fn with_footer(file: &[u8]) -> Vec<u8> {
    let mut marker = [0_u8; 512];
    (marker[0], marker[12]) = (1, 3);
    let mut all = file.to_vec();
    all.resize(file.len().next_multiple_of(512), 0);
    all.extend([&marker[..], &file[..512], &[0; 512][..]].concat());
    all[56..64].fill(0xff);
    all
}

fn patched(file: &[u8], at: usize, bytes: &[u8]) -> Vec<u8> {
    let mut all = file.to_vec();
    all[at..at + bytes.len()].copy_from_slice(bytes);
    all
}

/// Returns the offset that an entry of a directory or table points to.
fn follow(file: &[u8], entry: usize) -> usize {
    512 * little(file, entry, 4) as usize
}

/// Replaces the data of the grain at an offset.
fn with_grain(file: &[u8], at: usize, data: &[u8]) -> Vec<u8> {
    let mut zlib = ZlibEncoder::new(Vec::new(), Compression::fast());
    zlib.write_all(data).expect("written");
    let compressed = zlib.finish().expect("complete");
    patched(file, at + 8, &[&(compressed.len() as u32).to_le_bytes()[..], &compressed[..]].concat())
}

fn convert(fixture: &Fixture, file: &[u8]) -> Result<(), String> {
    fs::write(fixture.path("case.vmdk"), file).expect("written");
    fixture.convert(fixture.source("case.vmdk"), DiskFormat::Raw)
}

#[test]
fn a_compressed_vmdk_is_copied_as_qemu_reads_it() {
    let Some(fixture) = Fixture::new() else { return };
    let file = packed(&fixture);
    let last = follow(&file, follow(&file, follow(&file, 56) + 8) + 4 * 17);
    let mut padded = file.clone();
    padded.resize(last + 4096, 0);
    for (name, case, is_direct) in [
        ("as QEMU writes it", file.clone(), true),
        ("with a footer", with_footer(&file), true),
        ("with a whole last grain", with_grain(&padded, last, &[7; 64 << 10]), true),
        ("with an unknown flag", patched(&file, 11, &[1]), false),
    ] {
        assert_eq!(convert(&fixture, &case), Ok(()), "{name}");
        fixture.run("qemu-img convert case.vmdk case.raw; cmp case.raw pool/new; test $(du -k pool/new | cut -f 1) -lt 5120");
        let window = Window::open(Path::new(&fixture.path("case.vmdk")), true).expect("a file");
        let disk = Disk::open(&window, None, None, &Transfer::default()).expect("a disk");
        assert_eq!(grains::layout(&disk.pieces[0].1).is_some(), is_direct, "{name}");
    }
}

#[test]
fn a_damaged_compressed_vmdk_leaves_nothing() {
    let Some(fixture) = Fixture::new() else { return };
    let file = packed(&fixture);
    let table = follow(&file, follow(&file, 56));
    let (first, footed) = (follow(&file, table), with_footer(&file));
    for (name, case, cause) in [
        ("a changed byte", patched(&file, first + 999, &[!file[first + 999]]), "cannot be unpacked"),
        ("too little data", with_grain(&file, first, &[7; 512]), "cannot be unpacked"),
        ("too much data", with_grain(&file, first, &vec![7; 1 << 20]), "cannot be unpacked"),
        ("a size that is too small", patched(&file, first + 8, &[9, 0, 0, 0]), "cannot be unpacked"),
        ("a size of 4 GiB", patched(&file, first + 8, &[0xff; 4]), "invalid marker"),
        ("the entry of another grain", patched(&file, table, &file[table + 4..table + 8]), "invalid marker"),
        ("an entry past the end", patched(&file, table, &[0xff; 4]), "is cut off"),
        ("a cut in a grain", file[..first + 100_000].to_vec(), "is cut off"),
        ("a cut in the footer", footed[..footed.len() - 512].to_vec(), "is damaged"),
    ] {
        let why = convert(&fixture, &case).expect_err(name);
        assert!(why.contains(cause), "{name}: {why}");
    }
}
