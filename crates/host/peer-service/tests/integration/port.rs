//! The peer port, over loopback.

use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use hafen_peer::calls::{Echo, Hello};
use hafen_peer::pki::{self, Authority, HostKey};
use hafen_peer::request::{JoinReply, JoinRequest, Joiner, PeerRefusal};
use hafen_peer::token::Token;
use hafen_peer::{Credentials, Handler, PeerAddress, PeerClient, PeerPort, StreamConnector, wire};
use hafen_rpc::{Call, Caller, Open, Request, Response, Welcome};
use hafen_system::{FailureClass, disk};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

const TIMEOUT: Duration = Duration::from_secs(20);

fn host_files(folder: &Path, authority: &Authority, id: u32) -> Credentials {
    let key = HostKey::generate().unwrap();
    let name = format!("host{id}");
    let pem = authority.sign(&key.request(&name).unwrap(), &name, id).unwrap();
    disk::write_whole(&folder.join(pki::CA_FILE), authority.certificate_pem().as_bytes(), 0o644).unwrap();
    disk::write_whole(&folder.join(pki::HOST_FILE), pem.as_bytes(), 0o644).unwrap();
    disk::write_whole(&folder.join(pki::HOST_KEY_FILE), key.key_pem().as_bytes(), 0o600).unwrap();
    Credentials::load(folder).unwrap()
}

/// A handler that accepts hosts 1 and 2 as members, and answers echo requests.
pub(super) struct Echoing;

impl Handler for Echoing {
    fn is_member(&self, id: u32) -> bool {
        id <= 2
    }

    fn methods(&self) -> Welcome {
        Welcome { methods: [Echo::METHOD.to_owned()].into() }
    }

    fn call(&self, from: u32, request: Request) -> Response {
        Ok((request.into_call::<Echo>()?.number + u64::from(from)).into())
    }

    fn join(&self, _request: JoinRequest) -> JoinReply {
        JoinReply::Refused(PeerRefusal {
            kind: FailureClass::Input,
            code: None,
            what: "heard".into(),
            hint: String::new(),
        })
    }
}

struct Stage {
    runtime: Arc<tokio::runtime::Runtime>,
    end: Arc<tokio::sync::Notify>,
    port: Option<PeerPort>,
    address: SocketAddr,
    authority: Authority,
    folder: tempfile::TempDir,
}

impl Stage {
    fn new() -> Self {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        let (runtime, end) = (Arc::new(runtime), Arc::new(tokio::sync::Notify::new()));
        let (driven, until) = (Arc::clone(&runtime), Arc::clone(&end));
        std::thread::spawn(move || driven.block_on(until.notified()));
        let folder = tempfile::tempdir().unwrap();
        let authority = Authority::generate("c1").unwrap();
        let credentials = host_files(&folder.path().join("1"), &authority, 1);
        let any: SocketAddr = "127.0.0.1:0".parse().unwrap();
        let port = runtime.block_on(PeerPort::open(&credentials, &[any], Arc::new(Echoing))).unwrap();
        let address = port.addresses[0];
        Self { runtime, end, port: Some(port), address, authority, folder }
    }

    fn credentials(&self, id: u32) -> Credentials {
        host_files(&self.folder.path().join(id.to_string()), &self.authority, id)
    }

    fn to(&self, id: u32) -> PeerAddress {
        PeerAddress { id, name: format!("host{id}"), address: self.address }
    }
}

impl Drop for Stage {
    fn drop(&mut self) {
        self.end.notify_one();
    }
}

fn joiner() -> JoinRequest {
    JoinRequest::Join(Box::new(Joiner {
        manages_guest_nodes: true,
        secret: "s".into(),
        name: "host3".into(),
        certificate_request: String::new(),
        addresses: Vec::new(),
        chosen: Default::default(),
        version: String::new(),
    }))
}

#[test]
fn hosts_know_each_other_by_their_certificates() {
    let stage = Stage::new();
    let mut client = PeerClient::connect(&stage.credentials(2), &stage.to(1)).unwrap();
    for number in 0..3 {
        let reply = client.ask(&Echo { number }, TIMEOUT).unwrap();
        assert_eq!(reply, number + 2, "the port knows who asks");
    }
}

