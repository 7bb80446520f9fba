//! Looks up resources by the names that users give.

use hafen_cib::Cib;
use hafen_scheduler::{ResourceStatus, resource_statuses};

use crate::Failure;

/// The result of looking up a resource, together with all other resources.
#[derive(Debug, Clone)]
pub struct ResourceLookup {
    /// All resources, parents before their children.
    pub all: Vec<ResourceStatus>,
    /// The index of the named resource in `all`. `None` if it does not exist.
    pub at: Option<usize>,
    /// The name as the user gave it.
    pub name: String,
}

impl ResourceLookup {
    /// Finds a resource by its id, or by the name that a clone's instances share. That name counts if the instances are
    /// anonymous, or if `is_configuration` is set. `now` is in seconds since the Unix epoch.
    #[must_use]
    pub fn find(cib: &Cib, now: u64, name: &str, is_configuration: bool) -> Self {
        Self::among(resource_statuses(cib, now), name, is_configuration)
    }

    /// Like [`Self::find`], for resources that are already known.
    #[must_use]
    pub fn among(all: Vec<ResourceStatus>, name: &str, is_configuration: bool) -> Self {
        let by_name = |found: &ResourceStatus| found.name == name && (is_configuration || !found.is_unique);
        let at = all.iter().position(|found| found.id == name).or_else(|| all.iter().position(by_name));
        Self { all, at, name: name.to_owned() }
    }

    /// Returns the named resource, or an error if it does not exist.
    pub fn resource(&self) -> Result<&ResourceStatus, Failure> {
        let found = self.at.and_then(|at| self.all.get(at));
        found.ok_or_else(|| Failure::NoSuchResource(self.name.clone()))
    }

    /// Returns the clone that is or contains the resource.
    #[must_use]
    pub fn within_clone(&self) -> Option<&ResourceStatus> {
        let mut at = self.at;
        while let Some(resource) = at.and_then(|at| self.all.get(at)) {
            if resource.is_clone {
                return Some(resource);
            }
            at = resource.parent;
        }
        None
    }

    /// Returns the hosts on which the resource, or the named instances of its clone, are active, each with whether it is promoted
    /// there.
    #[must_use]
    pub fn active(&self) -> Vec<(&str, bool)> {
        let Some(resource) = self.at.and_then(|at| self.all.get(at)) else { return Vec::new() };
        let is_one = resource.id == self.name && !resource.is_clone;
        let parts: Vec<&ResourceStatus> = if is_one {
            vec![resource]
        } else {
            let named = |part: &&ResourceStatus| part.name == self.name && !part.is_clone;
            let children = resource.children.iter().filter_map(|&child| self.all.get(child));
            let mut parts: Vec<&ResourceStatus> =
                if resource.is_clone { children.collect() } else { self.all.iter().filter(named).collect() };
            parts.reverse();
            parts
        };
        parts.iter().flat_map(|part| part.hosts.iter().map(|host| (host.as_str(), part.promoted))).collect()
    }

    /// Returns the default host for a ban: the only one on which the resource runs, or the only one on which it is promoted.
    pub fn only_host(&self) -> Result<&str, Failure> {
        let active = self.active();
        if let [(host, _)] = active.as_slice() {
            return Ok(host);
        }
        let mut promoted = active.iter().filter(|(_, promoted)| *promoted);
        match (promoted.next(), promoted.next()) {
            (Some((host, _)), None) => Ok(host),
            _ => Err(Failure::WhichHost { resource: self.name.clone(), places: active.len() }),
        }
    }

    /// Returns the primitives of the whole group or clone that contains the resource. With `alone`, only those of the resource
    /// itself.
    #[must_use]
    pub fn primitives(&self, alone: bool) -> Vec<&ResourceStatus> {
        let mut top = self.at;
        while let Some(parent) = top.and_then(|at| self.all.get(at)).and_then(|resource| resource.parent) {
            if alone {
                break;
            }
            top = Some(parent);
        }
        let mut parts = Vec::new();
        let mut left: Vec<usize> = top.into_iter().collect();
        while let Some(resource) = left.pop().and_then(|at| self.all.get(at)) {
            if resource.is_primitive {
                parts.push(resource);
            }
            left.extend(resource.children.iter().rev());
        }
        parts
    }
}
