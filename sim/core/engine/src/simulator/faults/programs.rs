//! Injects faults into unmodified programs and a test's processes. `index` is a program's
//! zero-based index.

use super::targets::{format_range, join_names};
use super::{FaultContext, FaultOutcome, Order, Undo};
use crate::environment::host_event::{HostOrder, Impairment};
use crate::environment::network::Node;
use crate::faults::aimed::{CopyState, Situation};
use crate::simulator::clients::Clients;
use crate::simulator::clients::ProgramChange;
use crate::simulator::faults::Faults;
use crate::simulator::{Injector, Simulator};
use crate::spec::{HostTarget, ProgramFault, Target, Unsynced};
use zabsim_types::text::duration;

impl Faults {
    /// Describes the effects of faults that remain on programs.
    pub(super) fn remaining_program_effects(&self, clients: &Clients) -> Vec<String> {
        let programs = clients.programs().iter().enumerate();
        let faults = programs.filter(|(index, program)| {
            let faults = &program.faults;
            program.is_crashed()
                || faults.pause_count + faults.stalls + faults.expired_certificates > 0
                || self
                    .program_paths
                    .get(index)
                    .is_some_and(|paths| !paths.is_empty())
        });
        faults
            .map(|(_, program)| format!("a fault is active on {}", program.name()))
            .collect()
    }
}

