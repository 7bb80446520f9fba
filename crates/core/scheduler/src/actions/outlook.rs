//! The flags of an action that the `order` phase also changes: whether it is required, whether it is runnable, and why. The
//! methods here are the only way to write them, even within `actions`.

use std::ops::Deref;

use super::{Flag, Reason};
use crate::model::{ActionId, Cluster};

/// The flags that decide whether and how an action is executed.
#[derive(Clone, Debug)]
#[allow(clippy::struct_excessive_bools, reason = "independent facts of an action")]
pub struct ActionFlags {
    /// Whether this is a pseudo-action, which executes nothing and only serves ordering.
    pub pseudo: bool,
    pub runnable: bool,
    /// Whether nothing requires the action.
    pub optional: bool,
    /// Whether the action is in the plan even if it is optional.
    pub(crate) shown: bool,
    pub(crate) migratable: bool,
    pub reason: Option<Reason>,
}

/// An `ActionFlags` that only this file can write.
#[derive(Clone, Debug)]
pub(super) struct ProtectedFlags(ActionFlags);

impl Deref for ProtectedFlags {
    type Target = ActionFlags;

    #[inline]
    fn deref(&self) -> &ActionFlags {
        &self.0
    }
}

/// Returns the flags of a new action, which is runnable.
pub(super) fn begin(optional: bool) -> ProtectedFlags {
    ProtectedFlags(ActionFlags {
        pseudo: false,
        runnable: true,
        optional,
        shown: false,
        migratable: false,
        reason: None,
    })
}

impl Cluster<'_> {
    #[inline]
    fn outlook_mut(&mut self, action: ActionId) -> &mut ActionFlags {
        &mut self.act_mut(action).outlook.0
    }

    /// Marks an action as required.
    pub(crate) fn require(&mut self, action: ActionId) {
        self.outlook_mut(action).optional = false;
    }

    /// Marks an action as optional, even if something required it earlier.
    pub(crate) fn waive(&mut self, action: ActionId) {
        self.outlook_mut(action).optional = true;
    }

    pub(crate) fn set_runnable(&mut self, action: ActionId, runnable: bool) {
        self.outlook_mut(action).runnable = runnable;
    }

    /// Includes an action in the plan even if it is optional.
    pub(crate) fn show(&mut self, action: ActionId) {
        self.outlook_mut(action).shown = true;
    }

    /// Turns a pseudo-action into a real one. Used for the start of a resource that cannot migrate after all.
    pub(crate) fn make_real(&mut self, action: ActionId) {
        self.outlook_mut(action).pseudo = false;
    }

    /// Clears a flag of `action`, and records `other` as the reason unless both belong to the same resource.
    pub(crate) fn clear_flag(&mut self, action: ActionId, flag: Flag, other: ActionId) {
        let outlook = self.outlook_mut(action);
        let is_set = match flag {
            Flag::Optional => &mut outlook.optional,
            Flag::Runnable => &mut outlook.runnable,
            Flag::Migratable => &mut outlook.migratable,
        };
        if std::mem::replace(is_set, false) && self.act(action).resource != self.act(other).resource {
            self.give_reason(action, Reason::Because(flag, other), false);
        }
    }

    /// Records why an action is required or unrunnable. An earlier reason is kept unless `overwrite` is set.
    pub(crate) fn give_reason(&mut self, action: ActionId, reason: impl Into<Reason>, overwrite: bool) {
        let outlook = self.outlook_mut(action);
        if overwrite || outlook.reason.is_none() {
            outlook.reason = Some(reason.into());
        }
    }

    pub(super) fn forget_reason(&mut self, action: ActionId) {
        self.outlook_mut(action).reason = None;
    }

    pub(super) fn make_pseudo(&mut self, action: ActionId) {
        self.outlook_mut(action).pseudo = true;
    }

    /// Allows an action to be part of a migration.
    pub(super) fn make_migratable(&mut self, action: ActionId) {
        self.outlook_mut(action).migratable = true;
    }
}
