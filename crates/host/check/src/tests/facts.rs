//! Fixture: the facts of a healthy host.

use hafen_peer::request::facts::{CheckFacts, InterfaceFacts};
use hafen_system::corosync_links::LinkState;
use hafen_system::network::InterfaceAddress;

use super::super::*;

/// Facts of one of three hosts with two links.
pub(super) fn facts(name: &str, id: u8) -> HostFacts {
    let address = |link: u8| InterfaceAddress {
        interface: format!("eth{link}"),
        address: [10, 0, link, id].into(),
        prefix: 24,
    };
    let interface =
        |name: &str| InterfaceFacts { name: name.to_owned(), mtu: 1500, ..InterfaceFacts::default() };
    let names = (1..=3).map(|id: u8| (format!("host{id}"), vec![[10, 0, 0, id].into()]));
    let links = (1..=3)
        .filter(|to| *to != id)
        .flat_map(|to| (0..2).map(move |link| LinkState { link, to: to.into(), connected: true }));
    HostFacts {
        name: name.to_owned(),
        version: "1.0".to_owned(),
        addresses: vec![address(0), address(1)],
        check: CheckFacts {
            names: names.collect(),
            corosync_conf: Some("digest".to_owned()),
            running_config_version: Some(3),
            corosync: Some("3.1.7".to_owned()),
            interfaces: vec![interface("eth0"), interface("eth1")],
            links: links.collect(),
            ..CheckFacts::default()
        },
        ..HostFacts::default()
    }
}

pub(super) fn silent_host3() -> HostResponse {
    HostResponse::Silent {
        code: Code::NoResponse,
        what: "host3 does not answer".into(),
        hint: "Start it".into(),
    }
}
