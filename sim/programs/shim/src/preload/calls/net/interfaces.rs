//! Describes the host's network interfaces, `lo` and `eth0`, in response to netlink requests and
//! `ioctl` calls. The program cannot reconfigure them.

use crate::preload::kernel::net::socket::{Address, Packet};
use crate::preload::prelude::*;
use crate::preload::sys::fs::nul_terminated;
use crate::protocol::ipv6_address;
use std::net::{Ipv4Addr, Ipv6Addr};

/// The size of `struct nlmsghdr`.
const NETLINK_HEADER: usize = 16;
/// The size of `struct ifreq`, which starts with a name.
const REQUEST_SIZE: usize = 40;
/// The size of the name in `struct ifreq` (`IFNAMSIZ`).
const NAME_SIZE: usize = 16;

/// A network interface of the simulated host.
struct Interface {
    index: u32,
    name: &'static [u8],
    address: Ipv4Addr,
    /// Whether the program sees `address`. An IPv6-only host does not.
    has_ipv4: bool,
    /// The IPv6 address and the length of its network prefix in bits, if there is one.
    ipv6: Option<(Ipv6Addr, u8)>,
    /// The length of the IPv4 network prefix, in bits.
    prefix: u8,
    flags: usize,
    mtu: u32,
    hardware_type: usize,
    mac: [u8; 6],
}

/// Encodes the body of a netlink message: a fixed part followed by attributes.
fn body(fixed: &[&[u8]], attributes: &[(usize, &[u8])]) -> Vec<u8> {
    let mut bytes = fixed.concat();
    for (kind, value) in attributes {
        bytes.extend((value.len() as u16 + 4).to_ne_bytes());
        bytes.extend((*kind as u16).to_ne_bytes());
        bytes.extend(*value);
        bytes.resize(bytes.len().next_multiple_of(4), 0);
    }
    bytes
}

fn sockaddr(ip: Ipv4Addr) -> Vec<u8> {
    Address::Inet((ip, 0).into()).encode(AF_INET)
}

impl Interface {
    fn netmask(&self) -> Ipv4Addr {
        Ipv4Addr::from_bits(u32::MAX << (32 - self.prefix))
    }

    /// Returns the types and bodies of the responses to a netlink request for an address family.
    fn describe(&self, request: usize, family: usize) -> Vec<(usize, Vec<u8>)> {
        let (index, name, ip) = (
            self.index.to_ne_bytes(),
            nul_terminated(self.name),
            self.address.octets(),
        );
        let is_loopback = self.address.is_loopback();
        let scope = if is_loopback { RT_SCOPE_HOST as u8 } else { 0 };
        let mut responses = Vec::new();
        if request == RTM_GETLINK {
            let fixed: [&[u8]; 4] = [
                &[0; 2],
                &(self.hardware_type as u16).to_ne_bytes(),
                &index,
                &self.flags.to_ne_bytes(),
            ];
            responses.push((
                RTM_NEWLINK,
                body(
                    &fixed,
                    &[
                        (IFLA_IFNAME, &name),
                        (IFLA_ADDRESS, &self.mac),
                        (IFLA_MTU, &self.mtu.to_ne_bytes()),
                    ],
                ),
            ));
        }
        if request == RTM_GETADDR && family != AF_INET6 && self.has_ipv4 {
            let fixed = [AF_INET as u8, self.prefix, IFA_F_PERMANENT as u8, scope];
            responses.push((
                RTM_NEWADDR,
                body(
                    &[&fixed, &index],
                    &[(IFA_ADDRESS, &ip), (IFA_LOCAL, &ip), (IFA_LABEL, &name)],
                ),
            ));
        }
        let ipv6 = self.ipv6.filter(|_| family != AF_INET);
        if let Some((ip, prefix)) = ipv6.filter(|_| request == RTM_GETADDR) {
            let fixed = [AF_INET6 as u8, prefix, IFA_F_PERMANENT as u8, scope];
            responses.push((
                RTM_NEWADDR,
                body(&[&fixed, &index], &[(IFA_ADDRESS, &ip.octets())]),
            ));
        }
        if request == RTM_GETROUTE && family != AF_INET6 && self.has_ipv4 && !is_loopback {
            let default_route = [AF_INET, 0, 0, 0, RT_TABLE_MAIN, RTPROT_BOOT, 0, RTN_UNICAST]
                .map(|field| field as u8);
            responses.push((
                RTM_NEWROUTE,
                body(
                    &[&default_route, &[0; 4]],
                    &[(RTA_OIF, &index), (RTA_PREFSRC, &ip)],
                ),
            ));
        }
        if let Some((ip, _)) = ipv6.filter(|_| request == RTM_GETROUTE && !is_loopback) {
            let default_route = [
                AF_INET6,
                0,
                0,
                0,
                RT_TABLE_MAIN,
                RTPROT_BOOT,
                0,
                RTN_UNICAST,
            ]
            .map(|field| field as u8);
            let attributes: [(_, &[u8]); 2] = [(RTA_OIF, &index), (RTA_PREFSRC, &ip.octets())];
            responses.push((RTM_NEWROUTE, body(&[&default_route, &[0; 4]], &attributes)));
        }
        responses
    }
}

