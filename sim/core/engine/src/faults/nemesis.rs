//! Decides when each fault of a plan fires.

use super::pattern::{CLASSES, Ends, EventKind, ProtocolEvent, class_of, names_match};
use super::target::{Resolver, View};
use crate::spec::fields::{Field, Unnamed};
use crate::spec::{Action, EventPattern, Fault, Plan, Target, Trigger};
use std::cmp::Reverse;
use std::collections::BinaryHeap;
use zabsim_collections::{CompactSort, Lookup};
use zabsim_types::{ServerId, Time};

/// The index of a fault in the plan.
pub(crate) type FaultIndex = usize;

/// Delay before retrying a fault that had no target, in microseconds.
pub(crate) const RETRY_US: u64 = 20_000;

/// A time that no run reaches.
const NEVER: Time = Time(u64::MAX);

/// Evaluates the triggers and resolves the targets of a plan's faults.
#[derive(Debug)]
pub(crate) struct Nemesis {
    pub(super) faults: Vec<Entry>,
    /// Event-triggered faults that are counting events, as (event class, fault). A class is a cheap
    /// hash of an event's type and name.
    pub(super) armed: Vec<(usize, FaultIndex)>,
    /// The faults that are counting the events of programs.
    armed_for_programs: Vec<FaultIndex>,
    has_servers: bool,
    /// For each event class, the faults that have not started counting, each with the time at which
    /// it starts.
    dormant: [BinaryHeap<Reverse<(Time, FaultIndex)>>; CLASSES],
    /// The number of faults in `dormant`. Every event needs it, and scanning the classes is slow.
    dormant_count: usize,
    /// The faults and operations that wait for each label, in plan order.
    dependents: Lookup<String, Dependents>,
    /// For each event class, the earliest time at which any fault counts events of that class.
    counts_from: [Time; CLASSES],
    /// The scripted operations, as (index in the plan, trigger).
    ops: Vec<(usize, Trigger)>,
    /// The current number of planned and external clients.
    clients: u32,
    /// The numbers of the clients that a test created. Raw connections leave gaps between them.
    test_clients: Vec<u32>,
    /// The time from which trigger times are measured, or `None` while the triggers are suspended.
    origin: Option<Time>,
}

/// The faults and scripted operations that wait for one fault to fire.
#[derive(Debug, Default)]
struct Dependents {
    pub(super) faults: Vec<FaultIndex>,
    /// Each operation's index in the plan, and its delay in microseconds.
    ops: Vec<(usize, u64)>,
}

/// A fault and the progress of its trigger.
#[derive(Debug)]
pub(super) struct Entry {
    pub(super) fault: Fault,
    /// Resolves the fault's targets to servers.
    resolver: Resolver,
    /// Number of matching events so far.
    seen: u32,
    /// The time at which the fault fired or was abandoned, or `None` while it is pending.
    fired_at: Option<Time>,
}

impl Nemesis {
    /// Creates the nemesis for a plan that `validate` has accepted.
    pub(crate) fn new(plan: &Plan, seed: u64) -> Nemesis {
        let faults: Vec<Entry> = plan
            .faults
            .iter()
            .map(|fault| Entry {
                fault: fault.clone(),
                resolver: Resolver::new(seed, fault),
                seen: 0,
                fired_at: None,
            })
            .collect();
        let ops = plan.ops.iter().map(|op| op.at.clone()).enumerate();
        let mut nemesis = Nemesis {
            faults,
            armed: Vec::new(),
            armed_for_programs: Vec::new(),
            has_servers: plan.ensemble.servers() > 0,
            dormant: std::array::from_fn(|_| BinaryHeap::new()),
            dormant_count: 0,
            dependents: Lookup::new(),
            counts_from: [NEVER; CLASSES],
            ops: ops.collect(),
            clients: plan.clients,
            test_clients: Vec::new(),
            origin: Some(Time::ZERO),
        };
        for index in 0..nemesis.faults.len() {
            let trigger = &nemesis.faults[index].fault.trigger;
            match trigger.predecessor().map(String::from) {
                Some(label) => nemesis
                    .dependents
                    .entry(label)
                    .or_default()
                    .faults
                    .push(index),
                None => nemesis.arm(index),
            }
        }
        for (index, op) in plan.ops.iter().enumerate() {
            if let Trigger::After { label, delay_us } = &op.at {
                let dependents = nemesis.dependents.entry(label.clone()).or_default();
                dependents.ops.push((index, *delay_us));
            }
        }
        nemesis
    }

