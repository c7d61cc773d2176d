//! Generates an *interruption*: a fault that fires exactly at a landmark, and a few that follow it.
//! A [`Landmark`] is an event of the parent's run. Most of the faults target the landmark's
//! process, its peer or the leader. A *hold* can first slow that process down, so that its state lasts
//! until the fault, and clients can send requests in that state.
//!
//! Delays and durations are sampled on a logarithmic scale, because the window of a race can be one
//! disk write, the time between two heartbeats or a session timeout.

use super::branch::{Branch, Derivable};
use super::durations::logarithmic_us;
use super::requests;
use zabsim_engine::guide::StepFault;
use zabsim_engine::spec::limits::{Landmark, LandmarkEvent, Process};
use zabsim_engine::spec::{
    Action, EventPattern, HostTarget, ProgramFault, STAGES, Target, Trigger, Unsynced,
};
use zabsim_random::Stream;
use zabsim_types::{ServerId, Time};

/// An action and its duration in microseconds, as in `Fault`.
type Step = (Action, Option<u64>);

/// The possible numbers of faults that follow the first one. Each entry is equally likely.
const FOLLOW_UP_COUNTS: [u32; 5] = [0, 1, 1, 1, 2];

/// The probability, per 1,000, that a fault with a duration stays active until all faults end.
const PERMANENT_PER_MILLE: u32 = 150;

/// The probability, per 1,000, that the crash of a single server is followed by a takeover instead
/// of random faults. See [`Sampler::add_takeover`].
const TAKEOVER_PER_MILLE: u32 = 500;

/// The probability, per 1,000, that the server crashes again after a takeover, at the same kind of
/// event.
const RECURRENCE_PER_MILLE: u32 = 500;

/// The probability, per 1,000, that a server is held in its state until the first fault.
const HOLD_PER_MILLE: u32 = 350;

/// The probability, per 1,000, that clients send requests at the landmark.
const REQUESTS_PER_MILLE: u32 = 500;

/// Adds an interruption whose first fault is of a random kind. Returns `None` if the landmark's
/// process is protected from faults.
pub(super) fn add_any<S: Derivable>(
    branch: &mut Branch<S>,
    landmark: &Landmark,
    stream: &mut Stream,
) -> Option<()> {
    let mut sampler = Sampler { branch, stream };
    let step = sampler.step_for(landmark.process, landmark.peer)?;
    // Delay a client's fault by up to one round trip, so that the fault fires while the request or
    // its response is in flight.
    let round_trip_us = 2 * sampler.scenario().plan().environment.client_link_us.1;
    let delay_us = match landmark.process {
        Process::Server(_) => 0,
        Process::Client(_) | Process::Program(_) => sampler.stream.range((0, round_trip_us)),
    };
    let mut start = (trigger_at(landmark), delay_us);
    if let Process::Server(id) = landmark.process
        && sampler.stream.per_mille(HOLD_PER_MILLE)
    {
        start = (sampler.add_hold(id, landmark), 0);
    }
    sampler.add(landmark, start, step);
    Some(())
}

/// Adds an interruption that starts with `fault` in the landmark's process.
/// Returns `None` if that process has no disk or is protected from faults.
pub(super) fn add_step_fault<S: Derivable>(
    branch: &mut Branch<S>,
    landmark: &Landmark,
    fault: StepFault,
    stream: &mut Stream,
) -> Option<()> {
    let target = match landmark.process {
        Process::Server(id) => Target::Server(id),
        Process::Program(index) => {
            HostTarget::Program(unprotected_name(&branch.scenario, index)?).into()
        }
        Process::Client(_) => return None,
    };
    let mut sampler = Sampler { branch, stream };
    let completion_us = sampler.scenario().plan().environment.fsync_us.1 + 1;
    let (delay_us, step) = match fault {
        StepFault::PowerLoss => (0, sampler.crash_with(target, Unsynced::Lost)),
        StepFault::Kill => (0, sampler.crash_with(target, Unsynced::Kept)),
        StepFault::PowerLossAfter => (completion_us, sampler.crash_with(target, Unsynced::Drawn)),
        StepFault::Error => (0, (Action::DiskErrorOnce { target }, None)),
        StepFault::Full => (0, sampler.lasting(Action::DiskFull { target })),
        StepFault::Delay => {
            let extra_us = sampler.slowdown_us();
            (0, sampler.lasting(Action::SlowDisk { target, extra_us }))
        }
    };
    sampler.add(landmark, (trigger_at(landmark), delay_us), step);
    Some(())
}

