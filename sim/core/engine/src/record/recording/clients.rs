//! The client side of a recording, the data from which a run's diagram is rendered. A *step* is a
//! process's handling of one input, and a *lane* is a process's row in the diagram.
//!
//! Steps are recorded during the run. Operations, connections and holds are derived from the
//! history at the end. A *hold* is a period in which a client has a lock or leadership.

use super::labels::{client_frame, server_frame};
use super::{Awaited, CallSteps, Recorder, RecorderLinks};
use crate::record::operation_text::describe_op;
use crate::spec::history_id;
use zabsim_client::{Effect, Input};
use zabsim_collections::{CompactSort, Lookup, LookupSet};
use zabsim_types::recording::{
    Connection, Cut, Evidence, Hold, Lane, Operation, OperationOutcome, Place, Recording, StepInput,
};
use zabsim_types::run::Violation;
use zabsim_types::{
    CallId, HistoryEvent, HistoryKind, ProcessId, RecipeStep, SessionChange, Time, ZPath, Zxid,
    text,
};

/// The slot under which a session's only timer is recorded.
const SESSION_TIMER_SLOT: usize = 0;

impl Recorder {
    /// Records the step in which a client's session handles `input`. A `Trial` input concerns the
    /// client's *probe*, a second connection on which it looks for a read-write server.
    pub(super) fn on_client_input(
        &mut self,
        at: Time,
        lane: Lane,
        input: &Input,
        links: &RecorderLinks,
    ) {
        let (link, probe) = (links.session_link, links.probe_link);
        match input {
            Input::Frame(frame) | Input::TrialFrame(frame) => {
                let link = match input {
                    Input::Frame(_) => link,
                    _ => probe,
                };
                if let Some(link) = link {
                    self.receive_on_link(at, lane, link, server_frame(frame), links);
                }
            }
            Input::Connected | Input::TrialConnected => {
                let is_probe = matches!(input, Input::TrialConnected);
                let link = if is_probe { probe } else { link };
                let other = link.map_or(Lane::World, |link| links.other(link, lane));
                let cause = self.cause_of_wakeup(lane, Awaited::Connection(other));
                self.record_link_step(at, lane, format!("is connected to {other}"), cause);
            }
            Input::Disconnected | Input::TrialDisconnected => {
                self.record_link_step(at, lane, "loses its connection".to_string(), None);
            }
            Input::Timer => {
                let cause = self.cause_of_wakeup(lane, Awaited::Timer(SESSION_TIMER_SLOT));
                self.record_step(at, lane, StepInput::Timer("session".into()), cause);
            }
            Input::Open => self.record_program_step(at, lane, "opens a session".to_string()),
            Input::Move { .. } => {
                self.record_program_step(at, lane, "disconnects from its server".to_string())
            }
            Input::Submit { call, op } => {
                self.record_program_step(at, lane, describe_op(op));
                if let Lane::Client(id) = lane {
                    let step = self.window.steps.end() - 1;
                    let steps = CallSteps {
                        started: step,
                        completed: None,
                    };
                    self.calls.insert(history_id(id.0, *call), steps);
                }
            }
        }
    }

    /// Records a step for a request of the client's program. If the client's previous step was at
    /// the same virtual time, that step is the cause.
    fn record_program_step(&mut self, at: Time, lane: Lane, what: String) {
        let cause = self.current_steps.get(&lane).copied();
        let cause = cause.filter(|&step| {
            self.window
                .steps
                .get(step)
                .is_some_and(|step| step.at == at)
        });
        self.record_step(at, lane, StepInput::Program(what.into()), cause);
    }

    /// Records an effect of the client's current step: a message, a close, the start of a wait or
    /// the completion of a call.
    pub(super) fn on_client_effect(
        &mut self,
        at: Time,
        lane: Lane,
        effect: &Effect,
        links: &RecorderLinks,
    ) {
        let (link, probe) = (links.session_link, links.probe_link);
        match effect {
            Effect::Connect { server } | Effect::Try { server } => {
                self.begin_wait(lane, Awaited::Connection(Lane::Server(*server)));
            }
            Effect::Send(frame) | Effect::TrialSend(frame) => {
                let link = match effect {
                    Effect::Send(_) => link,
                    _ => probe,
                };
                if let Some(link) = link {
                    self.send_on_link(at, lane, link, client_frame(frame), links);
                }
            }
            Effect::Disconnect | Effect::TrialEnd => {
                let link = match effect {
                    Effect::Disconnect => link,
                    _ => probe,
                };
                if let Some(link) = link {
                    self.record_close(lane, link);
                }
            }
            Effect::SetTimer { .. } => self.begin_wait(lane, Awaited::Timer(SESSION_TIMER_SLOT)),
            Effect::Complete { call, .. } => {
                if let (Lane::Client(id), Some(&step)) = (lane, self.current_steps.get(&lane))
                    && let Some(steps) = self.calls.get_mut(&history_id(id.0, *call))
                {
                    steps.completed = Some(step);
                }
            }
            Effect::TrialTake | Effect::Event { .. } | Effect::Changed { .. } => {}
        }
    }

