//! Both network managers: the generated files, the adoption of existing setups, and drift.

use hafen_site_config::{check, describe, troubles};

use super::*;

const BOOK: &str = r#"
[bond.bond0]
ports = ["eth0", "eth1"]
[bridge.br0]
ports = "bond0"
address = ["10.0.0.{n}/24", "fd00::{n}/64"]
gateway = ["10.0.0.1", "fe80::1"]
[vlan.bond0.30]
[vlan.storage]
on = "eth2"
id = 40
mtu = 9000
address = "10.0.40.{n+100}/24"
[bridge.dmz]
ports = "bond0.30"
"#;

const BY_HAND: &str = "auto lo eth0 eth1 bond0 br0 br0:1
iface lo inet loopback
iface eth0 inet manual
    bond-master bond0
iface eth1 inet manual
    bond-master bond0
iface bond0 inet manual
    bond_mode 4
    bond-miimon 100
    bond-lacp-rate 1
    bond-slaves none
iface br0 inet static
    address 10.0.0.NUMBER
    netmask 255.255.255.0
    bridge-ports bond0
    # A comment.
    post-up ip route add 10.9.0.0/16 \\
        via 10.0.0.2
iface br0:1 inet static
    address 10.0.0.1NUMBER/24
iface br0 inet6 auto
    privext 0
";

fn networkd_hosts() -> Vec<SiteFacts> {
    hosts(
        NetworkService::Networkd,
        &[(
            "/etc/systemd/network/lan.network",
            "[Match]\nName=eth0\n\n[Network]\nAddress=10.0.0.NUMBER/24\n",
        )],
    )
}

#[test]
fn both_managers_get_the_site_files_settings_exactly_once() {
    let site = site(BOOK);
    for mut hosts in [plain_hosts(), networkd_hosts()] {
        let (before, first) = (hosts[1].clone(), plan(&site, &hosts));
        let (_, host, work) = &first.works[0];
        assert_eq!(host, "host2", "the host that asks comes last");
        assert_eq!(work.restarts, ["eth0", "eth1", "eth2", "bond0", "storage", "bond0.30", "br0", "dmz"]);
        apply(&first, &mut hosts);
        assert_eq!(hafen_site_config::unmet(&site.hosts["host2"], &hosts[1].links), []);
        assert_eq!(plan(&site, &hosts).works, []);
        let again = Site::read(describe(&hosts, &cib()).text.as_bytes()).expect("what init writes is read");
        assert_eq!(again.hosts, site.hosts);
        write(&mut hosts[1], &work.undo);
        assert_eq!(hosts[1].files, before.files);
    }
}

#[test]
fn a_rollback_adds_no_address_while_networkd_sets_it() {
    let hosts = networkd_hosts();
    let mut work = plan(&site(BOOK), &hosts).works.remove(0).2;
    work.remember(&hosts[1].links);
    has(
        commands(&work.undo).join(", "),
        "systemctl restart systemd-networkd, /lib/systemd/systemd-networkd-wait-online --timeout=30 --interface=eth0:off, \
         ip link set dev eth0 up, ip address add 10.0.0.12/24 dev eth0",
    );
}

#[test]
fn only_what_changes_is_restarted() {
    let mut hosts = plain_hosts();
    apply(&plan(&site(BOOK), &hosts), &mut hosts);
    let changed = plan(&site(&BOOK.replace("bond0.30", "bond0.31")), &hosts);
    assert_eq!(changed.works[0].2.restarts, ["bond0.30", "bond0.31", "dmz"]);
    let expected = [
        "ifdown --force dmz",
        "ip link delete dev dmz",
        "ifdown --force bond0.30",
        "ip link delete dev bond0.30",
        "ifup bond0.31",
        "ifup --force dmz",
    ];
    assert_eq!(commands(&changed.works[0].2.steps), expected);
}

