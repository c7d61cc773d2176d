//! The supplied models. Each translates its calls for the matching specification of
//! `zabsim-histories`, whose knowledge of the object prunes the search.

use super::definition::{Model, decide_by_applying};
use super::search::{Decision, Recorded, decide};
use std::collections::VecDeque;
use std::fmt::Debug;
use zabsim_linearizability::Call;
use zabsim_linearizability::models::{
    self, CounterAction, MutexAction, QueueAction, RegisterAction,
};

/// The result of an operation on a supplied model.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Response<T> {
    /// The operation took effect.
    Done,
    /// The operation returned this value.
    Value(T),
    /// The operation had no effect, because its condition did not hold.
    Refused,
}

use Response::{Done, Refused, Value};

/// The calls of a supplied model.
type Calls<Op, T> = [Recorded<Op, Response<T>>];

/// Translates `calls` with `action`. Returns `None` if the specification cannot express one of
/// them.
fn translate<'a, Op, T, A>(
    calls: &'a Calls<Op, T>,
    mut action: impl FnMut(&'a Op, Option<&'a Response<T>>) -> Option<A>,
) -> Option<Vec<Call<A>>> {
    calls
        .iter()
        .map(|call| Some(call.with_action(action(&call.op, call.output())?)))
        .collect()
}

/// Returns the index of `value` in `values`, and appends it if it is new.
fn number<'a, T: PartialEq>(values: &mut Vec<&'a T>, value: &'a T) -> u32 {
    let index = values
        .iter()
        .rposition(|known| *known == value)
        .unwrap_or(values.len());
    values.extend((index == values.len()).then_some(value));
    index as u32
}

/// A register with this value.
#[derive(Clone, PartialEq, Debug)]
pub struct Register<T>(pub T);

/// An operation on a [`Register`].
#[derive(Clone, PartialEq, Debug)]
pub enum RegisterOp<T> {
    /// Returns `Value`.
    Read,
    /// Returns `Done`.
    Write(T),
    /// Replaces the first value with the second. Returns `Done` or `Refused`.
    CompareAndSet(T, T),
}

impl<T: Clone + PartialEq + Debug + 'static> Model for Register<T> {
    type Op = RegisterOp<T>;
    type Output = Response<T>;

    fn apply(&mut self, op: &RegisterOp<T>) -> Response<T> {
        match op {
            RegisterOp::Read => Value(self.0.clone()),
            RegisterOp::CompareAndSet(expected, _) if *expected != self.0 => Refused,
            RegisterOp::Write(value) | RegisterOp::CompareAndSet(_, value) => {
                self.0 = value.clone();
                Done
            }
        }
    }

    fn is_read(op: &RegisterOp<T>) -> bool {
        *op == RegisterOp::Read
    }

    fn decide(&self, calls: &Calls<RegisterOp<T>, T>) -> Decision {
        let mut values = vec![&self.0];
        let actions = translate(calls, |op, output| {
            let mut number = |value| number(&mut values, value);
            Some(match (op, output) {
                (RegisterOp::Read, Some(Value(value))) => RegisterAction::Read(number(value)),
                (RegisterOp::Read, None) => RegisterAction::Read(0),
                (RegisterOp::Write(value), Some(Done) | None) => {
                    RegisterAction::Write(number(value))
                }
                (RegisterOp::CompareAndSet(from, to), Some(Done) | None) => {
                    RegisterAction::Swap(number(from), number(to))
                }
                (RegisterOp::CompareAndSet(from, _), Some(Refused)) => {
                    RegisterAction::Refuse(number(from))
                }
                _ => return None,
            })
        });
        match actions {
            Some(actions) => decide(
                models::Register {
                    values: values.len() as u32,
                },
                actions,
            ),
            None => decide_by_applying(self, calls),
        }
    }
}

/// A counter. The default is 0.
#[derive(Clone, PartialEq, Default, Debug)]
pub struct Counter(i64);

