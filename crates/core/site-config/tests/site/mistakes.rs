//! Site files that are invalid, or have an unusual encoding.

use super::*;

#[test]
fn each_mistake_is_named_with_its_line() {
    for (sections, expected) in [
        ("[card.eth0]\naddress = \"10.0.0.{n+244}/24\"", "line 5, host2: '10.0.0.256' is not an IP address"),
        (
            "[card.eth0]\naddress = \"10.0.0.{n+244}/24\"",
            "line 5, host1: 10.0.0.255/24 cannot be the address of a host",
        ),
        ("[card.eth0]\naddress = \"10.0.0.{n}\"", "10.0.0.11 lacks the length"),
        ("[card.eth0]\naddress = \"10.0.0.{host}/24\"", "line 5: '10.0.0.{host}/24' is not a pattern"),
        ("[card.eth0]\naddress = \"10.0.0.5/24\"", "line 5, host2: eth0 on host1 has 10.0.0.5, too"),
        ("[card.eth0]\naddress = 10.0.0.5/24", "line 5: "),
        ("[card.eth0]\naddress = \u{201c}dhcp\u{201d}", "typographic quotes"),
        ("[card.eth0]\nadress = \"dhcp\"", "line 5: [card.eth0] has no key 'adress'. Write address"),
        ("[card.eth0]\naddress.host3 = \"dhcp\"", "[hosts] has no 'host3'"),
        (
            "[card.eth0]\naddress = \"10.0.0.{n}/24\"\ngateway = \"10.0.1.1\"",
            "line 6: the gateway 10.0.1.1 is not in a network of [card.eth0]",
        ),
        (
            "[card.eth0]\ngateway = \"10.0.1.1\"",
            "line 5: the gateway 10.0.1.1 is not in a network of [card.eth0]",
        ),
        ("[card.eth0]\nifupdown = \"a\\nb\"", "not a line of text"),
        ("[bonds.bond0]", "line 4: there is no section 'bonds'. Write bond"),
        ("[bond]\nports = \"eth0\"", "needs a name"),
        ("[bond.bond0]", "line 4: [bond.bond0] lacks 'ports'"),
        ("[bond.bond0]\nports = []", "line 5: bond0 has no ports"),
        ("[bond.bond0]\nports = \"eth0 eth1\"\nmode = \"fast\"", "line 6: a bond has no mode 'fast'"),
        (
            "[bond.bond0]\nports = \"eth0;reboot\"",
            "line 5: \"eth0;reboot\" cannot be the name of an interface",
        ),
        (
            "[bridge.a]\nports = \"eth0\"\n[bridge.b]\nports = \"eth0\"",
            "line 7: eth0 is a port of both a and b",
        ),
        ("[bridge.a]\nports = \"a\"", "a is built on itself"),
        (
            "[bridge.a]\nports = \"eth0\"\nmtu = 9000\n[card.eth0]\nmtu = 1500",
            "line 8: eth0 has the MTU 1500, and carries one of 9000",
        ),
        ("[bridge.a]\nports = \"eth0\"\n[card.eth0]\naddress = \"dhcp\"", "Move the address to a"),
        ("[vlan.eth0.5000]", "a VLAN cannot have the id 5000"),
        ("[card.eth0]\nnetmask = \"255.0.0.0\"", "Put the prefix length into the address"),
        ("[card.eth0]\nnetwork = \"10.0.0.0\"", "begins with a heading"),
        ("[iscsi.san]\nportals = \"san.example\"", "'san.example' is not an IP address"),
        ("[iscsi.san]\nportals = \"10.0.2.1\"\npassword = \"x\"", "line 6: a password does not belong"),
        ("[pool.san]\ntype = \"lvm\"\nlun = \"vms\"", "line 6: there is no [lun.vms]"),
        ("[pool.a]\ntype = \"directory\"\npath = \"/etc/\"", "/etc is a folder of the system"),
        ("[lun.a]\nwwid = \"36\"\n[lun.b]\nwwid = \"36\"", "a and b both have the WWID 36"),
    ] {
        has(Site::read(format!("{HOSTS}{sections}").as_bytes()).expect_err(sections), expected);
    }
    has(Site::read(&b""[..]).expect_err("empty"), "needs a section [hosts]");
    has(Site::read(&b"[hosts]\n\"a; }\\n\" = 11\n"[..]).expect_err("a name"), "is not a host's name");
}

