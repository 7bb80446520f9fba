//! The configuration of the replicated state.

use std::sync::Arc;

use hafen_cib::{Cib, PatchError, Patchset, Version};
use hafen_protocol::message::StateVersion;

use super::Replica;
use crate::properties::Properties;

/// An immutable version of the configuration, with its digest and properties cached.
#[derive(Debug)]
pub struct Configuration {
    cib: Cib,
    digest: String,
    properties: Properties,
}

/// A function that applies a patchset (as XML), and returns the new version.
pub type Follow = fn(&Configuration, &str) -> Result<Arc<Configuration>, PatchError>;

impl PartialEq for Configuration {
    fn eq(&self, other: &Self) -> bool {
        self.digest == other.digest
    }
}

impl Configuration {
    pub(super) fn properties(&self) -> &Properties {
        &self.properties
    }

    pub fn cib(&self) -> &Cib {
        &self.cib
    }

    pub(super) fn of(mut cib: Cib) -> Arc<Configuration> {
        let digest = cib.refresh_digest();
        Arc::new(Configuration { properties: Properties::of(&cib), digest, cib })
    }

    pub fn digest(&self) -> &str {
        &self.digest
    }

    /// Applies a patchset (as XML), and returns the new version.
    ///
    /// # Errors
    /// Fails if the patchset cannot be parsed, or does not apply.
    pub fn follow(&self, patchset: &str) -> Result<Arc<Configuration>, PatchError> {
        let patchset = Patchset::from_xml(patchset)?;
        let mut next = self.cib.clone();
        patchset.apply(&mut next)?;
        Ok(Configuration::of(next))
    }
}

impl Replica {
    pub(crate) fn configuration(&self) -> &Arc<Configuration> {
        &self.configuration
    }

    /// Returns the configuration. Its status section is empty.
    pub fn cib(&self) -> &Cib {
        &self.configuration.cib
    }

    /// Replaces the function that applies patchsets. It must have the same results as [`Configuration::follow`].
    #[cfg(feature = "test-doubles")]
    pub(crate) fn follow_with(&mut self, follow: Follow) {
        self.follow = follow;
    }

    /// The configuration's digest.
    pub fn digest(&self) -> &str {
        &self.configuration.digest
    }

    pub(crate) fn properties(&self) -> &Properties {
        &self.configuration.properties
    }

    /// Returns the version by which this state is ranked in a merge.
    pub fn version(&self) -> StateVersion {
        let Version { admin_epoch, epoch, num_updates } = self.cib().version();
        StateVersion { admin_epoch, lineage: self.lineage, epoch, num_updates }
    }
}
