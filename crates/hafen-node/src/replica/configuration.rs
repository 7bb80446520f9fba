//! The configuration of the replicated state.

use std::sync::Arc;

use hafen_cib::{Cib, PatchError, Patchset, Version};
use hafen_protocol::message::StateVersion;

use super::Replica;
use crate::properties::Properties;

/// One state of the configuration, with what is read of it often. It never changes: another state takes its place.
#[derive(Debug)]
pub struct Configuration {
    cib: Cib,
    digest: String,
    properties: Properties,
}

/// Makes the state that a patchset (as XML) leads to.
pub type Follow = fn(&Configuration, &str) -> Result<Arc<Configuration>, PatchError>;

impl PartialEq for Configuration {
    fn eq(&self, other: &Self) -> bool {
        self.digest == other.digest
    }
}

impl Configuration {
    /// What it says of the cluster.
    pub(super) fn properties(&self) -> &Properties {
        &self.properties
    }

    /// The configuration itself.
    pub fn cib(&self) -> &Cib {
        &self.cib
    }

    /// A state.
    pub(super) fn of(mut cib: Cib) -> Arc<Configuration> {
        let digest = cib.refresh_digest();
        Arc::new(Configuration { properties: Properties::of(&cib), digest, cib })
    }

    /// Its digest.
    pub fn digest(&self) -> &str {
        &self.digest
    }

    /// The state that a patchset (as XML) leads to.
    ///
    /// # Errors
    /// Why it does not apply.
    pub fn follow(&self, patchset: &str) -> Result<Arc<Configuration>, PatchError> {
        let patchset = Patchset::from_xml(patchset)?;
        let mut next = self.cib.clone();
        patchset.apply(&mut next)?;
        Ok(Configuration::of(next))
    }
}

impl Replica {
    /// The present state of the configuration.
    pub(crate) fn configuration(&self) -> &Arc<Configuration> {
        &self.configuration
    }

    /// The configuration; its status section is empty.
    pub fn cib(&self) -> &Cib {
        &self.configuration.cib
    }

    /// Makes states of the configuration in another way, which must come to the same.
    pub(crate) fn follow_with(&mut self, follow: Follow) {
        self.follow = follow;
    }

    /// The configuration's digest.
    pub fn digest(&self) -> &str {
        &self.configuration.digest
    }

    /// What the configuration says of the cluster.
    pub(crate) fn properties(&self) -> &Properties {
        &self.configuration.properties
    }

    /// Where this state stands in a merge.
    pub fn version(&self) -> StateVersion {
        let Version { admin_epoch, epoch, num_updates } = self.cib().version();
        StateVersion { admin_epoch, lineage: self.lineage, epoch, num_updates }
    }
}
