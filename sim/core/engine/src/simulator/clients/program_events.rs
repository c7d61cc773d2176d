//! The simulator's view of unmodified programs: their names, clients, output and exit status. The
//! view is built from recorded inputs alone, so it is the same in a replay without the programs.
//! The processes themselves are in `hosts`.

mod failures;

use super::claims::{Claimant, Terms};
use crate::environment::event_queue::Queue;
use crate::environment::external::{ConnectionId, ProgramEnd, ProgramEvent, ProgramOrder};
use crate::environment::host_event::{HostEvent, PeerPeriod, READINESS_PROBE};
use crate::environment::network::Net;
use crate::record::trace::{Actor, Entry, describe_program_event};
use crate::simulator::Simulator;
use crate::simulator::clients::Clients;
use crate::simulator::servers::Servers;
use crate::spec::lines::is_progress_report;
use crate::spec::{Lapse, Plan};
use failures::{CrashLoop, Exit};
use std::sync::Arc;
use zabsim_types::cause::{LastOutput, without_copy_number};
use zabsim_types::recording::ProgramLane;
use zabsim_types::run::{TimelineEntry, Topic};
use zabsim_types::timeline::TimelineEvent;
use zabsim_types::{ClaimEnd, ProcessId, ProgramId, Time};

/// A program that fails this many times after all faults have ended is in a crash loop. A restart
/// then no longer clears `ProgramProcess::last_failure`.
const FAILURES_MAX: u32 = 3;

/// The state of one copy of an unmodified program, or of a test's process.
#[derive(Debug, Default)]
pub struct ProgramProcess {
    name: Arc<str>,
    /// The name of the program that this is a copy of.
    program: String,
    /// Whether only network faults apply to the program.
    pub(in crate::simulator) is_protected: bool,
    /// The index of the program whose machine this one shares, if any.
    pub(in crate::simulator) machine: Option<usize>,
    has_started: bool,
    /// Whether the program has communicated with another program or host.
    has_peers: bool,
    /// The periods of the program's connections to other hosts, in order of their start.
    peer_periods: Vec<PeerPeriod>,
    /// The program's first `Deadlocked`, `NeverReady`, `NotRunning` or `NotFinished` event, with
    /// its time.
    unmet_requirement: Option<(Time, HostEvent)>,
    /// The program's `StaysUnhealthy` or `NeverListened` event, if any.
    outage: Option<HostEvent>,
    /// The time at which the program last started or became unhealthy.
    unhealthy_since: Time,
    /// When and how the program ended permanently, or `None` if it has not.
    end: Option<Exit>,
    /// When and how the program last failed. A restart clears this, unless `failures_since_heal`
    /// has reached `FAILURES_MAX`.
    last_failure: Option<Exit>,
    crash_loop: Option<CrashLoop>,
    /// The failure of the probe that is stopping the program, if one is.
    failed_probe: Option<String>,
    /// The last lines that the program printed since its latest start.
    output: LastOutput,
    /// Number of failures since all faults ended.
    failures_since_heal: u32,
    /// The faults that are active on the program.
    pub faults: ActiveFaults,
}

/// The faults that are active on a program.
#[derive(Debug, Default)]
pub struct ActiveFaults {
    /// The numbers of the fault injections that keep the program down.
    pub(in crate::simulator) crashed_by: Vec<usize>,
    /// Number of active pause faults.
    pub pause_count: u16,
    /// Number of active stall faults.
    pub(in crate::simulator) stalls: u16,
    /// Number of active faults that make its TLS handshakes fail.
    pub expired_certificates: u16,
    /// Whether a fault has expired a session and the program has not learned of it yet.
    pub(in crate::simulator) expired: bool,
}

impl ProgramProcess {
    /// Describes a test's process, which is a copy of the program that its name starts with.
    pub(super) fn of_test(name: &str) -> ProgramProcess {
        ProgramProcess {
            name: name.into(),
            program: without_copy_number(name).into(),
            has_started: true,
            ..ProgramProcess::default()
        }
    }

    /// Records that a test's process has ended permanently, without a failure.
    pub(super) fn finish(&mut self, now: Time) {
        self.end = Some(Exit::new(now, &ProgramEnd::Exited(0), &self.output));
    }

    pub fn name(&self) -> &Arc<str> {
        &self.name
    }

    /// Whether `name` is the name of this copy or of its program.
    pub(in crate::simulator) fn matches_name(&self, name: &str) -> bool {
        *self.name == *name || self.program == name
    }

    /// Whether the program has started, has not ended permanently, and is not kept down by a fault.
    pub fn is_up(&self) -> bool {
        self.has_started && self.end.is_none() && !self.is_crashed()
    }

