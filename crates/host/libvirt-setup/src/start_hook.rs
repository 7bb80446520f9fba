//! A hook of libvirt that refuses `virsh start` for a VM that the cluster runs on another host.
//!
//! It is installed only where libvirt has to keep its own definition of such a VM. It refuses only on the daemon's word, so a
//! daemon that is away, hangs or is of an older release never prevents a start.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;

use hafen_api::{NodeState, ResourceState, StatusReport};
use hafen_cib::Cib;
use hafen_cib::views::ResourceKind;
use hafen_client::{Client, REPLY_TIMEOUT};
use hafen_peer::request::vm::ManagedVm;
use hafen_sys::Signal;
use hafen_system::{HostError, Paths, disk, host, inspect, surroundings};

use crate::managed_vms::{self, VmFiles};

/// Makes `hafen hypervisor` print the [`refusal`] for the domain in its value.
pub const VARIABLE: &str = "HAFEN_CHECK_START";
const FILES: [&str; 2] = ["/etc/libvirt/hooks/qemu.d/hafen", "/etc/libvirt/hooks/libxl.d/hafen"];

/// libvirt calls a hook with the domain and the phase. An incoming migration has `migrate` before its `prepare`.
fn script(program: &str) -> String {
    let program = program.replace('\'', r"'\''");
    format!(
        r#"#!/bin/sh
# Written by Hafen: refuses to start a VM that the cluster runs on another host.
arriving="/run/hafen/arriving-$1"
case $2 in
migrate) touch "$arriving" 2>/dev/null ;;
prepare)
    rm "$arriving" 2>/dev/null && exit 0
    why=$({VARIABLE}=$1 timeout 10 '{program}' hypervisor </dev/null 2>/dev/null)
    [ -z "$why" ] || {{ echo "$why" >&2; exit 1; }}
    ;;
esac
exit 0
"#
    )
}

/// Installs the hook if libvirt has a definition of one of these VMs. Returns a note if it was missing.
pub(super) fn install(paths: &Paths, vms: &[ManagedVm]) -> Result<Option<String>, HostError> {
    if !vms.iter().any(|vm| vm.is_defined_twice(paths)) {
        return Ok(None);
    }
    let text = script(&host::own_program()?);
    let is_new = FILES.iter().any(|file| !paths.at(file).exists());
    for file in FILES.map(|file| paths.at(file)) {
        if disk::read_text_optional(&file)?.as_ref() != Some(&text) {
            // libvirt would run an executable file while it is being written, and fail a start with that.
            disk::write_whole(&file, text.as_bytes(), 0o644)?;
        }
        fs::set_permissions(&file, Permissions::from_mode(0o755))
            .map_err(HostError::system("change", &file))?;
    }
    if is_new {
        reload_libvirtd(paths);
    }
    Ok(is_new.then(|| format!("{} now refuses to start a VM that runs on another host", FILES[0])))
}

/// libvirtd looks for new hooks when it starts, and at this signal.
fn reload_libvirtd(paths: &Paths) {
    let recorded = inspect::text(paths.at("/run/libvirtd.pid")).parse::<u32>().ok();
    if let Some(pid) = recorded.filter(|pid| surroundings::processes_named(paths, "libvirtd").contains(pid)) {
        // This fails only if libvirtd has just ended.
        let _ = hafen_sys::kill_process(pid, Signal::HUP);
    }
}

pub(super) fn remove(paths: &Paths) -> Result<(), HostError> {
    FILES.iter().try_for_each(|file| disk::remove(&paths.at(file)))
}

/// Returns the other host on which the cluster keeps the VM running. In maintenance, the cluster's knowledge may be outdated.
fn other_host<'a>(cib: &Cib, status: &'a StatusReport, id: &str) -> Option<&'a str> {
    let resource = cib.resource(id)?;
    let mut containers = std::iter::successors(resource.parent(), |one| one.parent());
    let is_managed = resource.meta_boolean("is-managed")
        && !resource.meta_boolean("maintenance")
        && !cib.property_boolean("maintenance-mode");
    if !status.quorate || !is_managed || containers.any(|one| one.kind() != ResourceKind::Group) {
        return None;
    }
    let report = status.resources.iter().find(|one| one.id == id && one.state == ResourceState::Running)?;
    let [host] = report.hosts.as_slice() else { return None };
    let state = status.hosts.iter().find(|one| one.name == *host)?.state.clone();
    (*host != status.host && matches!(state, NodeState::Online | NodeState::Standby)).then_some(host)
}

