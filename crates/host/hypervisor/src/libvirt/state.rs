//! Maps libvirt's domain states to their meaning for the cluster.
//!
//! libvirt reports the same state for a VM that a user has paused and for a copy that a migration has delivered. So the agent
//! puts a [`MigrationMark`] into the domain before it migrates, and derives the [`Presence`] from both. Without the mark, a copy that
//! arrived could count as the running VM while the source still owns it.

use hafen_cib::Element;

use hafen_cib::xml::escaped_value;

/// A domain's state with its reason.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DomainState {
    Off,
    Running,
    /// Paused by a user, or at the end of a migration to this host.
    Suspended,
    PausedByMigration,
    /// Paused briefly, as for a start, a snapshot or a shutdown.
    Paused,
    /// Paused by QEMU, which keeps the failed request and retries it when the VM is resumed.
    PausedByIoError,
    Broken(&'static str),
}

impl DomainState {
    /// Converts the codes of `virDomainState` and `virDomainPausedReason`.
    pub fn of((state, reason): (u32, u32)) -> Self {
        match (state, reason) {
            (5, _) => Self::Off,
            (6, _) | (3, 10) => Self::Broken("it has crashed"),
            (3, 5) => Self::PausedByIoError,
            (3, 6) => Self::Broken("it is paused by its watchdog"),
            (3, 1) => Self::Suspended,
            // Reason 14: libvirt could not resume the VM after the migration.
            (3, 2 | 14) => Self::PausedByMigration,
            (3, _) => Self::Paused,
            _ => Self::Running,
        }
    }

    /// Reads the state from libvirtd's status file. The domain's process must exist.
    pub(crate) fn recorded(status: Element<'_>) -> Self {
        match (status.attribute("state"), status.attribute("reason")) {
            (Some("paused"), Some("user")) => Self::Suspended,
            (Some("paused"), Some("migration")) => Self::PausedByMigration,
            (Some("paused" | "shutoff"), _) => Self::Paused,
            _ => Self::Running,
        }
    }
}

/// An element in the metadata of a domain that the cluster migrates. It travels with the domain, and distinguishes a copy that
/// has arrived from a VM that a user has paused.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MigrationMark {
    /// This host is not the source.
    pub has_arrived: bool,
    /// A user had paused the VM before the migration, so it stays paused.
    pub was_suspended: bool,
    /// Not a migration: the cluster paused this copy, because it was started outside the cluster while the VM ran on another
    /// host.
    pub is_foreign: bool,
}

fn host_name() -> String {
    rustix::system::uname().nodename().to_string_lossy().into_owned()
}

impl MigrationMark {
    pub(crate) const FOREIGN_XML: &str = "<foreign/>";

    pub fn xml(was_suspended: bool) -> String {
        format!(r#"<migration source="{}" suspended="{was_suspended}"/>"#, escaped_value(&host_name()))
    }

    pub fn of(element: Element<'_>) -> Self {
        Self {
            has_arrived: element.attribute("source") != Some(&host_name()),
            was_suspended: element.attribute("suspended") == Some("true"),
            is_foreign: element.name().ends_with("foreign"),
        }
    }
}

/// The kind of copy of a VM that this host has.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Presence {
    Absent,
    /// The VM runs here, or is paused for a reason other than the hand-over.
    Owned,
    /// The source's copy, paused for the hand-over.
    Outgoing,
    /// A copy that must never run: the target's incomplete one, or a foreign one that the cluster has paused.
    Incoming,
    /// The target's copy, complete and never resumed.
    Arrived,
}

impl Presence {
    pub fn of(state: DomainState, mark: Option<MigrationMark>) -> Self {
        match (state, mark.map(|mark| mark.has_arrived)) {
            (DomainState::Off, _) => Self::Absent,
            (DomainState::Suspended | DomainState::Paused, _) if mark.is_some_and(|mark| mark.is_foreign) => {
                Self::Incoming
            }
            (DomainState::PausedByMigration, Some(false)) => Self::Outgoing,
            (DomainState::Suspended, Some(true)) => Self::Arrived,
            (DomainState::PausedByMigration | DomainState::Paused, Some(true)) => Self::Incoming,
            _ => Self::Owned,
        }
    }
}
