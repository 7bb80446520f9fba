//! Records the runs of an operation. A run that fails is printed with its evidence, and the next one gets a new lab.

use std::any::Any;
use std::fs::File;
use std::io::Write;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Instant;

use super::{Operation, Writer, start};

/// After this many failed runs in a row, the rest would only fail too.
const FAILURES_IN_A_ROW_MAXIMUM: usize = 6;
/// The number of lines from each host's console in the evidence of a failure.
const CONSOLE_LINES: usize = 100;

fn message_of(panic: &(dyn Any + Send)) -> &str {
    let text = panic.downcast_ref::<String>().map(String::as_str);
    text.or_else(|| panic.downcast_ref::<&str>().copied()).unwrap_or_default()
}

/// The runs of one operation. They share a lab until one fails.
pub(super) struct Series {
    operation: Operation,
    writer: Option<Writer>,
    /// A copy of the output, because nextest shows that only when a test has ended.
    log: File,
    failures: Vec<String>,
    failures_in_a_row: usize,
}

impl Series {
    pub(super) fn new(operation: Operation, writer: Writer) -> Self {
        let log =
            File::create(format!("{}/cuts-{operation:?}.log", env!("CARGO_TARGET_TMPDIR"))).expect("a log");
        Self { operation, writer: Some(writer), log, failures: Vec::new(), failures_in_a_row: 0 }
    }

    pub(super) fn print(&mut self, text: &str) {
        println!("{text}");
        writeln!(self.log, "{text}").expect("written");
    }

    /// Does one run, and prints its result and its time.
    pub(super) fn attempt(&mut self, name: &str, work: impl FnOnce(&Writer) -> String) {
        if self.failures_in_a_row >= FAILURES_IN_A_ROW_MAXIMUM {
            self.failures.push(format!("{name}: NOT RUN"));
            return;
        }
        let (began, operation) = (Instant::now(), self.operation);
        let outcome = catch_unwind(AssertUnwindSafe(|| {
            work(self.writer.get_or_insert_with(|| start(operation).expect("a new lab")))
        }));
        let seconds = began.elapsed().as_secs_f32();
        match outcome {
            Ok(report) => {
                self.failures_in_a_row = 0;
                self.print(&format!("{name}: ok in {seconds:.1} s, {report}"));
            }
            Err(panic) => {
                let message = message_of(&*panic);
                let line = format!(
                    "{name}: FAILED in {seconds:.1} s, {}",
                    message.lines().next().unwrap_or_default()
                );
                self.print(&line);
                self.failures.push(line);
                self.failures_in_a_row += 1;
                self.end_lab(message);
            }
        }
    }

    /// Prints the evidence of a failure, and removes the lab.
    fn end_lab(&mut self, message: &str) {
        let writer = self.writer.take();
        let describe =
            |writer: &Writer| format!("{}\n{}", writer.describe_vm(), writer.describe_hosts(CONSOLE_LINES));
        // A command cannot start on a host that is being fenced.
        let evidence = catch_unwind(AssertUnwindSafe(|| writer.as_ref().map(describe))).unwrap_or_default();
        let text = format!("    {message}\n{}", evidence.unwrap_or_default());
        self.print(&text.replace('\n', "\n    "));
        writer.iter().for_each(Writer::keep_if_asked);
    }

    /// Fails with the list of the runs that have not passed.
    pub(super) fn finish(self) {
        let Self { writer, failures, .. } = self;
        // This lab has no part in a failure, so it should not print its state.
        drop(writer);
        assert!(failures.is_empty(), "{} runs have not passed:\n{}", failures.len(), failures.join("\n"));
    }
}
