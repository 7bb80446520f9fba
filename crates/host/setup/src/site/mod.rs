//! The site file on real hosts: collecting their state, and making them change it.
//!
//! No shell command is sent between hosts. Each host computes its own steps from the site file again, and runs them only if they
//! match the previewed ones.

mod apply;
mod disks;
pub mod drbd;
pub mod errand;
mod gather;
mod iscsi_records;
mod space;
mod steps;
pub mod volumes;
pub mod worker;

use std::collections::BTreeMap;
use std::thread;
use std::time::Duration;

use hafen_cib::Cib;
use hafen_fix::Fix;
use hafen_site_config::{Facts, Findings, Secrets, Site, Stage};
use serde::{Deserialize, Serialize};

pub use apply::{Apply, await_changes, cluster};
pub use gather::glance;
pub(crate) use gather::mounts;
pub use space::space;

use crate::request::{PeerReply, PeerRequest};
use crate::services::in_time;
use crate::{Host, SetupError};

/// Timeout for a host's facts, and for other requests without a timeout of their own.
const FACTS_TIMEOUT: Duration = Duration::from_secs(110);
/// Timeout for a host's work in one stage. A login to a portal takes up to two minutes to fail.
const WORK_TIMEOUT: Duration = Duration::from_secs(900);

/// A request between hosts about networks or storage.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Question {
    /// Asks for the facts that this site file needs, or with `None` for all facts.
    Facts(Option<String>),
    /// Runs the host's work of a stage. Work that restarts the network is only started.
    Work(Order),
    /// Asks for the phase of the last network change. A name announces that the named host is about to begin one.
    Progress(Option<String>),
    /// Like `Progress`, and resumes the change if it was interrupted.
    Resume,
    /// Activates these volumes of a resource with a shared lock, on a migration's target.
    Share(String, Vec<String>),
    /// Deactivates a resource's volumes, unless they are open.
    Release(String),
    /// Like `Release`, and also deactivates these disks, even if they were activated by hand.
    Unlock(String, Vec<String>),
    /// Performs an action on the host's copy of a DRBD resource.
    Replica(String, drbd::Act),
}

/// A request for one host's work in a stage.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Order {
    site: String,
    stage: Stage,
    secrets: Secrets,
    /// The digest of the previewed work.
    digest: String,
    /// The planning host's `hafen_site_config::facts::LEVEL`. Both hosts must plan at the same level.
    #[serde(default)]
    level: u32,
}

impl std::fmt::Debug for Order {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("Order").field("stage", &self.stage).finish_non_exhaustive()
    }
}

/// The reply to a [`Question`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Answer {
    /// Reply to `Facts`.
    Facts(Box<Facts>),
    /// Reply to `Progress` and `Resume`.
    Progress(worker::Phase),
    /// Reply to all other requests.
    Done,
}

fn understood(text: &str) -> Result<Site, SetupError> {
    Site::read(text.as_bytes()).map_err(|findings| {
        SetupError::input(findings.to_string(), "Use the same version of hafen on all hosts")
    })
}

/// Handles a request on this host.
pub(crate) fn answer(host: &Host, question: Question) -> Result<Answer, SetupError> {
    match question {
        Question::Facts(_) if !matches!(worker::progress(host)?, worker::Phase::Ended(_)) => {
            Err(SetupError::state(
                "it is in the middle of a change of its network",
                "`hafen site apply` takes that to its end",
            ))
        }
        Question::Facts(text) => {
            let (host, site) = (host.clone(), text.as_deref().map(understood).transpose()?);
            let limit = FACTS_TIMEOUT - Duration::from_secs(10);
            in_time("looking at the host", limit, move || gather::all(&host, site.as_ref()))
                .map(Box::new)
                .map(Answer::Facts)
        }
        Question::Work(order) => carry_out(host, &order).map(|()| Answer::Done),
        Question::Progress(leaver) => {
            leaver.iter().try_for_each(|name| worker::note_leaver(host, name))?;
            worker::progress(host).map(Answer::Progress)
        }
        Question::Resume => worker::resume(host).map(Answer::Progress),
        Question::Share(resource, all) => {
            volumes::activate(&resource, &all, volumes::Lock::Shared).map(|()| Answer::Done)
        }
        Question::Replica(name, act) => drbd::answer(host, &name, &act).map(|()| Answer::Done),
        Question::Unlock(resource, disks) => volumes::unlock_here(&resource, &disks).map(|()| Answer::Done),
        Question::Release(resource) => volumes::release(&resource, &[]).map(|()| Answer::Done),
    }
}

fn carry_out(host: &Host, order: &Order) -> Result<(), SetupError> {
    let _lock = host.lock()?;
    let site = understood(&order.site)?;
    let mut facts = gather::all(host, Some(&site))?;
    facts.level = facts.level.min(order.level);
    let works = hafen_site_config::work(&site, &facts, &order.secrets, &mut Findings::default());
    let work =
        works.into_iter().nth(order.stage as usize).filter(|work| work.digest() == order.digest).ok_or_else(
            || SetupError::conflict("it has changed since the plan was made", "Run `hafen site apply` again"),
        )?;
    if work.restarts.is_empty() {
        steps::all_or_nothing(host, &work).inspect(|()| {
            if matches!(order.stage, Stage::Iscsi | Stage::Multipath) {
                disks::await_udev();
            }
        })
    } else {
        worker::begin(host, &site, work)
    }
}

