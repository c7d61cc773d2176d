//! Generates register and key-value histories for tests and benchmarks. They are linearizable by
//! construction, because each operation takes effect at one instant within its interval.

use super::history::{Call, NEVER, Position};
use super::models::RegisterAction;
use rand::rngs::ChaCha8Rng;
use rand::{Rng, SeedableRng};
use std::cmp::Reverse;
use std::collections::BinaryHeap;

/// The parameters of a generated history.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct Shape {
    /// The total number of operations.
    pub operations: usize,
    /// The number of clients. Each has one operation in flight at a time.
    pub clients: usize,
    /// The number of keys, or 1 for a single register.
    pub keys: u32,
    /// The share of operations with unknown outcome, in parts per million. Half of them take
    /// effect.
    pub unknown_ppm: u32,
    /// The number of distinct values to write. `None` makes every written value unique.
    pub domain: Option<u32>,
    /// The seed of the random number generator.
    pub seed: u64,
}

/// One operation of a generated history.
#[derive(Clone, PartialEq, Debug)]
pub struct Generated {
    /// The key that the operation accesses.
    pub key: u32,
    /// The operation and its interval.
    pub call: Call<RegisterAction>,
    /// The operation's sequence number in the linearization, as [`replay`](super::order::replay)
    /// expects it. Updates are numbered from 1 across all keys. An operation that changes nothing
    /// shares the number of the preceding update. `None` if the operation never took effect.
    pub turn: Option<u64>,
}

/// Generates a history in invocation order, and returns it with its number of distinct values.
pub fn generate(shape: &Shape) -> (Vec<Generated>, u32) {
    Generator::new(shape).run()
}

/// Makes a read near the middle return a value that was overwritten before the read was invoked.
/// Requires unique written values.
///
/// # Panics
/// If no read is preceded by two updates of its key.
pub fn make_stale(history: &mut [Generated]) {
    let middle = history.len() / 2;
    for at in (middle..history.len()).chain(0..middle) {
        if let Some(value) = stale_value(history, at) {
            history[at].call.action = RegisterAction::Read(value);
            return;
        }
    }
    panic!("no read follows two updates of its key");
}

/// A value that was overwritten before call `at` was invoked. Returns `None` if there is none, or
/// if the call is not a completed read.
fn stale_value(history: &[Generated], at: usize) -> Option<u32> {
    let read = &history[at];
    if !read.call.known || !matches!(read.call.action, RegisterAction::Read(_)) {
        return None;
    }
    let earlier_updates = history[..at].iter().rev().filter(|other| {
        other.key == read.key && other.call.known && written_value(&other.call.action).is_some()
    });
    // Find an update that precedes the read, and then an earlier update that it overwrote.
    let mut overwriter: Option<&Generated> = None;
    for update in earlier_updates {
        match overwriter {
            None if update.call.ret < read.call.call => overwriter = Some(update),
            Some(overwriter) if update.call.ret < overwriter.call.call => {
                return written_value(&update.call.action);
            }
            _ => {}
        }
    }
    None
}

/// The value that `action` writes, or `None` if it only reads.
fn written_value(action: &RegisterAction) -> Option<u32> {
    match *action {
        RegisterAction::Write(value) | RegisterAction::Swap(_, value) => Some(value),
        _ => None,
    }
}

/// An event in the generator's discrete-event simulation.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Event {
    /// The client invokes its next operation.
    Call { client: usize },
    /// The operation reaches its linearization point.
    Effect { call: usize },
    /// The client receives the result.
    Return { client: usize, call: usize },
    /// The client stops waiting, and the outcome stays unknown.
    Timeout { client: usize },
}

/// A pending event. Events are ordered by time, and then by the order in which they were scheduled.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct ScheduledEvent {
    time: u64,
    sequence: u64,
    event: Event,
}

/// Simulates concurrent clients on atomic registers, and records their history.
struct Generator<'a> {
    shape: &'a Shape,
    random: ChaCha8Rng,
    /// The pending events, earliest first.
    queue: BinaryHeap<Reverse<ScheduledEvent>>,
    /// The number of events scheduled so far, which supplies the sequence numbers.
    events_scheduled: u64,
    /// The position of the next invocation or completion.
    position: Position,
    history: Vec<Generated>,
    /// The current value of each key.
    values: Vec<u32>,
    /// The last value that each client read from each key. Its next compare-and-set expects that
    /// value.
    last_seen: Vec<u32>,
    /// The number of updates invoked so far, which supplies unique values to write.
    updates_invoked: u32,
    /// The number of updates that have taken effect.
    updates_applied: u64,
}

/// The approximate mean duration of an operation, in arbitrary time units.
const MEAN_DURATION: u64 = 1_000_000;
/// The minimum duration of an operation.
const DURATION_MIN: u64 = MEAN_DURATION / 20;
/// The maximum think time between a client's operations.
const THINK_TIME_MAX: u64 = MEAN_DURATION / 5;

