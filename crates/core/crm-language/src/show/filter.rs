//! Selects the objects to show, and the values to hide.

use std::collections::BTreeSet;

use hafen_cib::{Cib, Element};

use super::Object;

/// Placeholder for a hidden value.
pub(crate) const HIDDEN: &str = "******";

/// Which objects are shown, and which values are hidden.
#[derive(Debug, Clone, Default)]
pub struct Filter {
    /// Alternatives, each a list of terms that must all match. Empty matches everything.
    terms: Vec<Vec<Term>>,
    obscured: Vec<String>,
}

#[derive(Debug, Clone)]
enum Term {
    Id(String),
    Type(String),
    Tag(String),
    Related(String),
}

/// Error of parsing a filter.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FilterError(pub String);

impl Filter {
    /// Parses `ID` (with the wildcards `*` and `?`), `type:WORD`, `tag:ID`, `related:ID|AGENT` and `obscure:PATTERN`. Terms
    /// joined by `and` must all match.
    pub fn parse<'w>(words: impl IntoIterator<Item = &'w str>) -> Result<Filter, FilterError> {
        let mut filter = Filter::default();
        let mut joined = false;
        for word in words {
            let (head, rest) = word.split_once(':').unwrap_or(("", word));
            let term = match head {
                _ if word == "and" => {
                    joined = !filter.terms.is_empty();
                    continue;
                }
                _ if word == "or" => continue,
                "obscure" => {
                    filter.obscured.push(rest.to_string());
                    continue;
                }
                "type" => {
                    let known = || crate::grammar::WORDS.iter().map(|word| word.word);
                    if !known().any(|known| known == rest) {
                        let near = crate::diagnostic::nearest(rest, known());
                        let near = near.map(|near| format!(": did you mean `{near}`?")).unwrap_or_default();
                        return Err(FilterError(format!("there is no type `{rest}`{near}")));
                    }
                    Term::Type(rest.to_string())
                }
                "tag" => Term::Tag(rest.to_string()),
                "related" => Term::Related(rest.to_string()),
                _ => Term::Id(word.to_string()),
            };
            match filter.terms.last_mut().filter(|_| joined) {
                Some(all) => all.push(term),
                None => filter.terms.push(vec![term]),
            }
            joined = false;
        }
        Ok(filter)
    }

    /// Creates a filter for these IDs, without parsing them as filter syntax. With no IDs, it matches everything.
    pub fn of_ids(ids: impl IntoIterator<Item = String>) -> Filter {
        Filter { terms: ids.into_iter().map(|id| vec![Term::Id(id)]).collect(), obscured: Vec::new() }
    }

    /// Hides the values whose names match a pattern with `*` and `?`.
    #[must_use]
    pub fn hiding(mut self, pattern: &str) -> Filter {
        self.obscured.push(pattern.to_string());
        self
    }

    /// Whether the filter matches all objects.
    #[must_use]
    pub fn is_everything(&self) -> bool {
        self.terms.is_empty()
    }

    pub(crate) fn hides_values(&self) -> bool {
        !self.obscured.is_empty()
    }

    pub(crate) fn hides(&self, name: &str) -> bool {
        self.obscured.iter().any(|pattern| matches(pattern, name))
    }

    /// Resolves the terms against a CIB.
    pub(crate) fn over<'f>(&'f self, cib: &'f Cib) -> ResolvedFilter<'f> {
        let ready = |all: &'f Vec<Term>| all.iter().map(|term| term.over(cib)).collect();
        ResolvedFilter { terms: self.terms.iter().map(ready).collect() }
    }
}

/// A filter's terms, resolved against one CIB.
pub(crate) struct ResolvedFilter<'f> {
    terms: Vec<Vec<ResolvedTerm<'f>>>,
}

