//! The daemons of a lab, for the commands of `hafen` and for Pacemaker's tools. Their sockets are looked up for each connection,
//! because the path changes when a host reboots.

use std::ffi::OsString;
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::{Command, ExitCode};
use std::time::Duration;

use hafen_client::{Client, SOCKET_VARIABLE};
use hafen_commands::arguments::ConnectionOptions;
use hafen_commands::exit::WrongInput;
use hafen_commands::target::Daemons;

use crate::{FOLDER_VARIABLE, Lab, LabError, Layout};

#[derive(Debug)]
pub(super) struct LabDaemons {
    pub(super) layout: Layout,
    /// The host that the user has chosen.
    pub(super) host: Option<String>,
}

impl Daemons for LabDaemons {
    fn connect(&self, timeout: Duration) -> anyhow::Result<Client> {
        let lab = Lab::open(&self.layout)?;
        let client = match &self.host {
            Some(host) => lab.client(host, timeout),
            None => lab.any_client(timeout).map(|(_, client)| client),
        };
        client.map_err(|error| match error {
            LabError::Client(error) => error.into(),
            other => other.into(),
        })
    }

    fn connect_all(&self, timeout: Duration) -> anyhow::Result<Vec<Client>> {
        let lab = Lab::open(&self.layout)?;
        let all: Vec<Client> =
            lab.spec().hosts.iter().filter_map(|host| lab.client(&host.name, timeout).ok()).collect();
        if all.is_empty() {
            return Err(WrongInput("no host of the lab answers".to_owned()).into());
        }
        Ok(all)
    }
}

/// Returns the sockets of the running hosts in the lab of `HAFEN_LAB`. Pacemaker's tools use a lab only if it is named
/// explicitly.
pub fn named_lab_sockets() -> Vec<PathBuf> {
    let is_named = std::env::var_os(FOLDER_VARIABLE).is_some_and(|folder| !folder.is_empty());
    let Some(lab) = is_named.then(|| Lab::open(&Layout::chosen(None)).ok()).flatten() else {
        return Vec::new();
    };
    lab.spec().hosts.iter().filter_map(|host| lab.daemon_socket(&host.name).ok()).collect()
}

/// Runs one of Pacemaker's tools in place of this process, against the host of `--host` or else the first that replies.
pub fn run_applet(connection: &ConnectionOptions, call: &[OsString]) -> anyhow::Result<ExitCode> {
    let lab = Lab::open(&Layout::chosen(connection.lab.as_deref()))?;
    let host = match &connection.host {
        Some(host) => host.clone(),
        None => lab.any_client(connection.timeout())?.0,
    };
    let mut command = Command::new(std::env::current_exe()?);
    Err(command.arg0("hafen").args(call).env(SOCKET_VARIABLE, lab.daemon_socket(&host)?).exec().into())
}
