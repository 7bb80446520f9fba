//! Adds, changes, tests and removes alert targets, and collects the record of their deliveries.

use std::time::Duration;

use hafen_api::{Edit, Event, EventKind};
use hafen_cib::{Cib, Element, NodeId};
use hafen_fix::Objection;

use super::{ConfiguredTarget, Target, configured};
use crate::{Cluster, Failure, ReadCall};

/// Limit of the recent deliveries that are listed.
pub const DELIVERIES_MAXIMUM: usize = 50;
/// Timeout of a test. It is longer than that of a delivery.
const TEST_TIMEOUT: Duration = Duration::from_secs(40);

hafen_rpc::calls! {
    /// Sends a test message as the user who sends real ones. Returns the error of the delivery, with secrets masked.
    "alert.test" => SendTestAlert { target: Target } -> Option<String>, timeout = TEST_TIMEOUT;
    /// Returns the host's newest events about deliveries.
    "alert.deliveries" => ListAlertDeliveries {} -> Vec<Event>;
}

impl ReadCall for ListAlertDeliveries {}

/// Keeps the newest events about deliveries, newest first.
pub fn newest_deliveries(events: impl IntoIterator<Item = Event>) -> Vec<Event> {
    let kinds = [EventKind::AlertSent, EventKind::AlertFailed, EventKind::AlertDropped];
    let mut found: Vec<Event> = events.into_iter().filter(|event| kinds.contains(&event.kind)).collect();
    found.sort_by_key(|event| std::cmp::Reverse((event.wall_ms, event.number)));
    found.truncate(DELIVERIES_MAXIMUM);
    found
}

/// Returns the target with this name.
pub fn named_target(cib: &Cib, name: &str) -> Result<ConfiguredTarget, Failure> {
    let missing =
        || Objection::new(&format!("there is no alert target {name:?}"), ": see `hafen alert list`", "");
    configured(cib).into_iter().find(|one| one.name == name).ok_or_else(|| missing().into())
}

/// Returns the name for a new target: the wanted one if it is free, or by default its kind with a number.
pub fn new_name(cib: &Cib, wanted: Option<String>, kind: &str) -> Result<String, Failure> {
    let is_free = |name: &String| cib.document().by_id(name).is_none();
    let mut names =
        std::iter::once(kind.to_owned()).chain((2..u32::MAX).map(|number| format!("{kind}-{number}")));
    let name = wanted.or_else(|| names.find(is_free)).unwrap_or_default();
    if is_free(&name) {
        return Ok(name);
    }
    let problem = format!("the name {name} is in use");
    Err(Objection::new(&problem, ": choose another one with --name", ". Choose another name").into())
}

fn element(cib: &Cib, name: &str) -> Result<NodeId, Failure> {
    let mut alerts = cib.section("alerts").into_iter().flat_map(Element::children);
    alerts
        .find(|one| one.id() == Some(name))
        .map(Element::node)
        .ok_or_else(|| Failure::NoSuchObject(name.to_owned()))
}

impl Cluster {
    pub fn add_alert_target(&mut self, target: &Target) -> Result<(), Failure> {
        self.edit(vec![Edit::Create { section: "alerts".to_owned(), xml: target.to_xml() }], false)
    }

    /// Removes a target. The messages that wait for it are dropped.
    pub fn remove_alert_target(&mut self, name: &str) -> Result<(), Failure> {
        named_target(&self.cib(false)?, name)?;
        self.edit(vec![Edit::Delete { id: name.to_owned(), missing_ok: false }], false)
    }

    /// Replaces the settings of a target, unless they are no longer those of `old`. Other attributes of its element stay.
    pub fn replace_alert_target(&mut self, old: &Target, new: &Target) -> Result<(), Failure> {
        let (name, values) = (&old.name, new.transport.values());
        self.change(|cib| {
            if named_target(cib, name)?.target.as_ref() != Ok(old) {
                return Err(Failure::Outdated);
            }
            let alert = element(cib, name)?;
            for (gone, _) in old.transport.values() {
                if values.iter().all(|(kept, _)| *kept != gone) {
                    cib.remove_pair(alert, "instance_attributes", &gone);
                }
            }
            for (key, value) in &values {
                cib.set_pair(
                    alert,
                    "instance_attributes",
                    &format!("{name}-instance_attributes"),
                    key,
                    value,
                );
            }
            cib.set_pair(
                alert,
                "meta_attributes",
                &format!("{name}-meta_attributes"),
                super::TYPE,
                new.transport.kind(),
            );
            Ok(())
        })
    }

    /// Enables or disables a target. A disabled one gets no messages, and those that wait for it are dropped.
    pub fn enable_alert_target(&mut self, name: &str, is_enabled: bool) -> Result<(), Failure> {
        self.change(|cib| {
            named_target(cib, name)?;
            let (alert, set) = (element(cib, name)?, format!("{name}-meta_attributes"));
            cib.set_pair(alert, "meta_attributes", &set, "enabled", &is_enabled.to_string());
            Ok(())
        })
    }

    /// Returns the recent deliveries of all hosts, newest first, and the hosts whose logs could not be read.
    pub fn alert_deliveries(&mut self) -> Result<(Vec<Event>, Vec<String>), Failure> {
        let (mut members, mut unread, mut events) = (Vec::new(), Vec::new(), Vec::new());
        for host in self.running()?.status()?.hosts {
            if host.is_member() { members.push(host.name) } else { unread.push(host.name) }
        }
        let replies = self.read_all(&members, &ListAlertDeliveries {})?;
        for (host, reply) in members.into_iter().zip(replies) {
            match reply {
                Ok(found) => events.extend(found),
                Err(_) => unread.push(host),
            }
        }
        Ok((newest_deliveries(events), unread))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::alert_targets::{AlertTransport, Webhook};

    fn webhook(headers: &[&str]) -> Target {
        let headers = headers.iter().map(|header| (*header).to_owned()).collect();
        let hook = Webhook { url: "http://127.0.0.1/hook".to_owned(), headers, ca_file: None };
        Target::new("chat", AlertTransport::Webhook(hook)).expect("a valid target")
    }

    #[test]
    fn an_edit_replaces_the_settings_and_keeps_a_target_disabled() {
        let (old, new) = (webhook(&["A: 1", "B: 2"]), webhook(&["B: 3"]));
        let mut cluster = Cluster::of_draft(Cib::new());
        cluster.add_alert_target(&old).expect("added");
        cluster.enable_alert_target("chat", false).expect("disabled");
        cluster.replace_alert_target(&old, &new).expect("replaced");
        let cib = cluster.cib(false).expect("a draft");
        assert_eq!(
            configured(&cib),
            [ConfiguredTarget { name: "chat".to_owned(), enabled: false, target: Ok(new) }]
        );
        assert!(matches!(cluster.replace_alert_target(&old, &old), Err(Failure::Outdated)));
        assert!(new_name(&cib, Some("chat".to_owned()), "mail").is_err());
        assert_eq!(new_name(&cib, None, "chat").expect("a free name"), "chat-2");
    }

    #[test]
    fn only_the_newest_deliveries_are_listed() {
        let event = |wall_ms: u64| {
            let kind = if wall_ms.is_multiple_of(2) { EventKind::AlertSent } else { EventKind::Plan };
            Event { wall_ms, kind, ..Event::default() }
        };
        let found = newest_deliveries((0..1000).map(event));
        assert_eq!((found.len(), found[0].wall_ms, found[1].wall_ms), (DELIVERIES_MAXIMUM, 998, 996));
    }
}