/// Returns the trigger that fires at the landmark's event, or directly after it if no pattern
/// matches the event.
fn trigger_at(landmark: &Landmark) -> Trigger {
    event_trigger(landmark, landmark.peer).unwrap_or(Trigger::At(Time(landmark.at_us + 1)))
}

/// Returns the trigger that fires at the landmark's event, or `None` if no pattern matches it. See
/// [`pattern_of`] for `peer`.
fn event_trigger(landmark: &Landmark, peer: Option<ServerId>) -> Option<Trigger> {
    Some(Trigger::On {
        event: pattern_of(landmark, peer)?,
        nth: landmark.nth,
        not_before: Time(landmark.at_us),
        after: None,
    })
}

/// Returns the pattern of the landmark's event, or `None` if no pattern matches it. A packet's
/// other end must be `peer`, or can be any server if `peer` is `None`.
fn pattern_of(landmark: &Landmark, peer: Option<ServerId>) -> Option<EventPattern> {
    let own = match landmark.process {
        Process::Server(id) => Some(Target::Server(id)),
        Process::Client(_) | Process::Program(_) => None,
    };
    let peer = peer.map(Target::Server);
    Some(match landmark.event.clone() {
        LandmarkEvent::Send(message) => EventPattern::Send {
            message,
            from: own,
            to: peer,
        },
        LandmarkEvent::Receive(message) => EventPattern::Receive {
            message,
            from: peer,
            to: own,
        },
        LandmarkEvent::Disk { op, file } => EventPattern::Disk { op, file, at: own },
        LandmarkEvent::Note(note) => EventPattern::Note { note, at: own },
        LandmarkEvent::ProgramDisk | LandmarkEvent::Other => return None,
    })
}

/// Returns the name of the program copy with this index, or `None` if it is protected from faults.
fn unprotected_name<S: Derivable>(scenario: &S, index: u32) -> Option<String> {
    let programs = scenario.programs();
    let mut copies = programs
        .iter()
        .flat_map(|program| program.copies.iter().map(move |name| (name, program)));
    let (name, program) = copies.nth(index as usize)?;
    (!program.is_protected).then(|| name.clone())
}

/// Samples the faults of one interruption, and adds them to a branch.
struct Sampler<'a, S> {
    branch: &'a mut Branch<S>,
    stream: &'a mut Stream,
}