    /// Returns the time from which trigger times are measured, or `None` while the triggers are
    /// suspended.
    pub(crate) fn origin(&self) -> Option<Time> {
        self.origin
    }

    /// Disarms all triggers until [`Self::resume_triggers`], so that no fault fires before the
    /// programs are ready. Call it before the first event.
    pub(crate) fn suspend_triggers(&mut self) {
        self.origin = None;
        self.armed.clear();
        self.armed_for_programs.clear();
        self.dormant.iter_mut().for_each(BinaryHeap::clear);
        self.dormant_count = 0;
    }

    /// Arms the triggers again, with their times counted from `now`.
    pub(crate) fn resume_triggers(&mut self, now: Time) {
        self.origin = Some(now);
        for index in 0..self.faults.len() {
            let fault = &mut self.faults[index].fault;
            if let Trigger::At(at) | Trigger::On { not_before: at, .. } = &mut fault.trigger {
                *at = at.plus(now.0);
            }
            if fault.trigger.predecessor().is_none() {
                self.arm(index);
            }
        }
    }

    /// Registers an additional client.
    pub(crate) fn add_client(&mut self) {
        self.clients += 1;
    }

    /// Registers a test's client by its one-based number. A generated fault never selects it.
    pub(crate) fn add_test_client(&mut self, number: u32) {
        self.test_clients.push(number);
    }

    /// Adds a fault during the run and returns its index.
    pub(crate) fn add(&mut self, fault: Fault, seed: u64) -> FaultIndex {
        if let Trigger::After { label, .. } = &fault.trigger {
            let dependents = self.dependents.entry(label.clone()).or_default();
            dependents.faults.push(self.faults.len());
        }
        self.faults.push(Entry {
            resolver: Resolver::new(seed, &fault),
            fault,
            seen: 0,
            fired_at: None,
        });
        self.faults.len() - 1
    }

    /// Replaces the action of a fault that has not fired.
    pub(crate) fn set_action(&mut self, index: FaultIndex, action: Action) {
        self.faults[index].fault.action = action;
    }

    /// Disarms the generated faults and returns them, or returns `None` if one of them has fired.
    /// The caller must unschedule those that have a fixed time.
    pub(crate) fn cancel_generated(&mut self) -> Option<Vec<FaultIndex>> {
        let generated = (0..self.faults.len()).filter(|index| self.faults[*index].fault.generated);
        let generated = Vec::from_iter(generated);
        if generated
            .iter()
            .any(|index| self.faults[*index].fired_at.is_some())
        {
            return None;
        }
        self.armed.retain(|(_, index)| !generated.contains(index));
        for dormant in &mut self.dormant {
            dormant.retain(|Reverse((_, index))| !generated.contains(index));
        }
        self.dormant_count = self.dormant.iter().map(BinaryHeap::len).sum();
        Some(generated)
    }

    /// Whether the fault with this label has fired. The search is fastest for a recent fault.
    pub(crate) fn has_fired(&self, label: &str) -> bool {
        let entry = self.faults.iter().rfind(|it| it.fault.label == label);
        entry.is_some_and(|entry| entry.fired_at.is_some())
    }

    /// Makes an event-triggered fault count events from its `not_before` time. Does nothing for
    /// other faults.
    fn arm(&mut self, index: FaultIndex) {
        let trigger = &self.faults[index].fault.trigger;
        if trigger.waits_for_programs(self.has_servers) {
            self.armed_for_programs.push(index);
        } else if let Trigger::On {
            event, not_before, ..
        } = trigger
        {
            let class = class_of(event);
            self.dormant[class].push(Reverse((*not_before, index)));
            self.dormant_count += 1;
            self.counts_from[class] = self.counts_from[class].min(*not_before);
        }
    }

    /// Returns the faults that fire at a fixed time.
    pub(crate) fn timed_faults(&self) -> Vec<(Time, FaultIndex)> {
        let timed = self.faults.iter().enumerate();
        timed
            .filter_map(|(index, entry)| match entry.fault.trigger {
                Trigger::At(at) => Some((at, index)),
                _ => None,
            })
            .collect()
    }

