//! Views of fence devices and the fencing topology.

use std::collections::BTreeMap;

use super::{Constraint, Node, Resource};
use crate::cib::Cib;
use crate::values::{Score, parse_duration_ms, parse_timeout_ms};
use crate::xml::Element;

/// The agent that represents a host's own watchdog.
pub const WATCHDOG_AGENT: &str = "fence_watchdog";
/// The ID of a property set that the scheduler and older hosts ignore, and the name of its only property. That holds the
/// `stonith-watchdog-timeout` from before `hafen fence disarm`.
pub const DISARM_RECORD: &str = "hafen-disarmed";

/// The valid indexes of fencing levels.
pub const LEVELS: std::ops::RangeInclusive<u32> = 1..=9;

/// A fence device of the configuration.
#[derive(Debug, Clone, Copy)]
pub struct FencingDevice<'a> {
    resource: Resource<'a>,
}

impl<'a> FencingDevice<'a> {
    pub fn resource(self) -> Resource<'a> {
        self.resource
    }

    pub fn id(self) -> &'a str {
        self.resource.id()
    }

    /// The agent, such as `fence_ipmilan` or `external/rackpdu`.
    pub fn agent(self) -> &'a str {
        self.resource.agent_type()
    }

    /// Whether the device is the target's own watchdog, which no other host has to run.
    pub fn is_watchdog(self) -> bool {
        self.agent() == WATCHDOG_AGENT
    }

    pub fn parameter(self, name: &str) -> Option<&'a str> {
        self.resource.instance_attribute(name)
    }

    /// Whether the device may be used. One with `target-role=Stopped` never is.
    pub fn is_enabled(self) -> bool {
        !self.resource.meta("target-role").is_some_and(|role| role.eq_ignore_ascii_case("Stopped"))
    }

    /// Whether the device restores the access of returning hosts (`provides=unfencing`).
    pub fn provides_unfencing(self) -> bool {
        self.resource.meta("provides").is_some_and(|words| words.split(',').any(|w| w.trim() == "unfencing"))
    }

    /// Returns the hosts that the configuration lists as targets, or `None` if it has no static list.
    ///
    /// The names come from `pcmk_host_list` and `pcmk_host_map`. For a cluster-glue agent without either, they come from its own
    /// `hostlist` and `hostname`. A device with a fixed outlet has at most one target, whatever is listed.
    pub fn listed_targets(self) -> Option<Vec<String>> {
        if let Some(outlet) = self.fixed_outlet() {
            return Some(outlet.host.into_iter().collect());
        }
        if matches!(self.parameter("pcmk_host_check"), Some("none" | "dynamic-list" | "status")) {
            return None;
        }
        let mut names: Vec<String> = Vec::new();
        let mut listed = false;
        if let Some(list) = self.parameter("pcmk_host_list") {
            listed = true;
            names.extend(host_list(list));
        }
        if let Some(map) = self.parameter("pcmk_host_map") {
            listed = true;
            names.extend(host_map(map).unwrap_or_default().into_iter().map(|(name, _)| name));
        }
        if !listed && is_cluster_glue(self.agent()) {
            for name in ["hostlist", "hostname"] {
                let Some(list) = self.parameter(name) else { continue };
                if !list.eq_ignore_ascii_case("AUTO") {
                    listed = true;
                    names.extend(host_list(list));
                }
            }
        }
        listed.then_some(names)
    }

    /// Whether the configuration allows the device to fence a host.
    pub fn may_target(self, uname: &str) -> bool {
        self.listed_targets().is_none_or(|names| names.iter().any(|name| name.eq_ignore_ascii_case(uname)))
    }

    /// Returns the minimum and maximum delay before fencing a host, in milliseconds. The minimum is `pcmk_delay_base`. The
    /// maximum is `pcmk_delay_max`, which includes the base delay.
    pub fn delay_ms(self, uname: &str) -> (u64, u64) {
        let base =
            self.parameter("pcmk_delay_base").map_or(0, |text| delay_base_ms(text, uname).unwrap_or(0));
        let most = self.parameter("pcmk_delay_max").and_then(parse_duration_ms).unwrap_or(0);
        (base, most.max(base))
    }

    /// Returns an action's timeout in milliseconds: `pcmk_ACTION_timeout`, or else `stonith-timeout`.
    pub fn action_timeout_ms(self, cib: &Cib, action: &str) -> u64 {
        let own = self.parameter(&format!("pcmk_{action}_timeout")).and_then(parse_timeout_ms);
        own.and_then(|timeout| u64::try_from(timeout).ok())
            .unwrap_or_else(|| cib.property_duration_ms("stonith-timeout"))
    }
}

/// Whether an agent is one of cluster-glue's plugins rather than of fence-agents.
pub(super) fn is_cluster_glue(agent: &str) -> bool {
    agent.contains('/') || !agent.starts_with("fence_")
}

