//! A connection to one host's service, through the local daemon.

#[cfg(test)]
mod tests;

use std::io::{self, BufReader};
use std::os::unix::net::UnixStream;
use std::time::Duration;

use hafen_api::ErrorCode;
use hafen_client::Client;
use hafen_rpc::frame::{self, CLIENT_BYTES_MAXIMUM, HANDSHAKE_BYTES_MAXIMUM};
use hafen_rpc::{Call, FailureClass, Request, Response, Welcome};

use super::{ANSWER_TIMEOUT, HostAction, released};
use crate::{Cluster, Failure};

/// A session with a host's service. Its calls share one helper process, which ends with the session.
pub(crate) struct Session {
    pub(crate) host: String,
    stream: BufReader<UnixStream>,
    protocol: Protocol,
}

enum Protocol {
    Rpc(Welcome),
    /// The host, or the local daemon, has the previous release.
    Released(released::Adapter),
}

impl Session {
    pub(crate) fn open(client: &Client, host: &str) -> Result<Self, Failure> {
        match client.rpc(host) {
            Ok(stream) => Self::welcomed(stream, host, ANSWER_TIMEOUT),
            Err(error) if error.kind() == ErrorCode::Version => {
                let protocol = Protocol::Released(released::Adapter::default());
                Ok(Self { host: host.to_owned(), stream: BufReader::new(client.hypervisor(host)?), protocol })
            }
            Err(error) => Err(error.into()),
        }
    }

    /// Begins a session by reading the host's welcome from a new stream.
    pub(crate) fn welcomed(mut stream: UnixStream, host: &str, timeout: Duration) -> Result<Self, Failure> {
        let welcome =
            set_timeouts(&stream, timeout).and_then(|()| frame::read(&mut stream, HANDSHAKE_BYTES_MAXIMUM));
        let protocol = Protocol::Rpc(typed(host, welcome.map_err(|_| silent(host))?)?);
        Ok(Self { host: host.to_owned(), stream: BufReader::new(stream), protocol })
    }

    /// Whether the host has this call's method.
    pub(crate) fn offers<C: Call>(&self) -> bool {
        match &self.protocol {
            Protocol::Rpc(welcome) => welcome.offers::<C>(),
            Protocol::Released(adapter) => adapter.offers(C::METHOD),
        }
    }

    pub(crate) fn ask<C: Call>(&mut self, call: &C) -> Result<C::Reply, Failure> {
        self.ask_within(call, C::TIMEOUT)
    }

    /// Like [`Self::ask`], but waits at most `limit` for the reply.
    pub(crate) fn ask_within<C: Call>(&mut self, call: &C, limit: Duration) -> Result<C::Reply, Failure> {
        let unsupported = || Failure::Unsupported { host: self.host.clone(), method: C::METHOD };
        let request = typed(&self.host, Request::of(call))?;
        let ready = set_timeouts(self.stream.get_ref(), C::TIMEOUT.min(limit));
        let response: io::Result<Response<C::Reply>> = match &mut self.protocol {
            Protocol::Rpc(welcome) if !welcome.offers::<C>() => return Err(unsupported()),
            Protocol::Rpc(_) => ready
                .and_then(|()| frame::write(self.stream.get_mut(), &request, CLIENT_BYTES_MAXIMUM))
                .and_then(|()| frame::read(&mut self.stream, CLIENT_BYTES_MAXIMUM)),
            Protocol::Released(adapter) => {
                let request = released::to_released(request).ok_or_else(unsupported)?;
                ready.and_then(|()| adapter.exchange(&mut self.stream, &request))
            }
        };
        match response {
            Ok(response) => typed(&self.host, response),
            Err(_) => {
                // A late reply must not be mistaken for the reply to the next request.
                let _ = self.stream.get_ref().shutdown(std::net::Shutdown::Both);
                Err(silent(&self.host))
            }
        }
    }

    pub(crate) fn perform(&mut self, action: &HostAction) -> Result<(), Failure> {
        match action {
            HostAction::Balloon(call) => self.ask(call),
            HostAction::SetBaseline(call) => self.ask(call),
            HostAction::ReleaseDefinition(call) => self.ask(call),
        }
    }
}

fn set_timeouts(stream: &UnixStream, reply: Duration) -> io::Result<()> {
    stream.set_write_timeout(Some(ANSWER_TIMEOUT))?;
    stream.set_read_timeout(Some(reply))
}

fn typed<T>(host: &str, response: Response<T>) -> Result<T, Failure> {
    response.map_err(|error| match error.kind {
        FailureClass::Unreachable => Failure::Silent(format!("{host}: {error}")),
        _ => Failure::Machine(format!("{host}: {error}")),
    })
}

fn silent(host: &str) -> Failure {
    Failure::Silent(format!("{host} stopped answering. Check its daemon and its storage"))
}

impl Cluster {
    /// Calls a method of a host's service, in a session of its own. Needs an administrator.
    ///
    /// # Errors
    /// [`Failure::Machine`] with the method's own error, [`Failure::Unsupported`] if the host lacks the method,
    /// [`Failure::Daemon`] if the call was not sent, and [`Failure::Silent`] if it may or may not have run.
    pub fn call<C: Call>(&mut self, host: &str, call: &C) -> Result<C::Reply, Failure> {
        Session::open(self.running()?, host)?.ask(call)
    }

    /// Whether a host has this call's method. The check runs nothing there.
    pub fn host_offers<C: Call>(&mut self, host: &str) -> Result<bool, Failure> {
        Ok(Session::open(self.running()?, host)?.offers::<C>())
    }
}
