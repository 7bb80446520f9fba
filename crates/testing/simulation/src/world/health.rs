//! Simulates the probes and the agents during outages of storage and bridges, and checks the cluster's reactions against what
//! really fails.

use std::collections::BTreeMap;
use std::ops::Range;

use hafen_api::health::{
    BridgeSample, HEARD_FOR_MS, Response, SAMPLES_EVERY_MS, Samples, StorageSample, StorageState, Uplink,
};
use hafen_cib::{Cib, Element};
use hafen_node::Input;
use hafen_operation_name::OperationName;
use hafen_protocol::message::{Execute, FenceStart};
use hafen_protocol::{HostId, MemberId};

use super::{ScheduledEvent, World};
use crate::agents::{AgentFaultRates, Agents, OperationCourse, ResultKind, migration_target};
use crate::configuration::uname;
use crate::invariants::Invariant;
use crate::options::Options;
use crate::outage::{self, BRIDGE, FIRST_OUTAGE_MS, Outage, OutageKind, Profile, Vm};
use crate::rng::SeededRng;

/// Time until a probe takes storage for silent.
const SILENT_MS: u64 = 5_000;
/// Time for which an agent waits before it reports an I/O error.
const AGENT_WAITS_MS: u64 = 3_000;
/// Time by which the cluster's knowledge may lag behind the truth.
const LAG_MS: u64 = 20_000;
/// Time after the beginning of a silence at which some seeds restart all daemons.
const ALL_RESTART_MS: u64 = 35_000;
/// Time after which the cluster must have acted on an outage of one host, or name an obstacle.
const ACTS_WITHIN_MS: u64 = 75_000;
/// Time for which no VM may return to a host whose bridge has failed.
const AVOIDED_MS: u64 = 280_000;
/// Time after its power-on within which a host has joined, and has got the VMs that prefer it.
const FAILS_BACK_WITHIN_MS: u64 = 120_000;

#[derive(Debug, Default)]
pub(super) struct Health {
    profile: Option<Profile>,
    outages: Vec<Outage>,
    vms: BTreeMap<String, Vm>,
    /// For each VM that was stopped with writes in a queue: the host, its boot, and when the writes land.
    queued: BTreeMap<String, (HostId, u64, u64)>,
    /// For each VM whose fail-back has begun: the operations that are left.
    fail_backs: BTreeMap<String, Vec<(HostId, OperationName)>>,
    /// For each VM whose last migration began before the first outage: the operations that are left.
    early_migrations: BTreeMap<String, Vec<(HostId, OperationName)>>,
}

impl Health {
    pub(super) fn new(options: &Options) -> Health {
        let Some(profile) = Profile::of(options.seed) else { return Health::default() };
        let mut rng = SeededRng::new(options.seed.number, "outages");
        let vms = options.configuration.exclusive.iter().map(|id| (id.clone(), outage::vm(options.seed, id)));
        Health {
            profile: Some(profile),
            outages: outage::draw(profile, options.hosts, options.faults_until_ms, &mut rng),
            vms: vms.collect(),
            queued: BTreeMap::new(),
            fail_backs: BTreeMap::new(),
            early_migrations: BTreeMap::new(),
        }
    }

    fn outage(&self, host: HostId, at_ms: u64) -> Option<(&Outage, Range<u64>)> {
        self.outages.iter().find_map(|outage| Some((outage, outage.at(host, at_ms)?.clone())))
    }

    /// Returns the outage of a VM's storage on a host.
    fn storage_outage(&self, host: HostId, vm: &str, at_ms: u64) -> Option<(&Outage, Range<u64>)> {
        let storage = self.vms.get(vm)?.storage;
        self.outage(host, at_ms).filter(|(outage, _)| outage.storage() == Some(storage))
    }

    fn kind(&self, host: HostId, at_ms: u64) -> Option<OutageKind> {
        self.outage(host, at_ms).map(|(outage, _)| outage.kind)
    }

    /// Whether frames have passed a host's bridge lately.
    fn passes_frames(&self, host: HostId, now_ms: u64) -> bool {
        [now_ms.saturating_sub(HEARD_FOR_MS), now_ms].into_iter().any(|at_ms| {
            let kind = self.kind(host, at_ms);
            !matches!(kind, Some(OutageKind::NoCarrier | OutageKind::Flapping(_) | OutageKind::Isolated))
        })
    }
}

