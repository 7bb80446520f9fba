//! The test restore: restores a backup to temporary disks, boots it without a network, and removes it again.
//!
//! The test must not disturb the cluster. So its VM is no resource, and has its own identity and files. The files keep their temporary
//! names, under which the task removes them whatever the guest has written. The VM gets only memory that no failover needs, and it
//! ends as soon as the cluster may need its host.

use std::collections::BTreeSet;
use std::thread;
use std::time::{Duration, Instant};

use hafen_analysis::capacity::{Capacity, MEMORY, hosts_lost};
use hafen_api::{NodeState, ResourceReport, StatusReport};
use hafen_cib::Cib;
use hafen_procedures::lifecycle::change::{self, Effect, Outline};
use hafen_procedures::restore::{BootFailure, BootSign, BootWatch};
use hafen_vm_config::format_mib;
use hafen_vm_definition::{Hypervisor, TEST_RESTORE_PREFIX, VmDefinition};
use serde::{Deserialize, Serialize};

use super::{FoundBackup, Purpose, RestoreSpec};
use crate::backups::{self, JobKind};
use crate::capacity::set_value;
use crate::cluster::now;
use crate::hypervisor::{
    Consistency, ObserveTestVm, RemoveTestVm, Session, StartTestVm, identities, temporary_path,
};
use crate::tasks::{FailureCause, Flow, Procedure, Progress, Subject, TaskContext, TaskKind};
use crate::vms::disks::NewDisks;
use crate::vms::{PreparedChange, Storage, fill_host, refuse};
use crate::{Cluster, Failure};

/// All tests hold this, so that only one VM at a time takes memory that the cluster does not count.
const SUBJECT: &str = "backup:test-restore";
const TIMEOUT_SECONDS: u64 = 300;
const TIMEOUT_SECONDS_MAXIMUM: u64 = 3600;
/// The VM ends by itself this long after the timeout.
const LIFETIME_MARGIN_SECONDS: u64 = 120;
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// Limit of the hosts whose room is examined, since each takes several plans.
const HOSTS_MAXIMUM: usize = 4;

/// The request for a test restore.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct TestRestore {
    /// The VM's name in the backup.
    pub vm: String,
    pub target: Option<String>,
    /// By default the newest backup.
    pub backup: Option<String>,
    /// The pool or folder of the temporary disks. By default that of the VM's disks.
    pub pool: Option<String>,
    /// How long the guest has to come up.
    pub timeout_seconds: Option<u64>,
}

/// The output of a test restore.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TestReport {
    pub vm: String,
    pub target: String,
    pub backup: String,
    /// `None` if the guest has not come up.
    pub sign: Option<BootSign>,
    /// How long the guest has run.
    pub seconds: u64,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
