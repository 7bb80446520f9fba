//! An `lrm_rsc_op` of the status section: one operation that a node recorded.

use std::cmp::Ordering;

use hafen_cib::xml::Element;

use crate::score;

/// OCF exit codes of agents.
pub(crate) mod rc {
    pub(crate) const OK: i32 = 0;
    pub(crate) const INVALID_PARAM: i32 = 2;
    pub(crate) const UNIMPLEMENTED: i32 = 3;
    pub(crate) const INSUFFICIENT_PRIVILEGES: i32 = 4;
    pub(crate) const NOT_INSTALLED: i32 = 5;
    pub(crate) const NOT_CONFIGURED: i32 = 6;
    pub(crate) const NOT_RUNNING: i32 = 7;
    pub(crate) const PROMOTED: i32 = 8;
    pub(crate) const FAILED_PROMOTED: i32 = 9;
    pub(crate) const DEGRADED: i32 = 190;
    pub(crate) const DEGRADED_PROMOTED: i32 = 191;
    /// The result of an operation that has not ended.
    pub(crate) const UNKNOWN: i32 = 193;
}

/// The executor's status of an operation (`op-status`).
pub(crate) mod status {
    pub(crate) const PENDING: i32 = -1;
    pub(crate) const DONE: i32 = 0;
    pub(crate) const CANCELLED: i32 = 1;
    pub(crate) const NOT_SUPPORTED: i32 = 3;
    pub(crate) const ERROR: i32 = 4;
    /// The agent cannot work on this node.
    pub(crate) const ERROR_HARD: i32 = 5;
    /// The agent cannot work anywhere with this configuration.
    pub(crate) const ERROR_FATAL: i32 = 6;
    pub(crate) const NOT_INSTALLED: i32 = 7;
    /// There was no connection to the remote node.
    pub(crate) const NOT_CONNECTED: i32 = 8;
    pub(crate) const NO_FENCE_DEVICE: i32 = 10;
    pub(crate) const NO_SECRETS: i32 = 11;
}

/// A parsed `lrm_rsc_op`.
#[derive(Clone, Copy, Debug)]
pub struct Record<'a> {
    pub element: Element<'a>,
    pub(crate) id: &'a str,
    /// Name of the operation, such as `start`.
    pub task: &'a str,
    /// 0 for a non-recurring operation.
    pub interval_ms: u64,
    /// The agent's exit status.
    pub rc: i32,
    pub(crate) status: i32,
    /// The expected exit code from the transition key; -1 if there is none.
    pub(crate) expected: i32,
    /// The call ID; -1 while the operation is pending.
    pub(crate) call: i64,
    /// Time of the last change of the result, in seconds since 1970; -1 if not recorded.
    pub last_change: i64,
}

impl<'a> Record<'a> {
    /// Whether this is the record of a failed `migrate_to`, with no later one-time operation on its node. It must not expire,
    /// because nothing else says that the resource may be on both hosts.
    pub(crate) fn is_unrecovered_migration(&self) -> bool {
        let is_later = |other: Record<'_>| other.interval_ms == 0 && other.call > self.call;
        self.id.ends_with("_migrate_to_0")
            && self.rc != self.expected
            && self.status != status::PENDING
            && self.element.parent().is_some_and(|parent| !parent.children().map(Record::read).any(is_later))
    }

