//! Refutes transaction histories in polynomial time. Every refutation is a proof, but a history
//! that passes may still be illegal, so the search has the last word.
//!
//! First, each register is checked alone:
//!
//! - Each read needs a *source*, the last update before it. An update cannot be the source if it
//!   starts after the read, or if it was replaced before the read started.
//! - The reads of an append-only list are prefixes of one list, which consists of whole appends.
//!
//! Then the order of the transactions must have no cycle. That order consists of real-time order,
//! the order of the elements in lists, and three rules for a read R whose only source is W:
//!
//! - W precedes R.
//! - R precedes every other update of the register that follows W.
//! - Every other update of the register that precedes R also precedes W.
//!
//! A transaction with unknown outcome is a possible source. It takes part in the order only if a
//! read proves that it took effect.
//!
//! Sources: Kingsbury and Alvaro, "Elle", VLDB 2020; Biswas and Enea, "On the Complexity of
//! Checking Transactional Consistency", OOPSLA 2019.

use super::footprints::{self, Footprint, Update};
use super::precedence::{Interval, Precedence};
use super::{Access, Lists};
use crate::{Call, Position};
use std::cmp::Reverse;
use std::rc::Rc;
use zabsim_collections::{CompactSort, Lookup};

/// The number of steps that any history may spend on deriving edges.
const STEPS_MIN: usize = 4_000_000;
/// The additional steps per transaction. The limit keeps time and memory linear if thousands of
/// transactions are concurrent.
const STEPS_PER_TRANSACTION: usize = 200;

/// Checks `calls`, which must be in invocation order. `initial` returns a register's initial value.
///
/// # Errors
/// The history is not linearizable. The error is the index of a call at or after the anomaly.
pub(super) fn check(
    calls: &[Call<Rc<[Access]>>],
    lists: &mut Lists,
    initial: impl Fn(u32) -> u32,
) -> Result<(), u32> {
    let registers = footprints::by_register(calls, lists)?;
    let intervals = calls
        .iter()
        .map(|&Call { call, ret, .. }| Interval { call, ret });
    let mut facts = Facts {
        calls,
        lists,
        intervals: intervals.collect(),
        took_effect: calls.iter().map(|call| call.known).collect(),
        edges: Vec::new(),
        reads: Vec::new(),
        last_appenders: Vec::new(),
    };
    for (register, footprints) in (0..).zip(&registers) {
        facts.find_sources(register, footprints, initial(register))?;
        let is_write = |it: &Footprint| matches!(it.update, Some(Update::Write(_)));
        if !footprints.iter().any(is_write) {
            facts.order_appends(footprints, initial(register))?;
        }
    }
    facts.find_cycle(&registers)
}

/// The results that the per-register checks have proved.
struct Facts<'a> {
    calls: &'a [Call<Rc<[Access]>>],
    lists: &'a Lists,
    /// The interval of each transaction, narrowed by the reads that observed it.
    intervals: Vec<Interval>,
    /// Whether each transaction certainly took effect.
    took_effect: Vec<bool>,
    /// Pairs of transactions that took effect in this order.
    edges: Vec<(u32, u32)>,
    /// The reads that have only one possible source.
    reads: Vec<Read>,
    /// For some lists, the last transaction whose elements a read observed, with the transactions
    /// whose elements no read observed. Those come later if they took effect.
    last_appenders: Vec<(u32, Vec<u32>)>,
}

/// A read with its source.
struct Read {
    register: u32,
    by: u32,
    /// The transaction that made the last update before the read. `None` for the initial value.
    source: Option<u32>,
}

/// The last step of an update, which is visible until the next update.
#[derive(PartialEq, Eq, Hash)]
enum Trace {
    Value(u32),
    LastElement(u32),
}

/// The up to three entries with the highest positions, highest first. Each has a distinct label.
#[derive(Clone, Copy, Default)]
struct Latest([Option<(Position, Option<u32>)>; 3]);

impl Latest {
    /// Adds an entry, keeping only the highest position of each label.
    fn with(self, position: Position, label: Option<u32>) -> Latest {
        let [first, second, third] = self.0;
        let mut all = [first, second, third, None];
        let has_label = |it: &Option<(_, _)>| it.is_some_and(|(_, other)| other == label);
        let slot = &mut all[self.0.iter().position(has_label).unwrap_or(3)];
        *slot = (*slot).max(Some((position, label)));
        all.sort_unstable_by_key(|entry| Reverse(*entry));
        Latest([all[0], all[1], all[2]])
    }

    /// The entries with another label than `label`, highest first.
    fn except(self, label: u32) -> impl Iterator<Item = (Position, Option<u32>)> {
        let entries = self.0.into_iter().flatten();
        entries.filter(move |(_, other)| *other != Some(label))
    }
}

