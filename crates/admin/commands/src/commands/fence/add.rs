//! `hafen fence add`.

use hafen_api::{Edit, StatusReport};
use hafen_cib::Cib;
use hafen_membership::fencing::{self, Device};
use hafen_system::corosync_conf::NodeEntry;

use super::super::secret;
use super::super::vm::change;
use super::{check_host, parameters};
use crate::arguments::{ConnectionOptions, FenceAdd};
use crate::exit::WrongInput;
use crate::target;

const PROOF_MINIMUM: &str = "fencing-proof-minimum";

/// The remedy for a [`PROOF_MINIMUM`] with which a person's confirmation does not count.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ProofChange {
    /// Lower it to `human`. It is the default of earlier releases, and other devices count as before.
    Lower,
    /// Keep it, because a lower value would also accept weaker proof from other devices.
    Keep,
}

/// Returns `None` if the agent is not a person, or counts already.
fn proof_for_person(cib: &Cib, agent: &str) -> Option<ProofChange> {
    match (agent, cib.property(PROOF_MINIMUM)?) {
        ("meatware" | "fence_meatware", "agent-reported") => Some(ProofChange::Lower),
        ("meatware" | "fence_meatware", "off-verified") => Some(ProofChange::Keep),
        _ => None,
    }
}

pub(super) fn run(options: &FenceAdd, connection: &ConnectionOptions) -> anyhow::Result<()> {
    if options.erase.is_some() {
        return Err(WrongInput("--erase is only for `hafen fence add disk DEVICE`".to_owned()).into());
    }
    let parameters = secret::completed(&options.parameters, &options.from_file)?;
    let mut client = target::connect(connection)?;
    let status = client.status()?;
    let device = device(options, parameters, &hosts(&status))?;
    for host in &device.shoots {
        check_host(&status, host)?;
    }
    parameters::check(&device.agent, &device.parameters, options.force)?;
    let cib = Cib::parse(&client.cib(false)?)?;
    if let Some(there) = cib.fencing_devices().find(|there| there.id() == device.id) {
        let same = there.agent() == device.agent
            && device.parameters.iter().all(|(name, value)| there.parameter(name) == Some(value));
        if same {
            outln!("The device {} is there already; nothing was changed.", device.id);
            return Ok(());
        }
        let text =
            format!("there is another fence device {}: give this one a name of its own with --id", device.id);
        return Err(WrongInput(text).into());
    }
    parameters::check_switch(&cib, &device.id, &device.agent, &device.parameters, options.force)?;
    if device.shoots.as_slice() == [status.host.clone()] || connection.daemons.is_some() {
        outln!("{} was not tried: this host does not use it, the others do.", device.id);
    } else {
        parameters::test_device(&device.id, &device.agent, &device.parameters, options.force)?;
    }
    let xml = device.xml(&hosts(&status), options.delay);
    let create = |section: &str, xml: String| Edit::Create { section: section.to_owned(), xml };
    let mut edits = vec![create("resources", xml.resource)];
    edits.extend(xml.constraints.into_iter().map(|xml| create("constraints", xml)));
    let proof = proof_for_person(&cib, &device.agent);
    if proof == Some(ProofChange::Lower) {
        edits.push(Edit::Property { name: PROOF_MINIMUM.to_owned(), value: Some("human".to_owned()) });
    }
    change(client, edits, &format!("fence add {}", device.id))?;
    match proof {
        Some(ProofChange::Lower) => outln!("Set {PROOF_MINIMUM}=human, so that your confirmation counts."),
        Some(ProofChange::Keep) => eprintln!(
            "warning: {} does not count while {PROOF_MINIMUM} is off-verified. To accept weaker proof from all devices, run \
             `hafen crm configure property fencing-proof-minimum=human`",
            device.id
        ),
        None => {}
    }
    outln!("The device {} is part of the cluster. Test it with `hafen fence drill`.", device.id);
    if !cib.property_boolean("stonith-enabled") {
        outln!("Fencing is switched off (stonith-enabled=false): nothing uses it yet.");
    }
    Ok(())
}

