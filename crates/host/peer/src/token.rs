//! Join tokens: short-lived, valid for one host, and with the CA fingerprint by which the joining host verifies the cluster.
//!
//! The issuer stores only the SHA-256 of a token's secret. A token is bound to the first host that uses it successfully. Only
//! that host may use it again, for example after an interruption.

use std::path::{Path, PathBuf};
use std::str::FromStr;
use std::{fmt, fs};

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use hafen_system::{HostError, disk};
use serde::{Deserialize, Serialize};

/// Default lifetime of a token (one hour).
pub const LIFETIME_SECONDS_DEFAULT: u64 = 3600;
/// Limit of a token's lifetime (one week).
pub const LIFETIME_SECONDS_MAXIMUM: u64 = 7 * 24 * 3600;
/// Limit of tokens that a host stores, including those that expired less than a day ago.
pub const TOKENS_MAXIMUM: usize = 64;

const PREFIX: &str = "hafen1-";
const CHECK_BYTES: usize = 4;
const BYTES: usize = 4 + 8 + 16 + 32 + CHECK_BYTES;

/// A token, as the user copies it to the joining host.
#[derive(Clone, PartialEq, Eq)]
pub struct Token {
    /// The issuer's node ID.
    pub issuer: u32,
    /// The expiry time, in seconds since the Unix epoch, by the issuer's clock.
    pub expires: u64,
    /// The random secret that authenticates the joining host.
    pub secret: [u8; 16],
    /// The SHA-256 of the cluster's CA certificate.
    pub fingerprint: [u8; 32],
}

impl fmt::Debug for Token {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "Token {{ issuer: {}, expires: {} }}", self.issuer, self.expires)
    }
}

impl fmt::Display for Token {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut bytes = self.body();
        let check = ring::digest::digest(&ring::digest::SHA256, &bytes);
        bytes.extend_from_slice(&check.as_ref()[..CHECK_BYTES]);
        write!(formatter, "{PREFIX}{}", URL_SAFE_NO_PAD.encode(bytes))
    }
}

impl FromStr for Token {
    type Err = HostError;

    fn from_str(text: &str) -> Result<Self, HostError> {
        let wrong = |what: &str| {
            HostError::input(
                format!("the token {what}"),
                "Copy the whole line that 'hafen init' or 'hafen token' printed",
            )
        };
        let text = text.trim();
        let coded = text.strip_prefix(PREFIX).ok_or_else(|| wrong("does not begin with 'hafen1-'"))?;
        let bytes = URL_SAFE_NO_PAD.decode(coded).map_err(|_| wrong("is not whole or was mistyped"))?;
        let bytes: [u8; BYTES] = bytes.try_into().map_err(|_| wrong("is not whole"))?;
        let (body, check) = bytes.split_at(BYTES - CHECK_BYTES);
        if ring::digest::digest(&ring::digest::SHA256, body).as_ref()[..CHECK_BYTES] != *check {
            return Err(wrong("was mistyped"));
        }
        let mut token = Self { issuer: 0, expires: 0, secret: [0; 16], fingerprint: [0; 32] };
        let mut number = [0; 4];
        number.copy_from_slice(&body[..4]);
        token.issuer = u32::from_be_bytes(number);
        let mut expires = [0; 8];
        expires.copy_from_slice(&body[4..12]);
        token.expires = u64::from_be_bytes(expires);
        token.secret.copy_from_slice(&body[12..28]);
        token.fingerprint.copy_from_slice(&body[28..60]);
        Ok(token)
    }
}

impl Token {
    fn body(&self) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(BYTES);
        bytes.extend_from_slice(&self.issuer.to_be_bytes());
        bytes.extend_from_slice(&self.expires.to_be_bytes());
        bytes.extend_from_slice(&self.secret);
        bytes.extend_from_slice(&self.fingerprint);
        bytes
    }

    /// Returns the secret in hex. The joining host sends it, and the issuer finds the token by its digest.
    pub fn secret_hex(&self) -> String {
        self.secret.iter().map(|byte| format!("{byte:02x}")).collect()
    }
}

/// The issuer's record of a token.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Record {
    expires: u64,
    /// The SHA-256 of the `certificate_request` of the host that the token is bound to.
    key_digest: Option<String>,
    /// That host's name.
    used_by: Option<String>,
    /// The node ID assigned to that host.
    id: Option<u32>,
    /// Whether that host was added to the cluster's configuration, or removed before its join completed.
    done: bool,
    /// Whether the token admits only a remote node.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    remote_only: bool,
}

