//! Determines who held a resource and when, and finds periods in which it had no holder.
//!
//! A resource is either a name that programs claim, or the path of a lock or election. A fault may
//! leave the resource without a holder for a while, so a holder is required only in fault-free
//! periods.

use std::fmt;
use zabsim_collections::{CompactSort, Lookup};
use zabsim_types::cause::{Code, Diagnosis};
use zabsim_types::facts::{ClaimName, HostName};
use zabsim_types::text::quoted;
use zabsim_types::{HistoryEvent, HistoryKind, RecipeStep, SessionChange, Time};

/// A period in which one party held a resource.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Term {
    /// The holder's name.
    pub who: String,
    /// The start of the period.
    pub from: Time,
    /// The end of the period, or `None` if it lasts until the end of the run.
    pub until: Option<Time>,
}

/// All terms of the claim, lock or election `what`, in order of their start.
pub fn terms(history: &[HistoryEvent], what: &str) -> Vec<Term> {
    let mut terms: Vec<Term> = Vec::new();
    // For each holder, the index in `terms` of its latest term, and whether a recipe step started
    // that term.
    let mut open: Lookup<String, (usize, bool)> = Lookup::new();
    for event in history {
        let client = || format!("client {}", event.process.0);
        let (who, begins, lasts_us, is_recipe) = match &event.kind {
            HistoryKind::Claim(claim) if &*claim.what == what => {
                (claim.who.to_string(), claim.held, claim.lasts_us, false)
            }
            HistoryKind::Recipe(recipe) if &*recipe.object == what => match recipe.step {
                RecipeStep::LockAcquired { .. }
                | RecipeStep::LeaderElected { .. }
                | RecipeStep::ShareHeld { .. } => (client(), true, None, true),
                RecipeStep::LockReleased { .. }
                | RecipeStep::LockLost { .. }
                | RecipeStep::LeaderResigned { .. }
                | RecipeStep::ShareEnded { .. } => (client(), false, None, true),
                _ => continue,
            },
            // A crashed client reports no release, so end its term at the disconnect.
            HistoryKind::Session {
                change: SessionChange::Disconnected,
            } => match open.get(&client()) {
                Some((_, true)) => (client(), false, None, true),
                _ => continue,
            },
            _ => continue,
        };
        let ends = lasts_us.map(|us| event.time.plus(us));
        let last = open.get(&who).map(|(place, _)| *place);
        let last = last.filter(|place| terms[*place].until.is_none_or(|end| end > event.time));
        match (last, begins) {
            (Some(place), true) => terms[place].until = ends,
            (Some(place), false) => {
                terms[place].until = Some(event.time);
                open.remove(&who);
            }
            (None, true) => {
                open.insert(who.clone(), (terms.len(), is_recipe));
                terms.push(Term {
                    who,
                    from: event.time,
                    until: ends,
                });
            }
            (None, false) => {}
        }
    }
    terms
}

/// The fault-free periods up to `end`. `unrest` lists the periods in which faults were active.
pub fn calm(unrest: &[(Time, Time)], end: Time) -> Vec<(Time, Time)> {
    let mut spans = unrest.to_vec();
    spans.compact_sort();
    let (mut calm, mut from) = (Vec::new(), Time::ZERO);
    for (begins, ends) in spans {
        if begins > from {
            calm.push((from, begins.min(end)));
        }
        from = from.max(ends);
    }
    calm.push((from, end));
    calm.retain(|(from, until)| from < until);
    calm
}

/// A fault-free period in which a resource had no holder for too long.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Vacancy {
    /// The resource's name.
    pub what: String,
    /// The start of the vacancy.
    pub from: Time,
    /// The deadline by which the resource should have had a holder.
    pub due: Time,
    /// The start of the fault-free period.
    pub calm_since: Time,
    /// The most recent term, or `None` if the resource was never held.
    pub last: Option<Term>,
}

impl Vacancy {
    /// The vacancy as a violation.
    pub fn diagnosis(&self) -> Diagnosis {
        let was_held = self.last.as_ref().is_some_and(|term| term.until.is_some());
        Diagnosis::new(Code::Vacant, self.to_string())
            .about(ClaimName(&self.what))
            .about(
                self.last
                    .as_ref()
                    .filter(|_| was_held)
                    .map(|term| HostName(&term.who)),
            )
            .with("claim", &self.what)
            .with("held", if was_held { "before" } else { "never" })
    }
}

