//! The cluster's guests, and what their definitions on this host say.

use std::path::PathBuf;
use std::time::Duration;

use hafen_cib::{Cib, Document};
use hafen_client::Client;
use hafen_vm::{VirtualMachine, VmAgent, virtual_machines};
use serde::{Deserialize, Serialize};

use super::conf_file::ConfFile;
use super::{in_time, libvirtd};
use crate::{Host, Paths, SetupError, disk};

const DAEMON_TIMEOUT: Duration = Duration::from_secs(10);

/// A guest of libvirt or xl that the cluster manages.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Guest {
    pub(super) id: String,
    file: String,
    is_xl: bool,
}

pub(super) fn of(cib: &Cib) -> Vec<Guest> {
    let guest = |machine: VirtualMachine| {
        let file = cib.resource(&machine.id)?.instance_attribute(machine.agent.file_parameter()?)?.to_owned();
        Some(Guest { id: machine.id, file, is_xl: matches!(machine.agent, VmAgent::Xen | VmAgent::HafenXen) })
    };
    virtual_machines(cib).into_iter().filter_map(guest).collect()
}

impl Guest {
    fn domain(&self, paths: &Paths) -> Option<Document> {
        Document::parse_bytes(&hafen_cib::text::plain(disk::read(&paths.at(&self.file)).ok()?).ok()?).ok()
    }

    fn name(&self, paths: &Paths) -> Option<String> {
        Some(self.domain(paths)?.root().child("name")?.text().trim().to_owned())
            .filter(|name| !name.contains('/'))
    }

    /// Whether its file is missing or unusable here.
    pub(super) fn lacks_definition(&self, paths: &Paths) -> bool {
        match self.is_xl {
            true => !disk::read(&paths.at(&self.file)).is_ok_and(|bytes| !bytes.is_empty()),
            false => self.name(paths).is_none(),
        }
    }

    /// Whether libvirt has a definition of its own, from which `virsh start` would run it.
    pub(super) fn is_defined_twice(&self, paths: &Paths) -> bool {
        let files = |name| ["qemu", "libxl"].map(|driver| format!("/etc/libvirt/{driver}/{name}.xml"));
        self.name(paths).into_iter().flat_map(files).any(|file| file != self.file && paths.at(file).exists())
    }

    /// The domain's name and the link by which libvirtd starts it at boot, if there is one.
    pub(super) fn autostart(&self, paths: &Paths) -> Option<(String, PathBuf)> {
        let name = self.name(paths)?;
        let links =
            ["qemu", "libxl"].map(|driver| paths.at(format!("/etc/libvirt/{driver}/autostart/{name}.xml")));
        let link = links.into_iter().find(|link| link.is_symlink())?;
        Some((name, link))
    }

    /// Whether it is a guest of libvirt's Xen driver.
    pub(super) fn is_libvirt_xen(&self, paths: &Paths) -> bool {
        self.domain(paths).is_some_and(|domain| domain.root().attribute("type") == Some("xen"))
    }

    /// Whether it is a paravirtualised Xen guest.
    pub(super) fn is_pv(&self, paths: &Paths) -> bool {
        if self.is_xl {
            // PV is xl's default on x86.
            let is_pv = |file: ConfFile| {
                file.get("type").map_or(file.get("builder") != Some("hvm"), |kind| kind == "pv")
            };
            return paths.at(&self.file).exists() && ConfFile::load(paths, &self.file).is_ok_and(is_pv);
        }
        self.domain(paths).is_some_and(|domain| {
            let kind = domain.root().child("os").and_then(|os| os.child("type"));
            kind.is_some_and(|kind| matches!(kind.text().trim(), "xen" | "linux"))
        })
    }
}

/// Turns autostart off for the cluster's guests, and for no others. Returns a note for each.
pub(super) fn end_autostart(host: &Host) -> Result<Vec<String>, SetupError> {
    // A host that joins has no daemon yet.
    let xml =
        Client::connect(&host.paths.daemon_socket(), DAEMON_TIMEOUT).and_then(|mut client| client.cib(false));
    let Some(cib) = xml.ok().and_then(|xml| Cib::parse(&xml).ok()) else { return Ok(Vec::new()) };
    let (guests, paths) = (of(&cib), host.paths.clone());
    let found: Vec<(String, PathBuf)> = in_time("reading the guests' definitions", move || {
        Ok(guests.iter().filter_map(|guest| guest.autostart(&paths)).collect())
    })?;
    let end = |(name, link): (String, PathBuf)| {
        libvirtd::plan_restart(&host.paths)?;
        disk::remove(&link)?;
        Ok(format!("autostart of {name} is now off: the cluster starts it"))
    };
    found.into_iter().map(end).collect()
}
