//! Reads command lines from a file or a terminal, and runs scripts.

use std::fs::File;
use std::io::{self, Read};
use std::process::ExitCode;

use hafen_crm_language::TEXT_BYTES_MAXIMUM;

use super::shell::{Flow, Outcome, Shell};
use crate::output;

/// Runs a script file (`-` is standard input). As in crmsh, failing lines are skipped. They are listed at the end.
pub(super) fn run_file(shell: &mut Shell, file: &str) -> Outcome {
    shell.name = if file == output::STANDARD_INPUT { "standard input".to_owned() } else { file.to_owned() };
    let bytes = input(file).map_err(|error| {
        eprintln!("crm: {}: {}", shell.name, output::reason(&error));
        ExitCode::from(super::NO_INPUT)
    })?;
    let text = text(&shell.name, bytes)?;
    let mut lost = None;
    let outcome = run_lines(shell, &text, &mut lost);
    let line =
        |(number, in_part): (&usize, &bool)| format!("{number}{}", if *in_part { " (in part)" } else { "" });
    let mut left: Vec<String> = shell.left_out.iter().map(line).collect();
    if let Some(first) = left.first_mut() {
        first.insert_str(0, if shell.left_out.len() == 1 { "line " } else { "lines " });
    }
    left.extend(lost);
    if !left.is_empty() {
        eprintln!("crm: {}: not applied: {}", shell.name, left.join(", "));
    }
    outcome
}

/// Reads crm text from a file, or from standard input for `-`.
pub(super) fn input(file: &str) -> io::Result<Vec<u8>> {
    if file == output::STANDARD_INPUT {
        read_limited(io::stdin().lock())
    } else {
        read_limited(File::open(file)?)
    }
}

fn read_limited(source: impl Read) -> io::Result<Vec<u8>> {
    let bytes = hafen_operations::read_within(source, TEXT_BYTES_MAXIMUM)?;
    hafen_cib::text::plain_within(bytes, TEXT_BYTES_MAXIMUM).map_err(io::Error::other)
}

/// Runs a script's lines. Sets `lost` to a description of anything that was not applied, apart from single lines.
fn run_lines(shell: &mut Shell, text: &str, lost: &mut Option<String>) -> Outcome {
    const UNCOMMITTED: &str = "what was changed since the last commit";
    let mut failed: Option<ExitCode> = None;
    let mut fail = |exit: ExitCode| {
        // Failures with different statuses give the generic one.
        failed = Some(if failed.is_none_or(|before| before == exit) { exit } else { ExitCode::FAILURE });
    };
    let mut lines = lines(text).into_iter().peekable();
    while let Some((number, line)) = lines.next() {
        match shell.run_line(number, &line) {
            Ok(Flow::Next) => {}
            // As in crmsh, a script that ends with `quit` succeeds even if earlier lines failed.
            Ok(Flow::Leave) => return Ok(()),
            Ok(Flow::Fail(exit)) => {
                let rest = lines.peek().map_or_else(String::new, |_| format!(", all after line {number}"));
                *lost = Some(format!("{UNCOMMITTED}{rest}"));
                return Err(exit);
            }
            Err(exit) => {
                shell.left_out.insert(number, false);
                if super::ends_all(exit) {
                    *lost = lines.peek().map(|_| format!("all after line {number}"));
                    return Err(exit);
                }
                fail(exit);
            }
        }
    }
    if let Err(exit) = shell.finish() {
        *lost = Some(UNCOMMITTED.to_owned());
        fail(exit);
    }
    match failed {
        Some(exit) => Err(exit),
        None if shell.left_out.is_empty() => Ok(()),
        None => Err(ExitCode::FAILURE),
    }
}

/// Splits a text into logical lines, each with its first line number. Continuation lines are joined.
pub(super) fn lines(text: &str) -> Vec<(usize, String)> {
    let mut lines: Vec<(usize, String)> = Vec::new();
    for (at, line) in text.lines().enumerate() {
        match lines.last_mut().filter(|(_, last)| goes_on(last)) {
            Some((_, last)) => {
                last.push('\n');
                last.push_str(line);
            }
            None => lines.push((at + 1, line.to_owned())),
        }
    }
    lines
}

/// Prompts for a line and reads it. `None` at the end of input.
pub(super) fn typed(prompt: &str) -> Option<String> {
    out!("{prompt}");
    let mut line = String::new();
    let read = io::stdin().read_line(&mut line).ok().filter(|bytes| *bytes > 0);
    read.map(|_| line.trim_end_matches(['\n', '\r']).to_owned())
}

/// Whether a line is continued on the next one.
pub(super) fn goes_on(text: &str) -> bool {
    text.trim_end().ends_with('\\') && !text.trim_start().starts_with('#')
}

/// Decodes a file of crm text. Rejects anything but UTF-8, and prints the position of the error.
pub(super) fn text(name: &str, mut bytes: Vec<u8>) -> Result<String, ExitCode> {
    const MARK: &[u8] = "\u{feff}".as_bytes();
    if bytes.starts_with(MARK) {
        bytes.drain(..MARK.len());
    }
    let text = String::from_utf8(bytes).map_err(|error| {
        let message = hafen_crm_language::wrong_encoding(name, error.as_bytes());
        eprint!("{}", message.unwrap_or_else(|| format!("{name}: error: this text is not UTF-8\n")));
        ExitCode::FAILURE
    })?;
    Ok(hafen_crm_language::plain_text(&text).into_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_endless_script_is_refused_at_the_limit_of_crm_text() {
        let error = read_limited(io::repeat(b'#')).expect_err("too large");
        assert_eq!(error.to_string(), "the file is larger than 64 MiB");
    }
}
