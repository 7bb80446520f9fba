//! The two processes that carry the stream of `xl migrate` over the peer port.

use std::env;
use std::io;
use std::os::fd::AsFd;
use std::process::Command;

use hafen_hypervisor::outcome::AgentError;
use hafen_hypervisor::program::quoted;
use hafen_hypervisor::xen::transfer::SEND_COMMAND;
use hafen_peer::calls::ReceiveXenDomain;
use hafen_peer::pipe::{Pipe, SILENCE_TIMEOUT};
use hafen_peer::{Call, Credentials, PeerAccess, PeerAddress, PeerClient};
use hafen_system::{Host, Paths};

/// Returns the shell command that `xl migrate` runs in place of ssh.
pub(super) fn sender(to: &PeerAddress) -> Result<String, AgentError> {
    let command = || {
        let (program, to) = (env::current_exe()?, serde_json::to_string(to)?);
        Ok(format!("exec {} ocf {SEND_COMMAND} {}", quoted(&program.to_string_lossy()), quoted(&to)))
    };
    command().map_err(|error: io::Error| AgentError::generic(format!("cannot find Hafen's program: {error}")))
}

/// Connects standard input and output to `xl migrate-receive` on the host `to`, and returns its exit status.
pub(crate) fn send(to: &str) -> i32 {
    run(async |credentials| {
        let to: PeerAddress = serde_json::from_str(to)?;
        let mut client = PeerClient::connect(credentials, &to).map_err(io::Error::other)?;
        client.ask(&ReceiveXenDomain {}, ReceiveXenDomain::TIMEOUT).map_err(io::Error::other)?;
        let pipe = Pipe { socket: client.into_socket(), peer: to.id, silence_timeout: SILENCE_TIMEOUT };
        let status =
            pipe.call(credentials, tokio::io::stdin(), tokio::io::stdout(), tokio::io::stderr()).await;
        status.map_err(|error| io::Error::other(format!("the connection to {} broke: {error}", to.name)))
    })
}

/// Runs `xl migrate-receive` for the host with the node ID `from`, whose socket is standard input.
pub(crate) fn receive(from: &str) -> i32 {
    run(async |credentials| {
        let socket = io::stdin().as_fd().try_clone_to_owned()?.into();
        let peer = from.parse().map_err(io::Error::other)?;
        let mut receiver = Command::new("xl");
        // The domain stays paused until `migrate_from`.
        receiver.args(["migrate-receive", "-p"]);
        Pipe { socket, peer, silence_timeout: SILENCE_TIMEOUT }.serve(credentials, receiver).await?;
        Ok(Some(0))
    })
}

fn run(work: impl AsyncFnOnce(&Credentials) -> io::Result<Option<i32>>) -> i32 {
    let run = || {
        let credentials = Host::this(Paths::default()).and_then(|host| host.credentials());
        let credentials = credentials.map_err(io::Error::other)?;
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let status = runtime.block_on(work(&credentials));
        // Dropping the runtime would wait for the next bytes on standard input.
        runtime.shutdown_background();
        status
    };
    run().inspect_err(|error| eprintln!("error: {error}")).ok().flatten().unwrap_or(1)
}
