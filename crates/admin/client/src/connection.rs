//! A connection to a daemon, and its requests.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use hafen_api::{ChangeRecord, ConsoleKind, Edit, ErrorCode, Event, Numbered, Reply, Request, StatusReport};

use crate::{ClientError, LINE_BYTES_MAXIMUM, Waiting};

/// The date format in a CIB and in tools' output, that of `ctime(3)`.
pub const CTIME: &str = "%a %b %e %H:%M:%S %Y";

/// Timeout for reading the refusal of a daemon that has closed the connection.
const LAST_WORD_TIMEOUT: Duration = Duration::from_secs(1);
/// Timeout of the status request that finds out what the daemon is waiting for.
const STATUS_TIMEOUT: Duration = Duration::from_secs(2);

/// Whether a reply belongs to this request. A daemon that refuses without having read the request's number uses 0.
fn answers(answer: &Numbered<Reply>, number: u64) -> bool {
    answer.number == number || (answer.number == 0 && matches!(answer.body, Reply::Failed(_)))
}

/// Asks the daemon what it is waiting for.
fn what_keeps(path: &Path) -> Option<String> {
    match Client::connect(path, STATUS_TIMEOUT).and_then(|mut client| client.ask(Request::Status)) {
        Ok(Reply::Status(report)) => report.waiting_for,
        _ => None,
    }
}

/// Returns the current local time in the [`CTIME`] format.
pub fn written_now() -> String {
    jiff::ZonedDateTime::now().strftime(CTIME).to_string()
}

/// A connection to one daemon. Requests are sequential, and the timeout applies to each.
#[derive(Debug)]
pub struct Client {
    path: PathBuf,
    reader: BufReader<UnixStream>,
    timeout: Duration,
    last_number: u64,
    /// The user whose rights apply to requests. `None` means the connected user.
    user: Option<String>,
    /// Deadline until which requests wait for a restarting daemon.
    patient_until: Option<Instant>,
}

/// Limit of the time that a tool inside an agent waits for a restarting daemon.
const RESTART_WAIT_MAXIMUM: Duration = Duration::from_secs(60);
/// Delay between two attempts during that wait.
const RESTART_PAUSE: Duration = Duration::from_millis(100);

/// Returns how long a tool may wait for the daemon: two thirds of the calling agent's timeout. `None` outside an agent, or if no
/// executor's socket is next to the daemon's.
fn agent_wait_limit(socket: &Path) -> Option<Duration> {
    let timeout_ms: u64 = std::env::var("OCF_RESKEY_CRM_meta_timeout").ok()?.parse().ok()?;
    let limit = Duration::from_millis(timeout_ms / 3 * 2).min(RESTART_WAIT_MAXIMUM);
    socket.with_file_name("executor.sock").exists().then_some(limit)
}

fn open(path: &Path, patient_until: Option<Instant>) -> Result<BufReader<UnixStream>, ClientError> {
    loop {
        match UnixStream::connect(path) {
            Ok(stream) => return Ok(BufReader::new(stream)),
            Err(_) if patient_until.is_some_and(|until| Instant::now() < until) => {
                std::thread::sleep(RESTART_PAUSE)
            }
            Err(source) => return Err(ClientError::Connect { path: path.to_owned(), source }),
        }
    }
}

impl Client {
    /// Connects to the daemon at this socket. `timeout` limits each request, from sending to the reply.
    pub fn connect(path: &Path, timeout: Duration) -> Result<Self, ClientError> {
        Self::connect_until(path, timeout, None)
    }

    /// Like [`Client::connect`], for a tool that agents call. Inside an agent it waits for a restarting daemon, since an error
    /// would fail a healthy resource.
    pub fn connect_as_tool(path: &Path, timeout: Duration) -> Result<Self, ClientError> {
        Self::connect_until(path, timeout, agent_wait_limit(path).map(|limit| Instant::now() + limit))
    }

