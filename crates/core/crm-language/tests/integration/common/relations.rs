//! Generates the random constraints and lists of a configuration, with one function per statement.

use super::generate::Generator;
use super::objects::words;

impl Generator {
    /// Returns resource sets with both kinds of brackets. Some members get a role or action from `suffixes`.
    fn sets(&mut self, suffixes: &[&str]) -> Vec<String> {
        let count = 3 + self.rng.below(4);
        let mut left = self.several(count);
        let mut tokens = Vec::new();
        while !left.is_empty() {
            let size = (1 + self.rng.below(3)).min(left.len());
            let suffix =
                if self.rng.chance(20) { format!(":{}", self.rng.pick(suffixes)) } else { String::new() };
            let mut members: Vec<String> = left.drain(..size).map(|id| id + &suffix).collect();
            match self.rng.below(4) {
                0 => {
                    members.insert(0, "(".to_string());
                    members.push(")".to_string());
                }
                1 => {
                    members.insert(0, "[".to_string());
                    if self.rng.chance(20) {
                        members.push("sequential=true".to_string());
                    }
                    members.push("]".to_string());
                }
                2 if self.rng.chance(30) => members.push("sequential=false".to_string()),
                _ => {}
            }
            tokens.extend(members);
        }
        tokens
    }

    fn two_or_sets(&mut self, suffixes: &[&str]) -> Option<Vec<String>> {
        if self.rng.chance(40) && self.resources.len() > 2 {
            return Some(self.sets(suffixes));
        }
        let mut two = self.several(2);
        if two.len() < 2 {
            return None;
        }
        for member in &mut two {
            if self.rng.chance(20) {
                *member += &format!(":{}", self.rng.pick(suffixes));
            }
        }
        Some(two)
    }

    pub(super) fn colocation(&mut self) {
        let name = self.name("col");
        let score = self.score();
        let mut tokens = words(&format!("colocation {name} {score}:"));
        let Some(resources) = self.two_or_sets(&["Started", "Promoted", "Unpromoted"]) else { return };
        tokens.extend(resources);
        if self.rng.chance(10) {
            tokens.push("node-attribute=site".to_string());
        }
        self.add_statement(tokens);
    }

    pub(super) fn order(&mut self) {
        const KINDS: [&str; 6] = ["Mandatory:", "Optional:", "Serialize:", "inf:", "0:", ""];
        let name = self.name("ord");
        let kind = self.rng.pick(&KINDS).to_string();
        let mut tokens = words(&format!("order {name} {kind}"));
        let Some(resources) = self.two_or_sets(&["start", "promote", "stop", "demote"]) else { return };
        tokens.extend(resources);
        if kind != "Serialize:" && self.rng.chance(30) {
            let value = self.rng.pick(&["true", "false"]);
            tokens.push(format!("symmetrical={value}"));
        }
        self.add_statement(tokens);
    }

    pub(super) fn ticket(&mut self) {
        let name = self.name("tkt");
        let mut tokens = words(&format!("rsc_ticket {name} ticketA:"));
        if self.rng.chance(50) {
            tokens.push(self.resource());
        } else {
            tokens.extend(self.sets(&["Promoted", "Started"]));
        }
        if self.rng.chance(50) {
            let policy = self.rng.pick(&["stop", "demote", "fence", "freeze"]);
            tokens.push(format!("loss-policy={policy}"));
        }
        self.add_statement(tokens);
    }

    pub(super) fn tag(&mut self) {
        let name = self.name("tag");
        let colon = self.rng.pick(&["", ":"]).to_string();
        let count = 1 + self.rng.below(3);
        let members = self.several(count).join(" ");
        self.add_statement(words(&format!("tag {name}{colon} {members}")));
    }

    pub(super) fn access(&mut self) {
        const RIGHTS: [&str; 9] = [
            "xpath:/cib/configuration",
            "xpath:\"//nodes\"",
            "ref:vm1",
            "type:primitive",
            "type:node attribute:x",
            "property",
            "node",
            "status",
            "nodeattr",
        ];
        let name = self.name("role");
        let mut tokens = words(&format!("role {name}"));
        if self.rng.chance(15) {
            tokens.push("description=watchers".to_string());
        }
        for _ in 0..1 + self.rng.below(3) {
            let right = self.rng.pick(&["read", "write", "deny"]);
            let what = if self.rng.chance(30) {
                let resource = self.resource();
                let set = self.rng.pick(&["meta", "params", "utilization"]);
                match (set, self.rng.chance(50)) {
                    ("utilization", _) | (_, false) => format!("{set}:{resource}"),
                    (_, true) => format!("{set}:{resource}:x"),
                }
            } else {
                self.rng.pick(&RIGHTS).to_string()
            };
            tokens.extend(words(&format!("{right} {what}")));
        }
        self.add_statement(tokens);
        self.roles.push(name.clone());
        if self.rng.chance(60) {
            let who = self.name("joe");
            let word = if self.rng.chance(70) { "acl_target" } else { "acl_group" };
            let roles = self.roles.join(" ");
            self.add_statement(words(&format!("{word} {who} {roles}")));
        }
    }

