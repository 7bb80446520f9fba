//! The state of a cluster as `crm_simulate` shows it, before and after a transition.

mod attributes;
mod brief;
mod bundles;
mod constraints;
mod containers;
mod failures;
mod history;
mod monitor;
mod nodes;
mod primitive;
mod probes;
mod query;
mod rest;
mod summary;
mod words;
mod xml;

use std::collections::BTreeSet;

use hafen_scheduler::cluster::{Cluster, NodeIndex, ResourceId, Role, Variant};

use crate::Format;

pub use monitor::{MonitorView, Sections};
pub use query::{AgentCall, QueryOutput, ResourceQuery};

/// Formatter for the state of a cluster. Its methods are spread over this module's files.
#[derive(Clone, Copy)]
pub(crate) struct StatusFormatter<'c, 'a> {
    pub(crate) cluster: &'c Cluster<'a>,
}

/// Options of the status output.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct StatusOptions {
    pub(crate) format: Format,
    /// Whether this is the state after a simulated transition.
    pub(crate) revised: bool,
    /// Node attributes too (`-A`).
    pub(crate) attributes: bool,
    /// Failure counts too (`-c`).
    pub(crate) fail_counts: bool,
}

/// Filter for the nodes and resources to show. `None` selects all.
#[derive(Clone, Debug, Default)]
pub(super) struct StatusFilter {
    pub(super) nodes: Option<BTreeSet<NodeIndex>>,
    /// The selected resources, with their parents and members.
    pub(super) resources: Option<BTreeSet<ResourceId>>,
    /// Only the resources that were selected explicitly.
    named: Option<BTreeSet<ResourceId>>,
    /// Resources whose state the responding host cannot know.
    pub(super) unknown: BTreeSet<ResourceId>,
}

impl StatusFilter {
    pub(super) fn node(&self, node: NodeIndex) -> bool {
        self.nodes.as_ref().is_none_or(|nodes| nodes.contains(&node))
    }

    pub(super) fn named(&self, resource: ResourceId) -> bool {
        self.named.as_ref().is_none_or(|named| named.contains(&resource))
    }

    pub(super) fn resource(&self, resource: ResourceId) -> bool {
        self.resources.as_ref().is_none_or(|resources| resources.contains(&resource))
    }
}

/// How resources are shown.
#[derive(Clone, Copy, Debug)]
#[allow(clippy::struct_excessive_bools, reason = "independent switches")]
pub(super) struct DisplayOptions<'h> {
    /// Show pending operations.
    pub(super) pending: bool,
    /// Show inactive resources.
    pub(super) inactive: bool,
    /// A line for each instance of a clone.
    pub(super) detail: bool,
    /// Counts by agent instead of names.
    pub(super) brief: bool,
    /// Show the resources' descriptions.
    pub(super) description: bool,
    /// Show the nodes where resources run.
    pub(super) placed: bool,
    pub(super) only: &'h StatusFilter,
}

impl<'h> DisplayOptions<'h> {
    /// Returns the options that `crm_simulate` uses.
    pub(super) fn simulated(pending: bool, only: &'h StatusFilter) -> DisplayOptions<'h> {
        DisplayOptions {
            pending,
            inactive: true,
            detail: false,
            brief: false,
            description: false,
            placed: true,
            only,
        }
    }
}

/// Number of resource instances: in total, disabled by an administrator, and blocked by a failure.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct InstanceCounts {
    pub(super) instances: usize,
    pub(super) disabled: usize,
    pub(super) blocked: usize,
}

/// A text made of nested lists. For HTML each item holds the content of its element: titles are `h3`.
#[derive(Clone, Debug, Default)]
pub(crate) struct Listing {
    pub(super) text: String,
    pub(super) html: bool,
}

