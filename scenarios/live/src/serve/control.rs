//! Executes control commands (see [`super::command_parser`]) against the simulation that
//! `zabsim serve` runs. A command that cannot complete immediately becomes a [`Task`], which is
//! polled whenever the simulation advances.

use self::CommandState::{Finished, Pending};
use super::admin::Admin;
use super::command_parser::{
    ClaimExpiry, ClaimKey, Client, Command, Condition, DEFAULT_WAIT_TIMEOUT, parse,
};
use super::restore;
use super::tree::Nodes;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::time::Duration;
use zabsim_model::checks::first_violation;
use zabsim_simulator::Injected;
use zabsim_simulator::spec::{Action, ProgramFault};
use zabsim_simulator::{ExternalInput, Live};
use zabsim_support::USAGE;
use zabsim_types::redaction::Redactor;
use zabsim_types::run::Verdict;
use zabsim_types::{ClaimEnd, SessionId, Time};

/// The response to a command: whether it succeeded, and a JSON body that includes the exit code.
#[derive(Clone, PartialEq, Debug)]
pub(crate) struct Response {
    pub(crate) is_ok: bool,
    pub(crate) body: Value,
}

impl Response {
    /// The response to a command that succeeded. `what` describes its effect.
    fn done(what: impl Into<String>) -> Response {
        let what: String = what.into();
        Response {
            is_ok: true,
            body: json!({"done": what, "exit_code": 0}),
        }
    }

    /// The response to a command that is invalid or cannot be executed.
    fn refused(reason: impl Into<String>) -> Response {
        let reason: String = reason.into();
        Response {
            is_ok: false,
            body: json!({"error": reason, "exit_code": USAGE}),
        }
    }

    /// The response to a command that timed out.
    fn timed_out(reason: String) -> Response {
        Response {
            is_ok: false,
            body: json!({"error": reason, "exit_code": Verdict::Stuck.exit_code()}),
        }
    }
}

/// The state of a command after it has been started or polled.
pub(crate) enum CommandState {
    /// The command must wait for the simulation to advance.
    Pending(Task),
    /// The command has succeeded or failed.
    Finished(Response),
}

/// A pending command. Each `Time` is a deadline in virtual time.
pub(crate) enum Task {
    /// A command that waits for a condition.
    Wait(Condition, Time),
    /// The first stage of a reset: waiting for the expired sessions to end. The list holds those
    /// sessions. It is empty at first, because the reset expires the sessions only after the faults
    /// have ended.
    EndSessions(Vec<SessionId>, Time),
    /// The second stage of a reset: restoring the tree through the internal client.
    RestoreTree(Admin),
}

/// The state that persists between commands: the current test and the open claims. A *test* is the
/// period between the commands `begin` and `end`, and gets its own verdict. A *claim* records that
/// a holder assumes it holds a resource.
#[derive(Default)]
pub(crate) struct Control {
    /// The name and start time of the current test. `None` between tests.
    test: Option<(String, Time)>,
    /// The claims that commands have made and not released.
    claims: BTreeSet<ClaimKey>,
    /// The nodes that `reset` restores.
    pub(crate) tree: Nodes,
}

impl Control {
    /// Parses and starts the command in `text`.
    pub(crate) fn start_command(
        &mut self,
        text: &str,
        live: &mut Live<'_>,
        now: Time,
    ) -> CommandState {
        self.try_start_command(text, live, now)
            .unwrap_or_else(Finished)
    }

