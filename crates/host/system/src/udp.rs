//! Tests whether UDP passes between the same port of two hosts, while Corosync may have that port open.
//!
//! A raw socket gets a copy of each datagram that the host's firewall accepts, and can send from any port. The datagrams are
//! empty, because knet ignores those silently.

use std::io;
use std::net::{IpAddr, SocketAddr, UdpSocket};
use std::time::Duration;

use hafen_sys::Deadline;
use rustix::net::{AddressFamily, SocketFlags, SocketType, bind, ipproto, socket_with};

const HEADER_BYTES: u16 = 8;
const UDP_PROTOCOL: u16 = 17;

/// One end of a test.
pub struct UdpProbe {
    /// `None` if this host lacks its address, or a route to the other one.
    socket: Option<UdpSocket>,
    datagram: Vec<u8>,
    is_ipv4: bool,
}

impl UdpProbe {
    /// Begins to collect the datagrams from `other` to `own`.
    ///
    /// # Errors
    /// If this process may not open a raw socket.
    pub fn open(own: IpAddr, other: IpAddr, port: u16) -> io::Result<Self> {
        let family = if own.is_ipv4() { AddressFamily::INET } else { AddressFamily::INET6 };
        let socket =
            UdpSocket::from(socket_with(family, SocketType::RAW, SocketFlags::CLOEXEC, Some(ipproto::UDP))?);
        let is_usable = bind(&socket, &SocketAddr::new(own, 0)).is_ok() && socket.connect((other, 0)).is_ok();
        let datagram = empty_datagram(own, other, port);
        Ok(Self { socket: is_usable.then_some(socket), datagram, is_ipv4: own.is_ipv4() })
    }

    /// Sends one datagram. If this host's own firewall refuses it, it is lost like any other.
    pub fn send(&self) {
        let _ = self.socket.as_ref().map(|socket| socket.send(&self.datagram));
    }

    /// Whether a datagram has arrived from the other host's port, or does within `timeout`. Corosync's own count too.
    pub fn receives(&self, timeout: Duration) -> bool {
        let Some(socket) = self.socket.as_ref().filter(|one| one.set_read_timeout(Some(timeout)).is_ok())
        else {
            std::thread::sleep(timeout);
            return false;
        };
        let (deadline, mut buffer) = (Deadline::after(timeout), [0_u8; 128]);
        loop {
            // An error reports an ICMP message, such as that of a closed port, or the timeout.
            if socket.recv(&mut buffer).is_ok_and(|length| self.has_ports(&buffer[..length])) {
                return true;
            }
            if deadline.has_passed() {
                return false;
            }
        }
    }

    fn has_ports(&self, packet: &[u8]) -> bool {
        payload(packet, self.is_ipv4).starts_with(&self.datagram[..4])
    }
}

/// Returns what follows the IP header in a packet from a raw socket. Only IPv4 includes that header.
pub(crate) fn payload(packet: &[u8], is_ipv4: bool) -> &[u8] {
    let start = packet.first().filter(|_| is_ipv4).map_or(0, |byte| usize::from(byte & 0x0f) * 4);
    packet.get(start..).unwrap_or_default()
}

/// Returns a UDP header with its checksum (RFC 768), without which a stateful firewall drops it.
fn empty_datagram(from: IpAddr, to: IpAddr, port: u16) -> Vec<u8> {
    let words = |address: IpAddr| match address {
        IpAddr::V4(address) => address.to_ipv6_compatible().segments(),
        IpAddr::V6(address) => address.segments(),
    };
    let covered =
        [&words(from)[..], &words(to), &[UDP_PROTOCOL, HEADER_BYTES, port, port, HEADER_BYTES]].concat();
    let sum = covered.into_iter().fold(0_u16, |sum, word| {
        let (sum, carry) = sum.overflowing_add(word);
        sum + u16::from(carry)
    });
    let checksum = if sum == u16::MAX { sum } else { !sum };
    [port, port, HEADER_BYTES, checksum].map(u16::to_be_bytes).concat()
}

#[cfg(test)]
mod tests {
    use std::net::{Ipv4Addr, Ipv6Addr};

    use super::*;

    const TIMEOUT: Duration = Duration::from_secs(30);

    /// The kernel drops a datagram with a wrong checksum before an ordinary socket gets it.
    #[test]
    fn the_datagram_is_valid_and_is_seen_beside_the_owner_of_the_port() {
        if !hafen_test_support::require_root() {
            return;
        }
        for address in [IpAddr::from(Ipv4Addr::LOCALHOST), Ipv6Addr::LOCALHOST.into()] {
            let owner = match UdpSocket::bind((address, 0)) {
                Err(_) if address.is_ipv6() => continue,
                owner => owner.expect("a port"),
            };
            owner.set_read_timeout(Some(TIMEOUT)).expect("set");
            let port = owner.local_addr().expect("an address");
            let open = |port| UdpProbe::open(address, address, port).expect("a raw socket");
            let (probe, unrelated) = (open(port.port()), open(1));
            probe.send();
            assert_eq!(owner.recv_from(&mut [0; 8]).expect("it arrives"), (0, port));
            assert!(probe.receives(TIMEOUT) && !unrelated.receives(Duration::from_millis(50)));
        }
    }
}
