//! Fence devices whose parameters name a fixed outlet. Such a device switches that outlet regardless of the fencing target. So it
//! may target only the host on that outlet, and no host if the configuration does not identify one. Otherwise it would power off
//! the wrong host, and report the target as fenced.

use super::FencingDevice;
use super::fencing::{host_list, host_map, is_cluster_glue};
use crate::fence_options::name_of_today;

/// Host arguments that distinguish hosts even if `plug` is fixed: the same outlet of another device is a different outlet.
const APART: [&str; 3] = ["ip", "ipport", "uuid"];

/// The outlet that a device always switches.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FixedOutlet<'a> {
    /// The parameter that names the outlet: `plug`, `port`, or the one in `pcmk_host_argument`.
    pub parameter: &'a str,
    /// The outlet's name on the device.
    pub value: &'a str,
    /// The host on the outlet, or `None` if the configuration is ambiguous or contradictory.
    pub host: Option<String>,
}

impl FixedOutlet<'_> {
    /// Returns a problem and a hint if the host on the outlet is unknown, so that the device can fence no host.
    pub fn fault(&self, device: &str) -> Option<(String, String)> {
        let Self { parameter, value, host: None } = self else { return None };
        Some((
            format!(
                "the fence device `{device}` fences nobody: it always switches `{parameter}={value}`, and it is not clear \
                 which host that is"
            ),
            format!(
                "set pcmk_host_list=HOST to the one host that it switches, or pcmk_host_map=HOST:OUTLET instead of \
                 `{parameter}`"
            ),
        ))
    }
}

impl<'a> FencingDevice<'a> {
    /// Returns the outlet that the device switches for every target, if its parameters name one.
    pub fn fixed_outlet(self) -> Option<FixedOutlet<'a>> {
        if self.is_watchdog() || is_cluster_glue(self.agent()) {
            return None;
        }
        let argument = self.parameter("pcmk_host_argument").filter(|name| !name.is_empty()).unwrap_or("port");
        let argument = name_of_today(argument);
        let is_outlet = |name: &str| {
            let name = name_of_today(name);
            name == argument || name == "plug" && !APART.contains(&argument.as_ref())
        };
        let mut parameters = self.resource().instance_attributes().into_iter();
        let (parameter, value) = parameters.find(|(name, value)| !value.is_empty() && is_outlet(name))?;
        Some(FixedOutlet { parameter, value, host: self.host_at(value) })
    }

    /// Returns the host on an outlet: the only listed host, or else the host that has the outlet's name.
    fn host_at(self, outlet: &str) -> Option<String> {
        let mut nodes = self.resource().cib().configured_nodes().map(|node| node.uname().to_owned());
        let named = nodes.find(|name| name.eq_ignore_ascii_case(outlet));
        let mut listed: Vec<String> =
            self.parameter("pcmk_host_list").into_iter().flat_map(host_list).collect();
        if listed.is_empty()
            && let Some(map) = self.parameter("pcmk_host_map")
        {
            let map = host_map(map).ok()?;
            // The map is not used if the outlet is fixed. A host that is mapped to another outlet is not the one that is
            // switched.
            if let [(_, port)] = &map[..]
                && port != outlet
            {
                return None;
            }
            listed.extend(map.into_iter().map(|(name, _)| name));
        }
        match (listed.first(), named) {
            (None, named) => named,
            (Some(first), None) => {
                listed.iter().all(|name| name.eq_ignore_ascii_case(first)).then(|| first.clone())
            }
            // An outlet that is named after a host belongs to that host, even if others are listed.
            (Some(_), Some(named)) => {
                listed.iter().any(|name| name.eq_ignore_ascii_case(&named)).then_some(named)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::Cib;

    /// Returns the hosts, of h1 to h3, that a device may fence.
    fn shot(agent: &str, parameters: &[(&str, &str)]) -> String {
        let pair = |(name, value): &(&str, &str)| {
            format!("<nvpair id=\"f-{name}\" name=\"{name}\" value=\"{value}\"/>")
        };
        let pairs: String = parameters.iter().map(pair).collect();
        let nodes: String = (1..=3).map(|id| format!("<node id=\"{id}\" uname=\"h{id}\"/>")).collect();
        let cib = Cib::parse(&format!(
            "<cib><configuration><nodes>{nodes}</nodes><resources><primitive id=\"f\" class=\"stonith\" type=\"{agent}\">\
             <instance_attributes id=\"i\">{pairs}</instance_attributes></primitive></resources></configuration></cib>"
        ))
        .expect("parses");
        let device = cib.fencing_devices().next().expect("a device");
        let fault = device.fixed_outlet().and_then(|outlet| outlet.fault("f"));
        let hosts: Vec<&str> = cib
            .configured_nodes()
            .map(|node| node.uname())
            .filter(|uname| device.may_target(uname))
            .collect();
        assert_eq!(fault.is_some(), hosts.is_empty(), "{parameters:?}: {fault:?}");
        hosts.join(" ")
    }

    #[test]
    fn a_device_with_a_fixed_outlet_is_for_one_host() {
        let cases: &[(&[(&str, &str)], &str)] = &[
            (&[("plug", "h2")], "h2"),
            (&[("port", "H2")], "h2"),
            (&[("port", "3")], ""),
            (&[("port", "3"), ("pcmk_host_check", "none")], ""),
            (&[("port", "3"), ("pcmk_host_list", "h1")], "h1"),
            (&[("port", "3"), ("pcmk_host_list", "h1"), ("pcmk_host_check", "status")], "h1"),
            (&[("port", "3"), ("pcmk_host_list", "h1 h2")], ""),
            (&[("plug", "h2"), ("pcmk_host_list", "h1 h2 h3")], "h2"),
            (&[("plug", "h2"), ("pcmk_host_list", "h1")], ""),
            (&[("plug", "3"), ("pcmk_host_map", "h1:3")], "h1"),
            (&[("plug", "3"), ("pcmk_host_map", "h1:7")], ""),
            (&[("plug", "3"), ("pcmk_host_map", "h1:3;h2:4")], ""),
            (&[("plug", "3"), ("pcmk_host_map", "h1:3;h2:4"), ("pcmk_host_list", "h1")], "h1"),
            (&[("plug", "3"), ("pcmk_host_argument", "none")], ""),
            (&[("plug", "3"), ("pcmk_host_argument", "nodename")], ""),
            (&[("ip", "a"), ("pcmk_host_argument", "ipaddr"), ("pcmk_host_map", "h1:a;h2:b")], ""),
        ];
        for (parameters, hosts) in cases {
            assert_eq!(shot("fence_x", parameters), *hosts, "{parameters:?}");
        }
    }

    #[test]
    fn a_device_without_a_fixed_outlet_stays_for_all_its_hosts() {
        let all = "h1 h2 h3";
        assert_eq!(shot("fence_ipmilan", &[("ip", "10.0.0.1")]), all);
        assert_eq!(shot("fence_x", &[("plug", "")]), all);
        assert_eq!(shot("fence_x", &[("pcmk_host_map", "h1:1;h2:2")]), "h1 h2");
        // Each host is on outlet 1 of its own switch.
        let own = [("plug", "1"), ("pcmk_host_argument", "ip"), ("pcmk_host_map", "h1:a;h2:b")];
        assert_eq!(shot("fence_x", &own), "h1 h2");
        // For cluster-glue agents, `port` is the network port.
        assert_eq!(shot("ipmilan", &[("port", "623"), ("hostname", "h1")]), "h1");
    }
}
