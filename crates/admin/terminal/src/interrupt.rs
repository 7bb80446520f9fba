//! Handles Ctrl-C, `SIGTERM` and `SIGHUP`. Their effect depends on the program's current activity.

use std::process::ExitCode;
use std::sync::atomic::{AtomicBool, AtomicU8, Ordering};
use std::sync::{Once, mpsc};
use std::time::{Duration, Instant};

use tokio::signal::unix::{SignalKind, signal};

/// The program's current activity.
#[derive(Clone, Copy, PartialEq, Eq)]
#[repr(u8)]
pub enum Activity {
    /// No special handling: a signal ends the program.
    Anything,
    /// An editor has the terminal and handles Ctrl-C itself.
    Editing,
    /// A wait loop is running, and polls for the signal.
    Waiting,
    /// A command follows a task, and polls for Ctrl-C. A second one ends the program.
    Following,
    /// A commit is being prepared.
    Preparing,
    /// A commit is being sent, and its reply is outstanding.
    Sending,
}

static ACTIVITY: AtomicU8 = AtomicU8::new(Activity::Anything as u8);
static INTERRUPTED: AtomicBool = AtomicBool::new(false);
/// Exit status of a program that SIGINT ended.
pub const EXIT: u8 = 130;
/// How long an interrupted command gets to report what it has left behind, before a further signal ends it.
const REPORT_LIMIT: Duration = Duration::from_secs(2);

/// Starts handling Ctrl-C, `SIGTERM` and `SIGHUP`. Further calls do nothing.
pub fn listen() {
    static LISTENING: Once = Once::new();
    LISTENING.call_once(|| {
        let (ready, is_ready) = mpsc::channel();
        std::thread::spawn(move || {
            // If the handlers cannot be installed, signals keep their default effect.
            let Ok(runtime) = tokio::runtime::Builder::new_current_thread().enable_all().build() else {
                return;
            };
            runtime.block_on(async {
                let kinds = [SignalKind::interrupt(), SignalKind::terminate(), SignalKind::hangup()];
                let [Ok(mut interrupt), Ok(mut terminate), Ok(mut hangup)] = kinds.map(signal) else {
                    return;
                };
                let _ = ready.send(());
                loop {
                    tokio::select! {
                        _ = interrupt.recv() => interrupted(),
                        _ = terminate.recv() => ended(SignalKind::terminate()),
                        _ = hangup.recv() => ended(SignalKind::hangup()),
                    }
                }
            });
        });
        // An error means that no handlers are installed.
        let _ = is_ready.recv();
    });
}

/// Handles `SIGTERM` or `SIGHUP`. Exits at once, except during a wait, which may have changes to roll back first.
fn ended(kind: SignalKind) {
    let (activity, _) = receive();
    if activity != Activity::Waiting as u8 {
        std::process::exit(128 + kind.as_raw_value());
    }
}

/// Records a signal. Returns the current activity, and whether a signal has arrived before.
fn receive() -> (u8, bool) {
    let received = Instant::now();
    loop {
        let activity = ACTIVITY.load(Ordering::SeqCst);
        // An earlier signal has ended an activity, so the program is about to print its own message.
        let is_reporting = activity == Activity::Anything as u8 && INTERRUPTED.load(Ordering::SeqCst);
        if !is_reporting || received.elapsed() >= REPORT_LIMIT {
            return (activity, INTERRUPTED.swap(true, Ordering::SeqCst));
        }
        std::thread::sleep(Duration::from_millis(10));
    }
}

fn interrupted() {
    let (activity, again) = receive();
    if activity == Activity::Following as u8 {
        if again {
            eprintln!();
            std::process::exit(i32::from(EXIT));
        }
        return;
    }
    let message = if activity == Activity::Editing as u8 || activity == Activity::Waiting as u8 {
        return;
    } else if activity == Activity::Preparing as u8 {
        "interrupted: nothing is committed"
    } else if activity != Activity::Sending as u8 {
        "interrupted"
    } else if again {
        "left without an answer: `hafen crm configure show` shows whether the changes were applied"
    } else {
        eprintln!(
            "\ncrm: the changes are on their way, all of them or none: this waits for the answer (Ctrl-C again does not)"
        );
        return;
    };
    eprintln!("\ncrm: {message}");
    std::process::exit(i32::from(EXIT));
}

/// Runs `act` with `activity` as the current activity.
pub fn during<T>(activity: Activity, act: impl FnOnce() -> T) -> T {
    INTERRUPTED.store(false, Ordering::SeqCst);
    let before = ACTIVITY.swap(activity as u8, Ordering::SeqCst);
    let value = act();
    ACTIVITY.store(before, Ordering::SeqCst);
    value
}

/// Runs a prompt. A wait that is still asking for confirmation has changed nothing yet, so a signal may end the program.
pub fn while_asking<T>(ask: impl FnOnce() -> T) -> T {
    match ACTIVITY.load(Ordering::SeqCst) == Activity::Waiting as u8 {
        true => during(Activity::Anything, ask),
        false => ask(),
    }
}

/// While this value exists, a signal only ends the current wait, not the program.
pub struct Interrupt {
    before: u8,
}

impl Interrupt {
    #[expect(clippy::new_without_default, reason = "it changes the state of the process")]
    pub fn new() -> Self {
        INTERRUPTED.store(false, Ordering::SeqCst);
        Self { before: ACTIVITY.swap(Activity::Waiting as u8, Ordering::SeqCst) }
    }

    /// Discards the signals received so far.
    pub fn forget(&self) {
        INTERRUPTED.store(false, Ordering::SeqCst);
    }

    /// Sleeps for `time`, unless a signal has arrived already. Returns whether one has arrived.
    pub fn pause(&self, time: Duration) -> bool {
        let pressed = || INTERRUPTED.load(Ordering::SeqCst);
        if !pressed() {
            std::thread::sleep(time);
        }
        pressed()
    }
}

impl Drop for Interrupt {
    fn drop(&mut self) {
        ACTIVITY.store(self.before, Ordering::SeqCst);
    }
}

/// Returns the exit status to use if a signal arrived during a commit that then completed.
pub fn asked_to_leave() -> Option<ExitCode> {
    INTERRUPTED.load(Ordering::SeqCst).then(|| ExitCode::from(EXIT))
}
