//! Fail counts, their expiry, and `migration-threshold`.

use std::collections::BTreeMap;

use super::history::NodeHistory;
use super::record::{Record, rc, status};
use super::status::base_name;
use crate::actions::operation_key;
use crate::ledger::Cause;
use crate::model::{Cluster, ConfiguredOperation, NodeFacts, NodeIndex, ResourceId, Variant};
use crate::order::relation::FIRST_IMPLIES_THEN;
use crate::score;

/// Prefix of a node attribute that gives the time of `last-failure-` on the scheduler's clock. A cluster adds it to its input
/// when the clocks differ, so that `failure-timeout` counts from the true time.
pub const FAILED_AT: &str = "#failed-at-";

/// Failures of one resource on one node, read from the node's attributes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Failures {
    pub count: i32,
    /// Time of the latest failure, in seconds since 1970; 0 when unknown.
    pub last: i64,
    /// `last` on the scheduler's clock, if the clocks differ.
    corrected_last: Option<i64>,
}

impl Failures {
    fn add(&mut self, part: &Failures) {
        self.count = score::add(self.count, part.count);
        self.last = self.last.max(part.last);
        self.corrected_last = self.corrected_last.max(part.corrected_last);
    }

    /// How far the recorded times are ahead of the scheduler's clock, in seconds.
    fn clock_offset(&self) -> i64 {
        self.corrected_last.map_or(0, |corrected| self.last.saturating_sub(corrected))
    }
}

/// Failures from a node's attributes (`fail-count-RESOURCE#TASK_INTERVAL`), by resource name. Instances of anonymous clones
/// appear with or without their number.
pub(crate) type FailuresByName = BTreeMap<String, Failures>;

impl NodeFacts {
    /// Reads the fail counts from the node's attributes.
    pub(super) fn count_failures(&mut self) {
        self.failures.clear();
        for (attribute, value) in &self.attributes {
            if let Some(name) = attribute.strip_prefix("fail-count-").and_then(failed) {
                let known = self.failures.entry(name.to_owned()).or_default();
                known.count = score::add(known.count, score::parse(value).unwrap_or(0));
            } else if let Some(name) = attribute.strip_prefix("last-failure-").and_then(failed) {
                let known = self.failures.entry(name.to_owned()).or_default();
                known.last = known.last.max(score::leading_integer(value).unwrap_or(0));
            } else if let Some(name) = attribute.strip_prefix(FAILED_AT).and_then(failed) {
                let known = self.failures.entry(name.to_owned()).or_default();
                known.corrected_last = known.corrected_last.max(score::leading_integer(value));
            }
        }
    }
}

impl<'a> Cluster<'a> {
    /// Returns a primitive's failures on a node, including expired ones.
    pub fn recorded_failures(&self, resource: ResourceId, node: NodeIndex) -> Failures {
        let failures = &self.node(node).failures;
        if failures.is_empty() {
            return Failures::default();
        }
        let name = &self.rsc(resource).history_id;
        if name.contains('.') {
            return self.failures_by_pattern(name, self.rsc(resource).unique, node);
        }
        if self.rsc(resource).unique {
            return failures.get(name).copied().unwrap_or_default();
        }
        let base = base_name(name);
        let mut sum = failures.get(base).copied().unwrap_or_default();
        let numbered = format!("{base}:");
        let instances =
            failures.range(numbered.clone()..).take_while(|(subject, _)| subject.starts_with(&numbered));
        for (subject, part) in instances {
            if base_name(subject) == base {
                sum.add(part);
            }
        }
        sum
    }

