//! Hold status: a lock, a leadership or a permit reports the state of its session.
//!
//! - `is_certain` is true if and only if the hold's session is attached to a read-write server. A
//!   hold begins only in that state, and recovers if its session reattaches.
//! - `is_over` is true if and only if that session has ended, or the caller has begun to close it.
//! - `lost` resolves if and only if the hold is uncertain, or has been since the call. A task that
//!   awaits it is woken immediately.
//! - A reentrant lock never joins the queue while it is held or already queued.
//!
//! `mutual-exclusion` checks when a client may be the holder. This check extends that result to the
//! values on which the caller acts.
//!
//! Source: the guarantees of the `lock`, `election` and `reentrant` recipes.

use crate::checks::replay::api::time_of;
use crate::checks::replay::history::At;
use crate::checks::{Check, Evidence, Finding, Skipped};
use zabsim_collections::Lookup;
use zabsim_types::api_log::{ApiEvent, ApiRecord, CallResult, HoldId, Method, RecipeCallId};
use zabsim_types::cause::Diagnosis;
use zabsim_types::{HistoryKind, ProcessId, SessionChange, diagnosis};

pub(crate) const CHECK: Check = Check {
    name: "hold-status",
    about: "A lock, leadership or permit is reported as certain exactly while its session is \
            attached.",
    run,
};

/// The status that a hold must report.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Status {
    Certain,
    Uncertain,
    Over,
}

impl Status {
    fn reason(self) -> &'static str {
        match self {
            Status::Certain => "its session is attached",
            Status::Uncertain => "its session is not attached to a read-write server",
            Status::Over => "its session has ended",
        }
    }
}

/// A hold that its caller has not released.
struct Hold<'a> {
    id: HoldId,
    object: &'a str,
    status: Status,
    /// The number of the reentrant lock that has this hold, if any.
    reentrant: Option<u64>,
}

/// A future of `lost` that its caller has not dropped.
struct Loss<'a> {
    id: u64,
    hold: HoldId,
    object: &'a str,
    /// Whether the hold has stopped being certain since the future was created.
    has_occurred: bool,
    /// Whether the last poll returned `Pending`, and no task has been woken since.
    is_awaited: bool,
}

#[derive(Default)]
struct Client<'a> {
    /// Whether the client is connected to a read-write server.
    is_attached: bool,
    /// Whether a request to close the session is pending.
    is_closing: bool,
    /// The history position of the last change of the session's state, if any.
    changed_at: Option<At>,
    holds: Vec<Hold<'a>>,
    losses: Vec<Loss<'a>>,
    /// The reentrant locks that are queued, each with the call that queues for it.
    queued: Vec<(u64, RecipeCallId)>,
}

fn run(evidence: &Evidence<'_>) -> Result<Finding, Skipped> {
    let (history, mut finding) = (&evidence.history, evidence.finding());
    let mut clients: Lookup<ProcessId, Client<'_>> = Lookup::new();
    let mut notifications = history.notifications().peekable();
    let mut next_call = 0;
    for record in evidence.api.records {
        if matches!(record.event, ApiEvent::Requested { .. }) {
            continue;
        }
        while let Some((at, event)) =
            notifications.next_if(|(at, _)| *at < record.position as usize)
        {
            if let HistoryKind::Session { change } = &event.kind {
                let client = clients.entry(event.process).or_default();
                client.on_session_change(at as At, change);
            }
        }
        let client = clients.entry(record.process).or_default();
        let call = next_call;
        next_call += u32::from(matches!(record.event, ApiEvent::Began { .. }));
        finding.examined += u64::from(matches!(
            record.event,
            ApiEvent::IsCertain { .. } | ApiEvent::IsOver { .. } | ApiEvent::LossPolled { .. }
        ));
        if let Some(found) = client.on_record(evidence, record, call) {
            let (process, cited) = (record.process, client.changed_at);
            finding.fail_with_events(time_of(record, history), cited.as_slice(), || {
                let found = found.map_message(|what| format!("client {} {what}", process.0));
                found.about_first(process)
            });
        }
    }
    Ok(finding.with_detail("reports of a hold's status".into()))
}

impl<'a> Client<'a> {
    fn on_session_change(&mut self, at: At, change: &SessionChange) {
        let status = match change {
            SessionChange::WatchesSet { .. } | SessionChange::WatchesNamed(_) => return,
            SessionChange::Connected {
                read_only: false, ..
            } => Status::Certain,
            SessionChange::Connected { .. } | SessionChange::Disconnected => Status::Uncertain,
            _ => Status::Over,
        };
        self.is_attached = status == Status::Certain;
        self.changed_at = Some(at);
        self.set_status(status);
    }

    /// Sets the status of every hold whose session has not ended.
    fn set_status(&mut self, status: Status) {
        for hold in &mut self.holds {
            if hold.status == Status::Certain && status != Status::Certain {
                let losses = self.losses.iter_mut().filter(|loss| loss.hold == hold.id);
                losses.for_each(|loss| loss.has_occurred = true);
            }
            if hold.status != Status::Over {
                hold.status = status;
            }
        }
    }

