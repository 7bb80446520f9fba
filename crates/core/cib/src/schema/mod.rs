//! The schemas `pacemaker-1.0` to `pacemaker-4.0`: which elements, attributes and values a configuration may have.
//!
//! One table ([`grammar`]) covers all versions. It has typed attributes, children with counts, and a function for conditions that
//! involve several of them. If versions differ, a row has the range of versions in which it applies. Validation rejects what
//! Pacemaker rejects, and names the offending element.

mod grammar;
mod types;

use std::collections::BTreeMap;
use std::fmt;

use crate::cib::Cib;
use crate::upgrade::{DeclaredSchema, claim, upgrade};
use crate::xml::Element;
use types::Type;

/// A schema version, encoded so that later versions compare greater.
type Version = u32;

/// Encodes the version `MAJOR.MINOR`.
const fn version(major: u32, minor: u32) -> Version {
    major * 1000 + minor
}

/// Limit of the reported faults. Further ones are mostly consequences of the first.
pub const FAULTS_MAXIMUM: usize = 20;

/// A violation of the schema.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SchemaViolation {
    /// The source line, or 0 for an element that was not parsed from text.
    pub line: u32,
    /// The ID of the element or of its nearest ancestor with an ID. Empty if there is none.
    pub id: String,
    pub problem: String,
}

impl fmt::Display for SchemaViolation {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.line > 0 {
            write!(formatter, "line {}: ", self.line)?;
        }
        formatter.write_str(&self.problem)
    }
}

/// A kind of element.
struct Kind {
    attributes: &'static [Attribute],
    children: &'static [Child],
    /// An additional check, which returns the problem if there is one.
    also: fn(Element<'_>, Version) -> Option<String>,
}

/// The schema versions in which a row applies: `since` inclusive, `until` exclusive.
#[derive(Clone, Copy)]
struct Versions {
    since: Version,
    until: Version,
}

impl Versions {
    const ALL: Self = Self { since: 0, until: Version::MAX };

    const fn has(self, version: Version) -> bool {
        self.since <= version && version < self.until
    }
}

/// An attribute that an element may have.
struct Attribute {
    name: &'static str,
    values: Type,
    required: bool,
    versions: Versions,
}

/// A kind of child that an element may have, with its minimum and maximum count.
struct Child {
    name: &'static str,
    kind: &'static Kind,
    least: usize,
    most: usize,
    versions: Versions,
}

/// Validates a CIB against the schema in `validate-with`, or against the current schema if that names no known one. Returns the
/// faults in source order. The status section is not checked.
pub fn validate(cib: &Cib) -> Vec<SchemaViolation> {
    let version = match claim(cib) {
        DeclaredSchema::Schema { major, minor } => version(major, minor),
        DeclaredSchema::Unchecked | DeclaredSchema::Unknown => Version::MAX - 1,
    };
    let mut validator =
        Validator { version, faults: Vec::new(), ids: BTreeMap::new(), references: Vec::new() };
    validator.root(cib.root());
    validator.check_references();
    validator.faults.truncate(FAULTS_MAXIMUM);
    validator.faults
}

/// Validates a CIB against its declared schema. If it is valid, upgrades it to the current schema and validates it again. Returns
/// the faults.
pub fn validate_and_upgrade(cib: &mut Cib) -> Vec<SchemaViolation> {
    let faults = validate(cib);
    if faults.is_empty() && upgrade(cib) { validate(cib) } else { faults }
}

/// An element that is yet to be validated, with its kind and schema version.
type Open<'a> = (Element<'a>, &'static Kind, Version);

struct Validator<'a> {
    version: Version,
    faults: Vec<SchemaViolation>,
    ids: BTreeMap<&'a str, Element<'a>>,
    references: Vec<(Element<'a>, &'static str, &'a str)>,
}

impl<'a> Validator<'a> {
    fn fault(&mut self, element: Element<'a>, problem: String) {
        if self.faults.len() <= FAULTS_MAXIMUM {
            let with_id =
                std::iter::successors(Some(element), |element| element.parent()).find_map(Element::id);
            let id = with_id.unwrap_or_default().to_owned();
            self.faults.push(SchemaViolation {
                line: element.line(),
                id,
                problem: format!("{} {problem}", named(element)),
            });
        }
    }

