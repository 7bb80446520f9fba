//! Streams events to a client, for as long as it has the right to read them.

use std::io;

use hafen_api::{Event, EventKind, Failure, Numbered, Reply, Request};
use hafen_cib::acl::User;
use tokio::io::AsyncRead;
use tokio::net::unix::OwnedWriteHalf;
use tokio::time::{Instant, sleep_until};

use super::caller::{RIGHTS_INTERVAL, recheck};
use super::incoming::Incoming;
use super::{SharedState, send};
use crate::users::Peer;

/// Number of events in one batch.
const EVENTS_PER_TURN: usize = 64;
/// Kinds of events after which the configuration, and so the ACLs, may have changed.
const MAY_CHANGE_RIGHTS: [EventKind; 5] =
    [EventKind::Change, EventKind::Conflict, EventKind::Coordinator, EventKind::Joined, EventKind::View];

/// A client that reads events.
pub(super) struct Follower {
    /// The number of its request.
    pub(super) number: u64,
    /// Whether the client also wants future events.
    pub(super) follow: bool,
    /// `None` if no ACL applies.
    pub(super) user: Option<User>,
    pub(super) peer: Peer,
    pub(super) surroundings: SharedState,
}

impl Follower {
    /// Sends the logged events. With `follow`, continues until the client is gone or has lost the right to them. A slow client
    /// slows only itself, and can detect missed events from their numbers.
    pub(super) async fn send(
        mut self,
        after: Option<u64>,
        incoming: &mut Incoming<impl AsyncRead + Unpin>,
        write: &mut OwnedWriteHalf,
    ) -> io::Result<()> {
        let number = self.number;
        let mut last = after.unwrap_or(0);
        let mut next_check = Instant::now() + RIGHTS_INTERVAL;
        // Number of the latest event at the last check of the rights.
        let mut judged = *self.surroundings.latest.borrow();
        loop {
            let latest = *self.surroundings.latest.borrow_and_update();
            let events = self.surroundings.events.after(last, EVENTS_PER_TURN);
            if self.follow
                && (Instant::now() >= next_check
                    || events.iter().any(|event| event.number > judged && may_change_rights(event)))
            {
                if let Err(failure) = self.still_may().await {
                    return send(write, &Numbered { number, body: Reply::Failed(failure) }).await;
                }
                (next_check, judged) = (Instant::now() + RIGHTS_INTERVAL, latest);
            }
            let was_all = events.len() < EVENTS_PER_TURN;
            for event in events {
                last = event.number;
                send(write, &Numbered { number, body: Reply::Event(Box::new(event)) }).await?;
            }
            if !was_all {
                continue;
            }
            if !self.follow {
                return send(write, &Numbered { number, body: Reply::Done { note: None } }).await;
            }
            tokio::select! {
                changed = self.surroundings.latest.changed() => changed.map_err(|_| io::ErrorKind::BrokenPipe)?,
                // Any input from the client ends the stream.
                () = incoming.stirs() => return Ok(()),
                () = sleep_until(next_check), if self.user.is_some() => {}
            }
        }
    }

    /// Checks that the user still has the right to read events.
    async fn still_may(&mut self) -> Result<(), Failure> {
        let Some(before) = &self.user else { return Ok(()) };
        let body = Request::Events { after: None, follow: true };
        self.user = recheck(self.peer, before, &body, &self.surroundings).await?;
        Ok(())
    }
}

fn may_change_rights(event: &Event) -> bool {
    MAY_CHANGE_RIGHTS.contains(&event.kind)
}
