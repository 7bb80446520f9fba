//! The certificates of libvirtd and QEMU.
//!
//! Each of the two has its own CA, because QEMU's key is readable by QEMU's user and must not give access to libvirtd, which runs
//! as root. The CA keys are derived from the cluster's key and never stored. All hosts therefore have the same ones without
//! exchanging them, and `hafen pki renew` replaces them. Ed25519 signatures are deterministic, so the same input gives the same
//! files.

use std::fs;
use std::os::unix::fs::{MetadataExt, chown};
use std::path::{Path, PathBuf};

use hafen_peer::pki::{self, Authority, broken};
use hafen_system::corosync_conf::NodeEntry;
use hafen_system::roster::{self, Roster};
use hafen_system::{Host, HostError, Paths, disk};
use rcgen::{
    BasicConstraints, CertificateRevocationListParams, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyIdMethod,
    KeyPair, KeyUsagePurpose, RevokedCertParams, SerialNumber, date_time_ymd,
};
use ring::hmac;

/// Start of the first line of our files, followed by the SHA-256 of the rest. An edited file does not count as ours.
const HEADER: &str = "Written by Hafen ";
/// Suffix for a foreign file that was moved aside.
const KEPT_SUFFIX: &str = ".before-hafen";
/// Number of node IDs, counted down from the highest, that are searched for removed hosts. IDs from Pacemaker clusters can be
/// huge.
const REVOKED_MAXIMUM: u32 = 1024;
/// The bytes before the seed in a PKCS#8 Ed25519 key (RFC 8410).
const ED25519_PREFIX: [u8; 16] = [0x30, 0x2e, 2, 1, 0, 0x30, 5, 6, 3, 0x2b, 0x65, 0x70, 4, 0x22, 4, 0x20];

/// The paths of a program's TLS files. In each pair, the server's file comes first and the client's second.
pub(super) struct Layout {
    program: &'static str,
    pub(super) authority: &'static str,
    revoked: &'static str,
    pub(super) certificates: [&'static str; 2],
    pub(super) keys: [&'static str; 2],
}

pub(super) const LIBVIRT: Layout = Layout {
    program: "libvirt",
    authority: "/etc/pki/CA/cacert.pem",
    revoked: "/etc/pki/CA/cacrl.pem",
    certificates: ["/etc/pki/libvirt/servercert.pem", "/etc/pki/libvirt/clientcert.pem"],
    keys: ["/etc/pki/libvirt/private/serverkey.pem", "/etc/pki/libvirt/private/clientkey.pem"],
};

/// AppArmor lets QEMU read below `/etc/pki/qemu`. That folder itself is left to VNC and others.
pub(super) const QEMU_FOLDER: &str = "/etc/pki/qemu/hafen";

const QEMU: Layout = Layout {
    program: "QEMU",
    authority: "/etc/pki/qemu/hafen/ca-cert.pem",
    revoked: "/etc/pki/qemu/hafen/ca-crl.pem",
    certificates: ["/etc/pki/qemu/hafen/server-cert.pem", "/etc/pki/qemu/hafen/client-cert.pem"],
    keys: ["/etc/pki/qemu/hafen/server-key.pem", "/etc/pki/qemu/hafen/client-key.pem"],
};

/// Diffie-Hellman parameters. Without them, the QEMU that receives a VM first searches for a prime. That takes an unpredictable
/// time, and can resemble a stalled migration.
const DH_PATH: &str = "/etc/pki/qemu/hafen/dh-params.pem";
/// The group ffdhe2048 of RFC 7919.
const DH_GROUP: &str = include_str!("ffdhe2048.pem");

fn all_paths() -> impl Iterator<Item = &'static str> {
    let paths = |one: Layout| [[one.authority, one.revoked], one.certificates, one.keys].concat();
    [LIBVIRT, QEMU].into_iter().flat_map(paths)
}

/// Returns the PEM text of a file, if Hafen wrote it and it is unmodified.
fn ours(paths: &Paths, path: &str) -> Option<String> {
    let text = disk::read_text_optional(&paths.at(path)).ok()??;
    let (digest, pem) = text.strip_prefix(HEADER)?.split_once('\n')?;
    (digest == disk::sha256_hex(pem.as_bytes())).then(|| pem.to_owned())
}

/// Whether any of Hafen's certificate files is installed on this host.
pub(super) fn are_installed(paths: &Paths) -> bool {
    all_paths().any(|path| ours(paths, path).is_some())
}

/// Returns the foreign files that occupy the paths of ours.
pub(super) fn foreign(paths: &Paths) -> Vec<&'static str> {
    all_paths()
        .filter(|path| paths.at(path).symlink_metadata().is_ok() && ours(paths, path).is_none())
        .collect()
}

