//! The released [`Scenario`]. It has no field for the `tree` key, so it stores that path in its
//! plan's `Rules::first_configuration`.

use super::expect::Expect;
use crate::engine::Family;
use crate::engine::format::{self as engine, Dialect, FormatError, LoadedTree};
use std::collections::BTreeMap;
use std::sync::Arc;
use zabsim_simulator::ProgramSpec;
use zabsim_simulator::plan::{Plan, ScriptedOp};
use zabsim_types::internal::released::{Released, exactly, expect_exactly};
use zabsim_workloads::{ClaimKeys, Hold, Workload};

/// Marks a value of `Rules::first_configuration` as the path of a tree.
const PREFIX: &str = "tree=";

/// A parsed scenario file.
#[derive(Clone, PartialEq, Debug)]
pub struct Scenario {
    /// The simulator's plan: the ensemble, the environment, and the scripted faults and operations.
    pub plan: Plan,
    /// The workloads that the clients run.
    pub workloads: Vec<Workload>,
    /// The scripted locks, elections and claims (`[[hold]]`).
    pub holds: Vec<Hold>,
    /// The `claims`, `releases` and `as_holder_of` keys of the explicit operations (`[[op]]`), by
    /// index in `plan.ops`. They state which resources a client assumes that it holds.
    pub beliefs: BTreeMap<usize, ClaimKeys>,
    /// The unmodified programs that run in the simulator (`[[program]]`).
    pub programs: Vec<ProgramSpec>,
    /// The profile for random faults. `None` means that only scripted faults fire.
    pub random: Option<String>,
    /// Whether the scenario is fully generated: the seed also determines the ensemble, environment,
    /// clients and workloads.
    pub whole: bool,
    /// The expectations that a run must meet.
    pub expect: Expect,
    /// The default seed, if any. It lets a saved failure reproduce from its file alone.
    pub seed: Option<u64>,
}

impl Released for Scenario {
    type Engine = engine::Scenario;

    fn to_engine(&self) -> engine::Scenario {
        let mut plan = self.plan.to_engine();
        let tree = self.tree_source().map(str::to_owned);
        plan.ensemble
            .rules
            .first_configuration
            .take_if(|_| tree.is_some());
        engine::Scenario {
            plan,
            tree,
            op_claims: self.beliefs.clone(),
            programs: self.programs.to_engine(),
            generate_all: self.whole,
            warnings: Default::default(),
            is_translated: Default::default(),
            workloads: self.workloads.clone(),
            holds: self.holds.clone(),
            random: self.random.clone(),
            expect: self.expect.to_engine(),
            seed: self.seed,
            strict: false,
            accepted: Vec::new(),
            variables: Default::default(),
            fault_selection: Default::default(),
        }
    }

    fn from_engine(engine: &engine::Scenario) -> Scenario {
        let mut scenario = Scenario {
            plan: Released::from_engine(&engine.plan),
            beliefs: engine.op_claims.clone(),
            programs: Released::from_engine(&engine.programs),
            whole: engine.generate_all,
            workloads: engine.workloads.clone(),
            holds: engine.holds.clone(),
            random: engine.random.clone(),
            expect: Released::from_engine(&engine.expect),
            seed: engine.seed,
        };
        if let Some(path) = &engine.tree {
            scenario.set_tree_source(path);
        }
        scenario
    }
}

impl Scenario {
    /// Parses and validates a scenario. `file` is the name to use in errors. A scenario that uses a
    /// feature for which this type has no field is an error.
    pub fn parse(file: &str, text: &str) -> Result<Scenario, FormatError> {
        let parsed = engine::Scenario::parse_with(file, text, Dialect::Released)?;
        // This type has no field for references, so it gets the values of the variables.
        let converted = match parsed.variables.is_empty() {
            true => exactly(&parsed).map_err(|error| error.to_string()),
            false => parsed.check_resolved(exactly),
        };
        converted.map_err(|message| FormatError {
            file: file.into(),
            line: 0,
            message,
        })
    }

    /// Formats the scenario as TOML. [`Scenario::parse`] reads it back as an equal scenario.
    pub fn to_toml(&self) -> String {
        self.to_engine().to_toml()
    }

