//! The record of a CA renewal in progress. It takes precedence over the other files in the folder of the certificates.

use std::path::Path;

use hafen_system::{HostError, disk};
use serde::{Deserialize, Serialize};

use crate::pki;

/// This host's state of a CA renewal.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Renewal {
    /// The new CA's certificate, as PEM.
    pub authority: String,
    /// The new CA's key.
    pub authority_key: String,
    /// This host's certificate, signed by the new CA.
    pub certificate: String,
    /// The old CA's certificate.
    pub old_authority: String,
    /// Whether this host presents its new certificate. Until then it trusts the new CA, but presents the old certificate.
    pub in_use: bool,
}

impl Renewal {
    /// Loads the renewal in progress from a PKI folder, if there is one.
    pub fn load(folder: &Path) -> Result<Option<Self>, HostError> {
        let path = folder.join(pki::RENEWAL_FILE);
        let Some(bytes) = disk::read_optional(&path)? else { return Ok(None) };
        serde_json::from_slice(&bytes).map(Some).map_err(|error| {
            HostError::state(
                format!("{} cannot be read: {error}", path.display()),
                "Remove it, and run 'hafen pki renew' again",
            )
        })
    }

    pub fn save(&self, folder: &Path) -> Result<(), HostError> {
        let bytes = serde_json::to_vec(self).unwrap_or_default();
        disk::write_whole(&folder.join(pki::RENEWAL_FILE), &bytes, 0o600)
    }
}
