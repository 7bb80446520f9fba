//! A small cluster with power devices and watchdogs. It asserts that no VM of a user is ever hit.

use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;

use super::super::*;
use crate::maintenance::{ClusterFacts, HostFacts, NoAnswer, Obstacle, Presence, ResourceFacts, Votes};

const TICK_MS: u64 = 2_000;
const BOOT_TICKS: u32 = 8;
pub(super) const VM: &str = "test-vm";

#[derive(Debug, Clone, Default)]
pub(super) struct Host {
    pub(super) is_standby: bool,
    pub(super) boots: u32,
    pub(super) is_off: bool,
    /// The ticks until it has booted, and until its watchdog fires.
    pub(super) booting: u32,
    starving: Option<u32>,
    /// The last attempt that it has accepted in this boot, and when.
    accepted: Option<(u32, u64)>,
    /// Whether it is gone and not fenced, and whether the cluster takes it for off.
    is_lost: bool,
    is_left_out: bool,
}

#[derive(Debug, Clone, Default)]
pub(super) struct Model {
    pub(super) now_ms: u64,
    pub(super) hosts: BTreeMap<String, Host>,
    /// The host of each running VM.
    pub(super) vms: BTreeMap<String, String>,
    /// The power devices, in the order of their levels. Each has the hosts whose outlets it swaps.
    pub(super) devices: Vec<(&'static str, Option<[&'static str; 2]>)>,
    pub(super) has_lease: bool,
    pub(super) has_dead_watchdog: bool,
    pub(super) has_wrong_password: bool,
    pub(super) stays_off: bool,
    pub(super) is_syncing: bool,
    pub(super) is_in_maintenance: bool,
    pub(super) disabled: Vec<String>,
    pub(super) watches: bool,
    /// The acts that hosts have accepted.
    pub(super) acts: Vec<Act>,
    fencings: Vec<(String, Fencing)>,
    /// When the test VM lost its host, and how long it took to come back.
    vm_lost_ms: Option<u64>,
    recovery_ms: Option<u64>,
}

