//! Measures the CPU time and memory of a command, and the CPU time of planning in this process.

use hafen_cib::xml::Limits;
use hafen_cib::{Cib, Document};
use hafen_scheduler::{Options, report};
use std::io;
use std::process::{Command, Stdio};

/// The cost of one run.
#[derive(Clone, Debug)]
pub struct Cost {
    /// User and system CPU time.
    pub seconds: f64,
    /// Peak resident memory.
    pub memory_mb: u64,
}

/// Number of measurements of each figure. The smallest is kept, as it was disturbed least.
const TRIES: usize = 3;
/// Time in seconds above which a measurement is not repeated.
const LONG_S: f64 = 2.0;

/// Measures one run of a command, averaged over `rounds` consecutive runs because the kernel's clock is coarse.
///
/// # Errors
///
/// The command failed, or `/usr/bin/time` is missing.
pub fn command(words: &[String], rounds: u32) -> io::Result<Cost> {
    let mut best: Option<Cost> = None;
    for _ in 0..TRIES {
        let cost = once(words, rounds)?;
        let long = cost.seconds * f64::from(rounds) > LONG_S;
        best = Some(match best {
            Some(other) if other.seconds < cost.seconds => other,
            _ => cost,
        });
        if long {
            break;
        }
    }
    best.ok_or_else(|| io::Error::other("nothing was measured"))
}

fn once(words: &[String], rounds: u32) -> io::Result<Cost> {
    let script =
        "rounds=$1; shift; while [ $rounds -gt 0 ]; do \"$@\" >/dev/null || exit; rounds=$((rounds-1)); done";
    let mut command = Command::new("/usr/bin/time");
    command.args(["-f", "cost %U %S %M", "sh", "-c", script, "sh", &rounds.to_string()]).args(words);
    let output = command.stdin(Stdio::null()).output()?;
    let stderr = String::from_utf8_lossy(&output.stderr);
    if !output.status.success() {
        return Err(io::Error::other(format!("{}: {}", words.join(" "), stderr.trim())));
    }
    let line = stderr.lines().find_map(|line| line.strip_prefix("cost ")).unwrap_or("");
    let numbers: Vec<f64> = line.split_whitespace().filter_map(|word| word.parse().ok()).collect();
    let [user, system, kilobytes] = numbers[..] else {
        return Err(io::Error::other(format!("unexpected output of `time`: {}", stderr.trim())));
    };
    let memory_mb = (kilobytes / 1024.0).round() as u64;
    Ok(Cost { seconds: (user + system) / f64::from(rounds), memory_mb })
}

/// Returns this thread's CPU time, which other load on the machine disturbs less than the wall-clock time.
fn spent_s() -> Result<f64, String> {
    let text = std::fs::read_to_string("/proc/thread-self/schedstat").map_err(|error| error.to_string())?;
    let nanoseconds = text.split_whitespace().next().and_then(|word| word.parse::<u64>().ok());
    nanoseconds
        .map(|spent| spent as f64 / 1e9)
        .ok_or_else(|| format!("unexpected content of schedstat: {text}"))
}

/// Returns the CPU seconds needed to compute the plan of a parsed CIB.
///
/// # Errors
///
/// `text` is not a CIB, or the kernel does not report the thread's CPU time.
pub fn plan(text: &str) -> Result<f64, String> {
    let document = Document::parse_within(text, &Limits::OFFLINE).map_err(|error| error.to_string())?;
    let cib = Cib::from_document(document).map_err(|error| error.to_string())?;
    let mut best = f64::INFINITY;
    for _ in 0..TRIES {
        let began = spent_s()?;
        let planned = report(&cib, 1_764_000_000, Options { remote_nodes: true, ..Options::default() }).plan;
        best = best.min(spent_s()? - began);
        drop(planned);
    }
    Ok(best)
}
