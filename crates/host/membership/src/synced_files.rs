//! Files that are synchronised across all hosts ("agreed files"): keys, corosync.conf, VM definitions, and files that the user
//! adds.
//!
//! Each host records the digest that each file had when all hosts last had the same content (`agreed-files.json`). A copy that
//! still matches this digest may be replaced by a newer one. A copy that has changed since is a conflict, and is replaced only if
//! the user asks for it. Replaced files are backed up.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::{Component, Path, PathBuf};

use hafen_peer::pki;
use hafen_peer::released_texts::NOT_SYNCED;
use hafen_peer::request::{FileContent, FileState};
use hafen_system::{Code, Host, HostError, disk};

use crate::{change, pending};

/// Patterns of the files that are always synchronised.
pub const PATTERNS: [&str; 6] = [
    "/etc/corosync/authkey",
    "/etc/corosync/corosync.conf",
    "/etc/hafen/files.conf",
    "/etc/hafen/pki/ca-key.pem",
    "/etc/hafen/pki/ca.pem",
    "/etc/xen/vm/*",
];
/// Limit of user patterns, in addition to [`PATTERNS`].
pub const PATTERNS_MAXIMUM: usize = 256;
/// Limit of synchronised files on a host.
pub const FILES_MAXIMUM: usize = 2000;
/// Host-specific files, which must never be synchronised.
const OWN: [&str; 7] = [
    "/etc/hafen/pki/host.pem",
    "/etc/hafen/pki/host-key.pem",
    "/etc/hafen/pki/renewal.json",
    "/etc/hafen/daemon.json",
    "/etc/hostname",
    "/etc/machine-id",
    "/etc/fstab",
];
/// Directories that must not contain a synchronised file.
const NOWHERE: [&str; 7] =
    ["/proc", "/sys", "/dev", "/run", "/var/lib/hafen", "/etc/hafen/pending", "/etc/hafen/staging"];
/// Files whose content is never shown.
const SECRETS: [&str; 2] = ["/etc/corosync/authkey", "/etc/hafen/pki/ca-key.pem"];

/// Whether the content of a file must not be shown.
pub fn is_secret(host: &Host, path: &str) -> bool {
    let resolved = ResolvedPath::of(&host.paths.at(path));
    SECRETS.iter().any(|secret| resolved.may_be(&ResolvedPath::of(&host.paths.at(secret))))
}

/// Validates a pattern and returns its stored form: an absolute path without `//` and `/./`, whose last component may contain
/// `*`.
///
/// # Errors
/// If the pattern is malformed, or matches host-specific files.
pub fn check_pattern(pattern: &str) -> Result<String, HostError> {
    let path = Path::new(pattern);
    let plain = |part: Component<'_>| matches!(part, Component::RootDir | Component::Normal(_));
    if !path.is_absolute() || !path.components().all(plain) || pattern.contains(['\n', '\0']) {
        return Err(wrong(pattern, "it is no plain absolute path"));
    }
    let folder = path.parent().ok_or_else(|| wrong(pattern, "it is a folder"))?;
    if pattern.ends_with('/') || folder.to_string_lossy().contains('*') {
        return Err(wrong(pattern, "only the last part of the path may have a *"));
    }
    if NOWHERE.iter().any(|folder| path.starts_with(folder)) {
        return Err(wrong(pattern, OF_ONE_HOST));
    }
    let normal = normal(pattern);
    if OWN.iter().any(|own| matches(&normal, own)) {
        return Err(wrong(pattern, BY_NATURE));
    }
    Ok(normal)
}

/// Removes `//` and `/./` from a path. Synchronised files are named in this form.
pub fn normal(path: &str) -> String {
    Path::new(path).components().collect::<PathBuf>().to_string_lossy().into_owned()
}

const OF_ONE_HOST: &str = "files there belong to one host";
const BY_NATURE: &str = "it differs from host to host by its nature";