    /// Sums the failures for a name that contains dots. Each dot matches any character, because Pacemaker uses the name as a
    /// regular expression.
    fn failures_by_pattern(&self, name: &str, unique: bool, node: NodeIndex) -> Failures {
        let name = if unique { name } else { base_name(name) };
        let fits = |subject: &str| {
            let subject = if unique { subject } else { base_name(subject) };
            subject.len() == name.len()
                && name.bytes().zip(subject.bytes()).all(|(wanted, byte)| wanted == b'.' || wanted == byte)
        };
        let mut sum = Failures::default();
        for (_, part) in self.node(node).failures.iter().filter(|(subject, _)| fits(subject)) {
            sum.add(part);
        }
        sum
    }

    /// Returns a primitive's failures on a node. With `effective`, expired failures do not count. If a failure blocks the
    /// resource, this also disables its `failure-timeout` for the rest of the run.
    pub(crate) fn fail_count(&mut self, resource: ResourceId, node: NodeIndex, effective: bool) -> Failures {
        let mut found = self.recorded_failures(resource, node);
        if found.count > 0
            && self.rsc(resource).failure_timeout_seconds > 0
            && self.is_blocked_by_failure(resource, node)
        {
            self.rsc_mut(resource).failure_timeout_seconds = 0;
        }
        let timeout = self.rsc(resource).failure_timeout_seconds;
        if effective
            && found.count > 0
            && found.last > 0
            && timeout > 0
            && self.now.saturating_add(found.clock_offset()) > found.last.saturating_add(timeout)
        {
            found.count = 0;
        }
        if found.count <= 0 {
            found.last = 0;
        }
        found
    }

    /// Whether `failure-timeout` has passed since a record of a primitive on a node.
    pub(crate) fn is_past_timeout(&self, resource: ResourceId, node: NodeIndex, record: &Record<'a>) -> bool {
        let now = self.now.saturating_add(self.recorded_failures(resource, node).clock_offset());
        now >= record.last_change.saturating_add(self.rsc(resource).failure_timeout_seconds)
    }

    /// Returns the effective fail count, plus those of the resources inside this one. A bundle's container does not count the
    /// failures of its connection.
    fn fail_count_with_fillers(&mut self, resource: ResourceId, node: NodeIndex) -> i32 {
        let mut count = self.fail_count(resource, node, true).count;
        if self.rsc(resource).bundle.is_some() {
            return count;
        }
        for filler in self.rsc(resource).fillers.clone() {
            count = score::add(count, self.fail_count_with_fillers(filler, node));
        }
        count
    }