    /// Whether a fault keeps the program down.
    pub fn is_crashed(&self) -> bool {
        !self.faults.crashed_by.is_empty()
    }
}

impl Clients {
    /// Returns the copies of unmodified programs, or the test's processes, in ID order.
    pub fn programs(&self) -> &[ProgramProcess] {
        &self.programs
    }

    /// Returns the condition that ends a program's new claim to hold a resource. Returns `None` if
    /// the claim depends on a session that has already ended.
    fn claim_end(
        &self,
        plan: &Plan,
        servers: &Servers,
        id: ProgramId,
        lapse: Option<Lapse>,
    ) -> Option<ClaimEnd> {
        let index = id.0 as usize - 1;
        match lapse {
            None => Some(ClaimEnd::ByWord),
            Some(Lapse::AfterUs(us)) => Some(ClaimEnd::After(us)),
            Some(Lapse::WithSession) => {
                // If the committed log cannot show the session's end, only an explicit release ends
                // the claim.
                let is_unknown = plan.ensemble.local_sessions || self.clients_of(index).is_empty();
                let newest = self
                    .sessions_of(servers, index)
                    .pop()
                    .map(ClaimEnd::WithSession);
                newest.or(is_unknown.then_some(ClaimEnd::ByWord))
            }
        }
    }

    /// Queues an accepted connection for `take_accepted`, if it belongs to a program.
    pub(in crate::simulator) fn on_program_connected(&mut self, client: usize, id: ConnectionId) {
        let external = self[client].external.as_ref();
        if external.is_some_and(|external| external.program.is_some()) {
            self.external_mut().accepted.push(id);
        }
    }

    /// Takes the pending fault instructions, for a caller that runs the programs itself.
    pub fn take_program_orders(&mut self) -> Vec<(ProgramId, ProgramOrder)> {
        let orders = self.external_mut().orders.drain(..);
        orders
            .filter_map(|(id, order)| Some((id, order.for_external_driver()?)))
            .collect()
    }

    /// Takes the programs' connections that servers have accepted since the last call.
    pub fn take_accepted(&mut self) -> Vec<ConnectionId> {
        std::mem::take(&mut self.external_mut().accepted)
    }

    /// Handles a closed connection. A program that was unaware of a forced session expiry must now
    /// assume that its session may have expired.
    pub(in crate::simulator) fn on_program_disconnected(&mut self, now: Time, client: usize) {
        let external = self[client].external.as_ref();
        let Some(id) = external.and_then(|external| external.program) else {
            return;
        };
        let program = &mut self.programs[id.0 as usize - 1];
        if std::mem::take(&mut program.faults.expired) {
            let claimant = Claimant::Named(program.name.clone());
            self.end_unaware_span(now, &claimant);
        }
    }

    /// Returns the earliest time at which anything could reach an external client, unless a fault
    /// breaks its connection.
    pub fn external_quiet_until(&self, now: Time, queue: &Queue, net: &Net) -> Time {
        let Some(external) = &self.external else {
            return Time(u64::MAX);
        };
        let latency_us = external.settings.link_us.0;
        let in_flight = external.connections.values();
        let in_flight = in_flight.filter_map(|open| net.next_at_initiator(open.link));
        // A new frame reaches a client no earlier than one link latency after the next event. If
        // another client's new request causes the frame, it takes two link latencies from now.
        let next = queue.next_at().map(|at| at.plus(latency_us));
        let others = now.plus(2 * latency_us);
        in_flight.chain(next).fold(others, Time::min)
    }

    /// Returns each program's name and clients, for the diagram.
    pub fn program_lanes(&self) -> Vec<ProgramLane> {
        let lanes = self.programs().iter().enumerate().map(|(index, program)| {
            let clients = self.iter().filter(|client| client.owner() == Some(index));
            ProgramLane {
                name: program.name.to_string(),
                clients: clients.map(|client| client.id).collect::<Vec<ProcessId>>(),
            }
        });
        lanes.collect()
    }

    /// Returns the timeline entries for the programs' connections to other hosts.
    pub(crate) fn peer_connection_entries(&self, now: Time) -> impl Iterator<Item = TimelineEntry> {
        self.programs().iter().flat_map(move |program| {
            let periods = program.peer_periods.iter();
            periods.map(move |period| period.entry(&program.name, now))
        })
    }
}

