//! The future that reports the loss of a lock, a leadership or a permit.

use crate::Client;
use std::pin::Pin;
use std::task::{Context, Poll};
use zabsim_types::api_log::ApiEvent;

/// Resolves when a hold becomes uncertain. See [`Guard::lost`](super::lock::Guard::lost).
#[must_use = "futures do nothing unless awaited"]
pub struct Loss {
    client: Client,
    /// The hold's ID in the port.
    hold: u64,
    /// The hold's loss count when this future was created.
    losses: u32,
    /// This future's waiter ID, or `None` before the first poll.
    waiter: Option<u64>,
    /// This future's ID in the API log.
    future: u64,
}

impl Loss {
    pub(super) fn new(client: &Client, hold: u64) -> Loss {
        let mut port = client.port().lock();
        let future = port.next_untraced_id();
        port.log(ApiEvent::LossCreated { hold, future });
        Loss {
            client: client.clone(),
            hold,
            losses: port.losses(hold),
            waiter: None,
            future,
        }
    }
}

impl Future for Loss {
    type Output = ();

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<()> {
        let this = self.get_mut();
        let (mut port, future) = (this.client.port().lock(), this.future);
        let waker = port.logging_waker(ApiEvent::LossWoken { future }, cx.waker());
        let cx = Context::from_waker(&waker);
        let polled = port.poll_loss(this.hold, this.losses, &mut this.waiter, &cx);
        let is_ready = polled.is_ready();
        port.log(ApiEvent::LossPolled { future, is_ready });
        polled
    }
}

impl Drop for Loss {
    fn drop(&mut self) {
        let (mut port, future) = (self.client.port().lock(), self.future);
        port.log(ApiEvent::LossDropped { future });
        if let Some(waiter) = self.waiter {
            port.forget_loss(self.hold, waiter);
        }
    }
}
