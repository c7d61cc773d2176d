//! Explains a violation as a cycle in the dependency graph of transactions. An edge means that one
//! transaction must precede another, so a cycle shows that no valid order exists.
//!
//! The graph starts with real-time edges, and with edges from each write to its readers. If R reads
//! a value that W wrote to a register, two rules add more edges:
//!
//! - R precedes every other write to that register that follows W.
//!
//! - Every other write to that register that precedes R also precedes W.
//!
//! See Biswas and Enea, "On the Complexity of Checking Transactional Consistency", OOPSLA 2019.

use super::transactions::{
    EDGES_MAX, ExternalRead, external_reads, list, location_suffix, micro_operations,
};
use super::{Explanation, Violation, caller, format_value, is_before};
use crate::intake::calls::CallOutcome;
use crate::intake::calls::steps::{Kind, is_step_list};
use crate::intake::{CallInput, name};
use serde_json::Value;
use std::collections::{BTreeMap, VecDeque};
use zabsim_collections::{CompactSort, Lookup, LookupSet};

/// A bit set of the transactions in the graph.
type TransactionSet = u128;
/// The maximum number of transactions in the graph, limited by the size of the bit set.
const TRANSACTIONS_MAX: usize = TransactionSet::BITS as usize;
/// The maximum number of edges in an explanation for a single register, which has alternatives.
pub(super) const REGISTER_EDGES_MAX: usize = 6;

/// The reason why one transaction precedes another.
#[derive(Clone, Copy)]
enum Dependency<'a> {
    /// The first transaction completed before the second was invoked.
    RealTime,
    /// The second transaction read a value that the first wrote to this register.
    Read(&'a Value),
    /// The first transaction read a value that is older than the second transaction's write.
    MissedWrite {
        register: &'a Value,
        /// The value that the first transaction read.
        read: &'a Value,
        /// The transaction that wrote the value read, or `None` for the initial value.
        writer: Option<usize>,
    },
    /// Both transactions wrote `register`. The transaction `reader` follows the first transaction
    /// but read the second transaction's value, so that value must be newer.
    WriteOrder { register: &'a Value, reader: usize },
    /// The first transaction read a list that lacks an element appended by the second. Holds the
    /// list's register and that element.
    MissedAppend(&'a Value, &'a Value),
    /// `reader` saw the first transaction's element before the second transaction's in a list.
    ListOrder { register: &'a Value, reader: usize },
}

/// A transaction in the graph.
struct Transaction<'a> {
    call: CallInput<'a>,
    reads: Vec<ExternalRead<'a>>,
    /// The register and value of each write or append that other transactions can observe.
    written: Vec<(&'a Value, &'a Value)>,
}

impl<'a> Transaction<'a> {
    /// The transaction's last write to `register`.
    fn last_write_to(&self, register: &Value) -> Option<&'a Value> {
        let written = self.written.iter().rev();
        written
            .into_iter()
            .find(|(at, _)| *at == register)
            .map(|(_, value)| *value)
    }
}

/// The indexes of the transactions that wrote or appended each register and value.
type Writers<'a> = Lookup<(&'a Value, &'a Value), Vec<usize>>;

/// An edge from an earlier to a later transaction.
type Edge = (usize, usize);

/// Why and when an edge was added to the graph.
#[derive(Clone, Copy)]
struct EdgeInfo<'a> {
    dependency: Dependency<'a>,
    /// The number of edges that were added earlier. Only those edges can justify this one.
    earlier_edges: usize,
}

/// The dependency graph with its transitive closure.
struct Graph<'a> {
    /// The transactions. Edges and bit sets refer to them by their index in this list.
    transactions: Vec<Transaction<'a>>,
    writers: Writers<'a>,
    /// The initial values of the registers that have one, keyed by the register's JSON text.
    initial_values: BTreeMap<String, Value>,
    edges: Lookup<Edge, EdgeInfo<'a>>,
    /// The transitive successors of each transaction.
    successors: Vec<TransactionSet>,
}

/// The writes and appends of a transaction that others can observe.
fn visible_writes<'a>(call: &CallInput<'a>) -> Vec<(&'a Value, &'a Value)> {
    let mut written: Vec<(&'a Value, &'a Value)> = Vec::new();
    for step in micro_operations(call) {
        if step.kind == Kind::Write {
            written.retain(|(register, _)| *register != step.register);
        }
        if step.kind != Kind::Read {
            written.push((step.register, step.value));
        }
    }
    written
}

