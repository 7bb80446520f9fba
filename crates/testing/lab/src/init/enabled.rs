//! The set of services that a host starts at boot, stored on its disk.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use super::Service;
use super::mounts::DISK;
use crate::LabSpec;

/// The names of the services that start at boot.
pub(super) struct Enabled {
    path: Option<PathBuf>,
    names: BTreeSet<String>,
}

impl Enabled {
    /// Loads the set from the host's disk. Hosts without their own networks start the same services at every boot.
    pub(super) fn load(spec: &LabSpec, services: &[Service]) -> Self {
        let first = services.iter().filter(|service| service.enabled).map(|service| service.name.to_owned());
        let first = first.collect();
        if spec.net.is_none() {
            return Self { path: None, names: first };
        }
        let path = Path::new(DISK).join("enabled.json");
        let kept = fs::read(&path).ok().and_then(|text| serde_json::from_slice(&text).ok());
        Self { path: Some(path), names: kept.unwrap_or(first) }
    }

    pub(super) fn contains(&self, name: &str) -> bool {
        self.names.contains(name)
    }

    /// Stores a new set. If writing fails, the error is logged and the change is lost at the next boot.
    pub(super) fn set(&mut self, names: impl Iterator<Item = String>) {
        let names: BTreeSet<String> = names.collect();
        if names == self.names {
            return;
        }
        self.names = names;
        let Some(path) = &self.path else { return };
        let text = serde_json::to_vec(&self.names).unwrap_or_default();
        if let Err(error) = fs::write(path, text) {
            eprintln!("{}: {error}", path.display());
        }
    }
}
