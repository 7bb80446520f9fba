//! Simulated clients that change the configuration, and record which changes were acknowledged.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use hafen_api::{Edit, Request};
use hafen_protocol::MemberId;

use crate::configuration::{primitive, uname};
use crate::rng::{SeededRng, bounds};

/// Number of marker attributes that clients write per node. It is enough to have several changes in flight at once.
const MARKERS: u64 = 6;
/// Time for which clients do not change a key after a change with an unknown outcome, in microseconds.
const UNKNOWN_REST_US: u64 = 120_000_000;

/// The part of the configuration that a change affects. Changes with different keys are independent.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Key {
    /// A permanent attribute of a node.
    Attribute { node: String, name: String },
    /// A resource or constraint.
    Element {
        id: String,
        /// The XML attribute that holds the value. With `None`, only the element's existence matters.
        attribute: Option<&'static str>,
    },
    /// A meta attribute of a resource.
    Meta { resource: String, name: String },
}

impl fmt::Display for Key {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Key::Attribute { node: of, name } | Key::Meta { resource: of, name } => {
                write!(formatter, "{name} of {of}")
            }
            Key::Element { id, .. } => formatter.write_str(id),
        }
    }
}

/// The value of a key. `None` means that the key is absent.
pub type Value = Option<String>;

/// Formats a value for messages.
pub fn describe_value(value: &Value) -> &str {
    match value.as_deref() {
        None => "absent",
        Some("") => "there",
        Some(text) => text,
    }
}

/// The clients' record of one key.
#[derive(Debug, Clone, Default)]
pub struct KeyRecord {
    /// The last acknowledged value, and the time of the acknowledgement in simulated microseconds.
    pub acknowledged: Option<(Value, u64)>,
    /// Values requested since then whose outcome is unknown.
    pub possible: Vec<Value>,
    busy: bool,
    rest_until_us: u64,
}

/// A request that has no reply yet.
#[derive(Debug, Clone)]
pub struct Pending {
    pub key: Key,
    pub value: Value,
    /// Whether the request overrides a missing quorum. Such a change need not survive.
    pub without_quorum: bool,
    /// Time of the request, in simulated microseconds.
    pub asked_us: u64,
}

/// All clients of a cluster.
#[derive(Debug)]
pub struct Clients {
    rng: SeededRng,
    overrides: bool,
    /// Whether moves are the most frequent kind of change.
    restless: bool,
    next_request: u64,
    pub ledger: BTreeMap<Key, KeyRecord>,
    pending: BTreeMap<(MemberId, u64), Pending>,
    /// Number of acknowledged changes.
    pub acknowledged: u64,
    /// Number of refused changes.
    pub refused: u64,
    /// Number of changes with an unknown outcome.
    pub unknown: u64,
    next_value: u64,
    next_created: u64,
    /// Hosts that were removed from the cluster.
    removed: BTreeSet<String>,
}

impl Clients {
    /// Creates the clients. With `overrides`, some of their changes override a missing quorum.
    pub fn new(rng: SeededRng, overrides: bool, restless: bool) -> Clients {
        Clients {
            rng,
            overrides,
            restless,
            next_request: 1,
            ledger: BTreeMap::new(),
            pending: BTreeMap::new(),
            acknowledged: 0,
            refused: 0,
            unknown: 0,
            next_value: 1,
            next_created: 1,
            removed: BTreeSet::new(),
        }
    }

    /// Draws a change to send to a daemon, and returns the request with its number. `movable` lists the resources that may be
    /// moved.
    pub fn draw(
        &mut self,
        to: MemberId,
        hosts: u32,
        movable: &[String],
        now_us: u64,
    ) -> Option<(u64, Request)> {
        let node = uname(u32::try_from(self.rng.within(bounds(1, u64::from(hosts)))).unwrap_or(1));
        let (markers, moves) = if self.restless { (4, 12) } else { (10, 3) };
        let kinds =
            [("marker", markers), ("standby", 2), ("move", moves), ("role", 2), ("create", 2), ("delete", 2)];
        let kind = self.rng.pick_weighted(&kinds)?;
        let resource = self.rng.pick(movable).cloned();
        let (key, value, edit) = match kind {
            "standby" => self.standby(node)?,
            "move" => self.moving(&resource?, node),
            "role" => self.role(resource?),
            "create" => self.create()?,
            "delete" => self.delete()?,
            _ => self.marker(node),
        };
        let without_quorum = self.overrides && self.rng.chance(400);
        self.ask(to, key, value, edit, without_quorum, now_us)
    }

