//! Finds short proofs of non-linearizability without a search.
//!
//! The proof is a *certificate*: a few operations that conflict regardless of all others. A history
//! without a certificate may still be non-linearizable.
//!
//! The checks apply to objects whose state is a single value, such as a register ([`Spec::sight`]).
//! The writers and readers of one value form a *cluster*. If a cluster has a single writer, its
//! calls are contiguous in every linearization. Each of these checks takes O(n log n) at most:
//!
//! - A value is observed but never written.
//! - A value is observed before any write of it is invoked.
//! - A read is stale. A write of another value ran entirely after all writes of the returned value,
//!   and entirely before the read.
//! - Two clusters interleave, so neither can precede the other (the zones of Gibbons and Korach,
//!   "Testing Shared Memories", SIAM J. Comput. 1997, section 4). A compare-and-set belongs to two
//!   clusters.
//!
//! An operation with unknown outcome counts as a possible writer, never as a reader or a certain
//! write.

use super::history::{History, NEVER, Position};
use super::spec::{NONE, Spec, Value};
use zabsim_collections::CompactSort;

/// A few calls, identified by index, that conflict regardless of all others.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Certificate {
    /// A read returned a value that is neither written nor initial.
    NeverMade {
        /// The read.
        observer: u32,
    },
    /// A read completed before the first write of its value was invoked.
    FromTheFuture {
        /// The read.
        observer: u32,
        /// The first write of the value.
        maker: u32,
    },
    /// The value had been permanently overwritten before the read was invoked.
    Stale {
        /// The last write of the value to complete. `None` for the initial value.
        maker: Option<u32>,
        /// A write of another value, which ran entirely between `maker` and `observer`.
        change: u32,
        /// The stale read.
        observer: u32,
    },
    /// A read returned the initial value after another value had been read or written, and no call
    /// writes the initial value again.
    Overtaken {
        /// The earlier call that read or wrote another value.
        other: u32,
        /// The read of the initial value.
        observer: u32,
    },
    /// Two values are each written once, and each must precede the other.
    Interleaved {
        /// A call on the first value that completed before `after_one` was invoked.
        before_one: u32,
        /// A call on the second value.
        after_one: u32,
        /// A call on the second value that completed before `after_two` was invoked.
        before_two: u32,
        /// A call on the first value.
        after_two: u32,
    },
}

impl Certificate {
    /// Replaces each call index with the result of calling `new_index` on that index.
    pub fn map(self, new_index: impl Fn(u32) -> u32) -> Certificate {
        match self {
            Certificate::NeverMade { observer } => Certificate::NeverMade {
                observer: new_index(observer),
            },
            Certificate::FromTheFuture { observer, maker } => Certificate::FromTheFuture {
                observer: new_index(observer),
                maker: new_index(maker),
            },
            Certificate::Stale {
                maker,
                change,
                observer,
            } => Certificate::Stale {
                maker: maker.map(&new_index),
                change: new_index(change),
                observer: new_index(observer),
            },
            Certificate::Overtaken { other, observer } => Certificate::Overtaken {
                other: new_index(other),
                observer: new_index(observer),
            },
            Certificate::Interleaved {
                before_one,
                after_one,
                before_two,
                after_two,
            } => Certificate::Interleaved {
                before_one: new_index(before_one),
                after_one: new_index(after_one),
                before_two: new_index(before_two),
                after_two: new_index(after_two),
            },
        }
    }

    /// The calls with known outcome that the proof depends on, without duplicates. For a stale
    /// read, they include all writes of the stale value, because any of those writes could have
    /// restored it.
    pub fn support<S: Spec>(&self, spec: &S, history: &History<S::Action>) -> Vec<u32> {
        let calls = history.calls();
        let mut support = self.calls();
        if let Certificate::Stale { observer, .. } = *self {
            let value = spec.needs(&calls[observer as usize].action);
            let makes = |at: &u32| spec.makes(&calls[*at as usize].action) == value;
            support.extend((0..calls.len() as u32).filter(makes));
        }
        support.retain(|at| calls[*at as usize].known);
        support.sort_unstable();
        support.dedup();
        support
    }

    /// The calls that the certificate names.
    fn calls(&self) -> Vec<u32> {
        match *self {
            Certificate::NeverMade { observer } => vec![observer],
            Certificate::FromTheFuture { observer, maker } => vec![observer, maker],
            Certificate::Stale {
                maker,
                change,
                observer,
            } => maker.into_iter().chain([change, observer]).collect(),
            Certificate::Overtaken { other, observer } => vec![other, observer],
            Certificate::Interleaved {
                before_one,
                after_one,
                before_two,
                after_two,
            } => vec![before_one, after_one, before_two, after_two],
        }
    }
}

