//! Carries `xl block-attach` and `block-detach` over to a VM's definition.
//!
//! As for libvirt, a baseline separates them from edits that wait for the next start. Xen has no place for one, so it is a note on the host,
//! and holds for one domain id. It is taken at an import, or at the domain's first comparison with its definition.

use hafen_domain::{Followed, Guest, Hardware};

use super::admin::{find, live_disks};
use super::notes::{Note, Notes};
use super::xl::Domain;

fn baseline(domain: &Domain) -> Option<Hardware> {
    let (id, hardware): (u32, _) = serde_json::from_str(&Notes::of(&domain.name).read(Note::Disks)?).ok()?;
    (id == domain.id).then_some(hardware)
}

fn store_baseline(domain: &Domain, hardware: &Hardware) {
    Notes::of(&domain.name).try_write(Note::Disks, &serde_json::json!([domain.id, hardware]).to_string());
}

/// Takes a domain's disks as its baseline, if it has none or they agree with its definition.
pub(super) fn renew_baseline(domain: &Domain, running: &[String], agrees: bool) {
    if domain.is_running() && (agrees || baseline(domain).is_none()) {
        store_baseline(domain, &Hardware::of_xl(running));
    }
}

/// `xl` lists only some disks of a domain that it is creating or destroying.
fn running_domain(guest: &Guest) -> Result<Domain, String> {
    find(&guest.name)?.filter(Domain::is_running).ok_or_else(|| format!("{} is not running", guest.name))
}

pub(crate) fn follow(guest: &Guest) -> Result<Followed, String> {
    let domain = running_domain(guest)?;
    let running = live_disks(&domain)?;
    if running_domain(guest)?.id != domain.id || running.is_empty() {
        return Err(format!("the disks of {} are not known now", guest.name));
    }
    guest.following_xl(&running, &baseline(&domain).unwrap_or_else(|| Hardware::of_xl(&running)))
}

pub(crate) fn set_baseline(guest: &Guest, hardware: &Hardware) -> Result<(), String> {
    running_domain(guest).map(|domain| store_baseline(&domain, hardware))
}
