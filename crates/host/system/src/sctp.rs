//! Tests whether SCTP reaches a port of another host.
//!
//! The test sends only the first packet of a handshake (RFC 9260), which a host answers with INIT ACK, or with ABORT if nothing
//! listens. It keeps no state for either. A whole connection would do harm: a running DLM takes it for that of this host's DLM.

use std::io;
use std::net::{IpAddr, UdpSocket};
use std::time::Duration;

use hafen_sys::Deadline;
use rustix::io::Errno;
use rustix::net::{AddressFamily, SocketFlags, SocketType, ipproto, socket_with};

use crate::inspect;

/// Below the ephemeral ports, so that no association has it.
const SOURCE_PORT: u16 = 21065;
const ATTEMPTS: usize = 5;
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(1);
/// Timeout of one read from the socket.
const READ_TIMEOUT: Duration = Duration::from_millis(100);

/// Loads the kernel's SCTP, as the DLM does. Returns whether it is available. Without it, this host answers no test.
///
/// # Errors
/// If a socket fails for another reason, such as a security policy. That shows nothing about the kernel's own sockets.
pub fn load() -> io::Result<bool> {
    Ok(opens_socket()? || (inspect::output("modprobe sctp").is_some() && opens_socket()?))
}

fn opens_socket() -> io::Result<bool> {
    match socket_with(AddressFamily::INET, SocketType::STREAM, SocketFlags::CLOEXEC, Some(ipproto::SCTP)) {
        Ok(_) => Ok(true),
        Err(error) if [Errno::PROTONOSUPPORT, Errno::SOCKTNOSUPPORT].contains(&error) => Ok(false),
        Err(error) => Err(error.into()),
    }
}

fn crc32c(bytes: &[u8]) -> u32 {
    let shift = |crc: u32, _| (crc >> 1) ^ if crc & 1 == 1 { 0x82F6_3B78 } else { 0 };
    !bytes.iter().fold(u32::MAX, |crc, byte| (0..8_u8).fold(crc ^ u32::from(*byte), shift))
}

/// Returns a packet with an INIT chunk. The reply repeats `tag`, which must not be 0.
fn init(port: u16, tag: u32) -> Vec<u8> {
    let parts: [&[u8]; 6] = [
        &SOURCE_PORT.to_be_bytes(),
        &port.to_be_bytes(),
        // The verification tag and the checksum.
        &[0; 8],
        // The chunk's type, flags and length.
        &[1, 0, 0, 20],
        &tag.to_be_bytes(),
        // The window, one stream in each direction, and the first sequence number.
        &[0, 0, 0xff, 0xff, 0, 1, 0, 1, 0, 0, 0, 1],
    ];
    let mut packet = parts.concat();
    let checksum = crc32c(&packet);
    packet[8..12].copy_from_slice(&checksum.to_le_bytes());
    packet
}

/// Whether a packet from a raw socket answers [`init`].
fn is_reply(packet: &[u8], is_ipv4: bool, port: u16, tag: u32) -> bool {
    let wanted: [&[u8]; 3] = [&port.to_be_bytes(), &SOURCE_PORT.to_be_bytes(), &tag.to_be_bytes()];
    crate::udp::payload(packet, is_ipv4).starts_with(&wanted.concat())
}

/// Whether the host with this address answers on an SCTP port.
///
/// # Errors
/// If this process may not open a raw socket.
pub fn answers(address: IpAddr, port: u16) -> io::Result<bool> {
    let family = if address.is_ipv4() { AddressFamily::INET } else { AddressFamily::INET6 };
    let socket =
        UdpSocket::from(socket_with(family, SocketType::RAW, SocketFlags::CLOEXEC, Some(ipproto::SCTP))?);
    socket.set_read_timeout(Some(READ_TIMEOUT))?;
    // The reply may come from another address of that host, so the tag identifies it.
    let tag = crc32c(address.to_string().as_bytes()) | 1;
    let mut buffer = [0_u8; 128];
    for _ in 0..ATTEMPTS {
        // A missing route, or this host's own firewall, fails the call and counts as no answer.
        let _ = socket.send_to(&init(port, tag), (address, 0));
        let deadline = Deadline::after(ATTEMPT_TIMEOUT);
        while !deadline.has_passed() {
            if socket
                .recv(&mut buffer)
                .is_ok_and(|length| is_reply(&buffer[..length], address.is_ipv4(), port, tag))
            {
                return Ok(true);
            }
        }
    }
    Ok(false)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_packet_is_a_valid_init_and_only_its_reply_counts() {
        assert_eq!(crc32c(b"123456789"), 0xE306_9283);
        let sent = init(21064, 0x0102_0304);
        let words: [u32; 8] = [0x5249_5248, 0, 0x7234_3474, 0x0100_0014, 0x0102_0304, 0xffff, 0x0001_0001, 1];
        assert_eq!(sent, words.map(u32::to_be_bytes).concat(), "as Scapy builds it");

        let abort = [0x52, 0x48, 0x52, 0x49, 1, 2, 3, 4, 0, 0, 0, 0, 6, 0, 0, 4];
        let with_header = [&[0x45_u8; 20][..], &abort[..]].concat();
        assert!(
            is_reply(&abort, false, 21064, 0x0102_0304) && is_reply(&with_header, true, 21064, 0x0102_0304)
        );
        assert!(!is_reply(&abort, false, 21064, 5), "it answers the test of another address");
        assert!(!is_reply(&sent, false, 21064, 0x0102_0304) && !is_reply(&[0x45], true, 21064, 0x0102_0304));
    }
}
