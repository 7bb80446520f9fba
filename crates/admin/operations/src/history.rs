//! The history of configuration changes, and undo, which merges the inverse of a change into the current configuration, object by object.

use std::collections::{BTreeMap, BTreeSet};
use std::thread;
use std::time::Duration;

use hafen_api::ChangeRecord;
use hafen_cib::acl::tokens;
use hafen_cib::merge::{Conflict, ObjectChange, merge, touched};
use hafen_cib::{Cib, Element, Patchset};

use crate::pitfalls::harm_of_undo;
use crate::selftest::measured;
use crate::{Cluster, Failure, conforms, released_texts};

/// The daemon records a change shortly after it takes effect. These are the limit of reads of the history, and the pause between
/// them.
const LOOKS_MAXIMUM: u32 = 10;
const LOOK_PAUSE: Duration = Duration::from_millis(100);

/// A recorded change.
#[derive(Debug, Clone)]
pub struct PastChange {
    pub record: ChangeRecord,
    /// The objects that it created, changed or deleted. `None` if the records do not reach back that far.
    pub objects: Option<Vec<ChangedObject>>,
    /// The version of a later change that undid it.
    pub undone_by: Option<String>,
}

/// An object that a change touched.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ChangedObject {
    /// Whether the object was created, changed or deleted.
    pub touch: ObjectChange,
    /// Its element and id.
    pub object: Conflict,
    /// The names of the values that changed in it, such as a VM's `memory`.
    pub values: BTreeSet<String>,
}

impl ChangedObject {
    /// Describes the change: `changed primitive vm1 (memory)`.
    #[must_use]
    pub fn words(&self) -> String {
        let word = match self.touch {
            ObjectChange::Created => "new",
            ObjectChange::Changed => "changed",
            ObjectChange::Deleted => "deleted",
        };
        let values: Vec<&str> = self.values.iter().map(String::as_str).collect();
        let values = if values.is_empty() { String::new() } else { format!(" ({})", values.join(", ")) };
        let (element, id) = (&self.object.element, &self.object.id);
        let name = crate::backups::object_name(element, id).unwrap_or_else(|| format!("{element} {id}"));
        format!("{word} {name}{values}")
    }
}

impl Cluster {
    /// Returns the last `count` changes of a running cluster, newest first.
    pub fn history(&mut self, count: usize) -> Result<Vec<PastChange>, Failure> {
        let (records, present) = self.records()?;
        Ok(history_of(records, present, count))
    }

    /// The configuration before and after the change that led to a version.
    pub fn around(&mut self, version: &str) -> Result<(Cib, Cib), Failure> {
        let (records, present) = self.records()?;
        let at = records.iter().position(|record| record.version == version);
        let (later, rest) = records.split_at(at.ok_or_else(|| Failure::NoSuchChange(version.to_owned()))?);
        states_around(present, later, &rest[0])
    }

    /// Undoes a change of a running cluster: the one that produced `version`, or else the last change by a user that is still in
    /// effect, so that repeated undos go back step by step. Later changes are kept. Fails if the same objects were changed again.
    pub fn undo(&mut self, version: Option<&str>) -> Result<ChangeRecord, Failure> {
        let (records, present) = self.records()?;
        // Any refusal of the draft is repeated below.
        let mut draft = Self::of_draft(present.clone());
        if draft.undo_of(&records, &present, version).is_ok() {
            self.check_undone_disks(&present, &draft.cib(false)?)?;
        }
        self.undo_of(&records, &present, version)
    }

    /// The changes on record, the newest first, and the configuration that they led to.
    pub(crate) fn records(&mut self) -> Result<(Vec<ChangeRecord>, Cib), Failure> {
        let mut looks = 1;
        loop {
            let mut records = self.running()?.changes()?;
            records.reverse();
            let present = self.cib(false)?;
            let version = present.version().to_string();
            if looks == LOOKS_MAXIMUM || records.first().is_none_or(|newest| newest.version == version) {
                return Ok((records, present));
            }
            looks += 1;
            thread::sleep(LOOK_PAUSE);
        }
    }

