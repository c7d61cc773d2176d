//! The server backend for real servers. They run as processes on simulated machines, and the
//! simulator sees only their traffic and files.

use super::disk_limitation;
use super::{Driver, present};
use crate::hosts::Hosts;
use crate::hosts::zookeeper::{Shutdown, final_reads, wipe_data};
use std::io;
use zab::PeerState;
use zabsim_engine::environment::host_event::HostEvent;
use zabsim_engine::environment::network::{Arrival, LinkKind, Node, Termination};
use zabsim_engine::environment::program::Program;
use zabsim_engine::environment::server_process::ServerProcess;
use zabsim_engine::record::trace::describe_program_event;
use zabsim_engine::simulator::clients::{Clients, put_in_order};
use zabsim_engine::simulator::host_interface::HostSet;
use zabsim_engine::simulator::servers::Servers;
use zabsim_engine::simulator::servers::backend::{Crash, ServerBackend};
use zabsim_engine::simulator::{Inspector, ServerContext};
use zabsim_engine::simulator::{Simulator, StepChecks};
use zabsim_engine::spec::{Action, FIRST_REAL_VERSION, Plan, STOP_TIMEOUT_US, Target, Unsynced};
use zabsim_machine::Loss;
use zabsim_types::recording::ServerState;
use zabsim_types::run::{CheckReport, Class, Finding, Topic};
use zabsim_types::{Op, OpResult, ServerId, SessionId, SyncMode};
use zabsim_types::{cause::Diagnosis, diagnosis};

/// The name of the check of the servers' pods.
const PODS_CHECK: &str = "pods";

pub(super) struct HostBackend;

impl ServerBackend for HostBackend {
    fn boot(&self, simulator: &mut Simulator, server: usize) {
        Driver::new(simulator).start_real_server(server);
    }

    fn crash(&self, context: &mut ServerContext<'_>, server: usize, unsynced: Unsynced) -> Crash {
        let loss = stop_server(context, server, unsynced);
        let observed = present(context.hosts).observed(server);
        observed.clients.clear();
        observed.by_link.clear();
        observed.quorum_streams.clear();
        observed.cut_sockets.clear();
        observed.shutdown = None;
        Crash {
            disk: loss.unwrap_or_default().to_string(),
            termination: match unsynced {
                Unsynced::Kept => Termination::Flushed,
                _ => Termination::Machine,
            },
        }
    }

    fn power_off(&self, context: &mut ServerContext<'_>, server: usize, unsynced: Unsynced) {
        if let Some(loss) = stop_server(context, server, unsynced)
            && loss != Loss::default()
        {
            log_host_event(context, server, HostEvent::PowerLost(loss.to_string()));
        }
    }

    fn begin_shutdown(
        &self,
        context: &mut ServerContext<'_>,
        server: usize,
        downtime_us: u64,
    ) -> bool {
        let (now, pod) = (context.now, present(context.hosts).pod(server));
        let kill_at = now.plus(pod.map_or(STOP_TIMEOUT_US, |it| it.settings.grace_us));
        let shutdown = &mut present(context.hosts).observed(server).shutdown;
        shutdown.get_or_insert(Shutdown {
            kill_at,
            downtime_us,
        });
        let event = present(context.hosts).terminate(now, server);
        log_host_event(context, server, event);
        present(context.hosts).schedule(context.queue, now, server);
        true
    }

    /// Resets the server's restart backoff.
    fn repair(&self, context: &mut ServerContext<'_>, server: usize) {
        context.servers.reset_backoff(server);
    }

    fn deliver(&self, simulator: &mut Simulator, arrival: Arrival) {
        Driver::new(simulator).arrive_at_real_server(arrival);
    }

    fn adapt_request(&self, op: &mut Op) {
        match op {
            // ZooKeeper has no sync that waits for a quorum, so use its ordinary sync.
            Op::Sync { mode, .. } => *mode = SyncMode::Leader,
            // The initial configuration has version 0 on built-in servers, but not on real ones.
            Op::Reconfig { from_config, .. } if *from_config == 0 => {
                *from_config = FIRST_REAL_VERSION;
            }
            _ => {}
        }
    }

    fn normalize_result(&self, result: &mut OpResult) {
        put_in_order(result);
    }

    fn expire_session(
        &self,
        simulator: &mut Simulator,
        session: SessionId,
        leader: ServerId,
        home: Option<ServerId>,
    ) -> bool {
        let mut clients = simulator.clients.iter();
        let Some(client) = clients.position(|client| client.session_id() == session) else {
            return false;
        };
        let (from, to) = (
            simulator.servers.client_node(client),
            Node::from(home.unwrap_or(leader).0) - 1,
        );
        let (queue, now) = (&mut simulator.queue, simulator.now);
        let link = simulator
            .net
            .connect(queue, now, LinkKind::Duplicate, from, to);
        present(&mut simulator.hosts).add_session_closer(link, &simulator.clients[client]);
        true
    }