/// Builds the device from the options and parameters, and validates its targets against `hosts`.
fn device(options: &FenceAdd, parameters: Vec<String>, hosts: &[NodeEntry]) -> anyhow::Result<Device> {
    let (agent, mut pairs) = fencing::split(&options.agent);
    pairs.extend(parameters);
    let mut device = Device::of(agent, &pairs)?;
    if !options.targets.is_empty() {
        device.parameters.insert("pcmk_host_list".to_owned(), options.targets.join(" "));
        device.shoots = options.targets.clone();
    }
    device.aim(hosts)?;
    if let [target] = device.shoots.as_slice() {
        device.id = format!("{}-{target}", device.id);
    }
    if let Some(id) = &options.id {
        if !hafen_cib::xml::is_name(id) || id.contains(':') {
            let text = format!("--id {id}: letters, digits, '-', '_' and '.', not beginning with a digit");
            return Err(WrongInput(text).into());
        }
        device.id = id.clone();
    }
    Ok(device)
}

/// Returns the possible targets of a device: hosts and remote nodes. Remote nodes have the highest IDs.
fn hosts(status: &StatusReport) -> Vec<NodeEntry> {
    let hosts = status.hosts.iter().map(|host| (host.id, &host.name));
    let remotes =
        status.remote_nodes.iter().map(|node| (hafen_protocol::HostId::of_remote(&node.name).0, &node.name));
    let entry =
        |(id, name): (u32, &String)| NodeEntry { id, name: name.clone(), addresses: Default::default() };
    hosts.chain(remotes).map(entry).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn made(agent: &str, parameters: &[&str], targets: &[&str], id: Option<&str>) -> anyhow::Result<Device> {
        let options = FenceAdd {
            agent: agent.into(),
            parameters: Vec::new(),
            from_file: Vec::new(),
            targets: targets.iter().map(|text| (*text).into()).collect(),
            id: id.map(str::to_owned),
            delay: 5,
            force: false,
            erase: None,
        };
        let host = |id: u32| NodeEntry { id, name: format!("host{id}"), addresses: Default::default() };
        device(&options, parameters.iter().map(|text| (*text).into()).collect(), &[host(1), host(2)])
    }

    #[test]
    fn a_device_is_named_after_its_agent_and_host() {
        let device =
            made("fence_ipmilan", &["ip=10.0.0.1", "password=a,b\\", "username=x"], &["host1"], None);
        let device = device.expect("sound");
        assert_eq!(device.id, "fence-ipmilan-host1");
        assert_eq!(device.parameters["password"], "a,b\\");
        assert_eq!(device.parameters["pcmk_host_list"], "host1");
    }

    #[test]
    fn a_fixed_outlet_is_of_one_host() {
        let from_outlet = made("fence_x", &["plug=host2"], &[], None).expect("sound");
        assert_eq!(from_outlet.id, "fence-x-host2");
        assert_eq!(from_outlet.shoots, ["host2"]);
        assert_eq!(from_outlet.parameters["pcmk_host_list"], "host2");
        assert!(made("fence_x", &["port=3"], &["host1"], None).is_ok());
        let refused = |parameters: &[&str], targets: &[&str]| {
            made("fence_x", parameters, targets, None).expect_err("refused").to_string()
        };
        assert!(refused(&["port=3"], &[]).contains("--target HOST"));
        assert!(refused(&["plug=host2"], &["host1"]).contains("plug=host2"));
        assert!(refused(&["plug=3"], &["host1", "host2"]).contains("host1 or host2"));
        assert!(refused(&["plug=host2"], &["host1", "host2"]).contains("pcmk_host_map"));
    }

    #[test]
    fn a_person_counts_in_a_cluster_of_an_earlier_release() {
        for (agent, minimum, expected) in [
            ("meatware", "agent-reported", Some(ProofChange::Lower)),
            ("meatware", "off-verified", Some(ProofChange::Keep)),
            ("meatware", "human", None),
            ("meatware", "none", None),
            ("fence_ipmilan", "agent-reported", None),
        ] {
            let mut cib = Cib::new();
            cib.set_property(PROOF_MINIMUM, minimum);
            assert_eq!(proof_for_person(&cib, agent), expected, "{agent} {minimum}");
        }
    }

    #[test]
    fn slips_are_refused() {
        assert!(made("fence_x", &["ip"], &[], None).is_err());
        assert!(made("fence_x", &[], &[], Some("9 a")).is_err());
    }
}
