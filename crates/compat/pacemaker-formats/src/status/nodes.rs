//! The node list: one line for each node in an unusual state, then the other nodes grouped by state.

use hafen_scheduler::cluster::{Node, NodeIndex, by_name};
use hafen_scheduler::score::INFINITY;

use super::{Listing, Span, StatusFilter, StatusFormatter};

/// A node's health, worst first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Health {
    Red,
    Yellow,
    Green,
}

impl StatusFormatter<'_, '_> {
    /// Nodes in the order in which they are listed.
    pub(super) fn listed_nodes(&self) -> Vec<NodeIndex> {
        let mut nodes: Vec<NodeIndex> =
            self.cluster.node_indices().filter(|node| !self.cluster.node(*node).latent).collect();
        nodes.sort_by(|left, right| {
            by_name(&self.cluster.node(*left).uname, &self.cluster.node(*right).uname)
        });
        nodes
    }

    pub(super) fn list_nodes(&self, out: &mut Listing, depth: usize, only: &StatusFilter) {
        let mut online = Vec::new();
        let mut remote_online = Vec::new();
        let mut offline = Vec::new();
        let mut remote_offline = Vec::new();
        let mut guests_online = Vec::new();
        for index in self.listed_nodes().into_iter().filter(|node| only.node(*node)) {
            let node = self.cluster.node(index);
            let name = node.uname.as_str();
            match self.node_state(index) {
                State::Online if node.guest => guests_online.push(name),
                // An offline guest node means that its VM is stopped, which is shown elsewhere.
                State::Offline if node.guest => {}
                State::Online if node.remote => remote_online.push(name),
                State::Online => online.push(name),
                State::Offline if node.remote => remote_offline.push(name),
                State::Offline => offline.push(name),
                State::Special(words) => {
                    let kind = kind(node);
                    out.item(depth, &format!("{kind} {name}: {words}"));
                }
            }
        }
        let lists = [
            ("Online", online),
            ("OFFLINE", offline),
            ("RemoteOnline", remote_online),
            ("RemoteOFFLINE", remote_offline),
            ("GuestOnline", guests_online),
        ];
        for (title, names) in lists {
            if !names.is_empty() {
                out.item(depth, &format!("{title}: [ {} ]", names.join(" ")));
            }
        }
    }

    /// Returns the worst of a node's health attributes. Numeric values are mapped to colours by the scores that the health
    /// options assign.
    pub(super) fn health_of(&self, node: NodeIndex) -> Health {
        let option = |name: &str| self.cluster.properties.values.get(name).map(String::as_str);
        let score = |name: &str, default: i32| {
            option(name).and_then(hafen_scheduler::score::parse).unwrap_or(default)
        };
        let (red, yellow, green) = match option("node-health-strategy") {
            Some("migrate-on-red") => (-INFINITY, 0, 0),
            Some("only-green") => (-INFINITY, -INFINITY, 0),
            Some("progressive" | "custom") => (
                score("node-health-red", -INFINITY),
                score("node-health-yellow", 0),
                score("node-health-green", 0),
            ),
            _ => return Health::Green,
        };
        let of_score = |score: i32| match score {
            score if score <= red => Health::Red,
            score if score <= yellow && yellow != green => Health::Yellow,
            _ => Health::Green,
        };
        let attributes =
            self.cluster.node(node).attributes.iter().filter(|(name, _)| name.starts_with("#health"));
        let healths = attributes.map(|(_, value)| match value.as_str() {
            "red" => Health::Red,
            "yellow" => Health::Yellow,
            "green" => of_score(green),
            other => hafen_scheduler::score::parse(other).map_or(Health::Green, of_score),
        });
        healths.min().unwrap_or(Health::Green)
    }

    /// Returns a node's state as text.
    pub(super) fn node_words(&self, index: NodeIndex) -> String {
        match self.node_state(index) {
            State::Online => "online".to_owned(),
            State::Offline => "OFFLINE".to_owned(),
            State::Special(words) => words,
        }
    }

    fn node_state(&self, index: NodeIndex) -> State {
        let node = self.cluster.node(index);
        let words = if node.unclean {
            if node.online {
                "UNCLEAN (online)"
            } else if node.pending {
                "UNCLEAN (pending)"
            } else {
                "UNCLEAN (offline)"
            }
        } else if node.pending {
            "pending"
        } else if node.standby_on_fail && node.online {
            "standby (on-fail)"
        } else if node.standby {
            match (node.online, node.running.is_empty()) {
                (false, _) => "OFFLINE (standby)",
                (true, true) => "standby",
                (true, false) => "standby (with active resources)",
            }
        } else if node.maintenance {
            if node.online { "maintenance" } else { "OFFLINE (maintenance)" }
        } else if node.online {
            if self.health_words(index).is_none() {
                return State::Online;
            }
            "online"
        } else {
            return State::Offline;
        };
        let health = self.health_words(index).map_or("", |(_, words)| words);
        State::Special(format!("{words}{health}"))
    }

    /// Returns the CSS class and the text for an online node whose health is red or yellow.
    fn health_words(&self, index: NodeIndex) -> Option<(&'static str, &'static str)> {
        match self.health_of(index) {
            _ if !self.cluster.node(index).online => None,
            Health::Red => Some(("health_red", " (health is RED)")),
            Health::Yellow => Some(("health_yellow", " (health is YELLOW)")),
            Health::Green => None,
        }
    }

    /// Returns a node's state as HTML spans.
    pub(super) fn node_spans(&self, index: NodeIndex, detail: bool) -> Vec<Span> {
        let node = self.cluster.node(index);
        let mut spans = vec![if node.online { ("online", " online") } else { ("offline", " OFFLINE") }];
        match (node.standby_on_fail && node.online, node.standby, node.running.is_empty()) {
            (true, _, true) => spans.push(("standby", " (in standby due to on-fail)")),
            (true, _, false) => {
                spans.push(("standby", " (in standby due to on-fail, with active resources)"));
            }
            (_, true, false) if node.online => {
                spans.push(("standby", " (in standby, with active resources)"));
            }
            (_, true, _) => spans.push(("standby", " (in standby)")),
            _ => {}
        }
        if node.maintenance {
            spans.push(("maint", " (in maintenance mode)"));
        }
        spans.extend(self.health_words(index));
        let mut spans: Vec<Span> =
            spans.into_iter().map(|(class, words)| (class, words.to_owned())).collect();
        if let Some(version) = self.feature_set(index).filter(|_| detail) {
            spans.push(("", format!(", feature set {version}")));
        }
        spans
    }

    /// Returns the feature set of an online cluster member. Versions before 3.15.1 do not report it.
    pub(super) fn feature_set(&self, index: NodeIndex) -> Option<&str> {
        let node = self.cluster.node(index);
        (node.online && node.expected_up && !node.remote)
            .then(|| node.attributes.get("#feature-set").map_or("<3.15.1", String::as_str))
    }
}

/// Returns the label that begins a node's line.
pub(super) fn kind(node: &Node) -> &'static str {
    match (node.remote, node.guest) {
        (_, true) => "GuestNode",
        (true, false) => "RemoteNode",
        (false, false) => "Node",
    }
}

/// A node's state, as grouped in the node list.
enum State {
    Online,
    Offline,
    /// An unusual state, which gets its own line.
    Special(String),
}
