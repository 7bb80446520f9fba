//! Cuts the host's power, kills the daemon or its helper, and fills the pool at every step of the tasks that work on a VM's disks.
//!
//! A first run of a task finds its points, and checks the stored chain at each. Then the task runs again for each point and fault.
//! `HAFEN_CUTS` is a regular expression that chooses among those runs by their names, such as `Move: Power at after job end 1`.

mod relay;

use std::time::{Duration, Instant};

use hafen_operations::Cluster;
use hafen_operations::tasks::{Task, TaskState};
use regex_lite::Regex;

use self::relay::Relay;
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
    fn tasks_since(&self, host: &str, since_ms: u64) -> Option<Vec<Task>> {
        let mut tasks = Cluster::of_daemon(self.lab.client(host, TIMEOUT).ok()?).tasks().ok()?;
        tasks.retain(|task| task.created_ms >= since_ms);
        tasks.sort_by_key(|task| task.created_ms);
        Some(tasks)
    }

    /// Returns the first task since a time, once all of them have ended.
    #[track_caller]
    fn ended_task(&self, host: &str, since_ms: u64) -> Option<Task> {
        let tasks = self.tasks_since(host, since_ms)?;
        assert!(tasks.iter().all(|task| task.state != TaskState::Halted), "{tasks:#?}");
        tasks.first().filter(|_| tasks.iter().all(|task| task.state.is_ended())).cloned()
    }

    #[track_caller]
    pub(super) fn await_task(&self, host: &str, since_ms: u64) -> Task {
        until("the task ends", || self.ended_task(host, since_ms).is_some());
        self.ended_task(host, since_ms).expect("a task")
    }

    fn snapshots(&self) -> Vec<String> {
        let listed: Vec<serde_json::Value> =
            serde_json::from_str(&self.hafen("vm snapshot list vm1 --json")).expect("JSON");
        listed.iter().map(|snapshot| snapshot["name"].as_str().expect("a name").to_owned()).collect()
    }

    fn pool_of_disk(&self) -> usize {
        self.stored_chains()[0].to_string().contains(&self.pool(1)).into()
    }

    /// Deletes all snapshots, and waits until the disk is the only file in the pools.
    fn clean_up(&self) {
        for name in self.snapshots() {
            self.hafen(&format!("vm snapshot delete vm1 {name} --yes --wait"));
        }
        let list =
            format!("find {} {} -type f ! -name '.hafen-*' -o -name '*.part'", self.pool(0), self.pool(1));
        until("no unused file is left", || self.shell(&list).lines().count() == 1);
    }
}

/// One run of an operation.
struct Run<'a> {
    writer: &'a Writer,
    operation: Operation,
    command: String,
    /// The pool to which the operation writes.
    pool: usize,
    /// The block to which the operation takes the guest back.
    rewinds_to: Option<u64>,
    boots: usize,
    since_ms: u64,
    host: &'static str,
}

impl<'a> Run<'a> {
    /// Makes the snapshots or the backup that the operation needs.
    fn prepare(writer: &'a Writer, operation: Operation) -> Self {
        let create = |names: &[&str]| {
            for name in names {
                writer.hafen(&format!("vm snapshot create vm1 {name} --wait"));
                writer.check();
            }
        };
        let (mut pool, mut rewinds_to) = (writer.pool_of_disk(), None);
        let command = match operation {
            Operation::Create => "vm snapshot create vm1 a".to_owned(),
            Operation::DeleteTop | Operation::DeleteBelow => {
                create(if operation == Operation::DeleteTop { &["a"] } else { &["a", "b"] });
                "vm snapshot delete vm1 a --yes".to_owned()
            }
            Operation::Revert => {
                create(&["a"]);
                rewinds_to = Some(writer.frozen_at());
                "vm snapshot revert vm1 a --yes".to_owned()
            }
            Operation::Move => {
                pool = 1 - pool;
                format!("vm disk move vm1 vda {} --yes", writer.pool(pool))
            }
            Operation::Backup => {
                pool = super::backup_faults::POOL;
                "backup run vm1".to_owned()
            }
            Operation::Restore => {
                if writer.freezes() == 0 {
                    writer.back_up();
                }
                rewinds_to = Some(writer.frozen_at());
                "backup restore vm1 --in-place --delete-replaced --yes".to_owned()
            }
        };
        let (boots, since_ms, host) = (writer.boots(), wall_ms(), writer.host());
        Self { writer, operation, command, pool, rewinds_to, boots, since_ms, host }
    }

