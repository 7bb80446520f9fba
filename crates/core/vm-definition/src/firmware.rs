//! UEFI variables and TPM state that the cluster keeps in a pool.
//!
//! The domain's metadata names a file or volume for each. QEMU never opens these. It gets a working copy of the variables, and the
//! socket of a TPM, which the agent provides on the host.

mod content;
#[cfg(test)]
mod tests;
mod tpm;

use hafen_cib::{Document, Element};

use crate::disk::source_of;
use crate::domain::{attribute, devices, metadata, parse, put, remove_child, set_metadata, text_of};
use crate::tree::{ensure, rooted, section};
use crate::{Disk, Hypervisor, PathRole, Requirement, VmDefinition};

pub use content::{StateKind, fitted_variables};
pub use tpm::Tpm;

const NAMESPACE: &str = "urn:hafen:firmware:1";
/// Size of the file or volume of each state. It is one extent of LVM.
pub const FIRMWARE_STATE_MIB: u64 = 4;
/// The beginning of each path that the agent provides.
const RUN_PREFIX: &str = "/run/libvirt/hafen";
pub(crate) const OVMF_FOLDER: &str = "/usr/share/OVMF/";
/// OVMF's code and its template of the variables, without and with Secure Boot. Debian 12 and 13 both have them, in the same size.
const OVMF: [(&str, &str); 2] =
    [("OVMF_CODE_4M.fd", "OVMF_VARS_4M.fd"), ("OVMF_CODE_4M.ms.fd", "OVMF_VARS_4M.ms.fd")];

/// The folder on a host that holds the working copies of a domain.
pub fn firmware_folder(name: &str) -> String {
    format!("{RUN_PREFIX}/domain-{name}")
}

/// The UEFI variables as QEMU opens them.
pub fn working_variables(name: &str) -> String {
    format!("{}/variables.fd", firmware_folder(name))
}

/// The socket of a domain's TPM. libvirt's AppArmor profile has no rule for an external TPM, but lets each domain, and no other, use
/// `/run/libvirt/**/NAME.pid`. Hence the suffix. Debian 12 has no folder for further rules, only a file of the administrator's that
/// every VM includes, and a host without the rule would fail a failover.
pub fn tpm_socket(name: &str) -> String {
    format!("{RUN_PREFIX}-tpm/{name}.pid")
}

/// The places where the cluster keeps a VM's UEFI variables and TPM state.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct FirmwareState {
    /// The file or volume of the UEFI variables.
    pub variables: Option<String>,
    /// The file or volume of the TPM's state.
    pub tpm: Option<String>,
    /// The file from which new variables are made. It follows from the firmware.
    pub template: Option<String>,
    /// Whether new variables get boot entries for the usual boot loaders, because the guest was installed elsewhere.
    pub finds_loaders: bool,
}

