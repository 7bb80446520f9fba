//! Runs a procedure in the client's process, where no daemon can: the daemon's release is older, or there is only a file.

use std::sync::mpsc;
use std::time::{Duration, Instant};

use hafen_api::tasks::{Command, DaemonId, Outcome, Record, Report, Stamp, Submission, Table, Turn};
use hafen_cib::Cib;

use super::client::{encoded, new_id};
use super::context::wall_ms;
use super::registry::{description, run_as};
use super::{FailureCause, OnConflict, Procedure, Task, TaskContext, TaskId, TaskResult, TaskState};
use crate::{AlwaysConsent, Cluster, Failure};

/// Interval at which the observer is called during a wait.
const OBSERVE_INTERVAL: Duration = Duration::from_millis(50);
/// Limit of tasks that a `Cluster` remembers.
const LOCAL_TASKS_MAXIMUM: usize = hafen_api::tasks::limits::OPEN_TASKS_MAXIMUM;

/// A table with one task, which nothing else knows.
struct LocalTable {
    table: Table,
    serial: u64,
}

impl LocalTable {
    fn apply(&mut self, command: Command) -> Result<Record, Failure> {
        self.serial += 1;
        let stamp = Stamp { sender: DaemonId::default(), serial: self.serial, term: 0, wall_ms: wall_ms() };
        let refused = |message| Failure::Task { cause: FailureCause::Invalid, message };
        self.table.apply(command, stamp).map_err(|refusal| refused(refusal.to_string()))?;
        Ok(self.table.records().next().cloned().unwrap_or_default())
    }
}

impl Cluster {
    /// Runs a procedure to its end in this process, with this process's rights. The cluster has no record of it, so it holds no
    /// subjects and ends with the process. A transient failure is not retried, and a halt is a failure.
    ///
    /// `observe` is called between the steps and during waits. It returns whether to cancel the task.
    pub fn run_here<P: Procedure>(
        &mut self,
        procedure: &P,
        mut observe: impl FnMut(&Task) -> bool,
    ) -> Result<Task, Failure> {
        let (id, described) = (new_id(), description(procedure));
        let user = self.origin().split_once(": ").map_or("root", |(user, _)| user).to_owned();
        let host = self
            .client()
            .and_then(|client| client.status().ok())
            .map(|status| status.host)
            .unwrap_or_default();
        let mut table = LocalTable { table: Table::default(), serial: 0 };
        let mut record = table.apply(Command::Submit(Box::new(Submission {
            id,
            kind: described.kind,
            procedure: P::NAME.to_owned(),
            request: encoded(procedure)?,
            title: described.title,
            subjects: described.subjects,
            user: user.clone(),
            origin: self.origin().to_owned(),
            as_root: false,
            can_cancel: described.can_cancel,
            has_begun: described.has_begun,
            host: host.clone(),
            on_conflict: OnConflict::Refuse,
        })))?;
        let mut next_step = Instant::now();
        while !record.task.state.is_ended() {
            // Nobody could resume a halted undo, so it is given up.
            if observe(&record.task) || record.task.state == TaskState::Halted {
                record = table.apply(Command::Cancel { id, user: user.clone() })?;
            }
            let (turn, pause) = (record.turn(), next_step.saturating_duration_since(Instant::now()));
            let reports = if record.task.state.is_ended() {
                break;
            } else if record.is_cancel_due() {
                vec![Report::End(turn.unchanged(Outcome::Cancelled))]
            } else if !pause.is_zero() {
                std::thread::sleep(pause.min(OBSERVE_INTERVAL));
                continue;
            } else {
                self.step_here::<P>(&turn, &host)
            };
            next_step = Instant::now();
            for report in reports {
                if let Report::End(end) = &report
                    && let Outcome::Continue { pause_ms } = end.outcome
                {
                    next_step += Duration::from_millis(pause_ms);
                }
                record = table.apply(Command::Report { id, claim: turn.claim, report })?;
            }
        }
        observe(&record.task);
        self.local_tasks.truncate(LOCAL_TASKS_MAXIMUM - 1);
        self.local_tasks.insert(0, record.task.clone());
        Ok(record.task)
    }

    /// Runs one step, and returns its reports.
    fn step_here<P: Procedure>(&mut self, turn: &Turn, host: &str) -> Vec<Report> {
        let (sender, receiver) = mpsc::channel();
        let consent = self.replace_consent(Box::new(AlwaysConsent));
        let cluster = std::mem::replace(self, Self::of_draft(Cib::new()));
        // The receiver outlives the step, so sending cannot fail.
        let mut context =
            TaskContext::new(turn, host, cluster, Box::new(move |report| drop(sender.send(report))));
        let mut end = run_as::<P>(turn, &mut context);
        *self = context.cluster;
        self.replace_consent(consent);
        end.outcome = match end.outcome {
            Outcome::Retry(failure) => Outcome::Failed(failure),
            Outcome::Halt(message) => {
                Outcome::Failed(TaskResult { message, cause: Some(FailureCause::Conflict) })
            }
            other => other,
        };
        receiver.try_iter().chain([Report::End(end)]).collect()
    }

