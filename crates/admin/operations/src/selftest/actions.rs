//! Stops, starts and measures the test VM. A function that returns no reply is called again after a pause.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use hafen_analysis::explain::explain;
use hafen_analysis::{Preview, preview};
use hafen_api::{NodeState, OperationName, ResourceState};
use hafen_cib::Cib;
use hafen_procedures::selftest::report::{Cause, Network, Outcome};
use hafen_procedures::selftest::run::Reply;
use hafen_vm_config::virtual_machine;
use hafen_vm_definition::VmDefinition;

use super::calls::{MEMORY_MIB, Ping, ReadWatch, StartWatch, StopWatch, Target};
use super::{VM, has_test_vm};
use crate::backups::named_target;
use crate::cluster::now;
use crate::hypervisor::{BackupJob, BackupProgress, CancelBackupJob, RunBackupJob, Session};
use crate::move_preview::reasons;
use crate::tasks::TaskContext;
use crate::vms::{in_parallel, is_silent};
use crate::{Cluster, Failure, Move, Switch, switch};

/// Timeout of a start or a stop. It is longer than that of the operation.
const OPERATION_TIMEOUT_MS: u64 = 240_000;
/// How long a started VM may take to answer its own host.
const BOOT_TIMEOUT_MS: u64 = 90_000;
/// How long a stop waits for a cluster that is busy with other resources.
const SETTLE_TIMEOUT_MS: u64 = 10_000;
const PING_MS: u64 = 5_000;
const WATCH_MS: u64 = 900_000;
/// A watch that has heard nothing for this long has not seen the end of a pause.
const SILENCE_MS: u64 = 1_000;
const WATCH_POLLS: usize = 25;
const POLL_PAUSE: Duration = Duration::from_millis(200);
const FORGET_TIMEOUT: Duration = Duration::from_secs(120);

fn failed(cause: Cause, detail: impl Into<String>) -> Reply {
    Reply::of(Outcome::Failed(cause), detail)
}

fn skipped(cause: Cause) -> Reply {
    Reply::of(Outcome::Skipped(cause), "")
}

fn should_run(cib: &Cib) -> bool {
    virtual_machine(cib, VM).is_some_and(|vm| vm.should_run)
}

fn definition(cib: &Cib) -> Option<VmDefinition> {
    VmDefinition::stored(cib, VM)?.ok().filter(|_| has_test_vm(cib))
}

/// Returns the card of the test VM, if it has one.
pub(super) fn target(cib: &Cib) -> Option<Target> {
    let card = definition(cib)?.cards().into_iter().next()?;
    Some(Target { network: Network { bridge: card.bridge?, vlan: card.vlan }, mac: card.mac?.parse().ok()? })
}

/// Makes the test VM run on a host.
pub(super) fn place(cib: &mut Cib, host: &str) {
    let preferred = Some(host.to_owned());
    Move { resource: VM.to_owned(), role: "Started", end: None, preferred, banned: None }.put(cib);
    switch(cib, VM, Switch::Start);
}

/// Returns why the test VM must not or cannot go to a host now.
pub(super) fn obstacle(cluster: &mut Cluster, host: &str) -> Result<Option<Reply>, Failure> {
    let status = cluster.running()?.status()?;
    match status.hosts.iter().find(|one| one.name == host && one.state == NodeState::Online) {
        None => return Ok(Some(skipped(Cause::HostUnavailable))),
        Some(report) if report.available_mib.is_some_and(|mib| mib < 2 * MEMORY_MIB) => {
            return Ok(Some(skipped(Cause::NoRoom)));
        }
        Some(_) => {}
    }
    let live = cluster.cib(true)?;
    if !has_test_vm(&live) {
        return Ok(Some(skipped(Cause::NoVm)));
    }
    let mut after = live.clone();
    place(&mut after, host);
    // Whether the VM is interrupted on its way, if it arrives.
    let arrival = |plan: &Preview| {
        let mut own = plan.consequences.iter().filter(|one| one.subject == VM && !one.is_blocked);
        own.find(|one| one.to.as_deref() == Some(host)).map(|one| one.interrupts)
    };
    let plan = preview(&live, &after, now());
    if plan.consequences.iter().any(|one| one.subject != VM && virtual_machine(&live, &one.subject).is_some())
    {
        return Ok(Some(skipped(Cause::NoRoom)));
    }
    match arrival(&plan) {
        Some(true) if should_run(&live) => return Ok(Some(skipped(Cause::NotSupported))),
        Some(_) => return Ok(None),
        None => {}
    }
    let why = explain(&after, now(), VM, Some(host)).map(|why| reasons(&why).join(" ")).unwrap_or_default();
    after.set_property("placement-strategy", "default");
    let fits_without_limits = arrival(&preview(&live, &after, now())).is_some();
    Ok(Some(if fits_without_limits { skipped(Cause::NoRoom) } else { failed(Cause::NotPlaced, why) }))
}

