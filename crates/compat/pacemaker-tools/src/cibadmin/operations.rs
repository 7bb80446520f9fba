//! The operations by which `cibadmin` changes a CIB.

use std::collections::BTreeSet;

use hafen_cib::values::Score;
use hafen_cib::xml::escaped_value;
use hafen_cib::{Cib, Document, Element, NodeId, PatchError, Patchset, Version};

use super::super::crm_diff::with_version;
use super::super::output::within;
use super::{find_section, query};

/// Part of the CIB that a change applies to.
#[derive(Clone, Copy, Debug)]
pub(super) enum Target<'a> {
    Whole,
    Section(&'a str),
    XPath(&'a str),
}

/// A requested change.
#[derive(Debug)]
pub(super) struct Change<'a> {
    pub(super) target: Target<'a>,
    pub(super) input: Option<&'a Document>,
    pub(super) allow_create: bool,
    /// Whether the change applies to all XPath matches, instead of only the first.
    pub(super) multiple: bool,
}

/// Reason why a change is rejected.
#[derive(Debug)]
pub(super) enum Refusal {
    /// The element exists already. Holds the XML of the reply.
    Exists(String),
    /// The section to add to is missing. Holds the XML of the reply.
    NoSection(String),
    Invalid,
    Missing,
    Older,
    Schema,
    Patch,
    Newer,
    /// The XPath uses an unsupported feature. Holds the error text.
    XPath(String),
}

impl Refusal {
    /// Returns the XML to print for an element that was not added.
    pub(super) fn answer(&self) -> String {
        match self {
            Self::Exists(xml) | Self::NoSection(xml) => xml.clone(),
            _ => String::new(),
        }
    }
}

/// Part of the CIB that was replaced. A replacement raises the version even if the content is identical.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ReplacedPart {
    Nothing,
    /// A part of the configuration.
    Configured,
    /// The whole configuration, or an element outside it.
    Other,
}

impl ReplacedPart {
    fn inside(parent: Element<'_>) -> Self {
        let mut around = std::iter::successors(Some(parent), |element| element.parent());
        if around.any(|element| element.name() == "configuration") { Self::Configured } else { Self::Other }
    }
}

/// Raises the version as Pacemaker does for a file: `epoch` if the configuration changed or a part of it was replaced,
/// `num_updates` for any other change.
pub(super) fn count(before: &Cib, after: &mut Cib, renewed: ReplacedPart) {
    let configuration = |cib: &Cib| cib.configuration().map(|configuration| configuration.to_xml());
    let version = after.version();
    if renewed == ReplacedPart::Configured || configuration(before) != configuration(after) {
        after.bump_epoch();
    } else if renewed == ReplacedPart::Other || before.root().to_xml() != after.root().to_xml() {
        after.set_version(Version { num_updates: version.num_updates.saturating_add(1), ..version });
    }
}

