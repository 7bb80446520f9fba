//! Finds the route to a migration's target, and checks that the target can take the VM.

use std::process::Command;

use hafen_hypervisor::outcome::AgentError;
use hafen_hypervisor::program::{self, quoted};
use hafen_hypervisor::xen::names::base_name;
use hafen_hypervisor::xen::transfer::{Transfer, Transport};
use hafen_hypervisor::xen::xl::{Domain, Info};
use hafen_peer::calls::{InspectXenTarget, XenTarget};
use hafen_peer::{PeerAddress, PeerClient};
use hafen_system::{Host, HostError, Paths};
use serde_json::Value;

use super::stream;
use super::vm::VmContext;

/// Separates the parts of the target's output. Login scripts may print something before the first.
const SEPARATOR: &str = "//hafen//";

/// The host that a VM migrates to.
pub(super) struct Target<'a> {
    name: &'a str,
    route: Route,
}

enum Route {
    PeerPort(Box<PeerClient>, PeerAddress),
    /// For a host of an earlier release, a closed port, and the agent without Hafen's cluster.
    Ssh {
        address: String,
        options: Vec<String>,
        peer_port_error: HostError,
    },
}

impl<'a> Target<'a> {
    pub(super) fn find(vm: &VmContext<'_>, name: &'a str) -> Result<Self, AgentError> {
        let from_attribute = address_in_attribute(vm, name);
        let in_network = crate::cluster::migration_address(name).filter(|_| from_attribute.is_none());
        let address = from_attribute.clone().unwrap_or_else(|| name.to_owned());
        // `xl` puts the address into a shell command line.
        let is_plain = address.chars().all(|sign| sign.is_ascii_alphanumeric() || ".-_:%".contains(sign));
        if !is_plain || address.is_empty() || address.starts_with('-') {
            return Err(vm.error(&format!("cannot migrate to '{address}': that is no host name or address")));
        }
        let chosen = from_attribute.or_else(|| in_network.map(|address| address.to_string()));
        let connect = |host| hafen_peer::xen::connect(&host, name, chosen.as_deref());
        let route = match Host::this(Paths::default()).and_then(connect) {
            Ok((client, to)) => Route::PeerPort(Box::new(client), to),
            Err(peer_port_error) => Route::Ssh {
                options: hafen_system::ssh::options(&address, in_network),
                address,
                peer_port_error,
            },
        };
        Ok(Self { name, route })
    }

    /// Checks the target's Xen, domains, paths and free memory.
    pub(super) fn check(
        &mut self,
        vm: &VmContext<'_>,
        domain: &Domain,
        config: &Value,
    ) -> Result<(), AgentError> {
        let needs = needs(vm, config);
        let paths: Vec<_> = needs.iter().map(|need| need.path.clone()).collect();
        let refusal = |complaint| AgentError::generic(format!("{} {complaint}", self.name));
        let found = match &mut self.route {
            Route::PeerPort(client, _) => {
                let found = client.ask(&InspectXenTarget { paths }, vm.xl.deadline.left());
                found.map_err(|error| AgentError::generic(error.to_string()))?
            }
            Route::Ssh { address, options, peer_port_error } => {
                let mut ssh = Command::new("ssh");
                ssh.args(options).arg(&address).arg(format!("sh -c {}", quoted(&script(&paths))));
                let answer = program::run(&mut ssh, vm.xl.deadline).map_err(|why| {
                    AgentError::generic(format!(
                        "{peer_port_error}. 'ssh {address}' as root fails, too: {why}"
                    ))
                })?;
                parse(&answer).map_err(refusal)?
            }
        };
        judge(vm, domain, &needs, found).map_err(refusal)
    }

    pub(super) fn begin_transfer(self, vm: &VmContext<'_>, domain: &Domain) -> Result<Transfer, AgentError> {
        match &self.route {
            Route::PeerPort(_, to) => {
                Transfer::begin(vm.notes, domain, Transport::PeerPort { command: &stream::sender(to)? })
            }
            Route::Ssh { address, options, .. } => {
                Transfer::begin(vm.notes, domain, Transport::Ssh { address, options })
            }
        }
    }
}

/// Returns the host's value of the attribute that `node_ip_attribute` names.
fn address_in_attribute(vm: &VmContext<'_>, node: &str) -> Option<String> {
    let name = vm.parameters.node_ip_attribute.as_deref()?;
    let query = |lifetime| {
        let words =
            ["crm_attribute", "--query", "--quiet", "--node", node, "--name", name, "--lifetime", lifetime];
        program::tool(&words, vm.xl.deadline)
    };
    let value = query("forever").or_else(|_| query("reboot"));
    value.inspect_err(|why| eprintln!("WARNING: using the name {node}, not its attribute {name}: {why}")).ok()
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

/// Returns the shell script that does the work of [`InspectXenTarget`] in a single ssh login.
fn script(paths: &[String]) -> String {
    let mut script = format!("echo {SEPARATOR}; xl info 2>&1; echo {SEPARATOR}; xl list; echo {SEPARATOR}");
    for (position, path) in paths.iter().enumerate() {
        script += &format!("; test -e {} || echo {position}", quoted(path));
    }
    script
}

fn parse(answer: &str) -> Result<XenTarget, String> {
    let ["", info, list, missing] = answer.split(SEPARATOR).collect::<Vec<_>>()[..] else {
        return Err(
            "prints other text at an ssh login, which breaks xl migrate. Silence root's login scripts there"
                .to_owned(),
        );
    };
    let missing = missing.lines().filter_map(|line| line.parse().ok()).collect();
    Ok(XenTarget { info: info.to_owned(), list: list.to_owned(), missing })
}

fn judge(
    vm: &VmContext<'_>,
    domain: &Domain,
    needs: &[RequiredPath],
    found: XenTarget,
) -> Result<(), String> {
    let info = Info(found.info);
    let (Ok(mut free_mib), Some(domains)) =
        (info.value("free_memory").parse::<u64>(), Domain::table(&found.list))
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
    if let Some(need) = found.missing.iter().find_map(|position| needs.get(*position)) {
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