    pub(super) fn local_task(&self, id: TaskId) -> Option<Task> {
        self.local_tasks.iter().find(|task| task.id == id).cloned()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::io::{BufRead, BufReader, Write};
    use std::os::unix::net::UnixListener;

    use hafen_client::Client;
    use serde::{Deserialize, Serialize};

    use super::*;
    use crate::tasks::{Flow, Subject, TaskKind, Until, describe, outcome};

    /// Sets a property, and then behaves as its variant says.
    #[derive(Serialize, Deserialize)]
    enum Trial {
        Succeeds,
        Panics,
        Waits,
    }

    fn set(context: &mut TaskContext, value: &str) -> Result<(), Failure> {
        let edit =
            hafen_api::Edit::Property { name: "batch-limit".to_owned(), value: Some(value.to_owned()) };
        if context.cluster().is_draft() { context.cluster().edit(vec![edit], false) } else { Ok(()) }
    }

    impl Procedure for Trial {
        const KIND: TaskKind = TaskKind::Unknown;
        type State = bool;

        fn title(&self) -> String {
            "Try".to_owned()
        }

        fn subjects(&self) -> BTreeSet<Subject> {
            BTreeSet::new()
        }

        fn step(&self, is_set: &mut bool, context: &mut TaskContext) -> Result<Flow, Failure> {
            context.log("a step");
            match (std::mem::replace(is_set, true), self) {
                (false, _) => set(context, "1").map(|()| Flow::Continue),
                (true, Self::Succeeds) => Ok(Flow::Done("done".to_owned())),
                (true, Self::Panics) => panic!("a bug"),
                (true, Self::Waits) => Ok(Flow::Wait(Duration::from_secs(3600))),
            }
        }

        fn undo(&self, _: &mut bool, context: &mut TaskContext) -> Result<Flow, Failure> {
            set(context, "0").map(|()| Flow::Done(String::new()))
        }
    }

    #[test]
    fn a_panic_and_a_cancel_lead_to_the_undo() {
        for (trial, state, value) in [
            (Trial::Succeeds, TaskState::Succeeded, "1"),
            (Trial::Panics, TaskState::Failed, "0"),
            (Trial::Waits, TaskState::Cancelled, "0"),
        ] {
            let (mut cluster, mut calls) = (Cluster::of_draft(Cib::new()), 0..3);
            let task = cluster.run_here(&trial, |_| calls.next().is_none()).expect("it ran");
            assert_eq!((task.state, outcome(&task).is_ok()), (state, value == "1"));
            assert_eq!(task.log.iter().filter(|line| line.text == "a step").count(), 1);
            assert!(
                cluster
                    .cib(false)
                    .expect("a CIB")
                    .to_xml()
                    .contains(&format!("name=\"batch-limit\" value=\"{value}\""))
            );
        }
    }

    #[test]
    fn with_a_daemon_that_has_no_tasks_the_client_does_the_work() {
        let folder = tempfile::tempdir().expect("a folder");
        let socket = folder.path().join("daemon.sock");
        let listener = UnixListener::bind(&socket).expect("a socket");
        // The released daemon refuses a request that it cannot read, and closes the connection.
        std::thread::spawn(move || {
            for mut stream in listener.incoming().flatten().take(8) {
                let _ = BufReader::new(&stream).read_line(&mut String::new());
                let _ = writeln!(
                    stream,
                    r#"{{"number":0,"body":{{"reply":"failed","kind":"version","message":"","mend":""}}}}"#
                );
            }
        });
        let mut cluster =
            Cluster::of_daemon(Client::connect(&socket, Duration::from_secs(60)).expect("connected"));
        assert_eq!(cluster.tasks().expect("no error"), []);
        let id = cluster.submit(&Trial::Succeeds, OnConflict::Refuse).expect("it ran").id;
        assert_eq!(cluster.wait_task(id, Until::Ended, |_| ()).expect("known").state, TaskState::Succeeded);
    }

    #[test]
    fn a_daemon_refuses_garbage_as_a_request() {
        for procedure in crate::tasks::procedure_names() {
            for request in ["", "7", "{\"x\":", "[[[[", "\"\\ud800\""] {
                let refusal = describe(&procedure, request, &Cib::new(), None).expect_err("refused");
                assert_eq!(refusal.kind, hafen_api::ErrorCode::Invalid, "{procedure}: {request}");
            }
        }
    }
}