impl Task {
    fn interfaces(&self) -> [Interface; 2] {
        const UP: usize = IFF_UP | IFF_RUNNING | IFF_LOWER_UP;
        let (address, family) = (self.setup.address, self.setup.ip_family);
        let [a, b, c, d] = address.octets();
        [
            Interface {
                index: 1,
                name: b"lo",
                address: Ipv4Addr::LOCALHOST,
                has_ipv4: true,
                ipv6: Some((Ipv6Addr::LOCALHOST, 128)),
                prefix: 8,
                flags: UP | IFF_LOOPBACK,
                mtu: 65536,
                hardware_type: ARPHRD_LOOPBACK,
                mac: [0; 6],
            },
            Interface {
                index: 2,
                name: b"eth0",
                address,
                has_ipv4: family.has_ipv4(),
                ipv6: family.has_ipv6().then(|| (ipv6_address(address), 64)),
                prefix: 16,
                flags: UP | IFF_BROADCAST | IFF_MULTICAST,
                mtu: 1500,
                hardware_type: ARPHRD_ETHER,
                // A locally administered address that is derived from the IP address.
                mac: [2, 0, a, b, c, d],
            },
        ]
    }

    /// Queues the response to a request on netlink socket `id`. Supports listing links, addresses
    /// and routes. Returns the length of the request.
    pub(super) fn netlink_request(&mut self, id: FileId, request: &[u8]) -> SysResult {
        // `struct nlmsghdr` has the type at offset 4 and the sequence number at 8. The address
        // family is the first byte after the header.
        let family = usize::from(*request.get(NETLINK_HEADER).ok_or(EINVAL)?);
        let kind = usize::from(u16::from_ne_bytes([request[4], request[5]]));
        if !matches!(kind, RTM_GETLINK | RTM_GETADDR | RTM_GETROUTE) {
            return self.unsupported(&format!("netlink request {kind}"), EOPNOTSUPP);
        }
        let responses = self
            .interfaces()
            .into_iter()
            .flat_map(|interface| interface.describe(kind, family));
        let socket = self.socket(id)?;
        let Address::Netlink(port) = socket.local else {
            return Err(EINVAL);
        };
        let (sequence, mut bytes) = (&request[8..12], Vec::new());
        for (kind, body) in responses.chain([(NLMSG_DONE, vec![0; 4])]) {
            bytes.extend(((NETLINK_HEADER + body.len()) as u32).to_ne_bytes());
            bytes.extend(
                [kind, NLM_F_MULTI]
                    .map(|field| (field as u16).to_ne_bytes())
                    .concat(),
            );
            bytes.extend([sequence, &port.to_ne_bytes(), &body].concat());
        }
        socket.enqueue(Packet {
            bytes,
            from: Address::Netlink(0),
            ..Packet::default()
        });
        Ok(request.len())
    }