/// Entries in ascending order of a key, each with the [`Latest`] of all entries up to it.
#[derive(Default)]
struct Prefixes(Vec<(Position, Latest)>);

impl Prefixes {
    fn push(&mut self, key: Position, position: Position, label: Option<u32>) {
        let latest = self.0.last().map_or(Latest::default(), |(_, it)| *it);
        self.0.push((key, latest.with(position, label)));
    }

    /// The latest of the entries whose key is less than `key`.
    fn before(&self, key: Position) -> Latest {
        let earlier = &self.0[..self.0.partition_point(|(other, _)| *other < key)];
        earlier.last().map_or(Latest::default(), |(_, it)| *it)
    }
}

impl Facts<'_> {
    /// Records that `writer` took effect before position `ret`.
    fn observe(&mut self, writer: u32, ret: Position) {
        self.took_effect[writer as usize] = true;
        let interval = &mut self.intervals[writer as usize];
        interval.ret = interval.ret.min(ret);
    }

    /// Finds the possible sources of each read of one register. Fails if a read has none.
    fn find_sources(&mut self, register: u32, all: &[Footprint], initial: u32) -> Result<(), u32> {
        let calls = self.calls;
        let call = |footprint: &Footprint| &calls[footprint.by as usize];
        // The completions of the updates that leave each trace, by invocation.
        let mut updates: Lookup<Trace, Prefixes> = Lookup::new();
        for footprint in all {
            let trace = match &footprint.update {
                Some(Update::Write(value)) => Trace::Value(*value),
                Some(Update::Append(elements)) => Trace::LastElement(elements[elements.len() - 1]),
                None => continue,
            };
            let (Call { call, ret, .. }, by) = (call(footprint), Some(footprint.by));
            updates.entry(trace).or_default().push(*call, *ret, by);
        }
        // The invocations of the successful transactions, by completion. The label is the value
        // that a transaction saw and left unchanged.
        let mut completed = Vec::from_iter(all.iter().filter(|it| call(it).known));
        completed.compact_sort_by_key(|it| call(it).ret);
        let mut accesses = Prefixes::default();
        for footprint in completed {
            let unchanged = footprint.read.filter(|_| footprint.update.is_none());
            accesses.push(call(footprint).ret, call(footprint).call, unchanged);
        }
        for (reader, value) in all.iter().filter_map(|it| Some((it, it.read?))) {
            let (by, interval) = (reader.by, call(reader));
            // An update that completed before this position was replaced before the read.
            let replaced = accesses.before(interval.call).except(value).next();
            let replaced = replaced.map(|(position, _)| position);
            let last = self.lists.split_last(value);
            let traces = last.map(|(_, last)| Trace::LastElement(last)).into_iter();
            let mut sources = (traces.chain([Trace::Value(value)]))
                .filter_map(|trace| updates.get(&trace))
                .flat_map(|updates| updates.before(interval.ret).except(by))
                .filter(|(ret, _)| Some(*ret) > replaced)
                .map(|(_, writer)| writer)
                .chain((value == initial && replaced.is_none()).then_some(None));
            let source = sources.next().ok_or(by)?;
            if sources.next().is_none() {
                if let Some(writer) = source {
                    self.observe(writer, interval.ret);
                    self.edges.push((writer, by));
                }
                self.reads.push(Read {
                    register,
                    by,
                    source,
                });
            }
        }
        Ok(())
    }

    /// Returns the elements that the longest read of an append-only list has after `initial`. Each
    /// comes with the first read to complete that contains it. Fails unless all reads are prefixes
    /// of that list, and have at least the elements that were acknowledged before them.
    fn longest_list(&self, all: &[Footprint], initial: u32) -> Result<Vec<(u32, u32)>, u32> {
        let call = |footprint: &Footprint| &self.calls[footprint.by as usize];
        let mut completed = Vec::from_iter(all.iter().filter(|it| call(it).known));
        completed.compact_sort_by_key(|it| call(it).ret);
        // The number of elements that the first transactions to complete have appended.
        let mut acknowledged = vec![0];
        let mut lengths = Lookup::from_iter([(initial, 0)]);
        let mut longest = Vec::new();
        for (at, footprint) in completed.iter().enumerate() {
            acknowledged.push(acknowledged[at] + appended(footprint).len());
            let Some(read) = footprint.read else { continue };
            let (mut list, mut added) = (read, Vec::new());
            while !lengths.contains_key(&list) {
                let (prefix, last) = self.lists.split_last(list).ok_or(footprint.by)?;
                added.push((list, last));
                list = prefix;
            }
            if !added.is_empty() && lengths[&list] < longest.len() {
                return Err(footprint.by);
            }
            for (list, element) in added.into_iter().rev() {
                longest.push((element, footprint.by));
                lengths.insert(list, longest.len());
            }
            let earlier = completed.partition_point(|it| call(it).ret < call(footprint).call);
            if lengths[&read] < acknowledged[earlier] {
                return Err(footprint.by);
            }
        }
        Ok(longest)
    }

    /// Checks the reads of an append-only list, and derives the order of the appends from them.
    fn order_appends(&mut self, all: &[Footprint], initial: u32) -> Result<(), u32> {
        let longest = self.longest_list(all, initial)?;
        // For each element, its appends with its offset in each, and how often a read contains it.
        type Appends<'a> = Vec<(&'a Footprint, usize)>;
        let mut appends: Lookup<u32, (Appends<'_>, usize)> = Lookup::new();
        for footprint in all {
            for (offset, element) in appended(footprint).iter().enumerate() {
                let (sources, _) = appends.entry(*element).or_default();
                sources.push((footprint, offset));
            }
        }
        let mut previous = None;
        for (at, &(element, reader)) in longest.iter().enumerate() {
            let (sources, count) = appends.get_mut(&element).ok_or(reader)?;
            *count += 1;
            if *count > sources.len() {
                return Err(reader);
            }
            let [(writer, offset)] = sources[..] else {
                continue;
            };
            // The elements of one transaction are adjacent.
            let is_split = |step: isize| {
                let own = appended(writer).get(offset.wrapping_add_signed(step));
                let listed = longest.get(at.wrapping_add_signed(step));
                own.is_some() && own != listed.map(|(element, _)| element)
            };
            if is_split(-1) || is_split(1) {
                return Err(reader);
            }
            self.observe(writer.by, self.calls[reader as usize].ret);
            let before = previous.replace(writer.by).filter(|it| *it != writer.by);
            self.edges.extend(before.map(|before| (before, writer.by)));
        }
        if let Some(last) = previous {
            let is_unobserved = |it: &&Footprint| appended(it).iter().any(|it| appends[it].1 == 0);
            let later = all.iter().filter(is_unobserved).map(|it| it.by);
            self.last_appenders.push((last, later.collect()));
        }
        Ok(())
    }

    /// Derives edges until the order has a cycle, nothing changes, or the steps are spent.
    fn find_cycle(self, registers: &[Vec<Footprint>]) -> Result<(), u32> {
        let interval = |at: u32| self.intervals[at as usize];
        let took_effect = |at: &u32| self.took_effect[*at as usize];
        let steps = STEPS_MIN + STEPS_PER_TRANSACTION * self.calls.len();
        let mut order = Precedence::new(&self.intervals, steps);
        for (first, then) in &self.edges {
            order.add(*first, *then);
        }
        for (last, later) in &self.last_appenders {
            for then in later.iter().copied().filter(took_effect) {
                order.add(*last, then);
            }
        }
        // The updates of each register that took effect, in invocation order. Each comes with the
        // last completion among the updates up to it.
        let updates = Vec::from_iter(registers.iter().map(|footprints| {
            let updates = footprints.iter().filter(|it| it.update.is_some());
            let updates = updates.map(|it| it.by).filter(took_effect);
            Vec::from_iter(updates.scan(0, |ret: &mut Position, by| {
                *ret = interval(by).ret.max(*ret);
                Some((by, *ret))
            }))
        }));
        let mut is_changed = true;
        while std::mem::take(&mut is_changed) {
            order.close()?;
            for &Read {
                register,
                by,
                source,
            } in &self.reads
            {
                // Real time already orders the updates that end before the source starts, or start
                // after the read ends.
                let updates = &updates[register as usize];
                let start = source.map_or(0, |source| interval(source).call);
                let end = updates.partition_point(|(it, _)| interval(*it).call < interval(by).ret);
                let updates = &updates[..end];
                let updates = &updates[updates.partition_point(|(_, ret)| *ret < start)..];
                if !order.spend(1 + updates.len()) {
                    break;
                }
                let others = updates.iter().map(|(other, _)| *other);
                for other in others.filter(|other| *other != by && Some(*other) != source) {
                    let (first, then) = match source {
                        Some(source) if order.precedes(other, by) => (other, source),
                        Some(source) if !order.precedes(source, other) => continue,
                        _ => (by, other),
                    };
                    if !order.precedes(first, then) {
                        order.add(first, then);
                        is_changed = true;
                    }
                }
            }
        }
        Ok(())
    }
}

/// The elements that a transaction appends. Empty if it overwrites the register or only reads it.
fn appended(footprint: &Footprint) -> &[u32] {
    match &footprint.update {
        Some(Update::Append(elements)) => elements,
        _ => &[],
    }
}