/// Sends a request to a host, which may be this one.
fn ask(host: &Host, name: &str, question: Question) -> Result<Answer, SetupError> {
    if name == host.name {
        return answer(host, question);
    }
    let timeout = match question {
        Question::Work(_) => WORK_TIMEOUT,
        Question::Replica(_, drbd::Act::Create(..) | drbd::Act::Extend(_)) => drbd::pool::WRITE_TIMEOUT,
        Question::Progress(_) | Question::Resume => Duration::from_secs(10),
        _ => FACTS_TIMEOUT,
    };
    let node = host
        .corosync_conf()?
        .node(name)
        .ok_or_else(|| SetupError::input(format!("{name} is not in the cluster"), ""))?;
    match host.connect(&host.credentials()?, &node)?.ask(&PeerRequest::Site { question }, timeout) {
        Ok(PeerReply::Site { answer }) => Ok(answer),
        Err(error) if !error.to_string().contains("is not understood") => Err(error),
        _ => {
            Err(SetupError::state(format!("{name} runs a release of Hafen without site files"), "Upgrade it"))
        }
    }
}

type Answers = Vec<(String, Result<Answer, SetupError>)>;

/// Sends a request to all hosts in parallel. This host's reply comes first.
fn ask_all(host: &Host, question: &Question) -> Result<Answers, SetupError> {
    let others = host.others(&host.corosync_conf()?).into_iter().map(|node| node.name);
    let names: Vec<String> = [host.name.clone()].into_iter().chain(others).collect();
    let answers: Vec<_> = thread::scope(|scope| {
        let threads: Vec<_> =
            names.iter().map(|name| scope.spawn(|| ask(host, name, question.clone()))).collect();
        threads
            .into_iter()
            .map(|thread| thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
            .collect()
    });
    Ok(names.into_iter().zip(answers).collect())
}

/// The facts of all hosts.
#[derive(Debug, Default)]
pub struct Survey {
    /// The facts of the hosts that answered, this one first.
    pub hosts: Vec<Facts>,
    /// The errors of the other hosts, by name.
    pub silent: BTreeMap<String, SetupError>,
}

impl Survey {
    /// Asks all hosts for the facts that a site needs, or with `None` for all facts.
    pub fn take(host: &Host, site: Option<&Site>) -> Result<Self, SetupError> {
        let _waiting = hafen_client::Waiting::new("the hosts to tell their networks and storage");
        let mut survey = Self::default();
        for (name, answer) in ask_all(host, &Question::Facts(site.map(|site| site.text.clone())))? {
            match answer {
                Ok(Answer::Facts(facts)) => survey.hosts.push(*facts),
                Ok(_) => {}
                Err(error) if name == host.name => return Err(error),
                Err(error) => drop(survey.silent.insert(name, error)),
            }
        }
        Ok(survey)
    }

    /// Returns the facts, or an error if any host did not answer.
    pub fn complete(mut self) -> Result<Vec<Facts>, SetupError> {
        self.silent.pop_first().map_or(Ok(self.hosts), |(_, error)| Err(error))
    }
}

/// Reports how the hosts differ from a site, and which parts would not survive a failure.
pub fn check(host: &Host, site: &Site, cib: &Cib) -> Result<Findings, SetupError> {
    Ok(judged(host, site, cib, &Survey::take(host, Some(site))?))
}

fn unanswered(survey: &Survey) -> Findings {
    let mut findings = Findings::default();
    survey
        .silent
        .iter()
        .for_each(|(name, error)| findings.warning(0, name, "it was not checked", error.to_string()));
    findings
}

/// Does the same as [`check`] with a survey that was already taken.
pub fn judged(host: &Host, site: &Site, cib: &Cib, survey: &Survey) -> Findings {
    let mut findings = hafen_site_config::check(site, &survey.hosts, cib);
    findings.0.extend(unanswered(survey).0);
    for (name, pool) in site.pools.iter().filter(|_| !site.san_hosts.contains(&host.name)) {
        match space(pool) {
            Ok(space) => space
                .warning(name, pool)
                .into_iter()
                .for_each(|(what, fix)| findings.warning(0, "", what, fix)),
            Err(why) => findings.warning(
                0,
                &host.name,
                format!("the pool {name} {why}"),
                Fix::ShowStatus.hint(|command| format!("See {command}")),
            ),
        }
    }
    findings.0.sort_by_key(|one| !one.is_error);
    findings
}

/// The hosts' links and disks, without secrets, and their differences from the stored site.
#[derive(Debug, Serialize, Deserialize)]
pub struct Overview {
    /// The hosts that answered.
    pub hosts: Vec<Facts>,
    /// Each finding as (is an error, description, fix).
    pub findings: Vec<(bool, String, String)>,
}

/// Collects the overview from all hosts.
pub fn overview(host: &Host) -> Result<Overview, SetupError> {
    let cib = cluster(host)?.cib(false).map_err(|failure| SetupError::state(failure.to_string(), ""))?;
    let site = Site::stored(&cib).map_err(|why| SetupError::state(why, ""))?;
    let survey = Survey::take(host, site.as_ref())?;
    let findings = site.map_or_else(|| unanswered(&survey), |site| judged(host, &site, &cib, &survey));
    let public = |Facts { host, manager, links, sessions, disks, replicas, .. }| Facts {
        replicas,
        host,
        manager,
        links,
        sessions,
        disks,
        ..Facts::default()
    };
    Ok(Overview {
        hosts: survey.hosts.into_iter().map(public).collect(),
        findings: findings.0.into_iter().map(|one| (one.is_error, one.text(), one.fix)).collect(),
    })
}
