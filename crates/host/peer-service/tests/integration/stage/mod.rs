//! Fixture with several hosts in one process, each with its own root folder and loopback address. Corosync's tools are scripts
//! that record their calls.
#![allow(unreachable_pub, reason = "a test binary")]

mod daemon;

use std::collections::BTreeSet;
use std::fs;
use std::net::SocketAddr;
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use hafen_peer::pki::{self, Authority, HostKey};
use hafen_peer::request::{JoinReply, JoinRequest, Joiner, Welcome};
use hafen_peer::token::Token;
use hafen_peer::{Handler, PeerAccess, PeerClient, PeerPort};
use hafen_peer_service::PeerHandler;
use hafen_system::corosync_conf::{CorosyncConf, NodeEntry};
use hafen_system::network::InterfaceAddress;
use hafen_system::services::Services;
use hafen_system::{Host, HostError, Paths, disk};

pub const TIMEOUT: Duration = Duration::from_secs(30);
pub const CONF: &str = "/etc/corosync/corosync.conf";

/// Script for `-R`: every mock Corosync reloads its file, which becomes its running configuration.
const RELOAD: &str =
    r#"test "$1" != -R || for host in ALL/host*; do cp $host/etc/corosync/corosync.conf $host/running; done"#;
/// Script for corosync-cmapctl, which reports the running configuration.
const MAP: &str = r#"test -e ROOT/running || exit 0
case "$*" in
"-g totem.config_version") awk '$1 == "config_version:" { print "totem.config_version (u64) = " $2 }' ROOT/running ;;
"-b nodelist.node.") awk '$1 == "node" { n++ } n && $1 ~ /^(name|nodeid|ring0_addr):$/ {
    sub(":", "", $1); print "nodelist.node." n "." $1 " (str) = " $2 }' ROOT/running ;;
esac"#;

/// A cluster of hosts whose peer ports are open.
pub struct Stage {
    folder: tempfile::TempDir,
    pub hosts: Vec<Host>,
    ports: Vec<Option<PeerPort>>,
    runtime: Arc<tokio::runtime::Runtime>,
    end: Arc<tokio::sync::Notify>,
    pub authority: Authority,
}

impl Drop for Stage {
    fn drop(&mut self) {
        self.end.notify_one();
    }
}

pub fn address(id: u32) -> String {
    format!("127.0.0.{id}")
}

fn script(path: PathBuf, text: &str) {
    disk::write_whole(&path, format!("#!/bin/sh\n{text}\n").as_bytes(), 0o755).unwrap();
    fs::set_permissions(&path, fs::Permissions::from_mode(0o755)).unwrap();
}

pub fn conf(count: u32) -> CorosyncConf {
    let mut conf: CorosyncConf =
        "totem {\n version: 2\n cluster_name: c1\n config_version: 1\n crypto_cipher: aes256\n \
        crypto_hash: sha256\n}\nquorum {\n provider: corosync_votequorum\n}\n"
            .parse()
            .unwrap();
    for id in 1..=count {
        conf.add_node(&NodeEntry { id, name: format!("host{id}"), addresses: [(0, address(id))].into() });
    }
    conf.derive_two_node();
    conf
}

impl Stage {
    pub fn new(count: u32) -> Self {
        let runtime = Arc::new(tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap());
        let end = Arc::new(tokio::sync::Notify::new());
        let (driven, until) = (Arc::clone(&runtime), Arc::clone(&end));
        std::thread::spawn(move || driven.block_on(until.notified()));
        let free = std::net::TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().port();
        let authority = Authority::generate("c1").unwrap();
        let folder = tempfile::tempdir().unwrap();
        let mut stage = Self { folder, hosts: Vec::new(), ports: Vec::new(), runtime, end, authority };
        for id in 1..=count {
            let host = stage.prepare(id, free, &conf(count));
            stage.hosts.push(host);
            stage.ports.push(None);
            stage.open(id);
        }
        stage
    }

    /// Writes a host's certificates.
    fn certify(&self, authority: &Authority, id: u32) {
        let name = format!("host{id}");
        let key = HostKey::generate().unwrap();
        let pem = authority.sign(&key.request(&name).unwrap(), &name, id).unwrap();
        let pki = Paths::new(self.folder.path().join(&name)).pki_dir();
        for (file, text) in [
            (pki::CA_FILE, authority.certificate_pem()),
            (pki::CA_KEY_FILE, authority.key_pem()),
            (pki::HOST_FILE, &pem),
            (pki::HOST_KEY_FILE, key.key_pem()),
        ] {
            disk::write_whole(&pki.join(file), text.as_bytes(), 0o600).unwrap();
        }
    }

