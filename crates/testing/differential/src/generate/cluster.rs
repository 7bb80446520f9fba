//! Generates the cluster options, hosts, defaults and fencing levels.

use super::rules::RuleContext;
use super::{MembershipState, Node, World};
use crate::themes::Theme;
use crate::tree::Tree;

type Pairs = Vec<(&'static str, String)>;

impl World {
    pub(super) fn make_options(&mut self) -> Tree {
        let mut pairs: Pairs = Vec::new();
        self.fencing = !self.rng.chance(250);
        let fencing_wished =
            [Theme::Fencing, Theme::Unfencing, Theme::Topology, Theme::Watchdog, Theme::FailFence];
        self.fencing |= fencing_wished.iter().any(|theme| self.favours(*theme));
        if !self.fencing || self.rng.chance(500) {
            pairs.push(("stonith-enabled", self.fencing.to_string()));
        }
        self.fencing_options(&mut pairs);
        if self.on(Theme::Quorum, 60) {
            let policy = self.rng.pick(&["stop", "ignore", "freeze", "demote", "suicide", "fence"]);
            pairs.push(("no-quorum-policy", policy.to_owned()));
        }
        if self.on(Theme::MaintenanceMode, 10) {
            pairs.push(("maintenance-mode", "true".into()));
        }
        if self.on(Theme::Placement, 15) {
            let strategy = self.rng.pick(&["utilization", "balanced", "minimal", "default"]);
            pairs.push(("placement-strategy", strategy.to_owned()));
        }
        self.health_options(&mut pairs);
        if self.on(Theme::ShutdownLocks, 10) {
            pairs.push(("shutdown-lock", "true".into()));
            if self.rng.chance(400) {
                pairs.push(("shutdown-lock-limit", self.rng.pick(&["5min", "1h", "10s", "0"]).to_owned()));
            }
        }
        if self.on(Theme::PendingTimeout, 10) {
            pairs.push(("node-pending-timeout", self.rng.pick(&["0", "60s", "2h", "10min"]).to_owned()));
        }
        let rare: [(&'static str, &[&str], usize); 11] = [
            ("symmetric-cluster", &["false"], 40),
            ("enable-startup-probes", &["false"], 20),
            ("stop-all-resources", &["true"], 10),
            ("stop-orphan-resources", &["false"], 60),
            ("stop-orphan-actions", &["false"], 40),
            ("start-failure-is-fatal", &["false"], 120),
            ("cluster-delay", &["30s", "2min"], 20),
            ("batch-limit", &["0", "5"], 20),
            ("migration-limit", &["1", "-1", "3"], 20),
            ("default-action-timeout", &["30s"], 5),
            ("dc-deadtime", &["30s"], 5),
        ];
        for (name, values, chance) in rare {
            if self.rng.chance(chance) {
                pairs.push((name, self.rng.pick(values).to_owned()));
            }
        }
        let mut config = Tree::new("crm_config");
        let mut set = self.nvset("cluster_property_set", &pairs);
        set.attributes[0].1 = "cib-bootstrap-options".into();
        config.children.push(set);
        if self.on(Theme::RulesDates, 5) {
            let extra = self.rng.pick(&["maintenance-mode", "stop-all-resources", "enable-startup-probes"]);
            let mut set = self.nvset("cluster_property_set", &[(extra, "true".into())]);
            let rule = self.rule(RuleContext::Dates);
            set.children.insert(0, rule);
            let score = self.rng.pick(&["10", "-5", "INFINITY"]);
            config.children.push(set.with("score", score));
        }
        config
    }

    fn fencing_options(&mut self, pairs: &mut Pairs) {
        if self.on(Theme::Watchdog, 20) {
            pairs.push(("have-watchdog", "true".into()));
            if self.rng.chance(700) {
                let timeout = self.rng.pick(&["10s", "-1", "0", "30"]);
                pairs.push(("stonith-watchdog-timeout", timeout.to_owned()));
            }
        }
        let rare: [(&'static str, &[&str], usize); 5] = [
            ("stonith-action", &["off", "reboot"], 150),
            ("stonith-timeout", &["30s", "120s"], 60),
            ("startup-fencing", &["false"], 60),
            ("concurrent-fencing", &["false", "true"], 80),
            ("priority-fencing-delay", &["15s"], 80),
        ];
        for (name, values, chance) in rare {
            if self.rng.chance(chance) {
                pairs.push((name, self.rng.pick(values).to_owned()));
            }
        }
    }

    fn health_options(&mut self, pairs: &mut Pairs) {
        if !self.on(Theme::Health, 15) {
            return;
        }
        let strategy = self.rng.pick(&["migrate-on-red", "only-green", "progressive", "custom", "none"]);
        pairs.push(("node-health-strategy", strategy.to_owned()));
        for name in ["node-health-green", "node-health-yellow", "node-health-red", "node-health-base"] {
            if self.rng.chance(200) {
                let value = self.rng.pick(&["0", "10", "-10", "100", "-INFINITY", "-1000"]);
                pairs.push((name, value.to_owned()));
            }
        }
    }

    pub(super) fn make_nodes(&mut self) -> Tree {
        let count =
            usize::try_from(self.rng.weighted(&[(1, 4), (2, 40), (3, 36), (4, 13), (5, 7)])).unwrap_or(2);
        let mut names: Vec<String> = (1..=count).map(|number| format!("node{number}")).collect();
        if self.rng.chance(200) {
            self.rng.shuffle(&mut names);
        }
        let mut list = Tree::new("nodes");
        let capacity = self.on(Theme::Placement, 20) || self.on(Theme::Utilization, 20);
        for (number, name) in names.into_iter().enumerate() {
            let id = (number + 1).to_string();
            let fate = self.fate();
            let tree = Tree::new("node").with("id", &id).with("uname", &name);
            self.nodes.push(Node { id, name, fate, link: None, leaving: false, transient: Vec::new() });
            let tree = self.node_details(tree, capacity);
            list.children.push(tree);
        }
        self.make_remote_nodes(&mut list, capacity);
        list
    }

    fn fate(&mut self) -> MembershipState {
        if self.favours(Theme::Fencing) && self.rng.chance(250) {
            return self.rng.pick(&[MembershipState::Lost, MembershipState::Dead]);
        }
        if self.favours(Theme::PendingTimeout) && self.rng.chance(300) {
            return MembershipState::Pending;
        }
        if self.favours(Theme::ShutdownLocks) && self.rng.chance(250) {
            return MembershipState::Off;
        }
        self.rng.weighted(&[
            (MembershipState::Online, 880),
            (MembershipState::Off, 40),
            (MembershipState::Lost, 30),
            (MembershipState::Dead, 12),
            (MembershipState::Pending, 18),
            (MembershipState::Unseen, 20),
        ])
    }

    pub(super) fn node_details(&mut self, mut tree: Tree, capacity: bool) -> Tree {
        let mut pairs: Pairs = Vec::new();
        if self.on(Theme::Standby, 20) && self.rng.chance(500) {
            pairs.push(("standby", self.rng.pick(&["on", "true", "off"]).to_owned()));
        }
        if self.on(Theme::MaintenanceNode, 10) && self.rng.chance(600) {
            pairs.push(("maintenance", self.rng.pick(&["true", "true", "false"]).to_owned()));
        }
        if self.rng.chance(450) {
            pairs.push(("site", self.rng.pick(&["a", "b"]).to_owned()));
        }
        if self.rng.chance(300) {
            pairs.push(("rack", self.rng.pick(&["1", "2", "10"]).to_owned()));
        }
        if self.favours(Theme::Health) && self.rng.chance(400) {
            let value = self.rng.pick(&["red", "yellow", "green", "-50", "30"]);
            pairs.push(("#health-disk", value.to_owned()));
        }
        if !pairs.is_empty() {
            tree.children.push(self.nvset("instance_attributes", &pairs));
        }
        if capacity {
            let mut pairs: Pairs = vec![("cpu", self.rng.pick(&["1", "2", "4", "8"]).to_owned())];
            if self.rng.chance(400) {
                pairs.push(("memory", self.rng.pick(&["512", "1024", "4096"]).to_owned()));
            }
            tree.children.push(self.nvset("utilization", &pairs));
        }
        tree
    }

    pub(super) fn make_topology(&mut self) -> Option<Tree> {
        if !self.on(Theme::Topology, 15) {
            return None;
        }
        let devices: Vec<String> =
            self.tops.iter().filter(|top| top.device).map(|top| top.id.clone()).collect();
        let first = devices.first().cloned()?;
        let last = devices.last().cloned()?;
        let mut topology = Tree::new("fencing-topology");
        for node in self.nodes.clone() {
            if self.rng.chance(700) {
                let target = if self.rng.chance(800) {
                    ("target", node.name)
                } else {
                    ("target-pattern", ".*".into())
                };
                let level = Tree::new("fencing-level").with("id", self.id("level")).with(target.0, target.1);
                let devices = if self.rng.chance(500) { format!("{first},{last}") } else { first.clone() };
                topology.children.push(level.with("index", 1).with("devices", devices));
            }
        }
        Some(topology)
    }

    pub(super) fn make_defaults(&mut self) -> Vec<Tree> {
        let mut found = Vec::new();
        if self.rng.chance(450) {
            let mut pairs: Pairs = Vec::new();
            if self.rng.chance(600) {
                let value = self.rng.pick(&["1", "100", "INFINITY", "0", "10"]);
                pairs.push(("resource-stickiness", value.to_owned()));
            }
            if self.rng.chance(200) {
                pairs.push(("migration-threshold", self.rng.pick(&["1", "3", "5000"]).to_owned()));
            }
            if self.rng.chance(100) {
                pairs.push(("failure-timeout", self.rng.pick(&["60s", "1h"]).to_owned()));
            }
            let mut defaults = Tree::new("rsc_defaults");
            let mut set = self.nvset("meta_attributes", &pairs);
            if self.on(Theme::RulesOperations, 10) {
                let rule = self.rule(RuleContext::Resources);
                set.children.insert(0, rule);
            }
            defaults.children.push(set);
            found.push(defaults);
        }
        if self.on(Theme::RulesOperations, 100) {
            let mut pairs: Pairs = vec![("timeout", self.rng.pick(&["20s", "30s", "1min"]).to_owned())];
            if self.rng.chance(150) {
                pairs.push(("record-pending", self.rng.pick(&["true", "false"]).to_owned()));
            }
            if self.rng.chance(150) {
                pairs.push(("on-fail", self.rng.pick(&["ignore", "restart", "block", "stop"]).to_owned()));
            }
            let mut defaults = Tree::new("op_defaults");
            let mut set = self.nvset("meta_attributes", &pairs);
            if self.favours(Theme::RulesOperations) {
                let rule = self.rule(RuleContext::Operations);
                set.children.insert(0, rule);
            }
            defaults.children.push(set);
            found.push(defaults);
        }
        found
    }
}
