//! The queries of `crm_resource`: resources, operation history, digests, and why a resource does not run.

use std::collections::{BTreeMap, BTreeSet};

use hafen_cib::Cib;
use hafen_cib::xml::Element;
use hafen_scheduler::cluster::{
    NodeIndex, Record, ResourceId, Role, SchedulerRun, Values, Variant, active_range, base_name,
    hashed_fewer, key_of, sorted,
};
use hafen_scheduler::{Options, execution_status, hash_order, parameters_digest, score};

use super::failures::{moment, small};
use super::{DisplayOptions, Listing, StatusFilter, StatusFormatter};
use crate::xml::XmlWriter;

/// Parameters that count as private if the history does not list the agent's private ones.
const SECRET: [&str; 3] = ["password", "passwd", "user"];

/// The same output in two formats.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct QueryOutput {
    pub text: String,
    /// A sequence of XML elements without a common root.
    pub xml: String,
}

/// The input for calling a resource's agent directly, bypassing the cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AgentCall {
    /// `ocf`, `stonith`, ….
    pub class: String,
    pub provider: Option<String>,
    /// The agent's name.
    pub kind: String,
    /// The resource's name in the operation history.
    pub resource: String,
    /// The resource's parameters.
    pub parameters: BTreeMap<String, String>,
    /// Its meta attributes.
    pub meta: BTreeMap<String, String>,
    pub timeout_ms: u64,
}

/// Answers queries about a cluster. Resources are named by ID, and clone instances with their number.
pub struct ResourceQuery<'a> {
    run: SchedulerRun<'a>,
}

impl<'a> ResourceQuery<'a> {
    /// Unpacks a CIB. `now` is in seconds since 1970.
    #[must_use]
    pub fn of(cib: &'a Cib, now: u64, options: Options) -> Self {
        Self { run: SchedulerRun::of(cib, now, options) }
    }

    fn formatter(&self) -> StatusFormatter<'_, 'a> {
        StatusFormatter { cluster: self.run.cluster() }
    }

    fn resource(&self, id: &str) -> Option<ResourceId> {
        let cluster = self.run.cluster();
        cluster
            .by_id
            .get(id)
            .copied()
            .or_else(|| cluster.resource_ids().find(|known| cluster.rsc(*known).id == id))
    }

    /// Whether a node with this name exists, including one that is defined only by a resource.
    #[must_use]
    pub fn has_node(&self, name: &str) -> bool {
        let cluster = self.run.cluster();
        cluster.node_by_name(name).is_some_and(|node| !cluster.node(node).latent)
    }

    /// Returns the IDs of all primitives (`-l`). A bundle's contained resource comes after the parts of all its replicas.
    #[must_use]
    pub fn primitives(&self) -> Vec<&str> {
        let cluster = self.run.cluster();
        let all = cluster.top.iter().flat_map(|top| cluster.family(*top)).map(|id| cluster.rsc(id));
        all.filter(|known| known.variant == Variant::Primitive).map(|known| known.id.as_str()).collect()
    }

    /// All resources (`-L`).
    #[must_use]
    pub fn resources(&self) -> QueryOutput {
        let (formatter, only) = (self.formatter(), StatusFilter::default());
        let how =
            DisplayOptions { description: true, placed: false, ..DisplayOptions::simulated(true, &only) };
        let mut out = Listing { text: "Full List of Resources:\n".to_owned(), html: false };
        let mut xml = XmlWriter::default();
        xml.open("resources");
        let mut any = false;
        for top in formatter.listed_resources() {
            formatter.show_resource(&mut out, 1, top, how);
            formatter.resource_xml(&mut xml, top, how);
            any = true;
        }
        if !any {
            out.item(1, "No resources");
            return QueryOutput { text: out.text, xml: String::new() };
        }
        QueryOutput { text: out.text, xml: xml.finish() }
    }

