//! The state of a server process: its state machine, clock, disk, timers and pipeline stages, and
//! whether it is running, paused or crashed. `simulator/servers` performs its effects.

use crate::environment::clock::Clock;
use crate::environment::disk::Disk;
use crate::environment::event_queue::{Event, Queue};
use crate::spec::{Unsynced, streams};
use std::collections::{BTreeSet, VecDeque};
use zabsim_random::Stream;
use zabsim_server::{Effect, Input, Monitor, Server, Stage, Timer};
use zabsim_types::{ServerId, Time};

/// The state machine that a server runs. Tests of the simulator substitute simpler ones.
pub(crate) trait StateMachine {
    /// Processes one input and appends the resulting effects to `out`.
    fn step(&mut self, now: zab::Time, input: Input, out: &mut Vec<Effect>);

    /// Describes what the server is waiting for.
    fn waiting_for(&self) -> String;

    /// Returns the server's monitoring data.
    fn monitor(&self) -> Monitor {
        Monitor::default()
    }

    /// The built-in server, or `None` for any other implementation.
    fn server(&self) -> Option<&Server> {
        None
    }

    /// Like [`server`](StateMachine::server), but returns a mutable reference.
    fn server_mut(&mut self) -> Option<&mut Server> {
        None
    }
}

/// The software that is installed on every server.
pub(crate) trait Software {
    /// Returns the initial files of a server whose acceptedEpoch is `accepted`.
    fn files(&self, accepted: zab::Epoch) -> Vec<(zab::FileName, zab::Payload)>;

    /// Creates the state machine of a starting process.
    fn start(&self, config: &zabsim_server::Config) -> Box<dyn StateMachine>;
}

/// A resettable timer. Postponing the timer schedules no new event. The event that is already
/// queued then arrives before the new deadline, and `fires` schedules another one.
#[derive(Debug, Default)]
pub(crate) struct TimerSlot {
    /// The deadline on the local clock in microseconds, or `None` if the timer is not set.
    deadline_us: Option<u64>,
    /// The generation of the valid queued event. Events of other generations are stale.
    generation: u32,
    /// The virtual time of the valid queued event, or `None` if there is none.
    event_at: Option<Time>,
}

impl TimerSlot {
    /// Sets the deadline to the local time `at`. `event` builds the event for a generation.
    pub(crate) fn set(
        &mut self,
        queue: &mut Queue,
        clock: &Clock,
        now: Time,
        at: u64,
        event: impl Fn(u32) -> Event,
    ) {
        self.deadline_us = Some(at);
        let due = clock.time_of_reading(at, now);
        if self.event_at.is_none_or(|event_at| due < event_at) {
            self.generation += 1;
            self.event_at = Some(due);
            queue.push(due, event(self.generation));
        }
    }

    /// Handles a queued event of `generation` and returns whether the timer fires.
    pub(crate) fn fires(
        &mut self,
        queue: &mut Queue,
        clock: &Clock,
        now: Time,
        generation: u32,
        event: impl Fn(u32) -> Event,
    ) -> bool {
        if generation != self.generation {
            return false;
        }
        self.event_at = None;
        match self.deadline_us {
            None => false,
            Some(deadline_us) if clock.read(now) < deadline_us => {
                self.set(queue, clock, now, deadline_us, event);
                false
            }
            Some(_) => {
                self.deadline_us = None;
                true
            }
        }
    }

    /// Reschedules the timer after the clock has jumped or changed its rate.
    pub(crate) fn adjust(
        &mut self,
        queue: &mut Queue,
        clock: &Clock,
        now: Time,
        event: impl Fn(u32) -> Event,
    ) {
        if let Some(deadline_us) = self.deadline_us {
            self.event_at = None;
            self.set(queue, clock, now, deadline_us, event);
        }
    }

    /// Cancels the timer.
    pub(crate) fn clear(&mut self) {
        self.deadline_us = None;
        self.event_at = None;
        self.generation += 1;
    }
}

/// The server's timers, in slot order.
pub(crate) const TIMERS: [Timer; 5] = [
    Timer::Zab(zab::Timer::Election),
    Timer::Zab(zab::Timer::Tick),
    Timer::Zab(zab::Timer::Deadline),
    Timer::Sessions,
    Timer::ReadOnly,
];

/// Returns the index of a timer in `TIMERS`.
pub(crate) const fn timer_slot(timer: Timer) -> usize {
    match timer {
        Timer::Zab(zab::Timer::Election) => 0,
        Timer::Zab(zab::Timer::Tick) => 1,
        Timer::Zab(zab::Timer::Deadline) => 2,
        Timer::Sessions => 3,
        Timer::ReadOnly => 4,
    }
}

/// The pipeline stages in slot order, with their names in scenarios.
pub(crate) const STAGES: [(Stage, &str); 3] = [
    (Stage::Prepare, streams::PREPARE),
    (Stage::Apply, streams::APPLY),
    (Stage::Snapshot, streams::SNAPSHOT),
];

/// Returns the index of a stage in `STAGES`.
pub(crate) const fn stage_slot(stage: Stage) -> usize {
    match stage {
        Stage::Prepare => 0,
        Stage::Apply => 1,
        Stage::Snapshot => 2,
    }
}

/// The scheduling delays of one stage of the server's request pipeline.
#[derive(Debug)]
pub(crate) struct StageSlot {
    /// The random stream for the stage's delays.
    pub(crate) stream: Stream,
    /// Extra delays, as (ID of the fault injection, range in microseconds).
    pub(crate) delays: Vec<(u32, (u64, u64))>,
}

/// An event that is queued while a server is paused.
#[derive(Debug)]
pub(crate) enum DeferredEvent {
    /// An input for the state machine.
    Input(Input),
    /// A timer expiry. It is ignored if the timer is reset before the server resumes.
    Timer { slot: u8, generation: u32 },
}