/// Replaces the cause of a failure if a host was lost since that time, because the check then shows nothing about the set-up.
pub(super) fn blame_lost_hosts(cluster: &mut Cluster, reply: Reply, since_ms: u64) -> Result<Reply, Failure> {
    if !matches!(reply.outcome, Outcome::Failed(_)) {
        return Ok(reply);
    }
    let client = cluster.running()?;
    let fenced = client.fence_history(None)?.into_iter().filter(|one| one.began_ms >= since_ms);
    let unclean = client.brief_status()?.hosts.into_iter().filter(|one| one.state == NodeState::Unclean);
    let lost: BTreeSet<String> = fenced.map(|one| one.target).chain(unclean.map(|one| one.name)).collect();
    Ok(if lost.is_empty() { reply } else { failed(Cause::HostLost, Vec::from_iter(lost).join(", ")) })
}

/// Stops the test VM. Its failures are cleared once, which `is_cleared` records.
pub(super) fn stop(
    cluster: &mut Cluster,
    elapsed_ms: u64,
    is_cleared: &mut bool,
) -> Result<Option<Reply>, Failure> {
    let cib = cluster.cib(false)?;
    if !has_test_vm(&cib) {
        return Ok(Some(Reply::passed()));
    }
    if should_run(&cib) {
        cluster.record(|cib| {
            switch(cib, VM, Switch::Stop);
            Ok(())
        })?;
        return Ok(None);
    }
    let status = cluster.running()?.brief_status()?;
    let own = status.resources.iter().find(|one| one.id == VM);
    let is_active = own.is_some_and(|one| !one.hosts.is_empty() || one.state == ResourceState::Starting);
    let is_settled = status.waiting_for.is_none() || elapsed_ms > SETTLE_TIMEOUT_MS;
    let failure = status.failed_operations.iter().find(|one| one.resource == VM);
    if failure.is_some() && is_settled && !*is_cleared {
        cluster.forget_history(VM, None, None)?;
        *is_cleared = true;
        return Ok(None);
    }
    if !is_active && is_settled {
        return Ok(Some(Reply::passed()));
    }
    let why = failure.map(|one| format!("{}: {}", one.host, one.reason)).unwrap_or_default();
    Ok((elapsed_ms > OPERATION_TIMEOUT_MS).then(|| failed(Cause::NotStopped, why)))
}

/// Starts the stopped test VM on a host. Once it answers there, `peers` send to it too.
pub(super) fn start(
    cluster: &mut Cluster,
    host: &str,
    peers: &[String],
    elapsed_ms: u64,
) -> Result<Option<Reply>, Failure> {
    let cib = cluster.cib(false)?;
    if !has_test_vm(&cib) {
        return Ok(Some(skipped(Cause::NoVm)));
    }
    if !should_run(&cib) {
        let obstacle = obstacle(cluster, host)?;
        if obstacle.is_none() {
            cluster.change_unasked(|cib| {
                place(cib, host);
                Ok::<_, Failure>(())
            })?;
        }
        return Ok(obstacle);
    }
    let status = cluster.running()?.status()?;
    let mut failures = status.failed_operations.iter().filter(|one| one.resource == VM && one.host == host);
    if let Some(failure) = failures.find(|one| one.task == OperationName::Start) {
        return Ok(Some(failed(Cause::NotStarted, failure.reason.as_str())));
    }
    let mut running = status.resources.iter().filter(|one| one.state == ResourceState::Running);
    let Some(report) = running.find(|one| one.id == VM && one.hosts == [host]) else {
        let why = status.waiting_for.iter().map(|what| format!("the cluster waits for {what}"));
        return Ok(
            (elapsed_ms > OPERATION_TIMEOUT_MS).then(|| failed(Cause::NotStarted, String::from_iter(why)))
        );
    };
    let started = Reply { measured_ms: report.start_took_ms, ..Reply::passed() };
    let Some(target) = target(&cib) else { return Ok(Some(started)) };
    let ping = Ping { target, limit_ms: PING_MS };
    let Some(answer) = cluster.call(host, &ping)? else {
        let is_late = elapsed_ms > BOOT_TIMEOUT_MS.saturating_add(report.start_took_ms.unwrap_or(0));
        return Ok(is_late.then(|| failed(Cause::NoAnswer, "")));
    };
    let client = &*cluster.running()?;
    let unanswered = in_parallel(peers.iter().filter(|peer| *peer != host), |peer| {
        match Session::open(client, peer).and_then(|mut session| session.ask(&ping)) {
            Ok(Some(_)) => None,
            // A host that is away proves nothing about the network.
            Err(failure) if is_silent(&failure) || failure.is_transient() => None,
            Ok(None) | Err(_) => Some(peer.clone()),
        }
    });
    Ok(Some(Reply {
        boots: Some(answer.boots),
        unanswered: unanswered.into_iter().flatten().collect(),
        ..started
    }))
}

