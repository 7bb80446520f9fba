//! Probes each bridge by its uplink, by frames between the hosts, and by ARP requests to its gateway.
//!
//! A signal that cannot work here is reported as missing rather than as negative, because a negative one moves VMs.

mod frames;
#[cfg(test)]
mod tests;
mod uplink;

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr, UdpSocket};
use std::path::Path;

use hafen_health::{BridgeProbe, BridgeSample, BridgeTarget, Uplink};
use hafen_system::inspect::text;

use self::frames::{ARP, Channel, Frame, PROBE};
use self::uplink::Interface;
use crate::Targets;

/// The folder that lists all network interfaces.
const INTERFACES: &str = "/sys/class/net";
/// Routes and addresses are read again after this many ticks. So is the state of a bridge on which frames arrive.
const TICKS_PER_INSPECTION: u64 = 10;

/// This host's IPv4 addresses and default gateway on each interface.
#[derive(Debug, Default)]
struct Addresses {
    own: BTreeSet<(String, Ipv4Addr)>,
    gateways: BTreeMap<String, Ipv4Addr>,
}

impl Addresses {
    fn read() -> Self {
        let all = hafen_system::network::addresses().unwrap_or_default().into_iter();
        let own = all.filter_map(|one| match one.address {
            IpAddr::V4(address) => Some((one.interface, address)),
            IpAddr::V6(_) => None,
        });
        Self { own: own.collect(), gateways: default_gateways(&text("/proc/thread-self/net/route")) }
    }
}

/// Returns the address that the kernel would use for the gateway now, without sending anything. An ARP request from an address
/// that has just moved to another host would draw its traffic back.
fn source_for(gateway: Ipv4Addr) -> Option<Ipv4Addr> {
    let socket = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0)).ok()?;
    socket.connect((gateway, 1)).ok()?;
    match socket.local_addr().ok()?.ip() {
        IpAddr::V4(address) => Some(address),
        IpAddr::V6(_) => None,
    }
}

fn default_gateways(routes: &str) -> BTreeMap<String, Ipv4Addr> {
    let gateway = |line: &str| match line.split_whitespace().collect::<Vec<_>>()[..] {
        [interface, "00000000", gateway, _, _, _, _, "00000000", ..] if gateway != "00000000" => {
            Some((interface.to_owned(), u32::from_str_radix(gateway, 16).ok()?.to_ne_bytes().into()))
        }
        _ => None,
    };
    routes.lines().filter_map(gateway).collect()
}

struct Bridge {
    target: BridgeTarget,
    probe: BridgeProbe,
    own_frame: Frame,
    other_frames: BTreeSet<Frame>,
    /// The name of the interface, and its state at the last inspection.
    interface: Option<(String, Interface)>,
    had_uplink: bool,
    hosts: Option<Channel>,
    gateway: Option<(Ipv4Addr, Channel)>,
    sample: BridgeSample,
}

impl Bridge {
    fn new(target: BridgeTarget, probe: BridgeProbe) -> Self {
        let (own_frame, other_frames, sample) = Default::default();
        Self {
            target,
            probe,
            own_frame,
            other_frames,
            interface: None,
            had_uplink: false,
            hosts: None,
            gateway: None,
            sample,
        }
    }

    fn tick(&mut self, addresses: &Addresses, is_inspection_due: bool) {
        if self.probe == BridgeProbe::Off {
            return;
        }
        let mac = self.interface.as_ref().map(|(_, interface)| interface.mac).unwrap_or_default();
        let heard_host = self
            .hosts
            .as_mut()
            .map(|hosts| hosts.listen(|payload| frames::is_from(payload, &self.other_frames)));
        let heard_gateway = self
            .gateway
            .as_mut()
            .map(|(address, channel)| channel.listen(|payload| frames::is_arp_reply(payload, *address, mac)));
        // Frames that arrive are much cheaper than an inspection, but may be from before the loss of the carrier.
        let has_lost_carrier = || self.interface.as_ref().is_some_and(|(_, one)| one.has_lost_carrier());
        if is_inspection_due || heard_host != Some(true) || heard_gateway == Some(false) || has_lost_carrier()
        {
            self.inspect(addresses);
        }
        let Some((name, interface)) = &self.interface else { return };
        if let Some(hosts) = &mut self.hosts {
            hosts.send(self.target.vlan, &self.own_frame.0);
        }
        if let Some((gateway, channel)) = &mut self.gateway {
            let is_own = |address: &Ipv4Addr| addresses.own.contains(&(name.clone(), *address));
            let own = self.target.vlan.is_none().then(|| source_for(*gateway)).flatten().filter(is_own);
            channel.send(self.target.vlan, &frames::arp_request(interface.mac, own, *gateway));
        }
        let is_doubtful = interface.may_drop_frames;
        self.sample.hears_hosts = self.hosts.as_ref().and_then(|hosts| hosts.hears(is_doubtful));
        self.sample.hears_gateway = self.gateway.as_ref().and_then(|(_, channel)| channel.hears(is_doubtful));
    }

