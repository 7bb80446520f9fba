//! What clients ask a daemon, and what it answers: JSON, a line each, on the daemon's Unix socket.

mod advice;
mod devices;
mod edits;
mod event;
mod failure;
mod report;
mod rights;
mod state;

use serde::{Deserialize, Serialize};

use crate::message::{FenceTry, ProofLevel};

pub use advice::Advice;
pub use devices::{FailedDevice, failed_devices};
pub use edits::{edited, parse_fragment, without_digests};
pub use event::{Event, EventResult};
pub use failure::Failure;
pub use report::{
    FailedOperation, GapExtent, HostReport, LEFT_RUNNING, LinkReport, ProtectionGap, RemoteReport,
    ResourceReport, StatusReport, TransitionReport, UNDER_WAY_MAXIMUM, UNKNOWN,
};
pub use rights::{NodeRight, Required, UserRight};
pub use state::ResourceState;

/// A request with the client's number for it; the answer carries the same number.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Numbered<T> {
    /// Chosen by the client.
    pub number: u64,
    /// The request or the answer.
    pub body: T,
}

/// What a client may ask.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", tag = "request")]
pub enum Request {
    /// The state of the cluster.
    Status,
    /// The CIB as XML.
    Cib {
        /// With the status section; else only the configuration.
        status: bool,
    },
    /// Changes of the configuration, all or none of them.
    Change {
        /// In this order.
        edits: Vec<Edit>,
        /// Go on without quorum.
        without_quorum: bool,
        /// Who asks, for the record: `USER: PROGRAM`.
        origin: String,
        /// When, as `ctime` writes it where the client is: the CIB's `cib-last-written`.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        written: Option<String>,
    },
    /// Forget a resource's failures and history, so that it is looked at afresh.
    Cleanup {
        /// Which resource.
        resource: String,
        /// On one host, or on all.
        host: Option<String>,
        /// Only failures, and the history only where there are such; nothing: all of it.
        #[serde(default)]
        failures: Option<FailuresOf>,
    },
    /// Takes it as a failure of a resource on a host, as if its agent had found that out (`crm_resource --fail`).
    Fail {
        /// Which resource, by its name in the host's history.
        resource: String,
        /// Where.
        host: String,
    },
    /// Answer when nothing is left to do.
    Settled,
    /// Stop this host's resources and leave the cluster.
    Shutdown,
    /// Fence a host now.
    Fence {
        /// Its name.
        host: String,
        /// `reboot` or `off`.
        action: String,
        /// Who asks.
        origin: String,
    },
    /// Vouch that a host is off.
    ConfirmOff {
        /// Its name.
        host: String,
        /// Who vouches.
        origin: String,
    },
    /// A human vouches that a host is off and stays off, so that a cluster that waits for it goes on without it.
    ProceedWithout {
        /// Its name.
        host: String,
        /// Who vouches.
        origin: String,
    },
    /// Takes from the status what somebody has seen to: alarms of resources that ran twice, fencings that have ended.
    Acknowledge {
        /// The resource whose alarms are meant; `*`: those of all.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        alarms_of: Option<String>,
        /// The host whose ended fencings are forgotten; `*`: those of all.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        fencings_of: Option<String>,
        /// Who has.
        origin: String,
    },
    /// The fencings on record, the oldest first; `Reply::FenceHistory`.
    FenceHistory {
        /// Only those of this host.
        host: Option<String>,
    },
    /// Changes a transient attribute, as attrd does.
    SetAttribute {
        /// Whose; nothing: this host's.
        host: Option<String>,
        /// Its name.
        name: String,
        /// The new value (`value++` and `value+=2` add to a number); nothing: it is deleted.
        value: Option<String>,
        /// How long the new value waits for further changes of this attribute on all hosts, in milliseconds.
        dampen_ms: Option<u64>,
        /// What of it is meant.
        #[serde(default)]
        mode: AttributeMode,
    },
    /// The values of transient attributes; `Reply::Attributes`.
    QueryAttribute {
        /// The attribute; nothing: all of them.
        name: Option<String>,
        /// Whose; nothing: all hosts'.
        host: Option<String>,
    },
    /// The same as another user would ask it, with no more than that user's rights. Root and `hacluster` may name anybody, and the
    /// web console those who are logged in. All others keep their own rights.
    As {
        /// The user's name.
        user: String,
        /// What that user asks.
        body: Box<Request>,
    },
    /// Who answers; `Reply::Host`.
    WhoAmI,
    /// Looks whether the fence devices would do their work, without harm; with `real` fences the host to see it.
    /// Answered by the shell of the daemon; `Reply::FenceDrill`.
    FenceDrill {
        /// Only for this target; nothing: for all hosts.
        host: Option<String>,
        /// Fence it.
        real: bool,
    },
    /// What the scheduler was given for a transition that this host's daemon planned; answered by the shell of the
    /// daemon, `Reply::Xml`.
    TransitionInput {
        /// The transition's number, as its event told it. A daemon counts from its start.
        number: u64,
    },
    /// The changes of the configuration that this host's daemon has on record, the oldest first; answered by the shell of the
    /// daemon, `Reply::Changes`.
    Changes,
    /// Begins to use a console of a machine; answered by the shell of the daemon, `Reply::Done`. From then on the connection
    /// carries the console's own bytes, both ways.
    Console {
        /// The machine's resource.
        resource: String,
        /// The host that it runs on; nothing: this one.
        host: Option<String>,
        /// Which console.
        kind: ConsoleKind,
    },
    /// Begins a session with a host's hypervisor; answered by the shell of the daemon, `Reply::Done`. From then on the connection carries
    /// the questions and answers of `hafen_operations::hypervisor`.
    Hypervisor {
        /// The host.
        host: String,
    },
    /// Events after a number; answered by the shell of the daemon, again and again if `follow`.
    Events {
        /// Only those after this number.
        after: Option<u64>,
        /// Go on with new ones.
        follow: bool,
    },
}