    /// Implements [`Control::start_command`]. Fails if the command is invalid or names a client
    /// that does not exist.
    fn try_start_command(
        &mut self,
        text: &str,
        live: &mut Live<'_>,
        now: Time,
    ) -> Result<CommandState, Response> {
        match parse(text).map_err(|error| Response::refused(error.to_string()))? {
            Command::Fault(action, duration) => Ok(Finished(inject(live, now, action, duration))),
            Command::ClientFault(clients, fault, duration) => {
                let numbers: Result<Vec<u32>, Response> = clients
                    .into_iter()
                    .map(|client| client_number(live, client))
                    .collect();
                let is_supported = !matches!(fault, ProgramFault::Expire);
                let action = fault.on_clients(numbers?).filter(|_| is_supported);
                Ok(Finished(match action {
                    Some(action) => inject(live, now, action, duration),
                    None => Response::refused("this fault does not apply to external clients"),
                }))
            }
            Command::Expire(client) => {
                let session = resolve_open_session(live, client)?;
                let accepted = live.input(now, ExternalInput::Expire(session));
                match accepted {
                    Some(_) => Ok(Pending(Task::Wait(
                        Condition::SessionGone(session),
                        deadline_after(now, DEFAULT_WAIT_TIMEOUT),
                    ))),
                    None => Ok(Finished(Response::refused(
                        "cannot expire a session without a leader\nhint: send `wait leader` first",
                    ))),
                }
            }
            Command::Claim(claim_key, expiry, grace) => {
                let end = match expiry {
                    ClaimExpiry::OnRelease => ClaimEnd::ByWord,
                    ClaimExpiry::For(time) => ClaimEnd::After(Time::micros(time)),
                    ClaimExpiry::Session(client) => {
                        ClaimEnd::WithSession(resolve_open_session(live, client)?)
                    }
                };
                let done = live.input(now, claim_key.input(Some(end), grace));
                self.claims.insert(claim_key);
                Ok(Finished(input_response(done, "the run has ended")))
            }
            Command::Release(claim_key) => {
                self.claims.remove(&claim_key);
                let done = live.input(now, claim_key.input(None, None));
                let ClaimKey { what, who } = claim_key;
                Ok(Finished(input_response(
                    done,
                    &format!("{who} has no open claim on {what}"),
                )))
            }
            Command::Reset => {
                self.release_all(live, now);
                live.input(now, ExternalInput::Fault(Action::Heal, None));
                Ok(Pending(Task::EndSessions(
                    Vec::new(),
                    deadline_after(now, DEFAULT_WAIT_TIMEOUT),
                )))
            }
            Command::Wait(condition, duration) => Ok(Pending(Task::Wait(
                condition,
                deadline_after(now, duration),
            ))),
            Command::Begin(name) => {
                if let Some((name, _)) = &self.test {
                    return Ok(Finished(Response::refused(format!(
                        "the test {name} has not ended\nhint: send `end` first"
                    ))));
                }
                live.input(now, ExternalInput::Note(format!("test {name} begins")));
                // Advance the clock, so that the test's events are strictly later than all earlier
                // ones.
                let since = live.now().plus(1);
                live.advance(since);
                // If all clients have disconnected, check their history now. `end` then has to
                // check only the new test's part of the history.
                if live.is_recorded() && live.is_quiescent() {
                    live.check_since(since);
                }
                self.test = Some((name.clone(), since));
                Ok(Finished(Response::done(format!("started test {name}"))))
            }
            Command::End => Ok(Finished(self.end_test(live, now))),
        }
    }

    /// Releases every claim that commands have made.
    fn release_all(&mut self, live: &mut Live<'_>, now: Time) {
        for claim_key in std::mem::take(&mut self.claims) {
            live.input(now, claim_key.input(None, None));
        }
    }

    /// Ends the current test, checks its part of the history and returns its verdict.
    fn end_test(&mut self, live: &mut Live<'_>, now: Time) -> Response {
        let Some((name, since)) = self.test.take() else {
            return Response::refused("no test is running\nhint: send `begin NAME` first");
        };
        if !live.is_recorded() {
            self.release_all(live, now);
            let verdict = Verdict::Undecided;
            let body = json!({
                "test": name,
                "verdict": verdict.word(),
                "why": "the recording reached its size limit; restart `zabsim serve`, or raise \
                    the limit with --record-limit",
                "since_ms": since.as_ms(),
                "exit_code": verdict.exit_code(),
            });
            return Response { is_ok: true, body };
        }
        let (reports, _) = live.check_since(since);
        let examined: u64 = reports.iter().map(|report| report.examined).sum();
        let holders_checked = live.has_claims_since(since);
        let mut first = json!(first_violation(&reports));
        Redactor::default().edit_all(&mut first);
        let verdict = match first {
            Value::Null => Verdict::Pass,
            _ => Verdict::Fail,
        };
        let word = verdict.word();
        self.release_all(live, now);
        live.input(
            now,
            ExternalInput::Note(format!("test {name} ends: {word}")),
        );
        let body = json!({
            "test": name,
            "verdict": word,
            "violation": first,
            "examined": examined,
            "holders_judged": holders_checked,
            "since_ms": since.as_ms(),
            "exit_code": verdict.exit_code(),
        });
        let is_ok = true;
        Response { is_ok, body }
    }
}

