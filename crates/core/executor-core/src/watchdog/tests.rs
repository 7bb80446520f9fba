use hafen_lease::disk::{Copies, Reading, SlotCopy};
use hafen_lease::{Key, Leave, Order, Output, Saved, Settings, Setup, Timings};

use super::*;

/// An executor of the first of two hosts. Its peer never answers.
struct Executor {
    feeder: WatchdogFeeder,
    lease: Lease,
    saved: Option<Saved>,
    slot: SlotCopy,
    has_disk: bool,
    now_ms: u64,
    /// Each command for the device, with its time.
    commands: Vec<(u64, WatchdogCommand)>,
}

impl Executor {
    /// An executor that has held its lease for ten seconds. `timeout_ms` is the daemon's own need for the watchdog.
    fn holding(timeout_ms: u64) -> Self {
        let (feeder, lease) = (WatchdogFeeder::new(20_000, None, None), Lease::new(None, 0));
        let mut executor = Self {
            feeder,
            lease,
            saved: None,
            slot: SlotCopy::Blank,
            has_disk: true,
            now_ms: 0,
            commands: Vec::new(),
        };
        executor.feeder.reported(true, Some(timeout_ms), None, 0);
        let (key, timings) = (Key::from_random([1; 16]), Timings::default());
        executor.order(Setup::Use(Settings {
            path: String::new(),
            key,
            activation: 1,
            timings,
            counts: true,
        }));
        assert!(executor.feeder.refusal(&executor.lease).is_some_and(|refusal| !refusal.lasting));
        executor.run(10_000);
        assert_eq!(executor.feeder.refusal(&executor.lease), None);
        executor
    }

    fn order(&mut self, setup: Setup) {
        self.lease.order(Order { host: 1, hosts: [1, 2].into(), setup, ..Order::default() }, self.now_ms);
    }

    fn run(&mut self, ms: u64) {
        for _ in 0..ms / 100 {
            self.now_ms += 100;
            self.lease.handle_timeout(self.now_ms);
            self.feeder.follow_lease(&mut self.lease, self.now_ms);
            while let Some(output) = self.lease.poll_output() {
                self.carry_out(output);
            }
            while let Some(command) = self.feeder.next(&self.lease, self.now_ms) {
                let outcome = match command {
                    WatchdogCommand::Arm(spec) => WatchdogOutcome::Armed(Some(spec.timeout_ms)),
                    WatchdogCommand::Feed => WatchdogOutcome::Fed,
                    WatchdogCommand::Disarm => WatchdogOutcome::Stopped,
                };
                self.feeder.plan.done(command, Ok(outcome), self.now_ms);
                self.commands.push((self.now_ms, command));
            }
        }
    }

    fn carry_out(&mut self, output: Output) {
        match output {
            Output::Save(saved) => self.saved = Some(*saved),
            Output::Round(round) if self.has_disk => {
                self.slot = round.slot.map_or(self.slot.clone(), SlotCopy::Valid);
                let slots = [(1, Copies([self.slot.clone(), self.slot.clone()]))].into();
                self.lease.round_ended(round.number, Ok(Reading { is_ours: true, slots }), self.now_ms);
            }
            _ => {}
        }
    }

    fn restart(&mut self) {
        self.feeder =
            WatchdogFeeder::new(20_000, self.feeder.plan.to_remember(), self.feeder.allowed_until_ms);
        self.lease = Lease::new(self.saved.clone(), self.now_ms);
    }

    fn last_command_ms(&self) -> u64 {
        self.commands.last().expect("a command").0
    }
}

#[test]
fn the_lease_alone_needs_no_daemon_and_ends_with_a_disarmed_watchdog() {
    let mut executor = Executor::holding(0);
    executor.restart();
    executor.run(60_000);
    assert!(executor.last_command_ms() >= executor.now_ms - 1_000);
    executor.order(Setup::Off);
    executor.run(1_000);
    assert_eq!(executor.commands.last().map(|(_, command)| *command), Some(WatchdogCommand::Disarm));
}