#[test]
fn nobody_else_gets_in() {
    let stage = Stage::new();
    let mut removed = PeerClient::connect(&stage.credentials(3), &stage.to(1)).unwrap();
    let error = removed.ask(&Hello {}, TIMEOUT).unwrap_err().to_string();
    assert!(error.contains("host 3 is not in this cluster's nodelist"), "{error}");

    let other = Authority::generate("c1").unwrap();
    let foreign = host_files(&stage.folder.path().join("foreign"), &other, 2);
    let error =
        PeerClient::connect(&foreign, &stage.to(1)).err().expect("another cluster's host").to_string();
    assert!(error.contains("of another authority"), "{error}");

    let wrong =
        PeerClient::connect(&stage.credentials(2), &stage.to(7)).err().expect("not host 7").to_string();
    assert!(wrong.contains("not the host that is meant"), "{wrong}");
}

#[test]
fn a_token_pins_the_cluster_before_anything_is_sent() {
    let stage = Stage::new();
    let fingerprint = stage.authority.fingerprint().unwrap();
    let token = Token { issuer: 1, expires: 0, secret: [1; 16], fingerprint };
    let mut client = PeerClient::connect_to_join(&token, "host1", stage.address).unwrap();
    let error = client.ask_to_join(&joiner(), TIMEOUT).unwrap_err().to_string();
    assert!(error.contains("heard"), "{error}");

    let elsewhere = Token { fingerprint: [9; 32], ..token.clone() };
    let error =
        PeerClient::connect_to_join(&elsewhere, "host1", stage.address).err().expect("pinned").to_string();
    assert!(error.contains("another authority") && error.contains("Nothing was sent"), "{error}");

    let issuer = Token { issuer: 2, ..token };
    assert!(PeerClient::connect_to_join(&issuer, "host1", stage.address).is_err(), "another host's token");
}

#[test]
fn streams_are_handed_on() {
    let mut stage = Stage::new();
    let connector = StreamConnector::new(&stage.credentials(2)).unwrap();
    let consoles = StreamConnector::for_consoles(&stage.credentials(2)).unwrap();
    let mut port = stage.port.take().unwrap();
    let address = stage.address;
    stage.runtime.block_on(async {
        let mut near = connector.connect(1, address).await.unwrap();
        near.write_all(b"hello").await.unwrap();
        near.flush().await.unwrap();
        let (from, mut far) = port.streams.recv().await.unwrap();
        let mut bytes = [0; 5];
        far.read_exact(&mut bytes).await.unwrap();
        assert_eq!((from, &bytes), (2, b"hello"));
        assert!(connector.connect(9, address).await.is_err(), "not the host that was meant");

        let mut near = consoles.connect(1, address).await.unwrap();
        near.write_all(b"login").await.unwrap();
        near.flush().await.unwrap();
        let (from, mut far) = port.consoles.recv().await.unwrap();
        far.read_exact(&mut bytes).await.unwrap();
        assert_eq!((from, &bytes), (2, b"login"));
        assert!(port.streams.try_recv().is_err(), "the bus has nothing to do with consoles");
    });
}

#[test]
fn the_sessions_of_clients_leave_room_for_their_host() {
    let mut stage = Stage::new();
    let connector = StreamConnector::for_sessions(&stage.credentials(2)).unwrap();
    let (mut port, address) = (stage.port.take().unwrap(), stage.address);
    let open = wire::encode(&Open { caller: Caller::Client }).unwrap();
    let sessions = stage.runtime.block_on(async {
        let mut sessions = Vec::new();
        // More than a host may have for its own calls.
        for _ in 0..20 {
            let mut near = connector.connect(1, address).await.unwrap();
            wire::send(&mut near, &open).await.unwrap();
            sessions.push((near, port.sessions.recv().await.unwrap()));
        }
        sessions
    });
    assert!(sessions.iter().all(|(_, (from, _))| *from == 2));
    assert!(is_served(&stage, 2));
}

#[test]
fn garbage_and_silence_harm_nobody() {
    use std::io::{Read, Write};
    let stage = Stage::new();
    let mut open = Vec::new();
    for _ in 0..200 {
        if let Ok(mut socket) = std::net::TcpStream::connect(stage.address) {
            let _ = socket.write_all(b"GET / HTTP/1.0\r\n\r\n");
            open.push(socket);
        }
    }
    for socket in &mut open {
        socket.set_read_timeout(Some(TIMEOUT)).unwrap();
        let mut rest = Vec::new();
        let _ = socket.read_to_end(&mut rest);
    }
    let mut client = PeerClient::connect(&stage.credentials(2), &stage.to(1)).unwrap();
    assert!(client.ask(&Echo { number: 1 }, TIMEOUT).is_ok());
}

