//! Streams to single members, with one connection for each receiver and view.
//!
//! Frames are numbered. The receiver acknowledges those that it has delivered, and starts each connection with the number to
//! resume from. So a sender can reconnect, also to another address of the host, and no frame is lost or duplicated while both
//! share the view. Frames in transit are dropped when the view ends. The receiver accepts a connection only once it is in the
//! same view, so no frame arrives early.

use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use hafen_protocol::view::MESSAGE_BYTES_MAXIMUM;
use hafen_protocol::{Delivery, HostId, MemberId, View, ViewId};
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::sync::{Mutex as AsyncMutex, Notify, mpsc, watch};
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::{Instant, sleep, timeout};

use super::nodelist::NodeList;
use super::pulse::Heartbeat;
use crate::streams::{BoxStream, StreamTransport};

/// Limit of the backlog for one receiver (192 MiB). A sender that exceeds it loses its view.
pub(super) const STREAM_BYTES_MAXIMUM: usize = 192 << 20;

/// Version of the stream protocol.
const STREAM_VERSION: u32 = 1;
/// Size limit of a handshake message.
const HELLO_BYTES_MAXIMUM: usize = 4096;
/// Limit of concurrent incoming connections. Further ones wait.
const INCOMING_MAXIMUM: usize = 64;
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);
/// Timeout for the sender's handshake.
const HELLO_TIMEOUT: Duration = Duration::from_secs(5);
/// Timeout for the receiver to enter the sender's view.
const VIEW_TIMEOUT: Duration = Duration::from_secs(30);
/// Without an acknowledgement for this long, another address is tried.
const ACKNOWLEDGEMENT_TIMEOUT: Duration = Duration::from_secs(10);
const BACKOFF_MINIMUM: Duration = Duration::from_millis(20);
const BACKOFF_MAXIMUM: Duration = Duration::from_secs(1);

/// The sender's handshake message.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct StreamHello {
    version: u32,
    cluster: String,
    from: MemberId,
    to: MemberId,
    view: ViewId,
}

/// The receiver's reply to the handshake.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum HelloReply {
    /// The receiver has all frames up to this number.
    Resume(u64),
    /// The receiver rejects the stream, for this reason.
    Refused(String),
}

/// The single path for deliveries to the daemon. It serialises views and stream frames, so that a frame is delivered only in its
/// own view.
#[derive(Debug)]
pub(super) struct Gate {
    inner: AsyncMutex<Inner>,
    view: watch::Sender<Option<ViewId>>,
}

#[derive(Debug)]
struct Inner {
    deliveries: mpsc::Sender<Delivery>,
    view: Option<View>,
    /// Number of the last frame from each sender in this view.
    received: BTreeMap<MemberId, u64>,
}

/// Whether a view is the daemon's current one, a future one or a past one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ViewPosition {
    Now,
    Later,
    Over,
}

impl Gate {
    pub(super) fn new(deliveries: mpsc::Sender<Delivery>) -> Gate {
        let inner = Inner { deliveries, view: None, received: BTreeMap::new() };
        Gate { inner: AsyncMutex::new(inner), view: watch::Sender::new(None) }
    }

    /// Delivers anything but a stream frame. Waits while the daemon's queue is full.
    pub(super) async fn deliver(&self, delivery: Delivery) {
        let mut inner = self.inner.lock().await;
        let view = match &delivery {
            Delivery::View(view) => Some(Some(view.clone())),
            Delivery::Lost { .. } => Some(None),
            _ => None,
        };
        // Sending fails only if the daemon has ended, which aborts this task too.
        let _ = inner.deliveries.send(delivery).await;
        if let Some(view) = view {
            inner.received.clear();
            self.view.send_replace(view.as_ref().map(View::id));
            inner.view = view;
        }
    }

    async fn view_position(&self, view: ViewId) -> ViewPosition {
        match self.inner.lock().await.view.as_ref().map(View::id) {
            Some(now) if now == view => ViewPosition::Now,
            Some(now) if (now.ring.sequence, now.sequence) >= (view.ring.sequence, view.sequence) => {
                ViewPosition::Over
            }
            _ => ViewPosition::Later,
        }
    }

    /// Delivers a frame, unless it is a duplicate. Returns false if its view has ended or earlier frames are missing.
    async fn frame(&self, view: ViewId, from: MemberId, number: u64, bytes: Vec<u8>) -> bool {
        let mut inner = self.inner.lock().await;
        let member = inner.view.as_ref().is_some_and(|now| now.id() == view && now.contains(from));
        let last = inner.received.get(&from).copied().unwrap_or(0);
        if !member || number > last + 1 {
            return false;
        }
        if number == last + 1 {
            inner.received.insert(from, number);
            return inner.deliveries.send(Delivery::Stream { from, bytes }).await.is_ok();
        }
        true
    }