impl Task {
    /// Polls the task. The caller does this whenever the simulation has advanced.
    pub(crate) fn advance(self, live: &mut Live<'_>, now: Time, tree: &Nodes) -> CommandState {
        match self {
            Task::Wait(condition, until) => {
                let (is_met, what) = condition.evaluate(live);
                match is_met {
                    true => Finished(Response::done(what)),
                    false if now >= until => {
                        Finished(Response::timed_out(format!("timed out: {what}")))
                    }
                    false => Pending(Task::Wait(condition, until)),
                }
            }
            Task::EndSessions(expired, until) => {
                if now >= until {
                    let reason = "timed out waiting for the sessions to end\n\
                        hint: check that the ensemble has a quorum"
                        .to_string();
                    return Finished(Response::timed_out(reason));
                }
                if !live.is_calm() {
                    return Pending(Task::EndSessions(expired, until));
                }
                // Expire only the sessions that are open now. Clients that connect later keep
                // theirs.
                if expired.is_empty() {
                    let open = live.open_sessions();
                    for session in &open {
                        live.input(now, ExternalInput::Expire(*session));
                    }
                    if !open.is_empty() {
                        return Pending(Task::EndSessions(open, until));
                    }
                }
                if expired.iter().any(|session| live.is_session_open(*session)) {
                    return Pending(Task::EndSessions(expired, until));
                }
                let Some(leader) = live.leader() else {
                    return Pending(Task::EndSessions(expired, until));
                };
                let ops = restore::requests(live, leader, tree);
                Pending(Task::RestoreTree(Admin::new(live, now, leader, ops)))
            }
            Task::RestoreTree(admin) if admin.is_over() => match admin.first_error {
                Some(reason) => Finished(Response::refused(format!(
                    "cannot restore the tree: {reason}"
                ))),
                None => Finished(Response::done("restored the initial state")),
            },
            Task::RestoreTree(admin)
                if now >= deadline_after(admin.progress_at, DEFAULT_WAIT_TIMEOUT) =>
            {
                let reason = "cannot restore the tree: the leader does not respond";
                Finished(Response::timed_out(reason.to_string()))
            }
            Task::RestoreTree(admin) => Pending(Task::RestoreTree(admin)),
        }
    }
}

impl Condition {
    /// Returns whether the condition holds, and a description of the current state.
    fn evaluate(&self, live: &mut Live<'_>) -> (bool, String) {
        match self {
            Condition::Leader => match live.leader() {
                Some(leader) => (true, format!("{leader} leads")),
                None => (false, "there is no leader".to_string()),
            },
            Condition::FaultFree => match live.is_calm() {
                true => (
                    true,
                    "no fault is active, and all servers are serving".to_string(),
                ),
                false => (
                    false,
                    "a fault is active, or a server has not recovered".to_string(),
                ),
            },
            Condition::SessionGone(session) => match live.is_session_open(*session) {
                true => (false, format!("session {session} is open")),
                false => (true, format!("session {session} has ended")),
            },
        }
    }
}

fn deadline_after(now: Time, duration: Duration) -> Time {
    now.plus(Time::micros(duration))
}

/// Converts the result of a simulator input to a response. `result` is `None` if the command had no
/// target, in which case `rejection` is the error message.
fn input_response(result: Option<Injected>, rejection: &str) -> Response {
    match result {
        Some(Injected::Applied(what)) => Response::done(what),
        Some(Injected::Refused(reason)) => Response::refused(reason),
        None => Response::refused(rejection),
    }
}

/// Resolves a client to its session. Fails unless that session is open.
fn resolve_open_session(live: &mut Live<'_>, client: Client) -> Result<SessionId, Response> {
    let session = match client {
        Client::Session(session) => session,
        Client::Owner(path) => live
            .owner(&path)
            .ok_or_else(|| Response::refused(format!("no ephemeral node exists at {path}")))?,
    };
    match live.is_session_open(session) {
        true => Ok(session),
        false => Err(Response::refused(format!(
            "session {session} is not open: it has ended or never existed"
        ))),
    }
}

/// Resolves a client to the number by which faults refer to it.
fn client_number(live: &mut Live<'_>, client: Client) -> Result<u32, Response> {
    let session = resolve_open_session(live, client)?;
    live.client_of(session)
        .ok_or_else(|| Response::refused(format!("no client of this run has session {session}")))
}

/// Validates and injects a fault.
fn inject(live: &mut Live<'_>, now: Time, action: Action, duration: Option<Duration>) -> Response {
    if let Err(reason) = live.validate(&action, duration) {
        return Response::refused(reason.to_string());
    }
    let input = ExternalInput::Fault(action, duration);
    input_response(live.input(now, input), "no target matches the fault")
}
