//! `fence_hafen_dlm`: the DLM releases the locks of a lost host only after this program has confirmed that the host is fenced.
//!
//! dlm_controld calls it repeatedly, with `node=ID` and `fail_time=SECONDS` on standard input. A false confirmation would let two
//! hosts write under one lock. So the decision compares only ages that this host's DLM and daemon have measured, and no wall
//! clocks.

use std::io::Read;
use std::process::Command;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use hafen_api::{NodeState, Request};
use hafen_client::{Client, SOCKET_PATH};
use hafen_hypervisor::program;
use hafen_sys::Deadline;
use hafen_system::disk;

pub(crate) const NAME: &str = "fence_hafen_dlm";
/// The path at which the package installs this program.
const PATH: &str = "/usr/lib/hafen/fence_hafen_dlm";
const CONF: &str = "/etc/dlm/dlm.conf";
const TIMEOUT: Duration = Duration::from_secs(10);
/// Seconds after a host's failure in the DLM until this program requests its fencing, if Hafen has seen no reason for one.
const TIMEOUT_S: u64 = 30;

/// Sets this program as the fence agent in dlm.conf, because dlm_controld does not accept it on its command line.
pub(super) fn configure() -> Result<(), String> {
    let text =
        disk::read_text_optional(CONF.as_ref()).map_err(|error| error.to_string())?.unwrap_or_default();
    match text.lines().map(str::trim).find(|line| line.starts_with("fence_all") || line.starts_with("device"))
    {
        Some(line) if line.ends_with(PATH) => Ok(()),
        Some(line) => Err(format!("remove '{line}' from {CONF}: Hafen does the fencing")),
        None => {
            let text = format!("{}\nfence_all {PATH}\n", text.trim_end());
            disk::write_whole(CONF.as_ref(), text.trim_start().as_bytes(), 0o644)
                .map_err(|error| error.to_string())
        }
    }
}

pub(crate) fn main() -> i32 {
    proven().map_or_else(
        |why| {
            eprintln!("{NAME}: {why}");
            1
        },
        |()| 0,
    )
}

/// The time since a host joined the DLM, and since it failed there, in seconds.
#[derive(Debug, PartialEq, Eq)]
struct Ages {
    joined_s: Option<u64>,
    failed_s: Option<u64>,
}

impl Ages {
    /// Parses the output of `dlm_tool status`, whose times are on the monotonic clock.
    fn of(status: &str, node: u64) -> Ages {
        let field = |start: &str, name: &str| {
            let line = status.lines().find(|line| line.starts_with(start))?;
            line.split(' ').skip_while(|word| *word != name).nth(1)?.parse::<u64>().ok().filter(|at| *at > 0)
        };
        let age = |name| field("daemon ", "now")?.checked_sub(field(&format!("node {node} "), name)?);
        Ages { joined_s: age("add"), failed_s: age("fail") }
    }

    /// Whether a fencing `fenced_s` seconds ago ended the run of the host that held the locks: it came after the failure, or
    /// after the host joined. The latter covers an operator's fencing, which may complete before the DLM notices the failure.
    fn are_ended_by(&self, fenced_s: u64) -> bool {
        fenced_s <= self.failed_s.unwrap_or(0)
            || self.joined_s.is_some_and(|joined_s| fenced_s + 1 < joined_s)
    }
}

fn proven() -> Result<(), Box<dyn std::error::Error>> {
    let mut input = String::new();
    std::io::stdin().take(4096).read_to_string(&mut input)?;
    let value =
        |name: &str| input.split_whitespace().find_map(|word| word.strip_prefix(name)?.parse::<u64>().ok());
    let (node, failed_s) = value("node=")
        .zip(value("fail_time="))
        .ok_or("expected node=ID and fail_time=SECONDS on standard input")?;
    let mut client = Client::connect(SOCKET_PATH.as_ref(), TIMEOUT)?;
    let status = client.status()?;
    let host = status.hosts.iter().find(|host| u64::from(host.id) == node).ok_or("there is no such host")?;
    let dlm =
        program::run(Command::new("dlm_tool").arg("status"), Deadline::after(TIMEOUT)).unwrap_or_default();
    // Read the DLM's ages before the fencing's. A delay between the two then only makes the fencing seem older, which is safe.
    let ages = Ages::of(&dlm, node);
    if client.time_since_fencing(&host.name)?.is_some_and(|age| ages.are_ended_by(age.as_secs())) {
        return Ok(());
    }
    // The host may have left its locks behind although it left Hafen cleanly, or is still a member. Then request its fencing.
    let now_s = SystemTime::now().duration_since(UNIX_EPOCH)?.as_secs();
    let is_recent = |ended_ms: u64| now_s.abs_diff(ended_ms / 1000) < TIMEOUT_S;
    let is_tried =
        client.fence_history(Some(&host.name))?.iter().any(|record| record.ended_ms.is_none_or(is_recent));
    let waited_s = ages.failed_s.unwrap_or(now_s.saturating_sub(failed_s));
    if host.state != NodeState::Unclean && status.quorate && !is_tried && waited_s > TIMEOUT_S {
        client.done(Request::Fence {
            host: host.name.clone(),
            action: "reboot".to_owned(),
            origin: "the DLM".to_owned(),
        })?;
    }
    Err(format!("{} is not fenced yet", host.name).into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_fencing_of_the_run_that_held_the_locks_counts() {
        let ages = Ages { joined_s: Some(400), failed_s: Some(20) };
        assert!(ages.are_ended_by(0) && ages.are_ended_by(15));
        assert!(ages.are_ended_by(30), "ordered by an operator");
        assert!(!ages.are_ended_by(400) && !ages.are_ended_by(450), "the host has joined since");
        let never_joined = Ages { joined_s: None, failed_s: Some(20) };
        assert!(never_joined.are_ended_by(15) && !never_joined.are_ended_by(30));
        let unknown = Ages { joined_s: None, failed_s: None };
        assert!(unknown.are_ended_by(0) && !unknown.are_ended_by(1), "only while the host is still off");
    }

    #[test]
    fn the_ages_of_a_member_are_read() {
        let status = "cluster nodeid 1 quorate 1 ring seq 17 17\ndaemon now 500 fence_pid 0 \n\
            node 1 M add 90 rem 0 fail 0 fence 0 at 0 0\nnode 2 X add 100 rem 480 fail 480 fence 0 at 0 0\n";
        assert_eq!(Ages::of(status, 1), Ages { joined_s: Some(410), failed_s: None });
        assert_eq!(Ages::of(status, 2), Ages { joined_s: Some(400), failed_s: Some(20) });
        assert_eq!(Ages::of(status, 3), Ages { joined_s: None, failed_s: None });
    }
}
