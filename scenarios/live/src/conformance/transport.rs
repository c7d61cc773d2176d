//! The connections over which conformance cases are replayed frame by frame. The simulator
//! implements these traits here, and TCP sockets implement them in `tcp.rs`.

use std::time::Duration;
use zabsim_model::conformance::{Request, Unreadable};
use zabsim_simulator::{RawConnection, Sim};
use zabsim_types::{ClientFrame, ServerFrame, Time, Xid};

/// An ensemble that a case opens its connections to.
pub(super) trait Transport {
    type Connection: Connection;

    fn now(&self) -> Time;

    async fn sleep(&self, time: Duration);

    /// Connects to the server with this 1-based number.
    async fn open(&self, server: u8) -> Self::Connection;

    /// Kills all servers and restarts them with their data.
    async fn restart(&self);
}

/// A connection to a server. Dropping it closes the connection.
pub(super) trait Connection {
    fn send(&self, frame: ClientFrame);

    /// Sends a malformed request and returns the xid that its reply will have.
    fn send_unreadable(&self, xid: Xid, request: &Unreadable) -> Xid;

    /// Waits for the next frame. Returns `None` if the connection is closed.
    async fn next(&self) -> Option<ServerFrame>;

    /// Returns the next frame if it has already arrived.
    fn try_next(&self) -> Option<ServerFrame>;

    fn is_closed(&self) -> bool;

    /// Waits until everything that the server has sent so far has arrived.
    fn settle(&self);
}

impl Transport for Sim {
    type Connection = RawConnection;

    fn now(&self) -> Time {
        Sim::now(self)
    }

    async fn sleep(&self, time: Duration) {
        Sim::sleep(self, time).await;
    }

    async fn open(&self, server: u8) -> RawConnection {
        self.raw_connection(server).await
    }

    async fn restart(&self) {
        for server in 1..=3 {
            self.crash(server).await;
        }
        self.heal().await;
        self.leader().await;
    }
}

impl Connection for RawConnection {
    fn send(&self, frame: ClientFrame) {
        RawConnection::send(self, frame);
    }

    /// Sends a ping instead, because the simulator has no malformed frames. This is equivalent for
    /// the server: over TCP, the wire codec rejects a malformed request itself, and passes only a
    /// ping to the server.
    fn send_unreadable(&self, _: Xid, _: &Unreadable) -> Xid {
        RawConnection::send(self, ClientFrame::Ping);
        Xid(Request::PING_XID)
    }

    async fn next(&self) -> Option<ServerFrame> {
        RawConnection::next(self).await
    }

    fn try_next(&self) -> Option<ServerFrame> {
        RawConnection::try_next(self)
    }

    fn is_closed(&self) -> bool {
        RawConnection::is_closed(self)
    }

    /// Does nothing, because in the simulator every frame arrives during the pause after each step.
    fn settle(&self) {}
}
