//! Certificates: the cluster's own CA, and one certificate for each host.
//!
//! Every host has the CA's key, readable only by root. So any host can admit another, and the key survives the loss of any host.
//! Certificates do not expire, so that a host with a wrong clock stays reachable. The node list decides which hosts are
//! authorised. Every member is root on all others. A removed host keeps the CA's key until `hafen pki renew` replaces the CA.

use std::net::IpAddr;
use std::path::{Path, PathBuf};

use hafen_system::{HostError, disk};
use rcgen::{
    BasicConstraints, CertificateParams, CertificateSigningRequestParams, CidrSubnet, DistinguishedName,
    DnType, ExtendedKeyUsagePurpose, GeneralSubtree, IsCa, Issuer, KeyPair, KeyUsagePurpose, NameConstraints,
    SerialNumber, date_time_ymd,
};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};

use crate::renewal::Renewal;

/// The CA's certificate.
pub const CA_FILE: &str = "ca.pem";
/// The CA's key.
pub const CA_KEY_FILE: &str = "ca-key.pem";
/// This host's certificate.
pub const HOST_FILE: &str = "host.pem";
/// This host's key.
pub const HOST_KEY_FILE: &str = "host-key.pem";
/// The certificate of this host's web console. It is valid only for browsers, not for the peer port.
const CONSOLE_FILE: &str = "console.pem";
/// The web console's key.
const CONSOLE_KEY_FILE: &str = "console-key.pem";
/// The state of a CA renewal. It exists only while one is in progress.
pub const RENEWAL_FILE: &str = "renewal.json";
/// Suffix of the DNS name that identifies a host in its certificate.
const HOST_SUFFIX: &str = ".hafen.internal";

/// Returns the DNS name that identifies a host in its certificate: `node-ID.hafen.internal`.
pub fn host_dns_name(id: u32) -> String {
    format!("node-{id}{HOST_SUFFIX}")
}

/// A cluster's CA, with its key.
#[derive(Debug)]
pub struct Authority {
    certificate_pem: String,
    key_pem: String,
}

/// A host's private key.
#[derive(Debug)]
pub struct HostKey {
    key_pem: String,
}

impl Authority {
    pub fn generate(cluster: &str) -> Result<Self, HostError> {
        let key = KeyPair::generate().map_err(broken("make a key for the authority"))?;
        let params = of_authority(&format!("Hafen cluster {cluster}"))?;
        let certificate = params.self_signed(&key).map_err(broken("sign the authority's certificate"))?;
        Ok(Self { certificate_pem: certificate.pem(), key_pem: key.serialize_pem() })
    }

    /// Loads the CA from a folder. During a renewal, that is the new CA once it is in use.
    ///
    /// # Errors
    ///
    /// A file is missing, or the key does not match the certificate.
    pub fn load(folder: &Path) -> Result<Self, HostError> {
        if let Some(renewal) = Renewal::load(folder)?.filter(|renewal| renewal.in_use) {
            return Self::from_pem(renewal.authority, renewal.authority_key, folder);
        }
        let read = |name: &str| {
            disk::read_text_optional(&folder.join(name))?.ok_or_else(|| {
                HostError::state(
                    format!("{} is not there", folder.join(name).display()),
                    "Every host of the cluster has it: copy it from another one ('hafen files push' there)",
                )
            })
        };
        Self::from_pem(read(CA_FILE)?, read(CA_KEY_FILE)?, folder)
    }

    /// Builds a CA from its certificate and key, and checks that they match. `folder` is only for the error message.
    pub fn from_pem(certificate_pem: String, key_pem: String, folder: &Path) -> Result<Self, HostError> {
        let authority = Self { certificate_pem, key_pem };
        let wrong = |detail: &str| {
            HostError::state(
                format!("{CA_FILE} and {CA_KEY_FILE} in {}: {detail}", folder.display()),
                "Copy both from another host of the cluster ('hafen files push' there)",
            )
        };
        let key = KeyPair::from_pem(&authority.key_pem).map_err(|error| wrong(&error.to_string()))?;
        let der = authority.der()?;
        let (_, parsed) =
            x509_parser::parse_x509_certificate(&der).map_err(|error| wrong(&error.to_string()))?;
        let own_key = &*parsed.public_key().subject_public_key.data == key.public_key_raw();
        if !own_key {
            return Err(wrong("the key is not that of the certificate"));
        }
        Ok(authority)
    }

