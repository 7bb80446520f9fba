//! Repeats the checks of an import for all VMs, since hosts, storage and running VMs change afterwards.
//!
//! The results steer the cluster's own decisions. Bans keep a failover off hosts where it would fail or use the wrong disk, and
//! migration obstacles keep a running VM off a CPU with fewer features. A wrong ban keeps a VM down. So a host is banned only by
//! comparison with a reference host that meets all needs, and a ban for something missing is lifted as soon as the host has it.

use std::collections::{BTreeMap, BTreeSet};

use hafen_analysis::preview;
use hafen_cib::Cib;
use hafen_scheduler::obstacles::{MIGRATION_OBSTACLES, MigrationObstacle};
use hafen_vm_config::{VirtualMachine, VmAgent, virtual_machines};
use hafen_vm_definition::{Hypervisor, PathRole, Requirement, VmDefinition};

use super::PreparedChange;
use super::chain::snapshot_warning;
use super::host_fit::{Fit, OfferReplies, Shortfall, needs_of};
use super::resource::{Ban, is_banned};
use super::storage::{leave, needed_by, old_storage};
use crate::cluster::now;
use crate::hypervisor::{INCOMPATIBLE_CPU, ReportedVm};
use crate::{Cluster, Failure, TransientChange, merged, reconfigured};

/// The node attribute with the VM problems that the last check found, one sentence per line.
pub const VM_TROUBLES: &str = "#vm-troubles";
/// Limit of lines in [`VM_TROUBLES`].
const TROUBLES_MAXIMUM: usize = 20;
/// Limit of characters in the reason of an obstacle.
const REASON_LETTERS_MAXIMUM: usize = 300;

/// A VM to check, with its definition and where it runs.
struct Subject {
    vm: VirtualMachine,
    definition: VmDefinition,
    /// Whether the cluster stores the definition. A file can differ between hosts, so its VM gets bans only for its TPM.
    is_stored: bool,
    running: Option<(String, ReportedVm)>,
}

impl Subject {
    fn live(&self) -> Option<&VmDefinition> {
        self.running.as_ref()?.1.live.as_ref()
    }

    /// Returns a warning about its snapshots, or about those of libvirt. Only these and block jobs make a domain busy.
    fn snapshot_warning(&self) -> Option<String> {
        let has_job = self.definition.chain.job.is_some()
            || self.live().is_none_or(|live| !live.running_jobs().is_empty());
        let busy = self.running.as_ref().and_then(|(_, found)| found.busy.as_ref()).filter(|_| !has_job);
        let of_libvirt = busy.map(|why| format!("{} cannot migrate live, because {why}", self.vm.id));
        of_libvirt.or_else(|| snapshot_warning(&self.vm.id, &self.definition, now()))
    }
}

impl PreparedChange {
    fn subjects(&self) -> Vec<Subject> {
        let subject = |vm: VirtualMachine| {
            let stored = VmDefinition::stored(&self.base, &vm.id).and_then(Result::ok);
            let definition = stored.clone().or_else(|| self.hosts.file_of(&self.base, &vm).cloned())?;
            // A migrating VM is on two hosts. It is checked later.
            let running = self.hosts.running(&definition.name).ok()?;
            Some(Subject { vm, definition, is_stored: stored.is_some(), running })
        };
        virtual_machines(&self.base)
            .into_iter()
            .filter(|vm| vm.agent != VmAgent::HafenQemu)
            .filter_map(subject)
            .collect()
    }

    /// Compares the hosts with the one that runs a VM, or else with the allowed host that most others match.
    fn reference(&self, subject: &Subject, answers: &OfferReplies) -> Option<Fit> {
        let (id, needs) = (&subject.vm.id, &subject.definition.needs);
        let configured = self.base.configured_nodes().map(|node| node.uname().to_owned());
        let homes: Vec<String> = match &subject.running {
            Some((host, _)) => vec![host.clone()],
            None => configured.filter(|host| !is_banned(&self.base, id, host)).collect(),
        };
        let mut best: Option<Fit> = None;
        for home in homes {
            let fit = answers.fit(&self.base, needs, std::slice::from_ref(&home));
            let fit = fit.filter(|fit| fit.home == home && !fit.unfit().contains(home.as_str()));
            best = best.into_iter().chain(fit).min_by_key(|fit| fit.unfit().len());
            if best.as_ref().is_some_and(|fit| fit.unfit().is_empty()) {
                break;
            }
        }
        best
    }

