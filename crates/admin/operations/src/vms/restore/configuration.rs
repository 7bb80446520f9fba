//! Reads the cluster's configuration out of a backup.
//!
//! It is never applied. It names the fence devices, the hosts and the disks of the old cluster, so a new cluster that loaded all of it
//! would fence the wrong hosts, and start VMs on disks that it does not have.

use std::collections::BTreeSet;

use hafen_cib::{Cib, Element};
use hafen_crm_language::Filter;
use hafen_site_config::Site;
use hafen_vm_config::virtual_machines;

use super::FoundBackup;
use crate::vms::{refuse, tags_by_object};
use crate::{Cluster, Failure, backups};

const FILE: &str = "cib.xml";
/// The parts of the ids of constraints that describe a moment: a move, a first start, or what a host has lacked.
pub(super) const PASSING_IDS: [&str; 5] =
    ["cli-prefer-", "cli-ban-", "-first-start", "-unfit-", "-lacks-on-"];
/// The attributes by which a constraint names a resource.
pub(super) const NAMING_ATTRIBUTES: [&str; 4] = ["rsc", "with-rsc", "first", "then"];

/// A part of a saved configuration.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ConfigurationPart {
    /// The whole CIB as XML, with its secrets.
    All,
    /// The site file.
    Site,
    /// The tags and constraints of the VMs that this cluster has, in the crm language.
    Rules,
}

/// Returns the saved tags and constraints that are only about VMs and hosts of the present cluster, and that it lacks.
fn rules(saved: &Cib, present: &Cib) -> String {
    let vms: BTreeSet<String> = virtual_machines(present).into_iter().map(|vm| vm.id).collect();
    let (mut rules, mut known) = (present.clone(), vms.clone());
    let mut ids = Vec::new();
    for (vm, tags) in tags_by_object(saved).into_iter().filter(|(vm, _)| vms.contains(*vm)) {
        let own = crate::tags_of(&rules, vm);
        if crate::set_tags(&mut rules, vm, &(&own | &tags)).is_ok() {
            ids.extend(tags.difference(&own).cloned());
            known.extend(tags);
        }
    }
    let fits = |one: Element<'_>| {
        let named = NAMING_ATTRIBUTES.into_iter().filter_map(|name| one.attribute(name));
        named.chain(one.id().filter(|_| one.name() == "resource_ref")).all(|id| known.contains(id))
            && one.attribute("node").is_none_or(|host| present.configured_node(host).is_some())
            && one
                .id()
                .is_none_or(|id| one.name() == "resource_ref" || present.document().by_id(id).is_none())
            && one.attribute("rsc-pattern").or(one.attribute("ticket")).or(one.attribute("id-ref")).is_none()
    };
    let section = rules.section_or_new("constraints");
    for constraint in saved.constraints().into_iter().flat_map(Element::children) {
        let id = constraint.id().unwrap_or_default();
        if fits(constraint)
            && constraint.descendants().all(fits)
            && !PASSING_IDS.iter().any(|part| id.contains(part))
        {
            rules.document_mut().append_copy(section, constraint);
            ids.push(id.to_owned());
        }
    }
    let filter = Filter::parse(ids.iter().map(String::as_str)).ok().filter(|_| !ids.is_empty());
    filter.map(|filter| hafen_crm_language::show(&rules, &filter)).unwrap_or_default()
}

impl Cluster {
    /// Returns a line that describes a backup of the cluster's configuration, and a part of it.
    pub fn saved_configuration(
        &mut self,
        target: Option<&str>,
        backup: Option<&str>,
        part: ConfigurationPart,
    ) -> Result<(String, String), Failure> {
        let mut found = FoundBackup::find(self, backups::CLUSTER, target, backup)?;
        let Some(xml) = found.manifest.files.remove(FILE) else {
            return refuse(format!("the backup {} has no {FILE}", found.id));
        };
        let saved = || Cib::parse(&xml).map_err(|error| Failure::Unreadable(error.to_string()));
        let text = match part {
            ConfigurationPart::All => xml.clone(),
            ConfigurationPart::Rules => rules(&saved()?, &self.cib(false)?),
            ConfigurationPart::Site => match Site::stored(&saved()?).map_err(Failure::Machine)? {
                Some(site) => site.text,
                None => return refuse(format!("the cluster of the backup {} had no site file", found.id)),
            },
        };
        Ok((format!("the backup {} from {}", found.id, found.time()), text))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rewriting::replace;

    #[test]
    fn only_the_rules_of_present_vms_and_hosts_are_taken() {
        let cib = |text: &str| {
            let mut cib = Cib::new();
            let common =
                "node n1\nprimitive a ocf:hafen:libvirt\nprimitive b ocf:hafen:libvirt\nlocation has a 1: n1";
            replace(&mut cib, &[], &format!("{common}\n{text}")).expect("valid");
            cib
        };
        let saved = cib(
            "node n2\nprimitive gone ocf:hafen:libvirt\nprimitive ipmi stonith:fence_ipmilan\ntag nightly a gone\n\
            colocation apart -inf: a b\norder late Mandatory: gone a\nlocation far a 5: n2\nlocation a-unfit-n1 a -inf: n1",
        );
        let text = rules(&saved, &cib("tag nightly b"));
        assert_eq!(
            text.lines().collect::<BTreeSet<_>>(),
            ["colocation apart -inf: a b", "tag nightly b a"].into()
        );
        assert_eq!(rules(&saved, &Cib::new()), "");
    }
}