    fn connect_until(
        path: &Path,
        timeout: Duration,
        patient_until: Option<Instant>,
    ) -> Result<Self, ClientError> {
        let reader = open(path, patient_until)?;
        Ok(Self { path: path.to_owned(), reader, timeout, last_number: 0, user: None, patient_until })
    }

    /// Makes further requests with another user's rights. Root and `hacluster` may do this for any user, and the web console for
    /// users who are logged in.
    pub fn act_as(&mut self, user: &str) {
        self.user = Some(user.to_owned());
    }

    /// Path of the daemon's socket.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// The timeout of each request.
    pub fn timeout(&self) -> Duration {
        self.timeout
    }

    /// Replaces the connection with a new one to the same socket.
    pub fn reconnect(&mut self) -> Result<(), ClientError> {
        self.reader = open(&self.path, self.patient_until)?;
        Ok(())
    }

    /// Sends a request, and waits for the reply. A refusal is an error ([`ClientError::Refused`]).
    pub fn request(&mut self, request: Request) -> Result<Reply, ClientError> {
        let (path, is_drill) = (self.path.clone(), matches!(request, Request::FenceDrill { .. }));
        let _waiting = Waiting::asking(move || match is_drill {
            true => "the fence devices".to_owned(),
            false => what_keeps(&path).unwrap_or_else(|| "the answer of the host's daemon".to_owned()),
        });
        let may_repeat = matches!(
            request,
            Request::Status
                | Request::BriefStatus
                | Request::Cib { .. }
                | Request::SetAttribute { .. }
                | Request::QueryAttribute { .. }
                | Request::WhoAmI
        );
        while self.patient_until.is_some_and(|until| Instant::now() < until) {
            match self.ask(request.clone()) {
                Err(error)
                    if error.kind() == ErrorCode::NoCoordinator
                        || may_repeat && error.kind() == ErrorCode::UnknownOutcome =>
                {
                    std::thread::sleep(RESTART_PAUSE);
                    self.reader = open(&self.path, self.patient_until)?;
                }
                outcome => return outcome,
            }
        }
        self.ask(request)
    }

    fn ask(&mut self, request: Request) -> Result<Reply, ClientError> {
        let number = self.send(request)?;
        let deadline = Instant::now() + self.timeout;
        loop {
            let answer = self.receive(Some(deadline))?;
            if !answers(&answer, number) {
                continue;
            }
            return match answer.body {
                Reply::Failed(failure) => Err(ClientError::Refused(failure)),
                reply => Ok(reply),
            };
        }
    }

    /// Returns the cluster's status.
    pub fn status(&mut self) -> Result<StatusReport, ClientError> {
        match self.request(Request::Status)? {
            Reply::Status(report) => Ok(*report),
            other => Err(self.unexpected(&other)),
        }
    }

    /// Returns the states of hosts and resources, and their failures. A daemon that lacks this request sends the whole status.
    pub fn brief_status(&mut self) -> Result<StatusReport, ClientError> {
        match self.request(Request::BriefStatus) {
            Ok(Reply::Status(report)) => Ok(*report),
            Ok(_) | Err(ClientError::Refused(_)) => {
                // A daemon closes the connection after a request that it cannot read.
                self.reader = open(&self.path, self.patient_until)?;
                self.status()
            }
            Err(error) => Err(error),
        }
    }

    /// Returns the CIB as XML, with the status section if `status` is set.
    pub fn cib(&mut self, status: bool) -> Result<String, ClientError> {
        match self.request(Request::Cib { status })? {
            Reply::Xml { xml } => Ok(xml),
            other => Err(self.unexpected(&other)),
        }
    }

    /// Returns the scheduler's input for a transition that this daemon planned.
    pub fn transition_input(&mut self, number: u64) -> Result<String, ClientError> {
        match self.request(Request::TransitionInput { number })? {
            Reply::Xml { xml } => Ok(xml),
            other => Err(self.unexpected(&other)),
        }
    }

