//! A small cluster that carries out effects, and asserts that they are safe.

use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;

use super::super::*;

/// The simulated time between two steps.
const TICK_MS: u64 = 10_000;

#[derive(Debug, Clone, Default)]
pub(super) struct Host {
    pub(super) is_standby: bool,
    pub(super) boots: u32,
    /// The runs of the update program that have begun, each with its result.
    pub(super) runs: BTreeMap<u32, RunState>,
    pub(super) is_updated: bool,
    needs_reboot: bool,
    /// The ticks until the update program ends, the reboot ends, and DRBD is in sync.
    updating: u32,
    booting: u32,
    syncing: u32,
}

#[derive(Debug, Clone)]
pub(super) struct Vm {
    pub(super) host: String,
    pub(super) can_migrate: bool,
    pub(super) restarts: u32,
    /// Whether it came to its host by a live migration.
    has_migrated: bool,
    /// The target of its migration, and whether a task holds the VM.
    moving: Option<(String, bool)>,
}

/// A defect that lasts until the test repairs it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Fault {
    MigrationsFail,
    /// The cluster moves VMs by a stop and a start, against its preview and without a failure.
    MovesRestart,
    ProgramFails,
    ProgramHangs,
    BootHangs,
    RebootRefused,
    /// Hosts that have booted again lack a link.
    LinkDown,
    /// A VM fails on an updated host.
    VmFails,
    /// The host named by `Model::victim` is off.
    HostOff,
    DeviceSilent,
    SoleCopy,
    /// Each host runs a VM that the cluster does not manage.
    OtherVm,
}

#[derive(Debug, Clone, Default)]
pub(super) struct Model {
    pub(super) now_ms: u64,
    pub(super) hosts: BTreeMap<String, Host>,
    pub(super) vms: BTreeMap<String, Vm>,
    pub(super) has_device: bool,
    pub(super) has_drbd: bool,
    pub(super) fault: Option<Fault>,
    pub(super) victim: String,
    /// The hosts in the order of their updates.
    pub(super) order: Vec<String>,
    failures: Vec<FailedOperation>,
}

impl Model {
    /// Returns hosts `h1`, `h2`, … with two VMs each. `h1` coordinates while it is up.
    pub(super) fn new(hosts: usize) -> Self {
        let mut model = Self { now_ms: 1_000_000, ..Self::default() };
        for number in 1..=hosts {
            let host = format!("h{number}");
            for letter in ['a', 'b'] {
                let vm = Vm {
                    host: host.clone(),
                    can_migrate: true,
                    restarts: 0,
                    has_migrated: false,
                    moving: None,
                };
                model.vms.insert(format!("{letter}{number}"), vm);
            }
            model.hosts.insert(host, Host::default());
        }
        model
    }

    pub(super) fn placement(&self) -> Vec<String> {
        self.vms.values().map(|vm| vm.host.clone()).collect()
    }

    pub(super) fn in_standby(&self) -> Vec<&str> {
        self.hosts.iter().filter(|(_, host)| host.is_standby).map(|(name, _)| name.as_str()).collect()
    }

    fn has(&self, fault: Fault) -> bool {
        self.fault == Some(fault)
    }

    fn is_up(&self, name: &str) -> bool {
        // A host still answers in the first tick of its reboot.
        !(matches!(self.hosts[name].booting, 1 | 2) || self.has(Fault::HostOff) && self.victim == name)
    }

    fn votes(&self) -> Votes {
        let up = self.hosts.keys().filter(|name| self.is_up(name)).count() as u32;
        let all = self.hosts.len() as u32 + u32::from(self.has_device);
        let total = up + u32::from(self.has_device && !self.has(Fault::DeviceSilent));
        Votes { total, needed: if all == 2 { 1 } else { all / 2 + 1 }, own: 1 }
    }

    fn fail(&mut self, vm: &str, host: &str) {
        let (resource, host, text) = (vm.to_owned(), host.to_owned(), format!("{vm} has failed on {host}"));
        self.failures.retain(|one| one.resource != resource);
        self.failures.push(FailedOperation { resource, host, at: self.now_ms / 1000, text });
    }

    /// Returns the host with the fewest VMs that can take one from `from`.
    fn target(&self, from: &str) -> Option<String> {
        let usable =
            self.hosts.iter().filter(|(name, host)| *name != from && !host.is_standby && self.is_up(name));
        usable
            .map(|(name, _)| name)
            .min_by_key(|name| self.vms.values().filter(|vm| vm.host == **name).count())
            .cloned()
    }