/// Stands for a missing call where a call index is expected.
const NO_CALL: u32 = u32::MAX;

/// The writers and readers of one value. Calls are identified by index, or are `NO_CALL` if absent.
#[derive(Clone)]
struct Cluster {
    /// The number of writers. The initial value counts as one write.
    writers: u32,
    /// The first writer to be invoked.
    first_writer: u32,
    /// The last writer to complete.
    last_writer: u32,
    /// The completion position of `last_writer`, or [`NEVER`] if a writer never completes.
    written_until: Position,
    /// The last reader to be invoked.
    last_observer: u32,
    /// The first reader to complete.
    first_observer: u32,
    /// The first writer or reader to complete. `first_completed_at` is the position of that
    /// completion.
    first_completed: u32,
    first_completed_at: Position,
    /// The last writer or reader to be invoked. `last_invoked_at` is the position of that
    /// invocation.
    last_invoked: u32,
    last_invoked_at: Position,
}

/// Looks for a certificate. `None` does not imply that the history is linearizable.
pub fn refute<S: Spec>(spec: &mut S, history: &History<S::Action>) -> Option<Certificate> {
    if spec.values() == 0 || history.is_empty() {
        return None;
    }
    let initial_state = spec.initial();
    let initial_value = spec.sight(initial_state);
    let clusters = clusters(spec, history, initial_value);
    find_stale_or_future_read(spec, history, &clusters, initial_value)
        .or_else(|| find_stale_initial_read(spec, history, &clusters, initial_value))
        .or_else(|| find_interleaved_clusters(&clusters, initial_value))
}

/// Builds the cluster of each value.
fn clusters<S: Spec>(spec: &S, history: &History<S::Action>, initial_value: Value) -> Vec<Cluster> {
    let empty_cluster = Cluster {
        writers: 0,
        first_writer: NO_CALL,
        last_writer: NO_CALL,
        written_until: 0,
        last_observer: NO_CALL,
        first_observer: NO_CALL,
        first_completed: NO_CALL,
        first_completed_at: NEVER,
        last_invoked: NO_CALL,
        last_invoked_at: 0,
    };
    let calls = history.calls();
    let mut clusters = vec![empty_cluster; spec.values()];
    if initial_value != NONE {
        clusters[initial_value as usize].writers = 1;
    }
    for (at, call) in calls.iter().enumerate() {
        let at = at as u32;
        let (needs, makes) = (spec.needs(&call.action), spec.makes(&call.action));
        if makes != NONE {
            let cluster = &mut clusters[makes as usize];
            cluster.writers += 1;
            if cluster.first_writer == NO_CALL {
                cluster.first_writer = at;
            }
            if call.ret > cluster.written_until {
                (cluster.written_until, cluster.last_writer) = (call.ret, at);
            }
            cluster.add_call(at, call.call, call.ret, call.known);
        }
        if needs != NONE && call.known {
            let cluster = &mut clusters[needs as usize];
            cluster.last_observer = at;
            if cluster.first_observer == NO_CALL
                || call.ret < calls[cluster.first_observer as usize].ret
            {
                cluster.first_observer = at;
            }
            cluster.add_call(at, call.call, call.ret, true);
        }
    }
    clusters
}

impl Cluster {
    /// Adds the call with index `at`, invoked at `call` and completed at `ret`, to the cluster.
    fn add_call(&mut self, at: u32, call: Position, ret: Position, known: bool) {
        if known && ret < self.first_completed_at {
            (self.first_completed_at, self.first_completed) = (ret, at);
        }
        // Calls are added in invocation order, so this one is the last so far.
        (self.last_invoked_at, self.last_invoked) = (call, at);
    }

    /// Whether the cluster's calls are contiguous in every linearization. That is the case if the
    /// cluster has one writer and at least one call with known outcome.
    fn is_contiguous(&self) -> bool {
        self.writers == 1 && self.first_completed != NO_CALL
    }
}

