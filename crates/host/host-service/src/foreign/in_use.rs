//! Notices that another hypervisor uses a source, where neither QEMU's lock nor the time of a file shows that.

use std::fs;
use std::os::unix::fs::FileTypeExt;

use hafen_operations::hypervisor::{Checksum, ForeignImage, HashKind, ImageFault};
use hafen_vm_import::has_suffix;

use super::stream::Hashed;
use super::window::Source;
use super::{Error, Outcome};
use crate::files::Transfer;
use crate::import::must_be_off;

/// Runs the copy of an image. Fails if the image is seen to be in use before or after it.
pub(super) fn while_unused<T>(
    image: &ForeignImage,
    transfer: &Transfer,
    copy: impl FnOnce() -> Outcome<T>,
) -> Outcome<T> {
    // The configuration of Proxmox gives the size of each disk, and so does an OVF. VMware runs neither.
    let is_described = image.described.is_some();
    if is_described && fs::metadata(&image.path).is_ok_and(|found| found.file_type().is_block_device()) {
        return while_content_stays(image, transfer, copy);
    }
    let may_run_in_vmware = !is_described && image.image.is_none() && has_suffix(&image.path, "vmdk");
    let must_be_unlocked = || {
        let checked = if may_run_in_vmware { must_be_off(&image.path, &[]) } else { Ok(()) };
        checked.map_err(|refusal| Error::Other(refusal.to_string()))
    };
    must_be_unlocked()?;
    let made = copy()?;
    must_be_unlocked().map(|()| made)
}

/// Compares the content before and after a copy. A volume on a shared LUN has no other sign of a writer on another host.
fn while_content_stays<T>(
    image: &ForeignImage,
    transfer: &Transfer,
    copy: impl FnOnce() -> Outcome<T>,
) -> Outcome<T> {
    let checksum = || -> Outcome<Option<Checksum>> {
        let source = Source::open(image)?;
        source.window.drop_cache()?;
        transfer.expect(source.window.bytes);
        Hashed::new(source.window.reader(), Some(HashKind::Sha256), transfer).finish(None)
    };
    let before = checksum()?;
    let made = copy()?;
    if checksum()? == before { Ok(made) } else { Err(ImageFault::Changed.into()) }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;

    fn image(path: &Path) -> ForeignImage {
        fs::write(path, [1; 4096]).expect("written");
        ForeignImage::file(&path.to_string_lossy(), None)
    }

    #[test]
    fn a_lock_of_vmware_that_appears_during_a_copy_fails_it() {
        let (folder, transfer) = (tempfile::tempdir().expect("a folder"), Transfer::default());
        let image = image(&folder.path().join("mail.vmdk"));
        assert!(while_unused(&image, &transfer, || Ok(())).is_ok());
        let started = while_unused(&image, &transfer, || Ok(fs::write(folder.path().join("mail.vswp"), "")?));
        assert!(matches!(started, Err(Error::Other(why)) if why.contains("mail.vswp")));
        let mut has_copied = false;
        let refused = while_unused(&image, &transfer, || {
            has_copied = true;
            Ok(())
        });
        assert!(refused.is_err() && !has_copied);
    }

    #[test]
    fn content_that_changes_during_a_copy_fails_it() {
        let (folder, transfer) = (tempfile::tempdir().expect("a folder"), Transfer::default());
        let image = image(&folder.path().join("volume"));
        assert!(while_content_stays(&image, &transfer, || Ok(())).is_ok());
        let written = while_content_stays(&image, &transfer, || Ok(fs::write(&image.path, [2; 4096])?));
        assert!(matches!(written, Err(Error::Image(ImageFault::Changed))));
    }
}
