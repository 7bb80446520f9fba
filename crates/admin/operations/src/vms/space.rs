//! Checks for a preview whether new disks and images fit. The host that writes them checks again.

use std::collections::BTreeMap;

use hafen_cib::Cib;
use hafen_fix::Objection;
use hafen_vm_config::format_mib;
use hafen_vm_definition::DiskFormat;

use super::hosts::Hosts;
use super::planned_disks::folder_of;
use super::refuse;
use crate::Failure;
use crate::hypervisor::{Content, GetDiskLength, GetFreeSpace, NewFile, qcow2_bytes};
use crate::pools::pool_of_volume;

/// The bytes that new files take at once, and those that they may take in the end.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
struct Demand {
    certain: u64,
    possible: u64,
}

/// Formats the needed bytes, rounded up, and the free ones, rounded down.
fn in_one_unit(needed: u64, free: u64) -> [String; 2] {
    let (needed, free) = (needed.div_ceil(1 << 20), free >> 20);
    if needed < 1024 {
        return [needed, free].map(|mib| format!("{mib} MiB"));
    }
    [(needed * 10).div_ceil(1024), free * 10 / 1024].map(|tenths| match tenths % 10 {
        0 => format!("{} GiB", tenths / 10),
        rest => format!("{}.{rest} GiB", tenths / 10),
    })
}

impl Demand {
    /// `source_bytes` is the size of what the file is made from, or 0 if that is not known.
    fn of(file: &NewFile, source_bytes: u64, is_volume: bool) -> Self {
        // The upper limit keeps the sums from overflowing.
        let size = file.mib.saturating_mul(1 << 20).max(source_bytes).min(1 << 62);
        let possible = match file.content {
            Content::EmptyQcow2 | Content::Converted { format: DiskFormat::Qcow2, .. } => qcow2_bytes(size),
            Content::Layer { .. } => qcow2_bytes(size),
            Content::Restored { format: DiskFormat::Qcow2, .. } => qcow2_bytes(size),
            Content::Exact { bytes, .. } => bytes,
            _ => size,
        };
        // A volume is never thin. A copy of a qcow2 image may be merged, and is then as large as its data.
        let is_reserved = is_volume || !(file.is_thin || file.is_qcow2);
        Self { certain: if is_reserved { possible } else { 0 }, possible }
    }

    /// Refuses what cannot fit, and warns of what may not. The warning omits the free space, so that a preview stays the same.
    fn judge(self, place: &str, free: u64, can_be_thin: bool) -> Result<Option<String>, Failure> {
        if self.certain > free {
            let [needed, free] = in_one_unit(self.certain, free);
            let problem = format!(
                "the new data does not fit into {place}: it needs {needed}, and {free} are free for it"
            );
            if !can_be_thin {
                return refuse(problem);
            }
            return refuse(Objection::new(
                &problem,
                ". With --thin, a disk takes space only as it is written",
                ". A thin disk takes space only as it is written",
            ));
        }
        let possible = format_mib(self.possible.div_ceil(1 << 20));
        Ok((self.possible > free).then(|| {
            format!("Warning: the new data can take up to {possible}, which is more than is free in {place}. If that fills up, its VMs stop working.")
        }))
    }
}

impl Hosts {
    /// Refuses new files that do not fit, and returns warnings. `source_bytes` has the known sizes of their sources, by the new
    /// file's path. A host that cannot measure is no obstacle.
    pub(crate) fn check_space(
        &mut self,
        cib: &Cib,
        host: &str,
        files: &[NewFile],
        source_bytes: &BTreeMap<String, u64>,
    ) -> Result<Vec<String>, Failure> {
        let mut demands: BTreeMap<(&str, Option<String>), Demand> = BTreeMap::new();
        for file in files {
            let source = match &file.original {
                Some(path) => self.ask(host, &GetDiskLength { path: path.clone() }).ok(),
                None => source_bytes.get(&file.path).copied(),
            };
            let pool = pool_of_volume(cib, &file.path);
            let demand = Demand::of(file, source.unwrap_or(0), pool.is_some());
            let sum = demands.entry((folder_of(&file.path), pool)).or_default();
            sum.certain = sum.certain.saturating_add(demand.certain);
            sum.possible = sum.possible.saturating_add(demand.possible);
        }
        let is_thick_disk = |file: &NewFile| {
            !file.is_thin && !matches!(file.content, Content::Image { .. } | Content::Exact { .. })
        };
        let mut warnings = Vec::new();
        for ((folder, pool), demand) in demands {
            let place = pool.as_ref().map_or_else(|| folder.to_owned(), |pool| format!("the pool {pool}"));
            let can_be_thin = pool.is_none() && files.iter().all(is_thick_disk);
            if let Ok(free) = self.ask(host, &GetFreeSpace { folder: folder.to_owned(), pool }) {
                warnings.extend(demand.judge(&place, free, can_be_thin)?);
            }
        }
        Ok(warnings)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::hypervisor::ForeignImage;

    #[test]
    fn what_is_reserved_must_fit_and_a_thin_disk_gets_a_warning() {
        let judge = |file: &NewFile, source_mib: u64, is_volume| {
            Demand::of(file, source_mib << 20, is_volume)
                .judge("/pool", 100 << 20, false)
                .ok()
                .map(|warning| warning.is_some())
        };
        let empty = |mib, format, is_thin| NewFile::empty("/pool/a".to_owned(), mib, format, is_thin);
        assert_eq!(judge(&empty(100, DiskFormat::Raw, false), 0, false), Some(false));
        assert_eq!(judge(&empty(101, DiskFormat::Raw, false), 0, false), None);
        assert_eq!(judge(&empty(100, DiskFormat::Qcow2, false), 0, false), None);
        assert_eq!(judge(&empty(u64::MAX, DiskFormat::Qcow2, true), 0, false), Some(true));
        assert_eq!(judge(&empty(101, DiskFormat::Raw, true), 0, true), None);
        let copy = NewFile::converted(
            "/pool/a".to_owned(),
            ForeignImage::file("/b", None),
            DiskFormat::Raw,
            None,
            false,
        );
        assert_eq!([0, 101].map(|mib| judge(&copy, mib, false)), [Some(false), None]);
    }

    #[test]
    fn both_sizes_of_a_refusal_have_one_unit() {
        assert_eq!(in_one_unit(5 << 40, 21_937 << 20), ["5120 GiB", "21.4 GiB"]);
        assert_eq!(in_one_unit(1025 << 20, 1 << 30), ["1.1 GiB", "1 GiB"]);
        assert_eq!(in_one_unit(101 << 20, 100 << 20), ["101 MiB", "100 MiB"]);
    }

    #[test]
    fn a_host_that_cannot_measure_is_no_obstacle() {
        let file = NewFile::empty("/pool/a".to_owned(), 1 << 30, DiskFormat::Raw, false);
        let checked = Hosts::default().check_space(&Cib::new(), "host1", &[file], &BTreeMap::new());
        assert_eq!(checked.ok(), Some(Vec::new()));
    }
}
