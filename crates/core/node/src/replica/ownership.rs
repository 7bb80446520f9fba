//! Builds the inputs of the ownership ledger from the replicated state and the configuration.
//!
//! Every member must reach the same verdict on an order. So this reads only replicated state and the order itself. The
//! coordinator writes the few facts that depend on quorum or on the plan into the order ([`Waiver`]).

use hafen_cib::views::{Resource, ResourceKind};
use hafen_ownership::{
    Claim, Claims, Holder, LedgerOperation, LostSites, OperationKind, Permit, Role, Rule, SiteState as Trust,
};
use hafen_protocol::HostId;
use hafen_protocol::message::Execute;
use hafen_protocol::remote::DisconnectedState;
use hafen_vm_config::{DEFINITION, DomainId};

use super::{HostRecord, HostState, RemoteState, Replica};

/// An order that the ledger has refused, with the hosts and remote nodes in its way.
pub(crate) type Refused = hafen_ownership::Refusal<Execute, HostId>;

/// The resource that the sites are checked for: that of the order, or the VM or container of a guest node.
#[derive(Clone, Copy)]
struct Subject<'a> {
    resource: &'a str,
    /// Whether it is probed everywhere, because no location constraint limits its `resource-discovery`.
    is_probed: bool,
    is_in_bundle: bool,
    order: &'a Execute,
}

/// A circumstance of a start or promote that only the coordinator knows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Waiver {
    /// There is no quorum, so lost hosts have not been fenced and may be healthy.
    NoQuorum,
    /// There is no quorum, and the plan stops or demotes the resource first. This partition thus owned it when it lost the
    /// others.
    Restart,
    /// The connection to a remote node waits for this resource, which therefore cannot be probed there.
    BeforeConnection,
    /// The lost hosts have not been fenced, but cannot have started anything since they were lost.
    LostAreKnown,
}

impl Waiver {
    /// The meta attribute of an order that carries the waiver.
    const META: &str = "hafen_waiver";

    fn name(self) -> &'static str {
        match self {
            Waiver::NoQuorum => "no-quorum",
            Waiver::Restart => "restart",
            Waiver::BeforeConnection => "before-connection",
            Waiver::LostAreKnown => "lost-are-known",
        }
    }

    pub(crate) fn write(self, order: &mut Execute) {
        order.meta.insert(Self::META.to_owned(), self.name().to_owned());
    }

    fn of(order: &Execute) -> Option<Waiver> {
        let name = order.meta.get(Self::META)?;
        [Waiver::NoQuorum, Waiver::Restart, Waiver::BeforeConnection, Waiver::LostAreKnown]
            .into_iter()
            .find(|one| one.name() == name)
    }
}

/// The host or remote node that an order is for.
pub(crate) fn site_of(order: &Execute) -> HostId {
    order.remote_node.as_deref().map_or(order.host, HostId::of_remote)
}

/// Strips the instance number: returns `web` for `web:1`.
fn base_name(resource: &str) -> &str {
    resource.split_once(':').map_or(resource, |(base, _)| base)
}

