//! Generates the random objects of a configuration, with one function per statement.

use super::generate::Generator;

/// Splits a text that has no quotes into words.
pub fn words(text: &str) -> Vec<String> {
    text.split_whitespace().map(str::to_string).collect()
}

impl Generator {
    pub(super) fn node(&mut self) {
        let name = self.name("node");
        let mut tokens = vec!["node".to_string()];
        match self.rng.below(10) {
            0 => tokens.push(format!("{}:", 1000 + self.nodes.len())),
            1 => tokens.push(format!("$id={}", 1000 + self.nodes.len())),
            _ => {}
        }
        let remote = self.rng.chance(6);
        tokens.push(if remote { format!("{name}:remote") } else { name.clone() });
        if self.rng.chance(10) {
            tokens.push("description=\"a host\"".to_string());
        }
        if self.rng.chance(30) {
            tokens.push("attributes".to_string());
            tokens.extend(self.pairs(&["standby", "site", "rack"]));
        }
        if self.rng.chance(30) {
            tokens.push("utilization".to_string());
            tokens.extend(self.utilization());
        }
        self.add_statement(tokens);
        self.nodes.push(name);
    }

    /// Adds the parts that primitives and templates have in common.
    fn parts(&mut self, id: &str, tokens: &mut Vec<String>) {
        if self.rng.chance(8) {
            tokens.push("description=\"what it is for\"".to_string());
        }
        if self.rng.chance(50) {
            tokens.push("params".to_string());
            tokens.extend(self.params());
        }
        if self.rng.chance(45) {
            tokens.push("meta".to_string());
            if !self.lists.is_empty() && self.rng.chance(20) {
                let at = self.rng.below(self.lists.len());
                tokens.push(format!("$id-ref={}", self.lists[at]));
            } else {
                let meta = self.meta();
                // crmsh does not show the id of a list, even if something refers to it.
                if !meta[0].starts_with("$id") || self.own(100) {
                    self.lists.push(id.to_string());
                }
                tokens.extend(meta);
            }
        }
        if self.rng.chance(20) {
            tokens.push("utilization".to_string());
            tokens.extend(self.utilization());
        }
        if self.rng.chance(6) {
            let name = self.name("ops");
            tokens.extend(["operations".to_string(), format!("$id={name}")]);
        }
        if self.rng.chance(60) {
            for action in ["start", "stop", "monitor"] {
                if self.rng.chance(60) {
                    tokens.extend(self.operation(action));
                }
            }
        }
    }

    fn operation(&mut self, action: &str) -> Vec<String> {
        let mut tokens = words(&format!("op {action}"));
        if action == "monitor" {
            tokens.push(format!("interval={}s", 10 + self.rng.below(50)));
        } else if self.rng.chance(40) {
            tokens.push("interval=0".to_string());
        }
        if self.rng.chance(60) {
            tokens.push(format!("timeout={}", 20 + self.rng.below(100)));
        }
        if self.rng.chance(20) {
            let what = self.rng.pick(&["ignore", "restart", "fence", "block"]);
            tokens.push(format!("on-fail={what}"));
        }
        if action == "monitor" && self.rng.chance(15) {
            tokens.push("role=Promoted".to_string());
        }
        if self.rng.chance(8) {
            tokens.push("enabled=false".to_string());
        }
        if self.rng.chance(8) {
            // crmsh rejects this parameter on an operation without an interval.
            if tokens.iter().any(|word| word.starts_with("interval")) || self.own(50) {
                tokens.push("OCF_CHECK_LEVEL=10".to_string());
            }
        } else if self.rng.chance(8) {
            tokens.extend(words("op_params depth=0"));
        }
        if self.rng.chance(8) {
            tokens.extend(words("op_meta timeout-x=3"));
        }
        tokens
    }

    pub(super) fn template(&mut self) {
        let name = self.name("tpl");
        let mut tokens = words(&format!("rsc_template {name} ocf:heartbeat:Dummy"));
        self.parts(&name, &mut tokens);
        self.add_statement(tokens);
        self.templates.push(name);
    }

