//! Tests of sessions on the shared sockets, with both protocols.

use hafen_rpc::{Code, frame};
use tokio::io::{AsyncBufReadExt, BufReader};

use super::*;

const RELEASED_REQUEST: &str = "{\"resource\":\"vm1\",\"kind\":\"serial\"}\n";
const RELEASED_REPLY: &str = "{\"Ok\":null}\nlogin: ";

fn host(name: &str, shared: &Path) -> Consoles {
    Consoles::open_to_others(name, shared.join(name), Some(shared.to_owned()))
}

/// Offers a serial console of vm1 on a host. It prints a prompt and closes.
fn offer_console(folder: &Path) {
    std::fs::create_dir_all(folder.join("vm1")).expect("a folder");
    let listener = UnixListener::bind(folder.join("vm1/serial")).expect("a socket");
    tokio::spawn(async move { listener.accept().await?.0.write_all(b"login: ").await });
}

async fn rest(mut stream: impl ByteStream) -> String {
    let mut text = String::new();
    stream.read_to_string(&mut text).await.expect("text");
    text
}

async fn exchange(stream: &mut BoxStream, body: &[u8]) -> Response {
    stream.write_u32(u32::try_from(body.len()).expect("short")).await.expect("written");
    stream.write_all(body).await.expect("written");
    wire::receive_as(stream, HANDSHAKE_BYTES_MAXIMUM).await.expect("a response")
}

#[tokio::test]
async fn a_session_offers_only_the_host_service_and_survives_garbage() {
    for name in ["host1", "host2"] {
        let shared = tempfile::tempdir().expect("a folder");
        let (first, _second) = (host("host1", shared.path()), host("host2", shared.path()));
        offer_console(&shared.path().join(name));
        let mut session = first.open(Request::Rpc { host: name.to_owned() }).await.expect("a session");
        let welcome: Response<Welcome> =
            wire::receive_as(&mut session, HANDSHAKE_BYTES_MAXIMUM).await.expect("a welcome");
        let methods = welcome.expect("methods").methods;
        let released = hafen_operations::hypervisor::released::methods();
        assert!(released.iter().all(|method| methods.contains(*method)), "{methods:?}");
        assert!(hafen_peer::released::methods().iter().all(|method| !methods.contains(*method)));
        for body in [r#"{"method":"pki.renewal","parameters":{}}"#, r#"{"caller":"host"}"#, "garbage"] {
            let response = exchange(&mut session, body.as_bytes()).await;
            assert_eq!(response.map_err(|error| error.code), Err(Code::UnknownRequest), "{body}");
        }
        let open = br#"{"method":"console.open","parameters":{"resource":"vm1","kind":"serial"}}"#;
        assert_eq!(exchange(&mut session, open).await, Ok(serde_json::Value::Null));
        assert_eq!(rest(session).await, "login: ");
    }
}

#[tokio::test]
async fn a_reader_reaches_no_other_method() {
    let shared = tempfile::tempdir().expect("a folder");
    let (first, _second) = (host("host1", shared.path()), host("host2", shared.path()));
    let (all, readable) = (hafen_host_service::welcome(), hafen_host_service::readable());
    let others: Vec<&String> = all.methods.difference(&readable.methods).collect();
    assert!(readable.offers::<hafen_operations::ListEvents>());
    assert!(
        ["console.open", "file.remove", "fix.apply"]
            .iter()
            .all(|one| others.iter().any(|other| other == one))
    );
    for name in ["host1", "host2"] {
        for method in &others {
            let mut session =
                first.open(Request::ReadRpc { host: name.to_owned() }).await.expect("a session");
            let welcome: Response<Welcome> =
                wire::receive_as(&mut session, HANDSHAKE_BYTES_MAXIMUM).await.expect("a welcome");
            assert_eq!(welcome.as_ref(), Ok(&readable));
            let call = format!(r#"{{"method":"{method}","parameters":{{}}}}"#);
            let error = exchange(&mut session, call.as_bytes()).await.expect_err("a refusal");
            assert_eq!(error, hafen_rpc::Request::parse(call.as_bytes()).expect("a request").unknown());
            assert_eq!(rest(session).await, "");
        }
    }
}

#[tokio::test]
async fn a_reader_cannot_use_the_tunnel_of_a_released_daemon() {
    let shared = tempfile::tempdir().expect("a folder");
    let listener = UnixListener::bind(shared.path().join("consoles-host2.sock")).expect("a socket");
    let first = host("host1", shared.path());
    let refusal = first.open(Request::ReadRpc { host: "host2".to_owned() }).await.err().expect("no RPC");
    assert_eq!(refusal.kind, ErrorCode::Version);
    assert_eq!(rest(listener.accept().await.expect("a connection").0).await, "");
}

#[tokio::test]
async fn an_oversize_frame_ends_the_session_with_an_error() {
    let shared = tempfile::tempdir().expect("a folder");
    let (first, _second) = (host("host1", shared.path()), host("host2", shared.path()));
    let mut session = first.open(Request::Rpc { host: "host2".to_owned() }).await.expect("a session");
    wire::receive(&mut session, HANDSHAKE_BYTES_MAXIMUM).await.expect("a welcome");
    session
        .write_u32(u32::try_from(frame::CLIENT_BYTES_MAXIMUM + 1).expect("it fits"))
        .await
        .expect("written");
    let response: Response =
        wire::receive_as(&mut session, HANDSHAKE_BYTES_MAXIMUM).await.expect("a response");
    assert_eq!(response.map_err(|error| error.kind), Err(FailureClass::Input));
    assert_eq!(rest(session).await, "");
}

#[tokio::test]
async fn a_released_daemon_gets_a_console() {
    let shared = tempfile::tempdir().expect("a folder");
    let _server = host("host2", shared.path());
    offer_console(&shared.path().join("host2"));
    let mut stream = UnixStream::connect(shared.path().join("consoles-host2.sock")).await.expect("a socket");
    stream.write_all(RELEASED_REQUEST.as_bytes()).await.expect("written");
    assert_eq!(rest(stream).await, RELEASED_REPLY);
}

#[tokio::test]
async fn a_released_daemon_is_called_in_its_own_protocol() {
    let shared = tempfile::tempdir().expect("a folder");
    let listener = UnixListener::bind(shared.path().join("consoles-host2.sock")).expect("a socket");
    let released = tokio::spawn(async move {
        let mut lines = Vec::new();
        for _ in 0..3 {
            let (mut stream, mut line) = (BufReader::new(listener.accept().await?.0), String::new());
            if stream.read_line(&mut line).await? > 0 {
                stream.write_all(RELEASED_REPLY.as_bytes()).await?;
            }
            lines.push(line);
        }
        Ok::<_, io::Error>(lines)
    });
    let (first, other) = (host("host1", shared.path()), || "host2".to_owned());
    let refusal = first.open(Request::Rpc { host: other() }).await.err().expect("no RPC");
    assert_eq!(refusal.kind, ErrorCode::Version);
    let console =
        Request::Console { resource: "vm1".to_owned(), host: Some(other()), kind: ConsoleKind::Serial };
    for request in [console, Request::Hypervisor { host: other() }] {
        assert_eq!(rest(first.open(request).await.expect("a tunnel")).await, "login: ");
    }
    let lines = released.await.expect("it ends").expect("lines");
    assert_eq!(lines, ["", RELEASED_REQUEST, "{\"resource\":\"\",\"kind\":null}\n"]);
    let gone = first.open(Request::Rpc { host: other() }).await.err().expect("no host");
    assert_eq!(gone.kind, ErrorCode::Unreachable, "a host that is off is not a released one");
}
