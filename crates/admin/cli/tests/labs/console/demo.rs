//! The interactive demo, and the pages in Chromium on its libvirt guests.

use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::net::{SocketAddr, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use hafen_lab::Lab;
use hafen_test_support::{require_file, require_program};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};

use super::http::ask;
use super::pages::{has_browser, ui};
use super::{JSON, eventually};
use crate::support::{EXECUTABLE, LabFolder, can_hold_a_lab, guest};

/// The only browser test that may cut a host's power.
const LAST: &str = "incident.test.mjs";

/// The browser tests that `./dev test` runs.
const QUICK: [&str; 2] = ["frame.test.mjs", "vm.test.mjs"];

/// The browser tests that get a second run of the demo in `./dev full`.
const LONG: [&str; 6] = [
    "admin.test.mjs",
    "create.test.mjs",
    "host.test.mjs",
    "import.test.mjs",
    "setup.test.mjs",
    "tour.test.mjs",
];

/// The process of `hafen demo`, which is ended on drop.
struct Process(Child);

impl Drop for Process {
    fn drop(&mut self) {
        // Its lab ends with it.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

struct Demo {
    process: Process,
    lab: Lab,
    console: SocketAddr,
    password: String,
    page: SocketAddr,
    _place: LabFolder,
}

impl Demo {
    fn start() -> Option<Self> {
        let guest = guest().filter(|_| can_hold_a_lab() && has_browser())?;
        if !["libvirt", "demo-initrd"].iter().all(|name| require_file(guest.join(name))) {
            return None;
        }
        let place = LabFolder::new();
        let mut command = Command::new(EXECUTABLE);
        command.args(["demo", "--port", "0", "--lab"]).arg(place.layout().root()).stdout(Stdio::piped());
        let mut process = Process(command.spawn().expect("it starts"));
        let mut lines = BufReader::new(process.0.stdout.take().expect("piped")).lines().map_while(Result::ok);
        let mut after = |start: &str| {
            let found = lines.find_map(|line| line.strip_prefix(start).map(str::to_owned));
            found.unwrap_or_else(|| panic!("the demo has ended without printing '{start}'"))
        };
        let (console, page) = (after("Web console: http://"), after("Page of web: http://"));
        std::thread::spawn(move || lines.for_each(drop));
        let address = |line: &str| line.split('/').next().unwrap_or_default().parse().expect("an address");
        let password = console.split_once("user demo, password ").expect("a log-in").1.to_owned();
        let lab = Lab::open(&place.layout()).expect("the lab is up");
        Some(Self { process, lab, console: address(&console), password, page: address(&page), _place: place })
    }

    fn root(&self) -> &Path {
        self.lab.layout().root()
    }

    /// Returns `hafen --lab FOLDER` with these words, and with a time limit.
    fn command(&self, words: &str) -> Command {
        let mut command = Command::new("timeout");
        command.args(["150", EXECUTABLE, "--lab"]).arg(self.root()).args(words.split(' '));
        command
    }

    #[track_caller]
    fn hafen(&self, words: &str) -> String {
        let output = self.command(words).output().expect("it runs");
        assert!(output.status.success(), "{words}: {output:?}");
        String::from_utf8_lossy(&output.stdout).into_owned()
    }

    /// Returns the figures of web's page, if web replies.
    fn status(&self) -> Option<Value> {
        serde_json::from_str(&ask(self.page, "GET /cgi-bin/status", &[], "").body).ok()
    }

    /// Runs a file of browser tests. Returns whether they passed.
    fn browse(&self, tests: &Path) -> bool {
        let mut node = Command::new("node");
        node.arg("--test-reporter=spec").arg(tests).current_dir(ui());
        node.env("HAFEN", EXECUTABLE).env("HAFEN_LAB", self.root());
        node.env("CONSOLE_URL", format!("http://{}", self.console)).env("CONSOLE_PASSWORD", &self.password);
        node.env("CONSOLE_PID", self.process.0.id().to_string()).status().expect("node").success()
    }

    fn is_a_small_and_sound_cluster(&self) {
        let shown = self.hafen("crm configure show");
        for part in [
            "primitive web ocf:hafen:libvirt",
            "primitive build",
            "apart-web-db",
            "tag shop",
            "hv_memory=1792",
        ] {
            assert!(shown.contains(part), "{part}: {shown}");
        }
        self.lab.run("host2", "hafen check").expect("no errors");
        let uptime = |text: &str| text.split('.').next().and_then(|seconds| seconds.parse::<u64>().ok());
        let of_host = uptime(&self.lab.run("host2", "cat /proc/uptime").expect("read")).expect("a number");
        let of_computer = uptime(&fs::read_to_string("/proc/uptime").expect("read")).expect("a number");
        assert!(of_host < of_computer, "{of_host} s, {of_computer} s");
    }

    fn the_page_goes_on_through_a_migration(&self) {
        assert!(ask(self.page, "GET /", &[], "").body.contains("Counter"));
        let before = self.status().expect("web has booted");
        let is_on_host1 = || !self.lab.processes("host1", &["guest=web,"]).expect("host1 is on").is_empty();
        assert!(!is_on_host1());
        let mut migration = self.command("vm migrate web host1 --once --wait").spawn().expect("it starts");
        let mut seen = vec![before.clone()];
        eventually("the migration ends", || {
            seen.extend(self.status());
            migration.try_wait().expect("it runs").is_some()
        });
        assert!(migration.wait().expect("it has ended").success() && is_on_host1());
        eventually("web replies on host1", || self.status().map(|status| seen.push(status)).is_some());
        assert!(
            seen.iter().all(|status| status["boots"] == 1 && status["booted"] == before["booted"]),
            "{seen:?}"
        );
        assert!(
            seen.is_sorted_by(|one, next| one["requests"].as_u64() < next["requests"].as_u64()),
            "{seen:?}"
        );
    }

    fn the_serial_port_has_a_shell(&self) {
        let mut command = self.command("vm console db");
        let mut console = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect("it starts");
        let mut input = console.stdin.take().expect("piped");
        input.write_all(b"echo $((6 * 7))-$(hostname)\n").expect("typed");
        let mut lines = BufReader::new(console.stdout.take().expect("piped")).lines().map_while(Result::ok);
        let has_answered = lines.any(|line| line.contains("42-db"));
        kill_process(Pid::from_child(&console), Signal::TERM).expect("it is there");
        console.wait().expect("it ends");
        assert!(has_answered);
    }

    /// The tour's route needs a log-in, and acts on the lab. It comes after the browser tests, because it causes a failure.
    fn the_tour_controls_the_lab(&self) {
        let unplug = json!({ "action": "unplug", "host": "host3" }).to_string();
        assert_eq!(ask(self.console, "POST /api/demo", &[JSON], &unplug).status, 401);
        let log_in = json!({ "user": "demo", "password": self.password }).to_string();
        let reply = ask(self.console, "POST /api/v1/log-in", &[JSON], &log_in);
        let cookie = reply.header("set-cookie").and_then(|all| all.split(';').next()).expect("a cookie");
        let other_site = [JSON, ("cookie", cookie), ("origin", "https://example.org")];
        assert_eq!(ask(self.console, "POST /api/demo", &other_site, &unplug).status, 403);
        let host3_after = |request: &str| {
            let reply = ask(self.console, "POST /api/demo", &[JSON, ("cookie", cookie)], request);
            let host = serde_json::from_str::<Value>(&reply.body).expect("JSON")["hosts"][2].clone();
            (host["is_on"].as_bool(), host["is_unplugged"].as_bool())
        };
        assert_eq!(host3_after(&unplug).1, Some(true));
        assert_eq!(host3_after(r#"{"action":"cut-power","host":"host3"}"#), (Some(false), Some(true)));
        assert_eq!(host3_after(r#"{"action":"heal"}"#), (Some(true), Some(false)));
    }

    fn ends_without_a_trace(mut self) {
        let hosts = self.lab.power().list().expect("a list").into_iter().filter(|host| host.on);
        let processes: Vec<u32> =
            hosts.flat_map(|host| self.lab.processes(&host.host, &[]).unwrap_or_default()).collect();
        let processes = processes.into_iter().filter_map(|pid| hafen_sys::ProcessIdentity::of(pid).ok());
        let processes: Vec<_> = processes.collect();
        assert!(!processes.is_empty());
        kill_process(Pid::from_child(&self.process.0), Signal::INT).expect("it is there");
        assert!(self.process.0.wait().expect("it ends").success());
        assert!(processes.iter().all(|process| !process.is_running()));
        assert_eq!(fs::read_dir(self.root().parent().expect("a folder")).expect("read").count(), 0);
        assert!([self.console, self.page].iter().all(|address| TcpStream::connect(address).is_err()));
        eventually("the loop devices are released", || {
            let devices = fs::read_dir("/sys/block").expect("read").flatten();
            let mut images =
                devices.filter_map(|device| fs::read_to_string(device.path().join("loop/backing_file")).ok());
            !images.any(|image| image.contains(&*self.root().to_string_lossy()))
        });
    }
}

/// Checks the demo from its start to its end, with these files of browser tests in between.
fn from_start_to_end(mut files: Vec<PathBuf>) {
    let Some(demo) = Demo::start() else { return };
    demo.is_a_small_and_sound_cluster();
    demo.the_serial_port_has_a_shell();
    demo.the_page_goes_on_through_a_migration();
    // One start of the demo serves all files, so a failure does not hide the others.
    files.retain(|file| !demo.browse(file));
    demo.the_tour_controls_the_lab();
    demo.ends_without_a_trace();
    assert!(files.is_empty(), "failed: {files:?}");
}

#[test]
fn from_its_start_to_ctrl_c() {
    from_start_to_end(QUICK.iter().map(|file| ui().join("tests/demo").join(file)).collect());
}

#[test]
fn full_the_daily_pages_and_an_incident() {
    let mut files: Vec<_> =
        fs::read_dir(ui().join("tests/demo")).expect("read").flatten().map(|entry| entry.path()).collect();
    files.retain(|file| file.to_string_lossy().ends_with(".test.mjs"));
    files.retain(|file| !LONG.iter().any(|long| file.ends_with(long)));
    files.sort_by_key(|file| (file.ends_with(LAST), file.clone()));
    assert!(files.last().is_some_and(|file| file.ends_with(LAST)), "{files:?}");
    from_start_to_end(files);
}

#[test]
fn full_the_pages_for_hosts_and_administration() {
    let Some(demo) = Demo::start() else { return };
    let failed: Vec<_> =
        LONG.iter().filter(|file| !demo.browse(&Path::new("tests/demo").join(file))).collect();
    assert!(failed.is_empty(), "failed: {failed:?}");
}

#[test]
fn full_hosts_are_rebooted_updated_joined_and_shut_down() {
    let Some(demo) = Demo::start() else { return };
    assert!(demo.browse(Path::new("tests/maintenance.test.mjs")));
    let boots =
        || demo.lab.power().list().expect("a list").into_iter().map(|host| host.boots).collect::<Vec<_>>();
    assert_eq!(boots(), [1, 2, 2], "host2 was rebooted, host3 was updated, and no host was fenced");
}

#[test]
fn full_snapshots_backups_and_restores() {
    let Some(demo) = require_program("restic").then(Demo::start).flatten() else { return };
    assert!(demo.browse(Path::new("tests/backups.test.mjs")));
}

#[test]
fn full_every_page_in_both_themes_and_widths() {
    let Some(demo) = Demo::start() else { return };
    assert!(demo.browse(Path::new("tests/looks.test.mjs")));
}
