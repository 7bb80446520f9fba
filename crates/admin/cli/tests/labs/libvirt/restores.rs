//! Tests `hafen backup restore`, `test` and `restore-config`.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::process::Command;

use hafen_sys::Signal;

use super::writer::Writer;
use crate::fixture::until;
use crate::support::wall_ms;

const TEST_VM: &str = "guest=hafen-test-restore-";

fn add_target(writer: &Writer) {
    let (repository, password) =
        (format!("{}/restic", writer.pool(2)), format!("{}/password", writer.shared()));
    writer.shell(&format!("echo correct-horse-battery >{password}"));
    writer.hafen(&format!("backup target add nas {repository} --password-file {password}"));
}

/// Starts vm1 and backs it up. Returns the last block in the backup.
fn backed_up(options: &str) -> Option<(Writer, u64)> {
    let writer = Writer::start(options)?;
    add_target(&writer);
    writer.hafen("backup run vm1 --wait");
    let block = writer.frozen_at();
    writer.await_writes();
    Some((writer, block))
}

#[track_caller]
fn fails(writer: &Writer, arguments: &str, words: &str) {
    let output = writer.try_run("host1", &format!("hafen {arguments}"));
    assert!(!output.ends_with("exit 0") && output.contains(words), "{arguments}: {output}");
}

fn files(writer: &Writer, pool: usize) -> Vec<String> {
    // The checks of shared storage leave an empty mark for a moment.
    let is_mark = |name: &&str| name.starts_with(".hafen-") && !name.ends_with(".part");
    writer
        .shell(&format!("ls -A {}", writer.pool(pool)))
        .lines()
        .filter(|name| !is_mark(name))
        .map(str::to_owned)
        .collect()
}

fn uuid_of(writer: &Writer, vm: &str) -> String {
    let xml = writer.hafen(&format!("vm show {vm}"));
    xml.lines().find(|line| line.contains("<uuid>")).expect("a UUID").to_owned()
}

fn test_hosts(writer: &Writer) -> Vec<&'static str> {
    let is_on = |host: &&str| writer.lab.power().is_on(host).unwrap_or(false);
    ["host1", "host2"]
        .into_iter()
        .filter(is_on)
        .filter(|host| !writer.processes(host, &[TEST_VM]).is_empty())
        .collect()
}

#[test]
fn a_backup_is_tested_and_restored_beside_its_original_and_in_place() {
    let Some((writer, block)) = backed_up("--disk 20M") else { return };
    let (pool, uuid) = (writer.pool(0), uuid_of(&writer, "vm1"));
    let output = writer.hafen("backup test vm1");
    assert!(output.contains("its guest agent has answered"), "{output}");
    assert_eq!((files(&writer, 0), test_hosts(&writer)), (vec!["vm1-disk1.img".to_owned()], Vec::new()));

    fails(&writer, "backup restore vm1", "--as NAME");
    fails(&writer, "backup restore vm1 --in-place", "Add --yes");
    writer.hafen("backup restore vm1 --as copy");
    assert_eq!(writer.blocks_in(&format!("{pool}/copy-disk1.img"), "raw"), block);
    assert!(uuid_of(&writer, "copy") != uuid && !writer.hafen("vm show copy").contains("vm1"));
    assert_eq!(writer.boots(), 1);

    let acked = writer.acked();
    writer.goes_back(block..=block, || {
        let output = writer.hafen("backup restore vm1 --in-place --yes");
        assert!(output.contains(&format!("are kept: {pool}/vm1-disk1.img")), "{output}");
    });
    writer.check();
    assert!(writer.blocks_in(&format!("{pool}/vm1-disk1.img"), "raw") >= acked);
    assert_eq!(uuid_of(&writer, "vm1"), uuid);
}