/// A crash that is scheduled between two effects of the current step. A step handles one input, and
/// each effect is one resulting action, such as a send or a disk write.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct PendingCrash {
    /// Number of effects to perform before the crash.
    pub after_effects: u32,
    /// The outcome for unsynced writes.
    pub unsynced: Unsynced,
    /// Microseconds until the process is restarted, or `None` for no automatic restart.
    pub restart_after_us: Option<u64>,
}

/// A server process and its machine's resources.
pub struct ServerProcess {
    /// The server's ID, starting at 1.
    pub id: ServerId,
    pub(crate) config: zabsim_server::Config,
    /// The running state machine, or `None` while the process is down.
    pub(crate) state_machine: Option<Box<dyn StateMachine>>,
    /// Incremented at each crash, so that events for an earlier incarnation are dropped.
    pub incarnation: u32,
    /// The server's own clock, with its offset and drift.
    pub clock: Clock,
    pub(crate) disk: Disk,
    pub(crate) timers: [TimerSlot; TIMERS.len()],
    pub(crate) stages: [StageSlot; 3],
    /// Number of active faults that pause the server.
    pub pause_count: u16,
    /// The remaining effects of the step during which the server was paused.
    pub(crate) remaining_effects: VecDeque<Effect>,
    /// The events that arrived while the server was paused.
    pub(crate) inbox: VecDeque<DeferredEvent>,
    /// The crash that a fault has scheduled between two of the server's effects, if any.
    pub crash: Option<PendingCrash>,
    /// The role that the server last reported, or `NO_ROLE` while it is down.
    pub role: zab::Role,
    /// The epoch that this server has established as leader, if any.
    pub established: Option<zab::Epoch>,
    /// On a leader, the learners that are being synchronized.
    pub(crate) synchronizing: BTreeSet<ServerId>,
    /// The fatal error with which the server stopped itself, if any.
    pub(crate) fatal: Option<String>,
    /// Number of fatal errors since the server last served. The supervisor, which restarts the
    /// process, waits longer as this grows.
    pub(crate) failed_starts: u32,
    /// Whether durable data was destroyed and no leader has resynchronized the server since.
    pub(crate) damaged: bool,
    /// Whether the server stays down or paused when all faults are healed. That includes a pod that
    /// a rollout has yet to add, or has removed.
    pub stays_broken: bool,
    /// The zxid of the last transaction applied to the data tree.
    pub applied: zabsim_types::Zxid,
    /// The time of the most recently scheduled start, or `None` if no start is pending.
    pub(crate) start_at: Option<Time>,
    /// The random stream for the supervisor's restart delays.
    pub(crate) restart_stream: Stream,
}

/// The role of a server that has not started.
pub const NO_ROLE: zab::Role = zab::Role {
    state: zab::PeerState::Looking,
    phase: zab::Phase::Recovery,
    epoch: zab::Epoch(0),
    leader: None,
};

impl ServerProcess {
    /// Whether the process is up, including while it is paused.
    pub fn is_up(&self) -> bool {
        self.state_machine.is_some()
    }

    /// Whether the server is in the broadcast phase as leader, follower or observer.
    pub fn serves(&self) -> bool {
        self.is_up() && self.role.phase == zab::Phase::Broadcast
    }

    /// Discards the volatile state of the current incarnation.
    pub(crate) fn end_incarnation(&mut self) {
        self.state_machine = None;
        self.incarnation += 1;
        for timer in &mut self.timers {
            timer.clear();
        }
        self.remaining_effects.clear();
        self.inbox.clear();
        self.crash = None;
        self.role = NO_ROLE;
        self.established = None;
        self.synchronizing.clear();
        self.applied = zabsim_types::Zxid::ZERO;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn event(generation: u32) -> Event {
        Event::ClientTimer {
            client: 0,
            generation,
        }
    }

    fn generation_of(event: Event) -> u32 {
        match event {
            Event::ClientTimer { generation, .. } => generation,
            other => panic!("expected a client timer, got {other:?}"),
        }
    }

    #[test]
    fn a_repeatedly_postponed_timer_keeps_one_event() {
        let (mut queue, mut slot, clock) =
            (Queue::default(), TimerSlot::default(), Clock::new(0, 0));
        for at in [10, 20, 30, 25] {
            slot.set(&mut queue, &clock, Time(0), at, event);
        }
        let mut fired = Vec::new();
        let mut events = 0;
        while let Some((now, due)) = queue.pop(Time(100)) {
            events += 1;
            if slot.fires(&mut queue, &clock, now, generation_of(due), event) {
                fired.push(now.0);
            }
        }
        assert_eq!((fired, events), (vec![25], 2));
    }

    #[test]
    fn a_timer_fires_at_its_latest_deadline_on_the_local_clock() {
        let (mut queue, mut slot) = (Queue::default(), TimerSlot::default());
        let mut clock = Clock::new(0, 0);
        slot.set(&mut queue, &clock, Time(0), 50, event);
        slot.set(&mut queue, &clock, Time(0), 40, event);
        clock.jump(Time(10), 20);
        slot.adjust(&mut queue, &clock, Time(10), event);
        let mut fired = Vec::new();
        while let Some((now, due)) = queue.pop(Time(100)) {
            if slot.fires(&mut queue, &clock, now, generation_of(due), event) {
                fired.push(now.0);
            }
        }
        assert_eq!(fired, [20]);
        slot.set(&mut queue, &clock, Time(50), 200, event);
        slot.clear();
        let (now, due) = queue
            .pop(Time(1000))
            .expect("the stale event is still queued");
        assert!(!slot.fires(&mut queue, &clock, now, generation_of(due), event));
    }
}
