//! The errors and warnings that Pacemaker's scheduler reports for a configuration, in its wording.

mod constraints;
mod operations;
mod resources;

use std::collections::BTreeSet;
use std::time::{SystemTime, UNIX_EPOCH};

use hafen_cib::options::{CLUSTER_OPTIONS, canonical_property};
use hafen_cib::values::parse_boolean;
use hafen_cib::xml::Element;
use hafen_cib::{Cib, Document};
use hafen_pacemaker_formats::{MonitorView, Sections};
use hafen_scheduler::resource_statuses;

/// An error or a warning of the scheduler.
#[derive(Debug, PartialEq, Eq)]
pub struct Complaint {
    /// Whether this is an error rather than a warning. Both make the configuration invalid.
    pub is_error: bool,
    /// The message, in Pacemaker's wording.
    pub text: String,
    /// Whether the message concerns the state of hosts rather than the configuration.
    pub of_state: bool,
    /// Hafen's own hint: the location in the XML, and the fix.
    pub hint: Option<String>,
    /// Whether the cluster falls back to a weaker behaviour, so that the error need not block a change.
    pub is_weakened: bool,
}

impl Complaint {
    /// The message with its severity.
    pub fn line(&self) -> String {
        format!("{}: {}", if self.is_error { "error" } else { "warning" }, self.text)
    }
}

/// Returns the seconds since the Unix epoch.
fn now() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_secs())
}

#[derive(Default)]
struct Complaints {
    all: Vec<Complaint>,
    /// The kinds of one-time warnings that have been reported.
    reported_kinds: BTreeSet<&'static str>,
}

impl Complaints {
    fn add(&mut self, is_error: bool, place: Option<(Element<'_>, &str)>, text: String) {
        let hint = place.map(|(element, hint)| {
            let id = element.id().unwrap_or_default();
            format!("line {}: <{} id=\"{id}\">: {hint}", element.line(), element.name())
        });
        self.all.push(Complaint { is_error, text, hint, of_state: false, is_weakened: false });
    }

    /// Adds an error for which the cluster has a weaker fallback.
    fn weaken(&mut self, place: (Element<'_>, &str), text: String) {
        self.add(true, Some(place), text);
        if let Some(last) = self.all.last_mut() {
            last.is_weakened = true;
        }
    }

    /// Adds a warning, unless one of this kind has been reported.
    fn warn_once(&mut self, kind: &'static str, place: (Element<'_>, &str), text: String) {
        if self.reported_kinds.insert(kind) {
            self.add(false, Some(place), text);
        }
    }

    /// Warns of the deprecated role names.
    fn role(&mut self, element: Element<'_>, role: &str) {
        for (old, today) in [("Master", "Promoted"), ("Slave", "Unpromoted")] {
            if role.eq_ignore_ascii_case(old) {
                let text = format!(
                    "Support for the {old} role is deprecated and will be removed in a future release. Use {today} \
                     instead."
                );
                let hint = format!("use {today}");
                self.warn_once(old, (element, hint.as_str()), text);
            }
        }
    }
}

/// Returns the scheduler's complaints, and its messages about the state, which do not make the configuration invalid.
pub(super) fn complaints(cib: &Cib) -> (Vec<Complaint>, Vec<String>) {
    let mut found = Complaints::default();
    let all = resource_statuses(cib, now());
    properties(cib, &mut found);
    nodes(cib, &mut found);
    let instances = resources::instances(cib, &all);
    resources::check(&instances, fencing(cib), &mut found);
    for element in cib.constraints().into_iter().flat_map(|section| section.descendants()) {
        constraints::check(element, &instances, &mut found);
    }
    resources::roles_of_active(&instances, &mut found);
    operations::failure_timeouts(cib, &instances, &mut found);
    operations::check(cib, &instances, fencing(cib), &mut found);
    let configured = found.all.len();
    unclean(cib, &mut found);
    found.all.iter_mut().skip(configured).for_each(|complaint| complaint.of_state = true);
    (found.all, resources::active_twice(&instances))
}

fn property<'c>(cib: &'c Cib, name: &str) -> Option<&'c str> {
    let sets =
        cib.crm_config().into_iter().flat_map(|section| section.children_named("cluster_property_set"));
    let mut pairs = sets.flat_map(|set| set.children_named("nvpair"));
    let is_it =
        |pair: &Element<'_>| pair.attribute("name").is_some_and(|given| canonical_property(given) == name);
    pairs.find(is_it).and_then(|pair| pair.attribute("value"))
}

fn fencing(cib: &Cib) -> bool {
    property(cib, "stonith-enabled").and_then(parse_boolean).unwrap_or(true)
}