    async fn last(&self, view: ViewId, from: MemberId) -> Option<u64> {
        let inner = self.inner.lock().await;
        let member = inner.view.as_ref().is_some_and(|now| now.id() == view && now.contains(from));
        member.then(|| inner.received.get(&from).copied().unwrap_or(0))
    }
}

/// The sending side.
pub(super) struct Links {
    about: Arc<LinkContext>,
    pulse: Arc<Heartbeat>,
    state: Mutex<State>,
}

struct LinkContext {
    cluster: String,
    me: MemberId,
    transport: Arc<dyn StreamTransport>,
    addresses: Mutex<BTreeMap<HostId, Vec<String>>>,
}

#[derive(Default)]
struct State {
    view: Option<View>,
    open: BTreeMap<MemberId, Link>,
}

/// A stream to one member. Dropping it aborts its task.
struct Link {
    queue: mpsc::UnboundedSender<Vec<u8>>,
    waiting: Arc<AtomicUsize>,
    task: AbortHandle,
}

impl Drop for Link {
    fn drop(&mut self) {
        self.task.abort();
    }
}

fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Links {
    pub(super) fn new(
        cluster: String,
        me: MemberId,
        transport: Arc<dyn StreamTransport>,
        pulse: Arc<Heartbeat>,
    ) -> Links {
        let about = LinkContext { cluster, me, transport, addresses: Mutex::default() };
        Links { about: Arc::new(about), pulse, state: Mutex::default() }
    }

    pub(super) fn set_hosts(&self, list: &NodeList) {
        let addresses = list.hosts.iter().map(|(&id, host)| (id, host.addresses.clone())).collect();
        *locked(&self.about.addresses) = addresses;
    }

    /// Closes all streams if the delivery starts or ends a view. Call it before delivering.
    pub(super) fn notice(&self, delivery: &Delivery) {
        let view = match delivery {
            Delivery::View(view) => Some(view.clone()),
            Delivery::Lost { .. } => None,
            _ => return,
        };
        *locked(&self.state) = State { view, open: BTreeMap::new() };
    }

    /// Queues a frame for a member. Drops it if the member is not in the view.
    pub(super) fn send(&self, to: MemberId, bytes: Vec<u8>) {
        let mut state = locked(&self.state);
        let State { view, open } = &mut *state;
        let Some(view) = view.as_ref().filter(|view| view.contains(to)) else { return };
        let link = open.entry(to).or_insert_with(|| {
            let (queue, frames) = mpsc::unbounded_channel();
            let waiting = Arc::new(AtomicUsize::new(0));
            let outgoing = Outgoing {
                about: Arc::clone(&self.about),
                view: view.id(),
                to,
                waiting: Arc::clone(&waiting),
                unacknowledged: Mutex::default(),
                progress: Notify::new(),
            };
            Link { queue, waiting, task: tokio::spawn(outgoing.run(frames)).abort_handle() }
        });
        let waiting = link.waiting.fetch_add(bytes.len(), Ordering::Relaxed) + bytes.len();
        if bytes.len() > MESSAGE_BYTES_MAXIMUM || waiting > STREAM_BYTES_MAXIMUM {
            tracing::error!(host = %to.host, waiting, "the send queue of a stream is full, so the view is dropped");
            self.pulse.give_up();
            return;
        }
        let _ = link.queue.send(bytes);
    }
}

/// The task that sends one stream.
struct Outgoing {
    about: Arc<LinkContext>,
    view: ViewId,
    to: MemberId,
    waiting: Arc<AtomicUsize>,
    unacknowledged: Mutex<Unacknowledged>,
    progress: Notify,
}

#[derive(Default)]
struct Unacknowledged {
    frames: VecDeque<(u64, Arc<Vec<u8>>)>,
    last: u64,
}

