//! A soak: random daily work and random faults on three hosts with writing guests.
//!
//! After each round, all guests must run once and have all their writes. Only what the fault has hit may have restarted. One host is
//! never reset and keeps its daemon, so that a leak shows. `HAFEN_SOAK_MINUTES` and `HAFEN_SOAK_SEED` choose another run.

mod faults;
mod usage;
mod work;

use std::collections::BTreeMap;
use std::fs;
use std::time::{Duration, Instant};

use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rand_pcg::Pcg64Mcg;
use serde_json::Value;

use self::faults::Fault;
use self::usage::Usage;
use self::work::Work;
use super::writer::{HOSTS, Writer};
use crate::fixture::until;

const VMS: [&str; 3] = ["vm1", "vm2", "vm3"];
/// The host whose usage is measured.
const STEADY_HOST: &str = "host3";
const POOL_MIB: u64 = 1024;
/// The longest time from the start of a command to its fault.
const FAULT_DELAY_MAXIMUM_MS: u64 = 4000;
/// The size at which virtlogd rotates a log by default. A guest writes that much in about 80 minutes.
const VIRTLOGD_DEFAULT_BYTES: usize = 2 << 20;
/// Idle time after each round, in which monitors run.
const PAUSE: Duration = Duration::from_secs(8);

/// The facts that only a round's work or fault may change.
struct State {
    /// The process ID of each host's init, which changes with each boot.
    inits: [u32; 3],
    hosts: [&'static str; 3],
    boots: [usize; 3],
}

impl State {
    fn of(writer: &Writer) -> Self {
        Self {
            inits: HOSTS.map(|host| writer.lab.power().init_of(host).expect("it is on")),
            hosts: VMS.map(|vm| writer.host_of_qemu(vm)),
            boots: VMS.map(|vm| writer.boots_of(vm)),
        }
    }
}

#[derive(Debug)]
struct Round {
    work: Work,
    vm: &'static str,
    /// The host that the work empties, or to which it moves the VM.
    target: &'static str,
    /// The host on which the command runs.
    terminal: &'static str,
    fault: Option<(Fault, &'static str)>,
    fault_delay: Duration,
}

impl Round {
    fn draw(dice: &mut Pcg64Mcg, state: &State) -> Self {
        let (at, fault) = (dice.random_range(0..VMS.len()), *Fault::ALL.choose(dice).expect("a fault"));
        let mut host_but = |other: &str| {
            *HOSTS.into_iter().filter(|host| *host != other).collect::<Vec<_>>().choose(dice).expect("a host")
        };
        let (target, terminal) = (host_but(state.hosts[at]), host_but(""));
        let victim = host_but(if fault.restarts_hafen() { STEADY_HOST } else { "" });
        Self {
            work: *Work::ALL.choose(dice).expect("work"),
            vm: VMS[at],
            target,
            terminal,
            fault: dice.random_bool(0.5).then_some((fault, victim)),
            fault_delay: Duration::from_millis(dice.random_range(0..FAULT_DELAY_MAXIMUM_MS)),
        }
    }

    /// Returns whether the work has succeeded.
    fn play(&self, writer: &Writer) -> bool {
        let command = self.work.start(writer, self);
        // A host cannot go off until its killed processes are reaped.
        let command = std::thread::spawn(|| command.wait_with_output());
        if let Some((fault, victim)) = self.fault {
            std::thread::sleep(self.fault_delay);
            fault.inject(writer, victim);
        }
        let output = command.join().expect("no panic").expect("the command ends");
        let text = String::from_utf8_lossy(&output.stdout);
        if !output.status.success() {
            println!("    {}: {}", output.status, text.trim().replace('\n', "\n    "));
        }
        assert!(output.status.success() || self.fault.is_some_and(|(fault, _)| fault.may_fail_work()));
        output.status.success()
    }

