//! The gate between the coordinator's orders and this host's executor.
//!
//! Every order passes the ownership ledger when it is delivered, so all members record the same claims and refuse the same
//! orders. A refusal does not count as a failed start: nothing enters the history, and the next plan tries again.
//!
//! Corosync's delivery is agreed, not safe: a host can deliver an order that no other host ever sees. If it ran that start and
//! then lost its daemon, the others would consider the resource stopped there. So a start waits until all members have
//! acknowledged it. A migration also waits for its target, even if the others go on without that host's daemon: the target's record
//! may be the only one that is left when the source is lost.
//!
//! A member of a release without the ledger neither refuses nor acknowledges. While one is in the view, the coordinator checks
//! each order before it sends it.

use std::collections::{BTreeMap, VecDeque};

use hafen_operation_name::OperationName;
use hafen_ownership::{Admitted, Claim, LedgerOperation, Obstacle, OperationKind, Rule};
use hafen_protocol::handover::RecoveryStep;
use hafen_protocol::message::{Execute, Message, OperationResult, ResourceHistory};
use hafen_protocol::{CopyOnChange, HostId};
use hafen_scheduler::{ActionKind, Plan};

use crate::membership::{Membership, Phase};
use crate::node::Node;
use crate::node::state::replicated::InOrder;
use crate::replica::copies::promoted_since;
use crate::replica::{HostState, Refused, RemoteState, Replica, Waiver};
use crate::{claims, events, history};

/// The pause between two probes of a site (a host or remote node) whose claim blocks an order, in milliseconds.
const PROBE_PAUSE_MS: u64 = 30_000;
/// The status names at most this many refusals.
const REFUSALS_SHOWN: usize = 10;

/// Orders of the current view that wait for acknowledgements, and those that were refused.
#[derive(Debug, Default)]
pub(crate) struct Admission {
    /// This host's orders, with their positions in the view.
    waiting: VecDeque<(u64, Admitted<Execute>)>,
    /// The position up to which each member has acknowledged.
    received: BTreeMap<HostId, u64>,
    /// The position of the last order for another host that needs an acknowledgement.
    due: u64,
    /// The position in this member's last acknowledgement.
    sent: u64,
    /// The last refused order of each resource.
    refused: BTreeMap<String, Execute>,
    /// When the coordinator last probed a resource on a site for the ledger, on the monotonic clock.
    probed_at: BTreeMap<(HostId, String), u64>,
}

impl Admission {
    /// Whether an order of this host waits for acknowledgements.
    pub(super) fn holds(&self, order: &Execute) -> bool {
        self.waiting.iter().any(|(_, waiting)| waiting.transition_key == order.transition_key)
    }

    fn acknowledged_by(&self, host: HostId) -> u64 {
        self.received.get(&host).copied().unwrap_or(0)
    }

    /// Returns the position that this member has to acknowledge. Only one acknowledgement is in flight at a time, and the next one
    /// covers all orders that arrived meanwhile.
    fn next_acknowledgement(&self, me: HostId) -> Option<u64> {
        debug_assert!(self.sent <= self.due, "only delivered orders are acknowledged");
        (self.due > self.sent && self.acknowledged_by(me) == self.sent).then_some(self.due)
    }

    /// Returns this host's next order that all other members have acknowledged, and its target if it is a migration.
    fn pop_acknowledged(
        &mut self,
        me: HostId,
        membership: &Membership,
        replica: &Replica,
    ) -> Option<Admitted<Execute>> {
        let is_acknowledged = |(position, order): &(u64, Admitted<Execute>)| {
            let hosts = membership.present().into_iter().chain(replica.target_of(order));
            hosts.filter(|host| *host != me).all(|host| *position <= self.acknowledged_by(host))
        };
        let index = self.waiting.iter().position(is_acknowledged)?;
        self.waiting.remove(index).map(|(_, order)| order)
    }

    /// Clears the refusals once the cluster has settled, since no plan contains these orders.
    pub(crate) fn settled(&mut self) {
        self.refused.clear();
    }
}

impl Node {
    /// Whether all members of the view refuse and acknowledge orders.
    pub(crate) fn all_have_ledger(&self) -> bool {
        self.membership.hellos.values().all(|hello| hello.has_ledger)
    }

