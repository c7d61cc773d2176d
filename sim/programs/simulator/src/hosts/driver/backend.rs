//! The server backend for real servers. They run as processes on simulated machines, and the
//! simulator sees only their traffic and files.

use super::{Driver, present};
use crate::hosts::Hosts;
use crate::hosts::zookeeper::{Shutdown, final_reads, wipe_data};
use zab::PeerState;
use zabsim_engine::environment::host_event::HostEvent;
use zabsim_engine::environment::network::{Arrival, LinkKind, Node, Termination};
use zabsim_engine::environment::server_process::ServerProcess;
use zabsim_engine::record::trace::describe_program_event;
use zabsim_engine::simulator::clients::{Clients, put_in_order};
use zabsim_engine::simulator::host_interface::HostSet;
use zabsim_engine::simulator::servers::Servers;
use zabsim_engine::simulator::servers::backend::{Crash, ServerBackend};
use zabsim_engine::simulator::{Simulator, StepChecks};
use zabsim_engine::spec::{Action, FIRST_REAL_VERSION, Plan, STOP_TIMEOUT_US, Target, Unsynced};
use zabsim_machine::Loss;
use zabsim_types::recording::ServerState;
use zabsim_types::run::{CheckReport, Class, Finding, Topic};
use zabsim_types::timeline::TimelineEvent;
use zabsim_types::{Op, OpResult, ServerId, SessionId, SyncMode};

/// The name of the check of the servers' pods.
const PODS_CHECK: &str = "pods";

pub(super) struct HostBackend;

impl ServerBackend for HostBackend {
    fn boot(&self, simulator: &mut Simulator, server: usize) {
        Driver::new(simulator).start_real_server(server);
    }

    fn crash(&self, simulator: &mut Simulator, server: usize, unsynced: Unsynced) -> Crash {
        let loss = Driver::new(simulator).stop_host(server, unsynced);
        let observed = present(&mut simulator.hosts).observed(server);
        observed.clients.clear();
        observed.by_link.clear();
        observed.quorum_streams.clear();
        observed.shutdown = None;
        Crash {
            disk: loss.unwrap_or_default().to_string(),
            termination: match unsynced {
                Unsynced::Kept => Termination::Flushed,
                _ => Termination::Machine,
            },
        }
    }

    fn power_off(&self, simulator: &mut Simulator, server: usize, unsynced: Unsynced) {
        if let Some(loss) = Driver::new(simulator).stop_host(server, unsynced)
            && loss != Loss::default()
        {
            log_host_event(simulator, server, HostEvent::PowerLost(loss.to_string()));
        }
    }

    fn restart(&self, simulator: &mut Simulator, server: usize, downtime_us: u64) {
        let (now, pod) = (simulator.now, present(&mut simulator.hosts).pod(server));
        let kill_at = now.plus(pod.map_or(STOP_TIMEOUT_US, |it| it.settings.grace_us));
        let shutdown = &mut present(&mut simulator.hosts).observed(server).shutdown;
        shutdown.get_or_insert(Shutdown {
            kill_at,
            downtime_us,
        });
        let event = present(&mut simulator.hosts).terminate(now, server);
        log_host_event(simulator, server, event);
        Driver::new(simulator).schedule_host(server);
    }

    /// Resets the server's restart backoff.
    fn repair(&self, simulator: &mut Simulator, server: usize) {
        simulator.servers.reset_backoff(server);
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

    fn wipe(&self, simulator: &mut Simulator, server: usize) {
        let machine = present(&mut simulator.hosts).machine(server);
        machine.flush_disk("wipe");
        let wiped = wipe_data(&machine.launch.folder);
        Driver::new(simulator).check_disk_io(server, wiped);
    }

    fn all_serve(&self, simulator: &Simulator) -> bool {
        let mut running = simulator.servers.iter().filter(|server| server.is_up());
        simulator.servers.has_leader_if_observable(&simulator.plan)
            && running.all(ServerProcess::serves)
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

    /// Starts one client for each available server. Each client reads its server's whole tree.
    fn start_final_reads(&self, simulator: &mut Simulator) -> bool {
        let serving = simulator
            .servers
            .iter()
            .filter(|server| !server.stays_broken);
        for id in serving.map(|server| server.id).collect::<Vec<_>>() {
            let client = simulator.client_context().new_client_of(vec![id]);
            let event = TimelineEvent::FinalReads {
                client: simulator.clients[client].name(),
            };
            simulator
                .recorder
                .log_event(simulator.now, Topic::Phase, id, &event);
            simulator.start_program(client, final_reads());
        }
        true
    }

    fn check_final_state(&self, simulator: &mut Simulator) {
        if let Some(found) = Driver::new(simulator).unready_server_pod() {
            let found = (simulator.now, found);
            (present(&mut simulator.hosts).ensemble.pod_violation).get_or_insert(found);
        }
    }

    fn report_checks(
        &self,
        simulator: &Simulator,
        checks: &mut Vec<CheckReport>,
    ) -> Option<Finding> {
        let (hosts, elections) = (
            Hosts::of(simulator.hosts.as_deref())?,
            simulator.recorder.records().elections,
        );
        let (report, lost) = hosts.ensemble.durability(elections.into());
        checks.retain(|check| check.examined > 0);
        checks.push(report);
        let in_pods = hosts.ensemble.pod_violation.clone();
        let in_pods = in_pods.map(|(at, found)| Finding::new(PODS_CHECK, Class::Safety, at, found));
        if hosts.pod(0).is_some() {
            let starts = (simulator.servers.iter()).map(|server| u64::from(server.incarnation) + 1);
            let (starts, items) = (starts.sum(), "starts of servers' pods");
            checks.push(CheckReport::of(PODS_CHECK, starts, items, in_pods.as_ref()));
        }
        in_pods.or(lost).or_else(|| hosts.sanitizer_finding(checks))
    }
}

/// Adds a timeline entry for an event of a server's host.
pub(super) fn log_host_event(simulator: &mut Simulator, server: usize, event: HostEvent) {
    let text = describe_program_event(&event.into());
    simulator.recorder.log_text(
        simulator.now,
        Topic::Process,
        simulator.servers[server].id,
        text,
    );
}