    /// Writes a host's files and mock tools.
    fn prepare(&self, id: u32, peer_port: u16, conf: &CorosyncConf) -> Host {
        let root = self.folder.path().join(format!("host{id}"));
        let paths = Paths::new(&root);
        let name = format!("host{id}");
        self.certify(&self.authority, id);
        disk::write_whole(&paths.corosync_conf(), conf.to_string().as_bytes(), 0o644).unwrap();
        disk::write_whole(&paths.authkey(), b"the key", 0o400).unwrap();
        let tools = root.join("tools");
        let (here, all) = (root.display(), self.folder.path().display());
        for tool in ["corosync", "corosync-cfgtool", "corosync-cmapctl", "corosync-quorumtool"] {
            let does = match tool {
                "corosync-cfgtool" => RELOAD.replace("ALL", &all.to_string()),
                "corosync-cmapctl" => MAP.replace("ROOT", &here.to_string()),
                _ => String::new(),
            };
            let text =
                format!("echo {tool} $* >> {here}/calls; test ! -e {here}/fail-{tool} || exit 1\n{does}");
            script(tools.join(tool), &text);
        }
        let services = Services::find(&paths).unwrap().with_tools(tools);
        let interface =
            InterfaceAddress { interface: "lo".into(), address: address(id).parse().unwrap(), prefix: 8 };
        Host { paths, name, addresses: vec![interface], services, peer_port }
    }

    pub fn host(&self, id: u32) -> &Host {
        &self.hosts[id as usize - 1]
    }

    pub fn open(&mut self, id: u32) {
        let handler = Arc::new(PeerHandler::of(self.host(id).clone()));
        self.open_with(id, handler);
    }

    pub fn open_with(&mut self, id: u32, handler: Arc<dyn Handler>) {
        let host = self.host(id);
        let credentials = host.credentials().unwrap();
        let at: SocketAddr = format!("{}:{}", address(id), host.peer_port).parse().unwrap();
        let end = Instant::now() + TIMEOUT;
        let port = loop {
            // Retry, because the previous listener may not have closed yet.
            match self.runtime.block_on(PeerPort::open(&credentials, &[at], Arc::clone(&handler))) {
                Ok(port) => break port,
                Err(error) => assert!(Instant::now() < end, "{error}"),
            }
            std::thread::sleep(Duration::from_millis(10));
        };
        self.ports[id as usize - 1] = Some(port);
    }

    /// Gives one host certificates from a new CA.
    pub fn renew_alone(&mut self, id: u32) {
        let authority = Authority::generate("c1").unwrap();
        self.certify(&authority, id);
        self.close(id);
        self.open(id);
    }

    pub fn close(&mut self, id: u32) {
        self.ports[id as usize - 1] = None;
    }

    pub fn text(&self, id: u32, path: &str) -> Option<String> {
        disk::read_text_optional(&self.host(id).paths.at(path)).unwrap()
    }

    pub fn write(&self, id: u32, path: &str, text: &str) {
        disk::write_whole(&self.host(id).paths.at(path), text.as_bytes(), 0o644).unwrap();
    }

    /// Returns the host with a mock service command, which records its arguments in `/services`.
    pub fn serviced(&self, id: u32) -> Host {
        let mut host = self.host(id).clone();
        let program = host.paths.at("/service");
        script(program.clone(), &format!("echo $* >> {}", host.paths.at("/services").display()));
        self.write(id, "/etc/hafen/service-command", &program.display().to_string());
        host.services = Services::find(&host.paths).unwrap().with_tools(host.paths.at("/tools"));
        host
    }

    /// Makes a host's mock Corosync report this version.
    pub fn corosync_is(&self, id: u32, version: &str) {
        let text = format!("test \"$1\" != -v || echo \"Corosync Cluster Engine, version '{version}'\"");
        script(self.host(id).paths.at("/tools/corosync"), &text);
    }

    /// Replaces one of a host's mock tools with this script.
    pub fn tool(&self, id: u32, name: &str, text: &str) {
        script(self.host(id).paths.at("/tools").join(name), text);
    }

    pub fn reloads(&self, id: u32) -> usize {
        self.text(id, "/calls").unwrap_or_default().matches("corosync-cfgtool -R").count()
    }

    /// Returns the running configuration of a host's Corosync.
    pub fn running(&self, id: u32) -> CorosyncConf {
        self.text(id, "/running").expect("it runs").parse().unwrap()
    }

    /// Starts a mock daemon on a host. It reports `quorate`, and the hosts in `off` as offline.
    pub fn daemon(&self, id: u32, quorate: bool, off: &[&str]) {
        daemon::start(self.host(id), quorate, off);
    }

    pub fn confs(&self) -> BTreeSet<Option<String>> {
        self.hosts.iter().map(|host| host.corosync_text().unwrap()).collect()
    }
}

pub fn joiner(name: &str, token: &Token, key: &HostKey) -> Joiner {
    let own = InterfaceAddress { interface: "lo".into(), address: address(9).parse().unwrap(), prefix: 8 };
    Joiner {
        manages_guest_nodes: true,
        secret: token.secret_hex(),
        name: name.to_owned(),
        certificate_request: key.request(name).unwrap(),
        addresses: vec![own],
        chosen: Default::default(),
        version: String::new(),
    }
}

pub fn ask(stage: &Stage, token: &Token, request: &JoinRequest) -> Result<JoinReply, HostError> {
    let at: SocketAddr = format!("{}:{}", address(1), stage.host(1).peer_port).parse().unwrap();
    PeerClient::connect_to_join(token, "host1", at)?.ask_to_join(request, TIMEOUT)
}

pub fn welcomed(reply: JoinReply) -> Welcome {
    match reply {
        JoinReply::Welcome(welcome) => *welcome,
        other => panic!("{other:?}"),
    }
}
