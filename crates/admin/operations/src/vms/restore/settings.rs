//! The settings that a VM has in the configuration beside its definition, as a file in its backup.
//!
//! Schedules select VMs by their tags. A VM that came back without them would silently get no more backups.

use std::collections::{BTreeMap, BTreeSet};

use hafen_analysis::{Preview, preview};
use hafen_api::health::{ON_NETWORK_LOSS, ON_STORAGE_LOSS};
use hafen_cib::views::{NO_RULES, Pairs};
use hafen_cib::{Cib, Element};
use hafen_health::guest::{GUEST_CHECK, GUEST_CHECK_TIMEOUT, ON_GUEST_FAILURE};
use hafen_vm_config::{ON_GUEST_SHUTDOWN, RETRY_PAUSE, is_template, set_template};
use serde::{Deserialize, Serialize};

use super::configuration::{NAMING_ATTRIBUTES, PASSING_IDS};
use super::{FoundBackup, RestoreTask};
use crate::backups::schedules;
use crate::capacity::set_value;
use crate::cluster::now;
use crate::problems::names;
use crate::vms::labels::ensure_tag;
use crate::vms::{PreparedChange, TAGS_MAXIMUM, notes_of, set_notes, tags_of};

const FILE: &str = "settings.json";
const META: &str = "meta_attributes";
/// The meta attributes that come back. The others describe a moment or the old hosts, or give access to a host.
const RESTORED_META: [&str; 11] = [
    "priority",
    "resource-stickiness",
    "migration-threshold",
    "failure-timeout",
    ON_STORAGE_LOSS,
    ON_NETWORK_LOSS,
    RETRY_PAUSE,
    ON_GUEST_SHUTDOWN,
    ON_GUEST_FAILURE,
    GUEST_CHECK,
    GUEST_CHECK_TIMEOUT,
];
const VALUE_BYTES_MAXIMUM: usize = 256;

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct SavedSettings {
    pub(super) tags: BTreeSet<String>,
    pub(super) is_template: bool,
    notes: String,
    meta: BTreeMap<String, String>,
    /// The ids of its constraints. They name other VMs and hosts, so a restore only warns that they are missing.
    constraints: Vec<String>,
}

/// Returns the name and the content of the file with a VM's settings.
pub(crate) fn settings_file(cib: &Cib, vm: &str) -> (String, String) {
    (FILE.to_owned(), serde_json::to_string_pretty(&SavedSettings::of(cib, vm)).unwrap_or_default())
}

impl SavedSettings {
    fn of(cib: &Cib, vm: &str) -> Self {
        let Some(resource) = cib.resource(vm) else { return Self::default() };
        let own = Pairs::of(resource.element(), META, None, NO_RULES);
        let names_vm = |one: Element<'_>| {
            NAMING_ATTRIBUTES.iter().any(|name| one.attribute(name) == Some(vm))
                || one.name() == "resource_ref" && one.id() == Some(vm)
        };
        let all = cib.constraints().into_iter().flat_map(Element::children);
        let ids = all.filter(|one| names_vm(*one) || one.descendants().any(names_vm)).filter_map(Element::id);
        Self {
            tags: tags_of(cib, vm),
            is_template: is_template(resource),
            notes: notes_of(cib, vm).unwrap_or_default(),
            meta: RESTORED_META
                .into_iter()
                .filter_map(|name| Some((name.to_owned(), own.get(name)?.to_owned())))
                .collect(),
            constraints: ids
                .filter(|id| !PASSING_IDS.iter().any(|part| id.contains(part)))
                .map(str::to_owned)
                .collect(),
        }
    }

    /// Returns `None` if the backup has no valid file.
    pub(super) fn read(found: &FoundBackup) -> Option<Self> {
        serde_json::from_str(found.manifest.files.get(FILE)?).ok()
    }

    /// Gives a new VM all but the tags, and returns the lines of the preview.
    pub(super) fn apply(&self, cib: &mut Cib, vm: &str) -> Vec<String> {
        let (mut restored, mut lines) = (Vec::new(), Vec::new());
        for name in RESTORED_META {
            let (Some(value), Some(resource)) = (self.meta.get(name), cib.resource(vm)) else { continue };
            let is_valid =
                value.len() <= VALUE_BYTES_MAXIMUM && value.chars().all(|sign| sign.is_ascii_graphic());
            if is_valid && resource.meta(name) != Some(value.as_str()) {
                let node = resource.element().node();
                set_value(cib, node, META, name, value);
                restored.push(format!("{name}={value}"));
            }
        }
        if !self.notes.is_empty() && set_notes(cib, vm, &self.notes).is_ok() {
            restored.push("its notes".to_owned());
        }
        lines.extend((!restored.is_empty()).then(|| format!("  It gets back {}.", restored.join(", "))));
        if self.is_template {
            set_template(cib, vm, true);
            lines.push("  It is a template again, so it stays off.".to_owned());
        }
        let missing = self.constraints.iter().filter(|id| cib.document().by_id(id).is_none());
        let missing: Vec<String> = missing.cloned().collect();
        lines.extend((!missing.is_empty()).then(|| {
            format!(
                "Warning: {vm} lacks its constraints {}. `hafen backup restore-config --only rules --output rules.crm` gets them from a backup of the configuration.",
                names(&missing)
            )
        }));
        lines
    }
}

