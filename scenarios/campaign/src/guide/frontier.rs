//! The states that a campaign has reached, each with the run that reaches it in the fewest events.
//!
//! A *site* is a kind of event, and a *state* is a site in a context, such as the roles of the
//! other servers. A [`Landmark`] is the first occurrence of a state in a run. A *disk step* is a
//! site whose event is a disk operation.
//!
//! To select a state, the frontier first picks a site and then one of its states, so that a site
//! with thousands of states does not crowd out the others. Both picks are *tournaments*: they
//! sample a few candidates, and take the one that has been reached and selected least often.

use std::collections::VecDeque;
use std::sync::Arc;
use zabsim_collections::Lookup;
use zabsim_format::internal::derive::CrashPoint;
use zabsim_format::internal::format::Scenario;
use zabsim_simulator::internal::Stream;
use zabsim_simulator::internal::spec::limits::Landmark;

/// The maximum number of states. A campaign ignores further ones, which bounds its memory.
const STATES_MAX: usize = 200_000;

/// The number of candidates in the tournament for a site.
const SITE_CANDIDATES: u32 = 3;
/// The number of candidates in the tournament for a state.
const STATE_CANDIDATES: u32 = 3;

/// A starting point for a derived run: a landmark, and the scenario whose run reaches it.
#[derive(Clone)]
pub(super) struct Start {
    pub(super) parent: Arc<Scenario>,
    pub(super) landmark: Landmark,
}

/// A reached state, with the cheapest known way to reach it.
struct State {
    start: Start,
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

/// The reached states, and the crashes to try at their disk steps.
#[derive(Default)]
pub(super) struct Frontier {
    states: Vec<State>,
    sites: Vec<Site>,
    /// The index in `states` of each state's hash.
    state_indices: Lookup<u64, usize>,
    /// The index in `sites` of each site's hash.
    site_indices: Lookup<u64, usize>,
    /// One entry for each kind of crash at each disk step, as (index in `sites`, kind of crash).
    /// Untried crashes come first, and then the least recently tried.
    crashes: VecDeque<(usize, CrashPoint)>,
}

impl Frontier {
    /// Returns the number of sites.
    pub(super) fn site_count(&self) -> usize {
        self.sites.len()
    }

    /// Adds the landmarks of a run of `parent`, and returns the hashes of the new states.
    pub(super) fn add(&mut self, parent: &Arc<Scenario>, landmarks: Vec<Landmark>) -> Vec<u64> {
        let known = self.states.len();
        for landmark in landmarks {
            let parent = Arc::clone(parent);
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

    /// Adds a new state. If its site is a new disk step, also queues each kind of crash there.
    fn insert(&mut self, start: Start) {
        let (index, next_site) = (self.states.len(), self.sites.len());
        let site = *(self.site_indices.entry(start.landmark.site)).or_insert(next_site);
        if site == next_site {
            self.sites.push(Site::default());
            if start.landmark.is_disk_step() {
                (CrashPoint::ALL.iter()).for_each(|point| self.crashes.push_front((site, *point)));
            }
        }
        self.sites[site].states.push(index);
        self.state_indices.insert(start.landmark.state, index);
        self.states.push(State { start, visits: 1 });
    }

    /// Selects a rare state, or returns `None` if there is no state.
    pub(super) fn select(&mut self, stream: &mut Stream) -> Option<Start> {
        let sites = &self.sites;
        let site = tournament(stream, sites.len(), SITE_CANDIDATES, |index| {
            sites[index].selections + self.states[sites[index].states[0]].visits
        })?;
        self.select_at(site, stream)
    }

    /// Returns the next crash at a disk step, or `None` if no run has reached one.
    pub(super) fn next_crash(&mut self, stream: &mut Stream) -> Option<(Start, CrashPoint)> {
        let (site, point) = self.crashes.pop_front()?;
        self.crashes.push_back((site, point));
        Some((self.select_at(site, stream)?, point))
    }

    /// Selects a rare state of the site with this index, and counts the selection.
    fn select_at(&mut self, site: usize, stream: &mut Stream) -> Option<Start> {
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

impl State {
    /// Counts another run that reached the state, and keeps that run if it did so sooner.
    fn revisit(&mut self, start: Start) {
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
    use zabsim_format::internal::library;
    use zabsim_simulator::internal::spec::limits::{LandmarkEvent, Process};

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

    fn parent() -> Arc<Scenario> {
        Arc::new(library::find("standard").expect("a library scenario"))
    }

    /// Makes up to `count` selections, and returns their landmarks.
    fn selections(frontier: &mut Frontier, count: usize) -> Vec<Landmark> {
        let mut stream = Stream::new(1, "test", 0);
        let selected = std::iter::from_fn(|| frontier.select(&mut stream));
        selected.take(count).map(|start| start.landmark).collect()
    }

    #[test]
    fn a_state_keeps_the_run_that_reaches_it_soonest() {
        let mut frontier = Frontier::default();
        assert!(selections(&mut frontier, 1).is_empty());
        let added =
            [50, 20, 30].map(|events| frontier.add(&parent(), vec![landmark(1, 1, events)]).len());
        assert_eq!(added, [1, 0, 0]);
        assert_eq!(selections(&mut frontier, 1), [landmark(1, 1, 20)]);
    }

    #[test]
    fn a_site_with_many_states_does_not_crowd_out_another() {
        let mut frontier = Frontier::default();
        frontier.add(&parent(), (0..500).map(|it| landmark(1, it, 0)).collect());
        frontier.add(&parent(), vec![landmark(2, 1_000, 0)]);
        let selected = selections(&mut frontier, 100);
        let lone = selected.iter().filter(|it| it.site == 2).count();
        assert!((25..=60).contains(&lone), "{lone}");
    }

    #[test]
    fn rare_states_are_selected_more_often_than_common_ones() {
        let mut frontier = Frontier::default();
        for _ in 0..100 {
            frontier.add(&parent(), vec![landmark(1, 1, 0)]);
        }
        frontier.add(&parent(), vec![landmark(1, 2, 0)]);
        let selected = selections(&mut frontier, 80);
        assert!(selected.iter().filter(|it| it.state == 2).count() > 60);
    }

    #[test]
    fn each_disk_step_gets_each_crash_before_any_is_repeated() {
        let mut frontier = Frontier::default();
        let disk_step = |site, state| Landmark {
            event: LandmarkEvent::ProgramDisk,
            ..landmark(site, state, 0)
        };
        let landmarks = [
            disk_step(1, 1),
            disk_step(1, 2),
            landmark(2, 3, 0),
            disk_step(3, 4),
        ];
        frontier.add(&parent(), landmarks.into());
        let mut stream = Stream::new(1, "test", 0);
        let crashes = std::iter::from_fn(|| frontier.next_crash(&mut stream)).take(12);
        let crashes: Vec<_> = crashes
            .map(|(at, point)| (at.landmark.site, point))
            .collect();
        let mut points = CrashPoint::ALL;
        points.reverse();
        let expected = [3, 1, 3, 1].map(|site| points.map(|point| (site, point)));
        assert_eq!(crashes, expected.concat());
    }
}
