//! Translates the socket operations that processes report into those of TCP and UDP.

use super::timeouts::Timeouts;
use super::{HostId, Network};
use zabsim_programs::{Event, Output};
use zabsim_types::Time;

impl Network {
    /// Applies a TCP operation of the processes on `host`. Ignores other outputs.
    pub fn apply_output(&mut self, now: Time, host: HostId, output: Output) {
        match output {
            Output::Listen { port } => self.listen(host, port),
            Output::Unlisten { port } => self.unlisten(host, port),
            Output::Connect {
                connection,
                from,
                to,
            } => {
                self.connect(now, host, connection, from.port(), to);
                if let Some(timeouts) = self.early_timeouts.remove(&(host, connection)) {
                    self.set_timeouts(now, host, connection, timeouts);
                }
            }
            Output::Send { connection, bytes } => self.send(now, host, connection, bytes),
            Output::Taken { connection, bytes } => self.consume(now, host, connection, bytes),
            Output::End { connection } => self.shut_down(now, host, connection),
            Output::Close { connection } => match self.aborting.remove(&(host, connection)) {
                true => self.abort(now, host, connection),
                false => self.close(now, host, connection),
            },
            _ => {}
        }
    }

    /// Sends a datagram or an ICMP error, or sets a socket option. Ignores other events.
    pub fn apply_event(&mut self, now: Time, host: HostId, event: Event) {
        match event {
            Event::Datagram { from, to, bytes } => {
                self.send_datagram(now, host, from.port(), to, bytes)
            }
            Event::PortUnreachable { from, to } => self.reject_datagram(now, host, from, to),
            Event::Aborted { connection } if self.flow(host, connection).is_some() => {
                self.aborting.insert((host, connection));
            }
            Event::TcpTimeouts {
                connection,
                connect_ns,
                user_ns,
                keepalive_idle_ns,
                keepalive_interval_ns,
                keepalive_probes,
            } => {
                let timeouts = Timeouts {
                    connect_us: connect_ns / 1_000,
                    user_us: user_ns / 1_000,
                    idle_us: keepalive_idle_ns / 1_000,
                    interval_us: keepalive_interval_ns / 1_000,
                    probes: keepalive_probes.into(),
                };
                match self.flow(host, connection) {
                    Some(_) => self.set_timeouts(now, host, connection, timeouts),
                    None => _ = self.early_timeouts.insert((host, connection), timeouts),
                }
            }
            _ => {}
        }
    }
}
