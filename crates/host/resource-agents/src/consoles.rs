//! Publishes a VM's consoles. `DIR/RESOURCE/serial` links to the Unix socket of a serial port, and `DIR/RESOURCE/screen` to that
//! of a VNC server. The daemon connects authorized clients to them, also from other hosts.
//!
//! Any agent can publish a console in this way. A link whose socket is gone counts as no console.

use std::fs;
use std::io;
use std::os::unix::fs::{DirBuilderExt, symlink};
use std::path::PathBuf;

/// Folder of the links. It is local to the host, and empty after a boot.
pub const DIR: &str = "/run/hafen/consoles";
/// Environment variable that overrides [`DIR`].
pub const DIR_VARIABLE: &str = "HAFEN_CONSOLES_DIR";

fn folder(resource: &str) -> Option<PathBuf> {
    let is_name = !resource.is_empty() && !resource.starts_with('.') && !resource.contains('/');
    let dir = std::env::var_os(DIR_VARIABLE).filter(|dir| !dir.is_empty());
    is_name.then(|| dir.map_or_else(|| PathBuf::from(DIR), PathBuf::from).join(resource))
}

/// Replaces the console links of a resource with these.
pub(crate) fn publish(resource: &str, sockets: &[(&str, PathBuf)]) -> io::Result<()> {
    let Some(folder) = folder(resource) else { return Ok(()) };
    match fs::remove_dir_all(&folder) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
        _ if sockets.is_empty() => return Ok(()),
        _ => {}
    }
    fs::DirBuilder::new().recursive(true).mode(0o700).create(&folder)?;
    sockets.iter().try_for_each(|(kind, socket)| symlink(socket, folder.join(kind)))
}
