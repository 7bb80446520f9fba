//! Chooses and arms the hosts' watchdogs.
//!
//! From the moment that `stonith-watchdog-timeout` is set, the cluster takes a lost host for reset. If that host's watchdog is not
//! armed, its VMs run twice. So every host first arms its device on trial, and the timeout is computed from the slowest one.

use std::time::Duration;

use hafen_cib::Cib;
use hafen_cib::checks::watchdog_resets_after_ms;
use serde::{Deserialize, Serialize};

use super::disarm::forget_disarming;
use super::{refusal, without_device};
use crate::{Cluster, Failure, GetDetectionTimes, names};

pub(super) const WAIT: &str = "stonith-watchdog-timeout";
const DEVICE_TIMEOUT: &str = "watchdog-timeout";
const RESTART: &str = "daemon-restart-timeout";
/// With fewer hosts, none has a majority after a loss.
const HOSTS_MINIMUM: usize = 3;
/// How much longer than `watchdog-timeout` a driver's shortest timeout may be.
const SLOWER_MAXIMUM_MS: u64 = 120_000;
/// Timeout for all hosts to arm their watchdogs.
pub(super) const ARMING_TIMEOUT: Duration = Duration::from_secs(30);

/// A watchdog device of the kernel.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Watchdog {
    pub path: String,
    /// The driver's name for it. Empty if it reports none.
    pub identity: String,
    /// The driver's kernel module, if known.
    pub module: Option<String>,
    /// Whether it is `softdog`, which does not fire in a hung kernel.
    pub is_software: bool,
    pub is_active: bool,
    /// Whether it cannot be disarmed.
    pub nowayout: bool,
    /// Whether it stops when the process that holds it dies.
    pub stops_with_holder: bool,
    /// The program that has it open.
    pub holder: Option<String>,
}

impl Watchdog {
    /// Whether a path names this device. `/dev/watchdog` is an alias of the first one.
    #[must_use]
    pub fn is_at(&self, path: &str) -> bool {
        self.path == path || path == "/dev/watchdog" && self.path == "/dev/watchdog0"
    }
}

/// A host's watchdogs.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct WatchdogSurvey {
    pub devices: Vec<Watchdog>,
    /// The device or socket in `daemon.json`.
    pub configured: Option<String>,
    /// Whether that exists.
    pub is_present: bool,
    /// Whether it is armed, and the other hosts may rely on it.
    pub is_armed: bool,
    /// Its effective timeout, while it is armed.
    pub timeout_ms: Option<u64>,
    /// Why it could not be armed.
    pub failure: Option<String>,
    /// The value in `daemon.json`, which applies without the property `daemon-restart-timeout`.
    pub daemon_restart_timeout_ms: Option<u64>,
    pub sbd_runs: bool,
}

hafen_rpc::calls! {
    /// Reports the host's watchdogs, without opening one.
    "watchdog.inspect" => InspectWatchdogs {} -> WatchdogSurvey;
    /// Loads a watchdog driver.
    "watchdog.load-driver" => LoadWatchdogDriver { module: String } -> ();
    /// Makes this the host's watchdog, also after a reboot, and arms it on trial. Returns its effective timeout in milliseconds.
    "watchdog.use" => UseWatchdog { path: String, module: Option<String>, timeout_ms: u64, limit_ms: u64 } -> u64;
    /// Suspends the executor, which feeds the watchdog, or lets it continue.
    "watchdog.suspend-feeding" => SuspendFeeding { suspend: bool } -> ();
}

/// The options for choosing the watchdogs.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct WatchdogOptions {
    /// The device for all hosts. By default each keeps its own, or takes the best one that it has.
    pub device: Option<String>,
    /// The kernel module to load on hosts without a device.
    pub driver: Option<String>,
    /// A new value for `watchdog-timeout`.
    pub timeout_ms: Option<u64>,
}

/// The watchdog that a host uses.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ChosenWatchdog {
    pub host: String,
    pub device: Watchdog,
    /// The effective timeout.
    pub timeout_ms: u64,
    daemon_restart_timeout_ms: Option<u64>,
}