/// A CSS class, which may be empty, and the text that it styles.
pub(super) type Span = (&'static str, String);

impl Listing {
    /// Adds an item at the nesting level `depth`.
    pub(crate) fn item(&mut self, depth: usize, words: &str) {
        if self.html { self.line(depth, &content(words)) } else { self.line(depth, words) }
    }

    fn line(&mut self, depth: usize, content: &str) {
        for _ in 0..depth {
            self.text.push_str("  ");
        }
        self.text.push_str("* ");
        self.text.push_str(content);
        self.text.push('\n');
    }

    /// Adds the title of a list that follows.
    pub(super) fn title(&mut self, depth: usize, words: &str) {
        if self.html {
            self.line(depth, &format!("<h3>{}</h3>", content(words)));
        } else {
            self.line(depth, &format!("{words}:"));
        }
    }

    /// Adds the title of a list about a node.
    pub(super) fn node_title(&mut self, depth: usize, name: &str) {
        let words = if self.html { format!("{name}:") } else { format!("Node: {name}") };
        self.title(depth, &words);
    }

    /// Adds an item that consists of differently styled spans.
    pub(super) fn spans(&mut self, depth: usize, spans: &[Span]) {
        let of = |(class, words): &Span| match *class {
            _ if !self.html => words.clone(),
            "" => format!("<span>{}</span>", content(words)),
            class => format!("<span class=\"{class}\">{}</span>", content(words)),
        };
        let line: String = spans.iter().map(of).collect();
        self.line(depth, &line);
    }

    /// Separates two lists.
    pub(crate) fn gap(&mut self) {
        self.text.push('\n');
    }
}

/// Escapes text for the content of an HTML element.
fn content(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;")
}

impl<'a> StatusFormatter<'_, 'a> {
    /// Returns the whole status section, as text or XML. Call it after the cluster is unpacked and before anything is planned.
    pub(crate) fn status(&self, options: StatusOptions) -> String {
        match options.format {
            Format::Text => self.status_text(options),
            Format::Xml => self.status_xml(options),
        }
    }

    fn status_text(&self, options: StatusOptions) -> String {
        let only = StatusFilter::default();
        let how = DisplayOptions::simulated(!options.revised, &only);
        let mut out = Listing::default();
        out.text.push_str(if options.revised {
            "Revised Cluster Status:\n"
        } else {
            "Current cluster status:\n"
        });
        out.item(1, "Node List:");
        self.list_nodes(&mut out, 2, &only);
        out.gap();
        out.item(1, "Full List of Resources:");
        let mut shown = self.listed_resources().peekable();
        if shown.peek().is_none() {
            out.item(2, "No resources");
        }
        for top in shown {
            self.show_resource(&mut out, 2, top, how);
        }
        if options.attributes {
            self.list_attributes(&mut out, 1, &only, false);
        }
        if options.fail_counts && self.cluster.nodes.iter().any(|node| node.online) {
            out.gap();
            out.item(1, "Migration Summary:");
            self.list_failure_counts(&mut out, 2, &only, false);
            if !self.cluster.failed_operations.is_empty() {
                out.gap();
                out.item(1, "Failed Resource Actions:");
                self.list_failed_operations(&mut out, 2, &only, true);
            }
        }
        out.text
    }

    /// Resources in the order in which they are listed.
    pub(super) fn listed_resources(&self) -> impl Iterator<Item = ResourceId> {
        self.cluster.top.iter().copied().filter(|top| self.is_shown(*top))
    }

    /// Whether a resource appears in the list: removed ones only while they run.
    pub(super) fn is_shown(&self, resource: ResourceId) -> bool {
        !self.cluster.rsc(resource).orphan || self.cluster.is_active(resource, false)
    }

    pub(super) fn show_resource(
        &self,
        out: &mut Listing,
        depth: usize,
        resource: ResourceId,
        how: DisplayOptions<'_>,
    ) {
        match self.cluster.rsc(resource).variant {
            Variant::Primitive => self.show_primitive(out, depth, resource, how),
            Variant::Group => self.show_group(out, depth, resource, how),
            Variant::Clone => self.show_clone(out, depth, resource, how),
            Variant::Bundle => self.show_bundle(out, depth, resource, how),
        }
    }

    /// Counts for the line about disabled and blocked instances.
    pub(super) fn instance_counts(&self) -> InstanceCounts {
        let mut counts = InstanceCounts::default();
        for id in self.cluster.resource_ids() {
            let resource = self.cluster.rsc(id);
            if resource.variant != Variant::Primitive || (resource.orphan && resource.role <= Role::Stopped) {
                continue;
            }
            counts.instances += 1;
            counts.disabled += usize::from(self.is_disabled(id));
            counts.blocked += usize::from(resource.blocked);
        }
        counts
    }

    /// Returns the text before the status: a warning in maintenance mode, and the number of disabled and blocked instances.
    pub(crate) fn status_preface(&self) -> String {
        let mut text = String::new();
        if self.cluster.properties.maintenance {
            text.push_str(
                "\n              *** Resource management is DISABLED ***\n  The cluster will not attempt to start, \
                 stop or recover services\n\n",
            );
        }
        if let Some(line) = self.instance_counts_line() {
            text.push_str(&line);
            text.push_str("\n\n");
        }
        text
    }

    /// Returns the line `1 of 5 resource instances DISABLED and 0 BLOCKED ...`, or `None` if both counts are zero.
    fn instance_counts_line(&self) -> Option<String> {
        let InstanceCounts { instances, disabled, blocked } = self.instance_counts();
        (disabled > 0 || blocked > 0).then(|| {
            format!(
                "{disabled} of {instances} resource instances DISABLED and {blocked} BLOCKED from further action due to \
                 failure"
            )
        })
    }
}
