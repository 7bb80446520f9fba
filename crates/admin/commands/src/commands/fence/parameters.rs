//! Validates the parameters of a fence device against its agent's metadata, and tests the device.

use std::collections::BTreeMap;
use std::time::Duration;

use hafen_agent_runner::{AgentName, Agents, FenceInvocation};
use hafen_cib::Cib;
use hafen_cib::fence_options::name_of_today;
use hafen_cib::metadata::AgentMetadata;
use hafen_cib::options::{FENCING_PARAMETERS, fencing_parameter};

use crate::exit::WrongInput;

/// Timeout of the device test.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(20);
/// Device parameters that the cluster itself interprets, besides those that begin with `pcmk_`.
const OF_CLUSTER: [&str; 3] = ["provides", "stonith-timeout", "priority"];
/// Name prefixes of the agents for management cards. A card always switches its own host, whichever target is requested.
const CARD_AGENTS: [&str; 7] =
    ["fence_ipmi", "fence_ilo3", "fence_ilo4", "fence_ilo5", "fence_idrac", "fence_imm", "fence_redfish"];
/// The parameters that together select what a device switches.
const SWITCH_PARAMETERS: [&str; 5] = ["ip", "ipport", "plug", "target", "systems_uri"];

/// Checks that the agent is installed here, that no required parameter is missing, and that none is unknown. With `force`,
/// problems with parameters are only printed.
pub(super) fn check(agent: &str, parameters: &BTreeMap<String, String>, force: bool) -> anyhow::Result<()> {
    let name = AgentName::new("stonith", None, agent).map_err(|error| WrongInput(error.to_string()))?;
    let metadata = runtime()?.block_on(Agents::default().describe(&name)).map_err(|error| {
        WrongInput(format!(
            "{error}. Install its package (fence-agents, cluster-glue) on all hosts, or correct the name"
        ))
    })?;
    let problems = problems(agent, parameters, &metadata);
    if problems.is_empty() { Ok(()) } else { refuse_unless(force, &problems.join("; ")) }
}

/// Refuses a card or outlet that another device uses for another host. It would pass the test, and fencing would switch off the
/// wrong host.
pub(super) fn check_switch(
    cib: &Cib,
    id: &str,
    agent: &str,
    parameters: &BTreeMap<String, String>,
    force: bool,
) -> anyhow::Result<()> {
    let own: Vec<_> = parameters.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect();
    let Some((switch, host)) = switch_and_host(agent, &own) else { return Ok(()) };
    for other in cib.fencing_devices().filter(|other| other.id() != id && other.is_enabled()) {
        if let Some((its_switch, its_host)) =
            switch_and_host(other.agent(), &other.resource().instance_attributes())
            && its_switch == switch
            && !its_host.eq_ignore_ascii_case(host)
        {
            let other = other.id();
            let text = format!(
                "{other} has the same card or outlet for {its_host}, so fencing {host} could switch off {its_host}"
            );
            return refuse_unless(force, &text);
        }
    }
    Ok(())
}

