//! The level `node` and the command `status`, built on the code of Pacemaker's tools.

use std::process::ExitCode;

use hafen_cib::views::Node;
use hafen_cib::{Cib, Element};
use hafen_operations::{HostMode, Scope, known_host};

use super::cluster;
use super::resource::{Change, value_of};
use super::shell::{Outcome, Shell, outcome_of, shown_by};
use crate::crm_attribute::{self, AttributeAction, AttributeSelector};
use crate::stonith_admin;

/// Keywords of `crm status`, and the `crm_mon` options that they map to.
const STATUS_WORDS: [(&str, &[&str]); 12] = [
    ("bynode", &["-n"]),
    ("inactive", &["-r"]),
    ("ops", &["-o"]),
    ("timing", &["-t"]),
    ("failcounts", &["-f"]),
    ("verbose", &["-V"]),
    ("brief", &["-b"]),
    ("noheaders", &["-D"]),
    ("full", &["-n", "-c", "-r", "-f", "-t"]),
    ("detail", &["-R"]),
    ("xml", &["--output-as=xml"]),
    ("html", &["--output-as=html"]),
];

/// Runs `crm_mon` once. Without arguments it also shows stopped resources, because scripts expect them.
pub(super) fn status(shell: &mut Shell, words: &[String]) -> Outcome {
    let mut options = vec!["-1"];
    if words.is_empty() {
        options.push("-r");
    }
    for word in words {
        match STATUS_WORDS.iter().find(|(known, _)| known == word) {
            Some((_, meant)) => options.extend_from_slice(meant),
            None if word.starts_with('-') => options.push(word),
            None => {
                let known: Vec<&str> = STATUS_WORDS.iter().map(|(known, _)| *known).collect();
                return shell.fail(&format!("`status` knows {}, not `{word}`", known.join(", ")));
            }
        }
    }
    shown_by(crate::crm_mon::run, &options)
}

/// Prints hosts in crmsh's format, which scripts parse: `NAME(ID): KIND`, with the attributes below.
pub(super) fn show(shell: &mut Shell, words: &[String]) -> Outcome {
    let cib = shell.read(true)?;
    if let Some(unknown) = words.iter().find(|host| cib.configured_node(host).is_none()) {
        return shell.fail(&format!("there is no host {unknown}"));
    }
    let is_meant = |node: &Node<'_>| words.is_empty() || words.iter().any(|host| host == node.uname());
    let nodes = cib.configured_nodes().filter(is_meant);
    for node in nodes {
        outln!("{}", described(&cib, node.element()));
    }
    Ok(())
}

fn described(cib: &Cib, node: Element<'_>) -> String {
    let (id, uname) = (node.id().unwrap_or_default(), node.attribute("uname").unwrap_or_default());
    let kind = node.attribute("type").unwrap_or("member");
    let state = cib.status().into_iter().flat_map(Element::children).find(|state| state.id() == Some(id));
    // Newer clusters store a timestamp in `crmd`, where 0 means offline.
    let is_off = |state: Element<'_>| matches!(state.attribute("crmd"), Some("offline" | "0"));
    let mut text = match kind {
        "remote" => format!("{uname}: remote"),
        _ => format!("{uname}({id}): {kind}"),
    };
    if state.is_some_and(is_off) {
        text += "(offline)";
    }
    let sets = node.children_named("instance_attributes");
    let pairs = sets.flat_map(|set| set.children_named("nvpair")).filter_map(|pair| {
        let (name, value) = (pair.attribute("name")?, pair.attribute("value").unwrap_or_default());
        let is_plain = !value.is_empty() && !value.contains(char::is_whitespace);
        Some(if is_plain { format!("{name}={value}") } else { format!("{name}=\"{value}\"") })
    });
    let pairs: Vec<String> = pairs.collect();
    if !pairs.is_empty() {
        text += &format!("\n\t{}", pairs.join(" "));
    }
    text
}

/// Returns the local host's name, if it belongs to the cluster.
fn own_host(shell: &Shell) -> Result<Option<String>, ExitCode> {
    let name = match shell.source()?.daemon() {
        Some(client) => {
            crate::crm_node::own_host(client).map_err(|failed| shell.report_failure(&failed))?.name
        }
        None => rustix::system::uname().nodename().to_string_lossy().into_owned(),
    };
    let cib = shell.read(false)?;
    let mut nodes =
        cib.nodes().into_iter().flat_map(|nodes| nodes.children_named("node").collect::<Vec<_>>());
    let is_known = nodes.any(|node| node.attribute("uname") == Some(name.as_str()));
    Ok(is_known.then_some(name))
}

