//! Following `xl block-attach` and `block-detach`.

use std::fs::File;

use hafen_domain::{Followed, Guest};
use hafen_operations::hypervisor::{DiskQuestion, Question};
use serde_json::{Value, json};

use super::host::{Host, hosts};

fn ask(host: &Host, request: &Question) -> Result<Value, String> {
    host.write("request", &json!(request).to_string());
    let output =
        host.hafen(&["hypervisor"]).stdin(File::open(host.path("request")).expect("written")).output();
    serde_json::from_slice(&output.expect("it runs").stdout).expect("an answer")
}

#[test]
fn only_changes_of_a_domain_that_keeps_running_are_followed() {
    let [host, _] = hosts();
    let vm = Guest::parse("name='web'\ndisk=['/a,,xvda', '/b,,xvdb']").expect("read");
    let follow = |names: &str| {
        let disk =
            |name| json!({"vdev": format!("xvd{name}"), "pdev_path": format!("/{name}"), "readwrite": 1});
        host.write(
            "config.json",
            &json!([{"config": {"disks": Vec::from_iter(names.chars().map(disk))}}]).to_string(),
        );
        ask(&host, &Question::Differences(vec![vm.clone()])).expect("compared");
        let answer = ask(&host, &Question::Disks(DiskQuestion::Follow(vm.clone()))).ok()?;
        let followed: Followed = serde_json::from_value(answer).expect("a definition");
        Some(String::from_iter(followed.definition.disks.into_iter().map(|disk| disk.source)))
    };
    host.write("domains/1", "-b---- 3.0 web\n");
    for (names, wanted) in [("ab", "/a/b"), ("abc", "/a/b/c"), ("a", "/a")] {
        assert_eq!(follow(names).as_deref(), Some(wanted));
    }
    host.write("domains/1", "--ps-d 3.0 web\n");
    assert_eq!(follow("a"), None);
    // Without a baseline, the difference could be an edit.
    host.remove("domains/1");
    host.write("domains/2", "-b---- 3.0 web\n");
    assert_eq!(follow("a").as_deref(), Some("/a/b"));
}