impl Simulator {
    /// Handles a program's start, output, claim or exit.
    pub(in crate::simulator) fn program_event(&mut self, id: ProgramId, event: &ProgramEvent) {
        if let ProgramEvent::Host(host_event) = event {
            return self.host_event(id, host_event.clone(), event);
        }
        let (now, is_healed) = (self.now, self.faults.are_healed());
        let programs = &mut self.clients.programs;
        if let ProgramEvent::Starts(name) = event
            && programs.len() < id.0 as usize
        {
            programs.push(ProgramProcess {
                name: name.as_str().into(),
                ..ProgramProcess::default()
            });
        }
        let program = &mut programs[id.0 as usize - 1];
        let claimant = Claimant::Named(program.name.clone());
        let topic = match event {
            ProgramEvent::Prints(line) if is_progress_report(line) => Topic::Output,
            ProgramEvent::Prints(line) => {
                program.output.stdout(now, line);
                Topic::Output
            }
            ProgramEvent::PrintsError(line) => {
                program.output.stderr(now, line);
                Topic::ErrorOutput
            }
            ProgramEvent::Misses(_) => Topic::Connection,
            ProgramEvent::Host(_) => unreachable!("`host_event` handles host events"),
            ProgramEvent::Starts(_) => {
                program.has_started = true;
                program.unhealthy_since = now;
                (program.output, program.failed_probe) = Default::default();
                if program.failures_since_heal < FAILURES_MAX {
                    program.last_failure = None;
                }
                Topic::Process
            }
            ProgramEvent::Stops(end) => {
                if !program.is_crashed() {
                    let exit =
                        Exit::new(now, end, &program.output).after_probe(&program.failed_probe);
                    program.crash_loop = Some(CrashLoop::with(program.crash_loop.take(), &exit));
                    program.last_failure = Some(exit);
                    program.failures_since_heal += u32::from(is_healed);
                }
                Topic::Process
            }
            ProgramEvent::Ends(end) => {
                program.end = Some(Exit::new(now, end, &program.output));
                Topic::Process
            }
            ProgramEvent::Claims {
                what,
                line,
                grace_us,
                lapse,
            } => {
                let Some(end) = self
                    .clients
                    .claim_end(&self.plan, &self.servers, id, *lapse)
                else {
                    return;
                };
                let terms = Terms {
                    grace_us: *grace_us,
                    line: Some(line.clone()),
                    end,
                };
                return self.client_context().claim(claimant, what.clone(), terms);
            }
            ProgramEvent::Releases(what) => {
                self.client_context().release(claimant, what.clone());
                return;
            }
        };
        let name = program.name.clone();
        let summary = describe_program_event(event);
        match event {
            ProgramEvent::Ends(end) | ProgramEvent::Stops(end) if *end != ProgramEnd::Exited(0) => {
                self.recorder.log_event(
                    self.now,
                    topic,
                    name,
                    &TimelineEvent::ProgramFailed { summary },
                );
            }
            ProgramEvent::Starts(_) => {
                self.recorder
                    .log_event(self.now, topic, name, &TimelineEvent::ProgramStarted)
            }
            _ => self.recorder.log_text(self.now, topic, name, summary),
        }
        self.observer()
            .record(Actor::Program(id.0), &Entry::Program(event));
        if matches!(event, ProgramEvent::Ends(_) | ProgramEvent::Stops(_)) {
            self.client_context().end_claims_of(&claimant);
            self.faults.end_shutdown(id, now);
        }
    }

