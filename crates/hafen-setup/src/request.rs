//! What hosts ask each other, and what they answer.
//!
//! A host that does not know a request says so ([`PeerReply::Refused`]); fields that are added later have defaults.

use std::collections::BTreeMap;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde::{Deserialize, Deserializer, Serialize};

use crate::Kind;
use crate::facts::Facts;
use crate::migration::{Outcome, Question, VmFacts};
use crate::network::InterfaceAddress;
use crate::peer::Connecting;
use crate::running::Running;
use crate::timing::LinkMeasure;

/// Echoes of one measurement, at most.
pub const ECHOES_MAXIMUM: u32 = 1000;
/// Links of one measurement, at most: 31 other hosts with 8 links.
pub const TARGETS_MAXIMUM: usize = 256;

/// A request of a host of the cluster.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", tag = "request")]
pub enum PeerRequest {
    /// Who are you, and what is your clock?
    Hello,
    /// Answered at once: for measuring.
    Echo {
        /// Comes back.
        number: u64,
    },
    /// Measure your links to these hosts.
    Measure {
        /// Whom, over which link.
        targets: Vec<Target>,
        /// How often.
        echoes: u32,
    },
    /// What a check of the whole cluster wants to know of each host.
    Facts,
    /// What runs on you, beside what your files say? Earlier versions of hafen do not know this.
    Running,
    /// The agreed files.
    Files,
    /// The bytes of an agreed file.
    FetchFile {
        /// Its absolute path.
        path: String,
    },
    /// Replace an agreed file, if it still is what the asker takes it for.
    PutFile {
        /// Its absolute path.
        path: String,
        /// The new content; none removes it.
        content: Option<FileContent>,
        /// The SHA-256 of what is there now; none when there is nothing.
        expected: Option<String>,
    },
    /// These files are the same on all hosts now.
    Agree {
        /// SHA-256 by path.
        digests: BTreeMap<String, String>,
    },
    /// The text of corosync.conf.
    Configuration,
    /// The sender's agreed corosync.conf. The only request that a host outside the node list may send. Earlier versions
    /// of hafen refuse it.
    Offer(crate::offer::Offer),
    /// Get ready to replace corosync.conf.
    Prepare {
        /// The SHA-256 of what it replaces.
        base: String,
        /// The new text.
        text: String,
    },
    /// Replace corosync.conf by what is prepared.
    Commit {
        /// The SHA-256 of what was prepared.
        digest: String,
    },
    /// Forget what is prepared.
    Abandon {
        /// Its SHA-256.
        digest: String,
    },
    /// Take a host out of the cluster's configuration.
    RemoveHost {
        /// Its name.
        host: String,
    },
    /// How far are you with renewing the certificates?
    Renewal,
    /// Do a step of renewing the certificates.
    Renew {
        /// Which one.
        step: RenewalStep,
    },
    /// Do a step of renewing Corosync's key.
    CorosyncKey {
        /// Which one.
        step: crate::renewal::corosync::KeyStep,
    },
    /// What was Pacemaker's configuration when the switch-over began?
    PacemakerCib,
    /// About libvirt and Xen. Earlier versions of hafen do not know this.
    Vm {
        /// What is asked.
        question: Question,
    },
    /// Deliver this alert. Earlier versions of hafen do not know this.
    Alert {
        /// The name of its target.
        target: String,
        /// The message.
        message: Box<hafen_operations::alerts::Message>,
    },
    /// Do you manage remote nodes? Earlier versions of hafen do not know this.
    ServesRemoteNodes,
    /// About networks and storage. Earlier versions of hafen do not know this.
    Site {
        /// What is asked.
        question: crate::site::Question,
    },
}

/// A step of renewing the cluster's authority and all certificates. Authorities are named by the SHA-256 of their certificate.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", tag = "step")]
pub enum RenewalStep {
    /// Trust this authority, too.
    Trust {
        /// Its certificate, as PEM.
        authority: String,
        /// Its key.
        authority_key: String,
    },
    /// Show a certificate of the new authority.
    Use {
        /// Which one.
        authority: String,
    },
    /// Trust the new authority only.
    Finish {
        /// Which one.
        authority: String,
    },
}

