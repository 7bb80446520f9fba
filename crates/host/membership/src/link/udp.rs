//! Tests whether Corosync's packets would pass between this host and another one, before Corosync runs here.
//!
//! Both hosts send, as Corosync does, so that a stateful firewall treats the test like Corosync.

use std::thread;
use std::time::Duration;

use hafen_peer::calls::ProbeUdp;
use hafen_peer::{Call, Credentials, PeerAccess, PeerClient};
use hafen_sys::Deadline;
use hafen_system::corosync_conf::{CorosyncConf, NodeEntry, TotemTransport};
use hafen_system::udp::UdpProbe;
use hafen_system::{Host, HostError};

const SEND_INTERVAL: Duration = Duration::from_millis(20);
/// Time for which a host waits for the other one's datagrams.
const WAIT: Duration = Duration::from_millis(2500);
/// Number of datagrams that a host sends after it has received one. A firewall may have dropped its earlier ones.
const REPLIES: usize = 5;

/// Runs the other host's half of a test. Returns whether the caller's datagrams arrive.
pub fn probe(_: &Host, ProbeUdp { caller, callee, port }: ProbeUdp) -> Result<bool, HostError> {
    let probe = UdpProbe::open(callee, caller, port).map_err(HostError::system("open", "a raw socket"))?;
    let deadline = Deadline::after(WAIT);
    while !probe.receives(SEND_INTERVAL) {
        if deadline.has_passed() {
            return Ok(false);
        }
        probe.send();
    }
    for _ in 0..REPLIES {
        probe.send();
        thread::sleep(SEND_INTERVAL);
    }
    Ok(true)
}

/// Whether no link to `node` carries Corosync's packets in both directions. False if that cannot be tested, as with an older
/// release there.
pub(crate) fn is_blocked(
    host: &Host,
    credentials: &Credentials,
    conf: &CorosyncConf,
    node: &NodeEntry,
) -> bool {
    let uses_udp = |link| conf.link_option(link, "knet_transport").is_none_or(|name| name == "udp");
    if conf.transport() != Ok(TotemTransport::Knet) || !conf.links().into_iter().all(uses_udp) {
        return false;
    }
    let test = || {
        let (own, theirs) = (host.targets(&conf.node(&host.name)?).ok()?, host.targets(node).ok()?);
        let mut client = host.connect(credentials, node).ok()?;
        let mut is_blocked = false;
        for own in own {
            let Some(other) = theirs.iter().find(|other| other.link == own.link) else { continue };
            let call = ProbeUdp {
                caller: own.address.ip(),
                callee: other.address.ip(),
                port: conf.link_port(own.link),
            };
            is_blocked = !passes(&mut client, &call)?;
            if !is_blocked {
                break;
            }
        }
        Some(is_blocked)
    };
    test().unwrap_or(false)
}

fn passes(client: &mut PeerClient, call: &ProbeUdp) -> Option<bool> {
    let probe = UdpProbe::open(call.caller, call.callee, call.port).ok()?;
    let has_arrived = thread::scope(|scope| {
        let asking = scope.spawn(|| client.ask(call, ProbeUdp::TIMEOUT));
        while !asking.is_finished() {
            probe.send();
            thread::sleep(SEND_INTERVAL);
        }
        asking.join().ok()?.ok()
    })?;
    Some(has_arrived && probe.receives(WAIT))
}
