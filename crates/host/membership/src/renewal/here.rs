//! The local steps of a CA renewal.
//!
//! `renewal.json` records this host's progress, and holds everything that the next step needs. It is written and removed
//! atomically, and takes precedence over the other files in its folder. So the host has working certificates wherever it is
//! interrupted.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::time::{Duration, SystemTime};

use hafen_peer::PeerAccess;
use hafen_peer::pki::{self, Authority, HostKey};
use hafen_peer::renewal::Renewal;
use hafen_peer::request::{RenewalState, RenewalStep, RenewalUnderWay};
use hafen_system::{Host, HostError, disk};

use crate::synced_files;

/// Time without progress after which a renewal counts as abandoned by its command.
const STEP_MAXIMUM: Duration = Duration::from_secs(60);

fn hex(certificate_pem: &str, file: &str) -> Result<String, HostError> {
    let der = pki::certificate(certificate_pem.as_bytes(), file)?;
    Ok(disk::sha256_hex(&der))
}

fn fingerprint(renewal: &Renewal) -> Result<String, HostError> {
    hex(&renewal.authority, pki::RENEWAL_FILE)
}

/// Replaces the old CA and host certificate with the new ones.
fn install(renewal: &Renewal, host: &Host, folder: &Path) -> Result<(), HostError> {
    disk::write_whole(&folder.join(pki::CA_FILE), renewal.authority.as_bytes(), 0o644)?;
    disk::write_whole(&folder.join(pki::CA_KEY_FILE), renewal.authority_key.as_bytes(), 0o600)?;
    disk::write_whole(&folder.join(pki::HOST_FILE), renewal.certificate.as_bytes(), 0o644)?;
    let digest = |text: &str| disk::sha256_hex(text.as_bytes());
    let digests = BTreeMap::from([
        (format!("/etc/hafen/pki/{}", pki::CA_FILE), digest(&renewal.authority)),
        (format!("/etc/hafen/pki/{}", pki::CA_KEY_FILE), digest(&renewal.authority_key)),
    ]);
    crate::offer::mark_peers_unaware(host)?;
    synced_files::agree_here(host, &digests)
}

/// Returns this host's progress.
pub fn state(host: &Host) -> Result<RenewalState, HostError> {
    let folder = host.pki_dir()?;
    let renewal = Renewal::load(&folder)?;
    let authority = Authority::load(&folder)?;
    Ok(RenewalState {
        authority: hex(authority.certificate_pem(), pki::CA_FILE)?,
        under_way: renewal.map(|renewal| RenewalUnderWay {
            authority: renewal.authority,
            authority_key: renewal.authority_key,
            in_use: renewal.in_use,
        }),
    })
}

/// Whether a renewal of the certificates is not complete on this host.
pub fn is_under_way(host: &Host) -> Result<bool, HostError> {
    Ok(Renewal::load(&host.pki_dir()?)?.is_some())
}

/// Rejects a join while the CA or Corosync's key is being renewed, because the new host would miss a step.
pub fn must_not_run(host: &Host) -> Result<(), HostError> {
    let cause = if is_under_way(host)? {
        "the certificates of the cluster are being renewed"
    } else if super::corosync::is_under_way(host) {
        "Corosync's key is being renewed"
    } else {
        return Ok(());
    };
    Err(HostError::unreachable(
        cause,
        format!("Try again in a minute. Where that was interrupted, run 'hafen pki renew' on {}", host.name),
    ))
}

