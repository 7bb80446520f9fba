//! Benchmarks of a three-host cluster over the daemons' sockets: updates of transient attributes, configuration changes, and
//! loading a large configuration with the crm shell (`./dev bench attributes`, `changes`, `load`). `./dev bench tools` measures
//! changes by Pacemaker's tools, one process each, on hosts with Corosync. The figures depend on the machine, so none is
//! asserted.
#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "a benchmark of a shell")]

use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use hafen_api::{AttributeMode, Edit, Reply, Request};
use hafen_lab::{Lab, LabSpec, Layout, NetSpec};

/// How long each figure is measured.
const SPAN: Duration = Duration::from_secs(10);
const TIMEOUT: Duration = Duration::from_secs(60);
const HOSTS: u32 = 3;
const CLIENTS: u32 = 4;
/// Number of resources in the large configuration that the tools change.
const RESOURCES: u32 = 300;
/// Number of VMs in the configuration that the crm shell loads.
const MACHINES: u32 = 1000;

/// Builds a client's next request from the client's number and a counter.
type Making = fn(u32, u64) -> Request;

fn main() {
    // Cargo adds an option of its own.
    let what = std::env::args().skip(1).find(|word| !word.starts_with('-'));
    let folder = tempfile::Builder::new().prefix("hafen-bench-").tempdir_in("/var/tmp").expect("a folder");
    let layout = Layout::new(folder.path().join("lab"));
    let mut spec = LabSpec::with_hosts(HOSTS).expect("a spec");
    let with_tools = what.as_deref() == Some("tools");
    spec.net = with_tools.then(NetSpec::default);
    let (lab, _lease) = hafen_lab::up_leased(&layout, spec, Path::new(env!("CARGO_BIN_EXE_hafen")))
        .expect("the lab comes up");
    (1..=HOSTS).for_each(|host| wait(&lab, host));
    if with_tools {
        return tools(&lab);
    }
    let measured: [(&str, Making); 2] = [("attributes", attribute), ("changes", change)];
    for (name, request) in measured {
        if what.as_deref().is_some_and(|what| what != name) {
            continue;
        }
        for clients in [1, CLIENTS] {
            measure(&lab, name, clients, request);
        }
    }
    if what.is_none_or(|what| what == "load") {
        load(&lab, folder.path());
    }
}

/// Returns the command line of a change by a tool. Each client changes its own object.
fn tool(client: u32, number: u64) -> Vec<String> {
    let object = format!("bench{client}");
    let words = match client % CLIENTS {
        0 => format!("crm_attribute -n {object} -v {number}"),
        1 => format!("crm_attribute -N host1 -n {object} -v {number}"),
        2 => format!("crm_resource -r {object} -p fake -v {number}"),
        _ => {
            return ["cibadmin", "--modify", "-X"]
                .map(str::to_owned)
                .into_iter()
                .chain([format!("<primitive id=\"{object}\" description=\"{number}\"/>")])
                .collect();
        }
    };
    words.split(' ').map(str::to_owned).collect()
}

/// Measures changes per second by tool processes and over persistent connections, with one client and with several. The
/// difference is the cost of a process. The run with more resources exposes code that handles the whole configuration.
fn tools(lab: &Lab) {
    let resources = |range: std::ops::Range<u32>| {
        let edits = range.map(|number| Edit::Create {
            section: "resources".to_owned(),
            xml: format!(
                "<primitive id=\"bench{number}\" class=\"ocf\" provider=\"pacemaker\" type=\"Dummy\"><meta_attributes \
                 id=\"bench{number}-m\"><nvpair id=\"bench{number}-r\" name=\"target-role\" value=\"Stopped\"/></meta_attributes>\
                 </primitive>"
            ),
        });
        let mut client = lab.client("host1", TIMEOUT).expect("a connection");
        client.change(edits.collect(), false, "root: bench").expect("resources");
    };
    let mut made = 0;
    for count in [CLIENTS, RESOURCES] {
        resources(made..count);
        made = count;
        println!("{count} resources");
        for clients in [1, CLIENTS] {
            measure(lab, "changes", clients, change);
        }
        let rates = [1, CLIENTS].map(|clients| measure_tools(lab, clients));
        println!(
            "tools       {CLIENTS} clients make {:.1} times as many changes as one",
            rates[1] / rates[0]
        );
    }
}

