//! Command-line parser for Pacemaker's tools. It reads options from a table, keeps their order, and uses the error texts that
//! scripts expect.

/// Whether an option takes a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Operand {
    /// No value.
    None,
    /// A required value, with its name in the help.
    Required(&'static str),
    /// An optional value. The next word is taken unless it begins with `-`.
    Optional(&'static str),
}

/// An option of an applet.
#[derive(Clone, Copy, Debug)]
pub struct OptionSpec {
    /// The short option, by which applets identify the option.
    pub letter: char,
    /// The long name.
    pub name: &'static str,
    pub operand: Operand,
    /// Help text. Empty for an option that is accepted only for compatibility with old scripts.
    pub help: &'static str,
}

/// An option without a value.
pub const fn flag(letter: char, name: &'static str, help: &'static str) -> OptionSpec {
    OptionSpec { letter, name, operand: Operand::None, help }
}

/// An option with a value.
pub const fn valued(letter: char, name: &'static str, value: &'static str, help: &'static str) -> OptionSpec {
    OptionSpec { letter, name, operand: Operand::Required(value), help }
}

/// An option that is accepted only for compatibility with old scripts, and hidden from the help.
pub const fn old(letter: char, name: &'static str, operand: Operand) -> OptionSpec {
    OptionSpec { letter, name, operand, help: "" }
}

/// Placeholder letter for `--output-as`, which has no short option.
pub const OUTPUT_AS: char = '\u{1}';
/// Placeholder letter for `--output-to`.
pub const OUTPUT_TO: char = '\u{2}';
/// Placeholder letter for `--score`.
pub const SCORE: char = '\u{3}';

/// Placeholder letter for `--tolerance`.
pub const TOLERANCE: char = '\u{4}';

const HELP: OptionSpec = flag('h', "help", "This text");

/// Options that every applet has.
const COMMON: [OptionSpec; 5] = [
    HELP,
    flag('$', "version", "The version of Pacemaker that this stands in for"),
    flag('V', "verbose", "Accepted and ignored"),
    valued(OUTPUT_AS, "output-as", "FORMAT", "text (as it is without this option) or xml"),
    valued(OUTPUT_TO, "output-to", "FILE", "Write there instead of standard output (-)"),
];

/// An applet's command line.
pub struct CommandSpec {
    pub name: &'static str,
    /// A one-sentence description.
    pub about: &'static str,
    /// The options in addition to the common ones.
    pub options: &'static [OptionSpec],
    /// The text at the end of the help.
    pub examples: &'static str,
}

/// A parsed command line.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct ParsedArgs {
    /// Option letters with their values, in the order given.
    pub options: Vec<(char, Option<String>)>,
    /// Positional arguments.
    pub words: Vec<String>,
    /// Short options whose value was attached without a space, as in `-nx`.
    pub attached: Vec<(char, String)>,
}

impl ParsedArgs {
    /// Whether an option was given.
    pub fn has(&self, letter: char) -> bool {
        self.options.iter().any(|(given, _)| *given == letter)
    }

    /// Whether help was requested. A `-h` with a value is an applet's own option, and does not count.
    pub fn asks_for_help(&self) -> bool {
        self.options.iter().any(|(given, value)| *given == 'h' && value.is_none())
    }

    /// The value that was given last for any of these options.
    pub fn value(&self, letters: &[char]) -> Option<&str> {
        let found = self.options.iter().rev().find(|(given, _)| letters.contains(given));
        found.and_then(|(_, value)| value.as_deref())
    }

    /// The last one of these options that was given.
    pub fn last(&self, letters: &[char]) -> Option<char> {
        self.options.iter().rev().map(|(given, _)| *given).find(|given| letters.contains(given))
    }
}

impl CommandSpec {
    fn all(&self) -> impl Iterator<Item = &OptionSpec> + Clone {
        self.options.iter().chain(&COMMON)
    }

    /// Parses a command line without the program name. The error is the text to print after `NAME: `.
    pub fn parse(&self, words: &[String]) -> Result<ParsedArgs, String> {
        parse(self.all(), words)
    }

    /// The text of `--help`.
    pub fn help(&self) -> String {
        let mut text = format!("{}\n\nUsage: {} [OPTION]...\n\nOptions:\n", self.about, self.name);
        for option in self.all().filter(|option| !option.help.is_empty()) {
            let operand = match option.operand {
                Operand::None => String::new(),
                Operand::Required(name) => format!("={name}"),
                Operand::Optional(name) => format!("[={name}]"),
            };
            let letter = match option.letter {
                letter if letter.is_control() => "    ".to_owned(),
                letter => format!("-{letter}, "),
            };
            let head = format!("  {letter}--{}{operand}", option.name);
            text += &aligned(&head, option.help);
        }
        text + "\n" + self.examples + "\n"
    }
}

/// Parses a command line with a table of options. Words after a help option are ignored.
///
/// # Errors
///
/// A message about an unknown option or a missing value.
pub fn parse<'s>(
    options: impl Iterator<Item = &'s OptionSpec> + Clone,
    words: &[String],
) -> Result<ParsedArgs, String> {
    let mut given = ParsedArgs::default();
    let mut rest = words.iter().peekable();
    while let Some(word) = rest.next() {
        if word == "--" {
            given.words.extend(rest.by_ref().cloned());
        } else if let Some(long) = word.strip_prefix("--") {
            let (name, inline) = match long.split_once('=') {
                Some((name, value)) => (name, Some(value.to_owned())),
                None => (long, None),
            };
            let spec = match options.clone().find(|option| option.name == name) {
                Some(spec) => spec,
                None if name.starts_with("help-") => &HELP,
                None => return Err(format!("Unknown option --{name}")),
            };
            let value = match (spec.operand, inline) {
                // A value given to a flag is ignored, as in Pacemaker's tools.
                (Operand::None, Some(_)) => None,
                (_, Some(value)) => Some(value),
                (operand, None) => {
                    take(operand, &mut rest).ok_or_else(|| format!("Missing argument for --{name}"))?
                }
            };
            given.options.push((spec.letter, value));
        } else if word.len() > 1 && word.starts_with('-') {
            parse_letters(&options, &word[1..], &mut rest, &mut given)?;
        } else {
            given.words.push(word.clone());
        }
        if given.asks_for_help() {
            break;
        }
    }
    Ok(given)
}