    /// Returns the daemon's history of configuration changes, oldest first.
    pub fn changes(&mut self) -> Result<Vec<ChangeRecord>, ClientError> {
        match self.request(Request::Changes)? {
            Reply::Changes { records } => Ok(records),
            other => Err(self.unexpected(&other)),
        }
    }

    /// Changes the configuration atomically, and waits until the change is acknowledged. Returns a note for the user, if there is
    /// one.
    pub fn change(
        &mut self,
        edits: Vec<Edit>,
        without_quorum: bool,
        origin: &str,
    ) -> Result<Option<String>, ClientError> {
        let written = Some(written_now());
        self.done(Request::Change { edits, without_quorum, origin: origin.to_owned(), written })
    }

    /// Sends a request whose reply is `Done`, and returns that reply's note.
    pub fn done(&mut self, request: Request) -> Result<Option<String>, ClientError> {
        match self.request(request)? {
            Reply::Done { note } => Ok(note),
            other => Err(self.unexpected(&other)),
        }
    }

    /// Streams the events with numbers above `after`. With `follow`, the stream continues until the connection ends.
    pub fn events(mut self, after: Option<u64>, follow: bool) -> Result<EventStream, ClientError> {
        let number = self.send(Request::Events { after, follow })?;
        Ok(EventStream { client: self, number, follow })
    }

    /// Connects to a VM's console on this host or another. The returned stream carries the console's raw data.
    pub fn console(
        self,
        resource: &str,
        host: Option<String>,
        kind: ConsoleKind,
    ) -> Result<UnixStream, ClientError> {
        self.into_stream(Request::Console { resource: resource.to_owned(), host, kind })
    }

    /// Opens a session with a host's service, on a separate connection. Fails with [`ErrorCode::Version`] if that host or this
    /// daemon has no RPC.
    pub fn rpc(&self, host: &str) -> Result<UnixStream, ClientError> {
        self.second()?.into_stream(Request::Rpc { host: host.to_owned() })
    }

    /// Like [`Self::rpc`], for one call that only reads. Waits at most `timeout` for the session.
    pub fn read_rpc(&self, host: &str, timeout: Duration) -> Result<UnixStream, ClientError> {
        Self { timeout, ..self.second()? }.into_stream(Request::ReadRpc { host: host.to_owned() })
    }

    /// Like [`Self::rpc`], with the protocol of the previous release.
    pub fn hypervisor(&self, host: &str) -> Result<UnixStream, ClientError> {
        self.second()?.into_stream(Request::Hypervisor { host: host.to_owned() })
    }

    /// Opens another connection to the same daemon.
    pub fn second(&self) -> Result<Self, ClientError> {
        Ok(Self { user: self.user.clone(), ..Self::connect(&self.path, self.timeout)? })
    }

    fn into_stream(mut self, request: Request) -> Result<UnixStream, ClientError> {
        // A console may send data at once, so read nothing beyond the reply.
        self.reader = BufReader::with_capacity(1, self.reader.into_inner());
        self.done(request)?;
        let stream = self.reader.into_inner();
        let set = stream.set_read_timeout(None).and_then(|()| stream.set_write_timeout(None));
        set.map(|()| stream).map_err(|source| ClientError::Broken { path: self.path.clone(), source })
    }

    /// Returns the error for a reply that does not fit its request.
    pub fn unexpected(&self, reply: &Reply) -> ClientError {
        let mut what = format!("{reply:?}");
        what.truncate(what.char_indices().nth(100).map_or(what.len(), |(index, _)| index));
        ClientError::Nonsense { path: self.path.clone(), what }
    }

    fn broken(&self, source: io::Error) -> ClientError {
        if matches!(source.kind(), io::ErrorKind::WouldBlock | io::ErrorKind::TimedOut) {
            return ClientError::TimedOut { path: self.path.clone(), after: self.timeout };
        }
        ClientError::Broken { path: self.path.clone(), source }
    }

