//! Runs restic, and turns its failures into types.

use std::fs::File;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use hafen_operations::hypervisor::{BackupError, BackupErrorKind as Kind, Repository};
use hafen_sys::{Capture, CommandHooks, Deadline, Runner, Signal};

use super::Outcome;

const OUTPUT_BYTES_MAXIMUM: usize = 64 << 20;
/// The end of restic's standard error that is searched for a cause.
const ERROR_BYTES_MAXIMUM: u64 = 16 << 10;
const REASON_CHARACTERS_MAXIMUM: usize = 300;
/// The exit status of `env` for a program that it cannot find.
const NOT_FOUND: i32 = 127;
/// The variables that a target may set. Others could make restic run a program, or open another repository.
const VARIABLE_PREFIXES: [&str; 6] =
    ["AWS_", "RESTIC_REST_", "RESTIC_CACERT", "RESTIC_COMPRESSION", "RESTIC_PACK_SIZE", "RESTIC_TLS_"];

/// restic's phrases for each cause, in lower case. Debian 12's has the same exit status for all. The first match counts.
const CAUSES: [(Kind, &[&str]); 8] = [
    (Kind::WrongPassword, &["wrong password"]),
    (
        Kind::TargetFull,
        &["no space left", "quota exceeded", "insufficient storage", "storagefull", "ssh_fx_no_space"],
    ),
    (Kind::Locked, &["already locked"]),
    (
        Kind::Unreachable,
        &[
            "connection refused",
            "no route to host",
            "no such host",
            "i/o timeout",
            "network is unreachable",
            "connection reset",
            "unable to start the sftp session",
            "connection lost",
            "ssh command exited",
            "x509:",
            "stale file handle",
        ],
    ),
    (
        Kind::Denied,
        &[
            "permission denied",
            "access denied",
            "forbidden",
            "unauthorized",
            "(403)",
            "(401)",
            "read-only file system",
            "access key",
            "signature",
        ],
    ),
    (Kind::NoRepository, &["is there a repository at", "repository does not exist"]),
    (
        Kind::Damaged,
        &[
            "contains errors",
            "ciphertext verification failed",
            "invalid data returned",
            "does not match",
            "not found in repository",
            "not found in index",
            "damaged",
            "load(<data",
            "load(<index",
            "readfull(<data",
        ],
    ),
    (Kind::NoSuchBackup, &["no matching id", "multiple ids", "no snapshot found"]),
];

fn advice(kind: Kind) -> (&'static str, &'static str) {
    match kind {
        Kind::WrongPassword => ("the repository's password is wrong", "Give the target the right one"),
        Kind::TargetFull => ("the target is full", "Free space there, or keep fewer backups"),
        Kind::Locked => (
            "another process has locked the repository",
            "Try again later. The lock of a dead host expires after 30 minutes",
        ),
        Kind::Unreachable => {
            ("the target cannot be reached", "Check its address, its server and the network")
        }
        Kind::Denied => ("the target refuses access", "Check its credentials and permissions"),
        Kind::NoRepository => {
            ("the target has no repository", "Check its address, and that its storage is mounted")
        }
        Kind::Damaged => (
            "the repository is damaged",
            "Repair it as restic's manual describes. Then run `hafen backup run --all --full` and `hafen backup verify --read-data`",
        ),
        Kind::NoSuchBackup => ("the repository has no such backup", "See `hafen backup list`"),
        _ => ("restic has failed", "Check the target"),
    }
}

/// Returns the error of a kind, with its details.
pub(super) fn failure(kind: Kind, details: &str) -> BackupError {
    let (cause, next_step) = advice(kind);
    BackupError::new(kind, format!("{cause} ({details}). {next_step}"))
}

/// Returns the cause in restic's standard error, and the line that names it.
fn cause(errors: &str) -> Option<(Kind, &str)> {
    CAUSES.iter().find_map(|(kind, phrases)| {
        let names_it = |line: &&str| phrases.iter().any(|phrase| line.to_lowercase().contains(phrase));
        Some((*kind, errors.lines().find(names_it)?))
    })
}