fn parse_letters<'a, 's>(
    options: &(impl Iterator<Item = &'s OptionSpec> + Clone),
    letters: &str,
    rest: &mut std::iter::Peekable<impl Iterator<Item = &'a String>>,
    given: &mut ParsedArgs,
) -> Result<(), String> {
    for (index, letter) in letters.char_indices() {
        let spec = match options.clone().find(|option| option.letter == letter) {
            Some(spec) => spec,
            None if letter == '?' => &HELP,
            None => return Err(format!("Unknown option -{letter}")),
        };
        let attached = &letters[index + letter.len_utf8()..];
        if spec.operand == Operand::None {
            given.options.push((spec.letter, None));
            continue;
        }
        let value = match attached {
            "" => take(spec.operand, rest).ok_or_else(|| format!("Missing argument for -{letter}"))?,
            text => {
                given.attached.push((letter, text.to_owned()));
                Some(text.strip_prefix('=').unwrap_or(text).to_owned())
            }
        };
        given.options.push((letter, value));
        return Ok(());
    }
    Ok(())
}

/// Takes an option's value from the next word. Returns `None` if a required value is missing.
fn take<'a>(
    operand: Operand,
    rest: &mut std::iter::Peekable<impl Iterator<Item = &'a String>>,
) -> Option<Option<String>> {
    match operand {
        Operand::None => Some(None),
        Operand::Required(_) => rest.next().cloned().map(Some),
        Operand::Optional(_) => Some(rest.next_if(|word| !word.starts_with('-')).cloned()),
    }
}

/// Formats an option and its help text in two columns, wrapped at 80 characters.
pub fn aligned(head: &str, help: &str) -> String {
    const MARGIN: usize = 28;
    const COLUMNS: usize = 80;
    let mut lines = vec![format!("{head:<MARGIN$}")];
    if head.len() + 2 > MARGIN {
        lines.push(" ".repeat(MARGIN));
    }
    for word in help.split(' ') {
        let line = lines.last().map_or(0, String::len);
        if line + word.len() + 1 > COLUMNS {
            lines.push(" ".repeat(MARGIN));
        }
        if let Some(line) = lines.last_mut() {
            if line.len() > MARGIN {
                line.push(' ');
            }
            line.push_str(word);
        }
    }
    lines.iter().map(|line| format!("{}\n", line.trim_end())).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const SPEC: CommandSpec = CommandSpec {
        name: "tool",
        about: "A tool",
        options: &[
            flag('Q', "query", "Ask"),
            valued('n', "name", "NAME", "Its name, told in so many words that they do not fit into one line"),
            OptionSpec { letter: 'p', name: "promotion", operand: Operand::Optional("RSC"), help: "Score" },
            old('S', "section", Operand::Required("SET")),
        ],
        examples: "Example:\n  tool -Q",
    };

    fn parse(line: &str) -> Result<ParsedArgs, String> {
        SPEC.parse(&line.split_whitespace().map(str::to_owned).collect::<Vec<_>>())
    }

    #[test]
    fn options_come_in_all_old_forms() {
        let value = |text: &str| Some(text.to_owned());
        let cases = [
            ("-n x -Q", vec![('n', value("x")), ('Q', None)]),
            ("-nx", vec![('n', value("x"))]),
            ("-n=x", vec![('n', value("x"))]),
            ("-Qn x", vec![('Q', None), ('n', value("x"))]),
            ("--name=x --query", vec![('n', value("x")), ('Q', None)]),
            ("--name x", vec![('n', value("x"))]),
            ("-p -Q", vec![('p', None), ('Q', None)]),
            ("-p drbd -Q", vec![('p', value("drbd")), ('Q', None)]),
            ("--promotion=drbd", vec![('p', value("drbd"))]),
            ("-n -5", vec![('n', value("-5"))]),
            ("--help-all", vec![('h', None)]),
            ("-$", vec![('$', None)]),
            ("-?", vec![('h', None)]),
            ("-Q --help --nonsense", vec![('Q', None), ('h', None)]),
            ("-VVV", vec![('V', None), ('V', None), ('V', None)]),
        ];
        for (line, options) in cases {
            assert_eq!(parse(line).map(|given| given.options), Ok(options), "{line}");
        }
        assert_eq!(parse("a -- -Q").map(|given| given.words), Ok(vec!["a".to_owned(), "-Q".to_owned()]));
    }

    #[test]
    fn usage_errors_use_pacemakers_wording() {
        for (line, text) in [
            ("--nonsense", "Unknown option --nonsense"),
            ("-z", "Unknown option -z"),
            ("-n", "Missing argument for -n"),
            ("--name", "Missing argument for --name"),
        ] {
            assert_eq!(parse(line), Err(text.to_owned()), "{line}");
        }
    }

    #[test]
    fn the_help_fits_into_80_columns_and_hides_what_is_old() {
        let help = SPEC.help();
        assert!(help.lines().all(|line| line.chars().count() <= 80), "{help}");
        assert!(help.contains("-n, --name=NAME") && !help.contains("--section"), "{help}");
    }
}
