//! The model that `--model` and `--permits` select for a history of objects other than znodes.

use serde_json::Value;
use zabsim_model::intake::InputError;
use zabsim_model::intake::bind::{Bound, Object, bind};
use zabsim_model::intake::calls::Calls;
use zabsim_model::intake::decision::{self, Decision};
use zabsim_model::intake::locks::{BoundLock, CountingLock, bind_lock};
use zabsim_model::intake::verdict::{self, Verdict};
use zabsim_model::linear::Effort;
use zabsim_types::{Error, error};

/// The sequential specification that a history is checked against.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Model {
    /// A register, queue, set, mutex or similar object.
    Object(Object),
    /// A lock that counts its acquisitions: a reentrant lock or a semaphore.
    Lock(CountingLock),
}

/// A history that has been translated into the actions of a [`Model`].
pub(super) enum Translated {
    Object(Bound),
    Lock(BoundLock),
}

impl Model {
    /// Returns every model. Each semaphore has `permits` permits.
    fn all(permits: u32) -> impl Iterator<Item = Model> {
        let objects = Object::ALL.into_iter().map(Model::Object);
        objects.chain(CountingLock::all(permits).map(Model::Lock))
    }

    /// The selected model. `None` if `name` is absent or selects znodes.
    pub fn from_arguments(
        name: Option<&str>,
        permits: Option<u32>,
    ) -> Result<Option<Model>, Error> {
        let model = Model::all(permits.unwrap_or(1)).find(|model| Some(model.name()) == name);
        match (model.and_then(Model::permits), permits) {
            (Some(_), None) => Err(error!("the number of permits is missing")
                .hint("pass it with --permits, as in --model semaphore --permits 2")),
            (None, Some(_)) => Err(error!("--permits applies only to semaphores")
                .hint("add --model semaphore or --model ownerless-semaphore")),
            _ => Ok(model),
        }
    }

    pub fn name(self) -> &'static str {
        match self {
            Model::Object(object) => object.name(),
            Model::Lock(lock) => lock.name(),
        }
    }

    /// The name for use in a sentence, after "a".
    pub fn title(self) -> String {
        match self {
            Model::Object(object) => object.title().to_owned(),
            Model::Lock(lock) => lock.title(),
        }
    }

    /// The number of permits. `None` if this is not a semaphore.
    pub fn permits(self) -> Option<u32> {
        match self {
            Model::Object(_) => None,
            Model::Lock(lock) => lock.permits(),
        }
    }

    /// The object whose operations and keys this model uses.
    pub fn object(self) -> Object {
        match self {
            Model::Object(object) => object,
            Model::Lock(_) => Object::Mutex,
        }
    }

    /// Converts `calls` to this model's actions. `initial` is the value of `--initial`.
    pub fn translate(
        self,
        calls: &Calls,
        initial: Option<&Value>,
    ) -> Result<Translated, InputError> {
        match self {
            Model::Lock(lock) if initial.is_none() => bind_lock(calls, lock).map(Translated::Lock),
            // If a lock has an initial value, `bind` reports that `--initial` does not apply.
            _ => bind(calls, self.object(), initial).map(Translated::Object),
        }
    }

    /// Whether the search finds a linearization within `effort`.
    pub fn accepts(self, calls: &Calls, initial: Option<&Value>, effort: Effort) -> bool {
        let decision = self.translate(calls, initial).map(|history| match history {
            Translated::Object(bound) => decision::decide(calls, bound, effort),
            Translated::Lock(bound) => decision::decide_lock(bound, effort),
        });
        matches!(decision, Ok(Decision::Legal { .. }))
    }
}

impl Translated {
    /// Searches for a linearization within `effort`, and explains the violation if none exists.
    pub fn decide(self, calls: &Calls, effort: Effort) -> Verdict {
        match self {
            Translated::Object(bound) => verdict::decide(calls, bound, effort),
            Translated::Lock(bound) => verdict::decide_lock(calls, bound, effort),
        }
    }
}

/// One line for each model with its operations, each starting with `prefix`.
pub(super) fn table(prefix: &str) -> String {
    let line = |model: Model| {
        let operations = model.object().operations().join(", ");
        format!("{prefix}{:<19}  {operations}", model.name())
    };
    Model::all(1).map(line).collect::<Vec<_>>().join("\n")
}
