//! Sends and receives Ethernet frames on an interface that needs no address.
#![expect(unsafe_code, reason = "rustix has no address type for packet sockets")]

use std::io;
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};

use rustix::io::Errno;
use rustix::net::addr::{SocketAddrArg, SocketAddrLen, SocketAddrOpaque};
use rustix::net::{AddressFamily, RecvFlags, SendFlags, SocketFlags, SocketType};

/// The kernel's `struct sockaddr_ll`.
#[repr(C)]
#[derive(Debug, Clone, Copy)]
struct LinkAddress {
    family: u16,
    /// The EtherType, in network byte order.
    protocol: u16,
    interface: u32,
    hardware_type: u16,
    packet_type: u8,
    address_bytes: u8,
    address: [u8; 8],
}

// SAFETY: the pointer is to a whole `sockaddr_ll`, which outlives the call.
unsafe impl SocketAddrArg for LinkAddress {
    unsafe fn with_sockaddr<R>(&self, call: impl FnOnce(*const SocketAddrOpaque, SocketAddrLen) -> R) -> R {
        call(std::ptr::from_ref(self).cast(), size_of::<Self>() as SocketAddrLen)
    }
}

/// A socket for the frames of one EtherType on one interface. The kernel adds and removes the Ethernet header. It never blocks.
#[derive(Debug)]
pub struct PacketSocket {
    socket: OwnedFd,
    broadcast: LinkAddress,
}

impl PacketSocket {
    /// Opens a socket on the interface with this index. Needs `CAP_NET_RAW`.
    pub fn open(interface: u32, ether_type: u16) -> io::Result<Self> {
        let flags = SocketFlags::CLOEXEC | SocketFlags::NONBLOCK;
        // Without a protocol, the socket receives nothing until it is bound, and so nothing from other interfaces.
        let socket = rustix::net::socket_with(AddressFamily::PACKET, SocketType::DGRAM, flags, None)?;
        let broadcast = LinkAddress {
            family: AddressFamily::PACKET.as_raw(),
            protocol: ether_type.to_be(),
            interface,
            hardware_type: 0,
            packet_type: 0,
            address_bytes: 6,
            address: [0xff; 8],
        };
        rustix::net::bind(&socket, &broadcast)?;
        Ok(Self { socket, broadcast })
    }

    /// Opens a socket on the interface with this name. Fails with `ENODEV` if there is none.
    pub fn open_named(interface: &str, ether_type: u16) -> io::Result<Self> {
        let any =
            rustix::net::socket_with(AddressFamily::UNIX, SocketType::DGRAM, SocketFlags::CLOEXEC, None)?;
        Self::open(rustix::net::netdevice::name_to_index(&any, interface)?, ether_type)
    }

    /// Sends a frame to all stations, from the interface's own MAC address.
    pub fn broadcast(&self, ether_type: u16, payload: &[u8]) -> io::Result<()> {
        self.send([0xff; 6], ether_type, payload)
    }

    /// Sends a frame to one MAC address, from the interface's own.
    pub fn send(&self, mac: [u8; 6], ether_type: u16, payload: &[u8]) -> io::Result<()> {
        let mut to = LinkAddress { protocol: ether_type.to_be(), ..self.broadcast };
        to.address[..6].copy_from_slice(&mac);
        rustix::net::sendto(&self.socket, payload, SendFlags::empty(), &to)?;
        Ok(())
    }

    /// Returns the next frame's payload, cut to the size of `buffer`, or `None` if no frame is waiting.
    pub fn receive<'b>(&self, buffer: &'b mut [u8]) -> io::Result<Option<&'b [u8]>> {
        match rustix::net::recv(&self.socket, &mut *buffer, RecvFlags::empty()) {
            Ok((length, _)) => Ok(Some(&buffer[..length])),
            Err(Errno::AGAIN) => Ok(None),
            Err(error) => Err(error.into()),
        }
    }
}

impl AsFd for PacketSocket {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.socket.as_fd()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_address_is_as_long_as_the_kernels() {
        assert_eq!(size_of::<LinkAddress>(), size_of::<libc::sockaddr_ll>());
    }
}