    /// Returns the state that `-q` and `-w` print before a resource's configuration. Inactive parts of a group or clone are
    /// omitted.
    #[must_use]
    pub fn state(&self, id: &str) -> QueryOutput {
        let Some(resource) = self.resource(id) else { return QueryOutput::default() };
        let (formatter, cluster, only) = (self.formatter(), self.run.cluster(), StatusFilter::default());
        let how = DisplayOptions { inactive: false, ..DisplayOptions::simulated(true, &only) };
        let mut out = Listing::default();
        formatter.show_resource(&mut out, 0, resource, how);
        let is_title = |line: &&str| {
            ["Resource Group: ", "Clone Set: "]
                .iter()
                .any(|title| line.trim_start_matches([' ', '*']).starts_with(title))
        };
        let lines =
            out.text.lines().filter(|line| !is_title(line)).map(|line| line.trim_start_matches([' ', '*']));
        let text = lines.map(|line| format!("{line}\n")).collect();
        let mut xml = XmlWriter::default();
        if cluster.rsc(resource).variant != Variant::Group || cluster.is_active(resource, false) {
            formatter.resource_xml(&mut xml, resource, how);
        }
        QueryOutput { text, xml: xml.finish() }
    }

    /// Lists the operations since each resource's last start (`-O`), or with `all` the whole history (`-o`). `id` is the name in
    /// the history. `None` for `id` or `node` selects all resources or nodes.
    #[must_use]
    pub fn operations(&self, id: Option<&str>, node: Option<&str>, all: bool) -> QueryOutput {
        let (formatter, cluster) = (self.formatter(), self.run.cluster());
        let states = cluster.document.root().child("status");
        let states = states.into_iter().flat_map(|status| status.children_named("node_state"));
        let mut output = QueryOutput::default();
        let mut xml = XmlWriter::default();
        xml.open("operations");
        for state in states {
            let Some(index) = cluster.node_of_state(state) else { continue };
            let known = cluster.node(index);
            if node.is_some_and(|node| known.uname != node) {
                continue;
            }
            let histories = state.child("lrm").and_then(|lrm| lrm.child("lrm_resources"));
            let histories = histories.into_iter().flat_map(|all| all.children_named("lrm_resource"));
            for history in histories.filter(|history| id.is_none_or(|id| history.attribute("id") == Some(id)))
            {
                let records = sorted(history);
                let (start, stop) = active_range(&records);
                if !all && stop > start {
                    continue;
                }
                let first = if all { 0 } else { start.unwrap_or(0) };
                for record in records.iter().skip(first) {
                    output.text += &formatter.operation_words(history, record.element, &known.uname);
                    formatter.operation_xml(&mut xml, history, record.element, &known.uname);
                }
            }
        }
        if !output.text.is_empty() {
            output.xml = xml.finish();
        }
        output
    }

    /// Returns the parameters of a resource's start on a node, with their digests: all, non-private and, if recorded,
    /// non-reloadable. `overrides` replace configured values. Returns `None` if the resource is not a primitive or the node is
    /// unknown.
    #[must_use]
    pub fn digests(&self, id: &str, node: &str, overrides: &[(String, String)]) -> Option<QueryOutput> {
        let (formatter, cluster) = (self.formatter(), self.run.cluster());
        let resource = self.resource(id).filter(|known| cluster.rsc(*known).variant == Variant::Primitive)?;
        let node = cluster.node_by_name(node)?;
        let mut parameters = cluster.parameters(resource, Some(node));
        parameters.extend(cluster.operation_parameters(resource, "start", 0, Some(node)));
        parameters.retain(|name, _| !name.starts_with("CRM_meta_") && name != "crm_feature_set");
        let order = in_table_order(parameters.keys().map(String::as_str).collect());
        let more: Vec<&str> = overrides.iter().map(|(name, _)| name.as_str()).collect();
        let more = in_table_order(more).into_iter().filter(|name| !parameters.contains_key(name));
        let order: Vec<String> = order.into_iter().chain(more).collect();
        parameters.extend(overrides.iter().cloned());
        let operations = formatter.history_of(resource, node).map(sorted).unwrap_or_default();
        let last = |name: &str| operations.iter().rev().find_map(|record| record.element.attribute(name));
        let secret: Vec<&str> = last("op-secure-params")
            .map_or_else(|| SECRET.to_vec(), |named| named.split_whitespace().collect());
        let mut sets = vec![("all", "all", parameters.clone())];
        let mut public = parameters.clone();
        let fewer = cluster.rsc(resource).class == "stonith"
            && operations.last().is_some_and(|record| hashed_fewer(record.element));
        public.retain(|name, _| !(secret.contains(&name.as_str()) || fewer && name.starts_with("pcmk_")));
        sets.push(("nonprivate", "non-private", public));
        if last("op-restart-digest").is_some() {
            let list: Option<Vec<&str>> =
                last("op-force-restart").map(|list| list.split_whitespace().collect());
            parameters.retain(|name, _| list.as_ref().is_none_or(|list| list.contains(&name.as_str())));
            sets.push(("nonreloadable", "non-reloadable", parameters));
        }
        let mut output = QueryOutput::default();
        let mut xml = XmlWriter::default();
        xml.open("digests");
        xml.attribute("resource", id);
        xml.attribute("node", &cluster.node(node).uname);
        xml.attribute("task", task_with_parameters(&operations));
        xml.attribute("interval", "0ms");
        for (kind, words, set) in &sets {
            let digest = parameters_digest(set);
            output.text += &format!("{digest} ({words} parameters)\n");
            xml.open("digest");
            xml.attribute("type", kind);
            xml.attribute("hash", &digest);
            parameters_xml(&mut xml, set, &order);
            xml.close();
        }
        output.xml = xml.finish();
        Some(output)
    }

