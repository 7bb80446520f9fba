//! The coordinator's queue of configuration changes.
//!
//! Only the coordinator makes changes, and it applies each request to the current configuration. Requests that arrive while a
//! change is in flight are batched into the next one. Many clients then cost no more messages and syncs than one (group commit).

use std::collections::VecDeque;

use hafen_api::{Edit, ErrorCode, Failure, TokenEdit};
use hafen_cib::acl::{self, User};
use hafen_cib::merge;
use hafen_cib::{Cib, Patchset, Version};
use hafen_protocol::MemberId;
use hafen_protocol::message::{Change, ChangeSpec, ForwardedChange, Lineage, Message, Requester};
use hafen_vm_config::chain_guard;

use super::changes::no_quorum;
use crate::edits;
use crate::node::Node;

/// Limit of the requests in one batch.
const TOGETHER_MAXIMUM: usize = 64;
/// Limit of the total size of a batch's edits.
const TOGETHER_BYTES_MAXIMUM: usize = 256 << 10;
/// Number of earlier configurations to keep. A patchset made against one of them can be merged.
const PAST_MAXIMUM: usize = 8;
/// Limit of the origins that a change names.
const ORIGINS_MAXIMUM: usize = 4;

/// A queued request.
#[derive(Debug)]
struct QueuedChange {
    member: MemberId,
    request: u64,
    asking: ChangeSpec,
}

/// The requests that the coordinator has not applied yet.
#[derive(Debug, Default)]
pub(crate) struct ChangeQueue {
    waiting: VecDeque<QueuedChange>,
    /// Number of requests at the front of the queue that are in the change in flight.
    under_way: usize,
    /// The most recent earlier configurations, the newest last.
    past: VecDeque<Cib>,
}

/// The index of the request that failed, and the error. The index is `None` if only the batch as a whole failed.
type Fault = (Option<usize>, Failure);

impl ChangeQueue {
    /// Notes that the first `count` requests were sent as a change of `base`.
    fn batch_sent(&mut self, count: usize, base: &Cib) {
        debug_assert_eq!(self.under_way, 0, "one change is in flight at a time");
        debug_assert!(count <= self.waiting.len());
        self.under_way = count;
        self.past.push_back(base.clone());
        self.past.drain(..self.past.len().saturating_sub(PAST_MAXIMUM));
    }

    /// Ends the batch in flight. If another change came first, it was not applied, and is built again.
    pub(super) fn batch_ended(&mut self, applied: bool) {
        let count = std::mem::take(&mut self.under_way);
        if applied {
            self.waiting.drain(..count);
        }
    }
}

impl Node {
    /// Queues a member's request. One meant for an earlier coordinator is ignored, since the member sends it again.
    pub(crate) fn change_asked(&mut self, member: MemberId, asked: ForwardedChange) {
        if self.is_coordinator() && asked.succession == self.membership.successions {
            let ForwardedChange { request, asking, .. } = asked;
            self.requests.queue.waiting.push_back(QueuedChange { member, request, asking });
        }
    }

    /// Builds and sends the next change, unless one is in flight.
    pub(super) fn step_change_queue(&mut self) {
        while self.requests.queue.under_way == 0
            && !self.requests.queue.waiting.is_empty()
            && self.is_coordinator()
        {
            let forced = self.quorum.quorate() == Some(false);
            if !(forced || self.membership.term_open) {
                return;
            }
            let answer = match self.make_together(forced) {
                (count, Ok(Some(change))) => {
                    if !self.multicast(&Message::Change(Box::new(change))) {
                        return;
                    }
                    self.requests.queue.batch_sent(count, self.replica.cib());
                    continue;
                }
                (_, Ok(None)) => None,
                (_, Err(failure)) => Some(failure),
            };
            if !self.answer_front(answer) {
                return;
            }
        }
    }

