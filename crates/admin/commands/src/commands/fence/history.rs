//! `hafen fence history`.

use std::collections::BTreeSet;

use hafen_api::{FenceOutcome, FenceRecord, ProofLevel};
use jiff::Timestamp;

use super::super::text::{span, wrapped};
use crate::arguments::ConnectionOptions;
use crate::target;

/// Target width of a line. A long text may exceed it.
const COLUMNS: usize = 80;
/// Format of a date and time in UTC.
const FORMAT: &str = "%Y-%m-%d %H:%M:%S";

pub(super) fn run(
    target: Option<String>,
    verbose: bool,
    json: bool,
    connection: &ConnectionOptions,
) -> anyhow::Result<()> {
    let mut client = target::connect(connection)?;
    let records = client.fence_history(target.as_deref())?;
    let unclean = super::unclean(&mut client)?;
    if json {
        outln!("{}", serde_json::to_string_pretty(&records)?);
    } else if records.is_empty() {
        outln!("No fencing is on record.");
    } else if verbose {
        out!("{}", records.iter().map(|record| render(record, &unclean)).collect::<String>());
    } else {
        out!("{}", list(&records, &unclean));
    }
    Ok(())
}

/// Formats one line per fencing. Adds a hint for each host that is still unclean after its last fencing failed.
fn list(records: &[FenceRecord], unclean: &BTreeSet<String>) -> String {
    let is_alike = |one: &FenceRecord, next: &FenceRecord| {
        has_failed(one)
            && (&one.target, &one.action, one.outcome) == (&next.target, &next.action, next.outcome)
    };
    let mut text: String = records.chunk_by(is_alike).filter_map(line).collect();
    let last = |record: &&FenceRecord| {
        records.iter().rfind(|other| other.target == record.target).is_some_and(|last| last.id == record.id)
    };
    for record in records.iter().filter(last) {
        if let Some(hint) = hint(record, unclean) {
            text += &wrapped("", &format!("{}: {hint}", record.target));
        }
    }
    text + "`hafen fence history --verbose` shows the requester and each device's answer.\n"
}

/// Formats a fencing, or a series of identical failed attempts, as one line. The error or cause is added if it fits.
fn line(attempts: &[FenceRecord]) -> Option<String> {
    let (first, last) = (attempts.first()?, attempts.last()?);
    let times = match attempts.len() {
        1 => String::new(),
        count => format!(" {count} times, last at {}", time(last.began_ms, "%H:%M:%S")),
    };
    let took = took(first).filter(|_| attempts.len() == 1).unwrap_or_default();
    let what = format!("{} {} {}{took}{times}", first.action, first.target, outcome(first.outcome));
    let line = format!("{}  {what}", time(first.began_ms, FORMAT));
    let why = last.error.as_deref().unwrap_or(&last.cause);
    let with_why = format!("{line}: {why}");
    let fits = !why.is_empty() && with_why.chars().count() <= COLUMNS;
    Some(if fits { with_why + "\n" } else { line + "\n" })
}

fn has_failed(record: &FenceRecord) -> bool {
    matches!(record.outcome, FenceOutcome::Failed | FenceOutcome::TooWeak | FenceOutcome::Unknown)
}

/// Returns a hint if the fencing failed and its target is still unclean.
fn hint(record: &FenceRecord, unclean: &BTreeSet<String>) -> Option<String> {
    let host = &record.target;
    (has_failed(record) && unclean.contains(host)).then(|| {
        format!(
            "What it ran stays blocked. Repair the fence device and try `hafen fence now {host}`. Or cut the host's power \
             yourself, then run `hafen fence confirm {host}`."
        )
    })
}

fn time(ms: u64, format: &str) -> String {
    let milliseconds = i64::try_from(ms).unwrap_or(i64::MAX);
    Timestamp::from_millisecond(milliseconds)
        .map_or_else(|_| "?".to_owned(), |time| time.strftime(format).to_string())
}

fn outcome(outcome: FenceOutcome) -> &'static str {
    match outcome {
        FenceOutcome::Pending => "is under way",
        FenceOutcome::Succeeded => "succeeded",
        FenceOutcome::TooWeak => "proves too little",
        FenceOutcome::Failed => "FAILED",
        FenceOutcome::Unknown => "result unknown",
    }
}

fn took(record: &FenceRecord) -> Option<String> {
    record.ended_ms.map(|ended| format!(" in {}", span(ended.saturating_sub(record.began_ms))))
}

/// Describes a proof level in a few words.
fn proof(level: ProofLevel) -> &'static str {
    match level {
        ProofLevel::None => "nothing is proven",
        ProofLevel::Human => "by a human's word",
        ProofLevel::AgentReported => "reported by the device",
        ProofLevel::OffVerified => "off, read back",
    }
}