/// Opens a connection from this loopback address, and sends nothing.
fn idle(stage: &Stage, from: [u8; 4]) -> Option<tokio::net::TcpStream> {
    stage.runtime.block_on(async {
        let socket = tokio::net::TcpSocket::new_v4().unwrap();
        socket.bind((from, 0).into()).unwrap();
        socket.connect(stage.address).await.ok()
    })
}

fn is_served(stage: &Stage, id: u32) -> bool {
    let client = PeerClient::connect(&stage.credentials(id), &stage.to(1));
    client.and_then(|mut client| client.ask(&Echo { number: 1 }, TIMEOUT)).is_ok()
}

#[test]
fn members_get_in_while_unknown_clients_fill_their_slots() {
    let stage = Stage::new();
    let from_many: Vec<_> = (1..=100).map(|last| idle(&stage, [127, 0, 1, last])).collect();
    assert!(is_served(&stage, 2), "many addresses");
    drop(from_many);
    let from_one: Vec<_> = (1..=100).map(|_| idle(&stage, [127, 0, 2, 1])).collect();
    assert!(is_served(&stage, 2), "one address");
    drop(from_one);
    // These clients complete the TLS handshake, and never send a token.
    let fingerprint = stage.authority.fingerprint().unwrap();
    let token = Token { issuer: 1, expires: 0, secret: [1; 16], fingerprint };
    let joiners: Vec<_> =
        (0..40).map(|_| PeerClient::connect_to_join(&token, "host1", stage.address).ok()).collect();
    assert!(is_served(&stage, 2), "joiners");
    let mut joiner_after = PeerClient::connect_to_join(&token, "host1", stage.address).unwrap();
    let answer = joiner_after.ask_to_join(&joiner(), TIMEOUT).unwrap_err().to_string();
    assert!(answer.contains("heard"), "who has something to say is heard, too: {answer}");
    drop(joiners);
}

#[test]
fn a_member_with_many_connections_leaves_room_for_others() {
    let stage = Stage::new();
    let credentials = stage.credentials(2);
    let many: Vec<_> = (0..300).map(|_| PeerClient::connect(&credentials, &stage.to(1)).ok()).collect();
    assert!(is_served(&stage, 1));
    drop(many);
}

#[test]
fn a_client_without_a_complete_request_is_cut_off_however_slowly_it_sends() {
    use std::io::{Read, Write};
    let mut stage = Stage::new();
    stage.port = None;
    let any: SocketAddr = "127.0.0.1:0".parse().unwrap();
    let limit = Duration::from_millis(300);
    let credentials = stage.credentials(1);
    let opened = PeerPort::open_with(&credentials, std::slice::from_ref(&any), Arc::new(Echoing), limit);
    let port = stage.runtime.block_on(opened).unwrap();
    stage.address = port.addresses[0];
    // A handshake that arrives byte by byte, beginning with the header of a long TLS record.
    let mut slow = std::net::TcpStream::connect(stage.address).unwrap();
    slow.write_all(&[22, 3, 1, 0x3f, 0xff, 1, 0, 0x3f, 0xfb]).unwrap();
    let dripping = (0..2000).any(|_| {
        std::thread::sleep(Duration::from_millis(10));
        slow.write_all(&[3]).is_err()
    });
    assert!(dripping, "it was cut off");
    // A complete handshake, and then no request.
    let fingerprint = stage.authority.fingerprint().unwrap();
    let token = Token { issuer: 1, expires: 0, secret: [1; 16], fingerprint };
    let is_cut_off = || {
        let mut silent = PeerClient::connect_to_join(&token, "host1", stage.address).unwrap();
        std::thread::sleep(limit * 2);
        silent.ask_to_join(&joiner(), TIMEOUT).unwrap_err().to_string().contains("does not answer")
    };
    assert!((0..20).any(|_| is_cut_off()));
    // A connection that sends no data at all.
    let mut raw = std::net::TcpStream::connect(stage.address).unwrap();
    raw.set_read_timeout(Some(TIMEOUT)).unwrap();
    let end = raw.read(&mut [0; 1]);
    let closed = match &end {
        Ok(bytes) => *bytes == 0,
        Err(error) => error.kind() == std::io::ErrorKind::ConnectionReset,
    };
    assert!(closed, "{end:?}");
    drop(port);
}

#[test]
fn a_closed_port_is_reported() {
    let stage = Stage::new();
    let mut to = stage.to(1);
    to.address = "127.0.0.1:1".parse().unwrap();
    let error = PeerClient::connect(&stage.credentials(2), &to).err().expect("nobody").to_string();
    assert!(error.contains("does not answer") && error.contains("start the daemon"), "{error}");
}
