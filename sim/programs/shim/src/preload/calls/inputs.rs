//! Applies the commands and inputs with which the simulator starts a step.

use super::net::as_ipv6;
use crate::preload::kernel::link::HeldStep;
use crate::preload::kernel::signal::SignalInfo;
use crate::preload::prelude::*;
use crate::protocol::{Control, Input};

impl Task {
    pub fn apply_control(&mut self, control: Control) {
        match control {
            Control::Datagram { from, to, bytes } => {
                if !self.deliver_udp(self.visible(from), self.visible(to), bytes) {
                    self.queue_event(Event::PortUnreachable { from, to });
                }
            }
            Control::PortUnreachable { from, to } => {
                self.port_unreachable(self.visible(from), self.visible(to))
            }
            Control::Ipv6Datagram { from, to, bytes } => {
                if !self.deliver_udp(as_ipv6(from), as_ipv6(to), bytes) {
                    self.queue_event(Event::Ipv6PortUnreachable { from, to });
                }
            }
            Control::Ipv6PortUnreachable { from, to } => {
                self.port_unreachable(as_ipv6(from), as_ipv6(to))
            }
            Control::TimedOut { connection } => self.fail_connection(connection, ETIMEDOUT),
            Control::HostUnreachable { connection } => {
                self.fail_connection(connection, EHOSTUNREACH)
            }
            Control::Ipv6Incoming {
                connection,
                port,
                from,
            } => self.on_incoming(connection, port, from.into()),
            Control::TimeWait {
                address,
                is_reusable,
                remaining_ns,
            } => self.hold_port(address, is_reusable, remaining_ns),
            Control::Signal { signal } => {
                let (pid, signal) = match &mut self.stop_hook {
                    Some(hook) => {
                        hook.signal = Some(signal);
                        (hook.pid, SIGCONT)
                    }
                    None => (INIT, signal),
                };
                self.send_signal(pid, None, SignalInfo::new(signal, SI_USER))
            }
            Control::Forwards { forwards } => self.setup.forwards = forwards,
            Control::BadRead { skipped } => self.fs.disk.reads_before_bad = Some(skipped),
            Control::WriteDelay { min_ns, max_ns } => self.fs.disk.write_delay = (min_ns, max_ns),
            Control::Address { address } => self.change_address(address),
            Control::MachineId { id } => self.setup.machine_id = id,
            Control::Names { names } => self.setup.names = names,
            Control::Reseed { seed, switches } => {
                self.reseed(seed, switches);
                self.discard_selection();
            }
            Control::RandomPreemptions { budget_ns } => self.set_preemption_budget(budget_ns),
            Control::Preempt { script } => self.script_preemption(script),
            Control::EndPreemptions {} => self.end_preemptions(),
            Control::Hold {
                from_ns,
                skipped,
                is_request,
            } => {
                let step = if is_request {
                    HeldStep::Request
                } else {
                    HeldStep::Line
                };
                self.prepare_hold(from_ns, skipped, step);
            }
            Control::HoldAtFile { from_ns, name } => {
                self.prepare_hold(from_ns, 0, HeldStep::File(name))
            }
            Control::FailNextSend { is_wanted } => self.network.fails_next_send = is_wanted,
            Control::CancelSyncError {} => self.fs.disk.next_sync_fails = false,
        }
    }

    pub fn apply_input(&mut self, input: Input) {
        match input {
            Input::Accepted { connection } => self.on_accepted(connection),
            Input::Refused { connection } => self.fail_connection(connection, ECONNREFUSED),
            Input::Reset { connection } => self.fail_connection(connection, ECONNRESET),
            Input::Received { connection, bytes } => self.on_received(connection, bytes),
            Input::Ended { connection } => self.on_ended(connection),
            Input::Taken { connection, bytes } => self.on_taken(connection, bytes as usize),
            Input::Incoming {
                connection,
                port,
                from,
            } => self.on_incoming(connection, port, self.visible(from)),
            Input::Names { names } => self.setup.names = names,
            Input::Disk {
                extra_least,
                extra_most,
                fails_next,
                is_full,
            } => {
                let disk = &mut self.fs.disk;
                disk.sync_delay = (extra_least, extra_most);
                disk.next_sync_fails |= fails_next != 0;
                disk.is_full = is_full != 0;
            }
        }
    }
}
