//! Connects a process on this host to the standard input and output of a program on another, as ssh does.
//!
//! A call on the peer port asks for the program. The daemon there passes the connection's socket to a new process, and both ends
//! begin a second TLS session on it. So the data does not pass through a daemon, and a restart of one does not interrupt it.
//!
//! The caller sends raw bytes. The other end sends a `Report` in each frame.

use std::io;
use std::net::TcpStream;
use std::pin::pin;
use std::process::{Command, Stdio};
use std::time::Duration;

use hafen_system::HostError;
use rustix::net::sockopt;
use rustls::pki_types::ServerName;
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::process::Child;
use tokio::sync::mpsc;
use tokio::time::timeout;
use tokio_rustls::{TlsAcceptor, TlsConnector};

use crate::{Credentials, pki, wire};

/// Time without a sign of the other host, after which either end gives up.
pub const SILENCE_TIMEOUT: Duration = Duration::from_secs(20);
/// Number of heartbeats within that time.
const HEARTBEATS: u32 = 4;
/// Time for the rest of the output after the program has exited. A process that it has left behind may keep the pipes open.
const OUTPUT_TIMEOUT: Duration = Duration::from_secs(1);
const INPUT_BUFFER_BYTES: usize = 256 << 10;
const OUTPUT_BUFFER_BYTES: usize = 4 << 10;
/// Number of reports that may wait to be sent.
const REPORTS_MAXIMUM: usize = 16;

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Report {
    Output(Vec<u8>),
    Error(Vec<u8>),
    /// Tells a program that is busy from a host that is gone.
    Heartbeat,
    /// The program's exit status, or `None` after a signal.
    Exit(Option<i32>),
}

/// One end of a connection whose call has succeeded.
#[derive(Debug)]
pub struct Pipe {
    pub socket: TcpStream,
    /// The node ID of the other host.
    pub peer: u32,
    /// [`SILENCE_TIMEOUT`], except in tests.
    pub silence_timeout: Duration,
}

impl Pipe {
    /// Sends `input` to the program, and copies what it prints. Returns its exit status, or `None` if a signal ended it.
    ///
    /// # Errors
    /// The connection breaks, or the other host is silent for too long.
    pub async fn call(
        self,
        credentials: &Credentials,
        input: impl AsyncRead + Unpin,
        mut output: impl AsyncWrite + Unpin,
        mut errors: impl AsyncWrite + Unpin,
    ) -> io::Result<Option<i32>> {
        let connector = TlsConnector::from(credentials.client_offering(&[]).map_err(io::Error::other)?);
        let name = ServerName::try_from(pki::host_dns_name(self.peer)).map_err(io::Error::other)?;
        let stream =
            timeout(self.silence_timeout, connector.connect(name, registered(self.socket)?)).await??;
        let (mut from_peer, mut to_peer) = tokio::io::split(stream);
        let sending = async {
            // If this fails, the reports have the reason.
            let _ = copy(input, &mut to_peer).await;
            let _ = to_peer.shutdown().await;
            std::future::pending().await
        };
        let receiving = async {
            loop {
                let report = wire::receive_as(&mut from_peer, wire::FRAME_BYTES_MAXIMUM);
                match timeout(self.silence_timeout, report).await?? {
                    Report::Output(bytes) => wire::send(&mut output, &bytes).await?,
                    Report::Error(bytes) => wire::send(&mut errors, &bytes).await?,
                    Report::Heartbeat => {}
                    Report::Exit(status) => return Ok(status),
                }
            }
        };
        tokio::select! {
            never = sending => never,
            status = receiving => status,
        }
    }

