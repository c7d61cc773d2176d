//! The connections from programs to the servers' client port.
//!
//! Servers receive their clients' frames through another network (`environment/network`), from
//! recorded inputs. A program's connection therefore ends at a *gateway*, whose caller converts
//! between bytes and those inputs. The program's end is an ordinary socket with all of TCP's
//! timers.
//!
//! The other network adds the latency, so this part of the path has none. It also holds the
//! server's frames during a partition, so the gateway never retransmits. All events are in the
//! queue of the program's host, so that a server behaves the same in a replay without the programs.
//!
//! `host` is the program's host, and `number` is the program's number for its socket.

use super::segment::{Route, Segment};
use super::transmission::Response;
use super::{HostId, Network, Socket, State};
use zabsim_programs::Input;
use zabsim_types::Time;

/// An input from a program to the gateway of its connection.
pub enum GatewayInput {
    /// A connection request for this server. Respond with [`GatewayOutput::Accept`],
    /// [`GatewayOutput::Refuse`] or [`GatewayOutput::Ignore`].
    Syn(HostId),
    /// The program has sent these bytes.
    Data(Vec<u8>),
    /// The program has read this many more bytes.
    Read(u32),
    /// The program has closed its sending direction.
    Fin,
    /// The program's socket no longer exists.
    Closed,
}

/// An action of the gateway of a connection.
pub enum GatewayOutput {
    /// Accepts the connection request.
    Accept,
    /// Refuses the connection request, or ignores it if the server cannot respond.
    Refuse,
    /// Drops the connection request, so that the program sends it again.
    Ignore,
    /// Sends these bytes.
    Data(Vec<u8>),
    /// Reads this many more bytes.
    Read(u32),
    /// Closes the connection with a FIN.
    Close,
    /// Resets the connection.
    Reset,
}

impl Network {
    /// Makes the programs reach the servers through gateways. `ports` has each server's port.
    pub fn use_gateways(&mut self, ports: Vec<u16>) {
        self.gateways = ports;
    }

    pub(super) fn uses_gateway(&self, (from, to): (HostId, HostId), port: u16) -> bool {
        from >= self.gateways.len() && self.gateways.get(to) == Some(&port)
    }

    /// Whether `socket` is the gateway's end of a connection.
    pub(super) fn is_gateway(&self, socket: Socket) -> bool {
        socket.side == 1 && self.route_of(socket) == Route::Gateway
    }

    /// Takes the oldest input for the gateways of `host`, with the number of the program's socket.
    #[inline]
    pub fn take_gateway_input(&mut self, host: HostId) -> Option<(u32, GatewayInput)> {
        self.interfaces[host].gateway_inputs.pop_front()
    }

    /// Performs an action of a gateway. Does nothing if the program's socket no longer exists.
    pub fn gateway_output(
        &mut self,
        now: Time,
        (host, number): (HostId, u32),
        output: GatewayOutput,
    ) {
        let Some(socket) = self.socket(host, number) else {
            return;
        };
        let gateway = socket.peer();
        match output {
            GatewayOutput::Accept => {
                self.end(gateway).is_established = true;
                self.transmit(now, gateway, Segment::SynAck);
            }
            GatewayOutput::Refuse if self.exchange(now, socket).1 == Response::Acknowledgment => {
                self.abort_socket(now, gateway)
            }
            GatewayOutput::Refuse | GatewayOutput::Ignore => {
                self.end(gateway).number = None;
                self.probe_if_waiting(now, socket);
            }
            GatewayOutput::Data(bytes) => self.transmit_data(now, gateway, bytes),
            GatewayOutput::Read(bytes) => self.consume_at(now, gateway, bytes),
            GatewayOutput::Close => self.close_socket(now, gateway),
            GatewayOutput::Reset => self.abort_socket(now, gateway),
        }
    }

    /// Switches the machine of a built-in server on or off. The network models no process for it.
    pub fn set_power(&mut self, now: Time, server: HostId, has_power: bool) {
        if !has_power {
            self.stop(now, server, true);
        } else if self.interfaces[server].state == State::PoweredOff {
            self.interfaces[server].state = State::Idle;
            self.resend_windows(now);
        }
    }

    /// Makes the gateways of a server that has lost power respond to later segments with a reset.
    /// They still deliver the frames that the server has sent.
    pub(super) fn discard_gateways(&mut self, server: HostId) {
        for connection in self.connections.values_in_any_order() {
            let end = &mut connection.ends[1];
            if connection.route == Route::Gateway && end.host == server && end.is_established {
                (end.number, end.is_discarded) = (None, true);
            }
        }
    }

    /// Handles a SYN that has arrived at `gateway`.
    pub(super) fn enter_gateway(&mut self, gateway: Socket) {
        let ends = &mut self.connection(gateway).ends;
        ends[1].number = ends[0].number;
        let input = GatewayInput::Syn(ends[1].host);
        self.pass_to_gateway(gateway, input);
    }

    /// Passes on the result of a segment that has arrived at `gateway`.
    pub(super) fn deliver_to_gateway(&mut self, gateway: Socket, input: Input) {
        let input = match input {
            Input::Received { bytes, .. } => GatewayInput::Data(bytes),
            Input::Taken { bytes, .. } => GatewayInput::Read(bytes),
            Input::Ended { .. } => GatewayInput::Fin,
            _ => unreachable!("`leave_gateway` handles a reset"),
        };
        self.pass_to_gateway(gateway, input);
    }

    /// Closes the gateway together with the program's `socket`, so that the history shows when the
    /// program gave up the connection. The other network then carries the undelivered data.
    pub(super) fn leave_gateway(&mut self, socket: Socket) {
        let gateway = socket.peer();
        let is_open = self.end(gateway).number.take().is_some()
            && self.connection(socket).dropped_with_resets.is_none();
        for (_, segment) in std::mem::take(&mut self.end(socket).sent) {
            if let (Segment::Data(bytes), true) = (segment, is_open) {
                self.pass_to_gateway(gateway, GatewayInput::Data(bytes));
            }
        }
        self.pass_to_gateway(gateway, GatewayInput::Closed);
    }

    fn pass_to_gateway(&mut self, gateway: Socket, input: GatewayInput) {
        let program = self.end(gateway.peer());
        if let (host, Some(number)) = (program.host, program.number) {
            let inputs = &mut self.interfaces[host].gateway_inputs;
            inputs.push_back((number, input));
        }
    }
}
