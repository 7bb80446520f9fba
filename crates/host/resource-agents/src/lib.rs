//! Shell: Hafen's own agents. `ocf:hafen:libvirt`, `xen` and `qemu` run VMs, and `qemu-receiver` accepts incoming live migrations
//! for `qemu`. `ocf:hafen:ping` reports how many addresses a host reaches, and
//! `systemd` starts and stops units. `storage` has the agents for the storage under the VMs' disks.
//!
//! All are in one executable. The link by which it was started selects the agent: see [`agent_of`]. An agent returns its result
//! as the exit status ([`OcfCode`]), and prints the reason for a failure to standard error as `ocf-exit-reason:...`.
#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "a shell")]

mod absence;
pub mod accel;
mod bounded;
mod chain;
mod cloud_init;
mod cluster;
pub mod consoles;
pub mod description;
mod guest_failure;
mod image_locks;
mod json_lines;
mod late_writes;
mod libvirt;
mod lost_locks;
mod monitor_scripts;
pub mod operation;
pub mod ping;
pub mod qemu;
mod remote;
mod shared_disks;
mod storage;
pub mod systemd;
mod values;
mod vlans;
mod volumes;
mod xen;

use std::collections::BTreeMap;
use std::path::Path;

use hafen_hypervisor::outcome::{AgentError, OcfCode};

pub use libvirt::quick::quick_check;

/// Prefix of the environment variable of a resource parameter.
pub(crate) const PARAMETER: &str = "OCF_RESKEY_";
/// The agents by name, as `hafen ocf NAME ACTION` takes them.
pub const AGENTS: [&str; 14] = [
    "dlm",
    "o2cb",
    "target",
    "initiator",
    "replicas",
    storage::replicas::HANDLER,
    "lvmlockd",
    "pool",
    storage::proof::NAME,
    "libvirt",
    "qemu",
    "ping",
    "systemd",
    "xen",
];

/// The commands of `hafen ocf` that serve `ocf:hafen:qemu`. They are no agents, and get no link.
const QEMU_COMMANDS: [&str; 2] = ["qemu-receiver", "kvm-works"];

/// The agents that a resource can use, as `ocf:hafen:NAME`.
pub const RESOURCE_AGENTS: [&str; 11] =
    ["dlm", "initiator", "libvirt", "lvmlockd", "o2cb", "ping", "pool", "qemu", "replicas", "target", "xen"];

/// Returns the metadata XML of one of [`RESOURCE_AGENTS`].
pub fn metadata(name: &str) -> Option<String> {
    match name {
        "libvirt" => Some(libvirt::parameters::metadata()),
        _ if storage::NAMES.contains(&name) => Some(storage::metadata(name)),
        "ping" => Some(ping::metadata::XML.to_owned()),
        "qemu" => Some(qemu::metadata::to_xml()),
        "xen" => Some(xen::metadata::to_xml()),
        _ => None,
    }
}

/// Validates the parameters for one of [`RESOURCE_AGENTS`]. Returns the error if no host could start a resource with them.
pub fn fault(name: &str, parameters: &BTreeMap<&str, &str>) -> Option<String> {
    let variable = |variable: &str| match variable.strip_prefix(PARAMETER) {
        Some(name) => parameters.get(name).map(|value| (*value).to_owned()),
        None => (variable == "OCF_RESOURCE_INSTANCE").then(|| "resource".to_owned()),
    };
    let read = match name {
        "libvirt" => libvirt::parameters::Parameters::from_variables(variable).1,
        "ping" => ping::parameters::Parameters::from_variables(variable).map(drop),
        "pool" => storage::group(variable).map(drop),
        "initiator" => storage::target::iqn(variable).map(drop),
        "replicas" => storage::replicas::read(variable).map(drop),
        "target" => storage::target::Target::read(variable).map(drop),
        "qemu" => qemu::parameters::Parameters::from_variables(variable).map(drop),
        "xen" => xen::parameters::Parameters::from_variables(variable).1,
        _ => Ok(()),
    };
    read.err().map(|error| error.reason)
}