    fn ask(
        &mut self,
        to: MemberId,
        key: Key,
        value: Value,
        edit: Edit,
        without_quorum: bool,
        now_us: u64,
    ) -> Option<(u64, Request)> {
        let knowledge = self.ledger.entry(key.clone()).or_default();
        if knowledge.busy || knowledge.rest_until_us > now_us {
            return None;
        }
        knowledge.busy = true;
        let number = self.next_request;
        self.next_request += 1;
        self.pending.insert((to, number), Pending { key, value, without_quorum, asked_us: now_us });
        let origin = format!("client {number}");
        Some((number, Request::Change { edits: vec![edit], without_quorum, origin, written: None }))
    }

    fn marker(&mut self, node: String) -> (Key, Value, Edit) {
        let name = format!("marker-{}", self.rng.within(bounds(1, MARKERS)));
        let value = Some(self.next_value.to_string());
        self.next_value += 1;
        let edit = Edit::NodeAttribute { node: node.clone(), name: name.clone(), value: value.clone() };
        (Key::Attribute { node, name }, value, edit)
    }

    fn standby(&mut self, node: String) -> Option<(Key, Value, Edit)> {
        let in_standby = |(key, known): (&Key, &KeyRecord)| match key {
            Key::Attribute { node, name } if name == "standby" => {
                let may_be = known.possible.iter().any(Option::is_some);
                let is = known.acknowledged.as_ref().is_some_and(|(value, _)| value.is_some());
                let there = !self.removed.contains(node);
                (there && (known.busy || may_be || is)).then(|| node.clone())
            }
            _ => None,
        };
        let (node, value) = match self.ledger.iter().find_map(in_standby) {
            Some(node) => (node, None),
            None => (node, Some("on".to_owned())),
        };
        let name = "standby".to_owned();
        let edit = Edit::NodeAttribute { node: node.clone(), name: name.clone(), value: value.clone() };
        Some((Key::Attribute { node, name }, value, edit))
    }

    /// Returns a request that ends a remaining standby, for the end of a run.
    pub fn end_standby(&mut self, to: MemberId, now_us: u64) -> Option<(u64, Request)> {
        let node = match self.standby(String::new())? {
            (Key::Attribute { node, .. }, None, _) => node,
            _ => self.standby_whose_end_may_be_lost()?,
        };
        let name = "standby".to_owned();
        let edit = Edit::NodeAttribute { node: node.clone(), name: name.clone(), value: None };
        self.ask(to, Key::Attribute { node, name }, None, edit, false, now_us)
    }

    /// Proceeding without a host gives up the changes that only that host had, so an earlier standby may be back.
    fn standby_whose_end_may_be_lost(&self) -> Option<String> {
        self.ledger.iter().find_map(|(key, known)| match key {
            Key::Attribute { node, name } if name == "standby" && !self.is_void(key) => {
                (known.acknowledged.is_none() && !known.possible.is_empty()).then(|| node.clone())
            }
            _ => None,
        })
    }

    fn moving(&mut self, resource: &str, node: String) -> (Key, Value, Edit) {
        let id = format!("cli-prefer-{resource}");
        let key = Key::Element { id: id.clone(), attribute: Some("node") };
        let there = self
            .ledger
            .get(&key)
            .and_then(|known| known.acknowledged.clone())
            .is_some_and(|(v, _)| v.is_some());
        if there && self.rng.chance(500) {
            return (key, None, Edit::Delete { id, missing_ok: true });
        }
        let xml = format!(
            r#"<rsc_location id="{id}" rsc="{resource}" role="Started" node="{node}" score="INFINITY"/>"#
        );
        (key, Some(node), Edit::Put { section: "constraints".to_owned(), xml })
    }

