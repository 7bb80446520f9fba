//! `hafen console`.

use std::ffi::OsString;
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::Arc;

use hafen_client::{Client, SOCKET_PATH, SOCKET_VARIABLE};
use hafen_commands::arguments::{ConnectionOptions, ConsoleOptions};
use hafen_commands::target::connector;
use hafen_commands::{exit, logging};
use hafen_peer::pki;
use hafen_system::Paths;
use hafen_system::corosync_conf::{CorosyncConf, NodeEntry};
use hafen_web_console::{Connect, ConsoleSettings, PORT, Server};

pub(super) fn run(options: ConsoleOptions, connection: &ConnectionOptions) -> anyhow::Result<ExitCode> {
    if options.check_password {
        hafen_web_console::check_password()?;
        return Ok(ExitCode::SUCCESS);
    }
    hafen_sys::close_umask();
    logging::start();
    let connect = connect(connection);
    let is_served_here = options.behind_guard || options.accounts.is_some();
    let given = options.certificate.zip(options.key);
    // Behind the guard, the server gets the certificate from the guard, because it cannot read the key file itself.
    let certificate = match is_served_here {
        true => given.filter(|_| !options.behind_guard),
        false => given.or_else(own_certificate),
    };
    // The local corosync.conf does not list the hosts of another cluster.
    let others =
        if options.others.is_empty() && connection.daemons.is_none() { others() } else { options.others };
    let settings = ConsoleSettings {
        connect,
        listen: options.listen,
        certificate,
        accounts: options.accounts,
        others,
        private_metrics: options.private_metrics,
    };
    if is_served_here {
        match Server::bind(settings)?.run()? {}
    }
    // The guard starts the server with the same arguments.
    let words: Vec<OsString> = std::env::args_os().skip(1).collect();
    let words: Vec<String> = words.into_iter().filter_map(|word| word.into_string().ok()).collect();
    let words: Vec<&str> = words.iter().map(String::as_str).chain(["--behind-guard"]).collect();
    let ended = hafen_web_console::guard(&settings, &words, &["console", "--check-password"])?;
    Ok(exit::status(ended.code().unwrap_or(1)))
}

/// Returns the connector for the daemons that the program supplies, or else for the local daemon.
fn connect(connection: &ConnectionOptions) -> Connect {
    if let Some(daemons) = connection.daemons.clone() {
        return connector(daemons, connection.host.clone().unwrap_or_default());
    }
    let socket = std::env::var_os(SOCKET_VARIABLE).map_or_else(|| SOCKET_PATH.into(), PathBuf::from);
    Arc::new(move |timeout| Client::connect(&socket, timeout))
}

/// Returns the certificate and key files of this host's console. The cluster's CA signs the certificate.
fn own_certificate() -> Option<(PathBuf, PathBuf)> {
    let name = rustix::system::uname().nodename().to_string_lossy().into_owned();
    let own = corosync_conf().and_then(|conf| conf.node(&name));
    let addresses = own.into_iter().flat_map(|node| node.addresses.into_values());
    let names: Vec<String> =
        [&name, "localhost", "127.0.0.1", "::1"].map(str::to_owned).into_iter().chain(addresses).collect();
    let files = pki::console_files(&Paths::default().pki_dir(), &names);
    files.inspect_err(|error| tracing::warn!("the console has no certificate: {error}")).ok()
}

fn corosync_conf() -> Option<CorosyncConf> {
    std::fs::read_to_string(Paths::default().corosync_conf()).ok()?.parse().ok()
}

/// Returns the name and the console URL of each host in corosync.conf.
fn others() -> Vec<(String, String)> {
    let nodes = corosync_conf().map(|conf| conf.nodes()).unwrap_or_default();
    let address = |node: NodeEntry| {
        let address = node.addresses.into_values().next()?;
        let address = if address.contains(':') { format!("[{address}]") } else { address };
        Some((node.name, format!("https://{address}:{PORT}/")))
    };
    nodes.into_iter().filter_map(address).collect()
}
