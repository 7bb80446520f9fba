//! The unprivileged accounts that alert programs run as.

/// Pacemaker's user, and the fallback if that does not exist.
const USERS: [&str; 2] = ["hacluster", "nobody"];
const NOBODY: (u32, u32) = (65_534, 65_534);

/// Returns the UID and GID for alert agents. `None` if this process is not root.
pub fn user() -> Option<(u32, u32)> {
    rustix::process::geteuid().is_root().then(|| USERS.into_iter().find_map(ids_of).unwrap_or(NOBODY))
}

/// Like [`user`], for curl. It connects to outside servers, so it gets an account without rights in the cluster.
pub(crate) fn network_user() -> Option<(u32, u32)> {
    rustix::process::geteuid().is_root().then(|| ids_of("hafen-alerts").unwrap_or(NOBODY))
}

fn ids_of(name: &str) -> Option<(u32, u32)> {
    hafen_sys::UserDatabase::default().user(name).map(|user| (user.uid, user.gid))
}