    /// Replies to the first request. Returns false if the bus has no room.
    fn answer_front(&mut self, failure: Option<Failure>) -> bool {
        let Some(&QueuedChange { member, request, .. }) = self.requests.queue.waiting.front() else {
            return false;
        };
        // A success goes over the bus, so that a coordinator whose daemon has hung first learns whether its view has ended.
        if member == self.me() && failure.is_some() {
            self.change_answered(request, failure);
        } else if !self.multicast(&Message::ChangeAnswered { member, request, failure }) {
            return false;
        }
        self.requests.queue.waiting.pop_front();
        true
    }

    /// Builds a change from as many requests as fit, and returns their number with it. On an error the batch shrinks, until the
    /// failing request is the first and fails alone.
    fn make_together(&self, forced: bool) -> (usize, Result<Option<Change>, Failure>) {
        let mut bytes = 0;
        let fits = |asked: &&QueuedChange| {
            bytes += asked.asking.edits.iter().map(length).sum::<usize>();
            bytes <= TOGETHER_BYTES_MAXIMUM
        };
        let fitting = self.requests.queue.waiting.iter().take(TOGETHER_MAXIMUM).take_while(fits).count();
        let mut count = fitting.max(1);
        loop {
            match self.make(count, forced) {
                Ok(change) => return (count, Ok(change)),
                Err((_, failure)) if count == 1 => return (1, Err(failure)),
                Err((at, _)) => count = at.unwrap_or(count / 2).max(1),
            }
        }
    }

    /// Builds the change for the first `count` requests. `None` if they change nothing.
    fn make(&self, count: usize, forced: bool) -> Result<Option<Change>, Fault> {
        let base = self.replica.cib();
        let mut next = base.clone();
        for (at, asked) in self.requests.queue.waiting.iter().take(count).enumerate() {
            next = self.edited(next, asked, forced).map_err(|failure| (Some(at), failure))?;
        }
        if next.version() == base.version() {
            return Ok(None);
        }
        edits::check(base, &next).map_err(|failure| (None, failure))?;
        edits::refuse_oversized(base, &next).map_err(|failure| (None, failure))?;
        let patchset = Patchset::diff(base, &next);
        let result_digest = next.refresh_digest();
        let mut proof = base.clone();
        if patchset.apply(&mut proof).is_err() || proof.refresh_digest() != result_digest {
            return Err((None, unwritable()));
        }
        let term = self.membership.term.map_or(0, |(term, _)| term);
        let asked = || self.requests.queue.waiting.iter().take(count);
        Ok(Some(Change {
            answers: asked().map(|asked| (asked.member, asked.request)).collect(),
            lineage: if forced { self.replica.lineage } else { Lineage { term, host: self.me().host.0 } },
            base_digest: self.replica.digest().to_string(),
            patchset: Some(patchset.to_xml()),
            result_digest,
            hosts: None,
            without_quorum: forced,
            origin: self.origins(asked()),
            wall_ms: self.now.wall_ms,
        }))
    }

    /// Merges a patchset made against an earlier version into the current configuration. The client then need not retry if others
    /// have changed only other objects.
    fn merged(&self, now: &Cib, edits: &[Edit]) -> Option<Cib> {
        let [Edit::Patch { xml }] = edits else { return None };
        let patchset = Patchset::from_xml(xml).ok()?;
        let mut known = self.requests.queue.past.iter().chain([self.replica.cib()]);
        let base = known.find(|cib| cib.version() == patchset.source() && cib.version() != now.version())?;
        let (mut theirs, mut merged) = (base.clone(), now.clone());
        patchset.apply(&mut theirs).ok()?;
        merge::merge(base, &theirs, &mut merged).ok()?;
        Some(merged)
    }

