//! Keeps a cluster from taking over another one's mark on backups.
//!
//! The mark is the cluster's name, which need not be unique, and the owner of the target. A cluster that loaded another one's owner
//! would prune that one's backups, and restore its VMs unasked. So no change of a running cluster can bring in an owner.

use std::collections::BTreeMap;

use hafen_api::Edit;
use hafen_cib::Cib;
use hafen_cib::views::Pairs;

use super::config::{TARGET, entries, no_rules};
use crate::hypervisor::identities;

const SET: &str = "instance_attributes";

pub(super) fn new_owner() -> String {
    identities().uuid().chars().take(8).collect()
}

/// Returns the owner of each target by its name. It includes invalid targets, which a later change may repair.
fn owners(cib: &Cib) -> BTreeMap<String, String> {
    let mut found = BTreeMap::new();
    for (name, alert) in entries(cib, TARGET) {
        let values = Pairs::of(alert, SET, None, &no_rules);
        if let Some(owner) = values.get("owner") {
            found.insert(name.to_owned(), owner.to_owned());
        }
    }
    found
}

/// Replaces each owner that `before` lacks: by that of the target with the same name, or else by a new one.
/// Returns the same change as edits, to follow those that have led to `after`.
pub(crate) fn replace_foreign_owners(before: &Cib, after: &mut Cib) -> Vec<Edit> {
    let (own, mut foreign) = (owners(before), owners(after));
    foreign.retain(|_, owner| !own.values().any(|known| known == owner));
    let alerts: Vec<_> = entries(after, TARGET)
        .into_iter()
        .filter(|(name, _)| foreign.contains_key(*name))
        .map(|(name, alert)| (name.to_owned(), alert.node()))
        .collect();
    let mut edits = Vec::new();
    for (name, alert) in alerts {
        let owner = own.get(&name).cloned().unwrap_or_else(new_owner);
        after.set_pair(alert, SET, &format!("{TARGET}{name}-{SET}"), "owner", &owner);
        edits.push(Edit::Put { section: "alerts".to_owned(), xml: after.document().element(alert).to_xml() });
    }
    edits
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::backups::config::store;
    use crate::backups::{BackupTarget, targets};

    #[test]
    fn a_loaded_configuration_never_brings_its_mark_on_backups() {
        let target = |name: &str, owner: &str| BackupTarget {
            owner: owner.to_owned(),
            ..BackupTarget::new(name, "/mnt/backup", "sloe")
        };
        let with = |name: &str, owner: &str| {
            let mut cib = Cib::new();
            store(&mut cib, TARGET, name, Some(&target(name, owner).values()));
            cib
        };
        let saved = with("nas", "first");
        let load = |present: &Cib| {
            let mut after = saved.clone();
            let edits = replace_foreign_owners(present, &mut after);
            let edited = hafen_api::edited(&saved, &edits).expect("the edits apply");
            assert_eq!(targets(&edited), targets(&after));
            targets(&after).remove(0)
        };

        let loaded = load(&Cib::new());
        assert_ne!(loaded.mark("hafen"), target("nas", "first").mark("hafen"));
        assert_eq!(loaded, target("nas", &loaded.owner));
        assert_eq!(load(&with("nas", "second")), target("nas", "second"));
        // The cluster that has the owner keeps it, also if the target had another name.
        assert_eq!(load(&saved), target("nas", "first"));
        assert_eq!(load(&with("renamed", "first")), target("nas", "first"));
    }
}
