//! `hafen link` and `hafen quorum device`.

use std::process::ExitCode;

use hafen_membership::link::{self, AddedLink};
use hafen_membership::{quorum_device, timing};
use hafen_system::corosync_conf::FallbackKind;
use hafen_system::{Host, local_daemon};

use super::setup::{print_notes, this_host};
use super::table::fitted;
use crate::arguments::{LinkCommand, QuorumDeviceCommand};
use crate::exit::WrongInput;

pub(super) fn run(command: Option<LinkCommand>, json: bool) -> anyhow::Result<ExitCode> {
    let command = command.unwrap_or(LinkCommand::List { json });
    if json && !matches!(command, LinkCommand::List { .. }) {
        return Err(WrongInput("--json is only for the list, `hafen link list --json`".to_owned()).into());
    }
    let host = this_host()?;
    let detection_ms = || host.corosync_conf().ok().as_ref().map(timing::detection_ms_of);
    let detection_before = detection_ms();
    match command {
        LinkCommand::List { json: own } => print_list(&host, json || own)?,
        LinkCommand::Add { network: Some(network), addresses, storage, .. } => {
            let kind = storage.then_some(FallbackKind::Storage);
            print_added(&host, &link::add(&host, &network, &addresses.into_iter().collect(), kind)?);
        }
        LinkCommand::Add { network: None, .. } => {
            let cib = local_daemon::cluster(&host)?.cib(false)?;
            let missing =
                || WrongInput("the cluster has no lease disk. See `hafen fence add --help`".to_owned());
            print_added(&host, &link::disk::add(&host, cib.lease_disk().ok_or_else(missing)?)?);
        }
        LinkCommand::Remove { link: text } => {
            let removed = link::remove::remove(&host, &text)?;
            print_notes(&hafen_libvirt_setup::refresh_all(&host));
            match removed {
                Some(link) => outln!("Link {link} is removed on all hosts."),
                None => outln!("The cluster has no link {text}."),
            }
            for (name, facts) in link::dlm::facts_of_all(&host)? {
                for address in facts.former {
                    outln!(
                        "The DLM on {name} still uses {address}. Keep that address until the DLM has restarted there."
                    );
                }
            }
        }
        LinkCommand::Carry => link::disk::carrier::run(&host)?,
    }
    if let Some(ms) = detection_ms().filter(|ms| Some(*ms) > detection_before) {
        eprintln!("note: a lost host is now noticed within {ms} ms, to allow for a link that flaps");
    }
    Ok(ExitCode::SUCCESS)
}

fn print_list(host: &Host, json: bool) -> anyhow::Result<()> {
    let links = link::list::list(host)?;
    if json {
        outln!("{}", serde_json::to_string_pretty(&links)?);
        return Ok(());
    }
    let mut rows = vec![["LINK", "NETWORK", "KIND", "STATE"].map(str::to_owned)];
    for one in links {
        let to =
            if one.down_to.is_empty() { String::new() } else { format!(" to {}", one.down_to.join(", ")) };
        rows.push([one.link.to_string(), one.network, one.kind.to_owned(), format!("{}{to}", one.state)]);
    }
    for line in fitted(&rows) {
        outln!("{line}");
    }
    Ok(())
}

fn print_added(host: &Host, added: &AddedLink) {
    print_notes(&hafen_libvirt_setup::refresh_all(host));
    let each: Vec<String> =
        added.addresses.iter().map(|(host, address)| format!("{host} {address}")).collect();
    outln!("Link {} is in use on all hosts: {}.", added.link, each.join(", "));
}

pub(super) fn quorum_device(command: QuorumDeviceCommand) -> anyhow::Result<ExitCode> {
    let host = this_host()?;
    match command {
        QuorumDeviceCommand::Add { server, login } => {
            quorum_device::add(&host, &server, &login, |seconds| {
                outln!(
                    "Raised stonith-watchdog-timeout to {seconds} s: with a quorum device, a lost host is reset later."
                );
            })?;
            outln!("The quorum device on {server} votes for all hosts.");
        }
        QuorumDeviceCommand::Remove { server } => {
            let removed = quorum_device::remove(&host, server.as_deref())?;
            outln!(
                "{}",
                if removed.was_there {
                    "The quorum device is removed."
                } else {
                    "The cluster has no quorum device."
                }
            );
            if let Some(warning) = removed.warning {
                eprintln!("warning: {warning}");
            }
        }
    }
    Ok(ExitCode::SUCCESS)
}
