//! Reads the definitions of the cluster's VMs on this host, and removes libvirt's own autostart links and definitions for them.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use hafen_cib::{Cib, Document};
use hafen_client::{Client, REPLY_TIMEOUT};
use hafen_peer::request::vm::ManagedVm;
use hafen_system::{Host, HostError, Paths, disk, inspect, services};
use hafen_vm_config::{VirtualMachine, VmAgent, XlConfig, virtual_machines};

const VIRSH_TIMEOUT: Duration = Duration::from_secs(10);
/// Limit of symbolic links in a chain, as in Linux.
const LINKS_MAXIMUM: usize = 40;
/// The URI of each libvirt driver, with its directory of autostart links.
pub(super) const AUTOSTART: [(&str, &str); 2] =
    [("qemu:///system", "/etc/libvirt/qemu/autostart"), ("xen:///system", "/etc/libvirt/libxl/autostart")];

/// The URI of each libvirt driver, with its directory of persistent definitions.
pub(super) const DEFINITIONS: [(&str, &str); 2] =
    [("qemu:///system", "/etc/libvirt/qemu"), ("xen:///system", "/etc/libvirt/libxl")];

/// Whether a path is the file of one of libvirt's persistent definitions.
#[must_use]
pub fn is_libvirt_definition(file: &Path) -> bool {
    let is_inside =
        |file: &Path| DEFINITIONS.iter().any(|(_, folder)| file.parent() == Some(Path::new(folder)));
    is_inside(file) || fs::canonicalize(file).is_ok_and(|target| is_inside(&target))
}

pub(super) fn of(cib: &Cib) -> Vec<ManagedVm> {
    let managed_vm = |vm: VirtualMachine| {
        let resource = cib.resource(&vm.id)?;
        let stored = resource.meta(hafen_vm_config::DEFINITION).map(str::to_owned);
        let file = resource
            .instance_attribute(vm.agent.file_parameter()?)
            .or(stored.as_ref().map(|_| ""))?
            .to_owned();
        Some(ManagedVm {
            id: vm.id,
            file,
            stored,
            name: resource.instance_attribute("name").map(str::to_owned),
            is_xl: matches!(vm.agent, VmAgent::Xen | VmAgent::HafenXen),
            has_own_agent: matches!(vm.agent, VmAgent::HafenLibvirt | VmAgent::HafenXen),
        })
    };
    virtual_machines(cib).into_iter().filter_map(managed_vm).collect()
}

fn uuid(domain: &Document) -> Option<String> {
    Some(domain.root().child("uuid")?.text().trim().replace('-', "").to_lowercase())
}

/// Reads a VM's definition and links on this host.
pub(crate) trait VmFiles {
    fn text(&self, paths: &Paths) -> Option<String>;
    /// Returns the paths of the disks that the VM uses exclusively.
    fn disks(&self, paths: &Paths) -> Vec<String>;
    fn domain(&self, paths: &Paths) -> Option<Document>;
    fn name(&self, paths: &Paths) -> Option<String>;
    /// Returns the VM's Xen domain name, which is also the name of its saved image.
    fn xen_name(&self, paths: &Paths) -> Option<String>;
    /// Whether the VM's resource refers to this file or link, directly or through other links.
    fn uses_file(&self, paths: &Paths, path: &Path) -> bool;
    /// Whether the VM's definition is missing or unusable on this host.
    fn lacks_definition(&self, paths: &Paths) -> bool;
    /// Whether libvirt has its own definition, from which `virsh start` would run the VM.
    fn is_defined_twice(&self, paths: &Paths) -> bool;
    /// Whether libvirt has a definition of another domain with the VM's name.
    fn has_namesake(&self, paths: &Paths) -> bool;
    /// Returns the domain name, the driver's URI and the autostart link, if libvirtd starts the VM at boot.
    fn autostart(&self, paths: &Paths) -> Option<(String, &'static str, PathBuf)>;
    /// Whether the VM uses libvirt's Xen driver.
    fn is_libvirt_xen(&self, paths: &Paths) -> bool;
    /// Whether the VM is a paravirtualised Xen guest.
    fn is_pv(&self, paths: &Paths) -> bool;
}

impl VmFiles for ManagedVm {
    fn text(&self, paths: &Paths) -> Option<String> {
        if let Some(packed) = &self.stored {
            return hafen_vm_definition::VmDefinition::unpack(packed).ok().map(|definition| definition.text);
        }
        let bytes = hafen_cib::text::plain(disk::read(&paths.at(&self.file)).ok()?).ok()?;
        Some(String::from_utf8_lossy(&bytes).into_owned())
    }

