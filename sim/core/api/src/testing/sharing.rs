//! Checks the resources that a test claims with `claim_shared` or `claim_one_of`.
//!
//! As in `one-holder`, a holder does not count while it cannot know that it has lost its claim.

use std::collections::{BTreeMap, BTreeSet};
use zabsim_client::Sharing;
use zabsim_engine::run::RunOutcome;
use zabsim_engine::spec::Plan;
use zabsim_guarantees::holders::calm;
use zabsim_types::facts::ClaimName;
use zabsim_types::run::{CheckKind, Class, Finding};
use zabsim_types::text::quoted;
use zabsim_types::{GRACE_US, HistoryKind, Time, diagnosis};

/// An uninterrupted period in which one holder claimed one resource in one way.
struct Period<'a> {
    what: &'a str,
    who: &'a str,
    sharing: Sharing,
    from: Time,
    until: Time,
}

/// Returns the first moment at which such a resource has too many holders.
pub(super) fn first_excess(outcome: &RunOutcome, plan: &Plan) -> Option<Finding> {
    let (periods, mut edges) = (periods(outcome), Vec::new());
    for (index, period) in periods.iter().enumerate() {
        let grace = plan
            .claim_grace_us
            .iter()
            .rfind(|(what, _)| **what == *period.what);
        let grace_us = grace.map_or(GRACE_US, |(_, grace_us)| *grace_us);
        let unaware = (outcome.options.unaware.iter())
            .filter(|span| span.who.as_deref().is_none_or(|who| who == period.who));
        let excused = unaware.map(|span| (span.from, span.until.plus(grace_us)));
        for (from, until) in calm(
            &Vec::from_iter(excused.chain([(Time::ZERO, period.from)])),
            period.until,
        ) {
            edges.extend([(from, true, index), (until, false, index)]);
        }
    }
    // Within an instant, ends sort before starts.
    edges.sort_unstable();
    let mut active = BTreeMap::<&str, BTreeSet<usize>>::new();
    edges.into_iter().find_map(|(at, starts, index)| {
        let what = periods[index].what;
        let active = active.entry(what).or_default();
        _ = if starts {
            active.insert(index)
        } else {
            active.remove(&index)
        };
        let holders = Vec::from_iter(active.iter().map(|index| &periods[*index]));
        let allowed = |period: &&Period<'_>| match period.sharing {
            Sharing::Exclusive => 1,
            Sharing::Shared => usize::MAX,
            Sharing::Counted(holders) => holders as usize,
        };
        let strictest = holders.iter().min_by_key(|period| allowed(period))?;
        (holders.len() > allowed(strictest)).then(|| {
            let names = Vec::from_iter(
                holders
                    .iter()
                    .map(|period| format!("{} since {}", period.who, period.from)),
            );
            let found = diagnosis!(
                TooManyHolders,
                "{} has {} holders at {at}, but {} allows {}: {}",
                quoted(what),
                holders.len(),
                strictest.who,
                allowed(strictest),
                names.join(", ")
            );
            let found = holders
                .iter()
                .fold(found, |found, period| found.about_host(period.who));
            Finding::new(
                CheckKind::Holders,
                Class::Claim,
                at,
                found.about(ClaimName(what)).with("claim", what),
            )
        })
    })
}

/// Returns all claims on the resources that have a shared or counted one.
fn periods(outcome: &RunOutcome) -> Vec<Period<'_>> {
    let sharings = &outcome.test.sharings;
    let resources = BTreeSet::from_iter(sharings.keys().map(|(_, what, _)| &**what));
    let (mut periods, mut open) = (Vec::<Period<'_>>::new(), BTreeMap::<_, usize>::new());
    let end = Time::from_ms(outcome.report.virtual_ms);
    for event in outcome.history.iter().filter(|_| !resources.is_empty()) {
        let HistoryKind::Claim(claim) = &event.kind else {
            continue;
        };
        let (what, who) = (&*claim.what, &*claim.who);
        if let Some(index) = open.remove(&(what, who)) {
            periods[index].until = periods[index].until.min(event.time);
        }
        if claim.held && resources.contains(what) {
            let sharing = sharings.get(&(event.time, claim.what.clone(), claim.who.clone()));
            open.insert((what, who), periods.len());
            periods.push(Period {
                what,
                who,
                sharing: sharing.copied().unwrap_or(Sharing::Exclusive),
                from: event.time,
                until: claim
                    .lasts_us
                    .map_or(end, |lease_us| event.time.plus(lease_us)),
            });
        }
    }
    periods
}
