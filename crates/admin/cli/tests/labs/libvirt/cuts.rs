//! Cuts the host's power, kills the daemon or its helper, and fills the pool at every step of the tasks that work on a VM's disks.
//!
//! A first run of a task finds its points, and checks the stored chain at each. Then the task runs again for each point and fault.
//! `HAFEN_CUTS` is a regular expression that chooses among those runs by their names, such as `Move: Power at after job end 1`.

mod forgotten;
mod paused;
mod relay;
mod series;

use std::fs;
use std::time::{Duration, Instant};

use hafen_operations::Cluster;
use hafen_operations::tasks::{Task, TaskId, TaskState};
use regex_lite::Regex;

use self::relay::Relay;
use self::series::Series;
use super::writer::Writer;
use crate::fixture::{TIMEOUT, until};
use crate::support::wall_ms;

/// Time for which a pool stays full, if the task neither ends nor fails.
const FULL_FOR: Duration = Duration::from_secs(8);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Operation {
    Create,
    DeleteTop,
    DeleteBelow,
    Revert,
    Move,
    Backup,
    Restore,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Fault {
    Power,
    Daemon,
    /// Kills the process that calls libvirt, which outlives a killed daemon.
    Helper,
    FullPool,
}

impl Writer {
    fn cluster_of(&self, host: &str) -> Option<Cluster> {
        Some(Cluster::of_daemon(self.lab.client(host, TIMEOUT).ok()?))
    }

    /// Waits until a host knows a task that was submitted since a time. Returns the first one.
    #[track_caller]
    fn task_since(&self, host: &str, since_ms: u64) -> TaskId {
        let mut first = None;
        until("the task is recorded", || {
            let tasks =
                self.cluster_of(host).and_then(|mut cluster| cluster.tasks().ok()).unwrap_or_default();
            first = tasks
                .into_iter()
                .filter(|task| task.created_ms >= since_ms)
                .min_by_key(|task| task.created_ms);
            first.is_some()
        });
        first.expect("a task").id
    }

    #[track_caller]
    fn ended_task(&self, host: &str, id: TaskId) -> Option<Task> {
        let task = self.cluster_of(host)?.task(id).ok()?;
        assert_ne!(task.state, TaskState::Halted, "{task:#?}");
        task.state.is_ended().then_some(task)
    }

    #[track_caller]
    fn await_end(&self, host: &str, id: TaskId) -> Task {
        let mut task = None;
        until("the task ends", || {
            task = self.ended_task(host, id);
            task.is_some()
        });
        task.expect("a task")
    }

    /// Returns the first task since a time, once it has ended.
    #[track_caller]
    pub(super) fn await_task(&self, host: &str, since_ms: u64) -> Task {
        self.await_end(host, self.task_since(host, since_ms))
    }

    /// Returns the names of the snapshots, the oldest first.
    fn snapshots(&self) -> Vec<String> {
        let listed: Vec<serde_json::Value> =
            serde_json::from_str(&self.hafen("vm snapshot list vm1 --json")).expect("JSON");
        listed.iter().map(|snapshot| snapshot["name"].as_str().expect("a name").to_owned()).collect()
    }

    #[track_caller]
    fn change_snapshot(&self, verb: &str, name: &str) {
        self.shell(&format!(
            "timeout {} hafen vm snapshot {verb} vm1 {name} --yes --wait",
            TIMEOUT.as_secs()
        ));
    }

    /// Adds snapshots until there are `count`, with writes above each. Returns the names of all.
    fn ensure_snapshots(&self, count: usize) -> Vec<String> {
        let mut names = self.snapshots();
        for name in ["a", "b"].map(str::to_owned) {
            if names.len() < count && !names.contains(&name) {
                self.change_snapshot("create", &name);
                self.await_writes();
                names.push(name);
            }
        }
        names
    }

    fn delete_snapshots(&self) {
        self.snapshots().iter().for_each(|name| self.change_snapshot("delete", name));
    }

    fn pool_of_disk(&self) -> usize {
        self.stored_chains()[0].to_string().contains(&self.pool(1)).into()
    }

    /// Waits until the disk's layers are the only files in the pools.
    #[track_caller]
    fn await_no_unused_files(&self) {
        let (layers, init) =
            (1 + self.snapshots().len(), self.lab.power().init_of("host1").expect("it is on"));
        let entries =
            |pool| fs::read_dir(format!("/proc/{init}/root{}", self.pool(pool))).expect("a pool").flatten();
        until("no unused file is left", || {
            let names =
                entries(0).chain(entries(1)).map(|entry| entry.file_name().to_string_lossy().into_owned());
            names.filter(|name| !name.starts_with(".hafen-") || name.ends_with(".part")).count() == layers
        });
    }

    /// Returns what a task can change between two calls to libvirt: the stored definition, libvirt's record, and the files.
    fn fingerprint(&self, host: &str) -> String {
        let folders = [0, 1, 2].map(|pool| self.pool(pool)).join(" ");
        self.try_run(
            host,
            &format!("hafen vm show vm1; cat /run/libvirt/qemu/vm1.xml; find {folders} /run/hafen*"),
        )
    }
}

/// One run of an operation.
struct Run<'a> {
    writer: &'a Writer,
    operation: Operation,
    task: TaskId,
    /// The snapshots before the task.
    snapshots: Vec<String>,
    /// The pool to which the operation writes.
    pool: usize,
    /// The block to which the operation takes the guest back.
    rewinds_to: Option<u64>,
    boots: usize,
    /// The host of the VM and of the task, which gets the fault.
    host: &'static str,
    other: &'static str,
}

