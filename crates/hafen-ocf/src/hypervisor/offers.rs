//! How this host meets what a guest needs. A refusal completes a sentence about the need: "the bridge br0 is missing".

use std::fs::{self, File};
use std::io::{self, Read};
use std::os::unix::fs::{FileTypeExt, MetadataExt};
use std::path::Path;

use hafen_operations::hypervisor::Offer;
use hafen_vm::{Need, Role};

use super::files::{Files, QCOW2, Scratch, bases, marked_folder, real};
use crate::libvirt::admin::virsh;

/// The magic numbers of NFS, GFS2, OCFS2, AFS, SMB, CIFS, Ceph and GPFS.
const SHARED_FILE_SYSTEMS: [u32; 8] =
    [0x6969, 0x0116_1970, 0x7461_636f, 0x6b41_4653, 0x517b, 0xff53_4d42, 0x00c3_6400, 0x4750_4653];
const IMAGE_FORMATS: [(&[u8], &str); 5] = [
    (QCOW2, "qcow2"),
    (b"KDMV", "VMDK image"),
    (b"# Disk Desc", "VMDK image"),
    (b"vhdxfile", "VHDX image"),
    (b"<<< ", "VDI image"),
];
/// How the names of the CPU flags begin on which a running guest can depend.
const GUEST_FLAGS: [&str; 24] = [
    "adx",
    "aes",
    "amx",
    "avx",
    "bmi",
    "f16c",
    "fma",
    "gfni",
    "hle",
    "invpcid",
    "la57",
    "movbe",
    "pcid",
    "pclmulqdq",
    "pku",
    "popcnt",
    "rdrand",
    "rdseed",
    "rtm",
    "sha_ni",
    "sse",
    "ssse",
    "vaes",
    "xsave",
];

pub(super) fn offer(need: &Need, marks: &[String], files: &Files) -> Result<Offer, String> {
    let (is_met, otherwise) = match need {
        Need::Path(role, path) => {
            return super::volumes::offer(path).unwrap_or_else(|| of_path(*role, path, marks, files));
        }
        Need::HostCpu => return Ok(Offer { identity: cpu_features(), ..Offer::default() }),
        Need::Device(_) => (true, ""),
        Need::Bridge(name) => {
            let all = fs::read_to_string("/proc/net/dev").unwrap_or_default();
            (
                all.lines().any(|line| line.split_once(':').is_some_and(|(one, _)| one.trim() == name)),
                "is missing",
            )
        }
        Need::Network(name) => {
            let active = virsh(&["net-list", "--name"]).unwrap_or_default();
            (active.lines().any(|line| line.trim() == name), "is not running")
        }
        Need::Secret(key) => {
            let all = virsh(&["secret-list"]).unwrap_or_default();
            (
                all.lines()
                    .any(|line| line.starts_with(&format!(" {key} ")) || line.trim_end().ends_with(key)),
                "is missing",
            )
        }
        Need::Machine(kind, arch, machine) => {
            let words = ["domcapabilities", "--virttype", kind, "--arch", arch, "--machine", machine];
            (virsh(&words).is_ok(), "is not available")
        }
        Need::Cpu(kind, xml) => {
            let file = Scratch::with(xml)?;
            let words = ["hypervisor-cpu-compare", "--error", "--virttype", kind, &file.0.to_string_lossy()];
            (virsh(&words).is_ok(), "lacks features of the VM's CPU model")
        }
    };
    if is_met { Ok(Offer::default()) } else { Err(otherwise.to_owned()) }
}

fn cpu_features() -> String {
    let text = fs::read_to_string("/proc/cpuinfo").unwrap_or_default();
    let field = |name| text.lines().find(|line| line.starts_with(name)).and_then(|line| line.split_once(':'));
    let words = |name| field(name).into_iter().flat_map(|(_, value)| value.split_whitespace());
    let flags = words("flags").filter(|flag| GUEST_FLAGS.iter().any(|start| flag.starts_with(start)));
    words("vendor_id").chain(flags).collect::<Vec<_>>().join(" ")
}

fn of_path(role: Role, path: &str, marks: &[String], files: &Files) -> Result<Offer, String> {
    let unusable = |error: io::Error| match error.kind() {
        io::ErrorKind::NotFound => "is missing".to_owned(),
        _ => format!("cannot be read ({error})"),
    };
    let real = real(path).map_err(unusable)?;
    let found = fs::metadata(&real).map_err(unusable)?;
    match role {
        Role::Iso | Role::File if found.is_dir() => return Err("is a folder".to_owned()),
        Role::Iso | Role::File => return Ok(Offer::default()),
        Role::Disk if found.file_type().is_block_device() => {
            return Ok(Offer {
                identity: device_identity(found.rdev()),
                format: "raw".to_owned(),
                looks_local: false,
            });
        }
        Role::Uefi | Role::Tpm | Role::Folder if !found.is_dir() => return Err("is not a folder".to_owned()),
        _ => {}
    }
    if let Some(base) = bases(path).into_iter().find(|base| !base.exists()) {
        return Err(format!("lacks its backing file {}", base.display()));
    }
    let folder = marked_folder(&real).ok_or("is neither a file nor a block device")?;
    if let Some(error) = files.why_unmarked(folder) {
        return Err(format!("cannot be written ({error})"));
    }
    let seen = marks.iter().filter(|mark| folder.join(mark).exists());
    let kind = rustix::fs::statfs(&real).map_err(|error| unusable(error.into()))?.f_type;
    Ok(Offer {
        identity: seen.cloned().collect(),
        format: if found.is_dir() { "folder" } else { image_format(&real).map_err(unusable)? }.to_owned(),
        looks_local: !SHARED_FILE_SYSTEMS.contains(&(kind as u32)),
    })
}

fn image_format(path: &Path) -> io::Result<&'static str> {
    let mut head = Vec::new();
    File::open(path)?.take(16).read_to_end(&mut head)?;
    Ok(IMAGE_FORMATS.iter().find(|(magic, _)| head.starts_with(magic)).map_or("raw", |(_, name)| name))
}

/// What the kernel knows of a device that is the same on all hosts. Where it knows no id, only the size tells devices apart.
fn device_identity(number: u64) -> String {
    let device = format!("/sys/dev/block/{}:{}", rustix::fs::major(number), rustix::fs::minor(number));
    let read = |name: &str| fs::read_to_string(format!("{device}/{name}")).unwrap_or_default();
    let disk = if read("partition").is_empty() { "." } else { ".." };
    let mut ids =
        ["dm/uuid", "wwid", "device/wwid", "serial"].into_iter().map(|id| read(&format!("{disk}/{id}")));
    read("size") + &read("partition") + &ids.find(|id| !id.trim().is_empty()).unwrap_or_default()
}
