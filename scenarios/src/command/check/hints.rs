//! Remarks that accompany the verdict of `zabsim check`: other models that would accept the
//! history, assumptions that the check made, and reasons why it verified nothing.

use super::model::Model;
use serde_json::Value;
use zabsim_model::intake::bind::Object;
use zabsim_model::intake::calls::{CallOutcome, Calls};
use zabsim_model::intake::locks::CountingLock;
use zabsim_model::intake::verdict::Counterexample;
use zabsim_model::intake::{CallInput, brief, by_key, inferred_initial_values};
use zabsim_model::linear::Effort;

/// The doubt about a history without a successful operation.
pub(super) const NO_SUCCESS: &str = "no operation succeeded, so nothing was checked";

/// The maximum number of permits of a semaphore that a hint suggests.
const PERMITS_MAX: u32 = 64;

/// Returns a hint that names a command-line option with which the rejected history would be
/// linearizable, or `None` if none was found. `is_inferred` is true if the model was inferred from
/// the operations.
pub(super) fn alternative(
    calls: &Calls,
    model: Model,
    is_inferred: bool,
    counterexample: &Counterexample,
    effort: Effort,
) -> Option<String> {
    // A hint is optional, so each alternative gets only a fraction of the search budget.
    let effort = Effort(effort.0 / 8);
    let suggest = |other: Model, effort: Effort| {
        other.accepts(calls, None, effort).then(|| {
            let permits = other.permits().map(|count| format!(" --permits {count}"));
            format!(
                "the history is linearizable as a {}; if that is what you tested, pass --model \
                 {}{}",
                other.title(),
                other.name(),
                permits.unwrap_or_default()
            )
        })
    };
    match model {
        Model::Object(Object::Queue) if is_inferred => {
            suggest(Model::Object(Object::UnorderedQueue), effort)
        }
        // Suggest alternatives even if the user passed `--model mutex`. In the Knossos checker that
        // name means a mutex without an owner, so the user may have meant a different model.
        Model::Object(Object::Mutex) => suggest(Model::Object(Object::OwnerlessMutex), effort)
            .or_else(|| suggest(Model::Lock(CountingLock::Reentrant), effort))
            .or_else(|| suggest(smallest_semaphore(calls, effort)?, effort)),
        Model::Lock(CountingLock::Semaphore(permits)) => suggest(
            Model::Lock(CountingLock::OwnerlessSemaphore(permits)),
            effort,
        ),
        Model::Object(Object::Register | Object::Cas) if calls.initial.is_none() => {
            let involved = counterexample
                .calls
                .iter()
                .map(|at| &calls.calls[*at as usize]);
            let reads = involved.filter(|call| call.f == "read" && call.fate == CallOutcome::Ok);
            let value = reads
                .map(|call| &call.result)
                .find(|value| value.is_number())?;
            model.accepts(calls, Some(value), effort).then(|| {
                format!(
                    "the history is linearizable if the initial value was {value}; if it was, \
                     pass --initial {value}"
                )
            })
        }
        _ => None,
    }
}

/// The semaphore with the fewest permits that accepts the history. `None` if there is none with at
/// least two permits. Also `None` if the history has fencing tokens, which a semaphore would ignore
/// or mistake for permits.
fn smallest_semaphore(calls: &Calls, effort: Effort) -> Option<Model> {
    let groups = by_key(calls, Object::Mutex).ok()?;
    let has_token =
        |(_, call): &(u32, CallInput<'_>)| call.f == "acquire" && call.token() > Some(1);
    if groups.values().flatten().any(has_token) {
        return None;
    }
    // Reduce the budget again, because each of the two binary searches below checks the history up
    // to seven times.
    let effort = Effort(effort.0 / 16);
    let counts: Vec<u32> = (1..=PERMITS_MAX).collect();
    let kinds = [CountingLock::Semaphore, CountingLock::OwnerlessSemaphore];
    let lock = kinds.into_iter().find_map(|kind| {
        let is_too_few = |count: &u32| !Model::Lock(kind(*count)).accepts(calls, None, effort);
        counts
            .get(counts.partition_point(is_too_few))
            .map(|count| kind(*count))
    })?;
    (lock.permits() > Some(1)).then_some(Model::Lock(lock))
}

/// Returns the verdict line of a history that verifies nothing, with its remedy.
pub(super) fn undecided(doubt: &str) -> String {
    format!("UNDECIDED: {doubt}; check why the clients failed, and end the test with a read")
}

/// Returns a doubt if no operation in the history observed any state, because any such history is
/// linearizable.
pub(super) fn doubt(calls: &Calls, object: Object) -> Option<&'static str> {
    // Fast path: a long history almost always has a successful read.
    let is_read = |f: &str| matches!(f, "read" | "get" | "contains");
    if (calls.calls.iter()).any(|call| call.fate == CallOutcome::Ok && is_read(&call.f)) {
        return None;
    }
    let groups = by_key(calls, object).ok()?;
    let succeeded = groups.values().flatten().map(|(_, call)| call);
    let mut succeeded = succeeded
        .filter(|call| call.fate == CallOutcome::Ok || call.f == "cas" && call.is_cas_mismatch())
        .peekable();
    if succeeded.peek().is_none() {
        return Some(NO_SUCCESS);
    }
    let is_blind = |call: &CallInput<'_>| match call.f.as_str() {
        "add" | "remove" if object == Object::Set => !call.result.is_boolean(),
        f => matches!(
            f,
            "write" | "put" | "append" | "add" | "inc" | "dec" | "enqueue" | "transfer"
        ),
    };
    // A history that only writes has asked for no more.
    let has_reads = !groups.values().flatten().all(|(_, call)| is_blind(call));
    (has_reads && succeeded.all(is_blind))
        .then_some("no read succeeded, so the effects of the updates were not checked")
}

/// The initial state that the check assumed because `--initial` was not passed. `None` if it
/// assumed nothing beyond the model's default.
pub(super) fn assumption(calls: &Calls, object: Object) -> Option<String> {
    const SHOWN_MAX: usize = 5;
    match object {
        _ if calls.initial.is_some() => None,
        Object::MultiRegister => {
            let inferred = inferred_initial_values(calls);
            let show =
                |(register, value): &(String, Value)| format!("{register} = {}", brief(value));
            let mut shown: Vec<String> = inferred.iter().take(SHOWN_MAX).map(show).collect();
            if inferred.len() > SHOWN_MAX {
                shown.push(format!("and {} more", inferred.len() - SHOWN_MAX));
            }
            (!shown.is_empty()).then(|| {
                format!(
                    "values that were read before any transaction wrote them are assumed to be \
                     initial values ({}); pass --initial to check them",
                    shown.join(", ")
                )
            })
        }
        Object::Bank
            if (calls.calls.iter())
                .any(|call| call.f == "read" && call.fate == CallOutcome::Ok) =>
        {
            Some(
                "the initial balances were inferred from the first read; pass --initial to check \
                 that read too"
                    .to_owned(),
            )
        }
        _ => None,
    }
}
