//! `crm_node`: shows this host's name and ID, the membership and quorum, and removes node entries.

use std::process::ExitCode;

use hafen_api::{HostReport, NodeState, Reply, Request};
use hafen_cib::xml::escaped_value;
use hafen_client::Client;
use hafen_operations::Cluster;
use hafen_system::Paths;
use hafen_system::corosync_conf::CorosyncConf;

use super::options::{CommandSpec, Operand, ParsedArgs, flag, old, valued};
use super::output::{self, CrmExit, Failed, Printed};

const SPEC: CommandSpec = CommandSpec {
    name: "crm_node",
    about: "Shows hosts of the cluster as the cluster knows them",
    options: &[
        flag('i', "cluster-id", "The number of this host"),
        flag('l', "list", "All hosts: number, name, and whether each is a member now"),
        flag('n', "name", "The name of this host"),
        flag('p', "partition", "The hosts of this part of the cluster"),
        flag('q', "quorum", "1 if this part has quorum, 0 if not"),
        valued('N', "name-for-id", "ID", "The name of the host with that number"),
        valued('R', "remove", "NAME", "Forget a host that is no longer configured (needs --force)"),
        flag('f', "force", "Do it although it is dangerous"),
        flag('Q', "quiet", "Print less"),
        // Corosync is the only cluster layer.
        old('C', "corosync", Operand::None),
    ],
    examples: "Examples:\n  crm_node -n\n  crm_node -l\n  crm_node -N 2",
};

const COMMANDS: [char; 7] = ['i', 'l', 'n', 'p', 'q', 'N', 'R'];
/// Pacemaker's name for the daemon that this tool connects to, for error messages.
const CONTROLLER: &str = "controller";

/// Name and node ID of the daemon's host.
pub(super) struct OwnHost {
    pub(super) name: String,
    pub(super) id: u32,
}

/// Asks the daemon for its host's name and ID.
pub(super) fn own_host(client: &mut Client) -> Result<OwnHost, Failed> {
    match client.request(Request::WhoAmI) {
        Ok(Reply::Host { name, id, .. }) => Ok(OwnHost { name, id }),
        Ok(other) => Err(Failed::new(CrmExit::Protocol, format!("an unexpected answer: {other:?}"))),
        Err(error) => Err(output::failed_request(CONTROLLER, &error)),
    }
}

/// The host that takes the attributes of an agent in a container or guest node, with `container-attribute-target=host`.
pub(super) fn attribute_host() -> Option<String> {
    let meta = |name: &str| std::env::var(format!("OCF_RESKEY_CRM_meta_{name}")).ok();
    meta("physical_host").filter(|_| meta("container_attribute_target").as_deref() == Some("host"))
}

pub(super) fn run(words: &[String]) -> ExitCode {
    output::run(&SPEC, words, act)
}

fn act(given: &ParsedArgs) -> Result<Printed, Failed> {
    let Some(command) = given.last(&COMMANDS) else {
        eprint!("{}", SPEC.help());
        return Err(Failed::silent(CrmExit::Usage));
    };
    if command == 'R' && !given.has('f') {
        return Err(Failed::usage(
            "The supplied command is considered dangerous.  To prevent accidental destruction of the cluster, the \
             --force flag is required in order to proceed.",
        ));
    }
    let mut client = output::connect().map_err(|error| output::failed_request(CONTROLLER, &error))?;
    let mut printed = Printed::default();
    match command {
        'n' => {
            let own = own_host(&mut client)?;
            printed
                .add(&own.name, &format!("<node-info nodeid=\"0\" uname=\"{}\"/>", escaped_value(&own.name)));
        }
        'i' => {
            let own = own_host(&mut client)?;
            printed.add(&own.id.to_string(), &format!("<node-info nodeid=\"{}\"/>", own.id));
        }
        'N' => name_for(given.value(&['N']).unwrap_or_default(), &mut client, &mut printed)?,
        'R' => remove(given.value(&['R']).unwrap_or_default(), client)?,
        _ => from_status(command, &mut client, &mut printed)?,
    }
    Ok(printed)
}

