//! Node attributes, cluster options and defaults: name-value pairs in sets, in the configuration or in the status.

use hafen_analysis::preview;
use hafen_cib::values::Score;
use hafen_cib::{Cib, Element, NodeId, PairIds};
use hafen_scheduler::bundles::primitive_on;

use crate::cluster::now;
use crate::{Cluster, Failure, TransientChange};

/// The kind of object that an attribute belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scope {
    /// Cluster options.
    Cluster,
    /// Defaults for the meta attributes of all resources.
    ResourceDefaults,
    /// Defaults for the options of all operations.
    OperationDefaults,
    /// Permanent attributes of a host.
    Host,
    /// The capacity of a host.
    Utilization,
    /// Attributes of a host that last until it leaves the cluster.
    Transient,
    Tickets,
}

impl Scope {
    /// The CIB section that holds attributes of this scope.
    #[must_use]
    pub fn section(self) -> &'static str {
        match self {
            Self::Cluster => "crm_config",
            Self::ResourceDefaults => "rsc_defaults",
            Self::OperationDefaults => "op_defaults",
            Self::Host | Self::Utilization => "nodes",
            Self::Transient => "status",
            Self::Tickets => "tickets",
        }
    }

    /// Whether attributes of this scope belong to a host.
    #[must_use]
    pub fn is_of_host(self) -> bool {
        matches!(self, Self::Host | Self::Utilization | Self::Transient)
    }
}

/// The owner of attributes: a scope, and a host if the scope needs one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AttributeOwner {
    pub scope: Scope,
    /// `None` if the scope does not belong to a host.
    pub host: Option<Host>,
}

/// A configured host.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Host {
    pub name: String,
    /// The node id in the configuration.
    pub id: String,
}

/// An attribute and its location in the CIB.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Attribute {
    pub name: String,
    pub value: String,
    /// The id of the pair. Empty if the attribute is not in the configuration.
    pub id: String,
    /// The id of the set that holds it.
    pub set: String,
}

impl AttributeOwner {
    /// Returns the holder for a scope. `host` is ignored if the scope does not belong to a host.
    ///
    /// # Errors
    /// [`Failure::NoSuchHost`]
    pub fn find(cib: &Cib, scope: Scope, host: &str) -> Result<Self, Failure> {
        if !scope.is_of_host() {
            return Ok(Self { scope, host: None });
        }
        let id = node(cib, host).and_then(|node| node.id().map(str::to_owned));
        let id = id.ok_or_else(|| Failure::NoSuchHost(host.to_owned()))?;
        Ok(Self { scope, host: Some(Host { name: host.to_owned(), id }) })
    }

    /// Returns the element name of the sets, and the id to give a new set.
    #[must_use]
    pub fn set(&self) -> (&'static str, String) {
        let id = self.host.as_ref().map_or("", |host| host.id.as_str());
        match self.scope {
            Scope::Cluster => ("cluster_property_set", "cib-bootstrap-options".to_owned()),
            Scope::ResourceDefaults | Scope::OperationDefaults => {
                ("meta_attributes", format!("{}-options", self.scope.section()))
            }
            Scope::Transient => ("instance_attributes", format!("status-{id}")),
            Scope::Tickets => ("instance_attributes", "status-tickets".to_owned()),
            Scope::Host => ("instance_attributes", format!("nodes-{id}")),
            Scope::Utilization => ("utilization", format!("nodes-{id}-utilization")),
        }
    }