    /// Applies an order of the coordinator, unless the ledger refuses it.
    pub(crate) fn execute_delivered(&mut self, in_order: InOrder, position: u64, order: Execute) {
        let is_enforced = self.all_have_ledger() && !makes!(self, NoLedger);
        let rule = if is_enforced { self.replica.rule_for(&order) } else { Rule::UNLIMITED };
        let needs_acknowledgement = rule.limit.is_some()
            && matches!(
                order.act(),
                Some(OperationKind::Start | OperationKind::Promote | OperationKind::Send)
            );
        let permit = match self.replica.admit(order.clone(), &rule) {
            Ok(permit) => permit,
            Err(refused) => {
                let why = self.order_refused(&refused);
                self.planner.drivers().for_each(|driver| driver.given_up(&order.transition_key, why.clone()));
                return;
            }
        };
        self.vm_ordered(in_order, &order);
        let Some(record) = self.replica.change(in_order).hosts.get_mut(&order.host) else { return };
        // An order for an ended session with a remote node has no claims. The node rejects it, which gives the plan its result.
        let mut no_session = hafen_ownership::Claims::default();
        let claims = record.status.of_order(&order).map_or(&mut no_session, |status| &mut status.claims);
        let admitted = claims.grant(permit);
        if let Some(uuid) = rule.identity {
            claims.identify(&order.resource, uuid);
        }
        history::record_pending(&mut record.status, &order);
        self.expect_arrival(in_order, &order);
        self.replica.change(in_order).handover_ordered(&order);
        self.requests.unsettled(position);
        self.log_drain(&order);
        if rule.limit.is_some() {
            self.local.admission.refused.remove(&order.resource);
        }
        match (order.host == self.me().host, needs_acknowledgement) {
            (true, true) => self.local.admission.waiting.push_back((position, admitted)),
            (true, false) => self.begin(admitted),
            (false, true) => self.local.admission.due = position,
            (false, false) => {}
        }
    }

    /// Applies a result to the claims of its site.
    pub(crate) fn record_evidence(&mut self, in_order: InOrder, host: HostId, result: &OperationResult) {
        let order = &result.order;
        let is_found = order.act() == Some(OperationKind::Check)
            && order.task == OperationName::Monitor
            && result.rc != history::RC_NOT_RUNNING;
        let uuid = result.identity.clone().or_else(|| is_found.then(|| self.replica.identity_for(order))?);
        let Some(record) = self.replica.change(in_order).hosts.get_mut(&host) else { return };
        claims::apply_result(&mut record.status, result);
        if let Some((uuid, status)) = uuid.zip(record.status.of_order(order)) {
            status.claims.identify(&order.resource, uuid);
        }
    }

    fn begin(&mut self, order: Admitted<Execute>) {
        debug_assert_eq!(order.host, self.me().host, "a host runs only its own orders");
        self.log_execute(&order);
        self.run_here(order);
    }

    /// Notes that a member has acknowledged all orders up to a position.
    pub(crate) fn orders_received(&mut self, host: HostId, position: u64) {
        self.local.admission.received.insert(host, position);
    }

    /// Acknowledges other hosts' orders, and runs this host's that all members have acknowledged.
    pub(crate) fn step_admission(&mut self) {
        if self.membership.phase != Phase::Synchronised {
            return;
        }
        let me = self.me().host;
        if let Some(position) = self.local.admission.next_acknowledgement(me)
            && self.multicast(&Message::Received { position })
        {
            self.local.admission.sent = position;
        }
        while let Some(order) = self.local.admission.pop_acknowledged(me, &self.membership, &self.replica) {
            self.begin(order);
        }
    }

    /// Withdraws this host's orders that were not acknowledged before the view ended. Its next hello shows that they never began.
    pub(crate) fn withdraw_unacknowledged(&mut self) {
        let me = self.me().host;
        for (_, order) in std::mem::take(&mut self.local.admission).waiting {
            if let Some(status) = self.replica.own_status(me) {
                history::withdraw(status, &order);
            }
            self.local.mark_dirty();
            self.log(events::never_began(&order, &self.identity.uname));
        }
    }

    /// Adds a waiver to a start or promote: a fact for the ledger that only the coordinator knows.
    pub(crate) fn add_waiver(&self, order: &mut Execute, plan: &Plan) {
        if !matches!(order.act(), Some(OperationKind::Start | OperationKind::Promote)) {
            return;
        }
        let plans = |wanted: &dyn Fn(&str, &OperationName) -> bool| {
            plan.actions.iter().any(|action| {
                matches!(&action.kind, ActionKind::Resource { resource, task, .. } if wanted(&resource.id, task))
            })
        };
        let is_same = |id: &str| id == order.resource || id.split(':').next() == Some(&order.resource);
        let remotes = &self.replica.properties().remotes;
        if !self.may_hand_over() {
            let restarts =
                plans(&|id, task| is_same(id) && matches!(task, OperationName::Stop | OperationName::Demote));
            if restarts { Waiver::Restart } else { Waiver::NoQuorum }.write(order);
        } else if !remotes.is_empty()
            && plans(&|id, task| {
                *task == OperationName::Start && remotes.contains_key(id) && self.is_state_unknown(id)
            })
        {
            Waiver::BeforeConnection.write(order);
        } else if self.lost_hosts_are_known() {
            Waiver::LostAreKnown.write(order);
        }
    }

