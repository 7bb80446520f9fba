//! The names of Xen's domains, which change during a migration.

use crate::outcome::{AgentError, configured};

/// The suffix that `xl` appends to the name of the target's copy until the source has given the VM up.
pub(crate) const INCOMING: &str = "--incoming";
/// The suffix that `xl` appends to the name of the source's copy just before the hand-over.
const MIGRATED_AWAY: &str = "--migratedaway";

/// Returns a domain's name without a migration suffix.
pub fn base_name(name: &str) -> &str {
    name.strip_suffix(INCOMING).or_else(|| name.strip_suffix(MIGRATED_AWAY)).unwrap_or(name)
}

/// Validates that a name can be passed to `xl create`, and be recognised in `xl list`.
pub fn parse_name(parameter: &str, name: &str) -> Result<String, AgentError> {
    if name.trim() != name || name.contains(|sign: char| sign.is_control() || "\"\\/".contains(sign)) {
        return Err(configured(parameter, name, "a name without double quotes, slashes or spaces around it"));
    }
    if ["Domain-0", "(null)"].contains(&name) || base_name(name) != name {
        return Err(configured(parameter, name, "a name that Xen does not use itself"));
    }
    Ok(name.to_owned())
}
