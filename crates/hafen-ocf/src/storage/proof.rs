//! `fence_hafen_dlm`: the DLM hands out the locks of a lost host only after this program has said that the host is fenced.
//!
//! dlm_controld calls it again and again, with `node=ID` and `fail_time=SECONDS` on standard input.

use std::io::Read;
use std::process::Command;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use hafen_client::{Client, SOCKET_PATH};
use hafen_protocol::client::{FenceOutcome, FenceRecord, Request};
use hafen_setup::disk;

use crate::deadline::Deadline;
use crate::program;

/// Its name.
pub(crate) const NAME: &str = "fence_hafen_dlm";
/// Where the package has it.
const PATH: &str = "/usr/lib/hafen/fence_hafen_dlm";
const CONF: &str = "/etc/dlm/dlm.conf";
const TIMEOUT: Duration = Duration::from_secs(10);
/// If Hafen sees no reason to fence the host for so long, the DLM asks for it, in seconds.
const PATIENCE_S: u64 = 30;

/// Names this program in dlm.conf. dlm_controld refuses it on its command line.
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

/// Whether a fencing has ended the run of the host that held the locks. One that an operator ordered may be over before the DLM notices.
fn proves(record: &FenceRecord, joined_s: Option<u64>, failed_s: u64) -> bool {
    let is_later = record.ended_ms.is_some_and(|ended| ended / 1000 >= failed_s)
        || joined_s.is_some_and(|joined| record.began_ms / 1000 > joined);
    record.outcome == FenceOutcome::Succeeded && record.action != "on" && is_later
}

/// How long ago a host joined the DLM, from `dlm_tool status`.
fn member_for_s(status: &str, node: u64) -> Option<u64> {
    let after =
        |line: &str, word: &str| line.split(' ').skip_while(|one| *one != word).nth(1)?.parse::<u64>().ok();
    let now = status.lines().find_map(|line| after(line.strip_prefix("daemon ")?, "now"))?;
    now.checked_sub(
        after(status.lines().find(|line| line.starts_with(&format!("node {node} ")))?, "add")
            .filter(|added| *added > 0)?,
    )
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
    let told =
        program::run(Command::new("dlm_tool").arg("status"), Deadline::after(TIMEOUT)).unwrap_or_default();
    let now_s = SystemTime::now().duration_since(UNIX_EPOCH)?.as_secs();
    let joined_s = member_for_s(&told, node).and_then(|age| now_s.checked_sub(age));
    let records = client.fence_history(Some(&host.name))?;
    if records.iter().any(|record| proves(record, joined_s, failed_s)) {
        return Ok(());
    }
    // The host has left Hafen in good order, or is still in it, and has left its locks behind.
    let is_tried =
        records.iter().any(|record| record.ended_ms.is_none_or(|ended| ended / 1000 + PATIENCE_S > now_s));
    if host.state != "unclean" && status.quorate && !is_tried && now_s > failed_s + PATIENCE_S {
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
        let record = |began_s: u64, ended_s: u64, outcome| FenceRecord {
            id: String::new(),
            target: "host2".into(),
            action: "reboot".into(),
            origin: None,
            cause: String::new(),
            by: None,
            tried: Vec::new(),
            proof: None,
            began_ms: began_s * 1000,
            ended_ms: Some(ended_s * 1000),
            outcome,
            error: None,
        };
        let counts = |began_s, ended_s, outcome| proves(&record(began_s, ended_s, outcome), Some(100), 200);
        assert!(counts(201, 205, FenceOutcome::Succeeded));
        assert!(counts(190, 195, FenceOutcome::Succeeded), "ordered by an operator");
        assert!(!counts(50, 55, FenceOutcome::Succeeded), "the host has joined since");
        assert!(!counts(201, 205, FenceOutcome::Failed) && !counts(201, 205, FenceOutcome::TooWeak));
        assert!(!proves(&record(190, 195, FenceOutcome::Succeeded), None, 200));
    }

    #[test]
    fn the_age_of_a_member_is_read() {
        let status = "cluster nodeid 1 quorate 1 ring seq 17 17\ndaemon now 500 fence_pid 0 \n\
            node 1 M add 90 rem 0 fail 0 fence 0 at 0 0\nnode 2 X add 100 rem 480 fail 480 fence 0 at 0 0\n";
        assert_eq!((member_for_s(status, 2), member_for_s(status, 3)), (Some(400), None));
    }
}
