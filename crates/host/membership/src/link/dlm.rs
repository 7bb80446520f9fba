//! Compares the DLM of each host with Corosync's links.

use std::collections::BTreeMap;
use std::net::IpAddr;

use hafen_peer::answers_of;
use hafen_peer::calls::GetDlmFacts;
use hafen_peer::request::links::DlmFacts;
use hafen_system::corosync_conf::NodeEntry;
use hafen_system::dlm::{self, RunningDlm};
use hafen_system::network::resolve;
use hafen_system::{Host, HostError};

/// Returns the facts of this host's DLM, if it runs.
pub fn facts(host: &Host, _: GetDlmFacts) -> Result<Option<DlmFacts>, HostError> {
    let Some(running) = dlm::running(&host.paths) else { return Ok(None) };
    let own = host.corosync_conf()?.node(&host.name).map(|node| node.addresses).unwrap_or_default();
    let mut of_links = Vec::new();
    for address in own.values() {
        of_links.extend(resolve(address, 0)?.iter().map(|found| found.ip()));
    }
    let present: Vec<IpAddr> = host.addresses.iter().map(|one| one.address).collect();
    Ok(Some(compare(&running, &of_links, &present)))
}

fn compare(running: &RunningDlm, of_links: &[IpAddr], present: &[IpAddr]) -> DlmFacts {
    // A host's list has no link-local addresses. The carrier keeps that of the link through the disk while the DLM runs.
    let is_link_local = |address: &IpAddr| match address {
        IpAddr::V4(address) => address.is_link_local(),
        IpAddr::V6(address) => address.is_unicast_link_local(),
    };
    let used = running.addresses.iter().copied().filter(|address| !is_link_local(address));
    let (mut former, lost): (Vec<IpAddr>, Vec<IpAddr>) = used.partition(|address| present.contains(address));
    former.retain(|address| !of_links.contains(address));
    DlmFacts { uses_sctp: running.uses_sctp, former, lost }
}

/// Returns the facts of those of these hosts that run the DLM.
pub fn facts_of(host: &Host, nodes: &[NodeEntry]) -> BTreeMap<String, DlmFacts> {
    let all = answers_of(host, nodes, GetDlmFacts {}, facts);
    all.into_iter().filter_map(|(name, found)| Some((name, found?))).collect()
}

/// Like [`facts_of`], for all hosts that are not off.
pub fn facts_of_all(host: &Host) -> Result<BTreeMap<String, DlmFacts>, HostError> {
    let (mut nodes, off) = (host.corosync_conf()?.nodes(), crate::running::off(host));
    nodes.retain(|node| !off.contains(&node.name));
    Ok(facts_of(host, &nodes))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_dlms_addresses_are_compared_with_the_links_and_the_interfaces() {
        let all = |texts: &[&str]| -> Vec<IpAddr> {
            texts.iter().map(|text| text.parse().expect("an address")).collect()
        };
        let addresses = all(&["10.0.0.1", "10.0.1.1", "10.0.2.1", "169.254.54.1"]);
        let running = RunningDlm { uses_sctp: true, addresses };
        let found =
            compare(&running, &all(&["10.0.0.1", "10.0.3.1"]), &all(&["10.0.0.1", "10.0.1.1", "10.0.3.1"]));
        assert_eq!((found.former, found.lost), (all(&["10.0.1.1"]), all(&["10.0.2.1"])));
    }
}
