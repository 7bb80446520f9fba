//! Applies typed or scripted statements to the draft. In a script, invalid statements are skipped, as in crmsh.
//! A failure to select a shadow copy aborts the script, because the rest is meant for that copy.

use std::process::ExitCode;

use hafen_cib::{Cib, NodeId};
use hafen_crm_language::{Diagnostic, Draft, Statement};

use super::completing;
use super::configure;
use super::script;
use super::shell::{Mode, Outcome, Shell, report_mistakes};

/// Elements whose statements may be repeated. A repetition adds to the existing object.
const REPEATED: [&str; 6] =
    ["node", "cluster_property_set", "meta_attributes", "fencing-topology", "fencing-level", "op"];

/// Reason why statements were not applied.
enum Refusal {
    /// The statements are invalid. The diagnostics are not printed yet.
    Mistakes(Vec<Diagnostic>),
    /// Another error, which is printed already.
    Reported(ExitCode),
}

impl Shell {
    /// Applies the pending statements. In a script, invalid ones are reported and the rest is retried.
    pub(super) fn apply_pending(&mut self) -> Outcome {
        let mut text = std::mem::take(&mut self.pending);
        while !text.trim().is_empty() {
            match self.try_apply(&text) {
                Ok(()) => return Ok(()),
                Err(Refusal::Reported(exit)) => return Err(exit),
                Err(Refusal::Mistakes(mistakes)) => {
                    let exit = report_mistakes(&mistakes, &self.source_name(), &text);
                    let rest = self.without(&text, &mistakes);
                    if self.mode != Mode::Script || rest == text {
                        return Err(exit);
                    }
                    text = rest;
                }
            }
        }
        Ok(())
    }

    /// Applies statements, all or none.
    pub(super) fn apply(&mut self, text: &str) -> Outcome {
        self.try_apply(text).map_err(|refusal| match refusal {
            Refusal::Mistakes(mistakes) => report_mistakes(&mistakes, &self.source_name(), text),
            Refusal::Reported(exit) => exit,
        })
    }

    /// Returns the name of the input for diagnostics.
    fn source_name(&self) -> String {
        if self.mode == Mode::Script { self.name.clone() } else { "crm".to_owned() }
    }

    fn try_apply(&mut self, text: &str) -> Result<(), Refusal> {
        let statements = hafen_crm_language::parse(text).map_err(Refusal::Mistakes)?;
        let is_script = self.mode == Mode::Script;
        let draft = self.draft().map_err(Refusal::Reported)?;
        let there: Vec<Diagnostic> =
            statements.iter().filter_map(|statement| already(draft, statement)).collect();
        if let Some(first) = there.first() {
            if is_script {
                return Err(Refusal::Mistakes(there));
            }
            return Err(Refusal::Reported(self.failed(&first.message)));
        }
        let (hosts, statements): (Vec<Statement>, Vec<Statement>) =
            statements.into_iter().partition(|statement| known_host(&draft.work, statement).is_some());
        let statements = hafen_crm_language::to_stored_options(&draft.work, statements);
        let new = completing::new_objects(&draft.work, &statements);
        let made = hafen_crm_language::apply(&mut draft.work, &statements, hafen_crm_language::Mode::Update);
        made.map_err(Refusal::Mistakes)?;
        completing::complete(&mut draft.work, &new);
        hosts.iter().for_each(|host| add_to_host(&mut draft.work, host));
        Ok(())
    }

    /// Blanks the statements that have these errors, so that the others keep their positions. A group that names a missing
    /// resource keeps its other members.
    fn without(&mut self, text: &str, mistakes: &[Diagnostic]) -> String {
        let mut left = String::new();
        for (number, line) in script::lines(text) {
            let end = left.len() + line.len();
            let is_here = |one: &&Diagnostic| (left.len()..=end).contains(&one.span.start);
            let wrong: Vec<&Diagnostic> = mistakes.iter().filter(is_here).collect();
            if wrong.is_empty() {
                left.push_str(&line);
            } else {
                let kept = self.without_missing(&line, left.len(), &wrong);
                self.left_out.insert(number, kept.is_some());
                left.push_str(&kept.unwrap_or_else(|| blank(&line)));
            }
            left.push('\n');
        }
        left
    }

