//! Gives Pacemaker the definitions of imported VMs back.
//!
//! Its agents start a VM from a file. That file is missing after an import, or names the disks from before a snapshot or a move.

use std::fs;

use hafen_cib::Cib;
use hafen_system::{HostError, Paths, disk};
use hafen_vm_config::virtual_machines;
use hafen_vm_definition::{Hypervisor, VmDefinition};

/// Precedes two epochs in a comment at the end of a written file: Pacemaker's, which identifies the switch-over, and Hafen's.
const STAMP: &str = "from Hafen's configuration ";

fn epochs_in(text: &str) -> Option<(u64, u64)> {
    let (first, last) = text.rsplit_once(STAMP)?.1.split_whitespace().next()?.split_once('.')?;
    first.parse().ok().zip(last.parse().ok())
}

/// Returns the stored definition with the UUID of the one in a file. A renamed VM has another id, and no file.
fn with_same_uuid(cib: &Cib, file: &[u8]) -> Option<VmDefinition> {
    let uuid = VmDefinition::parse(&String::from_utf8_lossy(file)).ok()?.uuid?;
    let mut stored =
        virtual_machines(cib).into_iter().filter_map(|vm| VmDefinition::stored(cib, &vm.id)?.ok());
    stored.find(|one| one.uuid.as_ref() == Some(&uuid))
}

/// Fails if [`write_back`] might leave a file with outdated disks. Pacemaker would start the VM without its latest data.
pub(crate) fn must_be_known(first: &Cib, last: Option<&Cib>) -> Result<(), HostError> {
    let is_damaged =
        |cib: &Cib, id: &str| VmDefinition::stored(cib, id).is_some_and(|stored| stored.is_err());
    let (what, first_choice) = match last {
        _ if !virtual_machines(first).iter().any(|vm| vm.agent.file_parameter().is_some()) => return Ok(()),
        None => ("Hafen's configuration cannot be read".to_owned(), "Start this host's daemon".to_owned()),
        Some(last) => match virtual_machines(last).into_iter().find(|vm| is_damaged(last, &vm.id)) {
            Some(vm) => (
                format!("the definition of {} is damaged", vm.id),
                "Restore it with 'hafen config undo'".to_owned(),
            ),
            None => return Ok(()),
        },
    };
    Err(HostError::state(
        format!("{what}, so Pacemaker might start a VM from a file that names outdated disks"),
        format!("{first_choice}. Or compare the disks in the VMs' files with those in use, and add --force"),
    ))
}

/// Writes each definition in `last` to the file that Pacemaker's configuration `first` names, and keeps the old file beside it.
/// A shared file stays if a host with a newer configuration has written it.
pub(crate) fn write_back(paths: &Paths, first: &Cib, last: &Cib) -> Result<(), HostError> {
    let epochs = (first.version().epoch, last.version().epoch);
    for vm in virtual_machines(first) {
        let file =
            vm.agent.file_parameter().and_then(|name| first.resource(&vm.id)?.instance_attribute(name));
        let Some(file) = file.map(|file| paths.at(file)) else { continue };
        let file = fs::canonicalize(&file).unwrap_or(file);
        let renamed = || with_same_uuid(last, &fs::read(&file).ok()?);
        let Some(definition) = VmDefinition::stored(last, &vm.id).and_then(Result::ok).or_else(renamed)
        else {
            continue;
        };
        let old = disk::read_optional(&file)?;
        match old.as_deref().map(|bytes| (bytes, epochs_in(&String::from_utf8_lossy(bytes)))) {
            Some((_, Some(written))) if written.0 == epochs.0 && written.1 >= epochs.1 => continue,
            Some((bytes, None)) => {
                disk::write_whole(&file.with_added_extension("before-cancel"), bytes, 0o600)?
            }
            _ => {}
        }
        let (open, close) =
            if definition.hypervisor == Hypervisor::Xl { ("#", "") } else { ("<!--", " -->") };
        let text =
            format!("{}\n{open} {STAMP}{}.{}{close}\n", definition.text.trim_end(), epochs.0, epochs.1);
        disk::write_whole(&file, text.as_bytes(), 0o600)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn domain(disk: &str) -> String {
        format!(
            "<domain type='kvm'><name>a</name><uuid>0c9f5c1e-7a52-4b6e-8d51-3f0a1b2c3d4e</uuid>\
             <memory>65536</memory><devices><disk type='file' device='disk'>\
             <source file='{disk}'/><target dev='vda'/></disk></devices></domain>"
        )
    }

    /// Returns a configuration with the VM `a`, which is imported if it has a disk.
    fn configuration(epoch: u64, disk: Option<&str>) -> Cib {
        let stored = disk.map_or(String::new(), |disk| {
            let packed = VmDefinition::parse(&domain(disk)).unwrap().packed();
            format!(r#"<nvpair id="d" name="{}" value="{packed}"/>"#, hafen_vm_config::DEFINITION)
        });
        Cib::parse(&format!(
            r#"<cib admin_epoch="0" epoch="{epoch}" num_updates="0"><configuration><resources>
            <primitive id="a" class="ocf" provider="heartbeat" type="VirtualDomain"><meta_attributes id="m">{stored}</meta_attributes>
            <instance_attributes id="i"><nvpair id="c" name="config" value="/srv/a.xml"/></instance_attributes>
            </primitive></resources></configuration></cib>"#
        ))
        .unwrap()
    }

    #[test]
    fn an_unknown_definition_is_an_obstacle_if_pacemaker_has_vms() {
        let (first, intact) = (configuration(1, None), configuration(2, Some("/top")));
        let damaged = Cib::parse(
            &intact.to_xml().replace(r#"name="definition" value=""#, r#"name="definition" value="?"#),
        );
        let refusal = |first: &Cib, last| must_be_known(first, last).err().map(|error| error.to_string());
        assert_eq!((refusal(&first, Some(&intact)), refusal(&Cib::new(), None)), (None, None));
        assert!(refusal(&first, None).unwrap().contains("cannot be read"));
        assert!(refusal(&first, damaged.as_ref().ok()).unwrap().contains("of a is damaged"));
    }

    #[test]
    fn the_file_gets_the_disks_of_the_newest_configuration() {
        let root = tempfile::tempdir().unwrap();
        let paths = Paths::new(root.path());
        let read = |file: &str| fs::read_to_string(paths.at(file)).unwrap();
        disk::write_whole(&paths.at("/srv/a.xml"), domain("/base").as_bytes(), 0o644).unwrap();
        for (epoch, stored, expected) in [
            (2, None, "/base"),
            (9, Some("/top9"), "/top9"),
            (8, Some("/top8"), "/top9"),
            (10, Some("/top10"), "/top10"),
        ] {
            write_back(&paths, &configuration(1, None), &configuration(epoch, stored)).unwrap();
            assert_eq!(VmDefinition::parse(&read("/srv/a.xml")).unwrap().disks[0].source, expected);
        }
        assert_eq!(read("/srv/a.xml.before-cancel"), domain("/base"));

        // A later switch-over can have lower epochs, and the VM another id.
        let renamed = configuration(5, Some("/again")).to_xml().replace(r#"id="a""#, r#"id="b""#);
        let renamed = renamed.replace("/srv/a.xml", "");
        assert!(renamed.contains(r#"id="b""#));
        write_back(&paths, &configuration(3, None), &Cib::parse(&renamed).unwrap()).unwrap();
        assert_eq!(VmDefinition::parse(&read("/srv/a.xml")).unwrap().disks[0].source, "/again");
    }
}