impl Outgoing {
    /// Connects and reconnects until the queue is closed, trying the host's addresses in turn.
    async fn run(self, mut queue: mpsc::UnboundedReceiver<Vec<u8>>) {
        let (mut backoff, mut turn, mut reported) = (BACKOFF_MINIMUM, 0, String::new());
        loop {
            let addresses = locked(&self.about.addresses).get(&self.to.host).cloned().unwrap_or_default();
            let problem = if addresses.is_empty() {
                "the node list has no address of it".to_owned()
            } else {
                let address = &addresses[turn % addresses.len()];
                turn += 1;
                match self.connection(address, &mut queue).await {
                    Ok(()) => return,
                    Err(error) => format!("{address}: {error}"),
                }
            };
            if problem != reported {
                tracing::warn!(host = %self.to.host, "the stream to another host does not work: {problem}");
                reported = problem;
            }
            sleep(backoff).await;
            backoff = BACKOFF_MAXIMUM.min(backoff * 2);
        }
    }

    /// Runs one connection. Returns `Ok` only when the queue is closed.
    async fn connection(
        &self,
        address: &str,
        queue: &mut mpsc::UnboundedReceiver<Vec<u8>>,
    ) -> io::Result<()> {
        let slow = |_| io::Error::from(io::ErrorKind::TimedOut);
        let connecting = self.about.transport.connect(self.to.host, address);
        let stream = timeout(CONNECT_TIMEOUT, connecting).await.map_err(slow)??;
        let (mut read, mut write) = tokio::io::split(stream);
        let hello = StreamHello {
            version: STREAM_VERSION,
            cluster: self.about.cluster.clone(),
            from: self.about.me,
            to: self.to,
            view: self.view,
        };
        write_hello(&mut write, &hello).await?;
        let answer = timeout(VIEW_TIMEOUT, read_hello(&mut read)).await.map_err(slow)??;
        let through = match answer {
            HelloReply::Resume(through) => through,
            HelloReply::Refused(reason) => return Err(io::Error::other(reason)),
        };
        self.acknowledged(through);
        tokio::select! {
            end = self.write(&mut write, queue) => end,
            end = self.read_acknowledgements(&mut read) => end,
            end = self.watch() => end,
        }
    }

    async fn write(
        &self,
        write: &mut (impl AsyncWrite + Unpin),
        queue: &mut mpsc::UnboundedReceiver<Vec<u8>>,
    ) -> io::Result<()> {
        let again: Vec<(u64, Arc<Vec<u8>>)> = locked(&self.unacknowledged).frames.iter().cloned().collect();
        for (number, bytes) in again {
            write_frame(write, number, &bytes).await?;
        }
        while let Some(bytes) = queue.recv().await {
            let bytes = Arc::new(bytes);
            let number = {
                let mut unacknowledged = locked(&self.unacknowledged);
                unacknowledged.last += 1;
                let number = unacknowledged.last;
                unacknowledged.frames.push_back((number, Arc::clone(&bytes)));
                number
            };
            write_frame(write, number, &bytes).await?;
        }
        Ok(())
    }

    async fn read_acknowledgements(&self, read: &mut (impl AsyncRead + Unpin)) -> io::Result<()> {
        loop {
            let through = read.read_u64().await?;
            self.acknowledged(through);
        }
    }

    fn acknowledged(&self, through: u64) {
        let mut unacknowledged = locked(&self.unacknowledged);
        while let Some((number, bytes)) = unacknowledged.frames.front()
            && *number <= through
        {
            self.waiting.fetch_sub(bytes.len(), Ordering::Relaxed);
            unacknowledged.frames.pop_front();
        }
        self.progress.notify_one();
    }

    /// Fails when frames stay unacknowledged for [`ACKNOWLEDGEMENT_TIMEOUT`].
    async fn watch(&self) -> io::Result<()> {
        let mut since = Instant::now();
        loop {
            let moved = timeout(ACKNOWLEDGEMENT_TIMEOUT / 4, self.progress.notified()).await.is_ok();
            if moved || locked(&self.unacknowledged).frames.is_empty() {
                since = Instant::now();
            } else if since.elapsed() >= ACKNOWLEDGEMENT_TIMEOUT {
                return Err(io::Error::new(io::ErrorKind::TimedOut, "nothing is acknowledged"));
            }
        }
    }
}

/// Accepts incoming connections. Never returns.
pub(super) async fn accept(
    cluster: String,
    me: MemberId,
    mut accepted: mpsc::Receiver<(HostId, BoxStream)>,
    gate: Arc<Gate>,
) {
    let mut incoming = JoinSet::new();
    loop {
        tokio::select! {
            connection = accepted.recv(), if incoming.len() < INCOMING_MAXIMUM => match connection {
                Some((host, stream)) => {
                    let (cluster, gate) = (cluster.clone(), Arc::clone(&gate));
                    incoming.spawn(async move {
                        if let Err(error) = receive(&cluster, me, host, stream, &gate).await {
                            tracing::debug!(%host, "a stream ended: {error}");
                        }
                    });
                }
                None => return std::future::pending().await,
            },
            Some(_) = incoming.join_next() => {}
        }
    }
}