    pub(super) fn primitive(&mut self) {
        const AGENTS: [&str; 6] = [
            "Dummy",
            "ocf:heartbeat:Dummy",
            "ocf:pacemaker:Dummy",
            "ocf:pacemaker:Stateful",
            "ocf:pacemaker:ping",
            "Dummy",
        ];
        let name = self.name("vm");
        let agent = self.rng.pick(&AGENTS).to_string();
        let agent = match self.templates.first() {
            Some(template) if self.rng.chance(25) => format!("@{template}"),
            _ => agent,
        };
        let mut tokens = words(&format!("primitive {name} {agent}"));
        if self.rng.chance(10) {
            tokens.extend(self.pairs(&["fake", "state"]));
        }
        self.parts(&name, &mut tokens);
        self.add_statement(tokens);
        self.free.push(name.clone());
        self.resources.push(name);
    }

    pub(super) fn device(&mut self) {
        let name = self.name("st");
        let node = self.node_name();
        let mut tokens = words(&format!("primitive {name} stonith:null params hostlist={node}"));
        if self.rng.chance(50) {
            tokens.extend(words("op monitor interval=3600s"));
        }
        self.add_statement(tokens);
        self.devices.push(name);
    }

    /// Adds a group, a clone or a promotable clone of resources that have no parent yet.
    pub(super) fn parent(&mut self) {
        let form = self.rng.below(4);
        let mut tokens = match form {
            0 | 1 if self.free.len() >= 2 => {
                let name = self.name("grp");
                let count = 1 + self.rng.below(3.min(self.free.len()));
                let members: Vec<String> = (0..count)
                    .map(|_| {
                        let at = self.rng.below(self.free.len());
                        self.free.swap_remove(at)
                    })
                    .collect();
                self.groups.push(name.clone());
                self.resources.push(name.clone());
                words(&format!("group {name} {}", members.join(" ")))
            }
            _ => {
                let from_group = !self.groups.is_empty() && self.rng.chance(40);
                let pool = if from_group { &mut self.groups } else { &mut self.free };
                if pool.is_empty() {
                    return;
                }
                let at = self.rng.below(pool.len());
                let pool = if from_group { &mut self.groups } else { &mut self.free };
                let member = pool.swap_remove(at);
                // crmsh converts `ms` to a clone only when it commits.
                let word = if self.own(40) { self.rng.pick(&["ms", "master"]) } else { "clone" };
                let name = self.name("cl");
                self.resources.push(name.clone());
                words(&format!("{word} {name} {member}"))
            }
        };
        if self.rng.chance(10) {
            tokens.push("description=together".to_string());
        }
        if self.rng.chance(50) {
            tokens.push("meta".to_string());
            if tokens[0] == "group" {
                tokens.extend(self.meta());
            } else {
                if self.rng.chance(50) {
                    tokens.push("promotable=true".to_string());
                }
                tokens.extend(self.pairs(&["interleave", "clone-max", "notify"]));
            }
        }
        if self.rng.chance(10) {
            tokens.push("params".to_string());
            tokens.extend(self.params());
        }
        self.add_statement(tokens);
    }

    pub(super) fn location(&mut self) {
        let name = self.name("loc");
        let mut tokens = words(&format!("location {name}"));
        match self.rng.below(8) {
            0 => tokens.push("/vm.*/".to_string()),
            1 => {
                tokens.push("{".to_string());
                let count = 2 + self.rng.below(2);
                tokens.extend(self.several(count));
                if self.rng.chance(30) {
                    tokens.push("sequential=false".to_string());
                }
                tokens.push("}".to_string());
            }
            _ => tokens.push(self.resource()),
        }
        if self.rng.chance(10) {
            tokens.push("role=Promoted".to_string());
        }
        if self.rng.chance(20) {
            let when = self.rng.pick(&["never", "exclusive", "always"]);
            tokens.push(format!("resource-discovery={when}"));
        }
        if self.rng.chance(50) {
            let score = self.score();
            tokens.push(format!("{score}:"));
            tokens.push(self.node_name());
        } else {
            for _ in 0..1 + self.rng.below(2) {
                tokens.extend(self.rule());
            }
        }
        self.add_statement(tokens);
    }
}
