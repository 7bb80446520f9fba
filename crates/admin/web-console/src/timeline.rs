//! The cache of the cluster's timeline, which all users and pages share.
//!
//! Each request reads the local daemon's new events with its user's rights. That needs the right to read the whole cluster, which
//! covers everything in the cache. The other hosts' logs are read in the background, so a slow host delays no page for long.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::time::{Duration, Instant};

use hafen_client::ClientError;
use hafen_operations::timeline::{ActivityEntry, Facts, HostLog, Timeline};
use hafen_operations::{Cluster, Failure};
use serde::Serialize;
use tokio::sync::Mutex;
use utoipa::ToSchema;

use crate::access::User;
use crate::answers::ApiError;
use crate::live::now_ms;
use crate::server::{ANSWER_TIMEOUT, Console};

/// Lifetime of a timeline without new events. The downtime of an open incident grows meanwhile.
const TIMELINE_KEPT: Duration = Duration::from_secs(10);
/// Lifetime of the activity, since tasks change without events.
const ACTIVITY_KEPT: Duration = Duration::from_secs(1);
/// After a rebuild, pause for this multiple of its duration, so that a burst of events does not keep the daemon busy.
const REST_FACTOR: u32 = 4;
const REST_MAXIMUM: Duration = Duration::from_secs(1);
/// Pause between reads of the other logs: after a failure, and after any other event or an unsuccessful read.
const READ_PAUSES: [Duration; 2] = [Duration::from_secs(3), Duration::from_secs(30)];
/// The time for which a request waits for the other logs, if the local one may lack events.
const READ_WAIT: Duration = Duration::from_millis(1500);

/// The logs that a reply is based on.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct Coverage {
    /// The time of the oldest event.
    since_ms: u64,
    now_ms: u64,
    /// The members whose logs could not be read. Events that only they have seen are missing.
    unread: Vec<String>,
}

#[derive(Default)]
pub(crate) struct TimelineCache(Arc<Mutex<Cached>>);

/// The state of the local log when the other logs were last requested.
struct Read {
    at: Instant,
    news: Option<(u64, u64)>,
    trouble_ms: Option<u64>,
    gap_ms: Option<u64>,
    hosts: Vec<String>,
    reply: Option<Receiver<BTreeMap<String, HostLog>>>,
}

struct Built {
    at: Instant,
    rest: Duration,
    news: Option<(u64, u64)>,
}

#[derive(Default)]
pub(crate) struct Cached {
    own: HostLog,
    others: BTreeMap<String, HostLog>,
    unread: Vec<String>,
    read: Option<Read>,
    built: Option<Built>,
    activity: Option<(Instant, Vec<ActivityEntry>)>,
    pub(crate) facts: Facts,
    pub(crate) timeline: Timeline,
}

/// Runs `act` on the current timeline. Requests wait for their turn before they take one of the console's threads.
pub(crate) async fn with_timeline<T: Send + 'static>(
    console: &Arc<Console>,
    user: &User,
    act: impl FnOnce(&mut Cached, &mut Cluster) -> Result<T, ApiError> + Send + 'static,
) -> Result<T, ApiError> {
    let mut cached = Arc::clone(&console.timeline.0).lock_owned().await;
    let (own, name) = (Arc::clone(console), user.name.clone());
    let work = console.work(user, move |cluster| {
        cached.update(&own, &name, cluster)?;
        act(&mut cached, cluster)
    });
    work.await
}