    pub fn certificate_pem(&self) -> &str {
        &self.certificate_pem
    }

    pub fn key_pem(&self) -> &str {
        &self.key_pem
    }

    fn der(&self) -> Result<CertificateDer<'static>, HostError> {
        certificate(self.certificate_pem.as_bytes(), CA_FILE)
    }

    /// Returns the SHA-256 of the CA's certificate.
    pub fn fingerprint(&self) -> Result<[u8; 32], HostError> {
        Ok(fingerprint(&self.der()?))
    }

    /// Returns a second CA certificate for the same key, for browsers. It is valid only for these names and addresses, so no host
    /// can pose as another web site.
    pub fn limited_to(&self, names: &[String]) -> Result<String, HostError> {
        let key = KeyPair::from_pem(&self.key_pem).map_err(broken("read the authority's key"))?;
        let der = self.der()?;
        let parsed = x509_parser::parse_x509_certificate(&der).ok().map(|(_, parsed)| parsed);
        let subject = parsed.as_ref().and_then(|one| one.subject().iter_common_name().next()?.as_str().ok());
        let mut params = of_authority(subject.unwrap_or_default())?;
        let subtree = |name: &str| match name.parse::<IpAddr>() {
            Ok(address) => GeneralSubtree::IpAddress(CidrSubnet::from_addr_prefix(
                address,
                if address.is_ipv4() { 32 } else { 128 },
            )),
            Err(_) => GeneralSubtree::DnsName(name.to_owned()),
        };
        // A name type (DNS or IP) without any entry would be unconstrained.
        let names = names.iter().map(String::as_str).chain(["localhost", "127.0.0.1", "::1"]);
        params.name_constraints = Some(NameConstraints {
            permitted_subtrees: names.map(subtree).collect(),
            excluded_subtrees: Vec::new(),
        });
        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
        params.serial_number = Some(SerialNumber::from_slice(&serial()?));
        Ok(params.self_signed(&key).map_err(broken("sign the authority's certificate"))?.pem())
    }

    /// Signs a host's certificate request. Only the public key is taken from the request; all other fields are set here.
    ///
    /// # Errors
    ///
    /// The request is invalid, or is not signed by its own key.
    pub fn sign(&self, request_pem: &str, name: &str, id: u32) -> Result<String, HostError> {
        let key = KeyPair::from_pem(&self.key_pem).map_err(broken("read the authority's key"))?;
        let issuer = Issuer::from_ca_cert_pem(&self.certificate_pem, key)
            .map_err(broken("read the authority's certificate"))?;
        let mut request = CertificateSigningRequestParams::from_pem(request_pem).map_err(|error| {
            HostError::input(format!("the request for a certificate is none ({error})"), "")
        })?;
        let mut params = lasting(name)?;
        params.subject_alt_names = sans(name, id)?;
        params.use_authority_key_identifier_extension = true;
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.extended_key_usages =
            vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
        params.serial_number = Some(SerialNumber::from_slice(&serial()?));
        request.params = params;
        Ok(request.signed_by(&issuer).map_err(broken("sign a host's certificate"))?.pem())
    }
}

