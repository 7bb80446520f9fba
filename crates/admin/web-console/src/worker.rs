//! A single thread for work that briefly needs much memory.
//!
//! The allocator keeps freed memory for the thread that used it. With a thread per user, each would keep enough for a parsed CIB.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::LazyLock;
use std::sync::mpsc::{self, Sender};

type Job = Box<dyn FnOnce() + Send>;

/// Handle of the thread, which ends when the last clone is dropped. Callers wait for their job, so the queue holds at most one
/// job per caller.
#[derive(Clone)]
pub(crate) struct Worker(Sender<Job>);

impl Worker {
    /// Returns the worker of this process.
    pub(crate) fn shared() -> &'static Self {
        static WORKER: LazyLock<Worker> = LazyLock::new(Worker::start);
        &WORKER
    }

    fn start() -> Self {
        let (sender, jobs) = mpsc::channel::<Job>();
        std::thread::spawn(move || {
            jobs.into_iter().for_each(|job| drop(catch_unwind(AssertUnwindSafe(job))))
        });
        Self(sender)
    }

    /// Runs a job and returns its result. `None` if it panicked.
    pub(crate) fn run<T: Send + 'static>(&self, job: impl FnOnce() -> T + Send + 'static) -> Option<T> {
        let (sender, result) = mpsc::channel();
        self.0.send(Box::new(move || drop(sender.send(job())))).ok()?;
        result.recv().ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_job_that_panics_does_not_stop_the_next() {
        let worker = Worker::start();
        assert_eq!(worker.run(|| -> u8 { panic!("on purpose") }), None);
        assert_eq!(worker.run(|| 1), Some(1));
    }
}
