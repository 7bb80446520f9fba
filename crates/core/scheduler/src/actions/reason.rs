//! The reasons why an action is required or unrunnable.

use super::Task;
use crate::model::{ActionId, Cluster, ResourceId};

/// The reason of a stop that has no other, as `crm_simulate` prints it.
pub const DEFAULT_STOP_REASON: &str = "node availability";

/// A flag of an action that another action can cause to be cleared.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Flag {
    /// Cleared because the other action is required.
    Optional,
    /// Cleared because the other action is unrunnable.
    Runnable,
    /// Cleared because the other action is not part of a migration.
    Migratable,
}

/// The reason why an action is required or unrunnable. It is formatted only on demand, because most reasons are never read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reason {
    Text(Box<str>),
    Because(Flag, ActionId),
    /// The resource is colocated with this one, which cannot run there.
    Colocation(ResourceId),
}

impl From<&str> for Reason {
    fn from(text: &str) -> Reason {
        Reason::Text(text.into())
    }
}

impl Cluster<'_> {
    /// Formats an action's reason.
    pub fn reason_text(&self, action: ActionId) -> Option<String> {
        Some(match self.act(action).reason.as_ref()? {
            Reason::Text(text) => text.to_string(),
            Reason::Because(flag, other) => {
                let what = match flag {
                    Flag::Optional => "required",
                    Flag::Runnable => "unrunnable",
                    Flag::Migratable => "unmigrateable",
                };
                let known = self.act(*other);
                match known.resource {
                    Some(resource) => {
                        format!("{what} {} {}", self.rsc(resource).id, self.displayed_task(*other))
                    }
                    None => format!("{what} {}", self.displayed_task(*other)),
                }
            }
            Reason::Colocation(resource) => format!("colocation with {}", self.rsc(*resource).id),
        })
    }

    /// Returns the name of an action's task, or the action's key if the task alone does not identify it.
    fn displayed_task(&self, action: ActionId) -> String {
        match self.act(action).task {
            Task::LoadStopped | Task::OneOrMore => self.key_of(action),
            task => self.task_name(task).to_owned(),
        }
    }
}
