//! Finds what `hafen selftest` can test, and prepares its VM.

use std::collections::{BTreeMap, BTreeSet};

use hafen_api::NodeState;
use hafen_cib::{Cib, Document};
use hafen_procedures::selftest::report::{Cause, Check, Finding, Findings, Network, Outcome};
use hafen_procedures::selftest::run::{Available, Plan, Round};
use hafen_site_config::{InterfaceKind, PoolKind, Site};
use hafen_vm_definition::{Card, Hypervisor, PathRole, Requirement, VlanBridge, VmDefinition};

use super::host_fit::Shortfall;
use super::{DiskSpec, LayerWork, PreparedChange, Storage, VmSpec, all_stored, refuse};
use crate::capacity::set_value;
use crate::hypervisor::identities;
use crate::selftest::calls::{CARD_MODEL, Ping, vm_spec};
use crate::selftest::{MARK, Selftest, VM, has_test_vm, others};
use crate::{Cluster, Failure};

/// Limit of the bridges and VLANs that are tested.
const NETWORKS_MAXIMUM: usize = 100;

/// The plan of a selftest, with the findings that are known before it.
#[derive(Debug, Clone, Default)]
pub struct Survey {
    pub plan: Plan,
    pub findings: Findings,
    /// The type of each pool. A folder that is no pool of the site file has its path as its name.
    pub pool_types: BTreeMap<String, String>,
    /// The running VMs and resources for whose sake a disruptive test skips steps.
    pub others: Vec<String>,
    /// The name of each host, with how a disruptive test fails it.
    pub failures: Vec<(String, String)>,
}

fn network_named(name: &str) -> Network {
    match VlanBridge::of(name) {
        Some(vlan) => Network { bridge: vlan.bridge, vlan: Some(vlan.tag) },
        None => Network { bridge: name.to_owned(), vlan: None },
    }
}

/// Returns the Linux bridges and their VLANs that a VM uses.
fn networks_of(vm: &VmDefinition) -> Vec<Network> {
    if vm.hypervisor == Hypervisor::Xl {
        let cards = vm.cards().into_iter();
        return cards.filter_map(|card| Some(Network { bridge: card.bridge?, vlan: card.vlan })).collect();
    }
    let Ok(domain) = Document::parse(&vm.text) else { return Vec::new() };
    let cards = domain.root().descendants().filter(|one| one.name() == "interface");
    let plain =
        cards.filter(|one| one.attribute("type") == Some("bridge") && one.child("virtualport").is_none());
    plain.filter_map(|one| one.child("source")?.attribute("bridge")).map(network_named).collect()
}

/// Removes the channel of the guest agent, whose silence a snapshot would warn of. A definition for xl has none.
fn without_agent(guest: VmDefinition) -> VmDefinition {
    let remove = |document: &mut Document| {
        let channel = document.root().child("devices").and_then(|all| all.child("channel"));
        if let Some(channel) = channel.map(|one| one.node()) {
            document.remove(channel);
        }
    };
    guest.with_tree(remove).unwrap_or(guest)
}

/// Returns a priority below that of every resource. A far lower one would decide a race for `priority-fencing-delay`.
fn lowest_priority(cib: &Cib) -> i64 {
    let pairs = cib.root().descendants().filter(|pair| pair.attribute("name") == Some("priority"));
    let all = pairs.filter_map(|pair| pair.attribute("value")?.parse::<i32>().ok());
    i64::from(all.fold(0, i32::min)) - 1
}

impl Survey {
    fn skip(&mut self, check: Check, host: &str, cause: Cause, detail: &str) {
        self.findings.add(Finding::new(check, host, Outcome::Skipped(cause)).with_detail(detail));
    }

    fn choose_backup_target(&mut self, cib: &Cib) {
        let targets = crate::backups::targets(cib);
        let name = targets.first().map(|target| target.name.clone()).unwrap_or_default();
        match targets.iter().find(|target| !target.is_append_only) {
            _ if !self.plan.has_snapshots => self.skip(Check::Backup(name), "", Cause::NotOnXen, ""),
            Some(target) => self.plan.backup_target = Some(target.name.clone()),
            None if targets.is_empty() => self.skip(Check::Backup(name), "", Cause::NoBackupTarget, ""),
            None => self.skip(Check::Backup(name), "", Cause::AppendOnly, ""),
        }
    }
}

impl PreparedChange {
    /// The work of a snapshot, for a task that does it as one of its parts.
    pub(crate) fn into_layer_work(self) -> Option<LayerWork> {
        self.layers
    }

    fn test_hypervisor(&self) -> Hypervisor {
        let has_xl = self.hosts.all.iter().any(|host| host.facts.hypervisors.contains(&Hypervisor::Xl));
        if has_xl { Hypervisor::Xl } else { Hypervisor::Kvm }
    }

