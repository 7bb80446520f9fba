//! What only root on a host can find out or do. It is asked in a session of [`crate::hypervisor`], and needs the same rights.

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::hypervisor::{Question, Session};
use crate::{Cluster, Failure};

/// A question to a host, and the type of its answer.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum Inquiry {
    /// The findings of `hafen check`, without asking the fence devices.
    Check,
    /// When Corosync notices a loss: [`Detection`].
    Detection,
    /// The users who can reach the daemon: [`crate::Accounts`].
    Accounts,
    /// The event log: `Vec<Event>`.
    Events,
    /// The input of a transition that this host has planned: `String`.
    Input(u64),
    /// The links and disks of all hosts, and their drift.
    Site,
    /// What `hafen site init` writes: [`Printed`].
    SiteInit,
    /// What `hafen site plan` prints: [`Printed`].
    SitePlan(SiteOrder),
    /// Begin `hafen site apply`. It outlasts the session and the daemon.
    SiteApply(SiteOrder),
    /// What the last such apply has printed: `Option<Printed>`.
    SiteProgress,
    /// What a fix would do: [`Printed`].
    MendPlan(Mend),
    /// Carry a fix out: [`Printed`].
    Mend(Mend),
}

/// A fix that changes the hosts and not only the configuration.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", tag = "fix", content = "about")]
pub enum Mend {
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

impl Mend {
    /// The arguments of `hafen` that do it.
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

    /// What it does, and the arguments that show the details without changing anything.
    #[must_use]
    pub fn plan(&self) -> (String, &'static [&'static str]) {
        let (text, look): (&str, &[&str]) = match self {
            Self::SetUpMigration => (
                "Set libvirt up for encrypted migration on all hosts, and turn its autostart off. libvirtd is restarted; the machines keep running.",
                &[],
            ),
            Self::ReplaceTls => (
                "Replace libvirt's certificates and TLS settings by Hafen's on all hosts. Other clients of libvirt need new certificates then. \
                 libvirtd is restarted; the machines keep running.",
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
pub struct SiteOrder {
    /// The file.
    pub text: String,
    /// The LUNs whose content may be destroyed.
    pub erase: Vec<String>,
    /// Whether what was written by hand may be lost.
    pub overwrite: bool,
    /// Who applies it, for the history.
    pub origin: String,
}

/// The output of a command.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Printed {
    /// What it has printed.
    pub text: String,
    /// None while it runs.
    pub succeeded: Option<bool>,
}

/// Corosync's times, in milliseconds.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub struct Detection {
    /// Without a token for so long, the ring is broken.
    pub token_ms: u64,
    /// The hosts agree on a new ring within this time.
    pub consensus_ms: u64,
    /// How much later a lost host knows that it has no quorum.
    pub quorum_known_ms: u64,
}

impl Cluster {
    /// Asks a host.
    pub fn inquire<T: DeserializeOwned>(&mut self, host: &str, inquiry: Inquiry) -> Result<T, Failure> {
        Session::open(self.running()?, host)?.ask(&Question::Host(inquiry))
    }
}
