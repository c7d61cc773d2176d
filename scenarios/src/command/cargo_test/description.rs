//! Converts a test's description of a run to a scenario.

use serde_json::from_value;
use zabsim_driver::cargo::Description;
use zabsim_format::format::Scenario;
use zabsim_simulator::spec::FaultGoal;
use zabsim_simulator::{ClaimSpec, ProgramSpec, RequiredHolder};
use zabsim_types::{Error, error};

pub(super) fn scenario(mut description: Description) -> Result<Scenario, Error> {
    let invalid = |error| {
        error!("cannot read the test's programs: {error}").hint("use the test's version of zabsim")
    };
    let mut scenario = Scenario::parse("test", "name = \"test\"").map_err(|it| it.to_string())?;
    (scenario.plan, scenario.strict) = (
        description.plan()?,
        (description.0["strict"] != true).then_some(false),
    );
    scenario.workloads.clear();
    let programs: Vec<_> = from_value(description.0["programs"].take()).map_err(invalid)?;
    for (name, run, copies, environment, restart_us, claims, host) in programs {
        let claim = |(what, from, until, lapse, grace_us, within_us)| ClaimSpec {
            what,
            from,
            until,
            lapse,
            grace_us,
            within_us,
        };
        let claims = Vec::into_iter(claims).map(claim).collect();
        scenario.programs.push(ProgramSpec {
            name,
            run,
            copies,
            environment,
            restart_us,
            claims,
            host,
        });
    }
    let held: Vec<_> = from_value(description.0["held"].take()).map_err(invalid)?;
    scenario.expect.held = held
        .into_iter()
        .map(|(what, within_us)| RequiredHolder { what, within_us })
        .collect();
    let goals: Option<Vec<_>> = from_value(description.0["goals"].take()).map_err(invalid)?;
    if let Some(goals) = goals {
        let goal = |(after_us, target, site, kind)| FaultGoal {
            after_us,
            target,
            site,
            kind,
        };
        scenario.random = Some("standard".into());
        scenario.fault_selection.goals = goals.into_iter().map(goal).collect();
    }
    Ok(scenario)
}
