//! Binds sockets to addresses, chooses source addresses, and finds the socket of this host that
//! receives traffic for a destination.

use super::address::{as_ipv4, wildcard, write_address};
use crate::preload::kernel::net::socket::{Address, Socket, State};
use crate::preload::prelude::*;
use crate::protocol::ipv6_address;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

const FIRST_EPHEMERAL_PORT: u64 = 32768;
/// The number of ports in Linux's default ephemeral range.
const EPHEMERAL_PORTS: u64 = 61000 - FIRST_EPHEMERAL_PORT;

impl Socket {
    /// Returns a detached socket with the same local address and options.
    pub fn binding(&self) -> Self {
        Self {
            local: self.local.clone(),
            options: self.options.clone(),
            ..Self::default()
        }
    }

    fn is_ipv6_only(&self) -> bool {
        self.integer_option(IPPROTO_IPV6, IPV6_V6ONLY) != 0
    }

    /// Returns whether this socket, if bound to `bound`, receives traffic for `ip`.
    fn covers(&self, bound: IpAddr, ip: IpAddr) -> bool {
        let is_dual_stack = || bound.is_ipv6() && !self.is_ipv6_only();
        bound == ip
            || (bound.is_unspecified() && (bound.is_ipv4() == ip.is_ipv4() || is_dual_stack()))
    }

    /// Whether this socket's binding receives traffic for `to`, exactly or through a wildcard.
    pub fn is_bound_to(&self, to: SocketAddr) -> bool {
        self.local
            .inet()
            .is_some_and(|local| local.port() == to.port() && self.covers(local.ip(), to.ip()))
    }

    /// Whether `other` prevents this socket from binding to `address`.
    fn conflicts(&self, address: SocketAddr, other: &Socket) -> bool {
        let Some(taken) = other
            .local
            .inet()
            .filter(|taken| taken.port() == address.port())
        else {
            return false;
        };
        let both_set = |name| {
            self.integer_option(SOL_SOCKET, name) != 0
                && other.integer_option(SOL_SOCKET, name) != 0
        };
        let may_share =
            both_set(SO_REUSEPORT) || (both_set(SO_REUSEADDR) && other.state != State::Listening);
        self.kind == other.kind
            && !may_share
            && (other.is_bound_to(address) || self.covers(address.ip(), taken.ip()))
    }
}

impl Task {
    /// Whether `ip` is an address of this host.
    pub(super) fn is_local(&self, ip: IpAddr) -> bool {
        ip.is_loopback() || self.public_ips().any(|own| own == ip)
    }

    /// Iterates over the addresses at which other hosts reach this one.
    pub(super) fn public_ips(&self) -> impl Iterator<Item = IpAddr> + use<> {
        self.setup.ip_family.addresses(self.setup.address)
    }

    /// Fails with `EADDRINUSE` if another socket prevents socket `id` from using `address`.
    pub(super) fn check_port(&self, id: FileId, address: SocketAddr) -> SysResult<()> {
        let socket = self.socket_ref(id)?;
        let is_taken = self
            .sockets()
            .any(|(other_id, other)| other_id != id && socket.conflicts(address, other));
        let is_held = self.held_ports().any(|(held, is_reusable)| {
            socket.is_tcp()
                && held.port() == address.port()
                && socket.covers(address.ip(), held.ip())
                && !(is_reusable && socket.is_reusable())
        });
        match is_taken || is_held {
            true => Err(EADDRINUSE),
            false => Ok(()),
        }
    }

    /// Records a socket that stays in `TIME_WAIT` for `duration_ns`.
    pub fn hold_port(&mut self, address: SocketAddr, is_reusable: bool, duration_ns: u64) {
        let now = self.now;
        let all = &mut self.network.time_wait;
        if all
            .insert((address, is_reusable), now + duration_ns)
            .is_none()
        {
            all.retain(|_, end| *end > now);
        }
    }

