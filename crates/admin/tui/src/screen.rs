//! The state of the screen: the last snapshot of the cluster, and the view settings.

use std::cell::Cell;
use std::collections::{BTreeMap, VecDeque};

use hafen_api::Event;
use hafen_operations::{ClusterSnapshot, Condition, OfferedAction, Problem, problems};
use jiff::Timestamp;
use jiff::tz::{Offset, TimeZone};

use crate::rows::{self, Row, Rows};

/// Limit of the events kept.
pub(crate) const EVENTS_MAXIMUM: usize = 500;

/// The view settings.
#[derive(Clone, Debug, Default)]
pub struct ViewSettings {
    /// Group resources by node.
    pub by_node: bool,
    /// Also show resources that are stopped on purpose.
    pub with_idle: bool,
    /// Show only resources with this text in their ID, agent, state, hosts or marks.
    pub filter: String,
    /// Start in the fencing history pane.
    pub begins_with_fencings: bool,
    /// Offset of the local time from UTC, in seconds.
    pub offset_seconds: i32,
    /// Whether a row is collapsed, by row key, for the rows that the user has toggled.
    pub folds: BTreeMap<String, bool>,
}

/// A request from the screen to the cluster or to its shell.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ScreenRequest {
    Quit,
    /// Take a new snapshot now.
    Look,
    /// Explain why a resource runs where it does.
    Explain {
        resource: String,
    },
    /// Preview the effects of an [`ScreenRequest::OfferedAction`].
    Preview(OfferedAction),
    /// Perform the action.
    Act(OfferedAction),
}

/// The reply to an [`ScreenRequest`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ScreenReply {
    /// Reply to [`ScreenRequest::Explain`].
    Explained { resource: String, text: Result<String, String> },
    /// Reply to [`ScreenRequest::Preview`].
    Previewed {
        act: OfferedAction,
        /// The effects of the action, or the reason why it is not possible.
        lines: Result<Vec<String>, String>,
    },
    /// Reply to [`ScreenRequest::OfferedAction`].
    Acted {
        act: OfferedAction,
        /// A message for the user, or the reason for the refusal.
        output: Result<String, String>,
    },
}

/// The list that is shown below the summary.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Pane {
    #[default]
    Resources,
    Problems,
    Fencings,
    Events,
}

impl Pane {
    pub(crate) fn next(self) -> Self {
        match self {
            Pane::Resources => Pane::Problems,
            Pane::Problems => Pane::Fencings,
            Pane::Fencings => Pane::Events,
            Pane::Events => Pane::Resources,
        }
    }
}

/// The input mode, which decides what keys do.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) enum Mode {
    #[default]
    Look,
    /// The user is typing a filter. `before` is the previous one.
    Filter { before: String },
    /// The help is shown.
    Help,
    /// A full-screen text is shown.
    Text { title: String, lines: Vec<String> },
    /// The screen is waiting for a reply.
    Wait { what: String },
    /// The user is selecting the target host of a move.
    Hosts { resource: String, hosts: Vec<String>, at: usize },
    /// The user is asked to confirm an action.
    Confirm { act: OfferedAction, lines: Vec<String> },
}

/// The state of the terminal UI.
#[derive(Debug, Default)]
pub struct Screen {
    pub(crate) view: ViewSettings,
    pub(crate) snapshot: Option<ClusterSnapshot>,
    /// The connection error, while no daemon answers.
    pub(crate) lost: Option<String>,
    /// Newest first.
    pub(crate) events: VecDeque<Event>,
    pub(crate) rows: Rows,
    pub(crate) problems: Vec<Problem>,
    pub(crate) pane: Pane,
    pub(crate) mode: Mode,
    /// The index of the selected row. `chosen` is its key.
    pub(crate) at: usize,
    pub(crate) chosen: String,
    /// The selected entry in the other panes.
    pub(crate) entry: usize,
    /// The first row, entry or line of the last frame. `page` is how many fitted.
    pub(crate) top: Cell<usize>,
    pub(crate) page: Cell<usize>,
    /// Total number of rows and entries formatted so far.
    pub(crate) worded: Cell<usize>,
    /// The result of the last action.
    pub(crate) notice: Option<(Condition, String)>,
}

impl Screen {
    #[must_use]
    pub fn new(view: ViewSettings) -> Self {
        let pane = if view.begins_with_fencings { Pane::Fencings } else { Pane::Resources };
        Self { view, pane, ..Self::default() }
    }

    /// Takes a new snapshot of the cluster into use.
    pub fn show(&mut self, snapshot: ClusterSnapshot) {
        self.lost = None;
        self.problems = problems(&snapshot, &|at| self.moment(at));
        self.snapshot = Some(snapshot);
        self.arrange();
    }

