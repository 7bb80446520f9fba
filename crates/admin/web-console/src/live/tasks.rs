//! The tasks of the live stream. The server lists them once for each user, however many pages are open, and sends only those that
//! have changed.

use std::collections::BTreeMap;
use std::time::Duration;

use axum::body::Bytes;
use hafen_operations::tasks::{Task, TaskId};
use serde_json::{Value, json};

use super::frame;
use crate::api::v2::tasks::TaskView;

/// Limit of ended tasks that pages get. They get all open ones.
const ENDED_MAXIMUM: usize = 100;
/// The shortest and the longest pause between two listings.
const PAUSES: [Duration; 2] = [Duration::from_millis(250), Duration::from_secs(10)];
/// The pause after a listing is this multiple of its duration: while a task is open, and while none is.
const REST_FACTORS: [u32; 2] = [4, 40];

/// The tasks that a user's pages have, newest first.
#[derive(Default)]
pub(super) struct SentTasks {
    all: Vec<(TaskId, Value)>,
}

impl SentTasks {
    /// Stores a listing, which is oldest first. Returns the event for the pages, if anything has changed.
    pub(super) fn update(&mut self, listed: Vec<Task>) -> Option<Bytes> {
        let mut ended = 0;
        let shown = listed.into_iter().rev().filter(|task| {
            ended += usize::from(task.state.is_ended());
            !task.state.is_ended() || ended <= ENDED_MAXIMUM
        });
        let all: Vec<(TaskId, Value)> =
            shown.map(|task| (task.id, json!(TaskView::from(Task { log: Vec::new(), ..task })))).collect();
        if all == self.all {
            return None;
        }
        let before: BTreeMap<TaskId, Value> = std::mem::replace(&mut self.all, all).into_iter().collect();
        Some(self.event(|id, task| before.get(&id) != Some(task)))
    }

    /// Returns the event for a page that connects.
    pub(super) fn whole(&self) -> Option<Bytes> {
        (!self.all.is_empty()).then(|| self.event(|_, _| true))
    }

    fn event(&self, has_changed: impl Fn(TaskId, &Value) -> bool) -> Bytes {
        let ids: Vec<TaskId> = self.all.iter().map(|(id, _)| *id).collect();
        let changed = self.all.iter().filter(|(id, task)| has_changed(*id, task));
        let changed: Vec<&Value> = changed.map(|(_, task)| task).collect();
        frame("tasks", None, &json!({ "ids": ids, "changed": changed }))
    }
}

/// Returns the pause after a listing, so that a large table of tasks does not keep the daemon busy. `None` is a failed listing.
pub(super) fn pause_after(listed: Option<&[Task]>, took: Duration) -> Duration {
    let Some(listed) = listed else { return PAUSES[1] };
    let is_idle = listed.iter().all(|task| task.state.is_ended());
    (took * REST_FACTORS[usize::from(is_idle)]).clamp(PAUSES[0], PAUSES[1])
}

#[cfg(test)]
mod tests {
    use hafen_operations::tasks::TaskState;

    use super::*;

    fn task(id: u32, state: TaskState) -> Task {
        Task { id: TaskId(id), state, ..Task::default() }
    }

    fn data(event: Option<Bytes>) -> Value {
        let text = String::from_utf8(event.expect("an event").to_vec()).expect("text");
        serde_json::from_str(text.strip_prefix("event: tasks\ndata: ").expect("the kind")).expect("JSON")
    }

    #[test]
    fn pages_get_only_the_tasks_that_have_changed() {
        let mut sent = SentTasks::default();
        assert!(sent.update(Vec::new()).is_none() && sent.whole().is_none());
        let listing = |state| vec![task(1, TaskState::Succeeded), task(2, state)];
        let first = data(sent.update(listing(TaskState::Running)));
        assert_eq!(first["ids"], json!(["00000002", "00000001"]));
        assert_eq!(first, data(sent.whole()));
        assert!(sent.update(listing(TaskState::Running)).is_none());
        let changed = data(sent.update(listing(TaskState::Failed)))["changed"].take();
        assert!(changed[0]["state"] == "failed" && changed[1].is_null(), "{changed}");
    }

    #[test]
    fn an_open_task_outlasts_the_limit_of_ended_ones() {
        let mut listing = vec![task(0, TaskState::Halted)];
        listing.extend((1..=300).map(|id| task(id, TaskState::Succeeded)));
        let ids = data(SentTasks::default().update(listing))["ids"].take();
        assert_eq!(ids.as_array().map(Vec::len), Some(ENDED_MAXIMUM + 1));
        assert_eq!((&ids[0], &ids[ENDED_MAXIMUM]), (&json!("0000012c"), &json!("00000000")));
    }

    #[test]
    fn a_slow_listing_is_repeated_less_often() {
        let (open, took) = ([task(1, TaskState::Running)], Duration::from_millis(100));
        assert_eq!(pause_after(Some(&open), Duration::ZERO), PAUSES[0]);
        assert_eq!(pause_after(Some(&open), took), took * 4);
        assert_eq!(pause_after(Some(&[]), took), took * 40);
        assert_eq!(pause_after(None, took), PAUSES[1]);
    }
}
