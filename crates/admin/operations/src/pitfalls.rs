//! Dangers to VMs that a cluster tolerates: settings from guides for Pacemaker, and the state of its hosts.

use std::collections::BTreeMap;

use hafen_api::HostReport;
use hafen_cib::Cib;
use hafen_vm_config::{DEFINITION, VirtualMachine, VmAgent, process_name, virtual_machine, virtual_machines};
use hafen_vm_definition::VmDefinition;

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

/// A VM that has a second resource, and so can run twice.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DuplicateVm {
    /// The problem, without a full stop.
    pub what: String,
    /// False if only a file's name suggests it, since the file may define a VM with another name.
    pub is_certain: bool,
}

/// Returns the VMs that have a second resource. No file is read.
#[must_use]
pub fn duplicate_vms(cib: &Cib) -> Vec<DuplicateVm> {
    let (mut all, mut unnamed) = (Vec::new(), Vec::new());
    let mut owners: BTreeMap<String, String> = BTreeMap::new();
    for VirtualMachine { id, agent, .. } in virtual_machines(cib) {
        let Some(resource) = cib.resource(&id) else { continue };
        let stored = || Some(VmDefinition::stored(cib, &id)?.ok()?.name);
        let name = resource.instance_attribute("name").map(str::to_owned).or_else(stored);
        let file = agent.file_parameter().and_then(|parameter| resource.instance_attribute(parameter));
        if name.is_none() && file.is_some() {
            unnamed.extend(process_name(cib, resource.element()).map(|stem| (id.clone(), stem)));
        }
        let marks = name.into_iter().chain(file.map(str::to_owned));
        let others = marks.filter_map(|mark| owners.insert(mark, id.clone()));
        if let Some(other) = others.filter(|other| *other != id).min() {
            let what = format!("{id}: {other} has the same name or file, so this VM can run twice");
            all.push(DuplicateVm { what, is_certain: true });
        }
    }
    // An import leaves the files of xl where they are, and the imported resource does not name its file.
    for (id, stem) in unnamed {
        if let Some(other) = owners.get(&stem).filter(|other| **other != id) {
            let what = format!("{id}: its file is named after the VM of {other}, which can then run twice");
            all.push(DuplicateVm { what, is_certain: false });
        }
    }
    all
}

/// Returns a warning and its fix if the cluster is in maintenance mode while its watchdogs are armed. Users expect that mode to
/// make work on the network safe.
#[must_use]
pub fn watchdogs_in_maintenance(cib: &Cib) -> Option<(&'static str, &'static str)> {
    let is_armed = cib.property_timeout_ms("stonith-watchdog-timeout") != 0;
    (is_armed && cib.property_boolean("maintenance-mode")).then_some((
        "the watchdogs stay armed in maintenance mode, and reset a host with running VMs that loses quorum or its daemon",
        "Before work that can cause that, run `hafen fence disarm`",
    ))
}

/// Returns the warning of [`watchdogs_in_maintenance`] for a change that begins maintenance mode.
pub(crate) fn maintenance_warning(before: &Cib, after: &Cib) -> Option<String> {
    let (what, fix) =
        watchdogs_in_maintenance(after).filter(|_| !before.property_boolean("maintenance-mode"))?;
    Some(format!("{what}. {fix}"))
}