impl Model {
    pub(super) fn new(hosts: usize, devices: &[&'static str]) -> Self {
        let hosts = (1..=hosts).map(|number| (format!("h{number}"), Host::default())).collect();
        let devices = devices.iter().map(|device| (*device, None)).collect();
        Self { now_ms: 1_000_000, hosts, devices, ..Self::default() }
    }

    /// Starts a VM of a user on each host.
    pub(super) fn busy(mut self) -> Self {
        self.vms = self.hosts.keys().map(|host| (format!("vm-{host}"), host.clone())).collect();
        self
    }

    fn is_up(&self, name: &str) -> bool {
        !self.hosts[name].is_off && self.hosts[name].booting == 0
    }

    fn host_mut(&mut self, name: &str) -> &mut Host {
        self.hosts.get_mut(name).expect("a host")
    }

    /// Returns a host other than `from` that can take a VM.
    pub(super) fn target(&self, from: &str) -> Option<String> {
        let is_fit = |name: &&String| *name != from && self.is_up(name) && !self.hosts[*name].is_standby;
        self.hosts.keys().find(is_fit).cloned()
    }

    /// Returns the host that a device switches for `name`.
    fn outlet(&self, device: &str, name: &str) -> String {
        match self.devices.iter().find(|(id, _)| *id == device).and_then(|(_, swapped)| *swapped) {
            Some([one, other] | [other, one]) if one == name => other.to_owned(),
            _ => name.to_owned(),
        }
    }

    /// Ends a host's boot at once.
    fn cut(&mut self, name: &str) {
        for (vm, _) in self.vms.iter().filter(|(_, host)| *host == name) {
            assert_eq!(vm, VM, "{name} is hit while it runs a VM of a user");
            self.vm_lost_ms.get_or_insert(self.now_ms);
        }
        let (was_up, is_off) = (self.is_up(name), self.stays_off);
        let host = self.host_mut(name);
        host.is_lost |= was_up && !host.is_left_out;
        (host.is_off, host.booting, host.starving, host.accepted) = (is_off, BOOT_TICKS, None, None);
    }

    fn fence(&mut self, name: &str, is_by_lease: bool) {
        let device =
            self.devices.iter().map(|(id, _)| *id).find(|id| !self.disabled.iter().any(|off| off == id));
        let level = match device.filter(|_| !is_by_lease) {
            Some(device) => {
                self.cut(&self.outlet(device, name));
                Level::Devices(vec![device.to_owned()])
            }
            None => {
                if self.is_up(name) && !self.has_dead_watchdog {
                    self.cut(name);
                }
                Level::Lease
            }
        };
        let is_used = self.is_up(name) && !self.hosts[name].is_standby;
        assert!(!is_used, "{name} keeps its storage while the cluster takes it for off");
        let host = self.host_mut(name);
        (host.is_lost, host.is_left_out) = (false, true);
        let (id, began_ms) = (self.fencings.len().to_string(), self.now_ms);
        let fencing = Fencing {
            id,
            began_ms,
            ended_ms: Some(began_ms + 700),
            level: Some(level),
            errors: String::new(),
        };
        self.fencings.push((name.to_owned(), fencing));
    }

    pub(super) fn tick(&mut self) {
        self.now_ms += TICK_MS;
        for (vm, from) in self.vms.clone() {
            let host = &self.hosts[&from];
            let must_leave = (host.is_standby || host.is_left_out) && !self.is_in_maintenance;
            if let Some(to) = self.target(&from).filter(|_| must_leave) {
                self.vms.insert(vm, to);
                self.recovery_ms = self.vm_lost_ms.map(|since_ms| self.now_ms - since_ms);
            }
        }
        for name in self.hosts.keys().cloned().collect::<Vec<_>>() {
            let host = self.host_mut(&name);
            host.starving = host.starving.map(|ticks| ticks.saturating_sub(1));
            if host.booting > 0 && !host.is_off {
                host.booting -= 1;
                if host.booting == 0 {
                    (host.boots, host.is_lost, host.is_left_out) = (host.boots + 1, false, false);
                }
            }
            let (is_starved, is_lost) = (host.starving == Some(0), host.is_lost);
            if is_starved && !self.has_dead_watchdog {
                self.cut(&name);
            } else if is_lost && !self.is_in_maintenance {
                self.fence(&name, false);
            }
        }
    }

    fn fail(&mut self, name: &str, boot_id: &str, attempt: u32, act: Act) {
        let now_ms = self.now_ms;
        let host = &self.hosts[name];
        let is_repeated = host.accepted.is_some_and(|(number, _)| number == attempt);
        assert!(self.is_up(name) && host.boots.to_string() == boot_id && !is_repeated, "a second order");
        assert!(!self.is_syncing && self.hosts.keys().all(|other| self.is_up(other)), "two hosts are out");
        assert!(act == Act::Reset || host.is_standby, "{name} is not in standby");
        self.host_mut(name).accepted = Some((attempt, now_ms));
        self.acts.push(act);
        match act {
            Act::Fence | Act::FenceByLease => self.fence(name, act == Act::FenceByLease),
            Act::StopFeeding => self.host_mut(name).starving = Some(2),
            Act::Reset => self.cut(name),
            Act::PowerOff => {
                self.host_mut(name).is_left_out = true;
                self.cut(name);
                self.host_mut(name).is_off = true;
            }
        }
    }

    pub(super) fn apply(&mut self, name: &str, effect: &Effect) {
        match effect {
            Effect::Maintenance(maintenance::Effect::BeginStandby(host)) => {
                self.host_mut(host).is_standby = true
            }
            Effect::Maintenance(maintenance::Effect::EndStandby(host)) => {
                self.host_mut(host).is_standby = false
            }
            Effect::Maintenance(maintenance::Effect::Move(moves)) => self.vms.extend(moves.iter().cloned()),
            Effect::Maintenance(other) => panic!("{other:?} belongs to a reboot or an update"),
            Effect::Isolate(devices) => (self.is_in_maintenance, self.disabled) = (true, devices.clone()),
            Effect::Restore(devices) => {
                self.is_in_maintenance = false;
                self.disabled.retain(|id| !devices.contains(id));
            }
            Effect::Fail { boot_id, attempt, act } => self.fail(name, boot_id, *attempt, *act),
            Effect::ResumeFeeding => self.host_mut(name).starving = None,
            Effect::SwitchOn(hosts) => {
                for host in hosts {
                    let (outlet, stays_off) = (self.outlet(self.devices[0].0, host), self.stays_off);
                    self.host_mut(&outlet).is_off &= stays_off;
                }
            }
            Effect::StartVm => drop(self.vms.insert(VM.to_owned(), name.to_owned())),
            Effect::StopVm => drop(self.vms.remove(VM)),
            Effect::StartWatch(_) => self.watches = true,
            Effect::StopWatch(_) => self.watches = false,
        }
    }

    fn votes(&self) -> Votes {
        let (up, all) =
            (self.hosts.keys().filter(|name| self.is_up(name)).count() as u32, self.hosts.len() as u32);
        Votes { total: up, needed: if all == 2 { 1 } else { all / 2 + 1 }, own: 1 }
    }
}

impl maintenance::Observer for Model {
    type Error = Infallible;