    /// Completes the recording of a run that ended at `end`. `cited_events` holds the indexes of
    /// the history events that are involved in the `violation`. `servers` and `clients` are the
    /// numbers of server and client lanes.
    pub(crate) fn finish(
        mut self,
        end: Time,
        (servers, clients): (u8, u32),
        history: &[HistoryEvent],
        violation: Option<Violation>,
        cited_events: &[u32],
    ) -> Recording {
        for ((from, to), since) in std::mem::take(&mut self.cut_since) {
            self.recording.cuts.push(Cut {
                from: super::lane_of(from, u32::from(servers)),
                to: super::lane_of(to, u32::from(servers)),
                since,
                until: end,
            });
        }
        self.recording.cuts.compact_sort_by_key(|cut| cut.since);
        for fault in &mut self.recording.faults {
            fault.until = fault.until.min(end);
        }
        let mut activity = ClientActivity::default();
        for event in history {
            activity.add_history_event(event, &self.calls);
        }
        let calls = &activity.calls;
        let mut reported = LookupSet::new();
        let evidence = cited_events
            .iter()
            .filter_map(|index| history.get(*index as usize))
            // Skip the claims of holders that are not clients, because those holders have no lane.
            // The violation's message still names them.
            .filter(|event| event.process != ProcessId(0))
            .map(|event| evidence(event, calls))
            .filter(|evidence| {
                evidence
                    .operation
                    .is_none_or(|operation| reported.insert(operation))
            })
            .collect();
        let mut recording = Recording {
            end,
            servers,
            clients,
            operations: activity.operations,
            holds: activity.holds,
            connections: activity.connections,
            violation,
            evidence,
            ..self.recording
        };
        self.window.finish(&mut recording);
        recording
    }
}

/// The operations, holds and connections derived from a history.
#[derive(Default)]
struct ClientActivity {
    operations: Vec<Operation>,
    /// The index of each call in `operations`.
    calls: Lookup<CallId, Place>,
    holds: Vec<Hold>,
    connections: Vec<Connection>,
}

impl ClientActivity {
    /// Processes one history event. `steps` maps each call to the steps that started and completed
    /// it.
    fn add_history_event(&mut self, event: &HistoryEvent, steps: &Lookup<CallId, CallSteps>) {
        let (at, client) = (event.time, event.process);
        match &event.kind {
            HistoryKind::Invoke { id, request } => {
                let call_steps = steps.get(id);
                self.calls.insert(*id, self.operations.len() as Place);
                self.operations.push(Operation {
                    id: *id,
                    client,
                    session: event.session,
                    kind: request.kind(),
                    path: request.path().cloned(),
                    text: text::op(request),
                    since: at,
                    until: None,
                    outcome: OperationOutcome::Open,
                    answer: String::new(),
                    zxid: None,
                    asked: call_steps.map(|call| call.started),
                    ended: call_steps.and_then(|call| call.completed),
                });
            }
            HistoryKind::Ok {
                id, zxid, result, ..
            } => {
                let answer = text::reply(result);
                self.complete_operation(event, *id, OperationOutcome::Ok, answer, Some(*zxid));
            }
            HistoryKind::Fail {
                id, zxid, error, ..
            } => {
                let outcome = OperationOutcome::Failed;
                self.complete_operation(event, *id, outcome, error.to_string(), Some(*zxid));
            }
            HistoryKind::Info {
                id, error, sent, ..
            } => {
                let (outcome, answer) = match sent {
                    true => (OperationOutcome::Unknown, format!("no response: {error}")),
                    false => (OperationOutcome::Failed, format!("never sent: {error}")),
                };
                self.complete_operation(event, *id, outcome, answer, None);
            }
            HistoryKind::Session { change } => self.update_connections(event, change),
            HistoryKind::Recipe(recipe) => {
                self.update_holds(at, client, &recipe.object, recipe.step)
            }
            HistoryKind::Watch { .. } | HistoryKind::Claim(_) => {}
        }
    }

    fn complete_operation(
        &mut self,
        event: &HistoryEvent,
        id: CallId,
        outcome: OperationOutcome,
        answer: String,
        zxid: Option<Zxid>,
    ) {
        if let Some(index) = self.calls.get(&id) {
            let operation = &mut self.operations[*index as usize];
            operation.session = event.session;
            operation.until = Some(event.time);
            operation.outcome = outcome;
            operation.answer = answer;
            operation.zxid = zxid;
        }
    }

