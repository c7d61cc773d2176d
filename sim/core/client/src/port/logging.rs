//! The port's entries in the [API log](crate::api_log). Every method does nothing without a log.

use super::{Inner, Watched};
use std::task::{Poll, Waker};
use zabsim_types::api_log::{ApiEvent, Method, RecipeCallId};
use zabsim_types::{CallId, ZPath};

impl Inner {
    pub(crate) fn log(&self, event: ApiEvent) {
        if let Some(log) = &self.log {
            log.push(self.now, event);
        }
    }

    /// Logs the start of a call, and returns its ID.
    pub(crate) fn log_call(&self, method: Method, object: &ZPath) -> Option<RecipeCallId> {
        Some(self.log.as_ref()?.begin(self.now, method, object.clone()))
    }

    /// Starts a poll of `call`. Returns the enclosing call, for [`Inner::leave_call`].
    pub(crate) fn enter_call(&mut self, call: Option<RecipeCallId>) -> Option<RecipeCallId> {
        let log = self.log.as_mut()?;
        log.awaits_watch = false;
        std::mem::replace(&mut log.current, call)
    }

    /// Ends a poll of the current call, and returns to the call `outer`.
    pub(crate) fn leave_call(&mut self, outer: Option<RecipeCallId>, is_pending: bool) {
        let Some(log) = &mut self.log else { return };
        let call = std::mem::replace(&mut log.current, outer);
        if let (true, Some(call)) = (std::mem::take(&mut log.awaits_watch) && is_pending, call) {
            log.push(self.now, ApiEvent::Blocked { call });
        }
    }

    /// Notes that the current call does not wait for a watch, because it has more to do.
    pub(super) fn log_progress(&mut self) {
        if let Some(log) = &mut self.log {
            log.awaits_watch = false;
        }
    }

    /// Attributes `request` to the current call, if any.
    pub(super) fn log_request(&mut self, request: CallId) {
        self.log_progress();
        if let Some(log) = &self.log
            && let Some(call) = log.current
        {
            let request = log.history_id(request);
            log.push(self.now, ApiEvent::Requested { call, request });
        }
    }

    /// Logs that the caller was informed that `request` was not sent.
    pub(crate) fn log_unsent(&self, request: CallId) {
        if let Some(log) = &self.log {
            let request = log.history_id(request);
            log.push(self.now, ApiEvent::ReportedUnsent { request });
        }
    }

    /// Attributes a poll of a one-time watch to the current call, if any.
    pub(super) fn log_watch(&mut self, polled: &Poll<Watched>) {
        let Some(log) = &mut self.log else { return };
        log.awaits_watch = polled.is_pending();
        if let Some(call) = log.current
            && let Poll::Ready(Watched::Fired { zxid, event }) = polled
            && let Some(zxid) = *zxid
        {
            let path = event.path.clone();
            log.push(self.now, ApiEvent::Woken { call, zxid, path });
        }
    }

    /// Returns a waker that logs `event` and then wakes `waker`.
    pub(crate) fn logging_waker(&self, event: ApiEvent, waker: &Waker) -> Waker {
        match &self.log {
            Some(log) => log.logging_waker(event, waker),
            None => waker.clone(),
        }
    }
}
