//! Sends the simulated clients' requests to daemons, and records the replies.

use hafen_node::Input;
use hafen_protocol::MemberId;

use super::{ScheduledEvent, World};
use crate::clients::describe_value;
use crate::rng::bounds;

/// Interval at which clients end remaining standbys once all faults have ended.
const LEFTOVERS_EVERY_MS: u64 = 10_000;

impl World {
    /// Sends a client's change to a random daemon.
    pub(super) fn client_acts(&mut self) {
        let ms =
            if self.quiet { LEFTOVERS_EVERY_MS } else { self.rng.within(self.options.client_every_ms()) };
        self.after_ms(ms, ScheduledEvent::Client);
        let daemons: Vec<MemberId> = self.hosts.values().filter_map(|host| host.member()).collect();
        let Some(&to) = self.rng.pick(&daemons) else { return };
        let now_us = self.now_us;
        let movable = &self.options.configuration.movable;
        let drawn = if self.quiet {
            self.clients.end_standby(to, now_us)
        } else {
            self.clients.draw(to, self.options.hosts + self.joined, movable, now_us)
        };
        let Some((request, body)) = drawn else { return };
        self.note(Some(to.host), format_args!("client {request} asks: {body:?}"));
        self.feed(to, Input::Client { request, body });
        if self.rng.chance(30) {
            // The client disconnects early. Its change may still be applied.
            let ms = self.rng.within(bounds(0, 2_000));
            self.after_ms(ms, ScheduledEvent::ClientGone(to, request));
        }
    }

    /// Disconnects a client that has no reply yet.
    pub(super) fn client_gone(&mut self, to: MemberId, request: u64) {
        let now_us = self.now_us;
        if self.clients.answered(to, request, None, now_us).is_some() {
            self.feed(to, Input::ClientGone { request });
        }
    }

    /// Whether a change that this member acknowledges now must survive. With fencing disabled, two partitions can both accept
    /// changes, and one side's are lost.
    fn keeps_what_it_acknowledges(&self, member: MemberId) -> bool {
        let node = self.hosts.get(&member.host).and_then(|host| host.node());
        let view = node.and_then(|node| node.membership().view.as_ref());
        self.options.configuration.fencing
            || view.is_some_and(|view| view.members.len() * 2 > self.hosts.len())
    }

    /// Records a daemon's reply to a client. `summary` describes the reply in the log.
    pub(super) fn client_answered(
        &mut self,
        from: MemberId,
        request: u64,
        outcome: Option<bool>,
        summary: &str,
    ) {
        let now_us = self.now_us;
        let outcome = outcome.filter(|done| !done || self.keeps_what_it_acknowledges(from));
        if let Some(pending) = self.clients.answered(from, request, outcome, now_us) {
            let (key, value) = (&pending.key, describe_value(&pending.value));
            let at = from.host;
            self.narrate_about(
                key,
                format_args!("host{at} answers who wanted {key} to be {value}: {summary}"),
            );
            let waited_ms = (now_us - pending.asked_us) / 1_000;
            self.note(
                Some(from.host),
                format_args!("client {request} is answered after {waited_ms} ms: {summary}"),
            );
        }
    }
}
