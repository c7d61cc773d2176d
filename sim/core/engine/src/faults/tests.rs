//! Shared fixtures for the unit tests of the nemesis (the fault injector): a fake view of the
//! ensemble, and constructors for plans, faults and triggers.

mod generation;
mod targets;
mod triggers;
mod validation;

use super::nemesis::FaultIndex;
use super::*;
use crate::spec::{Action, EventPattern, Fault, Plan, Target, Trigger};
use std::collections::{BTreeMap, BTreeSet};
use zabsim_types::{ServerId, Time};

impl Nemesis {
    /// Returns the fault at `index`.
    fn fault(&self, index: FaultIndex) -> &Fault {
        &self.faults[index].fault
    }
}

/// A fake view of an ensemble.
struct FakeView {
    voters: Vec<ServerId>,
    observers: Vec<ServerId>,
    leader: Option<ServerId>,
    down: BTreeSet<ServerId>,
    synchronizing: Vec<ServerId>,
}

impl FakeView {
    /// Creates an ensemble with the voters first, then the observers. s1 leads.
    fn new(voters: u8, observers: u8) -> FakeView {
        let ids = |from: u8, count: u8| (from..from + count).map(ServerId).collect();
        FakeView {
            voters: ids(1, voters),
            observers: ids(voters + 1, observers),
            leader: Some(ServerId(1)),
            down: BTreeSet::new(),
            synchronizing: Vec::new(),
        }
    }
}

impl View for FakeView {
    fn voters(&self) -> &[ServerId] {
        &self.voters
    }
    fn observers(&self) -> &[ServerId] {
        &self.observers
    }
    fn leader(&self) -> Option<ServerId> {
        self.leader
    }
    fn is_up(&self, server: ServerId) -> bool {
        !self.down.contains(&server)
    }
    fn synchronizing(&self) -> Vec<ServerId> {
        self.synchronizing.clone()
    }
    fn is_quorum(&self, servers: &BTreeSet<ServerId>) -> bool {
        2 * servers.len() > self.voters.len()
    }
}

fn plan(voters: u8, observers: u8, clients: u32, faults: Vec<Fault>) -> Plan {
    let mut plan = Plan::of(voters, clients);
    plan.ensemble.observers = observers;
    plan.ensemble.snap_count = 400;
    plan.safety_us = 60_000_000;
    plan.faults = faults;
    plan
}

fn fault(label: &str, trigger: Trigger, action: Action) -> Fault {
    Fault {
        label: label.into(),
        trigger,
        action,
        lasts_us: None,
        generated: false,
        aim: None,
    }
}

fn at_ms(ms: u64) -> Trigger {
    Trigger::At(Time::from_ms(ms))
}

/// Returns a trigger for the `nth` event that matches `event`.
fn on(event: EventPattern, nth: u32) -> Trigger {
    Trigger::On {
        event,
        nth,
        not_before: Time::ZERO,
        after: None,
    }
}

/// Returns a pattern for the sending of `message`. `None` matches any server.
fn send(message: &str, from: Option<Target>, to: Option<Target>) -> EventPattern {
    EventPattern::Send {
        message: message.into(),
        from,
        to,
    }
}
