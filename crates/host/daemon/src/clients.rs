//! The daemon's socket for clients, with one task for each connection. Most requests are passed to the event loop. Those for
//! events, consoles and stored history are served here.

use std::fs;
use std::io::{self, Write};
use std::os::unix::fs::{PermissionsExt, chown};
use std::path::Path;
use std::sync::Arc;

use hafen_api::{ErrorCode, Failure, Numbered, Reply, Request};
use hafen_cib::acl::User;
use hafen_cib::acl::tokens::ApiToken;
use hafen_vm_config::secrets::{masked_cib, masked_patchset};
use tokio::io::AsyncWriteExt;
use tokio::net::unix::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{UnixListener, UnixStream};
use tokio::sync::{Semaphore, mpsc, oneshot, watch};

use self::caller::Caller;
use self::follow::Follower;
use self::incoming::{Incoming, ReadError};
use self::quotas::{ConnectionSlot, Memory, Quotas};
use self::tokens::TokenUses;
use crate::changes;
use crate::consoles::{self, Consoles};
use crate::log::{self, SharedEvents};
use crate::users::Peer;

mod caller;
mod follow;
mod incoming;
mod quotas;
mod tokens;

/// The group that may administer the cluster besides root, as in Pacemaker.
const GROUP: &str = "haclient";
/// Limit of requests from all connections that wait for the event loop.
const REQUESTS_MAXIMUM: usize = 64;
/// Limit of unsent replies on one connection.
const ANSWERS_MAXIMUM: usize = 16;
/// Limit of refused clients whose request is still read, so that the reply can carry its number. Further clients get the reply at
/// once, with the number 0.
const REFUSALS_MAXIMUM: usize = 16;

/// A message from a connection to the event loop.
pub(crate) enum ClientEvent {
    /// A request, with the channel for its reply.
    Asked {
        connection: u64,
        /// The requesting user. `None` if no ACL applies.
        user: Option<User>,
        body: Request,
        asker: ReplyTo,
    },
    /// Checks a user's right to a request that the connection serves itself.
    MayAsk { user: User, body: Request, answer: oneshot::Sender<Result<(), Failure>> },
    /// Gets the API tokens.
    Tokens { answer: oneshot::Sender<Vec<ApiToken>> },
    /// A connection has closed, so its pending requests need no reply.
    Gone { connection: u64 },
}

/// The destination of a reply. The request counts against the user's memory quota until it is answered.
pub(crate) struct ReplyTo {
    number: u64,
    answers: mpsc::Sender<EncodedReply>,
    memory: Memory,
}

/// An encoded reply.
struct EncodedReply {
    line: Vec<u8>,
    _memory: Memory,
}

impl ReplyTo {
    /// Sends the reply. It is dropped if the client has gone or does not read its replies.
    pub(crate) fn answer(self, body: Reply) {
        let mut memory = self.memory.another();
        let number = self.number;
        let mut line = line_of(&Numbered { number, body });
        if let Err(failure) = memory.take(line.len()) {
            line = line_of(&Numbered { number, body: Reply::Failed(failure) });
        }
        let _ = self.answers.try_send(EncodedReply { line, _memory: memory });
    }
}

/// State that all connections share.
#[derive(Clone)]
struct SharedState {
    requests: mpsc::Sender<ClientEvent>,
    store_dir: Arc<Path>,
    consoles: Consoles,
    events: Arc<SharedEvents>,
    latest: watch::Receiver<u64>,
    token_uses: TokenUses,
}

impl SharedState {
    /// Asks the event loop whether a user may make a request.
    async fn may_ask(&self, user: &User, body: &Request) -> Result<(), Failure> {
        let (answer, answered) = oneshot::channel();
        let event = ClientEvent::MayAsk { user: user.clone(), body: body.clone(), answer };
        self.requests.send(event).await.map_err(|_| ending())?;
        answered.await.map_err(|_| ending())?
    }

    /// Whether secrets are masked for a user. A hypervisor session could read them anyway.
    async fn masks_for(&self, user: Option<User>) -> bool {
        let Some(user) = user else { return false };
        self.may_ask(&user, &Request::Hypervisor { host: String::new() }).await.is_err()
    }

