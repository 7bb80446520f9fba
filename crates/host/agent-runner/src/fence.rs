//! Calls fence agents, which read their options as `key=value` lines from standard input. If an option appears twice, an agent
//! uses the last line. So the action comes last, and each value is cut at its first line break. Otherwise a parameter could
//! change the action or the target.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Seek, Write};
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use hafen_cib::fence_options::name_of_today;

use crate::name::{AgentClass, AgentName};
use crate::ocf::{Invocation, bare_command};

/// A call of a fence agent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FenceInvocation {
    /// Name of the agent, such as `fence_ipmilan`.
    pub agent: String,
    /// `on`, `off`, `reboot`, `status`, `monitor`, `list` or `metadata`. A parameter `pcmk_ACTION_action` replaces it.
    pub action: String,
    /// The target's name in the cluster, passed as `nodename`.
    pub target: Option<String>,
    /// The target's name on the device, passed as `port` or as the option that `pcmk_host_argument` names. Defaults to `target`.
    pub port: Option<String>,
    /// The device's parameters. Those named `pcmk_*` are for the cluster, and are not passed to the agent.
    pub parameters: BTreeMap<String, String>,
    pub timeout: Duration,
}

impl FenceInvocation {
    pub fn agent_name(&self) -> AgentName {
        AgentName { class: AgentClass::Stonith, provider: None, kind: self.agent.clone() }
    }

    /// Returns the call for an operation on a resource of class `stonith`. `None` for `stop`, which succeeds without a call.
    pub(crate) fn of_resource(invocation: &Invocation) -> Option<Self> {
        (invocation.task != "stop").then(|| Self {
            agent: invocation.agent.kind.clone(),
            action: if invocation.task == "start" { "monitor".to_owned() } else { invocation.task.clone() },
            target: None,
            port: None,
            parameters: invocation.parameters.clone(),
            timeout: invocation.timeout,
        })
    }

    fn setting(&self, name: &str) -> Option<&str> {
        self.parameters.get(name).map(String::as_str).filter(|value| !value.is_empty())
    }

    /// Returns the action that the agent gets, after applying `pcmk_ACTION_action`.
    pub(crate) fn word(&self) -> &str {
        self.setting(&format!("pcmk_{}_action", self.action)).unwrap_or(&self.action)
    }

    /// Returns the parameters that are passed to the agent.
    pub(crate) fn own_parameters(&self) -> impl Iterator<Item = (&str, &str)> {
        let own =
            self.parameters.iter().filter(|(name, _)| !name.starts_with("pcmk_") && !is_of_the_cluster(name));
        own.map(|(name, value)| (name.as_str(), value.as_str()))
    }

    /// Returns the agent's standard input. An option that names the target is added unless the configuration sets it under any of
    /// its names. The agent uses the last line of an option, so current names follow deprecated ones, and the action comes last.
    pub(crate) fn options(&self) -> String {
        let own: Vec<(&str, &str)> = self.own_parameters().collect();
        let mut lines: Vec<(&str, &str)> = Vec::new();
        if let Some(target) = &self.target {
            let port = self.port.as_ref().filter(|port| !port.is_empty()).unwrap_or(target);
            let argument = self.setting("pcmk_host_argument").unwrap_or("port");
            let given =
                [("nodename", target), (argument, port)].into_iter().filter(|(name, _)| *name != "none");
            let is_set = |name: &str| {
                let is_same = |other: &str| name_of_today(other) == name_of_today(name);
                own.iter().any(|(other, value)| is_same(other) && !value.is_empty())
            };
            lines.extend(given.filter(|(name, _)| !is_set(name)).map(|(name, value)| (name, value.as_str())));
        }
        let is_given =
            |name: &str| lines.iter().any(|(given, _)| name_of_today(given) == name_of_today(name));
        let left = own.iter().copied().filter(|(name, _)| !is_given(name));
        let (today, old): (Vec<_>, Vec<_>) =
            left.partition(|(name, _)| name_of_today(name).as_ref() == *name);
        lines.extend(old);
        lines.extend(today);
        lines.retain(|(name, _)| *name != "action");
        lines.push(("action", self.word()));
        let one_line = |text: &str| text.split(['\n', '\r', '\0']).next().unwrap_or_default().to_owned();
        lines.iter().map(|(name, value)| format!("{}={}\n", one_line(name), one_line(value))).collect()
    }
}

