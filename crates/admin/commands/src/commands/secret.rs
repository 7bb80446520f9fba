//! Reads passwords from a prompt, a file or standard input. On the command line, every user of the host could read them.

use std::io::{BufRead, IsTerminal, Read, Write};
use std::path::Path;

use hafen_cib::secrets::is_secret;
use ratatui::crossterm::event::{self, Event, KeyCode, KeyEvent, KeyEventKind, KeyModifiers};
use ratatui::crossterm::terminal;

use crate::exit::WrongInput;

/// Size limit of a password file.
const FILE_BYTES_MAXIMUM: u64 = 64 << 10;
/// File name that means standard input.
const STANDARD_INPUT: &str = "-";

/// Returns all parameters as `name=value`. A password given by name only is read from a prompt or from the next line of standard
/// input. `files` holds `name=FILE` pairs, whose values are read from those files.
pub(super) fn completed(parameters: &[String], files: &[String]) -> anyhow::Result<Vec<String>> {
    let mut pairs = Vec::new();
    for parameter in parameters {
        match parameter.split_once('=') {
            None if names_password(parameter) => pairs.push(format!("{parameter}={}", asked(parameter)?)),
            Some((name, value)) if names_password(name) && !value.is_empty() => {
                eprintln!(
                    "note: other users of this host could read the command line with its {name}. Give '{name}' without a \
                     value, and you are asked for it."
                );
                pairs.push(parameter.clone());
            }
            _ => pairs.push(parameter.clone()),
        }
    }
    for file in files {
        let (name, path) = file
            .split_once('=')
            .filter(|(name, path)| !name.is_empty() && !path.is_empty())
            .ok_or_else(|| {
            WrongInput(format!(
                "--from-file {file}: write it as NAME=FILE, such as password=/root/ipmi-password"
            ))
        })?;
        pairs.push(format!("{name}={}", read(path)?));
    }
    Ok(pairs)
}

/// Whether the parameter is a password. The path of a script that prints a password is not.
fn names_password(name: &str) -> bool {
    is_secret(name) && !name.ends_with("_script")
}

/// Reads a password file, without its final line ending.
pub(super) fn read(path: &str) -> anyhow::Result<String> {
    let wrong = |why: String| WrongInput(format!("{path}: {why}"));
    let mut bytes = Vec::new();
    let limit = FILE_BYTES_MAXIMUM + 1;
    let read = match path {
        STANDARD_INPUT => std::io::stdin().lock().take(limit).read_to_end(&mut bytes),
        _ => std::fs::File::open(Path::new(path)).and_then(|file| file.take(limit).read_to_end(&mut bytes)),
    };
    read.map_err(|error| wrong(format!("cannot be read: {error}")))?;
    if bytes.len() as u64 > FILE_BYTES_MAXIMUM {
        return Err(wrong(format!("is longer than {FILE_BYTES_MAXIMUM} bytes: it holds no password")).into());
    }
    let text = String::from_utf8(bytes).map_err(|_| wrong("is no text in UTF-8".to_owned()))?;
    let value = without_line_end(&text);
    if value.is_empty() {
        return Err(wrong("is empty: it is to hold a password".to_owned()).into());
    }
    Ok(value.to_owned())
}

fn without_line_end(line: &str) -> &str {
    let line = line.strip_suffix('\n').unwrap_or(line);
    line.strip_suffix('\r').unwrap_or(line)
}

/// Reads a password from the terminal without echo, or else from the next line of standard input.
pub(super) fn entered(name: &str) -> anyhow::Result<String> {
    let input = std::io::stdin();
    Ok(if input.is_terminal() {
        let typed = typed(name);
        eprintln!();
        typed?
    } else {
        let mut line = String::new();
        input.lock().take(FILE_BYTES_MAXIMUM).read_line(&mut line)?;
        without_line_end(&line).to_owned()
    })
}

