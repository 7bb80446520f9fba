//! The `help` command: lists a level's commands, and prints the usage of each.

use super::instead;
use super::levels::{CONFIGURE, Level, ROOT};
use super::ra_info::hanging;
use super::shell::{Outcome, Shell};
use super::topics::{self, Topic};
use crate::options::aligned;

impl Shell {
    /// Prints the overview of a level, or the usage of a command or statement.
    pub(super) fn help(&self, level: &Level, words: &[String]) -> Outcome {
        let Some(word) = words.first() else {
            outln!("{}", overview(level));
            return Ok(());
        };
        let (here, word) = match (level.level(word), words.get(1)) {
            (Some(level), None) => {
                outln!("{}", overview(level));
                return Ok(());
            }
            (Some(level), Some(word)) => (level, word),
            (None, _) => (level, word),
        };
        if let Some(command) = here.command(word) {
            let written = format!("{} {}", command.words.join(" | "), command.usage);
            outln!("{}\n{}.", hanging(&written, 4), command.help);
            if !command.more.is_empty() {
                outln!("\n{}", command.more);
            }
            return Ok(());
        }
        if let Some(below) = here.level(word) {
            outln!("{}", overview(below));
            return Ok(());
        }
        match hafen_crm_language::grammar::find(word) {
            Some(statement) => {
                outln!("{}\n{}.", hanging(statement.usage, 4), sentence(statement.help));
                Ok(())
            }
            None => self.topic(here, word),
        }
    }

    /// Prints a help topic, or else the help for commands of that name at other levels.
    fn topic(&self, level: &Level, word: &str) -> Outcome {
        if let Some(topic) = topics::find(word) {
            outln!("{}", topic_text(topic));
            return Ok(());
        }
        let has = |level: &&Level| level.command(word).is_some_and(|command| command.words.contains(&word));
        let elsewhere: Vec<&&Level> = ROOT.levels.iter().filter(|level| has(level)).collect();
        if elsewhere.is_empty() || instead::of(level.word, word).is_some() {
            return self.unknown(level, word);
        }
        for (at, level) in elsewhere.into_iter().enumerate() {
            if at > 0 {
                outln!();
            }
            outln!("At the level {}:", level.word);
            self.help(level, &[word.to_owned()])?;
        }
        Ok(())
    }
}

/// Capitalises the first letter.
fn sentence(text: &str) -> String {
    let mut letters = text.chars();
    letters.next().map_or_else(String::new, |first| first.to_uppercase().chain(letters).collect())
}

fn topic_text(topic: &Topic) -> String {
    let title = format!("{}: {}\n\n", topic.name, topic.about);
    match topic.name {
        topics::OVERVIEW => overview(&ROOT),
        topics::TOPICS => {
            let line = |topic: &Topic| aligned(&format!("  {}", topic.name), topic.about);
            title + &topics::ALL.iter().map(line).collect::<String>() + "\n`help TOPIC` shows one."
        }
        topics::REFERENCE => {
            let levels: Vec<String> = ROOT.levels.iter().map(|level| overview_of(level)).collect();
            overview_of(&ROOT) + "\n" + levels.join("\n").trim_end()
        }
        _ => title + topic.text(),
    }
}

/// Lists a level's commands, one per line, within 80 columns.
fn overview(level: &Level) -> String {
    overview_of(level)
        + "\n`help COMMAND` shows how to use one, `help Topics` lists more help.\n\
           `up` leaves a level, `quit` the shell."
}

fn overview_of(level: &Level) -> String {
    let mut text =
        if level.word.is_empty() { String::new() } else { format!("{}: {}\n\n", level.word, level.help) };
    let word = |word: &str, help: &str| aligned(&format!("  {word}"), help);
    if !level.levels.is_empty() {
        text += "Levels:\n";
        text.extend(level.levels.iter().map(|below| word(below.word, below.help)));
        text += "\nCommands:\n";
    }
    text.extend(
        level.commands.iter().map(|command| word(command.words.first().unwrap_or(&""), command.help)),
    );
    if std::ptr::eq(level, &CONFIGURE) {
        text += "\nStatements:\n";
        text.extend(
            hafen_crm_language::grammar::WORDS.iter().map(|statement| word(statement.word, statement.help)),
        );
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_help_fits_the_screen() {
        let topics = topics::ALL.iter().map(|topic| (topic.name, topic_text(topic)));
        let commands = ROOT.levels.iter().flat_map(|level| level.commands);
        let commands = commands.map(|command| (command.help, format!("{}\n{}", command.help, command.more)));
        for (name, text) in topics.chain(commands) {
            let wide = text.lines().find(|line| line.chars().count() > 80);
            assert_eq!(wide, None, "{name}");
        }
    }
}
