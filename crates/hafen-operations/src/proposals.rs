//! Changes that somebody has in mind, kept as data.

use hafen_cib::Cib;
use hafen_protocol::client::ChangeRecord;
use hafen_vm::parse_until;
use serde::{Deserialize, Serialize};

use crate::cluster::now;
use crate::hosts::ends_of;
use crate::passing::Aim;
use crate::{Cluster, Failure, Forget, HostMode, Switch, Wish, rewriting};

/// How many changes are made together, at most.
pub const PROPOSALS_MAXIMUM: usize = 200;

/// A change that somebody has in mind.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", tag = "change")]
pub enum Proposal {
    /// A resource goes to a host.
    Move {
        /// The resource.
        resource: String,
        /// The host.
        host: String,
        /// How long it is held there (`2h`, or a date); nothing: it is moved once, and no constraint stays.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        until: Option<String>,
    },
    /// A resource is kept off a host.
    Ban {
        /// The resource.
        resource: String,
        /// The host.
        host: String,
    },
    /// What moves and bans of a resource left is removed.
    Clear {
        /// The resource.
        resource: String,
    },
    /// A resource is to run.
    Start {
        /// The resource.
        resource: String,
    },
    /// A resource is not to run.
    Stop {
        /// The resource.
        resource: String,
    },
    /// A resource is stopped and started again, with what depends on it.
    Restart {
        /// The resource.
        resource: String,
    },
    /// The cluster starts and stops a resource again.
    Manage {
        /// The resource.
        resource: String,
    },
    /// The cluster leaves a resource as it is.
    Unmanage {
        /// The resource.
        resource: String,
    },
    /// The cluster leaves a resource as it is, and does not monitor it.
    Maintain {
        /// The resource.
        resource: String,
    },
    /// The maintenance of a resource is over.
    EndMaintenance {
        /// The resource.
        resource: String,
    },
    /// The failures of a resource are forgotten, and it is looked at afresh.
    CleanUp {
        /// The resource.
        resource: String,
        /// On that host alone.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        host: Option<String>,
    },
    /// A host carries resources, and the cluster manages them.
    Online {
        /// The host.
        host: String,
    },
    /// Nothing runs on a host.
    Standby {
        /// The host.
        host: String,
    },
    /// What runs on a host is left alone.
    Maintenance {
        /// The host.
        host: String,
    },
    /// An object of the configuration is removed, such as a constraint.
    Remove {
        /// Its id.
        id: String,
    },
    /// Statements of the crm language are added, or take the place of objects.
    Configure {
        /// The statements.
        text: String,
        /// The ids of the objects that were edited. Those that the text leaves out are deleted.
        #[serde(default)]
        replaces: Vec<String>,
    },
    /// Old names of agents, parameters and options become those of today.
    Translate,
    /// An earlier change is undone.
    Undo {
        /// The version of the configuration that it led to.
        version: String,
    },
}

impl Proposal {
    /// What it is, in a few words.
    #[must_use]
    pub fn words(&self) -> String {
        match self {
            Self::Move { resource, host, until: None } => format!("Move {resource} to {host}"),
            Self::Move { resource, host, until: Some(until) } => {
                let how_long = if until.contains(['-', ':']) { "until" } else { "for" };
                format!("Move {resource} to {host} and hold it there {how_long} {until}")
            }
            Self::Ban { resource, host } => format!("Keep {resource} off {host}"),
            Self::Maintain { resource } => format!("Maintenance mode for {resource}"),
            Self::EndMaintenance { resource } => format!("End the maintenance of {resource}"),
            Self::Translate => "Translate old names".to_owned(),
            Self::Configure { text, replaces } => rewriting::words(replaces, text),
            Self::Clear { resource } => format!("Remove what moves of {resource} left behind"),
            Self::Start { resource } => format!("Start {resource}"),
            Self::Stop { resource } => format!("Stop {resource}"),
            Self::Restart { resource } => format!("Restart {resource}"),
            Self::Manage { resource } => format!("Manage {resource} again"),
            Self::Unmanage { resource } => format!("Leave {resource} alone"),
            Self::CleanUp { resource, host: None } => format!("Clean up the failures of {resource}"),
            Self::CleanUp { resource, host: Some(host) } => {
                format!("Clean up the failures of {resource} on {host}")
            }
            Self::Online { host } => format!("{host} carries resources again"),
            Self::Standby { host } => format!("Standby for {host}"),
            Self::Maintenance { host } => format!("Maintenance mode for {host}"),
            Self::Remove { id } => format!("Remove {id}"),
            Self::Undo { version } => format!("Undo the change to {version}"),
        }
    }

