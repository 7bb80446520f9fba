//! Every route of the API in every role.

use serde_json::{Value, json};

use super::http::ask;
use super::{Console, JSON, PASSWORD, hafen, settled};
use crate::support::{Place, can_hold_a_lab, hosts, up};

const RIGHTS: [&str; 5] = ["public", "session", "viewer", "operator", "administrator"];
/// These end the session, never end, or need a WebSocket. The table of the socket covers what they ask the daemon.
const NOT_PLAYED: [&str; 4] = ["/log-in", "/log-out", "/live", "/console/{kind}"];

fn session(console: &Console, user: &str) -> String {
    let answer = ask(
        console.address,
        "POST /api/v1/log-in",
        &[JSON],
        &json!({ "user": user, "password": PASSWORD }).to_string(),
    );
    answer.header("set-cookie").and_then(|cookie| cookie.split(';').next()).expect("a session").to_owned()
}

#[test]
fn every_route_needs_its_declared_right_and_shows_no_secret() {
    if !can_hold_a_lab() {
        return;
    }
    let place = Place::new();
    let (lab, _lease) = up(&place, hosts(2));
    settled(&lab);
    let definition = hafen_vm::pack(
        "<domain type='qemu'><name>web</name><memory>65536</memory><devices><graphics type='vnc' passwd='rowan'/>\
         <disk type='file' device='disk'><source file='/none'/><target dev='vda'/></disk></devices></domain>",
    );
    hafen(
        &lab,
        &format!(
            "crm configure primitive web ocf:pacemaker:Dummy params passwd=rowan meta definition={definition}"
        ),
    );
    let version = lab.client("host1", std::time::Duration::from_secs(30)).unwrap().status().unwrap().version;
    hafen(&lab, "user add ops2 --role viewer");
    hafen(&lab, "user add ops3 --role operator --vm web");
    settled(&lab);
    let console = Console::start(&lab, "host1");
    let document: Value = serde_json::from_str(&hafen_console::document()).unwrap();
    let values = [
        ("{id}", "web"),
        ("{host}", "host1"),
        ("{disk}", "vda"),
        ("{version}", &version),
        ("{number}", "1?at=0"),
        ("{name}", "x"),
    ];
    let mut wrong = Vec::new();
    for (held, user) in (1..).zip(["ops1", "ops2", "ops3"]) {
        let session = session(&console, user);
        let mut body = json!({
            "proposals": [{ "change": "restart", "resource": "web" }], "resources": ["web"], "typed": "host1", "text": "",
            "wish": { "change": "resize", "vm": "web", "cpus": 2 }, "mend": { "fix": "push-files" },
        });
        let preview = console.ask(&session, "POST /api/v1/proposals/consider", &body.to_string());
        body["seen"] = serde_json::from_str::<Value>(&preview.body).unwrap()["seen"].take();
        for (route, methods) in document["paths"].as_object().unwrap() {
            assert_ne!(methods, &json!({}), "{route} is not described");
            let path = values.iter().fold(route.clone(), |path, (name, value)| path.replace(name, value));
            for (method, operation) in methods.as_object().unwrap() {
                let needed =
                    RIGHTS.iter().position(|right| operation["x-right"] == *right).expect("a declared right");
                if NOT_PLAYED.iter().any(|end| route.ends_with(end)) {
                    continue;
                }
                let answer =
                    console.ask(&session, &format!("{} {path}", method.to_uppercase()), &body.to_string());
                if (answer.status == 403) != (held < needed) || answer.body.contains("rowan") {
                    wrong.push(format!("{user}: {method} {path}: {} {:.200}", answer.status, answer.body));
                }
            }
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
    assert!(hafen(&lab, "config history").contains("ops3: console"), "the operator has restarted it");
}