    /// Like [`Cluster::undo`], but also works on a draft. `present` is the configuration that the records lead to.
    pub(crate) fn undo_of(
        &mut self,
        records: &[ChangeRecord],
        present: &Cib,
        version: Option<&str>,
    ) -> Result<ChangeRecord, Failure> {
        let (later, record) = to_undo(records, version)?;
        let version = &record.version;
        let (mut before, mut after) = states_around(present.clone(), later, record)?;
        // Measurements are facts, so the present ones stay, even if the change had loaded others.
        measured::remove_all(&mut before);
        measured::remove_all(&mut after);
        if tokens::keep(&after, &mut before) && touched(&before, &after).is_empty() {
            return Err(Failure::Machine(format!(
                "the change to {version} added or revoked an API token, which only `hafen api-token` does. \
                 To undo an older change, name its version from `hafen config history`"
            )));
        }
        if crate::images::are_only_change(&before, &after) {
            return Err(Failure::Machine(format!(
                "the change to {version} added or removed an image, and an undo cannot do that to its file. Use `hafen image add` or \
                 `hafen image remove`. To undo an older change, name its version from `hafen config history`"
            )));
        }
        self.set_origin(released_texts::origin_of_undo(self.origin(), version));
        self.change(|cib| {
            let was_valid = conforms(cib);
            let unchanged = cib.clone();
            merge(&after, &before, cib).map_err(|conflicts| Failure::ChangedAgain {
                version: version.clone(),
                objects: conflicts.iter().map(in_words).collect(),
                by: last_change_of(&conflicts, later, present),
            })?;
            if *cib == unchanged {
                return Err(Failure::NothingLeft(version.clone()));
            }
            if let Some(why) = harm_of_undo(&unchanged, cib) {
                return Err(Failure::Machine(format!("the change to {version} cannot be undone: {why}")));
            }
            if was_valid && !conforms(cib) {
                let created =
                    touched(&before, &after).into_iter().filter(|(touch, _)| *touch == ObjectChange::Created);
                let objects = created.map(|(_, object)| in_words(&object)).collect();
                return Err(Failure::InUse { version: version.clone(), objects });
            }
            Ok(())
        })?;
        Ok(record.clone())
    }
}

/// Reconstructs the configuration before and after a change, from the present one and the later changes.
fn states_around(present: Cib, later: &[ChangeRecord], record: &ChangeRecord) -> Result<(Cib, Cib), Failure> {
    let after = later.iter().try_fold(present, state_before);
    let before = after.clone().and_then(|after| state_before(after, record));
    before.zip(after).ok_or_else(|| Failure::NotOnRecord(record.version.clone()))
}

fn in_words(object: &Conflict) -> String {
    format!("{} {}", object.element, object.id)
}

/// The version of the change that a change undoes.
fn undoes(record: &ChangeRecord) -> Option<&str> {
    released_texts::undone_version(&record.origin)
}

/// Returns the changes that were undone, each with the version that undid it. If an undo was undone, the original change is in
/// effect again.
pub(crate) fn undone(records: &[ChangeRecord]) -> BTreeMap<&str, &str> {
    let mut undone = BTreeMap::new();
    for record in records {
        if !undone.contains_key(record.version.as_str())
            && let Some(version) = undoes(record)
        {
            undone.insert(version, record.version.as_str());
        }
    }
    undone
}

/// The change that is to be undone, and those after it.
fn to_undo<'r>(
    records: &'r [ChangeRecord],
    version: Option<&str>,
) -> Result<(&'r [ChangeRecord], &'r ChangeRecord), Failure> {
    let undone = undone(records);
    // The cluster also changes its own configuration.
    let is_next = |record: &ChangeRecord| {
        released_texts::is_by_user(&record.origin)
            && undoes(record).is_none()
            && !undone.contains_key(record.version.as_str())
    };
    let at = records.iter().position(|record| match version {
        Some(version) => record.version == version,
        None => is_next(record),
    });
    let nothing =
        || version.map_or(Failure::NothingToUndo, |version| Failure::NoSuchChange(version.to_owned()));
    let (later, rest) = records.split_at(at.ok_or_else(nothing)?);
    let record = rest.first().ok_or_else(nothing)?;
    match undone.get(record.version.as_str()) {
        Some(by) => Err(Failure::Undone { version: record.version.clone(), by: (*by).to_owned() }),
        None => Ok((later, record)),
    }
}

