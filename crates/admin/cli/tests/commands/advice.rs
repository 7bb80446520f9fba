//! Checks that every command and option in a message, a help text or the documentation can be typed as written.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use crate::daemon::FakeDaemon;
use regex_lite::{Captures, Regex};

use crate::daemon;

/// Value that replaces placeholders in a quoted command.
const VALUE: &str = "host1";
/// The same for the commands whose only argument is an ID or a number.
const OTHER_VALUES: [(&str, &str); 2] = [("hafen task ", "3f9a01c2"), ("hafen quorum tune ", "4300")];

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../..")
}

/// Collects all files with these extensions below a folder.
fn files(folder: &Path, endings: &[&str], found: &mut Vec<PathBuf>) {
    for entry in fs::read_dir(folder).expect("a folder").flatten() {
        let path = entry.path();
        if path.is_dir() {
            files(&path, endings, found);
        } else if path.extension().is_some_and(|ending| endings.iter().any(|one| ending == *one)) {
            found.push(path);
        }
    }
}

/// Returns the Rust files below `crates/LAYER/NAME/src`.
fn crate_sources() -> Vec<PathBuf> {
    let mut sources = Vec::new();
    for layer in fs::read_dir(root().join("crates")).expect("the layers").flatten() {
        for package in fs::read_dir(layer.path()).expect("a layer's crates").flatten() {
            files(&package.path().join("src"), &["rs"], &mut sources);
        }
    }
    sources
}

/// Returns the `hafen` commands quoted in sources and documentation, each with the first file that quotes it.
fn named() -> BTreeMap<String, PathBuf> {
    let mut sources = vec![root().join("README.md")];
    files(&root().join("docs"), &["md"], &mut sources);
    sources.extend(crate_sources());
    let quoted = Regex::new("[`'](hafen [a-z][^`'\n]*)[`']").expect("sound");
    let continued = Regex::new(r"\\\n\s*").expect("sound");
    let mut all = BTreeMap::new();
    for source in sources {
        let text = fs::read_to_string(&source).expect("text");
        let text = continued.replace_all(&text, "");
        for found in quoted.captures_iter(&text) {
            all.entry(found[1].to_owned()).or_insert_with(|| source.clone());
        }
    }
    all
}

