//! The kernel's watchdog device. Drivers differ: they may reject a timeout, round it, have a fixed one, or be impossible to stop.
//! An open device runs whatever its driver answers, so it counts as armed even if the timeout was rejected. Otherwise it would
//! not be fed, and would reset a healthy host.

use std::io;
use std::path::{Path, PathBuf};

use hafen_sys::WatchdogDevice;

use super::{DisarmOutcome, TimeoutSpec, Watchdog};

/// If a driver rejects the requested timeout, longer ones are tried one by one, up to this many seconds above it.
const TRIED_ABOVE_S: u64 = 30;
/// The errors of a driver for an unsupported call: `EOPNOTSUPP`, `ENOTTY`, `ENOSYS`.
const UNKNOWN_CALL: [i32; 3] = [95, 25, 38];

/// The calls on an open device.
pub(super) trait Driver: Send {
    /// Sets the timeout, and returns the one that the driver reports as set.
    fn set_timeout_s(&mut self, timeout_s: u32) -> io::Result<u32>;
    /// Reads the effective timeout.
    fn timeout_s(&mut self) -> io::Result<u32>;
    /// Whether the watchdog keeps running when the process that opened it dies.
    fn outlives_its_holder(&mut self) -> io::Result<bool>;
    /// Restarts the timer.
    fn feed(&mut self) -> io::Result<()>;
    fn stop(&mut self) -> io::Result<()>;
    /// Allows the next close to stop the watchdog (magic close).
    fn allow_close(&mut self) -> io::Result<()>;
}

impl Driver for WatchdogDevice {
    fn set_timeout_s(&mut self, timeout_s: u32) -> io::Result<u32> {
        WatchdogDevice::set_timeout_s(self, timeout_s)
    }

    fn timeout_s(&mut self) -> io::Result<u32> {
        WatchdogDevice::timeout_s(self)
    }

    fn outlives_its_holder(&mut self) -> io::Result<bool> {
        WatchdogDevice::outlives_its_holder(self)
    }

    fn feed(&mut self) -> io::Result<()> {
        WatchdogDevice::feed(self)
    }

    fn stop(&mut self) -> io::Result<()> {
        WatchdogDevice::stop(self)
    }

    fn allow_close(&mut self) -> io::Result<()> {
        WatchdogDevice::allow_close(self)
    }
}

type Open = dyn Fn(&Path) -> io::Result<Box<dyn Driver>> + Send;

/// A device, which is opened when it is first armed.
pub(super) struct Device {
    path: PathBuf,
    open: Box<Open>,
    driver: Option<Box<dyn Driver>>,
}

impl Device {
    pub(super) fn at(path: PathBuf) -> Self {
        Self::opened_by(path, Box::new(|path| Ok(Box::new(WatchdogDevice::open(path)?))))
    }

    pub(super) fn opened_by(path: PathBuf, open: Box<Open>) -> Self {
        Self { path, open, driver: None }
    }

    fn explained(&self, error: io::Error) -> io::Error {
        let path = self.path.display();
        match error.kind() {
            io::ErrorKind::ResourceBusy => io::Error::new(
                error.kind(),
                format!(
                    "{path} is held by another program: end it (`fuser {path}` names it), or unset RuntimeWatchdogSec= in \
                     systemd's system.conf"
                ),
            ),
            kind => io::Error::new(kind, format!("{path}: {error}")),
        }
    }
}

impl Watchdog for Device {
    fn arm(&mut self, spec: TimeoutSpec) -> io::Result<Option<u64>> {
        let driver = match &mut self.driver {
            Some(driver) => driver,
            None => {
                let mut driver = (self.open)(&self.path).map_err(|error| self.explained(error))?;
                if matches!(driver.outlives_its_holder(), Ok(false)) {
                    let path = self.path.display();
                    tracing::warn!(
                        "{path} stops when hafen's executor is killed: its driver has no magic close"
                    );
                }
                self.driver.insert(driver)
            }
        };
        let timeout_s = set_timeout(driver.as_mut(), spec);
        // Setting a timeout does not always restart the timer.
        driver.feed()?;
        Ok(timeout_s.map(|timeout_s| u64::from(timeout_s) * 1000))
    }

    fn feed(&mut self) -> io::Result<()> {
        self.driver.as_mut().map_or(Err(io::ErrorKind::NotConnected.into()), |driver| driver.feed())
    }

    fn disarm(&mut self) -> io::Result<DisarmOutcome> {
        let Some(driver) = &mut self.driver else { return Ok(DisarmOutcome::Stopped) };
        // Only this call reveals whether the watchdog has stopped. After a magic close, one that keeps running could not be fed.
        if driver.stop().is_err() {
            let timeout_s = set_timeout(driver.as_mut(), TimeoutSpec::IDLE);
            driver.feed()?;
            return Ok(DisarmOutcome::GoesOn(timeout_s.map(|timeout_s| u64::from(timeout_s) * 1000)));
        }
        let closed = driver.allow_close();
        self.driver = None;
        closed.map(|()| DisarmOutcome::Stopped)
    }
}

/// The timeouts to try, in seconds: the requested one, then longer ones within the limit, then shorter ones.
fn candidates(spec: TimeoutSpec) -> impl Iterator<Item = u64> {
    let wanted_s = spec.timeout_ms.div_ceil(1000).max(1);
    let limit_s = spec.limit_ms / 1000;
    let longer = (wanted_s + 1..=limit_s.min(wanted_s + TRIED_ABOVE_S)).chain(Some(limit_s));
    let longer = longer.filter(move |longer_s| *longer_s > wanted_s && spec.limit_ms < u64::MAX);
    std::iter::once(wanted_s).chain(longer).chain((wanted_s.div_ceil(2)..wanted_s).rev())
}

/// Tries timeouts until the driver accepts one within the limit. Returns the effective timeout in seconds, if known.
fn set_timeout(driver: &mut dyn Driver, spec: TimeoutSpec) -> Option<u32> {
    let mut accepted_s = None;
    for candidate_s in candidates(spec) {
        let candidate_s = u32::try_from(candidate_s).unwrap_or(u32::MAX);
        match driver.set_timeout_s(candidate_s) {
            Ok(set_s) => {
                let in_force_s = in_force(driver).unwrap_or(set_s);
                accepted_s = Some(in_force_s);
                if u64::from(in_force_s) * 1000 <= spec.limit_ms {
                    return accepted_s;
                }
            }
            Err(error) if error.raw_os_error().is_some_and(|code| UNKNOWN_CALL.contains(&code)) => break,
            Err(_) => {}
        }
    }
    in_force(driver).or(accepted_s)
}

fn in_force(driver: &mut dyn Driver) -> Option<u32> {
    driver.timeout_s().ok().filter(|timeout_s| *timeout_s > 0)
}

#[cfg(test)]
mod tests;
