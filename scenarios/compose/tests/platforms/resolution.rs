//! Tests that the translation applies each platform's defaults and notices its rejections.

use super::*;

fn reports_invalid_input(outcome: &Outcome) -> bool {
    let is_report = |warning: &String| warning.contains(" rejects ") || warning.contains("unknown");
    outcome.warnings.iter().any(is_report)
}

#[test]
fn an_input_and_its_resolved_form_have_the_same_translation() {
    let mut problems = Vec::new();
    for platform in PLATFORMS {
        for (input, resolved) in platform.cases("resolved") {
            let [short, long] =
                [&input, &resolved.to_string()].map(|text| platform.translate(text));
            match (short, long) {
                (Ok(short), Ok(long)) if short == long && !reports_invalid_input(&short) => {}
                (Ok(short), Ok(long)) => {
                    let [short, long] = [short, long]
                        .map(|outcome| format!("{}{:#?}", outcome.scenario, outcome.warnings));
                    let only = |own: &str, other: &str| {
                        let is_new = |line: &&str| other.lines().all(|known| known != *line);
                        Vec::from_iter(own.lines().filter(is_new)).join("\n    ")
                    };
                    let (lost, added) = (only(&short, &long), only(&long, &short));
                    problems.push(format!("{input}\n  - {lost}\n  + {added}"));
                }
                (Err(error), _) | (_, Err(error)) => problems.push(format!("{input}\n  {error}")),
            }
        }
    }
    assert_none(&problems);
}

#[test]
fn a_rejected_input_gets_an_error_or_a_warning() {
    let mut problems = Vec::new();
    for platform in PLATFORMS {
        for (input, rejection) in platform.cases("rejection") {
            let result = platform.translate(&input);
            if result.is_ok_and(|outcome| !reports_invalid_input(&outcome)) {
                problems.push(format!("{input}\n  {rejection}"));
            }
        }
    }
    assert_none(&problems);
}
