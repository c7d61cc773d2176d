//! Compares the threads of a run with those that last without faults.
//!
//! A thread that has ended, or that waits where it never does without faults, may have done work
//! that is too rare for the short control run. Correct programs stop threads too, so that is only a
//! reason to look for such work. Threads are counted by kind over all copies, so that roles may move
//! and pools may replace them.

use super::observation::Observation;
use crate::hosts::Thread;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::slice;
use zabsim_engine::environment::external::{CopyEvent, ExternalInput, ProgramEvent};
use zabsim_engine::spec::lines::plain_line;
use zabsim_engine::spec::{HintLevel, InferredProperty, Signal};
use zabsim_types::Time;
use zabsim_types::stack_traces::{Goroutine, failed_thread, goroutines, is_main_exception};

/// The shortest wait without a timeout that counts in a control run, in microseconds. A shorter one
/// is usually the wait for a response.
const USUAL_WAIT_US: u64 = 2_000_000;

/// The same in a run with faults. It is longer, so that jitter raises no suspicion.
const SUSPECT_WAIT_US: u64 = 5_000_000;

/// How long before it fails a thread may start its own replacement, in microseconds.
const HANDOVER_US: u64 = 1_000_000;

/// The number of bytes of a thread's name that Linux keeps.
const NAME_BYTES: usize = 15;

/// The threads of one kind that last in a control run, in all copies of a program.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct ThreadGroup {
    program: String,
    kind: String,
    count: usize,
    waits: Waits,
}

/// The waits without a timeout that a [`ThreadGroup`] has without faults.
#[derive(Clone, Debug, Serialize, Deserialize)]
enum Waits {
    /// The number of native threads that ever wait.
    Threads(usize),
    /// The places at which goroutines wait.
    Places(BTreeSet<String>),
}

/// Returns the first word of a thread's name, which its replacement has too.
fn kind_of(name: &str) -> &str {
    let is_end = |(at, letter): &(usize, char)| *at >= NAME_BYTES || !letter.is_ascii_alphabetic();
    let end = name.char_indices().find(is_end);
    end.map_or(name, |(at, _)| &name[..at])
}

fn subject_of(program: &str, kind: &str) -> String {
    match kind {
        "" => program.into(),
        _ => format!("{program} ({kind})"),
    }
}

/// Returns the property that `program` has `count` threads of `kind`.
pub(super) fn thread_property(program: &str, kind: &str, count: usize) -> InferredProperty {
    InferredProperty {
        signal: Signal::Thread,
        subject: subject_of(program, kind),
        count: count as u32,
        gap_us: 0,
        spread_us: 0,
        programs: vec![program.into()],
        level: HintLevel::Error,
        shares: Vec::new(),
        needs_node: false,
        until: None,
    }
}

impl Observation {
    /// Adds the `native` threads of each host, and those whose exceptions `inputs` report.
    pub(super) fn add_threads(
        &mut self,
        native: Vec<Option<Vec<Thread>>>,
        inputs: &[(Time, ExternalInput)],
    ) {
        let mut failed = Vec::new();
        for event in CopyEvent::all(inputs) {
            if let ProgramEvent::Starts(_) = event.event {
                failed.retain(|(host, _, _)| *host != event.copy);
            } else if let Some(line) = event.line().map(plain_line) {
                // The JVM leaves its main thread unnamed.
                let name = failed_thread(&line);
                let kind = name.map(|name| {
                    if is_main_exception(&line) {
                        ""
                    } else {
                        kind_of(name)
                    }
                });
                failed.extend(kind.map(|kind| (event.copy, kind.to_string(), event.at)));
            }
        }
        let mut lifetimes = Vec::new();
        for (host, kind, at) in &failed {
            // Python's names of threads are usually unknown to Linux.
            let kinds = BTreeSet::from([kind.as_str(), ""]).into_iter();
            lifetimes.extend(kinds.map(|kind| (*host, kind, (Time::ZERO, *at))));
        }
        for (host, threads) in native.iter().enumerate() {
            lifetimes.extend(threads.iter().flatten().map(|thread| {
                let start = Time(self.end.0.saturating_sub(thread.age_us));
                (host, kind_of(&thread.name), (start, self.end))
            }));
        }
        for (member, (host, kind, period)) in lifetimes.into_iter().enumerate() {
            let subject = (Signal::Thread, subject_of(&self.hosts[host].program, kind));
            self.add(subject, (member, host), period);
        }
        for (host, kind, at) in failed {
            let program = self.hosts[host].program.clone();
            self.threads.exceptions.insert(program, at);
            let mut threads = native.get(host).into_iter().flatten().flatten();
            let is_replaced = threads.any(|thread| {
                [&*kind, ""].contains(&kind_of(&thread.name))
                    && thread.age_us <= self.end.since(at) + HANDOVER_US
            });
            self.threads
                .failed
                .extend((!is_replaced).then_some((host, kind)));
        }
        self.threads.native = native;
    }

    /// Returns the native threads of `program`, or `None` unless all its copies are running.
    fn threads_of(&self, program: &String) -> Option<Vec<&Thread>> {
        let copies = self.copies_of(slice::from_ref(program));
        let lists = copies.map(|host| self.threads.native.get(host)?.as_ref());
        Some(
            lists
                .collect::<Option<Vec<_>>>()?
                .into_iter()
                .flatten()
                .collect(),
        )
    }