fn tpm_backend(domain: Element<'_>) -> Option<Element<'_>> {
    devices(domain).find(|one| one.name() == "tpm")?.child("backend")
}

impl FirmwareState {
    /// Reads the state that a domain uses. An entry in the metadata does not count once its device is removed or points elsewhere.
    pub(crate) fn read(domain: Element<'_>) -> Self {
        let Some(entries) = metadata(domain, NAMESPACE) else { return Self::default() };
        let place = |name: &str, used: Option<&str>| {
            let is_used = used.is_some_and(|path| path.starts_with(RUN_PREFIX));
            entries.attribute(name).filter(|path| is_used && path.starts_with('/')).map(str::to_owned)
        };
        let os = domain.child("os");
        let variables = place("variables", os.and_then(|os| text_of(os, "nvram")).as_deref());
        let template = os.and_then(|os| attribute(os, "nvram", "template")).filter(|_| variables.is_some());
        let external = tpm_backend(domain).filter(|backend| backend.attribute("type") == Some("external"));
        Self {
            variables,
            tpm: place("tpm", external.and_then(|backend| attribute(backend, "source", "path"))),
            template: template.map(str::to_owned),
            finds_loaders: entries.attribute("finds-loaders") == Some("yes"),
        }
    }

    /// The files or volumes.
    pub fn paths(&self) -> impl Iterator<Item = &String> {
        self.variables.iter().chain(&self.tpm)
    }

    pub(crate) fn needs(&self) -> impl Iterator<Item = Requirement> {
        let programs = ["swtpm", "swtpm_setup"].into_iter().filter(|_| self.tpm.is_some());
        let paths = self.paths().map(|path| Requirement::Path(PathRole::Disk, path.clone()));
        paths.chain(programs.map(|name| Requirement::Program(name.to_owned())))
    }

    /// Records the places in a domain, and connects its firmware and TPM to the paths for this name.
    pub(crate) fn write(&self, document: &mut Document, name: &str) {
        if self.paths().next().is_none() {
            return;
        }
        let (mut entries, root) = rooted("hafen:firmware", &[("xmlns:hafen", NAMESPACE)]);
        let values = [
            ("variables", self.variables.as_deref()),
            ("tpm", self.tpm.as_deref()),
            ("finds-loaders", self.finds_loaders.then_some("yes")),
        ];
        for (key, value) in values {
            value.into_iter().for_each(|value| entries.set_attribute(root, key, value));
        }
        set_metadata(document, NAMESPACE, Some(entries.root()));
        if self.variables.is_some() {
            write_firmware(document, name);
        }
        let backend = tpm_backend(document.root()).map(Element::node).filter(|_| self.tpm.is_some());
        if let Some(backend) = backend {
            document.clear(backend);
            for key in ["version", "persistent_state", "debug"] {
                document.remove_attribute(backend, key);
            }
            document.set_attribute(backend, "type", "external");
            let socket = tpm_socket(name);
            let source = [("type", "unix"), ("mode", "connect"), ("path", socket.as_str())];
            ensure(document, backend, "source", &source);
        }
    }
}

/// Pins the firmware, so that all hosts choose one that fits the variables.
fn write_firmware(document: &mut Document, name: &str) {
    let os = section(document, "os");
    let is_pinned = text_of(document.element(os), "loader").is_some();
    let is_secure = attribute(document.element(os), "loader", "secure") == Some("yes");
    // libvirt 11 adds these to a pinned firmware, and libvirt 9 refuses that combination.
    document.remove_attribute(os, "firmware");
    remove_child(document, os, "firmware");
    if !is_pinned {
        let (code, template) = OVMF[usize::from(is_secure)];
        put(document, os, "loader", &format!("{OVMF_FOLDER}{code}"));
        ensure(document, os, "loader", &[("readonly", "yes"), ("type", "pflash")]);
        ensure(document, os, "nvram", &[("template", format!("{OVMF_FOLDER}{template}").as_str())]);
    }
    put(document, os, "nvram", &working_variables(name));
}

impl VmDefinition {
    /// Whether the cluster keeps its UEFI variables or its TPM's state.
    pub fn has_firmware_state(&self) -> bool {
        self.firmware_state.paths().next().is_some()
    }

    /// The files or volumes of that state, as disks. They are not among [`Self::disks`], because the guest does not see them.
    pub fn state_disks(&self) -> impl Iterator<Item = Disk> {
        self.firmware_state.paths().map(|path| Disk::raw("", path))
    }

    /// Its drives, followed by [`Self::state_disks`] and [`Self::snapshot_layers`].
    pub fn all_disks(&self) -> Vec<Disk> {
        self.disks.iter().cloned().chain(self.state_disks()).chain(self.snapshot_layers()).collect()
    }

    /// Whether this definition of a new VM has such a state, and no place for it yet.
    pub fn lacks_place_for(&self, kind: StateKind) -> bool {
        let document = parse(&self.text).ok().filter(|_| self.hypervisor == Hypervisor::Kvm);
        document.is_some_and(|document| match kind {
            StateKind::Variables => document.root().child("os").is_some_and(|os| {
                let has_place = text_of(os, "nvram").or_else(|| source_of(os.child("nvram")?)).is_some();
                self.nvram.is_some() && !has_place
            }),
            StateKind::Tpm => tpm_backend(document.root()).is_some_and(|backend| {
                backend.attribute("type") == Some("emulator") && backend.attribute("version") != Some("1.2")
            }),
        })
    }

    /// Returns this definition with its state in these places.
    pub fn with_firmware_state(&self, state: &FirmwareState) -> Result<Self, String> {
        self.with_tree(|document| state.write(document, &self.name))
    }
}
