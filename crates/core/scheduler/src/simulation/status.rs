//! Writing results into a CIB's status, in place.

use std::collections::BTreeMap;

use hafen_cib::{Cib, Document, Element, NodeId};

use crate::actions::parameters_digest;
use crate::input::nvpairs::Values;
use crate::plan::Attributes;

/// Value of `crm-debug-origin`.
const ORIGIN: &str = "crm_simulate";
/// Placeholder number and UUID for the transition keys of simulated operations.
const TRANSITION: i64 = -1;
const DRIVER: &str = "xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx";
/// ID of the default set of cluster options.
const BOOTSTRAP_OPTIONS: &str = "cib-bootstrap-options";

/// A resource as its history names it.
#[derive(Clone, Copy, Debug)]
pub struct Agent<'a> {
    /// The name under which there may be a history already.
    pub name: &'a str,
    /// The name for a new history.
    pub new_name: &'a str,
    pub class: &'a str,
    pub provider: Option<&'a str>,
    pub type_: &'a str,
}

/// The result of a simulated operation.
#[derive(Clone, Debug)]
pub struct OperationResult<'a> {
    pub task: &'a str,
    /// Milliseconds; 0 for an operation that runs once.
    pub interval_ms: u64,
    /// The agent's exit status.
    pub rc: i32,
    /// The result that counts as success.
    pub target_rc: i32,
    /// The `exit-reason` to record on failure.
    pub reason: &'a str,
    /// For a notification: `pre` or `post`, and the operation.
    pub notification: Option<(&'a str, &'a str)>,
    /// For a migration: the source and the target.
    pub migration: Option<(&'a str, &'a str)>,
    /// The parameters that the agent was given, as far as they are known.
    pub parameters: Option<&'a Attributes>,
}

impl OperationResult<'_> {
    fn failed(&self) -> bool {
        self.rc != self.target_rc
    }
}

/// A host's `node_state`, with an index of its resources' histories.
struct Host {
    state: NodeId,
    /// Built on first use.
    resources: Option<BTreeMap<String, NodeId>>,
}

/// The CIB whose status is written, with an index.
pub struct StatusWriter<'a> {
    cib: &'a mut Cib,
    /// By name.
    hosts: BTreeMap<String, Host>,
    now: u64,
}

/// Error message for a host that does not exist.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnknownHost(pub String);

