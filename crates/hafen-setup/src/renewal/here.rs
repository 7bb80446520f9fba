//! The steps of a renewal on this host.
//!
//! `renewal.json` says how far this host is, and holds all that the next step needs. It is written and removed as a whole, and
//! counts before the other files of its folder: killed anywhere, this host has certificates that work.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::time::{Duration, SystemTime};

use serde::{Deserialize, Serialize};

use crate::host::Host;
use crate::pki::{self, Authority, HostKey};
use crate::request::{RenewalState, RenewalStep, RenewalUnderWay};
use crate::{SetupError, agreed, disk};

/// A renewal that got no further for so long belongs to a command that died.
const STEP_MAXIMUM: Duration = Duration::from_secs(60);

/// A renewal of the cluster's authority, as it stands on this host.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Renewal {
    /// The certificate of the new authority, as PEM.
    pub(crate) authority: String,
    /// Its key.
    pub(crate) authority_key: String,
    /// This host's certificate by it.
    pub(crate) certificate: String,
    /// The certificate of the authority that it replaces.
    pub(crate) old_authority: String,
    /// Whether this host shows its new certificate; until then it only trusts the new authority.
    pub(crate) in_use: bool,
}

fn hex(certificate_pem: &str, file: &str) -> Result<String, SetupError> {
    let der = pki::certificate(certificate_pem.as_bytes(), file)?;
    Ok(disk::sha256_hex(&der))
}

impl Renewal {
    /// The renewal that is under way in this folder of certificates.
    ///
    /// # Errors
    /// When it cannot be read.
    pub(crate) fn load(folder: &Path) -> Result<Option<Self>, SetupError> {
        let path = folder.join(pki::RENEWAL_FILE);
        let Some(bytes) = disk::read_optional(&path)? else { return Ok(None) };
        serde_json::from_slice(&bytes).map(Some).map_err(|error| {
            SetupError::state(
                format!("{} cannot be read: {error}", path.display()),
                "Remove it, and run 'hafen pki renew' again",
            )
        })
    }

    fn save(&self, folder: &Path) -> Result<(), SetupError> {
        let bytes = serde_json::to_vec(self).unwrap_or_default();
        disk::write_whole(&folder.join(pki::RENEWAL_FILE), &bytes, 0o600)
    }

    fn fingerprint(&self) -> Result<String, SetupError> {
        hex(&self.authority, pki::RENEWAL_FILE)
    }

    /// Puts the new files in place of the old ones.
    fn install(&self, host: &Host, folder: &Path) -> Result<(), SetupError> {
        disk::write_whole(&folder.join(pki::CA_FILE), self.authority.as_bytes(), 0o644)?;
        disk::write_whole(&folder.join(pki::CA_KEY_FILE), self.authority_key.as_bytes(), 0o600)?;
        disk::write_whole(&folder.join(pki::HOST_FILE), self.certificate.as_bytes(), 0o644)?;
        let digest = |text: &str| disk::sha256_hex(text.as_bytes());
        let digests = BTreeMap::from([
            (format!("/etc/hafen/pki/{}", pki::CA_FILE), digest(&self.authority)),
            (format!("/etc/hafen/pki/{}", pki::CA_KEY_FILE), digest(&self.authority_key)),
        ]);
        crate::offer::mark_peers_unaware(host)?;
        agreed::agree_here(host, &digests)
    }
}

/// How far this host is.
pub(crate) fn state(host: &Host) -> Result<RenewalState, SetupError> {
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
pub(crate) fn is_under_way(host: &Host) -> Result<bool, SetupError> {
    Ok(Renewal::load(&host.pki_dir()?)?.is_some())
}

/// Nobody joins while the authority or Corosync's key is being renewed: a new host would miss a step.
///
/// # Errors
/// When it is.
pub(crate) fn must_not_run(host: &Host) -> Result<(), SetupError> {
    let cause = if is_under_way(host)? {
        "the certificates of the cluster are being renewed"
    } else if super::corosync::is_under_way(host) {
        "Corosync's key is being renewed"
    } else {
        return Ok(());
    };
    Err(SetupError::unreachable(
        cause,
        format!("Try again in a minute. Where that was interrupted, run 'hafen pki renew' on {}", host.name),
    ))
}

/// Does one step. Done already, it does nothing.
///
/// # Errors
/// When the step before is missing, or another renewal is under way.
pub(crate) fn step(host: &Host, step: &RenewalStep) -> Result<(), SetupError> {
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
            // Tokens hold the fingerprint of the old authority.
            disk::remove_folder(&host.paths.tokens_dir())?;
            renewal.install(host, &folder)
        }
        RenewalStep::Finish { authority } => {
            let Some(renewal) = expected(host, &folder, authority)? else { return Ok(()) };
            if !renewal.in_use {
                return Err(not_ready(host));
            }
            renewal.install(host, &folder)?;
            disk::remove(&folder.join(pki::RENEWAL_FILE))?;
            disk::sync_folder(&folder)
        }
    }
}

fn trust(host: &Host, folder: &Path, new: &Authority) -> Result<(), SetupError> {
    let wanted = hex(new.certificate_pem(), pki::CA_FILE)?;
    if let Some(earlier) = Renewal::load(folder)? {
        if earlier.fingerprint()? == wanted {
            // Its time begins anew.
            return earlier.save(folder);
        }
        let changed = fs::metadata(folder.join(pki::RENEWAL_FILE)).and_then(|metadata| metadata.modified());
        let age = changed.unwrap_or(SystemTime::UNIX_EPOCH).elapsed().unwrap_or(STEP_MAXIMUM);
        if earlier.in_use || age < STEP_MAXIMUM {
            return Err(SetupError::unreachable(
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

/// This host's certificate by the new authority, and what else the next steps need.
fn renewal_by(host: &Host, folder: &Path, new: &Authority, old: &Authority) -> Result<Renewal, SetupError> {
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

/// The renewal that a step belongs to; none where this host has done all steps.
fn expected(host: &Host, folder: &Path, authority: &str) -> Result<Option<Renewal>, SetupError> {
    if let Some(renewal) = Renewal::load(folder)? {
        return if renewal.fingerprint()? == authority { Ok(Some(renewal)) } else { Err(not_ready(host)) };
    }
    let own = Authority::load(folder)?;
    if hex(own.certificate_pem(), pki::CA_FILE)? == authority { Ok(None) } else { Err(not_ready(host)) }
}

fn not_ready(host: &Host) -> SetupError {
    SetupError::state(
        format!("{} has not got ready for this renewal of the certificates", host.name),
        "Run 'hafen pki renew' again",
    )
}

/// All steps at once: this host was off while the others did them.
///
/// # Errors
/// When its files cannot be replaced.
pub(crate) fn catch_up(host: &Host, authority: String, authority_key: String) -> Result<(), SetupError> {
    let folder = host.pki_dir()?;
    let new = Authority::from_pem(authority, authority_key, &folder)?;
    let mut renewal = renewal_by(host, &folder, &new, &Authority::load(&folder)?)?;
    renewal.in_use = true;
    renewal.save(&folder)?;
    step(host, &RenewalStep::Finish { authority: renewal.fingerprint()? })
}