/// The tokens that this host has issued, one file each.
#[derive(Debug, Clone)]
pub struct TokenStore {
    folder: PathBuf,
}

/// A token that has passed validation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Admission {
    /// The node ID that was assigned earlier, if the host is retrying.
    pub id: Option<u32>,
    /// Whether the host was already added to the cluster's configuration, or removed before its join completed.
    pub done: bool,
    /// Whether the token admits only a remote node, which gets none of the cluster's keys.
    pub remote_only: bool,
    digest: String,
}

impl TokenStore {
    pub fn new(folder: impl Into<PathBuf>) -> Self {
        Self { folder: folder.into() }
    }

    /// Issues a token.
    ///
    /// # Errors
    ///
    /// The token cannot be stored, or the limit is reached.
    pub fn create(
        &self,
        issuer: u32,
        fingerprint: [u8; 32],
        now: u64,
        lifetime_seconds: u64,
    ) -> Result<Token, HostError> {
        self.clean(now)?;
        if self.entries()?.len() >= TOKENS_MAXIMUM {
            return Err(HostError::state(
                format!("{TOKENS_MAXIMUM} tokens of this host are valid, or have expired within a day"),
                format!("Wait, or delete files of {}", self.folder.display()),
            ));
        }
        let lifetime = lifetime_seconds.clamp(1, LIFETIME_SECONDS_MAXIMUM);
        let token = Token { issuer, expires: now + lifetime, secret: disk::random()?, fingerprint };
        disk::create_folder(&self.folder, 0o700)?;
        let record = Record {
            expires: token.expires,
            key_digest: None,
            used_by: None,
            id: None,
            done: false,
            remote_only: false,
        };
        self.write(&disk::sha256_hex(token.secret_hex().as_bytes()), &record)?;
        Ok(token)
    }

    /// Checks whether a host may join with this secret.
    ///
    /// # Errors
    ///
    /// The token is unknown, has expired, or is bound to another host.
    pub fn admit(
        &self,
        secret_hex: &str,
        key_digest: &str,
        name: &str,
        now: u64,
    ) -> Result<Admission, HostError> {
        let digest = disk::sha256_hex(secret_hex.as_bytes());
        let again = "Make a new one with 'hafen token' on this host of the cluster";
        let Some(record) = self.read(&digest)? else {
            return Err(HostError::input(
                "the token is not known to the host that was asked",
                "It is good only at the host that made it, and until that host boots again: ask that host, or make a \
                 new one with 'hafen token'",
            ));
        };
        if record.key_digest.as_deref().is_some_and(|owner| owner != key_digest) {
            let owner = record.used_by.unwrap_or_default();
            let next = "A token brings in one host. Run 'hafen token' on a host of the cluster, and type the line that it prints here";
            return Err(HostError::input(format!("the token was used already, by {owner}"), next));
        }
        if record.expires <= now {
            let ago = now - record.expires;
            return Err(HostError::input(format!("the token ended {ago} s ago"), again));
        }
        if record.used_by.as_deref().is_some_and(|owner| owner != name) {
            return Err(HostError::input("the token was used already, under another name", again));
        }
        Ok(Admission { id: record.id, done: record.done, remote_only: record.remote_only, digest })
    }

    /// Binds a token to a host, so that no other host can use it.
    pub fn bind(
        &self,
        admission: &Admission,
        key_digest: &str,
        name: &str,
        id: u32,
    ) -> Result<(), HostError> {
        self.update(&admission.digest, |record| {
            record.key_digest = Some(key_digest.to_owned());
            record.used_by = Some(name.to_owned());
            record.id = Some(id);
        })
    }

    /// Restricts the token with this secret to remote nodes.
    pub fn limit_to_remote(&self, secret_hex: &str) -> Result<(), HostError> {
        self.update(&disk::sha256_hex(secret_hex.as_bytes()), |record| record.remote_only = true)
    }

    /// Records that the host was added to the cluster's configuration.
    pub fn finish(&self, admission: &Admission) -> Result<(), HostError> {
        self.update(&admission.digest, |record| record.done = true)
    }

    /// Invalidates the tokens of removed hosts, however far their join had progressed.
    pub fn end(&self, names: &[String]) -> Result<(), HostError> {
        for path in self.entries()? {
            let digest = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
            let Ok(Some(mut record)) = self.read(&digest) else { continue };
            if !record.done && record.used_by.as_ref().is_some_and(|owner| names.contains(owner)) {
                record.done = true;
                self.write(&digest, &record)?;
            }
        }
        Ok(())
    }