impl<'a> Graph<'a> {
    /// Adds an edge, and returns whether it is new.
    fn add(&mut self, first: usize, second: usize, dependency: Dependency<'a>) -> bool {
        if first == second || self.edges.contains_key(&(first, second)) {
            return false;
        }
        self.edges.insert(
            (first, second),
            EdgeInfo {
                dependency,
                earlier_edges: self.edges.len(),
            },
        );
        // Update the transitive closure.
        let following = self.successors[second] | 1 << second;
        for (at, successors) in self.successors.iter_mut().enumerate() {
            if at == first || *successors >> first & 1 == 1 {
                *successors |= following;
            }
        }
        true
    }

    /// Whether the graph has a path from `first` to `second`.
    fn precedes(&self, first: usize, second: usize) -> bool {
        self.successors[first] >> second & 1 == 1
    }

    /// The only transaction that wrote `value` to `register`. `None` if there is no unique one.
    fn writer(&self, register: &'a Value, value: &'a Value) -> Option<usize> {
        match self.writers.get(&(register, value)).map(Vec::as_slice) {
            Some([writer]) => Some(*writer),
            _ => None,
        }
    }

    /// Adds the edges implied by transaction `reader` reading the value `read` from `register`.
    /// Returns whether any edge is new.
    fn add_value_read_edges(
        &mut self,
        reader: usize,
        register: &'a Value,
        read: &'a Value,
    ) -> bool {
        let is_written = self.writers.contains_key(&(register, read));
        let is_initial = match self.initial_values.get(&register.to_string()) {
            // If the register has an initial value, a nil result identifies no source and implies
            // no edges.
            Some(_) if read.is_null() => return false,
            Some(initial) => initial == read,
            None => read.is_null(),
        };
        let writer = self.writer(register, read);
        // Add edges only if the read has exactly one possible source: the initial value or one
        // write.
        if is_initial == is_written || !is_initial && writer.is_none() {
            return false;
        }
        let mut is_new =
            writer.is_some_and(|writer| self.add(writer, reader, Dependency::Read(register)));
        for other in (0..self.transactions.len()).filter(|other| *other != reader) {
            let written = self.transactions[other].last_write_to(register);
            if written.is_none_or(|written| written == read) {
                continue;
            }
            if writer.is_none_or(|writer| self.precedes(writer, other)) {
                let dependency = Dependency::MissedWrite {
                    register,
                    read,
                    writer,
                };
                is_new |= self.add(reader, other, dependency);
            }
            if let Some(writer) = writer.filter(|_| self.precedes(other, reader)) {
                is_new |= self.add(other, writer, Dependency::WriteOrder { register, reader });
            }
        }
        is_new
    }

    /// Adds the edges implied by a read of an append-only list.
    fn add_list_read_edges(&mut self, reader: usize, register: &'a Value, list: &'a [Value]) {
        let mut last = None;
        for value in list {
            let Some(writer) = self.writer(register, value) else {
                continue;
            };
            self.add(writer, reader, Dependency::Read(register));
            if let Some(last) = last.replace(writer) {
                self.add(last, writer, Dependency::ListOrder { register, reader });
            }
        }
        for other in (0..self.transactions.len()).filter(|other| *other != reader) {
            let mut written = self.transactions[other].written.iter();
            let is_missing =
                |(at, value): &&(&Value, &Value)| *at == register && !list.contains(value);
            if let Some((_, value)) = written.find(is_missing).copied() {
                self.add(reader, other, Dependency::MissedAppend(register, value));
            }
        }
    }