/// Returns the operations that follow a `migrate_to`.
fn rest_of_migration(order: &Execute, target: HostId) -> Vec<(HostId, OperationName)> {
    vec![(target, OperationName::MigrateFrom), (order.host, OperationName::Stop)]
}

/// Removes an operation from those that are expected, and returns whether it was among them.
fn take_operation(left: &mut Vec<(HostId, OperationName)>, order: &Execute) -> bool {
    let at = left.iter().position(|(host, task)| *host == order.host && *task == order.task);
    at.map(|at| left.remove(at)).is_some()
}

impl World {
    /// Passes the empty samples by which a starting daemon has the feature.
    pub(super) fn probes_start(&mut self, member: MemberId) {
        if self.health.profile.is_some() {
            self.feed(member, Input::Health(Box::default()));
            self.after_ms(300, ScheduledEvent::ProbesSample(member, self.now_ms()));
        }
    }

    /// Passes the samples of the probes that have run since `began_ms`.
    pub(super) fn probes_sample(&mut self, member: MemberId, began_ms: u64) {
        let Some(daemon) = self.daemon_of(member) else { return };
        let (hangs, knows_half) = (daemon.hangs, daemon.node.half_has_quorum());
        self.after_ms(SAMPLES_EVERY_MS, ScheduledEvent::ProbesSample(member, began_ms));
        if hangs {
            return;
        }
        if !knows_half && (self.options.quorum.device || self.options.hosts == 2) {
            self.feed(member, Input::HalfHasQuorum(true));
        }
        let storage = self.health.vms.iter().map(|(id, vm)| {
            let state = self.storage_state(member.host, id, began_ms);
            (vm.disk.clone(), StorageSample { state, detail: String::new() })
        });
        let bridges = [(BRIDGE.to_owned(), self.bridge_sample(member.host))].into();
        let samples = Samples { storage: storage.collect(), bridges };
        self.feed(member, Input::Health(Box::new(samples)));
        self.check_reaction(member);
        self.crash_on_silent_storage(member.host);
        self.restart_all_on_silent_storage(member.host);
    }

    /// Whether this seed restarts all daemons. Half of those do in which VMs end on silent storage.
    fn restarts_all_daemons(&self) -> bool {
        self.options.seed.number % 24 == 23
    }

    /// Kills all daemons at once, soon after a VM has ended with writes queued on a host. They return one after the other.
    fn restart_all_on_silent_storage(&mut self, host: HostId) {
        let now_ms = self.now_ms();
        let Some((_, span)) = self.health.outage(host, now_ms) else { return };
        let due_ms = span.start + ALL_RESTART_MS;
        let has_writes =
            self.health.queued.values().any(|(on, _, lands_ms)| *on == host && now_ms < *lands_ms);
        if !self.restarts_all_daemons()
            || !has_writes
            || !(due_ms..due_ms + SAMPLES_EVERY_MS).contains(&now_ms)
        {
            return;
        }
        self.narrate("all daemons are killed");
        let boots: Vec<(HostId, u64)> = self.hosts.values().map(|one| (one.id, one.boot)).collect();
        for (id, boot) in boots {
            self.kill_daemon(id, boot, SAMPLES_EVERY_MS * u64::from(id.0));
        }
    }

    /// Ends a VM in some outages of one host's storage, and leaves its writes queued.
    fn crash_on_silent_storage(&mut self, host: HostId) {
        let now_ms = self.now_ms();
        let Some((outage, span)) = self.health.outage(host, now_ms) else { return };
        let (OutageKind::Silent(storage), Some(Profile::Storage)) = (outage.kind, self.health.profile) else {
            return;
        };
        let due_ms = span.start + LAG_MS;
        if self.options.seed.number % 12 != 11 || !(due_ms..due_ms + SAMPLES_EVERY_MS).contains(&now_ms) {
            return;
        }
        let is_affected =
            |(id, vm): &(&String, &Vm)| vm.storage == storage && self.agents.is_active(host, id);
        let Some(id) = self.health.vms.iter().find(is_affected).map(|(id, _)| id.clone()) else { return };
        self.agents.die(host, &id);
        self.narrate_about(&id, format_args!("{id} dies on host{host}, with writes queued"));
        let boot = self.hosts.get(&host).map_or(0, |host| host.boot);
        self.health.queued.insert(id, (host, boot, span.end));
    }

