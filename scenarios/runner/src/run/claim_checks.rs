//! Checks on claims that need both the scenario and the history. A claim records a client's
//! assumption that it holds a resource.
//!
//! The checks verify that a resource has a holder during fault-free periods (`held`), and that an
//! operation is issued by the current holder (`as_holder_of`). This module also explains the
//! deadlock of a client that waits behind its own lock node.

use zabsim_format::format::Scenario;
use zabsim_model::CommittedLog;
use zabsim_model::holders::{calm, terms};
use zabsim_simulator::{RequiredHolder, first_vacancy};
use zabsim_types::cause::Diagnosis;
use zabsim_types::facts::ClaimName;
use zabsim_types::presentation::WaitingClient;
use zabsim_types::run::{CheckKind, Class, Finding, Verdict};
use zabsim_types::text::{self, quoted};
use zabsim_types::{HistoryEvent, HistoryKind, ProcessId, Reply, SessionId, Time, diagnosis};
use zabsim_workloads::Waiting;

/// Returns a violation and its time if the scripted operation with index `op` succeeded after
/// another client had taken over the resource `what`. Returns an error if the operation's client
/// had never held `what`.
fn stale_write(
    generated: &Scenario,
    op: usize,
    what: &str,
    history: &[HistoryEvent],
) -> Result<Option<(Time, Diagnosis)>, Diagnosis> {
    let call = generated.plan.op_call(op);
    let mut invoked = None;
    let mut completed = None;
    for event in history {
        match &event.kind {
            HistoryKind::Invoke { id, .. } if *id == call => invoked = Some(event.time),
            HistoryKind::Ok { id, result, .. } if *id == call => {
                let has_effect = !matches!(result, Reply::MultiFailed { .. });
                completed = has_effect.then_some(event.time);
            }
            _ => {}
        }
    }
    // An operation that did not succeed does no harm.
    let (Some(invoked), Some(completed)) = (invoked, completed) else {
        return Ok(None);
    };
    let scripted = &generated.plan.ops[op];
    let client = format!("client {}", scripted.client);
    let (resource, operation) = (quoted(what), text::op(&scripted.op));
    let terms = terms(history, what);
    let mut own = terms.iter().rev();
    let Some(own) = own.find(|term| term.who == client && term.from <= invoked) else {
        return Err(diagnosis!(
            OpByNonHolder,
            "op-{} ({client}, {operation}) was issued as the holder of {resource} at {invoked}, \
             but {client} had never held it",
            op + 1
        )
        .about((ProcessId(scripted.client), &scripted.op, ClaimName(what)))
        .with("claim", what));
    };
    let mut later = terms.iter().filter(|term| term.who != client);
    let next = later.find(|term| term.from > own.from && term.from <= invoked);
    Ok(next.map(|next| {
        let until = match own.until {
            Some(until) => format!("from {} to {until}", own.from),
            None => format!("since {}", own.from),
        };
        (
            completed,
            diagnosis!(
                WriteByFormerHolder,
                "{client} executed {operation} at {invoked} as the holder of {resource}, but {} \
                 had taken over at {}; {client} held it {until}. A version check in the request \
                 would have rejected the write",
                next.who,
                next.from
            )
            .about((ProcessId(scripted.client), &scripted.op, ClaimName(what)))
            .with("claim", what),
        )
    }))
}

/// The times that determine when a resource must have a holder.
pub(crate) struct RunTiming<'a> {
    /// The start and end of each period in which faults were active.
    pub(crate) disruptions: &'a [(Time, Time)],
    /// The start and the duration in microseconds of each preemption.
    pub(crate) preemptions: &'a [(Time, u64)],
    /// The planned end of the programs.
    pub(crate) programs_end: Time,
}