fn properties(cib: &Cib, found: &mut Complaints) {
    for option in CLUSTER_OPTIONS {
        if let Some(value) = property(cib, option.name)
            && option.values.fault(value).is_some()
        {
            let text = format!(
                "Using default value for cluster option '{}' because '{value}' is invalid",
                option.name
            );
            found.add(true, None, text);
        }
    }
    if !fencing(cib) && property(cib, "no-quorum-policy").is_some_and(|policy| policy == "suicide") {
        found.add(true, None, "Resetting no-quorum-policy to 'stop' because fencing is disabled".to_owned());
    }
    let mut resources = cib.resources().into_iter().flat_map(|section| section.descendants());
    let any = cib.resources().is_some_and(|section| section.children().next().is_some());
    let devices = resources.any(|element| element.attribute("class") == Some("stonith"));
    // A watchdog that the cluster relies on counts as fencing too.
    let watchdog = property(cib, "have-watchdog").and_then(parse_boolean).unwrap_or(false);
    if fencing(cib) && !devices && !watchdog {
        let lines = [
            "Resource start-up disabled since no STONITH resources have been defined",
            "Either configure some or disable STONITH with the stonith-enabled option",
            "NOTE: Clusters with shared data need STONITH to ensure data integrity",
        ];
        for line in lines {
            found.add(true, None, line.to_owned());
            // While there are no resources, missing fencing does not block a change.
            if let Some(last) = found.all.last_mut() {
                last.is_weakened = !any;
            }
        }
    }
}

/// Warns of unclean nodes that cannot be fenced, because quorum is missing or fencing is disabled.
fn unclean(cib: &Cib, found: &mut Complaints) {
    let may = cib.root().attribute("have-quorum").and_then(parse_boolean) == Some(true)
        || property(cib, "no-quorum-policy") == Some("ignore");
    if fencing(cib) && may {
        return;
    }
    let view = MonitorView { sections: Sections::NODES, ..MonitorView::default() };
    let Ok(shown) = Document::parse(&format!("<shown>{}</shown>", view.xml(cib, now(), ""))) else {
        return;
    };
    let mut any = false;
    for node in shown.root().descendants().filter(|element| element.name() == "node") {
        let has_value = |name: &str, value: &str| node.attribute(name) == Some(value);
        if has_value("unclean", "true") && has_value("online", "false") {
            let name = node.attribute("name").unwrap_or_default();
            found.add(false, None, format!("Node {name} is unclean but cannot be fenced"));
            any = true;
        }
    }
    if any && !fencing(cib) {
        let text = "Resource functionality and data integrity cannot be guaranteed (configure, enable, and test fencing to \
                    correct this)";
        found.add(false, None, text.to_owned());
    }
}

const DISCOVERY: &str = "resource-discovery-enabled";

/// Warns of node attributes that are ignored or deprecated.
fn nodes(cib: &Cib, found: &mut Complaints) {
    let configured = cib.nodes().into_iter().flat_map(|section| section.children());
    let is_member = |node: &Element<'_>| !matches!(node.attribute("type"), Some("remote" | "ping"));
    for node in configured.filter(is_member) {
        let name = node.attribute("uname").unwrap_or_default();
        let state = cib.node_states().find(|state| state.attribute("uname") == Some(name));
        let passing = state.and_then(|state| state.child("transient_attributes"));
        if let Some(pair) = passing.and_then(denied_discovery).or_else(|| denied_discovery(node)) {
            let text = format!(
                "Ignoring {DISCOVERY} attribute for {name} because disabling resource discovery is not allowed for \
                 cluster nodes"
            );
            found.add(false, Some((pair, "remove it")), text);
        }
    }
    let is_remote =
        |state: &Element<'_>| state.attribute("remote_node").and_then(parse_boolean) == Some(true);
    for state in cib.node_states().filter(is_remote) {
        if let Some(pair) = state.child("transient_attributes").and_then(denied_discovery) {
            let text = format!(
                "Support for the {DISCOVERY} node attribute is deprecated and will be removed (and behave as 'true') \
                 in a future release."
            );
            found.warn_once(
                DISCOVERY,
                (pair, "use resource-discovery of location constraints instead"),
                text,
            );
        }
    }
}

/// Finds the attribute that disables resource discovery on a node.
fn denied_discovery(owner: Element<'_>) -> Option<Element<'_>> {
    let mut pairs = owner.descendants().filter(|pair| pair.attribute("name") == Some(DISCOVERY));
    pairs.find(|pair| pair.attribute("value").and_then(parse_boolean) != Some(true))
}