    /// Returns the hosts that fall short of a need. They are compared with the host that most agree with.
    fn shortfalls(
        &mut self,
        need: Requirement,
        hosts: &[String],
    ) -> Result<Vec<(String, Shortfall)>, Failure> {
        let (hypervisor, needs) = (self.test_hypervisor(), BTreeSet::from([need]));
        let replies = self.hosts.answers(hypervisor, &needs)?;
        let fits =
            hosts.iter().filter_map(|host| replies.fit(&self.base, &needs, std::slice::from_ref(host)));
        let best = fits.min_by_key(|fit| (fit.offers.is_empty(), fit.unfit().len()));
        let mut all = Vec::new();
        for ((_, how), unfit) in best.map(|fit| fit.ties).unwrap_or_default() {
            all.extend(unfit.into_iter().filter(|host| hosts.contains(host)).map(|host| (host, how.clone())));
        }
        Ok(all)
    }

    fn survey_pools(&mut self, site: &Site, folders: &[String], survey: &mut Survey) -> Result<(), Failure> {
        let named = site.pools.iter().map(|(name, pool)| (name.clone(), pool.folder(), pool.word()));
        let mut places: Vec<(String, String, &str)> = named.collect();
        for folder in folders.iter().map(String::as_str).chain(self.base.property("vm-folder")) {
            if places.iter().all(|(_, known, _)| !std::path::Path::new(folder).starts_with(known)) {
                places.push((folder.to_owned(), folder.to_owned(), "folder"));
            }
        }
        if places.is_empty() {
            survey.skip(Check::Start(String::new()), "", Cause::NoPool, "");
        }
        for (name, folder, word) in places {
            let (hosts, others): (Vec<String>, Vec<String>) =
                survey.plan.hosts.iter().cloned().partition(|host| {
                    match site.pools.get(&name).map(|pool| &pool.kind) {
                        Some(PoolKind::Drbd { mirror, .. }) => mirror.addresses.contains_key(host),
                        _ => true,
                    }
                });
            let mut lacking = BTreeSet::from_iter(others);
            for (host, how) in self.shortfalls(Requirement::Path(PathRole::Folder, folder.clone()), &hosts)? {
                let cause = if matches!(how, Shortfall::Lacks(_)) {
                    Cause::PoolUnusable
                } else {
                    Cause::PoolNotShared
                };
                let finding = Finding::new(Check::Start(name.clone()), &host, Outcome::Failed(cause));
                survey.findings.add(finding.with_detail(&format!("{folder} {}", how.text())));
                lacking.insert(host);
            }
            if !survey.plan.has_snapshots {
                survey.skip(Check::Snapshot(name.clone()), "", Cause::NotOnXen, "");
            }
            survey.pool_types.insert(name.clone(), word.to_owned());
            survey.plan.pools.push((name, lacking));
        }
        Ok(())
    }

    fn survey_network(
        &mut self,
        network: Network,
        survey: &mut Survey,
    ) -> Result<Available<Network>, Failure> {
        let name = match network.vlan {
            Some(tag) => VlanBridge::new(&network.bridge, tag).map_err(Failure::Machine)?.name(),
            None => network.bridge.clone(),
        };
        let mut lacking = BTreeSet::new();
        for (host, how) in self.shortfalls(Requirement::Bridge(name), &survey.plan.hosts)? {
            let finding =
                Finding::new(Check::Network(network.clone()), &host, Outcome::Failed(Cause::BridgeMissing));
            survey.findings.add(finding.with_detail(&format!("{network} {}", how.text())));
            lacking.insert(host);
        }
        Ok((network, lacking))
    }

    fn survey_networks(
        &mut self,
        site: &Site,
        given: &[Network],
        survey: &mut Survey,
    ) -> Result<(), Failure> {
        let of_hosts =
            site.hosts.iter().filter(|(host, _)| survey.plan.hosts.contains(host)).flat_map(|(_, all)| all);
        let bridges = of_hosts.filter(|(_, one)| matches!(one.kind, InterfaceKind::Bridge { .. }));
        let mut all: BTreeSet<Network> = bridges.map(|(name, _)| network_named(name)).collect();
        all.extend(all_stored(&self.base).flat_map(|(_, vm)| networks_of(&vm)));
        all.extend(given.iter().cloned());
        if all.is_empty() {
            survey.skip(Check::Network(network_named("")), "", Cause::NoBridge, "");
        }
        for (number, network) in all.into_iter().enumerate() {
            if number < NETWORKS_MAXIMUM {
                let available = self.survey_network(network, survey)?;
                survey.plan.networks.push(available);
            } else {
                survey.skip(Check::Network(network), "", Cause::NotSupported, "there are too many networks");
            }
        }
        Ok(())
    }

