//! Snapshots, the move of a disk, backups and restores through the API. Only the test restore boots a VM, so it costs little.

use hafen_test_support::require_program;
use serde_json::{Value, json};

use super::tokens::Program;
use super::{Console, eventually};
use crate::fixture::Fixture;
use crate::support::guest;

const SECRET: &str = "rowan";

fn disk_of(program: &Program<'_>, vm: &str) -> Value {
    program.get(&format!("vms/{vm}"))["disks"][0].take()
}

/// Asserts that a VM's disk begins with the data that the test has written.
#[track_caller]
fn has_the_data(fixture: &Fixture, admin: &Program<'_>, vm: &str) {
    let path = disk_of(admin, vm)["path"].take();
    fixture.run(
        "host1",
        &format!("qemu-img convert -O raw {path} /root/read.img && cmp -n 1M /root/data.img /root/read.img"),
    );
}

fn snapshots_and_a_move(fixture: &Fixture, admin: &Program<'_>, viewer: &Program<'_>) {
    let route = "/api/v2/vms/web/snapshots/first";
    for changed in [true, false] {
        assert_eq!(
            admin.does(&format!("PUT {route}?wait=50"), &json!({ "description": "<a>" }))["changed"],
            changed
        );
    }
    let listed = viewer.get("vms/web/snapshots")["snapshots"][0].take();
    assert!(listed["state"] == "complete" && listed["description"] == "<a>", "{listed}");
    fixture
        .run("host1", &format!("qemu-io -f qcow2 -c 'write -P 7 0 64k' {}", disk_of(admin, "web")["path"]));
    let revert = json!({ "wish": { "change": "revert-snapshot", "vm": "web", "name": "first" } });
    assert!(admin.code("POST /api/v1/guests/apply", &revert).ends_with("typed"));
    admin.does(&format!("POST {route}/revert?wait=50"), &Value::Null);
    admin.does(&format!("DELETE {route}?wait=50"), &Value::Null);
    assert_eq!(admin.code(&format!("DELETE {route}"), &Value::Null), "404 not-found");
    admin.does("POST /api/v2/vms/web/disks/vda/move?wait=50", &json!({ "pool": "slow" }));
    assert_eq!(disk_of(viewer, "web")["pool"], "slow");
    has_the_data(fixture, admin, "web");
}

