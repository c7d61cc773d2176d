//! Runs a test whose setup and input come from proptest's strategies.
//!
//! The seed generates the input. The runs that shrink a failing input print and save nothing, and
//! only the smallest input goes through an ordinary [`Session`](super::session::Session). Its
//! record stores a [`Recipe`], so the `zabsim` command and a regression get the same input after a
//! fix.

use super::closure::Closure;
use super::exercise::Exercise;
use super::reporter::Reporter;
use super::session::{or_fail, scripted};
use super::{Setup, SetupInternals, Sim, call, determinism, requests, store};
use proptest::strategy::{Strategy, ValueTree};
use proptest::test_runner::{Config, RngAlgorithm, TestRng, TestRunner};
use std::cell::RefCell;
use std::fmt::{self, Debug};
use std::panic::Location;
use zabsim_driver::cargo::{Code, REQUEST_VARIABLE, SCRIPT_FILE, TestCall};
use zabsim_driver::{Deadline, Variables};
use zabsim_engine::directed::LocalBody;
use zabsim_engine::run::RunOutcome;
use zabsim_types::cause::digest;
use zabsim_types::visible::shown;
use zabsim_types::{Error, error};

/// The maximum number of runs that shrink an input.
const SHRINK_RUNS_MAX: usize = 1_000;

/// The way to generate an input again.
#[derive(Clone, Default)]
struct Recipe {
    seed: u64,
    /// The calls on the value tree: `s` for `simplify`, and `c` for `complicate`.
    steps: String,
    /// A hash of the input, which reveals that a strategy has changed. It is empty if unknown.
    digest: String,
}

impl Recipe {
    fn parse(text: &str) -> Result<Recipe, Error> {
        let parse = || match Vec::from_iter(text.split(':'))[..] {
            [seed, steps, digest] if steps.len() <= SHRINK_RUNS_MAX => Some(Recipe {
                seed: seed.parse().ok()?,
                steps: steps
                    .chars()
                    .map(|step| "sc".contains(step).then_some(step))
                    .collect::<Option<_>>()?,
                digest: digest.into(),
            }),
            _ => None,
        };
        parse().ok_or(error!("invalid `input` {text:?}").hint("restore or delete the file"))
    }
}

impl fmt::Display for Recipe {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}:{}", self.seed, self.steps, self.digest)
    }
}

/// One call of `strategy::check`.
struct Property<'a, S: Strategy<Value = (Setup, T)>, T> {
    strategy: S,
    test: &'a (dyn Fn(Sim, T) -> LocalBody + Sync),
    reporter: Reporter,
    location: &'static Location<'static>,
    variables: Variables,
    /// `Ok` once some input has checked its `held` deadlines, or `None` before the first input.
    deadlines: RefCell<Option<Result<(), Error>>>,
}

/// Implements `strategy::check`.
#[track_caller]
pub(crate) fn check<T: Clone + Debug + Sync>(
    seeds: &mut dyn Iterator<Item = u64>,
    strategy: impl Strategy<Value = (Setup, T)>,
    test: &(dyn Fn(Sim, T) -> LocalBody + Sync),
) {
    let location = Location::caller();
    let property = Property {
        strategy,
        test,
        reporter: Reporter::new(call::begin(location), location),
        location,
        variables: or_fail(Variables::read()),
        deadlines: RefCell::default(),
    };
    or_fail(property.dispatch(seeds));
    call::end();
}

