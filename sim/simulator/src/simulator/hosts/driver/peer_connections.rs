//! Observes the TCP connections that programs open to other hosts, and records their summary as
//! inputs. Reports can therefore show the connections without running the programs.

use crate::environment::external::ExternalInput;
use crate::environment::host_event::HostEvent;
use crate::simulator::Simulator;
use crate::simulator::hosts::Hosts;
use zabsim_machine::internal::{Delivery, HostId};
use zabsim_programs::{Control, Input};
use zabsim_types::timeline::ConnectionEnd;

impl Simulator {
    /// Passes the host's sockets in `TIME_WAIT` to its next process. Call it before one may start.
    pub(super) fn inherit_time_wait(&mut self, host: HostId) {
        let now = self.now;
        let controls = self.hosts().network.time_wait_controls(now, host);
        self.host(host).guest.startup_controls = controls;
    }

    /// Tracks a delivery to the program on `host`, if it opens, refuses or ends a connection.
    pub(super) fn observe_peer_connection(&mut self, host: HostId, delivery: &Delivery) {
        let now = self.now;
        let Hosts {
            programs, names, ..
        } = self.hosts();
        let all = &mut programs.peer_connections;
        match *delivery {
            Delivery::Input(Input::Accepted { connection }, Some(flow)) => {
                all.connect(now, (host, Some(connection)), flow, &names[flow.peer])
            }
            Delivery::Input(Input::Refused { .. }, Some(flow)) => {
                all.connect(now, (host, None), flow, &names[flow.peer])
            }
            Delivery::Input(Input::Ended { connection }, _) => {
                all.end(now, host, connection, ConnectionEnd::ClosedByPeer)
            }
            Delivery::Input(Input::Reset { connection }, _) => {
                all.end(now, host, connection, ConnectionEnd::Reset)
            }
            Delivery::Control(Control::TimedOut { connection }) => {
                all.end(now, host, connection, ConnectionEnd::TimedOut)
            }
            _ => {}
        }
    }

    /// Records the pending changes to the programs' connections. Call this only after
    /// `schedule_hosts`. Recording an input schedules the hosts too, so an earlier call could
    /// reorder their events.
    pub(super) fn record_peer_connections(&mut self) {
        let now = self.now;
        for (host, period) in self.hosts().programs.peer_connections.take_updates(now) {
            // Bypass `submit_input`, which would first handle the events that are due. This input
            // affects no event, so it need not wait for them.
            if !self.is_over() {
                let event = HostEvent::PeerConnections(period).into();
                self.external_input(ExternalInput::Program(self.program_id(host), event));
            }
        }
    }
}
