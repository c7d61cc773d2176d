//! Writes the [API log](zabsim_types::api_log). A client writes it only if its driver has
//! attached a [`SharedLog`].

use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Wake, Waker};
use zabsim_types::api_log::{ApiEvent, ApiRecord, Method, RecipeCallId};
use zabsim_types::{CallId, ProcessId, Time, ZPath};

/// The log to which all clients of a run append.
#[derive(Clone, Default)]
pub struct SharedLog(Arc<Shared>);

#[derive(Default)]
struct Shared {
    /// The number of events in the run's history.
    history_len: AtomicU32,
    contents: Mutex<Contents>,
}

#[derive(Default)]
struct Contents {
    records: Vec<ApiRecord>,
    /// The number of calls that have begun.
    calls: RecipeCallId,
    /// Whether new records are discarded.
    is_closed: bool,
}

impl SharedLog {
    /// Places later records after `len` history events.
    pub fn set_history_len(&self, len: usize) {
        self.0.history_len.store(len as u32, Ordering::Relaxed);
    }

    /// Appends a record.
    pub fn push(&self, process: ProcessId, time: Time, event: ApiEvent) {
        let mut contents = self.lock();
        if !contents.is_closed {
            contents.records.push(ApiRecord {
                position: self.0.history_len.load(Ordering::Relaxed),
                time,
                process,
                event,
            });
        }
    }

    /// Returns the records, and discards all later ones.
    pub fn close(&self) -> Vec<ApiRecord> {
        let mut contents = self.lock();
        contents.is_closed = true;
        std::mem::take(&mut contents.records)
    }

    fn next_call(&self) -> RecipeCallId {
        let mut contents = self.lock();
        contents.calls += 1;
        contents.calls - 1
    }

    fn lock(&self) -> MutexGuard<'_, Contents> {
        let contents = self.0.contents.lock();
        contents.unwrap_or_else(PoisonError::into_inner)
    }
}

/// One client's access to the log.
pub(crate) struct LogWriter {
    log: SharedLog,
    process: ProcessId,
    /// The history's ID of a request is the port's ID plus this number.
    request_base: u64,
    /// The innermost call that is being polled, if any.
    pub(crate) current: Option<RecipeCallId>,
    /// Whether the current poll has found a watch that has not fired, and has made no progress
    /// since.
    pub(crate) awaits_watch: bool,
}

impl LogWriter {
    pub(crate) fn new(log: SharedLog, process: ProcessId, request_base: CallId) -> LogWriter {
        LogWriter {
            log,
            process,
            request_base: request_base.0,
            current: None,
            awaits_watch: false,
        }
    }

    pub(crate) fn push(&self, now: Time, event: ApiEvent) {
        self.log.push(self.process, now, event);
    }

    /// Logs the start of a call, and returns its ID.
    pub(crate) fn begin(&self, now: Time, method: Method, object: ZPath) -> RecipeCallId {
        let parent = self.current;
        let began = ApiEvent::Began {
            method,
            object,
            parent,
        };
        self.push(now, began);
        self.log.next_call()
    }

    /// Converts the port's ID of a request to the history's.
    pub(crate) fn history_id(&self, request: CallId) -> CallId {
        CallId(self.request_base + request.0)
    }

    /// Returns a waker that logs `event` and then wakes `waker`.
    pub(crate) fn logging_waker(&self, event: ApiEvent, waker: &Waker) -> Waker {
        Waker::from(Arc::new(LoggingWaker {
            log: self.log.clone(),
            process: self.process,
            event,
            waker: waker.clone(),
        }))
    }
}

struct LoggingWaker {
    log: SharedLog,
    process: ProcessId,
    event: ApiEvent,
    waker: Waker,
}

impl Wake for LoggingWaker {
    fn wake(self: Arc<Self>) {
        self.log.push(self.process, Time::ZERO, self.event.clone());
        self.waker.wake_by_ref();
    }
}
