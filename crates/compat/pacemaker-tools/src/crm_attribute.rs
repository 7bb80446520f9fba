//! `crm_attribute` and `crm_master`: cluster options, and permanent and transient node attributes.

use std::process::ExitCode;

use hafen_cib::PairIds;
use hafen_cib::xml::escaped_value;
use hafen_operations::{Attribute, AttributeOwner, Failure, Scope};
use regex_lite::Regex;

use super::option_lists::{CLUSTER_LIST, list};
use super::options::{CommandSpec, Operand, OptionSpec, ParsedArgs, SCORE, flag, old, valued};
use super::output::{self, CrmExit, Failed, Printed};
use super::source::Source;
use super::{attrd_updater, crm_node};

const OPTIONS: &[OptionSpec] = &[
    valued('n', "name", "NAME", "The attribute or option; without it a query shows all"),
    valued('P', "pattern", "PATTERN", "All attributes whose names match (with -v, -D, -G)"),
    OptionSpec {
        letter: 'p',
        name: "promotion",
        operand: Operand::Optional("RESOURCE"),
        help: "The promotion score of that resource, or of OCF_RESOURCE_INSTANCE; --lifetime is then reboot",
    },
    valued('s', "set-name", "ID", "Only in the set with this id"),
    valued('i', "id", "ID", "Only the attribute with this id"),
    flag('G', "query", "Show the value (nothing else given: this)"),
    valued('v', "update", "VALUE", "Set the value; value++ and value+=N add to a number"),
    flag('D', "delete", "Delete it"),
    valued('L', "list-options", "TYPE", "List the options that there are: cluster"),
    valued('d', "default", "VALUE", "What a query shows when nothing is set"),
    valued('N', "node", "NODE", "An attribute of that host instead of an option of the cluster"),
    valued('l', "lifetime", "LIFETIME", "forever, or reboot: until the host leaves the cluster"),
    valued('t', "type", "SECTION", "crm_config, nodes, status, rsc_defaults or op_defaults"),
    flag('z', "utilization", "A utilization attribute of the host"),
    valued(
        'W',
        "wait",
        "UNTIL",
        "no, local or cluster: all wait until all hosts have the change in their order",
    ),
    flag(SCORE, "score", "Accepted: value++ and value+=N always add"),
    flag('a', "all", "With -L: those that few need, too"),
    flag('q', "quiet", "Only the value"),
    old('Q', "quiet-old", Operand::None),
    old('U', "node-uname", Operand::Required("NODE")),
    old('n', "attr-name", Operand::Required("NAME")),
    old('v', "attr-value", Operand::Required("VALUE")),
    old('i', "attr-id", Operand::Required("ID")),
    old('G', "get-value", Operand::None),
    old('D', "delete-attr", Operand::Required("ANYTHING")),
    old('u', "uname", Operand::Required("NODE")),
    old('!', "inhibit-policy-engine", Operand::None),
];

const SPEC: CommandSpec = CommandSpec {
    name: "crm_attribute",
    about: "Shows and changes options of the cluster and attributes of its hosts",
    options: OPTIONS,
    examples: "Examples:\n  crm_attribute -t crm_config -n stonith-enabled -G\n  \
        crm_attribute -N host1 -n rack -v 7\n  crm_attribute -N host1 -l reboot -n pingd -G -q",
};

pub(super) fn run(words: &[String]) -> ExitCode {
    output::run(&SPEC, words, act)
}

/// Runs `crm_master`: promotion scores, with `crm_attribute`'s other options.
pub(super) fn run_master(words: &[String]) -> ExitCode {
    let is_resource = |word: &String| matches!(word.as_str(), "-r" | "--resource");
    let has_resource = words.iter().any(|word| is_resource(word) || word.starts_with("--resource="));
    let words = words.iter().map(|word| match word.strip_prefix("--resource=") {
        _ if is_resource(word) => "--promotion".to_owned(),
        Some(id) => format!("--promotion={id}"),
        None => word.clone(),
    });
    // Without a resource, a bare -p takes it from the calling agent's environment.
    let own = (!has_resource).then(|| "-p".to_owned());
    run(&own.into_iter().chain(words).collect::<Vec<_>>())
}

pub(super) const NAME: &str = SPEC.name;

/// Options that name a host.
const HOST: [char; 3] = ['N', 'U', 'u'];

