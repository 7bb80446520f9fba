//! Handles key presses.

use hafen_api::NodeState;
use hafen_operations::{Condition, OfferedAction};
use ratatui::crossterm::event::{KeyCode, KeyEvent, KeyEventKind, KeyModifiers};

use crate::rows::{self, Row};
use crate::screen::{Mode, Pane, Screen, ScreenRequest};

/// Limit of a filter's length, in characters.
const FILTER_MAXIMUM: usize = 64;

/// Returns the number of lines that a navigation key moves, or `None` for other keys.
fn stride(code: KeyCode, page: usize) -> Option<isize> {
    let page = isize::try_from(page.max(1)).unwrap_or(1);
    Some(match code {
        KeyCode::Up | KeyCode::Char('k') => -1,
        KeyCode::Down | KeyCode::Char('j') => 1,
        KeyCode::PageUp => -page,
        KeyCode::PageDown => page,
        KeyCode::Home | KeyCode::Char('g') => isize::MIN,
        KeyCode::End | KeyCode::Char('G') => isize::MAX,
        _ => return None,
    })
}

fn gone(from: usize, stride: isize, count: usize) -> usize {
    from.saturating_add_signed(stride).min(count.saturating_sub(1))
}

impl Screen {
    /// Handles a key press. Returns the request that it causes, if any.
    pub fn handle(&mut self, key: KeyEvent) -> Option<ScreenRequest> {
        if key.kind == KeyEventKind::Release {
            return None;
        }
        let control = key.modifiers.contains(KeyModifiers::CONTROL);
        match (key.code, control) {
            (KeyCode::Char('c'), true) => return Some(ScreenRequest::Quit),
            (KeyCode::Char('l'), true) => return Some(ScreenRequest::Look),
            (_, true) => return None,
            _ => {}
        }
        self.notice = None;
        match std::mem::take(&mut self.mode) {
            Mode::Look => self.look_key(key.code),
            Mode::Filter { before } => {
                self.filter_key(key.code, before);
                None
            }
            Mode::Wait { what } => {
                if !matches!(key.code, KeyCode::Esc | KeyCode::Char('q')) {
                    self.mode = Mode::Wait { what };
                }
                None
            }
            mode @ (Mode::Help | Mode::Text { .. }) => {
                self.text_key(key.code, mode);
                None
            }
            Mode::Hosts { resource, hosts, at } => self.hosts_key(key.code, resource, hosts, at),
            Mode::Confirm { act, lines } => self.confirm_key(key.code, act, lines),
        }
    }

    fn look_key(&mut self, code: KeyCode) -> Option<ScreenRequest> {
        if let Some(stride) = stride(code, self.page.get()) {
            self.go(stride);
            return None;
        }
        match code {
            KeyCode::Char('q') => return Some(ScreenRequest::Quit),
            KeyCode::Char('?' | 'h') | KeyCode::F(1) => {
                self.top.set(0);
                self.mode = Mode::Help;
            }
            KeyCode::Char('/') => {
                self.turn_to(Pane::Resources);
                self.mode = Mode::Filter { before: self.view.filter.clone() };
            }
            KeyCode::Char('n') => {
                self.turn_to(Pane::Resources);
                self.view.by_node = !self.view.by_node;
                self.arrange();
            }
            KeyCode::Char('i') => {
                self.turn_to(Pane::Resources);
                self.view.with_idle = !self.view.with_idle;
                self.arrange();
            }
            KeyCode::Char('w') => self.seek(),
            KeyCode::Enter | KeyCode::Char(' ') => self.fold(),
            KeyCode::Char('f') | KeyCode::Tab => self.turn_to(self.pane.next()),
            KeyCode::Esc if self.pane != Pane::Resources => self.turn_to(Pane::Resources),
            KeyCode::Esc => {
                self.view.filter.clear();
                self.arrange();
            }
            KeyCode::Char('e') => return self.explain(),
            KeyCode::Char('m') => self.choose_host(),
            KeyCode::Char('c') => {
                if let Some(act) = self.seen_to() {
                    return Some(self.preview(act));
                }
                let resource = self.meant("clean up")?;
                return Some(self.preview(OfferedAction::CleanUp { resource }));
            }
            _ => {}
        }
        None
    }

    fn turn_to(&mut self, pane: Pane) {
        self.pane = pane;
        self.entry = 0;
        self.top.set(0);
    }

    fn go(&mut self, stride: isize) {
        match self.pane {
            Pane::Resources => self.choose(gone(self.at, stride, self.rows.rows.len())),
            _ => self.entry = gone(self.entry, stride, self.entry_count()),
        }
    }

    /// Selects the next resource with a problem, wrapping around at the end.
    fn seek(&mut self) {
        self.turn_to(Pane::Resources);
        let Some(snapshot) = &self.snapshot else { return };
        let is_wrong = |at: &usize| match self.rows.rows.get(*at) {
            Some(Row::Resource { at, .. }) => {
                snapshot.resource(*at).is_some_and(|(_, look)| look >= Condition::Warn)
            }
            _ => false,
        };
        let next = (self.at + 1..self.rows.rows.len()).chain(0..=self.at).find(is_wrong);
        match next {
            Some(at) => self.choose(at),
            None => {
                self.notice = Some((Condition::Good, "No resource in this list has a problem".to_owned()))
            }
        }
    }

