//! Adapts the containers of bundles that have a primitive. Their parameters are made for Pacemaker's remote daemon, and are
//! rewritten to run `hafen` instead. That happens only at the start: plans and digests use Pacemaker's parameters.

use std::collections::BTreeMap;
use std::io;
use std::process::Command;

use hafen_remote_link::container::{FOLDER_INSIDE, folder_outside};
use hafen_scheduler::bundles::{REMOTE_DAEMON, REMOTE_KEY};
use hafen_system::Paths;
use rustix::io::Errno;
use rustix::process::{Signal, WaitOptions};
use tokio::signal::unix::{SignalKind, signal};

/// Path of this executable inside a container.
pub const PROGRAM: &str = "/usr/sbin/hafen";
/// The arguments that start the remote daemon in a container.
pub const ARGUMENTS: [&str; 2] = ["remote", "--bundle"];
/// The names under which a `run-command` may start Pacemaker's remote daemon.
pub const OLD_NAMES: [&str; 2] = ["pacemaker-remoted", "pacemaker_remoted"];

/// Rewrites the parameters of a container's agent. The digest still covers the configured parameters, which are the same on all
/// hosts.
pub(crate) fn equip(parameters: &mut BTreeMap<String, String>, node: &str, program: &str) {
    let folder = folder_outside(&Paths::default(), node).display().to_string();
    let mut mounts = format!(" -v {folder}:{FOLDER_INSIDE} -v {program}:{PROGRAM}:ro");
    match parameters.get_mut("run_cmd").filter(|command| *command == REMOTE_DAEMON) {
        Some(command) => *command = format!("{PROGRAM} {}", ARGUMENTS.join(" ")),
        None => mounts.extend(OLD_NAMES.map(|name| format!(" -v {program}:/usr/sbin/{name}:ro"))),
    }
    let options = parameters.entry("run_opts".to_owned()).or_default();
    *options = options.replacen(&format!(" -v {REMOTE_KEY}:{REMOTE_KEY}"), &mounts, 1);
    leave_out_control_port(options);
    let folders = parameters.entry("mount_points".to_owned()).or_default();
    *folders = format!("{folder},{folders}");
}

/// Removes the mapping of the control port. Nothing listens on it in the container, and a remote node's own daemon may use that
/// port.
fn leave_out_control_port(options: &mut String) {
    let mut words = options.split(' ');
    let Some(port) = words.clone().find_map(|word| word.strip_prefix("PCMK_remote_port=")) else { return };
    let ports = format!("{port}:{port}");
    if let Some(mapping) = words.find(|word| *word == ports || word.ends_with(&format!(":{ports}"))) {
        *options = options.replacen(&format!(" -p {mapping}"), "", 1);
    }
}

/// Acts as a container's init process: runs the daemon, and reaps orphans. Without reaping, a dead service would appear to be
/// alive. On SIGTERM, or when the daemon exits, all processes get SIGTERM. Returns when they are gone, or after `END_TIMEOUT`.
pub(crate) async fn be_init() -> io::Result<()> {
    const END_TIMEOUT: std::time::Duration = std::time::Duration::from_secs(5);
    let (mut stop, mut ended) = (signal(SignalKind::terminate())?, signal(SignalKind::child())?);
    let daemon = Command::new(PROGRAM).args(ARGUMENTS).spawn()?.id();
    while hafen_sys::is_running(daemon) {
        tokio::select! {
            _ = stop.recv() => break,
            _ = ended.recv() => reap(),
        };
    }
    // In its PID namespace, init sees only the container's processes.
    for pid in hafen_sys::process_ids()?.into_iter().filter(|pid| *pid != 1) {
        let _ = hafen_sys::kill_process(pid, Signal::TERM);
    }
    let all_ended = async {
        while reap() {
            ended.recv().await;
        }
    };
    let _ = tokio::time::timeout(END_TIMEOUT, all_ended).await;
    Ok(())
}

/// Reaps all children that have exited. Returns whether any are still running.
fn reap() -> bool {
    loop {
        match rustix::process::wait(WaitOptions::NOHANG) {
            Ok(Some(_)) | Err(Errno::INTR) => {}
            Ok(None) => return true,
            Err(_) => return false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn equipped(command: &str) -> BTreeMap<String, String> {
        let options = format!(
            " -e PCMK_remote_port=3121 -v {REMOTE_KEY}:{REMOTE_KEY} -p 10.0.0.1:80:80 -p 10.0.0.1:3121:3121"
        );
        let pairs = [("run_cmd", command), ("run_opts", &options), ("mount_points", "/a")];
        let mut parameters = pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
        equip(&mut parameters, "web-0", "/opt/hafen");
        parameters
    }

    #[test]
    fn a_container_gets_this_program_and_neither_key_nor_port() {
        let plain = equipped(REMOTE_DAEMON);
        assert_eq!(plain["run_cmd"], "/usr/sbin/hafen remote --bundle");
        assert_eq!(
            plain["run_opts"],
            " -e PCMK_remote_port=3121 -v /run/hafen/bundles/web-0:/run/hafen-bundle -v /opt/hafen:/usr/sbin/hafen:ro -p 10.0.0.1:80:80"
        );
        assert_eq!(plain["mount_points"], "/run/hafen/bundles/web-0,/a");
        let own = equipped("/bin/sh /start");
        assert_eq!(own["run_cmd"], "/bin/sh /start");
        assert!(own["run_opts"].contains(" -v /opt/hafen:/usr/sbin/pacemaker_remoted:ro"));
    }
}
