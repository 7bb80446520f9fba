//! The web console: authentication, bad input, the cluster's independence of it, and its pages in a browser.

mod accounts;
mod api;
mod automation;
mod backups;
mod charts;
mod creator;
mod demo;
mod http;
mod large;
mod large_load;
mod limits;
mod pages;
mod random;
mod roles;
mod screens;
mod tokens;
mod vms;

use std::io::{BufRead, BufReader, Write};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use hafen_lab::{Lab, Lease};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};

use crate::support::{EXECUTABLE, LabFolder, can_hold_a_lab, hosts, program, shell, up};
use http::{HttpResponse, ask};

const PASSWORD: &str = "open sesame";
const JSON: (&str, &str) = ("content-type", "application/json");

/// A web console process, killed on drop.
struct Console {
    process: Child,
    address: SocketAddr,
    log: Arc<Mutex<String>>,
}

impl Console {
    fn start(lab: &Lab, host: &str) -> Self {
        let root = lab.layout().root();
        Self::of(&root.join("accounts"), |command| command.args(["--host", host, "--lab"]).arg(root))
    }

    /// Starts a console with test accounts. `finds` adds the options that select its daemon.
    fn of(accounts: &Path, finds: impl FnOnce(&mut Command) -> &mut Command) -> Self {
        std::fs::write(
            accounts,
            ["demo", "ops1", "ops2", "ops3"].map(|user| format!("{user} {PASSWORD}\n")).concat(),
        )
        .expect("written");
        let mut command = Command::new(program());
        command.args(["console", "--listen", "127.0.0.1:0", "--accounts"]).arg(accounts);
        finds(&mut command);
        Self::spawn(&mut command)
    }

    fn spawn(command: &mut Command) -> Self {
        let mut process = command.stderr(Stdio::piped()).spawn().expect("it starts");
        let mut stderr_lines =
            BufReader::new(process.stderr.take().expect("piped")).lines().map_while(Result::ok);
        let address =
            stderr_lines.find_map(|line| line.split_once("://")?.1.trim().trim_end_matches('/').parse().ok());
        let log = Arc::<Mutex<String>>::default();
        let written = Arc::clone(&log);
        std::thread::spawn(move || {
            stderr_lines.for_each(|line| written.lock().expect("a log").push_str(&(line + "\n")))
        });
        Self { process, address: address.expect("it says where it listens"), log }
    }

    /// Returns the console's log since it began to listen.
    fn log(&self) -> String {
        self.log.lock().expect("a log").clone()
    }

    fn ask(&self, session: &str, request: &str, body: &str) -> HttpResponse {
        ask(self.address, request, &[JSON, ("cookie", session)], body)
    }

    fn id(&self) -> Pid {
        Pid::from_child(&self.process)
    }

    /// A field of `/proc/PID/status`.
    fn memory_kib(&self, field: &str) -> u64 {
        let status = std::fs::read_to_string(format!("/proc/{}/status", self.process.id())).expect("it runs");
        let line = status.lines().find(|line| line.starts_with(field));
        line.and_then(|line| line.split_whitespace().nth(1)?.parse().ok()).expect("a size")
    }

    fn log_in(&self, password: &str) -> HttpResponse {
        let body = json!({ "user": "demo", "password": password }).to_string();
        ask(self.address, "POST /api/v1/log-in", &[JSON], &body)
    }

    /// Logs in and returns the session cookie.
    fn session(&self) -> String {
        let answer = self.log_in(PASSWORD);
        assert_eq!(answer.status, 200, "{answer:?}");
        let cookie = answer.header("set-cookie").expect("a cookie");
        assert!(cookie.contains("HttpOnly") && cookie.contains("SameSite=Strict"), "{cookie}");
        cookie.split(';').next().unwrap_or_default().to_owned()
    }

    fn signal(&self, signal: Signal) {
        kill_process(self.id(), signal).expect("it is there");
    }
}

