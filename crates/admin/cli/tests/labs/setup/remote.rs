//! Tests remote nodes and guest nodes with real processes. A log that all lab hosts share records what started where.

use hafen_lab::Lab;
use serde_json::Value;

use super::{bare, does, join_line, output_of, refuses, set_up, until};
use crate::support::{LabFolder, can_hold_a_lab, shell, up};

/// Agent of a service that logs each start in the lab's folder. Its state is lost when the node loses power.
const SERVICE: &str = r#"#!/bin/sh
state=/run/$OCF_RESOURCE_INSTANCE.runs
case $1 in
  meta-data) echo '<resource-agent name="service"><version>1.0</version><parameters><parameter name="word"/></parameters><actions/></resource-agent>' ;;
  start) echo "$(hostname) $OCF_RESKEY_word" >>LOG; [ ! -e /run/starts-hang ] || exec sleep 600
    touch $state; attrd_updater -n serves -U "$(crm_node -n)" ;;
  stop) rm -f $state ;;
  monitor) [ -e $state ] || exit 7 ;;
esac
"#;

/// Agent of a fake VM, which powers the lab's host3 on and off.
const MACHINE: &str = r#"#!/bin/sh
power() { printf 'action=%s\nplug=host3\nswitch=SWITCH\n' $1 | hafen ocf fence_hafen_lab ''; }
case $1 in
  meta-data) echo '<resource-agent name="machine"><version>1.0</version><parameters/><actions/></resource-agent>' ;;
  start) power on && touch /run/machine.runs ;;
  stop) [ ! -e /run/machine.runs ] || { power off && rm /run/machine.runs; } ;;
  monitor) [ -e /run/machine.runs ] || exit 7 ;;
esac
"#;

struct Fixture<'l> {
    lab: &'l Lab,
    log: std::path::PathBuf,
}

impl<'l> Fixture<'l> {
    /// Creates a cluster of the first `hosts` lab hosts with a fence device. Installs the agents on those and on the next one.
    fn new(lab: &'l Lab, place: &LabFolder, hosts: u32) -> Self {
        set_up(lab, hosts);
        let switch = place.layout().power_socket();
        let log = switch.with_file_name("starts");
        let switch = switch.display().to_string();
        does(lab, "host1", &format!("hafen fence add fence_hafen_lab switch={switch} --force"));
        for (name, text) in [("service", SERVICE), ("machine", MACHINE)] {
            let text = text.replace("LOG", &log.display().to_string()).replace("SWITCH", &switch);
            let file = log.with_file_name(name);
            std::fs::write(&file, text).expect("written");
            for host in 1..=hosts + 1 {
                let install = format!("install -D {} /usr/lib/ocf/resource.d/test/{name}", file.display());
                does(lab, &format!("host{host}"), &install);
            }
        }
        Self { lab, log }
    }

    fn starts(&self) -> Vec<String> {
        std::fs::read_to_string(&self.log).unwrap_or_default().lines().map(str::to_owned).collect()
    }

    fn status(&self, at: &str) -> Value {
        serde_json::from_str(&shell(self.lab, at, "hafen status --json 2>/dev/null")).unwrap_or_default()
    }

    /// Waits until the cluster is settled, the remote node is in `state`, and `web` accepts the node on which the resource `web`
    /// runs.
    fn until(&self, at: &str, state: &str, web: impl Fn(&str) -> bool) -> Value {
        let mut status = Value::Null;
        let waited = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| {
            until(&format!("the node is {state}"), || {
                status = self.status(at);
                let resources = status["resources"].as_array().into_iter().flatten();
                let mut running = resources.filter(|one| one["id"] == "web" && one["state"] == "running");
                let place = running.next().and_then(|one| one["hosts"][0].as_str()).unwrap_or_default();
                status["remote_nodes"][0]["state"] == state && status["waiting_for"].is_null() && web(place)
            });
        }));
        assert!(waited.is_ok(), "{}", shell(self.lab, at, "hafen status; hafen events | tail -60"));
        status
    }

    /// Sends a start from an earlier session, like a formerly connected host with a leftover operation. Returns the output.
    fn start_in_another_session(&self) -> String {
        output_of(self.lab, "host1", &self.call(4, "earlier", Some("late"), "start"))
    }

    /// Returns the command with which host1 calls the lab's host with this number: for a service, or else for the connection.
    fn call(&self, node: u32, session: &str, service: Option<&str>, task: &str) -> String {
        let name = format!("host{node}");
        let certificate = shell(self.lab, "host1", &format!("crm_attribute -N {name} -n hafen-remote -G -q"));
        let (resource, provider, agent) =
            service.map_or((&*name, "pacemaker", "remote"), |id| (id, "test", "service"));
        let order = serde_json::json!({
            "host": 1, "place": service.map(|_| &name), "resource": resource, "class": "ocf", "provider": provider, "type": agent,
            "task": task, "interval_ms": 0, "timeout_ms": 600_000, "operation_key": format!("{resource}_{task}_0"),
            "transition_key": format!("1:1:0:{session}"), "parameters": {}, "ordered_at": 0,
            "meta": {
                "hafen_server": format!("10.77.0.{node}"), "hafen_port": "3121", "hafen_certificate": certificate,
                "hafen_session": session,
            },
        });
        format!("OCF_RESKEY_CRM_meta_hafen_order='{order}' hafen ocf remote-call {task}")
    }

    fn add_web(&self, node: &str) {
        let text = format!(
            "primitive web ocf:test:service params word=\"a b\" op monitor interval=1s timeout=5s\\nlocation there web 100: {node}\\n"
        );
        does(self.lab, "host1", &format!("printf '{text}' | hafen crm configure load update -"));
    }
}