#[test]
fn an_installation_by_hand_is_taken_over_as_it_is() {
    let mut hosts = hosts(NetworkService::Ifupdown, &[(ifupdown::MAIN, BY_HAND)]);
    let text = describe(&hosts, &cib()).text;
    has(&text, "ports = [\"eth0\", \"eth1\"]\nmode = \"802.3ad\"\nifupdown = \"bond-lacp-rate 1\"");
    has(&text, "address = [\"10.0.0.{n}/24\", \"10.0.0.{n+100}/24\"]");
    assert_eq!(plan(&Site::read(text.as_bytes()).expect("read"), &hosts).works, []);

    let without_route = text.lines().filter(|line| !line.contains("post-up")).collect::<Vec<_>>().join("\n");
    assert!(
        plan(&Site::read(without_route.as_bytes()).expect("read"), &hosts).works[0]
            .2
            .files()
            .any(|file| file.overwrites)
    );

    let changed = plan(
        &Site::read(text.replace("[bridge.br0]", "[bridge.br0]\nmtu = 1400").as_bytes()).expect("read"),
        &hosts,
    );
    has(commands(&changed.works[0].2.undo).join(", "), "ifup --force br0, ifup --force br0:1");

    let more =
        Site::read(format!("{text}[bridge.new]\naddress = \"192.168.0.1/24\"\n").as_bytes()).expect("read");
    let change = plan(&more, &hosts);
    assert!(change.works[0].2.restarts == ["new"] && change.works[0].2.files().all(|file| !file.overwrites));
    apply(&change, &mut hosts);
    has(&hosts[0].files[ifupdown::OWN], "111/24\n    post-up ip route add 10.9.0.0/16 via 10.0.0.2\n");
    has(&hosts[0].files[ifupdown::OWN], "iface br0 inet6 auto\n    privext 0\n");
    has(&hosts[0].files[ifupdown::MAIN], "auto lo\n#hafen# auto lo eth0");
    has(&hosts[0].files[ifupdown::MAIN], "\nsource /etc/network/interfaces.d/hafen\n");
    assert_eq!(plan(&more, &hosts).works, []);
}

#[test]
fn a_hosting_providers_routes_are_taken_over() {
    let text = "auto eth0 eth1\niface eth0 inet static\n address 10.0.0.NUMBER/32\n gateway 10.1.1.1\n pointopoint 10.1.1.1\n\
        iface eth1 inet static\n address 10.2.0.NUMBER/24\n gateway 10.2.0.1\n metric 200\n";
    let hosts = hosts(NetworkService::Ifupdown, &[(ifupdown::MAIN, text)]);
    assert_eq!(plan(&Site::read(describe(&hosts, &cib()).text.as_bytes()).expect("read"), &hosts).works, []);
    let bare = plan(&site("[card.eth1]\nifupdown = \"up echo {n} ${n}\""), &hosts);
    has(
        bare.works[0].2.reasons.join("; "),
        "eth1 would lose lines. To keep them, give it ifupdown = [\"metric 200\"]",
    );
    has(bare.works[0].2.files().next().expect("a file").diff(), "up echo 12 ${n}");
}

#[test]
fn hosts_that_differ_are_described_each() {
    let mut hosts = plain_hosts();
    hosts[0]
        .files
        .get_mut(ifupdown::MAIN)
        .expect("there")
        .push_str("auto br0\niface br0 inet dhcp\n bridge_ports eth1\n");
    hosts[1]
        .files
        .get_mut(ifupdown::MAIN)
        .expect("there")
        .push_str("auto br0 eth3\niface br0 inet dhcp\n bridge_ports eth2\niface eth3 inet dhcp\n");
    hosts.iter_mut().for_each(boot);
    let text = describe(&hosts, &cib()).text;
    has(&text, "ports.host1 = [\"eth1\"]\nports.host2 = [\"eth2\"]\naddress = \"dhcp\"");
    has(&text, "[card.eth3]\nhosts = [\"host2\"]");
    assert_eq!(plan(&Site::read(text.as_bytes()).expect("read"), &hosts).works, []);
}

/// Two mistakes: the common one of a bond without `auto`, and a bond without `bond-miimon`.
#[test]
fn a_bond_that_would_fail_later_is_found_now() {
    let text = "auto br0\niface bond0 inet manual\n bond-slaves eth0 eth1\n bond-mode 1\n bond-miimon 100\n\
        iface br0 inet static\n address 10.0.0.NUMBER/24\n bridge_ports bond0\n";
    let site = site(
        "[bond.bond0]\nports = \"eth0 eth1\"\n[bridge.br0]\nports = \"bond0\"\naddress = \"10.0.0.{n}/24\"",
    );
    let lazy = hosts(NetworkService::Ifupdown, &[(ifupdown::MAIN, text)]);
    has(check(&site, &lazy, &cib()), "host2, host1: bond0 does not come up at boot");
    assert_eq!(plan(&site, &lazy).works[0].2.restarts, [""; 0], "nothing is interrupted for that");
    let mut blind =
        hosts(NetworkService::Ifupdown, &[(ifupdown::MAIN, &text.replace(" bond-miimon 100\n", ""))]);
    has(check(&site, &blind, &cib()), "bond0 does not notice a pulled cable");
    apply(&plan(&site, &blind), &mut blind);
    assert_eq!(check(&site, &blind, &cib()).0, []);
}

