//! Finds the ssh login for a migration's target, and checks that the target can take the VM.

use std::process::Command;

use hafen_hypervisor::outcome::AgentError;
use hafen_hypervisor::program::{self, quoted};
use hafen_hypervisor::xen::names::base_name;
use hafen_hypervisor::xen::xl::{Domain, Info};
use serde_json::Value;

use super::vm::VmContext;

/// Separates the parts of the target's output. Login scripts may print something before the first.
const SEPARATOR: &str = "//hafen//";

/// The ssh destination and options for a host.
pub(super) struct Login {
    pub(super) address: String,
    pub(super) options: Vec<String>,
}

pub(super) fn login(vm: &VmContext<'_>, node: &str) -> Result<Login, AgentError> {
    let from_attribute = vm.parameters.node_ip_attribute.as_deref().and_then(|name| {
        let query = |lifetime| {
            let words = [
                "crm_attribute",
                "--query",
                "--quiet",
                "--node",
                node,
                "--name",
                name,
                "--lifetime",
                lifetime,
            ];
            program::tool(&words, vm.xl.deadline)
        };
        let value = query("forever").or_else(|_| query("reboot"));
        value
            .inspect_err(|why| eprintln!("WARNING: using the name {node}, not its attribute {name}: {why}"))
            .ok()
    });
    let in_network = crate::cluster::migration_address(node).filter(|_| from_attribute.is_none());
    let address = from_attribute.unwrap_or_else(|| node.to_owned());
    // `xl` puts the address into a shell command line.
    let is_plain = address.chars().all(|sign| sign.is_ascii_alphanumeric() || ".-_:%".contains(sign));
    if !is_plain || address.is_empty() || address.starts_with('-') {
        return Err(vm.error(&format!("cannot migrate to '{address}': that is no host name or address")));
    }
    Ok(Login { options: hafen_system::ssh::options(&address, in_network), address })
}

/// A path that must exist on the target, and the error text if it does not.
struct RequiredPath {
    path: String,
    complaint: String,
}

fn needs(vm: &VmContext<'_>, config: &Value) -> Vec<RequiredPath> {
    // Devices of a driver domain cannot be seen from Domain-0.
    let devices = |kind: &str| {
        let all = config[kind].as_array().into_iter().flatten();
        all.filter(|device| {
            device["backend_domname"].is_null() && device["backend_domid"].as_u64().unwrap_or(0) == 0
        })
    };
    let mut needs = Vec::new();
    // A disk with a hotplug script appears only when the VM arrives.
    let is_plain = |disk: &&Value| {
        disk["script"].as_str().is_none_or(|script| script.rsplit('/').next() == Some("block"))
    };
    let disks = devices("disks").filter(is_plain).filter_map(|disk| disk["pdev_path"].as_str());
    for path in disks.filter(|path| path.starts_with('/')) {
        needs.push(RequiredPath {
            path: path.to_owned(),
            complaint: format!("lacks the disk {path}. Attach or activate its storage there"),
        });
    }
    for card in devices("nics") {
        let bridge = match card["script"].as_str().and_then(|script| script.rsplit('/').next()) {
            None | Some("vif-bridge") => card["bridge"].as_str(),
            // VLAN tags may follow the bridge's name.
            Some("vif-openvswitch") => card["bridge"].as_str().and_then(|name| name.split(['.', ':']).next()),
            Some(_) => None,
        };
        needs.extend(bridge.map(|name| RequiredPath {
            path: format!("/sys/class/net/{name}"),
            complaint: format!("lacks the bridge {name}. Create it there"),
        }));
    }
    needs.extend(vm.parameters.name.is_none().then(|| {
        let path = vm.parameters.xmfile.to_string_lossy().into_owned();
        RequiredPath { complaint: format!("lacks the file {path}. Copy it there"), path }
    }));
    needs
}

/// Checks the target's Xen, domains, paths and free memory in a single ssh login.
pub(super) fn check(
    vm: &VmContext<'_>,
    domain: &Domain,
    config: &Value,
    Login { address, options }: &Login,
) -> Result<(), AgentError> {
    let needs = needs(vm, config);
    let mut script = format!("echo {SEPARATOR}; xl info 2>&1; echo {SEPARATOR}; xl list; echo {SEPARATOR}");
    for (position, need) in needs.iter().enumerate() {
        script += &format!("; test -e {} || echo {position}", quoted(&need.path));
    }
    let mut ssh = Command::new("ssh");
    ssh.args(options).arg(address).arg(format!("sh -c {}", quoted(&script)));
    let answer = program::run(&mut ssh, vm.xl.deadline).map_err(|why| {
        AgentError::generic(format!("'ssh {address} xl info' must work for root without a question. Check the network, authorized_keys and known_hosts: {why}"))
    })?;
    judge(vm, domain, &needs, &answer)
        .map_err(|complaint| AgentError::generic(format!("{address} {complaint}")))
}

fn judge(vm: &VmContext<'_>, domain: &Domain, needs: &[RequiredPath], answer: &str) -> Result<(), String> {
    let ["", info, list, missing] = answer.split(SEPARATOR).collect::<Vec<_>>()[..] else {
        return Err(
            "prints other text at an ssh login, which breaks xl migrate. Silence root's login scripts there"
                .to_owned(),
        );
    };
    let info = Info(info.to_owned());
    let (Ok(mut free_mib), Some(domains)) = (info.value("free_memory").parse::<u64>(), Domain::table(list))
    else {
        return Err(format!(
            "has no working xl. Check that it has booted Xen: {}",
            program::summary(&info.0)
        ));
    };
    if let Some(Domain { name, .. }) = domains.iter().find(|other| base_name(&other.name) == vm.name) {
        return Err(format!(
            "already has a domain {name}. If it is a leftover, remove it there with xl destroy"
        ));
    }
    if let Some(need) = missing.lines().find_map(|line| needs.get(line.parse::<usize>().ok()?)) {
        return Err(need.complaint.clone());
    }
    // Without `dom0_mem`, `xl` takes the memory that it needs from Domain-0.
    if !info.value("xen_commandline").contains("dom0_mem=") {
        let dom0_mib = domains.iter().find(|other| other.id == 0).map_or(0, |dom0| dom0.memory_mib);
        free_mib += dom0_mib.saturating_sub(vm.parameters.reserved_mib);
    }
    if free_mib < domain.memory_mib {
        return Err(format!(
            "has {free_mib} MiB free, and {} needs {} MiB. Stop or move a guest there",
            vm.name, domain.memory_mib
        ));
    }
    Ok(())
}
