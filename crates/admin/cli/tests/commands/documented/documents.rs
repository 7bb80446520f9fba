//! Extracts the examples from the documentation installed in the oracle.

use std::fs;
use std::path::Path;
use std::process::Command;

use regex_lite::Regex;

/// Pacemaker's tools that Hafen also provides.
pub(crate) const TOOLS: &[&str] = &[
    "attrd_updater",
    "cibadmin",
    "crm_attribute",
    "crm_diff",
    "crm_error",
    "crm_failcount",
    "crm_master",
    "crm_mon",
    "crm_node",
    "crm_report",
    "crm_resource",
    "crm_rule",
    "crm_shadow",
    "crm_simulate",
    "crm_standby",
    "crm_ticket",
    "crm_verify",
    "crmadmin",
    "iso8601",
    "pacemakerd",
    "stonith_admin",
];
const BOOKS: &[&str] = &["Pacemaker_Administration", "Pacemaker_Explained"];

/// Content of one example.
#[derive(Debug, PartialEq)]
pub(crate) enum Body {
    /// Commands to run in sequence.
    Commands(Vec<String>),
    /// A part of a configuration, or a whole one.
    Snippet(String),
}

/// An example. Its name gives the document, the section and its number within the section.
#[derive(Debug)]
pub(crate) struct Example {
    pub(crate) name: String,
    pub(crate) body: Body,
}

/// All examples of the manual pages and of the books.
pub(crate) fn examples(root: &Path) -> Vec<Example> {
    let mut examples: Vec<Example> = TOOLS.iter().flat_map(|tool| manual_page(root, tool)).collect();
    for book in BOOKS {
        let path = root.join("usr/share/doc/pacemaker").join(book).join("singlehtml/index.html");
        let text = fs::read_to_string(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
        examples.extend(book_examples(book.trim_start_matches("Pacemaker_"), &text));
    }
    examples
}

/// Returns each command in a man page's EXAMPLES section as a separate example.
fn manual_page(root: &Path, tool: &str) -> Vec<Example> {
    let page = root.join(format!("usr/share/man/man8/{tool}.8.gz"));
    let output = Command::new("zcat").arg(&page).output().expect("zcat runs");
    assert!(output.status.success(), "{}", page.display());
    let source = String::from_utf8(output.stdout).expect("text");
    let lines = source.lines().skip_while(|line| *line != ".SH EXAMPLES").skip(1);
    let lines = lines.take_while(|line| !line.starts_with(".SH")).filter(|line| !line.starts_with('.'));
    let font = Regex::new(r"\\f[A-Z]|\\&").expect("a pattern");
    let plain = |line: &str| font.replace_all(line, "").replace("\\-", "-").replace("\\e", "\\");
    let commands = lines.filter_map(|line| command(&plain(line)));
    let named = |(number, command)| Example {
        name: format!("{tool}(8)/{}", number + 1),
        body: Body::Commands(vec![command]),
    };
    commands.enumerate().map(named).collect()
}

fn book_examples(book: &str, html: &str) -> Vec<Example> {
    let part = Regex::new(r"(?s)<h[1-6]>(.*?)</h[1-6]>|<pre>(.*?)</pre>").expect("a pattern");
    let mut examples = Vec::new();
    let (mut section, mut number) = (String::new(), 0);
    for found in part.captures_iter(html) {
        if let Some(heading) = found.get(1) {
            section = text(heading.as_str()).split(". ").next().unwrap_or_default().to_owned();
            number = 0;
            continue;
        }
        number += 1;
        if let Some(body) = body(&text(&found[2])) {
            examples.push(Example { name: format!("{book} {section}/{number}"), body });
        }
    }
    examples
}

/// Strips HTML tags and decodes entities.
fn text(html: &str) -> String {
    let tags = Regex::new("<[^>]*>").expect("a pattern");
    let text = tags.replace_all(html, "");
    let signs =
        [("&lt;", "<"), ("&gt;", ">"), ("&quot;", "\""), ("&#39;", "'"), ("&#64;", "@"), ("&amp;", "&")];
    signs.iter().fold(text.into_owned(), |text, (name, sign)| text.replace(name, sign))
}

fn body(text: &str) -> Option<Body> {
    if text.trim_start().starts_with('<') {
        return Some(Body::Snippet(text.to_owned()));
    }
    let joined = text.replace("\\\n", " ");
    let commands: Vec<String> = joined.lines().filter_map(command).collect();
    (!commands.is_empty()).then_some(Body::Commands(commands))
}

/// Returns the command in this line, without its prompt, if it calls one of the tools.
fn command(line: &str) -> Option<String> {
    let prompt = Regex::new(r"^[a-z]*(-[0-9.]+)?(\[[a-z]+\])? *# *").expect("a pattern");
    let command = prompt.replace(line, "").trim_end().to_owned();
    let prompted = command.len() < line.trim_end().len();
    let mut words = command.split([' ', ';', '|']).filter(|word| TOOLS.contains(word));
    let calls = if prompted {
        words.next().is_some()
    } else {
        words.next().is_some_and(|tool| command.starts_with(tool))
    };
    calls.then_some(command)
}
