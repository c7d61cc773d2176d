//! Injects faults into unmodified programs. The simulator itself applies a fault to a program's
//! ZooKeeper connections and to its claims to hold resources. For anything that affects the
//! program's processes, it queues a [`HostOrder`] for the code that runs those processes. `index`
//! is a program's zero-based index.

use super::targets::{format_range, join_names};
use super::{FaultContext, Undo};
use crate::environment::host_event::{HostOrder, Impairment};
use crate::environment::network::Node;
use crate::faults::aimed::{CopyState, Situation};
use crate::simulator::Simulator;
use crate::simulator::clients::Claimant;
use crate::spec::{ProgramFault, Target, Unsynced};
use zabsim_types::text::duration;

/// Ends one effect of a fault on a program.
#[derive(Clone, Copy, Debug)]
pub(super) enum ProgramUndo {
    /// Restarts the program, unless another fault keeps it down.
    Start,
    /// Ends one pause of the program.
    Resume,
    /// Releases the requests that a stall held back.
    Unstall,
    /// Lets TLS handshakes succeed again.
    RenewCertificate,
    /// Sends this instruction to the program's host.
    Order(HostOrder),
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
            leader: self.established_leader(),
        }
    }

    /// Applies a fault to the `named` programs. If `named` is empty, a connection fault affects all
    /// programs, and any other fault affects a random one. Returns a description, or `None` if no
    /// program was affected.
    pub(super) fn inject_into_programs(
        &mut self,
        context: FaultContext,
        named: &[String],
        fault: &ProgramFault,
    ) -> Option<String> {
        let programs = self.programs().iter();
        let found = programs.enumerate().filter(|(_, program)| {
            let is_named = named.iter().any(|name| program.matches_name(name));
            let is_exempt = program.is_protected && fault.affects_machine();
            program.is_up() && !is_exempt && (is_named || named.is_empty())
        });
        let mut found: Vec<usize> = found.map(|(index, _)| index).collect();
        if named.is_empty() && !fault.affects_only_connections() && !found.is_empty() {
            let index = self.faults.nemesis.sample_index(context.fault, found.len());
            found = vec![found[index]];
        }
        let mut names = Vec::new();
        for index in found {
            if self.inject_into_program(context, index, fault) {
                names.push(self.target_hosts(context, &[self.servers.len() + index]));
            }
        }
        let all = self.programs().len();
        let names = join_names(names, all, "programs");
        (!names.is_empty()).then(|| match fault {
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
        })
    }

    /// Applies a fault to one program and returns whether it had an effect.
    fn inject_into_program(
        &mut self,
        context: FaultContext,
        index: usize,
        fault: &ProgramFault,
    ) -> bool {
        let claimant = Claimant::Named(self.programs()[index].name().clone());
        let is_test_process = self.has_test_processes();
        let faults = self.program_faults(index);
        match fault {
            // A test's process has built-in clients, and no wall clock.
            ProgramFault::ClockJump { .. } if is_test_process => return false,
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
                self.undo_later(context, Undo::ClearDelays);
            }
            ProgramFault::Stall => {
                faults.stalls += 1;
                self.undo_later(context, Undo::EndProgramFault(index, ProgramUndo::Unstall));
            }
            ProgramFault::ClockJump { by_us } => {
                self.order_program(index, HostOrder::MoveClock(*by_us as i64));
                let back = ProgramUndo::Order(HostOrder::MoveClock(-(*by_us as i64)));
                self.undo_later(context, Undo::EndProgramFault(index, back));
            }
            ProgramFault::Reset => {
                let open = self.connections_of(index);
                open.iter().for_each(|id| self.break_connection(*id));
                return !open.is_empty();
            }
            ProgramFault::Expire => {
                // If the servers do not use ZAB, no committed log shows which sessions are open. In
                // that case, expire every session that the program has had.
                let sessions = match self.plan.ensemble.is_opaque() {
                    true => self.all_sessions_of(index),
                    false => self.sessions_of(index),
                };
                let ended = sessions
                    .into_iter()
                    .filter(|id| self.expire_session_now(*id).is_some());
                let has_ended = ended.count() > 0;
                if has_ended && is_test_process {
                    self.begin_early_expiry_window();
                }
                // The program is unaware of the expiry until its connection closes, so excuse its
                // claims until then. A program without a connection is not excused, because it must
                // already assume that its session may have expired.
                if has_ended && !self.connections_of(index).is_empty() {
                    let faults = self.program_faults(index);
                    if !std::mem::replace(&mut faults.expired, true) {
                        self.begin_unaware_span(claimant);
                    }
                }
                return has_ended;
            }
        }
        true
    }

    /// Makes the next send of each target program fail.
    pub(super) fn fail_send(&mut self, context: FaultContext, target: &Target) -> Option<String> {
        self.apply_to_programs(context, target, "fails the next send of", |it, index| {
            it.order_program(index, HostOrder::FailNextSend);
        })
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
            |it, index| {
                it.program_faults(index).expired_certificates += 1;
                let undo = Undo::EndProgramFault(index, ProgramUndo::RenewCertificate);
                it.undo_later(context, undo);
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
        act: impl Fn(&mut Simulator, usize),
    ) -> Option<String> {
        let mut programs = self.resolve_programs(context, target, &Default::default());
        programs.retain(|index| self.programs()[*index].is_up());
        programs.iter().for_each(|index| act(self, *index));
        let hosts = Vec::from_iter(programs.iter().map(|index| self.servers.len() + index));
        (!hosts.is_empty()).then(|| format!("{what} {}", self.target_hosts(context, &hosts)))
    }

    /// Kills a program and keeps it down until the injection ends. Its machine crashes too, unless
    /// `unsynced` is `Kept`.
    pub(super) fn crash_program(
        &mut self,
        context: FaultContext,
        index: usize,
        unsynced: Unsynced,
    ) {
        let faults = self.program_faults(index);
        faults.crashed_by.push(context.injection);
        if unsynced != Unsynced::Kept {
            self.connections_of(index)
                .into_iter()
                .for_each(|id| self.abandon_connection(id));
        }
        self.order_program(index, HostOrder::Crash(unsynced));
        self.undo_later(context, Undo::EndProgramFault(index, ProgramUndo::Start));
    }

    /// Pauses a program until the injection ends.
    pub(super) fn pause_program(&mut self, context: FaultContext, index: usize) {
        let faults = self.program_faults(index);
        faults.pause_count += 1;
        if faults.pause_count == 1 {
            let claimant = Claimant::Named(self.programs()[index].name().clone());
            self.begin_unaware_span(claimant);
            self.order_program(index, HostOrder::Pause);
        }
        self.undo_later(context, Undo::EndProgramFault(index, ProgramUndo::Resume));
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

    /// Ends one effect of an injection on a program.
    pub(super) fn end_program_fault(&mut self, injection: usize, index: usize, undo: ProgramUndo) {
        let claimant = Claimant::Named(self.programs()[index].name().clone());
        let faults = self.program_faults(index);
        match undo {
            ProgramUndo::Start => {
                let is_last = faults.crashed_by == [injection];
                faults.crashed_by.retain(|by| *by != injection);
                if is_last {
                    self.order_program(index, HostOrder::Start);
                }
            }
            ProgramUndo::Resume => {
                faults.pause_count -= 1;
                if faults.pause_count == 0 {
                    self.end_unaware_span(&claimant);
                    self.order_program(index, HostOrder::Resume);
                }
            }
            ProgramUndo::Unstall => {
                faults.stalls -= 1;
                for id in self.connections_of(index) {
                    self.forward_held_frames(id);
                }
            }
            ProgramUndo::RenewCertificate => faults.expired_certificates -= 1,
            ProgramUndo::Order(order) => self.order_program(index, order),
        }
    }

    /// Describes the effects of faults that remain on programs.
    pub(super) fn remaining_program_effects(&self) -> Vec<String> {
        let programs = self.programs().iter();
        let faults = programs.filter(|program| {
            let faults = &program.faults;
            program.is_crashed()
                || faults.pause_count + faults.stalls + faults.expired_certificates > 0
                || !faults.paths.is_empty()
        });
        faults
            .map(|program| format!("a fault is active on {}", program.name()))
            .collect()
    }
}