    /// The shortest path from `from` to `to` that uses only the first `edge_count` edges added, if
    /// any.
    fn shortest_path(&self, from: usize, to: usize, edge_count: usize) -> Option<Vec<Edge>> {
        // Breadth-first search.
        let mut predecessors = vec![None; self.transactions.len()];
        let mut next = VecDeque::from([from]);
        while let Some(at) = next.pop_front() {
            for other in 0..self.transactions.len() {
                let is_usable = self
                    .edges
                    .get(&(at, other))
                    .is_some_and(|edge| edge.earlier_edges < edge_count);
                if !is_usable || predecessors[other].is_some() {
                    continue;
                }
                predecessors[other] = Some(at);
                if other == to {
                    let mut path = vec![(at, other)];
                    while path[path.len() - 1].0 != from {
                        let (at, _) = path[path.len() - 1];
                        path.push((predecessors[at]?, at));
                    }
                    path.reverse();
                    return Some(path);
                }
                next.push_back(other);
            }
        }
        None
    }

    /// Describes a cycle of two edges as a stale read. `read` must be an edge for a read that
    /// missed a write, and `real_time` a real-time edge. Returns the description with the writing
    /// and the reading call, or `None` if the edges have other kinds.
    fn explain_stale_read(
        &self,
        read: Edge,
        real_time: Edge,
    ) -> Option<(String, [CallInput<'a>; 2])> {
        let (reader, register, change) = match (
            self.edges[&read].dependency,
            self.edges[&real_time].dependency,
        ) {
            (
                Dependency::MissedWrite { register, .. } | Dependency::MissedAppend(register, _),
                Dependency::RealTime,
            ) => (read.0, register, read.1),
            (Dependency::WriteOrder { register, reader }, Dependency::RealTime) => {
                (reader, register, read.0)
            }
            _ => return None,
        };
        let [reader, change] = [&self.transactions[reader], &self.transactions[change]];
        let seen = reader.reads.iter().find(|seen| seen.register == register)?;
        let (value, by) = (format_value(seen.value), change.call.process);
        let what = format!(
            "{} read {value}{}",
            caller(&reader.call),
            location_suffix(register)
        );
        let reason = match self.edges[&read].dependency {
            Dependency::MissedAppend(_, element) => {
                format!(
                    "{what}, but process {by} had already appended {}",
                    format_value(element)
                )
            }
            _ => format!(
                "stale read: {what}, but process {by} had already written {} and {value} was not written again",
                format_value(change.last_write_to(register)?)
            ),
        };
        is_before(&change.call, &reader.call).then_some((reason, [change.call, reader.call]))
    }

    /// Appends to `premises` the edges from which `edge` was derived, followed by `edge` itself.
    fn collect_justification(&self, edge: Edge, premises: &mut Vec<Edge>) {
        let EdgeInfo {
            dependency,
            earlier_edges,
        } = self.edges[&edge];
        let from = match dependency {
            Dependency::MissedWrite {
                writer: Some(writer),
                ..
            } => Some((writer, edge.1)),
            Dependency::WriteOrder { reader, .. } => Some((edge.0, reader)),
            _ => None,
        };
        let path = from
            .and_then(|(from, to)| self.shortest_path(from, to, earlier_edges))
            .unwrap_or_default();
        // A single real-time edge needs no justification.
        let is_single_real_time_edge =
            path.len() == 1 && matches!(self.edges[&path[0]].dependency, Dependency::RealTime);
        for step in path.into_iter().filter(|_| !is_single_real_time_edge) {
            if premises.len() <= EDGES_MAX && !premises.contains(&step) {
                self.collect_justification(step, premises);
            }
        }
        if !premises.contains(&edge) {
            premises.push(edge);
        }
    }

    /// The cycle with the shortest explanation: its edges, and the edges from which they were
    /// derived. Returns `None` if no cycle can be explained in `edges_max` edges.
    fn cycle(&self, edges_max: usize) -> Option<(Vec<Edge>, Vec<Edge>)> {
        let cycles = (0..self.transactions.len()).filter(|at| self.precedes(*at, *at));
        let explanation = cycles.filter_map(|at| {
            let cycle = self.shortest_path(at, at, usize::MAX)?;
            let mut premises = Vec::new();
            cycle
                .iter()
                .for_each(|step| self.collect_justification(*step, &mut premises));
            premises.retain(|premise| !cycle.contains(premise));
            Some((cycle, premises))
        });
        let least = explanation.min_by_key(|(cycle, premises)| cycle.len() + premises.len())?;
        (least.0.len() + least.1.len() <= edges_max).then_some(least)
    }
}

/// Formats edges, and records which transactions were mentioned.
struct EdgeFormatter<'s, 'a> {
    graph: &'s Graph<'a>,
    mentioned: Vec<usize>,
}

impl EdgeFormatter<'_, '_> {
    /// Formats the process and line of transaction `at`, and records that it was mentioned.
    fn mention(&mut self, at: usize) -> String {
        if !self.mentioned.contains(&at) {
            self.mentioned.push(at);
        }
        let call = &self.graph.transactions[at].call;
        format!("{} ({})", caller(call), call.place())
    }

