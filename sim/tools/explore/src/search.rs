//! The depth-first search. It stops at the first violation or at the state limit.
//!
//! Memory use is bounded by the table of visited states and by two caches of fixed size.

use crate::bounds::Bounds;
use crate::counterexample::Counterexample;
use crate::hashing::hash_of;
use crate::model::{Model, State};
use crate::reduction::goes_first;
use crate::report::{Report, Verdict};
use crate::step::{SERVERS, STEPS, Step};
use std::ops::ControlFlow;
use zab::InjectedBugs;
use zabsim_bugs::Component;
use zabsim_collections::LookupSet;
use zabsim_types::{Error, error};

/// The maximum number of event outcomes that the model caches. Each takes a few kilobytes.
const CACHE_CAPACITY: usize = 1 << 16;

/// The number of new states between two progress reports.
const PROGRESS_STATES: u64 = 1_000_000;

/// The bounds, injected bugs and limits of a search.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Options {
    /// The limits of each execution.
    pub bounds: Bounds,
    /// The bugs to inject into all servers.
    pub bugs: InjectedBugs,
    /// The number of states after which the search stops without a verdict. A state takes up to 60
    /// bytes while the table grows.
    pub states_max: u64,
    /// Whether to use partial-order reduction, which skips states but no violation.
    pub reduction: bool,
}

impl Options {
    /// The default of `states_max`, whose table needs up to 0.9 GB.
    pub const STATES_MAX: u64 = 25_000_000;

    /// Returns the options for a search of the correct protocol, with reduction.
    pub const fn new(bounds: Bounds) -> Options {
        Options {
            bounds,
            bugs: InjectedBugs::NONE,
            states_max: Options::STATES_MAX,
            reduction: true,
        }
    }
}

/// Explores every execution within the bounds. Calls `progress` with the number of states after
/// each million. Fails if the bounds are invalid, or if an injected bug belongs to a component
/// other than ZAB.
pub fn explore(options: &Options, progress: &mut dyn FnMut(u64)) -> Result<Report, Error> {
    options.bounds.validate()?;
    for bug in options.bugs.members() {
        use Component::{Application, Client, Recipe, Service};
        if let component @ (Service | Client | Recipe | Application) = bug.entry().room {
            return Err(error!(
                "{bug} is a bug in the {}, but only ZAB is explored",
                component.name()
            )
            .hint("inject it with `zabsim run` or `zabsim campaign`"));
        }
    }
    Ok(search(options, CACHE_CAPACITY, progress).0)
}

/// Like [`explore`] for valid options. Also returns the sum of the hashes of the final states, so
/// that tests can compare searches. A state is final if no step is possible in it.
pub(crate) fn search(
    options: &Options,
    cache_capacity: usize,
    progress: &mut dyn FnMut(u64),
) -> (Report, u128) {
    let mut search = Search {
        options,
        progress,
        model: Model::new(options.bounds, options.bugs, cache_capacity),
        visited: LookupSet::new(),
        final_states: 0,
        path: Vec::new(),
        report: Report::new(options.bounds, options.bugs),
    };
    let flow = match search.model.initial() {
        Ok(state) => search.visit(&state),
        Err(_) => ControlFlow::Break(Stop::Violation),
    };
    search.report.verdict = match flow {
        ControlFlow::Continue(()) => Verdict::Complete,
        ControlFlow::Break(Stop::StateLimit) => Verdict::StateLimit,
        ControlFlow::Break(Stop::Violation) => Verdict::Violated(Counterexample::new(
            options.bounds,
            options.bugs,
            &search.path,
        )),
    };
    (search.report, search.final_states)
}

/// Why a search ends early.
enum Stop {
    StateLimit,
    /// The last step of the search's path violates a check.
    Violation,
}

struct Search<'a> {
    options: &'a Options,
    progress: &'a mut dyn FnMut(u64),
    model: Model,
    /// The hashes of the visited states.
    visited: LookupSet<u128>,
    /// The wrapping sum of the hashes of the states in which no step is possible.
    final_states: u128,
    /// The steps from the initial state to the current one.
    path: Vec<Step>,
    report: Report,
}

impl Search<'_> {
    /// Explores the executions that continue from `state`, unless it was visited before.
    fn visit(&mut self, state: &State) -> ControlFlow<Stop> {
        let hash = hash_of(state);
        if self.visited.contains(&hash) {
            return ControlFlow::Continue(());
        }
        self.count(state)?;
        self.visited.insert(hash);
        let only = self
            .options
            .reduction
            .then(|| goes_first(&mut self.model, state))
            .flatten();
        let mut is_final = true;
        for &step in STEPS.iter() {
            if only.is_some() && step.actor() != only {
                continue;
            }
            let Some(transition) = self.model.step(state, step) else {
                continue;
            };
            is_final = false;
            self.report.transitions += 1;
            self.path.push(step);
            match &transition.next {
                Ok(next) => self.visit(next)?,
                Err(_) => return ControlFlow::Break(Stop::Violation),
            }
            self.path.pop();
        }
        if is_final {
            self.final_states = self.final_states.wrapping_add(hash);
        }
        ControlFlow::Continue(())
    }

    /// Counts a new state, unless it exceeds the limit.
    fn count(&mut self, state: &State) -> ControlFlow<Stop> {
        let report = &mut self.report;
        if report.states >= self.options.states_max {
            return ControlFlow::Break(Stop::StateLimit);
        }
        report.states += 1;
        report.depth = report.depth.max(self.path.len());
        for server in SERVERS {
            let epoch = state.node(server).peer.current_epoch().0;
            report.highest_epoch = report.highest_epoch.max(epoch);
        }
        if report.states.is_multiple_of(PROGRESS_STATES) {
            (self.progress)(report.states);
        }
        ControlFlow::Continue(())
    }
}
