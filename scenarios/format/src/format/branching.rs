//! Reads and writes `[warm_up]` and `[[branch]]`. These tables let runs share their beginning. A
//! *warm-up* is a fault-free period in which the system starts, and a *branch point* is a time at
//! which a run changes its seed.

use super::reader::{FormatError, Table, Value};
use super::{Expect, Scenario, duration_text};
use zabsim_driver::syntax::fault::read_branches;
use zabsim_simulator::seed_text;
use zabsim_simulator::spec::{Branching, WarmUp};

/// The maximum number of branch points.
const BRANCHES_MAX: usize = 100;

impl Scenario {
    /// Whether a run starts real processes, for programs or for real servers.
    pub fn has_processes(&self) -> bool {
        !self.programs.is_empty() || self.plan.ensemble.real_servers.is_some()
    }

    /// Whether faults wait until the programs are ready.
    pub fn waits_for_programs(&self) -> bool {
        (self.programs.iter()).any(|program| program.host.delays_faults())
    }

    /// Returns the time from which the times of operations and holds count, in microseconds. It is
    /// the end of the warm-up in a scenario without programs, and otherwise 0.
    pub fn clients_start_us(&self) -> u64 {
        let warm_up = self.plan.branching.warm_up;
        let warm_up = warm_up.filter(|_| self.programs.is_empty());
        warm_up.map_or(0, |warm_up| warm_up.length_us(false))
    }

    /// Whether a warm-up would save time, without changing what the scenario tests.
    ///
    /// A scenario with programs benefits if its faults already wait for them. A scenario with only
    /// real servers benefits unless a script or an expectation may depend on a fresh ensemble.
    pub fn benefits_from_warm_up(&self) -> bool {
        if self.generate_all || !self.plan.branching.is_empty() {
            return false;
        }
        if !self.programs.is_empty() {
            return self.waits_for_programs();
        }
        self.has_processes() && !self.has_script()
    }

    /// Whether the scenario specifies faults, operations, holds or expectations.
    pub(crate) fn has_script(&self) -> bool {
        let plan = &self.plan;
        let has_steps = !(plan.faults.is_empty() && plan.ops.is_empty() && self.holds.is_empty());
        has_steps || self.expect != Expect::default()
    }

    /// Adds a warm-up with the default length and `seed`, unless the scenario has one. `None`
    /// derives the seed from each run's seed.
    pub fn add_warm_up(&mut self, seed: Option<u64>) {
        let mut branching = self.plan.branching.clone();
        branching.warm_up.get_or_insert_with(|| {
            let mut warm_up = WarmUp::default();
            warm_up.seed = seed;
            warm_up
        });
        self.plan.branching = branching;
    }
}

/// Reads `[warm_up]` and `[[branch]]`, if present, into the plan of `scenario`.
pub(super) fn read(top: &Table<'_>, scenario: &mut Scenario) -> Result<(), FormatError> {
    let mut branching = Branching::default();
    if let Some(value) = top.get("warm_up") {
        let (table, mut warm_up) = (value.table("[warm_up]")?, WarmUp::default());
        warm_up.seed = table.optional("seed", Value::seed)?;
        warm_up.duration_us = table.optional("duration", Value::duration_us)?;
        table.finish()?;
        branching.warm_up = Some(warm_up);
    }
    branching.points = read_branches(top, BRANCHES_MAX)?;
    scenario.plan.branching = branching;
    Ok(())
}

/// Returns the `[warm_up]` and `[[branch]]` tables as TOML.
pub(super) fn write(branching: &Branching) -> String {
    let mut out = String::new();
    if let Some(warm_up) = branching.warm_up {
        out += "\n[warm_up]\n";
        if let Some(seed) = warm_up.seed {
            out += &format!("seed = \"{}\"\n", seed_text(seed));
        }
        if let Some(duration_us) = warm_up.duration_us {
            out += &format!("duration = \"{}\"\n", duration_text(duration_us));
        }
    }
    for point in &branching.points {
        out += &format!(
            "\n[[branch]]\nat = \"{}\"\nparent_seed = \"{}\"\n",
            duration_text(point.at_us),
            seed_text(point.parent_seed)
        );
    }
    out
}