/// Selection of attributes, from the command line or from another tool.
#[derive(Clone, Debug)]
pub(super) struct AttributeSelector<'a> {
    pub(super) scope: Scope,
    /// `None` means the local host.
    pub(super) host: Option<&'a str>,
    /// `None` means all attributes.
    pub(super) name: Option<&'a str>,
    pub(super) pattern: Option<Regex>,
    pub(super) ids: PairIds<'a>,
    /// Value to print if the attribute is not set.
    pub(super) default: Option<&'a str>,
    /// Whether to print only the value.
    pub(super) quiet: bool,
}

/// Operation on an attribute.
#[derive(Clone, Copy, Debug)]
pub(super) enum AttributeAction<'a> {
    Show,
    Set(&'a str),
    Delete,
}

impl<'a> AttributeSelector<'a> {
    pub(super) fn new(scope: Scope, name: &'a str) -> Self {
        let (host, pattern, ids, default) = (None, None, PairIds::default(), None);
        Self { scope, host, name: Some(name), pattern, ids, default, quiet: false }
    }

    /// Like `new`, for an attribute of a host.
    pub(super) fn of(scope: Scope, host: &'a str, name: &'a str) -> Self {
        Self { host: Some(host), ..Self::new(scope, name) }
    }

    fn matches(&self, found: &Attribute) -> bool {
        let fits = |wanted: Option<&str>, actual: &str| wanted.is_none_or(|wanted| wanted == actual);
        fits(self.name, &found.name)
            && self.pattern.as_ref().is_none_or(|pattern| pattern.is_match(&found.name))
            && fits(self.ids.pair, &found.id)
            && fits(self.ids.set, &found.set)
    }
}

fn act(given: &ParsedArgs) -> Result<Printed, Failed> {
    if let Some(kind) = given.value(&['L']) {
        return list_options(kind, given.has('a'));
    }
    if let Some(until) = given.value(&['W'])
        && !["no", "local", "cluster"].contains(&until)
    {
        return Err(Failed::usage("--wait= must be one of 'no', 'local', 'cluster'"));
    }
    let promotion = given.has('p').then(|| promotion_score(given)).transpose()?;
    let wanted = AttributeSelector {
        scope: scope(given)?,
        host: given.value(&HOST),
        name: promotion.as_deref().or_else(|| given.value(&['n'])),
        pattern: given.value(&['P']).map(Regex::new).transpose().map_err(|_| no_such())?,
        ids: PairIds { set: given.value(&['s']), pair: given.value(&['i']) },
        default: given.value(&['d']),
        quiet: given.has('q') || given.has('Q'),
    };
    let action = match given.last(&['G', 'v', 'D']) {
        Some('D') => AttributeAction::Delete,
        Some('v') => AttributeAction::Set(given.value(&['v']).unwrap_or_default()),
        _ => AttributeAction::Show,
    };
    perform(&wanted, action, &mut Source::open()?)
}

/// Returns the name of the attribute that holds a resource's promotion score.
fn promotion_score(given: &ParsedArgs) -> Result<String, Failed> {
    let resource = given.value(&['p']).map(str::to_owned);
    let resource = resource.or_else(|| std::env::var("OCF_RESOURCE_INSTANCE").ok());
    let resource = resource.filter(|resource| !resource.is_empty()).ok_or_else(|| {
        Failed::usage(
            "-p/--promotion must be called from an OCF resource agent or with a resource ID specified",
        )
    })?;
    Ok(format!("master-{resource}"))
}

/// Returns the scope that the options select.
fn scope(given: &ParsedArgs) -> Result<Scope, Failed> {
    let scope = match given.value(&['t', 'l']) {
        Some(word) => scope_named(word)?,
        None if given.has('p') => Scope::Transient,
        None if HOST.iter().chain(&['z']).any(|letter| given.has(*letter)) => Scope::Host,
        None => Scope::Cluster,
    };
    Ok(if given.has('z') && scope == Scope::Host { Scope::Utilization } else { scope })
}

/// Parses a section name or a lifetime, which is an alias of a section.
pub(super) fn scope_named(word: &str) -> Result<Scope, Failed> {
    match word {
        "crm_config" => Ok(Scope::Cluster),
        "rsc_defaults" => Ok(Scope::ResourceDefaults),
        "op_defaults" => Ok(Scope::OperationDefaults),
        "nodes" | "forever" => Ok(Scope::Host),
        "status" | "reboot" => Ok(Scope::Transient),
        "tickets" => Ok(Scope::Tickets),
        _ => Err(Failed::new(CrmExit::Protocol, "Error performing operation: No message of desired type")),
    }
}

