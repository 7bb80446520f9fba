//! Runs the transfer of a live migration, and detects its failure. A large VM can need hours, so the limits depend on the
//! progress: a fixed timeout would either abort a healthy transfer or miss a stalled one.

use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use std::time::{Duration, Instant};

use hafen_hypervisor::libvirt::client::{self, Client, Domain, Job, Route};
use hafen_hypervisor::libvirt::wire::CallError;
use hafen_hypervisor::libvirt::{LibvirtDriver, qemu};
use hafen_hypervisor::outcome::AgentError;

use super::streams::Streams;
use super::vm::VmContext;

/// A transfer that sends nothing for this long has failed.
const STALL_LIMIT: Duration = Duration::from_secs(60);
/// Timeout for the first byte. The target's QEMU may first allocate all of the VM's memory.
const START_LIMIT: Duration = Duration::from_secs(600);
/// Timeout for a libvirtd that does not report the progress.
const SILENCE_LIMIT: Duration = Duration::from_secs(180);
/// A transfer that has sent the VM's memory this many times will not converge. QEMU throttles the VM by 99 % well before.
const ROUNDS_MAXIMUM: u64 = 30;
const PROGRESS_INTERVAL: Duration = Duration::from_secs(5);
const HAND_OVER_INTERVAL: Duration = Duration::from_millis(250);
/// Timeout of a whole Xen transfer. libvirt reports no progress for Xen, whose transfer ends after five rounds.
const XEN_LIMIT: Duration = Duration::from_secs(4 * 3600);

/// The progress of a transfer. Times count from its beginning.
#[derive(Default)]
struct Progress {
    sent_bytes: u64,
    advanced_at: Duration,
    answered_at: Duration,
}

impl Progress {
    /// Records libvirtd's progress report, or `None` if it did not answer. Returns the reason if the transfer has failed.
    fn judge(&mut self, now: Duration, answer: Option<Job>) -> Option<String> {
        let Some(job) = answer else {
            return (now - self.answered_at >= SILENCE_LIMIT)
                .then(|| format!("libvirtd has not answered for {} s", SILENCE_LIMIT.as_secs()));
        };
        self.answered_at = now;
        if job.processed_bytes > self.sent_bytes {
            (self.sent_bytes, self.advanced_at) = (job.processed_bytes, now);
        }
        if job.total_bytes > 0 && job.processed_bytes / job.total_bytes >= ROUNDS_MAXIMUM {
            return Some(format!(
                "the guest changes its memory faster than it is sent, {ROUNDS_MAXIMUM} times by now. Raise migration_downtime, or use a faster network"
            ));
        }
        let limit = if self.sent_bytes == 0 { START_LIMIT } else { STALL_LIMIT };
        (now - self.advanced_at >= limit).then(|| format!("nothing was sent for {} s", limit.as_secs()))
    }
}

fn explain(vm: &VmContext, error: CallError, progress: &Progress) -> String {
    match error {
        CallError::Silent => {
            format!(
                "it takes longer than the {} s that `op migrate_to timeout` allows",
                vm.operation.timeout.as_secs()
            )
        }
        CallError::Refused { code: client::ERROR_MIGRATE_UNSAFE, text } => {
            format!("{text}. If all hosts do share its disks, set assume_shared_storage=true")
        }
        CallError::Refused { text, .. } if progress.sent_bytes == 0 => {
            format!("{text}. `hafen vm hosts` checks the target, and `hafen check` tests the channel")
        }
        other => other.to_string(),
    }
}

/// The way in which a successful transfer ended.
#[derive(PartialEq, Eq)]
pub(super) enum TransferEnd {
    /// libvirt's call has returned.
    Returned,
    /// libvirt has handed the VM over, and the source's QEMU has got SIGKILL. The agent does not wait for its memory to be freed:
    /// that can take many seconds, during which the VM would stay paused on the target.
    SourceKilled,
}

/// Migrates on one connection, and watches the progress on another.
pub(super) fn run(
    vm: &VmContext,
    domain: &Domain,
    route: Route,
    mut streams: Option<Streams>,
) -> Result<TransferEnd, AgentError> {
    let is_xen = vm.parameters.driver == LibvirtDriver::Xen;
    let deadline = if is_xen { vm.deadline.at_most(XEN_LIMIT) } else { vm.deadline };
    let ((done, result), mut sender, sent) = (mpsc::channel(), vm.connect(vm.soon())?, domain.clone());
    // A log can end with an earlier migration if this run's start was not written to it.
    let trusts_log = !is_xen && !qemu::has_migrated(&vm.identity);
    thread::spawn(move || done.send(sender.until(deadline).migrate(&sent, &route)).ok());
    let (began, mut asked_at, mut progress, mut watcher) =
        (Instant::now(), Instant::now(), Progress::default(), None::<Client>);
    loop {
        streams.take_if(|streams| streams.set_timeouts());
        let reason = match result.recv_timeout(HAND_OVER_INTERVAL) {
            Ok(Ok(())) => return Ok(TransferEnd::Returned),
            Ok(Err(error)) => Some(explain(vm, error, &progress)),
            Err(RecvTimeoutError::Disconnected) => Some(explain(vm, CallError::Silent, &progress)),
            Err(RecvTimeoutError::Timeout)
                if trusts_log && qemu::has_migrated(&vm.identity) && qemu::kill(&vm.identity) =>
            {
                return Ok(TransferEnd::SourceKilled);
            }
            Err(RecvTimeoutError::Timeout) if is_xen || asked_at.elapsed() < PROGRESS_INTERVAL => None,
            Err(RecvTimeoutError::Timeout) => {
                asked_at = Instant::now();
                watcher = watcher.or_else(|| vm.connect(vm.soon()).ok());
                let answer = watcher.as_mut().and_then(|client| client.until(vm.soon()).job(domain).ok());
                watcher = watcher.filter(|_| answer.is_some());
                progress.judge(began.elapsed(), answer.map(Option::unwrap_or_default))
            }
        };
        if let Some(reason) = reason {
            return Err(AgentError::generic(reason));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// When a transfer of 100 GiB is given up within a day. `sent_mib` is libvirtd's answer at a second.
    fn fails_at_s(sent_mib: impl Fn(u64) -> Option<u64>) -> Option<u64> {
        let mut progress = Progress::default();
        (5..86_400).step_by(5).find(|second| {
            let job = sent_mib(*second).map(|mib| Job {
                total_bytes: 100 << 30,
                processed_bytes: mib << 20,
                ..Job::default()
            });
            progress.judge(Duration::from_secs(*second), job).is_some()
        })
    }

    #[test]
    fn a_transfer_fails_only_without_progress() {
        assert_eq!(fails_at_s(Some), None, "slow");
        assert_eq!(fails_at_s(|second| Some(second.saturating_sub(300))), None, "a slow start of the target");
        assert_eq!(fails_at_s(|second| (second % 120 == 0).then_some(second)), None, "a busy libvirtd");
        assert_eq!(fails_at_s(|second| Some(second.min(100))), Some(160), "stalled");
        assert_eq!(fails_at_s(|_| Some(0)), Some(600), "never begun");
        assert_eq!(fails_at_s(|second| (second <= 100).then_some(second)), Some(280), "libvirtd hangs");
        assert_eq!(fails_at_s(|second| Some(second * 1024)), Some(3000), "it does not converge");
    }
}
