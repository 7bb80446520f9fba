//! Identifies the user at the other end of the daemon's socket.

use std::{io, iter};

use hafen_cib::acl::User;
use hafen_cib::acl::tokens::USER_PREFIX;
use hafen_sys::UserDatabase;
use tokio::net::UnixStream;

/// The client's UID and GID, as the kernel reports them.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Peer {
    uid: u32,
    gid: u32,
}

impl Peer {
    pub(crate) fn of(stream: &UnixStream) -> io::Result<Self> {
        stream.peer_cred().map(|peer| Self { uid: peer.uid(), gid: peer.gid() })
    }

    #[cfg(test)]
    pub(crate) fn numbered(uid: u32, gid: u32) -> Self {
        Self { uid, gid }
    }

    /// Whether the client is root or the user that runs the daemon.
    fn is_root(self) -> bool {
        self.uid == 0 || self.uid == rustix::process::geteuid().as_raw()
    }

    /// Returns the UID if quotas apply to the user.
    pub(crate) fn limited(self) -> Option<u32> {
        (!self.is_root()).then_some(self.uid)
    }

    /// Looks up the user and the current groups. `None` if no ACL applies: for root, `hacluster` and the user that runs the
    /// daemon.
    pub(crate) async fn user(self) -> Option<User> {
        if self.is_root() {
            return None;
        }
        let Self { uid, gid } = self;
        // The `#` keeps a UID without an entry from matching another user's numeric name.
        let unnamed = format!("#{uid}");
        look_up(unnamed.clone(), move |users| {
            let entry = users
                .user_with_id(uid)
                .filter(|entry| !entry.name.is_empty() && !entry.name.starts_with(USER_PREFIX));
            let gids = Vec::from_iter(iter::once(gid).chain(entry.as_ref().map(|entry| entry.gid)));
            (entry.map_or(unnamed, |entry| entry.name), gids)
        })
        .await
    }
}

/// Looks up a user by name, with the current groups. `None` if no ACL applies to that user.
pub(crate) async fn named(name: &str) -> Option<User> {
    let name = name.to_owned();
    if name.starts_with(USER_PREFIX) {
        return Some(User { name, groups: Vec::new() });
    }
    look_up(name.clone(), move |users| {
        let gids = Vec::from_iter(users.user(&name).map(|entry| entry.gid));
        (name, gids)
    })
    .await
}

/// Runs `identify` and looks up the groups, in another thread because a directory service may hang. `identify` returns the
/// user's name and primary groups. If that thread fails, the user is `fallback` and has no groups.
async fn look_up(
    fallback: String,
    identify: impl FnOnce(UserDatabase) -> (String, Vec<u32>) + Send + 'static,
) -> Option<User> {
    let found = tokio::task::spawn_blocking(move || {
        let users = UserDatabase::default();
        let (name, gids) = identify(users);
        let user = Some(User { name, groups: Vec::new() }).filter(|user| !user.is_almighty())?;
        Some(User { groups: users.groups_with(&user.name, &gids), ..user })
    });
    found.await.unwrap_or(Some(User { name: fallback, groups: Vec::new() }))
}