    fn must_leave(&self, name: &str) -> bool {
        let vm = &self.vms[name];
        let has_failed =
            self.has(Fault::MigrationsFail) && self.failures.iter().any(|one| one.resource == name);
        self.hosts[&vm.host].is_standby && !has_failed && self.target(&vm.host).is_some()
    }

    pub(super) fn tick(&mut self) {
        self.now_ms += TICK_MS;
        let (fault, has_drbd) = (self.fault, self.has_drbd);
        for host in self.hosts.values_mut() {
            host.syncing = host.syncing.saturating_sub(1);
            if host.updating > 0 && fault != Some(Fault::ProgramHangs) {
                host.updating -= 1;
                let fails = fault == Some(Fault::ProgramFails);
                if let Some(mut run) = host.runs.last_entry().filter(|_| host.updating == 0) {
                    run.insert(if fails {
                        RunState::Failed("has failed".into())
                    } else {
                        RunState::Succeeded
                    });
                    (host.is_updated, host.needs_reboot) = (!fails, !fails);
                }
            }
            if host.booting > u32::from(fault == Some(Fault::BootHangs)) {
                host.booting -= 1;
                if host.booting == 0 {
                    // The sync takes longer than the timeout of a check.
                    (host.boots, host.needs_reboot, host.syncing) =
                        (host.boots + 1, false, 20 * u32::from(has_drbd));
                }
            }
        }
        for name in self.vms.keys().cloned().collect::<Vec<_>>() {
            self.advance_vm(&name);
        }
    }

    fn advance_vm(&mut self, name: &str) {
        let mut vm = self.vms[name].clone();
        if let Some((to, _)) = vm.moving.take() {
            if self.has(Fault::MigrationsFail) || !self.is_up(&to) {
                self.fail(name, &vm.host);
            } else {
                vm.has_migrated = vm.can_migrate && !self.has(Fault::MovesRestart);
                (vm.host, vm.restarts) = (to, vm.restarts + u32::from(!vm.has_migrated));
            }
        } else if !self.is_up(&vm.host) {
            vm.host = self.target(&vm.host).unwrap_or(vm.host);
        } else if self.must_leave(name) {
            vm.moving = self.target(&vm.host).map(|to| (to, false));
        } else if self.has(Fault::VmFails) && self.hosts[&vm.host].is_updated {
            self.fail(name, &vm.host);
        }
        self.vms.insert(name.to_owned(), vm);
    }

    fn assert_may_leave(&self, name: &str) {
        assert!(
            self.hosts[name].is_standby && self.vms.values().all(|vm| vm.host != name),
            "{name} is not empty"
        );
        assert!(self.votes().can_spare(1), "{name} takes the quorum with it");
        assert!(!self.has(Fault::SoleCopy), "{name} takes the only good copy with it");
        for (other, host) in self.hosts.iter().filter(|(other, _)| *other != name) {
            assert!(host.booting + host.updating + host.syncing == 0, "{other} and {name} are out together");
        }
    }

    /// Carries out an effect. The model ignores no repeated order, except for a reboot with an old boot ID.
    pub(super) fn apply(&mut self, effect: &Effect) -> Result<(), String> {
        match effect {
            Effect::BeginStandby(name) => self.host_mut(name).is_standby = true,
            Effect::EndStandby(name) => {
                let host = &self.hosts[name];
                assert!(host.booting + host.updating == 0, "{name} goes online in the middle of its update");
                assert!(host.runs.is_empty() || host.is_updated, "{name} goes online after a failed update");
                self.host_mut(name).is_standby = false;
            }
            Effect::RunUpdate { host: name, run } => {
                self.assert_may_leave(name);
                self.order.push(name.clone());
                let host = self.host_mut(name);
                assert!(
                    host.runs.insert(*run, RunState::Running).is_none() && host.updating == 0,
                    "{name} runs it twice"
                );
                host.updating = 2;
            }
            Effect::Reboot { .. } if self.has(Fault::RebootRefused) => return Err("it is refused".into()),
            Effect::Reboot { host: name, boot_id } => {
                self.assert_may_leave(name);
                let host = self.host_mut(name);
                assert!(
                    *boot_id == host.boots.to_string() && host.booting == 0,
                    "{name} gets a second order"
                );
                host.booting = 3;
            }
            Effect::Move(moves) => {
                for (name, to) in moves {
                    let vm = self.vms.get_mut(name).expect("a VM");
                    let (source, target) = (&self.hosts[&vm.host], &self.hosts[to]);
                    assert!(vm.can_migrate && !target.is_standby, "{name} cannot go to {to}");
                    assert!(target.is_updated || !source.is_updated, "{name} migrates to an older host");
                    vm.moving = Some((to.clone(), true));
                }
            }
        }
        Ok(())
    }

