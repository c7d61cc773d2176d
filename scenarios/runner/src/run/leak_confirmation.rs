//! Confirms a suspected leak with a run that disconnects the program repeatedly.
//!
//! That run has a fixed seed and no other faults, so its result depends only on the scenario and
//! the suspicion, and is computed once. The result is a warning. It never changes a verdict,
//! because the run that raised the suspicion could not reproduce it.

use super::{Finished, RunSettings, run_as};
use zabsim_format::format::{Expect, Scenario};
use zabsim_simulator::ExtraRuns;
use zabsim_simulator::account::Warning;
use zabsim_simulator::recovery::Basis;
use zabsim_simulator::spec::{
    Action, Fault, Hint, HintLevel, ProgramFault, SuspectedLeak, Trigger,
};
use zabsim_types::Time;
use zabsim_types::text::duration;

const SEED: u64 = 1;

/// The number of faults.
const REPEATS: u64 = 8;

/// The time before each fault, in microseconds. It covers a client's usual delay before it
/// reconnects.
const INTERVAL_US: u64 = 8_000_000;

/// Returns a warning for each suspicion of `finished`, a run of `scenario`, that is confirmed.
pub fn confirmed_leaks(
    cache: &ExtraRuns,
    scenario: &Scenario,
    finished: &Finished,
) -> Vec<Warning> {
    let suspects = finished.captured.suspected_leaks.iter();
    let suspects = suspects.filter(|_| finished.report.as_expected());
    Vec::from_iter(suspects.filter_map(|suspect| {
        cache.with_result(ExtraRuns::key(&(scenario.to_toml(), suspect)), |known| {
            known
                .get_or_insert_with(|| confirm(scenario, suspect))
                .clone()
        })
    }))
}

fn confirm(scenario: &Scenario, suspect: &SuspectedLeak) -> Option<Warning> {
    let (key, fault) = match suspect.needs_expiry {
        true => ("client_expire", ProgramFault::Expire),
        false => ("client_move", ProgramFault::Reset),
    };
    let mut repeated = scenario.with_listed_aims([]);
    repeated.expect = Expect::default();
    repeated.plan.branching = Default::default();
    repeated.plan.safety_us = (REPEATS + 1) * INTERVAL_US;
    let faults = (1..=REPEATS).map(|number| Fault {
        label: format!("repeat-{number}"),
        trigger: Trigger::At(Time(number * INTERVAL_US)),
        action: Action::Program {
            programs: vec![suspect.program.clone()],
            fault: fault.clone(),
        },
        lasts_us: None,
        generated: false,
        aim: None,
    });
    repeated.plan.faults = faults.collect();
    // Scripted operations and holds can refer to the removed faults.
    repeated.retain_ops(|_, _| false);
    repeated.retain_holds(|_, _| false);
    for program in &mut repeated.programs {
        let level = match program.name == suspect.program {
            true => HintLevel::Warn,
            false => HintLevel::Off,
        };
        program.host.hints.push((Hint::Leak, level));
    }
    let settings = RunSettings {
        basis: Basis::Nothing,
        ..RunSettings::default()
    };
    let report = run_as(&repeated, &scenario.plan.name, SEED, settings).report;
    let (hint, message) = Hint::warnings(&report).find(|(hint, _)| *hint == Hint::Leak)?;
    let message = format!(
        "{message}\nhint: a separate run confirmed this; to reproduce it, inject \
         `{key} = \"{}\"` {REPEATS} times, {} apart",
        suspect.program,
        duration(INTERVAL_US)
    );
    Some(Warning::of_hint(hint, message))
}