    /// Returns the scripted operations with a fixed time, as (time, index in the plan).
    pub(crate) fn timed_ops(&self) -> Vec<(Time, usize)> {
        let ops = self.ops.iter();
        ops.filter_map(|(op, at)| match at {
            Trigger::At(at) => Some((*at, *op)),
            _ => None,
        })
        .collect()
    }

    /// Whether any fault is waiting for an event.
    pub(crate) fn has_event_triggers(&self) -> bool {
        !self.armed.is_empty() || self.dormant_count > 0
    }

    /// Whether an event of this kind at `now` could count toward a trigger.
    #[inline]
    pub(crate) fn waits_for(&self, kind: &EventKind<'_>, now: Time) -> bool {
        now >= self.counts_from[kind.class()]
    }

    /// Counts a protocol event. Returns the faults that fire now, in plan order.
    pub(crate) fn observe(
        &mut self,
        event: &ProtocolEvent<'_>,
        view: &dyn View,
    ) -> Vec<FaultIndex> {
        let class = event.kind.class();
        let dormant = &mut self.dormant[class];
        while let Some(&Reverse((not_before, index))) = dormant.peek()
            && not_before <= event.at
        {
            dormant.pop();
            self.dormant_count -= 1;
            self.armed.push((class, index));
        }
        let mut counts_from = dormant.peek().map_or(NEVER, |Reverse((at, _))| *at);
        let mut firing = Vec::new();
        self.armed.retain(|&(armed_class, index)| {
            let entry = &mut self.faults[index];
            if armed_class != class {
                return true;
            }
            if entry.count_match(event, view) {
                firing.push(index);
                return false;
            }
            if let Trigger::On { not_before, .. } = entry.fault.trigger {
                counts_from = counts_from.min(not_before);
            }
            true
        });
        self.counts_from[class] = counts_from;
        firing.compact_sort();
        firing
    }

    /// Records that a fault fired and arms the event triggers that depend on it. Returns the faults
    /// that are scheduled relative to it, with their times.
    pub(crate) fn mark_fired(&mut self, index: FaultIndex, now: Time) -> Vec<(Time, FaultIndex)> {
        if self.faults[index].fired_at.replace(now).is_some() {
            return Vec::new();
        }
        let dependents = self.dependents.get_mut(&self.faults[index].fault.label);
        let dependents = dependents.map(|dependents| std::mem::take(&mut dependents.faults));
        let mut timed = Vec::new();
        for other in dependents.unwrap_or_default() {
            match self.faults[other].fault.trigger {
                Trigger::After { delay_us, .. } => timed.push((now.plus(delay_us), other)),
                _ => self.arm(other),
            }
        }
        timed
    }

    /// Returns the scripted operations that follow a fault that fired at `now`, as (time, index in
    /// the plan).
    pub(crate) fn ops_after(&self, index: FaultIndex, now: Time) -> Vec<(Time, usize)> {
        let dependents = self.dependents.get(&self.faults[index].fault.label);
        let ops = dependents
            .into_iter()
            .flat_map(|dependents| &dependents.ops);
        ops.map(|(op, delay_us)| (now.plus(*delay_us), *op))
            .collect()
    }

    /// Resolves one of a fault's targets to servers. `ends` has the sender and receiver of the
    /// event that triggered the fault. The result is empty if no server matches.
    pub(crate) fn resolve(
        &mut self,
        index: FaultIndex,
        target: &Target,
        view: &dyn View,
        ends: Ends,
    ) -> Vec<ServerId> {
        let resolver = &mut self.faults[index].resolver;
        resolver.resolve(target, view, ends, &Default::default())
    }

    /// Resolves the groups of a partition. A group may be empty.
    pub(crate) fn resolve_groups(
        &mut self,
        index: FaultIndex,
        groups: &[Vec<Target>],
        view: &dyn View,
        ends: Ends,
    ) -> Vec<Vec<ServerId>> {
        self.faults[index]
            .resolver
            .resolve_groups(groups, view, ends)
    }

    /// Resolves the two ends of a link fault to disjoint sets of servers.
    pub(crate) fn resolve_ends(
        &mut self,
        index: FaultIndex,
        between: &Target,
        and: &Target,
        view: &dyn View,
        ends: Ends,
    ) -> (Vec<ServerId>, Vec<ServerId>) {
        self.faults[index]
            .resolver
            .resolve_ends(between, and, view, ends)
    }

