//! The blocking client with which a host calls a remote node.

use std::collections::BTreeSet;
use std::io;
use std::os::unix::net::UnixStream;
use std::time::{Duration, Instant};

use hafen_api::{ErrorCode, Failure, Reply, Request};
use hafen_peer::request::facts::ContainerImage;
use hafen_peer::{PeerAccess, PeerClient, timed_out, wire};
use hafen_protocol::remote::Link;
use hafen_system::network::resolve;
use hafen_system::{Code, Host, HostError};
use serde::Serialize;

use crate::{Call, CallReply, container};

/// A connection for one call to a remote node.
pub struct RemoteConnection(Transport);

enum Transport {
    Network(Box<PeerClient>),
    /// Through a remote node to one of its containers, with the bundle node's name.
    Relayed(Box<PeerClient>, String),
    /// To a container on this host, with the bundle node's name.
    Socket(UnixStream, String),
}

impl RemoteConnection {
    /// Connects to the remote node that has the link's certificate, or to the bundle node in the link's container.
    ///
    /// # Errors
    ///
    /// The connection fails, or the server has another certificate.
    pub fn open(host: &Host, name: &str, link: &Link, timeout: Duration) -> Result<Self, HostError> {
        if link.container.is_none() {
            return Ok(Self(Transport::Network(Self::over_network(host, name, link, timeout)?)));
        }
        if link.server.is_empty() {
            let socket = container::connect(&host.paths, name).map_err(|error| silent(name, &error))?;
            return Ok(Self(Transport::Socket(socket, name.to_owned())));
        }
        let mut client = Self::over_network(host, &link.server, link, timeout)?;
        done(client.exchange(&Call::Enter { node: name.to_owned() }, timeout)?)?;
        Ok(Self(Transport::Relayed(client, name.to_owned())))
    }

    fn over_network(
        host: &Host,
        name: &str,
        link: &Link,
        timeout: Duration,
    ) -> Result<Box<PeerClient>, HostError> {
        let config = host.credentials()?.remote_client(&link.certificate)?;
        let mut failed = HostError::input(format!("{} has no address", link.server), "");
        for address in resolve(&link.server, link.port)? {
            match PeerClient::open(config.clone(), 0, name.to_owned(), address, timeout) {
                // The resource's next operation waits behind this call, and its host is fenced if that never ends.
                Ok(client) => return client.notice_loss().map(|()| Box::new(client)),
                Err(error) => failed = error,
            }
        }
        Err(of_node(name, failed))
    }

    fn exchange(&mut self, message: &impl Serialize, timeout: Duration) -> Result<CallReply, HostError> {
        match &mut self.0 {
            Transport::Network(client) => client.exchange(message, timeout),
            Transport::Relayed(client, name) => client.exchange(message, timeout).map_err(|_| {
                silent(name, &io::Error::other("the call through its remote node got no answer"))
            }),
            Transport::Socket(socket, name) => {
                let timeout = Some(timeout.max(Duration::from_millis(1)));
                let sent = socket.set_write_timeout(timeout).and_then(|()| wire::write(socket, message));
                let waits = sent.and_then(|()| socket.set_read_timeout(timeout));
                waits.and_then(|()| wire::read(socket)).map_err(|error| silent(name, &timed_out(error)))
            }
        }
    }

    /// Makes the call. `reply` handles the requests that the node sends meanwhile.
    ///
    /// # Errors
    ///
    /// The connection breaks, or the final answer does not arrive within `timeout`.
    pub fn call(
        mut self,
        call: &Call,
        timeout: Duration,
        reply: impl Fn(Request) -> Reply,
    ) -> Result<CallReply, HostError> {
        let end = Instant::now() + timeout;
        let mut answer = self.exchange(call, timeout)?;
        while let CallReply::Question { request } = answer {
            answer = self.exchange(&reply(request), end.saturating_duration_since(Instant::now()))?;
        }
        Ok(answer)
    }

    /// Returns those of the images that the node would have to pull.
    ///
    /// # Errors
    ///
    /// The connection breaks, as it does with a node that does not know this call.
    pub fn find_missing_images(
        mut self,
        images: BTreeSet<ContainerImage>,
        timeout: Duration,
    ) -> Result<BTreeSet<ContainerImage>, HostError> {
        match self.exchange(&Call::FindMissingImages { images }, timeout)? {
            CallReply::MissingImages { images } => Ok(images),
            other => done(other).map(|()| BTreeSet::new()),
        }
    }

    /// Makes a call that belongs to no session.
    ///
    /// # Errors
    ///
    /// The node refuses the call, or does not answer within `timeout`.
    pub fn call_without_session(self, call: &Call, timeout: Duration) -> Result<(), HostError> {
        let refusal = |_| {
            Reply::Failed(Failure {
                kind: ErrorCode::Invalid,
                message: "no session".into(),
                hint: String::new(),
            })
        };
        done(self.call(call, timeout, refusal)?)
    }
}

fn done(answer: CallReply) -> Result<(), HostError> {
    match answer {
        CallReply::Done => Ok(()),
        CallReply::Refused { why } => Err(HostError::state(why, "")),
        _ => Err(HostError::state(
            "the node's answer is not understood",
            "Use the same version of hafen there",
        )),
    }
}

fn silent(node: &str, error: &io::Error) -> HostError {
    HostError::unreachable(container::silence(node, error), "Check the container's log")
}

/// Replaces an error's hint, which is written for hosts, with one for a remote node.
fn of_node(name: &str, error: HostError) -> HostError {
    let HostError::Refused { kind, code, what, .. } = error else { return error };
    let hint = match code {
        Code::PortClosed => format!("Start the service hafen-remote on {name}"),
        Code::NoResponse => {
            format!("Check that {name} is on, and that no firewall blocks its port")
        }
        _ => format!(
            "Stop pacemaker-remoted on {name} if it runs: Hafen does not speak its protocol. Then run `hafen token --remote`, and type \
             its line there"
        ),
    };
    HostError::Refused { kind, code, what, hint }
}
