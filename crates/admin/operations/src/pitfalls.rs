//! Dangers to VMs that a cluster tolerates: settings from guides for Pacemaker, and the state of its hosts.

use hafen_api::HostReport;
use hafen_cib::Cib;
use hafen_vm_config::{VirtualMachine, VmAgent, virtual_machines};

/// The node attribute in which a host reports local conditions that can let a resource run twice, or that hold up a VM, one per line.
pub const HOST_DANGERS: &str = "#dangers";

/// Returns the lines of a host's [`HOST_DANGERS`].
pub fn dangers_of(host: &HostReport) -> impl Iterator<Item = &str> {
    host.attributes.get(HOST_DANGERS).into_iter().flat_map(|text| text.lines())
}

/// Returns the risky settings in a configuration, each with its fix.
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
    let of_libvirt = |vm: &&VirtualMachine| {
        let parameter = |name| cib.resource(&vm.id)?.instance_attribute(name);
        parameter("uri").or_else(|| parameter("hypervisor")).is_some_and(|uri| uri.starts_with("xen"))
    };
    let of_xl = |vm: &&VirtualMachine| matches!(vm.agent, VmAgent::HafenXen | VmAgent::Xen);
    if let Some((one, other)) = vms.iter().find(of_xl).zip(vms.iter().find(of_libvirt)) {
        let what = format!(
            "{} is a Xen guest of xl and {} one of libvirt, which does not see the domains of xl",
            one.id, other.id
        );
        all.push((what, "Use one of the two tools for all Xen guests"));
    }
    if cib.property_boolean("shutdown-lock") && !vms.is_empty() {
        let what = "with shutdown-lock, the VMs of a host that reboots are shut down instead of migrated, and still start elsewhere";
        all.push((what.to_owned(), "Remove that property"));
    }
    all
}
