//! Finds protections against failures that are disabled, stopped, failing or missing. Only this module decides that:
//! `hafen status`, `check`, `budget`, the terminal UI and previews all show its findings.

mod differences;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use hafen_cib::Cib;
use hafen_cib::views::FencingDevice;
use hafen_fix::{Fix, Hint};
use hafen_scheduler::cluster::{NoQuorumPolicy, NodeIndex, ResourceId};
use hafen_scheduler::date::Seconds;
use hafen_scheduler::{LEFT_ALONE, Options, SHUTDOWN_ALL, no_fence_device};

use crate::explain::names;
use crate::view::ClusterView;

pub use differences::GUESTS_DIFFER;

/// Severity of a gap.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum GapSeverity {
    /// One host, one resource, or one of several fence devices is not protected.
    Part,
    /// The cluster recovers from most failures, but not safely from all.
    Weak,
    /// After a failure, resources stay down or run twice.
    Off,
}

/// A protection that is not in effect.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Gap {
    pub extent: GapSeverity,
    /// The problem and its consequence, without a full stop.
    pub what: String,
    /// The suggested fix, without a full stop.
    pub fix: String,
    pub remedy: Option<Fix>,
    /// The affected hosts, resources and settings. Gaps are compared by these keys.
    about: Vec<String>,
}

impl fmt::Display for Gap {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}. {}", self.what, self.fix)
    }
}

/// Returns all gaps in a cluster's protection, worst first. The CIB must include its status. `now` is in seconds since 1970.
#[must_use]
pub fn protection(cib: &Cib, now: u64) -> Vec<Gap> {
    let now = Seconds::try_from(now).unwrap_or(Seconds::MAX);
    let cluster = ClusterView::unpack(cib, now, Options::default());
    let judge = GapFinder { cib, hosts: cluster.member_hosts(), cluster };
    let mut gaps = Gaps::default();
    judge.whole_cluster(&mut gaps);
    judge.fencing(&mut gaps);
    judge.quorum(&mut gaps);
    judge.changed_guests(&mut gaps);
    judge.site(&mut gaps);
    if !judge.cluster.properties.maintenance {
        judge.hosts_in_maintenance(&mut gaps);
        judge.unmanaged(&mut gaps);
    }
    gaps.0.sort_by_key(|gap| std::cmp::Reverse(gap.extent));
    gaps.0
}

impl Gap {
    /// Whether the gap is that a host cannot be fenced.
    #[must_use]
    pub fn prevents_fencing(&self, host: &str) -> bool {
        self.about.contains(&fencing_of(host))
    }

    /// Whether the gap is that all online hosts are in standby.
    pub(crate) fn is_standby(&self) -> bool {
        self.about == [STANDBY]
    }
}

/// The gaps that a changed configuration has and the present one has not.
pub(crate) fn new_gaps(before: &Cib, after: &Cib, now: u64) -> Vec<Gap> {
    let known: BTreeSet<String> = protection(before, now).into_iter().flat_map(|gap| gap.about).collect();
    let mut gaps = protection(after, now);
    // Maintenance mode hides the gaps of single hosts and resources, so they would wrongly appear as new.
    let hid_parts = before.property_boolean("maintenance-mode");
    gaps.retain(|gap| gap.about.iter().any(|about| !known.contains(about)));
    gaps.retain(|gap| !(hid_parts && gap.extent == GapSeverity::Part));
    gaps.extend(crate::capacity::broken_by(before, after, now).map(|shortfall| Gap {
        extent: GapSeverity::Weak,
        what: shortfall.to_string(),
        fix: format!("{} shows what would help", Fix::ShowCapacity),
        remedy: Some(Fix::ShowCapacity),
        about: vec!["capacity".to_owned()],
    }));
    gaps
}

#[derive(Default)]
struct Gaps(Vec<Gap>);

impl Gaps {
    fn add(
        &mut self,
        extent: GapSeverity,
        about: Vec<String>,
        what: impl Into<String>,
        hint: impl Into<Hint>,
    ) {
        let Hint { text: fix, remedy } = hint.into();
        self.0.push(Gap { extent, what: what.into(), fix, remedy, about });
    }