/// Formats a fencing in full: action and result, then the requester, the cause and the reply of each device.
pub(super) fn render(record: &FenceRecord, unclean: &BTreeSet<String>) -> String {
    let proof = record.proof.map(|level| format!(" ({})", proof(level))).unwrap_or_default();
    let (outcome, took) = (outcome(record.outcome), took(record).unwrap_or_default());
    let mut text = wrapped(
        &format!("{}  ", time(record.began_ms, FORMAT)),
        &format!("{} {} {outcome}{proof}{took}", record.action, record.target),
    );
    let who = record.origin.clone().unwrap_or_else(|| "the cluster".to_owned());
    text += &wrapped("  asked by  ", &who);
    text += &wrapped("  because   ", &record.cause);
    if let Some(by) = &record.by {
        text += &wrapped("  done by   ", by);
    }
    for one in &record.tried {
        let how = if one.succeeded { "ok" } else { "failed" };
        let answer_text = match one.answer.trim() {
            "" => String::new(),
            answer => format!(": {answer}"),
        };
        let line = format!(
            "{} (level {}): {} {how} after {}{answer_text}",
            one.device,
            one.level,
            one.action,
            span(one.took_ms)
        );
        text += &wrapped("  device    ", &line);
    }
    if let Some(error) = &record.error {
        text += &wrapped("  error     ", error);
    }
    if let Some(hint) = hint(record, unclean) {
        text += &wrapped("  hint      ", &hint);
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use hafen_api::FenceTry;

    #[test]
    fn a_fencing_shows_origin_reason_device_answer_proof_and_duration() {
        let one = |device: &str, succeeded: bool, answer: &str| FenceTry {
            device: device.into(),
            level: 1,
            action: "off".into(),
            succeeded,
            answer: answer.into(),
            took_ms: 1200,
        };
        let record = FenceRecord {
            id: "1".into(),
            target: "host2".into(),
            action: "reboot".into(),
            origin: None,
            cause: "lost from the view".into(),
            by: Some("host1".into()),
            tried: vec![one("ipmi2", false, "login failed"), one("pdu", true, "")],
            proof: Some(ProofLevel::OffVerified),
            began_ms: 1_795_365_898_042,
            ended_ms: Some(1_795_365_901_242),
            outcome: FenceOutcome::Succeeded,
            error: None,
        };
        let unclean = BTreeSet::from(["host2".to_owned()]);
        let text = render(&record, &unclean);
        for wanted in [
            "2026-11-22 16:44:58  reboot host2 succeeded (off, read back) in 3.2 s",
            "asked by  the cluster",
            "because   lost from the view",
            "done by   host1",
            "ipmi2 (level 1): off failed after 1.2 s: login failed",
            "pdu (level 1): off ok after 1.2 s",
        ] {
            assert!(text.contains(wanted), "{wanted} in\n{text}");
        }
        assert!(!text.contains("hint"), "{text}");
        let failed = FenceRecord {
            outcome: FenceOutcome::Failed,
            proof: None,
            error: Some("all failed".into()),
            ..record
        };
        assert!(!render(&failed, &BTreeSet::new()).contains("hint"), "it has come back since");
        let text = render(&failed, &unclean);
        let words = text.split_whitespace().collect::<Vec<_>>().join(" ");
        assert!(words.contains("FAILED") && words.contains("hafen fence confirm host2"), "{text}");
        assert!(text.lines().all(|line| line.chars().count() <= 80), "{text}");
    }

    #[test]
    fn a_fencing_is_a_line_however_often_it_was_tried() {
        let record = |minute: u64, target: &str, outcome, error: Option<&str>| FenceRecord {
            id: format!("{target}-{minute}"),
            target: target.into(),
            action: "reboot".into(),
            origin: None,
            cause: "lost from the view".into(),
            by: Some("host1".into()),
            tried: Vec::new(),
            proof: None,
            began_ms: 1_795_365_898_042 + minute * 60_000,
            ended_ms: Some(1_795_365_901_242 + minute * 60_000),
            outcome,
            error: error.map(str::to_owned),
        };
        let failed = |minute, host| record(minute, host, FenceOutcome::Failed, Some("login failed"));
        let records = [
            failed(0, "host2"),
            failed(1, "host2"),
            failed(2, "host2"),
            record(3, "host2", FenceOutcome::Succeeded, None),
            record(4, "host2", FenceOutcome::Succeeded, None),
            failed(5, "host3"),
        ];
        let text = list(&records, &["host2", "host3"].map(str::to_owned).into());
        let wanted = "\
2026-11-22 16:44:58  reboot host2 FAILED 3 times, last at 16:46:58: login failed
2026-11-22 16:47:58  reboot host2 succeeded in 3.2 s: lost from the view
2026-11-22 16:48:58  reboot host2 succeeded in 3.2 s: lost from the view
2026-11-22 16:49:58  reboot host3 FAILED in 3.2 s: login failed
host3: What it ran stays blocked.";
        assert!(text.starts_with(wanted), "{text}");
        let words = text.split_whitespace().collect::<Vec<_>>().join(" ");
        assert!(!words.contains("confirm host2") && words.contains("confirm host3"), "{text}");
        assert!(!list(&records, &BTreeSet::new()).contains("confirm"), "it has come back since");
    }
}
