//! Masks the secrets of a CIB for readers who are not administrators.
//!
//! A masked copy must still be good for previews and history, so every element stays and only values change. It must never be stored:
//! a fence device would lose its password.

use std::collections::BTreeSet;
use std::io::Read;
use std::iter::{once, successors};
use std::sync::LazyLock;

use hafen_cib::secrets::{IN_FILE, MASK, is_secret};
use hafen_cib::{Cib, Document, Element, NodeId};
use regex_lite::{Captures, Regex};

use crate::{DEFINITION, DEFINITION_BYTES_MAXIMUM, pack, unpack};

/// The sections with parameters. Node attributes and properties are left alone, since rules read them.
const SECTIONS: [&str; 4] = ["resources", "rsc_defaults", "op_defaults", "alerts"];

/// Builds the pattern for a password in a definition. The password is quoted, or is an item of a quoted list such as xl's `vfb`.
fn password_pattern(escape: &str) -> Option<Regex> {
    let quoted = format!(r#"("(?:{escape}[^"\n])*"|'(?:{escape}[^'\n])*')"#);
    Regex::new(&format!(r#"(?im)(passw(?:or)?d\s*=\s*)(?:{quoted}|[^,\n]*?(,|['"]\s*(?:[,\];#]|/?>|$)|$))"#))
        .ok()
}

fn without_passwords(text: &str) -> Option<String> {
    static IN_XML: LazyLock<Option<Regex>> = LazyLock::new(|| password_pattern(""));
    static IN_XL: LazyLock<Option<Regex>> = LazyLock::new(|| password_pattern(r"\\.|"));
    let pattern = if text.trim_start().starts_with('<') { &IN_XML } else { &IN_XL };
    let masked = pattern.as_ref()?.replace_all(text, |found: &Captures<'_>| {
        let part = |number| found.get(number).map_or("", |part| part.as_str());
        let quote = part(2).get(..1).unwrap_or_default();
        format!("{}{quote}{MASK}{quote}{}", part(1), part(3))
    });
    Some(masked.into_owned())
}

/// Returns the text of a stored definition, or `None` if it is too large or not plain text.
fn definition_text(packed: &str) -> Option<String> {
    let (mut text, limit) = (String::new(), 4 * DEFINITION_BYTES_MAXIMUM);
    let length = unpack(packed).ok()?.take(limit as u64).read_to_string(&mut text).ok()?;
    (length < limit && !text.contains('\0')).then_some(text)
}

/// Returns the masked form of a value, or `None` if there is nothing to mask.
fn masked(name: &str, value: &str) -> Option<String> {
    if name != DEFINITION {
        return (is_secret(name) && !["", IN_FILE].contains(&value)).then(|| MASK.to_owned());
    }
    let text = definition_text(value);
    if text.as_ref().is_some_and(|text| !text.to_ascii_lowercase().contains("passw")) {
        return None;
    }
    Some(text.and_then(|text| without_passwords(&text)).map_or_else(|| MASK.to_owned(), |text| pack(&text)))
}

fn is_masked(name: &str, value: &str) -> bool {
    let is_masked_text = |text: String| {
        let mut lines = text.lines().filter(|line| line.contains(MASK));
        lines.any(|line| without_passwords(&line.replace(MASK, "x")).is_some_and(|again| again == line))
    };
    match name {
        DEFINITION => value == MASK || definition_text(value).is_some_and(is_masked_text),
        _ => value == MASK && is_secret(name),
    }
}

fn pairs(document: &Document) -> impl Iterator<Item = Element<'_>> {
    let sections = document.root().child("configuration").into_iter().flat_map(Element::children);
    let elements = sections.filter(|one| SECTIONS.contains(&one.name())).flat_map(Element::descendants);
    elements.filter(|one| one.name() == "nvpair")
}

/// Returns the element that an `id-ref` names, or else the element itself.
fn resolved(element: Element<'_>) -> Element<'_> {
    element.attribute("id-ref").and_then(|id| element.document().by_id(id)).unwrap_or(element)
}

/// Masks the secrets of a CIB, except in the pairs that `is_shown` accepts.
pub fn mask(document: &mut Document, is_shown: impl Fn(Element<'_>) -> bool) {
    let secret = |pair: Element<'_>| {
        let source = resolved(pair);
        let value = masked(pair.attribute("name").or(source.attribute("name"))?, source.attribute("value")?)?;
        (!is_shown(source)).then(|| (source.node(), value))
    };
    let secrets: Vec<(NodeId, String)> = pairs(document).filter_map(secret).collect();
    for (node, value) in secrets {
        document.set_attribute(node, "value", &value);
    }
    for record in records_of_masked_resources(document) {
        document.set_attribute(record, "op-digest", MASK);
        document.remove_attribute(record, "op-restart-digest");
    }
}

/// Returns the operation records whose digests cover a secret. A digest would confirm a guessed password, and next to a masked
/// value would indicate a changed parameter.
fn records_of_masked_resources(document: &Document) -> Vec<NodeId> {
    let has_mask = |set: Element<'_>| {
        set.name() == "instance_attributes"
            && resolved(set).children().any(|pair| resolved(pair).attribute("value") == Some(MASK))
    };
    let is_affected = |primitive: &Element<'_>| {
        let template = primitive.attribute("template").and_then(|id| document.by_id(id));
        let own = once(*primitive).chain(template).flat_map(Element::descendants);
        let parents = successors(primitive.parent(), |one| one.parent()).take_while(|one| one.id().is_some());
        own.chain(parents.flat_map(Element::children)).any(has_mask)
    };
    let all = |part, name: &'static str| {
        document
            .root()
            .child(part)
            .into_iter()
            .flat_map(Element::descendants)
            .filter(move |one| one.name() == name)
    };
    let affected: BTreeSet<&str> =
        all("configuration", "primitive").filter(is_affected).filter_map(Element::id).collect();
    let histories = all("status", "lrm_resource")
        .filter(|one| one.id().and_then(|id| id.split(':').next()).is_some_and(|id| affected.contains(id)));
    histories.flat_map(Element::children).map(Element::node).collect()
}

