//! Makes the bridge for a VLAN, such as `br0.v10`, when a VM needs it on this host.
//!
//! A VLAN device on the bridge's uplink would take that VLAN's frames away from the bridge, and so from the host itself. The VLANs
//! therefore branch off a port of their own, which the bridge treats like that of a VM:
//!
//! ```text
//! uplink - br0 - br0.vp = br0.vt - br0.t10 - br0.v10 - VMs
//!                (veth pair)       (VLAN)    (bridge)
//! ```
//!
//! The host has no address on these devices and answers no ARP request there. They last until it reboots.

use std::process::Command;
use std::time::Duration;
use std::{fs, io};

use hafen_sys::Deadline;
use hafen_vm_definition::{Requirement, VlanBridge, VmDefinition};
use serde_json::Value;

use crate::program;

const TIMEOUT: Duration = Duration::from_secs(20);
/// A bridge takes the lowest MAC address of its ports, and this one is never the lowest. The probes know it as no uplink.
const PORT_MAC: &str = "fe:ff:ff:ff:ff:ff";
/// VMs start in parallel, and another start can be first with each of the three devices.
const ATTEMPTS: usize = 4;

/// A network device of this host.
#[derive(Debug, Clone, Default)]
struct Link {
    name: String,
    kind: String,
    /// The bridge or bond that it is a port of.
    master: Option<String>,
    /// The device below a VLAN device, and its tag.
    vlan: Option<(String, u64)>,
    mtu: u64,
    is_up: bool,
    is_arp_off: bool,
    filters_vlans: bool,
}

#[derive(Debug, PartialEq, Eq)]
enum Step {
    /// A program and its arguments.
    Run(Vec<String>),
    /// Keeps a router in the VLAN from giving the host an address or a route.
    DisableIpv6(String),
}

fn run(words: &[&str]) -> Step {
    Step::Run(words.iter().map(|word| (*word).to_owned()).collect())
}

/// Parses the output of `ip -json -details link show`.
fn parse(json: &str) -> Result<Vec<Link>, String> {
    let link = |one: &Value| {
        let (text, details) = (|value: &Value| value.as_str().map(str::to_owned), &one["linkinfo"]);
        let kind = text(&details["info_kind"]).unwrap_or_default();
        let has_flag =
            |name: &str| one["flags"].as_array().is_some_and(|all| all.iter().any(|flag| flag == name));
        Link {
            name: text(&one["ifname"]).unwrap_or_default(),
            master: text(&one["master"]),
            vlan: text(&one["link"]).zip(details["info_data"]["id"].as_u64()).filter(|_| kind == "vlan"),
            mtu: one["mtu"].as_u64().unwrap_or_default(),
            is_up: has_flag("UP"),
            is_arp_off: has_flag("NOARP"),
            filters_vlans: details["info_data"]["vlan_filtering"] == 1,
            kind,
        }
    };
    let all: Vec<Value> =
        serde_json::from_str(json).map_err(|error| format!("ip lists no devices: {error}"))?;
    Ok(all.iter().map(link).collect())
}

fn links() -> Result<Vec<Link>, String> {
    let listed = program::run(
        Command::new("ip").args(["-json", "-details", "link", "show"]),
        Deadline::after(TIMEOUT),
    );
    parse(&listed.map_err(|why| format!("ip cannot list the network devices: {why}"))?)
}

/// Lists this host's bridges, without those of VLANs and those that libvirt and Docker make for themselves.
pub fn bridges() -> Result<Vec<String>, String> {
    let is_own = |name: &String| {
        VlanBridge::of(name).is_none() && !["virbr", "docker"].iter().any(|start| name.starts_with(start))
    };
    Ok(links()?
        .into_iter()
        .filter(|link| link.kind == "bridge")
        .map(|link| link.name)
        .filter(is_own)
        .collect())
}

fn find<'l>(links: &'l [Link], name: &str) -> Option<&'l Link> {
    links.iter().find(|link| link.name == name)
}

/// Whether the administrator has made a bridge with the name of a VLAN's. It is used as it is: a second path into the VLAN would be
/// a loop. Hafen makes the VLAN device first, and turns ARP off on its own bridge.
fn is_foreign(links: &[Link], vlan: &VlanBridge) -> bool {
    find(links, &vlan.name()).is_some_and(|own| !own.is_arp_off)
        && find(links, &format!("{}.t{}", vlan.bridge, vlan.tag)).is_none()
}

