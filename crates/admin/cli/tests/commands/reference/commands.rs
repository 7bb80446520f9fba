//! Generates the page of commands from the definition of the command line.

use clap::{Arg, Command, CommandFactory};
use hafen_commands::arguments::Arguments;

use super::{assert_current, code, code_list, sentence, table};

const INTRODUCTION: &str = "\
# Commands

This page has the help of every `hafen` command, as `--help` prints it. [Tools](tools.md) covers the crm shell and Pacemaker's tools,
and [Labs](../tasks/labs.md) the commands for test clusters.

";

fn visible(command: &Command) -> Vec<&Command> {
    command.get_subcommands().filter(|below| !below.is_hide_set() && below.get_name() != "help").collect()
}

/// Formats a help text. Paragraphs with indented lines, such as examples, keep their layout.
fn paragraphs(help: &str) -> String {
    let mut text = String::new();
    for paragraph in help.split("\n\n").filter(|paragraph| !paragraph.trim().is_empty()) {
        if paragraph.lines().any(|line| line.starts_with("  ")) {
            text += &format!("```text\n{}\n```\n\n", paragraph.trim_end());
        } else {
            text += &format!("{}\n\n", sentence(paragraph));
        }
    }
    text
}

fn argument_row(argument: &Arg) -> Vec<String> {
    let name = match (argument.get_short(), argument.get_long()) {
        (Some(short), Some(_)) => format!("`-{short}`, `{argument}`"),
        _ => code(&argument.to_string()),
    };
    let help = argument.get_long_help().or(argument.get_help()).map(ToString::to_string).unwrap_or_default();
    let mut meaning: Vec<String> = help.split("\n\n").map(sentence).collect();
    let mut defaults: Vec<String> = Vec::new();
    if argument.get_action().takes_values() {
        defaults.extend(argument.get_default_values().iter().map(|one| one.to_string_lossy().into_owned()));
        let values = argument.get_possible_values();
        let names: Vec<&str> =
            values.iter().filter(|value| !value.is_hide_set()).map(|value| value.get_name()).collect();
        if !names.is_empty() {
            meaning.push(format!("Values: {}.", code_list(&names)));
        }
    }
    vec![name, code_list(&defaults), meaning.join(" ")]
}

/// Formats either the global arguments of a command, or its own.
fn arguments(command: &Command, global: bool) -> String {
    let rows: Vec<Vec<String>> = command
        .get_arguments()
        .filter(|argument| !argument.is_hide_set() && argument.is_global_set() == global)
        .filter(|argument| !matches!(argument.get_action(), clap::ArgAction::Help))
        .map(argument_row)
        .collect();
    table(&["Argument", "Default", "Meaning"], &rows)
}

fn after_help(command: &Command) -> String {
    paragraphs(&command.get_after_help().map(ToString::to_string).unwrap_or_default())
}

/// Formats a command and all commands below it.
fn section(parent: &str, command: &Command) -> String {
    let name = format!("{parent} {}", command.get_name());
    let level = if parent == "hafen" { "##" } else { "###" };
    let about = command.get_long_about().or(command.get_about()).map(ToString::to_string).unwrap_or_default();
    assert!(!about.is_empty(), "{name} has no description");
    let usage = command.clone().render_usage().to_string();
    let usage: Vec<&str> = usage.trim_start_matches("Usage:").lines().map(str::trim).collect();
    let mut text = format!("{level} {name}\n\n{}```text\n{}\n```\n\n", paragraphs(&about), usage.join("\n"));
    text += &arguments(command, false);
    text += &after_help(command);
    for below in visible(command) {
        text += &section(&name, below);
    }
    text
}

#[test]
fn the_page_of_commands_is_current() {
    let mut program = Arguments::command();
    program.build();
    let mut commands = visible(&program);
    commands.sort_by_key(|command| command.get_name().to_owned());
    assert!(commands.len() > 20, "commands are found: {}", commands.len());
    let mut index = Vec::new();
    for command in &commands {
        let name = command.get_name();
        let about = command.get_about().map(ToString::to_string).unwrap_or_default();
        index.push(vec![format!("[{name}](#hafen-{name})"), sentence(&about)]);
    }
    let mut page = INTRODUCTION.to_owned();
    page += &table(&["Command", "Purpose"], &index);
    page += "## Common options and exit statuses\n\n";
    page += &arguments(&program, true);
    page += &after_help(&program);
    for command in commands {
        page += &section("hafen", command);
    }
    assert_current("commands.md", &page);
}
