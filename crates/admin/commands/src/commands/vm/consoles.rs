//! `hafen vm console` and `hafen vm screen`.

use std::io::{self, IsTerminal, Read, Write};
use std::net::{Ipv4Addr, Shutdown, TcpListener, TcpStream};
use std::os::unix::net::UnixStream;
use std::thread;

use hafen_api::ConsoleKind;
use rustix::termios::{OptionalActions, tcgetattr, tcsetattr};

use super::{configuration, known};
use crate::arguments::ConnectionOptions;
use crate::exit::{WrongInput, error_text};
use crate::target;

/// Ctrl-]
const ESCAPE: u8 = 0x1d;

/// Connects to a VM's console on the host where the VM runs.
fn open(vm: &str, kind: ConsoleKind, connection: &ConnectionOptions) -> anyhow::Result<UnixStream> {
    let mut client = target::connect(connection)?;
    known(&configuration(&mut client)?, vm)?;
    let report = client.status()?.resources.into_iter().find(|one| one.id == vm);
    let host = report.and_then(|one| one.hosts.into_iter().next());
    let host = host.ok_or_else(|| WrongInput(format!("{vm} is not running")))?;
    Ok(client.console(vm, Some(host), kind)?)
}

/// Copies without buffering until one side closes or the byte `end` is read. Returns whether `end` was read.
fn copy(mut from: impl Read, mut to: impl Write, end: Option<u8>) -> bool {
    let mut buffer = [0; 16 << 10];
    while let Ok(length @ 1..) = from.read(&mut buffer) {
        let until = buffer[..length].iter().position(|byte| Some(*byte) == end);
        if to.write_all(&buffer[..until.unwrap_or(length)]).and_then(|()| to.flush()).is_err()
            || until.is_some()
        {
            return until.is_some();
        }
    }
    false
}

pub(super) fn serial(vm: &str, connection: &ConnectionOptions) -> anyhow::Result<()> {
    let console = open(vm, ConsoleKind::Serial, connection)?;
    let typing = console.try_clone()?;
    eprintln!("Connected to {vm}. Leave with Ctrl-]");
    let before = io::stdin().is_terminal().then(|| tcgetattr(io::stdin())).transpose()?;
    if let Some(mut raw) = before.clone() {
        raw.make_raw();
        tcsetattr(io::stdin(), OptionalActions::Now, &raw)?;
    }
    // The output continues after standard input has ended.
    thread::spawn(move || {
        copy(io::stdin(), &typing, Some(ESCAPE)) && typing.shutdown(Shutdown::Both).is_ok()
    });
    copy(console, io::stdout(), None);
    if let Some(before) = before {
        tcsetattr(io::stdin(), OptionalActions::Now, &before)?;
    }
    eprintln!("\nThe connection to {vm} has ended.");
    Ok(())
}

pub(super) fn screen(vm: &str, port: u16, connection: &ConnectionOptions) -> anyhow::Result<()> {
    open(vm, ConsoleKind::Screen, connection)?;
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, port));
    let listener = listener.map_err(|error| WrongInput(format!("cannot listen on port {port}: {error}")))?;
    let port = listener.local_addr()?.port();
    outln!("The screen of {vm} is at vnc://127.0.0.1:{port}, until Ctrl-C.");
    outln!("From another computer, forward the port first: ssh -L {port}:127.0.0.1:{port} HOST");
    loop {
        let (viewer, _) = listener.accept()?;
        if let Err(error) =
            open(vm, ConsoleKind::Screen, connection).and_then(|screen| Ok(join(viewer, screen)?))
        {
            eprintln!("hafen: {}", error_text(&error));
        }
    }
}

fn join(viewer: TcpStream, screen: UnixStream) -> io::Result<()> {
    viewer.set_nodelay(true)?;
    let (from_viewer, to_screen) = (viewer.try_clone()?, screen.try_clone()?);
    thread::spawn(move || {
        copy(from_viewer, &to_screen, None);
        to_screen.shutdown(Shutdown::Both)
    });
    thread::spawn(move || {
        copy(screen, &viewer, None);
        viewer.shutdown(Shutdown::Both)
    });
    Ok(())
}
