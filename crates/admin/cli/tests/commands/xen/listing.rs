//! The list of domains that `hafen status` gets its paused VMs from.

use std::fs::File;

use serde_json::{Value, json};

use super::host::hosts;

#[test]
fn a_xen_domain_that_starts_or_migrates_is_not_listed_as_paused() {
    let [host, _] = hosts();
    let watch = json!({"Watch": [{"id": "vm", "agent": "ocf:hafen:xen", "name": "web"}]});
    host.write("request", &format!("{watch}\n{}\n", json!({"List": []})));
    for (domain, is_paused) in [
        ("--p--- 3.0 web", true),
        ("-b---- 3.0 web", false),
        ("--p--- 0.0 web", false),
        ("--p--- 0.0 web--incoming", false),
        ("---ss- 3.0 web", false),
        ("---ss- 3.0 web--migratedaway", false),
    ] {
        host.write("domains/1", &format!("{domain}\n"));
        let request = File::open(host.path("request")).expect("written");
        let output = host.hafen(&["hypervisor"]).stdin(request).output().expect("it runs");
        let text = String::from_utf8_lossy(&output.stdout);
        let answer: Value = serde_json::from_str(text.lines().last().expect("an answer")).expect("JSON");
        assert!(answer.pointer("/Ok/copies/vm").is_some(), "{domain}: {text}");
        assert_eq!(answer.pointer("/Ok/paused/vm").is_some(), is_paused, "{domain}: {text}");
    }
}
