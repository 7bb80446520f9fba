//! The process that saves a domain's UEFI variables and TPM state while it runs on this host.

use std::fs::{self, File};
use std::io::{self, Read};
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::fs::{FileTypeExt, OpenOptionsExt};
use std::os::unix::net::UnixListener;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use hafen_vm_definition::{StateKind, tpm_socket, working_variables};
use rustix::fs::OFlags;

use super::store::{self, Writer};
use super::{FINISH, Folder, TpmOrder, UNSAVED_TPM, UNSAVED_VARIABLES, tpm};
use crate::libvirt::identity::DomainIdentity;
use crate::libvirt::qemu;

/// The pause between two checks of the variables. QEMU writes them byte by byte, so a sync of each write would stall the guest.
/// inotify is not used: root has 128 instances by default, and a keeper for each VM would take them from the host's services.
const INTERVAL: Duration = Duration::from_millis(25);
/// Limit of the checks for which a TPM waits until the firmware has finished writing. The variables may be damaged for good.
const REWRITE_ATTEMPTS: u32 = 40;
/// The pause after a save has failed.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);
/// The pause between two checks that the domain exists. It may never have come, after a migration that failed early.
const DOMAIN_INTERVAL: Duration = Duration::from_secs(900);
/// Limit of the attempts to read the variables between two of QEMU's writes.
const READ_ATTEMPTS: u32 = 5;

