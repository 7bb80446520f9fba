//! What libvirt's states mean to the cluster.

use hafen_cib::Element;

use crate::description::escaped;

/// A domain's state with its reason.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum State {
    Off,
    Running,
    /// By a user, or at the end of a migration to here.
    Suspended,
    PausedByMigration,
    /// For a moment: a start, a snapshot, a shutdown.
    Paused,
    /// By QEMU, which has kept the failed request and repeats it when it is resumed.
    PausedByIoError,
    Broken(&'static str),
}

impl State {
    /// From the numbers of `virDomainState` and `virDomainPausedReason`.
    pub(super) fn of((state, reason): (u32, u32)) -> Self {
        match (state, reason) {
            (5, _) => Self::Off,
            (6, _) | (3, 10) => Self::Broken("it has crashed"),
            (3, 5) => Self::PausedByIoError,
            (3, 6) => Self::Broken("it is paused by its watchdog"),
            (3, 1) => Self::Suspended,
            // 14: libvirt could not resume it afterwards.
            (3, 2 | 14) => Self::PausedByMigration,
            (3, _) => Self::Paused,
            _ => Self::Running,
        }
    }

    /// From libvirtd's status file of a domain whose process exists.
    pub(super) fn recorded(status: Element<'_>) -> Self {
        match (status.attribute("state"), status.attribute("reason")) {
            (Some("paused"), Some("user")) => Self::Suspended,
            (Some("paused"), Some("migration")) => Self::PausedByMigration,
            (Some("paused" | "shutoff"), _) => Self::Paused,
            _ => Self::Running,
        }
    }
}

/// An element in the metadata of a domain that the cluster migrates. It travels with the domain, and tells a copy that has arrived from a
/// guest that a user has paused.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Mark {
    /// This host is not the source.
    pub(super) has_arrived: bool,
    /// A user had paused the guest, and it stays so.
    pub(super) was_suspended: bool,
    /// Not a migration: the cluster paused this copy, because somebody started it while the VM ran on another host.
    pub(super) is_foreign: bool,
}

fn host_name() -> String {
    rustix::system::uname().nodename().to_string_lossy().into_owned()
}

impl Mark {
    pub(super) const FOREIGN_XML: &str = "<foreign/>";

    pub(super) fn xml(was_suspended: bool) -> String {
        format!(r#"<migration source="{}" suspended="{was_suspended}"/>"#, escaped(&host_name()))
    }

    pub(super) fn of(element: Element<'_>) -> Self {
        Self {
            has_arrived: element.attribute("source") != Some(&host_name()),
            was_suspended: element.attribute("suspended") == Some("true"),
            is_foreign: element.name().ends_with("foreign"),
        }
    }
}

/// What this host has of a guest.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Presence {
    Absent,
    /// It runs, or is paused for a reason of its own.
    Owned,
    /// The source's copy, paused for the hand-over.
    Outgoing,
    /// A copy that must never run: the target's incomplete one, or a foreign one that the cluster has paused.
    Incoming,
    /// The target's copy, complete and never resumed.
    Arrived,
}

impl Presence {
    pub(super) fn of(state: State, mark: Option<Mark>) -> Self {
        match (state, mark.map(|mark| mark.has_arrived)) {
            (State::Off, _) => Self::Absent,
            (State::Suspended | State::Paused, _) if mark.is_some_and(|mark| mark.is_foreign) => {
                Self::Incoming
            }
            (State::PausedByMigration, Some(false)) => Self::Outgoing,
            (State::Suspended, Some(true)) => Self::Arrived,
            (State::PausedByMigration | State::Paused, Some(true)) => Self::Incoming,
            _ => Self::Owned,
        }
    }
}