/// Reads a password like [`entered`], and rejects an empty one.
fn asked(name: &str) -> anyhow::Result<String> {
    let value = entered(name)?;
    if value.is_empty() {
        let text = format!(
            "no {name} was given: type it, or write it as a line to the standard input, or name a file: \
             --from-file {name}=FILE"
        );
        return Err(WrongInput(text).into());
    }
    Ok(value)
}

/// Guard that ends the terminal's raw mode (no echo) on drop.
struct RawModeGuard;

impl Drop for RawModeGuard {
    fn drop(&mut self) {
        // Ignore errors: the terminal may be gone.
        let _ = terminal::disable_raw_mode();
    }
}

fn typed(name: &str) -> anyhow::Result<String> {
    // Turn echo off first, because the user may type as soon as the prompt appears.
    terminal::enable_raw_mode()?;
    let _silent = RawModeGuard;
    eprint!("{name}: ");
    std::io::stderr().flush()?;
    let mut line = String::new();
    loop {
        if let Event::Key(key) = event::read()?
            && key.kind != KeyEventKind::Release
            && take(&mut line, key).map_err(WrongInput)?
        {
            return Ok(line);
        }
    }
}

/// Applies a key to the line. Returns whether the line is complete, or an error if the user cancels.
fn take(line: &mut String, key: KeyEvent) -> Result<bool, String> {
    let control = key.modifiers.contains(KeyModifiers::CONTROL);
    match key.code {
        KeyCode::Enter => return Ok(true),
        // A pasted line feed.
        KeyCode::Char('j') if control => return Ok(true),
        KeyCode::Char('c' | 'd') if control => return Err("nothing was done".to_owned()),
        KeyCode::Char('u') if control => line.clear(),
        KeyCode::Backspace => drop(line.pop()),
        KeyCode::Char(char) if !control => line.push(char),
        _ => {}
    }
    Ok(false)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn texts(words: &[&str]) -> Vec<String> {
        words.iter().map(|word| (*word).to_owned()).collect()
    }

    #[test]
    fn what_stands_there_stays_as_it_is() {
        // A password may begin with any character.
        let given =
            texts(&["ip=10.0.0.1", "password=@home", "passwd=-", "passwd_script=/x", "ip", "passwd_script"]);
        assert_eq!(completed(&given, &[]).expect("complete"), given);
    }

    #[test]
    fn a_file_holds_a_password_with_any_signs() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("password");
        let file = texts(&[&format!("password={}", path.display())]);
        for (content, wanted) in
            [("a,b=\\\n", "a,b=\\"), ("@x \r\n", "@x "), ("zwei\nZeilen", "zwei\nZeilen")]
        {
            std::fs::write(&path, content).expect("written");
            assert_eq!(completed(&[], &file).expect("complete"), [format!("password={wanted}")]);
        }
        for content in [&b"\n"[..], b"\xff", &[b'x'; 70_000]] {
            std::fs::write(&path, content).expect("written");
            completed(&[], &file).expect_err("refused");
        }
        for file in ["password", "=x", "password=", "password=/nonexistent"] {
            completed(&[], &texts(&[file])).expect_err("refused");
        }
    }

    #[test]
    fn keys_make_a_line() {
        let mut line = String::new();
        let mut press = |code, modifiers| {
            take(&mut line, KeyEvent::new(code, modifiers)).map(|done| (done, line.clone()))
        };
        for char in "xé".chars() {
            press(KeyCode::Char(char), KeyModifiers::NONE).expect("taken");
        }
        assert_eq!(press(KeyCode::Backspace, KeyModifiers::NONE), Ok((false, "x".to_owned())));
        press(KeyCode::Char('u'), KeyModifiers::CONTROL).expect("taken");
        press(KeyCode::Char('C'), KeyModifiers::SHIFT).expect("taken");
        press(KeyCode::Char('c'), KeyModifiers::CONTROL).expect_err("given up");
        assert_eq!(press(KeyCode::Enter, KeyModifiers::NONE), Ok((true, "C".to_owned())));
    }
}
