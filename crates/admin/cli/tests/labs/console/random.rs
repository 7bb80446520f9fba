//! Random requests to all routes, made from the OpenAPI document. Most are well formed, so they reach the handlers and change the
//! lab. None can fence a host, since none confirms a host's name. None can name a fix of the hosts, since the document has those in
//! prose only. No VM can boot, since its kernel does not exist.

use std::collections::BTreeSet;

use rand::{RngExt, SeedableRng};
use rand_pcg::Pcg64;
use serde_json::{Value, json};

use super::limits::{IN_PATHS, one_of, sample};
use super::tokens::Program;
use super::{Console, hafen, settled};
use crate::support::{LabFolder, can_hold_a_lab, hosts, up};

/// Number of requests to each route. The plain resources get three times as many.
const ROUNDS: usize = 8;

struct Generator {
    dice: Pcg64,
    document: Value,
    /// A path in the lab at which there is no file.
    missing: String,
    /// The last task that a reply has named.
    task: String,
}

impl Generator {
    fn is_rare(&mut self) -> bool {
        self.dice.random_range(0..10) == 0
    }

    fn pick<'a>(&mut self, all: &'a Value) -> Option<&'a Value> {
        let all = all.as_array()?;
        all.get(self.dice.random_range(0..all.len()))
    }

    /// Returns a value for the field `name`. Nine in ten are plausible.
    fn value(&mut self, name: &str, schema: &Value) -> Value {
        if let Some(target) = schema["$ref"].as_str() {
            let schema = self.document.pointer(&target[1..]).expect("a schema").clone();
            return self.value(name, &schema);
        }
        if self.is_rare() {
            return sample(&mut self.dice, &self.document, schema);
        }
        if let Some(choice) = self.pick(&schema["enum"]).or_else(|| self.pick(&schema["examples"])) {
            return choice.clone();
        }
        if let Some(variant) = self.pick(&schema["oneOf"]) {
            return self.value(name, variant);
        }
        if let Some(fields) = schema["properties"].as_object() {
            let mut object = serde_json::Map::new();
            for (name, field) in fields {
                let is_required = schema["required"].as_array().is_some_and(|all| all.contains(&json!(name)));
                if is_required || self.dice.random_range(0..fields.len().max(2)) < 2 {
                    object.insert(name.clone(), self.value(name, field));
                }
            }
            return object.into();
        }
        match (name, schema["type"].as_str().or(schema["type"][0].as_str())) {
            (_, Some("array")) => {
                (0..self.dice.random_range(0..3)).map(|_| self.value(name, &schema["items"])).collect()
            }
            ("host", _) => json!(one_of(&mut self.dice, &["host1", "host2"])),
            ("name" | "vm", _) => json!("vm1"),
            ("kernel" | "path" | "folder", _) => json!(self.missing),
            (_, Some("integer")) => json!(self.dice.random_range(0..200)),
            _ => sample(&mut self.dice, &self.document, schema),
        }
    }

    /// Returns the path with its query.
    fn target(&mut self, route: &str, operation: &Value) -> String {
        let (mut path, mut query) = (route.to_owned(), Vec::new());
        for parameter in operation["parameters"].as_array().into_iter().flatten() {
            let name = parameter["name"].as_str().expect("a name");
            let odd = self.is_rare().then(|| one_of(&mut self.dice, &IN_PATHS).to_owned());
            let plausible = match name {
                // A wait would only take time.
                "wait" => "0".to_owned(),
                _ if parameter["in"] == "query" => self
                    .value(name, &parameter["schema"])
                    .to_string()
                    .replace(|sign: char| !sign.is_ascii_alphanumeric(), ""),
                _ if route.contains("/tasks/") => self.task.clone(),
                _ if route.contains("/hosts/") => "host2".to_owned(),
                _ => one_of(&mut self.dice, &["vm1", "vm1", "vm2"]).to_owned(),
            };
            let value = odd.unwrap_or(plausible);
            path = path.replace(&format!("{{{name}}}"), &value);
            if parameter["in"] == "query" && (parameter["required"] == true || self.dice.random::<bool>()) {
                query.push(format!("{name}={value}"));
            }
        }
        format!("{path}?{}", query.join("&"))
    }
}

#[test]
fn full_random_requests_from_the_document_get_no_server_error() {
    if !can_hold_a_lab() {
        return;
    }
    let place = LabFolder::new();
    let (lab, _lease) = up(&place, hosts(2));
    settled(&lab);
    let console = Console::start(&lab, "host1");
    let admin = Program::add(&lab, &console, "boss --role administrator");
    let document: Value = serde_json::from_str(&hafen_web_console::document()).expect("JSON");
    let missing = lab.layout().shared().join("missing").display().to_string();
    let vm =
        json!({ "hypervisor": "qemu", "kernel": missing, "memory_mib": 64, "state": "stopped" }).to_string();
    let mut generator = Generator {
        dice: Pcg64::seed_from_u64(57),
        document: document.clone(),
        missing,
        task: "0".repeat(8),
    };
    let mut served = BTreeSet::new();
    for round in 0..3 * ROUNDS {
        admin.send("PUT /api/v2/vms/vm1?wait=10", None, &vm);
        for (route, methods) in document["paths"].as_object().expect("paths").iter().rev() {
            // The stream never ends.
            if route.ends_with("/live") || round >= ROUNDS && !route.starts_with("/api/v2/") {
                continue;
            }
            for (method, operation) in methods.as_object().expect("methods").iter().rev() {
                let schema = operation.pointer("/requestBody/content/application~1json/schema");
                let body = schema.map(|schema| generator.value("", schema).to_string()).unwrap_or_default();
                let request = format!("{} {}", method.to_uppercase(), generator.target(route, operation));
                let header = generator.is_rare().then_some(("if-match", "\"other\""));
                let reply = admin.send(&request, header, &body);
                assert!((200..500).contains(&reply.status), "{request} {body}: {reply:?}");
                let json: Value = serde_json::from_str(&reply.body).unwrap_or_default();
                assert!(
                    reply.status < 400 || json["kind"].is_string(),
                    "{request} {body} has no code: {reply:?}"
                );
                if let Some(task) = json["task"]["id"].as_str() {
                    generator.task = task.to_owned();
                }
                served.extend((reply.status < 300).then(|| format!("{method} {route}")));
            }
        }
    }
    for route in [
        "put /api/v2/vms/{name}",
        "delete /api/v2/vms/{name}",
        "put /api/v2/hosts/{name}",
        "get /api/v2/tasks/{id}",
    ] {
        assert!(served.contains(route), "no request got through to {route}: {served:?}");
    }
    assert!(!hafen(&lab, "events --json").contains("fence-start"));
}
