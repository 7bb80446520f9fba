//! A check of one fence device: `monitor`, the hosts that it lists, and the status of each host that it would fence. The result
//! can exclude the device from fencing a host. A device that is merely unreachable must not be excluded, or a host could be left
//! with no device.

use std::collections::{BTreeMap, BTreeSet};

use hafen_api::FenceCheck;
use hafen_executor_core::OpStatus;
use hafen_executor_core::wire::{End, FenceOperation};
use hafen_node::fence_devices::{CheckKind, DeviceCheck};

use super::agent::{self, AgentFacts, Kind};
use super::{STATUS_OFF, STATUS_ON, beginning, failure_text};

/// Upper limit for the timeout of each step, so that a check does not keep a device busy.
const ANSWER_TIMEOUT_MS: u64 = 20_000;
/// Prefix of a check's operation ids, which distinguishes them from those of a fencing.
const ID_PREFIX: &str = "look";

#[derive(Debug, Clone, PartialEq, Eq)]
enum CheckStage {
    Monitor,
    List,
    /// The status of the target with this index.
    Status(usize),
}

/// The purpose of a check.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// Find out which hosts the device can fence.
    Learn,
    /// Test whether the device would work, for this target or for all.
    Drill(Option<String>),
}

/// A check of one device in progress.
#[derive(Debug)]
pub(crate) struct RunningCheck {
    pub(crate) number: u64,
    check: DeviceCheck,
    facts: Option<AgentFacts>,
    here: String,
    purpose: Purpose,
    step: CheckStage,
    /// The names that the device listed, in lower case, or `None` without a successful `list`.
    listed: Option<BTreeSet<String>>,
    able: BTreeMap<String, bool>,
    checks: Vec<FenceCheck>,
}

/// The result of a check.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct CheckResult {
    pub(crate) device: String,
    /// Whether the device can fence a host, by host name in lower case. Hosts for which that is unknown are missing.
    pub(crate) targets: BTreeMap<String, bool>,
    pub(crate) checks: Vec<FenceCheck>,
}

/// The next operation of a check, or its result.
#[derive(Debug)]
pub(crate) enum CheckProgress {
    Run(Box<FenceOperation>),
    Found(CheckResult),
}

impl RunningCheck {
    pub(crate) fn begin(
        number: u64,
        check: DeviceCheck,
        facts: Option<AgentFacts>,
        here: &str,
        purpose: Purpose,
    ) -> (Self, CheckProgress) {
        let mut running_check = Self {
            number,
            check,
            facts,
            here: here.to_owned(),
            purpose,
            step: CheckStage::Monitor,
            listed: None,
            able: BTreeMap::new(),
            checks: Vec::new(),
        };
        if !running_check.check.allowed {
            let why = "a location constraint keeps it off this host";
            running_check.note(FenceCheck::NOT_TRIED, None, true, why, 0);
            let found = running_check.found();
            return (running_check, CheckProgress::Found(found));
        }
        let first = match running_check.purpose {
            Purpose::Drill(_) => Some(CheckStage::Monitor),
            Purpose::Learn => running_check.after(&CheckStage::Monitor),
        };
        let progress = running_check.go_to(first);
        (running_check, progress)
    }

    /// The id of the current step.
    pub(crate) fn operation_id(&self) -> String {
        let step = match self.step {
            CheckStage::Monitor => "monitor".to_owned(),
            CheckStage::List => "list".to_owned(),
            CheckStage::Status(target) => format!("status/{target}"),
        };
        format!("{ID_PREFIX}/{}/{}/{step}", self.number, self.check.device.id)
    }

    pub(crate) fn step_ended(&mut self, end: &End) -> CheckProgress {
        let rc = (end.op_status == OpStatus::Done).then_some(end.rc.0);
        let is_drill = self.purpose != Purpose::Learn;
        match self.step.clone() {
            CheckStage::Monitor => {
                // A device for a single host exits with 2 if that host is off.
                let succeeded = matches!(rc, Some(0 | STATUS_OFF));
                self.note("monitor", None, succeeded, &self.words(succeeded, end), end.exec_time_ms);
                if !succeeded {
                    // Further steps would fail in the same way, and take as long.
                    return CheckProgress::Found(self.found());
                }
            }
            CheckStage::List if rc == Some(0) => self.take_list(end, is_drill),
            CheckStage::List if self.check.kind != CheckKind::Default && is_drill => {
                self.note("list", None, false, &failure_text(end), end.exec_time_ms);
            }
            CheckStage::List => {}
            CheckStage::Status(target) => self.take_status(target, rc, end, is_drill),
        }
        let next = self.after(&self.step.clone());
        self.go_to(next)
    }

    /// Ends the check with a failure, because a step could not be run.
    pub(crate) fn step_lost(&mut self, reason: &str) -> CheckResult {
        self.note("monitor", None, false, reason, 0);
        self.found()
    }

    fn take_list(&mut self, end: &End, is_drill: bool) {
        let names = end.stdout.lines().flat_map(|line| line.split([',', ' ', '\t', ';', ':']));
        let listed: BTreeSet<String> =
            names.map(|name| name.trim().to_ascii_lowercase()).filter(|name| !name.is_empty()).collect();
        let finds_out = matches!(self.check.kind, CheckKind::List | CheckKind::Default);
        for (uname, port) in self.check.targets.clone() {
            let whole = end.stdout.lines().any(|line| line.trim().eq_ignore_ascii_case(&port));
            let is_listed =
                whole || [&port, &uname].iter().any(|name| listed.contains(&name.to_ascii_lowercase()));
            if finds_out {
                self.able.insert(uname.to_ascii_lowercase(), is_listed);
            } else if is_drill && self.is_asked_for(&uname) {
                let answer = if is_listed { "listed" } else { "the device does not list it" };
                self.note("list", Some(&uname), is_listed, answer, end.exec_time_ms);
            }
        }
        if is_drill && finds_out && !self.able.values().any(|is_able| *is_able) {
            let answer =
                "it lists no host of the cluster: name its outlets like the hosts, or set pcmk_host_map";
            self.note("list", None, false, answer, end.exec_time_ms);
        }
        self.listed = Some(listed);
    }

