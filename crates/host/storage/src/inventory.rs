//! The facts about this host's storage that can be collected while the storage hangs.

use std::collections::BTreeSet;
use std::path::Path;

use hafen_site_config::facts::{self, SiteFacts};
use hafen_system::inspect::{TOOL_TIMEOUT, entries, name_of, output};
use hafen_system::{HostError, services};

use crate::{disks, drbd};

pub fn lockspaces() -> BTreeSet<String> {
    entries("/sys/kernel/dlm").iter().map(|path| name_of(path)).collect()
}

/// Collects links, iSCSI sessions, disk paths and DRBD replicas. It reads no disk, so it returns even while the storage hangs.
pub fn quick_facts(host: &str) -> Result<SiteFacts, HostError> {
    let addresses = services::output(Path::new("ip"), &["-j", "-d", "address", "show"], TOOL_TIMEOUT)?;
    let routes =
        ["-4", "-6"].map(|family| output(&format!("ip -j {family} route show default")).unwrap_or_default());
    let links = facts::links(&addresses, &routes);
    Ok(SiteFacts {
        host: host.to_owned(),
        links,
        sessions: disks::sessions(),
        disks: disks::all(),
        replicas: drbd::measured(),
        ..SiteFacts::default()
    })
}