    /// The element that holds the sets.
    fn element<'a>(&self, cib: &'a Cib) -> Option<Element<'a>> {
        match (self.scope, &self.host) {
            (Scope::Transient, Some(host)) => state(cib, host)?.child("transient_attributes"),
            (Scope::Tickets, _) => cib.status()?.child("tickets"),
            (_, Some(host)) => node(cib, &host.name),
            (_, None) => cib.section(self.scope.section()),
        }
    }

    fn element_or_new(&self, cib: &mut Cib) -> NodeId {
        if let Some(element) = self.element(cib) {
            return element.node();
        }
        match (self.scope, &self.host) {
            (Scope::Transient, Some(host)) => {
                let status = cib.status_or_new();
                let state = state(cib, host).map(|state| state.node());
                let document = cib.document_mut();
                let state = state.unwrap_or_else(|| {
                    let state = document.append_element(status, "node_state");
                    document.set_attribute(state, "id", &host.id);
                    document.set_attribute(state, "uname", &host.name);
                    state
                });
                let attributes = document.append_element(state, "transient_attributes");
                document.set_attribute(attributes, "id", &host.id);
                attributes
            }
            (Scope::Tickets, _) => {
                let status = cib.status_or_new();
                cib.document_mut().append_element(status, "tickets")
            }
            _ => cib.section_or_new(self.scope.section()),
        }
    }

    fn pairs<'a>(&self, cib: &'a Cib) -> impl Iterator<Item = (Element<'a>, Element<'a>)> {
        let (kind, _) = self.set();
        let sets = self.element(cib).into_iter().flat_map(move |element| element.children_named(kind));
        sets.flat_map(|set| set.children_named("nvpair").map(move |pair| (set, pair)))
    }

    /// All attributes, in the order of the configuration.
    #[must_use]
    pub fn attributes(&self, cib: &Cib) -> Vec<Attribute> {
        let text = |element: Element<'_>, name: &str| element.attribute(name).unwrap_or_default().to_owned();
        let attribute = |(set, pair): (Element<'_>, Element<'_>)| Attribute {
            name: text(pair, "name"),
            value: text(pair, "value"),
            id: text(pair, "id"),
            set: text(set, "id"),
        };
        self.pairs(cib).map(attribute).collect()
    }

    /// Returns the attributes with this name, restricted to the given ids.
    #[must_use]
    pub fn named(&self, cib: &Cib, name: &str, ids: PairIds<'_>) -> Vec<Attribute> {
        let fits = |wanted: Option<&str>, actual: &str| wanted.is_none_or(|wanted| wanted == actual);
        let mut found = self.attributes(cib);
        found.retain(|one| one.name == name && fits(ids.pair, &one.id) && fits(ids.set, &one.set));
        found
    }

    /// Updates an existing pair, or adds a new one.
    pub fn put(&self, cib: &mut Cib, ids: PairIds<'_>, name: &str, value: &str) {
        let element = self.element_or_new(cib);
        let (kind, default_id) = self.set();
        // A new pair goes into the default set even if there are others, since they may apply only at certain times.
        let is_old = !self.named(cib, name, PairIds { set: None, ..ids }).is_empty();
        let ids = if is_old { ids } else { PairIds { set: ids.set.or(Some(&default_id)), ..ids } };
        let new = |old: Option<&str>| old.map_or_else(|| value.to_owned(), |old| added(old, value));
        cib.set_pair_at(element, (kind, &default_id), ids, name, new);
    }

    fn remove(&self, cib: &mut Cib, id: &str) {
        let found = self.pairs(cib).find(|(_, pair)| pair.id() == Some(id)).map(|(_, pair)| pair.node());
        if let Some(pair) = found {
            cib.document_mut().remove(pair);
        }
    }
}

fn node<'a>(cib: &'a Cib, name: &str) -> Option<Element<'a>> {
    cib.nodes()?.children_named("node").find(|node| node.attribute("uname") == Some(name))
}

fn state<'a>(cib: &'a Cib, host: &Host) -> Option<Element<'a>> {
    cib.node_states().find(|state| state.id() == Some(host.id.as_str()))
}

/// Returns `value`, or the sum with `old` for `value++` and `value+=N`. There, `value` is literal: the name of the XML attribute.
fn added(old: &str, value: &str) -> String {
    let score = |text| Score::parse(text).unwrap_or(Score::new(0));
    let addend = match value.strip_prefix("value") {
        Some("++") => Some(Score::new(1)),
        Some(rest) => rest.strip_prefix("+=").map(score),
        None => None,
    };
    addend.map_or_else(|| value.to_owned(), |addend| (score(old) + addend).value().to_string())
}

/// Returns the only attribute found. Fails if there are several.
fn only<'a>(name: &str, found: &'a [Attribute]) -> Result<Option<&'a Attribute>, Failure> {
    match found {
        [] => Ok(None),
        [one] => Ok(Some(one)),
        several => {
            let found = several.iter().map(|one| (one.value.clone(), one.id.clone())).collect();
            Err(Failure::SeveralValues { name: name.to_owned(), found })
        }
    }
}

impl Cluster {
    /// Returns the holder for a scope. `host` is ignored if the scope does not belong to a host.
    pub fn holder(&mut self, scope: Scope, host: &str) -> Result<AttributeOwner, Failure> {
        // Do not read the CIB: a user may be allowed to set an option but not to read it.
        if !scope.is_of_host() {
            return Ok(AttributeOwner { scope, host: None });
        }
        let cib = self.cib(false)?;
        // A bundle's node is not in the `nodes` section. Its id is its name.
        if scope == Scope::Transient && node(&cib, host).is_none() && primitive_on(&cib, host).is_some() {
            return Ok(AttributeOwner {
                scope,
                host: Some(Host { name: host.to_owned(), id: host.to_owned() }),
            });
        }
        AttributeOwner::find(&cib, scope, host)
    }

    /// Sets an attribute (`value++` and `value+=N` add to a number).
    pub fn set_attribute(
        &mut self,
        holder: &AttributeOwner,
        ids: PairIds<'_>,
        name: &str,
        value: &str,
    ) -> Result<(), Failure> {
        if let (Scope::Transient, Some(host), true) = (holder.scope, &holder.host, self.client().is_some()) {
            if matches!(name, "standby" | "maintenance") {
                self.ask_about(|cib| holder.put(cib, PairIds::default(), name, value))?;
            }
            let host = Some(host.name.as_str());
            return self.set_transient(&TransientChange {
                host,
                name,
                value: Some(value),
                ..TransientChange::default()
            });
        }
        self.change(|cib| {
            only(name, &holder.named(cib, name, ids))?;
            holder.put(cib, ids, name, value);
            Ok(())
        })
    }