    /// Returns the one-based numbers of a fault's target clients. If the fault names no client, the
    /// result is all clients or a random one, depending on the action.
    pub(crate) fn clients(&mut self, index: FaultIndex) -> Vec<u32> {
        let mut all: Vec<u32> = (1..=self.clients).collect();
        if !self.faults[index].fault.generated {
            all.extend_from_slice(&self.test_clients);
        }
        let Entry {
            fault, resolver, ..
        } = &mut self.faults[index];
        for keyed in fault.action.fields() {
            match keyed.field {
                Field::Clients(named, _) if !named.is_empty() => return named.clone(),
                Field::Clients(_, Unnamed::One) if !all.is_empty() => {
                    return vec![all[resolver.below(all.len() as u64) as usize]];
                }
                Field::Clients(..) => return all,
                _ => {}
            }
        }
        Vec::new()
    }

    /// Marks a fault that had no target as done, so that it is not retried.
    pub(crate) fn give_up(&mut self, index: FaultIndex, now: Time) {
        self.faults[index].fired_at = Some(now);
    }

    /// Samples an index below `n` from the fault's own stream.
    pub(crate) fn sample_index(&mut self, index: FaultIndex, n: usize) -> usize {
        self.faults[index].resolver.below(n as u64) as usize
    }

    /// Returns the labels of the scripted faults that never fired.
    pub(crate) fn untriggered(&self) -> Vec<String> {
        let unfired = self.faults.iter().filter(|entry| entry.fired_at.is_none());
        unfired
            .filter(|entry| !entry.fault.generated)
            .map(|entry| entry.fault.label.clone())
            .collect()
    }
}

impl Entry {
    /// Counts the event if it matches, and returns whether it triggers the fault.
    fn count_match(&mut self, event: &ProtocolEvent<'_>, view: &dyn View) -> bool {
        let Trigger::On {
            event: pattern,
            nth,
            not_before,
            ..
        } = &self.fault.trigger
        else {
            return false;
        };
        if event.at < *not_before || !names_match(pattern, &event.kind) {
            return false;
        }
        let matches_target =
            |target: &Option<Target>, server: Option<ServerId>| match (target, server) {
                (None, _) => true,
                (Some(target), Some(server)) => self.resolver.includes(target, server, view),
                (Some(_), None) => false,
            };
        let ends = event.ends();
        let matches = match pattern {
            EventPattern::Send { from, to, .. } | EventPattern::Receive { from, to, .. } => {
                matches_target(from, ends.sender) && matches_target(to, ends.receiver)
            }
            EventPattern::Disk { at, .. } | EventPattern::Note { at, .. } => {
                matches_target(at, Some(event.server))
            }
            EventPattern::Reply { .. } | EventPattern::Notified { .. } => true,
            EventPattern::Site { .. } => false,
        };
        self.seen += u32::from(matches);
        matches && self.seen == *nth
    }
}

/// The triggers that wait for events of programs.
impl Nemesis {
    /// Returns the armed faults whose pattern `matches` accepts, each with its filter for programs.
    pub(crate) fn program_triggers(
        &self,
        now: Time,
        matches: impl Fn(&EventPattern) -> bool,
    ) -> Vec<(FaultIndex, Option<Target>)> {
        let armed = self.armed_for_programs.iter();
        let matching = armed.filter_map(|&index| match &self.faults[index].fault.trigger {
            Trigger::On {
                event: event @ (EventPattern::Disk { at, .. } | EventPattern::Site { at, .. }),
                not_before,
                ..
            } if now >= *not_before && matches(event) => Some((index, at.clone())),
            _ => None,
        });
        matching.collect()
    }

    /// Counts an event that matches the fault's trigger, and returns whether the fault fires.
    pub(crate) fn count_trigger(&mut self, index: FaultIndex) -> bool {
        let entry = &mut self.faults[index];
        entry.seen += 1;
        let fires = matches!(entry.fault.trigger, Trigger::On { nth, .. } if nth == entry.seen);
        self.armed_for_programs.retain(|it| !fires || *it != index);
        fires
    }
}