    fn remote_without_device(&mut self, name: &str, has_watchdogs: bool) {
        let though = if has_watchdogs { ", and watchdogs do not count for it" } else { "" };
        self.add(
            GapSeverity::Off,
            vec![fencing_of(name)],
            format!(
                "no device can fence the remote node {name}{though}: if it is lost, what it ran stays down"
            ),
            add_device(Some(name), ""),
        );
    }
}

/// State of a fence device.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Health {
    Works,
    Stopped,
    /// Contains a description of the failed operation.
    Fails(String),
}

struct GapFinder<'c> {
    cib: &'c Cib,
    cluster: ClusterView<'c>,
    /// The hosts that run the cluster's daemon.
    hosts: Vec<NodeIndex>,
}

/// Attribute in which a host reports problems with its cables, paths and pools, one line `WHAT -> FIX` each.
pub const SITE_TROUBLES: &str = "#site-troubles";

/// The `about` key of the gap that all online hosts are in standby.
const STANDBY: &str = "standby";

/// Returns the `about` key of a gap that prevents fencing a host.
fn fencing_of(host: &str) -> String {
    format!("fencing of {host}")
}

fn add_device(target: Option<&str>, ending: &str) -> Hint {
    Fix::AddFenceDevice { target: target.map(str::to_owned) }
        .hint(|command| format!("Add a device with {command}{ending}"))
}

fn switch_on(property: &str) -> Hint {
    Fix::set_property(property, "true").hint(|command| format!("Switch it on with {command}"))
}

