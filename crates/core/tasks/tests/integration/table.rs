//! The rules and limits of the table.

use hafen_tasks::OnConflict::{Cancel, Queue, Refuse};
use hafen_tasks::TaskState::{Cancelled, Failed, Halted, Queued, Running, Succeeded, Undoing};
use hafen_tasks::limits::*;
use hafen_tasks::{
    Command, DaemonId, LogLevel, LogLine, Outcome, Progress, Refusal, Report, Stamp, StepEnd, Subject,
    Submission, Table, Task, TaskId, TaskResult, TaskState,
};

use crate::{cancel, resume, submission, submit};

#[derive(Default)]
struct Fixture {
    table: Table,
    stamp: Stamp,
}

impl Fixture {
    fn apply(&mut self, command: Command) -> Result<(), Refusal> {
        self.stamp.serial += 1;
        self.table.apply(command, self.stamp)
    }

    fn accept(&mut self, commands: impl IntoIterator<Item = Command>) {
        commands.into_iter().for_each(|command| self.apply(command).expect("accepted"));
    }

    fn claim_of(&self, id: u32) -> u32 {
        self.table.get(TaskId(id)).expect("a task").turn().claim
    }

    fn report(&self, id: u32, report: Report) -> Command {
        Command::Report { id: TaskId(id), claim: self.claim_of(id), report }
    }

    fn end(&mut self, id: u32, can_cancel: bool, outcome: Outcome) {
        let end = StepEnd { state: None, can_cancel, is_committed: false, outcome };
        self.accept([self.report(id, Report::End(end))]);
    }

    fn claim(&self, id: u32) -> Command {
        Command::Claim { id: TaskId(id), after: self.claim_of(id), host: "host2".to_owned(), is_stale: false }
    }

    fn task(&self, id: u32) -> &Task {
        &self.table.get(TaskId(id)).expect("a task").task
    }

    fn states<const N: usize>(&self, ids: [u32; N]) -> [TaskState; N] {
        ids.map(|id| self.task(id).state)
    }
}

fn done() -> Outcome {
    Outcome::Done(String::new())
}

fn failed(message: &str) -> Outcome {
    Outcome::Failed(TaskResult { message: message.to_owned(), cause: None })
}

fn line(text: String) -> Report {
    Report::Log(LogLine { wall_ms: 0, level: LogLevel::Info, text })
}

#[test]
fn a_cancelled_task_whose_client_has_begun_is_undone_in_its_turn() {
    let mut it = Fixture::default();
    let begun = Submission { has_begun: true, ..submission(2, Subject::Resource("web".to_owned()), Queue) };
    it.accept([submit(1, "web", Refuse), Command::Submit(Box::new(begun)), submit(3, "web", Queue)]);
    it.accept([cancel(2), cancel(3)]);
    assert_eq!(it.states([1, 2, 3]), [Running, Queued, Cancelled]);
    it.end(1, true, done());
    assert!(it.table.get(TaskId(2)).expect("a task").is_cancel_due());
    it.end(2, true, Outcome::Cancelled);
    assert_eq!(it.states([2]), [Undoing]);
}

#[test]
fn a_second_task_on_a_subject_is_refused_waits_or_cancels_the_first() {
    let mut it = Fixture::default();
    it.accept([submit(1, "web", Refuse), submit(1, "web", Refuse), submit(9, "db", Refuse)]);
    let refusal = it.apply(submit(2, "web", Refuse)).expect_err("a conflict").to_string();
    assert!(refusal.starts_with("task 00000001 (Create web, by ann) is working on web"), "{refusal}");
    assert_eq!(it.apply(submit(1, "mail", Refuse)), Err(Refusal::IdTaken(TaskId(1))));
    it.accept([submit(2, "web", Queue), submit(3, "web", Queue)]);
    it.end(1, true, done());
    assert_eq!(it.states([1, 2, 3, 9]), [Succeeded, Running, Queued, Running]);
    it.accept([submit(4, "web", Cancel)]);
    it.end(2, true, Outcome::Cancelled);
    assert_eq!(it.states([2, 3, 4]), [Undoing, Cancelled, Queued]);
    it.end(2, true, done());
    assert_eq!(it.states([2, 4]), [Cancelled, Running]);
    assert!(it.table.records().all(|record| record.request.is_empty() == record.task.state.is_ended()));
}

#[test]
fn all_hosts_conflict_with_each_host_in_either_order() {
    let host = || Subject::Host("host1".to_owned());
    for (first, second, conflicts) in [
        (Subject::AllHosts, host(), true),
        (host(), Subject::AllHosts, true),
        (Subject::AllHosts, Subject::Site, false),
        (host(), Subject::Resource("host1".to_owned()), false),
    ] {
        let mut it = Fixture::default();
        it.accept([Command::Submit(Box::new(submission(1, first, Refuse)))]);
        assert_eq!(it.apply(Command::Submit(Box::new(submission(2, second, Refuse)))).is_err(), conflicts);
    }
}

#[test]
fn nothing_waits_behind_a_halted_task() {
    let mut it = Fixture::default();
    it.accept([submit(1, "web", Refuse), submit(2, "web", Queue)]);
    it.end(1, true, Outcome::Halt("no room".to_owned()));
    assert_eq!(it.states([1, 2]), [Halted, Failed]);
    assert!(matches!(it.apply(submit(3, "web", Queue)), Err(Refusal::Conflict { is_halted: true, .. })));
    it.accept([resume(1)]);
    assert_eq!((it.task(1).state, &it.task(1).result), (Running, &None));
}