/// Reconstructs the state before a change from the state that it produced.
pub(crate) fn state_before(mut state: Cib, record: &ChangeRecord) -> Option<Cib> {
    if state.version().to_string() != record.version {
        return None;
    }
    Patchset::from_xml(record.undo.as_deref()?).ok()?.apply(&mut state).ok()?;
    Some(state)
}

/// The version that changed any of these objects last.
fn last_change_of(objects: &[Conflict], records: &[ChangeRecord], present: &Cib) -> Option<String> {
    let mut after = present.clone();
    for record in records {
        let before = state_before(after.clone(), record)?;
        if touched(&before, &after).iter().any(|(_, object)| objects.contains(object)) {
            return Some(record.version.clone());
        }
        after = before;
    }
    None
}

fn history_of(records: Vec<ChangeRecord>, present: Cib, count: usize) -> Vec<PastChange> {
    let undone: BTreeMap<String, String> =
        undone(&records).into_iter().map(|(version, by)| (version.to_owned(), by.to_owned())).collect();
    let mut state = Some(present);
    let past = records.into_iter().take(count).map(|record| {
        let after = state.take();
        let before = after.clone().and_then(|after| state_before(after, &record));
        let objects = after.zip(before.as_ref()).map(|(after, before)| changed_objects(before, &after));
        state = before;
        PastChange { undone_by: undone.get(&record.version).cloned(), record, objects }
    });
    past.collect()
}

fn changed_objects(before: &Cib, after: &Cib) -> Vec<ChangedObject> {
    let changed = |(touch, object): (ObjectChange, Conflict)| {
        let (old, new) = (values(before, &object.id), values(after, &object.id));
        let differ = old.symmetric_difference(&new).filter(|_| touch == ObjectChange::Changed);
        ChangedObject { touch, values: differ.map(|(name, _)| name.clone()).collect(), object }
    };
    touched(before, after).into_iter().map(changed).collect()
}

