//! Tests whether KVM works on this host. On some hosts `/dev/kvm` exists but VMs hang, so the test is a real boot.

use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use hafen_hypervisor::outcome::{AgentError, OcfCode};
use hafen_sys::{Capture, Deadline, Runner};
use rustix::fs::FlockOperation;

use crate::qemu::parameters::Parameters;

/// Timeout of the test boot. With a working KVM it takes less than two seconds.
const BOOT_LIMIT: Duration = Duration::from_secs(8);
/// Timeout for waiting for another process's test boot.
const LOCK_LIMIT: Duration = Duration::from_secs(20);
/// Folder for the cached results, if there is no shared folder.
const VERDICT_DIR: &str = "/run/hafen";
/// Limit of the guest's output that is searched.
const OUTPUT_BYTES_LIMIT: usize = 1 << 20;

/// Returns `kvm` or `tcg` for a VM: the parameter `accel`, or the result of a test boot if that is `auto`.
pub(crate) fn choose(parameters: &Parameters) -> Result<String, AgentError> {
    if parameters.accel != "auto" {
        return Ok(parameters.accel.clone());
    }
    let folder = parameters.migrate_dir.clone().unwrap_or_else(|| PathBuf::from(VERDICT_DIR));
    let works = kvm_works(&parameters.binary, parameters.kernel.as_deref(), &folder);
    Ok(if works { "kvm" } else { "tcg" }.into())
}

/// Whether a short boot of this kernel (or, without one, of the firmware) completes under KVM.
///
/// The result is cached in `folder` until the next reboot, so hosts that share both the folder and the running kernel share it.
/// If it cannot be cached, the next call tests again.
pub fn kvm_works(binary: &str, kernel: Option<&Path>, folder: &Path) -> bool {
    if rustix::fs::access("/dev/kvm", rustix::fs::Access::READ_OK | rustix::fs::Access::WRITE_OK).is_err() {
        return false;
    }
    let Ok(boot_id) = hafen_sys::boot_id() else { return false };
    let path = folder.join(hafen_vm_config::KVM_VERDICT_FILE);
    // Concurrent callers share one test boot.
    let _lock = lock(folder);
    if let Some(verdict) = fs::read_to_string(&path).ok().and_then(|text| known(&text, &boot_id)) {
        return verdict;
    }
    let verdict = boots(binary, "kvm", kernel, BOOT_LIMIT).unwrap_or(false);
    let word = if verdict { "yes" } else { "no" };
    let keep = || -> io::Result<()> {
        let mut file = File::options().create(true).append(true).mode(0o644).open(&path)?;
        file.write_all(format!("{boot_id} {word}\n").as_bytes())
    };
    if let Err(error) = keep() {
        eprintln!("WARNING: {}: cannot keep whether KVM works: {error}", path.display());
    }
    verdict
}

/// Returns the cached result for this boot id. The file also has those of earlier boots.
fn known(text: &str, boot_id: &str) -> Option<bool> {
    let words = text.lines().filter_map(|line| line.split_once(' '));
    words.filter(|(id, _)| *id == boot_id).map(|(_, word)| word.trim() == "yes").next_back()
}

fn lock(folder: &Path) -> Option<File> {
    fs::create_dir_all(folder).ok()?;
    let path = folder.join("kvm-verdict.lock");
    let file = hafen_sys::lock_file(&path).ok()?;
    Deadline::after(LOCK_LIMIT)
        .poll(|| rustix::fs::flock(&file, FlockOperation::NonBlockingLockExclusive).ok())
        .map(|()| file)
}

/// Whether QEMU boots with this accelerator: the guest prints the expected text, and QEMU exits within `limit`. Fails if QEMU
/// cannot be started.
///
/// A kernel without a root file system panics at the end of its boot, and `-no-reboot` then makes QEMU exit. So any kernel will
/// do, without its initramfs. The firmware alone prints on its debug port that it found nothing to boot.
pub fn boots(binary: &str, accel: &str, kernel: Option<&Path>, limit: Duration) -> io::Result<bool> {
    let mut command = Command::new(binary);
    command
        .args(["-accel", accel, "-m", "96", "-nodefaults", "-no-user-config", "-display", "none"])
        .args(["-nic", "none", "-no-reboot", "-chardev", "stdio,id=out,signal=off"])
        .stderr(Stdio::null());
    let proof = match kernel {
        Some(kernel) => {
            let append = "console=ttyS0 panic=-1 tsc=unstable";
            command.arg("-kernel").arg(kernel).args(["-append", append, "-serial", "chardev:out"]);
            "Kernel panic"
        }
        None => {
            command.args(["-boot", "reboot-timeout=0"]);
            command.args(["-device", "isa-debugcon,iobase=0x402,chardev=out"]);
            "No bootable device"
        }
    };
    let runner =
        Runner { timeout: Some(limit), stdout: Capture::Pipe(OUTPUT_BYTES_LIMIT), ..Runner::default() };
    Ok(runner
        .run(&mut command)?
        .is_some_and(|ended| ended.status.success() && ended.stdout.text.contains(proof)))
}

/// Prints whether KVM works for a kernel, or for the firmware if the path is empty. Returns the exit status.
pub(crate) fn main(kernel: &Path) -> i32 {
    let kernel = Some(kernel).filter(|path| !path.as_os_str().is_empty());
    let works = kvm_works("qemu-system-x86_64", kernel, Path::new(VERDICT_DIR));
    println!("{}", if works { "yes" } else { "no" });
    OcfCode::Success.exit_status()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_verdict_is_that_of_this_boot() {
        let text = "a yes\nb no\nbroken\nb yes\nc no\n";
        assert_eq!(known(text, "a"), Some(true));
        assert_eq!(known(text, "b"), Some(true), "the last one counts");
        assert_eq!(known(text, "c"), Some(false));
        assert_eq!(known(text, "d"), None);
    }

    #[test]
    fn a_qemu_that_hangs_does_not_work() {
        let never = boots("/nonexistent", "kvm", None, BOOT_LIMIT);
        assert!(never.is_err());
        let silent = boots("true", "kvm", None, BOOT_LIMIT).expect("starts");
        assert!(!silent, "ends well, but says nothing");
    }
}