    async fn transition_input(&self, number: u64, user: Option<User>) -> io::Result<Reply> {
        let (folder, masks) = (Arc::clone(&self.store_dir), self.masks_for(user).await);
        let read = move || match log::input(&folder, number) {
            Ok(xml) if masks => Reply::Xml { xml: masked_cib(&xml).unwrap_or_default() },
            Ok(xml) => Reply::Xml { xml },
            Err(error) => no_input(number, &error),
        };
        Ok(tokio::task::spawn_blocking(read).await?)
    }

    async fn changes(&self, user: Option<User>) -> io::Result<Reply> {
        let (folder, masks) = (Arc::clone(&self.store_dir), self.masks_for(user).await);
        let read = move || {
            let mut records = changes::all(&folder);
            for record in records.iter_mut().filter(|_| masks) {
                record.undo = record.undo.as_deref().and_then(masked_patchset);
            }
            Reply::Changes { records }
        };
        Ok(tokio::task::spawn_blocking(read).await?)
    }
}

/// Listens on the socket, and returns the channel of messages for the event loop.
pub(crate) fn start(
    socket: &Path,
    store_dir: &Path,
    consoles: Consoles,
    events: Arc<SharedEvents>,
    latest: watch::Receiver<u64>,
) -> io::Result<mpsc::Receiver<ClientEvent>> {
    match fs::remove_file(socket) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
        _ => {}
    }
    let listener = UnixListener::bind(socket)?;
    permit(socket)?;
    let (requests, receiver) = mpsc::channel(REQUESTS_MAXIMUM);
    let (store_dir, token_uses) = (Arc::from(store_dir), TokenUses::default());
    let surroundings = SharedState { requests, store_dir, consoles, events, latest, token_uses };
    tokio::spawn(accept(listener, Quotas::default(), surroundings));
    Ok(receiver)
}

/// Sets the socket's permissions: root only, plus the group [`GROUP`] if it exists and the daemon runs as root.
fn permit(socket: &Path) -> io::Result<()> {
    let group = rustix::process::geteuid()
        .is_root()
        .then(|| hafen_sys::UserDatabase::default().group(GROUP))
        .flatten();
    let mode = match group {
        Some(group) => {
            chown(socket, None, Some(group.gid))?;
            0o660
        }
        None => 0o600,
    };
    fs::set_permissions(socket, fs::Permissions::from_mode(mode))
}

async fn accept(listener: UnixListener, quotas: Quotas, surroundings: SharedState) {
    let refusals = Arc::new(Semaphore::new(REFUSALS_MAXIMUM));
    let mut connection = 0;
    loop {
        let Ok((stream, _)) = listener.accept().await else {
            // Out of file descriptors. Wait for a connection to close.
            tokio::time::sleep(std::time::Duration::from_millis(100)).await;
            continue;
        };
        let Ok(peer) = Peer::of(&stream) else { continue };
        let slot = match quotas.connect(peer.limited()) {
            Ok(slot) => slot,
            Err(failure) => {
                if let Ok(turn) = Arc::clone(&refusals).try_acquire_owned() {
                    let memory = quotas.outside();
                    tokio::spawn(async move {
                        let (read, mut write) = stream.into_split();
                        // An I/O error here concerns only the client.
                        let _ = refuse(&mut Incoming::new(read, memory), &mut write, failure).await;
                        drop(turn);
                    });
                } else if let Ok(mut stream) = stream.into_std() {
                    // A new socket has room for one line, and the client can read it after the close.
                    let _ = stream.write_all(&line_of(&Numbered { number: 0, body: Reply::Failed(failure) }));
                }
                continue;
            }
        };
        connection += 1;
        let surroundings = surroundings.clone();
        tokio::spawn(async move {
            let requests = surroundings.requests.clone();
            // An I/O error here concerns only the client.
            let _ = converse(connection, stream, peer, &slot, surroundings).await;
            let _ = requests.send(ClientEvent::Gone { connection }).await;
        });
    }
}

/// Answers a complete or partial request with a failure, and gives the client time to read it.
async fn refuse(
    incoming: &mut Incoming<OwnedReadHalf>,
    write: &mut OwnedWriteHalf,
    failure: Failure,
) -> io::Result<()> {
    let number = incoming.number().await;
    send(write, &Numbered { number, body: Reply::Failed(failure) }).await?;
    incoming.ignore().await;
    Ok(())
}