    /// Whether the node's history has a failure of an operation with `on-fail=block`.
    fn is_blocked_by_failure(&self, resource: ResourceId, node: NodeIndex) -> bool {
        let name = base_name(&self.rsc(resource).id);
        let blocking: Vec<&ConfiguredOperation<'a>> =
            self.rsc(resource).ops.iter().filter(|op| op.attribute("on-fail") == Some("block")).collect();
        if blocking.is_empty() {
            return false;
        }
        let matches = |record: &Record<'a>| {
            blocking.iter().any(|op| {
                op.interval_ms == record.interval_ms
                    && op.name.eq_ignore_ascii_case(record.task)
                    && (record.id.strip_prefix(name) == Some("_last_failure_0")
                        || record.id == operation_key(name, &op.name, op.interval_ms)
                            && record.rc != record.expected)
            })
        };
        self.history_on(node, name)
            .is_some_and(|history| history.children_named("lrm_rsc_op").any(|op| matches(&Record::read(op))))
    }

    /// Whether an operation's result has expired. Also schedules clearing the fail count if all its failures have expired, or if
    /// the parameters have changed since the failure.
    pub(crate) fn failure_expired(&mut self, history: &NodeHistory<'a>, record: &Record<'a>) -> bool {
        if record.status == status::NOT_INSTALLED || record.is_unrecovered_migration() {
            return false;
        }
        let (resource, node) = (history.resource, history.node);
        let timeout = self.rsc(resource).failure_timeout_seconds;
        let (mut expired, mut unexpired_count) = (false, 0);
        if timeout > 0 && record.last_change >= 0 {
            expired = self.is_past_timeout(resource, node, record)
                && !self.awaits_fencing_to_reconnect(resource, record);
            let failures = self.fail_count(resource, node, true);
            unexpired_count = failures.count;
            let due =
                failures.corrected_last.unwrap_or(failures.last).saturating_add(timeout).saturating_add(1);
            if failures.count > 0 && self.now < due {
                self.input.0.next_change.note(self.now, due);
            }
        }
        let is_last_failure = record.id.ends_with("_last_failure_0");
        let mut forget = false;
        if expired && self.fail_count(resource, node, false).count > 0 {
            if unexpired_count == 0 {
                forget = true;
            } else {
                expired = false;
            }
        } else if expired && is_last_failure && self.rsc(resource).reconnects_later {
            forget = true;
        }
        if !expired
            && !self.connects_by_host(resource)
            && self.failed_with_other_parameters(resource, node, record)
        {
            forget = true;
        }
        if forget {
            let clear = self.forget_failures(resource, node);
            let known = self.rsc(resource);
            if let Some(remote) = known.connects.filter(|_| known.reconnects_later && self.properties.stonith)
            {
                let fencing = self.possible_fencing(remote);
                self.order_actions(fencing, clear, FIRST_IMPLIES_THEN);
            }
        }
        let kept = record.is_probe()
            && matches!(
                record.rc,
                rc::OK | rc::NOT_RUNNING | rc::PROMOTED | rc::DEGRADED | rc::DEGRADED_PROMOTED
            );
        expired && !kept
    }

    /// Whether a record is a failed start or monitor whose parameters differ from the configured ones.
    pub(crate) fn failed_with_other_parameters(
        &self,
        resource: ResourceId,
        node: NodeIndex,
        record: &Record<'a>,
    ) -> bool {
        record.id.ends_with("_last_failure_0")
            && matches!(record.task, "start" | "monitor")
            && self.ran_with_other_parameters(resource, node, record)
    }

    /// Whether a failed connection must wait for its node to be fenced before it is retried, regardless of `reconnect_interval`.
    fn awaits_fencing_to_reconnect(&self, resource: ResourceId, record: &Record<'a>) -> bool {
        let known = self.rsc(resource);
        known.reconnects_later
            && self.properties.stonith
            && (record.task == "monitor" && record.interval_ms > 0)
            && known.connects.is_some_and(|node| !self.node(node).link.was_fenced)
    }

    /// Whether a primitive has reached its `migration-threshold` on a node.
    pub(crate) fn has_failed_too_often(&mut self, resource: ResourceId, node: NodeIndex) -> bool {
        let known = self.rsc(resource);
        if known.migration_threshold == 0 || known.failure_ignored {
            return false;
        }
        let count = self.fail_count_with_fillers(resource, node);
        count > 0 && count >= self.rsc(resource).migration_threshold
    }

    /// Bans resources from nodes where they reached `migration-threshold`. A fail count that is about to be cleared is ignored.
    pub(crate) fn apply_failure_bans(&mut self) {
        for node in self.node_indices() {
            if self.node(node).failures.is_empty() {
                continue;
            }
            for resource in self.resource_ids() {
                if self.rsc(resource).variant == Variant::Primitive
                    && !self.clears_failures(resource, node)
                    && self.has_failed_too_often(resource, node)
                {
                    let target =
                        self.clone_of(resource).filter(|_| !self.rsc(resource).unique).unwrap_or(resource);
                    self.ban(target, node, Cause::FailureThreshold);
                }
            }
        }
    }
}

/// Extracts the resource name from `RESOURCE#TASK_INTERVAL`, a failure attribute's name without its prefix.
fn failed(rest: &str) -> Option<&str> {
    let (name, operation) = rest.split_once('#')?;
    let (task, interval) = operation.rsplit_once('_')?;
    let numeric = !interval.is_empty() && interval.bytes().all(|byte| byte.is_ascii_digit());
    (!task.is_empty() && numeric).then_some(name)
}
