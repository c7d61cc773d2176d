//! Socket addresses and their `sockaddr` encoding.

use crate::preload::kernel::net::socket::Address;
use crate::preload::prelude::*;
use crate::protocol::ipv6_address;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, SocketAddrV4};

/// Returns the `N` bytes at `offset` of a `sockaddr`, or `EINVAL` if it is too short.
fn field<const N: usize>(bytes: &[u8], offset: usize) -> SysResult<[u8; N]> {
    bytes
        .get(offset..)
        .and_then(<[u8]>::first_chunk)
        .copied()
        .ok_or(EINVAL)
}

/// Returns the address that binds all interfaces: `::` for `AF_INET6`, or else `0.0.0.0`.
pub fn wildcard(domain: usize) -> IpAddr {
    if domain == AF_INET6 {
        Ipv6Addr::UNSPECIFIED.into()
    } else {
        Ipv4Addr::UNSPECIFIED.into()
    }
}

/// Converts the simulator's address of a socket, which is always IPv4, to the host's IPv6 address.
pub fn as_ipv6(address: SocketAddrV4) -> SocketAddr {
    (ipv6_address(*address.ip()), address.port()).into()
}

/// Returns the simulator's address of a socket. Fails for an IPv6 address outside the hosts'
/// network, because there is no route to it.
pub fn as_ipv4(address: SocketAddr) -> SysResult<SocketAddrV4> {
    match address {
        SocketAddr::V4(address) => Ok(address),
        SocketAddr::V6(ipv6) => {
            let ip = Ipv4Addr::from_bits(ipv6.ip().to_bits() as u32);
            let ipv4 = SocketAddrV4::new(ip, ipv6.port());
            (as_ipv6(ipv4) == address)
                .then_some(ipv4)
                .ok_or(ENETUNREACH)
        }
    }
}

impl Task {
    /// Converts the simulator's address of a socket to the one that the program sees, if the
    /// message does not specify IPv6.
    pub fn visible(&self, address: SocketAddrV4) -> SocketAddr {
        let ip = self.setup.ip_family.first_address(*address.ip());
        (ip, address.port()).into()
    }
}

impl Address {
    pub fn inet(&self) -> Option<SocketAddr> {
        match self {
            Self::Inet(address) => Some(*address),
            _ => None,
        }
    }

    /// Reads the address argument of a call on a socket of `domain`.
    pub fn read(domain: usize, at: usize, length: usize) -> SysResult<Self> {
        // 128 is the size of `struct sockaddr_storage`.
        let length @ ..=128 = length as u32 else {
            return Err(EINVAL);
        };
        let bytes: Vec<u8> = user::read_slice(at, length as usize)?;
        // A `sockaddr` has the family at offset 0 and the port at 2. An IPv4 address is at offset
        // 4, and an IPv6 address at 8.
        let inet = |ip: IpAddr| {
            Ok(Self::Inet(
                (ip.to_canonical(), u16::from_be_bytes(field(&bytes, 2)?)).into(),
            ))
        };
        match (domain, usize::from(u16::from_ne_bytes(field(&bytes, 0)?))) {
            (_, AF_UNSPEC) => Ok(Self::Unnamed),
            (AF_INET | AF_INET6, AF_INET) => inet(field::<4>(&bytes, 4)?.into()),
            (AF_INET6, AF_INET6) => inet(field::<16>(&bytes, 8)?.into()),
            (AF_UNIX, AF_UNIX) => Ok(match &bytes[2..] {
                [] => Self::Unnamed,
                name @ [0, ..] => Self::Unix(name.to_vec()),
                path => Self::Unix(path.iter().copied().take_while(|byte| *byte != 0).collect()),
            }),
            (AF_NETLINK, AF_NETLINK) => Ok(Self::Netlink(0)),
            _ => Err(EAFNOSUPPORT),
        }
    }

    /// Encodes the address as a `sockaddr` for a socket of `domain`.
    pub fn encode(&self, domain: usize) -> Vec<u8> {
        let family = &(domain as u16).to_ne_bytes()[..];
        match self {
            Self::Inet(address) => {
                let port = &address.port().to_be_bytes();
                let ip = match address.ip() {
                    IpAddr::V4(ip) if domain == AF_INET => {
                        return [family, port, &ip.octets(), &[0; 8]].concat();
                    }
                    IpAddr::V4(ip) => ip.to_ipv6_mapped(),
                    IpAddr::V6(ip) => ip,
                };
                [family, port, &[0; 4], &ip.octets(), &[0; 4]].concat()
            }
            Self::Unix(name) if name[0] == 0 => [family, name].concat(),
            Self::Unix(path) => [family, path, &[0]].concat(),
            Self::Netlink(id) => [family, &[0; 2], &id.to_ne_bytes(), &[0; 4]].concat(),
            Self::Unnamed if domain == AF_UNIX => family.to_vec(),
            Self::Unnamed => Self::Inet((wildcard(domain), 0).into()).encode(domain),
        }
    }
}

/// Returns an encoded address to the program. `to` is the address of its buffer, or null to skip
/// the write. `length` is the address of an integer that holds the buffer's capacity and receives
/// the untruncated length.
pub fn write_address(bytes: &[u8], to: usize, length: usize) -> SysResult {
    if to == 0 {
        return Ok(0);
    }
    user::write_truncated(to, user::read::<u32>(length)? as usize, bytes)?;
    user::write(length, bytes.len() as u32)
}