/// The result of [`Cluster::add_watchdog`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WatchdogSetup {
    pub watchdogs: Vec<ChosenWatchdog>,
    /// How long the other hosts wait for a lost one.
    pub wait_seconds: u64,
}

/// Chooses a host's watchdog: the requested one, else the configured one, else hardware before `softdog`.
fn choose(host: &str, survey: &WatchdogSurvey, wanted: Option<&str>) -> Result<Watchdog, String> {
    if survey.sbd_runs {
        return Err(format!(
            "sbd runs on {host}, and holds its watchdog. `hafen switch-over` stops it safely"
        ));
    }
    let find = |path: &str| survey.devices.iter().find(|one| one.is_at(path));
    let kept = survey.configured.as_deref().filter(|_| survey.is_present);
    let kept = kept.filter(|own| {
        wanted.is_none_or(|wanted| *own == wanted || find(own).is_some_and(|one| one.is_at(wanted)))
    });
    let usable = survey.devices.iter().min_by_key(|one| (one.stops_with_holder, one.is_software));
    let device = match (kept, wanted) {
        (Some(path), _) => Watchdog { path: path.to_owned(), ..find(path).cloned().unwrap_or_default() },
        _ if survey.is_armed => {
            return Err(format!("{host} has armed another watchdog. To change it, first run `hafen fence remove watchdog` or `hafen fence remove disk`"));
        }
        (None, Some(path)) => find(path).cloned().ok_or_else(|| {
            let all: Vec<&str> = survey.devices.iter().map(|one| one.path.as_str()).collect();
            format!("{host} has no watchdog {path}. It has: {}", if all.is_empty() { "none".to_owned() } else { names(&all) })
        })?,
        (None, None) => usable.cloned().ok_or_else(|| {
            format!(
                "{host} has no watchdog. Enable it in the firmware, or name its driver, as in driver=iTCO_wdt or \
                 driver=ipmi_watchdog. The last resort is driver=softdog"
            )
        })?,
    };
    let path = &device.path;
    match device.holder.as_deref() {
        _ if device.stops_with_holder => Err(format!(
            "on {host}, {path} stops when the process that feeds it dies, so it proves nothing. Choose another with device=PATH"
        )),
        Some("systemd") => Err(format!(
            "on {host}, systemd holds {path}. Set RuntimeWatchdogSec=off in /etc/systemd/system.conf, and run `systemctl daemon-reexec`"
        )),
        Some(holder) if kept.is_none() => {
            Err(format!("on {host}, {holder} holds {path}. Stop and disable that program"))
        }
        _ => Ok(device),
    }
}

/// Returns the time until the slowest of these watchdogs has reset a lost host.
fn slowest_reset_ms(cib: &Cib, watchdogs: &[ChosenWatchdog], quorum_known_ms: u64) -> u64 {
    let (device_ms, restart_ms) =
        (cib.property_duration_ms(DEVICE_TIMEOUT), cib.property_duration_ms(RESTART));
    let extra_ms = |one: &ChosenWatchdog| {
        let own_ms = one.daemon_restart_timeout_ms.filter(|_| cib.configured_property(RESTART).is_none());
        one.timeout_ms.saturating_sub(device_ms) + own_ms.unwrap_or(0).saturating_sub(restart_ms)
    };
    watchdog_resets_after_ms(cib, quorum_known_ms + watchdogs.iter().map(extra_ms).max().unwrap_or(0))
}

/// Returns how long the others must wait for a lost host: a third more than its slowest reset, and no less than they did.
fn wait_seconds(cib: &Cib, watchdogs: &[ChosenWatchdog], quorum_known_ms: u64) -> u64 {
    let needed_ms = slowest_reset_ms(cib, watchdogs, quorum_known_ms);
    let present_ms =
        cib.disarmed_wait_ms().unwrap_or(u64::try_from(cib.property_timeout_ms(WAIT)).unwrap_or(0));
    needed_ms.saturating_mul(4).div_ceil(3_000).max(present_ms.div_ceil(1000))
}