    /// Returns a group statement without its missing members. `None` if it has other errors, or no member is left.
    fn without_missing(&self, line: &str, start: usize, wrong: &[&Diagnostic]) -> Option<String> {
        let mut kept = line.to_owned();
        for one in wrong {
            let span = one.span.start.checked_sub(start)?..one.span.end.checked_sub(start)?;
            let word = line.get(span.clone())?;
            if !one.is_missing_resource || line.split_whitespace().next() != Some("group") {
                return None;
            }
            kept.replace_range(span, &blank(word));
        }
        // A group without members is invalid.
        let members = kept.split_whitespace().skip(2).take_while(|word| *word != "meta" && *word != "params");
        members.clone().any(|word| word != "\\").then_some(kept)
    }
}

/// Replaces every byte except newlines with a space.
fn blank(text: &str) -> String {
    text.bytes().map(|byte| if byte == b'\n' { '\n' } else { ' ' }).collect()
}

/// Returns an error if the statement's object exists already.
fn already(draft: &configure::WorkingCopy, statement: &Statement) -> Option<Diagnostic> {
    let (id, span) =
        statement.name.as_ref().filter(|_| !REPEATED.contains(&statement.draft.name.as_str()))?;
    draft.work.configuration()?.document().by_id(id)?;
    let message = format!("{id} already exists: use `edit {id}` to change it or `delete {id}` to remove it");
    Some(Diagnostic {
        span: *span,
        message,
        expected: Vec::new(),
        suggestion: None,
        is_missing_resource: false,
    })
}

/// Returns the existing host to which a `node` statement adds plain attributes. `None` if the statement does anything else.
fn known_host(cib: &Cib, statement: &Statement) -> Option<NodeId> {
    let uname = statement.draft.get("uname").filter(|_| statement.draft.name == "node")?;
    let is_pair =
        |pair: &Draft| pair.name == "nvpair" && pair.get("name").is_some() && pair.get("value").is_some();
    let is_plain = |set: &Draft| {
        matches!(set.name.as_str(), "instance_attributes" | "utilization")
            && set.attributes.is_empty()
            && set.children.iter().all(is_pair)
    };
    let host = cib.configured_node(uname)?.element();
    let is_same = |(name, value): &(String, String)| host.attribute(name) == Some(value);
    let draft = &statement.draft;
    (draft.attributes.iter().all(is_same) && draft.children.iter().all(is_plain)).then(|| host.node())
}

/// Adds a statement's attributes to an existing host. As in crmsh, its other attributes and its ID stay.
fn add_to_host(cib: &mut Cib, statement: &Statement) {
    let Some(host) = known_host(cib, statement) else { return };
    let uname = statement.draft.get("uname").unwrap_or_default();
    for set in &statement.draft.children {
        let id = format!("{uname}-{}", set.name);
        for pair in &set.children {
            let (name, value) = (pair.get("name").unwrap_or_default(), pair.get("value").unwrap_or_default());
            cib.set_pair(host, &set.name, &id, name, value);
        }
    }
}

/// Quotes a command-line argument as the crm language requires.
pub(super) fn quoted(word: &str) -> String {
    let needs = |text: &str| {
        text.is_empty() || text.chars().any(|char| char.is_whitespace() || char == '"' || char == '\'')
    };
    let within = |text: &str| match text.contains('"') {
        true if !text.contains('\'') => format!("'{text}'"),
        true => format!("\"{}\"", text.replace('"', "\\\"")),
        false => format!("\"{text}\""),
    };
    match word.split_once('=') {
        // Keep quotes that a calling program passed literally, with no shell to remove them.
        Some((name, value)) if is_quoted(value) && !needs(name) => word.to_owned(),
        Some((name, value)) if needs(value) && !needs(name) => format!("{name}={}", within(value)),
        _ if is_quoted(word) => word.to_owned(),
        _ if needs(word) => within(word),
        _ => word.to_owned(),
    }
}

/// Whether a text is quoted already, in the syntax of the crm language.
fn is_quoted(text: &str) -> bool {
    ['"', '\''].iter().any(|quote| {
        let inner = text.strip_prefix(*quote).and_then(|rest| rest.strip_suffix(*quote));
        inner.is_some_and(|inner| !inner.contains(*quote) && !inner.contains('\\'))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_of_a_command_line_are_quoted_where_the_language_needs_it() {
        for (word, expected) in [
            ("vm1", "vm1"),
            ("a=b", "a=b"),
            ("a=b c", "a=\"b c\""),
            ("a=", "a=\"\""),
            ("say \"x\"", "'say \"x\"'"),
            ("a=it's \"x\"", "a=\"it's \\\"x\\\"\""),
            ("a='b'", "a='b'"),
            ("a=\"b c\"", "a=\"b c\""),
            ("'b c'", "'b c'"),
            ("a='b' or 'c'", "a=\"'b' or 'c'\""),
        ] {
            assert_eq!(quoted(word), expected);
        }
    }
}
