//! Converts a run's recorded inputs to the observations against which the programs' declared
//! properties are checked. A *claim* is a program's statement that it holds a resource, such as a
//! lock.

use crate::spec::programs::ProgramSpec;
use std::collections::{BTreeMap, BTreeSet};
use zabsim_engine::environment::external::{CopyEvent, ProgramEnd, ProgramEvent, RecordedInputs};
use zabsim_engine::environment::host_event::{ClaimChange, HostEvent};
use zabsim_engine::record::redaction::Redaction;
use zabsim_engine::run::RunOutcome;
use zabsim_engine::spec::lines::{is_progress_report, plain_line};
use zabsim_engine::spec::{Date, Lapse};
use zabsim_model::holders::calm;
use zabsim_properties::claims::{Claims, Holder};
use zabsim_properties::{Instance, Observed, sanitizers};
use zabsim_types::run::Verdict;
use zabsim_types::{GRACE_US, HistoryEvent, HistoryKind, Time};

/// The starts and ends of claims, each with its time and the index of the program copy that
/// reported it.
type ClaimEvents = Vec<(Time, usize, ClaimChange)>;

/// Collects the observations and claim events of a run. The programs' output lines are copied only
/// if `needs_output` is set, or from the first line on that mentions a sanitizer. The masking of
/// `restored` is undone.
pub(super) fn observe<'a>(
    inputs: &RecordedInputs,
    outcome: &'a RunOutcome,
    restored: &Redaction,
    mut needs_output: bool,
) -> (Observed<'a>, ClaimEvents) {
    let (mut run, mut claims, mut begin) = (Observed::default(), Vec::new(), None);
    (run.end, run.log) = (inputs.end, outcome.log.as_ref());
    run.starting_tree = outcome.starting_tree.as_deref();
    run.wall_clock_start_us = inputs.settings.clock_start_us.unwrap_or(Date::DEFAULT.0);
    let plain = |text: &str| plain_line(text).into_owned();
    // The copies that a `restart` fault is stopping.
    let mut terminating = BTreeSet::new();
    run.healed = (inputs.healed_at()).filter(|_| outcome.report.verdict == Verdict::Pass);
    for CopyEvent {
        at,
        position,
        copy: index,
        event,
    } in inputs.events()
    {
        match restored.original(position).unwrap_or(event) {
            ProgramEvent::Host(HostEvent::Declared { name, program, .. }) => run
                .instances
                .push(Instance::new(name.clone(), program.clone())),
            // Ignore the events of undeclared copies. They come from runs of earlier releases,
            // which had no properties.
            _ if index >= run.instances.len() => {}
            ProgramEvent::Host(HostEvent::AllReady) => begin = Some(at),
            ProgramEvent::Host(HostEvent::Assertion(text)) => {
                run.assertions.push(run.line(at, index, text.clone()))
            }
            ProgramEvent::Host(HostEvent::Operation(text)) => {
                run.operations.push(run.line(at, index, text.clone()))
            }
            ProgramEvent::Host(HostEvent::CutAssertion(text)) => run
                .assertions
                .push(run.line(at, index, text.clone()).cut_if(true)),
            ProgramEvent::Host(HostEvent::UnfinishedLine { text, is_cut }) => run
                .output
                .push(run.line(at, index, plain(text)).cut_if(*is_cut)),
            ProgramEvent::Host(HostEvent::ClockFault) => {
                run.instances[index].has_clock_fault = true
            }
            ProgramEvent::Host(HostEvent::ClockOffset(us)) => {
                run.instances[index].clock_offset_us = *us
            }
            ProgramEvent::Host(HostEvent::Preempted(it)) => {
                run.preemptions.push((at, it.duration_us))
            }
            ProgramEvent::Host(HostEvent::Terminating | HostEvent::Stopping(_)) => {
                _ = terminating.insert(index)
            }
            ProgramEvent::Host(HostEvent::Committed(zxid)) => run.commits.push((at, *zxid)),
            ProgramEvent::Host(HostEvent::Claim(change)) => {
                claims.push((at, index, change.clone()))
            }
            ProgramEvent::Prints(text) if is_progress_report(text) => {}
            ProgramEvent::Prints(text) | ProgramEvent::PrintsError(text) => {
                needs_output = needs_output || sanitizers::may_be_mentioned(text);
                if needs_output {
                    run.output.push(run.line(at, index, plain(text)));
                }
            }
            ProgramEvent::Starts(_) => {
                begin.get_or_insert(at);
                run.instances[index].starts += 1;
                run.instances[index].first_start.get_or_insert(at);
                run.instances[index].running_since = Some(at);
            }
            ProgramEvent::Stops(end) | ProgramEvent::Ends(end) => {
                let copy = &mut run.instances[index];
                copy.running_since = None;
                copy.exited_at = matches!(event, ProgramEvent::Ends(_)).then_some(at);
                if terminating.remove(&index) || *end != ProgramEnd::Exited(0) {
                    copy.interrupted_starts.insert(copy.starts);
                }
            }
            _ => {}
        }
    }
    // The programs' startup does not count as fault-free, and neither does any period with an
    // active fault (`unrest`).
    let mut disrupted = vec![(Time::ZERO, begin.unwrap_or(run.end))];
    disrupted.extend(
        outcome
            .options
            .staleness
            .iter()
            .flat_map(|staleness| &staleness.unrest),
    );
    run.fault_free = calm(&disrupted, run.end);
    (run, claims)
}

/// Builds the period during which each claim was held. `history` supplies the end of a claim that
/// was released by an exit or by the end of a session.
pub(super) fn claim_periods<'a>(
    run: &'a Observed<'_>,
    events: ClaimEvents,
    programs: &'a [ProgramSpec],
    history: &[HistoryEvent],
) -> Claims<'a> {
    // The times of the history's claim events, by (holder, resource, whether the event acquires the
    // resource).
    let mut recorded: BTreeMap<(&str, &str, bool), Vec<Time>> = BTreeMap::new();
    for event in history {
        if let HistoryKind::Claim(claim) = &event.kind {
            recorded
                .entry((&claim.who, &claim.what, claim.held))
                .or_default()
                .push(event.time);
        }
    }
    let owners = programs.iter().map(|program| (program, &program.host));
    let owners: Vec<_> = owners
        .flat_map(|owner| std::iter::repeat_n(owner, owner.0.copies as usize))
        .collect();
    let mut claims = Claims::default();
    for (at, index, change) in events {
        let rule = owners.get(index).and_then(|(program, host)| {
            Some((program.claims.get(change.rule)?, host.claim(change.rule)))
        });
        let Some((spec, options)) = rule else {
            continue;
        };
        let who = run.instances[index].name.as_str();
        let holder = Holder::new(who, change.rule, options, spec.grace_us.unwrap_or(GRACE_US));
        let [releases, starts] = [false, true].map(|held| {
            recorded
                .get(&(who, &change.what, held))
                .map_or(&[][..], Vec::as_slice)
        });
        if !change.held {
            claims.release(holder, change.what, at);
        // Skip a claim that is not in the history, which omits claims whose session had already
        // ended.
        } else if starts.binary_search(&at).is_ok() {
            let released = releases.get(releases.partition_point(|time| *time <= at));
            let mut until = released.copied().unwrap_or(run.end);
            if let Some(Lapse::AfterUs(us)) = spec.lapse {
                until = until.min(at.plus(us));
            }
            claims.acquire(holder, change.what, change.token, (at, until));
        }
    }
    claims
}