impl Cached {
    fn update(&mut self, console: &Console, user: &str, cluster: &mut Cluster) -> Result<(), Failure> {
        self.own.update::<ClientError>(|after| {
            console.connect(user, ANSWER_TIMEOUT)?.events(after, false)?.collect()
        })?;
        let (began, news) = (Instant::now(), self.own.last_news());
        let is_due = self.built.as_ref().is_none_or(|built| {
            built.at.elapsed() >= if built.news == news { TIMELINE_KEPT } else { built.rest }
        });
        if is_due {
            self.facts.update(cluster, now_ms())?;
        }
        let took = began.elapsed();
        let wait = self.read_others(console, user)?;
        if self.receive_others(wait) || is_due {
            let began = Instant::now();
            if !is_due {
                self.facts.update(cluster, now_ms())?;
            }
            let mut logs: BTreeMap<&str, &HostLog> =
                self.others.iter().map(|(host, log)| (host.as_str(), log)).collect();
            logs.insert(&self.facts.status.host, &self.own);
            self.timeline = Timeline::of(&logs, &self.facts);
            let rest = REST_MAXIMUM.min((took + began.elapsed()) * REST_FACTOR);
            (self.built, self.activity) = (Some(Built { at: Instant::now(), rest, news }), None);
        }
        Ok(())
    }

    /// Requests the other logs if that is due. Returns how long to wait for them.
    fn read_others(&mut self, console: &Console, user: &str) -> Result<Duration, Failure> {
        let (news, trouble_ms, gap_ms) =
            (self.own.last_news(), self.own.last_trouble_ms(), self.own.last_gap_ms());
        let lacks_events = self.read.as_ref().is_none_or(|read| read.gap_ms != gap_ms);
        let is_due = |read: &Read| {
            let pause = READ_PAUSES[usize::from(read.trouble_ms == trouble_ms)];
            read.reply.is_none()
                && read.at.elapsed() >= pause
                && (read.news != news || !self.unread.is_empty())
        };
        if !lacks_events && !self.read.as_ref().is_some_and(is_due) {
            return Ok(Duration::ZERO);
        }
        let hosts = self.facts.hosts_to_read(&self.own);
        let (client, asked) = (console.connect(user, ANSWER_TIMEOUT)?, hosts.clone());
        let (sender, reply) = mpsc::channel();
        std::thread::spawn(move || {
            drop(sender.send(Cluster::of_daemon(client).read_logs(&asked).unwrap_or_default()))
        });
        self.read = Some(Read { at: Instant::now(), news, trouble_ms, gap_ms, hosts, reply: Some(reply) });
        Ok(if lacks_events { READ_WAIT } else { Duration::ZERO })
    }

    /// Takes the other logs if they have arrived, and returns whether they have.
    fn receive_others(&mut self, wait: Duration) -> bool {
        let Some(read) = &mut self.read else { return false };
        let mut logs = match read.reply.as_ref().map(|reply| reply.recv_timeout(wait)) {
            Some(Ok(logs)) => logs,
            Some(Err(RecvTimeoutError::Disconnected)) => BTreeMap::new(),
            Some(Err(RecvTimeoutError::Timeout)) if !wait.is_zero() => {
                self.unread.clone_from(&read.hosts);
                return false;
            }
            Some(Err(RecvTimeoutError::Timeout)) | None => return false,
        };
        read.reply = None;
        self.unread = read.hosts.iter().filter(|host| !logs.contains_key(*host)).cloned().collect();
        // The last copy of a log stays while its host is away or silent.
        let hosts = &self.facts.status.hosts;
        let is_away = |name: &String| hosts.iter().any(|host| host.name == *name && !host.is_member());
        self.others.retain(|name, _| read.hosts.contains(name) || is_away(name));
        self.others.append(&mut logs);
        true
    }

    pub(crate) fn coverage(&self) -> Coverage {
        Coverage { since_ms: self.timeline.since_ms, now_ms: now_ms(), unread: self.unread.clone() }
    }

    /// Returns the activity, newest first.
    pub(crate) fn activity(&mut self, cluster: &mut Cluster) -> &[ActivityEntry] {
        let kept = self.activity.take().filter(|(at, _)| at.elapsed() < ACTIVITY_KEPT);
        // A daemon of the previous release has no tasks.
        let current = kept.unwrap_or_else(|| {
            (
                Instant::now(),
                self.timeline.activity(&self.facts.changes, &cluster.tasks().unwrap_or_default()),
            )
        });
        &self.activity.insert(current).1
    }
}
