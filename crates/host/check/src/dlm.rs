//! Checks that only the cluster starts the lock services, and that the DLM can connect the hosts. If it cannot, all locks hang.

use hafen_cib::Cib;
use hafen_membership::link::dlm;
use hafen_membership::link::sctp::{self, SctpFault};
use hafen_system::Host;
use hafen_system::corosync_conf::NodeEntry;

use crate::{CheckInput, CheckResults, Topic};

/// The units of the lock services, each with the types of the agents that run the service instead.
pub(crate) const LOCK_UNITS: [(&str, &[&str]); 4] = [
    ("dlm", &["dlm", "controld"]),
    ("lvmlockd", &["lvmlockd"]),
    ("lvmlocks", &["lvmlockd"]),
    ("o2cb", &["o2cb"]),
];

fn has_dlm(cib: &Cib) -> bool {
    cib.primitives().any(|one| ["dlm", "controld"].contains(&one.agent_type()))
}

/// Asks these hosts about their DLM, if the cluster has one.
pub(crate) fn collect(host: &Host, nodes: &[NodeEntry], input: &mut CheckInput) {
    if !input.cib.as_ref().is_some_and(has_dlm) {
        return;
    }
    input.dlm = dlm::facts_of(host, nodes);
    if let Some(conf) = input.conf.as_ref().filter(|conf| conf.dlm_uses_sctp()) {
        input.sctp_faults = sctp::faults(host, nodes, &conf.links());
    }
}

/// Whether Corosync has no connection there either, which is reported as such.
fn is_down(input: &CheckInput, fault: &SctpFault) -> bool {
    let SctpFault::Blocked { from, to, link } = fault else { return false };
    let id = input.conf.as_ref().and_then(|conf| conf.node(to)).map(|node| node.id);
    let mut states =
        input.known().into_iter().filter(|facts| facts.name == *from).flat_map(|facts| &facts.check.links);
    states.any(|state| Some(state.to) == id && state.link == *link && !state.connected)
}

fn judge_units(input: &CheckInput, lines: &mut CheckResults) {
    let Some(cib) = &input.cib else { return };
    // A resource of the class `systemd` needs its unit unmasked.
    let has_agent = |types: &[&str]| {
        cib.primitives().any(|one| one.class() == "ocf" && types.contains(&one.agent_type()))
    };
    let controlled: Vec<&str> =
        LOCK_UNITS.into_iter().filter(|(_, types)| has_agent(types)).map(|(unit, _)| unit).collect();
    let uses_dlm = has_dlm(cib);
    for facts in input.known() {
        if !uses_dlm && facts.check.enabled_lock_units.iter().any(|unit| unit == "dlm") {
            lines.advice(
                Topic::Cluster,
                format!(
                    "systemd starts dlm when {} boots, and it then keeps trying to fence absent hosts. The cluster does not use it",
                    facts.name
                ),
                format!("Run `systemctl mask dlm` on {}", facts.name),
            );
        }
        let enabled = facts.check.enabled_lock_units.iter().map(String::as_str);
        let units: Vec<&str> = enabled.filter(|unit| controlled.contains(unit)).collect();
        if !units.is_empty() {
            lines.warning(
                Topic::Cluster,
                format!(
                    "systemd starts {} when {} boots, which only the cluster may do",
                    units.join(", "),
                    facts.name
                ),
                format!("Run `systemctl mask {}` on {}. That stops nothing", units.join(" "), facts.name),
            );
        }
    }
}

