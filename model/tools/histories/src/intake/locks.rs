//! Translates lock histories for the models that count acquisitions: reentrant mutexes and
//! semaphores.

use super::calls::{CallOutcome, Calls, invalid_call};
use super::error::InputError;
use super::keys::{self, CallInput, Group};
use super::object::Object;
use super::parts::{Part, part, translate_each, update_action};
use crate::linear::Spec;
use crate::linear::models::{ReentrantAction, ReentrantMutex, Semaphore, SemaphoreAction};
use serde_json::Value;
use zabsim_collections::Lookup;

/// The model of a lock that can be acquired again before it is released. Its histories have the
/// same format as those of [`Object::Mutex`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum CountingLock {
    /// A mutex that its holder may acquire repeatedly, and must release equally often.
    Reentrant,
    /// A semaphore with this many permits. A process may release only the permits that it holds.
    Semaphore(u32),
    /// A semaphore with this many permits. Any process may release an acquired permit.
    OwnerlessSemaphore(u32),
}

impl CountingLock {
    /// All models, with `permits` permits for the semaphores.
    pub fn all(permits: u32) -> impl Iterator<Item = CountingLock> {
        [
            CountingLock::Reentrant,
            CountingLock::Semaphore(permits),
            CountingLock::OwnerlessSemaphore(permits),
        ]
        .into_iter()
    }

    /// The name that `--model` accepts.
    pub fn name(self) -> &'static str {
        match self {
            CountingLock::Reentrant => "reentrant-mutex",
            CountingLock::Semaphore(_) => "semaphore",
            CountingLock::OwnerlessSemaphore(_) => "ownerless-semaphore",
        }
    }

    /// The name for use in a sentence, after "a".
    pub fn title(self) -> String {
        let semaphore_title = |permits: u32| match permits {
            1 => "semaphore with 1 permit".to_owned(),
            _ => format!("semaphore with {permits} permits"),
        };
        match self {
            CountingLock::Reentrant => "reentrant mutex".to_owned(),
            CountingLock::Semaphore(permits) => semaphore_title(permits),
            CountingLock::OwnerlessSemaphore(permits) => {
                format!("{} that any process may release", semaphore_title(permits))
            }
        }
    }

    /// The number of permits. `None` if this is not a semaphore.
    pub fn permits(self) -> Option<u32> {
        match self {
            CountingLock::Reentrant => None,
            CountingLock::Semaphore(permits) | CountingLock::OwnerlessSemaphore(permits) => {
                Some(permits)
            }
        }
    }

    /// The process whose count of acquisitions `call` changes. `None` for an ownerless semaphore,
    /// whose single count is shared by every process.
    pub fn owner(self, call: &CallInput<'_>) -> Option<i64> {
        (!matches!(self, CountingLock::OwnerlessSemaphore(_))).then_some(call.process)
    }

    /// The number of permits that a call acquires or releases. For a semaphore, the number comes
    /// from an argument such as `2` or `{:permits 2}`. It is 1 for a mutex, or without such an
    /// argument. [`bind_lock`] rejects a number that is not a positive integer.
    pub fn count(self, call: &CallInput<'_>) -> u32 {
        let count = permits_argument(call).as_u64().filter(|count| *count > 0);
        let count = count.filter(|_| self.permits().is_some());
        count.map_or(1, |count| u32::try_from(count).unwrap_or(u32::MAX))
    }
}

/// The part of a call's argument that may specify a number of permits.
fn permits_argument<'a>(call: &CallInput<'a>) -> &'a Value {
    call.argument.get("permits").unwrap_or(call.argument)
}

/// Fails if a semaphore call specifies a number of permits that is not a positive integer. A failed
/// call may specify any number, because it had no effect.
fn check_permits_argument(call: &CallInput<'_>) -> Result<(), InputError> {
    let permits = permits_argument(call);
    let is_invalid = permits.is_number() && permits.as_u64().is_none_or(|count| count == 0);
    if is_invalid && call.fate != CallOutcome::Refused {
        let requirement = "must have a positive integer as its number of permits";
        return invalid_call(call, requirement, permits);
    }
    Ok(())
}

/// A lock history that [`bind_lock`] has translated, ready for the search.
#[derive(Clone, Debug)]
pub struct BoundLock {
    pub(super) model: CountingLock,
    pub(super) parts: LockParts,
}

impl BoundLock {
    /// The model that the history was translated for.
    pub fn model(&self) -> CountingLock {
        self.model
    }
}

/// The independent parts of a translated lock history, one for each key.
#[derive(Clone, Debug)]
pub(super) enum LockParts {
    Reentrant(Vec<Part<ReentrantMutex>>),
    Semaphore(Vec<Part<Semaphore>>),
}

