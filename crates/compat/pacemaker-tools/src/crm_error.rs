//! `crm_error`: explains the exit statuses and return codes of Pacemaker's tools and functions.

mod codes;

use std::process::ExitCode;

use hafen_cib::xml::escaped_value;

use super::options::{CommandSpec, ParsedArgs, flag};
use super::output::{self, Failed, Printed};
use codes::{Code, EXIT_CODES, LEGACY_CODES, RETURN_CODES, SYSTEM_ERRORS};

const SPEC: CommandSpec = CommandSpec {
    name: "crm_error",
    about: "Explains the exit statuses and return codes of Pacemaker",
    options: &[
        flag('n', "name", "Also show the code's name"),
        flag('l', "list", "List all codes (the default without a number)"),
        flag('X', "exit", "Interpret as exit statuses"),
        flag('r', "rc", "Interpret as function return codes"),
    ],
    examples: "Examples:\n  crm_error -X 105\n  crm_error -l -r -n",
};

/// Kind of code to look up.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum CodeKind {
    Exit,
    Return,
    Legacy,
}

const OK: Code = Code { number: 0, name: "pcmk_rc_ok", meaning: "OK" };

impl CodeKind {
    fn all(self) -> Vec<Code> {
        match self {
            Self::Exit => EXIT_CODES.to_vec(),
            Self::Return => [RETURN_CODES, &[OK], SYSTEM_ERRORS].concat(),
            Self::Legacy => [&[OK], SYSTEM_ERRORS, LEGACY_CODES].concat(),
        }
    }

    /// Returns the name and description of a code.
    fn of(self, number: i64) -> (String, String) {
        // Legacy functions returned negated error codes.
        let positive = if self == Self::Legacy { number.abs() } else { number };
        let known = self.all().into_iter().find(|code| code.number == positive);
        if let Some(code) = known {
            return (code.name.to_owned(), code.meaning.to_owned());
        }
        match self {
            Self::Exit => ("CRM_EX_UNKNOWN".to_owned(), "Unknown exit status".to_owned()),
            // New return codes may be added below the known ones, so these get a generic description.
            _ if number == NO_NUMBER => ("Unknown".to_owned(), "Error".to_owned()),
            Self::Return if number < 0 => ("Unknown".to_owned(), "Error".to_owned()),
            Self::Return | Self::Legacy => ("Unknown".to_owned(), format!("Unknown error {positive}")),
        }
    }
}

pub(super) fn run(words: &[String]) -> ExitCode {
    output::run(&SPEC, words, act)
}

#[expect(clippy::unnecessary_wraps, reason = "as all applets")]
fn act(given: &ParsedArgs) -> Result<Printed, Failed> {
    let scale = match (given.has('r'), given.has('X')) {
        (true, _) => CodeKind::Return,
        (_, true) => CodeKind::Exit,
        _ => CodeKind::Legacy,
    };
    let named = given.has('n');
    let mut printed = Printed::default();
    let element = |printed: &mut Printed, number: i64, name: &str, meaning: &str, text: String| {
        let name = if named { format!(" name=\"{}\"", escaped_value(name)) } else { String::new() };
        let xml =
            format!("<result-code code=\"{number}\"{name} description=\"{}\"/>", escaped_value(meaning));
        printed.add(&text, &xml);
    };
    if given.has('l') || given.words.is_empty() {
        let all = scale.all();
        let width = all.iter().map(|code| code.name.len()).max().unwrap_or(0);
        for code in all {
            let text = match named {
                true => format!("{:5}: {:width$}  {}", code.number, code.name, code.meaning),
                false => format!("{:5}: {}", code.number, code.meaning),
            };
            element(&mut printed, code.number, code.name, code.meaning, text);
        }
        return Ok(printed);
    }
    for word in &given.words {
        let number = number(word);
        let (name, meaning) = scale.of(number);
        let text = if named { format!("{name} - {meaning}") } else { meaning.clone() };
        element(&mut printed, number, &name, &meaning, text);
    }
    Ok(printed)
}

/// Stand-in for an argument that is not a number.
const NO_NUMBER: i64 = i32::MIN as i64;

/// Parses the leading integer of an argument.
fn number(word: &str) -> i64 {
    let word = word.trim_start();
    let sign = usize::from(word.starts_with(['-', '+']));
    let end = sign + word.bytes().skip(sign).take_while(u8::is_ascii_digit).count();
    word.get(..end).and_then(|digits| digits.parse::<i32>().ok()).map_or(NO_NUMBER, i64::from)
}