    /// Reports whether a resource runs, on `node` or anywhere, and which settings prevent it (`-Y`).
    #[must_use]
    pub fn why(&self, id: Option<&str>, node: Option<&str>) -> QueryOutput {
        let (formatter, cluster) = (self.formatter(), self.run.cluster());
        let node = node.and_then(|node| cluster.node_by_name(node));
        let mut output = QueryOutput::default();
        let mut xml = XmlWriter::default();
        xml.open("reason");
        match (id.and_then(|id| self.resource(id)), node) {
            (Some(resource), Some(node)) => {
                let runs = formatter.runs_on(resource, node);
                output.text += &formatter.running_words(resource, runs, Some(node));
                if runs {
                    xml.attribute("running_on", &cluster.node(node).uname);
                }
                formatter.add_check(resource, &mut output.text, &mut xml);
            }
            (Some(resource), None) => {
                let runs = formatter.runs_anywhere(resource);
                output.text += &formatter.running_words(resource, runs, None);
                xml.flag("running", runs);
                formatter.add_check(resource, &mut output.text, &mut xml);
            }
            (None, node) => {
                let listed = match node {
                    Some(node) => cluster.node(node).running.clone(),
                    None => cluster.top.clone(),
                };
                xml.open("resources");
                for resource in listed {
                    let runs = node.is_some() || formatter.runs_anywhere(resource);
                    output.text += &formatter.running_words(resource, runs, node);
                    xml.open("resource");
                    xml.attribute("id", &cluster.rsc(resource).id);
                    xml.flag("running", runs);
                    if let Some(node) = node {
                        xml.attribute("host", &cluster.node(node).uname);
                    }
                    formatter.add_check(resource, &mut output.text, &mut xml);
                    xml.close();
                }
            }
        }
        output.xml = xml.finish();
        output
    }

    /// Returns how to call a resource's agent, for a clone that of its first instance. Returns `None` if there is no agent.
    #[must_use]
    pub fn agent_call(&self, id: &str, task: &str) -> Option<AgentCall> {
        let cluster = self.run.cluster();
        let mut resource = self.resource(id)?;
        if cluster.rsc(resource).clone.is_some() {
            resource = *cluster.rsc(resource).children.first()?;
        }
        let known = cluster.rsc(resource);
        if known.variant != Variant::Primitive {
            return None;
        }
        let interval_ms = known.ops.iter().find(|op| op.name == task).map_or(0, |op| op.interval_ms);
        let mut meta = known.meta.clone();
        if let Some(instance) = known.instance {
            meta.insert("clone".to_owned(), instance.to_string());
            meta.insert("globally-unique".to_owned(), known.unique.to_string());
        }
        let own = [
            ("class", Some(&known.class)),
            ("provider", known.provider.as_ref()),
            ("type", Some(&known.type_)),
        ];
        for (name, value) in own.into_iter().chain([("id", Some(&known.history_id))]) {
            meta.extend(value.map(|value| (name.to_owned(), value.clone())));
        }
        Some(AgentCall {
            class: known.class.clone(),
            provider: known.provider.clone(),
            kind: known.type_.clone(),
            resource: known.history_id.clone(),
            parameters: cluster.parameters(resource, None),
            meta,
            timeout_ms: cluster.operation_timeout_ms(resource, task, interval_ms),
        })
    }