impl Change<'_> {
    pub(super) fn make(&self, command: char, cib: &mut Cib) -> Result<ReplacedPart, Refusal> {
        match command {
            'B' => {
                let version = cib.version();
                cib.set_version(Version { epoch: version.epoch.saturating_add(1), ..version });
                return Ok(ReplacedPart::Nothing);
            }
            'E' => {
                erase(cib);
                return Ok(ReplacedPart::Nothing);
            }
            'P' => return self.patch(cib),
            _ => {}
        }
        if let (Target::XPath(path), 'M' | 'R' | 'D' | 'd') = (self.target, command) {
            return self.by_path(command, path, cib);
        }
        let input = self.input.ok_or(Refusal::Invalid)?.root();
        match command {
            'C' => self.create(cib, input),
            'M' => self.modify(cib, input).map(|()| ReplacedPart::Nothing),
            'R' => self.replace(cib, input),
            _ => self.delete(cib, input).map(|()| ReplacedPart::Nothing),
        }
    }

    fn patch(&self, cib: &mut Cib) -> Result<ReplacedPart, Refusal> {
        let Some(input) = self.input else { return Ok(ReplacedPart::Nothing) };
        if input.root().name() != "diff" || input.root().attribute("format") != Some("2") {
            return Err(Refusal::Invalid);
        }
        let version = cib.version();
        let mut complete = input.clone();
        let versioned = input.root().child("version").is_some();
        if !versioned {
            // A patchset without versions applies to any version.
            complete = with_version(complete, version, version);
        }
        let patchset = Patchset::from_document(complete).map_err(|_| Refusal::Patch)?;
        match patchset.source().cmp(&version) {
            std::cmp::Ordering::Less => return Err(Refusal::Older),
            std::cmp::Ordering::Greater => return Err(Refusal::Newer),
            // The patchset would not raise the version.
            std::cmp::Ordering::Equal if versioned && patchset.target() <= version => {
                return Err(Refusal::Older);
            }
            std::cmp::Ordering::Equal => {}
        }
        let patchset = as_pacemaker_applies(patchset, cib).map_err(|_| Refusal::Patch)?;
        patchset.apply(cib).map_err(|error| match error {
            PatchError::Base { .. } => Refusal::Older,
            _ => Refusal::Patch,
        })?;
        Ok(ReplacedPart::Nothing)
    }

    fn by_path(&self, command: char, path: &str, cib: &mut Cib) -> Result<ReplacedPart, Refusal> {
        let found: Vec<NodeId> = match query::elements(cib, path) {
            Ok(elements) => elements.into_iter().map(Element::node).collect(),
            // For Debian's `cibadmin`, an invalid XPath matches nothing, and deleting nothing is not an error.
            Err(Some(text)) => return Err(Refusal::XPath(text)),
            Err(None) => Vec::new(),
        };
        let deleting = matches!(command, 'D' | 'd');
        if found.is_empty() && !deleting {
            return Err(Refusal::Missing);
        }
        let found = if self.multiple { found.as_slice() } else { found.get(..1).unwrap_or_default() };
        if deleting {
            // Remove descendants before their ancestors.
            for node in found.iter().rev() {
                if cib.document().element(*node).parent().is_none() {
                    return Err(Refusal::Invalid);
                }
                cib.document_mut().remove(*node);
            }
            return Ok(ReplacedPart::Nothing);
        }
        let input = self.input.ok_or(Refusal::Invalid)?.root();
        let mut renewed = ReplacedPart::Nothing;
        for node in found {
            if command == 'M' {
                let inside = matching(cib.document().element(*node), input).ok_or(Refusal::Missing)?;
                merge(cib, inside, input);
                continue;
            }
            let element = cib.document().element(*node);
            let Some(parent) = element.parent().map(Element::node) else { return Err(Refusal::Invalid) };
            cib.document_mut().remove(*node);
            cib.document_mut().append_copy(parent, input);
            renewed = ReplacedPart::inside(cib.document().element(parent));
        }
        Ok(renewed)
    }

    /// Returns the target section of the input if the input is a whole CIB, otherwise the input itself.
    fn input_of<'a>(&self, input: Element<'a>) -> Element<'a> {
        let Target::Section(name) = self.target else { return input };
        if input.name() == name || input.name() != "cib" {
            return input;
        }
        let top = if name == "status" || name == "configuration" {
            Some(input)
        } else {
            input.child("configuration")
        };
        top.and_then(|top| top.child(name)).unwrap_or(input)
    }

    fn create(&self, cib: &mut Cib, input: Element<'_>) -> Result<ReplacedPart, Refusal> {
        let input = self.input_of(input);
        let name = match self.target {
            // Without a section, create behaves like modify.
            Target::Whole => return self.modify(cib, input).map(|()| ReplacedPart::Nothing),
            Target::Section(name) if input.name() != "cib" => name,
            Target::Section(_) => return self.modify(cib, input).map(|()| ReplacedPart::Nothing),
            Target::XPath(_) => return Err(Refusal::Schema),
        };
        let section = find_section(cib, name).map(Element::node);
        let new: Vec<Element<'_>> =
            if input.name() == name { input.children().collect() } else { vec![input] };
        for element in new {
            let Some(section) = section else {
                return Err(Refusal::NoSection(answer(element, "Invalid argument")));
            };
            let like = |child: Element<'_>| element.id().is_some() && child.id() == element.id();
            if cib.document().element(section).children_named(element.name()).any(like) {
                return Err(Refusal::Exists(answer(element, "File exists")));
            }
            cib.document_mut().append_copy(section, element);
        }
        Ok(ReplacedPart::Nothing)
    }

    /// Returns the element below which a change searches: the target section or the root. `None` if the section is missing.
    fn top(&self, cib: &Cib) -> Option<NodeId> {
        match self.target {
            Target::Section(name) => find_section(cib, name).map(Element::node),
            _ => Some(cib.root().node()),
        }
    }

    fn modify(&self, cib: &mut Cib, input: Element<'_>) -> Result<(), Refusal> {
        let input = self.input_of(input);
        // A named optional section is created if it is missing.
        let top = match (self.target, input.name()) {
            (_, "cib") | (Target::Whole | Target::XPath(_), _) => cib.root().node(),
            (Target::Section("configuration"), _) => cib.configuration().ok_or(Refusal::Schema)?.node(),
            (Target::Section("status"), _) => cib.status_or_new(),
            (Target::Section(name), _) => cib.section_or_new(name),
        };
        match matching(cib.document().element(top), input) {
            Some(found) => merge(cib, found, input),
            None if !self.allow_create => return Err(Refusal::Missing),
            None => add(cib, top, input),
        }
        Ok(())
    }

    fn replace(&self, cib: &mut Cib, input: Element<'_>) -> Result<ReplacedPart, Refusal> {
        let input = self.input_of(input);
        if input.name() == "cib" {
            if Version::of(input) < cib.version() {
                return Err(Refusal::Older);
            }
            cib.document_mut().replace_root(input);
            return Ok(ReplacedPart::Nothing);
        }
        let top = match self.target {
            Target::Section(name) if name != input.name() => self.top(cib).ok_or(Refusal::Invalid)?,
            _ => cib.root().node(),
        };
        let found = matching(cib.document().element(top), input).ok_or(Refusal::Missing)?;
        let element = cib.document().element(found);
        let Some(parent) = element.parent().map(Element::node) else { return Err(Refusal::Invalid) };
        let position = element.position();
        cib.document_mut().remove(found);
        cib.document_mut().insert_copy(parent, position, input);
        Ok(ReplacedPart::inside(cib.document().element(parent)))
    }

    fn delete(&self, cib: &mut Cib, input: Element<'_>) -> Result<(), Refusal> {
        let input = self.input_of(input);
        let Some(top) = self.top(cib) else { return Ok(()) };
        let top = cib.document().element(top);
        let like = |element: &Element<'_>| {
            element.name() == input.name()
                && element.node() != top.node()
                && input.attributes().all(|(name, value)| element.attribute(name) == Some(value))
        };
        if let Some(found) = top.descendants().find(like).map(Element::node) {
            cib.document_mut().remove(found);
        }
        Ok(())
    }
}