impl Injector<'_> {
    /// Returns the running programs among the `named` ones. If `named` is empty, a connection fault
    /// selects all programs, and any other fault a random one.
    pub(super) fn select_programs(
        &mut self,
        context: FaultContext,
        named: &[String],
        fault: &ProgramFault,
    ) -> Vec<usize> {
        let programs = self.clients.programs().iter();
        let found = programs.enumerate().filter(|(_, program)| {
            let is_named = named.iter().any(|entry| match HostTarget::of_entry(entry) {
                HostTarget::Holder(what) => {
                    self.clients.holds_claim(self.now, program.name(), &what)
                }
                _ => program.matches_name(entry),
            });
            let is_exempt = program.is_protected && fault.affects_machine();
            program.is_up() && !is_exempt && (is_named || named.is_empty())
        });
        let mut found: Vec<usize> = found.map(|(index, _)| index).collect();
        if named.is_empty() && !fault.affects_only_connections() && !found.is_empty() {
            let index = self.faults.nemesis.sample_index(context.fault, found.len());
            found = vec![found[index]];
        }
        found
    }

    /// Records the `affected` programs as targets. Returns `None` if there are none.
    pub(super) fn describe_program_fault(
        &mut self,
        context: FaultContext,
        affected: &[usize],
        fault: &ProgramFault,
    ) -> Option<FaultOutcome> {
        let servers = self.servers.len();
        let names = affected
            .iter()
            .map(|index| self.target_hosts(context, &[servers + index]));
        let names = Vec::from_iter(names);
        let all = self.clients.programs().len();
        let names = join_names(names, all, "programs");
        let description = (!names.is_empty()).then(|| match fault {
            ProgramFault::Crash => format!("kills {names}"),
            ProgramFault::Pause => format!("pauses {names}"),
            ProgramFault::Reset => format!("breaks the connections of {names}"),
            ProgramFault::Cut => format!("cuts off {names}"),
            ProgramFault::Delay { extra_us } => {
                format!("delays {names} by {}", format_range(*extra_us))
            }
            ProgramFault::Stall => format!("holds requests from {names}"),
            ProgramFault::ClockJump { by_us } => {
                format!(
                    "sets the wall clock of {names} ahead by {}",
                    duration(*by_us)
                )
            }
            ProgramFault::Expire => format!("expires the sessions of {names}"),
        });
        description.map(FaultOutcome::applied)
    }

    /// Applies a fault to one program and returns whether it had an effect.
    pub(super) fn inject_into_program(
        &mut self,
        context: FaultContext,
        index: usize,
        fault: &ProgramFault,
    ) -> bool {
        let is_test_process = self.clients.has_test_processes();
        match fault {
            // A test's process has built-in clients, which only the network can disturb.
            ProgramFault::Stall if is_test_process => {
                let host = (self.servers.len() + index) as Node;
                let paths = Vec::from_iter((0..self.servers.len() as Node).map(|to| (host, to)));
                self.impair(context, &paths, Impairment::Stall);
            }
            ProgramFault::Reset if is_test_process => {
                for server in 0..self.servers.len() {
                    self.reset_pair(self.servers.len() + index, server, false);
                }
            }
            ProgramFault::Crash => self.crash_program(context, index, Unsynced::Kept),
            ProgramFault::Pause => self.pause_program(context, index),
            ProgramFault::Cut => self.impair_ensemble_paths(context, index, Impairment::Block),
            ProgramFault::Delay { extra_us } => {
                self.impair_ensemble_paths(context, index, Impairment::Delay(*extra_us));
                self.faults.undo_later(context, Undo::ClearDelays);
            }
            ProgramFault::Stall => {
                self.change_until_end(context, index, ProgramChange::Stall, ProgramChange::Unstall);
            }
            ProgramFault::ClockJump { by_us } => {
                let moved = |by_us| ProgramChange::Order(HostOrder::MoveClock(by_us));
                self.change_until_end(
                    context,
                    index,
                    moved(*by_us as i64),
                    moved(-(*by_us as i64)),
                );
            }
            ProgramFault::Reset => {
                self.orders
                    .push(Order::Program(index, ProgramChange::Reset));
                return !self.clients.connections_of(index).is_empty();
            }
            ProgramFault::Expire => unreachable!("`apply_fault` handles an expiry"),
        }
        true
    }

    /// Makes the next send of each target program fail.
    pub(super) fn fail_send(&mut self, context: FaultContext, target: &Target) -> Option<String> {
        self.apply_to_programs(
            context,
            target,
            "fails the next send of",
            |injector, index| {
                let fail = ProgramChange::Order(HostOrder::FailNextSend);
                injector.orders.push(Order::Program(index, fail));
            },
        )
    }

    /// Makes the servers reject the TLS handshakes of the target programs.
    pub(super) fn expire_certificate(
        &mut self,
        context: FaultContext,
        target: &Target,
    ) -> Option<String> {
        self.apply_to_programs(
            context,
            target,
            "expires the certificate of",
            |injector, index| {
                let (expire, renew) = (
                    ProgramChange::ExpireCertificate,
                    ProgramChange::RenewCertificate,
                );
                injector.change_until_end(context, index, expire, renew);
            },
        )
    }

    /// Calls `act` for each target program that is up. Returns `what` followed by their names, or
    /// `None` if there are none.
    fn apply_to_programs(
        &mut self,
        context: FaultContext,
        target: &Target,
        what: &str,
        act: impl Fn(&mut Self, usize),
    ) -> Option<String> {
        let mut programs = self.resolve_programs(context, target, &Default::default());
        programs.retain(|index| self.clients.programs()[*index].is_up());
        programs.iter().for_each(|index| act(self, *index));
        let hosts = Vec::from_iter(programs.iter().map(|index| self.servers.len() + index));
        self.describe_hosts(context, &hosts, what)
    }

    /// Kills a program and keeps it down until the injection ends. Its machine crashes too, unless
    /// `unsynced` is `Kept`.
    pub(super) fn crash_program(
        &mut self,
        context: FaultContext,
        index: usize,
        unsynced: Unsynced,
    ) {
        let injection = context.injection;
        let crash = ProgramChange::Crash {
            injection,
            unsynced,
        };
        self.change_until_end(context, index, crash, ProgramChange::EndCrash { injection });
    }

    /// Pauses a program until the injection ends.
    pub(super) fn pause_program(&mut self, context: FaultContext, index: usize) {
        self.change_until_end(context, index, ProgramChange::Pause, ProgramChange::Resume);
    }

    /// Orders `change` for a program, and `undo` when the injection ends.
    fn change_until_end(
        &mut self,
        context: FaultContext,
        index: usize,
        change: ProgramChange,
        undo: ProgramChange,
    ) {
        self.orders.push(Order::Program(index, change));
        self.faults.undo_later(context, Undo::Program(index, undo));
    }

    /// Applies a network fault to both directions between a program and every server.
    fn impair_ensemble_paths(
        &mut self,
        context: FaultContext,
        index: usize,
        impairment: Impairment,
    ) {
        let (servers, host) = (
            0..self.servers.len() as Node,
            (self.servers.len() + index) as Node,
        );
        let paths: Vec<_> = servers
            .flat_map(|server| [(host, server), (server, host)])
            .collect();
        self.impair(context, &paths, impairment);
    }
}

impl Simulator {
    /// Returns the state from which faults are aimed at `copies`, which are programs or processes.
    pub fn situation(&self, copies: Vec<CopyState>) -> Situation<'_> {
        let up = self.servers.iter().filter(|server| server.is_up());
        Situation {
            plan: &self.plan,
            seed: self.branches.seed,
            copies,
            servers: up.map(|server| server.id).collect(),
            leader: self.servers.established_leader(),
        }
    }
}
