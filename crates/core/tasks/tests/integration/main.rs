//! Tests of the table alone, and of several daemons under seeded faults.

mod simulation;
mod table;
mod world;

use hafen_tasks::{Command, OnConflict, Subject, Submission, TaskId, TaskKind};

const PROCEDURE: &str = "create";

fn submission(id: u32, subject: Subject, on_conflict: OnConflict) -> Submission {
    Submission {
        id: TaskId(id),
        kind: TaskKind::CreateVm,
        procedure: PROCEDURE.to_owned(),
        request: "{\"password\":\"secret\"}".to_owned(),
        title: format!("Create {subject}"),
        subjects: [subject].into(),
        user: "ann".to_owned(),
        origin: "ann: hafen vm create".to_owned(),
        as_root: false,
        can_cancel: true,
        has_begun: false,
        host: "host1".to_owned(),
        on_conflict,
    }
}

fn submit(id: u32, vm: &str, on_conflict: OnConflict) -> Command {
    Command::Submit(Box::new(submission(id, Subject::Resource(vm.to_owned()), on_conflict)))
}

fn cancel(id: u32) -> Command {
    Command::Cancel { id: TaskId(id), user: "bob".to_owned() }
}

fn resume(id: u32) -> Command {
    Command::Resume { id: TaskId(id), user: "bob".to_owned() }
}
