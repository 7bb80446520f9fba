//! The daemons of a lab, for tools on a machine that has no daemon of its own. The executable supplies them, so this
//! crate does not depend on the lab.

use std::path::PathBuf;
use std::sync::OnceLock;

static FIND_SOCKETS: OnceLock<fn() -> Vec<PathBuf>> = OnceLock::new();

/// Sets the function that lists the daemons' sockets of the lab that the user has named. Only the first call counts.
pub fn find_lab_sockets_with(find: fn() -> Vec<PathBuf>) {
    FIND_SOCKETS.get_or_init(|| find);
}

pub(crate) fn sockets() -> Vec<PathBuf> {
    FIND_SOCKETS.get().map(|find| find()).unwrap_or_default()
}