fn wrong(pattern: &str, why: &str) -> HostError {
    let hint = "Give an absolute path such as /etc/xen/vm/web or /etc/multipath/*.conf";
    HostError::input(format!("'{pattern}' cannot be an agreed file: {why}"), hint)
}

/// A resolved path, used to recognise a file behind symbolic and hard links.
struct ResolvedPath {
    path: PathBuf,
    /// Device and inode, if the file exists.
    file: Option<(u64, u64)>,
}

impl ResolvedPath {
    fn of(path: &Path) -> Self {
        let through_folder = || Some(fs::canonicalize(path.parent()?).ok()?.join(path.file_name()?));
        let real = fs::canonicalize(path).ok().or_else(through_folder).unwrap_or_else(|| path.to_owned());
        let file = fs::metadata(path).ok().map(|found| (found.dev(), found.ino()));
        Self { path: real, file }
    }

    /// Whether this path, whose last component may contain `*`, can refer to `other`.
    fn may_be(&self, other: &Self) -> bool {
        let name = |path: &Path| path.file_name().unwrap_or_default().to_string_lossy().into_owned();
        let same_name =
            self.path.parent() == other.path.parent() && matches_name(&name(&self.path), &name(&other.path));
        same_name || (self.file.is_some() && self.file == other.file)
    }
}

/// Rejects a path or pattern that resolves to a host-specific file or directory, so that a symbolic or hard link cannot bypass
/// the exclusions.
fn must_not_lead_to_own(host: &Host, path: &str) -> Result<(), HostError> {
    let resolved = ResolvedPath::of(&host.paths.at(path));
    if NOWHERE.iter().any(|folder| resolved.path.starts_with(ResolvedPath::of(&host.paths.at(folder)).path)) {
        return Err(wrong(path, OF_ONE_HOST));
    }
    let pki = host.pki_dir()?;
    let keys = [pki::HOST_FILE, pki::HOST_KEY_FILE, pki::RENEWAL_FILE].map(|name| pki.join(name));
    let mut own = OWN.iter().map(|own| host.paths.at(own)).chain(keys);
    if own.any(|own| resolved.may_be(&ResolvedPath::of(&own))) {
        return Err(wrong(path, BY_NATURE));
    }
    Ok(())
}

/// Whether `path` matches `pattern`.
fn matches(pattern: &str, path: &str) -> bool {
    let (Some((folder, last)), Some((own_folder, name))) = (pattern.rsplit_once('/'), path.rsplit_once('/'))
    else {
        return false;
    };
    folder == own_folder && matches_name(last, name)
}

/// Matches a file name against a pattern in which `*` matches any number of characters.
fn matches_name(pattern: &str, name: &str) -> bool {
    let mut parts = pattern.split('*');
    let Some(mut rest) = name.strip_prefix(parts.next().unwrap_or_default()) else { return false };
    let parts: Vec<&str> = parts.collect();
    let Some((last, middle)) = parts.split_last() else { return rest.is_empty() };
    for part in middle {
        let Some(index) = rest.find(part) else { return false };
        rest = &rest[index + part.len()..];
    }
    rest.ends_with(last)
}

/// Returns the patterns that users have added.
///
/// # Errors
/// If the file of patterns is invalid.
pub fn patterns(host: &Host) -> Result<Vec<String>, HostError> {
    let mut patterns = Vec::new();
    for line in lines(host)? {
        let pattern = check_pattern(&line)?;
        must_not_lead_to_own(host, &pattern)?;
        patterns.push(pattern);
    }
    if patterns.len() > PATTERNS_MAXIMUM {
        let path = host.paths.agreed_patterns();
        return Err(HostError::state(
            format!("{} has more than {PATTERNS_MAXIMUM} lines", path.display()),
            "Shorten it",
        ));
    }
    Ok(patterns)
}

/// Returns the patterns as written, without validation.
fn lines(host: &Host) -> Result<Vec<String>, HostError> {
    let text = disk::read_text_optional(&host.paths.agreed_patterns())?.unwrap_or_default();
    let lines = text.lines().map(str::trim).filter(|line| !line.is_empty() && !line.starts_with('#'));
    Ok(lines.map(str::to_owned).collect())
}

