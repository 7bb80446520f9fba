//! Carries `xl block-attach` and `block-detach` over to a VM's definition.
//!
//! As for libvirt, a baseline separates them from edits that wait for the next start. Xen cannot store one with the domain, so it
//! is a state file on the host, valid for one domain id. It is recorded at an import, or at the domain's first comparison with
//! its definition. `xl` has no events, so changes are found only by the periodic comparison.

use hafen_hypervisor::xen::notes::{Note, Notes};
use hafen_hypervisor::xen::xl::Domain;
use hafen_vm_definition::{Hardware, UpdatedDefinition, VmDefinition};

use crate::xl::{find, live_disks};

fn read(domain: &Domain, note: Note) -> Option<Hardware> {
    let (id, hardware): (u32, _) = serde_json::from_str(&Notes::of(&domain.name).read(note)?).ok()?;
    (id == domain.id).then_some(hardware)
}

fn store(domain: &Domain, note: Note, hardware: &Hardware) {
    Notes::of(&domain.name).try_write(note, &serde_json::json!([domain.id, hardware]).to_string());
}

fn renew_agreed(domain: &Domain, vm: &VmDefinition, running: &[String]) -> Hardware {
    let agreed = vm.agreed_xl(running, read(domain, Note::Agreed));
    store(domain, Note::Agreed, &agreed);
    agreed
}

/// Records a domain's disks as its baseline, if it has none or they match its definition.
pub(crate) fn renew_baseline(domain: &Domain, vm: &VmDefinition, running: &[String], agrees: bool) {
    if !domain.is_running() {
        return;
    }
    renew_agreed(domain, vm, running);
    if agrees || read(domain, Note::Disks).is_none() {
        store(domain, Note::Disks, &Hardware::of_xl(running));
    }
}

/// Returns the VM's domain if it is running. `xl` lists only some disks of a domain that it is creating or destroying.
fn running_domain(vm: &VmDefinition) -> Result<Domain, String> {
    find(&vm.name)?.filter(Domain::is_running).ok_or_else(|| format!("{} is not running", vm.name))
}

/// Returns the updated definition, the domain's disks, and the disks on which both last agreed.
fn compare(vm: &VmDefinition) -> Result<(UpdatedDefinition, Vec<String>, Hardware), String> {
    let domain = running_domain(vm)?;
    let running = live_disks(&domain)?;
    if running_domain(vm)?.id != domain.id || running.is_empty() {
        return Err(format!("the disks of {} are not known now", vm.name));
    }
    let baseline = read(&domain, Note::Disks).unwrap_or_else(|| Hardware::of_xl(&running));
    let followed = vm.following_xl(&running, &baseline)?;
    let agreed = renew_agreed(&domain, &followed.definition, &running);
    Ok((followed, running, agreed))
}

pub(crate) fn follow(vm: &VmDefinition) -> Result<UpdatedDefinition, String> {
    Ok(compare(vm)?.0)
}

/// Returns the definition for `hafen vm accept`. Edits that wait for the next start are kept.
pub(crate) fn accept(vm: &VmDefinition) -> Result<VmDefinition, String> {
    let (followed, running, agreed) = compare(vm)?;
    followed.definition.accepting_xl(&running, &agreed)
}

pub(crate) fn set_baseline(vm: &VmDefinition, hardware: &Hardware) -> Result<(), String> {
    running_domain(vm).map(|domain| store(&domain, Note::Disks, hardware))
}
