//! `hafen site apply`: applies a site file stage by stage, one host at a time.
//!
//! Progress is not recorded. The plan is computed from the hosts' current state, so the next apply finds the remaining work.

use std::thread;
use std::time::{Duration, Instant};

use hafen_analysis::UnplacedResource;
use hafen_api::{NodeState, StatusReport};
use hafen_cib::Cib;
use hafen_client::Waiting;
use hafen_membership::{link, running};
use hafen_operations::self_fencing::LeaseOptions;
use hafen_operations::{Failure, HostMode, TransientChange, fallback_links};
use hafen_peer::calls::{GetNetworkPhase, ResumeNetworkChange, RunSiteWork};
use hafen_peer::request::site::{NetworkChangePhase, WorkRequest};
use hafen_site_config::{CHANGING, Plan, Site, Stage, Work, pools, san};
use hafen_storage::requests::{send, send_to_all};
use hafen_system::local_daemon::cluster;
use hafen_system::{Host, HostError};

use crate::worker::CHANGE_TIMEOUT;
use crate::{SiteSurvey, requests, steps, storage_links, worker};

const ABSENCE_MAXIMUM: Duration = Duration::from_secs(30);
/// Timeout for a host to answer again after a network change or a reset.
const SILENCE_TIMEOUT: Duration = Duration::from_secs(600);
/// Timeout for LUNs and multipath devices to appear.
const APPEAR_TIMEOUT: Duration = Duration::from_secs(30);
/// Timeout for the SAN, or a host that has rejoined, to become ready. Attributes such as `pingd` are set late.
const READY_TIMEOUT: Duration = Duration::from_secs(90);
const POLL_INTERVAL: Duration = Duration::from_millis(500);

fn refused(failure: Failure) -> HostError {
    HostError::state(failure.to_string(), "")
}

/// Waits until a host's network change has ended. Returns the cause if the change failed.
fn await_change(host: &Host, name: &str) -> Result<Option<String>, HostError> {
    let (waiting, began) = (Waiting::new(name), Instant::now());
    let mut heard = began;
    loop {
        let doing = match send(host, name, ResumeNetworkChange {}, requests::resume) {
            Ok(NetworkChangePhase::Ended(failure)) => return Ok(failure),
            Ok(answer) => {
                heard = Instant::now();
                if answer == NetworkChangePhase::Leaving { "leave the cluster" } else { "come back" }
            }
            Err(_) => "come back",
        };
        if heard.elapsed() > SILENCE_TIMEOUT || began.elapsed() > CHANGE_TIMEOUT {
            return Err(HostError::unreachable(
                format!("{name} did not {doing} in time"),
                "Check `journalctl -u hafen-site` on its console",
            ));
        }
        waiting.is_for(format!("{name} to {doing}"));
        thread::sleep(POLL_INTERVAL);
    }
}

/// Returns the hosts that are in the middle of a network change.
pub fn changing_hosts(host: &Host) -> Result<Vec<String>, HostError> {
    let answers = send_to_all(host, &GetNetworkPhase { leaver: None }, requests::network_phase)?;
    let changing = answers.into_iter().filter(|(name, answer)| {
        answer.as_ref().map_or_else(
            |_| worker::is_leaver(host, name),
            |answer| !matches!(answer, NetworkChangePhase::Ended(_)),
        )
    });
    Ok(changing.map(|(name, _)| name).collect())
}

/// Waits for the hosts that an earlier apply left in the middle of a network change.
pub fn await_changes(host: &Host, tell: &mut dyn FnMut(&str)) -> Result<(), HostError> {
    for name in changing_hosts(host)? {
        tell(&format!("{name} is changing its network. Waiting for it."));
        if let Some(failure) = await_change(host, &name)? {
            tell(&format!("{name} has its old network again: {failure}."));
        }
        running::until_member(host)?;
    }
    Ok(())
}

/// One run of applying a site file.
pub struct Apply<'a> {
    pub host: &'a Host,
    /// The desired state.
    pub site: &'a Site,
    /// The LUNs whose content may be destroyed.
    pub erase: &'a [String],
    /// Whether manual edits of files may be overwritten.
    pub overwrite: bool,
    /// The author of the change, for the history.
    pub origin: String,
    /// Whether the apply is cancelled. It is asked before each change of a host or pool.
    pub must_stop: &'a dyn Fn() -> bool,
}

