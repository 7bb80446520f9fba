//! Pure: the daemon's decisions between its node and its executor. `hafen-daemon` does the I/O, and the simulation runs this code
//! too.
//!
//! [`Dispatcher`] passes the node's orders on and brings the results back. It takes a fencing through its steps, checks the fence
//! devices, and reports whether the watchdog may be fed. A result is acknowledged to the executor only when the node asks for
//! that, so a restart of the daemon does not lose it.

mod agents;
mod convert;
mod fences;
mod fencing;
mod link;

use std::collections::{BTreeMap, VecDeque};

use hafen_api::lease::Order;
use hafen_api::{EventKind, FailuresOf, FenceCheck, Request};
use hafen_executor_core::watchdog::ReportLifetime;
use hafen_executor_core::wire;
use hafen_node::{Input, Node};
use hafen_protocol::Now;
use hafen_protocol::message::Execute;

pub use convert::{to_operation, to_order, to_result};
pub use link::{LinkEvent, Session};

/// Interval of the daemon's reports to the executor, which also serve as its heartbeat.
const REPORT_INTERVAL_MS: u64 = 5_000;
/// The least number of reports within the lifetime of one.
const REPORTS_PER_LIFETIME: u64 = 4;
/// The pause before an operation that the executor refused is sent again.
const REFUSED_PAUSE_MS: u64 = 1_000;
/// The dispatcher's own requests to the node are numbered from here, far above those of clients.
const FIRST_REQUEST: u64 = 1 << 62;

/// An output of the dispatcher for the daemon.
#[derive(Debug)]
pub enum Output {
    /// Pass this input to the node.
    Node(Input),
    /// Add to the event log.
    Event {
        kind: EventKind,
        /// The resource or host.
        subject: String,
        text: String,
        cause: String,
    },
    /// The checks of fence devices that [`Dispatcher::drill`] began for this request have ended.
    Drilled(u64, Vec<FenceCheck>),
}

#[derive(Debug, Clone, Copy)]
struct WatchdogReport {
    allow: bool,
    timeout_ms: u64,
    limit_ms: Option<u64>,
    lifetime: Option<ReportLifetime>,
}

/// The state between one daemon and its executor. After each call, take [`Self::poll_output`] and [`Self::poll_request`].
#[derive(Debug)]
pub struct Dispatcher {
    host: String,
    now: Now,
    connection: Option<u64>,
    requests: VecDeque<wire::ExecutorRequest>,
    outputs: VecDeque<Output>,
    /// The watchdog's part of the [`wire::ExecutorRequest::Report`]. Until the node has decided, the previous daemon's report
    /// stays in effect.
    report: Option<WatchdogReport>,
    /// The node's order for the lease.
    lease: Option<Box<Order>>,
    /// That order as it was last sent, with the requests of the fencings.
    lease_sent: Option<Box<Order>>,
    report_due_ms: u64,
    /// Orders that were sent to the executor, by transition key. They are kept in case it refuses them.
    ordered: BTreeMap<String, Execute>,
    /// Refused orders, each with the time of its retry.
    refused: Vec<(u64, Execute)>,
    /// Sequence numbers of the results that the executor still keeps.
    unacknowledged: Vec<u64>,
    last_request: u64,
    agents: agents::Agents,
    fences: fences::Fences,
}

impl Dispatcher {
    /// A dispatcher that is not connected yet.
    pub fn new(host: String, now: Now) -> Self {
        Self {
            host,
            now,
            connection: None,
            requests: VecDeque::new(),
            outputs: VecDeque::new(),
            report: None,
            lease: None,
            lease_sent: None,
            report_due_ms: now.monotonic_ms,
            ordered: BTreeMap::new(),
            refused: Vec::new(),
            unacknowledged: Vec::new(),
            last_request: FIRST_REQUEST,
            agents: agents::Agents::default(),
            fences: fences::Fences::default(),
        }
    }

    /// Whether there is an executor to run agents.
    pub fn is_connected(&self) -> bool {
        self.connection.is_some()
    }

    pub fn poll_output(&mut self) -> Option<Output> {
        self.outputs.pop_front()
    }

    /// Returns the next request for the executor, with the id of its connection.
    pub fn poll_request(&mut self) -> Option<(u64, wire::ExecutorRequest)> {
        self.connection.zip(self.requests.pop_front())
    }

    /// Whether [`Self::poll_request`] has one.
    pub fn has_requests(&self) -> bool {
        !self.requests.is_empty()
    }

