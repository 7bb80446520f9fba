//! Tests `hafen selftest` with its own VM.

use hafen_sys::Signal;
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
    let status: Value = serde_json::from_str(&run("hafen status --json")).expect("JSON");
    assert_eq!(status["host_tasks"][0]["kind"], "selftest", "{status}");
    run("hafen task cancel $(grep -o 'task cancel [0-9a-f]*' /run/cancelled | cut -d' ' -f3)");
    assert!(fixture.try_run("host2", "hafen selftest --last").contains("has not run to its end"));
    leaves_nothing();

    let refused = fixture.try_run("host1", &format!("{test} --report /run/none/report.md"));
    assert!(refused.contains("no folder /run/none") && !refused.contains("task cancel"), "{refused}");

    run(&format!(
        "mkdir {shared}/a {shared}/b && hafen crm configure primitive other ocf:heartbeat:Dummy && hafen crm_resource --wait"
    ));
    let preview = run(&format!(
        "hafen selftest --disruptive --dry-run --folder {shared}/a --folder {shared}/b | tr -s '[:space:]' ' '"
    ));
    assert!(
        [
            format!("{shared}/a, {shared}/b"),
            "unless you stop other".to_owned(),
            "host2 will be skipped".to_owned()
        ]
        .iter()
        .all(|text| preview.contains(text)),
        "{preview}"
    );

    run("ip link add br1 up type bridge");
    assert!(fixture.try_run("host1", "hafen selftest --dry-run --bridge br1").ends_with("exit 1"));
    let output = fixture.try_run("host1", &format!("hafen selftest --folder {shared} --bridge br1"));
    assert!(output.contains("FAILED  Network br1 on host2") && output.ends_with("exit 1"), "{output}");
    leaves_nothing();

    // A host that is lost under the test VM is named, and not taken for a mistake in the set-up.
    run(&format!("{test} </dev/null >/run/lost 2>&1 &"));
    until("the test VM starts on host2", || {
        !fixture.processes("host2", &["guest=hafen-selftest,"]).is_empty()
    });
    fixture.signal("host1", &["libvirtd"], Signal::STOP);
    until("the migration begins", || run("cat /run/lost").contains("Migrating the test VM from host2"));
    fixture.lab.power().off("host2").expect("off");
    fixture.signal("host1", &["libvirtd"], Signal::CONT);
    let output =
        fixture.try_run("host1", "hafen selftest --last").split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(
        output.contains("A host was lost during the check (host2)") && !output.contains("firewall"),
        "{output}"
    );
    Some(())
}

pub(crate) fn removes_its_backup_and_names_a_broken_target() -> Option<()> {
    let fixture = Fixture::cluster(2)?;
    let shared = fixture.shared();
    let (test, run) =
        (format!("hafen selftest --folder {shared}/vms"), |command: &str| fixture.run("host1", command));
    let restic = format!("restic --no-lock -r {shared}/repository --password-file /run/password");
    let files = |folder: &str| run(&format!("find {shared}/{folder} -type f | wc -l"));
    let leaves_nothing = || {
        assert_eq!(run(&format!("{restic} snapshots --json")), "[]");
        assert_eq!([run("hafen vm list --json"), files("vms")], ["[]", "0"]);
    };
    run(&format!(
        "mkdir {shared}/vms && echo lab-backup-password >/run/password && \
         hafen backup target add vault {shared}/repository --no-mount-check --password-file /run/password"
    ));

    let output = run(&format!("{test} --report /run/report.md"));
    assert!(output.contains("passed  Backup to vault"), "{output}");
    assert_ne!(files("repository/data"), "0");
    let public = run("cat /run/report.md");
    assert!(public.contains("| passed | Backup to target 1") && !public.contains("vault"), "{public}");
    leaves_nothing();

    run(&format!("{test} </dev/null >/run/cancelled 2>&1 &"));
    until("the backup begins", || run("cat /run/cancelled").contains("Backing the test VM up"));
    run("hafen task cancel $(grep -o 'task cancel [0-9a-f]*' /run/cancelled | cut -d' ' -f3)");
    assert!(fixture.try_run("host2", "hafen selftest --last").contains("has not run to its end"));
    leaves_nothing();

    run(&format!("mv {shared}/repository {shared}/away"));
    let output = fixture.try_run("host1", &test);
    assert!(output.contains("FAILED  Backup to vault") && output.ends_with("exit 1"), "{output}");
    run(&format!("mv -T {shared}/away {shared}/repository"));
    leaves_nothing();
    Some(())
}