/// Whether Pacemaker uses this parameter of a fence device itself, and does not pass it to the agent.
fn is_of_the_cluster(name: &str) -> bool {
    matches!(name, "provides" | "stonith-timeout" | "priority" | "crm_feature_set")
        || name.starts_with("CRM_meta_")
}

/// Builds the command. Its standard input is an anonymous file with the options, so an agent that does not read them cannot block
/// the caller.
pub(crate) fn command(executable: &Path, invocation: &FenceInvocation) -> io::Result<Command> {
    let mut options =
        File::from(rustix::fs::memfd_create(c"fence-options", rustix::fs::MemfdFlags::CLOEXEC)?);
    options.write_all(invocation.options().as_bytes())?;
    options.rewind()?;
    let mut command = bare_command(executable);
    // With this value, agents rely on the caller's timeout and disable their own short ones.
    command.env("PCMK_service", "pacemaker-fenced");
    command.stdin(Stdio::from(options));
    Ok(command)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn invocation(action: &str, parameters: &[(&str, &str)]) -> FenceInvocation {
        FenceInvocation {
            agent: "fence_x".to_owned(),
            action: action.to_owned(),
            target: Some("host2".to_owned()),
            port: None,
            parameters: parameters
                .iter()
                .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()))
                .collect(),
            timeout: Duration::from_secs(1),
        }
    }

    #[test]
    fn the_target_is_the_node_name_and_the_port() {
        let options = invocation("reboot", &[("ip", "10.0.0.1"), ("pcmk_host_list", "host2")]).options();
        assert_eq!(options, "nodename=host2\nport=host2\nip=10.0.0.1\naction=reboot\n");
        let mapped = FenceInvocation {
            port: Some("7".to_owned()),
            ..invocation("off", &[("pcmk_host_argument", "plug")])
        };
        assert_eq!(mapped.options(), "nodename=host2\nplug=7\naction=off\n");
    }

    #[test]
    fn settings_of_the_cluster_change_the_call() {
        let parameters =
            [("pcmk_reboot_action", "off"), ("pcmk_host_argument", "none"), ("action", "reboot")];
        assert_eq!(invocation("reboot", &parameters).options(), "nodename=host2\naction=off\n");
        assert_eq!(
            invocation("on", &[("port", "fixed")]).options(),
            "nodename=host2\nport=fixed\naction=on\n"
        );
    }

    #[test]
    fn a_configured_outlet_is_kept_by_whatever_name() {
        for (argument, outlet) in [("port", "plug"), ("plug", "port"), ("port", "port")] {
            let call = invocation("off", &[("pcmk_host_argument", argument), (outlet, "3")]);
            let mapped = FenceInvocation { port: Some("7".to_owned()), ..call };
            assert_eq!(mapped.options(), format!("nodename=host2\n{outlet}=3\naction=off\n"));
        }
        assert_eq!(invocation("off", &[("plug", "")]).options(), "nodename=host2\nport=host2\naction=off\n");
    }

    #[test]
    fn of_two_names_of_an_option_todays_comes_last() {
        let both =
            [("ip", "new"), ("ipaddr", "old"), ("login", "old"), ("username", "new"), ("option", "off")];
        let options = invocation("status", &both).options();
        let value = |names: [&str; 2]| {
            let its = |line: &&str| names.iter().any(|name| line.starts_with(&format!("{name}=")));
            options.lines().rfind(its).expect("a line").to_owned()
        };
        assert_eq!(value(["ip", "ipaddr"]), "ip=new");
        assert_eq!(value(["login", "username"]), "username=new");
        assert_eq!(value(["action", "option"]), "action=status");
    }

    #[test]
    fn no_value_can_add_an_option() {
        assert_eq!(invocation("on", &[("login", "a\naction=off")]).options().matches("action=").count(), 1);
    }
}
