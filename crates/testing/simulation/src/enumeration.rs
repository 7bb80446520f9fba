//! Enumerates all states of the ownership ledger for three hosts with up to two resources, under a planner that may order
//! anything at any time.
//!
//! Agents succeed, fail before their effect, or fail after it. Results arrive late. Hosts are refreshed, lost, fenced and booted,
//! and a lost host may start resources on its own. No reachable state may have two copies.

#![allow(clippy::disallowed_types, reason = "the hash tables are never iterated")]

use std::collections::{BTreeMap, VecDeque};

use foldhash::{HashMap, HashSet};
use hafen_ownership::{
    Claims, Evidence, Holder, LedgerOperation, LostSites, OperationKind, Role, Rule, SiteState, admit,
};

const NAMES: [&str; 2] = ["a", "b"];

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Task {
    Start,
    Stop,
    Probe,
    Promote,
    Demote,
    /// Migrates to the host at this offset from the source, modulo 3.
    Send(usize),
    Receive,
    Resume,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum ActualState {
    Stopped,
    Paused,
    Running,
    Promoted,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Phase {
    Queued,
    Failed,
    /// Holds the resource's state after the operation.
    Succeeded(ActualState),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Job {
    name: usize,
    task: Task,
    phase: Phase,
}

impl LedgerOperation for Job {
    fn resource(&self) -> &str {
        NAMES[self.name]
    }

    fn id(&self) -> &str {
        match self.task {
            Task::Start => "start",
            Task::Stop => "stop",
            Task::Probe => "probe",
            Task::Promote => "promote",
            Task::Demote => "demote",
            Task::Send(_) => "send",
            Task::Receive => "receive",
            Task::Resume => "resume",
        }
    }

    fn act(&self) -> Option<OperationKind> {
        Some(match self.task {
            Task::Start => OperationKind::Start,
            Task::Promote => OperationKind::Promote,
            Task::Send(_) => OperationKind::Send,
            Task::Receive => OperationKind::Receive,
            Task::Resume => OperationKind::Resume,
            Task::Stop | Task::Probe | Task::Demote => OperationKind::Check,
        })
    }
}

impl Job {
    fn evidence(self) -> Option<Evidence> {
        match (self.task, self.phase) {
            (Task::Stop | Task::Probe, Phase::Failed) => Some(Evidence::Inconclusive),
            (Task::Demote, Phase::Succeeded(_)) => Some(Evidence::Demoted),
            (_, Phase::Succeeded(ActualState::Stopped)) => Some(Evidence::Stopped),
            (Task::Probe, Phase::Succeeded(ActualState::Promoted)) => Some(Evidence::Promoted),
            (Task::Probe, Phase::Succeeded(_)) => Some(Evidence::Unpromoted),
            _ => None,
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Host {
    real: [ActualState; 2],
    claims: Claims,
    standing: SiteState,
    jobs: Vec<Job>,
}

/// The state of each of the three hosts, as an index into `Model::hosts`.
type State = [u32; 3];
/// The index of the state of a host that is off.
const OFF: u32 = 0;

/// The kind of resources in the model.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// The resources are names of one VM, which migrates.
    OneVm,
    /// A clone, of which one instance may be promoted.
    Promotable,
    /// The resources are instances of a unique clone. All run from boot, and one may be promoted.
    UniqueClone,
}

/// A change of one host's state, as a key for caching its result.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
enum Change {
    Ordered(Job),
    Expects(usize),
    Arrived,
    Sent(Phase),
    Reported,
    ActsAlone,
}

/// The model, with the host states found so far.
pub struct Model {
    kind: Kind,
    names: usize,
    /// Limit of operations in flight in the whole cluster.
    in_flight: usize,
    lost: LostSites,
    hosts: Vec<Host>,
    numbers: BTreeMap<Host, u32>,
    /// Cache of each host state's successors by the steps that involve no other host.
    local: HashMap<u32, Vec<u32>>,
    changes: HashMap<(u32, Change), u32>,
}

impl Model {
    /// Creates a model with `names` resources and at most `in_flight` operations in flight.
    pub fn new(kind: Kind, names: usize, in_flight: usize, lost: LostSites) -> Model {
        Model {
            kind,
            names,
            in_flight,
            lost,
            hosts: Vec::new(),
            numbers: BTreeMap::new(),
            local: HashMap::default(),
            changes: HashMap::default(),
        }
    }

    fn number(&mut self, host: Host) -> u32 {
        *self.numbers.entry(host).or_insert_with_key(|host| {
            self.hosts.push(host.clone());
            u32::try_from(self.hosts.len() - 1).expect("few hosts")
        })
    }

    fn host(&self, number: u32) -> &Host {
        &self.hosts[number as usize]
    }

    fn booted(&self, standing: SiteState) -> Host {
        let mut claims = Claims::default();
        if self.kind == Kind::OneVm {
            NAMES[..self.names].iter().for_each(|name| claims.identify(name, "uuid".to_owned()));
        }
        let runs = self.kind == Kind::UniqueClone && standing != SiteState::Off;
        NAMES.iter().filter(|_| runs).for_each(|name| claims.observe(name, Evidence::Present));
        Host {
            real: [if runs { ActualState::Running } else { ActualState::Stopped }; 2],
            claims,
            standing,
            jobs: Vec::new(),
        }
    }

    /// The state that must not exist twice, and the role of its claim.
    fn exclusive(&self) -> (ActualState, Role) {
        if self.kind == Kind::OneVm {
            (ActualState::Running, Role::Started)
        } else {
            (ActualState::Promoted, Role::Promoted)
        }
    }

    /// Returns a resource's index in `Host::real`. Both names of a VM refer to the same copy.
    fn slot(&self, name: usize) -> usize {
        if self.kind == Kind::OneVm { 0 } else { name }
    }

    fn copies(&self, state: State) -> usize {
        state
            .iter()
            .flat_map(|number| self.host(*number).real)
            .filter(|real| *real == self.exclusive().0)
            .count()
    }

    fn changed(&mut self, mut state: State, at: usize, key: Change, change: impl FnOnce(&mut Host)) -> State {
        let before = state[at];
        state[at] = self.changes.get(&(before, key)).copied().unwrap_or_else(|| {
            let mut host = self.host(before).clone();
            change(&mut host);
            let after = self.number(host);
            self.changes.insert((before, key), after);
            after
        });
        state
    }

    /// Returns the states that a host can reach on its own. An agent runs, a result arrives, an operation is cancelled, a
    /// resource dies or is refreshed, or the host is lost, returns or boots.
    fn local_steps(&self, host: &Host) -> Vec<Host> {
        if host.standing == SiteState::Off {
            return vec![self.booted(SiteState::Known)];
        }
        let mut next = Vec::new();
        let mut step = |change: &dyn Fn(&mut Host)| {
            next.push(host.clone());
            change(next.last_mut().expect("just added"));
        };
        let other = if host.standing == SiteState::Lost { SiteState::Known } else { SiteState::Lost };
        step(&|host| host.standing = other);
        for (index, name) in NAMES[..self.names].iter().enumerate() {
            step(&|host| host.claims.doubt(name));
            step(&|host| {
                host.real[self.slot(index)] =
                    if self.kind == Kind::UniqueClone { ActualState::Running } else { ActualState::Stopped }
            });
        }
        if let Some(at) = host.jobs.iter().position(|job| job.phase == Phase::Queued) {
            let (job, slot) = (host.jobs[at], self.slot(host.jobs[at].name));
            let after = match (job.task, host.real[slot]) {
                (Task::Stop, _) => ActualState::Stopped,
                (Task::Start | Task::Receive, ActualState::Stopped | ActualState::Paused) => {
                    ActualState::Running
                }
                (Task::Resume, ActualState::Paused) | (Task::Demote, ActualState::Promoted) => {
                    ActualState::Running
                }
                (Task::Promote, ActualState::Running) => ActualState::Promoted,
                (Task::Send(_), ActualState::Running) => ActualState::Paused,
                (_, real) => real,
            };
            let ends =
                [(after, Phase::Failed), (host.real[slot], Phase::Failed), (after, Phase::Succeeded(after))];
            for (real, phase) in ends {
                step(&|host| (host.real[slot], host.jobs[at].phase) = (real, phase));
            }
            step(&|host| host.claims.withdraw(&host.jobs.remove(at)));
        }
        let ended = |job: &&Job| job.phase != Phase::Queued && !matches!(job.task, Task::Send(_));
        if let Some(&job) = host.jobs.first().filter(ended) {
            step(&|host| host.claims.finish(&host.jobs.remove(0), job.evidence()));
        }
        next
    }

    fn orders(&mut self, state: State, at: usize, next: &mut Vec<State>) {
        let tasks: &[Task] = match self.kind {
            Kind::OneVm => &[
                Task::Start,
                Task::Stop,
                Task::Probe,
                Task::Send(1),
                Task::Send(2),
                Task::Receive,
                Task::Resume,
            ],
            Kind::UniqueClone => &[Task::Probe, Task::Promote, Task::Demote],
            Kind::Promotable => &[Task::Start, Task::Stop, Task::Probe, Task::Promote, Task::Demote],
        };
        for (name, &task) in (0..self.names).flat_map(|name| tasks.iter().map(move |task| (name, task))) {
            let job = Job { name, task, phase: Phase::Queued };
            let host = self.host(state[at]);
            // A migration continues an ownership, so the planner orders one only where it knows of a copy.
            let continues = matches!(task, Task::Send(_) | Task::Receive | Task::Resume);
            let is_ordered = host.jobs.iter().any(|other| (other.name, other.id()) == (name, job.id()));
            if is_ordered || continues && !self.is_owned(state, name) {
                continue;
            }
            let rule = Rule {
                limit: (self.kind == Kind::OneVm || task == Task::Promote).then_some(1),
                siblings: match self.kind {
                    Kind::OneVm => Vec::new(),
                    _ => NAMES[..self.names].iter().map(|name| (*name).to_owned()).collect(),
                },
                identity: host.claims.identity(NAMES[name]).map(str::to_owned),
                lost: self.lost,
            };
            let sites = state.iter().enumerate().map(|(id, number)| {
                let Host { claims, standing, .. } = self.host(*number);
                Holder { id, claims, state: *standing, is_probed: true }
            });
            let Ok(permit) = admit(job, at, &rule, sites) else { continue };
            let ordered = self.changed(state, at, Change::Ordered(job), |host| {
                host.jobs.push(host.claims.grant(permit).into_inner())
            });
            next.push(self.expected(ordered, at, job));
        }
    }

    /// Whether some host has a claim for this name, and every host with a copy has one. A start or probe has then established who
    /// owns the VM.
    fn is_owned(&self, state: State, name: usize) -> bool {
        let hosts = || state.iter().map(|number| self.host(*number));
        let claims = |host: &Host| host.claims.may_run(NAMES[name]);
        hosts().any(claims) && hosts().all(|host| host.real[0] == ActualState::Stopped || claims(host))
    }

    /// Makes the target of a migration expect the VM. This happens when the migration is ordered, and again when it ends.
    fn expected(&mut self, state: State, source: usize, job: Job) -> State {
        let Task::Send(distance) = job.task else { return state };
        let target = (source + distance) % 3;
        if self.host(state[target]).standing == SiteState::Off {
            return state;
        }
        self.changed(state, target, Change::Expects(job.name), |host| host.claims.expect(job.resource()))
    }

    /// Adds the steps that can involve a second host: a migration moves the running VM, a migration reports its end, or the host
    /// is fenced.
    fn shared_steps(&mut self, state: State, at: usize, next: &mut Vec<State>) {
        let (real, jobs) = (self.host(state[at]).real[0], self.host(state[at]).jobs.clone());
        let queued = jobs.iter().position(|job| job.phase == Phase::Queued);
        if let Some(index) = queued.filter(|_| real == ActualState::Running)
            && let Task::Send(distance) = jobs[index].task
            && self.host(state[(at + distance) % 3]).standing != SiteState::Off
        {
            let arrived = self.changed(state, (at + distance) % 3, Change::Arrived, |host| {
                host.real[0] = ActualState::Running
            });
            for phase in [Phase::Failed, Phase::Succeeded(ActualState::Stopped)] {
                next.push(self.changed(arrived, at, Change::Sent(phase), |host| {
                    (host.real[0], host.jobs[index].phase) = (ActualState::Stopped, phase);
                }));
            }
        }
        let ended = |job: &&Job| job.phase != Phase::Queued && matches!(job.task, Task::Send(_));
        if let Some(&job) = jobs.first().filter(ended) {
            let reported = self.changed(state, at, Change::Reported, |host| {
                host.claims.finish(&host.jobs.remove(0), job.evidence())
            });
            next.push(self.expected(reported, at, job));
        }
        let mut fenced = state;
        fenced[at] = OFF;
        next.push(jobs.iter().fold(fenced, |state, job| self.expected(state, at, *job)));
    }

    /// Lets a lost host start or promote the resource unseen, if no host has it or has a claim for it.
    fn acts_alone(&mut self, state: State, at: usize, next: &mut Vec<State>) {
        let (real, role) = self.exclusive();
        let claims = |host: &Host| NAMES.iter().any(|name| host.claims.claim(name, role).is_raised());
        let is_free = |host: &Host| {
            !claims(host) && host.real.iter().all(|one| *one != real && *one != ActualState::Paused)
        };
        let host = self.host(state[at]);
        if host.standing == SiteState::Lost
            && host.jobs.is_empty()
            && state.iter().all(|one| is_free(self.host(*one)))
        {
            next.push(self.changed(state, at, Change::ActsAlone, |host| {
                host.real[0] = real;
                // The host's claims show this when it returns. Until then the others have its old claims.
                host.jobs.push(Job { name: 0, task: Task::Probe, phase: Phase::Succeeded(real) });
            }));
        }
    }

    fn successors(&mut self, state: State) -> Vec<State> {
        let mut next = Vec::new();
        let in_flight: usize = state.iter().map(|number| self.host(*number).jobs.len()).sum();
        for at in 0..3 {
            if !self.local.contains_key(&state[at]) {
                let mut steps = self.local_steps(self.host(state[at]));
                // A host can return only after it has reported everything that it did alone.
                let was_lost = self.host(state[at]).standing == SiteState::Lost;
                steps.retain(|host| !was_lost || host.standing == SiteState::Lost || has_reported(host));
                let numbers = steps.into_iter().map(|host| self.number(host)).collect();
                self.local.insert(state[at], numbers);
            }
            next.extend(self.local[&state[at]].iter().map(|&number| {
                let mut state = state;
                state[at] = number;
                state
            }));
            let standing = self.host(state[at]).standing;
            if standing != SiteState::Off {
                self.shared_steps(state, at, &mut next);
            }
            if in_flight < self.in_flight {
                match standing {
                    SiteState::Known => self.orders(state, at, &mut next),
                    SiteState::Lost => self.acts_alone(state, at, &mut next),
                    SiteState::Off => {}
                }
            }
        }
        next
    }

    /// Explores all reachable states, and returns their number. Initially one copy may run that no ledger knows of.
    ///
    /// # Errors
    /// A state with two copies, as text.
    pub fn explore(&mut self) -> Result<usize, String> {
        assert_eq!(self.number(self.booted(SiteState::Off)), OFF);
        let mut with_copy = self.booted(SiteState::Known);
        let empty = self.number(with_copy.clone());
        with_copy.real[0] = self.exclusive().0;
        let mut open = VecDeque::from([[empty; 3], [self.number(with_copy), empty, empty]]);
        let mut seen = HashSet::default();
        while let Some(state) = open.pop_front() {
            if self.copies(state) > 1 {
                return Err(format!("{:#?}", state.map(|number| self.host(number))));
            }
            for mut next in self.successors(state) {
                // Hosts are interchangeable, so normalize their order. A migration names its target by offset, so with migrations
                // they can only be rotated.
                match next {
                    [a, b, c] if self.kind == Kind::OneVm => next = next.min([b, c, a]).min([c, a, b]),
                    _ => next.sort_unstable(),
                }
                open.extend(seen.insert(next).then_some(next));
            }
        }
        Ok(seen.len())
    }
}

fn has_reported(host: &Host) -> bool {
    host.jobs.iter().all(|job| host.claims.is_busy(job.resource()))
}