/// Finds the first element with the name and ID of `input`, among `top` and its descendants.
fn matching(top: Element<'_>, input: Element<'_>) -> Option<NodeId> {
    let like = |element: &Element<'_>| element.name() == input.name() && element.id() == input.id();
    std::iter::once(top).chain(top.descendants()).find(like).map(Element::node)
}

/// Copies the attributes of `source` to `target`. Children are merged recursively, or added if they have no counterpart.
fn merge(cib: &mut Cib, target: NodeId, source: Element<'_>) {
    let mut open = vec![(target, source)];
    while let Some((target, source)) = open.pop() {
        for (name, value) in source.attributes() {
            let old = cib.document().element(target).attribute(name);
            let value = old.and_then(|old| sum(name, old, value)).unwrap_or_else(|| value.to_owned());
            cib.document_mut().set_attribute(target, name, &value);
        }
        for child in source.children() {
            let like = |found: &Element<'_>| child.id().is_none() || found.id() == child.id();
            let found =
                cib.document().element(target).children_named(child.name()).find(like).map(Element::node);
            match found {
                Some(found) => open.push((found, child)),
                None => add(cib, target, child),
            }
        }
    }
}

/// Adds an element. If siblings in it share a name and ID, the later one is merged into the first, as if it were added
/// separately.
fn add(cib: &mut Cib, parent: NodeId, element: Element<'_>) {
    let twice = |of: Element<'_>| {
        let mut seen = BTreeSet::new();
        of.children().any(|child| child.id().is_some_and(|id| !seen.insert((child.name(), id))))
    };
    if std::iter::once(element).chain(element.descendants()).any(twice) {
        let new = cib.document_mut().append_element(parent, element.name());
        merge(cib, new, element);
    } else {
        cib.document_mut().append_copy(parent, element);
    }
}