    pub(super) fn host_mut(&mut self, name: &str) -> &mut Host {
        self.hosts.get_mut(name).expect("a host")
    }
}

impl Observer for Model {
    type Error = Infallible;

    fn now_ms(&self) -> u64 {
        self.now_ms
    }

    fn cluster(&mut self) -> Result<ClusterFacts, Infallible> {
        let presence = |name: &str, host: &Host| match (self.is_up(name), host.is_standby) {
            (false, _) => Presence::Offline,
            (true, true) => Presence::Standby,
            (true, false) => Presence::Online,
        };
        let resource = |vm: &Vm| ResourceFacts {
            is_vm: true,
            hosts: vec![vm.host.clone()],
            is_running: vm.moving.is_none(),
            is_changing: vm.moving.is_some(),
            reason: String::new(),
        };
        let is_working = self.vms.iter().any(|(name, vm)| vm.moving.is_some() || self.must_leave(name));
        let held = self.vms.iter().filter(|(_, vm)| matches!(vm.moving, Some((_, true))));
        Ok(ClusterFacts {
            is_quorate: self.votes().can_spare(0),
            coordinator: self.hosts.keys().find(|name| self.is_up(name)).cloned(),
            waiting_for: is_working.then(|| "a migration".to_owned()),
            hosts: self.hosts.iter().map(|(name, host)| (name.clone(), presence(name, host))).collect(),
            resources: self.vms.iter().map(|(name, vm)| (name.clone(), resource(vm))).collect(),
            failures: self.failures.clone(),
            busy: held.map(|(name, _)| name.clone()).collect(),
        })
    }

    fn host(&mut self, name: &str, run: u32) -> Result<HostFacts, NoAnswer> {
        let host = &self.hosts[name];
        // The update program restarts the daemon.
        if !self.is_up(name) || host.updating == 1 {
            return Err(NoAnswer::Failed("no reply".into()));
        }
        let sync = Finding { topic: "storage".into(), needs_online: false, text: "a sync runs".into() };
        Ok(HostFacts {
            boot_id: host.boots.to_string(),
            is_rebooting: host.booting > 0,
            needs_reboot: host.needs_reboot,
            run: if host.updating > 0 {
                RunState::Running
            } else {
                host.runs.get(&run).cloned().unwrap_or_default()
            },
            votes: Some(self.votes()),
            sole_copies: Vec::from_iter(self.has(Fault::SoleCopy).then(|| "disk".to_owned())),
            other_vms: Vec::from_iter(self.has(Fault::OtherVm).then(|| "stray".to_owned())),
            is_syncing: host.syncing > 0,
            troubles: Vec::from_iter((host.syncing > 0).then_some(sync)),
            ..HostFacts::default()
        })
    }

    fn check(&mut self, name: &str) -> Result<Vec<Finding>, NoAnswer> {
        let link = Finding { topic: "ports".into(), needs_online: false, text: "link 1 is down".into() };
        Ok(Vec::from_iter((self.has(Fault::LinkDown) && self.hosts[name].boots > 0).then_some(link)))
    }

    fn obstacles(&mut self, host: &str) -> Result<Vec<Obstacle>, Infallible> {
        let is_stuck = |vm: &Vm| vm.host == host && (!vm.can_migrate || self.target(host).is_none());
        let stuck = self.vms.iter().filter(|(_, vm)| is_stuck(vm) && !self.hosts[host].is_standby);
        Ok(stuck
            .map(|(name, _)| Obstacle {
                resource: name.clone(),
                can_stop: true,
                text: format!("{name} cannot migrate"),
            })
            .collect())
    }

    fn started(&mut self) -> Result<BTreeSet<(String, String)>, Infallible> {
        let started = self.vms.iter().filter(|(_, vm)| !vm.has_migrated);
        Ok(started.map(|(name, vm)| (name.clone(), vm.host.clone())).collect())
    }

    fn live_moves(&mut self, wanted: &[(String, String)]) -> Result<Vec<(String, String)>, Infallible> {
        Ok(wanted.iter().filter(|(vm, _)| self.vms[vm].can_migrate).cloned().collect())
    }
}