/// Returns the paths of the web console's certificate and key. Creates them if they are missing or older than the CA. The
/// certificate has no node ID, so a stolen one does not authenticate a member.
///
/// # Errors
///
/// There is no CA, or the files cannot be written.
pub fn console_files(folder: &Path, names: &[String]) -> Result<(PathBuf, PathBuf), HostError> {
    let files = (folder.join(CONSOLE_FILE), folder.join(CONSOLE_KEY_FILE));
    let made = |path: &Path| std::fs::metadata(path).and_then(|found| found.modified()).ok();
    let authority = made(&folder.join(CA_FILE));
    if files.1.exists() && made(&files.0).is_some_and(|made| authority.is_none_or(|since| made >= since)) {
        return Ok(files);
    }
    let authority = Authority::load(folder)?;
    let issuer_key = KeyPair::from_pem(&authority.key_pem).map_err(broken("read the authority's key"))?;
    let issuer = Issuer::from_ca_cert_pem(&authority.certificate_pem, issuer_key)
        .map_err(broken("read the authority's certificate"))?;
    let key = KeyPair::generate().map_err(broken("make a key for the console"))?;
    let mut params = lasting(names.first().map_or("hafen", String::as_str))?;
    params.subject_alt_names = names.iter().filter_map(|name| alternative(name)).collect();
    params.use_authority_key_identifier_extension = true;
    params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
    params.serial_number = Some(SerialNumber::from_slice(&serial()?));
    let certificate = params.signed_by(&key, &issuer).map_err(broken("sign the console's certificate"))?;
    let write = |path: &Path, text: &str| {
        let written = hafen_sys::write_private(path, text.as_bytes());
        written.map_err(|error| HostError::state(format!("cannot write {}: {error}", path.display()), ""))
    };
    write(&files.1, &key.serialize_pem())?;
    write(&files.0, &certificate.pem())?;
    Ok(files)
}

/// Converts a host name or IP address to a subject alternative name.
pub fn alternative(name: &str) -> Option<rcgen::SanType> {
    match name.parse() {
        Ok(address) => Some(rcgen::SanType::IpAddress(address)),
        Err(_) => name.to_owned().try_into().ok().map(rcgen::SanType::DnsName),
    }
}

impl HostKey {
    pub fn generate() -> Result<Self, HostError> {
        let key = KeyPair::generate().map_err(broken("make a key for this host"))?;
        Ok(Self { key_pem: key.serialize_pem() })
    }

    pub fn from_pem(key_pem: String) -> Self {
        Self { key_pem }
    }

    pub fn key_pem(&self) -> &str {
        &self.key_pem
    }

    /// Returns a certificate signing request, as PEM.
    pub fn request(&self, name: &str) -> Result<String, HostError> {
        let key = KeyPair::from_pem(&self.key_pem).map_err(broken("read this host's key"))?;
        let params = lasting(name)?;
        let request = params.serialize_request(&key).map_err(broken("ask for a certificate"))?;
        request.pem().map_err(broken("ask for a certificate"))
    }
}

/// Returns certificate parameters that are valid from 1970 to 9999, so that a wrong clock does not matter.
pub fn lasting(common_name: &str) -> Result<CertificateParams, HostError> {
    let mut params = CertificateParams::new(Vec::new()).map_err(broken("describe a certificate"))?;
    let mut name = DistinguishedName::new();
    name.push(DnType::CommonName, common_name);
    params.distinguished_name = name;
    params.not_before = date_time_ymd(1970, 1, 1);
    params.not_after = date_time_ymd(9999, 12, 31);
    Ok(params)
}

fn of_authority(common_name: &str) -> Result<CertificateParams, HostError> {
    let mut params = lasting(common_name)?;
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    Ok(params)
}

fn sans(name: &str, id: u32) -> Result<Vec<rcgen::SanType>, HostError> {
    let dns = |text: String| {
        text.clone().try_into().map(rcgen::SanType::DnsName).map_err(|_| {
            HostError::input(
                format!("'{text}' is no name for a host"),
                "Letters, digits, '-' and '.' make a host name: set another one with hostnamectl",
            )
        })
    };
    Ok(vec![dns(host_dns_name(id))?, dns(name.to_owned())?])
}

/// A serial number of 127 random bits.
fn serial() -> Result<[u8; 16], HostError> {
    let mut serial = disk::random::<16>()?;
    serial[0] &= 0x7f;
    Ok(serial)
}

pub fn broken(what: &'static str) -> impl Fn(rcgen::Error) -> HostError {
    move |error| HostError::state(format!("cannot {what}: {error}"), "")
}