/// Returns the bridge that carries a VLAN. The error completes a sentence about the VLAN.
fn carrier<'l>(links: &'l [Link], vlan: &VlanBridge) -> Result<&'l Link, String> {
    let bridge = find(links, &vlan.bridge).ok_or("is missing, and so is the bridge")?;
    if bridge.kind != "bridge" {
        return Err(format!("cannot be used, because {} is not a Linux bridge", vlan.bridge));
    }
    let takes_frames = |link: &&Link| {
        let below = link.vlan.as_ref().filter(|(_, tag)| *tag == u64::from(vlan.tag));
        below.and_then(|(port, _)| find(links, port)?.master.as_ref()) == Some(&vlan.bridge)
    };
    match links.iter().find(takes_frames) {
        None => Ok(bridge),
        Some(Link { name, master: Some(other), .. }) => {
            Err(format!("is taken by {name}, which leads to the bridge {other}"))
        }
        Some(Link { name, .. }) => Err(format!("is taken by {name}")),
    }
}

/// Returns what is still to be done for a VLAN. It also repairs one whose bridge was made again, or has another MTU.
fn steps(links: &[Link], vlan: &VlanBridge) -> Result<Vec<Step>, String> {
    if is_foreign(links, vlan) {
        return Ok(Vec::new());
    }
    let bridge = carrier(links, vlan)?;
    let (tag, mtu, own) = (vlan.tag.to_string(), bridge.mtu.to_string(), vlan.name());
    let [port, trunk, tagged] =
        ["vp", "vt", format!("t{tag}").as_str()].map(|end| format!("{}.{end}", vlan.bridge));
    let new: [(&str, &[&str]); 3] = [
        (&port, &["address", PORT_MAC, "type", "veth", "peer", "name", &trunk]),
        (&tagged, &["link", &trunk, "type", "vlan", "id", &tag]),
        (&own, &["type", "bridge", "forward_delay", "0", "mcast_snooping", "0"]),
    ];
    let missing = new.iter().filter(|(name, _)| find(links, name).is_none());
    let mut steps: Vec<Step> = missing
        .map(|(name, rest)| run(&[&["ip", "link", "add", "name", *name][..], *rest].concat()))
        .collect();
    for (name, master) in [(&trunk, None), (&port, Some(&vlan.bridge)), (&own, None), (&tagged, Some(&own))] {
        let is_ready = |link: &Link| link.is_up && link.mtu == bridge.mtu && link.master.as_ref() == master;
        if find(links, name).is_some_and(is_ready) {
            continue;
        }
        // The MTU comes first, since a port with a smaller one would lower that of the bridge.
        let set = ["ip", "link", "set", "dev", name.as_str()];
        steps.extend([
            Step::DisableIpv6(name.clone()),
            run(&[&set[..], &["mtu", mtu.as_str(), "arp", "off"][..]].concat()),
        ]);
        let join = master.map_or(Vec::new(), |master| vec!["master", master.as_str()]);
        steps.push(run(&[&set[..], &join[..], &["up"][..]].concat()));
    }
    steps.extend(bridge.filters_vlans.then(|| run(&["bridge", "vlan", "add", "dev", &port, "vid", &tag])));
    Ok(steps)
}

fn carry_out(step: &Step) -> Result<(), String> {
    match step {
        Step::Run(words) => program::run(Command::new(&words[0]).args(&words[1..]), Deadline::after(TIMEOUT))
            .map(drop)
            .map_err(|why| format!("cannot be made ({}: {why})", words.join(" "))),
        Step::DisableIpv6(name) => {
            match fs::write(format!("/proc/sys/net/ipv6/conf/{name}/disable_ipv6"), "1") {
                Err(error) if error.kind() != io::ErrorKind::NotFound => {
                    Err(format!("cannot be made, because IPv6 stays on for {name} ({error})"))
                }
                _ => Ok(()),
            }
        }
    }
}

/// Checks whether this host can make a VLAN's bridge. The inner error completes a sentence about the VLAN, and the outer one means
/// that the check failed.
pub fn check(vlan: &VlanBridge) -> Result<Result<(), String>, String> {
    Ok(steps(&links()?, vlan).map(drop))
}

/// Returns the device on which this host can send into a VLAN without any change, and the tag that its frames need there.
pub fn entrance(vlan: &VlanBridge) -> Result<(String, Option<u16>), String> {
    entrance_among(&links()?, vlan).map_err(|why| format!("{vlan} {why}"))
}

fn entrance_among(links: &[Link], vlan: &VlanBridge) -> Result<(String, Option<u16>), String> {
    if find(links, &vlan.name()).is_some() {
        return Ok((vlan.name(), None));
    }
    if carrier(links, vlan)?.filters_vlans {
        return Err(
            "is closed to this host until a VM has used it here, because the bridge filters VLANs".to_owned()
        );
    }
    Ok((vlan.bridge.clone(), Some(vlan.tag)))
}

/// Returns the names of the VLANs' bridges that a VM needs.
pub fn needed_by(vm: &VmDefinition) -> Vec<String> {
    let bridges = vm
        .needs
        .iter()
        .filter_map(|need| if let Requirement::Bridge(name) = need { Some(name) } else { None });
    bridges.filter(|name| VlanBridge::of(name).is_some()).cloned().collect()
}