/// Returns a CIB's XML with all secrets masked, or `None` if it cannot be parsed.
pub fn masked_cib(xml: &str) -> Option<String> {
    let mut document = Document::parse(xml).ok()?;
    mask(&mut document, |_| false);
    Some(document.to_xml())
}

/// Returns a patchset with masked secrets, which applies to the masked CIB. Returns `None` if it cannot be parsed.
pub fn masked_patchset(xml: &str) -> Option<String> {
    let mut document = Document::parse(xml).ok()?;
    let mut values = Vec::new();
    for pair in document.root().descendants().filter(|one| one.name() == "nvpair") {
        let value = pair.attribute("name").zip(pair.attribute("value"));
        let Some(value) = value.and_then(|(name, value)| masked(name, value)) else { continue };
        // A modification has the value twice: in its change list and in its result.
        let change = pair.parent().filter(|one| one.name() == "change-result").and_then(Element::parent);
        let listed = change.and_then(|one| one.child("change-list")).into_iter().flat_map(Element::children);
        let listed = listed.filter(|one| one.attribute("name") == Some("value"));
        values.extend(listed.chain([pair]).map(|one| (one.node(), value.clone())));
    }
    for (node, value) in values {
        document.set_attribute(node, "value", &value);
    }
    hafen_cib::patchset::remove_digests(&mut document);
    Some(document.root().to_xml_compact())
}

/// Returns the pairs to which a change gives a masked value, each with the pair that it replaces.
fn new_masks<'a>(
    before: &'a Cib,
    after: &'a Cib,
) -> impl Iterator<Item = (Element<'a>, Option<Element<'a>>)> {
    pairs(after.document()).filter_map(|pair| {
        let (name, value) = pair.attribute("name").zip(pair.attribute("value"))?;
        if value != MASK && name != DEFINITION {
            return None;
        }
        let old = pair.id().and_then(|id| before.document().by_id(id));
        (old.and_then(|old| old.attribute("value")) != Some(value) && is_masked(name, value))
            .then_some((pair, old))
    })
}