fn interruptions(effects: &Preview) -> usize {
    effects.consequences.iter().filter(|one| one.interrupts).count()
}

/// Adds the tags that interrupt nothing to `after`, and returns them with the lines of the preview. Constraints can name a tag, so
/// a new member that is off could stop the resources that depend on it.
fn add_harmless_tags(
    (before, after): (&Cib, &mut Cib),
    effects: &mut Preview,
    vm: &str,
    wanted: &BTreeSet<String>,
) -> (BTreeSet<String>, Vec<String>) {
    let (mut added, mut lines) = (Vec::new(), Vec::new());
    for tag in wanted.iter().take(TAGS_MAXIMUM) {
        let mut tagged = after.clone();
        let why = match ensure_tag(&mut tagged, vm, tag).map(|()| preview(before, &tagged, now())) {
            Ok(new) if interruptions(&new) <= interruptions(effects) => {
                (*after, *effects) = (tagged, new);
                added.push(tag.clone());
                continue;
            }
            Ok(_) => "a constraint uses it, and would interrupt a resource".to_owned(),
            Err(failure) => failure.to_string(),
        };
        lines.push(format!("Warning: {vm} does not get its tag {tag} back ({why})."));
    }
    lines.extend((!added.is_empty()).then(|| format!("  It gets its tags back: {}.", names(&added))));
    let is_scheduled = schedules(after)
        .iter()
        .any(|one| one.is_enabled && one.selected(after).iter().any(|selected| selected == vm));
    lines.extend((!is_scheduled).then(|| format!("Warning: no schedule backs {vm} up.")));
    (added.into_iter().collect(), lines)
}

impl PreparedChange {
    /// Completes the preview of a new VM with its tags. The task adds them at its commit: a tag is merged as a whole, so another
    /// member that is added while the disks are written would otherwise fail the restore.
    pub(super) fn restore_tags(&mut self, vm: &str, wanted: &BTreeSet<String>) {
        let states = (&self.states.0, &mut self.states.1);
        let (tags, lines) = add_harmless_tags(states, &mut self.preview, vm, wanted);
        self.lines.extend(lines);
        self.restore = Some(RestoreTask::NewVm { tags, last_backup: None });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::backups::{BackupChange, BackupSchedule, BackupTarget};
    use crate::rewriting::replace;

    fn cib(text: &str) -> Cib {
        let mut cib = Cib::new();
        replace(&mut cib, &[], &format!("node n1\nprimitive db ocf:hafen:libvirt\n{text}")).expect("valid");
        cib
    }

    #[test]
    fn a_vm_gets_its_own_settings_back_and_no_others() {
        let mut old =
            cib("primitive web ocf:hafen:libvirt meta priority=7 is-managed=false\ntag nightly web\n\
            colocation apart -inf: db web\nlocation cli-prefer-web web inf: n1\nlocation near db 1: n1");
        set_notes(&mut old, "web", "The shop").expect("noted");
        let mut saved: SavedSettings = serde_json::from_str(&settings_file(&old, "web").1).expect("JSON");
        assert_eq!(saved.tags, BTreeSet::from(["nightly".to_owned()]));
        assert_eq!(saved.constraints, ["apart"]);
        saved.meta.insert("remote-node".to_owned(), "n2".to_owned());
        saved.is_template = true;

        let mut new = cib("primitive shop ocf:hafen:libvirt");
        let lines = saved.apply(&mut new, "shop").concat();
        let shop = new.resource("shop").expect("a VM");
        assert_eq!((shop.meta("priority"), shop.meta("remote-node")), (Some("7"), None));
        assert!(shop.meta_boolean("is-managed") && is_template(shop));
        assert_eq!(notes_of(&new, "shop").as_deref(), Some("The shop"));
        assert!(lines.contains("priority=7") && lines.contains("lacks its constraints apart"), "{lines}");
    }

    #[test]
    fn its_tags_put_a_restored_vm_back_into_its_schedule() {
        let mut before = cib("primitive web ocf:hafen:libvirt");
        let schedule =
            BackupSchedule { tags: vec!["prod".to_owned()], ..BackupSchedule::new("nightly", "nas") };
        for change in [
            BackupChange::AddTarget(BackupTarget::new("nas", "/nas", "x")),
            BackupChange::AddSchedule(schedule),
        ] {
            change.apply(&mut before).expect("valid");
        }
        let restore = |tags: &[&str]| {
            let (mut after, mut effects) = (before.clone(), preview(&before, &before, now()));
            let wanted = tags.iter().map(|tag| (*tag).to_owned()).collect();
            let (added, lines) = add_harmless_tags((&before, &mut after), &mut effects, "web", &wanted);
            (Vec::from_iter(added), lines.concat())
        };
        let (added, lines) = restore(&["db", "prod"]);
        assert_eq!(added, ["prod"]);
        assert!(lines.contains("not get its tag db") && !lines.contains("no schedule"), "{lines}");
        assert!(restore(&[]).1.contains("no schedule backs web up"));
    }
}