#[test]
fn a_task_past_its_point_of_no_return_is_never_undone_by_a_cancel() {
    let mut it = Fixture::default();
    it.accept([submit(1, "web", Refuse)]);
    it.end(1, false, Outcome::Continue { pause_ms: 0 });
    it.accept([cancel(1)]);
    assert!(!it.table.open()[0].is_cancel_due());
    it.end(1, false, Outcome::Halt("no room".to_owned()));
    assert!(it.apply(submit(2, "web", Cancel)).is_err(), "only a person gives a task up");
    it.accept([cancel(1), cancel(1)]);
    assert_eq!(it.states([1]), [Cancelled]);
}

#[test]
fn an_undo_that_fails_halts_and_can_be_resumed_or_given_up() {
    let mut it = Fixture::default();
    it.accept([submit(1, "web", Refuse)]);
    it.end(1, true, failed("no disk"));
    it.end(1, true, failed("host2 is off"));
    let message = &it.task(1).result.as_ref().expect("a reason").message;
    assert_eq!(message, "no disk. The undo is not complete: host2 is off");
    it.accept([resume(1)]);
    it.accept([it.claim(1)]);
    assert_eq!(it.states([1]), [Undoing]);
    it.end(1, true, failed("host2 is off"));
    it.accept([cancel(1)]);
    assert_eq!(it.states([1]), [Failed]);
    assert_eq!(it.apply(resume(1)), Err(Refusal::Ended(TaskId(1), Failed)));
}

#[test]
fn only_the_latest_claim_counts_and_a_repeated_report_counts_once() {
    let mut it = Fixture::default();
    it.accept([submit(1, "web", Refuse)]);
    let (report, claim) = (it.report(1, line("copied".to_owned())), it.claim(1));
    it.accept([report.clone()]);
    it.table.apply(report.clone(), it.stamp).expect("accepted");
    assert_eq!(it.task(1).log.len(), 1);
    it.stamp.sender = DaemonId { host: 2, incarnation: 1 };
    it.accept([claim.clone()]);
    it.stamp.sender = DaemonId::default();
    for late in [claim, report, it.report(1, line("forged".to_owned()))] {
        assert_eq!(it.apply(late), Err(Refusal::NotRunner));
    }
    assert_eq!(it.task(1).host.as_deref(), Some("host2"));
}

#[test]
fn progress_leaves_the_version_so_nothing_is_stored() {
    let mut it = Fixture::default();
    it.accept([submit(1, "web", Refuse)]);
    let version = it.table.version();
    it.accept([
        it.report(1, Report::Progress(Progress { step: "\u{6e2f}".repeat(999), ..Progress::default() }))
    ]);
    assert_eq!(it.table.version(), version);
    assert!(it.task(1).progress.as_ref().is_some_and(|progress| progress.step.len() <= LABEL_BYTES_MAXIMUM));
}

#[test]
fn the_number_of_tasks_is_bounded() {
    let mut it = Fixture::default();
    let (open, ended) = (OPEN_TASKS_MAXIMUM as u32, ENDED_TASKS_MAXIMUM as u32);
    for id in 0..ended + 10 {
        it.accept([submit(id, "web", Refuse)]);
        it.end(id, true, done());
    }
    assert_eq!(it.table.records().count(), ENDED_TASKS_MAXIMUM);
    assert_eq!(it.apply(cancel(9)), Err(Refusal::NoSuchTask(TaskId(9))));
    it.accept((1000..1000 + open).map(|id| submit(id, &id.to_string(), Refuse)));
    assert_eq!(it.apply(submit(2000, "web", Refuse)), Err(Refusal::TooMany));
}

#[test]
fn requests_states_and_logs_are_bounded() {
    let mut it = Fixture::default();
    let sized = |id, bytes| {
        let request = "x".repeat(bytes);
        Command::Submit(Box::new(Submission {
            request,
            ..submission(id, Subject::Host(id.to_string()), Refuse)
        }))
    };
    assert_eq!(it.apply(sized(1, REQUEST_BYTES_MAXIMUM + 1)), Err(Refusal::TooLarge));
    let accepted = (1..20).take_while(|id| it.apply(sized(*id, REQUEST_BYTES_MAXIMUM)).is_ok()).count();
    assert_eq!(accepted, SUBMIT_BYTES_MAXIMUM / REQUEST_BYTES_MAXIMUM - 1);
    for number in 0..100 {
        it.accept([it.report(1, line(format!("{number} {}", "y".repeat(20_000))))]);
    }
    let task = it.task(1);
    assert!(task.log.iter().map(|line| line.text.len()).sum::<usize>() <= LOG_BYTES_MAXIMUM);
    assert_eq!(task.log.len() as u64 + task.log_dropped, 100);
    assert!(task.log.last().is_some_and(|line| line.text.starts_with("99 ")));
    let state = Some("z".repeat(REQUEST_BYTES_MAXIMUM + 1));
    it.accept([
        it.report(1, Report::End(StepEnd { state, can_cancel: true, is_committed: true, outcome: done() }))
    ]);
    assert_eq!((it.task(1).state, it.task(1).is_committed), (Undoing, false));
}

#[test]
fn an_id_has_exactly_eight_hex_digits() {
    assert_eq!("00c0ffee".parse(), Ok(TaskId(0x00c0_ffee)));
    assert_eq!(serde_json::to_string(&TaskId(10)).expect("JSON"), "\"0000000a\"");
    for wrong in ["", "c0ffee", "+0c0ffee", "000c0ffee", "\u{6e2f}\u{6e2f}ab"] {
        assert!(wrong.parse::<TaskId>().is_err(), "{wrong}");
    }
}