impl Apply<'_> {
    /// Collects the facts of all hosts, and compares them with the site file.
    pub fn plan(&self) -> Result<Plan, HostError> {
        let mut hosts = SiteSurvey::take(self.host, Some(self.site))?.complete()?;
        hosts.iter_mut().for_each(|facts| facts.level = facts.level.min(hafen_site_config::facts::LEVEL));
        Ok(hafen_site_config::plan(
            self.site,
            &hosts,
            &cluster(self.host)?.cib(false).map_err(refused)?,
            self.erase,
        ))
    }

    /// Rejects a plan that has errors, or that would overwrite manual edits without permission. Rejects every plan while the
    /// cluster depends on a fallback link.
    pub fn admit(&self, plan: &Plan) -> Result<(), HostError> {
        if let Some(found) = running::status(self.host).as_ref().and_then(fallback_links::in_use) {
            return Err(HostError::state(found.refusal("A site change"), ""));
        }
        if plan.findings.has_errors() {
            return Err(HostError::input(plan.findings.to_string(), ""));
        }
        let mut files =
            plan.works.iter().flat_map(|(_, host, work)| work.files().map(move |file| (host, file)));
        match files.find(|(_, file)| file.overwrites && !self.overwrite) {
            Some((host, file)) => Err(HostError::input(
                format!("on {host}, {} has lines that were written by hand", file.path),
                "Add them to the site file, or drop them with --overwrite",
            )),
            None => Ok(()),
        }
    }

    /// Executes a plan, then stores the site file in the cluster's configuration. `tell` gets progress messages.
    pub fn run(&self, mut plan: Plan, tell: &mut dyn FnMut(&str)) -> Result<(), HostError> {
        let leavers = plan.works.iter().filter(|(.., work)| !work.restarts.is_empty());
        let announced =
            leavers.map(|(_, name, _)| self.stranded_by(name)).collect::<Result<Vec<_>, _>>()?.concat();
        storage_links::remove_stale(self.host, self.site, &plan, tell)?;
        for stage in Stage::ALL {
            if stage == Stage::Iscsi && !self.site.san_hosts.is_empty() {
                self.configure(|cib| san::configure(self.site, cib))?;
                self.await_resources()?;
            }
            plan = self.ready(stage, plan)?;
            self.admit(&plan)?;
            let works: Vec<_> = plan.works.iter().filter(|(of, ..)| *of == stage).collect();
            for (_, name, work) in works.iter().filter(|(.., work)| !work.steps.is_empty()) {
                self.may_go_on()?;
                tell(&format!("{name}: {}", stage.name()));
                if !work.restarts.is_empty() {
                    self.must_be_whole()?;
                    self.await_room(name, &announced)?;
                    self.announce(name, Some(&self.origin));
                }
                let ordered = self.order(name, stage, work, &plan);
                ordered.inspect_err(|_| self.announce(name, None))?;
            }
            if !works.is_empty() {
                plan = self.plan_after(stage)?;
            }
            if stage == Stage::Network {
                storage_links::add_missing(self.host, self.site, &plan, tell)?;
            }
        }
        self.admit(&plan)?;
        self.add_lease_disk(&plan, tell)?;
        if self.site.has_locks() {
            link::sctp::require_for_new_dlm(self.host)?;
        }
        if let Some(group) = plan.groups.first() {
            if group.host != self.host.name {
                let fix = format!("Run `hafen site apply` on {} with the same file", group.host);
                return Err(HostError::state(
                    format!("a host of the SAN cannot make the pool {}", group.pool),
                    fix,
                ));
            }
            self.configure(|cib| pools::add_locks(self.site, cib).map(drop))?;
            self.await_resources()?;
            // Plan again, so that the volume groups are created only after a fresh check of the LUNs' content.
            plan = self.plan()?;
            self.admit(&plan)?;
        }
        for group in &plan.groups {
            self.may_go_on()?;
            tell(&format!("{}: {}", self.host.name, group.words));
            steps::all(self.host, &group.work.steps)?;
        }
        self.configure(|cib| san::configure(self.site, cib).and_then(|()| pools::configure(self.site, cib)))?;
        self.await_resources()?;
        self.configure(|cib| {
            self.site.store(cib);
            Ok(())
        })
    }

    /// Sets the lease up. That comes after the LUNs, and before the pools, which need fencing.
    fn add_lease_disk(&self, plan: &Plan, tell: &mut dyn FnMut(&str)) -> Result<(), HostError> {
        let Some(path) = plan.lease_disk.clone() else { return Ok(()) };
        self.may_go_on()?;
        tell(&format!("{}: the lease disk {path}", self.host.name));
        let erases = self.site.lease_disk.as_ref().is_some_and(|disk| self.erase.contains(disk));
        let options = LeaseOptions { path, erases, ..LeaseOptions::default() };
        let setup = cluster(self.host)?.by(&self.origin).add_lease_disk(&options).map_err(refused)?;
        setup.warnings().iter().for_each(|warning| tell(&format!("warning: {warning}")));
        Ok(())
    }

    fn may_go_on(&self) -> Result<(), HostError> {
        if (self.must_stop)() {
            return Err(HostError::state("the apply was cancelled", "`hafen site apply` does what is left"));
        }
        Ok(())
    }

    /// Sets or clears the attribute that makes all hosts log why a host is about to leave. Errors are ignored.
    fn announce(&self, name: &str, origin: Option<&str>) {
        let attribute =
            TransientChange { host: Some(name), name: CHANGING, value: origin, ..TransientChange::default() };
        let _ = cluster(self.host).map(|mut cluster| cluster.set_transient(&attribute));
    }

    /// Plans again until no host's work in this stage waits for the SAN.
    fn ready(&self, stage: Stage, mut plan: Plan) -> Result<Plan, HostError> {
        let (end, mut was_last) = (Instant::now() + READY_TIMEOUT, false);
        while let Some((_, host, work)) = plan.works.iter().find(|(of, _, work)| *of == stage && work.waits) {
            if was_last {
                let fix = "See `hafen status`. DRBD needs the TCP ports from 7788 on, and iSCSI 3260";
                return Err(HostError::unreachable(
                    format!("on {host}, still: {}", work.reasons.join("; ")),
                    fix,
                ));
            }
            thread::sleep(POLL_INTERVAL);
            was_last = Instant::now() > end;
            plan = self.plan()?;
        }
        Ok(plan)
    }

    fn order(&self, name: &str, stage: Stage, work: &Work, plan: &Plan) -> Result<(), HostError> {
        let order = WorkRequest {
            site: self.site.text.clone(),
            stage,
            secrets: plan.secrets.clone(),
            level: hafen_site_config::facts::LEVEL,
            digest: work.digest(),
        };
        let here = |error: HostError| {
            if name == self.host.name { HostError::state(format!("{name}: {error}"), "") } else { error }
        };
        send(self.host, name, RunSiteWork { work: order }, requests::work).map_err(here)?;
        match if work.restarts.is_empty() { None } else { await_change(self.host, name)? } {
            Some(failure) => Err(HostError::state(
                format!("{name} has its old network again: {failure}"),
                "Correct the cause, then run `hafen site apply` again. The hosts after it were not changed",
            )),
            None => Ok(()),
        }
    }

    /// Plans again until the hosts' facts show that this stage is complete.
    fn plan_after(&self, stage: Stage) -> Result<Plan, HostError> {
        let end = Instant::now() + APPEAR_TIMEOUT;
        loop {
            // Check the deadline before planning. On a busy host one survey can outlast it, and shows the state at its start.
            let is_last = Instant::now() > end;
            let plan = self.plan()?;
            let left = plan.works.iter().find(|(of, ..)| *of <= stage);
            match left {
                _ if (left.is_some() || plan.findings.has_errors()) && !is_last => {
                    thread::sleep(POLL_INTERVAL)
                }
                _ if plan.findings.has_errors() => {
                    return Err(HostError::input(
                        format!(
                            "{}.\nThe stage {} is done, and nothing after it was changed",
                            plan.findings,
                            stage.name()
                        ),
                        "",
                    ));
                }
                Some((_, host, work)) => {
                    return Err(HostError::state(
                        format!("on {host}, still: {}", work.reasons.join("; ")),
                        "See `hafen site plan`",
                    ));
                }
                None => return Ok(plan),
            }
        }
    }

    fn configure(&self, change: impl Fn(&mut Cib) -> Result<(), String>) -> Result<(), HostError> {
        cluster(self.host)?
            .by(&self.origin)
            .change_unasked(|cib| change(cib).map_err(Failure::Machine))
            .map_err(refused)
    }

    /// Waits until the cluster is idle, and returns its status.
    fn settled(&self) -> Result<StatusReport, HostError> {
        let (_waiting, end) = (Waiting::new("the cluster to settle"), Instant::now() + CHANGE_TIMEOUT);
        let (away, mut heard) = (Instant::now() + ABSENCE_MAXIMUM, Instant::now());
        loop {
            let status = running::status(self.host);
            // A busy host occasionally misses a reply, so only a long silence is an error.
            if status.as_ref().is_some_and(|one| one.transition.is_some() || one.quorate) {
                heard = Instant::now();
            }
            match status {
                Some(status)
                    if status.waiting_for.is_none()
                        && (status.hosts.iter().all(|one| one.is_member()) || Instant::now() > away) =>
                {
                    return Ok(status);
                }
                status if Instant::now() > end || heard.elapsed() > ABSENCE_MAXIMUM => {
                    let what = status
                        .and_then(|status| status.waiting_for)
                        .unwrap_or_else(|| "this host's daemon".to_owned());
                    return Err(HostError::state(
                        format!("the cluster waits for {what}"),
                        "See `hafen status`",
                    ));
                }
                _ => thread::sleep(POLL_INTERVAL / 2),
            }
        }
    }

    /// Checks that a host may leave: all hosts are online or in standby, and maintenance mode is off, so that its VMs are moved.
    fn must_be_whole(&self) -> Result<(), HostError> {
        let is_off = cluster(self.host)?.cib(false).map_err(refused)?.property_boolean("maintenance-mode");
        if is_off {
            return Err(HostError::state(
                "in maintenance mode, no VM would leave a host whose network restarts",
                "End it first",
            ));
        }
        match self
            .settled()?
            .hosts
            .iter()
            .find(|one| !matches!(one.state, NodeState::Online | NodeState::Standby))
        {
            Some(one) => Err(HostError::state(
                format!("{} is {}", one.name, one.state),
                "All hosts must be online or in standby while networks change",
            )),
            None => Ok(()),
        }
    }

    /// Returns the resources that could not run anywhere while `host` is away.
    fn stranded_by(&self, host: &str) -> Result<Vec<UnplacedResource>, HostError> {
        let ((), preview) = cluster(self.host)?
            .forecast(|draft| draft.set_host_mode(&[host], HostMode::Standby))
            .map_err(refused)?;
        Ok(preview.leaves_nowhere().cloned().collect())
    }

    /// Waits until a host can leave without stopping any resource beyond those that the plan announced.
    fn await_room(&self, host: &str, announced: &[UnplacedResource]) -> Result<(), HostError> {
        let (_waiting, end) = (
            Waiting::new(format!("the other hosts to be ready for what {host} runs")),
            Instant::now() + READY_TIMEOUT,
        );
        loop {
            let mut stranded = self.stranded_by(host)?.into_iter();
            let Some(UnplacedResource { resource, .. }) =
                stranded.find(|one| announced.iter().all(|known| known.resource != one.resource))
            else {
                return Ok(());
            };
            if Instant::now() > end {
                return Err(HostError::state(
                    format!("{host} was not changed: no other host can take {resource} now"),
                    format!("See `hafen explain {resource}`, then run `hafen site apply` again"),
                ));
            }
            thread::sleep(2 * POLL_INTERVAL);
        }
    }

    /// Waits until the cluster is idle. Fails if a pool, SAN or lock manager resource failed to start or promote.
    fn await_resources(&self) -> Result<(), HostError> {
        let is_ours = |id: &str| {
            id.starts_with("pool-")
                || id.starts_with("san-")
                || ["dlm", "lvmlockd", "o2cb", "initiator"].contains(&id.split(':').next().unwrap_or(id))
        };
        if self.site.pools.is_empty() && self.site.san_hosts.is_empty() {
            return Ok(());
        }
        match self
            .settled()?
            .failed_operations
            .iter()
            .find(|one| is_ours(&one.resource) && ["start", "promote"].contains(&one.task.as_str()))
        {
            Some(one) => Err(HostError::state(
                format!("{} does not start on {}: {}", one.resource, one.host, one.reason),
                format!(
                    "Correct that, then run `hafen crm resource cleanup {}` and `hafen site apply`",
                    one.resource
                ),
            )),
            None => Ok(()),
        }
    }
}