fn kept(paths: &Paths, path: &str) -> PathBuf {
    paths.at(format!("{path}{KEPT_SUFFIX}"))
}

/// Moves foreign files aside. Returns a note for each.
pub(super) fn put_foreign_aside(paths: &Paths) -> Result<Vec<String>, HostError> {
    let files = foreign(paths);
    if let Some(path) = files.iter().find(|path| kept(paths, path).exists()) {
        return Err(HostError::conflict(format!("{path}{KEPT_SUFFIX} exists already"), "Move it away"));
    }
    let rename = |path: &str| {
        fs::rename(paths.at(path), kept(paths, path)).map_err(HostError::system("rename", path))?;
        Ok(format!("{path} is kept as {path}{KEPT_SUFFIX}"))
    };
    files.into_iter().map(rename).collect()
}

/// Removes our files, and restores those that they replaced.
pub(super) fn remove(paths: &Paths) -> Result<(), HostError> {
    for path in all_paths().chain([DH_PATH]) {
        if ours(paths, path).is_some() {
            disk::remove(&paths.at(path))?;
        }
        if kept(paths, path).exists() && !paths.at(path).exists() {
            fs::rename(kept(paths, path), paths.at(path)).map_err(HostError::system("restore", path))?;
        }
    }
    Ok(())
}

/// Whether libvirtd still has certificates once ours are removed.
pub(super) fn has_others(paths: &Paths) -> bool {
    let path = LIBVIRT.certificates[0];
    kept(paths, path).exists() || foreign(paths).contains(&path)
}

/// The desired state of a file.
pub(super) struct FileSpec {
    path: &'static str,
    /// The content. `None` if the file should not exist.
    pem: Option<String>,
    /// For a key, the UID of the only user who may read it.
    reader: Option<u32>,
}

impl FileSpec {
    /// Whether a change of this file needs a restart of libvirtd. QEMU reads the Diffie-Hellman parameters for each migration.
    pub(super) fn needs_restart(&self) -> bool {
        self.path != DH_PATH
    }

    fn is_in_place(&self, paths: &Paths) -> bool {
        let owner = fs::metadata(paths.at(self.path)).ok().map(|file| file.uid());
        ours(paths, self.path) == self.pem && (self.reader.is_none() || owner == self.reader)
    }

    pub(super) fn write(&self, paths: &Paths) -> Result<(), HostError> {
        let path = paths.at(self.path);
        let Some(pem) = &self.pem else { return disk::remove(&path) };
        // Create each level explicitly: with a strict umask, QEMU's user could not enter the parents.
        for folder in path.ancestors().skip(1).collect::<Vec<&Path>>().into_iter().rev() {
            disk::create_folder(folder, 0o755)?;
        }
        let text = format!("{HEADER}{}\n{pem}", disk::sha256_hex(pem.as_bytes()));
        disk::write_whole(&path, text.as_bytes(), if self.reader.is_some() { 0o600 } else { 0o644 })?;
        chown(&path, self.reader, None).map_err(HostError::system("set the owner of", &path))
    }
}

