//! The pools of the site file.

use std::collections::BTreeMap;
use std::path::Path;

use hafen_api::StatusReport;
use hafen_cib::Cib;
use hafen_site_config::{Pool, Site, Space};

pub(crate) fn pools(cib: &Cib) -> BTreeMap<String, Pool> {
    Site::stored(cib).ok().flatten().unwrap_or_default().pools
}

/// Returns the pool that contains the volume at `path`.
pub(crate) fn pool_of_volume(cib: &Cib, path: &str) -> Option<String> {
    let holds =
        |pool: &Pool| pool.has_volumes() && Path::new(path).parent() == Some(Path::new(&pool.folder()));
    pools(cib).into_iter().find(|(_, pool)| holds(pool)).map(|(name, _)| name)
}

/// Returns the space of the pools, as last measured. The coordinator measures it, unless the site has a SAN of its own.
#[must_use]
pub fn pool_spaces(status: &StatusReport) -> BTreeMap<String, Space> {
    let coordinator = status.hosts.iter().find(|host| Some(&host.name) == status.coordinator.as_ref());
    coordinator
        .into_iter()
        .chain(&status.hosts)
        .find_map(|host| host.attributes.get(Space::ATTRIBUTE))
        .map(|value| Space::all(value))
        .unwrap_or_default()
}
