use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, Write};
use std::os::unix::net::UnixListener;
use std::time::Duration;

use hafen_api::tasks::TaskRequest;
use hafen_api::{HostReport, Numbered, Reply, Request, StatusReport};
use hafen_cib::Cib;
use hafen_client::Client;
use hafen_procedures::backup::JobRecord;

use super::ledger::{attribute, published};
use super::repository::{defects, expired, no_backup};
use super::*;
use crate::cluster::now;
use crate::hypervisor::ListedBackup;
use crate::rewriting::replace;
use crate::tasks::{Procedure, Task};
use crate::{Cluster, TestRestore, backup_problems};

const DAY: u64 = 86_400;

fn target() -> BackupTarget {
    let mut target = BackupTarget::new("nas", "rest:https://ann:rowan@nas.example/hafen", "sloe");
    target.environment.insert("AWS_SECRET_ACCESS_KEY".to_owned(), "hazel".to_owned());
    BackupTarget { owner: "1".to_owned(), ..target }
}

fn schedule(name: &str, keep: &str) -> BackupSchedule {
    let (tags, keep) = (vec!["prod".to_owned()], keep.parse().unwrap());
    BackupSchedule { tags, keep, time_zone: "UTC".to_owned(), ..BackupSchedule::new(name, "nas") }
}

fn cib(schedules: &[BackupSchedule]) -> Cib {
    let vms = "primitive web VirtualDomain params config=/web.xml\nprimitive db VirtualDomain params config=/db.xml\ntag prod web";
    let mut cib = Cib::new();
    replace(&mut cib, &[], vms).unwrap();
    let mut cluster = Cluster::of_draft(cib);
    for change in [BackupChange::AddTarget(target())]
        .into_iter()
        .chain(schedules.iter().cloned().map(BackupChange::AddSchedule))
    {
        cluster.change(|cib| change.apply(cib)).unwrap();
    }
    cluster.cib(false).unwrap()
}

#[test]
fn a_change_that_removes_a_target_or_a_schedule_causes_a_warning() {
    let (with, without) = (cib(&[schedule("nightly", "daily=7")]), cib(&[]));
    let warning = "this removes the backup schedule nightly: its backups stop, and no alert reports that";
    assert_eq!(removal_warnings(&with, &without), [warning]);
    assert_eq!(removal_warnings(&without, &with), Vec::<String>::new());
    let all = removal_warnings(&with, &Cib::new());
    assert!(all.len() == 2 && all[0].contains("backup target nas"), "{all:?}");
    assert_eq!(object_name("alert", "backup-target-nas").as_deref(), Some("backup target nas"));
    assert_eq!(object_name("primitive", "backup-target-nas"), None);
}

/// Returns the status of three hosts, of which the first coordinates.
fn status() -> StatusReport {
    let hosts = ["a", "b", "c"].map(|name| HostReport { name: name.to_owned(), ..HostReport::default() });
    StatusReport { hosts: hosts.into(), coordinator: Some("a".to_owned()), ..StatusReport::default() }
}

fn publish(status: &mut StatusReport, host: usize, name: String, record: Option<JobRecord>) {
    let attributes = &mut status.hosts[host].attributes;
    match record {
        Some(record) => attributes.insert(name, serde_json::to_string(&record).unwrap()),
        None => attributes.remove(&name),
    };
}

#[test]
fn settings_are_read_as_they_were_stored_and_viewers_get_no_secret() {
    let nightly = BackupSchedule {
        limit_bytes_per_second: Some(7),
        exclude: vec!["db".to_owned()],
        ..schedule("nightly", "last=2")
    };
    let mut cib = cib(std::slice::from_ref(&nightly));
    assert_eq!((targets(&cib), schedules(&cib)), (vec![target()], vec![nightly.clone()]));
    assert!(crate::alert_targets::configured(&cib).is_empty() && invalid_entries(&cib).is_empty());
    let masked = hafen_vm_config::secrets::masked_cib(&cib.to_xml()).unwrap();
    assert!(["rowan", "sloe", "hazel"].iter().all(|secret| !masked.contains(secret)), "{masked}");
    assert_eq!(targets(&Cib::parse(&masked).unwrap())[0].location(), "rest:https://nas.example/hafen");
    for refused in [
        BackupChange::RemoveTarget("nas".to_owned()),
        BackupChange::AddTarget(BackupTarget { name: "twin".to_owned(), ..target() }),
        BackupChange::AddTarget(BackupTarget::new("other", "rclone:x", "sloe")),
        BackupChange::AddSchedule(nightly.clone()),
        BackupChange::SetSchedule(BackupSchedule { time_zone: "Nowhere".to_owned(), ..nightly.clone() }),
        BackupChange::SetSchedule(BackupSchedule { vms: vec!["typo".to_owned()], ..nightly }),
    ] {
        assert!(refused.apply(&mut cib).is_err(), "{refused:?}");
    }
    rename_vm(&mut cib, "db", "sql");
    assert_eq!(schedules(&cib)[0].exclude, ["sql"]);
}

