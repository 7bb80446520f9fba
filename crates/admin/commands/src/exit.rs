//! Maps errors to the exit statuses of `sysexits.h`, so that scripts can react to them.

use std::process::ExitCode;

use hafen_api::ErrorCode;
use hafen_api::tasks::FailureCause;
use hafen_client::ClientError;
use hafen_operations::Failure;
use hafen_system::{FailureClass, HostError};

use crate::hand_over::NotInstalled;

/// The table that `hafen --help` ends with.
pub(crate) const TABLE: &str = "\
Exit statuses:
  0   done
  1   a scenario or check failed, or a task was cancelled
  64  the command line is wrong
  65  the input (a CIB, a date, a name) is wrong
  66  an input file cannot be read
  69  no daemon or lab answers
  70  an error within hafen, or a task failed for another reason
  75  refused or unfinished for now (no quorum, no answer in time): try again
  77  not permitted";

const CANCELLED: u8 = 1;
const USAGE: u8 = 64;
const DATA: u8 = 65;
const NO_INPUT: u8 = 66;
pub const UNAVAILABLE: u8 = 69;
pub(crate) const SOFTWARE: u8 = 70;
const TEMPORARY: u8 = 75;
const NO_PERMISSION: u8 = 77;

/// Invalid user input. The exit status is 65, and the text explains what to do.
#[derive(Debug)]
pub struct WrongInput(pub String);

impl std::fmt::Display for WrongInput {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str(&self.0)
    }
}

impl std::error::Error for WrongInput {}

/// The error of another process of `hafen`, with its exit status.
#[derive(Debug)]
pub(crate) struct RecordedError(pub(crate) String, pub(crate) u8);

impl std::fmt::Display for RecordedError {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str(&self.0)
    }
}

impl std::error::Error for RecordedError {}

/// Error for a host that belongs to no cluster.
#[derive(Debug)]
pub(crate) struct NoCluster;

impl std::fmt::Display for NoCluster {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        if hafen_system::surroundings::pacemaker_runs(&hafen_system::Paths::default()) {
            return formatter
                .write_str("This host runs Pacemaker, not Hafen. See `hafen switch-over --help`.");
        }
        formatter.write_str(
            "This host is in no cluster. Begin one with `hafen init`, or join one with `hafen join HOST --token TOKEN`.",
        )
    }
}

impl std::error::Error for NoCluster {}

/// Error for a host on which the named setup command has not finished.
#[derive(Debug)]
pub(crate) struct Interrupted(pub(crate) String);

impl std::fmt::Display for Interrupted {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let command = &self.0;
        write!(
            formatter,
            "`{command}` has not ended on this host. If it was interrupted, run it again: it goes on from there."
        )
    }
}

impl std::error::Error for Interrupted {}

/// Prints an error, if there is one, and chooses the exit status.
pub fn report(outcome: anyhow::Result<ExitCode>) -> ExitCode {
    report_with(outcome, |_| None)
}

