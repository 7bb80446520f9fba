//! Observes this host's guests for [`GuestWatch`], and carries out its decisions. The daemon calls for each round.
//!
//! Nothing here touches a VM's storage, so the rounds go on while that hangs.

mod checks;
mod counters;
pub(crate) mod screenshots;

use std::collections::BTreeMap;
use std::time::Duration;

use hafen_health::guest::{
    Context, Guest, GuestReport, GuestWatch, LastCheck, Observation, RunState, Storage,
};
use hafen_hypervisor::libvirt::client::liveness::{GuestEvents, Liveness};
use hafen_hypervisor::libvirt::identity::DomainIdentity;
use hafen_hypervisor::libvirt::recorded::{self, RecordedDomain};
use hafen_hypervisor::verdicts::{self, GuestVerdict, Verdicts};
use hafen_hypervisor::xen::names::base_name;
use hafen_hypervisor::xen::notes::{Note, Notes};
use hafen_hypervisor::xen::state::CopyState;
use hafen_hypervisor::xen::transfer::Transfer;
use hafen_hypervisor::xen::xl::{Domain, Xl};
use hafen_operations::guest_health::{ReadChecks, WatchGuests};
use hafen_sys::Deadline;
use hafen_vm_definition::Hypervisor;

use crate::layers::paused::PausedGuests;
use crate::methods::SessionState;
use checks::{Checks, Target};

/// The file in which the policy's state outlasts a restart of the daemon.
const STATE_FILE: &str = "watch.json";
/// The time that one round has for QEMU's answers, and that for screenshots.
const PINGS_TIME: Duration = Duration::from_millis(1_500);
const SCREENSHOTS_TIME: Duration = Duration::from_secs(6);
const XL_TIMEOUT: Duration = Duration::from_secs(8);
/// Interval at which a QEMU is asked while its process works, and while it does not.
const PING_WORKING_MS: u64 = 30_000;
const PING_IDLE_MS: u64 = 3_000;

/// The shell's state for one run of a VM.
#[derive(Default)]
struct Run {
    number: u64,
    /// For a QEMU domain: its identity, process and status.
    qemu: Option<(DomainIdentity, u32, RecordedDomain)>,
    process_work: Option<u64>,
    is_idle: bool,
    pinged_ms: u64,
    checks: Checks,
}

/// The state of the daemon's session.
#[derive(Default)]
pub(crate) struct Watcher {
    policy: Option<GuestWatch>,
    runs: BTreeMap<String, Run>,
    liveness: Liveness,
    paused: PausedGuests,
}

/// The inputs that all VMs of a round share.
struct Surroundings {
    now_ms: u64,
    /// The packets that each of the host's network interfaces has received.
    received: BTreeMap<String, u64>,
    xen: Vec<Domain>,
    events: GuestEvents,
}

type Observed = BTreeMap<String, (Observation, Context)>;

pub(crate) fn round(
    state: &mut SessionState,
    WatchGuests { vms }: WatchGuests,
) -> Result<GuestReport, String> {
    // The name shows the cost of the watch in `top`.
    let _ = rustix::thread::set_name(c"guest helper");
    crate::backup::sweep();
    let watcher = &mut state.guests;
    let has = |is_kvm: bool| vms.values().any(|(hypervisor, _)| (*hypervisor == Hypervisor::Kvm) == is_kvm);
    let around = Surroundings {
        now_ms: verdicts::monotonic_ms(),
        received: counters::received_packets(),
        xen: if has(false) { Xl { deadline: Deadline::after(XL_TIMEOUT) }.guests()? } else { Vec::new() },
        events: if watcher.runs.values().any(|run| run.qemu.is_some()) {
            watcher.liveness.begin_round()
        } else {
            GuestEvents::default()
        },
    };
    let mut policy = watcher.policy.take().or_else(|| verdicts::load(STATE_FILE)).unwrap_or_default();
    let mut observed = Observed::new();
    for (vm, (hypervisor, context)) in vms {
        observed.extend(watcher.observe(&vm, hypervisor, context, &policy, &around).map(|seen| (vm, seen)));
    }
    watcher.runs.retain(|vm, _| observed.contains_key(vm));
    let marked =
        watcher.runs.iter().filter(|(_, run)| run.qemu.as_ref().is_some_and(|(.., one)| one.is_pivoting));
    watcher.paused.round(&Vec::from_iter(marked.map(|(vm, _)| vm.as_str())), around.now_ms);
    watcher.ping(&mut observed, &policy, around.now_ms);
    policy.round(around.now_ms, hafen_system::clock::wall_seconds(), &observed);
    // The state is saved first, since a resumed VM no longer shows why it was paused.
    let saved = verdicts::save(STATE_FILE, &policy);
    watcher.act(&mut policy);
    let written = saved.and(verdicts_of(&policy, around.now_ms).write());
    let report = watcher.policy.insert(policy).report();
    written.map(|()| report).map_err(|error| format!("cannot write the verdicts on the guests: {error}"))
}