/// Splits a host list at commas, semicolons and whitespace.
pub fn host_list(text: &str) -> impl Iterator<Item = String> + '_ {
    text.split(|c: char| c == ',' || c == ';' || c.is_whitespace())
        .filter(|name| !name.is_empty())
        .map(str::to_owned)
}

/// Parses `pcmk_host_map`, such as `node1:1;node2:2,3`, into hosts and ports. A backslash escapes a separator.
///
/// # Errors
///
/// Returns the entry that lacks a name or a port, or ends in a backslash.
pub fn host_map(text: &str) -> Result<Vec<(String, String)>, String> {
    let mut entries = Vec::new();
    let (mut name, mut port, mut escaped) = (String::new(), None::<String>, false);
    let mut part = String::new();
    for c in text.chars().chain(";".chars()) {
        let plain = !std::mem::take(&mut escaped);
        match c {
            '\\' if plain => {
                escaped = true;
                part.push(c);
            }
            ';' | ' ' | '\t' | '\n' if plain => {
                let (whole, name) = (std::mem::take(&mut part), std::mem::take(&mut name));
                match port.take() {
                    Some(port) if !name.is_empty() && !port.is_empty() => entries.push((name, port)),
                    None if whole.is_empty() => {}
                    _ => return Err(whole),
                }
            }
            ':' | '=' if plain && port.is_none() => {
                port = Some(String::new());
                part.push(c);
            }
            c => {
                port.as_mut().unwrap_or(&mut name).push(c);
                part.push(c);
            }
        }
    }
    // A trailing backslash has escaped the `;` that was appended above.
    if part.is_empty() { Ok(entries) } else { Err(part.trim_end_matches(';').to_owned()) }
}

/// Returns a host's delay from `pcmk_delay_base`, which is one duration for all hosts or a map such as `node1:0s;node2:5s`.
/// Returns `None` if the text is invalid.
pub fn delay_base_ms(text: &str, uname: &str) -> Option<u64> {
    if !text.contains([':', '=']) {
        return parse_duration_ms(text);
    }
    let map: BTreeMap<String, u64> = host_map(text)
        .ok()?
        .into_iter()
        .map(|(name, delay)| Some((name.to_ascii_lowercase(), parse_duration_ms(&delay)?)))
        .collect::<Option<_>>()?;
    Some(map.get(&uname.to_ascii_lowercase()).copied().unwrap_or(0))
}

/// A `<fencing-level>`: devices that all have to succeed.
#[derive(Debug, Clone, Copy)]
pub struct FencingLevel<'a>(Element<'a>);

impl<'a> FencingLevel<'a> {
    pub fn element(self) -> Element<'a> {
        self.0
    }

    /// The order in which the level is tried, from 1. `None` if it is not a number.
    pub fn index(self) -> Option<u32> {
        self.0.attribute("index")?.trim().parse().ok()
    }

    /// The target host, if the level names one directly.
    pub fn target(self) -> Option<&'a str> {
        self.0.attribute("target")
    }

    /// The IDs of the level's devices.
    pub fn devices(self) -> impl Iterator<Item = &'a str> {
        self.0.attribute("devices").unwrap_or("").split(',').map(str::trim).filter(|id| !id.is_empty())
    }

    /// Whether the level targets a host, by name or by node attribute. Returns `None` for a pattern, which is not evaluated here.
    pub fn is_for(self, cib: &Cib, uname: &str) -> Option<bool> {
        if let Some(target) = self.target() {
            return Some(target.eq_ignore_ascii_case(uname));
        }
        if self.0.attribute("target-pattern").is_some() {
            return None;
        }
        let (name, value) = (self.0.attribute("target-attribute")?, self.0.attribute("target-value")?);
        Some(cib.configured_node(uname).is_some_and(|node| node.attributes().get(name) == Some(value)))
    }
}

