use super::*;

/// A cluster with mistakes, and what the test has made in it.
#[derive(Clone, Default)]
struct World {
    /// The hosts whose switch port drops VLAN 20.
    drop_vlan: Vec<&'static str>,
    blocks_migration: Option<&'static str>,
    /// The host that cannot start a VM from pool1.
    lacks_pool: Option<&'static str>,
    /// The host that has its own pool1.
    has_own_pool: Option<&'static str>,
    cannot_stop: bool,
    exists: bool,
    runs_on: Option<String>,
    has_backup: bool,
    boots: u32,
}

impl World {
    fn start(&mut self, run: &Run, host: &str) -> Reply {
        assert!(self.exists && self.runs_on.as_deref().is_none_or(|at| at == host), "a start without a stop");
        let is = |mistake: Option<&str>| mistake == Some(host) && run.round.pool == "pool1";
        if is(self.lacks_pool) {
            return Reply::of(Outcome::Failed(Cause::NotStarted), "no such file");
        }
        let is_new = self.runs_on.replace(host.to_owned()).is_none();
        if is(self.has_own_pool) {
            return Reply { boots: Some(1), ..Reply::passed() };
        }
        self.boots += u32::from(is_new);
        let is_tagged = run.round.network.as_ref().is_some_and(|network| network.vlan == Some(20));
        let drops = |host: &str| is_tagged && self.drop_vlan.contains(&host);
        let unanswered = run.round_hosts().filter(|other| *other != host && (drops(host) || drops(other)));
        Reply { boots: Some(self.boots), unanswered: unanswered.cloned().collect(), ..Reply::passed() }
    }

    fn act(&mut self, run: &Run, action: &Action) -> Reply {
        match action {
            Action::AskFencing(_) => {}
            Action::Create => (self.exists, self.boots) = (true, 0),
            Action::Stop if self.cannot_stop && self.runs_on.is_some() => {
                return Reply::of(Outcome::Failed(Cause::NotStopped), "");
            }
            Action::Stop => self.runs_on = None,
            Action::Start(host) | Action::Bring(host) => return self.start(run, host),
            Action::Migrate { from, to, .. } => {
                assert!([Some(from), Some(to)].contains(&self.runs_on.as_ref()), "the VM is not on {from}");
                if self.blocks_migration == Some(to.as_str()) {
                    return Reply::of(Outcome::Failed(Cause::MigrationFailed), "refused");
                }
                self.runs_on = Some(to.clone());
                return Reply { boots: Some(self.boots), measured_ms: Some(40), ..Reply::passed() };
            }
            Action::BackUp(_) | Action::Snapshot => {
                assert!(self.runs_on.is_some(), "{action:?} without a running VM");
                self.has_backup |= *action != Action::Snapshot;
            }
            Action::ForgetBackups(_) => self.has_backup &= !self.exists,
            Action::Remove => (self.exists, self.runs_on) = (false, None),
        }
        Reply::passed()
    }

    /// Runs to the end, and returns the largest state in bytes. `event` gets the state after each action, and returns whether the reply is lost.
    fn run(&mut self, run: &mut Run, mut event: impl FnMut(&mut Run) -> bool) -> usize {
        let mut largest = 0;
        for _ in 0..5000 {
            let Some(action) = run.action().cloned() else {
                assert!(!self.exists && !self.has_backup, "something is left");
                return largest;
            };
            let reply = self.act(run, &action);
            if !event(run) {
                run.finish(reply);
            }
            let recorded = serde_json::to_string(run).expect("JSON");
            largest = largest.max(recorded.len());
            *run = serde_json::from_str(&recorded).expect("a state");
        }
        panic!("the run does not end");
    }

    fn result(mut self, plan: Plan) -> Run {
        let mut run = Run::new(plan, Findings::default());
        self.run(&mut run, |_| false);
        run
    }
}

fn network(vlan: Option<u16>) -> Network {
    Network { bridge: "br0".to_owned(), vlan }
}

fn plan(hosts: usize) -> Plan {
    let hosts: Vec<String> = (1..=hosts).map(|number| format!("h{number}")).collect();
    Plan {
        members: hosts.clone(),
        hosts,
        pools: ["pool1", "pool2"].map(|pool| (pool.to_owned(), BTreeSet::new())).into(),
        networks: [None, Some(20)].map(|vlan| (network(vlan), BTreeSet::new())).into(),
        backup_target: Some("vault".to_owned()),
        has_snapshots: true,
    }
}

fn failures(run: &Run) -> Vec<(Check, String, Outcome)> {
    let failed = run.findings.all.iter().filter(|one| one.has_failed());
    failed.map(|one| (one.check.clone(), one.hosts.join(" "), one.outcome)).collect()
}

#[test]
fn a_sound_cluster_passes_each_check_on_each_host() {
    // On each host two pools, two networks and two migrations. Then two snapshots and a backup.
    assert_eq!(World::default().result(plan(3)).findings.counts(), [3 * 6 + 3, 0, 0]);
    assert_eq!(World::default().result(plan(1)).findings.counts(), [4 + 3, 0, 0]);
    assert_eq!(
        World::default().result(Plan { networks: Vec::new(), ..plan(2) }).findings.counts(),
        [2 * 4 + 3, 0, 0]
    );
    assert_eq!(World::default().result(Plan { pools: Vec::new(), ..plan(2) }).findings.counts(), [0, 0, 3]);
}