    fn disks(&self, paths: &Paths) -> Vec<String> {
        let definition =
            self.text(paths).and_then(|text| hafen_vm_definition::VmDefinition::parse(&text).ok());
        let written = definition
            .into_iter()
            .flat_map(|definition| definition.disks)
            .filter(hafen_vm_definition::Disk::is_exclusive);
        written.map(|disk| disk.source).collect()
    }

    fn domain(&self, paths: &Paths) -> Option<Document> {
        Document::parse(&self.text(paths)?).ok()
    }

    fn name(&self, paths: &Paths) -> Option<String> {
        Some(self.domain(paths)?.root().child("name")?.text().trim().to_owned())
            .filter(|name| !name.contains('/'))
    }

    fn xen_name(&self, paths: &Paths) -> Option<String> {
        if !self.is_xl {
            return self.name(paths);
        }
        let in_file = || XlConfig::parse(&self.text(paths)?).value("name").map(str::to_owned);
        Some(self.name.clone().or_else(in_file).unwrap_or_else(|| self.id.clone()))
            .filter(|name| !name.contains('/'))
    }

    fn uses_file(&self, paths: &Paths, path: &Path) -> bool {
        let links = std::iter::successors(Some(paths.at(&self.file)), |link| {
            Some(link.parent()?.join(fs::read_link(link).ok()?))
        });
        let identity = |path: &Path| fs::symlink_metadata(path).ok().map(|found| (found.dev(), found.ino()));
        links.take(LINKS_MAXIMUM).any(|link| identity(&link) == identity(path))
    }

    fn lacks_definition(&self, paths: &Paths) -> bool {
        match self.is_xl {
            true => self.text(paths).is_none_or(|text| text.is_empty()),
            false => self.name(paths).is_none(),
        }
    }

    fn is_defined_twice(&self, paths: &Paths) -> bool {
        let files = |name| DEFINITIONS.map(|(_, folder)| format!("{folder}/{name}.xml"));
        self.name(paths).into_iter().flat_map(files).any(|file| paths.at(file).exists())
    }

    fn has_namesake(&self, paths: &Paths) -> bool {
        let Some((name, own)) = self.name(paths).zip(self.domain(paths).as_ref().and_then(uuid)) else {
            return false;
        };
        let defined =
            |folder| uuid(&Document::parse(&inspect::text(paths.at(format!("{folder}/{name}.xml")))).ok()?);
        DEFINITIONS.iter().filter_map(|(_, folder)| defined(folder)).any(|other| other != own)
    }

    fn autostart(&self, paths: &Paths) -> Option<(String, &'static str, PathBuf)> {
        let name = self.name(paths)?;
        let links = AUTOSTART.map(|(uri, folder)| (uri, paths.at(format!("{folder}/{name}.xml"))));
        let (uri, link) = links.into_iter().find(|(_, link)| link.is_symlink())?;
        Some((name, uri, link))
    }

    fn is_libvirt_xen(&self, paths: &Paths) -> bool {
        self.domain(paths).is_some_and(|domain| domain.root().attribute("type") == Some("xen"))
    }

