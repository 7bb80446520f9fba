//! Identifies the user at the other end of the daemon's socket.

use std::fs;
use std::io;
use std::time::Duration;

use hafen_cib::acl::User;
use tokio::net::UnixStream;
use tokio::process::Command;

/// Timeout for looking up a user who is not in `/etc/passwd`, such as one from a directory service.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(5);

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
        Some(self.uid).filter(|_| !self.is_root())
    }

    /// Looks up the user and the current groups. `None` if no ACL applies: for root, `hacluster` and the user that runs the
    /// daemon.
    pub(crate) async fn user(self) -> Option<User> {
        if self.is_root() {
            return None;
        }
        let Self { uid, gid } = self;
        let mut user = User::numbered(uid, gid, &table("/etc/passwd"), &table("/etc/group"));
        if user.name.starts_with('#') {
            let passwd = said("getent", &["passwd", &uid.to_string()]).await;
            user = User::numbered(uid, gid, &passwd, &table("/etc/group"));
            let groups = said("id", &["-Gnz", &uid.to_string()]).await;
            user.groups.extend(groups.split_terminator('\0').map(str::to_owned));
        }
        Some(user).filter(|user| !user.is_almighty())
    }
}

/// Looks up a user by name, with the current groups. `None` if no ACL applies to that user.
pub(crate) async fn named(name: &str) -> Option<User> {
    let passwd = table("/etc/passwd");
    let mut user = User::named(name, &passwd, &table("/etc/group"));
    let is_local = passwd.lines().any(|line| line.split(':').next() == Some(name));
    if !is_local {
        let groups = said("id", &["-Gnz", "--", name]).await;
        user.groups.extend(groups.split_terminator('\0').map(str::to_owned));
    }
    Some(user).filter(|user| !user.is_almighty())
}

fn table(path: &str) -> String {
    fs::read_to_string(path).unwrap_or_default()
}

/// Returns a program's standard output. Empty if it fails or times out.
async fn said(program: &str, words: &[&str]) -> String {
    let output = Command::new(program).args(words).kill_on_drop(true).output();
    match tokio::time::timeout(LOOKUP_TIMEOUT, output).await {
        Ok(Ok(output)) if output.status.success() => String::from_utf8_lossy(&output.stdout).into_owned(),
        _ => String::new(),
    }
}