pub(crate) fn last_checks(_: ReadChecks) -> Result<BTreeMap<String, LastCheck>, String> {
    let policy: GuestWatch = verdicts::load(STATE_FILE).unwrap_or_default();
    let now_ms = verdicts::monotonic_ms();
    Ok(policy
        .guests()
        .iter()
        .filter_map(|(vm, guest)| Some((vm.clone(), guest.last_check(now_ms)?)))
        .collect())
}

fn verdicts_of(policy: &GuestWatch, observed_ms: u64) -> Verdicts {
    let guests = policy.guests().iter().map(|(vm, guest)| {
        let has_storage_trouble = guest.has_storage_trouble(observed_ms);
        (vm.clone(), GuestVerdict { run: guest.run(), trouble: guest.trouble(), has_storage_trouble })
    });
    Verdicts { observed_ms, guests: guests.collect() }
}

fn known<'a>(policy: &'a GuestWatch, vm: &str, run: u64) -> Option<&'a Guest> {
    policy.guests().get(vm).filter(|guest| guest.run() == run)
}

fn xen_state(domain: &Domain) -> RunState {
    match domain.flags {
        [.., b's', b'c', b'-'] => RunState::Crashed,
        [.., b's', b'w', b'-'] => RunState::EndedByWatchdog,
        _ if domain.is_running() => RunState::Running,
        _ => RunState::Paused,
    }
}

fn observe_xen(vm: &str, hypervisor: Hypervisor, around: &Surroundings) -> Option<(Observation, Target)> {
    let notes = Notes::of(vm);
    let name =
        if hypervisor == Hypervisor::Xl { notes.read(Note::Name)? } else { DomainIdentity::noted(vm)?.name };
    let copies = around.xen.iter().filter(|domain| base_name(&domain.name) == name);
    let domain = copies.min_by_key(|domain| CopyState::of(domain))?;
    let prefix = format!("vif{}.", domain.id);
    let taps: Vec<String> =
        around.received.keys().filter(|name| name.starts_with(&prefix)).cloned().collect();
    let seen = Observation {
        run: domain.id.into(),
        state: xen_state(domain),
        has_job: domain.name != name || Transfer::noted(&notes).is_some_and(|transfer| !transfer.has_ended()),
        disk_requests: counters::xen_disk_requests(domain),
        sent_packets: counters::sum(&around.received, &taps)
            .filter(|_| !counters::has_xen_passthrough(domain)),
        ..Observation::default()
    };
    Some((seen, Target { agent: None, taps }))
}

impl Watcher {
    fn run(&mut self, vm: &str, number: u64) -> &mut Run {
        let run = self.runs.entry(vm.to_owned()).or_default();
        if run.number != number {
            *run = Run { number, ..Run::default() };
        }
        run
    }

    /// Returns `None` if the VM does not run here. Only the copy that its agent has seen running counts.
    fn observe(
        &mut self,
        vm: &str,
        hypervisor: Hypervisor,
        mut context: Context,
        policy: &GuestWatch,
        around: &Surroundings,
    ) -> Option<(Observation, Context)> {
        let (mut seen, target) = match hypervisor {
            Hypervisor::Kvm => self.observe_qemu(vm, &mut context, policy, around)?,
            Hypervisor::LibvirtXen | Hypervisor::Xl => observe_xen(vm, hypervisor, around)?,
        };
        let guest = known(policy, vm, seen.run);
        self.run(vm, seen.run).checks.advance(&mut seen, &context, guest, target, around.now_ms);
        Some((seen, context))
    }