    fn role(&mut self, resource: String) -> (Key, Value, Edit) {
        let name = "target-role".to_owned();
        let value =
            if self.rng.chance(350) { Some("Stopped".to_owned()) } else { Some("Started".to_owned()) };
        let edit =
            Edit::ResourceMeta { resource: resource.clone(), name: name.clone(), value: value.clone() };
        (Key::Meta { resource, name }, value, edit)
    }

    fn create(&mut self) -> Option<(Key, Value, Edit)> {
        let there = |(key, known): &(&Key, &KeyRecord)| {
            matches!(key, Key::Element { attribute: None, .. })
                && known.acknowledged.as_ref().is_some_and(|(value, _)| value.is_some())
        };
        if self.ledger.iter().filter(there).count() >= 3 {
            return None;
        }
        let id = format!("made{}", self.next_created);
        self.next_created += 1;
        let migrate =
            if self.rng.chance(500) { vec![("allow-migrate", "true".to_owned())] } else { Vec::new() };
        let xml = primitive(&id, &migrate, &mut self.rng);
        let key = Key::Element { id, attribute: None };
        Some((key, Some(String::new()), Edit::Create { section: "resources".to_owned(), xml }))
    }

    fn delete(&mut self) -> Option<(Key, Value, Edit)> {
        let made = |(key, known): (&Key, &KeyRecord)| match key {
            Key::Element { id, attribute: None } => {
                known.acknowledged.as_ref().is_some_and(|(value, _)| value.is_some()).then(|| id.clone())
            }
            _ => None,
        };
        let all: Vec<String> = self.ledger.iter().filter_map(made).collect();
        let id = self.rng.pick(&all)?.clone();
        let key = Key::Element { id: id.clone(), attribute: None };
        Some((key, None, Edit::Delete { id, missing_ok: true }))
    }

    /// Records a daemon's reply: the change is acknowledged (`Some(true)`), refused (`Some(false)`), or has an unknown outcome
    /// (`None`).
    pub fn answered(
        &mut self,
        from: MemberId,
        number: u64,
        outcome: Option<bool>,
        now_us: u64,
    ) -> Option<Pending> {
        let pending = self.pending.remove(&(from, number))?;
        let knowledge = self.ledger.entry(pending.key.clone()).or_default();
        knowledge.busy = false;
        match outcome {
            Some(true) if !pending.without_quorum => {
                self.acknowledged += 1;
                knowledge.acknowledged = Some((pending.value.clone(), now_us));
                knowledge.possible.clear();
            }
            Some(false) => self.refused += 1,
            _ => {
                self.unknown += 1;
                knowledge.possible.push(pending.value.clone());
                knowledge.rest_until_us = now_us + UNKNOWN_REST_US;
            }
        }
        Some(pending)
    }

    /// Allows all changes acknowledged so far to be lost. The next acknowledgement of each key is binding again.
    pub fn promises_end(&mut self) {
        for knowledge in self.ledger.values_mut() {
            knowledge.possible.extend(knowledge.acknowledged.take().map(|(value, _)| value));
        }
    }

    /// Marks all pending requests to a daemon that has ended as having an unknown outcome.
    pub fn daemon_gone(&mut self, member: MemberId, now_us: u64) {
        let numbers: Vec<u64> =
            self.pending.keys().filter(|(to, _)| *to == member).map(|(_, number)| *number).collect();
        for number in numbers {
            self.answered(member, number, None, now_us);
        }
    }

    /// Records that a host was removed, so that its attributes are not checked.
    pub fn host_removed(&mut self, name: &str) {
        self.removed.insert(name.to_owned());
    }

    /// Whether a key belongs to a removed host.
    pub fn is_void(&self, key: &Key) -> bool {
        matches!(key, Key::Attribute { node, .. } if self.removed.contains(node))
    }

    /// Returns the requests that have no reply yet.
    pub fn pending(&self) -> impl Iterator<Item = (MemberId, &Pending)> {
        self.pending.iter().map(|((to, _), pending)| (*to, pending))
    }
}