/// A console of a machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ConsoleKind {
    /// A serial port: text, as it comes.
    Serial,
    /// A screen, with keyboard and pointer: VNC's protocol, RFB.
    Screen,
}

impl ConsoleKind {
    /// Its name, which is that of the agents' sockets, too.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Serial => "serial",
            Self::Screen => "screen",
        }
    }
}

/// Which failures `Request::Cleanup` forgets.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FailuresOf {
    /// All of them.
    All,
    /// Those of one operation.
    Operation {
        /// `monitor`, `start`, ….
        task: String,
        /// 0 for one that does not recur.
        interval_ms: u64,
    },
}

/// What `Request::SetAttribute` changes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum AttributeMode {
    /// The value; the time it waits only where the attribute has none yet (`attrd_updater -U`, `-D`).
    #[default]
    Value,
    /// The value and the time (`attrd_updater -B`).
    Both,
    /// The time alone (`attrd_updater -Y`).
    Dampening,
}

/// One change of the configuration, as `cibadmin` knows them.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", tag = "edit")]
pub enum Edit {
    /// Replaces the whole configuration by that of a CIB in XML.
    ReplaceAll {
        /// A `<cib>` or `<configuration>` element.
        xml: String,
    },
    /// Changes as a patchset (`<diff format="2">`) from the configuration as its version says. Where that is not the
    /// version any more, it is refused (`changed`): another change came first.
    Patch {
        /// The patchset; its target's version counts only where it raises `admin_epoch`.
        xml: String,
    },
    /// Adds an element to a section (`resources`, `constraints`, …); an existing id is an error.
    Create {
        /// The section's name.
        section: String,
        /// The element.
        xml: String,
    },
    /// Replaces an element of that id, or adds it to the section.
    Put {
        /// The section's name.
        section: String,
        /// The element.
        xml: String,
    },
    /// Deletes the element of that id.
    Delete {
        /// Its id.
        id: String,
        /// That it is not there is no error.
        missing_ok: bool,
    },
    /// Sets (`Some`) or deletes (`None`) a cluster property.
    Property {
        /// Its name.
        name: String,
        /// Its value.
        value: Option<String>,
    },
    /// Sets or deletes a meta attribute of a resource.
    ResourceMeta {
        /// The resource.
        resource: String,
        /// Its name.
        name: String,
        /// Its value.
        value: Option<String>,
    },
    /// Sets or deletes a permanent attribute of a node.
    NodeAttribute {
        /// The node's name.
        node: String,
        /// Its name.
        name: String,
        /// Its value.
        value: Option<String>,
    },
}