#[test]
fn a_prune_removes_only_what_every_schedule_of_this_cluster_gives_up() {
    let backup = |name: &str, owner: &str, day: u64| ListedBackup {
        id: format!("{name}-{owner}-{day}"),
        name: name.to_owned(),
        owner: owner.to_owned(),
        time_s: day * DAY,
        ..ListedBackup::default()
    };
    let series = [("web", "own"), ("web", "other"), ("db", "own"), ("deleted", "own"), (CLUSTER, "own")];
    let mut all: Vec<_> =
        series.iter().flat_map(|(name, owner)| (1..=3).map(|day| backup(name, owner, day))).collect();
    all.push(backup("web", "other", 4));
    let removed = |schedules: &[BackupSchedule], target: &BackupTarget| {
        Vec::from_iter(expired(&cib(schedules), target, "own", &all, 999 * DAY).into_iter().map(|one| one.id))
    };
    let (short, long) =
        (schedule("short", "last=1"), BackupSchedule { is_enabled: false, ..schedule("long", "daily=2") });
    assert_eq!(
        removed(std::slice::from_ref(&short), &target()),
        ["web-own-1", "@cluster-own-1", "web-own-2", "@cluster-own-2"]
    );
    assert_eq!(removed(&[short.clone(), long.clone()], &target()), ["web-own-1", "@cluster-own-1"]);
    assert!(removed(&[long], &target()).is_empty());
    assert!(removed(&[short], &BackupTarget { is_append_only: true, ..target() }).is_empty());
    assert_ne!(target().mark("first"), target().mark("copy"));
}

#[test]
fn a_record_is_published_once_and_outlives_its_host() {
    let (cib, mut status, job) = (cib(&[]), status(), Job::new(JobKind::Vm, "web", "nas"));
    let mut daemons = [(); 3].map(|()| Scheduler::default());
    let mut settle = |status: &mut StatusReport| {
        for (host, daemon) in (0..3).flat_map(|_| [2, 1, 0]).map(|host| (host, ["a", "b", "c"][host])) {
            status.host = daemon.to_owned();
            daemons[host].ledger.merge(status);
            for (name, record) in daemons[host].exchange(&cib, status) {
                publish(status, host, name, record);
            }
        }
        assert_eq!(published(status).count(), 1, "{:?}", status.hosts);
        Ledger::of(status).get(&job)
    };
    publish(&mut status, 1, attribute(&job), Some(JobRecord::default().succeeded(DAY, DAY)));
    publish(&mut status, 1, attribute(&Job::new(JobKind::Vm, "deleted", "nas")), Some(JobRecord::default()));
    assert_eq!(settle(&mut status).good_s, Some(DAY));
    status.hosts[1].attributes.clear();
    publish(&mut status, 2, attribute(&job), Some(JobRecord::default().failed("full", 2 * DAY)));
    let record = settle(&mut status);
    assert!(record.good_s == Some(DAY) && record.failure.is_some(), "{record:?}");
    status.hosts.iter_mut().for_each(|host| host.attributes.clear());
    assert_eq!(settle(&mut status), record);
}