/// An operation on a [`Counter`].
#[derive(Clone, Copy, PartialEq, Debug)]
pub enum CounterOp {
    /// Returns `Value`.
    Read,
    /// Returns `Done`.
    Add(i64),
    /// Returns the sum as `Value`.
    AddAndGet(i64),
}

impl Model for Counter {
    type Op = CounterOp;
    type Output = Response<i64>;

    fn apply(&mut self, op: &CounterOp) -> Response<i64> {
        if let CounterOp::Add(amount) | CounterOp::AddAndGet(amount) = op {
            self.0 = self.0.wrapping_add(*amount);
        }
        match op {
            CounterOp::Add(_) => Done,
            CounterOp::Read | CounterOp::AddAndGet(_) => Value(self.0),
        }
    }

    fn is_read(op: &CounterOp) -> bool {
        *op == CounterOp::Read
    }

    fn decide(&self, calls: &Calls<CounterOp, i64>) -> Decision {
        let actions = translate(calls, |op, output| {
            Some(match (*op, output) {
                (CounterOp::Read, Some(Value(value))) => CounterAction::Read(*value),
                (CounterOp::Read, None) => CounterAction::Read(0),
                (CounterOp::Add(amount), Some(Done))
                | (CounterOp::Add(amount) | CounterOp::AddAndGet(amount), None) => {
                    CounterAction::Add(amount)
                }
                (CounterOp::AddAndGet(amount), Some(Value(sum))) => {
                    CounterAction::AddAndGet(amount, *sum)
                }
                _ => return None,
            })
        });
        match actions.filter(|_| self.0 == 0) {
            Some(actions) => decide(models::Counter, actions),
            None => decide_by_applying(self, calls),
        }
    }
}

/// A first-in, first-out queue. The default is empty.
#[derive(Clone, PartialEq, Debug)]
pub struct Queue<T>(VecDeque<T>);

impl<T> Default for Queue<T> {
    fn default() -> Self {
        Queue(VecDeque::new())
    }
}

/// An operation on a [`Queue`].
#[derive(Clone, PartialEq, Debug)]
pub enum QueueOp<T> {
    /// Returns `Done`.
    Enqueue(T),
    /// Returns the oldest element as `Value`, or `Refused` if the queue is empty.
    Dequeue,
}

impl<T: Clone + PartialEq + Debug + 'static> Model for Queue<T> {
    type Op = QueueOp<T>;
    type Output = Response<T>;

    fn apply(&mut self, op: &QueueOp<T>) -> Response<T> {
        match op {
            QueueOp::Enqueue(element) => {
                self.0.push_back(element.clone());
                Done
            }
            QueueOp::Dequeue => self.0.pop_front().map_or(Refused, Value),
        }
    }

    fn decide(&self, calls: &Calls<QueueOp<T>, T>) -> Decision {
        let mut elements = Vec::new();
        let actions = translate(calls, |op, output| {
            Some(match (op, output) {
                (QueueOp::Enqueue(element), Some(Done) | None) => {
                    QueueAction::Enqueue(number(&mut elements, element))
                }
                (QueueOp::Dequeue, Some(Value(element))) => {
                    QueueAction::Dequeue(number(&mut elements, element))
                }
                (QueueOp::Dequeue, Some(Refused)) => QueueAction::Empty,
                (QueueOp::Dequeue, None) => QueueAction::Dequeue(models::ANY),
                _ => return None,
            })
        });
        match actions.filter(|_| self.0.is_empty()) {
            Some(actions) => decide(models::Queue::new(calls.len()), actions),
            None => decide_by_applying(self, calls),
        }
    }
}

/// A lock that only its holder can release. The default is free.
///
/// A lock that ends with a session does not fit this model. Use a
/// [claim](crate::client::Client::claim) for that.
#[derive(Clone, PartialEq, Default, Debug)]
pub struct Lock(Option<u32>);