    fn root(&mut self, root: Element<'a>) {
        self.attributes(root, grammar::CIB.attributes, self.version);
        let mut open = Vec::new();
        let mut sections = Vec::new();
        for section in root.children() {
            match section.name() {
                "configuration" if sections.is_empty() => {
                    open.push((section, &grammar::CONFIGURATION, self.version));
                }
                "status" if sections == ["configuration"] => {}
                _ => self.fault(section, "is not expected there in <cib>".to_owned()),
            }
            sections.push(section.name());
        }
        // Walk the tree top-down without recursion. Children are pushed in reverse, so that they are popped in order.
        while let Some((element, kind, version)) = open.pop() {
            self.attributes(element, kind.attributes, version);
            if let Some(problem) = (kind.also)(element, version) {
                self.fault(element, problem);
            }
            let from = open.len();
            self.children((element, kind, version), &mut open);
            open[from..].reverse();
        }
    }

    fn attributes(&mut self, element: Element<'a>, table: &'static [Attribute], version: Version) {
        let allowed = || table.iter().filter(|attribute| attribute.versions.has(version));
        for (name, value) in element.attributes() {
            let Some(attribute) = allowed().find(|attribute| attribute.name == name) else {
                self.fault(element, format!("has an attribute `{name}` that is not expected there"));
                continue;
            };
            if let Some(expected) = attribute.values.fault(value) {
                self.fault(element, format!("has {name}=\"{value}\", expected {expected}"));
                continue;
            }
            match attribute.values {
                Type::Id => match self.ids.get(value) {
                    Some(first) => {
                        let place = if first.line() > 0 {
                            format!(" on line {}", first.line())
                        } else {
                            String::new()
                        };
                        let problem = format!("has the id of <{}>{place}", first.name());
                        self.fault(element, problem);
                    }
                    None => {
                        self.ids.insert(value, element);
                    }
                },
                Type::IdRef => self.references.push((element, attribute.name, value)),
                _ => {}
            }
        }
        for attribute in allowed().filter(|attribute| attribute.required) {
            if element.attribute(attribute.name).is_none() {
                self.fault(element, format!("has no `{}`", attribute.name));
            }
        }
    }

    fn children(&mut self, (element, kind, version): Open<'a>, open: &mut Vec<Open<'a>>) {
        let allowed = || kind.children.iter().filter(|child| child.versions.has(version));
        let mut counts = [0_usize; 16];
        for child in element.children() {
            match allowed().enumerate().find(|(_, row)| row.name == child.name()) {
                Some((at, row)) => {
                    counts[at.min(15)] += 1;
                    open.push((child, row.kind, grammar::version_inside(child.name(), version)));
                }
                None => self.fault(child, format!("is not expected in {}", named(element))),
            }
        }
        for (child, count) in allowed().zip(counts) {
            if count < child.least {
                self.fault(element, format!("has no <{}>", child.name));
            } else if count > child.most {
                let most = if child.most == 1 { "one".to_owned() } else { child.most.to_string() };
                self.fault(element, format!("has {count} <{}>, expected {most} at most", child.name));
            }
        }
    }

    fn check_references(&mut self) {
        for (element, name, value) in std::mem::take(&mut self.references) {
            if !self.ids.contains_key(value.trim()) {
                self.fault(element, format!("names `{value}` in `{name}`, which does not exist"));
            }
        }
        self.faults.sort_by_key(|fault| fault.line);
    }
}

fn named(element: Element<'_>) -> String {
    match element.id() {
        Some(id) => format!("<{} id=\"{id}\">", element.name()),
        None => format!("<{}>", element.name()),
    }
}