    fn may_restart(&self, before: &State, at: usize) -> bool {
        let is_moved = match self.work {
            Work::Migrate => VMS[at] == self.vm,
            Work::Drain => before.hosts[at] == self.target,
            _ => false,
        };
        let is_hit = |(fault, victim): (Fault, &str)| {
            let may_have_arrived = is_moved && (self.work == Work::Drain || self.target == victim);
            fault.ends_vms() && (before.hosts[at] == victim || may_have_arrived)
        };
        self.work == Work::Restart && VMS[at] == self.vm || self.fault.is_some_and(is_hit)
    }

    fn judge(&self, writer: &Writer, before: &State) -> State {
        VMS.iter().for_each(|vm| writer.check_vm(vm));
        let after = State::of(writer);
        for (at, host) in HOSTS.into_iter().enumerate() {
            let is_hit =
                self.fault.is_some_and(|(fault, victim)| victim == host && fault.may_cost_the_host());
            assert!(is_hit || before.inits[at] == after.inits[at], "the healthy {host} was reset");
        }
        for (at, vm) in VMS.into_iter().enumerate() {
            let has_restarted = before.boots[at] != after.boots[at];
            assert!(!has_restarted || self.may_restart(before, at), "the healthy {vm} was restarted");
        }
        after
    }
}

/// Waits until the cluster has recovered by itself, and its tasks have ended.
fn await_calm(writer: &Writer) {
    writer.await_hosts();
    until("all tasks have ended", || {
        let tasks: Vec<Value> = serde_json::from_str(&writer.hafen("task list --json")).expect("a list");
        tasks.iter().all(|task| !task["ended_ms"].is_null())
    });
    writer.hafen("crm_resource --wait");
}

fn setting(name: &str, default: u64) -> u64 {
    std::env::var(name).map_or(default, |value| value.parse().expect("a number"))
}

#[test]
fn full_soak() {
    let Some(writer) = Writer::with_hosts(3, POOL_MIB) else { return };
    let length = Duration::from_secs(60 * setting("HAFEN_SOAK_MINUTES", 120));
    let mut dice = Pcg64Mcg::seed_from_u64(setting("HAFEN_SOAK_SEED", 1));
    usage::fill_histories(&writer);
    // If virtlogd rotates the guests' logs, that shows before the first round.
    fs::write(writer.lab.layout().guest_serial(VMS[0]), " ".repeat(VIRTLOGD_DEFAULT_BYTES - 256) + "\n")
        .expect("written");
    VMS.iter().for_each(|vm| drop(writer.hafen(&writer.creation(vm, "--disk 20M --wait"))));
    writer.add_target();
    let (began, mut state) = (Instant::now(), State::of(&writer));
    assert_eq!(state.boots, [1; 3], "each log still has its beginning");
    let (mut usage, mut counts) = (Usage::new(&writer), BTreeMap::<String, usize>::new());
    while began.elapsed() < length {
        let round = Round::draw(&mut dice, &state);
        println!("{:>5} s: {round:?}, VMs on {:?}", began.elapsed().as_secs(), state.hosts);
        let has_succeeded = round.play(&writer);
        await_calm(&writer);
        if !has_succeeded {
            round.work.finish(&writer, &round);
        }
        std::thread::sleep(PAUSE);
        await_calm(&writer);
        state = round.judge(&writer, &state);
        if !writer.status(STEADY_HOST).failures.is_empty() {
            writer.hafen("crm_resource --cleanup && hafen crm_resource --wait");
        }
        usage.measure(&writer);
        let names = [Some(format!("{:?}", round.work)), round.fault.map(|(fault, _)| format!("{fault:?}"))];
        names.into_iter().flatten().for_each(|name| *counts.entry(name).or_default() += 1);
    }
    println!("{counts:?}\nblocks: {:?}, boots: {:?}", VMS.map(|vm| writer.acked_by(vm)), state.boots);
    if counts.contains_key("Backup") {
        writer.restic("check --read-data");
    }
    usage.assert_flat();
}