/// Returns why a domain must not start on this host.
#[must_use]
pub fn refusal(paths: &Paths, domain: &str) -> Option<String> {
    let mut client = Client::connect(&paths.daemon_socket(), REPLY_TIMEOUT).ok()?;
    let cib = Cib::parse(&client.cib(false).ok()?).ok()?;
    let (mut vms, status) = (managed_vms::of(&cib), client.brief_status().ok()?);
    // The cluster's own start is then allowed before the files of the other VMs are read, whose storage may hang.
    let is_starting =
        |id: &str| status.resources.iter().any(|one| one.id == id && one.state == ResourceState::Starting);
    vms.sort_by_key(|vm| !is_starting(&vm.id));
    let mut named = vms.iter().filter(|vm| vm.name(paths).as_deref() == Some(domain));
    let vm = named.next()?;
    let id = &vm.id;
    // Two resources can give their domains one name, on different hosts.
    let host = other_host(&cib, &status, id).filter(|_| named.next().is_none() && !vm.has_namesake(paths))?;
    Some(format!(
        "The cluster runs {id} on {host}, and a second copy would damage its disks. To move it here, run `hafen vm migrate {id} {}`",
        status.host
    ))
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use hafen_api::{HostReport, ResourceReport};

    use super::*;

    fn cib(properties: &str, [open, close]: [&str; 2], meta: &str) -> Cib {
        let pair = |text: &str| match text.split_once('=') {
            Some((name, value)) => format!(r#"<nvpair id="{name}" name="{name}" value="{value}"/>"#),
            None => String::new(),
        };
        let (properties, meta) = (pair(properties), pair(meta));
        Cib::parse(&format!(
            r#"<cib><configuration><crm_config><cluster_property_set id="p">{properties}</cluster_property_set></crm_config>
            <resources>{open}<primitive id="web" class="ocf" provider="hafen" type="libvirt">
            <meta_attributes id="m">{meta}</meta_attributes></primitive>{close}</resources></configuration></cib>"#
        ))
        .unwrap()
    }

    fn status(state: ResourceState, on: &str, state_of_b: NodeState) -> StatusReport {
        let host = |name: &str, state| HostReport { name: name.into(), state, ..HostReport::default() };
        let web =
            ResourceReport { id: "web".into(), state, hosts: vec![on.into()], ..ResourceReport::default() };
        StatusReport {
            host: "a".into(),
            quorate: true,
            hosts: vec![host("a", NodeState::Online), host("b", state_of_b)],
            resources: vec![web],
            ..StatusReport::default()
        }
    }

    #[test]
    fn only_a_managed_vm_that_is_known_to_run_elsewhere_is_refused() {
        let (plain, running) =
            (cib("", ["", ""], ""), status(ResourceState::Running, "b", NodeState::Online));
        for refusing in [&plain, &cib("", ["<group id='g'>", "</group>"], "")] {
            assert_eq!(other_host(refusing, &running, "web"), Some("b"));
        }
        for allowing in [
            cib("maintenance-mode=true", ["", ""], ""),
            cib("", ["", ""], "is-managed=false"),
            cib("", ["", ""], "maintenance=true"),
            cib("", ["<clone id='c'>", "</clone>"], ""),
        ] {
            assert_eq!(other_host(&allowing, &running, "web"), None);
        }
        for allowing in [
            status(ResourceState::Running, "a", NodeState::Online),
            status(ResourceState::Starting, "b", NodeState::Online),
            status(ResourceState::Running, "b", NodeState::Maintenance),
            StatusReport { quorate: false, ..running },
        ] {
            assert_eq!(other_host(&plain, &allowing, "web"), None);
        }
    }

    #[test]
    fn the_hook_is_installed_only_for_a_definition_of_libvirt_and_leaves_no_file() {
        let root = tempfile::tempdir().unwrap();
        let paths = Paths::new(root.path());
        let vm = |file: &str| {
            disk::write_whole(&paths.at(file), b"<domain><name>web</name></domain>", 0o644).unwrap();
            let (id, file) = ("web".into(), file.into());
            [ManagedVm { id, file, stored: None, name: None, is_xl: false, has_own_agent: true }]
        };
        let modes = || {
            FILES
                .map(|file| fs::metadata(paths.at(file)).ok().map(|found| found.permissions().mode() & 0o777))
        };
        assert_eq!((install(&paths, &vm("/srv/web.xml")).unwrap(), modes()), (None, [None; 2]));
        let own = vm("/etc/libvirt/qemu/web.xml");
        assert!(install(&paths, &own).unwrap().is_some());
        assert_eq!((install(&paths, &own).unwrap(), modes()), (None, [Some(0o755); 2]));
        remove(&paths).unwrap();
        assert_eq!(modes(), [None; 2]);
    }

    #[test]
    fn the_hook_fails_only_when_the_program_gives_a_reason() {
        let root = tempfile::tempdir().unwrap();
        let program = root.path().join("it's hafen");
        let hook =
            script(&program.display().to_string()).replace("/run/hafen", &root.path().display().to_string());
        let call = |phase: &str| {
            let output =
                Command::new("sh").args(["-c", &hook, "hook", "my vm", phase, "begin"]).output().unwrap();
            assert!(output.stdout.is_empty(), "libvirt would take it for a new definition");
            (output.status.success(), String::from_utf8(output.stderr).unwrap())
        };
        let allowed = (true, String::new());
        assert_eq!(call("prepare"), allowed, "the program is not installed");
        fs::write(&program, format!("#!/bin/sh\necho \"no ${VARIABLE}\"\n")).unwrap();
        fs::set_permissions(&program, Permissions::from_mode(0o755)).unwrap();
        assert_eq!([call("migrate"), call("prepare"), call("stopped")], [0; 3].map(|_| allowed.clone()));
        assert_eq!(call("prepare"), (false, "no my vm\n".to_owned()));
    }
}
