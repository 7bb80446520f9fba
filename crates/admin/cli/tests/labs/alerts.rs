//! `hafen alert` from end to end, in labs with mock receivers.

pub(crate) mod receivers;

use std::time::{Duration, Instant};

use hafen_api::StatusReport;
use hafen_lab::{Lab, Lease};
use serde_json::Value;

use crate::support;
use crate::support::{LabFolder, can_hold_a_lab, hosts, shell, up};
use receivers::Http;

const TIMEOUT: Duration = Duration::from_secs(150);
const HOSTS: [&str; 3] = ["host1", "host2", "host3"];

struct Cluster {
    lab: Lab,
    http: Http,
    /// How many messages the test has seen.
    seen: usize,
    _lease: Lease,
    _place: LabFolder,
}

impl Cluster {
    fn start(count: u32) -> Option<Self> {
        let place = can_hold_a_lab().then(LabFolder::new)?;
        let (lab, lease) = up(&place, hosts(count));
        let cluster = Self { lab, http: Http::new(), seen: 0, _lease: lease, _place: place };
        cluster.lab.spec().hosts.iter().for_each(|host| cluster.http.serve(&cluster.lab, &host.name));
        cluster.settle();
        Some(cluster)
    }

    /// Three hosts with a webhook. Fenced hosts stay off.
    fn with_webhook() -> Option<Self> {
        let cluster = Self::start(3)?;
        cluster.expect("hafen crm configure property stonith-action=off", 0, "");
        cluster.expect("hafen alert add webhook http://127.0.0.1:8080/ --no-test", 0, "Added");
        Some(cluster)
    }

    fn status(&self) -> Option<StatusReport> {
        self.lab.any_client(TIMEOUT).ok()?.1.status().ok()
    }

    /// Runs a script on the first host that answers. Its exit status follows its output.
    fn run(&self, script: &str) -> String {
        let (host, _) = self.lab.any_client(TIMEOUT).expect("a host answers");
        let bin = self.lab.layout().bin();
        shell(&self.lab, &host, &format!("exec 2>&1; PATH={}:$PATH; {script}; echo \"[$?]\"", bin.display()))
    }

    #[track_caller]
    fn expect(&self, script: &str, status: u8, part: &str) -> String {
        let output = self.run(script);
        assert!(output.ends_with(&format!("[{status}]")) && output.contains(part), "{script}\n{output}");
        output
    }

    #[track_caller]
    fn until<T>(&self, found: impl Fn() -> Option<T>) -> T {
        let deadline = Instant::now() + TIMEOUT;
        loop {
            if let Some(value) = found() {
                return value;
            }
            assert!(
                Instant::now() < deadline,
                "{}",
                self.run("hafen status; hafen alert list; hafen events -n 60")
            );
            std::thread::sleep(Duration::from_millis(250));
        }
    }

    /// Waits until all hosts are online and nothing is left to do. Returns the coordinator.
    #[track_caller]
    fn settle(&self) -> String {
        let is_whole =
            |status: &StatusReport| status.hosts.iter().all(|host| host.state.as_str() == "online");
        self.until(|| {
            self.status().filter(|status| is_whole(status) && status.waiting_for.is_none())?.coordinator
        })
    }

    fn boot(&self, host: &str) {
        self.lab.boot(host).expect("it boots");
        self.http.serve(&self.lab, host);
    }

    /// The very next message must have this subject. Waits until the cluster knows that it was delivered.
    #[track_caller]
    fn next(&mut self, subject: &str) -> Value {
        let (_, message) = self.until(|| self.http.accepted().get(self.seen).cloned());
        self.seen += 1;
        println!("{}", message["text"].as_str().expect("a text"));
        assert!(
            message["subject"].as_str().is_some_and(|text| text.contains(subject)),
            "{subject}: {message:#}"
        );
        self.until(|| self.run("hafen alert list --json").contains("\"waiting\": 0").then_some(()));
        message
    }

