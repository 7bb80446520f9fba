//! `hafen vm note` and `hafen vm tag`.

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use hafen_cib::text::printable;
use hafen_cib::{Cib, Element};
use hafen_operations::{Cluster, NOTES_BYTES_MAXIMUM, notes_of, set_notes, set_tags, tags_of, vms_with_tag};

use super::cluster_of;
use crate::arguments::ConnectionOptions;
use crate::arguments::vm::lifecycle::TagCommand;
use crate::commands::editing;
use crate::exit::WrongInput;
use crate::target;

/// Prints a VM's notes, or replaces them. `-` reads standard input.
pub(super) fn note(vm: &str, text: Option<String>, connection: &ConnectionOptions) -> anyhow::Result<()> {
    let mut cluster = cluster_of(vm, connection, &format!("vm note {vm}"))?;
    let Some(mut text) = text else {
        notes_of(&cluster.cib(false)?, vm).iter().for_each(|notes| outln!("{}", printable(notes)));
        return Ok(());
    };
    if text == "-" {
        // The margin is for line breaks at the end.
        let read = io::read_to_string(io::Read::take(io::stdin(), 2 * NOTES_BYTES_MAXIMUM as u64));
        let read = read.ok().filter(|text| text.len() < 2 * NOTES_BYTES_MAXIMUM);
        let wrong = || WrongInput(format!("notes are UTF-8 text of at most {NOTES_BYTES_MAXIMUM} bytes"));
        read.ok_or_else(wrong)?.trim_end().clone_into(&mut text);
    }
    cluster.label_vm(vm, |cib| set_notes(cib, vm, &text))?;
    editing::print_note(&mut cluster);
    Ok(())
}

pub(super) fn tag(command: TagCommand, connection: &ConnectionOptions) -> anyhow::Result<()> {
    let (vm, tags, verb) = match &command {
        TagCommand::List { vm, json } => return list(vm.as_deref(), *json, connection),
        TagCommand::Add { vm, tags } => (vm, tags, "add"),
        TagCommand::Remove { vm, tags } => (vm, tags, "remove"),
    };
    let given: BTreeSet<String> = tags.iter().cloned().collect();
    let mut cluster = cluster_of(vm, connection, &format!("vm tag {verb} {vm}"))?;
    cluster.label_vm(vm, |cib| {
        let present = tags_of(cib, vm);
        set_tags(
            cib,
            vm,
            &if matches!(command, TagCommand::Add { .. }) { &present | &given } else { &present - &given },
        )
    })?;
    editing::print_note(&mut cluster);
    Ok(())
}

fn list(vm: Option<&str>, json: bool, connection: &ConnectionOptions) -> anyhow::Result<()> {
    let cib = super::configuration(&mut target::connect(connection)?)?;
    vm.iter().try_for_each(|vm| super::known(&cib, vm))?;
    let names = cib.section("tags").into_iter().flat_map(Element::children).filter_map(Element::id);
    let mut all: BTreeMap<&str, Vec<String>> = names.map(|tag| (tag, vms_with_tag(&cib, tag))).collect();
    all.retain(|_, vms| vms.iter().any(|one| vm.is_none_or(|vm| one == vm)));
    if json {
        let rows: Vec<_> =
            all.iter().map(|(tag, vms)| serde_json::json!({ "tag": tag, "vms": vms })).collect();
        outln!("{}", serde_json::to_string_pretty(&rows)?);
    } else if vm.is_some() {
        all.keys().for_each(|tag| outln!("{tag}"));
    } else {
        all.iter().for_each(|(tag, vms)| outln!("{tag}: {}", vms.join(" ")));
    }
    Ok(())
}

/// Prints a VM's tags and notes on standard error, so that standard output stays a valid definition.
pub(super) fn show(cib: &Cib, vm: &str) {
    let tags = Vec::from_iter(tags_of(cib, vm));
    if !tags.is_empty() {
        eprintln!("Tags: {}", tags.join(" "));
    }
    if let Some(notes) = notes_of(cib, vm) {
        eprintln!("Notes: {}", printable(&notes).replace('\n', "\n       "));
    }
}

/// Prints what a running VM's guest reports, also on standard error. Prints nothing if its host does not know.
pub(super) fn show_guest(cluster: &mut Cluster, vm: &str) {
    let status = cluster.running().ok().and_then(|client| client.brief_status().ok());
    let Some(guest) = status.and_then(|status| cluster.guests(&status, Some(vm)).remove(vm)) else { return };
    if let Some(os) = &guest.os {
        eprintln!("Guest OS: {}", printable(os));
    }
    if !guest.addresses.is_empty() {
        let addresses: Vec<String> = guest.addresses.iter().map(|one| one.address.to_string()).collect();
        eprintln!("Addresses: {}", addresses.join(" "));
    }
}
