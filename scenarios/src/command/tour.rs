//! The short tour that `zabsim` runs without arguments.

use super::Output;
use zabsim_format::library;
use zabsim_reports::render_without_hints;
use zabsim_runner::run::run_scenario;
use zabsim_types::Error;

/// The tour's scenario. It contains a common locking bug, so that a new user first sees zabsim
/// detect one.
const SCENARIO: &str = "article-lock-deleted-by-path";
const SEED: u64 = 1;

const INTRODUCTION: &str = "\
zabsim runs ZooKeeper servers and clients in a deterministic simulation, injects faults, and checks
every operation. This example tests a common lock: a client creates a node to acquire the lock, and
deletes the node to release it.

";

const EXPLANATION: &str = "
Client c2 paused for longer than its session timeout, so c5 acquired the lock. When c2 resumed, it
released the lock by deleting the node, which now belonged to c5. That let c1 acquire the lock too.
";

const NEXT_STEPS: &str = "
This scenario and seed reproduce the same run on any machine. What to try next:
  zabsim run article-lock-deleted-by-path --out saved    save the run
  zabsim explain saved                                   explain the failure
  zabsim report saved                                    write an interactive HTML report
  zabsim run article-lock-deleted-by-path -v             print the full timeline and every check
  zabsim run leader-crash                                test correct locks during failovers
  zabsim run standard --seeds 1..200                     run many seeds and list the failures
  zabsim list                                            list scenarios, workloads, faults, checks
";

pub(super) fn tour(output: &mut Output<'_>) -> Result<u8, Error> {
    let scenario = library::find(SCENARIO).map_err(|error| error.to_string())?;
    output.print(INTRODUCTION);
    let finished = run_scenario(&scenario, SCENARIO, SEED, false);
    // Omit the hint to add `-v`, which only `zabsim run` accepts. The full command is printed
    // below.
    output.print(&render_without_hints(&finished.report));
    output.print(EXPLANATION);
    output.print(NEXT_STEPS);
    Ok(if finished.report.as_expected() {
        0
    } else {
        finished.report.verdict.exit_code().max(1)
    })
}