/// Raises a wait that would end before the slowest reset, and returns it in seconds. It never switches watchdog fencing on.
pub(super) fn raise_wait(cib: &mut Cib, watchdogs: &[ChosenWatchdog], quorum_known_ms: u64) -> Option<u64> {
    let present_ms = u64::try_from(cib.property_timeout_ms(WAIT)).unwrap_or(0);
    if present_ms == 0 || present_ms > slowest_reset_ms(cib, watchdogs, quorum_known_ms) {
        return None;
    }
    let seconds = wait_seconds(cib, watchdogs, quorum_known_ms);
    cib.set_property(WAIT, &format!("{seconds}s"));
    Some(seconds)
}

/// Refuses watchdogs as the only fencing of fewer than three hosts.
fn must_have_majority(cib: &Cib) -> Result<(), Failure> {
    if cib.host_names().count() >= HOSTS_MINIMUM || without_device(cib).is_empty() {
        return Ok(());
    }
    if let Some(disk) = cib.lease_disk() {
        return Err(refusal(format!(
            "the lease arms the watchdogs already. To change them, use `hafen fence add disk {disk}`"
        )));
    }
    Err(refusal(
        "a watchdog alone cannot fence with fewer than three hosts: after a split, each of two would take the other for reset. \
         With a SAN or NFS, use `hafen fence add disk DEVICE`. Otherwise add a management card or a PDU",
    ))
}

impl Cluster {
    /// Chooses a watchdog on each host. Only the loading of a driver changes anything.
    pub(super) fn choose_watchdogs(
        &mut self,
        options: &WatchdogOptions,
    ) -> Result<Vec<ChosenWatchdog>, Failure> {
        let (mut chosen, mut refusals) = (Vec::new(), Vec::new());
        for host in self.all_hosts()? {
            let mut survey = self.call(&host, &InspectWatchdogs {})?;
            let lacks_one = !survey.is_present
                && survey.devices.iter().all(|one| one.is_software || one.stops_with_holder);
            if let Some(module) = options.driver.clone().filter(|_| lacks_one) {
                self.call(&host, &LoadWatchdogDriver { module })?;
                survey = self.call(&host, &InspectWatchdogs {})?;
            }
            let daemon_restart_timeout_ms = survey.daemon_restart_timeout_ms;
            match choose(&host, &survey, options.device.as_deref()) {
                Ok(mut device) => {
                    device.module = device.module.or_else(|| options.driver.clone().filter(|_| lacks_one));
                    chosen.push(ChosenWatchdog { host, device, timeout_ms: 0, daemon_restart_timeout_ms });
                }
                Err(text) => refusals.push(text),
            }
        }
        if refusals.is_empty() { Ok(chosen) } else { Err(refusal(refusals.join("\n"))) }
    }

    /// Makes the hosts use their watchdogs, and notes the timeout that each has in a trial.
    pub(super) fn try_watchdogs(
        &mut self,
        chosen: &mut [ChosenWatchdog],
        timeout_ms: u64,
    ) -> Result<(), Failure> {
        for one in chosen {
            let (path, limit_ms) = (one.device.path.clone(), timeout_ms.saturating_add(SLOWER_MAXIMUM_MS));
            let module = one.device.module.clone();
            one.timeout_ms = self.call(&one.host, &UseWatchdog { path, module, timeout_ms, limit_ms })?;
        }
        Ok(())
    }

    /// Returns how much later than the others a host may notice that it has lost quorum.
    pub(super) fn quorum_known_ms(&mut self) -> Result<u64, Failure> {
        let here = self.running()?.status()?.host;
        Ok(self.call(&here, &GetDetectionTimes {})?.quorum_known_ms)
    }