    fn storage_state(&self, host: HostId, vm: &str, began_ms: u64) -> StorageState {
        let now_ms = self.now_ms();
        match self.health.storage_outage(host, vm, now_ms) {
            None => StorageState::Ok,
            Some((Outage { kind: OutageKind::Gone(_), .. }, _)) => StorageState::Gone,
            Some((_, span)) if now_ms >= span.start.max(began_ms) + SILENT_MS => StorageState::Silent,
            Some((_, span)) if span.start > began_ms => StorageState::Ok,
            Some(_) => StorageState::Unknown,
        }
    }

    fn bridge_sample(&self, host: HostId) -> BridgeSample {
        let (health, now_ms) = (&self.health, self.now_ms());
        let is_down =
            matches!(health.kind(host, now_ms), Some(OutageKind::NoCarrier | OutageKind::Flapping(_)));
        let mut senders = self.hosts.values().filter(|other| other.id != host && other.daemon.is_some());
        let passes = health.passes_frames(host, now_ms);
        let has_gateway = self.options.seed.number % 12 < 6;
        BridgeSample {
            uplink: if is_down { Uplink::Down } else { Uplink::Up },
            hears_hosts: Some(passes && senders.any(|other| health.passes_frames(other.id, now_ms))),
            hears_gateway: has_gateway
                .then(|| passes && health.kind(host, now_ms) != Some(OutageKind::NoGateway)),
        }
    }

    /// Checks an operation that begins, and lets it hang or fail with its VM's storage.
    pub(super) fn during_outages(&mut self, order: &Execute, mut course: OperationCourse) -> OperationCourse {
        let Some(profile) = self.health.profile else { return course };
        self.check_operation(profile, order);
        if profile != Profile::Mixed {
            course = Agents::begin(order, &AgentFaultRates::default(), &mut self.agent_rng);
        }
        let now_ms = self.now_ms();
        let Some((outage, span)) = self.health.storage_outage(order.host, &order.resource, now_ms) else {
            return course;
        };
        let is_silent = matches!(outage.kind, OutageKind::Silent(_));
        let touches_storage = match order.task {
            OperationName::Start | OperationName::MigrateTo => true,
            OperationName::Stop => is_silent && self.agents.is_active(order.host, &order.resource),
            OperationName::Monitor => self.agents.is_active(order.host, &order.resource),
            _ => false,
        };
        if !touches_storage || !is_silent && now_ms < span.start + AGENT_WAITS_MS {
            return course;
        }
        if !is_silent {
            return OperationCourse { holds_after_ms: None, answer: ResultKind::Error, ..course };
        }
        // On NFS, a process can end and leave its writes behind.
        if order.task == OperationName::Stop && now_ms >= span.start + LAG_MS && self.agent_rng.chance(500) {
            let boot = self.hosts.get(&order.host).map_or(0, |host| host.boot);
            self.health.queued.insert(order.resource.clone(), (order.host, boot, span.end));
            return course;
        }
        let left_ms = span.end - now_ms;
        match left_ms + course.ends_after_ms < order.timeout_ms {
            true => OperationCourse {
                holds_after_ms: course.holds_after_ms.map(|ms| ms + left_ms),
                ends_after_ms: course.ends_after_ms + left_ms,
                ..course
            },
            false => OperationCourse {
                holds_after_ms: None,
                ends_after_ms: order.timeout_ms,
                answer: ResultKind::Timeout,
            },
        }
    }

    /// Whether a location constraint draws a VM or its group to a host, or a colocation may.
    fn is_drawn_to(&self, vm: &str, host: &str) -> bool {
        let Ok(cib) = Cib::parse(&self.options.configuration.xml) else { return false };
        // A member's ID begins with that of its group.
        let is_own = |id: &str| id.split('-').next() == vm.split('-').next();
        let constraints: Vec<Element<'_>> =
            cib.constraints().into_iter().flat_map(Element::children).collect();
        constraints.into_iter().any(|one| {
            ["rsc", "with-rsc"].into_iter().filter_map(|end| one.attribute(end)).any(is_own)
                && (one.name() == "rsc_colocation" || one.attribute("node") == Some(host))
        })
    }

