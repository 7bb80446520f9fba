//! The crm shell's levels on a running cluster.

use std::process::Command;
use std::time::Duration;

use crate::support::{EXECUTABLE, LabFolder, can_hold_a_lab, hosts, up};

/// Creates a shadow copy of the cluster, changes it and commits it. Also checks that the levels reach hafen's own commands.
#[test]
fn a_copy_of_a_running_cluster_is_committed() {
    if !can_hold_a_lab() {
        return;
    }
    let place = LabFolder::new();
    let (lab, _lease) = up(&place, hosts(2));
    let copies = tempfile::tempdir().expect("a folder");
    let coordinator = std::cell::OnceCell::new();
    let crm = |words: &str| {
        let mut command = Command::new(EXECUTABLE);
        command.arg("crm").args(words.split(' '));
        command.env("HAFEN_LAB", place.layout().root()).env_remove("HAFEN_SOCKET").env_remove("CIB_file");
        command.env("CIB_shadow_dir", copies.path()).env("XDG_CONFIG_HOME", copies.path());
        if let Some(socket) = coordinator.get() {
            command.env_remove("HAFEN_LAB").env("HAFEN_SOCKET", socket);
        }
        let output = command.output().expect("hafen runs");
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        (output.status.success(), text(&output.stdout) + &text(&output.stderr))
    };
    let done = |words: &str| {
        let (is_done, text) = crm(words);
        assert!(is_done, "crm {words}: {text}");
        text
    };
    done("cluster wait_for_startup 120");
    assert_eq!(done("node server"), "host1\nhost2\n");
    assert_eq!(done("node list").matches(": member").count(), 2);
    assert!(done("cluster status").contains("quorate"));
    assert!(done("corosync status").contains("2 of 2 hosts"));
    let both = "Online: [ host1 host2 ]";
    let are_online = (0..240).any(|_| {
        std::thread::sleep(Duration::from_millis(250));
        crm("status").1.contains(both)
    });
    assert!(are_online, "{}", done("status"));
    done("cib new try");
    done("-c try configure primitive d ocf:pacemaker:Dummy op monitor interval=10s");
    done("configure property batch-limit=4");
    assert!(!done("configure show").contains("primitive d "));
    // The copy includes the cluster's status, so its effect can be predicted.
    let status = done("-c try status");
    assert!(status.contains(both), "{status}");
    done("-w cib commit try");
    let shown = done("configure show");
    assert!(shown.contains("primitive d ") && shown.contains("batch-limit=4"), "{shown}");
    done("resource trace d");
    assert_eq!(done("configure show d").matches("trace_ra=1").count(), 3);
    done("resource untrace d");
    // Only the coordinator has the scheduler's inputs.
    let status = lab.client("host1", Duration::from_secs(60)).expect("a daemon").status().expect("a status");
    coordinator.get_or_init(|| lab.daemon_socket(&status.coordinator.expect("elected")).expect("a socket"));
    done("cib import 1 first");
    assert!(done("-c first cib diff").contains("- primitive d ocf:pacemaker:Dummy"));
    let (is_done, text) = crm("cib import 999999 x");
    assert!(!is_done && !copies.path().join("shadow.x").exists(), "{text}");
}
