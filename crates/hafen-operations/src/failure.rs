//! Why something cannot be done. Each front end says it in its own words; these are Hafen's.

use std::path::PathBuf;

use hafen_cib::merge::Conflict;
use hafen_client::ClientError;
use hafen_vm::DefinitionError;

/// Why an operation failed.
#[derive(Debug, thiserror::Error)]
pub enum Failure {
    /// A file cannot be read or written.
    #[error("{}: {reason}", path.display())]
    File {
        /// The file.
        path: PathBuf,
        /// What the system said.
        reason: std::io::Error,
    },
    /// A file is no CIB that could be worked on.
    #[error("{} is no valid CIB: {why}", path.display())]
    NoCib {
        /// The file.
        path: PathBuf,
        /// What is wrong with it.
        why: String,
    },
    /// What came as a CIB is none.
    #[error("the configuration cannot be read: {0}")]
    Unreadable(String),
    /// The change would break the schema.
    #[error("this does not follow the schema of the configuration: {0}")]
    NotValid(String),
    /// The access lists are against it.
    #[error("the access lists of the cluster do not permit it")]
    NotPermitted,
    /// Whoever was asked said no.
    #[error("nothing was changed")]
    Declined,
    /// A remote node is not just forgotten: what runs there would be left behind.
    #[error("{0} is a remote node that has joined. Run `hafen leave` there, then `hafen remove {0}`")]
    Joined(String),
    /// Others change the same all the time.
    #[error("other changes came first again and again: try again")]
    Overtaken,
    /// The daemon refuses, or does not answer.
    #[error(transparent)]
    Daemon(#[from] ClientError),
    /// Only a running cluster does this.
    #[error("only a running cluster can do this, not a file")]
    NeedsCluster,
    /// There is no such resource.
    #[error("there is no resource '{0}'")]
    NoSuchResource(String),
    /// There is no such host.
    #[error("there is no host '{0}' in the configuration")]
    NoSuchHost(String),
    /// It is where it was to go.
    #[error("{resource} is on {host} already")]
    AlreadyThere {
        /// The resource.
        resource: String,
        /// The host.
        host: String,
    },
    /// It runs in several places or in none, and the host was not named.
    #[error("{resource} is active on {places} hosts: name the one that is meant")]
    WhichHost {
        /// The resource.
        resource: String,
        /// On how many hosts it is active.
        places: usize,
    },
    /// There is no such object in the configuration.
    #[error("there is nothing with the id '{0}' in the configuration")]
    NoSuchObject(String),
    /// What was looked at is not the configuration of now.
    #[error("the configuration has changed meanwhile: look again")]
    Outdated,
    /// A resource would go back by itself.
    #[error("{resource} would not stay on {host}: {why} Hold it there for a time")]
    WouldLeave {
        /// The resource.
        resource: String,
        /// The host.
        host: String,
        /// Why.
        why: String,
    },
    /// A resource would not get to a host.
    #[error("{resource} would not get to {host}: {why}")]
    WouldNotArrive {
        /// The resource.
        resource: String,
        /// The host.
        host: String,
        /// Why.
        why: String,
    },
    /// A resource cannot be restarted.
    #[error("{resource} cannot be restarted: {why}")]
    NoRestart {
        /// The resource.
        resource: String,
        /// Why.
        why: &'static str,
    },
    /// A virtual machine cannot change to Hafen's agent.
    #[error("{resource} is not adopted: {why}")]
    NotAdopted {
        /// The resource.
        resource: String,
        /// Why.
        why: String,
    },
    /// A text in the crm language has mistakes: all of them, with their places.
    #[error("{0}")]
    Mistakes(String),
    /// Something cannot be done with a virtual machine: the causes with their fixes, a line each.
    #[error("{0}")]
    Machine(String),
    /// A host that must be asked gives no answer.
    #[error("{0}")]
    Silent(String),
    /// `capacity-policy` is against a change.
    #[error("refused by capacity-policy: {0}. See `hafen capacity`")]
    NoCapacity(String),
    /// The end of maintenance mode would fence a lost host.
    #[error("{0}. Bring it back first, or run `hafen crm -F maintenance off`")]
    WouldFence(String),
    /// A text that names no time.
    #[error("{0}")]
    NoTime(String),
    /// A time that cannot be written.
    #[error("the end is not a time before the year 10000")]
    TooLate,
    /// Others changed the same objects meanwhile.
    #[error("{} changed meanwhile, by somebody else and by you", .0.iter().map(|one| format!("{} {}", one.element, one.id)).collect::<Vec<_>>().join(", "))]
    Conflicts(Vec<Conflict>),
    /// The state before a change is not known any more.
    #[error("what the change to {0} did is not on record any more, so it cannot be shown or undone")]
    NotOnRecord(String),
    /// What a change has touched was changed again.
    #[error("the change to {version} cannot be undone: {} changed again since. {}", objects.join(", "), undo_first(by.as_deref()))]
    ChangedAgain {
        /// The version that it led to.
        version: String,
        /// The elements and ids.
        objects: Vec<String>,
        /// The version that changed them last, where that is on record.
        by: Option<String>,
    },
    /// Something refers to what a change has created.
    #[error("the change to {version} cannot be undone: something that was added since refers to {}. Delete that first", objects.join(", "))]
    InUse {
        /// The version that it led to.
        version: String,
        /// The elements and ids.
        objects: Vec<String>,
    },
    /// A change is undone already.
    #[error("{by} has undone the change to {version} already. `hafen config undo {by}` makes it again")]
    Undone {
        /// The version that it led to.
        version: String,
        /// The version that undid it.
        by: String,
    },
    /// Later changes have taken all of a change back.
    #[error(
        "nothing is left of the change to {0}, so an undo would do nothing. To take back a move, move the VM again. \
         To undo an older change, name its version from `hafen config history`"
    )]
    NothingLeft(String),
    /// There is no such version on record.
    #[error("no change to {0} is on record: `hafen config history` lists them")]
    NoSuchChange(String),
    /// Nobody made a change that still counts.
    #[error("there is no change to undo: `hafen config history` lists them")]
    NothingToUndo,
    /// Several pairs have a name, where one alone can be meant.
    #[error("there are {} values of {name}: {}", found.len(), ids(found))]
    SeveralValues {
        /// The name.
        name: String,
        /// The values, and the ids of their pairs.
        found: Vec<(String, String)>,
    },
    /// What was to become a virtual machine cannot be one.
    #[error(transparent)]
    NoMachine(DefinitionError),
    /// A group, clone or bundle, where only one thing can be meant.
    #[error("{0} is no primitive resource")]
    NotPrimitive(String),
}

/// What the change of a CIB may fail with.
pub trait Refusal: From<Failure> {
    /// Whether it is what came of the change that is wrong. Who may not make the change is told that first.
    fn is_of_the_result(&self) -> bool;
}

impl Refusal for Failure {
    fn is_of_the_result(&self) -> bool {
        matches!(self, Self::NotValid(_))
    }
}

fn ids(found: &[(String, String)]) -> String {
    found.iter().map(|(value, id)| format!("{value} ({id})")).collect::<Vec<_>>().join(", ")
}

/// What has to be undone before.
fn undo_first(version: Option<&str>) -> String {
    version.map_or_else(
        || "Undo that first".to_owned(),
        |version| format!("First: `hafen config undo {version}`"),
    )
}
