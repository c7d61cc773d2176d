//! Finds what the hosts of a stalled run do at its end, and never do without faults.
//!
//! This needs the processes, so the result is recorded with the run's inputs.

use super::Examination;
use super::examination::{Reply, describe_op};
use super::stable_text::stable_line;
use crate::stack_text::{Printed, read_stacks};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use zabsim_engine::spec::lines::{is_progress_report, plain_line};
use zabsim_engine::spec::{Departure, DepartureKind};
use zabsim_types::Time;
use zabsim_types::behavior::{Site, Step};
use zabsim_types::stack::{Frame, Origin, Stack};

/// How often a host must repeat a line or an error after the faults.
const REPETITIONS_MIN: usize = 3;

/// The maximum number of distinct lines and errors of a program that a control run keeps.
const STEPS_MAX: usize = 10_000;

/// The maximum number of stacks of a departure.
const STACKS_MAX: usize = 4;

/// The parts of the names of the functions in which a thread waits for work, in lowercase. Any other
/// wait is for a lock or a result.
const IDLE_CALLS: [&str; 9] = [
    "threading.py:wait",
    "queue.py:get",
    "locks.py:wait",
    "queues.py:get",
    "chanrecv",
    "queue.take",
    ".await",
    "object.wait",
    "cond",
];

/// The dump of each host's threads, by the name of the host.
pub(crate) type Dumps = BTreeMap<String, String>;

/// The fault-free activity of each program, by its name.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Habits(BTreeMap<String, Habit>);

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
struct Habit {
    /// The threads that every copy has, by their outermost function.
    threads: BTreeMap<String, Stack>,
    /// The [`place`] of each thread of any copy.
    places: BTreeSet<String>,
    /// The outermost function of each thread that waits without a timeout in any copy.
    waiting: BTreeSet<String>,
    /// Its lines, and its requests that fail.
    steps: BTreeSet<String>,
    /// The paths on which every copy keeps getting notifications. Its work needs no other watch.
    watches: BTreeSet<String>,
}

fn entry(stack: &Stack) -> Option<&Frame> {
    stack.own_frames().next_back()
}

/// Describes where a thread is, by its own functions and the one that they call.
fn place(stack: &Stack) -> String {
    Vec::from_iter(stack.telling_frames().iter().map(|frame| &*frame.function)).join(" ")
}

/// Whether a thread waits for an event or a queue of the application. That is also what a thread does
/// whose watch is lost, so it is no cause in itself.
fn is_idle(stack: &Stack) -> bool {
    let mut calls = stack
        .frames
        .iter()
        .take_while(|frame| frame.origin != Origin::Application);
    calls.clone().all(|frame| frame.origin == Origin::Runtime)
        && calls.any(|frame| {
            let name = format!("{}:{}", frame.file, frame.function).to_lowercase();
            IDLE_CALLS.iter().any(|call| name.contains(call))
        })
}

/// Whether a callback waits for the library whose thread runs it. That blocks the library's other
/// callers too.
fn blocks_its_library(stack: &Stack) -> bool {
    let package = |frame: &Frame| match frame.file.split_once("-packages/") {
        Some((_, path)) => path.split('/').next().map(String::from),
        None => Some(Vec::from_iter(frame.function.splitn(4, '.').take(3)).join(".")),
    };
    let is_foreign = |frame: &&Frame| frame.origin != Origin::Application;
    let is_library = |frame: &&Frame| frame.origin == Origin::Library;
    let called = stack
        .frames
        .iter()
        .take_while(is_foreign)
        .filter(is_library);
    let mut callers = stack
        .frames
        .iter()
        .skip_while(is_foreign)
        .filter(is_library);
    let called = BTreeSet::from_iter(called.map(package));
    callers.any(|frame| called.contains(&package(frame)))
}

/// Lists the functions that a departure of threads names, as in `` `flush`, `relay` ``: where they
/// wait, or where they began if they have ended.
pub(super) fn names<'a>(
    stacks: impl Iterator<Item = &'a Stack>,
    has_ended: bool,
    name_of: fn(&Frame) -> String,
) -> String {
    let frames = stacks.filter_map(if has_ended { entry } else { Stack::location });
    let names = BTreeSet::from_iter(frames.map(|frame| format!("`{}`", name_of(frame))));
    Vec::from_iter(names).join(", ")
}