    /// Keeps only the explicit operations for which `keep` returns true, with their expectations.
    pub fn retain_ops(&mut self, keep: impl Fn(usize, &ScriptedOp) -> bool) {
        let ops = self.plan.ops.clone();
        self.edit(|scenario| scenario.retain_ops(|index, _| keep(index, &ops[index])));
    }

    /// Keeps only the holds for which `keep` returns true, with their expectations.
    pub fn retain_holds(&mut self, keep: impl Fn(usize, &Hold) -> bool) {
        self.edit(|scenario| scenario.retain_holds(keep));
    }

    /// Whether a run starts real processes, for programs or for real servers.
    pub fn has_processes(&self) -> bool {
        self.to_engine().has_processes()
    }

    /// Whether faults wait until the programs are ready.
    pub fn waits_for_programs(&self) -> bool {
        self.to_engine().waits_for_programs()
    }

    /// Returns the time from which the times of operations and holds count, in microseconds. It is
    /// the end of the warm-up in a scenario without programs, and otherwise 0.
    pub fn clients_start_us(&self) -> u64 {
        self.to_engine().clients_start_us()
    }

    /// Whether a warm-up would save time, without changing what the scenario tests.
    ///
    /// A scenario with programs benefits if its faults already wait for them. A scenario with only
    /// real servers benefits unless a script or an expectation may depend on a fresh ensemble.
    pub fn benefits_from_warm_up(&self) -> bool {
        self.to_engine().benefits_from_warm_up()
    }

    /// Whether seeds may generate focused scenarios from this one. A focused scenario always has
    /// faults and uses only built-in servers and clients, so this scenario must be fully generated,
    /// have random faults and start no real processes.
    pub fn may_be_focused(&self) -> bool {
        self.to_engine().may_be_focused()
    }

    /// Whether the scenario has a fault profile other than `calm`.
    pub fn has_random_faults(&self) -> bool {
        self.to_engine().has_random_faults()
    }

    /// Adds a warm-up with the default length and `seed`, unless the scenario has one. `None`
    /// derives the seed from each run's seed.
    pub fn add_warm_up(&mut self, seed: Option<u64>) {
        self.edit(|scenario| scenario.add_warm_up(seed));
    }

    /// Returns the concrete scenario for `seed`, with its random faults appended to the scripted
    /// ones. A fully generated scenario also gets its ensemble and workloads. Only the workloads'
    /// own choices remain random, and the same seed reproduces them. With programs, the profile
    /// `standard` also remains, because it chooses its faults during the run.
    pub fn draw(&self, seed: u64) -> Scenario {
        expect_exactly(&self.to_engine().generate(seed))
    }

    /// Like [`draw`](Scenario::draw), but a fully generated scenario uses `family` instead of the
    /// family that the seed selects. [`Family::Focused`] falls back to [`Family::General`] if the
    /// scenario cannot be focused.
    pub fn generate_from(&self, family: Family, seed: u64) -> Scenario {
        expect_exactly(&self.to_engine().generate_from(family, seed))
    }

    /// The path in the `tree` key, or `None` if the servers start empty.
    pub fn tree_source(&self) -> Option<&str> {
        self.plan.first_configuration()?.strip_prefix(PREFIX)
    }

    /// Sets the `tree` key.
    pub fn set_tree_source(&mut self, path: &str) {
        self.plan
            .set_first_configuration(Some(&format!("{PREFIX}{path}")));
    }

    /// Removes the `tree` key and returns its value.
    pub fn take_tree_source(&mut self) -> Option<String> {
        let path = self.tree_source()?.to_owned();
        self.plan.set_first_configuration(None);
        Some(path)
    }

    /// Reads the tree that the `tree` key names, or returns `None` without that key. A process
    /// reads each path once, and all later runs share the result.
    pub fn load_tree(&self) -> Result<Option<Arc<LoadedTree>>, String> {
        self.to_engine().load_tree()
    }

    /// Changes the scenario through the engine's type.
    pub(super) fn edit(&mut self, change: impl FnOnce(&mut engine::Scenario)) {
        let mut scenario = self.to_engine();
        change(&mut scenario);
        *self = expect_exactly(&scenario);
    }
}