    /// When to call [`Self::handle_timeout`], on the monotonic clock.
    pub fn poll_timeout(&self, node: &Node) -> u64 {
        let refused = self.refused.iter().map(|(due_ms, _)| *due_ms);
        refused.chain(self.fences_due_ms(node)).fold(self.report_due_ms, u64::min)
    }

    /// Sends the periodic report, continues waiting fencings, and retries refused orders.
    pub fn handle_timeout(&mut self, node: &Node, now: Now) {
        self.now = now;
        if now.monotonic_ms >= self.report_due_ms {
            self.report_due_ms = now.monotonic_ms + self.report_interval_ms();
            self.send_report();
        }
        self.fences_timeout(node);
        self.update_lease();
        let due: Vec<_> = self.refused.extract_if(.., |(due_ms, _)| *due_ms <= now.monotonic_ms).collect();
        due.into_iter().for_each(|(_, order)| self.execute(order));
    }

    /// Carries out an output of the node, or returns it if it does not concern the executor.
    pub fn handle_output(&mut self, now: Now, output: hafen_node::Output) -> Option<hafen_node::Output> {
        use hafen_node::Output::{AcknowledgeResults, Cancel, Fence, Lease, Run, Watchdog};
        self.now = now;
        match output {
            Run(order) => self.execute(order.into_inner()),
            Cancel { resource, task, interval_ms } => {
                let goes_on = |order: &Execute| {
                    (order.interval_ms, &order.task) != (interval_ms, &task)
                        || order.executor_name() != resource
                };
                self.ordered.retain(|_, order| goes_on(order));
                self.refused.retain(|(_, order)| goes_on(order));
                self.send(wire::ExecutorRequest::CancelRecurring { resource, task, interval_ms });
            }
            AcknowledgeResults { through } => {
                let done: Vec<u64> = self.unacknowledged.extract_if(.., |one| *one <= through).collect();
                done.into_iter()
                    .for_each(|sequence| self.send(wire::ExecutorRequest::Acknowledge { sequence }));
            }
            Fence(start) => self.fence(*start),
            Watchdog { feed, timeout_ms, limit_ms, restart_ms, drained_restart_ms } => {
                let lifetime = (timeout_ms > 0).then_some(ReportLifetime { restart_ms, drained_restart_ms });
                self.set_report(WatchdogReport {
                    allow: feed,
                    timeout_ms,
                    limit_ms: Some(limit_ms),
                    lifetime,
                });
            }
            Lease(order) => {
                self.lease = Some(order);
                self.update_lease();
            }
            other => return Some(other),
        }
        None
    }

    /// Handles an event of the connection to the executor.
    pub fn handle_link(&mut self, node: &Node, now: Now, event: LinkEvent) {
        self.now = now;
        match event {
            LinkEvent::Connected { connection, accepted, mut results, abandoned, recovered } => {
                self.connection = Some(connection);
                abandoned
                    .into_iter()
                    .for_each(|sequence| self.send(wire::ExecutorRequest::Acknowledge { sequence }));
                self.unacknowledged = results.iter().map(|result| result.sequence).collect();
                self.ordered =
                    accepted.iter().map(|order| (order.transition_key.clone(), order.clone())).collect();
                self.refused.clear();
                results.iter_mut().for_each(|result| self.agents.complete(result));
                self.feed(Input::ExecutorConnected { accepted, results, recovered });
                self.send_report();
            }
            LinkEvent::Lost { reason } => {
                self.connection = None;
                self.requests.clear();
                self.agents.forget_waiting();
                self.event(EventKind::Executor, "", "the executor is lost".to_owned(), &reason);
                self.feed(Input::ExecutorLost);
                self.fences_lost_executor();
            }
            LinkEvent::Ended(result) => {
                if result.order.interval_ms == 0 {
                    self.ordered.remove(&result.order.transition_key);
                }
                self.unacknowledged.push(result.sequence);
                self.hold_until_agent_known(*result);
            }
            LinkEvent::FenceEnded(result) => self.fence_step_ended(&result),
            LinkEvent::Described { request_id, metadata } => {
                if !self.resource_agent_described(request_id, &metadata) {
                    self.agent_described(request_id, &metadata);
                }
            }
            LinkEvent::Lease(report) => {
                report.iter().for_each(|report| self.lease_judged(&report.verdicts));
                self.feed(Input::Lease(report));
                self.update_lease();
            }
            LinkEvent::Starts { refused } => self.starts_reported(node, refused),
            LinkEvent::Refused { id, transition_key, reason } => {
                self.event(
                    EventKind::Refused,
                    &id,
                    "the executor did not accept an operation".to_owned(),
                    &reason,
                );
                let again = self.ordered.remove(&transition_key);
                self.refused.extend(again.map(|order| (now.monotonic_ms + REFUSED_PAUSE_MS, order)));
                self.fence_step_refused(&id, &reason);
            }
        }
    }

