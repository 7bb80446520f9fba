//! Shell: sets libvirt up on the hosts of a cluster: the TLS channel for live migration, keepalive, and leases.
//!
//! Hafen keeps no state of its own for this. The certificates are derived from the cluster's key and corosync.conf, and the
//! settings are marked in libvirt's files. So each host sets itself up, and any step can be repeated.
#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "a shell")]

mod autostart_watch;
mod certificates;
mod conf_file;
mod facts;
mod handshake;
mod here;
mod leases;
mod libvirtd;
mod lockspace;
mod managed_vms;
pub mod requests;
mod settings;
pub mod start_hook;
pub mod xen_autostart;
mod xendomains;

use std::collections::BTreeMap;
use std::time::Duration;

use hafen_cib::Cib;
use hafen_peer::calls::{GetVmFacts, RefreshLibvirt, SetUpLibvirt};
use hafen_peer::request::vm::{Leases, LibvirtFacts, LibvirtOptions, LibvirtOutcome, ManagedVm, VmFacts};
use hafen_system::corosync_conf::NodeEntry;
use hafen_system::{Code, Host, HostError};

pub use autostart_watch::keep_autostart_off;
pub use here::{close, follow};
pub use lockspace::keep_lockspace;
pub use lockspace::lease_danger;
pub use managed_vms::is_libvirt_definition;

/// Results by host name.
pub type ByHost<T> = BTreeMap<String, Result<T, HostError>>;

fn facts_of(
    host: &Host,
    nodes: &[NodeEntry],
    vms: Vec<ManagedVm>,
    targets: Vec<String>,
) -> Result<ByHost<VmFacts>, HostError> {
    let replies = requests::ask(host, nodes, &GetVmFacts { vms, targets }, requests::facts)?;
    Ok(replies.into_iter().map(|(name, reply)| (name, reply.map(|facts| *facts))).collect())
}

/// The hosts' facts about libvirt and Xen.
#[derive(Debug, Clone, Default)]
pub struct LibvirtSurvey {
    /// The hosts that replied.
    pub hosts: BTreeMap<String, VmFacts>,
    /// The other hosts, each with its error.
    pub unknown: BTreeMap<String, String>,
    /// The error, if the lease directory does not protect the VMs.
    pub lease_fault: Option<String>,
}

impl LibvirtSurvey {
    fn of(answers: ByHost<VmFacts>) -> Self {
        let mut survey = Self::default();
        for (name, answer) in answers {
            match answer {
                Ok(facts) => drop(survey.hosts.insert(name, facts)),
                Err(error) => drop(survey.unknown.insert(name, error.to_string())),
            }
        }
        survey
    }

    /// Collects the facts of these hosts. Each of them tests the migration channel to all of them.
    ///
    /// # Errors
    /// If this host lacks the cluster's certificates.
    pub fn take(host: &Host, nodes: &[NodeEntry], cib: Option<&Cib>) -> Result<Self, HostError> {
        let targets = nodes.iter().map(|node| node.name.clone()).collect();
        let mut survey =
            Self::of(facts_of(host, nodes, cib.map(managed_vms::of).unwrap_or_default(), targets)?);
        let own = survey.libvirt(&host.name).and_then(|facts| facts.leases.clone());
        survey.lease_fault = own
            .and_then(|folder| leases::prove(host, &survey.with_libvirt(nodes), &folder).err())
            .map(|error| error.to_string());
        Ok(survey)
    }

    /// Returns a host's libvirt facts, if it replied and has libvirt.
    pub fn libvirt(&self, name: &str) -> Option<&LibvirtFacts> {
        self.hosts.get(name)?.libvirt.as_ref()
    }

    /// The hosts that have libvirt.
    pub fn libvirts(&self) -> impl Iterator<Item = (&String, &LibvirtFacts)> {
        self.hosts.iter().filter_map(|(name, facts)| Some((name, facts.libvirt.as_ref()?)))
    }

    fn with_libvirt(&self, nodes: &[NodeEntry]) -> Vec<NodeEntry> {
        nodes.iter().filter(|node| self.libvirt(&node.name).is_some()).cloned().collect()
    }

    /// Describes the failures of the migration channel, with one sentence for each target and reason.
    pub fn broken_channels(&self) -> Vec<String> {
        let missing = self.libvirts().filter(|(_, facts)| !facts.has_certificates);
        let missing: Vec<&str> = missing.map(|(name, _)| name.as_str()).collect();
        let mut sources: BTreeMap<(&str, &str), Vec<&str>> = BTreeMap::new();
        for (from, facts) in self.libvirts() {
            for (to, why) in &facts.unreachable {
                if self.libvirt(to).is_some_and(|facts| facts.has_certificates) {
                    sources.entry((to, why)).or_default().push(from);
                }
            }
        }
        let failed = sources.iter().map(|((to, why), from)| {
            format!("the migration channel from {} to {to} fails: {why}", from.join(", "))
        });
        let missing = (!missing.is_empty())
            .then(|| format!("the migration channel is not set up on {}", missing.join(", ")));
        missing.into_iter().chain(failed).collect()
    }

