//! Tests with a fake device that has the quirks of real drivers, on a simulated clock.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use super::*;
use crate::watchdog::{WatchdogCommand, WatchdogOutcome};
use hafen_executor_core::watchdog::WatchdogPlan;

const UNSUPPORTED: i32 = 95;
const NO_IOCTL: i32 = 25;
const INVALID: i32 = 22;
const BUSY: i32 = 16;

/// A driver's response to a requested timeout in seconds: the timeout that it sets, or an errno.
type Fit = fn(u32) -> Result<u32, i32>;

#[derive(Clone, Copy)]
struct Habits {
    fit: Fit,
    /// Whether the driver reports its timeout.
    reports_timeout: bool,
    nowayout: bool,
    magic_close: bool,
}

const PLAIN: Habits = Habits { fit: Ok, reports_timeout: true, nowayout: false, magic_close: true };

struct Hardware {
    habits: Habits,
    now_ms: u64,
    timeout_s: u32,
    /// The time at which the watchdog resets the host.
    expires_ms: Option<u64>,
    held: bool,
}

impl Hardware {
    fn feed(&mut self) {
        self.expires_ms = Some(self.now_ms + u64::from(self.timeout_s) * 1000);
    }
}

#[derive(Clone)]
struct Bench(Arc<Mutex<Hardware>>);

impl Bench {
    /// Creates a device with a default timeout of 30 s.
    fn new(habits: Habits) -> Self {
        let hardware = Hardware { habits, now_ms: 0, timeout_s: 30, expires_ms: None, held: false };
        Self(Arc::new(Mutex::new(hardware)))
    }

    fn hardware(&self) -> MutexGuard<'_, Hardware> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn device(&self) -> Device {
        let bench = self.clone();
        let open = move |_: &Path| -> io::Result<Box<dyn Driver>> {
            let mut hardware = bench.hardware();
            if std::mem::replace(&mut hardware.held, true) {
                return Err(io::Error::from_raw_os_error(BUSY));
            }
            hardware.feed();
            drop(hardware);
            Ok(Box::new(Handle { bench: bench.clone(), may_close: false }))
        };
        Device::opened_by("/dev/watchdog".into(), Box::new(open))
    }

    /// Carries out the plan's orders for `ms` milliseconds. Panics if the host is reset.
    fn live(&self, plan: &mut WatchdogPlan, device: &mut Device, ms: u64, may_feed: bool) {
        let until_ms = self.hardware().now_ms + ms;
        loop {
            let now_ms = self.hardware().now_ms;
            while let Some(order) = plan.next(now_ms, may_feed) {
                let result = match order {
                    WatchdogCommand::Arm(spec) => device.arm(spec).map(WatchdogOutcome::Armed),
                    WatchdogCommand::Feed => device.feed().map(|()| WatchdogOutcome::Fed),
                    WatchdogCommand::Disarm => device.disarm().map(|disarmed| match disarmed {
                        DisarmOutcome::Stopped => WatchdogOutcome::Stopped,
                        DisarmOutcome::GoesOn(timeout_ms) => WatchdogOutcome::GoesOn(timeout_ms),
                    }),
                };
                plan.done(order, result.map_err(|error| error.to_string()), now_ms);
            }
            if now_ms >= until_ms {
                return;
            }
            let mut hardware = self.hardware();
            hardware.now_ms += 50;
            assert!(hardware.expires_ms.is_none_or(|at_ms| at_ms > hardware.now_ms), "the host is reset");
        }
    }
}

struct Handle {
    bench: Bench,
    may_close: bool,
}

impl Driver for Handle {
    fn set_timeout_s(&mut self, timeout_s: u32) -> io::Result<u32> {
        let mut hardware = self.bench.hardware();
        hardware.timeout_s = (hardware.habits.fit)(timeout_s).map_err(io::Error::from_raw_os_error)?;
        hardware.feed();
        Ok(hardware.timeout_s)
    }

    fn timeout_s(&mut self) -> io::Result<u32> {
        let hardware = self.bench.hardware();
        if hardware.habits.reports_timeout {
            Ok(hardware.timeout_s)
        } else {
            Err(io::Error::from_raw_os_error(NO_IOCTL))
        }
    }

    fn outlives_its_holder(&mut self) -> io::Result<bool> {
        Ok(self.bench.hardware().habits.magic_close)
    }

    fn feed(&mut self) -> io::Result<()> {
        self.may_close = false;
        self.bench.hardware().feed();
        Ok(())
    }

