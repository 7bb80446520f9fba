//! Reads the kernel's counters of a host's disks and network cards. That never waits for a device.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

const SECTOR_BYTES: u64 = 512;

/// The bytes that each device has read or received, and written or sent.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DeviceCounters(pub BTreeMap<String, [u64; 2]>);

impl DeviceCounters {
    /// Reads the physical disks and the paths to LUNs. Partitions, volumes and multipath devices would count the same bytes again.
    pub fn of_disks(root: &Path) -> Self {
        let text = fs::read_to_string(root.join("proc/diskstats")).unwrap_or_default();
        let disk = |line: &str| {
            let fields: Vec<&str> = line.split_whitespace().collect();
            let folder = root.join("sys/block").join(fields.get(2)?.replace('/', "!"));
            // The paths to an NVMe namespace are hidden, and the namespace counts their bytes too.
            let is_hidden = || fs::read_to_string(folder.join("hidden")).is_ok_and(|text| text.trim() == "1");
            let bytes = |at: usize| fields.get(at)?.parse::<u64>().ok()?.checked_mul(SECTOR_BYTES);
            let counters = [bytes(5)?, bytes(9)?];
            (folder.join("device").exists() && !is_hidden()).then(|| (fields[2].to_owned(), counters))
        };
        Self(text.lines().filter_map(disk).collect())
    }

    /// Reads the physical network cards. Bonds, VLANs and bridges would count the same bytes again. A container has no physical
    /// cards, so there the usual names decide.
    pub fn of_cards(root: &Path) -> Self {
        let text = fs::read_to_string(root.join("proc/net/dev")).unwrap_or_default();
        let card = |line: &str| {
            let (name, fields) = line.split_once(':')?;
            let fields: Vec<&str> = fields.split_whitespace().collect();
            Some((name.trim().to_owned(), [fields.first()?.parse().ok()?, fields.get(8)?.parse().ok()?]))
        };
        // Xen's back ends have a device too.
        let is_physical = |name: &str| {
            !name.starts_with("vif") && root.join("sys/class/net").join(name).join("device").exists()
        };
        let (physical, mut others): (BTreeMap<String, [u64; 2]>, BTreeMap<_, _>) =
            text.lines().filter_map(card).partition(|(name, _)| is_physical(name));
        others.retain(|name, _| (name.starts_with("eth") || name.starts_with("lan")) && !name.contains('.'));
        Self(if physical.is_empty() { others } else { physical })
    }

    /// Returns the bytes in one direction since `before`. Devices that are new, or whose counters have restarted, are left out.
    pub(crate) fn since(&self, before: &Self, direction: usize) -> Option<u64> {
        let more =
            |(name, now): (&String, &[u64; 2])| now[direction].checked_sub(before.0.get(name)?[direction]);
        self.0.iter().filter_map(more).reduce(u64::saturating_add)
    }
}