/// Returns the named hosts, all hosts for `--all`, or else the local one. Fails if any name is unknown.
fn hosts(shell: &Shell, words: &[String]) -> Result<Vec<String>, ExitCode> {
    let cib = shell.read(false)?;
    match words {
        [] => match own_host(shell)? {
            Some(host) => Ok(vec![host]),
            None => Err(shell.failed("it needs the name of a host: this one is none of the cluster's")),
        },
        [all] if all == "--all" => Ok(cib.configured_nodes().map(|node| node.uname().to_owned()).collect()),
        hosts => {
            let known = hosts.iter().try_for_each(|host| known_host(&cib, host));
            known.map_err(|failure| shell.report_failure(&failure.into()))?;
            Ok(hosts.to_vec())
        }
    }
}

/// Sets the standby or maintenance mode of hosts.
fn set(shell: &Shell, words: &[String], mode: HostMode) -> Outcome {
    let hosts = hosts(shell, words)?;
    let hosts: Vec<&str> = hosts.iter().map(String::as_str).collect();
    let made = shell.source()?.cluster("crm_attribute").set_host_mode(&hosts, mode);
    made.map_err(|failure| shell.report_failure(&failure.into()))
}

/// Puts hosts in standby: permanently, or with `reboot` until they leave the cluster.
pub(super) fn standby(shell: &mut Shell, words: &[String]) -> Outcome {
    match words {
        [named @ .., lifetime] if lifetime == "forever" => set(shell, named, HostMode::Standby),
        [named @ .., lifetime] if lifetime == "reboot" => hosts(shell, named)?
            .iter()
            .try_for_each(|host| of_host(host, Scope::Transient, Change::Set("standby", "on"))),
        _ => set(shell, words, HostMode::Standby),
    }
}

pub(super) fn online(shell: &mut Shell, words: &[String]) -> Outcome {
    set(shell, words, HostMode::Online)
}

pub(super) fn maintenance(shell: &mut Shell, words: &[String]) -> Outcome {
    set(shell, words, HostMode::Maintenance)
}

pub(super) fn ready(shell: &mut Shell, words: &[String]) -> Outcome {
    set(shell, words, HostMode::Ready)
}

pub(super) fn attribute(shell: &mut Shell, words: &[String]) -> Outcome {
    value_of(shell, words, |host, change| of_host(host, Scope::Host, change))
}

pub(super) fn utilization(shell: &mut Shell, words: &[String]) -> Outcome {
    value_of(shell, words, |host, change| of_host(host, Scope::Utilization, change))
}

pub(super) fn transient(shell: &mut Shell, words: &[String]) -> Outcome {
    value_of(shell, words, |host, change| of_host(host, Scope::Transient, change))
}

/// Shows or changes an attribute of a host.
fn of_host(host: &str, scope: Scope, change: Change<'_>) -> Outcome {
    let (name, action) = match change {
        Change::Set(name, value) => (name, AttributeAction::Set(value)),
        Change::Show(name) => (name, AttributeAction::Show),
        Change::Delete(name) => (name, AttributeAction::Delete),
    };
    outcome_of(crm_attribute::perform_and_print(&AttributeSelector::of(scope, host, name), action))
}

pub(super) fn fence(shell: &mut Shell, words: &[String]) -> Outcome {
    let [host] = words else { return shell.fail("`fence` needs a host") };
    shell.agree(&format!("Cut the power of {host}?"), &format!("this cuts the power of {host}"))?;
    outcome_of(stonith_admin::reboot(host))
}

pub(super) fn clearstate(shell: &mut Shell, words: &[String]) -> Outcome {
    let [host] = words else { return shell.fail("`clearstate` needs a host") };
    shell.agree(
        &format!("Is {host} off? What it ran will be started elsewhere."),
        &format!("this confirms that {host} is off, and its resources are started elsewhere"),
    )?;
    outcome_of(stonith_admin::confirm_off(host))
}

pub(super) fn delete(shell: &mut Shell, words: &[String]) -> Outcome {
    let [host] = words else { return shell.fail("`delete` needs a host") };
    if crate::crm_node::is_listed(host) {
        return cluster::remove(shell, &[host.clone(), "--yes".to_owned()]);
    }
    outcome_of(crate::crm_node::forget(host))
}

pub(super) fn list(shell: &mut Shell, words: &[String]) -> Outcome {
    let cib = shell.read(false)?;
    let names: Vec<&str> = cib.configured_nodes().map(|node| node.uname()).collect();
    if let Some(unknown) = words.iter().find(|word| !names.contains(&word.as_str())) {
        return shell.fail(&format!("there is no host {unknown}: there are {}", names.join(", ")));
    }
    let wanted = |name: &&&str| words.is_empty() || words.iter().any(|word| word == **name);
    names.iter().filter(wanted).for_each(|name| outln!("{name}"));
    Ok(())
}
