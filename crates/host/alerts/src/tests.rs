//! Tests three notifiers in a simulated cluster, second by second.

use std::collections::{BTreeMap, BTreeSet};

use hafen_api::{Absence, HostReport, LinkReport, ProtectionGap, ResourceReport, StatusReport};
use hafen_cib::Cib;
use hafen_operations::{ClusterSnapshot, Condition};
use hafen_protocol::Now;

use super::*;
use crate::causes::START_GRACE_MS;
use crate::outbox::{AGE_MAXIMUM_MS, QUEUE_MAXIMUM};
use crate::tracker::QUIET_MS;

const HOSTS: [&str; 3] = ["a", "b", "c"];
const NOTHING: [&str; 0] = [];

#[derive(Default)]
struct World {
    now_ms: u64,
    snapshot: ClusterSnapshot,
    notifiers: BTreeMap<String, Notifier>,
    disks: BTreeMap<String, Saved>,
    published: BTreeMap<String, String>,
    is_receiver_down: bool,
    attempts: usize,
    events: Vec<String>,
    bodies: String,
}

impl World {
    /// `a` is the coordinator, and all VMs run on `b`.
    fn new(vms: usize) -> Self {
        let primitive =
            |number| format!(r#"<primitive id="vm{number}" class="ocf" provider="hafen" type="qemu"/>"#);
        let resources: String = (0..vms).map(primitive).collect();
        let cib = Cib::parse(&format!(
            "<cib><configuration><resources>{resources}</resources></configuration></cib>"
        ));
        let hosts = HOSTS.map(|name| HostReport { name: name.into(), ..HostReport::default() }).into();
        let status = StatusReport {
            cluster: "x".into(),
            coordinator: Some("a".into()),
            quorate: true,
            hosts,
            ..Default::default()
        };
        let mut world = Self {
            snapshot: ClusterSnapshot::of(status, &cib.expect("a CIB"), Vec::new(), 0),
            ..Self::default()
        };
        world.place(Some("b"));
        HOSTS.into_iter().for_each(|host| world.boot(host));
        world
    }

    fn now(&self) -> Now {
        Now { monotonic_ms: self.now_ms, wall_ms: self.now_ms }
    }

    fn place(&mut self, host: Option<&str>) {
        for resource in &mut self.snapshot.resources {
            resource.hosts = host.into_iter().map(str::to_owned).collect();
        }
        self.snapshot.conditions.fill(if host.is_some() { Condition::Good } else { Condition::Wrong });
    }

    fn set(&mut self, name: &str, state: &str, reason: &str) {
        let host = self.snapshot.status.hosts.iter_mut().find(|host| host.name == name).expect("a host");
        (host.state, host.reason) = (state.into(), reason.into());
        host.absence = match reason {
            "it left in good order" => Some(Absence::ShutDown),
            "not seen since the cluster started" => Some(Absence::Unseen),
            _ => None,
        };
    }

    fn boot(&mut self, host: &str) {
        let mut notifier = Notifier::new(host, self.disks.get(host).cloned().unwrap_or_default());
        notifier.handle(self.now(), Input::Targets(BTreeSet::from(["t".to_owned()])));
        self.notifiers.insert(host.into(), notifier);
        self.set(host, "online", "");
    }

    fn feed(&mut self, input: &Input) {
        let now = self.now();
        self.notifiers.values_mut().for_each(|notifier| notifier.handle(now, input.clone()));
    }

    fn stop(&mut self, host: &str, state: &str, reason: &str) {
        self.notifiers.remove(host);
        self.published.remove(host);
        self.set(host, state, reason);
        self.snapshot.status.coordinator = self.notifiers.keys().next().cloned();
    }

    fn kill(&mut self, host: &str) {
        self.stop(host, "unclean", "lost from the view");
        let ran = self.snapshot.lost_with(host).map(|one| one.id.clone()).collect();
        self.feed(&Input::Signal(FailureSignal::HostLost { host: host.into(), ran, fenced_before: None }));
    }

    fn crash(&mut self, number: usize) {
        self.feed(&Input::Signal(FailureSignal::ResourceFailed {
            resource: format!("vm{number}"),
            host: "b".into(),
        }));
    }

    /// Advances the time, and returns the subjects that arrive, without the cluster's name.
    fn pass(&mut self, seconds: u64) -> Vec<String> {
        let mut subjects = Vec::new();
        self.feed(&Input::Published(self.published.clone()));
        for _ in 0..seconds {
            self.now_ms += 1000;
            HOSTS.into_iter().for_each(|host| self.step(host, &mut subjects));
        }
        subjects
    }

    fn step(&mut self, host: &str, subjects: &mut Vec<String>) {
        let (now, before) = (self.now(), self.published.clone());
        let Some(notifier) = self.notifiers.get_mut(host) else { return };
        let status = &mut self.snapshot.status;
        status.host = host.into();
        let (coordinator, settled) =
            (status.coordinator.as_deref() == Some(host), status.waiting_for.is_none());
        notifier.handle(now, Input::Role(SenderRole { quorate: status.quorate, coordinator, settled }));
        for output in notifier.step(now, notifier.wants_snapshot(now).then_some(&self.snapshot)) {
            match output {
                Output::Save(saved) => _ = self.disks.insert(host.into(), *saved),
                Output::Publish(Some(value)) => _ = self.published.insert(host.into(), value),
                Output::Publish(None) => _ = self.published.remove(host),
                Output::Event { kind, .. } => self.events.push(kind.to_string()),
                Output::Deliver { scope, target, .. } if self.is_receiver_down => {
                    self.attempts += 1;
                    notifier.handle(now, Input::Delivered(scope, target, Err("down".into())));
                }
                Output::Deliver { scope, target, message } => {
                    subjects.push(message.subject.replace("[x] ", ""));
                    self.bodies += &message.body;
                    notifier.handle(now, Input::Delivered(scope, target, Ok(())));
                }
            }
        }
        if before != self.published {
            self.feed(&Input::Published(self.published.clone()));
        }
    }
}

#[test]
fn a_lost_host_with_ten_vms_is_one_message_and_one_when_it_is_back() {
    let mut world = World::new(10);
    world.kill("b");
    world.snapshot.status.waiting_for = Some("fencing".into());
    assert_eq!(world.pass(10), NOTHING);
    world.set("b", "offline", "fenced");
    world.place(None);
    assert_eq!(world.pass(40), NOTHING);
    world.place(Some("c"));
    world.snapshot.status.waiting_for = None;
    assert_eq!(world.pass(600), ["WARNING: b is lost; 10 resources restarted"]);
    assert!(world.bodies.contains("vm9 on c") && world.bodies.contains("Next step"), "{}", world.bodies);
    world.boot("b");
    assert_eq!(world.pass(600), ["RESOLVED: b is back"]);
}

#[test]
fn lost_storage_is_reported_within_ten_seconds_although_the_cluster_is_busy() {
    use hafen_api::health::{Response, StorageFault, StorageState};

    let mut world = World::new(1);
    world.snapshot.status.waiting_for = Some("a migration".into());
    assert_eq!(world.pass(61), NOTHING);
    let fault = |host: &str, vms: Vec<String>| StorageFault {
        host: host.into(),
        storage: "san".into(),
        state: StorageState::Gone,
        vms,
        response: Response::Common,
        ..StorageFault::default()
    };
    world.snapshot.status.health.storage_faults =
        vec![fault("a", Vec::new()), fault("b", vec!["vm0".into()])];
    world.feed(&Input::HealthChanged);
    assert_eq!(world.pass(8), ["CRITICAL: b cannot read the pool san (and 1 more)"]);
    assert!(world.bodies.contains("Affected: vm0"), "{}", world.bodies);
    assert_eq!(world.pass(600), NOTHING);
    world.snapshot.status.health.storage_faults.pop();
    assert_eq!(world.pass(600), ["RESOLVED: b no longer reports lost storage"]);
}

#[test]
fn the_next_sender_delivers_what_waits_and_repeats_nothing() {
    let mut world = World::new(3);
    world.crash(0);
    assert_eq!(world.pass(20), ["RECOVERED: vm0 failed on b and now runs on b"]);
    world.is_receiver_down = true;
    world.crash(1);
    world.pass(20);
    world.crash(2);
    world.kill("a");
    world.is_receiver_down = false;
    assert_eq!(
        world.pass(60),
        ["RECOVERED: vm1 failed on b and now runs on b", "WARNING: a is lost (and 1 more)"]
    );
    assert!(world.bodies.contains("vm2 failed"));
}

#[test]
fn a_sender_with_an_old_disk_learns_from_the_others() {
    let mut world = World::new(0);
    world.kill("c");
    assert_eq!(world.pass(20).len(), 1);
    world.published.clear();
    world.disks.remove("a");
    world.boot("a");
    world.boot("b");
    assert_eq!(world.pass(600), NOTHING);
    world.boot("c");
    assert_eq!(world.pass(60), ["RESOLVED: c is back"]);
    assert_eq!(world.published.len(), 1, "outdated copies are withdrawn");
}

#[test]
fn a_host_that_is_back_at_once_is_reported() {
    let mut world = World::new(0);
    world.kill("c");
    world.boot("c");
    assert_eq!(world.pass(600), ["RECOVERED: c was lost and is back"]);
}

#[test]
fn a_cause_that_becomes_critical_is_reported_once_more() {
    let mut world = World::new(0);
    world.kill("c");
    world.snapshot.status.waiting_for = Some("fencing".into());
    assert_eq!(world.pass(100), ["WARNING: c is lost"]);
    let gap = ProtectionGap { host: Some("c".into()), fix: "Repair it".into(), ..Default::default() };
    world.snapshot.status.protection.push(gap);
    assert_eq!(world.pass(600), ["CRITICAL: c is lost and cannot be fenced"]);
    assert!(world.bodies.contains("Next step: Repair it"));
}

#[test]
fn standby_and_shutdown_are_not_reported() {
    let mut world = World::new(2);
    HOSTS.into_iter().for_each(|host| world.set(host, "standby", ""));
    world.place(None);
    assert_eq!(world.pass(600), NOTHING);
    world.set("a", "online", "");
    world.stop("b", "offline", "it left in good order");
    assert_eq!(world.pass(600), NOTHING);
    world.stop("c", "offline", "it left in good order");
    world.snapshot.status.quorate = false;
    assert_eq!(world.pass(600), NOTHING);
    assert!(world.published.is_empty() && world.disks.is_empty());
}

#[test]
fn a_host_in_standby_hides_only_a_stopped_fence_device() {
    let mut world = World::new(2);
    world.snapshot.resources[0].agent = "stonith:fence_ipmilan".to_owned();
    world.set("c", "standby", "");
    assert_eq!(world.pass(600), NOTHING);
    world.place(None);
    assert_eq!(world.pass(600), ["CRITICAL: vm1 cannot run on any host"]);
}

#[test]
fn an_open_failure_does_not_hide_another_stopped_vm() {
    let mut world = World::new(2);
    world.place(None);
    world.crash(0);
    assert_eq!(
        world.pass(600),
        ["CRITICAL: vm0 failed on b and is not recovered", "CRITICAL: vm1 cannot run on any host"]
    );
}

#[test]
fn a_start_is_reported_only_if_quorum_does_not_come() {
    let mut world = World::new(0);
    world.stop("c", "offline", "not seen since the cluster started");
    world.snapshot.status.quorate = false;
    assert_eq!(world.pass(START_GRACE_MS / 1000), NOTHING);
    assert_eq!(world.pass(60), ["CRITICAL: a has no quorum"]);
}

#[test]
fn one_host_reports_the_loss_of_quorum_and_its_end_even_after_a_reboot() {
    let mut world = World::new(0);
    world.pass(10);
    world.kill("c");
    world.snapshot.status.quorate = false;
    assert_eq!(world.pass(20), ["CRITICAL: a has no quorum"]);
    world.boot("a");
    world.snapshot.status.coordinator = Some("b".into());
    assert_eq!(world.pass(60), NOTHING);
    world.boot("c");
    world.snapshot.status.quorate = true;
    assert_eq!(world.pass(600), ["RESOLVED: a has quorum again"]);
}

#[test]
fn states_that_last_are_reported() {
    let mut world = World::new(5);
    world.place(None);
    assert_eq!(world.pass(20), NOTHING);
    assert_eq!(world.pass(60), ["CRITICAL: vm0 cannot run on any host (and 4 more)"]);
    world.place(Some("c"));
    assert_eq!(world.pass(60), ["RESOLVED: vm0 runs on c (and 4 more)"]);
    world.snapshot.status.hosts[1].links.push(LinkReport { link: 1, ..Default::default() });
    assert_eq!(world.pass(60), ["WARNING: b is degraded: link 1 is down"]);
}

#[test]
fn a_danger_on_a_host_and_a_vm_that_waits_for_space_are_reported_until_they_end() {
    let mut world = World::new(1);
    world.snapshot.status.hosts[1]
        .attributes
        .insert(hafen_operations::HOST_DANGERS.into(), "Pacemaker runs".into());
    assert_eq!(world.pass(60), ["WARNING: b is degraded: Pacemaker runs"]);
    world.snapshot.status.hosts[1].attributes.clear();
    assert_eq!(world.pass(600), ["RESOLVED: b is healthy again"]);

    let paused = Some(hafen_vm_config::PauseReason::IoError);
    world.snapshot.status.resources.push(ResourceReport {
        id: "vm0".into(),
        hosts: vec!["b".into()],
        paused,
        ..Default::default()
    });
    let subjects = world.pass(60);
    assert!(
        matches!(&subjects[..], [one] if one.starts_with("CRITICAL: vm0 is paused on b")),
        "{subjects:?}"
    );
    world.snapshot.status.resources.clear();
    assert_eq!(world.pass(600), ["RESOLVED: vm0 is no longer paused"]);
}

#[test]
fn flapping_is_limited_and_does_not_hide_an_outage() {
    let mut world = World::new(1);
    let mut subjects = Vec::new();
    for _ in 0..50 {
        world.crash(0);
        subjects.extend(world.pass(60));
    }
    assert!(subjects.len() == 3 && subjects[2].ends_with("(flapping)"), "{subjects:?}");
    world.place(None);
    assert_eq!(world.pass(100), ["CRITICAL: vm0 failed and is not recovered"]);
    world.place(Some("c"));
    assert_eq!(world.pass(QUIET_MS / 1000 + 60), ["RESOLVED: vm0 runs on c"]);
    world.crash(0);
    assert_eq!(world.pass(60), ["RECOVERED: vm0 failed on b and now runs on c"]);
}

#[test]
fn queue_and_retries_are_bounded() {
    let mut world = World::new(0);
    world.is_receiver_down = true;
    for number in 0..QUEUE_MAXIMUM + 2 {
        world.crash(number);
        world.pass(10);
    }
    let ledger = AlertLedger::parse(&world.published["a"]).expect("a ledger");
    assert_eq!((ledger.waiting("t"), ledger.errors["t"].as_str()), (QUEUE_MAXIMUM, "down"));
    assert_eq!(world.events, ["alert-failed", "alert-dropped", "alert-dropped"]);
    assert!(world.attempts < 10, "{}", world.attempts);
    world.now_ms += AGE_MAXIMUM_MS;
    world.is_receiver_down = false;
    assert_eq!(world.pass(600), NOTHING);
}

#[test]
fn a_thousand_failures_are_one_message_and_fit_into_the_attribute() {
    let mut world = World::new(0);
    world.published.insert("c".into(), "{garbage".into());
    (0..1000).for_each(|number| world.crash(number));
    assert_eq!(world.pass(10).len(), 1);
    assert!(world.published["a"].len() < 64_000 && world.bodies.contains("shortened"));
    world.feed(&Input::Targets(BTreeSet::new()));
    world.pass(1);
    assert!(!world.published.contains_key("a"), "nothing is left without targets");
}

#[test]
fn a_fence_device_without_a_host_does_not_make_a_failover_critical() {
    let mut world = World::new(1);
    world.snapshot.resources[0].agent = "stonith:fence_ipmilan".to_owned();
    world.pass(10);
    world.kill("b");
    world.place(None);
    world.set("b", "offline", "it was fenced");
    assert_eq!(world.pass(90), ["WARNING: b is lost"]);
}

#[test]
fn a_lease_disk_that_stays_silent_is_reported_once() {
    use hafen_api::lease::{DiskState, HostLease, LeaseState, LeaseStatus, Stage};

    let mut world = World::new(1);
    let set = |world: &mut World, disk| {
        let own = HostLease { state: LeaseState::Held, network: true, disk, ..HostLease::default() };
        let hosts = [("b".to_owned(), Some(own))].into();
        world.snapshot.status.lease = Some(LeaseStatus {
            disk: "/dev/l".into(),
            stage: Stage::Active,
            hosts,
            ..LeaseStatus::default()
        });
    };
    set(&mut world, DiskState::Stalled);
    assert_eq!(world.pass(20), NOTHING);
    assert_eq!(world.pass(600), ["WARNING: on b, the lease disk /dev/l fails"]);
    set(&mut world, DiskState::Working);
    assert_eq!(world.pass(600), ["RESOLVED: the problem with the lease (disk) is over"]);
}
