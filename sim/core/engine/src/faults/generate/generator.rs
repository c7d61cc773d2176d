//! The state and the helpers with which a template generates the faults of one burst.

use crate::spec::{Action, EventPattern, Fault, Plan, Target, Trigger, Unsynced};
use zabsim_random::Stream;
use zabsim_types::{ServerId, Time};

/// A fault with its position in the result.
pub(super) struct GeneratedFault {
    /// The time by which the faults are sorted. This is only an estimate if the fault waits for an
    /// event or for another fault.
    pub(super) sort_time_us: u64,
    pub(super) fault: Fault,
}

/// A period in which faults fire, in microseconds of virtual time.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct FaultBurst {
    /// The position of the burst in the run, starting at 1.
    pub(super) number: u64,
    pub(super) start_us: u64,
    pub(super) end_us: u64,
}

/// The context in which one template generates its fault for one burst. A complex fault consists of
/// several *steps*, each of which is a [`Fault`] of its own.
pub(super) struct Generator<'a> {
    pub(super) stream: Stream,
    pub(super) plan: &'a Plan,
    /// The names of the unmodified programs. Empty unless program faults are being generated.
    pub(super) programs: &'a [String],
    pub(super) burst: FaultBurst,
    /// The label of the fault's first step. Later steps append a suffix to it.
    pub(super) label: String,
    /// The kind of aimed fault that has the template's name, if any.
    pub(super) aim: Option<&'static str>,
    /// The faults that all templates have generated so far.
    pub(super) out: &'a mut Vec<GeneratedFault>,
}

impl Generator<'_> {
    pub(super) fn tick_us(&self) -> u64 {
        u64::from(self.plan.ensemble.tick_ms) * 1_000
    }

    /// Returns the number of servers in the ensemble.
    pub(super) fn servers(&self) -> u8 {
        self.plan.ensemble.servers() as u8
    }

    /// Samples a duration between `min` and `max` milliticks, and returns it in microseconds.
    pub(super) fn duration_from_milliticks(&mut self, min: u64, max: u64) -> u64 {
        let tick = self.tick_us();
        self.stream
            .range((tick * min / 1_000, tick * max / 1_000))
            .max(1)
    }

    /// Samples a duration that is too short to trigger a timeout.
    pub(super) fn short_duration(&mut self) -> u64 {
        self.duration_from_milliticks(200, 2_000)
    }

    /// Samples a duration that exceeds `syncLimit`, ZooKeeper's timeout between a leader and its
    /// followers.
    pub(super) fn beyond_sync_limit(&mut self) -> u64 {
        let limit = u64::from(self.plan.ensemble.sync_limit) * 1_000;
        self.duration_from_milliticks(limit + 500, limit + 3_000)
    }

    /// Samples either a short duration or one that exceeds `syncLimit`.
    pub(super) fn any_duration(&mut self) -> u64 {
        if self.stream.per_mille(400) {
            self.short_duration()
        } else {
            self.beyond_sync_limit()
        }
    }

    /// Samples a time in the first two thirds of the burst.
    pub(super) fn start_time(&mut self) -> u64 {
        let length = self.burst.end_us - self.burst.start_us;
        self.burst.start_us + self.stream.below(length * 2 / 3 + 1)
    }

    /// Samples a server target, biased toward the leader because it does the most work.
    pub(super) fn random_server(&mut self) -> Target {
        match self.stream.below(10) {
            0..=4 => Target::Leader,
            5 | 6 if self.servers() > 1 => Target::AnyFollower,
            7 | 8 => Target::Server(self.random_server_id()),
            _ => Target::Random(1),
        }
    }

    pub(super) fn random_server_id(&mut self) -> ServerId {
        let servers = self.servers();
        ServerId(1 + self.stream.below(u64::from(servers)) as u8)
    }

    /// Samples two targets. A network fault affects the links between them.
    pub(super) fn random_link_ends(&mut self) -> (Target, Target) {
        match self.stream.below(4) {
            0 => (Target::Leader, Target::AnyFollower),
            1 => (Target::Leader, Target::All),
            2 => (Target::Random(1), Target::All),
            _ => (Target::Random(1), Target::Random(1)),
        }
    }

    /// Adds a fault at a random time in the burst, and returns that time in microseconds.
    pub(super) fn inject(&mut self, action: Action, lasts_us: Option<u64>) -> u64 {
        let at_us = self.start_time();
        self.inject_at(at_us, action, lasts_us);
        at_us
    }

    /// Adds a fault at the time `at_us`.
    pub(super) fn inject_at(&mut self, at_us: u64, action: Action, lasts_us: Option<u64>) {
        self.inject_on(at_us, Trigger::At(Time(at_us)), action, lasts_us);
    }

    /// Adds a fault with a trigger that cannot fire before the time `at_us`.
    pub(super) fn inject_on(
        &mut self,
        at_us: u64,
        trigger: Trigger,
        action: Action,
        lasts_us: Option<u64>,
    ) {
        self.push(at_us, self.label.clone(), trigger, action, lasts_us);
    }

    /// Samples a start time in microseconds, and a trigger for one of the first `max` matching
    /// events after that time.
    pub(super) fn sample_trigger(&mut self, event: EventPattern, max: u64) -> (u64, Trigger) {
        let at_us = self.start_time();
        (at_us, on_event(event, self.sample_nth(max), at_us, None))
    }

    /// Samples an occurrence from 1 to `max`.
    pub(super) fn sample_nth(&mut self, max: u64) -> u32 {
        1 + self.stream.below(max) as u32
    }

    /// Returns a trigger for the `nth` matching event after this fault's first step. Events before
    /// the time `at_us` do not count.
    pub(super) fn after_first_step(&self, at_us: u64, event: EventPattern, nth: u32) -> Trigger {
        on_event(event, nth, at_us, Some(self.label.clone()))
    }

    /// Adds a step that fires `delay_us` after the first one, which is due at the time `at_us`.
    pub(super) fn add_delayed_step(
        &mut self,
        at_us: u64,
        suffix: &str,
        delay_us: u64,
        action: Action,
        lasts_us: Option<u64>,
    ) {
        let label = self.label.clone();
        let trigger = Trigger::After { label, delay_us };
        self.add_step(at_us + delay_us, suffix, trigger, action, lasts_us);
    }

    /// Adds a further step to this fault. The step's label ends with `suffix`.
    pub(super) fn add_step(
        &mut self,
        sort_time_us: u64,
        suffix: &str,
        trigger: Trigger,
        action: Action,
        lasts_us: Option<u64>,
    ) {
        let label = format!("{}-{suffix}", self.label);
        self.push(sort_time_us, label, trigger, action, lasts_us);
    }

    /// Adds a fault with the given label and trigger.
    pub(super) fn push(
        &mut self,
        sort_time_us: u64,
        label: String,
        trigger: Trigger,
        action: Action,
        lasts_us: Option<u64>,
    ) {
        let fault = Fault {
            label,
            trigger,
            action,
            lasts_us,
            generated: true,
            aim: self.aim,
        };
        self.out.push(GeneratedFault {
            sort_time_us,
            fault,
        });
    }
}

