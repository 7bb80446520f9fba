//! What the tools of Debian 12 printed on the hosts of the scenario `site-storage`.

use hafen_site::facts::node;

#[test]
fn a_node_record_is_read() {
    let found = node(include_str!("recorded/node")).expect("a record");
    assert_eq!(
        (&*found.target, found.portal.to_string()),
        ("iqn.2026-01.org.example:san", "10.0.2.1:3260".to_owned())
    );
    assert!(found.is_automatic && found.chap == Some(("hafen".into(), "lab-secret-123".into())));
}