#[test]
fn a_failed_and_an_old_backup_are_problems() {
    let (cib, mut status) = (cib(&[schedule("nightly", "last=1")]), status());
    let mut record =
        JobRecord::default().succeeded(DAY + 7200, DAY + 7200).failed("the target is full", 2 * DAY + 7200);
    record.since_s = Some(DAY);
    publish(&mut status, 0, attribute(&Job::new(JobKind::Vm, "web", "nas")), Some(record));
    let texts = |now_s| {
        let states = backup_states(&cib, &status, now_s);
        assert_eq!(last_good_backup(&states, "web"), Some(DAY + 7200));
        Vec::from_iter(
            backup_problems(&states, &|_| "then".to_owned()).iter().map(|(_, problem)| problem.text()),
        )
    };
    let failed = "The backup of web to nas has failed: the target is full";
    assert_eq!(texts(2 * DAY + 9000), [failed]);
    assert_eq!(
        texts(3 * DAY),
        [failed, "The backup of web to nas is overdue: the last good one is from then"]
    );
}

#[test]
fn a_folder_must_be_mounted_and_the_same_on_all_hosts() {
    let host = |is_on_root, identity: Option<&str>| TargetFacts {
        has_restic: true,
        folders: BTreeMap::from([(
            "/nas".to_owned(),
            FolderFacts { is_on_root, identity: identity.map(str::to_owned), ..FolderFacts::default() },
        )]),
    };
    for (second, wanted) in [
        (host(false, Some("1")), None),
        (host(true, None), Some("on the root file system of b")),
        (host(false, None), Some("has no repository on b")),
        (host(false, Some("2")), Some("different repositories")),
        (TargetFacts { has_restic: true, ..TargetFacts::default() }, Some("does not answer on b")),
        (TargetFacts { has_restic: false, ..host(false, Some("1")) }, Some("restic is missing on b")),
    ] {
        let hosts = BTreeMap::from([("a".to_owned(), host(false, Some("1"))), ("b".to_owned(), second)]);
        let found = defects(&[BackupTarget::new("nas", "/nas", "sloe")], &hosts, true);
        assert_eq!(found.len(), usize::from(wanted.is_some()), "{found:?}");
        assert!(found.iter().zip(wanted).all(|((what, _), wanted)| what.contains(wanted)), "{found:?}");
    }
}

#[test]
fn a_missing_parent_is_refused_also_without_the_mount_check() {
    let found = |needs_mount, lacks_parent| {
        let folder = FolderFacts { is_on_root: true, lacks_parent, ..FolderFacts::default() };
        let facts = TargetFacts { has_restic: true, folders: [("/imagse/hafen".to_owned(), folder)].into() };
        let target = BackupTarget { needs_mount, ..BackupTarget::new("nas", "/imagse/hafen", "sloe") };
        defects(&[target], &[("b".to_owned(), facts)].into(), false).pop()
    };
    for needs_mount in [true, false] {
        assert!(found(needs_mount, true).unwrap().0.ends_with("is in /imagse, which does not exist on b"));
    }
    assert!(found(true, false).unwrap().1.contains("--no-mount-check"));
    assert_eq!(found(false, false), None);
}

#[test]
fn previews_warn_of_an_unused_tag_and_of_what_a_removal_forgets() {
    let preview = |change: BackupChange| change.apply(&mut cib(&[])).unwrap().join("\n");
    let right = schedule("nightly", "last=1");
    let mistyped = BackupSchedule { tags: vec!["prdo".to_owned()], ..right.clone() };
    assert!(!preview(BackupChange::AddSchedule(right)).contains("Warning"));
    let warning = "Warning: no VM has the tag prdo. Tags in use: prod.";
    assert!(preview(BackupChange::AddSchedule(mistyped)).ends_with(warning));
    assert!(preview(BackupChange::RemoveTarget("nas".to_owned())).contains("count as another cluster's"));
}

#[test]
fn a_backup_that_has_read_everything_shows_its_stage_and_no_time() {
    let shown = |done| {
        let written = crate::hypervisor::BytesWritten { done, total: 52, per_second: 6 };
        let progress = task::progress(&Job::new(JobKind::Vm, "web", "nas"), "a", written);
        (progress.step, progress.seconds_left)
    };
    assert_eq!(shown(51), ("Backing up".to_owned(), Some(1)));
    assert_eq!(shown(52), ("Sending the remaining data to nas".to_owned(), None));
}

#[test]
fn a_verification_reports_whether_it_has_read_the_data() {
    let (quick, full) = (task::verified("nas", false), task::verified("nas", true));
    assert!(quick.contains("data was not read") && quick.contains("--read-data"), "{quick}");
    assert_eq!(full, "The structure and the data of nas have no errors");
}