#[test]
fn a_dropped_vlan_is_blamed_on_its_hosts_alone() {
    let cut =
        |host: &str| (Check::Network(network(Some(20))), host.to_owned(), Outcome::Failed(Cause::NetworkCut));
    let blamed = |hosts, drop_vlan: &[&'static str]| {
        failures(&World { drop_vlan: drop_vlan.to_vec(), ..World::default() }.result(plan(hosts)))
    };
    assert_eq!(blamed(3, &["h2"]), [cut("h2")]);
    assert_eq!(blamed(5, &["h2", "h3"]), [cut("h2"), cut("h3")]);
    assert_eq!(blamed(2, &["h2"]), [cut("h1"), cut("h2")]);
}

#[test]
fn a_blocked_migration_port_is_blamed_on_the_target() {
    let run = World { blocks_migration: Some("h2"), ..World::default() }.result(plan(3));
    let to_h2 =
        |from: &str, cause| (Check::Migration(from.to_owned()), "h2".to_owned(), Outcome::Failed(cause));
    let of_one_pool = [to_h2("h1", Cause::MigrationFailed), to_h2("h3", Cause::AcceptsNoMigration)];
    assert_eq!(failures(&run), [of_one_pool.clone(), of_one_pool].concat());
}

#[test]
fn a_pool_that_a_host_lacks_or_does_not_share_is_named() {
    let one_network = Plan { networks: vec![(network(None), BTreeSet::new())], ..plan(3) };
    let failed = |cause| [(Check::Start("pool1".to_owned()), "h2".to_owned(), Outcome::Failed(cause))];
    let lacking = World { lacks_pool: Some("h2"), ..World::default() };
    assert_eq!(failures(&lacking.result(one_network.clone())), failed(Cause::NotStarted));
    let own = World { has_own_pool: Some("h2"), ..World::default() };
    assert_eq!(failures(&own.result(one_network)), failed(Cause::PoolNotShared));
}

#[test]
fn what_a_host_lacks_hides_no_other_check() {
    let mut plan = plan(3);
    plan.pools[0].1.insert("h1".to_owned());
    plan.networks[0].1.insert("h3".to_owned());
    // Pools and migrations on five hosts, networks on five, two snapshots and a backup.
    assert_eq!(World::default().result(plan).findings.counts(), [5 + 5 + 5 + 3, 0, 0]);
}

#[test]
fn a_vm_that_does_not_stop_ends_only_its_round() {
    let run = World { cannot_stop: true, ..World::default() }.result(plan(3));
    let stuck =
        failures(&run).into_iter().filter(|(.., outcome)| *outcome == Outcome::Failed(Cause::NotStopped));
    assert_eq!(stuck.count(), 3);
}

fn worlds() -> [World; 2] {
    let faulty = World { blocks_migration: Some("h3"), lacks_pool: Some("h2"), ..World::default() };
    [World::default(), faulty]
}

#[test]
fn a_crash_after_any_action_changes_no_finding() {
    for world in worlds() {
        let whole = world.clone().result(plan(3));
        for crash in 0..whole.actions_done {
            let (mut run, mut has_crashed) = (Run::new(plan(3), Findings::default()), false);
            world
                .clone()
                .run(&mut run, |run| run.actions_done == crash && !std::mem::replace(&mut has_crashed, true));
            assert_eq!(run.findings, whole.findings, "a crash at {crash}");
        }
    }
}

#[test]
fn a_cancel_during_any_action_leaves_nothing() {
    for world in worlds() {
        for cancel in 0..world.clone().result(plan(3)).actions_done {
            let mut run = Run::new(plan(3), Findings::default());
            world.clone().run(&mut run, |run| {
                let is_now = run.actions_done == cancel && !run.is_cancelled;
                if run.actions_done >= cancel {
                    run.cancel();
                }
                is_now
            });
            assert!(run.is_cancelled && run.actions_done <= cancel + 3, "a cancel at {cancel}");
        }
    }
}

#[test]
fn steps_grow_linearly_and_the_state_stays_small() {
    let [few, more, most] = [8, 16, 32].map(|hosts| World::default().result(plan(hosts)).actions_done);
    assert_eq!(most - more, 2 * (more - few));
    let mut world = World { drop_vlan: vec!["h1", "h2"], blocks_migration: Some("h9"), ..World::default() };
    let largest = world.run(&mut Run::new(plan(32), Findings::default()), |_| false);
    assert!(largest < 32 << 10, "{largest}");
}

#[test]
fn a_failure_displaces_other_findings_at_the_limit() {
    let mut findings = Findings::default();
    let limit = crate::selftest::report::FINDINGS_MAXIMUM;
    for number in 0..=limit {
        findings.add(Finding::new(Check::Migration(number.to_string()), "h1", Outcome::Passed));
    }
    findings.add(Finding::new(Check::Host, "h1", Outcome::Failed(Cause::NotCovered)));
    assert_eq!((findings.counts(), findings.omitted), ([limit - 1, 1, 0], 2));
}