/// Chooses the exit status for errors that this library does not know.
pub type StatusOf = fn(&(dyn std::error::Error + 'static)) -> Option<u8>;

/// Like [`report`], for a program with errors of its own.
pub fn report_with(outcome: anyhow::Result<ExitCode>, own_status: StatusOf) -> ExitCode {
    match outcome {
        Ok(code) => code,
        Err(error) if is_broken_pipe(&error) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("hafen: {}", hafen_cib::text::printable(&error_text(&error)));
            ExitCode::from(status_of(&error, own_status))
        }
    }
}

/// Joins an error with its causes. A cause that the text contains already is not repeated.
pub(crate) fn error_text(error: &anyhow::Error) -> String {
    let mut text = error.to_string();
    for cause in error.chain().skip(1).map(ToString::to_string) {
        if !text.contains(&cause) {
            text = format!("{text}: {cause}");
        }
    }
    text
}

/// Prints clap's message for an invalid command line, and returns the usage status. Requested help is not an error.
pub fn usage(error: &clap::Error) -> ExitCode {
    let _ = error.print();
    if error.use_stderr() { ExitCode::from(USAGE) } else { ExitCode::SUCCESS }
}

/// Passes on the exit status of an agent or a child process.
pub fn status(code: i32) -> ExitCode {
    ExitCode::from(u8::try_from(code).unwrap_or(1))
}

/// Whether the reader of the output has closed the pipe, as in `hafen events | head`.
fn is_broken_pipe(error: &anyhow::Error) -> bool {
    let cause = error.downcast_ref::<std::io::Error>();
    cause.is_some_and(|cause| cause.kind() == std::io::ErrorKind::BrokenPipe)
}

pub(crate) fn status_of(error: &anyhow::Error, own_status: StatusOf) -> u8 {
    for cause in error.chain() {
        if let Some(status) = own_status(cause) {
            return status;
        }
        if let Some(RecordedError(_, status)) = cause.downcast_ref() {
            return *status;
        }
        if cause.is::<WrongInput>() {
            return DATA;
        }
        if cause.is::<NoCluster>() || cause.is::<Interrupted>() || cause.is::<NotInstalled>() {
            return UNAVAILABLE;
        }
        if let Some(error) = cause.downcast_ref::<ClientError>() {
            return of_client(error);
        }
        match cause.downcast_ref::<Failure>() {
            Some(Failure::Daemon(error)) => return of_client(error),
            Some(Failure::Task { cause, .. }) => return of_task(*cause),
            Some(Failure::NotPermitted) => return NO_PERMISSION,
            Some(Failure::Overtaken | Failure::Silent(_)) => return TEMPORARY,
            // The operating system's error is next in the chain.
            Some(Failure::File { .. }) | None => {}
            Some(_) => return DATA,
        }
        if let Some(error) = cause.downcast_ref::<HostError>() {
            match error.kind() {
                FailureClass::Input => return DATA,
                FailureClass::Unreachable => return UNAVAILABLE,
                FailureClass::State | FailureClass::Conflict => return TEMPORARY,
                // The operating system's error is next in the chain.
                FailureClass::System => {}
            }
        }
        if let Some(error) = cause.downcast_ref::<std::io::Error>() {
            return match error.kind() {
                std::io::ErrorKind::PermissionDenied => NO_PERMISSION,
                std::io::ErrorKind::NotFound => NO_INPUT,
                _ => SOFTWARE,
            };
        }
    }
    SOFTWARE
}

fn of_task(cause: FailureCause) -> u8 {
    match cause {
        FailureCause::Invalid | FailureCause::NotFound => DATA,
        FailureCause::Conflict | FailureCause::Unavailable => TEMPORARY,
        FailureCause::Permission => NO_PERMISSION,
        FailureCause::Cancelled => CANCELLED,
        FailureCause::Other => SOFTWARE,
    }
}

pub fn of_client(error: &ClientError) -> u8 {
    match error.kind() {
        ErrorCode::NoDaemon => match error {
            ClientError::Connect { source, .. } if source.kind() == std::io::ErrorKind::PermissionDenied => {
                NO_PERMISSION
            }
            _ => UNAVAILABLE,
        },
        ErrorCode::NoQuorum
        | ErrorCode::Busy
        | ErrorCode::Timeout
        | ErrorCode::NoCoordinator
        | ErrorCode::UnknownOutcome => TEMPORARY,
        ErrorCode::Permission => NO_PERMISSION,
        ErrorCode::Invalid | ErrorCode::NotFound | ErrorCode::Exists | ErrorCode::Present => DATA,
        _ => SOFTWARE,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cancelled_task_is_not_an_internal_error() {
        let status = |cause| status_of(&Failure::Task { cause, message: String::new() }.into(), |_| None);
        assert_eq!([FailureCause::Cancelled, FailureCause::Other].map(status), [1, 70]);
    }

    #[test]
    fn a_cause_is_printed_once() {
        let path = "/run/hafen/daemon.sock".into();
        let source = std::io::Error::from(std::io::ErrorKind::ConnectionRefused);
        let error = anyhow::Error::from(ClientError::Connect { path, source });
        assert_eq!(error_text(&error).matches("connection refused").count(), 1, "{}", error_text(&error));
        assert_eq!(error_text(&anyhow::anyhow!("inner").context("outer")), "outer: inner");
    }
}
