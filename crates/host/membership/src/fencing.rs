//! Generates the XML of fence devices during setup, with their location constraints and delays.
//!
//! A device that fences a single host is banned from that host. If two hosts lose contact and fence each other at the same
//! moment, both could be powered off. So fencing the host with the lowest node ID is delayed, and that host fences the other one
//! first.

use std::collections::BTreeMap;

use hafen_cib::Cib;
use hafen_cib::views::FencingDevice;
use hafen_system::HostError;
use hafen_system::corosync_conf::NodeEntry;

/// Default delay before the host with the lowest node ID is fenced, in seconds. It is longer than a power switch takes to act.
pub const DELAY_SECONDS_DEFAULT: u32 = 5;

/// Specification of a fence device.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Device {
    /// The resource ID.
    pub id: String,
    /// The agent without its class: `fence_ipmilan`, `external/rackpdu`.
    pub agent: String,
    pub parameters: BTreeMap<String, String>,
    /// The hosts that the device fences. If empty, its own parameters define them, or the device is queried.
    pub shoots: Vec<String>,
}

/// The XML of a device.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DeviceXml {
    /// For the section `resources`.
    pub resource: String,
    /// For the section `constraints`.
    pub constraints: Vec<String>,
}

impl Device {
    /// Parses `AGENT[:name=value,...]`. The targets come from `pcmk_host_list`.
    pub fn parse(text: &str) -> Result<Self, HostError> {
        let (agent, pairs) = split(text);
        Self::of(agent, &pairs)
    }

    /// Creates a device from an agent and its parameters, each as `name=value`.
    ///
    /// # Errors
    /// If the agent's name or a parameter is invalid, or a parameter is repeated.
    pub fn of(agent: &str, pairs: &[String]) -> Result<Self, HostError> {
        let wrong = |what: String| {
            let hint = "Write it as AGENT:name=value,name=value, such as fence_ipmilan:ip=10.0.0.9,pcmk_host_list=host1";
            HostError::input(format!("the fence device '{agent}' cannot be read: {what}"), hint)
        };
        let letter = |char: char| char.is_ascii_alphanumeric() || "_-./".contains(char);
        if agent.is_empty() || !agent.chars().all(letter) || agent.contains("..") {
            return Err(wrong(format!("'{agent}' is no name of an agent")));
        }
        let mut parameters = BTreeMap::new();
        for pair in pairs {
            let (name, value) =
                pair.split_once('=').ok_or_else(|| wrong(format!("'{pair}' is not name=value")))?;
            let name = name.trim();
            if name.is_empty()
                || !name.chars().all(|char| char.is_ascii_alphanumeric() || "_-".contains(char))
            {
                return Err(wrong(format!("'{name}' is no name of a parameter")));
            }
            if parameters.insert(name.to_owned(), value.to_owned()).is_some() {
                return Err(wrong(format!("'{name}' is there twice")));
            }
        }
        let shoots = parameters
            .get("pcmk_host_list")
            .map(|list| {
                list.split([' ', ';', ',']).filter(|name| !name.is_empty()).map(str::to_owned).collect()
            })
            .unwrap_or_default();
        let id = format!("fence-{}", agent.trim_start_matches("fence_").replace(['/', '.'], "-"));
        Ok(Self { id, agent: agent.to_owned(), parameters, shoots })
    }