    /// Returns the hosts' lease directory, if any. Fails if they use different ones.
    fn lease_folder(&self) -> Result<Option<String>, HostError> {
        let mut folders = self.libvirts().filter_map(|(_, facts)| facts.leases.clone());
        let first = folders.next();
        if folders.any(|other| Some(other) != first) {
            return Err(HostError::conflict(
                "the hosts keep their leases in different folders",
                "Choose one with 'hafen vm setup --leases FOLDER'",
            ));
        }
        Ok(first)
    }
}

/// `hafen vm setup`: sets libvirt up on all hosts that reply.
///
/// # Errors
/// If leases are to change and a host does not reply, or if they would not work. Nothing is changed then.
pub fn set_up_all(host: &Host, options: &LibvirtOptions) -> Result<ByHost<LibvirtOutcome>, HostError> {
    let nodes = host.corosync_conf()?.nodes();
    let survey = LibvirtSurvey::of(facts_of(host, &nodes, Vec::new(), Vec::new())?);
    let mut options = options.clone();
    if options.leases == Leases::Keep {
        options.leases = survey.lease_folder()?.map_or(Leases::Keep, Leases::In);
    } else if let Some(why) = survey.unknown.values().next() {
        return Err(HostError::unreachable(
            format!("leases change on all hosts or on none: {why}"),
            "Nothing was changed",
        ));
    }
    if let Leases::In(folder) = &options.leases {
        for (name, facts) in survey.libvirts() {
            leases::must_be_possible(name, facts)?;
        }
        leases::prove(host, &survey.with_libvirt(&nodes), folder)?;
    }
    requests::ask(host, &nodes, &SetUpLibvirt { options }, requests::set_up)
}

/// Sets libvirt and Xen up on a host that creates or joins a cluster. Failures are returned as warnings, since they must not fail
/// either command.
pub fn set_up_new_host(host: &Host) -> Vec<String> {
    if !libvirtd::is_installed(&host.paths) {
        let failed = |error| vec![format!("xendomains is not set up: {error}. Then run 'hafen vm setup'")];
        return here::set_up(host, &LibvirtOptions::default()).map_or_else(failed, |outcome| outcome.notes);
    }
    let mut notes = Vec::new();
    let leases = inherited_leases(host).unwrap_or_else(|error| {
        notes.push(format!("this host has no leases yet: {error}. Then run 'hafen vm setup'"));
        Leases::Keep
    });
    match here::set_up(host, &LibvirtOptions { leases, replace_tls: false }) {
        Ok(outcome) => notes.extend(outcome.notes),
        Err(error) => notes
            .push(format!("libvirt is not set up for live migration: {error}. Then run 'hafen vm setup'")),
    }
    notes
}

fn inherited_leases(host: &Host) -> Result<Leases, HostError> {
    let nodes = host.corosync_conf()?.nodes();
    let survey = LibvirtSurvey::of(facts_of(host, &nodes, Vec::new(), Vec::new())?);
    let (Some(folder), Some(own)) = (survey.lease_folder()?, survey.libvirt(&host.name)) else {
        return Ok(Leases::Keep);
    };
    leases::must_be_possible(&host.name, own)?;
    leases::prove(host, &survey.with_libvirt(&nodes), &folder)?;
    Ok(Leases::In(folder))
}

/// Has all hosts update their certificates after a change of the cluster's key, hosts or addresses. Returns warnings.
///
/// Each daemon does the same within seconds ([`follow`]), which covers hosts that are not reached.
pub fn refresh_all(host: &Host) -> Vec<String> {
    if !certificates::are_installed(&host.paths) {
        return Vec::new();
    }
    let replies = host
        .corosync_conf()
        .and_then(|conf| requests::ask(host, &conf.nodes(), &RefreshLibvirt {}, requests::refresh));
    let mut notes = Vec::new();
    for (name, outcome) in replies.unwrap_or_default() {
        match outcome {
            Ok(outcome) => notes.extend(outcome.notes.iter().map(|note| format!("{name}: {note}"))),
            Err(error) if error.code() == Code::UnknownRequest => {}
            Err(error) => notes.push(format!("libvirt on {name} still has its old certificates: {error}")),
        }
    }
    notes
}

/// Runs work that may hang on shared storage, with a timeout.
fn in_time<T: Send + 'static>(
    what: &str,
    work: impl FnOnce() -> Result<T, HostError> + Send + 'static,
) -> Result<T, HostError> {
    hafen_system::services::in_time(what, Duration::from_secs(25), work)
}