impl<S: Derivable> Sampler<'_, S> {
    fn scenario(&self) -> &S {
        &self.branch.scenario
    }

    /// Slows the server `id` down from the landmark on, and returns a trigger within that time.
    fn add_hold(&mut self, id: ServerId, landmark: &Landmark) -> Trigger {
        let tick_us = self.branch.tick_us();
        let lasts_us = logarithmic_us(self.stream, tick_us / 10, 4 * tick_us);
        let (target, extra_us) = (Target::Server(id), (lasts_us, lasts_us));
        let is_built_in = self.scenario().plan().ensemble.real_servers.is_none();
        let action = match (self.stream.below(3), landmark.peer) {
            (0, Some(peer)) => Action::Stall {
                between: target,
                and: Target::Server(peer),
            },
            (1, _) if is_built_in => Action::SlowStage {
                target,
                stage: self.stream.pick(&STAGES).to_string(),
                extra_us,
            },
            _ => Action::SlowDisk { target, extra_us },
        };
        let label = (self.branch).add_fault("hold", trigger_at(landmark), (action, Some(lasts_us)));
        let delay_us = self.stream.range((lasts_us / 4, lasts_us));
        self.add_requests(&label, delay_us);
        Trigger::After { label, delay_us }
    }

    /// Sometimes adds requests within `window_us` of the fault with this label.
    fn add_requests(&mut self, label: &str, window_us: u64) {
        let clients = self.scenario().plan().clients;
        if self.branch.may_add_ops && clients > 0 && self.stream.per_mille(REQUESTS_PER_MILLE) {
            for op in requests::sample(label, (clients, window_us), self.stream) {
                self.branch.scenario.add_op(op);
            }
        }
    }

    /// Adds `first` at `delay_us` after `start`, and then the faults that follow it.
    fn add(&mut self, landmark: &Landmark, (start, delay_us): (Trigger, u64), first: Step) {
        // Start the later faults while the first is active, because overlapping faults find more
        // bugs than the same faults in sequence.
        let overlap_us = first.1.unwrap_or(4 * self.branch.tick_us());
        let crashes_one_server = matches!(
            first.0,
            Action::Crash {
                target: Target::Server(_),
                ..
            }
        );
        let has_other_quorum = crashes_one_server && self.scenario().plan().ensemble.voters >= 3;
        let label = self.add_delayed("interrupt", start, delay_us, first.clone());
        self.add_requests(&label, overlap_us);
        if has_other_quorum && self.stream.per_mille(TAKEOVER_PER_MILLE) {
            let takeover = self.add_takeover("takeover", label, overlap_us);
            // Sometimes crash the server again at the same kind of event. Its recovery then differs
            // from the first one, because the quorum now needs this server.
            if let Some(mut trigger) = event_trigger(landmark, None)
                && self.stream.per_mille(RECURRENCE_PER_MILLE)
            {
                if let Trigger::On { after, .. } = &mut trigger {
                    *after = Some(takeover);
                }
                let label = self.add_delayed("recurrence", trigger, delay_us, first);
                self.add_takeover("second-takeover", label, overlap_us);
            }
            return;
        }
        for number in 1..=*self.stream.pick(&FOLLOW_UP_COUNTS) {
            let Some(step) = self.follow_up(landmark) else {
                return;
            };
            let delay_us = self.follow_up_delay_us(overlap_us);
            let label = label.clone();
            let trigger = Trigger::After { label, delay_us };
            (self.branch).add_fault(&format!("follow-up-{number}"), trigger, step);
        }
    }

    /// Adds `step` at `delay_us` after `trigger`, and returns its label, which contains `name`.
    fn add_delayed(&mut self, name: &str, trigger: Trigger, delay_us: u64, step: Step) -> String {
        if delay_us == 0 {
            return self.branch.add_fault(name, trigger, step);
        }
        let mark = (Action::Mark, None);
        let label = (self.branch).add_fault(&format!("before-{name}"), trigger, mark);
        (self.branch).add_fault(name, Trigger::After { label, delay_us }, step)
    }

    /// Adds a *takeover* within `downtime_us` of the server crash with this label. Returns the
    /// label of the leader's crash, which contains `name`.
    ///
    /// In a takeover, every server that is down restarts, and the leader crashes and stays down
    /// until all faults end. The old leader thus cannot repair the data of the server that crashed
    /// first, and the next leader must come from a quorum that relies on that data.
    fn add_takeover(&mut self, name: &str, label: String, downtime_us: u64) -> String {
        let delay_us = self.follow_up_delay_us(downtime_us);
        let restart = (
            Action::Restart {
                target: Target::All,
            },
            None,
        );
        let trigger = Trigger::After { label, delay_us };
        let label = self.branch.add_fault(name, trigger, restart);
        let crash = self.crash_leader_until_the_end();
        let trigger = Trigger::After { label, delay_us: 0 };
        (self.branch).add_fault(&format!("{name}-crash"), trigger, crash)
    }

    fn crash_leader_until_the_end(&mut self) -> Step {
        (
            self.crash(Target::Leader).0,
            Some(self.branch.remaining_us()),
        )
    }

    /// Samples the delay from the start of one fault to the start of the next. The delay is at most
    /// `overlap_us`, the duration of the first fault, so that the two overlap.
    fn follow_up_delay_us(&mut self, overlap_us: u64) -> u64 {
        match self.stream.per_mille(300) {
            true => 0,
            false => logarithmic_us(self.stream, overlap_us / 64, overlap_us),
        }
    }

    /// Samples a fault that follows the first. Half of them remove the leader until all faults end,
    /// because the damage to one server often shows only when the others depend on that server.
    fn follow_up(&mut self, landmark: &Landmark) -> Option<Step> {
        let (servers, clients) = {
            let plan = self.scenario().plan();
            (u64::from(plan.ensemble.servers()), u64::from(plan.clients))
        };
        let until_the_end = Some(self.branch.remaining_us());
        match self.stream.below(10) {
            0..=2 if servers > 0 => Some(self.crash_leader_until_the_end()),
            3 | 4 if servers > 1 => Some((self.isolate(Target::Leader).0, until_the_end)),
            5 if servers > 0 => Some(self.crash(Target::All)),
            6 if servers > 1 => {
                let id = ServerId(1 + self.stream.below(servers) as u8);
                Some(self.server_step(id, None))
            }
            7 if clients > 0 => {
                let client = 1 + self.stream.below(clients) as u32;
                Some(self.client_step(client))
            }
            _ => self.step_for(landmark.process, landmark.peer),
        }
    }

    /// Samples a fault that affects `process`. Returns `None` if it is protected from faults.
    fn step_for(&mut self, process: Process, peer: Option<ServerId>) -> Option<Step> {
        Some(match process {
            Process::Server(id) => self.server_step(id, peer),
            Process::Client(client) => self.client_step(client),
            Process::Program(index) => {
                let name = unprotected_name(self.scenario(), index)?;
                self.program_step(name)
            }
        })
    }

    /// Samples a fault for the server `id`. A link fault affects its link to `peer`, or all its
    /// links if `peer` is `None`. A fault that the ensemble does not support becomes a crash.
    fn server_step(&mut self, id: ServerId, peer: Option<ServerId>) -> Step {
        let (target, other) = (Target::Server(id), peer.map_or(Target::All, Target::Server));
        let ensemble = &self.scenario().plan().ensemble;
        let (has_peers, is_built_in) = (ensemble.servers() > 1, ensemble.real_servers.is_none());
        match self.stream.below(16) {
            0 | 1 => self.lasting(Action::Pause { target }),
            2 | 3 if has_peers => self.isolate(target),
            4 | 5 if has_peers => {
                let reset = Action::Reset {
                    between: target,
                    and: other,
                    half_open: self.stream.per_mille(300),
                };
                (reset, None)
            }
            6 if has_peers => self.lasting(Action::Stall {
                between: target,
                and: other,
            }),
            7 if has_peers => {
                let mut ends = [target, other];
                self.stream.shuffle(&mut ends);
                let [from, to] = ends;
                self.lasting(Action::OneWay { from, to })
            }
            8 | 9 => {
                let extra_us = self.slowdown_us();
                self.lasting(Action::SlowDisk { target, extra_us })
            }
            10 if is_built_in => {
                let stage = self.stream.pick(&STAGES).to_string();
                let extra_us = self.slowdown_us();
                self.lasting(Action::SlowStage {
                    target,
                    stage,
                    extra_us,
                })
            }
            11 if is_built_in => (Action::DiskErrorOnce { target }, None),
            12 => self.crash(Target::All),
            _ => self.crash(target),
        }
    }

    /// Samples a fault for the built-in client with this one-based number, or a crash of the
    /// leader.
    fn client_step(&mut self, client: u32) -> Step {
        let clients = vec![client];
        match self.stream.below(8) {
            0..=2 => (Action::ClientMove { clients, to: None }, None),
            3 | 4 => (Action::ClientCut { clients }, Some(self.outage_us())),
            5 => (Action::ClientPause { clients }, Some(self.outage_us())),
            6 => (Action::ClientDuplicate { clients }, None),
            _ => self.crash(Target::Leader),
        }
    }

    /// Samples a fault for the program copy `name`.
    fn program_step(&mut self, name: String) -> Step {
        let has_servers = self.scenario().plan().ensemble.servers() > 0;
        let target: Target = HostTarget::Program(name.clone()).into();
        let (fault, lasts_us) = match self.stream.below(10) {
            0 | 1 if has_servers => (ProgramFault::Reset, None),
            2 if has_servers => (ProgramFault::Expire, None),
            3 if has_servers => (ProgramFault::Cut, Some(self.outage_us())),
            4 if has_servers => (ProgramFault::Stall, Some(self.outage_us())),
            5 | 6 => (ProgramFault::Pause, Some(self.outage_us())),
            7 => {
                let groups = vec![vec![target], vec![Target::Rest]];
                return (Action::Partition { groups }, Some(self.outage_us()));
            }
            8 => return self.crash(target),
            _ => (ProgramFault::Crash, Some(self.outage_us())),
        };
        let programs = vec![name];
        (Action::Program { programs, fault }, lasts_us)
    }

    /// Returns a partition that separates `target` from the other servers.
    fn isolate(&mut self, target: Target) -> Step {
        let groups = vec![vec![target], vec![Target::Rest]];
        self.lasting(Action::Partition { groups })
    }

    /// Returns a crash of `target` that loses, keeps or randomly damages its unsynced writes.
    fn crash(&mut self, target: Target) -> Step {
        let kinds = [
            Unsynced::Lost,
            Unsynced::Lost,
            Unsynced::Kept,
            Unsynced::Drawn,
        ];
        let unsynced = *self.stream.pick(&kinds);
        self.crash_with(target, unsynced)
    }

    fn crash_with(&mut self, target: Target, unsynced: Unsynced) -> Step {
        self.lasting(Action::Crash {
            target,
            after_effects: 0,
            unsynced,
        })
    }

    /// Gives `action` a duration from a tenth of a tick to 16 ticks, or sometimes makes it last for
    /// the rest of the fault period.
    fn lasting(&mut self, action: Action) -> Step {
        let tick_us = self.branch.tick_us();
        let lasts_us = match self.stream.per_mille(PERMANENT_PER_MILLE) {
            true => self.branch.remaining_us(),
            false => logarithmic_us(self.stream, tick_us / 10, 16 * tick_us),
        };
        (action, Some(lasts_us.max(1)))
    }

    /// Samples the length of a client's outage. Half of the outages are near or beyond its session
    /// timeout.
    fn outage_us(&mut self) -> u64 {
        let tick_us = self.branch.tick_us();
        let plan = self.scenario().plan();
        let session_us = plan.ensemble.targeted_timeout_us(plan.session_timeout_ms);
        match self.stream.per_mille(500) {
            true => logarithmic_us(self.stream, tick_us / 10, session_us),
            false => session_us.saturating_sub(tick_us) + self.stream.range((1, 4 * tick_us)),
        }
    }

    /// Samples the range of the delay that a slow disk or stage adds to each operation.
    fn slowdown_us(&mut self) -> (u64, u64) {
        let tick_us = self.branch.tick_us();
        let max_us = logarithmic_us(self.stream, tick_us / 20, 4 * tick_us);
        (max_us / 2, max_us)
    }
}