    /// Returns the XML of the device, with its location constraint and its delay for a cluster of `hosts`.
    pub fn xml(&self, hosts: &[NodeEntry], delay_seconds: u32) -> DeviceXml {
        let mut parameters = self.parameters.clone();
        if let Some(delay) = self.delay(hosts, delay_seconds) {
            parameters.entry("pcmk_delay_base".to_owned()).or_insert(delay);
        }
        if self.agent == "fence_ipmilan" {
            // By default the agent sleeps 2 s before it reads the power state. That is unnecessary: the state is the proof, and
            // is polled until it is off.
            parameters.entry("power_wait".to_owned()).or_insert_with(|| "0".to_owned());
        }
        let id = escape(&self.id);
        let mut resource =
            format!("<primitive id=\"{id}\" class=\"stonith\" type=\"{}\">", escape(&self.agent));
        resource.push_str(&format!("<instance_attributes id=\"{id}-instance_attributes\">"));
        for (name, value) in &parameters {
            resource.push_str(&format!(
                "<nvpair id=\"{id}-instance_attributes-{name}\" name=\"{name}\" value=\"{}\"/>",
                escape(value)
            ));
        }
        resource.push_str("</instance_attributes><operations>");
        resource.push_str(&format!("<op id=\"{id}-monitor-60s\" name=\"monitor\" interval=\"60s\"/>"));
        resource.push_str("</operations></primitive>");
        let constraints = match self.shoots.as_slice() {
            [target] => {
                let target = escape(target);
                vec![format!(
                    "<rsc_location id=\"location-{id}-not-on-{target}\" rsc=\"{id}\" node=\"{target}\" score=\"-INFINITY\"/>"
                )]
            }
            _ => Vec::new(),
        };
        DeviceXml { resource, constraints }
    }

    /// Restricts a device whose parameters name a fixed outlet to the one host on that outlet.
    ///
    /// # Errors
    /// If it is unclear which host that is.
    pub fn aim(&mut self, hosts: &[NodeEntry]) -> Result<(), HostError> {
        let node = |host: &NodeEntry| format!("<node id=\"{}\" uname=\"{}\"/>", host.id, escape(&host.name));
        let nodes: String = hosts.iter().map(node).collect();
        let resource = self.xml(&[], 0).resource;
        let text = format!(
            "<cib><configuration><nodes>{nodes}</nodes><resources>{resource}</resources></configuration></cib>"
        );
        let cib = Cib::parse(&text).map_err(|error| {
            HostError::input(
                format!("the fence device {} cannot be read: {error}", self.id),
                "Check its parameters",
            )
        })?;
        let Some(outlet) = cib.fencing_devices().next().and_then(FencingDevice::fixed_outlet) else {
            return Ok(());
        };
        let switches = format!("the device would always switch {}={}", outlet.parameter, outlet.value);
        match (outlet.host, self.shoots.as_slice()) {
            (Some(host), []) => {
                self.parameters.insert("pcmk_host_list".to_owned(), host.clone());
                self.shoots = vec![host];
                Ok(())
            }
            (Some(_), [_]) => Ok(()),
            (None, []) => Err(HostError::input(
                format!("{switches}, which is the name of no host"),
                "Say which host that is: with --target HOST, or pcmk_host_list=HOST",
            )),
            (_, targets) => Err(HostError::input(
                format!("{switches}, whether or not that is {}", targets.join(" or ")),
                format!(
                    "Give --target the one host that it switches, or pcmk_host_map=HOST:OUTLET instead of {}",
                    outlet.parameter
                ),
            )),
        }
    }

    /// Returns the `pcmk_delay_base` that delays fencing the host with the lowest node ID. Uses Pacemaker's per-target form if
    /// the device may fence other hosts too.
    fn delay(&self, hosts: &[NodeEntry], seconds: u32) -> Option<String> {
        let first = hosts.iter().min_by_key(|node| node.id)?;
        match self.shoots.as_slice() {
            [target] => (*target == first.name).then(|| format!("{seconds}s")),
            [] => Some(format!("{}:{seconds}s", first.name)),
            several => several.contains(&first.name).then(|| format!("{}:{seconds}s", first.name)),
        }
    }
}

/// Escapes text for an XML attribute value.
pub(crate) fn escape(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for char in text.chars() {
        match char {
            '&' => escaped.push_str("&amp;"),
            '<' => escaped.push_str("&lt;"),
            '>' => escaped.push_str("&gt;"),
            '"' => escaped.push_str("&quot;"),
            char if char.is_control() => escaped.push_str(&format!("&#{};", u32::from(char))),
            char => escaped.push(char),
        }
    }
    escaped
}

/// Splits `AGENT[:name=value,...]` into the agent and its unparsed parameters.
pub fn split(text: &str) -> (&str, Vec<String>) {
    // The agent may have a class prefix and a plugin directory: `stonith:external/ssh:hostlist=a`.
    let plain = text.strip_prefix("stonith:").unwrap_or(text);
    let (agent, rest) = plain.split_once(':').unwrap_or((plain, ""));
    (agent, split_pairs(rest))
}