/// Returns a crash of `target` that happens after the server has performed `after_effects` more
/// effects, such as sends and disk writes. `unsynced` selects which unsynced writes survive. With
/// `Unsynced::Drawn`, the outcome is random.
pub(super) fn crash_action(target: Target, after_effects: u32, unsynced: Unsynced) -> Action {
    Action::Crash {
        target,
        after_effects,
        unsynced,
    }
}

/// Returns a partition that separates `target` from all other servers.
pub(super) fn isolation(target: Target) -> Action {
    let groups = vec![vec![target], vec![Target::Rest]];
    Action::Partition { groups }
}

/// Returns a reset of connections. If `half_open` is set, only one end is notified.
pub(super) fn reset_action(between: Target, and: Target, half_open: bool) -> Action {
    Action::Reset {
        between,
        and,
        half_open,
    }
}

/// Returns a move of `clients` to the server `to`, or to any other if that is `None`. An empty list
/// moves all clients.
pub(super) fn move_action(clients: Vec<u32>, to: Option<Target>) -> Action {
    Action::ClientMove { clients, to }
}

/// Returns a trigger for the `nth` matching event. Counting starts at the time `at_us`, but not
/// before the fault labeled `after` has fired.
pub(super) fn on_event(
    event: EventPattern,
    nth: u32,
    at_us: u64,
    after: Option<String>,
) -> Trigger {
    Trigger::On {
        event,
        nth,
        not_before: Time(at_us),
        after,
    }
}

/// Returns a pattern that matches the named note (server event) on any server.
pub(super) fn note_pattern(note: &str) -> EventPattern {
    let note = note.into();
    EventPattern::Note { note, at: None }
}

/// Returns a pattern that matches the sending of the named message between any servers.
pub(super) fn send_pattern(message: &str) -> EventPattern {
    EventPattern::Send {
        message: message.into(),
        from: None,
        to: None,
    }
}

/// Returns a pattern that matches the operation `op` on a file with this prefix, on any server.
pub(super) fn disk_pattern(op: &str, file: &str) -> EventPattern {
    let (op, file) = (op.into(), Some(file.into()));
    EventPattern::Disk { op, file, at: None }
}

/// Returns a list with one random client number, or `None` if the plan has no clients.
pub(super) fn random_client(g: &mut Generator<'_>) -> Option<Vec<u32>> {
    (g.plan.clients > 0).then(|| vec![1 + g.stream.below(u64::from(g.plan.clients)) as u32])
}
