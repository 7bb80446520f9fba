//! `crm_simulate`: its command line, flow and output. A [`Shell`] does the I/O.

mod arguments;
mod dot;
mod flow;
mod help;
mod injections;
mod out;
mod playing;
mod reading;

pub use arguments::{Arguments, Format, HelpGroup, InfoRequest, Source, UsageError};
pub use flow::{RunOutput, main, run};
pub use injections::Injections;

/// Exit statuses of Pacemaker's tools.
pub mod exit {
    pub const OK: u8 = 0;
    /// The plan could not be executed, or the CIB's schema is unknown.
    pub const ERROR: u8 = 1;
    /// The command line is invalid.
    pub const USAGE: u8 = 64;
    /// There is no CIB, or it is not well-formed.
    pub const DATA_ERROR: u8 = 65;
    /// The graph could not be written.
    pub const IO_ERROR: u8 = 74;
    /// The CIB violates its schema.
    pub const CONFIG: u8 = 78;
    /// There is no running cluster.
    pub const DISCONNECTED: u8 = 102;
    /// A named object does not exist.
    pub const NO_SUCH_OBJECT: u8 = 105;
}

/// Error of reading a CIB.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ReadError {
    /// There is no running cluster.
    Disconnected(String),
    /// The file that replaces the live CIB does not exist.
    Missing(String),
    /// The file, or standard input, could not be read.
    Unreadable(String),
}

/// The I/O that the program needs.
pub trait Shell {
    /// Reads the text of a CIB.
    fn read(&mut self, source: &Source) -> Result<Vec<u8>, ReadError>;

    /// Writes a file.
    ///
    /// # Errors
    ///
    /// The operating system's error message.
    fn write(&mut self, file: &str, content: &str) -> Result<(), String>;

    /// Returns the file that replaces the live CIB, if there is one.
    fn live_file(&mut self) -> Option<String> {
        None
    }

    /// Returns the paths of a directory's `.xml` files, in directory order.
    fn folder(&mut self, folder: &str) -> Vec<String>;

    /// Prints on standard output.
    fn print(&mut self, text: &str);

    /// Prints a line on standard error.
    fn complain(&mut self, line: &str);

    /// Returns the current time, in seconds since 1970.
    fn now(&mut self) -> u64;

    /// Returns the CPU time used so far, in seconds.
    fn processor_seconds(&mut self) -> f64;
}