    fn format_edge(&mut self, (first, second): Edge) -> String {
        let transactions = &self.graph.transactions;
        let written = |at: usize, register: &Value| {
            transactions[at]
                .last_write_to(register)
                .map(format_value)
                .unwrap_or_default()
        };
        let (one, two) = (self.mention(first), self.mention(second));
        let [it, other] = [first, second].map(|at| transactions[at].call.place());
        let justification = match self.graph.edges[&(first, second)].dependency {
            Dependency::RealTime => format!("it completed before {other} was invoked"),
            Dependency::Read(register) => {
                format!(
                    "{other} read its {}{}",
                    written(first, register),
                    location_suffix(register)
                )
            }
            Dependency::MissedWrite { register, read, .. } => format!(
                "it read {}{}, not the {} written by {other}",
                format_value(read),
                location_suffix(register),
                written(second, register)
            ),
            Dependency::WriteOrder { register, reader } => format!(
                "{} followed {it} and read the {} written by {other}{}, not the {} written by {it}",
                self.mention(reader),
                written(second, register),
                location_suffix(register),
                written(first, register)
            ),
            Dependency::MissedAppend(register, value) => {
                format!(
                    "it read {} without the {} appended by {other}",
                    name(register),
                    format_value(value)
                )
            }
            Dependency::ListOrder { register, reader } => format!(
                "{} read {} with its element before the one appended by {other}",
                self.mention(reader),
                name(register)
            ),
        };
        format!("{one} precedes {two}: {justification}")
    }
}

impl<'a> Violation<'a> {
    /// Explains the violation as a dependency cycle. Returns `None` if that takes more than
    /// `edges_max` edges.
    pub(super) fn cycle(&self, edges_max: usize) -> Option<Explanation<'a>> {
        let graph = self.dependency_graph()?;
        let (mut cycle, premises) = graph.cycle(edges_max)?;
        // Rotate the cycle to the transaction that completed last, where the violation becomes
        // apparent.
        let last = (0..cycle.len()).max_by_key(|at| graph.transactions[cycle[*at].0].call.ret)?;
        cycle.rotate_left(last);
        if let ([one, two], true) = (&cycle[..], premises.is_empty()) {
            let stale = graph
                .explain_stale_read(*one, *two)
                .or_else(|| graph.explain_stale_read(*two, *one));
            if let Some((reason, calls)) = stale {
                return Some(self.explanation_for(reason, &calls));
            }
        }
        let mut formatter = EdgeFormatter {
            graph: &graph,
            mentioned: Vec::new(),
        };
        let reason = match cycle[..] {
            [(one, other), _] => {
                let [one, other] = [one, other].map(|at| formatter.mention(at));
                format!("dependency cycle: {one} must both precede and follow {other}")
            }
            _ => "dependency cycle: each operation must precede the next, and the last must precede the first".to_owned(),
        };
        let mut steps: Vec<String> = cycle
            .iter()
            .map(|step| formatter.format_edge(*step))
            .collect();
        let follows = premises
            .iter()
            .map(|premise| formatter.format_edge(*premise));
        steps.extend(follows.map(|premise| format!("this follows because {premise}")));
        let calls = formatter
            .mentioned
            .iter()
            .map(|at| graph.transactions[*at].call);
        let calls: Vec<CallInput<'a>> = calls.collect();
        Some(Explanation {
            steps,
            ..self.explanation_for(reason, &calls)
        })
    }

