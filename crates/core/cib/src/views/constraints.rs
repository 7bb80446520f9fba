//! Views of location, colocation and order constraints.

use crate::cib::Cib;
use crate::values::Score;
use crate::xml::Element;

/// A constraint of the configuration.
#[derive(Debug, Clone, Copy)]
pub enum Constraint<'a> {
    Location(Location<'a>),
    Colocation(Colocation<'a>),
    Order(Order<'a>),
    /// Anything else, such as `rsc_ticket`.
    Other(Element<'a>),
}

/// `<rsc_location>`.
#[derive(Debug, Clone, Copy)]
pub struct Location<'a>(pub Element<'a>);

/// `<rsc_colocation>`.
#[derive(Debug, Clone, Copy)]
pub struct Colocation<'a>(pub Element<'a>);

/// `<rsc_order>`.
#[derive(Debug, Clone, Copy)]
pub struct Order<'a>(pub Element<'a>);

/// `<resource_set>`.
#[derive(Debug, Clone, Copy)]
pub struct ResourceSet<'a>(pub Element<'a>);

/// A `<resource_ref>` of a set.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ResourceSetMember<'a> {
    /// The resource's ID.
    pub resource: &'a str,
}

fn score_of(element: Element<'_>) -> Option<Score> {
    element.attribute("score").and_then(Score::parse)
}

fn sets(element: Element<'_>) -> impl Iterator<Item = ResourceSet<'_>> {
    element.children_named("resource_set").map(ResourceSet)
}

impl<'a> Location<'a> {
    pub fn resource(self) -> Option<&'a str> {
        self.0.attribute("rsc")
    }

    pub fn node(self) -> Option<&'a str> {
        self.0.attribute("node")
    }

    /// The score, or `None` if it is invalid or is given in rules.
    pub fn score(self) -> Option<Score> {
        score_of(self.0)
    }

    pub fn rules(self) -> impl Iterator<Item = Element<'a>> {
        self.0.children_named("rule")
    }

    pub fn role(self) -> Option<&'a str> {
        self.0.attribute("role")
    }

    pub fn sets(self) -> impl Iterator<Item = ResourceSet<'a>> {
        sets(self.0)
    }
}

impl<'a> Colocation<'a> {
    /// The dependent resource.
    pub fn resource(self) -> Option<&'a str> {
        self.0.attribute("rsc")
    }

    /// The primary resource, which the dependent one is placed relative to.
    pub fn with_resource(self) -> Option<&'a str> {
        self.0.attribute("with-rsc")
    }

    /// The role of the dependent resource.
    pub fn role(self) -> Option<&'a str> {
        self.0.attribute("rsc-role")
    }

    /// The role of the primary resource.
    pub fn with_role(self) -> Option<&'a str> {
        self.0.attribute("with-rsc-role")
    }

    /// The score, or `None` if it is missing or invalid, which counts as 0.
    pub fn score(self) -> Option<Score> {
        score_of(self.0)
    }

    /// The node attribute whose values must match. `#uname` means the same node.
    pub fn node_attribute(self) -> &'a str {
        self.0.attribute("node-attribute").unwrap_or("#uname")
    }

    pub fn sets(self) -> impl Iterator<Item = ResourceSet<'a>> {
        sets(self.0)
    }
}

impl<'a> Order<'a> {
    pub fn first(self) -> Option<&'a str> {
        self.0.attribute("first")
    }

    pub fn then(self) -> Option<&'a str> {
        self.0.attribute("then")
    }

    /// The action of the `first` resource. The default is `start`.
    pub fn first_action(self) -> &'a str {
        self.0.attribute("first-action").unwrap_or("start")
    }

    /// The action of the `then` resource. The default is the first action.
    pub fn then_action(self) -> &'a str {
        self.0.attribute("then-action").unwrap_or_else(|| self.first_action())
    }

    /// `Mandatory`, `Optional` or `Serialize`. Without `kind`, a legacy score of 0 means `Optional`.
    pub fn kind(self) -> &'a str {
        match (self.0.attribute("kind"), score_of(self.0)) {
            (Some(kind), _) => kind,
            (None, Some(score)) if score.value() == 0 => "Optional",
            _ => "Mandatory",
        }
    }

    /// Whether the reverse order applies to stopping, or `None` if it is not set.
    pub fn symmetrical(self) -> Option<bool> {
        self.0.attribute("symmetrical").and_then(crate::values::parse_boolean)
    }

    pub fn sets(self) -> impl Iterator<Item = ResourceSet<'a>> {
        sets(self.0)
    }
}

impl<'a> ResourceSet<'a> {
    /// The resources in their order.
    pub fn members(self) -> impl Iterator<Item = ResourceSetMember<'a>> {
        let references = self.0.children_named("resource_ref");
        references.filter_map(|reference| reference.id().map(|resource| ResourceSetMember { resource }))
    }

    /// Whether the members depend on each other in their order.
    pub fn sequential(self) -> bool {
        self.0.attribute("sequential").and_then(crate::values::parse_boolean).unwrap_or(true)
    }

    /// Whether all members are needed.
    pub fn require_all(self) -> bool {
        self.0.attribute("require-all").and_then(crate::values::parse_boolean).unwrap_or(true)
    }

    pub fn role(self) -> Option<&'a str> {
        self.0.attribute("role")
    }

    pub fn action(self) -> Option<&'a str> {
        self.0.attribute("action")
    }
}

impl Cib {
    /// The constraints in their order.
    pub fn configured_constraints(&self) -> impl Iterator<Item = Constraint<'_>> {
        let elements = self.constraints().into_iter().flat_map(|constraints| constraints.children());
        elements.map(|element| match element.name() {
            "rsc_location" => Constraint::Location(Location(element)),
            "rsc_colocation" => Constraint::Colocation(Colocation(element)),
            "rsc_order" => Constraint::Order(Order(element)),
            _ => Constraint::Other(element),
        })
    }
}