/// Evaluates `as_holder_of` and `held`. Returns the violations, and descriptions of what could not
/// be evaluated.
///
/// `timing` is `None` if the run ended early. `held` is then not evaluated, which the caller must
/// report.
pub(crate) fn check_claims(
    generated: &Scenario,
    history: &[HistoryEvent],
    timing: Option<RunTiming<'_>>,
) -> (Vec<Finding>, Vec<Diagnosis>) {
    let mut unchecked = Vec::new();
    let mut found = Vec::new();
    for (op, claim) in &generated.op_claims {
        let Some(what) = &claim.as_holder_of else {
            continue;
        };
        match stale_write(generated, *op, what, history) {
            Ok(stale) => found.extend(stale.map(|(at, diagnosis)| {
                Finding::new(CheckKind::OneHolder, Class::Claim, at, diagnosis)
            })),
            Err(reason) => unchecked.push(reason),
        }
    }
    let Some(timing) = timing else {
        return (found, unchecked);
    };
    // Treat a warm-up before the clients start like a disruption, because no client can hold a
    // resource during that time.
    let start = Time(generated.clients_start_us());
    let disruptions = [timing.disruptions, &[(Time::ZERO, start)]].concat();
    // Random faults can end too late in any one run, but other seeds then check the deadline.
    let is_scripted =
        !generated.plan.faults.iter().any(|fault| fault.generated) && generated.programs.is_empty();
    for held in &generated.expect.held {
        // Choose the time up to which the resource must have a holder. Scripted clients release
        // everything when the fault period ends, but programs keep running.
        let end = match generated
            .programs
            .iter()
            .any(|program| program.may_claim(&held.what))
        {
            true => timing.programs_end,
            false => start.plus(generated.plan.safety_us),
        };
        let periods = calm(&disruptions, end);
        match first_vacancy(held, history, &periods, timing.preemptions) {
            Ok(None) if is_scripted => unchecked.extend(cut_short(held, history, &periods)),
            Ok(gap) => found.extend(gap.map(|gap| Finding {
                verdict: Verdict::Stuck,
                ..Finding::new(CheckKind::Liveness, Class::Claim, gap.due, gap.diagnosis())
            })),
            Err(reason) => unchecked.push(reason),
        }
    }
    (found, unchecked)
}

/// Returns a doubt if the resource had no holder during the whole last fault-free period, which
/// ended before its deadline.
fn cut_short(
    held: &RequiredHolder,
    history: &[HistoryEvent],
    periods: &[(Time, Time)],
) -> Option<Diagnosis> {
    let (from, until) = *periods.last()?;
    let is_vacant = terms(history, &held.what)
        .iter()
        .all(|term| term.until.is_some_and(|end| end <= from));
    is_vacant.then(|| {
        diagnosis!(
            NoFaultFreePeriod,
            "{} has no holder from {from} to the end at {until}, which precedes its deadline; \
             increase `duration` or decrease `within`",
            quoted(&held.what)
        )
        .with("claim", &held.what)
    })
}

/// Describes a deadlock in which a client waits behind another of its own lock nodes, or returns
/// `None` if no client in `waiting` does.
pub(crate) fn waits_for_itself(
    waiting: &[Waiting],
    generated: &Scenario,
    history: &[HistoryEvent],
    log: &CommittedLog,
) -> Option<Diagnosis> {
    let nodes = super::znodes::znodes(log);
    let own_session = |session: SessionId, client: u32| {
        history
            .iter()
            .any(|event| event.session == session && event.process == ProcessId(client))
    };
    waiting.iter().find_map(|waiting| {
        let Waiting {
            client,
            own,
            before,
            since,
        } = waiting;
        let mut nodes = nodes.iter();
        let node = nodes.find(|node| node.path == *before && node.deleted.is_none())?;
        if !own_session(node.owner?, *client) {
            return None;
        }
        let lost = create_without_response(generated, *client, before, history);
        // Put the cause of the second node into the fingerprint. A retry after a lost reply is a
        // different failure than a second node that the client created deliberately.
        let reply = if lost.is_some() { "lost" } else { "received" };
        let reason = match lost {
            Some(at) => format!(
                "it requested that node at {at} and lost the response, so it also created {own}"
            ),
            None => format!("its other node, {own}, is queued behind that one"),
        };
        let what = format!("has waited since {since} for its own node {before} to be deleted");
        let found = diagnosis!(WaitsForOwnNode, "c{client} {what}; {reason}");
        let waiting = WaitingClient::new(format!("c{client}"), Some(*since), what);
        Some(
            found
                .about((ProcessId(*client), before, own))
                .with("reply", reply)
                .with_presentation(|shown| shown.waiting.push(waiting)),
        )
    })
}

/// Returns the start time of a scripted operation that may have created `node` but lost its
/// response.
fn create_without_response(
    generated: &Scenario,
    client: u32,
    node: &str,
    history: &[HistoryEvent],
) -> Option<Time> {
    let mut ops = generated.plan.ops.iter().enumerate();
    ops.find_map(|(op, scripted)| {
        let path = scripted.op.path()?;
        if scripted.client != client || !node.starts_with(&**path) {
            return None;
        }
        let call = generated.plan.op_call(op);
        let is_lost = history.iter().any(
            |event| matches!(&event.kind, HistoryKind::Info { id, sent: true, .. } if *id == call),
        );
        let invoked = history
            .iter()
            .find(|event| matches!(&event.kind, HistoryKind::Invoke { id, .. } if *id == call))?;
        is_lost.then_some(invoked.time)
    })
}
