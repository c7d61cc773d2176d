//! Shows a driver what the program holds and waits for, and where in its code.

use super::{Inner, Port};
use std::backtrace::Backtrace;
use std::sync::Arc;
use std::task::Context;
use zabsim_types::{Time, ZPath};

/// The locks, leaderships and permits of one client.
#[derive(Default, Debug)]
pub struct Locks {
    /// The paths that it holds, each with the time of the acquisition.
    pub held: Vec<(ZPath, Time)>,
    /// The paths that it waits for, each with the start of the wait.
    pub wanted: Vec<(ZPath, Time)>,
    /// Whether a task waits for the loss of a hold, or for a change of the session's state.
    pub watches_loss: bool,
}

/// The other claims that a claim may overlap.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Sharing {
    /// No other claim.
    Exclusive,
    /// Any number of other shared claims.
    Shared,
    /// Other counted claims, up to this number of holders in total.
    Counted(u32),
}

/// A place in the program's code.
#[derive(Clone, Debug)]
pub struct Place {
    /// When the program was there.
    pub at: Time,
    /// When it continued, or `None` if it is still waiting there.
    pub until: Option<Time>,
    /// What it did there.
    pub activity: Activity,
    /// The stack of its task.
    pub stack: Arc<Backtrace>,
}

/// What a program did at a [`Place`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Activity {
    /// The task whose waker has this address waits.
    Waits(usize),
    /// A request returned without a reply.
    LostRequest,
    /// It makes a claim.
    Claims,
    /// It asks whether it still holds a lock, a leadership or a permit.
    ChecksHold,
    /// It reads the wall clock.
    ReadsWallClock,
}

/// The places that a port has captured.
#[derive(Default)]
pub(super) struct Places {
    /// The current wait of each task.
    waits: Vec<Place>,
    past: Vec<Place>,
}

impl Port {
    /// Returns what the client holds and waits for.
    pub fn locks(&self) -> Locks {
        let inner = self.lock();
        let wanted = inner
            .contenders
            .iter()
            .map(|(_, path, since)| (path.clone(), *since));
        Locks {
            held: inner
                .holds
                .values()
                .filter_map(|hold| hold.path_and_start())
                .collect(),
            wanted: wanted.collect(),
            watches_loss: !inner.state_waits.is_empty()
                || inner.holds.values().any(|hold| hold.has_waiters()),
        }
    }

    /// Starts to capture the program's stack at each [`Activity`], which is slow.
    pub fn track_places(&self) {
        self.lock().places = Some(Places::default());
    }

    /// Takes the places that [`Port::track_places`] has captured.
    pub fn take_places(&self) -> Vec<Place> {
        let places = self.lock().places.take().unwrap_or_default();
        [places.past, places.waits].concat()
    }
}

impl Inner {
    /// Notes that the contender with this GUID starts to wait for `object`.
    pub(crate) fn begin_contention(&mut self, guid: &Arc<str>, object: &ZPath) {
        self.contenders
            .push((guid.clone(), object.clone(), self.now));
    }

    pub(crate) fn end_contention(&mut self, guid: &Arc<str>) {
        self.contenders
            .retain(|(other, ..)| !Arc::ptr_eq(other, guid));
    }

    /// Ends the wait of the polling task, and starts another one if it is still pending.
    #[inline]
    pub(super) fn note_wait(&mut self, cx: &Context<'_>, is_pending: bool) {
        if let Some(Places { waits, past }) = &mut self.places {
            let (activity, until) = (Activity::Waits(cx.waker().data().addr()), Some(self.now));
            let ended = waits.extract_if(.., |place| place.activity == activity);
            past.extend(
                ended
                    .filter(|place| place.at < self.now)
                    .map(|place| Place { until, ..place }),
            );
            waits.extend(is_pending.then(|| Place::here(self.now, None, activity)));
        }
    }

    /// Captures an activity that takes no time.
    pub(crate) fn note_place(&mut self, activity: Activity) {
        if let Some(places) = &mut self.places {
            places
                .past
                .push(Place::here(self.now, Some(self.now), activity));
        }
    }
}

impl Place {
    fn here(at: Time, until: Option<Time>, activity: Activity) -> Place {
        let stack = Arc::new(Backtrace::force_capture());
        Place {
            at,
            until,
            activity,
            stack,
        }
    }
}