/// Splits at commas. `\,` is a literal comma.
fn split_pairs(text: &str) -> Vec<String> {
    let mut pairs = vec![String::new()];
    let mut chars = text.chars().peekable();
    while let Some(char) = chars.next() {
        let escaped = char == '\\' && chars.peek() == Some(&',');
        match (char, pairs.last_mut()) {
            (',', _) => pairs.push(String::new()),
            (_, Some(last)) if escaped => last.extend(chars.next()),
            (char, Some(last)) => last.push(char),
            (_, None) => {}
        }
    }
    pairs.retain(|pair| !pair.trim().is_empty());
    pairs
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hosts() -> Vec<NodeEntry> {
        [(2, "host2"), (1, "host1")]
            .map(|(id, name)| NodeEntry { id, name: name.to_owned(), addresses: BTreeMap::new() })
            .to_vec()
    }

    #[test]
    fn a_device_of_one_host_is_kept_off_it_and_the_lowest_host_wins() {
        let device = Device::parse("fence_ipmilan:ip=10.0.0.1,pcmk_host_list=host1,password=a\\,<b").unwrap();
        let xml = device.xml(&hosts(), 5);
        assert!(xml.resource.contains("name=\"pcmk_delay_base\" value=\"5s\""), "{}", xml.resource);
        assert!(xml.resource.contains("value=\"a,&lt;b\""), "{}", xml.resource);
        assert!(xml.constraints[0].contains("node=\"host1\" score=\"-INFINITY\""));
        let second = Device::parse("fence_ipmilan:pcmk_host_list=host2").unwrap().xml(&hosts(), 5);
        assert!(!second.resource.contains("pcmk_delay_base"), "{}", second.resource);
    }

    #[test]
    fn ipmi_does_not_sleep_before_its_proof_unless_asked_to() {
        let xml = |text: &str| Device::parse(text).unwrap().xml(&hosts(), 5).resource;
        assert!(xml("fence_ipmilan:ip=x").contains("name=\"power_wait\" value=\"0\""));
        assert!(xml("fence_ipmilan:ip=x,power_wait=4").contains("name=\"power_wait\" value=\"4\""));
        assert!(!xml("fence_ilo3:ip=x").contains("power_wait"));
    }

    #[test]
    fn a_device_of_several_hosts_delays_the_shot_at_the_lowest() {
        for text in ["external/rackpdu:pduip=x,hostlist=AUTO", "stonith:fence_apc:pcmk_host_list=host1 host2"]
        {
            let xml = Device::parse(text).unwrap().xml(&hosts(), 7);
            assert!(xml.resource.contains("value=\"host1:7s\""), "{}", xml.resource);
            assert!(xml.constraints.is_empty());
        }
        let own = Device::parse("fence_apc:pcmk_delay_base=1s").unwrap().xml(&hosts(), 7);
        assert!(own.resource.contains("value=\"1s\"") && !own.resource.contains("7s"));
    }

    #[test]
    fn a_device_that_switches_one_outlet_for_all_hosts_is_refused() {
        let aimed = |text: &str| {
            let mut device = Device::parse(text).unwrap();
            device.aim(&hosts()).map(|()| device.shoots)
        };
        assert_eq!(aimed("fence_x:plug=host2").unwrap(), ["host2"]);
        assert_eq!(aimed("fence_x:plug=3,pcmk_host_list=host2").unwrap(), ["host2"]);
        assert!(aimed("fence_x:pcmk_host_map=host1:1;host2:2").unwrap().is_empty());
        for text in ["fence_x:plug=3", "fence_x:plug=3,pcmk_host_list=host1 host2"] {
            assert!(aimed(text).is_err(), "{text}");
        }
    }

    #[test]
    fn what_cannot_be_read_is_refused() {
        for text in ["", ":a=b", "fence x", "fence_a:b", "fence_a:a=1,a=2", "../../bin/sh", "fence_a:<=1"] {
            assert!(Device::parse(text).is_err(), "{text}");
        }
    }
}