#[test]
fn a_host_that_joins_another_cluster_leaves_the_former_lease_disk_alone() {
    for (host, restarts) in [(1, true), (1, false), (2, true), (2, false)] {
        let mut executor = Executor::holding(0);
        let order = Order { host: 1, hosts: [1, 2].into(), runs_nothing: true, ..Order::default() };
        executor.lease.order(Order { leave: Some(Leave::Released), ..order.clone() }, executor.now_ms);
        executor.run(2_000);
        let slot = executor.slot.clone();
        if restarts {
            executor.restart();
            executor.run(2_000);
        }
        executor.lease.order(Order { host, ..order }, executor.now_ms);
        executor.run(5_000);
        assert_eq!(executor.slot, slot);
        assert!(!executor.lease.is_on());
    }
}

#[test]
fn the_lease_bounds_the_daemons_permission() {
    let mut executor = Executor::holding(5_000);
    executor.has_disk = false;
    for _ in 0..12 {
        executor.feeder.reported(true, Some(5_000), None, executor.now_ms);
        executor.run(5_000);
    }
    assert!((28_000..=30_000).contains(&executor.last_command_ms()), "{:?}", executor.commands);
}

#[test]
fn the_lease_does_not_extend_the_daemons_permission() {
    let mut executor = Executor::holding(5_000);
    executor.run(60_000);
    assert!((19_000..=20_000).contains(&executor.last_command_ms()), "{:?}", executor.commands);
}

#[test]
fn executors_that_keep_crashing_do_not_reopen_the_watchdog_beyond_the_lease() {
    let mut executor = Executor::holding(0);
    executor.has_disk = false;
    for _ in 0..60 {
        executor.restart();
        executor.run(1_000);
    }
    assert!((28_000..=30_000).contains(&executor.last_command_ms()), "{:?}", executor.commands);
}

/// Returns the second of the last feed. The daemon reports at 0 s, and `then` is called with each later second.
fn last_feed(lifetime: ReportLifetime, device_ms: u64, then: impl Fn(&mut WatchdogFeeder, u64)) -> u64 {
    let (mut feeder, lease) = (WatchdogFeeder::new(20_000, None, None), Lease::new(None, 0));
    let arm = WatchdogCommand::Arm(TimeoutSpec { timeout_ms: 5_000, limit_ms: 9_000 });
    feeder.plan.done(arm, Ok(WatchdogOutcome::Armed(Some(device_ms))), 0);
    feeder.set_lifetime(Some(lifetime));
    feeder.reported(true, Some(5_000), Some(9_000), 0);
    let mut last = 0;
    for second in 1..300 {
        then(&mut feeder, second);
        if feeder.next(&lease, second * 1_000) == Some(WatchdogCommand::Feed) {
            last = second;
        }
    }
    last
}

#[test]
fn a_report_lasts_for_the_clusters_restart_timeout() {
    let last = |restart_ms: u64, device_ms: u64| {
        last_feed(ReportLifetime { restart_ms, drained_restart_ms: None }, device_ms, |feeder, _| {
            feeder.daemon_ended()
        })
    };
    assert_eq!([last(3_000, 5_000), last(60_000, 5_000)], [3, 60]);
    assert_eq!([last(3_000, 40_000), last(60_000, 40_000)], [3, 20], "the device is too slow");
}

#[test]
fn a_drained_host_is_fed_longer_only_while_its_daemon_is_gone() {
    let drained = ReportLifetime { restart_ms: 20_000, drained_restart_ms: Some(120_000) };
    let last = |at_50_s: fn(&mut WatchdogFeeder)| {
        last_feed(drained, 5_000, |feeder, second| match second {
            2 => feeder.daemon_ended(),
            50 => at_50_s(feeder),
            _ => {}
        })
    };
    assert_eq!(last(|_| {}), 120);
    assert_eq!(last_feed(drained, 5_000, |_, _| {}), 20, "the daemon hangs");
    assert_eq!(last(|feeder| feeder.daemon_started(50_000)), 70, "the next daemon hangs");
    assert_eq!(last(|feeder| feeder.reported(false, None, None, 50_000)), 49, "the host is fenced");
    let is_online_again = |feeder: &mut WatchdogFeeder| {
        feeder.set_lifetime(None);
        feeder.reported(true, None, None, 50_000);
        feeder.daemon_ended();
    };
    assert_eq!(last(is_online_again), 70);
}