    pub(super) fn alert(&mut self) {
        let name = self.name("alert");
        let mut tokens = words(&format!("alert {name} /usr/bin/tell.sh"));
        if self.rng.chance(10) {
            tokens.push("description=\"tells all\"".to_string());
        }
        if self.rng.chance(40) {
            tokens.push("attributes".to_string());
            tokens.extend(self.pairs(&["mail_from", "subject"]));
        }
        if self.rng.chance(40) {
            tokens.extend(words("meta timeout=15s"));
        }
        if self.rng.chance(40) {
            let kinds = self.rng.some(&["nodes", "fencing", "resources"], 60);
            let names = if self.rng.chance(40) { "attributes { pingd standby }" } else { "" };
            if !kinds.is_empty() || !names.is_empty() {
                tokens.extend(words(&format!("select {} {names}", kinds.join(" "))));
            }
        }
        for number in 0..self.rng.below(3) {
            let braced = self.rng.chance(40);
            tokens.push("to".to_string());
            tokens.extend(braced.then(|| "{".to_string()));
            tokens.push(format!("/var/log/{number}.log"));
            if self.rng.chance(40) {
                tokens.push("attributes".to_string());
                tokens.extend(self.pairs(&["mail_to"]));
            }
            if self.rng.chance(30) {
                tokens.extend(words("meta timeout=5s"));
            }
            tokens.extend(braced.then(|| "}".to_string()));
        }
        self.add_statement(tokens);
    }

    pub(super) fn monitor(&mut self) {
        let Some(resource) = self.free.first().cloned() else { return };
        let timeout = self.rng.pick(&["", ":30s"]).to_string();
        let interval = 61 + self.statements.len();
        self.add_statement(words(&format!("monitor {resource} {interval}s{timeout}")));
    }

    pub(super) fn xml(&mut self) {
        let name = self.name("xmlp");
        self.add_statement(vec![
            "xml".to_string(),
            format!("<primitive id=\"{name}\" class=\"ocf\" provider=\"pacemaker\" type=\"Dummy\">"),
            format!(
                "<instance_attributes id=\"{name}-p\"><nvpair id=\"{name}-f\" name=\"fake\" value=\"a b\"/>"
            ),
            "</instance_attributes></primitive>".to_string(),
        ]);
        self.resources.push(name);
    }

    pub(super) fn bundle(&mut self) {
        let name = self.name("bnd");
        let container = self.rng.pick(&["docker", "podman"]).to_string();
        let mut tokens = words(&format!("bundle {name} {container} image=pcmk:http"));
        if self.rng.chance(60) {
            tokens.push(format!("replicas={}", 1 + self.rng.below(3)));
        }
        if self.rng.chance(30) {
            tokens.push("options=\"--log-driver=journald --x\"".to_string());
        }
        if self.rng.chance(60) {
            tokens.extend(words("network ip-range-start=192.168.1.10 host-netmask=24"));
            if self.rng.chance(60) {
                let id = self.name("port");
                tokens.extend(words(&format!("port-mapping id={id} port=80")));
            }
        }
        if self.rng.chance(60) {
            let id = self.name("store");
            tokens.extend(words(&format!(
                "storage storage-mapping id={id} source-dir=/srv/www target-dir=/var/www options=rw"
            )));
        }
        if self.rng.chance(30) {
            tokens.extend(words("meta target-role=Stopped"));
        }
        if self.rng.chance(50) && !self.free.is_empty() {
            let at = self.rng.below(self.free.len());
            let member = self.free.swap_remove(at);
            tokens.extend(words(&format!("primitive {member}")));
        }
        self.add_statement(tokens);
        self.resources.push(name);
    }

    pub(super) fn options(&mut self) {
        let word = self.rng.pick(&["property", "rsc_defaults", "op_defaults"]).to_string();
        // crmsh sorts several sets by id, although their order matters, and accepts an unnamed set only once.
        if self.statements.iter().any(|tokens| tokens[0] == word) && !self.own(100) {
            return;
        }
        let mut tokens = vec![word.clone()];
        let named = match self.rng.below(5) {
            0 => Some(format!("$id={}", self.name("set"))),
            1 => Some(format!("{}:", self.name("set").replace('.', "-"))),
            _ => None,
        };
        // crmsh puts a rule that is added later after the values.
        let ruled = named.is_some() || self.own(100);
        tokens.extend(named);
        if word != "property" && ruled && self.rng.chance(40) {
            tokens.extend(self.rule());
        }
        let names: &[&str] = match word.as_str() {
            "property" => &["stonith-enabled", "no-quorum-policy", "cluster-name", "x-own"],
            "rsc_defaults" => &["resource-stickiness", "migration-threshold", "failure-timeout"],
            _ => &["timeout", "record-pending", "on-fail"],
        };
        tokens.extend(self.pairs(names));
        self.add_statement(tokens);
    }

    pub(super) fn topology(&mut self) {
        if self.devices.is_empty() {
            return;
        }
        let mut tokens = vec!["fencing_topology".to_string()];
        // crmsh knows the nodes only after they are committed.
        if self.own(30) {
            tokens.extend(self.devices.clone());
        } else {
            let mut targets: Vec<String> = self.nodes.iter().map(|node| format!("{node}:")).collect();
            // crmsh parses these targets, but shows them as XML.
            if self.own(100) {
                targets.extend(["attr:site=a".to_string(), "pattern:web.*".to_string()]);
            }
            for target in self.rng.some(&targets, 50) {
                tokens.push(target);
                let devices = self.rng.some(&self.devices.clone(), 60);
                match devices.is_empty() {
                    true => tokens.push(self.devices[0].clone()),
                    false if self.rng.chance(30) => tokens.push(devices.join(",")),
                    false => tokens.extend(devices),
                }
            }
            if tokens.len() == 1 {
                return;
            }
        }
        self.add_statement(tokens);
    }
}
