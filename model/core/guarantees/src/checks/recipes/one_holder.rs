//! One holder: no two parties claim the same resource at the same time.
//!
//! A claim is the period in which a party, such as a program under test, assumes that it holds a
//! resource (see `claim.rs` in `zabsim-types`). A claim has no fencing token or node, so claims are
//! compared only in virtual time. An overlap is *excused* while the old holder is paused, and for a
//! grace period after it resumes. During that time, the holder cannot know that it has lost the
//! resource. The later claim can also be the old holder's, if a pause delayed its announcement.
//!
//! Source: Gray and Cheriton, "Leases" (SOSP'89); Curator's tech note on session loss;
//! apache/samza#499.

use crate::checks::replay::history::At;
use crate::checks::{Check, Evidence, Finding, Skipped};
use std::fmt;
use zabsim_collections::Lookup;
use zabsim_types::cause::{Code, Diagnosis, without_copy_number};
use zabsim_types::facts::ClaimName;
use zabsim_types::text::{quoted, short};
use zabsim_types::{
    ClaimEvent, GRACE_US, HistoryEvent, HistoryKind, Time, UNLIMITED_GRACE_US, Unaware,
};

pub(crate) const CHECK: Check = Check {
    name: "one-holder",
    about: "Claims on the same resource never overlap, unless a holder could not yet know that it \
            had lost its claim.",
    run,
};

fn run(evidence: &Evidence<'_>) -> Result<Finding, Skipped> {
    let history = &evidence.history;
    let events = history.claims.iter();
    let events = events.map(|at| (*at, &history.events[*at as usize]));
    let (mut finding, mut excused) = (evidence.finding(), 0);
    let claimed = each_overlap(
        events,
        &evidence.options.unaware,
        evidence.since,
        &mut |overlap| {
            match overlap.violation_at {
                Some(at) => finding.fail_with_events(at, &overlap.claims(), || overlap.diagnosis()),
                None => excused += 1,
            }
            overlap.violation_at.is_none()
        },
    );
    finding.examined = claimed;
    Ok(finding.with_detail(format!(
        "claims; {excused} overlapped a claim whose holder could not know that it was lost"
    )))
}

/// Returns the start time and description of each overlap of claims that is excused, because a
/// holder could not yet know that it had lost its claim. `unaware` lists the periods in which
/// holders could not observe events. The result is sorted by start time.
pub fn excused_overlaps(history: &[HistoryEvent], unaware: &[Unaware]) -> Vec<(Time, String)> {
    let mut excused = Vec::new();
    each_overlap((0..).zip(history), unaware, Time::ZERO, &mut |overlap| {
        if overlap.violation_at.is_none() {
            excused.push((overlap.from, overlap.to_string()));
        }
        overlap.violation_at.is_none()
    });
    excused
}

/// Returns the time of the first violation in a history that may be incomplete, and the end of that
/// overlap. Later events cannot excuse a violation that is in the past.
pub fn first_overlap(history: &[HistoryEvent], unaware: &[Unaware]) -> Option<(Time, Time)> {
    let mut first = None;
    each_overlap((0..).zip(history), unaware, Time::ZERO, &mut |overlap| {
        first = first.or(overlap.violation_at.map(|at| (at, overlap.until)));
        first.is_none()
    });
    first
}

/// Returns every violation with its time. The check itself reports only the first.
pub fn all_overlaps(history: &[HistoryEvent], unaware: &[Unaware]) -> Vec<(Time, Diagnosis)> {
    let mut all = Vec::new();
    each_overlap((0..).zip(history), unaware, Time::ZERO, &mut |overlap| {
        all.extend(overlap.violation_at.map(|at| (at, overlap.diagnosis())));
        true
    });
    all
}

/// The period of one claim.
#[derive(Clone, Debug)]
struct ClaimPeriod<'a> {
    claim: &'a ClaimEvent,
    /// The history position of the event that started the claim.
    at: At,
    from: Time,
    /// The time of the release or the lease's expiry, or `END_OF_RUN` if there is neither.
    until: Time,
}

impl ClaimPeriod<'_> {
    /// How long the holder stays excused after a pause ends, in microseconds.
    fn grace_us(&self) -> u64 {
        self.claim.grace_us.unwrap_or(GRACE_US)
    }
}

/// Maximum number of characters of a program's output line to quote.
const LINE_MAX: usize = 120;