    fn update_bans(&mut self, subject: &Subject, answers: &OfferReplies) {
        let (id, definition) = (&subject.vm.id, &subject.definition);
        let reference = self.reference(subject, answers);
        let has_reference = reference.is_some();
        let Some(fit) = reference.or_else(|| answers.fit(&self.base, &definition.needs, &[])) else { return };
        let lacking = fit.unfit_by(|how| matches!(how, Shortfall::Lacks(_)));
        let differing = fit.unfit_by(|how| matches!(how, Shortfall::Differs(_)));
        for host in &self.hosts.all {
            let name = host.name();
            let lacks = lacking.contains(name) || !host.facts.hypervisors.contains(&definition.hypervisor);
            let differs = has_reference && differing.contains(name);
            if !lacks {
                self.work.delete_id(&Ban::Lacking.id(id, name));
            }
            let is_checked = !fit.partly_checked.contains(name) && !fit.unconfirmed.contains(name);
            if has_reference && !lacks && !differs && is_checked {
                self.work.delete_id(&Ban::Unfit.id(id, name));
            } else if has_reference && (lacks || differs) && !is_banned(&self.work, id, name) {
                if differs { Ban::Unfit } else { Ban::Lacking }.add(&mut self.work, id, name);
            }
        }
    }

    /// Keeps a VM that is defined in a file off the hosts without the state of its TPM, where libvirt would silently start it with
    /// an empty or old one. Only the host that runs it is known to have the right state, so a stopped VM keeps its bans.
    ///
    /// That also ends live migration, which would take the state along. But each would leave an old copy for a failover to start from.
    fn update_tpm_bans(&mut self, subject: &Subject, answers: &OfferReplies) {
        let (id, needs) = (&subject.vm.id, needs_of(&subject.definition, subject.live()));
        let is_state = |need: &&Requirement| matches!(need, Requirement::Path(PathRole::Tpm, _));
        let state: BTreeSet<Requirement> = needs.iter().filter(is_state).cloned().collect();
        let homes: Vec<String> = subject.running.iter().map(|(host, _)| host.clone()).collect();
        let Some(whole) = answers.fit(&self.base, &needs, &homes) else { return };
        if !state.is_empty() && (!homes.contains(&whole.home) || whole.partly_checked.contains(&whole.home)) {
            return;
        }
        let Some(fit) = answers.fit(&self.base, &state, &homes) else { return };
        for host in &self.hosts.all {
            follow_fit(&mut self.work, id, host.name(), &fit);
        }
    }

    /// Explains why no other host could take over a running VM. A passed-through device is not reported, since the VM's owner
    /// chose that restriction.
    fn why_tied(&self, subject: &Subject, answers: &OfferReplies) -> Option<String> {
        let (home, _) = subject.running.as_ref()?;
        let fit =
            self.reference(subject, answers).filter(|fit| fit.unfit().len() + 1 == self.hosts.all.len())?;
        let is_chosen = fit.ties.keys().any(|(need, _)| matches!(need, Requirement::Device(_)));
        let ((need, how), hosts) =
            fit.ties.iter().find(|((need, _), _)| !need.is_for_migration() && !is_chosen)?;
        let (id, hosts) = (&subject.vm.id, hosts.join(", "));
        Some(format!(
            "{id} cannot fail over from {home}: on {hosts}, {} {}. {}",
            need.subject(),
            how.text(),
            need.fix()
        ))
    }