    /// The same for the crm shell; nothing where it has no word for it.
    #[must_use]
    pub fn command(&self) -> Option<String> {
        Some(match self {
            Self::Move { resource, host, until: None } => format!("resource move {resource} {host} --once"),
            Self::Move { resource, host, until: Some(until) } => {
                format!("resource move {resource} {host} --until {until}")
            }
            Self::Ban { resource, host } => format!("resource ban {resource} {host}"),
            Self::Maintain { resource } => format!("resource maintenance {resource} on"),
            Self::EndMaintenance { resource } => format!("resource maintenance {resource} off"),
            Self::Clear { resource } => format!("resource clear {resource}"),
            Self::Start { resource } => format!("resource start {resource}"),
            Self::Stop { resource } => format!("resource stop {resource}"),
            Self::Restart { resource } => format!("resource restart {resource}"),
            Self::Manage { resource } => format!("resource manage {resource}"),
            Self::Unmanage { resource } => format!("resource unmanage {resource}"),
            Self::CleanUp { resource, host } => {
                format!("resource cleanup {resource} {}", host.as_deref().unwrap_or_default())
                    .trim_end()
                    .into()
            }
            Self::Online { host } => format!("node online {host}"),
            Self::Standby { host } => format!("node standby {host}"),
            Self::Maintenance { host } => format!("node maintenance {host}"),
            Self::Remove { id } => format!("configure delete {id}"),
            Self::Configure { .. } | Self::Translate | Self::Undo { .. } => return None,
        })
    }

    /// The resource or host that it is about.
    #[must_use]
    pub fn subject(&self) -> &str {
        match self {
            Self::Move { resource, .. }
            | Self::Ban { resource, .. }
            | Self::Maintain { resource }
            | Self::EndMaintenance { resource }
            | Self::Clear { resource }
            | Self::Start { resource }
            | Self::Stop { resource }
            | Self::Restart { resource }
            | Self::Manage { resource }
            | Self::Unmanage { resource }
            | Self::CleanUp { resource, .. } => resource,
            Self::Online { host } | Self::Standby { host } | Self::Maintenance { host } => host,
            Self::Remove { id } => id,
            Self::Configure { replaces, .. } => replaces.first().map_or("", String::as_str),
            Self::Translate => "",
            Self::Undo { version } => version,
        }
    }

    /// Does it to a draft. `present` is the configuration that the records lead to. What a move that is made once or a restart aims at is given
    /// back: its constraint has to go then.
    pub(crate) fn put(
        &self,
        draft: &mut Cluster,
        records: &[ChangeRecord],
        present: &Cib,
    ) -> Result<Option<Aim>, Failure> {
        match self {
            Self::Move { resource, host, until } => {
                let until = until.as_deref().map(|text| parse_until(text, now().cast_signed()));
                let until = until.transpose().map_err(|error| Failure::NoTime(error.to_string()))?;
                let wish = Wish { until, keeps: true, ..Wish::default() };
                let is_passing = wish.until.is_none();
                let moving = draft.move_to(resource, host, &wish)?.moving();
                return Ok(moving.filter(|_| is_passing).map(Aim::Arrival));
            }
            Self::Ban { resource, host } => draft.ban(resource, Some(host), &Wish::default()).map(drop),
            Self::Maintain { resource } => draft.switch(&[resource], Switch::Maintain).map(drop),
            Self::EndMaintenance { resource } => draft.switch(&[resource], Switch::EndMaintenance).map(drop),
            Self::Configure { text, replaces } => draft.change(|cib| rewriting::replace(cib, replaces, text)),
            Self::Clear { resource } => draft.clear(resource, None).map(drop),
            Self::Start { resource } => draft.switch(&[resource], Switch::Start).map(drop),
            Self::Stop { resource } => draft.switch(&[resource], Switch::Stop).map(drop),
            Self::Restart { resource } => {
                return draft.halt(resource).map(|halt| Some(Aim::Standstill(halt)));
            }
            Self::Manage { resource } => draft.switch(&[resource], Switch::Manage).map(drop),
            Self::Unmanage { resource } => draft.switch(&[resource], Switch::Unmanage).map(drop),
            Self::CleanUp { resource, host } => {
                draft.forget(Some(resource), &Forget { host: host.clone(), ..Forget::default() }).map(drop)
            }
            Self::Online { host } => {
                let ends = ends_of(&draft.cib(true)?, host);
                ends.into_iter().try_for_each(|end| draft.set_host_mode(&[host], end))
            }
            Self::Standby { host } => draft.set_host_mode(&[host], HostMode::Standby),
            Self::Maintenance { host } => draft.set_host_mode(&[host], HostMode::Maintenance),
            Self::Remove { id } => draft.change(|cib| {
                let found =
                    cib.configuration().and_then(|all| all.descendants().find(|one| one.id() == Some(id)));
                let node =
                    found.map(|found| found.node()).ok_or_else(|| Failure::NoSuchObject(id.clone()))?;
                cib.document_mut().remove(node);
                Ok(())
            }),
            Self::Translate => draft.change(|cib| {
                *cib = hafen_cib::old_names::translate(cib).0;
                Ok(())
            }),
            Self::Undo { version } => draft.undo_of(records, present, Some(version)).map(drop),
        }?;
        Ok(None)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn proposals_are_kept_as_plain_data() {
        let text = r#"{"change":"clean-up","resource":"vm1"}"#;
        let read: Proposal = serde_json::from_str(text).expect("known");
        assert_eq!(read, Proposal::CleanUp { resource: "vm1".into(), host: None });
        assert_eq!(serde_json::to_string(&read).expect("text"), text);
    }
}
