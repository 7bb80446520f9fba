//! Calls agents directly on this host, bypassing the cluster: `--force-start` and similar options, and `--validate`.

use std::collections::BTreeMap;
use std::time::Duration;

use hafen_agent_runner::{AgentName, Agents, Invocation, OpStatus, Outcome};
use hafen_cib::values::parse_duration_ms;
use hafen_cib::xml::{escaped_content, escaped_value};
use hafen_cib::{Cib, FEATURE_SET};
use hafen_pacemaker_formats::AgentCall;
use hafen_scheduler::{execution_status, exit_status};

use super::super::options::{OUTPUT_AS, ParsedArgs};
use super::super::output::{self, CrmExit, Failed, Printed};
use super::super::{crm_node, source};
use super::actions::impossible;
use super::{AGENT, CLASS, FORCE_CHECK, PARAMETER, PROVIDER, ResourceSelection, VALIDATE};

/// Timeout of an agent that is called without a resource.
const TIMEOUT_MS: u64 = 20_000;

/// Agent action to run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Task {
    Start,
    Stop,
    Promote,
    Demote,
    Check,
    Validate,
}

impl Task {
    /// Returns the agent's action name and the name used in this tool's output.
    fn names(self) -> (&'static str, &'static str) {
        match self {
            Self::Start => ("start", "force-start"),
            Self::Stop => ("stop", "force-stop"),
            Self::Promote => ("promote", "force-promote"),
            Self::Demote => ("demote", "force-demote"),
            Self::Check => ("monitor", "force-check"),
            Self::Validate => ("validate-all", "validate"),
        }
    }
}

/// Options of a direct agent call.
#[derive(Clone, Debug)]
pub(crate) struct Call<'a> {
    task: Task,
    /// Whether to proceed even if the cluster reports the clone as active.
    is_forced: bool,
    is_quiet: bool,
    /// Output format, `text` or `xml`. The agent gets it in `OCF_OUTPUT_FORMAT`.
    format: &'a str,
    /// Value of `OCF_CHECK_LEVEL`.
    level: Option<&'a str>,
    /// Timeout. `None` means the configured one.
    limit: Option<&'a str>,
    /// `NAME=VALUE` pairs that override the configured parameters.
    overrides: &'a [String],
}

impl<'a> Call<'a> {
    pub(crate) fn new(task: Task) -> Self {
        let (format, level, limit) = ("text", None, None);
        Self { task, is_forced: false, is_quiet: false, format, level, limit, overrides: &[] }
    }

    pub(super) fn given(task: Task, given: &'a ParsedArgs) -> Self {
        Self {
            task,
            is_forced: given.has('f'),
            is_quiet: given.has('Q'),
            format: given.value(&[OUTPUT_AS]).unwrap_or("text"),
            level: given.value(&[FORCE_CHECK, VALIDATE]),
            limit: given.value(&['T']),
            overrides: &given.words,
        }
    }
}

/// Calls the agent of a resource.
pub(crate) fn of_resource(how: &Call<'_>, wanted: &ResourceSelection, cib: &Cib) -> Result<Printed, Failed> {
    let resource = wanted.resource()?;
    let (task, action) = how.task.names();
    if !(resource.is_primitive || resource.is_clone) {
        let note = format!("Sorry, the {action} option doesn't support group resources");
        return Err(impossible(vec![note], CrmExit::Unimplemented));
    }
    let changes = matches!(how.task, Task::Start | Task::Promote | Task::Demote);
    let is_unsafe = || match resource.is_clone {
        true => !wanted.active().is_empty(),
        false => hafen_vm_config::virtual_machine(cib, &resource.id).is_some() && is_active_elsewhere(wanted),
    };
    if changes && !how.is_forced && is_unsafe() {
        let note = format!(
            "It is not safe to {action} {} here: the cluster claims it is already active\nTry setting target-role=Stopped \
             first or specifying the force option",
            wanted.name
        );
        return Err(impossible(vec![note], CrmExit::Unsafe));
    }
    let call = wanted.query(cib).agent_call(&resource.id, task);
    let unknown = || impossible(Vec::new(), CrmExit::Unimplemented);
    let mut call = call.ok_or_else(unknown)?;
    let overrides = super::queries::pairs(how.overrides)?;
    let mut printed = Printed::default();
    for (name, value) in &overrides {
        printed.text += &format!(
            "Overriding the cluster configuration for '{}' with '{name}' = '{value}'\n",
            resource.name
        );
        call.parameters.insert(name.clone(), value.clone());
    }
    run(how, call, Some(&wanted.name), &overrides, printed)
}

/// Whether the cluster has a resource running on another host than this one.
fn is_active_elsewhere(wanted: &ResourceSelection) -> bool {
    let here = source::Source::open().ok().and_then(|mut source| crm_node::own_host(source.daemon()?).ok());
    wanted.active().iter().any(|(host, _)| here.as_ref().is_none_or(|here| *host != here.name))
}