    /// Applies one request to the configuration. An edit made against a version (`Edit::Patch`) fails if another request changed
    /// the same object first.
    fn edited(&self, before: Cib, asked: &QueuedChange, forced: bool) -> Result<Cib, Failure> {
        let asking = &asked.asking;
        if forced && !asking.without_quorum {
            return Err(no_quorum());
        }
        let user = asking.user.as_ref().map(user);
        let restricted = user.as_ref().filter(|user| acl::applies(&before, user));
        let merged = restricted.is_none().then(|| self.merged(&before, &asking.edits)).flatten();
        let next = match (merged, restricted) {
            (Some(merged), _) => merged,
            (None, Some(_)) => hafen_api::edited(&before, &hafen_api::without_digests(&asking.edits))?,
            (None, None) => hafen_api::edited(&before, &asking.edits)?,
        };
        edits::refuse_second_starts(&next, &asking.edits, self.now.epoch_seconds())?;
        let mut next = crate::node::without_status(next);
        match (TokenEdit::of(&asking.edits), restricted) {
            (Some(_), _) if forced => return Err(no_quorum()),
            (Some(edit), Some(user)) => edit.permitted(&before, user)?,
            (Some(_), None) => {}
            // An older configuration must not bring a revoked token back.
            (None, _) => _ = acl::tokens::keep(&before, &mut next),
        }
        edits::refuse_masks(&before, &next)?;
        if let Some(user) = restricted {
            acl::allowed(&before, &next, user).map_err(|denied| Failure::from(&denied))?;
        }
        self.refuse_unseen_lease_end(&before, &next)?;
        next.keep_lease_activation(&before);
        chain_guard::enforce(&before, &mut next)
            .map_err(|old| Failure::invalid(old.to_string(), &old.hint()))?;
        edits::ensure_nodes(&mut next, &self.replica.configured);
        Ok(self.next_version(before, next, asked))
    }

    /// Returns `next` with its author and the next epoch, or `before` if the request has changed nothing.
    fn next_version(&self, mut before: Cib, mut next: Cib, asked: &QueuedChange) -> Cib {
        // Only the coordinator sets the author and the version. A request may ask for a higher epoch, as `cibadmin --bump` does.
        let (old, Version { admin_epoch, epoch, .. }) = (before.version(), next.version());
        next.sign_as(&before);
        next.set_version(Version { admin_epoch, ..old });
        if epoch <= old.epoch && next.refresh_digest() == before.refresh_digest() {
            return before;
        }
        stamp_author(&asked.asking, &mut next, &self.replica.uname(asked.member.host));
        next.set_version(Version { admin_epoch, epoch: old.epoch + 1, num_updates: 0 });
        next
    }

    /// Lists the users and hosts that the requests came from, for the log.
    fn origins<'a>(&self, asked: impl Iterator<Item = &'a QueuedChange>) -> String {
        let mut origins: Vec<String> = Vec::new();
        for QueuedChange { member, asking, .. } in asked {
            let origin = format!("{} on {}", asking.origin, self.replica.uname(member.host));
            if !origins.contains(&origin) {
                origins.push(origin);
            }
        }
        let more = origins.len().saturating_sub(ORIGINS_MAXIMUM);
        origins.truncate(ORIGINS_MAXIMUM);
        let more = if more > 0 { format!(", and {more} more") } else { String::new() };
        format!("{}{more}", origins.join(", "))
    }
}

/// Records the author, time and host of the last change in the CIB, as Pacemaker does. Does nothing if the client sent no time.
fn stamp_author(asking: &ChangeSpec, cib: &mut Cib, uname: &str) {
    let Some(written) = &asking.written else { return };
    let (claimed_user, client) = asking.origin.split_once(": ").unwrap_or(("", &asking.origin));
    let user = asking.user.as_ref().map_or(claimed_user, |user| user.name.as_str());
    cib.sign(written, uname, client, user);
}

fn user(asker: &Requester) -> User {
    User { name: asker.name.clone(), groups: asker.groups.clone() }
}

/// Returns the approximate size of an edit in bytes.
fn length(edit: &Edit) -> usize {
    match edit {
        Edit::ReplaceAll { xml } | Edit::Patch { xml } | Edit::Create { xml, .. } | Edit::Put { xml, .. } => {
            xml.len()
        }
        Edit::Delete { .. }
        | Edit::Property { .. }
        | Edit::ResourceMeta { .. }
        | Edit::NodeAttribute { .. } => size_of::<Edit>(),
    }
}

fn unwritable() -> Failure {
    let message = "the change cannot be written as a patchset that leads to it".to_string();
    Failure { kind: ErrorCode::Invalid, message, hint: "make it in smaller steps".into() }
}