struct Plan {
    definition: VmDefinition,
    disks: NewDisks,
    expects_agent: bool,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct TestState {
    plan: Option<Plan>,
    disks: change::State,
    report: TestReport,
    is_recorded: bool,
    is_vm_removed: bool,
}

/// A failure that says nothing about the backup.
fn interrupted<T>(why: &str) -> Result<T, Failure> {
    Err(Failure::Task {
        cause: FailureCause::Unavailable,
        message: format!("the test was ended, because {why}"),
    })
}

/// Whether a host can do without this much memory, also after any failure that the cluster must survive. `live` has the status.
fn can_spare(live: &Cib, host: &str, mib: u64, now: u64) -> bool {
    let (present, mut reduced) = (Capacity::of(live, now), live.clone());
    let load = present.hosts.iter().find(|one| one.host == host);
    let Some((load, node)) = load.zip(live.configured_node(host)) else { return false };
    let [total, used] = [&load.total, &load.used].map(|amounts| amounts.get(MEMORY).copied().unwrap_or(0));
    let left = total.saturating_sub_unsigned(mib);
    set_value(&mut reduced, node.element().node(), "utilization", MEMORY, left);
    let reduced = Capacity::of(&reduced, now);
    let cases = (0..=hosts_lost(live).min(present.hosts.len())).rev().find_map(|count| present.cases(count));
    let mut cases = cases.into_iter().flatten().filter(|lost| lost.iter().all(|one| one != host));
    left >= used
        && cases.all(|lost| reduced.shortfall(&lost).is_none_or(|one| Some(one) == present.shortfall(&lost)))
}

/// Returns why the cluster may need a host's memory now. `before` is the status at the beginning of the boot.
fn reason_to_yield(before: &StatusReport, status: &StatusReport, host: &str) -> Option<String> {
    let is_online = |status: &StatusReport, name: &str| {
        status.hosts.iter().any(|one| one.name == name && one.state == NodeState::Online)
    };
    let watched = before.hosts.iter().map(|one| one.name.as_str()).filter(|name| is_online(before, name));
    let is_unclean = |one: &&hafen_api::HostReport| one.state == NodeState::Unclean;
    let left = watched.chain([host]).find(|name| !is_online(status, name));
    let left = left.or(status.hosts.iter().find(is_unclean).map(|one| one.name.as_str()));
    let is_here = |one: &&ResourceReport| {
        one.virtual_machine && one.hosts.iter().chain(&one.migrates_to).any(|name| name == host)
    };
    let known: BTreeSet<&String> = before.resources.iter().filter(is_here).map(|one| &one.id).collect();
    let arriving = status.resources.iter().filter(is_here).find(|one| !known.contains(&one.id));
    left.map(|name| format!("{name} is not online"))
        .or(arriving.map(|vm| format!("{} has come to {host}", vm.id)))
}

impl Cluster {
    /// Returns those of `hosts` that have room for a test VM, the emptiest first.
    fn hosts_with_room(
        &mut self,
        survey: &PreparedChange,
        hosts: &[String],
        mib: u64,
    ) -> Result<Vec<String>, Failure> {
        let (mut live, mut all) = (self.cib(true)?, self.running()?.status()?.hosts);
        survey.hosts.all.iter().for_each(|host| fill_host(&mut live, host.name(), &host.facts));
        all.retain(|one| {
            one.state == NodeState::Online
                && hosts.contains(&one.name)
                && one.available_mib.is_none_or(|free| free > mib)
        });
        all.sort_by_key(|one| std::cmp::Reverse(one.available_mib));
        let emptiest = all.into_iter().take(HOSTS_MAXIMUM).map(|one| one.name);
        Ok(emptiest.filter(|host| can_spare(&live, host, mib, now())).collect())
    }
}

impl TestRestore {
    #[must_use]
    pub fn latest(vm: &str, target: &str) -> Self {
        Self { vm: vm.to_owned(), target: Some(target.to_owned()), ..Self::default() }
    }

    fn plan(&self, report: &mut TestReport, context: &mut TaskContext) -> Result<Plan, Failure> {
        let (task, cluster) = (context.id(), context.cluster());
        report.target = backups::named_target(&cluster.cib(false)?, self.target.as_deref())?.name;
        let found = FoundBackup::find(cluster, &self.vm, Some(&report.target), self.backup.as_deref())?;
        (report.vm, report.backup) = (self.vm.clone(), found.id.clone());
        if found.definition()?.hypervisor != Hypervisor::Kvm {
            return refuse(format!(
                "{} is a Xen VM, and a test restore needs QEMU. Restore it as a new VM instead",
                self.vm
            ));
        }
        let (folder, pool) = match self.pool.clone() {
            Some(folder) if folder.starts_with('/') => (Some(folder), None),
            pool => (None, pool),
        };
        let spec = RestoreSpec {
            vm: self.vm.clone(),
            storage: Storage { folder, pool, is_thin: true },
            ..RestoreSpec::default()
        };
        let (mut survey, name) = (cluster.prepare()?, format!("{TEST_RESTORE_PREFIX}{task}"));
        let (vm, files) = survey.plan_restore(&found, &spec, &name, Purpose::Test)?;
        let (vm, able) = (
            vm.isolated(&name, identities()).map_err(Failure::Machine)?,
            survey.restoring_hosts(survey.homes(&self.vm, &[])),
        );
        let homes = cluster.hosts_with_room(&survey, &able, vm.sizes.max_memory_mib)?;
        let fit = survey.fit_new(&vm, &files, &homes)?;
        if !homes.contains(&fit.home) {
            let memory = format_mib(vm.sizes.max_memory_mib);
            return refuse(format!(
                "no host can spare {memory} of memory for the test, beside what a failover needs. See `hafen capacity`"
            ));
        }
        if fit.unfit().contains(fit.home.as_str()) {
            return refuse(format!("the restored {} cannot run:{}", self.vm, fit.words()));
        }
        // A full pool would pause the VMs that have thin disks there.
        if !survey.hosts.check_space(&survey.base, &fit.home, &files, &survey.source_bytes)?.is_empty() {
            return refuse(format!(
                "the pool has no room for a copy of the disks of {}. Free some, or test in another pool",
                self.vm
            ));
        }
        let sharers = survey.sharers_of(Hypervisor::Kvm, &fit, &files);
        let (disks, mut text) = (NewDisks::of(&survey.base, fit.home, sharers, files), vm.text);
        for (index, (file, _)) in disks.files.iter().enumerate().filter(|(_, (_, is_volume))| !is_volume) {
            // The folder stays, since XML may have escaped it.
            let name = file.path.rsplit('/').next().unwrap_or_default();
            text = text.replace(name, &temporary_path(&disks.token(task, index), name).to_string_lossy());
        }
        context.log(found.describe());
        let expects_agent = found.manifest.consistency == Consistency::Frozen;
        Ok(Plan { definition: VmDefinition::parse(&text).map_err(Failure::Machine)?, disks, expects_agent })
    }