#[test]
fn full_a_restore_in_place_replaces_snapshots_and_the_tpm_or_changes_nothing() {
    let Some((writer, block)) = backed_up("--disk 20M,format=qcow2 --disk 20M --tpm on") else { return };
    let tpm = |name: &str| writer.shell(&format!("tr -d '\\0' <{}/{name} | wc -c", writer.pool(0)));
    let before = files(&writer, 0);
    writer.hafen("backup test vm1");
    writer.hafen("backup restore vm1 --as copy");
    assert_ne!(tpm("copy-tpm.img").trim(), "0");
    for (file, format) in [("copy-disk1.qcow2", "qcow2"), ("copy-disk2.img", "raw")] {
        assert_eq!(writer.blocks_in(&format!("{}/{file}", writer.pool(0)), format), block, "{file}");
    }
    writer.hafen("vm delete copy --delete-disks");
    assert_eq!(files(&writer, 0), before);

    writer.hafen("vm snapshot create vm1 later --wait");
    let (before, repository) = (files(&writer, 0), format!("{}/restic", writer.pool(2)));
    let largest = writer.shell(&format!("ls -S $(find {repository}/data -type f) | head -n 1"));
    let largest = largest.trim();
    writer.shell(&format!("mv {largest} {repository}/hidden"));
    fails(&writer, "backup restore vm1 --in-place --delete-replaced --yes", "All that vm1 has written");
    assert_eq!((files(&writer, 0), writer.boots()), (before.clone(), 1));

    writer.shell(&format!("mv {repository}/hidden {largest}"));
    writer.goes_back(block..=block, || {
        let output = writer.hafen("backup restore vm1 --in-place --delete-replaced --yes");
        assert!(output.contains("loses its snapshots: later"), "{output}");
    });
    writer.check();
    let after = files(&writer, 0);
    assert!(after.len() == 3 && after.iter().all(|file| !before.contains(file)), "{after:?}");
    writer.fail_over();
}

/// Cuts the power of the host that writes the disk of a copy, after `before_cut`. Returns the state in which the restore ends.
fn cut_restore(writer: &Writer, before_cut: impl FnOnce()) -> &'static str {
    let (restic, since_ms) = (["restic", "dump", "/vda"], wall_ms());
    let (vm_host, boots) = (writer.host(), writer.boots());
    writer.hafen("backup restore vm1 --as copy --detach");
    let mut hosts = ["host1", "host2"];
    until("the disk is being written", || {
        hosts.reverse();
        !writer.processes(hosts[0], &restic).is_empty()
    });
    let [host, other] = hosts;
    writer.signal(host, &restic, Signal::STOP);
    let partial = files(writer, 0);
    assert!(partial.len() == 2 && partial.iter().any(|file| file.ends_with(".part")), "{partial:?}");
    assert!(!has_copy(writer));
    before_cut();
    writer.lab.power().off(host).expect("off");
    let task = writer.await_task(other, since_ms);
    println!("{task:#?}");
    writer.await_hosts();
    writer.check();
    assert_eq!(writer.boots(), boots + usize::from(host == vm_host));
    task.state.as_str()
}

fn has_copy(writer: &Writer) -> bool {
    writer.status("host1").resources.iter().any(|one| one.id == "copy")
}

#[test]
fn full_a_power_cut_during_a_restore_leaves_no_copy_or_a_whole_one() {
    let Some((writer, block)) = backed_up("--disk 20M") else { return };
    let rename =
        |from: &str, to: &str| drop(writer.shell(&format!("cd {} && mv {from} {to}", writer.pool(2))));
    // The task writes the disk again when its host is back. Without the repository, it must give up.
    assert_eq!(cut_restore(&writer, || rename("restic", "away")), "failed");
    assert!(!has_copy(&writer));
    assert_eq!(files(&writer, 0), ["vm1-disk1.img"]);

    rename("away", "restic");
    assert_eq!(cut_restore(&writer, || ()), "succeeded");
    assert!(has_copy(&writer));
    assert_eq!(files(&writer, 0), ["copy-disk1.img", "vm1-disk1.img"]);
    assert_eq!(writer.blocks_in(&format!("{}/copy-disk1.img", writer.pool(0)), "raw"), block);
}

#[test]
fn full_a_test_restore_that_fails_or_is_cut_off_leaves_nothing() {
    let Some(writer) = Writer::start("--disk 20M") else { return };
    add_target(&writer);
    writer.hafen(&format!(
        "vm create blank --kvm --memory 16 --disk 16M --folder {} --bridge br0 --stopped",
        writer.pool(1)
    ));
    writer.expect_output("host1", "hafen vm show blank", "<interface");
    writer.hafen("backup run blank --wait");
    let is_clean = || files(&writer, 1) == ["blank-disk1.img"] && test_hosts(&writer).is_empty();
    let begin = || {
        writer.hafen("backup test blank --detach");
        until("the test VM runs", || !test_hosts(&writer).is_empty());
        test_hosts(&writer)[0]
    };

    let host = begin();
    assert!(
        !writer.run(host, "virsh dumpxml $(virsh list --name | grep test-restore)").contains("<interface")
    );
    assert!(!writer.hafen("status").contains("hafen-test-restore"));
    let task = writer.hafen("task list | grep 'Test the backup' | grep -o -m 1 '[0-9a-f]\\{8\\}'");
    writer.hafen(&format!("task cancel {}", task.trim()));
    until("a cancelled test is removed", is_clean);

    let other = if begin() == "host1" { "host2" } else { "host1" };
    writer.hafen(&format!("node standby {other}"));
    until("a test yields to a drain", is_clean);
    writer.hafen(&format!("node online {other} && hafen crm_resource --wait"));

    let host = begin();
    writer.hafen(&format!("crm configure location near blank 100: {host} && hafen vm start blank --wait"));
    until("a test yields to a VM", is_clean);
    writer.hafen("vm stop blank --force --wait");

    writer.lab.power().off(begin()).expect("off");
    until("the test VM is gone", || test_hosts(&writer).is_empty());
    writer.await_hosts();
    until("a test is removed after a power cut", is_clean);
    assert!(!writer.hafen("backup status").contains("neither answered"));

    fails(&writer, "backup test blank --boot-timeout 3s", "neither answered nor written");
    assert!(is_clean());
    until("the status has the failure", || writer.hafen("backup status").contains("neither answered"));
    writer.check();
}