/// Validates the parameters from `--option` with the agent named on the command line.
pub(super) fn of_agent(given: &ParsedArgs) -> Result<Printed, Failed> {
    let value = |letter| given.value(&[letter]).unwrap_or_default();
    let pairs = given.options.iter().filter(|(letter, _)| *letter == PARAMETER);
    let pairs: Vec<String> = pairs.filter_map(|(_, value)| value.clone()).collect();
    let name = (value(CLASS), given.value(&[PROVIDER]), value(AGENT));
    validate(name, &pairs, &Call::given(Task::Validate, given))
}

/// Validates `NAME=VALUE` parameters with the agent of that class, provider and type.
pub(crate) fn validate(
    (class, provider, kind): (&str, Option<&str>, &str),
    pairs: &[String],
    how: &Call<'_>,
) -> Result<Printed, Failed> {
    let unknown = || {
        let provider = provider.unwrap_or_default();
        Failed::usage(format!("{class}:{provider}:{kind} is not a known resource"))
    };
    let parameters = super::queries::pairs(pairs)
        .map_err(|_| Failed::usage("Error parsing option --option"))?
        .into_iter()
        .collect();
    let agent = AgentName::new(class, provider, kind).map_err(|_| unknown())?;
    if Agents::default().paths.find(&agent).is_err() {
        return Err(unknown());
    }
    let call = AgentCall {
        class: class.to_owned(),
        provider: provider.map(str::to_owned),
        kind: kind.to_owned(),
        resource: "test".to_owned(),
        parameters,
        meta: BTreeMap::new(),
        timeout_ms: TIMEOUT_MS,
    };
    run(how, call, None, &[], Printed::default())
}

/// Prefix of the environment variables that hold parameters.
const PARAMETERS: &str = "OCF_RESKEY_";
/// Prefixes of the variables that are never inherited from the caller.
const DECIDED: [&str; 4] = ["OCF_ROOT", "OCF_RA_VERSION_", "OCF_RESOURCE_", "OCF_EXIT_REASON_PREFIX"];

/// Returns the OCF variables that are inherited from the caller.
fn inherited() -> BTreeMap<String, String> {
    let all = std::env::vars_os().filter_map(|(name, value)| Some((name.into_string().ok()?, value)));
    let all = all.filter(|(name, _)| {
        name.starts_with("OCF_") && !DECIDED.iter().any(|decided| name.starts_with(decided))
    });
    all.map(|(name, value)| (name, value.to_string_lossy().into_owned())).collect()
}

fn environment(how: &Call<'_>) -> BTreeMap<String, String> {
    let mut environment = inherited();
    environment.retain(|name, _| !name.starts_with(PARAMETERS));
    environment.extend([
        ("OCF_OUTPUT_FORMAT".to_owned(), how.format.to_owned()),
        ("OCF_TRACE_FILE".to_owned(), "/dev/stderr".to_owned()),
        ("PCMK_service".to_owned(), "crm_resource".to_owned()),
    ]);
    if let Some(level) = how.level {
        environment.insert("OCF_CHECK_LEVEL".to_owned(), level.to_owned());
    }
    // The agent must read and change the same CIB as this call.
    if let Some(file) = source::file() {
        environment.insert("CIB_file".to_owned(), file.to_string_lossy().into_owned());
    }
    environment
}

fn run(
    how: &Call<'_>,
    call: AgentCall,
    name: Option<&str>,
    overrides: &[(String, String)],
    mut printed: Printed,
) -> Result<Printed, Failed> {
    let (task, action) = how.task.names();
    let provider = call.provider.as_ref().map_or_else(String::new, |provider| format!("{provider}:"));
    let agent = format!("{}:{provider}:{}", call.class, call.kind).replace("::", ":");
    let outcome = if matches!(call.class.as_str(), "stonith" | "systemd" | "service" | "heartbeat") {
        let reason = format!("Manual execution of the {} standard is unsupported", call.class);
        Err((CrmExit::Unimplemented, reason))
    } else {
        AgentName::new(&call.class, call.provider.as_deref(), &call.kind)
            .map_err(|error| (CrmExit::NotConfigured, error.to_string()))
    };
    let (outcome, exit) = match outcome {
        Ok(agent) => {
            let outcome = called(how, &call, agent, task)?;
            let exit = CrmExit::of_agent(outcome.rc.0);
            (outcome, exit)
        }
        Err((exit, reason)) => {
            (Outcome::not_run(hafen_agent_runner::OcfExitCode::UNIMPLEMENTED, OpStatus::Error, reason), exit)
        }
    };
    printed.xml += &xml(action, &call, name, overrides, &outcome);
    let streams = [&outcome.stdout, &outcome.stderr];
    let output: String = streams
        .iter()
        .filter(|text| !text.is_empty())
        .map(|text| format!("{}\n\n", text.trim_end_matches('\n')))
        .collect();
    let head = words(action, name, &agent, &outcome);
    let mut notes = Vec::new();
    if !how.is_quiet {
        match outcome.status {
            OpStatus::Done => printed.text += &format!("{head}\n"),
            _ if how.format == "xml" => {}
            _ => notes.push(head),
        }
    }
    printed.text += &output;
    if exit == CrmExit::Ok {
        return Ok(printed);
    }
    Err(Failed { printed, ..impossible(notes, exit) })
}

