//! A cache of this host's agents and their metadata. It is filled in the background, so that a slow agent does not block typing.

use std::collections::BTreeMap;
use std::sync::{Arc, Condvar, Mutex, PoisonError};
use std::time::Duration;

use hafen_agent_runner::{AgentClass, AgentName, AgentPaths, Agents};
use hafen_cib::metadata::AgentMetadata;

use crate::agents::block_on;

/// Longest time that a completion waits for an agent.
const WAIT: Duration = Duration::from_secs(2);
/// Limit of concurrent metadata requests.
const ASKED_AT_ONCE_MAXIMUM: usize = 4;
const CLASSES: [AgentClass; 5] =
    [AgentClass::Ocf, AgentClass::Stonith, AgentClass::Systemd, AgentClass::Service, AgentClass::Lsb];

/// The state of a metadata request. `Known(None)` means that it failed.
enum MetadataRequest {
    Pending,
    Known(Option<Arc<AgentMetadata>>),
}

#[derive(Default)]
struct Known {
    agents: Option<Vec<AgentName>>,
    requests: BTreeMap<String, MetadataRequest>,
}

#[derive(Default)]
struct Shared {
    known: Mutex<Known>,
    learned: Condvar,
}

/// The catalogue of the installed agents.
#[derive(Clone)]
pub struct Installed(Arc<Shared>);

impl Installed {
    /// Starts to list the agents in the background.
    pub fn scan() -> Self {
        let shared = Arc::new(Shared::default());
        let of_thread = Arc::clone(&shared);
        std::thread::spawn(move || {
            let paths = AgentPaths::default();
            let agents = CLASSES.iter().flat_map(|class| paths.list(*class).unwrap_or_default()).collect();
            of_thread.learn(|known| known.agents = Some(agents));
        });
        Self(shared)
    }

    /// Returns the agents, or an empty list if they are not known within `WAIT`.
    fn names(&self) -> Vec<AgentName> {
        self.0.wait(|known| known.agents.clone()).unwrap_or_default()
    }

    /// Requests an agent's metadata in the background, unless the name is invalid, it was requested before, or too many requests
    /// run.
    pub fn ask(&self, agent: &str) {
        let mut known = self.0.known.lock().unwrap_or_else(PoisonError::into_inner);
        let asked =
            known.requests.values().filter(|request| matches!(request, MetadataRequest::Pending)).count();
        if known.requests.contains_key(agent) || asked >= ASKED_AT_ONCE_MAXIMUM {
            return;
        }
        let Ok(name) = agent.parse::<AgentName>() else { return };
        known.requests.insert(agent.to_owned(), MetadataRequest::Pending);
        drop(known);
        let (shared, agent) = (Arc::clone(&self.0), agent.to_owned());
        std::thread::spawn(move || {
            let metadata = block_on(Agents::default().describe(&name)).ok().and_then(Result::ok);
            shared.learn(|known| {
                _ = known.requests.insert(agent, MetadataRequest::Known(metadata.map(Arc::new)))
            });
        });
    }
}

impl Shared {
    fn learn(&self, learn: impl FnOnce(&mut Known)) {
        learn(&mut self.known.lock().unwrap_or_else(PoisonError::into_inner));
        self.learned.notify_all();
    }

    /// Waits up to `WAIT` for `get` to return a value.
    fn wait<T>(&self, mut get: impl FnMut(&Known) -> Option<T>) -> Option<T> {
        let known = self.known.lock().unwrap_or_else(PoisonError::into_inner);
        let waited = self.learned.wait_timeout_while(known, WAIT, |known| get(known).is_none());
        get(&waited.unwrap_or_else(PoisonError::into_inner).0)
    }
}

impl hafen_crm_language::Catalogue for Installed {
    fn agents(&self) -> Vec<(String, String)> {
        let names = self.names();
        let known = self.0.known.lock().unwrap_or_else(PoisonError::into_inner);
        let about = |name: &str| match known.requests.get(name) {
            Some(MetadataRequest::Known(Some(metadata))) => metadata.short_description.clone(),
            _ => String::new(),
        };
        names.iter().map(ToString::to_string).map(|name| (name.clone(), about(&name))).collect()
    }

    fn metadata(&self, agent: &str) -> Option<Arc<AgentMetadata>> {
        self.ask(agent);
        let known_metadata = self.0.wait(|known| match known.requests.get(agent) {
            Some(MetadataRequest::Known(metadata)) => Some(metadata.clone()),
            Some(MetadataRequest::Pending) => None,
            // Not requested: too many requests were running, or the name is invalid.
            None => Some(None),
        });
        known_metadata.flatten()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use hafen_crm_language::Catalogue;

    #[test]
    fn a_missing_agent_has_no_metadata() {
        let installed = Installed::scan();
        assert!(installed.metadata("ocf:nobody:has-this").is_none());
        assert!(installed.metadata("no agent's name").is_none());
    }
}
