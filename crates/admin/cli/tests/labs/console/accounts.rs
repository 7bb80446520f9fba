//! Tests that sessions end with their accounts, and that a refused log-in reveals no password.

use std::io::{BufRead, BufReader};
use std::process::{Command, Stdio};
use std::time::Duration;

use serde_json::json;

use super::http::ask;
use super::{Console, JSON, PASSWORD, with_own_users, write_users};
use crate::support::{EXECUTABLE, can_hold_a_lab};

#[test]
fn a_session_ends_with_its_account() {
    if !can_hold_a_lab() {
        return;
    }
    let folder = tempfile::tempdir().expect("a folder");
    write_users(folder.path(), "ops1,ops2,ops3,ops4");
    let console = Console::spawn(&mut with_own_users(folder.path()));
    let curl = |user: &str, route: &str, body: Option<String>| {
        let (jar, mut curl) = (folder.path().join(user), Command::new("nsenter"));
        curl.args(["--net", "--target", &console.process.id().to_string(), "curl", "-s", "--noproxy", "*"]);
        curl.args(["-w", " %{http_code}", "-H", "content-type: application/json"])
            .arg("-b")
            .arg(&jar)
            .arg("-c")
            .arg(&jar);
        curl.args(body.iter().flat_map(|body| ["-d", body]))
            .arg(format!("http://{}/api/v1/{route}", console.address));
        String::from_utf8(curl.output().expect("curl").stdout).expect("text")
    };
    let log_in = |user: &str, password: &str| {
        curl(user, "log-in", Some(json!({ "user": user, "password": password }).to_string()))
    };
    assert_eq!(log_in("guest1", PASSWORD), log_in("ops1", "guess"));
    let users = ["ops1", "ops2", "ops3", "ops4"];
    users.iter().for_each(|user| assert!(log_in(user, PASSWORD).ends_with(" 200"), "{user}"));

    // ops2 leaves the group, ops3 is locked, and ops4 expires.
    let edit = |file: &str, change: &dyn Fn(&str) -> String| {
        let text = std::fs::read_to_string(folder.path().join(file)).expect("read");
        std::fs::write(
            folder.path().join(file),
            text.lines().map(|line| change(line) + "\n").collect::<String>(),
        )
        .expect("written");
    };
    edit("group", &|line| line.replace("ops2,", ""));
    edit("shadow", &|line| {
        if line.starts_with("ops4") {
            line.replace(":7:::", ":7::1:")
        } else {
            line.replace("ops3:", "ops3:!")
        }
    });
    let are_in = || users.map(|user| curl(user, "session", None).ends_with(" 200"));
    for _ in 0..120 {
        if are_in()[1..].contains(&true) {
            std::thread::sleep(Duration::from_secs(1));
        } else {
            break;
        }
    }
    assert_eq!(are_in(), [true, false, false, false], "{}", console.log());
}

#[test]
fn a_log_that_cannot_be_written_stops_nothing() {
    let accounts = tempfile::NamedTempFile::new().expect("a file");
    std::fs::write(&accounts, format!("demo {PASSWORD}\n")).expect("written");
    let mut command = Command::new(EXECUTABLE);
    command.args(["console", "--listen", "127.0.0.1:0", "--accounts"]).arg(accounts.path());
    let mut process =
        command.env("HAFEN_SOCKET", "/nonexistent").stderr(Stdio::piped()).spawn().expect("it starts");
    let mut lines = BufReader::new(process.stderr.take().expect("piped")).lines().map_while(Result::ok);
    let address = lines.find_map(|line| line.split_once("://")?.1.trim().trim_end_matches('/').parse().ok());
    drop(lines);
    let console = Console {
        process,
        address: address.expect("it says where it listens"),
        log: std::sync::Arc::default(),
    };
    let body = json!({ "user": "demo", "password": PASSWORD }).to_string();
    assert_eq!(ask(console.address, "POST /api/v1/log-in", &[JSON], &body).status, 200);
}
