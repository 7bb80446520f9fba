//! The tags and notes of VMs. Tags are Pacemaker's `tag` objects, and notes are the `description` of the VM's resource. Neither
//! reaches an agent, so changing them restarts nothing.

use std::collections::{BTreeMap, BTreeSet};

use hafen_analysis::preview;
use hafen_cib::{Cib, Element};
use hafen_vm_config::{check_name, virtual_machine};

use super::{PreparedChange, refuse};
use crate::cluster::now;
use crate::{Cluster, Failure, reconfigured};

/// Size limit of a VM's notes.
pub const NOTES_BYTES_MAXIMUM: usize = 2048;
/// Limit of the tags that a VM can be given.
pub const TAGS_MAXIMUM: usize = 32;
/// Stands for a line break in a description, because the crm language cannot quote one.
const LINE_SEPARATOR: &str = "\u{2028}";

fn tags(cib: &Cib) -> impl Iterator<Item = Element<'_>> {
    cib.section("tags").into_iter().flat_map(|all| all.children_named("tag"))
}

fn member<'c>(tag: Element<'c>, vm: &str) -> Option<Element<'c>> {
    tag.children_named("obj_ref").find(|one| one.id() == Some(vm))
}

/// Returns the tags that list a VM.
#[must_use]
pub fn tags_of(cib: &Cib, vm: &str) -> BTreeSet<String> {
    tags(cib).filter(|tag| member(*tag, vm).is_some()).filter_map(Element::id).map(str::to_owned).collect()
}

/// Returns the tags of each object that has any.
#[must_use]
pub fn tags_by_object(cib: &Cib) -> BTreeMap<&str, BTreeSet<String>> {
    let mut all = BTreeMap::<_, BTreeSet<_>>::new();
    for tag in tags(cib) {
        for object in tag.children_named("obj_ref").filter_map(Element::id) {
            all.entry(object).or_default().extend(tag.id().map(str::to_owned));
        }
    }
    all
}

/// Returns the VMs that a tag lists, in its order.
#[must_use]
pub fn vms_with_tag(cib: &Cib, tag: &str) -> Vec<String> {
    let members = tags(cib).filter(|one| one.id() == Some(tag)).flat_map(|one| one.children_named("obj_ref"));
    members
        .filter_map(Element::id)
        .filter(|id| virtual_machine(cib, id).is_some())
        .map(str::to_owned)
        .collect()
}

/// Returns a VM's notes. They are the user's text, and may have several lines.
#[must_use]
pub fn notes_of(cib: &Cib, vm: &str) -> Option<String> {
    let text = cib.resource(vm)?.element().attribute("description")?;
    (!text.is_empty()).then(|| text.replace(LINE_SEPARATOR, "\n"))
}

fn must_exist(cib: &Cib, vm: &str) -> Result<(), Failure> {
    virtual_machine(cib, vm).map(drop).ok_or_else(|| Failure::NoSuchResource(vm.to_owned()))
}

/// Replaces a VM's notes. An empty text removes them.
pub fn set_notes(cib: &mut Cib, vm: &str, text: &str) -> Result<(), Failure> {
    must_exist(cib, vm)?;
    let text = text.replace("\r\n", "\n");
    if text.len() > NOTES_BYTES_MAXIMUM {
        return refuse(format!(
            "the notes of {vm} have {} bytes, and the limit is {NOTES_BYTES_MAXIMUM}",
            text.len()
        ));
    }
    let is_unprintable =
        |sign: &char| sign.is_control() && !"\n\t".contains(*sign) || "\u{fffe}\u{ffff}".contains(*sign);
    if let Some(sign) = text.chars().find(is_unprintable) {
        return refuse(format!("the notes of {vm} contain the control character {}", sign.escape_unicode()));
    }
    let Some(node) = cib.resource(vm).map(|one| one.element().node()) else { return Ok(()) };
    if text.is_empty() {
        cib.document_mut().remove_attribute(node, "description");
    } else {
        cib.document_mut().set_attribute(node, "description", &text.replace('\n', LINE_SEPARATOR));
    }
    Ok(())
}

/// Replaces a VM's tags. A tag is created with its first member, and deleted with its last.
pub fn set_tags(cib: &mut Cib, vm: &str, wanted: &BTreeSet<String>) -> Result<(), Failure> {
    must_exist(cib, vm)?;
    let present = tags_of(cib, vm);
    if wanted.len() > TAGS_MAXIMUM.max(present.len()) {
        return refuse(format!("a VM has at most {TAGS_MAXIMUM} tags"));
    }
    wanted.difference(&present).try_for_each(|tag| add_tag(cib, vm, tag))?;
    present.difference(wanted).try_for_each(|tag| remove_tag(cib, vm, tag))
}

/// Gives a VM a tag, unless it has it.
pub(super) fn ensure_tag(cib: &mut Cib, vm: &str, tag: &str) -> Result<(), Failure> {
    let mut all = tags_of(cib, vm);
    all.insert(tag.to_owned());
    set_tags(cib, vm, &all)
}

fn add_tag(cib: &mut Cib, vm: &str, name: &str) -> Result<(), Failure> {
    let known = tags(cib).find(|one| one.id() == Some(name)).map(Element::node);
    let tag = match known {
        Some(tag) => tag,
        None if check_name(name).is_err() => {
            return refuse(format!(
                "'{name}' is not a valid tag. Use up to 64 ASCII letters (a-z, A-Z), digits, '-', '_' and '.', and begin with a letter"
            ));
        }
        None if cib.document().by_id(name).is_some() => {
            return refuse(format!(
                "'{name}' is the name of a resource or another object. Choose another tag"
            ));
        }
        None => {
            let section = cib.section_or_new("tags");
            cib.document_mut().append_new(section, "tag").with("id", name).node()
        }
    };
    cib.document_mut().append_new(tag, "obj_ref").with("id", vm);
    Ok(())
}

