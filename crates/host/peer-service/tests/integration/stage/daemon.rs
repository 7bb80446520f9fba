//! A mock daemon that answers two requests: the cluster's status, and the CIB if a test has written one to `/cib.xml`.

use std::io::{BufRead, BufReader, Write};
use std::os::unix::net::{UnixListener, UnixStream};

use hafen_api::{HostReport, Numbered, Reply, Request, StatusReport};
use hafen_system::Host;
use hafen_system::corosync_conf::CorosyncConf;

/// Listens on the host's socket until the test binary exits. The status lists the hosts of Corosync's running configuration.
pub fn start(host: &Host, quorate: bool, off: &[&str]) {
    let socket = host.paths.daemon_socket();
    std::fs::create_dir_all(socket.parent().unwrap()).unwrap();
    let _ = std::fs::remove_file(&socket);
    let listener = UnixListener::bind(&socket).unwrap();
    let (host, off) = (host.clone(), off.iter().map(|name| (*name).to_owned()).collect::<Vec<_>>());
    std::thread::spawn(move || {
        for client in listener.incoming().flatten() {
            let (host, off) = (host.clone(), off.clone());
            std::thread::spawn(move || answer(client, &host, quorate, &off));
        }
    });
}

fn answer(client: UnixStream, host: &Host, quorate: bool, off: &[String]) {
    let mut writer = client.try_clone().unwrap();
    for line in BufReader::new(client).lines() {
        let Ok(line) = line else { return };
        let asked: Numbered<Request> = serde_json::from_str(&line).unwrap();
        let cib = std::fs::read_to_string(host.paths.at("/cib.xml")).ok();
        let body = match (&asked.body, cib) {
            (Request::Cib { .. }, Some(xml)) => Reply::Xml { xml },
            _ => Reply::Status(Box::new(status(host, quorate, off))),
        };
        let mut answer = serde_json::to_vec(&Numbered { number: asked.number, body }).unwrap();
        answer.push(b'\n');
        if writer.write_all(&answer).is_err() {
            return;
        }
    }
}

fn status(host: &Host, quorate: bool, off: &[String]) -> StatusReport {
    let running = std::fs::read_to_string(host.paths.at("/running")).ok();
    let text = running.or(host.corosync_text().unwrap()).unwrap_or_default();
    let nodes = text.parse::<CorosyncConf>().unwrap_or_default().nodes();
    let report = |name: String, id| {
        let state = if off.contains(&name) { "offline" } else { "online" };
        HostReport { name, id, state: state.into(), ..HostReport::default() }
    };
    StatusReport {
        host: host.name.clone(),
        quorate,
        hosts: nodes.into_iter().map(|node| report(node.name, node.id)).collect(),
        ..StatusReport::default()
    }
}
