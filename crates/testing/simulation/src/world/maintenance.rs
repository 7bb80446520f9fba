//! Actions of an administrator: maintenance mode, in which hosts are stopped while their resources keep running, cleanups, and
//! clock steps.

use hafen_api::{Edit, FailuresOf, Request};
use hafen_node::Input;
use hafen_protocol::{HostId, MemberId};

use super::{ScheduledEvent, World, requests};
use crate::configuration::uname;
use crate::fault::FaultKind;
use crate::host::Host;
use crate::rng::{SeededRng, bounds};

/// Interval at which the request to end maintenance mode is repeated until it takes effect.
const ASK_EVERY_MS: u64 = 5_000;
/// The largest step of a clock, in milliseconds.
const CLOCK_STEP_MS: u64 = 3_600_000;
const MODE: &str = "maintenance-mode";

impl World {
    /// Refreshes or cleans up a few resources on one host or on all, or refreshes all resources of one host.
    pub(super) fn refresh(&mut self, victim: HostId, rng: &mut SeededRng) {
        let Some(member) = self.hosts.get(&victim).and_then(Host::member) else { return };
        let record = self.hosts.get(&victim).and_then(|host| host.node()?.replica().hosts.get(&victim));
        let cleanups: Vec<_> = match record.filter(|_| rng.chance(300)) {
            Some(record) => {
                record.status.resources.keys().map(|id| (id.clone(), Some(uname(victim.0)), None)).collect()
            }
            None => (0..rng.within(bounds(1, 3)))
                .map(|_| {
                    let resource = self.options.configuration.cleaned_up(rng);
                    (
                        resource,
                        rng.chance(500).then(|| uname(victim.0)),
                        rng.chance(250).then_some(FailuresOf::All),
                    )
                })
                .collect(),
        };
        for (resource, host, failures) in cleanups {
            let text = format!("{resource} is cleaned up on {}", host.as_deref().unwrap_or("all hosts"));
            self.note(Some(victim), &text);
            self.narrate_about(&resource, text);
            let request = requests::CLEANUPS + self.agenda_counter;
            self.agenda_counter += 1;
            self.feed(member, Input::Client { request, body: Request::Cleanup { resource, host, failures } });
        }
    }

    /// Sets a host's wall clock to a random offset from the true time.
    pub(super) fn step_clock(&mut self, victim: HostId, rng: &mut SeededRng) {
        let Some(host) = self.hosts.get_mut(&victim) else { return };
        host.ahead_ms = rng.within(bounds(0, 2 * CLOCK_STEP_MS)).cast_signed() - CLOCK_STEP_MS.cast_signed();
        let text =
            format!("the clock of host{victim} is set to {:+} s from the true time", host.ahead_ms / 1_000);
        self.note(Some(victim), &text);
        self.narrate(text);
    }

    /// Enables maintenance mode, and stops a host a little later. Its daemon may return before or after the mode ends.
    pub(super) fn begin_maintenance(&mut self, victim: HostId, rng: &mut SeededRng) {
        let Some(member) = self.hosts.get(&victim).and_then(Host::member) else { return };
        self.ask_for_mode(member, Some("true"));
        let back_after_ms = rng.within(bounds(2_000, 300_000));
        let stops_in_ms = rng.within(bounds(1_000, 10_000));
        self.after_ms(stops_in_ms, ScheduledEvent::StoppedInMaintenance(victim, back_after_ms));
    }

    /// Disables maintenance mode, and retries until it is off. Hung daemons are restarted, as the status advises: no host is
    /// fenced in maintenance mode, and a lone host may not be allowed to change the configuration.
    pub(super) fn end_maintenance(&mut self) {
        let another = self.active.keys().any(|&index| self.fault(index).kind == FaultKind::Maintenance);
        // A hung daemon's configuration may be stale, so it counts only if no daemon responds.
        let nobody_answers = self.hosts.values().all(|host| host.node().is_none() || host.hangs());
        let is_on = |host: &&Host| {
            host.node().is_some_and(Self::is_in_maintenance) && (nobody_answers || !host.hangs())
        };
        if another || !self.hosts.values().any(|host| is_on(&host)) {
            return;
        }
        let hang = self.hosts.values().filter(|host| host.hangs()).map(|host| (host.id, host.boot));
        for (id, boot) in hang.collect::<Vec<_>>() {
            self.daemon_dies(id);
            self.after_ms(1_000, ScheduledEvent::DaemonStarts(id, boot));
        }
        if let Some(member) = self.hosts.values().filter(is_on).filter_map(Host::member).next_back() {
            self.ask_for_mode(member, None);
        }
        self.after_ms(ASK_EVERY_MS, ScheduledEvent::MaintenanceEnds);
    }

    /// Whether maintenance mode is set in a node's configuration.
    pub(super) fn is_in_maintenance(node: &hafen_node::Node) -> bool {
        node.replica().cib().property_boolean(MODE)
    }

    fn ask_for_mode(&mut self, member: MemberId, value: Option<&str>) {
        let edits = vec![Edit::Property { name: MODE.to_owned(), value: value.map(str::to_owned) }];
        let origin = "the administrator".to_owned();
        let body = Request::Change { edits, without_quorum: false, origin, written: None };
        self.feed(member, Input::Client { request: requests::MODE, body });
    }
}
