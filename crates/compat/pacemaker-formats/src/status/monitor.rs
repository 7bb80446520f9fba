//! The state of a cluster as `crm_mon` shows it.

use std::collections::BTreeSet;

use hafen_cib::Cib;
use hafen_scheduler::Options;
use hafen_scheduler::cluster::{Node, NodeIndex, ResourceId, SchedulerRun, Variant};

use super::nodes::kind;
use super::rest::{bans_xml, list_bans};
use super::{DisplayOptions, InstanceCounts, Listing, StatusFilter, StatusFormatter};
use crate::xml::XmlWriter;

/// A set of sections of the output of `crm_mon`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Sections(u32);

impl Sections {
    /// The messaging layer.
    pub const STACK: Sections = Sections(1);
    /// The current DC.
    pub const DC: Sections = Sections(1 << 1);
    /// The times of this report and of the last configuration change.
    pub const TIMES: Sections = Sections(1 << 2);
    /// The number of nodes and resources.
    pub const COUNTS: Sections = Sections(1 << 3);
    /// Cluster options.
    pub const OPTIONS: Sections = Sections(1 << 4);
    /// The warning that resource management is disabled.
    pub const MAINTENANCE: Sections = Sections(1 << 5);
    pub const NODES: Sections = Sections(1 << 6);
    pub const RESOURCES: Sections = Sections(1 << 7);
    /// Attributes of nodes.
    pub const ATTRIBUTES: Sections = Sections(1 << 8);
    /// Failure counts.
    pub const FAIL_COUNTS: Sections = Sections(1 << 9);
    /// The operation history.
    pub const OPERATIONS: Sections = Sections(1 << 10);
    /// Failed operations.
    pub const FAILURES: Sections = Sections(1 << 11);
    pub const FENCING_FAILED: Sections = Sections(1 << 12);
    pub const FENCING_SUCCEEDED: Sections = Sections(1 << 13);
    pub const FENCING_PENDING: Sections = Sections(1 << 14);
    pub const TICKETS: Sections = Sections(1 << 15);
    /// Negative location constraints.
    pub const BANS: Sections = Sections(1 << 16);
    pub const ALL: Sections = Sections((1 << 17) - 1);

    /// Whether the sets have a section in common.
    #[must_use]
    pub const fn has(self, other: Sections) -> bool {
        self.0 & other.0 != 0
    }

    /// Returns the union of both sets.
    #[must_use]
    pub const fn with(self, other: Sections) -> Sections {
        Sections(self.0 | other.0)
    }

    /// Returns this set without the sections of `other`.
    #[must_use]
    pub const fn without(self, other: Sections) -> Sections {
        Sections(self.0 & !other.0)
    }
}

/// The display options of `crm_mon`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[allow(clippy::struct_excessive_bools, reason = "independent switches of a command line")]
pub struct MonitorView {
    pub sections: Sections,
    /// Group resources by node.
    pub by_node: bool,
    /// Also show inactive resources.
    pub inactive: bool,
    /// Counts by agent instead of names.
    pub brief: bool,
    /// Show node IDs, every clone instance, and failures in full.
    pub detail: bool,
    /// Show the resources' descriptions.
    pub description: bool,
    /// Show when operations ran, and for how long.
    pub timing: bool,
    /// Produce HTML content instead of plain text.
    pub html: bool,
    /// Show only the bans whose IDs have this prefix.
    pub ban_prefix: String,
    /// Only this node, or those with this tag.
    pub node: Option<String>,
    /// Only this resource, or those with this tag.
    pub resource: Option<String>,
    /// Resources whose state the responding host cannot know.
    pub unknown: BTreeSet<String>,
    /// The current time, already formatted.
    pub now_words: String,
    /// The responding host, if the CIB comes from a running cluster.
    pub host: Option<String>,
    /// Scheduler options for unpacking the CIB.
    pub options: Options,
}

/// Returns a node's name, and with `with_id` also its ID if that differs.
pub(super) fn named(node: &Node, with_id: bool) -> String {
    if with_id && node.id != node.uname {
        format!("{} ({})", node.uname, node.id)
    } else {
        node.uname.clone()
    }
}

impl MonitorView {
    /// Returns a node's name, with its ID in the detailed view.
    pub(super) fn node_name(&self, node: &Node) -> String {
        named(node, self.detail)
    }

