//! The file by which a host's watch of its guests passes its verdicts to the VM agents.
//!
//! The watch decides, and a VM's monitor reports that, so a restart is an ordinary recovery. A verdict names one run of a VM, and
//! a restart needs a fresh one. Otherwise a late verdict could reset the next run, or a guest that has recovered.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;
use std::{fs, io};

use hafen_health::guest::{GuestFault, GuestTrouble, Obstacle, Verdict};
use hafen_sys::{Deadline, Fsync};
use rustix::time::{ClockId, clock_gettime};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

const FOLDER: &str = "/run/hafen/guests";
const VERDICTS: &str = "verdicts.json";
/// The watch counts as away if it has written nothing for this long.
const FRESH_MS: u64 = 15_000;

/// Returns the time on a clock that all processes of the host share.
pub fn monotonic_ms() -> u64 {
    let time = Duration::try_from(clock_gettime(ClockId::Monotonic)).unwrap_or_default();
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}

/// Reads a file of the watch. These files last until the host reboots.
pub fn load<T: DeserializeOwned>(name: &str) -> Option<T> {
    serde_json::from_slice(&fs::read(Path::new(FOLDER).join(name)).ok()?).ok()
}

pub fn save(name: &str, value: &impl Serialize) -> io::Result<()> {
    let folder = Path::new(FOLDER);
    hafen_sys::closed_folder(folder)?;
    let (temporary, bytes) = (folder.join(format!("{name}.new")), serde_json::to_vec(value)?);
    hafen_sys::write_atomic(&folder.join(name), &temporary, 0o600, Fsync::Nothing, &bytes)
}

pub fn remove(name: &str) {
    let _ = fs::remove_file(Path::new(FOLDER).join(name));
}

#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub struct GuestVerdict {
    pub run: u64,
    pub trouble: Option<GuestTrouble>,
    /// Whether the VM's storage is in trouble, or has just been.
    pub has_storage_trouble: bool,
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Verdicts {
    /// When the guests were observed, by [`monotonic_ms`].
    pub observed_ms: u64,
    /// By resource.
    pub guests: BTreeMap<String, GuestVerdict>,
}

/// The watch's answer about a VM that has crashed or that its watchdog has stopped.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Judgement {
    /// The monitor fails. That is also the answer if nothing watches the VM.
    Fail,
    Leave(Obstacle),
}

impl Verdicts {
    pub fn write(&self) -> io::Result<()> {
        save(VERDICTS, self)
    }

    fn is_fresh(&self, now_ms: u64) -> bool {
        now_ms.saturating_sub(self.observed_ms) <= FRESH_MS
    }

    fn of(&self, resource: &str, run: Option<u64>) -> Option<&GuestVerdict> {
        self.guests.get(resource).filter(|guest| Some(guest.run) == run)
    }

    fn restart(&self, resource: &str, run: impl FnOnce() -> Option<u64>, now_ms: u64) -> Option<GuestFault> {
        let guest = self.guests.get(resource)?;
        let trouble = guest.trouble.filter(|trouble| trouble.verdict == Verdict::Restart)?;
        (self.is_fresh(now_ms) && run() == Some(guest.run)).then_some(trouble.fault)
    }

    /// Returns the judgement, and whether it is final.
    fn judge(&self, resource: &str, run: Option<u64>, now_ms: u64) -> (Judgement, bool) {
        let (guest, is_fresh) = (self.of(resource, run), self.is_fresh(now_ms));
        match guest.map(|guest| guest.trouble.map(|trouble| trouble.verdict)) {
            Some(Some(Verdict::Restart)) => (Judgement::Fail, true),
            Some(Some(Verdict::Leave(obstacle))) if obstacle != Obstacle::Waiting => {
                (Judgement::Leave(obstacle), true)
            }
            Some(_) if is_fresh => (Judgement::Leave(Obstacle::Waiting), false),
            _ => (Judgement::Fail, !is_fresh),
        }
    }
}

/// Returns the fault for which a run of a VM is to be restarted now. `run` is called only if there is such a verdict.
pub fn restart(resource: &str, run: impl FnOnce() -> Option<u64>) -> Option<GuestFault> {
    load::<Verdicts>(VERDICTS)?.restart(resource, run, monotonic_ms())
}

/// Waits for the verdict on a VM that has crashed or that its watchdog has stopped.
pub fn await_judgement(resource: &str, run: Option<u64>, deadline: Deadline) -> Judgement {
    let judge = || {
        load::<Verdicts>(VERDICTS)
            .map_or((Judgement::Fail, true), |all| all.judge(resource, run, monotonic_ms()))
    };
    deadline.poll(|| Some(judge()).filter(|(_, is_final)| *is_final)).unwrap_or_else(judge).0
}

/// Whether the watch knows of trouble with a VM's storage. Waits for that, since an I/O error can come before the probe's.
pub fn awaits_storage(resource: &str, deadline: Deadline) -> bool {
    let find = || {
        let all = load::<Verdicts>(VERDICTS).filter(|all| all.is_fresh(monotonic_ms()));
        all.and_then(|all| all.guests.get(resource).copied()).map(|guest| guest.has_storage_trouble)
    };
    deadline.poll(|| find().map_or(Some(false), |has_trouble| has_trouble.then_some(true))).unwrap_or(false)
}

#[cfg(test)]
mod tests {
    use super::*;

    const STALE_MS: u64 = FRESH_MS + 1;

    fn with(verdict: Option<Verdict>) -> Verdicts {
        let trouble = verdict.map(|verdict| GuestTrouble {
            fault: GuestFault::Watchdog,
            since_seconds: 0,
            verdict,
            screenshot: false,
        });
        let guest = GuestVerdict { run: 7, trouble, has_storage_trouble: false };
        Verdicts { observed_ms: 0, guests: [("web".to_owned(), guest)].into() }
    }

    #[test]
    fn a_running_vm_is_restarted_only_by_a_fresh_verdict_on_its_run() {
        let all = with(Some(Verdict::Restart));
        assert_eq!(all.restart("web", || Some(7), 0), Some(GuestFault::Watchdog));
        for (resource, run, now_ms) in
            [("web", Some(8), 0), ("web", None, 0), ("db", Some(7), 0), ("web", Some(7), STALE_MS)]
        {
            assert_eq!(all.restart(resource, || run, now_ms), None, "{resource} {run:?} {now_ms}");
        }
        assert_eq!(with(Some(Verdict::Leave(Obstacle::Limit))).restart("web", || Some(7), 0), None);
    }

    #[test]
    fn a_halted_vm_fails_unless_the_watch_leaves_it() {
        let [waiting, storage] = [Obstacle::Waiting, Obstacle::Storage];
        for (verdict, run, now_ms, expected) in [
            (Some(Verdict::Restart), 7, 0, (Judgement::Fail, true)),
            (None, 7, 0, (Judgement::Leave(waiting), false)),
            (Some(Verdict::Leave(waiting)), 7, 0, (Judgement::Leave(waiting), false)),
            (Some(Verdict::Leave(waiting)), 7, STALE_MS, (Judgement::Fail, true)),
            (Some(Verdict::Leave(storage)), 7, STALE_MS, (Judgement::Leave(storage), true)),
            (Some(Verdict::Leave(storage)), 8, 0, (Judgement::Fail, false)),
        ] {
            assert_eq!(with(verdict).judge("web", Some(run), now_ms), expected, "{verdict:?} {run} {now_ms}");
        }
    }
}