    /// Whether an operation belongs to a VM's one live migration to a host that was fenced at the start, and has returned only
    /// when the outages began. That return is its cause. Both ends must read the VM's storage.
    fn follows_fail_back(&mut self, order: &Execute) -> bool {
        let (now_ms, vm) = (self.now_ms(), &order.resource);
        if let Some(left) = self.health.fail_backs.get_mut(vm) {
            return take_operation(left, order);
        }
        let Some(target) = self.destination(order).and_then(|id| self.hosts.get(&id)) else { return false };
        let is_late = target.boot > 1 && target.powered_us / 1000 + FAILS_BACK_WITHIN_MS > FIRST_OUTAGE_MS;
        let reads = |host: HostId| self.health.storage_outage(host, vm, now_ms).is_none();
        let fails_back =
            is_late && reads(order.host) && reads(target.id) && self.is_drawn_to(vm, &target.uname);
        if fails_back {
            self.health.fail_backs.insert(vm.clone(), rest_of_migration(order, target.id));
        }
        fails_back
    }

    /// Whether an operation completes a migration that began before the first outage, which therefore cannot be its cause.
    fn completes_early_migration(&mut self, order: &Execute) -> bool {
        let vm = &order.resource;
        if let Some(target) = self.destination(order).filter(|_| self.now_ms() < FIRST_OUTAGE_MS) {
            self.health.early_migrations.insert(vm.clone(), rest_of_migration(order, target));
        }
        self.health.early_migrations.get_mut(vm).is_some_and(|left| take_operation(left, order))
    }

    /// Returns the target of a `migrate_to`.
    fn destination(&self, order: &Execute) -> Option<HostId> {
        let name = migration_target(order).filter(|_| order.task == OperationName::MigrateTo)?;
        self.hosts.values().find(|one| one.uname == name).map(|one| one.id)
    }

    fn check_operation(&mut self, profile: Profile, order: &Execute) {
        let (now_ms, vm, host) = (self.now_ms(), &order.resource, order.host);
        if profile == Profile::Common && self.completes_early_migration(order)
            || now_ms < FIRST_OUTAGE_MS
            || order.task == OperationName::Monitor
            || !self.health.vms.contains_key(vm)
            || profile == Profile::Common && self.follows_fail_back(order)
        {
            return;
        }
        let what = format!("the {} of {vm} begins on host{host}", order.task);
        let is_avoided = |span: &Range<u64>| (span.start..span.end + AVOIDED_MS).contains(&now_ms);
        let mut spans = self.health.outages.iter().flat_map(|outage| &outage.spans);
        let recent = spans.find(|(_, span)| is_avoided(span)).map(|(host, span)| (uname(host.0), span.start));
        match (profile, &order.task, recent) {
            (Profile::Common, ..) => self.violate(Invariant::CommonFaultIsLeftAlone, what.as_str()),
            (Profile::Bridges, OperationName::Start, Some((bad, _))) => {
                self.violate(
                    Invariant::ActsOnlyWhereItHelps,
                    format!("{what}, after the bridge has failed on {bad}"),
                );
            }
            (Profile::Bridges, OperationName::MigrateTo, Some((bad, _)))
                if migration_target(order) == Some(&bad) =>
            {
                self.violate(
                    Invariant::ActsOnlyWhereItHelps,
                    format!("{what}, to {bad}, whose bridge has failed"),
                );
            }
            _ => {}
        }
        let taker = self.destination(order).or((order.task == OperationName::Start).then_some(host));
        let outage = taker.and_then(|taker| self.health.storage_outage(taker, vm, now_ms));
        if profile == Profile::Storage && outage.is_some_and(|(_, span)| now_ms >= span.start + LAG_MS) {
            self.violate(
                Invariant::ActsOnlyWhereItHelps,
                format!("{what}, and takes it to a host without its storage"),
            );
        }
        if order.task != OperationName::Start {
            return;
        }
        let is_pending = |(on, boot, lands_ms): &&(HostId, u64, u64)| {
            *on != host
                && now_ms < *lands_ms
                && self.hosts.get(on).is_some_and(|on| on.powered && on.boot == *boot)
        };
        if let Some((on, ..)) = self.health.queued.get(vm).filter(is_pending).copied() {
            self.violate(Invariant::NoLateWrites, format!("{what}, while host{on} holds writes to its disk"));
        }
    }