    fn update(&self, digest: &str, change: impl FnOnce(&mut Record)) -> Result<(), HostError> {
        let record = self.read(digest)?;
        let mut record = record.ok_or_else(|| HostError::state("the token is gone", "Make a new one"))?;
        change(&mut record);
        self.write(digest, &record)
    }

    /// Deletes tokens that expired more than a day ago. Until then they are kept, so that the error can report the expiry.
    fn clean(&self, now: u64) -> Result<(), HostError> {
        for path in self.entries()? {
            let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
            let over = match self.read(&name) {
                Ok(record) => record.is_none_or(|record| record.expires + 24 * 3600 < now),
                Err(_) => true,
            };
            if over {
                disk::remove(&path)?;
            }
        }
        Ok(())
    }

    fn entries(&self) -> Result<Vec<PathBuf>, HostError> {
        let entries = match fs::read_dir(&self.folder) {
            Ok(entries) => entries,
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(Vec::new()),
            Err(error) => return Err(HostError::system("list", &self.folder)(error)),
        };
        Ok(entries.filter_map(|entry| Some(entry.ok()?.path())).collect())
    }

    fn path(&self, digest: &str) -> PathBuf {
        self.folder.join(Path::new(digest).file_name().unwrap_or_default())
    }

    fn read(&self, digest: &str) -> Result<Option<Record>, HostError> {
        let path = self.path(digest);
        let Some(bytes) = disk::read_optional(&path)? else { return Ok(None) };
        serde_json::from_slice(&bytes).map(Some).map_err(|error| {
            HostError::state(
                format!("{} cannot be read: {error}", path.display()),
                "Delete it and make a new token",
            )
        })
    }

    fn write(&self, digest: &str, record: &Record) -> Result<(), HostError> {
        let bytes = serde_json::to_vec(record).unwrap_or_default();
        disk::write_whole(&self.path(digest), &bytes, 0o600)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn store() -> (tempfile::TempDir, TokenStore) {
        let folder = tempfile::tempdir().unwrap();
        let store = TokenStore::new(folder.path().join("tokens"));
        (folder, store)
    }

    #[test]
    fn a_token_survives_printing_and_every_typing_error_is_noticed() {
        let (_folder, store) = store();
        let token = store.create(3, [7; 32], 1000, 60).unwrap();
        let text = token.to_string();
        assert_eq!(text.parse::<Token>().unwrap(), token);
        assert_eq!(format!(" {text}\n").parse::<Token>().unwrap(), token);
        for index in 0..text.len() {
            let mut typed = text.clone().into_bytes();
            typed[index] = if typed[index] == b'A' { b'B' } else { b'A' };
            let typed = String::from_utf8(typed).unwrap();
            assert!(typed.parse::<Token>().is_err(), "{typed}");
            assert!(text[..index].parse::<Token>().is_err());
        }
    }

    #[test]
    fn a_token_is_for_one_host_which_may_ask_again() {
        let (_folder, store) = store();
        let secret = store.create(1, [0; 32], 1000, 60).unwrap().secret_hex();
        let admission = store.admit(&secret, "key-a", "host2", 1010).unwrap();
        assert_eq!(admission.id, None);
        store.bind(&admission, "key-a", "host2", 2).unwrap();
        assert_eq!(store.admit(&secret, "key-a", "host2", 1020).unwrap().id, Some(2));
        let other = store.admit(&secret, "key-b", "host3", 1020).unwrap_err().to_string();
        assert!(other.contains("used already, by host2"), "{other}");
        store.finish(&admission).unwrap();
        assert!(store.admit(&secret, "key-b", "host2", 1020).is_err());
    }

    #[test]
    fn wrong_and_old_tokens_are_refused_with_the_reason() {
        let (_folder, store) = store();
        let secret = store.create(1, [0; 32], 1000, 60).unwrap().secret_hex();
        let ended = store.admit(&secret, "k", "h", 1065).unwrap_err().to_string();
        assert!(ended.contains("ended 5 s ago"), "{ended}");
        let unknown = store.admit("00", "k", "h", 1000).unwrap_err().to_string();
        assert!(unknown.contains("not known"), "{unknown}");
        assert!(store.admit("../../etc/passwd", "k", "h", 1000).is_err());
    }

    #[test]
    fn there_is_a_bound_and_old_ones_make_room() {
        let (_folder, store) = store();
        for _ in 0..TOKENS_MAXIMUM {
            store.create(1, [0; 32], 1000, 60).unwrap();
        }
        assert!(store.create(1, [0; 32], 1000, 60).is_err());
        store.create(1, [0; 32], 1000 + 2 * 24 * 3600, 60).unwrap();
    }
}