    /// Like [`Self::threads_of`], for goroutines.
    fn goroutines_of(&self, program: &String) -> Option<Vec<Goroutine<'_>>> {
        let stacks = self
            .copies_of(slice::from_ref(program))
            .map(|host| self.threads.go_stacks().get(&host));
        let stacks = stacks.collect::<Option<Vec<_>>>()?.into_iter();
        Some(stacks.flat_map(|text| goroutines(text)).collect())
    }

    /// Returns the threads that have lasted since the startup of this fault-free run.
    pub(super) fn lasting_threads(&self) -> Vec<ThreadGroup> {
        let (start, end) = self.window_until(self.end);
        let mut groups = Vec::new();
        for program in BTreeSet::from_iter(self.hosts.iter().map(|host| &host.program)) {
            let mut add = |kind: &str, count, waits| {
                groups.push(ThreadGroup {
                    program: program.clone(),
                    kind: kind.into(),
                    count,
                    waits,
                });
            };
            let mut kinds = BTreeMap::<_, Vec<_>>::new();
            let mut lasting = self.threads_of(program).unwrap_or_default();
            lasting.retain(|thread| thread.age_us >= end.since(start));
            // Other signals show the state of a process with only one thread.
            if lasting.iter().all(|thread| thread.is_alone) {
                lasting.clear();
            }
            for thread in lasting {
                let waits_us = kinds.entry(kind_of(&thread.name)).or_default();
                waits_us.push(thread.longest_wait_us);
            }
            for (kind, waits_us) in kinds {
                let waiting = waits_us.iter().filter(|us| **us >= USUAL_WAIT_US);
                add(kind, waits_us.len(), Waits::Threads(waiting.count()));
            }
            let mut entries = BTreeMap::<_, Vec<_>>::new();
            for goroutine in self.goroutines_of(program).into_iter().flatten() {
                entries
                    .entry(goroutine.entry)
                    .or_default()
                    .push(goroutine.waits_at);
            }
            for (entry, waits) in entries {
                let places = waits.iter().flatten().map(|place| place.join(" "));
                add(entry, waits.len(), Waits::Places(places.collect()));
            }
        }
        groups
    }

    /// Returns the number of threads that `group`'s program has now: in all, of its kind, and of its
    /// kind without an unusual wait. Returns `None` unless all copies are running.
    fn census(&self, group: &ThreadGroup) -> Option<[usize; 3]> {
        Some(match &group.waits {
            Waits::Threads(usual) => {
                let all = self.threads_of(&group.program)?;
                let own = all
                    .iter()
                    .filter(|thread| kind_of(&thread.name) == group.kind);
                let waiting = own
                    .clone()
                    .filter(|thread| thread.wait_us >= SUSPECT_WAIT_US);
                let (own, unusual) = (own.count(), waiting.count().saturating_sub(*usual));
                [all.len(), own, own - unusual]
            }
            Waits::Places(usual) => {
                let all = self.goroutines_of(&group.program)?;
                let own = all.iter().filter(|goroutine| goroutine.entry == group.kind);
                let places = own
                    .clone()
                    .filter_map(|goroutine| goroutine.waits_at.as_ref());
                let unusual = places.filter(|place| !usual.contains(&place.join(" ")));
                let own = own.count();
                [all.len(), own, own - unusual.count()]
            }
        })
    }

    /// Whether an exception has ended a thread of `group`, which is one of `control`.
    fn has_failed(&self, group: &ThreadGroup, control: &[ThreadGroup]) -> bool {
        let is_known = |kind: &str| {
            (control.iter()).any(|other| other.program == group.program && other.kind == kind)
        };
        self.threads.failed.iter().any(|(host, kind)| {
            self.hosts[*host].program == group.program
                && (*kind == group.kind || group.kind.is_empty() && !is_known(kind))
        })
    }

    /// Returns the programs that lack some of the threads that work in the `control` run, or that
    /// have had an uncaught exception.
    pub(super) fn programs_with_damaged_threads(
        &self,
        control: &[ThreadGroup],
    ) -> BTreeSet<String> {
        let mut programs = self.programs_with_lost_threads(control);
        programs.extend(self.threads.exceptions.keys().cloned());
        programs
    }

    /// Returns the programs that lack some of the threads that work in the `control` run.
    pub(super) fn programs_with_lost_threads(&self, control: &[ThreadGroup]) -> BTreeSet<String> {
        let is_lost = |group: &&ThreadGroup| {
            let same = control
                .iter()
                .filter(|other| other.program == group.program);
            let total = same.map(|other| other.count).sum::<usize>();
            self.census(group).is_some_and(|[all, own, healthy]| {
                // A client library may name the threads of a new session differently.
                let is_renamed = healthy == own && all >= total && !self.has_failed(group, control);
                healthy < group.count && !is_renamed
            })
        };
        let lost = control.iter().filter(is_lost);
        lost.map(|group| group.program.clone()).collect()
    }

    /// Returns a property for each group of the `control` run that lacks a thread after an uncaught
    /// exception.
    pub(super) fn failed_threads(&self, control: &[ThreadGroup]) -> Vec<InferredProperty> {
        let failed = control.iter().filter(|group| {
            self.has_failed(group, control)
                && self
                    .census(group)
                    .is_some_and(|[_, own, _]| own < group.count)
        });
        let property =
            |group: &ThreadGroup| thread_property(&group.program, &group.kind, group.count);
        failed.map(property).collect()
    }

    /// Whether an uncaught exception has ended a thread of the program that now runs on `host`, and
    /// none has replaced it.
    pub(super) fn has_failed_thread(&self, host: usize) -> bool {
        self.threads.failed.iter().any(|(other, _)| *other == host)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_replacement_has_the_kind_of_the_thread() {
        for (name, kind) in [
            ("pool-1-thread-12", "pool"),
            ("Thread-3 (export)", "Thread"),
            ("ReplicaFetcherThread", "ReplicaFetcherT"),
            ("<unnamed>", ""),
            ("aé", "a"),
        ] {
            assert_eq!(kind_of(name), kind);
        }
    }
}
