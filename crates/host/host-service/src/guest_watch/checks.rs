//! Runs a guest's check in a thread, one at a time.

use std::fs;
use std::io::{self, Read, Write};
use std::net::{IpAddr, Ipv4Addr, SocketAddr, TcpStream};
use std::sync::{Mutex, PoisonError};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use hafen_health::guest::{
    ArpProbe, CheckOutcome, CheckResult, Context, Guest, GuestCheck, Observation, RunState, Storage,
};
use hafen_hypervisor::libvirt::client::liveness;
use hafen_hypervisor::libvirt::identity::DomainIdentity;
use hafen_sys::{Deadline, PacketSocket};

/// A check runs this often within its timeout, but at least once in [`INTERVAL_MS_MAXIMUM`].
const CHECKS_PER_TIMEOUT: u64 = 6;
const INTERVAL_MS_MAXIMUM: u64 = 10_000;
const NETWORK_TIMEOUT: Duration = Duration::from_secs(5);
const ARP_TIMEOUT: Duration = Duration::from_secs(1);
const ARP_POLL: Duration = Duration::from_millis(10);
const ETHER_TYPE_ARP: u16 = 0x0806;
/// A socket for one EtherType gets no frames from a bridge's port.
const ETHER_TYPE_ALL: u16 = 3;
/// The beginning of an ARP packet for Ethernet and IPv4, up to the low byte of its operation.
const ARP_HEAD: [u8; 7] = [0, 1, 8, 0, 6, 4, 0];
const ARP_BYTES: usize = 28;

/// A call to an agent takes one of these, since a silent agent occupies one of libvirtd's 20 workers.
static AGENT_SLOTS: [Mutex<()>; 4] = [const { Mutex::new(()) }; 4];

/// The ways to a guest.
pub(super) struct Target {
    /// The domain, if an agent has opened its channel.
    pub(super) agent: Option<DomainIdentity>,
    pub(super) taps: Vec<String>,
}

/// The checks of one run of a VM.
#[derive(Default)]
pub(super) struct Checks {
    /// The check that is under way. [`GuestCheck::None`] stands for a single request to the agent.
    running: Option<(GuestCheck, JoinHandle<Option<CheckOutcome>>)>,
    due_ms: u64,
}

impl Checks {
    /// Adds the result of a check that has ended to an observation, and begins the next if that is due.
    pub(super) fn advance(
        &mut self,
        seen: &mut Observation,
        context: &Context,
        guest: Option<&Guest>,
        target: Target,
        now_ms: u64,
    ) {
        let settings = &context.settings;
        if let Some((check, thread)) = self.running.take_if(|(_, thread)| thread.is_finished()) {
            let outcome = thread.join().ok().flatten();
            match check {
                GuestCheck::None => seen.agent = outcome.map(|outcome| outcome.result),
                _ => seen.check = outcome.filter(|_| check == settings.check),
            }
        }
        let Some(guest) = guest else { return };
        let is_suspended =
            seen.state != RunState::Running || seen.has_job || context.storage == Storage::Trouble;
        let check = match guest.asks_agent() && seen.agent.is_none() {
            _ if is_suspended || self.running.is_some() => return,
            true => GuestCheck::None,
            false if settings.check == GuestCheck::None || now_ms < self.due_ms => return,
            false => settings.check.clone(),
        };
        self.due_ms =
            now_ms + (settings.timeout_seconds * 1000 / CHECKS_PER_TIMEOUT).min(INTERVAL_MS_MAXIMUM);
        let (own, arp) = (check.clone(), guest.arp_probe(settings, now_ms));
        let thread = thread::Builder::new().spawn(move || run(&own, arp, &target));
        self.running = thread.ok().map(|thread| (check, thread));
    }
}

fn ask_agent(target: &Target) -> Option<CheckResult> {
    let Some(identity) = &target.agent else { return Some(CheckResult::AgentStopped) };
    let own = &AGENT_SLOTS[identity.name.bytes().map(usize::from).sum::<usize>() % AGENT_SLOTS.len()];
    let free = AGENT_SLOTS.iter().find_map(|slot| slot.try_lock().ok());
    let _slot = free.unwrap_or_else(|| own.lock().unwrap_or_else(PoisonError::into_inner));
    liveness::ask_agent(identity)
}

fn run(check: &GuestCheck, arp: ArpProbe, target: &Target) -> Option<CheckOutcome> {
    let (address, path) = match check {
        GuestCheck::None | GuestCheck::Agent => {
            return ask_agent(target).map(|result| CheckOutcome { result, arp: None });
        }
        GuestCheck::Tcp(address) => (*address, None),
        GuestCheck::Http(address, path) => (*address, Some(path.as_str())),
    };
    let has_passed = is_served(address, path, Deadline::after(NETWORK_TIMEOUT)).unwrap_or(false);
    let arp = match (address.ip(), arp, has_passed) {
        (IpAddr::V4(ip), ArpProbe::IfPassed, true) | (IpAddr::V4(ip), ArpProbe::IfFailed, false) => {
            answers_arp(&target.taps, ip).ok()
        }
        _ => None,
    };
    let result = match has_passed {
        true => CheckResult::Passed,
        false => {
            ask_agent(target).filter(|result| *result == CheckResult::Frozen).unwrap_or(CheckResult::Failed)
        }
    };
    Some(CheckOutcome { result, arp })
}