/// Evaluates `NAME++` or `NAME+=N` on the old value. `None` if `new` is neither.
fn sum(name: &str, old: &str, new: &str) -> Option<String> {
    let rest = new.strip_prefix(name)?;
    let number = |text: &str| {
        let digits = text.trim_start();
        let sign = usize::from(digits.starts_with(['-', '+']));
        let end = digits.bytes().skip(sign).take_while(u8::is_ascii_digit).count() + sign;
        Score::parse(digits).or_else(|| Score::parse(digits.get(..end)?)).map_or(0, Score::value)
    };
    let added = match rest {
        "++" => 1,
        _ => number(rest.strip_prefix("+=")?),
    };
    let old = number(old);
    let infinite =
        [old, added].into_iter().map(i64::from).map(Score::new).filter(|score| score.is_infinite());
    let sum = infinite.min().unwrap_or_else(|| Score::new(i64::from(old) + i64::from(added)));
    Some(match sum {
        Score::INFINITY => "INFINITY".to_owned(),
        Score::MINUS_INFINITY => "-INFINITY".to_owned(),
        sum => sum.value().to_string(),
    })
}

fn erase(cib: &mut Cib) {
    let root = cib.root().node();
    cib.document_mut().clear(root);
    let configuration = cib.document_mut().append_element(root, "configuration");
    for section in ["crm_config", "nodes", "resources", "constraints"] {
        cib.document_mut().append_element(configuration, section);
    }
    cib.document_mut().append_element(root, "status");
    let version = cib.version();
    cib.set_version(Version { admin_epoch: version.admin_epoch.saturating_add(1), ..version });
}

/// Adjusts a patchset so that it applies as in Pacemaker. Deletions of missing elements are dropped, and a modified element gets
/// the attributes of its `change-result`, in that order.
pub(in super::super) fn as_pacemaker_applies(patchset: Patchset, cib: &Cib) -> Result<Patchset, PatchError> {
    let mut document = Document::parse(&patchset.to_xml())?;
    let missing = |change: &Element<'_>| {
        let path = change.attribute("path").unwrap_or_default();
        change.attribute("operation") == Some("delete")
            && change.attribute("position").is_none()
            && query::elements(cib, path).is_ok_and(|found| found.is_empty())
    };
    let gone: Vec<NodeId> =
        document.root().children_named("change").filter(missing).map(Element::node).collect();
    for node in gone {
        document.remove(node);
    }
    for (list, attributes) in shown_results(&document) {
        for (name, value) in attributes
            .iter()
            .map(|(name, _)| (name, None))
            .chain(attributes.iter().map(|(name, value)| (name, Some(value))))
        {
            let change = document.append_element(list, "change-attr");
            document.set_attribute(change, "name", name);
            document.set_attribute(change, "operation", if value.is_some() { "set" } else { "unset" });
            if let Some(value) = value {
                document.set_attribute(change, "value", value);
            }
        }
    }
    Patchset::from_document(document)
}

/// Returns each `change-list` of a patchset with the attributes of its `change-result`.
fn shown_results(patch: &Document) -> Vec<(NodeId, Vec<(String, String)>)> {
    let result = |change: Element<'_>| {
        let shown = change.child("change-result")?.children().next()?;
        let attributes = shown.attributes().map(|(name, value)| (name.to_owned(), value.to_owned()));
        Some((change.child("change-list")?.node(), attributes.collect()))
    };
    patch.root().children_named("change").filter_map(result).collect()
}

/// Builds the `failed_update` reply for an element that was not added.
fn answer(element: Element<'_>, reason: &str) -> String {
    let head = format!(
        "failed_update id=\"{}\" object-type=\"{}\" operation=\"cib_create\" reason=\"{reason}\"",
        escaped_value(element.id().unwrap_or_default()),
        element.name()
    );
    let inner = within("failed_update", &element.to_xml()).replacen("failed_update", &head, 1);
    within("failed", &inner) + "\n"
}