    fn observe_qemu(
        &mut self,
        vm: &str,
        context: &mut Context,
        policy: &GuestWatch,
        around: &Surroundings,
    ) -> Option<(Observation, Target)> {
        let identity = DomainIdentity::noted(vm)?;
        let (pid, number) = recorded::run_of(&identity)?;
        let (guest, run) = (known(policy, vm, number), self.run(vm, number));
        let domain = RecordedDomain::read(&identity, run.qemu.as_ref().map(|(.., domain)| domain))?;
        if domain.has_network_disk && context.storage == Storage::Good {
            context.storage = Storage::Unknown;
        }
        let process_work = counters::process_work(pid, domain.has_hidden_io);
        run.is_idle = std::mem::replace(&mut run.process_work, process_work) == process_work;
        let seen = Observation {
            run: number,
            state: domain.state,
            has_job: domain.has_job || guest.is_none() && counters::has_migrated_here(pid),
            has_agent: domain.has_agent,
            has_rebooted: around.events.rebooted.contains(&identity.name),
            begins_dump: around.events.dumping.contains(&identity.name),
            is_blocked: guest.is_some_and(Guest::is_in_doubt) && counters::is_blocked(pid),
            process_work,
            sent_packets: counters::sum(&around.received, &domain.taps).filter(|_| !domain.has_hidden_io),
            ..Observation::default()
        };
        let target = Target { agent: domain.has_agent.then(|| identity.clone()), taps: domain.taps.clone() };
        run.qemu = Some((identity, pid, domain));
        Some((seen, target))
    }

    /// Asks the QEMUs that are due: first those that are in doubt, then those that were asked longest ago.
    fn ping(&mut self, observed: &mut Observed, policy: &GuestWatch, now_ms: u64) {
        let mut due = Vec::new();
        for ((vm, run), (seen, context)) in self.runs.iter_mut().zip(observed.values_mut()) {
            let Some((identity, ..)) = &run.qemu else { continue };
            let is_urgent = seen.state == RunState::PausedByWatchdog
                || self.liveness.is_stalled(identity)
                || known(policy, vm, seen.run).is_some_and(Guest::is_in_doubt);
            let interval_ms = if run.is_idle { PING_IDLE_MS } else { PING_WORKING_MS };
            // While the storage hangs, a new call would only occupy a worker of libvirtd.
            let may_ask = matches!(seen.state, RunState::Running | RunState::PausedByWatchdog)
                && !seen.has_job
                && (context.storage != Storage::Trouble || self.liveness.is_stalled(identity));
            if may_ask && (is_urgent || now_ms.saturating_sub(run.pinged_ms) >= interval_ms) {
                due.push((!is_urgent, run, seen));
            }
        }
        due.sort_by_key(|(is_routine, run, _)| (*is_routine, run.pinged_ms));
        let deadline = Deadline::after(PINGS_TIME);
        for (_, run, seen) in due.into_iter().take_while(|_| !deadline.has_passed()) {
            let Some((identity, pid, domain)) = &run.qemu else { continue };
            (seen.qemu, seen.disk_requests) = self.liveness.ping(identity);
            // The answer itself is work of the process.
            (run.pinged_ms, run.process_work) = (now_ms, counters::process_work(*pid, domain.has_hidden_io));
        }
    }

    fn act(&mut self, policy: &mut GuestWatch) {
        let deadline = Deadline::after(SCREENSHOTS_TIME);
        for (vm, guest) in policy.guests_mut() {
            let Some((identity, _, domain)) = self.runs.get(vm).and_then(|run| run.qemu.as_ref()) else {
                continue;
            };
            if guest.should_resume() {
                self.liveness.resume_after_watchdog(identity);
            }
            guest.take_screenshot(|| domain.has_screen && screenshots::take(vm, identity, deadline));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn xen_reports_a_crash_and_its_watchdog_in_the_flags() {
        let state = |flags: &str| {
            let list = format!(
                "Name ID Mem VCPUs State Time(s)\nDomain-0 0 512 2 r----- 9.0\nweb 1 256 1 {flags} 12.5\n"
            );
            xen_state(&Domain::table(&list).expect("a list")[1])
        };
        assert_eq!(
            ["-b----", "---sc-", "---sw-"].map(state),
            [RunState::Running, RunState::Crashed, RunState::EndedByWatchdog]
        );
        for flags in ["--p---", "---sr-", "---ss-", "---s--", "--pscd"] {
            assert_eq!(state(flags), RunState::Paused, "{flags}");
        }
    }
}