    fn refuse_action(&self, clients: &Clients, action: &Action) -> Option<&'static str> {
        let affects_udp =
            matches!(action, Action::ElectionLoss { .. }) && !clients.programs().is_empty();
        let affects_only_programs = action.machine_target().is_some_and(Target::is_programs);
        (action.row().properties.is_simulated_only && !affects_udp && !affects_only_programs)
            .then_some("this fault does not apply to real servers")
    }

    /// Refuses a wipe unless the other serving, up-to-date servers are a quorum. This rule is
    /// conservative, because the simulator does not know which transactions real servers have on
    /// disk.
    fn refuse_wipe(&self, plan: &Plan, servers: &Servers, server: usize) -> Option<&'static str> {
        let newest = servers.iter().map(|one| one.applied).max();
        let others = servers.iter().enumerate();
        let others = others.filter(|(index, other)| {
            *index != server && other.serves() && Some(other.applied) == newest
        });
        let is_safe = !plan.ensemble.is_opaque()
            && servers
                .memberships()
                .is_quorum(others.map(|(_, other)| other.id));
        (!is_safe && !plan.data_loss_allowed).then_some(
            "the other up-to-date servers do not form a quorum, so committed data could be lost",
        )
    }

    fn wipe(&self, context: &mut ServerContext<'_>, server: usize) {
        let machine = present(context.hosts).machine(server);
        machine.flush_disk("wipe");
        let wiped = wipe_data(&machine.launch.folder);
        check_disk_io(context, server, wiped);
    }

    fn all_serve(&self, run: &Inspector<'_>) -> bool {
        let mut running = run.servers.iter().filter(|server| server.is_up());
        run.servers.has_leader_if_observable(run.plan) && running.all(ServerProcess::serves)
    }

    fn progress(
        &self,
        _: &StepChecks,
        hosts: Option<&dyn HostSet>,
        server: &ServerProcess,
    ) -> ServerState {
        let hosts = Hosts::of(hosts).expect("the run has hosts");
        let (logged, epoch) = hosts.ensemble.servers[usize::from(server.id.0) - 1].reached;
        let applied = server.applied;
        ServerState {
            logged,
            synced: logged,
            committed: applied,
            applied,
            accepted_epoch: epoch,
            current_epoch: epoch,
        }
    }

    fn describe(&self, server: &ServerProcess) -> String {
        let (id, applied) = (server.id, server.applied);
        match (server.role.state, server.role.leader) {
            _ if !server.serves() => format!("{id} is not serving clients"),
            (PeerState::Leading, _) => format!("{id} leads at zxid {applied}"),
            (_, Some(leader)) => format!("{id} follows s{} at zxid {applied}", leader.0),
            (_, None) => format!("{id} listens for clients"),
        }
    }

    fn final_reads(&self) -> Option<fn() -> Program> {
        Some(final_reads)
    }

    fn check_final_state(&self, context: &mut ServerContext<'_>) {
        if let Some(found) = unready_server_pod(context) {
            let found = (context.now, found);
            (present(context.hosts).ensemble.pod_violation).get_or_insert(found);
        }
    }

    fn report_checks(&self, run: &Inspector<'_>, checks: &mut Vec<CheckReport>) -> Option<Finding> {
        let (hosts, elections) = (
            Hosts::of(run.hosts.as_deref())?,
            run.recorder.records().elections,
        );
        let (report, lost) = hosts.ensemble.durability(elections.into());
        checks.retain(|check| check.examined > 0);
        checks.push(report);
        let in_pods = hosts.ensemble.pod_violation.clone();
        let in_pods = in_pods.map(|(at, found)| Finding::new(PODS_CHECK, Class::Safety, at, found));
        if hosts.pod(0).is_some() {
            let starts = (run.servers.iter()).map(|server| u64::from(server.incarnation) + 1);
            let (starts, items) = (starts.sum(), "starts of servers' pods");
            checks.push(CheckReport::of(PODS_CHECK, starts, items, in_pods.as_ref()));
        }
        in_pods.or(lost).or_else(|| hosts.sanitizer_finding(checks))
    }
}

/// Adds a timeline entry for an event of a server's host.
pub(super) fn log_host_event(context: &mut ServerContext<'_>, server: usize, event: HostEvent) {
    let text = describe_program_event(&event.into());
    context.recorder.log_text(
        context.now,
        Topic::Process,
        context.servers[server].id,
        text,
    );
}

/// Ends a server's processes. Returns the data that was lost, or `None` after an I/O error.
fn stop_server(context: &mut ServerContext<'_>, server: usize, unsynced: Unsynced) -> Option<Loss> {
    let loss = present(context.hosts).stop(context.net, context.now, server, unsynced);
    check_disk_io(context, server, loss)
}

/// Halts the run if an operation on a server's real files failed.
fn check_disk_io<T>(
    context: &mut ServerContext<'_>,
    server: usize,
    result: io::Result<T>,
) -> Option<T> {
    let name = &present(context.hosts).names[server];
    (result.inspect_err(|error| {
        context
            .control
            .halt_at_limitation(name, &disk_limitation(error))
    }))
    .ok()
}

/// Returns the problem if a server's pod is not ready long after the faults.
fn unready_server_pod(context: &ServerContext<'_>) -> Option<Diagnosis> {
    let (servers, hosts) = (&*context.servers, context.hosts.as_deref());
    let has_had_time = context.faults.are_healed()
        && context.now.since(context.faults.healed_at()) >= servers.pod_recovery_us(hosts);
    let server = servers
        .first_unready_server(hosts)
        .filter(|_| has_had_time)?;
    let reason = Hosts::of(hosts)?.describe_unready_pod(server)?;
    let pod = servers.pod_name(hosts, server);
    Some(diagnosis!(
        PodNotReady,
        "{pod} does not become ready: {reason}"
    ))
}
