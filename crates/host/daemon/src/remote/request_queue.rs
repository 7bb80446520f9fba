//! Relays the requests of agents and users on a remote node to the cluster. The node opens no connections, so a request travels
//! in a host's call. Outside of an operation, it waits for the next monitor.

use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::sync::Arc;
use std::{fs, io};

use hafen_api::{ErrorCode, Failure, Numbered, Reply, Request};
use hafen_remote_link::{CallReply, Caller};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{UnixListener, UnixStream};
use tokio::sync::{Mutex, mpsc, oneshot};
use tokio::time::{Duration, timeout};

/// Limit of requests that wait for a call.
const REQUESTS_MAXIMUM: usize = 64;
const REQUEST_BYTES_MAXIMUM: u64 = 1 << 20;
/// Time that a call waits for a further request after relaying one, because a command sends several.
const NEXT_REQUEST_TIMEOUT: Duration = Duration::from_millis(200);
/// Limit of requests that a call relays after its own result is known.
const LATE_REQUESTS_MAXIMUM: usize = 8;

type QueuedRequest = (Request, oneshot::Sender<Reply>);

/// The queue of waiting requests. Any call may relay them.
#[derive(Clone)]
pub(super) struct RequestQueue(Arc<Mutex<mpsc::Receiver<QueuedRequest>>>);

impl RequestQueue {
    /// Listens on the same socket path as a host's daemon, for root only.
    pub(super) fn listen(socket: &Path) -> io::Result<Self> {
        let _ = fs::remove_file(socket);
        let listener = UnixListener::bind(socket)?;
        fs::set_permissions(socket, fs::Permissions::from_mode(0o600))?;
        let (sender, receiver) = mpsc::channel(REQUESTS_MAXIMUM);
        tokio::spawn(async move {
            loop {
                match listener.accept().await {
                    Ok((stream, _)) => drop(tokio::spawn(serve(stream, sender.clone()))),
                    Err(_) => tokio::time::sleep(NEXT_REQUEST_TIMEOUT).await,
                }
            }
        });
        Ok(Self(Arc::new(Mutex::new(receiver))))
    }

    async fn next(&self) -> Option<QueuedRequest> {
        self.0.lock().await.recv().await
    }

    /// Relays `own_request` (the daemon's own request) and the queued requests to the host until the call's result is known, then sends
    /// the result.
    pub(super) async fn relay(
        self,
        mut caller: Caller,
        own_request: Option<Request>,
        mut answered: oneshot::Receiver<CallReply>,
    ) -> io::Result<()> {
        if let Some(own_request) = own_request {
            caller.ask(own_request).await?;
        }
        let answer = loop {
            tokio::select! {
                biased;
                answer = &mut answered => break answer.map_err(io::Error::other)?,
                Some((request, asker)) = self.next() => drop(asker.send(caller.ask(request).await?)),
            }
        };
        for count in 0..LATE_REQUESTS_MAXIMUM {
            let wait = if count == 0 { Duration::ZERO } else { NEXT_REQUEST_TIMEOUT };
            let Ok(Some((request, asker))) = timeout(wait, self.next()).await else { break };
            drop(asker.send(caller.ask(request).await?));
        }
        caller.answer(&answer).await;
        Ok(())
    }
}

/// Serves one client, one request at a time.
async fn serve(stream: UnixStream, request_queue: mpsc::Sender<QueuedRequest>) -> io::Result<()> {
    let (read, mut write) = stream.into_split();
    let mut reader = BufReader::new(read);
    loop {
        let mut line = Vec::new();
        if (&mut reader).take(REQUEST_BYTES_MAXIMUM).read_until(b'\n', &mut line).await? == 0 {
            return Ok(());
        }
        let Numbered::<Request> { number, body } = serde_json::from_slice(&line)?;
        let (asker, replied) = oneshot::channel();
        let _ = request_queue.try_send((body, asker));
        let body = replied.await.unwrap_or_else(|_| {
            let message = "no host of the cluster has answered this remote node".to_owned();
            Reply::Failed(Failure {
                kind: ErrorCode::UnknownOutcome,
                message,
                hint: "See `hafen status` on a host".to_owned(),
            })
        });
        let mut bytes = serde_json::to_vec(&Numbered { number, body })?;
        bytes.push(b'\n');
        write.write_all(&bytes).await?;
    }
}
