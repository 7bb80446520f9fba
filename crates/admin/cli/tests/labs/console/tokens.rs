//! API tokens and the plain resources, as a program uses them on two hosts.

use hafen_lab::{Lab, LabSpec};
use serde_json::{Value, json};

use super::http::{HttpResponse, ask};
use super::{Console, JSON, eventually, hafen, operations, settled};
use crate::support::{EXECUTABLE, LabFolder, can_hold_a_lab, guest, hosts, shell, up};

/// A program with a token.
pub(super) struct Program<'a> {
    console: &'a Console,
    authorization: String,
}

impl<'a> Program<'a> {
    /// Adds a token on host1. `arguments` begin with its name.
    pub(super) fn add(lab: &Lab, console: &'a Console, arguments: &str) -> Self {
        let secret = shell(lab, "host1", &format!("{EXECUTABLE} api-token add {arguments}"));
        assert!(secret.starts_with("hafen_") && secret.len() == 70, "{arguments}: {secret}");
        assert!(!hafen(lab, "config show").contains(&secret[6..]), "only a hash is stored");
        Self { console, authorization: format!("Bearer {secret}") }
    }

    fn on<'b>(&self, console: &'b Console) -> Program<'b> {
        Program { console, authorization: self.authorization.clone() }
    }

    pub(super) fn send(&self, request: &str, header: Option<(&str, &str)>, body: &str) -> HttpResponse {
        let headers =
            Vec::from_iter([JSON, ("authorization", self.authorization.as_str())].into_iter().chain(header));
        ask(self.console.address, request, &headers, body)
    }

    /// Returns the reply to a request that must succeed.
    #[track_caller]
    pub(super) fn does(&self, request: &str, body: &Value) -> Value {
        let reply = self.send(request, None, &body.to_string());
        assert_eq!(reply.status, 200, "{request} {body}: {reply:?}");
        parsed(&reply)
    }

    #[track_caller]
    pub(super) fn get(&self, path: &str) -> Value {
        self.does(&format!("GET /api/v2/{path}"), &Value::Null)
    }

    /// Returns the status and the error code of a reply, as in `403 permission`.
    pub(super) fn code(&self, request: &str, body: &Value) -> String {
        code(&self.send(request, None, &body.to_string()))
    }
}

fn parsed(reply: &HttpResponse) -> Value {
    serde_json::from_str(&reply.body).unwrap_or_else(|_| panic!("{reply:?}"))
}

fn code(reply: &HttpResponse) -> String {
    format!("{} {}", reply.status, parsed(reply)["kind"].as_str().unwrap_or_default()).trim().to_owned()
}

pub(super) fn version(lab: &Lab) -> String {
    let status = lab.client("host1", std::time::Duration::from_secs(30)).map(|mut client| client.status());
    let version = status.expect("a daemon").expect("a status").version;
    version.rsplit_once('.').expect("three numbers").0.to_owned()
}

#[test]
fn a_program_manages_a_vm_with_tokens_on_two_hosts() {
    let Some(guest) = guest().filter(|_| can_hold_a_lab()) else { return };
    let place = LabFolder::new();
    let (lab, _lease) = up(&place, LabSpec { vms: 1, guest_dir: Some(guest), ..hosts(3) });
    settled(&lab);
    let consoles = ["host1", "host2"].map(|host| Console::start(&lab, host));
    let admin = Program::add(&lab, &consoles[0], "boss --role administrator");
    let operator = Program::add(&lab, &consoles[1], "ops --role operator --expires never");
    let viewer = Program::add(&lab, &consoles[1], "watch --role viewer");
    the_same_put_twice_changes_nothing(&lab, &admin);
    a_migration_changes_no_setting(&admin, &operator);
    every_route_needs_its_role(&lab, &viewer, &operator, &admin);
    errors_have_codes(&admin);
    admin.does("POST /api/v2/vms/vm1/power?wait=50", &json!({ "action": "force-off" }));
    assert_eq!(admin.does("DELETE /api/v2/vms/vm1?wait=50", &Value::Null)["task"]["state"], "succeeded");
    assert!(admin.get("vms") == json!({ "vms": [] }) && lab.layout().guest_disk("vm1").exists());

    let listed: Value =
        serde_json::from_str(&shell(&lab, "host1", &format!("{EXECUTABLE} api-token list --json")))
            .expect("JSON");
    assert!(
        listed[1]["name"] == "ops" && listed[1]["last_used_ms"].is_u64() && listed[1]["expires_ms"].is_null(),
        "{listed}"
    );
    a_revoked_token_never_returns(&lab, &consoles, &admin, &operator);
    wrong_secrets_have_to_wait(&consoles[0], &viewer.on(&consoles[0]));
}

