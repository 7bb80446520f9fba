//! Tests `hafen vm snapshot` and `hafen vm disk move` with a guest that writes all the time.

use serde_json::Value;

use super::writer::Writer;

fn snapshots(w: &Writer) -> Vec<String> {
    let listed: Vec<Value> = serde_json::from_str(&w.hafen("vm snapshot list vm1 --json")).expect("JSON");
    assert!(listed.iter().all(|one| one["state"] == "complete" && one["quiesced"] == true), "{listed:?}");
    listed.iter().map(|one| one["name"].as_str().expect("a name").to_owned()).collect()
}

fn files_in(w: &Writer, pool: usize) -> usize {
    w.shell(&format!("ls -A {}", w.pool(pool)))
        .lines()
        .filter(|name| name.contains("vm1-") || name.ends_with(".part"))
        .count()
}

/// Returns the last block that the snapshot has.
fn take(w: &Writer, name: &str) -> u64 {
    let freezes = w.freezes();
    w.hafen(&format!("vm snapshot create vm1 {name}"));
    w.check();
    assert_eq!(w.freezes(), freezes + 1);
    w.frozen_at()
}

fn bad_input_changes_nothing(w: &Writer) {
    for (command, text) in [
        ("snapshot create vm1 a".to_owned(), "already"),
        ("snapshot create vm1 ../x".to_owned(), "not a valid snapshot name"),
        ("snapshot revert vm1 x".to_owned(), "no snapshot"),
        ("disk move vm1 vdx /tmp".to_owned(), "no disk"),
        ("disk move vm1 vda nowhere".to_owned(), "no pool"),
        (format!("disk move vm1 vda {}", w.pool(1)), "has snapshots"),
    ] {
        w.refuses("host1", &format!("hafen vm {command}"), 65, &[text]);
    }
}

/// Merges below the top, reverts, and merges the top, all while the VM runs.
fn while_it_runs(w: &Writer) {
    take(w, "a");
    let block = take(w, "b");
    w.hafen("vm nic add vm1 br0");
    take(w, "c");
    bad_input_changes_nothing(w);
    w.migrate();
    w.hafen("vm snapshot delete vm1 a --yes");
    w.check();
    assert_eq!((snapshots(w), w.boots()), (vec!["b".to_owned(), "c".to_owned()], 1));

    let cards = w.hafen("vm show vm1").matches("<interface").count();
    w.goes_back(block..=block, || drop(w.hafen("vm snapshot revert vm1 b --yes")));
    w.check();
    assert_eq!(
        (snapshots(w), w.hafen("vm show vm1").matches("<interface").count()),
        (vec!["b".to_owned()], cards - 1)
    );

    w.hafen("crm_resource --wait");
    w.hafen("vm snapshot delete vm1 b --yes");
    w.check();
    assert_eq!((snapshots(w).len(), files_in(w, 0)), (0, 2));

    w.fill(1);
    w.refuses("host1", &format!("hafen vm disk move vm1 vda {}", w.pool(1)), 65, &["does not fit"]);
    w.free(1);
    w.hafen(&format!("vm disk move vm1 vda {}", w.pool(1)));
    w.check();
    assert_eq!((files_in(w, 0), files_in(w, 1), w.boots()), (1, 1, 2));
}

fn while_it_is_off(w: &Writer) {
    take(w, "d");
    take(w, "e");
    w.hafen("vm stop vm1 --wait");
    for command in ["create vm1 f", "delete vm1 d", "revert vm1 f", "delete vm1 f", "delete vm1 e"] {
        w.hafen(&format!("vm snapshot {command} --yes"));
    }
    w.hafen(&format!("vm disk move vm1 vdb {}", w.pool(1)));
    assert_eq!((snapshots(w).len(), files_in(w, 0), files_in(w, 1)), (0, 0, 2));
    w.hafen("vm start vm1 --wait");
    w.check();
}

#[test]
fn snapshots_and_disk_moves_keep_every_write() {
    let Some(w) = Writer::start("--disk 20M --disk 20M,format=qcow2") else { return };
    while_it_runs(&w);
    while_it_is_off(&w);
}

#[test]
fn full_layers_change_after_the_source_of_a_migration_has_given_the_disk_to_root() {
    let Some(w) = Writer::start("--disk 20M") else { return };
    let moved = format!("disk move vm1 vda {}", w.pool(1));
    for change in ["snapshot create vm1 one", "snapshot delete vm1 one", &moved] {
        w.shell(&format!("chown root:root {}/*", w.pool(0)));
        w.hafen(&format!("vm {change} --yes --wait"));
        w.check();
    }
}

#[test]
fn full_a_guest_resumes_with_its_leases_after_a_pivot() {
    let Some(w) = Writer::without_vm(256) else { return };
    w.shell(&format!("mkdir -p {0}/leases && hafen vm setup --leases {0}/leases", w.shared()));
    w.create_vm("--disk 20M --disk 20M");
    let commands = [
        format!("disk move vm1 vda {}", w.pool(1)),
        "snapshot create vm1 a".to_owned(),
        "snapshot delete vm1 a --yes".to_owned(),
    ];
    for command in commands {
        w.hafen(&format!("vm {command}"));
        w.check();
        assert!(!w.try_run(w.host(), "hafen check").contains("holds no lease"), "{command}");
    }
    w.migrate();
    w.hafen("vm pause vm1");
    let refused = w.try_run("host1", &format!("hafen vm disk move vm1 vda {}", w.pool(0)));
    assert!(refused.contains("vm1 is paused"), "{refused}");
    w.hafen("vm resume vm1");
    w.check();
    assert_eq!((files_in(&w, 0), files_in(&w, 1), w.boots()), (1, 1, 1));
}

#[test]
fn full_a_revert_brings_the_tpm_back() {
    let Some(w) = Writer::start("--disk 20M --tpm on") else { return };
    let state = || {
        w.shell(&format!(
            "cat $(hafen vm show vm1 | grep -o '{}/vm1-tpm[^\"'\\'']*' | head -n 1) | sha256sum",
            w.pool(0)
        ))
    };
    w.hafen("vm stop vm1 --wait");
    let saved = state();
    w.hafen("vm snapshot create vm1 a");
    w.shell(&format!("echo changed | dd of={}/vm1-tpm.img conv=notrunc", w.pool(0)));
    assert_ne!(state(), saved);
    w.hafen("vm snapshot revert vm1 a --yes");
    assert_eq!(state(), saved);
    w.hafen("vm start vm1 --wait");
    let block = take(&w, "b");
    w.goes_back(block..=block, || drop(w.hafen("vm snapshot revert vm1 b --yes")));
    w.hafen("crm_resource --wait");
    w.migrate();
    w.hafen("vm snapshot delete vm1 a --yes");
    w.hafen("vm snapshot delete vm1 b --yes");
    w.check();
    assert_eq!(files_in(&w, 0), 2);
}