#[test]
fn manual_edits_and_lost_cables_are_reported() {
    let site = site(BOOK);
    for mut hosts in [plain_hosts(), networkd_hosts()] {
        apply(&plan(&site, &hosts), &mut hosts);
        hosts[0].links.get_mut("eth1").expect("a card").has_carrier = false;
        assert_eq!(troubles(&site, &hosts[0])[0].0, "on host1, eth1, a port of bond0, has no link");
        assert_eq!(plan(&site, &hosts).works, [], "a cable is no drift");
        let (_, own) = hosts[0].files.iter_mut().find(|(path, _)| path.contains("hafen")).expect("a file");
        own.push_str("# mine\n");
        let plan = plan(&site, &hosts);
        let file = plan.works[0].2.files().next().expect("a change");
        assert!(file.overwrites && file.diff().contains("-# mine") && plan.works[0].2.restarts.is_empty());
    }
}

#[test]
fn links_of_the_cluster_that_one_failure_would_take_are_found() {
    let site = site(&format!("{BOOK}address = \"10.0.1.{{n}}/24\"\n"));
    let mut hosts = plain_hosts();
    apply(&plan(&site, &hosts), &mut hosts);
    hosts[0].cluster.push([10, 0, 1, 11].into());
    hosts[1].cluster.push([10, 0, 40, 112].into());
    hosts[1].joined_links.push(("br0".into(), "storage".into()));
    let messages: Vec<String> =
        check(&site, &hosts, &cib()).0.iter().map(hafen_site_config::SiteFinding::text).collect();
    assert_eq!(messages[0], "host1: the cluster's links on br0 and dmz both use eth0, eth1");
    has(&messages[1], "host2: the cluster's links on br0 and storage are on one switch");
}

/// Applies a site, and returns the concatenated files of host1. Asserts that a second plan is empty.
#[track_caller]
fn written(sections: &str, mut hosts: Vec<SiteFacts>) -> String {
    let site = site(sections);
    apply(&plan(&site, &hosts), &mut hosts);
    assert_eq!(plan(&site, &hosts).works, []);
    hosts[0].files.values().map(String::as_str).collect()
}

#[test]
fn the_default_mtu_is_written_where_a_larger_one_would_be_inherited() {
    let vlans = "[vlan.eth1.20]\nmtu = 9000\n[vlan.eth1.30]\nmtu = 1500\n[vlan.eth2.30]\nmtu = 1500\n";
    assert_eq!(written(vlans, plain_hosts()).matches("mtu 1500").count(), 1);
    has(written(vlans, networkd_hosts()), "Name=eth1.30\n[Link]\nMTUBytes=1500");
    has(
        written("[card.eth1]\nmtu = 9000\n[bridge.dmz]\nports = \"eth1.30\"\nmtu = 1500\n", plain_hosts()),
        "mtu 1500",
    );
}

#[test]
fn a_port_with_the_name_of_a_vlan_is_one() {
    let bridge = "[bridge.dmz]\nports = \"eth1.30\"\n";
    has(written(bridge, plain_hosts()), "iface eth1.30 inet manual");
    has(written(bridge, networkd_hosts()), "[VLAN]\nId=30");
}

#[test]
fn a_new_bridge_keeps_the_mac_address_of_its_port_and_dhcp_its_mtu() {
    let text = written(
        "[bridge.br0]\nports = \"eth0\"\naddress = \"10.0.0.{n}/24\"\n[card.eth1]\naddress = \"dhcp\"\nmtu = 9000\n",
        plain_hosts(),
    );
    has(&text, "bridge_hw eth0");
    has(&text, "post-up ip link set dev eth1 mtu 9000");
}

#[test]
fn files_of_the_previous_release_learn_to_keep_addresses_without_a_restart() {
    let (site, mut hosts) = (site(BOOK), networkd_hosts());
    hosts.iter_mut().for_each(|facts| facts.level = 0);
    apply(&plan(&site, &hosts), &mut hosts);
    assert!(hosts[0].files.values().all(|text| !text.contains("KeepConfiguration")));
    hosts[0].level = 1;
    let [(_, _, work)] = &plan(&site, &hosts).works[..] else { panic!("one host has work") };
    assert!(
        work.restarts.is_empty()
            && work.files().all(|file| file.diff().contains("+KeepConfiguration=static")),
        "{work:?}"
    );
}

#[test]
fn one_interface_of_each_host_can_be_for_migrations() {
    let card = "[card.eth1]\nmigration = true\naddress = \"10.0.5.{n}/24\"\n";
    assert_eq!(site(card).migration_addresses["host2"].to_string(), "10.0.5.12");
    for (text, words) in [
        (card.replace("10.0.5.{n}/24", "dhcp"), "need a fixed address"),
        (format!("{card}hosts = \"host1\"\n"), "host2: no interface is for migrations"),
        (card.to_owned() + &card.replace("eth1", "eth2").replace(".5.", ".6."), "two interfaces"),
    ] {
        has(Site::read(format!("{HOSTS}{text}").as_bytes()).expect_err("wrong"), words);
    }
    has(
        warnings(&plan(&site(&card.replace("eth1", "eth0").replace(".5.", ".0.")), &plain_hosts())),
        "the cluster's only link",
    );
}