/// Puts the real values back into a configuration that was saved with masks.
pub fn restore(before: &Cib, after: &mut Cib) {
    let known = new_masks(before, after).filter_map(|(pair, old)| {
        let old =
            old.filter(|old| old.place() == pair.place() && old.attribute("name") == pair.attribute("name"))?;
        let value = old.attribute("value")?;
        (masked(old.attribute("name")?, value).as_deref() == pair.attribute("value"))
            .then(|| (pair.node(), value.to_owned()))
    });
    for (node, value) in known.collect::<Vec<_>>() {
        after.document_mut().set_attribute(node, "value", &value);
    }
}

/// Returns the first pair in which a change would store a mask instead of a secret.
pub fn stored_mask<'a>(before: &'a Cib, after: &'a Cib) -> Option<Element<'a>> {
    new_masks(before, after).next().map(|(pair, _)| pair)
}

#[cfg(test)]
mod tests {
    use hafen_cib::Patchset;

    use super::*;

    fn cib(password: &str, epoch: u8) -> Cib {
        let definition = pack(&format!("<domain><graphics type='vnc' passwd='{password}'/></domain>"));
        Cib::parse(&format!(
            r#"<cib admin_epoch="0" epoch="{epoch}" num_updates="0"><configuration><resources>
            <primitive id="pdu"><instance_attributes id="i"><nvpair id="p" name="passwd" value="{password}"/></instance_attributes></primitive>
            <primitive id="pdu2"><instance_attributes id-ref="i"/></primitive>
            <primitive id="vm"><meta_attributes id="m"><nvpair id="d" name="definition" value="{definition}"/></meta_attributes></primitive>
            </resources></configuration><status><lrm_resource id="pdu2"><lrm_rsc_op id="o1" op-digest="digest1"/></lrm_resource>
            <lrm_resource id="vm"><lrm_rsc_op id="o2" op-digest="digest2"/></lrm_resource></status></cib>"#
        ))
        .unwrap()
    }

    fn view(cib: &Cib) -> Cib {
        Cib::parse(&masked_cib(&cib.to_xml()).unwrap()).unwrap()
    }

    #[test]
    fn passwords_in_definitions_are_masked_however_they_are_written() {
        for (text, password) in [
            ("<graphics passwd='@' passwdValidTo='2030'/>", r#"a"b, \"#),
            ("<graphics passwd = \"@\"/>", "a'b"),
            ("<qemu:arg value='port=1,password=@'/>", "a b"),
            ("vncpasswd = \"@\"\nname = \"a\"\n", r#"a\"b"#),
            ("vfb = [ \"vnc=1,vncpasswd=@\" ]\n", "a'b"),
            ("vfb = [ 'vncpasswd=@,vnc=1' ]\n", "ab"),
            ("# spicepasswd=@\n", "1234"),
        ] {
            assert_eq!(without_passwords(&text.replace('@', password)).unwrap(), text.replace('@', MASK));
        }
    }

    #[test]
    fn a_masked_copy_does_not_depend_on_the_secrets() {
        let xml = view(&cib("rowan", 1)).to_xml();
        assert_eq!(xml, view(&cib("sloe", 1)).to_xml());
        assert!(!xml.contains("digest1") && xml.contains("digest2"), "{xml}");
    }

    #[test]
    fn masked_history_applies_to_the_masked_configuration() {
        let undo = |old| masked_patchset(&Patchset::diff(&cib("new", 2), &cib(old, 1)).to_xml()).unwrap();
        assert_eq!(undo("rowan"), undo("sloe"));
        let mut state = view(&cib("new", 2));
        Patchset::from_xml(&undo("rowan")).unwrap().apply(&mut state).unwrap();
        assert_eq!(state, view(&cib("rowan", 1)));
    }

    #[test]
    fn masks_are_restored_or_named() {
        let real = cib("rowan", 1);
        let mut loaded = view(&real);
        assert_eq!(new_masks(&Cib::new(), &loaded).count(), 2);
        restore(&real, &mut loaded);
        assert_eq!(loaded.resources().unwrap().to_xml(), real.resources().unwrap().to_xml());
        assert!(stored_mask(&real, &loaded).is_none());
        assert!(!is_masked(DEFINITION, &pack("# ******\nvncpasswd='a'\n")));
    }
}