impl Cib {
    /// The fence devices, in their order.
    pub fn fencing_devices(&self) -> impl Iterator<Item = FencingDevice<'_>> {
        self.primitives()
            .filter(|resource| resource.is_fencing_device())
            .map(|resource| FencingDevice { resource })
    }

    /// The fencing levels, in source order.
    pub fn fencing_levels(&self) -> impl Iterator<Item = FencingLevel<'_>> {
        let topology = self.section("fencing-topology");
        topology.into_iter().flat_map(|topology| topology.children_named("fencing-level")).map(FencingLevel)
    }

    /// Whether a location constraint keeps a resource off a node. That is a negative score for the node, given directly or by a
    /// `#uname eq` rule. In an opt-in cluster, the lack of a constraint that allows the node counts too.
    pub fn is_kept_off(&self, resource: &str, node: Node<'_>) -> bool {
        let mut allowed = self.property_boolean("symmetric-cluster");
        for constraint in self.configured_constraints() {
            let Constraint::Location(location) = constraint else { continue };
            let listed = location.sets().any(|set| set.members().any(|member| member.resource == resource));
            if location.resource() != Some(resource) && !listed {
                continue;
            }
            let here = location.node().is_some_and(|name| name.eq_ignore_ascii_case(node.uname()));
            let by_rule = location.rules().filter(|rule| rule_names(*rule, node.uname()));
            let scores = by_rule.map(|rule| rule.attribute("score").and_then(Score::parse));
            for score in scores.chain(here.then(|| location.score())).flatten() {
                if score < Score::default() {
                    return true;
                }
                allowed = true;
            }
        }
        !allowed
    }

    /// Whether the cluster relies on a lost host's watchdog. That requires more than half of the configured hosts to remain
    /// without the lost one, which is never true of two hosts, even with a quorum device.
    pub fn counts_on_watchdog(&self) -> bool {
        let hosts = self.host_names().count();
        self.property_timeout_ms("stonith-watchdog-timeout") > 0 && hosts != 2
    }

    /// The `stonith-watchdog-timeout` from before `hafen fence disarm`, while the watchdogs are disarmed by it.
    pub fn disarmed_wait_ms(&self) -> Option<u64> {
        let wait_ms = self.configured_property(DISARM_RECORD).and_then(crate::values::parse_duration_ms);
        wait_ms.filter(|_| self.property_timeout_ms("stonith-watchdog-timeout") == 0)
    }

    /// Whether other hosts can fence a host. A hung host cannot run its own device, so a device that targets it must be allowed
    /// on another host, or be a watchdog.
    pub fn others_can_fence(&self, target: Node<'_>) -> bool {
        let is_other = |node: &Node<'_>| node.node_type() != "ping" && node.uname() != target.uname();
        let devices = self.fencing_devices().filter(|device| device.is_enabled());
        devices.filter(|device| device.may_target(target.uname())).any(|device| {
            let mut others = self.configured_nodes().filter(is_other);
            device.is_watchdog() || others.any(|node| !self.is_kept_off(device.id(), node))
        })
    }

    /// Whether fencing is possible at all: it is enabled, and there is an enabled device, a lease disk or a non-zero
    /// `stonith-watchdog-timeout`.
    pub fn can_fence(&self) -> bool {
        self.property_boolean("stonith-enabled")
            && (self.fencing_devices().any(FencingDevice::is_enabled)
                || self.has_lease()
                || self.property_timeout_ms("stonith-watchdog-timeout") != 0)
    }
}

/// Whether a rule consists only of `#uname eq NAME`.
fn rule_names(rule: Element<'_>, uname: &str) -> bool {
    let mut parts = rule.children();
    let (Some(expression), None) = (parts.next(), parts.next()) else { return false };
    expression.name() == "expression"
        && expression.attribute("attribute") == Some("#uname")
        && expression.attribute("operation") == Some("eq")
        && expression.attribute("value").is_some_and(|value| value.eq_ignore_ascii_case(uname))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn host_maps() {
        let read = |text| host_map(text).map(|map| format!("{map:?}"));
        assert_eq!(read("n1:1;n2:2,3"), Ok(r#"[("n1", "1"), ("n2", "2,3")]"#.into()));
        assert_eq!(read(" n1=1  n2:2; "), Ok(r#"[("n1", "1"), ("n2", "2")]"#.into()));
        assert_eq!(read(r"n1:plug\ 1;n2:a\;b"), Ok(r#"[("n1", "plug 1"), ("n2", "a;b")]"#.into()));
        assert_eq!(read("n1:10:20"), Ok(r#"[("n1", "10:20")]"#.into()));
        assert_eq!(read(""), Ok("[]".into()));
        for (text, part) in [("n1", "n1"), ("n1:1;:2", ":2"), ("n1:;n2:3", "n1:"), (r"n1:1;n2:2\", r"n2:2\")]
        {
            assert_eq!(read(text), Err(part.to_owned()), "{text}");
        }
    }

    #[test]
    fn delays() {
        assert_eq!(delay_base_ms("5s", "a"), Some(5000));
        assert_eq!(delay_base_ms("a:1s;B:2s", "b"), Some(2000));
        assert_eq!(delay_base_ms("a:1s;B:2s", "c"), Some(0));
        assert_eq!(delay_base_ms("a:x", "a"), None);
        assert_eq!(delay_base_ms("soon", "a"), None);
    }

    #[test]
    fn what_keeps_a_device_off_a_host() {
        let cib = Cib::parse(
            r##"<cib><configuration><nodes><node id="1" uname="a"/><node id="2" uname="b"/><node id="3" uname="c"/></nodes>
<resources><primitive id="f" class="stonith" type="fence_x"/></resources><constraints><rsc_location id="l" rsc="f" node="A" score="-INFINITY"/>
<rsc_location id="m" rsc="f"><rule id="r" score="-INFINITY"><expression id="e" attribute="#uname" operation="eq" value="b"/></rule></rsc_location>
</constraints></configuration></cib>"##,
        )
        .expect("parses");
        let off: Vec<bool> = cib.configured_nodes().map(|node| cib.is_kept_off("f", node)).collect();
        assert_eq!(off, [true, true, false]);
    }
}
