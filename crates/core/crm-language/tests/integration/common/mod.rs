//! Helpers shared by the tests of the crm language.
#![allow(unreachable_pub, reason = "a test binary")]

pub mod generate;
pub mod objects;
pub mod oracle;
pub mod relations;
pub mod rng;
pub mod shape;

use hafen_cib::{Cib, Element};
use hafen_crm_language::{Diagnostic, Filter, Mode, apply, parse, show};

/// The empty CIB that generated configurations are applied to.
pub const EMPTY: &str = r#"<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="1" num_updates="0" admin_epoch="0">
  <configuration><crm_config/><nodes/><resources/><constraints/></configuration><status/></cib>"#;

/// Renders all diagnostics with their source locations.
pub fn render_problems(text: &str, problems: &[Diagnostic]) -> String {
    problems.iter().map(|problem| problem.render("text", text)).collect()
}

/// Applies a text to the CIB whose XML is `before`.
pub fn make(before: &str, text: &str) -> Result<Cib, String> {
    let mut cib = Cib::parse(before).map_err(|error| error.to_string())?;
    let statements = parse(text).map_err(|problems| render_problems(text, &problems))?;
    apply(&mut cib, &statements, Mode::Update).map_err(|problems| render_problems(text, &problems))?;
    Ok(cib)
}

/// Renders the whole configuration as text.
pub fn shown(cib: &Cib) -> String {
    show(cib, &Filter::default())
}

/// Renders the non-empty sections for comparison. Sections and attributes are sorted by name, because their order has no meaning.
pub fn canonical(configuration: Element<'_>) -> String {
    sections(configuration, |_| {})
}

/// Like [`canonical`], but also sorts the objects of each section by their text.
pub fn sorted(configuration: Element<'_>) -> String {
    sections(configuration, |objects| objects.sort())
}

fn sections(configuration: Element<'_>, arrange: fn(&mut Vec<String>)) -> String {
    fn write(element: Element<'_>, depth: usize, into: &mut String) {
        let mut attributes: Vec<(&str, &str)> = element.attributes().collect();
        attributes.sort_unstable();
        let attributes: String =
            attributes.iter().map(|(name, value)| format!(" {name}={value:?}")).collect();
        *into += &format!("{}{}{attributes}\n", "  ".repeat(depth), element.name());
        for child in element.children() {
            write(child, depth + 1, into);
        }
    }
    let mut sections: Vec<Element<'_>> =
        configuration.children().filter(|section| section.children().next().is_some()).collect();
    sections.sort_by_key(|section| section.name());
    let mut text = String::new();
    for section in sections {
        text += section.name();
        text.push('\n');
        let mut objects: Vec<String> = section
            .children()
            .map(|object| {
                let mut text = String::new();
                write(object, 1, &mut text);
                text
            })
            .collect();
        arrange(&mut objects);
        text += &objects.concat();
    }
    text
}

/// Formats the first lines in which two texts differ.
pub fn difference(what: &str, names: [&str; 2], expected: &str, found: &str) -> String {
    let lines = expected.lines().zip(found.lines()).position(|(one, other)| one != other);
    let at = lines.unwrap_or_else(|| expected.lines().count().min(found.lines().count()));
    let part =
        |text: &str| text.lines().skip(at.saturating_sub(2)).take(6).collect::<Vec<_>>().join("\n    ");
    let [one, other] = names;
    format!("{what}, line {}:\n  {one}\n    {}\n  {other}\n    {}\n", at + 1, part(expected), part(found))
}