/// Formats the claim's start time and the line of program output that announced the claim.
impl fmt::Display for ClaimPeriod<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.from)?;
        match &self.claim.line {
            // Replace double quotes in the line, because a parser of the message would take them
            // for the end of the quotation.
            Some(line) => write!(f, " by \"{}\"", short(line.replace('"', "'"), LINE_MAX)),
            None => Ok(()),
        }
    }
}

/// The end time of a claim that lasts until the end of the run.
const END_OF_RUN: Time = Time(u64::MAX);

/// A period in which two parties claim the same resource.
struct Overlap<'s, 'a> {
    older: &'s ClaimPeriod<'a>,
    newer: &'s ClaimPeriod<'a>,
    from: Time,
    until: Time,
    /// The first time at which neither holder is excused, or `None` if the whole overlap is
    /// excused.
    unexcused_at: Option<Time>,
    /// Like `unexcused_at`, but only from `Evidence::since` onward, because the checks ignore
    /// earlier violations. The overlap is a violation if this is `Some`.
    violation_at: Option<Time>,
}

impl Overlap<'_, '_> {
    /// The history positions of the two claims.
    fn claims(&self) -> [At; 2] {
        [self.older.at, self.newer.at]
    }

    fn diagnosis(&self) -> Diagnosis {
        let found = Diagnosis::new(Code::OverlappingClaims, self.to_string())
            .about_host(&self.older.claim.who)
            .about_host(&self.newer.claim.who)
            .about(ClaimName(&self.newer.claim.what))
            .with("claim", &self.newer.claim.what)
            .with("first", without_copy_number(&self.older.claim.who))
            .with("second", without_copy_number(&self.newer.claim.who))
            .with(
                "overlap",
                if self.until == END_OF_RUN {
                    "open"
                } else {
                    "ended"
                },
            );
        match self.unexcused_at.filter(|at| *at > self.from) {
            Some(at) => found.with_context("excused-until-us", at.0),
            None => found,
        }
    }
}

impl fmt::Display for Overlap<'_, '_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (one, other) = (&self.older.claim.who, &self.newer.claim.who);
        let what = quoted(&self.newer.claim.what);
        write!(f, "{one} and {other} both hold {what} from {} ", self.from)?;
        match self.until {
            END_OF_RUN => write!(f, "to the end of the run")?,
            until => write!(f, "to {until}")?,
        }
        write!(
            f,
            ": {one} since {}, {other} since {}",
            self.older, self.newer
        )?;
        match self.unexcused_at {
            None => write!(
                f,
                "; excused, because one of them could not know that its claim was lost"
            ),
            Some(at) if at > self.from => write!(f, "; the grace period ended at {at}"),
            Some(_) => Ok(()),
        }
    }
}

/// Calls `visit`, in order, for each overlap that lasts past `since`, and returns the number of
/// claims. Ignores claims with an unlimited grace period, which the `holders` check verifies. If
/// `visit` returns false, skips the remaining overlaps of the newer claim.
fn each_overlap<'a>(
    events: impl Iterator<Item = (At, &'a HistoryEvent)>,
    unaware: &[Unaware],
    since: Time,
    visit: &mut dyn FnMut(&Overlap<'_, 'a>) -> bool,
) -> u64 {
    let periods = periods(events);
    let unaware = UnawareSpans::new(unaware);
    let mut by_object: Lookup<&str, Vec<&ClaimPeriod<'a>>> = Lookup::new();
    for newer in periods
        .iter()
        .filter(|period| period.grace_us() != UNLIMITED_GRACE_US)
    {
        let open = by_object.entry(&newer.claim.what).or_default();
        open.retain(|older| older.until > newer.from);
        for older in open
            .iter()
            .filter(|older| older.claim.who != newer.claim.who)
        {
            let (from, until) = (newer.from, newer.until.min(older.until));
            if from.max(since) >= until {
                continue;
            }
            let unexcused_at = unaware.first_unexcused_time(from, until, [older, newer]);
            let violation_at = match unexcused_at {
                Some(at) if at < since => {
                    unaware.first_unexcused_time(since, until, [older, newer])
                }
                unexcused_at => unexcused_at,
            };
            let overlap = Overlap {
                older,
                newer,
                from,
                until,
                unexcused_at,
                violation_at,
            };
            if !visit(&overlap) {
                break;
            }
        }
        open.push(newer);
    }
    periods.len() as u64
}