/// Returns the changes per second made by tool processes. Also prints how many failed.
fn measure_tools(lab: &Lab, clients: u32) -> f64 {
    let began = Instant::now();
    let run = |client: u32| {
        let socket = lab.daemon_socket(&format!("host{}", 1 + client % HOSTS)).expect("a socket");
        let (mut done, mut failed) = (0_u32, 0_u32);
        for number in 1.. {
            if began.elapsed() >= SPAN {
                break;
            }
            let mut command = Command::new(env!("CARGO_BIN_EXE_hafen"));
            command.args(tool(client, number)).env("HAFEN_SOCKET", &socket).stdin(Stdio::null());
            let output = command.output().expect("it runs");
            if output.status.success() {
                done += 1;
            } else {
                failed += 1;
                eprintln!("{}", String::from_utf8_lossy(&output.stderr));
            }
        }
        (done, failed)
    };
    let counts: Vec<(u32, u32)> = std::thread::scope(|scope| {
        let run = &run;
        let threads: Vec<_> = (0..clients).map(|client| scope.spawn(move || run(client))).collect();
        threads.into_iter().map(|thread| thread.join().expect("it ends")).collect()
    });
    let rate = f64::from(counts.iter().map(|(done, _)| done).sum::<u32>()) / began.elapsed().as_secs_f64();
    let failed: u32 = counts.iter().map(|(_, failed)| failed).sum();
    println!("tools       {clients} clients: {rate:>7.0} a second, {failed} failed");
    rate
}

/// Returns a configuration of `MACHINES` VMs, with four objects each.
fn machines(name: &str) -> String {
    let mut text =
        String::from("primitive store ocf:pacemaker:Dummy\nclone stores store meta interleave=true\n");
    for number in 0..MACHINES {
        let host = 1 + number % HOSTS;
        text += &format!(
            "primitive vm{number} ocf:pacemaker:Dummy params fake={name} meta allow-migrate=true op monitor interval=30s\n\
             location l{number} vm{number} 100: host{host}\ncolocation c{number} inf: vm{number} stores\n\
             order o{number} Mandatory: stores vm{number}\n"
        );
    }
    text
}

/// Times the crm shell on a large configuration, including process start and preview. It creates the configuration in an idle
/// cluster, then changes all VMs, then none, while the cluster starts them.
fn load(lab: &Lab, folder: &Path) {
    for (what, name) in [("made", "one"), ("changed", "two"), ("the same", "two")] {
        let file = folder.join("machines.crm");
        std::fs::write(&file, machines(name)).expect("written");
        let mut crm = Command::new(env!("CARGO_BIN_EXE_hafen"));
        crm.args(["crm", "configure", "load", "update"]).arg(file).env("HAFEN_LAB", lab.layout().root());
        let began = Instant::now();
        let output = crm.env_remove("HAFEN_SOCKET").output().expect("it runs");
        let took = began.elapsed().as_secs_f64();
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        println!("load        {MACHINES} machines, {what}: {took:>7.2} s");
    }
}

/// Waits until a host's daemon belongs to a cluster with a coordinator.
fn wait(lab: &Lab, host: u32) {
    let deadline = Instant::now() + TIMEOUT;
    let is_member = || {
        let mut client = lab.client(&format!("host{host}"), TIMEOUT).ok()?;
        client.status().ok().filter(|status| status.quorate && status.coordinator.is_some())
    };
    while is_member().is_none() {
        assert!(Instant::now() < deadline, "host{host} never was a member");
        std::thread::sleep(Duration::from_millis(100));
    }
}

/// Returns an update of the client's own transient attribute.
fn attribute(client: u32, number: u64) -> Request {
    Request::SetAttribute {
        host: None,
        name: format!("bench-{client}"),
        value: Some(number.to_string()),
        dampen_ms: None,
        mode: AttributeMode::Value,
    }
}

/// Returns a change of the client's own permanent node attribute.
fn change(client: u32, number: u64) -> Request {
    let edit = Edit::NodeAttribute {
        node: format!("host{}", 1 + client % HOSTS),
        name: format!("bench-{client}"),
        value: Some(number.to_string()),
    };
    Request::Change {
        edits: vec![edit],
        without_quorum: false,
        origin: "root: bench".to_owned(),
        written: None,
    }
}

/// Prints the request rate of clients that are spread over the hosts and send one request at a time.
fn measure(lab: &Lab, name: &str, clients: u32, request: Making) {
    let began = Instant::now();
    let counts: Vec<u64> = std::thread::scope(|scope| {
        let threads: Vec<_> = (0..clients)
            .map(|client| {
                scope.spawn(move || {
                    let host = format!("host{}", 1 + client % HOSTS);
                    let mut connection = lab.client(&host, TIMEOUT).expect("a connection");
                    let (mut done, mut number) = (0, 0);
                    while began.elapsed() < SPAN {
                        number += 1;
                        // A request that loses to other clients too often is refused, and not counted.
                        let reply = connection.request(request(client, number));
                        done += u64::from(matches!(reply, Ok(Reply::Done { .. })));
                    }
                    done
                })
            })
            .collect();
        threads.into_iter().map(|thread| thread.join().expect("it ends")).collect()
    });
    let took = began.elapsed().as_secs_f64();
    let done: u64 = counts.iter().sum();
    let rate = done as f64 / took;
    println!("{name:<11} {clients} clients: {rate:>7.0} a second");
}