/// Serves one incoming connection.
async fn receive(
    cluster: &str,
    me: MemberId,
    host: HostId,
    stream: BoxStream,
    gate: &Gate,
) -> io::Result<()> {
    let slow = |_| io::Error::from(io::ErrorKind::TimedOut);
    let (mut read, mut write) = tokio::io::split(stream);
    let hello: StreamHello = timeout(HELLO_TIMEOUT, read_hello(&mut read)).await.map_err(slow)??;
    let refusal = if hello.version != STREAM_VERSION {
        Some(format!("it speaks version {} of streams, this is {STREAM_VERSION}", hello.version))
    } else if hello.cluster != cluster {
        Some(format!("it belongs to cluster '{}', this is '{cluster}'", hello.cluster))
    } else if hello.from.host != host {
        Some(format!("it claims to be host {}, but is host {host}", hello.from.host))
    } else if hello.to != me {
        Some("it expects another incarnation of this daemon".to_owned())
    } else {
        let arrival = timeout(VIEW_TIMEOUT, arrive(gate, hello.view)).await;
        (arrival != Ok(true)).then(|| "that view has ended on this host, or was never installed".to_owned())
    };
    let through = match refusal {
        None => gate.last(hello.view, hello.from).await,
        Some(reason) => {
            write_hello(&mut write, &HelloReply::Refused(reason.clone())).await?;
            return Err(io::Error::other(reason));
        }
    };
    let Some(through) = through else { return Ok(()) };
    write_hello(&mut write, &HelloReply::Resume(through)).await?;
    let mut views = gate.view.subscribe();
    loop {
        let (number, bytes) = tokio::select! {
            frame = read_frame(&mut read) => frame?,
            over = passed(&mut views, hello.view) => return over,
        };
        if !gate.frame(hello.view, hello.from, number, bytes).await {
            return Ok(());
        }
        write.write_u64(number).await?;
        write.flush().await?;
    }
}

/// Waits until the daemon is in this view. Returns false if it is already in a later one.
async fn arrive(gate: &Gate, view: ViewId) -> bool {
    let mut views = gate.view.subscribe();
    loop {
        match gate.view_position(view).await {
            ViewPosition::Now => return true,
            ViewPosition::Over => return false,
            ViewPosition::Later => {}
        }
        if views.changed().await.is_err() {
            return false;
        }
    }
}

/// Waits until this view is over.
async fn passed(views: &mut watch::Receiver<Option<ViewId>>, view: ViewId) -> io::Result<()> {
    let _ = views.wait_for(|now| *now != Some(view)).await;
    Ok(())
}

async fn write_hello<T: Serialize>(write: &mut (impl AsyncWrite + Unpin), words: &T) -> io::Result<()> {
    let bytes = serde_json::to_vec(words)?;
    write.write_u32(u32::try_from(bytes.len()).unwrap_or(u32::MAX)).await?;
    write.write_all(&bytes).await?;
    write.flush().await
}

async fn read_hello<T: for<'a> Deserialize<'a>>(read: &mut (impl AsyncRead + Unpin)) -> io::Result<T> {
    let length = read.read_u32().await? as usize;
    if length > HELLO_BYTES_MAXIMUM {
        return Err(io::Error::from(io::ErrorKind::InvalidData));
    }
    let mut bytes = vec![0; length];
    read.read_exact(&mut bytes).await?;
    Ok(serde_json::from_slice(&bytes)?)
}

async fn write_frame(write: &mut (impl AsyncWrite + Unpin), number: u64, bytes: &[u8]) -> io::Result<()> {
    write.write_u64(number).await?;
    write.write_u32(u32::try_from(bytes.len()).unwrap_or(u32::MAX)).await?;
    write.write_all(bytes).await?;
    write.flush().await
}

async fn read_frame(read: &mut (impl AsyncRead + Unpin)) -> io::Result<(u64, Vec<u8>)> {
    let number = read.read_u64().await?;
    let length = read.read_u32().await? as usize;
    if length > MESSAGE_BYTES_MAXIMUM {
        return Err(io::Error::from(io::ErrorKind::InvalidData));
    }
    let mut bytes = vec![0; length];
    read.read_exact(&mut bytes).await?;
    Ok((number, bytes))
}