    /// Reads the interface's state, and opens the sockets that it needs.
    fn inspect(&mut self, addresses: &Addresses) {
        let BridgeTarget { device, is_libvirt_network, vlan } = &self.target;
        let name = if *is_libvirt_network {
            crate::libvirt::bridge_of_network(device)
        } else {
            Some(device.clone())
        };
        let found = name.as_ref().and_then(|name| Interface::read(Path::new(INTERFACES), name));
        let before = self.interface.take().map(|(_, interface)| interface.index);
        if before != found.as_ref().map(|interface| interface.index) {
            (self.hosts, self.gateway, self.had_uplink) = (None, None, false);
        }
        let (Some(name), Some(interface)) = (name.clone(), found) else {
            // A network of libvirt need not have a bridge.
            let uplink = if name.is_some() { Uplink::Missing } else { Uplink::None };
            self.sample = BridgeSample { uplink, ..BridgeSample::default() };
            return;
        };
        self.had_uplink |= interface.uplink == Uplink::Up;
        let has_lost_uplink = interface.uplink == Uplink::None && self.had_uplink;
        self.sample.uplink = if has_lost_uplink { Uplink::Down } else { interface.uplink };
        let sends = self.sample.uplink == Uplink::Up && self.probe != BridgeProbe::Uplink;
        let gateway = match self.probe {
            BridgeProbe::Gateway(address) => Some(address),
            _ => addresses.gateways.get(&name).copied().filter(|_| vlan.is_none()),
        };
        let gateway = gateway.filter(|_| sends);
        self.gateway = self.gateway.take().filter(|(address, _)| Some(*address) == gateway);
        if self.gateway.is_none() {
            self.gateway = gateway.and_then(|address| Some((address, Channel::open(interface.index, ARP)?)));
        }
        if !sends || self.other_frames.is_empty() {
            self.hosts = None;
        } else if self.hosts.is_none() {
            self.hosts = Channel::open(interface.index, PROBE);
        }
        self.interface = Some((name, interface));
    }
}

#[derive(Default)]
pub(crate) struct Bridges {
    all: BTreeMap<String, Bridge>,
    addresses: Addresses,
    ticks: u64,
}

impl Bridges {
    pub(crate) fn follow(&mut self, targets: &Targets) {
        let is_wanted = |name: &String, bridge: &Bridge| {
            targets
                .bridges
                .get(name)
                .is_some_and(|(target, probe)| *target == bridge.target && *probe == bridge.probe)
        };
        self.all.retain(|name, bridge| is_wanted(name, bridge));
        for (name, (target, probe)) in &targets.bridges {
            let is_new = !self.all.contains_key(name);
            let bridge = self.all.entry(name.clone()).or_insert_with(|| Bridge::new(target.clone(), *probe));
            let frame = |host: &String| Frame::of(&targets.cluster, name, host);
            (bridge.own_frame, bridge.other_frames) =
                (frame(&targets.host), targets.others.iter().map(frame).collect());
            if is_new {
                bridge.tick(&self.addresses, true);
                self.ticks = 0;
            }
        }
    }

    pub(crate) fn tick(&mut self) {
        let is_inspection_due = self.ticks.is_multiple_of(TICKS_PER_INSPECTION) && !self.all.is_empty();
        self.ticks += 1;
        if is_inspection_due {
            self.addresses = Addresses::read();
        }
        self.all.values_mut().for_each(|bridge| bridge.tick(&self.addresses, is_inspection_due));
    }

    pub(crate) fn samples(&self) -> BTreeMap<String, BridgeSample> {
        self.all.iter().map(|(name, bridge)| (name.clone(), bridge.sample)).collect()
    }
}
