//! Implements `getsockopt` and `setsockopt`. An option that has no effect in a simulation is only
//! stored, so that the program can read it back.

use crate::preload::calls::time::Format::Timeval;
use crate::preload::kernel::net::socket::{Peer, Socket, State};
use crate::preload::prelude::*;
use crate::protocol::WINDOW;

/// An enabled `struct linger` with a timeout of zero.
const ZERO_LINGER: [u8; 8] = [1, 0, 0, 0, 0, 0, 0, 0];
/// The upper limit of `SO_SNDBUF` and `SO_RCVBUF`, in bytes.
const MAX_BUFFER: usize = 4 << 20;
/// The upper limit of TCP's exponential backoff between retransmissions.
const MAX_RETRANSMISSION_SECONDS: u64 = 120;

impl Socket {
    /// Returns the value of an integer option, or Linux's default.
    pub fn integer_option(&self, level: usize, name: usize) -> u32 {
        match (
            self.options
                .get(&(level, name))
                .and_then(|bytes| bytes.first_chunk()),
            level,
            name,
        ) {
            (Some(bytes), ..) => u32::from_ne_bytes(*bytes),
            (_, IPPROTO_TCP, TCP_KEEPIDLE) => 7200,
            (_, IPPROTO_TCP, TCP_KEEPINTVL) => 75,
            (_, IPPROTO_TCP, TCP_KEEPCNT) => 9,
            (_, IPPROTO_TCP, TCP_SYNCNT) => 6,
            (_, IPPROTO_TCP, TCP_MAXSEG) => 1460,
            (_, IPPROTO_IP, IP_TTL) | (_, IPPROTO_IPV6, IPV6_UNICAST_HOPS) => 64,
            (_, SOL_SOCKET, SO_RCVLOWAT | SO_SNDLOWAT) => 1,
            _ => 0,
        }
    }

    /// Returns how long a call may wait for `events`, in nanoseconds. `None` means no timeout.
    pub fn timeout(&self, events: u32) -> Option<u64> {
        let name = if events == READABLE {
            SO_RCVTIMEO_OLD
        } else {
            SO_SNDTIMEO_OLD
        };
        let value = self.options.get(&(SOL_SOCKET, name))?;
        Timeval
            .read(value.as_ptr() as usize)
            .ok()
            .filter(|timeout| *timeout > 0)
    }

    /// Whether the socket has an option that allows binding an address in `TIME_WAIT`.
    pub fn is_reusable(&self) -> bool {
        let is_set = |name| self.integer_option(SOL_SOCKET, name) != 0;
        is_set(SO_REUSEADDR) || is_set(SO_REUSEPORT)
    }

    /// Makes closing this socket reset the connection, by setting `SO_LINGER` to zero.
    pub fn abort_on_close(&mut self) {
        self.options
            .insert((SOL_SOCKET, SO_LINGER), ZERO_LINGER.to_vec());
    }

    pub fn aborts_on_close(&self) -> bool {
        self.is_tcp()
            && self
                .options
                .get(&(SOL_SOCKET, SO_LINGER))
                .is_some_and(|value| *value == ZERO_LINGER)
    }

    /// Returns the event that tells the simulator this socket's connect, user and keepalive
    /// timeouts.
    pub fn tcp_timeouts(&self, connection: u32) -> Event {
        let tcp = |name| u64::from(self.integer_option(IPPROTO_TCP, name));
        let keepalive = |name| tcp(name) * u64::from(self.integer_option(SOL_SOCKET, SO_KEEPALIVE));
        let user_ns = tcp(TCP_USER_TIMEOUT) * MILLISECOND;
        // The wait after each SYN starts at one second and doubles up to the limit.
        let retries =
            (0..=tcp(TCP_SYNCNT)).map(|retry| MAX_RETRANSMISSION_SECONDS.min(1 << retry.min(7)));
        let connect_ns = retries.sum::<u64>() * SECOND;
        Event::TcpTimeouts {
            connection,
            connect_ns: if user_ns > 0 {
                connect_ns.min(user_ns)
            } else {
                connect_ns
            },
            user_ns,
            keepalive_idle_ns: keepalive(TCP_KEEPIDLE) * SECOND,
            keepalive_interval_ns: keepalive(TCP_KEEPINTVL) * SECOND,
            keepalive_probes: keepalive(TCP_KEEPCNT) as u32,
        }
    }

    /// Returns the size of an option's value in bytes. Fails if the option's protocol level does
    /// not apply to this socket.
    fn option_size(&self, (level, name): (usize, usize)) -> SysResult {
        match (level, name) {
            (SOL_SOCKET, SO_LINGER) => Ok(8),
            (SOL_SOCKET, SO_RCVTIMEO_OLD | SO_SNDTIMEO_OLD) => Ok(16),
            (SOL_SOCKET, _) => Ok(4),
            _ if self.domain == AF_UNIX => Err(EOPNOTSUPP),
            (IPPROTO_TCP, TCP_ULP) => Err(ENOENT),
            (IPPROTO_TCP, _) if self.is_tcp() => Ok(4),
            (IPPROTO_IP, IP_OPTIONS) => Ok(0),
            (IPPROTO_IP, _) => Ok(4),
            (IPPROTO_RAW, _) if self.icmp.is_some() => Ok(4),
            (IPPROTO_IPV6, _) if self.domain == AF_INET6 => Ok(4),
            _ => Err(ENOPROTOOPT),
        }
    }