    /// Returns the reason why the ledger would refuse an order, and records the refusal. `None` if the order may be sent.
    pub(crate) fn check_before_sending(&mut self, order: &Execute) -> Option<String> {
        if let Some(why) = self.unknown_host_forbids(order) {
            return Some(why);
        }
        let refused = self.would_refuse(order).filter(|_| !makes!(self, NoLedger))?;
        Some(self.order_refused(&refused))
    }

    fn would_refuse(&self, order: &Execute) -> Option<Box<Refused>> {
        self.replica.admit(order.clone(), &self.replica.rule_for(order)).err()
    }

    /// Logs and records a refusal. Returns its reason.
    fn order_refused(&mut self, refused: &Refused) -> String {
        let (order, why) = (&refused.operation, self.refusal_reason(refused));
        let before = self.local.admission.refused.insert(order.resource.clone(), order.clone());
        // Without fencing, the VM of a broken migration may have been started elsewhere meanwhile. Its resume then has to wait.
        let may_wait = RecoveryStep::of(&order.task).is_some() && !self.fencing_enabled();
        let is_plan_wrong =
            !may_wait && refused.obstacles.iter().any(|obstacle| self.plan_knew_of(order, obstacle));
        if is_plan_wrong || before.is_none() {
            let site = order.remote_node.clone().unwrap_or_else(|| self.replica.uname(order.host));
            self.log(events::order_refused(order, &site, &why, is_plan_wrong));
        }
        if self.is_coordinator() {
            refused.obstacles.iter().for_each(|obstacle| self.probe_for_evidence(order, obstacle));
        }
        why
    }

    /// Whether the history shows the blocking copy on a member, so that no plan should have ordered another one.
    fn plan_knew_of(&self, order: &Execute, obstacle: &Obstacle<HostId>) -> bool {
        let site = self.replica.node_entry(obstacle.site).filter(|site| self.can_be_probed(site.id));
        let history = site.and_then(|site| site.status.resources.get(&obstacle.resource));
        let is_promote = order.act() == Some(OperationKind::Promote);
        let shows = |history: &CopyOnChange<ResourceHistory>| {
            if is_promote { promoted_since(history).is_some() } else { history::is_active(history) }
        };
        obstacle.claim == Some(Claim::Held) && history.is_some_and(shows)
    }

    fn can_be_probed(&self, site: HostId) -> bool {
        self.replica.node_entry(site).is_some_and(|site| {
            *site.state == HostState::Member
                && (site.id == site.host || !self.replica.connection_has_failed(site.name))
        })
    }

    /// Probes a site whose claim the history does not explain. No plan would probe it, and the order would be refused for ever.
    fn probe_for_evidence(&mut self, refused: &Execute, obstacle: &Obstacle<HostId>) {
        let Some(site) = self.replica.node_entry(obstacle.site).filter(|site| self.can_be_probed(site.id))
        else {
            return;
        };
        let resource = &refused.resource;
        let is_migrating = self
            .replica
            .broken_migrations()
            .any(|(_, one)| one.next.is_some() && one.failure.order.resource == *resource);
        let (key, now_ms) = ((site.id, resource.clone()), self.now.monotonic_ms);
        let is_recent =
            self.local.admission.probed_at.get(&key).is_some_and(|at| now_ms < at + PROBE_PAUSE_MS);
        if obstacle.resource != *resource || site.status.claims.is_busy(resource) || is_migrating || is_recent
        {
            return;
        }
        let mut probe = Execute { host: site.host, remote_node: None, ..refused.clone() };
        probe.meta.retain(|name, _| name.starts_with("clone") || name == "globally_unique");
        if let RemoteState::Connected(_, _, remote) = self.replica.remote_state(site.name) {
            probe.remote_node = Some(site.name.to_owned());
            remote.link.clone().write(&mut probe);
        }
        self.local.admission.probed_at.insert(key, now_ms);
        self.order_outside_plan(probe, &OperationName::Monitor, history::RC_NOT_RUNNING);
    }