fn lineage(resource: Resource<'_>) -> impl Iterator<Item = Resource<'_>> {
    std::iter::successors(Some(resource), |inner| inner.parent())
}

/// The `promoted-max` of a clone or bundle.
pub(super) fn configured_promoted_max(top: Resource<'_>) -> usize {
    let meta = |name: &str| top.configured_meta(name, hafen_cib::views::NO_RULES);
    let in_bundle = |name: &str| top.element().children().find_map(|container| container.attribute(name));
    let configured = match top.kind() {
        ResourceKind::Bundle => in_bundle("promoted-max").or_else(|| in_bundle("masters")),
        _ => meta("promoted-max").or_else(|| meta("master-max")),
    };
    let limit = configured.and_then(hafen_scheduler::score::parse).and_then(|limit| limit.try_into().ok());
    limit.unwrap_or(1)
}

impl HostRecord {
    /// Whether a lost host was a member until the current view began.
    pub(crate) fn has_complete_claims(&self) -> bool {
        matches!(self.state(), HostState::Unclean { .. }) && !self.outdated
    }

    fn trust(&self) -> Trust {
        match *self.state() {
            HostState::Member | HostState::Joining => Trust::Known,
            HostState::DaemonLost if !self.outdated => Trust::Known,
            HostState::DaemonLost | HostState::Unclean { .. } | HostState::Unseen => Trust::Lost,
            HostState::Down { .. } => Trust::Off,
        }
    }
}

impl Replica {
    /// The hosts that may run anything, unless a waiver applies.
    pub(crate) fn lost_hosts(&self) -> impl Iterator<Item = &HostRecord> {
        self.hosts.values().filter(|record| record.trust() == Trust::Lost)
    }

    /// Checks an order against the claims of all hosts and remote nodes.
    pub(crate) fn admit(&self, order: Execute, rule: &Rule) -> Result<Permit<Execute>, Box<Refused>> {
        let (at, no_claims) = (site_of(&order), Claims::default());
        let mut sites = if rule.limit.is_some() { self.sites(&order, &no_claims) } else { Vec::new() };
        // A foreign copy must not keep the rightful one from migrating, or from being resumed.
        let is_new = rule.limit.is_some()
            && matches!(order.act(), Some(OperationKind::Start | OperationKind::Promote));
        let (hosts, foreign) = if is_new { self.foreign_claims(&order.resource) } else { Default::default() };
        for site in sites.iter_mut().filter(|site| site.id != at && hosts.contains(&site.id)) {
            site.claims = &foreign;
        }
        hafen_ownership::admit(order, at, rule, sites).map_err(Box::new)
    }

    /// The configuration's limits for an order.
    pub(crate) fn rule_for(&self, order: &Execute) -> Rule {
        let resource = self.cib().resource(base_name(&order.resource));
        let (limit, siblings) = match order.act() {
            None | Some(OperationKind::Check) => return Rule::UNLIMITED,
            // Of two connections to a remote node only the later one works.
            _ if order.is_of_connection() => return Rule::UNLIMITED,
            Some(OperationKind::Promote) => self.promotion_limit(order, resource),
            _ if self.runs_once(&order.resource) => (1, Vec::new()),
            _ => return Rule::UNLIMITED,
        };
        let requires = resource.and_then(|resource| resource.meta("requires"));
        let skips_fencing =
            !self.properties().fencing_enabled || matches!(requires, Some("nothing" | "quorum"));
        let lost = match Waiver::of(order) {
            Some(Waiver::Restart) => LostSites::AsLastKnown,
            Some(Waiver::NoQuorum) if skips_fencing => LostSites::AsLastKnown,
            _ if skips_fencing => LostSites::Ignored,
            Some(Waiver::LostAreKnown) if self.lost_hosts().all(HostRecord::has_complete_claims) => {
                LostSites::AsLastKnown
            }
            _ => LostSites::MayHaveAll,
        };
        Rule { limit: Some(limit), siblings, identity: self.identity_for(order), lost }
    }

    /// `promoted-max`, and the instances that share it if they have names of their own.
    fn promotion_limit(&self, order: &Execute, resource: Option<Resource<'_>>) -> (usize, Vec<String>) {
        let Some(top) = resource.and_then(|resource| lineage(resource).last()) else {
            return (1, Vec::new());
        };
        let base = base_name(&order.resource);
        let mut siblings = Vec::new();
        if base != order.resource {
            let names = self.node_entries().flat_map(|entry| entry.status.claims.raised());
            siblings.extend(names.filter(|name| base_name(name) == base).map(str::to_owned));
            siblings.sort_unstable();
            siblings.dedup();
        }
        (configured_promoted_max(top), siblings)
    }

    /// The UUID of the VM that an order is for: from its definition in the configuration, or as its site has reported it.
    pub(crate) fn identity_for(&self, order: &Execute) -> Option<String> {
        let packed = self.cib().resource(&order.resource).and_then(|resource| resource.meta(DEFINITION));
        match packed {
            Some(packed) => DomainId::unpack(packed)?.uuid,
            None => {
                self.node_entry(site_of(order))?.status.claims.identity(&order.resource).map(str::to_owned)
            }
        }
    }

    fn sites<'a>(&'a self, order: &Execute, no_claims: &'a Claims) -> Vec<Holder<'a, HostId>> {
        let properties = self.properties();
        let subject = self.subject(&order.resource, order);
        let Subject { is_probed, is_in_bundle, .. } = subject;
        let hosts = self.hosts.iter().map(|(&id, record)| {
            let is_assumed_off = *record.state() == HostState::Unseen && !properties.startup_fencing;
            // Without fencing, plans do not wait for the probes of a host whose daemon is away.
            let is_awaited = *record.state() == HostState::Member || properties.fencing_enabled;
            Holder {
                id,
                claims: &record.status.claims,
                state: if is_assumed_off { Trust::Off } else { record.trust() },
                is_probed: is_probed && properties.startup_probes && !is_in_bundle && is_awaited,
            }
        });
        let remotes = self.managed_remotes().into_iter();
        hosts.chain(remotes.filter_map(|name| self.remote_site(name, subject, no_claims))).collect()
    }

    fn subject<'a>(&self, name: &'a str, order: &'a Execute) -> Subject<'a> {
        let resource = self.cib().resource(base_name(name));
        let is_in_bundle =
            resource.is_some_and(|one| lineage(one).any(|outer| outer.kind() == ResourceKind::Bundle));
        Subject { resource: name, is_probed: self.is_probed_everywhere(name), is_in_bundle, order }
    }

    /// Whether the VM or container of a guest node runs nowhere, as far as `order` needs to know. A host keeps its claims across a
    /// restart of its daemon. Those of a remote node can be lost with the host that was connected to it, so it must have been probed.
    pub(crate) fn is_vm_off(&self, vm: &str, order: &Execute) -> bool {
        if self.may_be_active(vm) {
            return false;
        }
        let (subject, no_claims) = (self.subject(vm, order), Claims::default());
        let remotes = self.managed_remotes().into_iter().filter(|name| self.vm_of(name).is_none());
        let mut sites = remotes.filter_map(|name| self.remote_site(name, subject, &no_claims));
        !sites.any(|site| site.is_probed && site.claims.claim(vm, Role::Started) == Claim::Unknown)
    }

    /// A remote node or guest node. It acts only on a host's call, so its claims stay complete while it is out of reach.
    fn remote_site<'a>(
        &'a self,
        name: &str,
        Subject { resource, is_probed, is_in_bundle, order }: Subject<'_>,
        no_claims: &'a Claims,
    ) -> Option<Holder<'a, HostId>> {
        let (claims, is_connected) = match self.remote_state(name) {
            RemoteState::Empty(..) => return None,
            RemoteState::Connected(_, _, remote) => (&remote.status.claims, true),
            RemoteState::Unknown(last) => (last.map_or(no_claims, |last| &last.status.claims), false),
        };
        let vm = self.vm_of(name);
        let is_off = match vm {
            Some(vm) => self.is_vm_off(vm, order),
            None => !self.properties().fencing_enabled && self.connection_has_failed(name),
        };
        let inside = self.properties().remotes.get(name).and_then(|remote| remote.primitive.as_deref());
        let can_run_there = match inside {
            Some(primitive) => primitive == base_name(resource),
            None if is_in_bundle || self.last_container(name).is_some() => false,
            None => vm.is_none() || self.guest_in(resource).is_none(),
        };
        let is_awaited = match is_connected {
            true => is_probed,
            false => vm.is_some() || Waiver::of(order) != Some(Waiver::BeforeConnection),
        };
        let site = Holder {
            id: HostId::of_remote(name),
            claims,
            state: Trust::Known,
            is_probed: can_run_there && is_awaited,
        };
        (!is_off).then_some(site)
    }

    /// Whether any site may be running a resource.
    fn may_be_active(&self, resource: &str) -> bool {
        self.may_be_active_here(resource) || self.may_be_active_out_of_reach(resource)
    }

    /// Whether a lost host or a disconnected remote node has a claim for a resource, and has yet to be fenced.
    fn may_be_active_out_of_reach(&self, resource: &str) -> bool {
        let closed = self.closed.values().filter_map(|closed| match closed {
            DisconnectedState::Lost(last) => Some(&last.status),
            DisconnectedState::Empty { .. } => None,
        });
        let mut all = self.node_entries().map(|entry| entry.status).chain(closed);
        self.properties().fencing_enabled && all.any(|status| status.claims.may_run(resource))
    }

    /// Whether no location constraint limits the `resource-discovery` of a resource.
    fn is_probed_everywhere(&self, resource: &str) -> bool {
        let properties = self.properties();
        let Some(confined) = &properties.confined else { return false };
        let mut replicas = properties.replicas.iter();
        let replica =
            replicas.find(|one| one.container == resource || one.address.as_deref() == Some(resource));
        let id = replica.map_or(base_name(resource), |replica| &replica.bundle);
        self.cib()
            .resource(id)
            .and_then(|one| lineage(one).last())
            .is_none_or(|top| !confined.contains(top.id()))
    }

    /// Drops the claims for resources that are neither configured nor in a history. The cluster no longer manages them.
    /// Their UUIDs go too: no plan probes such a name again, so it would block its VM under a new name for ever.
    ///
    /// `forgotten` names the resource whose history was just deleted. `None` follows a change of the configuration.
    pub(crate) fn drop_abandoned_claims(&mut self, forgotten: Option<&str>) {
        let configuration = std::sync::Arc::clone(self.configuration());
        let is_configured = |name: &str| {
            let mut replicas = configuration.properties().replicas.iter();
            configuration.cib().resource(base_name(name)).is_some()
                || configuration.properties().remotes.contains_key(name)
                || replicas.any(|one| one.container == name || one.address.as_deref() == Some(name))
        };
        let prune = |status: &mut hafen_protocol::message::HostStatus| {
            let (resources, arriving) = (&status.resources, &status.arriving);
            let is_known = |name: &str| {
                resources.contains_key(name) || arriving.contains_key(name) || is_configured(name)
            };
            if forgotten.is_none_or(|name| !is_known(name)) || !status.claims.raised().all(is_known) {
                status.claims.retain(is_known);
            }
        };
        for record in self.hosts.values_mut() {
            prune(&mut record.status);
            record.status.remotes.values_mut().for_each(|remote| prune(&mut remote.status));
        }
    }
}
