//! Tests with output recorded from Debian 12's tools, on the hosts of the scenarios `site-storage` and `site-network`.

use hafen_site_config::facts::{NetworkService, links, node};
use hafen_site_config::{Site, SiteFacts};

use crate::{hosts, plan};

/// Both hosts with their bonds, VLAN and bridges, while the cable of eth0 was out. ifupdown manages host1, and systemd-networkd host2.
fn bonded() -> [SiteFacts; 2] {
    let host = |at: usize, manager, [files, addresses, routes]: [&str; 3]| {
        let files = files.split("==> ").filter_map(|part| part.split_once('\n'));
        SiteFacts {
            files: files.map(|(path, text)| (path.to_owned(), text.to_owned())).collect(),
            links: links(addresses, &[routes.to_owned(), String::new()]),
            level: 0,
            ..hosts(manager, &[]).remove(at)
        }
    };
    [
        host(
            0,
            NetworkService::Ifupdown,
            [
                include_str!("recorded/host1-files"),
                include_str!("recorded/host1-address.json"),
                include_str!("recorded/host1-route.json"),
            ],
        ),
        host(
            1,
            NetworkService::Networkd,
            [
                include_str!("recorded/host2-files"),
                include_str!("recorded/host2-address.json"),
                include_str!("recorded/host2-route.json"),
            ],
        ),
    ]
}

#[test]
fn the_pulled_cable_of_a_bond_is_named() {
    let site = Site::read(include_str!("recorded/site.toml").as_bytes()).expect("a site");
    for facts in bonded() {
        let messages: Vec<String> =
            hafen_site_config::troubles(&site, &facts).into_iter().map(|(what, _)| what).collect();
        assert_eq!(messages, [format!("on {}, eth0, a port of bond0, has no link", facts.host)]);
    }
}

#[test]
fn applied_hosts_need_nothing_and_a_change_restarts_only_what_it_touches() {
    let text = include_str!("recorded/site.toml");
    let planned = |text: &str| plan(&Site::read(text.as_bytes()).expect("a site"), &bonded());
    let same = planned(text);
    assert!(same.works.is_empty() && !same.findings.has_errors(), "{same:?}");
    let changed = planned(&text.replace("mtu = 9000", "mtu = 4000"));
    let restarts: Vec<_> = changed.works.iter().map(|(.., work)| work.restarts.join(" ")).collect();
    assert_eq!(restarts, ["eth4 eth5 bond1"; 2]);
}

#[test]
fn a_node_record_is_read() {
    let found = node(include_str!("recorded/node")).expect("a record");
    assert_eq!(
        (&*found.target, found.portal.to_string()),
        ("iqn.2026-01.org.example:san", "10.0.2.1:3260".to_owned())
    );
    assert!(found.is_automatic && found.chap == Some(("hafen".into(), "lab-secret-123".into())));
}
