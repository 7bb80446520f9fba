//! Finds a resource's domain, even if its configuration file has changed or is gone.
//!
//! A probe may report "not running" only if it knows which domain to check, or if the host has no domain that could be the VM. A
//! wrong guess lets the cluster start a second copy.

use hafen_hypervisor::identify;
use hafen_hypervisor::outcome::{AgentError, OcfCode};
use hafen_hypervisor::xen::names::base_name;
use hafen_hypervisor::xen::notes::{Note, Notes};
use hafen_hypervisor::xen::state::CopyState;
use hafen_hypervisor::xen::watchers::Watcher;
use hafen_hypervisor::xen::xl::Xl;

use super::config::Config;
use super::parameters::Parameters;

/// Returns the name of the resource's domain.
pub(super) fn find(
    parameters: &Parameters,
    notes: &Notes,
    xl: Xl,
    action: &str,
) -> Result<String, AgentError> {
    let in_file =
        || Config::read(&parameters.xmfile, xl.deadline).ok()?.settings.value("name").map(str::to_owned);
    let name = match (notes.read(Note::Name), parameters.name.clone().or_else(in_file)) {
        // A VM keeps the name that it was started with.
        (Some(old), Some(new)) if old != new && is_in_use(&old, xl)? => old,
        (_, Some(name)) | (Some(name), None) => name,
        (None, None) if action == "start" => parameters.resource.clone(),
        (None, None) => match search(parameters, notes, xl)? {
            Search::Found(name) => name,
            Search::Unexplained(names) => {
                return rule_out(&names, parameters, notes, action).map(|()| parameters.resource.clone());
            }
        },
    };
    notes.try_write(Note::Name, &name);
    Ok(name)
}

fn is_in_use(name: &str, xl: Xl) -> Result<bool, AgentError> {
    Ok(Watcher::all()?.iter().any(|watcher| watcher.name == name)
        || xl.guests()?.iter().any(|domain| base_name(&domain.name) == name))
}

enum Search {
    Found(String),
    /// The domains that belong to no other resource or file.
    Unexplained(Vec<String>),
}

fn search(parameters: &Parameters, notes: &Notes, xl: Xl) -> Result<Search, AgentError> {
    let mut explained = notes.all_names();
    for watcher in Watcher::all()? {
        match watcher.file() {
            Some(file) if file == parameters.xmfile => return Ok(Search::Found(watcher.name)),
            // A path that does not resolve may be a link to the missing file, so it explains nothing.
            Some(file) if file.exists() => explained.push(watcher.name),
            _ => {}
        }
    }
    let living = xl.guests()?.into_iter().filter(|domain| CopyState::of(domain) != CopyState::Ended);
    let mut names: Vec<String> = living.map(|domain| base_name(&domain.name).to_owned()).collect();
    if !names.is_empty()
        && parameters.xmfile.is_absolute()
        && let Some(domain) = identify::one_elsewhere(&parameters.resource, &parameters.xmfile, xl.deadline)
    {
        return Ok(Search::Found(domain.name));
    }
    if names.contains(&parameters.resource) {
        return Ok(Search::Found(parameters.resource.clone()));
    }
    names.retain(|name| !explained.contains(name));
    Ok(Search::Unexplained(names))
}

/// Fails if one of the unexplained domains could be the VM. A probe then fails as "not configured", so that the cluster starts
/// the VM nowhere. The stop that follows succeeds: a mistyped path must not get the host fenced.
fn rule_out(
    names: &[String],
    parameters: &Parameters,
    notes: &Notes,
    action: &str,
) -> Result<(), AgentError> {
    if matches!(action, "monitor" | "status") {
        notes.try_write(Note::Nameless, "");
    }
    let is_reported = action == "stop" && notes.read(Note::Nameless).is_some();
    if names.is_empty() || is_reported || !parameters.xmfile.is_absolute() {
        return Ok(());
    }
    let (file, names) = (parameters.xmfile.display(), names.join(" or "));
    let reason = format!(
        "cannot read a name from {file}, and the guest may be the domain {names}. Restore the file or set the parameter name"
    );
    Err(AgentError::new(OcfCode::Configured, reason))
}