    /// Submits the task on the VM's host, and lets it go on while `passes` accepts its points. Returns the relay if it is held.
    fn until_held(&self, mut passes: impl FnMut(&str) -> bool) -> Option<Relay> {
        let (mut relay, deadline) = (Relay::insert(self.writer, self.host), Instant::now() + 2 * TIMEOUT);
        let other = self.writer.other();
        self.writer.run(self.host, &format!("hafen {} --detach", self.command));
        let is_held = loop {
            assert!(Instant::now() < deadline, "the task does not end: {}", self.command);
            match relay.held_at() {
                Some(point) if passes(&point) => relay.release(),
                Some(_) => break true,
                None if self.writer.ended_task(other, self.since_ms).is_some() => break false,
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
            until("the task has met the full pool", || {
                filled.elapsed() > FULL_FOR || writer.ended_task(host, self.since_ms).is_some()
            });
            writer.free(self.pool);
        }
    }

    /// Asserts that the cluster recovers without any command, and that the task has done what it reports.
    fn verify(&self, fault: Option<Fault>) {
        let writer = self.writer;
        writer.await_hosts();
        let task = writer.await_task(self.host, self.since_ms);
        println!(
            "    {}: {}",
            task.state.as_str(),
            task.result.as_ref().map_or("", |result| &result.message)
        );
        let has_succeeded = task.state == TaskState::Succeeded;
        assert!(has_succeeded || fault.is_some(), "{task:#?}");
        writer.hafen("crm_resource --wait");
        if let Some(block) = self.rewinds_to {
            writer.await_writes();
            assert_eq!(writer.accept_rewind(self.boots, &(block..=block)), has_succeeded, "back at {block}");
        } else if fault != Some(Fault::Power) {
            assert_eq!(
                (writer.boots(), writer.host()),
                (self.boots, self.host),
                "the guest is not restarted"
            );
        }
        writer.check();
        assert!(!writer.is_frozen());
        match self.operation {
            Operation::Create => assert_eq!(writer.snapshots().len(), usize::from(has_succeeded)),
            Operation::DeleteTop if has_succeeded => assert_eq!(writer.snapshots(), [""; 0]),
            Operation::DeleteBelow if has_succeeded => assert_eq!(writer.snapshots(), ["b"]),
            Operation::Move if has_succeeded => assert_eq!(writer.pool_of_disk(), self.pool),
            Operation::Backup => {
                assert!(has_succeeded || fault == Some(Fault::FullPool), "a backup runs again: {task:#?}");
                let new = writer.check_new_backups();
                assert!(!new.is_empty() || !has_succeeded, "the backup is listed");
            }
            _ => {}
        }
        writer.clean_up();
    }
}

/// Runs an operation without a fault, and checks the stored chain at each of its points. Returns the points.
fn walk(writer: &Writer, operation: Operation) -> Vec<String> {
    let (run, mut points) = (Run::prepare(writer, operation), Vec::new());
    run.until_held(|point| {
        println!("{operation:?} is at {point}");
        points.push(point.to_owned());
        if run.rewinds_to.is_none() {
            // A guest that is neither frozen nor paused writes some blocks in this time.
            std::thread::sleep(Duration::from_millis(200));
            writer.check_stored_chains();
        }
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

fn start() -> Option<Writer> {
    Writer::start("--disk 20M").inspect(Writer::add_fixed_data)
}

fn cut_at_every_point(operation: Operation) {
    let Some(writer) = start() else { return };
    if matches!(operation, Operation::Backup | Operation::Restore) {
        writer.add_target();
    }
    let chosen =
        Regex::new(&std::env::var("HAFEN_CUTS").unwrap_or_default()).expect("a pattern in HAFEN_CUTS");
    let (points, mut cuts) = (walk(&writer, operation), 0);
    for fault in [Fault::Power, Fault::Daemon, Fault::Helper, Fault::FullPool] {
        let points = points.iter().filter(|point| fault != Fault::Helper || !point.starts_with("step"));
        for point in points.filter(|point| chosen.is_match(&format!("{operation:?}: {fault:?} at {point}"))) {
            println!("{operation:?}: {fault:?} at {point}");
            let run = Run::prepare(&writer, operation);
            let relay = run.until_held(|reached| reached != point);
            // The number of steps depends on how long a task waits for a copy or a shutdown.
            assert!(relay.is_some() || point.starts_with("step"), "{point} was not reached");
            let injected = relay.map(|relay| run.inject(fault, relay)).map(|()| fault);
            run.verify(injected);
            cuts += usize::from(injected.is_some());
        }
    }
    // Nothing that the faults have left keeps the operation from working.
    let last = Run::prepare(&writer, operation);
    last.until_held(|_| true);
    last.verify(None);
    println!("{operation:?}: {cuts} faults at {} points", points.len());
}

#[test]
fn the_stored_chain_has_all_writes_at_every_step() {
    let Some(writer) = start() else { return };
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