    /// Returns the encoded value of an option. Reading `SO_ERROR` clears the error.
    fn option(&mut self, key @ (level, name): (usize, usize)) -> SysResult<Vec<u8>> {
        let size = self.option_size(key)?;
        let value = match key {
            (SOL_SOCKET, SO_TYPE) => self.kind,
            (SOL_SOCKET, SO_DOMAIN) => self.domain,
            (SOL_SOCKET, SO_PROTOCOL) if self.is_tcp() => IPPROTO_TCP,
            (SOL_SOCKET, SO_PROTOCOL) if matches!(self.domain, AF_INET | AF_INET6) => IPPROTO_UDP,
            (SOL_SOCKET, SO_ERROR) => self.error.take().map_or(0, |error| error.0 as usize),
            (SOL_SOCKET, SO_ACCEPTCONN) => usize::from(self.state == State::Listening),
            (SOL_SOCKET, SO_SNDBUF) => self.send_buffer.unwrap_or(WINDOW),
            (SOL_SOCKET, SO_RCVBUF) => self.receive_buffer.unwrap_or(WINDOW),
            (SOL_SOCKET, SO_PEERCRED) => {
                return Ok(self.peer_identity.map(u32::to_ne_bytes).concat());
            }
            (IPPROTO_TCP, TCP_INFO) => {
                // Only the first field, the state, has a meaningful value.
                // 104 is the size of the original `struct tcp_info`.
                let mut info = vec![0; 104];
                info[0] = self.tcp_state();
                return Ok(info);
            }
            _ if size != 4 => return Ok(self.options.get(&key).cloned().unwrap_or(vec![0; size])),
            _ => self.integer_option(level, name) as usize,
        };
        Ok((value as u32).to_ne_bytes().to_vec())
    }

    /// Returns the state as numbered in Linux's `tcp_states.h`.
    fn tcp_state(&self) -> u8 {
        match self.state {
            State::Connected if self.read_closed => 8, // TCP_CLOSE_WAIT
            State::Connected => 1,                     // TCP_ESTABLISHED
            State::Connecting => 2,                    // TCP_SYN_SENT
            State::Idle | State::Failed => 7,          // TCP_CLOSE
            State::Listening => 10,                    // TCP_LISTEN
        }
    }
}

impl Task {
    /// Implements `getsockopt`. `key` is the protocol level and the option name.
    pub fn getsockopt(
        &mut self,
        id: FileId,
        key: (usize, usize),
        to: usize,
        length: usize,
    ) -> SysResult {
        let value = self.socket(id)?.option(key)?;
        user::write(
            length,
            user::write_truncated(to, user::read::<u32>(length)? as usize, &value)? as u32,
        )
    }

    /// Implements `setsockopt`. `key` is the protocol level and the option name.
    pub fn setsockopt(
        &mut self,
        id: FileId,
        key: (usize, usize),
        at: usize,
        length: u32,
    ) -> SysResult {
        let socket = self.socket(id)?;
        let size = socket.option_size(key)?;
        // IP options also accept a single byte.
        if (length as usize) < size && key.0 != IPPROTO_IP {
            return Err(EINVAL);
        }
        let mut bytes: Vec<u8> = user::read_slice(at, size.min(length as usize))?;
        bytes.resize(size, 0);
        let value = bytes
            .first_chunk()
            .map_or(0, |bytes| u32::from_ne_bytes(*bytes)) as usize;
        match key {
            (SOL_SOCKET, SO_TYPE | SO_DOMAIN | SO_PROTOCOL | SO_ERROR | SO_ACCEPTCONN) => {
                return Err(ENOPROTOOPT);
            }
            // Linux doubles the requested size and enforces these minimums.
            (SOL_SOCKET, SO_SNDBUF) => {
                socket.send_buffer = Some((2 * value).clamp(4608, MAX_BUFFER))
            }
            (SOL_SOCKET, SO_RCVBUF) => {
                socket.receive_buffer = Some((2 * value).clamp(2304, MAX_BUFFER))
            }
            (SOL_SOCKET, SO_KEEPALIVE | SO_REUSEADDR | SO_REUSEPORT | SO_BROADCAST | SO_LINGER)
            | (IPPROTO_TCP, TCP_NODELAY) => {
                bytes[..4].copy_from_slice(&u32::from(value != 0).to_ne_bytes())
            }
            (IPPROTO_IPV6, IPV6_V6ONLY) if socket.local.inet().is_some() => return Err(EINVAL),
            (IPPROTO_TCP, TCP_KEEPIDLE | TCP_KEEPINTVL) if !(1..=32767).contains(&value) => {
                return Err(EINVAL);
            }
            (IPPROTO_TCP, TCP_KEEPCNT | TCP_SYNCNT) if !(1..=127).contains(&value) => {
                return Err(EINVAL);
            }
            _ => {}
        }
        let timeouts = |socket: &Socket| match socket.peer {
            Peer::Remote(connection) => Some(socket.tcp_timeouts(connection)),
            _ => None,
        };
        let before = timeouts(socket);
        socket.options.insert(key, bytes);
        if let Some(after) = timeouts(socket).filter(|after| Some(after) != before.as_ref()) {
            self.queue_event(after);
        }
        match key {
            (SOL_SOCKET, SO_RCVLOWAT) if value > 1 => self.warn_of_ignored("SO_RCVLOWAT"),
            (SOL_SOCKET, SO_TIMESTAMP_OLD | SO_TIMESTAMPNS_OLD | SO_TIMESTAMPING_OLD)
                if value != 0 =>
            {
                self.warn_of_ignored("SO_TIMESTAMP")
            }
            (IPPROTO_TCP, TCP_DEFER_ACCEPT) if value != 0 => {
                self.warn_of_ignored("TCP_DEFER_ACCEPT")
            }
            _ => {}
        }
        Ok(0)
    }
}