    fn hold(&self, id: HoldId) -> Option<&Hold<'a>> {
        self.holds.iter().find(|hold| hold.id == id)
    }

    /// Applies `record`, and returns the violation that it shows, if any. `next_call` is the ID of
    /// the next call that begins.
    fn on_record(
        &mut self,
        evidence: &Evidence<'_>,
        record: &'a ApiRecord,
        next_call: RecipeCallId,
    ) -> Option<Diagnosis> {
        // A task is woken in the step that loses its hold, before anything else can be logged.
        let is_missed = |loss: &&mut Loss<'_>| loss.has_occurred && loss.is_awaited;
        let is_wakeup = matches!(record.event, ApiEvent::LossWoken { .. });
        let missed = self.losses.iter_mut().find(is_missed);
        let missed = missed.filter(|_| !is_wakeup).map(|loss| {
            loss.is_awaited = false;
            diagnosis!(
                LossNotSignaled,
                "is no longer certain of {}, but the task that awaits `lost` was not woken",
                loss.object
            )
            .about(loss.object)
        });
        let found = self.apply(evidence, &record.event, next_call);
        missed.or(found)
    }

    fn apply(
        &mut self,
        evidence: &Evidence<'_>,
        event: &'a ApiEvent,
        next_call: RecipeCallId,
    ) -> Option<Diagnosis> {
        match *event {
            ApiEvent::Held { hold, ref object } => {
                self.holds.push(Hold {
                    id: hold,
                    object,
                    status: Status::Certain,
                    reentrant: None,
                });
                return (!self.is_attached || self.is_closing).then(|| {
                    let reason = match self.is_closing {
                        true => "it is closing its session",
                        false => Status::Uncertain.reason(),
                    };
                    diagnosis!(
                        AcquiredWhileDetached,
                        "acquired {object}, although {reason}"
                    )
                    .about(object)
                });
            }
            ApiEvent::Released { hold } => self.holds.retain(|other| other.id != hold),
            ApiEvent::Closing => {
                self.is_closing = true;
                self.set_status(Status::Over);
            }
            ApiEvent::CloseEnded => self.is_closing = false,
            ApiEvent::Crashed => *self = Client::default(),
            ApiEvent::IsCertain { hold, result } => {
                return check_report(self.hold(hold)?, "is_certain", Status::Certain, result);
            }
            ApiEvent::IsOver { hold, result } => {
                return check_report(self.hold(hold)?, "is_over", Status::Over, result);
            }
            ApiEvent::LossCreated { hold, future } => {
                let object = self.hold(hold)?.object;
                self.losses.push(Loss {
                    id: future,
                    hold,
                    object,
                    has_occurred: false,
                    is_awaited: false,
                });
            }
            ApiEvent::LossPolled { future, is_ready } => return self.on_poll(future, is_ready),
            ApiEvent::LossWoken { future } => {
                let loss = self.losses.iter_mut().find(|loss| loss.id == future)?;
                loss.is_awaited = false;
            }
            ApiEvent::LossDropped { future } => self.losses.retain(|loss| loss.id != future),
            ApiEvent::Began {
                method: Method::Acquire(_),
                parent: Some(parent),
                ref object,
            } => {
                if let Method::AcquireReentrant(lock) = evidence.api.calls[parent as usize].method {
                    return self.on_reentrant_queued(*lock, next_call, object);
                }
            }
            ApiEvent::Ended { call, result } => {
                let queued = self.queued.iter().position(|(_, other)| *other == call)?;
                let (lock, _) = self.queued.swap_remove(queued);
                let is_granted = |hold: &&mut Hold<'_>| result == CallResult::Granted(hold.id);
                self.holds.iter_mut().find(is_granted)?.reentrant = Some(lock);
            }
            _ => {}
        }
        None
    }

    /// Checks the result of polling a future of `lost`.
    fn on_poll(&mut self, future: u64, is_ready: bool) -> Option<Diagnosis> {
        let at = self.losses.iter().position(|loss| loss.id == future)?;
        let status = self.hold(self.losses[at].hold).map(|hold| hold.status);
        let loss = &mut self.losses[at];
        let is_lost = loss.has_occurred || status != Some(Status::Certain);
        loss.is_awaited = !is_ready;
        let (did, was) = match is_ready {
            true => ("resolved", "has been certain since the call"),
            false => ("did not resolve", "has become uncertain"),
        };
        (is_ready != is_lost).then(|| {
            diagnosis!(
                WrongHoldStatus,
                "polled `lost`, which {did}, although its hold on {} {was}",
                loss.object
            )
            .about(loss.object)
            .with("method", "lost")
        })
    }

    /// Checks that the reentrant lock `lock`, for which `call` joins the queue, needs to do so.
    fn on_reentrant_queued(
        &mut self,
        lock: u64,
        call: RecipeCallId,
        object: &str,
    ) -> Option<Diagnosis> {
        let is_own = |hold: &Hold<'_>| hold.reentrant == Some(lock) && hold.status != Status::Over;
        let is_held = self.holds.iter().any(is_own);
        let is_queued = self.queued.iter().any(|(other, _)| *other == lock);
        self.queued.push((lock, call));
        (is_held || is_queued).then(|| {
            let state = if is_held { "holds" } else { "is queued for" };
            diagnosis!(
                ReentrantLockQueuedTwice,
                "queues for the reentrant lock {object}, although it already {state} that lock"
            )
            .about(object)
        })
    }
}

/// Checks the `result` of `method`, which must be true if and only if `hold` has `status`.
fn check_report(
    hold: &Hold<'_>,
    method: &'static str,
    status: Status,
    result: bool,
) -> Option<Diagnosis> {
    (result != (hold.status == status)).then(|| {
        diagnosis!(
            WrongHoldStatus,
            "got {result} from `{method}` for its hold on {}, although {}",
            hold.object,
            hold.status.reason()
        )
        .about(hold.object)
        .with("method", method)
    })
}