/// What a daemon answers.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", tag = "reply")]
pub enum Reply {
    /// Done; a change is acknowledged (on disk as the contract of acknowledgement says).
    Done {
        /// What to tell the user beside that, if anything.
        note: Option<String>,
    },
    /// Refused or failed.
    Failed(Failure),
    /// The state of the cluster.
    Status(Box<StatusReport>),
    /// XML.
    Xml {
        /// The document.
        xml: String,
    },
    /// An event of the log.
    Event(Box<Event>),
    /// Changes of the configuration, the oldest first.
    Changes {
        /// Each with what undoes it.
        records: Vec<ChangeRecord>,
    },
    /// Fencings on record, the oldest first.
    FenceHistory {
        /// Those that are under way are among them.
        records: Vec<FenceRecord>,
        /// For one host: nothing that ran there before this many milliseconds has survived. Unlike the records' times, it
        /// depends on no wall clock.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        fenced_ms_ago: Option<u64>,
    },
    /// Transient attributes.
    Attributes {
        /// Sorted by host, then by name.
        attributes: Vec<AttributeReport>,
    },
    /// Who answers.
    Host {
        /// The host's name (`uname -n`).
        name: String,
        /// Its number.
        id: u32,
        /// The cluster's name.
        cluster: String,
    },
    /// What the fence devices answered.
    FenceDrill {
        /// One for each device and target.
        checks: Vec<FenceCheck>,
    },
}

/// A change of the configuration on record.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChangeRecord {
    /// The version that it led to.
    pub version: String,
    /// Who made it, and with what: `USER: PROGRAM`.
    pub origin: String,
    /// When, in milliseconds since the Unix epoch.
    pub wall_ms: u64,
    /// The patchset that leads back, as XML; nothing where it is too large to be kept.
    pub undo: Option<String>,
}

/// A fencing on record.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FenceRecord {
    /// Unique in the cluster.
    pub id: String,
    /// The host that is fenced, by name.
    pub target: String,
    /// `reboot`, `off` or `on`.
    pub action: String,
    /// Who asked: an operator, or nothing where the cluster did by itself.
    pub origin: Option<String>,
    /// Why.
    pub cause: String,
    /// The host whose daemon does it, by name; nothing for a human's word.
    pub by: Option<String>,
    /// The devices that were tried, with their answers.
    pub tried: Vec<FenceTry>,
    /// What proves it, where it succeeded.
    pub proof: Option<ProofLevel>,
    /// When it began, in milliseconds since the Unix epoch.
    pub began_ms: u64,
    /// When it ended, in milliseconds since the Unix epoch; nothing while it is under way.
    pub ended_ms: Option<u64>,
    /// How it stands.
    pub outcome: FenceOutcome,
    /// What went wrong, where it failed.
    pub error: Option<String>,
}

/// How a fencing stands.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FenceOutcome {
    /// It is under way.
    Pending,
    /// Its proof is enough.
    Succeeded,
    /// The device succeeded, but what it proves is less than `fencing-proof-minimum` asks for.
    TooWeak,
    /// All devices failed.
    Failed,
    /// The member that did it left before it told how it ended.
    Unknown,
}

/// A transient attribute of a host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AttributeReport {
    /// Whose, by name.
    pub host: String,
    /// Its name.
    pub name: String,
    /// Its value as it was set last, whether or not it counts yet.
    pub value: Option<String>,
}

/// What a look at a fence device found.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FenceCheck {
    /// The device.
    pub device: String,
    /// The host that it would fence, by name; nothing: the device itself was looked at.
    pub target: Option<String>,
    /// The host that looked, by name.
    pub by: String,
    /// What was asked (`monitor`, `list`, `status`, or `reboot` in a real drill); `none`: the device was not tried.
    pub action: String,
    /// Whether it answered as it must; also true of a device that was not tried.
    pub succeeded: bool,
    /// What it answered, or why it was not tried.
    pub answer: String,
    /// How long it took, in milliseconds.
    pub took_ms: u64,
}

impl FenceCheck {
    /// The action of a device that was not tried.
    pub const NOT_TRIED: &str = "none";

    /// Whether the device was asked anything.
    pub fn was_tried(&self) -> bool {
        self.action != Self::NOT_TRIED
    }

    /// Whether this host has power, where the device reads it.
    pub fn power_of(&self, host: &str) -> Option<bool> {
        let about = self.target.as_ref().is_some_and(|target| target.eq_ignore_ascii_case(host));
        match self.answer.as_str() {
            "on" if about && self.succeeded && self.action == "status" => Some(true),
            "off" if about && self.succeeded && self.action == "status" => Some(false),
            _ => None,
        }
    }

    /// The check that refuses a person's word that a host is off: a device reads that it has power.
    #[must_use]
    pub fn contradicting<'a>(host: &str, checks: &'a [FenceCheck]) -> Option<&'a FenceCheck> {
        checks.iter().find(|check| check.power_of(host) == Some(true))
    }
}