/// Splits a command into its arguments and replaces placeholders with `VALUE`.
fn words(command: &str) -> Vec<String> {
    let place = Regex::new(r"^.*\{.*$|^[A-Z][A-Z_0-9]*").expect("sound");
    let plain = command.split(['|', '>', '<']).next().unwrap_or_default();
    let plain = plain.split(" -- ").next().unwrap_or_default();
    let words = plain.split_whitespace().skip(1);
    let other = OTHER_VALUES.iter().find(|(start, _)| command.starts_with(start));
    let value = other.map_or(VALUE, |(_, value)| value);
    words
        .map(|word| place.replace_all(word, |_: &Captures<'_>| value).into_owned())
        .filter(|word| !["...", "…"].contains(&word.as_str()))
        .map(|word| word.trim_end_matches("...").to_owned())
        .collect()
}

/// Returns the standard output of `hafen` with these arguments.
fn help(words: &[&str]) -> String {
    let output = Command::new(env!("CARGO_BIN_EXE_hafen")).args(words).stdin(Stdio::null()).output();
    String::from_utf8_lossy(&output.expect("the program").stdout).into_owned()
}

/// Returns the options that a text mentions outside of quoted commands.
fn bare_options(text: &str) -> BTreeSet<String> {
    let quoted = Regex::new("[`'](\\./dev|hafen|crm|[a-z_-]+) [^`'\n]*[`']").expect("sound");
    let option = Regex::new("(^|[ `'(])(--[a-z][a-z-]+)").expect("sound");
    let text = quoted.replace_all(text, "");
    option.captures_iter(&text).map(|found| found[2].to_owned()).collect()
}

/// Collects the options of a `hafen` command and of all its subcommands.
fn options_below(path: &[&str], all: &mut BTreeSet<String>) {
    let text = help(&[path, &["--help"]].concat());
    all.extend(bare_options(&text));
    let below =
        text.split("\nCommands:\n").nth(1).unwrap_or_default().split("\n\n").next().unwrap_or_default();
    for word in below.lines().filter(|line| line.starts_with("  ") && !line.starts_with("   ")) {
        if let Some(word) = word.split_whitespace().next().filter(|word| *word != "help") {
            options_below(&[path, &[word]].concat(), all);
        }
    }
}

/// Checks that `hafen` knows the command. It only asks for the help text, so nothing is executed.
fn is_known(words: &[String]) -> Result<(), String> {
    let mut command = Command::new(env!("CARGO_BIN_EXE_hafen"));
    match words {
        // The shell has a help text for each of its commands.
        [shell, rest @ ..] if shell == "crm" || shell == "shell" => {
            let (mut named, mut options) = (Vec::new(), Vec::new());
            let mut rest = rest.iter();
            while let Some(word) = rest.next() {
                match word.as_str() {
                    "-c" | "--cib" => _ = rest.next(),
                    "help" | VALUE => {}
                    word if word.starts_with("--") => options.push(word),
                    word if word.starts_with('-') => {}
                    word => named.push(word),
                }
            }
            let known =
                help(&["crm", "--help"]) + &help(&[&["crm", "help"], &named[..named.len().min(2)]].concat());
            if let Some(option) = options.iter().find(|option| !known.contains(**option)) {
                return Err(format!("there is no {option}"));
            }
            command.arg("crm").arg("help").args(named.iter().take(2));
        }
        words => _ = command.args(words).arg("--help"),
    }
    let output = command.stdin(Stdio::null()).output().expect("the program");
    let text = String::from_utf8_lossy(&output.stderr).into_owned();
    // A text may mention an option without its value.
    if output.status.success() || text.contains("a value is required") { Ok(()) } else { Err(text) }
}

#[test]
fn every_command_that_a_text_names_exists() {
    let named = named();
    assert!(named.len() > 60, "commands are found: {}", named.len());
    let mut wrong = String::new();
    for (command, file) in &named {
        if let Err(error) = is_known(&words(command)) {
            wrong += &format!("{}: `{command}`: {}\n", file.display(), error.lines().next().unwrap_or(""));
        }
    }
    assert!(wrong.is_empty(), "{wrong}");
}

#[test]
fn no_message_names_a_program_that_may_not_be_on_the_path() {
    let sources = crate_sources();
    let bare = Regex::new("`(crm|crm_[a-z]+|cibadmin|stonith_admin) [a-z-][^`\n]*`").expect("sound");
    for source in sources {
        let text = fs::read_to_string(&source).expect("text");
        for line in text.lines().filter(|line| !line.trim_start().starts_with("//")) {
            assert!(!bare.is_match(line), "{}: say `hafen crm …`: {line}", source.display());
        }
    }
}

/// Covers the messages of the CLI and of the crates behind its commands.
#[test]
fn every_option_that_a_message_names_exists() {
    let mut known = BTreeSet::new();
    options_below(&[], &mut known);
    // The top-level help has groups instead of one list, and omits the internal commands.
    for command in <hafen_commands::arguments::Arguments as clap::CommandFactory>::command().get_subcommands()
    {
        options_below(&[command.get_name()], &mut known);
    }
    assert!(known.len() > 60, "options are found: {known:?}");
    let mut sources = Vec::new();
    let host =
        "daemon system peer peer-service remote-link libvirt-setup storage membership site-apply check";
    let others =
        ["admin/cli", "admin/commands", "admin/client", "core/node", "compat/switch-over"].map(str::to_owned);
    for name in host.split(' ').map(|name| format!("host/{name}")).chain(others) {
        files(&root().join("crates").join(name).join("src"), &["rs"], &mut sources);
    }
    let (continued, literal) = (Regex::new(r"\\\n\s*"), Regex::new(r#""([^"\n]* [^"\n]*)""#));
    let (continued, literal) = (continued.expect("sound"), literal.expect("sound"));
    let mut wrong = String::new();
    for source in sources {
        let text = fs::read_to_string(&source).expect("text");
        let text = continued.replace_all(&text, "").into_owned();
        for message in literal.captures_iter(&text) {
            for option in bare_options(&message[1]).difference(&known) {
                wrong += &format!("{}: {option}: {}\n", source.display(), &message[1]);
            }
        }
    }
    assert!(wrong.is_empty(), "{wrong}");
}

/// The daemon does not know which command sent a request, so its advice must work with every command.
#[test]
fn an_option_that_a_refusal_advises_works_with_the_command() {
    let daemon = FakeDaemon::with_cib(&daemon::CIB.replace("<cib ", r#"<cib have-quorum="0" "#));
    let file = daemon.folder().join("cib.xml");
    fs::write(&file, daemon::CIB).expect("written");
    let load = format!("config load {}", file.display());
    let commands = [
        "node standby host1",
        "node maintenance host2",
        &load,
        "crm node standby host1",
        "crm configure property priority-fencing-delay=5",
        "crm_attribute -n priority-fencing-delay -v 5",
    ];
    let mut has_option = Vec::new();
    for line in commands {
        let words: Vec<&str> = line.split(' ').collect();
        let mut command = Command::new(env!("CARGO_BIN_EXE_hafen"));
        command.args(&words).env("HAFEN_SOCKET", daemon.socket()).stdin(Stdio::null());
        let output = command.output().expect("the program");
        let text = String::from_utf8_lossy(&output.stderr).into_owned();
        assert!(!output.status.success() && text.contains("uorum"), "{line}: {text}");
        for option in bare_options(&text) {
            let with_it =
                [&words[..], &[&option]].concat().iter().map(|word| (*word).to_owned()).collect::<Vec<_>>();
            assert_eq!(is_known(&with_it), Ok(()), "{line}: {text}");
            has_option.push(line);
        }
    }
    assert_eq!(has_option, [load.as_str()]);
}
