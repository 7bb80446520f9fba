//! Alarms for resources that were found running on several hosts at once.
//!
//! A double run may have damaged data, even if it is over by the time an operator checks. So the alarm is reported until an
//! operator acknowledges it.

use std::collections::BTreeSet;

use hafen_api::{Alarm, ErrorCode, Reply};
use hafen_protocol::HostId;
use hafen_protocol::message::{Acknowledgement, Message, OperatorRequest};

use super::replicated::InOrder;
use crate::events;
use crate::node::Node;
use crate::node::clients::requests::ClusterRequest;

/// The wildcard for all resources or all hosts.
const ALL: &str = "*";

/// The hosts that the coordinator has asked to probe a resource again, because it may be running twice.
#[derive(Debug, Default)]
pub(crate) struct DoubleProbes(BTreeSet<(HostId, String)>);

impl Node {
    /// Checks for double runs in the status that the members of a new view have reported.
    pub(crate) fn check_for_doubles(&mut self, in_order: InOrder) {
        for alarm in self.replica.change(in_order).find_doubles() {
            self.report_alarm(&alarm, "reported by the hosts of the new view");
        }
    }

    /// Checks a resource for a double run after a result. `at` is the result's time in seconds since the Unix epoch.
    pub(super) fn check_for_double(&mut self, in_order: InOrder, host: HostId, resource: &str, at: u64) {
        if let Some(alarm) = self.replica.change(in_order).find_double_after_result(host, resource, at) {
            self.report_alarm(&alarm, "a probe or a monitor found it");
        }
    }

    /// Handles a resource that several hosts have a record of running: deletes their history of it, so that they probe it again.
    /// Returns whether plans must wait for that. A plan based on the old records would stop a healthy resource.
    pub(crate) fn step_possible_doubles(&mut self) -> bool {
        let possible_doubles: Vec<(HostId, String, bool)> = self
            .replica
            .possible_doubles()
            .map(|(host, resource, can)| (host, resource.to_owned(), can))
            .collect();
        // Drop resolved entries, so that a later suspicion probes the host again.
        let is_open = |asked: &(HostId, String)| {
            possible_doubles.iter().any(|(host, resource, _)| (host, resource) == (&asked.0, &asked.1))
        };
        self.duties.doubles.0.retain(is_open);
        for (host, resource, _) in possible_doubles.iter().filter(|(.., can)| *can) {
            let doubt = (*host, resource.clone());
            if self.duties.doubles.0.contains(&doubt) {
                continue;
            }
            let order = Message::Forget {
                host: *host,
                resource: resource.clone(),
                operation: None,
                transition_key: None,
            };
            if self.multicast(&order) {
                self.duties.doubles.0.insert(doubt);
            }
        }
        !possible_doubles.is_empty()
    }

    pub(crate) fn report_alarm(&mut self, alarm: &Alarm, how: &str) {
        let event = if alarm.promoted { events::promoted_too_often } else { events::runs_twice };
        self.log(event(&alarm.resource, &alarm.hosts_in_words(), how));
    }

    /// Returns the unacknowledged alarms.
    pub(crate) fn open_alarms(&self) -> Vec<Alarm> {
        self.replica.alarms.iter().filter(|alarm| alarm.acknowledged.is_none()).cloned().collect()
    }

    /// Handles an operator's request to acknowledge alarms or to clear fencing records.
    pub(crate) fn ask_to_acknowledge(
        &mut self,
        request: u64,
        alarms_of: Option<String>,
        fencings_of: Option<String>,
        origin: String,
    ) {
        let chosen = |wanted: &Option<String>, known: BTreeSet<String>| match wanted {
            None => Ok(BTreeSet::new()),
            Some(name) if name == ALL => Ok(known),
            Some(name) if known.contains(name) => Ok(BTreeSet::from([name.clone()])),
            Some(name) => Err((name.clone(), known)),
        };
        let open = self.open_alarms().into_iter().map(|alarm| alarm.resource).collect();
        let fenced =
            self.replica.fence_history.iter().map(|entry| entry.start.target_uname.clone()).collect();
        let alarms = match chosen(&alarms_of, open) {
            Ok(alarms) => alarms,
            Err((name, open)) => {
                let open: Vec<String> = open.into_iter().collect();
                let hint = match open.is_empty() {
                    true => "there is none at all".to_owned(),
                    false => format!("there are alarms for {}", open.join(", ")),
                };
                return self.refuse(
                    request,
                    ErrorCode::NotFound,
                    format!("there is no alarm for {name}"),
                    &hint,
                );
            }
        };
        if let Some(name) = alarms.iter().find(|name| self.replica.has_foreign_overlap(name)) {
            let (text, fix) = (
                format!("{name} still runs twice"),
                "stop the copy that `hafen status` names, and try again",
            );
            return self.refuse(request, ErrorCode::Busy, text, fix);
        }
        // A host without a fencing record has nothing to clear.
        let fencings = chosen(&fencings_of, fenced).unwrap_or_default();
        if alarms.is_empty() && fencings.is_empty() {
            return self.reply(request, Reply::Done { note: None });
        }
        let cause = format!("acknowledged by {origin}");
        let wall_ms = self.now.wall_ms;
        let acknowledged = Some(Box::new(Acknowledgement { alarms, fencings, origin, wall_ms }));
        self.broadcast_request(
            request,
            ClusterRequest::Operator(OperatorRequest::Replan { cause, acknowledged }),
        );
    }

    /// Applies an operator's acknowledgement on every member.
    pub(super) fn acknowledgement_delivered(&mut self, in_order: InOrder, what: &Acknowledgement) {
        self.replica.change(in_order).acknowledge(what);
        for resource in &what.alarms {
            self.log(events::alarm_acknowledged(resource, &what.origin));
        }
        for host in &what.fencings {
            self.log(events::fencings_forgotten(host, &what.origin));
        }
    }
}