    /// Builds the dependency graph of the conflicting calls and the transactions nearest to them.
    /// Returns `None` if a transaction is malformed.
    fn dependency_graph(&self) -> Option<Graph<'a>> {
        let last = self.core.last()?.call;
        let mut calls: Vec<CallInput<'a>> = self.all().collect();
        let mut written: Lookup<(&'a Value, &'a Value), Vec<CallInput<'a>>> = Lookup::default();
        for call in &calls {
            for one in visible_writes(call) {
                written.entry(one).or_default().push(*call);
            }
        }
        let reads = |call: &CallInput<'a>| match call.fate {
            CallOutcome::Ok => external_reads(*call),
            _ => Vec::new(),
        };
        // The core omits a writer if a read proves that it took effect, but a cycle may need it.
        let sources = self.core.iter().flat_map(reads).filter_map(|seen| {
            let value = list(seen.value).last().unwrap_or(seen.value);
            match written.get(&(seen.register, value))?[..] {
                [writer] => Some(writer.call),
                _ => None,
            }
        });
        let sources: LookupSet<_> = sources.collect();
        let is_needed =
            |call: &CallInput<'_>| self.is_in_core(call) || sources.contains(&call.call);
        calls.compact_sort_by_key(|call| (!is_needed(call), call.call.abs_diff(last)));
        calls.truncate(TRANSACTIONS_MAX);
        calls.compact_sort_by_key(|call| (!self.is_in_core(call), call.call.abs_diff(last)));
        // Keep a transaction with unknown outcome only if a read observed a value that this
        // transaction alone wrote. Such a read proves that the transaction took effect.
        let mut seen: LookupSet<(&'a Value, &'a Value)> = LookupSet::default();
        for one in calls.iter().flat_map(reads) {
            seen.insert((one.register, one.value));
            seen.extend(
                one.value
                    .as_array()
                    .into_iter()
                    .flatten()
                    .map(|value| (one.register, value)),
            );
        }
        calls.retain(|call| {
            let is_seen = |one: &(&Value, &Value)| seen.contains(one) && written[one].len() == 1;
            call.fate == CallOutcome::Ok || visible_writes(call).iter().any(is_seen)
        });
        let place = |call: &CallInput<'a>| calls.iter().position(|other| other.call == call.call);
        let writers = written.into_any_order().map(|(written, by)| {
            // If a writer is outside the graph, treat the writer as unknown.
            let places: Option<Vec<usize>> = by.iter().map(place).collect();
            (written, places.unwrap_or_default())
        });
        let mut graph = Graph {
            writers: writers.collect(),
            initial_values: match self.core.first()? {
                call if is_step_list(call.argument) => self.first_values()?,
                _ => BTreeMap::from([(Value::Null.to_string(), self.initial.clone())]),
            },
            successors: vec![0; calls.len()],
            transactions: (calls.iter())
                .map(|call| Transaction {
                    call: *call,
                    reads: reads(call),
                    written: visible_writes(call),
                })
                .collect(),
            edges: Lookup::default(),
        };
        for first in 0..calls.len() {
            for second in 0..calls.len() {
                if is_before(&calls[first], &calls[second]) {
                    graph.add(first, second, Dependency::RealTime);
                }
            }
        }
        // The reader, register and value of each read that is not a list read.
        let mut values: Vec<(usize, &'a Value, &'a Value)> = Vec::new();
        // Cache whether a register is a list, because `as_list_read` scans the whole history. The
        // key is the register, whether the read returned a list, and whether it returned nil.
        let mut lists: Lookup<(&'a Value, bool, bool), bool> = Lookup::default();
        for reader in 0..graph.transactions.len() {
            for seen in graph.transactions[reader].reads.clone() {
                let kind = (seen.register, seen.value.is_array(), seen.value.is_null());
                let is_list = || self.as_list_read(&seen).is_some();
                match *lists.entry(kind).or_insert_with(is_list) {
                    false => values.push((reader, seen.register, seen.value)),
                    true => graph.add_list_read_edges(reader, seen.register, list(seen.value)),
                }
            }
        }
        let has_cycle =
            |graph: &Graph<'_>| (0..graph.transactions.len()).any(|at| graph.precedes(at, at));
        // Each new edge may imply more edges, so repeat until there is a cycle or nothing changes.
        while !has_cycle(&graph) {
            let mut is_new = false;
            for (reader, register, value) in &values {
                is_new |= graph.add_value_read_edges(*reader, register, value);
            }
            if !is_new {
                break;
            }
        }
        Some(graph)
    }
}