/// Connects, and with a path also sends a `GET` and reads the status. It follows no redirection.
fn is_served(address: SocketAddr, path: Option<&str>, deadline: Deadline) -> io::Result<bool> {
    let mut stream = TcpStream::connect_timeout(&address, deadline.left())?;
    let Some(path) = path else { return Ok(true) };
    stream.set_write_timeout(Some(deadline.left()))?;
    stream.write_all(
        format!("GET {path} HTTP/1.1\r\nHost: {address}\r\nConnection: close\r\n\r\n").as_bytes(),
    )?;
    let mut head = [0; "HTTP/1.1 200".len()];
    // A guest could send its reply slowly, so the deadline is checked for each byte.
    for byte in head.chunks_mut(1) {
        stream.set_read_timeout(Some(deadline.left()))?;
        stream.read_exact(byte)?;
    }
    Ok(head.starts_with(b"HTTP/1.") && matches!(head[8..], [b' ', b'2' | b'3', _, _]))
}

/// Returns the probe of RFC 5227. It has no sender's address, so it changes no ARP table.
fn arp_request(own_mac: [u8; 6], ip: Ipv4Addr) -> Vec<u8> {
    [&ARP_HEAD[..], &[1], &own_mac, &[0; 10], &ip.octets()].concat()
}

fn is_arp_reply(packet: &[u8], ip: Ipv4Addr) -> bool {
    packet.len() == ARP_BYTES
        && packet[..7] == ARP_HEAD
        && packet[7] == 2
        && packet[14..18] == ip.octets()
        && packet[24..] == [0; 4]
}

/// Sends an ARP probe into each tap, and waits for the guest's reply.
fn answers_arp(taps: &[String], ip: Ipv4Addr) -> io::Result<bool> {
    let mut sockets = Vec::new();
    for tap in taps {
        let read = |name: &str| fs::read_to_string(format!("/sys/class/net/{tap}/{name}"));
        let mac: Vec<u8> =
            read("address")?.trim().split(':').filter_map(|byte| u8::from_str_radix(byte, 16).ok()).collect();
        let socket =
            PacketSocket::open(read("ifindex")?.trim().parse().map_err(io::Error::other)?, ETHER_TYPE_ALL)?;
        let mac = mac.try_into().map_err(|_| io::Error::other("it has no Ethernet address"))?;
        socket.broadcast(ETHER_TYPE_ARP, &arp_request(mac, ip))?;
        sockets.push(socket);
    }
    let (deadline, mut buffer) = (Deadline::after(ARP_TIMEOUT), [0; ARP_BYTES]);
    while !deadline.has_passed() {
        let mut has_read = false;
        for socket in &sockets {
            match socket.receive(&mut buffer)? {
                Some(packet) if is_arp_reply(packet, ip) => return Ok(true),
                packet => has_read |= packet.is_some(),
            }
        }
        if !has_read {
            thread::sleep(ARP_POLL);
        }
    }
    Ok(false)
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use super::*;

    fn listen() -> (TcpListener, SocketAddr) {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
        let address = listener.local_addr().expect("an address");
        (listener, address)
    }

    fn served(reply: &'static str, path: Option<&str>) -> bool {
        let (listener, address) = listen();
        let server = thread::spawn(move || {
            let (mut stream, _) = listener.accept()?;
            let mut request = Vec::new();
            while !request.ends_with(b"\r\n\r\n") {
                let mut byte = [0];
                stream.read_exact(&mut byte)?;
                request.extend(byte);
            }
            assert!(request.starts_with(b"GET /up HTTP/1.1\r\nHost: 127.0.0.1:"));
            stream.write_all(reply.as_bytes())
        });
        let is_served = is_served(address, path, Deadline::after(Duration::from_secs(60))).unwrap_or(false);
        assert_eq!(server.join().expect("it ends").is_ok(), path.is_some());
        is_served
    }

    #[test]
    fn an_http_check_needs_a_status_below_400() {
        assert!(
            served("", None)
                && served("HTTP/1.0 200 OK\r\n", Some("/up"))
                && served("HTTP/1.1 302", Some("/up"))
        );
        for reply in ["", "HTTP/1.1 2", "HTTP/1.1 503 Busy\r\n", "HTTP/1.1 404", "SSH-2.0-OpenSSH_9.2\r\n"] {
            assert!(!served(reply, Some("/up")), "{reply}");
        }
    }

    #[test]
    fn tcp_and_http_checks_pass_until_the_service_stops_listening() {
        let (listener, address) = listen();
        let checks = [GuestCheck::Http(address, "/up".to_owned()), GuestCheck::Tcp(address)];
        let target = Target { agent: None, taps: Vec::new() };
        let result = |check: &GuestCheck| run(check, ArpProbe::Never, &target).map(|outcome| outcome.result);
        let server = thread::spawn(move || {
            let (mut stream, _) = listener.accept().expect("a connection");
            stream.write_all(b"HTTP/1.1 200").expect("written");
            (listener, stream)
        });
        assert_eq!(checks.each_ref().map(result), [Some(CheckResult::Passed); 2]);
        // The open connection keeps the port from other processes.
        let (listener, _stream) = server.join().expect("it ends");
        drop(listener);
        assert_eq!(checks.each_ref().map(result), [Some(CheckResult::Failed); 2]);
    }

    #[test]
    fn only_the_reply_to_a_probe_counts() {
        let ip = Ipv4Addr::new(192, 0, 2, 5);
        let request = arp_request([2; 6], ip);
        let reply = |from: [u8; 4], to: [u8; 4]| [&ARP_HEAD[..], &[2], &[4; 6], &from, &[2; 6], &to].concat();
        assert_eq!(
            (request.len(), &request[14..18], &request[24..]),
            (ARP_BYTES, &[0; 4][..], &ip.octets()[..])
        );
        assert!(is_arp_reply(&reply(ip.octets(), [0; 4]), ip));
        for packet in [request, reply([192, 0, 2, 6], [0; 4]), reply(ip.octets(), [192, 0, 2, 1]), Vec::new()]
        {
            assert!(!is_arp_reply(&packet, ip));
        }
    }
}