    /// Removes a VM's dependencies on storage that an edit has dropped, once the running VM cannot use it any more.
    fn release_old_storage(&self, subject: &Subject, answers: &OfferReplies, work: &mut Cib) -> Option<()> {
        let (id, definition) = (&subject.vm.id, &subject.definition);
        let old = Some(old_storage(&self.base, id)).filter(|old| !old.is_empty())?;
        let (homes, live) = match &subject.running {
            Some((host, found)) => (vec![host.clone()], Some(found.live.as_ref()?)),
            None => self.hosts.must_be_complete().ok().map(|()| (self.homes(id, &[]), None))?,
        };
        let fit = answers.fit(&self.base, &needs_of(definition, live), &homes)?;
        // The backing files of a file that was not examined could be anywhere.
        let is_unknown =
            |need: &Requirement| matches!(need, Requirement::Path(..)) && !fit.offers.contains_key(need);
        if fit.partly_checked.contains(&fit.home)
            || live.is_some_and(|live| live.needs.iter().any(is_unknown))
        {
            return None;
        }
        let in_use = live.map(|live| needed_by(&self.base, live, &fit)).unwrap_or_default();
        let needed = needed_by(&self.base, definition, &fit);
        leave(work, id, old.difference(&needed), |storage| in_use.contains(storage));
        Some(())
    }

    fn obstacles(&self, subject: &Subject, answers: &OfferReplies) -> Vec<MigrationObstacle> {
        let Some((home, found)) = subject.running.as_ref().filter(|_| subject.vm.allow_migrate) else {
            return Vec::new();
        };
        let live = subject.live().unwrap_or(&subject.definition);
        let Some(fit) = answers.fit(&self.base, &live.needs, std::slice::from_ref(home)) else {
            return Vec::new();
        };
        let obstacle = |hosts: &[String], reason: String| MigrationObstacle {
            resource: subject.vm.id.clone(),
            hosts: hosts.to_vec(),
            reason: reason.chars().take(REASON_LETTERS_MAXIMUM).collect(),
        };
        if let Some(why) = self.why_immovable(live, &fit) {
            let others =
                self.base.configured_nodes().map(|node| node.uname().to_owned()).filter(|host| host != home);
            return vec![obstacle(&others.collect::<Vec<_>>(), why)];
        }
        // A migration cancels the block jobs of the cluster's own tasks, so a drain need not wait for them.
        let is_own_job = subject.definition.chain.job.is_some() && !live.running_jobs().is_empty();
        let mut all =
            Vec::from_iter(found.busy.clone().filter(|_| !is_own_job).map(|why| obstacle(&[], why)));
        for ((need, how), hosts) in fit.ties.iter().filter(|(_, hosts)| !hosts.contains(home)) {
            let reason = format!("on {}, {} {}", hosts.join(", "), need.subject(), how.text());
            if need.is_for_migration()
                || matches!(need, Requirement::Cpu(..)) && how.text() == INCOMPATIBLE_CPU
            {
                all.push(obstacle(hosts, reason));
            } else if !subject.definition.needs.contains(need) && hosts.len() + 1 == self.hosts.all.len() {
                // Such as a CD that was inserted from a local folder. Ejecting it is better than a restart.
                all.push(obstacle(&[], reason));
            }
        }
        all
    }
}

/// Bans a VM from a host that is unfit, or lifts that ban. Does nothing if the reference host is unfit itself.
fn follow_fit(cib: &mut Cib, vm: &str, host: &str, fit: &Fit) {
    let unfit = fit.unfit();
    if unfit.contains(fit.home.as_str())
        || fit.partly_checked.contains(host)
        || fit.unconfirmed.contains(host)
    {
        return;
    }
    if !unfit.contains(host) {
        cib.delete_id(&Ban::Unfit.id(vm, host));
    } else if !is_banned(cib, vm, host) {
        Ban::Unfit.add(cib, vm, host);
    }
}

/// Returns the lines of obstacles that a host may publish in place of `old`. A new obstacle would turn a migration that is already
/// planned into a restart that no preview has announced. Such a VM keeps its old lines, and is checked again after its move.
fn harmless_obstacles(live: &Cib, host: &str, old: &str, mut lines: Vec<String>) -> Vec<String> {
    let Some(state) = live.node_states().find(|state| state.attribute("uname") == Some(host)) else {
        return lines;
    };
    let effects = |lines: &[String]| {
        let mut changed = live.clone();
        let owner = match state.child("transient_attributes") {
            Some(attributes) => attributes.node(),
            None => changed.document_mut().append_element(state.node(), "transient_attributes"),
        };
        changed.set_pair(
            owner,
            "instance_attributes",
            "status-obstacles",
            MIGRATION_OBSTACLES,
            &lines.join("\n"),
        );
        preview(live, &changed, now())
    };
    let first = effects(&lines);
    if !first.interrupts() {
        return lines;
    }
    let is_harmed = |line: &str| {
        let vm = line.split(' ').next();
        first.consequences.iter().any(|one| one.interrupts && vm == Some(one.subject.as_str()))
    };
    lines.retain(|line| !is_harmed(line.as_str()));
    lines.extend(old.lines().filter(|&line| is_harmed(line)).map(str::to_owned));
    if effects(&lines).interrupts() { old.lines().map(str::to_owned).collect() } else { lines }
}