    /// Handles a host's event. `recorded` is the same event in its encoded form, for the trace.
    fn host_event(&mut self, id: ProgramId, event: HostEvent, recorded: &ProgramEvent) {
        if let HostEvent::Declared {
            name,
            program,
            protected,
            delays_faults,
        } = event
        {
            self.clients.programs.push(ProgramProcess {
                name: name.into(),
                program,
                is_protected: protected,
                ..ProgramProcess::default()
            });
            if delays_faults {
                self.postpone_faults();
            }
            return;
        }
        let (now, summary) = (self.now, describe_program_event(recorded));
        let program = &mut self.clients.programs[id.0 as usize - 1];
        program.has_peers |= matches!(event, HostEvent::Connected(_) | HostEvent::Contacted);
        let name = program.name.clone();
        match event {
            // The next events contain prose, which must not affect the trace hash. Return
            // without adding them to the trace.
            HostEvent::Limitation(reason) => {
                return self.control.halt_at_limitation(&name, &reason);
            }
            HostEvent::Warning(summary) => {
                return self.recorder.log_event(
                    self.now,
                    Topic::Process,
                    name,
                    &TimelineEvent::Warning { summary },
                );
            }
            HostEvent::PowerLost(_) | HostEvent::Damaged(_) => {
                return self
                    .recorder
                    .log_text(self.now, Topic::Process, name, summary);
            }
            HostEvent::Preempted(preemption) => {
                return self.client_context().log_preemption(name, preemption);
            }
            HostEvent::Instrumented(method) => {
                let event = TimelineEvent::Instrumented { method };
                return self
                    .recorder
                    .log_event(self.now, Topic::Process, name, &event);
            }
            HostEvent::Deadlocked { .. } => {
                program.unmet_requirement.get_or_insert((now, event));
                let event = TimelineEvent::ProgramFailed { summary };
                return self
                    .recorder
                    .log_event(self.now, Topic::Process, name, &event);
            }
            HostEvent::Unhealthy(_) => {
                program.unhealthy_since = now;
                return self
                    .recorder
                    .log_text(self.now, Topic::Process, name, summary);
            }
            HostEvent::Healthy => {
                return self
                    .recorder
                    .log_text(self.now, Topic::Process, name, summary);
            }
            HostEvent::StaysUnhealthy(_) | HostEvent::NeverListened(_) => {
                program.outage.get_or_insert(event);
                let event = TimelineEvent::ProgramFailed { summary };
                return self
                    .recorder
                    .log_event(self.now, Topic::Process, name, &event);
            }
            HostEvent::Triggered(label) => {
                return self
                    .inject(|injector| injector.fire_program_trigger(id.0 as usize - 1, &label));
            }
            // These events are not in the trace, so that listing the faults keeps its hash.
            HostEvent::AimsFaults | HostEvent::Infers | HostEvent::Inferred(_) => return,
            HostEvent::Aimed(aim) => {
                return self.inject(|injector| injector.add_aimed_faults(id.0 as usize - 1, &aim));
            }
            HostEvent::Declared { .. } | HostEvent::Contacted | HostEvent::Traffic { .. } => {}
            HostEvent::Assertion(_) | HostEvent::Operation(_) | HostEvent::Claim(_) => {}
            // The following events are needed only after the run, so they are not added to the
            // trace either.
            HostEvent::HintLevels(_) | HostEvent::Listening(_) | HostEvent::Committed(_) => return,
            HostEvent::CutAssertion(_)
            | HostEvent::Crashed(_)
            | HostEvent::MasksSecrets
            | HostEvent::ClockFault
            | HostEvent::ClockOffset(_)
            | HostEvent::Resources { .. } => {
                return;
            }
            HostEvent::PeerConnections(period) => {
                return period.store_in(&mut program.peer_periods);
            }
            HostEvent::UnfinishedLine { .. } => {
                return self
                    .recorder
                    .log_text(self.now, Topic::Output, name, summary);
            }
            HostEvent::Connected(_) => {
                self.recorder
                    .log_text(self.now, Topic::Connection, name, summary)
            }
            HostEvent::Terminating | HostEvent::Stopping(_) => {
                self.faults.begin_shutdown(id, now);
                self.recorder
                    .log_text(self.now, Topic::Process, name, summary);
            }
            HostEvent::SharesMachine(index) => {
                self.clients.programs[id.0 as usize - 1].machine = Some(index as usize)
            }
            HostEvent::ProbeFailed { ref probe, .. } => {
                if **probe != *READINESS_PROBE {
                    program.failed_probe = Some(summary.clone());
                }
                self.recorder
                    .log_text(self.now, Topic::Process, name, summary);
            }
            HostEvent::Upgraded(_)
            | HostEvent::SetUp
            | HostEvent::Ready
            | HostEvent::NewAddress => {
                self.recorder
                    .log_text(self.now, Topic::Process, name, summary)
            }
            HostEvent::Abandoned => {
                program.failures_since_heal = FAILURES_MAX;
                // The run ends now if its faults wait for this program.
                self.clients.forget_unconfirmed_failures();
                self.recorder
                    .log_text(self.now, Topic::Process, name, summary);
            }
            HostEvent::EndedEarly => {
                self.clients.forget_unconfirmed_failures();
                self.recorder.log_text(self.now, Topic::Phase, "", summary);
            }
            HostEvent::AllReady => {
                self.recorder.log_text(self.now, Topic::Phase, "", summary);
                self.on_programs_ready();
            }
            HostEvent::NeverReady | HostEvent::NotRunning | HostEvent::NotFinished => {
                program.unmet_requirement.get_or_insert((now, event));
                self.recorder.log_event(
                    self.now,
                    Topic::Process,
                    name,
                    &TimelineEvent::ProgramFailed { summary },
                );
            }
        }
        self.observer()
            .record(Actor::Program(id.0), &Entry::Program(recorded));
    }
}