    fn how<'h>(&self, only: &'h StatusFilter) -> DisplayOptions<'h> {
        DisplayOptions {
            pending: true,
            inactive: self.inactive,
            detail: self.detail,
            brief: self.brief,
            description: self.description || self.detail,
            placed: true,
            only,
        }
    }

    /// Returns the state as text. `now` is in seconds since 1970. `fencing` is the fencing section, formatted by the caller.
    #[must_use]
    pub fn text(&self, cib: &Cib, now: u64, fencing: &str) -> String {
        let (run, counts) = unpacked(cib, now, self);
        let formatter = StatusFormatter { cluster: run.cluster() };
        let only = formatter.only(self);
        let mut page = Page { text: String::new(), html: self.html };
        page.section(|out| formatter.list_summary(out, self, counts));
        if self.sections.has(Sections::OPTIONS) && self.html {
            page.section(|out| {
                formatter.list_options(out);
                true
            });
        }
        if self.sections.has(Sections::MAINTENANCE) && formatter.cluster.properties.maintenance && !self.html
        {
            page.text(
                "              *** Resource management is DISABLED ***\n  The cluster will not attempt to start, \
                 stop or recover services\n",
            );
        } else if self.sections.has(Sections::MAINTENANCE)
            && formatter.cluster.properties.stop_all
            && !self.html
        {
            page.text("    *** Resource management is DISABLED ***\n  The cluster will keep all resources stopped\n");
        }
        formatter.add_text(&mut page, self, &only);
        page.text(fencing);
        if self.sections.has(Sections::TICKETS) {
            page.section(|out| formatter.list_tickets(out, 1));
        }
        if self.sections.has(Sections::BANS) {
            let bans = formatter.bans(&only, self);
            page.section(|out| {
                list_bans(out, 1, &bans);
                !bans.is_empty()
            });
        }
        page.text
    }

    /// Returns the state as a sequence of XML elements without a common root.
    #[must_use]
    pub fn xml(&self, cib: &Cib, now: u64, fencing: &str) -> String {
        let (run, counts) = unpacked(cib, now, self);
        let formatter = StatusFormatter { cluster: run.cluster() };
        let only = formatter.only(self);
        let mut xml = XmlWriter::default();
        formatter.overview_xml(&mut xml, self, counts);
        formatter.add_xml(&mut xml, self, &only);
        let mut text = xml.finish() + fencing;
        let mut xml = XmlWriter::default();
        if self.sections.has(Sections::TICKETS) {
            formatter.tickets_xml(&mut xml);
        }
        if self.sections.has(Sections::BANS) {
            let bans = formatter.bans(&only, self);
            if !bans.is_empty() {
                bans_xml(&mut xml, &bans);
            }
        }
        text.push_str(&xml.finish());
        text
    }
}

/// Unpacks the cluster and counts its instances. If bans are shown, constraints are applied only after the counting, as in
/// Pacemaker. That matters because a lost ticket may block resources.
fn unpacked<'a>(cib: &'a Cib, now: u64, view: &MonitorView) -> (SchedulerRun<'a>, InstanceCounts) {
    let mut run = SchedulerRun::of(cib, now, view.options);
    let counts = StatusFormatter { cluster: run.cluster() }.instance_counts();
    if view.sections.has(Sections::BANS) {
        run.take_constraints();
        run.apply_tickets();
    }
    (run, counts)
}

/// Sections with empty lines between them.
struct Page {
    text: String,
    html: bool,
}

impl Page {
    /// Adds a section if `list` returns `true`. Its title has no bullet.
    fn section(&mut self, list: impl FnOnce(&mut Listing) -> bool) {
        let mut out = Listing { text: String::new(), html: self.html };
        if list(&mut out) {
            self.text(out.text.strip_prefix("* ").unwrap_or(&out.text));
        }
    }

    fn text(&mut self, text: &str) {
        if !text.is_empty() && !self.text.is_empty() {
            self.text.push('\n');
        }
        self.text.push_str(text);
    }
}