    /// Ends the client's current connection, and starts a new one if `change` is a connect.
    fn update_connections(&mut self, event: &HistoryEvent, change: &SessionChange) {
        let mut open = self.connections.iter_mut().rev();
        let open = open.find(|open| open.client == event.process);
        match change {
            SessionChange::WatchesSet { .. } | SessionChange::WatchesNamed(_) => return,
            _ => {
                if let Some(Connection {
                    until: until @ None,
                    ..
                }) = open
                {
                    *until = Some(event.time);
                }
            }
        }
        if let SessionChange::Connected { server, .. } = change {
            self.connections.push(Connection {
                client: event.process,
                server: *server,
                session: event.session,
                since: event.time,
                until: None,
            });
        }
    }

    /// Starts or ends a hold on `object`, according to a step of its recipe.
    fn update_holds(&mut self, at: Time, client: ProcessId, object: &ZPath, step: RecipeStep) {
        let (token, lost) = match step {
            RecipeStep::LockAcquired { token }
            | RecipeStep::ShareHeld { token, .. }
            | RecipeStep::BarrierEntered { token, .. }
            | RecipeStep::LeaderElected { term: token } => {
                self.holds.push(Hold {
                    client,
                    object: object.clone(),
                    is_term: matches!(step, RecipeStep::LeaderElected { .. }),
                    token,
                    since: at,
                    until: None,
                    lost: false,
                });
                return;
            }
            RecipeStep::LockReleased { token }
            | RecipeStep::ShareEnded { token }
            | RecipeStep::BarrierDone { token }
            | RecipeStep::LeaderResigned { term: token } => (token, false),
            RecipeStep::LockLost { token } => (token, true),
            // No other step begins or ends a hold.
            _ => return,
        };
        // A client can hold several objects with the same token.
        let holds = self.holds.iter_mut().rev();
        let mut holds = holds.filter(|hold| hold.object == *object);
        if let Some(hold) = holds.find(|hold| hold.client == client && hold.token == token) {
            hold.until = Some(at);
            hold.lost = lost;
        }
    }
}

/// Describes a session change from the client's point of view.
fn describe_change(change: &SessionChange) -> String {
    match change {
        SessionChange::Connected { server, .. } => format!("is connected to {server}"),
        SessionChange::Disconnected => "learns that its connection was lost".to_string(),
        SessionChange::Expired => "learns that its session expired".to_string(),
        SessionChange::AuthFailed => "learns that authentication failed".to_string(),
        SessionChange::Closed => "has closed its session".to_string(),
        SessionChange::WatchesSet { .. } => "has restored its watches".to_string(),
        SessionChange::WatchesNamed(_) => "sends the watches to restore".to_string(),
    }
}

/// Converts a history event that a check cites into evidence for the diagram.
fn evidence(event: &HistoryEvent, calls: &Lookup<CallId, Place>) -> Evidence {
    let (operation, text) = match &event.kind {
        HistoryKind::Invoke { id, .. }
        | HistoryKind::Ok { id, .. }
        | HistoryKind::Fail { id, .. }
        | HistoryKind::Info { id, .. } => (calls.get(id).copied(), String::new()),
        HistoryKind::Watch { event, .. } => {
            let text = format!("watch event: {} {}", event.kind, event.path);
            (None, text)
        }
        HistoryKind::Session { change } => (None, describe_change(change)),
        HistoryKind::Recipe(recipe) => {
            let text = format!("{} {}", text::step(&recipe.step), recipe.object);
            (None, text)
        }
        HistoryKind::Claim(claim) => (None, format!("{} {}", claim.who, text::claim(claim))),
    };
    Evidence {
        at: event.time,
        client: event.process,
        operation,
        text,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_release_ends_only_the_hold_on_its_object() {
        let (client, token) = (ProcessId(1), Zxid::new(1, 1));
        let mut activity = ClientActivity::default();
        for (at, object, step) in [
            (1, "/a", RecipeStep::LockAcquired { token }),
            (2, "/b", RecipeStep::LockAcquired { token }),
            (3, "/a", RecipeStep::LockReleased { token }),
            (4, "/b", RecipeStep::LockLost { token }),
        ] {
            activity.update_holds(Time(at), client, &ZPath::from(object), step);
        }
        let holds = activity.holds.iter();
        let ends: Vec<_> = holds.map(|hold| (hold.until, hold.lost)).collect();
        assert_eq!(ends, [(Some(Time(3)), false), (Some(Time(4)), true)]);
    }
}