fn tail(file: &File) -> String {
    let length = file.metadata().map_or(0, |found| found.len());
    let mut bytes = vec![0; length.min(ERROR_BYTES_MAXIMUM) as usize];
    let _ = file.read_exact_at(&mut bytes, length.saturating_sub(ERROR_BYTES_MAXIMUM));
    String::from_utf8_lossy(&bytes).into_owned()
}

/// The settings of one run.
#[derive(Default)]
pub(super) struct Run<'a> {
    /// The working folder. restic enters it by itself: a child that waited for our FUSE mount before its exec could hang for ever.
    pub(super) folder: Option<&'a Path>,
    /// Receives the standard output, which is otherwise returned.
    pub(super) output: Option<Stdio>,
    pub(super) is_cancelled: Option<&'a dyn Fn() -> bool>,
}

/// A repository, and the deadline for all runs on it.
pub(super) struct Restic<'a> {
    repository: &'a Repository,
    cache: PathBuf,
    deadline: Deadline,
}

impl<'a> Restic<'a> {
    pub(super) fn new(repository: &'a Repository, cache: &Path, timeout: Duration) -> Self {
        Self { repository, cache: cache.join("restic"), deadline: Deadline::after(timeout) }
    }

    fn command(&self, folder: Option<&Path>) -> Outcome<Command> {
        let Repository { location, password, environment } = self.repository;
        let is_known = ["/", "sftp:", "s3:", "rest:"].iter().any(|start| location.starts_with(start));
        // ssh would take such a host for an option.
        if !is_known
            || location.starts_with("sftp:")
                && (location[5..].trim_start_matches('/').starts_with('-') || location.contains("@-"))
        {
            return Err(
                "a repository is an absolute path, or an address that begins with sftp:, s3: or rest:"
                    .to_owned()
                    .into(),
            );
        }
        let is_allowed = |name: &str| {
            VARIABLE_PREFIXES.iter().any(|start| name.starts_with(start))
                || name.to_uppercase().ends_with("_PROXY")
        };
        if let Some(name) = environment.keys().find(|name| !is_allowed(name)) {
            return Err(format!(
                "a target cannot set {name}. It can set proxies, and {}",
                VARIABLE_PREFIXES.map(|start| format!("{start}*")).join(", ")
            )
            .into());
        }
        let mut command = Command::new("env");
        command.arg("--chdir").arg(folder.unwrap_or("/".as_ref())).arg("restic");
        command
            .env_clear()
            .envs(std::env::var_os("PATH").map(|path| ("PATH", path)))
            .envs(environment)
            .env("HOME", "/root");
        command
            .env("RESTIC_REPOSITORY", location)
            .env("RESTIC_PASSWORD", password)
            .env("RESTIC_CACHE_DIR", &self.cache);
        // At this signal, it removes its lock.
        command.stdin(Stdio::null()).die_with_parent(Signal::INT);
        Ok(command)
    }

    /// Shortens a line of restic's, and removes the secrets from it.
    fn reason(&self, line: &str) -> String {
        let Repository { location, environment, .. } = self.repository;
        let in_address = location
            .rsplit_once('@')
            .and_then(|(start, _)| start.split_once("://")?.1.split_once(':'))
            .map(|(_, secret)| secret);
        let secrets = environment
            .iter()
            .filter(|(name, _)| ["SECRET", "PASSWORD", "TOKEN"].iter().any(|word| name.contains(word)));
        let secrets =
            secrets.map(|(_, value)| value.as_str()).chain(in_address).filter(|secret| !secret.is_empty());
        let json = serde_json::from_str::<serde_json::Value>(line).unwrap_or_default();
        let line = json["message"].as_str().unwrap_or(line).trim().trim_start_matches("Fatal: ");
        let line = secrets.fold(line.to_owned(), |line, secret| line.replace(secret, "***"));
        line.lines().next().unwrap_or_default().chars().take(REASON_CHARACTERS_MAXIMUM).collect()
    }

