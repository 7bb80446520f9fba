//! Printing to standard output that tolerates a closed pipe.

use std::fmt::Arguments;
use std::io::{ErrorKind, Write};

/// Like `print!`, but ignores a closed pipe (`hafen check | head`). The command runs to its end, and its exit status stays
/// correct.
#[macro_export]
macro_rules! out {
    ($($what:tt)*) => { $crate::print::out(format_args!($($what)*)) };
}

/// Like `println!`, but ignores a closed pipe as [`out`] does.
#[macro_export]
macro_rules! outln {
    () => { $crate::print::out(format_args!("\n")) };
    ($($what:tt)*) => { $crate::print::out(format_args!("{}\n", format_args!($($what)*))) };
}

/// `EX_SOFTWARE` of `sysexits.h`: an internal error.
const SOFTWARE: i32 = 70;

/// Writes to standard output. Exits the program on any error except a closed pipe.
pub fn out(what: Arguments<'_>) {
    let mut stdout = std::io::stdout().lock();
    match stdout.write_fmt(what).and_then(|()| stdout.flush()) {
        Ok(()) => {}
        Err(error) if error.kind() == ErrorKind::BrokenPipe => {}
        Err(error) => {
            eprintln!("hafen: standard output takes nothing: {error}");
            std::process::exit(SOFTWARE);
        }
    }
}