/// Runs one step. Repeating a step is harmless.
///
/// # Errors
///
/// The previous step is missing, or another renewal is in progress.
pub fn step(host: &Host, step: &RenewalStep) -> Result<(), HostError> {
    let folder = host.pki_dir()?;
    match step {
        RenewalStep::Trust { authority, authority_key } => {
            let new = Authority::from_pem(authority.clone(), authority_key.clone(), &folder)?;
            trust(host, &folder, &new)
        }
        RenewalStep::Use { authority } => {
            let Some(mut renewal) = expected(host, &folder, authority)? else { return Ok(()) };
            if !renewal.in_use {
                super::former::retire(host, &Authority::load(&folder)?)?;
                renewal.in_use = true;
                renewal.save(&folder)?;
            }
            // Tokens contain the old CA's fingerprint.
            disk::remove_folder(&host.paths.tokens_dir())?;
            install(&renewal, host, &folder)
        }
        RenewalStep::Finish { authority } => {
            let Some(renewal) = expected(host, &folder, authority)? else { return Ok(()) };
            if !renewal.in_use {
                return Err(not_ready(host));
            }
            install(&renewal, host, &folder)?;
            disk::remove(&folder.join(pki::RENEWAL_FILE))?;
            disk::sync_folder(&folder)
        }
    }
}

fn trust(host: &Host, folder: &Path, new: &Authority) -> Result<(), HostError> {
    let wanted = hex(new.certificate_pem(), pki::CA_FILE)?;
    if let Some(earlier) = Renewal::load(folder)? {
        if fingerprint(&earlier)? == wanted {
            // Rewrite the file to restart the `STEP_MAXIMUM` timeout.
            return earlier.save(folder);
        }
        let changed = fs::metadata(folder.join(pki::RENEWAL_FILE)).and_then(|metadata| metadata.modified());
        let age = changed.unwrap_or(SystemTime::UNIX_EPOCH).elapsed().unwrap_or(STEP_MAXIMUM);
        if earlier.in_use || age < STEP_MAXIMUM {
            return Err(HostError::unreachable(
                format!("another renewal of the certificates is under way at {}", host.name),
                "Try again in a minute",
            ));
        }
    }
    let old = Authority::load(folder)?;
    if hex(old.certificate_pem(), pki::CA_FILE)? == wanted {
        return Ok(());
    }
    renewal_by(host, folder, new, &old)?.save(folder)
}

/// Signs this host's certificate with the new CA, and builds the state for the next steps.
fn renewal_by(host: &Host, folder: &Path, new: &Authority, old: &Authority) -> Result<Renewal, HostError> {
    let key = disk::read_text_optional(&folder.join(pki::HOST_KEY_FILE))?.unwrap_or_default();
    let request = HostKey::from_pem(key).request(&host.name)?;
    Ok(Renewal {
        authority: new.certificate_pem().to_owned(),
        authority_key: new.key_pem().to_owned(),
        certificate: new.sign(&request, &host.name, host.credentials()?.id())?,
        old_authority: old.certificate_pem().to_owned(),
        in_use: false,
    })
}

/// Returns the renewal that a step belongs to, or `None` if this host has completed it.
fn expected(host: &Host, folder: &Path, authority: &str) -> Result<Option<Renewal>, HostError> {
    if let Some(renewal) = Renewal::load(folder)? {
        return if fingerprint(&renewal)? == authority { Ok(Some(renewal)) } else { Err(not_ready(host)) };
    }
    let own = Authority::load(folder)?;
    if hex(own.certificate_pem(), pki::CA_FILE)? == authority { Ok(None) } else { Err(not_ready(host)) }
}

fn not_ready(host: &Host) -> HostError {
    HostError::state(
        format!("{} has not got ready for this renewal of the certificates", host.name),
        "Run 'hafen pki renew' again",
    )
}

/// Runs all steps at once, on a host that was off during the renewal.
pub(crate) fn catch_up(host: &Host, authority: String, authority_key: String) -> Result<(), HostError> {
    let folder = host.pki_dir()?;
    let new = Authority::from_pem(authority, authority_key, &folder)?;
    let mut renewal = renewal_by(host, &folder, &new, &Authority::load(&folder)?)?;
    renewal.in_use = true;
    renewal.save(&folder)?;
    step(host, &RenewalStep::Finish { authority: fingerprint(&renewal)? })
}
