//! Finds overlays that hold newer data than a VM's disk. A snapshot leaves one if its host fails before the cluster has stored the change.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::{SystemTime, UNIX_EPOCH};

use hafen_operations::hypervisor::Overlay;
use hafen_vm_definition::{Disk, VmDefinition};

use crate::files::real;
use crate::images;

/// Limit of the files that are read in one folder.
const FILES_MAXIMUM: usize = 20_000;

fn milliseconds(time: SystemTime) -> Option<u64> {
    time.duration_since(UNIX_EPOCH).ok()?.as_millis().try_into().ok()
}

/// Returns the modification time of a disk's file, in milliseconds since the Unix epoch.
pub fn modified_ms(source: &str) -> Option<u64> {
    milliseconds(fs::metadata(real(source).ok()?).ok().filter(fs::Metadata::is_file)?.modified().ok()?)
}

fn files_in(folder: &Path) -> impl Iterator<Item = (u64, PathBuf)> {
    let entries = fs::read_dir(folder).into_iter().flatten().flatten().take(FILES_MAXIMUM);
    entries.filter_map(|entry| {
        Some((
            milliseconds(entry.metadata().ok().filter(fs::Metadata::is_file)?.modified().ok()?)?,
            entry.path(),
        ))
    })
}

/// Returns the overlays that are at least as new as the disk below them, for each disk the newest first. Searches the folders of
/// the VM's current and former files. The cluster's own jobs write no overlay that the definition does not have as a layer.
pub fn newer(vm: &VmDefinition) -> Vec<Overlay> {
    let (log, spare) = (&vm.disk_log, vm.spare_files());
    let spare: Vec<PathBuf> = spare.iter().filter_map(|file| real(file).ok()).collect();
    let is_of_job = |path: &PathBuf| {
        let is_temporary =
            path.file_name().is_some_and(|name| name.as_encoded_bytes().starts_with(b".hafen-"));
        is_temporary || spare.contains(path)
    };
    let written = vm.disks.iter().filter(|disk| disk.is_exclusive());
    let disks: Vec<_> = written
        .filter_map(|disk| Some((disk, real(&disk.source).ok()?, modified_ms(&disk.source)?)))
        .collect();
    let earlier = log.retired().filter_map(|(file, _)| fs::canonicalize(Path::new(file).parent()?).ok());
    let folders: BTreeSet<PathBuf> =
        disks.iter().filter_map(|(_, path, _)| Some(path.parent()?.to_owned())).chain(earlier).collect();
    let mut files: Vec<_> = folders.iter().flat_map(|folder| files_in(folder)).collect();
    files.retain(|(at_ms, path)| {
        log.retired().all(|(file, until_ms)| *at_ms > until_ms || real(file).ok().as_ref() != Some(path))
    });
    files.retain(|(_, path)| !is_of_job(path));
    files.sort_by(|one, other| other.cmp(one));
    let mut found = Vec::new();
    for (disk, base, base_ms) in &disks {
        let above =
            files.iter().filter(|(at_ms, path)| at_ms >= base_ms && images::bases(path).contains(base));
        found.extend(above.map(|(at_ms, path)| Overlay {
            target: disk.target.clone(),
            base: disk.source.clone(),
            file: path.display().to_string(),
            modified_ms: *at_ms,
        }));
    }
    found
}

/// Returns the backing files that were modified later than the disk.
pub fn newer_bases(disk: &Disk) -> Vec<PathBuf> {
    let Some((image, at_ms)) =
        real(&disk.source).ok().zip(modified_ms(&disk.source)).filter(|_| disk.is_qcow())
    else {
        return Vec::new();
    };
    images::bases(&image)
        .into_iter()
        .filter(|base| modified_ms(&base.to_string_lossy()) > Some(at_ms))
        .collect()
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use hafen_vm_definition::ChainJobKind;

    use super::*;

    #[test]
    fn only_an_overlay_that_is_newer_and_not_retired_counts() {
        let folder = tempfile::tempdir().expect("a folder");
        let [base, top] =
            ["base", "a-layer-1"].map(|name| folder.path().canonicalize().expect("there").join(name));
        let touch = |path: &Path, seconds| {
            let file = fs::OpenOptions::new().append(true).create(true).open(path).expect("opened");
            file.set_modified(UNIX_EPOCH + Duration::from_secs(seconds)).expect("set");
        };
        let xml = format!(
            "<domain type='kvm'><name>a</name><memory>65536</memory><devices><disk><source file='{}'/><target dev='vda'/></disk></devices></domain>",
            base.display()
        );
        let guest = VmDefinition::parse(&xml).expect("a domain");
        touch(&base, 20);
        images::tests::qcow2(&top, "base", "");
        touch(&top, 10);
        assert_eq!(newer(&guest).len(), 0);
        touch(&top, 30);
        let [overlay] = &newer(&guest)[..] else { panic!("one overlay") };
        let retired = guest.without_overlay("vda", &overlay.file, overlay.modified_ms).expect("noted");
        assert_eq!(newer(&retired).len(), 0);
        touch(&top, 40);
        assert_eq!(newer(&retired).len(), 1);
        let kind = ChainJobKind::Create { snapshot: "s".to_owned() };
        let creating = retired.begin_job("1", kind, &[top.display().to_string()]).expect("a job");
        assert_eq!(newer(&creating).len(), 0, "a failover must not wait for the empty overlay of a job");
        assert_eq!(newer(&creating.end_job("1").expect("ended")).len(), 0);
    }
}