impl StatusFormatter<'_, '_> {
    fn only(&self, view: &MonitorView) -> StatusFilter {
        let root = self.cluster.document.root();
        let tags = root.child("configuration").and_then(|all| all.child("tags"));
        let tagged = |tag: &str| -> BTreeSet<&str> {
            let tags = tags.into_iter().flat_map(|tags| tags.children_named("tag"));
            let tags = tags.filter(|known| known.attribute("id") == Some(tag));
            tags.flat_map(|tag| tag.children_named("obj_ref")).filter_map(|of| of.attribute("id")).collect()
        };
        let nodes = view.node.as_deref().map(|name| {
            let tagged = tagged(name);
            let named = |node: &NodeIndex| {
                let node = self.cluster.node(*node);
                node.uname.eq_ignore_ascii_case(name) || tagged.contains(node.id.as_str())
            };
            self.cluster.node_indices().filter(named).collect()
        });
        let resources = view.resource.as_deref().map(|name| {
            let tagged = tagged(name);
            let mut wanted = (BTreeSet::new(), BTreeSet::new());
            for id in self.cluster.resource_ids() {
                let known = self.cluster.rsc(id);
                let is = |name: &str| {
                    known.id == name
                        || known.history_id == name
                        || self.cluster.shown_name(id) == name
                        || self.is_first(id, name)
                };
                if is(name) || tagged.iter().any(|name| is(name)) {
                    wanted.0.insert(id);
                    wanted.1.extend(self.cluster.family(id));
                    let mut at = known.parent.or(known.bundle);
                    while let Some(parent) = at {
                        wanted.1.insert(parent);
                        at = self.cluster.rsc(parent).parent.or(self.cluster.rsc(parent).bundle);
                    }
                }
            }
            wanted
        });
        let (named, resources) = resources.unzip();
        let is_unknown = |id: &ResourceId| view.unknown.contains(self.cluster.shown_name(*id));
        let unknown =
            self.cluster.resource_ids().filter(|id| !view.unknown.is_empty() && is_unknown(id)).collect();
        StatusFilter { nodes, resources, named, unknown }
    }

    /// Whether `id` is the first instance of a unique clone, which is selected by `name` without an instance number.
    fn is_first(&self, id: ResourceId, name: &str) -> bool {
        let clone = self.cluster.rsc(id).parent.map(|parent| self.cluster.rsc(parent));
        clone.is_some_and(|clone| clone.unique && clone.children.first() == Some(&id))
            && hafen_scheduler::cluster::base_name(&self.cluster.rsc(id).id) == name
    }

    /// Whether a top-level resource is listed.
    fn is_listed(&self, top: ResourceId, view: &MonitorView, inactive: bool, only: &StatusFilter) -> bool {
        let some = self.cluster.is_active(top, false);
        if self.cluster.rsc(top).orphan && !some
            || view.by_node && self.cluster.is_active(top, true)
            || !only.resource(top)
        {
            return false;
        }
        let here = || self.fits(top, DisplayOptions { inactive, ..view.how(only) });
        if some { here() } else { inactive }
    }

    fn add_text(&self, page: &mut Page, view: &MonitorView, only: &StatusFilter) {
        let has = |section| view.sections.has(section);
        if has(Sections::NODES) {
            page.section(|out| self.list_nodes_in(out, view, only));
        }
        if has(Sections::RESOURCES) && (!view.by_node || view.inactive) {
            page.section(|out| self.list_resources_in(out, view, only));
        }
        if has(Sections::ATTRIBUTES) {
            page.section(|out| {
                if out.html {
                    return self.attributes_html(out, only, view.detail);
                }
                self.list_attributes(out, 0, only, view.detail);
                out.text.drain(..out.text.len() - out.text.trim_start().len());
                !out.text.is_empty()
            });
        }
        if has(Sections::OPERATIONS) {
            page.section(|out| self.list_operations(out, 1, only, view));
        } else if has(Sections::FAIL_COUNTS) {
            page.section(|out| {
                out.title(0, "Migration Summary");
                self.list_failure_counts(out, 1, only, view.detail);
                self.any_history(only)
            });
        }
        if has(Sections::FAILURES) {
            page.section(|out| {
                out.title(0, "Failed Resource Actions");
                let before = out.text.len();
                self.list_failed_operations(out, 1, only, view.detail);
                out.text.len() > before
            });
        }
    }

    fn list_nodes_in(&self, out: &mut Listing, view: &MonitorView, only: &StatusFilter) -> bool {
        out.title(0, "Node List");
        let nodes: Vec<_> = self.listed_nodes().into_iter().filter(|node| only.node(*node)).collect();
        if !view.by_node && !view.detail && !out.html {
            self.list_nodes(out, 1, only);
            return !nodes.is_empty();
        }
        for &index in &nodes {
            let node = self.cluster.node(index);
            if view.brief && view.by_node && !out.html && !node.running.iter().any(|id| only.resource(*id)) {
                continue;
            }
            self.show_node(out, index, view);
            let depth = if out.html { 3 } else { 2 };
            if view.by_node && !(out.html && node.running.is_empty()) {
                out.title(depth, "Resources");
                self.list_running(out, depth + 1, index, view, only);
            }
        }
        !nodes.is_empty()
    }