/// How far a host is with renewing the certificates.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RenewalState {
    /// The SHA-256 of the certificate of the authority that signed the one it shows.
    pub authority: String,
    /// A renewal that is not complete here.
    pub under_way: Option<RenewalUnderWay>,
}

/// A renewal that is not complete on a host.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RenewalUnderWay {
    /// The certificate of the new authority, as PEM.
    pub authority: String,
    /// Its key.
    pub authority_key: String,
    /// Whether the host shows a certificate of it.
    pub in_use: bool,
}

impl std::fmt::Debug for RenewalStep {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str(match self {
            Self::Trust { .. } => "Trust",
            Self::Use { .. } => "Use",
            Self::Finish { .. } => "Finish",
        })
    }
}

impl std::fmt::Debug for RenewalUnderWay {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("RenewalUnderWay").field("in_use", &self.in_use).finish_non_exhaustive()
    }
}

/// A link to be measured.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Target {
    /// The host's number.
    pub id: u32,
    /// Its name.
    pub name: String,
    /// The link's number.
    pub link: u8,
    /// Its address and port on that link.
    pub address: std::net::SocketAddr,
}

impl Target {
    /// As a connection is made to it.
    pub fn connecting(&self) -> Connecting {
        Connecting { id: self.id, name: self.name.clone(), address: self.address }
    }
}

/// The bytes and the mode of a file.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileContent {
    /// Its bytes in base64.
    base64: String,
    /// Its mode, as `0o644`.
    pub mode: u32,
}

impl FileContent {
    /// Of these bytes.
    pub fn new(bytes: &[u8], mode: u32) -> Self {
        Self { base64: STANDARD.encode(bytes), mode }
    }

    /// The bytes; none when they were damaged on the way.
    pub fn bytes(&self) -> Option<Vec<u8>> {
        STANDARD.decode(&self.base64).ok()
    }
}

/// An agreed file of a host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileState {
    /// Its absolute path.
    pub path: String,
    /// Its SHA-256; none when it is not there.
    pub digest: Option<String>,
    /// What it was when it was last the same on all hosts.
    pub agreed: Option<String>,
}

/// An answer to a host of the cluster.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", tag = "reply")]
pub enum PeerReply {
    /// No, and why.
    Refused {
        /// What kind of failure.
        kind: Kind,
        /// What was wrong.
        what: String,
        /// What to do.
        mend: String,
    },
    /// Done.
    Done,
    /// To `Hello`.
    Hello {
        /// The host's name.
        name: String,
        /// Its version of Hafen.
        version: String,
        /// Its clock, in milliseconds since the Unix epoch.
        wall_ms: u64,
    },
    /// To `Echo`.
    Echo {
        /// The number of the request.
        number: u64,
    },
    /// To `Measure`.
    Measures {
        /// One for each link.
        measures: Vec<LinkMeasure>,
    },
    /// To `Facts`.
    Facts(Box<Facts>),
    /// To `Running`.
    Running(Running),
    /// To `Files`.
    Files {
        /// All agreed files that this host knows of.
        files: Vec<FileState>,
    },
    /// To `FetchFile`.
    File {
        /// None when it is not there.
        content: Option<FileContent>,
    },
    /// To `Configuration`.
    Configuration {
        /// The text of corosync.conf.
        text: String,
        /// The SHA-256 of what is prepared to replace it.
        prepared: Option<String>,
        /// The version of the Corosync that runs there, empty where it is not known. Earlier versions of hafen do not say.
        #[serde(default)]
        corosync: Option<String>,
    },
    /// To `Renewal`.
    Renewal(RenewalState),
    /// To `Vm`, when libvirt was set up or refreshed.
    VmSetUp(Outcome),
    /// To `Vm`, when facts were asked for.
    VmFacts(Box<VmFacts>),
    /// To `Site`.
    Site {
        /// What the host says.
        answer: crate::site::Answer,
    },
    /// To `PacemakerCib`.
    PacemakerCib {
        /// The CIB.
        xml: String,
    },
}