    /// Runs restic once, and returns its standard output.
    pub(super) fn run_with(&self, arguments: &[&str], run: Run<'_>) -> Outcome<String> {
        let (mut command, errors) = (self.command(run.folder)?, hafen_sys::memory_file(&[])?);
        command.args(arguments).stderr(errors.try_clone()?);
        let stdout = if run.output.is_some() { Capture::None } else { Capture::Pipe(OUTPUT_BYTES_MAXIMUM) };
        if let Some(output) = run.output {
            command.stdout(output);
        }
        // restic would repeat these for up to 15 minutes.
        let is_hopeless = || matches!(cause(&tail(&errors)), Some((Kind::TargetFull, _)));
        let must_end = || run.is_cancelled.is_some_and(|check| check()) || is_hopeless();
        let finished = Runner { timeout: Some(self.deadline.left()), stdout, ..Runner::default() }
            .run_until(&mut command, &must_end)?;
        let errors = tail(&errors);
        match (finished, cause(&errors)) {
            (Some(finished), _) if finished.stdout.is_truncated => {
                Err(failure(Kind::Other, "it has printed too much"))
            }
            // Debian 12's restic can succeed although it could not remove a snapshot.
            (Some(finished), found)
                if finished.status.success()
                    && (arguments[0] != "forget" || !matches!(found, Some((Kind::Denied, _)))) =>
            {
                Ok(finished.stdout.text)
            }
            (Some(finished), _) if finished.status.code() == Some(NOT_FOUND) => Err(BackupError::new(
                Kind::NoRestic,
                "restic is not installed. Run `apt install restic` on each host",
            )),
            (_, Some((Kind::NoRepository, _))) => {
                Err(failure(Kind::NoRepository, &self.reason(errors.lines().next().unwrap_or_default())))
            }
            (_, Some((kind, line))) => Err(failure(kind, &self.reason(line))),
            (None, None) => Err(failure(Kind::Unreachable, "no answer in time")),
            (Some(finished), None) if finished.status.code().is_none() => {
                Err(super::interrupted("restic was killed"))
            }
            (Some(finished), None) => {
                let line =
                    errors.lines().find(|line| line.starts_with("Fatal")).or(errors.lines().next_back());
                Err(failure(
                    Kind::Other,
                    &line.map_or_else(|| finished.status.to_string(), |line| self.reason(line)),
                ))
            }
        }
    }

    /// Runs a command that only reads. It takes no lock, so it also works on a repository that is full or read-only.
    pub(super) fn read(&self, arguments: &[&str]) -> Outcome<String> {
        self.run_with(&[arguments, &["--no-lock"]].concat(), Run::default())
    }

    /// Runs a command that takes a lock. `restic unlock` removes only stale ones: those of this host's dead processes, and those that
    /// nobody has renewed for 30 minutes.
    pub(super) fn change(
        &self,
        arguments: &[&str],
        folder: Option<&Path>,
        is_cancelled: &dyn Fn() -> bool,
    ) -> Outcome<String> {
        let run = || self.run_with(arguments, Run { folder, output: None, is_cancelled: Some(is_cancelled) });
        let unlock = || self.run_with(&["unlock"], Run::default());
        match run() {
            Err(error) if error.kind == Kind::Locked => unlock().map_err(|_| error).and_then(|_| run()),
            Err(error) if error.kind == Kind::TargetFull || is_cancelled() => {
                // It was killed, and has left its lock.
                let _ = unlock();
                Err(error)
            }
            other => other,
        }
    }

    /// Checks the location and the password. Returns whether the repository was created.
    pub(super) fn open(&self, creates: bool) -> Outcome<bool> {
        match self.read(&["cat", "config"]) {
            Err(error) if creates && error.kind == Kind::NoRepository => {
                self.run_with(&["init"], Run::default()).map(|_| true)
            }
            other => other.map(|_| false),
        }
    }
}
