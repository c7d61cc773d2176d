//! Checks counted, shared and polled claims, and fencing tokens.
//!
//! A *claim* is a program's statement that it holds a resource, such as a lock. A *counted* claim
//! allows a set number of holders. A *shared* claim may overlap other shared claims. A *polled*
//! claim is detected by querying the program periodically.
//!
//! The `one-holder` check covers plain exclusive claims, and this module covers the rest. Neither
//! check counts a holder while that holder cannot know that it has lost its claim, for example
//! during a pause.

use crate::evaluation::{Evaluation, excerpt};
use crate::spec::ClaimOptions;
use std::collections::{BTreeMap, BTreeSet};
use zabsim_model::holders::calm;
use zabsim_types::cause::Diagnosis;
use zabsim_types::facts::ClaimName;
use zabsim_types::{Time, Unaware, diagnosis};

/// The periods in which program copies held claims. The caller must add a run's acquisitions and
/// releases in time order.
#[derive(Debug, Default)]
pub struct Claims<'a> {
    periods: Vec<Period<'a>>,
    /// The index in `periods` of each unreleased claim, by holder name, rule index and resource.
    open: BTreeMap<(&'a str, usize, String), usize>,
}

/// A running copy of a program, together with the rule by which it claims resources. A rule is one
/// entry in the program's `claims` setting.
#[derive(Clone, Copy, Debug)]
pub struct Holder<'a> {
    name: &'a str,
    rule: usize,
    options: &'a ClaimOptions,
    grace_us: u64,
}

impl<'a> Holder<'a> {
    /// Creates a holder for the copy `name`. `rule` is the index of the rule, and `grace_us` is the
    /// time in microseconds that the copy has to react after a pause.
    pub fn new(name: &'a str, rule: usize, options: &'a ClaimOptions, grace_us: u64) -> Self {
        Holder {
            name,
            rule,
            options,
            grace_us,
        }
    }

    /// Returns the periods in which the holder could not know that it had lost a claim.
    fn unaware_periods(self, unaware: &[Unaware]) -> Vec<(Time, Time)> {
        let own = unaware
            .iter()
            .filter(|span| span.who.as_deref().is_none_or(|who| who == self.name));
        own.map(|span| (span.from, span.until.plus(self.grace_us)))
            .collect()
    }
}

/// An uninterrupted period in which one holder claimed one resource.
#[derive(Debug)]
struct Period<'a> {
    holder: Holder<'a>,
    /// The resource's name.
    what: String,
    /// The fencing token as it was printed. `None` if the claim has no token.
    token: Option<String>,
    from: Time,
    until: Time,
    /// The time of the last output line or poll result that started or renewed the claim.
    renewed: Time,
    /// For a polled claim, the start of the last query that confirmed the claim. The claim is
    /// certain only until then, because a result can be stale when it arrives. `None` for other
    /// claims.
    confirmed: Option<Time>,
}

impl<'a> Claims<'a> {
    /// Starts or renews a claim on the resource `what` at time `at`. The claim lasts until `until`
    /// unless it is released earlier.
    pub fn acquire(
        &mut self,
        holder: Holder<'a>,
        what: String,
        token: Option<String>,
        (at, until): (Time, Time),
    ) {
        let (key, poll) = (
            (holder.name, holder.rule, what.clone()),
            holder.options.poll.as_ref(),
        );
        let open = self.open.get(&key).map(|index| &mut self.periods[*index]);
        if let Some(period) = open.filter(|period| period.until > at) {
            period.confirmed = poll.map(|poll| at.min(period.renewed.plus(poll.every_us)));
            if period.token == token {
                (period.until, period.renewed) = (until, at);
                return;
            }
            period.until = at;
        }
        self.open.insert(key, self.periods.len());
        self.periods.push(Period {
            holder,
            what,
            token,
            from: at,
            until,
            renewed: at,
            confirmed: poll.map(|_| at),
        });
    }

    /// Ends a claim, if it is held.
    pub fn release(&mut self, holder: Holder<'a>, what: String, at: Time) {
        if let Some(index) = self.open.remove(&(holder.name, holder.rule, what)) {
            self.periods[index].until = self.periods[index].until.min(at);
        }
    }

    /// Checks that no resource has too many concurrent holders, or both shared and exclusive
    /// holders. `unaware` lists the periods in which holders could not know that they had lost a
    /// claim.
    pub fn check_holders(&self, unaware: &[Unaware]) -> Evaluation {
        let (mut edges, mut examined) = (Vec::new(), 0);
        for (index, period) in self.periods.iter().enumerate() {
            let mut excluded = period.holder.unaware_periods(unaware);
            excluded.push((Time::ZERO, period.from));
            // `calm` returns the gaps between the `excluded` spans, up to the claim's end. The
            // claim counts only in those gaps.
            let counted = calm(
                &excluded,
                period.until.min(period.confirmed.unwrap_or(period.until)),
            );
            examined += usize::from(!counted.is_empty());
            edges.extend(
                counted
                    .into_iter()
                    .flat_map(|(from, until)| [(from, true, index), (until, false, index)]),
            );
        }
        // Each edge is a time, whether a counted span starts or ends then, and the index of its
        // period. Within an instant, ends sort before starts.
        edges.sort_unstable();
        let mut active: BTreeMap<&str, BTreeSet<usize>> = BTreeMap::new();
        let failures = edges.into_iter().filter_map(|(at, starts, index)| {
            let period = &self.periods[index];
            let active = active.entry(&period.what).or_default();
            if !starts {
                active.remove(&index);
                return None;
            }
            active.insert(index);
            let all: Vec<_> = active.iter().map(|index| &self.periods[*index]).collect();
            Some((
                at,
                find_conflict(period, &all)?
                    .about(ClaimName(&period.what))
                    .with("claim", &period.what),
            ))
        });
        Evaluation::new(examined, "counted, shared or polled claims").failing_first(failures)
    }