/// Has a host watch the test VM, and waits a while for the first answer.
pub(super) fn begin_watch(cluster: &mut Cluster, host: &str, token: &str) -> Result<(), Failure> {
    let Some(target) = target(&cluster.cib(false)?) else { return Ok(()) };
    cluster.call(host, &StartWatch { token: token.to_owned(), target, limit_ms: WATCH_MS })?;
    for _ in 0..WATCH_POLLS {
        if cluster
            .call(host, &ReadWatch { token: token.to_owned() })?
            .is_some_and(|watch| watch.first.is_some())
        {
            break;
        }
        std::thread::sleep(POLL_PAUSE);
    }
    Ok(())
}

/// Ends a watch. One on a host that does not answer ends by itself.
pub(super) fn end_watch(cluster: &mut Cluster, host: &str, token: &str) {
    let _ = cluster.call(host, &StopWatch { token: token.to_owned() });
}

/// Examines the test VM after a migration. The pause is unknown unless the watch on the source has heard it before and after.
pub(super) fn arrival(cluster: &mut Cluster, from: &str, to: &str, token: &str) -> Result<Reply, Failure> {
    let Some(target) = target(&cluster.cib(false)?) else { return Ok(Reply::passed()) };
    let ping = Ping { target, limit_ms: PING_MS };
    let Some(answer) = cluster.call(to, &ping)? else { return Ok(failed(Cause::NoAnswer, "")) };
    let is_heard = matches!(cluster.call(from, &ping), Ok(Some(_)));
    std::thread::sleep(POLL_PAUSE);
    let watch = cluster.call(from, &ReadWatch { token: token.to_owned() }).ok().flatten();
    let watch = watch.filter(|watch| {
        is_heard && watch.first.is_some() && !watch.has_ended && watch.silent_ms < SILENCE_MS
    });
    Ok(Reply {
        boots: Some(answer.boots),
        measured_ms: watch.map(|watch| watch.longest_gap_ms),
        ..Reply::passed()
    })
}

/// Removes the backups that have the test VM's UUID. The next prune frees their space.
pub(super) fn forget_backups(context: &mut TaskContext, target: &str) -> Result<Reply, Failure> {
    let (host, token) = (context.host().to_owned(), format!("{}-f", context.id()));
    let cluster = context.root();
    let cib = cluster.cib(false)?;
    let Some(uuid) = definition(&cib).and_then(|vm| vm.uuid) else { return Ok(Reply::passed()) };
    let target = named_target(&cib, Some(target))?;
    let own = cluster.list_backups(&target, Some(VM))?.into_iter().filter(|backup| backup.uuid == uuid);
    let backups: Vec<String> = own.map(|backup| backup.id).collect();
    if backups.is_empty() {
        return Ok(Reply::passed());
    }
    let job = BackupJob::Forget { backups, prunes: false };
    let (call, began) =
        (RunBackupJob { token: token.clone(), repository: target.repository(), job }, Instant::now());
    while began.elapsed() < FORGET_TIMEOUT {
        match cluster.call(&host, &call)? {
            BackupProgress::Running(_) => std::thread::sleep(POLL_PAUSE),
            BackupProgress::Done(_) => return Ok(Reply::passed()),
            BackupProgress::Failed(error) => return Ok(failed(Cause::BackupLeft, error.message)),
        }
    }
    cluster.call(&host, &CancelBackupJob { token })?;
    Ok(failed(Cause::BackupLeft, "the target has not answered in time"))
}
