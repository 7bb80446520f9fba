//! The warnings that an administrator has acknowledged.
//!
//! The list is a transient attribute of a few hosts, so every console sees it and the configuration gets no new version. If all of
//! those hosts restart, the list is lost and the warnings are shown again.

use std::collections::BTreeMap;

use hafen_api::{AttributeMode, Request, StatusReport};
use serde::{Deserialize, Serialize};

use crate::{Cluster, Failure};

const ATTRIBUTE: &str = "#hafen-acknowledged";
/// Limit of acknowledgements. A further one replaces the oldest.
const ENTRIES_MAXIMUM: usize = 100;
/// Limit of the length of a problem's key.
pub const KEY_BYTES_MAXIMUM: usize = 32;
/// Number of hosts that get a copy of the list.
const COPIES: usize = 3;

/// The acknowledgement of one problem.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Acknowledgement {
    pub user: String,
    /// Milliseconds since the Unix epoch.
    pub at_ms: u64,
}

/// All acknowledgements, by the keys of their problems.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Acknowledgements {
    /// Grows with each change. Of two copies, the one with the higher revision counts.
    revision: u64,
    entries: BTreeMap<String, Acknowledgement>,
}

impl Acknowledgements {
    /// Returns the newest copy that a host has.
    #[must_use]
    pub fn of(status: &StatusReport) -> Self {
        let values = status.hosts.iter().filter_map(|host| host.attributes.get(ATTRIBUTE));
        let copies = values.filter_map(|value| serde_json::from_str::<Self>(value).ok());
        copies.max_by_key(|copy| copy.revision).unwrap_or_default()
    }

    #[must_use]
    pub fn get(&self, key: &str) -> Option<&Acknowledgement> {
        self.entries.get(key)
    }

    /// Adds an acknowledgement, or with `None` removes it.
    pub fn set(&mut self, key: &str, acknowledgement: Option<Acknowledgement>) {
        self.revision = self.revision.saturating_add(1);
        self.entries.remove(key);
        let Some(acknowledgement) = acknowledgement else { return };
        while self.entries.len() >= ENTRIES_MAXIMUM {
            let oldest = self.entries.iter().min_by_key(|(_, one)| one.at_ms).map(|(key, _)| key.clone());
            self.entries.remove(&oldest.unwrap_or_default());
        }
        self.entries.insert(key.to_owned(), acknowledgement);
    }
}

impl Cluster {
    /// Acknowledges the problem with this key, or with `None` withdraws the acknowledgement.
    pub fn set_acknowledgement(
        &mut self,
        key: &str,
        acknowledgement: Option<Acknowledgement>,
    ) -> Result<(), Failure> {
        let client = self.running()?;
        let status = client.brief_status()?;
        let mut all = Acknowledgements::of(&status);
        all.set(key, acknowledgement);
        let value = serde_json::to_string(&all).map_err(|error| Failure::Unreadable(error.to_string()))?;
        let others = status.hosts.iter().filter(|host| host.is_member() && host.name != status.host);
        for host in std::iter::once(None).chain(others.map(|host| Some(host.name.clone()))).take(COPIES) {
            client.request(Request::SetAttribute {
                host,
                name: ATTRIBUTE.to_owned(),
                value: Some(value.clone()),
                dampen_ms: None,
                mode: AttributeMode::Value,
            })?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use hafen_api::HostReport;

    use super::*;

    fn at(at_ms: u64) -> Acknowledgement {
        Acknowledgement { user: "ann".into(), at_ms }
    }

    #[test]
    fn the_newest_copy_counts_so_a_withdrawal_is_not_undone_by_a_stale_host() {
        let mut stale = Acknowledgements::default();
        stale.set("a", Some(at(1)));
        let mut newest = stale.clone();
        newest.set("a", None);
        newest.set("b", Some(at(2)));
        let [stale, newest] = [stale, newest].map(|copy| serde_json::to_string(&copy).expect("JSON"));
        let hosts = [stale, newest, "damaged".to_owned()].map(|value| HostReport {
            attributes: [(ATTRIBUTE.to_owned(), value)].into(),
            ..HostReport::default()
        });
        let found = Acknowledgements::of(&StatusReport { hosts: hosts.into(), ..StatusReport::default() });
        assert_eq!((found.get("a"), found.get("b")), (None, Some(&at(2))));
    }

    #[test]
    fn the_oldest_acknowledgement_makes_room() {
        let mut all = Acknowledgements::default();
        (0..=ENTRIES_MAXIMUM as u64).for_each(|number| all.set(&number.to_string(), Some(at(number))));
        assert_eq!((all.entries.len(), all.get("0"), all.get("1")), (ENTRIES_MAXIMUM, None, Some(&at(1))));
    }
}