/// Returns the files that are missing or out of date. QEMU's keys belong to `qemu_user`, or to our own user if that is `None`.
pub(super) fn outdated(host: &Host, qemu_user: Option<u32>) -> Result<Vec<FileSpec>, HostError> {
    let node = host.corosync_conf()?.node(&host.name).ok_or_else(|| {
        HostError::state(format!("{} is not in its own nodelist", host.name), "Correct corosync.conf")
    })?;
    let cluster = Authority::load(&host.pki_dir()?)?;
    let secret = pki::private_key(cluster.key_pem().as_bytes(), pki::CA_KEY_FILE)?;
    let roster = roster::now(&host.paths).unwrap_or_default();
    let own_user = rustix::process::geteuid().as_raw();
    let mut files = Vec::new();
    for (layout, user) in [(LIBVIRT, own_user), (QEMU, qemu_user.unwrap_or(own_user))] {
        let (authority, issuer) = authority(secret.secret_der(), layout.program)?;
        // Keep a key only if it reproduces the installed certificate. It is thus replaced after a renewal, and on a host cloned
        // from another.
        let old = ours(&host.paths, layout.keys[0]).and_then(|pem| KeyPair::from_pem(&pem).ok());
        let old = old
            .filter(|key| certificate(&node, key, &issuer).ok() == ours(&host.paths, layout.certificates[0]));
        let key = old.map_or_else(KeyPair::generate, Ok).map_err(broken("make a key for migration"))?;
        let certificate = certificate(&node, &key, &issuer)?;
        let public = |path, pem| FileSpec { path, pem, reader: None };
        files.push(public(layout.authority, Some(authority)));
        files.push(public(layout.revoked, revocations(&roster, &issuer)?));
        files.extend(layout.certificates.map(|path| public(path, Some(certificate.clone()))));
        files.extend(layout.keys.map(|path| FileSpec {
            path,
            pem: Some(key.serialize_pem()),
            reader: Some(user),
        }));
    }
    // Existing Diffie-Hellman parameters are kept, even foreign ones.
    files.extend((!host.paths.at(DH_PATH).exists()).then(|| FileSpec {
        path: DH_PATH,
        pem: Some(DH_GROUP.to_owned()),
        reader: None,
    }));
    files.retain(|file| !file.is_in_place(&host.paths));
    Ok(files)
}

fn authority(secret: &[u8], program: &str) -> Result<(String, Issuer<'static, KeyPair>), HostError> {
    // The key depends on this name: it must be the same in all releases.
    let name = format!("Hafen migration authority for {program}");
    let seed = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, secret), name.as_bytes());
    let key = KeyPair::try_from([&ED25519_PREFIX[..], seed.as_ref()].concat())
        .map_err(broken("derive the key for migration"))?;
    let mut params = pki::lasting(&name)?;
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    let certificate = params.self_signed(&key).map_err(broken("sign the authority for migration"))?;
    Ok((certificate.pem(), Issuer::new(params, key)))
}

fn certificate(node: &NodeEntry, key: &KeyPair, issuer: &Issuer<'_, KeyPair>) -> Result<String, HostError> {
    let mut params = pki::lasting(&node.name)?;
    let names = std::iter::once(&node.name).chain(node.addresses.values());
    params.subject_alt_names = names.filter_map(|name| pki::alternative(name)).collect();
    params.is_ca = IsCa::ExplicitNoCa;
    params.use_authority_key_identifier_extension = true;
    // libvirt requires keyEncipherment even for elliptic-curve keys.
    params.key_usages = vec![KeyUsagePurpose::DigitalSignature, KeyUsagePurpose::KeyEncipherment];
    params.extended_key_usages =
        vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
    params.serial_number = Some(serial(node.id));
    Ok(params.signed_by(key, issuer).map_err(broken("sign the certificate for migration"))?.pem())
}

/// The serial number is the node ID, so any host can revoke a certificate that it has never seen. IDs are never reused.
fn serial(id: u32) -> SerialNumber {
    u64::from(id).into()
}

/// Returns a CRL for the certificates of removed hosts, or `None` if there are none.
fn revocations(roster: &Roster, issuer: &Issuer<'_, KeyPair>) -> Result<Option<String>, HostError> {
    let since = date_time_ymd(1970, 1, 1);
    let revoked = |id| RevokedCertParams {
        serial_number: serial(id),
        revocation_time: since,
        reason_code: None,
        invalidity_date: None,
    };
    let ids = roster.highest_id.saturating_sub(REVOKED_MAXIMUM) + 1..=roster.highest_id;
    let revoked_certs: Vec<_> = ids.filter(|id| !roster.hosts.contains(id)).map(revoked).collect();
    if revoked_certs.is_empty() {
        return Ok(None);
    }
    let params = CertificateRevocationListParams {
        this_update: since,
        next_update: date_time_ymd(9999, 12, 31),
        crl_number: (revoked_certs.len() as u64).into(),
        issuing_distribution_point: None,
        revoked_certs,
        key_identifier_method: KeyIdMethod::Sha256,
    };
    params.signed_by(issuer).and_then(|list| list.pem()).map(Some).map_err(broken("revoke certificates"))
}

/// Returns a certificate's expiry time, in seconds since the Unix epoch.
pub(super) fn expiry(path: &Path) -> Option<i64> {
    let der = pki::certificate(&disk::read(path).ok()?, "").ok()?;
    let (_, parsed) = x509_parser::parse_x509_certificate(&der).ok()?;
    Some(parsed.validity().not_after.timestamp())
}
