//! The corrections that concern one resource on one host. No constraint can express them: a negative score is a ban, a positive
//! one would open a host that is closed, and `on-fail` applies to all hosts.

use std::collections::{BTreeMap, BTreeSet};

use hafen_cib::{Cib, Element};

use crate::input::history::OnFail;
use crate::input::record::{Record, rc};
use crate::ledger::Cause;
use crate::model::{Cluster, NodeIndex, ResourceId};
use crate::score::INFINITY;

/// The element of the status section that lists them in the scheduler's input.
const SECTION: &str = "hafen_host_corrections";
/// The names of its children.
pub(crate) const BAN: &str = "ban";
pub(crate) const AVOID: &str = "avoid";
pub(crate) const EXCUSE: &str = "excuse";
pub(crate) const STAY: &str = "stay";

/// Score for the hosts that a resource does not avoid, on top of its stickiness. It outweighs ordinary preferences, but not
/// mandatory constraints.
const PREFERRED_SCORE: i32 = INFINITY / 5;

pub(crate) fn add(cib: &mut Cib, kind: &str, resource: &str, host: &str) {
    let known = cib.status().and_then(|status| status.child(SECTION)).map(Element::node);
    let status = cib.status_or_new();
    let section = known.unwrap_or_else(|| cib.document_mut().append_element(status, SECTION));
    cib.document_mut().append_new(section, kind).with("rsc", resource).with("node", host);
}

impl<'a> Cluster<'a> {
    /// Returns the corrections of one kind, as the names of resource and host.
    fn host_corrections(&self, kind: &'static str) -> impl Iterator<Item = (&'a str, &'a str)> + use<'a> {
        let section = self.document.root().child("status").and_then(|status| status.child(SECTION));
        let all = section.into_iter().flat_map(Element::children).filter(move |one| one.name() == kind);
        all.filter_map(|one| one.attribute("rsc").zip(one.attribute("node")))
    }

    /// Makes the resources unmanaged that are to stay on their hosts. Instances on other hosts remain managed.
    fn apply_stays(&mut self) {
        let stays: BTreeSet<(&str, &str)> = self.host_corrections(STAY).collect();
        if stays.is_empty() {
            return;
        }
        for resource in self.resource_ids() {
            let [node] = self.rsc(resource).running_on[..] else { continue };
            if stays.contains(&(self.shared_name(resource).as_str(), self.node(node).uname.as_str())) {
                self.stop_managing(resource);
            }
        }
    }

    /// Applies the bans and stays, and raises the scores of the allowed hosts that a resource does not avoid.
    pub(crate) fn apply_host_corrections(&mut self) {
        self.apply_stays();
        for (name, host) in self.host_corrections(BAN) {
            if let (Some(resource), Some(node)) = (self.find_configured(name), self.node_by_name(host)) {
                self.ban(resource, node, Cause::StorageUnreadable);
            }
        }
        let mut avoided: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
        for (name, host) in self.host_corrections(AVOID) {
            avoided.entry(name).or_default().insert(host);
        }
        for (name, hosts) in avoided {
            let Some(resource) = self.find_configured(name) else { continue };
            let is_avoided =
                |cluster: &Self, node: NodeIndex| hosts.contains(cluster.node(node).uname.as_str());
            let known = self.rsc(resource);
            let leaves = known.running_on.iter().any(|node| is_avoided(self, *node));
            let stickiness = if leaves { known.stickiness.max(0) } else { 0 };
            let amount = PREFERRED_SCORE.saturating_add(stickiness).min(INFINITY - 1);
            self.note_not_avoided(resource, amount);
            for node in self.node_indices() {
                let weight = &self.rsc(resource).placing.allowed[node.at()];
                if weight.present && weight.score >= 0 && !is_avoided(self, node) {
                    self.add_score(resource, node, amount, Cause::NotAvoided);
                }
            }
        }
    }

    /// Returns the reaction to a failure that is excused. A configured `on-fail` wins, and a resource that is found stopped is
    /// recovered as usual.
    pub(crate) fn excused_on_fail(
        &mut self,
        resource: ResourceId,
        node: NodeIndex,
        record: &Record<'a>,
    ) -> Option<OnFail> {
        let on_fail = match record.task {
            _ if record.rc == rc::NOT_RUNNING => return None,
            "monitor" if record.interval_ms > 0 => OnFail::Ignore,
            // After these the state is unknown, so the resource must not count as running or as stopped.
            "monitor" | "stop" => OnFail::Block,
            _ => return None,
        };
        let wanted = (self.rsc(resource).element.id()?, self.node(node).uname.as_str());
        self.host_corrections(EXCUSE).find(|(name, host)| (*name, *host) == wanted)?;
        let task = self.task(record.task);
        let settings = self.settings_for(Some(resource), task, record.interval_ms);
        (!settings.values.contains_key("on_fail")).then_some(on_fail)
    }
}
