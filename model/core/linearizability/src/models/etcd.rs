//! Sequential specification of etcd 3, following "KV API guarantees" in its documentation.
//!
//! The state is the store's revision, initially 1, and each key's value, modification revision,
//! version and lease. A request that modifies anything increments the revision once. Every response
//! includes the revision, which fixes the order of all updates except those with unknown outcome.

use crate::Spec;
use crate::states::States;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

/// An etcd store.
#[derive(Clone, Debug)]
pub struct Etcd {
    states: States<Store>,
}

/// The state of one key.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Held {
    /// The value, as it appears in the history.
    pub value: Rc<str>,
    /// The revision of the last modification.
    pub modified: i64,
    /// The number of modifications since the key was created.
    pub version: i64,
    /// The ID of the key's lease, or 0 if it has none.
    lease: i64,
}

/// One state of the whole store.
#[derive(Clone, PartialEq, Eq, Hash, Default, Debug)]
struct Store {
    revision: i64,
    keys: BTreeMap<Rc<str>, Held>,
    /// The IDs of the leases that are granted and not revoked.
    leases: BTreeSet<i64>,
}

/// A request and its response.
#[derive(Clone, PartialEq, Debug)]
pub struct EtcdAction {
    /// The request.
    pub request: Rc<Request>,
    /// The response. `None` if the outcome is unknown.
    pub answer: Option<Rc<Answer>>,
}

/// An etcd request.
#[derive(Clone, PartialEq, Debug)]
pub enum Request {
    /// Reads a range of keys.
    Read(Range),
    /// A conditional transaction.
    Transaction {
        /// The conditions, all of which must hold.
        conditions: Vec<Condition>,
        /// The steps to run if all conditions hold.
        then: Vec<Step>,
        /// The steps to run otherwise.
        otherwise: Vec<Step>,
    },
    /// Grants the lease with this ID.
    Grant(i64),
    /// Revokes the lease with this ID and deletes its keys.
    Revoke(i64),
    /// A request that neither reads nor modifies keys.
    Other,
}

/// A range of keys.
#[derive(Clone, PartialEq, Debug)]
pub struct Range {
    /// The first key, inclusive.
    pub start: Rc<str>,
    /// The end of the range, exclusive. `None` for a single key.
    pub end: Option<Rc<str>>,
    /// The maximum number of keys to return, or 0 for no limit.
    pub limit: usize,
    /// Whether the request reads a past revision, which this model does not track.
    pub is_old: bool,
}

/// A condition of a transaction.
#[derive(Clone, PartialEq, Debug)]
pub struct Condition {
    /// The key to compare.
    pub key: Rc<str>,
    /// The required modification revision, if any. 0 means that the key is absent.
    pub modified: Option<i64>,
    /// The required version, if any. 0 means that the key is absent.
    pub version: Option<i64>,
}

/// One step of a transaction.
#[derive(Clone, PartialEq, Debug)]
pub enum Step {
    /// Reads a range of keys.
    Read(Range),
    /// Sets a key to a value, with a lease ID or 0 for none.
    Put(Rc<str>, Rc<str>, i64),
    /// Deletes a key.
    Delete(Rc<str>),
}

/// An etcd response.
#[derive(Clone, PartialEq, Debug)]
pub struct Answer {
    /// The store's revision after the request.
    pub revision: i64,
    /// Whether a condition failed. `None` if the response does not say.
    pub failed: Option<bool>,
    /// The result of each step. `None` if the response omits them.
    pub results: Option<Vec<StepResult>>,
}

/// The result of one step.
#[derive(Clone, PartialEq, Default, Debug)]
pub struct StepResult {
    /// The keys that were read, each with its value and modification revision.
    pub keys: Vec<(Rc<str>, Rc<str>, i64)>,
    /// The number of keys in the range, ignoring the limit.
    pub count: i64,
    /// The number of deleted keys.
    pub deleted: i64,
}

impl Default for Etcd {
    fn default() -> Etcd {
        Etcd {
            states: States::new(),
        }
    }
}

impl Store {
    /// The keys in `range`, up to its limit, and their total number.
    fn read(&self, range: &Range) -> StepResult {
        let is_in = |key: &str| match &range.end {
            None => key == &*range.start,
            // An end of `\0` means that the range is unbounded.
            Some(end) => key >= &*range.start && (&**end == "\0" || key < &**end),
        };
        let from = self.keys.range(range.start.clone()..);
        let found: Vec<_> = from
            .take_while(|(key, _)| is_in(key))
            .map(|(key, held)| (key.clone(), held.value.clone(), held.modified))
            .collect();
        let count = found.len() as i64;
        let limit = if range.limit == 0 {
            usize::MAX
        } else {
            range.limit
        };
        StepResult {
            keys: found.into_iter().take(limit).collect(),
            count,
            deleted: 0,
        }
    }