#[test]
fn a_missing_backup_of_the_configuration_is_named_in_words() {
    let none = no_backup("nas", CLUSTER, None);
    assert!(none.contains("configuration yet. Run `hafen backup run --cluster --target nas`"), "{none}");
    assert!(no_backup("nas", CLUSTER, Some("4f")).contains("no backup 4f of the cluster's configuration."));
    assert_eq!(no_backup("nas", "web", None), "nas has no backup of web. See `hafen backup list`");
}

/// Runs one pass of the coordinator against a fake daemon, and returns the tasks of one kind that it submits. `successes` has the
/// times at which jobs of web last succeeded.
fn submitted<P: Procedure>(cib: &Cib, successes: &[(JobKind, u64)]) -> Vec<P> {
    let mut status = StatusReport { host: "a".to_owned(), quorate: true, ..status() };
    for &(kind, at_s) in successes {
        let mut record = JobRecord::default().succeeded(at_s, at_s);
        record.since_s = Some(at_s);
        publish(&mut status, 0, attribute(&Job::new(kind, "web", "nas")), Some(record));
    }
    let folder = tempfile::tempdir().unwrap();
    let socket = folder.path().join("daemon.sock");
    let listener = UnixListener::bind(&socket).unwrap();
    let mut cluster = Cluster::of_daemon(Client::connect(&socket, Duration::from_secs(60)).unwrap());
    let (stream, xml) = (listener.accept().unwrap().0, cib.to_xml());
    let daemon = std::thread::spawn(move || {
        let (mut found, mut writer) = (Vec::<P>::new(), &stream);
        for line in BufReader::new(&stream).lines() {
            let Numbered { number, body } =
                serde_json::from_str::<Numbered<Request>>(&line.unwrap()).unwrap();
            let body = match body {
                Request::Cib { .. } => Reply::Xml { xml: xml.clone() },
                Request::BriefStatus => Reply::Status(Box::new(status.clone())),
                Request::SetAttribute { .. } => Reply::Done { note: None },
                Request::Task { task: TaskRequest::List } => {
                    Reply::Tasks { tasks: Vec::new(), is_stalled: false }
                }
                Request::Task { task: TaskRequest::Submit { procedure, request, .. } } => {
                    if procedure == P::NAME {
                        found.push(serde_json::from_str(&request).unwrap());
                    }
                    Reply::Tasks { tasks: vec![Task::default()], is_stalled: false }
                }
                other => panic!("the scheduler sent {other:?}"),
            };
            writeln!(writer, "{}", serde_json::to_string(&Numbered { number, body }).unwrap()).unwrap();
        }
        found
    });
    Scheduler::default().pass(&mut cluster).unwrap();
    drop(cluster);
    daemon.join().unwrap()
}

#[test]
fn a_test_restore_starts_when_it_is_due_and_there_is_a_backup() {
    let nightly = schedule("nightly", "last=1");
    let with = cib(&[BackupSchedule { test_restore_every_s: Some(7 * DAY), ..nightly.clone() }]);
    let tested = |cib: &Cib, successes: &[(JobKind, u64)]| {
        Vec::from_iter(
            submitted::<TestRestore>(cib, successes).into_iter().map(|test| (test.vm, test.target)),
        )
    };
    let (backup, due) = ((JobKind::Vm, now()), (JobKind::TestRestore, now() - 7 * DAY));
    assert_eq!(tested(&with, &[backup, due]), [("web".to_owned(), Some("nas".to_owned()))]);
    assert!(tested(&with, &[backup, (JobKind::TestRestore, due.1 + 3600)]).is_empty());
    assert!(tested(&with, &[due]).is_empty());
    assert!(tested(&cib(&[nightly]), &[backup, due]).is_empty());
}

#[test]
fn a_backup_of_several_schedules_gets_their_lowest_limit() {
    let all = [("first", Some(9)), ("free", None), ("lowest", Some(7)), ("rest", Some(8))]
        .map(|(name, limit)| BackupSchedule { limit_bytes_per_second: limit, ..schedule(name, "last=1") });
    let backups = submitted::<BackUp>(&cib(&all), &[(JobKind::Vm, DAY)]);
    let of_web = backups.iter().filter(|backup| backup.vm.as_deref() == Some("web"));
    assert_eq!(Vec::from_iter(of_web.map(|backup| backup.limit_bytes_per_second)), [Some(7)]);
}