fn a_target_and_a_schedule(repository: &str, admin: &Program<'_>, viewer: &Program<'_>) {
    let (route, environment) = ("PUT /api/v2/backup-targets/nas", json!({ "AWS_SECRET_ACCESS_KEY": SECRET }));
    let target = json!({ "repository": repository, "password": SECRET, "environment": environment, "mount_check": false });
    let dry = admin.does(&format!("{route}?dry_run=true"), &target);
    assert!(dry["changed"] == true && viewer.get("backup-targets")["targets"] == json!([]), "{dry}");
    for changed in [true, false] {
        assert_eq!(admin.does(route, &target)["changed"], changed);
    }
    let etag = viewer.get("backup-targets")["targets"][0]["etag"].take();
    let edit =
        || admin.send(route, Some(("if-match", etag.as_str().expect("a tag"))), r#"{"parallel":1}"#).status;
    assert_eq!([edit(), edit()], [200, 412]);
    assert_eq!(admin.code(route, &json!({ "password": "wrong" })), "422 invalid");

    let route = "PUT /api/v2/backup-schedules/nightly";
    assert_eq!(admin.code(route, &json!({ "all": true, "at": "25:00" })), "422 invalid");
    for changed in [true, false] {
        assert_eq!(
            admin.does(route, &json!({ "all": true, "keep": "daily=7", "enabled": false }))["changed"],
            changed
        );
    }
    assert_eq!(viewer.get("backup-schedules")["schedules"][0]["selected"], json!(["web"]));
    assert_eq!(admin.code("DELETE /api/v2/backup-targets/nas", &Value::Null), "422 invalid");
    for (program, may_change) in [(admin, true), (viewer, false)] {
        let overview = program.does("GET /api/v1/backups", &Value::Null);
        assert!(overview["may_change"] == may_change && !overview.to_string().contains(SECRET), "{overview}");
    }
}

fn a_backup_is_listed_and_restored(fixture: &Fixture, admin: &Program<'_>, viewer: &Program<'_>) {
    let done = admin.does("POST /api/v2/backups?wait=50", &json!({ "vms": ["web"] }));
    assert_eq!(done["tasks"][0]["state"], "succeeded", "{done}");
    eventually("a viewer sees the age of the backup", || {
        let view = viewer.does("GET /api/v1/cluster", &Value::Null).to_string();
        let last_good = viewer.get("backup-status")["jobs"][0]["last_good_ms"].as_u64();
        last_good.is_some_and(|ms| view.contains(&format!("\"last_good_ms\":{ms}")))
    });
    let backup = admin.get("backup-targets/nas/backups?vm=web")["backups"][0].take();
    assert!(backup["is_own"] == true && backup["consistency"] == "stopped", "{backup}");
    let details = admin.get(&format!("backup-targets/nas/backups/{}", backup["id"].as_str().expect("an ID")));
    assert_eq!(details, json!({ "disks": [{ "name": "vda", "bytes": 2 << 20 }], "bridges": ["br0"] }));

    let in_place = json!({ "wish": { "change": "restore", "restore": { "vm": "web", "in_place": true } } });
    assert!(admin.code("POST /api/v1/guests/apply", &in_place).ends_with("typed"));
    admin.does("POST /api/v2/restores?wait=50", &json!({ "vm": "web", "name": "copy", "pool": "fast" }));
    assert_eq!(disk_of(admin, "copy")["pool"], "fast");
    has_the_data(fixture, admin, "copy");
    admin.does("POST /api/v2/backup-targets/nas/verify?wait=50", &json!({ "read_data": true }));
}

fn a_lost_vm_comes_back_with_its_settings(fixture: &Fixture, admin: &Program<'_>) {
    let (route, nothing) = ("/api/v2/backup-targets/nas", json!({}));
    assert_eq!(admin.get("vms/copy")["tags"], json!([]));
    fixture.run("host1", "hafen crm configure location near web 10: host1");
    admin.does("POST /api/v2/backups?wait=50", &json!({ "vms": ["web"], "cluster": true }));
    fixture.run("host1", "hafen vm delete web --delete-disks --wait");

    let dry = admin.does(&format!("POST {route}/restore-all?dry_run=true"), &nothing);
    assert!(
        dry["tasks"] == json!([]) && dry["preview"].to_string().contains("its constraints near"),
        "{dry}"
    );
    let nowhere = json!({ "pool": "nowhere" });
    assert_eq!(admin.code(&format!("POST {route}/restore-all?dry_run=true"), &nowhere), "422 invalid");
    for count in [1, 0] {
        let done = admin.does(&format!("POST {route}/restore-all?wait=50"), &nothing);
        assert_eq!(done["tasks"].as_array().map(Vec::len), Some(count), "{done}");
    }
    let web = admin.get("vms/web");
    assert!(web["tags"] == json!(["shop"]) && web["priority"] == 7, "{web}");
    has_the_data(fixture, admin, "web");

    let saved =
        |query: &str| admin.get(&format!("backup-targets/nas/configuration{query}"))["text"].to_string();
    assert!(saved("?only=rules").contains("location near web 10: host1"));
    assert!(saved("?only=site").contains("[pool.fast]"));
    let all = saved("");
    assert!(all.contains("backup-target-nas") && !all.contains(SECRET), "{all}");

    // No schedule is enabled, so all backups stay.
    let before = admin.get("backup-targets/nas/backups");
    let pruned = admin.does(&format!("POST {route}/prune?wait=50"), &nothing);
    assert_eq!(pruned["task"]["state"], "succeeded", "{pruned}");
    assert_eq!(admin.get("backup-targets/nas/backups"), before);
}

fn a_restore_in_place_brings_the_data_back(fixture: &Fixture, admin: &Program<'_>) {
    let old = disk_of(admin, "web")["path"].take();
    fixture.run("host1", &format!("qemu-io -c 'write -P 7 64k 64k' {old}"));
    admin.does(
        "POST /api/v2/restores?wait=50",
        &json!({ "vm": "web", "in_place": true, "delete_replaced": true }),
    );
    has_the_data(fixture, admin, "web");
    fixture.run("host1", &format!("test ! -e {old}"));
}

fn a_test_restore_comes_up(fixture: &Fixture, admin: &Program<'_>) {
    let kernel = fixture.lab.layout().guest().join("writer");
    std::fs::copy(guest().expect("the guests").join("writer"), &kernel).expect("guest/build.sh makes it");
    let vm = json!({ "state": "stopped", "hypervisor": "kvm", "memory_mib": 16, "kernel": kernel, "disks": [{ "pool": "fast", "size_mib": 20 }] });
    admin.does("PUT /api/v2/vms/writer?wait=50", &vm);
    admin.does("POST /api/v2/backups?wait=50", &json!({ "vms": ["writer"] }));
    let done = admin.does("POST /api/v2/test-restores?wait=50", &json!({ "vm": "writer" }));
    assert_eq!(done["task"]["state"], "succeeded", "{done}");
    eventually("the status has the test restore", || {
        let is_passed = |job: &Value| job["kind"] == "test-restore" && job["last_good_ms"].is_u64();
        admin.get("backup-status")["jobs"].as_array().is_some_and(|jobs| jobs.iter().any(is_passed))
    });
}

#[test]
fn full_snapshots_backups_and_restores_work_through_the_api() {
    let Some(fixture) = require_program("restic").then(|| Fixture::cluster(1)).flatten() else { return };
    let shared = fixture.lab.layout().shared();
    let pool = |name: &str| {
        std::fs::create_dir(shared.join(name)).expect("a folder");
        format!("[pool.{name}]\ntype = \"directory\"\npath = \"{}/{name}\"\n", shared.display())
    };
    let site = format!("[hosts]\nhost1 = 1\n{}{}", pool("fast"), pool("slow"));
    fixture.run("host1", &format!("echo '{site}' >/tmp/site.toml && hafen site apply --yes /tmp/site.toml"));
    let console = Console::start(&fixture.lab, "host1");
    let admin = Program::add(&fixture.lab, &console, "boss --role administrator");
    let viewer = Program::add(&fixture.lab, &console, "watch --role viewer");
    let web = json!({ "state": "stopped", "memory_mib": 32, "tags": ["shop"], "priority": 7, "bridges": ["br0"], "disks": [{ "pool": "fast", "size_mib": 2 }] });
    admin.does("PUT /api/v2/vms/web?wait=50", &web);
    let disk = disk_of(&admin, "web")["path"].take();
    fixture.run(
        "host1",
        &format!("head -c 1M /dev/urandom >/root/data.img && dd if=/root/data.img of={disk} conv=notrunc"),
    );

    snapshots_and_a_move(&fixture, &admin, &viewer);
    a_target_and_a_schedule(&format!("{}/repository", shared.display()), &admin, &viewer);
    a_backup_is_listed_and_restored(&fixture, &admin, &viewer);
    a_lost_vm_comes_back_with_its_settings(&fixture, &admin);
    a_restore_in_place_brings_the_data_back(&fixture, &admin);
    a_test_restore_comes_up(&fixture, &admin);
    let records = console.log() + &fixture.run("host1", "hafen task list --json && hafen config history");
    let history = viewer.does("GET /api/v1/history", &Value::Null).to_string();
    assert!(!records.contains(SECRET) && !history.contains(SECRET), "{records}{history}");
}