    fn take_status(&mut self, target: usize, rc: Option<u8>, end: &End, is_drill: bool) {
        let Some((uname, _)) = self.check.targets.get(target).cloned() else { return };
        let succeeded = matches!(rc, Some(STATUS_ON | STATUS_OFF));
        let finds_out = self.finds_out_by_status();
        if finds_out {
            self.able.insert(uname.to_ascii_lowercase(), succeeded);
        }
        // If `status` serves to find the device's targets, a failure only means that this host is not one.
        if is_drill && (succeeded || !finds_out) {
            let answer = match rc {
                Some(STATUS_ON) => "on".to_owned(),
                Some(STATUS_OFF) => "off".to_owned(),
                _ => failure_text(end),
            };
            self.note("status", Some(&uname), succeeded, &answer, end.exec_time_ms);
        }
    }

    fn words(&self, succeeded: bool, end: &End) -> String {
        let remark = end.stderr.lines().find(|line| !line.trim().is_empty());
        match (succeeded, remark) {
            (false, _) => failure_text(end),
            (true, Some(remark)) if Kind::of(&self.check.device) == Kind::Null => remark.to_owned(),
            (true, _) => "answers".to_owned(),
        }
    }

    fn has(&self, action: &str) -> bool {
        self.facts.as_ref().is_none_or(|facts| facts.has(action))
    }

    fn finds_out_by_status(&self) -> bool {
        match self.check.kind {
            CheckKind::Status => true,
            CheckKind::Default => self.listed.is_none() && self.has("status"),
            _ => false,
        }
    }

    fn is_asked_for(&self, uname: &str) -> bool {
        match &self.purpose {
            Purpose::Drill(Some(only)) => only.eq_ignore_ascii_case(uname),
            _ => true,
        }
    }

    /// Returns the next step that the check needs, if any.
    fn after(&self, step: &CheckStage) -> Option<CheckStage> {
        let is_drill = self.purpose != Purpose::Learn;
        let reads_back = Kind::of(&self.check.device) == Kind::FenceAgents;
        let wants_list = match self.check.kind {
            CheckKind::List | CheckKind::Default => true,
            _ => is_drill && !reads_back,
        };
        if *step == CheckStage::Monitor && wants_list && self.has("list") {
            return Some(CheckStage::List);
        }
        let from = if let CheckStage::Status(target) = step { target + 1 } else { 0 };
        let wants_status = is_drill && reads_back && self.has("status") || self.finds_out_by_status();
        let worth = |target: &usize| {
            let (uname, _) = &self.check.targets[*target];
            let is_able = self.able.get(&uname.to_ascii_lowercase()) != Some(&false);
            is_able && (self.is_asked_for(uname) || !is_drill)
        };
        (from..self.check.targets.len()).filter(|_| wants_status).find(worth).map(CheckStage::Status)
    }

    fn go_to(&mut self, next: Option<CheckStage>) -> CheckProgress {
        match next {
            None => CheckProgress::Found(self.found()),
            Some(step) => {
                self.step = step;
                CheckProgress::Run(Box::new(self.operation()))
            }
        }
    }

    fn operation(&self) -> FenceOperation {
        let mut device = self.check.device.clone();
        let (action_name, target) = match self.step {
            CheckStage::Monitor => ("monitor", None),
            CheckStage::List => ("list", None),
            CheckStage::Status(target) => ("status", self.check.targets.get(target)),
        };
        let action = device.actions.get(action_name).cloned();
        if let Some((_, port)) = target {
            device.port.clone_from(port);
        }
        let own_ms = action.as_ref().and_then(|action| action.timeout_ms).unwrap_or(ANSWER_TIMEOUT_MS);
        let target = target.map(|(uname, _)| uname.as_str());
        let timeout_ms = own_ms.clamp(1, ANSWER_TIMEOUT_MS);
        FenceOperation {
            action: action.map_or(action_name.to_owned(), |action| action.name),
            ..agent::operation(&device, self.facts.as_ref(), self.operation_id(), target, timeout_ms)
        }
    }

    fn note(&mut self, action: &str, target: Option<&str>, succeeded: bool, answer: &str, took_ms: u64) {
        self.checks.push(FenceCheck {
            device: self.check.device.id.clone(),
            target: target.map(str::to_owned),
            by: self.here.clone(),
            action: action.to_owned(),
            succeeded,
            answer: beginning(answer),
            took_ms,
        });
    }

    fn found(&mut self) -> CheckResult {
        // A device that failed its list and every status is unreachable. That must not exclude it from later fencings.
        let list_failed = self.check.kind == CheckKind::Default && self.has("list") && self.listed.is_none();
        if list_failed && !self.able.values().any(|is_able| *is_able) {
            self.able.clear();
        }
        CheckResult {
            device: self.check.device.id.clone(),
            targets: std::mem::take(&mut self.able),
            checks: std::mem::take(&mut self.checks),
        }
    }
}