    /// Arms a watchdog on every host, and makes the cluster rely on them. Repeat it after a host has joined.
    pub fn add_watchdog(&mut self, options: &WatchdogOptions) -> Result<WatchdogSetup, Failure> {
        let before = self.cib(false)?;
        must_have_majority(&before)?;
        let mut watchdogs = self.choose_watchdogs(options)?;
        self.try_watchdogs(
            &mut watchdogs,
            options.timeout_ms.unwrap_or(before.property_duration_ms(DEVICE_TIMEOUT)),
        )?;
        let quorum_known_ms = self.quorum_known_ms()?;
        let wait_seconds = self.change(|cib| {
            set_device_timeout(cib, options);
            let seconds = wait_seconds(cib, &watchdogs, quorum_known_ms);
            cib.set_property(WAIT, &format!("{seconds}s"));
            Ok::<_, Failure>(seconds)
        })?;
        let unarmed = self.await_none("the hosts to arm their watchdogs", ARMING_TIMEOUT, |cluster| {
            for ChosenWatchdog { host, .. } in &watchdogs {
                let survey = cluster.call(host, &InspectWatchdogs {})?;
                if !survey.is_armed {
                    return Ok(Some(format!(
                        "{host} has not armed its watchdog ({})",
                        survey.failure.as_deref().unwrap_or("no error")
                    )));
                }
            }
            Ok(None)
        });
        if let Some(unarmed) = unarmed {
            self.change_unasked(|cib| {
                cib.set_property(WAIT, "0");
                Ok::<_, Failure>(())
            })?;
            return Err(refusal(format!(
                "{unarmed}, so watchdog fencing is off. See `journalctl -u hafen` there"
            )));
        }
        if before.disarmed_wait_ms().is_some() {
            self.change_unasked(|cib| {
                forget_disarming(cib);
                Ok::<_, Failure>(())
            })?;
        }
        Ok(WatchdogSetup { watchdogs, wait_seconds })
    }

    /// Raises `stonith-watchdog-timeout` if it is too short for hosts that notice their loss of quorum `quorum_known_ms` after the
    /// others. Returns the new value in seconds.
    pub fn raise_watchdog_wait(&mut self, quorum_known_ms: u64) -> Result<Option<u64>, Failure> {
        if self.cib(false)?.property_timeout_ms(WAIT) <= 0 {
            return Ok(None);
        }
        let mut watchdogs = Vec::new();
        for host in self.all_hosts()? {
            let survey = self.call(&host, &InspectWatchdogs {})?;
            watchdogs.push(ChosenWatchdog {
                host,
                device: Watchdog::default(),
                timeout_ms: survey.timeout_ms.unwrap_or(0),
                daemon_restart_timeout_ms: survey.daemon_restart_timeout_ms,
            });
        }
        self.change_unasked(|cib| Ok(raise_wait(cib, &watchdogs, quorum_known_ms)))
    }

    /// Disarms the watchdogs. Without `force`, it refuses to leave a host without fencing.
    pub fn remove_watchdog(&mut self, force: bool) -> Result<(), Failure> {
        let cib = self.cib(false)?;
        if cib.property_timeout_ms(WAIT) == 0 && cib.disarmed_wait_ms().is_none() {
            let more = if cib.has_lease() {
                ". The lease keeps them armed until `hafen fence remove disk`"
            } else {
                ""
            };
            return Err(refusal(format!("fencing by watchdogs alone is off already{more}")));
        }
        let bare = without_device(&cib);
        let is_needed =
            cib.counts_on_watchdog() && !cib.counts_on_lease() && cib.property_boolean("stonith-enabled");
        if !force && !bare.is_empty() && is_needed {
            return Err(last_fencing(&bare));
        }
        self.change_unasked(|cib| {
            cib.set_property(WAIT, "0");
            forget_disarming(cib);
            Ok(())
        })
    }
}

pub(super) fn set_device_timeout(cib: &mut Cib, options: &WatchdogOptions) {
    if let Some(timeout_ms) = options.timeout_ms {
        cib.set_property(DEVICE_TIMEOUT, &format!("{}s", timeout_ms.div_ceil(1000)));
    }
}

pub(super) fn last_fencing(hosts: &[&str]) -> Failure {
    refusal(format!(
        "nothing else fences {}, so the VMs of a lost host would stay down. Add another device with `hafen fence add`, or use --force",
        names(hosts)
    ))
}

#[cfg(test)]
mod tests;
