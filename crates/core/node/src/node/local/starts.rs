//! Publishes that this host's executor refuses all starts, and why, in a transient attribute.

use std::collections::BTreeMap;

use hafen_protocol::message::{Message, ResourceHistory};

use crate::events;
use crate::history;
use crate::membership::Phase;
use crate::node::Node;
use crate::released_texts;
use crate::replica::{HostRecord, HostState};

/// The attribute that holds the reason. Pacemaker's tools hide names that begin with `#`.
const ATTRIBUTE: &str = "#starts-refused";

/// The executor's last report on whether it accepts starts.
#[derive(Debug, Default)]
pub(crate) struct Starts {
    /// The reason why it refuses starts. `Some(None)` if it accepts them, and `None` before its first report.
    refused: Option<Option<String>>,
    /// Whether that report was broadcast in this view.
    is_sent: bool,
}

impl Starts {
    /// Allows another broadcast, because that of the old view may be lost.
    pub(crate) fn view_changed(&mut self) {
        self.is_sent = false;
    }
}

/// Returns the reason why a member refuses all starts, if it does.
pub(crate) fn refusal(record: &HostRecord) -> Option<&str> {
    let attribute = record.status.attributes.get(ATTRIBUTE).map(String::as_str);
    attribute.filter(|_| *record.state() == HostState::Member)
}

impl Node {
    /// Handles the executor's report on whether it accepts starts.
    pub(crate) fn on_start_refusal(&mut self, refused: Option<String>) {
        match &refused {
            None if self.own_refusal().is_none() => {}
            refused => {
                self.log(events::starts(refused.as_deref()));
            }
        }
        self.local.starts = Starts { refused: Some(refused), is_sent: false };
    }

    fn own_refusal(&self) -> Option<&String> {
        self.replica.hosts.get(&self.me().host)?.status.attributes.get(ATTRIBUTE)
    }

    /// Returns the resources whose start failed here only because this host refuses all starts.
    pub fn resources_refused_here(&self) -> Vec<String> {
        let Some(reason) = self.own_refusal() else { return Vec::new() };
        let histories = self.replica.hosts.get(&self.me().host).map(|record| &record.status.resources);
        let refused = |history: &ResourceHistory| {
            history::reported_failure(history)
                .is_some_and(|failure| released_texts::is_refused_start(failure, reason))
        };
        let resources = histories.into_iter().flatten().filter(|(_, history)| refused(history));
        resources.map(|(resource, _)| resource.clone()).collect()
    }

    /// Broadcasts the attribute if it differs from the executor's report.
    pub(crate) fn step_starts(&mut self) {
        let Some(refused) = &self.local.starts.refused else { return };
        let host = self.me().host;
        let Some(record) = self.replica.hosts.get(&host) else { return };
        if self.local.starts.is_sent
            || self.membership.phase != Phase::Synchronised
            || record.status.attributes.get(ATTRIBUTE) == refused.as_ref()
        {
            return;
        }
        let values = BTreeMap::from([(ATTRIBUTE.to_owned(), refused.clone())]);
        self.local.starts.is_sent =
            self.multicast(&Message::Attributes { host, values, transition_key: None });
    }

    /// Returns a status warning for each host that refuses starts.
    pub(crate) fn refusing_hosts(&self) -> Vec<String> {
        let refusal_of =
            |record: &HostRecord| Some(format!("{} starts nothing: {}", record.uname, refusal(record)?));
        self.replica.hosts.values().filter_map(refusal_of).collect()
    }
}
