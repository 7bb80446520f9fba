//! Reads the token of `hafen join` from a file, standard input or the terminal. On the command line, every user of the host could
//! read it.

use std::io::{BufRead, IsTerminal, Read, Write};
use std::path::Path;

use rustix::termios::{LocalModes, OptionalActions, Termios, tcgetattr, tcsetattr};

use crate::exit::WrongInput;

/// Limit of bytes that are read for a token.
const BYTES_MAXIMUM: u64 = 4096;

/// Returns the token from the command line, or from a file (`-` is standard input). Without either, prompts for it.
pub(super) fn given(token: Option<String>, file: Option<&Path>) -> anyhow::Result<String> {
    let text = match (token, file) {
        (Some(token), _) => return Ok(token),
        (None, Some(file)) if file == Path::new("-") => read(std::io::stdin().lock(), "the standard input")?,
        (None, Some(file)) => {
            let name = file.display().to_string();
            let opened = std::fs::File::open(file).map_err(|error| WrongInput(format!("{name}: {error}")))?;
            read(opened, &name)?
        }
        (None, None) => asked()?,
    };
    if text.trim().is_empty() {
        let hint =
            "no token was given: type it, or name a file with --token-file FILE (- is the standard input)";
        return Err(WrongInput(hint.to_owned()).into());
    }
    Ok(text)
}

fn read(from: impl Read, name: &str) -> anyhow::Result<String> {
    let mut text = String::new();
    let read = from.take(BYTES_MAXIMUM).read_to_string(&mut text);
    read.map_err(|error| WrongInput(format!("{name} holds no token: {error}")))?;
    Ok(text)
}

/// Reads a line from the terminal without echo, or else from standard input.
fn asked() -> anyhow::Result<String> {
    let input = std::io::stdin();
    let mut line = String::new();
    if !input.is_terminal() {
        input.lock().take(BYTES_MAXIMUM).read_line(&mut line)?;
        return Ok(line);
    }
    let silent = EchoGuard::begin();
    eprint!("Token (as 'hafen init' or 'hafen token' printed it): ");
    std::io::stderr().flush()?;
    let typed = input.lock().take(BYTES_MAXIMUM).read_line(&mut line);
    drop(silent);
    eprintln!();
    typed?;
    Ok(line)
}

/// Guard that turns the terminal's echo off until it is dropped.
struct EchoGuard(Option<Termios>);

impl EchoGuard {
    fn begin() -> Self {
        let before = tcgetattr(std::io::stdin()).ok();
        if let Some(mut modes) = before.clone() {
            modes.local_modes.remove(LocalModes::ECHO);
            let _ = tcsetattr(std::io::stdin(), OptionalActions::Flush, &modes);
        }
        Self(before)
    }
}

impl Drop for EchoGuard {
    fn drop(&mut self) {
        if let Some(before) = &self.0 {
            let _ = tcsetattr(std::io::stdin(), OptionalActions::Now, before);
        }
    }
}