    fn send(&mut self, body: Request) -> Result<u64, ClientError> {
        self.last_number += 1;
        let number = self.last_number;
        let body = match &self.user {
            Some(user) => Request::As { user: user.clone(), body: Box::new(body) },
            None => body,
        };
        let mut line = serde_json::to_vec(&Numbered { number, body })
            .map_err(|error| ClientError::Nonsense { path: self.path.clone(), what: error.to_string() })?;
        line.push(b'\n');
        let timeout = self.timeout;
        let stream = self.reader.get_mut();
        let written = stream.set_write_timeout(Some(timeout)).and_then(|()| stream.write_all(&line));
        written.map_err(|error| self.refused_or(error))?;
        Ok(number)
    }

    /// Converts a write error. A daemon that closed the connection may have sent a refusal first.
    fn refused_or(&mut self, error: io::Error) -> ClientError {
        let is_closed = matches!(error.kind(), io::ErrorKind::BrokenPipe | io::ErrorKind::ConnectionReset);
        // Any refusal is already in the socket's buffer.
        let last_message = is_closed.then(|| self.receive(Some(Instant::now() + LAST_WORD_TIMEOUT)));
        match last_message {
            Some(Ok(Numbered { body: Reply::Failed(failure), .. })) => ClientError::Refused(failure),
            _ => self.broken(error),
        }
    }

    fn receive(&mut self, deadline: Option<Instant>) -> Result<Numbered<Reply>, ClientError> {
        let left = deadline.map(|deadline| deadline.saturating_duration_since(Instant::now()));
        if left.is_some_and(|left| left.is_zero()) {
            return Err(ClientError::TimedOut { path: self.path.clone(), after: self.timeout });
        }
        self.reader.get_mut().set_read_timeout(left).map_err(|error| self.broken(error))?;
        let mut line = Vec::new();
        let read = (&mut self.reader).take(LINE_BYTES_MAXIMUM).read_until(b'\n', &mut line);
        read.map_err(|error| self.broken(error))?;
        if line.last() != Some(&b'\n') {
            return Err(self.broken(io::ErrorKind::UnexpectedEof.into()));
        }
        hafen_api::parse_status_line(&line)
            .map_or_else(|| serde_json::from_slice(&line), Ok)
            .map_err(|error| ClientError::Nonsense { path: self.path.clone(), what: error.to_string() })
    }
}

/// A stream of events. Without `follow`, it ends after the daemon's latest event.
#[derive(Debug)]
pub struct EventStream {
    client: Client,
    number: u64,
    follow: bool,
}

/// Closes an event stream when it is dropped, even while another thread waits for the next event.
#[derive(Debug)]
pub struct Hangup(UnixStream);

impl Drop for Hangup {
    fn drop(&mut self) {
        // The connection may already be closed.
        let _ = self.0.shutdown(std::net::Shutdown::Both);
    }
}

impl EventStream {
    /// Returns a handle that closes the stream from another thread.
    pub fn hangup(&self) -> Result<Hangup, ClientError> {
        let stream = self.client.reader.get_ref().try_clone();
        stream.map(Hangup).map_err(|error| self.client.broken(error))
    }
}

impl Iterator for EventStream {
    type Item = Result<Event, ClientError>;

    fn next(&mut self) -> Option<Self::Item> {
        let deadline = (!self.follow).then(|| Instant::now() + self.client.timeout);
        loop {
            match self.client.receive(deadline) {
                Ok(answer) if !answers(&answer, self.number) => {}
                Ok(answer) => {
                    return match answer.body {
                        Reply::Event(event) => Some(Ok(*event)),
                        Reply::Done { .. } => None,
                        Reply::Failed(failure) => Some(Err(ClientError::Refused(failure))),
                        other => Some(Err(self.client.unexpected(&other))),
                    };
                }
                Err(error) => return Some(Err(error)),
            }
        }
    }
}
