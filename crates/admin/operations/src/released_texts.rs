//! The origin of a recorded change, in the form that release 0.1.0 stores and reads: `USER: PROGRAM, undoes VERSION on HOST`.
//!
//! All hosts share these records, and they have no other field for the user or the undone version. So this is a stored format: its
//! wording must not change.

const UNDOES: &str = ", undoes ";

/// Returns the origin of a change that undoes the change to `version`.
pub(crate) fn origin_of_undo(origin: &str, version: &str) -> String {
    format!("{origin}{UNDOES}{version}")
}

/// Returns the version that a change with this origin undoes.
pub(crate) fn undone_version(origin: &str) -> Option<&str> {
    origin.split_once(UNDOES)?.1.split_whitespace().next()
}

/// Returns the user in an origin. `None` for the cluster's own changes.
pub(crate) fn user_of(origin: &str) -> Option<&str> {
    Some(origin.split_once(": ")?.0)
}

/// Whether a user made the change. The origin of the cluster's own changes has no name and colon.
pub(crate) fn is_by_user(origin: &str) -> bool {
    origin.contains(": ")
}