impl<S: Strategy<Value = (Setup, T)>, T: Clone + Debug + Sync> Property<'_, S, T> {
    fn dispatch(&self, declared: &mut dyn Iterator<Item = u64>) -> Result<(), Error> {
        if let Some(saved) = self.saved_input() {
            let recipe = saved.map_or(Ok(Recipe::default()), |text| Recipe::parse(&text))?;
            return self.report(recipe, self.variables.clone());
        }
        let selection = self.variables.select(|| match self.variables.is_search() {
            true => (1..=u64::MAX).into(),
            false => declared.collect(),
        });
        if self.variables.seed.is_none() {
            self.run_regressions()?;
        }
        let (mut runs, mut exercise) = (0, Exercise::default());
        for seed in selection.seeds.iter() {
            if !selection.deadline.admits(runs) {
                break;
            }
            runs += 1;
            let tree = self.tree(seed)?;
            let outcome = self.execute(seed, tree.current(), &mut exercise)?;
            if runs == 1 && outcome.report.violation.is_none() {
                let mut runs = [
                    outcome.clone(),
                    self.execute(seed, tree.current(), &mut Exercise::default())?,
                ];
                runs.iter_mut()
                    .filter(|run| run.report.violation.is_none())
                    .for_each(RunOutcome::redact);
                if let Some(difference) = determinism::difference(&runs[0], &runs[1]) {
                    return Err(error!("seed {seed}: fail\n{}", shown(&difference)));
                }
            }
            if let Some(violation) = outcome.report.violation {
                let recipe = self.shrink(seed, tree, &violation.check, selection.deadline)?;
                let seed = Some(seed);
                self.report(
                    recipe,
                    Variables {
                        seed,
                        ..Variables::default()
                    },
                )?;
                return Err(error!("the input passed when it ran again")
                    .hint("keep no state outside the simulation"));
            }
        }
        if runs == 0 {
            return Err(zabsim_driver::SetError::NoSeeds.into());
        }
        if self.variables.seed.is_none() {
            self.deadlines.take().transpose()?;
        }
        self.reporter.print(&format!("{runs} inputs passed"));
        self.reporter
            .report_exercise(&exercise, self.variables.seed.is_none())
    }

    /// If a command or `ZABSIM_VERIFY` asks for a saved failure, returns that failure's input. The
    /// inner value is `None` if the failure belongs to another call.
    fn saved_input(&self) -> Option<Option<String>> {
        let record = match (std::env::var_os(REQUEST_VARIABLE), self.variables.verify) {
            (Some(directory), _) => requests::requested_record(directory.as_ref()),
            (None, Some(seed)) => (self.reporter.address(seed, None).directory)
                .and_then(|directory| store::read_record(&directory.join(SCRIPT_FILE)).ok()),
            (None, None) => return None,
        };
        Some(record.and_then(|record| self.own_input(record.test)))
    }

    fn own_input(&self, call: TestCall) -> Option<String> {
        let own = &self.reporter.test;
        let is_own = call.has_same_test(own) && call.location == own.location;
        call.input.filter(|_| is_own)
    }

    fn run_regressions(&self) -> Result<(), Error> {
        for (file, record) in store::regressions(&self.reporter.test)? {
            if let Some(text) = self.own_input(record.test) {
                let recipe = Recipe::parse(&text).map_err(|error| error.within(file.display()))?;
                self.with_input(recipe, &|setup, code, reporter| {
                    setup
                        .session(&|run| code(run), Variables::default())
                        .run_regressions(reporter)
                })?;
            }
        }
        super::regressions::require_tests(&self.reporter, &|_| false)
    }

    fn tree(&self, seed: u64) -> Result<S::Tree, Error> {
        let key = [seed.to_le_bytes(); 4].concat();
        let rng = TestRng::from_seed(RngAlgorithm::ChaCha, &key);
        // These are proptest's defaults. They affect the input, so no variable may override them.
        let config = Config {
            cases: 256,
            max_local_rejects: 65_536,
            max_global_rejects: 1_024,
            max_flat_map_regens: 1_000_000,
            max_default_size_range: 100,
            ..Config::default()
        };
        let tree = self
            .strategy
            .new_tree(&mut TestRunner::new_with_rng(config, rng));
        tree.map_err(|reason| error!("the strategy generated no input for seed {seed}: {reason}"))
    }

    /// Calls `act` with the code of the test for `input`.
    fn with_code<R>(&self, (setup, input): &(Setup, T), act: impl FnOnce(Code<'_>) -> R) -> R {
        let (closure, test) = (Closure::new(&setup.held, &setup.profile), self.test);
        let create = |sim| test(sim, input.clone());
        let result = act(&|run| closure.prepare_local(run, &create));
        if *self.deadlines.borrow() != Some(Ok(())) {
            self.deadlines.replace(Some(closure.require_checked()));
        }
        result
    }

    /// Runs an input silently.
    fn execute(
        &self,
        seed: u64,
        value: (Setup, T),
        exercise: &mut Exercise,
    ) -> Result<RunOutcome, Error> {
        let case = scripted(&value.0.case(None), value.0.script.as_ref())?.generate(seed);
        let outcome = self.with_code(&value, |code| code(case.variation())(None, false));
        exercise.add(&case, &outcome);
        Ok(outcome)
    }

    /// Returns the smallest input in `tree` that violates `check`.
    fn shrink(
        &self,
        seed: u64,
        mut tree: S::Tree,
        check: &str,
        deadline: Deadline,
    ) -> Result<Recipe, Error> {
        let (mut steps, mut best, mut has_failed) = (String::new(), 0, true);
        while steps.len() < SHRINK_RUNS_MAX && !deadline.has_passed() {
            match has_failed {
                true if tree.simplify() => steps.push('s'),
                false if tree.complicate() => steps.push('c'),
                _ => break,
            }
            let outcome = self.execute(seed, tree.current(), &mut Exercise::default())?;
            has_failed = outcome
                .report
                .violation
                .is_some_and(|found| found.check == check);
            best = if has_failed { steps.len() } else { best };
        }
        steps.truncate(best);
        Ok(Recipe {
            seed,
            steps,
            digest: String::new(),
        })
    }

    /// Handles an input as any other test does, which prints and saves a failure.
    fn report(&self, recipe: Recipe, variables: Variables) -> Result<(), Error> {
        self.with_input(recipe, &|setup, code, reporter| {
            (setup.session(&|run| code(run), variables.clone()))
                .dispatch(reporter, &mut std::iter::empty())
        })
    }

    /// Generates the input of `recipe` and calls `act`. Adds the input to an error.
    fn with_input(&self, mut recipe: Recipe, act: &Act<'_>) -> Result<(), Error> {
        let mut tree = self.tree(recipe.seed)?;
        for step in recipe.steps.chars() {
            _ = if step == 's' {
                tree.simplify()
            } else {
                tree.complicate()
            };
        }
        let value = tree.current();
        let text = format!("{:?}", value.1);
        if recipe.digest.is_empty() {
            recipe.digest = digest([&*text]);
        } else if recipe.digest != digest([&*text]) {
            return Err(error!(
                "undecided: a strategy has changed, so it no longer generates the saved input"
            )
            .hint(
                "write the input that failed into a test of its own, and delete the saved failure",
            ));
        }
        let call = TestCall {
            input: Some(recipe.to_string()),
            ..self.reporter.test.clone()
        };
        let (setup, reporter) = (&value.0, Reporter::new(call, self.location));
        self.with_code(&value, |code| act(setup, code, &reporter)).map_err(|message| {
            let ensemble = &setup.plan.ensemble;
            error!(
                "minimal input: {}\nensemble: {} voters, {} observers, session timeout {} ms\n{message}",
                shown(&text),
                ensemble.voters,
                ensemble.observers,
                setup.plan.session_timeout_ms
            )
        })
    }
}

/// Runs a test with its setup and its code.
type Act<'a> = dyn Fn(&Setup, Code<'_>, &Reporter) -> Result<(), Error> + 'a;