impl Cluster {
    /// Checks all VMs on all hosts that reply, and updates their constraints, their migration obstacles and the sizes. Returns
    /// whether a host is banned for lacking something, which can change at any time.
    pub fn recheck_guests(&mut self) -> Result<bool, Failure> {
        let mut change = self.prepare()?;
        let subjects = change.subjects();
        let mut obstacles: BTreeMap<&str, Vec<String>> = BTreeMap::new();
        let mut troubles = change.hosts.conflicts(&change.base)?;
        let mut released = change.base.clone();
        for hypervisor in [Hypervisor::Kvm, Hypervisor::LibvirtXen, Hypervisor::Xl] {
            let own: Vec<&Subject> =
                subjects.iter().filter(|one| one.definition.hypervisor == hypervisor).collect();
            if own.is_empty() {
                continue;
            }
            let needs: BTreeSet<Requirement> =
                own.iter().flat_map(|one| needs_of(&one.definition, one.live())).collect();
            let answers = change.hosts.answers(hypervisor, &needs)?;
            for subject in own {
                if let Some((host, _)) = &subject.running {
                    obstacles
                        .entry(host)
                        .or_default()
                        .extend(change.obstacles(subject, &answers).iter().map(MigrationObstacle::line));
                }
                troubles.extend(change.why_tied(subject, &answers));
                if subject.is_stored {
                    change.update_bans(subject, &answers);
                    change.release_old_storage(subject, &answers, &mut released);
                } else {
                    change.update_tpm_bans(subject, &answers);
                }
            }
        }
        troubles.extend(subjects.iter().filter_map(Subject::snapshot_warning));
        self.publish_findings(&change, &obstacles, &troubles)?;
        self.commit_if_harmless(&change.base, &change.work)?;
        self.commit_if_harmless(&change.base, &released)?;
        let has_lacking =
            subjects.iter().any(|one| {
                change.hosts.all.iter().any(|host| {
                    change.work.document().by_id(&Ban::Lacking.id(&one.vm.id, host.name())).is_some()
                })
            });
        let stored: Vec<_> = subjects
            .iter()
            .filter(|one| one.is_stored)
            .map(|one| (one.vm.id.as_str(), &one.definition))
            .collect();
        change.work = change.base.clone();
        change.update_sizes(&stored);
        self.commit_if_harmless(&change.base, &change.work)?;
        Ok(has_lacking)
    }

    /// Sets the attributes of the hosts that were checked. The first of them gets [`VM_TROUBLES`].
    fn publish_findings(
        &mut self,
        change: &PreparedChange,
        obstacles: &BTreeMap<&str, Vec<String>>,
        troubles: &[String],
    ) -> Result<(), Failure> {
        let one_line = |text: &String| text.replace(char::is_control, " ");
        let mut troubles: Vec<String> = troubles.iter().take(TROUBLES_MAXIMUM).map(one_line).collect();
        let hosts = self.running()?.status()?.hosts;
        for host in hosts.iter().filter(|host| change.hosts.all.iter().any(|one| one.name() == host.name)) {
            let mut own = obstacles.get(host.name.as_str()).cloned().unwrap_or_default();
            let old = host.attributes.get(MIGRATION_OBSTACLES).map_or("", String::as_str);
            if own.iter().any(|line| old.lines().all(|known| known != line.as_str())) {
                own = harmless_obstacles(&self.cib(true)?, &host.name, old, own);
            }
            for (name, lines) in [(MIGRATION_OBSTACLES, own), (VM_TROUBLES, std::mem::take(&mut troubles))] {
                let value = Some(lines.join("\n")).filter(|text| !text.is_empty());
                if value.as_ref() != host.attributes.get(name) {
                    let (host, value) = (Some(host.name.as_str()), value.as_deref());
                    self.set_transient(&TransientChange { host, name, value, ..TransientChange::default() })?;
                }
            }
        }
        Ok(())
    }

