//! The backend for zabsim's built-in servers. These are state machines with simulated disks, so the
//! simulator can inspect their state directly.

use crate::environment::network::{Arrival, Item, LinkKind, Termination};
use crate::environment::server_process::ServerProcess;
use crate::simulator::host_interface::HostSet;
use crate::simulator::servers::backend::{Crash, ServerBackend};
use crate::simulator::{Inspector, ServerContext};
use crate::simulator::{Simulator, StepChecks};
use crate::spec::Unsynced;
use zab::PeerId;
use zabsim_server::{ConnId, Input, Serves};
use zabsim_types::recording::ServerState;
use zabsim_types::{ServerId, SessionId};

pub(super) struct BuiltInBackend;

impl ServerBackend for BuiltInBackend {
    fn boot(&self, simulator: &mut Simulator, server: usize) {
        simulator.server_context().set_power(server, true);
        simulator.server_input(server, Input::Zab(zab::Input::Boot));
    }

    fn crash(&self, context: &mut ServerContext<'_>, server: usize, unsynced: Unsynced) -> Crash {
        context.set_power(server, unsynced == Unsynced::Kept);
        Crash {
            disk: context.servers.processes[server]
                .disk
                .crash(unsynced)
                .to_string(),
            termination: match unsynced {
                Unsynced::Kept => Termination::Process,
                _ => Termination::Machine,
            },
        }
    }

    /// Leaves the disk alone, because the crash that stopped the server has already resolved its
    /// unsynced writes.
    fn power_off(&self, context: &mut ServerContext<'_>, server: usize, _: Unsynced) {
        context.set_power(server, false);
    }

    fn repair(&self, context: &mut ServerContext<'_>, server: usize) {
        context.replace_bad_disk(server);
    }

    fn deliver(&self, simulator: &mut Simulator, arrival: Arrival) {
        let server = arrival.to as usize;
        let link = zab::LinkId(u64::from(arrival.link));
        let conn = ConnId(u64::from(arrival.link));
        let peer = || PeerId(arrival.from as u8 + 1);
        let input = match (arrival.kind, arrival.item) {
            (LinkKind::Zab, item) => Input::Zab(match item {
                Item::Syn => zab::Input::LinkOpened {
                    link,
                    peer: peer(),
                    outgoing: false,
                },
                Item::Accepted => zab::Input::LinkOpened {
                    link,
                    peer: peer(),
                    outgoing: true,
                },
                Item::Refused => zab::Input::ConnectFailed { peer: peer() },
                Item::Zab(message) => zab::Input::Message { link, message },
                Item::Broken => zab::Input::LinkBroken { link },
                item @ (Item::ToServer(_) | Item::ToClient(_)) => {
                    unreachable!("built-in servers should never exchange {item:?}")
                }
            }),
            (_, Item::Syn) => Input::ClientOpened { conn },
            (_, Item::ToServer(frame)) => Input::ClientFrame { conn, frame },
            (_, Item::Broken) => Input::ClientClosed { conn },
            (_, item) => unreachable!("a client should never send {item:?}"),
        };
        simulator.server_input(server, input);
    }

    fn expire_session(
        &self,
        simulator: &mut Simulator,
        session: SessionId,
        leader: ServerId,
        home: Option<ServerId>,
    ) -> bool {
        for server in std::iter::once(leader).chain(home) {
            simulator.server_input(usize::from(server.0) - 1, Input::ExpireSession { session });
        }
        true
    }

    fn wipe(&self, context: &mut ServerContext<'_>, server: usize) {
        context.servers.processes[server].disk.wipe();
        context.faults.observe_wipe();
        context.checker().check_disk_after_crash(server);
    }

    fn all_serve(&self, run: &Inspector<'_>) -> bool {
        let mut running = run.servers.iter().flat_map(|server| &server.state_machine);
        run.servers.working_leader(run.net).is_some()
            && running.all(|machine| {
                machine
                    .server()
                    .is_some_and(|it| it.serves() == Serves::All)
            })
    }

    fn progress(
        &self,
        checks: &StepChecks,
        _: Option<&dyn HostSet>,
        server: &ServerProcess,
    ) -> ServerState {
        checks.invariants().standing(server.id)
    }

    fn describe(&self, server: &ServerProcess) -> String {
        let machine = server
            .state_machine
            .as_ref()
            .expect("the server is running");
        format!("{} waits for {}", server.id, machine.waiting_for())
    }

    fn check_final_state(&self, context: &mut ServerContext<'_>) {
        let disks = context
            .servers
            .processes
            .iter_mut()
            .map(|server| (server.id, server.disk.durable()));
        context.checks.check_final_disks(context.now, disks);
        for server in context.servers.iter() {
            if let Some(machine) = &server.state_machine {
                context.checks.check_final_listing(server.id, &**machine);
            }
        }
    }
}
