//! The host service's methods about the host itself. They need root there. A client needs write access to all resources, which
//! is already equivalent to root.

use hafen_api::Event;
use serde::{Deserialize, Serialize};

use crate::Accounts;
use crate::hypervisor::COPY_TIMEOUT;

hafen_rpc::calls! {
    /// Returns Corosync's times for detecting a lost host.
    "host.detection-times" => GetDetectionTimes {} -> DetectionTimes;
    /// Returns whether the files and networks of the host belong to its daemon. Those of a simple lab's host do not.
    "host.has-own-setup" => HasOwnSetup {} -> bool;
    /// Returns the users who can reach the daemon.
    "host.accounts" => ListAccounts {} -> Accounts;
    /// Returns the event log.
    "host.events" => ListEvents {} -> Vec<Event>;
    /// Returns the input of a transition that this host has planned.
    "host.transition-input" => GetTransitionInput { number: u64 } -> String;
    /// Runs `crm_report` with these further arguments. Returns this host's files as a tar archive, all of which is text.
    "host.collect-report" => CollectReport { arguments: Vec<String> } -> String;
    /// Issues a token for one new host, as `hafen token` does.
    "host.create-join-token" => CreateJoinToken { lifetime_seconds: u64 } -> JoinCommand;
    /// Returns the output of `hafen site init`.
    "site.init" => InitSite {} -> PrintedOutput;
    /// Returns the result of `hafen site plan`.
    "site.plan" => PlanSite { site: SiteRequest } -> SitePlan;
    /// Starts `hafen site apply`. It outlasts the session and the daemon.
    "site.begin-apply" => BeginSiteApply { site: SiteRequest } -> ();
    /// Returns the output of the last such apply.
    "site.apply-output" => GetSiteApplyOutput {} -> Option<PrintedOutput>;
    /// Previews a fix.
    "fix.plan" => PlanHostFix { fix: HostFix } -> PrintedOutput;
    /// Carries a fix out.
    "fix.apply" => ApplyHostFix { fix: HostFix } -> PrintedOutput, timeout = COPY_TIMEOUT;
}

impl crate::ReadCall for GetDetectionTimes {}
impl crate::ReadCall for ListEvents {}

/// The command that adds a host. It has no `Debug`, because it contains the token.
#[derive(Clone, Serialize, Deserialize)]
pub struct JoinCommand {
    pub command: String,
    /// When the token expires, in seconds since the Unix epoch.
    pub expires: u64,
}

/// A fix that changes the hosts and not only the configuration.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", tag = "fix", content = "about")]
pub enum HostFix {
    /// `hafen vm setup`
    SetUpMigration,
    /// `hafen vm setup --replace-tls`
    ReplaceTls,
    /// `hafen vm adopt VM`
    Adopt(String),
    /// `hafen pki renew`
    RenewCertificates,
    /// `hafen files push`
    PushFiles,
    /// `hafen quorum tune --apply`
    Tune,
    /// `hafen link add NETWORK`
    AddLink(String),
    /// `hafen shutdown --cancel`
    CancelShutdown,
}

impl HostFix {
    /// The arguments of `hafen` that carry out the fix.
    #[must_use]
    pub fn words(&self) -> Vec<&str> {
        match self {
            Self::SetUpMigration => vec!["vm", "setup"],
            Self::ReplaceTls => vec!["vm", "setup", "--replace-tls"],
            Self::Adopt(vm) => vec!["vm", "adopt", "--", vm],
            Self::RenewCertificates => vec!["pki", "renew"],
            Self::PushFiles => vec!["files", "push"],
            Self::Tune => vec!["quorum", "tune", "--apply"],
            Self::AddLink(network) => vec!["link", "add", "--", network],
            Self::CancelShutdown => vec!["shutdown", "--cancel"],
        }
    }

    /// Returns a description of the fix, and the arguments of `hafen` that show its details without changing anything.
    #[must_use]
    pub fn plan(&self) -> (String, &'static [&'static str]) {
        let (text, look): (&str, &[&str]) = match self {
            Self::SetUpMigration => (
                "Set libvirt up for encrypted migration on all hosts, and turn its autostart off. libvirtd is restarted; the VMs keep running.",
                &[],
            ),
            Self::ReplaceTls => (
                "Replace libvirt's certificates and TLS settings by Hafen's on all hosts. Other clients of libvirt need new certificates then. \
                 libvirtd is restarted; the VMs keep running.",
                &[],
            ),
            Self::Adopt(vm) => {
                return (
                    format!(
                        "Change {vm} to Hafen's agent while it runs. It and what depends on it are in maintenance meanwhile."
                    ),
                    &[],
                );
            }
            Self::RenewCertificates => (
                "Replace the certificate authority and the certificates of all hosts. Nothing is interrupted.",
                &[],
            ),
            Self::PushFiles => (
                "Copy the files that are newer on this host to the others. Files that they have changed, too, are left alone.",
                &["files"],
            ),
            Self::Tune => (
                "Measure the links again, and put timings that fit them in place on all hosts. Nothing is interrupted.",
                &["quorum", "tune"],
            ),
            Self::AddLink(network) => {
                return (
                    format!(
                        "Add {network} as a link of the cluster. All hosts need an address there. Nothing is interrupted."
                    ),
                    &[],
                );
            }
            Self::CancelShutdown => ("End the shutdown of the cluster. Its resources start again.", &[]),
        };
        (text.to_owned(), look)
    }
}

/// A site file to plan or apply.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct SiteRequest {
    /// The content of the site file.
    pub text: String,
    /// The LUNs whose content may be destroyed.
    pub erase: Vec<String>,
    /// Whether manual edits may be overwritten.
    pub overwrite: bool,
    /// The user who applies it, for the history.
    pub origin: String,
    /// The changes that the user has confirmed at the command line. The apply refuses a plan that has others.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub confirmed: Option<Vec<String>>,
}

/// The output of a command.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PrintedOutput {
    pub text: String,
    /// `None` while the command runs.
    pub succeeded: Option<bool>,
}

/// The output of `hafen site plan`, and the same as data.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct SitePlan {
    #[serde(flatten)]
    pub printed: PrintedOutput,
    #[serde(default)]
    pub summary: PlanSummary,
}

/// The changes that a site file would make. Only `needs_erase` is set if the file cannot be applied.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct PlanSummary {
    pub effect: PlanEffect,
    /// The warnings, each with its hint.
    pub warnings: Vec<String>,
    pub steps: Vec<PlanStep>,
    /// Whether the resources of the pools change.
    pub changes_resources: bool,
    /// Whether a LUN holds data that the site file would destroy.
    pub needs_erase: bool,
    /// Whether lines that were written by hand would be lost.
    pub needs_overwrite: bool,
    /// The plan with all commands and files.
    pub details: String,
}

/// The effect of applying a site file.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum PlanEffect {
    Nothing,
    /// The hosts match the file, so it is only stored.
    Stores,
    /// The hosts or the cluster change. Also an effect of a newer release.
    #[default]
    #[serde(other)]
    Changes,
}

/// A change of one host or pool, without its commands and files.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct PlanStep {
    pub title: String,
    pub reasons: Vec<String>,
    /// The interruptions that the step causes, one on each line.
    pub interruptions: Vec<String>,
}

/// Corosync's times, in milliseconds.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub struct DetectionTimes {
    /// The token timeout, after which the ring counts as broken.
    pub token_ms: u64,
    /// The hosts agree on a new ring within this time.
    pub consensus_ms: u64,
    /// The additional time until a lost host knows that it has no quorum.
    pub quorum_known_ms: u64,
}
