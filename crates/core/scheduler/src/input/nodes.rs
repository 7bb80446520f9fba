//! Reads nodes with their attributes and health, and decides whether each is online, offline or unclean.

use hafen_cib::xml::Element;

use super::rules::RuleInput;
use super::{PhaseOutput, nvpairs};
use crate::assign;
use crate::model::{Cluster, Node, NodeFacts, NodeIndex};
use crate::names::by_name;
use crate::score::{self, INFINITY};

impl<'a> Cluster<'a> {
    /// Reads the nodes from the configuration.
    pub(crate) fn unpack_nodes(&mut self) {
        let root = self.document.root();
        let dc = root.attribute("dc-uuid").unwrap_or("");
        let Some(nodes) = root.child("configuration").and_then(|configuration| configuration.child("nodes"))
        else {
            return;
        };
        for element in nodes.children_named("node") {
            let Some(id) = element.attribute("id") else {
                self.warnings.push("Ignoring a node without an id".to_owned());
                continue;
            };
            let Some(uname) = element.attribute("uname") else {
                self.unpack_nameless(id);
                continue;
            };
            let node = NodeFacts {
                id: id.to_owned(),
                uname: uname.to_owned(),
                ping: element.attribute("type") == Some("ping"),
                remote: element.attribute("type") == Some("remote"),
                is_dc: !dc.is_empty() && dc == id,
                unclean: self.properties.startup_fencing && self.properties.stonith,
                unseen: true,
                score: element.attribute("score").and_then(score::parse).unwrap_or(0),
                ..NodeFacts::default()
            };
            self.add_node(node, Some(element));
        }
        self.unpack_remote_nodes();
        self.nodes.sort_by(|left, right| by_name(&left.uname, &right.uname));
    }

    fn unpack_nameless(&mut self, id: &str) {
        self.warnings.push(format!("Node {id} has no name"));
    }

    /// Adds a node with its attributes and capacities. `element` is its entry in the `nodes` section, if it has one.
    pub(super) fn add_node(&mut self, mut node: NodeFacts, element: Option<Element<'a>>) {
        node.attributes.insert("#uname".into(), node.uname.clone());
        node.attributes.insert("#id".into(), node.id.clone());
        node.attributes.insert("#kind".into(), if node.remote { "remote" } else { "cluster" }.into());
        node.attributes.insert("#is_dc".into(), if node.is_dc { "true" } else { "false" }.into());
        if let Some(name) = self.properties.values.get("cluster-name") {
            node.attributes.insert("#cluster-name".into(), name.clone());
        }
        let builtin = node.attributes.clone();
        let input = RuleInput { now: self.now, node_attributes: Some(&builtin), ..RuleInput::default() };
        if let Some(element) = element {
            let (next, attributes) = (&mut self.input.0.next_change, &mut node.attributes);
            nvpairs::unpack(element, "instance_attributes", None, &input, next, attributes);
        }
        let site = node.attributes.get("site-name").or(self.properties.values.get("cluster-name")).cloned();
        if let Some(site) = site {
            node.attributes.insert("#site-name".into(), site);
        }
        let mut amounts = nvpairs::Values::new();
        if let Some(element) = element {
            nvpairs::unpack(
                element,
                "utilization",
                None,
                &input,
                &mut self.input.0.next_change,
                &mut amounts,
            );
        }
        let usage = assign::unused(nvpairs::amounts(amounts, [element, None]));
        self.nodes.push(Node { facts: PhaseOutput(node), usage });
    }

    /// Reads membership and transient attributes from the status section.
    pub(crate) fn unpack_node_states(&mut self) {
        let Some(status) = self.document.root().child("status") else { return };
        for state in status.children_named("node_state") {
            let Some(index) = self.node_of_state(state) else { continue };
            if self.node(index).remote {
                // The rest of its state is read once the state of its connection is known.
                let fenced = state.attribute("node_fenced").and_then(score::leading_integer);
                self.node_mut(index).link.was_fenced = fenced.is_some_and(|time| time != 0);
                continue;
            }
            if self.node(index).unpacked {
                continue;
            }
            self.unpack_transient(state, index);
            let node = self.node_mut(index);
            node.unpacked = true;
            node.standby |= node.attributes.get("standby").is_some_and(|value| score::is_true(value));
            node.maintenance |= node.attributes.get("maintenance").is_some_and(|value| score::is_true(value));
            // The value is a timestamp, but anything except "0" counts.
            node.shutdown = node.attributes.get("shutdown").is_some_and(|value| value != "0");
            node.expected_up = state.attribute("expected") == Some("member") && !node.shutdown;
            node.unclean = false;
            node.unseen = false;
            self.judge_membership(state, index);
            let node = self.node_mut(index);
            if !node.online || node.shutdown {
                // Excludes the node wherever nodes are compared by their own score rather than by a resource's.
                node.score = -INFINITY;
            }
        }
        self.nodes_mut().filter(|node| !node.remote).for_each(NodeFacts::count_failures);
    }

    /// Returns the node that a `node_state` describes, by ID or else by name.
    #[must_use]
    pub fn node_of_state(&self, state: Element<'a>) -> Option<NodeIndex> {
        let by = |test: &dyn Fn(&Node) -> bool| {
            self.nodes.iter().position(test).and_then(|at| u32::try_from(at).ok()).map(NodeIndex)
        };
        let id = state.attribute("id");
        by(&|node| id == Some(node.id.as_str())).or_else(|| {
            state.attribute("uname").and_then(|uname| by(&|node| node.uname.eq_ignore_ascii_case(uname)))
        })
    }

