//! Records a call of a recipe's method in the [API log](crate::api_log). The requests and watches
//! that the call uses while it is polled are attributed to it.

use crate::port::Port;
use crate::{Client, ClientError};
use std::future::poll_fn;
use zabsim_types::ZPath;
use zabsim_types::api_log::{ApiEvent, CallResult, Method, RecipeCallId};

/// Runs `body` as a call of `method` on the recipe at `object`. `meaning` interprets its result.
pub(super) fn logged<'a, T, F: Future<Output = T>>(
    client: &'a Client,
    method: Method,
    object: &'a ZPath,
    meaning: fn(&T) -> CallResult,
    body: F,
) -> impl Future<Output = T> {
    // The box keeps the callers' futures small, because an async block stores a future twice.
    let body = Box::pin(body);
    async move {
        let port = client.port();
        let id = port.lock().log_call(method, object);
        let mut call = OpenCall {
            port,
            id,
            result: CallResult::Unspecified,
        };
        // Locals are dropped in reverse order, so a canceled body ends before its call does.
        let mut body = body;
        let output = poll_fn(|cx| {
            let outer = port.lock().enter_call(id);
            let polled = body.as_mut().poll(cx);
            port.lock().leave_call(outer, polled.is_pending());
            polled
        })
        .await;
        call.result = meaning(&output);
        output
    }
}

/// Interprets a result that promises nothing about the call's writes.
pub(super) fn unspecified<T>(_: &T) -> CallResult {
    CallResult::Unspecified
}

/// Interprets the result of an update that takes effect if and only if it succeeds, unless it
/// reports an unknown outcome.
pub(super) fn update_result<T>(result: &Result<T, ClientError>) -> CallResult {
    match result {
        Ok(_) => CallResult::Applied,
        Err(error) if error.is_ambiguous() => CallResult::Unspecified,
        Err(_) => CallResult::NotApplied,
    }
}

/// Logs the end of a call when it is dropped, so that a canceled call also ends.
struct OpenCall<'a> {
    port: &'a Port,
    /// The call's ID, or `None` if there is no log.
    id: Option<RecipeCallId>,
    result: CallResult,
}

impl Drop for OpenCall<'_> {
    fn drop(&mut self) {
        if let (Some(call), result) = (self.id, self.result) {
            self.port.lock().log(ApiEvent::Ended { call, result });
        }
    }
}