    fn is_pv(&self, paths: &Paths) -> bool {
        if self.is_xl {
            return self.text(paths).is_some_and(|text| XlConfig::parse(&text).is_pv());
        }
        self.domain(paths).is_some_and(|domain| {
            let kind = domain.root().child("os").and_then(|os| os.child("type"));
            kind.is_some_and(|kind| matches!(kind.text().trim(), "xen" | "linux"))
        })
    }
}

/// Returns the VMs in the local daemon's configuration. The list is empty without a daemon, as on a joining host.
pub(super) fn of_cluster(host: &Host) -> Vec<ManagedVm> {
    let xml =
        Client::connect(&host.paths.daemon_socket(), REPLY_TIMEOUT).and_then(|mut client| client.cib(false));
    xml.ok().and_then(|xml| Cib::parse(&xml).ok()).map(|cib| of(&cib)).unwrap_or_default()
}

/// Turns libvirt's autostart off for these VMs. Returns a note for each that had it.
pub(super) fn end_autostart(paths: &Paths, vms: &[ManagedVm]) -> Result<Vec<String>, HostError> {
    let found: Vec<_> = vms.iter().filter_map(|vm| vm.autostart(paths)).collect();
    // Remove all links first: virsh can start libvirtd, which would then read them. The virsh calls only update what a running
    // libvirtd shows.
    found.iter().try_for_each(|(_, _, link)| disk::remove(link))?;
    let end = |(name, uri, _): (String, &str, PathBuf)| {
        let arguments = ["-c", uri, "autostart", "--disable", "--domain", &name];
        let _ = services::output(&paths.at("/usr/bin/virsh"), &arguments, VIRSH_TIMEOUT);
        format!("autostart of {name} is now off: the cluster starts it")
    };
    Ok(found.into_iter().map(end).collect())
}

/// Whether a domain runs here that would delete its TPM state if it stopped without a definition. Domains started by the cluster
/// never do.
fn would_lose_tpm_state(paths: &Paths, name: &str) -> Result<bool, HostError> {
    let status = disk::read_text_optional(&paths.at(format!("/run/libvirt/qemu/{name}.xml")))?;
    let domain = |text: &str| Some(Document::parse(text).ok()?.root().child("domain")?.to_xml_compact());
    Ok(status.is_some_and(|text| {
        domain(&text).is_none_or(|xml| hafen_vm_definition::keeping_tpm_state(&xml).is_some())
    }))
}

/// Whether libvirt has snapshots, checkpoints or a saved state of a domain. It would forget them with the definition.
fn has_libvirt_records(paths: &Paths, name: &str) -> bool {
    let at = |place: String| paths.at(format!("/var/lib/libvirt/{place}"));
    let has_entries = |place| fs::read_dir(at(place)).is_ok_and(|mut entries| entries.next().is_some());
    ["snapshot", "checkpoint"].iter().any(|kind| has_entries(format!("qemu/{kind}/{name}")))
        || ["qemu", "libxl"].iter().any(|driver| at(format!("{driver}/save/{name}.save")).exists())
}

/// Removes libvirt's own definitions of the VMs that Hafen starts from another definition, and keeps a backup. libvirt writes the
/// definition again at each block job of a VM that was imported while running. Returns a note for each.
pub(super) fn end_definitions(paths: &Paths, vms: &[ManagedVm]) -> Result<Vec<String>, HostError> {
    let mut notes = Vec::new();
    for vm in vms.iter().filter(|vm| vm.has_own_agent) {
        let Some((name, own)) = vm.name(paths).zip(vm.domain(paths).as_ref().and_then(uuid)) else {
            continue;
        };
        for (uri, folder) in DEFINITIONS {
            let file = paths.at(format!("{folder}/{name}.xml"));
            let Some(text) = disk::read_text_optional(&file)? else { continue };
            let is_same = Document::parse(&text).is_ok_and(|domain| uuid(&domain).as_ref() == Some(&own));
            let is_needed =
                vm.stored.is_none() && (vm.uses_file(paths, &file) || has_libvirt_records(paths, &name));
            if !is_same || is_needed || would_lose_tpm_state(paths, &name)? {
                continue;
            }
            let first = file.with_extension("xml.before-hafen");
            let copy = if first.exists() { file.with_extension("xml.defined-again") } else { first };
            disk::write_whole(&copy, text.as_bytes(), 0o600)?;
            let keep: &[&str] = if uri.starts_with("qemu") { &["--keep-nvram", "--keep-tpm"] } else { &[] };
            // Ignore errors: this fails if libvirtd is not running, or has only written the file.
            let _ = services::output(
                &paths.at("/usr/bin/virsh"),
                &[&["-c", uri, "undefine", "--domain", &name], keep].concat(),
                VIRSH_TIMEOUT,
            );
            disk::remove(&file)?;
            notes.push(format!(
                "libvirt's own definition of {name} is now {}: the cluster starts it",
                copy.display()
            ));
        }
    }
    Ok(notes)
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::{PermissionsExt, symlink};

    use super::*;

    #[test]
    fn a_definition_with_a_tpm_stays_only_while_a_copy_runs_that_would_delete_its_state() {
        let root = tempfile::tempdir().unwrap();
        let paths = Paths::new(root.path());
        let xml = "<domain type='kvm'><name>a</name><uuid>0c9f5c1e-7a52-4b6e-8d51-3f0a1b2c3d4e</uuid><memory>65536</memory>\
                   <devices><tpm><backend type='emulator'/></tpm></devices></domain>";
        let stored = Some(hafen_vm_definition::VmDefinition::parse(xml).unwrap().packed());
        let vms = [ManagedVm { id: "a".into(), stored, has_own_agent: true, ..ManagedVm::default() }];
        let (file, status) = (paths.at("/etc/libvirt/qemu/a.xml"), paths.at("/run/libvirt/qemu/a.xml"));
        let keeping = hafen_vm_definition::keeping_tpm_state(xml).unwrap();
        for (running, stays) in [(None, false), (Some(keeping.as_str()), false), (Some(xml), true)] {
            disk::write_whole(&file, xml.as_bytes(), 0o600).unwrap();
            if let Some(domain) = running {
                disk::write_whole(&status, format!("<domstatus>{domain}</domstatus>").as_bytes(), 0o600)
                    .unwrap();
            }
            end_definitions(&paths, &vms).unwrap();
            assert_eq!(file.exists(), stays, "{running:?}");
        }
    }

    #[test]
    fn a_definition_beside_the_file_of_a_resource_is_removed_unless_something_needs_it() {
        let xml = b"<domain><name>a</name><uuid>0c9f5c1e-7a52-4b6e-8d51-3f0a1b2c3d4e</uuid></domain>";
        let own = "/etc/libvirt/qemu/a.xml";
        for (file, has_own_agent, record, stays) in [
            ("/srv/a.xml", true, "snapshot/b/1.xml", false),
            ("/srv/a.xml", true, "snapshot/a/1.xml", true),
            ("/srv/a.xml", true, "save/a.save", true),
            ("/srv/a.xml", false, "other", true),
            ("/link.xml", true, "other", true),
            (own, true, "other", true),
        ] {
            let root = tempfile::tempdir().unwrap();
            let paths = Paths::new(root.path());
            for path in ["/srv/a.xml", own, &format!("/var/lib/libvirt/qemu/{record}")] {
                disk::write_whole(&paths.at(path), xml, 0o600).unwrap();
            }
            symlink(paths.at(own), paths.at("/link.xml")).unwrap();
            let vm = ManagedVm { id: "a".into(), file: file.into(), has_own_agent, ..ManagedVm::default() };
            end_definitions(&paths, &[vm]).unwrap();
            assert_eq!((paths.at(own).exists(), paths.at(file).exists()), (stays, true), "{file} {record}");
        }
    }

    #[test]
    fn a_resource_that_starts_from_the_file_of_libvirt_can_be_started_by_hand() {
        let root = tempfile::tempdir().unwrap();
        let paths = Paths::new(root.path());
        for (file, can) in [("/srv/a.xml", false), ("/etc/libvirt/qemu/a.xml", true)] {
            disk::write_whole(&paths.at(file), b"<domain><name>a</name></domain>", 0o600).unwrap();
            let vm = ManagedVm { id: "a".into(), file: file.into(), ..ManagedVm::default() };
            assert_eq!(vm.is_defined_twice(&paths), can);
        }
    }

    #[test]
    fn no_link_is_left_when_virsh_first_runs() {
        let root = tempfile::tempdir().unwrap();
        let paths = Paths::new(root.path());
        let (links, virsh, seen) = (paths.at(AUTOSTART[0].1), paths.at("/usr/bin/virsh"), paths.at("/seen"));
        [&links, &paths.at("/usr/bin")].into_iter().for_each(|folder| fs::create_dir_all(folder).unwrap());
        fs::write(&virsh, format!("#!/bin/sh\nls {} >>{}\n", links.display(), seen.display())).unwrap();
        fs::set_permissions(&virsh, fs::Permissions::from_mode(0o755)).unwrap();
        let vms = ["a", "b"].map(|name| {
            let file = format!("/{name}.xml");
            fs::write(paths.at(&file), format!("<domain><name>{name}</name></domain>")).unwrap();
            symlink(paths.at(&file), links.join(format!("{name}.xml"))).unwrap();
            ManagedVm { id: name.into(), file, ..ManagedVm::default() }
        });
        assert_eq!(end_autostart(&paths, &vms).unwrap().len(), 2);
        assert_eq!(fs::read_to_string(seen).unwrap(), "");
    }
}
