//! Addresses of interfaces and of iSCSI portals.

use std::fmt;
use std::net::{IpAddr, SocketAddr};
use std::str::FromStr;

use serde::{Deserialize, Serialize};

const ISCSI_PORT: u16 = 3260;

/// An address with the length of its network's prefix.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Cidr {
    pub address: IpAddr,
    /// The prefix length, in bits.
    pub prefix: u8,
}

/// Returns the bits of an address, left-aligned in 128 bits.
fn bits(address: IpAddr) -> u128 {
    match address {
        IpAddr::V4(address) => u128::from(u32::from(address)) << 96,
        IpAddr::V6(address) => address.into(),
    }
}

impl Cidr {
    /// Whether an address is in this network.
    pub fn contains(self, other: IpAddr) -> bool {
        self.address.is_ipv4() == other.is_ipv4()
            && (bits(self.address) ^ bits(other)).leading_zeros() >= self.prefix.into()
    }

    /// Whether the network consists of this one address (/32 or /128).
    pub(crate) fn is_single(self) -> bool {
        self.prefix == if self.address.is_ipv4() { 32 } else { 128 }
    }

    /// Whether the address is the network address or the broadcast address of an IPv4 network.
    pub(crate) fn is_reserved(self) -> bool {
        let IpAddr::V4(address) = self.address else { return false };
        let mask = u32::MAX.checked_shr(self.prefix.into()).unwrap_or(0);
        self.prefix < 31 && [0, mask].contains(&(u32::from(address) & mask))
    }
}

impl FromStr for Cidr {
    type Err = String;

    /// Parses `ADDRESS/PREFIX`. The prefix may be a netmask.
    fn from_str(text: &str) -> Result<Self, String> {
        let (address, prefix) = text.trim().split_once('/').unwrap_or((text.trim(), ""));
        let address: IpAddr = address.parse().map_err(|_| format!("'{address}' is not an IP address"))?;
        let of_mask = |mask: std::net::Ipv4Addr| {
            let mask = u32::from(mask);
            (mask.leading_ones() + mask.trailing_zeros() == 32).then_some(mask.leading_ones() as u8)
        };
        let most = if address.is_ipv4() { 32 } else { 128 };
        match prefix.parse().ok().or_else(|| of_mask(prefix.parse().ok()?)) {
            Some(prefix) if (1..=most).contains(&prefix) => Ok(Self { address, prefix }),
            _ if prefix.is_empty() => Err(format!("{address} lacks the length of its network's prefix")),
            _ => Err(format!("'{prefix}' is not a prefix length from 1 to {most}")),
        }
    }
}

impl TryFrom<String> for Cidr {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        text.parse()
    }
}

impl From<Cidr> for String {
    fn from(cidr: Cidr) -> Self {
        cidr.to_string()
    }
}

impl fmt::Display for Cidr {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}/{}", self.address, self.prefix)
    }
}

/// The address and port on which an iSCSI target listens.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Portal(pub SocketAddr);

impl Portal {
    /// Formats the portal, without the port if that is the default.
    pub(crate) fn short(self) -> String {
        if self.0.port() == ISCSI_PORT { self.0.ip().to_string() } else { self.to_string() }
    }
}

impl FromStr for Portal {
    type Err = String;

    /// Parses an address with an optional port. Also accepts the form that `iscsiadm` prints, with a comma and the portal group.
    fn from_str(text: &str) -> Result<Self, String> {
        let plain = text.split(',').next().unwrap_or_default().trim();
        let bare =
            || plain.trim_matches(['[', ']']).parse().map(|address| SocketAddr::new(address, ISCSI_PORT));
        plain.parse().or_else(|_| bare()).map(Self).map_err(|_| format!("'{text}' is not an IP address"))
    }
}

impl fmt::Display for Portal {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(formatter)
    }
}