fn the_same_put_twice_changes_nothing(lab: &Lab, admin: &Program<'_>) {
    let (before, first) = (version(lab), admin.get("vms/vm1"));
    assert_eq!(admin.does("PUT /api/v2/vms/vm1", &first)["changed"], false, "a reply can be sent back");
    let wanted = json!({ "tags": ["eu"], "notes": "Owner: <ann>\nsecond line", "priority": 5 });
    let dry = admin.does("PUT /api/v2/vms/vm1?dry_run=true", &wanted);
    assert_eq!(dry["diff"][0], json!({ "field": "tags", "before": [], "after": ["eu"] }), "{dry}");
    assert!(dry["changed"] == true && dry["task"].is_null() && version(lab) == before, "{dry}");

    let put = |etag: &Value| {
        admin.send(
            "PUT /api/v2/vms/vm1?wait=50",
            Some(("if-match", etag.as_str().expect("a tag"))),
            &wanted.to_string(),
        )
    };
    let done = parsed(&put(&first["etag"]));
    assert!(done["task"]["state"] == "succeeded" && done["task"]["user"] == "token:boss", "{done}");
    assert_eq!(done["diff"], dry["diff"]);
    assert_eq!(code(&put(&first["etag"])), "412 precondition");
    let (after, second) = (version(lab), admin.get("vms/vm1"));
    assert!(["tags", "notes", "priority"].iter().all(|field| second[field] == wanted[field]), "{second}");
    let again = parsed(&put(&second["etag"]));
    assert!(again["changed"] == false && again["task"].is_null() && version(lab) == after, "{again}");
    assert!(
        admin.get("vms?tag=eu")["vms"][0]["etag"] == second["etag"]
            && admin.get("vms?tag=us")["vms"] == json!([])
    );
    eventually("the change is on record", || {
        hafen(lab, "config history").contains("token:boss: console at 127.0.0.1")
    });
    assert_eq!(admin.code("PUT /api/v2/vms/vm1", &json!({ "memory_mib": 999 })), "422 immutable");
}

fn a_migration_changes_no_setting(admin: &Program<'_>, operator: &Program<'_>) {
    let before = admin.send("GET /api/v2/vms/vm1", None, "");
    let target = if parsed(&before)["status"]["host"] == "host2" { "host1" } else { "host2" };
    let moved = operator.does("POST /api/v2/vms/vm1/migrate?wait=50", &json!({ "host": target }));
    let task = moved["task"]["id"].as_str().expect("a task");
    assert_eq!(admin.get(&format!("tasks/{task}"))["state"], "succeeded", "the other host shows it");
    let after = admin.send("GET /api/v2/vms/vm1", None, "");
    assert_eq!(parsed(&after)["status"]["host"], target);
    assert!(after.header("etag").is_some() && after.header("etag") == before.header("etag"));
    assert_eq!(
        admin.does("PUT /api/v2/vms/vm1", &parsed(&before))["changed"],
        false,
        "the host is output only"
    );

    for (standby, query, changed) in
        [(true, "?dry_run=true", true), (true, "", true), (true, "", false), (false, "", true)]
    {
        let reply = operator.does(&format!("PUT /api/v2/hosts/host3{query}"), &json!({ "standby": standby }));
        assert_eq!(reply["changed"], changed, "{reply}");
    }
    assert_eq!(operator.code("PUT /api/v2/hosts/host3", &json!({ "maintenance": true })), "403 permission");
    assert_eq!(
        operator.does("POST /api/v2/hosts/host3/drain?wait=50", &Value::Null)["task"]["state"],
        "succeeded"
    );
    assert_eq!(admin.get("hosts/host3")["standby"], true);
    admin.does("PUT /api/v2/hosts/host3", &json!({ "standby": false }));
    let events = admin.get("events?limit=2")["events"].clone();
    assert_eq!(
        admin.get(&format!("events?limit=1&after={}", events[0]["number"]))["events"],
        json!([events[1]])
    );
}