/// Adds a pattern. Returns whether it is new.
///
/// # Errors
/// If the pattern is invalid.
pub fn add_pattern(host: &Host, pattern: &str) -> Result<bool, HostError> {
    let pattern = check_pattern(pattern)?;
    must_not_lead_to_own(host, &pattern)?;
    let mut all = patterns(host)?;
    if all.contains(&pattern) || PATTERNS.contains(&pattern.as_str()) {
        return Ok(false);
    }
    all.push(pattern);
    write_patterns(host, &all)?;
    Ok(true)
}

/// Removes a pattern, but not its files. Returns whether it was present.
///
/// # Errors
/// If it is one of the built-in [`PATTERNS`].
pub fn remove_pattern(host: &Host, pattern: &str) -> Result<bool, HostError> {
    if PATTERNS.contains(&normal(pattern).as_str()) {
        return Err(HostError::input(format!("'{pattern}' is always the same on all hosts"), ""));
    }
    // Read the lines unvalidated, so that an invalid one can be removed too.
    let mut all = lines(host)?;
    let before = all.len();
    all.retain(|own| own != pattern && normal(own) != normal(pattern));
    if all.len() < before {
        write_patterns(host, &all)?;
    }
    Ok(all.len() < before)
}

fn write_patterns(host: &Host, all: &[String]) -> Result<(), HostError> {
    let mut text =
        "# Files that are the same on all hosts, beside Hafen's own; see 'hafen files'.\n".to_owned();
    for pattern in all {
        text.push_str(pattern);
        text.push('\n');
    }
    disk::write_whole(&host.paths.agreed_patterns(), text.as_bytes(), 0o644)
}

/// Lists this host's synchronised files, including recorded ones that have been deleted.
///
/// # Errors
/// If a file cannot be read, or there are too many.
pub fn list(host: &Host) -> Result<Vec<FileState>, HostError> {
    let record = record(host)?;
    let own = patterns(host)?;
    let all: Vec<&str> = PATTERNS.into_iter().chain(own.iter().map(String::as_str)).collect();
    let mut paths: BTreeSet<String> = BTreeSet::new();
    for pattern in &all {
        paths.extend(existing(host, pattern)?);
    }
    paths.extend(record.keys().filter(|path| all.iter().any(|pattern| matches(pattern, path))).cloned());
    if paths.len() > FILES_MAXIMUM {
        return Err(HostError::state(
            format!("{} has more than {FILES_MAXIMUM} agreed files", host.name),
            "Narrow the patterns with 'hafen files forget PATTERN'",
        ));
    }
    paths
        .into_iter()
        .map(|path| {
            let digest = disk::read_optional(&host.paths.at(&path))?.map(|bytes| disk::sha256_hex(&bytes));
            Ok(FileState { digest, agreed: record.get(&path).cloned(), path })
        })
        .collect()
}

fn existing(host: &Host, pattern: &str) -> Result<Vec<String>, HostError> {
    let Some((folder, last)) = pattern.rsplit_once('/') else { return Ok(Vec::new()) };
    if !last.contains('*') {
        return Ok(if host.paths.at(pattern).is_file() { vec![pattern.to_owned()] } else { Vec::new() });
    }
    let full_path = host.paths.at(folder);
    let entries = match fs::read_dir(&full_path) {
        Ok(entries) => entries,
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(Vec::new()),
        Err(error) => return Err(HostError::system("list", &full_path)(error)),
    };
    let mut found = Vec::new();
    for entry in entries.flatten() {
        let Ok(name) = entry.file_name().into_string() else { continue };
        let partial = name.ends_with(disk::PARTIAL_SUFFIX) || name.starts_with('.');
        let path = format!("{folder}/{name}");
        if !partial
            && matches_name(last, &name)
            && entry.path().is_file()
            && must_not_lead_to_own(host, &path).is_ok()
        {
            found.push(path);
        }
    }
    Ok(found)
}

