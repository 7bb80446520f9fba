//! Tests that all state stored by an earlier release can still be read.

use std::fs;
use std::process::Command;

use hafen_cib::Cib;
use hafen_membership::{Membership, synced_files};
use hafen_node::{Identity, Node, Settings};
use hafen_peer::PeerAccess;
use hafen_peer::pki::{Authority, HostKey};
use hafen_protocol::{HostId, Incarnation};
use hafen_system::{Host, Paths};
use tempfile::TempDir;

use crate::log::{self, EventLog};
use crate::{DaemonConfig, clock, storage};

/// Returns a copy of the sample, because opening it may write.
fn sample() -> (TempDir, Paths) {
    let folder = tempfile::tempdir().unwrap();
    let source = concat!(env!("CARGO_MANIFEST_DIR"), "/samples/ce8a39a/.");
    assert!(Command::new("cp").args(["-r", source]).arg(folder.path()).status().unwrap().success());
    let paths = Paths::new(folder.path());
    (folder, paths)
}

#[test]
fn the_store_has_the_whole_configuration() {
    let (_folder, paths) = sample();
    let config = DaemonConfig::load(&paths.daemon_json()).unwrap();
    let files = storage::load(&paths.at(config.state_dir())).unwrap();
    let identity =
        Identity { host: HostId(1), uname: "host1".into(), incarnation: Incarnation(1), boot_id: "b".into() };
    // This snapshot has no host list, so the daemon uses Corosync's.
    let nodes = Host::this(paths.clone()).unwrap().corosync_conf().unwrap().nodes();
    let settings = Settings {
        cluster: config.cluster,
        hosts: nodes.into_iter().map(|node| (HostId(node.id), node.name)).collect(),
        daemon_restart_timeout_ms: config.daemon_restart_timeout_ms,
        startup_wait_ms: config.startup_wait_ms,
        initial_cib: String::new(),
        transition_uuid: String::new(),
    };
    let node = Node::new(identity, settings, &files, None, clock::now()).unwrap();
    let expected = Cib::parse(&fs::read_to_string(paths.at("expected.xml")).unwrap()).unwrap();
    let whole = |cib: &Cib| (cib.version().epoch, cib.configuration().unwrap().to_xml());
    assert_eq!(whole(node.replica().cib()), whole(&expected));
    assert_eq!(node.replica().host_by_name("host2"), Some(HostId(2)));
}

#[test]
fn all_events_and_saved_inputs_are_read() {
    let (_folder, paths) = sample();
    let written = fs::read_to_string(paths.store_dir().join("events.jsonl")).unwrap().lines().count();
    let (events, _) = EventLog::open(&paths.store_dir()).unwrap().reader();
    assert_eq!(events.after(0, 1000).len(), written);
    let input = Cib::parse(&log::input(&paths.store_dir(), 4).unwrap()).unwrap();
    assert!(input.resource("web").is_some());
}

#[test]
fn the_host_is_still_a_member_and_can_admit_others() {
    let (_folder, paths) = sample();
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