impl<'a> Run<'a> {
    /// Makes the snapshots or the backup that the operation lacks, and submits its task on the VM's host.
    fn start(writer: &'a Writer, operation: Operation) -> (Self, Relay) {
        let snapshots = writer.ensure_snapshots(match operation {
            Operation::DeleteBelow => 2,
            Operation::DeleteTop | Operation::Revert => 1,
            _ => 0,
        });
        let (command, pool) = match operation {
            Operation::Create => ("vm snapshot create vm1 a".to_owned(), 0),
            Operation::DeleteTop | Operation::DeleteBelow => {
                (format!("vm snapshot delete vm1 {} --yes", snapshots[0]), 0)
            }
            Operation::Revert => (format!("vm snapshot revert vm1 {} --yes", snapshots[0]), 0),
            Operation::Move => {
                let pool = 1 - writer.pool_of_disk();
                (format!("vm disk move vm1 vda {} --yes", writer.pool(pool)), pool)
            }
            Operation::Backup => ("backup run vm1".to_owned(), super::backup_faults::POOL),
            Operation::Restore => {
                if writer.freezes() == 0 {
                    writer.back_up();
                    writer.await_writes();
                }
                ("backup restore vm1 --in-place --delete-replaced --yes".to_owned(), 0)
            }
        };
        let rewinds_to =
            matches!(operation, Operation::Revert | Operation::Restore).then(|| writer.frozen_at());
        let (boots, since_ms, host, other) = (writer.boots(), wall_ms(), writer.host(), writer.other());
        let relay = Relay::insert(writer, host);
        writer.run(host, &format!("hafen {command} --detach"));
        let task = writer.task_since(other, since_ms);
        (Self { writer, operation, task, snapshots, pool, rewinds_to, boots, host, other }, relay)
    }

    fn has_ended(&self) -> bool {
        self.writer.ended_task(self.other, self.task).is_some()
    }

    /// Lets the task go on while `passes` accepts its points. Returns the relay if it is held.
    fn until_held(&self, mut relay: Relay, mut passes: impl FnMut(&str) -> bool) -> Option<Relay> {
        let deadline = Instant::now() + 2 * TIMEOUT;
        let is_held = loop {
            assert!(Instant::now() < deadline, "the task does not end");
            match relay.held_at() {
                Some(point) if passes(&point) => relay.release(),
                Some(_) => break true,
                None if self.has_ended() => break false,
                None => {}
            }
        };
        Relay::remove(self.writer, self.host);
        is_held.then_some(relay)
    }