    /// Checks a fencing that is ordered, and records lost storage as its cause.
    pub(super) fn check_fencing_in_outages(&mut self, start: &FenceStart) {
        let Some(profile) = self.health.profile else { return };
        let (now_ms, target) = (self.now_ms(), start.target);
        if profile == Profile::Common && now_ms >= FIRST_OUTAGE_MS {
            return self.violate(
                Invariant::CommonFaultIsLeftAlone,
                format!("host{target} is fenced: {}", start.cause),
            );
        }
        if start.origin.is_some() || start.transition_key.is_some() {
            return;
        }
        let is_recent = |span: &Range<u64>| (span.start..span.end + LAG_MS).contains(&now_ms);
        let mut outages = self.health.outages.iter();
        let own = outages.find(|one| {
            !one.is_common && one.storage().is_some() && one.spans.get(&target).is_some_and(is_recent)
        });
        let Some(lost) = own.and_then(Outage::storage) else {
            let text = format!(
                "host{target} is fenced, although it is no worse off than the others: {}",
                start.cause
            );
            return self.violate(Invariant::CommonFaultIsLeftAlone, text);
        };
        let mut running =
            self.agents.active_on(target).filter_map(|(id, _)| self.health.vms.get_key_value(id));
        let spared = running.find(|(_, vm)| vm.storage != lost || !vm.restarts).map(|(id, _)| id.clone());
        drop(running);
        if let Some(id) = spared {
            let text = format!("host{target} is fenced with {id}, which is unaffected or set to wait");
            self.violate(Invariant::ActsOnlyWhereItHelps, text);
        }
        self.causes.record(target, self.now_us, "it has lost its storage");
    }

    /// Checks on a host with an outage of its own that no VM is left to it without a reason in the status.
    fn check_reaction(&mut self, member: MemberId) {
        let now_ms = self.now_ms();
        let Some((outage, span)) = self.health.outage(member.host, now_ms) else { return };
        let is_due =
            (span.start + ACTS_WITHIN_MS..span.start + ACTS_WITHIN_MS + SAMPLES_EVERY_MS).contains(&now_ms);
        let is_calm = matches!(self.health.profile, Some(Profile::Storage | Profile::Bridges));
        let is_affected = |vm: &Vm| match outage.kind {
            OutageKind::Silent(storage) | OutageKind::Gone(storage) => vm.storage == storage,
            kind => kind == OutageKind::NoCarrier,
        };
        let mut running =
            self.agents.active_on(member.host).filter_map(|(id, _)| self.health.vms.get_key_value(id));
        let left = running.find(|(_, vm)| is_due && is_calm && is_affected(vm)).map(|(id, _)| id.clone());
        drop(running);
        let (Some(vm), Some(node)) = (left, self.hosts.get(&member.host).and_then(|host| host.node())) else {
            return;
        };
        let status = node.report().health;
        let storage = status.storage_faults.iter().map(|fault| (&fault.vms, &fault.response));
        let mut faults =
            storage.chain(status.bridge_faults.iter().map(|fault| (&fault.vms, &fault.response)));
        // A host that an earlier outage has had fenced may still be away, or may not have been back for long enough.
        // Daemons that have restarted wait longer, because they do not know when the fault began.
        let is_first = span.start == FIRST_OUTAGE_MS && !self.restarts_all_daemons();
        let is_explained = faults.any(|(vms, response)| {
            let acts =
                matches!(response, Response::Migrating { .. } | Response::Fencing | Response::Blocked { .. });
            vms.contains(&vm) && (acts || !is_first)
        });
        if !is_explained {
            self.violate(Invariant::ActsInTime, format!("{vm} is left on host{}: {status:?}", member.host));
        }
    }
}