fn remove_tag(cib: &mut Cib, vm: &str, name: &str) -> Result<(), Failure> {
    let found = tags(cib).find(|one| one.id() == Some(name));
    let Some((tag, own)) = found.and_then(|tag| Some((tag, member(tag, vm)?))) else { return Ok(()) };
    if tag.children_named("obj_ref").count() > 1 {
        let own = own.node();
        cib.document_mut().remove(own);
        return Ok(());
    }
    let mut without = cib.clone();
    hafen_crm_language::delete(&mut without, &[name.to_owned()])
        .map_err(|error| Failure::Machine(error.to_string()))?;
    // A tag cannot be empty, and deleting it would silently delete the constraints and roles that use it.
    let touched = hafen_cib::merge::touched(cib, &without);
    if let Some((_, user)) = touched.iter().find(|(_, one)| one.id != name && one.element != "tags") {
        let id = &user.id;
        return refuse(format!(
            "{vm} is the last member of the tag {name}, which {id} uses. Change or delete {id}"
        ));
    }
    *cib = without;
    Ok(())
}

impl PreparedChange {
    /// Adds tags and notes to the VM that this change creates.
    pub fn with_labels(&mut self, tags: &BTreeSet<String>, notes: &str) -> Result<(), Failure> {
        let Some(vm) = self.guests.first().map(|(id, _)| id.clone()) else { return Ok(()) };
        set_tags(&mut self.work, &vm, tags)?;
        set_notes(&mut self.work, &vm, notes)
    }
}

impl Cluster {
    /// Changes the tags or notes of a VM with `act`. Constraints can name a tag, so the change is refused if it would interrupt a
    /// resource.
    pub fn label_vm(
        &mut self,
        vm: &str,
        mut act: impl FnMut(&mut Cib) -> Result<(), Failure>,
    ) -> Result<(), Failure> {
        let live = self.cib(true)?;
        let mut changed = live.clone();
        act(&mut changed)?;
        if tags_of(&live, vm) != tags_of(&changed, vm) {
            let effects = preview(&live, &reconfigured(&live, &changed), now());
            if let Some(harm) = effects.consequences.iter().find(|one| one.interrupts) {
                return refuse(format!(
                    "a constraint uses the tag, so this would interrupt a resource ({harm}). To do it anyway, use `hafen crm configure edit`"
                ));
            }
        }
        self.change(act)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rewriting::replace;

    fn cib(text: &str) -> Cib {
        let mut cib = Cib::new();
        replace(&mut cib, &[], text).expect("valid");
        cib
    }

    fn shown(cib: &Cib) -> String {
        hafen_crm_language::show(cib, &hafen_crm_language::Filter::default())
    }

    fn tag(cib: &mut Cib, vm: &str, tags: &[&str]) -> Result<(), String> {
        set_tags(cib, vm, &tags.iter().map(|one| (*one).to_owned()).collect()).map_err(|why| why.to_string())
    }

    const VMS: &str = "primitive web ocf:hafen:qemu\nprimitive db ocf:hafen:qemu\nprimitive ip Dummy\n";

    #[test]
    fn tags_agree_with_the_crm_shell() {
        let mut own = cib(&format!("{VMS}tag prod db ip"));
        tag(&mut own, "web", &["prod", "eu"]).expect("tagged");
        assert_eq!(shown(&own), shown(&cib(&format!("{VMS}tag prod db ip web\ntag eu web"))));
        assert_eq!(vms_with_tag(&own, "prod"), ["db", "web"]);
        tag(&mut own, "web", &[]).expect("untagged");
        assert_eq!(shown(&own), shown(&cib(&format!("{VMS}tag prod db ip"))));
        for (name, words) in
            [("db", "name of a resource"), ("a b", "not a valid tag"), ("", "not a valid tag")]
        {
            assert!(tag(&mut own, "web", &[name]).is_err_and(|why| why.contains(words)), "{name}");
        }
    }

    #[test]
    fn a_tag_that_is_in_use_keeps_its_last_member() {
        let mut own = cib(&format!("{VMS}tag prod web\nlocation away prod -inf: host1"));
        assert!(tag(&mut own, "web", &[]).is_err_and(|why| why.contains("which away uses")));
        assert_eq!(vms_with_tag(&own, "prod"), ["web"]);
    }

    #[test]
    fn notes_survive_the_crm_language_and_xml() {
        let (mut own, text) = (cib(VMS), "Owner: \"Jörg\" <j@example.org>\n\tC:\\new $(reboot) # & 'x'\\");
        set_notes(&mut own, "web", text).expect("noted");
        for copy in [cib(&shown(&own)), Cib::parse(&own.to_xml()).expect("valid")] {
            assert_eq!(notes_of(&copy, "web").as_deref(), Some(text));
        }
        assert!(set_notes(&mut own, "web", &"x".repeat(NOTES_BYTES_MAXIMUM + 1)).is_err());
        assert!(set_notes(&mut own, "web", "\u{1b}[2J").is_err() && set_notes(&mut own, "ip", "x").is_err());
        set_notes(&mut own, "web", "").expect("removed");
        assert_eq!(shown(&own), shown(&cib(VMS)));
    }
}
