//! The metadata of `ocf:hafen:qemu`.

use super::parameters::DESCRIPTIONS;
use crate::description::Agent;

/// Each action's name, and its suggested timeout and interval in seconds.
const ACTIONS: [(&str, u32, Option<u32>); 7] = [
    ("start", 60, None),
    ("stop", 120, None),
    ("monitor", 30, Some(10)),
    ("migrate_to", 300, None),
    ("migrate_from", 60, None),
    ("validate-all", 5, None),
    ("meta-data", 5, None),
];

const LONG: &str = "Runs a virtual machine in QEMU.

start is done when QEMU runs the guest, not when the guest has booted. It waits for an image that is locked, and refuses a disk that has a newer overlay. stop presses the ACPI power button and uses force when the guest does not end in time.

monitor: 0 when the guest runs (also while it sleeps, is paused by a user, or is in the pause of a live migration); 190 when it is paused because its storage is full; 7 when there is no QEMU, when it only waits for a guest to arrive, or when the guest has ended; 1 when QEMU runs but does not answer, or its guest has panicked, or is stopped by another I/O error or an internal error: the reason says which. A guest that a live migration left behind in a paused QEMU is settled by a monitor: the receiver on the other host says whether it runs there; if it does not and never will, it goes on here.

Live migration needs the same paths on both hosts and a receiver (hafen ocf qemu-receiver MIGRATE_DIR/NODE.sock) on the target. The guest runs on the target only once it is paused here for good; if anything fails before, it goes on here.";

/// Returns the metadata as XML.
pub fn to_xml() -> String {
    let short = "Runs a virtual machine in QEMU";
    Agent {
        name: "qemu",
        short,
        long: LONG,
        unique: "name",
        fixed: None,
        parameters: &DESCRIPTIONS,
        actions: &ACTIONS,
    }
    .to_xml()
}

#[cfg(test)]
mod tests {
    use super::*;

    use hafen_cib::metadata::AgentMetadata;

    #[test]
    fn every_action_and_parameter_is_described() {
        let metadata = AgentMetadata::parse(&to_xml()).expect("sound metadata");
        assert!(metadata.can_migrate());
        for action in ["start", "stop", "monitor", "validate-all", "meta-data"] {
            assert!(metadata.action(action).is_some_and(|action| action.timeout_ms.is_some()), "{action}");
        }
        assert_eq!(metadata.action("monitor").and_then(|monitor| monitor.interval_ms), Some(10_000));
        for (parsed, ours) in metadata.parameters.iter().zip(&DESCRIPTIONS) {
            assert_eq!((parsed.name.as_str(), parsed.default.as_deref()), (ours.name, ours.default));
            assert!(!parsed.long_description.is_empty() && !parsed.short_description.is_empty());
        }
        assert_eq!(metadata.parameters.len(), DESCRIPTIONS.len());
        assert!(metadata.long_description.contains("Live migration"));
    }
}