    /// Runs the VM until there is a verdict. The VM ends with the session, and so with this step.
    fn boot(&self, plan: &Plan, report: &mut TestReport, context: &mut TaskContext) -> Result<(), Failure> {
        let (vm, host, cluster) = (&self.vm, &plan.disks.host, context.cluster());
        let timeout = self.timeout_seconds.unwrap_or(TIMEOUT_SECONDS).min(TIMEOUT_SECONDS_MAXIMUM);
        let (survey, before) = (cluster.prepare()?, cluster.running()?.brief_status()?);
        if cluster
            .hosts_with_room(&survey, std::slice::from_ref(host), plan.definition.sizes.max_memory_mib)?
            .is_empty()
        {
            return interrupted(&format!("{host} can no longer spare the memory"));
        }
        drop(survey);
        let mut session = Session::open(cluster.running()?, host)?;
        session.ask(&StartTestVm {
            vm: plan.definition.clone(),
            lifetime_seconds: timeout + LIFETIME_MARGIN_SECONDS,
        })?;
        context.progress(Progress {
            step: "Booting without a network".to_owned(),
            target: Some(host.clone()),
            ..Progress::default()
        });
        let (began, mut watch) = (Instant::now(), BootWatch::new(plan.expects_agent, timeout * 1000));
        while !context.is_cancelled() {
            // Read the status last: the stop of a pool kills the VM, which is no fault of the backup.
            let (seen, elapsed) = (session.ask(&ObserveTestVm {})?, began.elapsed());
            if let Some(why) = reason_to_yield(&before, &context.cluster().running()?.brief_status()?, host) {
                return interrupted(&why);
            }
            let Some(verdict) = watch.observe(seen, u64::try_from(elapsed.as_millis()).unwrap_or(u64::MAX))
            else {
                thread::sleep(POLL_INTERVAL);
                continue;
            };
            (report.sign, report.seconds) = (verdict.ok(), elapsed.as_secs());
            context.set_output(report);
            let why = match verdict {
                Ok(_) => break,
                Err(BootFailure::Halted) => "has shut down or crashed".to_owned(),
                Err(BootFailure::SilentAgent) => {
                    format!("has a guest agent, which did not answer within {timeout} s")
                }
                Err(BootFailure::NoSign) => {
                    format!("has neither answered nor written to its disks within {timeout} s")
                }
            };
            return refuse(format!(
                "{vm} from the backup {} {why}. Restore it as a new VM, and watch its console",
                report.backup
            ));
        }
        Ok(())
    }

    /// Records the result for the status and the alerts, once. These are about the newest backup, so a chosen one does not count.
    fn record(
        &self,
        state: &mut TestState,
        result: Result<(), &str>,
        context: &mut TaskContext,
    ) -> Result<(), Failure> {
        if state.is_recorded || self.backup.is_some() || state.report.target.is_empty() {
            return Ok(());
        }
        match backups::record_result(context, JobKind::TestRestore, &self.vm, &state.report.target, result) {
            Err(failure) if failure.is_transient() => return Err(failure),
            Err(failure) => context.warn(format!("the result cannot be recorded: {failure}")),
            Ok(()) => {}
        }
        state.is_recorded = true;
        Ok(())
    }

