//! Holds the tasks of a host at their steps and at their calls to libvirt, by means of `relay.py`. Hafen has no hook for that.

use std::io::{BufRead, BufReader, Write};
use std::process::{ChildStdin, Command, Stdio};
use std::sync::mpsc::{Receiver, channel};
use std::time::Duration;

use crate::fixture::{Fixture, TIMEOUT};

pub(super) struct Relay {
    /// Dropping it lets all tasks go on.
    releases: ChildStdin,
    points: Receiver<String>,
}

impl Relay {
    pub(super) fn insert(fixture: &Fixture, host: &str) -> Self {
        let mut command = Command::new("/usr/bin/python3");
        command.args(["-c", include_str!("relay.py")]).stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut child = fixture.lab.spawn_in(host, command).expect("Python starts");
        let (releases, output) = (child.stdin.take().expect("a pipe"), child.stdout.take().expect("a pipe"));
        let (sender, points) = channel();
        // A host that loses its power does not end before this child has been waited for.
        std::thread::spawn(move || {
            BufReader::new(output).lines().map_while(Result::ok).for_each(|line| drop(sender.send(line)));
            child.wait()
        });
        assert_eq!(points.recv_timeout(TIMEOUT).as_deref(), Ok("ready"));
        Self { releases, points }
    }

    /// Returns the point at which a task is held, such as `step 3` or `after commit 1`, if one reaches it within a moment.
    pub(super) fn held_at(&self) -> Option<String> {
        self.points.recv_timeout(Duration::from_millis(300)).ok()
    }

    pub(super) fn release(&mut self) {
        self.releases.write_all(b"\n").expect("the relay runs");
    }

    /// Kills the process whose call is held.
    pub(super) fn kill_caller(&mut self) {
        self.releases.write_all(b"kill\n").expect("the relay runs");
    }

    /// Like [`Self::kill_caller`], but the task then takes no step while the daemon's socket is relayed.
    pub(super) fn kill_caller_and_hold(&mut self) {
        self.releases.write_all(b"kill and hold\n").expect("the relay runs");
    }

    /// Puts the real sockets back. A task that is held stays so until the relay is dropped.
    pub(super) fn remove(fixture: &Fixture, host: &str) {
        fixture.run(
            host,
            "for path in /run/libvirt/libvirt-sock /run/hafen/daemon.sock; do mv $path.real $path; done",
        );
    }
}
