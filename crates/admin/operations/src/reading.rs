//! Calls to hosts that any user who may read the cluster can make.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use hafen_api::ErrorCode;
use hafen_client::Client;
use hafen_rpc::Call;

use crate::hypervisor::Session;
use crate::{Cluster, Failure};

/// Limit of the time for one read, including the wait for a free session.
pub const READ_TIMEOUT: Duration = Duration::from_secs(8);
/// Limit of the hosts that [`Cluster::read_all`] reads at a time.
const PARALLEL_READS_MAXIMUM: usize = 6;
/// Pause before another attempt while the daemon has no free session for readers.
const BUSY_PAUSE: Duration = Duration::from_millis(25);

/// A call that changes nothing and shows no secret. Its handler must not trust its parameters, and must limit its reply.
pub trait ReadCall: Call {}

impl Cluster {
    /// Checks that the user may read the whole cluster, and so may get a result that was computed for another such user.
    pub fn check_reader(&mut self) -> Result<(), Failure> {
        // The cheapest request that needs this right.
        self.running()?.request(hafen_api::Request::TokenUses)?;
        Ok(())
    }

    /// Checks that the user is an administrator, before work that has no such check at its beginning. Returns the status.
    pub fn check_administrator(&mut self) -> Result<hafen_api::StatusReport, Failure> {
        let status = self.running()?.status()?;
        Session::open(self.running()?, &status.host)?;
        Ok(status)
    }

    /// Calls a method of a host's service with the right to read the cluster. Takes at most [`READ_TIMEOUT`].
    ///
    /// # Errors
    /// As [`Self::call`]. A host or a local daemon of the previous release gives [`Failure::Unsupported`].
    pub fn read<C: ReadCall>(&mut self, host: &str, call: &C) -> Result<C::Reply, Failure> {
        read(self.running()?, host, call, Instant::now() + READ_TIMEOUT)
    }

    /// Like [`Self::read`] for several hosts, all within one [`READ_TIMEOUT`]. The replies have the order of `hosts`.
    pub fn read_all<C>(
        &mut self,
        hosts: &[String],
        call: &C,
    ) -> Result<Vec<Result<C::Reply, Failure>>, Failure>
    where
        C: ReadCall + Sync,
        C::Reply: Send,
    {
        self.read_all_within(hosts, call, READ_TIMEOUT)
    }

    /// Like [`Self::read_all`], within a shorter time.
    pub fn read_all_within<C>(
        &mut self,
        hosts: &[String],
        call: &C,
        timeout: Duration,
    ) -> Result<Vec<Result<C::Reply, Failure>>, Failure>
    where
        C: ReadCall + Sync,
        C::Reply: Send,
    {
        let client: &Client = self.running()?;
        let (next, deadline) = (AtomicUsize::new(0), Instant::now() + timeout.min(READ_TIMEOUT));
        let read_next = || {
            let index = next.fetch_add(1, Ordering::Relaxed);
            hosts.get(index).map(|host| (index, read(client, host, call, deadline)))
        };
        let mut replies = Vec::new();
        std::thread::scope(|scope| {
            let start = |_| scope.spawn(|| std::iter::from_fn(read_next).collect::<Vec<_>>());
            let threads: Vec<_> = (0..hosts.len().min(PARALLEL_READS_MAXIMUM)).map(start).collect();
            for thread in threads {
                replies.extend(thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)));
            }
        });
        replies.sort_by_key(|(index, _)| *index);
        Ok(replies.into_iter().map(|(_, reply)| reply).collect())
    }
}

fn read<C: ReadCall>(client: &Client, host: &str, call: &C, deadline: Instant) -> Result<C::Reply, Failure> {
    let left = || {
        let left = deadline.checked_duration_since(Instant::now()).filter(|left| !left.is_zero());
        left.ok_or_else(|| Failure::Silent(format!("{host} did not answer in time")))
    };
    loop {
        match client.read_rpc(host, left()?) {
            Ok(stream) => return Session::welcomed(stream, host, left()?)?.ask_within(call, left()?),
            Err(error) if error.kind() == ErrorCode::Busy => std::thread::sleep(BUSY_PAUSE),
            Err(error) if error.kind() == ErrorCode::Version => {
                return Err(Failure::Unsupported { host: host.to_owned(), method: C::METHOD });
            }
            Err(error) => return Err(error.into()),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead, BufReader, Write};
    use std::os::unix::net::UnixListener;

    use hafen_api::{Numbered, Reply, Request};
    use hafen_rpc::{Response, Welcome, frame};

    use super::*;
    use crate::ListEvents;

    /// Answers one request as a daemon would: `old` has the previous release, and `busy` has no free session at first.
    fn answer(listener: &UnixListener, was_busy: &mut bool) -> std::io::Result<()> {
        let (mut stream, mut line) = (BufReader::new(listener.accept()?.0), String::new());
        stream.read_line(&mut line)?;
        let Numbered { number, body: Request::ReadRpc { host } } = serde_json::from_str(&line)? else {
            panic!("a reader sent {line}");
        };
        let failed =
            |kind| Reply::Failed(hafen_api::Failure { kind, message: host.clone(), hint: String::new() });
        let body = match host.as_str() {
            "old" => failed(ErrorCode::Version),
            "busy" if !std::mem::replace(was_busy, true) => failed(ErrorCode::Busy),
            _ => Reply::Done { note: None },
        };
        let is_open = matches!(body, Reply::Done { .. });
        writeln!(stream.get_mut(), "{}", serde_json::to_string(&Numbered { number, body })?)?;
        if is_open {
            let welcome = Welcome { methods: [ListEvents::METHOD.to_owned()].into() };
            frame::write(stream.get_mut(), &Response::Ok(welcome), 4096)?;
            frame::read_body(&mut stream, 4096)?;
            frame::write(stream.get_mut(), &Response::Ok([0; 0]), 4096)?;
        }
        Ok(())
    }

    #[test]
    fn a_released_host_is_unsupported_and_the_others_still_reply() {
        let folder = tempfile::tempdir().expect("a folder");
        let socket = folder.path().join("daemon.sock");
        let listener = UnixListener::bind(&socket).expect("a socket");
        let mut cluster = Cluster::of_daemon(Client::connect(&socket, READ_TIMEOUT).expect("connected"));
        let _first = listener.accept().expect("the cluster's own connection");
        let daemon = std::thread::spawn(move || {
            let mut was_busy = false;
            (0..4).try_for_each(|_| answer(&listener, &mut was_busy))
        });
        let hosts = ["new", "old", "busy"].map(str::to_owned);
        let replies = cluster.read_all(&hosts, &ListEvents {}).expect("a running cluster");
        assert!(
            matches!(&replies[..], [Ok(_), Err(Failure::Unsupported { host, .. }), Ok(_)] if host == "old"),
            "{replies:?}"
        );
        daemon.join().expect("no panic").expect("four requests");
    }
}
