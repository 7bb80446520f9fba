//! Executes the steps of a plan on this host.

use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::time::Duration;

use hafen_site_config::{FileChange, Work, WorkCommand, WorkStep};
use hafen_system::{Host, HostError, clock, disk, services};

use crate::iscsi_records;

const TIMEOUT: Duration = Duration::from_secs(150);

/// Writes or deletes a file. The old content is backed up in the `replaced` folder.
fn write(host: &Host, change: &FileChange) -> Result<(), HostError> {
    // Write through a symlink instead of replacing it.
    let path = std::fs::canonicalize(&change.path)
        .ok()
        .filter(|_| change.after.is_some())
        .unwrap_or_else(|| change.path.clone().into());
    if let Some(old) = disk::read_optional(&path)? {
        let name = format!("{}.{}", change.path.trim_start_matches('/').replace('/', "_"), clock::wall_ms());
        // A full disk must not prevent restoring the old network, so the backup is required only for manual edits.
        let kept = disk::write_whole(&host.paths.replaced_dir().join(name), &old, 0o600);
        kept.or_else(|error| if change.overwrites { Err(error) } else { Ok(()) })?;
    }
    let mode = if change.is_private() {
        0o600
    } else {
        path.metadata().map_or(0o644, |file| file.permissions().mode() & 0o777)
    };
    match &change.after {
        Some(text) => disk::write_whole(&path, text.as_bytes(), mode),
        None => disk::remove(&path),
    }
}

fn run(host: &Host, run: &WorkCommand) -> Result<(), HostError> {
    let words: Vec<&str> = run.words.iter().map(String::as_str).collect();
    let outcome = match run.node_record.as_ref().zip(words.last()) {
        Some(((target, portal), password)) => {
            iscsi_records::set_password(&host.paths, target, *portal, password)
        }
        None => services::output(Path::new(words[0]), &words[1..], TIMEOUT).map(drop),
    };
    outcome.or_else(|error| if run.may_fail { Ok(()) } else { Err(error) })
}

fn one(host: &Host, step: &WorkStep) -> Result<(), HostError> {
    match step {
        WorkStep::File(change) => write(host, change),
        WorkStep::Run(command) => run(host, command),
    }
}

/// Runs steps, and stops at the first failure.
pub(super) fn all(host: &Host, steps: &[WorkStep]) -> Result<(), HostError> {
    steps.iter().try_for_each(|step| one(host, step))
}

/// Runs all steps even after a failure, and returns the first error.
pub(super) fn undo<'a>(host: &Host, steps: impl IntoIterator<Item = &'a WorkStep>) -> Result<(), HostError> {
    steps.into_iter().map(|step| one(host, step)).fold(Ok(()), Result::and)
}

pub(super) fn all_or_nothing(host: &Host, work: &Work) -> Result<(), HostError> {
    all(host, &work.steps).map_err(|error| {
        let hint = undo(host, &work.undo).map_or_else(
            |again| format!("Taking the change back failed too: {again}"),
            |()| "The change was taken back".to_owned(),
        );
        HostError::state(error.to_string(), hint)
    })
}