    /// Commits the changes from `base` to `work`, unless they would interrupt a resource.
    pub(super) fn commit_if_harmless(&mut self, base: &Cib, work: &Cib) -> Result<(), Failure> {
        if base == work {
            return Ok(());
        }
        let (live, mut changed) = (self.cib(true)?, self.cib(false)?);
        merged(base, work, &mut changed).map_err(Failure::Conflicts)?;
        if preview(&live, &reconfigured(&live, &changed), now()).interrupts() {
            return Ok(());
        }
        self.record(|cib| merged(base, work, cib).map_err(Failure::Conflicts))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns a cluster whose VMs `db` and `web` run on the host `a`.
    fn cluster(constraints: &str) -> Cib {
        let agent = r#"class="ocf" provider="hafen" type="qemu""#;
        let state = |id: u8, name: &str, operation: &str, rc: u8| {
            let history = ["db", "web"].map(|vm| {
                format!(
                    r#"<lrm_resource id="{vm}" {agent}><lrm_rsc_op id="{vm}_last_0" operation="{operation}" call-id="2" rc-code="{rc}"
                    op-status="0" interval="0" transition-key="1:1:{rc}:00000000-0000-0000-0000-000000000001"/></lrm_resource>"#
                )
            });
            format!(
                r#"<node_state id="{id}" uname="{name}" in_ccm="true" crmd="online" join="member" expected="member"><lrm id="{id}">
                <lrm_resources>{}</lrm_resources></lrm></node_state>"#,
                history.concat()
            )
        };
        let xml = format!(
            r#"<cib validate-with="pacemaker-4.0" admin_epoch="0" epoch="1" num_updates="0" have-quorum="1" dc-uuid="1"><configuration>
            <crm_config><cluster_property_set id="o"><nvpair id="o1" name="stonith-enabled" value="false"/></cluster_property_set></crm_config>
            <nodes><node id="1" uname="a"/><node id="2" uname="b"/></nodes>
            <resources><primitive id="db" {agent}/><primitive id="web" {agent}/></resources><constraints>{constraints}</constraints>
            <rsc_defaults><meta_attributes id="d"><nvpair id="d1" name="resource-stickiness" value="100"/>
            <nvpair id="d2" name="allow-migrate" value="true"/></meta_attributes></rsc_defaults></configuration><status>{}{}</status></cib>"#,
            state(1, "a", "start", 0),
            state(2, "b", "monitor", 7)
        );
        Cib::parse(&xml).expect("a CIB")
    }

    #[test]
    fn a_host_is_banned_while_it_has_another_tpm_state() {
        let tie =
            (Requirement::Path(PathRole::Tpm, "/tpm".to_owned()), Shortfall::Differs("differs".to_owned()));
        let fit = |unfit: &[&str]| Fit {
            home: "a".to_owned(),
            offers: BTreeMap::new(),
            ties: BTreeMap::from([(tie.clone(), unfit.iter().map(|host| (*host).to_owned()).collect())]),
            partly_checked: BTreeSet::new(),
            unconfirmed: BTreeSet::new(),
        };
        let mut cib = cluster("");
        let mut bans = |unfit: &[&str]| {
            ["a", "b"].map(|host| {
                follow_fit(&mut cib, "db", host, &fit(unfit));
                is_banned(&cib, "db", host)
            })
        };
        assert_eq!(bans(&["a", "b"]), [false, false]);
        assert_eq!(bans(&["b"]), [false, true]);
        assert_eq!(bans(&["a"]), [false, true]);
        assert_eq!(bans(&[]), [false, false]);
    }

    #[test]
    fn a_new_obstacle_does_not_turn_a_planned_migration_into_a_restart() {
        let lines = vec!["db b it lacks avx2".to_owned(), "web b it lacks avx2".to_owned()];
        assert_eq!(harmless_obstacles(&cluster(""), "a", "", lines.clone()), lines);
        let leaving = cluster(r#"<rsc_location id="away" rsc="db" node="a" score="-INFINITY"/>"#);
        assert_eq!(harmless_obstacles(&leaving, "a", "", lines), ["web b it lacks avx2"]);
    }
}