/// An operation on a [`Lock`] by the owner with this number. Each returns `Done` or `Refused`.
#[derive(Clone, Copy, PartialEq, Debug)]
pub enum LockOp {
    /// Succeeds if the lock is free.
    Acquire(u32),
    /// Succeeds if the owner holds the lock.
    Release(u32),
}

impl Model for Lock {
    type Op = LockOp;
    type Output = Response<()>;

    fn apply(&mut self, op: &LockOp) -> Response<()> {
        self.0 = match *op {
            LockOp::Acquire(owner) if self.0.is_none() => Some(owner),
            LockOp::Release(owner) if self.0 == Some(owner) => None,
            _ => return Refused,
        };
        Done
    }

    fn decide(&self, calls: &Calls<LockOp, ()>) -> Decision {
        let mut owners = Vec::new();
        let actions = translate(calls, |op, output| {
            Some(match (op, output) {
                (LockOp::Acquire(owner), Some(Done) | None) => {
                    MutexAction::Acquire(1 + number(&mut owners, owner))
                }
                (LockOp::Release(owner), Some(Done) | None) => {
                    MutexAction::Release(1 + number(&mut owners, owner))
                }
                (LockOp::Acquire(_), Some(Refused)) => MutexAction::Refused,
                _ => return None,
            })
        });
        match actions.filter(|_| self.0.is_none()) {
            Some(actions) => decide(
                models::Mutex {
                    clients: owners.len() as u32,
                },
                actions,
            ),
            None => decide_by_applying(self, calls),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use zabsim_random::Stream;

    /// Generates overlapping calls. Some stay open, and some have the result of another call.
    fn calls<M: Model<Op: Clone>>(
        initial: &M,
        ops: &[M::Op],
        seed: u64,
    ) -> Vec<Recorded<M::Op, M::Output>> {
        let (mut stream, mut state) = (Stream::new(seed, "calls", 0), initial.clone());
        let call = |index: u32| {
            let op = stream.pick(ops).clone();
            let output = match stream.below(12) {
                0 => initial.clone().apply(&op),
                1 => state.apply(stream.pick(ops)),
                _ => state.apply(&op),
            };
            let end = 100 * (index + stream.below(3) as u32) + index + 1;
            Recorded {
                op,
                invoked: 100 * index,
                completed: (stream.below(6) > 0).then_some((end, output)),
            }
        };
        (0..10).map(call).collect()
    }

    fn assert_both_searches_agree<M: Model<Op: Clone>>(initial: M, ops: &[M::Op]) {
        let is_legal = |decision| match decision {
            Decision::Legal => true,
            Decision::Illegal(_) => false,
            Decision::Unknown => panic!("a short history is undecided"),
        };
        let legal = (0..300).filter(|seed| {
            let calls = calls(&initial, ops, *seed);
            let expected = is_legal(decide_by_applying(&initial, &calls));
            assert_eq!(
                is_legal(initial.decide(&calls)),
                expected,
                "{initial:?}, seed {seed}"
            );
            expected
        });
        assert!(
            (20..280).contains(&legal.count()),
            "{initial:?} needs both verdicts"
        );
    }

    #[test]
    fn the_supplied_searches_agree_with_the_general_one() {
        use RegisterOp::{CompareAndSet, Read, Write};
        assert_both_searches_agree(
            Register(7),
            &[
                Read,
                Write(1),
                Write(7),
                CompareAndSet(1, 2),
                CompareAndSet(7, 1),
            ],
        );
        assert_both_searches_agree(
            Counter::default(),
            &[CounterOp::Read, CounterOp::Add(2), CounterOp::AddAndGet(-1)],
        );
        assert_both_searches_agree(
            Queue::default(),
            &[
                QueueOp::Enqueue('a'),
                QueueOp::Enqueue('b'),
                QueueOp::Dequeue,
            ],
        );
        assert_both_searches_agree(
            Lock::default(),
            &[
                LockOp::Acquire(0),
                LockOp::Acquire(9),
                LockOp::Release(0),
                LockOp::Release(9),
            ],
        );
    }
}
