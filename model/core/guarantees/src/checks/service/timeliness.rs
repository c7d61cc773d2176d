//! Timeliness: while no fault is active, a response is stale by at most a fixed time.
//!
//! Let `b` be the bound in `Options::staleness`. If no fault was active between `t − b` and `t`, a
//! response at time `t` must be at least as new as every response that arrived by `t − b`.
//! Read-only connections are exempt. No bound holds under faults, because a paused server can serve
//! arbitrarily old state.
//!
//! Source: ZooKeeper's guarantee of timeliness, which gives no number ("within a certain time
//! bound"). The simulator derives the bound from `syncLimit`, because a server that has lost its
//! leader or quorum stops serving within that time.

use super::linearizable_writes::describe_call;
use crate::checks::{Check, Evidence, Finding, Skipped};
use zabsim_collections::CompactSort;
use zabsim_types::{Time, Zxid, diagnosis};

pub(crate) const CHECK: Check = Check {
    name: "timeliness",
    about: "In a fault-free period, no response is stale by more than the time that a server \
            needs to detect a partition.",
    run,
};

fn run(evidence: &Evidence<'_>) -> Result<Finding, Skipped> {
    let staleness = evidence.options.staleness.as_ref();
    let staleness = staleness.ok_or(Skipped::NoStalenessBound)?;
    let bound_ms = staleness.bound_ms;
    let history = &evidence.history;
    let mut finding = evidence.finding();
    let read_only = history.read_only_connections();
    // A second pass over the responses, which stays `bound_ms` behind the main loop.
    let mut trailing_responses = history
        .answered
        .iter()
        .map(|at| &history.calls[*at as usize])
        .peekable();
    // The highest zxid in the responses that are older than the bound.
    let mut required = Zxid::ZERO;
    // The periods in which a fault was active, each as (start, end).
    let mut fault_periods = staleness.unrest.clone();
    fault_periods.compact_sort();
    let mut fault_periods = fault_periods.into_iter().peekable();
    let mut excused_until = Time::ZERO;
    for at in &history.answered {
        let call = &history.calls[*at as usize];
        let now = history.time(call.done);
        let is_old = |done| history.time(done).plus(bound_ms * 1_000) <= now;
        while let Some(other) = trailing_responses.next_if(|other| is_old(other.done)) {
            required = required.max(other.zxid);
        }
        while let Some((_, until)) = fault_periods.next_if(|(from, _)| *from <= now) {
            excused_until = excused_until.max(until.plus(bound_ms * 1_000));
        }
        if now <= excused_until && excused_until > Time::ZERO {
            continue;
        }
        if !read_only.is_empty() && read_only.contains(&(call.process(), call.conn)) {
            continue;
        }
        finding.examined += 1;
        if call.zxid < required {
            finding.fail_with_events(now, &[call.done], || {
                diagnosis!(
                    StaleReply,
                    "{} returned at zxid {}, but a client had observed {required} at least \
                     {bound_ms} ms earlier and no fault was active since",
                    describe_call(call),
                    call.zxid
                )
                .about((call, call.zxid, required))
            });
            // Lower `required` to this response's zxid, so that later responses do not repeat this
            // violation.
            required = call.zxid;
        }
    }
    let skipped = history.answered.len() as u64 - finding.examined;
    Ok(finding.with_detail(format!(
        "responses in fault-free periods, none stale by more than {bound_ms} ms; skipped \
         {skipped} that closely followed a fault or came from a read-only server"
    )))
}

#[cfg(test)]
mod tests {
    use crate::checks::Staleness;
    use crate::checks::testing::{TestEnsemble, create, get, report};
    use zabsim_types::Time;

    #[test]
    fn a_response_older_than_the_bound_is_found() {
        let mut ensemble = TestEnsemble::new(2, 2);
        ensemble.execute(1, create("/a"));
        ensemble.pause(20);
        ensemble.read_without_catch_up(2, get("/a"));
        let mut run = ensemble.finish();
        assert_eq!(report(&run, "timeliness").examined, 0);
        let end = run
            .history
            .last()
            .expect("the history is not empty")
            .time
            .as_ms();
        let mut verify = |bound_ms, unrest: &[(u64, u64)]| {
            let span = |(from, until): &(u64, u64)| (Time::from_ms(*from), Time::from_ms(*until));
            run.options.staleness = Some(Staleness {
                bound_ms,
                unrest: unrest.iter().map(span).collect(),
            });
            report(&run, "timeliness")
        };
        assert!(verify(60, &[]).ok());
        assert_eq!(verify(60, &[]).examined, 2);
        assert!(verify(10, &[]).detail.contains("10 ms earlier"));
        // Only a fault that is active, or ended within the bound, excuses the stale response.
        for (from, until, ok) in [
            (0, end, true),
            (0, end - 10, true),
            (0, end - 11, false),
            (end, end, true),
            (end + 1, end + 9, false),
        ] {
            assert_eq!(
                verify(10, &[(from, until)]).ok(),
                ok,
                "{from} to {until} of {end}"
            );
            assert_eq!(verify(10, &[(from, until), (1, 2)]).ok(), ok);
        }
    }
}
