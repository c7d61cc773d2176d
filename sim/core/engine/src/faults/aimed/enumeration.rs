//! Works through the faults that a campaign has not tried yet.
//!
//! Each run reports its [`Opportunity`]s. A later run repeats that run up to one of them, and
//! injects a chosen kind of fault there. The sites of the recovery are then opportunities too, so
//! the enumeration deepens as in Filibuster (Meiklejohn et al., SoCC 2021).
//!
//! Trying every kind in every context would take too many runs. A choice is therefore rated by the
//! *pairs* that it covers, as in combinatorial testing: the kind with the site, with the step that
//! led there, and with the previous fault.

use super::choice::take_weighted;
use super::kinds::{AIMED_KINDS, AimedKind};
use super::site::{Class, hash};
use crate::spec::FaultGoal;
use crate::spec::limits::opportunity::Opportunity;
use std::borrow::Cow;
use std::collections::BTreeMap;
use zabsim_collections::Lookup;
use zabsim_random::Stream;
use zabsim_types::fault_coverage::{SiteCoverage, Trial};

/// The maximum number of opportunities that an enumeration remembers.
const STATES_MAX: usize = 50_000;

/// The number of random candidates among which one choice is made.
const CANDIDATES: usize = 256;

/// The maximum number of untried faults that a run attempts after its first goal.
const FURTHER_GOALS: usize = 3;

/// The importance of each of [`Opportunity::pairs`].
const PAIR_WEIGHTS: [u64; 4] = [32, 8, 8, 1];

/// At a critical opportunity, this many trials count as one, because a bug there also needs the
/// right thread or the right end of the fault.
const CRITICAL_TRIALS: u64 = 4;

impl Opportunity {
    /// Returns the name of the site in the coverage.
    fn qualified_site(&self) -> Cow<'_, str> {
        let qualified = self.recovery.map(|recovery| recovery.qualify(&self.site));
        qualified.map_or(Cow::Borrowed(&self.site), Cow::Owned)
    }

    /// Identifies the opportunities that are interchangeable.
    pub(super) fn state(&self) -> u64 {
        hash((
            &self.program,
            self.qualified_site(),
            self.context,
            self.previous,
            self.is_critical,
        ))
    }

    /// Returns the hashes of the combinations that a fault of `kind` would cover.
    fn pairs(&self, kind: usize) -> [u64; 4] {
        let at_site = hash((&self.program, self.qualified_site(), kind));
        [
            at_site,
            hash((at_site, self.context)),
            hash((&self.program, self.class, self.previous, kind)),
            hash((at_site, self.context, self.previous)),
        ]
    }
}

/// An opportunity, and the run that reaches it.
struct State<Run> {
    run: Run,
    opportunity: Opportunity,
    /// The number of runs that have reported it.
    visits: u32,
}

/// The opportunities of a campaign's runs, and the faults that they have tried.
pub(crate) struct Enumeration<Run> {
    states: Lookup<u64, State<Run>>,
    /// The keys of `states`, by class and then by a hash of the program and the site. Critical
    /// opportunities form classes of their own.
    sites: BTreeMap<(Class, bool), BTreeMap<u64, Vec<u64>>>,
    /// The number of times that each pair was tried.
    trials: Lookup<u64, u32>,
}

impl<Run> Default for Enumeration<Run> {
    fn default() -> Self {
        Enumeration {
            states: Lookup::new(),
            sites: BTreeMap::new(),
            trials: Lookup::new(),
        }
    }
}

impl<Run: Clone> Enumeration<Run> {
    /// Counts the faults that earlier runs tried at the sites of `program`.
    pub(crate) fn add_coverage(&mut self, program: &str, sites: &BTreeMap<String, SiteCoverage>) {
        for (site, coverage) in sites {
            for (index, kind) in AIMED_KINDS.iter().enumerate() {
                if (coverage.faults.get(kind.name)).is_some_and(|it| *it != Trial::Untried) {
                    self.trials.insert(hash((program, site, index)), 1);
                }
            }
        }
    }

    /// Counts the faults that a run injected from `from_us` on. The earlier ones are its parent's.
    pub(crate) fn add_trials(&mut self, opportunities: &[Opportunity], from_us: u64) {
        for it in opportunities.iter().filter(|it| it.at_us >= from_us) {
            it.fired
                .into_iter()
                .for_each(|kind| self.count(it.pairs(kind)));
        }
    }

    /// Makes the opportunities of `run` available, and returns the hashes of the new ones.
    pub(crate) fn add_run(&mut self, run: &Run, opportunities: Vec<Opportunity>) -> Vec<u64> {
        let mut new = Vec::new();
        for opportunity in opportunities.into_iter().filter(|it| !it.kinds.is_empty()) {
            let (key, run) = (opportunity.state(), run.clone());
            if let Some(known) = self.states.get_mut(&key) {
                known.visits += 1;
                // An early fault leaves time for more, but a late one finds more data to damage.
                if opportunity.at_us < known.opportunity.at_us || known.visits.is_multiple_of(3) {
                    (known.run, known.opportunity) = (run, opportunity);
                }
            } else if self.states.len() < STATES_MAX {
                let sites = self
                    .sites
                    .entry((opportunity.class, opportunity.is_critical))
                    .or_default();
                let site = hash((&opportunity.program, opportunity.qualified_site()));
                sites.entry(site).or_default().push(key);
                let visits = 1;
                self.states.insert(
                    key,
                    State {
                        run,
                        opportunity,
                        visits,
                    },
                );
                new.push(key);
            }
        }
        new
    }

