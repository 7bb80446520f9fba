//! Commands that delete and rename configuration objects, and change the members of groups.

use hafen_crm_language::{ChangeError, GroupPosition};
use hafen_scheduler::resource_statuses;

use super::shell::{Outcome, Shell};
use crate::output;

pub(super) fn delete(shell: &mut Shell, words: &[String]) -> Outcome {
    let mut force = shell.settings.force;
    let mut ids = Vec::new();
    for word in words {
        match word.as_str() {
            "--force" | "-f" => force = true,
            _ => ids.push(word.clone()),
        }
    }
    if ids.is_empty() {
        return shell.fail("`delete` needs the ids of objects");
    }
    let ids = named(shell, &ids)?;
    let running = if force { Vec::new() } else { running(shell, &ids)? };
    if let Some((id, hosts)) = running.first() {
        return shell.fail(&format!(
            "resource {id} runs on {}: stop it first (`hafen crm resource stop {id}`), or `delete --force`",
            hosts.join(", ")
        ));
    }
    match hafen_crm_language::delete(&mut shell.draft()?.work, &ids) {
        Ok(done) => {
            done.moved.iter().for_each(|(id, member)| outln!("note: {id} is on {member} now"));
            done.gone.iter().for_each(|id| outln!("note: {id} depends on it and is deleted too"));
            Ok(())
        }
        Err(error) => shell.fail(&error.to_string()),
    }
}

/// Returns the IDs in `words`, with patterns such as `vm*` expanded.
fn named(shell: &mut Shell, words: &[String]) -> Result<Vec<String>, std::process::ExitCode> {
    let work = &shell.draft()?.work;
    let all: Vec<String> = hafen_crm_language::objects(work).into_iter().map(|object| object.id).collect();
    let mut ids: Vec<String> = Vec::new();
    for word in words {
        let found: Vec<&String> = match hafen_crm_language::is_pattern(word) {
            true => all.iter().filter(|id| hafen_crm_language::matches(word, id)).collect(),
            false => vec![word],
        };
        if found.is_empty() {
            return Err(shell.failed(&format!("object {word} does not exist")));
        }
        let new: Vec<String> = found.into_iter().filter(|id| !ids.contains(id)).cloned().collect();
        ids.extend(new);
    }
    Ok(ids)
}

/// Returns the running, managed primitives in or below `ids`, with their hosts. Empty for a CIB file, whatever its status section
/// holds.
fn running(shell: &Shell, ids: &[String]) -> Result<Vec<(String, Vec<String>)>, std::process::ExitCode> {
    if shell.source()?.daemon().is_none() {
        return Ok(Vec::new());
    }
    let cib = shell.read(true)?;
    let mut running: Vec<(String, Vec<String>)> = Vec::new();
    let all = resource_statuses(&cib, output::now());
    for one in all.iter().filter(|one| one.is_primitive && !one.hosts.is_empty() && !one.is_unmanaged) {
        let mut at = Some(one);
        while let Some(resource) = at {
            if ids.contains(&resource.name) {
                running.push((one.name.clone(), one.hosts.clone()));
                break;
            }
            at = resource.parent.and_then(|parent| all.get(parent));
        }
    }
    Ok(running)
}

pub(super) fn rename(shell: &mut Shell, words: &[String]) -> Outcome {
    let [old, new] = words else { return shell.fail("`rename` needs the old id and the new one") };
    // The cluster treats a renamed resource as a new one, and would start it next to the old one.
    if let Some((id, hosts)) = running(shell, std::slice::from_ref(old))?.first() {
        return shell.fail(&format!(
            "resource {id} runs on {}: stop it first (`hafen crm resource stop {id}`)",
            hosts.join(", ")
        ));
    }
    let renamed = hafen_crm_language::rename(&mut shell.draft()?.work, old, new);
    renamed.or_else(|error| shell.fail(&error.to_string()))
}

pub(super) fn modgroup(shell: &mut Shell, words: &[String]) -> Outcome {
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    let work = &mut shell.draft()?.work;
    let done: Result<(), ChangeError> = match words.as_slice() {
        [group, "add", id] => hafen_crm_language::add_to_group(work, group, id, GroupPosition::Last),
        [group, "add", id, "before", other] => {
            hafen_crm_language::add_to_group(work, group, id, GroupPosition::Before(other))
        }
        [group, "add", id, "after", other] => {
            hafen_crm_language::add_to_group(work, group, id, GroupPosition::After(other))
        }
        [group, "remove", id] => hafen_crm_language::remove_from_group(work, group, id),
        _ => return shell.fail("it is `modgroup GROUP {add ID [{before | after} ID] | remove ID}`"),
    };
    done.or_else(|error| shell.fail(&error.to_string()))
}