    fn fold(&mut self) {
        let Some((row, snapshot)) = self.row().zip(self.snapshot.as_ref()) else { return };
        if self.pane != Pane::Resources || row.words(snapshot, &self.view).is_folded.is_none() {
            return;
        }
        let is_folded = rows::is_folded(row, snapshot, &self.view);
        self.view.folds.insert(row.key(snapshot), !is_folded);
        self.arrange();
    }

    /// Returns the action that clears the selected problem or finished fencing. `None` if the entry has no action of its own.
    fn seen_to(&self) -> Option<OfferedAction> {
        match self.pane {
            Pane::Problems => self.problems.get(self.entry)?.act.clone(),
            Pane::Fencings => {
                let record = self.snapshot.as_ref()?.fencings.iter().rev().nth(self.entry)?;
                record.ended_ms.map(|_| OfferedAction::ForgetFencings { host: record.target.clone() })
            }
            Pane::Resources | Pane::Events => None,
        }
    }

    /// Returns the selected resource. If there is none, shows a notice that asks the user to select one.
    fn meant(&mut self, what: &str) -> Option<String> {
        let resource = self.resource();
        if resource.is_none() {
            self.notice = Some((Condition::Warn, format!("Select a resource first (up, down), then {what}")));
        }
        resource
    }

    fn explain(&mut self) -> Option<ScreenRequest> {
        let resource = self.meant("explain")?;
        self.mode = Mode::Wait { what: format!("Looking up why {resource} runs where it does") };
        Some(ScreenRequest::Explain { resource })
    }

    fn preview(&mut self, act: OfferedAction) -> ScreenRequest {
        self.mode = Mode::Wait { what: format!("{}: checking the effects", act.words()) };
        ScreenRequest::Preview(act)
    }

    fn choose_host(&mut self) {
        let Some(resource) = self.meant("move") else { return };
        let Some(snapshot) = &self.snapshot else { return };
        let name = |at: &usize| snapshot.resources.get(*at).map(|resource| resource.name.as_str());
        let its = (0..snapshot.resources.len()).filter(|at| name(at) == Some(resource.as_str()));
        let its: Vec<_> = its.filter_map(|at| snapshot.resources.get(at)).collect();
        let runs_on = |host: &str| its.iter().any(|one| one.hosts.iter().any(|on| on == host));
        // Offer the hosts where the resource does not run yet, online ones first.
        let mut hosts: Vec<_> = snapshot.nodes().filter(|host| !runs_on(&host.name)).collect();
        hosts.sort_by_key(|host| host.state != NodeState::Online);
        let hosts: Vec<String> = hosts.into_iter().map(|host| host.name.clone()).collect();
        if hosts.is_empty() {
            self.notice = Some((Condition::Warn, format!("No other host is available for {resource}")));
            return;
        }
        self.top.set(0);
        self.mode = Mode::Hosts { resource, hosts, at: 0 };
    }

    fn filter_key(&mut self, code: KeyCode, before: String) {
        match code {
            KeyCode::Enter | KeyCode::Down => {}
            KeyCode::Esc => self.view.filter.clear(),
            KeyCode::Backspace => {
                self.view.filter.pop();
                self.mode = Mode::Filter { before };
            }
            KeyCode::Char(char) if self.view.filter.chars().count() < FILTER_MAXIMUM => {
                self.view.filter.push(char);
                self.mode = Mode::Filter { before };
            }
            KeyCode::Up => self.view.filter = before,
            _ => self.mode = Mode::Filter { before },
        }
        self.arrange();
    }

    fn text_key(&mut self, code: KeyCode, mode: Mode) {
        match stride(code, self.page.get()) {
            // The position is clamped during drawing, which knows the length of the text.
            Some(stride) => {
                self.top.set(self.top.get().saturating_add_signed(stride));
                self.mode = mode;
            }
            None if matches!(code, KeyCode::Esc | KeyCode::Enter | KeyCode::Char('q' | ' ' | '?')) => {
                self.leave();
            }
            None => self.mode = mode,
        }
    }

    fn hosts_key(
        &mut self,
        code: KeyCode,
        resource: String,
        hosts: Vec<String>,
        at: usize,
    ) -> Option<ScreenRequest> {
        if let Some(stride) = stride(code, self.page.get()) {
            let at = gone(at, stride, hosts.len());
            self.mode = Mode::Hosts { resource, hosts, at };
            return None;
        }
        match code {
            KeyCode::Enter => {
                let host = hosts.get(at)?.clone();
                Some(self.preview(OfferedAction::Move { resource, host }))
            }
            KeyCode::Esc | KeyCode::Char('q') => {
                self.leave();
                None
            }
            _ => {
                self.mode = Mode::Hosts { resource, hosts, at };
                None
            }
        }
    }

    fn confirm_key(
        &mut self,
        code: KeyCode,
        act: OfferedAction,
        lines: Vec<String>,
    ) -> Option<ScreenRequest> {
        if let Some(stride) = stride(code, self.page.get()) {
            self.top.set(self.top.get().saturating_add_signed(stride));
            self.mode = Mode::Confirm { act, lines };
            return None;
        }
        match code {
            KeyCode::Char('y') => {
                self.mode = Mode::Wait { what: format!("{}: in progress", act.words()) };
                Some(ScreenRequest::Act(act))
            }
            KeyCode::Char('n' | 'q') | KeyCode::Esc => {
                self.leave();
                self.notice = Some((Condition::Plain, "Cancelled: nothing was changed".to_owned()));
                None
            }
            _ => {
                self.mode = Mode::Confirm { act, lines };
                None
            }
        }
    }
}