    /// Iterates over the addresses in `TIME_WAIT`, each with whether its socket was reusable.
    fn held_ports(&self) -> impl Iterator<Item = (SocketAddr, bool)> {
        let all = self.network.time_wait.iter();
        all.filter(|(_, end)| **end > self.now).map(|(key, _)| *key)
    }

    /// Allocates the next unused ephemeral port, in round-robin order.
    fn ephemeral_port(&mut self) -> SysResult<u16> {
        for _ in 0..EPHEMERAL_PORTS {
            let port =
                (FIRST_EPHEMERAL_PORT + self.network.ports_allocated % EPHEMERAL_PORTS) as u16;
            self.network.ports_allocated += 1;
            let bound = self.sockets().filter_map(|(_, socket)| socket.local.inet());
            let mut used = bound.chain(self.held_ports().map(|(held, _)| held));
            if !used.any(|address| address.port() == port) {
                return Ok(port);
            }
        }
        Err(EADDRNOTAVAIL)
    }

    /// Returns the local address of an IP socket, after binding it to a free port if necessary.
    pub(super) fn ensure_bound(&mut self, id: FileId) -> SysResult<SocketAddr> {
        let socket = self.socket(id)?;
        let local = match socket.local.inet() {
            Some(local) => local,
            None => SocketAddr::new(wildcard(socket.domain), self.ephemeral_port()?),
        };
        self.socket(id)?.local = Address::Inet(local);
        Ok(local)
    }

    /// Returns the source and destination addresses for sending from socket `id` to `to`. Binds the
    /// socket if necessary, and treats an unspecified destination as loopback.
    pub(super) fn route(
        &mut self,
        id: FileId,
        mut to: SocketAddr,
    ) -> SysResult<(SocketAddr, SocketAddr)> {
        let loopback: IpAddr = if to.is_ipv4() {
            Ipv4Addr::LOCALHOST.into()
        } else {
            Ipv6Addr::LOCALHOST.into()
        };
        if to.ip().is_unspecified() {
            to.set_ip(loopback);
        }
        let mut from = self.ensure_bound(id)?;
        if from.ip().is_unspecified() {
            from.set_ip(if to.ip().is_loopback() {
                loopback
            } else {
                let own = self.public_ips().find(|own| own.is_ipv4() == to.is_ipv4());
                own.ok_or(ENETUNREACH)?
            });
        }
        if from.is_ipv4() != to.is_ipv4() || !self.socket_ref(id)?.is_bound_to(from) {
            return Err(ENETUNREACH);
        }
        if from.ip().is_loopback() && !self.is_local(to.ip()) {
            return Err(if to.is_ipv4() { EINVAL } else { ENETUNREACH });
        }
        if !self.is_local(to.ip()) {
            as_ipv4(to)?;
        }
        Ok((from, to))
    }

    /// Finds the listener or UDP socket that receives a packet. `kind` is `SOCK_STREAM` or
    /// `SOCK_DGRAM`. The most specific binding wins. If several sockets share the port, the
    /// sender's port selects one of them.
    pub(super) fn find_receiver(
        &self,
        kind: usize,
        from: SocketAddr,
        to: SocketAddr,
    ) -> Option<FileId> {
        let accepts = |socket: &Socket| match kind {
            SOCK_DGRAM => socket.remote.inet().is_none_or(|remote| remote == from),
            _ => socket.state == State::Listening,
        };
        let rank = |socket: &Socket| {
            (
                socket.state == State::Connected,
                socket.local.inet() == Some(to),
            )
        };
        let mut found: Vec<_> = self
            .sockets()
            .filter(|(_, socket)| socket.kind == kind && socket.is_bound_to(to) && accepts(socket))
            .collect();
        let best = found.iter().map(|(_, socket)| rank(socket)).max()?;
        found.retain(|(_, socket)| rank(socket) == best);
        Some(found[usize::from(from.port()) % found.len()].0)
    }