    fn show_node(&self, out: &mut Listing, index: NodeIndex, view: &MonitorView) {
        let node = self.cluster.node(index);
        let mut name = view.node_name(node);
        if node.guest && view.detail {
            // Append the host that runs the guest. Its connection resource may run elsewhere.
            let guest_resource = self.cluster.guest_resource_of(index);
            let host =
                guest_resource.and_then(|guest_resource| self.cluster.rsc(guest_resource).running_on.first());
            name = format!("{name}@{}", host.map_or("", |host| &self.cluster.node(*host).uname));
        }
        if out.html {
            let mut spans = self.node_spans(index, view.detail);
            if view.by_node {
                out.title(1, &format!("{name}:"));
                spans.insert(0, ("", "Status:".to_owned()));
                out.spans(2, &spans);
            } else {
                spans.insert(0, ("bold", format!("{name}:")));
                out.spans(1, &spans);
            }
            return;
        }
        let kind = kind(node);
        let mut words = format!("{kind} {name}: {}", self.node_words(index));
        if let Some(version) = self.feature_set(index).filter(|_| view.detail) {
            words.push_str(&format!(", feature set {version}"));
        }
        if view.by_node { out.title(1, &words) } else { out.item(1, &words) }
    }

    fn list_running(
        &self,
        out: &mut Listing,
        depth: usize,
        node: NodeIndex,
        view: &MonitorView,
        only: &StatusFilter,
    ) {
        let how = DisplayOptions { placed: false, description: true, ..view.how(only) };
        if view.brief {
            self.list_node_briefly(out, depth, node, how);
            return;
        }
        for resource in self.cluster.node(node).running.iter().filter(|resource| only.resource(**resource)) {
            self.show_primitive(out, depth, *resource, how);
        }
    }

    fn list_resources_in(&self, out: &mut Listing, view: &MonitorView, only: &StatusFilter) -> bool {
        let (title, none) = match (view.by_node, view.inactive) {
            (true, _) => ("Inactive Resources", "No inactive resources"),
            (false, true) => ("Full List of Resources", "No resources"),
            (false, false) => ("Active Resources", "No active resources"),
        };
        out.title(0, title);
        let before = out.text.len();
        let how = view.how(only);
        if view.brief && !view.by_node {
            let tops: Vec<ResourceId> =
                self.cluster.top.iter().copied().filter(|top| only.resource(*top)).collect();
            self.list_briefly(out, 1, &tops, view.inactive);
        }
        for top in &self.cluster.top {
            let counted = view.brief && !view.by_node && self.cluster.rsc(*top).variant == Variant::Primitive;
            if !counted && self.is_listed(*top, view, view.inactive, only) {
                self.show_resource(out, 1, *top, how);
            }
        }
        if out.text.len() == before {
            out.item(1, none);
        }
        true
    }

    fn add_xml(&self, xml: &mut XmlWriter, view: &MonitorView, only: &StatusFilter) {
        let has = |section| view.sections.has(section);
        let described = view.detail || view.description;
        let how = DisplayOptions { inactive: true, description: described, ..view.how(only) };
        if has(Sections::NODES) {
            let running = view.by_node.then_some(DisplayOptions { description: true, ..how });
            xml.open("nodes");
            for node in self.listed_nodes().into_iter().filter(|node| only.node(*node)) {
                self.node_xml(xml, node, running);
            }
            xml.close();
        }
        if has(Sections::RESOURCES) {
            // The list is opened even if the resource filter removes all its entries.
            let any = StatusFilter { resources: None, ..only.clone() };
            if self.cluster.top.iter().any(|top| self.is_listed(*top, view, true, &any)) {
                xml.open("resources");
                for top in self.cluster.top.iter().filter(|top| self.is_listed(**top, view, true, only)) {
                    self.resource_xml(xml, *top, how);
                }
                xml.close();
            }
        }
        if has(Sections::ATTRIBUTES) {
            self.attributes_xml(xml, only);
        }
        if has(Sections::OPERATIONS) {
            self.operations_xml(xml, only);
        } else if has(Sections::FAIL_COUNTS) && self.any_history(only) {
            self.failure_counts_xml(xml, only);
        }
        if has(Sections::FAILURES) && !self.shown_failures(only).is_empty() {
            self.failed_operations_xml(xml, only);
        }
    }
}
