//! Pure: the name of an operation, as a type.
//!
//! Plans, messages, the history and the executor's journal all name operations. A [`OperationName`] is serialized, sorted and printed as
//! its name, which is also what an agent gets.

use std::cmp::Ordering;
use std::fmt;
use std::hash::{Hash, Hasher};

use serde::{Deserialize, Deserializer, Serialize, Serializer, de};

macro_rules! names {
    ($($(#[$doc:meta])* $variant:ident = $name:literal,)*) => {
        /// What an operation, or another action of a plan, does.
        #[derive(Clone, PartialEq, Eq)]
        pub enum OperationName {
            $($(#[$doc])* $variant,)*
            /// An agent's own action, the end of a group or clone in a plan, or a task of a later release.
            Other(OtherName),
        }

        impl OperationName {
            #[cfg(test)]
            const KNOWN: &[OperationName] = &[$(OperationName::$variant),*];

            #[must_use]
            pub fn as_str(&self) -> &str {
                match self {
                    $(OperationName::$variant => $name,)*
                    OperationName::Other(name) => &name.0,
                }
            }
        }

        impl From<&str> for OperationName {
            fn from(name: &str) -> OperationName {
                match name {
                    $($name => OperationName::$variant,)*
                    _ => OperationName::Other(OtherName(name.into())),
                }
            }
        }
    };
}

names! {
    Start = "start",
    Stop = "stop",
    /// A probe if it runs once.
    Monitor = "monitor",
    Promote = "promote",
    Demote = "demote",
    Notify = "notify",
    Reload = "reload",
    ReloadAgent = "reload-agent",
    MetaData = "meta-data",
    ValidateAll = "validate-all",
    MigrateTo = "migrate_to",
    MigrateFrom = "migrate_from",
    /// The first of the five steps that recover from a failed migration.
    MigrateAbort = "migrate_abort",
    MigrateInspect = "migrate_inspect",
    MigrateRelease = "migrate_release",
    MigrateDiscard = "migrate_discard",
    MigrateResume = "migrate_resume",
    /// Only in the history: a failure that a client has reported.
    ReportedFailure = "asyncmon",
    /// Only in plans, like all that follow: ends a recurring operation.
    Cancel = "cancel",
    /// Erases a resource's history on a node.
    Delete = "delete",
    /// The same, as an action of the cluster.
    LrmDelete = "lrm_delete",
    ClearFailcount = "clear_failcount",
    Shutdown = "do_shutdown",
    Fence = "stonith",
}

/// A name that no variant of [`OperationName`] has. Only `OperationName::from` makes one, so each name has one representation.
#[derive(Clone, PartialEq, Eq)]
pub struct OtherName(Box<str>);

impl OperationName {
    /// Whether the task is part of a migration or of its recovery, in this release or a later one.
    #[must_use]
    pub fn belongs_to_migration(&self) -> bool {
        self.as_str().starts_with("migrate_")
    }
}

impl Ord for OperationName {
    fn cmp(&self, other: &OperationName) -> Ordering {
        self.as_str().cmp(other.as_str())
    }
}

impl PartialOrd for OperationName {
    fn partial_cmp(&self, other: &OperationName) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Hash for OperationName {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.as_str().hash(state);
    }
}

impl fmt::Display for OperationName {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.pad(self.as_str())
    }
}

impl fmt::Debug for OperationName {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self.as_str(), formatter)
    }
}

impl Serialize for OperationName {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.as_str())
    }
}

impl<'de> Deserialize<'de> for OperationName {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<OperationName, D::Error> {
        struct Name;

        impl de::Visitor<'_> for Name {
            type Value = OperationName;

            fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
                formatter.write_str("a string")
            }

            fn visit_str<E: de::Error>(self, name: &str) -> Result<OperationName, E> {
                Ok(name.into())
            }
        }

        deserializer.deserialize_str(Name)
    }
}

#[cfg(test)]
mod tests {
    use serde::de::value::{Error, StrDeserializer};

    use super::*;

    #[test]
    fn a_task_is_read_and_sorted_as_its_name() {
        let all =
            || OperationName::KNOWN.iter().cloned().chain(["", "sing", "Start"].map(OperationName::from));
        for task in all() {
            assert_eq!(
                OperationName::deserialize(StrDeserializer::<Error>::new(task.as_str())).as_ref(),
                Ok(&task)
            );
            for other in all() {
                assert_eq!(task.cmp(&other), task.as_str().cmp(other.as_str()));
                assert_eq!(task == other, task.as_str() == other.as_str());
            }
        }
    }
}
