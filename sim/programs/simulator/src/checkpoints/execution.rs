//! Decides where one execution of a run restores and takes checkpoints.

use super::cache::{Cache, Entry, Matched, State};
use super::key::Key;
use crate::hosts::{CheckpointUse, Hosts};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};
use zabsim_engine::environment::real_time;
use zabsim_engine::simulator::host_interface::HostSet;
use zabsim_engine::simulator::{CheckpointVisitor, Position};
use zabsim_engine::spec::{Branching, Plan};

/// The distance between the positions of optional checkpoints, in microseconds.
const INTERVAL_US: u64 = 500_000;

/// The assumed cost of a run's first checkpoint.
const FIRST_COST: Duration = Duration::from_millis(20);

/// The number of runs whose seeds are remembered.
const RECENT_RUNS: usize = 8;

pub(super) fn lock(cache: &Mutex<Cache>) -> MutexGuard<'_, Cache> {
    cache.lock().unwrap_or_else(PoisonError::into_inner)
}

/// One execution's use of the cache.
pub(crate) struct Execution {
    cache: Arc<Mutex<Cache>>,
    key: Key,
    /// The checkpoints that the execution may still reach. The hosts play tapes unless it is empty.
    candidates: Vec<Arc<Entry>>,
    /// The checkpoints that the execution has reached or taken, in order.
    path: Vec<Arc<Entry>>,
    /// The position at which a checkpoint is taken regardless of its cost, if any.
    required: Option<Position>,
    /// The last position that other runs are likely to share.
    shared_until: Position,
    /// The latest position that the execution has visited.
    visited: Position,
    /// When the real processes started, or continued from a checkpoint.
    running_since: Instant,
}

impl Execution {
    /// Begins an execution of the run with `seed`. Also returns how its hosts begin.
    pub(super) fn begin(
        shared: &Arc<Mutex<Cache>>,
        plan: &Plan,
        branching: &Branching,
        seed: u64,
    ) -> (Execution, CheckpointUse) {
        let (cache, key) = (&mut *lock(shared), Key::new(&plan.name, branching, seed));
        let candidates = match std::mem::replace(&mut cache.run.matched, Matched::Nothing) {
            Matched::UpTo(entry) => vec![entry],
            Matched::Nothing => Vec::new(),
            Matched::Unknown => {
                cache.run.is_repeated = cache.recent.contains(&key);
                cache.recent.truncate(RECENT_RUNS - 1);
                cache.recent.push_front(key.clone());
                let entries = cache
                    .entries
                    .iter()
                    .filter(|it| it.key == key.up_to(it.position));
                entries.cloned().collect()
            }
        };
        cache.run.state = match candidates.is_empty() {
            true => State::Cold,
            false => State::WithoutProcesses,
        };
        let last_branch =
            (branching.points.last()).map_or(Position::WarmUpEnd, |it| Position::At(it.at_us));
        let has_budget = cache.budget_bytes > 0;
        let first = match branching.warm_up {
            Some(_) if has_budget => Position::WarmUpEnd,
            _ => last_branch,
        };
        let is_refused = cache.refused.contains(&key.up_to(first));
        let required =
            (!branching.is_empty() && !is_refused && candidates.is_empty()).then_some(first);
        let shared_until = match cache.run.is_repeated {
            _ if is_refused || !has_budget || cache.refused.contains(&key) => Position::WarmUpEnd,
            true => last_branch.max(Position::At(plan.safety_us)),
            false => last_branch,
        };
        if required.is_some_and(|it| it == Position::WarmUpEnd || !has_budget) {
            // Make room now, so that this run's processes do not add to a full cache.
            cache.evict(cache.capacity - 1);
        }
        let hosts = |entry: &Arc<Entry>| Arc::clone(&entry.hosts);
        let checkpoint_use = match (&candidates[..], required, shared_until) {
            ([], None, Position::WarmUpEnd) => CheckpointUse::None,
            ([], ..) => CheckpointUse::Take(cache.entries.front().map(hosts)),
            _ => CheckpointUse::Restore(candidates.iter().map(hosts).collect()),
        };
        let execution = Execution {
            cache: Arc::clone(shared),
            key,
            candidates,
            path: Vec::new(),
            required,
            shared_until,
            visited: Position::WarmUpEnd,
            running_since: real_time::now(),
        };
        (execution, checkpoint_use)
    }

