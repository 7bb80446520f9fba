//! Resumes the guests that an interrupted pivot has left paused.
//!
//! The call that pauses a guest also resumes it, and its task repeats that call after a failure. But a task can halt, be cancelled,
//! or wait for a lost runner. So the VM's host finishes each pivot whose mark lasts, and reports why it cannot yet.

use std::collections::BTreeMap;
use std::thread::{self, JoinHandle};
use std::{fs, io};

use hafen_check::warnings::PAUSED_VMS;
use hafen_sys::Fsync;
use hafen_system::Paths;

/// The time that the task gets first. It can still pivot, whereas the host cancels a copy that has not been switched to.
const GRACE_MS: u64 = 5_000;

type Finish = fn(&str) -> Result<(), String>;

#[derive(Default)]
struct Pivot {
    since_ms: u64,
    /// Runs in a thread, because libvirtd or the commit may hang.
    attempt: Option<JoinHandle<Result<(), String>>>,
    error: Option<String>,
}

#[derive(Default)]
pub(crate) struct PausedGuests {
    /// By resource.
    pivots: BTreeMap<String, Pivot>,
    /// The content of [`PAUSED_VMS`], once this process has written it.
    written: Option<String>,
}

impl PausedGuests {
    /// Takes the resources whose domains have the mark of a pivot. Never waits for libvirtd or the daemon.
    pub(crate) fn round(&mut self, marked: &[&str], now_ms: u64) {
        let text = self.advance(marked, now_ms, super::live::finish_pivot);
        // After an error, the next round writes it again.
        if self.written.as_ref() != Some(&text) && write(&text).is_ok() {
            self.written = Some(text);
        }
    }

    /// Returns a line for each guest that is overdue.
    fn advance(&mut self, marked: &[&str], now_ms: u64, finish: Finish) -> String {
        self.pivots.retain(|vm, _| marked.contains(&vm.as_str()));
        let mut lines = Vec::new();
        for &vm in marked {
            let new = || Pivot { since_ms: now_ms, ..Pivot::default() };
            let pivot = self.pivots.entry(vm.to_owned()).or_insert_with(new);
            if now_ms.saturating_sub(pivot.since_ms) < GRACE_MS {
                continue;
            }
            if let Some(ended) = pivot.attempt.take_if(|attempt| attempt.is_finished()) {
                pivot.error = ended.join().ok().and_then(Result::err);
            }
            if pivot.attempt.is_none() {
                let resource = vm.to_owned();
                pivot.attempt = thread::Builder::new().spawn(move || finish(&resource)).ok();
            }
            let why = pivot.error.as_deref().unwrap_or("the cluster has not stored that yet");
            let line = format!(
                "{vm} is paused for the switch of a disk, and {why}. It resumes by itself afterwards"
            );
            lines.push(line.replace(char::is_control, " "));
        }
        lines.join("\n")
    }
}

fn write(text: &str) -> io::Result<()> {
    let file = Paths::default().run_dir().join(PAUSED_VMS);
    if text.is_empty() {
        return if file.exists() { fs::remove_file(file) } else { Ok(()) };
    }
    hafen_sys::write_atomic(&file, &file.with_extension("new"), 0o600, Fsync::Nothing, text.as_bytes())
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};
    use std::time::Duration;

    use hafen_sys::Deadline;

    use super::*;

    #[test]
    fn a_lasting_pivot_is_tried_again_and_reported_until_its_mark_is_gone() {
        static ATTEMPTS: AtomicUsize = AtomicUsize::new(0);
        let finish: Finish = |vm| {
            ATTEMPTS.fetch_add(1, Ordering::SeqCst);
            Err(format!("no quorum\nfor {vm}"))
        };
        let mut guests = PausedGuests::default();
        assert_eq!(guests.advance(&["web"], 100, finish), "");
        assert_eq!(guests.advance(&["db", "web"], 99 + GRACE_MS, finish), "");
        assert!(guests.pivots.values().all(|pivot| pivot.attempt.is_none()), "the task comes first");

        let text = Deadline::after(Duration::from_secs(60)).poll(|| {
            let is_repeated = ATTEMPTS.load(Ordering::SeqCst) >= 2;
            is_repeated.then_some(guests.advance(&["db", "web"], 100 + GRACE_MS, finish))
        });
        let text = text.expect("a second attempt");
        assert!(text.starts_with("web is paused") && text.contains("no quorum for web"), "{text}");
        assert_eq!(text.lines().count(), 1);

        assert_eq!(guests.advance(&[], 2 * GRACE_MS, finish), "");
        assert_eq!(guests.advance(&["web"], 3 * GRACE_MS, finish), "", "a new pivot has its own time");
    }
}