/// Returns why an undo would interrupt a VM that should run, or leave it unable to start.
pub(crate) fn harm_of_undo(before: &Cib, after: &Cib) -> Option<String> {
    let is_defined = |cib: &Cib, id: &str| cib.resource(id).is_some_and(|one| one.meta(DEFINITION).is_some());
    virtual_machines(before).iter().filter(|vm| vm.should_run).find_map(|vm| {
        let id = &vm.id;
        let loses_definition = is_defined(before, id) && !is_defined(after, id);
        let Some(then) = virtual_machine(after, id) else {
            return loses_definition.then(|| {
                format!("{id} would be shut down, and lose its definition. If that is meant, use `hafen vm delete {id}`")
            });
        };
        if then.agent != vm.agent {
            return Some(format!("another agent would restart {id}. Stop it first"));
        }
        // An import renames libvirt's own file on all hosts.
        let file = after.resource(id)?.instance_attribute("config")?;
        (loses_definition && file.starts_with("/etc/libvirt/")).then(|| {
            format!("{id} could not start or fail over, because its import has renamed {file}. To change it, use `hafen vm edit {id}`")
        })
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn configured(text: &str) -> Cib {
        let (mut cib, statements) = (Cib::new(), hafen_crm_language::parse(text).expect("a text"));
        hafen_crm_language::apply(&mut cib, &statements, hafen_crm_language::Mode::Update).expect("it fits");
        cib
    }

    #[test]
    fn a_second_resource_is_found_by_name_by_file_and_by_the_name_of_its_file() {
        let xml = "<domain type='kvm'><name>web</name><memory>65536</memory><devices/></domain>";
        let packed = VmDefinition::parse(xml).expect("a domain").packed();
        let stored = format!("params config=/srv/a.xml meta definition=\"{packed}\"");
        for (first, second, expected) in [
            ("params name=web", "params name=web", Some(true)),
            ("params config=/srv/a.xml", "params xmfile=/srv/a.xml", Some(true)),
            (stored.as_str(), "params name=web", Some(true)),
            ("params name=web", "params xmfile=/etc/xen/web.cfg", Some(false)),
            ("params config=/srv/web.xml", "params name=web", Some(false)),
            ("params name=web", "params xmfile=/etc/xen/web.cfg name=test", None),
            ("params config=/srv/a/vm.xml", "params xmfile=/srv/b/vm.cfg", None),
            ("params name=b", "", None),
        ] {
            let text =
                format!("primitive a ocf:hafen:libvirt {first}\nprimitive b ocf:heartbeat:Xen {second}");
            let found: Vec<bool> =
                duplicate_vms(&configured(&text)).iter().map(|one| one.is_certain).collect();
            assert_eq!(found, Vec::from_iter(expected), "{text}");
        }
    }

    #[test]
    fn the_start_of_maintenance_mode_warns_of_armed_watchdogs() {
        let cluster = |wait: &str, maintenance: &str| {
            let mut cib = Cib::new();
            cib.set_property("stonith-watchdog-timeout", wait);
            cib.set_property("maintenance-mode", maintenance);
            cib
        };
        let (armed, begun) = (cluster("34s", "false"), cluster("34s", "true"));
        assert!(maintenance_warning(&armed, &begun).is_some_and(|text| text.contains("stay armed")));
        assert_eq!(maintenance_warning(&begun, &begun), None, "later changes do not repeat it");
        assert_eq!(maintenance_warning(&armed, &armed), None);
        assert_eq!(maintenance_warning(&cluster("0", "false"), &cluster("0", "true")), None);
    }

    #[test]
    fn an_undo_of_an_import_or_an_adoption_leaves_the_vm_able_to_run() {
        let vm = |agent: &str, folder: &str, meta: &str| {
            configured(&format!(
                "primitive web ocf:{agent} params config={folder}/web.xml meta priority=1 {meta}"
            ))
        };
        let (own, imported) = ("hafen:libvirt", "definition=x");
        for (before, after, expected) in [
            (vm(own, "/srv", imported), Cib::new(), Some("would be shut down")),
            (vm(own, "/srv", ""), vm("heartbeat:VirtualDomain", "/srv", ""), Some("another agent")),
            (vm(own, "/etc/libvirt/qemu", imported), vm(own, "/etc/libvirt/qemu", ""), Some("has renamed")),
            (vm(own, "/etc/libvirt/qemu", imported), vm(own, "/etc/libvirt/qemu", "definition=y"), None),
            (vm(own, "/srv", imported), vm(own, "/srv", ""), None),
            (vm(own, "/srv", "definition=x target-role=Stopped"), Cib::new(), None),
        ] {
            let harm = harm_of_undo(&before, &after);
            assert_eq!(harm.is_some(), expected.is_some(), "{harm:?}");
            assert!(harm.zip(expected).is_none_or(|(text, part)| text.contains(part)), "{expected:?}");
        }
    }
}