    /// Has a resource's recurring monitor run now. If the request is lost, the monitor still runs at its usual time.
    pub fn monitor_now(&mut self, resource: String) {
        self.send(wire::ExecutorRequest::MonitorNow { resource });
    }

    /// Disarms the watchdog and gives up the lease when the daemon exits, if no other host relies on them any more. Returns whether
    /// it requested either.
    pub fn release_watchdog(&mut self, node: &Node) -> bool {
        let leave = self.lease.as_mut().and_then(|order| {
            order.leave = node.lease_leave();
            order.leave
        });
        let disarms = self.report.is_some_and(|report| report.timeout_ms > 0) && node.may_disarm_watchdog();
        if disarms {
            self.set_report(WatchdogReport { allow: true, timeout_ms: 0, limit_ms: None, lifetime: None });
        }
        self.update_lease();
        disarms || leave.is_some()
    }

    fn set_report(&mut self, report: WatchdogReport) {
        self.report = Some(report);
        self.report_due_ms = self.report_due_ms.min(self.now.monotonic_ms + self.report_interval_ms());
        self.send_report();
    }

    fn report_interval_ms(&self) -> u64 {
        let lifetime = self.report.and_then(|report| report.lifetime);
        lifetime
            .map_or(REPORT_INTERVAL_MS, |one| REPORT_INTERVAL_MS.min(one.restart_ms / REPORTS_PER_LIFETIME))
    }

    /// Sends the order for the lease, if it has changed. It includes the fencings that wait for the lease.
    fn update_lease(&mut self) {
        let mut order = self.lease.clone();
        if let Some(order) = order.as_mut() {
            order.proofs.extend(self.proof_requests());
            order.proofs.retain(|_, _| order.leave.is_none());
        }
        if order != self.lease_sent {
            self.lease_sent = order;
            self.send_report();
        }
    }

    /// Queues the report ahead of all other requests, and drops an older one from the queue.
    fn send_report(&mut self) {
        if let Some(report) = self.report.filter(|_| self.is_connected()) {
            self.requests.retain(|request| !matches!(request, wire::ExecutorRequest::Report { .. }));
            self.requests.push_front(wire::ExecutorRequest::Report {
                allow_watchdog: report.allow,
                watchdog_timeout_ms: Some(report.timeout_ms),
                watchdog_limit_ms: report.limit_ms,
                lifetime: report.lifetime,
                knows_lease: true,
                lease: self.lease_sent.clone(),
            });
        }
    }

    /// Queues a request, or drops it without a connection. The node repeats its orders when the executor is back.
    fn send(&mut self, request: wire::ExecutorRequest) {
        if self.is_connected() {
            self.requests.push_back(request);
        }
    }

    fn feed(&mut self, input: Input) {
        self.outputs.push_back(Output::Node(input));
    }

    fn event(&mut self, kind: EventKind, subject: &str, text: String, cause: &str) {
        self.outputs.push_back(Output::Event {
            kind,
            subject: subject.to_owned(),
            text,
            cause: cause.to_owned(),
        });
    }

    fn next_request(&mut self) -> u64 {
        self.last_request += 1;
        self.last_request
    }

    fn execute(&mut self, order: Execute) {
        if !self.is_connected() {
            return;
        }
        match to_operation(&order) {
            Ok(operation) => {
                self.ordered.insert(order.transition_key.clone(), order);
                self.send(wire::ExecutorRequest::Execute(operation));
            }
            Err(detail) => {
                self.event(
                    EventKind::Refused,
                    &order.resource,
                    format!("{} cannot be run: {detail}", order.operation_key),
                    "",
                );
            }
        }
    }

    /// Passes on whether starts are refused. Once they are allowed again, clears the failures that the refusal caused.
    fn starts_reported(&mut self, node: &Node, refused: Option<String>) {
        let over = if refused.is_none() { node.resources_refused_here() } else { Vec::new() };
        self.feed(Input::Starts { refused });
        for resource in over {
            let (request, host) = (self.next_request(), Some(self.host.clone()));
            let body = Request::Cleanup { resource, host, failures: Some(FailuresOf::All) };
            self.feed(Input::Client { request, body });
        }
    }
}