/// Makes those of these bridges that belong to a VLAN. Safe to repeat.
pub fn make(bridges: &[String]) -> Result<(), String> {
    for vlan in bridges.iter().filter_map(|name| VlanBridge::of(name)) {
        let attempt = || steps(&links()?, &vlan)?.iter().try_for_each(carry_out);
        (1..ATTEMPTS)
            .fold(attempt(), |outcome, _| outcome.or_else(|_| attempt()))
            .map_err(|why| format!("{vlan} {why}"))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOST: &str = r#"[{"ifname":"bond0","flags":["UP"],"mtu":9000,"master":"br0","linkinfo":{"info_kind":"bond"}},
        {"ifname":"br0","flags":["UP"],"mtu":9000,"linkinfo":{"info_kind":"bridge","info_data":{"vlan_filtering":0}}},
        {"ifname":"br0.10","link":"br0","flags":["UP"],"mtu":1500,"linkinfo":{"info_kind":"vlan","info_data":{"id":10}}},
        {"ifname":"bond0.30","link":"bond0","master":"dmz","linkinfo":{"info_kind":"vlan","info_data":{"id":30}}}]"#;

    fn commands(links: &[Link], bridge: &str, tag: u16) -> Result<Vec<String>, String> {
        let text = |step| match step {
            Step::Run(words) => words.join(" "),
            Step::DisableIpv6(name) => format!("no IPv6 on {name}"),
        };
        Ok(steps(links, &VlanBridge::new(bridge, tag)?)?.into_iter().map(text).collect())
    }

    #[test]
    fn a_vlan_is_made_without_a_change_of_the_hosts_own_devices() {
        let mut links = parse(HOST).expect("devices");
        let all = commands(&links, "br0", 10).expect("steps");
        let at = |command: &str| {
            all.iter().position(|one| one == command).unwrap_or_else(|| panic!("{command}: {all:#?}"))
        };
        assert!(all.iter().all(|one| !one.contains("bond0") && !one.contains("dev br0 ")), "{all:#?}");
        assert!(at("ip link set dev br0.vp mtu 9000 arp off") < at("ip link set dev br0.vp master br0 up"));
        assert!(at("no IPv6 on br0.v10") < at("ip link set dev br0.v10 up"));
        assert!(
            at("ip link add name br0.t10 link br0.vt type vlan id 10")
                < at("ip link set dev br0.t10 master br0.v10 up")
        );

        for (name, master) in
            [("br0.vt", None), ("br0.v10", None), ("br0.t10", Some("br0.v10")), ("br0.vp", Some("br0"))]
        {
            let (name, master) = (name.to_owned(), master.map(str::to_owned));
            links.push(Link { name, master, mtu: 9000, is_up: true, ..Link::default() });
        }
        assert_eq!(commands(&links, "br0", 10), Ok(Vec::new()));
        assert!(commands(&links, "br0", 11).expect("steps").iter().all(|one| !one.contains("br0.vp")));
        links.last_mut().expect("the port").master = None;
        assert_eq!(
            commands(&links, "br0", 10).expect("steps")[2..],
            ["ip link set dev br0.vp master br0 up"]
        );
    }

    #[test]
    fn a_bridge_of_the_administrator_with_such_a_name_is_left_alone() {
        let mut links = parse(HOST).expect("devices");
        for name in ["br0.v10", "br0.v30", "lan.v2"] {
            links.push(Link { name: name.to_owned(), kind: "bridge".to_owned(), ..Link::default() });
        }
        for (bridge, tag) in [("br0", 10), ("br0", 30), ("lan", 2)] {
            assert_eq!(commands(&links, bridge, tag), Ok(Vec::new()), "{bridge} {tag}");
        }
        // Hafen's own is connected again if its port was deleted.
        links.iter_mut().for_each(|link| link.is_arp_off = true);
        assert!(commands(&links, "br0", 10).expect("steps").iter().any(|one| one.contains("type veth")));
    }

    #[test]
    fn the_host_sends_on_a_vlans_bridge_or_else_with_its_tag() {
        let (mut links, vlan) = (parse(HOST).expect("devices"), VlanBridge::new("br0", 10).expect("a VLAN"));
        assert_eq!(entrance_among(&links, &vlan), Ok(("br0".to_owned(), Some(10))));
        links[1].filters_vlans = true;
        assert!(entrance_among(&links, &vlan).is_err_and(|why| why.contains("filters VLANs")));
        links.push(Link { name: vlan.name(), ..Link::default() });
        assert_eq!(entrance_among(&links, &vlan), Ok(("br0.v10".to_owned(), None)));
    }

    #[test]
    fn a_vlan_whose_frames_do_not_reach_the_bridge_is_refused() {
        let links = parse(HOST).expect("devices");
        for (bridge, tag, words) in
            [("br0", 30, "bridge dmz"), ("br1", 10, "missing"), ("bond0", 10, "not a Linux bridge")]
        {
            assert!(commands(&links, bridge, tag).expect_err("refused").contains(words), "{bridge} {tag}");
        }
    }
}
