//! Implements the traits through which the simulator calls the hosts.

use super::Driver;
use crate::hosts::Hosts;
use zabsim_engine::environment::event_queue::Queue;
use zabsim_engine::environment::host_event::{HostOrder, NetworkOrder};
use zabsim_engine::environment::network::Item;
use zabsim_engine::environment::server_process::ServerProcess;
use zabsim_engine::simulator::Simulator;
use zabsim_engine::simulator::host_interface::{HostDriver, HostSet, Pods};
use zabsim_engine::spec::{Plan, PodSettings};
use zabsim_types::Time;
use zabsim_types::cause::Diagnosis;
use zabsim_types::release::Release;

impl HostSet for Hosts {
    fn driver(&self) -> &'static dyn HostDriver {
        &Handlers
    }

    fn schedule_changed(&mut self, queue: &mut Queue, now: Time, has_output: bool) {
        Hosts::schedule_changed(self, queue, now, has_output);
    }

    fn end_warm_up(&mut self, plan: &Plan) {
        self.use_jvm_images(plan);
    }

    fn reseed(&mut self, seed: u64) {
        Hosts::reseed(self, seed);
    }

    fn order_host(&mut self, queue: &mut Queue, now: Time, host: usize, order: HostOrder) {
        Hosts::order_host(self, queue, now, host, order);
    }

    fn order_network(
        &mut self,
        now: Time,
        order: NetworkOrder<'_>,
        servers: &[ServerProcess],
    ) -> Option<usize> {
        Hosts::order_network(self, now, order, servers)
    }

    fn set_preemption_budget(&mut self, budget_ns: u64) {
        Hosts::set_preemption_budget(self, budget_ns);
    }

    fn script_preemption(&mut self, plan: &Plan, host: usize, fault: usize) {
        Hosts::script_preemption(self, plan, host, fault);
    }

    fn end_preemptions(&mut self, queue: &mut Queue, now: Time, plan: &Plan) {
        Hosts::end_preemptions(self, queue, now, plan);
    }

    fn is_aiming(&self) -> bool {
        Hosts::is_aiming(self)
    }

    fn server_releases(&self) -> &[Option<Release>] {
        &self.ensemble.releases
    }

    fn accepts_client(&self, server: usize, link: u32) -> bool {
        Hosts::accepts_client(self, server, link)
    }

    fn route_client(&self, now: Time, server: usize) -> Option<usize> {
        Hosts::route_client(self, now, server)
    }

    fn is_session_closer(&self, link: u32) -> bool {
        Hosts::is_session_closer(self, link)
    }

    fn step_session_closer(&mut self, link: u32, item: Item) -> Option<Item> {
        Hosts::step_session_closer(self, link, item)
    }
}

impl Pods for Hosts {
    fn pod_settings(&self, host: usize) -> Option<&PodSettings> {
        Hosts::pod_settings(self, host)
    }

    fn pod_hostname(&self, host: usize) -> Option<&str> {
        self.pod(host).map(|pod| &*pod.hostname)
    }

    fn is_pod_ready(&self, host: usize) -> bool {
        Hosts::is_pod_ready(self, host)
    }

    fn remove_container(&mut self, now: Time, host: usize) {
        Hosts::remove_container(self, now, host);
    }

    fn queued_restarts(&self) -> Vec<u32> {
        let restarts = self.supervisor().queued_restarts().into_iter();
        restarts.map(|(injection, _)| injection).collect()
    }

    fn record_violation(&mut self, now: Time, found: Diagnosis) {
        self.ensemble.pod_violation.get_or_insert((now, found));
    }
}

struct Handlers;

impl HostDriver for Handlers {
    fn advance_host(&self, simulator: &mut Simulator, host: usize) -> bool {
        Driver::new(simulator).host_due(host)
    }

    fn deliver_to_programs(&self, simulator: &mut Simulator) {
        Driver::new(simulator).program_delivery_due();
    }

    fn start_warm_up_clients(&self, simulator: &mut Simulator, end: Time) {
        Driver::new(simulator).start_warm_up_clients(end);
    }

    fn heal(&self, simulator: &mut Simulator) {
        Driver::new(simulator).heal_hosts();
    }
}