#[test]
fn full_a_new_cluster_restores_all_vms_with_their_rules() {
    let Some(old) = Writer::without_vm(256) else { return };
    // This folder outlives the first lab. QEMU reads the kernel there.
    let folder = tempfile::tempdir_in("/var/tmp").expect("a folder");
    fs::set_permissions(folder.path(), fs::Permissions::from_mode(0o755)).expect("opened");
    let (kept, old_pool) = (folder.path().display().to_string(), old.pool(0));
    let kernel = format!("{kept}/kernel");
    fs::copy(old.lab.layout().guest().join("writer"), &kernel).expect("copied");
    old.hafen(&format!(
        "vm create vm1 --kvm --memory 16 --disk 20M --folder {old_pool} --kernel {kernel} --stopped"
    ));
    old.shell(&format!(
        "head -c 2M /dev/urandom | dd of={old_pool}/vm1-disk1.img bs=1M seek=17 iflag=fullblock conv=notrunc"
    ));
    old.hafen("vm tag add vm1 nightly && hafen crm configure location near vm1 10: host2");
    add_target(&old);
    old.hafen("backup run --all --wait");
    let identity = |writer: &Writer, pool: &str| {
        (writer.shell(&format!("sha256sum <{pool}/vm1-disk1.img")), uuid_of(writer, "vm1"))
    };
    let before = identity(&old, &old_pool);
    let copy = |from: &str, to: &str| {
        assert!(
            Command::new("cp").args(["-a", &format!("{from}/restic"), to]).status().expect("cp").success()
        );
    };
    old.shell(&format!("cp -a {}/restic {}", old.pool(2), old.shared()));
    copy(&old.shared(), &kept);
    drop(old);

    let Some(new) = Writer::without_vm(256) else { return };
    let (shared, pool) = (new.shared(), new.pool(1));
    copy(&kept, &shared);
    new.shell(&format!("cp -a {shared}/restic {}", new.pool(2)));
    add_target(&new);
    fails(&new, "backup restore --all", "--folder");
    fails(&new, &format!("backup restore --all --folder {pool}"), &kernel);
    let restore = format!("backup restore --all --map-pool {old_pool}={pool} --trust-definition");
    fails(&new, &format!("{restore} --gone-cluster another"), "could run twice");
    let preview = new.hafen(&format!("{restore} --dry-run"));
    let gone = preview.split("Warning: the cluster ").nth(1).and_then(|rest| rest.split(' ').next());
    new.hafen(&format!("{restore} --gone-cluster {}", gone.expect("the old cluster")));
    assert_eq!(identity(&new, &pool), before);
    let shown = new.hafen("crm configure show");
    assert!(shown.contains("tag nightly vm1") && !shown.contains("location near"), "{shown}");
    assert!(new.hafen("backup restore --all").contains("no backup of a VM that the cluster lacks"));

    new.hafen(&format!(
        "backup restore-config --output {shared}/old.xml && grep -q 'id=\"near\"' {shared}/old.xml"
    ));
    assert_eq!(new.shell(&format!("stat -c %a {shared}/old.xml")).trim(), "600");
    new.hafen(&format!("backup restore-config --only rules --output {shared}/rules.crm"));
    new.hafen(&format!("crm configure load update {shared}/rules.crm"));
    let shown = new.hafen("crm configure show");
    assert!(shown.contains("location near vm1 10: host2") && shown.contains("tag nightly vm1"), "{shown}");
    new.hafen("vm start vm1 --wait");
    assert_eq!(new.host(), "host2");
}