    fn inject(&self, fault: Fault, mut relay: Relay) {
        let Self { writer, host, .. } = *self;
        match fault {
            Fault::Power => writer.lab.power().off(host).expect("off"),
            Fault::Daemon => {
                assert_ne!(writer.lab.kill_processes(host, &["hafen", "daemon"]).expect("killed"), 0)
            }
            Fault::Helper => relay.kill_caller(),
            Fault::FullPool => writer.fill(self.pool),
        }
        drop(relay);
        if fault == Fault::FullPool {
            let filled = Instant::now();
            until("the task has met the full pool", || filled.elapsed() > FULL_FOR || self.has_ended());
            writer.free(self.pool);
        }
    }

    /// Asserts that the cluster recovers without any command, and that the task has done what it reports. Returns that report.
    fn verify(&self, fault: Option<Fault>) -> String {
        let writer = self.writer;
        let task = writer.await_end(self.other, self.task);
        let has_succeeded = task.state == TaskState::Succeeded;
        assert!(has_succeeded || fault.is_some(), "{task:#?}");
        writer.await_hosts();
        if let Some(block) = self.rewinds_to {
            writer.await_writes();
            assert_eq!(writer.accept_rewind(self.boots, &(block..=block)), has_succeeded, "back at {block}");
        }
        writer.check();
        if self.rewinds_to.is_none() && fault != Some(Fault::Power) {
            assert_eq!(
                (writer.boots(), writer.host()),
                (self.boots, self.host),
                "the guest is not restarted"
            );
        }
        assert!(!writer.is_frozen());
        match self.operation {
            Operation::Create => assert_eq!(writer.snapshots().len(), usize::from(has_succeeded)),
            Operation::DeleteTop | Operation::DeleteBelow if has_succeeded => {
                assert_eq!(writer.snapshots(), self.snapshots[1..])
            }
            Operation::Revert => assert_eq!(writer.snapshots(), self.snapshots),
            Operation::Move if has_succeeded => assert_eq!(writer.pool_of_disk(), self.pool),
            Operation::Backup => {
                assert!(has_succeeded || fault == Some(Fault::FullPool), "a backup runs again: {task:#?}");
                let new = writer.check_new_backups();
                assert!(!new.is_empty() || !has_succeeded, "the backup is listed");
            }
            _ => {}
        }
        // The next run uses the snapshots that a success leaves. After a failure, one may be partly deleted.
        if self.operation == Operation::Create || !has_succeeded {
            writer.delete_snapshots();
        }
        writer.await_no_unused_files();
        format!("task {}: {}", task.state.as_str(), task.result.unwrap_or_default().message)
    }
}

/// Runs an operation without a fault, and checks the stored chain at each of its points. Returns the points, without those that
/// are before a call and do not differ from the end of the previous call.
fn walk(writer: &Writer, operation: Operation) -> Vec<String> {
    let (run, relay) = Run::start(writer, operation);
    let (mut points, mut previous) = (Vec::<String>::new(), None::<String>);
    run.until_held(relay, |point| {
        println!("{operation:?} is at {point}");
        if run.rewinds_to.is_none() {
            // A guest that is neither frozen nor paused writes some blocks in this time.
            std::thread::sleep(Duration::from_millis(200));
            writer.check_stored_chains();
        }
        let is_repeated = point.starts_with("before")
            && previous.as_ref().is_some_and(|then| *then == writer.fingerprint(run.host));
        previous = point.starts_with("after").then(|| writer.fingerprint(run.host));
        // A revert or a restore only asks for the VM's start. The agent's resume can come after the task, or on another host.
        let is_start = run.rewinds_to.is_some() && point.contains("resume");
        points.extend((!is_repeated && !is_start).then(|| point.to_owned()));
        true
    });
    run.verify(None);
    let call = match operation {
        Operation::Create => "after snapshot 1",
        Operation::DeleteTop | Operation::Move => "after job end 1",
        Operation::DeleteBelow => "after commit 1",
        Operation::Backup => "after backup 1",
        Operation::Revert | Operation::Restore => "step 3",
    };
    assert!(points.iter().any(|point| point == call), "the relay has not seen {call}: {points:?}");
    points
}