#[test]
fn what_is_too_large_is_refused() {
    has(Site::read(std::io::repeat(b'#')).expect_err("endless"), "larger than 256 KiB");
    let many: String = (0..2000).map(|number| format!("[bridge.b{number}]\n")).collect();
    has(Site::read(format!("{HOSTS}{many}").as_bytes()).expect_err("many"), "more than 1024 sections");
    let tower: String =
        (0..1000).map(|number| format!("[vlan.v{}]\non = \"v{number}\"\nid = 1\n", number + 1)).collect();
    has(Site::read(format!("{HOSTS}{tower}").as_bytes()).expect_err("a tower"), "on too many others");
    let keys: String = (0..20_000).map(|number| format!("k{number}=1\n")).collect();
    assert_eq!(Site::read(format!("{HOSTS}[card.eth0]\n{keys}").as_bytes()).expect_err("keys").0.len(), 100);
    assert!(Site::read(format!("a = {}", "[".repeat(100_000)).as_bytes()).is_err());
}

#[test]
fn it_is_read_however_it_was_saved() {
    let plain = site("[card.eth0] # caf\u{e9}\naddress = \"10.0.0.{n}/255.255.255.0\"\n");
    let windows = plain.text.replace('\n', "\r\n");
    let wide: Vec<u8> =
        [0xfeff].into_iter().chain(windows.encode_utf16()).flat_map(u16::to_le_bytes).collect();
    let latin: Vec<u8> = plain.text.chars().map(|sign| sign as u8).collect();
    for bytes in [format!("\u{feff}{windows}").into_bytes(), wide, latin] {
        assert_eq!(Site::read(&bytes[..]).expect("read").hosts, plain.hosts);
    }
    let mut cib = cib();
    plain.store(&mut cib);
    assert_eq!(Site::stored(&cib), Ok(Some(plain)));
}

#[test]
fn what_the_hosts_cannot_do_is_refused() {
    let mut hosts = plain_hosts();
    hosts[1].links.remove("eth1");
    hosts[0].packages.remove("ifenslave");
    let messages = plan(&site("[bond.bond0]\nports = [\"eth0\", \"eth1\"]"), &hosts).findings;
    has(&messages, "line 5, host2: there is no card eth1, only eth0, eth2, eth3");
    has(&messages, "line 5, host1: ifenslave is not installed");
    has(
        &messages,
        "line 4, host1: eth0 carries the only link of the cluster, and no interface would have its address 10.0.0.11. Give that address to bond0",
    );
    has(plan(&Site::read(&b"hosts.host1 = 1"[..]).expect("read"), &hosts).findings, "[hosts] lacks host2");
    let routed = "[card.eth0]\naddress = \"10.0.0.{n}/24\"\ngateway = \"10.0.0.1\"\n[card.eth2]\naddress = \"10.0.0.{n-10}/24\"\ngateway = \"10.0.0.9\"";
    has(plan(&site(routed), &hosts).findings, "line 8, host1: 10.0.0.1 is the address of the gateway");
    has(plan(&site(routed), &hosts).findings, "line 9, host1, host2: eth0 has a default gateway already");
    hosts[0].manager = NetworkService::Other;
    has(plan(&site("[bridge.br0]"), &hosts).findings, "line 4, host1: neither ifupdown nor");
}

#[test]
fn a_site_file_is_limited_whether_plain_compressed_or_stored() {
    let of_length = |bytes: usize| format!("{HOSTS}#{}\n", "a".repeat(bytes - HOSTS.len() - 2));
    for (bytes, is_allowed) in [(256 << 10, true), ((256 << 10) + 1, false)] {
        let text = of_length(bytes);
        let compressed = hafen_cib::text::Packing::Gzip.pack(text.clone()).expect("memory");
        let mut cib = cib();
        cib.set_property("site-file", &hafen_vm_config::pack(&text));
        for error in [
            Site::read(text.as_bytes()).err().map(|why| why.to_string()),
            Site::read(&compressed[..]).err().map(|why| why.to_string()),
            Site::stored(&cib).err(),
        ] {
            assert_eq!(error.is_none(), is_allowed, "{bytes}: {error:?}");
            assert!(error.is_none_or(|why| why.contains("larger than 256 KiB")));
        }
    }
}

#[test]
fn a_stored_site_file_is_unpacked_only_once() {
    // `HOSTS`, compressed twice with gzip.
    let twice = "H4sIAAAAAAACA5Pv5mAAASbm7nMn9PU0-54yBbZxbeNqa0tYJtiReYSVwfvSid1yQBUAFiiOVSoAAAA";
    assert!(Site::read(hafen_vm_config::unpack(twice).expect("base64")).is_ok(), "a file may be compressed");
    let mut cib = cib();
    cib.set_property("site-file", twice);
    assert!(Site::stored(&cib).is_err_and(|why| why.contains("is damaged")));
}

#[test]
fn a_mistake_has_its_control_characters_escaped() {
    let text = format!("{HOSTS}[card.eth0]\n\"a\\u001bb\" = 1\n");
    let error = Site::read(text.as_bytes()).err().map(|why| why.to_string()).unwrap_or_default();
    assert!(error.contains("a\\u{1b}b") && !error.contains('\u{1b}'), "{error:?}");
}
