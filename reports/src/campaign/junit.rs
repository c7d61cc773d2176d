//! Renders a campaign's summary as JUnit XML, for CI systems.

use crate::reproduce::typed;
use quick_junit::{NonSuccessKind, Report, TestCase, TestCaseStatus, TestSuite};
use std::time::Duration;
use zabsim_types::campaign::Failure;
use zabsim_types::summary::Summary;
use zabsim_types::visible::shown;
use zabsim_types::{Error, error};

/// Renders JUnit XML, with one test case per passing scenario and one per distinct failure.
pub fn junit(summary: &Summary) -> Result<String, Error> {
    let mut report = Report::new("zabsim campaign");
    report.set_time(Duration::from_millis(summary.wall_ms));
    for scenario in &summary.scenarios {
        let mut suite = TestSuite::new(shown(&scenario.name));
        let failures = summary.failures.iter();
        let scenario_failures: Vec<&Failure> = failures
            .filter(|failure| {
                let mut runs = failure.seeds.iter();
                runs.any(|run| run.scenario == scenario.name)
            })
            .collect();
        if scenario_failures.is_empty() {
            let name = format!("{} runs", scenario.runs);
            suite.add_test_case(TestCase::new(name, TestCaseStatus::success()));
        }
        for failure in scenario_failures {
            suite.add_test_case(failed_test_case(
                failure,
                &summary.bug_id(failure),
                &scenario.name,
            ));
        }
        report.add_test_suite(suite);
    }
    let text = report
        .to_string()
        .map_err(|error| error!("cannot serialize the JUnit report: {error}"))?;
    // Jenkins' schema allows `skipped` on each suite, but not on the root element.
    Ok(text.replacen(" skipped=\"0\"", "", 1))
}

/// Builds the test case of a failure, with the commands that reproduce it in `scenario`.
fn failed_test_case(failure: &Failure, bug_id: &str, scenario: &str) -> TestCase {
    let kind = match failure.verdict.as_str() {
        "fail" | "stuck" | "diverged" => NonSuccessKind::Failure,
        _ => NonSuccessKind::Error,
    };
    let mut status = TestCaseStatus::non_success(kind);
    status.set_type(shown(&failure.verdict));
    status.set_message(shown(failure.message.lines().next().unwrap_or_default()));
    let commands: Vec<String> = failure
        .seeds
        .iter()
        .filter(|run| run.scenario == scenario)
        .map(|run| typed(&run.reproduce))
        .collect();
    status.set_description(shown(&format!(
        "{}\n{}",
        failure.message,
        commands.join("\n")
    )));
    let name = format!("{} {bug_id}", failure.check);
    TestCase::new(shown(&name), status)
}

#[cfg(test)]
mod tests {
    use super::super::tests::summary;
    use super::*;

    #[test]
    fn a_shared_failure_fails_each_scenario_with_its_own_commands() {
        let mut summary = summary();
        let run = &mut summary.failures[0].seeds[1];
        run.scenario = "standard".to_string();
        run.reproduce = run.reproduce.replace("swarm", "standard");
        let xml = junit(&summary).expect("the report serializes");
        let (standard, swarm) = xml.split_once("</testsuite>").expect("two suites");
        assert!(
            standard.contains("run standard") && !standard.contains("run swarm"),
            "{xml}"
        );
        assert!(
            swarm.contains("run swarm") && !swarm.contains("run standard"),
            "{xml}"
        );
    }

    #[test]
    fn junit_groups_failures_by_scenario_and_escapes_xml() {
        insta::assert_snapshot!(junit(&summary()).expect("the report serializes"));
    }
}