/// Translates calls into the actions of `model`.
///
/// # Errors
/// Fails if a call is neither `acquire` nor `release`, or if only some calls have a key. For a
/// semaphore, also fails if a call's number of permits is not a positive integer.
pub fn bind_lock(calls: &Calls, model: CountingLock) -> Result<BoundLock, InputError> {
    if let Some(call) = (calls.calls.iter()).find(|call| !Object::Mutex.supports(&call.f)) {
        let message = format!(
            "unknown operation `{}` for the {} model; expected acquire or release",
            call.f,
            model.name()
        );
        return Err(InputError::new(call.line, message));
    }
    let groups = keys::by_key(calls, Object::Mutex)?;
    let has_tokens = is_fenced(groups.values());
    let groups = groups.into_iter();
    let parts = match model.permits() {
        None => {
            let to_action = |call: &CallInput<'_>, owner| match call.f.as_str() {
                "acquire" => ReentrantAction::Acquire(owner, call.token().filter(|_| has_tokens)),
                _ => ReentrantAction::Release(owner),
            };
            let parts = groups
                .map(|group| bind_key(group, model, |_| ReentrantMutex::default(), to_action));
            LockParts::Reentrant(parts.collect::<Result<_, _>>()?)
        }
        Some(permits) => {
            let to_action = |call: &CallInput<'_>, owner| match call.f.as_str() {
                "acquire" => SemaphoreAction::Acquire(owner, model.count(call)),
                _ => SemaphoreAction::Release(owner, model.count(call)),
            };
            let new_spec = |owners| Semaphore::new(permits, owners);
            let parts = groups.map(|group| bind_key(group, model, new_spec, to_action));
            LockParts::Semaphore(parts.collect::<Result<_, _>>()?)
        }
    };
    Ok(BoundLock { model, parts })
}

/// Whether there are successful acquisitions and all of them returned a fencing token.
pub(super) fn is_fenced<'g, 'a: 'g>(groups: impl Iterator<Item = &'g Group<'a>>) -> bool {
    let mut acquired = (groups.flatten())
        .filter(|(_, call)| call.f == "acquire" && call.fate == CallOutcome::Ok)
        .peekable();
    acquired.peek().is_some() && acquired.all(|(_, call)| call.token().is_some())
}

/// Translates the calls of one key. `new_spec` builds the specification from the number of owners.
/// `to_action` translates one call, given the index of its owner.
fn bind_key<S: Spec>(
    (key, group): (String, Group<'_>),
    model: CountingLock,
    new_spec: impl Fn(usize) -> S,
    to_action: impl Fn(&CallInput<'_>, u32) -> S::Action,
) -> Result<Part<S>, InputError> {
    let mut owners: Lookup<Option<i64>, u32> = Lookup::new();
    let actions = translate_each(&group, |call| {
        if model.permits().is_some() {
            check_permits_argument(&call)?;
        }
        let next_index = owners.len() as u32;
        let owner = *owners.entry(model.owner(&call)).or_insert(next_index);
        Ok(update_action(&call, to_action(&call, owner)))
    })?;
    Ok(part(key, new_spec(owners.len()), actions))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::intake::entries::Entries;
    use crate::intake::source::Source;

    /// A history with one `acquire`. `outcome` is the type of its completion: `ok` or `fail`.
    fn one_acquire(argument: &str, outcome: &str) -> Calls {
        let text = format!("0 :invoke :acquire {argument}\n0 :{outcome} :acquire {argument}\n");
        let mut source = Source::new(text.as_bytes()).expect("the input is text");
        let mut entries = Entries::new(&mut source).expect("the format is recognized");
        let mut calls = Calls::default();
        while let Some(entry) = entries.read_next().expect("the entry is valid") {
            calls.push(entry).expect("completions match invocations");
        }
        calls
    }

    #[test]
    fn a_number_of_permits_must_be_a_positive_integer() {
        let semaphore = CountingLock::Semaphore(2);
        for argument in ["0", "-1", "1.5", "{:permits 0}"] {
            let calls = one_acquire(argument, "ok");
            let error = bind_lock(&calls, semaphore).expect_err(argument);
            assert!(
                error.what.to_string().contains("number of permits"),
                "{error}"
            );
            assert!(bind_lock(&calls, CountingLock::Reentrant).is_ok());
            assert!(bind_lock(&one_acquire(argument, "fail"), semaphore).is_ok());
        }
        for argument in ["nil", "2", "{:permits 2}"] {
            assert!(bind_lock(&one_acquire(argument, "ok"), semaphore).is_ok());
        }
    }
}