impl<'a> StatusWriter<'a> {
    /// `now` is the simulated time, in seconds since 1970.
    #[must_use]
    pub fn new(cib: &'a mut Cib, now: u64) -> StatusWriter<'a> {
        StatusWriter { cib, hosts: BTreeMap::new(), now }
    }

    pub fn cib(&mut self) -> &mut Cib {
        self.cib
    }

    fn document(&mut self) -> &mut Document {
        self.cib.document_mut()
    }

    /// Returns the ID of the configured node with this name.
    fn configured_id(&self, name: &str) -> Option<String> {
        let named = |element: &Element<'_>| element.attribute("uname") == Some(name);
        let mut nodes = self.cib.nodes().into_iter().flat_map(|nodes| nodes.children_named("node"));
        Some(nodes.find(named)?.id()?.to_owned())
    }

    /// Returns a host's `node_state`, creating it if needed. `id` is the host's ID, if known.
    ///
    /// # Errors
    ///
    /// There is no such host.
    pub fn host(&mut self, name: &str, id: Option<&str>) -> Result<NodeId, UnknownHost> {
        if let Some(host) = self.hosts.get(name) {
            return Ok(host.state);
        }
        let named = |element: &Element<'_>| element.attribute("uname") == Some(name);
        let found = self.cib.node_states().find(named).map(Element::node);
        let state = match found {
            Some(state) => state,
            None => {
                let id = id
                    .map(str::to_owned)
                    .or_else(|| self.configured_id(name))
                    .ok_or_else(|| UnknownHost(format!("There is no node {name}")))?;
                self.host_by_id(name, &id)
            }
        };
        self.hosts.insert(name.to_owned(), Host { state, resources: None });
        Ok(state)
    }

    fn host_by_id(&mut self, name: &str, id: &str) -> NodeId {
        let found = self.cib.node_states().find(|state| state.id() == Some(id)).map(Element::node);
        let state = found.unwrap_or_else(|| {
            let status = self.cib.status_or_new();
            let state = self.document().append_element(status, "node_state");
            self.document().set_attribute(state, "id", id);
            self.cib.bump_num_updates();
            state
        });
        self.document().set_attribute(state, "uname", name);
        state
    }

    /// Adds a host to the configuration if it is missing, with its name as its ID.
    pub fn configure_host(&mut self, name: &str) {
        if self.configured_id(name).is_some() {
            return;
        }
        let nodes = self.cib.section_or_new("nodes");
        let node = self.document().append_element(nodes, "node");
        self.document().set_attribute(node, "id", name);
        self.document().set_attribute(node, "uname", name);
        self.cib.bump_epoch();
    }

    /// Sets the membership attributes of a `node_state`.
    pub fn set_membership(&mut self, state: NodeId, values: &[(&str, &str)], origin: &str) {
        for (name, value) in values {
            self.document().set_attribute(state, name, value);
        }
        self.document().set_attribute(state, "crm-debug-origin", origin);
        self.cib.bump_num_updates();
    }

    /// Marks a fenced host as down, and clears its history and transient attributes.
    ///
    /// # Errors
    ///
    /// There is no such host.
    pub fn fenced(&mut self, name: &str, id: Option<&str>) -> Result<(), UnknownHost> {
        let state = self.host(name, id)?;
        let down = [("in_ccm", "false"), ("crmd", "offline"), ("join", "down"), ("expected", "down")];
        self.set_membership(state, &down, "simulate_fencing_action");
        self.forget(state);
        Ok(())
    }

    /// Clears a host's history and transient attributes.
    pub fn forget(&mut self, state: NodeId) {
        for kind in ["lrm", "transient_attributes"] {
            let old: Vec<NodeId> =
                self.document().element(state).children_named(kind).map(Element::node).collect();
            let any = !old.is_empty();
            for old in old {
                self.document().remove(old);
            }
            if any {
                self.cib.bump_num_updates();
            }
        }
        // Two host names can refer to the same `node_state` if they share an ID.
        for host in self.hosts.values_mut().filter(|host| host.state == state) {
            host.resources = None;
        }
    }

    /// Returns a resource's `lrm_resource` on a host, creating it if needed.
    pub fn history(&mut self, host: &str, state: NodeId, agent: Agent<'_>) -> NodeId {
        if self.hosts.get(host).is_none_or(|host| host.resources.is_none()) {
            let resources = self.index_histories(state);
            self.hosts.insert(host.to_owned(), Host { state, resources: Some(resources) });
        }
        let known = self.hosts.get(host).and_then(|host| host.resources.as_ref());
        let found = known.and_then(|known| known.get(agent.name).or_else(|| known.get(agent.new_name)));
        if let Some(found) = found {
            return *found;
        }
        let holder = self.histories_holder(state);
        let history = self.document().append_element(holder, "lrm_resource");
        self.document().set_attribute(history, "id", agent.new_name);
        self.document().set_attribute(history, "class", agent.class);
        if let Some(provider) = agent.provider {
            self.document().set_attribute(history, "provider", provider);
        }
        self.document().set_attribute(history, "type", agent.type_);
        if let Some(known) = self.hosts.get_mut(host).and_then(|host| host.resources.as_mut()) {
            known.insert(agent.new_name.to_owned(), history);
        }
        history
    }

    fn index_histories(&mut self, state: NodeId) -> BTreeMap<String, NodeId> {
        let holders = self.document().element(state).children_named("lrm");
        let holders = holders.flat_map(|lrm| lrm.children_named("lrm_resources"));
        let mut index = BTreeMap::new();
        for history in holders.flat_map(|holder| holder.children_named("lrm_resource")) {
            if let Some(id) = history.id() {
                index.entry(id.to_owned()).or_insert(history.node());
            }
        }
        index
    }

    /// Returns a host's `lrm_resources`, creating it if needed.
    fn histories_holder(&mut self, state: NodeId) -> NodeId {
        let element = self.document().element(state);
        let id = element.id().unwrap_or_default().to_owned();
        let lrm = element.child("lrm");
        let holder = lrm.and_then(|lrm| lrm.child("lrm_resources")).map(Element::node);
        let lrm = lrm.map(Element::node);
        if let Some(holder) = holder {
            return holder;
        }
        let lrm = lrm.unwrap_or_else(|| {
            let lrm = self.document().append_element(state, "lrm");
            self.document().set_attribute(lrm, "id", &id);
            lrm
        });
        self.document().append_element(lrm, "lrm_resources")
    }

    /// Writes an operation's result into a history.
    pub fn record(&mut self, host: &str, history: NodeId, name: &str, outcome: &OperationResult<'_>) {
        let element = self.document().element(history);
        let calls =
            element.children_named("lrm_rsc_op").filter_map(|op| op.attribute("call-id")?.parse().ok());
        let call = calls.fold(0_i64, i64::max).saturating_add(1);
        for id in entries(name, outcome) {
            let element = self.document().element(history);
            let found = element.children_named("lrm_rsc_op").find(|op| op.id() == Some(id.as_str()));
            let entry = match found.map(Element::node) {
                Some(entry) => entry,
                None => {
                    let entry = self.document().append_element(history, "lrm_rsc_op");
                    self.document().set_attribute(entry, "id", &id);
                    entry
                }
            };
            self.write(entry, host, name, call, outcome);
        }
    }

    fn write(&mut self, entry: NodeId, host: &str, name: &str, call: i64, outcome: &OperationResult<'_>) {
        let now = self.now.to_string();
        let task = recorded_task(outcome);
        let transition = format!("{call}:{TRANSITION}:{}:{DRIVER}", outcome.target_rc);
        let magic = format!("0:{};{transition}", outcome.rc);
        let (call, rc, interval) =
            (call.to_string(), outcome.rc.to_string(), outcome.interval_ms.to_string());
        let key = format!("{name}_{task}_{interval}");
        let reason = if outcome.failed() { outcome.reason } else { "" };
        let document = self.document();
        for (name, value) in [
            ("operation_key", key.as_str()),
            ("operation", task),
            ("crm-debug-origin", ORIGIN),
            ("crm_feature_set", hafen_cib::FEATURE_SET),
            ("transition-key", &transition),
            ("transition-magic", &magic),
            ("exit-reason", reason),
            ("on_node", host),
            ("call-id", &call),
            ("rc-code", &rc),
            ("op-status", "0"),
            ("interval", &interval),
            ("last-rc-change", &now),
            ("exec-time", "0"),
            ("queue-time", "0"),
        ] {
            document.set_attribute(entry, name, value);
        }
        if let Some((source, target)) = outcome.migration {
            document.set_attribute(entry, "migrate_source", source);
            document.set_attribute(entry, "migrate_target", target);
        }
        if let Some(parameters) = outcome.parameters {
            document.set_attribute(entry, "op-digest", &digest(parameters, outcome.interval_ms));
        }
    }

    /// Counts a failure in the host's transient attributes. Returns the names and values written.
    pub fn count_failure(
        &mut self,
        state: NodeId,
        resource: &str,
        outcome: &OperationResult<'_>,
    ) -> Vec<(String, String)> {
        if outcome.rc == 0 || outcome.rc == 7 && outcome.interval_ms == 0 {
            return Vec::new();
        }
        let operation = format!("{resource}#{}_{}", outcome.task, outcome.interval_ms);
        let name = format!("fail-count-{operation}");
        let holder = self.transient_holder(state);
        let count = if self.is_fatal(outcome.task) {
            "INFINITY".to_owned()
        } else {
            let known = self.nvpair(holder, &name).map(|pair| self.value_of(pair));
            match known.as_deref() {
                None => "1".to_owned(),
                Some("INFINITY") => "INFINITY".to_owned(),
                Some(value) => value.parse::<i64>().unwrap_or(0).saturating_add(1).to_string(),
            }
        };
        let written = vec![(name, count), (format!("last-failure-{operation}"), self.now.to_string())];
        for (name, value) in &written {
            self.set_nvpair(holder, name, value);
        }
        written
    }

    /// Whether a single failure of an operation bans the resource from a host.
    fn is_fatal(&self, task: &str) -> bool {
        match task {
            "stop" => true,
            "start" => self.cib.property_boolean("start-failure-is-fatal"),
            _ => false,
        }
    }

    fn transient_holder(&mut self, state: NodeId) -> NodeId {
        let element = self.document().element(state);
        let id = element.id().unwrap_or_default().to_owned();
        let transient = element.child("transient_attributes");
        let holder =
            transient.and_then(|transient| transient.child("instance_attributes")).map(Element::node);
        let transient = transient.map(Element::node);
        if let Some(holder) = holder {
            return holder;
        }
        let transient = transient.unwrap_or_else(|| {
            let transient = self.document().append_element(state, "transient_attributes");
            self.document().set_attribute(transient, "id", &id);
            transient
        });
        let holder = self.document().append_element(transient, "instance_attributes");
        self.document().set_attribute(holder, "id", &id);
        holder
    }

    fn nvpair(&self, holder: NodeId, name: &str) -> Option<NodeId> {
        let mut pairs = self.cib.document().element(holder).children_named("nvpair");
        pairs.find(|pair| pair.attribute("name") == Some(name)).map(Element::node)
    }

    fn value_of(&self, pair: NodeId) -> String {
        self.cib.document().element(pair).attribute("value").unwrap_or_default().to_owned()
    }

    fn set_nvpair(&mut self, holder: NodeId, name: &str, value: &str) {
        let pair = self.nvpair(holder, name).unwrap_or_else(|| {
            let pair = self.document().append_element(holder, "nvpair");
            let id = format!("_-{}", name.replace(['#', ':', ' '], "."));
            self.document().set_attribute(pair, "id", &id);
            self.document().set_attribute(pair, "name", name);
            pair
        });
        self.document().set_attribute(pair, "value", value);
    }

    /// Sets a cluster option in the set that has it, or else in a new set.
    pub fn set_property(&mut self, name: &str, value: &str) {
        let found = {
            let sets = self.cib.crm_config().into_iter().flat_map(|config| config.children());
            let mut pairs = sets.flat_map(|set| set.children_named("nvpair"));
            pairs.find(|pair| pair.attribute("name") == Some(name)).map(Element::node)
        };
        let pair = found.unwrap_or_else(|| {
            let config = self.cib.section_or_new("crm_config");
            let set = self.document().append_element(config, "cluster_property_set");
            self.document().set_attribute(set, "id", BOOTSTRAP_OPTIONS);
            let pair = self.document().append_element(set, "nvpair");
            self.document().set_attribute(pair, "id", &format!("{BOOTSTRAP_OPTIONS}-{name}"));
            self.document().set_attribute(pair, "name", name);
            pair
        });
        self.document().set_attribute(pair, "value", value);
        self.cib.bump_epoch();
    }

    /// Sets an attribute of a ticket, creating the ticket if needed.
    pub fn set_ticket(&mut self, ticket: &str, name: &str, value: &str) {
        let status = self.cib.status_or_new();
        let tickets = match self.document().element(status).child("tickets").map(Element::node) {
            Some(tickets) => tickets,
            None => self.document().append_element(status, "tickets"),
        };
        let found = {
            let mut known = self.cib.document().element(tickets).children_named("ticket_state");
            known.find(|state| state.id() == Some(ticket)).map(Element::node)
        };
        let state = match found {
            Some(state) => state,
            None => {
                let state = self.document().append_element(tickets, "ticket_state");
                self.document().set_attribute(state, "id", ticket);
                state
            }
        };
        self.document().set_attribute(state, name, value);
        self.cib.bump_num_updates();
    }
}

/// The task under which history knows an operation: a reload counts as a start with new parameters.
fn recorded_task<'a>(outcome: &OperationResult<'a>) -> &'a str {
    match outcome.task {
        "reload" | "reload-agent" => "start",
        task => task,
    }
}