/// Plays each route that a role may not use, and each that reads. Access control is off, which must not matter to a token.
fn every_route_needs_its_role(lab: &Lab, viewer: &Program<'_>, operator: &Program<'_>, admin: &Program<'_>) {
    settled(lab);
    let (before, task) = (version(lab), admin.get("tasks")["tasks"][0]["id"].clone());
    for (method, path, operation) in operations(&mut || "*".to_owned()) {
        let (name, body) = match (path.split('/').nth(3), path.rsplit('/').next()) {
            _ if !path.starts_with("/api/v2/") || path == "/api/v2/pools/*" => continue,
            // These need an image or a stored definition, so `vms` plays them.
            (Some("images"), Some("*")) | (_, Some("devices")) if method == "GET" => continue,
            (Some("images" | "uploads"), _) => ("vm1", json!({})),
            (Some("imports"), _) => ("vm1", json!({ "path": "/nonexistent" })),
            (Some("restores" | "test-restores"), _) => ("vm1", json!({ "vm": "vm1" })),
            (_, Some("move")) => ("vm1", json!({ "pool": "fast" })),
            _ if path.contains("/snapshots") || path.contains("/backup") => ("vm1", json!({})),
            (_, Some("cards")) => ("vm1", json!({ "bridge": "br0" })),
            (_, Some("tpm")) => ("vm1", json!({ "has_tpm": true })),
            _ if ["/disks", "/cds", "/cards"].iter().any(|part| path.contains(part)) => ("vm1", json!({})),
            // The right to cancel or resume is that of an open task, and this one has ended.
            (_, Some("cancel" | "resume")) => continue,
            (Some("hosts"), Some("*")) => ("host3", json!({ "standby": true })),
            (Some("hosts"), _) => ("host3", Value::Null),
            (Some("tasks"), _) => (task.as_str().expect("a task"), Value::Null),
            (_, Some("power")) => ("vm1", json!({ "action": "reset" })),
            (_, Some("migrate")) => ("vm1", json!({ "host": "host3" })),
            _ => ("vm1", json!({ "notes": "mine" })),
        };
        let request = format!("{method} {}", path.replace('*', name));
        let (programs, expected) = match operation["x-right"].as_str() {
            Some("administrator") => (vec![viewer, operator], "403 permission"),
            Some("operator") => (vec![viewer], "403 permission"),
            _ => (vec![viewer], "200"),
        };
        for program in programs {
            let reply = program.send(&request, None, &body.to_string());
            assert!(
                reply.status == 200 && expected == "200" || code(&reply) == expected,
                "{request}: {reply:?}"
            );
        }
    }
    assert_eq!(viewer.code("PUT /api/v2/vms/vm1", &json!({ "state": "stopped" })), "403 permission");
    assert_eq!(operator.code("POST /api/v1/hosts/host3/forget-fencings", &json!({})), "403 permission");
    let heir = json!({ "token": { "name": "heir", "role": "viewer", "expires": "1h" } });
    for route in ["preview", "create", "watch/revoke"] {
        assert_eq!(admin.code(&format!("POST /api/v1/tokens/{route}"), &heir), "403 permission", "{route}");
    }
    assert_eq!(version(lab), before);
}

