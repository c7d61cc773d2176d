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

/// A place in the program's code.
#[derive(Clone, Debug)]
pub struct Place {
    /// When the program was there.
    pub at: Time,
    /// What it did there.
    pub activity: Activity,
    /// The stack of its task.
    pub stack: Arc<Backtrace>,
}

/// What a program did at a [`Place`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Activity {
    /// The task whose waker has this address is still waiting.
    Waits(usize),
    /// A request returned without a reply.
    LostRequest,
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

    /// Starts to capture the program's stack at each wait and each lost request, which is slow.
    pub fn track_places(&self) {
        self.lock().places = Some(Vec::new());
    }

    /// Takes the places that [`Port::track_places`] has captured, in order of time.
    pub fn take_places(&self) -> Vec<Place> {
        self.lock().places.take().unwrap_or_default()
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

    /// Replaces the place at which the polling task waits.
    #[inline]
    pub(super) fn note_wait(&mut self, cx: &Context<'_>, is_pending: bool) {
        if let Some(places) = &mut self.places {
            let activity = Activity::Waits(cx.waker().data().addr());
            places.retain(|place| place.activity != activity);
            if is_pending {
                self.note_place(activity);
            }
        }
    }

    pub(crate) fn note_place(&mut self, activity: Activity) {
        if let Some(places) = &mut self.places {
            let stack = Arc::new(Backtrace::force_capture());
            places.push(Place {
                at: self.now,
                activity,
                stack,
            });
        }
    }
}