    /// Deletes an attribute, and returns it. Returns `None` if it was absent, or was a transient attribute of a running cluster.
    pub fn delete_attribute(
        &mut self,
        holder: &AttributeOwner,
        ids: PairIds<'_>,
        name: &str,
    ) -> Result<Option<Attribute>, Failure> {
        if let (Scope::Transient, Some(host), true) = (holder.scope, &holder.host, self.client().is_some()) {
            let host = Some(host.name.as_str());
            self.set_transient(&TransientChange { host, name, ..TransientChange::default() })?;
            return Ok(None);
        }
        self.change(|cib| {
            let found = holder.named(cib, name, ids);
            let found = only(name, &found)?;
            if let Some(found) = found {
                holder.remove(cib, &found.id);
            }
            Ok(found.cloned())
        })
    }

    /// Asks for confirmation of a change outside the configuration, which has the same effects as one inside it.
    fn ask_about(&mut self, act: impl FnOnce(&mut Cib)) -> Result<(), Failure> {
        if !self.is_asked() {
            return Ok(());
        }
        let before = self.cib(true)?;
        let mut after = before.clone();
        act(&mut after);
        match self.agrees(&before, &preview(&before, &after, now())) {
            true => Ok(()),
            false => Err(Failure::Declined),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SOURCE: &str = r#"<cib admin_epoch="0" epoch="1" num_updates="0"><configuration><crm_config/>
        <nodes><node id="1" uname="host1"><instance_attributes id="nodes-1">
        <nvpair id="nodes-1-rack" name="rack" value="5"/></instance_attributes></node></nodes>
        <resources/><constraints/></configuration></cib>"#;

    fn source() -> Cib {
        Cib::parse(SOURCE).expect("sound")
    }

    #[test]
    fn numbers_are_added_to() {
        let cases = [
            ("5", "value++", "6"),
            ("5", "value+=10", "15"),
            ("5", "value+=-10", "-5"),
            ("5", "value+=INFINITY", "1000000"),
            ("5", "7", "7"),
            ("5", "rack++", "rack++"),
        ];
        for (old, value, wanted) in cases {
            assert_eq!(added(old, value), wanted);
        }
    }

    #[test]
    fn what_is_set_is_found_and_can_be_deleted() {
        let scopes = [
            Scope::Host,
            Scope::Utilization,
            Scope::Transient,
            Scope::Cluster,
            Scope::ResourceDefaults,
            Scope::OperationDefaults,
            Scope::Tickets,
        ];
        for scope in scopes {
            let mut cluster = Cluster::of_draft(source());
            let holder = cluster.holder(scope, "host1").expect("it is there");
            cluster.set_attribute(&holder, PairIds::default(), "a b", "4").expect("set");
            let cib = cluster.cib(true).expect("a draft");
            let found = holder.named(&cib, "a b", PairIds::default());
            assert_eq!(found[0].id, format!("{}-a.b", found[0].set), "{scope:?}");
            assert!(cib.to_xml().contains("name=\"rack\" value=\"5\""));
            let deleted = cluster.delete_attribute(&holder, PairIds::default(), "a b").expect("deleted");
            assert_eq!(deleted.as_ref(), found.first(), "{scope:?}");
            assert!(!cluster.cib(true).expect("a draft").to_xml().contains("a b"), "{scope:?}");
        }
    }

    #[test]
    fn what_is_new_stays_out_of_other_sets() {
        let other = SOURCE.replace(
            "<crm_config/>",
            "<crm_config><cluster_property_set id=\"at-night\" score=\"9\"><rule id=\"r\"/>\
             <nvpair id=\"n\" name=\"batch-limit\" value=\"1\"/></cluster_property_set></crm_config>",
        );
        let mut cib = Cib::parse(&other).expect("sound");
        let holder = AttributeOwner { scope: Scope::Cluster, host: None };
        holder.put(&mut cib, PairIds::default(), "batch-limit", "2");
        holder.put(&mut cib, PairIds::default(), "maintenance-mode", "true");
        let found = holder.attributes(&cib);
        let found: Vec<_> = found.iter().map(|pair| (pair.set.as_str(), pair.value.as_str())).collect();
        assert_eq!(found, [("at-night", "2"), ("cib-bootstrap-options", "true")]);
    }

    #[test]
    fn attributes_are_found_where_they_stand() {
        let cib = source();
        let found = AttributeOwner::find(&cib, Scope::Host, "host1").expect("it is there").attributes(&cib);
        assert_eq!((found[0].id.as_str(), found[0].set.as_str()), ("nodes-1-rack", "nodes-1"));
        assert!(
            AttributeOwner::find(&cib, Scope::Cluster, "host1").expect("one").attributes(&cib).is_empty()
        );
        assert!(matches!(AttributeOwner::find(&cib, Scope::Host, "host9"), Err(Failure::NoSuchHost(_))));
    }
}