    fn refusal_reason(&self, refused: &Refused) -> String {
        let is_promote = refused.operation.act() == Some(OperationKind::Promote);
        let reason = |Obstacle { site, resource, claim }: &Obstacle<HostId>| {
            let name = self.replica.uname(*site);
            match claim {
                None => format!("{name} was out of reach and may run anything"),
                Some(Claim::Unknown) => format!("{resource} has not been probed on {name}"),
                Some(Claim::Incoming) => format!("{resource} may have migrated to {name}"),
                Some(_) if *resource != refused.operation.resource && !is_promote => {
                    format!("the same VM may be running on {name} as {resource}")
                }
                Some(_) if is_promote => format!("{resource} may be promoted on {name}"),
                Some(_) => format!("{resource} may be running on {name}"),
            }
        };
        refused.obstacles.iter().map(reason).collect::<Vec<_>>().join(", and ")
    }

    /// The resources whose last order the ledger would refuse again, with the reasons.
    pub(crate) fn refused_resources(&self) -> impl Iterator<Item = (&str, String)> {
        let refused = self.local.admission.refused.iter();
        refused
            .filter_map(|(id, order)| Some((id.as_str(), self.refusal_reason(&*self.would_refuse(order)?))))
    }

    /// The status lines for orders that the ledger has refused and would refuse again.
    pub(crate) fn refusal_lines(&self) -> Vec<String> {
        let line = |refused: Box<Refused>| {
            let Execute { task, resource, .. } = &refused.operation;
            let obstacle = refused.obstacles.first()?;
            let site = self.replica.uname(obstacle.site);
            let state = self.replica.hosts.get(&obstacle.site).map(|record| record.state());
            let next = match state {
                _ if self.can_be_probed(obstacle.site) => {
                    let resource = &obstacle.resource;
                    format!(
                        "Check {resource} and its agent on {site}, then run `hafen crm resource refresh {resource}`"
                    )
                }
                Some(HostState::DaemonLost) => format!("Start hafen on {site}"),
                _ => format!("It waits until {site} is back or fenced"),
            };
            Some(format!(
                "the {task} of {resource} is refused because {}. {next}",
                self.refusal_reason(&refused)
            ))
        };
        let refused = self.local.admission.refused.values().filter_map(|order| self.would_refuse(order));
        refused.filter_map(line).take(REFUSALS_SHOWN).collect()
    }

    /// Returns the sites that may run a resource according to the ledger, but whose history has no result: it was erased, or the
    /// probe failed.
    pub(crate) fn unconfirmed_sites(&self, resource: &str) -> Vec<&str> {
        let sites = self.replica.node_entries().filter(|site| site.status.claims.may_run(resource));
        let unconfirmed = sites.filter(|site| {
            let mut records =
                site.status.resources.get(resource).into_iter().flat_map(|one| one.operations.values());
            !records
                .any(|record| record.rc == history::RC_NOT_RUNNING || record.task != OperationName::Monitor)
        });
        unconfirmed.map(|site| site.name).collect()
    }

    /// Returns the reason not to stop a healthy resource for a move, if there is one: a host that will not be fenced may run
    /// anything, so the ledger would refuse the start.
    pub(crate) fn would_strand(&self, stop: &Execute, plan: &Plan) -> Option<String> {
        let mut records = self.replica.hosts.values();
        let lost = records.find(|record| *record.state() == HostState::DaemonLost && record.outdated);
        let away = lost.map(|record| record.uname.as_str()).or_else(|| self.doubted_host());
        let away = away.or_else(|| Some(self.unknown_host()?.1))?;
        let status = self.replica.node_entry(crate::replica::site_of(stop))?.status;
        let has_failed =
            status.resources.get(&stop.resource).is_some_and(|one| history::reported_failure(one).is_some());
        let is_healthy =
            status.claims.may_run(&stop.resource) && !has_failed && self.drain_age_ms(stop.host).is_none();
        let starts = |kind: &ActionKind| matches!(kind, ActionKind::Resource { resource, task, .. } if *task == OperationName::Start && resource.id == stop.resource);
        let is_move = stop.task == OperationName::Stop
            && self.quorate()
            && plan.actions.iter().any(|action| starts(&action.kind));
        let is_checked = self.fencing_enabled() && self.replica.runs_once(&stop.resource);
        (is_move && is_healthy && is_checked).then(|| {
            format!("{} stays, since it could not start again until hafen runs on {away}", stop.resource)
        })
    }
}