    /// Starts resources on a host.
    fn add_resources(&self, count: u32, host: &str) {
        let lines = format!(
            "primitive r$n ocf:pacemaker:Dummy state=/run/r$n op monitor interval=5s\nlocation l$n r$n 50: {host}"
        );
        let script = format!("for n in $(seq {count}); do echo \"{lines}\"; done >/tmp/new");
        self.expect(&format!("{script}; hafen crm configure load update /tmp/new"), 0, "");
        self.settle();
    }
}

#[test]
fn targets_are_tested_listed_and_removed() {
    let Some(cluster) = Cluster::start(1) else { return };
    add_webhook(&cluster);
    add_mail(&cluster);
    add_programs(&cluster);
    let listed = cluster.expect("hafen alert list", 0, "webhook (webhook) http://127.0.0.1:8080/******");
    let shown = "hafen alert list --json; hafen config history; hafen events -v; hafen crm configure show 'obscure:passw*'";
    let shown = cluster.expect(shown, 0, "alert webhook");
    assert!(!shown.contains("hush") && !shown.contains("r:et"), "{shown}");
    cluster.expect("hafen crm_verify -L && hafen crm configure show >/tmp/all", 0, "");
    cluster.expect(
        "for name in webhook mail mail-2 mail-3 local command; do hafen alert remove $name; done",
        0,
        "",
    );
    cluster.expect("hafen alert test", 65, "no enabled alert target");
    cluster.expect("hafen crm configure load update /tmp/all", 0, "");
    let again = cluster.run("hafen alert list");
    assert!(listed.lines().all(|line| again.contains(line)), "{again}");
    cluster.expect("hafen alert test", 0, "Sent a test message to mail-3");
    for wrong in [
        "add mail 'a@example.org\nBcc: b@example.org'",
        "add mail -- -oQ",
        "add mail root --smtp 127.0.0.1:x",
        "add mail root --smtp 127.0.0.1 --user me </dev/null",
        "add webhook file:///tmp/all",
        "add webhook 'http://127.0.0.1:8080/\"\noutput=/tmp/x'",
        "add webhook http://127.0.0.1:8080/ --header 'A: b\nC: d'",
        "add command relative",
        "add command /bin/true --name '<a>'",
        "add command /bin/true --name fencing",
        "remove fencing",
        "test nothing",
    ] {
        cluster.expect(&format!("hafen alert {wrong}"), 65, "hafen: ");
    }
    cluster.expect("hafen crm configure alert odd /bin/true meta hafen-type=pigeon", 0, "");
    cluster.expect("hafen alert list", 0, "ERROR: hafen-type is \"pigeon\"");
    cluster.expect("hafen alert test odd", 1, "is invalid");
    curl_runs_as_hafen_alerts_or_nobody(&cluster);
}

/// Gives host1 its own accounts, and a curl that fails with its user and group.
fn curl_runs_as_hafen_alerts_or_nobody(cluster: &Cluster) {
    let files = r#"grep -v ^hafen-alerts: /etc/passwd >/tmp/passwd &&
        printf '#!/bin/sh\necho "ran as $(id -u):$(id -G)." >&2; exit 1' >/tmp/curl && chmod 755 /tmp/curl"#;
    let mounts = "mount --bind /tmp/passwd /etc/passwd && mount --bind /tmp/curl /usr/bin/curl";
    cluster.expect(&format!("{} && {files} && {mounts}", has_own_mounts()), 0, "");
    cluster.expect("hafen alert test webhook", 1, "ran as 65534:65534.");
    cluster.expect("echo hafen-alerts:x:60011:60012::/:/bin/false >>/tmp/passwd", 0, "");
    for target in ["webhook", "mail-3"] {
        cluster.expect(&format!("hafen alert test {target}"), 1, "ran as 60011:60012.");
    }
}

/// A shell command that fails in the test's own mount namespace.
fn has_own_mounts() -> String {
    let own = std::fs::read_link("/proc/self/ns/mnt").expect("a namespace");
    format!("test \"$(readlink /proc/self/ns/mnt)\" != '{}'", own.display())
}