    pub(super) fn unpack_transient(&mut self, state: Element<'a>, index: NodeIndex) {
        let Some(transient) = state.child("transient_attributes") else { return };
        let mut attributes = nvpairs::Values::new();
        let input = RuleInput { now: self.now, ..RuleInput::default() };
        nvpairs::unpack(
            transient,
            "instance_attributes",
            None,
            &input,
            &mut self.input.0.next_change,
            &mut attributes,
        );
        // A remote node sets its own transient attributes, and must not pose as another node.
        let others =
            attributes.into_iter().filter(|(name, _)| !["#uname", "#id", "#kind"].contains(&name.as_str()));
        self.node_mut(index).attributes.extend(others);
    }

    /// Decides whether a node is online, pending or unclean.
    fn judge_membership(&mut self, state: Element<'a>, index: NodeIndex) {
        let member = self.member_since(state);
        let process = process_since(state);
        let join = state.attribute("join").unwrap_or("");
        let fences = self.properties.stonith;
        let node = self.node_mut(index);
        if node.ping {
            return;
        }
        if fences {
            self.judge_with_fencing(state, index, member, process);
        } else if member > 0 && process > 0 {
            node.online = join == "member";
        } else if member > 0 && node.expected_up {
            self.mark_unclean(index, "peer is unexpectedly down");
        }
    }

    fn judge_with_fencing(&mut self, state: Element<'a>, index: NodeIndex, member: i64, process: i64) {
        let join = state.attribute("join").unwrap_or("");
        let expected = state.attribute("expected").unwrap_or("down");
        let terminated = self.node(index).attributes.get("terminate").is_some_and(|value| {
            hafen_cib::values::parse_boolean(value)
                .unwrap_or_else(|| score::whole_integer(value).is_some_and(|time| time > 0))
        });
        if self.node(index).shutdown {
            self.node_mut(index).online = process > 0;
            return;
        }
        if member < 0 {
            self.mark_unclean(index, "peer has not been seen by the cluster");
            return;
        }
        self.node_mut(index).online = member > 0;
        if join == "banned" {
            self.mark_unclean(index, "peer failed Pacemaker membership criteria");
        } else if terminated {
            if member > 0 || process > 0 || join != "down" {
                self.mark_unclean(index, "fencing was requested");
            }
        } else if expected == "down" {
            if self.pending_too_long(member, process) {
                self.mark_unclean(index, "peer pending timed out on joining the process group");
            } else if member > 0 || process > 0 {
                self.mark_pending(index);
            }
        } else if member == 0 {
            self.mark_unclean(index, "peer is no longer part of the cluster");
        } else if process <= 0 {
            self.mark_unclean(index, "peer process is no longer available");
        } else if matches!(join, "pending" | "down") {
            self.mark_pending(index);
        } else if join != "member" {
            self.mark_unclean(index, "peer was in an unknown state");
        }
    }

    fn mark_pending(&mut self, index: NodeIndex) {
        let node = self.node_mut(index);
        node.standby = true;
        node.pending = true;
    }

    /// Returns the time at which a node joined the cluster layer: 0 if it is not a member, negative if unknown. Older CIBs have a
    /// boolean instead.
    fn member_since(&self, state: Element<'a>) -> i64 {
        let Some(text) = state.attribute("in_ccm") else { return -1 };
        match hafen_cib::values::parse_boolean(text) {
            Some(true) => self.now,
            Some(false) => 0,
            None => score::whole_integer(text).filter(|time| *time >= 0).unwrap_or(-1),
        }
    }

    /// Whether a member of the cluster layer has exceeded `node-pending-timeout` without its controller joining.
    fn pending_too_long(&mut self, member: i64, process: i64) -> bool {
        let limit = self.properties.node_pending_timeout_seconds;
        if limit <= 0 || member <= 0 || process > 0 {
            return false;
        }
        let due = member.saturating_add(limit);
        if self.now < due {
            self.input.0.next_change.note(self.now, due);
        }
        self.now >= due
    }

    pub(crate) fn unpack_health(&mut self) {
        let text = |name: &str| self.properties.values.get(name).map(String::as_str);
        let number = |name: &str, default: i32| text(name).and_then(score::parse).unwrap_or(default);
        let strategy = text("node-health-strategy").unwrap_or("none").to_ascii_lowercase();
        let (red, yellow, green, base) = match strategy.as_str() {
            "migrate-on-red" => (-INFINITY, 0, 0, 0),
            "only-green" => (-INFINITY, -INFINITY, 0, 0),
            "progressive" | "custom" => (
                number("node-health-red", -INFINITY),
                number("node-health-yellow", 0),
                number("node-health-green", 0),
                if strategy == "custom" { 0 } else { number("node-health-base", 0) },
            ),
            _ => return,
        };
        for node in self.nodes_mut() {
            let mut health = base;
            for (name, value) in &node.attributes {
                if name.starts_with("#health") {
                    let part = match value.as_str() {
                        "red" => red,
                        "yellow" => yellow,
                        "green" => green,
                        other => score::parse(other).unwrap_or(0),
                    };
                    health = score::add(health, part);
                }
            }
            node.health = health;
        }
    }
}

/// Returns the time at which a node's controller joined, or 0 if it is offline.
fn process_since(state: Element<'_>) -> i64 {
    match state.attribute("crmd") {
        Some("online") => i64::MAX,
        Some(text) => score::whole_integer(text).unwrap_or(0),
        None => 0,
    }
}
