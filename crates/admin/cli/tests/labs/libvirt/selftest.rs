//! Tests `hafen selftest` with its own VM.

use serde_json::Value;

use crate::fixture::{Fixture, until};

pub(crate) fn passes_names_a_mistake_and_leaves_nothing() -> Option<()> {
    let fixture = Fixture::cluster(2)?;
    let shared = fixture.shared();
    fixture.hosts().for_each(|host| drop(fixture.run(host, "ip link set lan0 up master br0")));
    let (test, run) = (format!("hafen selftest --folder {shared} --bridge br0"), |command: &str| {
        fixture.run("host1", command)
    });
    let leaves_nothing = || {
        let left = run(&format!(
            "hafen vm list --json; hafen cibadmin -Q -o constraints; hafen cibadmin -Q -o resources; ls -A {shared}"
        ));
        assert!(
            !left.contains("hafen-selftest") && !run("hafen config show").contains("vm-folder"),
            "{left}"
        );
        fixture.hosts().for_each(|host| assert_eq!(fixture.run(host, "virsh -q list --all --name"), ""));
    };

    let json = run(&format!("{test} --json --report /run/report.md 2>/dev/null"));
    let report: Value = serde_json::from_str(&json).expect("JSON");
    let pauses = report["findings"]
        .as_array()
        .expect("findings")
        .iter()
        .filter(|one| one["check"]["migration"].is_string() && one["measured_ms"].is_u64());
    assert!(pauses.count() == 2 && report["failed"] == 0, "{json}");
    let public = run("cat /run/report.md");
    assert!(
        public.contains("| passed | Snapshot in pool 1 (folder)")
            && public.contains("| passed | Network bridge 1 on"),
        "{public}"
    );
    let address = run("ip -4 -o address show scope global | awk '{ print $4; exit }' | cut -d/ -f1");
    assert!(
        ["host1", "host2", "br0", &shared, &address].iter().all(|name| !public.contains(name)),
        "{public}"
    );
    leaves_nothing();

    run(&format!("{test} </dev/null >/run/cancelled 2>&1 &"));
    until("the test VM runs", || run("virsh -q list --name").contains("hafen-selftest"));
    run("hafen task cancel $(grep -o 'task cancel [0-9a-f]*' /run/cancelled | cut -d' ' -f3)");
    assert!(fixture.try_run("host2", "hafen selftest --last").contains("has not run to its end"));
    leaves_nothing();

    run("ip link add br1 up type bridge");
    let output = fixture.try_run("host1", &format!("hafen selftest --folder {shared} --bridge br1"));
    assert!(output.contains("FAILED  Network br1 on host2") && output.ends_with("exit 1"), "{output}");
    leaves_nothing();
    Some(())
}