    /// Whether `condition` is true in this state.
    fn holds(&self, condition: &Condition) -> bool {
        let held = self.keys.get(&condition.key);
        let modified = held.map_or(0, |held| held.modified);
        let version = held.map_or(0, |held| held.version);
        condition
            .modified
            .is_none_or(|expected| expected == modified)
            && condition.version.is_none_or(|expected| expected == version)
    }

    /// Applies a request. Returns whether a condition failed (`None` unless the request is a
    /// transaction), and the result of each step.
    fn apply(&mut self, request: &Request) -> (Option<bool>, Vec<StepResult>) {
        let mut changed = false;
        let next = self.revision + 1;
        let mut results = Vec::new();
        let mut failed = None;
        match request {
            Request::Read(range) => results.push(self.read(range)),
            Request::Transaction {
                conditions,
                then,
                otherwise,
            } => {
                let holds = conditions.iter().all(|condition| self.holds(condition));
                failed = Some(!holds);
                for step in if holds { then } else { otherwise } {
                    let result = match step {
                        Step::Read(range) => self.read(range),
                        Step::Put(key, value, lease) => {
                            if *lease == 0 || self.leases.contains(lease) {
                                let version = self.keys.get(key).map_or(0, |held| held.version);
                                let held = Held {
                                    value: value.clone(),
                                    modified: next,
                                    version: version + 1,
                                    lease: *lease,
                                };
                                self.keys.insert(key.clone(), held);
                                changed = true;
                            }
                            StepResult::default()
                        }
                        Step::Delete(key) => {
                            let existed = self.keys.remove(key).is_some();
                            changed |= existed;
                            StepResult {
                                deleted: i64::from(existed),
                                ..StepResult::default()
                            }
                        }
                    };
                    results.push(result);
                }
            }
            Request::Grant(lease) => {
                self.leases.insert(*lease);
            }
            Request::Revoke(lease) => {
                let before = self.keys.len();
                self.keys
                    .retain(|_, held| held.lease == 0 || held.lease != *lease);
                changed = self.keys.len() < before;
                self.leases.remove(lease);
            }
            Request::Other => {}
        }
        self.revision += i64::from(changed);
        (failed, results)
    }

    /// The approximate heap size of the store in bytes, from rough estimates for each key, each
    /// lease and the store itself.
    fn bytes(&self) -> usize {
        self.keys.len() * 96 + self.leases.len() * 16 + 64
    }
}

impl Answer {
    /// Whether this response agrees with the model's result. Fields that the response omits are not
    /// compared.
    fn matches_model(&self, revision: i64, failed: Option<bool>, results: &[StepResult]) -> bool {
        self.revision == revision
            && (self.failed.is_none() || self.failed == failed)
            && (self.results.as_ref()).is_none_or(|reported| reported == results)
    }
}

impl Spec for Etcd {
    type State = u32;
    type Action = EtcdAction;

    fn initial(&mut self) -> u32 {
        let store = Store {
            revision: 1,
            ..Store::default()
        };
        self.states.intern(store, 0)
    }

    fn step(&mut self, state: u32, action: &EtcdAction, known: bool) -> Option<u32> {
        let before = self.states.get(state);
        // A request raises the revision by at most one. Checking that first rejects most candidates
        // without cloning the store.
        if let Some(answer) = &action.answer
            && known
            && !(before.revision..=before.revision + 1).contains(&answer.revision)
        {
            return None;
        }
        let mut store = Store::clone(before);
        let (failed, results) = store.apply(&action.request);
        if let Some(answer) = &action.answer
            && known
            && !answer.matches_model(store.revision, failed, &results)
        {
            return None;
        }
        let bytes = store.bytes();
        let after = self.states.intern(store, bytes);
        (known || after != state).then_some(after)
    }

    fn is_pure(&self, action: &EtcdAction, known: bool) -> bool {
        let reads = |steps: &[Step]| steps.iter().all(|step| matches!(step, Step::Read(_)));
        let failed = action.answer.as_ref().and_then(|answer| answer.failed);
        match &*action.request {
            Request::Read(_) | Request::Other => true,
            Request::Transaction {
                then, otherwise, ..
            } => match failed.filter(|_| known) {
                Some(true) => reads(otherwise),
                Some(false) => reads(then),
                None => reads(then) && reads(otherwise),
            },
            Request::Grant(_) | Request::Revoke(_) => false,
        }
    }

    fn bytes(&self) -> usize {
        self.states.bytes()
    }
}