/// Builds the claim periods, in order. Repeating an active claim renews it.
fn periods<'a>(events: impl Iterator<Item = (At, &'a HistoryEvent)>) -> Vec<ClaimPeriod<'a>> {
    let mut periods: Vec<ClaimPeriod<'a>> = Vec::new();
    let mut latest_period: Lookup<(&str, &str), usize> = Lookup::new();
    for (at, event) in events {
        let HistoryKind::Claim(claim) = &event.kind else {
            continue;
        };
        let active_period = latest_period.get(&(&*claim.what, &*claim.who)).copied();
        let active_period = active_period.filter(|index| periods[*index].until > event.time);
        let ends = claim.lasts_us.map(|us| event.time.plus(us));
        let until = ends.unwrap_or(END_OF_RUN);
        match (active_period, claim.held) {
            (Some(index), true) => periods[index].until = until,
            (Some(index), false) => periods[index].until = event.time,
            (None, true) => {
                latest_period.insert((&claim.what, &claim.who), periods.len());
                periods.push(ClaimPeriod {
                    claim,
                    at,
                    from: event.time,
                    until,
                });
            }
            // Ignore the release of a claim that is not active, such as an expired lease.
            (None, false) => {}
        }
    }
    periods
}

/// The periods in which each holder could not observe events. The key `None` applies to all
/// holders.
struct UnawareSpans<'a>(Lookup<Option<&'a str>, Vec<(Time, Time)>>);

