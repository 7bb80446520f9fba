//! Background jobs for work that takes longer than a request, such as writing a disk. They continue when the browser is closed.
//!
//! Changes of VMs and fixes that change hosts do more than edit the configuration, so they are jobs with their own preview, not proposals.

use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, Mutex};

use axum::http::StatusCode;
use serde::Serialize;
use utoipa::ToSchema;

use crate::answers::{ApiError, RefusalCode};
use crate::locked;

/// Limit of concurrent jobs.
const RUNNING_MAXIMUM: usize = 8;
/// Limit of stored jobs. At the limit, a new job evicts the oldest finished one.
const KEPT_MAXIMUM: usize = 64;

/// How far a job is.
#[derive(Debug, Clone, Default, Serialize, ToSchema)]
pub(crate) struct Job {
    number: u64,
    /// None while it runs.
    succeeded: Option<bool>,
    /// Why it has failed, or what went wrong beside its success.
    notes: Vec<String>,
}

/// Jobs by number, each with the name of the user who started it.
#[derive(Default)]
pub(crate) struct Jobs(Arc<Mutex<BTreeMap<u64, (String, Job)>>>);

impl Jobs {
    pub(crate) fn begin(
        &self,
        user: &str,
        work: impl FnOnce() -> Result<Vec<String>, String> + Send + 'static,
    ) -> Result<Job, ApiError> {
        let mut all = locked(&self.0);
        if all.values().filter(|(_, job)| job.succeeded.is_none()).count() >= RUNNING_MAXIMUM {
            let text = format!("{RUNNING_MAXIMUM} changes of VMs are under way: wait for one of them");
            return Err(ApiError::new(StatusCode::SERVICE_UNAVAILABLE, RefusalCode::Busy, text));
        }
        let number = all.last_key_value().map_or(1, |(last, _)| last + 1);
        let ended =
            all.values().map(|(_, job)| job).find(|job| job.succeeded.is_some()).map(|job| job.number);
        ended.filter(|_| all.len() >= KEPT_MAXIMUM).map(|oldest| all.remove(&oldest));
        let job = Job { number, ..Job::default() };
        all.insert(number, (user.to_owned(), job.clone()));
        let all = Arc::clone(&self.0);
        std::thread::spawn(move || {
            let outcome = catch_unwind(AssertUnwindSafe(work))
                .unwrap_or_else(|_| Err("The console has failed".to_owned()));
            if let Some((_, job)) = locked(&all).get_mut(&number) {
                *job = Job {
                    number,
                    succeeded: Some(outcome.is_ok()),
                    notes: outcome.unwrap_or_else(|why| vec![why]),
                };
            }
        });
        Ok(job)
    }

    pub(crate) fn get(&self, user: &str, number: u64) -> Option<Job> {
        locked(&self.0).get(&number).filter(|(owner, _)| owner == user).map(|(_, job)| job.clone())
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;

    use super::*;

    #[test]
    fn jobs_are_bounded_and_only_their_user_sees_them() {
        let jobs = Jobs::default();
        let begin = || {
            let (end, ended) = mpsc::channel::<()>();
            jobs.begin("ops1", move || ended.recv().map(|()| Vec::new()).map_err(|error| error.to_string()))
                .map(|_| end)
        };
        let running: Vec<_> = (0..RUNNING_MAXIMUM).map(|_| begin().expect("there is room")).collect();
        assert_eq!(begin().expect_err("too many").kind, RefusalCode::Busy);
        assert!(
            jobs.get("ops1", 1).is_some_and(|job| job.succeeded.is_none()) && jobs.get("ops2", 1).is_none()
        );
        drop(running);
    }
}
