//! Raw client connections, on which a test sends and receives individual frames.
//!
//! Raw connections let a test do what no client library does, such as resume a session with a wrong
//! password, set arbitrary watches on reconnect, or stay silent. They also carry the traffic of
//! other client libraries. Their sessions are in the history, and faults reach them.

use crate::simulator::test_requests::{Caller, Mailbox, TestChannel, TestRequest, TestResponse};
use std::task::Poll;
use zabsim_types::{ClientFrame, ServerFrame, ServerId};

/// The test's end of a raw connection to a server. Dropping it closes the connection.
pub struct RawConnection {
    /// Carries the test's requests to the simulator.
    channel: TestChannel,
    /// Receives the server's frames.
    mailbox: Mailbox,
}

impl RawConnection {
    /// Connects to `server` and waits until the attempt has succeeded or failed.
    pub(crate) async fn open(
        channel: TestChannel,
        server: ServerId,
        caller: Caller,
    ) -> RawConnection {
        let request = TestRequest::Connect(server, channel.current_process(), caller);
        match channel.request(request).await {
            TestResponse::Connected(mailbox) => {
                let connection = RawConnection { channel, mailbox };
                connection.mailbox.settled().await;
                connection
            }
            other => unreachable!("expected a connection, got {other:?}"),
        }
    }

    /// Sends a frame when the test next awaits. The frame is discarded if the connection is closed.
    pub fn send(&self, frame: ClientFrame) {
        self.channel
            .command(TestRequest::Send(self.mailbox.id, frame));
    }

    /// Waits for the next frame. Returns `None` if the connection is closed or was refused.
    pub async fn next(&self) -> Option<ServerFrame> {
        std::future::poll_fn(|context| {
            let mut inbox = self.mailbox.lock();
            match inbox.frames.pop_front() {
                None if inbox.closed => Poll::Ready(None),
                None => {
                    inbox.waker = Some(context.waker().clone());
                    Poll::Pending
                }
                frame => Poll::Ready(frame),
            }
        })
        .await
    }

    /// Returns the next frame, or `None` if none has arrived.
    pub fn try_next(&self) -> Option<ServerFrame> {
        self.mailbox.lock().frames.pop_front()
    }

    /// Whether the connection has ended with a reset, and not in an orderly way.
    pub fn was_reset(&self) -> bool {
        self.mailbox.lock().was_reset
    }

    /// Whether the connection is closed and all of its frames have been consumed.
    pub fn is_closed(&self) -> bool {
        let inbox = self.mailbox.lock();
        inbox.closed && inbox.frames.is_empty()
    }
}

impl Drop for RawConnection {
    fn drop(&mut self) {
        self.channel.command(TestRequest::Close(self.mailbox.id));
    }
}