fn add_webhook(cluster: &Cluster) {
    let add = r#"printf '%s\n' 'http://127.0.0.1:8080/hush?a=[1]' 'hush "\n' | hafen alert add webhook - --header X-Key"#;
    for status in [302, 403] {
        cluster.http.answer_with(status);
        assert!(!cluster.expect(add, 1, &format!("HTTP status {status}")).contains("hush"));
    }
    cluster.expect("hafen alert add webhook http://127.0.0.1:8081/", 1, "connect");
    cluster.expect("hafen alert list", 0, "There is no alert target");
    cluster.http.answer_with(200);
    cluster.expect(add, 0, "Added the alert target webhook");
    cluster.expect(add, 0, "already has");
    let (head, message) = cluster.http.accepted().remove(0);
    assert!(head.starts_with("POST /hush?a=[1] ") && head.contains("X-Key: hush \"\\n\r\n"), "{head}");
    assert_eq!(message["status"], "test");
    let manual = include_str!("../../../../../docs/tasks/alerts.md");
    for field in
        [&message, &message["alerts"][0]].iter().flat_map(|one| one.as_object().expect("an object").keys())
    {
        assert!(manual.contains(&format!("`{field}`")), "{field} is not documented");
    }
}

/// The lab's hosts share the machine's /etc, so bind-mount the hosts file inside host1's mount namespace.
fn give_host1_a_domain(cluster: &Cluster) {
    let names = cluster.lab.layout().shared().join("hosts");
    std::fs::write(&names, "127.0.0.1 localhost\n127.0.1.1 host1.example.org host1\n").expect("written");
    let is_inside = has_own_mounts();
    let mount = format!("{is_inside} && mount --bind {} /etc/hosts && hostname --domain", names.display());
    cluster.expect(&mount, 0, "example.org");
}

