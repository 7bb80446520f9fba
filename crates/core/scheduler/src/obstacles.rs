//! Obstacles to the live migration of a running VM that are not in its configuration, such as a snapshot or a target that lacks
//! CPU features.
//!
//! The cluster's checks publish these in an attribute of the VM's host. They restrict only moves of the running VM. A start after
//! a failure is not affected.

use crate::model::{Cluster, NodeIndex, ResourceId};

/// Node attribute with one line `RESOURCE HOST,HOST REASON` per obstacle, and `-` for no hosts.
pub const MIGRATION_OBSTACLES: &str = "#migration-obstacles";

/// An obstacle to the live migration of a VM.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MigrationObstacle {
    /// The VM's resource.
    pub resource: String,
    /// The hosts that the VM can reach only by a shutdown and a start. Empty for a temporary obstacle, which is only reported.
    pub hosts: Vec<String>,
    /// A sentence without a full stop.
    pub reason: String,
}

impl MigrationObstacle {
    /// The obstacles in the attribute's value.
    pub fn parse(value: &str) -> impl Iterator<Item = Self> {
        value.lines().filter_map(|line| {
            let (resource, rest) = line.split_once(' ')?;
            let (hosts, reason) = rest.split_once(' ')?;
            let hosts = hosts.split(',').filter(|host| *host != "-").map(str::to_owned).collect();
            Some(Self { resource: resource.to_owned(), hosts, reason: reason.to_owned() })
        })
    }

    /// The obstacle as a line of the attribute.
    #[must_use]
    pub fn line(&self) -> String {
        let hosts = if self.hosts.is_empty() { "-".to_owned() } else { self.hosts.join(",") };
        format!("{} {hosts} {}", self.resource, self.reason.replace(char::is_control, " "))
    }
}

impl Cluster<'_> {
    /// Returns the obstacles that its host has published for a healthy, running resource.
    pub(crate) fn migration_obstacles(&self, resource: ResourceId) -> Vec<MigrationObstacle> {
        let known = self.rsc(resource);
        let [host] = known.running_on[..] else { return Vec::new() };
        // A migration that has begun is completed.
        if !known.allow_migrate || known.failed || known.migration_target.is_some() || self.node(host).unclean
        {
            return Vec::new();
        }
        let lines =
            self.node(host).attributes.get(MIGRATION_OBSTACLES).into_iter().flat_map(|value| value.lines());
        let own = lines.filter(|line| line.split(' ').next() == known.element.id());
        own.flat_map(MigrationObstacle::parse).collect()
    }

    /// Whether one of these obstacles rules out a live migration to a host.
    pub(crate) fn is_obstructed(&self, obstacles: &[MigrationObstacle], target: NodeIndex) -> bool {
        obstacles.iter().any(|obstacle| obstacle.hosts.contains(&self.node(target).uname))
    }

    /// A warning for each planned move that an obstacle affects.
    pub fn obstacle_warnings(&self) -> Vec<String> {
        let mut warnings = Vec::new();
        for resource in self.resource_ids() {
            let known = self.rsc(resource);
            let Some(target) = known.placing.assigned_to.filter(|target| !known.running_on.contains(target))
            else {
                continue;
            };
            let (obstacles, to) = (self.migration_obstacles(resource), &self.node(target).uname);
            let lasting = obstacles.iter().find(|one| one.hosts.contains(to));
            warnings.extend(match (lasting, obstacles.iter().find(|one| one.hosts.is_empty())) {
                (Some(MigrationObstacle { resource, reason, .. }), _) => {
                    Some(format!("{resource} moves to {to} by shutdown and start, because {reason}"))
                }
                (None, Some(MigrationObstacle { resource, reason, .. })) => {
                    Some(format!("{resource} cannot migrate now and stays where it is, because {reason}"))
                }
                (None, None) => None,
            });
        }
        warnings
    }
}