    pub(crate) fn read(element: Element<'a>) -> Record<'a> {
        let mut record = Record {
            element,
            id: "",
            task: "",
            interval_ms: 0,
            rc: rc::OK,
            status: status::DONE,
            expected: -1,
            call: -1,
            last_change: -1,
        };
        let small = |text: &str, default: i32| {
            score::leading_integer(text).and_then(|number| i32::try_from(number).ok()).unwrap_or(default)
        };
        for (name, value) in element.attributes() {
            match name {
                "id" => record.id = value,
                "operation" => record.task = value,
                // Unlike in the configuration, this is in milliseconds and has no unit.
                "interval" => {
                    let number = score::leading_integer(value).unwrap_or(0);
                    record.interval_ms = u64::try_from(number).unwrap_or(0);
                }
                "rc-code" => record.rc = small(value, -1),
                "op-status" => record.status = small(value, -2),
                "transition-key" => record.expected = expected_rc(value).unwrap_or(-1),
                "call-id" => record.call = score::leading_integer(value).unwrap_or(-1),
                "last-rc-change" => record.last_change = score::leading_integer(value).unwrap_or(-1),
                _ => {}
            }
        }
        record
    }

    #[must_use]
    pub fn is_probe(&self) -> bool {
        self.task == "monitor" && self.interval_ms == 0
    }

    /// Whether this is a probe that found that the agent cannot work on the node, which counts as "not running".
    pub(crate) fn probed_nothing(&self) -> bool {
        self.is_probe()
            && (matches!(self.rc, rc::NOT_INSTALLED | rc::INVALID_PARAM)
                || self.status == status::NOT_INSTALLED)
    }

    /// Whether both records have the same task and interval.
    pub(crate) fn same_operation(&self, other: &Record<'_>) -> bool {
        self.task == other.task && self.interval_ms == other.interval_ms
    }
}

/// Returns the operation key (`RESOURCE_TASK_INTERVAL`). Old histories have it in the ID.
pub fn key_of(operation: Element<'_>) -> &str {
    operation.attribute("operation_key").or(operation.attribute("id")).unwrap_or_default()
}

/// Extracts the expected exit code from a transition key (`ACTION:TRANSITION:RESULT:UUID`).
fn expected_rc(key: &str) -> Option<i32> {
    let mut parts = key.splitn(4, ':');
    let _action: i64 = parts.next()?.parse().ok()?;
    let _transition: i64 = parts.next()?.parse().ok()?;
    let expected = parts.next()?.parse().ok()?;
    parts.next().map(|_| expected)
}

/// Returns the transition number and the scheduler's UUID from an operation's `transition-magic`.
pub(super) fn transition_of(element: Element<'_>) -> Option<(i64, &str)> {
    let magic = element.attribute("transition-magic")?;
    let (_, key) = magic.split_once(';')?;
    let mut parts = key.splitn(4, ':');
    let _action: i64 = parts.next()?.parse().ok()?;
    let transition = parts.next()?.parse().ok()?;
    let _expected: i64 = parts.next()?.parse().ok()?;
    Some((transition, parts.next()?))
}

/// Compares two operations, older first. Returns `Equal` if the order cannot be determined. `same_node` states whether both ran
/// on the same node, and is ignored if both have `on_node`.
pub(crate) fn compare_age(left: &Record<'_>, right: &Record<'_>, same_node: bool) -> Ordering {
    let nodes = (left.element.attribute("on_node"), right.element.attribute("on_node"));
    let same_node = match nodes {
        (Some(left), Some(right)) => left.eq_ignore_ascii_case(right),
        _ => same_node,
    };
    if same_node && left.id == right.id || left.call == -1 && right.call == -1 {
        return Ordering::Equal;
    }
    if same_node && left.call != right.call && left.call >= 0 && right.call >= 0 {
        return left.call.cmp(&right.call);
    }
    if left.call >= 0 && right.call >= 0 {
        return if left.last_change < 0 || right.last_change < 0 {
            Ordering::Equal
        } else {
            left.last_change.cmp(&right.last_change)
        };
    }
    // One operation is pending, so compare their transitions. Number -1 marks a shutdown, which comes last.
    let (Some((left_number, left_uuid)), Some((right_number, right_uuid))) =
        (transition_of(left.element), transition_of(right.element))
    else {
        return Ordering::Equal;
    };
    if left_uuid != right_uuid || left_number == right_number {
        return if right.call == -1 { Ordering::Less } else { Ordering::Greater };
    }
    match (left_number, right_number) {
        (_, -1) => Ordering::Less,
        (-1, _) => Ordering::Greater,
        _ => left_number.cmp(&right_number),
    }
}

/// Returns a history's operations, oldest first. If the order of two is unknown, the later one in the CIB comes first.
pub fn sorted(history: Element<'_>) -> Vec<Record<'_>> {
    let mut records: Vec<Record<'_>> = history.children_named("lrm_rsc_op").map(Record::read).collect();
    records.reverse();
    if records.len() > 1 {
        merge_sort(&mut records);
    }
    records
}

/// Like [`sorted`], but operations of unknown order keep their order in the CIB, as `crm_mon` lists them.
pub fn sorted_as_listed(history: Element<'_>) -> Vec<Record<'_>> {
    let mut records: Vec<Record<'_>> = history.children_named("lrm_rsc_op").map(Record::read).collect();
    merge_sort(&mut records);
    records
}

/// Returns the indices of the last start and the last successful stop in a sorted history. Without a start, the last promote or
/// demote is used, or else the first successful monitor since a stop.
pub fn active_range(operations: &[Record<'_>]) -> (Option<usize>, Option<usize>) {
    let (mut start, mut stop, mut monitored, mut changed) = (None, None, None, None);
    for (at, operation) in operations.iter().enumerate() {
        match operation.task {
            "stop" if operation.status == status::DONE => stop = Some(at),
            "start" | "migrate_from" => start = Some(at),
            "monitor" if monitored <= stop => {
                if matches!(operation.rc, rc::OK | rc::PROMOTED) {
                    monitored = Some(at);
                }
            }
            "promote" | "demote" => changed = Some(at),
            _ => {}
        }
    }
    (start.or(changed).or(monitored), stop)
}

/// Merge sort with the smaller half first. The comparison is not a total order when transitions of several schedulers are mixed,
/// so the result depends on the algorithm, and the standard library's sort may panic.
fn merge_sort(records: &mut [Record<'_>]) {
    if records.len() < 2 {
        return;
    }
    let half = records.len() / 2;
    let (left, right) = records.split_at_mut(half);
    merge_sort(left);
    merge_sort(right);
    let (mut at, mut other) = (0, 0);
    let mut merged = Vec::with_capacity(left.len() + right.len());
    while at < left.len() && other < right.len() {
        if compare_age(&left[at], &right[other], true).is_gt() {
            merged.push(right[other]);
            other += 1;
        } else {
            merged.push(left[at]);
            at += 1;
        }
    }
    merged.extend_from_slice(&left[at..]);
    merged.extend_from_slice(&right[other..]);
    records.copy_from_slice(&merged);
}
