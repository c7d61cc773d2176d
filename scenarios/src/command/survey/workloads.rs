//! Chooses the workloads for a deployment that declares no property, and writes their scenario
//! text.

use super::candidate::{Candidate, Server};
use super::losses;
use super::trial::Trial;
use regex::Regex;
use zabsim_format::format::{Scenario, zookeeper_workload};
use zabsim_simulator::spec::Plan;
use zabsim_types::text::{quoted, short};

/// The maximum length of a quoted error, in characters.
const ERROR_CHARS_MAX: usize = 200;

/// Returns the text of the candidates that got a response in the trial, and warns about the
/// services that remain idle.
pub(super) fn select(
    scenario: &Scenario,
    candidates: &mut [Candidate],
    trial: &Trial,
    warnings: &mut Vec<String>,
) -> String {
    let mut text = String::new();
    for candidate in candidates {
        let lines = trial.lines(&candidate.writer());
        let pattern = Regex::new(&candidate.system.acknowledgment).expect("the pattern is valid");
        let responses = Vec::from_iter(lines.iter().filter(|line| pattern.is_match(line)));
        let all = candidate.programs().join(", ");
        if candidate.is_http() {
            let has_responded = |server: &Server| {
                responses
                    .iter()
                    .any(|line| line.ends_with(&format!(" {}", server.address())))
            };
            candidate.servers.retain(has_responded);
            let checked = match candidate.servers.is_empty() {
                true => "its process is",
                false => "its process and its responses to plain HTTP requests are",
            };
            warnings.push(format!(
                "no client of yours uses {all}, so only {checked} checked\n\
                 hint: add your own workload (docs/guides/compose.md)"
            ));
        } else if responses.is_empty() {
            let last = lines
                .last()
                .map(|it| quoted(&short(it.clone(), ERROR_CHARS_MAX)));
            let printed = last.map(|it| format!("it printed {it}"));
            let reason = candidate.problem.clone().or(printed);
            warnings.push(format!(
                "the {} workload cannot start, so these services stay idle: {all}; {}\n\
                 hint: write it out with `zabsim init`, and add credentials or other settings",
                candidate.system.name,
                reason.unwrap_or("it got no response".into())
            ));
        }
        candidate.has_started = !responses.is_empty();
        if candidate.has_started {
            text += &candidate.text(scenario);
            text += &losses::accepted(candidate, trial.lines(&candidate.reader()));
        }
    }
    text
}

/// Gives the scenario built-in clients if it has ZooKeeper servers, and returns their workload.
pub(super) fn keep_zookeepers(scenario: &mut Scenario) -> String {
    let has_servers = scenario.plan.ensemble.servers() > 0;
    if has_servers {
        scenario.plan.clients = Plan::of(3, 3).clients;
    }
    String::from_iter(has_servers.then(zookeeper_workload))
}

#[cfg(test)]
mod tests {
    use super::super::declarations::append;
    use super::losses::Loss;
    use super::*;

    #[test]
    fn every_fragment_is_a_valid_part_of_a_scenario() {
        let images = ["clickhouse", "kafka", "patroni", "redis", "solr", "other"];
        let programs = images.map(|name| {
            format!("[[program]]\nname = '{name}'\nimage = './images:{name}'\nports = [80]\n")
        });
        let scenario = Scenario::parse("test", &format!("name = 'test'\n{}", programs.concat()));
        let scenario = scenario.unwrap();
        let candidates = Candidate::find(&scenario, None).unwrap();
        assert_eq!(candidates.len(), images.len());
        for (candidate, image) in candidates.iter().zip(images) {
            let extended = append(&scenario, &candidate.text(&scenario)).unwrap();
            let [writer, reader] = &extended.programs[images.len()..] else {
                panic!("{image} needs two programs");
            };
            assert_eq!(
                [&writer.name, &reader.name],
                [&candidate.writer(), &candidate.reader()]
            );
            assert_eq!(writer.host.after, [image]);
            let acknowledgment = Regex::new(&candidate.system.acknowledgment).unwrap();
            assert!(!acknowledgment.is_match("error"));
            let script = candidate.system.survey.replace("$event", "crash");
            for (at, _) in script.match_indices("loss ") {
                assert!(
                    script[..at].ends_with('-')
                        || Loss::parse(&script[at..], candidate.servers[0].file_system).is_some()
                );
            }
        }
    }
}