/// Returns the agent that the program's path selects: `.../resource.d/hafen/NAME`, an alias under another provider, or a fence
/// agent's file name.
pub fn agent_of(program: &Path) -> Option<&str> {
    let name = program.file_name()?.to_str()?;
    let folder = program.parent();
    let provider = folder.and_then(Path::file_name).and_then(|part| part.to_str());
    let agents = folder.and_then(Path::parent).and_then(Path::file_name).and_then(|part| part.to_str());
    match (agents, provider, name) {
        // The package hafen-pacemaker provides these two traditional names.
        (Some("resource.d"), Some("pacemaker"), "controld") => Some("dlm"),
        (Some("resource.d"), Some("ocfs2"), "o2cb") | (Some("resource.d"), Some("hafen"), _) => Some(name),
        (.., storage::proof::NAME) => Some(name),
        _ => None,
    }
}

/// Runs an action of an agent with the parameters from the environment (for a fence agent, from standard input), and returns its
/// exit status. The meaning of `action` depends on the agent:
///
/// - [`RESOURCE_AGENTS`]: an OCF action.
/// - `qemu-receiver`: the path of its socket. It returns only on an error.
/// - `kvm-works`: the path of a kernel. It prints `yes` or `no`.
/// - `firmware-keeper`: the folder of a domain's UEFI variables and TPM on this host.
/// - `lost-locks`: the ID of a QEMU's process.
/// - `xen-send`: the target's peer port, as JSON. `xen-receive`: the source's node ID.
/// - `systemd`: an action on the unit that `OCF_RESOURCE_TYPE` names, or `list`.
pub fn main(name: &str, action: &str) -> i32 {
    if action == "stop" {
        lost_locks::forget();
    }
    match name {
        "libvirt" => late_writes::with_last_read(action, libvirt::main, late_writes::stored_disks),
        "qemu" => late_writes::with_last_read(action, qemu::main, late_writes::qemu_disks),
        "qemu-receiver" => qemu::receiver::main(Path::new(action)),
        "ping" => ping::main(action),
        _ if storage::NAMES.contains(&name) => {
            if action == "stop" {
                hafen_hypervisor::backup::interrupt_stopped();
            }
            storage::main(name, action)
        }
        storage::replicas::HANDLER => storage::replicas::handler(action),
        storage::proof::NAME => storage::proof::main(),
        "systemd" => systemd::main(action),
        "xen" => late_writes::with_last_read(action, xen::main, late_writes::stored_disks),
        hafen_hypervisor::xen::transfer::SEND_COMMAND => xen::stream::send(action),
        hafen_peer::xen::RECEIVE_COMMAND => xen::stream::receive(action),
        "remote-call" => remote::main(),
        hafen_hypervisor::firmware::KEEPER_COMMAND => {
            hafen_hypervisor::firmware::run_keeper(Path::new(action))
        }
        lost_locks::COMMAND => lost_locks::main(action),
        "kvm-works" => accel::main(Path::new(action)),
        _ => {
            let unknown = AgentError::new(
                OcfCode::NotInstalled,
                format!(
                    "no agent '{name}': there are {}, and the commands {}",
                    AGENTS.join(", "),
                    QEMU_COMMANDS.join(", ")
                ),
            );
            unknown.report()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_folder_of_the_link_chooses_the_agent() {
        let cases = [
            ("/usr/lib/ocf/resource.d/hafen/qemu", Some("qemu")),
            ("/usr/lib/ocf/resource.d/pacemaker/controld", Some("dlm")),
            ("/x/resource.d/hafen/other", Some("other")),
            ("/usr/lib/ocf/resource.d/heartbeat/qemu", None),
            ("/usr/sbin/fence_hafen_dlm", Some("fence_hafen_dlm")),
            ("/usr/bin/hafen", None),
            ("hafen", None),
            ("/", None),
        ];
        for (path, agent) in cases {
            assert_eq!(agent_of(Path::new(path)), agent, "{path}");
        }
    }

    #[test]
    fn an_unknown_agent_is_not_installed() {
        assert_eq!(main("nothing", "start"), 5);
    }
}