    /// Records that no daemon answers. The last snapshot stays visible.
    pub fn lose(&mut self, why: impl Into<String>) {
        self.lost = Some(why.into());
    }

    /// Clears the events, because their stream restarts from the beginning.
    pub fn forget_events(&mut self) {
        self.events.clear();
    }

    /// Adds an event.
    pub fn happened(&mut self, event: Event) {
        self.events.push_front(event);
        self.events.truncate(EVENTS_MAXIMUM);
        // If the user has selected an older event, keep it selected.
        if self.pane == Pane::Events && self.entry > 0 {
            self.entry = (self.entry + 1).min(self.events.len().saturating_sub(1));
        }
    }

    /// Handles the reply to a request. An explanation or preview is dropped if the screen is not waiting for a reply.
    pub fn answer(&mut self, answer: ScreenReply) {
        let waits = matches!(self.mode, Mode::Wait { .. });
        match answer {
            ScreenReply::Explained { resource, text } if waits => self.read(
                format!("Why {resource} runs where it does"),
                &text.unwrap_or_else(|why| format!("No explanation is available: {why}")),
            ),
            ScreenReply::Previewed { act, lines: Ok(lines) } if waits => {
                self.top.set(0);
                self.mode = Mode::Confirm { act, lines };
            }
            ScreenReply::Previewed { act, lines: Err(why) } if waits => {
                self.read(format!("{}: not possible", act.words()), &why);
            }
            ScreenReply::Acted { act, output: Ok(output) } => {
                let output = output.lines().map(str::trim).filter(|line| !line.is_empty());
                let output: Vec<&str> = output.collect();
                self.notice = Some((Condition::Good, format!("DONE: {}. {}", act.words(), output.join(" "))));
                self.leave();
            }
            ScreenReply::Acted { act, output: Err(why) } => {
                self.read(format!("{}: failed", act.words()), &why);
            }
            ScreenReply::Explained { .. } | ScreenReply::Previewed { .. } => {}
        }
    }

    pub(crate) fn read(&mut self, title: String, text: &str) {
        self.top.set(0);
        self.mode = Mode::Text { title, lines: text.lines().map(str::to_owned).collect() };
    }

    /// Returns to the main view.
    pub(crate) fn leave(&mut self) {
        self.mode = Mode::Look;
        self.top.set(0);
    }

    /// Rebuilds the rows, and keeps the selection.
    pub(crate) fn arrange(&mut self) {
        let Some(snapshot) = &self.snapshot else { return };
        self.rows = rows::rows(snapshot, &self.view);
        let same = self.rows.rows.iter().position(|row| row.key(snapshot) == self.chosen);
        self.at = same.unwrap_or(self.at).min(self.rows.rows.len().saturating_sub(1));
        self.choose(self.at);
    }

    /// Selects a row.
    pub(crate) fn choose(&mut self, at: usize) {
        self.at = at.min(self.rows.rows.len().saturating_sub(1));
        let key = self.row().zip(self.snapshot.as_ref()).map(|(row, snapshot)| row.key(snapshot));
        self.chosen = key.unwrap_or_default();
    }

    pub(crate) fn row(&self) -> Option<Row> {
        self.rows.rows.get(self.at).copied()
    }

    /// Returns the configured name of the selected resource.
    pub(crate) fn resource(&self) -> Option<String> {
        match (self.pane, self.row()) {
            (Pane::Resources, Some(Row::Resource { at, .. })) => {
                let resource = self.snapshot.as_ref()?.resources.get(at)?;
                Some(resource.name.clone())
            }
            (Pane::Problems, _) => self.problems.get(self.entry)?.resource.clone(),
            _ => None,
        }
    }

    /// Formats milliseconds since 1970 as a local date and time.
    pub(crate) fn moment(&self, wall_ms: u64) -> String {
        self.worded_time(wall_ms, "%Y-%m-%d %H:%M:%S")
    }

    /// Formats milliseconds since 1970 as a local time of day.
    pub(crate) fn time_of_day(&self, wall_ms: u64) -> String {
        self.worded_time(wall_ms, "%H:%M:%S")
    }

    fn worded_time(&self, wall_ms: u64, form: &str) -> String {
        let zone = Offset::from_seconds(self.view.offset_seconds).unwrap_or(Offset::UTC);
        let moment = i64::try_from(wall_ms).ok().and_then(|at| Timestamp::from_millisecond(at).ok());
        let words =
            moment.map(|moment| moment.to_zoned_datetime(TimeZone::fixed(zone)).strftime(form).to_string());
        words.unwrap_or_else(|| "?".to_owned())
    }
}