fn called(how: &Call<'_>, call: &AgentCall, agent: AgentName, task: &str) -> Result<Outcome, Failed> {
    let asked = match how.limit {
        Some(text) => Some(parse_duration_ms(text).ok_or_else(|| Failed::usage("Error parsing option -T"))?),
        None => None,
    };
    let timeout_ms = asked.filter(|limit| *limit > 0).unwrap_or(call.timeout_ms);
    let (mut parameters, mut meta) = (call.parameters.clone(), call.meta.clone());
    // Values from the configuration or the options take precedence over the environment.
    for (name, value) in inherited() {
        let Some(name) = name.strip_prefix(PARAMETERS) else { continue };
        match name.strip_prefix("CRM_meta_") {
            Some(name) => meta.entry(name.to_owned()).or_insert(value),
            None => parameters.entry(name.to_owned()).or_insert(value),
        };
    }
    parameters.insert("crm_feature_set".to_owned(), FEATURE_SET.to_owned());
    meta.insert("timeout".to_owned(), timeout_ms.to_string());
    let invocation = Invocation {
        agent,
        resource: call.resource.clone(),
        task: task.to_owned(),
        parameters,
        meta,
        timeout: Duration::from_millis(timeout_ms),
    };
    let agents = Agents { environment: environment(how), ..Agents::default() };
    let mut outcome = output::waited(async {
        match agents.start(&invocation, None) {
            Ok(running) => running.end().await,
            Err(not_started) => not_started.outcome,
        }
    })?;
    if outcome.status == OpStatus::NotInstalled {
        let folder = if call.class == "lsb" { "/etc/init.d/" } else { "" };
        outcome.exit_reason = Some(format!("{folder}{}: No such file or directory", call.kind));
    }
    Ok(outcome)
}

fn words(action: &str, name: Option<&str>, agent: &str, outcome: &Outcome) -> String {
    let of = name.map_or_else(String::new, |name| format!(" for {name}"));
    let head = format!("Operation {action}{of} ({agent})");
    let reason = outcome.exit_reason.as_ref().map_or_else(String::new, |reason| format!(": {reason}"));
    match outcome.status {
        OpStatus::Done => {
            let rc = outcome.rc.0;
            format!("{head} returned {rc} ({}{reason})", exit_status(i32::from(rc)))
        }
        status => {
            let status = execution_status(i32::from(status.code()));
            format!("{head} could not be executed ({status}{reason})")
        }
    }
}

fn xml(
    action: &str,
    call: &AgentCall,
    name: Option<&str>,
    overrides: &[(String, String)],
    outcome: &Outcome,
) -> String {
    let mut xml =
        format!("  <resource-agent-action action=\"{action}\" class=\"{}\"", escaped_value(&call.class));
    let own = [("type", Some(call.kind.as_str())), ("rsc", name), ("provider", call.provider.as_deref())];
    for (attribute, value) in own {
        if let Some(value) = value {
            xml += &format!(" {attribute}=\"{}\"", escaped_value(value));
        }
    }
    xml += ">\n";
    let list = overrides.iter().map(|(parameter, value)| {
        let of = name.map_or_else(String::new, |name| format!(" rsc=\"{}\"", escaped_value(name)));
        format!(
            "      <override name=\"{}\" value=\"{}\"{of}/>\n",
            escaped_value(parameter),
            escaped_value(value)
        )
    });
    let list: String = list.collect();
    xml += &if list.is_empty() {
        "    <overrides/>\n".to_owned()
    } else {
        format!("    <overrides>\n{list}    </overrides>\n")
    };
    let (rc, status) = (outcome.rc.0, outcome.status.code());
    let reason = outcome.exit_reason.as_ref();
    let reason = reason.map_or_else(String::new, |reason| format!(" reason=\"{}\"", escaped_value(reason)));
    xml += &format!(
        "    <agent-status code=\"{rc}\" message=\"{}\" execution_code=\"{status}\" execution_message=\"{}\"{reason}/>\n",
        exit_status(i32::from(rc)),
        execution_status(i32::from(status))
    );
    let streams = [("stdout", &outcome.stdout), ("stderr", &outcome.stderr)];
    let outputs: String = streams
        .iter()
        .filter(|(_, text)| !text.is_empty())
        .map(|(source, text)| {
            let text = escaped_content(text.trim_end_matches('\n'));
            format!("      <output source=\"{source}\">{text}\n</output>\n")
        })
        .collect();
    if !outputs.is_empty() {
        xml += &format!("    <command code=\"{rc}\">\n{outputs}    </command>\n");
    }
    xml + "  </resource-agent-action>\n"
}
