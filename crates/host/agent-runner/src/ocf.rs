//! Calls OCF resource agents. They get the action as their only argument, and everything else in the environment.

use std::collections::BTreeMap;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use crate::capture::EXIT_REASON_PREFIX;
use crate::name::REMOTE_CALL;
use crate::name::{AgentClass, AgentName};
use crate::outcome::{OcfExitCode, OpStatus, Outcome};
use crate::run::NotStarted;

/// A call of a resource agent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Invocation {
    /// An agent of class `stonith` runs its `monitor` for `start` and `monitor`, and nothing for `stop`.
    pub agent: AgentName,
    /// The resource's ID.
    pub resource: String,
    /// The action, such as `start`.
    pub task: String,
    /// The resource's parameters: `OCF_RESKEY_NAME`.
    pub parameters: BTreeMap<String, String>,
    /// Meta attributes without the prefix `CRM_meta_`: `OCF_RESKEY_CRM_meta_NAME`, with `-` as `_`.
    pub meta: BTreeMap<String, String>,
    pub timeout: Duration,
}

/// The folders in which agents find system tools.
pub const TOOL_PATH: &str = "/sbin:/bin:/usr/sbin:/usr/bin:/usr/local/sbin:/usr/local/bin";
/// The operation parameter that is exported under its own name, without `OCF_RESKEY_`.
const CHECK_LEVEL: &str = "OCF_CHECK_LEVEL";
/// Folder of the agents' state files (`HA_RSCTMP`).
pub const STATE_FOLDER: &str = "/run/resource-agents";

/// The version of the OCF resource agent API that Hafen implements: major and minor.
const OCF_RA_VERSION: (&str, &str) = ("1", "1");

/// Builds a command with a minimal environment that inherits nothing from this process.
pub fn bare_command(executable: &Path) -> Command {
    let mut command = Command::new(executable);
    // The agents of Redis, Galera and RabbitMQ pass Bash syntax to `$SHELL`.
    let shell = if Path::new("/bin/bash").exists() { "/bin/bash" } else { "/bin/sh" };
    command.env_clear().current_dir("/").stdin(Stdio::null());
    command.env("PATH", TOOL_PATH).env("LC_ALL", "C").env("HOME", "/root").env("SHELL", shell);
    command
}

pub(crate) fn command(executable: &Path, ocf_root: &Path, invocation: &Invocation) -> Command {
    let Invocation { agent, resource, task, parameters, meta, timeout: _ } = invocation;
    debug_assert_eq!(agent.class, AgentClass::Ocf);
    let mut command = bare_command(executable);
    if agent.is_remote_call() {
        command.arg0("hafen").args(["ocf", REMOTE_CALL]);
    }
    command.arg(task);
    for (name, value) in parameters.iter().filter(|(name, _)| is_variable(name)) {
        // The depth of a monitor is not a resource parameter: OCF has a separate variable for it.
        let variable = if name == CHECK_LEVEL { name.clone() } else { format!("OCF_RESKEY_{name}") };
        command.env(variable, without_nul(value));
    }
    for (name, value) in meta.iter().filter(|(name, _)| is_variable(name)) {
        command.env(format!("OCF_RESKEY_CRM_meta_{}", name.replace('-', "_")), without_nul(value));
    }
    command
        .env("OCF_RESKEY_crm_feature_set", hafen_cib::FEATURE_SET)
        .env("OCF_ROOT", ocf_root)
        .env("OCF_RA_VERSION_MAJOR", OCF_RA_VERSION.0)
        .env("OCF_RA_VERSION_MINOR", OCF_RA_VERSION.1)
        .env("OCF_RESOURCE_INSTANCE", resource)
        .env("OCF_RESOURCE_TYPE", &agent.kind)
        .env("OCF_RESOURCE_PROVIDER", agent.provider.as_deref().unwrap_or_default())
        .env("OCF_EXIT_REASON_PREFIX", EXIT_REASON_PREFIX)
        .env("__OCF_ACTION", task)
        .env("HA_RSCTMP", STATE_FOLDER)
        .env("HA_SBIN_DIR", "/usr/sbin")
        .env("HA_cluster_type", "corosync")
        .env("HA_debug", "0")
        .env("HA_logfacility", "daemon")
        .env("PCMK_debug", "no")
        .env("PCMK_logfacility", "daemon")
        .env("PCMK_service", "hafen-executor");
    command
}

/// Ends a container's probe with "not installed" if the runtime is missing. The agent would report a failed container instead.
pub(crate) fn has_runtime(invocation: &Invocation) -> Result<(), Box<NotStarted>> {
    let AgentName { provider, kind, .. } = &invocation.agent;
    let is_probe = invocation.task == "monitor"
        && invocation.meta.get("interval").is_none_or(|interval| interval == "0");
    let runs_containers =
        provider.as_deref() == Some("heartbeat") && matches!(kind.as_str(), "podman" | "docker");
    let is_installed = || TOOL_PATH.split(':').any(|folder| Path::new(folder).join(kind).is_file());
    if is_probe && runs_containers && !is_installed() {
        let reason = format!("{kind} is not installed");
        return Err(Outcome::not_run(OcfExitCode::NOT_INSTALLED, OpStatus::NotInstalled, reason).into());
    }
    Ok(())
}

fn is_variable(name: &str) -> bool {
    !name.is_empty() && !name.contains(['=', '\0'])
}

fn without_nul(value: &str) -> &str {
    value.split('\0').next().unwrap_or_default()
}
