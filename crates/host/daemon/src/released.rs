//! Tests that all state stored by an earlier release can still be read.

use std::collections::BTreeMap;
use std::fs;
use std::process::Command;

use hafen_cib::Cib;
use hafen_membership::{Membership, synced_files};
use hafen_node::{Identity, Node, Settings};
use hafen_operations::alert_targets;
use hafen_peer::PeerAccess;
use hafen_peer::pki::{Authority, HostKey};
use hafen_protocol::{HostId, Incarnation};
use hafen_remote_link::RemotePort;
use hafen_site_config::Site;
use hafen_system::{Host, Paths};
use hafen_vm_definition::VmDefinition;
use tempfile::TempDir;

use crate::log::{self, EventLog};
use crate::{DaemonConfig, clock, storage};

/// The first release, and the first one with VM definitions, a site file, alert targets and remote nodes.
const FIRST: &str = "ce8a39a";
const SECOND: &str = "829dd2c5";

/// Returns a copy of a release's sample, because opening it may write.
fn sample(release: &str) -> (TempDir, Paths) {
    let folder = tempfile::tempdir().unwrap();
    let source = format!("{}/samples/{release}/.", env!("CARGO_MANIFEST_DIR"));
    assert!(Command::new("cp").args(["-r", &source]).arg(folder.path()).status().unwrap().success());
    let paths = Paths::new(folder.path());
    (folder, paths)
}

fn open(paths: &Paths) -> Node {
    let config = DaemonConfig::load(&paths.daemon_json()).unwrap();
    let files = storage::load(&paths.at(config.state_dir())).unwrap();
    let identity =
        Identity { host: HostId(1), uname: "host1".into(), incarnation: Incarnation(1), boot_id: "b".into() };
    // The first release's snapshot has no host list, so the daemon uses Corosync's.
    let nodes = Host::this(paths.clone()).unwrap().corosync_conf().unwrap().nodes();
    let settings = Settings {
        cluster: config.cluster,
        hosts: nodes.into_iter().map(|node| (HostId(node.id), node.name)).collect(),
        daemon_restart_timeout_ms: config.daemon_restart_timeout_ms,
        startup_wait_ms: config.startup_wait_ms,
        initial_cib: String::new(),
        transition_uuid: String::new(),
    };
    Node::new(identity, settings, &files, None, clock::now()).unwrap()
}

#[test]
fn the_store_has_the_whole_configuration() {
    for (_folder, paths) in [FIRST, SECOND].map(sample) {
        let node = open(&paths);
        let expected = Cib::parse(&fs::read_to_string(paths.at("expected.xml")).unwrap()).unwrap();
        let whole = |cib: &Cib| (cib.version().epoch, cib.configuration().unwrap().to_xml());
        assert_eq!(whole(node.replica().cib()), whole(&expected));
        assert_eq!(node.replica().host_by_name("host2"), Some(HostId(2)));
    }
}

#[test]
fn all_events_and_saved_inputs_are_read() {
    for release in [FIRST, SECOND] {
        let (_folder, paths) = sample(release);
        let written = fs::read_to_string(paths.store_dir().join("events.jsonl")).unwrap().lines().count();
        let (events, _) = EventLog::open(&paths.store_dir()).unwrap().reader();
        assert_eq!(events.after(0, 1000).len(), written, "{release}");
        let input = Cib::parse(&log::input(&paths.store_dir(), 4).unwrap()).unwrap();
        assert!(input.resource("web").is_some(), "{release}");
    }
}

#[test]
fn the_vm_the_site_file_and_the_alerts_are_read() {
    let (_folder, paths) = sample(SECOND);
    let (node, expected) = (open(&paths), |file: &str| fs::read_to_string(paths.at(file)).unwrap());
    let cib = node.replica().cib();
    let vm = VmDefinition::stored(cib, "web").unwrap().unwrap();
    assert_eq!(vm.text.trim(), expected("expected-web.xml").trim());
    assert_eq!(
        Vec::from_iter(vm.all_disks().into_iter().map(|disk| disk.source)),
        ["/srv/vms/web-disk1.img"]
    );
    let site = Site::stored(cib).unwrap().unwrap();
    assert_eq!(
        (site.text.clone(), site.pools["vms"].folder()),
        (expected("expected-site.toml"), "/srv/vms".to_owned())
    );
    let targets = alert_targets::configured(cib).into_iter().map(|one| (one.name, one.target.is_ok()));
    assert_eq!(
        BTreeMap::from_iter(targets),
        ["chat", "mail", "page"].map(|name| (name.to_owned(), true)).into()
    );
    let saved: hafen_alerts::Saved = serde_json::from_str(&expected("var/lib/hafen/alerts.json")).unwrap();
    assert_ne!(saved, hafen_alerts::Saved::default());
}

#[test]
fn the_remote_node_still_has_usable_keys() {
    let (_folder, paths) = sample(SECOND);
    assert!(open(&paths).replica().cib().resource("host3").is_some_and(|one| one.agent_type() == "remote"));
    RemotePort::check_keys(&Paths::new(paths.at("remote"))).unwrap();
}

#[test]
fn the_host_is_still_a_member_and_can_admit_others() {
    let (_folder, paths) = sample(FIRST);
    let host = Host::this(paths).unwrap();
    assert!(matches!(Membership::of(&host).unwrap(), Membership::Ours { fingerprint: Some(_), .. }));
    assert_eq!(host.credentials().unwrap().id(), 1);
    let request = HostKey::generate().unwrap().request("host3").unwrap();
    Authority::load(&host.paths.pki_dir()).unwrap().sign(&request, "host3", 3).unwrap();
    assert!(synced_files::patterns(&host).unwrap().contains(&"/etc/sample/*".to_owned()));
    let files = synced_files::list(&host).unwrap();
    let conf = files.iter().find(|file| file.path.ends_with("corosync.conf")).unwrap();
    assert!(conf.agreed.is_some() && conf.agreed == conf.digest);
}
