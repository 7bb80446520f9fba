//! Limits the requests that wait for a backup repository. A target that hangs would otherwise take all threads for blocking work.

use std::sync::Arc;
use std::time::Duration;

use axum::http::StatusCode;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::answers::{ApiError, RefusalCode};
use crate::shares::Shares;

/// Limit of such requests. It leaves half of one user's threads to other requests.
const REQUESTS_MAXIMUM: usize = 3;
/// Limit for one target, which leaves a slot to the others.
const REQUESTS_OF_TARGET_MAXIMUM: usize = 2;
const SLOT_WAIT: Duration = Duration::from_secs(15);

pub(crate) struct Repositories {
    all: Arc<Semaphore>,
    of_target: Shares,
}

/// The permission to use a repository. Move it into the blocking work, which can outlast its request.
pub(crate) struct Slot {
    _permits: [OwnedSemaphorePermit; 2],
}

impl Default for Repositories {
    fn default() -> Self {
        Self {
            all: Arc::new(Semaphore::new(REQUESTS_MAXIMUM)),
            of_target: Shares::of(REQUESTS_OF_TARGET_MAXIMUM),
        }
    }
}

impl Repositories {
    /// Waits for a slot, without holding a thread.
    pub(crate) async fn slot(&self, target: &str) -> Result<Slot, ApiError> {
        let permits = async {
            let own = self.of_target.of_name(target).acquire_owned().await.ok()?;
            Some(Slot { _permits: [own, Arc::clone(&self.all).acquire_owned().await.ok()?] })
        };
        tokio::time::timeout(SLOT_WAIT, permits).await.ok().flatten().ok_or_else(|| {
            let text =
                "Earlier requests still wait for a backup target. Check that it answers, and try again";
            ApiError::new(StatusCode::SERVICE_UNAVAILABLE, RefusalCode::Busy, text)
        })
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    #[test]
    fn a_target_that_hangs_leaves_a_slot_to_the_others() {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build().expect("a runtime");
        runtime.block_on(async {
            let repositories = Repositories::default();
            let take = |target: &'static str| repositories.slot(target).now_or_never().and_then(Result::ok);
            let hanging = Vec::from_iter((0..10).filter_map(|_| take("nas")));
            assert_eq!(hanging.len(), REQUESTS_OF_TARGET_MAXIMUM);
            let other = take("cloud");
            assert!(other.is_some() && take("tape").is_none() && take("nas").is_none());
            drop(hanging);
            assert!(take("nas").is_some());
        });
    }
}