    /// Chooses a run to repeat, and the goals to add to it. The run reaches the first goal exactly
    /// at its time. Returns `None` if there is no opportunity.
    pub(crate) fn next(&mut self, stream: &mut Stream) -> Option<(Run, Vec<FaultGoal>)> {
        let mut candidates = self.candidates(stream);
        let (
            State {
                run,
                opportunity: first,
                ..
            },
            kind,
        ) = take_weighted(stream, &mut candidates)?;
        let goal = |after_us, target: &String, at: &Opportunity, kind: &AimedKind| FaultGoal {
            after_us,
            target: target.clone(),
            site: at.site.clone(),
            kind: kind.name.into(),
        };
        let mut goals = vec![goal(first.at_us, &first.host, first, &AIMED_KINDS[kind])];
        let (run, pairs) = (run.clone(), first.pairs(kind));
        let mut chosen = vec![pairs[0]];
        for (_, (State { opportunity, .. }, other)) in candidates {
            let pair = opportunity.pairs(other)[0];
            let other = &AIMED_KINDS[other];
            if goals.len() <= FURTHER_GOALS
                && other.severity <= AIMED_KINDS[kind].severity
                && !(self.trials.contains_key(&pair) || chosen.contains(&pair))
            {
                chosen.push(pair);
                goals.push(goal(
                    first.at_us + 1,
                    &opportunity.program,
                    opportunity,
                    other,
                ));
            }
        }
        // Count the goal now, so that concurrent runs get others, and an impossible one is dropped.
        self.count(pairs);
        Some((run, goals))
    }

    /// Samples opportunities with a kind each, and weighs them by how little they have been tried.
    fn candidates(&self, stream: &mut Stream) -> Vec<(u64, (&State<Run>, usize))> {
        // Sample a class first, so that hundreds of files do not outweigh a few requests.
        let classes = Vec::from_iter(self.sites.values().map(|it| Vec::from_iter(it.values())));
        let count = if classes.is_empty() { 0 } else { CANDIDATES };
        let candidates = (0..count).filter_map(|_| {
            let sites = stream.pick(&classes);
            let keys = stream.pick(sites);
            let state = self.states.get(stream.pick(keys))?;
            let kind = *stream.pick(&state.opportunity.kinds);
            let pairs = state.opportunity.pairs(kind).into_iter().zip(PAIR_WEIGHTS);
            let novelty = pairs.map(|(pair, weight)| {
                let trials = self
                    .trials
                    .get(&pair)
                    .map_or(0, |it| u64::from(*it).min(1_000));
                let trials = match state.opportunity.is_critical {
                    true => trials / CRITICAL_TRIALS,
                    false => trials,
                };
                (weight << 16).div_ceil((1 + trials).pow(3))
            });
            let weight = AIMED_KINDS[kind].weight(state.opportunity.class);
            Some((novelty.sum::<u64>() * (4 + weight), (state, kind)))
        });
        candidates.collect()
    }

    fn count(&mut self, pairs: [u64; 4]) {
        for pair in pairs {
            let trials = self.trials.entry(pair).or_default();
            *trials = trials.saturating_add(1);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    fn at(site: u64, fired: Option<usize>) -> Opportunity {
        Opportunity {
            at_us: site,
            program: "app".into(),
            host: "app-1".into(),
            site: format!("create /{site}"),
            class: Class::Update,
            recovery: None,
            context: 0,
            previous: None,
            kinds: (0..5).collect(),
            fired,
            is_critical: false,
        }
    }

    /// Returns the sites and kinds of the first goals of `runs` runs.
    fn choices(enumeration: &mut Enumeration<()>, runs: usize) -> Vec<(u64, String)> {
        let mut stream = Stream::new(1, "test", 0);
        let goals = std::iter::from_fn(|| Some(enumeration.next(&mut stream)?.1.remove(0)));
        goals.take(runs).map(|it| (it.after_us, it.kind)).collect()
    }

    /// Independent samples would leave about a fifth of the pairs untried.
    #[test]
    fn every_pair_is_tried_within_twice_as_many_runs() {
        let mut enumeration = Enumeration::default();
        assert!(choices(&mut enumeration, 1).is_empty());
        let new = enumeration.add_run(&(), (0..20).map(|it| at(it % 10, None)).collect());
        assert_eq!(new.len(), 10);
        assert_eq!(
            BTreeSet::from_iter(choices(&mut enumeration, 100)).len(),
            50
        );
    }

    #[test]
    fn the_faults_of_other_runs_and_of_an_earlier_process_count_as_tried() {
        let mut enumeration = Enumeration::<()>::default();
        enumeration.add_trials(&[at(1, Some(0)), at(2, Some(0))], 2);
        let faults = [
            ("lose-request", Trial::Tried(1)),
            ("lose-reply", Trial::Untried),
        ];
        let faults = faults.map(|(kind, trial)| (kind.into(), trial)).into();
        let site = SiteCoverage {
            first_seed: 1,
            faults,
        };
        enumeration.add_coverage("app", &[("create /3".into(), site)].into());
        let is_tried = |(site, kind)| {
            enumeration
                .trials
                .contains_key(&at(site, None).pairs(kind)[0])
        };
        assert_eq!(
            [(1, 0), (2, 0), (3, 0), (3, 1)].map(is_tried),
            [false, true, true, false]
        );
    }
}