fn remote_line(lab: &Lab) -> String {
    join_line(&does(lab, "host1", "hafen token --remote"))
}

#[test]
fn full_a_remote_node_runs_a_service_once_whatever_dies() {
    if !can_hold_a_lab() {
        return;
    }
    let place = LabFolder::new();
    let (lab, _lease) = up(&place, bare(4));
    let fixture = Fixture::new(&lab, &place, 3);
    let line = remote_line(&lab);
    refuses(&lab, "host4", line.trim_end_matches(" --remote"), &["the token is for a remote node"]);
    refuses(&lab, "host4", &format!("{line} --name host2"), &["a host has that name"]);
    assert!(does(&lab, "host4", &line).contains("It is in standby"));
    assert_eq!(shell(&lab, "host4", "ls /etc/hafen/pki/ca-key.pem /etc/corosync/authkey 2>/dev/null"), "");
    fixture.until("host1", "standby", str::is_empty);
    does(&lab, "host1", "hafen node online host4");
    fixture.add_web("host4");
    let on_node = |place: &str| place == "host4";
    let status = fixture.until("host1", "online", on_node);
    assert!(does(&lab, "host2", "attrd_updater -Q -n serves -N host4").contains(r#"value="host4""#));
    assert!(does(&lab, "host2", "crm_mon -1").contains("RemoteOnline: [ host4 ]"));
    refuses(&lab, "host4", "crm_attribute -n maintenance-mode -v true", &["may only read"]);
    does(&lab, "host1", "hafen alert add --no-test webhook http://127.0.0.1:9/rowan");
    let seen = does(&lab, "host4", "cibadmin -Q -o alerts");
    assert!(seen.contains("******") && !seen.contains("rowan"), "{seen}");
    does(&lab, "host1", "hafen alert remove webhook");
    refuses(&lab, "host4", "attrd_updater -n '#kind' -U cluster", &[]);
    does(&lab, "host4", "attrd_updater -n master-db -Y -d 3600");
    does(&lab, "host1", "attrd_updater -n master-db -U 10");
    until("a node's delay does not hold a host's value up", || {
        does(&lab, "host2", "cibadmin -Q").contains("master-db")
    });
    refuses(&lab, "host1", "hafen remove host4", &["may run resources"]);
    refuses(&lab, "host1", "hafen crm node delete host4", &["hafen remove host4"]);
    refuses(&lab, "host4", "hafen token", &["is a remote node"]);
    assert!(output_of(&lab, "host4", "hafen check").contains("is a remote node"));

    assert!(fixture.start_in_another_session().contains("another host has connected to it"));

    // The service survives all of this: the remote daemon is killed, the certificates are renewed, and the connected host dies.
    does(&lab, "host4", "pkill -KILL -f '^/usr/bin/hafen remote$'");
    does(&lab, "host1", "hafen pki renew");
    let holder = status["remote_nodes"][0]["host"].as_str().expect("a host");
    let at = if holder == "host1" { "host2" } else { "host1" };
    lab.power().off(holder).expect("off");
    until("another host is connected", || {
        fixture.status(at)["remote_nodes"][0]["host"].as_str().is_some_and(|host| host != holder)
    });
    fixture.until(at, "online", on_node);
    assert_eq!(fixture.starts(), ["host4 a b"]);

    // The isolated node keeps running the service, so the service starts elsewhere only after fencing.
    does(&lab, at, "crm_attribute -n stonith-action -v off");
    does(&lab, "host4", "ip -o link | cut -d: -f2 | cut -d@ -f1 | grep eth | xargs -I{} ip link set {} down");
    until("it starts elsewhere", || fixture.starts().len() == 2);
    assert!(does(&lab, at, "hafen fence history host4").contains("succeeded"));
    let on_host = |place: &str| !place.is_empty() && place != "host4";
    fixture.until(at, "offline", on_host);

    // The node reconnects automatically, and then leaves cleanly.
    lab.power().on("host4").expect("on");
    fixture.until(at, "online", on_node);
    does(&lab, "host4", "hafen leave");
    fixture.until(at, "offline", on_host);
    does(&lab, at, "hafen remove host4");
    assert!(!does(&lab, at, "hafen config show").contains("type=\"remote\""));
    until("nothing speaks of it", || {
        !shell(&lab, at, "hafen crm_resource --wait; hafen status").contains("left alone")
    });
    assert_eq!(fixture.starts().len(), 4, "{:?}", fixture.starts());
}

/// The host runs no other operation of a resource beside its call, and is fenced if one of those never ends.
#[test]
fn a_call_with_a_long_timeout_ends_with_its_session() {
    if !can_hold_a_lab() {
        return;
    }
    let place = LabFolder::new();
    let (lab, _lease) = up(&place, bare(3));
    let fixture = Fixture::new(&lab, &place, 2);
    does(&lab, "host3", &remote_line(&lab));
    fixture.until("host1", "standby", str::is_empty);
    does(&lab, "host1", "hafen crm resource stop host3 && hafen crm_resource --wait");
    does(&lab, "host3", "touch /run/starts-hang");
    let connection = |session, task| does(&lab, "host1", &fixture.call(3, session, None, task));
    let begin = |session, service: &str| {
        let (start, count) = (fixture.call(3, session, Some(service), "start"), fixture.starts().len());
        shell(&lab, "host1", &format!("{start} >/run/{service} 2>&1 </dev/null &"));
        until("the start has begun", || fixture.starts().len() > count);
    };
    let has_ended =
        |service: &str| shell(&lab, "host1", &format!("cat /run/{service}")).contains("has restarted");

    connection("one", "start");
    begin("one", "first");
    connection("two", "start");
    connection("two", "monitor");
    until("the call of the earlier session ends", || has_ended("first"));

    // Without its links, the node closes no connection when it loses power.
    begin("two", "second");
    does(&lab, "host3", "ip -o link | cut -d: -f2 | cut -d@ -f1 | grep eth | xargs -I{} ip link set {} down");
    lab.power().off("host3").expect("off");
    lab.power().on("host3").expect("on");
    until("the call to the restarted node ends", || has_ended("second"));
}

#[test]
fn a_node_is_not_fenced_when_its_host_dies_during_a_slow_start() {
    if !can_hold_a_lab() {
        return;
    }
    let place = LabFolder::new();
    let (lab, _lease) = up(&place, bare(3));
    let fixture = Fixture::new(&lab, &place, 2);
    does(&lab, "host1", "crm_attribute -n stonith-action -v off");
    does(&lab, "host3", &remote_line(&lab));
    does(&lab, "host1", "hafen node online host3");
    let status = fixture.until("host1", "online", str::is_empty);
    let holder = status["remote_nodes"][0]["host"].as_str().expect("a host");
    let other = if holder == "host1" { "host2" } else { "host1" };
    does(&lab, "host3", "touch /run/starts-hang");
    let web = "primitive web ocf:test:service op start timeout=600s op monitor interval=1s timeout=10s";
    does(
        &lab,
        "host1",
        &format!("printf '{web}\\nlocation there web 100: host3\\n' | hafen crm configure load update -"),
    );
    until("the start has begun", || !shell(&lab, "host3", "pgrep -fx 'sleep 600'").is_empty());
    does(&lab, "host3", "rm /run/starts-hang");
    lab.power().off(holder).expect("off");

    until("it starts again", || fixture.starts().len() == 2);
    let events = does(&lab, other, "hafen events");
    assert!(!events.contains("fences host3"), "{events}");
    assert!(events.contains("stop web"), "what the first start left is stopped: {events}");
    fixture.until(other, "online", |place| place == "host3");
    assert_eq!(shell(&lab, "host3", "pgrep -fx 'sleep 600'"), "");
}

#[test]
fn a_guest_node_that_does_not_answer_is_restarted_with_its_machine() {
    if !can_hold_a_lab() {
        return;
    }
    let place = LabFolder::new();
    let (lab, _lease) = up(&place, bare(3));
    let fixture = Fixture::new(&lab, &place, 2);
    does(
        &lab,
        "host1",
        "hafen crm configure primitive vm ocf:test:machine meta remote-node=inner remote-addr=10.77.0.3",
    );
    until("it is left alone", || shell(&lab, "host1", "hafen status").contains("inner is left alone"));
    assert!(
        does(&lab, "host3", &format!("{} --name inner", remote_line(&lab))).contains("inner is a guest node")
    );
    fixture.until("host1", "online", str::is_empty);
    fixture.add_web("inner");
    fixture.until("host1", "online", |place| place == "inner");
    assert!(does(&lab, "host2", "crm_mon -1").contains("GuestOnline: [ inner ]"));
    does(&lab, "host3", "touch /run/first-boot; pkill -STOP -f '^/usr/bin/hafen remote$'");
    until("it starts again", || fixture.starts().len() == 2);
    fixture.until("host1", "online", |place| place == "inner");
    assert_eq!(shell(&lab, "host3", "ls /run/first-boot 2>/dev/null"), "");
    assert_eq!(fixture.starts(), ["host3 a b"; 2]);
}
