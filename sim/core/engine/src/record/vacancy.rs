//! Checks that a required resource has a holder.

use crate::spec::RequiredHolder;
use zabsim_guarantees::holders::{Vacancy, vacancy};
use zabsim_types::cause::Diagnosis;
use zabsim_types::facts::ClaimName;
use zabsim_types::text::{self, quoted};
use zabsim_types::timeline::deadline_after;
use zabsim_types::{HistoryEvent, Time, diagnosis};

/// Returns the first period in which the resource lacked a holder for longer than `held` allows.
/// Returns an error if every period in `fault_free` is shorter than the allowed time, so that the
/// check is impossible.
pub fn first_vacancy(
    held: &RequiredHolder,
    history: &[HistoryEvent],
    fault_free: &[(Time, Time)],
    preemptions: &[(Time, u64)],
) -> Result<Option<Vacancy>, Diagnosis> {
    let within_us = held.within_us;
    if fault_free
        .iter()
        .all(|(from, until)| until.since(*from) < within_us)
    {
        let (what, within) = (quoted(&held.what), text::duration(within_us));
        return Err(diagnosis!(
            NoFaultFreePeriod,
            "cannot check that {what} has a holder within {within}: the run has no fault-free \
             period of {within}; increase `duration` or decrease `within`"
        )
        .about(ClaimName(&held.what))
        .with("claim", &held.what));
    }
    // The time for which threads were preempted does not count.
    let mut limit_us = within_us;
    while let Some(found) = vacancy(history, &held.what, limit_us, fault_free) {
        let due = deadline_after(preemptions, found.from, found.from.plus(within_us));
        if due <= found.due {
            return Ok(Some(found));
        }
        limit_us = due.since(found.from);
    }
    Ok(None)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fault_free_period_that_is_too_short_is_reported() {
        let held = RequiredHolder {
            what: "office".to_string(),
            within_us: 10_000_000,
        };
        let fault_free = [(Time(0), Time(9_999_999))];
        let reason =
            first_vacancy(&held, &[], &fault_free, &[]).expect_err("no fault-free period of 10 s");
        assert!(reason.message.contains("increase `duration`"), "{reason:?}");
    }
}
