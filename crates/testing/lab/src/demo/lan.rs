//! Reaches the demo's VMs from outside the lab, through a host on their network.

use std::fs::File;
use std::io::{self, Read, Write};
use std::net::{Ipv4Addr, Shutdown, TcpListener, TcpStream};
use std::os::fd::AsFd;
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};

use crate::Lab;

const HTTP_PORT: u16 = 80;
const CONNECT_TIMEOUT: Duration = Duration::from_millis(1500);
const IDLE_TIMEOUT: Duration = Duration::from_secs(10);
/// Limit of concurrent connections. Further ones are closed.
const CONNECTIONS_MAXIMUM: usize = 32;
const REQUEST_BYTES: usize = 8 << 10;
const UNAVAILABLE: &str = "HTTP/1.0 503 Service Unavailable\r\nContent-Type: text/plain\r\nRefresh: 2\r\n\r\n\
    The VM is not responding. This page reloads by itself.\n";

/// Connects to a VM's web server.
pub(crate) fn connect(lab: &Lab, vm: Ipv4Addr) -> io::Result<TcpStream> {
    let hosts = lab.power().list().map_err(io::Error::other)?;
    let plugged_in = hosts.iter().filter(|host| lab.is_cut_off(&host.host).is_ok_and(|is_cut| !is_cut));
    for init in plugged_in.filter_map(|host| host.init) {
        let Ok(network) = File::open(format!("/proc/{init}/ns/net")) else { continue };
        // A thread stays in the namespace that it enters, so each attempt gets its own.
        let attempt = thread::spawn(move || {
            move_into_link_name_space(network.as_fd(), Some(LinkNameSpaceType::Network))?;
            TcpStream::connect_timeout(&(vm, HTTP_PORT).into(), CONNECT_TIMEOUT)
        });
        match attempt.join().unwrap_or_else(|_| Err(io::ErrorKind::Other.into())) {
            // This host is still booting.
            Err(error) if error.kind() == io::ErrorKind::NetworkUnreachable => {}
            outcome => return outcome,
        }
    }
    Err(io::ErrorKind::NetworkUnreachable.into())
}

/// Forwards the connections of a listener to a VM's web server, until this process ends.
pub(crate) fn forward(listener: TcpListener, lab: Arc<Lab>, vm: Ipv4Addr) {
    thread::spawn(move || {
        let open = Arc::new(());
        for client in listener.incoming().flatten() {
            if Arc::strong_count(&open) > CONNECTIONS_MAXIMUM {
                continue;
            }
            let (lab, slot) = (Arc::clone(&lab), Arc::clone(&open));
            thread::spawn(move || {
                // The client sees the failure.
                let _ = relay(&client, &lab, vm);
                drop(slot);
            });
        }
    });
}

fn relay(mut client: &TcpStream, lab: &Lab, vm: Ipv4Addr) -> io::Result<()> {
    limit_idle_time(client)?;
    // Browsers open connections in advance, and each would start a process in the VM.
    let mut request = [0; REQUEST_BYTES];
    let length = client.read(&mut request)?;
    if length == 0 {
        return Ok(());
    }
    let Ok(server) = connect(lab, vm) else { return client.write_all(UNAVAILABLE.as_bytes()) };
    limit_idle_time(&server)?;
    (&server).write_all(&request[..length])?;
    thread::scope(|scope| {
        scope.spawn(|| io::copy(&mut { client }, &mut &server));
        let copied = io::copy(&mut &server, &mut { client });
        client.shutdown(Shutdown::Both).and(copied.map(drop))
    })
}

fn limit_idle_time(stream: &TcpStream) -> io::Result<()> {
    stream.set_read_timeout(Some(IDLE_TIMEOUT))?;
    stream.set_write_timeout(Some(IDLE_TIMEOUT))
}