    /// Keeps a failure of the test VM from fencing a host, whatever the defaults are, and makes its stop immediate.
    fn make_harmless(&mut self, hypervisor: Hypervisor) {
        let Some(primitive) = self.work.resource(VM).map(|one| one.element()) else { return };
        let reaction = |name: Option<&str>| match name {
            Some("stop") => "block",
            Some("migrate_to") => "stop",
            _ => "restart",
        };
        let operations = primitive.descendants().filter(|one| one.name() == "op");
        let reactions: Vec<_> = operations.map(|op| (op.node(), reaction(op.attribute("name")))).collect();
        let primitive = primitive.node();
        for (operation, reaction) in reactions {
            self.work.document_mut().set_attribute(operation, "on-fail", reaction);
        }
        let (name, value) =
            if hypervisor == Hypervisor::Xl { ("shutdown_timeout", "0") } else { ("force_stop", "true") };
        set_value(&mut self.work, primitive, "instance_attributes", name, value);
    }
}

impl Cluster {
    /// Finds the hosts, pools and networks that a selftest covers. It changes nothing, and fails while a host is away, because the
    /// test VM could then not be deleted.
    pub fn survey_selftest(&mut self, request: &Selftest) -> Result<Survey, Failure> {
        let (mut change, status) = (self.prepare()?, self.running()?.brief_status()?);
        change.hosts.must_be_complete()?;
        if !has_test_vm(&change.base) {
            change.must_be_free(VM)?;
        }
        if request.folders.iter().any(|folder| !folder.starts_with('/')) {
            return refuse("give the folder for the test VM as an absolute path");
        }
        let (hypervisor, mut survey) = (change.test_hypervisor(), Survey::default());
        for report in &status.hosts {
            let Some(host) = change.hosts.all.iter().find(|host| host.name() == report.name) else {
                continue;
            };
            let has = |kind: Hypervisor| host.facts.hypervisors.contains(&kind);
            let can_boot =
                hypervisor == Hypervisor::Kvm || host.facts.has_hardware && !has(Hypervisor::LibvirtXen);
            survey.plan.members.push(report.name.clone());
            if !host.session.offers::<Ping>() {
                survey.skip(Check::Host, &report.name, Cause::OlderRelease, "");
            } else if !has(hypervisor) || !can_boot {
                survey.skip(Check::Host, &report.name, Cause::NoHypervisor, "");
            } else if report.state != NodeState::Online {
                survey.skip(Check::Host, &report.name, Cause::HostUnavailable, "");
            } else {
                survey.plan.hosts.push(report.name.clone());
            }
        }
        if let [only] = &survey.plan.hosts.clone()[..] {
            survey.skip(Check::Migration(only.clone()), "", Cause::SingleHost, "");
        }
        if request.is_disruptive {
            survey.others = others(&change.base, &self.running()?.status()?);
            let preview =
                |host: &String| crate::selftest::preview(&change.base, host, !survey.others.is_empty());
            survey.failures = survey.plan.members.iter().map(|host| (host.clone(), preview(host))).collect();
        }
        let site = Site::stored(&change.base).ok().flatten().unwrap_or_default();
        survey.plan.has_snapshots = hypervisor == Hypervisor::Kvm;
        survey.choose_backup_target(&change.base);
        change.survey_pools(&site, &request.folders, &mut survey)?;
        change.survey_networks(&site, &request.networks, &mut survey)?;
        Ok(survey)
    }

    /// Prepares the VM of a round, whose disk one of `hosts` writes. Unlike another first VM, it changes no property or host.
    pub(crate) fn prepare_test_vm(
        &mut self,
        round: &Round,
        hosts: &[String],
    ) -> Result<PreparedChange, Failure> {
        let mut change = self.prepare()?;
        change.must_be_free(VM)?;
        let hypervisor = change.test_hypervisor();
        let mut able = change.hosts.all.iter().filter(|host| hosts.iter().any(|name| name == host.name()));
        let has_hardware = able.all(|host| host.facts.has_hardware);
        let folder = round.pool.starts_with('/').then(|| round.pool.clone());
        let VmSpec { mut recipe, disks, .. } =
            vm_spec(VM, folder.is_none().then_some(round.pool.as_str()), None);
        let card = |network: &Network| Card {
            vlan: network.vlan,
            model: Some(CARD_MODEL),
            ..Card::on(&network.bridge)
        };
        recipe.cards = round.network.iter().map(card).collect();
        change.apply_baseline(hypervisor, &mut recipe.hardware)?;
        let disk: DiskSpec = disks.into_iter().next().unwrap_or_default();
        let planned =
            change.plan_disk(hypervisor, VM, 1, &disk, &Storage { folder, ..Storage::default() })?;
        // That has made the folder the default for new disks.
        change.work = change.base.clone();
        let files = Vec::from_iter(planned.file);
        let guest =
            without_agent(recipe.definition(hypervisor, has_hardware, &[planned.drive], identities())?);
        let fit = change.fit_new(&guest, &files, hosts)?;
        change.judge(VM, &guest, &fit, true)?;
        let priority = lowest_priority(&change.base).to_string();
        let meta = [
            (MARK, "true"),
            ("target-role", "Stopped"),
            ("priority", priority.as_str()),
            ("on-storage-loss", "wait"),
            ("on-network-loss", "wait"),
            ("on-guest-failure", "report"),
        ];
        change.add_new(guest, &fit, files, &meta)?;
        change.make_harmless(hypervisor);
        Ok(change)
    }
}