/// Finds a read of a value that is never written, not yet written, or permanently overwritten.
fn find_stale_or_future_read<S: Spec>(
    spec: &S,
    history: &History<S::Action>,
    clusters: &[Cluster],
    initial_value: Value,
) -> Option<Certificate> {
    let calls = history.calls();
    let first_return = first_return_after(spec, history);
    for (value, cluster) in clusters.iter().enumerate() {
        if cluster.last_observer == NO_CALL {
            continue;
        }
        let observer = &calls[cluster.last_observer as usize];
        if cluster.writers == 0 {
            return Some(Certificate::NeverMade {
                observer: cluster.first_observer,
            });
        }
        let is_initial_value = value as Value == initial_value;
        if !is_initial_value
            && calls[cluster.first_observer as usize].ret
                < calls[cluster.first_writer as usize].call
        {
            return Some(Certificate::FromTheFuture {
                observer: cluster.first_observer,
                maker: cluster.first_writer,
            });
        }
        if cluster.written_until == NEVER {
            continue;
        }
        let change = first_return[cluster.written_until as usize];
        if change != NO_CALL && calls[change as usize].ret < observer.call {
            return Some(Certificate::Stale {
                maker: (cluster.last_writer != NO_CALL).then_some(cluster.last_writer),
                change,
                observer: cluster.last_observer,
            });
        }
    }
    None
}

/// For each position, the index of the successful write that completes first, among the writes
/// invoked at or after that position. The entry is `NO_CALL` if there is no such write.
fn first_return_after<S: Spec>(spec: &S, history: &History<S::Action>) -> Vec<u32> {
    let calls = history.calls();
    let mut first = vec![NO_CALL; history.span() as usize];
    let (mut best, mut best_ret) = (NO_CALL, NEVER);
    for (position, event) in history.events().iter().enumerate().rev() {
        let at = event >> 1;
        let call = &calls[at as usize];
        if event & 1 == 0 && call.known && call.ret < best_ret && spec.makes(&call.action) != NONE {
            (best, best_ret) = (at, call.ret);
        }
        first[position] = best;
    }
    first
}

/// Finds a read of the initial value after another value was read or written.
fn find_stale_initial_read<S: Spec>(
    spec: &S,
    history: &History<S::Action>,
    clusters: &[Cluster],
    initial_value: Value,
) -> Option<Certificate> {
    let cluster = clusters.get(initial_value as usize)?;
    if cluster.writers != 1 || cluster.last_observer == NO_CALL {
        return None;
    }
    let calls = history.calls();
    let observer = &calls[cluster.last_observer as usize];
    let uses_other_value = |action: &S::Action| {
        let needs = spec.needs(action);
        (needs != NONE && needs != initial_value) || spec.makes(action) != NONE
    };
    let other = (calls.iter().take_while(|call| call.call < observer.call)).position(|call| {
        call.known && call.ret < observer.call && uses_other_value(&call.action)
    })?;
    Some(Certificate::Overtaken {
        other: other as u32,
        observer: cluster.last_observer,
    })
}

/// Finds two contiguous clusters that must each precede the other.
fn find_interleaved_clusters(clusters: &[Cluster], initial_value: Value) -> Option<Certificate> {
    // A cluster's *zone* runs from its first completion to its last invocation. The object
    // certainly holds the cluster's value throughout the zone, so no other cluster fits inside.
    let is_written_once = |(value, cluster): &(usize, &Cluster)| {
        *value as Value != initial_value && cluster.is_contiguous()
    };
    let contiguous = || {
        clusters
            .iter()
            .enumerate()
            .filter(is_written_once)
            .map(|(_, cluster)| cluster)
    };
    let is_zone = |cluster: &&Cluster| cluster.first_completed_at < cluster.last_invoked_at;
    let mut zones: Vec<&Cluster> = contiguous().filter(is_zone).collect();
    if !zones.is_sorted_by_key(|zone| zone.first_completed_at) {
        zones.compact_sort_by_key(|zone| zone.first_completed_at);
    }
    for pair in zones.windows(2) {
        if pair[1].first_completed_at < pair[0].last_invoked_at {
            return Some(interleaving_certificate(pair[0], pair[1]));
        }
    }
    for cluster in contiguous().filter(|cluster| !is_zone(cluster)) {
        let before =
            zones.partition_point(|zone| zone.first_completed_at < cluster.last_invoked_at);
        if let Some(zone) = before.checked_sub(1).map(|last| zones[last])
            && cluster.first_completed_at < zone.last_invoked_at
        {
            return Some(interleaving_certificate(zone, cluster));
        }
    }
    None
}

/// The proof that the clusters `one` and `two` must each precede the other.
fn interleaving_certificate(one: &Cluster, two: &Cluster) -> Certificate {
    Certificate::Interleaved {
        before_one: one.first_completed,
        after_one: two.last_invoked,
        before_two: two.first_completed,
        after_two: one.last_invoked,
    }
}