fn from_status(command: char, client: &mut Client, printed: &mut Printed) -> Result<(), Failed> {
    let status = client.status().map_err(|error| output::failed_request(CONTROLLER, &error))?;
    if command == 'q' {
        let text = if status.quorate { "1" } else { "0" };
        printed.add(text, &format!("<cluster-info quorum=\"{}\"/>", status.quorate));
        return Ok(());
    }
    let listed = |host: &&HostReport| command == 'l' || is_member(host);
    let hosts: Vec<&HostReport> = status.hosts.iter().filter(listed).collect();
    let element = |host: &&HostReport| {
        format!(
            "  <node id=\"{}\" name=\"{}\" state=\"{}\"/>\n",
            host.id,
            escaped_value(&host.name),
            state(host)
        )
    };
    let xml: String = hosts.iter().map(element).collect();
    let lines: Vec<String> = match command {
        'p' => vec![hosts.iter().map(|host| host.name.clone()).collect::<Vec<_>>().join(" ")],
        _ => hosts.iter().map(|host| format!("{} {} {}", host.id, host.name, state(host))).collect(),
    };
    printed.add(&lines.join("\n"), &format!("<nodes>\n{xml}</nodes>"));
    Ok(())
}

/// Whether a host is a member of this partition.
fn is_member(host: &HostReport) -> bool {
    !matches!(host.state, NodeState::Offline | NodeState::Unclean | NodeState::DaemonLost)
}

fn state(host: &HostReport) -> &'static str {
    if is_member(host) { "member" } else { "lost" }
}

/// Prints the name for a node ID. As in Pacemaker, an invalid ID means this host.
fn name_for(id: &str, client: &mut Client, printed: &mut Printed) -> Result<(), Failed> {
    let name = match id.parse::<u32>() {
        Ok(id) if id > 0 => {
            let status = client.status().map_err(|error| output::failed_request(CONTROLLER, &error))?;
            status.hosts.into_iter().find(|host| host.id == id).map(|host| host.name)
        }
        _ => Some(own_host(client)?.name),
    };
    match name {
        Some(name) => {
            printed.add(&name, &format!("<node-info nodeid=\"{id}\" uname=\"{}\"/>", escaped_value(&name)));
            Ok(())
        }
        None => {
            eprintln!("Node is not known to cluster");
            Err(Failed::silent(CrmExit::NoHost))
        }
    }
}

/// Whether this host's corosync.conf lists a host.
pub(crate) fn is_listed(name: &str) -> bool {
    let text = std::fs::read_to_string(Paths::default().corosync_conf()).unwrap_or_default();
    text.parse::<CorosyncConf>().is_ok_and(|conf| conf.node(name).is_some())
}

/// Removes a host's node entry, for the crm shell.
pub(super) fn forget(name: &str) -> ExitCode {
    output::run_and_print(SPEC.name, || {
        let client = output::connect().map_err(|error| output::failed_request(CONTROLLER, &error))?;
        remove(name, client).map(|()| Printed::default())
    })
}

/// Deletes a node's entry from the configuration. Refuses for a member or a host in corosync.conf, which needs `hafen remove`.
fn remove(name: &str, mut client: Client) -> Result<(), Failed> {
    let failed = |error| output::failed_request(CONTROLLER, &error);
    let status = client.status().map_err(failed)?;
    if status.hosts.iter().any(|host| host.name == name && is_member(host)) {
        let text = format!("{name} is a member of the cluster: take it out with `hafen remove {name}`");
        return Err(Failed::new(CrmExit::Unsafe, text));
    }
    if is_listed(name) {
        let text = format!(
            "{name} is in corosync.conf, and would come back: take it out with `hafen remove {name}`"
        );
        return Err(Failed::new(CrmExit::Unsafe, text));
    }
    let mut cluster = Cluster::of_daemon(client).by(hafen_terminal::origin(SPEC.name));
    cluster.forget_host(name).map(drop).map_err(|failure| output::failed_operation(CONTROLLER, failure))
}
