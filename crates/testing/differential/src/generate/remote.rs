//! Generates remote nodes, guest nodes and bundles, with the history of their connections and containers.

use super::past::{Entry, State};
use super::{Link, MembershipState, NOW, Node, Primitive, Recurring, TopResource, World};
use crate::themes::Theme;
use crate::tree::Tree;

const FATES: [(MembershipState, usize); 4] = [
    (MembershipState::Online, 70),
    (MembershipState::Lost, 12),
    (MembershipState::Off, 10),
    (MembershipState::Unseen, 8),
];
const CONTROL_PORT: &str = "3121";

/// Primitives that run together on a cluster node, and the node that the last of them connects to.
#[derive(Clone, Debug)]
pub(super) struct Stack {
    primitives: Vec<usize>,
    node: Option<usize>,
    /// In a bundle, the primitive that runs on that node: its index, whether it is promotable, and whether it is promoted.
    inside: Option<(usize, bool, bool)>,
    /// The stack's host, as an index into the cluster nodes that have a history, modulo their number.
    place: usize,
}

fn owned(pairs: &[(&str, &str)]) -> Vec<(String, String)> {
    pairs.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect()
}

impl World {
    /// Adds remote and guest nodes. Some of them also get a `node` element with attributes.
    pub(super) fn make_remote_nodes(&mut self, list: &mut Tree, capacity: bool) {
        for (theme, link, prefix) in
            [(Theme::RemoteNodes, Link::Remote, "remote"), (Theme::GuestNodes, Link::Guest, "guest")]
        {
            if !self.favours(theme) {
                continue;
            }
            for number in 1..=self.rng.weighted(&[(1, 70), (2, 30)]) {
                let name = format!("{prefix}{number}");
                if self.rng.chance(400) {
                    let tree =
                        Tree::new("node").with("id", &name).with("uname", &name).with("type", "remote");
                    list.children.push(self.node_details(tree, capacity));
                }
                self.add_linked_node(name, link);
            }
        }
    }

    fn add_linked_node(&mut self, name: String, link: Link) -> usize {
        let fate = self.rng.weighted(&FATES);
        self.nodes.push(Node {
            id: name.clone(),
            name,
            fate,
            link: Some(link),
            leaving: false,
            transient: Vec::new(),
        });
        self.nodes.len() - 1
    }

    /// Generates the remote nodes' connections, the guest nodes' VMs, and bundles.
    pub(super) fn make_remote_resources(&mut self) -> Vec<Tree> {
        let mut made = Vec::new();
        for node in 0..self.nodes.len() {
            match self.nodes[node].link {
                Some(Link::Remote) => made.push(self.connection(node)),
                Some(Link::Guest) => made.push(self.machine(node)),
                _ => {}
            }
        }
        if self.favours(Theme::Bundles) {
            for _ in 0..self.rng.weighted(&[(1, 70), (2, 30)]) {
                made.push(self.bundle());
            }
        }
        made
    }

    fn add_stack(&mut self, mut top: TopResource, tree: &Tree, primitives: Vec<usize>, node: usize) {
        tree.attribute("id").unwrap_or_default().clone_into(&mut top.id);
        top.has_stacks = true;
        self.tops.push(top);
        let place = self.rng.below(5);
        self.stacks.push(Stack { primitives, node: Some(node), inside: None, place });
    }

    fn connection(&mut self, node: usize) -> Tree {
        let (mut top, name) = (TopResource::default(), self.nodes[node].name.clone());
        let mut tree = self.primitive(&mut top, Some(("ocf", Some("pacemaker"), "remote")));
        tree.attributes[0].1.clone_from(&name);
        let connection = top.members[0];
        self.primitives[connection].id = name;
        self.primitives[connection].migratable = true;
        if self.rng.chance(300) {
            let pair = ("reconnect_interval", self.rng.pick(&["60s", "1h"]));
            tree.children.push(self.nvset("instance_attributes", &[(pair.0, pair.1.to_owned())]));
            self.primitives[connection].parameters.extend(owned(&[pair]));
        }
        self.add_stack(top, &tree, vec![connection], node);
        tree
    }