    pub fn socket_ioctl(&mut self, id: FileId, request: usize, argument: usize) -> SysResult {
        let socket = self.socket_ref(id)?;
        match request {
            FIONREAD if socket.kind == SOCK_DGRAM => user::write(
                argument,
                socket
                    .queue
                    .front()
                    .map_or(0, |packet| packet.bytes.len() as i32),
            ),
            FIONREAD => user::write(argument, socket.queued_bytes as i32),
            TIOCOUTQ | SIOCATMARK => user::write(argument, 0i32),
            SIOCGIFCONF => self.list_interfaces(argument),
            SIOCGIFNAME => {
                let index: u32 = user::read(argument + NAME_SIZE)?;
                let interface = self
                    .interfaces()
                    .into_iter()
                    .find(|interface| interface.index == index);
                user::write_slice(argument, &nul_terminated(interface.ok_or(ENODEV)?.name))
                    .and(Ok(0))
            }
            SIOCGIFFLAGS..=SIOCGIFTXQLEN => self.query_interface(request, argument),
            _ => Err(ENOTTY),
        }
    }

    /// Implements `SIOCGIFCONF` for the `struct ifconf` at address `at`.
    fn list_interfaces(&self, at: usize) -> SysResult {
        let (capacity, to) = (
            user::read::<u32>(at)? as usize,
            user::read::<usize>(at + 8)?,
        );
        let interfaces = self.interfaces().into_iter().filter(|it| it.has_ipv4);
        let entries = interfaces.flat_map(|interface| {
            let mut entry = interface.name.to_vec();
            entry.resize(NAME_SIZE, 0);
            entry.extend(sockaddr(interface.address));
            entry.resize(REQUEST_SIZE, 0);
            entry
        });
        let bytes: Vec<u8> = entries.collect();
        let length = if to == 0 {
            bytes.len()
        } else {
            user::write_truncated(to, capacity - capacity % REQUEST_SIZE, &bytes)?
        };
        user::write(at, length as u32)
    }

    /// Implements the `ioctl` calls that read one property of the interface named in the
    /// `struct ifreq` at address `at`.
    fn query_interface(&mut self, request: usize, at: usize) -> SysResult {
        let name = user::string(at)?;
        let interface = self
            .interfaces()
            .into_iter()
            .find(|interface| interface.name == name)
            .ok_or(ENODEV)?;
        let value = match request {
            SIOCGIFINDEX => interface.index.to_ne_bytes().to_vec(),
            SIOCGIFFLAGS => (interface.flags as u16).to_ne_bytes().to_vec(),
            SIOCGIFMTU => interface.mtu.to_ne_bytes().to_vec(),
            SIOCGIFMETRIC | SIOCGIFTXQLEN => vec![0; 4],
            SIOCGIFADDR | SIOCGIFDSTADDR | SIOCGIFNETMASK | SIOCGIFBRDADDR
                if !interface.has_ipv4 =>
            {
                return Err(EADDRNOTAVAIL);
            }
            SIOCGIFADDR | SIOCGIFDSTADDR => sockaddr(interface.address),
            SIOCGIFNETMASK => sockaddr(interface.netmask()),
            SIOCGIFBRDADDR => sockaddr(interface.address | !interface.netmask()),
            SIOCGIFHWADDR => [
                &(interface.hardware_type as u16).to_ne_bytes()[..],
                &interface.mac,
            ]
            .concat(),
            _ => return self.unsupported("configuring a network interface", EPERM),
        };
        user::write_slice(at + NAME_SIZE, &value).and(Ok(0))
    }
}