fn add_mail(cluster: &Cluster) {
    let folder = cluster.lab.layout().shared();
    let heard = receivers::smtp(&cluster.lab, "host1", &folder);
    cluster.expect(&format!("install -m 644 {}/cert.pem /tmp", folder.display()), 0, "");
    give_host1_a_domain(cluster);
    let add = "hafen alert add mail a@example.org b@example.org --smtp 127.0.0.1";
    let (password, login) = (r#"printf %s 's3"c\r:et' |"#, "--user me --ca-file /tmp/cert.pem");
    cluster.expect(add, 1, "certificate");
    cluster.expect(&format!("{add}:25"), 1, "STARTTLS");
    cluster.expect(&format!("echo wrong | {add} {login}"), 1, "Login denied");
    cluster.expect(&format!("{password} {add} {login} --tls none"), 65, "only sent with");
    cluster.expect(&format!("{password} {add} {login}"), 0, "smtp://127.0.0.1:587");
    cluster.expect(&format!("{password} {add}:465 {login}"), 0, "smtps://");
    cluster.expect(&format!("{add} --tls none"), 0, "mail-3");
    let heard = heard.lock().expect("not poisoned").clone();
    assert!(heard.contains("EHLO host1.example.org\r") && !heard.contains("EHLO host1\r"), "{heard}");
    for part in ["MAIL FROM:<hafen@host1.example.org>", "RCPT TO:<b@example.org>", "] TEST: test message"] {
        assert_eq!(heard.matches(part).count(), 3, "{part}: {heard}");
    }
}

fn add_programs(cluster: &Cluster) {
    let add = "hafen alert add command /tmp/tell";
    cluster.expect(add, 1, "was not found");
    cluster.expect(
        "printf '#!/bin/sh\n{ id -u; echo \"$*\"; env; cat; } >/tmp/sent' >/tmp/tell; chmod 700 /tmp/tell",
        0,
        "",
    );
    cluster.expect(add, 1, "permission denied");
    cluster.expect("hafen alert add command /bin/false", 1, "exit status: 1");
    cluster.expect(&format!("chmod 755 /tmp/tell; {add}"), 0, "Added");
    let output = cluster.expect("cat /tmp/sent", 0, "HAFEN_ALERT_SUBJECT=[");
    assert!(!output.starts_with("0\n") && output.contains(r#""status":"test""#), "{output}");
    cluster.expect("hafen alert add mail root --sendmail /tmp/tell --name local", 0, "Added");
    assert!(cluster.expect("cat /tmp/sent", 0, "\n-i -- root\n").contains("\nTo: root\n"));
}

#[test]
fn the_sender_dies_while_the_receiver_is_down() {
    let Some(mut cluster) = Cluster::with_webhook() else { return };
    let sender = cluster.settle();
    cluster.add_resources(3, &sender);
    cluster.http.answer_with(503);
    shell(&cluster.lab, &sender, "rm /run/r1");
    cluster.until(|| cluster.run("hafen alert list").contains("HTTP status 503").then_some(()));
    let events = format!("{} events -v", support::EXECUTABLE);
    cluster.until(|| shell(&cluster.lab, &sender, &events).contains("alert-failed").then_some(()));
    cluster.lab.power().off(&sender).expect("it is off");
    cluster.http.answer_with(200);
    cluster.next(&format!("RECOVERED: r1 failed on {sender} and now runs"));
    let lost = cluster.next(&format!("WARNING: {sender} is lost and was fenced; 3 resources restarted"));
    cluster.boot(&sender);
    let back = cluster.next(&format!("RESOLVED: {sender} is back"));
    assert_eq!(lost["alerts"][0]["key"], back["alerts"][0]["key"]);
}

#[test]
fn the_loss_of_quorum_and_its_end_are_reported() {
    let Some(mut cluster) = Cluster::with_webhook() else { return };
    cluster.settle();
    cluster.lab.power().off("host3").expect("it is off");
    cluster.next("WARNING: host3 is lost and was fenced");
    cluster.lab.power().off("host2").expect("it is off");
    assert_eq!(cluster.next("CRITICAL: host1 has no quorum")["sender"], "host1");
    cluster.boot("host2");
    cluster.next("RESOLVED: host1 has quorum again");
}

#[test]
fn full_restarts_and_operators_cause_no_message() {
    let Some(mut cluster) = Cluster::with_webhook() else { return };
    // Long enough for a wrong message to arrive before the next right one.
    let pause = || std::thread::sleep(Duration::from_secs(12));
    cluster.add_resources(10, "host3");
    cluster.lab.power().off("host3").expect("it is off");
    cluster.next("host3 is lost and was fenced; 10 resources restarted");
    for host in &HOSTS[..2] {
        assert_eq!(cluster.lab.kill_processes(host, &["hafen", "daemon"]).expect("killed"), 1);
        pause();
    }
    cluster.boot("host3");
    cluster.next("RESOLVED: host3 is back");
    for script in ["hafen node standby host2", "hafen node online host2", "hafen stonith_admin --fence host3"]
    {
        cluster.expect(script, 0, "");
        pause();
    }
    cluster.boot("host3");
    cluster.settle();
    let mut client = cluster.lab.client("host3", TIMEOUT).expect("it answers");
    // The daemon may end before it answers.
    let _ = client.done(hafen_api::Request::Shutdown);
    pause();
    HOSTS.into_iter().for_each(|host| cluster.lab.power().off(host).expect("it is off"));
    HOSTS.into_iter().for_each(|host| cluster.boot(host));
    cluster.settle();
    pause();
    cluster.lab.power().set(None, Duration::ZERO, true).expect("the switch fails");
    cluster.lab.cut("host3", None).expect("it is cut off");
    let mut both = [cluster.next("CRITICAL: host3"), cluster.next("CRITICAL: host3")]
        .map(|one| one["subject"].to_string());
    both.sort();
    assert!(both[0].contains("has no quorum") && both[1].contains("cannot be fenced"), "{both:?}");
    pause();
    assert_eq!(cluster.http.accepted().len(), cluster.seen);
}
