//! The pipe to a program on another host, and the route of Xen's migration.

use std::io;
use std::net::{TcpListener, TcpStream};
use std::process::Command;
use std::time::Duration;

use hafen_peer::calls::InspectXenTarget;
use hafen_peer::pipe::Pipe;
use hafen_peer::{PeerAccess, xen};
use hafen_system::Code;
use tokio::io::AsyncRead;

use super::stage::{Stage, TIMEOUT};

/// The timeout of the tests that wait for it to expire.
const SHORT: Duration = Duration::from_secs(2);

/// Returns the ends of host 1, which calls, and of host 2.
fn ends(silence_timeout: Duration) -> [Pipe; 2] {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let calling = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
    [(calling, 2), (listener.accept().unwrap().0, 1)].map(|(socket, peer)| Pipe {
        socket,
        peer,
        silence_timeout,
    })
}

fn shell(script: &str) -> Command {
    let mut command = Command::new("sh");
    command.args(["-c", script]);
    command
}

fn block_on<T>(work: impl Future<Output = T>) -> T {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    runtime.block_on(async { tokio::time::timeout(TIMEOUT, work).await.unwrap() })
}

/// Runs a program on host 2 for the host `caller`. Returns its status, output and errors.
fn run(
    stage: &Stage,
    caller: u32,
    silence_timeout: Duration,
    program: Command,
    input: impl AsyncRead + Unpin,
) -> (io::Result<Option<i32>>, Vec<u8>, String) {
    let [own, other] = [caller, 2].map(|id| stage.host(id).credentials().unwrap());
    let ([calling, serving], mut output, mut errors) = (ends(silence_timeout), Vec::new(), Vec::new());
    let (status, _) = block_on(async {
        tokio::join!(calling.call(&own, input, &mut output, &mut errors), serving.serve(&other, program))
    });
    (status, output, String::from_utf8(errors).unwrap())
}

#[test]
fn bytes_errors_and_the_exit_status_arrive() {
    let input: Vec<u8> = (0..600_000_u32).map(|number| (number % 251) as u8).collect();
    let (status, output, errors) =
        run(&Stage::new(2), 1, TIMEOUT, shell("cat; echo late >&2; exit 3"), &input[..]);
    assert!(output == input);
    assert_eq!((status.unwrap(), errors.as_str()), (Some(3), "late\n"));
}

#[test]
fn the_reason_arrives_if_the_program_ends_in_the_middle_of_its_input() {
    let stage = Stage::new(2);
    let program = shell("head -c 1000000 >/dev/null; echo no memory >&2; kill -9 $$");
    let (status, _, errors) = run(&stage, 1, TIMEOUT, program, tokio::io::repeat(0));
    assert_eq!((status.unwrap(), errors.as_str()), (None, "no memory\n"));
    let (status, _, errors) = run(&stage, 1, TIMEOUT, Command::new("/absent/xl"), tokio::io::empty());
    assert!(status.is_err() && errors.starts_with("cannot run /absent/xl"), "{errors}");
}

#[test]
fn a_program_may_read_and_print_nothing_for_longer_than_the_timeout() {
    let program = shell(&format!("sleep {}; head -c 20000000 | wc -c", 2 * SHORT.as_secs()));
    let (status, output, _) = run(&Stage::new(2), 1, SHORT, program, tokio::io::repeat(0));
    assert_eq!((status.unwrap(), output.trim_ascii()), (Some(0), &b"20000000"[..]));
}

#[test]
fn a_host_that_falls_silent_ends_the_call() {
    let stage = Stage::new(2);
    let [own, other] = [1, 2].map(|id| stage.host(id).credentials().unwrap());
    let [calling, serving] = ends(SHORT);
    // With this timeout, the first heartbeat comes too late.
    let serving = Pipe { silence_timeout: 10 * TIMEOUT, ..serving };
    let (status, served) = block_on(async {
        let call = calling.call(&own, tokio::io::repeat(0), tokio::io::sink(), tokio::io::sink());
        tokio::join!(call, serving.serve(&other, shell("exec cat >/dev/null")))
    });
    assert_eq!(status.unwrap_err().kind(), io::ErrorKind::TimedOut);
    served.expect("the program has seen the end of its input");
}

#[test]
fn only_the_host_that_made_the_call_gets_the_program() {
    let stage = Stage::new(3);
    let mark = stage.host(2).paths.at("/has-run");
    let (status, ..) = run(&stage, 3, TIMEOUT, shell(&format!(": >{}", mark.display())), tokio::io::empty());
    assert!(status.is_err() && !mark.exists());
}

#[test]
fn a_migration_goes_to_its_address_or_where_ssh_would_go() {
    let mut stage = Stage::new(3);
    stage.tool(1, "ssh", r#"[ "$*" = "-G -- host2" ] && printf 'user root\nhostname 127.0.0.2\n'"#);
    stage.tool(2, "xl", r#"echo "$1"; echo warning >&2"#);
    for address in [None, Some("127.0.0.2")] {
        let (mut client, to) = xen::connect(stage.host(1), "host2", address).unwrap();
        assert_eq!(to.address.ip().to_string(), "127.0.0.2");
        let paths = ["/dev/null", "/it's; $(true)"].map(str::to_owned).into();
        let found = client.ask(&InspectXenTarget { paths }, TIMEOUT).unwrap();
        assert_eq!(
            (found.info.as_str(), found.list.as_str(), found.missing),
            ("info\nwarning\n", "list\n", vec![1])
        );
    }
    let error = |stage: &Stage, address| xen::connect(stage.host(1), "host2", Some(address)).err().unwrap();
    assert!(error(&stage, "127.0.0.3").to_string().contains("is not the host that is meant"));
    stage.close(2);
    stage.open_with(2, std::sync::Arc::new(super::port::Echoing));
    assert_eq!(error(&stage, "127.0.0.2").code(), Code::UnknownRequest);
}
