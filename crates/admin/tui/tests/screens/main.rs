//! Tests of the rendered screens and their keys. Colours are ignored, so the text alone must carry all information.

mod cluster;
mod keys;
mod looks;
mod remote;

use hafen_tui::{Screen, ScreenRequest, ViewSettings, draw};
use ratatui::Terminal;
use ratatui::backend::TestBackend;
use ratatui::crossterm::event::{KeyCode, KeyEvent};

use cluster::Cluster;

/// Renders the screen as text.
pub(crate) fn seen(screen: &Screen, columns: u16, lines: u16) -> String {
    let mut terminal = Terminal::new(TestBackend::new(columns, lines)).expect("a terminal");
    terminal.draw(|frame| draw(screen, frame)).expect("drawn");
    let buffer = terminal.backend().buffer();
    let line = |at: u16| (0..columns).map(|column| buffer[(column, at)].symbol()).collect::<String>();
    (0..lines).map(|at| line(at).trim_end().to_owned() + "\n").collect()
}

pub(crate) fn screen_of(cluster: &Cluster) -> Screen {
    let mut screen = Screen::new(ViewSettings::default());
    screen.show(cluster.snapshot());
    screen
}

/// Presses keys in sequence. Returns the request that the last one causes.
pub(crate) fn press(screen: &mut Screen, keys: &str) -> Option<ScreenRequest> {
    let mut ask = None;
    for char in keys.chars() {
        let code = match char {
            '\n' => KeyCode::Enter,
            '\u{1b}' => KeyCode::Esc,
            '\u{8}' => KeyCode::Backspace,
            other => KeyCode::Char(other),
        };
        ask = screen.handle(KeyEvent::from(code));
    }
    ask
}
