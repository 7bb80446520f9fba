//! `hafen console`.

use std::ffi::OsString;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::Arc;

use hafen_client::{Client, ClientError, SOCKET_PATH, SOCKET_VARIABLE};
use hafen_lab::{Lab, LabError, Layout};
use hafen_setup::corosync_conf::{CorosyncConf, NodeEntry};
use hafen_setup::{Paths, disk, pki};
use hafen_web_console::{Connect, PORT, Server, Settings};

use crate::arguments::{Connection, ConsoleOptions};
use crate::{exit, logging};

pub(super) fn run(options: ConsoleOptions, connection: &Connection) -> anyhow::Result<ExitCode> {
    if options.check_password {
        hafen_web_console::check_password()?;
        return Ok(ExitCode::SUCCESS);
    }
    hafen_sys::close_umask();
    logging::start();
    let connect = connect(connection)?;
    let is_served_here = options.behind_guard || options.accounts.is_some();
    let given = options.certificate.zip(options.key);
    // Behind the guard, the server gets the certificate from the guard, because it cannot read the key file itself.
    let certificate = match is_served_here {
        true => given.filter(|_| !options.behind_guard),
        false => given.or_else(own_certificate),
    };
    // The local corosync.conf does not list the hosts of a lab.
    let others =
        if options.others.is_empty() && connection.host.is_none() { others() } else { options.others };
    let settings = Settings {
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

/// Returns the connector for the lab host that `--host` names, or else for the local daemon.
fn connect(connection: &Connection) -> anyhow::Result<Connect> {
    if let Some(host) = connection.host.clone() {
        let lab = Lab::open(&Layout::chosen(connection.lab.as_deref()))?;
        return Ok(of_lab(lab, host));
    }
    let socket = std::env::var_os(SOCKET_VARIABLE).map_or_else(|| SOCKET_PATH.into(), PathBuf::from);
    Ok(Arc::new(move |timeout| Client::connect(&socket, timeout)))
}

/// Returns a connector for the daemon of a lab host. It remains valid when that host reboots.
pub(super) fn of_lab(lab: Lab, host: String) -> Connect {
    Arc::new(move |timeout| {
        lab.client(&host, timeout).map_err(|error| match error {
            LabError::Client(error) => error,
            other => ClientError::Connect { path: host.clone().into(), source: std::io::Error::other(other) },
        })
    })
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

/// Port of the demo's consoles if this host belongs to a real cluster.
const DEMO_SPARE_PORT: u16 = 17_630;
const DEMO_USER: &str = "demo";
/// Limit of consoles in a demo. Each gets its own loopback address, because browsers share cookies between all ports of an
/// address.
const DEMO_HOSTS_MAXIMUM: usize = 32;

/// Serves a console for each host of a demo until this process ends. Returns a line with the URL, the user and the password.
pub(super) fn of_demo(layout: &Layout) -> anyhow::Result<String> {
    let lab = Lab::open(layout)?;
    let letters = disk::random::<12>()?.map(|byte| char::from(b'a' + byte % 26));
    let password = String::from_iter(letters);
    let accounts = layout.root().join("console-accounts");
    hafen_sys::write_private(&accounts, format!("{DEMO_USER} {password}\n").as_bytes())?;
    let hosts = lab.spec().hosts.iter().take(DEMO_HOSTS_MAXIMUM).map(|host| host.name.clone());
    // The console of a real cluster on this host must always find its port free.
    let port = if crate::target::has_own_cluster() { DEMO_SPARE_PORT } else { PORT };
    let address = |at: u8| SocketAddr::from((Ipv4Addr::new(127, 0, 0, at), port));
    let all: Vec<(String, SocketAddr)> = hosts.zip(1..).map(|(host, at)| (host, address(at))).collect();
    let others: Vec<(String, String)> =
        all.iter().map(|(host, address)| (host.clone(), format!("http://{address}/"))).collect();
    let mut first = None;
    for (host, address) in all {
        let server = Server::bind(Settings {
            connect: of_lab(Lab::open(layout)?, host),
            listen: Some(address),
            certificate: None,
            accounts: Some(accounts.clone()),
            others: others.clone(),
            private_metrics: false,
        })?;
        first.get_or_insert_with(|| server.url());
        std::thread::spawn(move || server.run().map(drop));
    }
    let url = first.unwrap_or_default();
    Ok(format!("Web console: {url}  user {DEMO_USER}, password {password}\n"))
}
