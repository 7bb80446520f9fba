//! Connects to the serial port or the VNC screen of a VM that libvirt or xl runs on this host.

use std::fs::{File, OpenOptions};
use std::io::{self, Read, Write};
use std::net::{IpAddr, Ipv4Addr, TcpStream};
use std::os::fd::OwnedFd;
use std::os::unix::fs::OpenOptionsExt;
use std::os::unix::net::UnixStream;
use std::sync::mpsc;
use std::thread;

use hafen_api::ConsoleKind;
use rustix::fs::{FlockOperation, OFlags, flock};
use rustix::termios::{OptionalActions, tcgetattr, tcsetattr};

use crate::{libvirt, xl};

/// The endpoint at which a hypervisor offers a console.
pub(crate) enum Endpoint {
    Terminal(String),
    Socket(String),
    /// An address of this host, and a port.
    Port(Option<IpAddr>, u16),
}

pub(crate) fn open(resource: &str, kind: ConsoleKind) -> Result<File, String> {
    let endpoint = match libvirt::console(resource, kind)? {
        Some(endpoint) => endpoint,
        None => xl::console(resource, kind)?.ok_or_else(String::new)?,
    };
    connect(endpoint)
        .map_err(|error| format!("cannot open the {} console of {resource}: {error}", kind.name()))
}

fn connect(endpoint: Endpoint) -> io::Result<File> {
    Ok(match endpoint {
        Endpoint::Socket(path) => OwnedFd::from(UnixStream::connect(path)?).into(),
        Endpoint::Port(address, port) => {
            let address = address.filter(|address| !address.is_unspecified());
            let stream = TcpStream::connect((address.unwrap_or(Ipv4Addr::LOCALHOST.into()), port))?;
            stream.set_nodelay(true)?;
            OwnedFd::from(stream).into()
        }
        Endpoint::Terminal(path) => {
            let flags = OFlags::NOCTTY.bits().cast_signed();
            let terminal = OpenOptions::new().read(true).write(true).custom_flags(flags).open(path)?;
            // Two readers would each get half of the output.
            flock(&terminal, FlockOperation::NonBlockingLockExclusive)
                .map_err(|_| io::Error::other("somebody else is using it"))?;
            let mut settings = tcgetattr(&terminal)?;
            settings.make_raw();
            tcsetattr(&terminal, OptionalActions::Now, &settings)?;
            terminal
        }
    })
}

/// Copies bytes in both directions until one side closes.
pub(crate) fn relay(console: File, input: impl Read + Send + 'static, output: File) -> io::Result<()> {
    let (ended, end) = mpsc::channel();
    let ways: [(Box<dyn Read + Send>, File); 2] =
        [(Box::new(input), console.try_clone()?), (Box::new(console), output)];
    for (mut from, mut to) in ways {
        let ended = ended.clone();
        // Not `io::copy`: it would splice, and a terminal does not support that.
        thread::spawn(move || {
            let mut buffer = [0; 16 << 10];
            while matches!(from.read(&mut buffer), Ok(length @ 1..) if to.write_all(&buffer[..length]).is_ok())
            {
            }
            ended.send(()).ok()
        });
    }
    end.recv().map_err(io::Error::other)
}