    fn machine(&mut self, node: usize) -> Tree {
        let (mut top, name) = (TopResource::default(), self.nodes[node].name.clone());
        let mut tree = self.primitive(&mut top, Some(("ocf", Some("heartbeat"), "VirtualDomain")));
        tree.children.push(self.nvset("meta_attributes", &[("remote-node", name.clone())]));
        let primitives = vec![top.members[0], self.implied(name, "remote", Vec::new())];
        self.add_stack(top, &tree, primitives, node);
        tree
    }

    /// Adds an implicit primitive, which appears only in the history. Returns its index.
    fn implied(&mut self, id: String, agent: &'static str, parameters: Vec<(String, String)>) -> usize {
        let (provider, interval_ms, timeout_ms) =
            if agent == "remote" { ("pacemaker", 30_000, 30_000) } else { ("heartbeat", 60_000, 20_000) };
        self.primitives.push(Primitive {
            id,
            class: "ocf",
            provider: Some(provider),
            agent,
            parameters,
            recurring: vec![Recurring { interval_ms, timeout_ms, role: None, parameters: Vec::new() }],
            migratable: false,
            reloadable: false,
        });
        self.primitives.len() - 1
    }

    fn bundle(&mut self) -> Tree {
        let id = format!("bundle{}", self.tops.len() + 1);
        let (replicas, has_addresses) =
            (self.rng.weighted(&[(1, 30), (2, 45), (3, 25)]), self.rng.chance(400));
        let has_primitive = self.rng.chance(750);
        let promotable = has_primitive && self.rng.chance(400);
        let mut top = TopResource { id: id.clone(), promotable, has_stacks: true, ..TopResource::default() };
        let mut container =
            Tree::new("podman").with("image", "web").with("replicas", replicas).with("network", "host");
        if promotable {
            container = container.with("promoted-max", 1);
        }
        let net = format!("10.0.{}", self.tops.len());
        let network = match has_addresses {
            true => Tree::new("network").with("ip-range-start", format!("{net}.1")),
            false => Tree::new("network").with("control-port", CONTROL_PORT),
        };
        let mut pairs = self.common_meta(promotable);
        for (name, value, chance) in [
            ("interleave", "true", 300),
            ("notify", "true", 100),
            ("container-attribute-target", "host", 200),
        ] {
            if self.rng.chance(chance) {
                pairs.push((name, value.to_owned()));
            }
        }
        let meta = self.nvset("meta_attributes", &pairs);
        let mut tree = Tree::new("bundle").with("id", &id).holding(meta).holding(container).holding(network);
        if has_primitive {
            let agent = ("ocf", Some("pacemaker"), if promotable { "Stateful" } else { "Dummy" });
            top.clone = true;
            tree.children.push(self.primitive(&mut top, Some(agent)));
        }
        let addresses: Vec<String> =
            (1..=replicas).filter(|_| has_addresses).map(|host| format!("{net}.{host}")).collect();
        let first = self.rng.below(5);
        for number in 0..replicas {
            let inside = top.members.first().map(|inside| (*inside, promotable, promotable && number == 0));
            let mut stack = Stack { primitives: Vec::new(), node: None, inside, place: first + number };
            self.add_replica(&mut stack, &id, number, &addresses);
            self.stacks.push(stack);
        }
        top.clone = false;
        self.tops.push(top);
        tree
    }

    fn add_replica(&mut self, stack: &mut Stack, bundle: &str, number: usize, addresses: &[String]) {
        let (name, address) = (format!("{bundle}-{number}"), addresses.get(number));
        if let Some(address) = address {
            let parameters = owned(&[("ip", address), ("cidr_netmask", "32")]);
            stack.primitives.push(self.implied(format!("{bundle}-ip-{address}"), "IPaddr2", parameters));
        }
        let parameters = container_parameters(bundle, number, addresses, stack.inside.is_some());
        stack.primitives.push(self.implied(format!("{bundle}-podman-{number}"), "podman", parameters));
        if stack.inside.is_some() {
            let address = address.map_or("#uname", String::as_str);
            let parameters = owned(&[("addr", address), ("port", CONTROL_PORT)]);
            stack.primitives.push(self.implied(name.clone(), "remote", parameters));
            stack.node = Some(self.add_linked_node(name, Link::Bundle));
        }
    }