pub(crate) fn judge(input: &CheckInput, lines: &mut CheckResults) {
    judge_units(input, lines);
    let Some(conf) = &input.conf else { return };
    for (what, hint) in input.sctp_faults.iter().filter(|fault| !is_down(input, fault)).map(SctpFault::texts)
    {
        lines.error(Topic::Ports, what, hint);
    }
    let protocol = |uses_sctp: bool| if uses_sctp { "SCTP" } else { "TCP" };
    for (name, facts) in &input.dlm {
        if facts.uses_sctp != conf.dlm_uses_sctp() {
            let (own, next) = (protocol(facts.uses_sctp), protocol(conf.dlm_uses_sctp()));
            lines.error(
                Topic::Ports,
                format!("the DLM on {name} runs over {own}, and cannot connect to a host that starts it now, over {next}"),
                "Stop the DLM's resource with `hafen crm resource stop`, which stops the VMs that need it, and start it again",
            );
        }
        for address in &facts.lost {
            lines.error(
                Topic::Ports,
                format!(
                    "the DLM on {name} cannot make new connections, because its address {address} is gone"
                ),
                format!("Give {name} that address again, or reboot it"),
            );
        }
        for address in &facts.former {
            lines.advice(
                Topic::Ports,
                format!("the DLM on {name} still uses {address}, the address of a removed link"),
                format!("Keep that address until the DLM has restarted on {name}, for example by a reboot"),
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use hafen_peer::request::links::DlmFacts;
    use hafen_system::corosync_links::LinkState;

    use super::*;
    use crate::Level;

    fn levels(input: CheckInput) -> Vec<Level> {
        let conf =
            "nodelist {\nnode {\nname: a\nnodeid: 1\nring0_addr: 10.0.0.1\nring1_addr: 10.0.1.1\n}\n}\n";
        let mut lines = CheckResults::default();
        judge(&CheckInput { conf: conf.parse().ok(), ..input }, &mut lines);
        lines.0.iter().map(|line| line.level).collect()
    }

    #[test]
    fn blocked_sctp_is_an_error_unless_the_whole_link_is_down() {
        let of = |connected: bool| {
            let blocked = SctpFault::Blocked { from: "b".to_owned(), to: "a".to_owned(), link: 1 };
            let mut input = CheckInput { sctp_faults: vec![blocked], ..CheckInput::default() };
            input.facts.name.push('b');
            input.facts.check.links.push(LinkState { link: 1, to: 1, connected });
            levels(input)
        };
        assert_eq!(of(true), [Level::Error]);
        assert!(of(false).is_empty());
    }

    #[test]
    fn an_enabled_lock_unit_is_reported_if_the_cluster_runs_that_service() {
        let of = |class: &str, unit: &str| {
            let xml = format!(
                "<cib><configuration><resources><primitive id='locks' class='{class}' provider='hafen' type='dlm'/>\
                 </resources></configuration></cib>"
            );
            let mut input =
                CheckInput { cib: Some(Cib::parse(&xml).expect("a CIB")), ..CheckInput::default() };
            input.facts.check.enabled_lock_units.push(unit.to_owned());
            levels(input)
        };
        assert_eq!(of("ocf", "dlm"), [Level::Warning]);
        assert!(of("ocf", "lvmlockd").is_empty() && of("systemd", "dlm").is_empty());
    }

    #[test]
    fn an_enabled_dlm_that_the_cluster_does_not_use_is_reported() {
        let cib = Cib::parse("<cib><configuration><resources/></configuration></cib>").expect("a CIB");
        let mut input = CheckInput { cib: Some(cib), ..CheckInput::default() };
        input.facts.check.enabled_lock_units = vec!["dlm".to_owned(), "lvmlockd".to_owned()];
        assert_eq!(levels(input), [Level::Advice]);
    }

    #[test]
    fn a_dlm_that_differs_from_the_links_is_reported() {
        let of = |facts: DlmFacts| {
            levels(CheckInput { dlm: [("a".to_owned(), facts)].into(), ..CheckInput::default() })
        };
        let well = DlmFacts { uses_sctp: true, ..DlmFacts::default() };
        let old = vec![std::net::IpAddr::from([10, 0, 2, 1])];
        assert!(of(well.clone()).is_empty());
        assert_eq!(of(DlmFacts::default()), [Level::Error]);
        assert_eq!(of(DlmFacts { former: old.clone(), ..well.clone() }), [Level::Advice]);
        assert_eq!(of(DlmFacts { lost: old, ..well }), [Level::Error]);
    }
}