impl<'a> UnawareSpans<'a> {
    fn new(unaware: &'a [Unaware]) -> UnawareSpans<'a> {
        let mut spans: Lookup<_, Vec<(Time, Time)>> = Lookup::new();
        for one in unaware {
            let own_spans = spans.entry(one.who.as_deref()).or_default();
            match own_spans.last_mut() {
                // Merge overlapping periods, so that a lookup needs only the one that began last.
                Some((_, until)) if one.from <= *until => *until = one.until.max(*until),
                _ => own_spans.push((one.from, one.until)),
            }
        }
        UnawareSpans(spans)
    }

    /// The first time in `from..until` at which neither holder is excused, if any. The newer holder
    /// can be excused only if it was when its claim began. Otherwise it had just won the resource,
    /// so the older holder has lost it.
    fn first_unexcused_time(
        &self,
        from: Time,
        until: Time,
        [older, newer]: [&ClaimPeriod<'_>; 2],
    ) -> Option<Time> {
        let late = self.excused_until(Some(&newer.claim.who), newer.from, newer.grace_us());
        let holders = [(older, true), (newer, late.is_some())];
        let mut at = from;
        while at < until {
            let excuses = holders.iter().flat_map(|(holder, may_be_stale)| {
                let who = may_be_stale.then_some(&*holder.claim.who);
                [who, None].map(|who| self.excused_until(who, at, holder.grace_us()))
            });
            match excuses.flatten().max() {
                Some(excused) => at = excused,
                None => return Some(at),
            }
        }
        None
    }

    /// If `who` is excused at time `at`, returns the time at which the excuse ends, including the
    /// grace period. For a `who` of `None`, considers the periods that apply to all holders.
    fn excused_until(&self, who: Option<&str>, at: Time, grace_us: u64) -> Option<Time> {
        let spans = self.0.get(&who)?;
        let begun = spans.partition_point(|(from, _)| *from <= at);
        let (_, until) = spans[..begun].last()?;
        Some(until.plus(grace_us)).filter(|until| *until > at)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checks::{Options, Report, check_all};
    use zabsim_types::{ProcessId, SessionId};

    /// Checks claims given as (time in ms, holder, action). The action is `+` to acquire, `-` to
    /// release, or a lease duration in ms. `unaware` lists pauses as (holder, start in ms, end in
    /// ms).
    fn run_check(claims: &[(u64, &str, &str)], unaware: &[(Option<&str>, u64, u64)]) -> Report {
        let events = claims.iter().map(|(at_ms, who, action)| HistoryEvent {
            time: Time::from_ms(*at_ms),
            process: ProcessId(0),
            session: SessionId::NONE,
            kind: HistoryKind::Claim(ClaimEvent {
                what: "office".into(),
                who: (*who).into(),
                held: *action != "-",
                lasts_us: action.parse().ok().map(|ms: u64| ms * 1_000),
                grace_us: None,
                line: None,
            }),
        });
        let events: Vec<HistoryEvent> = events.collect();
        let unaware = unaware.iter().map(|(who, from, until)| Unaware {
            who: who.map(Into::into),
            from: Time::from_ms(*from),
            until: Time::from_ms(*until),
        });
        let options = Options {
            unaware: unaware.collect(),
            ..Options::default()
        };
        let reports = check_all(&events, None, &options);
        let report = reports.into_iter().find(|report| report.name == CHECK.name);
        report.expect("the check exists")
    }

    #[test]
    fn a_short_pause_does_not_end_the_long_pause_around_it() {
        let claims = [(0, "one", "+"), (8_000, "two", "+"), (9_000, "one", "-")];
        let (long, short) = ((Some("one"), 1_000, 9_000), (Some("one"), 2_000, 3_000));
        assert!(run_check(&claims, &[short]).violation.is_some());
        assert_eq!(run_check(&claims, &[long, short]).violation, None);
    }

    #[test]
    fn both_holders_and_the_times_are_named() {
        let report = run_check(
            &[
                (27_900, "one", "+"),
                (31_900, "two", "+"),
                (32_400, "one", "-"),
            ],
            &[],
        );
        assert_eq!(report.violation.map(|found| found.at_ms), Some(31_900));
        assert_eq!(
            report.detail,
            "one and two both hold \"office\" from 31.900s to 32.400s: one since 27.900s, two \
             since 31.900s"
        );
        assert_eq!(report.about, [0, 1]);
    }

    #[test]
    fn consecutive_claims_are_legal() {
        let claims = [(1, "one", "+"), (5, "one", "-"), (5, "two", "+")];
        let report = run_check(&claims, &[]);
        assert!(report.ok() && report.examined == 2, "{}", report.detail);
        // The release and the new claim are simultaneous, but recorded in reverse order.
        assert!(run_check(&[(1, "one", "+"), (5, "two", "+"), (5, "one", "-")], &[]).ok());
    }

    #[test]
    fn a_lease_ends_by_itself_and_can_be_renewed() {
        assert!(run_check(&[(0, "one", "10"), (10, "two", "+")], &[]).ok());
        let renewed = [(0, "one", "10"), (8, "one", "10"), (12, "two", "+")];
        let report = run_check(&renewed, &[]);
        assert!(
            report
                .detail
                .contains("from 0.012s to 0.018s: one since 0.000s"),
            "{}",
            report.detail
        );
        assert!(run_check(&[(0, "one", "10"), (12, "two", "5"), (14, "one", "-")], &[]).ok());
    }

    #[test]
    fn an_overlap_during_a_pause_is_excused_and_counted() {
        let claims = |end| [(0, "one", "+"), (5_000, "two", "+"), (end, "one", "-")];
        let paused = [(Some("one"), 1_000, 6_000)];
        let excused = run_check(&claims(6_100), &paused);
        assert!(excused.ok(), "{}", excused.detail);
        assert!(
            excused.detail.contains("1 overlapped"),
            "{}",
            excused.detail
        );
        // The overlap outlasts the grace period.
        let report = run_check(&claims(6_101), &paused);
        assert!(
            report.detail.contains("the grace period ended at 6.100s"),
            "{}",
            report.detail
        );
        // The pause starts after the overlap, or affects another holder.
        assert!(!run_check(&claims(6_000), &[(Some("one"), 5_001, 6_000)]).ok());
        assert!(!run_check(&claims(6_000), &[(Some("three"), 1_000, 6_000)]).ok());
        // An operator ended a session. The resulting period names no holder, so it excuses all of
        // them.
        assert!(run_check(&claims(5_090), &[(None, 4_995, 4_995)]).ok());
    }

    #[test]
    fn consecutive_pauses_of_the_old_holder_excuse_the_whole_overlap() {
        let claims = [(0, "one", "+"), (5_000, "two", "+"), (9_000, "one", "-")];
        let first = (Some("one"), 1_000, 6_000);
        assert!(run_check(&claims, &[first, (Some("one"), 6_050, 8_950)]).ok());
        assert!(!run_check(&claims, &[first, (Some("two"), 6_050, 8_950)]).ok());
        assert!(!run_check(&claims, &[first]).ok());
    }
}
