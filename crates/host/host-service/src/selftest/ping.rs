//! Sends requests to a test VM, from a bridge's own MAC address. `guest/selftest.s` has the format of the frames.

use std::io;
use std::thread;
use std::time::{Duration, Instant};

use hafen_hypervisor::vlans;
use hafen_operations::hypervisor::identities;
use hafen_operations::selftest::calls::{Answer, PING_MS_MAXIMUM, Ping, Target};
use hafen_sys::{Deadline, PacketSocket};
use hafen_vm_definition::VlanBridge;

/// The second EtherType that IEEE 802 reserves for local use. With the first, these frames would crowd out those of the probes.
pub(super) const ETHER_TYPE: u16 = 0x88b6;
const VLAN: u16 = 0x8100;
const REQUEST: &[u8; 8] = b"hafen\0\0\x01";
const ANSWER: &[u8; 8] = b"hafen\0\0\x02";
/// The smallest payload of an Ethernet frame.
const PAYLOAD_BYTES: usize = 46;
/// The period of the PC's timer.
const TICK_MICROSECONDS: u64 = 54_925;
const INTERVAL: Duration = Duration::from_millis(10);
/// Switches flood the frames for a VM that is gone. So after this silence, requests are sent only every [`SLOW_INTERVAL`].
const SLOW_AFTER: Duration = Duration::from_secs(2);
const SLOW_INTERVAL: Duration = Duration::from_millis(90);
/// Limit of the frames that are read in one round.
const FRAMES_MAXIMUM: usize = 256;

/// Returns the EtherType and the payload of a request.
pub(super) fn request(nonce: u64, tag: Option<u16>) -> (u16, Vec<u8>) {
    let head = tag.map_or_else(Vec::new, |tag| [tag.to_be_bytes(), ETHER_TYPE.to_be_bytes()].concat());
    let mut payload = [&head[..], &REQUEST[..], &nonce.to_le_bytes()[..]].concat();
    payload.resize(head.len() + PAYLOAD_BYTES, 0);
    (if tag.is_some() { VLAN } else { ETHER_TYPE }, payload)
}

/// Parses the answer to a request with this nonce.
pub(super) fn answer(nonce: u64, payload: &[u8]) -> Option<Answer> {
    let rest = payload.strip_prefix(ANSWER)?.strip_prefix(&nonce.to_le_bytes())?;
    let (boots, rest) = rest.split_first_chunk::<4>()?;
    let ticks = u32::from_le_bytes(*rest.first_chunk::<4>()?);
    Some(Answer { boots: u32::from_le_bytes(*boots), uptime_ms: u64::from(ticks) * TICK_MICROSECONDS / 1000 })
}

pub(super) struct Pinger {
    socket: PacketSocket,
    mac: [u8; 6],
    tag: Option<u16>,
    nonce: u64,
    next_request: Instant,
    /// The time of the last answer, or of the opening.
    heard_at: Instant,
    /// Succeeds once any request has been sent.
    sent: io::Result<()>,
}

impl Pinger {
    pub(super) fn open(Target { network, mac }: &Target) -> Result<Self, String> {
        let (bridge, tag) = match network.vlan {
            Some(tag) => vlans::entrance(&VlanBridge::new(&network.bridge, tag)?)?,
            None => (network.bridge.clone(), None),
        };
        let socket = PacketSocket::open_named(&bridge, ETHER_TYPE).map_err(|error| {
            if error.raw_os_error() == Some(rustix::io::Errno::NODEV.raw_os_error()) {
                format!("the bridge {bridge} is missing")
            } else {
                format!("cannot send on the bridge {bridge}: {error}")
            }
        })?;
        let number = u64::from_str_radix(&mac.as_str().replace(':', ""), 16);
        let [_, _, mac @ ..] = number.map_err(|_| format!("{mac} is not a MAC address"))?.to_be_bytes();
        let (nonce, now) = (identities().0 as u64, Instant::now());
        let sent = Err(io::ErrorKind::NotConnected.into());
        Ok(Self { socket, mac, tag, nonce, next_request: now, heard_at: now, sent })
    }

    pub(super) fn silence(&self) -> Duration {
        self.heard_at.elapsed()
    }

    /// Sends a request if one is due, and waits for [`INTERVAL`]. Returns the newest answer, with the silence that it has ended.
    pub(super) fn round(&mut self) -> Option<(Answer, Duration)> {
        if Instant::now() >= self.next_request {
            let (ether_type, payload) = request(self.nonce, self.tag);
            let sent = self.socket.send(self.mac, ether_type, &payload);
            if self.sent.is_err() {
                self.sent = sent;
            }
            if self.silence() > SLOW_AFTER {
                self.next_request = Instant::now() + SLOW_INTERVAL;
            }
        }
        thread::sleep(INTERVAL);
        let (mut buffer, mut newest) = ([0; PAYLOAD_BYTES], None);
        for _ in 0..FRAMES_MAXIMUM {
            let Ok(Some(payload)) = self.socket.receive(&mut buffer) else { break };
            newest = answer(self.nonce, payload).or(newest);
        }
        let heard = (newest?, self.silence());
        self.heard_at = Instant::now();
        self.next_request = self.heard_at;
        Some(heard)
    }
}

pub(super) fn ping(Ping { target, limit_ms }: Ping) -> Result<Option<Answer>, String> {
    let mut pinger = Pinger::open(&target)?;
    let deadline = Deadline::after(Duration::from_millis(limit_ms.min(PING_MS_MAXIMUM)));
    loop {
        if let Some((answer, _)) = pinger.round() {
            return Ok(Some(answer));
        }
        if deadline.has_passed() {
            return pinger
                .sent
                .map(|()| None)
                .map_err(|error| format!("cannot send on {}: {error}", target.network));
        }
    }
}
