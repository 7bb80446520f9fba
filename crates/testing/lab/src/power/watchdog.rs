//! Emulates the hosts' hardware watchdogs. A host that arms its watchdog and does not feed it in time is power-cycled. This
//! happens in the power switch, so it works even if the whole host hangs.

use std::collections::BTreeMap;
use std::sync::{Condvar, Mutex};
use std::time::{Duration, Instant};

use super::server::locked;

const TIMEOUT_MAXIMUM: Duration = Duration::from_secs(600);

#[derive(Clone, Copy)]
struct Armed {
    timeout: Duration,
    until: Instant,
}

/// The armed watchdogs of all hosts.
#[derive(Default)]
pub(super) struct Watchdogs {
    armed: Mutex<BTreeMap<String, Armed>>,
    changed: Condvar,
}

impl Watchdogs {
    /// Arms a host's watchdog, which must then be fed within each timeout. Arming it again is allowed.
    pub(super) fn arm(&self, host: &str, timeout_ms: u64) -> Result<(), String> {
        let timeout = Duration::from_millis(timeout_ms);
        if timeout.is_zero() || timeout > TIMEOUT_MAXIMUM {
            let most = TIMEOUT_MAXIMUM.as_millis();
            return Err(format!("a watchdog's timeout is 1 to {most} ms, not {timeout_ms}"));
        }
        locked(&self.armed).insert(host.to_owned(), Armed { timeout, until: Instant::now() + timeout });
        self.changed.notify_all();
        Ok(())
    }

    /// Restarts the timeout. Fails if the watchdog is not armed.
    pub(super) fn feed(&self, host: &str) -> Result<(), String> {
        let mut all = locked(&self.armed);
        let armed = all.get_mut(host).ok_or_else(|| format!("the watchdog of {host} is not armed"))?;
        armed.until = Instant::now() + armed.timeout;
        Ok(())
    }

    /// Disarms a host's watchdog. Returns whether it was armed.
    pub(super) fn disarm(&self, host: &str) -> bool {
        locked(&self.armed).remove(host).is_some()
    }

    /// Returns the timeout of a host's watchdog, or `None` if it is not armed.
    pub(super) fn timeout_ms(&self, host: &str) -> Option<u64> {
        let armed = locked(&self.armed).get(host).copied()?;
        u64::try_from(armed.timeout.as_millis()).ok()
    }

    /// Waits until a watchdog expires, disarms it and returns its host.
    pub(super) fn next_expired(&self) -> String {
        let mut armed = locked(&self.armed);
        loop {
            let now = Instant::now();
            let first =
                armed.iter().min_by_key(|(_, one)| one.until).map(|(host, one)| (host.clone(), one.until));
            let pause = match first {
                Some((host, until)) if until <= now => {
                    armed.remove(&host);
                    return host;
                }
                Some((_, until)) => until - now,
                None => TIMEOUT_MAXIMUM,
            };
            let waited = self.changed.wait_timeout(armed, pause);
            armed = waited.map_or_else(|poison| poison.into_inner().0, |(guard, _)| guard);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_that_is_not_fed_expires() {
        let watchdogs = Watchdogs::default();
        watchdogs.arm("host1", 600_000).expect("armed");
        watchdogs.arm("host2", 30).expect("armed");
        assert_eq!(watchdogs.next_expired(), "host2");
        assert_eq!(watchdogs.timeout_ms("host1"), Some(600_000));
        assert!(watchdogs.feed("host2").expect_err("expired").contains("not armed"));
        assert!(watchdogs.disarm("host1") && !watchdogs.disarm("host1"));
    }

    #[test]
    fn feeding_puts_the_end_off() {
        let watchdogs = Watchdogs::default();
        watchdogs.arm("host1", 400).expect("armed");
        watchdogs.arm("host2", 200).expect("armed");
        std::thread::sleep(Duration::from_millis(150));
        watchdogs.feed("host2").expect("armed");
        watchdogs.arm("host1", 100).expect("armed again");
        assert_eq!(watchdogs.next_expired(), "host1");
        assert_eq!(watchdogs.next_expired(), "host2");
    }

    #[test]
    fn senseless_timeouts_are_refused() {
        assert!(Watchdogs::default().arm("host1", 0).is_err());
        assert!(Watchdogs::default().arm("host1", 600_001).is_err());
    }
}
