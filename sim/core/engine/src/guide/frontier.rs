//! The states that a campaign has reached, each with the run that reaches it in the fewest events.
//!
//! A *site* is a kind of event, and a *state* is a site in a context, such as the roles of the
//! other servers. A [`Landmark`] is the first occurrence of a state in a run.
//!
//! To select a state, the frontier first picks a site and then one of its states, so that a site
//! with thousands of states does not crowd out the others. Both picks are *tournaments*: they
//! sample a few candidates, and take the one that has been reached and selected least often.

use crate::spec::limits::Landmark;
use zabsim_collections::Lookup;
use zabsim_random::Stream;

/// The maximum number of states. A campaign ignores further ones, which bounds its memory.
const STATES_MAX: usize = 200_000;

/// The number of candidates in the tournament for a site.
const SITE_CANDIDATES: u32 = 3;
/// The number of candidates in the tournament for a state.
const STATE_CANDIDATES: u32 = 3;

/// A starting point for a derived run: a landmark, and a run that reaches it.
#[derive(Clone)]
pub struct Start<Run> {
    /// The run to repeat.
    pub parent: Run,
    /// The event from which the derived run differs.
    pub landmark: Landmark,
}

/// A reached state, with the cheapest known way to reach it.
struct State<Run> {
    start: Start<Run>,
    /// The number of runs that reported the state, plus the number of times it was selected.
    visits: u32,
}

/// The states that share one kind of event.
#[derive(Default)]
struct Site {
    /// The site's states, as indices in `Frontier::states`.
    states: Vec<usize>,
    /// The number of times that one of the states was selected.
    selections: u32,
}

/// The reached states.
pub(super) struct Frontier<Run> {
    states: Vec<State<Run>>,
    sites: Vec<Site>,
    /// The index in `states` of each state's hash.
    state_indices: Lookup<u64, usize>,
    /// The index in `sites` of each site's hash.
    site_indices: Lookup<u64, usize>,
}

impl<Run: Clone> Frontier<Run> {
    pub(super) fn new() -> Self {
        Frontier {
            states: Vec::new(),
            sites: Vec::new(),
            state_indices: Lookup::new(),
            site_indices: Lookup::new(),
        }
    }

    /// Returns the number of sites.
    pub(super) fn site_count(&self) -> usize {
        self.sites.len()
    }

    /// Adds the landmarks of a run of `parent`, and returns the hashes of the new states.
    pub(super) fn add(&mut self, parent: &Run, landmarks: Vec<Landmark>) -> Vec<u64> {
        let known = self.states.len();
        for landmark in landmarks {
            let parent = parent.clone();
            let start = Start { parent, landmark };
            match self.state_indices.get(&start.landmark.state) {
                Some(&index) => self.states[index].revisit(start),
                None if self.states.len() < STATES_MAX => self.insert(start),
                None => {}
            }
        }
        Vec::from_iter(
            self.states[known..]
                .iter()
                .map(|it| it.start.landmark.state),
        )
    }

    /// Adds a new state.
    fn insert(&mut self, start: Start<Run>) {
        let (index, next_site) = (self.states.len(), self.sites.len());
        let site = *(self.site_indices.entry(start.landmark.site)).or_insert(next_site);
        if site == next_site {
            self.sites.push(Site::default());
        }
        self.sites[site].states.push(index);
        self.state_indices.insert(start.landmark.state, index);
        self.states.push(State { start, visits: 1 });
    }

    /// Selects a rare state, or returns `None` if there is no state.
    pub(super) fn select(&mut self, stream: &mut Stream) -> Option<Start<Run>> {
        let sites = &self.sites;
        let site = tournament(stream, sites.len(), SITE_CANDIDATES, |index| {
            sites[index].selections + self.states[sites[index].states[0]].visits
        })?;
        self.select_at(site, stream)
    }

    /// Selects a rare state of the site with this hash.
    pub(super) fn select_of(&mut self, site: u64, stream: &mut Stream) -> Option<Start<Run>> {
        self.select_at(*self.site_indices.get(&site)?, stream)
    }

    /// Selects a rare state of the site with this index, and counts the selection.
    fn select_at(&mut self, site: usize, stream: &mut Stream) -> Option<Start<Run>> {
        let site = &mut self.sites[site];
        let position = tournament(stream, site.states.len(), STATE_CANDIDATES, |position| {
            self.states[site.states[position]].visits
        })?;
        site.selections += 1;
        let state = &mut self.states[site.states[position]];
        state.visits += 1;
        Some(state.start.clone())
    }
}

impl<Run> State<Run> {
    /// Counts another run that reached the state, and keeps that run if it did so sooner.
    fn revisit(&mut self, start: Start<Run>) {
        self.visits += 1;
        if start.landmark.events_before < self.start.landmark.events_before {
            self.start = start;
        }
    }
}

/// Samples `candidates` indices below `count`, and returns the one with the lowest `rank`. Returns
/// `None` if `count` is 0.
fn tournament(
    stream: &mut Stream,
    count: usize,
    candidates: u32,
    rank: impl Fn(usize) -> u32,
) -> Option<usize> {
    let rounds = if count == 0 { 0 } else { candidates };
    let indices = (0..rounds).map(|_| stream.below(count as u64) as usize);
    indices.min_by_key(|index| rank(*index))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::spec::limits::{LandmarkEvent, Process};

    fn landmark(site: u64, state: u64, events_before: u64) -> Landmark {
        Landmark {
            site,
            state,
            at_us: 0,
            events_before,
            process: Process::Program(0),
            peer: None,
            event: LandmarkEvent::Other,
            nth: 1,
        }
    }

    /// Makes up to `count` selections, and returns their landmarks.
    fn selections(frontier: &mut Frontier<()>, count: usize) -> Vec<Landmark> {
        let mut stream = Stream::new(1, "test", 0);
        let selected = std::iter::from_fn(|| frontier.select(&mut stream));
        selected.take(count).map(|start| start.landmark).collect()
    }

    #[test]
    fn a_state_keeps_the_run_that_reaches_it_soonest() {
        let mut frontier = Frontier::new();
        assert!(selections(&mut frontier, 1).is_empty());
        let added =
            [50, 20, 30].map(|events| frontier.add(&(), vec![landmark(1, 1, events)]).len());
        assert_eq!(added, [1, 0, 0]);
        assert_eq!(selections(&mut frontier, 1), [landmark(1, 1, 20)]);
    }

    #[test]
    fn a_site_with_many_states_does_not_crowd_out_another() {
        let mut frontier = Frontier::new();
        frontier.add(&(), (0..500).map(|it| landmark(1, it, 0)).collect());
        frontier.add(&(), vec![landmark(2, 1_000, 0)]);
        let selected = selections(&mut frontier, 100);
        let lone = selected.iter().filter(|it| it.site == 2).count();
        assert!((25..=60).contains(&lone), "{lone}");
    }

    #[test]
    fn rare_states_are_selected_more_often_than_common_ones() {
        let mut frontier = Frontier::new();
        for _ in 0..100 {
            frontier.add(&(), vec![landmark(1, 1, 0)]);
        }
        frontier.add(&(), vec![landmark(1, 2, 0)]);
        let selected = selections(&mut frontier, 80);
        assert!(selected.iter().filter(|it| it.state == 2).count() > 60);
    }
}
