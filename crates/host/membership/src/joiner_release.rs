//! Keeps a host with an older release out of a cluster whose VMs have layers.
//!
//! That release checks no chain when it starts a VM, and as the coordinator it accepts an older definition. A VM could then start
//! from a layer that lacks its latest writes. Layers change only once all hosts are upgraded, so a join is how such a host gets in.

use hafen_cib::{Cib, Element};
use hafen_peer::request::Joiner;
use hafen_system::HostError;
use hafen_vm_config::chain_guard::REMOVED_PREFIX;
use hafen_vm_definition::VmDefinition;

/// Whether the layers of a VM have ever changed. A deleted VM counts, because an undo can bring it back.
fn has_chains(cib: &Cib) -> bool {
    let mut definitions = cib.primitives().filter_map(|vm| VmDefinition::stored(cib, vm.id())?.ok());
    let properties = cib.crm_config().into_iter().flat_map(Element::descendants);
    let mut names = properties.filter_map(|pair| pair.attribute("name"));
    definitions.any(|vm| vm.chain.generation > 0) || names.any(|name| name.starts_with(REMOVED_PREFIX))
}

/// Rejects a joining host that could start a VM from outdated disks. `cib` is `None` if this host's daemon does not answer.
///
/// # Errors
///
/// The host runs an older release, and the cluster has or may have VMs with layers.
pub fn must_keep_chains(joiner: &Joiner, cib: Option<&Cib>) -> Result<(), HostError> {
    // The first release that sends this flag is also the first that keeps chains.
    if joiner.manages_guest_nodes {
        return Ok(());
    }
    let why = match cib.map(has_chains) {
        Some(false) => return Ok(()),
        Some(true) => {
            "which could start a VM from the disks that it had before a snapshot, a move or a restore"
        }
        None => {
            "and the daemon of the admitting host does not answer, so the VMs cannot be checked against that release"
        }
    };
    Err(HostError::state(
        format!("{} runs an older release, {why}", joiner.name),
        format!("Update hafen on {}. Then run this command again", joiner.name),
    ))
}

#[cfg(test)]
mod tests {
    use hafen_vm_config::DEFINITION;
    use hafen_vm_definition::Chain;

    use super::*;

    fn with_vm(generation: u64) -> Cib {
        let xml = format!(
            "<domain type='kvm'><name>web</name><uuid>{}</uuid><memory>65536</memory><devices>
            <disk><source file='/one'/><target dev='vda'/></disk></devices></domain>",
            "a".repeat(32)
        );
        let chain = Chain { generation, ..Chain::default() };
        let vm = VmDefinition::parse(&xml).and_then(|vm| vm.with_chain(&chain)).expect("a domain");
        let mut cib = Cib::new();
        vm.add_to(&mut cib, &[(DEFINITION, vm.packed().as_str())]);
        cib
    }

    #[test]
    fn an_older_release_does_not_join_a_cluster_whose_vms_have_layers() {
        let older = r#"{"secret":"","name":"host3","certificate_request":"","addresses":[],"chosen":{},"version":"0.1.0"}"#;
        let older: Joiner = serde_json::from_str(older).expect("a request");
        let current = Joiner { manages_guest_nodes: true, ..older.clone() };
        let mut with_deleted_vm = Cib::new();
        with_deleted_vm.set_property(&format!("{REMOVED_PREFIX}{}", "a".repeat(32)), "2");
        for (case, cib, may_join) in [
            ("no layers", Some(with_vm(0)), true),
            ("layers", Some(with_vm(1)), false),
            ("a deleted VM with layers", Some(with_deleted_vm), false),
            ("no daemon", None, false),
        ] {
            assert_eq!(must_keep_chains(&older, cib.as_ref()).is_ok(), may_join, "{case}");
            assert!(must_keep_chains(&current, cib.as_ref()).is_ok(), "{case}");
        }
    }
}