/// Parses the first certificate of a PEM file.
pub fn certificate(pem: &[u8], file: &str) -> Result<CertificateDer<'static>, HostError> {
    CertificateDer::from_pem_slice(pem).map_err(|error| {
        HostError::state(format!("{file} holds no certificate ({error})"), "Restore it from another host")
    })
}

/// Parses the first private key of a PEM file.
pub fn private_key(pem: &[u8], file: &str) -> Result<PrivateKeyDer<'static>, HostError> {
    PrivateKeyDer::from_pem_slice(pem).map_err(|error| {
        HostError::state(format!("{file} holds no private key ({error})"), "Join this host again")
    })
}

/// The SHA-256 of a certificate.
pub fn fingerprint(certificate: &CertificateDer<'_>) -> [u8; 32] {
    let mut bytes = [0; 32];
    bytes.copy_from_slice(ring::digest::digest(&ring::digest::SHA256, certificate).as_ref());
    bytes
}

/// Returns the node ID in a host's certificate, or `None` for any other certificate.
pub fn host_of(certificate: &CertificateDer<'_>) -> Option<u32> {
    let end = webpki::EndEntityCert::try_from(certificate).ok()?;
    end.valid_dns_names().find_map(|name| {
        name.strip_prefix("node-")?.strip_suffix(HOST_SUFFIX)?.parse().ok().filter(|id| *id != 0)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_console_has_a_certificate_that_makes_no_member() {
        let folder = tempfile::tempdir().unwrap();
        let authority = Authority::generate("c1").unwrap();
        std::fs::write(folder.path().join(CA_FILE), authority.certificate_pem()).unwrap();
        std::fs::write(folder.path().join(CA_KEY_FILE), authority.key_pem()).unwrap();
        let names = ["host1".to_owned(), "192.0.2.1".to_owned()];
        let (file, key) = console_files(folder.path(), &names).unwrap();
        let first = std::fs::read(&file).unwrap();
        assert_eq!(host_of(&certificate(&first, "x").unwrap()), None, "no host's number");
        assert!(std::fs::read_to_string(key).unwrap().contains("PRIVATE KEY"));
        console_files(folder.path(), &names).unwrap();
        assert_eq!(std::fs::read(&file).unwrap(), first, "browsers know it by now");
    }

    #[test]
    fn a_host_is_known_by_its_certificate() {
        let authority = Authority::generate("c1").unwrap();
        let key = HostKey::generate().unwrap();
        let pem = authority.sign(&key.request("host7").unwrap(), "host7", 7).unwrap();
        assert_eq!(host_of(&certificate(pem.as_bytes(), "x").unwrap()), Some(7));
        assert_eq!(host_of(&authority.der().unwrap()), None);
    }

    #[test]
    fn files_that_do_not_belong_together_are_refused() {
        let folder = tempfile::tempdir().unwrap();
        let missing = Authority::load(folder.path()).unwrap_err().to_string();
        assert!(missing.contains("ca.pem is not there"), "{missing}");
        let (one, other) = (Authority::generate("a").unwrap(), Authority::generate("a").unwrap());
        disk::write_whole(&folder.path().join(CA_FILE), one.certificate_pem().as_bytes(), 0o644).unwrap();
        disk::write_whole(&folder.path().join(CA_KEY_FILE), one.key_pem().as_bytes(), 0o600).unwrap();
        let loaded = Authority::load(folder.path()).unwrap();
        assert_eq!(loaded.fingerprint().unwrap(), one.fingerprint().unwrap());
        disk::write_whole(&folder.path().join(CA_KEY_FILE), other.key_pem().as_bytes(), 0o600).unwrap();
        let wrong = Authority::load(folder.path()).unwrap_err().to_string();
        assert!(wrong.contains("not that of the certificate"), "{wrong}");
    }

    #[test]
    fn garbage_is_no_request_and_bad_names_make_no_certificate() {
        let authority = Authority::generate("c1").unwrap();
        assert!(authority.sign("garbage", "host1", 1).is_err());
        let request = HostKey::generate().unwrap().request("host1").unwrap();
        assert!(authority.sign(&request, "höst", 1).is_err());
    }
}