/// Performs an operation for the crm shell, and prints the result as this tool does.
pub(super) fn perform_and_print(wanted: &AttributeSelector<'_>, action: AttributeAction<'_>) -> ExitCode {
    output::run_and_print(SPEC.name, || perform(wanted, action, &mut Source::open()?))
}

/// Shows, sets or deletes attributes.
pub(super) fn perform(
    wanted: &AttributeSelector<'_>,
    action: AttributeAction<'_>,
    source: &mut Source,
) -> Result<Printed, Failed> {
    let holder = holder(wanted, source)?;
    match action {
        AttributeAction::Show => query(wanted, &holder, source),
        AttributeAction::Set(value) => update(wanted, value, &holder, source),
        AttributeAction::Delete => delete(wanted, &holder, source),
    }
}

const NO_SUCH: &str = "Error performing operation: No such device or address";

fn no_such() -> Failed {
    Failed::new(CrmExit::NoSuchObject, NO_SUCH)
}

/// Whether a failure only means that no matching attribute is set.
pub(super) fn is_unset(failed: &Failed) -> bool {
    failed.text.as_deref() == Some(NO_SUCH)
}

/// Resolves the owner of the attributes. The default host is the local one.
fn holder(wanted: &AttributeSelector<'_>, source: &mut Source) -> Result<AttributeOwner, Failed> {
    let outer = crm_node::attribute_host();
    let host = match wanted.host.or(outer.as_deref()) {
        _ if !wanted.scope.is_of_host() => String::new(),
        Some("localhost") | None => match source.daemon() {
            Some(client) => crm_node::own_host(client)?.name,
            None => rustix::system::uname().nodename().to_string_lossy().into_owned(),
        },
        Some(name) => name.to_owned(),
    };
    source.cluster(SPEC.name).holder(wanted.scope, &host).map_err(|failure| match failure {
        Failure::NoSuchHost(name) => {
            Failed::new(CrmExit::NoSuchObject, format!("Could not map name={name} to a UUID"))
        }
        other => other.into(),
    })
}

/// Returns the matching attributes. Transient ones come from the daemon, as last set, if there is one. All others come from the
/// CIB.
fn found(
    wanted: &AttributeSelector<'_>,
    holder: &AttributeOwner,
    source: &mut Source,
) -> Result<Vec<Attribute>, Failed> {
    let mut found = match (wanted.scope, &holder.host, source.daemon()) {
        (Scope::Transient, Some(host), Some(client)) => {
            let reports = attrd_updater::values(client, wanted.name)?;
            let own = reports.into_iter().filter(|report| report.host == host.name);
            own.map(|report| set_in_passing(report.name, report.value.unwrap_or_default())).collect()
        }
        _ => holder.attributes(&source.cib(wanted.scope == Scope::Tickets)?),
    };
    found.retain(|attribute| wanted.matches(attribute));
    Ok(found)
}

/// Builds an attribute that is not stored in the configuration, and so has no IDs.
fn set_in_passing(name: String, value: String) -> Attribute {
    Attribute { name, value, ..Attribute::default() }
}

/// Returns the matching attributes, for another tool.
pub(super) fn attributes(
    wanted: &AttributeSelector<'_>,
    source: &mut Source,
) -> Result<Vec<Attribute>, Failed> {
    let holder = holder(wanted, source)?;
    found(wanted, &holder, source)
}

fn query(
    wanted: &AttributeSelector<'_>,
    holder: &AttributeOwner,
    source: &mut Source,
) -> Result<Printed, Failed> {
    let mut found = found(wanted, holder, source)?;
    if let (true, Some(name), Some(value)) = (found.is_empty(), wanted.name, wanted.default) {
        found.push(set_in_passing(name.to_owned(), value.to_owned()));
    }
    if found.is_empty() {
        return Err(no_such());
    }
    let scope = wanted.scope.section();
    let mut printed = Printed::default();
    for one in &found {
        let (text_id, xml_id) = match wanted.ids.pair {
            Some(_) => (format!(" id={}", one.id), format!(" id=\"{}\"", escaped_value(&one.id))),
            None => Default::default(),
        };
        let text = match wanted.quiet {
            true => one.value.clone(),
            false => format!("scope={scope}{text_id} name={} value={}", one.name, on_one_line(&one.value)),
        };
        let (name, value) = (escaped_value(&one.name), escaped_value(&one.value));
        printed
            .add(&text, &format!("<attribute name=\"{name}\" value=\"{value}\" scope=\"{scope}\"{xml_id}/>"));
    }
    Ok(printed)
}