/// A request of somebody who has a token.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", tag = "request")]
pub enum JoinRequest {
    /// May I join? Changes nothing but that the token is this host's now.
    Join(Box<Joiner>),
    /// I have all that I need: make me a member.
    Confirm(Box<Joiner>),
    /// I am a member, and was off while the certificates were renewed. In place of a request for a certificate comes the old
    /// one.
    Return(Box<Joiner>),
    /// May I be a remote node? In place of a request for a certificate comes my own, and my address is that of link 0.
    Remote(Box<Joiner>),
    /// My service runs: make me one.
    ConfirmRemote(Box<Joiner>),
}

/// A host that wants to join.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Joiner {
    /// The secret of the token, in hexadecimal digits.
    pub secret: String,
    /// Its name (`uname -n`).
    pub name: String,
    /// Its request for a certificate, as PEM.
    pub certificate_request: String,
    /// Its addresses.
    pub addresses: Vec<InterfaceAddress>,
    /// The address that it wants to use on a link, where its user said so.
    #[serde(deserialize_with = "by_link")]
    pub chosen: BTreeMap<u8, String>,
    /// Its version of Hafen.
    pub version: String,
    /// Whether it manages remote nodes and bundles. Earlier versions of hafen do not say that.
    #[serde(default)]
    pub manages_guest_nodes: bool,
}

/// Keys of JSON are texts, and a message that names its kind within itself is read by way of them.
fn by_link<'de, D: Deserializer<'de>>(deserializer: D) -> Result<BTreeMap<u8, String>, D::Error> {
    let texts = BTreeMap::<String, String>::deserialize(deserializer)?;
    let numbered = texts.into_iter().map(|(link, address)| Ok((link.parse()?, address)));
    numbered.collect::<Result<_, std::num::ParseIntError>>().map_err(serde::de::Error::custom)
}

/// An answer to somebody who has a token.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", tag = "reply")]
pub enum JoinReply {
    /// No, and why.
    Refused {
        /// What kind of failure.
        kind: Kind,
        /// What was wrong.
        what: String,
        /// What to do.
        mend: String,
    },
    /// To `Join`.
    Welcome(Box<Welcome>),
    /// To `Confirm`: the host is in the configuration of the cluster.
    Admitted {
        /// The text of corosync.conf, which all hosts have now.
        corosync_conf: String,
    },
    /// To `Remote`.
    Trusted {
        /// The authority's certificate.
        ca: String,
    },
    /// To `ConfirmRemote`.
    RemoteAdmitted {
        /// The cluster's name.
        cluster: String,
        /// Whether its connection was not configured before.
        is_new: bool,
        /// Whether it is a guest node.
        is_guest: bool,
    },
    /// To `Return`.
    Renewed {
        /// The number of the host that asked.
        id: u32,
        /// The authority's certificate.
        ca: String,
        /// The authority's key.
        ca_key: String,
    },
}

/// What a host needs to be a member.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Welcome {
    /// The cluster's name.
    pub cluster: String,
    /// The number of the new host.
    pub id: u32,
    /// The authority's certificate.
    pub ca: String,
    /// The authority's key.
    pub ca_key: String,
    /// The new host's certificate.
    pub certificate: String,
    /// Corosync's key; none where nothing is encrypted.
    pub authkey: Option<FileContent>,
    /// The port of the daemons.
    pub peer_port: u16,
    /// The patterns of agreed files.
    pub patterns: Vec<String>,
    /// Agreed files beside those above, by path.
    pub files: BTreeMap<String, FileContent>,
    /// The clock of the host that answers, in milliseconds since the Unix epoch.
    pub wall_ms: u64,
    /// The highest number that a host of the cluster has ever had, as far as is known.
    #[serde(default)]
    pub highest_id: u32,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_joiner_s_addresses_arrive() {
        let joiner = Joiner {
            manages_guest_nodes: true,
            secret: "s".into(),
            name: "host2".into(),
            certificate_request: String::new(),
            addresses: Vec::new(),
            chosen: BTreeMap::from([(0, "10.0.0.2".to_owned()), (1, "10.0.1.2".to_owned())]),
            version: "1".into(),
        };
        let asked = JoinRequest::Join(Box::new(joiner));
        let text = serde_json::to_string(&asked).expect("written");
        assert_eq!(serde_json::from_str::<JoinRequest>(&text).expect("read"), asked);
    }
}
