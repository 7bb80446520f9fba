//! The timeouts of Corosync's links.

use super::*;

#[test]
fn timeouts_that_a_flapping_link_outlasts_are_a_warning() {
    let mut situation = healthy();
    situation.conf.as_mut().expect("a configuration").top("totem").set("token", "1000");
    let lines = judge(&situation);
    let line = lines.iter().find(|line| line.what.contains("a link that flaps")).expect("a line");
    assert!(line.level == Level::Warning && line.hint.contains("--detection 4300"), "{line:?}");
}
