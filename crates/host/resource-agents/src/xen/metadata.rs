//! The metadata of `ocf:hafen:xen`.

use hafen_protocol::handover::RecoveryStep;

use crate::description::{Agent, ParameterMetadata, parameter};

const PARAMETERS: [ParameterMetadata; 10] = [
    parameter!(
        "xmfile",
        "string",
        None,
        false,
        "Configuration file",
        "The absolute path of the guest's configuration file for xl. It must be the same on all hosts. A definition in the cluster (`hafen vm import`) counts before it."
    ),
    parameter!(
        "name",
        "string",
        None,
        false,
        "Name of the domain",
        "The default is the name in xmfile, or else the resource's. Set it if xmfile is on storage that can be absent. Without xmfile it is required."
    ),
    parameter!(
        "shutdown_timeout",
        "time",
        None,
        false,
        "Time for a clean shutdown",
        "After this time stop destroys the guest; 0 destroys it at once. The default is two thirds of the timeout of stop. It is cut short so that stop ends in time."
    ),
    parameter!(
        "shutdown_acpi",
        "boolean",
        Some("false"),
        false,
        "Shut down by the power button",
        "Presses the ACPI power button, for HVM guests without PV drivers."
    ),
    parameter!(
        "allow_mem_management",
        "boolean",
        Some("false"),
        false,
        "Share the memory among the guests",
        "When this guest starts, stops or arrives, all guests of the host are ballooned to equal shares of its memory, each at most to its maxmem."
    ),
    parameter!(
        "reserved_Dom0_memory",
        "integer",
        Some("512"),
        false,
        "Memory kept for Domain-0",
        "The MiB that allow_mem_management does not give to guests."
    ),
    parameter!(
        "node_ip_attribute",
        "string",
        None,
        false,
        "Node attribute with the address for migration",
        "A migration goes to the address in this attribute of the target. Without it, it goes to the target's name."
    ),
    parameter!(
        "autoset_utilization_cpu",
        "boolean",
        Some("false"),
        false,
        "Set the utilization cpu",
        "monitor sets the resource's utilization cpu to the number of virtual CPUs. The hosts need this utilization too."
    ),
    parameter!(
        "autoset_utilization_hv_memory",
        "boolean",
        Some("false"),
        false,
        "Set the utilization hv_memory",
        "monitor sets the resource's utilization hv_memory to the guest's MiB. The hosts need this utilization too."
    ),
    parameter!(
        "monitor_scripts",
        "string",
        None,
        false,
        "Programs that check the guest's services",
        "Paths, separated by spaces. monitor fails if one of them fails. start waits until all succeed."
    ),
];

/// Each action's name, and its suggested timeout and interval in seconds.
const ACTIONS: [(&str, u32, Option<u32>); 8] = [
    ("start", 60, None),
    ("stop", 120, None),
    ("monitor", 30, Some(10)),
    ("migrate_to", 300, None),
    ("migrate_from", 60, None),
    ("reload-agent", 20, None),
    ("validate-all", 20, None),
    ("meta-data", 5, None),
];

const LONG: &str = "Runs a Xen guest with xl. It takes the parameters of ocf:heartbeat:Xen.

stop asks the guest to shut down, asks again, and destroys it when the time is over. A guest that reboots, or that a user has paused, counts as running. If xl fails or hangs, the action fails.

Live migration needs the meta attribute allow-migrate=true. It uses Hafen's port between the hosts, or else ssh as root without a password. The target is checked first. The guest arrives paused, and is resumed only when the source's copy is gone. PV guests migrate only on a Xen with shadow paging.";

pub(crate) fn to_xml() -> String {
    let steps = RecoveryStep::ALL.map(|step| (step.action(), RecoveryStep::TIMEOUT_SECONDS, None));
    let actions = [&ACTIONS[..], &steps[..]].concat();
    let short = "Runs a Xen guest with xl";
    Agent {
        name: "xen",
        short,
        long: LONG,
        unique: "xmfile",
        fixed: Some(&["xmfile", "name"]),
        parameters: &PARAMETERS,
        actions: &actions,
    }
    .to_xml()
}