    /// Adds the history of the connections and of the resources behind them, consistent with the state of their nodes.
    pub(super) fn place_stacks(&mut self, members: &[usize], entries: &mut Vec<Entry>) {
        for stack in self.stacks.clone() {
            let fate = stack.node.map_or(MembershipState::Online, |node| self.nodes[node].fate);
            if members.is_empty() || fate == MembershipState::Unseen {
                continue;
            }
            let home = members[stack.place % members.len()];
            let broken = (fate == MembershipState::Lost).then(|| self.rng.pick(&stack.primitives));
            for &primitive in &stack.primitives {
                let id = self.primitives[primitive].id.clone();
                for (_, value) in &mut self.primitives[primitive].parameters {
                    *value = value.replace("#uname", &self.nodes[home].name);
                }
                for &host in members {
                    let state = match fate {
                        _ if host != home => self.state(false, false),
                        MembershipState::Off => State::Stopped,
                        _ if broken == Some(primitive) => State::FailedMonitor(self.rng.pick(&[1, 7])),
                        _ => State::Active,
                    };
                    entries.push(Entry {
                        host,
                        id: id.clone(),
                        primitive,
                        state,
                        promotable: false,
                        device: false,
                    });
                }
            }
            if let (Some(host), Some((primitive, promotable, promoted)), true) =
                (stack.node, stack.inside, fate.has_history())
            {
                let (id, runs) = (self.primitives[primitive].id.clone(), self.rng.chance(900));
                let state = self.state(runs, promoted);
                entries.push(Entry { host, id, primitive, state, promotable, device: false });
            }
        }
    }

    /// Returns the `node_state` of a node without a cluster stack, without children.
    pub(super) fn linked_state(&mut self, node: &Node) -> Tree {
        let tree =
            Tree::new("node_state").with("id", &node.id).with("uname", &node.name).with("remote_node", true);
        let fenced = node.fate != MembershipState::Online && self.rng.chance(300);
        tree.with("in_ccm", node.fate == MembershipState::Online)
            .with("node_fenced", if fenced { NOW - 50 } else { 0 })
    }
}

/// Returns the parameters that Pacemaker passes to a bundle's container agent. The history needs their digest.
fn container_parameters(
    bundle: &str,
    number: usize,
    addresses: &[String],
    has_primitive: bool,
) -> Vec<(String, String)> {
    let (name, address) = (format!("{bundle}-{number}"), addresses.get(number));
    let logs = if has_primitive { format!("/var/log/pacemaker/bundles/{name}") } else { String::new() };
    let mut options = address.map_or(String::new(), |_| format!(" -h {name}"));
    options += &format!(" -e PCMK_stderr=1 --net=host -e PCMK_remote_port={CONTROL_PORT}");
    if has_primitive {
        options += &format!(" -v /etc/pacemaker/authkey:/etc/pacemaker/authkey -v {logs}:/var/log");
        options.extend(address.map(|address| format!(" -p {address}:{CONTROL_PORT}:{CONTROL_PORT}")));
    }
    options.push(' ');
    options.extend(
        addresses.iter().enumerate().map(|(at, address)| format!(" --add-host={bundle}-{at}:{address}")),
    );
    let mut parameters = owned(&[
        ("image", "web"),
        ("allow_pull", "true"),
        ("force_kill", "false"),
        ("reuse", "false"),
        ("monitor_cmd", "/bin/true"),
        ("mount_points", &logs),
        ("run_opts", &options),
    ]);
    if has_primitive {
        parameters.extend(owned(&[("run_cmd", "/usr/sbin/pacemaker-remoted")]));
    }
    parameters
}
