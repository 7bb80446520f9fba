//! The web consoles of a demo.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;

use hafen_commands::target;
use hafen_system::disk;
use hafen_web_console::{ConsoleSettings, PORT, Server};

use crate::commands::daemons::LabDaemons;
use crate::{Lab, Layout};

/// Port of the demo's consoles if this host belongs to a real cluster.
const SPARE_PORT: u16 = 17_630;
const USER: &str = "demo";
/// Limit of consoles in a demo. Each gets its own loopback address, because browsers share cookies between all ports of an
/// address.
const HOSTS_MAXIMUM: usize = 32;

/// Serves a console for each host of a demo until this process ends. Returns a line with the URL, the user and the password.
pub(super) fn serve(layout: &Layout) -> anyhow::Result<String> {
    let lab = Lab::open(layout)?;
    let letters = disk::random::<12>()?.map(|byte| char::from(b'a' + byte % 26));
    let password = String::from_iter(letters);
    let accounts = layout.root().join("console-accounts");
    hafen_sys::write_private(&accounts, format!("{USER} {password}\n").as_bytes())?;
    let hosts = lab.spec().hosts.iter().take(HOSTS_MAXIMUM).map(|host| host.name.clone());
    // The console of a real cluster on this host must always find its port free.
    let port = if target::has_own_cluster() { SPARE_PORT } else { PORT };
    let address = |at: u8| SocketAddr::from((Ipv4Addr::new(127, 0, 0, at), port));
    let all: Vec<(String, SocketAddr)> = hosts.zip(1..).map(|(host, at)| (host, address(at))).collect();
    let others: Vec<(String, String)> =
        all.iter().map(|(host, address)| (host.clone(), format!("http://{address}/"))).collect();
    let mut first = None;
    for (host, address) in all {
        let server = Server::bind(ConsoleSettings {
            connect: target::connector(
                Arc::new(LabDaemons { layout: layout.clone(), host: Some(host.clone()) }),
                host,
            ),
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
    Ok(format!("Web console: {url}  user {USER}, password {password}\n"))
}