impl fmt::Display for Vacancy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Vacancy {
            what,
            from,
            due,
            calm_since,
            last,
        } = self;
        // Distinguish a resource that lost its holder from one that never had a holder.
        let last = last.as_ref().map(|term| (term, term.until));
        let last = match last {
            Some((Term { who, from, .. }, Some(until))) => {
                format!("; {who} held it last, from {from} to {until}")
            }
            _ => "; it was never held".to_owned(),
        };
        let what = quoted(what);
        write!(
            f,
            "no client holds {what} from {from} to {due}, although no fault has been active since \
             {calm_since}{last}"
        )
    }
}

/// Finds the first period of `within_us` microseconds in which the resource `what` had no holder.
/// Searches only the fault-free periods listed in `calm`.
pub fn vacancy(
    history: &[HistoryEvent],
    what: &str,
    within_us: u64,
    calm: &[(Time, Time)],
) -> Option<Vacancy> {
    let terms = terms(history, what);
    calm.iter().find_map(|(calm_since, until)| {
        let mut from = *calm_since;
        for term in &terms {
            if term.from.since(from) > within_us {
                break;
            }
            from = from.max(term.until.unwrap_or(*until));
        }
        let due = from.plus(within_us);
        (due <= *until).then(|| Vacancy {
            what: what.to_string(),
            from,
            due,
            calm_since: *calm_since,
            last: terms.iter().rev().find(|term| term.from <= from).cloned(),
        })
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use zabsim_types::{ClaimEvent, ProcessId, SessionId};

    /// Builds claims of "office" from (time in seconds, holder, whether the claim starts).
    fn history(claims: &[(u64, &str, bool)]) -> Vec<HistoryEvent> {
        let claims = claims.iter().map(|(at_s, who, held)| HistoryEvent {
            time: Time::from_ms(at_s * 1_000),
            process: ProcessId(0),
            session: SessionId::NONE,
            kind: HistoryKind::Claim(ClaimEvent {
                what: "office".into(),
                who: (*who).into(),
                held: *held,
                lasts_us: None,
                grace_us: None,
                line: None,
            }),
        });
        claims.collect()
    }

    fn seconds(spans: &[(u64, u64)]) -> Vec<(Time, Time)> {
        let time = |s: u64| Time::from_ms(s * 1_000);
        spans.iter().map(|(a, b)| (time(*a), time(*b))).collect()
    }

    fn describe_vacancy(claims: &[(u64, &str, bool)], unrest: &[(u64, u64)]) -> Option<String> {
        let calm = calm(&seconds(unrest), Time::from_ms(60_000));
        let found = vacancy(&history(claims), "office", 10_000_000, &calm);
        found.map(|vacancy| vacancy.to_string())
    }

    #[test]
    fn fault_free_periods_are_the_gaps_between_faults() {
        let end = Time::from_ms(60_000);
        let unrest = seconds(&[(5, 10), (7, 20), (30, 30), (50, 70)]);
        let expected = seconds(&[(0, 5), (20, 30), (30, 50)]);
        assert_eq!(calm(&unrest, end), expected);
        assert_eq!(calm(&[], end), seconds(&[(0, 60)]));
    }

    #[test]
    fn a_vacancy_without_faults_must_end_in_time() {
        let one = [(1, "one", true), (20, "one", false)];
        assert_eq!(
            describe_vacancy(&one, &[(18, 25)]).as_deref(),
            Some(
                "no client holds \"office\" from 25.000s to 35.000s, although no fault has been \
                 active since 25.000s; one held it last, from 1.000s to 20.000s"
            )
        );
        let in_time = [one[0], one[1], (34, "two", true)];
        assert_eq!(describe_vacancy(&in_time, &[(18, 25)]), None);
        let too_late = [one[0], one[1], (36, "two", true)];
        assert!(describe_vacancy(&too_late, &[(18, 25)]).is_some());
        // The resource is released and stays free for too long.
        let why = describe_vacancy(&one, &[]);
        assert!(why.is_some_and(|why| why.contains("from 20.000s to 30.000s")));
        let why = describe_vacancy(&[], &[]);
        assert!(why.is_some_and(|why| why.contains("\"office\" from 0.000s")));
        // No fault-free period is long enough for a violation.
        assert_eq!(describe_vacancy(&[], &[(5, 14), (20, 29), (35, 60)]), None);
    }
}
