//! Generates a valid CIB of a small cluster from a seed. Any theme can occur in it, and its history is usually one that a real
//! cluster could have.

mod cluster;
mod constraints;
mod history;
mod history_writer;
mod past;
mod remote;
mod resources;
mod rules;
mod spelling;

use std::collections::BTreeSet;

use crate::rng::SeededRng;
use crate::themes::{THEMES, Theme};
use crate::tree::Tree;

/// The current time of all CIBs, in seconds since 1970.
pub const NOW: i64 = 1_700_000_000;

/// Share of the CIBs that have remote nodes. The same share applies to guest nodes and to bundles.
const REMOTE_PER_MILLE: usize = 65;

/// The membership state of a host.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum MembershipState {
    Online,
    /// Shut down cleanly.
    Off,
    /// Lost from the membership.
    Lost,
    /// In the membership, but its daemon is gone.
    Dead,
    /// In the membership, but its daemon has not joined yet.
    Pending,
    /// Configured, but absent from the status.
    Unseen,
}

impl MembershipState {
    fn has_history(self) -> bool {
        matches!(self, MembershipState::Online | MembershipState::Lost | MembershipState::Dead)
    }
}

/// The kind of a node without a cluster stack.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Link {
    Remote,
    Guest,
    Bundle,
}

/// A host, or a remote, guest or bundle node.
#[derive(Clone, Debug)]
struct Node {
    id: String,
    name: String,
    fate: MembershipState,
    link: Option<Link>,
    /// Whether the node has the `shutdown` attribute.
    leaving: bool,
    /// Transient attributes.
    transient: Vec<(String, String)>,
}

/// A recurring operation.
#[derive(Clone, Debug)]
struct Recurring {
    interval_ms: i64,
    timeout_ms: i64,
    role: Option<&'static str>,
    parameters: Vec<(String, String)>,
}

/// A primitive, with the data that is needed to generate its history.
#[derive(Clone, Debug)]
struct Primitive {
    id: String,
    class: &'static str,
    provider: Option<&'static str>,
    agent: &'static str,
    parameters: Vec<(String, String)>,
    recurring: Vec<Recurring>,
    migratable: bool,
    reloadable: bool,
}

/// A top-level resource.
#[derive(Clone, Debug, Default)]
struct TopResource {
    id: String,
    group: Option<String>,
    members: Vec<usize>,
    clone: bool,
    unique: bool,
    promotable: bool,
    max: Option<usize>,
    promoted_max: usize,
    device: bool,
    /// Whether the resource's history is generated from its stacks (`remote::Stack`).
    has_stacks: bool,
}

/// The generator's state for one CIB. `favoured` are the themes that this CIB favours.
struct World {
    rng: SeededRng,
    favoured: BTreeSet<Theme>,
    next_id: usize,
    nodes: Vec<Node>,
    primitives: Vec<Primitive>,
    tops: Vec<TopResource>,
    stacks: Vec<remote::Stack>,
    /// Each tag's ID and its members.
    tags: Vec<(String, Vec<String>)>,
    /// Whether there is a template that constraints can refer to.
    has_template: bool,
    tickets: Vec<&'static str>,
    fencing: bool,
}

/// Generates the CIB of a seed.
#[must_use]
pub fn generate(seed: u64) -> Tree {
    let mut rng = SeededRng::new(seed);
    let (remote, plain): (Vec<Theme>, Vec<Theme>) = THEMES.iter().partition(|theme| theme.area() == "remote");
    let mut favoured: BTreeSet<Theme> = (0..rng.within(2, 7)).map(|_| rng.pick(&plain)).collect();
    // The remote themes occur only when they are selected, so they get their own share.
    let mut other = SeededRng::new(!seed);
    favoured.extend(remote.into_iter().filter(|_| other.chance(REMOTE_PER_MILLE)));
    let mut world = World {
        rng,
        favoured,
        next_id: 0,
        nodes: Vec::new(),
        primitives: Vec::new(),
        tops: Vec::new(),
        stacks: Vec::new(),
        tags: Vec::new(),
        has_template: false,
        tickets: Vec::new(),
        fencing: true,
    };
    let mut cib = world.cib();
    spelling::vary(&mut cib, &mut other);
    cib
}

impl World {
    /// Decides whether to use a theme: 85% of the time if it is selected for this CIB, else with a chance of `per_mille`.
    fn on(&mut self, theme: Theme, per_mille: usize) -> bool {
        let chance = if self.favoured.contains(&theme) { 850 } else { per_mille };
        self.rng.chance(chance)
    }

    fn favours(&self, theme: Theme) -> bool {
        self.favoured.contains(&theme)
    }

    /// Returns a new unique ID.
    fn id(&mut self, prefix: &str) -> String {
        self.next_id += 1;
        format!("{prefix}-{}", self.next_id)
    }

    /// Returns a set of `nvpair` elements.
    fn nvset(&mut self, tag: &str, pairs: &[(&str, String)]) -> Tree {
        let mut set = Tree::new(tag).with("id", self.id("set"));
        for (name, value) in pairs {
            set.children.push(self.nvpair(name, value));
        }
        set
    }

    fn nvpair(&mut self, name: &str, value: &str) -> Tree {
        Tree::new("nvpair").with("id", self.id("nv")).with("name", name).with("value", value)
    }

    fn cib(&mut self) -> Tree {
        let quorum = !self.on(Theme::Quorum, 20);
        let options = self.make_options();
        let nodes = self.make_nodes();
        let resources = self.make_resources();
        let topology = self.make_topology();
        let tags = self.make_tags();
        let constraints = self.make_constraints();
        let mut configuration = Tree::new("configuration").holding(options).holding(nodes);
        configuration.children.extend([resources, constraints]);
        configuration.children.extend(tags);
        configuration.children.extend(topology);
        configuration.children.extend(self.make_defaults());
        let status = self.make_status();
        let schema = if self.rng.chance(100) { "pacemaker-3.10" } else { "pacemaker-4.0" };
        let coordinator =
            self.nodes.iter().find(|node| node.fate == MembershipState::Online && node.link.is_none());
        let coordinator = coordinator.map_or_else(String::new, |node| node.id.clone());
        Tree::new("cib")
            .with("crm_feature_set", "3.20.0")
            .with("validate-with", schema)
            .with("epoch", 5)
            .with("num_updates", 0)
            .with("admin_epoch", 0)
            .with("have-quorum", quorum)
            .with("dc-uuid", coordinator)
            .with("execution-date", NOW)
            .holding(configuration)
            .holding(status)
    }
}
