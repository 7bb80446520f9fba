//! Secret parameters. Masks their values in agent output, and loads those that are stored in files on the host (`cibsecret`)
//! instead of in the CIB.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use hafen_cib::secrets::{IN_FILE, MASK, is_secret};
use md5::{Digest, Md5};

use crate::outcome::{OcfExitCode, OpStatus, Outcome};
use crate::run::NotStarted;

/// The files of `cibsecret`: a folder for each resource, a file for each parameter, and its MD5 beside it (`.sign`).
pub const SECRETS_FOLDER: &str = "/var/lib/pacemaker/lrm/secrets";
/// Shorter values are not masked, because they would match everywhere.
const LENGTH_MINIMUM: usize = 3;

/// The values to mask.
#[derive(Clone, Debug, Default)]
pub struct Secrets {
    /// Sorted longest first, because one value may contain another.
    values: Vec<String>,
}

impl Secrets {
    /// Collects the secrets among the parameters that an agent gets: those with a secret's name, and all that came from files
    /// (`hidden`).
    #[must_use]
    pub fn of(parameters: &BTreeMap<String, String>, hidden: &BTreeMap<String, String>) -> Self {
        let named = parameters.iter().filter(|(name, _)| is_secret(name) || hidden.contains_key(*name));
        let mut values: Vec<String> = named
            .flat_map(|(_, value)| std::iter::once(value.as_str()).chain(value.lines()))
            .map(str::trim)
            .filter(|value| value.len() >= LENGTH_MINIMUM && !value.starts_with(IN_FILE))
            .map(str::to_owned)
            .collect();
        values.sort_by_key(|value| std::cmp::Reverse(value.len()));
        values.dedup();
        Self { values }
    }

    /// Treats all `values` as secrets, whatever the names of their parameters.
    #[must_use]
    pub fn from_values(values: impl IntoIterator<Item = String>) -> Self {
        let all = (0..).zip(values).map(|(at, value): (usize, String)| (at.to_string(), value)).collect();
        Self::of(&all, &all)
    }

    /// Returns `text` with the secrets masked.
    #[must_use]
    pub fn mask(&self, text: &str) -> String {
        self.values.iter().fold(text.to_owned(), |text, value| text.replace(value.as_str(), MASK))
    }
}

/// Replaces each `lrm://` placeholder with the value from the host's file. Returns the replaced parameters with their
/// placeholders.
///
/// # Errors
///
/// Names the first parameter whose file is missing or does not match its MD5. The others are still replaced.
pub fn reveal(
    folder: &Path,
    resource: &str,
    parameters: &mut BTreeMap<String, String>,
) -> Result<BTreeMap<String, String>, String> {
    let mut hidden = BTreeMap::new();
    let mut failed = None;
    for (name, value) in parameters.iter_mut().filter(|(_, value)| value.as_str() == IN_FILE) {
        match secret(folder, resource, name) {
            Ok(found) => drop(hidden.insert(name.clone(), std::mem::replace(value, found))),
            Err(error) => failed = failed.or(Some(error)),
        }
    }
    failed.map_or(Ok(hidden), Err)
}

/// Loads the secrets from this host's files into `parameters`, and returns the values to mask in the agent's output. A stop runs
/// even if a secret cannot be loaded.
pub(crate) fn prepare(
    folder: &Path,
    resource: &str,
    parameters: &mut BTreeMap<String, String>,
    stops: bool,
) -> Result<Secrets, Box<NotStarted>> {
    let mut hidden = parameters.clone();
    hidden.retain(|_, value| value == IN_FILE);
    if let Err(reason) = reveal(folder, resource, parameters)
        && !stops
    {
        return Err(Outcome::not_run(OcfExitCode::NOT_CONFIGURED, OpStatus::Error, reason).into());
    }
    Ok(Secrets::of(parameters, &hidden))
}

fn secret(folder: &Path, resource: &str, name: &str) -> Result<String, String> {
    let plain = |word: &str| !word.is_empty() && !word.contains('/') && !word.starts_with('.');
    if !plain(resource) || !plain(name) {
        return Err(format!("the secret {name} of {resource} has no valid file name"));
    }
    let path = folder.join(resource).join(name);
    let sign = folder.join(resource).join(format!("{name}.sign"));
    let missing =
        |error: std::io::Error| format!("the secret {name} of {resource} is not on this host: {error}");
    let value = fs::read_to_string(&path).map_err(missing)?;
    let value = value.strip_suffix('\n').unwrap_or(&value).to_owned();
    let wanted = fs::read_to_string(&sign).map_err(missing)?;
    let found: String = Md5::digest(value.as_bytes()).iter().map(|byte| format!("{byte:02x}")).collect();
    if wanted.split_ascii_whitespace().next() != Some(found.as_str()) {
        return Err(format!(
            "the secret {name} of {resource} does not match its MD5 checksum: run cibsecret sync"
        ));
    }
    Ok(value)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parameters(pairs: &[(&str, &str)]) -> BTreeMap<String, String> {
        pairs.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect()
    }

    #[test]
    fn their_values_are_masked_wherever_they_stand() {
        let all =
            parameters(&[("passwd", "geheim"), ("password", "geheimer"), ("ip", "10.0.0.1"), ("pin", "1")]);
        let secrets = Secrets::of(&all, &BTreeMap::new());
        assert_eq!(
            secrets.mask("login root/geheim at 10.0.0.1: geheimer 1"),
            "login root/****** at 10.0.0.1: ****** 1"
        );
    }

    #[test]
    fn values_come_from_files_of_the_host() {
        let folder = tempfile::tempdir().expect("a folder");
        let own = folder.path().join("a");
        fs::create_dir(&own).expect("made");
        fs::write(own.join("user"), "geheim\n").expect("written");
        fs::write(own.join("user.sign"), "e8636ea013e682faf61f56ce1cb1ab5c\n").expect("written");
        let mut all = parameters(&[("user", "lrm://"), ("ip", "x")]);
        let hidden = reveal(folder.path(), "a", &mut all).expect("it is there");
        assert_eq!(all, parameters(&[("user", "geheim"), ("ip", "x")]));
        assert_eq!(Secrets::of(&all, &hidden).mask("geheim x"), "****** x");
        let mut all = parameters(&[("user", "lrm://"), ("missing", "lrm://")]);
        let Ok(secrets) = prepare(folder.path(), "a", &mut all, true) else {
            panic!("a stop needs no secret")
        };
        assert_eq!(secrets.mask("geheim"), "******", "a missing file does not unmask the others");
        fs::write(own.join("user.sign"), "e8636ea013e682faf61f56ce1cb1ab5d").expect("written");
        let mut all = parameters(&[("user", "lrm://")]);
        assert!(reveal(folder.path(), "a", &mut all).expect_err("another").contains("MD5"));
        assert!(reveal(folder.path(), "../a", &mut all).is_err());
    }
}