    /// Reports the settings that keep a resource in its current state, if there are any.
    #[must_use]
    pub fn check(&self, id: &str) -> QueryOutput {
        let Some(resource) = self.resource(id) else { return QueryOutput::default() };
        let mut output = QueryOutput::default();
        let mut xml = XmlWriter::default();
        self.formatter().add_check(resource, &mut output.text, &mut xml);
        output.xml = xml.finish();
        output
    }

    /// Lists the constraints of a resource's top-level parent, or with `alone` of the resource itself, and those of colocated
    /// resources. With `all`, follows colocations recursively.
    #[must_use]
    pub fn constraints(mut self, id: &str, all: bool, alone: bool) -> QueryOutput {
        let Some(resource) = self.resource(id) else { return QueryOutput::default() };
        self.run.take_constraints();
        self.run.rank_colocations();
        let resource = if alone { resource } else { self.run.cluster().top_of(resource) };
        self.formatter().constraints_output(resource, all)
    }
}

/// Returns the names in the iteration order of a GLib hash table into which they were inserted in this order.
fn in_table_order(mut names: Vec<&str>) -> Vec<String> {
    let mut known = BTreeSet::new();
    names.retain(|name| known.insert(*name));
    let order = hash_order(names.iter().copied());
    order.into_iter().filter_map(|at| names.get(at)).map(|name| (*name).to_owned()).collect()
}

fn parameters_xml(xml: &mut XmlWriter, parameters: &Values, order: &[String]) {
    xml.open("parameters");
    for (name, value) in order.iter().filter_map(|name| parameters.get_key_value(name)) {
        xml.attribute(name, value);
    }
    xml.close();
}

/// Returns the operation whose parameters are on record: the last non-recurring one other than a stop, demote or notify, or else
/// the last non-recurring one.
fn task_with_parameters<'r>(operations: &[Record<'r>]) -> &'r str {
    let once = || operations.iter().rev().filter(|record| record.interval_ms == 0);
    let up = once().find(|record| !matches!(record.task, "stop" | "demote" | "notify"));
    up.or_else(|| once().next()).map_or("start", |record| record.task)
}