fn must_be_agreed(host: &Host, path: &str) -> Result<(), HostError> {
    let own = patterns(host)?;
    let known =
        PATTERNS.into_iter().chain(own.iter().map(String::as_str)).any(|pattern| matches(pattern, path));
    if known {
        return must_not_lead_to_own(host, path);
    }
    Err(HostError::input(
        format!("{path} {NOT_SYNCED} {}", host.name),
        format!("Add it with 'hafen files add {path}'"),
    )
    .with_code(Code::NotSynced))
}

/// Reads a synchronised file. Returns `None` if it does not exist.
///
/// # Errors
/// If the file is not synchronised, or cannot be read.
pub fn fetch(host: &Host, path: &str) -> Result<Option<FileContent>, HostError> {
    must_be_agreed(host, path)?;
    let full_path = host.paths.at(path);
    let Some(bytes) = disk::read_optional(&full_path)? else { return Ok(None) };
    let metadata = fs::metadata(&full_path).map_err(HostError::system("inspect", &full_path))?;
    Ok(Some(FileContent::new(&bytes, metadata.permissions().mode() & 0o7777)))
}

/// Replaces a synchronised file if its digest is still `expected`, or deletes it if `content` is `None`. The old content is
/// backed up.
///
/// # Errors
/// If the file is not synchronised, or has changed in the meantime.
pub fn put(
    host: &Host,
    path: &str,
    content: Option<&FileContent>,
    expected: Option<&str>,
) -> Result<(), HostError> {
    must_be_agreed(host, path)?;
    let full_path = host.paths.at(path);
    let before = disk::read_optional(&full_path)?;
    let digest = before.as_deref().map(disk::sha256_hex);
    if digest.as_deref() != expected {
        let wanted = content.and_then(FileContent::bytes).map(|bytes| disk::sha256_hex(&bytes));
        if digest.is_some() && digest == wanted {
            // The content is already there: a request of an earlier, killed command was still being executed.
            return Ok(());
        }
        return Err(HostError::conflict(
            format!("{path} was changed on {} meanwhile", host.name),
            "See what differs with 'hafen files diff', then try again",
        ));
    }
    if let (change::PATH, Some(bytes)) = (path, content.and_then(FileContent::bytes)) {
        change::test(host, &bytes)?;
    }
    if let Some(before) = before {
        let kept = pending::replaced(&host.paths, "files")?.join(path.trim_start_matches('/'));
        disk::write_whole(&kept, &before, 0o600)?;
    }
    match content {
        None => disk::remove(&full_path),
        Some(content) => {
            let bytes = content.bytes().ok_or_else(|| {
                HostError::unreachable(format!("{path} was damaged on its way"), "Try again")
            })?;
            disk::write_whole(&full_path, &bytes, content.mode & 0o777)
        }
    }
}

fn record(host: &Host) -> Result<BTreeMap<String, String>, HostError> {
    let path = host.paths.agreed_record();
    let Some(bytes) = disk::read_optional(&path)? else { return Ok(BTreeMap::new()) };
    // Treat a corrupt record as empty. Every difference is then a conflict, so nothing is overwritten unless the user asks.
    Ok(serde_json::from_slice(&bytes).unwrap_or_default())
}

/// Whether `content` is what all hosts last had in common for this file.
pub(crate) fn is_agreed(host: &Host, path: &str, content: &[u8]) -> bool {
    record(host).is_ok_and(|record| record.get(path) == Some(&disk::sha256_hex(content)))
}

/// Records that all hosts have these files with these digests.
pub fn agree_here(host: &Host, digests: &BTreeMap<String, String>) -> Result<(), HostError> {
    let mut all = record(host)?;
    let before = all.clone();
    all.extend(digests.clone());
    if all == before {
        return Ok(());
    }
    disk::write_whole(&host.paths.agreed_record(), &serde_json::to_vec(&all).unwrap_or_default(), 0o600)
}
