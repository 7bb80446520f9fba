//! Remote nodes and their resources.

use crate::cluster::Cluster;
use crate::{press, screen_of, seen};

fn with_remote_nodes() -> Cluster {
    let mut cluster = Cluster::new(2);
    cluster.remote("far", "online", Some("host2"));
    cluster.remote("shed", "offline", None);
    cluster.status.remote_nodes[1].reason = "it was fenced and has not come back".into();
    cluster.machine("db", Some("host1"));
    cluster.machine("web", Some("far"));
    cluster
}

#[test]
fn remote_nodes_are_listed_with_their_state() {
    insta::assert_snapshot!(seen(&screen_of(&with_remote_nodes()), 80, 24));
}

#[test]
fn what_runs_on_a_remote_node_stands_below_it() {
    let mut screen = screen_of(&with_remote_nodes());
    press(&mut screen, "n");
    insta::assert_snapshot!(seen(&screen, 80, 24));
}

#[test]
fn a_remote_node_is_offered_for_a_move() {
    let mut screen = screen_of(&with_remote_nodes());
    press(&mut screen, "/db\nm");
    let text = seen(&screen, 80, 24);
    assert!(text.lines().any(|line| line.contains("far") && line.contains("online")), "{text}");
}