impl GapFinder<'_> {
    fn name(&self, node: NodeIndex) -> String {
        self.cluster.node(node).uname.clone()
    }

    fn fencing_of_all(&self) -> Vec<String> {
        let hosts = self.hosts.iter().map(|node| self.name(*node));
        hosts.chain(self.remote_nodes()).map(|name| fencing_of(&name)).collect()
    }

    /// Returns the joined remote nodes. Guest nodes need no fence device, because they are fenced by stopping their VM.
    fn remote_nodes(&self) -> Vec<String> {
        let nodes = self.cluster.nodes.iter().filter(|node| node.link.is_managed && !node.guest);
        nodes.map(|node| node.uname.clone()).collect()
    }

    fn whole_cluster(&self, gaps: &mut Gaps) {
        let properties = &self.cluster.properties;
        if properties.maintenance {
            // Hosts that were stopped for an upgrade count as lost.
            let lost = self.hosts_that_are_lost();
            let advice = |end: &dyn fmt::Display| match lost.is_empty() {
                true => format!("End it with {end}"),
                false => format!(
                    "First start Corosync and hafen on {} again: when the mode ends, hosts that are away are fenced. \
                     Then end it with {end}",
                    names(&lost)
                ),
            };
            // The property alone would leave the watchdogs disarmed.
            let hint = match self.cib.disarmed_wait_ms() {
                Some(_) => Hint::from(advice(&"`hafen fence arm`")),
                None => Fix::set_property("maintenance-mode", "false").hint(|end| advice(end)),
            };
            gaps.add(
                GapSeverity::Off,
                vec!["maintenance-mode".to_owned()],
                "maintenance mode is on: the cluster monitors nothing, and what fails or loses its host stays down",
                hint,
            );
        }
        if self.cluster.shuts_down() {
            let what = "the whole cluster is shutting down";
            gaps.add(
                GapSeverity::Off,
                vec![SHUTDOWN_ALL.to_owned()],
                what,
                Fix::CancelShutdown.hint(|command| format!("To undo that, run {command}")),
            );
        } else if properties.stop_all {
            gaps.add(
                GapSeverity::Off,
                vec!["stop-all-resources".to_owned()],
                "stop-all-resources is true: the cluster keeps all resources stopped",
                Fix::set_property("stop-all-resources", "false")
                    .hint(|command| format!("Start them with {command}")),
            );
        }
        let online: Vec<NodeIndex> =
            self.hosts.iter().copied().filter(|node| self.cluster.node(*node).online).collect();
        if let Some(first) = online.first()
            && online.iter().all(|node| self.cluster.node(*node).standby)
        {
            let all: Vec<String> = online.iter().map(|node| self.name(*node)).collect();
            gaps.add(
                GapSeverity::Off,
                vec![STANDBY.to_owned()],
                format!("no resource can run: every host that is up is in standby ({})", names(&all)),
                Fix::EndStandby { host: self.name(*first) }
                    .hint(|command| format!("Bring one back with {command}")),
            );
        }
        if !properties.probe {
            gaps.add(
                GapSeverity::Weak,
                vec!["enable-startup-probes".to_owned()],
                "enable-startup-probes is false: a resource that runs already on a host that joins can start a second time",
                switch_on("enable-startup-probes"),
            );
        }
    }

    /// Hosts that will be fenced as soon as that is allowed.
    fn hosts_that_are_lost(&self) -> Vec<String> {
        let lost = self.hosts.iter().copied().filter(|node| self.cluster.node(*node).unclean);
        lost.filter(|_| self.cluster.properties.stonith).map(|node| self.name(node)).collect()
    }

    fn fencing(&self, gaps: &mut Gaps) {
        let properties = &self.cluster.properties;
        let devices: Vec<FencingDevice<'_>> =
            self.cib.fencing_devices().filter(|device| !device.is_watchdog()).collect();
        if !properties.stonith {
            let enable = Fix::set_property("stonith-enabled", "true");
            gaps.add(
                if self.hosts.len() > 1 { GapSeverity::Off } else { GapSeverity::Weak },
                self.fencing_of_all(),
                "fencing is off (stonith-enabled is false): what a lost host ran starts elsewhere while it may still run there",
                match devices.is_empty() {
                    true => add_device(None, &format!(", then {enable}")),
                    false => switch_on("stonith-enabled"),
                },
            );
            return;
        }
        if !properties.startup_fencing {
            gaps.add(
                GapSeverity::Weak,
                vec!["startup-fencing".to_owned()],
                "startup-fencing is false: a host that was not seen since the cluster started is taken for off, and may run resources",
                switch_on("startup-fencing"),
            );
        }
        let has_fencing = !devices.is_empty() || self.cib.counts_on_lease();
        if properties.lacks_fence_device(has_fencing) && !self.cib.counts_on_watchdog() {
            let (what, hint) = no_fence_device();
            return gaps.add(GapSeverity::Off, self.fencing_of_all(), what, hint);
        }
        self.devices(&devices, gaps);
    }

    /// Adds gaps for hosts that no working device can fence, and for other devices that do not work.
    fn devices(&self, devices: &[FencingDevice<'_>], gaps: &mut Gaps) {
        let health: Vec<Health> = devices.iter().map(|device| self.health(*device)).collect();
        // Hosts without a working device, grouped by the devices that target them.
        let mut bare: BTreeMap<Vec<usize>, Vec<String>> = BTreeMap::new();
        let hosts = self.hosts.iter().map(|node| (self.name(*node), false));
        for (host, is_remote) in hosts.chain(self.remote_nodes().into_iter().map(|name| (name, true))) {
            let its: Vec<usize> = (0..devices.len())
                .filter(|at| devices.get(*at).is_some_and(|one| one.may_target(&host)))
                .collect();
            let works = its.iter().any(|at| health.get(*at) == Some(&Health::Works));
            if is_remote && its.is_empty() {
                gaps.remote_without_device(&host, self.cib.counts_on_watchdog());
            } else if !works && (is_remote || !self.cib.counts_on_watchdog() && !self.cib.counts_on_lease()) {
                bare.entry(its).or_default().push(host);
            }
        }
        for (its, hosts) in &bare {
            let broken = its.iter().filter_map(|at| Some((devices.get(*at)?.id(), health.get(*at)?)));
            self.bare(&broken.collect::<Vec<_>>(), hosts, gaps);
        }
        for (at, (device, health)) in devices.iter().zip(&health).enumerate() {
            if *health != Health::Works && !bare.keys().any(|its| its.contains(&at)) {
                let (what, fix) = trouble(device.id(), health);
                gaps.add(GapSeverity::Part, vec![format!("device {}", device.id())], what, fix);
            }
        }
    }

    /// Adds the gap for hosts that cannot be fenced. `broken` lists the devices that target them.
    fn bare(&self, broken: &[(&str, &Health)], hosts: &[String], gaps: &mut Gaps) {
        let who = names(hosts);
        let about: Vec<String> = hosts.iter().map(|host| fencing_of(host)).collect();
        let Some((id, health)) = broken.first() else {
            let first = hosts.first().map_or("HOST", String::as_str);
            return match self.cib.property_timeout_ms("stonith-watchdog-timeout") > 0 {
                // With two hosts, neither has a majority alone.
                true => gaps.add(
                    GapSeverity::Off,
                    about,
                    format!(
                        "only its watchdog would fence {who}, which does not count where there are two hosts: what a lost host \
                         ran stays down"
                    ),
                    add_device(Some(first), ", or a third host"),
                ),
                false => gaps.add(
                    GapSeverity::Off,
                    about,
                    format!("no device can fence {who}: if a host is lost, what it ran stays down"),
add_device(Some(first), ""),
                ),
            };
        };
        let (what, fix) = trouble(id, health);
        let others: Vec<String> = broken.iter().skip(1).map(|(id, _)| (*id).to_owned()).collect();
        let others = match others.len() {
            0 => String::new(),
            1 => format!(", and {} does not work either", names(&others)),
            _ => format!(", and {} do not work either", names(&others)),
        };
        let follows = match hosts.len() {
            1 => format!("what {who} runs stays down if it is lost"),
            _ => format!("what {who} run stays down if they are lost"),
        };
        gaps.add(GapSeverity::Off, about, format!("{what}{others}: {follows}"), fix);
    }

    fn health(&self, device: FencingDevice<'_>) -> Health {
        if !device.is_enabled() {
            return Health::Stopped;
        }
        let is_it = |id: &ResourceId| self.cluster.rsc(*id).element.id() == Some(device.id());
        let its: Vec<ResourceId> = self.cluster.resource_ids().filter(is_it).collect();
        // A device that runs again after a failure counts as working.
        let runs = its.iter().any(|id| {
            let known = self.cluster.rsc(*id);
            !known.failed && !known.running_on.is_empty()
        });
        let failure = its.iter().find_map(|id| {
            let mut hosts = self.cluster.node_indices();
            hosts.find_map(|node| {
                let failure = self.cluster.failure_on_record(*id, node)?;
                Some(format!("{} on {}: {}", failure.task, self.name(node), failure.how))
            })
        });
        failure.filter(|_| !runs).map_or(Health::Works, Health::Fails)
    }

    fn quorum(&self, gaps: &mut Gaps) {
        if self.cluster.properties.no_quorum != NoQuorumPolicy::Ignore || self.hosts.len() < 2 {
            return;
        }
        let (extent, follows) = match self.cluster.properties.stonith {
            true => (GapSeverity::Weak, "a host that is cut off fences the others, and starts what they ran"),
            false => (GapSeverity::Off, "hosts that are cut off from each other all run everything"),
        };
        let about = vec!["no-quorum-policy".to_owned()];
        gaps.add(
            extent,
            about,
            format!("no-quorum-policy is ignore: {follows}"),
            Fix::set_property("no-quorum-policy", "stop").hint(|command| format!("Change it with {command}")),
        );
    }

    fn changed_guests(&self, gaps: &mut Gaps) {
        let reported = self.cluster.nodes.iter().filter_map(|node| node.attributes.get(GUESTS_DIFFER));
        for (vm, how, hint) in reported.flat_map(|text| differences::reported(text)) {
            gaps.add(
                GapSeverity::Part,
                vec![format!("definition of {vm}")],
                format!("{vm} differs from its definition. After a failover or restart it would {how}"),
                hint,
            );
        }
    }

    fn site(&self, gaps: &mut Gaps) {
        let online = self.cluster.nodes.iter().filter(|node| node.online);
        let reported = online.filter_map(|node| node.attributes.get(SITE_TROUBLES));
        for (what, fix) in reported.flat_map(|text| text.lines()).filter_map(|line| line.split_once(" -> ")) {
            gaps.add(GapSeverity::Part, vec![what.to_owned()], what, Hint::new(fix, Fix::CheckSite));
        }
    }

    fn hosts_in_maintenance(&self, gaps: &mut Gaps) {
        for node in self.hosts.iter().map(|node| self.cluster.node(*node)).filter(|node| node.maintenance) {
            let host = &node.uname;
            let configured = self.cib.configured_node(host).is_some_and(|node| node.is_maintenance());
            if node.attributes.contains_key(LEFT_ALONE) && !configured {
                continue;
            }
            gaps.add(
                GapSeverity::Part,
                vec![format!("maintenance of {host}")],
                format!(
                    "{host} is in maintenance: what runs there is not monitored, and a resource that fails stays down"
                ),
                Fix::EndHostMaintenance { host: host.clone() }.hint(|command| format!("End it with {command}")),
            );
        }
    }

    /// Adds gaps for resources that are configured as unmanaged or in maintenance. Only the outermost ones are named.
    fn unmanaged(&self, gaps: &mut Gaps) {
        let (mut unmanaged, mut in_maintenance) = (Vec::new(), Vec::new());
        let mut open: Vec<ResourceId> = self.cluster.top.iter().rev().copied().collect();
        while let Some(id) = open.pop() {
            let known = self.cluster.rsc(id);
            // A bundle's nodes inherit its maintenance state, so they do not count as its cause.
            let places = known.running_on.iter().map(|node| self.cluster.node(*node));
            let by_host =
                places.filter(|node| !node.bundled || known.replicas.is_empty()).any(|node| node.maintenance);
            if known.orphan || known.left_alone || known.blocked {
                continue;
            }
            if known.managed || by_host {
                open.extend(known.children.iter().rev());
                continue;
            }
            let kind = if known.maintenance { &mut in_maintenance } else { &mut unmanaged };
            let name = known.element.id().unwrap_or(&known.history_id).to_owned();
            if !kind.contains(&name) {
                kind.push(name);
            }
        }
        let manage: fn(String) -> Fix = |resource| Fix::Manage { resource };
        let kinds = [
            (unmanaged, "not managed (is-managed is false)", manage),
            (in_maintenance, "in maintenance", |resource| Fix::EndMaintenance { resource }),
        ];
        for (found, state, fix) in kinds {
            let Some(first) = found.first() else { continue };
            let (are, they) = if found.len() == 1 { ("is", "it") } else { ("are", "they") };
            let stay = if found.len() == 1 { "stays" } else { "stay" };
            gaps.add(
                GapSeverity::Part,
                found.iter().map(|resource| format!("management of {resource}")).collect(),
                format!("{} {are} {state}: {they} {stay} down after a failure", names(&found)),
                fix(first.clone()).hint(|command| format!("End it with {command}")),
            );
        }
    }
}

/// Returns the problem and the fix for a device that does not work.
fn trouble(id: &str, health: &Health) -> (String, Hint) {
    let resource = id.to_owned();
    match health {
        Health::Fails(how) => (
            format!("the fence device {id} fails ({how})"),
            Fix::Drill.hint(|drill| {
                format!(
                    "{drill} shows what it answers. When it works again, run {}",
                    Fix::CleanUp { resource }
                )
            }),
        ),
        _ => (
            format!("the fence device {id} is stopped"),
            Fix::Start { resource }.hint(|command| format!("Start it with {command}")),
        ),
    }
}

impl ClusterView<'_> {
    fn member_hosts(&self) -> Vec<NodeIndex> {
        self.node_indices().filter(|node| !self.node(*node).ping && !self.node(*node).remote).collect()
    }
}

#[cfg(test)]
mod tests;