    /// Takes one step to remove the VM and its disks. Returns `None` when nothing is left.
    fn clean_up(state: &mut TestState, context: &mut TaskContext) -> Result<Option<Flow>, Failure> {
        let Some(plan) = &state.plan else { return Ok(None) };
        if !state.is_vm_removed {
            // libvirt also destroys it by itself, and it is gone from a host that is off.
            match context
                .cluster()
                .call(&plan.disks.host, &RemoveTestVm { name: plan.definition.name.clone() })
            {
                Err(failure) if failure.is_transient() => return Err(failure),
                Err(failure) => context
                    .log(format!("{} has not confirmed the end of the test VM: {failure}", plan.disks.host)),
                Ok(()) => {}
            }
            state.is_vm_removed = true;
        }
        let (recorded, cib) = (state.disks.clone(), context.cluster().cib(false)?);
        let discard = recorded.next_discard(plan.outline(), false);
        discard.map(|discard| plan.disks.discard(discard, &mut state.disks, &cib, context)).transpose()
    }
}

impl Plan {
    fn outline(&self) -> Outline {
        Outline { disks: self.disks.files.len(), has_follow_ups: false, awaits_start: false }
    }
}

impl Procedure for TestRestore {
    const KIND: TaskKind = TaskKind::TestRestore;
    type State = TestState;

    fn title(&self) -> String {
        format!("Test the backup of {}", self.vm)
    }

    fn subjects(&self) -> BTreeSet<Subject> {
        [Subject::Resource(SUBJECT.to_owned())].into()
    }

    fn step(&self, state: &mut TestState, context: &mut TaskContext) -> Result<Flow, Failure> {
        let Some(plan) = &state.plan else {
            state.plan = Some(self.plan(&mut state.report, context)?);
            return Ok(Flow::Continue);
        };
        let Some(sign) = state.report.sign else {
            return match state.disks.next(plan.outline(), false) {
                Effect::Write(disk) => {
                    let flow = plan.disks.write(disk, &mut state.disks, context);
                    let (status, host) = (context.cluster().running()?.brief_status()?, &plan.disks.host);
                    if status.hosts.iter().any(|one| one.name == *host && one.state == NodeState::Standby) {
                        return interrupted(&format!("{host} is in standby"));
                    }
                    flow.or_else(|failure| plan.disks.outlast(failure, &mut state.disks, context))
                }
                Effect::Commit => self.boot(plan, &mut state.report, context).map(|()| Flow::Continue),
                _ => interrupted("its disks were removed after an earlier failure"),
            };
        };
        self.record(state, Ok(()), context)?;
        let how = match sign {
            BootSign::GuestAgent => "its guest agent has answered",
            BootSign::DiskWrites => {
                "it has written to its disks and kept running. No guest agent has confirmed that its services start"
            }
        };
        let done =
            Flow::Done(format!("{} has come up from the backup {}: {how}", self.vm, state.report.backup));
        Ok(Self::clean_up(state, context)?.unwrap_or(done))
    }

    fn undo(&self, state: &mut TestState, context: &mut TaskContext) -> Result<Flow, Failure> {
        let failure = context.failure().filter(|one| one.cause != Some(FailureCause::Unavailable)).cloned();
        if let Some(failure) = failure {
            self.record(state, Err(&failure.message), context)?;
        }
        Ok(Self::clean_up(state, context)?.unwrap_or(Flow::Done(String::new())))
    }

    fn can_cancel(&self, state: &TestState) -> bool {
        !state.disks.is_stuck
    }
}

#[cfg(test)]
mod tests {
    use hafen_scheduler::simulation::carried_out;

    use super::*;
    use crate::rewriting::replace;

    #[test]
    fn a_test_gets_only_memory_that_no_failover_needs() {
        let member = |id| {
            format!(
                r#"<node_state id="{id}" uname="n{id}" in_ccm="true" crmd="online" join="member" expected="member"/>"#
            )
        };
        let xml = format!(
            r#"<cib validate-with="pacemaker-3.0" admin_epoch="0" epoch="1" num_updates="0" have-quorum="1"><configuration>
            <crm_config/><nodes/><resources/><constraints/></configuration><status>{}{}</status></cib>"#,
            member(1),
            member(2)
        );
        let mut cib = Cib::parse(&xml).expect("a CIB");
        let text = "node 1: n1 utilization hv_memory=1000\nnode 2: n2 utilization hv_memory=1000\n\
            primitive a ocf:hafen:qemu utilization hv_memory=600\nlocation near a 10: n1\n\
            property stonith-enabled=false placement-strategy=balanced no-quorum-policy=ignore";
        replace(&mut cib, &[], text).expect("it fits");
        let live = carried_out(&cib, now(), 4);
        for host in ["n1", "n2"] {
            assert_eq!([400, 401].map(|mib| can_spare(&live, host, mib, now())), [true, false], "{host}");
        }
        assert!(!can_spare(&live, "n3", 1, now()));
    }
}