impl Drop for Console {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

fn eventually(what: &str, mut holds: impl FnMut() -> bool) {
    for _ in 0..600 {
        if holds() {
            return;
        }
        std::thread::sleep(Duration::from_millis(200));
    }
    panic!("timed out: {what}");
}

/// The output of a `hafen` command on host1, which must succeed.
fn hafen(lab: &Lab, line: &str) -> String {
    let output = shell(lab, "host1", &format!("{EXECUTABLE} {line} 2>&1; echo [$?]"));
    assert!(output.ends_with("[0]"), "{line}: {output}");
    output
}

fn settled(lab: &Lab) {
    let status = || lab.client("host1", Duration::from_secs(30)).ok()?.status().ok();
    eventually("the cluster settles", || {
        status().is_some_and(|now| {
            now.quorate
                && now.waiting_for.is_none()
                && now.hosts.iter().all(|host| host.state.as_str() == "online")
        })
    });
}

/// Starts three hosts, and the console of host1 once they have settled.
fn three_hosts_with_console() -> (LabFolder, Lab, Lease, Console) {
    let place = LabFolder::new();
    let (lab, lease) = up(&place, hosts(3));
    settled(&lab);
    let console = Console::start(&lab, "host1");
    (place, lab, lease, console)
}

/// Every operation of the API: its method, its path with values for the variable parts, and its description.
fn operations(fill: &mut dyn FnMut() -> String) -> Vec<(String, String, Value)> {
    let document: Value = serde_json::from_str(&hafen_web_console::document()).expect("JSON");
    let mut all = Vec::new();
    for (path, methods) in document["paths"].as_object().expect("paths") {
        for (method, operation) in methods.as_object().expect("methods") {
            let parts =
                path.split('/').map(|part| if part.starts_with('{') { fill() } else { part.to_owned() });
            all.push((method.to_uppercase(), parts.collect::<Vec<_>>().join("/"), operation.clone()));
        }
    }
    all
}

#[test]
fn unauthenticated_clients_get_nothing() {
    if !can_hold_a_lab() {
        return;
    }
    let place = LabFolder::new();
    let (lab, _lease) = up(&place, hosts(1));
    let console = Console::start(&lab, "host1");
    const OPEN: [&str; 5] =
        ["/api/v1/about", "/api/v1/log-in", "/api/v1/log-out", "/api/v1/openapi.json", "/healthz"];
    for (method, path, _) in operations(&mut || "vm1".to_owned()) {
        if !OPEN.contains(&path.as_str()) {
            let answer = ask(console.address, &format!("{method} {path}"), &[JSON], "{}");
            assert_eq!(answer.status, 401, "{method} {path}: {answer:?}");
        }
    }
    let page = ask(console.address, "GET /vm/vm1", &[], "");
    let policy = page.header("content-security-policy").expect("a policy");
    assert!(
        page.status == 200 && policy.contains("default-src 'none'") && !policy.contains("unsafe"),
        "{policy}"
    );

    let session = console.session();
    let with = |more: &[(&'static str, &str)], request: &str, body: &str| {
        let headers: Vec<(&str, &str)> =
            [JSON, ("cookie", session.as_str())].into_iter().chain(more.iter().copied()).collect();
        ask(console.address, request, &headers, body).status
    };
    assert_eq!(with(&[], "GET /api/v1/session", ""), 200);
    assert_eq!(
        with(&[], "POST /api/demo", r#"{"action":"heal"}"#),
        404,
        "only the demo's console has that route"
    );
    // The browser also sends the cookie with requests from another site's page.
    let consider = ("POST /api/v1/proposals/consider", r#"{"proposals":[]}"#);
    assert_eq!(with(&[("origin", "https://example.org")], consider.0, consider.1), 403);
    assert_eq!(with(&[("sec-fetch-site", "cross-site")], consider.0, consider.1), 403);
    assert_eq!(with(&[("origin", &format!("http://{}", console.address))], consider.0, consider.1), 200);
    assert_eq!(with(&[], consider.0, &" ".repeat(1 << 20)), 413, "a body that is too long");
    assert_eq!(with(&[], "POST /api/v1/log-out", ""), 204);
    assert_eq!(with(&[], "GET /api/v1/session", ""), 401, "the session has ended");

    let answers: Vec<u16> = (0..7).map(|_| console.log_in("guess").status).collect();
    assert_eq!(answers, [401, 401, 401, 401, 401, 429, 429]);
    let wait = console.log_in(PASSWORD);
    assert!(
        wait.status == 429 && wait.body.contains("wait_seconds"),
        "also the right one has to wait: {wait:?}"
    );
}

/// Makes a self-signed certificate and its key.
fn certificate(folder: &Path) -> [PathBuf; 2] {
    let [certificate, key] = ["cert.pem", "key.pem"].map(|name| folder.join(name));
    let made = Command::new("openssl")
        .args([
            "req",
            "-x509",
            "-newkey",
            "ec",
            "-pkeyopt",
            "ec_paramgen_curve:prime256v1",
            "-nodes",
            "-subj",
            "/CN=localhost",
        ])
        .arg("-keyout")
        .arg(&key)
        .arg("-out")
        .arg(&certificate)
        .output()
        .expect("openssl");
    assert!(made.status.success(), "{made:?}");
    [certificate, key]
}

/// With TLS, browsers use HTTP/2, which carries the host name in `:authority` instead of `Host`.
#[test]
fn a_browser_logs_in_over_tls() {
    let folder = tempfile::tempdir().expect("a folder");
    let [certificate, key] = certificate(folder.path());
    let console = Console::of(&folder.path().join("accounts"), |command| {
        command.env("HAFEN_SOCKET", folder.path().join("none"));
        command.arg("--certificate").arg(&certificate).arg("--key").arg(&key)
    });
    let url = format!("https://{}/api/v1/log-in", console.address);
    let log_in = |origin: &str| {
        let body = json!({ "user": "demo", "password": PASSWORD }).to_string();
        let origin = format!("origin: {origin}");
        let asked = Command::new("curl")
            .args([
                "-sk",
                "--http2",
                "--noproxy",
                "*",
                "-o",
                "/dev/null",
                "-w",
                "%{http_version} %{http_code}",
                "-H",
                &origin,
            ])
            .args(["-H", "content-type: application/json", "-d", &body, &url])
            .output();
        String::from_utf8(asked.expect("curl").stdout).expect("text")
    };
    assert_eq!(log_in(&format!("https://{}", console.address)), "2 200");
    assert_eq!(log_in("https://example.org"), "2 403");
}

/// Writes a user database with `ops1` to `ops4` and `guest1`. `members` are in the group `haclient`.
fn write_users(folder: &Path, members: &str) {
    let hashed = Command::new("openssl").args(["passwd", "-6", PASSWORD]).output().expect("openssl");
    let hashed = String::from_utf8(hashed.stdout).expect("text");
    let users = ["ops1", "ops2", "ops3", "ops4", "guest1"];
    let passwd = users.map(|name| format!("{name}:x:60001:60001::/:/bin/sh\n")).concat();
    let shadow = users.map(|name| format!("{name}:{}:20000:0:99999:7:::\n", hashed.trim())).concat();
    let pam = "auth required pam_unix.so\naccount required pam_unix.so\n";
    for (name, text) in [
        ("passwd", format!("root:x:0:0::/root:/bin/sh\n{passwd}")),
        ("shadow", format!("root:*:20000:0:99999:7:::\n{shadow}")),
        ("group", format!("root:x:0:\nusers1:x:60001:\nhaclient:x:60002:{members}\n")),
        ("pam", pam.to_owned()),
    ] {
        std::fs::write(folder.join(name), text).expect("written");
    }
}

/// `hafen console` in namespaces of its own, with the user database of a folder and an empty network.
fn with_own_users(folder: &Path) -> Command {
    let script = "for file in passwd shadow group; do mount --bind \"$0/$file\" /etc/$file; done; \
                  mount --bind \"$0/pam\" /etc/pam.d/other; mount -t tmpfs none /run; ip link set lo up; exec \"$@\"";
    let mut command = Command::new("unshare");
    command.args(["--mount", "--net", "sh", "-euc", script]).arg(folder).args([EXECUTABLE, "console"]);
    command.env("HAFEN_SOCKET", folder.join("none"));
    command
}

/// The console uses the host's accounts: PAM checks the password, and group membership grants access.
#[test]
fn passwords_are_those_of_the_host() {
    if !can_hold_a_lab() {
        return;
    }
    let folder = tempfile::tempdir().expect("a folder");
    write_users(folder.path(), "ops1");
    let ask = |user: &str, password: &str| {
        let mut child = with_own_users(folder.path())
            .arg("--check-password")
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .expect("it starts");
        let question = json!({ "number": 1, "user": user, "password": password, "address": "192.0.2.1" });
        child.stdin.take().expect("piped").write_all(question.to_string().as_bytes()).expect("asked");
        let output = child.wait_with_output().expect("it ends");
        String::from_utf8_lossy(&output.stdout).trim().to_owned()
    };
    assert!(ask("ops1", PASSWORD).contains("welcome"));
    assert_eq!(ask("ops1", "guess"), "\"wrong\"");
    assert_eq!(ask("guest1", PASSWORD), "\"not-in-group\"");
    assert_eq!(ask("guest1", "guess"), "\"not-in-group\"", "the password of another account is not tested");
    assert_eq!(ask("nobody1", PASSWORD), "\"not-in-group\"");
    assert_eq!(ask("ops1", ""), "\"wrong\"");
}

/// The status of a log-in from inside the network namespace of a process; `000` if nothing listens.
fn log_in_beside(process: &Child, url: &str, user: &str, password: &str) -> String {
    let mut curl = Command::new("nsenter");
    curl.args(["--net", "--target", &process.id().to_string(), "curl", "-sk", "--noproxy", "*"]);
    curl.args(["-o", "/dev/null", "-w", "%{http_code}", "-H", "content-type: application/json", "-d"]);
    curl.arg(json!({ "user": user, "password": password }).to_string()).arg(format!("{url}api/v1/log-in"));
    String::from_utf8(curl.output().expect("curl").stdout).expect("text")
}

#[test]
fn the_port_opens_when_the_first_user_joins_the_group() {
    if !can_hold_a_lab() {
        return;
    }
    let folder = tempfile::tempdir().expect("a folder");
    write_users(folder.path(), "");
    let [certificate, key] = certificate(folder.path());
    let console = Console::spawn(
        with_own_users(folder.path()).arg("--certificate").arg(certificate).arg("--key").arg(key),
    );
    let log_in = |address: &str| {
        log_in_beside(&console.process, &format!("https://{address}:7630/"), "ops1", PASSWORD)
    };
    assert_eq!([log_in("127.0.0.1"), log_in("127.0.0.2")], ["401", "000"]);
    write_users(folder.path(), "ops1");
    eventually("it listens on all addresses", || log_in("127.0.0.2") == "200");
}

#[test]
fn full_no_more_steps_than_hb_gui() {
    pages::with_guests("tests/steps.test.mjs");
}

#[test]
fn full_keyboard_and_touch() {
    pages::with_guests("tests/input.test.mjs");
}

#[test]
fn full_interruptions_lose_nothing() {
    pages::with_guests("tests/interruptions.test.mjs");
}

#[test]
fn full_the_form_of_every_agent() {
    pages::with_hosts(1, "tests/agents.test.mjs");
}

#[test]
fn full_machines_site_and_checks() {
    pages::with_real_hosts("tests/hosts.test.mjs");
}

/// The report of `./dev bench console`. It fails if one of a hundred pages is not served, but not if a goal is missed.
#[test]
fn full_figures() {
    pages::with_a_large_cluster("tests/figures.mjs");
}