/// The ids of the entries that an operation's result goes to.
fn entries(name: &str, outcome: &OperationResult<'_>) -> Vec<String> {
    if outcome.task == "notify" {
        let (when, task) = outcome.notification.unwrap_or(("", ""));
        return vec![format!("{name}_{when}_notify_{task}_0")];
    }
    if matches!(outcome.task, "migrate_to" | "migrate_from") {
        return vec![format!("{name}_{}_{}", outcome.task, outcome.interval_ms)];
    }
    let last = format!("{name}_last_0");
    match (outcome.failed(), outcome.interval_ms) {
        (true, 0) => vec![format!("{name}_last_failure_0"), last],
        (true, _) => vec![format!("{name}_last_failure_0")],
        (false, 0) => vec![last],
        (false, interval) => vec![format!("{name}_{}_{interval}", outcome.task)],
    }
}

/// Returns the digest of an operation's parameters. Meta attributes are excluded, except the timeout of a recurring operation.
fn digest(parameters: &Attributes, interval_ms: u64) -> String {
    let mut kept = Values::new();
    for (name, value) in parameters.iter() {
        let timeout = interval_ms > 0 && name == "CRM_meta_timeout";
        if timeout || !name.starts_with("CRM_meta_") && name != "crm_feature_set" {
            kept.insert(name.to_owned(), value.to_owned());
        }
    }
    parameters_digest(&kept)
}
