//! Tests the executor's lease on a file. Its only peer is silent, so the disk alone renews it.

use std::path::PathBuf;

use hafen_executor::HostSettings;
use hafen_executor::watchdog::{ResetCause, record_reset};
use hafen_executor::wire::{ExecutorEvent, ExecutorRequest};
use hafen_lease::disk::{Copies, DISK_BYTES_MINIMUM, Header, Mode, SLOT_BYTES, Slot, slot_offset};
use hafen_lease::{DiskState, HostLease, Key, LeaseState, Leave, Order, Settings, Setup, Timings};
use hafen_sys::{SharedDisk, Signal};

use crate::common::{Daemon, Host, until};
use crate::watchdog::{Habits, Switch};

struct Leased {
    host: Host,
    switch: Switch,
    disk: SharedDisk,
    order: Order,
}

fn key() -> Key {
    Key::from_random([7; 16])
}

impl Leased {
    /// Starts an executor, and returns when it holds the lease.
    async fn start(lease_ms: u64) -> (Self, Daemon) {
        let mut host = Host::new();
        let switch = Switch::listen(&host, Habits::default());
        let path = host.path().join("disk");
        let disk = SharedDisk::create_file(&path, DISK_BYTES_MINIMUM).expect("a disk");
        disk.write(0, &Header::format("test", &key())).expect("formatted");
        let store_dir = Some(PathBuf::from(host.path()));
        let settings = HostSettings { boot_id: "boot1".to_owned(), store_dir, ..HostSettings::default() };
        settings.write(&HostSettings::path(&host.path().join("socket"))).expect("written");
        let timings = Timings { lease_ms, margin_ms: 1_000, watchdog_ms: 1_000 };
        let settings =
            Settings { path: path.display().to_string(), key: key(), activation: 1, timings, counts: true };
        let (boot, hosts) = ("boot1".to_owned(), [1, 2].into());
        let order = Order { host: 2, boot, hosts, setup: Setup::Use(settings), ..Order::default() };
        host.start();
        let mut leased = Self { host, switch, disk, order };
        let mut daemon = leased.connect().await;
        lease_until(&mut daemon, |lease| lease.state == LeaseState::Held).await;
        (leased, daemon)
    }

    async fn connect(&mut self) -> Daemon {
        let mut daemon = self.host.connect().await;
        daemon.send(self.report()).await;
        daemon
    }

    fn report(&self) -> ExecutorRequest {
        ExecutorRequest::Report {
            allow_watchdog: true,
            watchdog_timeout_ms: Some(0),
            watchdog_limit_ms: None,
            lifetime: None,
            knows_lease: true,
            lease: Some(Box::new(self.order.clone())),
        }
    }

    fn slot(&self) -> Option<Slot> {
        let bytes = self.disk.read(slot_offset(2), SLOT_BYTES).expect("read");
        Copies::parse(&key(), &bytes).newest().cloned()
    }

    /// Waits for two more renewals and a feed.
    async fn goes_on(&self) {
        let (generation, counter) = self.slot().expect("a slot").sequence;
        until(|| self.slot().is_some_and(|slot| slot.sequence > (generation, counter + 1)), "renewals").await;
        self.switch.until("feed", self.switch.count("feed")).await;
    }
}

async fn lease_until(daemon: &mut Daemon, holds: impl Fn(&HostLease) -> bool) {
    loop {
        if let ExecutorEvent::Lease { report: Some(report) } = daemon.event().await
            && holds(&report.own)
        {
            return;
        }
    }
}

#[tokio::test]
async fn a_successor_continues_the_lease_and_the_feeding_without_a_daemon() {
    let (mut leased, mut daemon) = Leased::start(12_000).await;
    let generation = leased.slot().expect("a slot").sequence.0;
    let mut predecessor = leased.host.start_successor();
    leased.goes_on().await;
    assert_eq!(leased.switch.count("arm 1000"), 1, "the successor waits");
    daemon.send(ExecutorRequest::Shutdown).await;
    predecessor.wait().expect("it ends");
    leased.switch.until("arm 1000", 1).await;
    leased.goes_on().await;

    leased.host.kill();
    leased.host.start();
    leased.switch.until("arm 1000", 2).await;
    leased.goes_on().await;
    let slot = leased.slot().expect("a slot");
    assert_eq!((slot.mode, slot.sequence.0, leased.switch.count("disarm")), (Mode::Armed, generation, 0));
}

#[tokio::test]
async fn an_executor_with_a_lease_exits_only_after_the_lease_is_released() {
    let (mut leased, daemon) = Leased::start(12_000).await;
    drop(daemon);
    leased.goes_on().await;
    let pid = leased.host.executor.as_ref().expect("it runs").id();
    hafen_sys::kill_process(pid, Signal::TERM).expect("signalled");
    leased.goes_on().await;
    leased.goes_on().await;
    leased.host.kill();

    leased.host.start();
    (leased.order.leave, leased.order.runs_nothing) = (Some(Leave::Released), true);
    let mut daemon = leased.connect().await;
    daemon.send(ExecutorRequest::Shutdown).await;
    leased.host.executor.take().expect("it runs").wait().expect("it ends");
    assert_eq!(
        (leased.slot().map(|slot| slot.mode), leased.switch.count("disarm")),
        (Some(Mode::Released), 1)
    );
}

#[tokio::test]
async fn a_foreign_disk_is_left_alone_and_no_executor_feeds_beyond_the_lease() {
    let (mut leased, mut daemon) = Leased::start(6_000).await;
    leased.disk.write(0, b"the first block of a file system").expect("written");
    lease_until(&mut daemon, |lease| lease.disk == DiskState::WrongHeader).await;
    let last = leased.slot();
    lease_until(&mut daemon, |lease| lease.state == LeaseState::Resetting).await;
    assert_eq!(leased.slot(), last, "nothing is written");
    let fed = leased.switch.count("feed");

    leased.host.kill();
    leased.disk.write(0, &Header::format("test", &key())).expect("formatted");
    leased.host.start();
    let mut daemon = leased.connect().await;
    lease_until(&mut daemon, |lease| lease.state == LeaseState::Resetting).await;
    leased.switch.until_hungry().await;
    assert_eq!(["arm 1000", "feed", "disarm"].map(|word| leased.switch.count(word)), [1, fed, 0]);
    let reset = record_reset(leased.host.path(), leased.host.path(), "boot2");
    assert_eq!(reset.map(|reset| reset.cause), Some(ResetCause::LeaseExpired));
}

#[tokio::test]
async fn a_damaged_slot_of_another_host_is_reported_and_the_lease_goes_on() {
    let (leased, mut daemon) = Leased::start(12_000).await;
    leased.disk.write(slot_offset(1), b"no slot").expect("written");
    lease_until(&mut daemon, |lease| lease.damaged.contains(&1) && lease.state == LeaseState::Held).await;
    leased.goes_on().await;
}
