//! Settings from guides for Pacemaker that a cluster takes, and that cost its VMs downtime.

use hafen_cib::Cib;
use hafen_vm::{VmAgent, virtual_machines};

/// Each with its fix.
#[must_use]
pub fn pitfalls(cib: &Cib) -> Vec<(String, &'static str)> {
    let (mut all, vms) = (Vec::new(), virtual_machines(cib));
    let is_libvirtd =
        |kind: &str| ["libvirtd", "libvirt-bin", "virtqemud"].contains(&kind.trim_end_matches(".service"));
    if vms.iter().any(|vm| vm.agent == VmAgent::HafenLibvirt) {
        for one in cib.primitives().filter(|one| is_libvirtd(one.agent_type())) {
            let what = format!(
                "{} makes libvirtd a resource, and each of its failures can restart the host's VMs",
                one.id()
            );
            all.push((what, "Leave it to systemd: the VMs' agent restarts it"));
        }
    }
    if cib.property_boolean("shutdown-lock") && !vms.is_empty() {
        let what = "with shutdown-lock, the VMs of a host that reboots are shut down instead of migrated, and still start elsewhere";
        all.push((what.to_owned(), "Remove that property"));
    }
    all
}