    /// Checks that each acquisition has a higher token than all earlier ones of its resource. The
    /// latest holder may repeat its own token.
    pub fn check_tokens(&self, unaware: &[Unaware]) -> Evaluation {
        let mut highest: BTreeMap<&str, (i128, &Period<'_>)> = BTreeMap::new();
        // The first period with each token of each resource.
        let mut first_uses: BTreeMap<(&str, i128), &Period<'_>> = BTreeMap::new();
        let fenced = self
            .periods
            .iter()
            .filter(|period| period.holder.options.fencing);
        let evaluation = Evaluation::new(fenced.clone().count(), "fencing tokens");
        evaluation.failing_first(fenced.filter_map(|period| {
            let (who, what, at) = (period.holder.name, excerpt(&period.what), period.from);
            let text = period.token.as_deref().unwrap_or_default();
            let token = text
                .strip_prefix("0x")
                .map_or_else(|| text.parse(), |hex| i128::from_str_radix(hex, 16));
            // Compare a token with another holder's use of it, or else with the highest token.
            let compared = token.as_ref().ok().and_then(|token| {
                let first = *first_uses.entry((&period.what, *token)).or_insert(period);
                let duplicate = (first.holder.name != who).then_some((*token, first));
                duplicate.or(highest.get(&*period.what).copied())
            });
            let found = match (token, compared) {
                (Err(_), _) => diagnosis!(
                    InvalidToken,
                    "{who}'s token {} for {what} is not an integer",
                    excerpt(text)
                ),
                (Ok(token), Some((before, earlier))) if token <= before => {
                    // A paused holder may report an old token late, which is allowed. A pause does
                    // not excuse two holders with the same token.
                    let is_allowed = match token == before {
                        true => earlier.holder.name == who,
                        false => period
                            .holder
                            .unaware_periods(unaware)
                            .iter()
                            .any(|(from, until)| (*from..*until).contains(&at)),
                    };
                    if is_allowed {
                        return None;
                    }
                    let found = diagnosis!(
                        TokenNotIncreasing,
                        "{who} acquired {what} with token {token}, but {} had token {before} at {}",
                        earlier.holder.name,
                        earlier.from
                    );
                    found.about_host(earlier.holder.name)
                }
                (Ok(token), _) => {
                    highest.insert(&period.what, (token, period));
                    return None;
                }
            };
            Some((
                at,
                found
                    .about_host(who)
                    .about(ClaimName(&period.what))
                    .with("claim", &period.what),
            ))
        }))
    }
}

/// Returns the violation, if any, that the period `new` causes. `all` holds the concurrent periods
/// on the same resource, including `new`.
fn find_conflict(new: &Period<'_>, all: &[&Period<'_>]) -> Option<Diagnosis> {
    let is_shared = |period: &Period<'_>| period.holder.options.shared;
    let since = |period: &Period<'_>| format!("{} (since {})", period.holder.name, period.from);
    let (same_mode, other_mode): (Vec<&Period<'_>>, Vec<_>) = all
        .iter()
        .partition(|period| is_shared(period) == is_shared(new));
    if let Some(other) = other_mode
        .into_iter()
        .find(|other| other.holder.name != new.holder.name)
    {
        let (reader, writer) = match is_shared(new) {
            true => (since(new), since(other)),
            false => (since(other), since(new)),
        };
        return Some(
            diagnosis!(
                SharedAndExclusive,
                "{writer} holds {} exclusively while {reader} shares it",
                excerpt(&new.what)
            )
            .about_host(other.holder.name)
            .about_host(new.holder.name),
        );
    }
    let default = (!is_shared(new)).then_some(1);
    let limit = same_mode
        .iter()
        .filter_map(|period| period.holder.options.holders.or(default))
        .min()?;
    let holders: BTreeMap<_, _> = same_mode
        .iter()
        .map(|period| (period.holder.name, *period))
        .collect();
    (holders.len() > limit as usize).then(|| {
        let names = holders.keys().map(ToString::to_string).collect();
        let holders: Vec<String> = holders.into_values().map(since).collect();
        diagnosis!(
            TooManyHolders,
            "{} has {} holders, but the limit is {limit}: {}",
            excerpt(&new.what),
            holders.len(),
            holders.join(", ")
        )
        .with_presentation(|shown| shown.hosts = names)
    })
}