enum ResolvedTerm<'f> {
    Type(&'f str),
    /// Objects whose names match.
    Pattern(&'f str),
    /// Objects of these names.
    Ids(BTreeSet<&'f str>),
    /// Objects of these names, and constraints on them.
    Related(BTreeSet<&'f str>),
}

impl Term {
    fn over<'f>(&'f self, cib: &'f Cib) -> ResolvedTerm<'f> {
        match self {
            Term::Id(pattern) if is_pattern(pattern) => ResolvedTerm::Pattern(pattern),
            Term::Id(id) => ResolvedTerm::Ids([id.as_str()].into()),
            Term::Type(word) => ResolvedTerm::Type(word),
            Term::Tag(tag) => {
                let tags = cib.section("tags").into_iter().flat_map(Element::children);
                let tag = tags.filter(|found| found.id() == Some(tag)).take(1);
                ResolvedTerm::Ids(tag.flat_map(Element::children).filter_map(Element::id).collect())
            }
            Term::Related(what) => {
                let mut wanted = agent_resources(what, cib);
                wanted.insert(what);
                ResolvedTerm::Related(wanted)
            }
        }
    }
}

impl ResolvedFilter<'_> {
    pub(crate) fn lets(&self, object: &Object<'_>) -> bool {
        self.terms.is_empty() || self.terms.iter().any(|all| all.iter().all(|term| term.lets(object)))
    }
}

impl ResolvedTerm<'_> {
    fn lets(&self, object: &Object<'_>) -> bool {
        match self {
            ResolvedTerm::Type(word) => object.word == *word,
            ResolvedTerm::Pattern(pattern) => matches(pattern, &object.id),
            ResolvedTerm::Ids(ids) => ids.contains(object.id.as_str()),
            ResolvedTerm::Related(wanted) => related(object, &|id| wanted.contains(id)),
        }
    }
}

/// Whether the object is wanted, or is a constraint that refers to a wanted object.
fn related(object: &Object<'_>, wanted: &dyn Fn(&str) -> bool) -> bool {
    if wanted(&object.id) {
        return true;
    }
    let is_constraint = matches!(object.word, "location" | "colocation" | "order" | "rsc_ticket");
    is_constraint
        && object
            .elements
            .iter()
            .flat_map(|element| std::iter::once(*element).chain(element.descendants()))
            .any(|element| {
                let names = ["rsc", "with-rsc", "first", "then", "node"];
                names.iter().filter_map(|name| element.attribute(name)).any(wanted)
                    || element.name() == "resource_ref" && element.id().is_some_and(wanted)
            })
}

/// Returns the primitives whose class or provider equals `what`, or whose agent name begins with it.
fn agent_resources<'c>(what: &str, cib: &'c Cib) -> BTreeSet<&'c str> {
    let primitives = cib
        .resources()
        .into_iter()
        .flat_map(Element::descendants)
        .filter(|found| found.name() == "primitive");
    let what = what.to_lowercase();
    let fits = |primitive: &Element<'_>| {
        let part = |name| primitive.attribute(name).unwrap_or("").to_lowercase();
        let (class, provider, kind) = (part("class"), part("provider"), part("type"));
        let whole = format!("{class}:{provider}:{kind}");
        kind.starts_with(&what)
            || class == what
            || provider == what
            || what.contains(':') && whole.starts_with(&what)
    };
    if what.is_empty() { BTreeSet::new() } else { primitives.filter(fits).filter_map(Element::id).collect() }
}

/// Whether a word contains wildcards.
#[must_use]
pub fn is_pattern(word: &str) -> bool {
    word.contains(['*', '?', '['])
}

/// Whether a name matches a pattern with `*`, `?` and `[...]`. The time is at most proportional to the product of their lengths.
#[must_use]
pub fn matches(pattern: &str, name: &str) -> bool {
    let (pattern, name) = (parts(pattern), name.chars().collect::<Vec<_>>());
    let (mut at, mut of) = (0, 0);
    let mut star: Option<(usize, usize)> = None;
    while let Some(letter) = name.get(of) {
        match pattern.get(at) {
            Some(Part::Any) => {
                star = Some((at, of));
                at += 1;
            }
            Some(part) if part.takes(*letter) => {
                at += 1;
                of += 1;
            }
            _ => match star {
                Some((back, begun)) => {
                    star = Some((back, begun + 1));
                    at = back + 1;
                    of = begun + 1;
                }
                None => return false,
            },
        }
    }
    pattern.get(at..).is_some_and(|rest| rest.iter().all(|part| matches!(part, Part::Any)))
}

/// A part of a pattern.
enum Part {
    /// `*`
    Any,
    /// `?`
    One,
    Letter(char),
    /// `[...]`: character ranges, or their complement.
    Range {
        ranges: Vec<(char, char)>,
        is_negated: bool,
    },
}

impl Part {
    fn takes(&self, letter: char) -> bool {
        match self {
            Self::Any | Self::One => true,
            Self::Letter(own) => *own == letter,
            Self::Range { ranges, is_negated } => {
                ranges.iter().any(|(first, last)| (*first..=*last).contains(&letter)) != *is_negated
            }
        }
    }
}

fn parts(pattern: &str) -> Vec<Part> {
    let mut parts = Vec::new();
    let mut rest = pattern;
    while let Some(letter) = rest.chars().next() {
        rest = rest.get(letter.len_utf8()..).unwrap_or("");
        parts.push(match letter {
            '*' => Part::Any,
            '?' => Part::One,
            // An unclosed `[` is literal, and so is a `]` directly after the `[`.
            '[' => match rest.char_indices().skip(1).find(|(_, letter)| *letter == ']') {
                Some((end, _)) => {
                    let inner = rest.get(..end).unwrap_or("");
                    rest = rest.get(end + 1..).unwrap_or("");
                    range(inner)
                }
                None => Part::Letter(letter),
            },
            letter => Part::Letter(letter),
        });
    }
    parts
}

fn range(inner: &str) -> Part {
    let letters: Vec<char> = inner.strip_prefix(['!', '^']).unwrap_or(inner).chars().collect();
    let mut ranges = Vec::new();
    let mut rest = letters.as_slice();
    while let [first, more @ ..] = rest {
        let (last, behind) = match more {
            ['-', last, behind @ ..] => (last, behind),
            _ => (first, more),
        };
        ranges.push((*first, *last));
        rest = behind;
    }
    Part::Range { ranges, is_negated: inner.starts_with(['!', '^']) }
}
