//! The record of one failure while the logs are replayed.

use super::OutageState;

/// Limit of the different error messages that one step keeps.
const OUTPUTS_MAXIMUM: usize = 5;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum StepKind {
    Lost,
    /// A lost host's own log shows that it kept running.
    Isolated,
    DaemonAway,
    /// Its `resources` are pools and disks.
    StorageLost,
    QuorumLost,
    QuorumBack,
    Coordinator,
    FenceBegan,
    FenceFailed,
    FenceHeld,
    AwaitsReset,
    /// It is logged at the next boot.
    WatchdogReset,
    Fenced,
    Confirmed,
    PowerOnFailed,
    Returned,
    Crashed,
    Unhealthy,
    StartFailed,
    StopFailed,
    ArrivalFailed,
    Stopped,
    Started,
    Disabled,
}

impl StepKind {
    /// Whether one step holds the events of all hosts. Otherwise each host has its own.
    fn spans_hosts(self) -> bool {
        matches!(self, Self::Lost | Self::Crashed | Self::Unhealthy | Self::StartFailed | Self::Disabled)
    }
}

/// One line of an incident. It holds all repetitions of its event.
#[derive(Debug)]
pub(super) struct Step<'a> {
    pub(super) kind: StepKind,
    pub(super) at_ms: u64,
    pub(super) last_ms: u64,
    pub(super) count: usize,
    pub(super) hosts: Vec<&'a str>,
    pub(super) resources: Vec<&'a str>,
    pub(super) outputs: Vec<&'a str>,
}

impl<'a> Step<'a> {
    pub(super) fn resource(&mut self, resource: &'a str) -> &mut Self {
        add(&mut self.resources, resource);
        self
    }

    pub(super) fn output(&mut self, output: Option<&'a str>) {
        if let Some(output) = output.filter(|_| self.outputs.len() < OUTPUTS_MAXIMUM) {
            add(&mut self.outputs, output);
        }
    }
}

pub(super) fn add<'a>(list: &mut Vec<&'a str>, name: &'a str) {
    if !name.is_empty() && !list.contains(&name) {
        list.push(name);
    }
}

/// A host that was lost or fenced.
#[derive(Debug)]
pub(super) struct AffectedHost<'a> {
    pub(super) name: &'a str,
    /// Whether it is known to have kept running after its loss. Its resources are down only once they are stopped, or it is off.
    pub(super) is_alive: bool,
    /// When it was proven off, or came back.
    pub(super) settled_ms: Option<u64>,
}

/// The interruption of one resource.
#[derive(Debug)]
pub(super) struct Outage<'a> {
    pub(super) resource: &'a str,
    pub(super) is_vm: bool,
    pub(super) from: &'a str,
    pub(super) to: Option<&'a str>,
    pub(super) state: OutageState,
    pub(super) noticed_ms: u64,
    /// The beginning of the downtime, if the resource turns out to be down.
    pub(super) down_since_ms: Option<u64>,
    /// When its host came back without being fenced. The resource has kept running, unless it is started soon after.
    pub(super) host_back_ms: Option<u64>,
    /// `None` while it lasts, and if the logs lack its end.
    pub(super) ended_ms: Option<u64>,
}

impl Outage<'_> {
    pub(super) fn is_open(&self) -> bool {
        matches!(self.state, OutageState::Unknown | OutageState::Down)
    }
}

/// A period in which the remaining hosts were half of the cluster or fewer. Two hosts, or a quorum device, may still have quorum.
#[derive(Debug, Clone, Copy)]
pub(super) struct Minority {
    pub(super) since_ms: u64,
    pub(super) is_below_half: bool,
    pub(super) lacks_quorum: bool,
    pub(super) until_ms: Option<u64>,
}

#[derive(Debug, Default)]
pub(super) struct Case<'a> {
    pub(super) began_ms: u64,
    /// Empty if resources have failed on healthy hosts.
    pub(super) hosts: Vec<AffectedHost<'a>>,
    pub(super) outages: Vec<Outage<'a>>,
    pub(super) steps: Vec<Step<'a>>,
    pub(super) minority: Option<Minority>,
    /// False for a loss without consequences, such as the restart of a daemon.
    pub(super) is_incident: bool,
    /// Whether the logs lack its beginning.
    pub(super) is_truncated: bool,
}

impl<'a> Case<'a> {
    /// Records an event, in the step of its earlier repetitions if there is one.
    pub(super) fn step(&mut self, kind: StepKind, at_ms: u64, host: &'a str) -> &mut Step<'a> {
        let is_same =
            |step: &Step<'_>| step.kind == kind && (kind.spans_hosts() || step.hosts.contains(&host));
        let index = self.steps.iter().position(is_same).unwrap_or_else(|| {
            let (hosts, resources, outputs) = (Vec::new(), Vec::new(), Vec::new());
            self.steps.push(Step { kind, at_ms, last_ms: at_ms, count: 0, hosts, resources, outputs });
            self.steps.len() - 1
        });
        let step = &mut self.steps[index];
        (step.last_ms, step.count) = (at_ms, step.count + 1);
        add(&mut step.hosts, host);
        step
    }

    pub(super) fn find(&self, kind: StepKind) -> Option<&Step<'a>> {
        self.steps.iter().find(|step| step.kind == kind)
    }

    pub(super) fn last_ms(&self) -> u64 {
        self.steps.iter().map(|step| step.last_ms).max().unwrap_or(self.began_ms)
    }

    pub(super) fn host(&mut self, name: &'a str) -> &mut AffectedHost<'a> {
        let index = self.hosts.iter().position(|host| host.name == name).unwrap_or_else(|| {
            self.hosts.push(AffectedHost { name, is_alive: false, settled_ms: None });
            self.hosts.len() - 1
        });
        &mut self.hosts[index]
    }

    /// Counts a host's resources as down since its loss, unless it has logged their stop. No log shows when the host went off.
    pub(super) fn date_back_to_loss(&mut self, host: &str) {
        let stops =
            self.steps.iter().find(|step| step.kind == StepKind::Stopped && step.hosts.contains(&host));
        for outage in self.outages.iter_mut().filter(|outage| outage.from == host) {
            if stops.is_none_or(|step| !step.resources.contains(&outage.resource)) {
                outage.down_since_ms = Some(outage.down_since_ms.unwrap_or(u64::MAX).min(outage.noticed_ms));
            }
        }
    }

    pub(super) fn without_quorum(&self) -> Option<Minority> {
        self.minority.filter(|minority| minority.lacks_quorum)
    }

    /// Returns when all hosts were off or back, and all resources ran again. `None` before that.
    pub(super) fn ended_ms(&self) -> Option<u64> {
        let hosts = self.hosts.iter().map(|host| host.settled_ms);
        let outages = self.outages.iter().map(|one| (!one.is_open()).then_some(one.ended_ms.unwrap_or(0)));
        let quorum = self.without_quorum().map(|minority| minority.until_ms);
        hosts.chain(outages).chain(quorum).try_fold(self.began_ms, |latest, end| Some(latest.max(end?)))
    }
}