    /// Finds the listener or datagram socket that is bound to a Unix address.
    pub(super) fn find_unix(&mut self, kind: usize, name: &[u8]) -> SysResult<FileId> {
        let node = if name[0] == 0 {
            None
        } else {
            let stat = self.resolve(AT_FDCWD, name)?.stat(0)?;
            Some(self.fs.key(&stat))
        };
        let matches = |socket: &Socket| match node {
            Some(_) => socket.node == node,
            None => {
                socket.kind == kind && matches!(&socket.local, Address::Unix(own) if own == name)
            }
        };
        match self.sockets().find(|(_, socket)| matches(socket)) {
            Some((_, socket)) if socket.kind != kind => Err(EPROTOTYPE),
            Some((id, socket)) if kind == SOCK_DGRAM || socket.state == State::Listening => Ok(id),
            _ => Err(ECONNREFUSED),
        }
    }

    pub fn bind(&mut self, id: FileId, at: usize, length: usize) -> SysResult {
        let Socket { domain, kind, .. } = *self.socket(id)?;
        let mut address = Address::read(domain, at, length)?;
        match &mut address {
            Address::Netlink(_) => return Ok(0),
            _ if self.socket(id)?.local != Address::Unnamed => return Err(EINVAL),
            Address::Inet(inet) if inet.is_ipv4() && self.socket(id)?.is_ipv6_only() => {
                return Err(EINVAL);
            }
            Address::Inet(inet)
                if !(self.is_local(inet.ip())
                    || inet.ip().is_unspecified()
                    || inet.ip().is_multicast()) =>
            {
                return Err(EADDRNOTAVAIL);
            }
            Address::Inet(inet) if inet.port() == 0 => inet.set_port(self.ephemeral_port()?),
            Address::Inet(inet) => {
                self.check_port(id, *inet)?;
                self.socket(id)?.has_fixed_port = true;
            }
            Address::Unix(path) if path[0] != 0 => {
                let path = self.resolve(AT_FDCWD, path)?;
                let path = self.creatable(path);
                let path =
                    path.map_err(|error| if error == EEXIST { EADDRINUSE } else { error })?;
                self.mknod(&path, S_IFSOCK | 0o777)
                    .map_err(|error| if error == EEXIST { EADDRINUSE } else { error })?;
                let node = Some(self.fs.key(&path.stat(0)?));
                // Linux may have reused the inode of a socket file that was removed.
                let stale = self
                    .sockets()
                    .find(|(_, other)| other.node == node)
                    .map(|(id, _)| id);
                if let Some(stale) = stale {
                    self.socket(stale)?.node = None;
                }
                self.socket(id)?.node = node;
            }
            Address::Unix(_) => {
                if self
                    .sockets()
                    .any(|(_, other)| other.kind == kind && other.local == address)
                {
                    return Err(EADDRINUSE);
                }
            }
            // Generate an abstract name of five hex digits, as Linux does ("autobind").
            Address::Unnamed if domain == AF_UNIX => {
                address = Address::Unix(format!("\0{id:05x}").into())
            }
            Address::Unnamed => return Err(EAFNOSUPPORT),
        }
        self.socket(id)?.local = address;
        Ok(0)
    }

    pub fn getsockname(&self, id: FileId, to: usize, length: usize) -> SysResult {
        let socket = self.socket_ref(id)?;
        write_address(&socket.local.encode(socket.domain), to, length)
    }

    pub fn getpeername(&self, id: FileId, to: usize, length: usize) -> SysResult {
        match self.socket_ref(id)? {
            socket if socket.state == State::Connected => {
                write_address(&socket.remote.encode(socket.domain), to, length)
            }
            _ => Err(ENOTCONN),
        }
    }

    /// Changes the host's IP address, and rebinds the sockets that were bound to the old one.
    pub fn change_address(&mut self, address: Ipv4Addr) {
        let old = std::mem::replace(&mut self.setup.address, address);
        for file in self.files.values_mut() {
            if let Kind::Socket(socket) = &mut file.kind
                && let Address::Inet(local) = &mut socket.local
            {
                if local.ip() == old {
                    local.set_ip(address.into());
                } else if local.ip() == ipv6_address(old) {
                    local.set_ip(ipv6_address(address).into());
                }
            }
        }
    }
}
