//! Spends the rest of `ZABSIM_FOR` on a guided campaign of a test.

use super::events::{FailedRun, Message, Status, TestResult};
use crate::command::Output;
use crate::command::run::report_line;
use crate::command::saved_run::{Execution, SavedRun};
use crate::command::scenario_setup::WorkerSetup;
use crate::command::scenario_test::ScenarioTest;
use crate::command::worker_options::PROCESSES_WATCHDOG;
use std::io::sink;
use std::path::Path;
use std::time::Duration;
use zabsim_campaign::{CampaignOptions, Seeds, Stop, run_for_test};
use zabsim_driver::{Reason, RunResult, outputs};
use zabsim_simulator::NOT_EXERCISED;
use zabsim_simulator::spec::limits::address_space_mib;
use zabsim_types::Error;
use zabsim_types::campaign::Failure;

/// Searches from the seed `first` for `duration`, or until a run fails. Replaces the campaign
/// in `out`. Adds its runs and remarks to `result`.
pub(super) fn run(
    test: &ScenarioTest,
    (first, duration): (u64, Duration),
    out: &Path,
    stop: &Stop,
    result: &mut TestResult,
    send: &mut dyn FnMut(Message),
) -> Result<(), Error> {
    // The scenario's remarks have already been sent.
    let setup = WorkerSetup {
        bugs: &[],
        zookeeper: None,
        warm_up_note: Some(""),
    };
    let scenario = setup.load(
        test.name.as_ref(),
        &mut Output::new(&mut sink(), &mut sink()),
    )?;
    // The campaign reports any problem with the directory.
    outputs::remove_tree(out);
    let options = CampaignOptions {
        scenarios: Some(vec![scenario]),
        seeds: Some(Seeds {
            first,
            last: u64::MAX,
        }),
        shard: None,
        recheck_per_mille: None,
        corpus: None,
        duration: Some(duration),
        jobs: test.threads,
        out: Some(out.into()),
        resume: false,
        fail_fast: true,
        watchdog: PROCESSES_WATCHDOG,
        memory_mib: address_space_mib(),
        shrink_for: Duration::ZERO,
        plants: Vec::new(),
    };
    let ended = run_for_test(&options, test.hosts_report_progress, stop, &mut |failure| {
        send(Message::found(&failure.summary, &failure.command));
    })?;
    let summary = &ended.results.summary;
    // The test's own seeds decide what was exercised.
    result.outcome = match summary.failures.iter().find(|it| it.check != NOT_EXERCISED) {
        Some(failure) => {
            send(Message::Failure(describe(failure, test, out)));
            Status::Failed
        }
        None => Status::Passed,
    };
    result.runs += summary.runs;
    result.summary.push(&format!(
        "Campaign   {} runs in {}\n",
        summary.runs,
        out.display()
    ));

    // These are not warning events, because many repeat those of the test's own seeds.
    for remark in &ended.remarks {
        result.summary.push(&report_line(remark));
    }
    ended.broken.map_or(Ok(()), |reason| Err(reason.into()))
}

/// Describes a failure of the campaign in `out`. A run that hung or diverged has only a message.
fn describe(failure: &Failure, test: &ScenarioTest, out: &Path) -> FailedRun {
    let from_saved_run = failure.saved.as_ref().and_then(|name| {
        let saved = SavedRun::read(&out.join(name), Execution::FORBIDDEN).ok()?;
        let (report, inputs) = (&saved.report, saved.inputs.as_ref());
        let result = RunResult::of(saved.seed, report, inputs, test.hosts_report_progress);
        Some(FailedRun::new(
            result.failure()?,
            &saved.report,
            Some(out.join(name)),
        ))
    });
    from_saved_run.unwrap_or_else(|| {
        let Failure { check, message, .. } = failure;
        let file = out.join("summary.txt");
        FailedRun {
            reason: Reason::Violation.code().to_string(),
            summary: format!("{check}: {message}\nsee {}", file.display()).into(),
            ..FailedRun::default()
        }
    })
}