/// The values in an object, by name.
fn values(cib: &Cib, id: &str) -> BTreeSet<(String, String)> {
    let pairs = cib.document().by_id(id).into_iter().flat_map(Element::descendants);
    let pairs = pairs.filter(|pair| pair.name() == "nvpair");
    let value =
        |pair: Element<'_>| Some((pair.attribute("name")?.to_owned(), pair.attribute("value")?.to_owned()));
    pairs.filter_map(value).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cib(epoch: u64, resources: &str) -> Cib {
        let xml = format!(
            r#"<cib admin_epoch="0" epoch="{epoch}" num_updates="0"><configuration><crm_config/><nodes/>
            <resources>{resources}</resources><constraints/></configuration></cib>"#
        );
        let mut cib = Cib::parse(&xml).expect("a CIB");
        cib.refresh_digest();
        cib
    }

    fn dummy(id: &str, delay: &str) -> String {
        format!(
            r#"<primitive id="{id}" class="ocf" provider="pacemaker" type="Dummy"><instance_attributes id="{id}-i">
            <nvpair id="{id}-d" name="op_sleep" value="{delay}"/></instance_attributes></primitive>"#
        )
    }

    fn record(before: &Cib, after: &Cib) -> ChangeRecord {
        let undo = Some(Patchset::diff(after, before).to_xml_compact());
        ChangeRecord { version: after.version().to_string(), origin: "root: hafen".into(), wall_ms: 1, undo }
    }

    #[test]
    fn a_change_is_undone_and_what_came_later_stays() {
        let one = cib(1, &dummy("a", "1"));
        let two = cib(2, &dummy("a", "2"));
        let three = cib(3, &(dummy("a", "2") + &dummy("b", "1")));
        let records = vec![record(&two, &three), record(&one, &two)];
        let past = history_of(records.clone(), three.clone(), 10);
        let object = |id: &str| Conflict { element: "primitive".into(), id: id.into() };
        let changed = |touch, id: &str, values: &[&str]| {
            let values = values.iter().map(|name| (*name).to_owned()).collect();
            Some(vec![ChangedObject { touch, object: object(id), values }])
        };
        assert_eq!(past[0].objects, changed(ObjectChange::Created, "b", &[]));
        assert_eq!(past[1].objects, changed(ObjectChange::Changed, "a", &["op_sleep"]));
        assert_eq!(history_of(records.clone(), three.clone(), 1).len(), 1);

        let mut cluster = Cluster::of_draft(three.clone());
        cluster.undo_of(&records, &three, Some("0.2.0")).expect("nothing is in its way");
        assert!(cluster.origin().ends_with(", undoes 0.2.0"), "{}", cluster.origin());
        let values =
            |cib: &Cib, id: &str| values(cib, id).into_iter().map(|(_, value)| value).collect::<String>();
        let now = cluster.cib(false).expect("a draft");
        assert_eq!((values(&now, "a"), values(&now, "b")), ("1".to_owned(), "1".to_owned()));

        // It was changed again, and the message names the change that is in the way.
        let four = cib(4, &(dummy("a", "3") + &dummy("b", "1")));
        let records = [vec![record(&three, &four)], records].concat();
        let refused = Cluster::of_draft(four.clone()).undo_of(&records, &four, Some("0.2.0"));
        let refused = refused.expect_err("it was changed again").to_string();
        assert!(
            refused.contains("primitive a") && refused.contains("`hafen config undo 0.4.0`"),
            "{refused}"
        );

        // Records that do not lead to the present configuration are unusable.
        let other = cib(9, "");
        assert!(history_of(records.clone(), other.clone(), 10).iter().all(|one| one.objects.is_none()));
        let refused = cluster.undo_of(&records, &other, None);
        assert!(matches!(refused, Err(Failure::NotOnRecord(_))), "{refused:?}");
    }

    #[test]
    fn an_undo_that_would_change_nothing_is_refused() {
        let [one, two, three] = [cib(1, ""), cib(2, &dummy("a", "1")), cib(3, "")];
        let records = [record(&two, &three), record(&one, &two)];
        let refused = Cluster::of_draft(three.clone()).undo_of(&records, &three, Some("0.2.0"));
        assert!(matches!(refused, Err(Failure::NothingLeft(_))), "{refused:?}");
    }

    #[test]
    fn changes_are_undone_step_by_step() {
        let record = |version: u8, origin: &str| ChangeRecord {
            version: format!("0.{version}.0"),
            origin: format!("{origin} on host1"),
            wall_ms: 1,
            undo: None,
        };
        let undo = |version: u8| format!("root: hafen config undo, undoes 0.{version}.0");
        let mut records = vec![record(3, "root: crm"), record(2, "the cluster"), record(1, "root: crm")];
        let next = |records: &[ChangeRecord], version: Option<&str>| {
            to_undo(records, version).map(|(_, one)| one.version.clone()).map_err(|error| error.to_string())
        };
        assert_eq!(next(&records, None), Ok("0.3.0".into()));
        records.insert(0, record(4, &undo(3)));
        assert_eq!(next(&records, None), Ok("0.1.0".into()));
        let again = next(&records, Some("0.3.0")).expect_err("it is undone");
        assert!(again.contains("0.4.0"), "{again}");
        assert_eq!(next(&records, Some("0.4.0")), Ok("0.4.0".into()));
        records.insert(0, record(5, &undo(4)));
        assert_eq!(next(&records, None), Ok("0.3.0".into()), "it counts again");
        records.splice(0..0, [record(7, &undo(1)), record(6, &undo(3))]);
        assert!(next(&records, None).is_err());
        assert!(next(&records, Some("0.8.0")).is_err());
    }
}