/// Escapes a value for single-line output.
fn on_one_line(value: &str) -> String {
    let signs = [("\n", "\\n"), ("\t", "\\t"), ("\r", "\\r"), ("\"", "\\\"")];
    signs.iter().fold(value.to_owned(), |value, (sign, shown)| value.replace(sign, shown))
}

/// Returns the names of the attributes to change.
fn names(
    wanted: &AttributeSelector<'_>,
    holder: &AttributeOwner,
    source: &mut Source,
    what: &str,
) -> Result<Vec<String>, Failed> {
    match (wanted.name, &wanted.pattern) {
        (Some(name), _) => Ok(vec![name.to_owned()]),
        (None, Some(_)) => {
            let mut names: Vec<String> =
                found(wanted, holder, source)?.into_iter().map(|one| one.name).collect();
            names.dedup();
            Ok(names)
        }
        (None, None) => {
            Err(Failed::usage(format!("Error: must specify attribute name or pattern to {what}")))
        }
    }
}

/// Formats the message for a name that matches several pairs. `found` holds their values and IDs.
pub(super) fn ambiguous(name: &str, found: &[(String, String)]) -> String {
    let lines = found.iter().map(|(value, id)| format!("  Value: {value} \t(id={id})\n"));
    format!("Multiple attributes match name={name}\n{}", lines.collect::<String>())
}

fn failed(holder: &AttributeOwner, failure: Failure) -> Failed {
    match holder.scope {
        Scope::Transient => output::failed_operation("the CIB", failure),
        _ => failure.into(),
    }
}

fn update(
    wanted: &AttributeSelector<'_>,
    value: &str,
    holder: &AttributeOwner,
    source: &mut Source,
) -> Result<Printed, Failed> {
    for name in names(wanted, holder, source, "update")? {
        match source.cluster(SPEC.name).set_attribute(holder, wanted.ids, &name, value) {
            Ok(()) => {}
            Err(Failure::SeveralValues { name, found }) => {
                let text = "Please choose from one of the matches below and supply the 'id' with --attr-id";
                let printed = Printed { text: ambiguous(&name, &found), ..Printed::default() };
                return Err(Failed { printed, ..Failed::new(CrmExit::Multiple, text) });
            }
            Err(failure) => {
                let mut failed = failed(holder, failure);
                if failed.exit == CrmExit::NoPermission
                    && let Ok(cib) = source.cib(false)
                {
                    let is_new = holder.named(&cib, &name, wanted.ids).is_empty();
                    let set = if is_new { holder.set().1 } else { "<null>".to_owned() };
                    failed.notes.push(format!(
                        "Error setting {name}={value} (section={}, set={set}): Permission denied",
                        wanted.scope.section()
                    ));
                }
                return Err(failed);
            }
        }
    }
    Ok(Printed::default())
}

fn delete(
    wanted: &AttributeSelector<'_>,
    holder: &AttributeOwner,
    source: &mut Source,
) -> Result<Printed, Failed> {
    let mut printed = Printed::default();
    let scope = wanted.scope.section();
    let what = if holder.host.is_some() { "attribute" } else { "option" };
    let set = wanted.ids.set.map_or_else(String::new, |set| format!(" set={set}"));
    for name in names(wanted, holder, source, "delete")? {
        match source.cluster(SPEC.name).delete_attribute(holder, wanted.ids, &name) {
            Ok(Some(one)) => {
                printed.text += &format!("Deleted {scope} {what}: id={}{set} name={name}\n", one.id);
            }
            Ok(None) => {}
            Err(Failure::SeveralValues { name, found }) => printed.text += &ambiguous(&name, &found),
            Err(failure) => return Err(failed(holder, failure)),
        }
    }
    Ok(printed)
}

fn list_options(kind: &str, all: bool) -> Result<Printed, Failed> {
    match kind {
        "cluster" => Ok(list(&CLUSTER_LIST, all)),
        _ => Err(Failed::usage(format!("Invalid --list-options value '{kind}'. Allowed values: cluster"))),
    }
}