impl<'a> Generator<'a> {
    fn new(shape: &'a Shape) -> Generator<'a> {
        let keys = shape.keys as usize;
        let mut generator = Generator {
            shape,
            random: ChaCha8Rng::seed_from_u64(shape.seed),
            queue: BinaryHeap::new(),
            events_scheduled: 0,
            position: 0,
            history: Vec::with_capacity(shape.operations),
            values: vec![0; keys],
            last_seen: vec![0; keys * shape.clients],
            updates_invoked: 0,
            updates_applied: 0,
        };
        for client in 0..shape.clients {
            let at = generator.random_below(MEAN_DURATION);
            generator.schedule(at, Event::Call { client });
        }
        generator
    }

    fn schedule(&mut self, time: u64, event: Event) {
        self.events_scheduled += 1;
        self.queue.push(Reverse(ScheduledEvent {
            time,
            sequence: self.events_scheduled,
            event,
        }));
    }

    /// Simulates all operations, and returns the history with its number of distinct values.
    fn run(mut self) -> (Vec<Generated>, u32) {
        while let Some(Reverse(next)) = self.queue.pop() {
            let now = next.time;
            match next.event {
                Event::Call { client } => self.invoke(now, client),
                Event::Effect { call } => self.apply_effect(call),
                Event::Return { client, call } => {
                    let position = self.next_position();
                    let operation = &mut self.history[call];
                    operation.call.ret = position;
                    if let RegisterAction::Read(value) = operation.call.action {
                        self.last_seen[client * self.values.len() + operation.key as usize] = value;
                    }
                    self.schedule_next_call(now, client);
                }
                Event::Timeout { client } => self.schedule_next_call(now, client),
            }
        }
        let values = self.shape.domain.unwrap_or(self.updates_invoked) + 1;
        (self.history, values)
    }

    fn schedule_next_call(&mut self, now: u64, client: usize) {
        let pause = self.random_below(THINK_TIME_MAX);
        self.schedule(now + pause, Event::Call { client });
    }

    fn next_position(&mut self) -> Position {
        self.position += 1;
        self.position - 1
    }

    /// A random number below `limit`, with negligible bias.
    fn random_below(&mut self, limit: u64) -> u64 {
        ((u128::from(self.random.next_u64()) * u128::from(limit)) >> 64) as u64
    }

    /// A random duration of at least `DURATION_MIN`, with a roughly exponential distribution.
    fn random_duration(&mut self) -> u64 {
        // An exponential distribution loses half of its remaining probability in each half-life. So
        // toss a coin for each whole half-life, and add a uniform fraction of one more. A half-life
        // is the mean times ln 2, which is about 7/10.
        let half_lives = u64::from(self.random.next_u32().leading_zeros());
        let fraction = self.random_below(MEAN_DURATION);
        DURATION_MIN + (half_lives * MEAN_DURATION + fraction) * 7 / 10
    }

    /// Invokes a random operation of `client` at time `now`, and schedules its effect and its
    /// completion or timeout. On average, five in ten operations are reads, one is a
    /// compare-and-set and four are writes.
    fn invoke(&mut self, now: u64, client: usize) {
        if self.history.len() == self.shape.operations {
            return;
        }
        let key = self.random_below(u64::from(self.shape.keys)) as u32;
        let kind = self.random_below(10);
        let action = if kind < 5 {
            RegisterAction::Read(0)
        } else {
            let value = match self.shape.domain {
                Some(domain) => 1 + self.random_below(u64::from(domain)) as u32,
                None => self.updates_invoked + 1,
            };
            self.updates_invoked += 1;
            match kind {
                5 => {
                    let seen = self.last_seen[client * self.values.len() + key as usize];
                    RegisterAction::Swap(seen, value)
                }
                _ => RegisterAction::Write(value),
            }
        };
        let known = self.random_below(1_000_000) >= u64::from(self.shape.unknown_ppm);
        let call = self.history.len();
        let position = self.next_position();
        self.history.push(Generated {
            key,
            call: Call {
                call: position,
                ret: NEVER,
                known,
                action,
            },
            turn: None,
        });
        let duration = self.random_duration();
        if known {
            let effect_delay = self.random_below(duration);
            self.schedule(now + effect_delay, Event::Effect { call });
            self.schedule(now + duration, Event::Return { client, call });
        } else {
            if self.random_below(2) == 0 {
                let effect_delay = self.random_below(2 * duration);
                self.schedule(now + effect_delay, Event::Effect { call });
            }
            self.schedule(now + duration, Event::Timeout { client });
        }
    }

    /// Executes the operation at index `call` on its register, and records its result.
    fn apply_effect(&mut self, call: usize) {
        let operation = &mut self.history[call];
        let value = &mut self.values[operation.key as usize];
        match operation.call.action {
            RegisterAction::Read(_) => operation.call.action = RegisterAction::Read(*value),
            RegisterAction::Write(new) => {
                *value = new;
                self.updates_applied += 1;
            }
            RegisterAction::Swap(old, new) if *value == old => {
                *value = new;
                self.updates_applied += 1;
            }
            // A mismatch is observable only if the outcome is known.
            RegisterAction::Swap(old, _) if operation.call.known => {
                operation.call.action = RegisterAction::Refuse(old);
            }
            RegisterAction::Swap(..) | RegisterAction::Refuse(_) => {}
        }
        operation.turn = Some(self.updates_applied);
    }
}