/// Returns the values of [`SWITCH_PARAMETERS`] and the host list, if the device always switches the same card or outlet.
fn switch_and_host<'a>(
    agent: &str,
    parameters: &[(&str, &'a str)],
) -> Option<([Option<&'a str>; 5], &'a str)> {
    let value = |wanted: &str| {
        parameters.iter().find(|(name, _)| name_of_today(name) == wanted).map(|(_, value)| *value)
    };
    let is_card = CARD_AGENTS.iter().any(|card| agent.starts_with(card));
    let is_fixed = value("ip").is_some() && (is_card || value("plug").is_some());
    Some((SWITCH_PARAMETERS.map(value), value("pcmk_host_list").filter(|_| is_fixed)?))
}

fn refuse_unless(force: bool, text: &str) -> anyhow::Result<()> {
    if force {
        eprintln!("note: {text}");
        return Ok(());
    }
    Err(WrongInput(format!("{text}. Nothing was changed. --force stores it as it is")).into())
}

/// Tests a device before it is stored, without switching anything. With `force`, a failure is only printed.
pub(super) fn test_device(
    device: &str,
    agent: &str,
    parameters: &BTreeMap<String, String>,
    force: bool,
) -> anyhow::Result<()> {
    let Some(reason) = answers(device, agent, parameters)? else { return Ok(()) };
    let text = format!("{device} does not answer: {reason}");
    if !force {
        return Err(WrongInput(format!("{text}. Nothing was changed. --force stores it nevertheless")).into());
    }
    eprintln!("note: {text}");
    Ok(())
}

/// Runs the agent's monitor action with these parameters. Returns the reason of a failure, or `None` if the device replies.
fn answers(
    device: &str,
    agent: &str,
    parameters: &BTreeMap<String, String>,
) -> anyhow::Result<Option<String>> {
    let invocation = FenceInvocation {
        agent: agent.to_owned(),
        action: "monitor".to_owned(),
        target: None,
        port: None,
        parameters: parameters.clone(),
        timeout: ANSWER_TIMEOUT,
    };
    let outcome = runtime()?.block_on(async {
        match Agents::default().start_device(device, &invocation, None) {
            Ok(running) => running.end().await,
            Err(not) => not.outcome,
        }
    });
    // A device for a single host exits with 2 if that host is off.
    let answers =
        outcome.is_ok() || outcome.status == hafen_agent_runner::OpStatus::Done && outcome.rc.0 == 2;
    let reason = || outcome.exit_reason.clone().unwrap_or_else(|| format!("it ended with {}", outcome.rc));
    Ok((!answers).then(reason))
}

fn runtime() -> std::io::Result<tokio::runtime::Runtime> {
    tokio::runtime::Builder::new_current_thread().enable_all().build()
}

/// Returns a message for each unknown parameter and each missing required one.
fn problems(agent: &str, parameters: &BTreeMap<String, String>, metadata: &AgentMetadata) -> Vec<String> {
    let is_known = |name: &str| {
        fencing_parameter(name).is_some()
            || OF_CLUSTER.contains(&name)
            || !name.starts_with("pcmk_")
                && (metadata.parameters.is_empty()
                    || metadata.parameters.iter().any(|one| name_of_today(&one.name) == name_of_today(name)))
    };
    let known = || {
        let own = metadata.parameters.iter().map(|one| one.name.as_str());
        own.chain(FENCING_PARAMETERS.iter().map(|one| one.name)).chain(OF_CLUSTER)
    };
    let unknown = parameters.keys().filter(|name| !is_known(name)).map(|name| {
        let nearest =
            hafen_crm_language::nearest(name, known()).map(|nearest| format!(" (do you mean '{nearest}'?)"));
        format!("{agent} has no parameter '{name}'{}", nearest.unwrap_or_default())
    });
    // The cluster passes these parameters itself.
    let given_by_cluster = |name: &str| matches!(name, "action" | "port" | "plug" | "nodename");
    let is_given = |wanted: &str| parameters.keys().any(|name| name_of_today(name) == name_of_today(wanted));
    let needed = metadata.parameters.iter().filter(|one| one.required && one.default.is_none());
    let missing = needed.filter(|one| !given_by_cluster(&one.name) && !is_given(&one.name));
    let missing = missing.map(|one| format!("{agent} needs {}=... ({})", one.name, one.short_description));
    unknown.chain(missing).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn found(parameters: &[&str]) -> String {
        let metadata = AgentMetadata::parse(
            "<resource-agent name=\"fence_x\"><parameters><parameter name=\"ip\" required=\"1\"><content type=\"string\"/>\
             <shortdesc lang=\"en\">Address</shortdesc></parameter><parameter name=\"plug\" required=\"1\"><content \
             type=\"string\"/></parameter></parameters><actions/></resource-agent>",
        )
        .expect("sound");
        let parameters = parameters.iter().map(|name| ((*name).to_owned(), "1".to_owned())).collect();
        problems("fence_x", &parameters, &metadata).join("; ")
    }

    #[test]
    fn one_card_or_outlet_is_not_taken_for_two_hosts() {
        let is_refused = |agent: &str, stored: &str, new: &str| {
            let pairs = |text: &str| -> BTreeMap<String, String> {
                let pairs = text.split(' ').filter_map(|pair| pair.split_once('='));
                pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
            };
            let pair = |(name, value): (String, String)| {
                format!(r#"<nvpair id="{name}" name="{name}" value="{value}"/>"#)
            };
            let stored: String =
                pairs(&format!("{stored} pcmk_host_list=host1")).into_iter().map(pair).collect();
            let cib = Cib::parse(&format!(
                r#"<cib><configuration><resources><primitive id="old" class="stonith" type="{agent}">
                   <instance_attributes id="all">{stored}</instance_attributes></primitive></resources></configuration></cib>"#
            ));
            check_switch(&cib.expect("a CIB"), "new", agent, &pairs(new), false).is_err()
        };
        assert!(is_refused("fence_ipmilan", "ipaddr=a", "ip=a pcmk_host_list=host2"));
        assert!(is_refused("fence_apc", "ip=a port=1", "ip=a plug=1 pcmk_host_list=host2"));
        assert!(!is_refused("fence_ipmilan", "ip=a", "ip=b pcmk_host_list=host2"));
        assert!(!is_refused("fence_ipmilan", "ip=a", "ip=a pcmk_host_list=host1"));
        assert!(!is_refused("fence_ipmilan", "ip=a", "ip=a ipport=624 pcmk_host_list=host2"));
        assert!(!is_refused("fence_apc", "ip=a plug=1", "ip=a plug=2 pcmk_host_list=host2"));
        assert!(!is_refused("fence_apc", "ip=a", "ip=a pcmk_host_list=host2"));
    }

    #[test]
    fn what_an_agent_needs_and_does_not_know_is_found_with_the_nearest_word() {
        let slip = found(&["ipp"]);
        assert!(slip.contains("no parameter 'ipp' (do you mean 'ip'?)"), "{slip}");
        assert!(slip.contains("needs ip=... (Address)"), "{slip}");
        let slip = found(&["ip", "pcmk_host_lst"]);
        assert_eq!(slip, "fence_x has no parameter 'pcmk_host_lst' (do you mean 'pcmk_host_list'?)");
        for sound in [&["ip", "pcmk_off_timeout", "priority"][..], &["ipaddr", "pcmk_delay_base"][..]] {
            assert_eq!(found(sound), "", "{sound:?}");
        }
    }
}
