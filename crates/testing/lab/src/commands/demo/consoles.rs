//! The web consoles of a demo, and the page of its first VM. They listen on loopback addresses only.

use std::io::ErrorKind;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::sync::Arc;

use hafen_commands::target;
use hafen_system::disk;
use hafen_web_console::{ConsoleSettings, PORT, Server};

use crate::commands::daemons::LabDaemons;
use crate::demo::{DemoVm, lan, tour};
use crate::{Lab, LabError};

/// Port of the demo's consoles if this host belongs to a real cluster.
const SPARE_PORT: u16 = 17_630;
const USER: &str = "demo";
const PAGE_ADDRESS: Ipv4Addr = Ipv4Addr::new(127, 0, 0, 100);

/// The demo's ports, held from before the lab starts. Each has its own address, because browsers share cookies between all ports
/// of an address.
#[derive(Debug)]
pub(super) struct Ports {
    consoles: Vec<TcpListener>,
    page: TcpListener,
}

impl Ports {
    /// Reserves the chosen port. Without a choice, takes the usual one, or any free one if that is in use.
    pub(super) fn reserve(hosts: usize, chosen: Option<u16>) -> Result<Self, LabError> {
        // The console of a real cluster on this host must always find its port free.
        let usual = if target::has_own_cluster() { SPARE_PORT } else { PORT };
        match chosen {
            Some(port) => Self::bind(hosts, port),
            None => Self::bind(hosts, usual).or_else(|_| Self::bind(hosts, 0)),
        }
    }

    fn bind(hosts: usize, port: u16) -> Result<Self, LabError> {
        let bind = |address: Ipv4Addr| {
            TcpListener::bind((address, port)).map_err(|error| {
                LabError::State(match error.kind() {
                    ErrorKind::AddrInUse => {
                        format!("port {port} of {address} is in use. Choose another with --port")
                    }
                    _ => format!("cannot listen on {address}:{port}: {error}"),
                })
            })
        };
        let consoles = (1..=u8::MAX).take(hosts).map(|at| bind(Ipv4Addr::new(127, 0, 0, at)));
        Ok(Self { consoles: consoles.collect::<Result<_, _>>()?, page: bind(PAGE_ADDRESS)? })
    }

    /// Serves a console for each host, and the page of `web`, until this process ends. Returns the lines with their URLs, the user
    /// and the password.
    pub(super) fn serve(self, lab: &Arc<Lab>, web: Option<&DemoVm>) -> anyhow::Result<String> {
        let letters = disk::random::<12>()?.map(|byte| char::from(b'a' + byte % 26));
        let password = String::from_iter(letters);
        let accounts = lab.layout().root().join("console-accounts");
        hafen_sys::write_private(&accounts, format!("{USER} {password}\n").as_bytes())?;
        let url = |address: SocketAddr| format!("http://{address}/");
        let page = url(self.page.local_addr()?);
        let mut others = Vec::new();
        for (host, reserved) in lab.spec().hosts.iter().zip(&self.consoles) {
            others.push((host.name.clone(), url(reserved.local_addr()?)));
        }
        for ((host, _), reserved) in others.iter().zip(self.consoles) {
            let address = reserved.local_addr()?;
            drop(reserved);
            let daemons = LabDaemons { layout: lab.layout().clone(), host: Some(host.clone()) };
            let server = Server::bind(ConsoleSettings {
                connect: target::connector(Arc::new(daemons), host.clone()),
                listen: Some(address),
                certificate: None,
                accounts: Some(accounts.clone()),
                others: others.clone(),
                private_metrics: false,
            })?;
            let routes = tour::routes(Arc::clone(lab), web.map(|_| page.clone()));
            std::thread::spawn(move || server.run_with(Some(routes)).map(drop));
        }
        let first = others.first().map_or("", |(_, url)| url);
        let mut lines = format!("Web console: {first}  user {USER}, password {password}\n");
        if let Some(web) = web {
            lan::forward(self.page, Arc::clone(lab), web.address);
            lines += &format!("Page of {}: {page}\n", web.name);
        }
        Ok(lines)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_chosen_port_that_is_in_use_is_refused() {
        let free = Ports::reserve(2, Some(0)).expect("free ports");
        let addresses = free.consoles.iter().chain([&free.page]).map(|one| one.local_addr().expect("bound"));
        let addresses: Vec<SocketAddr> = addresses.collect();
        assert!(addresses.iter().all(|address| address.ip().is_loopback()));
        let port = addresses[0].port();
        let refusal = Ports::reserve(1, Some(port)).expect_err("in use").to_string();
        assert_eq!(refusal, format!("port {port} of 127.0.0.1 is in use. Choose another with --port"));
    }
}
