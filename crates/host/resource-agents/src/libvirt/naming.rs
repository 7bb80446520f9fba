//! Finds the domain of a resource that the agent has not seen running on this host.
//!
//! A probe or stop may report "not running" only if it knows which domain to check, or if the host has no domain that could be
//! the VM. A wrong guess lets the cluster start a second copy.

use std::fs;
use std::path::{Path, PathBuf};

use hafen_hypervisor::identify;
use hafen_hypervisor::libvirt::identity::{Definition, DomainIdentity, STATE_DIR, Uuid};
use hafen_hypervisor::libvirt::{LibvirtDriver, qemu};
use hafen_hypervisor::outcome::{AgentError, OcfCode};
use hafen_hypervisor::xen::xl::Xl;
use hafen_sys::Deadline;

use super::parameters::Parameters;

/// Returns the resource's domain. If it cannot be identified, the error names the candidates.
pub(super) fn find(parameters: &Parameters, deadline: Deadline) -> Result<DomainIdentity, AgentError> {
    if let Ok(definition) = Definition::read(&parameters.config) {
        return Ok(cache(parameters, definition.identity));
    }
    let stem = parameters.config.file_stem().map(|stem| stem.to_string_lossy().into_owned());
    let name = parameters.name.clone().or(stem).unwrap_or_else(|| parameters.resource.clone());
    let guess = DomainIdentity { name, uuid: None };
    // The parameter `name` identifies the domain. With neither a name nor a valid path, nothing was ever started.
    if parameters.name.is_some() || parameters.config.as_os_str().is_empty() {
        return Ok(guess);
    }
    let mut names = match parameters.driver {
        LibvirtDriver::Qemu => {
            qemu::process_names().map_err(|error| AgentError::generic(format!("/proc: {error}")))?
        }
        LibvirtDriver::Xen => Xl { deadline }.guests()?.into_iter().map(|domain| domain.name).collect(),
    };
    if names.is_empty() {
        return Ok(guess);
    }
    if let Some(domain) = identify::one_elsewhere(&parameters.resource, &parameters.config, deadline) {
        let uuid = domain.uuid.as_deref().and_then(Uuid::parse);
        return Ok(cache(parameters, DomainIdentity { name: domain.name, uuid }));
    }
    if let Some(identity) = cached(parameters) {
        return Ok(identity);
    }
    let of_others = DomainIdentity::noted_names();
    names.retain(|name| !of_others.contains(name));
    if names.is_empty() || names.contains(&guess.name) {
        return Ok(guess);
    }
    let (file, names) = (parameters.config.display(), names.join(" or "));
    let reason = format!(
        "no host can read {file}, and the VM may be the domain {names}. Restore the file or set the parameter name"
    );
    Err(AgentError::new(OcfCode::Configured, reason))
}

fn path(parameters: &Parameters, extension: &str) -> PathBuf {
    Path::new(STATE_DIR).join(format!("{}.{extension}", parameters.resource.replace('/', "_")))
}

fn write(path: &Path, bytes: &[u8]) {
    if let Err(error) = hafen_sys::closed_folder(Path::new(STATE_DIR)).and_then(|()| fs::write(path, bytes)) {
        eprintln!("WARNING: cannot write to {STATE_DIR}: {error}");
    }
}

/// Returns the domain that the file defined when it was last read, here or on another host.
fn cached(parameters: &Parameters) -> Option<DomainIdentity> {
    let (file, identity): (PathBuf, DomainIdentity) =
        serde_json::from_slice(&fs::read(path(parameters, "defined")).ok()?).ok()?;
    (file == parameters.config).then_some(identity)
}

fn cache(parameters: &Parameters, identity: DomainIdentity) -> DomainIdentity {
    if cached(parameters).as_ref() != Some(&identity)
        && let Ok(bytes) = serde_json::to_vec(&(&parameters.config, &identity))
    {
        write(&path(parameters, "defined"), &bytes);
    }
    identity
}

/// Returns the result of an action on a domain that cannot be identified.
///
/// A probe fails as "not configured", so that the cluster starts the VM nowhere. A stop succeeds only once such a probe, or a
/// start that could not read the file, has reported the problem: a mistyped path must not get the host fenced.
pub(super) fn unidentified(
    parameters: &Parameters,
    action: &str,
    error: AgentError,
) -> Result<(), AgentError> {
    match action {
        "stop" if path(parameters, "reported").exists() => return Ok(()),
        "monitor" | "status" => mark_reported(parameters),
        _ => {}
    }
    Err(error)
}

/// Records that a probe or start has reported the missing file to the cluster.
pub(super) fn mark_reported(parameters: &Parameters) {
    write(&path(parameters, "reported"), b"");
}