/// Reads a working copy. Its user is not trusted, and may have replaced it.
pub(super) fn read_copy(path: &Path) -> io::Result<Vec<u8>> {
    let flags = (OFlags::NOFOLLOW | OFlags::NONBLOCK).bits().cast_signed();
    let mut bytes = Vec::new();
    File::options()
        .read(true)
        .custom_flags(flags)
        .open(path)?
        .take(store::SLOT_BYTES as u64)
        .read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// Keeps the outcome of a save in a file for the monitor. Returns whether it succeeded.
fn report(file: &Path, store: &Path, outcome: io::Result<()>) -> bool {
    // Nothing is left to report a failure to.
    let _ = match &outcome {
        Ok(()) => fs::remove_file(file),
        Err(error) => fs::write(file, format!("{}: {error}", store.display())),
    };
    outcome.is_ok()
}

/// Whether a domain certainly has no process on this host.
fn is_gone(domain: &DomainIdentity) -> bool {
    qemu::processes(domain).is_ok_and(|all| all.is_empty())
}

/// The working copy of the UEFI variables, and how far it is saved.
struct Variables {
    copy: PathBuf,
    store: Writer,
    unsaved: PathBuf,
    saved: Vec<u8>,
    /// The copy's modification time at the last two reads. Two writes can have the same time, so one read is not enough.
    times: [SystemTime; 2],
    /// Whether the last read found nothing that can be saved.
    is_torn: bool,
}

impl Variables {
    fn new(copy: PathBuf, store: PathBuf, folder: &Path) -> Self {
        Self {
            copy,
            store: Writer::new(store),
            unsaved: folder.join(UNSAVED_VARIABLES),
            saved: Vec::new(),
            times: [UNIX_EPOCH; 2],
            is_torn: false,
        }
    }

    /// Returns the content of one moment. `None` while the firmware is writing, or has erased the header to rewrite it.
    fn snapshot(&self) -> io::Result<Option<Vec<u8>>> {
        let mut bytes = read_copy(&self.copy)?;
        for _ in 0..READ_ATTEMPTS {
            let again = read_copy(&self.copy)?;
            if again == bytes {
                let is_whole = matches!(StateKind::Variables.extract(&bytes), Ok(Some(_)));
                return Ok(is_whole.then_some(bytes));
            }
            bytes = again;
        }
        Ok(None)
    }

    /// Saves the variables if QEMU has changed them. `is_urgent` reads them even if their time is the same. Returns `false` after
    /// an error.
    fn save(&mut self, is_urgent: bool, is_gone: impl Fn() -> bool) -> bool {
        let modified = match fs::metadata(&self.copy).and_then(|found| found.modified()) {
            Ok(time) if time == UNIX_EPOCH || self.times == [time; 2] && !is_urgent => return true,
            Ok(time) => time,
            Err(error) => return report(&self.unsaved, &self.copy, Err(error)),
        };
        let outcome = self.snapshot().and_then(|bytes| {
            self.is_torn = bytes.is_none();
            if let Some(bytes) = bytes.filter(|bytes| *bytes != self.saved) {
                self.store.save(&bytes, is_gone)?;
                self.saved = bytes;
            }
            Ok(())
        });
        self.times = if outcome.is_ok() && !is_urgent { [self.times[1], modified] } else { [UNIX_EPOCH; 2] };
        report(&self.unsaved, &self.store.path, outcome)
    }

    /// Saves all that QEMU has written so far, and waits a moment if the firmware is writing. Returns `false` after an error.
    fn flush(&mut self, is_gone: impl Fn() -> bool) -> bool {
        for _ in 0..REWRITE_ATTEMPTS {
            let is_saved = self.save(true, &is_gone);
            if !is_saved || !self.is_torn || is_gone() {
                return is_saved;
            }
            thread::sleep(INTERVAL);
        }
        true
    }
}

/// Runs the keeper of the domain with this folder, and returns its exit status.
pub fn run_keeper(folder: &Path) -> i32 {
    keep(folder).map_or_else(
        |error| {
            eprintln!("{}: {error}", folder.display());
            1
        },
        |()| 0,
    )
}

/// Saves a TPM's state, and tries again for as long as a guest waits for that.
///
/// A guest seals its keys to the variables that it has just written. A TPM that is newer than the saved variables would lock it
/// out after a failover, so those are saved first.
fn save_tpm(
    store: &mut Writer,
    state: &[u8],
    unsaved: &Path,
    save_variables: impl Fn() -> bool,
    is_gone: impl Fn() -> bool,
) -> io::Result<()> {
    // The next start would refuse anything else, or take it for a TPM that is yet to be made.
    if !matches!(StateKind::Tpm.extract(state), Ok(Some(_))) {
        return Err(io::Error::other("swtpm has written something that is not its state"));
    }
    loop {
        let outcome = if save_variables() {
            store.save(state, &is_gone)
        } else {
            Err(io::Error::other("the UEFI variables must be saved first, and cannot be"))
        };
        if report(unsaved, &store.path, outcome) {
            return Ok(());
        }
        if is_gone() {
            return Err(io::Error::other("the VM has ended before its TPM's last change was saved"));
        }
        thread::sleep(RETRY_INTERVAL);
    }
}

/// Waits for the domain's QEMU, and is its TPM until either ends.
fn keep_tpm(
    folder: &Folder,
    domain: &DomainIdentity,
    order: TpmOrder,
    listener: UnixListener,
    save_variables: impl Fn(bool) -> bool,
) -> io::Result<()> {
    let (control, _) = listener.accept()?;
    fs::remove_file(tpm_socket(&domain.name))?;
    let (mut store, unsaved) = (Writer::new(order.store), folder.0.join(UNSAVED_TPM));
    tpm::serve(folder, order.user, control, |state| {
        save_tpm(&mut store, state, &unsaved, || save_variables(true), || is_gone(domain))
    })
}

fn keep(path: &Path) -> io::Result<()> {
    let order = Folder(path.to_owned()).order()?;
    let (copy, domain) = (PathBuf::from(working_variables(&order.domain.name)), order.domain.clone());
    let variables = Arc::new(order.variables.map(|store| Mutex::new(Variables::new(copy, store, path))));
    let save_variables = move |is_urgent: bool| {
        Option::as_ref(&variables).is_none_or(|one| {
            let mut one = one.lock().unwrap_or_else(PoisonError::into_inner);
            if is_urgent { one.flush(|| is_gone(&domain)) } else { one.save(false, || is_gone(&domain)) }
        })
    };
    let input = File::from(io::stdin().as_fd().try_clone_to_owned()?);
    let has_socket = input.metadata()?.file_type().is_socket();
    if let Some(tpm) = order.tpm.filter(|_| has_socket) {
        let (folder, domain) = (Folder(path.to_owned()), order.domain.clone());
        let (listener, save_variables) = (UnixListener::from(OwnedFd::from(input)), save_variables.clone());
        thread::Builder::new().spawn(move || {
            if let Err(error) = keep_tpm(&folder, &domain, tpm, listener, save_variables) {
                eprintln!("the TPM has ended: {error}");
            }
        })?;
    }
    let mut checked = Instant::now();
    while path.exists() && !path.join(FINISH).exists() {
        let is_saved = save_variables(false);
        if !is_saved || checked.elapsed() > DOMAIN_INTERVAL {
            checked = Instant::now();
            // No stop follows if the VM has ended while the cluster did not manage it.
            if is_gone(&order.domain) {
                return Ok(());
            }
        }
        thread::sleep(if is_saved { INTERVAL } else { RETRY_INTERVAL });
    }
    if path.exists() {
        save_variables(true);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::store::tests::{new_store, save};
    use super::*;

    const STATE: &[u8] = b"\x02\x01\0\x0a\0\0\0\0\0\x18\0\x01\0\0\0\x08\0\x03\xab\x36\x47\x23\0\x03";

    /// Returns the smallest volume of variables, with one byte of content.
    fn volume(content: u8) -> Vec<u8> {
        let mut bytes = vec![0; 0x65];
        bytes[16..32].copy_from_slice(b"\x8d\x2b\xf1\xff\x96\x76\x8b\x4c\xa9\x85\x27\x47\x07\x5b\x4f\x50");
        bytes[40..44].copy_from_slice(b"_FVH");
        (bytes[32], bytes[0x58], bytes[0x64]) = (0x65, 0x1d, content);
        bytes
    }

    #[test]
    fn only_whole_variables_that_the_guest_has_written_here_are_saved() {
        let folder = tempfile::tempdir().expect("a folder");
        let (copy, path) = (folder.path().join("copy"), new_store(folder.path()));
        let write = |bytes: &[u8], seconds: u64| {
            fs::write(&copy, bytes).expect("written");
            let time = UNIX_EPOCH + Duration::from_secs(seconds);
            File::open(&copy).and_then(|file| file.set_modified(time)).expect("set");
        };
        let mut variables = Variables::new(copy.clone(), path.clone(), folder.path());
        let stored = || store::load(&path).expect("loaded");

        // The target of a migration has an old copy, and the source saves a newer one.
        write(&volume(1), 0);
        save(&path, &volume(2)).expect("saved");
        assert!(variables.save(true, || false) && stored() == volume(2));

        for content in [3, 4] {
            write(&volume(content), 1);
            assert!(variables.save(false, || false) && stored() == volume(content));
        }
        write(&[0xff; 0x65], 2);
        assert!(variables.save(false, || false) && stored() == volume(4));

        let (away, unsaved) = (folder.path().join("away"), folder.path().join(UNSAVED_VARIABLES));
        fs::rename(&path, &away).expect("renamed");
        write(&volume(5), 3);
        assert!(!variables.save(false, || false) && !variables.save(false, || false) && unsaved.exists());
        fs::rename(&away, &path).expect("renamed");
        assert!(variables.save(false, || false) && stored() == volume(5) && !unsaved.exists());
    }

    #[test]
    fn a_tpm_is_never_saved_before_the_variables() {
        let folder = tempfile::tempdir().expect("a folder");
        let (path, unsaved) = (new_store(folder.path()), folder.path().join(UNSAVED_TPM));
        let mut writer = Writer::new(path.clone());
        assert!(save_tpm(&mut writer, STATE, &unsaved, || false, || true).is_err() && unsaved.exists());
        assert_ne!(store::load(&path).expect("loaded"), STATE);

        // The variables are saved at the second attempt.
        let is_back = Cell::new(false);
        save_tpm(&mut writer, STATE, &unsaved, || is_back.replace(true), || false).expect("saved");
        assert!(store::load(&path).expect("loaded") == STATE && !unsaved.exists());
    }

    #[test]
    fn a_flush_waits_until_the_firmware_has_rewritten_the_variables() {
        let folder = tempfile::tempdir().expect("a folder");
        let (copy, path) = (folder.path().join("copy"), new_store(folder.path()));
        fs::write(&copy, [0xff_u8; 0x65]).expect("written");
        let mut variables = Variables::new(copy.clone(), path.clone(), folder.path());
        // The firmware finishes after the first read.
        assert!(variables.flush(|| fs::write(&copy, volume(1)).is_err()));
        assert_eq!(store::load(&path).expect("loaded"), volume(1));
    }

    #[test]
    fn a_tpms_save_is_repeated_only_while_the_domain_is_here() {
        let folder = tempfile::tempdir().expect("a folder");
        let (path, unsaved) = (folder.path().join("store"), folder.path().join(UNSAVED_TPM));
        let mut writer = Writer::new(path.clone());
        assert!(save_tpm(&mut writer, STATE, &unsaved, || true, || true).is_err() && unsaved.exists());

        // The storage returns after the first attempt.
        let is_back = Cell::new(false);
        let is_gone = || {
            if !is_back.replace(true) {
                new_store(folder.path());
            }
            false
        };
        save_tpm(&mut writer, STATE, &unsaved, || true, is_gone).expect("saved");
        assert!(!unsaved.exists());

        for other in [&b""[..], &STATE[..20]] {
            assert!(save_tpm(&mut writer, other, &unsaved, || true, || false).is_err());
        }
        assert_eq!(store::load(&path).expect("loaded"), STATE);
    }
}
