//! Sequences of events as hosts log them. No event has a text, so that nothing can depend on one.

mod activity;
mod incidents;
mod storage;
mod unseen_ends;

use hafen_api::{Event, EventResult, HostReport, ResourceReport, ResourceState};

use super::*;

const START_MS: u64 = 1_800_000_000_000;

fn at(second: u64) -> u64 {
    START_MS + second * 1000
}

struct World {
    logs: BTreeMap<String, Vec<Event>>,
    facts: Facts,
}

fn of_host(kind: EventKind, host: &str) -> Event {
    Event { kind, subject: host.into(), about_host: Some(host.into()), ..Event::default() }
}

fn lost(host: &str) -> Event {
    of_host(EventKind::HostLost, host)
}

fn joined(host: &str) -> Event {
    of_host(EventKind::Joined, host)
}

fn quorum() -> Event {
    Event { kind: EventKind::Quorum, ..Event::default() }
}

fn fence_start(host: &str) -> Event {
    Event { operation: Some("reboot".into()), ..of_host(EventKind::FenceStart, host) }
}

fn fenced(host: &str) -> Event {
    Event {
        kind: EventKind::FenceResult,
        result: Some(EventResult::Ok),
        took_ms: Some(900),
        ..fence_start(host)
    }
}

fn fence_failed(host: &str) -> Event {
    let (result, reason) = (Some(EventResult::Failed), Some("no answer from the socket".into()));
    Event { kind: EventKind::FenceFailed, result, reason, ..fenced(host) }
}

fn confirmed(host: &str) -> Event {
    Event { took_ms: None, operation: Some("off".into()), ..fenced(host) }
}

fn done(operation: &str, vm: &str, host: &str) -> Event {
    Event {
        subject: vm.into(),
        resource: Some(vm.into()),
        operation: Some(operation.into()),
        result: Some(EventResult::Ok),
        rc: Some(0),
        took_ms: Some(1000),
        ..of_host(EventKind::Result, host)
    }
}

fn failed(operation: &str, vm: &str, host: &str, rc: i32) -> Event {
    Event { result: Some(EventResult::Failed), rc: Some(rc), ..done(operation, vm, host) }
}

fn crashed(vm: &str, host: &str) -> Event {
    Event { interval_ms: Some(10_000), ..failed("monitor", vm, host, 7) }
}

fn changed(version: &str) -> Event {
    Event {
        kind: EventKind::Change,
        version: Some(version.into()),
        cause: "demo: console".into(),
        ..Event::default()
    }
}

impl World {
    /// A cluster whose VMs have started at second 0.
    fn new(hosts: u32, vms: &[(&str, &str)]) -> Self {
        let names: Vec<String> = (1..=hosts).map(|number| format!("host{number}")).collect();
        let host = |name: &String| HostReport {
            name: name.clone(),
            state: NodeState::Online,
            ..HostReport::default()
        };
        let status = StatusReport {
            host: "host1".into(),
            quorate: true,
            hosts: names.iter().map(host).collect(),
            ..StatusReport::default()
        };
        let logs = names.into_iter().map(|name| (name, Vec::new())).collect();
        let mut world = Self { logs, facts: Facts { now_ms: at(1000), status, ..Facts::default() } };
        for (vm, host) in vms {
            world.all(0, done("start", vm, host));
            world.vm_is(vm, ResourceState::Running, &[*host]);
        }
        world
    }

    /// Logs an event on the hosts whose numbers are the digits of `hosts`. Each host's clock is a little different.
    fn log(&mut self, hosts: &str, second: u64, event: Event) {
        for digit in hosts.chars().filter_map(|digit| digit.to_digit(10)) {
            let host = format!("host{digit}");
            let Some(log) = self.logs.get_mut(&host) else { continue };
            let (number, wall_ms) =
                (log.last().map_or(1, |last| last.number + 1), at(second) + u64::from(digit - 1));
            log.push(Event { number, wall_ms, host, ..event.clone() });
        }
    }

    fn all(&mut self, second: u64, event: Event) {
        self.log("12345", second, event);
    }

    fn rejoins(&mut self, host: &str, donor: &str, second: u64) {
        self.log(host, second, of_host(EventKind::Copied, donor));
        self.all(second, joined(host));
    }

    fn vm_is(&mut self, vm: &str, state: ResourceState, hosts: &[&str]) {
        let hosts = hosts.iter().map(|&host| host.to_owned()).collect();
        self.facts.status.resources.retain(|one| one.id != vm);
        let report = ResourceReport {
            id: vm.into(),
            virtual_machine: true,
            state,
            hosts,
            ..ResourceReport::default()
        };
        self.facts.status.resources.push(report);
    }

    fn host_is(&mut self, host: &str, state: NodeState) {
        self.facts.status.hosts.iter_mut().find(|one| one.name == host).expect("a host").state = state;
    }

    /// The timeline from the logs of the hosts whose numbers are the digits of `hosts`.
    fn seen_with(&self, hosts: &str) -> Timeline {
        let read = self.logs.iter().filter(|(name, _)| hosts.contains(&name[4..]));
        let logs: Vec<(&str, HostLog)> =
            read.map(|(name, events)| (name.as_str(), HostLog::of(events.clone()))).collect();
        Timeline::of(&logs.iter().map(|(name, log)| (*name, log)).collect(), &self.facts)
    }

    fn timeline(&self) -> Timeline {
        self.seen_with("12345")
    }

    /// The only incident.
    fn incident(&self) -> Incident {
        let mut incidents = self.timeline().incidents;
        assert_eq!(incidents.len(), 1, "{incidents:#?}");
        incidents.remove(0)
    }
}

#[test]
fn a_log_goes_on_after_its_last_event_and_starts_over_if_the_numbers_were_reused() {
    let event = |number, wall_ms| Event { number, wall_ms, ..joined("host2") };
    let mut log = HostLog::default();
    let mut update = |all: Vec<Event>| {
        let mut reads = Vec::new();
        let read = |after: Option<u64>| {
            reads.push(after);
            Ok::<Vec<Event>, ()>(all.iter().filter(|one| Some(one.number) > after).cloned().collect())
        };
        log.update(read).expect("read");
        (reads, log.events().map(|one| one.wall_ms).collect::<Vec<_>>())
    };
    assert_eq!(update(vec![event(1, 10), event(2, 20)]), (vec![None], vec![10, 20]));
    assert_eq!(update(vec![event(2, 20), event(3, 30)]), (vec![Some(1)], vec![10, 20, 30]));
    assert_eq!(update(vec![event(2, 20), event(3, 99)]), (vec![Some(2), None], vec![20, 99]));
}

#[test]
fn few_logs_are_read_of_many_hosts_and_none_of_a_lost_one() {
    let mut world = World::new(32, &[]);
    world.facts.status.coordinator = Some("host7".into());
    world.host_is("host10", NodeState::Unclean);
    let own = HostLog::of(vec![lost("host9"), lost("host10")]);
    let expected = ["host11", "host12", "host13", "host7", "host9", "host14", "host15"];
    assert_eq!(world.facts.hosts_to_read(&own), expected);
}

#[test]
fn durations_have_at_most_two_units() {
    let spans = [0, 40, 840, 999, 59_600, 125_000, 7_260_000, 90_000_000].map(span);
    assert_eq!(spans, ["0 s", "0.1 s", "0.8 s", "1 s", "1 min", "2 min 5 s", "2 h 1 min", "1 d 1 h"]);
}
