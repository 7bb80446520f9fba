//! Commits a draft without overwriting concurrent changes.

use hafen_cib::Cib;
use hafen_cib::merge::{Conflict, merge};

use crate::{Cluster, Failure};

/// Applies the changes from `base` to `ours` to `theirs`, comments included.
///
/// # Errors
/// The objects that both sides changed differently. `theirs` is then unchanged.
pub fn merged(base: &Cib, ours: &Cib, theirs: &mut Cib) -> Result<(), Vec<Conflict>> {
    merge(base, ours, theirs)?;
    hafen_crm_language::merge_comments(base, ours, theirs);
    Ok(())
}

impl Cluster {
    /// Applies the changes from `base` to `work` to the cluster, all or none. Asks for no confirmation, since they were already
    /// previewed.
    pub fn commit(&mut self, base: &Cib, work: &Cib) -> Result<(), Failure> {
        self.change_unasked(|cib| merged(base, work, cib).map_err(Failure::Conflicts))
    }
}
