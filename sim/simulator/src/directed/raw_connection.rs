//! A connection to a server by hand: a test says each frame, and sees each frame that comes back.
//!
//! For what no client library does: a session taken up with a wrong password, watches set again at will, silence. Nothing
//! that is said on it is in the history, so that a run with one is not judged by its history: only the servers are.

use crate::simulator::test_requests::{Mailbox, TestChannel, TestRequest, TestResponse};
use std::task::Poll;
use zabsim_types::{ClientFrame, ServerFrame, ServerId};

/// A test's end of a connection. Dropped, it is closed.
pub struct RawConnection {
    channel: TestChannel,
    mailbox: Mailbox,
}

impl RawConnection {
    pub(crate) async fn open(channel: TestChannel, server: ServerId) -> RawConnection {
        match channel.request(TestRequest::Connect(server)).await {
            TestResponse::Connected(mailbox) => {
                mailbox.settled().await;
                RawConnection { channel, mailbox }
            }
            other => unreachable!("{other:?}"),
        }
    }

    /// Says something. It leaves when the test waits next; on a closed connection it goes nowhere.
    pub fn send(&self, frame: ClientFrame) {
        self.channel
            .command(TestRequest::Say(self.mailbox.link, frame));
    }

    /// What came next; `None`: the connection is closed, or was never accepted.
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

    /// What came next, if it is there already.
    pub fn try_next(&self) -> Option<ServerFrame> {
        self.mailbox.lock().frames.pop_front()
    }

    /// Whether the connection is closed and everything from it was taken.
    pub fn is_closed(&self) -> bool {
        let inbox = self.mailbox.lock();
        inbox.closed && inbox.frames.is_empty()
    }
}

impl Drop for RawConnection {
    fn drop(&mut self) {
        self.channel.command(TestRequest::HangUp(self.mailbox.link));
    }
}