fn errors_have_codes(admin: &Program<'_>) {
    for (request, body, expected) in [
        ("PUT /api/v2/vms/vm1", "{", "400 malformed"),
        ("PUT /api/v2/vms/vm1", r#"{"host":"host1"}"#, "422 malformed"),
        ("PUT /api/v2/vms/vm1?dryrun=true", "{}", "400 malformed"),
        ("PUT /api/v2/vms/new", "{}", "422 invalid"),
        ("PATCH /api/v2/vms/vm1", "{}", "405 method"),
        ("GET /api/v2/vms/none", "", "404 not-found"),
        ("GET /api/v2/none", "", "404 not-found"),
        ("GET /api/v2/tasks/00000000", "", "404 not-found"),
    ] {
        assert_eq!(code(&admin.send(request, None, body)), expected, "{request}");
    }
}

fn a_revoked_token_never_returns(
    lab: &Lab,
    consoles: &[Console; 2],
    admin: &Program<'_>,
    operator: &Program<'_>,
) {
    let hosts = |program: &Program<'_>| program.code("GET /api/v2/hosts", &Value::Null);
    let standby =
        |program: &Program<'_>| program.code("PUT /api/v2/hosts/host3", &json!({ "standby": true }));
    let health = || ask(consoles[1].address, "GET /healthz", &[], "");
    let backup = lab.layout().shared().join("backup.xml").display().to_string();
    let brief = Program::add(lab, &consoles[0], "brief --role viewer --expires 1s");
    hafen(lab, "crm_attribute -n stonith-action -v off");
    hafen(lab, &format!("config show >{backup}"));
    assert_eq!(health().status, 200);

    // host2 is off during the revocation, and then comes up alone.
    lab.power().off("host2").expect("it is off");
    eventually("its health is bad", || {
        parsed(&health()) == json!({ "healthy": false, "daemon": false, "quorum": false })
    });
    let revoke = format!("{EXECUTABLE} api-token revoke ops; {EXECUTABLE} api-token list");
    eventually("it is revoked", || {
        shell(lab, "host1", &revoke).contains("boss") && hosts(&operator.on(&consoles[0])) == "401 log-in"
    });
    let undone = shell(lab, "host1", &format!("{EXECUTABLE} config undo --yes 2>&1"));
    assert!(undone.contains("only `hafen api-token`"), "{undone}");
    for line in ["config load --force --yes", "cibadmin --replace --force -o configuration -x"] {
        hafen(lab, &format!("{line} {backup}"));
        assert_eq!([hosts(&operator.on(&consoles[0])), hosts(admin)], ["401 log-in", "200"], "{line}");
    }
    assert!(hafen(lab, "crm configure delete hafen-api-tokens").contains("API tokens stay as they are"));
    eventually("the brief token has expired", || hosts(&brief) == "401 log-in");
    ["host1", "host3"].iter().for_each(|host| lab.power().off(host).expect("it is off"));
    lab.power().on("host2").expect("it is on");
    eventually("it has no quorum", || {
        parsed(&health()) == json!({ "healthy": false, "daemon": true, "quorum": false })
    });
    assert_eq!(
        [hosts(operator), standby(operator)],
        ["200", "503 no-quorum"],
        "it has missed the revocation"
    );
    ["host1", "host3"].iter().for_each(|host| lab.power().on(host).expect("it is on"));
    eventually("it is healthy", || health().status == 200);
    assert_eq!([standby(operator), standby(&admin.on(&consoles[1]))], ["401 log-in", "200"]);
}

fn wrong_secrets_have_to_wait(console: &Console, valid: &Program<'_>) {
    valid.get("hosts");
    let guess = |number: u32| {
        Program { console, authorization: format!("Bearer hafen_{number}") }
            .code("GET /api/v2/hosts", &Value::Null)
    };
    let codes: Vec<String> = (0..6).map(guess).collect();
    assert!(codes[0] == "401 log-in" && codes[5] == "429 too-many", "{codes:?}");
    valid.get("hosts");
}