    /// Runs the program for the caller, until it exits. A broken connection only ends its input, so that it can clean up.
    ///
    /// # Errors
    /// The caller is not the expected host, or the program cannot be started.
    pub async fn serve(self, credentials: &Credentials, program: Command) -> io::Result<()> {
        // The kernel ends the connection if the caller does not acknowledge the heartbeats.
        let silence_ms = u32::try_from(self.silence_timeout.as_millis()).unwrap_or(u32::MAX);
        sockopt::set_tcp_user_timeout(&self.socket, silence_ms)?;
        let acceptor = TlsAcceptor::from(credentials.server(false).map_err(io::Error::other)?);
        let mut stream = timeout(self.silence_timeout, acceptor.accept(registered(self.socket)?)).await??;
        let certificate = stream.get_ref().1.peer_certificates().and_then(<[_]>::first);
        if certificate.and_then(pki::host_of) != Some(self.peer) {
            return Err(io::ErrorKind::PermissionDenied.into());
        }
        let mut child = match spawn(program) {
            Ok(child) => child,
            Err(error) => {
                let report = Report::Error(format!("{error}\n").into_bytes());
                wire::send(&mut stream, &wire::encode(&report)?).await?;
                return Err(io::Error::other(error));
            }
        };
        let (mut from_peer, to_peer) = tokio::io::split(stream);
        let input = child.stdin.take();
        let mut receiving = pin!(async {
            if let Some(input) = input {
                let _ = copy(&mut from_peer, input).await;
            }
            // Closing a socket with unread data would discard the last reports.
            let _ = copy(from_peer, tokio::io::sink()).await;
        });
        let (reports, queue) = mpsc::channel(REPORTS_MAXIMUM);
        let mut reporting = pin!(async {
            tokio::join!(
                watch(child, reports),
                send_reports(queue, to_peer, self.silence_timeout / HEARTBEATS)
            );
        });
        tokio::select! {
            () = &mut receiving => reporting.await,
            () = &mut reporting => drop(timeout(self.silence_timeout, receiving).await),
        }
        Ok(())
    }
}

fn registered(socket: TcpStream) -> io::Result<tokio::net::TcpStream> {
    socket.set_nonblocking(true)?;
    tokio::net::TcpStream::from_std(socket)
}

fn spawn(mut program: Command) -> Result<Child, HostError> {
    let failed = HostError::system("run", program.get_program().to_owned());
    program.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    tokio::process::Command::from(program).spawn().map_err(failed)
}

/// Copies until the end of the input, and holds nothing back: the programs at both ends wait for each other's messages.
async fn copy(mut from: impl AsyncRead + Unpin, mut to: impl AsyncWrite + Unpin) -> io::Result<()> {
    let mut buffer = vec![0; INPUT_BUFFER_BYTES];
    while let length @ 1.. = from.read(&mut buffer).await? {
        wire::send(&mut to, &buffer[..length]).await?;
    }
    Ok(())
}

/// Reports what the program prints, and then its exit.
async fn watch(mut child: Child, reports: mpsc::Sender<Report>) {
    let output = report_output(child.stdout.take(), Report::Output, &reports);
    let errors = report_output(child.stderr.take(), Report::Error, &reports);
    let mut printing = pin!(async { tokio::join!(output, errors) });
    let status = tokio::select! {
        _ = &mut printing => child.wait().await,
        status = child.wait() => {
            let _ = timeout(OUTPUT_TIMEOUT, printing).await;
            status
        }
    };
    let _ = reports.send(Report::Exit(status.ok().and_then(|status| status.code()))).await;
}

async fn report_output(
    output: Option<impl AsyncRead + Unpin>,
    report: fn(Vec<u8>) -> Report,
    reports: &mpsc::Sender<Report>,
) {
    let Some(mut output) = output else { return };
    let mut buffer = vec![0; OUTPUT_BUFFER_BYTES];
    while let Ok(length @ 1..) = output.read(&mut buffer).await {
        let _ = reports.send(report(buffer[..length].to_vec())).await;
    }
}

/// Sends the reports until the last one, or until the connection breaks.
async fn send_reports(
    mut queue: mpsc::Receiver<Report>,
    mut to: impl AsyncWrite + Unpin,
    interval: Duration,
) {
    while let Some(report) = timeout(interval, queue.recv()).await.unwrap_or(Some(Report::Heartbeat)) {
        let Ok(frame) = wire::encode(&report) else { return };
        if wire::send(&mut to, &frame).await.is_err() {
            return;
        }
    }
}