impl Examination<'_> {
    fn threads(&self, host: usize, dumps: &Dumps) -> Option<Vec<Printed>> {
        let threads = read_stacks(dumps.get(&self.hosts[host].name)?.lines());
        (!threads.is_empty()).then_some(threads)
    }

    /// Returns the text of each failed request and each line of `host` since the time `from`, with the
    /// kind of departure that its repetition is, and its times.
    fn steps(&self, host: usize, from: Time) -> BTreeMap<(DepartureKind, String), Vec<Time>> {
        let mut steps = BTreeMap::<_, Vec<Time>>::new();
        let calls = self.activity.calls.iter();
        let calls = calls.filter(|call| call.at >= from && self.owner(call.session) == Some(host));
        let (mut successes, mut failures) = (BTreeSet::new(), BTreeMap::<_, Vec<Time>>::new());
        for call in calls {
            let request = describe_op(call.request, &[]);
            match Reply::of(call) {
                Reply::Success => _ = successes.insert(request),
                Reply::Error(error) => {
                    let key = (request, error.name(), call.request.path());
                    failures.entry(key).or_default().push(call.at);
                }
                Reply::Missing => {}
            }
        }
        for ((request, error, _), times) in failures {
            // Single errors on changing paths are ordinary races if such requests also succeed.
            if times.len() >= REPETITIONS_MIN || !successes.contains(&request) {
                let key = (
                    DepartureKind::KeepsFailing,
                    format!("{error} for {request}"),
                );
                steps.entry(key).or_default().extend(times);
            }
        }
        steps.values_mut().for_each(|times| times.sort());
        let is_message = |line: &str| !line.starts_with([' ', '\t']) && !is_progress_report(line);
        for (at, line) in self
            .lines(host)
            .filter(|(at, line)| *at >= from && is_message(line))
        {
            let text = format!("'{}'", stable_line(&plain_line(line)));
            steps
                .entry((DepartureKind::KeepsPrinting, text))
                .or_default()
                .push(at);
        }
        steps
    }

    /// Describes this run, which has no faults.
    pub(crate) fn habits(&self, dumps: &Dumps) -> Habits {
        let mut habits = BTreeMap::<String, Habit>::new();
        // The steps of a startup are unusual if a host repeats them forever.
        let steady = Time(self.index.end.0 / 3);
        for host in 0..self.hosts.len() {
            let threads = self.threads(host, dumps).unwrap_or_default();
            let waiting = threads.iter().filter(|thread| thread.is_waiting);
            let waiting = waiting.filter_map(|thread| Some(entry(&thread.stack)?.function.clone()));
            let waiting = Vec::from_iter(waiting);
            let stacks = Vec::from_iter(threads.into_iter().map(|thread| thread.stack));
            // The place at which a thread happens to be says nothing about its end.
            let outermost = stacks.iter().filter_map(entry).map(|frame| {
                let stack = Stack {
                    error: None,
                    frames: vec![frame.clone()],
                };
                (frame.function.clone(), stack)
            });
            let own = BTreeMap::from_iter(outermost);
            let watches = self.active_watches(host, steady);
            let habit = habits
                .entry(self.program(host).into())
                .or_insert_with(|| Habit {
                    threads: own.clone(),
                    watches: watches.clone(),
                    ..Habit::default()
                });
            habit
                .threads
                .retain(|function, _| own.contains_key(function));
            habit.watches.retain(|path| watches.contains(path));
            habit.waiting.extend(waiting);
            habit.places.extend(stacks.iter().map(place));
            let steps = self.steps(host, steady).into_keys();
            habit
                .steps
                .extend(steps.map(|(_, text)| text).take(STEPS_MAX));
        }
        Habits(habits)
    }

    /// Returns the departures of all hosts from `habits`.
    pub(crate) fn find_departures(&self, dumps: &Dumps, habits: &Habits) -> Vec<Departure> {
        let (mut found, none) = (Vec::new(), Habit::default());
        for host in 0..self.hosts.len() {
            let habit = habits.0.get(self.program(host)).unwrap_or(&none);
            if let Some(threads) = self.threads(host, dumps) {
                found.extend(self.departures_of_threads(host, &threads, habit));
            }
            found.extend(self.repetitions(host, habit));
            found.extend(habit.watches.iter().find_map(|path| {
                Some(Departure {
                    kind: DepartureKind::LostWatch,
                    site: self.lost_watch(host, path)?.site?,
                    subject: path.clone(),
                })
            }));
        }
        found
    }

    fn departures_of_threads(
        &self,
        host: usize,
        threads: &[Printed],
        habit: &Habit,
    ) -> Vec<Departure> {
        let is_own = |stack: &Stack| {
            stack
                .location()
                .is_some_and(|frame| frame.origin == Origin::Application)
        };
        let has_own_code = threads.iter().any(|thread| is_own(&thread.stack));
        let waiting = threads
            .iter()
            .filter(|thread| thread.is_waiting)
            .map(|thread| &thread.stack);
        let unusual = waiting
            .filter(|stack| stack.location().is_some() && !habit.places.contains(&place(stack)));
        let (idle, mut blocked): (Vec<_>, Vec<_>) = (unusual.clone())
            .filter(|stack| is_own(stack) == has_own_code)
            .partition(|stack| is_idle(stack));
        // The threads of single requests pile up behind a lock by chance.
        let is_lasting = |stack: &&Stack| {
            entry(stack).is_some_and(|entry| habit.threads.contains_key(&entry.function))
        };
        if blocked.iter().any(|stack| blocks_its_library(stack)) {
            blocked.retain(|stack| blocks_its_library(stack));
        } else if blocked.iter().any(is_lasting) {
            blocked.retain(is_lasting);
        }
        let (stopped, idle): (Vec<_>, Vec<_>) = idle.into_iter().partition(|stack| {
            is_lasting(stack)
                && entry(stack).is_some_and(|entry| !habit.waiting.contains(&entry.function))
        });
        let running = BTreeSet::from_iter(
            threads
                .iter()
                .flat_map(|thread| &thread.stack.frames)
                .map(|frame| &frame.function),
        );
        let ended = habit
            .threads
            .iter()
            .filter(|(function, _)| !running.contains(function));
        let (own, mut library): (Vec<_>, Vec<_>) = ended
            .map(|(_, stack)| stack)
            .partition(|stack| is_own(stack));
        // The threads of one connection end with it. If another thread of the library is stuck and
        // cannot reconnect, their absence is only a consequence.
        let stuck = Vec::from_iter(unusual.filter(|stack| !is_own(stack) && is_lasting(stack)));
        if !library.is_empty() && !stuck.is_empty() {
            // The library's callers wait for that thread. Any other wait is a bug of its own.
            let is_library = |frame: &Frame| frame.origin == Origin::Library;
            blocked.retain(|stack| !stack.frames.iter().any(is_library));
            blocked.extend(stuck);
            library.clear();
        }
        let own_threads = threads.iter().filter(|thread| is_own(&thread.stack));
        let stop = match own_threads.count() == 1 && own.is_empty() {
            true => DepartureKind::OnlyThreadStoppedPolling,
            false => DepartureKind::StoppedPolling,
        };
        let kinds = [
            (DepartureKind::Blocked, blocked),
            (DepartureKind::ThreadEnded, own),
            (DepartureKind::LibraryThreadEnded, library),
            (stop, stopped),
            (DepartureKind::Waits, idle),
        ];
        let departures = kinds
            .into_iter()
            .filter(|(_, stacks)| !stacks.is_empty())
            .map(|(kind, mut stacks)| {
                let has_ended = matches!(
                    kind,
                    DepartureKind::ThreadEnded | DepartureKind::LibraryThreadEnded
                );
                let subject = names(stacks.iter().copied(), has_ended, Frame::name);
                stacks.sort_by_key(|stack| place(stack));
                stacks.dedup_by_key(|stack| place(stack));
                let stacks = stacks.into_iter().take(STACKS_MAX).cloned().collect();
                let site = Site {
                    host: self.hosts[host].name.clone(),
                    at: self.index.end,
                    step: if has_ended {
                        Step::Ended(stacks)
                    } else {
                        Step::Blocked(stacks)
                    },
                };
                Departure {
                    kind,
                    subject,
                    site,
                }
            });
        departures.collect()
    }

    /// Returns the first unusual error and line that `host` repeats until the end.
    fn repetitions(&self, host: usize, habit: &Habit) -> Vec<Departure> {
        let (end, healed) = (self.index.end, self.index.healed.unwrap_or(Time::ZERO));
        let late = healed.plus(end.since(healed) / 3 * 2);
        let steps = self.steps(host, healed).into_iter();
        let mut lasting = Vec::from_iter(steps.filter(|((_, text), times)| {
            times.len() >= REPETITIONS_MIN
                && times.last() >= Some(&late)
                && text.contains(char::is_alphabetic)
                && !habit.steps.contains(text)
        }));
        lasting.dedup_by_key(|((kind, _), _)| *kind);
        let departure = |((kind, subject), times): ((DepartureKind, String), Vec<Time>)| {
            let site = match kind {
                DepartureKind::KeepsFailing => {
                    self.site_of_call(self.calls_until(host, times[0]).next_back()?)
                }
                _ => self.site_of_line(host, times[0], |line| {
                    format!("'{}'", stable_line(line)) == subject
                }),
            };
            Some(Departure {
                kind,
                site: site?,
                subject,
            })
        };
        lasting.into_iter().filter_map(departure).collect()
    }
}