    fn stop(&mut self) -> io::Result<()> {
        let mut hardware = self.bench.hardware();
        if hardware.habits.nowayout {
            return Err(io::Error::from_raw_os_error(BUSY));
        }
        hardware.expires_ms = None;
        Ok(())
    }

    fn allow_close(&mut self) -> io::Result<()> {
        self.may_close = true;
        Ok(())
    }
}

impl Drop for Handle {
    fn drop(&mut self) {
        let mut hardware = self.bench.hardware();
        hardware.held = false;
        if !hardware.habits.nowayout && (self.may_close || !hardware.habits.magic_close) {
            hardware.expires_ms = None;
        }
    }
}

const SPEC: TimeoutSpec = TimeoutSpec { timeout_ms: 2_000, limit_ms: 9_000 };

/// Each driver has a name, its quirks, the effective timeout for a request of 2 s with a limit of 9 s, and whether that is short
/// enough.
fn drivers() -> Vec<(&'static str, Habits, Option<u64>, bool)> {
    let with = |fit: Fit| Habits { fit, ..PLAIN };
    vec![
        ("takes all", PLAIN, Some(2), true),
        ("refuses short ones", with(|s| if s < 4 { Err(INVALID) } else { Ok(s) }), Some(4), true),
        ("rounds up", with(|s| Ok(s.next_multiple_of(8))), Some(8), true),
        ("rounds up to minutes", with(|s| Ok(s.next_multiple_of(60))), Some(60), false),
        ("refuses all", with(|_| Err(INVALID)), Some(30), false),
        ("knows only its own", with(|_| Err(UNSUPPORTED)), Some(30), false),
        ("says nothing", Habits { reports_timeout: false, ..with(|_| Err(NO_IOCTL)) }, None, false),
        (
            "tells only what it has set",
            Habits { reports_timeout: false, ..with(|s| Ok(s + 1)) },
            Some(3),
            true,
        ),
    ]
}

#[test]
fn whatever_a_driver_makes_of_the_timeout_the_host_lives_and_starts_depend_on_it() {
    for (name, habits, timeout_s, short_enough) in drivers() {
        let (bench, mut plan) = (Bench::new(habits), WatchdogPlan::default());
        let mut device = bench.device();
        plan.want(SPEC);
        bench.live(&mut plan, &mut device, 200_000, true);
        assert_eq!(plan.timeout_ms(), timeout_s.map(|timeout_s| timeout_s * 1000), "{name}");
        assert_eq!(plan.refusal(0).is_none(), short_enough, "{name}: {:?}", plan.refusal(0));
        let fed_ms = bench.hardware().expires_ms.expect("it runs");
        bench.live(&mut plan, &mut device, 1_000, false);
        assert_eq!(bench.hardware().expires_ms, Some(fed_ms), "{name}: it is not fed without leave");
    }
}

#[test]
fn it_is_disarmed_or_fed_until_the_host_is_off() {
    for (name, habits, ..) in drivers() {
        for nowayout in [false, true] {
            let (bench, mut plan) = (Bench::new(Habits { nowayout, ..habits }), WatchdogPlan::default());
            let mut device = bench.device();
            plan.want(SPEC);
            bench.live(&mut plan, &mut device, 5_000, true);
            plan.want(TimeoutSpec::NONE);
            bench.live(&mut plan, &mut device, 200_000, false);
            assert_eq!(
                (plan.is_idle(), bench.hardware().expires_ms.is_some()),
                (nowayout, nowayout),
                "{name}"
            );
        }
    }
}

#[test]
fn a_next_executor_takes_over_in_time() {
    for (name, habits, ..) in drivers() {
        let (bench, mut plan) = (Bench::new(Habits { nowayout: true, ..habits }), WatchdogPlan::default());
        let mut device = bench.device();
        for spec in [SPEC, TimeoutSpec::NONE] {
            plan.want(spec);
            bench.live(&mut plan, &mut device, 5_000, true);
            // The executor is killed: the kernel closes the device, without a magic close.
            drop(device);
            bench.hardware().now_ms += 900;
            let (spec, idle) = plan.to_remember().expect("it runs");
            (device, plan) = (bench.device(), WatchdogPlan::left_running(spec, idle));
            bench.live(&mut plan, &mut device, 200_000, !idle);
            assert!(bench.hardware().expires_ms.is_some(), "{name}: it goes on");
        }
    }
}

#[test]
fn a_device_that_another_program_holds_is_reported_as_busy() {
    let bench = Bench::new(PLAIN);
    let mut holder = bench.device();
    holder.arm(SPEC).expect("free");
    let error = bench.device().arm(SPEC).expect_err("held").to_string();
    assert!(error.contains("/dev/watchdog is held by another program"), "{error}");
}
