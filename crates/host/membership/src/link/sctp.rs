//! Tests that SCTP passes between the hosts. The DLM needs it with several links, and without it waits forever for its connections.
//!
//! Silence can have other causes, and a test that cannot decide must block nothing. So each host also tests its own addresses, and
//! silence counts only between hosts that have answered themselves.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::thread;

use hafen_peer::answers_of;
use hafen_peer::calls::{GetLinkStates, ProbeSctp};
use hafen_peer::request::links::SctpProbe;
use hafen_system::corosync_conf::{CorosyncConf, FallbackKind, NodeEntry};
use hafen_system::corosync_links::LinkState;
use hafen_system::network::resolve;
use hafen_system::{Host, HostError, sctp};

use super::{is_dlm, states};
use crate::running;

const DLM_PORT: u16 = 21064;
/// Limit of the addresses in one test.
const ADDRESSES_MAXIMUM: usize = 256;

/// A reason why the DLM cannot connect over SCTP.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SctpFault {
    NoModule { host: String },
    Blocked { from: String, to: String, link: u8 },
}

impl SctpFault {
    /// Returns the problem and its hint.
    pub fn texts(&self) -> (String, String) {
        match self {
            Self::NoModule { host } => (
                format!("the DLM needs SCTP with several links, and the kernel of {host} does not load it"),
                format!(
                    "Run `modprobe sctp` on {host}, and remove what disables the module in /etc/modprobe.d"
                ),
            ),
            Self::Blocked { from, to, link } => (
                format!(
                    "the DLM needs SCTP with several links, and that does not pass from {from} to {to} on link {link}"
                ),
                format!(
                    "Open SCTP port {DLM_PORT} between the hosts in their firewalls, and check the cable and switch of that link"
                ),
            ),
        }
    }
}

/// Loads SCTP on this host, and tests the DLM's port at these addresses.
pub fn probe(host: &Host, call: ProbeSctp) -> Result<SctpProbe, HostError> {
    if !host.paths.at("/usr/sbin/dlm_controld").exists() {
        return Ok(SctpProbe::NoDlm);
    }
    if !sctp::load().map_err(HostError::system("open", "an SCTP socket"))? {
        return Ok(SctpProbe::NoModule);
    }
    thread::scope(|scope| {
        let addresses = call.addresses.into_iter().take(ADDRESSES_MAXIMUM);
        let tests: Vec<_> = addresses
            .map(|address| (address, scope.spawn(move || sctp::answers(address, DLM_PORT))))
            .collect();
        let mut silent = Vec::new();
        for (address, test) in tests {
            let result = test.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic));
            if !result.map_err(HostError::system("open", "a raw socket"))? {
                silent.push(address);
            }
        }
        Ok(SctpProbe::Unanswered(silent))
    })
}

/// Tests these links in each direction between those of these hosts that have the DLM installed.
pub fn faults(host: &Host, nodes: &[NodeEntry], links: &[u8]) -> Vec<SctpFault> {
    if nodes.len() < 2 {
        return Vec::new();
    }
    find_faults(nodes, links, |addresses| answers_of(host, nodes, ProbeSctp { addresses }, probe))
}

/// `ask` has all hosts test some addresses.
fn find_faults(
    nodes: &[NodeEntry],
    links: &[u8],
    ask: impl Fn(Vec<IpAddr>) -> BTreeMap<String, SctpProbe>,
) -> Vec<SctpFault> {
    // All hosts must have loaded the module before the first is tested.
    let loaded = ask(Vec::new());
    let mut targets: BTreeMap<IpAddr, (&String, u8)> = BTreeMap::new();
    for node in nodes.iter().filter(|node| matches!(loaded.get(&node.name), Some(SctpProbe::Unanswered(_)))) {
        for (link, address) in node.addresses.iter().filter(|(link, _)| links.contains(link)) {
            let resolved = resolve(address, 0).unwrap_or_default();
            targets.extend(resolved.first().map(|found| (found.ip(), (&node.name, *link))));
        }
    }
    let results = ask(targets.keys().copied().collect());
    targets.retain(|address, (owner, _)| {
        matches!(results.get(owner.as_str()), Some(SctpProbe::Unanswered(silent)) if !silent.contains(address))
    });
    let mut found = Vec::new();
    for (from, result) in results {
        match result {
            SctpProbe::NoDlm => {}
            SctpProbe::NoModule => found.push(SctpFault::NoModule { host: from }),
            SctpProbe::Unanswered(silent) => {
                let can_test = targets.values().any(|(owner, _)| **owner == from);
                for (to, link) in silent.iter().filter_map(|address| targets.get(address).copied()) {
                    if can_test {
                        found.push(SctpFault::Blocked { from: from.clone(), to: to.clone(), link });
                    }
                }
            }
        }
    }
    found
}

