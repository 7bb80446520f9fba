//! Caches work that every member would repeat. All simulated hosts are in one process, decode the same messages, and apply the
//! same patchsets to the same configurations.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::sync::Arc;

use hafen_cib::PatchError;
use hafen_node::replica::Configuration;
use hafen_protocol::message::Envelope;

/// Limit of cached messages, and of cached configurations.
const KEPT_MAXIMUM: usize = 64;

/// The cached result of applying a patchset.
struct CachedPatch {
    /// The digest of the configuration before the patchset.
    from: String,
    patchset: String,
    to: Arc<Configuration>,
}

thread_local! {
    static MESSAGES: RefCell<VecDeque<(Vec<u8>, Envelope)>> = const { RefCell::new(VecDeque::new()) };
    static STEPS: RefCell<VecDeque<CachedPatch>> = const { RefCell::new(VecDeque::new()) };
}

/// Decodes a message, through the cache. In production each member does this itself.
pub fn decode(body: &[u8]) -> serde_json::Result<Envelope> {
    MESSAGES.with_borrow_mut(|latest| {
        if let Some((_, known)) = latest.iter().find(|(known, _)| known == body) {
            return Ok(known.clone());
        }
        let envelope: Envelope = serde_json::from_slice(body)?;
        keep(latest, (body.to_vec(), envelope.clone()));
        Ok(envelope)
    })
}

/// Applies a patchset, through the cache. In production each member does this itself.
pub fn follow(before: &Configuration, patchset: &str) -> Result<Arc<Configuration>, PatchError> {
    STEPS.with_borrow_mut(|latest| {
        let is_it = |step: &&CachedPatch| step.from == before.digest() && step.patchset == patchset;
        if let Some(step) = latest.iter().find(is_it) {
            return Ok(Arc::clone(&step.to));
        }
        let to = before.follow(patchset)?;
        let (from, patchset) = (before.digest().to_owned(), patchset.to_owned());
        keep(latest, CachedPatch { from, patchset, to: Arc::clone(&to) });
        Ok(to)
    })
}

fn keep<T>(latest: &mut VecDeque<T>, new: T) {
    latest.truncate(KEPT_MAXIMUM - 1);
    latest.push_front(new);
}