    fn now_ms(&self) -> u64 {
        self.now_ms
    }

    fn cluster(&mut self) -> Result<ClusterFacts, Infallible> {
        let presence = |name: &str, host: &Host| match () {
            () if host.is_lost => Presence::Lost,
            () if host.is_left_out || !self.is_up(name) => Presence::Offline,
            () if host.is_standby => Presence::Standby,
            () => Presence::Online,
        };
        let resource = |host: &String| ResourceFacts {
            is_vm: true,
            hosts: vec![host.clone()],
            is_running: self.is_up(host),
            ..ResourceFacts::default()
        };
        let is_working = self.vms.values().any(|host| self.hosts[host].is_standby);
        Ok(ClusterFacts {
            is_quorate: self.votes().can_spare(0),
            waiting_for: is_working.then(|| "a migration".to_owned()),
            hosts: self.hosts.iter().map(|(name, host)| (name.clone(), presence(name, host))).collect(),
            resources: self.vms.iter().map(|(vm, host)| (vm.clone(), resource(host))).collect(),
            ..ClusterFacts::default()
        })
    }

    fn host(&mut self, name: &str, _: u32) -> Result<HostFacts, NoAnswer> {
        let facts =
            HostFacts { votes: Some(self.votes()), is_syncing: self.is_syncing, ..HostFacts::default() };
        self.is_up(name).then_some(facts).ok_or(NoAnswer::Unsupported)
    }

    fn check(&mut self, _: &str) -> Result<Vec<maintenance::Finding>, NoAnswer> {
        Ok(Vec::new())
    }

    fn obstacles(&mut self, _: &str) -> Result<Vec<Obstacle>, Infallible> {
        Ok(Vec::new())
    }

    fn started(&mut self) -> Result<BTreeSet<(String, String)>, Infallible> {
        Ok(BTreeSet::new())
    }

    fn live_moves(&mut self, wanted: &[(String, String)]) -> Result<Vec<(String, String)>, Infallible> {
        Ok(wanted.to_vec())
    }
}

impl Observer for Model {
    fn setup(&mut self, _: &str) -> Result<Setup, Infallible> {
        let devices = self.devices.iter().map(|(id, _)| Level::Devices(vec![(*id).to_owned()]));
        let own = [Level::Watchdog, Level::Lease].into_iter().filter(|_| self.has_lease);
        Ok(Setup {
            levels: devices.chain(own).collect(),
            untestable: Vec::new(),
            has_only_card: matches!(self.devices[..], [("card", _)]),
            watchdog_ms: self.has_lease.then_some(5_000),
        })
    }

    fn activity(&mut self, _: &Job) -> Result<Activity, Infallible> {
        Ok(Activity {
            others: self.vms.keys().filter(|vm| *vm != VM).cloned().collect(),
            devices: self.devices.iter().map(|(id, _)| (*id).to_owned()).collect(),
            is_in_maintenance: self.is_in_maintenance,
            hindrance: None,
        })
    }

    fn boot(&mut self, name: &str, attempt: u32) -> Option<Boot> {
        let host = &self.hosts[name];
        let accepted = host.accepted.filter(|(number, _)| *number == attempt);
        let accepted_ms_ago = accepted.map(|(_, at_ms)| self.now_ms - at_ms);
        self.is_up(name).then(|| Boot { id: host.boots.to_string(), accepted_ms_ago })
    }

    fn power(&mut self, _: &str, name: &str, device: &str) -> Power {
        match () {
            () if self.has_wrong_password => Power::Error("login failed".to_owned()),
            () if device == "card" && self.hosts[&self.outlet(device, name)].is_off => Power::Off,
            () => Power::On,
        }
    }

    fn fencings(&mut self, name: &str) -> Result<Vec<Fencing>, Infallible> {
        Ok(self.fencings.iter().filter(|(target, _)| target == name).map(|(_, one)| one.clone()).collect())
    }

    fn pulse(&mut self, _: &str) -> Option<Pulse> {
        self.watches.then_some(match self.vm_lost_ms.zip(self.recovery_ms) {
            Some((since_ms, gap_ms)) => Pulse::Recovered { gap_ms, failed_ms_ago: self.now_ms - since_ms },
            None => Pulse::Answered,
        })
    }
}