impl<'a> StatusFormatter<'_, 'a> {
    fn operation_xml(&self, xml: &mut XmlWriter, history: Element<'_>, operation: Element<'_>, node: &str) {
        let part = |name: &str| history.attribute(name).unwrap_or_default();
        let provider = part("provider");
        xml.open("operation");
        xml.attribute("op", key_of(operation));
        xml.attribute("node", node);
        xml.attribute("call", operation.attribute("call-id").unwrap_or("0"));
        xml.attribute("rc", operation.attribute("rc-code").unwrap_or("0"));
        xml.attribute("status", execution_status(small(operation, "op-status")));
        xml.attribute(
            "rsc",
            self.resource_of_history(part("id")).map_or(part("id"), |known| self.cluster.shown_name(known)),
        );
        xml.attribute("agent", &format!("{}:{provider}:{}", part("class"), part("type")));
        if let Some(at) = super::failures::number(operation, "last-rc-change") {
            xml.attribute("last-rc-change", &moment(at));
            xml.attribute("exec-time", operation.attribute("exec-time").unwrap_or("0"));
        }
        xml.close();
    }

    /// Finds the resource for a name in the history. For an anonymous clone, returns the first instance.
    fn resource_of_history(&self, name: &str) -> Option<ResourceId> {
        let base = base_name(name);
        let is_it = |known: &ResourceId| {
            let known = self.cluster.rsc(*known);
            let alike = known.instance.is_some() && !known.unique;
            let is_named =
                if alike { base_name(&known.history_id) == base } else { known.history_id == name };
            known.variant == Variant::Primitive && is_named
        };
        self.cluster.resource_ids().find(is_it)
    }

    fn operation_words(&self, history: Element<'_>, operation: Element<'_>, node: &str) -> String {
        let name = history.attribute("id").unwrap_or_default();
        let mut words = match self.resource_of_history(name) {
            Some(resource) => {
                let only = StatusFilter::default();
                let mut out = Listing::default();
                let how = DisplayOptions {
                    description: true,
                    placed: false,
                    ..DisplayOptions::simulated(true, &only)
                };
                self.show_primitive(&mut out, 0, resource, how);
                out.text.trim_end_matches('\n').trim_start_matches("* ").to_owned()
            }
            None => format!("Unknown resource {name}"),
        };
        words += &format!(
            ": {} (node={node}, call={}, rc={}",
            key_of(operation),
            operation.attribute("call-id").unwrap_or("0"),
            operation.attribute("rc-code").unwrap_or("0"),
        );
        if let Some(at) = super::failures::number(operation, "last-rc-change") {
            let spent = operation.attribute("exec-time").unwrap_or("0");
            words += &format!(", last-rc-change='{}', exec={spent}ms", moment(at));
        }
        words + &format!("): {}\n", execution_status(small(operation, "op-status")))
    }

    /// Returns a node's `lrm_resource` element for a resource.
    fn history_of(&self, resource: ResourceId, node: NodeIndex) -> Option<Element<'a>> {
        let states = self.cluster.document.root().child("status")?;
        let state = states
            .children_named("node_state")
            .find(|state| self.cluster.node_of_state(*state) == Some(node))?;
        // Like Pacemaker, search with the instance number, which finds nothing for anonymous clones.
        let name = &self.cluster.rsc(resource).id;
        let mut histories = state.child("lrm")?.child("lrm_resources")?.children_named("lrm_resource");
        histories.find(|history| history.attribute("id") == Some(name))
    }

    fn runs_anywhere(&self, resource: ResourceId) -> bool {
        self.cluster.family(resource).iter().any(|part| !self.cluster.rsc(*part).running_on.is_empty())
    }

    fn runs_on(&self, resource: ResourceId, node: NodeIndex) -> bool {
        self.cluster.family(resource).iter().any(|part| self.cluster.rsc(*part).running_on.contains(&node))
    }

    fn running_words(&self, resource: ResourceId, runs: bool, node: Option<NodeIndex>) -> String {
        let host =
            node.map_or_else(String::new, |node| format!(" on host {}", self.cluster.node(node).uname));
        format!(
            "Resource {} is {}running{host}\n",
            self.cluster.rsc(resource).id,
            if runs { "" } else { "not " }
        )
    }

    /// Reports the settings that keep a resource in its current state, including inherited ones, under the name of its top-level
    /// parent.
    fn add_check(&self, resource: ResourceId, text: &mut String, xml: &mut XmlWriter) {
        let top = self.cluster.top_of(resource);
        let name = &self.cluster.rsc(top).id;
        xml.open("check");
        xml.attribute("id", name);
        match self.cluster.wanted_role(resource) {
            Some(Role::Stopped) => {
                *text += &format!("Configuration specifies '{name}' should remain stopped\n");
                xml.flag("remain_stopped", true);
            }
            Some(Role::Unpromoted) if self.cluster.is_promotable_part(top) => {
                *text += &format!("Configuration specifies '{name}' should not be promoted\n");
                xml.flag("promotable", false);
            }
            _ => {}
        }
        let managed = self.cluster.rsc(resource).meta.get("is-managed");
        if managed.is_some_and(|managed| !score::is_true(managed)) {
            *text +=
                &format!("Configuration prevents cluster from stopping or starting unmanaged '{name}'\n");
            xml.flag("unmanaged", true);
        }
        if let Some(node) = self.cluster.rsc(top).lock_node {
            let node = &self.cluster.node(node).uname;
            *text += &format!("'{name}' is locked to node {node} due to shutdown\n");
            xml.attribute("locked-to", node);
        }
        xml.close();
    }
}
