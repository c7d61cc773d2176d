//! Keeps each host's event in the simulator's queue, and decides how far the host may run ahead.

use super::Hosts;
use zabsim_engine::environment::event_queue::{Event, Queue};
use zabsim_engine::environment::network::{Net, Node};
use zabsim_engine::simulator::clients::Clients;
use zabsim_machine::HostId;
use zabsim_types::Time;

impl Hosts {
    /// Queues an event for the host's next packet, step or supervisor timer, unless an event that
    /// is at least as early is already queued.
    pub(super) fn schedule(&mut self, queue: &mut Queue, now: Time, host: HostId) {
        let (program, is_real_server) = (host.checked_sub(self.servers), self.is_real_server(host));
        let machine = self.machines[host]
            .as_ref()
            .and_then(|machine| machine.next_at(now));
        let supervisor = match program {
            Some(program) => self
                .supervisor()
                .units()
                .get(program)
                .and_then(|it| it.next_at()),
            None => self.ensemble.kill_at(host),
        };
        let next = [machine, supervisor, self.network.next_at(host)]
            .into_iter()
            .flatten()
            .min();
        let scheduled = &mut self.scheduled[host];
        if let Some(at) = next
            .map(|at| at.max(now))
            .filter(|at| scheduled.is_none_or(|known| *at < known))
        {
            *scheduled = Some(at);
            let event = Event::AdvanceHost { host: host as u32 };
            match is_real_server {
                true => queue.push(at, event),
                false => queue.push_last(at, event),
            }
        }
    }

    /// Schedules the hosts whose network state has changed. Also schedules
    /// [`Event::DeliverToPrograms`] if a response is delayed or the simulator `has_output`.
    pub(crate) fn schedule_changed(&mut self, queue: &mut Queue, now: Time, has_output: bool) {
        for host in self.network.take_changed() {
            self.schedule(queue, now, host);
        }
        let programs = &mut self.programs;
        if (has_output || !programs.delayed_responses.is_empty())
            && !programs.instances.is_empty()
            && !std::mem::replace(&mut programs.is_delivery_scheduled, true)
        {
            queue.push_last(now, Event::DeliverToPrograms);
        }
    }

    /// Starts the host's next step if it is runnable. The host's next event collects the result, so
    /// that the other due hosts can start their steps in the meantime.
    pub(super) fn begin_step(
        &mut self,
        queue: &Queue,
        now: Time,
        host: HostId,
        clients: &Clients,
        net: &Net,
    ) {
        if !self.machine(host).is_runnable(now) {
            return;
        }
        // No packet is sent before the next event, unless the run has external clients or programs.
        // Those can send at any time.
        let next_event = queue.next_at().filter(|_| !clients.accept_external());
        let unsent = next_event.unwrap_or(now).plus(self.min_latency_us);
        let frame = match self.is_server(host) {
            true => net.next_arrival(host as Node),
            false => self.next_frame_at(host, clients, net),
        };
        let in_flight = frame.into_iter().chain(self.network.next_at(host));
        let horizon = in_flight.fold(unsent, Time::min).max(now.plus(1));
        self.machine(host).begin_step(now, horizon);
    }
}
