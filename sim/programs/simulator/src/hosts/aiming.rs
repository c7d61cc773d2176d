//! Observes how the programs use their hosts, so that random faults can be aimed at them.

use super::{Effect, Hosts};
use crate::spec::programs::ProgramSpec;
use zabsim_client::reply_len;
use zabsim_engine::environment::external::ExternalOutput;
use zabsim_engine::faults::aimed::{Aimer, CopyState, DeclaredUsage, Site, Trait, Usage};
use zabsim_engine::spec::limits::Capture;
use zabsim_engine::spec::{FaultSelection, Lapse, Plan, STOP_TIMEOUT_US};
use zabsim_machine::{HostId, is_incoming};
use zabsim_programs::{Event as GuestEvent, Output};
use zabsim_types::{ServerFrame, Time};

impl Hosts {
    /// Makes the run choose random faults for the programs that have been added.
    pub(crate) fn start_aiming(&mut self, plan: &Plan, seed: u64, selection: FaultSelection) {
        let (mut aimer, specs) = (Aimer::new(plan, seed, selection), &self.programs.specs);
        for (index, outline) in ProgramSpec::outlines(specs).into_iter().enumerate() {
            let (spec, host) = (&specs[index], &specs[index].host);
            let traits = [
                (host.layers.has_pod() && host.shared_with.is_none()).then_some(Trait::Controlled),
                host.security.tls.is_some().then_some(Trait::Tls),
            ];
            let replica = specs[..index]
                .iter()
                .position(|other| are_replicas(other, spec));
            let leases_us = spec.claims.iter().filter_map(|claim| match claim.lapse {
                Some(Lapse::AfterUs(us)) => Some(us),
                _ => None,
            });
            let declared = DeclaredUsage {
                outline,
                group: replica.unwrap_or(index),
                traits: traits.into_iter().flatten().collect(),
                leases_us: leases_us.collect(),
                stop_timeout_us: host.stop_timeout_us.unwrap_or(STOP_TIMEOUT_US),
            };
            aimer.usage.add_program(plan, declared);
        }
        self.aimer = Some(aimer);
    }

    pub(crate) fn is_aiming(&self) -> bool {
        self.aimer.is_some()
    }

    /// Passes the tried and untried faults to the caller of the run with `seed`.
    pub(crate) fn capture_fault_coverage(&mut self, seed: u64, capture: &Capture) {
        if let Some(aimer) = &mut self.aimer {
            let found = (aimer.usage.coverage(seed), aimer.take_opportunities());
            capture.update(|it| (it.fault_coverage, it.opportunities) = found);
        }
    }

    /// Calls `observe` with the index of the host's copy, if faults are still being aimed.
    pub(super) fn observe_usage(&mut self, host: HostId, observe: impl FnOnce(&mut Usage, usize)) {
        if let Some(aimer) = self.aimer.as_mut().filter(|_| !self.are_healed) {
            observe(&mut aimer.usage, host - self.servers);
        }
    }

    pub(super) fn observe_trait(&mut self, host: HostId, observed: Trait) {
        self.observe_usage(host, |usage, copy| {
            usage.copies[copy].traits.insert(observed);
        });
    }

    pub(super) fn observe_thread_count(&mut self, host: HostId) {
        let threads = self.machines[host].as_ref().map_or(0, |it| it.resources.0);
        self.observe_usage(host, |usage, copy| usage.observe_threads(copy, threads));
    }

    /// Learns from a server's frame for the program on `host`, and returns its site if it has one.
    pub(super) fn site_of_frame(
        &mut self,
        now: Time,
        host: HostId,
        output: &ExternalOutput,
    ) -> Option<Site> {
        match output {
            ExternalOutput::Frame(_, ServerFrame::Event { event, .. }) => {
                return Some(Site::of_notification(&event.path));
            }
            ExternalOutput::Frame(_, ServerFrame::Reply { result, .. }) => {
                self.observe_usage(host, |it, copy| {
                    it.observe_response(now.0, copy, reply_len(result))
                });
            }
            ExternalOutput::Frame(_, ServerFrame::Connected(reply)) => {
                self.observe_usage(host, |it, copy| {
                    it.observe_handshake(copy, reply.timeout_ms)
                });
            }
            _ => {}
        }
        None
    }

    /// Returns the name of the program that `copy` runs.
    fn program_of(&self, copy: usize) -> &str {
        &self.programs.specs[self.programs.instances[copy].spec].name
    }

    /// Learns from a program's effect, and returns its site if it has one.
    pub(super) fn site_of_effect(&mut self, host: HostId, effect: &Effect) -> Option<Site> {
        if let Effect::Output(Output::Connect { .. }) | Effect::Event(GuestEvent::Datagram { .. }) =
            effect
        {
            self.observe_trait(host, Trait::Network);
        }
        let servers = self.servers;
        let copy_on = |peer: HostId| peer.checked_sub(servers).filter(|_| peer != host);
        match effect {
            Effect::Output(Output::Connect { to, .. }) => {
                let peer = self.network.host_at(*to.ip())?;
                match peer < self.servers {
                    true => Some(Site::of_dial(None)),
                    false => copy_on(peer).map(|it| Site::of_dial(Some((it, self.program_of(it))))),
                }
            }
            Effect::Output(Output::Send { connection, bytes }) => {
                let other = copy_on(self.network.flow(host, *connection)?.peer)?;
                self.observe_usage(host, |usage, copy| usage.observe_peers(copy, other));
                let request = (!is_incoming(*connection)).then_some(&bytes[..]);
                Some(Site::of_send(other, self.program_of(other), request))
            }
            Effect::Event(
                GuestEvent::Datagram { to, .. } | GuestEvent::Ipv6Datagram { to, .. },
            ) => {
                let other = copy_on(self.network.host_at(*to.ip())?)?;
                self.observe_usage(host, |usage, copy| usage.observe_peers(copy, other));
                self.observe_trait(host, Trait::Datagrams);
                None
            }
            Effect::Event(GuestEvent::Locked { path, is_acquired }) => {
                Some(Site::of_lock(path, *is_acquired))
            }
            _ => None,
        }
    }

    /// Describes the program on `host`, which holds `claims`. `may_run` is whether the faults
    /// leave it up and unpaused.
    pub(super) fn copy_state(&self, host: HostId, may_run: bool, claims: Vec<String>) -> CopyState {
        let mut connections = self.programs.instances[host - self.servers]
            .connections
            .values();
        CopyState {
            is_running: may_run && self.supervised(host).is_running(),
            is_restarting: self.supervised(host).is_restarting(),
            will_fail: self.machines[host]
                .as_ref()
                .is_some_and(|it| it.fails_next_sync),
            claims,
            server: connections.rfind(|it| it.id.is_some()).map(|it| it.server),
        }
    }
}

/// Whether two programs act as copies of one, like `kafka1` and `kafka2` in a Compose file.
fn are_replicas(one: &ProgramSpec, other: &ProgramSpec) -> bool {
    let kind = |it: &ProgramSpec| {
        Some((
            it.host.layers.common.image.clone()?,
            it.name.replace(char::is_numeric, ""),
        ))
    };
    kind(one).is_some_and(|it| Some(it) == kind(other))
}