/// Whether Corosync has no connection there either. `seen` has the links of each host.
fn is_down(fault: &SctpFault, conf: &CorosyncConf, seen: &BTreeMap<String, Vec<LinkState>>) -> bool {
    let SctpFault::Blocked { from, to, link } = fault else { return false };
    let id = conf.node(to).map(|node| node.id);
    seen.get(from).into_iter().flatten().any(|one| Some(one.to) == id && one.link == *link && !one.connected)
}

fn require(host: &Host, conf: &CorosyncConf, links: &[u8]) -> Result<(), HostError> {
    let (mut nodes, off) = (conf.nodes(), running::off(host));
    nodes.retain(|node| !off.contains(&node.name));
    let found = faults(host, &nodes, links);
    if found.is_empty() {
        return Ok(());
    }
    let seen = answers_of(host, &nodes, GetLinkStates {}, states);
    match found.iter().find(|fault| !is_down(fault, conf, &seen)).map(SctpFault::texts) {
        Some((what, hint)) => Err(HostError::state(what, hint)),
        None => Ok(()),
    }
}

/// Whether the cluster has a resource for the DLM, running or not.
pub(super) fn has_dlm(host: &Host) -> bool {
    running::status(host).is_some_and(|status| status.resources.iter().any(|one| is_dlm(&one.agent)))
}

/// Fails unless SCTP passes wherever the DLM would newly depend on it with this link.
pub(super) fn require_for_link(
    host: &Host,
    conf: &CorosyncConf,
    link: u8,
    kind: Option<FallbackKind>,
    addresses: &BTreeMap<String, String>,
) -> Result<(), HostError> {
    // A link that is down must not keep another from being added.
    let mut links = if conf.dlm_uses_sctp() { Vec::new() } else { conf.links() };
    // The interface of the link through the disk does not exist yet.
    links.extend((kind != Some(FallbackKind::Disk)).then_some(link));
    let mut next = conf.clone();
    next.add_link(link, kind, addresses);
    require(host, &next, &links)
}

/// Checks that a DLM could connect the hosts, unless the cluster has one already.
///
/// # Errors
/// If it would use SCTP, and that does not pass on a link that is up.
pub fn require_for_new_dlm(host: &Host) -> Result<(), HostError> {
    let conf = host.corosync_conf()?;
    if !conf.dlm_uses_sctp() || has_dlm(host) {
        return Ok(());
    }
    require(host, &conf, &conf.links())
}

#[cfg(test)]
mod tests {
    use super::super::tests::{conf, connected};
    use super::*;

    /// Returns the faults if only `open` addresses answer a, and b always gives this reply.
    fn found(links: &[u8], open: &[&str], of_b: &SctpProbe) -> Vec<SctpFault> {
        find_faults(&conf().nodes(), links, |mut silent| {
            silent.retain(|address| !open.contains(&address.to_string().as_str()));
            [("a".to_owned(), SctpProbe::Unanswered(silent)), ("b".to_owned(), of_b.clone())].into()
        })
    }

    #[test]
    fn a_blocked_link_and_a_missing_module_are_distinguished() {
        let well = SctpProbe::Unanswered(Vec::new());
        assert!(found(&[0], &["10.0.0.1", "10.0.0.2"], &well).is_empty());
        let blocked = SctpFault::Blocked { from: "a".to_owned(), to: "b".to_owned(), link: 6 };
        assert_eq!(found(&[0, 6], &["10.0.0.1", "10.0.0.2"], &well), [blocked]);
        assert_eq!(found(&[0], &[], &SctpProbe::NoModule), [SctpFault::NoModule { host: "b".to_owned() }]);
        assert!(found(&[0], &[], &SctpProbe::NoDlm).is_empty());
    }

    #[test]
    fn silence_that_can_have_another_cause_blocks_nothing() {
        assert!(found(&[0], &[], &SctpProbe::Unanswered(Vec::new())).is_empty(), "a does not hear itself");
        let own = SctpProbe::Unanswered(vec!["10.0.0.2".parse().expect("an address")]);
        assert!(found(&[0], &["10.0.0.1"], &own).is_empty(), "b does not answer itself");
        let seen = BTreeMap::from([("a".to_owned(), connected(2, &[0]))]);
        let blocked = |link| SctpFault::Blocked { from: "a".to_owned(), to: "b".to_owned(), link };
        assert_eq!([0, 6].map(|link| is_down(&blocked(link), &conf(), &seen)), [false, true]);
    }
}
