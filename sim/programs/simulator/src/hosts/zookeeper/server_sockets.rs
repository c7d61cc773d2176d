//! A real server's ends of the connections from clients. The clients' network carries frames on
//! numbered *links*, and the server exchanges bytes on sockets.

use super::{ClientSocket, ObservedServer};
use crate::hosts::Hosts;
use std::net::{Ipv4Addr, SocketAddrV4};
use zabsim_programs::Input;
use zabsim_types::{ClientFrame, ServerId};
use zabsim_wire::ClientConnection;

impl Hosts {
    /// Whether a real server has the client connection `link` or listens for new clients. Always
    /// true for built-in servers.
    pub(crate) fn accepts_client(&self, server: usize, link: u32) -> bool {
        self.ensemble.servers.get(server).is_none_or(|it| {
            it.by_link.contains_key(&link) || self.network.is_listening(server, it.client_port)
        })
    }

    /// Registers a client's new link, and returns the input that announces it to the server's host.
    pub(crate) fn accept_client(&mut self, server: usize, link: u32, address: Ipv4Addr) -> Input {
        let codec = ClientConnection::new(ServerId(server as u8 + 1));
        let connection = self.network.next_incoming(server);
        let observed = &mut self.ensemble.servers[server];
        observed.by_link.insert(link, connection);
        observed.clients.insert(
            connection,
            ClientSocket {
                link,
                codec,
                is_closed: false,
            },
        );
        // Give each connection its own ephemeral port, until the range wraps around.
        let from = SocketAddrV4::new(address, 32_768 + (link % 28_000) as u16);
        Input::Incoming {
            connection,
            port: observed.client_port,
            from,
        }
    }
}

impl ObservedServer {
    /// Returns the input for a client's close, or `None` if the connection is gone.
    pub(crate) fn end_client(&mut self, link: u32) -> Option<Input> {
        let connection = *self.by_link.get(&link)?;
        self.clients.get_mut(&connection)?.is_closed = true;
        Some(Input::Ended { connection })
    }

    /// Returns the input for a client's frame. If the frame cannot be encoded, forgets the
    /// connection and returns `None`.
    pub(crate) fn encode_request(&mut self, link: u32, frame: &ClientFrame) -> Option<Input> {
        let connection = *self.by_link.get(&link)?;
        let codec = &mut self.clients.get_mut(&connection)?.codec;
        if codec.send(frame).is_err() {
            self.remove_client(connection);
            return None;
        }
        let bytes = codec.take_output();
        Some(Input::Received { connection, bytes })
    }

    /// Forgets the client connection with this socket number.
    pub(crate) fn remove_client(&mut self, number: u32) {
        if let Some(socket) = self.clients.remove(&number) {
            self.by_link.remove(&socket.link);
        }
    }
}