async fn converse(
    connection: u64,
    stream: UnixStream,
    peer: Peer,
    slot: &ConnectionSlot,
    surroundings: SharedState,
) -> io::Result<()> {
    let mut caller = Caller::of(peer).await;
    let (read, mut write) = stream.into_split();
    let mut incoming = Incoming::new(read, slot.memory());
    let (answers, mut answered) = mpsc::channel::<EncodedReply>(ANSWERS_MAXIMUM);
    loop {
        let line = tokio::select! {
            line = incoming.line() => line,
            Some(answer) = answered.recv() => {
                write.write_all(&answer.line).await?;
                continue;
            }
        };
        let line = match line {
            Ok(line) => line,
            Err(ReadError::Gone) => return Ok(()),
            Err(ReadError::Refused(failure)) => return refuse(&mut incoming, &mut write, failure).await,
        };
        let asked = serde_json::from_slice::<Numbered<Request>>(&line.bytes);
        drop(line.bytes);
        let Numbered { number, body } = match asked {
            Ok(asked) => asked,
            Err(error) => return send(&mut write, &Numbered { number: 0, body: no_request(&error) }).await,
        };
        let reply = match caller.admit(body, &surroundings).await {
            Err(failure) => Reply::Failed(failure),
            Ok((Request::Events { after, follow }, user)) => {
                let follower = Follower { number, follow, user, peer, surroundings };
                return follower.send(after, &mut incoming, &mut write).await;
            }
            Ok((
                body @ (Request::Console { .. }
                | Request::Rpc { .. }
                | Request::ReadRpc { .. }
                | Request::Hypervisor { .. }),
                user,
            )) => match surroundings.consoles.open(body.clone()).await {
                Ok(console) => {
                    send(&mut write, &Numbered { number, body: Reply::Done { note: None } }).await?;
                    tokio::select! {
                        () = consoles::carry(tokio::io::join(incoming.into_rest(), write), console) => {}
                        () = caller::until_refused(peer, user, &body, &surroundings) => {}
                    }
                    return Ok(());
                }
                Err(failure) => Reply::Failed(failure),
            },
            Ok((Request::TransitionInput { number }, user)) => {
                surroundings.transition_input(number, user).await?
            }
            Ok((Request::CheckToken { secret }, _)) => surroundings.check_token(&secret).await,
            Ok((Request::TokenUses, _)) => surroundings.last_uses().await,
            Ok((Request::Changes, user)) => surroundings.changes(user).await?,
            Ok((body, user)) => {
                let asker = ReplyTo { number, answers: answers.clone(), memory: line.memory };
                let event = ClientEvent::Asked { connection, user, body, asker };
                surroundings.requests.send(event).await.map_err(|_| io::ErrorKind::BrokenPipe)?;
                continue;
            }
        };
        send(&mut write, &Numbered { number, body: reply }).await?;
    }
}

fn ending() -> Failure {
    Failure {
        kind: ErrorCode::NoCoordinator,
        message: "the daemon is about to end".to_owned(),
        hint: "try again in a few seconds".to_owned(),
    }
}

fn no_input(transition: u64, error: &io::Error) -> Reply {
    Reply::Failed(Failure {
        kind: ErrorCode::NotFound,
        message: format!("this host has no input of a transition {transition} ({error})"),
        hint: "Ask the host that was coordinator at the time, with the number from its `plan` event"
            .to_owned(),
    })
}

fn no_request(error: &serde_json::Error) -> Reply {
    Reply::Failed(Failure {
        kind: ErrorCode::Version,
        message: format!("the daemon does not understand the request ({error})"),
        hint: "Use a program of the daemon's version".to_owned(),
    })
}

fn line_of(answer: &Numbered<Reply>) -> Vec<u8> {
    // These types always serialise to JSON.
    let mut line = serde_json::to_vec(answer).unwrap_or_default();
    line.push(b'\n');
    line
}

async fn send(write: &mut OwnedWriteHalf, answer: &Numbered<Reply>) -> io::Result<()> {
    write.write_all(&line_of(answer)).await
}

#[cfg(test)]
mod tests;
