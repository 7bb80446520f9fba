//! Tests of site files against constructed or recorded host facts.

mod mistakes;
mod networks;
mod recorded;
mod replication;
mod storage;

use hafen_cib::Cib;
use hafen_site_config::facts::{InterfaceState, NetworkService, PACKAGES, UNITS};
use hafen_site_config::{InterfaceKind, Plan, Site, SiteFacts, Work, WorkStep, ifupdown, networkd};

const HOSTS: &str = "[hosts]\nhost1 = 11\nhost2 = 12\n";

fn cib() -> Cib {
    let xml = r#"<cib validate-with="pacemaker-3.9" admin_epoch="0" epoch="1" num_updates="0"><configuration><crm_config/>
        <nodes><node id="1" uname="host1"/><node id="2" uname="host2"/></nodes>
        <resources><primitive id="pdu" class="stonith" type="fence_apc_snmp"/></resources><constraints/></configuration><status/></cib>"#;
    Cib::parse(xml).expect("a CIB")
}

/// Returns a site of two hosts. `sections` begins at line 4.
#[track_caller]
fn site(sections: &str) -> Site {
    Site::read(format!("{HOSTS}{sections}").as_bytes()).unwrap_or_else(|findings| panic!("{findings}"))
}

/// Simulates a boot: gives a host the interfaces that its files configure.
fn boot(facts: &mut SiteFacts) {
    let card = |number| {
        (format!("eth{number}"), InterfaceState { mtu: 1500, has_carrier: true, ..InterfaceState::default() })
    };
    facts.links = (0..4).map(card).collect();
    let found = if facts.manager == NetworkService::Networkd {
        networkd::read(facts, &facts.files)
    } else {
        ifupdown::read(&facts.files)
    };
    for (name, one) in &found.interfaces {
        let (kind, setting) = match &one.kind {
            InterfaceKind::Card => ("", String::new()),
            InterfaceKind::Bond(mode) => ("bond", mode.clone()),
            InterfaceKind::Vlan(id) => ("vlan", id.to_string()),
            InterfaceKind::Bridge { stp } => ("bridge", if *stp { "stp" } else { "" }.to_owned()),
        };
        let is_master = |upper: &hafen_site_config::Interface| {
            !matches!(upper.kind, InterfaceKind::Vlan(_)) && upper.below.contains(name)
        };
        let link = InterfaceState {
            kind: kind.to_owned(),
            setting,
            is_up: true,
            has_carrier: true,
            master: found.interfaces.iter().find(|(_, upper)| is_master(upper)).map(|(name, _)| name.clone()),
            parent: one.below.first().filter(|_| kind == "vlan").cloned(),
            mtu: one.mtu.unwrap_or(1500),
            mac: format!("{}-{name}", facts.host),
            addresses: one.addresses.iter().copied().collect(),
            gateways: one.gateways.clone(),
            is_blind: found.blind.contains(name),
            ..InterfaceState::default()
        };
        facts.links.insert(name.clone(), link);
    }
}

/// Two hosts with these files, in which NUMBER stands for 11 and 12.
fn hosts(manager: NetworkService, files: &[(&str, &str)]) -> Vec<SiteFacts> {
    let host = |number: u8| {
        let units = || UNITS.iter().take(5).map(|unit| (*unit).to_owned()).collect();
        let mut facts = SiteFacts {
            host: format!("host{number}"),
            cluster: vec![[10, 0, 0, 10 + number].into()],
            manager,
            level: hafen_site_config::facts::LEVEL,
            files: files
                .iter()
                .map(|(path, text)| ((*path).to_owned(), text.replace("NUMBER", &format!("1{number}"))))
                .collect(),
            packages: PACKAGES.iter().map(|(name, _)| (*name).to_owned()).collect(),
            enabled: units(),
            active: units(),
            ..SiteFacts::default()
        };
        boot(&mut facts);
        facts
    };
    vec![host(1), host(2)]
}

/// Returns hosts with the network configuration of Debian's installer.
fn plain_hosts() -> Vec<SiteFacts> {
    let text = "source /etc/network/interfaces.d/*\nauto lo\niface lo inet loopback\nallow-hotplug eth0\niface eth0 inet static\n\taddress 10.0.0.NUMBER/24\n";
    hosts(NetworkService::Ifupdown, &[(ifupdown::MAIN, text)])
}

fn plan(site: &Site, hosts: &[SiteFacts]) -> Plan {
    hafen_site_config::plan(site, hosts, &cib(), &[])
}

fn warnings(plan: &Plan) -> String {
    plan.findings.0.iter().filter(|one| !one.is_error).map(ToString::to_string).collect()
}

fn write(facts: &mut SiteFacts, steps: &[WorkStep]) {
    for step in steps {
        if let WorkStep::File(file) = step {
            facts.files.remove(&file.path);
            facts.files.extend(file.after.clone().map(|text| (file.path.clone(), text)));
        }
    }
}

/// Writes the files of a plan, and boots the hosts.
#[track_caller]
fn apply(plan: &Plan, hosts: &mut [SiteFacts]) {
    assert!(!plan.findings.has_errors(), "{}", plan.findings);
    for facts in hosts {
        let works: Vec<&Work> =
            plan.works.iter().filter(|(_, host, _)| *host == facts.host).map(|(.., work)| work).collect();
        works.iter().for_each(|work| write(facts, &work.steps));
        boot(facts);
    }
}

fn commands(steps: &[WorkStep]) -> Vec<String> {
    steps
        .iter()
        .filter_map(|step| if let WorkStep::Run(run) = step { Some(run.to_string()) } else { None })
        .collect()
}

#[track_caller]
fn has(text: impl ToString, part: &str) {
    assert!(text.to_string().contains(part), "{part:?} is not in: {}", text.to_string());
}