    /// Restores the checkpoint at the current position, unless a later one may match too.
    fn follow_candidates(&mut self, hosts: &mut Hosts) -> bool {
        let mut here = self
            .candidates
            .iter()
            .filter(|it| it.position == self.visited);
        let reached = here.find(|it| hosts.has_reached(&it.hosts)).cloned();
        self.candidates
            .retain(|it| it.position > self.visited && hosts.may_reach(&it.hosts));
        let Some(reached) = reached else {
            return !self.candidates.is_empty();
        };
        let cache = &mut *lock(&self.cache);
        if self.candidates.is_empty() {
            if hosts.restore(&reached.hosts).is_err() {
                cache.entries.retain(|it| !Arc::ptr_eq(it, &reached));
                return false;
            }
            cache.run.state = State::Resumed(self.visited);
            self.running_since = real_time::now();
        }
        cache.run.matched = Matched::UpTo(Arc::clone(&reached));
        self.path.push(reached);
        cache.refresh(&self.path);
        true
    }

    fn is_worth_taking(&self) -> bool {
        let (cache, latest) = (lock(&self.cache), self.path.last());
        // If the budget had no room for the latest checkpoint, it has none for the next.
        let has_room =
            latest.is_none_or(|latest| cache.entries.iter().any(|it| Arc::ptr_eq(it, latest)));
        (Position::At(0)..=self.shared_until).contains(&self.visited)
            && has_room
            && self.running_since.elapsed()
                >= latest.map_or(FIRST_COST, |it| it.cost) * cache.gain_min
    }

    /// Takes a checkpoint, and continues from a branch of it.
    fn take(&mut self, hosts: &mut Hosts) -> bool {
        let (started, key) = (real_time::now(), self.key.up_to(self.visited));
        let taken = hosts
            .freeze()
            .and_then(|it| hosts.restore(&it).map(|()| it));
        let cache = &mut *lock(&self.cache);
        cache.run.state = match (&taken, cache.run.state) {
            (Err(_), _) => State::WithoutProcesses,
            (Ok(_), resumed @ State::Resumed(_)) => resumed,
            (Ok(_), _) => State::Checkpointed,
        };
        match taken {
            Ok(taken) => {
                let entry = Arc::new(Entry {
                    key,
                    position: self.visited,
                    hosts: Arc::new(taken),
                    cost: started.elapsed(),
                });
                cache.run.matched = Matched::UpTo(Arc::clone(&entry));
                self.path.push(entry);
                cache.refresh(&self.path);
                self.running_since = real_time::now();
            }
            Err(reason) if self.required == Some(self.visited) => {
                cache.refused.push(key);
                cache.refusal = Some(reason.to_string());
            }
            Err(_) => cache.refused.push(self.key.clone()),
        }
        cache.run.state != State::WithoutProcesses
    }
}

impl CheckpointVisitor for Execution {
    fn next_us(&self) -> Option<u64> {
        let regular_us =
            (self.visited.at_us()).map_or(0, |us| (us / INTERVAL_US + 1) * INTERVAL_US);
        let optional = Position::At(regular_us).min(self.shared_until);
        let candidates = self.candidates.iter().map(|it| it.position);
        let positions = candidates.chain([optional]).chain(self.required);
        positions.filter(|it| *it > self.visited).min()?.at_us()
    }

    fn visit(&mut self, position: Position, hosts: &mut dyn HostSet) -> bool {
        let hosts = Hosts::downcast(hosts);
        self.visited = position;
        let can_continue = if !self.candidates.is_empty() {
            self.follow_candidates(hosts)
        } else if self.required == Some(position) || self.is_worth_taking() && hosts.may_freeze() {
            self.take(hosts)
        } else {
            true
        };
        if can_continue && self.next_us().is_none() {
            hosts.discard_tapes();
        }
        can_continue
    }
}
