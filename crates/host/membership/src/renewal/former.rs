//! The retired CAs and the names of former hosts, kept for renewals.
//!
//! A host that was removed while it was off must learn that when it returns, or it could run resources a second time (see
//! [`crate::offer`]). It knows only the old CA. So the members keep retired CAs and use them to send offers. No member accepts a
//! connection authenticated by a retired CA.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::{Mutex, PoisonError};

use hafen_peer::pki::Authority;
use hafen_peer::request::Retired;
use hafen_peer::{Credentials, PeerAccess};
use hafen_system::{Host, HostError, clock, disk, roster};
use serde::Serialize;
use serde::de::DeserializeOwned;

/// The names of the hosts that have left since the keys were last renewed.
const HOSTS_FILE: &str = "former-hosts.json";
const RETIRED_FILE: &str = "retired-authorities.json";
const RETIRED_MAXIMUM: usize = 32;

/// This host's credentials under that CA.
pub(crate) fn credentials(retired: &Retired, host: &Host) -> Result<Credentials, HostError> {
    let authority = Authority::from_pem(retired.certificate.clone(), retired.key.clone(), &host.pki_dir()?)?;
    host.credentials()?.under(&authority, &host.name)
}

fn path(host: &Host, file: &str) -> PathBuf {
    host.paths.pki_dir().join(file)
}

fn load<T: DeserializeOwned + Default>(host: &Host, file: &str) -> T {
    std::fs::read(path(host, file))
        .ok()
        .and_then(|bytes| serde_json::from_slice(&bytes).ok())
        .unwrap_or_default()
}

fn save(host: &Host, file: &str, value: &impl Serialize) -> Result<(), HostError> {
    disk::write_whole(&path(host, file), &serde_json::to_vec(value).unwrap_or_default(), 0o600)
}

/// The retired CAs, the newest first.
pub(crate) fn retired(host: &Host) -> Vec<Retired> {
    load(host, RETIRED_FILE)
}

/// Adds retired CAs, such as those that another member knows.
pub(crate) fn keep(host: &Host, more: &[Retired]) -> Result<(), HostError> {
    static ONE_AT_A_TIME: Mutex<()> = Mutex::new(());
    let _guard = ONE_AT_A_TIME.lock().unwrap_or_else(PoisonError::into_inner);
    let known = retired(host);
    let new = more.iter().filter(|one| known.iter().all(|other| other.certificate != one.certificate));
    let mut all: Vec<Retired> = known.iter().chain(new).cloned().collect();
    all.sort_by_key(|one| std::cmp::Reverse(one.retired_seconds));
    all.truncate(RETIRED_MAXIMUM);
    if all == known { Ok(()) } else { save(host, RETIRED_FILE, &all) }
}

/// Keeps the CA that is being replaced.
pub(super) fn retire(host: &Host, old: &Authority) -> Result<(), HostError> {
    let (certificate, key) = (old.certificate_pem().to_owned(), old.key_pem().to_owned());
    keep(host, &[Retired { certificate, key, retired_seconds: clock::wall_seconds() }])
}

/// The former hosts that may know the present keys.
pub fn hosts(host: &Host) -> BTreeSet<String> {
    let mut names: BTreeSet<String> = load(host, HOSTS_FILE);
    let members = roster::now(&host.paths).unwrap_or_default().nodes;
    names.retain(|name| members.iter().all(|node| node.name != *name));
    names
}

/// Records that hosts have left with the present keys.
pub(crate) fn add_hosts(host: &Host, names: &[String]) -> Result<(), HostError> {
    if names.is_empty() {
        return Ok(());
    }
    save(host, HOSTS_FILE, &hosts(host).iter().chain(names).collect::<BTreeSet<_>>())
}

pub(super) fn forget_hosts(host: &Host) -> Result<(), HostError> {
    disk::remove(&path(host, HOSTS_FILE))
}
