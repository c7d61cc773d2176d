//! The value of `ZABSIM_BRANCH`, which reproduces a guided run together with its seed.

use super::store;
use std::path::Path;
use zabsim_driver::Derivable;
use zabsim_driver::cargo::{Case, SCRIPT_FILE, TestCall};
use zabsim_engine::faults::aimed::AIMED_KINDS;
use zabsim_engine::spec::{BranchPoint, FaultGoal};
use zabsim_types::visible::visible_json;
use zabsim_types::{Error, error};

pub(super) const VARIABLE: &str = "ZABSIM_BRANCH";

/// The value for a run whose faults are too many for a command. Its saved script has them.
const SAVED: &str = "saved";

/// The branch points and goals of aimed faults. They have no field names, to keep a command short.
type Encoded = (Vec<(u64, u64)>, Vec<(u64, String, String, String)>);

/// Returns the value for a derived case. It is safe in single quotes.
pub fn text(case: &Case) -> String {
    if !case.is_aimed() {
        return SAVED.into();
    }
    let points = case
        .plan
        .branching
        .points
        .iter()
        .map(|it| (it.at_us, it.parent_seed));
    let goals = case
        .goals
        .iter()
        .map(|it| (it.after_us, &it.target, &it.site, &it.kind));
    let json = serde_json::json!([Vec::from_iter(points), Vec::from_iter(goals)]);
    visible_json(&json.to_string()).replace('\'', "\\u0027")
}

/// Returns `test` on the branch `text`. `saved` is the directory of the seed's saved run.
pub fn follow(test: &Case, call: &TestCall, text: &str, saved: &Path) -> Result<Case, Error> {
    if text == SAVED {
        let record = store::read_record(&saved.join(SCRIPT_FILE))
            .map_err(|error| error!("it needs the saved run: {error}"))?;
        let may_be_the_call = record.test.call == call.call || !record.test.failed_calls.is_empty();
        return match record.test.location == call.location && may_be_the_call {
            true => test.with_script(&record.script),
            false => Ok(test.clone()),
        };
    }
    let (points, goals): Encoded = serde_json::from_str(text).map_err(|it| it.to_string())?;
    if !points.is_sorted_by(|earlier, later| earlier.0 < later.0) {
        return Err("its times are out of order".into());
    }
    let mut case = test.with_processes();
    // The command's filter can also select tests to which the branch does not apply.
    if !case.is_aimed() {
        return Ok(test.clone());
    }
    case.plan.branching.points = points
        .iter()
        .map(|it| BranchPoint::new(it.0, it.1))
        .collect();
    for (after_us, target, site, kind) in goals {
        if AIMED_KINDS.iter().all(|it| it.name != kind) {
            return Err(error!("unknown kind of fault {kind:?}"));
        }
        case.goals.push(FaultGoal {
            after_us,
            target,
            site,
            kind,
        });
    }
    Ok(case)
}