/// Runs an operation with a fault at a point. Returns the task's report.
fn cut(writer: &Writer, operation: Operation, fault: Fault, point: &str) -> String {
    let (run, relay) = Run::start(writer, operation);
    let Some(relay) = run.until_held(relay, |reached| reached != point) else {
        // The number of steps depends on how long a task waits for a copy or a shutdown.
        assert!(point.starts_with("step"), "{point} was not reached");
        return format!("NOT REACHED, {}", run.verify(None));
    };
    run.inject(fault, relay);
    run.verify(Some(fault))
}

/// Shows that nothing that the faults have left keeps the operation from working, or the layers from being merged.
fn run_once_more(writer: &Writer, operation: Operation) -> String {
    let (run, relay) = Run::start(writer, operation);
    run.until_held(relay, |_| true);
    let report = run.verify(None);
    writer.delete_snapshots();
    writer.check();
    writer.await_no_unused_files();
    report
}

fn start(operation: Operation) -> Option<Writer> {
    let writer = Writer::start("--disk 20M").inspect(Writer::add_fixed_data)?;
    if matches!(operation, Operation::Backup | Operation::Restore) {
        writer.add_target();
    }
    Some(writer)
}

fn cut_at_every_point(operation: Operation) {
    let chosen =
        Regex::new(&std::env::var("HAFEN_CUTS").unwrap_or_default()).expect("a pattern in HAFEN_CUTS");
    let Some(writer) = start(operation) else { return };
    let points = walk(&writer, operation);
    let mut series = Series::new(operation, writer);
    series.print(&format!("{operation:?} has {} points: {}", points.len(), points.join(", ")));
    // The faults take turns, because a lab delays the restart of a daemon that has died shortly before.
    for point in &points {
        for fault in [Fault::Power, Fault::Daemon, Fault::Helper, Fault::FullPool] {
            let name = format!("{operation:?}: {fault:?} at {point}");
            if chosen.is_match(&name) && (fault != Fault::Helper || !point.starts_with("step")) {
                series.attempt(&name, |writer| cut(writer, operation, fault, point));
            }
        }
    }
    series.attempt(&format!("{operation:?} without a fault"), |writer| run_once_more(writer, operation));
    series.finish();
}

#[test]
fn the_stored_chain_has_all_writes_at_every_step() {
    let Some(writer) = start(Operation::Create) else { return };
    for operation in [Operation::Create, Operation::DeleteTop, Operation::Move] {
        walk(&writer, operation);
    }
}

#[test]
fn full_create() {
    cut_at_every_point(Operation::Create);
}

#[test]
fn full_delete_at_the_top() {
    cut_at_every_point(Operation::DeleteTop);
}

#[test]
fn full_delete_below_the_top() {
    cut_at_every_point(Operation::DeleteBelow);
}

#[test]
fn full_revert() {
    cut_at_every_point(Operation::Revert);
}

#[test]
fn full_move() {
    cut_at_every_point(Operation::Move);
}

#[test]
fn full_backup() {
    cut_at_every_point(Operation::Backup);
}

#[test]
fn full_restore() {
    cut_at_every_point(Operation::Restore);
}

#[test]
fn full_no_undo_and_no_load_brings_an_old_chain_back() {
    let Some(writer) = Writer::start("--disk 20M --disk 16M") else { return };
    let (old, pool) = (format!("{}/old.xml", writer.shared()), writer.pool(1));
    let commands =
        ["snapshot create vm1 a", "snapshot create vm1 b", "snapshot delete vm1 a", "snapshot delete vm1 b"];
    for command in commands.into_iter().chain([format!("disk move vm1 vdb {pool}").as_str()]) {
        writer.hafen(&format!("config show >{old} && hafen vm {command} --yes --wait"));
        writer.check();
        let before = writer.stored_chains();
        for back in ["config undo --yes".to_owned(), format!("config load --force --yes {old}")] {
            let output = writer.try_run("host1", &format!("hafen {back}"));
            println!("{command}, then {back}: {output}");
            assert!(!output.ends_with("exit 0") && output.contains("vm1"), "{output}");
            assert_eq!(writer.stored_chains(), before);
        }
        writer.migrate();
        writer.fail_over();
    }
}
